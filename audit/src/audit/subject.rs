//! The part of a scenario that an audit tests: the cluster, the topics and the settings of the
//! clients.
//!
//! The scenario's own faults, loads and expectations are left out. Topics that every failure
//! affects in the same way are tested once, and each topic is tested with at most three partitions,
//! so the time of an audit depends on the number of distinct configurations.

use tribunal_console::problem::Problem;
use tribunal_core::config::{Profile, Release, TopicConfig};
use tribunal_core::event::counted;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::protocol::NewTopic;
use tribunal_core::scenario::{Document, Literal, Scenario};
use tribunal_core::sorted::StableSort;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::time::Duration;

use super::coverage::Coverage;
use super::inputs;
use super::placement::{max_replicas_per_rack, riskiest_partitions, spread_replicas};
use super::{Setting, overrides};
use crate::import::{Defect, Gap, Notes};
use tribunal_core::config::ProducerConfig;

const RETAINED_KEYS: [&str; 12] = [
    "audit",
    "invalid-settings",
    "profile",
    "cluster",
    "servers",
    "variants",
    "network",
    "disk",
    "regions",
    "topics",
    "producers",
    "consumers",
];
const RETAINED_PRODUCER_KEYS: [&str; 6] =
    ["id", "topic", "count", "kafka", "config", "transactions"];
const RETAINED_CONSUMER_KEYS: [&str; 9] =
    ["id", "count", "kafka", "config", "group", "instance", "topics", "pattern", "processing"];

/// The prefixes of the clients that the audit adds.
const ADDED_PRODUCER: &str = "audit-producer";
const ADDED_CONSUMER: &str = "audit-consumer";

/// The key of `--set` that says whether `leader-partition` separates its server from the other
/// `servers` or from the `producers`.
pub(super) const PARTITION_FROM: &str = "partition-from";

const PARTITIONS_MAX: usize = 3;
/// The most partitions of an internal topic. An idle partition costs as much simulation time as a
/// busy one.
const INTERNAL_PARTITIONS_MAX: u32 = 3;
/// A retention limit above these values cannot delete anything during a run.
const RETENTION_MS_THRESHOLD: i64 = 600_000;
const RETENTION_BYTES_THRESHOLD: i64 = 1 << 20;

#[derive(Clone, Debug)]
pub struct Subject {
    table: Document,
    /// The number of topics in the scenario.
    topics: usize,
    assumptions: Vec<String>,
    configured_consumers: SortedSet<String>,
    early_committers: SortedSet<String>,
    pub(super) coverage: Coverage,
    pub(super) gaps: Vec<Gap>,
    pub(super) defects: Vec<Defect>,
    /// The source of each setting that does not have its default, keyed as in `--set`.
    pub(super) sources: SortedMap<String, String>,
    /// The files that were read.
    pub(super) files: Vec<String>,
}

/// A subject with its settings applied and its replicas placed.
#[derive(Clone, Debug)]
pub(super) struct AuditedCluster {
    pub table: Document,
    pub scenario: Scenario,
    /// The names of the servers that lose their data when they are replaced.
    pub ephemeral: Vec<String>,
    /// The IDs of the consumers that have a setting or a group name. The other consumers were only
    /// added to read the topics.
    pub configured_consumers: SortedSet<String>,
    /// The IDs of the consumers that commit their initial positions.
    pub early_committers: SortedSet<String>,
    /// Whether `leader-partition` separates its server from the producers.
    pub partitions_producers: bool,
    all_topics: usize,
}

pub(super) fn is_added_client(id: &str) -> bool {
    id.starts_with(ADDED_PRODUCER) || id == ADDED_CONSUMER
}

/// Parses a generated scenario. An error is reported without a snippet, because the user has never
/// seen this text.
pub(super) fn parse_scenario(table: &Document) -> Result<Scenario, Problem> {
    Scenario::read(&table.sorted_text(), "audit")
        .map_err(|error| Problem::Other { message: error.message, help: error.help })
}

pub(super) fn effective_config(scenario: &Scenario, topic: &NewTopic) -> TopicConfig {
    let mut config = scenario.cluster.topic_defaults.clone();
    topic.config.iter().for_each(|(key, value)| _ = config.set(key, value));
    config
}

