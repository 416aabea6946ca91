//! Tracks when each partition was created and when its records became readable.

use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

#[derive(Clone, Debug)]
struct PartitionTimes {
    /// The time at which the partition first had a leader.
    created_at: Instant,
    /// Pairs of an exclusive end offset and the time at which the records below that offset became
    /// readable.
    ends: Vec<(Offset, Instant)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ReadableTimes(SortedMap<TopicPartition, PartitionTimes>);

impl ReadableTimes {
    /// Updates a partition after its committed log has changed. Returns whether the committed log
    /// became shorter.
    pub(super) fn update(&mut self, at: Instant, ledger: &PartitionLedger) -> bool {
        let end = ledger.committed_end();
        let ends = &mut self
            .0
            .entry(ledger.partition)
            .or_insert_with(|| PartitionTimes { created_at: at, ends: Vec::new() })
            .ends;
        let (mut since, mut was_truncated) = (at, false);
        // The committed log shrinks when a new leader lacks records. For the surviving records,
        // preserve the time at which they first became readable.
        while let Some((_, earlier)) = ends.pop_if(|(known_end, _)| *known_end > end) {
            (since, was_truncated) = (earlier, true);
        }
        if ends.last().map_or(Offset::ZERO, |(known_end, _)| *known_end) < end {
            ends.push((end, since));
        }
        was_truncated
    }

    fn ends(&self, partition: TopicPartition) -> &[(Offset, Instant)] {
        self.0.get(&partition).map_or(&[], |timeline| &timeline.ends)
    }

    /// Returns the time at which the record at an offset became readable.
    pub(super) fn readable_since(
        &self,
        partition: TopicPartition,
        offset: Offset,
    ) -> Option<Instant> {
        let ends = self.ends(partition);
        ends.get(ends.partition_point(|(end, _)| *end <= offset)).map(|(_, since)| *since)
    }

    /// Returns the end offset of the readable records.
    pub(super) fn end(&self, partition: TopicPartition) -> Offset {
        self.ends(partition).last().map_or(Offset::ZERO, |(end, _)| *end)
    }

    /// Returns the end offset of the records that were readable at a given time.
    pub(super) fn end_at(&self, partition: TopicPartition, at: Instant) -> Offset {
        let ends = self.ends(partition);
        let last = ends.partition_point(|(_, since)| *since <= at).checked_sub(1);
        last.and_then(|index| ends.get(index)).map_or(Offset::ZERO, |(end, _)| *end)
    }

    pub(super) fn is_created_after(&self, partition: TopicPartition, at: Instant) -> bool {
        self.0.get(&partition).is_some_and(|timeline| timeline.created_at > at)
    }
}
