//! Derives the `[cluster]` table from the servers, and fills in what the files do not say.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::config::{Owner, Release};
use tribunal::event::counted;
use tribunal::ids::{BrokerId, BrokerSet};
use tribunal_console::problem::Problem;

use super::ImportOptions;
use super::inventory::{Entry, Inventory};
use super::notes::Notes;
use super::servers::{self, Broker, Nodes};
use super::settings::{self, Setting, Settings, quoted};

/// The most voters that a scenario can have.
const VOTERS_MAX: usize = 7;

/// The internal topics, each with the broker keys for its replication factor and its number of partitions.
pub(super) const INTERNAL_TOPICS: [(&str, &str, &str); 2] = [
    ("__consumer_offsets", "offsets.topic.replication.factor", "offsets.topic.num.partitions"),
    ("__transaction_state", "transaction.state.log.replication.factor", "transaction.state.log.num.partitions"),
];

#[derive(Debug)]
pub(super) struct ImportedCluster {
    /// The brokers, by their IDs in the files.
    pub brokers: BTreeMap<u32, ImportedBroker>,
    /// The settings that all servers share.
    pub settings: Settings,
    /// Whether any file holds the static configuration of a broker.
    pub is_described: bool,
    controllers: usize,
    is_combined: bool,
    controller_racks: Vec<String>,
    release: Option<Release>,
    uses_zookeeper: bool,
}

#[derive(Debug)]
pub(super) struct ImportedBroker {
    /// The ID in the scenario, which differs from the ID in the files only if that cannot be simulated.
    pub id: u32,
    pub rack: Option<String>,
    release: Option<Release>,
    settings: Settings,
}

pub(super) fn resolve(inventory: &Inventory, options: &ImportOptions, notes: &mut Notes) -> Result<ImportedCluster, Problem> {
    let mut nodes = servers::collect(inventory, notes)?;
    number_brokers(&mut nodes, notes);
    let is_described = nodes.brokers.values().any(|broker| broker.is_described);
    let mut shared = shared_settings(&mut nodes, inventory, notes)?;
    add_missing_brokers(&mut nodes, &shared, inventory, options, notes)?;
    if !is_described {
        notes.assume("No file holds the static configuration of a broker, so Kafka's defaults apply.");
    }
    fit_internal_topics(&mut shared, nodes.brokers.len(), inventory, notes)?;
    let racks = racks(&nodes, notes);
    let release = release(&nodes, options, notes);
    let (controllers, is_combined) = quorum(&nodes, notes);
    let controller_racks = if is_combined { Vec::new() } else { controller_racks(&nodes, controllers, &racks, notes) };
    let ids = simulated_ids(&nodes, notes);
    let mut racks = racks.into_iter();
    let brokers = nodes.brokers.into_iter().zip(ids).map(|((overrides, broker), id)| {
        let release = broker.release.filter(|overrides| options.kafka.is_none() && Some(*overrides) != release);
        (overrides, ImportedBroker { id, rack: racks.next(), release, settings: broker.settings })
    });
    let uses_zookeeper = nodes.uses_zookeeper;
    Ok(ImportedCluster {
        brokers: brokers.collect(),
        settings: shared,
        is_described,
        controllers,
        is_combined,
        controller_racks,
        release,
        uses_zookeeper,
    })
}

fn next_id(nodes: &Nodes) -> u32 {
    // ZooKeeper assigns IDs from `reserved.broker.max.id` + 1.
    let first = nodes.brokers.last_key_value().map_or(if nodes.uses_zookeeper { 1_001 } else { 1 }, |(id, _)| id.saturating_add(1));
    (first..u32::MAX).chain(0..first).find(|id| !nodes.brokers.contains_key(id)).unwrap_or(0)
}

/// Gives each broker without an ID one of the IDs that other files mention, or else a new ID.
fn number_brokers(nodes: &mut Nodes, notes: &mut Notes) {
    for broker in std::mem::take(&mut nodes.unnumbered) {
        let mentioned = nodes.brokers.iter().find(|(_, candidate)| !candidate.is_described).map(|(id, _)| *id);
        let id = mentioned.unwrap_or_else(|| next_id(nodes));
        notes.assume(format!("A broker without an ID in the files is b{id}."));
        nodes.brokers.insert(id, broker);
    }
}

