//! Tests power failures and disk faults.

use bytes::Bytes;
use tribunal::context::{Disk, DiskView};
use tribunal::error::StorageError;
use tribunal::event::{DiskFault, FaultIndex};
use tribunal::files::{DirectoryPath, FileName, FilePath};
use tribunal::sim::disk::*;
use tribunal::time::Duration;

use tribunal::ids::{LogDirectory, Offset, PartitionIndex, TopicId, TopicPartition};

const SEGMENT: FilePath = FilePath {
    folder: DirectoryPath::Root(LogDirectory::FIRST),
    name: FileName::Segment(Offset(0)),
};
const CHECKPOINT: FilePath = FilePath {
    folder: DirectoryPath::Root(LogDirectory::FIRST),
    name: FileName::HighWatermarkCheckpoint,
};

const LOG: DirectoryPath = DirectoryPath::Log(LogDirectory(1), ORDERS);
const ORDERS: TopicPartition = TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };

/// A scripted power failure that specifies exactly which unsynced data survives.
struct ScriptedPowerLoss {
    directories: bool,
    entries: bool,
    half: bool,
}

fn worst_case() -> ScriptedPowerLoss {
    ScriptedPowerLoss { directories: false, entries: false, half: false }
}

impl PowerLossModel for ScriptedPowerLoss {
    fn folder_survives(&mut self, _: DirectoryPath) -> bool {
        self.directories
    }
    fn entry_survives(&mut self, _: FilePath) -> bool {
        self.entries
    }
    fn bytes_kept(&mut self, _: FilePath, unsynced: u64) -> u64 {
        if self.half { unsynced / 2 } else { 0 }
    }
    fn torn_sector(&mut self, _: FilePath, _: u64) -> Option<u64> {
        None
    }
}

fn rule(kind: DiskFault) -> DiskRule {
    DiskRule { kind, only: None, left: None, id: FaultIndex(3), luck: 0, stall: Duration(7) }
}

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn content(disk: &mut SimDisk, file: FilePath) -> Option<Bytes> {
    let length = disk.len(file)?;
    disk.read(file, 0, length).ok()
}

fn write(disk: &mut SimDisk, file: FilePath, text: &'static str) {
    disk.append(file, bytes(text)).expect("the test disk has free space");
}

#[test]
fn power_failure_keeps_synced_prefix_and_may_tear_batch() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "synced");
    disk.sync(SEGMENT).expect("the file exists");
    disk.sync_folder(DirectoryPath::Root(LogDirectory::FIRST)).expect("the directory exists");
    write(&mut disk, SEGMENT, "cached");
    let mut torn = disk.clone();
    assert_eq!(disk.lose_power(&mut worst_case()), [Loss { file: SEGMENT, bytes: 6 }]);
    assert_eq!(content(&mut disk, SEGMENT), Some(bytes("synced")));
    assert_eq!(
        torn.lose_power(&mut ScriptedPowerLoss { half: true, ..worst_case() }),
        [Loss { file: SEGMENT, bytes: 3 }]
    );
    assert_eq!(content(&mut torn, SEGMENT), Some(bytes("syncedcac")));
    assert!(
        torn.lose_power(&mut worst_case()).is_empty(),
        "data that survived a power loss is durable"
    );
}

#[test]
fn file_with_unsynced_directory_entry_is_lost() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "synced");
    disk.sync(SEGMENT).expect("the file exists");
    assert_eq!(disk.lose_power(&mut worst_case()), [Loss { file: SEGMENT, bytes: 6 }]);
    assert_eq!(content(&mut disk, SEGMENT), None);
    assert!(Disk::folders(&mut disk).is_empty());
}

#[test]
fn unsynced_rename_reverts_to_old_checkpoint() {
    let mut disk = SimDisk::default();
    write(&mut disk, CHECKPOINT, "old");
    disk.sync(CHECKPOINT).expect("the file exists");
    disk.sync_folder(DirectoryPath::Root(LogDirectory::FIRST)).expect("the directory exists");
    let temporary = CHECKPOINT.temporary();
    write(&mut disk, temporary, "newer");
    disk.sync(temporary).expect("the file exists");
    disk.rename(temporary, CHECKPOINT).expect("the file exists");
    let mut synced = disk.clone();
    synced.sync_folder(DirectoryPath::Root(LogDirectory::FIRST)).expect("the directory exists");
    disk.lose_power(&mut worst_case());
    synced.lose_power(&mut worst_case());
    assert_eq!(content(&mut disk, CHECKPOINT), Some(bytes("old")));
    assert_eq!(disk.list(DirectoryPath::Root(LogDirectory::FIRST)), [CHECKPOINT.name]);
    assert_eq!(content(&mut synced, CHECKPOINT), Some(bytes("newer")));
}

