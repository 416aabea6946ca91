//! Retention: finds the segments to delete, and removes them from the log.
//!
//! Whole segments are deleted, oldest first, up to the first that has to be kept. A segment is deleted
//!
//! * if it is below the log start offset, whatever the policy;
//! * by size: if the log is at least `retention.bytes` large without it;
//! * by time: if its newest record is older than `retention.ms`, by this broker's wall clock. Without any timestamp in its
//!   records a segment's age is that of its file; with `retention-by-record-time = off` this holds for every segment.
//!
//! Only segments that are wholly below the high watermark are deleted. If the active segment is to be deleted, it is closed
//! first.
//!
//! Invariant: the log start offset never exceeds the high watermark, and the log always has a segment.
//!
//! Source: `UnifiedLog.deleteOldSegments`, `deletableSegments`; KIP-33 (timestamps in place of files), KIP-107 (log start).
//!
//! Called by: replica, for every log whose policy includes `delete`, and for compacted logs whose start offset has advanced.
//!
//! Some surprising results are those of Kafka: a record with a timestamp in the future keeps its segment and all later ones, one
//! with an old timestamp is deleted at once, and a clock that jumps ahead empties the log.

use std::sync::Arc;

use super::partition_log::PartitionLog;
use super::segment::Segment;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::{LogFact, RetentionFacts, RetentionReason};
use tribunal_model::ids::Offset;
use tribunal_model::time::{Duration, Timestamp};

/// The inputs of retention that the log does not have.
#[derive(Clone, Copy, Debug)]
pub struct RetentionView {
    /// Only segments that are wholly below it are deleted.
    pub high_watermark: Offset,
    /// Variant `retention-by-record-time`.
    pub by_record_time: Switch,
}

/// What retention needs of a segment.
struct SegmentAge {
    base: Offset,
    /// The base offset of the next one, or the log end offset.
    end: Offset,
    size: u64,
    /// The time from which its age counts.
    mark: Timestamp,
    has_next: bool,
}

impl PartitionLog {
    /// Removes the segments that have exceeded their retention. Returns whether there were any.
    ///
    /// Errors: as the disk's calls; the log is fenced then.
    ///
    /// Tests: `tests/machines/golden/retention/the_youngest_record_counts.script`,
    /// `tests/machines/golden/retention/uncommitted_segments_are_not_deleted.script`.
    pub fn delete_due_segments(&mut self, view: RetentionView, cx: &mut Context<'_>) -> Result<bool, StorageError> {
        let start = self.start;
        // The active segment is not closed for this reason: it takes the next records.
        let below_start = |segment: &SegmentAge| segment.has_next && segment.end <= start;
        let mut any = self.delete_while(view, RetentionReason::BelowLogStart, below_start, cx)?;
        if !self.config.cleanup_policy.delete {
            return Ok(any);
        }
        if let Some(limit) = self.config.retention_bytes.0 {
            let mut excess = self.size_bytes().saturating_sub(limit);
            let is_excess = |segment: &SegmentAge| {
                let fits = excess.checked_sub(segment.size);
                excess = fits.unwrap_or(excess);
                fits.is_some()
            };
            let is_too_large = self.size_bytes() >= limit;
            any |= is_too_large && self.delete_while(view, RetentionReason::Size, is_excess, cx)?;
        }
        // ANCHOR: due-by-time
        let kept = self.config.retention_ms;
        if kept != Duration::MAX {
            let (now, retention_ms) = (cx.wall(), i64::try_from(kept.as_millis()).unwrap_or(i64::MAX));
            let is_old = |segment: &SegmentAge| now.0.saturating_sub(segment.mark.0) > retention_ms;
            any |= self.delete_while(view, RetentionReason::Time, is_old, cx)?;
        }
        // ANCHOR_END: due-by-time
        Ok(any)
    }

    /// Removes segments, oldest first, as long as `is_due` says so.
    fn delete_while(
        &mut self,
        view: RetentionView,
        why: RetentionReason,
        mut is_due: impl FnMut(&SegmentAge) -> bool,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        // ANCHOR: delete-while
        let mut due = Vec::new();
        for (nth, segment) in self.segments().enumerate() {
            let segment_age = self.segment_age(nth, segment, view.by_record_time, cx);
            // Closing an empty active segment would only create the same one again.
            let is_empty_active = !segment_age.has_next && segment_age.size == 0;
            // Readers may still need what is not committed, and the log start offset must not exceed the high watermark
            // (`UnifiedLog.deletableSegments`).
            if is_empty_active || segment_age.end > view.high_watermark || !is_due(&segment_age) {
                break;
            }
            due.push(segment_age);
        }
        // ANCHOR_END: delete-while
        if due.is_empty() {
            return Ok(false);
        }
        self.check_fence()?;
        let done = self.drop_due(&due, view.high_watermark, why, cx);
        self.fencing(done, cx)?;
        Ok(true)
    }

    fn segment_age(&self, nth: usize, segment: &Segment, by_record_time: Switch, cx: &mut Context<'_>) -> SegmentAge {
        let next = self.closed.get(nth + 1).map(|next| next.base());
        let is_active = nth == self.closed.len();
        let end = next.unwrap_or(if is_active { self.end_offset() } else { self.active.base() });
        let mark = if by_record_time.is_on() { segment.age_mark(cx) } else { segment.modified(cx) };
        SegmentAge { base: segment.base(), end, size: u64::from(segment.size()), mark, has_next: !is_active }
    }

    /// Reports the deletion and the new log start offset, and removes the segments.
    fn drop_due(
        &mut self,
        due: &[SegmentAge],
        high_watermark: Offset,
        why: RetentionReason,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        if due.len() > self.closed.len() {
            self.roll(cx)?; // the active one goes as well: there must be another
        }
        let partition = self.partition();
        let mut log_size = self.size_bytes();
        for SegmentAge { base, end, size, mark, .. } in due {
            let segment = RetentionFacts {
                partition,
                base: *base,
                end: *end,
                size: *size,
                largest_timestamp: *mark,
                wall: cx.wall(),
                log_size,
                high_watermark,
                why,
            };
            cx.emit(LogFact::SegmentDeleted { segment: Arc::new(segment) });
            log_size -= size;
        }
        let end = due.last().map_or(self.start, |last| last.end);
        assert!(end <= high_watermark, "uncommitted records are not deleted");
        // The start offset advances before the segments go, so that a read below it gets OFFSET_OUT_OF_RANGE and not a missing
        // file.
        self.move_start(end, cx)?;
        self.set_aside(0..due.len(), cx)?;
        self.flushed = self.flushed.max(end);
        self.location.sync_folder(cx)
    }
}
