//! Tracks which acknowledged records were lost. [`Loss`] determines the causes from the
//! [`RecordIndex`].
//!
//! A record is lost if it is missing from the newest leader's log and is not below that log's start
//! offset. If the partition has no leader at the end of the run, a record is lost if no replica has
//! it. A lost record is recovered if a previous leader that has the record takes over again.
//!
//! Invariant: the records of each partition are sorted by offset.

use std::collections::BTreeMap;

use super::MissingRecords;
use crate::check::loss::{Acknowledgment, Loss};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::{Acks, CrashKind, Event, WorldFact, counted};
use tribunal_model::ids::{Digest, Offset, ProcessId, Step, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_trace::Names;
use tribunal_trace::record_index::RecordIndex;

/// A lost record.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordLoss {
    pub(super) partition: TopicPartition,
    pub(super) offset: Offset,
    pub(super) digest: Digest,
    pub(super) acks: Acks,
}

#[derive(Clone, Copy, Debug)]
struct AcknowledgedRecord {
    ack: Acknowledgment,
    /// The step since which the record has been missing on the leader.
    lost: Option<Step>,
}

#[derive(Clone, Debug, Default)]
struct AcknowledgedRecords {
    records: Vec<AcknowledgedRecord>,
    lost: usize,
}

/// Tracks all acknowledged records and whether they were lost.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Losses {
    partitions: SortedMap<TopicPartition, AcknowledgedRecords>,
    /// The records of deleted topics. A deletion does not undo an earlier loss or skip.
    deleted: SortedMap<TopicPartition, AcknowledgedRecords>,
    pub(super) index: RecordIndex,
    /// The servers that crashed, lost their disks and have not restarted yet.
    lost_disks: SortedSet<ProcessId>,
}

