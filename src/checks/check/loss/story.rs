//! Reconstructs the history of a lost record. The history shows which replicas had the record when it was acknowledged and how each
//! replica lost it.

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, StableSort};

use bytes::Bytes;

use super::super::{CheckResult, Place};
use super::removal::{CopyRemoval, DiskHistory, Removal};
use crate::check::shared::elections::{Election, Elections};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    Acks, ClientFact, ControllerFact, CrashKind, DiskFault, Event, Fact, LogFact, PartitionFacts, RecoveryFacts, ReplicaFact,
    SentRecord, WorldFact,
};
use tribunal_model::files::{FileName, FilePath, Folder};
use tribunal_model::ids::{BrokerId, BrokerSet, Digest, LeaderEpoch, Offset, ProcessId, Step};
use tribunal_trace::Names;
use tribunal_trace::keys::escaped;

/// The history of an acknowledged record that was lost.
pub(super) struct LossStory<'a> {
    pub(super) place: Place,
    pub(super) epoch: Option<LeaderEpoch>,
    /// The key and the value of the record, as text.
    pub(super) record: String,
    /// The key of the record as text, or its value if it has no key.
    pub(super) identity: String,
    pub(super) digest: Digest,
    pub(super) sent_at: Option<Step>,
    pub(super) producer: ProcessId,
    pub(super) acks: Acks,
    pub(super) by: Option<BrokerId>,
    pub(super) acked_at: Step,
    pub(super) copies: Copies,
    /// The election that had already replaced the acknowledging broker when that broker appended the record, if any.
    pub(super) deposed_by: Option<Election>,
    /// The event at which a leader without the record took over, if that happened before the acknowledgment arrived.
    pub(super) takeover: Option<&'a Event>,
    pub(super) doomed_at: Option<Step>,
    pub(super) removals: Vec<Removal>,
    pub(super) holders: BrokerSet,
    pub(super) now: LeaderNow,
    pub(super) was_committed: bool,
    pub(super) was_unclean: bool,
    /// Whether a replica without the record joined the ISR through a request whose retry the controller had rejected.
    pub(super) was_isr_change_late: bool,
    /// Whether other replicas still had the record at `doomed_at`.
    pub(super) was_elsewhere: bool,
    /// Whether the controller tracks eligible leader replicas (KIP-966).
    pub(super) has_eligible_leaders: bool,
    pub(super) replicas: usize,
    pub(super) topic_config: &'a [(String, String)],
    doom: Option<&'a Event>,
}

/// The replicas that did and did not have the record when it was acknowledged.
#[derive(Default)]
pub(super) struct Copies {
    pub(super) holders: BrokerSet,
    pub(super) isr: BrokerSet,
    pub(super) short: Vec<(ProcessId, Offset)>,
}

/// The leader at the end of the trace, and the record that it stores in place of the lost record.
pub(super) struct LeaderNow {
    pub(super) leader: Option<(ProcessId, LeaderEpoch)>,
    pub(super) end: Offset,
    pub(super) stands: Option<(LeaderEpoch, String)>,
}

