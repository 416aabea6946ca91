//! Decides which attempts of a real client belong to one record, which its content identifies. This
//! module stores each record's send count, its position in the send order, and the connections that
//! carried it.
//!
//! A retry arrives as a new request. The Java client and librdkafka keep the record's timestamp on
//! a retry, but kafkajs, kafka-go and sarama assign a new timestamp. After a failed attempt,
//! identical content from the same client therefore counts as a retry of the same record.
//!
//! Invariant: if the evidence is ambiguous, two sends count as two records. If an application sends
//! identical content again after a successful send, the repetition is assumed to be deliberate.
//! After a deliberate repetition, a record with the same content counts as a retry only if its
//! timestamp matches too.

use std::sync::Arc;

use super::queue_times::QueueTimes;
use super::{EventTime, Logs, Span};
use tribunal_model::event::{ApiKey, ClientFact, ConnectionNumber, Event, NetworkFact, SentRecord};
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, Step, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Instant, Timestamp};

#[derive(Clone, Debug, Default)]
pub struct Attempts {
    contents: SortedMap<(TopicId, Digest), SentContent>,
    /// The counter that numbers records in the order in which they were sent.
    count: u64,
    /// The failed attempts, which the producer may retry.
    failed_attempts: SortedMap<RetryIdentity, Vec<Attempt>>,
    /// The content and the arrival index of the send that was last acknowledged with each offset.
    acknowledged: SortedMap<(TopicPartition, Offset), (Digest, usize)>,
    queued: QueueTimes,
    pending: SortedMap<(ProcessId, SendId), Attempt>,
    /// The applications that have used a transaction.
    transactional: SortedSet<ProcessId>,
    /// Links each connection to an earlier connection from the same producer, if one is known.
    earlier: SortedMap<ConnectionNumber, ConnectionNumber>,
}

/// All records with identical content in one topic.
#[derive(Clone, Debug)]
pub struct SentContent {
    pub record: Arc<SentRecord>,
    arrivals: Vec<SendPosition>,
    /// The sender, timestamp and position in the send order of each send that counted as a retry
    /// although its timestamp was new.
    assumed_retries: Vec<(ProcessId, Timestamp, u64)>,
    /// The number of sends, assuming that a retry can have a new timestamp.
    send_count: usize,
    /// The number of distinct sends, assuming that a retried record keeps its original timestamp.
    send_count_by_timestamp: usize,
    is_intentional_duplicate: bool,
    last_step: Step,
}

/// A record's position in the send order, and the connection over which the record first arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SendPosition {
    partition: TopicPartition,
    number: u64,
    connection: ConnectionNumber,
}

/// The properties that a record shares with its retry. The partition is not included, because a
/// record without a key may be retried on another partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RetryIdentity {
    producer: ProcessId,
    topic: TopicId,
    digest: Digest,
}

/// An attempt to send a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Attempt {
    /// The step of the record's first attempt, and the time since which the record has waited.
    first: EventTime,
    sender: RetryIdentity,
    timestamp: Timestamp,
    /// The index in [`SentContent::arrivals`].
    arrival: usize,
}

impl Attempts {
    /// Follows an attempt. For a new one, returns [`TrackedSend::first_attempt`].
    ///
    /// [`TrackedSend::first_attempt`]: super::TrackedSend::first_attempt
    pub(super) fn observe(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        connection: ConnectionNumber,
        logs: &Logs,
    ) -> Option<EventTime> {
        let producer = event.process;
        match fact {
            ClientFact::SendInvoked { partition, send, record, .. } => {
                let leaderless =
                    logs.partition(*partition).map(|log| log.longest_leaderless(event.at));
                let destination = (*partition, leaderless.unwrap_or_default());
                let attempt =
                    self.begin((producer, event.at, event.step), destination, record, connection);
                self.pending.insert((producer, *send), attempt);
                return Some(attempt.first);
            }
            ClientFact::SendAcknowledged { partition, send, offset, .. } => {
                let attempt = self.pending.remove(&(producer, *send))?;
                self.acknowledge(attempt, *partition, (*offset)?);
            }
            ClientFact::SendUnknown { send, .. } | ClientFact::SendFailed { send, .. } => {
                let attempt = self.pending.remove(&(producer, *send))?;
                self.fail_attempt(attempt);
            }
            _ => {}
        }
        None
    }

