//! Tracks which acknowledged records were lost and why.
//!
//! A record is lost if it is missing from the newest leader's log and is not below that log's start offset. If the partition has no
//! leader at the end of the run, a record is lost if no replica has it. A lost record is recovered if a previous leader that has
//! the record takes over again.
//!
//! Invariant: the records of each partition are sorted by offset.

use std::collections::BTreeMap;

use super::Missing;
use crate::check::shared::elections::{Election, Elections};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::log_copy::{DiskState, LogCopy};
use tribunal_model::event::{Acks, BatchFacts, ControllerFact, CrashKind, Event, Fact, LogFact, TruncationReason, WorldFact};
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

/// The reason why records are missing from a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum How {
    /// The broker lost its disk in a crash.
    DiskLost,
    /// The broker's disk was replaced while the broker was down.
    DiskReplaced,
    Unsynced,
    Corrupted,
    ReadBackShorter,
    /// The replica truncated its log to its own high watermark, as Kafka did before KIP-101.
    CutToHighWatermark,
    CutByLeader,
    /// The record was acknowledged before any follower had it.
    AcksLeader,
    /// The broker accepted the record after the given broker had been elected in its place.
    Deposed(BrokerId),
    /// The leader never stored the record, because it mistook the record for a duplicate and responded with another record's
    /// offset.
    TakenForAnother,
    UncleanElection,
    ElectedWithout,
}

/// The cause of a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cause {
    pub(super) at: Instant,
    pub(super) by: ProcessId,
    pub(super) how: How,
}

impl Cause {
    /// Describes the cause as a clause.
    pub(super) fn describe(self, names: &Names) -> String {
        let (by, at) = (names.process(self.by), self.at);
        match self.how {
            How::DiskLost => format!("{by} lost its disk at {at}"),
            How::DiskReplaced => format!("{by} restarted with an empty disk at {at}"),
            How::Unsynced => format!("{by} lost unsynced data in a power failure ({at})"),
            How::Corrupted => format!("{by} read corrupted data from its disk ({at})"),
            How::ReadBackShorter => format!("{by} recovered less data than it had written ({at})"),
            How::CutToHighWatermark => format!("{by} truncated its log to its high watermark at {at}"),
            How::CutByLeader => format!("{by} truncated its log at {at} to match an earlier leader"),
            How::AcksLeader => format!("acks=1 does not wait for followers, and {by} became leader at {at} without the data"),
            How::Deposed(successor) => {
                let successor = names.process(ProcessId::Broker(successor));
                format!("{by} was no longer the leader when it accepted the data, because {successor} had been elected at {at}")
            }
            How::TakenForAnother => {
                format!(
                    "{by} discarded the data as a duplicate at {at}, because the producer had already used those sequence numbers"
                )
            }
            How::UncleanElection => format!("{by} was elected at {at} although it was not in the ISR"),
            How::ElectedWithout => format!("{by} became leader at {at} without the data"),
        }
    }
}

/// A lost record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lost {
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
    gone: Vec<Option<Digest>>,
    cause: Cause,
}

#[derive(Clone, Debug, Default)]
struct AcknowledgedRecords {
    all: Vec<AcknowledgedRecord>,
    lost: usize,
    shrinks: SortedMap<ProcessId, Vec<Truncation>>,
    unclean_in: Option<LeaderEpoch>,
    elections: Elections,
    /// The time at which the newest leader took over.
    led_since: Instant,
    /// The records that a deposed leader appended, each with the cause to report if the record is lost.
    stale_appends: SortedMap<(Offset, Digest), Cause>,
}

/// The state of a log before an event.
#[derive(Clone, Copy, Debug)]
struct LogBefore {
    partition: TopicPartition,
    end: Offset,
    disk: DiskState,
    committed_end: Offset,
}

/// Tracks all acknowledged records and whether they were lost.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Losses {
    partitions: SortedMap<TopicPartition, AcknowledgedRecords>,
    before: Vec<LogBefore>,
    /// The servers that crashed, lost their disks and have not restarted yet, each with the time of the crash.
    without_disk: SortedMap<ProcessId, Instant>,
}

