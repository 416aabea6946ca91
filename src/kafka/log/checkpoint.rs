//! Checkpoint files, which store high watermarks, recovery points and leader epochs.
//!
//! A checkpoint is a small file that is replaced atomically. The broker writes the new content to a
//! temporary file, flushes and renames that file, and then flushes the directory. The format is the
//! same as in Kafka: one line with the version, one line with the number of entries, and one line
//! per entry.
//!
//! Invariant: after a power failure, the file contains either the old content or the new content,
//! never a mixture.
//!
//! Source: `CheckpointFile`, `OffsetCheckpointFile`, `LeaderEpochCheckpointFile`.
//!
//! Kafka differs: Kafka's checkpoints identify a topic by name, whereas these files use the numeric
//! topic ID.

use bytes::Bytes;

use super::epochs::EpochEntry;
use tribunal_model::config::Switch;
use tribunal_model::context::Disk;
use tribunal_model::decimal::push_decimal;
use tribunal_model::error::StorageError;
use tribunal_model::files::FilePath;
use tribunal_model::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};

const VERSION: &str = "0";

/// Replaces a checkpoint that stores one offset per partition. Returns an error if a [`Disk`]
/// operation fails.
pub fn write(
    file: FilePath,
    entries: &[(TopicPartition, Offset)],
    directory_sync: Switch,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    let line = |(topic_partition, offset): &(TopicPartition, Offset)| {
        [topic_partition.topic.0.into(), topic_partition.partition.0.into(), offset.0]
    };
    replace_lines(file, entries, line, directory_sync, disk)
}

/// Reads a checkpoint that stores one offset per partition. Returns an empty list if the file does
/// not exist.
///
/// Returns [`StorageError::Corrupt`] if the file is malformed, or another error if [`Disk::read`]
/// fails.
pub fn read(
    file: FilePath,
    disk: &mut dyn Disk,
) -> Result<Vec<(TopicPartition, Offset)>, StorageError> {
    content(file, disk)?.map_or_else(|| Ok(Vec::new()), |bytes| parse(&bytes))
}

/// Decodes a checkpoint that stores one offset per partition. Returns [`StorageError::Corrupt`] if
/// the content is malformed.
pub fn parse(bytes: &[u8]) -> Result<Vec<(TopicPartition, Offset)>, StorageError> {
    let entry = |[topic, partition, offset]: [u64; 3]| {
        let (topic, partition) = (u32::try_from(topic).ok()?, u32::try_from(partition).ok()?);
        Some((TopicPartition::new(TopicId(topic), PartitionIndex(partition)), Offset(offset)))
    };
    entries(bytes, entry)
}

/// Replaces a log's leader epoch checkpoint. Returns an error if a [`Disk`] operation fails.
pub(super) fn write_epochs(
    file: FilePath,
    epochs: &[EpochEntry],
    directory_sync: Switch,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    replace_lines(file, epochs, |entry| [entry.epoch.0.into(), entry.start.0], directory_sync, disk)
}

/// Reads a log's leader epoch checkpoint. Returns an empty list if the file does not exist.
///
/// Returns [`StorageError::Corrupt`] if the file is malformed, or another error if [`Disk::read`]
/// fails.
pub(super) fn read_epochs(
    file: FilePath,
    disk: &mut dyn Disk,
) -> Result<Vec<EpochEntry>, StorageError> {
    content(file, disk)?.map_or_else(|| Ok(Vec::new()), |bytes| parse_epochs(&bytes))
}

/// Decodes a leader epoch checkpoint. Returns [`StorageError::Corrupt`] if the content is
/// malformed.
pub(super) fn parse_epochs(bytes: &[u8]) -> Result<Vec<EpochEntry>, StorageError> {
    let entry = |[epoch, start]: [u64; 2]| {
        Some(EpochEntry { epoch: LeaderEpoch(u32::try_from(epoch).ok()?), start: Offset(start) })
    };
    entries(bytes, entry)
}

fn replace_lines<T, const N: usize>(
    file: FilePath,
    entries: &[T],
    fields: impl Fn(&T) -> [u64; N],
    directory_sync: Switch,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    let mut text = Vec::with_capacity(16 * (entries.len() + 1));
    text.extend_from_slice(VERSION.as_bytes());
    text.push(b'\n');
    push_decimal(&mut text, entries.len() as u64, 1);
    for entry in entries {
        for (index, field) in fields(entry).into_iter().enumerate() {
            text.push(if index == 0 { b'\n' } else { b' ' });
            push_decimal(&mut text, field, 1);
        }
    }
    text.push(b'\n');
    replace(file, Bytes::from(text), directory_sync, disk)
}

/// Replaces a small file atomically. Once this function returns, the new content survives a power
/// failure, unless the `folder-sync` variant has disabled directory flushes.
///
/// Returns an error if a [`Disk`] operation fails.
pub fn replace(
    file: FilePath,
    content: Bytes,
    directory_sync: Switch,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    let temporary = file.temporary();
    disk.delete(temporary)?; // An interrupted attempt may have left this file behind.
    disk.append(temporary, content)?;
    // Flush before renaming. Otherwise a power failure could leave a partially written file under
    // the final name.
    disk.sync(temporary)?;
    disk.rename(temporary, file)?;
    if directory_sync.is_on() { disk.sync_folder(file.folder) } else { Ok(()) }
}

fn content(file: FilePath, disk: &mut dyn Disk) -> Result<Option<Bytes>, StorageError> {
    match disk.len(file) {
        Some(length) => disk.read(file, 0, length).map(Some),
        None => Ok(None),
    }
}

fn entries<const N: usize, T>(
    bytes: &[u8],
    entry: impl Fn([u64; N]) -> Option<T>,
) -> Result<Vec<T>, StorageError> {
    let text = std::str::from_utf8(bytes).map_err(|_| corrupt("the file is not valid UTF-8"))?;
    let mut lines = text.lines();
    if lines.next() != Some(VERSION) {
        return Err(corrupt("the version is not supported"));
    }
    let count: usize = lines
        .next()
        .and_then(|line| line.parse().ok())
        .ok_or_else(|| corrupt("the entry count is missing"))?;
    let found: Option<Vec<T>> = lines.map(|line| numbers(line).and_then(&entry)).collect();
    // A truncated file has fewer entries than the count on its second line.
    found
        .filter(|found| found.len() == count)
        .ok_or_else(|| corrupt("an entry is malformed or missing"))
}

fn numbers<const N: usize>(line: &str) -> Option<[u64; N]> {
    let fields: Option<Vec<u64>> = line.split(' ').map(|field| field.parse().ok()).collect();
    fields?.try_into().ok()
}

fn corrupt(reason: &str) -> StorageError {
    StorageError::Corrupt { what: "checkpoint", why: reason.to_owned() }
}
