//! A producer batch, which collects records for one partition and tracks their delivery attempts.
//!
//! Invariant: every attempt sends the same bytes for a closed batch. Once `may_be_appended` is true
//! it stays true, because a later error does not prove that an earlier attempt failed to append the
//! batch.
//!
//! Source: Kafka's `ProducerBatch`.

use bytes::Bytes;

use super::queue_id::QueueId;
use tribunal_model::context::NewRecord;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{Acks, ProducerFacts};
use tribunal_model::ids::{Digest, LeaderEpoch, SendId, TopicPartition};
use tribunal_model::record::{BatchBuilder, RecordBatch, stamp_producer};
use tribunal_model::time::{CausalContext, Duration, Instant, Timestamp};

/// Identifies a batch. Keys sort by creation time, which is also the order in which batches expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BatchKey {
    /// The time at which the batch's first record was added.
    pub(super) created: Instant,
    /// A counter that distinguishes batches created at the same instant.
    pub(super) number: u32,
}

/// The data needed to report the outcome of a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchedSend {
    pub(super) send: SendId,
    /// The digest of the record's key and value.
    pub(super) digest: Digest,
}

/// A record that has been assigned a partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct PartitionedRecord<'a> {
    pub(super) queue: QueueId,
    pub(super) partition: TopicPartition,
    pub(super) sent: BatchedSend,
    /// The record's CreateTime timestamp.
    pub(super) timestamp: Timestamp,
    pub(super) record: &'a NewRecord,
}

#[derive(Clone, Debug)]
enum BatchContent {
    Open(BatchBuilder),
    Closed(Bytes),
}

/// A batch of records that is either open for appends or closed.
#[derive(Clone, Debug)]
pub(super) struct ProducerBatch {
    pub(super) queue: QueueId,
    pub(super) partition: TopicPartition,
    /// The `send` calls that produced the batch's records, in append order.
    pub(super) sends: Vec<BatchedSend>,
    /// The number of bytes of `buffer.memory` that the batch occupies.
    pub(super) reserved: u64,
    pub(super) attempts: u32,
    /// The earliest time at which the batch may be retried.
    pub(super) retry_at: Option<Instant>,
    /// The sum of the wall clock jumps since the batch was created, in microseconds.
    pub(super) jumped_us: i64,
    /// The error from the last attempt.
    pub(super) last_error: Option<ErrorCode>,
    /// The leader epoch in the producer's metadata at the time of the last attempt.
    pub(super) last_attempt_epoch: Option<LeaderEpoch>,
    /// Whether this batch was split from a batch that was too large for the topic.
    pub(super) is_split: bool,
    pub(super) is_in_flight: bool,
    /// The batch's producer ID, epoch and base sequence, which an idempotent producer sets when it
    /// first sends the batch.
    pub(super) producer: Option<ProducerFacts>,
    /// Whether the batch belongs to the producer's transaction.
    pub(super) is_transactional: bool,
    /// Whether the batch's sequence numbers have changed since it was last sent.
    pub(super) is_renumbered: bool,
    /// Whether any attempt may have appended the batch to the log.
    pub(super) may_be_appended: bool,
    /// The event that the trace records as the cause of the next delivery attempt. For the first
    /// attempt, the cause is the SendInvoked event of the batch's first record. For a retry, the
    /// cause is the response that triggered the retry.
    pub(super) causal_context: CausalContext,
    content: BatchContent,
}

impl ProducerBatch {
    /// Returns the monotonic time at which the batch has the given age according to the wall clock.
    pub(super) fn time_at_age(&self, key: BatchKey, age: Duration) -> Instant {
        Instant(key.created.plus(age).0.saturating_add_signed(self.jumped_us.saturating_neg()))
    }

    pub(super) fn open(
        destination: (QueueId, TopicPartition),
        first_timestamp: Timestamp,
        reserved: u64,
    ) -> Self {
        Self::with_content(
            destination,
            BatchContent::Open(BatchBuilder::new(first_timestamp)),
            reserved,
            CausalContext::NONE,
        )
    }

