//! One replica's log as a difference from the committed log: equal to it up to `agreed`, and from there on a tail of its own, which
//! is not yet committed or differs.
//!
//! Invariant: the first entry of the tail differs from the committed log, if that reaches so far. An entry's `chain` is a digest of
//! the whole log up to it, so that two logs are compared at one offset.
//!
//! A log also holds what a cleaner removed, its own or that of the log it was copied from: an offset that is missing in or between
//! batches, and that some replica's cleaner removed, stands for the committed record. `gaps` has these offsets.
//!
//! Called by: the ledger.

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

/// Why an append does not continue the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::check) enum Misfit {
    /// It skipped the offsets from this one on.
    Hole(Offset),
    /// It wrote an offset that the log already had.
    Overlap(Offset),
}

/// The result of an append.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Written {
    /// Set if it does not continue the log.
    pub(in crate::check) misfit: Option<Misfit>,
    /// The offsets before it and in it that a cleaner had removed.
    pub(in crate::check) filled: Vec<Offset>,
}

/// The ISR of a replica that acts as leader, as it reports it.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct LeaderQuorum {
    /// The committed ISR, as it knows it.
    pub(in crate::check) isr: BrokerSet,
    /// The maximal ISR: also the members that it proposed. Its high watermark waits for them.
    pub(in crate::check) maximal: BrokerSet,
    /// The partition epoch that it knows; `None` until it reports one.
    pub(in crate::check) partition_epoch: Option<PartitionEpoch>,
    /// Members whose disks have lost data since they joined.
    pub(in crate::check) excused: BrokerSet,
    /// Its last proposal, and when it was made.
    pub(in crate::check) proposed: Option<(BrokerSet, Step)>,
}

#[derive(Clone, Debug)]
pub(in crate::check) struct LogCopy {
    pub(in crate::check) process: ProcessId,
    /// The log start offset.
    pub(in crate::check) start: Offset,
    /// The offset below which records are not compared: its own log start offset has passed them, or that of the leader it copied.
    pub(in crate::check) outgrown: Offset,

    /// The high watermark that it knows.
    pub(in crate::check) high_watermark: Offset,
    /// All below is synced.
    pub(in crate::check) flushed: Offset,
    /// The epoch in which it acts as leader, if it does.
    pub(in crate::check) leads: Option<LeaderEpoch>,
    /// The last epoch in which it was the leader, with its high watermark then.
    pub(in crate::check) led: Option<(LeaderEpoch, Offset)>,
    /// Its disk lost data and the committed ISR may still have it: it does not count.
    pub(in crate::check) is_suspect: bool,
    /// It has registered again since its disk lost data.
    pub(in crate::check) has_registered: bool,
    /// The committed leader epoch when its disk last lost data, or its log was deleted.
    pub(in crate::check) lost_in: Option<LeaderEpoch>,
    /// Its files cannot be read or trusted, until the next recovery.
    pub(in crate::check) is_offline: bool,
    /// Its process has restarted and has not reported a recovery of this log.
    pub(in crate::check) is_unread: bool,
    /// It is leader or follower since its process started.
    pub(in crate::check) has_role: bool,
    /// A write failed half-way, so that more may be on its disk than was reported.
    pub(in crate::check) may_hold_more: bool,
    /// The ISR that it uses while it acts as leader.
    pub(in crate::check) quorum: LeaderQuorum,
    /// Its leader epoch cache, as far as it was reported.
    pub(in crate::check) cache: EpochModel,
    /// What its disk did since the last recovery.
    pub(in crate::check) disk: DiskState,
    /// Offsets that count as held only because a cleaner removed their records.
    pub(in crate::check) gaps: Ranges,
    /// Its cleaner works up to here (excluded) and may have removed more than was reported.
    pub(in crate::check) cleaning_to: Option<Offset>,
    /// The end (excluded) of the prefix that this log has in common with the committed log.
    agreed: Offset,
    /// The records from `agreed` to the log end offset: not committed yet, or diverging.
    tail: VecDeque<ComparedRecord>,
    /// Truncated or deleted records that may still be on the disk.
    remnants: Remnants,
}