impl<'a> LossStory<'a> {
    /// Reconstructs the history of the lost record that a check's result reports. Returns `None` unless the result concerns an
    /// acknowledged record.
    pub(super) fn of(events: &'a [Event], result: &CheckResult) -> Option<Self> {
        if !matches!(result.name, "acks-all-durable" | "any-ack-durable") {
            return None;
        }
        let place = result.place?;
        let wants = |acks: Acks| acks == Acks::All || (acks == Acks::Leader && result.name == "any-ack-durable");
        // Several records can be acknowledged at one offset, and the result names the acknowledgment of the lost one.
        let mut candidates = events.iter().filter(|event| result.earlier_step.is_none_or(|step| step == event.step));
        let (event, producer, send, acks, by, digest) = candidates.find_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendAcknowledged { partition, send, acks, offset: Some(offset), by, digest })
                if *partition == place.partition && *offset == place.offset && wants(*acks) =>
            {
                Some((event, event.process, *send, *acks, *by, *digest))
            }
            _ => None,
        })?;
        let mut fold = Fold::new(place, digest, event.step);
        let mut was_elsewhere = false;
        let mut takeover = None;
        for later in events {
            fold.observe(later);
            was_elsewhere |= result.step == Some(later.step) && fold.holding().iter().any(|it| !fold.lost_disks.contains_key(it));
            if let Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) = &later.fact
                && *partition == place.partition
                && later.step < event.step
                && fold.ledger.newest_leader == Some((later.process, *epoch))
            {
                takeover = Some(later);
            }
        }
        fold.finish();
        let doom = result.step.and_then(|step| events.iter().find(|event| event.step == step));
        let facts = fold.ledger.facts.clone();
        let sent = events.iter().take_while(|earlier| earlier.step < event.step).filter_map(|earlier| match &earlier.fact {
            Fact::Client(ClientFact::SendInvoked { send: id, record, .. }) if earlier.process == producer && *id == send => {
                Some((earlier.step, record.as_ref()))
            }
            _ => None,
        });
        // A restarted producer can reuse a send ID, so use the most recent send with this ID.
        let sent = sent.last();
        Some(Self {
            place,
            epoch: fold.epoch,
            record: describe(events, place, digest),
            identity: match sent.map(|(_, record)| record) {
                Some(SentRecord { key: Some(key), .. }) => format!("key {}", quote(Some(key))),
                _ => describe(events, place, digest),
            },
            digest,
            sent_at: sent.map(|(step, _)| step),
            producer,
            acks,
            by,
            acked_at: event.step,
            deposed_by: fold.deposed_by,
            takeover: takeover.filter(|_| result.step == Some(event.step) && fold.epoch.is_some()),
            doomed_at: result.step,
            holders: fold.holders(),
            now: fold.leader_now(events),
            was_committed: fold.was_committed,
            was_unclean: fold.was_unclean,
            was_isr_change_late: fold.was_isr_change_late,
            was_elsewhere,
            has_eligible_leaders: fold.has_eligible_leaders,
            replicas: facts.map_or(fold.ledger.copies().len(), |facts| facts.replicas.len()),
            topic_config: topic_config(events, place),
            copies: fold.copies,
            removals: fold.removals,
            doom,
        })
    }

    /// Describes the point of no return, which is the event after which no clean election can recover the record.
    pub(super) fn doom(&self, names: &Names) -> String {
        let Some(event) = self.doom else { return String::new() };
        let name = names.process(event.process);
        match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { epoch, end, .. }) => {
                format!("{name} became leader in epoch {} without the record (log end offset {end})", epoch.0)
            }
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                format!("{name}, the only member of the ISR, restarted without the record (log end offset {})", recovery.end)
            }
            Fact::World(_) => format!("{name} lost its disk, and no other replica had the record"),
            Fact::Client(_) => match self.takeover {
                Some(takeover) => format!(
                    "{} had been the leader since {} and did not have the record",
                    names.process(takeover.process),
                    takeover.at
                ),
                None => "a leader without the record had already been elected".to_owned(),
            },
            other => other.name().to_owned(),
        }
    }
}

/// Replays events to track the logs of one partition.
pub(super) struct Fold {
    place: Place,
    digest: Digest,
    acked_at: Step,
    pub(super) ledger: PartitionLedger,
    epoch: Option<LeaderEpoch>,
    copies: Copies,
    pub(super) removals: Vec<Removal>,
    is_acknowledged: bool,
    was_committed: bool,
    was_unclean: bool,
    /// Whether the controller has rejected the latest proposal with INELIGIBLE_REPLICA in the current partition epoch.
    is_proposal_rejected: bool,
    was_isr_change_late: bool,
    has_eligible_leaders: bool,
    disks: SortedMap<ProcessId, DiskHistory>,
    /// The servers that lost their disks in a crash and have not restarted, each with the step of the crash.
    lost_disks: SortedMap<ProcessId, Step>,
    elections: Elections,
    deposed_by: Option<Election>,
}

