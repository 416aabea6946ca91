//! Parses `[[topics]]` and the topics that `[[admin]]` creates.

use std::collections::BTreeSet;

use crate::changes::overlay::{GroupedSettings, OverrideSpec, TableOverlay};
use crate::changes::settings::{KeyValue, Settings, configure};
use crate::error::{ParseResult, ScenarioError};
use crate::format::client_tables::{CONSUMER, PRODUCER};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::tables::{PARTITIONS_MAX, TOPIC};
use crate::model::types::Cluster;
use tribunal_model::config::{BrokerConfig, Owner, Profile, TopicConfig};
use tribunal_model::event::OFFSETS_TOPIC;
use tribunal_model::ids::{BrokerId, BrokerSet};
use tribunal_model::protocol::NewTopic;

const OVERRIDES: OverrideSpec = OverrideSpec {
    prefix: "topic",
    spec: &TOPIC,
    direct_keys: &["partitions", "replication-factor"],
    nested: &[],
    kafka_keys: &[],
};

/// Kafka's limit on the length of a topic name.
const NAME_MAX: usize = 249;

/// Parses `[[topics]]`, and appends the configuration keys that have no effect to `ignored_keys`.
pub(crate) fn topics(
    root: &ValidatedTable<'_>,
    cluster: &Cluster,
    settings: &Settings<'_>,
    ignored_keys: &mut Vec<String>,
) -> ParseResult<Vec<NewTopic>> {
    let mut topics: Vec<NewTopic> = Vec::new();
    let mut names = BTreeSet::new();
    for table in root.tables("topics", &TOPIC)? {
        let item = table.required("name");
        let name = topic_name(&item, item.text()?)?;
        if !names.insert(name.clone()) {
            return Err(item.error(format!("duplicate topic name `{name}`")));
        }
        topics.push(topic(&table, name, cluster, settings, ignored_keys)?);
        table.assert_all_read();
    }
    Ok(topics)
}

fn topic(
    table: &ValidatedTable<'_>,
    name: String,
    cluster: &Cluster,
    settings: &Settings<'_>,
    ignored_keys: &mut Vec<String>,
) -> ParseResult<NewTopic> {
    let GroupedSettings { direct: own, kafka_keys: kafkas, .. } =
        OVERRIDES.group(settings.for_owner(Owner::Topic, &name))?;
    let overlay = TableOverlay::new(&TOPIC, Some(table), "", &own)?;
    let mut topic = default_topic(name, cluster);
    topic.partitions =
        overlay.get_or("partitions", topic.partitions, |item| item.number(1, PARTITIONS_MAX))?;
    topic.replication_factor =
        overlay.get_or("replication-factor", topic.replication_factor, |item| {
            replication_factor(item, cluster)
        })?;
    if let Some(item) = table.get("assignment") {
        topic.assignment = assignment(&item, cluster)?;
        let count = u32::try_from(topic.assignment.len()).unwrap_or(u32::MAX);
        let replica_count = topic.assignment.first().map_or(0, Vec::len);
        let replica_count = u16::try_from(replica_count).unwrap_or(u16::MAX);
        check_matches_assignment(&overlay, "partitions", topic.partitions, count)?;
        topic.partitions = count;
        // A setting that asks for another replication factor lets the controller place the
        // replicas.
        if own.iter().any(|setting| setting.key == "replication-factor")
            && topic.replication_factor != replica_count
        {
            topic.assignment.clear();
        } else {
            check_matches_assignment(
                &overlay,
                "replication-factor",
                u32::from(topic.replication_factor),
                u32::from(replica_count),
            )?;
            topic.replication_factor = replica_count;
        }
    }
    check_default_size(&table.required("name"), &topic, cluster)?;
    topic.config = topic_config(&topic.name, table.get("config").as_ref(), kafkas, ignored_keys)?;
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
pub(crate) fn server_size_note(
    root: &ValidatedTable<'_>,
    cluster: &Cluster,
) -> ParseResult<Option<String>> {
    let size = |config: &BrokerConfig| (config.num_partitions, config.default_replication_factor);
    let server =
        cluster.servers.iter().find(|server| size(&server.config) != size(&cluster.config));
    let Some(server) = server else { return Ok(None) };
    let has_size = |topic: &ValidatedTable<'_>| {
        topic.has("assignment") || (topic.has("partitions") && topic.has("replication-factor"))
    };
    let note = format!(
        "a topic without a size takes `num.partitions` and `default.replication.factor` from \
         [cluster], not from {}",
        server.process
    );
    Ok((!root.tables("topics", &TOPIC)?.iter().all(has_size)).then_some(note))
}

/// Returns an error if a topic is too large. A stated size has already been checked, so the size
/// comes from the brokers' defaults.
fn check_default_size(item: &KeyItem<'_>, topic: &NewTopic, cluster: &Cluster) -> ParseResult<()> {
    if topic.replication_factor > cluster.initial_brokers() {
        let error = too_many_replicas(item, u64::from(topic.replication_factor), cluster);
        return Err(error.help("lower `default.replication.factor`, or set `replication-factor`"));
    }
    if topic.assignment.is_empty() && i64::from(topic.partitions) > PARTITIONS_MAX {
        let error = item.error(format!("a topic can have at most {PARTITIONS_MAX} partitions"));
        return Err(error.help("lower `num.partitions`, or set `partitions`"));
    }
    Ok(())
}

/// Returns an error if `key` is set and contradicts `assignment`.
fn check_matches_assignment(
    overlay: &TableOverlay<'_, '_>,
    key: &str,
    value: u32,
    assigned: u32,
) -> ParseResult<()> {
    let error = |item: &KeyItem<'_>| {
        item.error(format!("`{key}` is {value}, but `assignment` implies {assigned}"))
    };
    overlay.get(key, |item| if value == assigned { Ok(()) } else { Err(error(item)) }).map(|_| ())
}

