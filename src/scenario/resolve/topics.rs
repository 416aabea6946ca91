//! Resolves `[[topics]]` and the topics that `[[admin]]` creates.

use crate::file::{PARTITIONS_MAX, ScenarioFile, TopicEntry};
use crate::problem::{At, Checked, Location, Problem, Problems, Text, key};
use std::collections::BTreeSet;

use crate::model::types::Cluster;
use crate::resolve::config::check_setting;
use crate::resolve::config::configure;
use tribunal_model::config::{BrokerConfig, Owner};
use tribunal_model::event::OFFSETS_TOPIC;
use tribunal_model::ids::{BrokerId, BrokerSet};
use tribunal_model::protocol::NewTopic;

/// Kafka's limit on the length of a topic name.
const NAME_MAX: usize = 249;

/// Resolves `[[topics]]`, and appends the configuration keys that have no effect to `ignored_keys`.
pub(crate) fn topics(
    entries: At<'_, Vec<TopicEntry>>,
    cluster: &Cluster,
    ignored_keys: &mut Vec<String>,
    problems: &mut Problems,
) -> Vec<NewTopic> {
    let mut names = BTreeSet::new();
    let mut topics = Vec::new();
    for entry in entries.items() {
        let result = if names.insert(&entry.value.name) {
            topic(entry, cluster, ignored_keys)
        } else {
            Err(key!(entry.name).error(format!("duplicate topic name `{}`", entry.name)))
        };
        // The other tables can still refer to an invalid topic.
        let stand_in = || NewTopic {
            partitions: PARTITIONS_MAX,
            ..default_topic(entry.name.clone(), cluster)
        };
        topics.push(problems.keep(result).unwrap_or_else(stand_in));
    }
    topics
}

fn topic(
    entry: At<'_, TopicEntry>,
    cluster: &Cluster,
    ignored_keys: &mut Vec<String>,
) -> Checked<NewTopic> {
    let name = key!(entry.name);
    let mut topic = default_topic(topic_name(&name, &name)?, cluster);
    topic.partitions = entry.partitions.unwrap_or(topic.partitions);
    if let Some(factor) = key!(entry.replication_factor?) {
        // The cluster would reject the topic with INVALID_REPLICATION_FACTOR, and its clients would
        // wait for it forever.
        if *factor > cluster.initial_brokers() {
            return Err(too_many_replicas(factor.location, *factor, cluster));
        }
        topic.replication_factor = *factor;
    }
    if let Some(listed) = key!(entry.assignment?) {
        topic.assignment = assignment(listed, cluster)?;
        let replicas = topic.assignment.first().map_or(0, Vec::len);
        topic.partitions = u32::try_from(topic.assignment.len()).unwrap_or(u32::MAX);
        topic.replication_factor = u16::try_from(replicas).unwrap_or(u16::MAX);
        check_matches_assignment(key!(entry.partitions?), &topic.partitions)?;
        check_matches_assignment(key!(entry.replication_factor?), &topic.replication_factor)?;
    }
    check_default_size(&name, &topic, cluster)?;
    let set = |key: &str, value: &str| {
        topic.config.push((key.to_owned(), value.to_owned()));
        Ok(())
    };
    let configured = configure(Owner::Topic, key!(entry.config), set, |_, _| Ok(()))?;
    ignored_keys
        .extend(configured.ignored_keys.iter().map(|key| format!("topic.{}.{key}", topic.name)));
    Ok(topic)
}

/// Returns a topic with the brokers' default size, as `kafka-topics.sh --create` does (KIP-464).
fn default_topic(name: String, cluster: &Cluster) -> NewTopic {
    let replicas = cluster.config.default_replication_factor;
    NewTopic {
        name,
        partitions: cluster.config.num_partitions,
        replication_factor: u16::try_from(replicas).unwrap_or(u16::MAX),
        assignment: Vec::new(),
        config: Vec::new(),
    }
}

