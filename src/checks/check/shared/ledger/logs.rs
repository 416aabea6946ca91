//! Applies changes to a replica's log: appends, truncations, log start offset changes, compaction, recovery and data loss.
//!
//! Invariant: a record that the log cleaner removed remains committed and still counts as present on the replica. `cleaned` marks
//! the record as unreadable.

use super::PartitionLedger;
use crate::check::shared::log_copy::{ComparedRecord, LogCopy, Written};
use tribunal_model::event::{BatchFacts, RecoveryFacts};
use tribunal_model::ids::{BrokerId, Offset, ProcessId};

impl PartitionLedger {
    /// Applies `change` to a replica's log, which is stored as a difference from the committed log.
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

    /// Stops comparing a follower's records below the leader's log start offset.
    ///
    /// A follower that appends a fetched batch also adopts the leader's log start offset, but reports that change slightly later.
    /// Truncation cannot repair a divergence below that offset, because the leader's epoch cache starts there. The follower
    /// therefore keeps its log and continues appending.
    ///
    /// In Kafka, `LeaderEpochFileCache.endOffsetFor` returns the start offset of the first cached epoch when it is asked about an
    /// earlier epoch.
    pub(in crate::check) fn follow_start(&mut self, process: ProcessId, leader: BrokerId) {
        let Some(start) = self.copy(ProcessId::Broker(leader)).map(|copy| copy.start) else { return };
        if self.copy(process).is_some_and(|copy| copy.agreed() < start) {
            self.change_copy(process, |copy, trunk| copy.let_go_below(trunk, start));
        }
    }

    /// Moves a replica's log start offset.
    pub(in crate::check) fn advance_start(&mut self, process: ProcessId, new: Offset) {
        self.change_copy(process, |copy, trunk| copy.advance_start(trunk, new));
        self.highest_start = self.highest_start.max(new);
    }

    /// Notes that a replica's log cleaner removed the record at `offset`. If the record was committed, it still counts as
    /// present.
    pub(in crate::check) fn clean(&mut self, process: ProcessId, offset: Offset) {
        self.copy_mut(process).gaps.insert(offset);
        if offset < self.committed_end() {
            self.cleaned.insert(offset);
        }
    }

    pub(in crate::check) fn truncate(&mut self, process: ProcessId, to: Offset) {
        self.change_copy(process, |copy, trunk| copy.cut(trunk, to));
    }

    /// Applies a replica's log recovery. Returns the offsets that the log cleaner had removed without emitting an event.
    pub(in crate::check) fn recover(&mut self, process: ProcessId, recovery: &RecoveryFacts) -> Vec<Offset> {
        let gone = self.change_copy(process, |copy, trunk| copy.recover(trunk, recovery));
        for offset in &gone {
            self.clean(process, *offset);
        }
        gone
    }

    /// Truncates the committed log to the prefix that the new leader has, and returns the lost records. The loss has already been
    /// reported at this point.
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
