//! The behavior of appends and reads under a disk fault, and the logic that undoes the effects of those faults.

use std::sync::Arc;

use bytes::Bytes;

use super::SimDisk;
use super::faults::{CallFault, SECTOR_BYTES};
use tribunal_model::error::StorageError;
use tribunal_model::event::DiskFault;
use tribunal_model::files::FilePath;

impl SimDisk {
    /// Restores all successfully written data and makes it durable. Data is not restored if it was lost in a power failure or if
    /// its write returned an error.
    pub fn make_whole(&mut self) {
        self.unsynced.clear();
        for entries in self.folders.values_mut() {
            if !entries.is_sound() {
                Arc::make_mut(entries).make_whole();
            }
        }
        self.recount();
    }

    pub(super) fn recount(&mut self) {
        self.used = self.folders.values().flat_map(|entries| entries.files.iter()).map(|(_, file)| file.length()).sum();
    }

    pub(super) fn put_struck(&mut self, file: FilePath, bytes: &Bytes, strike: CallFault) -> Result<u64, StorageError> {
        match strike.fault {
            DiskFault::Full => {
                self.faults.note(file, strike, None);
                Err(StorageError::DiskFull)
            }
            DiskFault::MisdirectedWrite if bytes.is_empty() => self.put(file, bytes.clone()),
            DiskFault::MisdirectedWrite => {
                // The file grows to its new length, but the device writes the bytes elsewhere, so reads of this range return zeros.
                let at = self.put(file, Bytes::from(vec![0; bytes.len()]))?;
                self.file_mut(file)?.note_lost(at, bytes.clone());
                self.faults.note(file, strike, Some(at));
                self.misdirect(file, bytes, strike);
                Ok(at)
            }
            DiskFault::WriteFailed
            | DiskFault::ReadFailed
            | DiskFault::SyncFailed
            | DiskFault::SyncLied
            | DiskFault::ShortRead
            | DiskFault::BitRot
            | DiskFault::Stalled => {
                // Of the faults in this match arm, only a failed write can affect an append (see `can_strike`). A failed write may
                // leave a prefix of its bytes in the file.
                let there = usize::try_from(strike.draw(0, (bytes.len() as u64).saturating_sub(1))).unwrap_or(0);
                self.faults.note(file, strike, None);
                self.put(file, bytes.slice(..there))?;
                Err(StorageError::Io(file.to_string()))
            }
        }
    }

    /// Simulates a misdirected write, which stores the bytes at a random sector of a random file in the same log directory.
    fn misdirect(&mut self, meant: FilePath, bytes: &Bytes, strike: CallFault) {
        let mut files: Vec<FilePath> = Vec::new();
        for (folder, entries) in &self.folders {
            // Each log directory is a separate device.
            let beside = folder.directory() == meant.folder.directory();
            let here = entries.files.iter().filter(|(_, file)| beside && file.length() > 0);
            files.extend(here.map(|(name, _)| folder.file(*name)));
        }
        let last = (files.len() as u64).saturating_sub(1);
        let victim = usize::try_from(strike.draw(1, last)).ok().and_then(|index| files.get(index).copied());
        let Some(victim) = victim else { return };
        let Ok(file) = self.file_mut(victim) else { return };
        let at = strike.draw(2, (file.length() - 1) / SECTOR_BYTES) * SECTOR_BYTES;
        file.corrupt(at, bytes);
        self.faults.note(victim, strike, Some(at));
    }

    /// Performs a read that is affected by a fault. Bit rot is persistent, so later reads see the same flipped bit.
    pub(super) fn read_struck(&mut self, file: FilePath, at: u64, count: u64, strike: CallFault) -> Result<Bytes, StorageError> {
        let short = StorageError::ShortRead { file: file.to_string(), at, wanted: count };
        if strike.fault != DiskFault::BitRot {
            self.faults.note(file, strike, None);
            return Err(if strike.fault == DiskFault::ShortRead { short } else { StorageError::Io(file.to_string()) });
        }
        let found = self.file_mut(file)?;
        let read = found.read(at, count).ok_or(short.clone())?;
        let position = strike.draw(0, count.saturating_sub(1));
        if let Some(byte) = usize::try_from(position).ok().and_then(|position| read.get(position)) {
            found.corrupt(at + position, &[byte ^ (1 << strike.draw(1, 7))]);
            self.faults.note(file, strike, Some(at + position));
        }
        self.file(file).and_then(|found| found.read(at, count)).ok_or(short)
    }
}
