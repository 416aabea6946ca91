//! Derives the clients and the topics of Kafka Connect from the files of workers and connectors.
//!
//! Source: the defaults in Connect's `Worker`, `DistributedConfig` and `SinkConnectorConfig`.

mod validation;

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;

use self::validation::{ALLOWLIST, POLICY};
use super::frameworks::{INT_MAX, client_pair, legal_name, list_other_keys, take, take_choice};
use super::{defaults, overlay, with_prefix};
use crate::import::inventory::{
    ClientFile, ConnectFiles, Entry, Inventory, Location, TopicFile, last_entry,
};
use crate::import::settings::unmodeled::is_known;
use crate::import::variables::placeholder_in;

const CONNECT_DEFAULT: &str = "the default of Kafka Connect";
const EXACTLY_ONCE: &str = "exactly.once.source.support";

/// The prefix of each storage topic's keys, with its default number of partitions.
const STORAGE_TOPICS: [(&str, &str); 3] =
    [("config.storage.", "1"), ("offset.storage.", "25"), ("status.storage.", "5")];

pub(super) fn is_connect_key(key: &str) -> bool {
    is_worker_key(key)
        || ["connector.class", "key.converter", "value.converter"].contains(&key)
        || is_override_key(key)
}

fn is_worker_key(key: &str) -> bool {
    STORAGE_TOPICS.iter().any(|(prefix, _)| key.starts_with(prefix))
        || ["plugin.path", EXACTLY_ONCE, POLICY].contains(&key)
}

fn is_override_key(key: &str) -> bool {
    ["producer.override.", "consumer.override.", "admin.override."]
        .iter()
        .any(|prefix| key.starts_with(prefix))
}

/// Returns the entry for a key, unless its value is empty.
fn stated<'e>(config: &'e [Entry], key: &str) -> Option<&'e Entry> {
    last_entry(config, key).filter(|entry| !entry.value.is_empty())
}

/// Returns the entry that makes the source tasks of a worker transactional. A standalone worker
/// ignores that key.
fn exactly_once_setting(worker: &[Entry]) -> Option<&Entry> {
    let is_standalone = stated(worker, "offset.storage.file.filename").is_some()
        && stated(worker, "offset.storage.topic").is_none();
    stated(worker, EXACTLY_ONCE)
        .filter(|entry| entry.value.eq_ignore_ascii_case("enabled") && !is_standalone)
}

#[derive(Clone, Copy)]
struct Connector<'c> {
    config: &'c [Entry],
}

impl<'c> Connector<'c> {
    /// Returns whether the connector is a sink. Only a sink reads topics, and most classes have
    /// their kind in their name.
    fn is_sink(self) -> bool {
        let has = |key| last_entry(self.config, key).is_some();
        let reads_topics = has("topics") || has("topics.regex");
        match stated(self.config, "connector.class") {
            Some(Entry { value: class, .. }) => {
                class.contains("Sink") || (reads_topics && !class.contains("Source"))
            }
            None => reads_topics || !with_prefix(self.config, "consumer.override.").is_empty(),
        }
    }

    fn dead_letter_queue(self) -> Option<&'c Entry> {
        stated(self.config, "errors.deadletterqueue.topic.name").filter(|_| self.is_sink())
    }
}

pub(super) fn read(
    config: &[Entry],
    file: &Location,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let has = |predicate: fn(&str) -> bool| config.iter().any(|entry| predicate(&entry.key));
    let is_connector =
        has(|key| key == "connector.class") || (has(is_override_key) && !has(is_worker_key));
    if is_connector {
        read_connector(Connector { config }, file, inventory);
    } else {
        list_other_keys(config, &["producer.", "consumer."], inventory);
    }
    if !is_connector || has(is_worker_key) {
        read_worker(config, file, inventory)?;
    }
    inventory.notes.assume(
        "A source connector is simulated as a producer, and a sink connector as a consumer that \
         commits after each poll.",
    );
    inventory.connect.defaults = task_clients(&[], file).into();
    Ok(if is_connector { "connector configuration" } else { "Kafka Connect worker configuration" })
}

/// Returns the clients of a worker's tasks. Keys without a prefix configure only the worker's
/// internal clients.
fn task_clients(config: &[Entry], file: &Location) -> [ClientFile; 2] {
    let producer_defaults = [
        ("acks", "all"),
        ("enable.idempotence", "false"),
        ("max.in.flight.requests.per.connection", "1"),
        ("delivery.timeout.ms", INT_MAX),
        ("max.block.ms", "9223372036854775807"),
    ];
    let mut producer = defaults(CONNECT_DEFAULT, &producer_defaults);
    overlay(&mut producer, with_prefix(config, "producer."));
    let mut consumer = defaults(
        CONNECT_DEFAULT,
        &[("enable.auto.commit", "false"), ("auto.offset.reset", "earliest")],
    );
    overlay(&mut consumer, with_prefix(config, "consumer."));
    client_pair(producer, consumer, file)
}

