//! Manages a broker's log directories.
//!
//! This module loads the logs at startup, chooses a directory for each new log, writes the
//! checkpoints in each directory and handles disk failures.
//!
//! Each directory in `log.dirs` may be on a separate disk. After a single failed disk operation,
//! the broker stops using that directory until the next restart, and every replica in the directory
//! goes offline. The process exits if all directories have failed, or if the first directory fails,
//! because that directory holds the metadata log.
//!
//! Invariant: a replica is offline if and only if its directory has failed, its log was rejected as
//! inconsistent at startup, or no directory was available to create its log. A failed directory
//! stays failed until the next restart.
//!
//! Source: Kafka's `LogManager`, `LogDirFailureChannel`, `ReplicaManager.handleLogDirFailure`,
//! `CleanShutdownFileHandler`.
//!
//! Kafka differs: Kafka loads the topic configurations before the logs, and writes its checkpoints
//! even if they have not changed. In addition, Kafka does not flush the directory after deleting
//! the clean shutdown marker, so the marker can reappear after a power failure.
//!
//! Not modeled: moving replicas between directories, and broker directory IDs (KIP-858). Heartbeats
//! list the offline replicas instead of directory IDs.

use std::sync::Arc;
use tribunal_model::internal::Repair;
use tribunal_model::sorted::{SortedMap, StableSort};

use bytes::Bytes;

use super::Broker;
use super::core::BrokerCore;
use crate::controller::image::MetadataImage;
use crate::log::{LoadError, LoadState, LogLocation, PartitionLog, checkpoint, finish_deletion};
use crate::replica::{Partition, RoleChange};
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::{Fact, LogFact, ReplicaFact};
use tribunal_model::files::{DirectoryPath, FileName};
use tribunal_model::ids::{BrokerEpoch, LogDirectory, Offset, TopicPartition};

/// The entries of a checkpoint file, with one offset per partition.
type CheckpointEntries = Vec<(TopicPartition, Offset)>;

/// The log directories of a broker.
#[derive(Clone, Debug, Default)]
pub struct Logs {
    directories: Vec<Directory>,
    /// The replicas that are offline because their log could not be loaded or created, each with
    /// the reason.
    offline_logs: SortedMap<TopicPartition, Arc<String>>,
    previous_epoch: Option<BrokerEpoch>,
}

#[derive(Clone, Debug, Default)]
struct Directory {
    has_failed: bool,
    /// The current content of the checkpoint files, which is used to skip writes that would change
    /// nothing.
    written: [CheckpointEntries; 4],
}

/// A checkpoint file, which stores one offset for each log in a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckpointFile {
    HighWatermarks,
    RecoveryPoints,
    LogStarts,
    /// The first dirty offset of each log that has been cleaned.
    Cleaner,
}

impl CheckpointFile {
    fn name(self) -> FileName {
        match self {
            Self::HighWatermarks => FileName::HighWatermarkCheckpoint,
            Self::RecoveryPoints => FileName::RecoveryPointCheckpoint,
            Self::LogStarts => FileName::LogStartCheckpoint,
            Self::Cleaner => FileName::CleanerCheckpoint,
        }
    }

    fn offset_for(self, replica: &Partition) -> Option<Offset> {
        match self {
            Self::HighWatermarks => Some(replica.high_watermark()),
            Self::RecoveryPoints => Some(replica.log().flushed_offset()),
            Self::LogStarts => Some(replica.log().start_offset()),
            Self::Cleaner => replica.log().first_dirty(),
        }
    }

    fn written_fact(self, partitions: u32) -> LogFact {
        match self {
            Self::HighWatermarks => LogFact::HighWatermarksCheckpointed { partitions },
            Self::RecoveryPoints => LogFact::RecoveryPointsCheckpointed { partitions },
            Self::LogStarts => LogFact::LogStartsCheckpointed { partitions },
            Self::Cleaner => LogFact::CleanerCheckpointed { partitions },
        }
    }
}

impl Logs {
    /// Returns the broker epoch of the previous incarnation if every log directory contained a
    /// clean shutdown marker at startup (KIP-966).
    #[must_use]
    pub fn previous_epoch(&self) -> Option<BrokerEpoch> {
        self.previous_epoch
    }

    #[must_use]
    pub fn is_offline(&self, partition: TopicPartition) -> bool {
        self.offline_logs.contains_key(&partition)
    }

