//! Builds the producers, the consumers and the quotas of an imported scenario.
//!
//! A client's configuration does not name its topics, so every producer writes to every topic, and
//! every consumer reads all topics.

use tribunal_console::problem::Problem;
use tribunal_core::client::application::CommitMode;
use tribunal_core::config::{Owner, Release};
use tribunal_core::protocol::QuotaEntity;
use tribunal_core::scenario::file::{
    AdminEntry, ConsumerCall, ConsumerEntry, KafkaRelease, LoadTable, ProcessingTable,
    ProducerEntry, RecordRate, Word,
};
use tribunal_core::scenario::is_reserved;
use tribunal_core::sorted::SortedSet;

use super::draft::Draft;
use super::inventory::{ClientFile, Commit, Entry, Inventory, Location, last_entry};
use super::notes::Notes;
use super::seconds;
use super::settings::{self, Setting, Settings};
use super::topics::ImportedTopic;
use super::variables::placeholder_in;

struct ImportedClient {
    id: String,
    /// The comment above the client's first table.
    origin: String,
    location: Location,
    settings: Settings,
    commit: Option<Commit>,
    is_librdkafka: bool,
}

pub(super) fn add_to(
    draft: &mut Draft,
    inventory: &Inventory,
    topics: &[ImportedTopic],
    release: Release,
    notes: &mut Notes,
) -> Result<(), Problem> {
    let mut ids = SortedSet::new();
    let producers = distinct_clients(Owner::Producer, inventory, notes)?;
    add_producers(draft, producers, topics, release, &mut ids, notes);
    let consumers = distinct_clients(Owner::Consumer, inventory, notes)?;
    add_consumers(draft, consumers, topics, &mut ids, notes);
    notes.assume(
        "Every producer writes to every topic, and every consumer group has two members that read \
         all topics.",
    );
    draft.file.admin = quotas(inventory, notes)?;
    Ok(())
}

fn add_producers(
    draft: &mut Draft,
    producers: Vec<ImportedClient>,
    topics: &[ImportedTopic],
    release: Release,
    ids: &mut SortedSet<String>,
    notes: &mut Notes,
) {
    let mut transactional_ids = SortedSet::new();
    for producer in producers {
        draft.comment(format!("producers.{}", draft.file.producers.len()), producer.origin);
        let is_explicit =
            ["acks", "enable.idempotence"].iter().all(|key| producer.settings.contains_key(key));
        if !is_explicit && producer.location.is_in_file() && release.major >= 3 {
            notes.assume(
                "The Java producers are from Kafka 3.0 or later. An older producer defaults to \
                 `acks=1` without idempotence.",
            );
        }
        for topic in topics {
            let id = unique_name(
                if topics.len() == 1 {
                    producer.id.clone()
                } else {
                    format!("{}-{}", producer.id, sanitize_name(&topic.name))
                },
                ids,
            );
            settings::add_sources(&format!("producer.{id}."), &producer.settings, notes);
            let mut client_settings = producer.settings.clone();
            // Producers that share a transactional ID would fence each other.
            if let Some(setting) = client_settings.get_mut("transactional.id") {
                setting.entry.value =
                    unique_name(setting.entry.value.clone(), &mut transactional_ids);
            }
            // The Java client of Kafka 3.9 is the last one that also lacks transaction version 2.
            let needs_older_client = producer.is_librdkafka
                && client_settings.contains_key("transactional.id")
                && release.major >= 4;
            draft.comment(
                format!("producers.{}.kafka", draft.file.producers.len()),
                "librdkafka lacks transaction version 2 (KIP-890).",
            );
            draft.file.producers.push(ProducerEntry {
                id,
                topic: topic.name.clone(),
                kafka: needs_older_client.then_some(KafkaRelease(Release { major: 3, minor: 9 })),
                config: settings::to_config(&client_settings),
                load: Some(LoadTable {
                    from: Some(seconds(10)),
                    until: Some(seconds(170)),
                    rate: RecordRate::per_second(1),
                    ..LoadTable::default()
                }),
                ..ProducerEntry::default()
            });
        }
    }
}

