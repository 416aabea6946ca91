//! Combines the broker settings that `kafka-configs.sh` reports with the brokers' files.

use crate::import::inventory::{Entry, Inventory, Location, ServerFile, last_entry};
use tribunal_core::sorted::SortedMap;

/// The keys for which it matters if a file has a value that the running broker does not have.
const DECIDING_KEYS: [&str; 5] = [
    "default.replication.factor",
    "log.flush.interval.messages",
    "min.insync.replicas",
    "offsets.topic.replication.factor",
    "unclean.leader.election.enable",
];

/// The origin of a reported value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// The dynamic configuration of the described resource, or an unknown origin.
    Resource,
    /// The dynamic configuration of all brokers.
    Cluster,
    Static,
    Default,
}

/// The reported settings of one broker, or of all brokers if there is no ID.
pub(in crate::import::formats) struct DescribedBroker {
    id: Option<u32>,
    location: Location,
    configs: SortedMap<Source, Vec<Entry>>,
}

impl DescribedBroker {
    pub(super) fn new(id: Option<u32>, location: Location) -> Self {
        Self { id, location, configs: SortedMap::new() }
    }

    pub(super) fn config_mut(&mut self, source: Source) -> &mut Vec<Entry> {
        self.configs.entry(source).or_default()
    }
}

/// Adds the reported settings. The static settings override the brokers' files, or define the
/// brokers if there are no files.
pub(in crate::import::formats) fn add_brokers(
    brokers: Vec<DescribedBroker>,
    inventory: &mut Inventory,
) {
    let mut has_broker_files = false;
    let mut configured = SortedMap::new();
    for server in &inventory.servers {
        if last_entry(&server.config, "process.roles")
            .is_none_or(|roles| roles.value != "controller")
        {
            has_broker_files = true;
            for key in DECIDING_KEYS {
                configured
                    .extend(last_entry(&server.config, key).map(|entry| (key, entry.clone())));
            }
        }
    }
    for DescribedBroker { id, location, mut configs } in brokers {
        let [mut dynamic, cluster, mut config, defaults] =
            [Source::Resource, Source::Cluster, Source::Static, Source::Default]
                .map(|source| configs.remove(&source).unwrap_or_default());
        for default in defaults {
            if let Some(entry) = configured
                .get(&*default.key)
                .filter(|entry| !entry.value.eq_ignore_ascii_case(&default.value))
            {
                let reason = format!(
                    "The running broker has the default, but {} sets another value. Leave out the \
                     file that is outdated.",
                    entry.location
                );
                inventory.notes.add_gap(&default.location, &default.key, reason);
            }
        }
        match id {
            Some(id) if !has_broker_files && !config.is_empty() => {
                config.push(Entry::new("node.id", &id.to_string(), location));
                inventory.servers.push(ServerFile { config, ..ServerFile::default() });
            }
            _ => dynamic.extend(config),
        }
        inventory.dynamic.push((id, dynamic));
        if !cluster.is_empty() {
            inventory.dynamic.push((None, cluster));
        }
    }
}
