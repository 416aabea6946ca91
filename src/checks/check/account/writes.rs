//! Tracks the responses that producers received and how long producers went without an acknowledgment.

use std::collections::BTreeMap;

use super::super::promises::Begin;
use super::late::LateWrites;
use super::losses::{How, Lost, Occasions};
use super::sends::Sends;
use super::{ON_ITS_WAY, ProducerAccount, Span, UnwritableTopic, keep_longest};
use crate::check::shared::state::SharedState;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Acks, BatchFacts, ClientFact, Event, RecordFacts};
use tribunal_model::ids::{Digest, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::Names;

#[derive(Clone, Debug, Default)]
struct WriterAccount {
    failed: BTreeMap<ErrorCode, u64>,
    unknown: BTreeMap<ErrorCode, u64>,
    /// The last error that a broker returned for each partition since the partition's last acknowledgment.
    last_errors: SortedMap<TopicPartition, ErrorCode>,
    behind_timeouts: BTreeMap<ErrorCode, u64>,
    all: SendCounts,
    /// The producer's sends, by partition.
    lanes: SortedMap<TopicPartition, SendCounts>,
    /// The time at which the producer's first record is ready to be sent.
    begins: Option<Instant>,
    first_send: Option<Instant>,
}

/// A set of sends whose responses are tracked together.
#[derive(Clone, Debug, Default)]
struct SendCounts {
    /// The number of sends that are awaiting a response.
    open: u64,
    /// The start of the current period with pending sends but no acknowledgment.
    waits_since: Option<Instant>,
    given_up_at: Instant,
    longest: Span,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Writers {
    writers: SortedMap<ProcessId, WriterAccount>,
    /// The deleted topics, for which the time without acknowledgments is no longer measured.
    deleted: SortedSet<TopicId>,
    /// The partitions that rejected a write with `NOT_ENOUGH_REPLICAS`.
    under_min_isr: SortedSet<TopicPartition>,
    /// The records sent with `acks=0` that no leader has written yet.
    unconfirmed: SortedMap<(TopicPartition, Digest), (ProcessId, Instant)>,
}

impl Writers {
    pub(super) fn new(begins: &BTreeMap<ProcessId, Begin>) -> Self {
        let writers = begins.iter().filter(|(_, begin)| begin.reads.is_empty());
        let writer = |(process, begin): (&ProcessId, &Begin)| {
            (*process, WriterAccount { begins: Some(begin.at), ..WriterAccount::default() })
        };
        Self { writers: writers.map(writer).collect(), ..Self::default() }
    }

    /// Processes a client event.
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact) {
        let live = |partition: TopicPartition| (!self.deleted.contains(&partition.topic)).then_some(partition);
        if let ClientFact::SendRetried { partition, code, .. }
        | ClientFact::SendUnknown { partition, code, .. }
        | ClientFact::SendFailed { partition, code, .. } = fact
            && *code == ErrorCode::NotEnoughReplicas
        {
            self.under_min_isr.insert(*partition);
        }
        match fact {
            ClientFact::SendRetried { partition, code, .. } if !is_without_response(*code) => {
                self.writers.entry(event.process).or_default().last_errors.insert(*partition, *code);
            }
            ClientFact::SendInvoked { partition, acks, record, .. } => {
                if *acks == Acks::None {
                    self.unconfirmed.insert((*partition, record.digest), (event.process, event.at));
                }
                let writer = self.writers.entry(event.process).or_default();
                writer.first_send.get_or_insert(event.at);
                writer.each(live(*partition), |lane| lane.send(event.at));
            }
            ClientFact::SendAcknowledged { partition, .. } => {
                let writer = self.writers.entry(event.process).or_default();
                writer.last_errors.remove(partition);
                writer.each(live(*partition), |lane| lane.acknowledge(event.at));
            }
            ClientFact::SendUnknown { partition, code, .. } => {
                let writer = self.writers.entry(event.process).or_default();
                *writer.unknown.entry(*code).or_default() += 1;
                writer.note_timeout(*partition, *code);
                writer.each(live(*partition), |lane| lane.give_up(event.at));
            }
            ClientFact::SendFailed { partition, code, .. } => {
                let writer = self.writers.entry(event.process).or_default();
                *writer.failed.entry(*code).or_default() += 1;
                writer.note_timeout(*partition, *code);
                writer.each(live(*partition), |lane| lane.give_up(event.at));
            }
            // The record was never queued (`max.block.ms`), so no response is pending. The time that the producer spent blocked
            // still counts as waiting time.
            ClientFact::SendRefused { code, .. } => {
                let writer = self.writers.entry(event.process).or_default();
                *writer.failed.entry(*code).or_default() += 1;
                writer.all.waits_since.get_or_insert(event.at);
                writer.all.given_up_at = event.at;
            }
            _ => {}
        }
    }

    /// Processes a batch that a leader wrote. Returns the records in the batch that were sent with `acks=0`, each with its
    /// producer.
    pub(super) fn store(&mut self, partition: TopicPartition, batch: &BatchFacts) -> Vec<(ProcessId, Offset, Digest)> {
        if self.unconfirmed.is_empty() {
            return Vec::new();
        }
        let mut confirm = |record: &RecordFacts| {
            let (producer, _) = self.unconfirmed.remove(&(partition, record.digest))?;
            Some((producer, record.offset, record.digest))
        };
        batch.records.iter().filter_map(&mut confirm).collect()
    }

    /// Stops measuring the time without acknowledgments for the partitions of a deleted topic. Sends to a recreated topic with the
    /// same name are tracked separately.
    pub(super) fn delete(&mut self, topic: TopicId, at: Instant) {
        self.deleted.insert(topic);
        let lanes = self.writers.values_mut().flat_map(|writer| &mut writer.lanes);
        for (_, lane) in lanes.filter(|(partition, _)| partition.topic == topic) {
            lane.end(at);
        }
    }

    /// Stops measuring the time without acknowledgments for a terminated process.
    pub(super) fn end_life(&mut self, process: ProcessId, at: Instant) {
        if let Some(writer) = self.writers.get_mut(&process) {
            for lane in writer.lanes.values_mut().chain([&mut writer.all]) {
                lane.end(at);
            }
        }
    }

    /// Returns the topics that rejected writes because they have fewer replicas than `min.insync.replicas`.
    pub(super) fn unwritable(&self, state: &SharedState) -> Vec<UnwritableTopic> {
        let unwritable = self.under_min_isr.iter().filter_map(|partition| {
            let replicas = state.ledger.partition(*partition)?.facts.as_ref()?.replicas.len();
            let min_insync_replicas = state.keeping.min_insync_replicas(partition.topic)?;
            let topic = state.names.topic(partition.topic).into_owned();
            (min_insync_replicas > replicas).then_some(UnwritableTopic { topic, min_insync_replicas, replicas })
        });
        let mut unwritable: Vec<_> = unwritable.collect();
        unwritable.dedup();
        unwritable
    }

    /// Returns the summary for each producer, in scenario order.
    pub(super) fn report(
        &self,
        now: Instant,
        names: &Names,
        lost: &[Lost],
        late: &LateWrites,
        sends: &Sends,
    ) -> Vec<ProducerAccount> {
        let mut losses: SortedMap<ProcessId, SortedMap<How, Occasions>> = SortedMap::new();
        let mut stored_and_lost: SortedMap<ProcessId, u64> = SortedMap::new();
        for lost in lost {
            if lost.acks == Acks::None {
                *stored_and_lost.entry(lost.producer).or_default() += 1;
                continue;
            }
            losses.entry(lost.producer).or_default().entry(lost.cause.how).or_default().add(lost.cause);
        }
        let mut never_stored: SortedMap<ProcessId, u64> = SortedMap::new();
        for (process, sent_at) in self.unconfirmed.values() {
            *never_stored.entry(*process).or_default() += u64::from(now.since(*sent_at) >= ON_ITS_WAY);
        }
        let account = |(process, writer): (&ProcessId, &WriterAccount)| {
            let lost = losses.get(process).into_iter().flatten();
            let spans = writer.lanes.iter().map(|(partition, lane)| (lane.longest_until(now), *partition));
            // If several partitions have equally long waits, choose the first partition.
            let longest = spans.reduce(|one, other| if other.0.length > one.0.length { other } else { one });
            let (partition_without_writes, partition) = longest.unzip();
            let begins = writer.begins.unwrap_or_default();
            let without_sends = writer.begins.map_or(Duration::ZERO, |begins| writer.first_send.unwrap_or(now).since(begins));
            let late = late.of(*process);
            let times = sends.times(*process, now);
            let failed_at = times.failed.iter().map(|((partition, leader), codes)| {
                let leader = leader.map_or_else(String::new, |leader| names.process(leader).into_owned());
                (names.partition(*partition), leader, codes.values().sum())
            });
            ProducerAccount {
                sends: times.all,
                slow_sends: times.slow,
                longest_send: times.longest,
                failed_at: failed_at.collect(),
                stored_late: late.records,
                latest: late.longest,
                client: names.process(*process).into_owned(),
                lost: lost.map(|(_, occasions)| occasions.describe(names)).collect(),
                failed: writer.failed.clone(),
                unknown: writer.unknown.clone(),
                behind_timeouts: writer.behind_timeouts.clone(),
                never_stored: never_stored.get(process).copied().unwrap_or_default(),
                stored_and_lost: stored_and_lost.get(process).copied().unwrap_or_default(),
                without_writes: writer.all.longest_until(now),
                partition_without_writes: partition_without_writes.unwrap_or_default(),
                longest_partition: partition.map_or_else(String::new, |partition| names.partition(partition)),
                without_sends: Span { from: begins, length: without_sends },
            }
        };
        self.writers.iter().map(account).collect()
    }
}

/// Returns whether a producer reports this error when it receives no response from the broker.
fn is_without_response(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::RequestTimedOut | ErrorCode::NetworkException)
}

