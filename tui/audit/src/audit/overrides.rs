//! Applies the `--set` options of an audit.
//!
//! The options are those of `tribunal run`, with two extensions that a fix may need: `*` stands for every topic, producer or
//! consumer, and `brokers`, `controllers` and `racks` change the size of the cluster. The values are written into the scenario, so a
//! saved run needs no options.

use toml::{Table, Value};
use tribunal::config::{Owner, Variants};
use tribunal_console::problem::Problem;

use super::subject::{nested, read, tables, text};

const OWNERS: [(&str, &str, &str); 3] =
    [("topic", "topics", "name"), ("producer", "producers", "id"), ("consumer", "consumers", "id")];

fn typed(value: &str) -> Value {
    value.parse::<i64>().map(Value::from).or(value.parse::<bool>().map(Value::from)).unwrap_or_else(|_| value.into())
}

pub(super) fn apply(root: &mut Table, key: &str, value: &str) -> Result<(), Problem> {
    if ["brokers", "controllers", "racks"].contains(&key) {
        return resize(root, key, value);
    }
    let owner = OWNERS.into_iter().find_map(|(word, list, id)| Some((word, list, id, key.strip_prefix(word)?.strip_prefix('.')?)));
    let Some((word, list, id, rest)) = owner.filter(|_| Owner::Broker.names().all(|name| name != key)) else {
        if key == "kafka" {
            tables(root, "servers").for_each(|server| _ = server.insert(key.to_owned(), value.into()));
            nested(root, "cluster").insert(key.to_owned(), value.into());
        } else if Variants::ALL.iter().any(|variant| variant.name == key) {
            nested(root, "variants").insert(key.to_owned(), value.into());
        } else {
            tables(root, "servers")
                .filter_map(|server| server.get_mut("config")?.as_table_mut())
                .for_each(|own| _ = own.remove(key));
            nested(nested(root, "cluster"), "config").insert(key.to_owned(), typed(value));
        }
        return Ok(());
    };
    // A topic's name may contain dots, so the longest matching name wins.
    let names: Vec<String> = tables(root, list).map(|table| text(table, id).to_owned()).collect();
    let matches =
        names.iter().map(String::as_str).chain(["*"]).filter_map(|name| Some((name, rest.strip_prefix(name)?.strip_prefix('.')?)));
    let Some((name, inner)) = matches.max_by_key(|(name, _)| name.len()) else {
        let help = format!("write {word}.NAME.KEY, where NAME is * or one of {}", names.join(", "));
        return Err(Problem::with_help(format!("--set {key}: the audit runs no such {word}"), help));
    };
    for table in tables(root, list).filter(|table| name == "*" || text(table, id) == name) {
        match inner.strip_prefix("processing.") {
            Some(inner) => nested(table, "processing").insert(inner.to_owned(), typed(value)),
            None if inner == "kafka" => table.insert(inner.to_owned(), value.into()),
            None if inner == "replication-factor" => {
                // The audit places the replicas again.
                let partitions = table.remove("assignment").and_then(|rows| i64::try_from(rows.as_array()?.len()).ok());
                table.extend(partitions.map(|count| ("partitions".to_owned(), count.into())));
                table.insert(inner.to_owned(), typed(value))
            }
            None => nested(table, "config").insert(inner.to_owned(), typed(value)),
        };
    }
    Ok(())
}

/// Adds brokers, changes the number of voters, or spreads the servers over a number of racks.
fn resize(root: &mut Table, key: &str, value: &str) -> Result<(), Problem> {
    let wrong = |why: &str| Problem::new(format!("--set {key}={value}: {why}"));
    let count = value
        .parse::<u16>()
        .ok()
        .filter(|count| (1..=63).contains(count))
        .ok_or_else(|| wrong("expected a number from 1 to 63"))?;
    let before = read(root)?.cluster;
    if root.contains_key("regions") || before.brokers != before.initial_brokers() {
        return Err(wrong("a cluster with regions or spare brokers cannot be resized"));
    }
    let (brokers, voters) =
        (if key == "brokers" { count } else { before.brokers }, if key == "controllers" { count } else { before.voters });
    if brokers < before.brokers {
        return Err(wrong("brokers can only be added"));
    }
    let is_combined = before.is_combined && voters <= brokers;
    let ids: Vec<u16> = before.broker_ids().map(|broker| broker.0).collect();
    let ids: Vec<i64> =
        ids.iter().copied().chain(ids.last().map_or(1, |last| last + 1)..).take(brokers.into()).map(i64::from).collect();
    let cluster = nested(root, "cluster");
    cluster.remove("first-broker-id");
    cluster.extend(toml::toml! { brokers = brokers broker-ids = ids controllers = voters combined = is_combined });
    let new_racks: Vec<String> = (1..=count).map(|number| format!("rack-{number}")).collect();
    let all = if key == "racks" { new_racks } else { before.all_racks() };
    let dedicated = before.standbys + if is_combined { 0 } else { voters };
    for (name, known, servers) in [("racks", &before.racks, brokers), ("controller-racks", &before.controller_racks, dedicated)] {
        let known = known.iter().filter(|_| key != "racks");
        let racks: Vec<String> =
            known.clone().chain(all.iter().cycle().skip(known.count())).take(servers.into()).cloned().collect();
        cluster.remove(name);
        cluster.extend((!racks.is_empty()).then(|| (name.to_owned(), racks.into())));
    }
    Ok(())
}
