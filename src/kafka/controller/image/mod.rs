//! The metadata as a value: brokers, topics, partitions, configurations, features. Every controller and every broker has one,
//! each as of the records that it has applied: some lag behind others, as in Kafka.
//!
//! * `apply`: applying records. `partition`: the state of one partition. `configs`: layers of configuration, features.
//!   `snapshot`: an image as records, and back. `index`: the partitions that concern a broker.
//!
//! Invariant: an image depends on the records below its `end` alone: [`MetadataImage::apply`] takes an offset and a record, so a
//! replay gives the same image, and a snapshot replaces its records. A leader is in the ISR. Epochs never decrease. A topic id is
//! used once.
//!
//! A clone copies a pointer for each topic, broker and configuration; partitions are shared until they change.
//!
//! Called by: [`super::Controller`] when it writes a record or a record is committed, the brokers when one is committed.
//! Source: KIP-631.
//!
//! Not modelled: quotas, client configurations, delegation tokens, controller registrations.
//!
//! Tests: situations in `tests/machines/golden/controller`, `tests/machines/golden/controller_quorum` (snapshots); laws in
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
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, Offset, PartitionIndex, ProducerId, TopicId, TopicPartition,
};
use tribunal_model::protocol::ConfigResource;
use tribunal_model::security::{Acls, Credential, ScramMechanism};

pub use apply::Change;
pub(super) use configs::set_topic_default;
use index::Index;

/// The metadata up to `end`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataImage {
    brokers: SortedMap<BrokerId, BrokerImage>,
    alive: BrokerSet,
    active: BrokerSet,
    topics: SortedMap<TopicId, Arc<TopicImage>>,
    names: SortedMap<String, TopicId>,
    /// The partitions of each topic, indexed by number.
    partitions: SortedMap<TopicId, Arc<Vec<Arc<PartitionFacts>>>>,
    index: Arc<Index>,
    /// The dynamic configuration of brokers and of the cluster; a topic's is in its image.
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
    /// The incarnation that is registered.
    pub incarnation: Incarnation,
    pub epoch: BrokerEpoch,
    /// Its `broker.rack`.
    pub rack: Option<Arc<String>>,
    /// Not alive.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    /// Its replicas in a failed log directory: they can neither lead nor be in sync.
    pub offline: Arc<SortedSet<TopicPartition>>,
}

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    pub id: TopicId,
    pub name: String,
    /// The number of partitions.
    pub partitions: u32,
    /// Its own configuration, as Kafka's keys and values.
    pub config: Vec<(String, String)>,
}

impl MetadataImage {
    /// The offset (exclusive) up to which the image has the log's records.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.end
    }

    /// A registered broker.
    #[must_use]
    pub fn broker(&self, broker: BrokerId) -> Option<&BrokerImage> {
        self.brokers.get(&broker)
    }

    /// The registered brokers, in order.
    pub fn brokers(&self) -> impl Iterator<Item = (BrokerId, &BrokerImage)> {
        self.brokers.iter().map(|(id, broker)| (*id, broker))
    }

    /// The epoch of a broker's registration.
    #[must_use]
    pub fn broker_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        self.broker(broker).map(|broker| broker.epoch)
    }

    /// The registered brokers that are not fenced.
    #[must_use]
    pub fn alive(&self) -> BrokerSet {
        self.alive
    }

    /// Whether a broker is registered and not fenced.
    #[must_use]
    pub fn is_alive(&self, broker: BrokerId) -> bool {
        self.alive.contains(broker)
    }

    /// The brokers that may lead and join an ISR: alive, and not in controlled shutdown (KIP-841).
    #[must_use]
    pub fn active(&self) -> BrokerSet {
        self.active
    }

    /// A topic by its id.
    #[must_use]
    pub fn topic(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    /// A topic by its name.
    #[must_use]
    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.names.get(name).and_then(|id| self.topics.get(id))
    }

    /// Every topic, in the order of creation.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// The id that the next topic gets.
    #[must_use]
    pub fn next_topic_id(&self) -> TopicId {
        self.next_topic_id.max(TopicId(TopicId::METADATA.0 + 1))
    }

    #[must_use]
    pub fn acls(&self) -> &Arc<Acls> {
        &self.acls
    }

    /// What is kept of a user's password.
    #[must_use]
    pub fn credential(&self, user: &str, mechanism: ScramMechanism) -> Option<Credential> {
        self.credentials.get(&(user.to_owned(), mechanism)).copied()
    }

    /// The passwords of all users, in the order of their names.
    pub fn credentials(&self) -> impl Iterator<Item = (&str, ScramMechanism, Credential)> {
        self.credentials.iter().map(|((user, mechanism), credential)| (user.as_str(), *mechanism, *credential))
    }

    /// The first producer id of the next block.
    #[must_use]
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }

    /// The state of one partition.
    #[must_use]
    pub fn partition(&self, partition: TopicPartition) -> Option<&Arc<PartitionFacts>> {
        self.partitions.get(&partition.topic)?.get(index_of(partition.partition))
    }

    /// Every partition, in the order of topics and then of numbers.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &Arc<PartitionFacts>)> {
        let of_topic =
            |topic: TopicId| self.partitions_of(topic).map(move |(index, facts)| (TopicPartition::new(topic, index), facts));
        self.partitions.keys().copied().flat_map(of_topic)
    }

    /// The number of partitions of all topics.
    #[must_use]
    pub fn partition_count(&self) -> u64 {
        self.partitions.values().map(|partitions| partitions.len() as u64).sum()
    }

    /// The partitions of one topic, in order.
    pub fn partitions_of(&self, topic: TopicId) -> impl Iterator<Item = (PartitionIndex, &Arc<PartitionFacts>)> {
        let all = self.partitions.get(&topic).map_or(&[][..], |partitions| partitions.as_slice());
        (0..).map(PartitionIndex).zip(all)
    }

    /// The partitions in whose ISR, or among whose eligible replicas, a broker is.
    pub fn partitions_with_member(&self, broker: BrokerId) -> impl Iterator<Item = TopicPartition> {
        self.index.members(broker)
    }

    pub fn leaderless(&self) -> impl Iterator<Item = TopicPartition> {
        self.index.leaderless()
    }

    /// The partitions that are not led by their preferred leader.
    pub fn displaced(&self) -> impl Iterator<Item = TopicPartition> {
        self.index.displaced()
    }

    /// The partitions with eligible replicas outside the ISR (KIP-966).
    pub fn partitions_with_elr(&self) -> impl Iterator<Item = TopicPartition> {
        self.index.with_elr()
    }

    /// Whether a broker leads any partition.
    #[must_use]
    pub fn leads_anything(&self, broker: BrokerId) -> bool {
        self.index.leads_anything(broker)
    }

    /// Whether a broker's replica of a partition is in a failed log directory.
    #[must_use]
    pub fn is_offline(&self, broker: BrokerId, partition: TopicPartition) -> bool {
        self.broker(broker).is_some_and(|broker| broker.offline.contains(&partition))
    }
}

fn index_of(index: PartitionIndex) -> usize {
    usize::try_from(index.0).expect("a u32 is an index")
}
