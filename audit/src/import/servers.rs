//! Merges the files that describe brokers and controllers into one entry for each node.

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Release};
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::inventory::{Entry, Inventory, Location, ServerFile, last_entry};
use super::notes::Notes;
use super::settings::{self, Settings};
use super::variables::placeholder_in;

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// The keys that describe a node's place in the cluster, and that do not become settings of the
/// scenario.
const TOPOLOGY_KEYS: [&str; 7] = [
    "node.id",
    "broker.id",
    "process.roles",
    VOTERS,
    BOOTSTRAP_SERVERS,
    "zookeeper.connect",
    "broker.rack",
];

/// The prefixes of the keys that take effect on a dedicated controller.
const CONTROLLER_KEY_PREFIXES: [&str; 9] = [
    "controller.quorum.",
    "metadata.",
    "broker.session.",
    "unclean.",
    "auto.leader.",
    "leader.imbalance.",
    "min.insync.",
    "default.replication.",
    "num.partitions",
];

/// A container's broker may be killed during its controlled shutdown if its grace period is shorter.
pub(super) const GRACE_SECONDS_MIN: u32 = 5;

/// The most nodes that are read. The limit is far above the size of a simulated cluster.
const NODES_MAX: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Broker {
    pub settings: Settings,
    pub rack: Option<Entry>,
    pub release: Option<Release>,
    /// Whether a file holds this broker's static configuration.
    pub is_described: bool,
    pub is_ephemeral: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Controller {
    pub rack: Option<String>,
    pub release: Option<Release>,
    pub is_ephemeral: bool,
}

#[derive(Debug, Default)]
pub(super) struct Nodes {
    pub brokers: SortedMap<u32, Broker>,
    pub controllers: SortedMap<u32, Controller>,
    /// The static settings of each controller that has a file, including the combined nodes.
    pub controller_settings: Vec<Settings>,
    /// The line that selects ZooKeeper mode.
    pub zookeeper: Option<Location>,
    /// Whether a file sets `controller.quorum.voters`.
    pub has_static_voters: bool,
    /// Whether a file sets `controller.quorum.bootstrap.servers`.
    pub has_bootstrap_controllers: bool,
    /// Whether a file describes a KRaft broker that is not a controller.
    pub has_broker_only_node: bool,
    /// Whether the files list every broker.
    pub is_complete: bool,
    /// The brokers that get their IDs at startup. A combined node also has a controller.
    unnumbered: Vec<(Broker, Option<Controller>)>,
    /// The voters that the files of combined nodes list.
    combined_voters: SortedSet<u32>,
}

pub(super) fn is_controller_key(key: &str) -> bool {
    CONTROLLER_KEY_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

pub(super) fn collect(inventory: &Inventory, notes: &mut Notes) -> Result<Nodes, Problem> {
    if let Some(entry) =
        inventory.servers.iter().skip(NODES_MAX).find_map(|server| server.config.first())
    {
        return Err(entry
            .location
            .error("the files describe more than 1,000 servers", "import one cluster at a time"));
    }
    let mut nodes = Nodes::default();
    for server in &inventory.servers {
        nodes.add_server(server, notes)?;
    }
    // The other voters of a combined node are most likely combined nodes too, unless a file says
    // that they are not.
    let described: SortedSet<u32> = inventory
        .servers
        .iter()
        .filter_map(|server| node_id(&server.config, &mut Notes::default()))
        .collect();
    for voter in nodes.combined_voters.difference(&described) {
        nodes.brokers.entry(*voter).or_default();
    }
    let in_topics = inventory.topics.iter().flat_map(|topic| {
        topic.assignment.values().flatten().map(move |id| (*id, &topic.location))
    });
    for (id, location) in in_topics {
        if nodes.is_complete && nodes.unnumbered.is_empty() && !nodes.brokers.contains_key(&id) {
            let message = format!(
                "the topic has a replica on broker {id}, but the other files define no such broker"
            );
            return Err(location.error(message, "import only files that describe the same cluster"));
        }
        nodes.brokers.entry(id).or_default();
    }
    inventory
        .dynamic
        .iter()
        .filter_map(|(id, _)| *id)
        .for_each(|id| _ = nodes.brokers.entry(id).or_default());
    for (broker, controller) in std::mem::take(&mut nodes.unnumbered) {
        let mentioned =
            nodes.brokers.iter().find(|(_, candidate)| !candidate.is_described).map(|(id, _)| *id);
        let voter = nodes.controllers.keys().find(|id| {
            controller.is_some() && !nodes.brokers.contains_key(id) && !described.contains(id)
        });
        let id = mentioned.or(voter.copied()).unwrap_or_else(|| nodes.next_broker_id());
        notes.assume(format!("A broker without an ID in the files is b{id}."));
        nodes.brokers.insert(id, broker);
        nodes.controllers.extend(controller.map(|controller| (id, controller)));
    }
    nodes.complete_quorum(inventory, notes);
    Ok(nodes)
}

impl Nodes {
    pub fn next_broker_id(&self) -> u32 {
        // ZooKeeper assigns IDs from `reserved.broker.max.id` + 1.
        let lowest = if self.zookeeper.is_some() { 1_001 } else { 1 };
        let first = self.brokers.last_key_value().map_or(lowest, |(id, _)| id.saturating_add(1));
        (first..u32::MAX).chain(0..first).find(|id| self.is_unused(*id)).unwrap_or(0)
    }

    /// Returns an ID for a dedicated controller that only needs to be counted.
    fn next_controller_id(&self) -> u32 {
        (u32::MAX / 2..u32::MAX).find(|id| self.is_unused(*id)).unwrap_or(0)
    }

    fn is_unused(&self, id: u32) -> bool {
        !self.brokers.contains_key(&id) && !self.controllers.contains_key(&id)
    }

    fn add_server(&mut self, server: &ServerFile, notes: &mut Notes) -> Result<(), Problem> {
        let (topology, mut rest): (Vec<Entry>, Vec<Entry>) =
            server.config.iter().cloned().partition(|entry| TOPOLOGY_KEYS.contains(&&*entry.key));
        topology.iter().for_each(|entry| notes.add_used(&entry.location, &entry.key));
        let stated = |key| last_entry(&topology, key).filter(|entry| !entry.value.is_empty());
        let (is_broker, is_controller) = roles(&topology)?;
        let (id, voters) = (node_id(&topology, notes), voters(&topology));
        let quorum = stated(VOTERS).or(stated(BOOTSTRAP_SERVERS));
        if let Some(entry) =
            stated("zookeeper.connect").filter(|_| !is_controller && voters.is_empty())
        {
            self.zookeeper = Some(entry.location.clone());
            use_zookeeper_session(&mut rest, notes);
        } else if let Some(entry) = quorum.or(stated("process.roles")) {
            self.has_broker_only_node |= !is_controller;
            if is_controller || quorum.is_some() {
                notes.add_source("controllers", &entry.location);
            }
        }
        self.has_static_voters |= stated(VOTERS).is_some();
        self.has_bootstrap_controllers |= stated(BOOTSTRAP_SERVERS).is_some();
        self.is_complete |= server.is_in_full_list;
        let rack = stated("broker.rack").map(settings::without_secret);
        if let Some(problem) = rack.as_ref().and_then(settings::placeholder_error) {
            return Err(problem);
        }
        for voter in &voters {
            self.controllers.entry(*voter).or_default();
        }
        report_volatile_storage(server, notes);
        if !is_broker {
            for entry in rest.iter().filter(|entry| !is_controller_key(&entry.key)) {
                notes.add_no_effect(entry, false);
            }
            rest.retain(|entry| is_controller_key(&entry.key));
        }
        let settings = settings::accept(Owner::Broker, &rest, notes)?;
        if let Some(location) = &server.ephemeral_storage {
            notes.add_source("storage", location);
        }
        let (release, is_ephemeral) = (server.release, server.ephemeral_storage.is_some());
        let controller = Controller {
            rack: rack.as_ref().map(|entry| entry.value.clone()),
            release,
            is_ephemeral,
        };
        if is_controller {
            self.controller_settings.push(
                settings.clone().into_iter().filter(|(name, _)| is_controller_key(name)).collect(),
            );
            let unnumbered = || {
                voters
                    .get(self.controller_settings.len() - 1)
                    .or(voters.last())
                    .copied()
                    .unwrap_or_else(|| self.next_controller_id())
            };
            if let Some(id) = id.or((!is_broker).then(unnumbered)) {
                self.controllers.insert(id, controller.clone());
            }
        }
        if is_broker {
            let broker = Broker { settings, rack, release, is_described: true, is_ephemeral };
            match id {
                Some(id) => self.add(id, broker)?,
                None => self.unnumbered.push((broker, is_controller.then_some(controller))),
            }
            if is_controller && !server.is_in_full_list {
                self.combined_voters.extend(voters);
            }
        }
        Ok(())
    }

    /// Adds the controllers that the files list by address only, as the files of a dynamic quorum
    /// do (KIP-853).
    fn complete_quorum(&mut self, inventory: &Inventory, notes: &mut Notes) {
        if self.zookeeper.is_some() || (self.is_complete && !self.controllers.is_empty()) {
            return;
        }
        let is_combined = self.controllers.keys().any(|id| self.brokers.contains_key(id));
        for server in &inventory.servers {
            let stated =
                |key| last_entry(&server.config, key).filter(|entry| !entry.value.is_empty());
            let Some(entry) = stated(VOTERS).or(stated(BOOTSTRAP_SERVERS)) else { continue };
            if !entry.value.contains([',', '@']) && placeholder_in(&entry.value).is_some() {
                notes.add_gap(
                    &entry.location,
                    &entry.key,
                    "A placeholder hides the number of controllers. Pass its value with --var.",
                );
                continue;
            }
            let addresses: SortedSet<&str> = entry
                .value
                .split(',')
                .map(str::trim)
                .filter(|it| !it.is_empty())
                .take(NODES_MAX)
                .collect();
            while self.controllers.len() < addresses.len() {
                notes.assume(format!(
                    "{}: each address in `{}` is one voter of the metadata quorum.",
                    entry.location, entry.key
                ));
                let id = if is_combined {
                    let mentioned = self.brokers.iter().find(|(id, broker)| {
                        !broker.is_described && !self.controllers.contains_key(id)
                    });
                    let id = mentioned.map_or_else(|| self.next_broker_id(), |(id, _)| *id);
                    self.brokers.entry(id).or_default();
                    id
                } else {
                    self.next_controller_id()
                };
                self.controllers.insert(id, Controller::default());
            }
        }
    }

    fn add(&mut self, id: u32, new: Broker) -> Result<(), Problem> {
        let (existing, subject) = (self.brokers.entry(id).or_default(), format!("broker {id}"));
        if let Some((first, second)) = existing
            .rack
            .as_ref()
            .zip(new.rack.as_ref())
            .filter(|(first, second)| first.value != second.value)
        {
            return Err(settings::conflict_error(first, second, &subject));
        }
        settings::merge(&mut existing.settings, new.settings, &subject)?;
        existing.is_ephemeral |= new.is_ephemeral;
        (existing.rack, existing.release, existing.is_described) =
            (new.rack.or(existing.rack.take()), new.release.or(existing.release), true);
        Ok(())
    }
}

/// Replaces KRaft's session timeout with ZooKeeper's, which also determines how soon a failed
/// broker is detected.
fn use_zookeeper_session(config: &mut Vec<Entry>, notes: &mut Notes) {
    let kraft_keys = ["broker.session.timeout.ms", "broker.heartbeat.interval.ms"];
    for entry in config.iter().filter(|entry| kraft_keys.contains(&&*entry.key)) {
        notes.add_no_effect(entry, true);
    }
    config.retain(|entry| !kraft_keys.contains(&&*entry.key));
    let Some(entry) = last_entry(config, "zookeeper.session.timeout.ms").cloned() else { return };
    if let Ok(timeout) = entry.value.parse::<u32>() {
        notes.add_used(&entry.location, &entry.key);
        // ZooKeeper grants at least two ticks, which are usually 2 s each.
        config.push(Entry::new(
            "broker.session.timeout.ms",
            &timeout.max(4_000).to_string(),
            entry.location,
        ));
    } else {
        notes.add_gap(
            &entry.location,
            &entry.key,
            "The value is not a number, so the time to detect a failed broker is unknown.",
        );
    }
}

fn report_volatile_storage(server: &ServerFile, notes: &mut Notes) {
    let config = &server.config;
    let logs = last_entry(config, "log.dirs").or(last_entry(config, "log.dir"));
    for entry in logs.into_iter().chain(last_entry(config, "metadata.log.dir")) {
        if ["/dev/shm", "/run/shm", "ramdisk", "tmpfs"]
            .iter()
            .any(|part| entry.value.contains(part))
        {
            notes.add_gap(
                &entry.location,
                &entry.key,
                "The directory appears to be in memory, whereas a simulated disk survives a \
                 reboot.",
            );
        }
        // The reader of a container's file knows its mounts, and reports them itself.
        let is_temporary = entry.value.split(',').any(|path| path.trim().starts_with("/tmp/"));
        if is_temporary && !server.is_in_full_list {
            notes.assume(format!(
                "{}: the data survives a reboot, although many systems clear /tmp.",
                entry.location
            ));
        }
    }
}

/// Returns whether a node is a broker, and whether it is a controller.
fn roles(config: &[Entry]) -> Result<(bool, bool), Problem> {
    let Some(entry) = last_entry(config, "process.roles").filter(|entry| !entry.value.is_empty())
    else {
        return Ok((true, false));
    };
    let roles: Vec<String> =
        entry.value.split(',').map(|role| role.trim().to_lowercase()).collect();
    if roles.iter().all(|role| role == "broker" || role == "controller") {
        return Ok((
            roles.iter().any(|role| role == "broker"),
            roles.iter().any(|role| role == "controller"),
        ));
    }
    let invalid = || {
        entry
            .location
            .error("`process.roles` is invalid", "expected broker, controller or broker,controller")
    };
    Err(settings::placeholder_error(entry).unwrap_or_else(invalid))
}

fn node_id(config: &[Entry], notes: &mut Notes) -> Option<u32> {
    let entry = last_entry(config, "node.id").or(last_entry(config, "broker.id"))?;
    let id = entry.value.parse().ok();
    if id.is_none() && entry.value != "-1" {
        let description = if placeholder_in(&entry.value).is_some() {
            "has an unresolved placeholder"
        } else {
            "is not a number"
        };
        notes.assume(format!(
            "{}: `{}` {description}, so the server gets an unused ID.",
            entry.location, entry.key
        ));
    }
    id
}

/// Returns the IDs in `controller.quorum.voters`, such as `1@kafka-1:9093,2@kafka-2:9093`.
fn voters(config: &[Entry]) -> Vec<u32> {
    let listed = last_entry(config, VOTERS).into_iter().flat_map(|entry| entry.value.split(','));
    listed
        .filter_map(|voter| voter.split_once('@')?.0.trim().parse().ok())
        .take(NODES_MAX)
        .collect()
}
