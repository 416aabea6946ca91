//! The metadata image, an in-memory view of the cluster's brokers, topics, partitions,
//! configurations and features.
//!
//! In KRaft, the controller does not push metadata to brokers (KIP-631). Instead, every controller
//! and broker builds its own image by applying the records of the metadata log in order. Servers
//! apply the log at different speeds, so some images lag behind others, as in Kafka. A server that
//! is too far behind loads a snapshot and compares the new image with its old image to find out
//! what changed.
//!
//! Invariant: an image depends only on the records below its `end` offset. [`MetadataImage::apply`]
//! takes only an offset and a record, so replaying the log or loading a snapshot produces the same
//! image. A partition's leader is always in its ISR, epochs never decrease, and topic IDs are never
//! reused.
//!
//! A clone of an image costs one pointer copy per topic, broker and configuration. Cloned images
//! share the state of each partition until that partition changes.
//!
//! The simulator does not model client configurations, delegation tokens or controller
//! registrations.
//!
//! * `apply` applies records to an image.
//! * `partition` applies and validates changes to a single partition.
//! * `configs` resolves dynamic configuration and feature levels.
//! * `snapshot` converts an image to and from snapshot records.
//! * `index` finds the partitions that a broker's state change affects.
//!
//! Tests: golden scripts in `tests/machines/golden/controller`,
//! `tests/machines/golden/controller_quorum` (snapshots); property tests in
//! `tests/machines/properties/controller.rs`, `tests/machines/properties/metadata_log.rs`.

mod apply;
mod configs;
mod index;
mod partition;
mod snapshot;

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, Offset, PartitionIndex, ProducerId, TopicId,
    TopicPartition,
};
use tribunal_model::protocol::ConfigResource;
use tribunal_model::security::{Acls, Credential, ScramMechanism};

pub use apply::Change;
use index::{ClearedElr, Index};

/// The cluster metadata that results from applying all records below offset `end`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataImage {
    brokers: SortedMap<BrokerId, BrokerImage>,
    alive: BrokerSet,
    active: BrokerSet,
    topics: SortedMap<TopicId, Arc<TopicImage>>,
    names: SortedMap<String, TopicId>,
    /// The partitions of each topic, in partition index order.
    partitions: SortedMap<TopicId, Arc<Vec<Arc<PartitionFacts>>>>,
    index: Arc<Index>,
    cleared_elr: Arc<ClearedElr>,
    /// The dynamic configuration of brokers, groups and the cluster. Topic overrides are stored in
    /// each topic's image.
    configs: SortedMap<ConfigResource, SortedMap<String, String>>,
    features: SortedMap<String, u16>,
    acls: Arc<Acls>,
    credentials: Arc<SortedMap<(String, ScramMechanism), Credential>>,
    next_topic_id: TopicId,
    next_producer_id: ProducerId,
    end: Offset,
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerImage {
    /// The incarnation of the broker process that registered.
    pub incarnation: Incarnation,
    pub epoch: BrokerEpoch,
    /// The broker's `broker.rack` setting.
    pub rack: Option<Arc<String>>,
    /// Whether the broker is fenced, which means that the controller does not consider it alive.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    /// The broker's replicas in failed log directories. An offline replica cannot be a leader or an
    /// ISR member.
    pub offline: Arc<SortedSet<TopicPartition>>,
}

/// The metadata of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    pub id: TopicId,
    pub name: String,
    /// The number of partitions.
    pub partitions: u32,
    /// The topic's configuration overrides, as Kafka key-value pairs.
    pub config: Vec<(String, String)>,
}

impl MetadataImage {
    /// Returns the exclusive end offset of the records applied to this image.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Returns a broker's registration, or `None` if the broker is not registered.
    #[must_use]
    pub fn broker(&self, broker: BrokerId) -> Option<&BrokerImage> {
        self.brokers.get(&broker)
    }

    /// Returns the registered brokers in ID order.
    pub fn brokers(&self) -> impl Iterator<Item = (BrokerId, &BrokerImage)> {
        self.brokers.iter().map(|(id, broker)| (*id, broker))
    }

