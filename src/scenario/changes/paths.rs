//! Writes a setting such as `producer.p1.load.rate` into the table of a scenario that it names.
//!
//! The written key and value keep their locations, so the parser reports an invalid setting where
//! the user wrote it.

use crate::error::{ParseResult, SourceText};
use crate::format::client_tables::{CONSUMER, PRODUCER};
use crate::format::shape::{Shape, TableSpec};
use crate::format::tables::{TOPIC, VARIANTS};
use crate::value::{Key, Literal, Table};
use tribunal_model::config::Owner;
use tribunal_model::config::known::is_password;

/// A list of tables that settings address by name.
struct NamedTables {
    prefix: &'static str,
    list: &'static str,
    name_key: &'static str,
    spec: &'static TableSpec,
}

const NAMED_TABLES: [NamedTables; 3] = [
    NamedTables { prefix: "topic", list: "topics", name_key: "name", spec: &TOPIC },
    NamedTables { prefix: "producer", list: "producers", name_key: "id", spec: &PRODUCER },
    NamedTables { prefix: "consumer", list: "consumers", name_key: "id", spec: &CONSUMER },
];

/// The keys that decide which processes and topics exist and when a run ends. Commands read these
/// keys before they know the seed.
const FIXED_KEYS: [&str; 6] = ["name", "id", "count", "number", "tail", "config"];

/// Sets the key of `root` that `setting` names.
pub(crate) fn write_setting(
    source: SourceText<'_>,
    root: &mut Table,
    setting: &Key,
    value: &Literal,
) -> ParseResult<()> {
    let name = &*setting.name;
    let error = |message: String| source.error(&setting.span, message);
    let (prefix, rest) = name.split_once('.').unwrap_or_default();
    let mut table = root;
    // Some server keys, such as `producer.id.expiration.ms`, look like client settings.
    let is_server_key = || Owner::Broker.names().any(|key| key == name);
    let path = match NAMED_TABLES.iter().find(|tables| tables.prefix == prefix) {
        Some(tables) if !is_server_key() => {
            let Some((named, key)) = tables.find(table, rest) else {
                return Err(error(format!("`{name}` names no table in [[{}]]", tables.list))
                    .help(format!("expected {prefix}.NAME.KEY")));
            };
            table = named;
            path_in(tables.spec, key)
        }
        _ if matches!(prefix, "chaos" | "network" | "disk") => vec![prefix, rest],
        _ if matches!(name, "kafka" | "first-producer-epoch") => vec!["cluster", name],
        _ if VARIANTS.keys.iter().any(|key| key.name == name) => vec!["variants", name],
        _ => vec!["cluster", "config", name],
    };
    if is_password(name) || path.last().is_some_and(|key| FIXED_KEYS.contains(key)) {
        return Err(error(format!("`{name}` must be the same for every seed")));
    }
    table.set_path(&path, &setting.span, value);
    Ok(())
}

impl NamedTables {
    /// Splits `NAME.KEY` into the table with that name and the key.
    fn find<'t, 's>(
        &self,
        root: &'t mut Table,
        setting: &'s str,
    ) -> Option<(&'t mut Table, &'s str)> {
        let matching = root.tables_mut(self.list).filter_map(|table| {
            let name = table.get(self.name_key)?.as_str()?;
            let key = setting.strip_prefix(name)?.strip_prefix('.')?;
            Some((table, key))
        });
        // Topic names may contain dots, so the longest matching name wins.
        matching.min_by_key(|(_, key)| key.len())
    }
}

/// Returns the nested keys that lead to a setting. Kafka's keys belong to `config`.
fn path_in<'s>(spec: &TableSpec, setting: &'s str) -> Vec<&'s str> {
    let shape = |name: &str| spec.keys.iter().find(|key| key.name == name).map(|key| key.shape);
    if let Some((first, rest)) = setting.split_once('.')
        && let Some(Shape::Table(nested)) = shape(first)
    {
        return [vec![first], path_in(nested, rest)].concat();
    }
    let is_kafka_key = shape(setting).is_none() && shape("config").is_some();
    if is_kafka_key { vec!["config", setting] } else { vec![setting] }
}
