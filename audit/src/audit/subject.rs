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
use tribunal_core::scenario::file::{AuditTable, ConsumerEntry, ProducerEntry, Time, config};
use tribunal_core::scenario::{Scenario, ScenarioError, ScenarioFile};
use tribunal_core::sorted::StableSort;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::time::Duration;

use super::coverage::Coverage;
use super::inputs;
use super::placement::{max_replicas_per_rack, riskiest_partitions, spread_replicas};
use super::{Setting, overrides};
use crate::import::{Defect, Gap, Notes};
use tribunal_core::config::ProducerConfig;

/// A duration that is valid with any other key. Each run replaces it.
const PLACEHOLDER_DURATION: Duration = Duration::from_secs(30 * 86_400);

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
    file: ScenarioFile,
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
    pub file: ScenarioFile,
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

/// Resolves a generated scenario.
pub(super) fn parse_scenario(file: &ScenarioFile) -> Result<Scenario, Problem> {
    Scenario::from_value(file, "audit").map_err(without_snippet)
}

/// Converts an error in a generated scenario, whose text the user has never seen.
pub(super) fn without_snippet(error: ScenarioError) -> Problem {
    Problem::Other { message: error.message, help: error.help }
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
        let whole = scenario.value()?;
        let mut assumptions = Vec::new();
        let omitted = omitted_tables(&whole);
        if !omitted.is_empty() {
            assumptions.push(format!(
                "The audit leaves out these parts of the scenario: {}.",
                omitted.join(", ")
            ));
        }
        let gaps = inputs::gaps(&whole, &scenario.file);
        let defects = inputs::defects(&whole);
        let sources = inputs::sources(&whole, scenario);
        let mut file = retained_tables(whole);
        let is_configured = |consumer: &&ConsumerEntry| {
            consumer.group.as_ref().is_some_and(|group| {
                !consumer.config.is_empty()
                    || consumer.processing.is_some()
                    || *group != consumer.id
            })
        };
        let configured = file.consumers.iter().filter(is_configured);
        let configured_consumers = configured.map(|consumer| consumer.id.clone()).collect();
        let early_committers = inputs::early_committers(&file, scenario);
        let representatives = representatives(scenario);
        let audited_topics = representatives.values().map(String::as_str).collect();
        keep_producers(&mut file, scenario, &audited_topics, &mut assumptions);
        keep_consumers(&mut file, &audited_topics, &mut assumptions);
        file.topics.retain(|topic| audited_topics.contains(topic.name.as_str()));
        let mut names = SortedSet::new();
        names.extend(file.producers.iter().map(|producer| producer.id.as_str()));
        names.extend(file.consumers.iter().map(|consumer| consumer.id.as_str()));
        let is_known = |name: &str| {
            names.contains(name)
                || scenario.cluster.servers().any(|server| server.to_string() == name)
                || name.rsplit_once('-').is_some_and(|(id, _)| names.contains(id))
        };
        for region in &mut file.regions {
            region.machines.retain(|name| is_known(name));
        }
        if audited_topics.len() < scenario.topics.len() {
            assumptions.push(format!(
                "The audit runs {} of the scenario's {} topics, because the others differ only in \
                 settings that these failures do not involve.",
                audited_topics.len(),
                scenario.topics.len()
            ));
        }
        Ok(Self {
            file,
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
        self.file.topics.iter().any(|topic| topic.assignment.is_some())
    }

    pub(super) fn with_settings(&self, settings: &[Setting]) -> Result<AuditedCluster, Problem> {
        let mut file = self.file.clone();
        // More replicas can need the additional brokers, whatever the order of the settings is.
        let mut ordered = Vec::from_iter(settings.iter().filter(|(key, _)| key != PARTITION_FROM));
        ordered.stable_sort_by_key(|(key, _)| key != "brokers");
        ordered.iter().try_for_each(|(key, value)| overrides::apply(&mut file, key, value))?;
        let unplaced = parse_scenario(&file)?;
        let cluster = &unplaced.cluster;
        let rack_of = |broker: &BrokerId| cluster.rack_of(ProcessId::Broker(*broker));
        let brokers: Vec<_> =
            cluster.initial_broker_ids().map(|broker| (broker, rack_of(&broker))).collect();
        let mut leaders = 0..;
        for (entry, topic) in file.topics.iter_mut().zip(&unplaced.topics) {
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
            let ids = |replicas: &Vec<BrokerId>| replicas.iter().map(|broker| broker.0).collect();
            entry.assignment = Some(assignment.iter().map(ids).collect());
            entry.partitions = None;
            entry.replication_factor = None;
            // The request that creates a topic lists these keys, and their order must not change a
            // run.
            entry.config.sort_unstable_keys();
        }
        let sizes = [
            ("offsets.topic.num.partitions", cluster.config.offsets_topic_partitions),
            ("transaction.state.log.num.partitions", cluster.config.transactions_topic_partitions),
        ];
        for (key, count) in sizes {
            let count = count.min(INTERNAL_PARTITIONS_MAX);
            overrides::set_on_all_servers(&mut file, key, &count.to_string())?;
        }
        // A retention check can coincide with any outage, but with the default interval it would
        // not happen during a run.
        if unplaced
            .topics
            .iter()
            .any(|topic| has_short_retention(&effective_config(&unplaced, topic)))
        {
            overrides::set_on_all_servers(&mut file, "log.retention.check.interval.ms", "1000")?;
        }
        let ephemeral = file.audit.clone().unwrap_or_default().ephemeral_storage;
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
            file.variants.entry("voter-uuid".to_owned()).or_insert_with(|| "off".to_owned());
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
            scenario: parse_scenario(&file)?,
            file,
            ephemeral,
            configured_consumers: self.configured_consumers.clone(),
            early_committers: self.early_committers.clone(),
            all_topics: self.topics,
        })
    }
}

