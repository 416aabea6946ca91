//! Derives the clients and the internal topics of Kafka Streams, and has the helpers that Kafka
//! Connect also needs.
//!
//! Source: the defaults in Kafka's `StreamsConfig`.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;

use super::{defaults, overlay, with_prefix};
use crate::import::inventory::{
    ClientFile, Commit, Entry, Inventory, Location, TopicFile, last_entry,
};
use crate::import::settings::{self, unmodeled::is_known};

const STREAMS_DEFAULT: &str = "the default of Kafka Streams";
pub(super) const INT_MAX: &str = "2147483647";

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

/// Returns the entry for a key of the framework, and lists the key as used.
pub(super) fn take<'e>(
    config: &'e [Entry],
    key: &str,
    inventory: &mut Inventory,
) -> Option<&'e Entry> {
    last_entry(config, key).inspect(|entry| inventory.notes.add_used(&entry.location, key))
}

/// Like [`take`], but rejects a value that is not one of the `choices`.
pub(super) fn take_choice<'e>(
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
pub(super) fn legal_name(entry: Option<&Entry>) -> Option<&str> {
    entry
        .map(|entry| entry.value.as_str())
        .filter(|name| name.len() <= 200 && TopicFile::is_legal_name(name))
}

/// Lists the keys that have none of the `prefixes` as having no effect, unless they are used later.
pub(super) fn list_other_keys(config: &[Entry], prefixes: &[&str], inventory: &mut Inventory) {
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
    for (entry, reason) in streams_gaps(config) {
        notes.add_gap(&entry.location, &entry.key, reason);
    }
    Ok("Kafka Streams configuration")
}

/// Returns the settings of a Streams application that are not simulated, each with the reason why
/// it matters.
pub(in crate::import::formats) fn streams_gaps(config: &[Entry]) -> Vec<(&Entry, &'static str)> {
    let mut gaps = Vec::new();
    if let Some(entry) = last_entry(config, "group.protocol")
        .filter(|entry| !entry.value.eq_ignore_ascii_case("classic"))
    {
        gaps.push((
            entry,
            "The Streams rebalance protocol is not simulated. Its pauses can differ.",
        ));
    }
    for key in ["production.exception.handler", "default.production.exception.handler"] {
        if let Some(entry) = last_entry(config, key)
            .filter(|entry| !entry.value.ends_with(".DefaultProductionExceptionHandler"))
        {
            let reason = "The simulator cannot run this handler, which can drop records after a \
                          failed send.";
            gaps.push((entry, reason));
        }
    }
    gaps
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

pub(super) fn client_pair(
    producer: Vec<Entry>,
    consumer: Vec<Entry>,
    file: &Location,
) -> [ClientFile; 2] {
    [
        ClientFile::new(Owner::Producer, file, producer),
        ClientFile {
            commit: Some(Commit::AfterPoll),
            ..ClientFile::new(Owner::Consumer, file, consumer)
        },
    ]
}
