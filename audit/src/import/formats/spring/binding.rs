//! Converts the `spring.kafka` properties to the settings of Kafka clients, as Spring's
//! `KafkaProperties` does.
//!
//! A client's `properties` map overrides its named properties, which override the common
//! `spring.kafka.properties`. This order applies regardless of the files that the values come from.

use tribunal_core::config::Owner;
use tribunal_core::sorted::SortedMap;

use super::Findings;
use super::environment::{Environment, uniform};
use crate::import::inventory::{ClientFile, Commit, Entry, Location};
use crate::import::variables::placeholder_in;

pub(super) const ACK_MODE: &str = "spring.kafka.listener.ack-mode";

pub(super) type Config = SortedMap<String, Entry>;

#[derive(Clone, Copy)]
enum Unit {
    Plain,
    Boolean,
    Millis,
    Bytes,
    IsolationLevel,
}

/// The named properties under `spring.kafka`, and the Kafka keys that they set.
const PROPERTIES: [(&str, &str, Unit); 21] = [
    ("producer.acks", "acks", Unit::Plain),
    ("producer.retries", "retries", Unit::Plain),
    ("producer.batch-size", "batch.size", Unit::Bytes),
    ("producer.buffer-memory", "buffer.memory", Unit::Bytes),
    ("producer.compression-type", "compression.type", Unit::Plain),
    ("producer.transaction-id-prefix", "transactional.id", Unit::Plain),
    ("producer.client-id", "client.id", Unit::Plain),
    ("consumer.client-id", "client.id", Unit::Plain),
    ("consumer.group-id", "group.id", Unit::Plain),
    ("consumer.auto-offset-reset", "auto.offset.reset", Unit::Plain),
    ("consumer.enable-auto-commit", "enable.auto.commit", Unit::Boolean),
    ("consumer.auto-commit-interval", "auto.commit.interval.ms", Unit::Millis),
    ("consumer.fetch-max-wait", "fetch.max.wait.ms", Unit::Millis),
    ("consumer.fetch-min-size", "fetch.min.bytes", Unit::Bytes),
    ("consumer.heartbeat-interval", "heartbeat.interval.ms", Unit::Millis),
    ("consumer.isolation-level", "isolation.level", Unit::IsolationLevel),
    ("consumer.max-poll-records", "max.poll.records", Unit::Plain),
    ("consumer.max-poll-interval", "max.poll.interval.ms", Unit::Millis),
    ("streams.application-id", "application.id", Unit::Plain),
    ("streams.client-id", "client.id", Unit::Plain),
    ("streams.replication-factor", "replication.factor", Unit::Plain),
];

/// Returns the full names of the named properties that the import applies.
pub(super) fn property_names() -> impl Iterator<Item = String> {
    let names = PROPERTIES.iter().map(|(name, ..)| *name).chain(["client-id", "listener.ack-mode"]);
    names.map(|name| format!("spring.kafka.{name}"))
}

/// Returns the clients for which the application has properties.
pub(super) fn clients(
    environment: &Environment,
    origin: &Location,
    findings: &mut Findings,
) -> Vec<ClientFile> {
    let has_section = |section: &str| environment.has_prefix(&format!("spring.kafka.{section}."));
    let mut clients = Vec::new();
    for owner in [Owner::Producer, Owner::Consumer] {
        let has_setting = has_simulated_key(owner, &environment.map("spring.kafka.properties"));
        if has_section(owner.as_str())
            || has_setting
            || owner == Owner::Consumer && has_section("listener")
        {
            clients.push(client(owner, environment, origin, findings));
        }
    }
    if has_section("streams") {
        let mut config = section_config("streams", environment);
        if let Some(name) = environment.get("spring.application.name") {
            config
                .entry("application.id".to_owned())
                .or_insert_with(|| name.with_key("application.id"));
        }
        clients.extend(super::streams::clients(&config, origin, findings));
    }
    clients
}

fn has_simulated_key(owner: Owner, config: &Config) -> bool {
    owner.keys().iter().any(|key| config.contains_key(key.name))
}

pub(super) fn client(
    owner: Owner,
    environment: &Environment,
    origin: &Location,
    findings: &mut Findings,
) -> ClientFile {
    let mut config = section_config(owner.as_str(), environment);
    let mut commit = None;
    if owner == Owner::Consumer {
        if let Some(ignored) = environment.get("spring.kafka.properties.isolation.level") {
            findings.assume(
                &ignored.location,
                "Spring Boot ignores `isolation.level` here. Set \
                 `spring.kafka.consumer.isolation-level`.",
            );
        }
        let default =
            Entry::new("enable.auto.commit", "false", Location::outside_files("Spring's default"));
        let is_automatic =
            config.entry(default.key.clone()).or_insert(default).value.eq_ignore_ascii_case("true");
        commit = commit_mode(environment, is_automatic, findings);
    }
    client_file(owner, origin, config, commit)
}

