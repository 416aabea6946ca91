//! The admin client, which manages topics, groups and configurations.

mod client;

use std::collections::HashMap;
use std::time::Duration;

pub use client::AdminClient;
use tribunal::ids::BrokerId;
use tribunal::protocol::ConfigResource as Resource;
use tribunal::service::client::with_broker;

use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::util::Timeout;

/// The result of an operation on one topic.
pub type TopicResult = Result<String, (String, RDKafkaErrorCode)>;
/// The result of an operation on one group.
pub type GroupResult = Result<String, (String, RDKafkaErrorCode)>;
/// The result of describing one resource's configuration.
pub type ConfigResourceResult = Result<ConfigResource, RDKafkaErrorCode>;
/// The result of changing one resource's configuration.
pub type AlterConfigsResult =
    Result<OwnedResourceSpecifier, (OwnedResourceSpecifier, RDKafkaErrorCode)>;
/// The replicas of each partition, with the preferred leader listed first.
pub type PartitionAssignment<'a> = &'a [&'a [i32]];

/// The options of an admin operation.
#[derive(Clone, Copy, Debug, Default)]
pub struct AdminOptions {
    request_timeout: Option<Timeout>,
    operation_timeout: Option<Timeout>,
    validate_only: bool,
}

impl AdminOptions {
    /// Creates options with the default timeouts.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets how long the client waits for the result. The default is 60 seconds, which is also the
    /// longest simulated wait.
    #[must_use]
    pub fn request_timeout<T: Into<Timeout>>(self, timeout: Option<T>) -> Self {
        Self { request_timeout: timeout.map(Into::into), ..self }
    }

    /// Sets how long the controller may take to complete the operation.
    #[must_use]
    pub fn operation_timeout<T: Into<Timeout>>(self, timeout: Option<T>) -> Self {
        Self { operation_timeout: timeout.map(Into::into), ..self }
    }

    /// Sets whether the cluster only validates the creation of topics or partitions, or a
    /// configuration change.
    #[must_use]
    pub fn validate_only(self, validate_only: bool) -> Self {
        Self { validate_only, ..self }
    }

    /// Selects the broker that receives the request. The simulation ignores this option and always
    /// picks a suitable broker.
    #[must_use]
    pub fn broker_id<T: Into<Option<i32>>>(self, _: T) -> Self {
        self
    }

    fn simulated_timeout(self) -> tribunal::Duration {
        let timeout = self.operation_timeout.and_then(Timeout::to_simulated);
        timeout.unwrap_or(tribunal::Duration::from_secs(60))
    }
}

/// A new topic's replication factor or explicit replica assignment.
#[derive(Clone, Copy, Debug)]
pub enum TopicReplication<'a> {
    /// A replication factor, where -1 selects the broker's default.
    Fixed(i32),
    /// An explicit list of replicas for each partition.
    Variable(PartitionAssignment<'a>),
}

/// The specification of a topic to create.
#[derive(Clone, Debug)]
pub struct NewTopic<'a> {
    /// The topic name.
    pub name: &'a str,
    /// The number of partitions.
    pub num_partitions: i32,
    /// The replication factor or replica assignment.
    pub replication: TopicReplication<'a>,
    /// The topic-level configuration overrides.
    pub config: Vec<(&'a str, &'a str)>,
}

impl<'a> NewTopic<'a> {
    /// Creates a topic specification that uses the broker's default configuration.
    #[must_use]
    pub fn new(name: &'a str, num_partitions: i32, replication: TopicReplication<'a>) -> Self {
        Self { name, num_partitions, replication, config: Vec::new() }
    }

    /// Sets a topic-level configuration key.
    #[must_use]
    pub fn set(mut self, key: &'a str, value: &'a str) -> Self {
        self.config.push((key, value));
        self
    }

    fn to_simulated(&self) -> KafkaResult<tribunal::protocol::NewTopic> {
        let Self { name, num_partitions, replication, .. } = *self;
        // The simulated request has no value for "the broker's default".
        let defaults = with_broker(|node| {
            node.broker().map(|broker| {
                (broker.config().num_partitions, broker.config().default_replication_factor)
            })
        });
        let (default_partitions, default_replicas) = defaults.unwrap_or((1, 1));
        let invalid = |reason: String| Err(KafkaError::AdminOpCreation(reason));
        let (replication_factor, assignment) = match replication {
            TopicReplication::Fixed(-1) => {
                (u16::try_from(default_replicas).unwrap_or(u16::MAX), Vec::new())
            }
            TopicReplication::Fixed(count @ 0..=10_000) => {
                (u16::try_from(count).unwrap_or(u16::MAX), Vec::new())
            }
            TopicReplication::Fixed(_) => {
                return invalid("the replication factor must be between -1 and 10000".to_owned());
            }
            TopicReplication::Variable(brokers)
                if usize::try_from(num_partitions) != Ok(brokers.len()) =>
            {
                return invalid(format!(
                    "replication configuration for topic '{name}' assigns {} partition(s), which \
                     does not match the specified number of partitions ({num_partitions})",
                    brokers.len()
                ));
            }
            TopicReplication::Variable(brokers) => (0, to_broker_ids(brokers)),
        };
        if !(-1..=100_000).contains(&num_partitions) {
            return invalid("the number of partitions must be between -1 and 100000".to_owned());
        }
        Ok(tribunal::protocol::NewTopic {
            name: name.to_owned(),
            partitions: u32::try_from(num_partitions).unwrap_or(default_partitions),
            replication_factor,
            assignment,
            config: self
                .config
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
                .collect(),
        })
    }
}

