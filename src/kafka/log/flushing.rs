//! Flushes a log to disk.
//!
//! A flush makes the segment data durable, along with the directory entries of the segment files
//! and of the partition directory. Soon after a segment is rolled, the server that owns the log
//! flushes that segment with [`PartitionLog::flush_closed`]. Kafka uses a background thread for
//! this flush.
//!
//! Invariant: every record below the flushed offset (Kafka's recovery point) survives a power
//! failure, provided that the disk honors sync requests. The flushed offset advances only after the
//! syncs have completed.
//!
//! Source: `UnifiedLog.flush`, `LocalLog.flush`; KAFKA-3968 (directories).

use super::partition_log::PartitionLog;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::LogFact;
use tribunal_model::ids::Offset;
use tribunal_model::time::{Duration, Instant};

impl PartitionLog {
    /// Flushes the whole log. Returns an error if
    /// [`Disk::sync`](tribunal_model::context::Disk::sync) fails.
    pub fn flush(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.flush_to(self.end_offset(), cx)
    }

    /// Returns whether the log has unflushed records and was last flushed at least `flush.ms` ago.
    #[must_use]
    pub fn is_flush_due(&self, now: Instant) -> bool {
        let interval = self.config.flush_interval;
        interval != Duration::MAX
            && self.flushed < self.end_offset()
            && now.since(self.flushed_at) >= interval
    }

    /// Flushes the closed segments, which Kafka does in the background after rolling a segment.
    /// Returns an error if [`Disk::sync`](tribunal_model::context::Disk::sync) fails.
    pub fn flush_closed(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.flush_to(self.active.base(), cx)
    }

    /// Returns whether any closed segment has not been flushed.
    #[must_use]
    pub fn has_unflushed_closed(&self) -> bool {
        self.flushed < self.active.base()
    }

    /// Flushes the log up to `to`, which must be the log end offset or the base offset of a
    /// segment. All flushes go through this method.
    fn flush_to(&mut self, to: Offset, cx: &mut Context<'_>) -> Result<(), StorageError> {
        assert!(to <= self.end_offset(), "a flush must not extend beyond the log end offset");
        if to <= self.flushed && !self.is_directory_unsynced && !self.is_directory_new {
            return Ok(());
        }
        self.check_fence()?;
        // After a failed flush, the operating system may have discarded the unwritten data. A retry
        // could then succeed even though the data never reached the disk. Fence the log instead of
        // retrying.
        let synced = self.sync_to(to, cx);
        self.fence_on_error(synced, cx)?;
        assert!(
            !self.is_directory_unsynced && !self.is_directory_new,
            "a flush must include the directory entries of new files"
        );
        if to > self.flushed {
            self.flushed = to;
            self.flushed_at = cx.mono();
            cx.emit(LogFact::LogFlushed { partition: self.partition(), to });
        }
        Ok(())
    }

    fn sync_to(&mut self, to: Offset, cx: &mut Context<'_>) -> Result<(), StorageError> {
        for segment in self.segments_from(self.flushed).filter(|segment| segment.base() < to) {
            segment.sync(segment.base() < self.active.base(), cx)?;
        }
        // A flushed file is still lost in a power failure if its directory entry has not been
        // flushed (KAFKA-3968).
        if self.is_directory_unsynced {
            self.location.sync_partition_dir(cx)?;
            self.is_directory_unsynced = false;
        }
        if self.is_directory_new {
            self.location.sync_log_dir(cx)?;
            self.is_directory_new = false;
        }
        Ok(())
    }

    /// Flushes the log if it has at least `flush.messages` unflushed records.
    pub(super) fn flush_if_due(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let is_due = self.end_offset().since(self.flushed) >= self.config.flush_messages;
        if is_due { self.flush(cx) } else { Ok(()) }
    }
}
