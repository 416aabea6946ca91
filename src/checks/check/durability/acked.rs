//! The acknowledged records and whether a log has them: shared by `acks-all-durable` and `any-ack-durable`.
//!
//! Most acknowledged records are committed soon. For those, one number says up to where a log must agree with the committed log.
//! Those that are not committed yet (acks=1) wait in a list.
//!
//! Invariant: an acknowledged record is below `settled_end` and in the committed log, or pending.

use std::collections::VecDeque;
use tribunal_model::sorted::SortedMap;

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::log_copy::LogCopy;
use crate::trace::Names;
use tribunal_model::event::Acks;
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, Step, TopicPartition};

#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct AckedRecord {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) digest: Digest,
    pub(in crate::check) producer: ProcessId,
    pub(in crate::check) send: SendId,
    pub(in crate::check) acks: Acks,
    pub(in crate::check) step: Step,
}

/// All acknowledged records that one check judges.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AckedRecords {
    partitions: SortedMap<TopicPartition, AckedPartition>,
    /// The records that were lost with the first one.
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
    /// A record was acknowledged: the present leader must have it.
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
        // The answer may arrive when another broker leads already, and no election may follow that would show the loss.
        if let Some(leader) = leader.filter(|leader| !has(ledger, leader, record)) {
            self.lose(ctx, ledger, leader, "is the leader");
        }
    }

    /// All changes but an acknowledgement, which both checks take by their own rule.
    pub(in crate::check) fn follow(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Committed { partition, stored: Some(_), .. } => self.settle(ledger.of(partition)),
            ObservedChange::Leads { partition } => self.judge(ctx, ledger.of(partition), process, "became leader"),
            ObservedChange::Recovered { recovery, .. } => {
                let ledger = ledger.of(recovery.partition);
                // The only member of the ISR leads as soon as it is back, so what its log lacks is lost before an election shows it.
                if ledger.is_in_sync(process) && ledger.isr().len() == 1 {
                    self.judge(ctx, ledger, process, "is the only member of the ISR");
                }
            }
            // Its acknowledged records were deleted with it.
            ObservedChange::PartitionDeleted { partition } => {
                self.partitions.remove(&partition);
            }
            _ => {}
        }
    }

    /// More is committed: pending records below that are settled.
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
                // Another record is committed at its offset. It stays in the list, so that the next leader is still compared with
                // it.
                kept += 1;
            }
        }
    }

    /// This replica's log counts from now on: it must have every acknowledged record from its log start on.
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

    /// At the end of a run: an acknowledged record on fewer than two live replicas is at risk.
    pub(in crate::check) fn judge_end(&mut self, ledger: &Ledger, live: &Liveness, names: &Names) {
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
            // Replicas lag at the end of the log, so the last record has the fewest copies. Each pending one is examined, because
            // it may be on the leader alone.
            let youngest = partition.all.iter().max_by_key(|record| record.offset);
            let weakest = partition.pending.iter().chain(youngest).map(|record| (holders(*record), *record));
            let Some((count, record)) = weakest.min_by_key(|(count, record)| (*count, record.offset)) else { continue };
            // One more failure would lose it. A topic with one replica never had more.
            if count < replicas.min(2) {
                let place = names.place(ledger.partition, record.offset);
                let producer = names.process(record.producer);
                self.finding.warn(
                    ledger.place(record.offset),
                    format!("{place}, acknowledged to {producer}, is on {count} live replicas of {replicas}"),
                );
            }
        }
    }

    /// Reports the lowest acknowledged record that the log lacks.
    fn lose(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, copy: &LogCopy, role: &str) {
        let Some(partition) = self.partitions.get(&ledger.partition) else { return };
        let lost = partition.all.iter().filter(|record| !has(ledger, copy, **record));
        let Some(first) = lost.clone().min_by_key(|record| record.offset) else { return };
        let stands = match ledger.entry(copy, first.offset) {
            Some(entry) => format!("has another record of {} there", entry.epoch),
            None => format!("ends at {}", copy.end()),
        };
        let lost = lost.count();
        self.lost = self.lost.max(lost as u64);
        let others = match lost - 1 {
            0 => String::new(),
            count => format!(" ({count} more records are lost with it)"),
        };
        let detail = format!(
            "{} was acknowledged to {} (send {}, acks={}) at step {}; {} {role} and {stands}{others}",
            ctx.names.place(ledger.partition, first.offset),
            ctx.names.process(first.producer),
            first.send,
            acks_word(first.acks),
            first.step,
            ctx.names.process(copy.process),
        );
        let was_given_up = |copy: &LogCopy| {
            ledger.entry(copy, first.offset).is_some_and(|entry| entry.digest == first.digest && ledger.is_given_up(entry.epoch))
        };
        if ledger.is_beyond_promise || ledger.copies().iter().any(was_given_up) {
            self.finding.note_unpromised(ctx, ledger.place(first.offset), detail);
            // The loss is noted once. Later leaders are compared only with records that are still promised.
            let kept = |record: &AckedRecord| has(ledger, copy, *record);
            if let Some(partition) = self.partitions.get_mut(&ledger.partition) {
                partition.all.retain(kept);
                partition.pending.retain(kept);
                partition.settled_end = partition.settled_end.min(copy.agreed());
            }
            return;
        }
        self.finding.violate(ctx, Some(ledger.place(first.offset)), detail);
    }
}

impl AckedPartition {
    fn is_all_in(&self, ledger: &PartitionLedger, copy: &LogCopy) -> bool {
        let is_settled_in = copy.agreed().max(copy.start) >= self.settled_end;
        (is_settled_in || self.all.iter().all(|record| has(ledger, copy, *record)))
            && self.pending.iter().all(|record| has(ledger, copy, *record))
    }
}

/// Whether the log has the record, or starts after it: retention and DeleteRecords (KIP-107) lose nothing.
fn has(ledger: &PartitionLedger, copy: &LogCopy, record: AckedRecord) -> bool {
    ledger.holds(copy, record.offset, record.digest)
}

/// Kafka's value of the setting `acks`.
pub(in crate::check) fn acks_word(acks: Acks) -> &'static str {
    match acks {
        Acks::None => "0",
        Acks::Leader => "1",
        Acks::All => "all",
    }
}