    /// Follows the requests with which an application ends a transaction. The failed sends of that
    /// transaction are never retried. If the application sends their content again, it is repeating
    /// the aborted work, possibly in another order.
    pub(super) fn observe_request(&mut self, process: ProcessId, fact: &NetworkFact) {
        let NetworkFact::MessageSent { message, .. } = fact else { return };
        match message.api {
            ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::TxnOffsetCommit => {
                self.transactional.insert(process);
            }
            ApiKey::EndTxn => self.forget_failed_attempts(process),
            // An idempotent producer also sends this request, but its earlier records may still be
            // stored.
            ApiKey::InitProducerId if self.transactional.contains(&process) => {
                self.forget_failed_attempts(process);
            }
            _ => {}
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        self.pending.retain(|(producer, _), _| *producer != process);
        self.forget_failed_attempts(process);
    }

    /// Sets how far the clock of the application's host is ahead of the simulated clock.
    pub(super) fn set_clock(&mut self, offset_us: i64) {
        self.queued.set_clock(offset_us);
    }

    /// Tracks an application's attempt to send a record, whether it is the first attempt or a
    /// retry. See [`QueueTimes::send`] for the meaning of `leaderless`.
    fn begin(
        &mut self,
        (producer, at, step): (ProcessId, Instant, Step),
        (partition, leaderless): (TopicPartition, Span),
        record: &Arc<SentRecord>,
        connection: ConnectionNumber,
    ) -> Attempt {
        let sender = RetryIdentity { producer, topic: partition.topic, digest: record.digest };
        let content = self
            .contents
            .entry((partition.topic, record.digest))
            .or_insert_with(|| SentContent::new(record));
        content.last_step = step;
        let failed_attempts = self.failed_attempts.entry(sender).or_default();
        let at_same_time = |attempt: &Attempt| attempt.timestamp == record.timestamp;
        let same_timestamp = failed_attempts.iter().position(at_same_time);
        let retried = same_timestamp.or_else(|| {
            (!content.is_intentional_duplicate && !failed_attempts.is_empty()).then_some(0)
        });
        let retried = retried.map(|index| failed_attempts.remove(index));
        content.send_count += usize::from(retried.is_none());
        content.send_count_by_timestamp += usize::from(same_timestamp.is_none());
        content.is_intentional_duplicate |= retried.is_none() && content.send_count > 1;
        let before = retried.map(|attempt| attempt.arrival).filter(|index| {
            content.arrivals.get(*index).is_some_and(|arrival| arrival.partition == partition)
        });
        let index = before.unwrap_or(content.arrivals.len());
        let first = if let Some(arrival) = content.arrivals.get(index) {
            content.assumed_retries.extend(same_timestamp.is_none().then_some((
                producer,
                record.timestamp,
                self.count,
            )));
            arrival.connection
        } else {
            // If an assumed retry turns out to be a second record, that record keeps the position
            // of its first attempt.
            let assumed = content
                .assumed_retries
                .iter()
                .position(|(by, at, _)| (*by, *at) == (producer, record.timestamp));
            let number =
                assumed.map_or(self.count, |index| content.assumed_retries.remove(index).2);
            content.arrivals.push(SendPosition { partition, number, connection });
            connection
        };
        self.count += 1;
        // Several producers may share a `client.id`. When a record from one connection is retried
        // on another, both connections must belong to the same producer.
        let (first, connection) = (self.first_connection(first), self.first_connection(connection));
        if first != connection {
            self.earlier.insert(first.max(connection), first.min(connection));
        }
        let first = retried.map(|attempt| attempt.first).unwrap_or_else(|| {
            let queued =
                self.queued.send(producer, partition.topic, record.timestamp, at, leaderless);
            EventTime { step, at: Instant(at.0.saturating_sub(queued.0)) }
        });
        Attempt { first, sender, timestamp: record.timestamp, arrival: index }
    }

    /// Notes the offset with which an attempt was acknowledged.
    fn acknowledge(&mut self, attempt: Attempt, partition: TopicPartition, offset: Offset) {
        self.acknowledged.insert((partition, offset), (attempt.sender.digest, attempt.arrival));
    }

    /// Notes that an attempt was rejected or will never receive a response.
    fn fail_attempt(&mut self, attempt: Attempt) {
        self.failed_attempts.entry(attempt.sender).or_default().push(attempt);
    }

    /// Notes that a process or its transaction has ended. If the process sends the same content
    /// again, that send is not a retry.
    fn forget_failed_attempts(&mut self, process: ProcessId) {
        self.failed_attempts.retain(|sender, _| sender.producer != process);
    }

    /// Returns the topic and the digest of each distinct record that was sent.
    pub fn contents(&self) -> impl Iterator<Item = (TopicId, Digest)> {
        self.contents.keys().copied()
    }

    pub fn get(&self, topic: TopicId, digest: Digest) -> Option<&SentContent> {
        self.contents.get(&(topic, digest))
    }

    /// Returns the first connection of the producer that owns `connection`.
    fn first_connection(&self, mut connection: ConnectionNumber) -> ConnectionNumber {
        while let Some(earlier) = self.earlier.get(&connection) {
            connection = *earlier;
        }
        connection
    }

    /// Returns the offsets of the reordered records. A reordered record is stored after a later
    /// send from the same producer. `stored` yields the partition's records in offset order.
    pub fn reordered(
        &self,
        partition: TopicPartition,
        stored: impl Iterator<Item = (Offset, Digest)>,
    ) -> Vec<Offset> {
        let mut latest: SortedMap<ConnectionNumber, u64> = SortedMap::new();
        let mut waiting: SortedMap<Digest, Vec<(u64, ConnectionNumber)>> = SortedMap::new();
        let mut reordered = Vec::new();
        for (offset, digest) in stored {
            let Some(sent) = self.get(partition.topic, digest) else { continue };
            let arrivals = || {
                let in_partition =
                    sent.arrivals.iter().filter(|arrival| arrival.partition == partition);
                in_partition
                    .map(|arrival| (arrival.number, self.first_connection(arrival.connection)))
                    .collect()
            };
            let waiting = waiting.entry(digest).or_insert_with(arrivals);
            // After a rebalance, two producers may send the same content. Only the acknowledgment
            // shows whose record this is.
            let acknowledged = self
                .acknowledged
                .get(&(partition, offset))
                .filter(|(acknowledged, _)| *acknowledged == digest);
            let owner = acknowledged
                .and_then(|(_, index)| sent.arrivals.get(*index))
                .map(|it| self.first_connection(it.connection));
            let only_sender = || {
                waiting
                    .first()
                    .map(|(_, first)| *first)
                    .filter(|first| waiting.iter().all(|(_, it)| it == first))
            };
            let Some(producer) = owner.or_else(only_sender) else { continue };
            // The identical records of one producer are indistinguishable, so assume that this
            // record is the earliest copy that is consistent with the send order.
            let is_later =
                |number: &u64| latest.get(&producer).is_none_or(|latest| latest < number);
            if let Some(index) =
                waiting.iter().position(|(number, sender)| *sender == producer && is_later(number))
            {
                latest.insert(producer, waiting.remove(index).0);
            } else if let Some(index) = waiting.iter().position(|(_, sender)| *sender == producer) {
                waiting.remove(index);
                reordered.push(offset);
            }
        }
        reordered
    }
}

impl SentContent {
    fn new(record: &Arc<SentRecord>) -> Self {
        Self {
            record: Arc::clone(record),
            arrivals: Vec::new(),
            assumed_retries: Vec::new(),
            send_count: 0,
            send_count_by_timestamp: 0,
            is_intentional_duplicate: false,
            last_step: Step(0),
        }
    }

