//! `exactly-once`: each input record produces exactly one committed output record.
//!
//! The guarantee applies to applications that write their output and commit their offsets in one
//! transaction (`commit = "transaction"`). Every input record below the group's committed offset
//! must have exactly one committed output record, despite crashes, pauses and rebalances.
//!
//! The check fails at the marker that commits a second output record for the same input. The check
//! also fails when a transaction completes and leaves an input record below the committed offset
//! without an output.
//!
//! Output records in a deleted topic are deleted with the topic and count as committed.
//!
//! The check also follows the output of other applications, from which `output-exactly-once` takes
//! its counts. It is not exercised if no output record was committed in a transaction.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::violation::{Detection, Particulars};
use tribunal_model::event::{ClientFact, Fact, GroupFact, GroupId, SentRecord};
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, Step, TopicPartition};
use tribunal_model::internal::named_input;
use tribunal_model::sorted::SortedSet;
use tribunal_trace::history::TransactionStatus;

/// An input record, identified by the consuming group, the partition and the offset.
type InputRecord = (GroupId, TopicPartition, Offset);

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ExactlyOnce {
    /// Maps each output record that has not been stored yet to its input record.
    sent: SortedMap<(ProcessId, SendId), InputRecord>,
    /// Maps the key and value of each output record to its input record, because a record can be
    /// stored without an acknowledgment.
    contents: SortedMap<(TopicPartition, Digest), InputRecord>,
    /// Maps each stored output record to its input record.
    stored: SortedMap<(TopicPartition, Offset), InputRecord>,
    /// Maps each input record to its committed output records.
    outputs: SortedMap<InputRecord, Vec<LogPosition>>,
    /// Maps each input record to its stored output records, each with the step of its
    /// acknowledgment or, without one, of its commit.
    attempts: SortedMap<InputRecord, Vec<(LogPosition, Step)>>,
    /// The offset up to which each group's commits have been evaluated.
    evaluated: SortedMap<(GroupId, TopicPartition), Offset>,
    /// The input records below a committed offset whose output is still waiting for its transaction
    /// marker.
    awaited: SortedSet<InputRecord>,
    finding: Finding,
}

impl ExactlyOnce {
    /// Returns the number of records in a topic that are committed outputs of each input record.
    pub(in crate::check) fn count_outputs(
        &self,
        shared: Shared<'_>,
        topic: &str,
    ) -> SortedMap<LogPosition, usize> {
        let mut counts = SortedMap::new();
        for ((partition, offset), input) in &self.stored {
            let Some(ledger) = shared.ledger.partition(*partition) else { continue };
            let record =
                ledger.committed(*offset).filter(|_| !ledger.transactions.is_hidden(*offset));
            if record.is_some_and(|record| {
                self.contents.get(&(*partition, record.digest)) == Some(input)
            }) && shared.names.topic(partition.topic) == topic
            {
                *counts.entry(LogPosition::new(input.1, input.2)).or_default() += 1;
            }
        }
        counts
    }

    /// Notes the input of a record that a consumer's application sends.
    fn send(
        &mut self,
        shared: Shared<'_>,
        consumer: ProcessId,
        partition: TopicPartition,
        record: &SentRecord,
    ) -> Option<()> {
        let plan = shared.tolerances.clients.readers.get(&consumer)?;
        let (name, offset) = named_input(record.value.as_deref()?)?;
        let inputs = shared.history.reads.of_process(consumer)?.partitions.keys();
        let source = inputs.rev().find(|input| shared.names.partition(**input) == name)?;
        let input = (GroupId::from(plan.name.clone()), *source, offset);
        self.contents.insert((partition, record.digest), input);
        Some(())
    }

    fn store(&mut self, output: LogPosition, input: InputRecord, step: Step) {
        let attempts = self.attempts.entry(input.clone()).or_default();
        attempts.retain(|(earlier, _)| *earlier != output);
        attempts.push((output, step));
        self.stored.insert((output.partition, output.offset), input);
    }

    /// Exempts the output records in a deleted partition, because their transaction markers will
    /// never be written.
    fn exempt_partition(&mut self, partition: TopicPartition) {
        let range = (partition, Offset::ZERO)..=(partition, Offset(u64::MAX));
        for (_, source) in self.stored.range(range) {
            self.outputs.entry(source.clone()).or_default();
        }
    }

    /// Forgets the input records that a partition has lost, because other records will get their
    /// offsets.
    fn forget_inputs(&mut self, partition: TopicPartition, from: Offset) {
        let is_kept = |input: &InputRecord| input.1 != partition || input.2 < from;
        self.sent.retain(|_, input| is_kept(input));
        self.contents.retain(|_, input| is_kept(input));
        self.stored.retain(|_, input| is_kept(input));
        self.outputs.retain(|input, _| is_kept(input));
        self.attempts.retain(|input, _| is_kept(input));
        self.awaited.retain(is_kept);
    }

    /// Returns whether an input record has an output record that is committed or can still be
    /// committed.
    fn has_output(&self, shared: Shared<'_>, input: &InputRecord) -> bool {
        let is_alive = |(output, _): &(LogPosition, Step)| {
            let status = shared
                .ledger
                .partition(output.partition)
                .and_then(|ledger| ledger.transactions.status(output.offset));
            status.is_some_and(|status| status != TransactionStatus::Aborted)
                && self.stored.get(&(output.partition, output.offset)) == Some(input)
        };
        self.outputs.contains_key(input)
            || self.attempts.get(input).is_some_and(|attempts| attempts.iter().any(is_alive))
    }

