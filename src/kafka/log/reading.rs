//! Reads a log by offset and by timestamp.
//!
//! The log returns batches exactly as they are stored on disk, without verifying their checksums.
//! Followers and consumers verify the checksums (`check.crcs`), so a flipped bit is detected on the
//! receiving side.
//!
//! Invariant: a returned batch has the same base offset and leader epoch as when it was written.
//!
//! Source: `UnifiedLog.read`, `fetchOffsetByTimestamp`; KIP-79.
//!
//! Kafka differs: Kafka sends stored batches without inspecting them, so a flipped bit on disk can
//! change the base offset or leader epoch of a returned batch. The checksum covers neither the base
//! offset nor the leader epoch, so the receiver cannot detect such corruption. After receiving a
//! corrupt base offset, a consumer would continue from an offset that does not exist. A follower
//! would discard every epoch newer than the corrupt epoch (`LeaderEpochFileCache.assign`), and
//! would lose the information that it needs to truncate correctly. This log keeps the base offset
//! and leader epoch of each batch in memory and verifies them on every read. A flipped bit in the
//! base offset or the leader epoch is therefore detected like any other corruption.

use bytes::Bytes;

use super::fence::storage_error;
use super::partition_log::PartitionLog;
use super::segment::{Segment, StoredBatch};
use tribunal_model::context::{Context, DiskView};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::internal::Repair;
use tribunal_model::record::{BatchHeader, Record, RecordBatch};
use tribunal_model::time::Timestamp;

