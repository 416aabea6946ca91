//! What a log had before it was truncated or deleted, or its disk lost data.
//!
//! Such records may still be on the disk, and come back with the next start: a truncation is reported before it is done, and a
//! deletion before it is durable.
//!
//! Called by: [`LogCopy`](super::LogCopy).

use std::collections::VecDeque;

use super::entry::{ComparedRecord, entry_at};
use crate::check::shared::ranges::Ranges;
use tribunal_model::ids::Offset;

/// Records that a replica has truncated, deleted or lost, and that log recovery may find on its disk again.
#[derive(Clone, Debug, Default)]
pub(super) struct Remnants {
    /// The tail that the last truncation removed, until the next append.
    cut_off: Vec<ComparedRecord>,
    /// The offsets in that tail that a cleaner had removed.
    cut_off_gaps: Ranges,
    /// The log when it was deleted, and its start, until a new one is created: a power failure may bring it back.
    deleted: Option<(Offset, Vec<ComparedRecord>)>,
    /// The log when its disk last lost data: up to where it was like the committed log, and the rest.
    before_loss: Option<(Offset, VecDeque<ComparedRecord>)>,
}

impl Remnants {
    pub(super) fn of_deleted(start: Offset, entries: Vec<ComparedRecord>) -> Self {
        Self { deleted: Some((start, entries)), ..Self::default() }
    }

    /// The start of the log that was deleted.
    pub(super) fn deleted_from(&self) -> Option<Offset> {
        self.deleted.as_ref().map(|(start, _)| *start)
    }

    /// A new log replaces the deleted one, whose files cannot come back any more. Returns whether there was one.
    pub(super) fn replace_deleted(&mut self) -> bool {
        self.deleted.take().is_some()
    }

    /// The record at `offset` that the last truncation or the deletion removed. The log ends at `end` now.
    pub(super) fn entry(&self, end: Offset, offset: Offset) -> Option<ComparedRecord> {
        let (base, entries) = match &self.deleted {
            Some((start, entries)) => (*start, entries),
            None => (end, &self.cut_off),
        };
        let index = offset.0.checked_sub(base.0)?;
        usize::try_from(index).ok().and_then(|index| entries.get(index)).copied()
    }

    /// The log was truncated to `to`, and had these records there.
    pub(super) fn cut(&mut self, mut removed: Vec<ComparedRecord>, gaps: &Ranges, to: Offset) {
        // Without an append in between, the disk may still have what several truncations removed.
        removed.append(&mut self.cut_off);
        self.cut_off = removed;
        self.cut_off_gaps.extend(gaps, to);
    }

    /// What was truncated cannot come back any more.
    pub(super) fn forget_cut(&mut self) {
        self.cut_off.clear();
        self.cut_off_gaps = Ranges::default();
    }

    /// Whether the truncated tail had no record there, because a cleaner had removed it.
    pub(super) fn lacked(&self, offset: Offset) -> bool {
        self.cut_off_gaps.contains(offset)
    }

    /// Its disk loses data: the log until now is remembered.
    pub(super) fn remember(&mut self, agreed: Offset, tail: VecDeque<ComparedRecord>) {
        self.before_loss = Some((agreed, tail));
    }

    /// The record at `offset` when the disk last lost data.
    pub(super) fn entry_before_loss(&self, trunk: &[ComparedRecord], offset: Offset) -> Option<ComparedRecord> {
        let (agreed, tail) = self.before_loss.as_ref()?;
        if offset < *agreed {
            return entry_at(trunk, offset);
        }
        usize::try_from(offset.since(*agreed)).ok().and_then(|index| tail.get(index)).copied()
    }
}
