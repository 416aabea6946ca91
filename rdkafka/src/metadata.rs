//! Cluster metadata, as reported by a broker.

use tribunal::protocol::{MetadataResponse, Response};

use crate::client::index;
use crate::types::{RDKafkaErrorCode, RDKafkaRespErr};

/// The metadata of a broker.
#[derive(Clone, Debug)]
pub struct MetadataBroker {
    id: i32,
    host: String,
}

impl MetadataBroker {
    /// Returns the broker ID.
    #[must_use]
    pub fn id(&self) -> i32 {
        self.id
    }

    /// Returns the broker's host name.
    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the broker's port.
    #[must_use]
    pub fn port(&self) -> i32 {
        9092
    }
}

/// The metadata of a partition.
#[derive(Clone, Debug)]
pub struct MetadataPartition {
    id: i32,
    leader: i32,
    replicas: Vec<i32>,
    isr: Vec<i32>,
    error: Option<RDKafkaRespErr>,
}

impl MetadataPartition {
    /// Returns the partition index.
    #[must_use]
    pub fn id(&self) -> i32 {
        self.id
    }

    /// Returns the leader's broker ID, or -1 if the partition has no leader.
    #[must_use]
    pub fn leader(&self) -> i32 {
        self.leader
    }

    /// Returns the partition-level error, if any.
    #[must_use]
    pub fn error(&self) -> Option<RDKafkaRespErr> {
        self.error
    }

    /// Returns the broker IDs of the partition's replicas.
    #[must_use]
    pub fn replicas(&self) -> &[i32] {
        &self.replicas
    }

    /// Returns the broker IDs of the in-sync replicas.
    #[must_use]
    pub fn isr(&self) -> &[i32] {
        &self.isr
    }
}

/// The metadata of a topic.
#[derive(Clone, Debug)]
pub struct MetadataTopic {
    name: String,
    partitions: Vec<MetadataPartition>,
    error: Option<RDKafkaRespErr>,
}

impl MetadataTopic {
    /// Returns the topic name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the topic's partitions.
    #[must_use]
    pub fn partitions(&self) -> &[MetadataPartition] {
        &self.partitions
    }

    /// Returns the topic-level error, if any.
    #[must_use]
    pub fn error(&self) -> Option<RDKafkaRespErr> {
        self.error
    }
}

/// The metadata of a cluster's brokers and topics.
#[derive(Clone, Debug, Default)]
pub struct Metadata {
    brokers: Vec<MetadataBroker>,
    topics: Vec<MetadataTopic>,
}

impl Metadata {
    pub(crate) fn from_responses(responses: &[Response]) -> Option<Self> {
        let Response::Metadata(MetadataResponse { brokers, topics }) = responses.last()? else {
            return None;
        };
        let id = |broker: tribunal::BrokerId| i32::from(broker.0);
        let brokers = brokers
            .iter()
            .map(|broker| MetadataBroker { id: id(broker), host: format!("b{}", broker.0) });
        let topics = topics.iter().map(|topic| MetadataTopic {
            name: topic.name.clone(),
            error: topic.error.map(|code| RDKafkaErrorCode::from_simulated(code).constant()),
            partitions: topic
                .partitions
                .iter()
                .map(|partition| MetadataPartition {
                    id: index(partition.partition),
                    leader: partition.leader.map_or(-1, id),
                    replicas: partition.replicas.iter().copied().map(id).collect(),
                    isr: partition.isr.iter().map(id).collect(),
                    error: partition
                        .error
                        .map(|code| RDKafkaErrorCode::from_simulated(code).constant()),
                })
                .collect(),
        });
        Some(Self { brokers: brokers.collect(), topics: topics.collect() })
    }

    /// Returns the ID of the broker that provided the metadata.
    #[must_use]
    pub fn orig_broker_id(&self) -> i32 {
        self.brokers.first().map_or(-1, MetadataBroker::id)
    }

    /// Returns the host name of the broker that provided the metadata.
    #[must_use]
    pub fn orig_broker_name(&self) -> &str {
        self.brokers.first().map_or("", MetadataBroker::host)
    }

    /// Returns the metadata of all brokers.
    #[must_use]
    pub fn brokers(&self) -> &[MetadataBroker] {
        &self.brokers
    }

    /// Returns the metadata of the requested topics.
    #[must_use]
    pub fn topics(&self) -> &[MetadataTopic] {
        &self.topics
    }
}
