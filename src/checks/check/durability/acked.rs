//! Tracks acknowledged records and detects their loss, for both `acks-all-durable` and
//! `any-ack-durable`.
//!
//! Most acknowledged records are committed quickly. Committed records are not tracked individually.
//! Instead, the check stores the offset up to which a replica's log must match the committed log.
//! Records that are acknowledged but not yet committed (acks=1) are kept in a pending list.
//!
//! Invariant: every acknowledged record is either pending or in the committed log below
//! `committed_end`.

use std::collections::VecDeque;
use tribunal_model::sorted::SortedMap;

use crate::check::ViolationKind;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::RunEnd;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::violation::{Detection, Particulars};
use tribunal_model::event::{Acks, counted};
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_trace::Names;

#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct AckedRecord {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) digest: Digest,
    pub(in crate::check) producer: ProcessId,
    pub(in crate::check) acks: Acks,
    pub(in crate::check) step: Step,
    /// The leader epoch in which the record was written, if it is known.
    pub(in crate::check) epoch: Option<LeaderEpoch>,
}

/// The acknowledged records that one check tracks.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AckedRecords {
    partitions: SortedMap<TopicPartition, AckedPartition>,
    /// The number of records affected by the run's first data loss.
    pub(in crate::check) lost: u64,
    pub(in crate::check) finding: Finding,
}

#[derive(Clone, Debug, Default)]
struct AckedPartition {
    committed_end: Offset,
    pending: VecDeque<AckedRecord>,
    records: Vec<AckedRecord>,
}

