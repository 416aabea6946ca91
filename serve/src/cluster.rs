//! The broker state that request handlers need: topic names and IDs, the broker's configuration,
//! and the addresses of all brokers.

use std::net::IpAddr;

use tribunal_core::config::{BrokerConfig, TopicConfig, Variants};
use tribunal_core::controller::Preview;
use tribunal_core::controller::image::MetadataImage;
use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{
    BrokerId, LeaderEpoch, Offset, PartitionIndex, ProcessId, TopicId, TopicPartition,
};
use tribunal_core::internal::ConfigValidator;
use tribunal_core::node::NodeSetup;
use tribunal_core::replica::{Partition, Partitions};
use tribunal_core::security::{Identity, Operation, ResourceKind};
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Timestamp};
use tribunal_wire::Uuid;

use crate::endpoints::Endpoints;
use crate::limits::HostSettings;

/// The cluster as seen by the broker that received a request.
#[derive(Clone, Copy)]
pub(crate) struct ClusterView<'w> {
    pub broker_id: BrokerId,
    pub image: &'w MetadataImage,
    pub config: &'w BrokerConfig,
    setup: &'w NodeSetup,
    pub variants: &'w Variants,
    /// The broker's static configuration and the topic defaults from its configuration file.
    pub file: (&'w BrokerConfig, &'w TopicConfig),
    replicas: &'w Partitions,
    /// The socket settings from the broker's configuration file.
    pub host: &'w HostSettings,
    endpoints: &'w Endpoints,
    /// The local address that the client connected to.
    local_ip: IpAddr,
    /// The client's identity, or `None` if the cluster has no security.
    pub client: Option<&'w Identity>,
    /// The throttle time for the response, in milliseconds.
    pub throttle_ms: i32,
    world: &'w World,
}

/// The maximum time that a broker spends trying to forward a client's request to a controller,
/// regardless of the timeout in the request. If no controller is reachable, the client's call
/// therefore fails after `default.api.timeout.ms`. Source: `BrokerServer` (`retryTimeoutMs`).
pub(crate) const FORWARDING_TIMEOUT: Duration = Duration::from_secs(60);

/// Kafka error codes that only this crate's request handlers return.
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

