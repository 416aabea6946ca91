//! A replica's log, stored as a difference from the committed log.
//!
//! The replica's log equals the committed log up to the offset `matched_end`. The replica's later
//! records, which are either uncommitted or divergent, are stored separately in `tail`.
//!
//! Invariant: if the committed log extends past `matched_end`, the first entry of the tail differs
//! from the committed record. Each entry's `chain` is a digest of the whole log up to that entry,
//! so two logs can be compared at a single offset.
//!
//! Compacted records still count as present, whether they were removed on this replica or on the
//! leader that it fetched from. If any replica's log cleaner has left a gap within or between
//! batches, the gap is filled from the committed log. `gaps` lists these offsets.

mod entry;
mod recovery;
mod removed_records;

use std::collections::VecDeque;

pub(in crate::check) use entry::{ComparedRecord, end_offset, entry_at, key_digest};

use removed_records::RemovedRecords;

use crate::check::replicas::epoch_model::EpochModel;
use tribunal_model::event::BatchFacts;
use tribunal_model::ids::{
    BrokerSet, Digest, LeaderEpoch, Offset, PartitionEpoch, ProcessId, Step,
};
use tribunal_model::time::Instant;
use tribunal_trace::history::Ranges;

/// The reason why an append did not start at the log end offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::check) enum Discontinuity {
    /// The append left a gap that starts at this offset.
    Gap(Offset),
    /// The append wrote an offset that the log already contained.
    Overlap(Offset),
}

/// The result of an append.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AppendResult {
    /// The gap or overlap that the append caused, if any.
    pub(in crate::check) discontinuity: Option<Discontinuity>,
    /// The offsets before and within the batch that a log cleaner had removed.
    pub(in crate::check) filled: Vec<Offset>,
}

/// The ISR state that a leader reports.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct LeaderIsrState {
    /// The leader's view of the committed ISR.
    pub(in crate::check) isr: BrokerSet,
    /// The maximal ISR, which also includes proposed members. The high watermark waits for all
    /// replicas in this set.
    pub(in crate::check) maximal: BrokerSet,
    /// The leader's view of the partition epoch, or `None` until the leader reports it.
    pub(in crate::check) partition_epoch: Option<PartitionEpoch>,
    /// The members whose disks have lost data since they joined the ISR.
    pub(in crate::check) exempt: BrokerSet,
    /// The leader's latest ISR proposal and the step at which it was made.
    pub(in crate::check) proposed: Option<(BrokerSet, Step)>,
}

#[derive(Clone, Debug)]
pub(in crate::check) struct ReplicaLog {
    pub(in crate::check) process: ProcessId,
    /// The log start offset.
    pub(in crate::check) start: Offset,
    /// The offset at which the checks start comparing this log with other logs. Records before that
    /// offset are below the log start offset of this replica or its leader.
    pub(in crate::check) compare_from: Offset,

    /// The replica's local high watermark.
    pub(in crate::check) high_watermark: Offset,
    /// The offset below which all records have been synced to disk.
    pub(in crate::check) flushed: Offset,
    /// The time of the latest sync, and the value of `flushed` before that time.
    pub(in crate::check) before_sync: Option<(Instant, Offset)>,
    /// The epoch in which the replica currently acts as the leader, if any.
    pub(in crate::check) leader_epoch: Option<LeaderEpoch>,
    /// The last epoch in which the replica was the leader, and its high watermark in that epoch.
    pub(in crate::check) last_leadership: Option<(LeaderEpoch, Offset)>,
    /// Whether the replica is exempt from checks. A replica is exempt if its disk lost data and it
    /// may still be in the committed ISR.
    pub(in crate::check) is_suspect: bool,
    /// Whether the broker has re-registered since its disk lost data.
    pub(in crate::check) has_registered: bool,
    /// The committed leader epoch at the time that the replica last lost data or its log was
    /// deleted.
    pub(in crate::check) loss_epoch: Option<LeaderEpoch>,
    /// Whether the replica's files are unreadable or untrustworthy until the next recovery.
    pub(in crate::check) is_offline: bool,
    /// Whether the process has restarted without yet reporting a recovery of this log.
    pub(in crate::check) awaits_recovery: bool,
    /// Whether the partition has moved away from the replica while its log was not loaded, so that
    /// the broker could not report its deletion.
    pub(in crate::check) is_stray: bool,
    /// Whether the replica has become a leader or follower since its process started.
    pub(in crate::check) has_role: bool,
    /// Whether a write partially failed, so that the disk may hold more records than were reported.
    pub(in crate::check) has_partial_write: bool,
    /// The ISR state that the replica uses while it acts as the leader.
    pub(in crate::check) isr_state: LeaderIsrState,
    /// The replica's leader epoch cache, as reported in events.
    pub(in crate::check) epoch_cache: EpochModel,
    /// The worst disk fault that has affected this log since the last recovery.
    pub(in crate::check) disk: DiskState,
    /// Whether the disk has lost unsynced data of this log since the last recovery. `disk` does not
    /// show this after a worse fault.
    pub(in crate::check) has_lost_unsynced: bool,
    /// The offsets of records that were removed by compaction but still count as present.
    pub(in crate::check) gaps: Ranges,
    /// The end offset (exclusive) of the range that the log cleaner is currently cleaning. The
    /// cleaner may already have removed records from this range without emitting an event yet.
    pub(in crate::check) cleaning_to: Option<Offset>,
    /// The end offset (exclusive) of the prefix that this log shares with the committed log.
    matched_end: Offset,
    /// The records from `matched_end` to the log end offset, which are uncommitted or divergent.
    tail: VecDeque<ComparedRecord>,
    /// Truncated or deleted records that may still be on the disk.
    removed_records: RemovedRecords,
}

