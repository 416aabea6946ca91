//! The part of a scenario that an audit tests: the cluster, the topics and the settings of the clients.
//!
//! The scenario's own faults, loads and expectations are left out. Topics that every failure affects in the same way are tested
//! once, and each topic is tested with at most three partitions, so the time of an audit depends on the number of distinct
//! configurations.

use std::collections::{BTreeMap, BTreeSet};

use toml::{Table, Value};
use tribunal::config::{Profile, Release, TopicConfig};
use tribunal::event::counted;
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::protocol::NewTopic;
use tribunal::scenario::Scenario;
use tribunal::time::Duration;
use tribunal_console::problem::Problem;

use super::placement::{most_in_one_rack, riskiest, spread};
use super::{Setting, overrides};

const KEPT: [&str; 11] =
    ["edition", "profile", "cluster", "servers", "variants", "network", "disk", "regions", "topics", "producers", "consumers"];
const KEPT_OF_PRODUCERS: [&str; 6] = ["id", "topic", "count", "kafka", "config", "transactions"];
const KEPT_OF_CONSUMERS: [&str; 9] = ["id", "count", "kafka", "config", "group", "instance", "topics", "pattern", "processing"];

const PARTITIONS_MAX: usize = 3;
/// The most partitions of an internal topic. An idle partition costs as much simulation time as a busy one.
const INTERNAL_PARTITIONS_MAX: u32 = 3;
/// A retention limit above these values cannot delete anything during a run.
const RETENTION_MS_NOTICED: i64 = 600_000;
const RETENTION_BYTES_NOTICED: i64 = 1 << 20;

#[derive(Clone, Debug)]
pub struct Subject {
    table: Table,
    /// The number of topics in the scenario.
    topics: usize,
    assumed: Vec<String>,
}

/// A subject with its settings applied and its replicas placed.
#[derive(Clone, Debug)]
pub(super) struct AuditedCluster {
    pub table: Table,
    pub scenario: Scenario,
    all_topics: usize,
}

/// Returns the tables of a list such as `[[topics]]`.
pub(super) fn tables<'t>(root: &'t mut Table, list: &str) -> impl Iterator<Item = &'t mut Table> + use<'t> {
    root.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten().filter_map(Value::as_table_mut)
}

/// Returns a nested table, which is created if it is missing.
pub(super) fn nested<'t>(table: &'t mut Table, key: &str) -> &'t mut Table {
    let value = table.entry(key).or_insert_with(|| Table::new().into());
    if !value.is_table() {
        *value = Table::new().into();
    }
    value.as_table_mut().expect("the value was just made a table")
}

pub(super) fn text<'t>(table: &'t Table, key: &str) -> &'t str {
    table.get(key).and_then(Value::as_str).unwrap_or_default()
}

fn retain(root: &mut Table, list: &str, mut keeps: impl FnMut(&mut Table) -> bool) {
    root.get_mut(list)
        .and_then(Value::as_array_mut)
        .into_iter()
        .for_each(|all| all.retain_mut(|it| it.as_table_mut().is_some_and(&mut keeps)));
}

fn push(root: &mut Table, list: &str, table: Table) {
    if let Some(all) = root.entry(list).or_insert_with(|| Value::Array(Vec::new())).as_array_mut() {
        all.push(table.into());
    }
}

/// Parses a generated scenario. An error is reported without a snippet, because the user has never seen this text.
pub(super) fn read(table: &Table) -> Result<Scenario, Problem> {
    Scenario::read(&table.to_string(), "audit").map_err(|error| Problem::Other { message: error.message, help: error.help })
}

pub(super) fn effective_config(scenario: &Scenario, topic: &NewTopic) -> TopicConfig {
    let mut config = scenario.cluster.topic_defaults.clone();
    topic.config.iter().for_each(|(key, value)| _ = config.set(key, value));
    config
}