/// Returns a setting's value if it is a limit below `threshold`.
fn limit_below(config: &TopicConfig, key: &str, threshold: i64) -> Option<i64> {
    config.get(key)?.parse().ok().filter(|value| (0..threshold).contains(value))
}

fn short_retention(config: &TopicConfig) -> [Option<i64>; 2] {
    [
        limit_below(config, "retention.ms", RETENTION_MS_THRESHOLD),
        limit_below(config, "retention.bytes", RETENTION_BYTES_THRESHOLD),
    ]
}

pub(super) fn has_short_retention(config: &TopicConfig) -> bool {
    short_retention(config) != [None; 2]
}

impl Subject {
    pub fn new(scenario: &Scenario) -> Result<Self, Problem> {
        if scenario.topics.is_empty() {
            return Err(Problem::with_help(
                format!("{} has no topics to audit", scenario.file),
                "add a [[topics]] table",
            ));
        }
        let mut table = scenario
            .document()
            .ok_or_else(|| Problem::new(format!("{} is not valid TOML", scenario.file)))?;
        let mut assumptions = Vec::new();
        let omitted: Vec<&str> =
            ["faults", "chaos", "admin", "users", "clocks", "services", "vary"]
                .into_iter()
                .filter(|key| table.has(key))
                .collect();
        if !omitted.is_empty() {
            assumptions.push(format!(
                "The audit leaves out these parts of the scenario: {}.",
                omitted.join(", ")
            ));
        }
        let (gaps, defects, sources) = (
            inputs::gaps(&table, &scenario.file),
            inputs::defects(&table),
            inputs::sources(&table, scenario),
        );
        table.edit_existing_table("audit", |audit| audit.retain(|key| key == "ephemeral-storage"));
        table.retain_tables("consumers", |consumer| !consumer.has("share-group"));
        let is_configured = |consumer: &Document| {
            consumer.has("group")
                && (consumer.has("config")
                    || consumer.has("processing")
                    || consumer.string("group") != consumer.string("id"))
        };
        let configured_consumers = table
            .tables("consumers")
            .filter(is_configured)
            .filter_map(|consumer| Some(consumer.string("id")?.to_owned()))
            .collect();
        let early_committers = inputs::early_committers(&table, scenario);
        table.retain(|key| RETAINED_KEYS.contains(&key));
        table.set("name", "audit");
        table.set("duration", "30d");
        table.retain_tables("servers", |server| {
            server.remove("start");
            server.keys().count() > 1
        });
        let representatives = representatives(scenario);
        let audited_topics = representatives.values().map(String::as_str).collect();
        keep_clients(&mut table, scenario, &audited_topics, &mut assumptions);
        table.retain_tables("topics", |topic| {
            topic.string("name").is_some_and(|name| audited_topics.contains(name))
        });
        let names: SortedSet<String> = ["producers", "consumers"]
            .into_iter()
            .flat_map(|list| table.names(list, "id"))
            .collect();
        let is_known = |name: &str| {
            names.contains(name)
                || scenario.cluster.servers().any(|server| server.to_string() == name)
                || name.rsplit_once('-').is_some_and(|(id, _)| names.contains(id))
        };
        table.edit_tables("regions", |region| {
            region.retain_items("machines", |name| name.as_str().is_some_and(is_known));
        });
        if audited_topics.len() < scenario.topics.len() {
            assumptions.push(format!(
                "The audit runs {} of the scenario's {} topics, because the others differ only in \
                 settings that these failures do not involve.",
                audited_topics.len(),
                scenario.topics.len()
            ));
        }
        Ok(Self {
            table,
            topics: scenario.topics.len(),
            assumptions,
            configured_consumers,
            early_committers,
            coverage: Coverage::new(scenario, representatives),
            gaps,
            defects,
            sources,
            files: vec![scenario.file.clone()],
        })
    }

