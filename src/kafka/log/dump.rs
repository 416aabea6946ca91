//! Decodes the files on a disk for `tribunal dump`.
//!
//! Invariant: this module never modifies the disk and does not assume that any file is valid. Bytes
//! that cannot be decoded are reported together with their size.
//!
//! Source: Kafka's `DumpLogSegments`.

use std::ops::Range;

use bytes::Bytes;

use super::checkpoint;
use super::epochs::EpochEntry;
use tribunal_model::context::DiskView;
use tribunal_model::error::StorageError;
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{LogDirectory, Offset, TopicPartition};
use tribunal_model::record::{BatchHeader, HEADER_BYTES, Record, RecordBatch};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Timestamp;

/// The decoded files of one replica's log.
#[derive(Clone, Debug, PartialEq)]
pub struct LogDump {
    pub partition: TopicPartition,
    pub directory: LogDirectory,
    /// The log's segments, oldest first.
    pub segments: Vec<SegmentDump>,
    /// The leader epoch checkpoint, or `None` if the file does not exist.
    pub epochs: Option<Result<Vec<EpochEntry>, StorageError>>,
    /// The recovery point that the checkpoint file stores for this log. All records below this
    /// offset have been flushed.
    pub recovery_point: Option<Offset>,
    /// The high watermark that the checkpoint file stores for this log.
    pub high_watermark: Option<Offset>,
    /// The log start offset that the checkpoint file stores for this log.
    pub log_start: Option<Offset>,
    /// All files in the partition directory, sorted by name.
    pub files: Vec<FileDump>,
}

/// Describes a file, including the parts that a power failure could lose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileDump {
    pub path: FilePath,
    /// The length of the file in bytes.
    pub bytes: u64,
    /// The byte ranges that have not been flushed.
    pub not_durable: Vec<Range<u64>>,
    /// Whether the parent directory has been flushed since the file was created.
    pub is_entry_durable: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SegmentDump {
    /// The segment's base offset, which is also its file name.
    pub base: Offset,
    pub file: FileDump,
    /// The batches found by scanning the batch headers from the start of the file.
    pub batches: Vec<BatchDump>,
    /// Any trailing bytes that do not form a batch.
    pub rest: Option<TrailingBytesDump>,
    /// The offset index, or `None` if the file does not exist.
    pub offset_index: Option<Vec<OffsetEntryDump>>,
    /// The time index, or `None` if the file does not exist.
    pub time_index: Option<Vec<TimeEntryDump>>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct BatchDump {
    /// The byte position of the batch in the file.
    pub position: u64,
    pub header: BatchHeader,
    /// The corruption that was detected, such as an invalid checksum, or `None` if the batch is
    /// valid.
    pub damage: Option<StorageError>,
    /// Whether the entire batch has been flushed.
    pub is_durable: bool,
    /// The batch's records. The list is empty if the batch is corrupt or compressed.
    pub records: Vec<Record>,
}

/// Trailing bytes of a segment that do not form a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrailingBytesDump {
    /// The position of the first trailing byte in the file.
    pub position: u64,
    /// The number of trailing bytes.
    pub bytes: u64,
    /// The error that occurred when decoding the bytes as a batch.
    pub why: StorageError,
}

/// An offset index entry, which maps the last offset of a batch (`offset`) to the start of that
/// batch in the file (`position`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetEntryDump {
    pub offset: Offset,
    /// The byte position in the segment's log file.
    pub position: u32,
}

/// A time index entry, which states that no record up to `offset` is newer than `timestamp`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeEntryDump {
    pub timestamp: Timestamp,
    pub offset: Offset,
}

/// The top-level files of a log directory, which do not belong to any one log.
#[derive(Clone, Debug, PartialEq)]
pub struct DirectoryDump {
    pub directory: LogDirectory,
    /// The top-level files, sorted by name.
    pub files: Vec<FileDump>,
    /// The recovery point checkpoint, or `None` if the file does not exist.
    pub recovery_points: Option<Checkpoint>,
    /// The high watermark checkpoint. On a controller, this file instead stores the metadata offset
    /// up to which trace events have been emitted.
    pub high_watermarks: Option<Checkpoint>,
    /// The log start offset checkpoint.
    pub log_starts: Option<Checkpoint>,
    /// The raw content of the quorum state file, which the `raft` module can decode.
    pub quorum_state: Option<Bytes>,
    /// The raw content of `meta.properties`, which the `raft` module can decode.
    pub meta_properties: Option<Bytes>,
    /// Whether the last shutdown was clean.
    pub was_clean: bool,
    pub logs: Vec<TopicPartition>,
}

/// The content of a checkpoint file (one offset per partition), or the error from decoding it.
pub type Checkpoint = Result<Vec<(TopicPartition, Offset)>, StorageError>;

/// Returns the non-empty log directories in sorted order.
#[must_use]
pub fn directories(disk: &dyn DiskView) -> Vec<LogDirectory> {
    let mut found: Vec<LogDirectory> =
        disk.folders().into_iter().map(DirectoryPath::directory).collect();
    found.stable_sort();
    found.dedup();
    found
}

