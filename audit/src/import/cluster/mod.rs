//! Derives the `[cluster]` table from the servers, and fills in what the files do not say.

mod defects;
mod effective;
pub(super) mod internal_topics;

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Release};
use tribunal_core::event::counted;
use tribunal_core::ids::{BrokerId, BrokerSet};
use tribunal_core::scenario::file::{ClusterTable, KafkaRelease, ServerEntry};
use tribunal_core::sorted::{SortedMap, SortedSet};

use self::effective::{Dynamic, Effective};
use super::draft::Draft;
use super::inventory::{Inventory, Location, ServerFile};
use super::notes::Notes;
use super::servers::{self, Broker, Nodes};
use super::settings::weakest::default_value;
use super::settings::{self, Setting, Settings};
use super::{Gap, ImportOptions, narrowed};

/// The most voters that a scenario can have.
const VOTERS_MAX: usize = 7;

pub(super) const MIN_ISR: &str = "min.insync.replicas";
pub(super) const DEFAULT_FACTOR: &str = "default.replication.factor";
pub(super) const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

#[derive(Debug)]
pub(super) struct ImportedCluster {
    /// The brokers, by their IDs in the files.
    pub brokers: SortedMap<u32, ImportedBroker>,
    /// The settings that all servers share.
    pub settings: Settings,
    /// Whether any file holds the static configuration of a server.
    pub is_described: bool,
    /// The replication factor of automatically created topics, if the brokers choose it.
    pub auto_creation_factor: Option<Setting>,
    /// The brokers' values that are safer than the defaults of the controllers, whose files are
    /// missing.
    unconfirmed: Settings,
    /// Whether the number of brokers is exact, and not only a lower bound.
    is_size_known: bool,
    controllers: usize,
    is_combined: bool,
    /// Whether the quorum has `kraft.version` 0, in which voters have no directory IDs (KIP-853).
    is_static_quorum: bool,
    controller_racks: Vec<String>,
    /// The dedicated controllers that run another release than the cluster, by their names in the
    /// scenario.
    controller_releases: Vec<(String, Release)>,
    /// The release of the cluster's `metadata.version`.
    release: Option<Release>,
    /// The line that selects ZooKeeper mode.
    zookeeper: Option<Location>,
}

#[derive(Debug)]
pub(super) struct ImportedBroker {
    /// The ID in the scenario, which differs from the ID in the files only if that cannot be
    /// simulated.
    pub id: u32,
    pub rack: Option<String>,
    pub is_ephemeral: bool,
    release: Option<Release>,
    settings: Settings,
}

pub(super) fn resolve(
    inventory: &Inventory,
    options: &ImportOptions,
    notes: &mut Notes,
) -> Result<ImportedCluster, Problem> {
    let mut nodes = servers::collect(inventory, notes)?;
    let has_broker_files = nodes.brokers.values().any(|broker| broker.is_described);
    let is_size_known =
        options.brokers.is_some() || (nodes.is_complete && !nodes.brokers.is_empty());
    let dynamic = effective::dynamic_settings(inventory, notes)?;
    let needed = brokers_needed(&nodes, &dynamic, inventory);
    add_missing_brokers(&mut nodes, needed, inventory, options, notes)?;
    if !has_broker_files {
        notes.assume(
            "No file holds the static configuration of a broker, so Kafka's defaults apply.",
        );
    }
    if inventory.servers.is_empty() {
        notes.add_invention(
            Gap::CLUSTER,
            "No file describes the servers. Also pass a broker's configuration.",
        );
    }
    let release = release(&nodes, inventory, options, notes);
    let Effective { shared, auto_creation_factor, unconfirmed } =
        effective::resolve(&mut nodes, &dynamic, release.unwrap_or_else(Release::latest), notes)?;
    let racks = racks(&nodes, notes);
    let (controllers, is_combined) = quorum(&nodes, notes);
    let mut cluster = ImportedCluster {
        brokers: SortedMap::new(),
        settings: shared,
        is_described: !inventory.servers.is_empty(),
        auto_creation_factor,
        unconfirmed,
        is_size_known,
        controllers,
        is_combined,
        is_static_quorum: !inventory.servers.is_empty() && is_static_quorum(&nodes, notes),
        controller_racks: if is_combined {
            Vec::new()
        } else {
            controller_racks(&nodes, controllers, &racks, notes)
        },
        controller_releases: Vec::new(),
        release,
        zookeeper: nodes.zookeeper.clone(),
    };
    cluster.add_servers(nodes, racks, options, notes);
    internal_topics::apply(&mut cluster, inventory, notes)?;
    for name in [
        "broker.session.timeout.ms",
        "auto.leader.rebalance.enable",
        "controller.quorum.fetch.timeout.ms",
        "controller.quorum.election.timeout.ms",
    ] {
        cluster.rely_on(name, notes);
    }
    defects::report(&cluster, inventory, notes);
    settings::add_sources("", &cluster.settings, notes);
    Ok(cluster)
}