impl Fold {
    /// Creates a tracker for the record with the given digest. Tracking starts when the record is acknowledged or committed.
    pub(super) fn new(place: Place, digest: Digest, acked_at: Step) -> Self {
        Self {
            place,
            digest,
            acked_at,
            ledger: PartitionLedger::new(place.partition),
            epoch: None,
            copies: Copies::default(),
            removals: Vec::new(),
            is_acknowledged: false,
            was_committed: false,
            was_unclean: false,
            is_proposal_rejected: false,
            was_isr_change_late: false,
            has_eligible_leaders: false,
            disks: SortedMap::new(),
            lost_disks: SortedMap::new(),
            elections: Elections::default(),
            deposed_by: None,
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Log(fact) => self.observe_log(event, fact),
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, high_watermark, .. }) if self.is_mine(*partition) => {
                let is_newest = self.ledger.become_leader(event.process, *epoch, *high_watermark);
                // A broker that becomes leader based on stale metadata does not affect the committed log.
                if is_newest {
                    self.ledger.abandon_lost(event.process);
                }
            }
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, epoch, .. }) if self.is_mine(*partition) => {
                // Verify that this leader has the record, because it may have committed a different record at the same offset.
                self.was_committed |= *new > self.place.offset && self.has(event.process);
                self.ledger.advance_committed(event.process, *epoch, *new);
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) if self.is_mine(*partition) => {
                self.change(now);
            }
            Fact::Replica(ReplicaFact::IsrProposed { partition, .. }) if self.is_mine(*partition) => {
                self.is_proposal_rejected = false;
            }
            Fact::Controller(ControllerFact::AlterPartitionRefused { partition, code, .. }) if self.is_mine(*partition) => {
                self.is_proposal_rejected |= *code == ErrorCode::IneligibleReplica;
            }
            Fact::Controller(ControllerFact::LeaderElected { partition, clean, leader, epoch, .. }) if self.is_mine(*partition) => {
                // An election before the acknowledgment cannot have caused the loss.
                self.was_unclean |= !clean && event.step > self.acked_at;
                if let Some(leader) = *leader {
                    self.elections.add(Election { leader, epoch: *epoch, step: event.step, at: event.at });
                }
            }
            Fact::World(WorldFact::DiskReplaced { .. }) => match self.lost_disks.remove(&event.process) {
                Some(crash) => self.empty_disk(event.process, crash, CopyRemoval::DiskLost),
                None => self.empty_disk(event.process, event.step, CopyRemoval::DiskReplaced),
            },
            // The simulator may protect the disk after a random crash, in which case the server restarts with its data.
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.lost_disks.remove(&event.process);
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                self.ledger.forget_role(event.process);
                if let WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } = fact {
                    self.lost_disks.insert(event.process, event.step);
                }
            }
            Fact::World(WorldFact::DiskFaulted { file, fault }) if self.is_of_segment(*file) => match fault {
                DiskFault::SyncLied => self.blame(event.process, DiskHistory::Lied),
                DiskFault::BitRot | DiskFault::MisdirectedWrite | DiskFault::ShortRead => {
                    self.blame(event.process, DiskHistory::Corrupted);
                }
                DiskFault::WriteFailed | DiskFault::ReadFailed | DiskFault::SyncFailed | DiskFault::Full | DiskFault::Stalled => {}
            },
            Fact::World(WorldFact::DiskCorrupted { file, .. }) if self.is_of_segment(*file) => {
                self.blame(event.process, DiskHistory::Corrupted);
            }
            Fact::Controller(ControllerFact::UncleanShutdownFound { .. }) => self.has_eligible_leaders = true,
            _ => {}
        }
        if event.step == self.acked_at {
            self.is_acknowledged = true;
            self.count_copies();
        }
    }

    /// Removes the record from the lost disks of the servers that never restarted. Call this method after the last event.
    pub(super) fn finish(&mut self) {
        for (process, crash) in std::mem::take(&mut self.lost_disks) {
            self.empty_disk(process, crash, CopyRemoval::DiskLost);
        }
        self.removals.stable_sort_by_key(|removal| removal.step);
    }

    fn empty_disk(&mut self, process: ProcessId, step: Step, how: CopyRemoval) {
        // A broker can crash while its acknowledgment is still in flight, so the removal counts even if it precedes that event.
        if self.has(process) && self.is_acknowledged {
            self.removals.push(Removal { step, process, how });
        }
        self.ledger.copy_mut(process).restart(Offset::ZERO);
    }

    fn observe_log(&mut self, event: &Event, fact: &LogFact) {
        if let LogFact::RecordsAppended { partition, batch } = fact
            && self.is_mine(*partition)
            && event.step < self.acked_at
            && batch.records.iter().any(|record| (record.offset, record.digest) == (self.place.offset, self.digest))
        {
            self.deposed_by = self.elections.replacing(event.process, batch.leader_epoch);
        }
        match fact {
            LogFact::RecordsAppended { partition, batch } | LogFact::RecordsReplicated { partition, batch, .. }
                if self.is_mine(*partition) =>
            {
                self.watch(event, CopyRemoval::Overwritten, |ledger| {
                    ledger.append(event.process, batch);
                });
            }
            LogFact::LogTruncated { partition, from, to, why } if self.is_mine(*partition) => {
                let how = CopyRemoval::Cut { from: *from, to: *to, why: *why };
                self.watch(event, how, |ledger| ledger.truncate(event.process, *to));
            }
            LogFact::LogStartAdvanced { partition, new, .. } if self.is_mine(*partition) => {
                self.ledger.advance_start(event.process, *new);
            }
            LogFact::SegmentCleaned { cleaned } if self.is_mine(cleaned.partition) => {
                for (offset, _) in &cleaned.dropped {
                    self.ledger.clean(event.process, *offset);
                }
            }
            LogFact::LogDeleted { partition } if self.is_mine(*partition) => {
                self.watch(event, CopyRemoval::Deleted, |ledger| ledger.delete_copy(event.process));
            }
            LogFact::LogRecovered { recovery } if self.is_mine(recovery.partition) => self.recover(event, recovery),
            // If the replica already had a log for this partition, that log's directory was lost along with all of its records.
            LogFact::LogCreated { partition } if self.is_mine(*partition) => {
                self.recover(event, &Arc::new(RecoveryFacts::of_nothing(*partition)));
            }
            _ => {}
        }
    }

    fn recover(&mut self, event: &Event, recovery: &Arc<RecoveryFacts>) {
        let disk = self.disks.remove(&event.process).unwrap_or_default();
        self.watch(event, CopyRemoval::Recovered { end: recovery.end, disk }, |ledger| {
            ledger.recover(event.process, recovery);
        });
    }

    /// Notes a disk failure, keeping only the most severe failure since the log was last recovered.
    fn blame(&mut self, process: ProcessId, what: DiskHistory) {
        let worst = self.disks.entry(process).or_default();
        *worst = what.max(*worst);
    }

    fn is_of_segment(&self, file: FilePath) -> bool {
        matches!((file.folder, file.name), (Folder::Log(_, of), FileName::Segment(_)) if of == self.place.partition)
    }

    fn change(&mut self, now: &Arc<PartitionFacts>) {
        self.has_eligible_leaders |= !now.elr.is_empty();
        if self.ledger.facts.as_ref().is_none_or(|known| known.partition_epoch < now.partition_epoch) {
            let is_same_leader = self.ledger.facts.as_ref().is_some_and(|known| known.epoch == now.epoch);
            if std::mem::take(&mut self.is_proposal_rejected) && is_same_leader && self.was_committed {
                let mut added = now.isr.iter().filter(|broker| !self.ledger.isr().contains(*broker));
                self.was_isr_change_late |= added.any(|broker| !self.has(ProcessId::Broker(broker)));
            }
            self.ledger.change(Arc::clone(now));
        }
    }

    /// Applies a change to a log, and records a removal if the change deletes the tracked record.
    fn watch(&mut self, event: &Event, how: CopyRemoval, change: impl FnOnce(&mut PartitionLedger)) {
        let had = self.has(event.process);
        change(&mut self.ledger);
        // Ignore replicas that lost the record before the acknowledgment, because the acknowledgment did not depend on them.
        if had && !self.has(event.process) && event.step > self.acked_at {
            self.removals.push(Removal { step: event.step, process: event.process, how });
        }
    }

    fn count_copies(&mut self) {
        let isr = self.ledger.isr();
        let (holders, others): (Vec<&LogCopy>, Vec<&LogCopy>) =
            self.ledger.copies().iter().partition(|copy| self.has(copy.process));
        self.epoch = holders.first().and_then(|copy| self.ledger.entry(copy, self.place.offset)).map(|entry| entry.epoch);
        let short = others.iter().map(|copy| (copy.process, copy.end())).collect();
        self.copies = Copies { holders: self.holders(), isr, short };
    }

    fn holders(&self) -> BrokerSet {
        let holders = self.holding().into_iter();
        holders.filter_map(|process| if let ProcessId::Broker(broker) = process { Some(broker) } else { None }).collect()
    }

    /// Returns every server that has the record.
    pub(super) fn holding(&self) -> Vec<ProcessId> {
        self.ledger.copies().iter().map(|copy| copy.process).filter(|process| self.has(*process)).collect()
    }

    fn has(&self, process: ProcessId) -> bool {
        let copy = self.ledger.copy(process);
        copy.and_then(|copy| self.ledger.entry(copy, self.place.offset)).is_some_and(|entry| entry.digest == self.digest)
    }

    fn leader_now(&self, events: &[Event]) -> LeaderNow {
        let leader = self.ledger.newest_leader;
        let copy = leader.and_then(|(leader, _)| self.ledger.copy(leader));
        let entry = copy.and_then(|copy| self.ledger.entry(copy, self.place.offset));
        LeaderNow {
            leader,
            end: copy.map_or(Offset::ZERO, LogCopy::end),
            stands: entry.map(|entry| (entry.epoch, describe(events, self.place, entry.digest))),
        }
    }

    fn is_mine(&self, partition: tribunal_model::ids::TopicPartition) -> bool {
        partition == self.place.partition
    }
}