impl AckedRecords {
    /// Adds an acknowledged record and verifies that the current leader has it.
    pub(in crate::check) fn acknowledge(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        record: AckedRecord,
    ) {
        if ledger.is_deleted {
            return;
        }
        self.finding.count_case();
        let partition = self.partitions.entry(ledger.partition).or_default();
        partition.records.push(record);
        if ledger.committed(record.offset).is_some_and(|entry| entry.digest == record.digest) {
            partition.committed_end = partition.committed_end.max(record.offset.next());
        } else {
            partition.pending.push_back(record);
        }
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.replica(leader));
        // The acknowledgment may arrive after another broker has become the leader, and there may
        // be no later election to reveal the loss.
        if let Some(leader) = leader.filter(|leader| !has_record(ledger, leader, record)) {
            self.report_loss(ctx, ledger, leader, "is the leader");
        }
    }

    /// Handles every state change except acknowledgments. `acks-all-durable` and `any-ack-durable`
    /// handle those themselves, because each check tracks a different set of acknowledgments.
    pub(in crate::check) fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &Ledger,
        change: ObservedChange<'_>,
    ) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Committed { partition, stored: Some(_), .. } => {
                self.remove_committed(ledger.expect_partition(partition));
            }
            ObservedChange::BecameNewestLeader { partition } => {
                self.evaluate(ctx, ledger.expect_partition(partition), process, "became leader");
            }
            ObservedChange::Recovered { recovery, .. } => {
                let ledger = ledger.expect_partition(recovery.partition);
                // If the ISR has only one member, that member becomes the leader as soon as it
                // restarts. Any record that is missing from its log is therefore already lost, even
                // before the election. An eligible leader replica is elected instead if there is
                // one, because the controller detects the unclean shutdown (KIP-966).
                let has_alternative =
                    ledger.facts.as_ref().is_some_and(|facts| !facts.elr.is_empty());
                if ledger.is_in_sync(process) && ledger.isr().len() == 1 && !has_alternative {
                    self.evaluate(ctx, ledger, process, "is the only ISR member");
                }
            }
            // Deleting a partition also deletes its acknowledged records.
            ObservedChange::PartitionDeleted { partition } => {
                self.partitions.remove(&partition);
            }
            _ => {}
        }
    }

    /// Removes newly committed records from the pending list.
    fn remove_committed(&mut self, ledger: &PartitionLedger) {
        let Some(partition) = self.partitions.get_mut(&ledger.partition) else { return };
        let end = ledger.committed_end();
        let mut kept = 0;
        while let Some(record) =
            partition.pending.get(kept).copied().filter(|record| record.offset < end)
        {
            if ledger.committed(record.offset).is_some_and(|entry| entry.digest == record.digest) {
                partition.pending.remove(kept);
                partition.committed_end = partition.committed_end.max(record.offset.next());
            } else {
                // A different record was committed at this offset. The acknowledged record stays
                // pending so that the check still looks for it in the next leader's log.
                kept += 1;
            }
        }
    }

    /// Verifies that a newly authoritative log contains every acknowledged record at or above its
    /// start offset.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        process: ProcessId,
        role: &str,
    ) {
        let Some(partition) = self.partitions.get(&ledger.partition) else { return };
        let Some(replica) = ledger.replica(process) else { return };
        if !partition.is_contained_in(ledger, replica) {
            self.report_loss(ctx, ledger, replica, role);
        }
    }

    /// Reports the records of the unreplicated partitions on a broker that is restarting with an
    /// empty disk. The loss in a replicated partition is reported at the next election instead.
    pub(in crate::check) fn evaluate_new_disk(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &Ledger,
        live: &Liveness,
    ) {
        let process = ctx.event.process;
        let step = live.lost_disks.get(&process).copied().unwrap_or(ctx.event.step);
        let is_only_replica =
            |broker: &[BrokerId]| matches!(broker, [only] if ProcessId::Broker(*only) == process);
        for ledger in ledger.data_partitions().filter(|candidate| {
            candidate.facts.as_ref().is_some_and(|facts| is_only_replica(&facts.replicas))
        }) {
            let lost_at = |record| {
                ledger
                    .replicas()
                    .iter()
                    .all(|replica| !has_record(ledger, replica, record))
                    .then_some((step, process))
            };
            for loss in self.remove_lost_with_disk(ledger, ctx.names, &lost_at) {
                self.finding.report(ctx, loss);
            }
        }
    }

    /// Reports the records that exist only on the lost disks of brokers that have not restarted.
    /// The `Ledger` clears the logs on such a disk only at the restart.
    fn evaluate_lost_disks(&mut self, end: &RunEnd<'_>) {
        let (ledger, live) = (&end.state.ledger, &end.state.liveness);
        for ledger in ledger.data_partitions().filter(|_| !live.lost_disks.is_empty()) {
            let losses = self.remove_lost_with_disk(ledger, &end.state.names, &|record| {
                let replicas_with_record =
                    ledger.replicas().iter().filter(|replica| has_record(ledger, replica, record));
                let crashes = replicas_with_record.map(|replica| {
                    live.lost_disks.get(&replica.process).map(|step| (*step, replica.process))
                });
                crashes.collect::<Option<Vec<_>>>()?.into_iter().max()
            });
            for loss in losses {
                self.finding.report_at_end(end, loss);
            }
        }
    }

    /// Removes and describes the records that were lost with a disk. `lost_at` returns the step and
    /// the broker of that loss, or `None` if a replica still has the record.
    fn remove_lost_with_disk(
        &mut self,
        ledger: &PartitionLedger,
        names: &Names,
        lost_at: &dyn Fn(AckedRecord) -> Option<(Step, ProcessId)>,
    ) -> Vec<Detection> {
        let lost = self.remove_lost(ledger, &|record| {
            record.offset >= ledger.highest_start && lost_at(record).is_some()
        });
        let describe = |records: &[AckedRecord]| {
            let first = *records.first()?;
            let (step, broker) = lost_at(first)?;
            let cause = format!(
                "{} lost its disk, and no other replica has the record",
                names.process(broker)
            );
            Some(Detection {
                step: Some(step),
                ..describe_loss(names, ledger, first, &cause, lost.len())
                    .up_to(records.last()?.offset.next())
            })
        };
        lost.chunk_by(is_continued_by).filter_map(describe).collect()
    }

    /// Returns the lost records in offset order and stops tracking them, so that each loss is
    /// reported only once.
    fn remove_lost(
        &mut self,
        ledger: &PartitionLedger,
        is_lost: &dyn Fn(AckedRecord) -> bool,
    ) -> Vec<AckedRecord> {
        let Some(partition) = self.partitions.get_mut(&ledger.partition) else { return Vec::new() };
        let lost: SortedMap<_, _> = partition
            .records
            .extract_if(.., |record| is_lost(*record))
            .map(|record| ((record.offset, record.step), record))
            .collect();
        partition.pending.retain(|record| !is_lost(*record));
        if !self.finding.has_failed() {
            self.lost = self.lost.max(lost.len() as u64);
        }
        lost.into_values().collect()
    }

    /// Reports the records on lost disks at the end of a run, and warns if a record is on fewer
    /// than two live replicas.
    pub(in crate::check) fn evaluate_end(&mut self, end: &RunEnd<'_>) {
        self.evaluate_lost_disks(end);
        let (ledger, live, names) = (&end.state.ledger, &end.state.liveness, &end.state.names);
        for ledger in ledger.data_partitions() {
            let Some(partition) = self.partitions.get(&ledger.partition) else { continue };
            let replicas =
                ledger.facts.as_ref().map_or(ledger.replicas().len(), |facts| facts.replicas.len());
            let replicas_with_record = |record: AckedRecord| {
                ledger
                    .replicas()
                    .iter()
                    .filter(|replica| {
                        live.is_live(replica.process)
                            && !replica.is_offline
                            && has_record(ledger, replica, record)
                    })
                    .count()
            };
            // Followers lag behind the leader, so the last record is on the fewest replicas. Every
            // uncommitted record is also examined, because it may exist only on the leader.
            let newest = partition.records.iter().max_by_key(|record| record.offset);
            let least_replicated = partition
                .pending
                .iter()
                .chain(newest)
                .map(|record| (replicas_with_record(*record), *record));
            let Some((count, record)) =
                least_replicated.min_by_key(|(count, record)| (*count, record.offset))
            else {
                continue;
            };
            // One more failure would lose the record. A topic with a replication factor of 1 is not
            // reported, because its records can never be on two replicas.
            if count < replicas.min(2) {
                let location = names.location(ledger.partition, record.offset);
                let producer = names.process(record.producer);
                self.finding.warn(
                    ledger.position(record.offset),
                    format!(
                        "{location} was acknowledged to {producer}, but the record is on only {} \
                         out of {replicas}",
                        counted(count, "live replica")
                    ),
                );
            }
        }
    }

    /// Reports the acknowledged records that are missing from a log.
    fn report_loss(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        replica: &ReplicaLog,
        role: &str,
    ) {
        let lost = self.remove_lost(ledger, &|record| !has_record(ledger, replica, record));
        for records in lost.chunk_by(is_continued_by) {
            let Some((first, last)) = records.first().zip(records.last()) else { continue };
            let stored = match ledger.entry(replica, first.offset) {
                Some(entry) => format!(
                    "its log has a different record from epoch {} at that offset",
                    entry.epoch.0
                ),
                None => {
                    format!("its log ends before that offset (log end offset {})", replica.end())
                }
            };
            let cause = format!("{} {role}, but {stored}", ctx.names.process(replica.process));
            self.finding.report(
                ctx,
                describe_loss(ctx.names, ledger, *first, &cause, lost.len())
                    .up_to(last.offset.next()),
            );
        }
        if let Some(partition) = self.partitions.get_mut(&ledger.partition) {
            partition.committed_end = partition.committed_end.min(replica.matched_end());
        }
    }
}

