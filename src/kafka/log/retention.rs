//! Log retention, which deletes old segments.
//!
//! Retention deletes whole segments, oldest first, and stops at the first segment that must be
//! kept. A segment is deleted in three cases:
//!
//! * The segment is below the log start offset. This rule applies under every cleanup policy,
//!   including compaction.
//! * The cleanup policy includes `delete`, and the log would still hold at least `retention.bytes`
//!   bytes without the segment.
//! * The cleanup policy includes `delete`, and the segment's newest record is older than
//!   `retention.ms` according to this broker's wall clock. If no record has a timestamp, the file's
//!   modification time is used instead. With `retention-by-record-time = off`, the modification
//!   time is used for every segment.
//!
//! Only segments that lie entirely below the high watermark are deleted. If the active segment is
//! due for deletion, the log rolls a new segment first.
//!
//! Invariant: the log start offset never exceeds the high watermark, and the log always has at
//! least one segment.
//!
//! Source: `UnifiedLog.deleteOldSegments`, `deletableSegments`; KIP-33 (record timestamps instead
//! of file times), KIP-107 (log start offset).
//!
//! As in Kafka, time-based retention can have surprising effects. A record with a future timestamp
//! prevents the deletion of its segment and all later segments. A record with an old timestamp can
//! be deleted immediately, and a clock that jumps forward can empty the log.

use std::sync::Arc;

use super::partition_log::PartitionLog;
use super::segment::Segment;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::{LogFact, RetentionFacts, RetentionReason};
use tribunal_model::ids::Offset;
use tribunal_model::time::{Duration, Timestamp};

/// The inputs to a retention check that are not stored in the log itself.
#[derive(Clone, Copy, Debug)]
pub struct RetentionView {
    /// The high watermark. Only segments that lie entirely below this offset are deleted.
    pub high_watermark: Offset,
    /// The `retention-by-record-time` variant.
    pub by_record_time: Switch,
}

/// The properties of a segment that retention evaluates.
struct SegmentAge {
    base: Offset,
    /// The base offset of the next segment, or the log end offset for the active segment.
    end: Offset,
    size: u64,
    /// The timestamp from which the segment's age is measured.
    retention_timestamp: Timestamp,
    has_next: bool,
}

impl PartitionLog {
    /// Removes the segments that have exceeded a retention limit. Returns whether any segment was
    /// removed.
    ///
    /// If a disk operation fails, fences the log and returns the error.
    ///
    /// Tests: `tests/machines/golden/retention/the_youngest_record_counts.script`,
    /// `tests/machines/golden/retention/uncommitted_segments_are_not_deleted.script`.
    pub fn delete_expired_segments(
        &mut self,
        view: RetentionView,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let start = self.start;
        // Keep the active segment even if it is below the log start offset, because the next
        // records are appended to it.
        let below_start = |segment: &SegmentAge| segment.has_next && segment.end <= start;
        let mut any_deleted =
            self.delete_while(view, RetentionReason::BelowLogStart, below_start, cx)?;
        if !self.config.cleanup_policy.delete {
            return Ok(any_deleted);
        }
        if let Some(limit) = self.config.retention_bytes.0 {
            let mut excess = self.size_bytes().saturating_sub(limit);
            let is_excess = |segment: &SegmentAge| {
                let remaining_excess = excess.checked_sub(segment.size);
                excess = remaining_excess.unwrap_or(excess);
                remaining_excess.is_some()
            };
            let is_too_large = self.size_bytes() >= limit;
            any_deleted |=
                is_too_large && self.delete_while(view, RetentionReason::Size, is_excess, cx)?;
        }
        // ANCHOR: due-by-time
        let retention = self.config.retention_ms;
        if retention != Duration::MAX {
            let (now, retention_ms) =
                (cx.wall(), i64::try_from(retention.as_millis()).unwrap_or(i64::MAX));
            let is_old = |segment: &SegmentAge| {
                now.0.saturating_sub(segment.retention_timestamp.0) > retention_ms
            };
            any_deleted |= self.delete_while(view, RetentionReason::Time, is_old, cx)?;
        }
        // ANCHOR_END: due-by-time
        Ok(any_deleted)
    }