/// What a disk did to a log since the last recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::check) enum DiskState {
    #[default]
    Whole,
    /// It lost unsynced bytes.
    LostUnsynced,
    /// It returned other bytes than were written.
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
            gaps: Ranges::default(),
            cleaning_to: None,
            agreed: Offset::ZERO,
            tail: VecDeque::new(),
            remnants: Remnants::default(),
        }
    }

    /// The log end offset.
    pub(in crate::check) fn end(&self) -> Offset {
        self.agreed.plus(self.tail.len() as u64)
    }

    /// The end (excluded) of the part that equals the committed log.
    pub(in crate::check) fn agreed(&self) -> Offset {
        self.agreed
    }

    /// The entry at `offset`, unless it is outside the log.
    pub(in crate::check) fn entry(&self, trunk: &[ComparedRecord], offset: Offset) -> Option<ComparedRecord> {
        if offset < self.start.max(self.outgrown) {
            return None;
        }
        if offset < self.agreed {
            return entry_at(trunk, offset);
        }
        usize::try_from(offset.since(self.agreed)).ok().and_then(|index| self.tail.get(index)).copied()
    }

    /// The entry at `offset` that its last truncation or its deletion removed.
    pub(in crate::check) fn entry_cut_off(&self, offset: Offset) -> Option<ComparedRecord> {
        self.remnants.entry(self.end(), offset)
    }

    /// The first offset of which anything is known: the log start, also of a deleted log.
    pub(in crate::check) fn known_from(&self) -> Offset {
        self.remnants.deleted_from().unwrap_or(self.start.max(self.outgrown))
    }

    pub(in crate::check) fn delete(&mut self, trunk: &[ComparedRecord]) {
        let held = (self.start.0..self.end().0).map_while(|offset| self.entry(trunk, Offset(offset))).collect();
        let gaps = std::mem::take(&mut self.gaps);
        *self = Self { remnants: Remnants::of_deleted(self.start, held), gaps, lost_in: self.lost_in, ..Self::new(self.process) };
    }

    /// Its disk loses data: the log until now is remembered.
    pub(in crate::check) fn remember(&mut self) {
        self.remnants.remember(self.agreed, self.tail.clone());
    }

    /// The entry at `offset` when its disk last lost data.
    pub(in crate::check) fn entry_before_loss(&self, trunk: &[ComparedRecord], offset: Offset) -> Option<ComparedRecord> {
        self.remnants.entry_before_loss(trunk, offset)
    }

    /// Appends a batch at its offsets. The result says whether it continues the log.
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
            // An empty log may begin at any offset: a new replica starts at its leader's log start.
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

    /// Adds the offsets up to `to` that are missing because a cleaner removed them. (Any other missing offset has no record.)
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

    /// Adds the committed record at its end, if a cleaner removed that.
    fn fill(&mut self, trunk: &[ComparedRecord], cleaned: &Ranges, at: Offset, written: &mut Written) -> bool {
        // Only while the log equals the committed one: then the missing record can only be the committed one.
        let can = self.tail.is_empty() && self.agreed == at && entry_at(trunk, at).is_some() && cleaned.contains(at);
        if can {
            self.agreed = at.next();
            self.gaps.insert(at);
            written.filled.push(at);
        }
        can
    }

    /// Records below `start` do not count: if the log differed from the committed one only there, it is equal now.
    pub(in crate::check) fn let_go_below(&mut self, trunk: &[ComparedRecord], start: Offset) {
        let start = start.min(self.end()); // it may be far behind
        let is_committed = start.previous().is_some_and(|last| entry_at(trunk, last).is_some());
        if self.agreed >= start || !is_committed {
            return;
        }
        let gone = usize::try_from(start.since(self.agreed)).unwrap_or(usize::MAX);
        let own = self.tail.split_off(gone);
        self.tail.clear();
        (self.agreed, self.outgrown) = (start, start);
        for entry in own {
            // A chain covers the whole log below its record, and that is another one now.
            let next = entry.following(self.last_chain(trunk));
            self.push(trunk, next);
        }
    }

    /// Truncates the log to `to` (excluded).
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

    /// Starts again, empty, at `start`.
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

    /// Moves the log start to `start`. A log that ends before it starts again there, and so does an empty log at a lower offset: it
    /// gets the whole batch in whose middle it started.
    pub(in crate::check) fn advance_start(&mut self, trunk: &[ComparedRecord], start: Offset) {
        if start > self.end() || (start < self.start && self.start == self.end()) {
            self.restart(start);
        } else {
            self.start = start;
            self.let_go_below(trunk, start);
        }
    }

    /// Compares its tail with the committed log, which has grown.
    pub(in crate::check) fn settle(&mut self, trunk: &[ComparedRecord]) {
        while let Some(next) = self.tail.front() {
            if entry_at(trunk, self.agreed) != Some(*next) {
                return;
            }
            self.tail.pop_front();
            self.agreed = self.agreed.next();
        }
    }

    /// Copies the committed log from `cut` on into its own tail, before the committed log is truncated there.
    pub(in crate::check) fn unsettle(&mut self, trunk: &[ComparedRecord], cut: Offset) {
        while self.agreed > cut {
            let Some(last) = self.agreed.previous() else { return };
            let Some(entry) = entry_at(trunk, last) else { return };
            self.tail.push_front(entry);
            self.agreed = last;
        }
    }

    /// The entries of its own tail from `from` on.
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
