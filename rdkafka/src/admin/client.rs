//! Translates admin operations into commands for a simulated admin client.

use std::sync::Arc;
use std::time::Duration;

use tribunal::config::{Owner, known};
use tribunal::context::{ClientCall, ClientReply, Command, GroupAdminCommand};
use tribunal::controller::Preview;
use tribunal::protocol::{
    ConfigChange, ConfigResource as Resource, ConfigSource as Source, CreatePartitionsRequest,
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
    DescribedConfig, IncrementalAlterConfigsRequest, MetadataRequest, Request, Response,
};
use tribunal::service::client::{config_error, new_topic_error, with_broker};

use super::{
    AdminOptions, AlterConfig, AlterConfigsResult, ConfigEntry, ConfigResource,
    ConfigResourceResult, ConfigSource, GroupResult, NewPartitions, NewTopic,
    OwnedResourceSpecifier, ResourceSpecifier, TopicResult,
};
use crate::client::{Client, ClientContext, DefaultClientContext, Link, raw};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext, Role};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::metadata::Metadata;
use crate::topic_partition_list::{Offset, TopicPartitionList, named_partition};
use crate::util::{Deadline, Timeout};

/// The default request timeout, which is the default of `socket.timeout.ms`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const TIMED_OUT: KafkaError = KafkaError::AdminOp(RDKafkaErrorCode::OperationTimedOut);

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
        let link = Link::open(&config.parse()?, Role::Admin)?;
        Ok(Self { client: Client::new(Arc::new(link), None, context) })
    }
}

/// One operation of an admin client, which may consist of several commands.
struct Operation {
    link: Arc<Link>,
    deadline: Deadline,
    validate_only: bool,
}

impl Operation {
    /// Starts a command. The future returns the command's responses, even if part of the command
    /// failed.
    fn submit(
        &self,
        command: Command,
    ) -> impl Future<Output = KafkaResult<Vec<Response>>> + Send + use<> {
        let deadline = self.deadline;
        let is_sent = !self.link.has_no_brokers && !deadline.has_passed();
        let reply =
            is_sent.then(|| self.link.kafka.call(ClientCall::Administer(Box::new(command))));
        async move {
            let timeout = Duration::from_micros(deadline.remaining().unwrap_or_default().0);
            let Some(reply) = reply else {
                tokio::time::sleep(timeout).await;
                return Err(TIMED_OUT);
            };
            match tokio::time::timeout(timeout, reply).await.map_err(|_| TIMED_OUT)? {
                ClientReply::Answered(Some(_), responses) if responses.is_empty() => Err(TIMED_OUT),
                ClientReply::Answered(_, responses) => Ok(responses),
                other => unreachable!("unexpected reply to an admin command: {other:?}"),
            }
        }
    }

    /// Returns an error if the operation has timed out, which matters only if the operation has no
    /// commands.
    fn check_deadline(&self) -> KafkaResult<()> {
        if self.deadline.has_passed() { Err(TIMED_OUT) } else { Ok(()) }
    }

    fn describe(
        &self,
        resource: Resource,
    ) -> impl Future<Output = KafkaResult<Result<Vec<DescribedConfig>, RDKafkaErrorCode>>> + Send + use<>
    {
        let described = self
            .submit(Command::Ask(Request::DescribeConfigs(DescribeConfigsRequest { resource })));
        async move {
            match described.await?.pop() {
                Some(Response::DescribeConfigs(response)) => {
                    Ok(response.result.map_err(RDKafkaErrorCode::from_simulated))
                }
                _ => Err(TIMED_OUT),
            }
        }
    }

