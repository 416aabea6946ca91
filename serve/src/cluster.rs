//! What a broker knows that a translation needs: the names and ids of topics, its configuration, and the addresses of all brokers.

use std::net::IpAddr;

use tribunal::config::{BrokerConfig, TopicConfig, Variants};
use tribunal::controller::Preview;
use tribunal::controller::image::MetadataImage;
use tribunal::error::ErrorCode;
use tribunal::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProcessId, TopicId, TopicPartition};
use tribunal::node::NodeSetup;
use tribunal::replica::{Partition, Partitions};
use tribunal::security::{Identity, Operation, ResourceKind};
use tribunal::sim::world::World;
use tribunal::time::Duration;
use tribunal_wire::Uuid;

use crate::endpoints::Endpoints;
use crate::limits::HostSettings;

/// The cluster as the broker sees it that a request came to.
#[derive(Clone, Copy)]
pub(crate) struct BrokerCluster<'w> {
    pub me: BrokerId,
    pub image: &'w MetadataImage,
    pub config: &'w BrokerConfig,
    setup: &'w NodeSetup,
    pub variants: &'w Variants,
    /// What the broker's file says: its own configuration, and the defaults of topics.
    pub file: (&'w BrokerConfig, &'w TopicConfig),
    replicas: &'w Partitions,
    /// The keys of sockets in the broker's file.
    pub host: &'w HostSettings,
    endpoints: &'w Endpoints,
    /// The address at which the client has reached us.
    local: IpAddr,
    /// `None` in a cluster without security.
    pub client: Option<&'w Identity>,
}

/// Kafka's topic ids are random; here they are this and the number of the topic.
const TOPIC_ID_PREFIX: [u8; 12] = *b"Tribunal\0\0\0\0";

/// How long a broker tries to reach a controller for a client, whatever time the client gives the controller. So without one its calls end
/// with `default.api.timeout.ms`. Source: `BrokerServer` (`retryTimeoutMs`).
pub(crate) const FORWARDING_TIMEOUT: Duration = Duration::from_secs(60);

/// Kafka's codes for errors that only translations find.
pub(crate) mod code {
    pub const NONE: i16 = 0;
    pub const REPLICA_NOT_AVAILABLE: i16 = 9;
    pub const UNSUPPORTED_SASL_MECHANISM: i16 = 33;
    pub const ILLEGAL_SASL_STATE: i16 = 34;
    pub const LOG_DIR_NOT_FOUND: i16 = 57;
    pub const SASL_AUTHENTICATION_FAILED: i16 = 58;
    pub const FETCH_SESSION_ID_NOT_FOUND: i16 = 70;
    pub const INVALID_FETCH_SESSION_EPOCH: i16 = 71;
    pub const DUPLICATE_RESOURCE: i16 = 92;
    pub const UNACCEPTABLE_CREDENTIAL: i16 = 93;
    pub const INCONSISTENT_CLUSTER_ID: i16 = 104;
    pub const MISMATCHED_ENDPOINT_TYPE: i16 = 114;
    pub const UNSUPPORTED_ENDPOINT_TYPE: i16 = 115;
}

