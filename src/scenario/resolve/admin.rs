//! Resolves `[[admin]]`, which contains an operator's commands.
//!
//! Only the syntax and the names of configuration keys are validated. If a command names a topic or
//! a broker that does not exist, the simulated cluster rejects the command with Kafka's error code.

use crate::file::{AdminEntry, Time};
use crate::problem::{At, Checked, Problem, Text, key};
use std::sync::Arc;

use crate::model::types::Cluster;
use crate::resolve::config::unknown_key;
use crate::resolve::named_list::NamedList;
use crate::resolve::topics::{parse_create_topic, topic_name};
use crate::resolve::units;
use tribunal_model::config::{Lookup, Owner, Variants, nearest};
use tribunal_model::context::{Command, GroupAdminCommand, SeekTo, TransactionAdminCommand};
use tribunal_model::ids::{
    BrokerId, BrokerSet, DirectoryId, Offset, PartitionIndex, ProcessId, ProducerEpoch, ProducerId,
    ProducerIdentity, VoterKey,
};
use tribunal_model::protocol::{
    AddRaftVoterRequest, AlterPartitionReassignmentsRequest, ConfigChange, ConfigResource,
    CreatePartitionsRequest, CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest,
    DescribeQuorumRequest, ElectLeadersRequest, ElectionType, IncrementalAlterConfigsRequest,
    MetadataRequest, MorePartitions, NamedPartition, NewTopic, Reassignment,
    RemoveRaftVoterRequest, Request, UpdateFeaturesRequest,
};
use tribunal_model::protocol::{QuotaEntity, QuotaName};
use tribunal_model::time::{Duration, Instant, Timestamp};

/// The name of each command, with an example.
pub const COMMANDS: [(&str, &str); 35] = [
    ("create-topic", "create-topic orders partitions=2 replication-factor=3"),
    ("describe-topic", "describe-topic orders"),
    ("delete-topic", "delete-topic orders"),
    ("create-partitions", "create-partitions orders 4"),
    ("reassign", "reassign orders-0 to 2,3,4"),
    ("cancel-reassignment", "cancel-reassignment orders-0"),
    ("elect-preferred", "elect-preferred orders-0"),
    ("elect-unclean", "elect-unclean orders-0"),
    ("set", "set topic orders min.insync.replicas=2"),
    ("unset", "unset topic orders min.insync.replicas"),
    ("update-feature", "update-feature elr=on"),
    ("add-voter", "add-voter k4"),
    ("remove-voter", "remove-voter k1"),
    ("delete-records", "delete-records orders-0 to 50"),
    ("describe-quorum", "describe-quorum"),
    ("describe-configs", "describe-configs topic orders"),
    ("list-topics", "list-topics"),
    ("list-offsets", "list-offsets orders"),
    ("list-groups", "list-groups"),
    ("group-offsets", "group-offsets g1"),
    ("describe-group", "describe-group g1"),
    ("delete-group", "delete-group g1"),
    ("delete-offsets", "delete-offsets g1 orders"),
    ("reset-offsets", "reset-offsets g1 orders to-earliest"),
    ("list-transactions", "list-transactions"),
    ("describe-transaction", "describe-transaction t1"),
    ("terminate-transaction", "terminate-transaction t1"),
    ("describe-producers", "describe-producers orders-0"),
    ("abort-transaction", "abort-transaction orders-0 producer=7 epoch=3 coordinator-epoch=0"),
    ("allow", "allow shop write topic orders"),
    ("deny", "deny shop read topic pay*"),
    ("remove-allow", "remove-allow shop write topic orders"),
    ("remove-deny", "remove-deny shop read topic pay*"),
    ("list-acls", "list-acls"),
    ("delete-password", "delete-password shop"),
];

