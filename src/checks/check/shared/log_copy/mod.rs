//! A replica's log, stored as a difference from the committed log.
//!
//! The replica's log equals the committed log up to the offset `agreed`. The replica's later records, which are either uncommitted
//! or divergent, are stored separately in `tail`.
//!
//! Invariant: if the committed log extends past `agreed`, the first entry of the tail differs from the committed record. Each
//! entry's `chain` is a digest of the whole log up to that entry, so two logs can be compared at a single offset.
//!
//! Compacted records still count as present, whether they were removed on this replica or on the leader that it fetched from. If
//! any replica's log cleaner has left a gap within or between batches, the gap is filled from the committed log. `gaps` lists these
//! offsets.

mod entry;
mod read_back;
mod remnants;

use std::collections::VecDeque;

pub(in crate::check) use entry::{ComparedRecord, end_of, entry_at, key_of};

use remnants::Remnants;

use crate::check::replicas::epoch_model::EpochModel;
use crate::check::shared::ranges::Ranges;
use tribunal_model::event::BatchFacts;
use tribunal_model::ids::{BrokerSet, Digest, LeaderEpoch, Offset, PartitionEpoch, ProcessId, Step};

/// The reason why an append did not start at the log end offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::check) enum Misfit {
    /// The append left a gap that starts at this offset.
    Hole(Offset),
    /// The append wrote an offset that the log already contained.
    Overlap(Offset),
}

/// The result of an append.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Written {
    /// The gap or overlap that the append caused, if any.
    pub(in crate::check) misfit: Option<Misfit>,
    /// The offsets before and within the batch that a log cleaner had removed.
    pub(in crate::check) filled: Vec<Offset>,
}

/// The ISR state that a leader reports.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct LeaderQuorum {
    /// The leader's view of the committed ISR.
    pub(in crate::check) isr: BrokerSet,
    /// The maximal ISR, which also includes proposed members. The high watermark waits for all replicas in this set.
    pub(in crate::check) maximal: BrokerSet,
    /// The leader's view of the partition epoch, or `None` until the leader reports it.
    pub(in crate::check) partition_epoch: Option<PartitionEpoch>,
    /// The members whose disks have lost data since they joined the ISR.
    pub(in crate::check) excused: BrokerSet,
    /// The leader's latest ISR proposal and the step at which it was made.
    pub(in crate::check) proposed: Option<(BrokerSet, Step)>,
}

#[derive(Clone, Debug)]
pub(in crate::check) struct LogCopy {
    pub(in crate::check) process: ProcessId,
    /// The log start offset.
    pub(in crate::check) start: Offset,
    /// The offset at which the checks start comparing this log with other logs. Records before that offset are below the log start
    /// offset of this replica or its leader.
    pub(in crate::check) outgrown: Offset,