#[test]
fn unsynced_deletion_is_undone() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "kept");
    disk.sync(SEGMENT).expect("the file exists");
    disk.sync_folder(DirectoryPath::Root(LogDirectory::FIRST)).expect("the directory exists");
    disk.delete(SEGMENT).expect("the test disk has no faults");
    assert_eq!(content(&mut disk, SEGMENT), None);
    disk.lose_power(&mut worst_case());
    assert_eq!(content(&mut disk, SEGMENT), Some(bytes("kept")));
}

#[test]
fn cloned_disk_is_independent() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "shared");
    let mut original = disk.clone();
    write(&mut original, SEGMENT, "more");
    disk.truncate(SEGMENT, 2).expect("the file exists");
    assert_eq!(content(&mut disk, SEGMENT), Some(bytes("sh")));
    assert_eq!(content(&mut original, SEGMENT), Some(bytes("sharedmore")));
}

#[test]
fn directory_is_durable_after_parent_sync() {
    let mut disk = SimDisk::default();
    let file = LOG.file(FileName::Segment(Offset(0)));
    write(&mut disk, file, "synced");
    disk.sync(file).expect("the file exists");
    disk.sync_folder(LOG).expect("the directory exists");
    let mut intact = disk.clone();
    assert_eq!(disk.lose_power(&mut worst_case()), [Loss { file, bytes: 6 }]);
    assert!(Disk::folders(&mut disk).is_empty(), "the parent directory was not synced");
    intact.sync_folder(DirectoryPath::Root(LogDirectory(1))).expect("the directory exists");
    assert!(intact.lose_power(&mut worst_case()).is_empty());
    assert_eq!(content(&mut intact, file), Some(bytes("synced")));
}

#[test]
fn syncing_another_log_directory_has_no_effect() {
    let mut disk = SimDisk::default();
    let file = LOG.file(FileName::Segment(Offset(0)));
    write(&mut disk, file, "x");
    disk.sync_folder(LOG).expect("the directory exists");
    disk.sync_folder(DirectoryPath::Root(LogDirectory::FIRST)).expect("the directory exists");
    assert!(!disk.is_entry_durable(file));
    assert_eq!(disk.lose_power(&mut worst_case()).len(), 1);
}

#[test]
fn deleted_log_may_reappear_unless_directory_is_synced() {
    let mut disk = SimDisk::default();
    let files = [0, 5].map(|base| LOG.file(FileName::Segment(Offset(base))));
    for file in files {
        write(&mut disk, file, "x");
        disk.sync(file).expect("the file exists");
    }
    disk.sync_folder(LOG).expect("the directory exists");
    disk.sync_folder(DirectoryPath::Root(LogDirectory(1))).expect("the directory exists");
    for file in files {
        disk.delete(file).expect("the test disk has no faults");
    }
    let mut synced = disk.clone();
    disk.lose_power(&mut worst_case());
    assert_eq!(Disk::list(&mut disk, LOG).len(), 2);
    synced.sync_folder(LOG).expect("the directory exists");
    synced.lose_power(&mut worst_case());
    assert!(Disk::list(&mut synced, LOG).is_empty());
}

#[test]
fn one_time_write_fault_stores_partial_data_and_next_write_succeeds() {
    let mut disk = SimDisk::default();
    disk.add_rule(DiskRule { left: Some(1), luck: 99, ..rule(DiskFault::WriteFailed) });
    assert_eq!(disk.append(SEGMENT, bytes("abcdefgh")), Err(StorageError::Io(SEGMENT.to_string())));
    let stored = content(&mut disk, SEGMENT).expect("a failed write still creates the file");
    assert!(bytes("abcdefg").starts_with(&stored), "{stored:?}");
    assert_eq!(
        disk.take_faulted(),
        [FaultedCall {
            file: SEGMENT,
            fault: DiskFault::WriteFailed,
            rule: FaultIndex(3),
            corrupted_at: None
        }]
    );
    write(&mut disk, SEGMENT, "again");
    assert!(disk.take_faulted().is_empty());
}

