//! The acknowledged records that are lost, and the cause.
//!
//! A record is lost when the partition's newest leader does not have it, although its log reaches back that far; without a leader
//! at the end of the run, when no replica has it. It is found again if an earlier leader has it.
//!
//! Invariant: the records of a partition are in the order of their offsets.

use std::collections::{BTreeMap, BTreeSet};

use super::Missing;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::log_copy::{DiskState, LogCopy};
use crate::trace::Names;
use tribunal_model::event::{Acks, ControllerFact, CrashKind, Event, Fact, LogFact, TruncationReason, WorldFact};
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::time::Instant;

/// Why a log lacks records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum How {
    DiskReplaced,
    Unsynced,
    Corrupted,
    ReadBackShorter,
    /// It was truncated to the high watermark that the replica knew, as before KIP-101.
    CutToHighWatermark,
    CutByLeader,
    /// The record was acknowledged before any follower had it.
    AcksLeader,
    /// The leader never stored it: it took it for a repetition of another record, whose offset it answered with.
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
    /// As text.
    pub(super) fn describe(self, names: &Names) -> String {
        let (by, at) = (names.process(self.by), self.at);
        match self.how {
            How::DiskReplaced => format!("{by} restarted with an empty disk at {at}"),
            How::Unsynced => format!("{by} lost power and unsynced data ({at})"),
            How::Corrupted => format!("the disk of {by} returned other bytes than were written ({at})"),
            How::ReadBackShorter => format!("{by} recovered less than it had written ({at})"),
            How::CutToHighWatermark => format!("{by} had truncated its log to its high watermark at {at} (truncation)"),
            How::CutByLeader => format!("{by} had truncated its log to match an earlier leader's at {at}"),
            How::AcksLeader => format!("acks=1 does not wait for followers, and {by} took over without them at {at}"),
            How::TakenForAnother => {
                format!(
                    "{by} took them for repetitions of other records at {at}, since their producer had used those sequence numbers"
                )
            }
            How::UncleanElection => format!("{by} was elected at {at} although it was not in the ISR"),
            How::ElectedWithout => format!("{by} took over without them at {at}"),
        }
    }
}

/// A lost record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lost {
    pub(super) partition: TopicPartition,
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

/// A log became shorter: the offsets from `to` on were removed.
#[derive(Clone, Debug)]
struct Shrink {
    to: Offset,
    /// The records removed; `None` where they are unknown.
    gone: Vec<Option<Digest>>,
    cause: Cause,
}

#[derive(Clone, Debug, Default)]
struct Records {
    all: Vec<AcknowledgedRecord>,
    lost: usize,
    shrinks: BTreeMap<ProcessId, Vec<Shrink>>,
    unclean_in: Option<LeaderEpoch>,
}

/// A log before an event.
#[derive(Clone, Copy, Debug)]
struct Before {
    partition: TopicPartition,
    end: Offset,
    disk: DiskState,
    committed_end: Offset,
}

/// All acknowledged records.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Losses {
    partitions: BTreeMap<TopicPartition, Records>,
    before: Vec<Before>,
    /// Servers that died with their disks and have not restarted.
    without_disk: BTreeSet<ProcessId>,
}

