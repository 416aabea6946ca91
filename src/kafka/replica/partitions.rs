//! The collection of all replicas on one broker, indexed by partition.
//!
//! Each replica is stored in an [`Arc`], so cloning a broker copies only pointers, and a later change copies only the affected
//! replica.
//!
//! Invariant: the replicas are sorted by partition, and there is at most one replica per partition.

use std::sync::Arc;

use super::partition::Partition;
use tribunal_model::ids::TopicPartition;

/// A sorted table of replicas.
#[derive(Clone, Debug, Default)]
pub struct Partitions {
    sorted: Vec<(TopicPartition, Arc<Partition>)>,
}

impl Partitions {
    /// Returns this broker's replica of `partition`, if there is one.
    #[must_use]
    pub fn get(&self, partition: TopicPartition) -> Option<&Partition> {
        let index = self.index_of(partition).ok()?;
        self.sorted.get(index).map(|(_, replica)| &**replica)
    }

    pub fn get_mut(&mut self, partition: TopicPartition) -> Option<&mut Partition> {
        let index = self.index_of(partition).ok()?;
        self.sorted.get_mut(index).map(|(_, replica)| Arc::make_mut(replica))
    }

    /// Adds a replica.
    ///
    /// # Panics
    ///
    /// Panics if the broker already has a replica of the same partition.
    pub fn insert(&mut self, replica: Partition) {
        let partition = replica.partition();
        match self.index_of(partition) {
            Ok(_) => panic!("a broker can hold only one replica of a partition"),
            Err(index) => self.sorted.insert(index, (partition, Arc::new(replica))),
        }
    }

    pub fn remove(&mut self, partition: TopicPartition) -> Option<Partition> {
        let index = self.index_of(partition).ok()?;
        let (_, replica) = self.sorted.remove(index);
        Some(Arc::unwrap_or_clone(replica))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Partition> {
        self.sorted.iter_mut().map(|(_, replica)| Arc::make_mut(replica))
    }

    /// Returns all replicas, sorted by partition.
    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.sorted.iter().map(|(_, replica)| &**replica)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.sorted.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.sorted.is_empty()
    }

    fn index_of(&self, partition: TopicPartition) -> Result<usize, usize> {
        self.sorted.binary_search_by_key(&partition, |(known, _)| *known)
    }
}