/// Moves the settings that all described brokers agree on from the brokers to the result, and applies the dynamic configuration.
fn shared_settings(nodes: &mut Nodes, inventory: &Inventory, notes: &mut Notes) -> Result<Settings, Problem> {
    let mut dynamic: BTreeMap<Option<u32>, Settings> = BTreeMap::new();
    for (id, config) in &inventory.dynamic {
        settings::merge(dynamic.entry(*id).or_default(), settings::accept(Owner::Broker, config, notes)?, "the same brokers")?;
    }
    let cluster_defaults = dynamic.remove(&None).unwrap_or_default();
    for (id, broker) in &mut nodes.brokers {
        let mut overrides = dynamic.remove(&Some(*id)).unwrap_or_default();
        broker.rack = overrides.remove("broker.rack").map(|setting| setting.entry).or(broker.rack.take());
        broker.is_described |= !overrides.is_empty();
        broker.settings.extend(cluster_defaults.clone().into_iter().filter(|_| broker.is_described).chain(overrides));
    }
    let names: BTreeSet<&'static str> = nodes.brokers.values().flat_map(|broker| broker.settings.keys().copied()).collect();
    let mut shared = std::mem::take(&mut nodes.controller_settings);
    shared.extend(cluster_defaults);
    for name in names {
        let values: Vec<Option<&Setting>> =
            nodes.brokers.values().filter(|it| it.is_described).map(|it| it.settings.get(name)).collect();
        let Some(first) = values.iter().flatten().next().map(|setting| Setting::clone(setting)) else { continue };
        let other = values.iter().flatten().find(|setting| setting.canonical != first.canonical);
        let is_partial = values.iter().any(Option::is_none);
        // A simulated cluster has one set of topic defaults.
        let is_topic_default = Owner::Topic.keys().iter().any(|key| key.name == name);
        match other {
            Some(other) if is_topic_default => return Err(settings::conflict_error(&first.entry, &other.entry, "one broker")),
            None if is_topic_default || !is_partial => {}
            _ => continue,
        }
        nodes.brokers.values_mut().for_each(|broker| _ = broker.settings.remove(name));
        // A setting that protects data counts only if every broker has it.
        let is_dropped = is_partial && (name == "min.insync.replicas" || name.starts_with("flush."));
        if is_partial {
            let choice = if is_dropped { "no broker has" } else { "all brokers have" };
            notes.assume(format!(
                "{}: only some brokers set `{}`, and in the scenario {choice} this setting.",
                first.entry.location, first.entry.key
            ));
        }
        shared.extend((!is_dropped).then_some((name, first)));
    }
    Ok(shared)
}

fn add_missing_brokers(
    nodes: &mut Nodes,
    shared: &Settings,
    inventory: &Inventory,
    options: &ImportOptions,
    notes: &mut Notes,
) -> Result<(), Problem> {
    let known_count = nodes.brokers.len();
    let factor = |name: &str| shared.get(name).and_then(|setting| setting.canonical.parse::<usize>().ok());
    let topic_factors = inventory.topics.iter().filter_map(|topic| topic.replication_factor.as_ref()?.value.parse::<usize>().ok());
    let has_replicas = inventory.topics.iter().any(|topic| !topic.assignment.is_empty());
    // Consumer groups need three brokers, unless the configuration lowers the replication factor of the offsets topic.
    let offsets_factor = factor("offsets.topic.replication.factor").or((!has_replicas).then_some(3));
    let needed =
        topic_factors.chain(offsets_factor).chain(factor("default.replication.factor")).chain(factor("min.insync.replicas")).max();
    let requested = match options.brokers.map(usize::from) {
        Some(configured) if configured < known_count => {
            return Err(Problem::with_help(
                format!("--brokers is {configured}, but the files name {known_count} brokers"),
                "omit the option",
            ));
        }
        Some(configured) => configured,
        None if nodes.is_complete && known_count > 0 => known_count,
        None => needed.unwrap_or(1).max(known_count),
    };
    if requested > usize::from(BrokerSet::MAX) {
        let help = "import the files of at most 63 brokers, and the topics whose replicas are on those brokers";
        return Err(Problem::with_help(format!("the cluster has {requested} brokers, but the limit is 63"), help));
    }
    while nodes.brokers.len() < requested {
        nodes.brokers.insert(next_id(nodes), Broker::default());
    }
    if options.brokers.is_none() && !(nodes.is_complete && known_count > 0) {
        notes.assume(format!(
            "The cluster has {}, which is the fewest that the files allow. Use --brokers for another number.",
            counted(requested, "broker")
        ));
    }
    if nodes.brokers.values().any(|broker| broker.is_described) && nodes.brokers.values().any(|broker| !broker.is_described) {
        notes.assume("The brokers without a file have the settings that the other brokers share.");
    }
    Ok(())
}