    fn with_content(
        (queue, partition): (QueueId, TopicPartition),
        content: BatchContent,
        reserved: u64,
        causal_context: CausalContext,
    ) -> Self {
        Self {
            queue,
            partition,
            sends: Vec::new(),
            reserved,
            attempts: 0,
            retry_at: None,
            jumped_us: 0,
            last_error: None,
            last_attempt_epoch: None,
            is_split: false,
            is_in_flight: false,
            producer: None,
            is_transactional: false,
            is_renumbered: false,
            may_be_appended: false,
            causal_context,
            content,
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        matches!(self.content, BatchContent::Closed(_))
    }

    /// Returns the size of the batch in bytes.
    pub(super) fn size(&self) -> u64 {
        match &self.content {
            BatchContent::Open(builder) => builder.estimated_size() as u64,
            BatchContent::Closed(bytes) => bytes.len() as u64,
        }
    }

    /// Returns whether the record can be added without the batch exceeding `limit` bytes. The first
    /// record always fits. If the topic has been deleted and recreated, a batch for the old topic
    /// accepts no records for the new topic.
    pub(super) fn has_room(&self, partitioned: &PartitionedRecord<'_>, limit: u64) -> bool {
        if self.partition != partitioned.partition {
            return false;
        }
        match &self.content {
            BatchContent::Open(_) if self.sends.is_empty() => true,
            BatchContent::Open(builder) => {
                size_with(builder, partitioned.timestamp, partitioned.record) <= limit
            }
            BatchContent::Closed(_) => false,
        }
    }

    /// Like [`ProducerBatch::has_room`], but for a record that has not been assigned a partition
    /// yet.
    pub(super) fn fits(&self, record: &NewRecord, timestamp: Timestamp, limit: u64) -> bool {
        match &self.content {
            BatchContent::Open(builder) => size_with(builder, timestamp, record) <= limit,
            BatchContent::Closed(_) => false,
        }
    }

    /// Appends a record and returns the number of bytes added.
    ///
    /// # Panics
    ///
    /// Panics if the batch is closed, so callers must check [`ProducerBatch::has_room`] first.
    pub(super) fn append(&mut self, partitioned: &PartitionedRecord<'_>) -> u64 {
        assert!(self.partition == partitioned.partition, "a batch has records of one partition");
        assert!(!self.is_in_flight, "a batch must not grow while it is in flight");
        let before = self.size();
        let BatchContent::Open(builder) = &mut self.content else {
            unreachable!("cannot append to a closed batch")
        };
        let record = partitioned.record;
        builder.append(
            partitioned.timestamp,
            record.key.as_deref(),
            record.value.as_deref(),
            &record.headers,
        );
        self.sends.push(partitioned.sent);
        self.size() - before
    }

    /// Closes the batch if it is open, and returns its bytes.
    pub(super) fn close(&mut self) -> Bytes {
        let placeholder = BatchContent::Closed(Bytes::new());
        let bytes = match std::mem::replace(&mut self.content, placeholder) {
            BatchContent::Open(builder) => builder.build(),
            BatchContent::Closed(bytes) => bytes,
        };
        self.content = BatchContent::Closed(bytes.clone());
        assert!(!self.sends.is_empty(), "a batch has at least one record");
        bytes
    }

    /// Closes the batch and sets its producer ID, epoch and base sequence.
    pub(super) fn set_producer(&mut self, producer: ProducerFacts) {
        let bytes = self.close();
        self.content =
            BatchContent::Closed(stamp_producer(&bytes, producer, self.is_transactional));
        self.producer = Some(producer);
    }

    pub(super) fn record_count(&self) -> u32 {
        u32::try_from(self.sends.len()).expect("a batch has fewer than 2^32 records")
    }

    /// Stores the error from an attempt, and notes whether the batch may have been appended despite
    /// the error.
    pub(super) fn record_error(&mut self, code: ErrorCode, acks: Acks) {
        self.last_error = Some(code);
        self.may_be_appended |= !proves_not_appended(code, acks);
    }

    /// Marks the batch as possibly appended, because the response to its Produce request will never
    /// arrive.
    pub(super) fn mark_response_lost(&mut self, code: ErrorCode) {
        self.last_error = Some(code);
        self.may_be_appended = true;
    }

    /// Splits a batch that was too large for the topic, preserving the record order. Each new batch
    /// has at most `limit` bytes or contains a single record. Returns an error only if the batch
    /// cannot be decoded.
    pub(super) fn split(mut self, limit: u64) -> Result<Vec<Self>, StorageError> {
        let decoded = RecordBatch::decode(self.close())?;
        assert_eq!(
            decoded.records.len(),
            self.sends.len(),
            "each record in a batch has a matching send"
        );
        let records = decoded.records.into_iter().map(|decoded_record| {
            let headers = decoded_record
                .headers
                .into_iter()
                .map(|(key, value)| (String::from_utf8_lossy(&key).into_owned(), value));
            let headers = headers.collect();
            let timestamp = Some(decoded_record.timestamp);
            (
                decoded_record.timestamp,
                NewRecord {
                    key: decoded_record.key,
                    value: decoded_record.value,
                    headers,
                    partition: None,
                    timestamp,
                },
            )
        });
        let records: Vec<(Timestamp, NewRecord)> = records.collect();
        // When a batch is split again, the size limit never drops below the size of the largest
        // record. Smaller records can therefore still share a batch if their combined size is
        // within that limit.
        let single_record_size =
            |(at, record): &(Timestamp, NewRecord)| size_with(&BatchBuilder::new(*at), *at, record);
        let largest = if self.is_split {
            records.iter().map(single_record_size).max().unwrap_or(0)
        } else {
            0
        };
        let limit = limit.max(largest);
        let record_count = records.len();
        let mut parts: Vec<Self> = Vec::new();
        for ((timestamp, record), sent) in records.into_iter().zip(std::mem::take(&mut self.sends))
        {
            let partitioned = PartitionedRecord {
                queue: self.queue,
                partition: self.partition,
                sent,
                timestamp,
                record: &record,
            };
            if let Some(part) = parts.last_mut().filter(|part| part.has_room(&partitioned, limit)) {
                part.append(&partitioned);
                continue;
            }
            let mut part = Self::open((self.queue, self.partition), timestamp, 0);
            // If the broker may have appended the original batch, mark each split batch as possibly
            // appended too.
            (part.causal_context, part.may_be_appended, part.last_error) =
                (self.causal_context, self.may_be_appended, self.last_error);
            part.is_split = true;
            part.append(&partitioned);
            parts.push(part);
        }
        // The split batches reuse the sequence numbers of the original batch, so that the broker
        // cannot store a record twice.
        let mut producer = self.producer;
        for part in &mut parts {
            part.close();
            part.is_transactional = self.is_transactional;
            if let Some(producer) = &mut producer {
                part.set_producer(*producer);
                producer.base_sequence = producer.base_sequence.plus(part.record_count());
            }
        }
        assert!(
            parts.iter().map(|part| part.sends.len()).sum::<usize>() == record_count,
            "a split must keep every record"
        );
        Ok(parts)
    }
}

fn size_with(builder: &BatchBuilder, timestamp: Timestamp, record: &NewRecord) -> u64 {
    builder.size_with(timestamp, record.key.as_deref(), record.value.as_deref(), &record.headers)
        as u64
}

/// Returns whether an error proves that the attempt did not append the batch.
///
/// With `acks=all`, a "not leader" error does not prove that the append failed. A broker can append
/// a batch and then lose leadership while it waits for the ISR. The producer then receives the same
/// error as it would from a broker that was never the leader.
fn proves_not_appended(code: ErrorCode, acks: Acks) -> bool {
    let is_rejection = matches!(
        code,
        ErrorCode::MessageTooLarge
            | ErrorCode::CorruptMessage
            | ErrorCode::InvalidTimestamp
            | ErrorCode::InvalidRequiredAcks
            | ErrorCode::InvalidRecord
            | ErrorCode::InvalidRequest
            | ErrorCode::UnsupportedCompressionType
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::InvalidProducerEpoch
    );
    let is_missing_partition = matches!(
        code,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::LeaderNotAvailable
    );
    // Any other error is inconclusive, including errors that a broker should never return for a
    // Produce request.
    is_rejection || (is_missing_partition && acks != Acks::All)
}

/// Returns an upper bound on a record's size in a batch, which is the size of its fields plus 21
/// bytes for varints and attributes.
pub(super) fn record_size_bound(record: &NewRecord) -> u64 {
    const RECORD_OVERHEAD: u64 = 21;
    const LENGTH_PREFIX: u64 = 5;
    let field = |bytes: &Option<Bytes>| {
        LENGTH_PREFIX + bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)
    };
    let headers: u64 = record
        .headers
        .iter()
        .map(|(key, value)| LENGTH_PREFIX + key.len() as u64 + field(value))
        .sum();
    RECORD_OVERHEAD + field(&record.key) + field(&record.value) + headers
}