impl Losses {
    /// Before an event that may change logs of this process.
    pub(super) fn prepare<'a>(&mut self, process: ProcessId, ledgers: impl IntoIterator<Item = &'a PartitionLedger>) {
        let held = ledgers.into_iter().filter(|ledger| ledger.is_data());
        self.before = held
            .filter_map(|ledger| {
                let copy = ledger.copy(process)?;
                let (partition, committed_end) = (ledger.partition, ledger.committed_end());
                Some(Before { partition, end: copy.end(), disk: copy.disk, committed_end })
            })
            .collect();
    }

    /// After an event that changed no log.
    pub(super) fn prepare_nothing(&mut self) {
        self.before.clear();
    }

    /// After an event that did: notes which logs became shorter, and why.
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
                // The log came back shorter from its disk. What the disk did since the last recovery tells why.
                _ => match before.disk {
                    DiskState::LostUnsynced => How::Unsynced,
                    DiskState::Corrupted => How::Corrupted,
                    DiskState::Whole => How::ReadBackShorter,
                },
            };
            let cause = Cause { at: event.at, by: event.process, how };
            let shrinks = self.partitions.entry(before.partition).or_default().shrinks.entry(event.process).or_default();
            // Older removals that went as far back do not matter: their records were removed again, or written again.
            shrinks.retain(|earlier| earlier.to < copy.end());
            let entry = |offset| copy.entry_cut_off(offset).or_else(|| partition.entry_before_loss(copy, offset));
            let gone = (copy.end().0..before.end.0).map(|offset| entry(Offset(offset)).map(|entry| entry.digest)).collect();
            shrinks.push(Shrink { to: copy.end(), gone, cause });
        }
    }

    /// A record was acknowledged: the present leader should have it.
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
        // An idempotent producer that repeats a request gets the offset of its first attempt.
        let before = index.checked_sub(1).and_then(|before| records.all.get(before));
        if before.is_some_and(|before| before.offset == offset && before.digest == digest) {
            return;
        }
        let mut record = AcknowledgedRecord { offset, digest, producer, acks, lost: None };
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.copy(leader));
        // The answer may arrive when another broker leads already. With acks=1 its log need not have the record.
        if let Some(leader) = leader.filter(|leader| !ledger.holds(leader, offset, digest)) {
            let is_other = by.is_some_and(|by| leader.process == ProcessId::Broker(by)) && ledger.entry(leader, offset).is_some();
            record.lost = Some(match is_other {
                true => Cause { at, by: leader.process, how: How::TakenForAnother },
                false => records.cause(at, leader, &record, ledger.committed_end()),
            });
            records.lost += 1;
        }
        records.all.insert(index, record);
    }

    /// There is a new leader: records that its log lacks are lost, others are found again.
    pub(super) fn judge(&mut self, event: &Event, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| ledger.newest_leader.is_some_and(|(leader, _)| leader == event.process)) else {
            return;
        };
        let (Some(copy), Some(records)) = (ledger.copy(event.process), self.partitions.get_mut(&ledger.partition)) else { return };
        // From before the election: by now the ledger has truncated the committed log to that of the new leader.
        let committed_end = self.before.first().map_or(Offset::ZERO, |before| before.committed_end);
        // Below, this log is the committed one, as that of the leader before was: nothing is newly lost there, or found again.
        let first = records.all.partition_point(|record| record.offset < copy.agreed());
        for index in first..records.all.len() {
            let Some(record) = records.all.get(index).copied() else { break };
            let lost = match (ledger.holds(copy, record.offset, record.digest), record.lost) {
                (true, _) => None,
                (false, Some(cause)) => Some(cause),
                (false, None) => Some(records.cause(event.at, copy, &record, committed_end)),
            };
            if let Some(record) = records.all.get_mut(index) {
                record.lost = lost;
            }
        }
        records.lost = records.all.iter().filter(|record| record.lost.is_some()).count();
    }

    /// Applies elections and topics.
    pub(super) fn observe_controller(&mut self, fact: &ControllerFact) {
        match fact {
            ControllerFact::LeaderElected { partition, epoch, clean: false, .. } => {
                self.partitions.entry(*partition).or_default().unclean_in = Some(*epoch);
            }
            ControllerFact::TopicDeleted { topic } => self.forget_topic(*topic),
            _ => {}
        }
    }

    fn forget_topic(&mut self, topic: TopicId) {
        self.partitions.retain(|partition, _| partition.topic != topic);
    }

    /// Applies disks that are lost with their servers.
    pub(super) fn observe_world(&mut self, event: &Event, fact: &WorldFact) {
        match fact {
            WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } => {
                self.without_disk.insert(event.process);
            }
            WorldFact::DiskReplaced { .. } => {
                self.without_disk.remove(&event.process);
            }
            _ => {}
        }
    }

    /// The number of acknowledged records between two offsets (the second excluded) for which `counts` holds.
    pub(super) fn count(&self, partition: TopicPartition, from: Offset, to: Offset, counts: impl Fn(Offset) -> bool) -> u64 {
        let Some(records) = self.partitions.get(&partition) else { return 0 };
        let first = records.all.partition_point(|record| record.offset < from);
        let in_range = records.all.iter().skip(first).take_while(|record| record.offset < to);
        let is_acknowledged = |record: &&AcknowledgedRecord| record.acks != Acks::None && record.lost.is_none();
        in_range.filter(is_acknowledged).filter(|record| counts(record.offset)).count() as u64
    }

    /// How many records were acknowledged, without those of deleted topics. With acks=0 none is.
    pub(in crate::check) fn acknowledged(&self) -> u64 {
        let records = self.partitions.values().flat_map(|records| &records.all);
        records.filter(|record| record.acks != Acks::None).count() as u64
    }

    /// The acknowledged records that are lost now, by partition, with the causes.
    pub(in crate::check) fn by_partition(&self, ledger: &Ledger, names: &Names) -> BTreeMap<String, Missing> {
        let mut partitions = BTreeMap::<TopicPartition, Occasions>::new();
        for lost in self.report(ledger).iter().filter(|lost| lost.acks != Acks::None) {
            partitions.entry(lost.partition).or_default().add(lost.cause);
        }
        partitions.iter().map(|(partition, lost)| (names.partition(*partition), lost.describe(names))).collect()
    }

    /// All records that are lost now.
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
                    producer: record.producer,
                    acks: record.acks,
                    cause,
                }));
            }
        }
        lost
    }

    /// Without a leader: the removal of the last copy, if no replica has the record.
    fn gone_for_good(&self, ledger: &PartitionLedger, records: &Records, record: &AcknowledgedRecord) -> Option<Cause> {
        let has = |copy: &&LogCopy| ledger.holds(copy, record.offset, record.digest);
        if ledger.newest_leader.is_some()
            || ledger.copies().iter().any(|copy| has(&copy) && !self.without_disk.contains(&copy.process))
        {
            return None;
        }
        // The ledger empties a replaced disk when its server restarts. The record is lost already when the server dies.
        if let Some(copy) = ledger.copies().iter().find(has) {
            return Some(Cause { at: Instant::ZERO, by: copy.process, how: How::DiskReplaced });
        }
        let took = records.shrinks.values().flatten().filter(|shrink| shrink.took(record));
        took.map(|shrink| shrink.cause).max()
    }
}

