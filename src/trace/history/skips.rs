//! Decides which records a consumer group skipped, and why.
//!
//! A record is skipped if it was acknowledged, is not lost, and lies in a range of offsets that the
//! group moved past without receiving it. Records that compaction removed and records of aborted
//! transactions do not count.

use std::fmt;

use super::{History, Reader, ReaderKind, Setting};
use tribunal_model::event::counted;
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
    /// Returns why a group did not start at the beginning of a partition. Only a partition that
    /// `is_new`, which means that it was created after the group had started, must be read from its
    /// beginning. Such a partition belongs to a topic that was recreated or that the group already
    /// subscribed to, by name or with a pattern.
    pub(super) fn for_late_start(
        partition: TopicPartition,
        is_new: bool,
        knows_topic: bool,
        setting: &Setting,
    ) -> Self {
        let name = setting.names.topic(partition.topic);
        let is_recreated =
            setting.names.topics().any(|(id, own)| id < partition.topic && own == name);
        match (is_new, is_recreated) {
            (true, true) => Self::RecreatedTopic,
            (true, false) if knows_topic => Self::NoCommittedOffset,
            _ => Self::BeforeStart,
        }
    }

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

impl SkippedRecords {
    /// Returns whether the records were skipped only because their reader started after them.
    #[doc(hidden)]
    #[must_use]
    pub fn is_late_start(&self, may_start_late: bool) -> bool {
        self.cause == SkipCause::BeforeStart && may_start_late
    }
}

impl fmt::Display for SkippedRecords {
    /// Writes a phrase such as `9 records in orders-0 (offsets 1 to 9)`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { partition, records, first, last, .. } = self;
        let offsets = if first == last {
            format!("offset {first}")
        } else {
            format!("offsets {first} to {last}")
        };
        write!(f, "{} in {partition} ({offsets})", counted(records, "record"))
    }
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

impl Reader {
    /// Returns the records that the reader never received, by partition and cause.
    #[must_use]
    pub fn skipped(&self, history: &History) -> Vec<SkippedRecords> {
        let mut skipped = Vec::new();
        for (partition, _) in history.logs.partitions() {
            let gaps = match self.kind {
                ReaderKind::External => self.inferred_gaps(partition, history),
                _ => self.gaps(partition, history),
            };
            skipped.extend(self.records_in(partition, &gaps, history).into_values());
        }
        skipped
    }

    fn gaps(&self, partition: TopicPartition, history: &History) -> Vec<Gap> {
        let log = history.logs.committed(partition);
        let progress = self.positioned(partition);
        let mut gaps = progress.map(|progress| progress.gaps.clone()).unwrap_or_default();
        if log.start == Offset::ZERO {
            return gaps;
        }
        let topic = history.setting.names.topic(partition.topic);
        let is_subscribed = self.is_group() && self.topics.contains(&*topic);
        let end_at_start = is_subscribed.then(|| log.end_at(self.started()));
        let deleted = |from, to| Gap { from, to, cause: SkipCause::Retention, step: None };

        // A consumer that is down or stuck has not noticed yet that its next records were deleted.
        let next = progress.map(|progress| progress.max_position).or(end_at_start);
        if let Some(next) = next.filter(|next| *next < log.start && !self.members.is_empty()) {
            gaps.push(deleted(next, log.start));
        }
        // A group may start after the oldest records have expired, but not after all of them.
        if let Some(end) = end_at_start.filter(|_| self.received == 0) {
            let mut expired = vec![deleted(Offset::ZERO, end.min(log.start))];
            // A record that the group had skipped before it expired is counted once.
            for gap in &gaps {
                expired = expired.iter().flat_map(|own| own.without(gap.from, gap.to)).collect();
            }
            gaps.extend(expired);
        }
        gaps
    }

    fn records_in(
        &self,
        partition: TopicPartition,
        gaps: &[Gap],
        history: &History,
    ) -> SortedMap<SkipCause, SkippedRecords> {
        let History { logs, reads, setting, .. } = history;
        let log = logs.committed(partition);
        let peers = || reads.team(self).filter(|peer| peer.kind != self.kind);
        // A consumer does not need a record that compaction removed, because a newer record has the
        // same key.
        let is_needed = |offset: &Offset| {
            let mut others = peers().filter_map(|peer| peer.partitions.get(&partition));
            !log.cleaned.contains(*offset)
                && !log.transactions.is_hidden(*offset)
                && !others.any(|progress| progress.received.contains(*offset))
        };
        let mut by_cause = SortedMap::new();
        for &Gap { from, to, cause, step } in gaps {
            // Deleting a topic does not undo an earlier skip.
            if log.deleted.is_some_and(|deleted| step.is_none_or(|step| step >= deleted)) {
                continue;
            }
            for offset in logs.surviving_offsets(partition, from, to).filter(is_needed) {
                let entry = by_cause.entry(cause).or_insert_with(|| SkippedRecords {
                    topic: setting.names.topic(partition.topic).into_owned(),
                    partition: setting.names.partition(partition),
                    records: 0,
                    first: offset,
                    last: offset,
                    cause,
                    step,
                });
                entry.records += 1;
                entry.first = entry.first.min(offset);
                entry.last = entry.last.max(offset);
            }
        }
        by_cause
    }
}
