//! The log of one replica, and the code that appends to it.
//!
//! A leader validates each batch and assigns its offsets and leader epoch, whereas a follower
//! appends fetched batches unchanged. Leaders and followers use the same write path, which persists
//! a new leader epoch, rolls the active segment if necessary, writes the batch and updates the
//! indexes. The `reading`, `flushing` and `fence` modules implement reads, flushes and the handling
//! of disk failures.
//!
//! Invariant: there are no gaps between segments, only the last segment is appended to, and the log
//! end offset is the offset after the last batch. Offsets may be missing within a segment if
//! compaction removed them on this replica or on the leader. The trace event for an append is
//! emitted before any other operation can affect the appended records.
//!
//! Source: `UnifiedLog`, `LocalLog`.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use bytes::Bytes;

use super::checkpoint;
use super::epochs::{EpochCache, end_offset_for};
use super::fence::storage_error;
use super::location::LogLocation;
use super::producers::{BatchMetadata, LogExtent, ProducerStates};
use super::segment::Segment;
use super::validator::{Origin, validate};
use tribunal_model::config::{TimestampType, TopicConfig};
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::LogFact;
use tribunal_model::files::FileName;
use tribunal_model::ids::{BrokerId, LeaderEpoch, LogDirectory, Offset, TopicPartition};
use tribunal_model::record::{BatchHeader, Stamp, stamp};
use tribunal_model::time::{Instant, Timestamp};

/// The log of one partition replica. Clones of a log share its closed segments. Clones also share
/// the active segment until one of them appends to that segment.
#[derive(Clone, Debug)]
pub struct PartitionLog {
    pub(super) location: LogLocation,
    pub(super) config: TopicConfig,
    /// The log start offset, which lies within the first segment. Any record below this offset is
    /// considered deleted.
    pub(super) start: Offset,
    /// The closed segments, oldest first.
    pub(super) closed: Arc<Vec<Arc<Segment>>>,
    pub(super) active: Arc<Segment>,
    pub(super) epochs: EpochCache,
    pub(super) producers: Arc<ProducerStates>,
    /// The offset below which all records have been flushed. Kafka calls this offset the recovery
    /// point.
    pub(super) flushed: Offset,
    /// The monotonic time at which the log was last flushed or opened.
    pub(super) flushed_at: Instant,
    /// Whether a file has been created or deleted since the partition directory was last flushed.
    pub(super) is_directory_unsynced: bool,
    /// Whether the partition directory has been created since the log directory was last flushed.
    pub(super) is_directory_new: bool,
    /// The disk error that caused the log to reject further writes.
    pub(super) fenced_by: Option<Arc<StorageError>>,
    /// The end offset (exclusive) of the last cleaning pass, or `None` if the log has never been
    /// cleaned.
    pub(super) first_dirty: Option<Offset>,
    /// The deletion time and base offset of each removed segment whose files still exist.
    pub(super) removed: Vec<(Instant, Offset)>,
    /// The number of truncations since the process started. A truncation invalidates any cleaning
    /// pass that is in progress.
    pub(super) truncations: u64,
    /// Whether the log is marked as sparse, which means that offsets may be missing.
    pub(super) is_sparse: bool,
}

/// The result of appending a batch as the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the batch's first record.
    pub base: Offset,
    /// The offset of the batch's last record.
    pub last: Offset,
    /// The timestamp that the leader assigned to the records, if the topic uses `LogAppendTime`.
    pub log_append_time: Option<Timestamp>,
    /// Whether the batch was a duplicate of a batch in the log, in which case nothing was appended.
    pub is_repeated: bool,
}

impl PartitionLog {
    /// Creates a log that starts at offset 0. Returns an error if [`Disk::append`] fails.
    pub fn create(
        location: impl Into<LogLocation>,
        config: TopicConfig,
        cx: &mut Context<'_>,
    ) -> Result<Self, StorageError> {
        let log = Self::create_at(location.into(), config, Offset::ZERO, cx)?;
        cx.emit(LogFact::LogCreated { partition: log.partition() });
        Ok(log)
    }