/// Returns the file that describes a server, without a line.
fn file_of(server: &ServerFile) -> Location {
    let entry = server.config.iter().find(|entry| entry.location.is_in_file());
    entry
        .map_or_else(|| Location::outside_files("the server's image"), |entry| entry.location.at(0))
}

/// Returns the fewest brokers that can hold the replicas of every topic.
fn brokers_needed(nodes: &Nodes, dynamic: &Dynamic, inventory: &Inventory) -> usize {
    let highest = |name: &str| {
        let all = nodes
            .brokers
            .values()
            .map(|broker| &broker.settings)
            .chain(&nodes.controller_settings)
            .chain(dynamic.values());
        all.filter_map(|settings| settings.get(name)?.number()).max()
    };
    let mut needed = highest(DEFAULT_FACTOR).max(highest(MIN_ISR));
    for topic in inventory.topics.iter().chain(&inventory.framework_topics) {
        needed = needed
            .max(topic.replication_factor.as_ref().and_then(|entry| entry.value.parse().ok()));
    }
    let has_replicas = inventory.topics.iter().any(|topic| !topic.assignment.is_empty());
    for topic in internal_topics::in_use(inventory) {
        // An internal topic has three replicas by default.
        needed = needed.max(highest(topic.factor_key).or((!has_replicas).then_some(3)));
    }
    needed.unwrap_or(1) as usize
}

fn add_missing_brokers(
    nodes: &mut Nodes,
    needed: usize,
    inventory: &Inventory,
    options: &ImportOptions,
    notes: &mut Notes,
) -> Result<(), Problem> {
    let known_count = nodes.brokers.len();
    let has_file_for_each =
        known_count > 1 && nodes.brokers.values().all(|broker| broker.is_described);
    let requested = match options.brokers.map(usize::from) {
        Some(configured) if configured < known_count => {
            return Err(Problem::with_help(
                format!("--brokers is {configured}, but the files name {known_count} brokers"),
                "omit the option",
            ));
        }
        Some(configured) => configured,
        None if nodes.is_complete && known_count > 0 => known_count,
        None => needed.max(known_count),
    };
    if requested > usize::from(BrokerSet::MAX) {
        let help = "import the files of at most 63 brokers, and the topics whose replicas are on \
                    those brokers";
        return Err(Problem::with_help(
            format!("the cluster has {requested} brokers, but the limit is 63"),
            help,
        ));
    }
    while nodes.brokers.len() < requested {
        nodes.brokers.insert(nodes.next_broker_id(), Broker::default());
    }
    let file = inventory.servers.first().map_or_else(Location::assumed, file_of);
    if options.brokers.is_some() {
        notes.add_source("brokers", &Location::outside_files("--brokers"));
    } else if nodes.is_complete && known_count > 0 {
        notes.add_source("brokers", &file);
    } else {
        notes.add_source("brokers", &Location::outside_files("the fewest that the files allow"));
        if has_file_for_each && requested > known_count {
            let reason = format!(
                "The files describe {known_count} brokers, but their settings need {requested}. \
                 State the number with --brokers."
            );
            notes.add_gap(&file, "brokers", reason);
        }
        notes.assume(format!(
            "The cluster has {}, which is the fewest that the files allow. Use --brokers for \
             another number.",
            counted(requested, "broker")
        ));
    }
    if nodes.brokers.values().any(|broker| broker.is_described)
        && nodes.brokers.values().any(|broker| !broker.is_described)
    {
        notes.assume("The brokers without a file have the settings that the other brokers share.");
    }
    Ok(())
}