/// Takes the size of each internal topic from its description, and lowers a replication factor that the cluster cannot provide.
fn fit_internal_topics(shared: &mut Settings, brokers: usize, inventory: &Inventory, notes: &mut Notes) -> Result<(), Problem> {
    for (topic, factor_key, partitions_key) in INTERNAL_TOPICS {
        for described in inventory.topics.iter().filter(|described| described.name == topic) {
            let sizes = [(factor_key, &described.replication_factor), (partitions_key, &described.partitions)];
            let entries: Vec<Entry> = sizes.into_iter().filter_map(|(key, entry)| Some(entry.as_ref()?.with_key(key))).collect();
            shared.extend(settings::accept(Owner::Broker, &entries, notes)?);
        }
        let factor = shared.get(factor_key).and_then(|setting| setting.canonical.parse().ok()).unwrap_or(3);
        let has_transactions =
            inventory.clients.iter().flat_map(|client| &client.config).any(|entry| entry.key == "transactional.id");
        if factor > brokers && (topic == "__consumer_offsets" || has_transactions) {
            notes.assume(format!(
                "`{factor_key}` is {brokers}. With the value {factor}, Kafka could not create {topic} on {}.",
                counted(brokers, "broker")
            ));
            let location = super::inventory::Location { file: "".into(), line: 0 };
            let canonical = brokers.to_string();
            shared.insert(factor_key, Setting { entry: Entry::new(factor_key, &canonical, location), canonical });
        }
    }
    Ok(())
}

/// Returns a rack name that a scenario accepts. Kafka also allows names such as `/eu/zone-a`.
fn rack_name(name: &str) -> String {
    name.chars().map(|ch| if ch.is_ascii_alphanumeric() || matches!(ch, '_' | '.') { ch } else { '-' }).collect()
}

/// Returns the rack of each broker, or an empty list if no broker has a rack.
fn racks(nodes: &Nodes, notes: &mut Notes) -> Vec<String> {
    if nodes.brokers.values().all(|broker| broker.rack.is_none()) {
        return Vec::new();
    }
    if nodes.brokers.values().any(|broker| broker.rack.is_none()) {
        notes.assume("Each broker without a `broker.rack` in the files is in a separate rack.");
    }
    let name = |(id, broker): (&u32, &Broker)| {
        broker.rack.as_ref().map_or_else(|| format!("rack-of-b{id}"), |rack| rack_name(&rack.value))
    };
    nodes.brokers.iter().map(name).collect()
}

fn controller_racks(nodes: &Nodes, count: usize, broker_racks: &[String], notes: &mut Notes) -> Vec<String> {
    let configured: Option<Vec<String>> =
        nodes.controllers.values().take(count).map(|rack| rack.as_deref().map(rack_name)).collect();
    let racks: BTreeSet<&String> = broker_racks.iter().collect();
    configured.filter(|configured| configured.len() == count).unwrap_or_else(|| {
        if !racks.is_empty() {
            notes.assume("The controllers are spread evenly over the racks of the brokers.");
        }
        racks.iter().copied().cycle().take(count).cloned().collect()
    })
}

fn release(nodes: &Nodes, options: &ImportOptions, notes: &mut Notes) -> Option<Release> {
    let configured = options.kafka.or(nodes.brokers.values().filter_map(|broker| broker.release).min());
    let last_with_zookeeper = Release::from_name("3.9").filter(|_| nodes.uses_zookeeper);
    if configured.is_none() {
        let release = last_with_zookeeper.unwrap_or_else(Release::latest);
        notes.assume(format!("The cluster runs Kafka {release}. Use --kafka for another release."));
    }
    configured.or(last_with_zookeeper)
}

