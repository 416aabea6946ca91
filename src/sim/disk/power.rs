//! Simulates power failures.
//!
//! Each file keeps its synced prefix and some of its unsynced bytes. In each directory, the
//! unsynced operations survive up to some point, and all later operations are lost.

use std::sync::Arc;

use super::entries::{DirectoryChange, DirectoryEntries};
use super::{DirectoryOperation, SECTOR_BYTES, SimDisk};
use tribunal_model::files::{DirectoryPath, FilePath};

/// The number of bytes that a file lost in a power failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    pub file: FilePath,
    pub bytes: u64,
}

/// Decides which unsynced data survives a power failure. The simulator implements this trait with
/// named random choices, whereas tests supply fixed decisions.
pub trait PowerLossModel {
    /// Returns whether the next unsynced operation in a log directory survives. `folder` is the
    /// affected subdirectory.
    fn folder_survives(&mut self, dir: DirectoryPath) -> bool;
    /// Returns whether the next unsynced operation on a directory entry survives. `file` is the
    /// affected entry.
    fn entry_survives(&mut self, file: FilePath) -> bool;
    /// Returns how many of a file's unsynced bytes survive. The result is at most `unsynced`.
    fn bytes_kept(&mut self, file: FilePath, unsynced: u64) -> u64;
    /// Simulates a torn write by choosing one sector of the surviving unsynced data to discard.
    /// `sectors` is the number of candidate sectors. Returns `None` if no sector is lost.
    fn torn_sector(&mut self, file: FilePath, sectors: u64) -> Option<u64>;
}

impl SimDisk {
    /// Simulates a power failure and returns the lost data in file order. All surviving data
    /// becomes durable.
    pub fn lose_power(&mut self, model: &mut dyn PowerLossModel) -> Vec<Loss> {
        let mut losses = Vec::new();
        let operations = std::mem::take(&mut self.unsynced);
        // File systems journal these operations in order, so once one operation is lost, all later
        // operations are lost too.
        let surviving = operations
            .iter()
            .take_while(|operation| model.folder_survives(operation.subject()))
            .count();
        for operation in operations.into_iter().skip(surviving).rev() {
            self.undo(operation, &mut losses);
        }
        for (dir, entries) in &mut self.directories {
            if !entries.is_intact() {
                lose_unsynced(*dir, Arc::make_mut(entries), model, &mut losses);
            }
        }
        self.directories.retain(|_, entries| !entries.files.is_empty());
        self.recompute_usage();
        losses
    }

    /// Undoes the creation or rename of a directory. Because the journal is ordered, undoing a
    /// rename also undoes the later operations inside that directory.
    fn undo(&mut self, operation: DirectoryOperation, losses: &mut Vec<Loss>) {
        let Some(mut entries) = self.directories.remove(&operation.subject()) else { return };
        match operation {
            DirectoryOperation::Created(dir) => {
                let removed = entries
                    .files
                    .iter()
                    .map(|(name, file)| Loss { file: dir.file(*name), bytes: file.length() });
                losses.extend(removed);
            }
            DirectoryOperation::Renamed { from, .. } => {
                let found = Arc::make_mut(&mut entries);
                for change in std::mem::take(&mut found.unsynced).into_iter().rev() {
                    found.undo(change);
                }
                self.directories.insert(from, entries);
            }
        }
    }
}

fn lose_unsynced(
    dir: DirectoryPath,
    entries: &mut DirectoryEntries,
    model: &mut dyn PowerLossModel,
    losses: &mut Vec<Loss>,
) {
    let operations = std::mem::take(&mut entries.unsynced);
    let survives =
        |operation: &&DirectoryChange| model.entry_survives(dir.file(operation.entry_name()));
    let surviving = operations.iter().take_while(survives).count();
    for operation in operations.into_iter().skip(surviving).rev() {
        let file = dir.file(operation.entry_name());
        losses.push(Loss { file, bytes: entries.undo(operation) });
    }
    for (name, file) in &mut entries.files {
        // A power failure makes earlier corruption permanent, so `restore` can repair only the
        // damage that occurs after the power failure.
        file.make_corruption_permanent();
        if file.is_durable() {
            continue;
        }
        let (path, unsynced, synced) =
            (dir.file(*name), file.unsynced(), file.length() - file.unsynced());
        let kept = if unsynced > 0 { model.bytes_kept(path, unsynced).min(unsynced) } else { 0 };
        // The first unsynced sector may begin with synced bytes, which `DiskFile::lose_power`
        // preserves.
        let first = synced / SECTOR_BYTES;
        let sectors = (synced + kept).div_ceil(SECTOR_BYTES) - first;
        let torn = if kept > 0 { model.torn_sector(path, sectors) } else { None };
        let torn =
            torn.map(|sector| (first + sector) * SECTOR_BYTES..(first + sector + 1) * SECTOR_BYTES);
        let bytes = file.lose_power(kept, torn);
        losses.extend((bytes > 0).then_some(Loss { file: path, bytes }));
    }
}
