//! The collection of all replicas on one broker, indexed by partition.
//!
//! Each replica is stored in an [`Arc`], so a clone of a broker shares the replicas until one of
//! them is modified. Each replica also has a cached summary, which lets a Fetch request skip idle
//! partitions (see the `idle` module).
//!
//! Invariant: there is at most one replica per partition. Every mutable access to a replica
//! discards that replica's summary.

use std::sync::Arc;

use super::idle::{ReplicaOffsets, ReplicaSummary};
use super::partition::Partition;
use tribunal_model::ids::{TopicId, TopicPartition};
use tribunal_model::protocol::{FetchPartition, ReplicaState};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// A sorted table of replicas.
#[derive(Clone, Debug, Default)]
pub struct Partitions {
    topics: SortedMap<TopicId, TopicReplicas>,
}

#[derive(Clone, Debug, Default)]
struct TopicReplicas {
    /// The replicas by partition index. A partition that has no replica on this broker has `None`.
    by_index: Vec<Option<Box<StoredReplica>>>,
    count: usize,
}

#[derive(Clone, Debug)]
struct StoredReplica {
    replica: Arc<Partition>,
    summary: ReplicaSummary,
}

impl StoredReplica {
    fn replica_mut(&mut self) -> &mut Partition {
        let replica = Arc::make_mut(&mut self.replica);
        self.summary.discard(replica);
        replica
    }
}

impl Partitions {
    /// Returns this broker's replica of `partition`, if there is one.
    #[must_use]
    #[inline]
    pub fn get(&self, partition: TopicPartition) -> Option<&Partition> {
        let stored =
            self.topics.get(&partition.topic)?.by_index.get(index_of(partition))?.as_ref()?;
        Some(&stored.replica)
    }

    pub fn get_mut(&mut self, partition: TopicPartition) -> Option<&mut Partition> {
        self.stored(partition).map(StoredReplica::replica_mut)
    }

    /// Returns the offsets that a follower needs to build a Fetch request and to recognize a
    /// response that changes nothing.
    #[inline(always)]
    pub(crate) fn offsets(&mut self, partition: TopicPartition) -> Option<ReplicaOffsets> {
        self.stored(partition).map(|stored| stored.summary.offsets(&stored.replica))
    }

    /// Returns the leader's offsets if a follower's fetch finds no records and changes nothing
    /// except the time of the follower's last fetch. In that case, `fetched_at` is recorded as that
    /// time. Returns `None` if the fetch must be processed in full.
    pub(crate) fn fetch_idle(
        &mut self,
        from: ReplicaState,
        item: &FetchPartition,
        fetched_at: Option<Instant>,
    ) -> Option<ReplicaOffsets> {
        let stored = self.stored(item.partition)?;
        stored.summary.fetch_idle(&stored.replica, from, item, fetched_at)
    }

    /// Updates a leader's follower progress with the fetch times that [`Partitions::fetch_idle`]
    /// has recorded.
    pub(crate) fn apply_fetch_times(&mut self, partition: TopicPartition) {
        if let Some(stored) = self.stored(partition) {
            stored.replica_mut();
        }
    }

    /// Adds a replica.
    ///
    /// # Panics
    ///
    /// Panics if the broker already has a replica of the same partition.
    pub fn insert(&mut self, replica: Partition) {
        let partition = replica.partition();
        let topic = self.topics.entry(partition.topic).or_default();
        topic.by_index.resize_with(topic.by_index.len().max(index_of(partition) + 1), || None);
        let entry =
            topic.by_index.get_mut(index_of(partition)).expect("the table was just resized");
        assert!(entry.is_none(), "a broker can hold only one replica of a partition");
        *entry = Some(Box::new(StoredReplica {
            replica: Arc::new(replica),
            summary: ReplicaSummary::default(),
        }));
        topic.count += 1;
    }

    pub fn remove(&mut self, partition: TopicPartition) -> Option<Partition> {
        self.apply_fetch_times(partition);
        let topic = self.topics.get_mut(&partition.topic)?;
        let stored = topic.by_index.get_mut(index_of(partition))?.take()?;
        topic.count -= 1;
        if topic.count == 0 {
            self.topics.remove(&partition.topic);
        }
        Some(Arc::unwrap_or_clone(stored.replica))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Partition> {
        self.topics
            .values_mut()
            .flat_map(|topic| topic.by_index.iter_mut().flatten())
            .map(|stored| stored.replica_mut())
    }

    /// Returns all replicas, sorted by partition.
    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.topics
            .values()
            .flat_map(|topic| topic.by_index.iter().flatten())
            .map(|stored| &*stored.replica)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.topics.values().map(|topic| topic.count).sum()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    #[inline]
    fn stored(&mut self, partition: TopicPartition) -> Option<&mut StoredReplica> {
        self.topics.get_mut(&partition.topic)?.by_index.get_mut(index_of(partition))?.as_deref_mut()
    }
}

fn index_of(partition: TopicPartition) -> usize {
    partition.partition.0 as usize
}
