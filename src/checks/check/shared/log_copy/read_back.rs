//! One replica's log after a recovery from disk.
//!
//! Invariant: offsets missing in the middle count as held as before, if a cleaner may have removed them; and records that were
//! below the log start do not count again, whatever start the last checkpoint has.
//!
//! Called by: the ledger.

use super::{ComparedRecord, DiskState, EpochModel, LogCopy, entry_at};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::{Digest, LeaderEpoch, Offset};

impl LogCopy {
    /// Replaces the log by the recovered one. Returns the offsets that are missing now and were not before.
    pub(in crate::check) fn recover(&mut self, trunk: &[ComparedRecord], recovery: &RecoveryFacts) -> Vec<Offset> {
        let old = self.clone();
        let first = recovery.batches.first().map_or(recovery.end, |batch| batch.base);
        // The cleaner may have removed the first records, so that the first batch begins above the log start.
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
        // A clean shutdown flushes every log before it writes its marker (`LogManager.shutdown`).
        self.flushed = if recovery.was_clean { self.end() } else { old.flushed.min(self.end()) };
        self.disk = DiskState::Whole;
        self.cleaning_to = None;
        gone
    }

    /// Whether an offset may be missing on its disk: it was missing before, or its cleaner was at work there.
    pub(in crate::check) fn may_lack(&self, offset: Offset) -> bool {
        self.lacked(offset) || self.cleaning_to.is_some_and(|to| offset < to)
    }

    /// Whether it was missing on its disk before, in the log or in its last truncated tail.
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
