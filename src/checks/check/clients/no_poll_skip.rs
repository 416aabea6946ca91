//! `no-poll-skip`: a consumer never skips a readable record.
//!
//! A consumer must read every committed record of a partition, starting at its position. A seek, a
//! rebalance or a committed offset sets a new starting point. When `auto.offset.reset` moves the
//! position forward, the consumer may skip only deleted records.
//!
//! The check fails at a `PollReturned` or `PositionSet` event that skips a readable record. The
//! check also fails if a consumer continues from its old position after the log was truncated below
//! that position and grew again. Such a consumer never reads the records that replaced the
//! truncated ones (KIP-320). This failure does not apply to records that were fetched before the
//! truncation, as shown by their leader epoch.
//!
//! Records that were removed by retention, by compaction or by an advance of the log start offset
//! do not count as skipped.
//!
//! The check is not exercised if no record was read.

use tribunal_model::sorted::SortedMap;

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{ClientFact, Fact, PollFacts, PositionReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};

/// A consumer's position in a partition.
#[derive(Clone, Copy, Debug)]
struct PollPosition {
    /// The next offset to read.
    next: Offset,
    /// The offset at which the log diverged from the records that the consumer read, and the epoch
    /// of the leader that truncated it.
    diverged_at: Option<(Offset, LeaderEpoch)>,
    /// The offset and the leader epoch of the last record that the consumer read.
    last_read: Option<(Offset, LeaderEpoch)>,
}

impl PollPosition {
    /// Returns whether the leader has the last record that the consumer read. A second unclean
    /// election can restore the records that the first one removed.
    fn follows_surviving_record(&self, shared: Shared<'_>, partition: TopicPartition) -> bool {
        let Some((offset, epoch)) = self.last_read else { return false };
        let Some(ledger) = shared.ledger.partition(partition) else { return false };
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.replica(leader));
        ledger.committed_epoch(offset) == Some(epoch)
            && leader.is_none_or(|leader| offset < leader.matched_end())
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoPollSkip {
    consumers: SortedMap<(ProcessId, TopicPartition), PollPosition>,
    finding: Finding,
}

impl NoPollSkip {
    fn set_position(
        &mut self,
        ctx: CheckContext<'_>,
        LogPosition { partition, offset: position }: LogPosition,
        reason: PositionReason,
    ) {
        let new = PollPosition { next: position, diverged_at: None, last_read: None };
        let Some(old) = self.consumers.insert((ctx.event.process, partition), new) else { return };
        // A reset replaces an out-of-range position, so every record between the old and the new
        // position must have been deleted.
        if reason == PositionReason::Reset {
            self.evaluate_gap(ctx, partition, old.next, position);
        }
    }

    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, poll: &PollFacts) {
        let Some(first) = poll.records.first() else { return };
        self.finding.count_case();
        let key = (ctx.event.process, poll.partition);
        let old = self.consumers.get(&key).copied();
        let is_restored =
            || old.is_some_and(|old| old.follows_surviving_record(shared, poll.partition));
        let existing = old.and_then(|old| old.diverged_at).filter(|_| !is_restored());
        // These records were fetched before the truncation. The next poll shows whether the
        // consumer has detected the truncation.
        let diverged_at = existing.filter(|(_, epoch)| first.leader_epoch < *epoch);
        let last_read = poll.records.last().map(|last| (last.offset, last.leader_epoch));
        self.consumers.insert(key, PollPosition { next: poll.position, diverged_at, last_read });
        let Some(old) = old else { return };
        if let Some((from, _)) =
            existing.filter(|(from, _)| *from < first.offset && diverged_at.is_none())
        {
            let (name, location_text) =
                (ctx.names.process(ctx.event.process), ctx.names.location(poll.partition, from));
            let detail = format!(
                "{name} continued at offset {} after a log truncation, so it missed the \
                 replacement records that start at {location_text}",
                first.offset
            );
            self.finding.violate(
                ctx,
                ViolationKind("missed-truncation"),
                Some(LogPosition::new(poll.partition, from)),
                detail,
            );
        }
        self.evaluate_gap(ctx, poll.partition, old.next, first.offset);
    }

    fn evaluate_gap(
        &mut self,
        ctx: CheckContext<'_>,
        partition: TopicPartition,
        from: Offset,
        to: Offset,
    ) {
        if let Some(missed) =
            (from.0..to.0).map(Offset).find(|offset| ctx.is_readable(partition, *offset))
        {
            let (name, location_text) =
                (ctx.names.process(ctx.event.process), ctx.names.location(partition, missed));
            let detail = format!(
                "{name} skipped {location_text} because it continued at offset {to} instead of \
                 offset {from}"
            );
            self.finding.violate(
                ctx,
                ViolationKind("skipped-record"),
                Some(LogPosition::new(partition, missed)),
                detail,
            );
        }
    }

    /// Notes that the leader of `epoch` truncated the partition's committed log at `from`.
    fn diverge(&mut self, partition: TopicPartition, from: Offset, epoch: LeaderEpoch) {
        let consumers = self.consumers.iter_mut().filter(|((_, entry_partition), consumer)| {
            *entry_partition == partition && consumer.next > from
        });
        for (_, consumer) in consumers {
            consumer.diverged_at = Some((
                consumer.diverged_at.map_or(from, |(existing, _)| existing.min(from)),
                epoch,
            ));
        }
    }
}

impl Check for NoPollSkip {
    const INFO: CheckText = CheckText {
        sentence: "A consumer never skips a readable record.",
        needs: "polls that returned records",
        unexercised: "no poll returned records",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let consumer = ctx.event.process;
        match &ctx.event.fact {
            Fact::Client(ClientFact::PositionSet { partition, offset, why: reason, .. }) => {
                self.set_position(ctx, LogPosition::new(*partition, *offset), *reason);
            }
            Fact::Client(ClientFact::PollReturned { poll }) => self.evaluate(ctx, shared, poll),
            // When a partition is assigned to the consumer again, the consumer starts at the
            // committed offset instead of its old position.
            Fact::Client(
                ClientFact::PartitionsAssigned { partitions, .. }
                | ClientFact::PartitionsRevoked { partitions, .. }
                | ClientFact::PartitionsLost { partitions, .. },
            ) => {
                for partition in partitions.iter() {
                    self.consumers.remove(&(consumer, *partition));
                }
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                self.consumers.retain(|(process, _), _| *process != consumer);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        _ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        if let ObservedChange::CommittedLogTruncated { partition, epoch, from, lost: [_, ..] } =
            change
        {
            self.diverge(partition, from, epoch);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
