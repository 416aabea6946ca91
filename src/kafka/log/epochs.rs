//! The leader epoch cache, which stores the start offset of each leader epoch in a log.
//!
//! Every leader of a partition has a new epoch number, which it writes into each batch that it
//! appends. To find where two logs diverge, a follower sends its latest epoch to the leader. The
//! leader responds with the end offset of that epoch in its own log (KIP-101, KIP-279). The log
//! writes each cache update to disk before applying the update in memory.
//!
//! Invariant: epochs and start offsets are strictly increasing.
//!
//! Source: `LeaderEpochFileCache`.

use tribunal_model::ids::{LeaderEpoch, Offset};

/// A leader epoch and its start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEntry {
    pub epoch: LeaderEpoch,
    /// The offset of the epoch's first record, or the log end offset at the time that the epoch's
    /// leader was elected.
    pub start: Offset,
}

/// The signature of [`end_offset_for`].
pub type EndOffsetFor =
    fn(epochs: &[EpochEntry], epoch: LeaderEpoch, log_end: Offset) -> Option<(LeaderEpoch, Offset)>;

/// Returns the largest epoch in `epochs` that is less than or equal to `epoch`, together with the
/// offset at which that epoch ends.
///
/// `epochs` lists the leader epochs of a log, oldest first, and `log_end` is the log end offset
/// (exclusive).
///
/// Returns `None` if `epoch` is newer than every epoch in the log. If `epoch` is older than every
/// epoch in the log, returns `epoch` itself and the start offset of the oldest epoch.
///
/// Source: KIP-279; `LeaderEpochFileCache.endOffsetFor`.
#[must_use]
pub fn end_offset_for(
    epochs: &[EpochEntry],
    epoch: LeaderEpoch,
    log_end: Offset,
) -> Option<(LeaderEpoch, Offset)> {
    let latest = epochs.last()?.epoch;
    if epoch > latest {
        return None;
    }
    if epoch == latest {
        // The latest epoch ends at the log end offset, because its leader may still be appending.
        return Some((latest, log_end));
    }
    let above = epochs.partition_point(|entry| entry.epoch <= epoch);
    let end = epochs.get(above)?.start;
    let floor = above.checked_sub(1).and_then(|index| epochs.get(index));
    Some((floor.map_or(epoch, |entry| entry.epoch), end))
}

/// The leader epochs of one log, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EpochCache {
    entries: Vec<EpochEntry>,
}

impl EpochCache {
    /// Returns the entries, oldest first.
    #[must_use]
    pub fn entries(&self) -> &[EpochEntry] {
        &self.entries
    }

