//! A segment of a log: a file of batches, their positions, and two sparse indexes.
//!
//! Invariant: the `batches` are contiguous in the file from position 0 to `size`, and their offsets are increasing and at least
//! `base`. Offsets between them may be missing, because a cleaner removed them here or on the leader. The records themselves are
//! not kept in memory.
//!
//! Source: `LogSegment`, `RollParams`.
//!
//! Called by: the log. Only the last segment is appended to; the others do not change and are shared by clones.
//!
//! Kafka differs: from an index entry it searches on by reading batch headers from the page cache; here the position of every
//! batch is in memory (32 bytes each), so that a search does not touch the disk, and a read only reads whole batches.
//!
//! Tests: situations in `tests/machines/golden/log`, `tests/machines/golden/recovery`; laws in
//! `tests/machines/properties/log.rs`, `tests/machines/properties/recovery.rs`.

mod files;

use bytes::Bytes;

use super::index::{OffsetEntry, OffsetIndex, TimeEntry, TimeIndex};
use super::producers::Produced;
pub(super) use files::complete_swap;
use tribunal_model::config::TopicConfig;
use tribunal_model::context::Disk;
use tribunal_model::error::StorageError;
use tribunal_model::files::Folder;
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::record::BatchHeader;
use tribunal_model::time::{Duration, Timestamp};

/// The position of a batch, and what is needed to find records in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StoredBatch {
    /// Offset of its first record.
    pub base: Offset,
    /// Its last offset minus its base offset.
    pub last_delta: u32,
    /// Its position in the file. Index entries have 32 bits for it, which limits the size of a segment.
    pub position: u32,
    /// Its size in bytes.
    pub size: u32,
    /// The epoch of the leader that appended it.
    pub epoch: LeaderEpoch,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
}

impl StoredBatch {
    /// The offset of its last record.
    pub(super) fn last(&self) -> Offset {
        self.base.plus(u64::from(self.last_delta))
    }
}

/// The bytes of a new entry of the offset index and of the time index, if there is one.
pub(super) type IndexEntries = (Option<[u8; 8]>, Option<[u8; 12]>);

/// The names of a segment's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileNames {
    Live,
    Cleaned,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    folder: Folder,
    file_names: FileNames,
    base: Offset,
    /// When it was created or loaded.
    created: Timestamp,
    size: u32,
    batches: Vec<StoredBatch>,
    /// The batches with a producer id, in order.
    produced: Vec<Produced>,
    offset_index: OffsetIndex,
    time_index: TimeIndex,
    /// The largest timestamp, and the last offset of the batch with it.
    largest: Option<TimeEntry>,
}

impl Segment {
    /// An empty segment without a file.
    pub(super) fn new(folder: Folder, base: Offset, now: Timestamp) -> Self {
        Self::with_file_names(FileNames::Live, folder, base, now)
    }

    /// A new segment for the cleaner.
    pub(super) fn cleaned(folder: Folder, base: Offset, now: Timestamp) -> Self {
        Self::with_file_names(FileNames::Cleaned, folder, base, now)
    }

    fn with_file_names(file_names: FileNames, folder: Folder, base: Offset, created: Timestamp) -> Self {
        Self {
            folder,
            file_names,
            base,
            created,
            size: 0,
            batches: Vec::new(),
            produced: Vec::new(),
            offset_index: OffsetIndex::default(),
            time_index: TimeIndex::default(),
            largest: None,
        }
    }

    /// Creates its file. Errors: as [`Disk::append`].
    pub(super) fn create(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        disk.append(self.file(), Bytes::new()).map(|_| ())
    }

    /// The base offset, which is its name. Its first batch starts there or later.
    pub(super) fn base(&self) -> Offset {
        self.base
    }

    pub(super) fn size(&self) -> u32 {
        self.size
    }

    /// The offset after its last record; the base offset if it is empty.
    pub(super) fn end(&self) -> Offset {
        self.batches.last().map_or(self.base, |batch| batch.last().next())
    }

    /// The largest timestamp in it.
    pub(super) fn largest_timestamp(&self) -> Option<Timestamp> {
        self.largest.map(|entry| entry.timestamp)
    }

    /// The largest timestamp, or when its file was modified if no record has one.
    pub(super) fn age_mark(&self, disk: &mut dyn Disk) -> Timestamp {
        let of_records = self.largest_timestamp().filter(|largest| largest.0 >= 0);
        of_records.unwrap_or_else(|| self.modified(disk))
    }

    /// When its file was last written to.
    pub(super) fn modified(&self, disk: &mut dyn Disk) -> Timestamp {
        disk.modified(self.file()).unwrap_or(self.created)
    }

