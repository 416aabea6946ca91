//! A replica's leader epoch cache, reconstructed from the trace for the `epoch-cache` check.
//!
//! [`crate::check::shared::replica_log`] truncates the cache together with the log.
//!
//! Invariant: both the epochs and their start offsets are strictly increasing.

use tribunal_model::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct EpochModel {
    entries: Vec<(LeaderEpoch, Offset)>,
    /// Whether the log was reset and no epochs have been reported since.
    is_unknown: bool,
}

impl EpochModel {
    pub(in crate::check) fn unknown() -> Self {
        Self { entries: Vec::new(), is_unknown: true }
    }

    /// Creates a cache from the entries that were recovered from disk.
    pub(in crate::check) fn from_recovered(epochs: &[(LeaderEpoch, Offset)]) -> Self {
        Self { entries: epochs.to_vec(), is_unknown: false }
    }

    /// Adds an epoch and removes any conflicting entries.
    pub(in crate::check) fn start(&mut self, epoch: LeaderEpoch, start: Offset) {
        self.is_unknown = false;
        // This mirrors `LeaderEpochFileCache.assign`. If the entries were not increasing, a
        // follower would truncate at the wrong offset (KIP-101).
        while self.entries.pop_if(|(existing, from)| *existing >= epoch || *from >= start).is_some()
        {
        }
        self.entries.push((epoch, start));
    }

    /// Removes the epochs that start at `to` or later.
    pub(in crate::check) fn truncate(&mut self, to: Offset) {
        while self.entries.pop_if(|(_, from)| *from >= to).is_some() {}
    }

    /// Returns the cached epoch for `offset`. Returns `Some(None)` if the cache has no entry for
    /// the offset, and `None` if the cache's contents are unknown.
    pub(in crate::check) fn epoch_at(&self, offset: Offset) -> Option<Option<LeaderEpoch>> {
        let after = self.entries.partition_point(|(_, from)| *from <= offset);
        let entry =
            after.checked_sub(1).and_then(|index| self.entries.get(index)).map(|(epoch, _)| *epoch);
        (!self.is_unknown || entry.is_some()).then_some(entry)
    }
}
