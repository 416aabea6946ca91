//! Summarizes the sends, the errors, the losses and the waits of each producer in the [`History`].

use super::late_writes::LateWrites;
use super::losses::describe;
use super::{ProducerSummary, UnwritableTopic};
use crate::check::loss::{Loss, LossCause};
use crate::check::shared::state::SharedState;
use tribunal_model::event::Acks;
use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;
use tribunal_trace::Names;
use tribunal_trace::history::{History, MIN_WAIT, ProducerWaits, Sends};

/// Returns the summary of each producer, in scenario order.
pub(super) fn report(
    history: &History,
    losses: &[Loss],
    late_writes: &LateWrites,
    now: Instant,
) -> Vec<ProducerSummary> {
    let names = &history.setting.names;
    let mut summaries = Vec::new();
    for (&producer, waits) in &history.waits.producers {
        let late = late_writes.for_producer(producer);
        let mut summary = ProducerSummary {
            client: names.process(producer).into_owned(),
            scattered_keys: scattered_keys(&history.sends, producer),
            stored_late: late.records,
            latest: late.max_delay,
            ..ProducerSummary::default()
        };
        summary.add_sends(&history.sends, producer, now);
        summary.add_failures(history, producer);
        summary.add_losses(losses.iter().filter(|loss| loss.first.producer == producer), names);
        summary.add_waits(waits, names, now);
        summaries.push(summary);
    }
    summaries
}

impl ProducerSummary {
    /// The attempts of a real client to send one record are one send, which is timed from the first.
    fn add_sends(&mut self, sends: &Sends, producer: ProcessId, now: Instant) {
        let mut slow = SortedSet::new();
        for send in sends.all().iter().filter(|send| send.producer == producer) {
            let first = send.first_attempt;
            self.sends += u64::from(first.step == send.sent.step);

            let has_result = send.is_acknowledged || send.has_failed;
            let end = match send.ended {
                Some(ended) if has_result => ended.at,
                Some(_) => continue,
                None => now,
            };
            self.longest_send.keep_longest(first.at, end);
            if end.since(first.at) >= MIN_WAIT {
                slow.insert(first.step);
            }
        }
        self.slow_sends = slow.len() as u64;
    }

    fn add_failures(&mut self, history: &History, producer: ProcessId) {
        let failures = history.sends.results.failures.iter();
        let mut destinations = SortedMap::<_, u64>::new();
        for failure in failures.filter(|failure| failure.producer == producer) {
            let errors = if failure.is_unknown { &mut self.unknown } else { &mut self.failed };
            *errors.entry(failure.code).or_default() += 1;
            if let Some(error) = failure.broker_error {
                *self.behind_timeouts.entry(error).or_default() += 1;
            }
            if let Some(partition) = failure.partition {
                *destinations.entry((partition, failure.leader)).or_default() += 1;
            }
        }

        let names = &history.setting.names;
        for ((partition, leader), count) in destinations {
            let leader = leader.map(|leader| names.process(leader).into_owned());
            self.failed_at.push((names.partition(partition), leader.unwrap_or_default(), count));
        }
    }

    fn add_losses<'a>(&mut self, losses: impl Iterator<Item = &'a Loss>, names: &Names) {
        let mut by_cause = SortedMap::<_, Vec<&Loss>>::new();
        for loss in losses {
            match (loss.first.acks, loss.cause) {
                (Acks::None, Some(LossCause::NeverStored)) => self.never_stored += loss.records,
                (Acks::None, _) => self.stored_and_lost += loss.records,
                (_, cause) => by_cause.entry(cause).or_default().push(loss),
            }
        }
        self.lost = by_cause.values().map(|losses| describe(losses, names)).collect();
    }

    fn add_waits(&mut self, waits: &ProducerWaits, names: &Names, now: Instant) {
        self.without_sends = waits.before_first_send(now);
        self.without_writes = waits.total(now).longest();
        for (partition, waits) in waits.by_partition(now) {
            let span = waits.longest();
            if span.length > self.partition_without_writes.length
                || self.longest_partition.is_empty()
            {
                self.partition_without_writes = span;
                self.longest_partition = names.partition(partition);
            }
        }
    }
}

/// Returns the number of keys whose acknowledged records a producer wrote to several partitions.
fn scattered_keys(sends: &Sends, producer: ProcessId) -> u64 {
    let own = sends.acknowledged().filter(|send| send.producer == producer);
    let records = own.filter(|send| !sends.details(send).is_probe());
    let mut destinations =
        Vec::from_iter(records.filter_map(|send| Some((send.key?, send.partition))));
    destinations.sort_unstable();
    destinations.dedup();
    let keys = destinations
        .chunk_by(|(key, one), (next_key, other)| key == next_key && one.topic == other.topic);
    keys.filter(|partitions| partitions.len() > 1).count() as u64
}

/// Returns the topics that rejected writes because they have fewer replicas than
/// `min.insync.replicas`.
pub(super) fn unwritable(state: &SharedState) -> Vec<UnwritableTopic> {
    let mut topics = Vec::new();
    for partition in &state.history.sends.results.under_min_isr {
        let log = state.history.logs.partition(*partition);
        if let Some(metadata) = log.and_then(|log| log.metadata.last())
            && let Some(minimum) = state.retention_state.min_insync_replicas(partition.topic)
            && minimum > metadata.facts.replicas.len()
        {
            topics.push(UnwritableTopic {
                topic: state.names.topic(partition.topic).into_owned(),
                min_insync_replicas: minimum,
                replicas: metadata.facts.replicas.len(),
            });
        }
    }
    topics.dedup();
    topics
}
