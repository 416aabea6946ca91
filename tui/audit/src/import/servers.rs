//! Merges the files that describe brokers and controllers into one entry for each node.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::config::{Owner, Release};
use tribunal_console::problem::Problem;

use super::inventory::{Entry, Inventory, ServerFile, last};
use super::notes::Notes;
use super::settings::{self, Settings};
use super::variables::placeholder_in;

/// The keys that describe a node's place in the cluster, and that do not become settings of the scenario.
const STRUCTURE: [&str; 6] =
    ["node.id", "broker.id", "process.roles", "controller.quorum.voters", "zookeeper.connect", "broker.rack"];

/// The prefixes of the keys that take effect on a dedicated controller.
const OF_CONTROLLERS: [&str; 6] = ["controller.", "metadata.", "broker.session.", "unclean.", "auto.leader.", "leader.imbalance."];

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
        let ServerFile { config, release, is_in_full_list } = server;
        let (structure, rest): (Vec<Entry>, Vec<Entry>) =
            config.iter().cloned().partition(|entry| STRUCTURE.contains(&&*entry.key));
        structure.iter().for_each(|entry| notes.used(&entry.place, &entry.key));
        if let Some(entry) = config.first().filter(|_| index == NODES_MAX) {
            return Err(entry.place.error("the files describe more than 1,000 servers", "import one cluster at a time"));
        }
        let (is_broker, is_controller) = roles(&structure)?;
        let id = node_id(&structure, notes);
        let voters = voters(&structure);
        nodes.uses_zookeeper |= !is_controller && voters.is_empty() && last(&structure, "zookeeper.connect").is_some();
        nodes.is_complete |= is_in_full_list;
        let rack = last(&structure, "broker.rack").filter(|entry| !entry.value.is_empty());
        if let Some(problem) = rack.and_then(settings::unresolved) {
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
            let (own, others): (Vec<Entry>, Vec<Entry>) =
                rest.into_iter().partition(|it| OF_CONTROLLERS.iter().any(|start| it.key.starts_with(start)));
            others.iter().for_each(|entry| notes.no_effect(entry, false));
            settings::merge(&mut nodes.controller_settings, settings::accept(Owner::Broker, &own, notes)?, "the controllers")?;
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
        inventory.topics.iter().flat_map(|topic| topic.assignment.values().flatten().map(move |id| (*id, &topic.place)));
    for (id, place) in in_topics {
        if nodes.is_complete && nodes.unnumbered.is_empty() && !nodes.brokers.contains_key(&id) {
            let message = format!("the topic has a replica on broker {id}, but the other files define no such broker");
            return Err(place.error(message, "import only files that describe the same cluster"));
        }
        nodes.brokers.entry(id).or_default();
    }
    inventory.dynamic.iter().filter_map(|(id, _)| *id).for_each(|id| _ = nodes.brokers.entry(id).or_default());
    Ok(nodes)
}

impl Nodes {
    fn add(&mut self, id: u32, new: Broker) -> Result<(), Problem> {
        let (known, subject) = (self.brokers.entry(id).or_default(), format!("broker {id}"));
        if let Some((first, second)) =
            known.rack.as_ref().zip(new.rack.as_ref()).filter(|(first, second)| first.value != second.value)
        {
            return Err(settings::contradiction(first, second, &subject));
        }
        settings::merge(&mut known.settings, new.settings, &subject)?;
        (known.rack, known.release, known.is_described) = (new.rack.or(known.rack.take()), new.release.or(known.release), true);
        Ok(())
    }
}

/// Returns whether a node is a broker, and whether it is a controller.
fn roles(config: &[Entry]) -> Result<(bool, bool), Problem> {
    let Some(entry) = last(config, "process.roles").filter(|entry| !entry.value.is_empty()) else { return Ok((true, false)) };
    let words: Vec<String> = entry.value.split(',').map(|word| word.trim().to_lowercase()).collect();
    if words.iter().all(|word| word == "broker" || word == "controller") {
        return Ok((words.iter().any(|word| word == "broker"), words.iter().any(|word| word == "controller")));
    }
    let wrong = || entry.place.error("`process.roles` is invalid", "expected broker, controller or broker,controller");
    Err(settings::unresolved(entry).unwrap_or_else(wrong))
}

fn node_id(config: &[Entry], notes: &mut Notes) -> Option<u32> {
    let entry = last(config, "node.id").or(last(config, "broker.id"))?;
    let id = entry.value.parse().ok();
    if id.is_none() && entry.value != "-1" {
        let what = if placeholder_in(&entry.value).is_some() { "has an unresolved placeholder" } else { "is not a number" };
        notes.assume(format!("{}: `{}` {what}, so the server gets an unused ID.", entry.place, entry.key));
    }
    id
}

/// Returns the IDs in `controller.quorum.voters`, such as `1@kafka-1:9093,2@kafka-2:9093`.
fn voters(config: &[Entry]) -> Vec<u32> {
    let listed = last(config, "controller.quorum.voters").into_iter().flat_map(|entry| entry.value.split(','));
    listed.filter_map(|voter| voter.split_once('@')?.0.trim().parse().ok()).take(NODES_MAX).collect()
}