fn add_consumers(
    draft: &mut Draft,
    consumers: Vec<ImportedClient>,
    topics: &[ImportedTopic],
    ids: &mut SortedSet<String>,
    notes: &mut Notes,
) {
    let mut groups = SortedSet::new();
    for (index, mut consumer) in consumers.into_iter().enumerate() {
        let id = unique_name(consumer.id.clone(), ids);
        settings::add_sources(&format!("consumer.{id}."), &consumer.settings, notes);
        let group = unique_name(
            consumer
                .settings
                .remove("group.id")
                .map_or_else(|| id.clone(), |group| group.entry.value),
            &mut groups,
        );
        let mut entry = ConsumerEntry {
            count: Some(2),
            group: Some(group),
            topics: Some(topics.iter().map(|topic| topic.name.clone()).collect()),
            config: settings::to_config(&consumer.settings),
            processing: processing(&consumer, &id, notes),
            id,
            ..ConsumerEntry::default()
        };
        // Spring's default is `AssignmentCommitOption.LATEST_ONLY_NO_TX`.
        let reset = consumer.settings.get("auto.offset.reset");
        if matches!(consumer.commit, Some(Commit::ListenerBatch | Commit::ListenerRecord))
            && reset.is_none_or(|reset| reset.canonical == "latest")
        {
            let commit =
                ConsumerCall { at: seconds(9), commit: Some(true), ..ConsumerCall::default() };
            entry.r#do = Some(vec![commit]);
            draft.comment(
                format!("consumers.{index}.do"),
                "Spring's listener commits its initial position.",
            );
        }
        draft.comment(format!("consumers.{index}"), consumer.origin);
        draft.file.consumers.push(entry);
    }
}

/// Returns how a consumer's application commits, or `None` if the Java client does it automatically.
fn processing(consumer: &ImportedClient, id: &str, notes: &mut Notes) -> Option<ProcessingTable> {
    let commits_manually = consumer
        .settings
        .get("enable.auto.commit")
        .is_some_and(|setting| setting.canonical == "false");
    let (commit, source) = match consumer.commit {
        Some(Commit::Background) => {
            let source = Location::outside_files("librdkafka's background commits");
            notes.add_source(format!("consumer.{id}.processing.hands-over"), &source);
            return Some(ProcessingTable { hands_over: Some(true), ..ProcessingTable::default() });
        }
        Some(Commit::ListenerRecord) => (CommitMode::EachRecord, consumer.location.clone()),
        Some(Commit::AfterPoll | Commit::ListenerBatch) => {
            (CommitMode::AfterProcessing, consumer.location.clone())
        }
        None if commits_manually => {
            notes.assume(
                "A consumer with `enable.auto.commit=false` commits after it has processed the \
                 records of each poll.",
            );
            (CommitMode::AfterProcessing, Location::assumed())
        }
        None => return None,
    };
    notes.add_source(format!("consumer.{id}.processing.commit"), &source);
    Some(ProcessingTable { commit: Some(Word(commit)), ..ProcessingTable::default() })
}

/// Returns one client for each distinct configuration, or a client with the defaults if the files
/// describe none.
fn distinct_clients(
    owner: Owner,
    inventory: &Inventory,
    notes: &mut Notes,
) -> Result<Vec<ImportedClient>, Problem> {
    let mut clients = Vec::new();
    let mut seen = SortedSet::new();
    for client in inventory.all_clients().filter(|client| client.owner == owner) {
        let ClientFile { location, config, commit, is_librdkafka, .. } = &*client;
        let mut client_settings = settings::accept(owner, config, notes)?;
        if owner == Owner::Producer {
            select_partitioner(config, &mut client_settings, notes);
        } else {
            adapt_to_java_consumer(&mut client_settings, notes);
        }
        let values: Vec<_> = client_settings
            .iter()
            .map(|(name, setting)| (*name, setting.canonical.clone()))
            .collect();
        let client_id = last_entry(config, "client.id")
            .filter(|entry| placeholder_in(&entry.value).is_none())
            .filter(|it| is_usable_id(&it.value));
        client_id.inspect(|entry| notes.add_used(&entry.location, &entry.key));
        if seen.insert((values, *commit, *is_librdkafka)) {
            let id = client_id
                .map_or_else(|| owner.as_str().to_owned(), |entry| sanitize_name(&entry.value));
            let origin = format!(
                "The {} from {}.",
                owner.as_str(),
                tribunal_console::output::escape_line(&location.file)
            );
            clients.push(ImportedClient {
                id,
                origin,
                location: location.clone(),
                settings: client_settings,
                commit: *commit,
                is_librdkafka: *is_librdkafka,
            });
        }
    }
    if clients.is_empty() {
        notes.assume(format!(
            "No file describes a {0}, so the {0} has the defaults of the Java client.",
            owner.as_str()
        ));
        let origin = format!("A {} with the defaults of the Java client.", owner.as_str());
        clients.push(ImportedClient {
            id: owner.as_str().to_owned(),
            origin,
            location: Location::assumed(),
            settings: Settings::new(),
            commit: None,
            is_librdkafka: false,
        });
    }
    Ok(clients)
}

