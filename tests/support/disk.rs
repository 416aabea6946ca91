//! Test-only disk operations for listing files, corrupting data, injecting failures and cutting the
//! power.

use tribunal::context::{Disk, DiskView};
use tribunal::event::{DiskFault, FaultIndex};
use tribunal::files::{DirectoryPath, FilePath};
use tribunal::ids::LogDirectory;
use tribunal::sim::disk::{DiskRule, PowerLossModel, SimDisk};
use tribunal::time::Duration;

/// Extends a disk with operations that only tests can perform.
pub trait TestDisk {
    /// Returns the files and their lengths, sorted by name.
    fn list_all(&self) -> Vec<(FilePath, usize)>;
    /// Returns the path of the file with this name.
    fn find(&self, name: &str) -> Result<FilePath, String>;
    /// Modifies a file's bytes durably.
    fn change(&mut self, file: FilePath, change: impl FnOnce(&mut Vec<u8>));
    /// Sets whether all subsequent writes and syncs fail.
    fn set_failing(&mut self, fails: bool);
    /// Simulates a power failure. Unsynced directory entries are reverted, and `keep` decides how
    /// many of each file's unsynced bytes survive.
    fn lose_power_keeping(&mut self, keep: impl FnMut(u64) -> u64);
}

/// Returns an empty disk whose log directory is already durable, as on a broker that has run
/// before.
pub fn empty_disk() -> SimDisk {
    let mut disk = SimDisk::default();
    disk.sync_folder(DirectoryPath::Root(LogDirectory::FIRST))
        .expect("the test disk has no faults");
    disk
}

impl TestDisk for SimDisk {
    fn list_all(&self) -> Vec<(FilePath, usize)> {
        let paths = DiskView::folders(self).into_iter().flat_map(|directory| {
            let names = DiskView::files(self, directory);
            names.into_iter().map(move |name| directory.file(name))
        });
        paths.map(|path| (path, self.content(path).map_or(0, |bytes| bytes.len()))).collect()
    }

    fn find(&self, name: &str) -> Result<FilePath, String> {
        let found = self.list_all().into_iter().find(|(path, _)| path.name.to_string() == name);
        found.map(|(path, _)| path).ok_or_else(|| format!("no file {name}"))
    }

    fn change(&mut self, file: FilePath, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = self.content(file).expect("the file exists").to_vec();
        change(&mut bytes);
        let written = self
            .truncate(file, 0)
            .and_then(|()| self.append(file, bytes.into()))
            .and_then(|_| self.sync(file));
        written.expect("the test disk has no faults");
    }

    fn set_failing(&mut self, fails: bool) {
        self.remove_rule(FaultIndex(0));
        for kind in [DiskFault::WriteFailed, DiskFault::SyncFailed].into_iter().filter(|_| fails) {
            self.add_rule(DiskRule {
                kind,
                only: None,
                left: None,
                id: FaultIndex(0),
                luck: 0,
                stall: Duration::ZERO,
            });
        }
    }

    fn lose_power_keeping(&mut self, keep: impl FnMut(u64) -> u64) {
        self.lose_power(&mut SurvivingBytes(keep));
    }
}

struct SurvivingBytes<F>(F);

impl<F: FnMut(u64) -> u64> PowerLossModel for SurvivingBytes<F> {
    fn folder_survives(&mut self, _: DirectoryPath) -> bool {
        false
    }
    fn entry_survives(&mut self, _: FilePath) -> bool {
        false
    }
    fn bytes_kept(&mut self, _: FilePath, unsynced: u64) -> u64 {
        (self.0)(unsynced)
    }
    fn torn_sector(&mut self, _: FilePath, _: u64) -> Option<u64> {
        None
    }
}