/// Decodes the top-level files of a log directory and lists its logs.
#[must_use]
pub fn dump_directory(directory: LogDirectory, disk: &dyn DiskView) -> DirectoryDump {
    let root = DirectoryPath::Root(directory);
    let checkpoint = |name| disk.content(root.file(name)).map(|bytes| checkpoint::parse(&bytes));
    let log = |dir| match dir {
        DirectoryPath::Log(other, partition) if other == directory => Some(partition),
        DirectoryPath::Log(..) | DirectoryPath::Root(_) | DirectoryPath::Deleted(..) => None,
    };
    DirectoryDump {
        directory,
        files: dump_files(root, disk),
        recovery_points: checkpoint(FileName::RecoveryPointCheckpoint),
        high_watermarks: checkpoint(FileName::HighWatermarkCheckpoint),
        log_starts: checkpoint(FileName::LogStartCheckpoint),
        quorum_state: disk.content(root.file(FileName::QuorumState)),
        meta_properties: disk.content(root.file(FileName::MetaProperties)),
        was_clean: disk.content(root.file(FileName::CleanShutdown)).is_some(),
        logs: disk.folders().into_iter().filter_map(log).collect(),
    }
}

/// Decodes the log of a partition, or returns `None` if no log directory contains that log.
#[must_use]
pub fn dump_log(partition: TopicPartition, disk: &dyn DiskView) -> Option<LogDump> {
    let dir = disk
        .folders()
        .into_iter()
        .find(|dir| matches!(dir, DirectoryPath::Log(_, other) if *other == partition))?;
    let directory_dump = dump_directory(dir.directory(), disk);
    let entry = |checkpoint: Option<Checkpoint>| {
        checkpoint?
            .ok()?
            .into_iter()
            .find_map(|(other, offset)| (other == partition).then_some(offset))
    };
    let names = disk.files(dir);
    let epochs = disk.content(dir.file(FileName::LeaderEpochCheckpoint));
    Some(LogDump {
        partition,
        directory: dir.directory(),
        segments: names.iter().filter_map(|name| dump_segment(dir, *name, disk)).collect(),
        epochs: epochs.map(|bytes| checkpoint::parse_epochs(&bytes)),
        recovery_point: entry(directory_dump.recovery_points),
        high_watermark: entry(directory_dump.high_watermarks),
        log_start: entry(directory_dump.log_starts),
        files: dump_files(dir, disk),
    })
}

fn dump_files(dir: DirectoryPath, disk: &dyn DiskView) -> Vec<FileDump> {
    disk.files(dir).into_iter().map(|name| dump_file(dir.file(name), disk)).collect()
}

fn dump_file(path: FilePath, disk: &dyn DiskView) -> FileDump {
    let bytes = disk.content(path).map_or(0, |content| content.len() as u64);
    FileDump {
        path,
        bytes,
        not_durable: disk.not_durable(path),
        is_entry_durable: disk.is_entry_durable(path),
    }
}

/// Decodes the segment with the given file name, or returns `None` if the file is not a segment.
fn dump_segment(dir: DirectoryPath, name: FileName, disk: &dyn DiskView) -> Option<SegmentDump> {
    let base = name.segment_base()?;
    let file = dump_file(dir.file(name), disk);
    let content = disk.content(file.path)?;
    let mut batches = Vec::new();
    let mut position = 0;
    let mut trailing = None;
    while position < content.len() {
        match dump_batch(&content, position, &file.not_durable) {
            Ok((batch, end)) => {
                batches.push(batch);
                position = end;
            }
            Err(error) => {
                trailing = Some(TrailingBytesDump {
                    position: position as u64,
                    bytes: (content.len() - position) as u64,
                    why: error,
                });
                break;
            }
        }
    }
    let offset_index = disk
        .content(dir.file(FileName::OffsetIndex(base)))
        .map(|bytes| offset_entries(base, &bytes));
    let time_index =
        disk.content(dir.file(FileName::TimeIndex(base))).map(|bytes| time_entries(base, &bytes));
    Some(SegmentDump { base, file, batches, rest: trailing, offset_index, time_index })
}

/// Decodes the batch at `position` and returns it with its end position. Returns an error if no
/// complete batch starts there.
fn dump_batch(
    content: &Bytes,
    position: usize,
    not_durable: &[Range<u64>],
) -> Result<(BatchDump, usize), StorageError> {
    let header = BatchHeader::parse(content.get(position..).unwrap_or_default())?;
    let size = usize::try_from(header.size).map_err(|_| StorageError::Truncated("batch"))?;
    let end =
        position.checked_add(size.max(HEADER_BYTES)).ok_or(StorageError::Truncated("batch"))?;
    if end > content.len() {
        return Err(StorageError::Truncated("batch"));
    }
    let (records, corruption) = match RecordBatch::decode(content.slice(position..end)) {
        Ok(batch) => (batch.records, None),
        Err(corruption) => (Vec::new(), Some(corruption)),
    };
    let is_durable =
        !not_durable.iter().any(|range| range.start < end as u64 && range.end > position as u64);
    Ok((
        BatchDump { position: position as u64, header, damage: corruption, is_durable, records },
        end,
    ))
}

fn offset_entries(base: Offset, bytes: &[u8]) -> Vec<OffsetEntryDump> {
    let entry = |raw: &[u8; 8]| {
        let [a, b, c, d, e, f, g, h] = *raw;
        OffsetEntryDump {
            offset: base.plus(u64::from(u32::from_be_bytes([a, b, c, d]))),
            position: u32::from_be_bytes([e, f, g, h]),
        }
    };
    bytes.as_chunks().0.iter().map(entry).collect()
}

fn time_entries(base: Offset, bytes: &[u8]) -> Vec<TimeEntryDump> {
    let entry = |raw: &[u8; 12]| {
        let [a, b, c, d, e, f, g, h, i, j, k, l] = *raw;
        TimeEntryDump {
            timestamp: Timestamp(i64::from_be_bytes([a, b, c, d, e, f, g, h])),
            offset: base.plus(u64::from(u32::from_be_bytes([i, j, k, l]))),
        }
    };
    bytes.as_chunks().0.iter().map(entry).collect()
}