    pub(super) fn create_at(
        location: LogLocation,
        config: TopicConfig,
        start_offset: Offset,
        cx: &mut Context<'_>,
    ) -> Result<Self, StorageError> {
        let active = Segment::new(location.partition_dir(), start_offset, cx.wall());
        active.create(cx)?;
        Ok(Self {
            location,
            config,
            start: start_offset,
            closed: Arc::default(),
            active: Arc::new(active),
            epochs: EpochCache::default(),
            producers: Arc::default(),
            flushed: start_offset,
            flushed_at: cx.mono(),
            is_directory_unsynced: true,
            is_directory_new: true,
            fenced_by: None,
            first_dirty: None,
            removed: Vec::new(),
            truncations: 0,
            is_sparse: false,
        })
    }

    #[must_use]
    pub fn partition(&self) -> TopicPartition {
        self.location.partition
    }

    #[must_use]
    pub fn directory(&self) -> LogDirectory {
        self.location.directory
    }

    #[must_use]
    pub fn start_offset(&self) -> Offset {
        self.start
    }

    /// Returns the log end offset, which is the offset of the next record to be appended.
    #[must_use]
    pub fn end_offset(&self) -> Offset {
        self.active.end()
    }

    /// Returns the offset below which all records have been flushed.
    #[must_use]
    pub fn flushed_offset(&self) -> Offset {
        self.flushed
    }

    /// Returns the latest leader epoch in the log.
    #[must_use]
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    #[must_use]
    pub fn epochs(&self) -> &EpochCache {
        &self.epochs
    }