    /// Clears the offline status of a partition that is no longer assigned to this broker.
    pub(super) fn clear_offline(&mut self, partition: TopicPartition) {
        self.offline_logs.remove(&partition);
    }

    fn is_live(&self, directory: LogDirectory) -> bool {
        self.directories
            .get(usize::from(directory.0))
            .is_some_and(|dir_state| !dir_state.has_failed)
    }

    fn live(&self) -> impl Iterator<Item = LogDirectory> + use<> {
        let live: Vec<_> = (0..)
            .zip(&self.directories)
            .filter(|(_, dir_state)| !dir_state.has_failed)
            .map(|(number, _)| number)
            .collect();
        live.into_iter().map(LogDirectory)
    }
}

/// The content of the top-level files in a log directory.
struct DirectoryFiles {
    high_watermarks: CheckpointEntries,
    recovery_points: CheckpointEntries,
    log_starts: CheckpointEntries,
    cleaned: CheckpointEntries,
    /// The content of the clean shutdown marker, if the marker exists.
    clean_marker: Option<Bytes>,
}

impl DirectoryFiles {
    fn load_state(&self, partition: TopicPartition) -> LoadState {
        let entry = |entries: &CheckpointEntries| {
            entries
                .iter()
                .find(|(checkpointed, _)| *checkpointed == partition)
                .map(|(_, offset)| *offset)
        };
        let offset = |entries: &CheckpointEntries| entry(entries).unwrap_or(Offset::ZERO);
        LoadState {
            high_watermark: offset(&self.high_watermarks),
            recovery_point: offset(&self.recovery_points),
            log_start: offset(&self.log_starts),
            cleaned: entry(&self.cleaned),
            was_clean: self.clean_marker.is_some(),
        }
    }
}

impl BrokerCore {
    /// Loads the logs in every directory of `log.dirs`. A replica whose log cannot be read starts
    /// out offline.
    pub(super) fn open_logs(&mut self, cx: &mut Context<'_>) {
        let count = self.setup.config.log_dirs.0;
        self.logs.directories = vec![Directory::default(); usize::from(count)];
        let log_dirs = cx.folders();
        let mut markers = Vec::new();
        for directory in (0..count).map(LogDirectory) {
            let partition_dirs: Vec<DirectoryPath> = log_dirs
                .iter()
                .copied()
                .filter(|log_dir| log_dir.directory() == directory)
                .collect();
            match self.open_directory(directory, &partition_dirs, cx) {
                Ok(marker) => markers.push(marker),
                Err(fault) => self.take_unloaded_offline(&partition_dirs, &fault, cx),
            }
        }
        // If a log now ends before its checkpointed recovery point, the old checkpoint would
        // wrongly mark new records as flushed.
        self.write_checkpoint(CheckpointFile::RecoveryPoints, cx);
        let epoch = |marker: &Option<Bytes>| {
            marker.as_deref().and_then(|marker| std::str::from_utf8(marker).ok()?.parse().ok())
        };
        let first = markers.first().and_then(epoch);
        // Any log directory without a clean shutdown marker may have lost records, so the broker
        // must report an unclean shutdown to the controller
        // (`LogManager.readBrokerEpochFromCleanShutdownFiles`).
        let all_agree = markers.len() == usize::from(count)
            && markers.iter().all(|marker| epoch(marker) == first);
        self.logs.previous_epoch = first.filter(|_| all_agree).map(BrokerEpoch);
    }

    /// Loads the logs in one directory and returns the content of its clean shutdown marker.
    fn open_directory(
        &mut self,
        directory: LogDirectory,
        partition_dirs: &[DirectoryPath],
        cx: &mut Context<'_>,
    ) -> Result<Option<Bytes>, StorageError> {
        let root = DirectoryPath::Root(directory);
        let files = DirectoryFiles {
            high_watermarks: read_checkpoint(root, CheckpointFile::HighWatermarks, cx)?,
            recovery_points: read_checkpoint(root, CheckpointFile::RecoveryPoints, cx)?,
            log_starts: read_checkpoint(root, CheckpointFile::LogStarts, cx)?,
            cleaned: read_checkpoint(root, CheckpointFile::Cleaner, cx)?,
            // Delete the marker before loading the logs, so that a crash during loading counts as
            // an unclean shutdown (KAFKA-10471).
            clean_marker: self.remove_clean_marker(root, cx)?,
        };
        for log_dir in partition_dirs {
            match *log_dir {
                DirectoryPath::Deleted(_, partition) => {
                    finish_deletion(self.location(directory, partition), cx)?;
                }
                DirectoryPath::Log(_, partition) if partition != TopicPartition::METADATA => {
                    self.open_log(
                        self.location(directory, partition),
                        files.load_state(partition),
                        cx,
                    )?;
                }
                DirectoryPath::Log(..) | DirectoryPath::Root(_) => {}
            }
        }
        if let Some(dir_state) = self.logs.directories.get_mut(usize::from(directory.0)) {
            dir_state.written =
                [files.high_watermarks, files.recovery_points, files.log_starts, files.cleaned];
        }
        Ok(files.clean_marker)
    }

