//! Truncates a follower's log.
//!
//! When a follower learns where its log diverges from the leader's log, it removes all records from
//! that offset onward. If the leader's log starts beyond the end of the follower's log, the
//! follower deletes its whole log and continues from the leader's log start offset.
//!
//! Invariant: segments are deleted from the end backward, so a crash leaves a prefix of the log.
//! The truncation event is emitted before any data is removed. After a crash, the log may contain
//! more records than the truncation event reports, but never fewer.
//!
//! Source: `LocalLog.truncateTo`, `truncateFullyAndStartAt`; KIP-101, KIP-279.
//!
//! Kafka differs: Kafka persists the truncated leader epochs in the background, whereas this
//! implementation persists them synchronously. Kafka also relies on the file system's journal to
//! order segment deletions. This implementation flushes the directory instead, because a power
//! failure could otherwise bring back a deleted segment after new records have been appended.

use std::sync::Arc;

use super::epochs::EpochCache;
use super::partition_log::PartitionLog;
use super::segment::Segment;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::{LogFact, TruncationReason};
use tribunal_model::ids::Offset;
use tribunal_model::internal::Repair;

impl PartitionLog {
    /// Removes every batch that contains an offset at or above `to`, and every epoch that starts at
    /// or after `to`. Epochs are removed even if no batch is removed, because an epoch without
    /// records may start at the log end offset.
    ///
    /// After the truncation, the log end offset normally equals `to`. If `to` falls within a batch,
    /// the log ends before that batch. If `to` is below the log start offset, the log ends at its
    /// start offset.
    ///
    /// If a disk operation fails, fences the log and returns the error.
    pub fn truncate_to(
        &mut self,
        to: Offset,
        reason: TruncationReason,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.check_fence()?;
        let result = self.try_truncate(to, reason, cx);
        self.fence_on_error(result, cx)?;
        assert!(
            self.epochs.entries().last().is_none_or(|latest| latest.start < to),
            "a truncation must remove the epochs of the removed records"
        );
        self.assert_invariants();
        Ok(())
    }

    fn try_truncate(
        &mut self,
        to: Offset,
        reason: TruncationReason,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let from = self.end_offset();
        if to < from {
            self.truncate_segments(from, to.max(self.start_offset()), reason, cx)?;
        }
        let mut epochs = self.epochs.clone();
        if epochs.truncate_from_end(to.min(self.end_offset())) {
            self.write_epochs(epochs, cx)
        } else {
            Ok(())
        }
    }

    /// Rebuilds the producer state for a log that now ends at `end`. Kafka starts from the latest
    /// snapshot, which holds only the last batch of each producer, and replays the rest of the log.
    fn reload_producers(&mut self, end: Offset, cx: &Context<'_>) {
        let before = Arc::clone(&self.producers);
        self.rebuild_producers(&before);
        // Source: `ProducerStateManager.truncateAndReload`.
        if !cx.is_repaired(Repair::RememberFiveBatches) {
            let loaded = Some(before.loaded_at).filter(|offset| *offset <= end);
            let snapshot = self.active.base().max(loaded.unwrap_or_default());
            Arc::make_mut(&mut self.producers).limit_to_snapshot(snapshot);
        }
    }

    /// Removes the end of the log. All partial truncations go through this method.
    fn truncate_segments(
        &mut self,
        from: Offset,
        to: Offset,
        reason: TruncationReason,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let end = self.end_after_truncation(to);
        assert!(end < from, "a truncation must remove at least one record");
        cx.emit(LogFact::LogTruncated { partition: self.partition(), from, to: end, why: reason });
        let drops_segments = self.active.base() > to;
        while self.active.base() > to {
            self.active.delete(cx)?;
            let previous = Arc::make_mut(&mut self.closed).pop();
            self.active = previous.expect("a segment starts at or before the truncation offset");
        }
        Arc::make_mut(&mut self.active).truncate_to(to, cx)?;
        if drops_segments {
            self.location.sync_partition_dir(cx)?;
            self.is_directory_unsynced = false;
        }
        assert_eq!(self.end_offset(), end, "the log must end at the reported offset");
        // Removing a marker reopens its transaction, even if the producer has expired in the
        // meantime.
        if !self.producers.is_empty()
            || self.producers.first_offset > end
            || self.producers.first_unstable(end).is_some()
        {
            self.reload_producers(end, cx);
        }
        // Any new records at the truncated offsets will need to be flushed.
        self.flushed = self.flushed.min(end);
        self.on_truncated(end);
        // Truncation removes whole batches, even one that contains the log start offset.
        self.start = self.start.min(end);
        assert!(end <= to, "a truncation must remove every record from its offset on");
        assert!(self.first_dirty <= Some(end), "truncated offsets must not count as cleaned");
        self.assert_producer_state();
        self.truncate_producer_snapshots(cx)
    }

