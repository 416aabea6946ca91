//! File and directory names on a server's disk, represented as small `Copy` values that display as
//! Kafka's file names.

use std::fmt;

use crate::ids::{LeaderEpoch, LogDirectory, Offset, TopicPartition};

/// A directory on a server's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DirectoryPath {
    /// The root of a log directory.
    Root(LogDirectory),
    /// The directory that holds one partition's log.
    Log(LogDirectory, TopicPartition),
    /// The renamed directory of a deleted log, which exists until its files are removed.
    Deleted(LogDirectory, TopicPartition),
}

impl DirectoryPath {
    /// Returns the log directory that this directory belongs to.
    #[must_use]
    pub fn directory(self) -> LogDirectory {
        match self {
            Self::Root(directory) | Self::Log(directory, _) | Self::Deleted(directory, _) => {
                directory
            }
        }
    }

    /// Returns the path of a file in this directory.
    #[must_use]
    pub fn file(self, name: FileName) -> FilePath {
        FilePath { folder: self, name }
    }
}

/// One of the files that make up a log segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SegmentFile {
    /// The log file, which contains the record batches.
    Batches,
    /// The index from offset to file position.
    OffsetIndex,
    /// The index from timestamp to offset.
    TimeIndex,
}

impl SegmentFile {
    /// All files of a segment. The log file comes last, because a segment exists only if its log
    /// file exists.
    pub const ALL: [Self; 3] = [Self::OffsetIndex, Self::TimeIndex, Self::Batches];

    /// Returns the name that this file has while the segment is part of the log.
    #[must_use]
    pub fn file_name(self, base: Offset) -> FileName {
        match self {
            Self::Batches => FileName::Segment(base),
            Self::OffsetIndex => FileName::OffsetIndex(base),
            Self::TimeIndex => FileName::TimeIndex(base),
        }
    }
}

/// The name of a file within a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileName {
    /// The log file of the segment with the given base offset.
    Segment(Offset),
    /// A segment's sparse index from offset to file position.
    OffsetIndex(Offset),
    /// A segment's sparse index from timestamp to offset.
    TimeIndex(Offset),
    /// The checkpoint of the start offset of each leader epoch (KIP-101).
    LeaderEpochCheckpoint,
    /// The checkpoint of each log's recovery point, below which all data is known to be on disk.
    RecoveryPointCheckpoint,
    /// The checkpoint of each partition's high watermark on this broker.
    HighWatermarkCheckpoint,
    /// The checkpoint of each partition's log start offset.
    LogStartCheckpoint,
    /// The current quorum epoch and the vote cast in that epoch.
    QuorumState,
    /// The marker file that is written during a clean shutdown and removed at the next startup.
    CleanShutdown,
    /// A metadata snapshot, identified by its exclusive end offset and the epoch of its last record
    /// (KIP-630).
    Snapshot(Offset, LeaderEpoch),
    /// The file that identifies a log directory (KIP-853).
    MetaProperties,
    /// The file that tracks how much of the metadata log a controller has already reported as
    /// events. Kafka has no such file.
    FactsEmitted,
    /// A temporary file that is renamed over the old version once it is fully written. The `u8`
    /// field identifies the kind of file that the temporary file replaces.
    Temporary(u8),
    /// The checkpoint that records how far each log has been compacted.
    CleanerCheckpoint,
    /// A marker file indicating that the log's segments may have gaps in their offsets. Kafka has
    /// no such file.
    Sparse,
    /// A segment that the cleaner is still writing.
    Cleaned(SegmentFile, Offset),
    /// A compacted segment that is about to replace the original segments.
    Swap(SegmentFile, Offset),
    /// A segment that has been removed from its log and is awaiting deletion.
    Removed(SegmentFile, Offset),
    /// A snapshot of each idempotent producer's most recent batches, up to the given offset
    /// (KIP-98).
    ProducerSnapshot(Offset),
}

/// The path of a file on a server's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePath {
    /// The directory that contains the file.
    pub folder: DirectoryPath,
    /// The name of the file within its directory.
    pub name: FileName,
}

impl FileName {
    /// Returns the base offset of a segment's log file, or `None` for any other file.
    #[must_use]
    pub fn segment_base(self) -> Option<Offset> {
        match self {
            Self::Segment(base) => Some(base),
            _ => None,
        }
    }

