//! Defines the rules that make disk calls fail, and tracks the affected calls.
//!
//! A rule applies to every matching call until its `left` counter reaches zero or the rule is removed. Some faults need random
//! values, such as the length of a partial write, the bit to flip or the destination of a misdirected write. Those values are
//! derived from the seed in the rule's `luck` field and the number of times that the rule has fired. The same rule therefore always
//! has the same effect on the same sequence of calls.

use xxhash_rust::xxh64::xxh64;

use tribunal_model::event::{DiskFault, FaultIndex};
use tribunal_model::files::{FileName, FilePath, Folder};
use tribunal_model::ids::{LogDirectory, TopicPartition};
use tribunal_model::time::Duration;

/// The size of a sector, which is the unit that a device writes atomically.
pub const SECTOR_BYTES: u64 = 512;

/// The files that a rule matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleScope {
    /// Matches the segment files of a partition in any log directory.
    Segments(TopicPartition),
    /// Matches all files with this name, including the temporary files that are written to replace them.
    Name(FileName),
    /// Matches a directory's files and entries.
    Folder(Folder),
    /// Matches all files and subdirectories in a log directory.
    Directory(LogDirectory),
}

/// A rule that injects a fault into matching disk calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskRule {
    pub kind: DiskFault,
    /// The files that the rule applies to, or `None` for all files.
    pub only: Option<RuleScope>,
    /// The remaining number of calls to affect, or `None` to affect every call until the rule is removed.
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
pub struct Faulted {
    /// The affected file. If the call synced a directory, the path names a placeholder file in that directory.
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
    SyncFolder,
}

/// The fault that a rule applies to one disk call.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallFault {
    pub(super) fault: DiskFault,
    pub(super) rule: FaultIndex,
    pub(super) luck: u64,
    pub(super) stall: Duration,
}

impl CallFault {
    /// Returns a random number from 0 to `most`, inclusive. `nth` distinguishes multiple random values for the same call.
    pub(super) fn draw(&self, nth: u64, most: u64) -> u64 {
        if self.luck == 0 || most == 0 {
            return 0;
        }
        let word = xxh64(&self.luck.to_le_bytes(), nth);
        most.checked_add(1).map_or(word, |width| word % width)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct DiskRules {
    rules: Vec<DiskRule>,
    struck: Vec<Faulted>,
}

impl DiskRules {
    pub(super) fn add(&mut self, rule: DiskRule) {
        self.rules.push(rule);
    }

    pub(super) fn remove(&mut self, id: FaultIndex) {
        self.rules.retain(|rule| rule.id != id);
    }

    pub(super) fn has_struck(&self) -> bool {
        !self.struck.is_empty()
    }

    pub(super) fn take_struck(&mut self) -> Vec<Faulted> {
        std::mem::take(&mut self.struck)
    }

    pub(super) fn note(&mut self, file: FilePath, strike: CallFault, corrupted_at: Option<u64>) {
        self.struck.push(Faulted { file, fault: strike.fault, rule: strike.rule, corrupted_at });
    }

    /// Returns whether the disk has no fault rules.
    pub(super) fn is_quiet(&self) -> bool {
        self.rules.is_empty()
    }

    /// Fires the first rule that matches this call.
    pub(super) fn strike(&mut self, call: DiskCall, file: FilePath) -> Option<CallFault> {
        // An exhausted rule stays in the list until its fault ends, so skip it to let later rules match.
        let index =
            self.rules.iter().position(|rule| can_strike(rule.kind, call) && rule.left != Some(0) && rule.matches(call, file))?;
        let rule = self.rules.get_mut(index)?;
        let strike = CallFault { fault: rule.kind, rule: rule.id, luck: rule.luck, stall: rule.stall };
        if rule.luck != 0 {
            rule.luck = xxh64(&rule.luck.to_le_bytes(), 1).max(1); // Advance the seed for the next call.
        }
        if let Some(left) = &mut rule.left {
            *left -= 1;
        }
        Some(strike)
    }
}

impl DiskRule {
    fn matches(&self, call: DiskCall, file: FilePath) -> bool {
        let is_file = call != DiskCall::SyncFolder;
        match self.only {
            None => true,
            Some(RuleScope::Directory(directory)) => file.folder.directory() == directory,
            Some(RuleScope::Folder(folder)) => file.folder == folder,
            Some(RuleScope::Name(name)) => is_file && (file.name == name || file.name == file.folder.file(name).temporary().name),
            Some(RuleScope::Segments(partition)) => {
                let is_of_it = matches!(file.folder, Folder::Log(_, other) if other == partition);
                is_file && is_of_it && matches!(file.name, FileName::Segment(_))
            }
        }
    }
}

fn can_strike(fault: DiskFault, call: DiskCall) -> bool {
    match fault {
        DiskFault::WriteFailed => matches!(call, DiskCall::Append | DiskCall::Change),
        DiskFault::Full | DiskFault::MisdirectedWrite => call == DiskCall::Append,
        DiskFault::ReadFailed | DiskFault::ShortRead | DiskFault::BitRot => call == DiskCall::Read,
        DiskFault::SyncFailed | DiskFault::SyncLied => matches!(call, DiskCall::Sync | DiskCall::SyncFolder),
        DiskFault::Stalled => true,
    }
}
