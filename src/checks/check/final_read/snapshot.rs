//! Indexes the final read, which `src/sim/world/final_read.rs` describes.

use std::sync::Arc;

use tribunal_model::event::{GroupId, ReadRecord};
use tribunal_model::ids::{Offset, Step, TopicPartition};
use tribunal_model::internal::{FinalRead, Note, PartitionRead};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::history::OffsetRanges;

#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    pub(super) step: Step,
    pub(super) at: Instant,
    /// Every partition that exists, except those of internal topics.
    pub(super) partitions: SortedMap<TopicPartition, PartitionSnapshot>,
    /// The committed offsets of the groups that could be read.
    pub(super) groups: SortedMap<GroupId, SortedMap<TopicPartition, Offset>>,
    /// The offsets that each share group will not receive again.
    pub(super) shares: SortedMap<(GroupId, TopicPartition), OffsetRanges>,
}

#[derive(Clone, Debug)]
pub(super) struct PartitionSnapshot(PartitionRead);

impl std::ops::Deref for PartitionSnapshot {
    type Target = PartitionRead;

    fn deref(&self) -> &PartitionRead {
        &self.0
    }
}

impl PartitionSnapshot {
    pub(super) fn records(&self) -> &[ReadRecord] {
        &self.records
    }

    /// Returns the index of the first record at or after an offset.
    pub(super) fn index_from(&self, offset: Offset) -> usize {
        let records = self.records();
        // Most logs have no gaps, which saves the search.
        let guess = usize::try_from(offset.0.saturating_sub(self.start.0)).unwrap_or(usize::MAX);
        if records.get(guess).is_some_and(|record| record.offset == offset) {
            return guess;
        }
        records.partition_point(|record| record.offset < offset)
    }

    pub(super) fn record(&self, offset: Offset) -> Option<&ReadRecord> {
        self.records().get(self.index_from(offset)).filter(|record| record.offset == offset)
    }

    /// Returns whether the log may have a record at this offset that the read did not reach.
    pub(super) fn is_unreadable(&self, offset: Offset) -> bool {
        offset >= self.position && self.log_end.is_none_or(|end| offset < end)
    }

    pub(super) fn is_complete(&self) -> bool {
        !self.is_unreadable(self.position)
    }
}

impl Snapshot {
    pub(super) fn new(note: &Note, read: &FinalRead) -> Self {
        let partitions =
            read.partitions.iter().map(|read| (read.partition, PartitionSnapshot(read.clone())));
        let groups = read.groups.iter().filter_map(|read| {
            Some((Arc::clone(&read.group), read.offsets.as_ref()?.iter().copied().collect()))
        });
        let shares = read
            .shares
            .iter()
            .map(|read| ((Arc::clone(&read.group), read.partition), Arc::clone(&read.completed)));
        Self {
            step: note.step,
            at: note.at,
            partitions: partitions.collect(),
            groups: groups.collect(),
            shares: shares.collect(),
        }
    }
}
