//! The two sparse indexes of a segment. The offset index maps offsets to file positions, and the
//! time index maps timestamps to offsets.
//!
//! The indexes stay small because an entry is added only after another `index.interval.bytes` bytes
//! have been written. A lookup finds the last entry at or before the target and scans the batches
//! from there.
//!
//! Invariant: the keys of an index are strictly increasing. The index file and the in-memory index
//! contain the same entries, and both can be rebuilt from the segment's batches.
//!
//! Source: `OffsetIndex`, `TimeIndex`.
//!
//! Kafka differs: Kafka reads its indexes from memory-mapped files, whereas this implementation
//! also keeps the entries in memory.

use tribunal_model::ids::Offset;
use tribunal_model::time::Timestamp;

/// The size of an offset index entry on disk: a 4-byte offset relative to the segment's base
/// offset, and a 4-byte position.
pub(super) const OFFSET_ENTRY_BYTES: u64 = 8;
/// The size of a time index entry on disk: an 8-byte timestamp, and a 4-byte offset relative to the
/// segment's base offset.
pub(super) const TIME_ENTRY_BYTES: u64 = 12;

/// An offset index entry, which maps a batch's last offset to its file position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OffsetEntry {
    /// The batch's last offset.
    pub offset: Offset,
    /// The byte position of the batch in the log file.
    pub position: u32,
    /// The index of the batch in the segment's in-memory list, where a lookup starts scanning.
    pub batch: usize,
}

/// A time index entry, which records the largest timestamp up to an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TimeEntry {
    /// The largest timestamp in the segment up to `offset`.
    pub timestamp: Timestamp,
    /// The last offset of the batch that contains `timestamp`.
    pub offset: Offset,
}

/// The offset index of one segment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OffsetIndex {
    entries: Vec<OffsetEntry>,
}

impl OffsetIndex {
    pub(super) fn entries(&self) -> &[OffsetEntry] {
        &self.entries
    }

    /// Returns the last entry whose offset is less than or equal to `offset`.
    pub(super) fn floor(&self, offset: Offset) -> Option<OffsetEntry> {
        let after = self.entries.partition_point(|entry| entry.offset <= offset);
        self.entries.get(after.checked_sub(1)?).copied()
    }

    /// Returns the file position in the last entry, or 0 if the index is empty.
    pub(super) fn last_position(&self) -> u64 {
        self.entries.last().map_or(0, |entry| u64::from(entry.position))
    }

    /// Returns whether another entry would make the index larger than `limit_bytes`.
    pub(super) fn is_full(&self, limit_bytes: u64) -> bool {
        (count(&self.entries) + 1) * OFFSET_ENTRY_BYTES > limit_bytes
    }

    /// Adds an entry and returns the bytes to append to the index file.
    pub(super) fn push(&mut self, base: Offset, entry: OffsetEntry) -> [u8; 8] {
        assert!(
            self.entries.last().is_none_or(|last| last.offset < entry.offset),
            "index offsets must be increasing"
        );
        self.entries.push(entry);
        offset_bytes(base, entry)
    }

    /// Removes the entries at or after offset `to`. Returns the new length of the file if any entry
    /// was removed.
    pub(super) fn truncate_to(&mut self, to: Offset) -> Option<u64> {
        let keep = self.entries.partition_point(|entry| entry.offset < to);
        let is_truncated = keep < self.entries.len();
        self.entries.truncate(keep);
        is_truncated.then(|| count(&self.entries) * OFFSET_ENTRY_BYTES)
    }

    pub(super) fn size_bytes(&self) -> u64 {
        count(&self.entries) * OFFSET_ENTRY_BYTES
    }

    /// Encodes the whole index in its file format.
    pub(super) fn bytes(&self, base: Offset) -> Vec<u8> {
        self.entries.iter().flat_map(|entry| offset_bytes(base, *entry)).collect()
    }
}

/// The time index of one segment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TimeIndex {
    entries: Vec<TimeEntry>,
}

impl TimeIndex {
    pub(super) fn entries(&self) -> &[TimeEntry] {
        &self.entries
    }

    /// Returns the last entry whose timestamp is less than or equal to `timestamp`.
    pub(super) fn floor(&self, timestamp: Timestamp) -> Option<TimeEntry> {
        let after = self.entries.partition_point(|entry| entry.timestamp <= timestamp);
        self.entries.get(after.checked_sub(1)?).copied()
    }

    /// Returns whether the index is full. One slot is reserved for the entry that is added when the
    /// segment is closed.
    pub(super) fn is_full(&self, limit_bytes: u64) -> bool {
        (count(&self.entries) + 2) * TIME_ENTRY_BYTES > limit_bytes
    }

    /// Adds an entry if its timestamp is later than that of the last entry, and returns the bytes
    /// to append to the index file.
    pub(super) fn push_if_later(&mut self, base: Offset, entry: TimeEntry) -> Option<[u8; 12]> {
        // Timestamps can decrease within a log, so a lookup needs the running maximum to decide
        // which records to skip.
        if self.entries.last().is_some_and(|last| last.timestamp >= entry.timestamp) {
            return None;
        }
        assert!(
            self.entries.last().is_none_or(|last| last.offset < entry.offset),
            "time index offsets must be increasing"
        );
        self.entries.push(entry);
        Some(time_bytes(base, entry))
    }

    /// Removes the entries at or after offset `to`. Returns the new length of the file if any entry
    /// was removed.
    pub(super) fn truncate_to(&mut self, to: Offset) -> Option<u64> {
        let keep = self.entries.partition_point(|entry| entry.offset < to);
        let is_truncated = keep < self.entries.len();
        self.entries.truncate(keep);
        is_truncated.then(|| count(&self.entries) * TIME_ENTRY_BYTES)
    }

    pub(super) fn size_bytes(&self) -> u64 {
        count(&self.entries) * TIME_ENTRY_BYTES
    }

    /// Encodes the whole index in its file format.
    pub(super) fn bytes(&self, base: Offset) -> Vec<u8> {
        self.entries.iter().flat_map(|entry| time_bytes(base, *entry)).collect()
    }
}

fn offset_bytes(base: Offset, entry: OffsetEntry) -> [u8; 8] {
    let mut bytes = [0; 8];
    let (offset, position) = bytes.split_at_mut(4);
    offset.copy_from_slice(&relative(base, entry.offset).to_be_bytes());
    position.copy_from_slice(&entry.position.to_be_bytes());
    bytes
}

fn time_bytes(base: Offset, entry: TimeEntry) -> [u8; 12] {
    let mut bytes = [0; 12];
    let (timestamp, offset) = bytes.split_at_mut(8);
    timestamp.copy_from_slice(&entry.timestamp.0.to_be_bytes());
    offset.copy_from_slice(&relative(base, entry.offset).to_be_bytes());
    bytes
}

fn relative(base: Offset, offset: Offset) -> u32 {
    u32::try_from(offset.since(base))
        .expect("a segment is rolled before a relative offset exceeds 32 bits")
}

fn count<T>(entries: &[T]) -> u64 {
    u64::try_from(entries.len()).expect("a slice length fits in 64 bits")
}
