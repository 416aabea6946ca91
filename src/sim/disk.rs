//! A simulated disk with a page cache, power failures and injectable faults.
//!
//! Writes go to the page cache and become durable only when the file is synced. As on Linux, a directory must be synced separately
//! to make its entries durable. The disk counts its calls, and the simulator chooses their latency (see [`Calls`]).
//!
//! Invariant: synced state survives a power failure. The synced state includes each file's synced prefix and each directory's
//! entries as of the last [`Disk::sync_folder`]. A log directory also keeps the subdirectories that existed at its last sync. Only
//! a sync that fails or falsely reports success can break this invariant.
//!
//! Random choices determine what happens to unsynced state in a power failure. A file keeps an arbitrary prefix of its unsynced
//! bytes, so a record batch can be torn even within a sector. One sector of the surviving prefix may also be lost. A directory
//! keeps a prefix of its unsynced operations, because file systems journal those operations in order.
//!
//! | file | content |
//! |---|---|
//! | `disk` | the disk operations |
//! | `power` | power failures |
//! | `file` | the contents of a file, and which bytes are durable |
//! | `entries` | the entries of a directory, and its unsynced operations |
//! | `faults` | the rules that make disk calls fail |
//! | `struck` | the behavior of appends and reads under a fault |

mod entries;
mod faults;
mod file;
mod power;
mod struck;

use std::ops::Range;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use bytes::Bytes;

pub use faults::{DiskRule, Faulted, RuleScope, SECTOR_BYTES};

/// A deprecated alias for [`RuleScope`].
#[doc(hidden)]
#[deprecated(note = "renamed to `RuleScope`")]
pub type Place = RuleScope;

pub use power::{Loss, PowerLuck};

use entries::{DirectoryChange, DirectoryEntries};
use faults::{CallFault, DiskCall, DiskRules};
use file::DiskFile;
use tribunal_model::context::{Disk, DiskView};
use tribunal_model::error::StorageError;
use tribunal_model::event::{DiskFault, FaultIndex};
use tribunal_model::files::{FileName, FilePath, Folder};
use tribunal_model::time::{Duration, Timestamp};

/// A server's simulated disk. Clones share each directory until one of the clones modifies it.
#[derive(Clone, Debug, Default)]
pub struct SimDisk {
    folders: SortedMap<Folder, Arc<DirectoryEntries>>,
    /// The subdirectory operations performed since the last sync of the enclosing log directory.
    unsynced: Vec<FolderOperation>,
    calls: Calls,
    faults: DiskRules,
    /// The total size of all files, in bytes.
    used: u64,
    capacity: Option<u64>,
    /// The capacities that faults have set. The smallest capacity applies.
    limits: Vec<(u64, FaultIndex)>,
    /// The server's wall clock time, which is used for file modification times.
    wall: Timestamp,
}

/// The number of disk calls that a process made while handling one input, grouped by latency class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Calls {
    /// The number of appends, truncations, renames and deletions.
    pub writes: u32,
    pub reads: u32,
    /// The number of file and directory syncs.
    pub syncs: u32,
    /// The total extra latency of stalled calls.
    pub stalled: Duration,
}

/// An operation on a subdirectory of a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FolderOperation {
    Made(Folder),
    Renamed { from: Folder, to: Folder },
}

impl FolderOperation {
    fn subject(self) -> Folder {
        match self {
            Self::Made(folder) | Self::Renamed { to: folder, .. } => folder,
        }
    }
}

impl SimDisk {
    /// Returns whether any disk calls have been made since the counters were last reset.
    #[must_use]
    pub fn was_called(&self) -> bool {
        self.calls != Calls::default()
    }

    /// Returns the disk call counters and resets them.
    pub fn take_calls(&mut self) -> Calls {
        std::mem::take(&mut self.calls)
    }