    /// Looks up the end offset of `epoch` in this log. See [`end_offset_for`] for details.
    #[must_use]
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        end_offset_for(self.epochs.entries(), epoch, self.end_offset())
    }

    /// Returns the total size of all batches in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.segments().map(|segment| u64::from(segment.size())).sum()
    }

    /// Returns the number of segments, including the active segment.
    #[must_use]
    pub fn segment_count(&self) -> usize {
        self.closed.len() + 1
    }

    /// Returns the first dirty offset, or `None` if the log has never been cleaned.
    #[must_use]
    pub fn first_dirty(&self) -> Option<Offset> {
        self.first_dirty
    }

    /// Returns the topic configuration.
    #[must_use]
    pub fn config(&self) -> &TopicConfig {
        &self.config
    }

    /// Replaces the topic configuration. The change takes effect with the next append.
    pub fn set_config(&mut self, config: TopicConfig) {
        self.config = config;
    }

    /// Validates one batch and appends it as the leader of `epoch`. Assigns the offsets and the
    /// leader epoch, and sets the timestamp if the topic uses `LogAppendTime`. A duplicate batch
    /// from an idempotent producer is not appended again.
    ///
    /// A batch that fails validation leaves the log unchanged and results in `MESSAGE_TOO_LARGE`,
    /// `CORRUPT_MESSAGE`, `INVALID_RECORD` or `INVALID_TIMESTAMP`. A batch from an idempotent
    /// producer can also be rejected with `OUT_OF_ORDER_SEQUENCE_NUMBER` or
    /// `INVALID_PRODUCER_EPOCH`. Returns `KAFKA_STORAGE_ERROR` if the disk fails.
    pub fn append_as_leader(
        &mut self,
        batch: &Bytes,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<Appended, ErrorCode> {
        assert!(
            self.latest_epoch().is_none_or(|latest| epoch >= latest),
            "a leader's epoch must not be older than the latest epoch in its log"
        );
        let partition = self.partition();
        let origin =
            if partition == TopicPartition::METADATA { Origin::RaftLeader } else { Origin::Client };
        let validated = validate(batch, &self.config, origin, cx)?;
        let producer_batch = BatchMetadata::from_batch(&validated.header, batch);
        let checked = producer_batch.map_or(Ok(None), |it| self.producers.check_sequence(&it));
        // Source: `UnifiedLog.append`.
        if !matches!(checked, Ok(None)) {
            let header = BatchHeader {
                base_offset: self.end_offset(),
                max_timestamp: validated.max_timestamp,
                ..validated.header
            };
            self.roll_if_due(&header, cx).map_err(storage_error)?;
        }
        if let Some(duplicate) = checked? {
            return Ok(self.duplicate_result(&duplicate, cx));
        }
        let base = self.end_offset();
        let (timestamp_type, max_timestamp) = (validated.timestamp_type, validated.max_timestamp);
        // The checksum does not cover the base offset or the leader epoch, so the checksum is
        // recomputed only if the timestamp changes.
        let (header, bytes) = stamp(
            &validated.header,
            batch,
            Stamp { base_offset: base, leader_epoch: epoch, timestamp_type, max_timestamp },
        );
        let facts = cx.batch_facts(&header, &bytes).map_err(|_| ErrorCode::InvalidRecord)?;

        // Ignore the producer epoch here. The producer may have an open transaction that its
        // coordinator does not know about. Such a hanging transaction stays open and includes the
        // new batch.
        let is_open = |producer| {
            self.producers.state(producer).is_some_and(|state| state.open_since.is_some())
        };
        let was_open = producer_batch.is_none_or(|producer_batch| is_open(producer_batch.id));
        let began = producer_batch.filter(|it| it.is_transactional && !was_open).map(|it| {
            LogFact::TransactionBegan { partition, producer: it.id, epoch: it.epoch, first: base }
        });
        self.write(
            &header,
            bytes,
            (LogFact::RecordsAppended { partition, batch: facts }, began),
            cx,
        )
        .map_err(storage_error)?;
        if let Some(appended) = producer_batch.filter(|batch| batch.first.is_some()) {
            assert!(
                matches!(self.producers.check_sequence(&appended), Ok(Some(_))),
                "a retry of an appended batch must be recognized as a duplicate"
            );
        }
        self.flush_if_due(cx).map_err(storage_error)?;
        let log_append_time =
            (timestamp_type == TimestampType::LogAppendTime).then_some(max_timestamp);
        Ok(Appended { base, last: header.last_offset(), log_append_time, is_repeated: false })
    }

    /// Builds the append result for a duplicate batch, using the offsets of the original batch.
    fn duplicate_result(&self, duplicate: &BatchMetadata, cx: &mut Context<'_>) -> Appended {
        let BatchMetadata { base, last, timestamp, .. } = *duplicate;
        assert!(last < self.end_offset(), "a duplicate must not refer to a truncated batch");
        cx.emit(LogFact::BatchRecognised {
            partition: self.partition(),
            base,
            last,
            producer: duplicate.id,
        });
        let log_append_time = (self.config.message_timestamp_type == TimestampType::LogAppendTime)
            .then_some(timestamp);
        Appended { base, last, log_append_time, is_repeated: true }
    }

    /// Removes the state of producers that have not written anything since `oldest`.
    pub fn expire_producers(&mut self, oldest: Timestamp, cx: &mut Context<'_>) {
        let expired = self.producers.expired_count(oldest);
        if expired > 0 {
            self.assert_producer_state();
            let stable = self.last_stable_offset(self.end_offset());
            Arc::make_mut(&mut self.producers).expire(oldest);
            assert!(
                self.last_stable_offset(self.end_offset()) == stable,
                "a producer with an open transaction must not expire"
            );
            let producers = u32::try_from(expired).unwrap_or(u32::MAX);
            cx.emit(LogFact::ProducersForgotten { partition: self.partition(), producers });
        }
    }

    /// Rebuilds the producer state from the batches in the log. If all of a producer's batches have
    /// been deleted, its state is copied from the earlier state `before`.
    pub(super) fn rebuild_producers(&mut self, before: &ProducerStates) {
        let mut producers = self.replay_producers(before.first_offset.min(self.end_offset()));
        producers.merge_missing(before, self.end_offset());
        self.producers = Arc::new(producers);
    }

    fn replay_producers(&self, first_offset: Offset) -> ProducerStates {
        let batches = self.segments().flat_map(Segment::producer_batches);
        let mut producers =
            ProducerStates::from_batches(batches.filter(|it| it.base >= first_offset));
        producers.first_offset = first_offset;
        producers
    }

    /// Asserts that the producer state agrees with the batches in the log. This method reads only
    /// the batch metadata in memory.
    pub(crate) fn assert_producer_state(&self) {
        let rebuilt = self.replay_producers(self.producers.first_offset);
        let base = self.closed.first().unwrap_or(&self.active).base();
        let extent = LogExtent { base, end: self.end_offset(), is_sparse: self.is_sparse };
        if let Some((producer, mismatch)) = self.producers.find_mismatch(&rebuilt, extent) {
            panic!(
                "the state of producer {} differs from a rebuild from the log ({mismatch:?})",
                producer.0
            );
        }
        // A rebuild shares its code with the updates, so also compare the state with the batches
        // themselves. Compaction changes their timestamps.
        let batches =
            self.segments().filter(|_| !self.is_sparse).flat_map(Segment::producer_batches);
        let mut seen = SortedSet::new();
        for batch in batches.rev().filter(|batch| seen.insert(batch.id)) {
            assert!(
                self.producers.state(batch.id).is_none_or(|state| state.ends_with(batch)),
                "the state of producer {} differs from its last batch",
                batch.id.0
            );
        }
    }

    /// Appends fetched batches without modifying them. If a batch is rejected, the preceding
    /// batches are still appended.
    ///
    /// Returns `CORRUPT_MESSAGE` if a batch is corrupt or has no leader epoch, and
    /// `KAFKA_STORAGE_ERROR` if the disk fails. Returns `OFFSET_OUT_OF_RANGE` if a batch starts
    /// before the log end offset. A batch may start after the log end offset, because a compacted
    /// log has gaps.
    pub fn append_as_follower(
        &mut self,
        batches: &[Bytes],
        from: BrokerId,
        cx: &mut Context<'_>,
    ) -> Result<(), ErrorCode> {
        for bytes in batches {
            let header = cx.verify_batch(bytes).map_err(|_| ErrorCode::CorruptMessage)?;
            // Without leader epochs, the follower could not compare the end of its log with the
            // leader's log (KIP-101).
            if header.leader_epoch.is_none() {
                return Err(ErrorCode::CorruptMessage);
            }
            if header.base_offset < self.end_offset() {
                return Err(ErrorCode::OffsetOutOfRange);
            }
            let batch = cx.batch_facts(&header, bytes).map_err(|_| ErrorCode::CorruptMessage)?;
            // Offsets may be missing because the leader's log has been compacted.
            if header.base_offset > self.end_offset() {
                self.mark_sparse(cx).map_err(storage_error)?;
            }
            let fact = LogFact::RecordsReplicated { partition: self.partition(), from, batch };
            self.write(&header, bytes.clone(), (fact, None), cx).map_err(storage_error)?;
        }
        self.flush_if_due(cx).map_err(storage_error)
    }

    /// Writes a batch and fences the log if the write fails. All appends go through this method.
    /// The second event reports a transaction that the batch begins or ends.
    pub(super) fn write(
        &mut self,
        header: &BatchHeader,
        bytes: Bytes,
        facts: (LogFact, Option<LogFact>),
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.check_fence()?;
        let written = self.try_write(header, bytes, facts, cx);
        self.fence_on_error(written, cx)
    }

    /// Persists a new epoch, rolls the segment if necessary, writes the batch, emits the event and
    /// updates the indexes, in that order.
    fn try_write(
        &mut self,
        header: &BatchHeader,
        bytes: Bytes,
        (fact, transaction): (LogFact, Option<LogFact>),
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let epoch = header
            .leader_epoch
            .expect("leaders set the leader epoch, and followers reject batches without one");
        assert!(header.base_offset >= self.end_offset(), "log offsets must be increasing");
        assert!(
            self.is_sparse || header.base_offset == self.end_offset(),
            "a log must be marked as sparse before it skips offsets"
        );
        assert!(!self.is_fenced(), "a fenced log must not be written");
        // Persist the epoch before writing its first record. After a crash, the checkpoint may then
        // contain an extra epoch, which recovery removes. The checkpoint therefore lists every
        // epoch that appears in the log (`LeaderEpochFileCache.assign`).
        if self.latest_epoch() != Some(epoch) {
            self.advance_epoch(epoch, header.base_offset, cx)?;
        }
        assert!(self.latest_epoch() == Some(epoch), "an epoch must be stored before its records");
        if self.active.should_roll(header, &self.config, cx.wall()) {
            self.roll(cx)?;
        }
        let producer_batch = BatchMetadata::from_batch(header, &bytes);
        let entries = Arc::make_mut(&mut self.active).append(
            header,
            bytes,
            self.config.index_interval_bytes,
            cx,
        )?;
        // Emit the event first, because the batch is in the log even if writing the indexes fails.
        cx.emit(fact);
        if let Some(fact) = transaction {
            cx.emit(fact);
        }
        if let Some(producer_batch) = producer_batch {
            Arc::make_mut(&mut self.producers).update(producer_batch);
        }
        self.active.append_entries(entries, cx)
    }

    /// Rolls the segment for a batch that is not appended, because Kafka decides that first.
    fn roll_if_due(
        &mut self,
        next: &BatchHeader,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        if self.is_fenced() || !self.active.should_roll(next, &self.config, cx.wall()) {
            return Ok(());
        }
        let rolled = self.roll(cx);
        self.fence_on_error(rolled, cx)
    }

    /// Closes the active segment and creates a new one at the log end offset.
    pub(super) fn roll(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let base = self.end_offset();
        assert!(base > self.active.base(), "an empty segment must not be rolled");
        let next = Segment::new(self.location.partition_dir(), base, cx.wall());
        Arc::make_mut(&mut self.active).close(cx)?;
        next.create(cx)?;
        self.write_producer_snapshot(cx)?;
        // Fetches and retention need the files of both the closed segment and the new segment.
        // Until the directory is flushed, a power failure could lose those files.
        self.is_directory_unsynced = true;
        let closed = std::mem::replace(&mut self.active, Arc::new(next));
        closed.probe_indexes(self.partition(), cx);
        Arc::make_mut(&mut self.closed).push(closed);
        cx.emit(LogFact::SegmentRolled { partition: self.partition(), base });
        Ok(())
    }

    /// Persists the start offset of a new leader's epoch before that leader appends anything.
    /// Returns an error if a [`Disk`] operation fails.
    ///
    /// Source: KAFKA-7415.
    pub fn start_epoch(
        &mut self,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.check_fence()?;
        let started = self.advance_epoch(epoch, self.end_offset(), cx);
        self.fence_on_error(started, cx)
    }

    /// Adds an epoch to the leader epoch cache. All new epochs go through this method.
    ///
    /// An epoch starts at the base offset of its first batch, which may be greater than the current
    /// log end offset. A gap before that batch means that compaction has removed batches, and the
    /// removed batches may have belonged to other epochs.
    fn advance_epoch(
        &mut self,
        epoch: LeaderEpoch,
        start: Offset,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let mut epochs = self.epochs.clone();
        if let Some(newest) = epochs.assign(epoch, start) {
            self.write_epochs(epochs, cx)?;
            cx.emit(LogFact::EpochStarted {
                partition: self.partition(),
                epoch: newest.epoch,
                start: newest.start,
            });
        }
        Ok(())
    }

    /// Writes the leader epoch checkpoint and then updates the in-memory cache.
    pub(super) fn write_epochs(
        &mut self,
        epochs: EpochCache,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let file = self.location.file(FileName::LeaderEpochCheckpoint);
        checkpoint::write_epochs(file, epochs.entries(), self.location.folder_sync, cx)?;
        self.epochs = epochs;
        Ok(())
    }

    /// Marks the log as sparse, which means that it may have offset gaps. The log must be marked
    /// before the first gap appears. Fences the log if the write fails.
    ///
    /// Kafka differs: Kafka allows missing offsets in every log.
    pub(super) fn mark_sparse(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if self.is_sparse {
            return Ok(());
        }
        self.check_fence()?;
        let file = self.location.file(FileName::Sparse);
        let written = cx
            .append(file, Bytes::new())
            .and_then(|_| cx.sync(file))
            .and_then(|()| self.location.sync_partition_dir(cx));
        self.fence_on_error(written, cx)?;
        self.is_sparse = true;
        Ok(())
    }

    /// Returns all segments, oldest first.
    pub(super) fn segments(&self) -> impl DoubleEndedIterator<Item = &Segment> {
        self.closed.iter().chain(std::iter::once(&self.active)).map(Arc::as_ref)
    }

    /// Returns the segment that contains `offset` and all later segments.
    pub(super) fn segments_from(&self, offset: Offset) -> impl Iterator<Item = &Segment> {
        let after = self.closed.partition_point(|segment| segment.base() <= offset);
        let is_in_active = self.active.base() <= offset;
        let first = if is_in_active { self.closed.len() } else { after.saturating_sub(1) };
        self.closed.iter().skip(first).chain(std::iter::once(&self.active)).map(Arc::as_ref)
    }
}
