//! Merges the descriptions of each topic, and fills in the defaults of the cluster.

mod reduction;

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::event::counted;
use tribunal_core::protocol::NewTopic;
use tribunal_core::scenario::file::TopicEntry;
use tribunal_core::sorted::SortedMap;

use super::cluster::{DEFAULT_FACTOR, ImportedCluster, MIN_ISR, internal_topics};
use super::draft::Draft;
use super::inventory::{Entry, Inventory, Location, TopicFile};
use super::notes::Notes;
use super::settings::{self, Settings};
use super::{Gap, narrowed};

#[derive(Debug)]
pub(super) struct ImportedTopic {
    pub name: String,
    partitions: u32,
    replication_factor: u32,
    /// The replicas of each partition by their IDs in the scenario, or an empty list if the
    /// controller places the replicas.
    assignment: Vec<Vec<u32>>,
    settings: Settings,
    /// The source of each key for `--set`, including the settings that are left out because the
    /// topic would inherit them.
    sources: SortedMap<&'static str, Location>,
    /// The other topics that this topic stands for, with their own settings.
    others: Vec<NewTopic>,
}

impl ImportedTopic {
    fn to_entry(&self) -> TopicEntry {
        let mut entry = TopicEntry {
            name: self.name.clone(),
            config: settings::to_config(&self.settings),
            ..TopicEntry::default()
        };
        if self.assignment.is_empty() {
            entry.partitions = Some(self.partitions);
            entry.replication_factor = Some(narrowed(self.replication_factor));
        } else {
            let row = |replicas: &Vec<u32>| replicas.iter().copied().map(narrowed).collect();
            entry.assignment = Some(self.assignment.iter().map(row).collect());
        }
        entry
    }

    fn to_new_topic(&self) -> NewTopic {
        let settings = self.settings.iter();
        NewTopic {
            name: self.name.clone(),
            partitions: self.partitions,
            replication_factor: narrowed(self.replication_factor),
            assignment: Vec::new(),
            config: settings.map(|(key, own)| ((*key).to_owned(), own.canonical.clone())).collect(),
        }
    }
}

pub(super) fn resolve(
    inventory: &Inventory,
    cluster: &ImportedCluster,
    notes: &mut Notes,
) -> Result<Vec<ImportedTopic>, Problem> {
    let mut by_name: SortedMap<&str, Vec<&TopicFile>> = SortedMap::new();
    for topic in inventory.topics.iter().filter(|topic| !internal_topics::is_internal(&topic.name))
    {
        if topic.name.starts_with("__") {
            notes
                .add_ignored(&topic.location, "the internal topics of other components".to_owned());
        } else {
            by_name.entry(&topic.name).or_default().push(topic);
        }
    }
    let mut topics = Vec::new();
    for files in by_name.values() {
        topics.push(merge(files, cluster, notes)?);
        let has_factor = files
            .iter()
            .any(|file| file.replication_factor.is_some() || !file.assignment.is_empty());
        if let Some(file) = files.first().filter(|_| !has_factor && !has_default_factor(cluster)) {
            let reason = "No file states the replication factor of a topic. Also import the \
                          output of `kafka-topics.sh --describe`.";
            notes.add_gap(&file.location.at(0), "replication-factor", reason);
        }
    }
    let mut created: SortedMap<&str, Vec<&TopicFile>> = SortedMap::new();
    for topic in
        inventory.framework_topics.iter().filter(|topic| !by_name.contains_key(topic.name.as_str()))
    {
        created.entry(&topic.name).or_default().push(topic);
    }
    if topics.is_empty() && !created.contains_key("example") {
        topics.push(example(cluster, notes));
    }
    for files in created.values() {
        topics.push(merge(files, cluster, notes)?);
    }
    let topics = reduction::reduce(topics, cluster, notes);
    for topic in &topics {
        check_min_isr(topic, cluster, notes);
        let omitted = topic.others.iter().map(|other| (topic.name.clone(), other.clone()));
        notes.omitted_topics.extend(omitted);
        for (key, source) in &topic.sources {
            notes.add_source(format!("topic.{}.{key}", topic.name), source);
        }
    }
    Ok(topics)
}

