//! Tracks acknowledged records and detects their loss, for both `acks-all-durable` and `any-ack-durable`.
//!
//! Most acknowledged records are committed quickly. Committed records are not tracked individually. Instead, the check stores the
//! offset up to which a replica's log must match the committed log. Records that are acknowledged but not yet committed (acks=1)
//! are kept in a pending list.
//!
//! Invariant: every acknowledged record is either pending or in the committed log below `settled_end`.

use std::collections::VecDeque;
use tribunal_model::sorted::SortedMap;

use crate::check::ViolationKind;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding, Violation};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::log_copy::LogCopy;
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
    settled_end: Offset,
    pending: VecDeque<AckedRecord>,
    all: Vec<AckedRecord>,
}

impl AckedRecords {
    /// Adds an acknowledged record and verifies that the current leader has it.
    pub(in crate::check) fn acknowledge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, record: AckedRecord) {
        if self.finding.is_violated() || ledger.is_deleted {
            return;
        }
        self.finding.judge();
        let partition = self.partitions.entry(ledger.partition).or_default();
        partition.all.push(record);
        if ledger.committed(record.offset).is_some_and(|entry| entry.digest == record.digest) {
            partition.settled_end = partition.settled_end.max(record.offset.next());
        } else {
            partition.pending.push_back(record);
        }
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.copy(leader));
        // The acknowledgment may arrive after another broker has become the leader, and there may be no later election to reveal
        // the loss.
        if let Some(leader) = leader.filter(|leader| !has(ledger, leader, record)) {
            self.lose(ctx, ledger, leader, "is the leader");
        }
    }

    /// Handles every state change except acknowledgments. `acks-all-durable` and `any-ack-durable` handle those themselves, because
    /// each check tracks a different set of acknowledgments.
    pub(in crate::check) fn follow(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Committed { partition, stored: Some(_), .. } => self.settle(ledger.of(partition)),
            ObservedChange::Leads { partition } => self.judge(ctx, ledger.of(partition), process, "became leader"),
            ObservedChange::Recovered { recovery, .. } => {
                let ledger = ledger.of(recovery.partition);
                // If the ISR has only one member, that member becomes the leader as soon as it restarts. Any record that is missing
                // from its log is therefore already lost, even before the election.
                if ledger.is_in_sync(process) && ledger.isr().len() == 1 {
                    self.judge(ctx, ledger, process, "is the only ISR member");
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
    fn settle(&mut self, ledger: &PartitionLedger) {
        if self.finding.is_violated() {
            return;
        }
        let Some(partition) = self.partitions.get_mut(&ledger.partition) else { return };
        let end = ledger.committed_end();
        let mut kept = 0;
        while let Some(record) = partition.pending.get(kept).copied().filter(|record| record.offset < end) {
            if ledger.committed(record.offset).is_some_and(|entry| entry.digest == record.digest) {
                partition.pending.remove(kept);
                partition.settled_end = partition.settled_end.max(record.offset.next());
            } else {
                // A different record was committed at this offset. The acknowledged record stays pending so that the check still
                // looks for it in the next leader's log.
                kept += 1;
            }
        }
    }

    /// Verifies that a newly authoritative log contains every acknowledged record at or above its start offset.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, process: ProcessId, role: &str) {
        if self.finding.is_violated() {
            return;
        }
        let Some(partition) = self.partitions.get(&ledger.partition) else { return };
        let Some(copy) = ledger.copy(process) else { return };
        if !partition.is_all_in(ledger, copy) {
            self.lose(ctx, ledger, copy, role);
        }
    }

    /// Reports the records of the unreplicated partitions on a broker that is restarting with an empty disk. The loss in a
    /// replicated partition is reported at the next election instead.
    pub(in crate::check) fn judge_new_disk(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, live: &Liveness) {
        let process = ctx.event.process;
        let step = live.lost_disks.get(&process).copied().unwrap_or(ctx.event.step);
        let is_only_replica = |broker: &[BrokerId]| matches!(broker, [only] if ProcessId::Broker(*only) == process);
        for ledger in ledger.data_partitions().filter(|it| it.facts.as_ref().is_some_and(|facts| is_only_replica(&facts.replicas)))
        {
            self.lose_with_disk(ledger, ctx.names, |record| {
                ledger.copies().iter().all(|copy| !has(ledger, copy, record)).then_some((step, process))
            });
        }
    }

    /// Reports the records that exist only on the lost disks of brokers that have not restarted. The `Ledger` clears the logs on
    /// such a disk only at the restart.
    fn judge_lost_disks(&mut self, ledger: &Ledger, live: &Liveness, names: &Names) {
        for ledger in ledger.data_partitions().filter(|_| !live.lost_disks.is_empty()) {
            self.lose_with_disk(ledger, names, |record| {
                let holders = ledger.copies().iter().filter(|copy| has(ledger, copy, record));
                let crashes = holders.map(|copy| live.lost_disks.get(&copy.process).map(|step| (*step, copy.process)));
                crashes.collect::<Option<Vec<_>>>()?.into_iter().max()
            });
        }
    }

    /// Reports the first record that was lost with a disk. `lost_at` returns the step and the broker of that loss, or `None` if a
    /// replica still has the record.
    fn lose_with_disk(
        &mut self,
        ledger: &PartitionLedger,
        names: &Names,
        lost_at: impl Fn(AckedRecord) -> Option<(Step, ProcessId)>,
    ) {
        let Some(partition) = self.partitions.get(&ledger.partition).filter(|_| !self.finding.is_violated()) else { return };
        let is_retained = |record: &&AckedRecord| record.offset >= ledger.highest_start;
        let lost = partition.all.iter().filter(is_retained).filter_map(|record| Some((*record, lost_at(*record)?)));
        let Some((first, (step, broker))) = lost.clone().min_by_key(|(record, _)| record.offset) else { return };
        let count = lost.count();
        self.lost = self.lost.max(count as u64);
        let how = format!("{} lost its disk, and no other replica has the record", names.process(broker));
        let detail = describe_loss(names, ledger, first, &how, count);
        let violation = Violation::at_step(step, ViolationKind("record-lost"), Some(ledger.place(first.offset)), detail);
        self.finding.add_violation(violation.after(first.step));
    }

    /// Reports the records on lost disks at the end of a run, and warns if a record is on fewer than two live replicas.
    pub(in crate::check) fn judge_end(&mut self, ledger: &Ledger, live: &Liveness, names: &Names) {
        self.judge_lost_disks(ledger, live, names);
        for ledger in ledger.data_partitions() {
            let Some(partition) = self.partitions.get(&ledger.partition) else { continue };
            let replicas = ledger.facts.as_ref().map_or(ledger.copies().len(), |facts| facts.replicas.len());
            let holders = |record: AckedRecord| {
                ledger
                    .copies()
                    .iter()
                    .filter(|copy| live.is_live(copy.process) && !copy.is_offline && has(ledger, copy, record))
                    .count()
            };
            // Followers lag behind the leader, so the last record is on the fewest replicas. Every uncommitted record is also
            // examined, because it may exist only on the leader.
            let youngest = partition.all.iter().max_by_key(|record| record.offset);
            let weakest = partition.pending.iter().chain(youngest).map(|record| (holders(*record), *record));
            let Some((count, record)) = weakest.min_by_key(|(count, record)| (*count, record.offset)) else { continue };
            // One more failure would lose the record. A topic with a replication factor of 1 is not reported, because its records
            // can never be on two replicas.
            if count < replicas.min(2) {
                let place = names.place(ledger.partition, record.offset);
                let producer = names.process(record.producer);
                self.finding.warn(
                    ledger.place(record.offset),
                    format!(
                        "{place} was acknowledged to {producer}, but the record is on only {} out of {replicas}",
                        counted(count, "live replica")
                    ),
                );
            }
        }
    }

    /// Reports the first acknowledged record that is missing from the log.
    fn lose(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, copy: &LogCopy, role: &str) {
        let Some(partition) = self.partitions.get(&ledger.partition) else { return };
        let lost = partition.all.iter().filter(|record| !has(ledger, copy, **record));
        let Some(first) = lost.clone().min_by_key(|record| record.offset) else { return };
        let stands = match ledger.entry(copy, first.offset) {
            Some(entry) => format!("its log has a different record from epoch {} at that offset", entry.epoch.0),
            None => format!("its log ends before that offset (log end offset {})", copy.end()),
        };
        let lost = lost.count();
        self.lost = self.lost.max(lost as u64);
        let how = format!("{} {role}, but {stands}", ctx.names.process(copy.process));
        let detail = describe_loss(ctx.names, ledger, *first, &how, lost);
        let violation =
            Violation::at(ctx.event, ViolationKind("record-lost"), Some(ledger.place(first.offset)), detail).after(first.step);
        let was_given_up = |copy: &LogCopy| {
            ledger.entry(copy, first.offset).is_some_and(|entry| entry.digest == first.digest && ledger.is_given_up(entry.epoch))
        };
        if ledger.is_beyond_promise || ledger.copies().iter().any(was_given_up) {
            self.finding.add_unpromised(violation);
            // The loss is reported only once. Stop tracking the lost records, so that later leaders are not required to have them.
            let kept = |record: &AckedRecord| has(ledger, copy, *record);
            if let Some(partition) = self.partitions.get_mut(&ledger.partition) {
                partition.all.retain(kept);
                partition.pending.retain(kept);
                partition.settled_end = partition.settled_end.min(copy.agreed());
            }
            return;
        }
        self.finding.add_violation(violation);
    }
}

impl AckedPartition {
    fn is_all_in(&self, ledger: &PartitionLedger, copy: &LogCopy) -> bool {
        let is_settled_in = copy.agreed().max(copy.start) >= self.settled_end;
        (is_settled_in || self.all.iter().all(|record| has(ledger, copy, *record)))
            && self.pending.iter().all(|record| has(ledger, copy, *record))
    }
}

/// Returns the violation for a record that was acknowledged at the offset of an aborted record.
pub(in crate::check) fn never_stored(ctx: CheckContext<'_>, ledger: &PartitionLedger, record: AckedRecord) -> Violation {
    let detail = describe_loss(ctx.names, ledger, record, "the leader took it for a retry of the aborted record at that offset", 1);
    Violation::at(ctx.event, ViolationKind("record-lost"), Some(ledger.place(record.offset)), detail).after(record.step)
}

/// Describes the loss of `count` records. `first` is the record with the lowest offset, and `how` explains its loss.
fn describe_loss(names: &Names, ledger: &PartitionLedger, first: AckedRecord, how: &str, count: usize) -> String {
    let others = match count {
        1 => String::new(),
        _ => format!(" ({} were lost in total)", counted(count, "record")),
    };
    format!(
        "an acknowledged record was lost: {} was acknowledged to {} (acks={}) at step {}; {how}{others}",
        names.place(ledger.partition, first.offset),
        names.process(first.producer),
        acks_word(first.acks),
        first.step.0,
    )
}

/// Returns whether the log contains the record or starts after it. Retention and DeleteRecords (KIP-107) do not count as data loss.
fn has(ledger: &PartitionLedger, copy: &LogCopy, record: AckedRecord) -> bool {
    ledger.holds(copy, record.offset, record.digest)
}

/// Returns the value of `acks` as it is written in a producer configuration.
pub(in crate::check) fn acks_word(acks: Acks) -> &'static str {
    match acks {
        Acks::None => "0",
        Acks::Leader => "1",
        Acks::All => "all",
    }
}
