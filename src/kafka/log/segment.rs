//! A log segment, which consists of a file of record batches, the positions of those batches and
//! two sparse indexes.
//!
//! Only the last segment of a log is appended to. The other segments are immutable and are shared
//! between clones of the log.
//!
//! Invariant: the `batches` are contiguous in the file from position 0 to `size`, and their offsets
//! are increasing and at least `base`. Offsets may be missing between batches if compaction removed
//! them on this replica or on the leader. The records themselves are not kept in memory.
//!
//! Source: `LogSegment`, `RollParams`.
//!
//! Kafka differs: after finding an index entry, Kafka scans forward by reading batch headers from
//! the page cache. This implementation keeps the position of every batch in memory (32 bytes per
//! batch), so a search never touches the disk and every read covers whole batches.
//!
//! Tests: golden scripts in `tests/machines/golden/log`, `tests/machines/golden/recovery`; property
//! tests in `tests/machines/properties/log.rs`, `tests/machines/properties/recovery.rs`.

mod files;
mod invariants;

use bytes::Bytes;

use super::index::{OffsetEntry, OffsetIndex, TimeEntry, TimeIndex};
use super::producers::BatchMetadata;
pub(super) use files::complete_swap;
use tribunal_model::config::TopicConfig;
use tribunal_model::context::Disk;
use tribunal_model::error::StorageError;
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::record::BatchHeader;
use tribunal_model::time::{Duration, Timestamp};

/// The file position of a batch, together with the metadata that lookups need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StoredBatch {
    /// The offset of the batch's first record.
    pub base: Offset,
    /// The batch's last offset minus its base offset.
    pub last_delta: u32,
    /// The byte position of the batch in the file. Index entries store positions in 32 bits, which
    /// limits the size of a segment.
    pub position: u32,
    /// The size of the batch in bytes.
    pub size: u32,
    /// The epoch of the leader that appended the batch.
    pub epoch: LeaderEpoch,
    /// The largest timestamp in the batch.
    pub max_timestamp: Timestamp,
}

impl StoredBatch {
    /// Returns the offset of the batch's last record.
    pub(super) fn last(&self) -> Offset {
        self.base.plus(u64::from(self.last_delta))
    }
}

/// The encoded entries, if any, to append to the offset index and the time index.
pub(super) type IndexEntries = (Option<[u8; 8]>, Option<[u8; 12]>);

/// Whether a segment uses the regular file names or the cleaner's temporary file names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileNames {
    Live,
    Cleaned,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    dir: DirectoryPath,
    file_names: FileNames,
    base: Offset,
    /// The time at which the segment was created or loaded.
    created: Timestamp,
    size: u32,
    batches: Vec<StoredBatch>,
    /// The batches that have a producer ID, in log order.
    producer_batches: Vec<BatchMetadata>,
    offset_index: OffsetIndex,
    time_index: TimeIndex,
    /// The largest timestamp in the segment, and the last offset of the batch that contains that
    /// timestamp.
    largest: Option<TimeEntry>,
}

impl Segment {
    /// Creates an empty segment in memory, without creating its file.
    pub(super) fn new(dir: DirectoryPath, base: Offset, now: Timestamp) -> Self {
        Self::with_file_names(FileNames::Live, dir, base, now)
    }

    /// Creates an empty segment that uses the cleaner's temporary file names.
    pub(super) fn cleaned(dir: DirectoryPath, base: Offset, now: Timestamp) -> Self {
        Self::with_file_names(FileNames::Cleaned, dir, base, now)
    }

    fn with_file_names(
        file_names: FileNames,
        dir: DirectoryPath,
        base: Offset,
        created: Timestamp,
    ) -> Self {
        Self {
            dir,
            file_names,
            base,
            created,
            size: 0,
            batches: Vec::new(),
            producer_batches: Vec::new(),
            offset_index: OffsetIndex::default(),
            time_index: TimeIndex::default(),
            largest: None,
        }
    }

