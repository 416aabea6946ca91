//! Advances the log start offset and deletes whole logs.
//!
//! The log start offset advances when a client sends a DeleteRecords request, or when a follower
//! learns the leader's log start offset. The next retention check deletes the segments below that
//! offset. A whole log is deleted when its partition is removed from the broker.
//!
//! Invariant: the log start offset only moves forward and never exceeds the log end offset.
//! Deleting a log is atomic: after a power failure, the log either exists completely or does not
//! exist at all.
//!
//! Source: `UnifiedLog.maybeIncrementLogStartOffset`, `deleteOldSegments`,
//! `LogManager.asyncDelete`.
//!
//! Kafka differs: Kafka waits `file.delete.delay.ms` before removing the files of a deleted log,
//! whereas this implementation removes them immediately.

use super::location::LogLocation;
use super::partition_log::PartitionLog;
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::LogFact;
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::Offset;

impl PartitionLog {
    /// Advances the log start offset to `to`, unless it is already at or beyond `to`. Returns
    /// whether the offset changed.
    ///
    /// If a [`Disk`] operation fails, fences the log and returns the error.
    pub fn advance_start(
        &mut self,
        to: Offset,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let old = self.start_offset();
        if to <= old {
            return Ok(false);
        }
        assert!(to <= self.end_offset(), "the log start offset must not exceed the log end offset");
        self.check_fence()?;
        let moved = self.move_start(to, cx);
        self.fence_on_error(moved, cx)?;
        assert!(
            self.epochs.entries().first().is_none_or(|oldest| oldest.start >= to),
            "a leader epoch must not start before the log start offset"
        );
        Ok(true)
    }

    /// Advances the log start offset. Every change to the log start offset goes through this
    /// method, except for a full reset of the log.
    pub(super) fn move_start(
        &mut self,
        to: Offset,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let old = self.start_offset();
        if to <= old {
            return Ok(());
        }
        self.start = to;
        cx.emit(LogFact::LogStartAdvanced { partition: self.partition(), old, new: to });
        let mut epochs = self.epochs.clone();
        if epochs.truncate_from_start(to) { self.write_epochs(epochs, cx) } else { Ok(()) }
    }

    /// Deletes the log atomically. The partition directory is renamed first, so that recovery will
    /// not load a partially deleted log.
    ///
    /// Returns an error if a [`Disk`] operation fails. If the log directory cannot be flushed, the
    /// old directory name may reappear after a power failure.
    pub fn delete(self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        cx.rename_folder(
            self.location.partition_dir(),
            DirectoryPath::Deleted(self.location.directory, self.location.partition),
        )?;
        // The log is gone even if the remaining steps fail.
        cx.emit(LogFact::LogDeleted { partition: self.partition() });
        self.location.sync_log_dir(cx)?;
        remove_deleted(self.location, cx)
    }
}

/// Removes the files of a deleted log, either immediately or, after a crash, at the next startup.
/// Returns an error if [`Disk::delete`] fails.
fn remove_deleted(location: LogLocation, disk: &mut dyn Disk) -> Result<(), StorageError> {
    let dir = DirectoryPath::Deleted(location.directory, location.partition);
    for name in disk.list(dir) {
        disk.delete(dir.file(name))?;
    }
    if location.folder_sync.is_on() { disk.sync_folder(dir) } else { Ok(()) }
}

/// Completes an interrupted log deletion at startup. Returns an error if [`Disk::delete`] fails.
pub fn finish_deletion(
    location: impl Into<LogLocation>,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    remove_deleted(location.into(), disk)
}
