//! The behavior of appends and reads under a disk fault, and the logic that undoes the effects of
//! those faults.

use std::sync::Arc;

use bytes::Bytes;

use super::SimDisk;
use super::faults::{CallFault, SECTOR_BYTES};
use tribunal_model::error::StorageError;
use tribunal_model::event::DiskFault;
use tribunal_model::files::FilePath;

impl SimDisk {
    /// Restores all successfully written data and makes it durable. Data is not restored if it was
    /// lost in a power failure or if its write returned an error.
    pub fn restore(&mut self) {
        self.unsynced.clear();
        for entries in self.directories.values_mut() {
            if !entries.is_intact() {
                Arc::make_mut(entries).restore();
            }
        }
        self.recompute_usage();
    }

    pub(super) fn recompute_usage(&mut self) {
        self.used = self
            .directories
            .values()
            .flat_map(|entries| entries.files.iter())
            .map(|(_, file)| file.length())
            .sum();
    }

    pub(super) fn append_with_fault(
        &mut self,
        file: FilePath,
        bytes: &Bytes,
        call_fault: CallFault,
    ) -> Result<u64, StorageError> {
        match call_fault.fault {
            DiskFault::Full => {
                self.faults.record(file, call_fault, None);
                Err(StorageError::DiskFull)
            }
            DiskFault::MisdirectedWrite if bytes.is_empty() => self.append_raw(file, bytes.clone()),
            DiskFault::MisdirectedWrite => {
                // The file grows to its new length, but the device writes the bytes elsewhere, so
                // reads of this range return zeros.
                let position = self.append_raw(file, Bytes::from(vec![0; bytes.len()]))?;
                self.file_mut(file)?.record_lost(position, bytes.clone());
                self.faults.record(file, call_fault, Some(position));
                self.misdirect(file, bytes, call_fault);
                Ok(position)
            }
            DiskFault::WriteFailed
            | DiskFault::ReadFailed
            | DiskFault::SyncFailed
            | DiskFault::SyncLied
            | DiskFault::ShortRead
            | DiskFault::BitRot
            | DiskFault::Stalled => {
                // Of the faults in this match arm, only a failed write can affect an append (see
                // `applies_to`). A failed write may leave a prefix of its bytes in the file.
                let fault_position =
                    usize::try_from(call_fault.sample(0, (bytes.len() as u64).saturating_sub(1)))
                        .unwrap_or(0);
                self.faults.record(file, call_fault, None);
                self.append_raw(file, bytes.slice(..fault_position))?;
                Err(StorageError::Io(file.to_string()))
            }
        }
    }

    /// Simulates a misdirected write, which stores the bytes at a random sector of a random file in
    /// the same log directory.
    fn misdirect(&mut self, intended: FilePath, bytes: &Bytes, call_fault: CallFault) {
        let mut files: Vec<FilePath> = Vec::new();
        for (dir, entries) in &self.directories {
            // Each log directory is a separate device.
            let is_same_log_dir = dir.directory() == intended.folder.directory();
            let candidates =
                entries.files.iter().filter(|(_, file)| is_same_log_dir && file.length() > 0);
            files.extend(candidates.map(|(name, _)| dir.file(*name)));
        }
        let last = (files.len() as u64).saturating_sub(1);
        let target_file = usize::try_from(call_fault.sample(1, last))
            .ok()
            .and_then(|index| files.get(index).copied());
        let Some(target_file) = target_file else { return };
        let Ok(file) = self.file_mut(target_file) else { return };
        let position = call_fault.sample(2, (file.length() - 1) / SECTOR_BYTES) * SECTOR_BYTES;
        file.corrupt(position, bytes);
        self.faults.record(target_file, call_fault, Some(position));
    }

    /// Performs a read that is affected by a fault. Bit rot is persistent, so later reads see the
    /// same flipped bit.
    pub(super) fn read_with_fault(
        &mut self,
        file: FilePath,
        start: u64,
        count: u64,
        call_fault: CallFault,
    ) -> Result<Bytes, StorageError> {
        let short_read =
            StorageError::ShortRead { file: file.to_string(), at: start, wanted: count };
        if call_fault.fault != DiskFault::BitRot {
            self.faults.record(file, call_fault, None);
            return Err(if call_fault.fault == DiskFault::ShortRead {
                short_read
            } else {
                StorageError::Io(file.to_string())
            });
        }
        let found = self.file_mut(file)?;
        let read = found.read(start, count).ok_or(short_read.clone())?;
        let position = call_fault.sample(0, count.saturating_sub(1));
        if let Some(byte) = usize::try_from(position).ok().and_then(|position| read.get(position)) {
            found.corrupt(start + position, &[byte ^ (1 << call_fault.sample(1, 7))]);
            self.faults.record(file, call_fault, Some(start + position));
        }
        self.file(file).and_then(|found| found.read(start, count)).ok_or(short_read)
    }
}