    /// Returns the step of the latest attempt to send this content.
    pub fn last_step(&self) -> Step {
        self.last_step
    }

    /// Returns how many times the application sent this content, excluding the producer's retries.
    pub fn send_count(&self) -> usize {
        if self.is_intentional_duplicate { self.send_count_by_timestamp } else { self.send_count }
    }

    /// Returns the record's key, if any. An empty key counts as no key, because librdkafka sends an
    /// empty key for a keyless record and its partitioner treats both alike.
    pub fn key(&self) -> Option<&[u8]> {
        self.record.key.as_deref().filter(|key| !key.is_empty())
    }

    /// Returns the bytes that identify the record, which are its key or, if it has no key, its
    /// value.
    pub fn name(&self) -> &[u8] {
        self.key().or(self.record.value.as_deref()).unwrap_or_default()
    }

    /// Returns the position in the send order of the first record with this content.
    pub fn number(&self) -> u64 {
        self.arrivals.first().map(|arrival| arrival.number).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_model::ids::PartitionIndex;

    use super::*;

    const TOPIC: TopicId = TopicId(1);

    fn partition(index: u32) -> TopicPartition {
        TopicPartition { topic: TOPIC, partition: PartitionIndex(index) }
    }

    fn record(content: u64, at: i64) -> Arc<SentRecord> {
        Arc::new(SentRecord {
            key: None,
            value: None,
            timestamp: Timestamp(at),
            digest: Digest(content),
        })
    }

    /// Builds a history from tuples of content, timestamp, connection and whether the send was
    /// acknowledged.
    fn build_history(sends: &[(u64, i64, u32, bool)]) -> Attempts {
        let mut history = Attempts::default();
        for (second, (content, at, connection, is_acknowledged)) in (0..).zip(sends) {
            let sender = (ProcessId::Client(1), Instant(second * 1_000_000), Step(0));
            let attempt = history.begin(
                sender,
                (partition(0), Span::default()),
                &record(*content, *at),
                ConnectionNumber(*connection),
            );
            if !is_acknowledged {
                history.fail_attempt(attempt);
            }
        }
        history
    }

    fn reordered_count(sends: &Attempts, stored: &[u64]) -> u64 {
        sends
            .reordered(partition(0), (0..).map(Offset).zip(stored.iter().copied().map(Digest)))
            .len() as u64
    }

    fn send_count(sends: &Attempts, content: u64) -> Option<usize> {
        sends.get(TOPIC, Digest(content)).map(SentContent::send_count)
    }

    #[test]
    fn retry_after_later_record_is_reordered() {
        // The first record is rejected, and the producer resends it to another broker.
        let sends = build_history(&[(1, 10, 1, false), (2, 20, 1, true), (1, 10, 2, true)]);
        assert_eq!(reordered_count(&sends, &[1, 2]), 0);
        assert_eq!(reordered_count(&sends, &[2, 1]), 1);
        assert_eq!(send_count(&sends, 1), Some(1));
    }

    #[test]
    fn retry_with_new_timestamp_is_same_record() {
        let sends = build_history(&[(1, 10, 1, false), (2, 20, 1, true), (1, 30, 1, true)]);
        assert_eq!((send_count(&sends, 1), reordered_count(&sends, &[2, 1])), (Some(1), 1));
    }

    #[test]
    fn send_latency_spans_retries_across_partitions() {
        let mut history = build_history(&[(1, 10, 1, false)]);
        let sender = (ProcessId::Client(1), Instant(5_000_000), Step(0));
        let attempt = history.begin(
            sender,
            (partition(3), Span::default()),
            &record(1, 60),
            ConnectionNumber(2),
        );
        assert_eq!((attempt.first.at, send_count(&history, 1)), (Instant(0), Some(1)));
    }

    #[test]
    fn order_is_not_checked_across_producers() {
        let two_producers = build_history(&[(1, 10, 1, true), (2, 20, 2, true)]);
        assert_eq!(reordered_count(&two_producers, &[2, 1]), 0);
    }

    #[test]
    fn second_record_that_looked_like_a_retry_keeps_its_position() {
        let failed = [(1, 10, 1, false), (1, 20, 1, false), (2, 30, 1, false)];
        let count = |retries: [(u64, i64, u32, bool); 3]| {
            reordered_count(&build_history(&[failed, retries].concat()), &[1, 1, 2])
        };
        assert_eq!(count([(1, 10, 1, true), (1, 20, 1, true), (2, 30, 1, true)]), 0);
        assert_eq!(count([(1, 10, 1, true), (1, 40, 1, true), (2, 30, 1, true)]), 1);
    }

    #[test]
    fn acknowledgments_tell_apart_identical_records_of_two_producers() {
        // Each send has its content, its producer and its offset.
        let count = |sends: &[(u64, u32, u64)], stored: &[u64]| {
            let mut history = Attempts::default();
            for (at, (content, producer, offset)) in (0..).zip(sends) {
                let (sender, record) =
                    ((ProcessId::Client(1), Instant(0), Step(0)), record(*content, at));
                let attempt = history.begin(
                    sender,
                    (partition(0), Span::default()),
                    &record,
                    ConnectionNumber(*producer),
                );
                history.acknowledge(attempt, partition(0), Offset(*offset));
            }
            reordered_count(&history, stored)
        };
        assert_eq!(count(&[(1, 1, 1), (2, 1, 2), (2, 2, 0)], &[2, 1, 2]), 0);
        assert_eq!(count(&[(1, 1, 1), (2, 1, 0), (2, 2, 2)], &[2, 1, 2]), 1);
    }

    #[test]
    fn counts_intentional_duplicates_as_sends() {
        // In the first case, the application sends the same content twice within a millisecond. In
        // the second case, one of the application's periodic sends fails, so the next send may or
        // may not be a retry.
        assert_eq!(send_count(&build_history(&[(1, 10, 1, true), (1, 10, 1, true)]), 1), Some(2));
        assert_eq!(
            send_count(
                &build_history(&[
                    (1, 10, 1, true),
                    (1, 20, 1, false),
                    (1, 30, 1, true),
                    (1, 40, 1, true)
                ]),
                1
            ),
            Some(4)
        );
        // An identical timestamp identifies the retry.
        assert_eq!(
            send_count(
                &build_history(&[
                    (1, 10, 1, true),
                    (1, 20, 1, false),
                    (1, 20, 1, true),
                    (1, 40, 1, true)
                ]),
                1
            ),
            Some(3)
        );
    }
}