/// When records were lost for one cause: the first time on each server.
#[derive(Clone, Debug, Default)]
pub(super) struct Occasions {
    records: u64,
    first: BTreeMap<ProcessId, Cause>,
}

impl Occasions {
    /// The most servers that are named.
    const NAMED_MAX: usize = 4;

    pub(super) fn add(&mut self, cause: Cause) {
        self.records += 1;
        let first = self.first.entry(cause.by).or_insert(cause);
        *first = cause.min(*first);
    }

    pub(super) fn describe(&self, names: &Names) -> Missing {
        let mut causes: Vec<Cause> = self.first.values().copied().collect();
        causes.sort_unstable();
        let mut why = causes.first().map(|first| first.describe(names)).unwrap_or_default();
        for cause in causes.iter().take(Self::NAMED_MAX).skip(1) {
            why.push_str(&format!("; likewise {} at {}", names.process(cause.by), cause.at));
        }
        if causes.len() > Self::NAMED_MAX {
            why.push_str(&format!("; and {} more", causes.len() - Self::NAMED_MAX));
        }
        Missing { records: self.records, why }
    }
}

impl Records {
    /// Why this leader does not have a record: its log lost it, or never had it.
    fn cause(&self, at: Instant, leader: &LogCopy, record: &AcknowledgedRecord, committed_end: Offset) -> Cause {
        // First: a leader that had lost the record itself would have it otherwise, however it was elected.
        let own = self.shrinks.get(&leader.process).into_iter().flatten();
        if let Some(shrink) = own.rev().find(|shrink| shrink.took(record)) {
            return shrink.cause;
        }
        let is_unclean = self.unclean_in.is_some() && leader.leads == self.unclean_in;
        // A committed record was on the whole ISR. Its loss has another cause than acks=1.
        let how = if record.acks == Acks::Leader && record.offset >= committed_end {
            How::AcksLeader
        } else if is_unclean {
            How::UncleanElection
        } else {
            How::ElectedWithout
        };
        Cause { at, by: leader.process, how }
    }
}

impl Shrink {
    /// Whether this removal took the record: another one may have been at its offset.
    fn took(&self, record: &AcknowledgedRecord) -> bool {
        let index = record.offset.0.checked_sub(self.to.0).and_then(|index| usize::try_from(index).ok());
        let gone = index.and_then(|index| self.gone.get(index));
        gone.is_some_and(|digest| digest.is_none_or(|digest| digest == record.digest))
    }
}
