//! Identifies a producer's batch queues. A producer has one queue for each topic partition that it
//! writes to.

use tribunal_model::ids::PartitionIndex;

/// The number of bits reserved for the partition index, which is enough for any topic in a
/// scenario.
const PARTITION_BITS: u32 = 20;

/// Identifies the batch queue for one topic partition. For the producer's first topic, which is
/// usually its only topic, the ID equals the partition index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueueId(u32);

impl QueueId {
    /// Creates the ID for a partition of the topic at index `topic` in the producer's metadata.
    pub(super) fn new(topic: usize, partition: PartitionIndex) -> Self {
        let topic =
            u32::try_from(topic).ok().filter(|topic| *topic < 1 << (u32::BITS - PARTITION_BITS));
        assert!(partition.0 < 1 << PARTITION_BITS, "a topic has fewer than 2^20 partitions");
        Self(topic.expect("a producer has fewer than 4,096 topics") << PARTITION_BITS | partition.0)
    }

    /// Returns the queue ID as an integer, which identifies the queue's timers and its random
    /// number stream.
    pub(super) fn number(self) -> u32 {
        self.0
    }

    pub(super) fn from_number(number: u32) -> Self {
        Self(number)
    }

    pub(super) fn topic(self) -> usize {
        usize::try_from(self.0 >> PARTITION_BITS)
            .expect("the topic index was converted from a usize")
    }

    pub(super) fn partition(self) -> PartitionIndex {
        PartitionIndex(self.0 & ((1 << PARTITION_BITS) - 1))
    }
}
