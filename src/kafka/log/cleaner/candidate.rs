//! Decides whether a log needs cleaning, and which range of offsets to clean.
//!
//! A log needs cleaning if its ratio of dirty bytes exceeds `min.cleanable.dirty.ratio`, or if its
//! oldest dirty record is older than `max.compaction.lag.ms`. The cleanable range starts where the
//! previous cleaning pass ended. The range ends before the first segment that is active, contains
//! an uncommitted record, or contains a record newer than `min.compaction.lag.ms`.
//!
//! Invariant: this module never modifies the log.
//!
//! Source: `LogCleanerManager.grabFilthiestCompactedLog`, `cleanableOffsets`, `maxCompactionDelay`,
//! `LogToClean`.

use std::cmp::Ordering;

use crate::log::PartitionLog;
use crate::log::segment::Segment;
use tribunal_model::context::Disk;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::time::{Duration, Timestamp};

/// The range of a log that can be cleaned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub partition: TopicPartition,
    /// The first dirty offset.
    pub first_dirty: Offset,
    /// The end offset (exclusive) of the cleanable range.
    pub end: Offset,
    /// The number of dirty bytes in the cleanable range.
    pub cleanable_bytes: u64,
    /// The combined size in bytes of the cleanable range and the clean part of the log before it.
    pub total_bytes: u64,
}

impl Candidate {
    /// Compares two cleanable logs by their dirty ratio (dirty bytes divided by total bytes).
    #[must_use]
    pub fn compare_dirty_ratio(&self, other: &Self) -> Ordering {
        let cross = |left: &Self, right: &Self| {
            u128::from(left.cleanable_bytes) * u128::from(right.total_bytes)
        };
        cross(self, other).cmp(&cross(other, self))
    }
}

impl PartitionLog {
    /// Returns the range to clean, or `None` if the log does not need cleaning now.
    pub fn cleaning_candidate(
        &self,
        high_watermark: Offset,
        now: Timestamp,
        disk: &mut dyn Disk,
    ) -> Option<Candidate> {
        if !self.config.cleanup_policy.compact || self.is_fenced() {
            return None;
        }
        let first_dirty = self.first_dirty_offset();
        let end = self.first_uncleanable(first_dirty, high_watermark, now, disk);
        let clean_bytes = total_size(self.closed_between(self.first_segment_base(), first_dirty));
        let cleanable_bytes = total_size(self.closed_between(first_dirty.min(end), end));
        let total_bytes = clean_bytes + cleanable_bytes;
        let is_dirty =
            self.config.min_cleanable_dirty_ratio.is_exceeded_by(cleanable_bytes, total_bytes);
        let needs_cleaning = cleanable_bytes > 0 && (is_dirty || self.is_overdue(first_dirty, now));
        assert!(end <= self.active.base(), "the active segment must not be cleaned");
        assert!(!needs_cleaning || end <= high_watermark, "unstable records must not be cleaned");
        needs_cleaning.then_some(Candidate {
            partition: self.partition(),
            first_dirty,
            end,
            cleanable_bytes,
            total_bytes,
        })
    }

    /// Returns the offset at which the previous cleaning pass ended, or the log start offset if
    /// that offset is no longer within the log.
    fn first_dirty_offset(&self) -> Offset {
        let checkpointed =
            self.first_dirty.filter(|first| (self.start..=self.end_offset()).contains(first));
        checkpointed.unwrap_or(self.start)
    }

    /// Returns the base offset of the first segment that must not be cleaned.
    fn first_uncleanable(
        &self,
        first_dirty: Offset,
        high_watermark: Offset,
        now: Timestamp,
        disk: &mut dyn Disk,
    ) -> Offset {
        let lag = self.config.min_compaction_lag;
        let is_recent = |segment: &&Segment| segment.retention_timestamp(disk) > now.minus(lag);
        let first_recent = if lag == Duration::ZERO {
            None
        } else {
            self.closed_from(first_dirty).find(is_recent).map(Segment::base)
        };
        let bound = first_recent
            .unwrap_or(self.active.base())
            .min(high_watermark)
            .min(self.active.base())
            .max(first_dirty);
        // The cleanable range excludes the segment that contains `bound` and all later segments.
        self.closed_from(bound).next().map_or(self.active.base(), Segment::base)
    }

    /// Returns whether the first batch of the oldest dirty segment is older than
    /// `max.compaction.lag.ms`.
    fn is_overdue(&self, first_dirty: Offset, now: Timestamp) -> bool {
        let lag = self.config.max_compaction_lag;
        if lag == Duration::MAX {
            return false;
        }
        let first_batches =
            self.closed_from(first_dirty).filter_map(|segment| segment.batches().first());
        // Ignore batches that have no timestamp (`LogCleanerManager.maxCompactionDelay`).
        let oldest =
            first_batches.map(|batch| batch.max_timestamp).filter(|first| first.0 > 0).min();
        oldest.is_some_and(|oldest| oldest < now.minus(lag))
    }

    /// Returns the base offset of the oldest segment, which may be below the log start offset.
    pub(in crate::log) fn first_segment_base(&self) -> Offset {
        self.segments().next().map_or(self.start, Segment::base)
    }

    /// Returns the closed segments, starting with the segment that contains `from`.
    fn closed_from(&self, from: Offset) -> impl Iterator<Item = &Segment> {
        let active = self.active.base();
        self.segments_from(from).take_while(move |segment| segment.base() < active)
    }

    /// Returns the closed segments that start before `to`, beginning with the segment that contains
    /// `from`.
    pub(super) fn closed_between(
        &self,
        from: Offset,
        to: Offset,
    ) -> impl Iterator<Item = &Segment> {
        self.closed_from(from).take_while(move |segment| segment.base() < to)
    }
}

fn total_size<'a>(segments: impl Iterator<Item = &'a Segment>) -> u64 {
    segments.map(|segment| u64::from(segment.size())).sum()
}