    /// Replaces the dynamic configuration of a resource, and returns the error if that fails.
    async fn replace_config(
        &self,
        resource: Resource,
        entries: Vec<(String, String)>,
    ) -> KafkaResult<Option<RDKafkaErrorCode>> {
        let current = match self.describe(resource.clone()).await? {
            Ok(current) => current,
            Err(code) => return Ok(Some(code)),
        };
        let is_dropped = |config: &DescribedConfig| {
            matches!(config.source, Source::Topic | Source::Group | Source::DynamicBroker)
                && entries.iter().all(|(key, _)| *key != config.key)
        };
        let mut changes: Vec<_> =
            current.into_iter().filter(is_dropped).map(|config| (config.key, None)).collect();
        changes.extend(entries.into_iter().map(|(key, value)| (key, Some(value))));
        let values: Vec<_> =
            changes.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect();
        if let Some(code) = config_error(&resource, &values) {
            return Ok(Some(RDKafkaErrorCode::from_simulated(code)));
        }
        let changes = changes.into_iter().map(|(key, value)| ConfigChange {
            resource: resource.clone(),
            key,
            value,
        });
        let request = IncrementalAlterConfigsRequest { changes: changes.collect() };
        let altered = if self.validate_only {
            preview(|preview| preview.alter_configs(&request))?
        } else {
            match self.submit(Command::Ask(Request::IncrementalAlterConfigs(request))).await?.pop()
            {
                Some(Response::IncrementalAlterConfigs(response)) => response.0,
                _ => return Err(TIMED_OUT),
            }
        };
        Ok(altered.first_error().map(RDKafkaErrorCode::from_simulated))
    }
}

