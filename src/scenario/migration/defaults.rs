//! Writes out the defaults of earlier editions.

use super::LAST_EDITION;
use crate::value::{Literal, Table};

/// The keys that give a topic its size. Both were 1 by default, whatever the brokers' settings.
const SIZE_KEYS: [&str; 2] = ["partitions", "replication-factor"];

pub(super) fn write_out(root: &mut Table, edition: i64) {
    root.tables_mut("topics").for_each(write_topic_size);
    for (list, key) in [("admin", "do"), ("faults", "admin")] {
        root.tables_mut(list)
            .filter_map(|table| table.get_mut(key))
            .for_each(write_created_topic_size);
    }
    if edition < LAST_EDITION {
        set_default(root, "profile", "fast");
        set_default(root, "skip-idle", false);
    }
    if edition == 1 {
        root.tables_mut("producers").for_each(disable_idempotence);
        root.tables_mut("consumers")
            .filter_map(|consumer| consumer.table_mut("processing"))
            .filter(|processing| {
                processing.get("commit").and_then(Literal::as_str) != Some("transaction")
            })
            .filter_map(|processing| processing.table_mut("writes"))
            .for_each(disable_idempotence);
    }
}

/// Editions 1 and 2 accepted settings that Kafka rejects.
pub(super) fn accept_invalid_settings(root: &mut Table) {
    set_default(root, "invalid-settings", "warn");
}

fn set_default(table: &mut Table, key: &str, value: impl Into<Literal>) {
    if !table.contains_key(key) {
        table.set_path(&[key], &(0..0), &value.into());
    }
}

fn write_topic_size(topic: &mut Table) {
    if !topic.contains_key("assignment") {
        SIZE_KEYS.into_iter().for_each(|key| set_default(topic, key, 1));
    }
}

fn write_created_topic_size(command: &mut Literal) {
    let Some(mut text) = command.as_str().map(str::to_owned) else { return };
    if text.split_whitespace().next() != Some("create-topic") {
        return;
    }
    for key in SIZE_KEYS {
        let mut options = text.split_whitespace().filter_map(|word| word.split_once('='));
        if !options.any(|(option, _)| option == key) {
            text += &format!(" {key}=1");
        }
    }
    command.set_string(&text);
}

/// A transactional producer was idempotent in edition 1 too.
fn disable_idempotence(producer: &mut Table) {
    // TOML reads an unquoted `enable.idempotence` as a table with one key.
    let is_set = |first: &str, second: &str| {
        producer.get("config").is_some_and(|config| {
            let nested = config.value.get(first).and_then(|table| table.value.get(second));
            nested.or(config.value.get(&format!("{first}.{second}"))).is_some()
        })
    };
    if !is_set("enable", "idempotence") && !is_set("transactional", "id") {
        producer.set_path(&["config", "enable.idempotence"], &(0..0), &"false".into());
    }
}
