//! `reader-up-to-date`: a consumer that has read to the end of a compacted topic has the latest value of every key.
//!
//! Advisory: a late consumer reads fewer records than an early one and must end with the same values. But a tombstone is kept only
//! for `delete.retention.ms`. A consumer that had the value before and reads on after that never learns of the deletion, and
//! nothing promises it.
//!
//! Violated: at the `PollReturned` with which a consumer reaches the end of the committed log while, for some key, it has another
//! record than the latest, which it skipped.
//!
//! A consumer starts with no values where its position is set: at first, after a seek or a reset, after a restart or for another
//! owner. Records before that position are not required.
//!
//! Invariant: a key counts as wrong if the latest record below the consumer's position was not read by it, unless both that record
//! and the one that it has are tombstones. A record costs nothing while none was skipped.
//!
//! Not exercised: no consumer reached the end of a compacted topic.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim};
use super::chains::Chains;
use crate::check::change::ObservedChange;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::ranges::Ranges;
use tribunal_model::event::{ClientFact, Fact, PollFacts};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};

/// A key for which a consumer does not have the latest record.
#[derive(Clone, Copy, Debug)]
struct MissedRecord {
    /// The record that it has; `None` if it has none.
    present: Option<Offset>,
    /// The latest record, which it skipped.
    missing: Offset,
}

/// The records that a consumer read of a partition.
#[derive(Clone, Debug, Default)]
struct KeyReader {
    from: Offset,
    next: Offset,
    /// The records that it skipped.
    gaps: Ranges,
    wrong: SortedMap<NonZeroU64, MissedRecord>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ReaderUpToDate {
    readers: SortedMap<(ProcessId, TopicPartition), KeyReader>,
    finding: Finding,
}

impl ReaderUpToDate {
    /// After `PollReturned` of a compacted topic.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, chains: &Chains, poll: &PollFacts) {
        let Some(reader) = self.readers.get_mut(&(ctx.event.process, poll.partition)) else { return };
        for record in &poll.records {
            reader.pass(ledger, chains, record.offset);
            reader.take(ledger, record.offset);
        }
        reader.pass(ledger, chains, poll.position);
        // Before the end the latest value of a key may still come.
        if poll.position < poll.high_watermark || self.finding.is_violated() {
            return;
        }
        self.finding.judge();
        if let Some(wrong) = reader.wrong.values().min_by_key(|wrong| wrong.missing) {
            let detail = wrong.words(ctx, ledger);
            self.finding.violate(ctx, Some(ledger.place(wrong.missing)), detail);
        }
    }
}

impl Check for ReaderUpToDate {
    const CLAIM: Claim = Claim {
        name: "reader-up-to-date",
        sentence: "A consumer that has read to the end has the latest value of every key (advisory: tombstones are deleted after a while).",
        needs: "ends of compacted topics reached",
        unexercised: "no reader reached the end of a compacted topic",
        advisory: true,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let consumer = ctx.event.process;
        match &ctx.event.fact {
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                self.readers.insert((consumer, *partition), KeyReader { from: *offset, next: *offset, ..KeyReader::default() });
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                // Topics that are not compacted have no chains.
                let known = shared.ledger.partition(poll.partition).zip(shared.keeping.chains(poll.partition));
                if let Some((ledger, chains)) = known {
                    self.judge(ctx, ledger, chains, poll);
                }
            }
            // The next owner starts without values.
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
        if let ObservedChange::GaveUp { partition, lost: [_, ..], .. } = change {
            self.readers.retain(|(_, of), _| *of != partition);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}

impl KeyReader {
    /// The next record that it reads is at `to` or later: all from its position up to there is skipped.
    fn pass(&mut self, ledger: &PartitionLedger, chains: &Chains, to: Offset) {
        for missing in (self.next.0..to.0).map(Offset) {
            self.gaps.insert(missing);
            self.miss(ledger, chains, missing);
        }
        self.next = self.next.max(to);
    }

    /// It reads this record.
    fn take(&mut self, ledger: &PartitionLedger, offset: Offset) {
        self.next = self.next.max(offset.next());
        if let Some(key) = ledger.committed(offset).filter(|_| !self.wrong.is_empty()).and_then(|entry| entry.key) {
            self.wrong.remove(&key);
        }
    }

    fn miss(&mut self, ledger: &PartitionLedger, chains: &Chains, missing: Offset) {
        // A marker or an aborted record is no value of a key.
        let Some(entry) = ledger.committed(missing).filter(|_| !ledger.transactions.is_hidden(missing)) else { return };
        let Some(key) = entry.key else { return };
        // If an earlier one was skipped too, it was examined then.
        let known = self.wrong.get(&key).and_then(|wrong| wrong.present);
        let was_given = |offset: &Offset| *offset >= self.from && !self.gaps.contains(*offset);
        let present = chains.before(missing).filter(was_given).or(known);
        let is_gone = |offset| ledger.committed(offset).is_some_and(|entry| entry.is_tombstone);
        if entry.is_tombstone && present.is_none_or(is_gone) {
            self.wrong.remove(&key);
        } else {
            self.wrong.insert(key, MissedRecord { present, missing });
        }
    }
}

impl MissedRecord {
    fn words(&self, ctx: CheckContext<'_>, ledger: &PartitionLedger) -> String {
        let is_tombstone = ledger.committed(self.missing).is_some_and(|entry| entry.is_tombstone);
        let what = if is_tombstone { "was deleted" } else { "got a value" };
        let goes_by = match self.present {
            Some(present) => format!("has record {present} for its key"),
            None => "has no record of its key".to_owned(),
        };
        let name = ctx.names.process(ctx.event.process);
        let place = ctx.names.place(ledger.partition, self.missing);
        format!("{name} has read to the end and {goes_by}; the key {what} at {place}, which was removed before {name} read there")
    }
}