    /// Creates the segment's log file. Returns an error if [`Disk::append`] fails.
    pub(super) fn create(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        disk.append(self.file(), Bytes::new()).map(|_| ())
    }

    /// Returns the base offset, which is also the file name. The first batch starts at or after
    /// this offset.
    pub(super) fn base(&self) -> Offset {
        self.base
    }

    pub(super) fn size(&self) -> u32 {
        self.size
    }

    /// Returns the offset after the last record, or the base offset if the segment is empty.
    pub(super) fn end(&self) -> Offset {
        self.batches.last().map_or(self.base, |batch| batch.last().next())
    }

    /// Returns the largest timestamp in the segment.
    pub(super) fn largest_timestamp(&self) -> Option<Timestamp> {
        self.largest.map(|entry| entry.timestamp)
    }

    /// Returns the largest record timestamp, or the file's modification time if no record has a
    /// timestamp.
    pub(super) fn retention_timestamp(&self, disk: &mut dyn Disk) -> Timestamp {
        let record_timestamp = self.largest_timestamp().filter(|largest| largest.0 >= 0);
        record_timestamp.unwrap_or_else(|| self.modified(disk))
    }

    /// Returns the modification time of the log file.
    pub(super) fn modified(&self, disk: &mut dyn Disk) -> Timestamp {
        disk.modified(self.file()).unwrap_or(self.created)
    }

    /// Returns the sizes of the offset index and the time index, in bytes.
    pub(super) fn index_bytes(&self) -> (u64, u64) {
        (self.offset_index.size_bytes(), self.time_index.size_bytes())
    }

    /// Returns the batches that have a producer ID, in log order.
    pub(super) fn producer_batches(&self) -> &[BatchMetadata] {
        &self.producer_batches
    }

    /// Returns all batches in the segment.
    pub(super) fn batches(&self) -> &[StoredBatch] {
        &self.batches
    }

    /// Returns the batches whose last offset is at least `offset`.
    pub(super) fn batches_from(&self, offset: Offset) -> &[StoredBatch] {
        let start = self.offset_index.floor(offset).map_or(0, |entry| entry.batch);
        let from_entry = self.batches.get(start..).unwrap_or_default();
        let before = from_entry.iter().take_while(|batch| batch.last() < offset).count();
        from_entry.get(before..).unwrap_or_default()
    }

    /// Uses the time index to skip ahead, and returns the batches that may contain the first record
    /// at or after `timestamp`.
    pub(super) fn batches_since(&self, timestamp: Timestamp) -> &[StoredBatch] {
        match self.time_index.floor(timestamp) {
            Some(entry) => self.batches_from(entry.offset),
            None => &self.batches,
        }
    }

    /// Reads a whole batch. Returns an error if [`Disk::read`] fails.
    pub(super) fn read(
        &self,
        batch: &StoredBatch,
        disk: &mut dyn Disk,
    ) -> Result<Bytes, StorageError> {
        disk.read(self.file(), u64::from(batch.position), u64::from(batch.size))
    }