#[test]
fn write_fault_makes_truncate_rename_and_delete_fail_without_effect() {
    let mut disk = SimDisk::default();
    write(&mut disk, CHECKPOINT, "old");
    let before = disk.clone();
    disk.add_rule(rule(DiskFault::WriteFailed));
    assert!(disk.truncate(CHECKPOINT, 1).is_err());
    assert!(disk.rename(CHECKPOINT, SEGMENT).is_err());
    assert!(disk.delete(CHECKPOINT).is_err());
    assert_eq!(disk.take_faulted().len(), 3);
    disk.remove_rule(FaultIndex(3));
    assert_eq!(content(&mut disk, CHECKPOINT), content(&mut before.clone(), CHECKPOINT));
}

#[test]
fn reports_failed_and_short_reads() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "abc");
    disk.add_rule(DiskRule { left: Some(1), ..rule(DiskFault::ReadFailed) });
    disk.add_rule(DiskRule { left: Some(1), ..rule(DiskFault::ShortRead) });
    assert_eq!(disk.read(SEGMENT, 0, 3), Err(StorageError::Io(SEGMENT.to_string())));
    assert_eq!(
        disk.read(SEGMENT, 0, 3),
        Err(StorageError::ShortRead { file: SEGMENT.to_string(), at: 0, wanted: 3 })
    );
    assert_eq!(disk.read(SEGMENT, 0, 3), Ok(bytes("abc")));
}

#[test]
fn bit_rot_persists_until_overwritten() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "abc");
    disk.add_rule(DiskRule { left: Some(1), luck: 5, ..rule(DiskFault::BitRot) });
    let corrupted = disk.read(SEGMENT, 0, 3).expect("a read succeeds despite bit rot");
    let flipped: u32 = corrupted
        .iter()
        .zip(b"abc")
        .map(|(actual, original)| (actual ^ original).count_ones())
        .sum();
    assert_eq!(flipped, 1);
    assert_eq!(disk.read(SEGMENT, 0, 3), Ok(corrupted.clone()));
    let at = disk
        .take_faulted()
        .first()
        .and_then(|faulted| faulted.corrupted_at)
        .expect("the fault reports the corrupted position");
    let position = usize::try_from(at).expect("the position fits in a usize");
    assert_ne!(corrupted.get(position), b"abc".get(position));
    disk.truncate(SEGMENT, 0).expect("the file exists");
    write(&mut disk, SEGMENT, "abc");
    assert_eq!(content(&mut disk, SEGMENT), Some(bytes("abc")));
}

#[test]
fn later_sync_does_not_persist_data_whose_sync_failed() {
    for random_value in 1..9 {
        let mut disk = SimDisk::default();
        write(&mut disk, SEGMENT, "old");
        disk.sync(SEGMENT).expect("the test disk has no faults yet");
        disk.sync_folder(SEGMENT.folder).expect("the directory exists");
        write(&mut disk, SEGMENT, "new");
        disk.add_rule(DiskRule {
            left: Some(1),
            luck: random_value,
            ..rule(DiskFault::SyncFailed)
        });
        assert_eq!(disk.sync(SEGMENT), Err(StorageError::Io(SEGMENT.to_string())));
        let cached = content(&mut disk, SEGMENT).expect("the file exists");
        assert!(cached == bytes("oldnew") || cached == bytes("old"), "{cached:?}");
        disk.sync(SEGMENT).expect("a sync with nothing to write succeeds");
        disk.lose_power(&mut ScriptedPowerLoss { half: true, ..worst_case() });
        assert_eq!(content(&mut disk, SEGMENT), Some(bytes("old")));
    }
}

#[test]
fn faulty_fsync_makes_nothing_durable() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "abc");
    disk.add_rule(rule(DiskFault::SyncLied));
    disk.sync(SEGMENT).expect("the faulty sync reports success");
    disk.sync_folder(SEGMENT.folder).expect("the faulty sync reports success");
    assert_eq!(
        (disk.not_durable(SEGMENT).first(), disk.is_entry_durable(SEGMENT)),
        (Some(&(0..3)), false)
    );
    assert_eq!(disk.take_faulted().len(), 2);
    disk.lose_power(&mut worst_case());
    assert_eq!(content(&mut disk, SEGMENT), None);
}

