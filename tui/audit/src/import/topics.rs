//! Merges the descriptions of each topic, and reduces a large cluster to one topic for each distinct configuration.

use std::collections::BTreeMap;

use tribunal::config::Owner;
use tribunal::event::counted;
use tribunal_console::problem::Problem;

use super::cluster::{INTERNAL_TOPICS, ImportedCluster};
use super::inventory::{Entry, Inventory, TopicFile};
use super::notes::Notes;
use super::settings::{self, Settings, quoted};
use crate::audit::placement::{max_replicas_per_rack, riskiest_partitions};

/// A cluster with more topics is reduced.
const TOPICS_MAX: usize = 10;
/// The most partitions that a topic keeps.
const PARTITIONS_MAX: u32 = 12;

#[derive(Debug)]
pub(super) struct ImportedTopic {
    pub name: String,
    partitions: u32,
    replication_factor: u32,
    /// The replicas of each partition by their IDs in the scenario, or an empty list if the controller places the replicas.
    assignment: Vec<Vec<u32>>,
    settings: Settings,
    /// The number of other topics that this topic stands for.
    others: usize,
}

pub(super) fn resolve(inventory: &Inventory, cluster: &ImportedCluster, notes: &mut Notes) -> Result<Vec<ImportedTopic>, Problem> {
    let mut by_name: BTreeMap<&str, Vec<&TopicFile>> = BTreeMap::new();
    for topic in inventory.topics.iter().filter(|topic| INTERNAL_TOPICS.iter().all(|(name, ..)| *name != topic.name)) {
        if topic.name.starts_with("__") {
            notes.add_ignored(&topic.location, "the internal topics of other components".to_owned());
        } else {
            by_name.entry(&topic.name).or_default().push(topic);
        }
    }
    let mut topics = by_name.values().map(|files| merge(files, cluster, notes)).collect::<Result<Vec<_>, _>>()?;
    if topics.is_empty() {
        topics.push(example(cluster, notes));
    }
    let rack_of = |id: &u32| cluster.brokers.values().find(|broker| broker.id == *id).and_then(|broker| broker.rack.as_deref());
    if topics.len() > TOPICS_MAX {
        let total = topics.len();
        // Topics with the same settings differ in their risk if only one of them has several replicas in the same rack.
        let mut distinct: BTreeMap<_, ImportedTopic> = BTreeMap::new();
        for topic in topics {
            let values: Vec<_> = topic.settings.iter().map(|(name, setting)| (*name, setting.canonical.clone())).collect();
            let exposure = topic.assignment.iter().map(|replicas| max_replicas_per_rack(replicas, rack_of)).max().unwrap_or(1);
            distinct
                .entry((topic.replication_factor, exposure, values))
                .and_modify(|representative| representative.others += 1)
                .or_insert(topic);
        }
        topics = distinct.into_values().collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        if topics.len() < total {
            notes.assume(format!("The {total} topics are reduced to {}, one for each distinct configuration.", topics.len()));
        }
    }
    for topic in topics.iter_mut().filter(|topic| topic.partitions > PARTITIONS_MAX) {
        notes.assume(format!("Topics with more than {PARTITIONS_MAX} partitions are reduced to {PARTITIONS_MAX} partitions."));
        topic.partitions = PARTITIONS_MAX;
        topic.assignment = riskiest_partitions(&topic.assignment, PARTITIONS_MAX as usize, rack_of);
    }
    Ok(topics)
}

/// Returns the replication factor of a topic that does not state one.
fn default_factor(cluster: &ImportedCluster) -> u32 {
    let brokers = u32::try_from(cluster.brokers.len()).unwrap_or(1);
    cluster.number("default.replication.factor").unwrap_or(if cluster.is_described { 1 } else { 3 }).min(brokers)
}

fn example(cluster: &ImportedCluster, notes: &mut Notes) -> ImportedTopic {
    let (partitions, replication_factor) = (cluster.number("num.partitions").unwrap_or(1), default_factor(cluster));
    let source = if cluster.is_described { ", which is the brokers' `default.replication.factor`" } else { "" };
    notes.assume(format!(
        "No file describes a topic, so the scenario has the topic `example` with a replication factor of {replication_factor}{source}. \
         To use your topics, also import the output of `kafka-topics.sh --describe`."
    ));
    ImportedTopic {
        name: "example".to_owned(),
        partitions,
        replication_factor,
        assignment: Vec::new(),
        settings: Settings::new(),
        others: 0,
    }
}

