//! Applies events about processes, disks and injected faults.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use crate::check::shared::log_copy::DiskState;
use tribunal_model::event::{CrashKind, DiskFault, Event, FaultFact, WorldFact};
use tribunal_model::files::{FileName, FilePath, Folder};
use tribunal_model::ids::{ProcessId, TopicPartition};

impl SharedState {
    pub(super) fn apply_fault(&mut self, event: &Event, fact: &FaultFact) {
        self.quiet.disturb(event.at);
        match fact {
            FaultFact::LinkCut { .. } => self.quiet.count_cut(true),
            FaultFact::LinkHealed { .. } => self.quiet.count_cut(false),
            _ => {}
        }
    }

    pub(super) fn apply_world(&mut self, checks: &mut Listeners<'_>, fact: &WorldFact) {
        let event = checks.event;
        let process = event.process;
        match fact {
            WorldFact::RunStarted { .. } => self.names.observe(event),
            WorldFact::RunEnded { .. } => {
                self.quorum_time.count_until(event.at, &mut self.counts);
                self.idle_times.finish(event.at, &self.groups, &mut self.counts);
                // Only the restart decides whether a random fault keeps the disk, and a run without a tail can end before that.
                if self.promises.skips_tail {
                    self.live.lost_disks.clear();
                }
                return;
            }
            WorldFact::ProcessStarted { .. } => self.live.start(process),
            _ if fact.is_end_of_process() => {
                self.live.stop(process);
                if let WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } = fact {
                    self.live.lost_disks.insert(process, event.step);
                }
                self.ledger.forget_roles(process);
                self.sends.abandon(process);
                self.end_member(event);
                self.shares.end_process(process);
                self.quorum_time.end(event.at, process, &mut self.counts);
            }
            WorldFact::ProcessPaused {} => self.live.pause(process, true),
            WorldFact::ProcessResumed {} => self.live.pause(process, false),
            WorldFact::DiskLost { file, .. } => self.suspect(process, *file, DiskState::LostUnsynced),
            WorldFact::DiskCorrupted { file, .. } => {
                self.suspect(process, *file, DiskState::Corrupted);
                self.forgive(checks, *file);
            }
            WorldFact::DiskReplaced { .. } => {
                self.ledger.empty_disk(process);
                self.live.replace_disk(process);
                checks.notify(self, ObservedChange::DiskReplaced);
            }
            WorldFact::DiskFaulted { file, fault } => self.fail_disk(checks, *file, *fault),
            WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. } => self.keeping.set_clock(event, fact),
            _ => {}
        }
        self.quiet.disturb(event.at);
    }

    /// Handles a disk fault, after which the log may contain fewer or more records than were reported.
    fn fail_disk(&mut self, checks: &mut Listeners<'_>, file: FilePath, fault: DiskFault) {
        let event = checks.event;
        match fault {
            // Part of the write may have reached the disk, so the next recovery may find records that were never reported.
            DiskFault::WriteFailed | DiskFault::Full => {
                if let Some(partition) = log_of(file) {
                    self.ledger.partition_mut(partition).copy_mut(event.process).may_hold_more = true;
                }
            }
            DiskFault::SyncLied => {
                if let Some(partition) = log_of(file) {
                    let copy = self.ledger.partition_mut(partition).copy_mut(event.process);
                    // There is no way to tell which disk syncs took effect, so treat all records as unsynced.
                    copy.flushed = copy.start;
                }
                // A log's directory entry is durable only after the parent directory is synced, so entire logs may be missing after
                // a power failure.
                if let Folder::Root(_) = file.folder {
                    self.ledger.doubt_folders(event.process);
                }
                self.forgive(checks, file);
            }
            // After a failed sync, the kernel may drop the dirty pages, so a later successful sync does not make them durable.
            DiskFault::SyncFailed => self.suspect(event.process, file, DiskState::LostUnsynced),
            DiskFault::MisdirectedWrite | DiskFault::BitRot | DiskFault::ShortRead => {
                self.suspect(event.process, file, DiskState::Corrupted);
                self.forgive(checks, file);
            }
            DiskFault::Stalled => self.live.stall(event.process, event.at),
            DiskFault::ReadFailed => {}
        }
    }

    fn suspect(&mut self, process: ProcessId, file: FilePath, disk: DiskState) {
        if let Some(partition) = log_of(file) {
            self.ledger.partition_mut(partition).suspect(process, disk);
        }
    }

    /// Withdraws the violations that a disk fault explains. Within one `step` call, a disk fault is reported after the events that
    /// the fault caused.
    fn forgive(&self, checks: &mut Listeners<'_>, file: FilePath) {
        if let Some(partition) = log_of(file) {
            checks.notify(self, ObservedChange::DiskLied { partition });
        }
    }
}

/// Returns the partition whose records are stored in this file.
fn log_of(file: FilePath) -> Option<TopicPartition> {
    match (file.folder, file.name) {
        (Folder::Log(_, partition), FileName::Segment(_)) => Some(partition),
        _ => None,
    }
}
