//! The edits that shrinking tries. Each function returns a new version of a scenario's keys, and
//! only a run decides whether that version is kept.
//!
//! Invariant: no edit changes a Kafka setting, a replication factor or a number of partitions, and a
//! fault that ends still ends after the edit.

pub(super) mod cluster;
pub(super) mod faults;
pub(super) mod records;
pub(super) mod timeline;

use std::ops::Range;

use crate::scenario::fault_kinds::rename_targets;
use crate::scenario::internal::as_integer;
use crate::scenario::{Document, Literal};

/// The lists whose entries can refer to a topic or a client.
const DEPENDENT_LISTS: [&str; 7] =
    ["faults", "admin", "consumers", "producers", "clocks", "vary", "choices"];

pub(super) const CLIENT_LISTS: [&str; 2] = ["consumers", "producers"];

/// Removes entries of a list, along with everything that refers to them.
pub(super) fn without_entries(keys: &Document, list: &str, removed: Range<usize>) -> Document {
    let mut entries = keys.list(list);
    let names = Vec::from_iter(entries.drain(removed).filter_map(|entry| name_of(&entry)));
    let mut smaller = keys.clone();
    smaller.set_list(list, entries);
    for name in names {
        remove_dependents(&mut smaller, &name);
    }
    smaller
}

/// Removes the entries of a list that have the given indexes.
pub(super) fn without_indexes(keys: &Document, list: &str, removed: &[usize]) -> Document {
    let kept =
        keys.list(list).into_iter().enumerate().filter(|(index, _)| !removed.contains(index));
    let mut smaller = keys.clone();
    smaller.set_list(list, kept.map(|(_, entry)| entry).collect());
    smaller
}

/// Returns the scenario in which `edit` has changed one table of a list.
pub(super) fn with_table(
    keys: &Document,
    (list, index): (&str, usize),
    edit: impl FnOnce(&mut Document),
) -> Document {
    let mut changed = keys.clone();
    changed.edit_table_at(list, index, edit);
    changed
}

/// Returns a topic's name or a client's ID.
fn name_of(table: &Literal) -> Option<String> {
    let table = table.to_document()?;
    table.string("name").or_else(|| table.string("id")).map(str::to_owned)
}

/// Removes everything that depends on `name`, such as a topic's producers or a fault that has no
/// other target. A region or a subscription that lists other names too only loses this one.
fn remove_dependents(keys: &mut Document, name: &str) {
    for list in DEPENDENT_LISTS {
        let mut entries = keys.list(list);
        entries.retain(|entry| !mentions(entry, name));
        keys.set_list(list, entries);
    }
    for (list, key) in [("regions", "machines"), ("consumers", "topics")] {
        keys.edit_tables(list, |table| table.retain_items(key, |item| item.as_str() != Some(name)));
    }
}

fn mentions(value: &Literal, name: &str) -> bool {
    if let Some(text) = value.as_str() {
        let is_name_char = |ch: char| ch.is_alphanumeric() || ch == '_';
        let is_word = |(start, _): (usize, &str)| {
            let (before, rest) = text.split_at(start);
            !before.ends_with(is_name_char)
                && !rest.split_at(name.len()).1.starts_with(is_name_char)
        };
        return text.match_indices(name).any(is_word);
    }
    if let Some(table) = value.to_document() {
        let is_reference = |key: &str| !["id", "group", "config", "send"].contains(&key);
        return table.entries().any(|(key, value)| is_reference(key) && mentions(&value, name));
    }
    matches!(value.to_list().as_deref(), Some([only]) if mentions(only, name))
}

/// Returns the scenarios in which one table defines fewer clients, or in which a client has no fixed
/// `number`, which keeps the clients with lower numbers from being removed.
pub(super) fn with_fewer_clients(keys: &Document) -> Vec<Document> {
    let mut candidates = Vec::new();
    let mut unnumbered = keys.clone();
    for list in CLIENT_LISTS {
        unnumbered.edit_tables(list, |client| client.remove("number"));
    }
    if CLIENT_LISTS.iter().any(|list| keys.tables(list).any(|client| client.has("number"))) {
        candidates.push(unnumbered);
    }
    for list in CLIENT_LISTS {
        for (index, client) in keys.tables(list).enumerate() {
            let count = client.get("count").as_ref().and_then(as_integer).unwrap_or(1);
            for fewer in
                [1, count / 2, count - 1].into_iter().filter(|fewer| (1..count).contains(fewer))
            {
                candidates.push(with_table(keys, (list, index), |table| table.set("count", fewer)));
            }
            if let Some(id) = client.string("id").filter(|_| client.has("count") && count == 1) {
                let mut single = with_table(keys, (list, index), |table| table.remove("count"));
                let rename = |target: &str| (target == format!("{id}-1")).then(|| id.to_owned());
                single.edit_tables("faults", |fault| rename_targets(fault, rename));
                candidates.push(single);
            }
        }
    }
    candidates
}

pub(super) fn has_randomness(keys: &Document) -> bool {
    keys.string("randomness") != Some("none")
}

pub(super) fn without_randomness(keys: &Document) -> Document {
    let mut plain = keys.clone();
    plain.remove("seed");
    plain.with("randomness", "none")
}
