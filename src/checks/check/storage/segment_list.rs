//! The segments and records of one replica's log, as `cleanup-contract` reconstructs them.
//!
//! Invariant: the list is never empty, and every listed segment starts where a real segment starts.
//! A crash can hide a roll or undo a deletion, so a segment that is not *exact* may stand for
//! several real segments. Such a segment looks newer and larger than its first part.

use std::sync::Arc;

use tribunal_model::event::{BatchFacts, CleanedFacts, RecoveryFacts};
use tribunal_model::ids::Offset;
use tribunal_model::time::Timestamp;

#[derive(Clone, Debug)]
pub(super) struct ListedSegment {
    pub(super) base: Offset,
    pub(super) end: Offset,
    pub(super) size: u64,
    pub(super) batches: Vec<Arc<BatchFacts>>,
    /// The largest timestamp of the remaining records.
    pub(super) newest: Timestamp,
    /// An upper bound of the timestamps in the batch headers, which outlive their records.
    pub(super) newest_header: Timestamp,
    pub(super) is_exact: bool,
    /// Whether the cleaner has rewritten the batches, so that their sizes are unknown.
    is_rewritten: bool,
}

/// Returns the largest timestamp in a batch, or `None` if no record has one.
pub(super) fn max_timestamp(batch: &BatchFacts) -> Option<Timestamp> {
    batch.records.iter().map(|record| record.timestamp).max().filter(|it| it.0 > 0)
}

impl ListedSegment {
    fn new(base: Offset, is_exact: bool) -> Self {
        Self {
            base,
            end: base,
            size: 0,
            batches: Vec::new(),
            newest: Timestamp::NONE,
            newest_header: Timestamp::NONE,
            is_exact,
            is_rewritten: false,
        }
    }

    /// Adds a batch. `ceiling` is an upper bound for the timestamp of a batch without records.
    fn push(&mut self, batch: Arc<BatchFacts>, ceiling: Timestamp) {
        let timestamp = max_timestamp(&batch);
        self.newest = self.newest.max(timestamp.unwrap_or(Timestamp::NONE));
        self.newest_header = self.newest_header.max(timestamp.unwrap_or(ceiling));
        self.size += u64::from(batch.size);
        self.end = batch.last.next();
        self.batches.push(batch);
    }

    /// Moves the batches from offset `at` to a new segment.
    fn split_off(&mut self, at: Offset) -> Self {
        let whole = std::mem::replace(self, Self::new(self.base, self.is_exact));
        let mut rest = Self::new(at, whole.is_exact);
        for batch in whole.batches {
            let part = if batch.last < at { &mut *self } else { &mut rest };
            part.push(batch, whole.newest_header);
        }
        rest
    }

    /// Returns the timestamp of the first batch, from which the segment's age is measured.
    pub(super) fn first_timestamp(&self) -> Option<Timestamp> {
        max_timestamp(self.batches.first()?)
    }
}

#[derive(Clone, Debug)]
pub(super) struct SegmentList {
    pub(super) closed: Vec<ListedSegment>,
    pub(super) active: ListedSegment,
}

impl SegmentList {
    pub(super) fn new(base: Offset) -> Self {
        Self { closed: Vec::new(), active: ListedSegment::new(base, true) }
    }

    /// Lists a recovered log. The segments of `before` remain for as long as their sizes match.
    pub(super) fn recover(
        before: Option<&Self>,
        recovery: &RecoveryFacts,
        ceiling: Timestamp,
    ) -> Self {
        let first =
            recovery.batches.first().map_or(recovery.start, |it| it.base.min(recovery.start));
        let before = before.filter(|before| before.oldest().base <= first);
        let base = before.map_or(first, |before| before.oldest().base);
        let mut list = Self { closed: Vec::new(), active: ListedSegment::new(base, false) };
        for batch in &recovery.batches {
            if let Some(known) = before.and_then(|before| before.closed.get(list.closed.len()))
                && (known.end, known.size) == (list.active.end, list.active.size)
            {
                list.active.is_exact = known.is_exact;
                list.roll(known.end);
                list.active.is_exact = false;
            }
            list.append(batch, ceiling);
        }
        list
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ListedSegment> {
        self.closed.iter().chain([&self.active])
    }

    pub(super) fn oldest(&self) -> &ListedSegment {
        self.closed.first().unwrap_or(&self.active)
    }

    pub(super) fn size(&self) -> u64 {
        self.iter().map(|segment| segment.size).sum()
    }

    pub(super) fn append(&mut self, batch: &Arc<BatchFacts>, ceiling: Timestamp) {
        self.active.push(Arc::clone(batch), ceiling);
    }

    pub(super) fn roll(&mut self, base: Offset) {
        self.closed.push(std::mem::replace(&mut self.active, ListedSegment::new(base, true)));
    }

    /// Removes the batches from offset `to`. Returns `false` if the remaining size is unknown.
    pub(super) fn truncate(&mut self, to: Offset) -> bool {
        while self.active.base > to {
            let Some(previous) = self.closed.pop() else { return false };
            self.active = previous;
        }
        let is_known = !self.active.is_rewritten;
        self.active.split_off(to);
        is_known
    }

    /// Notes that a real segment starts at `at`.
    pub(super) fn learn_boundary(&mut self, at: Offset) {
        let hides_boundary = |segment: &ListedSegment| !segment.is_exact && segment.base < at;
        let index = self.closed.partition_point(|segment| segment.end <= at);
        if let Some(segment) = self.closed.get_mut(index) {
            if hides_boundary(segment) {
                let rest = segment.split_off(at);
                self.closed.insert(index + 1, rest);
            }
        } else if hides_boundary(&self.active) {
            let rest = self.active.split_off(at);
            self.closed.push(std::mem::replace(&mut self.active, rest));
        }
        self.closed.retain(|segment| !segment.batches.is_empty());
    }

    pub(super) fn delete_below(&mut self, end: Offset) {
        self.closed.retain(|segment| segment.end > end);
    }

    /// Replaces adjacent segments with their cleaned segment, and returns their number.
    pub(super) fn clean(&mut self, cleaned: &CleanedFacts) -> usize {
        self.learn_boundary(cleaned.base);
        self.learn_boundary(cleaned.end);
        let from = self.closed.partition_point(|segment| segment.end <= cleaned.base);
        let to = self.closed.partition_point(|segment| segment.end <= cleaned.end).max(from);
        let is_dropped =
            |offset| cleaned.dropped.binary_search_by_key(&offset, |(at, _)| *at).is_ok();
        let mut merged = ListedSegment::new(cleaned.base, true);
        for segment in self.closed.drain(from..to) {
            merged.newest_header = merged.newest_header.max(segment.newest_header);
            for mut batch in segment.batches {
                let dropped =
                    batch.records.iter().filter(|record| is_dropped(record.offset)).count();
                // An emptied first batch stays, because its header may give the segment its age.
                if dropped == batch.records.len() && !merged.batches.is_empty() {
                    continue;
                }
                if dropped > 0 {
                    Arc::make_mut(&mut batch).records.retain(|record| !is_dropped(record.offset));
                }
                merged.push(batch, segment.newest_header);
            }
        }
        merged.end = cleaned.end;
        merged.size = cleaned.bytes_after;
        merged.is_rewritten = true;
        self.closed.insert(from, merged);
        to - from
    }
}
