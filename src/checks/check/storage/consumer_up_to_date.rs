//! `reader-up-to-date`: a consumer that has read to the end of a compacted topic has the latest
//! value of every key.
//!
//! A consumer that starts after compaction reads fewer records than one that started earlier, but
//! should end up with the same values. However, a tombstone is retained only for
//! `delete.retention.ms`. A consumer that read the old value and resumes after the tombstone is
//! gone never sees the deletion. Kafka allows a consumer to miss a deletion in this way, so the
//! check is only advisory.
//!
//! The check fails at the `PollReturned` event at which a consumer reaches the end of the committed
//! log, if the consumer missed the latest record of some key.
//!
//! The check discards the values that a consumer has read whenever the consumer's position is set:
//! at startup, after a seek or an offset reset, or when the partition changes owner. The consumer
//! is not expected to read any records before its new position.
//!
//! Invariant: a key is stale if the consumer did not read the key's latest record below its
//! position. However, the key is not stale if the missed record and the last consumed record are
//! both tombstones. The check does not track any keys until the consumer skips a record.
//!
//! The check is not exercised if no consumer reached the end of a compacted topic.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, ViolationKind};
use super::key_chains::KeyChains;
use crate::check::change::ObservedChange;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Fact, PollFacts};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_trace::history::Ranges;

/// The state of a key after the consumer missed its latest record.
#[derive(Clone, Copy, Debug)]
struct MissedRecord {
    /// The offset of the last record that the consumer read for the key, or `None` if it read no
    /// such record.
    last_read: Option<Offset>,
    /// The offset of the key's latest record, which the consumer missed.
    missing: Offset,
}

/// The records that a consumer has read from a partition.
#[derive(Clone, Debug, Default)]
struct ConsumedKeys {
    from: Offset,
    next: Offset,
    /// The offsets that the consumer skipped.
    gaps: Ranges,
    missed: SortedMap<NonZeroU64, MissedRecord>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ConsumerUpToDate {
    consumers: SortedMap<(ProcessId, TopicPartition), ConsumedKeys>,
    finding: Finding,
}

impl ConsumerUpToDate {
    /// Checks a `PollReturned` event for a compacted topic.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        chains: &KeyChains,
        poll: &PollFacts,
    ) {
        let Some(consumer) = self.consumers.get_mut(&(ctx.event.process, poll.partition)) else {
            return;
        };
        for record in &poll.records {
            consumer.skip_to(ledger, chains, record.offset);
            consumer.mark_read(ledger, record.offset);
        }
        consumer.skip_to(ledger, chains, poll.position);
        // Until the consumer reaches the end, it may still receive the latest value of a key.
        if poll.position < poll.high_watermark || self.finding.has_failed_in(poll.partition) {
            return;
        }
        self.finding.count_case();
        if let Some(missed) = consumer.missed.values().min_by_key(|missed| missed.missing) {
            let kind = if missed.last_read.is_some() {
                ViolationKind("stale-value")
            } else {
                ViolationKind("missing-value")
            };
            let detail = missed.describe(ctx, ledger);
            self.finding.violate(ctx, kind, Some(ledger.position(missed.missing)), detail);
        }
    }
}

impl Check for ConsumerUpToDate {
    const INFO: CheckText = CheckText {
        sentence: "A consumer at the end of a compacted topic has the latest value of every key \
                   (advisory: tombstones expire).",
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
                self.consumers.insert(
                    (consumer, *partition),
                    ConsumedKeys { from: *offset, next: *offset, ..ConsumedKeys::default() },
                );
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                // Records are linked by key only in compacted topics.
                let state = shared
                    .ledger
                    .partition(poll.partition)
                    .zip(shared.retention_state.chains(poll.partition));
                if let Some((ledger, chains)) = state {
                    self.evaluate(ctx, ledger, chains, poll);
                }
            }
            // The partition's next owner has not read any values yet.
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
        if let ObservedChange::CommittedLogTruncated { partition, lost: [_, ..], .. } = change {
            self.consumers.retain(|(_, entry_partition), _| *entry_partition != partition);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

impl ConsumedKeys {
    /// Marks all offsets from the consumer's position up to `to` (exclusive) as skipped.
    fn skip_to(&mut self, ledger: &PartitionLedger, chains: &KeyChains, to: Offset) {
        for missing in (self.next.0..to.0).map(Offset) {
            self.gaps.insert(missing);
            self.mark_missed(ledger, chains, missing);
        }
        self.next = self.next.max(to);
    }

    /// Marks the record at `offset` as read.
    fn mark_read(&mut self, ledger: &PartitionLedger, offset: Offset) {
        self.next = self.next.max(offset.next());
        if let Some(key) =
            ledger.committed(offset).filter(|_| !self.missed.is_empty()).and_then(|entry| entry.key)
        {
            self.missed.remove(&key);
        }
    }

    fn mark_missed(&mut self, ledger: &PartitionLedger, chains: &KeyChains, missing: Offset) {
        // Transaction markers and aborted records do not set a key's value.
        let Some(entry) =
            ledger.committed(missing).filter(|_| !ledger.transactions.is_hidden(missing))
        else {
            return;
        };
        let Some(key) = entry.key else { return };
        // If an earlier record with this key was also skipped, the last record that the consumer
        // read for the key is already known.
        let existing = self.missed.get(&key).and_then(|missed| missed.last_read);
        let was_read = |offset: &Offset| *offset >= self.from && !self.gaps.contains(*offset);
        let last_read = chains.before(missing).filter(was_read).or(existing);
        let is_deleted = |offset| ledger.committed(offset).is_some_and(|entry| entry.is_tombstone);
        if entry.is_tombstone && last_read.is_none_or(is_deleted) {
            self.missed.remove(&key);
        } else {
            self.missed.insert(key, MissedRecord { last_read, missing });
        }
    }
}

impl MissedRecord {
    fn describe(&self, ctx: CheckContext<'_>, ledger: &PartitionLedger) -> String {
        let is_tombstone = ledger.committed(self.missing).is_some_and(|entry| entry.is_tombstone);
        let action = if is_tombstone { "deleted" } else { "set" };
        let consumer_state = match self.last_read {
            Some(last_read) => format!("still has the stale record from offset {last_read}"),
            None => "has no value for that key".to_owned(),
        };
        let name = ctx.names.process(ctx.event.process);
        let location = ctx.names.location(ledger.partition, self.missing);
        format!(
            "{name} missed the record at {location}, which {action} a key, because the record was \
             removed before it was read; {name} reached the end of the log and {consumer_state}"
        )
    }
}
