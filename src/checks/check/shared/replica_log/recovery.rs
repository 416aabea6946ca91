//! Rebuilds a replica's log after recovery from disk.
//!
//! Invariant: an offset that is missing in the middle of the log still counts as present if the log
//! cleaner may have removed it. Records that were below the log start offset before recovery are
//! still left out of log comparisons, regardless of the start offset in the last checkpoint.

use super::{ComparedRecord, DiskState, EpochModel, ReplicaLog, end_offset, entry_at};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::{Digest, LeaderEpoch, Offset};

/// The longest gap of unknown offsets that gets placeholder entries. A batch's checksum does not
/// cover its base offset, so corruption can create a gap of billions of offsets. The rebuilt log
/// ends before such a gap.
const MAX_UNKNOWN_GAP: u64 = 1 << 16;

impl ReplicaLog {
    /// Replaces the log with the recovered log. Returns the offsets that are newly missing.
    pub(in crate::check) fn recover(
        &mut self,
        committed_log: &[ComparedRecord],
        recovery: &RecoveryFacts,
    ) -> Vec<Offset> {
        let old = self.clone();
        let first = recovery.batches.first().map_or(recovery.end, |batch| batch.base);
        // The log cleaner may have removed the first records, so the first batch may begin above
        // the log start offset. That includes deleted segments that a power failure has restored.
        let mut missing = (recovery.start.max(old.start).0..first.0).map(Offset);
        let first = if missing.all(|at| old.may_be_missing(at)) {
            first.min(recovery.start)
        } else {
            first
        };
        self.reset(first);
        self.inherit_prefix(committed_log, &old);
        let known_end = old.end().max(end_offset(committed_log));
        let mut removed = Vec::new();
        for batch in &recovery.batches {
            if batch.base > known_end.max(self.end()).plus(MAX_UNKNOWN_GAP) {
                break;
            }
            for record in &batch.records {
                self.retain_up_to(record.offset, committed_log, &old, &mut removed);
                let entry = ComparedRecord::new(self.last_log_digest(committed_log), batch, record);
                self.push(committed_log, entry);
            }
            self.retain_up_to(batch.last.next(), committed_log, &old, &mut removed);
        }
        // An empty last segment can follow a segment that has lost its end.
        if recovery.end <= known_end {
            self.retain_up_to(recovery.end, committed_log, &old, &mut removed);
        }
        self.start = recovery.start.max(first);
        self.stop_comparing_below(committed_log, self.start.max(old.compare_from));
        self.high_watermark = recovery.high_watermark;
        (self.is_offline, self.has_partial_write, self.awaits_recovery) = (false, false, false);
        self.is_stray = false;
        self.epoch_cache = EpochModel::from_recovered(&recovery.epochs);
        // A clean shutdown flushes every log before it writes the clean shutdown marker file
        // (`LogManager.shutdown`).
        self.flushed = if recovery.was_clean { self.end() } else { old.flushed.min(self.end()) };
        (self.disk, self.has_lost_unsynced) = (DiskState::Intact, false);
        self.cleaning_to = None;
        removed
    }

    /// Returns whether an offset may be missing on disk, either because it was already missing or
    /// because the log cleaner was cleaning that part of the log.
    pub(in crate::check) fn may_be_missing(&self, offset: Offset) -> bool {
        self.was_missing(offset) || self.cleaning_to.is_some_and(|to| offset < to)
    }

    /// Returns whether an offset was already missing from the log or from the records that the last
    /// truncation removed.
    fn was_missing(&self, offset: Offset) -> bool {
        self.gaps.contains(offset) || self.removed_records.was_compacted(offset)
    }

    fn retain_up_to(
        &mut self,
        to: Offset,
        committed_log: &[ComparedRecord],
        old: &Self,
        removed: &mut Vec<Offset>,
    ) {
        while self.end() < to {
            let at = self.end();
            let retained = old.entry(committed_log, at).or_else(|| entry_at(committed_log, at));
            self.push(
                committed_log,
                retained.unwrap_or_else(|| {
                    ComparedRecord::from_digest(
                        self.last_log_digest(committed_log),
                        LeaderEpoch::ZERO,
                        Digest::default(),
                    )
                }),
            );
            self.gaps.insert(at);
            if !old.was_missing(at) && old.may_be_missing(at) {
                removed.push(at);
            }
        }
    }
}