/// The damage that disk faults have done to a log since the last recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::check) enum DiskState {
    #[default]
    Intact,
    /// The disk lost unsynced data.
    LostUnsynced,
    /// The disk returned different bytes than were written.
    Corrupted,
}

impl ReplicaLog {
    pub(in crate::check) fn new(process: ProcessId) -> Self {
        Self {
            process,
            compare_from: Offset::ZERO,
            start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            flushed: Offset::ZERO,
            before_sync: None,
            leader_epoch: None,
            last_leadership: None,
            is_suspect: false,
            has_registered: false,
            loss_epoch: None,
            is_offline: false,
            awaits_recovery: false,
            is_stray: false,
            has_role: false,
            has_partial_write: false,
            isr_state: LeaderIsrState::default(),
            epoch_cache: EpochModel::default(),
            disk: DiskState::Intact,
            has_lost_unsynced: false,
            gaps: Ranges::default(),
            cleaning_to: None,
            matched_end: Offset::ZERO,
            tail: VecDeque::new(),
            removed_records: RemovedRecords::default(),
        }
    }

    /// Returns the log end offset.
    pub(in crate::check) fn end(&self) -> Offset {
        self.matched_end.plus(self.tail.len() as u64)
    }

    /// Returns the end offset (exclusive) of the prefix that matches the committed log.
    pub(in crate::check) fn matched_end(&self) -> Offset {
        self.matched_end
    }

    /// Returns the entry at `offset`, or `None` if the offset is outside the log.
    pub(in crate::check) fn entry(
        &self,
        committed_log: &[ComparedRecord],
        offset: Offset,
    ) -> Option<ComparedRecord> {
        if offset < self.start.max(self.compare_from) {
            return None;
        }
        if offset < self.matched_end {
            return entry_at(committed_log, offset);
        }
        usize::try_from(offset.since(self.matched_end))
            .ok()
            .and_then(|index| self.tail.get(index))
            .copied()
    }

    /// Returns the entry at `offset` that was removed by the last truncation or by the deletion of
    /// the log.
    pub(in crate::check) fn removed_entry(&self, offset: Offset) -> Option<ComparedRecord> {
        self.removed_records.entry(self.end(), offset)
    }

    /// Returns the first tracked offset, which is the log start offset even if the log was deleted.
    pub(in crate::check) fn first_tracked_offset(&self) -> Offset {
        self.removed_records.deleted_from().unwrap_or(self.start.max(self.compare_from))
    }

    pub(in crate::check) fn delete(&mut self, committed_log: &[ComparedRecord]) {
        let entries = (self.start.0..self.end().0)
            .map_while(|offset| self.entry(committed_log, Offset(offset)))
            .collect();
        let gaps = std::mem::take(&mut self.gaps);
        *self = Self {
            removed_records: RemovedRecords::from_deleted(self.start, entries),
            gaps,
            loss_epoch: self.loss_epoch,
            ..Self::new(self.process)
        };
    }

    /// Saves the current log before the disk loses data.
    pub(in crate::check) fn save_before_loss(&mut self) {
        self.removed_records.save_before_loss(self.matched_end, self.tail.clone());
    }

    /// Returns the value of [`Self::matched_end`] just before the disk last lost data, or 0 if the
    /// disk has lost nothing.
    pub(in crate::check) fn matched_end_before_loss(&self) -> Offset {
        self.removed_records.matched_end_before_loss()
    }

