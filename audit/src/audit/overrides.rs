//! Applies the `--set` options of an audit.
//!
//! The options are those of `tribunal run`, with two extensions that a fix may need: `*` stands for
//! every topic, producer or consumer, and `brokers`, `controllers`, `racks` and `storage` change
//! the servers. The values are written into the scenario, so a saved run needs no options.

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Variants};
use tribunal_core::scenario::file::ServerEntry;
use tribunal_core::scenario::{Change, Key, ScenarioFile, Scope};

use super::subject::{parse_scenario, without_snippet};

pub(super) fn apply(root: &mut ScenarioFile, key: &str, value: &str) -> Result<(), Problem> {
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
        root.audit.get_or_insert_default().ephemeral_storage = servers;
        return Ok(());
    }
    if Variants::ALL.iter().any(|variant| variant.name == key) {
        return root
            .change(&[Change::in_scope(Scope::Variants, key, value)])
            .map_err(without_snippet);
    }
    // Some server keys, such as `producer.id.expiration.ms`, look like the settings of a client.
    let is_server_key = Owner::Broker.names().any(|name| name == key);
    match key.split_once('.') {
        Some((section @ ("topic" | "producer" | "consumer"), rest)) if !is_server_key => {
            set_on_entries(root, section, rest, value)
        }
        _ => set_on_all_servers(root, key, value),
    }
}

/// Sets a key of a table. The audit writes the loads and the start times itself, so it accepts only
/// a few keys of the scenario format. Any other name must be a Kafka configuration key.
fn set(root: &mut ScenarioFile, scope: Scope, name: &str, value: &str) -> Result<(), Problem> {
    let is_accepted =
        ["kafka", "replication-factor"].contains(&name) || name.starts_with("processing.");
    let mut change = Change::in_scope(scope, name, value);
    if !is_accepted && let Change::Set { key: key @ Key::Scenario(_), .. } = &mut change {
        *key = Key::OtherKafka(name.to_owned());
    }
    root.change(&[change]).map_err(without_snippet)
}

/// Sets a key of the topics or clients that `path` selects. `path` has the form `NAME.KEY`.
fn set_on_entries(
    root: &mut ScenarioFile,
    section: &str,
    path: &str,
    value: &str,
) -> Result<(), Problem> {
    let scopes: Vec<Scope> = match section {
        "topic" => root.topics.iter().map(|topic| Scope::Topic(topic.name.clone())).collect(),
        "producer" => {
            root.producers.iter().map(|entry| Scope::Producer(entry.id.clone())).collect()
        }
        _ => root.consumers.iter().map(|entry| Scope::Consumer(entry.id.clone())).collect(),
    };
    // A topic's name may contain dots, so the longest matching name wins.
    let names: Vec<&str> = scopes.iter().filter_map(Scope::name).collect();
    let matches = names
        .iter()
        .copied()
        .chain(["*"])
        .filter_map(|name| Some((name, path.strip_prefix(name)?.strip_prefix('.')?)));
    let Some((name, key)) = matches.max_by_key(|(name, _)| name.len()) else {
        let help =
            format!("write {section}.NAME.KEY, where NAME is * or one of {}", names.join(", "));
        return Err(Problem::with_help(
            format!("--set {section}.{path}: the audit runs no such {section}"),
            help,
        ));
    };
    let consumers = root.consumers.clone();
    for scope in scopes.iter().filter(|scope| name == "*" || scope.name() == Some(name)) {
        if let (Scope::Topic(topic), "replication-factor") = (scope, key) {
            remove_assignment(root, topic);
        }
        set(root, scope.clone(), key, value)?;
    }
    // A change of the commit mode removes `enable.auto.commit`, but an audit keeps the value that
    // the user has stated.
    if key == "processing.commit" {
        for (consumer, original) in root.consumers.iter_mut().zip(consumers) {
            consumer.config = original.config;
        }
    }
    Ok(())
}

/// Makes the audit place a topic's replicas again, even if their number stays the same.
fn remove_assignment(root: &mut ScenarioFile, name: &str) {
    if let Some(topic) = root.topics.iter_mut().find(|topic| topic.name == name)
        && let Some(assignment) = topic.assignment.take()
    {
        topic.partitions = assignment.len().try_into().ok();
    }
}

/// Sets the release or a broker configuration key for the cluster, and replaces the overrides of
/// individual servers.
pub(super) fn set_on_all_servers(
    root: &mut ScenarioFile,
    key: &str,
    value: &str,
) -> Result<(), Problem> {
    set(root, Scope::Cluster, key, value)?;
    for server in &mut root.servers {
        server.config.shift_remove(key);
        if key == "kafka" {
            server.kafka = root.cluster.kafka;
        }
    }
    root.servers.retain(has_overrides);
    Ok(())
}

/// Returns whether an entry of `[[servers]]` has any key besides its ID, as the format requires.
pub(super) fn has_overrides(server: &ServerEntry) -> bool {
    server.start.is_some() || server.kafka.is_some() || !server.config.is_empty()
}

/// Adds brokers, changes the number of voters, or spreads the servers over a number of racks.
fn resize(root: &mut ScenarioFile, key: &str, value: &str) -> Result<(), Problem> {
    let invalid = |reason: &str| Problem::new(format!("--set {key}={value}: {reason}"));
    let count = value
        .parse::<u16>()
        .ok()
        .filter(|count| (1..=63).contains(count))
        .ok_or_else(|| invalid("expected a number from 1 to 63"))?;
    let before = parse_scenario(root)?.cluster;
    if !root.regions.is_empty() || before.brokers != before.initial_brokers() {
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
    let ids: Vec<u16> = ids
        .iter()
        .copied()
        .chain(ids.last().map_or(1, |last| last + 1)..)
        .take(brokers.into())
        .collect();
    let cluster = &mut root.cluster;
    cluster.first_broker_id = None;
    cluster.brokers = brokers;
    cluster.broker_ids = Some(ids);
    cluster.controllers = Some(voters);
    cluster.combined = Some(is_combined);
    let new_racks: Vec<String> = (1..=count).map(|number| format!("rack-{number}")).collect();
    let all = if key == "racks" { new_racks } else { before.all_racks() };
    let dedicated = before.standbys + if is_combined { 0 } else { voters };
    let extended = |existing: &[String], servers: u16| -> Vec<String> {
        let kept = if key == "racks" { &[] } else { existing };
        let added = all.iter().cycle().skip(kept.len());
        kept.iter().chain(added).take(servers.into()).cloned().collect()
    };
    cluster.racks = extended(&before.racks, brokers);
    cluster.controller_racks = Some(extended(&before.controller_racks, dedicated));
    Ok(())
}
