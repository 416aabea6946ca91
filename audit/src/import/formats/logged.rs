//! Reads the configurations that Kafka's Java clients and servers log at startup.
//!
//! `AbstractConfig.logAll` prints a heading such as `ConsumerConfig values:`, and then every key in
//! alphabetical order, including the keys that the application did not set.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;

use crate::import::inventory::{
    ClientFile, Commit, Entry, Inventory, Location, ServerFile, last_entry,
};
use crate::import::notes::is_printable_key;

const HEADING: &str = "Config values:";
/// The keys that a consumer logs with `group.protocol=consumer`, although it must not set them.
const CLASSIC_KEYS: [&str; 3] =
    ["heartbeat.interval.ms", "partition.assignment.strategy", "session.timeout.ms"];

/// Returns whether a text has a logged configuration, whose heading may have been left out.
pub(super) fn is_log(text: &str) -> bool {
    // In a .properties file, a bracket can also start an IPv6 address.
    let is_list =
        |line: &str| line.contains("bootstrap.servers = [") && line.trim_end().ends_with(']');
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', '!']));
    lines.any(|line| line.contains(HEADING) || is_list(line))
}

/// Parses `key = value` after any prefix, such as a timestamp or the name of a container.
fn entry(line: &str, location: Location) -> Option<Entry> {
    let (before, value) = line.split_once(" =")?;
    let key = before.rsplit([' ', '\t']).next()?;
    let value = value.trim();
    let value = value.strip_prefix('[').and_then(|list| list.strip_suffix(']')).unwrap_or(value);
    let value = value.replace("class ", "").replace(", ", ",");
    (is_printable_key(key) || ["acks", "retries"].contains(&key))
        .then(|| Entry::new(key, &value, location))
}

pub(super) fn read(
    text: &str,
    file: &Location,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let mut blocks = vec![(String::new(), file.clone(), Vec::<Entry>::new())];
    for (number, line) in (1..).zip(text.lines()) {
        // A log in JSON has the whole message on one line.
        for line in line.replace("\\t", "\t").split("\\n") {
            if let Some((before, _)) = line.split_once(HEADING) {
                let class = before.rsplit(|ch: char| !ch.is_ascii_alphabetic()).next();
                blocks.push((class.unwrap_or_default().to_owned(), file.at(number), Vec::new()));
            } else if let Some(entry) = entry(line, file.at(number))
                && let Some((.., config)) = blocks.last_mut()
            {
                let is_last = ["value.serializer", "value.deserializer"].contains(&&*entry.key);
                config.push(entry);
                if is_last {
                    blocks.push((String::new(), file.at(number + 1), Vec::new()));
                }
            }
        }
    }
    let is_spring = text.contains("KafkaMessageListenerContainer");
    let mut is_understood = false;
    for (class, location, config) in blocks {
        let has = |key| config.len() > 1 && last_entry(&config, key).is_some();
        let owner = match class.as_str() {
            "Producer" => Owner::Producer,
            "Consumer" => Owner::Consumer,
            "Kafka" => Owner::Broker,
            "" if has("acks") || has("value.serializer") => Owner::Producer,
            "" if has("group.id") || has("value.deserializer") => Owner::Consumer,
            "Streams" | "Distributed" | "ShareConsumer" => {
                let reason = "This configuration is not read from a log. Import its file instead.";
                inventory.notes.add_gap(&location, &format!("{class}Config"), reason);
                continue;
            }
            _ => continue,
        };
        is_understood = true;
        add(owner, &location, config, is_spring, inventory);
    }
    if !is_understood {
        return Err(super::unknown_kind(file, "it logs no producer, consumer or server"));
    }
    Ok("logged configuration")
}

fn add(
    owner: Owner,
    location: &Location,
    mut config: Vec<Entry>,
    is_spring: bool,
    inventory: &mut Inventory,
) {
    let required: &[&str] = match owner {
        Owner::Producer => &["acks", "enable.idempotence", "retries"],
        Owner::Consumer => &["auto.offset.reset", "enable.auto.commit", "group.id"],
        _ => &["min.insync.replicas", "unclean.leader.election.enable"],
    };
    for key in required {
        if config.iter().filter(|entry| entry.key == *key).count() != 1 {
            let reason = "The logged configuration lacks or repeats this key. Pass all of its \
                          lines, without those of other processes.";
            inventory.notes.add_gap(location, key, reason);
        }
    }
    let has = |key, value: &str| {
        last_entry(&config, key).is_some_and(|entry| entry.value.eq_ignore_ascii_case(value))
    };
    if has("group.id", "null") {
        inventory.notes.assume(format!("{location}: a consumer without a group is skipped."));
        return;
    }
    let commit = (is_spring && has("enable.auto.commit", "false")).then_some(Commit::ListenerBatch);
    if commit.is_some() {
        inventory.notes.assume(format!("{}: the consumers are Spring listeners.", location.file));
    }
    let is_classic = !has("group.protocol", "consumer");
    config.retain(|Entry { key, value, .. }| {
        let is_unset = value.is_empty() || value == "null" || key.starts_with("share.")
            // Clients before 3.3 log their default partitioner.
            || value.ends_with(".internals.DefaultPartitioner");
        !is_unset && (is_classic || !CLASSIC_KEYS.contains(&key.as_str()))
    });
    if owner == Owner::Broker {
        inventory.servers.push(ServerFile { config, ..ServerFile::default() });
    } else {
        inventory.clients.push(ClientFile { commit, ..ClientFile::new(owner, location, config) });
    }
}
