//! The entries of a directory, and the operations performed on them since the last sync.
//!
//! Invariant: undoing the unsynced operations in reverse order restores the directory to its state
//! at the last sync.

use std::cmp::Ordering;

use super::file::DiskFile;
use tribunal_model::files::FileName;
use tribunal_model::ids::Offset;

/// A directory's files, sorted by name, and its unsynced operations.
#[derive(Clone, Debug, Default)]
pub(super) struct DirectoryEntries {
    pub(super) files: Vec<(FileName, DiskFile)>,
    pub(super) unsynced: Vec<DirectoryChange>,
}

/// An operation on a directory entry, with the information needed to undo it.
#[derive(Clone, Debug)]
pub(super) enum DirectoryChange {
    Created(FileName),
    Renamed { from: FileName, to: FileName, replaced: Option<DiskFile> },
    Deleted(FileName, DiskFile),
}

impl DirectoryChange {
    /// Returns the name of the affected entry after the operation.
    pub(super) fn entry_name(&self) -> FileName {
        match self {
            Self::Created(name) | Self::Deleted(name, _) => *name,
            Self::Renamed { to, .. } => *to,
        }
    }
}

impl DirectoryEntries {
    #[inline]
    pub(super) fn index_of(&self, name: FileName) -> Result<usize, usize> {
        // Most calls access a log with one segment, which sorts before all other files.
        match (self.files.first(), name) {
            (Some((FileName::Segment(first), _)), FileName::Segment(base)) if *first == base => {
                Ok(0)
            }
            (_, FileName::Segment(base)) => self.search_segment(base),
            _ => self.search(name),
        }
    }

    /// Like `search`, but compares only base offsets, because segments sort before all other files.
    fn search_segment(&self, base: Offset) -> Result<usize, usize> {
        self.files.binary_search_by(|(name, _)| match name {
            FileName::Segment(other) => other.cmp(&base),
            _ => Ordering::Greater,
        })
    }

    #[inline(never)]
    fn search(&self, name: FileName) -> Result<usize, usize> {
        self.files.binary_search_by_key(&name, |(name, _)| *name)
    }

    pub(super) fn get(&self, name: FileName) -> Option<&DiskFile> {
        self.index_of(name).ok().and_then(|index| self.files.get(index)).map(|(_, file)| file)
    }

    /// Returns the file with the given name, creating the file if it does not exist.
    pub(super) fn get_or_create(&mut self, name: FileName) -> &mut DiskFile {
        let index = match self.index_of(name) {
            Ok(index) => index,
            Err(index) => {
                self.files.insert(index, (name, DiskFile::default()));
                self.unsynced.push(DirectoryChange::Created(name));
                index
            }
        };
        &mut self
            .files
            .get_mut(index)
            .expect("the file at this index was just looked up or created")
            .1
    }

    /// Stores a file under `name` and returns the file that was replaced, if any.
    pub(super) fn put(&mut self, name: FileName, file: DiskFile) -> Option<DiskFile> {
        match self.index_of(name) {
            Ok(index) => self.files.get_mut(index).map(|(_, old)| std::mem::replace(old, file)),
            Err(index) => {
                self.files.insert(index, (name, file));
                None
            }
        }
    }

    pub(super) fn take(&mut self, name: FileName) -> Option<DiskFile> {
        self.index_of(name).ok().map(|index| self.files.remove(index).1)
    }

    /// Returns whether the directory and its files would survive a power failure unchanged.
    pub(super) fn is_durable(&self) -> bool {
        self.unsynced.is_empty() && self.files.iter().all(|(_, file)| file.is_durable())
    }

    /// Returns whether the directory is durable and no fault has altered its files.
    pub(super) fn is_intact(&self) -> bool {
        self.is_durable() && self.files.iter().all(|(_, file)| file.is_intact())
    }

    /// Makes all entries durable and restores all data that was written to the files.
    pub(super) fn restore(&mut self) {
        self.unsynced.clear();
        for (_, file) in &mut self.files {
            file.restore();
        }
    }

    /// Undoes a directory operation. If this removes a file or restores a file's old name, returns
    /// the length of that file.
    pub(super) fn undo(&mut self, operation: DirectoryChange) -> u64 {
        match operation {
            DirectoryChange::Created(name) => self.take(name).map_or(0, |file| file.length()),
            DirectoryChange::Renamed { from, to, replaced } => {
                // A fault may have deleted the file since it was renamed.
                let Some(file) = self.take(to) else { return 0 };
                let bytes = file.length();
                self.put(from, file);
                if let Some(old) = replaced {
                    self.put(to, old);
                }
                bytes
            }
            DirectoryChange::Deleted(name, file) => {
                self.put(name, file);
                0
            }
        }
    }
}