/// Applies the Java producer's keys that spread the records of one key over several partitions, and
/// therefore give up their order.
fn select_partitioner(config: &[Entry], settings: &mut Settings, notes: &mut Notes) {
    let class = last_entry(config, "partitioner.class").filter(|entry| !entry.value.is_empty());
    let ignores_keys = last_entry(config, "partitioner.ignore.keys")
        .filter(|entry| entry.value.eq_ignore_ascii_case("true"));
    let Some(entry) = class.or(ignores_keys) else { return };
    let built_in = entry.value.strip_prefix("org.apache.kafka.clients.producer.");
    let partitioner = match built_in {
        Some("RoundRobinPartitioner") => "round-robin",
        Some("UniformStickyPartitioner") => "random",
        Some("internals.DefaultPartitioner") => return,
        _ if class.is_none() => "random",
        _ => {
            return notes.assume(format!(
                "{}: this partitioner sends all records with the same key to one partition.",
                entry.location
            ));
        }
    };
    notes.add_used(&entry.location, &entry.key);
    let entry = Entry::new("partitioner", partitioner, entry.location.clone());
    settings.insert("partitioner", Setting::new(entry));
}

/// Removes or changes the settings that a member of a consumer group rejects in Java. The file may
/// belong to a share consumer or to another library.
fn adapt_to_java_consumer(settings: &mut Settings, notes: &mut Notes) {
    let is_classic =
        settings.get("group.protocol").is_none_or(|protocol| protocol.canonical == "classic");
    settings.retain(|name, setting| {
        let is_rejected =
            name.starts_with("share.") || (is_classic && *name == "group.remote.assignor");
        if is_rejected {
            let location = &setting.entry.location;
            notes.assume(format!(
                "{location}: `{name}` is left out, because the Java consumer rejects it with this \
                 group protocol."
            ));
        }
        !is_rejected
    });
    if let Some(instance) = settings.get_mut("group.instance.id") {
        instance.entry.value =
            instance.entry.value.split('.').map(sanitize_name).collect::<Vec<_>>().join(".");
    }
}

/// Returns whether a `client.id` can name a simulated client. Short words could be the names of
/// servers or roles.
fn is_usable_id(id: &str) -> bool {
    let is_server = id
        .strip_prefix(['b', 'k'])
        .is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit()));
    // A value with one of these characters may contain another setting, such as a password.
    let is_joined = id.contains(['=', '[', '\n']) || id.contains(": ");
    !is_joined
        && id.starts_with(|ch: char| ch.is_ascii_alphabetic())
        && id.len() <= 60
        && !is_reserved(id)
        && !is_server
}

fn sanitize_name(name: &str) -> String {
    name.chars().map(|ch| if ch.is_ascii_alphanumeric() || ch == '_' { ch } else { '-' }).collect()
}

/// Returns `requested`, with a number appended if the name is taken. An underscore separates the
/// number, because `count` appends `-1`.
fn unique_name(requested: String, taken: &mut SortedSet<String>) -> String {
    let name = if taken.contains(&requested) {
        format!("{requested}_{}", taken.len() + 1)
    } else {
        requested
    };
    taken.insert(name.clone());
    name
}

fn quotas(inventory: &Inventory, notes: &mut Notes) -> Result<Vec<AdminEntry>, Problem> {
    let mut commands = Vec::new();
    for (entity, entries) in &inventory.quotas {
        for entry in entries {
            if ![QuotaEntity::PRODUCER_BYTE_RATE, QuotaEntity::CONSUMER_BYTE_RATE]
                .contains(&&*entry.key)
            {
                notes.add_no_effect(
                    entry,
                    ["request_percentage", "controller_mutation_rate"].contains(&&*entry.key),
                );
                continue;
            }
            let rate =
                entry.value.parse::<f64>().ok().filter(|rate| *rate >= 1.0 && rate.is_finite());
            let rate = rate.ok_or_else(|| {
                entry
                    .location
                    .error(format!("`{}` is not a positive number", entry.key), "correct the value")
            })?;
            notes.add_used(&entry.location, &entry.key);
            notes.assume(
                "A quota applies to a simulated client whose `id` is the quota's client ID. Its \
                 user is ANONYMOUS.",
            );
            let command = format!("set {entity} {}={rate:.0}", entry.key);
            commands.push(AdminEntry { at: seconds(0), r#do: command });
        }
    }
    Ok(commands)
}