/// Computes the controller's response to a request with `validate_only`.
fn preview<T>(validate: impl FnOnce(&Preview<'_>) -> T) -> KafkaResult<T> {
    with_broker(|node| {
        Some(validate(&Preview {
            image: node.broker()?.image(),
            setup: &node.setup().controller_setup(),
        }))
    })
    .ok_or(TIMED_OUT)
}

impl<C: ClientContext> AdminClient<C> {
    /// Returns the underlying client.
    #[must_use]
    pub fn inner(&self) -> &Client<C> {
        &self.client
    }

    fn begin(&self, options: &AdminOptions) -> Operation {
        let timeout = if let Some(Timeout::After(timeout)) = options.request_timeout {
            timeout
        } else {
            REQUEST_TIMEOUT
        };
        let timeout = tribunal::Duration::from_millis(
            u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX).min(3_600_000),
        );
        let link = Arc::clone(&self.client.native_client().link);
        Operation {
            link,
            deadline: Deadline::after(Some(timeout)),
            validate_only: options.validate_only,
        }
    }

    /// Creates topics.
    pub fn create_topics<'a, I: IntoIterator<Item = &'a NewTopic<'a>>>(
        &self,
        topics: I,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<TopicResult>>> + Send + use<C, I> {
        let topics: KafkaResult<Vec<_>> = topics.into_iter().map(NewTopic::to_simulated).collect();
        let mut names = Vec::new();
        let mut errors = Vec::new();
        let request = topics.map(|mut topics| {
            names.extend(topics.iter().map(|topic| topic.name.clone()));
            topics.retain(|topic| {
                let error = new_topic_error(topic);
                errors.push((topic.name.clone(), error));
                error.is_none()
            });
            CreateTopicsRequest { topics, timeout: opts.simulated_timeout() }
        });
        let command =
            request.clone().ok().filter(|_| !opts.validate_only).map(Command::CreateTopics);
        let created = command.map(|command| self.begin(opts).submit(command));
        async move {
            let request = request?;
            let created = match created {
                // A topic that failed with a retriable error appears in several responses.
                Some(created) => (created.await?.into_iter())
                    .flat_map(|response| {
                        if let Response::CreateTopics(response) = response {
                            response.topics
                        } else {
                            Vec::new()
                        }
                    })
                    .collect(),
                None => preview(|preview| preview.create_topics(&request))?,
            };
            errors.extend(created.into_iter().map(|topic| (topic.name, topic.result.err())));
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
        let request = DeleteTopicsRequest { topics, timeout: opts.simulated_timeout() };
        let deleted = self.begin(opts).submit(Command::Ask(Request::DeleteTopics(request)));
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
        let topics: KafkaResult<Vec<_>> =
            partitions.into_iter().map(NewPartitions::to_simulated).collect();
        let request = topics
            .map(|topics| CreatePartitionsRequest { topics, timeout: opts.simulated_timeout() });
        let sent = request.clone().ok().filter(|_| !opts.validate_only);
        let created = sent.map(|request| {
            self.begin(opts).submit(Command::Ask(Request::CreatePartitions(request)))
        });
        async move {
            let request = request?;
            let errors: Vec<_> = match created {
                Some(created) => (created.await?.into_iter())
                    .flat_map(|response| {
                        if let Response::CreatePartitions(response) = response {
                            response.0.items
                        } else {
                            Vec::new()
                        }
                    })
                    .collect(),
                None => preview(|preview| preview.create_partitions(&request))?.items,
            };
            Ok(results(
                request.topics.into_iter().map(|new_partitions| new_partitions.topic).collect(),
                &errors,
            ))
        }
    }

    /// Deletes groups.
    pub fn delete_groups(
        &self,
        group_names: &[&str],
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<GroupResult>>> + Send + use<C> {
        let (operation, names) = (
            self.begin(opts),
            group_names.iter().map(|group| (*group).to_owned()).collect::<Vec<_>>(),
        );
        let futures: Vec<_> = names
            .iter()
            .map(|group| {
                operation.submit(Command::Group(GroupAdminCommand::Delete(Arc::new(group.clone()))))
            })
            .collect();
        async move {
            let mut errors = Vec::new();
            for future in futures {
                for response in future.await? {
                    let Response::DeleteGroups(response) = response else { continue };
                    errors.extend(
                        response.groups.into_iter().map(|(group, code)| (group.to_string(), code)),
                    );
                }
            }
            Ok(results(names, &errors))
        }
    }

    /// Deletes the records before the given offsets. The result holds the new log start offset or
    /// an error for each partition.
    pub fn delete_records(
        &self,
        offsets: &TopicPartitionList,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<TopicPartitionList>> + Send + use<C> {
        let (operation, list, timeout) =
            (self.begin(opts), offsets.clone(), opts.simulated_timeout());
        let metadata = operation.submit(Command::Ask(Request::Metadata(MetadataRequest {
            all: true,
            ..MetadataRequest::default()
        })));
        async move {
            let metadata = Metadata::from_responses(&metadata.await?).unwrap_or_default();
            let mut partitions = Vec::new();
            for mut element in list.elements() {
                let topic = metadata.topics().iter().find(|topic| topic.name() == element.topic());
                if topic.is_some_and(|topic| {
                    topic.partitions().iter().any(|candidate| candidate.id() == element.partition())
                }) {
                    let offset = if let Offset::Offset(offset) = element.offset() {
                        u64::try_from(offset).ok()
                    } else {
                        None
                    };
                    partitions.push((
                        named_partition(element.topic(), element.partition()),
                        offset.map(tribunal::Offset),
                    ));
                }
                element.set_error(Some(RDKafkaErrorCode::UnknownPartition));
            }
            if partitions.is_empty() {
                return Err(KafkaError::AdminOp(RDKafkaErrorCode::NoEnt));
            }
            for response in operation
                .submit(Command::Ask(Request::DeleteRecords(DeleteRecordsRequest {
                    partitions,
                    timeout,
                })))
                .await?
            {
                let Response::DeleteRecords(response) = response else { continue };
                for (partition, result) in response.partitions {
                    let Some(mut element) = list.find_partition(
                        &partition.topic,
                        crate::client::index(partition.partition),
                    ) else {
                        continue;
                    };
                    element.set_offset(
                        result.map_or(Offset::End, |offset| Offset::Offset(raw(offset))),
                    )?;
                    element.set_error(result.err().map(RDKafkaErrorCode::from_simulated));
                }
            }
            Ok(list)
        }
    }

    /// Returns the configurations of topics, groups or brokers.
    pub fn describe_configs<'a, I: IntoIterator<Item = &'a ResourceSpecifier<'a>>>(
        &self,
        configs: I,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<ConfigResourceResult>>> + Send + use<C, I> {
        let operation = self.begin(opts);
        let futures: Vec<_> = configs
            .into_iter()
            .map(|specifier| (specifier.owned(), operation.describe(specifier.to_simulated())))
            .collect();
        async move {
            operation.check_deadline()?;
            let mut outcomes = Vec::new();
            for (specifier, described) in futures {
                let entries = described.await?.map(|keys| entries(keys, &specifier));
                outcomes.push(entries.map(|entries| ConfigResource { specifier, entries }));
            }
            Ok(outcomes)
        }
    }

    /// Replaces the configurations of topics, groups or brokers.
    pub fn alter_configs<'a, I: IntoIterator<Item = &'a AlterConfig<'a>>>(
        &self,
        configs: I,
        opts: &AdminOptions,
    ) -> impl Future<Output = KafkaResult<Vec<AlterConfigsResult>>> + Send + use<C, I> {
        let to_owned = |config: &AlterConfig<'_>| {
            let mut entries: Vec<_> = config
                .entries
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
                .collect();
            entries.sort();
            (config.specifier.owned(), config.specifier.to_simulated(), entries)
        };
        let (operation, configs) =
            (self.begin(opts), configs.into_iter().map(to_owned).collect::<Vec<_>>());
        async move {
            operation.check_deadline()?;
            let mut outcomes = Vec::new();
            for (specifier, resource, entries) in configs {
                let error = operation.replace_config(resource, entries).await?;
                outcomes.push(error.map_or(Ok(specifier.clone()), |code| Err((specifier, code))));
            }
            Ok(outcomes)
        }
    }
}

/// Returns the most recent result for each topic or group in `names`.
fn results(
    names: Vec<String>,
    errors: &[(String, Option<tribunal::error::ErrorCode>)],
) -> Vec<TopicResult> {
    let result = |name: String| match errors.iter().rfind(|(other, _)| *other == name) {
        Some((_, Some(code))) => Err((name, RDKafkaErrorCode::from_simulated(*code))),
        _ => Ok(name),
    };
    names.into_iter().map(result).collect()
}

/// Converts a broker's description of a resource, and adds the defaults of the keys that have no
/// effect in the simulation.
fn entries(mut keys: Vec<DescribedConfig>, specifier: &OwnedResourceSpecifier) -> Vec<ConfigEntry> {
    let owner = match specifier {
        OwnedResourceSpecifier::Broker(_) => Some(Owner::Broker),
        OwnedResourceSpecifier::Topic(_) => Some(Owner::Topic),
        OwnedResourceSpecifier::Group(_) => None,
    };
    let mut unmodeled: Vec<_> = owner
        .into_iter()
        .flat_map(known::rows)
        .filter(|row| row.is_defined() && !row.is_internal)
        .collect();
    unmodeled.retain(|row| keys.iter().all(|key| key.key != row.name));
    let without_value: Vec<_> =
        unmodeled.iter().filter(|row| row.default == "null").map(|row| row.name).collect();
    let default = |row: &known::Row| DescribedConfig {
        key: row.name.to_owned(),
        value: row.default.to_owned(),
        source: Source::Default,
    };
    keys.extend(unmodeled.iter().map(default));
    let entries = keys.into_iter().map(|key| entry(key, owner == Some(Owner::Broker)));
    entries
        .map(|entry| ConfigEntry {
            value: entry.value.filter(|_| !without_value.contains(&entry.name.as_str())),
            ..entry
        })
        .collect()
}

fn entry(key: DescribedConfig, is_broker: bool) -> ConfigEntry {
    let source = match key.source {
        Source::Topic | Source::Group => ConfigSource::DynamicTopic,
        Source::DynamicBroker => ConfigSource::DynamicBroker,
        Source::DynamicDefault => ConfigSource::DynamicDefaultBroker,
        Source::Static => ConfigSource::StaticBroker,
        Source::Default => ConfigSource::Default,
    };
    let is_sensitive = is_broker && known::is_sensitive(&key.key);
    ConfigEntry {
        name: key.key,
        value: Some(key.value).filter(|_| !is_sensitive),
        source,
        is_read_only: false,
        is_default: source == ConfigSource::Default,
        is_sensitive,
    }
}
