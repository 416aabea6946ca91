//! Tracks the responses that producers received and how long producers went without an
//! acknowledgment.

use std::collections::BTreeMap;

use super::late_writes::LateWrites;
use super::losses::describe;
use super::sends::SendTracker;
use super::waits::Waits;
use super::{ProducerSummary, Span, UnwritableTopic};
use crate::check::PROBE_KEY;
use crate::check::loss::{Loss, LossCause};
use crate::check::shared::state::SharedState;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Acks, ClientFact, Event};
use tribunal_model::ids::{ProcessId, TopicId, TopicPartition};
use tribunal_model::plan::ClientStart;
use tribunal_model::record::digest;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::record_index::Sends;

#[derive(Clone, Debug, Default)]
struct ProducerStats {
    failed: BTreeMap<ErrorCode, u64>,
    unknown: BTreeMap<ErrorCode, u64>,
    /// The last error that a broker returned for each partition since the partition's last
    /// acknowledgment.
    last_errors: SortedMap<TopicPartition, ErrorCode>,
    timeout_causes: BTreeMap<ErrorCode, u64>,
    total: SendCounts,
    /// The producer's sends, by partition.
    by_partition: SortedMap<TopicPartition, SendCounts>,
    /// The time at which the producer's first record is ready to be sent.
    starts_at: Option<Instant>,
    first_send: Option<Instant>,
    /// The number of sends that failed before they had a partition.
    refused: u64,
}

/// A set of sends whose responses are tracked together.
#[derive(Clone, Debug, Default)]
struct SendCounts {
    /// The number of sends that are awaiting a response.
    pending: u64,
    /// The start of the current period with pending sends but no acknowledgment.
    waiting_since: Option<Instant>,
    failed_at: Instant,
    waits: Waits,
}

#[derive(Clone, Debug, Default)]
pub(super) struct WriteTracker {
    producers: SortedMap<ProcessId, ProducerStats>,
    /// The deleted topics, for which the time without acknowledgments is no longer measured.
    deleted: SortedSet<TopicId>,
    /// The partitions that rejected a write with `NOT_ENOUGH_REPLICAS`.
    under_min_isr: SortedSet<TopicPartition>,
}

impl WriteTracker {
    pub(super) fn new(client_starts: &BTreeMap<ProcessId, ClientStart>) -> Self {
        let producers =
            client_starts.iter().filter(|(_, client_start)| client_start.reads.is_empty());
        let stats = |(process, client_start): (&ProcessId, &ClientStart)| {
            (
                *process,
                ProducerStats { starts_at: Some(client_start.at), ..ProducerStats::default() },
            )
        };
        Self { producers: producers.map(stats).collect(), ..Self::default() }
    }