    /// Removes segments, oldest first, for as long as `is_deletable` returns true.
    fn delete_while(
        &mut self,
        view: RetentionView,
        reason: RetentionReason,
        mut is_deletable: impl FnMut(&SegmentAge) -> bool,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        // ANCHOR: delete-while
        let mut deletable = Vec::new();
        for (index, segment) in self.segments().enumerate() {
            let segment_age = self.segment_age(index, segment, view.by_record_time, cx);
            // Rolling an empty active segment would only recreate the same segment.
            let is_empty_active = !segment_age.has_next && segment_age.size == 0;
            // Uncommitted records may still need to be fetched, and the log start offset must not
            // exceed the high watermark (`UnifiedLog.deletableSegments`).
            if is_empty_active
                || segment_age.end > view.high_watermark
                || !is_deletable(&segment_age)
            {
                break;
            }
            deletable.push(segment_age);
        }
        // ANCHOR_END: delete-while
        if deletable.is_empty() {
            return Ok(false);
        }
        self.check_fence()?;
        let result = self.delete_segments(&deletable, view.high_watermark, reason, cx);
        self.fence_on_error(result, cx)?;
        Ok(true)
    }

    fn segment_age(
        &self,
        index: usize,
        segment: &Segment,
        by_record_time: Switch,
        cx: &mut Context<'_>,
    ) -> SegmentAge {
        let next = self.closed.get(index + 1).map(|next| next.base());
        let is_active = index == self.closed.len();
        let end = next.unwrap_or(if is_active { self.end_offset() } else { self.active.base() });
        let retention_timestamp = if by_record_time.is_on() {
            segment.retention_timestamp(cx)
        } else {
            segment.modified(cx)
        };
        SegmentAge {
            base: segment.base(),
            end,
            size: u64::from(segment.size()),
            retention_timestamp,
            has_next: !is_active,
        }
    }

    /// Emits events for the deletion and for the new log start offset, and then removes the
    /// segments.
    fn delete_segments(
        &mut self,
        deletable: &[SegmentAge],
        high_watermark: Offset,
        reason: RetentionReason,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        assert!(
            self.config.cleanup_policy.delete || matches!(reason, RetentionReason::BelowLogStart),
            "retention by time or size requires the cleanup policy `delete`"
        );
        if deletable.len() > self.closed.len() {
            self.roll(cx)?; // The active segment is due too, so the log needs a new active segment.
        }
        let partition = self.partition();
        let mut log_size = self.size_bytes();
        for SegmentAge { base, end, size, retention_timestamp, .. } in deletable {
            let segment = RetentionFacts {
                partition,
                base: *base,
                end: *end,
                size: *size,
                largest_timestamp: *retention_timestamp,
                wall: cx.wall(),
                log_size,
                high_watermark,
                why: reason,
            };
            cx.emit(LogFact::SegmentDeleted { segment: Arc::new(segment) });
            log_size -= size;
        }
        let end = deletable.last().map_or(self.start, |last| last.end);
        assert!(end <= high_watermark, "retention must not delete uncommitted records");
        assert!(
            !matches!(reason, RetentionReason::BelowLogStart) || end <= self.start,
            "the segment that contains the log start offset must be retained"
        );
        assert!(
            !matches!(reason, RetentionReason::Size)
                || Some(log_size) >= self.config.retention_bytes.0,
            "retention by size must keep at least retention.bytes"
        );
        // Advance the log start offset before removing the segments, so that a read below that
        // offset fails with OFFSET_OUT_OF_RANGE rather than with a missing-file error.
        self.move_start(end, cx)?;
        self.schedule_deletion(0..deletable.len(), cx)?;
        self.flushed = self.flushed.max(end);
        assert!(self.first_segment_base() == end, "retention must delete exactly the due segments");
        assert!(self.start >= end, "the log start offset must not be in a deleted segment");
        self.assert_invariants();
        self.location.sync_partition_dir(cx)
    }
}
