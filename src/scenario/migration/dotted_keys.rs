//! Joins the keys of Kafka that a file writes without quotes. TOML reads `linger.ms = 5` as a table
//! `linger` with the key `ms`.

use toml_edit::Value;

use crate::text::Tree;

/// The keys whose values are tables of configuration keys or settings.
const SETTING_TABLES: [&str; 4] = ["config", "group-config", "set", "try"];

pub(super) fn join_dotted_keys(table: &mut Tree) {
    for (key, value) in table.iter_mut().filter(|(key, _)| key.get() != "vary") {
        match value {
            Value::InlineTable(settings) if SETTING_TABLES.contains(&key.get()) => {
                *settings = joined("", settings).into_iter().collect();
            }
            Value::InlineTable(nested) => join_dotted_keys(nested),
            Value::Array(list) => {
                list.iter_mut().filter_map(Value::as_inline_table_mut).for_each(join_dotted_keys);
            }
            _ => {}
        }
    }
}

fn joined(prefix: &str, table: &Tree) -> Vec<(String, Value)> {
    let mut pairs = Vec::new();
    for (key, value) in table {
        match value.as_inline_table().filter(|nested| !nested.is_empty()) {
            Some(nested) => pairs.extend(joined(&format!("{prefix}{key}."), nested)),
            None => pairs.push((format!("{prefix}{key}"), value.clone())),
        }
    }
    pairs
}
