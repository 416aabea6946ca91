//! A simulated disk with a page cache, power failures and injectable faults.
//!
//! Writes go to the page cache and become durable only when the file is synced. As on Linux, a
//! directory must be synced separately to make its entries durable. The disk counts its calls, and
//! the simulator chooses their latency (see [`Calls`]).
//!
//! Invariant: synced state survives a power failure. The synced state includes each file's synced
//! prefix and each directory's entries as of the last [`Disk::sync_folder`]. A log directory also
//! keeps the subdirectories that existed at its last sync. Only a sync that fails or falsely
//! reports success can break this invariant.
//!
//! Random choices determine what happens to unsynced state in a power failure. A file keeps an
//! arbitrary prefix of its unsynced bytes, so a record batch can be torn even within a sector. One
//! sector of the surviving prefix may also be lost. A directory keeps a prefix of its unsynced
//! operations, because file systems journal those operations in order.
//!
//! | file | content |
//! |---|---|
//! | `disk` | the disk operations |
//! | `power` | power failures |
//! | `file` | the contents of a file, and which bytes are durable |
//! | `entries` | the entries of a directory, and its unsynced operations |
//! | `faults` | the rules that make disk calls fail |
//! | `faulty_io` | the behavior of appends and reads under a fault |

mod entries;
mod faults;
mod faulty_io;
mod file;
mod power;

use std::ops::Range;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use bytes::Bytes;

pub use faults::{DiskRule, FaultedCall, RuleScope, SECTOR_BYTES};

pub use power::{Loss, PowerLossModel};

use entries::{DirectoryChange, DirectoryEntries};
use faults::{CallFault, DiskCall, DiskRules};
use file::DiskFile;
use tribunal_model::context::{Disk, DiskView};
use tribunal_model::error::StorageError;
use tribunal_model::event::{DiskFault, FaultIndex};
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::time::{Duration, Timestamp};

/// A server's simulated disk. Clones share each directory until one of the clones modifies it.
#[derive(Clone, Debug, Default)]
pub struct SimDisk {
    directories: SortedMap<DirectoryPath, Arc<DirectoryEntries>>,
    /// The subdirectory operations performed since the last sync of the enclosing log directory.
    unsynced: Vec<DirectoryOperation>,
    calls: Calls,
    faults: DiskRules,
    /// The total size of all files, in bytes.
    used: u64,
    capacity: Option<u64>,
    /// The capacities that faults have set. The smallest capacity applies.
    limits: Vec<(u64, FaultIndex)>,
    /// Whether a fault or a capacity has ever applied, after which a broker may leave files behind.
    has_ever_failed: bool,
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
enum DirectoryOperation {
    Created(DirectoryPath),
    Renamed { from: DirectoryPath, to: DirectoryPath },
}

impl DirectoryOperation {
    fn subject(self) -> DirectoryPath {
        match self {
            Self::Created(dir) | Self::Renamed { to: dir, .. } => dir,
        }
    }
}

impl SimDisk {
    /// Returns whether a fault or a capacity limit can affect a call.
    pub(crate) fn has_faults(&self) -> bool {
        !self.faults.is_empty() || !self.limits.is_empty() || self.capacity.is_some()
    }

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

    /// Sets the disk capacity in bytes, or removes the limit if `bytes` is `None`. Existing data is
    /// kept even if it exceeds the new capacity.
    pub fn set_capacity(&mut self, bytes: Option<u64>) {
        self.has_ever_failed |= bytes.is_some();
        self.capacity = bytes;
    }

    /// Limits the capacity until the rules of the fault `id` are removed. A write that exceeds the
    /// capacity is reported as faulted.
    #[doc(hidden)]
    pub fn limit_capacity(&mut self, id: FaultIndex, bytes: u64) {
        self.has_ever_failed = true;
        self.limits.push((bytes, id));
    }

    /// Adds a fault rule. If several rules match a disk call, the first matching rule applies.
    pub fn add_rule(&mut self, rule: DiskRule) {
        self.has_ever_failed = true;
        self.faults.add(rule);
    }

    pub(crate) fn has_ever_failed(&self) -> bool {
        self.has_ever_failed
    }

    /// Removes the rules that the given fault added.
    pub fn remove_rule(&mut self, id: FaultIndex) {
        self.faults.remove(id);
        self.limits.retain(|(_, other)| *other != id);
    }

    /// Returns whether a fault has affected any disk call that has not been reported yet.
    #[must_use]
    pub fn has_faulted(&self) -> bool {
        self.faults.has_faulted()
    }

    /// Removes and returns the affected disk calls that have not been reported yet, in order.
    pub fn take_faulted(&mut self) -> Vec<FaultedCall> {
        self.faults.take_faulted()
    }

    /// Removes a file as if it had never existed. Returns the file's length, or `None` if the file
    /// does not exist.
    pub fn lose_file(&mut self, file: FilePath) -> Option<u64> {
        let entries = Arc::make_mut(self.directories.get_mut(&file.folder)?);
        let lost = entries.take(file.name)?.length();
        // Discard the file's unsynced operations, because a power failure could otherwise undo a
        // rename or deletion and restore the file.
        entries.unsynced.retain(|operation| operation.entry_name() != file.name);
        self.used -= lost;
        Some(lost)
    }

