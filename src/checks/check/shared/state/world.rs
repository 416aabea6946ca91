//! Applies events about processes, disks and injected faults.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use crate::check::recovery::Phase;
use crate::check::shared::replica_log::DiskState;
use tribunal_model::event::{CrashKind, DiskFault, Event, FaultFact, WorldFact};
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{ProcessId, TopicPartition};

impl SharedState {
    pub(super) fn apply_fault(&mut self, event: &Event, fact: &FaultFact) {
        self.quiet_period.on_disruption(event.at);
        match fact {
            FaultFact::LinkCut { .. } => self.quiet_period.count_link_change(true),
            FaultFact::LinkHealed { .. } => self.quiet_period.count_link_change(false),
            _ => {}
        }
    }

    pub(super) fn apply_world(&mut self, checks: &mut Listeners<'_>, fact: &WorldFact) {
        let event = checks.event;
        let process = event.process;
        match fact {
            WorldFact::RunStarted { .. } => self.names.observe(event),
            WorldFact::RunEnded { .. } => {
                checks.notify(self, ObservedChange::ProgressDue { is_quiet: false });
                self.quorum_time.count_until(event.at, &mut self.counts);
                self.idle_times.finish(event.at, &self.groups, &mut self.counts);
                // Only the restart decides whether a random fault keeps the disk, and a run without
                // a tail can end before that.
                if self.guarantees.skips_tail {
                    self.liveness.lost_disks.clear();
                    self.history.logs.spares_disks = true;
                }
                if self.phase == Phase::Scripted {
                    self.phase = Phase::Ended;
                }
                return;
            }
            WorldFact::IdleTimeSkipped { .. } => return,
            WorldFact::ProcessStarted { .. } => {
                self.liveness.start(process);
                self.disruptions.restart_timers(process);
            }
            _ if fact.is_end_of_process() => {
                self.liveness.stop(process);
                if let WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } = fact {
                    self.liveness.lost_disks.insert(process, event.step);
                }
                self.ledger.clear_roles(process);
                self.sends.abandon(process);
                self.end_member(event);
                self.shares.end_process(process);
                self.quorum_time.end(event.at, process, &mut self.counts);
            }
            WorldFact::ProcessPaused {} => self.liveness.pause(process, true),
            WorldFact::ProcessResumed {} => self.liveness.pause(process, false),
            WorldFact::DiskLost { file, .. } => {
                self.mark_suspect(process, *file, DiskState::LostUnsynced);
            }
            WorldFact::DiskCorrupted { file, .. } => {
                self.mark_suspect(process, *file, DiskState::Corrupted);
                self.retract_violations(checks, *file);
            }
            WorldFact::DiskReplaced { .. } => {
                self.ledger.empty_disk(process);
                self.liveness.replace_disk(process);
                checks.notify(self, ObservedChange::DiskReplaced);
            }
            WorldFact::DiskFaulted { file, fault } => self.fail_disk(checks, *file, *fault),
            WorldFact::ClockJumped { by_us } if self.tolerances.has_wall_clock_timers => {
                self.retention_state.set_clock(event, fact);
                self.disruptions.record_clock_jump(event, *by_us, self.guarantees.heal_time);
            }
            WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. } => {
                self.retention_state.set_clock(event, fact);
            }
            _ => {}
        }
        self.quiet_period.on_disruption(event.at);
    }

    /// Handles a disk fault, after which the log may contain fewer or more records than were
    /// reported.
    fn fail_disk(&mut self, checks: &mut Listeners<'_>, file: FilePath, fault: DiskFault) {
        let event = checks.event;
        match fault {
            // Part of the write may have reached the disk, so the next recovery may find records
            // that were never reported.
            DiskFault::WriteFailed | DiskFault::Full => {
                if let Some(partition) = partition_of_file(file) {
                    self.ledger
                        .partition_mut(partition)
                        .replica_mut(event.process)
                        .has_partial_write = true;
                }
            }
            DiskFault::SyncLied => {
                if let Some(partition) = partition_of_file(file) {
                    let replica = self.ledger.partition_mut(partition).replica_mut(event.process);
                    // The records that an earlier sync wrote are still durable. If no event
                    // reported this sync, its extent is unknown.
                    let earlier = replica
                        .before_sync
                        .filter(|(at, _)| *at == event.at)
                        .map_or(replica.start, |(_, flushed)| flushed);
                    replica.flushed = replica.flushed.min(earlier);
                }
                // A log's directory entry is durable only after the parent directory is synced, so
                // entire logs may be missing after a power failure.
                if let DirectoryPath::Root(_) = file.folder {
                    self.ledger.mark_directories_unreliable(event.process);
                }
                self.retract_violations(checks, file);
            }
            // After a failed sync, the kernel may drop the dirty pages, so a later successful sync
            // does not make them durable.
            DiskFault::SyncFailed => {
                self.mark_suspect(event.process, file, DiskState::LostUnsynced);
            }
            DiskFault::MisdirectedWrite | DiskFault::BitRot | DiskFault::ShortRead => {
                self.mark_suspect(event.process, file, DiskState::Corrupted);
                self.retract_violations(checks, file);
            }
            DiskFault::Stalled => self.liveness.stall(event.process, event.at),
            DiskFault::ReadFailed => {}
        }
    }

    fn mark_suspect(&mut self, process: ProcessId, file: FilePath, disk: DiskState) {
        if let Some(partition) = partition_of_file(file) {
            self.ledger.partition_mut(partition).mark_suspect(process, disk);
        }
    }

    /// Withdraws the violations that a disk fault explains. Within one `step` call, a disk fault is
    /// reported after the events that the fault caused.
    fn retract_violations(&self, checks: &mut Listeners<'_>, file: FilePath) {
        if let Some(partition) = partition_of_file(file) {
            checks.notify(self, ObservedChange::DiskReadCorrupted { partition });
        }
    }
}

/// Returns the partition whose records are stored in this file.
fn partition_of_file(file: FilePath) -> Option<TopicPartition> {
    match (file.folder, file.name) {
        (DirectoryPath::Log(_, partition), FileName::Segment(_)) => Some(partition),
        _ => None,
    }
}
