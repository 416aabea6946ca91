//! Tracks the sizes and ages of one replica's log segments for `retention-contract`.
//!
//! Invariant: batches are in offset order. `base_offsets` holds the base offsets of the segments,
//! and the first base offset is at or below the first batch. An unknown segment boundary makes a
//! segment look newer and larger than it is, so a segment is never wrongly considered eligible for
//! deletion.
//!
//! The cost of an event is proportional to the number of batches that it adds or removes.

use std::collections::VecDeque;

use tribunal_model::event::{BatchFacts, CleanedFacts, RecoveryFacts};
use tribunal_model::ids::Offset;
use tribunal_model::time::{Instant, Timestamp};

/// A range of offsets that is tracked as a unit, with one size and one age. A range is either a
/// record batch or the result of compacting adjacent segments.
#[derive(Clone, Copy, Debug)]
struct StoredRange {
    base: Offset,
    end: Offset,
    size: u64,
    /// The largest timestamp in the range.
    max_timestamp: Timestamp,
    /// Whether compaction may have removed records, in which case all remaining records may be
    /// older than `max_timestamp`.
    is_sparse: bool,
    /// The time at which this replica appended the range.
    written_at: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SegmentStats {
    /// The segment's base offset.
    pub(super) base: Offset,
    /// The segment's end offset (exclusive).
    pub(super) end: Offset,
    pub(super) size: u64,
    /// The largest timestamp, or `None` if no record has a timestamp.
    pub(super) max_timestamp: Option<Timestamp>,
    /// Whether compaction may have removed the record with the largest timestamp.
    pub(super) is_sparse: bool,
    /// The time at which the segment's last batch was appended.
    pub(super) written_at: Instant,
}

/// The sizes and ages of one replica's log segments, which are compared with `retention.bytes` and
/// `retention.ms`.
#[derive(Clone, Debug, Default)]
pub(super) struct Segments {
    ranges: VecDeque<StoredRange>,
    base_offsets: VecDeque<Offset>,
    size: u64,
}

impl Segments {
    pub(super) fn write(&mut self, batch: &BatchFacts, written_at: Instant) {
        let max_timestamp =
            batch.records.iter().map(|record| record.timestamp).max().unwrap_or(Timestamp::NONE);
        let size = u64::from(batch.size);
        if self.base_offsets.is_empty() {
            self.base_offsets.push_back(batch.base);
        }
        self.size += size;
        let end = batch.last.next();
        // A compacted batch keeps its first and last offsets, so removed records appear as missing
        // offsets.
        let is_sparse = end.since(batch.base) > batch.records.len() as u64;
        self.ranges.push_back(StoredRange {
            base: batch.base,
            end,
            size,
            max_timestamp,
            is_sparse,
            written_at,
        });
    }

    pub(super) fn roll(&mut self, base: Offset) {
        self.base_offsets.push_back(base);
    }

    pub(super) fn truncate(&mut self, to: Offset) {
        while let Some(range) = self.ranges.pop_back_if(|range| range.end > to) {
            self.size -= range.size;
        }
        while self.base_offsets.len() > 1
            && self.base_offsets.pop_back_if(|base| *base > to).is_some()
        {}
    }

    /// Removes the segments that lie entirely below `start`, but always keeps the last segment.
    pub(super) fn advance_start(&mut self, start: Offset) {
        while self.base_offsets.get(1).is_some_and(|next| *next <= start) {
            self.base_offsets.pop_front();
        }
        let first = self.base_offsets.front().copied().unwrap_or(start);
        self.drop_below(first);
    }

    pub(super) fn delete(&mut self, end: Offset) {
        while self.base_offsets.pop_front_if(|base| *base < end).is_some() {}
        self.drop_below(end);
        self.ensure_first_segment();
    }

    /// Resets the log to empty.
    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Replaces adjacent segments with the single segment that the log cleaner produced.
    pub(super) fn clean(&mut self, cleaned: &CleanedFacts) {
        let from = self.ranges.partition_point(|range| range.base < cleaned.base);
        let to = self.ranges.partition_point(|range| range.end <= cleaned.end).max(from);
        let empty = StoredRange {
            base: cleaned.base,
            end: cleaned.end,
            size: cleaned.bytes_after,
            max_timestamp: Timestamp::NONE,
            is_sparse: true,
            written_at: Instant::ZERO,
        };
        let mut merged = empty;
        for range in self.ranges.drain(from..to) {
            self.size -= range.size;
            merged.max_timestamp = merged.max_timestamp.max(range.max_timestamp);
            merged.written_at = merged.written_at.max(range.written_at);
        }
        self.size += merged.size;
        self.ranges.insert(from, merged);
        self.base_offsets.retain(|base| *base <= cleaned.base || *base >= cleaned.end);
    }

    /// Rebuilds the segments after log recovery.
    pub(super) fn recover(&mut self, recovery: &RecoveryFacts, now: Instant) {
        let old = std::mem::take(self);
        for batch in &recovery.batches {
            let index = old.ranges.partition_point(|range| range.end <= batch.base);
            // Recovery does not reset the age of the records.
            let written_at = old.ranges.get(index).map_or(now, |range| range.written_at);
            self.write(batch, written_at);
        }
        self.base_offsets = old.base_offsets;
        self.ensure_first_segment();
        self.truncate(recovery.end);
        self.advance_start(recovery.start);
    }

    /// Returns the size of the whole log in bytes.
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// Returns the base offset of the first batch.
    pub(super) fn first(&self) -> Option<Offset> {
        self.ranges.front().map(|range| range.base)
    }

    /// Returns the oldest segment, or `None` if the log is empty.
    pub(super) fn oldest(&self) -> Option<SegmentStats> {
        let end = self
            .base_offsets
            .get(1)
            .copied()
            .or_else(|| self.ranges.back().map(|range| range.end))?;
        self.segment(self.base_offsets.front().copied().or_else(|| self.first())?, end)
    }

    /// Returns the segment between two offsets, or `None` if that range contains no batch.
    pub(super) fn segment(&self, base: Offset, end: Offset) -> Option<SegmentStats> {
        let mut ranges = self
            .ranges
            .iter()
            .skip_while(|range| range.end <= base)
            .take_while(|range| range.base < end)
            .peekable();
        ranges.peek()?;
        let empty = SegmentStats {
            base,
            end,
            size: 0,
            max_timestamp: None,
            is_sparse: false,
            written_at: Instant::ZERO,
        };
        Some(ranges.fold(empty, |segment, range| {
            SegmentStats {
                size: segment.size + range.size,
                max_timestamp: segment
                    .max_timestamp
                    .max((range.max_timestamp >= Timestamp(0)).then_some(range.max_timestamp)),
                is_sparse: segment.is_sparse || range.is_sparse,
                written_at: segment.written_at.max(range.written_at),
                ..segment
            }
        }))
    }

    /// Adds a segment boundary at the first batch if no known segment starts at or before that
    /// batch.
    fn ensure_first_segment(&mut self) {
        let is_before = |first: &Offset| self.base_offsets.front().is_none_or(|base| first < base);
        if let Some(first) = self.first().filter(is_before) {
            self.base_offsets.push_front(first);
        }
    }

    fn drop_below(&mut self, end: Offset) {
        while let Some(range) = self.ranges.pop_front_if(|range| range.end <= end) {
            self.size -= range.size;
        }
    }
}