    /// The sizes of its two indexes.
    pub(super) fn index_bytes(&self) -> (u64, u64) {
        (self.offset_index.size_bytes(), self.time_index.size_bytes())
    }

    /// Its batches with a producer id, in order.
    pub(super) fn produced(&self) -> &[Produced] {
        &self.produced
    }

    /// All its batches.
    pub(super) fn batches(&self) -> &[StoredBatch] {
        &self.batches
    }

    /// Its batches from the one with `offset` on, or the first after it.
    pub(super) fn batches_from(&self, offset: Offset) -> &[StoredBatch] {
        let start = self.offset_index.floor(offset).map_or(0, |entry| entry.batch);
        let from_entry = self.batches.get(start..).unwrap_or_default();
        let before = from_entry.iter().take_while(|batch| batch.last() < offset).count();
        from_entry.get(before..).unwrap_or_default()
    }

    /// The batches among which the first record with a timestamp of at least `timestamp` is.
    pub(super) fn batches_since(&self, timestamp: Timestamp) -> &[StoredBatch] {
        match self.time_index.floor(timestamp) {
            Some(entry) => self.batches_from(entry.offset),
            None => &self.batches,
        }
    }

    /// Reads a whole batch. Errors: as [`Disk::read`].
    pub(super) fn read(&self, batch: &StoredBatch, disk: &mut dyn Disk) -> Result<Bytes, StorageError> {
        disk.read(self.file(), u64::from(batch.position), u64::from(batch.size))
    }

    /// Whether the next batch has to go into a new segment: this one would exceed `segment.bytes`, its first batch is older than
    /// `segment.ms`, or an index is full. If the first batch has no timestamp, the segment's age by the wall clock counts. A
    /// compacted log rolls after `max.compaction.lag.ms` at the latest, because the cleaner does not clean the active segment
    /// (KIP-354).
    ///
    /// Kafka differs: a batch larger than a whole segment gets one of its own there; here it is rejected, but `segment.bytes`
    /// cannot be less than 1 MB.
    pub(super) fn should_roll(&self, next: &BatchHeader, config: &TopicConfig, now: Timestamp) -> bool {
        // An empty segment takes any batch: rolling it would create the same one again.
        let Some(first) = self.batches.first() else { return false };
        let size_then = u64::from(self.size) + u64::from(next.size);
        // By the timestamps of records, so that a copy of the log rolls at the same places, whenever it is made (KIP-33).
        let age_ms = match first.max_timestamp.0 {
            0.. => next.max_timestamp.0.saturating_sub(first.max_timestamp.0),
            _ => now.0.saturating_sub(self.created.0),
        };
        let limit = if config.cleanup_policy.compact && config.max_compaction_lag > Duration::ZERO {
            config.segment_ms.min(config.max_compaction_lag)
        } else {
            config.segment_ms
        };
        let is_too_old = limit != Duration::MAX && u64::try_from(age_ms).unwrap_or(0) > limit.as_millis();
        size_then > config.segment_bytes.min(u64::from(i32::MAX.cast_unsigned()))
            || is_too_old
            || self.offset_index.is_full(config.segment_index_bytes)
            || self.time_index.is_full(config.segment_index_bytes)
            // Index entries have 32 bits for the distance from the base offset.
            || next.last_offset().since(self.base) > u64::from(i32::MAX.cast_unsigned())
    }

    /// Appends a batch to the file. Returns its index entries, for [`Segment::append_entries`].
    ///
    /// Errors: as [`Disk::append`]; then nothing has changed.
    pub(super) fn append(
        &mut self,
        header: &BatchHeader,
        batch: Bytes,
        interval_bytes: u64,
        disk: &mut dyn Disk,
    ) -> Result<IndexEntries, StorageError> {
        assert_eq!(u64::try_from(batch.len()).ok(), Some(u64::from(header.size)), "a batch is appended whole");
        let produced = Produced::of(header, &batch);
        disk.append(self.file(), batch)?;
        Ok(self.add(header, produced, interval_bytes))
    }

    /// Appends entries to the index files. Errors: as [`Disk::append`]; recovery rebuilds missing entries.
    pub(super) fn append_entries(&self, (offset_bytes, time_bytes): IndexEntries, disk: &mut dyn Disk) -> Result<(), StorageError> {
        if let Some(bytes) = offset_bytes {
            disk.append(self.offset_index_file(), Bytes::copy_from_slice(&bytes))?;
        }
        if let Some(bytes) = time_bytes {
            disk.append(self.time_index_file(), Bytes::copy_from_slice(&bytes))?;
        }
        Ok(())
    }

