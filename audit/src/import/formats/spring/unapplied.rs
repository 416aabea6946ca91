//! Reports the properties that can affect a Kafka client although Spring Boot does not pass them to
//! the client.

use super::environment::{Environment, Source};
use super::strength::DECIDING_KEYS;
use super::{Findings, binding};
use crate::import::inventory::{ClientFile, Entry};
use crate::import::notes::{Notes, is_printable_key};
use crate::import::variables::placeholder_in;
use tribunal_core::sorted::SortedSet;

/// The prefixes of the libraries that load properties from a server, and the names of their gaps.
const EXTERNAL_SOURCES: [(&str, &str); 6] = [
    ("spring.cloud.config.", "configserver"),
    ("spring.cloud.consul.config.", "consul"),
    ("spring.cloud.zookeeper.config.", "zookeeper"),
    ("spring.cloud.nacos.config.", "nacos"),
    ("spring.cloud.kubernetes.config.", "kubernetes"),
    ("apollo.bootstrap.", "apollo"),
];

/// Returns the entries of a source that do not become settings of a client, together with their
/// uniform names.
fn unbound(source: &Source) -> impl Iterator<Item = (&str, &Entry)> {
    let bound: SortedSet<&str> = binding::property_names()
        .filter_map(|name| Some(source.get(&name)?.key.as_str()))
        .collect();
    source.with_prefix("").filter(move |(name, entry)| {
        let maps =
            ["properties.", "producer.properties.", "consumer.properties.", "streams.properties."];
        let is_in_map = name
            .strip_prefix("spring.kafka.")
            .is_some_and(|rest| maps.iter().any(|map| rest.starts_with(map)));
        !is_in_map && !bound.contains(entry.key.as_str())
    })
}

pub(super) fn list(environment: &Environment, notes: &mut Notes) {
    for source in &environment.sources {
        for (name, entry) in unbound(source).filter(|(_, entry)| entry.location.is_in_file()) {
            let key = source.property_name(entry).to_lowercase();
            if name.starts_with("spring.kafka.") {
                notes.add_no_effect(&entry.with_key(&key), false);
            } else if (name.starts_with("spring.profiles") || name.starts_with("spring.config."))
                && is_printable_key(&key)
            {
                notes.add_used(&entry.location, &key);
            } else {
                notes.add_unrelated(&entry.location);
            }
        }
    }
    if let Some(entry) = environment.get(binding::ACK_MODE) {
        notes.add_used(&entry.location, "listener.ack-mode");
    }
}

pub(super) fn report(environment: &Environment, clients: &[ClientFile], findings: &mut Findings) {
    report_libraries(environment, findings);
    let applied = DECIDING_KEYS.each_ref().map(|key| key.weakest(clients));
    let mut seen = SortedSet::new();
    for source in &environment.sources {
        for (name, entry) in unbound(source) {
            let is_overridden = !seen.insert(name.replace('.', ""));
            let is_other_library = name.starts_with("spring.") && !name.contains("kafka")
                || name.starts_with("spring.cloud.stream.");
            // A variable from `--var` can be meant for another file.
            let is_other_variable =
                !entry.location.is_in_file() && !name.starts_with("spring.kafka.");
            if !is_overridden && !is_other_library && !is_other_variable {
                let key = source.property_name(entry).to_lowercase();
                let item = if is_printable_key(&key) { &key } else { "custom-property" };
                report_custom(name, &environment.resolve(entry).with_key(item), &applied, findings);
            }
        }
    }
}

fn report_libraries(environment: &Environment, findings: &mut Findings) {
    let entries = |prefix: &'static str| {
        environment.sources.iter().flat_map(move |source| source.with_prefix(prefix))
    };
    for (prefix, item) in EXTERNAL_SOURCES {
        let is_disabled = environment
            .get(&format!("{prefix}enabled"))
            .is_some_and(|entry| entry.value.eq_ignore_ascii_case("false"));
        if is_disabled {
            findings.gaps.remove(item);
        } else if let Some((_, entry)) = entries(prefix)
            .find(|(name, entry)| !name.contains(".server.") && entry.value != "false")
        {
            findings.add_external_source(&entry.location, item);
        }
    }
    let mentions = |word| {
        entries("spring.cloud.stream.")
            .any(|(name, entry)| name.contains(word) || entry.value.contains(word))
    };
    if let Some((_, entry)) =
        entries("spring.cloud.stream.").next().filter(|_| mentions("kafka") || !mentions("rabbit"))
    {
        let reason = "The properties of Spring Cloud Stream are not applied, and its Kafka binder \
                      has different defaults. Write the settings of the binder's producer and \
                      consumer into a .properties file, and pass that file too.";
        findings.add_gap(&entry.location, "spring.cloud.stream", reason);
    }
}

/// Reports a property that the application's code may pass to Kafka. `applied` holds the strength
/// of each deciding key.
fn report_custom(name: &str, entry: &Entry, applied: &[Option<i64>], findings: &mut Findings) {
    let Entry { key: item, value, location, .. } = entry;
    let joined = name.replace('.', "");
    let ends_with = |endings: &[&str]| {
        endings.iter().any(|ending| joined.trim_end_matches("config").ends_with(ending))
    };
    let is_acks = item.rsplit(['.', '-', '_']).next() == Some("acks")
        || name == "acks"
        || ends_with(&["requiredacks", "acklevel"]);
    let concerns_kafka = is_acks
        || ["kafka", "producer", "consumer", "topic"].iter().any(|word| name.contains(word));
    let only_resembles_acks =
        ["back", "rack", "stack"].iter().any(|word| item.trim_end_matches('s').ends_with(word));
    if !concerns_kafka || only_resembles_acks && !name.contains("producerack") {
        return;
    }
    if value == "1" && ends_with(&["replicationfactor", "replicas", "replication", "minisr"]) {
        let reason = "If the application creates topics with this value, they can lose records. \
                      They are simulated only if you pass the output of `kafka-topics.sh \
                      --describe`.";
        findings.add_gap(location, item, reason);
    }
    let Some((key, applied)) =
        DECIDING_KEYS.iter().zip(applied).find(|(key, _)| ends_with(key.endings))
    else {
        return;
    };
    let strength = key.strength(value);
    if strength.is_none() && placeholder_in(value).is_none() {
        return;
    }
    let standard = format!("spring.kafka.{}.properties.{}", key.owner.as_str(), key.name);
    if strength < *applied {
        let reason = format!(
            "Spring Boot does not pass this property to Kafka, but the application's code may use \
             it to weaken `{}`. If the code does, pass --var {standard}=VALUE.",
            key.name
        );
        findings.add_gap(location, item, reason);
    } else if strength > *applied || name.starts_with("spring.kafka.") {
        findings.assume(
            location,
            &format!(
                "Spring Boot does not pass `{item}` to Kafka. The standard property is \
                 `{standard}`."
            ),
        );
    }
}
