//! The files that store a server's quorum state and directory ID.
//!
//! The quorum state consists of the latest known epoch, the leader of that epoch and the server's
//! vote. Persisting the vote prevents a restarted server from voting twice in one epoch. The
//! directory ID identifies the log directory, so that the quorum can detect a replaced disk. Kafka
//! stores the same information in `quorum-state` and `meta.properties` (KIP-595, KIP-853).
//!
//! Invariant: the stored epoch never decreases, and a directory ID never changes. The quorum state
//! is durable before the server acts in a new epoch or sends a vote. Each update is written under a
//! temporary name, flushed and renamed, and then the directory is flushed.
//!
//! Kafka differs: the simulator uses a compact binary format instead of JSON and properties files.
//! A simulated server also formats its disk on first startup, whereas Kafka requires an operator to
//! format the disk beforehand.

use bytes::Bytes;

use tribunal_model::config::Switch;
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::{Field, record_fields, unknown};
use tribunal_model::files::{FileName, FilePath};
use tribunal_model::ids::{DirectoryId, LeaderEpoch, ProcessId, VoterKey};

/// The format version of both files.
const VERSION: u8 = 1;

/// The persistent election state of a quorum server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuorumState {
    /// The latest known epoch. The epoch is 0 before the first election.
    pub epoch: LeaderEpoch,
    /// The leader of `epoch`, if known.
    pub leader: Option<ProcessId>,
    /// The candidate that this server voted for in `epoch`.
    pub voted_for: Option<VoterKey>,
}

record_fields!(QuorumState { epoch, leader, voted_for });

impl QuorumState {
    /// Reads the quorum state file, or returns the default state if no election has created the
    /// file yet. Returns [`StorageError::Corrupt`] or [`StorageError::Truncated`] if the file is
    /// damaged, or another error if the disk fails.
    pub fn read(cx: &mut Context<'_>) -> Result<Self, StorageError> {
        Ok(read(FileName::QuorumState, cx)?.unwrap_or_default())
    }

    /// Replaces the quorum state file durably, so that the new state survives a power failure.
    /// Returns an error if the disk fails.
    pub fn write(&self, directory_sync: Switch, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let mut out = vec![VERSION];
        self.put(&mut out);
        replace(FilePath::root(FileName::QuorumState), Bytes::from(out), directory_sync, cx)
    }
}

/// Returns the ID of this log directory. An empty disk is assigned an ID derived from the server's
/// current incarnation. Returns [`StorageError::Corrupt`] or [`StorageError::Truncated`] if the
/// file is damaged, or another error if the disk fails.
pub(super) fn directory_id(
    directory_sync: Switch,
    cx: &mut Context<'_>,
) -> Result<DirectoryId, StorageError> {
    if let Some(stored) = read(FileName::MetaProperties, cx)? {
        return Ok(stored);
    }
    let fresh = DirectoryId(cx.incarnation().0);
    let mut out = vec![VERSION];
    fresh.put(&mut out);
    replace(FilePath::root(FileName::MetaProperties), Bytes::from(out), directory_sync, cx)?;
    Ok(fresh)
}

fn read<T: Field>(name: FileName, cx: &mut Context<'_>) -> Result<Option<T>, StorageError> {
    let file = FilePath::root(name);
    let Some(length) = cx.len(file) else { return Ok(None) };
    let bytes = cx.read(file, 0, length)?;
    let mut input: &[u8] = &bytes;
    match u8::take(&mut input)? {
        VERSION => T::take(&mut input).map(Some),
        other => Err(unknown("version of a quorum file", other)),
    }
}

/// Replaces a file atomically by writing, flushing and renaming a temporary file. Returns an error
/// if the disk fails.
pub(super) fn replace(
    file: FilePath,
    bytes: Bytes,
    directory_sync: Switch,
    cx: &mut Context<'_>,
) -> Result<(), StorageError> {
    // A temporary file may remain if the process stopped during an earlier write.
    cx.delete(file.temporary())?;
    cx.append(file.temporary(), bytes)?;
    cx.sync(file.temporary())?;
    cx.rename(file.temporary(), file)?;
    // Unless the directory is flushed, a power failure could undo the rename. The voter would then
    // lose its vote and could vote for a second candidate in the same epoch.
    if directory_sync.is_on() { cx.sync_folder(file.folder) } else { Ok(()) }
}
