//! Writes out the defaults of earlier editions.

use toml_edit::{Array, Value};

use super::LAST_EDITION;
use crate::file::COUNT_MAX;
use crate::text::{Tree, set_path, table_mut, tables_mut};

/// The keys that give a topic its size. Both were 1 by default, whatever the brokers' settings.
const SIZE_KEYS: [&str; 2] = ["partitions", "replication-factor"];

pub(super) fn write_out(root: &mut Tree, edition: i64) {
    tables_mut(root, "topics").for_each(write_topic_size);
    for (list, key) in [("admin", "do"), ("faults", "admin")] {
        tables_mut(root, list)
            .filter_map(|table| table.get_mut(key))
            .for_each(write_created_topic_size);
    }
    if edition < LAST_EDITION {
        root.get_or_insert("profile", "fast");
        root.get_or_insert("skip-idle", false);
    }
    if edition == 1 {
        tables_mut(root, "producers").for_each(disable_idempotence);
        tables_mut(root, "consumers")
            .filter_map(|consumer| table_mut(consumer, "processing"))
            .filter(|processing| {
                processing.get("commit").and_then(Value::as_str) != Some("transaction")
            })
            .filter_map(|processing| table_mut(processing, "writes"))
            .for_each(disable_idempotence);
    }
}

/// In every edition, `racks` did not apply to the controllers, and the instances of an application
/// shared their transactional ID.
pub(super) fn write_out_placement(root: &mut Tree) {
    if let Some(cluster) =
        table_mut(root, "cluster").filter(|cluster| cluster.contains_key("racks"))
    {
        cluster.get_or_insert("controller-racks", Array::new());
    }
    for consumer in tables_mut(root, "consumers") {
        let path = ["processing", "writes", "config"];
        let config =
            path.into_iter().try_fold(&*consumer, |it, key| it.get(key)?.as_inline_table());
        let shared = config.and_then(|config| config.get("transactional.id")).cloned();
        let id = consumer.get("id").and_then(Value::as_str).map(str::to_owned);
        let count = consumer.get("count").and_then(Value::as_integer).unwrap_or(0);
        let Some((shared, id)) = shared.zip(id) else { continue };
        for number in 1..=count.min(COUNT_MAX.into()) {
            let path = ["except", &format!("{id}-{number}"), "processing.writes.transactional.id"];
            set_path(consumer, &path, shared.clone());
        }
    }
}

fn write_topic_size(topic: &mut Tree) {
    if !topic.contains_key("assignment") {
        for key in SIZE_KEYS {
            topic.get_or_insert(key, 1);
        }
    }
}

fn write_created_topic_size(command: &mut Value) {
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
    *command = text.into();
}

/// A transactional producer was idempotent in edition 1 too.
fn disable_idempotence(producer: &mut Tree) {
    let config = producer.get("config").and_then(Value::as_inline_table);
    if !config.is_some_and(|it| {
        it.contains_key("enable.idempotence") || it.contains_key("transactional.id")
    }) {
        set_path(producer, &["config", "enable.idempotence"], "false".into());
    }
}
