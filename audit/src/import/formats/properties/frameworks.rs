//! Derives the clients and the internal topics of Kafka Streams and Kafka Connect.
//!
//! Source: the defaults in Kafka's `StreamsConfig`, and in `Worker` and `DistributedConfig` of
//! Connect.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;

use super::{defaults, overlay, with_prefix};
use crate::import::inventory::{ClientFile, Entry, Inventory, Location, TopicFile, last_entry};
use crate::import::settings::{self, unmodeled::is_known};
use crate::import::variables::placeholder_in;

const STREAMS_DEFAULT: &str = "the default of Kafka Streams";
const CONNECT_DEFAULT: &str = "the default of Kafka Connect";
const INT_MAX: &str = "2147483647";

/// The prefix of each storage topic's keys, with its default number of partitions.
const STORAGE_TOPICS: [(&str, &str); 3] =
    [("config.storage.", "1"), ("offset.storage.", "25"), ("status.storage.", "5")];

pub(super) fn is_streams_key(key: &str) -> bool {
    let keys = [
        "application.id",
        "processing.guarantee",
        "num.stream.threads",
        "num.standby.replicas",
        "default.key.serde",
    ];
    keys.contains(&key) || key.starts_with("main.consumer.")
}

pub(super) fn is_connect_key(key: &str) -> bool {
    is_worker_key(key)
        || ["connector.class", "key.converter", "value.converter"].contains(&key)
        || is_override_key(key)
}

fn is_worker_key(key: &str) -> bool {
    STORAGE_TOPICS.iter().any(|(prefix, _)| key.starts_with(prefix))
        || ["plugin.path", "exactly.once.source.support"].contains(&key)
}

fn is_override_key(key: &str) -> bool {
    key.starts_with("producer.override.") || key.starts_with("consumer.override.")
}

/// Returns the entry for a key of the framework, and lists the key as used.
fn take<'e>(config: &'e [Entry], key: &str, inventory: &mut Inventory) -> Option<&'e Entry> {
    last_entry(config, key).inspect(|entry| inventory.notes.add_used(&entry.location, key))
}

/// Like [`take`], but rejects a value that is not one of the `choices`.
fn take_choice<'e>(
    config: &'e [Entry],
    key: &str,
    choices: &[&str],
    inventory: &mut Inventory,
) -> Result<Option<&'e Entry>, Problem> {
    match take(config, key, inventory) {
        Some(entry) if !choices.contains(&&*entry.value.to_lowercase()) => {
            let invalid = entry.location.error(
                format!("`{key}` is invalid"),
                format!("expected one of {}", choices.join(", ")),
            );
            Err(settings::placeholder_error(entry).unwrap_or(invalid))
        }
        entry => Ok(entry),
    }
}

/// Returns the value of an entry if it can be a part of a topic's name.
fn legal_name(entry: Option<&Entry>) -> Option<&str> {
    entry
        .map(|entry| entry.value.as_str())
        .filter(|name| name.len() <= 200 && TopicFile::is_legal_name(name))
}

/// Lists the keys that have none of the `prefixes` as having no effect, unless they are used later.
fn list_other_keys(config: &[Entry], prefixes: &[&str], inventory: &mut Inventory) {
    for entry in
        config.iter().filter(|entry| !prefixes.iter().any(|prefix| entry.key.starts_with(prefix)))
    {
        inventory.notes.add_no_effect(entry, is_known(Owner::Producer, &entry.key));
    }
}