/// Returns a rack name that a scenario accepts. Kafka also allows names such as `/eu/zone-a`.
fn rack_name(name: &str) -> String {
    name.chars()
        .map(|ch| if ch.is_ascii_alphanumeric() || matches!(ch, '_' | '.') { ch } else { '-' })
        .collect()
}

/// Returns the rack of each broker, or an empty list if no broker has a rack.
fn racks(nodes: &Nodes, notes: &mut Notes) -> Vec<String> {
    let Some(first) = nodes.brokers.values().find_map(|broker| broker.rack.as_ref()) else {
        return Vec::new();
    };
    notes.add_source("racks", &first.location);
    let unknown = nodes.brokers.values().filter(|broker| broker.rack.is_none()).count();
    if unknown > 0 {
        let reason = format!(
            "The files state no rack for {}. The scenario uses a separate rack for each, which \
             can hide the loss of a shared rack. Import a file with the rack of every broker.",
            counted(unknown, "broker")
        );
        notes.add_gap(&first.location, "broker.rack", reason);
    }
    let name = |(id, broker): (&u32, &Broker)| {
        broker.rack.as_ref().map_or_else(|| format!("rack-of-b{id}"), |rack| rack_name(&rack.value))
    };
    nodes.brokers.iter().map(name).collect()
}

fn controller_racks(
    nodes: &Nodes,
    count: usize,
    broker_racks: &[String],
    notes: &mut Notes,
) -> Vec<String> {
    let mut racks: Vec<Option<String>> =
        nodes.controllers.values().map(|it| it.rack.as_deref().map(rack_name)).collect();
    racks.resize(count, None);
    let candidates: SortedSet<&String> = broker_racks.iter().collect();
    let mut taken: Vec<String> = racks.iter().flatten().cloned().collect();
    for rack in racks.iter_mut().filter(|rack| rack.is_none()) {
        let emptiest = candidates
            .iter()
            .copied()
            .min_by_key(|name| taken.iter().filter(|other| other == name).count());
        let Some(emptiest) = emptiest else { return Vec::new() };
        notes.assume("The controllers are spread evenly over the racks of the brokers.");
        taken.push(emptiest.clone());
        *rack = Some(emptiest.clone());
    }
    racks.into_iter().flatten().collect()
}

/// Returns the release of the cluster, which is that of its metadata version or else that of its
/// oldest server.
fn release(
    nodes: &Nodes,
    inventory: &Inventory,
    options: &ImportOptions,
    notes: &mut Notes,
) -> Option<Release> {
    let oldest = |field: fn(&ServerFile) -> Option<Release>| {
        inventory
            .servers
            .iter()
            .filter_map(|server| Some((field(server)?, file_of(server))))
            .min_by_key(|(release, _)| *release)
    };
    let binary = options
        .kafka
        .map(|release| (release, Location::outside_files("--kafka")))
        .or(oldest(|server| server.release));
    let metadata = oldest(|server| server.metadata_version);
    match (&binary, &metadata) {
        (Some((binary, _)), Some((metadata, file)))
            if metadata > binary && options.kafka.is_none() =>
        {
            notes.add_defect(
                file,
                format!(
                    "Kafka {binary} cannot start with the metadata version {metadata}. Upgrade \
                     the servers."
                ),
            );
        }
        _ => {}
    }
    if let Some((release, source)) =
        binary.into_iter().chain(metadata).min_by_key(|(release, _)| *release)
    {
        notes.add_source("kafka", &source);
        return Some(release);
    }
    let last_with_zookeeper = Release::from_name("3.9").filter(|_| nodes.zookeeper.is_some());
    let release = last_with_zookeeper.unwrap_or_else(Release::latest);
    notes.assume(format!("The cluster runs Kafka {release}. Use --kafka for another release."));
    notes.add_source("kafka", &Location::assumed());
    last_with_zookeeper
}

