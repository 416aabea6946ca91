//! The input and error types for loading a log from disk.

use std::sync::Arc;

use tribunal_model::error::StorageError;
use tribunal_model::ids::Offset;

/// The log metadata that is stored outside the partition directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoadState {
    /// The high watermark, as stored in its checkpoint file.
    pub high_watermark: Offset,
    /// The recovery point, as stored in its checkpoint file. All records below this offset have
    /// been flushed.
    pub recovery_point: Offset,
    /// The log start offset, as stored in its checkpoint file.
    pub log_start: Offset,
    /// The end offset of the last cleaning pass, as stored in the cleaner checkpoint, or `None` if
    /// the log has never been cleaned.
    pub cleaned: Option<Offset>,
    /// Whether the last shutdown was clean, which implies that all data was flushed.
    pub was_clean: bool,
}

/// The reason that a log could not be loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadError {
    /// The log's files are inconsistent, so they are left untouched and the replica stays offline.
    /// The `LogRefused` event gives the reason.
    Refused(Arc<String>),
    /// A disk operation failed.
    Failed(StorageError),
}

impl From<StorageError> for LoadError {
    fn from(fault: StorageError) -> Self {
        Self::Failed(fault)
    }
}