    fn file(&self, path: FilePath) -> Option<&DiskFile> {
        self.directories.get(&path.folder)?.get(path.name)
    }

    fn file_mut(&mut self, path: FilePath) -> Result<&mut DiskFile, StorageError> {
        let missing = || StorageError::NoSuchFile(path.to_string());
        let entries = self.directories.get_mut(&path.folder).ok_or_else(missing)?;
        let index = entries.index_of(path.name).map_err(|_| missing())?;
        let (_, file) = Arc::make_mut(entries).files.get_mut(index).ok_or_else(missing)?;
        Ok(file)
    }

    /// Returns the entries of a directory, creating the directory if it does not exist.
    fn ensure_directory(&mut self, dir: DirectoryPath) -> &mut DirectoryEntries {
        let unsynced = &mut self.unsynced;
        let entries = self.directories.entry(dir).or_insert_with(|| {
            // Record a directory creation only for a partition directory. Log directories exist
            // from the start of the run, and the directory of a deleted partition is produced by
            // renaming the original.
            if let DirectoryPath::Log(..) = dir {
                unsynced.push(DirectoryOperation::Created(dir));
            }
            Arc::default()
        });
        Arc::make_mut(entries)
    }

    /// Returns the fault that makes this call fail, if any. A stall only adds latency and does not
    /// fail the call.
    #[inline]
    fn injected_fault(&mut self, call: DiskCall, file: FilePath) -> Option<CallFault> {
        if self.faults.is_empty() { None } else { self.apply_rules(call, file) }
    }

    #[cold]
    fn apply_rules(&mut self, call: DiskCall, file: FilePath) -> Option<CallFault> {
        let call_fault = self.faults.fire(call, file)?;
        if call_fault.fault == DiskFault::Stalled {
            self.calls.stalled = Duration(self.calls.stalled.0.saturating_add(call_fault.stall.0));
            self.faults.record(file, call_fault, None);
            return None;
        }
        Some(call_fault)
    }

    /// Returns an error if a fault rule matches this change to a directory entry or file length.
    /// Such changes are atomic, so they never partially succeed.
    fn check_change_fault(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.calls.writes += 1;
        let Some(call_fault) = self.injected_fault(DiskCall::Change, file) else { return Ok(()) };
        self.faults.record(file, call_fault, None);
        Err(StorageError::Io(file.to_string()))
    }