    /// Replaces the scenario's file with the files that the scenario was imported from.
    #[must_use]
    pub fn with_import_notes(mut self, notes: &Notes) -> Self {
        for (kept, topic) in &notes.omitted_topics {
            self.coverage.add_topic(kept, topic.clone());
        }
        let sources = notes.sources().map(|setting| (setting.key, setting.source)).collect();
        Self { sources, files: notes.files().map(|(name, _)| name.to_owned()).collect(), ..self }
    }

    /// Turns the gaps with this name into assumptions, so that they no longer make the audit
    /// incomplete.
    pub fn accept(&mut self, item: &str) {
        let first = self.gaps.iter().find(|gap| gap.item == item);
        self.assumptions.push(match first {
            Some(gap) => format!(
                "{}: `{item}` does not affect the result, because --accept names it.",
                gap.location
            ),
            None => format!("--accept {item} has no effect, because no such item was found."),
        });
        self.gaps.retain(|gap| gap.item != item);
    }

    /// Returns what the audit assumed in addition to the scenario, as complete sentences.
    #[must_use]
    pub fn assumptions(&self) -> &[String] {
        &self.assumptions
    }

    /// Returns whether the scenario lists the replicas of any topic.
    pub(super) fn has_assignments(&self) -> bool {
        self.table.tables("topics").any(|topic| topic.has("assignment"))
    }

    pub(super) fn with_settings(&self, settings: &[Setting]) -> Result<AuditedCluster, Problem> {
        let mut table = self.table.clone();
        // More replicas can need the additional brokers, whatever the order of the settings is.
        let mut ordered = Vec::from_iter(settings.iter().filter(|(key, _)| key != PARTITION_FROM));
        ordered.stable_sort_by_key(|(key, _)| key != "brokers");
        ordered.iter().try_for_each(|(key, value)| overrides::apply(&mut table, key, value))?;
        let unplaced = parse_scenario(&table)?;
        let cluster = &unplaced.cluster;
        let rack_of = |broker: &BrokerId| cluster.rack_of(ProcessId::Broker(*broker));
        let brokers: Vec<_> =
            cluster.initial_broker_ids().map(|broker| (broker, rack_of(&broker))).collect();
        let mut leaders = 0..;
        let mut entries: Vec<Document> = table.tables("topics").collect();
        for (entry, topic) in entries.iter_mut().zip(&unplaced.topics) {
            let mut assignment = riskiest_partitions(&topic.assignment, PARTITIONS_MAX, rack_of);
            if assignment.is_empty() {
                let first_replicas =
                    leaders.by_ref().take(PARTITIONS_MAX.min(topic.partitions as usize));
                assignment = first_replicas
                    .map(|first| spread_replicas(&brokers, first, topic.replication_factor.into()))
                    .collect();
            }
            // Any replica can become the leader, and a leader that shares its rack with a follower
            // is the worst case.
            for replicas in &mut assignment {
                let racks: Vec<&str> = replicas.iter().filter_map(rack_of).collect();
                replicas.stable_sort_by_key(|broker| {
                    std::cmp::Reverse(
                        racks.iter().filter(|rack| Some(**rack) == rack_of(broker)).count(),
                    )
                });
            }
            let ids = |replicas: Vec<BrokerId>| {
                replicas.into_iter().map(|broker| i64::from(broker.0)).collect::<Vec<_>>()
            };
            entry.retain(|key| key == "name" || key == "config");
            entry.set("assignment", assignment.into_iter().map(ids).collect::<Vec<_>>());
        }
        table.set("topics", entries);
        let sizes = [
            ("offsets.topic.num.partitions", cluster.config.offsets_topic_partitions),
            ("transaction.state.log.num.partitions", cluster.config.transactions_topic_partitions),
        ];
        for (key, count) in sizes {
            overrides::set_on_all_servers(
                &mut table,
                key,
                count.min(INTERNAL_PARTITIONS_MAX).into(),
            );
        }
        // A retention check can coincide with any outage, but with the default interval it would
        // not happen during a run.
        if unplaced
            .topics
            .iter()
            .any(|topic| has_short_retention(&effective_config(&unplaced, topic)))
        {
            overrides::set_on_all_servers(
                &mut table,
                "log.retention.check.interval.ms",
                1_000.into(),
            );
        }
        let ephemeral = table.table("audit").unwrap_or_default().list("ephemeral-storage");
        let ephemeral: Vec<String> =
            ephemeral.iter().filter_map(|name| Some(name.as_str()?.to_owned())).collect();
        if let Some(name) = ephemeral
            .iter()
            .find(|name| cluster.servers().all(|server| server.to_string() != **name))
        {
            return Err(Problem::with_help(
                format!("`ephemeral-storage` names `{name}`, which is not a server"),
                "use a name such as b1 or k1",
            ));
        }
        // Controllers without persistent storage can only run in a static quorum, which accepts a
        // voter with a new disk.
        if cluster.controllers().iter().any(|voter| ephemeral.contains(&voter.to_string())) {
            table.edit_table("variants", |variants| variants.set_default("voter-uuid", "off"));
        }
        let side = settings.iter().rfind(|(key, _)| key == PARTITION_FROM);
        let partitions_producers = match side.map(|(_, value)| value.as_str()) {
            Some("producers") => true,
            // A single server has no other links that could fail.
            Some("servers") | None => {
                cluster.initial_brokers() == 1 && cluster.is_combined && cluster.standbys == 0
            }
            Some(other) => {
                let message =
                    format!("--set {PARTITION_FROM}={other}: expected servers or producers");
                return Err(Problem::new(message));
            }
        };
        Ok(AuditedCluster {
            partitions_producers,
            scenario: parse_scenario(&table)?,
            table,
            ephemeral,
            configured_consumers: self.configured_consumers.clone(),
            early_committers: self.early_committers.clone(),
            all_topics: self.topics,
        })
    }
}