impl PartitionLog {
    /// Reads whole batches, beginning with the batch that contains `from`. That batch may start
    /// before `from`. The returned batches end before `end` (exclusive) and fit into `max_bytes`,
    /// except that the first batch is returned regardless of its size.
    ///
    /// Returns `OFFSET_OUT_OF_RANGE` if `from` is below the log start offset or beyond the log end
    /// offset. Returns `CORRUPT_MESSAGE` if the first batch differs from the batch originally
    /// written at that position, and `KAFKA_STORAGE_ERROR` if the disk fails.
    ///
    /// Kafka differs: in Kafka, a read stops at the end of a segment, whereas this method continues
    /// into the next segment.
    pub fn read(
        &self,
        from: Offset,
        end: Offset,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<Bytes>, ErrorCode> {
        if from < self.start_offset() || from > self.end_offset() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let mut found = Vec::new();
        let mut remaining_bytes = max_bytes;
        for segment in self.segments_from(from) {
            for batch in segment.batches_from(from) {
                let is_first = found.is_empty();
                // Return the first batch regardless of its size. Otherwise a consumer could never
                // get past an oversized batch (KIP-74).
                if batch.last() >= end || (batch.size > remaining_bytes && !is_first) {
                    return Ok(found);
                }
                remaining_bytes = remaining_bytes.saturating_sub(batch.size);
                let bytes = segment.read(batch, cx).map_err(storage_error)?;
                if is_different_batch(batch, &bytes) {
                    return if is_first { Err(ErrorCode::CorruptMessage) } else { Ok(found) };
                }
                if is_first {
                    // Allocating the list directly is faster than growing an empty list.
                    found = Vec::with_capacity(4);
                }
                found.push(bytes);
            }
        }
        Ok(found)
    }

    /// Returns the records that a consumer can read if the high watermark is `end`. Unlike
    /// [`PartitionLog::read`], this method has no effect on the simulation. If `is_read_committed`
    /// is set, the records of aborted and open transactions are omitted.
    ///
    /// Returns [`StorageError::Corrupt`] or [`StorageError::Truncated`] if a batch on `disk` is
    /// damaged.
    pub fn inspect_records(
        &self,
        end: Offset,
        is_read_committed: bool,
        disk: &dyn DiskView,
    ) -> Result<Vec<Record>, StorageError> {
        let end = if is_read_committed { self.last_stable_offset(end) } else { end };
        let mut records = Vec::new();
        for segment in self.segments() {
            let content = disk.content(segment.file()).unwrap_or_default();
            let to_index =
                |position: u64| usize::try_from(position).unwrap_or(usize::MAX).min(content.len());
            for stored in segment.batches().iter().take_while(|stored| stored.last() < end) {
                let start = u64::from(stored.position);
                let batch = RecordBatch::decode(
                    content.slice(to_index(start)..to_index(start + u64::from(stored.size))),
                )?;
                if !(batch.header.attributes.is_control()
                    || is_read_committed && self.is_aborted(&batch.header))
                {
                    records.extend(
                        batch.records.into_iter().filter(|record| record.offset >= self.start),
                    );
                }
            }
        }
        Ok(records)
    }

    /// Returns the base offset of the batch that contains `offset`, or else `offset` itself.
    pub(crate) fn batch_start(&self, offset: Offset) -> Offset {
        let batch =
            self.segments_from(offset).find_map(|segment| segment.batches_from(offset).first());
        batch.map_or(offset, |batch| batch.base.min(offset))
    }

    /// Returns the largest record timestamp, or `None` if the log is empty.
    #[must_use]
    pub fn largest_timestamp(&self) -> Option<Timestamp> {
        self.segments().filter_map(Segment::largest_timestamp).max()
    }

    /// Returns the offset, timestamp and leader epoch of the first record whose timestamp is at
    /// least `timestamp`.
    ///
    /// Returns [`StorageError::Corrupt`] if a batch is corrupt, or another error if
    /// [`Disk::read`](tribunal_model::context::Disk::read) fails.
    ///
    /// Source: KIP-79; `UnifiedLog.fetchOffsetByTimestamp`.
    pub fn offset_for_timestamp(
        &self,
        timestamp: Timestamp,
        cx: &mut Context<'_>,
    ) -> Result<Option<(Offset, Timestamp, LeaderEpoch)>, StorageError> {
        self.find_timestamp(timestamp, self.start, cx)
    }

    /// Like [`Self::offset_for_timestamp`], but searches from `start`, which may be below the log
    /// start offset.
    pub(crate) fn find_timestamp(
        &self,
        timestamp: Timestamp,
        start: Offset,
        cx: &mut Context<'_>,
    ) -> Result<Option<(Offset, Timestamp, LeaderEpoch)>, StorageError> {
        let may_contain = |segment: &&Segment| {
            segment.largest_timestamp().is_some_and(|largest| largest >= timestamp)
        };
        // A segment keeps its largest timestamp after that record has been deleted. Kafka then finds
        // no offset, although a later segment may have one.
        let count = if cx.is_repaired(Repair::SearchAllSegments) { usize::MAX } else { 1 };
        for segment in self.segments().filter(may_contain).take(count) {
            let is_match =
                |batch: &&StoredBatch| batch.max_timestamp >= timestamp && batch.last() >= start;
            for stored in segment.batches_since(timestamp).iter().filter(is_match) {
                let bytes = segment.read(stored, cx)?;
                if is_different_batch(stored, &bytes) {
                    return Err(StorageError::Corrupt {
                        what: "batch",
                        why: format!(
                            "the batch does not start at the expected offset {}",
                            stored.base
                        ),
                    });
                }
                let batch = RecordBatch::decode(bytes)?;
                let epoch = batch.header.leader_epoch.unwrap_or_default();
                // The batch header only gives the largest timestamp, so scan the records to find
                // the first match.
                let is_match =
                    |record: &&Record| record.timestamp >= timestamp && record.offset >= start;
                if let Some(record) = batch.records.iter().find(is_match) {
                    return Ok(Some((record.offset, record.timestamp, epoch)));
                }
            }
        }
        Ok(None)
    }
}

/// Returns whether `bytes` holds a batch whose base offset or leader epoch differs from `stored`.
/// Returns `false` if the header cannot be parsed, because the receiver detects that kind of
/// corruption.
pub(super) fn is_different_batch(stored: &StoredBatch, bytes: &[u8]) -> bool {
    // A header starts with the base offset, the length and the leader epoch. Parse the rest only if
    // the offset or the epoch is unexpected.
    if bytes.starts_with(&stored.base.0.to_be_bytes())
        && bytes.get(12..16) == Some(&stored.epoch.0.to_be_bytes())
    {
        return false;
    }
    let found = BatchHeader::parse(bytes);
    found.is_ok_and(|header| {
        (header.base_offset, header.leader_epoch) != (stored.base, Some(stored.epoch))
    })
}