/// Returns the number of voters, and whether they are the first brokers.
fn quorum(nodes: &Nodes, notes: &mut Notes) -> (usize, bool) {
    let count = nodes.controllers.len();
    if count == 0 {
        notes.assume(if nodes.uses_zookeeper {
            "Three KRaft controllers replace ZooKeeper, which is not simulated. ZooKeeper's failover times can differ."
        } else {
            "The metadata quorum has three dedicated controllers."
        });
        return (3, false);
    }
    if count > VOTERS_MAX {
        notes.assume(format!("The metadata quorum has {VOTERS_MAX} of its {count} voters, which is the limit of the simulator."));
    }
    let is_combined = nodes.controllers.keys().eq(nodes.brokers.keys().take(count));
    if !is_combined && nodes.controllers.keys().any(|id| nodes.brokers.contains_key(id)) {
        notes.assume(
            "All controllers are dedicated nodes, because only the brokers with the lowest IDs can be simulated as combined nodes.",
        );
    }
    (count.min(VOTERS_MAX), is_combined)
}

fn simulated_ids(nodes: &Nodes, notes: &mut Notes) -> Vec<u32> {
    let ids: Vec<u32> = nodes.brokers.keys().copied().collect();
    let id = |id: Option<&u32>| u16::try_from(*id?).ok().map(BrokerId);
    if id(ids.first()).zip(id(ids.last())).is_some_and(|(lowest, highest)| BrokerSet::can_span(lowest, highest)) {
        return ids;
    }
    let pairs: Vec<String> = ids.iter().zip(1..).map(|(original, new): (_, u32)| format!("{original} is b{new}")).collect();
    let (max, window) = (BrokerId::MAX, BrokerSet::WINDOW);
    notes.assume(format!(
        "The brokers are renumbered, because simulated IDs are at most {max} and lie within {window} consecutive numbers: {}.",
        pairs.join(", ")
    ));
    (1..).take(ids.len()).collect()
}

impl ImportedCluster {
    /// Returns the value of a shared numeric setting.
    pub fn number(&self, name: &str) -> Option<u32> {
        self.settings.get(name)?.canonical.parse().ok()
    }

    pub fn to_toml(&self) -> String {
        let list = |items: Vec<String>| format!("[{}]", items.join(", "));
        let ids: Vec<u32> = self.brokers.values().map(|broker| broker.id).collect();
        let mut text = format!("[cluster]\nbrokers = {}\n", ids.len());
        match ids.first() {
            Some(first) if !ids.iter().copied().eq((*first..).take(ids.len())) => text += &format!("broker-ids = {ids:?}\n"),
            Some(first) if *first != 1 => text += &format!("first-broker-id = {first}\n"),
            _ => {}
        }
        text += &format!("controllers = {}\n", self.controllers);
        if self.is_combined {
            text += "combined = true                        # the first brokers are also the controllers\n";
        }
        let racks = self.brokers.values().filter_map(|broker| broker.rack.as_ref()).collect::<Vec<_>>();
        for (key, racks) in [("racks", racks), ("controller-racks", self.controller_racks.iter().collect())] {
            if !racks.is_empty() {
                text += &format!("{key} = {}\n", list(racks.into_iter().map(|rack| quoted(rack)).collect()));
            }
        }
        text.extend(self.release.map(|release| format!("kafka = \"{release}\"\n")));
        let mut shared = self.settings.clone();
        settings::without_defaults(Owner::Broker, &mut shared);
        if !shared.is_empty() {
            text += &format!(
                "\n# The settings that differ from Kafka's defaults.\n[cluster.config]\n{}\n",
                settings::assignments(&shared).join("\n")
            );
        }
        if self.uses_zookeeper {
            text += "\n# A ZooKeeper cluster has these features in every release.\n[variants]\nunclean-election = \"on\"\nleader-balancing = \"on\"\n";
        }
        for broker in self.brokers.values().filter(|broker| broker.release.is_some() || !broker.settings.is_empty()) {
            text += &format!("\n[[servers]]\nid = \"b{}\"\n", broker.id);
            text.extend(broker.release.map(|release| format!("kafka = \"{release}\"\n")));
            text += &settings::config_line(&broker.settings);
        }
        text
    }
}