    /// The replica's local high watermark.
    pub(in crate::check) high_watermark: Offset,
    /// The offset below which all records have been synced to disk.
    pub(in crate::check) flushed: Offset,
    /// The epoch in which the replica currently acts as the leader, if any.
    pub(in crate::check) leads: Option<LeaderEpoch>,
    /// The last epoch in which the replica was the leader, and its high watermark in that epoch.
    pub(in crate::check) led: Option<(LeaderEpoch, Offset)>,
    /// Whether the replica is exempt from checks. A replica is exempt if its disk lost data and it may still be in the committed
    /// ISR.
    pub(in crate::check) is_suspect: bool,
    /// Whether the broker has re-registered since its disk lost data.
    pub(in crate::check) has_registered: bool,
    /// The committed leader epoch at the time that the replica last lost data or its log was deleted.
    pub(in crate::check) lost_in: Option<LeaderEpoch>,
    /// Whether the replica's files are unreadable or untrustworthy until the next recovery.
    pub(in crate::check) is_offline: bool,
    /// Whether the process has restarted without yet reporting a recovery of this log.
    pub(in crate::check) is_unread: bool,
    /// Whether the replica has become a leader or follower since its process started.
    pub(in crate::check) has_role: bool,
    /// Whether a write partially failed, so that the disk may hold more records than were reported.
    pub(in crate::check) may_hold_more: bool,
    /// The ISR state that the replica uses while it acts as the leader.
    pub(in crate::check) quorum: LeaderQuorum,
    /// The replica's leader epoch cache, as reported in events.
    pub(in crate::check) cache: EpochModel,
    /// The worst disk fault that has affected this log since the last recovery.
    pub(in crate::check) disk: DiskState,
    /// Whether the disk has lost unsynced data of this log since the last recovery. `disk` does not show this after a worse fault.
    pub(in crate::check) has_lost_unsynced: bool,
    /// The offsets of records that were removed by compaction but still count as present.
    pub(in crate::check) gaps: Ranges,
    /// The end offset (exclusive) of the range that the log cleaner is currently cleaning. The cleaner may already have removed
    /// records from this range without emitting an event yet.
    pub(in crate::check) cleaning_to: Option<Offset>,
    /// The end offset (exclusive) of the prefix that this log shares with the committed log.
    agreed: Offset,
    /// The records from `agreed` to the log end offset, which are uncommitted or divergent.
    tail: VecDeque<ComparedRecord>,
    /// Truncated or deleted records that may still be on the disk.
    remnants: Remnants,
}

/// The damage that disk faults have done to a log since the last recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::check) enum DiskState {
    #[default]
    Whole,
    /// The disk lost unsynced data.
    LostUnsynced,
    /// The disk returned different bytes than were written.
    Corrupted,
}

impl LogCopy {
    pub(in crate::check) fn new(process: ProcessId) -> Self {
        Self {
            process,
            outgrown: Offset::ZERO,
            start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            flushed: Offset::ZERO,
            leads: None,
            led: None,
            is_suspect: false,
            has_registered: false,
            lost_in: None,
            is_offline: false,
            is_unread: false,
            has_role: false,
            may_hold_more: false,
            quorum: LeaderQuorum::default(),
            cache: EpochModel::default(),
            disk: DiskState::Whole,
            has_lost_unsynced: false,
            gaps: Ranges::default(),
            cleaning_to: None,
            agreed: Offset::ZERO,
            tail: VecDeque::new(),
            remnants: Remnants::default(),
        }
    }

    /// Returns the log end offset.
    pub(in crate::check) fn end(&self) -> Offset {
        self.agreed.plus(self.tail.len() as u64)
    }

    /// Returns the end offset (exclusive) of the prefix that matches the committed log.
    pub(in crate::check) fn agreed(&self) -> Offset {
        self.agreed
    }

    /// Returns the entry at `offset`, or `None` if the offset is outside the log.
    pub(in crate::check) fn entry(&self, trunk: &[ComparedRecord], offset: Offset) -> Option<ComparedRecord> {
        if offset < self.start.max(self.outgrown) {
            return None;
        }
        if offset < self.agreed {
            return entry_at(trunk, offset);
        }
        usize::try_from(offset.since(self.agreed)).ok().and_then(|index| self.tail.get(index)).copied()
    }

    /// Returns the entry at `offset` that was removed by the last truncation or by the deletion of the log.
    pub(in crate::check) fn entry_cut_off(&self, offset: Offset) -> Option<ComparedRecord> {
        self.remnants.entry(self.end(), offset)
    }

    /// Returns the first tracked offset, which is the log start offset even if the log was deleted.
    pub(in crate::check) fn known_from(&self) -> Offset {
        self.remnants.deleted_from().unwrap_or(self.start.max(self.outgrown))
    }

    pub(in crate::check) fn delete(&mut self, trunk: &[ComparedRecord]) {
        let held = (self.start.0..self.end().0).map_while(|offset| self.entry(trunk, Offset(offset))).collect();
        let gaps = std::mem::take(&mut self.gaps);
        *self = Self { remnants: Remnants::of_deleted(self.start, held), gaps, lost_in: self.lost_in, ..Self::new(self.process) };
    }