/// Resolves `[[admin]]`. `end` is the time at which the run ends.
pub(crate) fn admin(
    entry: At<'_, AdminEntry>,
    cluster: &Cluster,
    request_timeout: Duration,
    end: Instant,
) -> Checked<(Instant, Command)> {
    let at = entry.at;
    if at.instant() >= end {
        let message = format!("`at` is {at}, but the run ends at {}", Time::from(end));
        return Err(key!(entry.at).error(message));
    }
    Ok((at.instant(), command(&key!(entry.r#do), cluster, request_timeout)?))
}

/// Parses one admin command. `timeout` is the timeout in the command's request.
pub(crate) fn command(item: &Text<'_>, cluster: &Cluster, timeout: Duration) -> Checked<Command> {
    CommandParser { item, cluster, timeout }.parse()
}

/// Returns every topic that can exist during a run, along with the topic's maximum number of
/// partitions. The result includes the topics in `[[topics]]`, the topics that `[[admin]]` creates
/// and any remaining `auto_created` topics.
pub(crate) fn max_partition_counts(
    topics: &[NewTopic],
    auto_created: Vec<(String, u32)>,
    commands: &[(Instant, Command)],
) -> NamedList<u32> {
    let created = commands.iter().filter_map(|(_, command)| match command {
        Command::CreateTopics(request) => Some(&request.topics),
        _ => None,
    });
    let explicit =
        topics.iter().chain(created.flatten()).map(|topic| (topic.name.clone(), topic.partitions));
    // A topic that the scenario creates explicitly keeps its own partition count instead of the
    // default.
    let mut sizes: NamedList<u32> = explicit.chain(auto_created).collect();
    let increases = commands.iter().filter_map(|(_, command)| match command {
        Command::Ask(Request::CreatePartitions(request)) => Some(&request.topics),
        _ => None,
    });
    for increase in increases.flatten() {
        let topic = sizes.get_mut(&increase.topic);
        // A topic's partition count never decreases, so the maximum covers every partition that
        // ever exists.
        topic.into_iter().for_each(|size| *size = (*size).max(increase.count));
    }
    sizes
}

struct CommandParser<'r, 'a> {
    item: &'r Text<'a>,
    cluster: &'r Cluster,
    timeout: Duration,
}

/// Returns the Kafka configuration keys that are set by admin commands but have no effect in the
/// simulator.
pub(crate) fn ignored_keys<'a>(commands: impl Iterator<Item = &'a Command>) -> Vec<String> {
    let mut keys = Vec::new();
    let mut add = |key: &String| {
        if !keys.contains(key) {
            keys.push(key.clone());
        }
    };
    let is_ignored = |owner: Owner, key: &str| matches!(owner.lookup(key), Lookup::Known);
    for command in commands {
        match command {
            Command::CreateTopics(request) => {
                let settings = request.topics.iter().flat_map(|topic| &topic.config);
                settings
                    .filter(|(key, _)| is_ignored(Owner::Topic, key))
                    .for_each(|(key, _)| add(key));
            }
            Command::Ask(Request::IncrementalAlterConfigs(request)) => {
                for change in &request.changes {
                    let has_no_effect = match change.resource {
                        ConfigResource::Topic(_) => is_ignored(Owner::Topic, &change.key),
                        ConfigResource::Quota(_) if !change.key.ends_with("_byte_rate") => true,
                        _ => is_ignored(Owner::Broker, &change.key),
                    };
                    if has_no_effect {
                        add(&change.key);
                    }
                }
            }
            _ => {}
        }
    }
    keys
}

impl<'a> CommandParser<'_, 'a> {
    fn parse(&self) -> Checked<Command> {
        let tokens: Vec<&str> = self.item.value.as_str().split_whitespace().collect();
        if let Some(request) = super::security::admin_request(self.item, &tokens)? {
            return Ok(Command::Ask(request));
        }
        let request: Request = match tokens[..] {
            ["create-topic", name, ref rest @ ..] => {
                let name = topic_name(self.item, name)?;
                let topic =
                    parse_create_topic(self.item, name, rest.iter().copied(), self.cluster)?;
                return Ok(Command::CreateTopics(CreateTopicsRequest {
                    topics: vec![topic],
                    timeout: self.timeout,
                }));
            }
            ["describe-topic", name] => {
                return Ok(Command::DescribeTopic(topic_name(self.item, name)?));
            }
            ["delete-topic", name] => DeleteTopicsRequest {
                topics: vec![topic_name(self.item, name)?],
                timeout: self.timeout,
            }
            .into(),
            ["create-partitions", name, count] => self.create_partitions(name, count)?,
            ["reassign", partition, "to", replicas] => self.reassign(partition, Some(replicas))?,
            ["cancel-reassignment", partition] => self.reassign(partition, None)?,
            ["elect-preferred", partition] => self.elect(ElectionType::Preferred, partition)?,
            ["elect-unclean", partition] => self.elect(ElectionType::Unclean, partition)?,
            ["set", ref rest @ ..] => self.set(rest)?,
            ["unset", ref rest @ ..] => self.unset(rest)?,
            ["describe-configs", ref rest @ ..] => self.describe_configs(rest)?,
            ["update-feature", feature] => self.update_feature(feature)?,
            ["add-voter", name, ref rest @ ..] => {
                AddRaftVoterRequest { voter: self.voter(name, rest)? }.into()
            }
            ["remove-voter", name, ref rest @ ..] => {
                RemoveRaftVoterRequest { voter: self.voter(name, rest)? }.into()
            }
            ["delete-records", partition, "to", offset] => {
                self.delete_records(partition, offset)?
            }
            ["describe-quorum"] => DescribeQuorumRequest {}.into(),
            ["list-topics"] => MetadataRequest { all: true, ..MetadataRequest::default() }.into(),
            [token, ref rest @ ..]
                if token.contains("-transaction") || token == "describe-producers" =>
            {
                return self.transaction_command(token, rest).map(Command::Transactions);
            }
            _ => return self.group_command(&tokens),
        };
        Ok(Command::Ask(request))
    }

    fn transaction_command(
        &self,
        command: &str,
        tokens: &[&str],
    ) -> Checked<TransactionAdminCommand> {
        let value = |token: &str, key: &str| {
            let value = token.strip_prefix(key).and_then(|rest| rest.strip_prefix('='));
            value.map(str::to_owned).ok_or_else(|| self.usage_error(command))
        };
        Ok(match (command, tokens) {
            ("list-transactions", []) => TransactionAdminCommand::List,
            ("describe-transaction", [id]) => {
                TransactionAdminCommand::Describe(Arc::new((*id).to_owned()))
            }
            ("terminate-transaction", [id]) => TransactionAdminCommand::Terminate {
                id: Arc::new((*id).to_owned()),
                timeout: self.timeout,
            },
            ("describe-producers", [partition, broker @ ..]) if broker.len() <= 1 => {
                let broker = broker.first().map(|broker| self.broker(broker)).transpose()?;
                TransactionAdminCommand::DescribeProducers {
                    partition: self.partition(partition)?,
                    broker,
                }
            }
            ("abort-transaction", [partition, producer, epoch, coordinator_epoch]) => {
                TransactionAdminCommand::Abort {
                    partition: self.partition(partition)?,
                    producer: ProducerIdentity {
                        id: ProducerId(
                            self.number(&value(producer, "producer")?, "a producer ID")?,
                        ),
                        epoch: ProducerEpoch(self.number(&value(epoch, "epoch")?, "an epoch")?),
                    },
                    coordinator_epoch: self
                        .number(&value(coordinator_epoch, "coordinator-epoch")?, "an epoch")?,
                }
            }
            _ => return Err(self.usage_error(command)),
        })
    }

    fn group_command(&self, tokens: &[&str]) -> Checked<Command> {
        let name = |group: &str| Arc::new(group.to_owned());
        let group_command = match *tokens {
            ["list-groups"] => GroupAdminCommand::List,
            ["list-offsets", topic] => {
                GroupAdminCommand::ListOffsets(topic_name(self.item, topic)?, None)
            }
            ["list-offsets", topic, at] => GroupAdminCommand::ListOffsets(
                topic_name(self.item, topic)?,
                Some(self.timestamp(at)?),
            ),
            ["group-offsets", group] => GroupAdminCommand::FetchOffsets(name(group)),
            ["describe-group", group] => GroupAdminCommand::Describe(name(group)),
            ["delete-group", group] => GroupAdminCommand::Delete(name(group)),
            ["delete-offsets", group, target] => {
                let (topic, partition) = self.topic_or_partition(target)?;
                GroupAdminCommand::DeleteOffsets(name(group), topic, partition)
            }
            ["reset-offsets", group, target, ref to @ ..] => {
                let to = match *to {
                    ["to-earliest"] => SeekTo::Beginning,
                    ["to-latest"] => SeekTo::End,
                    ["to-offset", offset] => {
                        SeekTo::Offset(Offset(self.number(offset, "an offset")?))
                    }
                    ["to-timestamp", at] => SeekTo::Timestamp(self.timestamp(at)?),
                    _ => return Err(self.usage_error("reset-offsets")),
                };
                let (topic, partition) = self.topic_or_partition(target)?;
                GroupAdminCommand::Reset { group: name(group), topic, partition, to }
            }
            _ => return Err(self.usage_error(tokens.first().copied().unwrap_or_default())),
        };
        Ok(Command::Group(group_command))
    }

    /// Parses a timestamp, given in milliseconds since the Unix epoch or as a time relative to the
    /// start of the run.
    fn timestamp(&self, text: &str) -> Checked<Timestamp> {
        match text.parse::<i64>() {
            Ok(ms) => Ok(Timestamp(ms)),
            Err(_) => tribunal_model::units::signed_time(text)
                .map(units::since_start)
                .map_err(|reason| self.item.error(reason)),
        }
    }

    /// Parses `text` as a partition if it ends with a number, and otherwise as a topic. An admin
    /// command therefore cannot refer to a topic whose name looks like a partition, such as
    /// `orders-0`.
    fn topic_or_partition(&self, text: &str) -> Checked<(String, Option<PartitionIndex>)> {
        let is_partition =
            text.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok());
        if !is_partition {
            return Ok((topic_name(self.item, text)?, None));
        }
        self.partition(text).map(|parsed| (parsed.topic, Some(parsed.partition)))
    }

    fn usage_error(&self, command: &str) -> Problem {
        if let Some((_, example)) = COMMANDS.iter().find(|(candidate, _)| *candidate == command) {
            return self
                .item
                .error(format!("invalid arguments for `{command}`"))
                .help(format!("expected a command such as \"{example}\""));
        }
        let error = self.item.error(format!("unknown admin command `{command}`"));
        match nearest(command, COMMANDS.iter().map(|(candidate, _)| *candidate)) {
            Some(suggestion) => error.help(format!("did you mean `{suggestion}`?")),
            None => error.help(format!(
                "the valid commands are {}",
                COMMANDS.map(|(candidate, _)| candidate).join(", ")
            )),
        }
    }

    fn create_partitions(&self, name: &str, count: &str) -> Checked<Request> {
        let topic = topic_name(self.item, name)?;
        // The count is the new total, not the number of partitions to add
        // (`NewPartitions.increaseTo`).
        let count = self.number(count, "a number of partitions")?;
        Ok(CreatePartitionsRequest {
            topics: vec![MorePartitions { topic, count, assignment: Vec::new() }],
            timeout: self.timeout,
        }
        .into())
    }

    fn reassign(&self, partition: &str, replicas: Option<&str>) -> Checked<Request> {
        let replicas = replicas
            .map(|list| {
                list.split(',').map(|token| self.broker(token)).collect::<Checked<Vec<_>>>()
            })
            .transpose()?;
        // A request without replicas cancels the reassignment (KIP-455).
        let partitions = vec![Reassignment { partition: self.partition(partition)?, replicas }];
        Ok(AlterPartitionReassignmentsRequest { partitions, timeout: self.timeout }.into())
    }

    fn elect(&self, kind: ElectionType, target: &str) -> Checked<Request> {
        // As in Kafka, a request without a partition list applies to all partitions.
        let partitions = if target == "all" { None } else { Some(vec![self.partition(target)?]) };
        Ok(ElectLeadersRequest { kind, partitions, timeout: self.timeout }.into())
    }

    fn delete_records(&self, partition: &str, offset: &str) -> Checked<Request> {
        let partition = self.partition(partition)?;
        // A request without an offset deletes records up to the high watermark. Kafka's protocol
        // uses offset -1 to mean the high watermark.
        let offset = if offset == "end" {
            None
        } else {
            Some(Offset(self.number(offset, "an offset or `end`")?))
        };
        Ok(DeleteRecordsRequest { partitions: vec![(partition, offset)], timeout: self.timeout }
            .into())
    }

    fn update_feature(&self, feature: &str) -> Checked<Request> {
        let Some((name, token)) = feature.split_once('=') else {
            return Err(self.usage_error("update-feature"));
        };
        let Some(variant) = Variants::ALL.iter().find(|variant| variant.name == name) else {
            let error = self.item.error(format!("unknown feature `{name}`"));
            let suggestion = nearest(name, Variants::ALL.iter().map(|variant| variant.name));
            return Err(error.help(suggestion.map_or_else(
                || "the features are the keys of [variants]".to_owned(),
                |suggestion| format!("did you mean `{suggestion}`?"),
            )));
        };
        let level = variant
            .words
            .iter()
            .position(|other| *other == token)
            .and_then(|index| u16::try_from(index).ok());
        let level = level.ok_or_else(|| {
            self.item
                .error(format!("`{name}` cannot be `{token}`"))
                .help(format!("expected one of {}", variant.words.join(", ")))
        })?;
        Ok(UpdateFeaturesRequest { updates: vec![(name.to_owned(), level)] }.into())
    }

    /// Parses a voter such as `k4`, optionally with a directory ID as in `k4 directory=2`.
    fn voter(&self, name: &str, rest: &[&str]) -> Checked<VoterKey> {
        let controllers = self.cluster.controllers();
        let voter = controllers.iter().find(|process| process.to_string() == name).copied();
        let voter = voter.ok_or_else(|| {
            let names: Vec<_> = controllers.iter().map(ProcessId::to_string).collect();
            let intro =
                if names.len() == 1 { "the only controller is" } else { "the controllers are" };
            self.item
                .error(format!("unknown controller `{name}`"))
                .help(format!("{intro} {}", names.join(", ")))
        })?;
        let directory = match rest {
            [] => None,
            [token] => {
                let number = token.strip_prefix("directory=");
                let number = number.ok_or_else(|| {
                    self.item.error(format!("expected directory=NUMBER, but found `{token}`"))
                })?;
                Some(DirectoryId(self.number(number, "a directory ID")?))
            }
            [_, extra, ..] => {
                return Err(self.item.error(format!("unexpected argument `{extra}`")));
            }
        };
        Ok(VoterKey { voter, directory })
    }

    fn describe_configs(&self, tokens: &[&str]) -> Checked<Request> {
        let (resource, _, rest) = self.resource("describe-configs", tokens)?;
        match rest {
            [] => Ok(tribunal_model::protocol::DescribeConfigsRequest { resource }.into()),
            [token, ..] => Err(self.item.error(format!("unexpected argument `{token}`"))),
        }
    }

    fn set(&self, tokens: &[&str]) -> Checked<Request> {
        let (resource, owner, rest) = self.resource("set", tokens)?;
        let mut changes = Vec::new();
        for token in rest {
            let Some((key, value)) = token.split_once('=') else {
                return Err(self.item.error(format!("expected KEY=VALUE, but found `{token}`")));
            };
            self.check_key(&resource, owner, key)?;
            let is_server = matches!(resource, ConfigResource::Broker(_) | ConfigResource::Cluster);
            let value = if is_server {
                tribunal_model::config::known::storable(owner, key, value)
            } else {
                value
            };
            changes.push(ConfigChange {
                resource: resource.clone(),
                key: key.to_owned(),
                value: Some(value.to_owned()),
            });
        }
        self.alter("set", changes)
    }

    fn unset(&self, tokens: &[&str]) -> Checked<Request> {
        let (resource, owner, rest) = self.resource("unset", tokens)?;
        let mut changes = Vec::new();
        for key in rest {
            self.check_key(&resource, owner, key)?;
            changes.push(ConfigChange {
                resource: resource.clone(),
                key: (*key).to_owned(),
                value: None,
            });
        }
        self.alter("unset", changes)
    }

    fn alter(&self, verb: &str, changes: Vec<ConfigChange>) -> Checked<Request> {
        if changes.is_empty() {
            return Err(self.usage_error(verb));
        }
        Ok(IncrementalAlterConfigsRequest { changes }.into())
    }

    /// Parses a configuration resource. Returns the resource, its `Owner` and the rest of the
    /// command. The `Owner` determines which configuration keys are valid.
    fn resource<'w>(
        &self,
        verb: &str,
        tokens: &'w [&'a str],
    ) -> Checked<(ConfigResource, Owner, &'w [&'a str])> {
        match tokens {
            ["topic", name, rest @ ..] => {
                Ok((ConfigResource::Topic(topic_name(self.item, name)?), Owner::Topic, rest))
            }
            ["broker", name, rest @ ..] => {
                Ok((ConfigResource::Broker(self.broker(name)?), Owner::Broker, rest))
            }
            ["cluster", rest @ ..] => Ok((ConfigResource::Cluster, Owner::Broker, rest)),
            ["user", user, "client", client, rest @ ..] => {
                Ok((quota(Some(user), Some(client)), Owner::Broker, rest))
            }
            ["user", user, rest @ ..] => Ok((quota(Some(user), None), Owner::Broker, rest)),
            ["client", client, rest @ ..] => Ok((quota(None, Some(client)), Owner::Broker, rest)),
            _ => Err(self.usage_error(verb)),
        }
    }

    /// Returns an error if `key` is not a Kafka configuration key. Values are not validated here,
    /// because the cluster rejects invalid values with an error code.
    fn check_key(&self, resource: &ConfigResource, owner: Owner, key: &str) -> Checked<()> {
        if let ConfigResource::Quota(entity) = resource {
            let help = "the simulated quotas are producer_byte_rate and consumer_byte_rate";
            return entity.check(key, 1.0).map_err(|_| {
                self.item.error(format!("Kafka has no client quota `{key}`")).help(help)
            });
        }
        match owner.lookup(key) {
            Lookup::Unknown(hint) => Err(Problem {
                is_in_key: false,
                ..self.item.location.error_from(unknown_key(owner, key, hint))
            }),
            _ => Ok(()),
        }
    }

    fn partition(&self, text: &str) -> Checked<NamedPartition> {
        let parts =
            text.rsplit_once('-').and_then(|(topic, number)| Some((topic, number.parse().ok()?)));
        let Some((topic, number)) = parts else {
            return Err(self
                .item
                .error(format!("`{text}` is not a partition"))
                .help(format!("add a partition number, as in `{text}-0`")));
        };
        Ok(NamedPartition {
            topic: topic_name(self.item, topic)?,
            partition: PartitionIndex(number),
        })
    }

    fn broker(&self, text: &str) -> Checked<BrokerId> {
        let number = text.strip_prefix('b').unwrap_or(text).parse::<u16>().ok();
        let first = self.cluster.first_broker().0;
        let last = self.cluster.broker_ids().map(|broker| broker.0).fold(BrokerSet::MAX, u16::max);
        let number = number.filter(|number| (first..=last).contains(number));
        let error =
            || self.item.error(format!("`{text}` is not a broker ID from {first} to {last}"));
        number.map(BrokerId).ok_or_else(error)
    }

    fn number<T: std::str::FromStr>(&self, text: &str, description: &str) -> Checked<T> {
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse().map_err(|_| {
            self.item.error(format!(
                "`{text}` is {} {description}",
                if is_number { "too large for" } else { "not" }
            ))
        })
    }
}

/// Returns the resource for the quotas of a user, a client ID or both. The name `<default>` stands
/// for all other names.
fn quota(user: Option<&str>, client: Option<&str>) -> ConfigResource {
    let part = |name: Option<&str>| match name {
        None => QuotaName::Absent,
        Some("<default>") => QuotaName::Default,
        Some(name) => QuotaName::Named(name.to_owned()),
    };
    ConfigResource::Quota(Box::new(QuotaEntity::new(part(user), part(client))))
}
