//! Applies the `--set` options of an audit.
//!
//! The options are those of `tribunal run`, with two extensions that a fix may need: `*` stands for
//! every topic, producer or consumer, and `brokers`, `controllers`, `racks` and `storage` change
//! the servers. The values are written into the scenario, so a saved run needs no options.

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Variants};
use tribunal_core::scenario::{Document, Literal};

use super::subject::parse_scenario;

pub(super) const OWNERS: [(&str, &str, &str); 3] =
    [("topic", "topics", "name"), ("producer", "producers", "id"), ("consumer", "consumers", "id")];

fn parse_value(value: &str) -> Literal {
    value
        .parse::<i64>()
        .map(Literal::from)
        .or(value.parse::<bool>().map(Literal::from))
        .unwrap_or_else(|_| value.into())
}

pub(super) fn apply(root: &mut Document, key: &str, value: &str) -> Result<(), Problem> {
    if ["brokers", "controllers", "racks"].contains(&key) {
        return resize(root, key, value);
    }
    if key == "storage" {
        let servers: Vec<String> = match value {
            "persistent" => Vec::new(),
            "ephemeral" => {
                parse_scenario(root)?.cluster.servers().map(|server| server.to_string()).collect()
            }
            _ => {
                return Err(Problem::new(format!(
                    "--set storage={value}: expected persistent or ephemeral"
                )));
            }
        };
        root.edit_table("audit", |audit| audit.set("ephemeral-storage", servers));
        return Ok(());
    }
    let owner = OWNERS.into_iter().find_map(|(section, list, id)| {
        Some((section, list, id, key.strip_prefix(section)?.strip_prefix('.')?))
    });
    let Some((section, list, id, rest)) =
        owner.filter(|_| Owner::Broker.names().all(|name| name != key))
    else {
        if key == "kafka" {
            root.edit_tables("servers", |server| server.set(key, value));
            root.edit_table("cluster", |cluster| cluster.set(key, value));
        } else if Variants::ALL.iter().any(|variant| variant.name == key) {
            root.edit_table("variants", |variants| variants.set(key, value));
        } else {
            set_on_all_servers(root, key, parse_value(value));
        }
        return Ok(());
    };
    // A topic's name may contain dots, so the longest matching name wins.
    let names = root.names(list, id);
    let matches = names
        .iter()
        .map(String::as_str)
        .chain(["*"])
        .filter_map(|name| Some((name, rest.strip_prefix(name)?.strip_prefix('.')?)));
    let Some((name, inner)) = matches.max_by_key(|(name, _)| name.len()) else {
        let help =
            format!("write {section}.NAME.KEY, where NAME is * or one of {}", names.join(", "));
        return Err(Problem::with_help(
            format!("--set {key}: the audit runs no such {section}"),
            help,
        ));
    };
    root.edit_tables(list, |table| {
        if name != "*" && table.string(id) != Some(name) {
            return;
        }
        match inner.strip_prefix("processing.") {
            Some(inner) => table
                .edit_table("processing", |processing| processing.set(inner, parse_value(value))),
            None if inner == "kafka" => table.set(inner, value),
            None if inner == "replication-factor" => {
                // The audit places the replicas again.
                if table.has("assignment") {
                    table.set("partitions", table.count("assignment"));
                    table.remove("assignment");
                }
                table.set(inner, parse_value(value));
            }
            None => table.edit_table("config", |config| config.set(inner, parse_value(value))),
        }
    });
    Ok(())
}

/// Sets a broker configuration key for the cluster, and removes the overrides of individual
/// servers.
pub(super) fn set_on_all_servers(root: &mut Document, key: &str, value: Literal) {
    root.edit_tables("servers", |server| {
        server.edit_existing_table("config", |overrides| overrides.remove(key));
    });
    root.edit_table("cluster", |cluster| {
        cluster.edit_table("config", |config| config.set(key, value));
    });
}

/// Adds brokers, changes the number of voters, or spreads the servers over a number of racks.
fn resize(root: &mut Document, key: &str, value: &str) -> Result<(), Problem> {
    let invalid = |reason: &str| Problem::new(format!("--set {key}={value}: {reason}"));
    let count = value
        .parse::<u16>()
        .ok()
        .filter(|count| (1..=63).contains(count))
        .ok_or_else(|| invalid("expected a number from 1 to 63"))?;
    let before = parse_scenario(root)?.cluster;
    if root.has("regions") || before.brokers != before.initial_brokers() {
        return Err(invalid("a cluster with regions or spare brokers cannot be resized"));
    }
    let (brokers, voters) = (
        if key == "brokers" { count } else { before.brokers },
        if key == "controllers" { count } else { before.voters },
    );
    if brokers < before.brokers {
        return Err(invalid("brokers can only be added"));
    }
    let is_combined = before.is_combined && voters <= brokers;
    let ids: Vec<u16> = before.broker_ids().map(|broker| broker.0).collect();
    let ids: Vec<i64> = ids
        .iter()
        .copied()
        .chain(ids.last().map_or(1, |last| last + 1)..)
        .take(brokers.into())
        .map(i64::from)
        .collect();
    let mut cluster = root.table("cluster").unwrap_or_default();
    cluster.remove("first-broker-id");
    cluster.set("brokers", i64::from(brokers));
    cluster.set("broker-ids", ids);
    cluster.set("controllers", i64::from(voters));
    cluster.set("combined", is_combined);
    let new_racks: Vec<String> = (1..=count).map(|number| format!("rack-{number}")).collect();
    let all = if key == "racks" { new_racks } else { before.all_racks() };
    let dedicated = before.standbys + if is_combined { 0 } else { voters };
    for (name, existing, servers) in [
        ("racks", &before.racks, brokers),
        ("controller-racks", &before.controller_racks, dedicated),
    ] {
        let existing = existing.iter().filter(|_| key != "racks");
        let racks: Vec<String> = existing
            .clone()
            .chain(all.iter().cycle().skip(existing.count()))
            .take(servers.into())
            .cloned()
            .collect();
        cluster.set_list(name, racks);
    }
    root.set("cluster", cluster);
    Ok(())
}