    /// Returns whether the next batch must go into a new segment.
    ///
    /// A segment is rolled if it would exceed `segment.bytes`, if its first batch is older than
    /// `segment.ms`, or if an index is full. If the first batch has no timestamp, the segment's age
    /// is measured by the wall clock. A compacted log rolls after at most `max.compaction.lag.ms`,
    /// because the cleaner never cleans the active segment (KIP-354).
    ///
    /// Kafka differs: Kafka requires `segment.bytes` to be at least 1 MiB and rejects any batch
    /// that exceeds it. This implementation allows smaller segments and stores an oversized batch
    /// in a separate segment.
    pub(super) fn should_roll(
        &self,
        next: &BatchHeader,
        config: &TopicConfig,
        now: Timestamp,
    ) -> bool {
        // An empty segment accepts any batch, because rolling would only recreate the same segment.
        let Some(first) = self.batches.first() else { return false };
        let new_size = u64::from(self.size) + u64::from(next.size);
        // Measure the age by record timestamps, so that every replica rolls at the same offsets
        // regardless of when it fetches the records (KIP-33).
        let age_ms = match first.max_timestamp.0 {
            0.. => next.max_timestamp.0.saturating_sub(first.max_timestamp.0),
            _ => now.0.saturating_sub(self.created.0),
        };
        let limit = if config.cleanup_policy.compact && config.max_compaction_lag > Duration::ZERO {
            config.segment_ms.min(config.max_compaction_lag)
        } else {
            config.segment_ms
        };
        let is_too_old =
            limit != Duration::MAX && u64::try_from(age_ms).unwrap_or(0) > limit.as_millis();
        new_size > config.segment_bytes.min(u64::from(i32::MAX.cast_unsigned()))
            || is_too_old
            || self.offset_index.is_full(config.segment_index_bytes)
            || self.time_index.is_full(config.segment_index_bytes)
            // An index entry stores its offset as a 32-bit value relative to the segment's base
            // offset.
            || next.last_offset().since(self.base) > u64::from(i32::MAX.cast_unsigned())
    }

    /// Appends a batch to the log file and returns the index entries to pass to
    /// [`Segment::append_entries`].
    ///
    /// If [`Disk::append`] fails, returns the error and leaves the segment unchanged.
    pub(super) fn append(
        &mut self,
        header: &BatchHeader,
        batch: Bytes,
        interval_bytes: u64,
        disk: &mut dyn Disk,
    ) -> Result<IndexEntries, StorageError> {
        assert_eq!(
            u64::try_from(batch.len()).ok(),
            Some(u64::from(header.size)),
            "the batch length must match the size in its header"
        );
        let producer_batch = BatchMetadata::from_batch(header, &batch);
        disk.append(self.file(), batch)?;
        Ok(self.add(header, producer_batch, interval_bytes))
    }

    /// Appends entries to the index files. Returns an error if [`Disk::append`] fails, in which
    /// case recovery rebuilds the missing entries.
    pub(super) fn append_entries(
        &self,
        (offset_bytes, time_bytes): IndexEntries,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        if let Some(bytes) = offset_bytes {
            disk.append(self.offset_index_file(), Bytes::copy_from_slice(&bytes))?;
        }
        if let Some(bytes) = time_bytes {
            disk.append(self.time_index_file(), Bytes::copy_from_slice(&bytes))?;
        }
        Ok(())
    }

    /// Updates the segment's in-memory state with the last batch in the file. Returns new index
    /// entries if more than `index.interval.bytes` bytes have been written since the last entry.
    pub(super) fn add(
        &mut self,
        header: &BatchHeader,
        producer_batch: Option<BatchMetadata>,
        interval_bytes: u64,
    ) -> IndexEntries {
        assert!(header.base_offset >= self.end(), "segment offsets must be increasing");
        let (position, batch, last) = (self.size, self.batches.len(), header.last_offset());
        let (last_delta, max_timestamp) = (header.last_offset_delta, header.max_timestamp);
        let (base, epoch) = (header.base_offset, header.leader_epoch.unwrap_or_default());
        self.batches.push(StoredBatch {
            base,
            last_delta,
            position,
            size: header.size,
            epoch,
            max_timestamp,
        });
        self.producer_batches.extend(producer_batch);
        self.size = position
            .checked_add(header.size)
            .expect("a segment is rolled before its size exceeds 32 bits");
        self.update_largest_timestamp(TimeEntry { timestamp: max_timestamp, offset: last });
        // The index is sparse, so a lookup starts at the preceding entry and scans forward
        // (`LogSegment.append`).
        if u64::from(position).saturating_sub(self.offset_index.last_position()) <= interval_bytes {
            return (None, None);
        }
        let offset_bytes =
            self.offset_index.push(self.base, OffsetEntry { offset: last, position, batch });
        (Some(offset_bytes), self.index_largest_timestamp())
    }