impl<'w> ClusterView<'w> {
    /// Returns a broker's view of the cluster, or `None` if the broker is down.
    pub fn for_broker(
        broker: BrokerId,
        world: &'w World,
        (endpoints, host): (&'w Endpoints, &'w HostSettings),
        (local_ip, client): (IpAddr, Option<&'w Identity>),
    ) -> Option<Self> {
        let node = world.node(ProcessId::Broker(broker))?;
        let broker_state = node.broker()?;
        let setup = node.setup();
        let (variants, file) = (&setup.variants, (&setup.config, &setup.topic_defaults));
        let (image, config, replicas) =
            (broker_state.image(), broker_state.config(), broker_state.partitions());
        Some(Self {
            broker_id: broker,
            image,
            config,
            setup,
            variants,
            file,
            replicas,
            host,
            endpoints,
            local_ip,
            client,
            throttle_ms: 0,
            world,
        })
    }

    /// Validates a client's settings with all of Kafka's limits, which the simulated controller
    /// relaxes for scenarios.
    pub fn validate_settings<T>(&self, validate: impl FnOnce(&ConfigValidator<'_>) -> T) -> T {
        let setup = self.setup.controller_setup();
        validate(&ConfigValidator::for_application(
            self.image,
            &setup,
            self.world.has_kafka_timing(),
        ))
    }

    /// Returns the time against which the broker checks tokens, which is the real time plus the
    /// broker's clock skew. The simulated clocks are unsuitable, because they can be seconds ahead
    /// of the clock on which a client bases its tokens and its refreshes.
    pub fn token_clock(&self) -> Timestamp {
        let skew = self
            .world
            .wall_time(Some(ProcessId::Broker(self.broker_id)))
            .0
            .saturating_sub(self.world.wall_time(None).0);
        Timestamp(crate::now().0.saturating_add(skew))
    }

    /// Returns the broker's wall-clock time.
    pub fn wall_clock(&self) -> Timestamp {
        self.world.wall_time(Some(ProcessId::Broker(self.broker_id)))
    }

    /// Computes the controller's response without applying any change, for validate-only requests.
    pub fn preview<T>(&self, operation: impl FnOnce(&Preview<'_>) -> T) -> T {
        operation(&Preview { image: self.image, setup: &self.setup.controller_setup() })
    }

    /// Returns a broker's advertised host and port.
    pub fn address(&self, broker: BrokerId) -> (String, i32) {
        let (host, port) = self.endpoints.advertised(broker, self.local_ip);
        (host, i32::from(port))
    }

    pub fn rack(&self, broker: BrokerId) -> Option<String> {
        self.image.broker(broker)?.rack.as_deref().cloned()
    }

    /// Resolves a topic by name or, in newer request versions, by ID. Returns
    /// UNKNOWN_TOPIC_OR_PARTITION or UNKNOWN_TOPIC_ID if the topic does not exist.
    pub fn topic(&self, name: &str, id: Uuid) -> Result<TopicId, ErrorCode> {
        if id == Uuid::default() {
            self.image
                .topic_by_name(name)
                .map(|topic| topic.id)
                .ok_or(ErrorCode::UnknownTopicOrPartition)
        } else {
            topic_from_uuid(id)
                .filter(|topic| self.image.topic(*topic).is_some())
                .ok_or(ErrorCode::UnknownTopicId)
        }
    }

    pub fn partition(&self, name: &str, id: Uuid, index: i32) -> Result<TopicPartition, ErrorCode> {
        self.authorized_partition(Operation::Describe, name, id, index)
    }

    /// Looks up the partition on which a client wants to perform `operation`. If the topic exists,
    /// the simulated broker checks the client's permission. If the topic does not exist, this
    /// method checks the permission itself, so that an unauthorized client cannot learn whether a
    /// topic exists.
    pub fn authorized_partition(
        &self,
        operation: Operation,
        name: &str,
        id: Uuid,
        index: i32,
    ) -> Result<TopicPartition, ErrorCode> {
        let topic = self.topic(name, id);
        if id == Uuid::default() && (topic.is_err() || index < 0) {
            self.authorize(operation, ResourceKind::Topic, name)?;
        }
        let topic = topic?;
        let index = u32::try_from(index).map_err(|_| ErrorCode::UnknownTopicOrPartition)?;
        Ok(TopicPartition::new(topic, PartitionIndex(index)))
    }

    /// Returns the last stable offset of a partition on this broker. The simulated broker includes
    /// the last stable offset in its responses only for consumers that need it.
    pub fn last_stable_offset(&self, partition: TopicPartition) -> Option<Offset> {
        self.replicas.get(partition).map(Partition::last_stable_offset)
    }

    /// Returns the topic's configuration if this broker hosts the partition.
    pub fn topic_config(&self, partition: TopicPartition) -> Option<&TopicConfig> {
        self.replicas.get(partition).map(|replica| replica.log().config())
    }

    /// Returns the replicas on this broker in partition order.
    pub fn replicas(&self) -> impl Iterator<Item = &Partition> {
        self.replicas.iter()
    }

    /// Returns a topic's name, or an empty string if the topic was deleted.
    pub fn name(&self, topic: TopicId) -> String {
        self.image.topic(topic).map(|topic| topic.name.clone()).unwrap_or_default()
    }
}

/// Returns the UUID that clients see for a topic.
pub(crate) fn topic_uuid(topic: TopicId) -> Uuid {
    Uuid(topic.uuid())
}

/// Converts a UUID back into a topic ID, or returns `None` if the UUID is not in the simulator's
/// format.
pub(crate) fn topic_from_uuid(id: Uuid) -> Option<TopicId> {
    let number = id.0.strip_prefix(&TopicId::UUID_PREFIX)?;
    number.try_into().ok().map(|number| TopicId(u32::from_be_bytes(number)))
}

/// Returns Kafka's numeric code for an error, or 0 if there is no error.
pub(crate) fn error_to_wire(error: Option<ErrorCode>) -> i16 {
    error.map_or(code::NONE, ErrorCode::number)
}

/// Converts the simulator's numeric types to their wire types. Values that do not fit saturate at
/// the maximum.
pub(crate) trait ToWire {
    type Number;
    fn to_wire(self) -> Self::Number;
}

impl ToWire for Offset {
    type Number = i64;
    fn to_wire(self) -> i64 {
        i64::try_from(self.0).unwrap_or(i64::MAX)
    }
}

impl ToWire for BrokerId {
    type Number = i32;
    fn to_wire(self) -> i32 {
        i32::from(self.0)
    }
}

impl ToWire for LeaderEpoch {
    type Number = i32;
    fn to_wire(self) -> i32 {
        i32::try_from(self.0).unwrap_or(i32::MAX)
    }
}

impl ToWire for PartitionIndex {
    type Number = i32;
    fn to_wire(self) -> i32 {
        i32::try_from(self.0).unwrap_or(i32::MAX)
    }
}

/// Converts a leader epoch from a request, where -1 means no epoch.
pub(crate) fn epoch_from_wire(number: i32) -> Option<LeaderEpoch> {
    u32::try_from(number).ok().map(LeaderEpoch)
}

/// Converts an offset from a request, or returns `None` if the offset is negative.
pub(crate) fn offset_from_wire(number: i64) -> Option<Offset> {
    u64::try_from(number).ok().map(Offset)
}

/// Converts a duration in milliseconds from a request. Negative values become zero.
pub(crate) fn duration_from_wire(number: i32) -> Duration {
    Duration::from_millis(u64::try_from(number).unwrap_or(0))
}

pub(crate) fn broker_from_wire(number: i32) -> Option<BrokerId> {
    u16::try_from(number).ok().map(BrokerId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_uuid_round_trips() {
        assert_eq!(topic_from_uuid(topic_uuid(TopicId(77))), Some(TopicId(77)));
        assert_eq!(topic_from_uuid(Uuid([1; 16])), None);
    }
}