    /// Saves the current log before the disk loses data.
    pub(in crate::check) fn remember(&mut self) {
        self.remnants.remember(self.agreed, self.tail.clone());
    }

    /// Returns the value of [`Self::agreed`] just before the disk last lost data, or 0 if the disk has lost nothing.
    pub(in crate::check) fn agreed_before_loss(&self) -> Offset {
        self.remnants.agreed_before_loss()
    }

    /// Returns the entry that was at `offset` just before the disk last lost data.
    pub(in crate::check) fn entry_before_loss(&self, trunk: &[ComparedRecord], offset: Offset) -> Option<ComparedRecord> {
        self.remnants.entry_before_loss(trunk, offset)
    }

    /// Appends a batch, keeping its offsets. The return value reports any gap or overlap between the log and the batch.
    pub(in crate::check) fn append(&mut self, trunk: &[ComparedRecord], cleaned: &Ranges, batch: &BatchFacts) -> Written {
        let mut written = Written::default();
        if self.remnants.replace_deleted() {
            self.gaps = Ranges::default();
        }
        let end = self.end();
        if batch.base < end {
            self.cut(trunk, batch.base);
            written.misfit = Some(Misfit::Overlap(batch.base));
        } else if let Some(missing) = (end.0..batch.base.0).map(Offset).find(|at| !self.fill(trunk, cleaned, *at, &mut written)) {
            // An empty log may begin at any offset, because a new replica starts at the leader's log start offset.
            if end > self.start {
                written.misfit = Some(Misfit::Hole(missing));
            }
            self.restart(batch.base);
            written.filled.clear();
        }
        self.remnants.forget_cut();
        for record in &batch.records {
            self.fill_up_to(record.offset, trunk, cleaned, batch, &mut written);
            let entry = ComparedRecord::after(self.last_chain(trunk), batch, record);
            self.push(trunk, entry);
        }
        self.fill_up_to(batch.last.next(), trunk, cleaned, batch, &mut written);
        written
    }

    /// Fills in the compacted offsets below `to`. Any other missing offset is reported as a gap and gets a placeholder entry.
    fn fill_up_to(&mut self, to: Offset, trunk: &[ComparedRecord], cleaned: &Ranges, batch: &BatchFacts, written: &mut Written) {
        while self.end() < to {
            let at = self.end();
            if !self.fill(trunk, cleaned, at, written) {
                written.misfit.get_or_insert(Misfit::Hole(at));
                let entry = ComparedRecord::unknown(self.last_chain(trunk), batch.leader_epoch, Digest::default());
                self.push(trunk, entry);
            }
        }
    }

    /// Appends the committed record at `at` if a log cleaner removed that record. Returns whether the record was appended.
    fn fill(&mut self, trunk: &[ComparedRecord], cleaned: &Ranges, at: Offset, written: &mut Written) -> bool {
        // Fill the gap from the committed log only if the two logs match up to this offset.
        let can = self.tail.is_empty() && self.agreed == at && entry_at(trunk, at).is_some() && cleaned.contains(at);
        if can {
            self.agreed = at.next();
            self.gaps.insert(at);
            written.filled.push(at);
        }
        can
    }

    /// Stops comparing records below `start`. If a log differs from the committed log only below `start`, the two logs count as
    /// equal after this call.
    pub(in crate::check) fn let_go_below(&mut self, trunk: &[ComparedRecord], start: Offset) {
        let start = start.min(self.end()); // The replica may be lagging far behind.
        let is_committed = start.previous().is_some_and(|last| entry_at(trunk, last).is_some());
        if self.agreed >= start || !is_committed {
            return;
        }
        let gone = usize::try_from(start.since(self.agreed)).unwrap_or(usize::MAX);
        let own = self.tail.split_off(gone);
        self.tail.clear();
        (self.agreed, self.outgrown) = (start, start);
        for entry in own {
            // Each `chain` digest covers all preceding records, so the digest must be recomputed when those records change.
            let next = entry.following(self.last_chain(trunk));
            self.push(trunk, next);
        }
    }