impl Subject {
    pub fn new(scenario: &Scenario) -> Result<Self, Problem> {
        if scenario.topics.is_empty() {
            return Err(Problem::with_help(format!("{} has no topics to audit", scenario.file), "add a [[topics]] table"));
        }
        // The seed is the only value that can exceed the integers of `toml::Table`, and it is not needed.
        let is_seed = |line: &&str| line.strip_prefix("seed").is_some_and(|rest| rest.trim_start().starts_with('='));
        let without_seed: Vec<&str> = scenario.text.lines().filter(|line| !is_seed(line)).collect();
        let mut table: Table =
            without_seed.join("\n").parse().map_err(|error| Problem::new(format!("{}: {error}", scenario.file)))?;
        let mut assumed = Vec::new();
        let left_out: Vec<&str> = ["faults", "chaos", "admin", "users", "clocks", "services", "vary"]
            .into_iter()
            .filter(|key| table.contains_key(*key))
            .collect();
        if !left_out.is_empty() {
            assumed.push(format!("The audit leaves out these parts of the scenario: {}.", left_out.join(", ")));
        }
        table.retain(|key, _| KEPT.contains(&key));
        table.extend([("name".to_owned(), "audit".into()), ("duration".to_owned(), "30d".into())]);
        tables(&mut table, "servers").for_each(|server| _ = server.remove("start"));
        retain(&mut table, "servers", |server| server.len() > 1);
        let kept = representatives(scenario);
        keep_clients(&mut table, scenario, &kept, &mut assumed);
        retain(&mut table, "topics", |topic| kept.contains(text(topic, "name")));
        let names: BTreeSet<String> = ["producers", "consumers"]
            .into_iter()
            .flat_map(|list| table.get(list)?.as_array().cloned())
            .flatten()
            .filter_map(|it| Some(it.get("id")?.as_str()?.to_owned()))
            .collect();
        for region in tables(&mut table, "regions") {
            let is_known = |name: &str| {
                names.contains(name)
                    || scenario.cluster.servers().any(|server| server.to_string() == name)
                    || name.rsplit_once('-').is_some_and(|(id, _)| names.contains(id))
            };
            region
                .get_mut("machines")
                .and_then(Value::as_array_mut)
                .into_iter()
                .for_each(|all| all.retain(|name| name.as_str().is_some_and(is_known)));
        }
        if kept.len() < scenario.topics.len() {
            assumed.push(format!("The audit runs {} of the scenario's {} topics, because the others differ only in settings that these failures do not involve.", kept.len(), scenario.topics.len()));
        }
        Ok(Self { table, topics: scenario.topics.len(), assumed })
    }

    /// Returns what the audit assumed in addition to the scenario, as complete sentences.
    #[must_use]
    pub fn assumed(&self) -> &[String] {
        &self.assumed
    }

    pub(super) fn with(&self, settings: &[Setting]) -> Result<AuditedCluster, Problem> {
        let mut table = self.table.clone();
        settings.iter().try_for_each(|(key, value)| overrides::apply(&mut table, key, value))?;
        let unplaced = read(&table)?;
        let cluster = &unplaced.cluster;
        let rack_of = |broker: &BrokerId| cluster.rack_of(ProcessId::Broker(*broker));
        let brokers: Vec<_> = cluster.initial_broker_ids().map(|broker| (broker, rack_of(&broker))).collect();
        let mut leaders = 0..;
        for (entry, topic) in tables(&mut table, "topics").zip(&unplaced.topics) {
            let mut assignment = riskiest(&topic.assignment, PARTITIONS_MAX, rack_of);
            if assignment.is_empty() {
                let firsts = leaders.by_ref().take(PARTITIONS_MAX.min(topic.partitions as usize));
                assignment = firsts.map(|first| spread(&brokers, first, topic.replication_factor.into())).collect();
            }
            let ids = |replicas: Vec<BrokerId>| replicas.into_iter().map(|broker| i64::from(broker.0)).collect::<Vec<_>>();
            entry.retain(|key, _| key == "name" || key == "config");
            entry.insert("assignment".to_owned(), assignment.into_iter().map(ids).collect::<Vec<_>>().into());
        }
        let sizes = [
            ("offsets.topic.num.partitions", cluster.config.offsets_topic_partitions),
            ("transaction.state.log.num.partitions", cluster.config.transactions_topic_partitions),
        ];
        for (key, count) in sizes {
            let count = Value::from(count.min(INTERNAL_PARTITIONS_MAX));
            tables(&mut table, "servers")
                .filter_map(|server| server.get_mut("config")?.as_table_mut())
                .for_each(|own| _ = own.remove(key));
            nested(nested(&mut table, "cluster"), "config").insert(key.to_owned(), count);
        }
        Ok(AuditedCluster { scenario: read(&table)?, table, all_topics: self.topics })
    }
}

