//! Tracks which acknowledged records were lost and why.
//!
//! A record is lost if it is missing from the newest leader's log and is not below that log's start offset. If the partition has no
//! leader at the end of the run, a record is lost if no replica has it. A lost record is recovered if a previous leader that has
//! the record takes over again.
//!
//! Invariant: the records of each partition are sorted by offset.

use std::collections::BTreeMap;

use super::MissingRecords;
use crate::check::shared::elections::{Election, Elections};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::replica_log::{DiskState, ReplicaLog};
use tribunal_model::event::{Acks, BatchFacts, ControllerFact, CrashKind, Event, Fact, LogFact, TruncationReason, WorldFact};
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

/// The reason why records are missing from a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LossReason {
    /// The broker lost its disk in a crash.
    DiskLost,
    /// The broker's disk was replaced while the broker was down.
    DiskReplaced,
    Unsynced,
    Corrupted,
    TruncatedOnRecovery,
    /// The replica truncated its log to its own high watermark, as Kafka did before KIP-101.
    TruncatedToHighWatermark,
    TruncatedToLeader,
    /// The record was acknowledged before any follower had it.
    AcksLeader,
    /// The broker accepted the record after the given broker had been elected in its place.
    StaleLeader(BrokerId),
    /// The leader never stored the record, because it mistook the record for a duplicate and responded with another record's
    /// offset.
    FalseDuplicate,
    UncleanElection,
    ElectedWithoutRecord,
}

/// The cause of a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cause {
    pub(super) at: Instant,
    pub(super) server: ProcessId,
    pub(super) reason: LossReason,
}

impl Cause {
    /// Describes the cause as a clause.
    pub(super) fn describe(self, names: &Names) -> String {
        let (server, at) = (names.process(self.server), self.at);
        match self.reason {
            LossReason::DiskLost => format!("{server} lost its disk at {at}"),
            LossReason::DiskReplaced => format!("{server} restarted with an empty disk at {at}"),
            LossReason::Unsynced => format!("{server} lost unsynced data in a power failure ({at})"),
            LossReason::Corrupted => format!("{server} read corrupted data from its disk ({at})"),
            LossReason::TruncatedOnRecovery => format!("{server} recovered less data than it had written ({at})"),
            LossReason::TruncatedToHighWatermark => format!("{server} truncated its log to its high watermark at {at}"),
            LossReason::TruncatedToLeader => format!("{server} truncated its log at {at} to match an earlier leader"),
            LossReason::AcksLeader => {
                format!("acks=1 does not wait for followers, and {server} became leader at {at} without the data")
            }
            LossReason::StaleLeader(successor) => {
                let successor = names.process(ProcessId::Broker(successor));
                format!("{server} was no longer the leader when it accepted the data, because {successor} had been elected at {at}")
            }
            LossReason::FalseDuplicate => {
                format!(
                    "{server} discarded the data as a duplicate at {at}, because the producer had already used those sequence numbers"
                )
            }
            LossReason::UncleanElection => format!("{server} was elected at {at} although it was not in the ISR"),
            LossReason::ElectedWithoutRecord => format!("{server} became leader at {at} without the data"),
        }
    }
}

/// A lost record.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordLoss {
    pub(super) partition: TopicPartition,
    pub(super) offset: Offset,
    pub(super) digest: Digest,
    pub(super) producer: ProcessId,
    pub(super) acks: Acks,
    pub(super) cause: Cause,
}

#[derive(Clone, Copy, Debug)]
struct AcknowledgedRecord {
    offset: Offset,
    digest: Digest,
    producer: ProcessId,
    acks: Acks,
    lost: Option<Cause>,
}

/// A truncation that removed all records from offset `to` onward.
#[derive(Clone, Debug)]
struct Truncation {
    to: Offset,
    /// The digests of the removed records. An entry is `None` if the record is unknown.
    removed: Vec<Option<Digest>>,
    cause: Cause,
}

#[derive(Clone, Debug, Default)]
struct AcknowledgedRecords {
    records: Vec<AcknowledgedRecord>,
    lost: usize,
    truncations: SortedMap<ProcessId, Vec<Truncation>>,
    unclean_epoch: Option<LeaderEpoch>,
    elections: Elections,
    /// The time at which the newest leader took over.
    leader_since: Instant,
    /// The records that a deposed leader appended, each with the cause to report if the record is lost.
    stale_appends: SortedMap<(Offset, Digest), Cause>,
}

/// The state of a log before an event.
#[derive(Clone, Copy, Debug)]
struct LogSnapshot {
    partition: TopicPartition,
    end: Offset,
    disk: DiskState,
    committed_end: Offset,
}