impl WriterAccount {
    /// Attributes a send that timed out to the last error that a broker returned for its partition.
    fn note_timeout(&mut self, partition: TopicPartition, code: ErrorCode) {
        if let Some(last) = self.last_errors.get(&partition).filter(|_| code == ErrorCode::RequestTimedOut) {
            *self.behind_timeouts.entry(*last).or_default() += 1;
        }
    }

    /// Applies `change` to the send counters of both the partition and the producer as a whole.
    fn each(&mut self, partition: Option<TopicPartition>, change: impl Fn(&mut SendCounts)) {
        change(&mut self.all);
        if let Some(partition) = partition {
            change(self.lanes.entry(partition).or_default());
        }
    }
}

impl SendCounts {
    fn end(&mut self, at: Instant) {
        self.longest = self.longest_until(at);
        (self.open, self.waits_since) = (0, None);
    }

    fn send(&mut self, at: Instant) {
        self.open += 1;
        self.waits_since.get_or_insert(at);
    }

    fn acknowledge(&mut self, at: Instant) {
        if let Some(since) = self.waits_since {
            keep_longest(&mut self.longest, since, at);
        }
        self.open = self.open.saturating_sub(1);
        self.waits_since = (self.open > 0).then_some(at);
    }

    /// Handles an unsuccessful send. The period without acknowledgments continues until a later send succeeds.
    fn give_up(&mut self, at: Instant) {
        self.open = self.open.saturating_sub(1);
        self.given_up_at = at;
    }

    fn longest_until(&self, now: Instant) -> Span {
        let mut longest = self.longest;
        if let Some(since) = self.waits_since {
            // If no sends are pending, the producer stopped waiting when it abandoned its last send.
            keep_longest(&mut longest, since, if self.open > 0 { now } else { self.given_up_at });
        }
        longest
    }
}
