//! Metadata (API 3), which returns topics, partitions and leaders from the responding broker's view
//! of the metadata log.

use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::MessageFacts;
use crate::event::canonical::record_fields;
use crate::ids::{BrokerId, BrokerSet, LeaderEpoch, PartitionIndex, TopicId, TopicPartition};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataRequest {
    /// The names of the requested topics. If the list is empty, the response contains only the
    /// brokers.
    pub topics: Vec<String>,
    /// Whether to return all other topics too, as a pattern subscription requires.
    pub all: bool,
    /// Whether the broker may create unknown topics (`allow_auto_topic_creation`).
    pub may_create: bool,
}

/// The cluster metadata that the responding broker has applied so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataResponse {
    /// The brokers that are not fenced.
    pub brokers: BrokerSet,
    /// The requested topics in request order, followed by all other topics if the request's `all`
    /// flag was set.
    pub topics: Vec<MetadataTopic>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataTopic {
    pub name: String,
    pub error: Option<ErrorCode>,
    pub id: TopicId,
    /// The partitions, sorted by index.
    pub partitions: Vec<MetadataPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataPartition {
    pub partition: PartitionIndex,
    /// The error, which is LEADER_NOT_AVAILABLE if the partition has no leader.
    pub error: Option<ErrorCode>,
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    /// The replicas, starting with the preferred leader.
    pub replicas: Vec<BrokerId>,
    pub isr: BrokerSet,
    /// The eligible leader replicas (KIP-966).
    ///
    /// Kafka differs: Kafka returns `elr` and `last_known_elr` in the DescribeTopicPartitions
    /// response (API 75), which is not modeled.
    pub elr: BrokerSet,
    /// The last known leader, which is set only while the ISR and the ELR are both empty.
    pub last_known_elr: BrokerSet,
}

describes! {
    MetadataRequest: |_| {},
}

impl MetadataResponse {
    pub(super) fn describe(&self, facts: &mut MessageFacts) {
        facts.error = self.topics.iter().find_map(|topic| topic.error);
        let topic = self.topics.first().filter(|topic| topic.error.is_none());
        facts.partition = topic.map(|topic| TopicPartition::new(topic.id, PartitionIndex(0)));
    }
}

error_responses! {
    MetadataRequest: |request, code| {
        let refused = request.topics.iter().map(|name| MetadataTopic {
            name: name.clone(),
            error: Some(code),
            id: TopicId::default(),
            partitions: Vec::new(),
        });
        MetadataResponse { brokers: BrokerSet::EMPTY, topics: refused.collect() }
    },
}

record_fields!(MetadataRequest { topics, all, may_create });