    /// Returns the entry that was at `offset` just before the disk last lost data.
    pub(in crate::check) fn entry_before_loss(
        &self,
        committed_log: &[ComparedRecord],
        offset: Offset,
    ) -> Option<ComparedRecord> {
        self.removed_records.entry_before_loss(committed_log, offset)
    }

    /// Appends a batch, keeping its offsets. The return value reports any gap or overlap between
    /// the log and the batch.
    pub(in crate::check) fn append(
        &mut self,
        committed_log: &[ComparedRecord],
        cleaned: &Ranges,
        batch: &BatchFacts,
    ) -> AppendResult {
        let mut result = AppendResult::default();
        if self.removed_records.replace_deleted() {
            self.gaps = Ranges::default();
        }
        let end = self.end();
        if batch.base < end {
            self.truncate(committed_log, batch.base);
            result.discontinuity = Some(Discontinuity::Overlap(batch.base));
        } else if let Some(missing) = (end.0..batch.base.0)
            .map(Offset)
            .find(|at| !self.fill(committed_log, cleaned, *at, &mut result))
        {
            // An empty log may begin at any offset, because a new replica starts at the leader's
            // log start offset.
            if end > self.start {
                result.discontinuity = Some(Discontinuity::Gap(missing));
            }
            let epoch_cache = std::mem::take(&mut self.epoch_cache);
            self.reset(batch.base);
            // Only the model starts again after a gap. The replica keeps its epochs.
            if result.discontinuity.is_some() {
                self.epoch_cache = epoch_cache;
            }
            result.filled.clear();
        }
        self.removed_records.clear_truncated();
        for record in &batch.records {
            self.fill_up_to(record.offset, committed_log, cleaned, batch, &mut result);
            let entry = ComparedRecord::new(self.last_log_digest(committed_log), batch, record);
            self.push(committed_log, entry);
        }
        self.fill_up_to(batch.last.next(), committed_log, cleaned, batch, &mut result);
        result
    }

    /// Fills in the compacted offsets below `to`. Any other missing offset is reported as a gap and
    /// gets a placeholder entry.
    fn fill_up_to(
        &mut self,
        to: Offset,
        committed_log: &[ComparedRecord],
        cleaned: &Ranges,
        batch: &BatchFacts,
        result: &mut AppendResult,
    ) {
        while self.end() < to {
            let at = self.end();
            if !self.fill(committed_log, cleaned, at, result) {
                result.discontinuity.get_or_insert(Discontinuity::Gap(at));
                let entry = ComparedRecord::from_digest(
                    self.last_log_digest(committed_log),
                    batch.leader_epoch,
                    Digest::default(),
                );
                self.push(committed_log, entry);
            }
        }
    }

    /// Appends the committed record at `at` if a log cleaner removed that record. Returns whether
    /// the record was appended.
    fn fill(
        &mut self,
        committed_log: &[ComparedRecord],
        cleaned: &Ranges,
        at: Offset,
        result: &mut AppendResult,
    ) -> bool {
        // Fill the gap from the committed log only if the two logs match up to this offset.
        let can_fill = self.tail.is_empty()
            && self.matched_end == at
            && entry_at(committed_log, at).is_some()
            && cleaned.contains(at);
        if can_fill {
            self.matched_end = at.next();
            self.gaps.insert(at);
            result.filled.push(at);
        }
        can_fill
    }

    /// Stops comparing records below `start`. If a log differs from the committed log only below
    /// `start`, the two logs count as equal after this call.
    pub(in crate::check) fn stop_comparing_below(
        &mut self,
        committed_log: &[ComparedRecord],
        start: Offset,
    ) {
        let start = start.min(self.end()); // The replica may be lagging far behind.
        let is_committed =
            start.previous().is_some_and(|last| entry_at(committed_log, last).is_some());
        if self.matched_end >= start || !is_committed {
            return;
        }
        let removed = usize::try_from(start.since(self.matched_end)).unwrap_or(usize::MAX);
        let remaining = self.tail.split_off(removed);
        self.tail.clear();
        (self.matched_end, self.compare_from) = (start, start);
        for entry in remaining {
            // Each `chain` digest covers all preceding records, so the digest must be recomputed
            // when those records change.
            let next = entry.with_previous_digest(self.last_log_digest(committed_log));
            self.push(committed_log, next);
        }
    }