    /// Returns the epoch of a broker's current registration.
    #[must_use]
    pub fn broker_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        self.broker(broker).map(|broker| broker.epoch)
    }

    /// Returns the registered brokers that are not fenced.
    #[must_use]
    pub fn alive(&self) -> BrokerSet {
        self.alive
    }

    /// Returns whether a broker is registered and not fenced.
    #[must_use]
    pub fn is_alive(&self, broker: BrokerId) -> bool {
        self.alive.contains(broker)
    }

    /// Returns the brokers that can become leaders or join an ISR. An active broker is neither
    /// fenced nor in controlled shutdown (KIP-841).
    #[must_use]
    pub fn active(&self) -> BrokerSet {
        self.active
    }

    /// Looks up a topic by ID.
    #[must_use]
    pub fn topic(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    /// Looks up a topic by name.
    #[must_use]
    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.names.get(name).and_then(|id| self.topics.get(id))
    }

    /// Returns all topics in creation order.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// Returns the ID to assign to the next topic.
    #[must_use]
    pub fn next_topic_id(&self) -> TopicId {
        self.next_topic_id.max(TopicId(TopicId::METADATA.0 + 1))
    }

    #[must_use]
    pub fn acls(&self) -> &Arc<Acls> {
        &self.acls
    }

    /// Returns the stored SCRAM credential for a user and mechanism.
    #[must_use]
    pub fn credential(&self, user: &str, mechanism: ScramMechanism) -> Option<Credential> {
        self.credentials.get(&(user.to_owned(), mechanism)).copied()
    }

    /// Returns all SCRAM credentials, sorted by user name.
    pub fn credentials(&self) -> impl Iterator<Item = (&str, ScramMechanism, Credential)> {
        self.credentials
            .iter()
            .map(|((user, mechanism), credential)| (user.as_str(), *mechanism, *credential))
    }

    /// Returns the first producer ID of the next block to allocate.
    #[must_use]
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }

    /// Returns the state of a partition, or `None` if the partition does not exist.
    #[must_use]
    pub fn partition(&self, partition: TopicPartition) -> Option<&Arc<PartitionFacts>> {
        self.partitions.get(&partition.topic)?.get(index_of(partition.partition))
    }

    /// Returns all partitions, sorted by topic ID and partition index.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &Arc<PartitionFacts>)> {
        let topic_partitions = |topic: TopicId| {
            self.partitions_of(topic).map(move |(index, partition_state)| {
                (TopicPartition::new(topic, index), partition_state)
            })
        };
        self.partitions.keys().copied().flat_map(topic_partitions)
    }

    /// Returns the total number of partitions across all topics.
    #[must_use]
    pub fn partition_count(&self) -> u64 {
        self.partitions.values().map(|partitions| partitions.len() as u64).sum()
    }

    /// Returns the partitions of a topic in index order.
    pub fn partitions_of(
        &self,
        topic: TopicId,
    ) -> impl Iterator<Item = (PartitionIndex, &Arc<PartitionFacts>)> {
        let all = self.partitions.get(&topic).map_or(&[][..], |partitions| partitions.as_slice());
        (0..).map(PartitionIndex).zip(all)
    }

    /// Returns the number of partitions of a topic, or 0 if the topic does not exist.
    #[must_use]
    pub fn partition_count_of(&self, topic: TopicId) -> usize {
        self.partitions.get(&topic).map_or(0, |partitions| partitions.len())
    }

    /// Returns the partitions whose ISR or ELR includes `broker`.
    pub fn partitions_with_member(&self, broker: BrokerId) -> impl Iterator<Item = TopicPartition> {
        self.index.members(broker)
    }

    /// Returns a partition once for each time that its ELR was cleared while it had this broker.
    pub(super) fn partitions_with_cleared_elr(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = TopicPartition> {
        self.cleared_elr.partitions(broker)
    }

    pub fn leaderless(&self) -> impl Iterator<Item = TopicPartition> {
        self.index.leaderless()
    }

    /// Returns the partitions that are not led by their preferred leader.
    pub fn imbalanced(&self) -> impl Iterator<Item = TopicPartition> {
        self.index.imbalanced()
    }

    /// Returns the partitions that have eligible leader replicas (KIP-966).
    pub fn partitions_with_elr(&self) -> impl Iterator<Item = TopicPartition> {
        self.index.with_elr()
    }

    /// Returns whether `broker` leads at least one partition.
    #[must_use]
    pub fn has_leaderships(&self, broker: BrokerId) -> bool {
        self.index.has_leaderships(broker)
    }

    /// Returns whether a broker's replica of a partition is in a failed log directory.
    #[must_use]
    pub fn is_offline(&self, broker: BrokerId, partition: TopicPartition) -> bool {
        self.broker(broker).is_some_and(|broker| broker.offline.contains(&partition))
    }
}

fn index_of(index: PartitionIndex) -> usize {
    usize::try_from(index.0).expect("a u32 fits in a usize")
}
