//! Rebuilds a replica's log after recovery from disk.
//!
//! Invariant: an offset that is missing in the middle of the log still counts as present if the log cleaner may have removed it.
//! Records that were below the log start offset before recovery are still left out of log comparisons, regardless of the start
//! offset in the last checkpoint.

use super::{ComparedRecord, DiskState, EpochModel, LogCopy, entry_at};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::{Digest, LeaderEpoch, Offset};

impl LogCopy {
    /// Replaces the log with the recovered log. Returns the offsets that are newly missing.
    pub(in crate::check) fn recover(&mut self, trunk: &[ComparedRecord], recovery: &RecoveryFacts) -> Vec<Offset> {
        let old = self.clone();
        let first = recovery.batches.first().map_or(recovery.end, |batch| batch.base);
        // The log cleaner may have removed the first records, so the first batch may begin above the log start offset.
        let first = if (recovery.start.0..first.0).all(|at| old.may_lack(Offset(at))) { first.min(recovery.start) } else { first };
        self.restart(first);
        let mut gone = Vec::new();
        for batch in &recovery.batches {
            for record in &batch.records {
                self.keep_up_to(record.offset, trunk, &old, &mut gone);
                let entry = ComparedRecord::after(self.last_chain(trunk), batch, record);
                self.push(trunk, entry);
            }
            self.keep_up_to(batch.last.next(), trunk, &old, &mut gone);
        }
        self.start = recovery.start.max(first);
        self.let_go_below(trunk, self.start.max(old.outgrown));
        self.high_watermark = recovery.high_watermark;
        (self.is_offline, self.may_hold_more, self.is_unread) = (false, false, false);
        self.cache = EpochModel::read_back(&recovery.epochs);
        // A clean shutdown flushes every log before it writes the clean shutdown marker file (`LogManager.shutdown`).
        self.flushed = if recovery.was_clean { self.end() } else { old.flushed.min(self.end()) };
        (self.disk, self.has_lost_unsynced) = (DiskState::Whole, false);
        self.cleaning_to = None;
        gone
    }

    /// Returns whether an offset may be missing on disk, either because it was already missing or because the log cleaner was
    /// cleaning that part of the log.
    pub(in crate::check) fn may_lack(&self, offset: Offset) -> bool {
        self.lacked(offset) || self.cleaning_to.is_some_and(|to| offset < to)
    }

    /// Returns whether an offset was already missing from the log or from the records that the last truncation removed.
    fn lacked(&self, offset: Offset) -> bool {
        self.gaps.contains(offset) || self.remnants.lacked(offset)
    }

    fn keep_up_to(&mut self, to: Offset, trunk: &[ComparedRecord], old: &Self, gone: &mut Vec<Offset>) {
        while self.end() < to {
            let at = self.end();
            let kept = old.entry(trunk, at).or_else(|| entry_at(trunk, at));
            self.push(
                trunk,
                kept.unwrap_or_else(|| ComparedRecord::unknown(self.last_chain(trunk), LeaderEpoch::ZERO, Digest::default())),
            );
            self.gaps.insert(at);
            if !old.lacked(at) && old.may_lack(at) {
                gone.push(at);
            }
        }
    }
}
