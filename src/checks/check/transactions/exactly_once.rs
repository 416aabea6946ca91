//! `exactly-once`: each record that an application consumes has exactly one committed result.
//!
//! Promises: an application that reads, writes results and commits its offsets in one transaction (`commit = "transaction"`) has one
//! committed result for every record below its group's committed offset, whatever crashes, pauses or changes hands in between.
//!
//! Violated: at the marker that commits a second result for a record; or at the end of the run, if a record below the committed offset has
//! none.
//!
//! Results that were written to a topic which is deleted are gone with it, and count as committed.
//!
//! Not exercised: no result was committed.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, Place};
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Fact, GroupFact, GroupId};
use tribunal_model::ids::{Offset, ProcessId, SendId, TopicPartition};

/// A record, and the group that consumes it.
type Source = (GroupId, TopicPartition, Offset);

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ExactlyOnce {
    /// The record of each result that is not stored yet.
    sent: SortedMap<(ProcessId, SendId), Source>,
    /// The record of each stored result.
    stored: SortedMap<(TopicPartition, Offset), Source>,
    /// The committed results of each record.
    results: SortedMap<Source, Vec<Place>>,
    /// How far each group has committed by transactions.
    committed: SortedMap<(GroupId, TopicPartition), Offset>,
    finding: Finding,
}

impl ExactlyOnce {
    /// A result was stored in a topic that is deleted: nobody will write its marker.
    fn excuse(&mut self, partition: TopicPartition) {
        let there = (partition, Offset::ZERO)..=(partition, Offset(u64::MAX));
        for (_, source) in self.stored.range(there) {
            self.results.entry(source.clone()).or_default();
        }
    }

    /// A transaction with these batches was committed.
    fn commit(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, ended: &[(Offset, Offset)]) {
        for offset in ended.iter().flat_map(|(base, last)| base.0..=last.0).map(Offset) {
            let Some(source) = self.stored.get(&(ledger.partition, offset)) else { continue };
            self.finding.judge();
            let (group, partition, of) = source;
            let results = self.results.entry(source.clone()).or_default();
            // The marker may have been lost with its leader and written again.
            if results.contains(&ledger.place(offset)) {
                continue;
            }
            results.push(ledger.place(offset));
            if let [first, .., second] = results.as_slice() {
                let of = ctx.names.place(*partition, *of);
                let (first, last) =
                    (ctx.names.place(first.partition, first.offset), ctx.names.place(second.partition, second.offset));
                let detail = format!("{of} has two committed results of {group}, {first} and {last}");
                self.finding.violate(ctx, Some(*second), detail);
            }
        }
    }
}

impl Check for ExactlyOnce {
    const CLAIM: Claim = Claim {
        name: "exactly-once",
        sentence: "Each record that is consumed and answered in transactions has exactly one committed result.",
        needs: "committed results",
        unexercised: "no result was committed in a transaction",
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
                        self.excuse(*partition);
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
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::TransactionEnded { partition, is_committed: true, batches, .. } => {
                self.commit(ctx, shared.ledger.of(partition), batches);
            }
            ObservedChange::PartitionDeleted { partition } => self.excuse(partition),
            _ => {}
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> CheckResult {
        for ((group, partition), committed) in &self.committed {
            let Some(ledger) = end.ledger.partition(*partition).filter(|ledger| !ledger.is_deleted) else { continue };
            if !end.promises.exactly_once.contains(group.as_str()) {
                continue;
            }
            // The group may have begun in the middle of the log.
            let source = |offset| (GroupId::clone(group), *partition, offset);
            let mut of_partition = self.results.range(source(Offset::ZERO)..source(*committed));
            let first = of_partition.next().map_or(*committed, |((_, _, offset), _)| *offset);
            let is_missing = |offset: &Offset| ledger.is_readable(*offset) && !self.results.contains_key(&source(*offset));
            if let Some(missing) = (first.0..committed.0).map(Offset).find(is_missing) {
                let place = end.names.place(*partition, missing);
                let detail = format!("{group} has committed {committed}, and {place} has no committed result");
                self.finding.violate_at_end(ledger.place(missing), detail);
            }
        }
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