    /// Loads one log with the default topic configuration, because the actual configuration only
    /// arrives with the metadata.
    fn open_log(
        &mut self,
        location: LogLocation,
        load_state: LoadState,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        if self.partitions.get(location.partition).is_some() {
            let reason =
                format!("{} is a second log of {}", location.partition_dir(), location.partition);
            let why = Arc::new(reason.clone());
            cx.emit(LogFact::LogRefused { partition: location.partition, why });
            // Only an operator can decide which log is current (`LogManager.loadLog`).
            if !cx.is_repaired(Repair::IgnoreSecondLog) {
                cx.halt(reason);
            }
            return Ok(());
        }
        match PartitionLog::load(location, self.setup.topic_defaults.clone(), load_state, cx) {
            Ok(log) => self.partitions.insert(Partition::new(
                Arc::clone(&self.replica_setup),
                log,
                load_state.high_watermark,
            )),
            Err(LoadError::Refused(reason)) => self.take_offline(location.partition, &reason, cx),
            Err(LoadError::Failed(fault)) => return Err(fault),
        }
        Ok(())
    }

    /// Reads and deletes the clean shutdown marker. The marker is valid for only one startup,
    /// because the broker may crash before its next clean shutdown.
    fn remove_clean_marker(
        &self,
        root: DirectoryPath,
        cx: &mut Context<'_>,
    ) -> Result<Option<Bytes>, StorageError> {
        let file = root.file(FileName::CleanShutdown);
        let Some(length) = cx.len(file) else { return Ok(None) };
        let marker = cx.read(file, 0, length)?;
        cx.delete(file)?;
        if self.setup.variants.folder_sync.is_on() {
            cx.sync_folder(root)?;
        }
        Ok(Some(marker))
    }

    /// Marks a replica as offline because its log cannot be loaded or created.
    fn take_offline(
        &mut self,
        partition: TopicPartition,
        reason: &Arc<String>,
        cx: &mut Context<'_>,
    ) {
        if self.logs.offline_logs.insert(partition, Arc::clone(reason)).is_none() {
            cx.emit(ReplicaFact::ReplicaOffline { partition, why: Arc::clone(reason) });
        }
    }

    fn take_unloaded_offline(
        &mut self,
        partition_dirs: &[DirectoryPath],
        fault: &StorageError,
        cx: &mut Context<'_>,
    ) {
        let reason = Arc::new(fault.to_string());
        for log_dir in partition_dirs {
            match *log_dir {
                DirectoryPath::Log(_, partition) if partition != TopicPartition::METADATA => {
                    if self.partitions.get(partition).is_none() {
                        self.take_offline(partition, &reason, cx);
                    }
                }
                DirectoryPath::Log(..) | DirectoryPath::Root(_) | DirectoryPath::Deleted(..) => {}
            }
        }
    }

    /// Creates the log of a partition if it does not exist. Returns `false` if the replica is
    /// offline and cannot become a leader or a follower.
    pub(super) fn ensure_log(
        &mut self,
        partition: TopicPartition,
        image: &MetadataImage,
        cx: &mut Context<'_>,
    ) -> bool {
        let topic = image
            .topic(partition.topic)
            .expect("a topic's metadata record precedes those of its partitions");
        if let Some(replica) = self.partitions.get_mut(partition) {
            // The log was loaded before the topic's configuration was known.
            if replica.epoch().is_none() {
                replica.set_config(topic.effective_config(&self.setup.topic_defaults));
            }
            return true;
        }
        // Like Kafka, keep the replica offline until the next restart instead of creating an empty
        // log in another directory.
        if self.logs.is_offline(partition) {
            return false;
        }
        let config = topic.effective_config(&self.setup.topic_defaults);
        let Some(directory) = self.emptiest_directory() else { return false };
        assert!(self.logs.is_live(directory), "a log must not be created in a failed directory");
        match PartitionLog::create(self.location(directory, partition), config, cx) {
            Ok(log) => {
                self.partitions.insert(Partition::new(
                    Arc::clone(&self.replica_setup),
                    log,
                    Offset::ZERO,
                ));
                true
            }
            Err(fault) => {
                self.take_offline(partition, &Arc::new(fault.to_string()), cx);
                false
            }
        }
    }