/// Returns the number of voters, and whether they are the first brokers.
fn quorum(nodes: &Nodes, notes: &mut Notes) -> (usize, bool) {
    let count = nodes.controllers.len();
    if count == 0 {
        notes.add_source("controllers", &Location::assumed());
        notes.assume(if nodes.zookeeper.is_some() {
            "Three KRaft controllers replace ZooKeeper, which is not simulated. ZooKeeper's \
             failover times can differ."
        } else {
            "The metadata quorum has three dedicated controllers."
        });
        return (3, false);
    }
    if count > VOTERS_MAX {
        notes.assume(format!(
            "The metadata quorum has {VOTERS_MAX} of its {count} voters, which is the limit of \
             the simulator."
        ));
    }
    let is_combined = nodes.controllers.keys().eq(nodes.brokers.keys().take(count));
    if !is_combined && nodes.controllers.keys().any(|id| nodes.brokers.contains_key(id)) {
        notes.assume(
            "All controllers are dedicated nodes, because only the brokers with the lowest IDs \
             can be simulated as combined nodes.",
        );
    }
    (count.min(VOTERS_MAX), is_combined)
}

/// Returns whether the quorum is static. `kafka-storage.sh format` creates a dynamic quorum only
/// without `controller.quorum.voters`. Like a static quorum, ZooKeeper identifies a server only by
/// its ID.
fn is_static_quorum(nodes: &Nodes, notes: &mut Notes) -> bool {
    if nodes.has_static_voters || nodes.zookeeper.is_some() {
        return true;
    }
    if !nodes.has_bootstrap_controllers {
        notes.assume(
            "The metadata quorum is static, as with Strimzi and Apache's image, because no file \
             sets `controller.quorum.bootstrap.servers`.",
        );
    }
    !nodes.has_bootstrap_controllers
}

fn simulated_ids(nodes: &Nodes, notes: &mut Notes) -> Vec<u32> {
    let ids: Vec<u32> = nodes.brokers.keys().copied().collect();
    let id = |id: Option<&u32>| u16::try_from(*id?).ok().map(BrokerId);
    if id(ids.first())
        .zip(id(ids.last()))
        .is_some_and(|(lowest, highest)| BrokerSet::can_span(lowest, highest))
    {
        return ids;
    }
    let pairs: Vec<String> = ids
        .iter()
        .zip(1..)
        .map(|(original, new): (_, u32)| format!("{original} is b{new}"))
        .collect();
    let (max, window) = (BrokerId::MAX, BrokerSet::WINDOW);
    notes.assume(format!(
        "The brokers are renumbered, because simulated IDs are at most {max} and lie within \
         {window} consecutive numbers: {}.",
        pairs.join(", ")
    ));
    (1..).take(ids.len()).collect()
}

impl ImportedCluster {
    /// Gives the servers their names in the scenario.
    fn add_servers(
        &mut self,
        nodes: Nodes,
        racks: Vec<String>,
        options: &ImportOptions,
        notes: &mut Notes,
    ) {
        let cluster_release = self.release;
        let oldest = nodes.brokers.values().filter_map(|broker| broker.release).min();
        let binary = |stated: Option<Release>| {
            options.kafka.or(stated).or(oldest).filter(|it| Some(*it) != cluster_release)
        };
        let mut controllers = nodes.controllers.values();
        let dedicated = if self.is_combined { 0 } else { self.controllers };
        for number in 1..=dedicated {
            let (name, controller) =
                (format!("k{number}"), controllers.next().cloned().unwrap_or_default());
            if controller.is_ephemeral {
                notes.ephemeral_servers.insert(name.clone());
            }
            self.controller_releases
                .extend(binary(controller.release).map(|release| (name, release)));
        }
        let ids = simulated_ids(&nodes, notes);
        let has_ephemeral = nodes.brokers.values().any(|broker| broker.is_ephemeral);
        let mut racks = racks.into_iter();
        for ((original, broker), id) in nodes.brokers.into_iter().zip(ids) {
            let is_ephemeral =
                if broker.is_described { broker.is_ephemeral } else { has_ephemeral };
            if is_ephemeral {
                notes.ephemeral_servers.insert(format!("b{id}"));
            }
            settings::add_sources(&format!("b{id}."), &broker.settings, notes);
            let release = binary(broker.release);
            self.brokers.insert(
                original,
                ImportedBroker {
                    id,
                    rack: racks.next(),
                    is_ephemeral,
                    release,
                    settings: broker.settings,
                },
            );
        }
    }

    pub fn release(&self) -> Release {
        self.release.unwrap_or_else(Release::latest)
    }

