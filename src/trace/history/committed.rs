//! The committed log of a partition: what consumers can read, and since when.
//!
//! The log ends at the highest offset that any leader has committed, which its current leader may not
//! know yet. If a new leader lacks committed records, the log is cut to match that leader.

use std::ops::Range;

use super::replica::ReplicaHistory;
use super::{PartitionTransactions, Ranges, TransactionStatus};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::{LeaderEpoch, Offset, Step};
use tribunal_model::time::Instant;

#[derive(Clone, Debug, Default)]
pub struct CommittedLog {
    /// The end offset of the records of each leader epoch, in order.
    epochs: Vec<(Offset, LeaderEpoch)>,
    /// Pairs of an end offset and the time at which the records below it became readable.
    ends: Vec<(Offset, Instant)>,
    /// The time at which the partition first had a leader.
    pub(super) created_at: Option<Instant>,
    /// The highest log start offset that any replica has had.
    pub start: Offset,
    /// The offsets that the log cleaner of any replica has removed.
    pub cleaned: Ranges,
    /// The transactions in the newest leader's log.
    pub transactions: PartitionTransactions,
    /// Whether a new leader has lacked committed records.
    pub has_lost_records: bool,
    /// The step at which the topic was deleted. A deletion neither causes nor undoes a loss.
    pub deleted: Option<Step>,
}

impl CommittedLog {
    /// Commits the records below `end` in a leader's log, unless that log has diverged.
    pub(super) fn commit(&mut self, leader: &ReplicaHistory, end: Offset, at: Instant) {
        let (from, end) = (self.end(), end.min(leader.end));
        if end <= from {
            return;
        }
        let has_diverged = self.epochs.last().zip(from.previous()).is_some_and(|(own, last)| {
            leader.current(last).is_some_and(|(epoch, _)| epoch != own.1)
        });
        if has_diverged {
            return;
        }
        for (epoch_end, epoch) in leader.epochs().filter(|(epoch_end, _)| *epoch_end > from) {
            self.epochs.pop_if(|(_, last)| *last == epoch);
            self.epochs.push((epoch_end.min(end), epoch));
            if epoch_end >= end {
                break;
            }
        }
        self.ends.push((end, at));
    }

    /// Adopts the log of the newest leader. Returns the new end if committed records were lost.
    pub(super) fn follow(&mut self, leader: &ReplicaHistory, epoch: LeaderEpoch) -> Option<Offset> {
        let mut transactions = std::mem::take(&mut self.transactions);
        transactions.rebuild_for_leader(epoch, |offset, written| {
            // Retention and compaction remove only committed records.
            let stored = leader.current(offset).map(|(stored, _)| stored).or(self.epoch_at(offset));
            offset < leader.end && stored.is_none_or(|stored| stored == written)
        });
        self.transactions = transactions;

        let end = self.shared_end(leader);
        (end < self.end()).then(|| {
            self.truncate(end);
            end
        })
    }

    /// Returns the offset up to which a replica has the committed records, or has cleaned them up.
    fn shared_end(&self, replica: &ReplicaHistory) -> Offset {
        let mut offset = replica.start;
        for (range, epoch) in replica.extents() {
            offset = offset.max(range.start);
            while offset < range.end {
                match self.epochs.iter().find(|(end, _)| offset < *end) {
                    Some((end, own)) if *own == epoch => offset = range.end.min(*end),
                    _ => return offset,
                }
            }
        }
        offset
    }

    fn truncate(&mut self, end: Offset) {
        truncate_ends(&mut self.epochs, end);
        // The surviving records keep the time at which they first became readable.
        truncate_ends(&mut self.ends, end);
        self.cleaned.truncate(end);
        self.start = self.start.min(end);
        self.has_lost_records = true;
    }

    pub(super) fn clean(&mut self, offset: Offset) {
        if offset < self.end() {
            self.cleaned.insert(offset);
        }
    }

    /// Finds the records that a cleaner removed just before a crash, which no event has reported.
    pub(super) fn clean_missing(&mut self, recovery: &RecoveryFacts) {
        let mut next = recovery.start;
        let stored = recovery.batches.iter().flat_map(|batch| &batch.records);
        for offset in stored.map(|record| record.offset).chain([recovery.end]) {
            (next.0..offset.0).for_each(|missing| self.clean(Offset(missing)));
            next = next.max(offset.next());
        }
    }

    #[must_use]
    pub fn end(&self) -> Offset {
        self.ends.last().map_or(Offset::ZERO, |(end, _)| *end)
    }

    /// Returns the end of the log at an earlier time.
    #[must_use]
    pub fn end_at(&self, at: Instant) -> Offset {
        let last = self.ends.partition_point(|(_, since)| *since <= at).checked_sub(1);
        last.and_then(|index| self.ends.get(index)).map_or(Offset::ZERO, |(end, _)| *end)
    }

    /// Returns the leader epoch of a committed record, even if the record has been cleaned up.
    #[must_use]
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.iter().find(|(end, _)| offset < *end).map(|(_, epoch)| *epoch)
    }

    /// Returns the time at which the record at an offset was committed.
    #[must_use]
    pub fn readable_since(&self, offset: Offset) -> Option<Instant> {
        let index = self.ends.partition_point(|(end, _)| *end <= offset);
        self.ends.get(index).map(|(_, since)| *since)
    }

    #[must_use]
    pub fn is_created_after(&self, at: Instant) -> bool {
        self.created_at > Some(at)
    }

    /// Returns whether a consumer can expect to read the record at an offset. The record must be
    /// committed, not cleaned up on any replica, and neither a marker nor aborted.
    #[must_use]
    pub fn is_readable(&self, offset: Offset) -> bool {
        (self.start..self.end()).contains(&offset)
            && !self.cleaned.contains(offset)
            && !self.transactions.is_hidden(offset)
    }

    /// Returns whether a `read_committed` consumer could ever read the record at an offset.
    #[must_use]
    pub fn is_visible(&self, offset: Offset) -> bool {
        offset < self.end() && !self.is_undecided_or_hidden(offset)
    }

    pub(super) fn is_undecided_or_hidden(&self, offset: Offset) -> bool {
        self.transactions.is_hidden(offset)
            || self.transactions.status(offset) == Some(TransactionStatus::Open)
    }

    /// Returns the offsets in a range that a `read_committed` consumer can read now.
    pub fn readable_offsets(&self, range: Range<Offset>) -> impl Iterator<Item = Offset> {
        let offsets = (range.start.0..range.end.min(self.end()).0).map(Offset);
        offsets.filter(|offset| self.is_visible(*offset) && self.is_readable(*offset))
    }
}

/// Cuts a list of ascending end offsets, so that its last entry ends at `end`.
fn truncate_ends<T>(list: &mut Vec<(Offset, T)>, end: Offset) {
    let kept = list.partition_point(|(own, _)| *own < end) + usize::from(end > Offset::ZERO);
    list.truncate(kept);
    if let Some((last, _)) = list.last_mut() {
        *last = end;
    }
}