    /// Truncates the log so that it ends at `to`.
    pub(in crate::check) fn truncate(&mut self, committed_log: &[ComparedRecord], to: Offset) {
        let removed = (to.0..self.end().0)
            .map_while(|offset| self.entry(committed_log, Offset(offset)))
            .collect();
        self.removed_records.save_truncated(removed, &self.gaps, to);
        if to < self.matched_end {
            self.matched_end = to;
            self.tail.clear();
        } else {
            self.tail.truncate(usize::try_from(to.since(self.matched_end)).unwrap_or(usize::MAX));
        }
        self.epoch_cache.truncate(to);
        self.gaps.truncate(to);
        self.start = self.start.min(to);
        self.compare_from = self.compare_from.min(to);
        self.flushed = self.flushed.min(to);
        self.high_watermark = self.high_watermark.min(to);
    }

    /// Resets the log to an empty log that starts at `start`.
    pub(in crate::check) fn reset(&mut self, start: Offset) {
        (self.start, self.compare_from) = (start, Offset::ZERO);
        self.epoch_cache = EpochModel::unknown();
        self.matched_end = start;
        self.tail.clear();
        self.gaps = Ranges::default();
        self.removed_records.clear_truncated();
        self.removed_records.replace_deleted();
        self.flushed = start;
        self.high_watermark = start;
    }

    /// Returns whether the log was reset to an offset beyond the committed log, which therefore
    /// does not show the preceding records. An unclean election can cause that state.
    pub(in crate::check) fn lacks_prefix(&self, committed_log: &[ComparedRecord]) -> bool {
        self.tail.is_empty() && self.matched_end > end_offset(committed_log)
    }

    /// Copies a missing prefix from the log that this log continues, so that equal records get
    /// equal log digests.
    pub(in crate::check) fn inherit_prefix(
        &mut self,
        committed_log: &[ComparedRecord],
        source: &Self,
    ) {
        let end = self.end();
        if self.lacks_prefix(committed_log) && (source.matched_end..=source.end()).contains(&end) {
            self.matched_end = source.matched_end;
            self.tail = source.tail_entries(source.matched_end, end).collect();
        }
    }

    /// Moves the log start offset to `start`. The log is reset if it ends before `start`. An empty
    /// log is also reset if `start` is lower than its current start. The start offset moves
    /// backward when an empty log starts in the middle of a batch and the replica then fetches the
    /// whole batch.
    pub(in crate::check) fn advance_start(
        &mut self,
        committed_log: &[ComparedRecord],
        start: Offset,
    ) {
        if start > self.end() || (start < self.start && self.start == self.end()) {
            self.reset(start);
        } else {
            self.start = start;
            self.stop_comparing_below(committed_log, start);
        }
    }

    /// Advances `matched_end` past the records at the start of `tail` that now match the committed
    /// log.
    pub(in crate::check) fn advance_matched_end(&mut self, committed_log: &[ComparedRecord]) {
        while let Some(next) = self.tail.front() {
            if entry_at(committed_log, self.matched_end) != Some(*next) {
                return;
            }
            self.tail.pop_front();
            self.matched_end = self.matched_end.next();
        }
    }

    /// Copies the committed records at or after offset `truncate_at` into `tail`. Call this method
    /// before the committed log is truncated to that offset.
    pub(in crate::check) fn rewind_matched_end(
        &mut self,
        committed_log: &[ComparedRecord],
        truncate_at: Offset,
    ) {
        while self.matched_end > truncate_at {
            let Some(last) = self.matched_end.previous() else { return };
            let Some(entry) = entry_at(committed_log, last) else { return };
            self.tail.push_front(entry);
            self.matched_end = last;
        }
    }

    /// Returns the entries in `tail` whose offsets are in the range `from..to`.
    pub(in crate::check) fn tail_entries(
        &self,
        from: Offset,
        to: Offset,
    ) -> impl Iterator<Item = ComparedRecord> {
        let skip = usize::try_from(from.since(self.matched_end)).unwrap_or(usize::MAX);
        let take = usize::try_from(to.since(from)).unwrap_or(usize::MAX);
        self.tail.iter().skip(skip).take(take).copied()
    }

    fn push(&mut self, committed_log: &[ComparedRecord], entry: ComparedRecord) {
        if self.tail.is_empty() && entry_at(committed_log, self.matched_end) == Some(entry) {
            self.matched_end = self.matched_end.next();
        } else {
            self.tail.push_back(entry);
        }
    }

    fn last_log_digest(&self, committed_log: &[ComparedRecord]) -> u64 {
        match self.tail.back() {
            Some(entry) => entry.log_digest,
            None => self
                .matched_end
                .previous()
                .and_then(|last| entry_at(committed_log, last))
                .map_or(0, |entry| entry.log_digest),
        }
    }
}
