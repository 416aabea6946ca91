//! Transaction markers and the last stable offset.
//!
//! A transaction ends when the leader appends a commit or abort marker at the request of the
//! transaction coordinator. A `read_committed` consumer may read only up to the last stable offset,
//! which is the first offset of the earliest undecided transaction. Each fetch response also lists
//! the aborted transactions, so that the consumer can skip their records.
//!
//! ```text
//!   offset    10     11     12     13      14           15
//!             a(7)   b(8)   c      d(7)    abort 7      e(8)
//!                    ▲ the last stable offset: the transaction of producer 8 is still open
//! ```
//!
//! Invariant: every transaction below the last stable offset has ended, and its marker is below the
//! high watermark.
//!
//! Source: Kafka's `ProducerAppendInfo.appendEndTxnMarker`, `UnifiedLog.lastStableOffset`,
//! `collectAbortedTransactions`; KIP-98.
//!
//! Kafka differs: Kafka stores aborted transactions in an index file for each segment, whereas this
//! implementation derives them from the markers in the log.

use std::sync::Arc;

use super::fence::storage_error;
use super::partition_log::{Appended, PartitionLog};
use super::producers::{BatchMetadata, ProducerEntry};
use tribunal_model::config::TimestampType;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::LogFact;
use tribunal_model::ids::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdentity, Sequence,
};
use tribunal_model::protocol::DescribedProducer;
use tribunal_model::record::control::ControlRecord;
use tribunal_model::record::{BatchHeader, Stamp, facts_of, stamp};

/// The coordinator's decision to commit or abort a producer's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionEnd {
    pub producer: ProducerIdentity,
    pub is_commit: bool,
    /// The leader epoch of the coordinator's partition, which is used to fence older coordinators.
    pub coordinator_epoch: i32,
    /// Whether the marker must have a newer producer epoch than its transaction
    /// (`transaction.version` 2). If this flag is set, a marker with the same epoch as the open
    /// transaction is a stale duplicate.
    pub is_epoch_newer: bool,
}

impl PartitionLog {
    /// Returns the first offset of the producer's open transaction, or `None` if the producer has
    /// no open transaction in this epoch.
    #[must_use]
    pub fn open_transaction(&self, producer: ProducerIdentity) -> Option<Offset> {
        self.producers.state(producer.id).filter(|state| state.epoch == producer.epoch)?.open_since
    }

    /// Returns whether the log has a batch that determines the producer's next sequence number.
    #[must_use]
    pub fn has_sequence_of(&self, producer: ProducerId) -> bool {
        self.producers.state(producer).is_some_and(|state| !state.batches.is_empty())
    }

    /// Returns whether one of the producer's retained batches starts at `sequence`.
    pub(crate) fn has_batch(&self, producer: ProducerIdentity, sequence: Sequence) -> bool {
        let state = self.producers.state(producer.id).filter(|state| state.epoch == producer.epoch);
        state.is_some_and(|state| state.batches.iter().any(|batch| batch.first == Some(sequence)))
    }

    /// Returns the offset of the producer's latest marker. If this offset changes between two
    /// calls, one of the producer's transactions has ended in the meantime.
    #[must_use]
    pub fn last_marker(&self, producer: ProducerId) -> Option<Offset> {
        self.producers.state(producer)?.last_marker
    }

    /// Returns the epoch of the producer's last batch or marker.
    #[must_use]
    pub fn epoch_of(&self, producer: ProducerId) -> Option<ProducerEpoch> {
        self.producers.state(producer).map(|state| state.epoch)
    }

    /// Describes the known producers for a DescribeProducers response.
    #[must_use]
    pub fn describe_producers(&self) -> Vec<DescribedProducer> {
        let describe = |(id, state): (&ProducerId, &ProducerEntry)| DescribedProducer {
            producer: ProducerIdentity { id: *id, epoch: state.epoch },
            last_sequence: state
                .batches
                .back()
                .and_then(BatchMetadata::next_sequence)
                .map(Sequence::previous),
            last_timestamp: state.timestamp,
            coordinator_epoch: state.coordinator_epoch,
            open_since: state.open_since,
        };
        self.producers.states().iter().map(describe).collect()
    }