impl AckedPartition {
    fn is_contained_in(&self, ledger: &PartitionLedger, replica: &ReplicaLog) -> bool {
        let has_committed = replica.matched_end().max(replica.start) >= self.committed_end;
        (has_committed || self.records.iter().all(|record| has_record(ledger, replica, *record)))
            && self.pending.iter().all(|record| has_record(ledger, replica, *record))
    }
}

/// Returns the violation for a record that was acknowledged at the offset of an aborted record.
pub(in crate::check) fn never_stored(
    ctx: CheckContext<'_>,
    ledger: &PartitionLedger,
    record: AckedRecord,
) -> Detection {
    describe_loss(
        ctx.names,
        ledger,
        record,
        "the leader took it for a retry of the aborted record at that offset",
        1,
    )
    .with(Particulars::NeverStored)
}

/// Returns whether two records are adjacent, and have the same producer and the same leader epoch.
fn is_continued_by(record: &AckedRecord, next: &AckedRecord) -> bool {
    (record.offset.next(), record.producer, record.epoch)
        == (next.offset, next.producer, next.epoch)
}

/// Returns the leader epoch of a record that the broker `by` has acknowledged.
pub(in crate::check) fn write_epoch(
    ledger: &PartitionLedger,
    offset: Offset,
    digest: Digest,
    by: Option<BrokerId>,
) -> Option<LeaderEpoch> {
    if let Some(entry) = ledger.committed(offset).filter(|entry| entry.digest == digest) {
        return Some(entry.epoch);
    }
    let stored = ledger
        .replicas()
        .iter()
        .filter_map(|replica| ledger.entry(replica, offset))
        .find(|entry| entry.digest == digest);
    // If the acknowledgment was delayed, every log may already have lost the record.
    stored
        .map(|entry| entry.epoch)
        .or_else(|| Some(ledger.replica(ProcessId::Broker(by?))?.last_leadership?.0))
}

/// Describes the loss of `count` records. `first` is the record with the lowest offset, and `cause`
/// explains its loss.
fn describe_loss(
    names: &Names,
    ledger: &PartitionLedger,
    first: AckedRecord,
    cause: &str,
    count: usize,
) -> Detection {
    let others = match count {
        1 => String::new(),
        _ => format!(" ({} were lost in total)", counted(count, "record")),
    };
    let detail = format!(
        "an acknowledged record was lost: {} was acknowledged to {} (acks={}) at step {}; \
         {cause}{others}",
        names.location(ledger.partition, first.offset),
        names.process(first.producer),
        acks_value(first.acks),
        first.step.0
    );
    let detection =
        Detection::new(ViolationKind("record-lost"), Some(ledger.position(first.offset)), detail);
    detection.for_process(first.producer).written_in(first.epoch).after(first.step)
}

/// Returns whether the log contains the record or starts after it. Retention and DeleteRecords
/// (KIP-107) do not count as data loss.
fn has_record(ledger: &PartitionLedger, replica: &ReplicaLog, record: AckedRecord) -> bool {
    ledger.has_record(replica, record.offset, record.digest)
}

/// Returns the value of `acks` as it is written in a producer configuration.
pub(in crate::check) fn acks_value(acks: Acks) -> &'static str {
    match acks {
        Acks::None => "0",
        Acks::Leader => "1",
        Acks::All => "all",
    }
}
