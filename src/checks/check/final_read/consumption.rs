//! Decides how far a consumer got with a record, and counts the records of one consumer.

use super::FinalRead;
use super::shares::includes;
use crate::check::client_summary::ConsumerSummary;
use crate::check::list::Shared;
use crate::check::recovery::scripted_results;
use crate::check::shared::readers::{Reader, ReaderProgress};
use crate::check::transactions::log::TransactionStatus;
use crate::check::{Checks, LogPosition};
use tribunal_model::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal_model::time::Instant;

/// How far a consumer got with a record. With several consumers, the highest value applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::check) enum Consumption {
    Read,
    Processed,
    Unprocessed,
    Skipped,
}

/// A group or a standalone consumer that is expected to read one partition.
#[derive(Default)]
pub(super) struct Subscription<'a> {
    reader: Option<(&'a Reader, &'a ReaderProgress)>,
    /// The committed offset in the final read.
    committed: Option<Offset>,
    /// The offsets that a share group will not receive again.
    completed: &'a [(Offset, Offset)],
}

impl<'a> Subscription<'a> {
    /// Returns `None` if the reader has nothing to do with the partition.
    fn new(
        account: &'a FinalRead,
        reader: &'a Reader,
        partition: TopicPartition,
        state: Shared<'_>,
    ) -> Option<Self> {
        let topic = state.names.topic(partition.topic);
        let progress = reader.partitions.get(&partition);
        if progress.is_none() && !reader.has_subscribed_to(&topic, &state.access) {
            return None;
        }
        let mut subscription = Self { reader: Some(reader).zip(progress), ..Self::default() };
        if let Some((snapshot, group)) = account.snapshot.as_ref().zip(reader.group.as_ref()) {
            let read = snapshot.groups.get(group);
            subscription.committed = read.and_then(|read| read.get(&partition)).copied();
            let share = snapshot.shares.get(&(group.clone(), partition));
            subscription.completed = share.map_or(&[], |ranges| ranges);
        }
        Some(subscription)
    }

    pub(super) fn consumption(&self, offset: Offset, digest: Digest) -> Consumption {
        let is_completed = includes(self.completed, offset);
        let Some((reader, progress)) = self.reader else {
            return if is_completed { Consumption::Skipped } else { Consumption::Unprocessed };
        };
        // After a truncation, a consumer can be past an offset that now has a different record.
        if progress.has_processed_other(offset, digest) {
            return Consumption::Skipped;
        }
        if reader.reports_processing && progress.has_processed(offset, digest) {
            return Consumption::Processed;
        }
        let is_committed = offset < self.committed.unwrap_or(progress.committed);
        match progress.received.contains(offset) {
            true if !reader.reports_processing => Consumption::Read,
            // The transaction committed, but its application did not receive the result.
            true if is_committed && reader.is_transactional => Consumption::Processed,
            false if offset < progress.position => Consumption::Skipped,
            _ if is_committed || is_completed => Consumption::Skipped,
            _ => Consumption::Unprocessed,
        }
    }

    fn has(&self, is_wanted: impl Fn(&ReaderProgress) -> bool) -> bool {
        self.reader.is_some_and(|(_, progress)| is_wanted(progress))
    }
}

pub(super) fn subscriptions<'a>(
    account: &'a FinalRead,
    partition: TopicPartition,
    state: Shared<'a>,
) -> Vec<Subscription<'a>> {
    let readers = state.readers.all.iter();
    let mut subscriptions = Vec::from_iter(
        readers.filter_map(|reader| Subscription::new(account, reader, partition, state)),
    );
    // A standalone consumer that cannot reach the cluster emits no events.
    let topic = state.names.topic(partition.topic);
    for (consumer, start) in &state.guarantees.begins {
        if start.at < state.now
            && start.reads.contains(&*topic)
            && !state.readers.has_started(*consumer)
        {
            subscriptions.push(Subscription::default());
        }
    }
    subscriptions
}

/// Returns how far a group or a standalone consumer got with a record.
pub(in crate::check) fn consumption_by(
    checks: &Checks,
    reader: &Reader,
    position: LogPosition,
    digest: Digest,
) -> Consumption {
    let own = Subscription::new(checks.final_read(), reader, position.partition, &checks.state);
    own.unwrap_or_default().consumption(position.offset, digest)
}

/// What a consumer or a group did with the acknowledged records that are neither lost nor aborted.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct ConsumedRecords {
    pub reports_processing: bool,
    pub completed: u64,
    pub repeated: u64,
    pub before_start: u64,
    pub unfinished: u64,
    pub never_processed: u64,
    /// The part of `never_processed` that a member had received.
    pub abandoned: u64,
    /// The part of `never_processed` that compaction removed before any member received it.
    pub compacted: u64,
}

