//! Tracks the keys that have an outdated value in one replica's log. A key becomes stale when compaction removes the newer record
//! on other replicas before this replica fetches it.
//!
//! Invariant: a key is listed if its latest record is missing from the log and the log has an earlier record with that key, unless
//! both records are tombstones.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use super::chains::Chains;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::{LogCopy, key_of};
use tribunal_model::event::BatchFacts;
use tribunal_model::ids::Offset;

/// A key that has an outdated value in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct StaleKey {
    /// The offset of the outdated record in the log.
    pub(super) present: Offset,
    /// The offset of the newer record with the same key, which is missing from the log.
    pub(super) missing: Offset,
    /// The offset of a record that follows the missing record and supersedes the outdated value, if the log has one.
    cured_at: Option<Offset>,
}

/// The stale keys of one log.
#[derive(Clone, Debug, Default)]
pub(super) struct Stale(SortedMap<NonZeroU64, StaleKey>);

impl Stale {
    /// Updates the stale keys after an append. `filled` lists the missing offsets before and within the batch.
    pub(super) fn write(
        &mut self,
        ledger: &PartitionLedger,
        copy: &LogCopy,
        chains: &Chains,
        batch: &BatchFacts,
        filled: &[Offset],
    ) {
        let mut gaps = filled.iter().copied().peekable();
        for record in &batch.records {
            while let Some(gap) = gaps.next_if(|gap| *gap < record.offset) {
                self.miss(ledger, copy, chains, gap);
            }
            if self.0.is_empty() {
                continue;
            }
            if let Some(wrong) = key_of(record).and_then(|key| self.0.get_mut(&key)) {
                wrong.cured_at.get_or_insert(record.offset);
            }
        }
        gaps.for_each(|gap| self.miss(ledger, copy, chains, gap));
    }

    /// Handles a committed record that is missing from the log.
    fn miss(&mut self, ledger: &PartitionLedger, copy: &LogCopy, chains: &Chains, missing: Offset) {
        // An aborted record does not set a key's value.
        let Some(entry) = ledger.committed(missing).filter(|_| !ledger.transactions.is_hidden(missing)) else { return };
        let Some(key) = entry.key else { return };
        // If an earlier record with this key is also missing, the offset of the outdated value is already known.
        let known = self.0.get(&key).filter(|wrong| wrong.cured_at.is_none()).map(|wrong| wrong.present);
        let is_there = |offset: &Offset| *offset >= copy.start && !copy.gaps.contains(*offset);
        let Some(present) = chains.before(missing).filter(is_there).or(known) else { return };
        let is_gone = |offset| ledger.committed(offset).is_some_and(|entry| entry.is_tombstone);
        if is_gone(present) && entry.is_tombstone {
            self.0.remove(&key);
        } else {
            self.0.insert(key, StaleKey { present, missing, cured_at: None });
        }
    }

    /// Updates the stale keys after the log was truncated to `to`.
    pub(super) fn cut(&mut self, to: Offset) {
        self.0.retain(|_, wrong| wrong.missing < to);
        for wrong in self.0.values_mut() {
            wrong.cured_at = wrong.cured_at.filter(|offset| *offset < to);
        }
    }

    /// Returns the first stale key that a consumer would see when reading the log from `start`.
    pub(super) fn first(&self, start: Offset) -> Option<StaleKey> {
        let wrong = self.0.values().filter(|wrong| wrong.cured_at.is_none() && wrong.present >= start);
        wrong.copied().min_by_key(|wrong| wrong.present)
    }
}