    /// Adds a batch that is at the end of the file. Returns its index entries, if the last ones are `index.interval.bytes`
    /// behind.
    pub(super) fn add(&mut self, header: &BatchHeader, produced: Option<Produced>, interval_bytes: u64) -> IndexEntries {
        assert!(header.base_offset >= self.end(), "offsets in a segment rise");
        let (position, batch, last) = (self.size, self.batches.len(), header.last_offset());
        let (last_delta, max_timestamp) = (header.last_offset_delta, header.max_timestamp);
        let (base, epoch) = (header.base_offset, header.leader_epoch.unwrap_or_default());
        self.batches.push(StoredBatch { base, last_delta, position, size: header.size, epoch, max_timestamp });
        self.produced.extend(produced);
        self.size = position.checked_add(header.size).expect("a segment is rolled before its positions have 32 bits");
        self.note_timestamp(TimeEntry { timestamp: max_timestamp, offset: last });
        // The index is sparse: a search starts at the entry before, and reads on from there (`LogSegment.append`).
        if u64::from(position).saturating_sub(self.offset_index.last_position()) <= interval_bytes {
            return (None, None);
        }
        let offset_bytes = self.offset_index.push(self.base, OffsetEntry { offset: last, position, batch });
        (Some(offset_bytes), self.index_largest())
    }

    fn note_timestamp(&mut self, entry: TimeEntry) {
        if self.largest.is_none_or(|largest| largest.timestamp < entry.timestamp) {
            self.largest = Some(entry);
        }
    }

    fn index_largest(&mut self) -> Option<[u8; 12]> {
        let largest = self.largest?;
        self.time_index.push_if_later(self.base, largest)
    }

    /// Closes the segment: its time index ends with its largest timestamp. Errors: as [`Disk::append`].
    pub(super) fn close(&mut self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        match self.index_largest() {
            Some(bytes) => disk.append(self.time_index_file(), Bytes::copy_from_slice(&bytes)).map(|_| ()),
            None => Ok(()),
        }
    }

    /// The segment was closed before the process started.
    pub(super) fn note_closed(&mut self) {
        self.index_largest();
    }

    /// The log end offset after removing every batch that has `to` or a later offset.
    pub(super) fn end_cut_at(&self, to: Offset) -> Offset {
        let keep = self.batches.partition_point(|batch| batch.last() < to);
        let last_kept = keep.checked_sub(1).and_then(|index| self.batches.get(index));
        last_kept.map_or(self.base, |batch| batch.last().next())
    }

    /// Removes every batch that has `to` or a later offset, from the file and the indexes. Errors: as [`Disk::truncate`].
    pub(super) fn truncate_to(&mut self, to: Offset, disk: &mut dyn Disk) -> Result<(), StorageError> {
        let keep = self.batches.partition_point(|batch| batch.last() < to);
        let Some(cut) = self.batches.get(keep).copied() else { return Ok(()) };
        disk.truncate(self.file(), u64::from(cut.position))?;
        self.batches.truncate(keep);
        let end = self.end();
        self.produced.truncate(self.produced.partition_point(|batch| batch.last < end));
        self.size = cut.position;
        self.largest = None;
        // The largest timestamp may have been in a removed batch.
        for index in 0..keep {
            let batch = self.batches.get(index).copied().expect("as many were kept");
            self.note_timestamp(TimeEntry { timestamp: batch.max_timestamp, offset: batch.last() });
        }
        if let Some(length) = self.offset_index.cut(to) {
            disk.truncate(self.offset_index_file(), length)?;
        }
        if let Some(length) = self.time_index.cut(to) {
            disk.truncate(self.time_index_file(), length)?;
        }
        Ok(())
    }

    /// Flushes the log file and, if the segment is closed, its indexes. Errors: as [`Disk::sync`].
    ///
    /// Kafka differs: it flushes the indexes every time, which costs little for memory-mapped files. Recovery rebuilds them, so
    /// nothing depends on it.
    pub(super) fn sync(&self, is_closed: bool, disk: &mut dyn Disk) -> Result<(), StorageError> {
        disk.sync(self.file())?;
        for index in [self.offset_index_file(), self.time_index_file()] {
            if is_closed && disk.len(index).is_some() {
                disk.sync(index)?;
            }
        }
        Ok(())
    }

    /// Appends the bytes of batches that were added by [`Segment::add`]. Errors: as [`Disk::append`].
    pub(super) fn write_noted(&self, batches: Bytes, disk: &mut dyn Disk) -> Result<(), StorageError> {
        disk.append(self.file(), batches).map(|_| ())
    }
}