    /// Returns whether every broker lowers `min.insync.replicas` to the replication factor
    /// (KAFKA-15583).
    pub fn caps_min_isr(&self) -> bool {
        self.brokers.values().all(|broker| {
            broker.release.unwrap_or(self.release()) >= Release { major: 3, minor: 7 }
        })
    }

    pub fn broker_count(&self) -> u32 {
        u32::try_from(self.brokers.len()).unwrap_or(u32::MAX)
    }

    /// Returns the rack of the broker that has this ID in the scenario.
    pub fn rack_of(&self, id: u32) -> Option<&str> {
        self.brokers.values().find(|broker| broker.id == id)?.rack.as_deref()
    }

    /// Returns the value of a shared numeric setting.
    pub fn number_or_default(&self, name: &str) -> u32 {
        self.settings
            .get(name)
            .and_then(Setting::number)
            .or_else(|| default_value(name).parse().ok())
            .unwrap_or(1)
    }

    pub fn source(&self, name: &str) -> Location {
        self.settings.get(name).map_or_else(
            || Location::outside_files("Kafka's default"),
            |setting| setting.entry.location.clone(),
        )
    }

    /// Records that the scenario depends on a shared setting, for which the controllers may have a
    /// weaker value.
    pub fn rely_on(&self, name: &str, notes: &mut Notes) {
        if let Some(setting) = self.unconfirmed.get(name) {
            let (location, default) = (&setting.entry.location, default_value(name));
            notes.assume(format!(
                "{location}: the controllers also set `{name}`. Otherwise, their default of \
                 {default} applies. To check this, also pass a controller's file."
            ));
        }
    }

    pub fn add_to(&self, draft: &mut Draft) {
        draft.file.cluster = self.to_table();
        draft.comment("cluster.combined", "The first brokers are also the controllers.");
        draft.comment("cluster.config", "The settings that differ from Kafka's defaults.");
        if self.is_static_quorum {
            set_variants(
                draft,
                ["voter-uuid", "voter-changes"],
                "off",
                "The quorum is static, so a controller can vote after it has lost its disk.",
            );
            if self.zookeeper.is_some() {
                set_variants(
                    draft,
                    ["unclean-election", "leader-balancing"],
                    "on",
                    "A ZooKeeper cluster has these features in every release.",
                );
            }
        }
        for broker in self.brokers.values() {
            if broker.release.is_some() || !broker.settings.is_empty() {
                draft.file.servers.push(ServerEntry {
                    id: format!("b{}", broker.id),
                    kafka: broker.release.map(KafkaRelease),
                    config: settings::to_config(&broker.settings),
                    ..ServerEntry::default()
                });
            }
        }
        for (name, release) in &self.controller_releases {
            draft.file.servers.push(ServerEntry {
                id: name.clone(),
                kafka: Some(KafkaRelease(*release)),
                ..ServerEntry::default()
            });
        }
    }

    fn to_table(&self) -> ClusterTable {
        let ids: Vec<u16> = self.brokers.values().map(|broker| narrowed(broker.id)).collect();
        let is_consecutive = ids.is_sorted_by(|id, next| id.checked_add(1) == Some(*next));
        let mut shared = self.settings.clone();
        settings::without_defaults(Owner::Broker, &mut shared);
        ClusterTable {
            brokers: narrowed(ids.len()),
            first_broker_id: ids.first().copied().filter(|first| is_consecutive && *first != 1),
            broker_ids: (!is_consecutive).then_some(ids),
            controllers: Some(narrowed(self.controllers)),
            combined: self.is_combined.then_some(true),
            racks: self.brokers.values().filter_map(|broker| broker.rack.clone()).collect(),
            // Without this key, the dedicated controllers are spread over `racks`. The list is empty
            // only if there are no such controllers or no racks.
            controller_racks: Some(self.controller_racks.clone()).filter(|racks| !racks.is_empty()),
            kafka: self.release.map(KafkaRelease),
            config: settings::to_config(&shared),
            ..ClusterTable::default()
        }
    }
}

fn set_variants(draft: &mut Draft, names: [&str; 2], value: &str, reason: &str) {
    draft.file.variants.extend(names.map(|name| (name.to_owned(), value.to_owned())));
    draft.comment(format!("variants.{}", names[0]), reason);
}