    /// Returns the total size of all files, in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.used
    }

    /// Sets the disk capacity in bytes, or removes the limit if `bytes` is `None`. Existing data is kept even if it exceeds the new
    /// capacity.
    pub fn set_capacity(&mut self, bytes: Option<u64>) {
        self.capacity = bytes;
    }

    /// Limits the capacity until the rules of the fault `id` are removed. A write that exceeds the capacity is reported as faulted.
    #[doc(hidden)]
    pub fn limit_capacity(&mut self, id: FaultIndex, bytes: u64) {
        self.limits.push((bytes, id));
    }

    /// Adds a fault rule. If several rules match a disk call, the first matching rule applies.
    pub fn add_rule(&mut self, rule: DiskRule) {
        self.faults.add(rule);
    }

    /// Removes the rules that the given fault added.
    pub fn remove_rule(&mut self, id: FaultIndex) {
        self.faults.remove(id);
        self.limits.retain(|(_, other)| *other != id);
    }

    /// Returns whether a fault has affected any disk call that has not been reported yet.
    #[must_use]
    pub fn has_faulted(&self) -> bool {
        self.faults.has_struck()
    }

    /// Removes and returns the affected disk calls that have not been reported yet, in order.
    pub fn take_faulted(&mut self) -> Vec<Faulted> {
        self.faults.take_struck()
    }

    /// Removes a file as if it had never existed. Returns the file's length, or `None` if the file does not exist.
    pub fn lose_file(&mut self, file: FilePath) -> Option<u64> {
        let entries = Arc::make_mut(self.folders.get_mut(&file.folder)?);
        let lost = entries.take(file.name)?.length();
        // Discard the file's unsynced operations, because a power failure could otherwise undo a rename or deletion and restore the
        // file.
        entries.unsynced.retain(|operation| operation.subject() != file.name);
        self.used -= lost;
        Some(lost)
    }

    fn file(&self, path: FilePath) -> Option<&DiskFile> {
        self.folders.get(&path.folder)?.get(path.name)
    }

    fn file_mut(&mut self, path: FilePath) -> Result<&mut DiskFile, StorageError> {
        let missing = || StorageError::NoSuchFile(path.to_string());
        let entries = self.folders.get_mut(&path.folder).ok_or_else(missing)?;
        let index = entries.index_of(path.name).map_err(|_| missing())?;
        let (_, file) = Arc::make_mut(entries).files.get_mut(index).ok_or_else(missing)?;
        Ok(file)
    }

    /// Returns the entries of a directory, creating the directory if it does not exist.
    fn make_folder(&mut self, folder: Folder) -> &mut DirectoryEntries {
        let unsynced = &mut self.unsynced;
        let entries = self.folders.entry(folder).or_insert_with(|| {
            // Record a directory creation only for a partition directory. Log directories exist from the start of the run, and the
            // directory of a deleted partition is produced by renaming the original.
            if let Folder::Log(..) = folder {
                unsynced.push(FolderOperation::Made(folder));
            }
            Arc::default()
        });
        Arc::make_mut(entries)
    }

    /// Returns the fault that makes this call fail, if any. A stall only adds latency and does not fail the call.
    fn strike(&mut self, call: DiskCall, file: FilePath) -> Option<CallFault> {
        if self.faults.is_quiet() {
            return None;
        }
        let strike = self.faults.strike(call, file)?;
        if strike.fault == DiskFault::Stalled {
            self.calls.stalled = Duration(self.calls.stalled.0.saturating_add(strike.stall.0));
            self.faults.note(file, strike, None);
            return None;
        }
        Some(strike)
    }

    /// Returns an error if a fault rule matches this change to a directory entry or file length. Such changes are atomic, so they
    /// never partially succeed.
    fn fail_change(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.calls.writes += 1;
        let Some(strike) = self.strike(DiskCall::Change, file) else { return Ok(()) };
        self.faults.note(file, strike, None);
        Err(StorageError::Io(file.to_string()))
    }

    /// Appends bytes without applying fault rules. If the disk fills up, the bytes that fit stay in the file, as in a short write.
    fn put(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError> {
        let limit = self.limits.iter().min().copied();
        let capacity = limit.map(|(bytes, _)| bytes).or(self.capacity);
        let room = capacity.map_or(u64::MAX, |capacity| capacity.saturating_sub(self.used));
        let is_too_much = bytes.len() as u64 > room;
        if let Some((_, rule)) = limit.filter(|_| is_too_much) {
            self.faults.note(file, CallFault { fault: DiskFault::Full, rule, luck: 0, stall: Duration::ZERO }, None);
        }
        let fits = if is_too_much { bytes.slice(..usize::try_from(room).unwrap_or(0)) } else { bytes };
        self.used += fits.len() as u64;
        let wall = self.wall;
        let written = self.make_folder(file.folder).make(file.name);
        written.modified = wall;
        let at = written.append(fits);
        if is_too_much { Err(StorageError::DiskFull) } else { Ok(at) }
    }
}