/// Returns a warning if a server has its own default size, which a listed topic does not take.
pub(crate) fn server_size_note(topics: &[TopicEntry], cluster: &Cluster) -> Option<String> {
    let size = |config: &BrokerConfig| (config.num_partitions, config.default_replication_factor);
    let server =
        cluster.servers.iter().find(|server| size(&server.config) != size(&cluster.config));
    let server = server?;
    let has_size = |topic: &TopicEntry| {
        topic.assignment.is_some()
            || (topic.partitions.is_some() && topic.replication_factor.is_some())
    };
    let note = format!(
        "a topic without a size takes `num.partitions` and `default.replication.factor` from \
         [cluster], not from {}",
        server.process
    );
    (!topics.iter().all(has_size)).then_some(note)
}

/// Returns an error if a topic is too large. A stated size has already been checked, so the size
/// comes from the brokers' defaults.
fn check_default_size(item: &Text<'_>, topic: &NewTopic, cluster: &Cluster) -> Checked<()> {
    if topic.replication_factor > cluster.initial_brokers() {
        let error = too_many_replicas(item.location, topic.replication_factor, cluster);
        return Err(error.help("lower `default.replication.factor`, or set `replication-factor`"));
    }
    if topic.assignment.is_empty() && topic.partitions > PARTITIONS_MAX {
        let error = item.error(format!("a topic can have at most {PARTITIONS_MAX} partitions"));
        return Err(error.help("lower `num.partitions`, or set `partitions`"));
    }
    Ok(())
}

/// Returns an error if a key is set and contradicts `assignment`.
fn check_matches_assignment<T: PartialEq + std::fmt::Display>(
    stated: Option<At<'_, T>>,
    assigned: &T,
) -> Checked<()> {
    let Some(stated) = stated.filter(|stated| stated.value != assigned) else { return Ok(()) };
    Err(stated.error(format!(
        "`{}` is {}, but `assignment` implies {assigned}",
        stated.key(),
        stated.value
    )))
}

fn too_many_replicas(item: Location<'_>, factor: u16, cluster: &Cluster) -> Problem {
    let error = item.error(format!(
        "a replication factor of {factor} requires {factor} brokers, but there {}",
        brokers(cluster)
    ));
    error.help("a broker can host at most one replica of each partition")
}

fn brokers(cluster: &Cluster) -> String {
    match cluster.initial_brokers() {
        1 => "is only 1 broker".to_owned(),
        count => format!("are only {count} brokers"),
    }
}

fn assignment(item: At<'_, Vec<Vec<u16>>>, cluster: &Cluster) -> Checked<Vec<Vec<BrokerId>>> {
    let mut partitions: Vec<Vec<BrokerId>> = Vec::new();
    for list in item.items() {
        let mut replicas: Vec<BrokerId> = Vec::new();
        for member in list.items() {
            let broker = BrokerId(*member);
            if cluster.initial_broker_ids().all(|candidate| candidate != broker) {
                let ids: Vec<u16> =
                    cluster.initial_broker_ids().map(|candidate| candidate.0).collect();
                let from = match cluster.first_broker().0 {
                    first if !ids.iter().copied().eq((first..).take(ids.len())) => {
                        format!(", and the IDs are {ids:?}")
                    }
                    1 => String::new(),
                    first => format!(", and the IDs start at {first}"),
                };
                return Err(member.error(format!(
                    "broker {} does not exist: there {}{from}",
                    broker.0,
                    brokers(cluster)
                )));
            }
            if replicas.contains(&broker) {
                return Err(
                    member.error(format!("broker {} is listed twice for one partition", broker.0))
                );
            }
            replicas.push(broker);
        }
        if replicas.is_empty() {
            return Err(list.error("a partition needs at least one replica"));
        }
        // Kafka rejects such an assignment with INVALID_REPLICA_ASSIGNMENT.
        if partitions.first().is_some_and(|first| first.len() != replicas.len()) {
            return Err(
                list.error("all partitions of a topic must have the same number of replicas")
            );
        }
        partitions.push(replicas);
    }
    if partitions.is_empty() {
        Err(item.error("`assignment` must not be empty"))
    } else {
        Ok(partitions)
    }
}

