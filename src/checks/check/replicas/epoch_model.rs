//! A replica's leader epoch cache, rebuilt from the trace.
//!
//! Invariant: epochs and start offsets both rise.
//!
//! Called by: [`crate::check::shared::log_copy`], which truncates it with the log; read by `epoch-cache`.

use tribunal_model::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct EpochModel {
    entries: Vec<(LeaderEpoch, Offset)>,
    /// The log started again without its epochs being reported.
    is_unknown: bool,
}

impl EpochModel {
    pub(in crate::check) fn unknown() -> Self {
        Self { entries: Vec::new(), is_unknown: true }
    }

    /// As recovered from disk.
    pub(in crate::check) fn read_back(epochs: &[(LeaderEpoch, Offset)]) -> Self {
        Self { entries: epochs.to_vec(), is_unknown: false }
    }

    /// Adds an epoch, and removes the entries that contradict it.
    pub(in crate::check) fn start(&mut self, epoch: LeaderEpoch, start: Offset) {
        self.is_unknown = false;
        // As `LeaderEpochFileCache.assign` does: if entries did not rise, a follower would truncate at a wrong offset (KIP-101).
        while self.entries.pop_if(|(known, from)| *known >= epoch || *from >= start).is_some() {}
        self.entries.push((epoch, start));
    }

    /// Removes the epochs that start at `to` or later.
    pub(in crate::check) fn cut(&mut self, to: Offset) {
        while self.entries.pop_if(|(_, from)| *from >= to).is_some() {}
    }

    /// The epoch of the record at `offset`; `None` when it is unknown.
    pub(in crate::check) fn epoch_at(&self, offset: Offset) -> Option<Option<LeaderEpoch>> {
        let after = self.entries.partition_point(|(_, from)| *from <= offset);
        let known = after.checked_sub(1).and_then(|index| self.entries.get(index)).map(|(epoch, _)| *epoch);
        (!self.is_unknown || known.is_some()).then_some(known)
    }
}
