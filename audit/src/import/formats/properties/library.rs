//! Detects whether a client's file is for the Java client or for librdkafka.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::internal::librdkafka::Property;

use super::librdkafka;
use crate::import::inventory::{Entry, Location};
use crate::import::notes::Notes;
use crate::import::settings::unmodeled::is_known;
use crate::import::variables::Variables;

const VARIABLE: &str = "client.library";

/// The keys of the Scala clients, whose other keys resemble those of librdkafka.
const SCALA_KEYS: [&str; 4] =
    ["producer.type", "serializer.class", "zookeeper.connect", "consumer.timeout.ms"];

/// Returns the property of librdkafka that a file can set with `key`.
pub(super) fn property(key: &str) -> Option<&'static Property> {
    Property::find(key).filter(|property| property.is_available())
}

/// Returns the property for a key that only librdkafka has. Many applications also have a key
/// `debug`.
pub(super) fn native_property(key: &str) -> Option<&'static Property> {
    property(key).filter(|_| key != "debug" && !is_java_key(key))
}

pub(super) fn is_java_key(key: &str) -> bool {
    is_known(Owner::Producer, key) || is_known(Owner::Consumer, key)
}

fn needs_librdkafka(entry: &Entry) -> bool {
    let Entry { key, value, .. } = entry;
    match key.as_str() {
        "auto.offset.reset" => {
            ["smallest", "beginning", "largest", "end", "error"].contains(&&*value.to_lowercase())
        }
        "partition.assignment.strategy" => {
            ["range", "roundrobin", "cooperative-sticky"].iter().any(|name| value.starts_with(name))
        }
        _ => native_property(key).is_some(),
    }
}

fn needs_java(entry: &Entry) -> bool {
    let Entry { key, value, .. } = entry;
    match key.as_str() {
        "partition.assignment.strategy" => value.contains("Assignor"),
        // Only the share consumer of librdkafka reads this key.
        "max.poll.records" => true,
        _ => is_java_key(key) && property(key).is_none(),
    }
}

fn names_java_class(Entry { key, value, .. }: &Entry) -> bool {
    key.ends_with("serializer") || key == "sasl.jaas.config" || value.ends_with("Assignor")
}

/// Returns whether a key that only librdkafka has would change the scenario.
fn is_applied_by_librdkafka(key: &str) -> bool {
    native_property(key).is_some_and(|property| {
        let mut owners = [Owner::Producer, Owner::Consumer].into_iter();
        property.is_topic_level() && key.starts_with("topic.")
            || owners.any(|owner| librdkafka::is_applied(property, owner))
    })
}

/// Returns whether the user has stated that the clients use librdkafka.
pub(in crate::import::formats) fn is_selected(variables: &Variables) -> bool {
    variables.get(VARIABLE) == Some("librdkafka")
}

pub(super) fn is_librdkafka(
    config: &[Entry],
    file: &Location,
    variables: &Variables,
    notes: &mut Notes,
) -> Result<bool, Problem> {
    let native = config.iter().find(|entry| needs_librdkafka(entry));
    let java_only = config.iter().find(|entry| needs_java(entry));
    let java_class = config.iter().find(|entry| names_java_class(entry));
    match variables.get(VARIABLE) {
        Some("java") => return Ok(false),
        Some("librdkafka") => {
            // The option applies to all files, some of which can belong to Java clients.
            let Some(entry) = java_class.filter(|_| native.is_none()) else { return Ok(true) };
            notes.assume(format!(
                "{}: the client is the Java client, because librdkafka does not support this \
                 setting.",
                entry.location
            ));
            return Ok(false);
        }
        Some(_) => {
            return Err(Problem::with_help(
                format!("--var {VARIABLE} is invalid"),
                "expected java or librdkafka",
            ));
        }
        None => {}
    }
    let has_bootstrap_servers = config.iter().any(|entry| entry.key == "bootstrap.servers");
    if let Some(entry) =
        config.iter().find(|entry| !has_bootstrap_servers && SCALA_KEYS.contains(&&*entry.key))
    {
        let reason = "This key belongs to the Scala clients that Kafka 2.0 removed. Their weaker \
                      defaults are not simulated.";
        notes.add_gap(&entry.location, &entry.key, reason);
    }
    if java_only.is_none() {
        notes.assume(match native {
            Some(entry) => {
                format!(
                    "{}: the client uses librdkafka, because the Java client does not support \
                     this setting.",
                    entry.location
                )
            }
            None => {
                format!(
                    "{}: the client is the Java client. For librdkafka's defaults, add --var \
                     {VARIABLE}=librdkafka.",
                    file.file
                )
            }
        });
        return Ok(native.is_some());
    }
    let count = |needs: fn(&Entry) -> bool| config.iter().filter(|entry| needs(entry)).count();
    // Keys of the Java client are often copied into the configuration of librdkafka by mistake.
    if java_class.is_none() && count(needs_librdkafka) > count(needs_java) {
        notes.assume(format!(
            "{}: the client uses librdkafka, because more settings belong to librdkafka than to \
             the Java client. Otherwise, add --var {VARIABLE}=java.",
            file.file
        ));
        return Ok(true);
    }
    if let Some(entry) = java_only.filter(|_| native.is_some() && java_class.is_none()) {
        notes.assume(format!(
            "{}: the client is the Java client, because librdkafka does not support this setting. \
             If the client uses librdkafka, add --var {VARIABLE}=librdkafka.",
            entry.location
        ));
    }
    for Entry { key, location, .. } in
        config.iter().filter(|entry| is_applied_by_librdkafka(&entry.key))
    {
        if java_class.is_some() {
            notes.assume(format!(
                "{location}: `{key}` is ignored, because the Java client has no such key."
            ));
        } else {
            let reason = format!(
                "This key of librdkafka is not applied, because other keys belong to the Java \
                 client. Add --var {VARIABLE}=java or --var {VARIABLE}=librdkafka."
            );
            notes.add_gap(location, key, reason);
        }
    }
    Ok(false)
}