/// Returns the names of the topics that the audit runs.
fn representatives(scenario: &Scenario) -> BTreeSet<&str> {
    // The `Debug` text identifies a client's settings, whose types are not ordered.
    let mut clients: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for producer in scenario.producers.iter().map(|producer| &producer.setup) {
        let config = tribunal::config::ProducerConfig { transactional_id: None, ..producer.config.clone() };
        clients
            .entry(&producer.topic)
            .or_default()
            .insert(format!("{config:?} {:?} {:?}", producer.transactions, producer.variants));
    }
    let mut kept = BTreeSet::new();
    for consumer in scenario.consumers.iter().map(|consumer| &consumer.setup) {
        kept.extend(consumer.application.writes.as_ref().map(|writes| writes.topic.as_str()));
        for topic in &consumer.subscribe {
            clients.entry(topic).or_default().insert(format!("{:?}", consumer.config.group_id));
        }
    }
    let mut seen = BTreeSet::new();
    for topic in &scenario.topics {
        let config = effective_config(scenario, topic);
        let noticed = |key: &str, most: i64| {
            config.get(key).and_then(|value| value.parse::<i64>().ok()).filter(|value| (0..most).contains(value))
        };
        let retention = (
            noticed("retention.ms", RETENTION_MS_NOTICED),
            noticed("retention.bytes", RETENTION_BYTES_NOTICED),
            noticed("max.message.bytes", 1 << 16),
        );
        let rack_of = |broker: &BrokerId| scenario.cluster.rack_of(ProcessId::Broker(*broker));
        let exposure = topic.assignment.iter().map(|replicas| most_in_one_rack(replicas, rack_of)).max();
        let durability = (config.min_insync_replicas, config.unclean_leader_election, config.flush_messages, config.flush_interval);
        if seen.insert((topic.replication_factor, exposure, durability, retention, clients.get(topic.name.as_str()))) {
            kept.insert(&topic.name);
        }
    }
    kept
}

/// Keeps the settings of the clients of the `kept` topics, and adds clients for the topics that have none.
fn keep_clients(table: &mut Table, scenario: &Scenario, kept: &BTreeSet<&str>, assumed: &mut Vec<String>) {
    let mut unwritten = kept.clone();
    retain(table, "producers", |producer| {
        producer.retain(|key, _| KEPT_OF_PRODUCERS.contains(&key));
        // A producer that names a partition writes to the whole topic instead, because the audit selects the partitions.
        let named = text(producer, "topic");
        let is_topic = scenario.topics.iter().any(|topic| topic.name == named);
        let topic = kept.get(if is_topic { named } else { named.rsplit_once('-').map_or(named, |(topic, _)| topic) }).copied();
        topic.inspect(|topic| _ = (unwritten.remove(topic), producer.insert("topic".to_owned(), (*topic).into()))).is_some()
    });
    let mut unread = kept.clone();
    retain(table, "consumers", |consumer| {
        consumer.retain(|key, _| KEPT_OF_CONSUMERS.contains(&key));
        let Some(topics) = consumer.get_mut("topics").and_then(Value::as_array_mut) else {
            return consumer.contains_key("pattern");
        };
        topics.retain(|topic| topic.as_str().is_some_and(|topic| kept.contains(topic)));
        topics.iter().filter_map(Value::as_str).for_each(|topic| _ = unread.remove(topic));
        !topics.is_empty()
    });
    if !unwritten.is_empty() {
        assumed.push("A topic without a producer in the scenario gets an idempotent producer with `acks=all`.".to_owned());
    }
    for (number, topic) in (1..).zip(unwritten) {
        let id = format!("audit-producer{number}");
        push(table, "producers", toml::toml! { id = id topic = topic config = { acks = "all", "enable.idempotence" = true } });
    }
    if !unread.is_empty() {
        assumed.push(
            "A topic without a consumer group in the scenario gets a group of two consumers with the default settings.".to_owned(),
        );
        let topics: Vec<&str> = unread.into_iter().collect();
        push(table, "consumers", toml::toml! { id = "audit-consumer" count = 2 group = "audit-consumers" topics = topics });
    }
}

impl AuditedCluster {
    /// Returns a time that is meant for Kafka's real timeouts, scaled to the scenario's profile.
    pub fn seconds(&self, seconds: u64) -> Duration {
        Duration::from_millis(seconds * if self.scenario.profile == Profile::Fast { 100 } else { 1_000 })
    }

    pub fn description(&self) -> String {
        let cluster = &self.scenario.cluster;
        let ids: Vec<String> = cluster.initial_broker_ids().map(|broker| broker.to_string()).collect();
        let ids = match ids.as_slice() {
            [first, _, _, _, _, _, .., last] => format!("{first} to {last}"),
            all => all.join(", "),
        };
        let release = cluster.release.unwrap_or_else(Release::latest);
        format!("{} ({ids}), Kafka {release}, {}", counted(cluster.initial_brokers(), "broker"), counted(self.all_topics, "topic"))
    }
}
