//! Changes of a replica's log: appends, truncations, moved starts, cleanings, recoveries and losses.
//!
//! Invariant: a record that a cleaner removed stays committed and counts as held; `cleaned` says that it cannot be read.
//!
//! Called by: `Checks`.

use super::PartitionLedger;
use crate::check::shared::log_copy::{ComparedRecord, LogCopy, Written};
use tribunal_model::event::{BatchFacts, RecoveryFacts};
use tribunal_model::ids::{BrokerId, Offset, ProcessId};

impl PartitionLedger {
    /// Changes a replica's log, which is a difference from the committed log.
    fn change_copy<T>(&mut self, process: ProcessId, change: impl FnOnce(&mut LogCopy, &[ComparedRecord]) -> T) -> T {
        let trunk = std::mem::take(&mut self.trunk);
        let changed = change(self.copy_mut(process), &trunk);
        self.trunk = trunk;
        changed
    }

    pub(in crate::check) fn append(&mut self, process: ProcessId, batch: &BatchFacts) -> Written {
        let cleaned = std::mem::take(&mut self.cleaned);
        let written = self.change_copy(process, |copy, trunk| copy.append(trunk, &cleaned, batch));
        self.cleaned = cleaned;
        written
    }

    /// A follower that appends a fetched batch also takes over its leader's log start, which it reports a little later. A
    /// difference below that start cannot be found by truncation: the leader's epoch cache starts there, so the follower keeps its
    /// log and goes on behind it.
    ///
    /// Source: `LeaderEpochFileCache.endOffsetFor`: for an epoch before its first it returns the start of the first.
    pub(in crate::check) fn follow_start(&mut self, process: ProcessId, leader: BrokerId) {
        let Some(start) = self.copy(ProcessId::Broker(leader)).map(|copy| copy.start) else { return };
        if self.copy(process).is_some_and(|copy| copy.agreed() < start) {
            self.change_copy(process, |copy, trunk| copy.let_go_below(trunk, start));
        }
    }

    /// A replica's log start offset moved.
    pub(in crate::check) fn advance_start(&mut self, process: ProcessId, new: Offset) {
        self.change_copy(process, |copy, trunk| copy.advance_start(trunk, new));
        self.highest_start = self.highest_start.max(new);
    }

    /// A replica's cleaner removed the record at this offset. It still counts as held, as long as it was committed.
    pub(in crate::check) fn clean(&mut self, process: ProcessId, offset: Offset) {
        self.copy_mut(process).gaps.insert(offset);
        if offset < self.committed_end() {
            self.cleaned.insert(offset);
        }
    }

    pub(in crate::check) fn truncate(&mut self, process: ProcessId, to: Offset) {
        self.change_copy(process, |copy, trunk| copy.cut(trunk, to));
    }

    /// A replica recovered its log. Returns the offsets that an unreported cleaning had removed.
    pub(in crate::check) fn recover(&mut self, process: ProcessId, recovery: &RecoveryFacts) -> Vec<Offset> {
        let gone = self.change_copy(process, |copy, trunk| copy.recover(trunk, recovery));
        for offset in &gone {
            self.clean(process, *offset);
        }
        gone
    }

    /// Truncates the committed log to what this new leader has of it: the rest is lost and has been reported. Returns the lost
    /// records.
    pub(in crate::check) fn abandon_lost(&mut self, leader: ProcessId) -> Vec<ComparedRecord> {
        let Some(cut) = self.copy(leader).map(LogCopy::agreed).filter(|agreed| *agreed < self.committed_end()) else {
            return Vec::new();
        };
        for copy in &mut self.copies {
            copy.unsettle(&self.trunk, cut);
        }
        for (_, end) in &mut self.commits {
            *end = cut.min(*end);
        }
        self.cleaned.cut(cut);
        self.highest_start = self.highest_start.min(cut);
        usize::try_from(cut.0).map_or_else(|_| Vec::new(), |index| self.trunk.split_off(index))
    }
}
