//! Defines the rules that make disk calls fail, and tracks the affected calls.
//!
//! A rule applies to every matching call until its `left` counter reaches zero or the rule is
//! removed. Some faults need random values, such as the length of a partial write, the bit to flip
//! or the destination of a misdirected write. Those values are derived from the seed in the rule's
//! `luck` field and the number of times that the rule has fired. The same rule therefore always has
//! the same effect on the same sequence of calls.

use xxhash_rust::xxh64::xxh64;

use tribunal_model::event::{DiskFault, FaultIndex};
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{LogDirectory, TopicPartition};
use tribunal_model::time::Duration;

/// The size of a sector, which is the unit that a device writes atomically.
pub const SECTOR_BYTES: u64 = 512;

/// The files that a rule matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleScope {
    /// Matches the segment files of a partition in any log directory.
    Segments(TopicPartition),
    /// Matches all files with this name, including the temporary files that are written to replace
    /// them.
    Name(FileName),
    /// Matches a directory's files and entries.
    Folder(DirectoryPath),
    /// Matches all files and subdirectories in a log directory.
    Directory(LogDirectory),
}

/// A rule that injects a fault into matching disk calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskRule {
    pub kind: DiskFault,
    /// The files that the rule applies to, or `None` for all files.
    pub only: Option<RuleScope>,
    /// The remaining number of calls to affect, or `None` to affect every call until the rule is
    /// removed.
    pub left: Option<u32>,
    /// The fault that added this rule.
    pub id: FaultIndex,
    /// The seed for the rule's random values. If the seed is 0, every random value is 0.
    pub luck: u64,
    /// The extra latency of a stalled call.
    pub stall: Duration,
}

/// A disk call that was affected by a fault rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultedCall {
    /// The affected file. If the call synced a directory, the path names a placeholder file in that
    /// directory.
    pub file: FilePath,
    pub fault: DiskFault,
    /// The fault that added the rule.
    pub rule: FaultIndex,
    /// The position of the first corrupted byte, if the fault corrupted the file.
    pub corrupted_at: Option<u64>,
}

/// The type of a disk call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DiskCall {
    Append,
    /// A truncation, rename, deletion or update of the modification time.
    Change,
    Read,
    Sync,
    SyncDirectory,
}

/// The fault that a rule applies to one disk call.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallFault {
    pub(super) fault: DiskFault,
    pub(super) rule: FaultIndex,
    pub(super) seed: u64,
    pub(super) stall: Duration,
}

impl CallFault {
    /// Returns a random number from 0 to `max`, inclusive. `nth` distinguishes multiple random
    /// values for the same call.
    pub(super) fn sample(&self, nth: u64, max: u64) -> u64 {
        if self.seed == 0 || max == 0 {
            return 0;
        }
        let hash = xxh64(&self.seed.to_le_bytes(), nth);
        max.checked_add(1).map_or(hash, |width| hash % width)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct DiskRules {
    rules: Vec<DiskRule>,
    faulted: Vec<FaultedCall>,
}

impl DiskRules {
    pub(super) fn add(&mut self, rule: DiskRule) {
        self.rules.push(rule);
    }

    pub(super) fn remove(&mut self, id: FaultIndex) {
        self.rules.retain(|rule| rule.id != id);
    }

    pub(super) fn has_faulted(&self) -> bool {
        !self.faulted.is_empty()
    }

    pub(super) fn take_faulted(&mut self) -> Vec<FaultedCall> {
        std::mem::take(&mut self.faulted)
    }

    pub(super) fn record(
        &mut self,
        file: FilePath,
        call_fault: CallFault,
        corrupted_at: Option<u64>,
    ) {
        self.faulted.push(FaultedCall {
            file,
            fault: call_fault.fault,
            rule: call_fault.rule,
            corrupted_at,
        });
    }

    /// Returns whether the disk has no fault rules.
    pub(super) fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// Fires the first rule that matches this call.
    pub(super) fn fire(&mut self, call: DiskCall, file: FilePath) -> Option<CallFault> {
        // An exhausted rule stays in the list until its fault ends, so skip it to let later rules
        // match.
        let index = self.rules.iter().position(|rule| {
            applies_to(rule.kind, call) && rule.left != Some(0) && rule.matches(call, file)
        })?;
        let rule = self.rules.get_mut(index)?;
        let call_fault =
            CallFault { fault: rule.kind, rule: rule.id, seed: rule.luck, stall: rule.stall };
        if rule.luck != 0 {
            // Advance the seed for the next call.
            rule.luck = xxh64(&rule.luck.to_le_bytes(), 1).max(1);
        }
        if let Some(left) = &mut rule.left {
            *left -= 1;
        }
        Some(call_fault)
    }
}

impl DiskRule {
    fn matches(&self, call: DiskCall, file: FilePath) -> bool {
        let is_file = call != DiskCall::SyncDirectory;
        match self.only {
            None => true,
            Some(RuleScope::Directory(directory)) => file.folder.directory() == directory,
            Some(RuleScope::Folder(dir)) => file.folder == dir,
            Some(RuleScope::Name(name)) => {
                is_file
                    && (file.name == name || file.name == file.folder.file(name).temporary().name)
            }
            Some(RuleScope::Segments(partition)) => {
                let is_in_scope =
                    matches!(file.folder, DirectoryPath::Log(_, other) if other == partition);
                is_file && is_in_scope && matches!(file.name, FileName::Segment(_))
            }
        }
    }
}

fn applies_to(fault: DiskFault, call: DiskCall) -> bool {
    match fault {
        DiskFault::WriteFailed => matches!(call, DiskCall::Append | DiskCall::Change),
        DiskFault::Full | DiskFault::MisdirectedWrite => call == DiskCall::Append,
        DiskFault::ReadFailed | DiskFault::ShortRead | DiskFault::BitRot => call == DiskCall::Read,
        DiskFault::SyncFailed | DiskFault::SyncLied => {
            matches!(call, DiskCall::Sync | DiskCall::SyncDirectory)
        }
        DiskFault::Stalled => true,
    }
}
