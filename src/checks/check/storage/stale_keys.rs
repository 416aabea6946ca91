//! Tracks the keys that have an outdated value in one replica's log. A key becomes stale when
//! compaction removes the newer record on other replicas before this replica fetches it.
//!
//! Invariant: a key is listed if its latest record is missing from the log and the log has an
//! earlier record with that key, unless both records are tombstones.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use super::key_chains::KeyChains;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::{ReplicaLog, key_digest};
use tribunal_model::event::BatchFacts;
use tribunal_model::ids::Offset;

/// A key that has an outdated value in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct StaleKey {
    /// The offset of the outdated record in the log.
    pub(super) stale_offset: Offset,
    /// The offset of the newer record with the same key, which is missing from the log.
    pub(super) missing: Offset,
    /// The offset of a record that follows the missing record and supersedes the outdated value, if
    /// the log has one.
    superseded_at: Option<Offset>,
}

impl StaleKey {
    pub(super) fn lacks_tombstone(&self, ledger: &PartitionLedger) -> bool {
        ledger.committed(self.missing).is_some_and(|entry| entry.is_tombstone)
            && ledger.cleaned.contains(self.missing)
    }
}

/// The stale keys of one log.
#[derive(Clone, Debug, Default)]
pub(super) struct StaleKeys(SortedMap<NonZeroU64, StaleKey>);

impl StaleKeys {
    /// Updates the stale keys after an append. `filled` lists the missing offsets before and within
    /// the batch.
    pub(super) fn write(
        &mut self,
        ledger: &PartitionLedger,
        replica: &ReplicaLog,
        chains: &KeyChains,
        batch: &BatchFacts,
        filled: &[Offset],
    ) {
        let mut gaps = filled.iter().copied().peekable();
        for record in &batch.records {
            while let Some(gap) = gaps.next_if(|gap| *gap < record.offset) {
                self.mark_missing(ledger, replica, chains, gap);
            }
            if self.0.is_empty() {
                continue;
            }
            if let Some(stale_key) = key_digest(record).and_then(|key| self.0.get_mut(&key)) {
                stale_key.superseded_at.get_or_insert(record.offset);
            }
        }
        gaps.for_each(|gap| self.mark_missing(ledger, replica, chains, gap));
    }

    /// Handles a committed record that is missing from the log.
    fn mark_missing(
        &mut self,
        ledger: &PartitionLedger,
        replica: &ReplicaLog,
        chains: &KeyChains,
        missing: Offset,
    ) {
        // An aborted record does not set a key's value.
        let Some(entry) =
            ledger.committed(missing).filter(|_| !ledger.transactions.is_hidden(missing))
        else {
            return;
        };
        let Some(key) = entry.key else { return };
        // If an earlier record with this key is also missing, the offset of the outdated value is
        // already known.
        let existing = self
            .0
            .get(&key)
            .filter(|stale_key| stale_key.superseded_at.is_none())
            .map(|stale_key| stale_key.stale_offset);
        let is_present =
            |offset: &Offset| *offset >= replica.start && !replica.gaps.contains(*offset);
        let Some(stale_offset) = chains.before(missing).filter(is_present).or(existing) else {
            return;
        };
        let is_deleted = |offset| ledger.committed(offset).is_some_and(|entry| entry.is_tombstone);
        if is_deleted(stale_offset) && entry.is_tombstone {
            self.0.remove(&key);
        } else {
            self.0.insert(key, StaleKey { stale_offset, missing, superseded_at: None });
        }
    }

    /// Updates the stale keys after the log was truncated to `to`.
    pub(super) fn truncate(&mut self, to: Offset) {
        self.0.retain(|_, stale_key| stale_key.missing < to);
        for stale_key in self.0.values_mut() {
            stale_key.superseded_at = stale_key.superseded_at.filter(|offset| *offset < to);
        }
    }

    /// Returns the first stale key that a consumer would see when reading the log from `start`.
    /// The keys that only lack a tombstone come last, because Kafka accepts that damage.
    pub(super) fn first(&self, ledger: &PartitionLedger, start: Offset) -> Option<StaleKey> {
        let stale_key = self.0.values().filter(|stale_key| {
            stale_key.superseded_at.is_none() && stale_key.stale_offset >= start
        });
        stale_key.copied().min_by_key(|it| (it.lacks_tombstone(ledger), it.stale_offset))
    }
}