impl Losses {
    /// Saves the state of a process's logs before an event that may change them.
    pub(super) fn prepare<'a>(&mut self, process: ProcessId, ledgers: impl IntoIterator<Item = &'a PartitionLedger>) {
        let held = ledgers.into_iter().filter(|ledger| ledger.is_data());
        self.before = held
            .filter_map(|ledger| {
                let copy = ledger.copy(process)?;
                let (partition, committed_end) = (ledger.partition, ledger.committed_end());
                Some(LogBefore { partition, end: copy.end(), disk: copy.disk, committed_end })
            })
            .collect();
    }

    /// Clears the saved log state before an event that changes no log.
    pub(super) fn prepare_nothing(&mut self) {
        self.before.clear();
    }

    /// Notes which logs became shorter during an event, and why.
    pub(super) fn note_shrinks(&mut self, event: &Event, ledger: &Ledger) {
        for before in &self.before {
            let Some(partition) = ledger.partition(before.partition) else { continue };
            let Some(copy) = partition.copy(event.process) else { continue };
            if copy.end() >= before.end {
                continue;
            }
            let how = match &event.fact {
                Fact::World(_) => How::DiskReplaced,
                Fact::Log(LogFact::LogTruncated { why: TruncationReason::HighWatermark, .. }) => How::CutToHighWatermark,
                Fact::Log(LogFact::LogTruncated { .. }) => How::CutByLeader,
                // The log was shorter after recovery. Attribute the loss to the disk faults that occurred since the previous
                // recovery.
                _ => match before.disk {
                    DiskState::LostUnsynced => How::Unsynced,
                    DiskState::Corrupted => How::Corrupted,
                    DiskState::Whole => How::ReadBackShorter,
                },
            };
            let cause = match self.without_disk.get(&event.process) {
                Some(crash) => Cause { at: *crash, by: event.process, how: How::DiskLost },
                None => Cause { at: event.at, by: event.process, how },
            };
            let shrinks = self.partitions.entry(before.partition).or_default().shrinks.entry(event.process).or_default();
            // Drop earlier removals at or above the new log end, because their records have since been rewritten or removed again.
            shrinks.retain(|earlier| earlier.to < copy.end());
            let entry = |offset| copy.entry_cut_off(offset).or_else(|| partition.entry_before_loss(copy, offset));
            let gone = (copy.end().0..before.end.0).map(|offset| entry(Offset(offset)).map(|entry| entry.digest)).collect();
            shrinks.push(Truncation { to: copy.end(), gone, cause });
        }
    }

    /// Notes the records of a batch if the leader that appended the batch had already been replaced.
    pub(super) fn note_append(&mut self, event: &Event, partition: TopicPartition, batch: &BatchFacts) {
        let Some(records) = self.partitions.get_mut(&partition) else { return };
        let Some(election) = records.elections.replacing(event.process, batch.leader_epoch) else { return };
        let cause = Cause { at: election.at, by: event.process, how: How::Deposed(election.leader) };
        records.stale_appends.extend(batch.records.iter().map(|record| ((record.offset, record.digest), cause)));
    }

    /// Stores an acknowledgment and checks that the current leader has the record.
    pub(super) fn acknowledge(
        &mut self,
        (producer, by, at): (ProcessId, Option<BrokerId>, Instant),
        ledger: Option<&PartitionLedger>,
        offset: Offset,
        digest: Digest,
        acks: Acks,
    ) {
        let Some(ledger) = ledger.filter(|ledger| !ledger.is_deleted) else { return };
        let records = self.partitions.entry(ledger.partition).or_default();
        let index = records.all.partition_point(|earlier| earlier.offset <= offset);
        // An idempotent producer that retries a request receives the offset of its first attempt.
        let before = index.checked_sub(1).and_then(|before| records.all.get(before));
        if before.is_some_and(|before| before.offset == offset && before.digest == digest) {
            return;
        }
        let mut record = AcknowledgedRecord { offset, digest, producer, acks, lost: None };
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.copy(leader));
        // The response may arrive after another broker has become leader. With acks=1, the new leader's log may lack the record.
        if let Some(leader) = leader.filter(|leader| !ledger.holds(leader, offset, digest)) {
            let is_other = by.is_some_and(|by| leader.process == ProcessId::Broker(by)) && ledger.entry(leader, offset).is_some();
            record.lost = Some(match is_other {
                true => Cause { at, by: leader.process, how: How::TakenForAnother },
                false => records.cause(leader, &record, ledger.committed_end()),
            });
            records.lost += 1;
        }
        records.all.insert(index, record);
    }

    /// Reevaluates a partition's records when a new leader takes over. A record is marked as present if the leader has it, and as
    /// lost otherwise.
    pub(super) fn judge(&mut self, event: &Event, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| ledger.newest_leader.is_some_and(|(leader, _)| leader == event.process)) else {
            return;
        };
        let Some(copy) = ledger.copy(event.process) else { return };
        let records = self.partitions.entry(ledger.partition).or_default();
        records.led_since = event.at;
        // Use the committed end offset from before the election, because the `Ledger` has already truncated the committed log to
        // match the new leader.
        let committed_end = self.before.first().map_or(Offset::ZERO, |before| before.committed_end);
        // Below this offset, both the new and the previous leader match the committed log, so no record is newly lost or recovered
        // there.
        let first = records.all.partition_point(|record| record.offset < copy.agreed());
        for index in first..records.all.len() {
            let Some(record) = records.all.get(index).copied() else { break };
            let lost = match (ledger.holds(copy, record.offset, record.digest), record.lost) {
                (true, _) => None,
                (false, Some(cause)) => Some(cause),
                (false, None) => Some(records.cause(copy, &record, committed_end)),
            };
            if let Some(record) = records.all.get_mut(index) {
                record.lost = lost;
            }
        }
        records.lost = records.all.iter().filter(|record| record.lost.is_some()).count();
    }

    /// Applies leader elections and topic deletions.
    pub(super) fn observe_controller(&mut self, event: &Event, fact: &ControllerFact) {
        match fact {
            ControllerFact::LeaderElected { partition, epoch, clean, leader, .. } => {
                let records = self.partitions.entry(*partition).or_default();
                if !clean {
                    records.unclean_in = Some(*epoch);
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
        self.partitions.retain(|partition, _| partition.topic != topic);
    }

    /// Tracks the servers that lose their disks in a crash.
    pub(super) fn observe_world(&mut self, event: &Event, fact: &WorldFact) {
        match fact {
            WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } => {
                self.without_disk.insert(event.process, event.at);
            }
            WorldFact::ProcessStarted { .. } => {
                self.without_disk.remove(&event.process);
            }
            _ => {}
        }
    }

    /// Stops counting the disks of servers that have not restarted as lost, because a random fault may still keep those disks.
    pub(super) fn forget_lost_disks(&mut self) {
        self.without_disk.clear();
    }

    /// Returns the offsets of the acknowledged records in the range `from..to` that are not lost.
    pub(super) fn offsets(&self, partition: TopicPartition, from: Offset, to: Offset) -> impl Iterator<Item = Offset> {
        let all = self.partitions.get(&partition).map_or(&[][..], |records| &records.all);
        let in_range =
            all.iter().skip(all.partition_point(|record| record.offset < from)).take_while(move |record| record.offset < to);
        in_range.filter(|record| record.acks != Acks::None && record.lost.is_none()).map(|record| record.offset)
    }

    /// Returns the number of acknowledged records, excluding records in deleted topics and records sent with `acks=0`.
    pub(in crate::check) fn acknowledged(&self) -> u64 {
        let records = self.partitions.values().flat_map(|records| &records.all);
        records.filter(|record| record.acks != Acks::None).count() as u64
    }

    /// Returns the acknowledged records that are currently lost, grouped by partition, and the causes of their loss.
    pub(in crate::check) fn by_partition(&self, ledger: &Ledger, names: &Names) -> BTreeMap<String, Missing> {
        let mut partitions = SortedMap::<TopicPartition, Occasions>::new();
        for lost in self.report(ledger).iter().filter(|lost| lost.acks != Acks::None) {
            partitions.entry(lost.partition).or_default().add(lost.cause);
        }
        partitions.iter().map(|(partition, lost)| (names.partition(*partition), lost.describe(names))).collect()
    }

    /// Returns all records that are currently lost.
    pub(super) fn report(&self, ledger: &Ledger) -> Vec<Lost> {
        let mut lost = Vec::new();
        for (partition, records) in &self.partitions {
            let Some(ledger) = ledger.partition(*partition).filter(|ledger| !ledger.is_deleted) else { continue };
            if records.lost == 0 && ledger.newest_leader.is_some() {
                continue;
            }
            for record in &records.all {
                let cause = record.lost.or_else(|| self.gone_for_good(ledger, records, record));
                lost.extend(cause.map(|cause| Lost {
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
    fn gone_for_good(&self, ledger: &PartitionLedger, records: &AcknowledgedRecords, record: &AcknowledgedRecord) -> Option<Cause> {
        let has = |copy: &&LogCopy| ledger.holds(copy, record.offset, record.digest);
        if ledger.newest_leader.is_some()
            || ledger.copies().iter().any(|copy| has(&copy) && !self.without_disk.contains_key(&copy.process))
        {
            return None;
        }
        // The `Ledger` clears the logs on a replaced disk only when the server restarts, but the record is lost as soon as the
        // server crashes.
        let crashes =
            ledger.copies().iter().filter(has).filter_map(|copy| {
                Some(Cause { at: *self.without_disk.get(&copy.process)?, by: copy.process, how: How::DiskLost })
            });
        let took = records.shrinks.values().flatten().filter(|shrink| shrink.took(record));
        took.map(|shrink| shrink.cause).chain(crashes).max()
    }
}

/// A count of lost records, together with the first loss on each server.
#[derive(Clone, Debug, Default)]
pub(super) struct Occasions {
    records: u64,
    first: SortedMap<ProcessId, Cause>,
}

impl Occasions {
    /// The maximum number of servers to name in a description.
    const NAMED_MAX: usize = 4;

    pub(super) fn add(&mut self, cause: Cause) {
        self.records += 1;
        let first = self.first.entry(cause.by).or_insert(cause);
        *first = cause.min(*first);
    }

    pub(super) fn describe(&self, names: &Names) -> Missing {
        let mut causes: Vec<Cause> = self.first.values().copied().collect();
        causes.stable_sort();
        let mut why = causes.first().map(|first| first.describe(names)).unwrap_or_default();
        for cause in causes.iter().take(Self::NAMED_MAX).skip(1) {
            why.push_str(&format!("; the same happened on {} at {}", names.process(cause.by), cause.at));
        }
        if causes.len() > Self::NAMED_MAX {
            why.push_str(&format!("; and on {} more of the servers", causes.len() - Self::NAMED_MAX));
        }
        Missing { records: self.records, why }
    }
}

impl AcknowledgedRecords {
    /// Determines why the newest leader lacks a record. Either the leader's log lost the record, or the leader never had it.
    fn cause(&self, leader: &LogCopy, record: &AcknowledgedRecord, committed_end: Offset) -> Cause {
        // First check whether the record was removed from the leader's own log. If it was, that removal caused the loss, regardless
        // of how the leader was elected.
        let own = self.shrinks.get(&leader.process).into_iter().flatten();
        if let Some(shrink) = own.rev().find(|shrink| shrink.took(record)) {
            return shrink.cause;
        }
        // With acks=all, a deposed leader cannot acknowledge a record that its successor lacks, so such a loss has a different
        // cause.
        if let Some(cause) = self.stale_appends.get(&(record.offset, record.digest)).filter(|_| record.acks != Acks::All) {
            return *cause;
        }
        let is_unclean = self.unclean_in.is_some() && leader.leads == self.unclean_in;
        // A committed record was stored on every ISR member, so acks=1 cannot be the cause of its loss.
        let how = if record.acks == Acks::Leader && record.offset >= committed_end {
            How::AcksLeader
        } else if is_unclean {
            How::UncleanElection
        } else {
            How::ElectedWithout
        };
        Cause { at: self.led_since, by: leader.process, how }
    }
}

impl Truncation {
    /// Returns whether this removal deleted the given record rather than a different record at the same offset.
    fn took(&self, record: &AcknowledgedRecord) -> bool {
        let index = record.offset.0.checked_sub(self.to.0).and_then(|index| usize::try_from(index).ok());
        let gone = index.and_then(|index| self.gone.get(index));
        gone.is_some_and(|digest| digest.is_none_or(|digest| digest == record.digest))
    }
}
