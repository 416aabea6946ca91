//! Applies the descriptions of the internal topics. Simulated brokers create these topics, so only
//! what a broker key can express is applied, and any other difference that matters is a gap.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::sorted::SortedSet;

use super::{ImportedCluster, MIN_ISR, UNCLEAN_ELECTION};
use crate::audit::placement::max_replicas_per_rack;
use crate::import::inventory::{Entry, Inventory, Location, TopicFile};
use crate::import::notes::Notes;
use crate::import::settings::weakest::risk;
use crate::import::settings::{self, Setting, Settings};

pub(super) struct InternalTopic {
    pub name: &'static str,
    pub factor_key: &'static str,
    pub min_isr_key: &'static str,
    partitions_key: &'static str,
    /// What fails if the topic is unavailable.
    pub consequence: &'static str,
}

const OFFSETS: InternalTopic = InternalTopic {
    name: "__consumer_offsets",
    factor_key: "offsets.topic.replication.factor",
    min_isr_key: MIN_ISR,
    partitions_key: "offsets.topic.num.partitions",
    consequence: "no consumer group can form",
};

const TRANSACTIONS: InternalTopic = InternalTopic {
    name: "__transaction_state",
    factor_key: "transaction.state.log.replication.factor",
    min_isr_key: "transaction.state.log.min.isr",
    partitions_key: "transaction.state.log.num.partitions",
    consequence: "no transaction can start",
};

pub(in crate::import) fn is_internal(topic: &str) -> bool {
    topic == OFFSETS.name || topic == TRANSACTIONS.name
}

/// Returns the internal topics that the imported clients need.
pub(super) fn in_use(inventory: &Inventory) -> &'static [InternalTopic] {
    let has_transactions = inventory.all_clients().any(|client| client.is_transactional());
    if has_transactions { &[OFFSETS, TRANSACTIONS] } else { &[OFFSETS] }
}

pub(super) fn apply(
    cluster: &mut ImportedCluster,
    inventory: &Inventory,
    notes: &mut Notes,
) -> Result<(), Problem> {
    let used = in_use(inventory);
    for topic in [OFFSETS, TRANSACTIONS] {
        let is_used = used.iter().any(|other| other.name == topic.name);
        for file in inventory.topics.iter().filter(|file| file.name == topic.name) {
            let overrides = settings::accept(Owner::Topic, &file.config, notes)?;
            let mut entries = Vec::new();
            entries
                .extend(file.partitions.as_ref().map(|entry| entry.with_key(topic.partitions_key)));
            match file.assignment.values().map(Vec::len).min() {
                Some(fewest) => entries.push(Entry::new(
                    topic.factor_key,
                    &fewest.to_string(),
                    file.location.clone(),
                )),
                None => entries.extend(
                    file.replication_factor.as_ref().map(|entry| entry.with_key(topic.factor_key)),
                ),
            }
            if topic.min_isr_key != MIN_ISR {
                entries.extend(
                    overrides.get(MIN_ISR).map(|setting| setting.entry.with_key(topic.min_isr_key)),
                );
            }
            cluster.settings.extend(settings::accept(Owner::Broker, &entries, notes)?);
            if is_used {
                check_overrides(cluster, &topic, &overrides, notes);
                check_placement(cluster, file, notes);
            }
        }
        // If the number of brokers is only a lower bound, the default does not prove that the topic
        // cannot exist.
        let brokers = cluster.broker_count();
        if is_used
            && !cluster.is_size_known
            && cluster.number_or_default(topic.factor_key) > brokers
        {
            notes.assume(format!(
                "`{}` is {brokers}, because the files name no further brokers.",
                topic.factor_key
            ));
            let entry = Entry::new(topic.factor_key, &brokers.to_string(), Location::assumed());
            cluster.settings.insert(topic.factor_key, Setting::new(entry));
        }
    }
    Ok(())
}

fn check_overrides(
    cluster: &ImportedCluster,
    topic: &InternalTopic,
    overrides: &Settings,
    notes: &mut Notes,
) {
    let factor = cluster.number_or_default(topic.factor_key);
    for (name, setting) in overrides {
        let is_weaker = risk(name, Some(setting)) > risk(name, cluster.settings.get(name));
        let matters = match *name {
            MIN_ISR => {
                let actual = setting.number().unwrap_or(1).min(factor);
                let simulated = cluster.number_or_default(topic.min_isr_key).min(factor);
                // A minimum that equals the replication factor blocks writes while any replica is
                // down.
                actual < simulated || (actual > simulated && actual == factor)
            }
            UNCLEAN_ELECTION if topic.name == TRANSACTIONS.name => setting.canonical == "true",
            UNCLEAN_ELECTION | "flush.messages" | "flush.ms" => is_weaker,
            "cleanup.policy" => setting.canonical.contains("delete"),
            _ => false,
        };
        if matters {
            let reason = format!(
                "The topic has `{name}={}`, which is not applied, because simulated internal \
                 topics follow the brokers' settings.",
                setting.canonical
            );
            notes.add_gap(&setting.entry.location, topic.name, reason);
        }
    }
}

fn check_placement(cluster: &ImportedCluster, file: &TopicFile, notes: &mut Notes) {
    let rack_of = |id: &u32| cluster.brokers.get(id)?.rack.as_deref();
    let racks = cluster.brokers.keys().filter_map(rack_of).collect::<SortedSet<_>>().len().max(1);
    for (partition, replicas) in &file.assignment {
        let together = max_replicas_per_rack(replicas, rack_of);
        if together > replicas.len().div_ceil(racks) {
            let reason = format!(
                "Partition {partition} has {together} replicas in one rack, but the simulator \
                 spreads an internal topic over all racks. Reassign the partition."
            );
            notes.add_gap(&file.location, &file.name, reason);
            return;
        }
    }
}