    /// Returns the live directory with the fewest logs. If several directories are tied, returns
    /// the first.
    fn emptiest_directory(&self) -> Option<LogDirectory> {
        let mut live = self.logs.live();
        let first = live.next()?;
        let Some(second) = live.next() else { return Some(first) };
        let log_count = |directory| {
            self.partitions.iter().filter(|replica| replica.log().directory() == directory).count()
        };
        [first, second].into_iter().chain(live).min_by_key(|directory| log_count(*directory))
    }

    fn location(&self, directory: LogDirectory, partition: TopicPartition) -> LogLocation {
        LogLocation { directory, partition, folder_sync: self.setup.variants.folder_sync }
    }

    /// Returns the offline replicas, which the broker reports to the controller in its heartbeats.
    pub(super) fn offline_replicas(&self) -> Vec<TopicPartition> {
        let has_failed = self.logs.directories.iter().any(|directory| directory.has_failed);
        let failed = self
            .partitions
            .iter()
            .filter(|replica| has_failed && replica.is_offline())
            .map(Partition::partition);
        let mut offline: Vec<_> = self.logs.offline_logs.keys().copied().chain(failed).collect();
        offline.stable_sort();
        offline
    }

    /// Writes the given checkpoint file to each live log directory, skipping files whose content
    /// has not changed. A failed write takes the directory offline.
    pub(super) fn write_checkpoint(&mut self, kind: CheckpointFile, cx: &mut Context<'_>) {
        for directory in self.logs.live() {
            let replicas_in_dir =
                self.partitions.iter().filter(|replica| replica.log().directory() == directory);
            let now: CheckpointEntries = replicas_in_dir
                .filter_map(|replica| Some((replica.partition(), kind.offset_for(replica)?)))
                .collect();
            let Some(dir_state) = self.logs.directories.get_mut(usize::from(directory.0)) else {
                continue;
            };
            let [high_watermarks, recovery_points, log_starts, cleaned] = &mut dir_state.written;
            let written = match kind {
                CheckpointFile::HighWatermarks => high_watermarks,
                CheckpointFile::RecoveryPoints => recovery_points,
                CheckpointFile::LogStarts => log_starts,
                CheckpointFile::Cleaner => cleaned,
            };
            let file = DirectoryPath::Root(directory).file(kind.name());
            // Each write replaces the whole file, so skip the write if nothing has changed.
            if *written == now
                || checkpoint::write(file, &now, self.setup.variants.folder_sync, cx).is_err()
            {
                continue;
            }
            cx.emit(kind.written_fact(
                u32::try_from(now.len()).expect("a broker holds fewer than 2^32 partitions"),
            ));
            *written = now;
        }
    }

    /// Flushes the logs that have not been flushed for `flush.ms`.
    pub(super) fn flush_overdue_logs(&mut self, cx: &mut Context<'_>) {
        let is_due =
            |replica: &&Partition| replica.log().is_flush_due(cx.mono()) && !replica.is_offline();
        let due: Vec<_> = self.partitions.iter().filter(is_due).map(Partition::partition).collect();
        for partition in due {
            if let Some(replica) = self.partitions.get_mut(partition) {
                replica.flush(cx);
            }
        }
    }
}

impl Broker {
    /// Updates the checkpoints and handles disk failures at the end of each step.
    ///
    /// A truncation lowers a log's recovery point, and the old checkpoint would wrongly mark new
    /// records as flushed. A disk failure takes the affected log directory offline.
    pub(super) fn update_disk_state(&mut self, cx: &mut Context<'_>) {
        let is_truncated = |fact: &Fact| {
            matches!(
                fact,
                Fact::Log(LogFact::LogTruncated { .. } | LogFact::LogStartAdvanced { .. })
            )
        };
        if cx.has_emitted(is_truncated) {
            self.core.write_checkpoint(CheckpointFile::RecoveryPoints, cx);
            self.core.write_checkpoint(CheckpointFile::Cleaner, cx);
        }
        // Remove a deleted log from the cleaner checkpoint (`LogManager.asyncDelete`).
        let is_deleted = |fact: &Fact| matches!(fact, Fact::Log(LogFact::LogDeleted { .. }));
        if cx.has_emitted(is_deleted) {
            self.core.write_checkpoint(CheckpointFile::Cleaner, cx);
        }
        if cx.has_disk_failures() {
            self.handle_disk_failures(cx);
        }
    }

