//! Merges the files that describe brokers and controllers into one entry for each node.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::config::{Owner, Release};
use tribunal_console::problem::Problem;

use super::inventory::{Entry, Inventory, ServerFile, last_entry};
use super::notes::Notes;
use super::settings::{self, Settings};
use super::variables::placeholder_in;

/// The keys that describe a node's place in the cluster, and that do not become settings of the scenario.
const TOPOLOGY_KEYS: [&str; 6] =
    ["node.id", "broker.id", "process.roles", "controller.quorum.voters", "zookeeper.connect", "broker.rack"];

/// The prefixes of the keys that take effect on a dedicated controller.
const CONTROLLER_KEY_PREFIXES: [&str; 6] =
    ["controller.", "metadata.", "broker.session.", "unclean.", "auto.leader.", "leader.imbalance."];

/// The most nodes that are read. The limit is far above the size of a simulated cluster.
const NODES_MAX: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Broker {
    pub settings: Settings,
    pub rack: Option<Entry>,
    pub release: Option<Release>,
    /// Whether a file holds this broker's static configuration.
    pub is_described: bool,
}

#[derive(Debug, Default)]
pub(super) struct Nodes {
    pub brokers: BTreeMap<u32, Broker>,
    /// The brokers that get their IDs at startup.
    pub unnumbered: Vec<Broker>,
    /// The node IDs of the controllers, with their racks.
    pub controllers: BTreeMap<u32, Option<String>>,
    pub controller_settings: Settings,
    pub uses_zookeeper: bool,
    /// Whether the files list every broker.
    pub is_complete: bool,
}

pub(super) fn collect(inventory: &Inventory, notes: &mut Notes) -> Result<Nodes, Problem> {
    let mut nodes = Nodes::default();
    let mut combined_voters = BTreeSet::new();
    for (index, server) in inventory.servers.iter().enumerate() {
        let ServerFile { config, release, is_in_full_list, .. } = server;
        let (topology, rest): (Vec<Entry>, Vec<Entry>) =
            config.iter().cloned().partition(|entry| TOPOLOGY_KEYS.contains(&&*entry.key));
        topology.iter().for_each(|entry| notes.add_used(&entry.location, &entry.key));
        if let Some(entry) = config.first().filter(|_| index == NODES_MAX) {
            return Err(entry.location.error("the files describe more than 1,000 servers", "import one cluster at a time"));
        }
        let (is_broker, is_controller) = roles(&topology)?;
        let id = node_id(&topology, notes);
        let voters = voters(&topology);
        nodes.uses_zookeeper |= !is_controller && voters.is_empty() && last_entry(&topology, "zookeeper.connect").is_some();
        nodes.is_complete |= is_in_full_list;
        let rack = last_entry(&topology, "broker.rack").filter(|entry| !entry.value.is_empty());
        if let Some(problem) = rack.and_then(settings::placeholder_error) {
            return Err(problem);
        }
        for voter in &voters {
            nodes.controllers.entry(*voter).or_default();
        }
        if is_controller && (id.is_some() || voters.is_empty()) {
            // A controller without an ID only needs to be counted.
            let unused = u32::MAX - u32::try_from(index).unwrap_or(0);
            nodes.controllers.insert(id.unwrap_or(unused), rack.map(|entry| entry.value.clone()));
        }
        if !is_broker {
            let (controller_entries, others): (Vec<Entry>, Vec<Entry>) =
                rest.into_iter().partition(|it| CONTROLLER_KEY_PREFIXES.iter().any(|start| it.key.starts_with(start)));
            others.iter().for_each(|entry| notes.add_no_effect(entry, false));
            settings::merge(
                &mut nodes.controller_settings,
                settings::accept(Owner::Broker, &controller_entries, notes)?,
                "the controllers",
            )?;
            continue;
        }
        let broker = Broker {
            settings: settings::accept(Owner::Broker, &rest, notes)?,
            rack: rack.cloned(),
            release: *release,
            is_described: true,
        };
        match id {
            Some(id) => nodes.add(id, broker)?,
            None => nodes.unnumbered.push(broker),
        }
        if is_controller && !is_in_full_list {
            combined_voters.extend(voters);
        }
    }
    // The other voters of a combined node are most likely combined nodes too, unless a file says that they are not.
    let described: BTreeSet<u32> =
        inventory.servers.iter().filter_map(|server| node_id(&server.config, &mut Notes::default())).collect();
    for voter in combined_voters.difference(&described) {
        nodes.brokers.entry(*voter).or_default();
    }
    let in_topics =
        inventory.topics.iter().flat_map(|topic| topic.assignment.values().flatten().map(move |id| (*id, &topic.location)));
    for (id, location) in in_topics {
        if nodes.is_complete && nodes.unnumbered.is_empty() && !nodes.brokers.contains_key(&id) {
            let message = format!("the topic has a replica on broker {id}, but the other files define no such broker");
            return Err(location.error(message, "import only files that describe the same cluster"));
        }
        nodes.brokers.entry(id).or_default();
    }
    inventory.dynamic.iter().filter_map(|(id, _)| *id).for_each(|id| _ = nodes.brokers.entry(id).or_default());
    Ok(nodes)
}

impl Nodes {
    fn add(&mut self, id: u32, new: Broker) -> Result<(), Problem> {
        let (existing, subject) = (self.brokers.entry(id).or_default(), format!("broker {id}"));
        if let Some((first, second)) =
            existing.rack.as_ref().zip(new.rack.as_ref()).filter(|(first, second)| first.value != second.value)
        {
            return Err(settings::conflict_error(first, second, &subject));
        }
        settings::merge(&mut existing.settings, new.settings, &subject)?;
        (existing.rack, existing.release, existing.is_described) =
            (new.rack.or(existing.rack.take()), new.release.or(existing.release), true);
        Ok(())
    }
}

/// Returns whether a node is a broker, and whether it is a controller.
fn roles(config: &[Entry]) -> Result<(bool, bool), Problem> {
    let Some(entry) = last_entry(config, "process.roles").filter(|entry| !entry.value.is_empty()) else { return Ok((true, false)) };
    let roles: Vec<String> = entry.value.split(',').map(|role| role.trim().to_lowercase()).collect();
    if roles.iter().all(|role| role == "broker" || role == "controller") {
        return Ok((roles.iter().any(|role| role == "broker"), roles.iter().any(|role| role == "controller")));
    }
    let invalid = || entry.location.error("`process.roles` is invalid", "expected broker, controller or broker,controller");
    Err(settings::placeholder_error(entry).unwrap_or_else(invalid))
}

fn node_id(config: &[Entry], notes: &mut Notes) -> Option<u32> {
    let entry = last_entry(config, "node.id").or(last_entry(config, "broker.id"))?;
    let id = entry.value.parse().ok();
    if id.is_none() && entry.value != "-1" {
        let description = if placeholder_in(&entry.value).is_some() { "has an unresolved placeholder" } else { "is not a number" };
        notes.assume(format!("{}: `{}` {description}, so the server gets an unused ID.", entry.location, entry.key));
    }
    id
}

/// Returns the IDs in `controller.quorum.voters`, such as `1@kafka-1:9093,2@kafka-2:9093`.
fn voters(config: &[Entry]) -> Vec<u32> {
    let listed = last_entry(config, "controller.quorum.voters").into_iter().flat_map(|entry| entry.value.split(','));
    listed.filter_map(|voter| voter.split_once('@')?.0.trim().parse().ok()).take(NODES_MAX).collect()
}