/// Tracks all acknowledged records and whether they were lost.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Losses {
    partitions: SortedMap<TopicPartition, AcknowledgedRecords>,
    /// The records of deleted topics. A deletion does not undo an earlier loss or skip.
    deleted: SortedMap<TopicPartition, AcknowledgedRecords>,
    before: Vec<LogSnapshot>,
    /// The servers that crashed, lost their disks and have not restarted yet, each with the time of the crash.
    lost_disks: SortedMap<ProcessId, Instant>,
}

impl Losses {
    /// Saves the state of a process's logs before an event that may change them.
    pub(super) fn snapshot_logs<'a>(&mut self, process: ProcessId, ledgers: impl IntoIterator<Item = &'a PartitionLedger>) {
        let snapshots = ledgers.into_iter().filter(|ledger| ledger.is_data());
        self.before = snapshots
            .filter_map(|ledger| {
                let replica = ledger.replica(process)?;
                let (partition, committed_end) = (ledger.partition, ledger.committed_end());
                Some(LogSnapshot { partition, end: replica.end(), disk: replica.disk, committed_end })
            })
            .collect();
    }

    /// Clears the saved log state before an event that changes no log.
    pub(super) fn clear_snapshots(&mut self) {
        self.before.clear();
    }

    /// Notes which logs became shorter during an event, and why.
    pub(super) fn note_truncations(&mut self, event: &Event, ledger: &Ledger) {
        for before in &self.before {
            let Some(partition) = ledger.partition(before.partition) else { continue };
            let Some(replica) = partition.replica(event.process) else { continue };
            if replica.end() >= before.end {
                continue;
            }
            let reason = match &event.fact {
                Fact::World(_) => LossReason::DiskReplaced,
                Fact::Log(LogFact::LogTruncated { why: TruncationReason::HighWatermark, .. }) => {
                    LossReason::TruncatedToHighWatermark
                }
                Fact::Log(LogFact::LogTruncated { .. }) => LossReason::TruncatedToLeader,
                // The log was shorter after recovery. Attribute the loss to the disk faults that occurred since the previous
                // recovery.
                _ => match before.disk {
                    DiskState::LostUnsynced => LossReason::Unsynced,
                    DiskState::Corrupted => LossReason::Corrupted,
                    DiskState::Intact => LossReason::TruncatedOnRecovery,
                },
            };
            let cause = match self.lost_disks.get(&event.process) {
                Some(crash) => Cause { at: *crash, server: event.process, reason: LossReason::DiskLost },
                None => Cause { at: event.at, server: event.process, reason },
            };
            let truncations = self.partitions.entry(before.partition).or_default().truncations.entry(event.process).or_default();
            // Drop earlier removals at or above the new log end, because their records have since been rewritten or removed again.
            truncations.retain(|earlier| earlier.to < replica.end());
            let entry = |offset| replica.removed_entry(offset).or_else(|| partition.entry_before_loss(replica, offset));
            let removed = (replica.end().0..before.end.0).map(|offset| entry(Offset(offset)).map(|entry| entry.digest)).collect();
            truncations.push(Truncation { to: replica.end(), removed, cause });
        }
    }

    /// Notes the records of a batch if the leader that appended the batch had already been replaced.
    pub(super) fn note_append(&mut self, event: &Event, partition: TopicPartition, batch: &BatchFacts) {
        let Some(records) = self.partitions.get_mut(&partition) else { return };
        let Some(election) = records.elections.successor_of(event.process, batch.leader_epoch) else { return };
        let cause = Cause { at: election.at, server: event.process, reason: LossReason::StaleLeader(election.leader) };
        records.stale_appends.extend(batch.records.iter().map(|record| ((record.offset, record.digest), cause)));
    }

    /// Stores an acknowledgment and checks that the current leader has the record.
    pub(super) fn acknowledge(
        &mut self,
        (producer, server, at): (ProcessId, Option<BrokerId>, Instant),
        ledger: Option<&PartitionLedger>,
        offset: Offset,
        digest: Digest,
        acks: Acks,
    ) {
        let Some(ledger) = ledger.filter(|ledger| !ledger.is_deleted) else { return };
        let records = self.partitions.entry(ledger.partition).or_default();
        let index = records.records.partition_point(|earlier| earlier.offset <= offset);
        // An idempotent producer that retries a request receives the offset of its first attempt.
        let before = index.checked_sub(1).and_then(|before| records.records.get(before));
        if before.is_some_and(|before| before.offset == offset && before.digest == digest) {
            return;
        }
        let mut record = AcknowledgedRecord { offset, digest, producer, acks, lost: None };
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.replica(leader));
        // The response may arrive after another broker has become leader. With acks=1, the new leader's log may lack the record.
        if let Some(leader) = leader.filter(|leader| !ledger.has_record(leader, offset, digest)) {
            let is_different_record =
                server.is_some_and(|server| leader.process == ProcessId::Broker(server)) && ledger.entry(leader, offset).is_some();
            record.lost = Some(match is_different_record {
                true => Cause { at, server: leader.process, reason: LossReason::FalseDuplicate },
                false => records.cause(leader, &record, ledger.committed_end()),
            });
            records.lost += 1;
        }
        records.records.insert(index, record);
    }

    /// Reevaluates a partition's records when a new leader takes over. A record is marked as present if the leader has it, and as
    /// lost otherwise.
    pub(super) fn evaluate(&mut self, event: &Event, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| ledger.newest_leader.is_some_and(|(leader, _)| leader == event.process)) else {
            return;
        };
        let Some(replica) = ledger.replica(event.process) else { return };
        let records = self.partitions.entry(ledger.partition).or_default();
        records.leader_since = event.at;
        // Use the committed end offset from before the election, because the `Ledger` has already truncated the committed log to
        // match the new leader.
        let committed_end = self.before.first().map_or(Offset::ZERO, |before| before.committed_end);
        // Below this offset, both the new and the previous leader match the committed log, so no record is newly lost or recovered
        // there.
        let first = records.records.partition_point(|record| record.offset < replica.matched_end());
        for index in first..records.records.len() {
            let Some(record) = records.records.get(index).copied() else { break };
            let lost = match (ledger.has_record(replica, record.offset, record.digest), record.lost) {
                (true, _) => None,
                (false, Some(cause)) => Some(cause),
                (false, None) => Some(records.cause(replica, &record, committed_end)),
            };
            if let Some(record) = records.records.get_mut(index) {
                record.lost = lost;
            }
        }
        records.lost = records.records.iter().filter(|record| record.lost.is_some()).count();
    }

    /// Applies leader elections and topic deletions.
    pub(super) fn observe_controller(&mut self, event: &Event, fact: &ControllerFact) {
        match fact {
            ControllerFact::LeaderElected { partition, epoch, clean, leader, .. } => {
                let records = self.partitions.entry(*partition).or_default();
                if !clean {
                    records.unclean_epoch = Some(*epoch);
                }
                if let Some(leader) = *leader {
                    records.elections.add(Election { leader, epoch: *epoch, step: event.step, at: event.at });
                }
            }
            ControllerFact::TopicDeleted { topic } => self.forget_topic(*topic),
            _ => {}
        }
    }

    fn forget_topic(&mut self, topic: TopicId) {
        for partition in self.partitions.keys().filter(|partition| partition.topic == topic).copied().collect::<Vec<_>>() {
            self.deleted.extend(self.partitions.remove(&partition).map(|records| (partition, records)));
        }
    }

    /// Tracks the servers that lose their disks in a crash.
    pub(super) fn observe_world(&mut self, event: &Event, fact: &WorldFact) {
        match fact {
            WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } => {
                self.lost_disks.insert(event.process, event.at);
            }
            WorldFact::ProcessStarted { .. } => {
                self.lost_disks.remove(&event.process);
            }
            _ => {}
        }
    }

    /// Stops counting the disks of servers that have not restarted as lost, because a random fault may still keep those disks.
    pub(super) fn forget_lost_disks(&mut self) {
        self.lost_disks.clear();
    }

    /// Returns the offsets of the acknowledged records in the range `from..to` that are not lost.
    pub(super) fn offsets(&self, partition: TopicPartition, from: Offset, to: Offset) -> impl Iterator<Item = Offset> {
        let acknowledged =
            self.partitions.get(&partition).or_else(|| self.deleted.get(&partition)).map_or(&[][..], |records| &records.records);
        let in_range = acknowledged
            .iter()
            .skip(acknowledged.partition_point(|record| record.offset < from))
            .take_while(move |record| record.offset < to);
        in_range.filter(|record| record.acks != Acks::None && record.lost.is_none()).map(|record| record.offset)
    }

    /// Returns the number of acknowledged records, excluding records in deleted topics and records sent with `acks=0`.
    pub(in crate::check) fn acknowledged(&self) -> u64 {
        let records = self.partitions.values().flat_map(|records| &records.records);
        records.filter(|record| record.acks != Acks::None).count() as u64
    }

    /// Returns the acknowledged records that are currently lost, grouped by partition, and the causes of their loss.
    pub(in crate::check) fn by_partition(&self, ledger: &Ledger, names: &Names) -> BTreeMap<String, MissingRecords> {
        let mut partitions = SortedMap::<TopicPartition, LossGroup>::new();
        for lost in self.report(ledger).iter().filter(|lost| lost.acks != Acks::None) {
            partitions.entry(lost.partition).or_default().add(lost.cause);
        }
        partitions.iter().map(|(partition, lost)| (names.partition(*partition), lost.describe(names))).collect()
    }

    /// Returns all records that are currently lost.
    pub(super) fn report(&self, ledger: &Ledger) -> Vec<RecordLoss> {
        let mut lost = Vec::new();
        for (partition, records) in self.partitions.iter().chain(&self.deleted) {
            let Some(ledger) = ledger.partition(*partition) else { continue };
            if records.lost == 0 && ledger.newest_leader.is_some() {
                continue;
            }
            for record in &records.records {
                let cause = record.lost.or_else(|| self.permanent_loss_cause(ledger, records, record));
                lost.extend(cause.map(|cause| RecordLoss {
                    partition: ledger.partition,
                    offset: record.offset,
                    digest: record.digest,
                    producer: record.producer,
                    acks: record.acks,
                    cause,
                }));
            }
        }
        lost
    }

    /// Returns the cause of the record's last removal, if the partition has no leader and no replica has the record.
    fn permanent_loss_cause(
        &self,
        ledger: &PartitionLedger,
        records: &AcknowledgedRecords,
        record: &AcknowledgedRecord,
    ) -> Option<Cause> {
        let has_record = |replica: &&ReplicaLog| ledger.has_record(replica, record.offset, record.digest);
        if ledger.is_deleted
            || ledger.newest_leader.is_some()
            || ledger.replicas().iter().any(|replica| has_record(&replica) && !self.lost_disks.contains_key(&replica.process))
        {
            return None;
        }
        // The `Ledger` clears the logs on a replaced disk only when the server restarts, but the record is lost as soon as the
        // server crashes.
        let crashes = ledger.replicas().iter().filter(has_record).filter_map(|replica| {
            Some(Cause { at: *self.lost_disks.get(&replica.process)?, server: replica.process, reason: LossReason::DiskLost })
        });
        let removals = records.truncations.values().flatten().filter(|truncation| truncation.removed_record(record));
        removals.map(|truncation| truncation.cause).chain(crashes).max()
    }
}

