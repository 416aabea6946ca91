//! The file format of metadata snapshots.
//!
//! A snapshot is a single file that replaces all log records below the snapshot's end offset. The
//! file uses the same record batch format as the log. A snapshot contains a header, the voter set,
//! the metadata records and a footer, in that order. The header, voter set and footer are control
//! records. A file without a footer is not a valid snapshot.
//!
//! Invariant: once a snapshot file has its final name, the file is complete and contains only
//! committed metadata. The file is written under a temporary name, flushed and renamed, and then
//! its directory is flushed.
//!
//! See KIP-630 and Kafka's `RecordsSnapshotWriter` and `FileRawSnapshotWriter`.

use bytes::{Bytes, BytesMut};

use super::state::replace;
use super::voters::{VoterEntry, VoterSet};
use tribunal_model::config::Switch;
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{LogDirectory, Offset, TopicPartition};
use tribunal_model::protocol::SnapshotId;
use tribunal_model::record::control::ControlRecord;
use tribunal_model::record::{BatchBuilder, RecordBatch, batches_of, restamp};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Timestamp;

/// The maximum size of a batch in a snapshot (Kafka's `MAX_BATCH_SIZE_BYTES`).
const BATCH_BYTES: usize = 8 << 20;

/// The decoded contents of a snapshot.
#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    /// The voter set in effect at the snapshot's end offset.
    pub voters: VoterEntry,
    pub records: Vec<Bytes>,
}

/// Returns the path of a snapshot file.
pub(super) fn file(id: SnapshotId) -> FilePath {
    FilePath::log(TopicPartition::METADATA, FileName::Snapshot(id.end, id.epoch))
}

/// Lists the snapshots on this disk, oldest first.
pub(super) fn list(cx: &mut Context<'_>) -> Vec<SnapshotId> {
    let names = cx.list(DirectoryPath::Log(LogDirectory::FIRST, TopicPartition::METADATA));
    let mut found: Vec<SnapshotId> = names.into_iter().filter_map(id_of).collect();
    found.stable_sort();
    found
}

fn id_of(name: FileName) -> Option<SnapshotId> {
    match name {
        FileName::Snapshot(end, epoch) => Some(SnapshotId { end, epoch }),
        _ => None,
    }
}

/// Encodes a snapshot. The batch that contains the voter set keeps the offset and epoch that it had
/// in the log.
pub(super) fn encode(voters: &VoterEntry, records: Vec<Bytes>, now: Timestamp) -> Bytes {
    let mut out = BytesMut::new();
    out.extend_from_slice(
        &ControlRecord::SnapshotHeader { last_contained_log_timestamp: now.0 }.batch(now),
    );
    out.extend_from_slice(&restamp(
        &voters.voters.to_record().batch(now),
        voters.offset,
        voters.epoch,
        None,
    ));
    let mut batch = BatchBuilder::new(now);
    for record in records {
        if !batch.is_empty() && batch.size_with(now, None, Some(&record), &[]) > BATCH_BYTES {
            out.extend_from_slice(&std::mem::replace(&mut batch, BatchBuilder::new(now)).build());
        }
        batch.append(now, None, Some(&record), &[]);
    }
    if !batch.is_empty() {
        out.extend_from_slice(&batch.build());
    }
    out.extend_from_slice(&ControlRecord::SnapshotFooter.batch(now));
    out.freeze()
}

/// Decodes a snapshot. Returns [`StorageError::Corrupt`] if the bytes are corrupt or the footer is
/// missing.
pub(super) fn decode(bytes: Bytes) -> Result<Snapshot, StorageError> {
    let (mut voters, mut records, mut is_complete) = (None, Vec::new(), false);
    for bytes in batches_of(bytes) {
        let batch = RecordBatch::decode(bytes?)?;
        if !batch.header.attributes.is_control() {
            records
                .extend(batch.records.into_iter().map(|record| record.value.unwrap_or_default()));
            continue;
        }
        for record in &batch.records {
            match ControlRecord::decode(record)? {
                ControlRecord::Voters { voters: listed } => {
                    let epoch = batch.header.leader_epoch.unwrap_or_default();
                    voters = Some(VoterEntry {
                        offset: batch.header.base_offset,
                        epoch,
                        voters: VoterSet::from_record(&listed)?,
                    });
                }
                // The footer is the last record, so a file without a footer has been truncated
                // (KIP-630).
                ControlRecord::SnapshotFooter => is_complete = true,
                ControlRecord::SnapshotHeader { .. }
                | ControlRecord::LeaderChange { .. }
                | ControlRecord::Abort { .. }
                | ControlRecord::Commit { .. } => {}
            }
        }
    }
    match voters {
        Some(voters) if is_complete => Ok(Snapshot { voters, records }),
        Some(_) | None => Err(StorageError::Corrupt {
            what: "snapshot",
            why: "the footer or the voter set is missing".to_owned(),
        }),
    }
}

/// Reads a snapshot from disk. Returns an error if the disk fails.
pub(super) fn read(id: SnapshotId, cx: &mut Context<'_>) -> Result<Bytes, StorageError> {
    let file = file(id);
    let length = cx.len(file).ok_or_else(|| StorageError::NoSuchFile(file.to_string()))?;
    cx.read(file, 0, length)
}

/// Writes a snapshot durably, so that it survives a power failure. Returns an error if the disk
/// fails.
pub(super) fn write(
    id: SnapshotId,
    bytes: Bytes,
    directory_sync: Switch,
    cx: &mut Context<'_>,
) -> Result<(), StorageError> {
    assert!(id.end > Offset::ZERO, "a snapshot must cover at least one record");
    replace(file(id), bytes, directory_sync, cx)
}