    /// Returns the latest epoch.
    #[must_use]
    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|entry| entry.epoch)
    }

    /// Returns the epoch of the record at `offset`, assuming that the log contains that offset.
    #[must_use]
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|entry| entry.start <= offset);
        self.entries.get(after.checked_sub(1)?).map(|entry| entry.epoch)
    }

    /// Returns whether an epoch starts at `offset`.
    #[must_use]
    pub fn begins_at(&self, offset: Offset) -> bool {
        self.entries.binary_search_by_key(&offset, |entry| entry.start).is_ok()
    }

    /// Sets the start offset of `epoch`. Returns the epoch's entry if the cache changed.
    ///
    /// Removes any conflicting entries that have a newer epoch or a later start offset, because the
    /// leaders of those epochs appended nothing to this log.
    ///
    /// Kafka differs: if the epoch already has an entry with an earlier start offset, this cache
    /// keeps that entry. Kafka replaces the entry and loses the original start offset.
    pub(super) fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> Option<EpochEntry> {
        let before = self.entries.len();
        let contradicts = |last: &EpochEntry| {
            last.epoch > epoch || last.start > start || (last.start == start && last.epoch < epoch)
        };
        while self.entries.pop_if(|last| contradicts(last)).is_some() {}
        let is_new = self.latest() != Some(epoch);
        if is_new {
            self.entries.push(EpochEntry { epoch, start });
        }
        let has_changed = is_new || self.entries.len() < before;
        self.entries.last().filter(|_| has_changed).copied()
    }

    /// Removes the epochs that end at or before the offset `start`. If `start` falls within an
    /// epoch, that epoch's start offset is advanced to `start`. Returns whether the cache changed.
    pub(super) fn truncate_from_start(&mut self, start: Offset) -> bool {
        let below = self.entries.partition_point(|entry| entry.start < start);
        let Some(last_below) = below.checked_sub(1) else { return false };
        let starts_at_offset = self.entries.get(below).is_some_and(|next| next.start == start);
        let removed = if starts_at_offset { below } else { last_below };
        self.entries.drain(..removed);
        if let Some(first) = self.entries.first_mut() {
            first.start = start;
        }
        true
    }

    /// Removes the epochs that start at or after `end`. Returns whether any epoch was removed.
    pub(super) fn truncate_from_end(&mut self, end: Offset) -> bool {
        let before = self.entries.len();
        while self.entries.pop_if(|last| last.start >= end).is_some() {}
        self.entries.len() < before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache(entries: &[(u32, u64)]) -> EpochCache {
        let mut cache = EpochCache::default();
        for (epoch, start) in entries {
            cache.assign(LeaderEpoch(*epoch), Offset(*start));
        }
        cache
    }

    fn epoch(cache: &EpochCache, epoch: u32) -> Option<(u32, u64)> {
        end_offset_for(cache.entries(), LeaderEpoch(epoch), Offset(20))
            .map(|(epoch, end)| (epoch.0, end.0))
    }

    #[test]
    fn epoch_ends_at_start_of_next_epoch() {
        let cache = cache(&[(2, 5), (4, 9), (7, 12)]);
        assert_eq!(epoch(&cache, 7), Some((7, 20)), "the latest epoch ends at the log end offset");
        assert_eq!(epoch(&cache, 4), Some((4, 12)));
        assert_eq!(
            epoch(&cache, 3),
            Some((2, 9)),
            "an unknown epoch maps to the largest earlier one"
        );
        assert_eq!(
            epoch(&cache, 1),
            Some((1, 5)),
            "an older epoch ends where the first one starts"
        );
        assert_eq!(epoch(&cache, 8), None, "a future epoch has no end offset");
        assert_eq!(epoch(&EpochCache::default(), 0), None);
    }

    #[test]
    fn empty_epoch_is_replaced_by_next_epoch() {
        let cache = cache(&[(1, 0), (2, 6), (3, 6)]);
        assert_eq!(
            cache.entries(),
            [(1, 0), (3, 6)].map(|(epoch, start)| EpochEntry {
                epoch: LeaderEpoch(epoch),
                start: Offset(start)
            })
        );
    }

    #[test]
    fn older_epoch_replaces_empty_newer_epoch() {
        let mut cache = cache(&[(4, 3), (5, 10)]);
        let newest = cache.assign(LeaderEpoch(4), Offset(10));
        assert_eq!(newest, Some(EpochEntry { epoch: LeaderEpoch(4), start: Offset(3) }));
        assert_eq!(
            cache.assign(LeaderEpoch(4), Offset(11)),
            None,
            "reassigning the latest epoch changes nothing"
        );
    }

    #[test]
    fn truncate_from_start_removes_earlier_epochs() {
        let mut cache = cache(&[(1, 0), (2, 6), (3, 8)]);
        assert!(!cache.truncate_from_start(Offset(0)));
        assert!(cache.truncate_from_start(Offset(7)));
        assert_eq!(epoch(&cache, 2), Some((2, 8)));
        assert_eq!(
            epoch(&cache, 1),
            Some((1, 7)),
            "an older epoch ends where the first one starts"
        );
        assert!(cache.truncate_from_start(Offset(8)));
        assert_eq!(cache.entries(), [EpochEntry { epoch: LeaderEpoch(3), start: Offset(8) }]);
        assert!(cache.truncate_from_start(Offset(20)));
        assert_eq!(
            cache.latest(),
            Some(LeaderEpoch(3)),
            "the newest epoch stays, at the log's start"
        );
    }

    #[test]
    fn truncate_from_end_removes_later_epochs() {
        let mut cache = cache(&[(1, 0), (2, 6), (3, 8)]);
        assert!(cache.truncate_from_end(Offset(6)));
        assert_eq!(cache.latest(), Some(LeaderEpoch(1)));
        assert_eq!(cache.epoch_at(Offset(3)), Some(LeaderEpoch(1)));
        assert!(!cache.truncate_from_end(Offset(6)));
    }
}
