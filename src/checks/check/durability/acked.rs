//! Tracks acknowledged records and detects their loss, for both `acks-all-durable` and `any-ack-durable`.
//!
//! Most acknowledged records are committed quickly. Committed records are not tracked individually. Instead, the check stores the
//! offset up to which a replica's log must match the committed log. Records that are acknowledged but not yet committed (acks=1)
//! are kept in a pending list.
//!
//! Invariant: every acknowledged record is either pending or in the committed log below `committed_end`.

use std::collections::VecDeque;
use tribunal_model::sorted::SortedMap;

use crate::check::ViolationKind;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding, Violation};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::{Acks, counted};
use tribunal_model::ids::{BrokerId, Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_trace::Names;

#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct AckedRecord {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) digest: Digest,
    pub(in crate::check) producer: ProcessId,
    pub(in crate::check) acks: Acks,
    pub(in crate::check) step: Step,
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
    pub(in crate::check) fn acknowledge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, record: AckedRecord) {
        if self.finding.is_violated() || ledger.is_deleted {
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
        // The acknowledgment may arrive after another broker has become the leader, and there may be no later election to reveal
        // the loss.
        if let Some(leader) = leader.filter(|leader| !has_record(ledger, leader, record)) {
            self.report_loss(ctx, ledger, leader, "is the leader");
        }
    }

    /// Handles every state change except acknowledgments. `acks-all-durable` and `any-ack-durable` handle those themselves, because
    /// each check tracks a different set of acknowledgments.
    pub(in crate::check) fn on_change(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, change: ObservedChange<'_>) {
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
                // If the ISR has only one member, that member becomes the leader as soon as it restarts. Any record that is missing
                // from its log is therefore already lost, even before the election.
                if ledger.is_in_sync(process) && ledger.isr().len() == 1 {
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
        if self.finding.is_violated() {
            return;
        }
        let Some(partition) = self.partitions.get_mut(&ledger.partition) else { return };
        let end = ledger.committed_end();
        let mut kept = 0;
        while let Some(record) = partition.pending.get(kept).copied().filter(|record| record.offset < end) {
            if ledger.committed(record.offset).is_some_and(|entry| entry.digest == record.digest) {
                partition.pending.remove(kept);
                partition.committed_end = partition.committed_end.max(record.offset.next());
            } else {
                // A different record was committed at this offset. The acknowledged record stays pending so that the check still
                // looks for it in the next leader's log.
                kept += 1;
            }
        }
    }

    /// Verifies that a newly authoritative log contains every acknowledged record at or above its start offset.
    fn evaluate(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, process: ProcessId, role: &str) {
        if self.finding.is_violated() {
            return;
        }
        let Some(partition) = self.partitions.get(&ledger.partition) else { return };
        let Some(replica) = ledger.replica(process) else { return };
        if !partition.is_contained_in(ledger, replica) {
            self.report_loss(ctx, ledger, replica, role);
        }
    }

    /// Reports the records of the unreplicated partitions on a broker that is restarting with an empty disk. The loss in a
    /// replicated partition is reported at the next election instead.
    pub(in crate::check) fn evaluate_new_disk(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, live: &Liveness) {
        let process = ctx.event.process;
        let step = live.lost_disks.get(&process).copied().unwrap_or(ctx.event.step);
        let is_only_replica = |broker: &[BrokerId]| matches!(broker, [only] if ProcessId::Broker(*only) == process);
        for ledger in ledger
            .data_partitions()
            .filter(|candidate| candidate.facts.as_ref().is_some_and(|facts| is_only_replica(&facts.replicas)))
        {
            self.report_disk_loss(ledger, ctx.names, |record| {
                ledger.replicas().iter().all(|replica| !has_record(ledger, replica, record)).then_some((step, process))
            });
        }
    }

    /// Reports the records that exist only on the lost disks of brokers that have not restarted. The `Ledger` clears the logs on
    /// such a disk only at the restart.
    fn evaluate_lost_disks(&mut self, ledger: &Ledger, live: &Liveness, names: &Names) {
        for ledger in ledger.data_partitions().filter(|_| !live.lost_disks.is_empty()) {
            self.report_disk_loss(ledger, names, |record| {
                let replicas_with_record = ledger.replicas().iter().filter(|replica| has_record(ledger, replica, record));
                let crashes =
                    replicas_with_record.map(|replica| live.lost_disks.get(&replica.process).map(|step| (*step, replica.process)));
                crashes.collect::<Option<Vec<_>>>()?.into_iter().max()
            });
        }
    }

    /// Reports the first record that was lost with a disk. `lost_at` returns the step and the broker of that loss, or `None` if a
    /// replica still has the record.
    fn report_disk_loss(
        &mut self,
        ledger: &PartitionLedger,
        names: &Names,
        lost_at: impl Fn(AckedRecord) -> Option<(Step, ProcessId)>,
    ) {
        let Some(partition) = self.partitions.get(&ledger.partition).filter(|_| !self.finding.is_violated()) else { return };
        let is_retained = |record: &&AckedRecord| record.offset >= ledger.highest_start;
        let lost = partition.records.iter().filter(is_retained).filter_map(|record| Some((*record, lost_at(*record)?)));
        let Some((first, (step, broker))) = lost.clone().min_by_key(|(record, _)| record.offset) else { return };
        let count = lost.count();
        self.lost = self.lost.max(count as u64);
        let cause = format!("{} lost its disk, and no other replica has the record", names.process(broker));
        let detail = describe_loss(names, ledger, first, &cause, count);
        let violation = Violation::at_step(step, ViolationKind("record-lost"), Some(ledger.position(first.offset)), detail);
        self.finding.add_violation(violation.after(first.step));
    }

    /// Reports the records on lost disks at the end of a run, and warns if a record is on fewer than two live replicas.
    pub(in crate::check) fn evaluate_end(&mut self, ledger: &Ledger, live: &Liveness, names: &Names) {
        self.evaluate_lost_disks(ledger, live, names);
        for ledger in ledger.data_partitions() {
            let Some(partition) = self.partitions.get(&ledger.partition) else { continue };
            let replicas = ledger.facts.as_ref().map_or(ledger.replicas().len(), |facts| facts.replicas.len());
            let replicas_with_record = |record: AckedRecord| {
                ledger
                    .replicas()
                    .iter()
                    .filter(|replica| live.is_live(replica.process) && !replica.is_offline && has_record(ledger, replica, record))
                    .count()
            };
            // Followers lag behind the leader, so the last record is on the fewest replicas. Every uncommitted record is also
            // examined, because it may exist only on the leader.
            let newest = partition.records.iter().max_by_key(|record| record.offset);
            let least_replicated = partition.pending.iter().chain(newest).map(|record| (replicas_with_record(*record), *record));
            let Some((count, record)) = least_replicated.min_by_key(|(count, record)| (*count, record.offset)) else { continue };
            // One more failure would lose the record. A topic with a replication factor of 1 is not reported, because its records
            // can never be on two replicas.
            if count < replicas.min(2) {
                let location = names.location(ledger.partition, record.offset);
                let producer = names.process(record.producer);
                self.finding.warn(
                    ledger.position(record.offset),
                    format!(
                        "{location} was acknowledged to {producer}, but the record is on only {} out of {replicas}",
                        counted(count, "live replica")
                    ),
                );
            }
        }
    }

    /// Reports the first acknowledged record that is missing from the log.
    fn report_loss(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, replica: &ReplicaLog, role: &str) {
        let Some(partition) = self.partitions.get(&ledger.partition) else { return };
        let lost = partition.records.iter().filter(|record| !has_record(ledger, replica, **record));
        let Some(first) = lost.clone().min_by_key(|record| record.offset) else { return };
        let stored = match ledger.entry(replica, first.offset) {
            Some(entry) => format!("its log has a different record from epoch {} at that offset", entry.epoch.0),
            None => format!("its log ends before that offset (log end offset {})", replica.end()),
        };
        let lost = lost.count();
        self.lost = self.lost.max(lost as u64);
        let cause = format!("{} {role}, but {stored}", ctx.names.process(replica.process));
        let detail = describe_loss(ctx.names, ledger, *first, &cause, lost);
        let violation =
            Violation::at(ctx.event, ViolationKind("record-lost"), Some(ledger.position(first.offset)), detail).after(first.step);
        let was_loss_allowed = |replica: &ReplicaLog| {
            ledger
                .entry(replica, first.offset)
                .is_some_and(|entry| entry.digest == first.digest && ledger.is_loss_allowed_in(entry.epoch))
        };
        if ledger.is_loss_allowed || ledger.replicas().iter().any(was_loss_allowed) {
            self.finding.add_allowed(violation);
            // The loss is reported only once. Stop tracking the lost records, so that later leaders are not required to have them.
            let is_retained = |record: &AckedRecord| has_record(ledger, replica, *record);
            if let Some(partition) = self.partitions.get_mut(&ledger.partition) {
                partition.records.retain(is_retained);
                partition.pending.retain(is_retained);
                partition.committed_end = partition.committed_end.min(replica.matched_end());
            }
            return;
        }
        self.finding.add_violation(violation);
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
pub(in crate::check) fn never_stored(ctx: CheckContext<'_>, ledger: &PartitionLedger, record: AckedRecord) -> Violation {
    let detail = describe_loss(ctx.names, ledger, record, "the leader took it for a retry of the aborted record at that offset", 1);
    Violation::at(ctx.event, ViolationKind("record-lost"), Some(ledger.position(record.offset)), detail).after(record.step)
}

/// Describes the loss of `count` records. `first` is the record with the lowest offset, and `cause` explains its loss.
fn describe_loss(names: &Names, ledger: &PartitionLedger, first: AckedRecord, cause: &str, count: usize) -> String {
    let others = match count {
        1 => String::new(),
        _ => format!(" ({} were lost in total)", counted(count, "record")),
    };
    format!(
        "an acknowledged record was lost: {} was acknowledged to {} (acks={}) at step {}; {cause}{others}",
        names.location(ledger.partition, first.offset),
        names.process(first.producer),
        acks_value(first.acks),
        first.step.0,
    )
}

/// Returns whether the log contains the record or starts after it. Retention and DeleteRecords (KIP-107) do not count as data loss.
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