fn to_broker_ids(brokers: PartitionAssignment<'_>) -> Vec<Vec<BrokerId>> {
    let ids = |brokers: &&[i32]| {
        brokers
            .iter()
            .map(|broker| u16::try_from(*broker).map_or(BrokerId::INVALID, BrokerId))
            .collect()
    };
    brokers.iter().map(ids).collect()
}

/// The specification of partitions to add to a topic.
#[derive(Clone, Debug)]
pub struct NewPartitions<'a> {
    /// The topic name.
    pub topic_name: &'a str,
    /// The total number of partitions after the change.
    pub new_partition_count: usize,
    /// The replicas of each new partition.
    pub assignment: Option<PartitionAssignment<'a>>,
}

impl<'a> NewPartitions<'a> {
    /// Creates a specification that lets the controller assign the replicas.
    #[must_use]
    pub fn new(topic_name: &'a str, new_partition_count: usize) -> Self {
        Self { topic_name, new_partition_count, assignment: None }
    }

    /// Assigns the replicas of the new partitions explicitly.
    #[must_use]
    pub fn assign(self, assignment: PartitionAssignment<'a>) -> Self {
        Self { assignment: Some(assignment), ..self }
    }

    fn to_simulated(&self) -> KafkaResult<tribunal::protocol::MorePartitions> {
        let Self { topic_name, new_partition_count: count, assignment } = *self;
        let assignment = assignment.map(to_broker_ids).unwrap_or_default();
        if assignment.len() > count {
            return Err(KafkaError::AdminOpCreation(format!(
                "partition assignment for topic '{topic_name}' assigns {} partition(s), which is \
                 more than the requested total number of partitions ({count})",
                assignment.len()
            )));
        }
        Ok(tribunal::protocol::MorePartitions {
            topic: topic_name.to_owned(),
            count: u32::try_from(count).unwrap_or(u32::MAX),
            assignment,
        })
    }
}

/// Identifies the resource that a configuration belongs to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum ResourceSpecifier<'a> {
    Topic(&'a str),
    Group(&'a str),
    Broker(i32),
}

/// An owned [`ResourceSpecifier`], as returned in results.
#[derive(Clone, Debug, Eq, PartialEq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum OwnedResourceSpecifier {
    Topic(String),
    Group(String),
    Broker(i32),
}

impl ResourceSpecifier<'_> {
    fn owned(self) -> OwnedResourceSpecifier {
        match self {
            Self::Topic(topic) => OwnedResourceSpecifier::Topic(topic.to_owned()),
            Self::Group(group) => OwnedResourceSpecifier::Group(group.to_owned()),
            Self::Broker(broker) => OwnedResourceSpecifier::Broker(broker),
        }
    }

    fn to_simulated(self) -> Resource {
        match self {
            Self::Topic(topic) => Resource::Topic(topic.to_owned()),
            Self::Group(group) => Resource::Group(std::sync::Arc::new(group.to_owned())),
            Self::Broker(broker) => {
                Resource::Broker(u16::try_from(broker).map_or(BrokerId::INVALID, BrokerId))
            }
        }
    }
}

/// The source of a configuration value.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum ConfigSource {
    Unknown,
    DynamicTopic,
    DynamicBroker,
    DynamicDefaultBroker,
    StaticBroker,
    Default,
}

/// A configuration key with its value.
#[derive(Clone, Debug, Eq, PartialEq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub struct ConfigEntry {
    pub name: String,
    pub value: Option<String>,
    pub source: ConfigSource,
    pub is_read_only: bool,
    pub is_default: bool,
    pub is_sensitive: bool,
}

/// The configuration of one resource.
#[derive(Clone, Debug)]
pub struct ConfigResource {
    /// The resource that the configuration belongs to.
    pub specifier: OwnedResourceSpecifier,
    /// The configuration entries.
    pub entries: Vec<ConfigEntry>,
}

impl ConfigResource {
    /// Returns the entries indexed by name.
    #[must_use]
    pub fn entry_map(&self) -> HashMap<&str, &ConfigEntry> {
        self.entries.iter().map(|entry| (entry.name.as_str(), entry)).collect()
    }

    /// Returns the entry with the given name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&ConfigEntry> {
        self.entries.iter().find(|entry| entry.name == name)
    }
}

/// The new configuration of a resource. As in Kafka's AlterConfigs, keys that are not listed revert
/// to their defaults.
#[derive(Clone, Debug)]
pub struct AlterConfig<'a> {
    /// The resource to change.
    pub specifier: ResourceSpecifier<'a>,
    /// The new values, by key.
    pub entries: HashMap<&'a str, &'a str>,
}

impl<'a> AlterConfig<'a> {
    /// Creates an empty configuration change for a resource.
    #[must_use]
    pub fn new(specifier: ResourceSpecifier<'a>) -> Self {
        Self { specifier, entries: HashMap::new() }
    }

    /// Sets a configuration key to a new value.
    #[must_use]
    pub fn set(mut self, key: &'a str, value: &'a str) -> Self {
        self.entries.insert(key, value);
        self
    }
}

impl From<Duration> for AdminOptions {
    fn from(timeout: Duration) -> Self {
        Self::new().operation_timeout(Some(timeout))
    }
}