    /// Truncates the log so that it ends at `to`.
    pub(in crate::check) fn cut(&mut self, trunk: &[ComparedRecord], to: Offset) {
        let removed = (to.0..self.end().0).map_while(|offset| self.entry(trunk, Offset(offset))).collect();
        self.remnants.cut(removed, &self.gaps, to);
        if to < self.agreed {
            self.agreed = to;
            self.tail.clear();
        } else {
            self.tail.truncate(usize::try_from(to.since(self.agreed)).unwrap_or(usize::MAX));
        }
        self.cache.cut(to);
        self.gaps.cut(to);
        self.start = self.start.min(to);
        self.outgrown = self.outgrown.min(to);
        self.flushed = self.flushed.min(to);
        self.high_watermark = self.high_watermark.min(to);
    }

    /// Resets the log to an empty log that starts at `start`.
    pub(in crate::check) fn restart(&mut self, start: Offset) {
        (self.start, self.outgrown) = (start, Offset::ZERO);
        self.cache = EpochModel::unknown();
        self.agreed = start;
        self.tail.clear();
        self.gaps = Ranges::default();
        self.remnants.forget_cut();
        self.remnants.replace_deleted();
        self.flushed = start;
        self.high_watermark = start;
    }

    /// Moves the log start offset to `start`. The log is reset if it ends before `start`. An empty log is also reset if `start` is
    /// lower than its current start. The start offset moves backward when an empty log starts in the middle of a batch and the
    /// replica then fetches the whole batch.
    pub(in crate::check) fn advance_start(&mut self, trunk: &[ComparedRecord], start: Offset) {
        if start > self.end() || (start < self.start && self.start == self.end()) {
            self.restart(start);
        } else {
            self.start = start;
            self.let_go_below(trunk, start);
        }
    }

    /// Advances `agreed` past the records at the start of `tail` that now match the committed log.
    pub(in crate::check) fn settle(&mut self, trunk: &[ComparedRecord]) {
        while let Some(next) = self.tail.front() {
            if entry_at(trunk, self.agreed) != Some(*next) {
                return;
            }
            self.tail.pop_front();
            self.agreed = self.agreed.next();
        }
    }

    /// Copies the committed records at or after offset `cut` into `tail`. Call this method before the committed log is truncated to
    /// that offset.
    pub(in crate::check) fn unsettle(&mut self, trunk: &[ComparedRecord], cut: Offset) {
        while self.agreed > cut {
            let Some(last) = self.agreed.previous() else { return };
            let Some(entry) = entry_at(trunk, last) else { return };
            self.tail.push_front(entry);
            self.agreed = last;
        }
    }

    /// Returns the entries in `tail` whose offsets are in the range `from..to`.
    pub(in crate::check) fn own_entries(&self, from: Offset, to: Offset) -> impl Iterator<Item = ComparedRecord> {
        let skip = usize::try_from(from.since(self.agreed)).unwrap_or(usize::MAX);
        let take = usize::try_from(to.since(from)).unwrap_or(usize::MAX);
        self.tail.iter().skip(skip).take(take).copied()
    }

    fn push(&mut self, trunk: &[ComparedRecord], entry: ComparedRecord) {
        if self.tail.is_empty() && entry_at(trunk, self.agreed) == Some(entry) {
            self.agreed = self.agreed.next();
        } else {
            self.tail.push_back(entry);
        }
    }

    fn last_chain(&self, trunk: &[ComparedRecord]) -> u64 {
        match self.tail.back() {
            Some(entry) => entry.chain,
            None => self.agreed.previous().and_then(|last| entry_at(trunk, last)).map_or(0, |entry| entry.chain),
        }
    }
}