/// Validates a topic name using Kafka's rules.
pub(crate) fn topic_name(item: &Text<'_>, name: &str) -> Checked<String> {
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '.' | '_' | '-');
    // Kafka stores each partition in a directory named after the topic. Kafka therefore restricts
    // the characters and length of a topic name, and forbids `.` and `..` (`Topic.validate`).
    if name.is_empty()
        || name == "."
        || name == ".."
        || name.len() > NAME_MAX
        || !name.chars().all(is_legal)
    {
        let error = item.error(format!("`{name}` is not a valid topic name"));
        return Err(error.help(
            "a topic name consists of 1 to 249 characters from a-z, A-Z, 0-9, `.`, `_` and `-`",
        ));
    }
    if name == "__cluster_metadata" {
        return Err(item.error("`__cluster_metadata` is reserved for the metadata log"));
    }
    Ok(name.to_owned())
}

/// Returns the topics that the brokers create on first use, with their partition counts. The result
/// is empty unless `auto.create.topics.enable` is set. A name such as `orders-0` is treated as a
/// partition name unless `[[topics]]` defines a topic with that name.
pub(crate) fn auto_created(
    file: At<'_, ScenarioFile>,
    cluster: &Cluster,
    problems: &mut Problems,
) -> Vec<(String, u32)> {
    if !cluster.config.auto_create_topics {
        return Vec::new();
    }
    let declared = file.topics.iter().map(|topic| topic.name.as_str()).collect();
    let produced = key!(file.producers).items().map(|entry| key!(entry.topic));
    let lists =
        key!(file.consumers).items().flat_map(|entry| [key!(entry.assign?), key!(entry.topics?)]);
    problems.each(produced.chain(lists.flatten().flat_map(|list| list.items())), |name| {
        let topic = referenced_topic(&name, &declared)?;
        let partitions = auto_created_partitions(&topic, &cluster.config);
        Ok((topic, partitions))
    })
}

/// Returns the partition count of an automatically created topic.
pub(crate) fn auto_created_partitions(topic: &str, config: &BrokerConfig) -> u32 {
    if topic == OFFSETS_TOPIC { config.offsets_topic_partitions } else { config.num_partitions }
}

/// Returns the topic name in a value such as `orders` or `orders-0`.
fn referenced_topic(item: &Text<'_>, declared: &BTreeSet<&str>) -> Checked<String> {
    let text = item.value.as_str();
    let is_declared = declared.contains(text);
    let partition = text.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok());
    let topic = partition.filter(|_| !is_declared).map_or(text, |(topic, _)| topic);
    topic_name(item, topic)
}

/// Parses the topic of a `create-topic` command.
pub(crate) fn parse_create_topic<'t>(
    item: &Text<'_>,
    name: String,
    tokens: impl Iterator<Item = &'t str>,
    cluster: &Cluster,
) -> Checked<NewTopic> {
    let mut topic = default_topic(name, cluster);
    for token in tokens {
        let Some((key, value)) = token.split_once('=') else {
            return Err(item.error(format!("expected KEY=VALUE, but found `{token}`")));
        };
        let number = |max: u32| {
            let number =
                value.parse::<u16>().ok().filter(|number| (1..=max).contains(&u32::from(*number)));
            number.ok_or_else(|| {
                item.error(format!("`{key}` must be an integer from 1 to {max}, not `{value}`"))
            })
        };
        match key {
            "partitions" => topic.partitions = u32::from(number(PARTITIONS_MAX)?),
            "replication-factor" => {
                topic.replication_factor = number(BrokerSet::MAX.into())?;
                if topic.replication_factor > cluster.initial_brokers() {
                    return Err(too_many_replicas(
                        item.location,
                        topic.replication_factor,
                        cluster,
                    ));
                }
            }
            _ => {
                check_setting(Owner::Topic, key, value).map_err(|problem| Problem {
                    is_in_key: false,
                    ..item.location.error_from(problem)
                })?;
                topic.config.push((key.to_owned(), Owner::Topic.standard_spelling(key, value)));
            }
        }
    }
    check_default_size(item, &topic, cluster)?;
    Ok(topic)
}
