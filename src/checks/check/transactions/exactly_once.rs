//! `exactly-once`: each input record produces exactly one committed output record.
//!
//! The guarantee applies to applications that write their output and commit their offsets in one transaction
//! (`commit = "transaction"`). Every input record below the group's committed offset must have exactly one committed output record,
//! despite crashes, pauses and rebalances.
//!
//! The check fails at the marker that commits a second output record for the same input. The check also fails at the end of a run
//! with a tail if an input record below the committed offset has no output.
//!
//! Output records in a deleted topic are deleted with the topic and count as committed.
//!
//! The check is not exercised if no output record was committed.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, CheckGuarantee, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckInfo, CheckResult, LogPosition, ViolationKind};
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Fact, GroupFact, GroupId};
use tribunal_model::ids::{Offset, ProcessId, SendId, TopicPartition};

/// An input record, identified by the consuming group, the partition and the offset.
type InputRecord = (GroupId, TopicPartition, Offset);

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ExactlyOnce {
    /// Maps each output record that has not been stored yet to its input record.
    sent: SortedMap<(ProcessId, SendId), InputRecord>,
    /// Maps each stored output record to its input record.
    stored: SortedMap<(TopicPartition, Offset), InputRecord>,
    /// Maps each input record to its committed output records.
    outputs: SortedMap<InputRecord, Vec<LogPosition>>,
    /// The offset that each group has committed for each partition.
    committed: SortedMap<(GroupId, TopicPartition), Offset>,
    finding: Finding,
}

impl ExactlyOnce {
    /// Exempts the output records in a deleted partition, because their transaction markers will never be written.
    fn exempt_partition(&mut self, partition: TopicPartition) {
        let range = (partition, Offset::ZERO)..=(partition, Offset(u64::MAX));
        for (_, source) in self.stored.range(range) {
            self.outputs.entry(source.clone()).or_default();
        }
    }

    /// Counts the output records in the batches of a committed transaction.
    fn commit(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, ended: &[(Offset, Offset)]) {
        for offset in ended.iter().flat_map(|(base, last)| base.0..=last.0).map(Offset) {
            let Some(source) = self.stored.get(&(ledger.partition, offset)) else { continue };
            self.finding.count_case();
            let (group, partition, input_offset) = source;
            let outputs = self.outputs.entry(source.clone()).or_default();
            // The marker may have been lost in a leader failure and then written again.
            if outputs.contains(&ledger.position(offset)) {
                continue;
            }
            outputs.push(ledger.position(offset));
            if let [first, .., second] = outputs.as_slice() {
                let input_offset = ctx.names.location(*partition, *input_offset);
                let (first, last) =
                    (ctx.names.location(first.partition, first.offset), ctx.names.location(second.partition, second.offset));
                let detail = format!("group {group} committed two output records for {input_offset}, at {first} and {last}");
                self.finding.violate(ctx, ViolationKind("duplicate-output"), Some(*second), detail);
            }
        }
    }
}

impl Check for ExactlyOnce {
    const INFO: CheckInfo = CheckInfo {
        name: "exactly-once",
        sentence: "Each record that is processed in a transaction produces exactly one committed output record.",
        needs: "committed output records",
        unexercised: "no output record was committed in a transaction",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::Group(GroupFact::OffsetCommitted { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Client(ClientFact::ResultSent { group, source, offset, send }) => {
                self.sent.insert((process, *send), (GroupId::clone(group), *source, *offset));
            }
            Fact::Client(ClientFact::SendAcknowledged { partition, send, offset: Some(offset), .. }) => {
                if let Some(source) = self.sent.remove(&(process, *send)) {
                    self.stored.insert((*partition, *offset), source);
                    if shared.ledger.partition(*partition).is_some_and(|ledger| ledger.is_deleted) {
                        self.exempt_partition(*partition);
                    }
                }
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                self.committed.insert((GroupId::clone(group), *partition), *offset);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::TransactionEnded { partition, is_committed: true, batches, .. } => {
                self.commit(ctx, shared.ledger.expect_partition(partition), batches);
            }
            ObservedChange::PartitionDeleted { partition } => self.exempt_partition(partition),
            _ => {}
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> CheckResult {
        for ((group, partition), committed) in &self.committed {
            let Some(ledger) = end.ledger.partition(*partition).filter(|ledger| !ledger.is_deleted) else { continue };
            // Without the tail, the run can end after the marker for the offsets but before the markers for the output.
            if end.guarantees.skips_tail || !end.guarantees.exactly_once.contains(group.as_str()) {
                continue;
            }
            // The consumer group may have started reading in the middle of the log.
            let source = |offset| (GroupId::clone(group), *partition, offset);
            let mut in_partition = self.outputs.range(source(Offset::ZERO)..source(*committed));
            let first = in_partition.next().map_or(*committed, |((_, _, offset), _)| *offset);
            let is_missing = |offset: &Offset| ledger.is_readable(*offset) && !self.outputs.contains_key(&source(*offset));
            if let Some(missing) = (first.0..committed.0).map(Offset).find(is_missing) {
                let location = end.names.location(*partition, missing);
                let detail =
                    format!("{location} has no committed output record, although group {group} committed offset {committed}");
                self.finding.violate_at_end(ViolationKind("missing-output"), ledger.position(missing), detail);
            }
        }
        self.finding.result(&Self::INFO, CheckGuarantee::APPLIES, end)
    }
}
