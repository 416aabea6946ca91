//! The edits that make the cluster and the workload smaller, which saves the most events.

use super::edits::simpler_values;
use crate::scenario::internal::as_integer;
use crate::scenario::{Document, Literal};

/// The keys whose numbers multiply the events of a run.
const SIZES: [&str; 5] = ["controllers", "count", "partitions", "rate", "replication-factor"];

/// The settings whose defaults need more than one broker.
const INTERNAL_REPLICAS: [&str; 3] = [
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
];

/// Returns candidate scenarios that each have fewer controllers, clients, partitions, records or
/// replicas.
pub(super) fn with_smaller_sizes(keys: &Document) -> Vec<Document> {
    let sizes = |key: &str, value: &Literal| {
        if SIZES.contains(&key) { simpler_values(value) } else { Vec::new() }
    };
    super::edits::variations(keys, false, &sizes)
}

fn broker_count(keys: &Document) -> i64 {
    keys.table("cluster").and_then(|it| as_integer(&it.get("brokers")?)).unwrap_or(1)
}

/// Returns candidate scenarios with one, two or three brokers. The faults of the other brokers move
/// to the remaining ones, and no setting asks for more replicas than there are brokers.
pub(super) fn with_fewer_brokers(keys: &Document) -> Vec<Document> {
    let before = broker_count(keys);
    let candidates =
        (1..before.min(4)).flat_map(|count| (0..count).map(move |shift| (count, shift)));
    let candidates = candidates.map(|(count, shift)| {
        let mut smaller = rewrite(&with_renamed_brokers(keys, count, shift), &|key, value| {
            let is_replicas = key == "replication-factor"
                || [".replication.factor", "min.insync.replicas", "min.isr"]
                    .iter()
                    .any(|it| key.ends_with(it));
            Some(as_integer(value).filter(|_| is_replicas)?.min(count).into())
        });
        smaller.edit_table("cluster", |cluster| {
            cluster.set("brokers", count);
            if count < 3 {
                cluster.edit_table("config", |config| {
                    INTERNAL_REPLICAS.iter().for_each(|key| config.set_default(key, count));
                });
            }
        });
        smaller
    });
    candidates.collect()
}

/// Returns candidate scenarios in which the faults affect other brokers. Without randomness, the
/// replicas are placed differently, and these edits follow them.
pub(super) fn with_rotated_brokers(keys: &Document) -> Vec<Document> {
    let count = broker_count(keys);
    (1..count).map(|shift| with_renamed_brokers(keys, count, shift)).collect()
}

/// Moves each fault `shift` brokers further, among the first `count` brokers.
fn with_renamed_brokers(keys: &Document, count: i64, shift: i64) -> Document {
    let mut renamed = keys.clone();
    renamed.edit_tables("faults", |fault| {
        *fault = rewrite(fault, &|_, value| {
            let number: u16 = value.as_str()?.strip_prefix('b')?.parse().ok()?;
            Some(format!("b{}", (i64::from(number) - 1 + shift).rem_euclid(count) + 1).into())
        });
    });
    renamed
}

/// A function that returns the replacement for a number or a string under a key, if there is one.
type Replace<'a> = dyn Fn(&str, &Literal) -> Option<Literal> + 'a;

fn rewrite(table: &Document, replace: &Replace<'_>) -> Document {
    let mut rewritten = table.clone();
    for (key, value) in table.entries() {
        rewritten.set(key, rewrite_value(key, value, replace));
    }
    rewritten
}

fn rewrite_value(key: &str, value: Literal, replace: &Replace<'_>) -> Literal {
    if let Some(table) = value.to_document() {
        return rewrite(&table, replace).into();
    }
    match value.to_list() {
        Some(items) => {
            Vec::from_iter(items.into_iter().map(|it| rewrite_value(key, it, replace))).into()
        }
        None => replace(key, &value).unwrap_or(value),
    }
}