fn read_worker(
    config: &[Entry],
    file: &Location,
    inventory: &mut Inventory,
) -> Result<(), Problem> {
    let [mut producer, consumer] = task_clients(config, file);
    take_choice(config, EXACTLY_ONCE, &["disabled", "preparing", "enabled"], inventory)?;
    if let Some(entry) = exactly_once_setting(config) {
        let implied = |key, value| Entry::new(key, value, entry.location.clone());
        overlay(
            &mut producer.config,
            vec![implied("enable.idempotence", "true"), implied("transactional.id", "connect")],
        );
    }
    for key in [POLICY, ALLOWLIST] {
        take(config, key, inventory);
    }
    let ConnectFiles { workers, worker_files, connector_files, .. } = &mut inventory.connect;
    workers.extend([producer, consumer]);
    worker_files.push(config.to_vec());
    validation::check_worker(config, &mut inventory.notes);
    for connector in connector_files {
        validation::check_pair(config, Connector { config: connector }, &mut inventory.notes);
    }
    for (prefix, partitions) in STORAGE_TOPICS {
        let [name, factor, count] = ["topic", "replication.factor", "partitions"]
            .map(|key| take(config, &format!("{prefix}{key}"), inventory));
        let Some(first) = name.or(factor) else { continue };
        let fallback = format!("connect.{prefix}topic");
        let mut topic =
            TopicFile::new(legal_name(name).unwrap_or(&fallback), first.location.clone());
        topic.replication_factor = or_default(factor, "replication.factor", "3");
        topic.partitions = or_default(count, "partitions", partitions);
        topic.config = topic_settings(config, prefix, inventory);
        inventory.framework_topics.push(topic);
    }
    Ok(())
}

/// Returns a count of a topic that Connect creates, or `None` for -1, which selects the cluster's
/// default.
fn or_default(entry: Option<&Entry>, key: &str, default: &str) -> Option<Entry> {
    let default = || Entry::new(key, default, Location::outside_files(CONNECT_DEFAULT));
    Some(entry.cloned().unwrap_or_else(default)).filter(|entry| entry.value != "-1")
}

fn topic_settings(config: &[Entry], prefix: &str, inventory: &mut Inventory) -> Vec<Entry> {
    let mut entries = with_prefix(config, prefix);
    entries.retain(|entry| is_known(Owner::Topic, &entry.key));
    for entry in &entries {
        inventory.notes.add_used(&entry.location, &format!("{prefix}{}", entry.key));
    }
    entries
}

fn read_connector(connector: Connector<'_>, file: &Location, inventory: &mut Inventory) {
    let config = connector.config;
    take(config, "connector.class", inventory);
    validation::check_connector(connector, &mut inventory.notes);
    for worker in &inventory.connect.worker_files {
        validation::check_pair(worker, connector, &mut inventory.notes);
    }
    inventory.connect.connector_files.push(config.to_vec());

    let [producer, consumer] = client_pair(
        with_prefix(config, "producer.override."),
        with_prefix(config, "consumer.override."),
        file,
    );
    // The overrides of a client that handles no records must not replace the worker's settings.
    let has_producer = !connector.is_sink() || connector.dead_letter_queue().is_some();
    let mut applied = Vec::new();
    if has_producer {
        applied.push("producer.override.");
        inventory.connect.connectors.push(producer);
    }
    if connector.is_sink() {
        applied.push("consumer.override.");
        inventory.connect.connectors.push(consumer);
    }
    list_other_keys(config, &applied, inventory);
    add_output_topics(connector, inventory);
    let tolerates = |entry: &&Entry| {
        entry.value.eq_ignore_ascii_case("all") || placeholder_in(&entry.value).is_some()
    };
    if let Some(entry) = last_entry(config, "errors.tolerance").filter(tolerates)
        && connector.dead_letter_queue().is_none()
    {
        inventory.notes.add_gap(
            &entry.location,
            &entry.key,
            "The connector drops the records that fail, which is not simulated.",
        );
    }
}

/// Adds the topics that a connector creates.
fn add_output_topics(connector: Connector<'_>, inventory: &mut Inventory) {
    let config = connector.config;
    if let Some(queue) = connector.dead_letter_queue() {
        inventory.notes.add_used(&queue.location, &queue.key);
        let name = legal_name(Some(queue)).unwrap_or("dead-letters");
        let factor = take(config, "errors.deadletterqueue.topic.replication.factor", inventory);
        inventory.framework_topics.push(TopicFile {
            partitions: or_default(None, "partitions", "1"),
            replication_factor: or_default(factor, "replication.factor", "3"),
            ..TopicFile::new(name, queue.location.clone())
        });
    }
    if let Some(factor) = take(config, "topic.creation.default.replication.factor", inventory) {
        let name = legal_name(last_entry(config, "name")).unwrap_or("connector");
        let mut topic = TopicFile::new(&format!("{name}-output"), factor.location.clone());
        topic.replication_factor = Some(factor.clone()).filter(|entry| entry.value != "-1");
        topic.config = topic_settings(config, "topic.creation.default.", inventory);
        inventory.notes.assume(format!(
            "{}: `{}` stands for the topics that the connector creates.",
            factor.location, topic.name
        ));
        inventory.framework_topics.push(topic);
    }
    if let Some(entry) =
        last_entry(config, "topic.creation.groups").filter(|entry| !entry.value.is_empty())
    {
        inventory.notes.add_gap(
            &entry.location,
            &entry.key,
            "Only the topic settings of the default group are applied.",
        );
    }
}
