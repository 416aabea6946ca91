//! Decides which records a consumer group skipped, and why.
//!
//! A record is skipped if it was acknowledged, is not lost, and lies in a range of offsets that the
//! group moved past without receiving it. Records that compaction removed and records of aborted
//! transactions do not count.

use super::MissingRecords;
use crate::check::shared::state::SharedState;
use tribunal_model::ids::{Offset, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;

/// The reason why a consumer group or a standalone consumer never received some records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum SkipCause {
    /// The records were deleted from the start of the log before the group received them.
    Retention,
    /// The position was out of range, so `auto.offset.reset` applied.
    OutOfRange,
    /// The group had already started but had no committed offset, so `auto.offset.reset` applied.
    NoCommittedOffset,
    /// The topic was recreated, and the group did not start at the beginning of the new topic.
    RecreatedTopic,
    /// The group's committed offset was past the records.
    CommittedPast,
    /// The log was truncated below the consumer's position and then rewritten.
    Truncation,
    /// The records precede the position at which the group first started, as with
    /// `auto.offset.reset=latest`.
    BeforeStart,
}

impl SkipCause {
    /// Returns a clause that explains the cause.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Retention => "retention deleted the records before they were read",
            Self::OutOfRange => "the position was out of range, so auto.offset.reset applied",
            Self::NoCommittedOffset => {
                "the group had no committed offset, so auto.offset.reset applied"
            }
            Self::RecreatedTopic => {
                "the topic was recreated, and the group did not start at its beginning"
            }
            Self::CommittedPast => "the group's committed offset was already past those records",
            Self::Truncation => {
                "the log was truncated below the consumer's position and then rewritten"
            }
            Self::BeforeStart => {
                "reading started after those records, as it does with auto.offset.reset=latest"
            }
        }
    }
}

/// The records of one partition that were skipped for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SkippedRecords {
    pub topic: String,
    /// The partition's name, such as `orders-0`.
    pub partition: String,
    pub records: u64,
    /// The offset of the first skipped record.
    pub first: Offset,
    /// The offset of the last skipped record.
    pub last: Offset,
    pub cause: SkipCause,
    /// The step at which the group moved past the first record, if it did so before the run ended.
    pub step: Option<Step>,
}

/// A range of offsets that a group moved past without receiving its records.
#[derive(Clone, Copy, Debug)]
pub(super) struct Gap {
    pub(super) from: Offset,
    pub(super) to: Offset,
    pub(super) cause: SkipCause,
    pub(super) step: Option<Step>,
}

impl Gap {
    /// Returns the parts of the gap that lie outside the range `from..to`.
    pub(super) fn without(self, from: Offset, to: Offset) -> impl Iterator<Item = Self> {
        let before = Self { to: self.to.min(from), ..self };
        let after = Self { from: self.from.max(to), ..self };
        let is_disjoint = to <= self.from || from >= self.to;
        let parts = if is_disjoint { [Some(self), None] } else { [Some(before), Some(after)] };
        parts.into_iter().flatten().filter(|gap| gap.from < gap.to)
    }
}

/// Returns why a group did not start at the beginning of a partition. Only a partition that
/// `is_new`, which means that it was created after the group had started, must be read from its
/// beginning. Such a partition belongs to a topic that was recreated or that the group already
/// subscribed to, by name or with a pattern.
pub(super) fn cause_of_late_start(
    partition: TopicPartition,
    is_new: bool,
    knows_topic: bool,
    state: &SharedState,
) -> SkipCause {
    match (is_new, state.recreated_topics.contains_key(&partition.topic)) {
        (true, true) => SkipCause::RecreatedTopic,
        (true, false) if knows_topic => SkipCause::NoCommittedOffset,
        _ => SkipCause::BeforeStart,
    }
}

/// Returns the records in the gaps of a partition, with one entry for each cause.
pub(super) fn skipped_records(
    partition: TopicPartition,
    gaps: impl IntoIterator<Item = Gap>,
    state: &SharedState,
) -> Vec<SkippedRecords> {
    let Some(ledger) = state.ledger.partition(partition) else { return Vec::new() };
    // Deleting a topic does not undo an earlier skip.
    let gaps = gaps.into_iter().filter(|gap| {
        ledger.deleted_at.is_none_or(|deleted| gap.step.is_some_and(|step| step < deleted))
    });
    // Consumers do not need to read a record that compaction removed, because a newer record has
    // the same key.
    let is_needed =
        |offset: Offset| !ledger.cleaned.contains(offset) && !ledger.transactions.is_hidden(offset);
    let mut by_cause: SortedMap<SkipCause, SkippedRecords> = SortedMap::new();
    for Gap { from, to, cause, step } in gaps {
        for offset in
            state.index.surviving_offsets(partition, from, to).filter(|offset| is_needed(*offset))
        {
            let entry = by_cause.entry(cause).or_insert_with(|| {
                let (topic, partition) = (
                    state.names.topic(partition.topic).into_owned(),
                    state.names.partition(partition),
                );
                SkippedRecords {
                    topic,
                    partition,
                    records: 0,
                    first: offset,
                    last: offset,
                    cause,
                    step,
                }
            });
            (entry.records, entry.first, entry.last) =
                (entry.records + 1, entry.first.min(offset), entry.last.max(offset));
        }
    }
    by_cause.into_values().collect()
}

/// Adds up the skipped records by topic and cause.
pub(super) fn by_topic(skipped: &[SkippedRecords]) -> Vec<MissingRecords> {
    let mut counts: SortedMap<String, u64> = SortedMap::new();
    for SkippedRecords { topic, records, cause, .. } in skipped {
        *counts.entry(format!("in {topic}: {}", cause.text())).or_default() += records;
    }
    counts.into_iter().map(|(reason, records)| MissingRecords { records, why: reason }).collect()
}