fn check_min_isr(topic: &ImportedTopic, cluster: &ImportedCluster, notes: &mut Notes) {
    let Some(setting) = topic.settings.get(MIN_ISR).or(cluster.settings.get(MIN_ISR)) else {
        return;
    };
    let Some(min_isr) = setting.number().filter(|min_isr| *min_isr > topic.replication_factor)
    else {
        return;
    };
    let consequence = if cluster.caps_min_isr() {
        "Kafka acknowledges writes with fewer replicas than the setting requires"
    } else {
        "Every write with `acks=all` fails with NOT_ENOUGH_REPLICAS"
    };
    let description = format!(
        "`{MIN_ISR}={min_isr}` can never be met, because topic {} has only {}. {consequence}. Add \
         replicas, or lower the value.",
        topic.name,
        counted(topic.replication_factor, "replica")
    );
    notes.add_defect(topic.sources.get(MIN_ISR).unwrap_or(&setting.entry.location), description);
}

fn has_default_factor(cluster: &ImportedCluster) -> bool {
    cluster.is_described || cluster.settings.contains_key(DEFAULT_FACTOR)
}

/// Returns the replication factor of a topic that is created without one, and its source.
fn default_factor(cluster: &ImportedCluster, notes: &mut Notes) -> (u32, Location) {
    cluster.rely_on(DEFAULT_FACTOR, notes);
    if has_default_factor(cluster) {
        (
            cluster.number_or_default(DEFAULT_FACTOR).min(cluster.broker_count()),
            cluster.source(DEFAULT_FACTOR),
        )
    } else {
        (cluster.broker_count().min(3), Location::assumed())
    }
}