    /// Ends a producer's transaction by appending a marker as the leader of `epoch`.
    ///
    /// Returns `INVALID_PRODUCER_EPOCH` if the producer epoch is stale,
    /// `TRANSACTION_COORDINATOR_FENCED` if the coordinator epoch is stale, and
    /// `KAFKA_STORAGE_ERROR` if the disk fails.
    pub fn append_marker(
        &mut self,
        end: TransactionEnd,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<Appended, ErrorCode> {
        let (partition, first) = (
            self.partition(),
            self.producers.state(end.producer.id).and_then(|state| state.open_since),
        );
        if let Some(state) = self.producers.state(end.producer.id) {
            // Reject a late duplicate of a marker, which could otherwise end the producer's next
            // transaction because both have the same epoch (KIP-1228).
            if end.producer.epoch < state.epoch
                || (end.is_epoch_newer && end.producer.epoch == state.epoch && first.is_some())
            {
                return Err(ErrorCode::InvalidProducerEpoch);
            }
            if end.coordinator_epoch < state.coordinator_epoch {
                return Err(ErrorCode::TransactionCoordinatorFenced);
            }
        }
        let (base, now) = (self.end_offset(), cx.wall());
        let batch = ControlRecord::marker(end.is_commit, end.coordinator_epoch, end.producer, now);
        let header = BatchHeader::parse(&batch).expect("a newly built marker is a valid batch");
        let fields = Stamp {
            base_offset: base,
            leader_epoch: epoch,
            timestamp_type: TimestampType::CreateTime,
            max_timestamp: now,
        };
        let (header, bytes) = stamp(&header, &batch, fields);
        let facts =
            Arc::new(facts_of(&header, &bytes).expect("a newly built marker is a valid batch"));

        let (ProducerIdentity { id, epoch }, is_committed) = (end.producer, end.is_commit);
        let ended = LogFact::TransactionEnded {
            partition,
            producer: id,
            epoch,
            first,
            marker: base,
            is_committed,
        };
        let appended = LogFact::RecordsAppended { partition, batch: facts };
        self.write(&header, bytes, (appended, Some(ended)), cx).map_err(storage_error)?;
        assert!(self.epoch_of(id) == Some(epoch), "a marker must set the producer's epoch");
        assert!(self.open_transaction(end.producer).is_none(), "a marker must end the transaction");
        assert!(
            first.is_none_or(|first| self.producers.is_aborted(id, first) != is_committed),
            "a transaction must have the result of its marker"
        );
        // Source: `UnifiedLog.append`.
        self.flush_if_due(cx).map_err(storage_error)?;
        Ok(Appended { base, last: base, log_append_time: None, is_repeated: false })
    }

    /// Returns the offset (exclusive) up to which `read_committed` consumers may read.
    #[must_use]
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let first = self.producers.first_unstable(high_watermark).unwrap_or(high_watermark);
        // Retention may have deleted the first records of an open transaction
        // (`UnifiedLog.maybeIncrementFirstUnstableOffset`). If the last stable offset could be
        // below the log start offset, a consumer might repeatedly reset its position to an
        // out-of-range offset.
        first.max(self.start_offset()).min(high_watermark)
    }

    /// Returns whether a batch belongs to an aborted transaction.
    pub(super) fn is_aborted(&self, header: &BatchHeader) -> bool {
        let producer = header.producer_id.filter(|_| header.attributes.is_transactional());
        producer.is_some_and(|producer| self.producers.is_aborted(producer, header.base_offset))
    }

    /// Returns the producer ID and first offset of each aborted transaction that overlaps the
    /// offset range `from..to`.
    #[must_use]
    pub fn aborted_transactions(&self, from: Offset, to: Offset) -> Vec<(ProducerId, Offset)> {
        self.producers.aborted(from, to)
    }
}

impl PartitionLog {
    /// Returns the first offset and the producer of the oldest transaction without a marker.
    pub(crate) fn oldest_transaction(&self) -> Option<(Offset, ProducerId)> {
        self.producers.states().iter().filter_map(|(id, it)| Some((it.open_since?, *id))).min()
    }
}