/// Returns the topic configuration keys that the simulator models. If a key is set several times,
/// the last value is used.
fn topic_config(
    name: &str,
    item: Option<&KeyItem<'_>>,
    settings: Vec<KeyValue<'_>>,
    ignored_keys: &mut Vec<String>,
) -> ParseResult<Vec<(String, String)>> {
    // This configuration is used only for validation. The broker defaults apply to any key that the
    // topic does not set.
    let mut check = TopicConfig::of(Profile::Kafka);
    let mut config: Vec<(String, String)> = Vec::new();
    let set = |key: &str, value: &str| {
        check.set(key, value)?;
        // A `--set` option overrides the value in the file.
        config.retain(|(other, _)| other != key);
        config.push((key.to_owned(), value.to_owned()));
        Ok(())
    };
    let configured = configure(Owner::Topic, item, settings, set, |_, _| Ok(()))?;
    ignored_keys.extend(configured.ignored_keys.iter().map(|key| format!("topic.{name}.{key}")));
    Ok(config)
}

fn replication_factor(item: &KeyItem<'_>, cluster: &Cluster) -> ParseResult<u16> {
    let factor = item.number(1, i64::from(BrokerSet::MAX))?;
    // The cluster would reject the topic with INVALID_REPLICATION_FACTOR, and its clients would
    // wait for it forever.
    if factor <= cluster.initial_brokers() {
        Ok(factor)
    } else {
        Err(too_many_replicas(item, u64::from(factor), cluster))
    }
}

fn too_many_replicas(item: &KeyItem<'_>, factor: u64, cluster: &Cluster) -> ScenarioError {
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

fn assignment(item: &KeyItem<'_>, cluster: &Cluster) -> ParseResult<Vec<Vec<BrokerId>>> {
    let mut partitions: Vec<Vec<BrokerId>> = Vec::new();
    for list in item.items()? {
        let mut replicas: Vec<BrokerId> = Vec::new();
        for member in list.items()? {
            let broker = BrokerId(
                member
                    .number(i64::from(cluster.first_broker().0.min(1)), i64::from(BrokerId::MAX))?,
            );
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
pub(crate) fn topic_name(item: &KeyItem<'_>, name: &str) -> ParseResult<String> {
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
    root: &ValidatedTable<'_>,
    declared: &[NewTopic],
    cluster: &Cluster,
) -> ParseResult<Vec<(String, u32)>> {
    if !cluster.config.auto_create_topics {
        return Ok(Vec::new());
    }
    let declared = &declared.iter().map(|topic| topic.name.as_str()).collect();
    let mut all = Vec::new();
    for table in root.tables("producers", &PRODUCER)? {
        all.push(referenced_topic(&table.required("topic"), declared)?);
    }
    for table in root.tables("consumers", &CONSUMER)? {
        for key in ["assign", "topics"] {
            let items = table.get(key).map_or(Ok(Vec::new()), |item| item.items())?;
            all.extend(
                items
                    .iter()
                    .map(|item| referenced_topic(item, declared))
                    .collect::<ParseResult<Vec<_>>>()?,
            );
        }
    }
    let with_partition_count = |name: String| {
        let size = auto_created_partitions(&name, &cluster.config);
        (name, size)
    };
    Ok(all.into_iter().map(with_partition_count).collect())
}

/// Returns the partition count of an automatically created topic.
pub(crate) fn auto_created_partitions(topic: &str, config: &BrokerConfig) -> u32 {
    if topic == OFFSETS_TOPIC { config.offsets_topic_partitions } else { config.num_partitions }
}

/// Returns the topic name in a value such as `orders` or `orders-0`.
fn referenced_topic(item: &KeyItem<'_>, declared: &BTreeSet<&str>) -> ParseResult<String> {
    let text = item.text()?;
    let is_declared = declared.contains(text);
    let partition = text.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok());
    let topic = partition.filter(|_| !is_declared).map_or(text, |(topic, _)| topic);
    topic_name(item, topic)
}

/// Parses the topic of a `create-topic` command.
pub(crate) fn parse_create_topic<'t>(
    item: &KeyItem<'_>,
    name: String,
    tokens: impl Iterator<Item = &'t str>,
    cluster: &Cluster,
) -> ParseResult<NewTopic> {
    let mut topic = default_topic(name, cluster);
    let mut check = TopicConfig::of(Profile::Kafka);
    for token in tokens {
        let Some((key, value)) = token.split_once('=') else {
            return Err(item.error(format!("expected KEY=VALUE, but found `{token}`")));
        };
        let number = |max: i64| {
            let number =
                value.parse::<u16>().ok().filter(|number| (1..=max).contains(&i64::from(*number)));
            number.ok_or_else(|| {
                item.error(format!("`{key}` must be an integer from 1 to {max}, not `{value}`"))
            })
        };
        match key {
            "partitions" => topic.partitions = u32::from(number(PARTITIONS_MAX)?),
            "replication-factor" => {
                topic.replication_factor = number(i64::from(BrokerSet::MAX))?;
                if topic.replication_factor > cluster.initial_brokers() {
                    return Err(too_many_replicas(
                        item,
                        u64::from(topic.replication_factor),
                        cluster,
                    ));
                }
            }
            _ => {
                let setting = KeyValue::from_item(item, key, value);
                configure(
                    Owner::Topic,
                    None,
                    vec![setting],
                    |key, value| check.set(key, value),
                    |_, _| Ok(()),
                )?;
                topic.config.push((key.to_owned(), Owner::Topic.standard_spelling(key, value)));
            }
        }
    }
    check_default_size(item, &topic, cluster)?;
    Ok(topic)
}
