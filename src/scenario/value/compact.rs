//! The layout of a shrunk scenario, which depends only on its values.

use std::sync::Arc;

use super::Document;
use super::literal::{Key, Literal, Spelling, Table, Value, seed_literal};
use tribunal_model::protocol::NewTopic;
use tribunal_model::sorted::StableSort;

/// The order in which a scenario's tables are printed. Unlisted tables come first.
const TABLE_ORDER: [&str; 15] = [
    "cluster",
    "variants",
    "servers",
    "network",
    "regions",
    "disk",
    "clocks",
    "topics",
    "producers",
    "consumers",
    "admin",
    "vary",
    "faults",
    "choices",
    "expect",
];

/// The top-level keys that are printed first.
const TOP_LEVEL_KEYS: [&str; 2] = ["name", "story"];

/// The keys that identify a table, which are printed before its other keys.
const ID_KEYS: [&str; 6] = ["name", "id", "at", "after", "topic", "group"];

/// The maximum line length for inline tables. Longer tables are printed as sections.
const COLUMNS: usize = 120;

impl Document {
    /// Returns a copy in the compact layout. The settings of `topics` keep their order, and all
    /// other settings are sorted.
    pub(crate) fn compact(&self, topics: &[NewTopic]) -> Self {
        let (mut sections, mut top_level): (Vec<_>, Vec<_>) =
            self.root.sorted().into_iter().partition(|(_, value)| is_section(value));
        top_level.stable_sort_by_key(|(key, _)| rank(&TOP_LEVEL_KEYS, key).unwrap_or(usize::MAX));
        sections.stable_sort_by_key(|(key, _)| rank(&TABLE_ORDER, key));
        let mut document = Self::from_root(top_level.into_iter().map(canonical_entry).collect());
        // The inline tables come first, because every key after a header belongs to that header.
        let mut long = Vec::new();
        for (key, value) in sections {
            let value = section(value, topics);
            let mut inline = Self::from_entry(&key.name, value.clone());
            inline.write();
            if inline.text().lines().all(|line| line.chars().count() <= COLUMNS) {
                document = document.concat(inline);
            } else {
                long.push((&key.name, value.value));
            }
        }
        for (name, value) in long {
            if let Value::Table(table) = value {
                document = document.with_table(name, Self::from_root(table));
                continue;
            }
            for table in
                value.as_array().into_iter().flatten().filter_map(|item| item.value.as_table())
            {
                document.push(name, Self::from_root(with_long_lists_in_lines(table)));
            }
        }
        document
    }
}

impl Literal {
    /// Returns a copy with sorted keys and with the spelling of the `toml` crate.
    pub(crate) fn canonical(&self) -> Self {
        let needs_escape = |ch: char| matches!(ch, '"' | '\\') || ch.is_control();
        match &self.value {
            Value::Array(items) => items.iter().map(Self::canonical).collect::<Vec<_>>().into(),
            Value::Table(table) if table.iter().len() > 0 => {
                Self::new(Value::Table(table.sorted().into_iter().map(canonical_entry).collect()))
            }
            Value::Integer(number) if i64::try_from(*number).is_err() => {
                u64::try_from(*number).map_or_else(|_| self.clone(), seed_literal)
            }
            Value::String(text) if !text.contains(needs_escape) => Self::new(self.value.clone()),
            Value::Integer(_) | Value::Boolean(_) => Self::new(self.value.clone()),
            Value::Float(_) if self.value.to_toml().is_some() => {
                Self::new(Value::Float(self.sorted_text().into()))
            }
            _ => Self { spelling: Spelling::Verbatim(self.sorted_text().into()), ..self.clone() },
        }
    }
}

fn canonical_entry((key, value): &(Key, Literal)) -> (Key, Literal) {
    (Key::new(Arc::clone(&key.name)), value.canonical())
}

/// Gives each entry of a list such as `send` its own line, if the list does not fit on one.
fn with_long_lists_in_lines(table: &Table) -> Table {
    let arrange = |(key, value): &(Key, Literal)| match value.value.as_array() {
        Some(items) if is_section(value) && key.name.len() + value.to_text().len() > COLUMNS => {
            (key.clone(), Literal::lines(items.to_vec()))
        }
        _ => (key.clone(), value.clone()),
    };
    table.iter().map(arrange).collect()
}

fn rank(order: &[&str], key: &Key) -> Option<usize> {
    order.iter().position(|name| **name == *key.name)
}

fn is_section(value: &Literal) -> bool {
    value.is_table()
        || value.value.as_array().is_some_and(|items| items.iter().all(Literal::is_table))
}

/// Arranges a table or a list of tables, with one table on each line.
fn section(value: &Literal, topics: &[NewTopic]) -> Literal {
    if let Some(table) = value.value.as_table() {
        return Literal::new(Value::Table(ordered(table, topics)));
    }
    let items = value.value.as_array().unwrap_or_default();
    let tables: Vec<_> = items.iter().map(|item| section(item, topics)).collect();
    if tables.len() > 1 { Literal::lines(tables) } else { tables.into() }
}

/// Sorts a table, with its identifying keys first.
fn ordered(table: &Table, topics: &[NewTopic]) -> Table {
    let mut entries = table.sorted();
    entries.stable_sort_by_key(|(key, _)| rank(&ID_KEYS, key).unwrap_or(usize::MAX));
    let mut ordered: Table = entries.into_iter().map(canonical_entry).collect();
    let name = table.get("name").and_then(Literal::as_str);
    if let Some(topic) = topics.iter().find(|topic| name == Some(&topic.name))
        && let Some(Literal { value: Value::Table(config), .. }) = ordered.get_mut("config")
    {
        config.entries_mut().stable_sort_by_key(|(key, _)| {
            topic.config.iter().position(|(name, _)| **name == *key.name)
        });
    }
    ordered
}
