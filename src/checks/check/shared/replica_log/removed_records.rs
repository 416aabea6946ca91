//! Remembers the records that a [`ReplicaLog`](super::ReplicaLog) had before a truncation, a
//! deletion or data loss.
//!
//! These records may still be on disk and can reappear after a restart. A truncation is reported
//! before it is performed, and a deletion is reported before it is durable.

use std::collections::VecDeque;

use super::entry::{ComparedRecord, entry_at};
use tribunal_model::ids::Offset;
use tribunal_trace::history::Ranges;

/// The records that a replica has truncated, deleted or lost. Log recovery may still find these
/// records on disk.
#[derive(Clone, Debug, Default)]
pub(super) struct RemovedRecords {
    /// The records that the last truncation removed. The list is cleared by the next append.
    truncated: Vec<ComparedRecord>,
    /// The offsets in the truncated tail that a log cleaner had removed.
    truncated_gaps: Ranges,
    /// The start offset and records of the deleted log. Until a new log is created, the deleted log
    /// can reappear after a power failure.
    deleted: Option<(Offset, Vec<ComparedRecord>)>,
    /// The contents of the log just before the most recent data loss, stored as the end of the
    /// committed prefix and the remaining tail.
    before_loss: Option<(Offset, VecDeque<ComparedRecord>)>,
}

impl RemovedRecords {
    pub(super) fn from_deleted(start: Offset, entries: Vec<ComparedRecord>) -> Self {
        Self { deleted: Some((start, entries)), ..Self::default() }
    }

    /// Returns the start offset of the deleted log.
    pub(super) fn deleted_from(&self) -> Option<Offset> {
        self.deleted.as_ref().map(|(start, _)| *start)
    }

    /// Discards the deleted log because a new log has replaced its files. Returns whether there was
    /// a deleted log.
    pub(super) fn replace_deleted(&mut self) -> bool {
        self.deleted.take().is_some()
    }

    /// Returns the record that was at `offset` before the log was last truncated or deleted. `end`
    /// is the current log end offset.
    pub(super) fn entry(&self, end: Offset, offset: Offset) -> Option<ComparedRecord> {
        let (base, entries) = match &self.deleted {
            Some((start, entries)) => (*start, entries),
            None => (end, &self.truncated),
        };
        let index = offset.0.checked_sub(base.0)?;
        usize::try_from(index).ok().and_then(|index| entries.get(index)).copied()
    }

    /// Saves the records that were removed when the log was truncated to `to`.
    pub(super) fn save_truncated(
        &mut self,
        mut removed: Vec<ComparedRecord>,
        gaps: &Ranges,
        to: Offset,
    ) {
        // If nothing was appended in between, the disk may still hold the records from several
        // truncations.
        removed.append(&mut self.truncated);
        self.truncated = removed;
        self.truncated_gaps.extend(gaps, to);
    }

    /// Discards the truncated records, which can no longer reappear.
    pub(super) fn clear_truncated(&mut self) {
        self.truncated.clear();
        self.truncated_gaps = Ranges::default();
    }

    /// Returns whether the truncated tail had no record at `offset` because a log cleaner had
    /// removed it.
    pub(super) fn was_compacted(&self, offset: Offset) -> bool {
        self.truncated_gaps.contains(offset)
    }

    /// Saves the current log before the disk loses data.
    pub(super) fn save_before_loss(&mut self, matched_end: Offset, tail: VecDeque<ComparedRecord>) {
        // After a second loss in a row, the leader can still rely on what preceded the first.
        if !tail.is_empty() || matched_end > self.matched_end_before_loss() {
            self.before_loss = Some((matched_end, tail));
        }
    }

    pub(super) fn matched_end_before_loss(&self) -> Offset {
        self.before_loss.as_ref().map_or(Offset::ZERO, |(matched_end, _)| *matched_end)
    }

    /// Returns the record that was at `offset` just before the disk last lost data.
    pub(super) fn entry_before_loss(
        &self,
        committed_log: &[ComparedRecord],
        offset: Offset,
    ) -> Option<ComparedRecord> {
        let (matched_end, tail) = self.before_loss.as_ref()?;
        if offset < *matched_end {
            return entry_at(committed_log, offset);
        }
        usize::try_from(offset.since(*matched_end)).ok().and_then(|index| tail.get(index)).copied()
    }
}