    /// Requires an output for each input record that a commit has passed.
    fn commit_input(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        group: &GroupId,
        next: LogPosition,
    ) {
        let (key, input) =
            ((group.clone(), next.partition), |offset| (group.clone(), next.partition, offset));
        // The consumer group may have started reading in the middle of the log.
        let first = || {
            self.attempts
                .range(input(Offset::ZERO)..input(next.offset))
                .find(|(input, _)| self.has_output(shared, input))
        };
        let Some(from) = self
            .evaluated
            .get(&key)
            .copied()
            .or_else(|| first().map(|((_, _, offset), _)| *offset))
        else {
            return;
        };
        self.evaluated.insert(key, from.max(next.offset));
        let end = shared
            .ledger
            .partition(next.partition)
            .map_or(from, PartitionLedger::committed_end)
            .min(next.offset);
        self.awaited.extend((from.0..end.0).map(Offset).map(input));
        self.evaluate_awaited(ctx, shared);
    }

    fn evaluate_awaited(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        for input in std::mem::take(&mut self.awaited) {
            let (group, partition, offset) = &input;
            let is_readable = shared
                .ledger
                .partition(*partition)
                .is_some_and(|ledger| !ledger.is_deleted && ledger.is_readable(*offset));
            if !is_readable || self.outputs.contains_key(&input) {
                continue;
            }
            if self.has_output(shared, &input) {
                self.awaited.insert(input);
                continue;
            }
            let (location, committed) = (
                ctx.names.location(*partition, *offset),
                self.evaluated.get(&(group.clone(), *partition)).unwrap_or(offset),
            );
            let detail = format!(
                "{location} has no committed output record, although group {group} committed \
                 offset {committed}"
            );
            let detection = Detection::new(
                ViolationKind("missing-output"),
                Some(LogPosition::new(*partition, *offset)),
                detail,
            );
            self.finding.report(ctx, detection.in_group(group));
        }
    }

    /// Counts the output records in the batches of a committed transaction.
    fn commit(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        ended: &[(Offset, Offset)],
    ) {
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
                let input = LogPosition::new(*partition, *input_offset);
                let acknowledged = self
                    .attempts
                    .get(source)
                    .and_then(|attempts| attempts.iter().find(|(output, _)| output == first))
                    .map(|(_, step)| *step);
                let input_offset = ctx.names.location(*partition, *input_offset);
                let (first, last) = (
                    ctx.names.location(first.partition, first.offset),
                    ctx.names.location(second.partition, second.offset),
                );
                let detail = format!(
                    "group {group} committed two output records for {input_offset}, at {first} \
                     and {last}"
                );
                let detection =
                    Detection::new(ViolationKind("duplicate-output"), Some(*second), detail)
                        .in_group(group);
                let particulars = Particulars::Input { input, repetition: outputs.len() - 1 };
                self.finding.report(ctx, detection.after(acknowledged).with(particulars));
            }
        }
    }
}

impl Check for ExactlyOnce {
    const INFO: CheckText = CheckText {
        sentence: "Each record that is processed in a transaction produces exactly one committed \
                   output record.",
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
            Fact::Client(ClientFact::SendInvoked { partition, record, .. }) => {
                self.send(shared, process, *partition, record);
            }
            Fact::Client(ClientFact::ResultSent { group, source, offset, send }) => {
                self.sent.insert((process, *send), (GroupId::clone(group), *source, *offset));
            }
            Fact::Client(ClientFact::SendAcknowledged {
                partition,
                send,
                offset: Some(offset),
                ..
            }) => {
                if let Some(source) = self.sent.remove(&(process, *send)) {
                    self.store(LogPosition::new(*partition, *offset), source, ctx.event.step);
                    if shared.ledger.partition(*partition).is_some_and(|ledger| ledger.is_deleted) {
                        self.exempt_partition(*partition);
                    }
                }
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. })
                if shared.guarantees.exactly_once.contains(group.as_str()) =>
            {
                self.commit_input(ctx, shared, group, LogPosition::new(*partition, *offset));
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::Committed { partition, commit, .. } if !self.contents.is_empty() => {
                let ledger = shared.ledger.expect_partition(partition);
                for offset in (commit.from.0..commit.to.0).map(Offset) {
                    let content = ledger.committed(offset).map(|record| (partition, record.digest));
                    if let Some(input) = content.and_then(|key| self.contents.get(&key)).cloned() {
                        self.store(ledger.position(offset), input, ctx.event.step);
                    }
                }
            }
            ObservedChange::TransactionEnded { partition, is_committed, batches, .. } => {
                if is_committed {
                    self.commit(ctx, shared.ledger.expect_partition(partition), batches);
                }
                self.evaluate_awaited(ctx, shared);
            }
            ObservedChange::PartitionDeleted { partition } => self.exempt_partition(partition),
            ObservedChange::CommittedLogTruncated { partition, from, lost: [_, ..], .. } => {
                self.forget_inputs(partition, from);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
