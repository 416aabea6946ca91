//! Applies the `--set` options of an audit.
//!
//! The options are those of `tribunal run`, with two extensions that a fix may need: `*` stands for every topic, producer or
//! consumer, and `brokers`, `controllers` and `racks` change the size of the cluster. The values are written into the scenario, so a
//! saved run needs no options.

use toml::{Table, Value};
use tribunal::config::{Owner, Variants};
use tribunal_console::problem::Problem;

use super::subject::{nested_table, parse_scenario, tables, text};

const OWNERS: [(&str, &str, &str); 3] =
    [("topic", "topics", "name"), ("producer", "producers", "id"), ("consumer", "consumers", "id")];

fn parse_value(value: &str) -> Value {
    value.parse::<i64>().map(Value::from).or(value.parse::<bool>().map(Value::from)).unwrap_or_else(|_| value.into())
}

pub(super) fn apply(root: &mut Table, key: &str, value: &str) -> Result<(), Problem> {
    if ["brokers", "controllers", "racks"].contains(&key) {
        return resize(root, key, value);
    }
    let owner =
        OWNERS.into_iter().find_map(|(section, list, id)| Some((section, list, id, key.strip_prefix(section)?.strip_prefix('.')?)));
    let Some((section, list, id, rest)) = owner.filter(|_| Owner::Broker.names().all(|name| name != key)) else {
        if key == "kafka" {
            tables(root, "servers").for_each(|server| _ = server.insert(key.to_owned(), value.into()));
            nested_table(root, "cluster").insert(key.to_owned(), value.into());
        } else if Variants::ALL.iter().any(|variant| variant.name == key) {
            nested_table(root, "variants").insert(key.to_owned(), value.into());
        } else {
            tables(root, "servers")
                .filter_map(|server| server.get_mut("config")?.as_table_mut())
                .for_each(|overrides| _ = overrides.remove(key));
            nested_table(nested_table(root, "cluster"), "config").insert(key.to_owned(), parse_value(value));
        }
        return Ok(());
    };
    // A topic's name may contain dots, so the longest matching name wins.
    let names: Vec<String> = tables(root, list).map(|table| text(table, id).to_owned()).collect();
    let matches =
        names.iter().map(String::as_str).chain(["*"]).filter_map(|name| Some((name, rest.strip_prefix(name)?.strip_prefix('.')?)));
    let Some((name, inner)) = matches.max_by_key(|(name, _)| name.len()) else {
        let help = format!("write {section}.NAME.KEY, where NAME is * or one of {}", names.join(", "));
        return Err(Problem::with_help(format!("--set {key}: the audit runs no such {section}"), help));
    };
    for table in tables(root, list).filter(|table| name == "*" || text(table, id) == name) {
        match inner.strip_prefix("processing.") {
            Some(inner) => nested_table(table, "processing").insert(inner.to_owned(), parse_value(value)),
            None if inner == "kafka" => table.insert(inner.to_owned(), value.into()),
            None if inner == "replication-factor" => {
                // The audit places the replicas again.
                let partitions = table.remove("assignment").and_then(|rows| i64::try_from(rows.as_array()?.len()).ok());
                table.extend(partitions.map(|count| ("partitions".to_owned(), count.into())));
                table.insert(inner.to_owned(), parse_value(value))
            }
            None => nested_table(table, "config").insert(inner.to_owned(), parse_value(value)),
        };
    }
    Ok(())
}

/// Adds brokers, changes the number of voters, or spreads the servers over a number of racks.
fn resize(root: &mut Table, key: &str, value: &str) -> Result<(), Problem> {
    let invalid = |reason: &str| Problem::new(format!("--set {key}={value}: {reason}"));
    let count = value
        .parse::<u16>()
        .ok()
        .filter(|count| (1..=63).contains(count))
        .ok_or_else(|| invalid("expected a number from 1 to 63"))?;
    let before = parse_scenario(root)?.cluster;
    if root.contains_key("regions") || before.brokers != before.initial_brokers() {
        return Err(invalid("a cluster with regions or spare brokers cannot be resized"));
    }
    let (brokers, voters) =
        (if key == "brokers" { count } else { before.brokers }, if key == "controllers" { count } else { before.voters });
    if brokers < before.brokers {
        return Err(invalid("brokers can only be added"));
    }
    let is_combined = before.is_combined && voters <= brokers;
    let ids: Vec<u16> = before.broker_ids().map(|broker| broker.0).collect();
    let ids: Vec<i64> =
        ids.iter().copied().chain(ids.last().map_or(1, |last| last + 1)..).take(brokers.into()).map(i64::from).collect();
    let cluster = nested_table(root, "cluster");
    cluster.remove("first-broker-id");
    cluster.extend(toml::toml! { brokers = brokers broker-ids = ids controllers = voters combined = is_combined });
    let new_racks: Vec<String> = (1..=count).map(|number| format!("rack-{number}")).collect();
    let all = if key == "racks" { new_racks } else { before.all_racks() };
    let dedicated = before.standbys + if is_combined { 0 } else { voters };
    for (name, existing, servers) in [("racks", &before.racks, brokers), ("controller-racks", &before.controller_racks, dedicated)]
    {
        let existing = existing.iter().filter(|_| key != "racks");
        let racks: Vec<String> =
            existing.clone().chain(all.iter().cycle().skip(existing.count())).take(servers.into()).cloned().collect();
        cluster.remove(name);
        cluster.extend((!racks.is_empty()).then(|| (name.to_owned(), racks.into())));
    }
    Ok(())
}
