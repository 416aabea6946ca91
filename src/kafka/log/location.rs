//! Locates a log's partition directory and controls whether directories are flushed.
//!
//! A file's data and its directory entry are flushed separately. After a power failure, a flushed
//! segment can be missing if its partition directory was not flushed. Likewise, a partition
//! directory can be missing if the log directory was not flushed. Kafka has flushed directories
//! since KAFKA-3968, and the `folder-sync` variant can disable these flushes.

use tribunal_model::config::Switch;
use tribunal_model::context::Disk;
use tribunal_model::error::StorageError;
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{LogDirectory, TopicPartition};

/// The location of a log on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogLocation {
    pub directory: LogDirectory,
    pub partition: TopicPartition,
    /// Whether directories are flushed (the `folder-sync` variant).
    pub folder_sync: Switch,
}

impl From<TopicPartition> for LogLocation {
    /// Places the log in the first log directory, with directory flushes enabled.
    fn from(partition: TopicPartition) -> Self {
        Self { directory: LogDirectory::FIRST, partition, folder_sync: Switch::On }
    }
}

impl LogLocation {
    #[must_use]
    pub fn partition_dir(&self) -> DirectoryPath {
        DirectoryPath::Log(self.directory, self.partition)
    }

    pub(super) fn file(&self, name: FileName) -> FilePath {
        self.partition_dir().file(name)
    }

    /// Flushes the partition directory, which makes its file names durable. Returns an error if
    /// [`Disk::sync_folder`] fails.
    pub(super) fn sync_partition_dir(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        if self.folder_sync.is_on() { disk.sync_folder(self.partition_dir()) } else { Ok(()) }
    }

    /// Flushes the log directory, which makes the name of the partition directory durable. Returns
    /// an error if [`Disk::sync_folder`] fails.
    pub(super) fn sync_log_dir(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        if self.folder_sync.is_on() {
            disk.sync_folder(DirectoryPath::Root(self.directory))
        } else {
            Ok(())
        }
    }
}