    fn handle_disk_failures(&mut self, cx: &mut Context<'_>) {
        loop {
            let failures = cx.take_disk_failures();
            if failures.is_empty() {
                return;
            }
            for (directory, fault) in failures {
                if self.core.logs.is_live(directory) {
                    self.fail_directory(directory, &fault, cx);
                }
            }
        }
    }

    fn fail_directory(
        &mut self,
        directory: LogDirectory,
        fault: &StorageError,
        cx: &mut Context<'_>,
    ) {
        if let Some(dir_state) = self.core.logs.directories.get_mut(usize::from(directory.0)) {
            assert!(!dir_state.has_failed, "a log directory fails once per incarnation");
            dir_state.has_failed = true;
        }
        cx.emit(LogFact::LogDirectoryFailed {
            directory: directory.0,
            why: Arc::new(fault.to_string()),
        });
        let replicas_in_dir =
            self.core.partitions.iter().filter(|replica| replica.log().directory() == directory);
        for partition in replicas_in_dir.map(Partition::partition).collect::<Vec<_>>() {
            let Some(replica) = self.core.partitions.get_mut(partition) else { continue };
            replica.become_offline(fault, cx);
            self.replicator.remove_partition(partition, cx);
            // Complete delayed requests immediately with KAFKA_STORAGE_ERROR.
            let change = RoleChange {
                announced: Some(cx.latest()),
                stopped_leading: true,
                high_watermark: None,
            };
            self.complete_after_role_change(partition, change, cx);
        }
        if directory == LogDirectory::FIRST {
            cx.halt(format!("the log directory of the metadata log failed: {fault}"));
        } else if self.core.logs.live().next().is_none() {
            cx.halt(format!("every log directory has failed: {fault}"));
        }
        // Notify the controller immediately, so that it can elect new leaders for these partitions.
        self.lifecycle.send_soon(cx);
    }

    /// Flushes all logs and writes the clean shutdown marker, which contains the broker epoch
    /// (KIP-966). No marker is written to a log directory that fails during the shutdown.
    pub(super) fn close_logs(&mut self, cx: &mut Context<'_>) {
        let epoch = self.lifecycle.epoch();
        let live_partitions: Vec<_> = self
            .core
            .partitions
            .iter()
            .filter(|replica| !replica.is_offline())
            .map(Partition::partition)
            .collect();
        for partition in live_partitions {
            if let Some(replica) = self.core.partitions.get_mut(partition) {
                replica.flush(cx);
                assert!(
                    replica.is_offline()
                        || replica.log().flushed_offset() == replica.log().end_offset(),
                    "a clean shutdown must flush the whole log"
                );
            }
        }
        // Write the checkpoints after the flush. If a recovery point were ahead of the flushed
        // data, the next recovery would skip records that may be corrupt.
        for kind in [
            CheckpointFile::RecoveryPoints,
            CheckpointFile::LogStarts,
            CheckpointFile::HighWatermarks,
        ] {
            self.core.write_checkpoint(kind, cx);
        }
        // Handle disk failures first, because a log directory that failed during the flush must not
        // get a clean shutdown marker.
        self.handle_disk_failures(cx);
        let content = Bytes::from(epoch.map_or(String::new(), |epoch| epoch.0.to_string()));
        for directory in self.core.logs.live() {
            let file = DirectoryPath::Root(directory).file(FileName::CleanShutdown);
            let written = checkpoint::replace(
                file,
                content.clone(),
                self.core.setup.variants.folder_sync,
                cx,
            );
            if written.is_err() {
                continue; // Without a marker, the next startup will verify this directory.
            }
        }
    }
}

/// Reads a checkpoint. A corrupt checkpoint is treated as empty, so that recovery verifies the logs
/// completely. Returns an error if the disk fails.
fn read_checkpoint(
    root: DirectoryPath,
    kind: CheckpointFile,
    cx: &mut Context<'_>,
) -> Result<CheckpointEntries, StorageError> {
    match checkpoint::read(root.file(kind.name()), cx) {
        Err(StorageError::Corrupt { .. }) => Ok(Vec::new()),
        other => other,
    }
}