pub(super) fn read_streams(
    config: &[Entry],
    file: &Location,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    list_other_keys(config, &["producer.", "consumer.", "main.consumer.", "topic."], inventory);
    let name = legal_name(take(config, "application.id", inventory)).unwrap_or("streams");
    let guarantees = ["at_least_once", "exactly_once_v2", "exactly_once", "exactly_once_beta"];
    take_choice(config, "processing.guarantee", &guarantees, inventory)?;
    inventory.clients.extend(streams_clients(config, file));

    let mut changelog = TopicFile::new(&format!("{name}-changelog"), file.clone());
    changelog.replication_factor =
        take(config, "replication.factor", inventory).filter(|entry| entry.value != "-1").cloned();
    changelog.config = with_prefix(config, "topic.");
    inventory.framework_topics.push(changelog);

    let notes = &mut inventory.notes;
    notes.assume(format!(
        "{}: the Streams application is simulated as a producer and a separate consumer that \
         commits after each poll. The topic `{name}-changelog` stands for its internal topics.",
        file.file
    ));
    if let Some(entry) = last_entry(config, "group.protocol")
        .filter(|entry| !entry.value.eq_ignore_ascii_case("classic"))
    {
        notes.add_gap(
            &entry.location,
            &entry.key,
            "The Streams rebalance protocol is not simulated. Its pauses can differ.",
        );
    }
    for key in ["production.exception.handler", "default.production.exception.handler"] {
        if let Some(entry) = last_entry(config, key)
            .filter(|entry| !entry.value.ends_with(".DefaultProductionExceptionHandler"))
        {
            notes.add_gap(
                &entry.location,
                key,
                "The simulator cannot run this handler, which can drop records after a failed \
                 send.",
            );
        }
    }
    Ok("Kafka Streams configuration")
}

/// Returns the producer and the main consumer of a Streams application.
pub(in crate::import::formats) fn streams_clients(
    config: &[Entry],
    file: &Location,
) -> [ClientFile; 2] {
    let name = legal_name(last_entry(config, "application.id")).unwrap_or("streams");
    let exactly_once = last_entry(config, "processing.guarantee")
        .filter(|entry| entry.value.starts_with("exactly"));
    let unprefixed =
        |owner| config.iter().filter(|entry| is_known(owner, &entry.key)).cloned().collect();

    let mut producer = defaults(STREAMS_DEFAULT, &[("linger.ms", "100")]);
    if exactly_once.is_some() {
        producer.extend(defaults(
            STREAMS_DEFAULT,
            &[("delivery.timeout.ms", INT_MAX), ("transaction.timeout.ms", "10000")],
        ));
    }
    overlay(&mut producer, unprefixed(Owner::Producer));
    overlay(&mut producer, with_prefix(config, "producer."));

    let mut consumer = defaults(
        STREAMS_DEFAULT,
        &[("max.poll.records", "1000"), ("auto.offset.reset", "earliest")],
    );
    overlay(&mut consumer, unprefixed(Owner::Consumer));
    overlay(&mut consumer, with_prefix(config, "consumer."));
    if let Some(guarantee) = exactly_once {
        let implied = |key, value| Entry::new(key, value, guarantee.location.clone());
        overlay(
            &mut producer,
            vec![implied("enable.idempotence", "true"), implied("transactional.id", name)],
        );
        overlay(&mut consumer, vec![implied("isolation.level", "read_committed")]);
    }
    // Only this prefix can override the isolation level of exactly-once processing.
    overlay(&mut consumer, with_prefix(config, "main.consumer."));
    overlay(
        &mut consumer,
        defaults(STREAMS_DEFAULT, &[("group.id", name), ("enable.auto.commit", "false")]),
    );
    consumer.retain(|entry| {
        entry.key != "group.protocol" && entry.key != "partition.assignment.strategy"
    });
    client_pair(producer, consumer, file)
}

fn client_pair(producer: Vec<Entry>, consumer: Vec<Entry>, file: &Location) -> [ClientFile; 2] {
    [
        ClientFile {
            owner: Owner::Producer,
            location: file.clone(),
            config: producer,
            commit: None,
        },
        ClientFile {
            owner: Owner::Consumer,
            location: file.clone(),
            config: consumer,
            commit: Some("after"),
        },
    ]
}

