//! `no-poll-skip`: a consumer never skips a readable record.
//!
//! A consumer must read every committed record of a partition, starting at its position. A seek, a rebalance or a committed offset
//! sets a new starting point. When `auto.offset.reset` moves the position forward, the consumer may skip only deleted records.
//!
//! The check fails at a `PollReturned` or `PositionSet` event that skips a readable record. The check also fails if a consumer
//! continues from its old position after the log was truncated below that position and grew again. Such a consumer never reads the
//! records that replaced the truncated ones (KIP-320). This failure does not apply to records that were fetched before the
//! truncation, as shown by their leader epoch.
//!
//! Records that were removed by retention, by compaction or by an advance of the log start offset do not count as skipped.
//!
//! The check is not exercised if no record was read.

use tribunal_model::sorted::SortedMap;

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckResult, Claim, Place, ViolationKind};
use tribunal_model::event::{ClientFact, Fact, PollFacts, PositionReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};

/// A consumer's position in a partition.
#[derive(Clone, Copy, Debug)]
struct PollPosition {
    /// The next offset to read.
    next: Offset,
    /// The offset at which the log diverged from the records that the consumer read, and the epoch of the leader that truncated it.
    other_from: Option<(Offset, LeaderEpoch)>,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoPollSkip {
    readers: SortedMap<(ProcessId, TopicPartition), PollPosition>,
    finding: Finding,
}

/// A predicate that returns whether a record is committed, at or above the log start offset, and not removed by compaction.
type IsReadable<'a> = &'a dyn Fn(Offset) -> bool;

impl NoPollSkip {
    fn set_position(
        &mut self,
        ctx: CheckContext<'_>,
        Place { partition, offset: position }: Place,
        why: PositionReason,
        is_readable: IsReadable<'_>,
    ) {
        let new = PollPosition { next: position, other_from: None };
        let Some(old) = self.readers.insert((ctx.event.process, partition), new) else { return };
        // A reset replaces an out-of-range position, so every record between the old and the new position must have been deleted.
        if why == PositionReason::Reset {
            self.judge_gap(ctx, partition, old.next, position, is_readable);
        }
    }

    fn judge(&mut self, ctx: CheckContext<'_>, poll: &PollFacts, is_readable: IsReadable<'_>) {
        let Some(first) = poll.records.first() else { return };
        self.finding.judge();
        let key = (ctx.event.process, poll.partition);
        let old = self.readers.get(&key).copied();
        let known = old.and_then(|old| old.other_from);
        // These records were fetched before the truncation. The next poll shows whether the consumer has detected the truncation.
        let other_from = known.filter(|(_, epoch)| first.leader_epoch < *epoch);
        self.readers.insert(key, PollPosition { next: poll.position, other_from });
        let Some(old) = old else { return };
        if let Some((from, _)) = known.filter(|(from, _)| *from < first.offset && other_from.is_none()) {
            let (name, what) = (ctx.names.process(ctx.event.process), ctx.names.place(poll.partition, from));
            let detail = format!(
                "{name} continued at offset {} after a log truncation, so it missed the replacement records that start at \
                 {what}",
                first.offset
            );
            self.finding.violate(ctx, ViolationKind("missed-truncation"), Some(Place::new(poll.partition, from)), detail);
        }
        self.judge_gap(ctx, poll.partition, old.next, first.offset, is_readable);
    }

    fn judge_gap(
        &mut self,
        ctx: CheckContext<'_>,
        partition: TopicPartition,
        from: Offset,
        to: Offset,
        is_readable: IsReadable<'_>,
    ) {
        if self.finding.is_violated() {
            return;
        }
        if let Some(missed) = (from.0..to.0).map(Offset).find(|offset| is_readable(*offset)) {
            let (name, what) = (ctx.names.process(ctx.event.process), ctx.names.place(partition, missed));
            let detail = format!("{name} skipped {what} because it continued at offset {to} instead of offset {from}");
            self.finding.violate(ctx, ViolationKind("skipped-record"), Some(Place::new(partition, missed)), detail);
        }
    }

    /// Notes that the leader of `epoch` truncated the partition's committed log at `from`.
    fn diverge(&mut self, partition: TopicPartition, from: Offset, epoch: LeaderEpoch) {
        let readers = self.readers.iter_mut().filter(|((_, of), reader)| *of == partition && reader.next > from);
        for (_, reader) in readers {
            reader.other_from = Some((reader.other_from.map_or(from, |(known, _)| known.min(from)), epoch));
        }
    }
}

impl Check for NoPollSkip {
    const CLAIM: Claim = Claim {
        name: "no-poll-skip",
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
            Fact::Client(ClientFact::PositionSet { partition, offset, why, .. }) => {
                let is_readable = |offset| shared.ledger.is_readable(*partition, offset);
                self.set_position(ctx, Place::new(*partition, *offset), *why, &is_readable);
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                self.judge(ctx, poll, &|offset| shared.ledger.is_readable(poll.partition, offset));
            }
            // When a partition is assigned to the consumer again, the consumer starts at the committed offset instead of its old
            // position.
            Fact::Client(
                ClientFact::PartitionsAssigned { partitions, .. }
                | ClientFact::PartitionsRevoked { partitions, .. }
                | ClientFact::PartitionsLost { partitions, .. },
            ) => {
                for partition in partitions.iter() {
                    self.readers.remove(&(consumer, *partition));
                }
            }
            Fact::World(fact) if fact.is_end_of_process() => self.readers.retain(|(of, _), _| *of != consumer),
            _ => {}
        }
    }

    #[inline(always)]
    fn follow(&mut self, _ctx: CheckContext<'_>, _shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::GaveUp { partition, epoch, from, lost: [_, ..] } = change {
            self.diverge(partition, from, epoch);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