impl Losses {
    /// Stores an acknowledgment and checks that the current leader has the record.
    pub(super) fn acknowledge(&mut self, ledger: Option<&PartitionLedger>, ack: Acknowledgment) {
        let Some(ledger) = ledger.filter(|ledger| !ledger.is_deleted) else { return };
        let records = self.partitions.entry(ledger.partition).or_default();
        let index = records.records.partition_point(|earlier| earlier.ack.offset <= ack.offset);
        // An idempotent producer that retries a request receives the offset of its first attempt.
        let before = index.checked_sub(1).and_then(|before| records.records.get(before));
        if before.is_some_and(|before| {
            before.ack.offset == ack.offset && before.ack.digest == ack.digest
        }) {
            return;
        }
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.replica(leader));
        // The response may arrive after another broker has become leader. With acks=1, the new
        // leader's log may lack the record.
        let is_lost =
            leader.is_some_and(|leader| !ledger.has_record(leader, ack.offset, ack.digest));
        records.lost += usize::from(is_lost);
        records
            .records
            .insert(index, AcknowledgedRecord { ack, lost: is_lost.then_some(ack.time.step) });
    }

    /// Reevaluates a partition's records when a new leader takes over. A record is marked as
    /// present if the leader has it, and as lost otherwise.
    pub(super) fn evaluate(&mut self, event: &Event, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| {
            ledger.newest_leader.is_some_and(|(leader, _)| leader == event.process)
        }) else {
            return;
        };
        let Some(replica) = ledger.replica(event.process) else { return };
        let records = self.partitions.entry(ledger.partition).or_default();
        // Below this offset, both the new and the previous leader match the committed log, so no
        // record is newly lost or recovered there.
        let first =
            records.records.partition_point(|record| record.ack.offset < replica.matched_end());
        for AcknowledgedRecord { ack, lost } in records.records.iter_mut().skip(first) {
            *lost = lost
                .or(Some(event.step))
                .filter(|_| !ledger.has_record(replica, ack.offset, ack.digest));
        }
        records.lost = records.records.iter().filter(|record| record.lost.is_some()).count();
    }

    pub(super) fn forget_topic(&mut self, topic: TopicId) {
        for partition in self
            .partitions
            .keys()
            .filter(|partition| partition.topic == topic)
            .copied()
            .collect::<Vec<_>>()
        {
            self.deleted
                .extend(self.partitions.remove(&partition).map(|records| (partition, records)));
        }
    }

    /// Tracks the servers that lose their disks in a crash.
    pub(super) fn observe_world(&mut self, event: &Event, fact: &WorldFact) {
        match fact {
            WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } => {
                self.lost_disks.insert(event.process);
            }
            WorldFact::ProcessStarted { .. } => {
                self.lost_disks.remove(&event.process);
            }
            _ => {}
        }
    }

    /// Stops counting the disks of servers that have not restarted as lost, because a random fault
    /// may still keep those disks.
    pub(super) fn forget_lost_disks(&mut self) {
        self.lost_disks.clear();
    }

    /// Returns the offsets of the acknowledged records in the range `from..to` that are not lost.
    pub(super) fn offsets(
        &self,
        partition: TopicPartition,
        from: Offset,
        to: Offset,
    ) -> impl Iterator<Item = Offset> {
        let acknowledged = self
            .partitions
            .get(&partition)
            .or_else(|| self.deleted.get(&partition))
            .map_or(&[][..], |records| &records.records);
        let in_range = acknowledged
            .iter()
            .skip(acknowledged.partition_point(|record| record.ack.offset < from))
            .take_while(move |record| record.ack.offset < to);
        in_range
            .filter(|record| record.ack.acks != Acks::None && record.lost.is_none())
            .map(|record| record.ack.offset)
    }

    /// Returns the number of acknowledged records, excluding records in deleted topics and records
    /// sent with `acks=0`.
    pub(in crate::check) fn acknowledged(&self) -> u64 {
        let records = self.partitions.values().flat_map(|records| &records.records);
        records.filter(|record| record.ack.acks != Acks::None).count() as u64
    }

    /// Returns the acknowledged records that are currently lost, grouped by partition, and the
    /// causes of their loss.
    pub(in crate::check) fn by_partition(
        &self,
        ledger: &Ledger,
        names: &Names,
    ) -> BTreeMap<String, MissingRecords> {
        let losses = self.explain(ledger);
        let mut partitions = BTreeMap::<String, Vec<&Loss>>::new();
        for loss in losses.iter().filter(|loss| loss.first.acks != Acks::None) {
            partitions.entry(names.partition(loss.partition)).or_default().push(loss);
        }
        partitions
            .into_iter()
            .map(|(partition, losses)| (partition, describe(&losses, names)))
            .collect()
    }

    /// Returns all records that are currently lost.
    pub(super) fn report(&self, ledger: &Ledger) -> Vec<RecordLoss> {
        let lost = self.lost(ledger).into_iter();
        lost.map(|(partition, AcknowledgedRecord { ack, .. })| RecordLoss {
            partition,
            offset: ack.offset,
            digest: ack.digest,
            acks: ack.acks,
        })
        .collect()
    }

    /// Returns the separate losses and their causes, in chronological order.
    pub(super) fn explain(&self, ledger: &Ledger) -> Vec<Loss> {
        let mut losses = SortedMap::<_, Loss>::new();
        for (partition, record) in self.lost(ledger) {
            let loss = Loss::new(
                &self.index,
                partition,
                record.ack,
                record.lost.unwrap_or(Step(u32::MAX)),
            );
            losses.entry(loss.key()).and_modify(|first| first.add(&loss)).or_insert(loss);
        }
        losses.into_values().collect()
    }

    fn lost(&self, ledger: &Ledger) -> Vec<(TopicPartition, AcknowledgedRecord)> {
        let mut lost = Vec::new();
        for (partition, records) in self.partitions.iter().chain(&self.deleted) {
            let Some(ledger) = ledger.partition(*partition) else { continue };
            if records.lost > 0 || ledger.newest_leader.is_none() {
                let is_lost = |record: &&AcknowledgedRecord| {
                    record.lost.is_some() || self.is_on_no_replica(ledger, &record.ack)
                };
                lost.extend(
                    records.records.iter().filter(is_lost).map(|record| (*partition, *record)),
                );
            }
        }
        lost
    }

    /// Returns whether the partition has no leader and no replica has the record.
    fn is_on_no_replica(&self, ledger: &PartitionLedger, ack: &Acknowledgment) -> bool {
        // The `Ledger` clears the logs on a replaced disk only when the server restarts, but the
        // record is lost as soon as the server crashes.
        let has_record = |replica: &ReplicaLog| {
            ledger.has_record(replica, ack.offset, ack.digest)
                && !self.lost_disks.contains(&replica.process)
        };
        !ledger.is_deleted
            && ledger.newest_leader.is_none()
            && !ledger.replicas().iter().any(has_record)
    }
}

/// Describes several losses, which must be in chronological order.
pub(super) fn describe(losses: &[&Loss], names: &Names) -> MissingRecords {
    const LISTED_MAX: usize = 4;
    let mut distinct = losses.to_vec();
    distinct.dedup_by_key(|loss| (loss.cause, loss.time.at));
    let (mut clauses, mut previous) = (Vec::new(), None);
    for loss in distinct.iter().take(LISTED_MAX) {
        let is_repeated = previous.replace(loss.cause) == Some(loss.cause);
        clauses.push(if is_repeated {
            format!("a similar loss followed at {}", loss.time.at)
        } else {
            loss.summary(names)
        });
    }
    if distinct.len() > LISTED_MAX {
        clauses.push(format!(
            "records were lost {}",
            counted(distinct.len() - LISTED_MAX, "more time")
        ));
    }
    MissingRecords {
        records: losses.iter().map(|loss| loss.records).sum(),
        why: clauses.join("; "),
    }
}