impl Disk for SimDisk {
    fn append(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError> {
        self.calls.writes += 1;
        match self.strike(DiskCall::Append, file) {
            None => self.put(file, bytes),
            Some(strike) => self.put_struck(file, &bytes, strike),
        }
    }

    fn read(&mut self, file: FilePath, at: u64, count: u64) -> Result<Bytes, StorageError> {
        self.calls.reads += 1;
        if let Some(strike) = self.strike(DiskCall::Read, file) {
            return self.read_struck(file, at, count, strike);
        }
        let found = self.file(file).ok_or_else(|| StorageError::NoSuchFile(file.to_string()))?;
        found.read(at, count).ok_or_else(|| StorageError::ShortRead { file: file.to_string(), at, wanted: count })
    }

    fn len(&mut self, file: FilePath) -> Option<u64> {
        self.file(file).map(DiskFile::length)
    }

    fn truncate(&mut self, file: FilePath, to: u64) -> Result<(), StorageError> {
        self.fail_change(file)?;
        let wall = self.wall;
        let found = self.file_mut(file)?;
        let before = found.length();
        found.modified = wall;
        found.truncate(to);
        let cut = before - found.length();
        self.used -= cut;
        Ok(())
    }

    fn rename(&mut self, from: FilePath, to: FilePath) -> Result<(), StorageError> {
        assert!(from.folder == to.folder, "a file can only be renamed within its directory");
        // Match fault rules against the new file name, because a rule for a file must also apply when a rename replaces that file.
        self.fail_change(to)?;
        let missing = || StorageError::NoSuchFile(from.to_string());
        let entries = Arc::make_mut(self.folders.get_mut(&from.folder).ok_or_else(missing)?);
        let file = entries.take(from.name).ok_or_else(missing)?;
        // Keep the replaced file until the directory is synced, because a power failure could still undo the rename.
        let replaced = entries.put(to.name, file);
        self.used -= replaced.as_ref().map_or(0, DiskFile::length);
        entries.unsynced.push(DirectoryChange::Renamed { from: from.name, to: to.name, replaced });
        Ok(())
    }

    fn rename_folder(&mut self, from: Folder, to: Folder) -> Result<(), StorageError> {
        assert!(from.directory() == to.directory(), "a directory can only be renamed within its log directory");
        // Fault rules match on file paths, so use a file name that no real file has. The placeholder name prevents fault rules for
        // individual files from matching the directory rename.
        self.fail_change(from.file(FileName::Temporary(u8::MAX)))?;
        let Some(entries) = self.folders.remove(&from) else { return Ok(()) };
        let replaced = self.folders.insert(to, entries);
        assert!(replaced.is_none_or(|old| old.files.is_empty()), "a rename can only replace an empty directory");
        self.unsynced.push(FolderOperation::Renamed { from, to });
        Ok(())
    }

    fn delete(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.fail_change(file)?;
        if let Some(entries) = self.folders.get_mut(&file.folder) {
            let entries = Arc::make_mut(entries);
            if let Some(old) = entries.take(file.name) {
                self.used -= old.length();
                entries.unsynced.push(DirectoryChange::Deleted(file.name, old));
            }
        }
        Ok(())
    }

    fn list(&mut self, folder: Folder) -> Vec<FileName> {
        self.calls.reads += 1;
        DiskView::files(self, folder)
    }

    fn folders(&mut self) -> Vec<Folder> {
        self.calls.reads += 1;
        DiskView::folders(self)
    }

    fn sync(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.calls.syncs += 1;
        let Some(strike) = self.strike(DiskCall::Sync, file) else {
            // Sync only the file's contents. As with fsync on Linux, a new file's directory entry is durable only after
            // `sync_folder`.
            self.file_mut(file)?.sync();
            return Ok(());
        };
        self.faults.note(file, strike, None);
        if strike.fault == DiskFault::SyncLied {
            return self.file_mut(file).map(|_| ());
        }
        self.file_mut(file)?.fail_sync(strike.draw(0, 1) == 1);
        Err(StorageError::Io(file.to_string()))
    }

    fn sync_folder(&mut self, folder: Folder) -> Result<(), StorageError> {
        self.calls.syncs += 1;
        let any_file = folder.file(FileName::Temporary(u8::MAX));
        if let Some(strike) = self.strike(DiskCall::SyncFolder, any_file) {
            self.faults.note(any_file, strike, None);
            return if strike.fault == DiskFault::SyncLied { Ok(()) } else { Err(StorageError::Io(folder.to_string())) };
        }
        // Call `make_mut` only if there is something to change, because it copies the directory if a clone of the disk shares it.
        if let Some(entries) = self.folders.get_mut(&folder).filter(|entries| !entries.unsynced.is_empty()) {
            Arc::make_mut(entries).unsynced.clear();
        }
        // Partition directories are entries of their log directory, so syncing the log directory makes them durable.
        if let Folder::Root(directory) = folder {
            self.unsynced.retain(|operation| operation.subject().directory() != directory);
        }
        Ok(())
    }

    fn set_wall(&mut self, now: Timestamp) {
        self.wall = now;
    }

    fn modified(&mut self, file: FilePath) -> Option<Timestamp> {
        self.file(file).map(|found| found.modified)
    }

    fn set_modified(&mut self, file: FilePath, to: Timestamp) -> Result<(), StorageError> {
        self.fail_change(file)?;
        self.file_mut(file)?.modified = to;
        Ok(())
    }
}

impl DiskView for SimDisk {
    fn folders(&self) -> Vec<Folder> {
        self.folders.iter().filter(|(_, entries)| !entries.files.is_empty()).map(|(folder, _)| *folder).collect()
    }

    fn files(&self, folder: Folder) -> Vec<FileName> {
        self.folders.get(&folder).map_or_else(Vec::new, |entries| entries.files.iter().map(|(name, _)| *name).collect())
    }

    fn content(&self, file: FilePath) -> Option<Bytes> {
        let found = self.file(file)?;
        found.read(0, found.length())
    }

    fn not_durable(&self, file: FilePath) -> Vec<Range<u64>> {
        self.file(file).map_or_else(Vec::new, DiskFile::not_durable)
    }

    fn is_entry_durable(&self, file: FilePath) -> bool {
        let is_new = |entries: &Arc<DirectoryEntries>| entries.unsynced.iter().any(|operation| operation.subject() == file.name);
        let is_folder_new = self.unsynced.iter().any(|operation| operation.subject() == file.folder);
        !is_folder_new && !self.folders.get(&file.folder).is_some_and(is_new)
    }
}
