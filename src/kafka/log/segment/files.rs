//! Manages a segment's files: renames them in each phase of a swap and rebuilds the indexes.

use bytes::Bytes;

use super::{FileNames, Segment};
use tribunal_model::context::Disk;
use tribunal_model::error::StorageError;
use tribunal_model::files::{DirectoryPath, FileName, FilePath, SegmentFile};
use tribunal_model::ids::Offset;
use tribunal_model::time::Timestamp;

impl Segment {
    /// Deletes the segment's files. Returns an error if [`Disk::delete`] fails.
    pub(in crate::log) fn delete(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        disk.delete(self.offset_index_file())?;
        disk.delete(self.time_index_file())?;
        disk.delete(self.file())
    }

    /// Renames the segment's files to mark them as deleted. The log file is renamed first, so that
    /// a crash cannot leave a log file without its indexes. Returns an error if [`Disk::rename`]
    /// fails.
    pub(in crate::log) fn mark_deleted(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        for part in SegmentFile::ALL.into_iter().rev() {
            rename_if_exists(
                self.dir,
                part.file_name(self.base),
                FileName::Removed(part, self.base),
                disk,
            )?;
        }
        Ok(())
    }

    /// Renames the files of a cleaned segment to `*.swap`, so that recovery would complete the swap
    /// after a crash. Returns an error if [`Disk::rename`] fails.
    pub(in crate::log) fn begin_swap(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        assert_eq!(self.file_names, FileNames::Cleaned, "only a cleaned segment can be swapped in");
        for part in SegmentFile::ALL {
            rename_if_exists(
                self.dir,
                FileName::Cleaned(part, self.base),
                FileName::Swap(part, self.base),
                disk,
            )?;
        }
        Ok(())
    }

    /// Renames the segment's `*.swap` files to their final names. Returns an error if
    /// [`Disk::rename`] fails.
    pub(in crate::log) fn complete_swap(
        &mut self,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        complete_swap(self.dir, self.base, disk)?;
        self.file_names = FileNames::Live;
        Ok(())
    }

    /// Sets the modification time of the log file. Returns an error if [`Disk::set_modified`]
    /// fails.
    pub(in crate::log) fn set_modified(
        &self,
        to: Timestamp,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        disk.set_modified(self.file(), to)
    }

    /// Returns whether either index file is inconsistent with the segment's batches. Returns an
    /// error if [`Disk::read`] fails.
    pub(in crate::log) fn has_stale_index(
        &self,
        disk: &mut dyn Disk,
    ) -> Result<bool, StorageError> {
        Ok(is_stale(self.offset_index_file(), &self.offset_index.bytes(self.base), disk)?
            || is_stale(self.time_index_file(), &self.time_index.bytes(self.base), disk)?)
    }

    /// Rebuilds the index files. Returns an error if a [`Disk`] operation fails.
    pub(in crate::log) fn rebuild_indexes(&self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        rebuild(self.offset_index_file(), self.offset_index.bytes(self.base), disk)?;
        rebuild(self.time_index_file(), self.time_index.bytes(self.base), disk)
    }

    /// Returns the path of the log file.
    pub(in crate::log) fn file(&self) -> FilePath {
        self.part(SegmentFile::Batches)
    }

    pub(super) fn offset_index_file(&self) -> FilePath {
        self.part(SegmentFile::OffsetIndex)
    }

    pub(super) fn time_index_file(&self) -> FilePath {
        self.part(SegmentFile::TimeIndex)
    }

    fn part(&self, part: SegmentFile) -> FilePath {
        let name = match self.file_names {
            FileNames::Live => part.file_name(self.base),
            FileNames::Cleaned => FileName::Cleaned(part, self.base),
        };
        self.dir.file(name)
    }
}

/// Renames a segment's `*.swap` files to their final names. The log file is renamed last. Returns
/// an error if [`Disk::rename`] fails.
pub(in crate::log) fn complete_swap(
    dir: DirectoryPath,
    base: Offset,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    for part in SegmentFile::ALL {
        rename_if_exists(dir, FileName::Swap(part, base), part.file_name(base), disk)?;
    }
    Ok(())
}

fn rename_if_exists(
    dir: DirectoryPath,
    from: FileName,
    to: FileName,
    disk: &mut dyn Disk,
) -> Result<(), StorageError> {
    let from = dir.file(from);
    if disk.len(from).is_some() { disk.rename(from, dir.file(to)) } else { Ok(()) }
}

fn is_stale(file: FilePath, expected: &[u8], disk: &mut dyn Disk) -> Result<bool, StorageError> {
    match disk.len(file) {
        Some(length) => Ok(disk.read(file, 0, length)? != expected),
        None => Ok(!expected.is_empty()),
    }
}

fn rebuild(file: FilePath, expected: Vec<u8>, disk: &mut dyn Disk) -> Result<(), StorageError> {
    disk.delete(file)?;
    if expected.is_empty() { Ok(()) } else { disk.append(file, Bytes::from(expected)).map(|_| ()) }
}