/// Returns, for each topic, the topic that the audit runs in its place.
fn representatives(scenario: &Scenario) -> SortedMap<String, String> {
    // The `Debug` text identifies a client's settings, whose types are not ordered.
    let mut clients: SortedMap<&str, SortedSet<String>> = SortedMap::new();
    for producer in scenario.producers.iter().map(|producer| &producer.setup) {
        let config = ProducerConfig { transactional_id: None, ..producer.config.clone() };
        clients
            .entry(&producer.topic)
            .or_default()
            .insert(format!("{config:?} {:?} {:?}", producer.transactions, producer.variants));
    }
    let mut outputs = SortedSet::new();
    for consumer in scenario.consumers.iter().map(|consumer| &consumer.setup) {
        outputs.extend(consumer.application.writes.as_ref().map(|writes| writes.topic.as_str()));
        for topic in &consumer.subscribe {
            clients.entry(topic).or_default().insert(format!("{:?}", consumer.config.group_id));
        }
    }
    let mut first_of_kind = SortedMap::new();
    let mut representatives = SortedMap::new();
    for topic in &scenario.topics {
        let config = effective_config(scenario, topic);
        let policy = config.get("cleanup.policy").filter(|_| has_short_retention(&config));
        let retention =
            (short_retention(&config), policy, limit_below(&config, "max.message.bytes", 1 << 16));
        let rack_of = |broker: &BrokerId| scenario.cluster.rack_of(ProcessId::Broker(*broker));
        let exposure =
            topic.assignment.iter().map(|replicas| max_replicas_per_rack(replicas, rack_of)).max();
        let durability = (
            config.min_insync_replicas,
            config.unclean_leader_election,
            config.flush_messages,
            config.flush_interval,
        );
        let name = topic.name.as_str();
        let kind = (topic.replication_factor, exposure, durability, retention, clients.get(name));
        let first = *first_of_kind.entry(kind).or_insert(name);
        let audited = if outputs.contains(name) { name } else { first };
        representatives.insert(name.to_owned(), audited.to_owned());
    }
    representatives
}

