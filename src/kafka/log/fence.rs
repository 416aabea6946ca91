//! Fences a log after a disk failure, so that the log rejects all writes until the process
//! restarts.
//!
//! After a failed write, the number of bytes in the file is unknown, and another append could leave
//! a gap in the log. The log is therefore fenced immediately, before the failure is reported.
//!
//! Invariant: a fenced log never changes again. Reads remain possible as long as the disk can serve
//! them.
//!
//! Source: KAFKA-10778; `UnifiedLog.maybeHandleIOException`, `LocalLog.maybeHandleIOException`.

use std::sync::Arc;

use super::partition_log::PartitionLog;
use tribunal_model::context::Context;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::LogFact;

impl PartitionLog {
    /// Returns whether the log rejects writes because of a disk failure.
    #[must_use]
    pub fn is_fenced(&self) -> bool {
        self.fenced_by.is_some()
    }

    /// Returns the disk error that caused the log to be fenced.
    #[must_use]
    pub fn fenced_by(&self) -> Option<&StorageError> {
        self.fenced_by.as_deref()
    }

    /// Returns [`StorageError::Fenced`] if the log is fenced.
    pub(super) fn check_fence(&self) -> Result<(), StorageError> {
        if self.is_fenced() {
            Err(StorageError::Fenced(self.partition().to_string()))
        } else {
            Ok(())
        }
    }

    /// Fences the log if `result` is an error, and returns `result` unchanged.
    pub(super) fn fence_on_error<T>(
        &mut self,
        result: Result<T, StorageError>,
        cx: &mut Context<'_>,
    ) -> Result<T, StorageError> {
        if let Err(fault) = &result
            && !self.is_fenced()
        {
            self.fenced_by = Some(Arc::new(fault.clone()));
            let reason = Arc::new(fault.to_string());
            cx.emit(LogFact::LogFenced {
                partition: self.partition(),
                end: self.end_offset(),
                why: reason,
            });
        }
        result
    }
}

/// Converts a disk failure into the error code that clients and followers receive.
pub(super) fn storage_error(_: StorageError) -> ErrorCode {
    ErrorCode::KafkaStorageError
}
