//! `reader-up-to-date`: a consumer that has read to the end of a compacted topic has the latest value of every key.
//!
//! A consumer that starts after compaction reads fewer records than one that started earlier, but should end up with the same
//! values. However, a tombstone is retained only for `delete.retention.ms`. A consumer that read the old value and resumes after
//! the tombstone is gone never sees the deletion. Kafka allows a consumer to miss a deletion in this way, so the check is only
//! advisory.
//!
//! The check fails at the `PollReturned` event at which a consumer reaches the end of the committed log, if the consumer missed the
//! latest record of some key.
//!
//! The check discards the values that a consumer has read whenever the consumer's position is set: at startup, after a seek or an
//! offset reset, or when the partition changes owner. The consumer is not expected to read any records before its new position.
//!
//! Invariant: a key is stale if the consumer did not read the key's latest record below its position. However, the key is not stale
//! if the missed record and the last consumed record are both tombstones. The check does not track any keys until the consumer
//! skips a record.
//!
//! The check is not exercised if no consumer reached the end of a compacted topic.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, ViolationKind};
use super::chains::Chains;
use crate::check::change::ObservedChange;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::ranges::Ranges;
use tribunal_model::event::{ClientFact, Fact, PollFacts};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};

/// The state of a key after the consumer missed its latest record.
#[derive(Clone, Copy, Debug)]
struct MissedRecord {
    /// The offset of the last record that the consumer read for the key, or `None` if it read no such record.
    present: Option<Offset>,
    /// The offset of the key's latest record, which the consumer missed.
    missing: Offset,
}

/// The records that a consumer has read from a partition.
#[derive(Clone, Debug, Default)]
struct KeyReader {
    from: Offset,
    next: Offset,
    /// The offsets that the consumer skipped.
    gaps: Ranges,
    wrong: SortedMap<NonZeroU64, MissedRecord>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ReaderUpToDate {
    readers: SortedMap<(ProcessId, TopicPartition), KeyReader>,
    finding: Finding,
}

impl ReaderUpToDate {
    /// Checks a `PollReturned` event for a compacted topic.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, chains: &Chains, poll: &PollFacts) {
        let Some(reader) = self.readers.get_mut(&(ctx.event.process, poll.partition)) else { return };
        for record in &poll.records {
            reader.pass(ledger, chains, record.offset);
            reader.take(ledger, record.offset);
        }
        reader.pass(ledger, chains, poll.position);
        // Until the consumer reaches the end, it may still receive the latest value of a key.
        if poll.position < poll.high_watermark || self.finding.is_violated() {
            return;
        }
        self.finding.judge();
        if let Some(wrong) = reader.wrong.values().min_by_key(|wrong| wrong.missing) {
            let kind = if wrong.present.is_some() { ViolationKind("stale-value") } else { ViolationKind("missing-value") };
            let detail = wrong.words(ctx, ledger);
            self.finding.violate(ctx, kind, Some(ledger.place(wrong.missing)), detail);
        }
    }
}

impl Check for ReaderUpToDate {
    const CLAIM: Claim = Claim {
        name: "reader-up-to-date",
        sentence: "A consumer at the end of a compacted topic has the latest value of every key (advisory: tombstones expire).",
        needs: "reads to the end of a compacted topic",
        unexercised: "no consumer reached the end of a compacted topic",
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
                // Records are linked by key only in compacted topics.
                let known = shared.ledger.partition(poll.partition).zip(shared.keeping.chains(poll.partition));
                if let Some((ledger, chains)) = known {
                    self.judge(ctx, ledger, chains, poll);
                }
            }
            // The partition's next owner has not read any values yet.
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
    /// Marks all offsets from the consumer's position up to `to` (exclusive) as skipped.
    fn pass(&mut self, ledger: &PartitionLedger, chains: &Chains, to: Offset) {
        for missing in (self.next.0..to.0).map(Offset) {
            self.gaps.insert(missing);
            self.miss(ledger, chains, missing);
        }
        self.next = self.next.max(to);
    }

    /// Marks the record at `offset` as read.
    fn take(&mut self, ledger: &PartitionLedger, offset: Offset) {
        self.next = self.next.max(offset.next());
        if let Some(key) = ledger.committed(offset).filter(|_| !self.wrong.is_empty()).and_then(|entry| entry.key) {
            self.wrong.remove(&key);
        }
    }

    fn miss(&mut self, ledger: &PartitionLedger, chains: &Chains, missing: Offset) {
        // Transaction markers and aborted records do not set a key's value.
        let Some(entry) = ledger.committed(missing).filter(|_| !ledger.transactions.is_hidden(missing)) else { return };
        let Some(key) = entry.key else { return };
        // If an earlier record with this key was also skipped, the last record that the consumer read for the key is already known.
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
        let what = if is_tombstone { "deleted" } else { "set" };
        let goes_by = match self.present {
            Some(present) => format!("still has the stale record from offset {present}"),
            None => "has no value for that key".to_owned(),
        };
        let name = ctx.names.process(ctx.event.process);
        let place = ctx.names.place(ledger.partition, self.missing);
        format!(
            "{name} missed the record at {place}, which {what} a key, because the record was removed before it was read; \
             {name} reached the end of the log and {goes_by}"
        )
    }
}