/// Returns the names of the tables that the report lists as left out.
fn omitted_tables(whole: &ScenarioFile) -> Vec<&'static str> {
    let tables = [
        ("faults", !whole.faults.is_empty()),
        ("chaos", whole.chaos.is_some()),
        ("admin", !whole.admin.is_empty()),
        ("users", !whole.users.is_empty()),
        ("clocks", !whole.clocks.is_empty()),
        ("services", !whole.services.is_empty()),
        ("vary", !whole.vary.is_empty()),
    ];
    tables.into_iter().filter_map(|(name, is_present)| is_present.then_some(name)).collect()
}

/// Returns the tables that describe the cluster and its clients, without the servers' start times
/// and without share consumers.
fn retained_tables(mut whole: ScenarioFile) -> ScenarioFile {
    for server in &mut whole.servers {
        server.start = None;
    }
    whole.servers.retain(overrides::has_overrides);
    whole.consumers.retain(|consumer| consumer.share_group.is_none());
    ScenarioFile {
        name: "audit".to_owned(),
        duration: Time(PLACEHOLDER_DURATION),
        audit: whole.audit.map(|audit| AuditTable {
            ephemeral_storage: audit.ephemeral_storage,
            ..AuditTable::default()
        }),
        invalid_settings: whole.invalid_settings,
        profile: whole.profile,
        cluster: whole.cluster,
        servers: whole.servers,
        variants: whole.variants,
        network: whole.network,
        disk: whole.disk,
        regions: whole.regions,
        topics: whole.topics,
        producers: whole.producers,
        consumers: whole.consumers,
        ..ScenarioFile::default()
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

/// Keeps the settings of the producers of the audited topics, and adds a producer for each topic
/// that has none.
fn keep_producers(
    file: &mut ScenarioFile,
    scenario: &Scenario,
    audited_topics: &SortedSet<&str>,
    assumptions: &mut Vec<String>,
) {
    let keys = ProducerConfig::KEY;
    let mut without_producer = audited_topics.clone();
    for producer in std::mem::take(&mut file.producers) {
        // A producer that names a partition writes to the whole topic instead, because the audit
        // selects the partitions.
        let is_topic = scenario.topics.iter().any(|topic| topic.name == producer.topic);
        let topic = match producer.topic.rsplit_once('-') {
            Some((topic, _)) if !is_topic => topic,
            _ => &producer.topic,
        };
        if !audited_topics.contains(topic) {
            continue;
        }
        // A transactional producer stops while its coordinator's followers lag, and the followers
        // of an idle topic stay in the ISR.
        if !producer.config.contains_key(keys.transactional_id.name()) {
            without_producer.remove(topic);
        }
        file.producers.push(ProducerEntry {
            id: producer.id,
            topic: topic.to_owned(),
            count: producer.count,
            kafka: producer.kafka,
            config: producer.config,
            transactions: producer.transactions,
            ..ProducerEntry::default()
        });
    }
    if !without_producer.is_empty() {
        assumptions.push(
            "A topic without a nontransactional producer gets an idempotent producer with \
             `acks=all`."
                .to_owned(),
        );
    }
    for (number, topic) in (1..).zip(without_producer) {
        file.producers.push(ProducerEntry {
            id: format!("{ADDED_PRODUCER}{number}"),
            topic: topic.to_owned(),
            config: config([(keys.acks.name(), "all"), (keys.enable_idempotence.name(), "true")]),
            ..ProducerEntry::default()
        });
    }
}

/// Keeps the settings of the consumers of the audited topics, and adds a consumer group for the
/// topics that have none.
fn keep_consumers(
    file: &mut ScenarioFile,
    audited_topics: &SortedSet<&str>,
    assumptions: &mut Vec<String>,
) {
    let mut without_consumer = audited_topics.clone();
    for mut consumer in std::mem::take(&mut file.consumers) {
        if let Some(topics) = &mut consumer.topics {
            topics.retain(|topic| audited_topics.contains(topic.as_str()));
            for topic in topics {
                without_consumer.remove(topic.as_str());
            }
        }
        let has_subscription = match &consumer.topics {
            Some(topics) => !topics.is_empty(),
            None => consumer.pattern.is_some(),
        };
        if has_subscription {
            file.consumers.push(ConsumerEntry {
                id: consumer.id,
                count: consumer.count,
                kafka: consumer.kafka,
                config: consumer.config,
                group: consumer.group,
                instance: consumer.instance,
                topics: consumer.topics,
                pattern: consumer.pattern,
                processing: consumer.processing,
                ..ConsumerEntry::default()
            });
        }
    }
    if !without_consumer.is_empty() {
        assumptions.push(
            "A topic without a consumer group in the scenario gets a group of two consumers with \
             the default settings."
                .to_owned(),
        );
        file.consumers.push(ConsumerEntry {
            id: ADDED_CONSUMER.to_owned(),
            count: Some(2),
            group: Some("audit-consumers".to_owned()),
            topics: Some(without_consumer.into_iter().map(str::to_owned).collect()),
            ..ConsumerEntry::default()
        });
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
        self.file
            .producers
            .iter()
            .map(|producer| producer.id.clone())
            .filter_map(with_config)
            .collect()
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