/// Keeps the settings of the clients of the `audited_topics` topics, and adds clients for the
/// topics that have none.
fn keep_clients(
    table: &mut Document,
    scenario: &Scenario,
    audited_topics: &SortedSet<&str>,
    assumptions: &mut Vec<String>,
) {
    let mut without_producer = audited_topics.clone();
    table.retain_tables("producers", |producer| {
        producer.retain(|key| RETAINED_PRODUCER_KEYS.contains(&key));
        // A producer that names a partition writes to the whole topic instead, because the audit
        // selects the partitions.
        let topic_name = producer.string("topic").unwrap_or_default();
        let is_topic = scenario.topics.iter().any(|topic| topic.name == topic_name);
        let topic = audited_topics
            .get(if is_topic {
                topic_name
            } else {
                topic_name.rsplit_once('-').map_or(topic_name, |(topic, _)| topic)
            })
            .copied();
        let Some(topic) = topic else { return false };
        // A transactional producer stops while its coordinator's followers lag, and the followers
        // of an idle topic stay in the ISR.
        if !producer.table("config").is_some_and(|config| config.has("transactional.id")) {
            without_producer.remove(topic);
        }
        producer.set("topic", topic);
        true
    });
    let mut without_consumer = audited_topics.clone();
    table.retain_tables("consumers", |consumer| {
        consumer.retain(|key| RETAINED_CONSUMER_KEYS.contains(&key));
        let Some(mut topics) = consumer.get("topics").and_then(|topics| topics.to_list()) else {
            return consumer.has("pattern");
        };
        topics.retain(|topic| topic.as_str().is_some_and(|topic| audited_topics.contains(topic)));
        topics
            .iter()
            .filter_map(Literal::as_str)
            .for_each(|topic| _ = without_consumer.remove(topic));
        consumer.set("topics", topics);
        consumer.count("topics") > 0
    });
    if !without_producer.is_empty() {
        assumptions.push(
            "A topic without a nontransactional producer gets an idempotent producer with \
             `acks=all`."
                .to_owned(),
        );
    }
    let producers = (1..).zip(without_producer).map(|(number, topic)| {
        let config = Document::from_entry("acks", "all").with("enable.idempotence", true);
        Document::from_entry("id", format!("{ADDED_PRODUCER}{number}"))
            .with("topic", topic)
            .with("config", config)
    });
    table.append("producers", producers);
    if !without_consumer.is_empty() {
        assumptions.push(
            "A topic without a consumer group in the scenario gets a group of two consumers with \
             the default settings."
                .to_owned(),
        );
        let topics: Vec<&str> = without_consumer.into_iter().collect();
        let consumers = Document::from_entry("id", ADDED_CONSUMER)
            .with("count", 2)
            .with("group", "audit-consumers");
        table.append("consumers", [consumers.with("topics", topics)]);
    }
}

impl AuditedCluster {
    /// Returns a time that is meant for Kafka's real timeouts, scaled to the scenario's profile.
    pub fn seconds(&self, seconds: u64) -> Duration {
        Duration::from_millis(
            seconds * if self.scenario.profile == Profile::Fast { 100 } else { 1_000 },
        )
    }

    /// Returns the ID and the settings of each entry in `[[producers]]`.
    pub fn producers(&self) -> Vec<(String, &ProducerConfig)> {
        let find = |name: &str| {
            self.scenario.producers.iter().find(|producer| producer.setup.name == name)
        };
        let with_config = |id: String| {
            find(&id)
                .or_else(|| find(&format!("{id}-1")))
                .map(|producer| (id, &producer.setup.config))
        };
        self.table.names("producers", "id").into_iter().filter_map(with_config).collect()
    }

    pub fn flushes_every_write(&self) -> bool {
        self.scenario
            .topics
            .iter()
            .all(|topic| effective_config(&self.scenario, topic).flush_messages == 1)
    }

    pub fn description(&self) -> String {
        let cluster = &self.scenario.cluster;
        let ids: Vec<String> =
            cluster.initial_broker_ids().map(|broker| broker.to_string()).collect();
        let ids = match ids.as_slice() {
            [first, _, _, _, _, _, .., last] => format!("{first} to {last}"),
            all => all.join(", "),
        };
        let release = cluster.release.unwrap_or_else(Release::latest);
        format!(
            "{} ({ids}), Kafka {release}, {}",
            counted(cluster.initial_brokers(), "broker"),
            counted(self.all_topics, "topic")
        )
    }
}