/// A count of lost records, together with the first loss on each server.
#[derive(Clone, Debug, Default)]
pub(super) struct LossGroup {
    records: u64,
    first: SortedMap<ProcessId, Cause>,
}

impl LossGroup {
    /// The maximum number of servers to name in a description.
    const LISTED_MAX: usize = 4;

    pub(super) fn add(&mut self, cause: Cause) {
        self.records += 1;
        let first = self.first.entry(cause.server).or_insert(cause);
        *first = cause.min(*first);
    }

    pub(super) fn describe(&self, names: &Names) -> MissingRecords {
        let mut causes: Vec<Cause> = self.first.values().copied().collect();
        causes.stable_sort();
        let mut reason = causes.first().map(|first| first.describe(names)).unwrap_or_default();
        for cause in causes.iter().take(Self::LISTED_MAX).skip(1) {
            reason.push_str(&format!("; the same happened on {} at {}", names.process(cause.server), cause.at));
        }
        if causes.len() > Self::LISTED_MAX {
            reason.push_str(&format!("; and on {} more of the servers", causes.len() - Self::LISTED_MAX));
        }
        MissingRecords { records: self.records, why: reason }
    }
}

impl AcknowledgedRecords {
    /// Determines why the newest leader lacks a record. Either the leader's log lost the record, or the leader never had it.
    fn cause(&self, leader: &ReplicaLog, record: &AcknowledgedRecord, committed_end: Offset) -> Cause {
        // First check whether the record was removed from the leader's own log. If it was, that removal caused the loss, regardless
        // of how the leader was elected.
        let leader_truncations = self.truncations.get(&leader.process).into_iter().flatten();
        if let Some(truncation) = leader_truncations.rev().find(|truncation| truncation.removed_record(record)) {
            return truncation.cause;
        }
        // With acks=all, a deposed leader cannot acknowledge a record that its successor lacks, so such a loss has a different
        // cause.
        if let Some(cause) = self.stale_appends.get(&(record.offset, record.digest)).filter(|_| record.acks != Acks::All) {
            return *cause;
        }
        let is_unclean = self.unclean_epoch.is_some() && leader.leader_epoch == self.unclean_epoch;
        // A committed record was stored on every ISR member, so acks=1 cannot be the cause of its loss.
        let reason = if record.acks == Acks::Leader && record.offset >= committed_end {
            LossReason::AcksLeader
        } else if is_unclean {
            LossReason::UncleanElection
        } else {
            LossReason::ElectedWithoutRecord
        };
        Cause { at: self.leader_since, server: leader.process, reason }
    }
}

impl Truncation {
    /// Returns whether this removal deleted the given record rather than a different record at the same offset.
    fn removed_record(&self, record: &AcknowledgedRecord) -> bool {
        let index = record.offset.0.checked_sub(self.to.0).and_then(|index| usize::try_from(index).ok());
        let removed = index.and_then(|index| self.removed.get(index));
        removed.is_some_and(|digest| digest.is_none_or(|digest| digest == record.digest))
    }
}