    /// Appends bytes without applying fault rules. If the disk fills up, the bytes that fit stay in
    /// the file, as in a short write.
    fn append_raw(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError> {
        let limit = self.limits.iter().min().copied();
        let capacity = limit.map(|(bytes, _)| bytes).or(self.capacity);
        let free_bytes = capacity.map_or(u64::MAX, |capacity| capacity.saturating_sub(self.used));
        let exceeds_capacity = bytes.len() as u64 > free_bytes;
        if let Some((_, rule)) = limit.filter(|_| exceeds_capacity) {
            self.faults.record(
                file,
                CallFault { fault: DiskFault::Full, rule, seed: 0, stall: Duration::ZERO },
                None,
            );
        }
        let fits = if exceeds_capacity {
            bytes.slice(..usize::try_from(free_bytes).unwrap_or(0))
        } else {
            bytes
        };
        self.used += fits.len() as u64;
        let wall = self.wall;
        let written = self.ensure_directory(file.folder).get_or_create(file.name);
        written.modified = wall;
        let position = written.append(fits);
        if exceeds_capacity { Err(StorageError::DiskFull) } else { Ok(position) }
    }
}

impl Disk for SimDisk {
    fn append(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError> {
        self.calls.writes += 1;
        match self.injected_fault(DiskCall::Append, file) {
            None => self.append_raw(file, bytes),
            Some(call_fault) => self.append_with_fault(file, &bytes, call_fault),
        }
    }

    fn read(&mut self, file: FilePath, position: u64, count: u64) -> Result<Bytes, StorageError> {
        self.calls.reads += 1;
        if let Some(call_fault) = self.injected_fault(DiskCall::Read, file) {
            return self.read_with_fault(file, position, count, call_fault);
        }
        let found = self.file(file).ok_or_else(|| StorageError::NoSuchFile(file.to_string()))?;
        found.read(position, count).ok_or_else(|| StorageError::ShortRead {
            file: file.to_string(),
            at: position,
            wanted: count,
        })
    }

    fn len(&mut self, file: FilePath) -> Option<u64> {
        self.file(file).map(DiskFile::length)
    }

    fn truncate(&mut self, file: FilePath, to: u64) -> Result<(), StorageError> {
        self.check_change_fault(file)?;
        let wall = self.wall;
        let found = self.file_mut(file)?;
        let before = found.length();
        found.modified = wall;
        found.truncate(to);
        let truncated = before - found.length();
        self.used -= truncated;
        Ok(())
    }

    fn rename(&mut self, from: FilePath, to: FilePath) -> Result<(), StorageError> {
        assert!(from.folder == to.folder, "a file can only be renamed within its directory");
        // Match fault rules against the new file name, because a rule for a file must also apply
        // when a rename replaces that file.
        self.check_change_fault(to)?;
        let missing = || StorageError::NoSuchFile(from.to_string());
        let entries = Arc::make_mut(self.directories.get_mut(&from.folder).ok_or_else(missing)?);
        let file = entries.take(from.name).ok_or_else(missing)?;
        // Keep the replaced file until the directory is synced, because a power failure could still
        // undo the rename.
        let replaced = entries.put(to.name, file);
        self.used -= replaced.as_ref().map_or(0, DiskFile::length);
        entries.unsynced.push(DirectoryChange::Renamed { from: from.name, to: to.name, replaced });
        Ok(())
    }

    fn rename_folder(
        &mut self,
        from: DirectoryPath,
        to: DirectoryPath,
    ) -> Result<(), StorageError> {
        assert!(
            from.directory() == to.directory(),
            "a directory can only be renamed within its log directory"
        );
        // Fault rules match on file paths, so use a file name that no real file has. The
        // placeholder name prevents fault rules for individual files from matching the directory
        // rename.
        self.check_change_fault(from.file(FileName::Temporary(u8::MAX)))?;
        let Some(entries) = self.directories.remove(&from) else { return Ok(()) };
        let replaced = self.directories.insert(to, entries);
        assert!(
            replaced.is_none_or(|old| old.files.is_empty()),
            "a rename can only replace an empty directory"
        );
        self.unsynced.push(DirectoryOperation::Renamed { from, to });
        Ok(())
    }

    fn delete(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.check_change_fault(file)?;
        if let Some(entries) = self.directories.get_mut(&file.folder) {
            let entries = Arc::make_mut(entries);
            if let Some(old) = entries.take(file.name) {
                self.used -= old.length();
                entries.unsynced.push(DirectoryChange::Deleted(file.name, old));
            }
        }
        Ok(())
    }

    fn list(&mut self, dir: DirectoryPath) -> Vec<FileName> {
        self.calls.reads += 1;
        DiskView::files(self, dir)
    }

    fn folders(&mut self) -> Vec<DirectoryPath> {
        self.calls.reads += 1;
        DiskView::folders(self)
    }

    fn sync(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.calls.syncs += 1;
        let Some(call_fault) = self.injected_fault(DiskCall::Sync, file) else {
            // Sync only the file's contents. As with fsync on Linux, a new file's directory entry
            // is durable only after `sync_folder`.
            self.file_mut(file)?.sync();
            return Ok(());
        };
        self.faults.record(file, call_fault, None);
        if call_fault.fault == DiskFault::SyncLied {
            return self.file_mut(file).map(|_| ());
        }
        self.file_mut(file)?.fail_sync(call_fault.sample(0, 1) == 1);
        Err(StorageError::Io(file.to_string()))
    }

    fn sync_folder(&mut self, dir: DirectoryPath) -> Result<(), StorageError> {
        self.calls.syncs += 1;
        let any_file = dir.file(FileName::Temporary(u8::MAX));
        if let Some(call_fault) = self.injected_fault(DiskCall::SyncDirectory, any_file) {
            self.faults.record(any_file, call_fault, None);
            return if call_fault.fault == DiskFault::SyncLied {
                Ok(())
            } else {
                Err(StorageError::Io(dir.to_string()))
            };
        }
        // Call `make_mut` only if there is something to change, because it copies the directory if
        // a clone of the disk shares it.
        if let Some(entries) =
            self.directories.get_mut(&dir).filter(|entries| !entries.unsynced.is_empty())
        {
            Arc::make_mut(entries).unsynced.clear();
        }
        // Partition directories are entries of their log directory, so syncing the log directory
        // makes them durable.
        if let DirectoryPath::Root(directory) = dir {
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
        self.check_change_fault(file)?;
        self.file_mut(file)?.modified = to;
        Ok(())
    }
}

impl DiskView for SimDisk {
    fn folders(&self) -> Vec<DirectoryPath> {
        self.directories
            .iter()
            .filter(|(_, entries)| !entries.files.is_empty())
            .map(|(dir, _)| *dir)
            .collect()
    }

    fn files(&self, dir: DirectoryPath) -> Vec<FileName> {
        self.directories
            .get(&dir)
            .map_or_else(Vec::new, |entries| entries.files.iter().map(|(name, _)| *name).collect())
    }

    fn content(&self, file: FilePath) -> Option<Bytes> {
        let found = self.file(file)?;
        found.read(0, found.length())
    }

    fn not_durable(&self, file: FilePath) -> Vec<Range<u64>> {
        self.file(file).map_or_else(Vec::new, DiskFile::not_durable)
    }

    fn is_entry_durable(&self, file: FilePath) -> bool {
        let is_new = |entries: &Arc<DirectoryEntries>| {
            entries.unsynced.iter().any(|operation| operation.entry_name() == file.name)
        };
        let is_directory_new =
            self.unsynced.iter().any(|operation| operation.subject() == file.folder);
        !is_directory_new && !self.directories.get(&file.folder).is_some_and(is_new)
    }
}