pub(super) fn read_connect(
    config: &[Entry],
    file: &Location,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let has = |predicate: fn(&str) -> bool| config.iter().any(|entry| predicate(&entry.key));
    let is_connector =
        has(|key| key == "connector.class") || (has(is_override_key) && !has(is_worker_key));
    if is_connector {
        list_other_keys(config, &["producer.override.", "consumer.override."], inventory);
        read_connector(config, file, inventory);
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
    if let Some(policy) = inventory.connect.overrides_forbidden.as_ref() {
        for entry in
            inventory.connect.connectors.iter().filter_map(|connector| connector.config.first())
        {
            let description = format!(
                "The worker rejects this connector, because {policy} forbids client overrides. \
                 Set the policy to `All`."
            );
            inventory.notes.add_defect(&entry.location, description);
        }
    }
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
    let support = take_choice(
        config,
        "exactly.once.source.support",
        &["disabled", "preparing", "enabled"],
        inventory,
    )?;
    if let Some(entry) = support.filter(|entry| entry.value.eq_ignore_ascii_case("enabled")) {
        let implied = |key, value| Entry::new(key, value, entry.location.clone());
        overlay(
            &mut producer.config,
            vec![implied("enable.idempotence", "true"), implied("transactional.id", "connect")],
        );
    }
    inventory.connect.workers.extend([producer, consumer]);
    let policy = take(config, "connector.client.config.override.policy", inventory);
    if let Some(entry) =
        policy.filter(|entry| entry.value == "None" || entry.value.contains(".NoneConnector"))
    {
        inventory.connect.overrides_forbidden = Some(entry.location.clone());
    }
    for (prefix, partitions) in STORAGE_TOPICS {
        let [name, factor, count] = ["topic", "replication.factor", "partitions"]
            .map(|key| take(config, &format!("{prefix}{key}"), inventory));
        let Some(first) = name.or(factor) else { continue };
        let fallback = format!("connect.{prefix}topic");
        let mut topic =
            TopicFile::new(legal_name(name).unwrap_or(&fallback), first.location.clone());
        // The value -1 selects the cluster's default.
        let or_default = |entry: Option<&Entry>, key, value| {
            let entry = entry.cloned().unwrap_or_else(|| {
                Entry::new(key, value, Location::outside_files(CONNECT_DEFAULT))
            });
            Some(entry).filter(|entry| entry.value != "-1")
        };
        topic.replication_factor = or_default(factor, "replication.factor", "3");
        topic.partitions = or_default(count, "partitions", partitions);
        topic.config = topic_settings(config, prefix, inventory);
        inventory.framework_topics.push(topic);
    }
    Ok(())
}

fn topic_settings(config: &[Entry], prefix: &str, inventory: &mut Inventory) -> Vec<Entry> {
    let mut entries = with_prefix(config, prefix);
    entries.retain(|entry| is_known(Owner::Topic, &entry.key));
    for entry in &entries {
        inventory.notes.add_used(&entry.location, &format!("{prefix}{}", entry.key));
    }
    entries
}

fn read_connector(config: &[Entry], file: &Location, inventory: &mut Inventory) {
    let class = take(config, "connector.class", inventory).map_or("", |entry| &entry.value);
    let has_topics = last_entry(config, "topics").or(last_entry(config, "topics.regex")).is_some();
    let is_sink = class.contains("Sink") || (has_topics && !class.contains("Source"));
    for client in client_pair(
        with_prefix(config, "producer.override."),
        with_prefix(config, "consumer.override."),
        file,
    ) {
        if (client.owner == Owner::Consumer) == is_sink || !client.config.is_empty() {
            inventory.connect.connectors.push(client);
        }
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
    let tolerates = |entry: &&Entry| {
        entry.value.eq_ignore_ascii_case("all") || placeholder_in(&entry.value).is_some()
    };
    let has_dead_letter_queue =
        is_sink && last_entry(config, "errors.deadletterqueue.topic.name").is_some();
    if let Some(entry) =
        last_entry(config, "errors.tolerance").filter(tolerates).filter(|_| !has_dead_letter_queue)
    {
        inventory.notes.add_gap(
            &entry.location,
            &entry.key,
            "The connector drops the records that fail, which is not simulated.",
        );
    }
}
