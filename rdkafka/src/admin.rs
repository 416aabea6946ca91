//! The admin client, which manages topics, groups and configurations.

use std::collections::HashMap;
use std::time::Duration;

use tribunal::context::{ClientCall, ClientReply, Command, GroupOrder};
use tribunal::ids::BrokerId;
use tribunal::protocol::{
    ConfigChange, ConfigResource as Resource, ConfigSource as Source, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteRecordsRequest, DeleteTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest, MorePartitions, Request,
    Response,
};
use tribunal::service::client::KafkaClient;

use crate::client::{Client, ClientContext, DefaultClientContext, index, raw};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::topic_partition_list::{Offset, TopicPartitionList};
use crate::util::Timeout;

/// The result of an operation on one topic.
pub type TopicResult = Result<String, (String, RDKafkaErrorCode)>;
/// The result of an operation on one group.
pub type GroupResult = Result<String, (String, RDKafkaErrorCode)>;
/// The result of describing one resource's configuration.
pub type ConfigResourceResult = Result<ConfigResource, RDKafkaErrorCode>;
/// The result of changing one resource's configuration.
pub type AlterConfigsResult = Result<OwnedResourceSpecifier, (OwnedResourceSpecifier, RDKafkaErrorCode)>;
/// The replicas of each partition, with the preferred leader listed first.
pub type PartitionAssignment<'a> = &'a [&'a [i32]];

/// The timeouts for an admin operation.
#[derive(Clone, Copy, Debug, Default)]
pub struct AdminOptions {
    operation_timeout: Option<Timeout>,
}

impl AdminOptions {
    /// Creates options with the default timeouts.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets how long the client waits for a broker's response. The simulation ignores this timeout.
    #[must_use]
    pub fn request_timeout<T: Into<Timeout>>(self, _: Option<T>) -> Self {
        self
    }

    /// Sets how long the controller may take to complete the operation.
    #[must_use]
    pub fn operation_timeout<T: Into<Timeout>>(self, timeout: Option<T>) -> Self {
        Self { operation_timeout: timeout.map(Into::into) }
    }

    fn simulated(self) -> tribunal::Duration {
        let timeout = self.operation_timeout.and_then(Timeout::simulated);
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

    fn simulated(&self) -> tribunal::protocol::NewTopic {
        let (replication_factor, assignment) = match self.replication {
            TopicReplication::Fixed(count) => (u16::try_from(count).unwrap_or(1), Vec::new()),
            TopicReplication::Variable(brokers) => (0, assigned(brokers)),
        };
        tribunal::protocol::NewTopic {
            name: self.name.to_owned(),
            partitions: u32::try_from(self.num_partitions).unwrap_or(1),
            replication_factor,
            assignment,
            config: self.config.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
        }
    }
}

fn assigned(brokers: PartitionAssignment<'_>) -> Vec<Vec<BrokerId>> {
    let ids = |brokers: &&[i32]| brokers.iter().map(|broker| BrokerId(u16::try_from(*broker).unwrap_or(0))).collect();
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

    fn simulated(self) -> Resource {
        match self {
            Self::Topic(topic) => Resource::Topic(topic.to_owned()),
            Self::Group(group) => Resource::Group(std::sync::Arc::new(group.to_owned())),
            Self::Broker(broker) => Resource::Broker(BrokerId(u16::try_from(broker).unwrap_or(0))),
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

/// A configuration change. Keys that are not listed keep their current values.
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

/// A client for administering the cluster.
#[derive(Debug)]
pub struct AdminClient<C: ClientContext> {
    client: Client<C>,
}

impl FromClientConfig for AdminClient<DefaultClientContext> {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultClientContext)
    }
}

impl<C: ClientContext> FromClientConfigAndContext<C> for AdminClient<C> {
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        config.check()?;
        Ok(Self { client: Client::new(config, context, KafkaClient::admin(config.client_id()))? })
    }
}

#[allow(clippy::missing_errors_doc, reason = "every method fails if no broker responds in time")]
impl<C: ClientContext> AdminClient<C> {
    /// Returns the underlying client.
    #[must_use]
    pub fn inner(&self) -> &Client<C> {
        &self.client
    }

    /// Executes an admin command and returns its responses, even if part of the command failed.
    fn order(&self, command: Command) -> impl Future<Output = KafkaResult<Vec<Response>>> + Send + use<C> {
        let reply = self.client.kafka.call(ClientCall::Administer(Box::new(command)));
        async move {
            match reply.await {
                ClientReply::Answered(Some(code), responses) if responses.is_empty() => {
                    Err(KafkaError::AdminOp(RDKafkaErrorCode::of(code)))
                }
                ClientReply::Answered(_, responses) => Ok(responses),
                other => unreachable!("unexpected reply to an admin command: {other:?}"),
            }
        }
    }

    /// Creates topics.
    pub fn create_topics<'a, I: IntoIterator<Item = &'a NewTopic<'a>>>(
        &self,
        topics: I,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<TopicResult>>> + Send + use<C, I> {
        let topics: Vec<_> = topics.into_iter().map(NewTopic::simulated).collect();
        let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        let created = self.order(Command::CreateTopics(CreateTopicsRequest { topics, timeout: opts.simulated() }));
        async move {
            let mut errors = Vec::new();
            // A topic that failed with a retriable error appears in several responses.
            for response in created.await? {
                let Response::CreateTopics(response) = response else { continue };
                errors.extend(response.topics.into_iter().map(|topic| (topic.name, topic.result.err())));
            }
            Ok(results(names, &errors))
        }
    }

    /// Deletes topics.
    pub fn delete_topics(
        &self,
        topic_names: &[&str],
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<TopicResult>>> + Send + use<C> {
        let topics: Vec<String> = topic_names.iter().map(|topic| (*topic).to_owned()).collect();
        let names = topics.clone();
        let deleted = self.order(Command::Ask(Request::DeleteTopics(DeleteTopicsRequest { topics, timeout: opts.simulated() })));
        async move {
            let errors = deleted.await?.into_iter().filter_map(|response| match response {
                Response::DeleteTopics(response) => Some(response.0.items),
                _ => None,
            });
            Ok(results(names, &errors.flatten().collect::<Vec<_>>()))
        }
    }

    /// Adds partitions to topics.
    pub fn create_partitions<'a, I: IntoIterator<Item = &'a NewPartitions<'a>>>(
        &self,
        partitions: I,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<TopicResult>>> + Send + use<C, I> {
        let more = |new: &NewPartitions<'_>| MorePartitions {
            topic: new.topic_name.to_owned(),
            count: u32::try_from(new.new_partition_count).unwrap_or(u32::MAX),
            assignment: new.assignment.map(assigned).unwrap_or_default(),
        };
        let topics: Vec<_> = partitions.into_iter().map(more).collect();
        let names: Vec<String> = topics.iter().map(|more| more.topic.clone()).collect();
        let request = CreatePartitionsRequest { topics, timeout: opts.simulated() };
        let created = self.order(Command::Ask(Request::CreatePartitions(request)));
        async move {
            let errors = created.await?.into_iter().filter_map(|response| match response {
                Response::CreatePartitions(response) => Some(response.0.items),
                _ => None,
            });
            Ok(results(names, &errors.flatten().collect::<Vec<_>>()))
        }
    }

    /// Deletes groups.
    pub fn delete_groups(
        &self,
        group_names: &[&str],
        _: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<GroupResult>>> + Send + use<C> {
        let names: Vec<String> = group_names.iter().map(|group| (*group).to_owned()).collect();
        let orders: Vec<_> =
            names.iter().map(|group| self.order(Command::Group(GroupOrder::Delete(std::sync::Arc::new(group.clone()))))).collect();
        async move {
            let mut errors = Vec::new();
            for order in orders {
                for response in order.await? {
                    let Response::DeleteGroups(response) = response else { continue };
                    errors.extend(response.groups.into_iter().map(|(group, code)| (group.to_string(), code)));
                }
            }
            Ok(results(names, &errors))
        }
    }

    /// Deletes the records before the given offsets, and returns the new log start offsets.
    pub fn delete_records(
        &self,
        offsets: &TopicPartitionList,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<TopicPartitionList>> + Send + use<C> {
        let before = offsets.elements().into_iter().map(|place| {
            let offset = match place.offset() {
                Offset::Offset(offset) => u64::try_from(offset).ok().map(tribunal::Offset),
                _ => None,
            };
            (crate::topic_partition_list::named(place.topic(), place.partition()), offset)
        });
        let request = DeleteRecordsRequest { partitions: before.collect(), timeout: opts.simulated() };
        let deleted = self.order(Command::Ask(Request::DeleteRecords(request)));
        async move {
            let mut list = TopicPartitionList::new();
            for response in deleted.await? {
                let Response::DeleteRecords(response) = response else { continue };
                for (named, result) in response.partitions {
                    let offset = result.map_or(Offset::Invalid, |offset| Offset::Offset(raw(offset)));
                    list.add_partition_offset(&named.topic, index(named.partition), offset)?;
                }
            }
            Ok(list)
        }
    }

    /// Returns the configurations of topics, groups or brokers.
    pub fn describe_configs<'a, I: IntoIterator<Item = &'a ResourceSpecifier<'a>>>(
        &self,
        configs: I,
        _: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<ConfigResourceResult>>> + Send + use<C, I> {
        let describe = |specifier: &ResourceSpecifier<'_>| {
            let request = DescribeConfigsRequest { resource: specifier.simulated() };
            (specifier.owned(), self.order(Command::Ask(Request::DescribeConfigs(request))))
        };
        let orders: Vec<_> = configs.into_iter().map(describe).collect();
        async move {
            let mut all = Vec::new();
            for (specifier, order) in orders {
                for response in order.await? {
                    let Response::DescribeConfigs(response) = response else { continue };
                    let described = response.result.map_err(RDKafkaErrorCode::of);
                    let entries = described.map(|keys| keys.into_iter().map(entry).collect());
                    all.push(entries.map(|entries| ConfigResource { specifier: specifier.clone(), entries }));
                }
            }
            Ok(all)
        }
    }

    /// Changes the configurations of topics, groups or brokers.
    pub fn alter_configs<'a, I: IntoIterator<Item = &'a AlterConfig<'a>>>(
        &self,
        configs: I,
        _: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<AlterConfigsResult>>> + Send + use<C, I> {
        let alter = |config: &AlterConfig<'_>| {
            let mut entries: Vec<_> = config.entries.iter().collect();
            entries.sort();
            let change = |(key, value): (&&str, &&str)| ConfigChange {
                resource: config.specifier.simulated(),
                key: (*key).to_owned(),
                value: Some((*value).to_owned()),
            };
            let request = IncrementalAlterConfigsRequest { changes: entries.into_iter().map(change).collect() };
            (config.specifier.owned(), self.order(Command::Ask(Request::IncrementalAlterConfigs(request))))
        };
        let orders: Vec<_> = configs.into_iter().map(alter).collect();
        async move {
            let mut all = Vec::new();
            for (specifier, order) in orders {
                let error = order.await?.into_iter().find_map(|response| match response {
                    Response::IncrementalAlterConfigs(response) => response.0.first_error(),
                    _ => None,
                });
                all.push(error.map_or(Ok(specifier.clone()), |code| Err((specifier, RDKafkaErrorCode::of(code)))));
            }
            Ok(all)
        }
    }
}

/// Returns the most recent result for each topic or group in `names`.
fn results(names: Vec<String>, errors: &[(String, Option<tribunal::error::ErrorCode>)]) -> Vec<TopicResult> {
    let result = |name: String| match errors.iter().rfind(|(other, _)| *other == name) {
        Some((_, Some(code))) => Err((name, RDKafkaErrorCode::of(*code))),
        _ => Ok(name),
    };
    names.into_iter().map(result).collect()
}

fn entry(key: tribunal::protocol::DescribedConfig) -> ConfigEntry {
    let source = match key.source {
        Source::Topic | Source::Group => ConfigSource::DynamicTopic,
        Source::DynamicBroker => ConfigSource::DynamicBroker,
        Source::DynamicDefault => ConfigSource::DynamicDefaultBroker,
        Source::Static => ConfigSource::StaticBroker,
        Source::Default => ConfigSource::Default,
    };
    ConfigEntry {
        name: key.key,
        value: Some(key.value),
        source,
        is_read_only: false,
        is_default: source == ConfigSource::Default,
        is_sensitive: false,
    }
}

impl From<Duration> for AdminOptions {
    fn from(timeout: Duration) -> Self {
        Self::new().operation_timeout(Some(timeout))
    }
}