    /// Updates the compaction state after a truncation, because new records that reuse the
    /// truncated offsets have not been cleaned.
    fn on_truncated(&mut self, end: Offset) {
        self.truncations += 1;
        self.first_dirty = self.first_dirty.map(|first| first.min(end));
    }

    /// Returns the end offset that the log would have after a truncation to `to`.
    #[must_use]
    pub fn end_after_truncation(&self, to: Offset) -> Offset {
        if to >= self.end_offset() {
            return self.end_offset();
        }
        let to = to.max(self.start_offset());
        let containing_segment = self.segments().rev().find(|segment| segment.base() <= to);
        containing_segment.map_or(self.start_offset(), |segment| segment.end_after_truncation(to))
    }

    /// Deletes the closed segments that lie entirely below `start`, because a snapshot has replaced
    /// them. Returns whether any segment was deleted.
    ///
    /// If a disk operation fails, fences the log and returns the error.
    pub fn drop_segments_below(
        &mut self,
        start: Offset,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        self.check_fence()?;
        let result = self.try_drop_segments_below(start, cx);
        self.fence_on_error(result, cx)
    }

    fn try_drop_segments_below(
        &mut self,
        start: Offset,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let count = self.closed.iter().take_while(|segment| segment.end() <= start).count();
        if count == 0 {
            return Ok(false);
        }
        // Delete the oldest segment first, so that a power failure partway through cannot leave a
        // gap in the log.
        for segment in Arc::make_mut(&mut self.closed).drain(..count) {
            segment.delete(cx)?;
        }
        self.location.sync_partition_dir(cx)?;
        self.is_directory_unsynced = false;
        self.flushed = self.flushed.max(self.start_offset());
        assert!(self.first_segment_base() <= start, "the records from the new start must remain");
        self.assert_invariants();
        Ok(true)
    }

    /// Deletes all records and resets the log to `offset`. A follower resets its log when the
    /// leader no longer has the records that the follower needs next.
    ///
    /// Afterward, the log is empty, and both its start offset and its end offset equal `offset`. If
    /// a disk operation fails, fences the log and returns the error.
    pub fn restart_at(&mut self, offset: Offset, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.check_fence()?;
        let result = self.try_restart(offset, cx);
        self.fence_on_error(result, cx)?;
        assert!(self.latest_epoch().is_none(), "a reset log must not keep leader epochs");
        assert!(self.producers.is_empty(), "a reset log must not keep producer state");
        self.assert_invariants();
        Ok(())
    }

    fn try_restart(&mut self, offset: Offset, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let (partition, start, end) = (self.partition(), self.start_offset(), self.end_offset());
        if start < end {
            cx.emit(LogFact::LogTruncated {
                partition,
                from: end,
                to: start,
                why: TruncationReason::BehindLogStart,
            });
        }
        for segment in self.segments().rev() {
            segment.delete(cx)?;
        }
        let fresh = Segment::new(self.location.partition_dir(), offset, cx.wall());
        fresh.create(cx)?;
        self.location.sync_partition_dir(cx)?;
        self.closed = Arc::default();
        self.active = Arc::new(fresh);
        self.start = offset;
        self.producers = Arc::default();
        self.flushed = offset;
        self.on_truncated(offset);
        self.is_directory_unsynced = false;
        if start != offset {
            cx.emit(LogFact::LogStartAdvanced { partition, old: start, new: offset });
        }
        // Clear the epochs of the deleted records, because stale epochs would give a wrong result
        // in the next divergence check (`UnifiedLog.truncateFullyAndStartAt`).
        let had_epochs = self.latest_epoch().is_some();
        if had_epochs { self.write_epochs(EpochCache::default(), cx) } else { Ok(()) }
    }
}