/// Returns a topic with the cluster's defaults. If the brokers create topics automatically, it is
/// such a topic.
fn example(cluster: &ImportedCluster, notes: &mut Notes) -> ImportedTopic {
    cluster.rely_on(MIN_ISR, notes);
    let partitions = cluster.number_or_default("num.partitions");
    let (mut replication_factor, mut factor_source) = default_factor(cluster, notes);
    if let Some(setting) = &cluster.auto_creation_factor {
        let automatic = setting.number().unwrap_or(1).min(cluster.broker_count());
        if automatic > replication_factor {
            let reason = format!(
                "This value applies only to automatically created topics. Other topics get the \
                 controllers' value, which is {replication_factor}. Set the key on the \
                 controllers, or import the output of `kafka-topics.sh --describe`."
            );
            notes.add_gap(&setting.entry.location, DEFAULT_FACTOR, reason);
        }
        (replication_factor, factor_source) = (automatic, setting.entry.location.clone());
    }
    let mut is_default = has_default_factor(cluster);
    let auto_creation = cluster.settings.get("auto.create.topics.enable");
    if !cluster.is_described || auto_creation.is_some_and(|setting| setting.canonical == "false") {
        let reason =
            "No file describes the topics. Also pass the output of `kafka-topics.sh --describe`.";
        let min_isr = cluster.number_or_default(MIN_ISR);
        if min_isr > replication_factor {
            // The real topics cannot have the default factor, so the files say nothing about them.
            notes.add_gap(&cluster.source(MIN_ISR), Gap::TOPICS, reason);
            replication_factor = cluster.broker_count().min(min_isr + 1);
            (factor_source, is_default) = (Location::assumed(), false);
        } else {
            notes.add_invention(Gap::TOPICS, reason);
        }
    }
    let source = if is_default { ", which is the `default.replication.factor`" } else { "" };
    notes.assume(format!(
        "No file describes a topic, so the scenario has the topic `example` with a replication \
         factor of {replication_factor}{source}. To use your topics, also import the output of \
         `kafka-topics.sh --describe`."
    ));
    ImportedTopic {
        name: "example".to_owned(),
        partitions,
        replication_factor,
        assignment: Vec::new(),
        settings: Settings::new(),
        sources: SortedMap::from([
            ("replication-factor", factor_source),
            ("partitions", cluster.source("num.partitions")),
        ]),
        others: Vec::new(),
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

fn merge(
    files: &[&TopicFile],
    cluster: &ImportedCluster,
    notes: &mut Notes,
) -> Result<ImportedTopic, Problem> {
    let TopicFile { name, location, .. } =
        files.first().expect("every name comes from a description");
    if !TopicFile::is_legal_name(name) {
        let invalid = || {
            location.error(
                "the topic's name is invalid",
                "a name has at most 249 letters, digits, `.`, `_` and `-`",
            )
        };
        return Err(settings::placeholder_error(&Entry::new("topic", name, location.clone()))
            .unwrap_or_else(invalid));
    }
    let subject = format!("topic {name}");
    let mut topic_settings = Settings::new();
    for file in files {
        settings::merge(
            &mut topic_settings,
            settings::accept(Owner::Topic, &file.config, notes)?,
            &subject,
        )?;
        notes.add_used(&file.location, "topics");
    }
    let rows: SortedMap<&u32, &Vec<u32>> = files.iter().flat_map(|file| &file.assignment).collect();
    let partitions = consistent_count(
        files.iter().filter_map(|file| file.partitions.as_ref()),
        &subject,
        notes,
    )?
    .map(|(count, _)| count);
    let configured = consistent_count(
        files.iter().filter_map(|file| file.replication_factor.as_ref()),
        &subject,
        notes,
    )?;
    // During a reassignment, a partition also lists the replicas that are being added.
    let fewest = rows.values().map(|replicas| replicas.len()).min();
    let listing =
        files.iter().find(|file| !file.assignment.is_empty()).map(|file| file.location.clone());
    let listed_factor = fewest.and_then(|fewest| u32::try_from(fewest).ok()).zip(listing);
    let (factor, factor_source) = listed_factor
        .or(configured.map(|(factor, entry)| (factor, entry.location.clone())))
        .unwrap_or_else(|| {
            let (factor, source) = default_factor(cluster, notes);
            notes.assume(format!(
                "A topic whose replication factor is not in the files has {}.",
                counted(factor, "replica")
            ));
            (factor, source)
        });
    // A scenario cannot have more replicas than brokers.
    let replication_factor = factor.min(cluster.broker_count());
    if factor > replication_factor {
        let description = format!(
            "Topic {name} cannot be created, because it needs {factor} replicas and the cluster \
             has only {}. Add brokers, or lower its replication factor.",
            counted(replication_factor, "broker")
        );
        notes.add_defect(
            if factor_source.is_in_file() { &factor_source } else { location },
            description,
        );
    }
    let simulated = |replicas: &&Vec<u32>| {
        replicas.iter().filter_map(|id| Some(cluster.brokers.get(id)?.id)).collect()
    };
    let assignment: Vec<Vec<u32>> =
        rows.values().filter(|replicas| Some(replicas.len()) == fewest).map(simulated).collect();
    let listed = u32::try_from(assignment.len()).ok().filter(|listed| *listed > 0);
    if listed.is_some_and(|listed| {
        partitions.is_some_and(|total| total != listed) || listed as usize != rows.len()
    }) {
        notes.assume(format!(
            "{location}: {subject} has only the partitions that are listed with {}.",
            counted(replication_factor, "replica")
        ));
    }
    let has_racks = cluster.brokers.values().any(|broker| broker.rack.is_some());
    if has_racks
        && listed.is_some()
        && (assignment.len() < rows.len()
            || partitions.is_some_and(|total| total as usize > rows.len()))
    {
        let reason = "Some partitions are missing or have more replicas than others, so their \
                      placement in racks is not applied.";
        notes.add_gap(location, name, reason);
    }
    if !topic_settings.contains_key(MIN_ISR) {
        cluster.rely_on(MIN_ISR, notes);
    }
    let mut sources: SortedMap<_, _> = topic_settings
        .iter()
        .map(|(key, setting)| (*key, setting.entry.location.clone()))
        .collect();
    sources.insert("replication-factor", factor_source);
    let stated = files
        .iter()
        .find_map(|file| file.partitions.as_ref())
        .map(|entry| &entry.location)
        .or(listed.and(Some(location)));
    sources
        .insert("partitions", stated.cloned().unwrap_or_else(|| cluster.source("num.partitions")));
    // A value that the topic would inherit anyway is left out, so that it does not make the topic's
    // configuration distinct.
    topic_settings.retain(|key, setting| {
        let default =
            Owner::Topic.keys().iter().find(|known| known.name == *key).map(|known| known.kafka);
        cluster.settings.get(key).map(|shared| shared.canonical.as_str()).or(default)
            != Some(&setting.canonical)
    });
    let partitions =
        listed.or(partitions).unwrap_or_else(|| cluster.number_or_default("num.partitions"));
    Ok(ImportedTopic {
        name: name.clone(),
        partitions,
        replication_factor,
        assignment,
        settings: topic_settings,
        sources,
        others: Vec::new(),
    })
}

pub(super) fn add_to(draft: &mut Draft, topics: &[ImportedTopic]) {
    for (index, topic) in topics.iter().enumerate() {
        draft.file.topics.push(topic.to_entry());
        if !topic.others.is_empty() {
            let others = counted(topic.others.len(), "other topic");
            draft.comment(
                format!("topics.{index}"),
                format!("This topic also stands for {others}."),
            );
        }
    }
}