/// Describes the record with this digest by the key and value with which it was sent.
fn describe(events: &[Event], place: Place, digest: Digest) -> String {
    let sent = events.iter().find_map(|event| match &event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, record, .. })
            if *partition == place.partition && record.digest == digest =>
        {
            Some(record)
        }
        _ => None,
    });
    match sent.map(Arc::as_ref) {
        Some(SentRecord { key: Some(key), value, .. }) => format!("key {}, value {}", quote(Some(key)), quote(value.as_ref())),
        Some(SentRecord { key: None, value, .. }) => format!("value {} (no key)", quote(value.as_ref())),
        None => "a record with no send event in the trace".to_owned(),
    }
}

/// Formats bytes as a quoted string, shortened to fit on a line.
fn quote(bytes: Option<&Bytes>) -> String {
    const SHOWN_MAX: usize = 24;
    let Some(bytes) = bytes else { return "null".to_owned() };
    let text = escaped(bytes);
    let shown: String = text.chars().take(SHOWN_MAX).collect();
    let dots = if shown.len() < text.len() { "…" } else { "" };
    format!("\"{shown}\"{dots}")
}

fn topic_config(events: &[Event], place: Place) -> &[(String, String)] {
    let config = events.iter().find_map(|event| match &event.fact {
        Fact::Controller(ControllerFact::TopicCreated { topic }) if topic.id == place.partition.topic => Some(&topic.config),
        _ => None,
    });
    config.map_or(&[], Vec::as_slice)
}
