//! The periods in which a client had work but made no progress, and those of each producer.

use std::collections::BTreeMap;

use tribunal_model::event::{ClientFact, Event};
use tribunal_model::ids::{ProcessId, TopicId, TopicPartition};
use tribunal_model::plan::ClientStart;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

/// The shortest wait that counts as harm.
pub const MIN_WAIT: Duration = Duration::from_secs(1);

/// The time at the end of a run in which a record may still be in flight, and so is not missing.
pub const GRACE_PERIOD: Duration = Duration::from_secs(5);

/// The longest normal start of a client. A new group waits for `group.initial.rebalance.delay.ms`,
/// and waits again whenever another member joins.
const NORMAL_START: Duration = Duration::from_secs(10);

/// A span of simulated time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    pub from: Instant,
    pub length: Duration,
}

impl Span {
    /// Becomes the span from `from` to `to` if that is longer. On a tie, the earlier span is kept.
    #[doc(hidden)]
    pub fn keep_longest(&mut self, from: Instant, to: Instant) {
        let length = to.since(from);
        if length > self.length {
            *self = Self { from, length };
        }
    }
}

/// A client's longest wait before its first progress, and its longest wait after it.
#[derive(Clone, Copy, Debug, Default)]
pub struct LongestWaits {
    start: Span,
    later: Span,
    pub(super) has_progress: bool,
}

impl LongestWaits {
    pub fn add(&mut self, from: Instant, to: Instant) {
        if self.has_progress { &mut self.later } else { &mut self.start }.keep_longest(from, to);
    }

    pub fn end_with_progress(&mut self, from: Instant, to: Instant) {
        self.add(from, to);
        self.has_progress = true;
    }

    #[must_use]
    pub fn longest(self) -> Span {
        if self.later.length > self.start.length { self.later } else { self.start }
    }

    /// Returns the longest wait, apart from a short start that no fault can have prolonged.
    #[must_use]
    pub fn harmful(self, first_fault: Option<Instant>) -> Duration {
        let Span { from, length } = self.start;
        let is_normal =
            length <= NORMAL_START && first_fault.is_none_or(|at| from.plus(length) < at);
        if is_normal { self.later.length } else { self.longest().length }
    }
}

/// The sends of a producer to one partition, or to all of its partitions.
#[derive(Clone, Debug, Default)]
struct Queue {
    pending: u64,
    /// The start of the current period with pending sends but no acknowledgment.
    waiting_since: Option<Instant>,
    failed_at: Instant,
    waits: LongestWaits,
}

impl Queue {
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

    /// The period without acknowledgments continues until a later send succeeds.
    fn fail(&mut self, at: Instant) {
        self.pending = self.pending.saturating_sub(1);
        self.failed_at = at;
    }

    fn end(&mut self, at: Instant) {
        self.waits = self.waits_until(at);
        self.pending = 0;
        self.waiting_since = None;
    }

    fn waits_until(&self, now: Instant) -> LongestWaits {
        let mut waits = self.waits;
        if let Some(since) = self.waiting_since {
            // Without pending sends, the producer stopped waiting when it abandoned its last send.
            waits.add(since, if self.pending > 0 { now } else { self.failed_at });
        }
        waits
    }
}

#[derive(Clone, Debug, Default)]
pub struct ProducerWaits {
    total: Queue,
    partitions: SortedMap<TopicPartition, Queue>,
    /// The time at which the producer's first record is ready to be sent.
    starts_at: Option<Instant>,
    first_send: Option<Instant>,
}

impl ProducerWaits {
    /// Returns the time that passed before the first record had a partition.
    #[must_use]
    pub fn before_first_send(&self, now: Instant) -> Span {
        let span = |from| Span { from, length: self.first_send.unwrap_or(now).since(from) };
        self.starts_at.map(span).unwrap_or_default()
    }

    /// Returns the periods without an acknowledgment from any partition.
    #[must_use]
    pub fn total(&self, now: Instant) -> LongestWaits {
        self.total.waits_until(now)
    }

    pub fn by_partition(
        &self,
        now: Instant,
    ) -> impl Iterator<Item = (TopicPartition, LongestWaits)> {
        self.partitions.iter().map(move |(partition, queue)| (*partition, queue.waits_until(now)))
    }

    /// Returns all of the producer's waits.
    pub fn all(&self, now: Instant) -> impl Iterator<Item = LongestWaits> {
        let start = LongestWaits { start: self.before_first_send(now), ..LongestWaits::default() };
        self.by_partition(now).map(|(_, waits)| waits).chain([self.total(now), start])
    }
}

/// The waits of each producer for its acknowledgments.
#[derive(Clone, Debug, Default)]
pub struct WriteWaits {
    pub producers: SortedMap<ProcessId, ProducerWaits>,
    /// The deleted topics, for which no producer waits any more.
    deleted: SortedSet<TopicId>,
}

impl WriteWaits {
    pub(super) fn new(starts: &BTreeMap<ProcessId, ClientStart>) -> Self {
        let mut waits = Self::default();
        for (process, start) in starts.iter().filter(|(_, start)| start.reads.is_empty()) {
            waits.producers.entry(*process).or_default().starts_at = Some(start.at);
        }
        waits
    }

    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::SendInvoked { partition, .. } => {
                self.update(event, *partition, Queue::send).first_send.get_or_insert(event.at);
            }
            ClientFact::SendAcknowledged { partition, .. } => {
                self.update(event, *partition, Queue::acknowledge);
            }
            ClientFact::SendUnknown { partition, .. }
            | ClientFact::SendFailed { partition, .. } => {
                self.update(event, *partition, Queue::fail);
            }
            // The record was never queued (`max.block.ms`), so no response is pending. The time
            // that the producer spent blocked still counts.
            ClientFact::SendRefused { .. } => {
                let total = &mut self.producers.entry(event.process).or_default().total;
                total.waiting_since.get_or_insert(event.at);
                total.failed_at = event.at;
            }
            _ => {}
        }
    }

    fn update(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        change: impl Fn(&mut Queue, Instant),
    ) -> &mut ProducerWaits {
        let producer = self.producers.entry(event.process).or_default();
        change(&mut producer.total, event.at);
        if !self.deleted.contains(&partition.topic) {
            change(producer.partitions.entry(partition).or_default(), event.at);
        }
        producer
    }

    /// Ends the waits for a deleted topic. A recreated topic with the same name has another ID.
    pub(super) fn delete(&mut self, topic: TopicId, at: Instant) {
        self.deleted.insert(topic);
        let queues = self.producers.values_mut().flat_map(|producer| &mut producer.partitions);
        for (_, queue) in queues.filter(|(partition, _)| partition.topic == topic) {
            queue.end(at);
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId, at: Instant) {
        if let Some(producer) = self.producers.get_mut(&process) {
            for queue in producer.partitions.values_mut().chain([&mut producer.total]) {
                queue.end(at);
            }
        }
    }
}