    fn update_largest_timestamp(&mut self, entry: TimeEntry) {
        if self.largest.is_none_or(|largest| largest.timestamp < entry.timestamp) {
            self.largest = Some(entry);
        }
    }

    fn index_largest_timestamp(&mut self) -> Option<[u8; 12]> {
        let largest = self.largest?;
        self.time_index.push_if_later(self.base, largest)
    }

    /// Closes the segment by appending its largest timestamp to the time index. Returns an error if
    /// [`Disk::append`] fails.
    pub(super) fn close(&mut self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        self.assert_invariants();
        match self.index_largest_timestamp() {
            Some(bytes) => {
                disk.append(self.time_index_file(), Bytes::copy_from_slice(&bytes)).map(|_| ())
            }
            None => Ok(()),
        }
    }

    /// Adds the final entry to the in-memory time index without writing to the index file. This
    /// method is meant for a segment that was closed before the process started.
    pub(super) fn close_in_memory(&mut self) {
        self.index_largest_timestamp();
        self.assert_invariants();
    }

    /// Returns the end offset that the segment would have after a truncation to `to`, which removes
    /// every batch that contains an offset at or above `to`.
    pub(super) fn end_after_truncation(&self, to: Offset) -> Offset {
        let keep = self.batches.partition_point(|batch| batch.last() < to);
        let last_kept = keep.checked_sub(1).and_then(|index| self.batches.get(index));
        last_kept.map_or(self.base, |batch| batch.last().next())
    }

    /// Removes every batch that contains an offset at or above `to` from the log file and the
    /// indexes. Returns an error if [`Disk::truncate`] fails.
    pub(super) fn truncate_to(
        &mut self,
        to: Offset,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        let keep = self.batches.partition_point(|batch| batch.last() < to);
        let Some(first_removed) = self.batches.get(keep).copied() else { return Ok(()) };
        disk.truncate(self.file(), u64::from(first_removed.position))?;
        self.batches.truncate(keep);
        let end = self.end();
        self.producer_batches
            .truncate(self.producer_batches.partition_point(|batch| batch.last < end));
        self.size = first_removed.position;
        self.largest = None;
        // The largest timestamp may have been in a removed batch.
        for index in 0..keep {
            let batch = self
                .batches
                .get(index)
                .copied()
                .expect("the index is below the number of retained batches");
            self.update_largest_timestamp(TimeEntry {
                timestamp: batch.max_timestamp,
                offset: batch.last(),
            });
        }
        if let Some(length) = self.offset_index.truncate_to(to) {
            disk.truncate(self.offset_index_file(), length)?;
        }
        if let Some(length) = self.time_index.truncate_to(to) {
            disk.truncate(self.time_index_file(), length)?;
        }
        self.assert_invariants();
        Ok(())
    }

    /// Flushes the log file, and also the indexes if the segment is closed. Returns an error if
    /// [`Disk::sync`] fails.
    ///
    /// Kafka differs: Kafka always flushes the indexes, which is cheap for memory-mapped files.
    /// Flushing the indexes is not required for correctness, because recovery rebuilds the indexes.
    pub(super) fn sync(&self, is_closed: bool, disk: &mut dyn Disk) -> Result<(), StorageError> {
        disk.sync(self.file())?;
        for index in [self.offset_index_file(), self.time_index_file()] {
            if is_closed && disk.len(index).is_some() {
                disk.sync(index)?;
            }
        }
        Ok(())
    }

    /// Writes the bytes of batches that have already been registered with [`Segment::add`]. Returns
    /// an error if [`Disk::append`] fails.
    pub(super) fn write_registered(
        &self,
        batches: Bytes,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        disk.append(self.file(), batches).map(|_| ())
    }
}