impl<'w> BrokerCluster<'w> {
    /// `None` while the broker is down.
    pub fn seen_by(
        broker: BrokerId,
        world: &'w World,
        (endpoints, host): (&'w Endpoints, &'w HostSettings),
        (local, client): (IpAddr, Option<&'w Identity>),
    ) -> Option<Self> {
        let node = world.node(ProcessId::Broker(broker))?;
        let machine = node.broker()?;
        let setup = node.setup();
        let (variants, file) = (&setup.variants, (&setup.config, &setup.topic_defaults));
        let (image, config, replicas) = (machine.image(), machine.config(), machine.partitions());
        Some(Self { me: broker, image, config, setup, variants, file, replicas, host, endpoints, local, client })
    }

    /// What the controller would answer, for requests that are only to be validated.
    pub fn preview<T>(&self, ask: impl FnOnce(&Preview<'_>) -> T) -> T {
        ask(&Preview { image: self.image, setup: &self.setup.of_controller() })
    }

    /// The host and the port of a broker, as clients are told.
    pub fn address(&self, broker: BrokerId) -> (String, i32) {
        let (host, port) = self.endpoints.advertised(broker, self.local);
        (host, i32::from(port))
    }

    pub fn rack(&self, broker: BrokerId) -> Option<String> {
        self.image.broker(broker)?.rack.as_deref().cloned()
    }

    /// The topic of a request, which has a name or, in newer versions, an id. Errors: UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID.
    pub fn topic(&self, name: &str, id: Uuid) -> Result<TopicId, ErrorCode> {
        if id == Uuid::default() {
            self.image.topic_by_name(name).map(|topic| topic.id).ok_or(ErrorCode::UnknownTopicOrPartition)
        } else {
            topic_of(id).filter(|topic| self.image.topic(*topic).is_some()).ok_or(ErrorCode::UnknownTopicId)
        }
    }

    pub fn partition(&self, name: &str, id: Uuid, index: i32) -> Result<TopicPartition, ErrorCode> {
        self.partition_to(Operation::Describe, name, id, index)
    }

    /// The same for a request that needs this right. The broker judges the topics that exist; of one that does not, a client without
    /// the right must not learn that.
    pub fn partition_to(&self, operation: Operation, name: &str, id: Uuid, index: i32) -> Result<TopicPartition, ErrorCode> {
        let topic = self.topic(name, id);
        if id == Uuid::default() && (topic.is_err() || index < 0) {
            self.need(operation, ResourceKind::Topic, name)?;
        }
        let topic = topic?;
        let index = u32::try_from(index).map_err(|_| ErrorCode::UnknownTopicOrPartition)?;
        Ok(TopicPartition::new(topic, PartitionIndex(index)))
    }

    /// The last stable offset of a partition that this broker has. The model has it only in the answers to readers that need it.
    pub fn last_stable_offset(&self, partition: TopicPartition) -> Option<Offset> {
        self.replicas.get(partition).map(Partition::last_stable_offset)
    }

    /// The configuration of a topic, if this broker has the partition.
    pub fn topic_config(&self, partition: TopicPartition) -> Option<&TopicConfig> {
        self.replicas.get(partition).map(|replica| replica.log().config())
    }

    /// The replicas on this broker, in order.
    pub fn replicas(&self) -> impl Iterator<Item = &Partition> {
        self.replicas.iter()
    }

    /// The name of a topic; empty if it was deleted.
    pub fn name(&self, topic: TopicId) -> String {
        self.image.topic(topic).map(|topic| topic.name.clone()).unwrap_or_default()
    }
}

/// The id of a topic for clients.
pub(crate) fn uuid_of(topic: TopicId) -> Uuid {
    let mut id = [0; 16];
    for (target, byte) in id.iter_mut().zip(TOPIC_ID_PREFIX.into_iter().chain(topic.0.to_be_bytes())) {
        *target = byte;
    }
    Uuid(id)
}

/// The topic with this id, if it can be one of ours.
pub(crate) fn topic_of(id: Uuid) -> Option<TopicId> {
    let number = id.0.strip_prefix(&TOPIC_ID_PREFIX)?;
    number.try_into().ok().map(|number| TopicId(u32::from_be_bytes(number)))
}

/// Kafka's number for an error, and 0 for none.
pub(crate) fn number_of(error: Option<ErrorCode>) -> i16 {
    error.map_or(code::NONE, ErrorCode::number)
}

/// Numbers of the model as the wire has them. What does not fit is as large as possible.
pub(crate) trait OnWire {
    type Number;
    fn on_wire(self) -> Self::Number;
}

impl OnWire for Offset {
    type Number = i64;
    fn on_wire(self) -> i64 {
        i64::try_from(self.0).unwrap_or(i64::MAX)
    }
}

impl OnWire for BrokerId {
    type Number = i32;
    fn on_wire(self) -> i32 {
        i32::from(self.0)
    }
}

impl OnWire for LeaderEpoch {
    type Number = i32;
    fn on_wire(self) -> i32 {
        i32::try_from(self.0).unwrap_or(i32::MAX)
    }
}

impl OnWire for PartitionIndex {
    type Number = i32;
    fn on_wire(self) -> i32 {
        i32::try_from(self.0).unwrap_or(i32::MAX)
    }
}

/// An epoch of a request; -1 stands for none.
pub(crate) fn epoch_of(number: i32) -> Option<LeaderEpoch> {
    u32::try_from(number).ok().map(LeaderEpoch)
}

/// An offset of a request; negative ones stand for none.
pub(crate) fn offset_of(number: i64) -> Option<Offset> {
    u64::try_from(number).ok().map(Offset)
}

/// A time of a request in ms; negative ones are no time.
pub(crate) fn millis_of(number: i32) -> Duration {
    Duration::from_millis(u64::try_from(number).unwrap_or(0))
}

pub(crate) fn broker_of(number: i32) -> Option<BrokerId> {
    u16::try_from(number).ok().map(BrokerId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_is_found_by_its_id() {
        assert_eq!(topic_of(uuid_of(TopicId(77))), Some(TopicId(77)));
        assert_eq!(topic_of(Uuid([1; 16])), None);
    }
}