/// Counts the records of a simulated consumer or its group. Returns `None` for a group of real
/// clients.
pub(in crate::check) fn count_consumption(
    checks: &Checks,
    summary: &ConsumerSummary,
    standalone: Option<ProcessId>,
) -> Option<ConsumedRecords> {
    let account = checks.final_read();
    let state = &checks.state;
    let reader = state.readers.find(&summary.name, standalone);
    if reader.is_none() && standalone.is_none() {
        return None;
    }
    let plan = standalone.and_then(|process| state.tolerances.clients.readers.get(&process));
    let scheduled = standalone.and_then(|process| state.guarantees.begins.get(&process));
    let started = scheduled.map(|start| start.at).or(reader.map(|reader| reader.started));
    let reports_processing = reader.is_some_and(|reader| reader.reports_processing);
    let repeated = match reader {
        // An aborted transaction undoes the first processing.
        Some(reader) if reader.is_transactional => 0,
        Some(reader) if reader.reports_processing => reader.reprocessed(standalone),
        _ => summary.read_again,
    };
    let mut counts = ConsumedRecords { reports_processing, repeated, ..ConsumedRecords::default() };

    for (partition, _) in state.index.partitions() {
        let topic = state.names.topic(partition.topic);
        let own = reader.and_then(|reader| Subscription::new(account, reader, partition, state));
        // Standalone consumers with one `group.id` share a reader, but not their partitions.
        let subscription = match plan.filter(|plan| !plan.inputs.is_empty()) {
            Some(plan) if !plan.reads(&topic, Some(partition.partition.0)) => None,
            Some(_) => Some(own.unwrap_or_default()),
            None => own,
        };
        if let Some(subscription) = subscription {
            let started = started.unwrap_or_default();
            let consumer = Consumer { summary, standalone, subscription, started };
            consumer.count(checks, partition, &mut counts);
        }
    }
    Some(counts)
}

/// A consumer or a group in one partition.
struct Consumer<'a> {
    summary: &'a ConsumerSummary,
    standalone: Option<ProcessId>,
    subscription: Subscription<'a>,
    started: Instant,
}

impl Consumer<'_> {
    fn count(&self, checks: &Checks, partition: TopicPartition, counts: &mut ConsumedRecords) {
        let Self { summary, standalone, subscription, started } = self;
        let state = &checks.state;
        let Some(ledger) = state.ledger.partition(partition) else { return };
        let name = state.names.partition(partition);
        let late_start = summary
            .skipped
            .iter()
            .find(|skipped| skipped.partition == name && summary.is_late_start(skipped));
        // A group that has missed every record did not merely start late.
        let may_start_late = summary.received > 0 || !summary.is_group;
        // Until the recovery phase has ended, the application may be about to process a record.
        let in_progress =
            checks.client_summary.as_ref().filter(|_| scripted_results(checks).is_none());
        let settled_end =
            in_progress.map(|builder| builder.settled_end(&summary.name, *standalone, partition));
        for record in state.index.acknowledged(partition) {
            let offset = record.ack.offset;
            let is_visible = !ledger.transactions.is_hidden(offset)
                && ledger.transactions.status(offset) != Some(TransactionStatus::Open);
            if !is_visible || state.index.is_lost(partition, record) {
                continue;
            }
            let digest = record.ack.digest;
            let is_replaced =
                subscription.has(|progress| progress.has_processed_other(offset, digest));
            let consumption = subscription.consumption(offset, digest);
            if consumption <= Consumption::Processed {
                counts.completed += 1;
                continue;
            }
            let is_received =
                !is_replaced && subscription.has(|progress| progress.received.contains(offset));
            let is_compacted = ledger.cleaned.contains(offset);
            let is_removed = is_compacted || offset < ledger.highest_start || ledger.is_deleted;
            let is_early =
                is_removed && !is_compacted && may_start_late && record.ack.time.at < *started;
            let is_before_start = !is_received
                && (is_early || late_start.is_some_and(|skipped| offset <= skipped.last));
            match consumption {
                _ if subscription.has(|progress| progress.bypassed.contains(offset)) => {}
                _ if is_before_start => counts.before_start += 1,
                _ if is_received && settled_end.is_some_and(|end| offset >= end) => {}
                Consumption::Unprocessed if !is_removed => counts.unfinished += 1,
                _ => {
                    counts.never_processed += 1;
                    counts.abandoned += u64::from(is_received);
                    counts.compacted += u64::from(is_compacted && !is_received);
                }
            }
        }
    }
}