    /// Returns the base offset of a segment's index file, or `None` for any other file.
    #[must_use]
    pub fn index_base(self) -> Option<Offset> {
        match self {
            Self::OffsetIndex(base) | Self::TimeIndex(base) => Some(base),
            _ => None,
        }
    }
}

impl FilePath {
    /// Returns the path of a file in the root of the first log directory.
    #[must_use]
    pub fn root(name: FileName) -> Self {
        DirectoryPath::Root(LogDirectory::FIRST).file(name)
    }

    /// Returns the path of a file in a partition's log, within the first log directory.
    #[must_use]
    pub fn log(partition: TopicPartition, name: FileName) -> Self {
        DirectoryPath::Log(LogDirectory::FIRST, partition).file(name)
    }

    /// Returns the temporary path to which a new version of this file is written before it is
    /// renamed into place.
    #[must_use]
    pub fn temporary(self) -> Self {
        let number = match self.name {
            FileName::Segment(_) => 0,
            FileName::OffsetIndex(_) => 1,
            FileName::TimeIndex(_) => 2,
            FileName::LeaderEpochCheckpoint => 3,
            FileName::RecoveryPointCheckpoint => 4,
            FileName::HighWatermarkCheckpoint => 5,
            FileName::LogStartCheckpoint => 6,
            FileName::QuorumState => 7,
            FileName::CleanShutdown => 8,
            FileName::Snapshot(..) => 9,
            FileName::MetaProperties => 10,
            FileName::FactsEmitted => 11,
            FileName::CleanerCheckpoint => 12,
            FileName::Cleaned(..) => 13,
            FileName::Swap(..) => 14,
            FileName::Removed(..) => 15,
            FileName::Sparse => 16,
            FileName::ProducerSnapshot(_) => 17,
            FileName::Temporary(number) => number,
        };
        Self { folder: self.folder, name: FileName::Temporary(number) }
    }
}

impl fmt::Display for DirectoryPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Root(LogDirectory::FIRST) => f.write_str("."),
            Self::Root(directory) => write!(f, "d{}", directory.0),
            Self::Log(LogDirectory::FIRST, partition) => write!(f, "{partition}"),
            Self::Log(directory, partition) => write!(f, "d{}/{partition}", directory.0),
            Self::Deleted(LogDirectory::FIRST, partition) => write!(f, "{partition}-delete"),
            Self::Deleted(directory, partition) => write!(f, "d{}/{partition}-delete", directory.0),
        }
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Segment(base) => write!(f, "{:020}.log", base.0),
            Self::OffsetIndex(base) => write!(f, "{:020}.index", base.0),
            Self::TimeIndex(base) => write!(f, "{:020}.timeindex", base.0),
            Self::LeaderEpochCheckpoint => f.write_str("leader-epoch-checkpoint"),
            Self::RecoveryPointCheckpoint => f.write_str("recovery-point-offset-checkpoint"),
            Self::HighWatermarkCheckpoint => f.write_str("replication-offset-checkpoint"),
            Self::LogStartCheckpoint => f.write_str("log-start-offset-checkpoint"),
            Self::QuorumState => f.write_str("quorum-state"),
            Self::CleanShutdown => f.write_str(".kafka_cleanshutdown"),
            Self::Snapshot(end, epoch) => write!(f, "{:020}-{:010}.checkpoint", end.0, epoch.0),
            Self::MetaProperties => f.write_str("meta.properties"),
            // Do not change this file name. The name appears in disk failure events, so stored
            // traces and their hashes depend on it.
            Self::FactsEmitted => f.write_str("facts-told"),
            Self::Temporary(number) => write!(f, "{number}.tmp"),
            Self::CleanerCheckpoint => f.write_str("cleaner-offset-checkpoint"),
            Self::Sparse => f.write_str("sparse"),
            Self::Cleaned(part, base) => write!(f, "{}.cleaned", part.file_name(*base)),
            Self::Swap(part, base) => write!(f, "{}.swap", part.file_name(*base)),
            Self::Removed(part, base) => write!(f, "{}.deleted", part.file_name(*base)),
            Self::ProducerSnapshot(end) => write!(f, "{:020}.snapshot", end.0),
        }
    }
}

impl fmt::Display for FilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.folder, self.name)
    }
}