    /// Processes a client event.
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact) {
        let live = |partition: TopicPartition| {
            (!self.deleted.contains(&partition.topic)).then_some(partition)
        };
        if let ClientFact::SendRetried { partition, code, .. }
        | ClientFact::SendUnknown { partition, code, .. }
        | ClientFact::SendFailed { partition, code, .. } = fact
            && *code == ErrorCode::NotEnoughReplicas
        {
            self.under_min_isr.insert(*partition);
        }
        match fact {
            ClientFact::SendRetried { partition, code, .. } if !is_without_response(*code) => {
                self.producers
                    .entry(event.process)
                    .or_default()
                    .last_errors
                    .insert(*partition, *code);
            }
            ClientFact::SendInvoked { partition, .. } => {
                let stats = self.producers.entry(event.process).or_default();
                stats.first_send.get_or_insert(event.at);
                stats.update_counts(live(*partition), |counts| counts.send(event.at));
            }
            ClientFact::SendAcknowledged { partition, .. } => {
                let stats = self.producers.entry(event.process).or_default();
                stats.last_errors.remove(partition);
                stats.update_counts(live(*partition), |counts| counts.acknowledge(event.at));
            }
            ClientFact::SendUnknown { partition, code, .. } => {
                let stats = self.producers.entry(event.process).or_default();
                *stats.unknown.entry(*code).or_default() += 1;
                stats.note_timeout(*partition, *code);
                stats.update_counts(live(*partition), |counts| counts.fail(event.at));
            }
            ClientFact::SendFailed { partition, code, .. } => {
                let stats = self.producers.entry(event.process).or_default();
                *stats.failed.entry(*code).or_default() += 1;
                stats.note_timeout(*partition, *code);
                stats.update_counts(live(*partition), |counts| counts.fail(event.at));
            }
            // The record was never queued (`max.block.ms`), so no response is pending. The time
            // that the producer spent blocked still counts as waiting time.
            ClientFact::SendRefused { code, .. } => {
                let stats = self.producers.entry(event.process).or_default();
                *stats.failed.entry(*code).or_default() += 1;
                stats.refused += 1;
                stats.total.waiting_since.get_or_insert(event.at);
                stats.total.failed_at = event.at;
            }
            _ => {}
        }
    }

    /// Stops measuring the time without acknowledgments for the partitions of a deleted topic.
    /// Sends to a recreated topic with the same name are tracked separately.
    pub(super) fn delete(&mut self, topic: TopicId, at: Instant) {
        self.deleted.insert(topic);
        let by_partition = self.producers.values_mut().flat_map(|stats| &mut stats.by_partition);
        for (_, counts) in by_partition.filter(|(partition, _)| partition.topic == topic) {
            counts.end(at);
        }
    }

    /// Stops measuring the time without acknowledgments for a terminated process.
    pub(super) fn end_incarnation(&mut self, process: ProcessId, at: Instant) {
        if let Some(stats) = self.producers.get_mut(&process) {
            for counts in stats.by_partition.values_mut().chain([&mut stats.total]) {
                counts.end(at);
            }
        }
    }

    pub(super) fn refused(&self, producer: ProcessId) -> u64 {
        self.producers.get(&producer).map_or(0, |stats| stats.refused)
    }

    /// Returns a producer's waits for its first send, and for its acknowledgments.
    pub(super) fn waits(&self, producer: ProcessId, now: Instant) -> impl Iterator<Item = Waits> {
        self.producers.get(&producer).into_iter().flat_map(move |stats| {
            let mut start = Waits::default();
            start.add(stats.starts_at.unwrap_or(now), stats.first_send.unwrap_or(now));
            let sends = stats.by_partition.values().chain([&stats.total]);
            sends.map(move |counts| counts.waits_until(now)).chain([start])
        })
    }

    /// Returns the topics that rejected writes because they have fewer replicas than
    /// `min.insync.replicas`.
    pub(super) fn unwritable(&self, state: &SharedState) -> Vec<UnwritableTopic> {
        let unwritable = self.under_min_isr.iter().filter_map(|partition| {
            let replicas = state.ledger.partition(*partition)?.facts.as_ref()?.replicas.len();
            let min_insync_replicas = state.retention_state.min_insync_replicas(partition.topic)?;
            let topic = state.names.topic(partition.topic).into_owned();
            (min_insync_replicas > replicas).then_some(UnwritableTopic {
                topic,
                min_insync_replicas,
                replicas,
            })
        });
        let mut unwritable: Vec<_> = unwritable.collect();
        unwritable.dedup();
        unwritable
    }

    /// Returns the summary for each producer, in scenario order.
    pub(super) fn report(
        &self,
        now: Instant,
        SharedState { index, names, .. }: &SharedState,
        lost: &[Loss],
        late: &LateWrites,
        sends: &SendTracker,
    ) -> Vec<ProducerSummary> {
        let mut losses: SortedMap<ProcessId, SortedMap<Option<LossCause>, Vec<&Loss>>> =
            SortedMap::new();
        let mut stored_and_lost: SortedMap<ProcessId, u64> = SortedMap::new();
        let mut never_stored: SortedMap<ProcessId, u64> = SortedMap::new();
        for lost in lost {
            if lost.first.acks == Acks::None {
                let is_stored = lost.cause != Some(LossCause::NeverStored);
                let counts = if is_stored { &mut stored_and_lost } else { &mut never_stored };
                *counts.entry(lost.first.producer).or_default() += lost.records;
                continue;
            }
            losses
                .entry(lost.first.producer)
                .or_default()
                .entry(lost.cause)
                .or_default()
                .push(lost);
        }

        let summarize = |(process, stats): (&ProcessId, &ProducerStats)| {
            let lost = losses.get(process).into_iter().flatten();
            let spans = stats
                .by_partition
                .iter()
                .map(|(partition, counts)| (counts.waits_until(now).longest(), *partition));
            // If several partitions have equally long waits, choose the first partition.
            let longest = spans
                .reduce(|best, other| if other.0.length > best.0.length { other } else { best });
            let (partition_without_writes, partition) = longest.unzip();
            let starts_at = stats.starts_at.unwrap_or_default();
            let without_sends = stats.starts_at.map_or(Duration::ZERO, |starts_at| {
                stats.first_send.unwrap_or(now).since(starts_at)
            });
            let late = late.for_producer(*process);
            let send_stats = sends.stats(&index.sends, *process, now);
            let failed_at = send_stats.failed.iter().map(|((partition, leader), codes)| {
                let leader =
                    leader.map_or_else(String::new, |leader| names.process(leader).into_owned());
                (names.partition(*partition), leader, codes.values().sum())
            });
            ProducerSummary {
                sends: send_stats.total,
                slow_sends: send_stats.slow,
                longest_send: send_stats.longest,
                failed_at: failed_at.collect(),
                stored_late: late.records,
                latest: late.max_delay,
                client: names.process(*process).into_owned(),
                lost: lost.map(|(_, losses)| describe(losses, names)).collect(),
                scattered_keys: scattered_keys(&index.sends, *process),
                failed: stats.failed.clone(),
                unknown: stats.unknown.clone(),
                behind_timeouts: stats.timeout_causes.clone(),
                never_stored: never_stored.get(process).copied().unwrap_or_default(),
                stored_and_lost: stored_and_lost.get(process).copied().unwrap_or_default(),
                without_writes: stats.total.waits_until(now).longest(),
                partition_without_writes: partition_without_writes.unwrap_or_default(),
                longest_partition: partition
                    .map_or_else(String::new, |partition| names.partition(partition)),
                without_sends: Span { from: starts_at, length: without_sends },
            }
        };
        self.producers.iter().map(summarize).collect()
    }
}