#[test]
fn misdirected_write_leaves_zeros_at_target() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "abcdefgh");
    write(&mut disk, CHECKPOINT, "checkpoint");
    disk.add_rule(DiskRule {
        left: Some(1),
        only: Some(RuleScope::Name(SEGMENT.name)),
        luck: 1,
        ..rule(DiskFault::MisdirectedWrite)
    });
    assert_eq!(disk.append(SEGMENT, bytes("XYZ")), Ok(8), "a misdirected write reports success");
    let (segment, checkpoint) = (content(&mut disk, SEGMENT), content(&mut disk, CHECKPOINT));
    let landed = [Some(bytes("XYZdefgh\0\0\0")), Some(bytes("abcdefgh\0\0\0"))].contains(&segment);
    assert!(landed, "{segment:?}");
    assert_ne!(
        segment == Some(bytes("abcdefgh\0\0\0")),
        checkpoint == Some(bytes("checkpoint")),
        "the write lands in exactly one of the two files"
    );
    assert_eq!(disk.take_faulted().len(), 2, "the intended and actual targets are both reported");
}

#[test]
fn full_disk_writes_only_bytes_that_fit() {
    let mut disk = SimDisk::default();
    disk.set_capacity(Some(5));
    write(&mut disk, SEGMENT, "abc");
    assert_eq!(disk.append(SEGMENT, bytes("defg")), Err(StorageError::DiskFull));
    assert_eq!((content(&mut disk, SEGMENT), disk.bytes()), (Some(bytes("abcde")), 5));
    disk.truncate(SEGMENT, 3).expect("truncation succeeds on a full disk");
    write(&mut disk, SEGMENT, "de");
    disk.set_capacity(None);
    disk.add_rule(rule(DiskFault::Full));
    assert_eq!(disk.append(SEGMENT, bytes("f")), Err(StorageError::DiskFull));
    disk.delete(SEGMENT).expect("deletion succeeds on a full disk");
    assert_eq!(disk.bytes(), 0);
}

#[test]
fn stalled_operation_succeeds_slowly() {
    let mut disk = SimDisk::default();
    disk.add_rule(DiskRule { left: Some(2), ..rule(DiskFault::Stalled) });
    write(&mut disk, SEGMENT, "abc");
    assert_eq!(content(&mut disk, SEGMENT), Some(bytes("abc")));
    disk.sync(SEGMENT).expect("the test disk has no faults");
    assert_eq!(disk.take_calls(), Calls { writes: 1, reads: 1, syncs: 1, stalled: Duration(14) });
}

#[test]
fn fault_rule_applies_only_to_its_scope() {
    let segment = LOG.file(FileName::Segment(Offset(4)));
    let index = LOG.file(FileName::OffsetIndex(Offset(4)));
    let fails = |scope: RuleScope, file: FilePath| {
        let mut disk = SimDisk::default();
        disk.add_rule(DiskRule { only: Some(scope), ..rule(DiskFault::WriteFailed) });
        disk.append(file, bytes("x")).is_err()
    };
    assert!(fails(RuleScope::Segments(ORDERS), segment));
    assert!(!fails(RuleScope::Segments(ORDERS), index));
    assert!(fails(RuleScope::Name(CHECKPOINT.name), CHECKPOINT.temporary()));
    assert!(!fails(RuleScope::Name(CHECKPOINT.name), SEGMENT.temporary()));
    assert!(fails(RuleScope::Directory(LogDirectory(1)), index));
    assert!(!fails(RuleScope::Directory(LogDirectory(1)), SEGMENT));
    assert!(fails(RuleScope::Folder(LOG), index));
}

#[test]
fn file_loss_is_permanent() {
    let mut disk = SimDisk::default();
    write(&mut disk, CHECKPOINT, "abc");
    assert_eq!(disk.lose_file(CHECKPOINT), Some(3));
    assert_eq!((disk.lose_file(CHECKPOINT), disk.bytes()), (None, 0));
    assert!(
        disk.lose_power(&mut ScriptedPowerLoss { entries: true, directories: true, half: true })
            .is_empty()
    );
}