/// Returns the count that the entries agree on.
fn consistent_count<'e>(
    entries: impl Iterator<Item = &'e Entry>,
    subject: &str,
    notes: &mut Notes,
) -> Result<Option<(u32, &'e Entry)>, Problem> {
    let mut agreed: Option<(u32, &Entry)> = None;
    for entry in entries {
        let count = settings::parse_count(entry, notes)?;
        if let Some((_, first)) = agreed.filter(|(known, _)| *known != count) {
            return Err(settings::conflict_error(first, entry, subject));
        }
        agreed = Some((count, entry));
    }
    Ok(agreed)
}

fn merge(files: &[&TopicFile], cluster: &ImportedCluster, notes: &mut Notes) -> Result<ImportedTopic, Problem> {
    let TopicFile { name, location, .. } = files.first().expect("every name comes from a description");
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '.' | '_' | '-');
    if name.len() > 249 || !name.chars().all(is_legal) || name.chars().all(|ch| ch == '.') {
        let invalid = || location.error("the topic's name is invalid", "a name has at most 249 letters, digits, `.`, `_` and `-`");
        return Err(settings::placeholder_error(&Entry::new("topic", name, location.clone())).unwrap_or_else(invalid));
    }
    let subject = format!("topic {name}");
    let mut topic_settings = Settings::new();
    for file in files {
        settings::merge(&mut topic_settings, settings::accept(Owner::Topic, &file.config, notes)?, &subject)?;
        notes.add_used(&file.location, "topics");
    }
    let rows: BTreeMap<&u32, &Vec<u32>> = files.iter().flat_map(|file| &file.assignment).collect();
    let partitions =
        consistent_count(files.iter().filter_map(|file| file.partitions.as_ref()), &subject, notes)?.map(|(count, _)| count);
    let configured = consistent_count(files.iter().filter_map(|file| file.replication_factor.as_ref()), &subject, notes)?;
    let brokers = cluster.brokers.len();
    if let Some((factor, entry)) = configured.filter(|(factor, _)| *factor as usize > brokers) {
        let message = format!("{subject} has {factor} replicas, but the cluster has only {}", counted(brokers, "broker"));
        return Err(entry.location.error(message, "import the files of all brokers, or state their number with --brokers"));
    }
    // During a reassignment, a partition also lists the replicas that are being added.
    let fewest = rows.values().map(|replicas| replicas.len()).min();
    let replication_factor =
        fewest.and_then(|fewest| u32::try_from(fewest).ok()).or(configured.map(|(factor, _)| factor)).unwrap_or_else(|| {
            let factor = default_factor(cluster);
            notes.assume(format!("A topic whose replication factor is not in the files has {}.", counted(factor, "replica")));
            factor
        });
    let simulated = |replicas: &&Vec<u32>| replicas.iter().filter_map(|id| Some(cluster.brokers.get(id)?.id)).collect();
    let assignment: Vec<Vec<u32>> = rows.values().filter(|replicas| Some(replicas.len()) == fewest).map(simulated).collect();
    let listed = u32::try_from(assignment.len()).ok().filter(|listed| *listed > 0);
    if listed.is_some_and(|listed| partitions.is_some_and(|total| total != listed) || listed as usize != rows.len()) {
        notes.assume(format!(
            "{location}: {subject} has only the partitions that are listed with {}.",
            counted(replication_factor, "replica")
        ));
    }
    // A value that the topic would inherit anyway is left out, so that it does not make the topic's configuration distinct.
    topic_settings.retain(|key, setting| {
        let default = Owner::Topic.keys().iter().find(|known| known.name == *key).map(|known| known.kafka);
        cluster.settings.get(key).map(|shared| shared.canonical.as_str()).or(default) != Some(&setting.canonical)
    });
    let partitions = listed.or(partitions).or(cluster.number("num.partitions")).unwrap_or(1);
    Ok(ImportedTopic { name: name.clone(), partitions, replication_factor, assignment, settings: topic_settings, others: 0 })
}

pub(super) fn to_toml(topics: &[ImportedTopic]) -> String {
    let table = |topic: &ImportedTopic| {
        let others =
            (topic.others > 0).then(|| format!("# This topic also stands for {}.\n", counted(topic.others, "other topic")));
        let layout = if topic.assignment.is_empty() {
            format!("partitions = {}\nreplication-factor = {}", topic.partitions, topic.replication_factor)
        } else {
            format!("assignment = {:?}", topic.assignment)
        };
        format!(
            "\n{}[[topics]]\nname = {}\n{layout}\n{}",
            others.unwrap_or_default(),
            quoted(&topic.name),
            settings::config_line(&topic.settings)
        )
    };
    topics.iter().map(table).collect()
}