/// Returns the number of keys whose acknowledged records a producer wrote to several partitions.
fn scattered_keys(sends: &Sends, producer: ProcessId) -> u64 {
    let probe = digest(Some(PROBE_KEY.as_bytes()), None);
    let mut destinations = Vec::new();
    for send in sends.acknowledged().filter(|send| send.producer == producer) {
        destinations.extend(send.key.filter(|key| *key != probe).map(|key| (key, send.partition)));
    }
    destinations.sort_unstable();
    destinations.dedup();
    let keys = destinations
        .chunk_by(|(key, one), (next_key, other)| key == next_key && one.topic == other.topic);
    keys.filter(|partitions| partitions.len() > 1).count() as u64
}

/// Returns whether a producer reports this error when it receives no response from the broker.
fn is_without_response(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::RequestTimedOut | ErrorCode::NetworkException)
}

impl ProducerStats {
    /// Attributes a send that timed out to the last error that a broker returned for its partition.
    fn note_timeout(&mut self, partition: TopicPartition, code: ErrorCode) {
        if let Some(last) =
            self.last_errors.get(&partition).filter(|_| code == ErrorCode::RequestTimedOut)
        {
            *self.timeout_causes.entry(*last).or_default() += 1;
        }
    }

    /// Applies `change` to the send counters of both the partition and the producer as a whole.
    fn update_counts(
        &mut self,
        partition: Option<TopicPartition>,
        change: impl Fn(&mut SendCounts),
    ) {
        change(&mut self.total);
        if let Some(partition) = partition {
            change(self.by_partition.entry(partition).or_default());
        }
    }
}

impl SendCounts {
    fn end(&mut self, at: Instant) {
        self.waits = self.waits_until(at);
        (self.pending, self.waiting_since) = (0, None);
    }

    fn send(&mut self, at: Instant) {
        self.pending += 1;
        self.waiting_since.get_or_insert(at);
    }

    fn acknowledge(&mut self, at: Instant) {
        if let Some(since) = self.waiting_since {
            self.waits.end_with_progress(since, at);
        }
        self.pending = self.pending.saturating_sub(1);
        self.waiting_since = (self.pending > 0).then_some(at);
    }

    /// Handles an unsuccessful send. The period without acknowledgments continues until a later
    /// send succeeds.
    fn fail(&mut self, at: Instant) {
        self.pending = self.pending.saturating_sub(1);
        self.failed_at = at;
    }

    fn waits_until(&self, now: Instant) -> Waits {
        let mut waits = self.waits;
        if let Some(since) = self.waiting_since {
            // If no sends are pending, the producer stopped waiting when it abandoned its last
            // send.
            waits.add(since, if self.pending > 0 { now } else { self.failed_at });
        }
        waits
    }
}