#[test]
fn unsynced_directory_rename_is_undone() {
    let (mut disk, deleted) = (SimDisk::default(), DirectoryPath::Deleted(LogDirectory(1), ORDERS));
    let file = LOG.file(FileName::Segment(Offset(0)));
    write(&mut disk, file, "x");
    disk.sync(file).expect("the file exists");
    disk.sync_folder(LOG).expect("the directory exists");
    disk.sync_folder(DirectoryPath::Root(LogDirectory(1))).expect("the directory exists");
    disk.rename_folder(LOG, deleted).expect("the test disk has no faults");
    let mut synced = disk.clone();
    disk.delete(deleted.file(file.name)).expect("the test disk has no faults");
    disk.lose_power(&mut worst_case());
    assert_eq!((Disk::folders(&mut disk), content(&mut disk, file)), (vec![LOG], Some(bytes("x"))));
    synced.sync_folder(DirectoryPath::Root(LogDirectory(1))).expect("the directory exists");
    synced.lose_power(&mut worst_case());
    assert_eq!(Disk::folders(&mut synced), [deleted]);
}

/// The simulator protects the last replica that can become leader by repairing its disk, so a
/// repaired disk must show no damage.
#[test]
fn repair_restores_data_after_any_fault() {
    let faults = [
        DiskFault::BitRot,
        DiskFault::MisdirectedWrite,
        DiskFault::SyncFailed,
        DiskFault::SyncLied,
    ];
    for (fault, random_value) in
        faults.into_iter().flat_map(|fault| (0..20).map(move |random_value| (fault, random_value)))
    {
        let mut disk = SimDisk::default();
        write(&mut disk, SEGMENT, "first ");
        write(&mut disk, CHECKPOINT, "checkpoint");
        disk.sync(SEGMENT).expect("the test disk has no faults yet");
        disk.add_rule(DiskRule { luck: random_value, ..rule(fault) });
        write(&mut disk, SEGMENT, "second ");
        let _ = disk.sync(SEGMENT);
        let _ = (
            content(&mut disk, SEGMENT),
            content(&mut disk, CHECKPOINT),
            disk.sync_folder(SEGMENT.folder),
        );
        disk.remove_rule(FaultIndex(3));
        disk.restore();
        for _ in 0..2 {
            let found = (content(&mut disk, SEGMENT), content(&mut disk, CHECKPOINT));
            assert_eq!(
                found,
                (Some(bytes("first second ")), Some(bytes("checkpoint"))),
                "{fault:?} with luck {random_value}"
            );
            assert_eq!(disk.lose_power(&mut worst_case()), [], "the restored data is durable");
        }
        assert_eq!(disk.bytes(), 23);
    }
}

/// Restoring a disk does not bring back data that was deleted or overwritten after the fault.
#[test]
fn repair_keeps_later_writes() {
    let mut disk = SimDisk::default();
    write(&mut disk, SEGMENT, "abcdef");
    disk.add_rule(DiskRule { left: Some(1), ..rule(DiskFault::BitRot) });
    assert_ne!(content(&mut disk, SEGMENT), Some(bytes("abcdef")));
    disk.truncate(SEGMENT, 0).expect("bit rot does not affect truncation");
    write(&mut disk, SEGMENT, "xyz");
    disk.restore();
    assert_eq!(content(&mut disk, SEGMENT), Some(bytes("xyz")));
}

/// Repairing a disk does not restore data lost in a power failure, because the restarted server has
/// already continued without that data.
#[test]
fn repair_does_not_restore_data_after_power_failure() {
    for random_value in 0..20 {
        let mut disk = SimDisk::default();
        write(&mut disk, SEGMENT, "abc");
        disk.sync_folder(SEGMENT.folder).expect("the test disk has no faults yet");
        disk.add_rule(DiskRule {
            luck: random_value,
            left: Some(1),
            ..rule(DiskFault::SyncFailed)
        });
        assert!(disk.sync(SEGMENT).is_err());
        disk.lose_power(&mut worst_case());
        let left = content(&mut disk, SEGMENT);
        disk.restore();
        assert_eq!(content(&mut disk, SEGMENT), left);
    }
}