pub(super) fn client_file(
    owner: Owner,
    origin: &Location,
    config: Config,
    commit: Option<Commit>,
) -> ClientFile {
    ClientFile { commit, ..ClientFile::new(owner, origin, config.into_values().collect()) }
}

fn section_config(section: &str, environment: &Environment) -> Config {
    let mut config = Config::new();
    if let Some(entry) = environment.get("spring.kafka.client-id") {
        config.insert("client.id".to_owned(), entry.with_key("client.id"));
    }
    config.extend(environment.map("spring.kafka.properties"));
    for (name, key, unit) in PROPERTIES.into_iter().filter(|(name, ..)| name.starts_with(section)) {
        if let Some(entry) = environment.get(&format!("spring.kafka.{name}")) {
            let value = convert(&entry.value, unit).unwrap_or_else(|| entry.value.clone());
            config.insert(key.to_owned(), Entry { value, ..entry.with_key(key) });
        }
    }
    // The named property has a default, which overrides the common map like any other value.
    if section == "consumer"
        && environment.get("spring.kafka.consumer.isolation-level").is_none()
        && let Some(entry) = config.get_mut("isolation.level")
    {
        *entry = Entry::new(
            "isolation.level",
            "read_uncommitted",
            Location::outside_files("Spring's default"),
        );
    }
    config.extend(environment.map(&format!("spring.kafka.{section}.properties")));
    config
}

/// Returns the commit mode of the listener container, or `None` if the consumer commits
/// automatically.
fn commit_mode(
    environment: &Environment,
    is_automatic: bool,
    findings: &mut Findings,
) -> Option<Commit> {
    let Some(Entry { value, location, .. }) = environment.get(ACK_MODE) else {
        return (!is_automatic).then_some(Commit::ListenerBatch);
    };
    let is_batch = environment
        .get("spring.kafka.listener.type")
        .is_some_and(|entry| uniform(&entry.value) == "batch");
    let mode = uniform(&value);
    match mode.as_str() {
        "manual" | "manualimmediate" if is_automatic => findings.add_defect(
            &location,
            "The listener cannot start, because a manual `ack-mode` conflicts with auto-commit. \
             Set `enable-auto-commit` to false.",
        ),
        "record" if is_batch => {
            findings.add_defect(
                &location,
                "A batch listener cannot start with the `ack-mode` record. Use batch instead.",
            );
        }
        "manual" | "manualimmediate" => findings
            .assume(&location, "the listener acknowledges a record only after processing it."),
        "time" | "count" | "counttime" if !is_automatic => findings.assume(
            &location,
            "the listener commits after each poll. This `ack-mode` commits less often, so a crash \
             can reprocess more records.",
        ),
        "record" | "batch" | "time" | "count" | "counttime" => {}
        _ if placeholder_in(&value).is_some() => {
            findings.add_gap(
                &location,
                ACK_MODE,
                "The value has an unresolved placeholder. Pass its value with --var NAME=VALUE.",
            );
        }
        _ => findings.add_defect(
            &location,
            "The application cannot start, because its `ack-mode` is invalid. Use record, batch, \
             time, count, count_time, manual or manual_immediate.",
        ),
    }
    let commits_each_record = !is_batch && ["record", "manualimmediate"].contains(&mode.as_str());
    (!is_automatic).then_some(if commits_each_record {
        Commit::ListenerRecord
    } else {
        Commit::ListenerBatch
    })
}

/// Converts a value to the form that Kafka expects. Returns `None` if the value needs no conversion
/// or is invalid.
fn convert(value: &str, unit: Unit) -> Option<String> {
    let value = value.to_lowercase();
    let factors: &[(&str, u64)] = match unit {
        Unit::Boolean if ["on", "yes", "1"].contains(&value.as_str()) => {
            return Some("true".to_owned());
        }
        Unit::Boolean if ["off", "no", "0"].contains(&value.as_str()) => {
            return Some("false".to_owned());
        }
        Unit::Plain | Unit::Boolean => return None,
        Unit::IsolationLevel => {
            return Some(format!("read_{}", uniform(&value).strip_prefix("read")?));
        }
        Unit::Millis if value.starts_with('p') => {
            return tribunal_core::config::iso_duration(&value.to_uppercase())
                .map(|time| time.as_millis().to_string());
        }
        Unit::Millis => {
            &[("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)]
        }
        Unit::Bytes => &[("b", 1), ("kb", 1 << 10), ("mb", 1 << 20), ("gb", 1 << 30)],
    };
    let (number, suffix) = value.split_at(value.find(|ch: char| !ch.is_ascii_digit())?);
    let (_, factor) = factors.iter().find(|(name, _)| *name == suffix.trim())?;
    Some(number.parse::<u64>().ok()?.checked_mul(*factor)?.to_string())
}
