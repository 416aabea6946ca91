//! Reads the output of `kafka-topics.sh --describe` and `kafka-configs.sh --describe`, from Kafka 0.10 onward.
//!
//! The output is often copied from a terminal or a ticket, so a line may start with a prompt or a comment marker, and tabs may have
//! become spaces.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::counted;
use tribunal_console::problem::Problem;

use crate::import::inventory::{Entry, Inventory, Location, TopicFile};

fn strip_decoration(line: &str) -> &str {
    line.trim_start_matches([' ', '\t', '#', '>', '/', '*']).trim_end()
}

fn strip_prefix_ignore_case<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    text.split_at_checked(prefix.len()).filter(|(start, _)| start.eq_ignore_ascii_case(prefix)).map(|(_, rest)| rest)
}

/// Returns the text after `label` in a line of `kafka-topics.sh`. The label must be lowercase and start a word.
fn text_after<'l>(line: &'l str, label: &str) -> Option<&'l str> {
    let lowercase = line.to_ascii_lowercase();
    let starts_word = |(at, _): &(usize, &str)| {
        lowercase.get(..*at).is_some_and(|before| !before.ends_with(|ch: char| ch.is_ascii_alphanumeric()))
    };
    let (at, _) = lowercase.match_indices(label).find(starts_word)?;
    Some(line.get(at + label.len()..)?.trim_start())
}

fn word_after<'l>(line: &'l str, label: &str) -> Option<&'l str> {
    text_after(line, label)?.split_whitespace().next()
}

fn is_topic_line(line: &str) -> bool {
    strip_prefix_ignore_case(line, "topic:").is_some()
        && ["partitioncount:", "replicas:"].iter().any(|label| text_after(line, label).is_some())
}

/// Returns the text after the start of a heading of `kafka-configs.sh`, such as `topic orders are:`.
fn heading(line: &str) -> Option<&str> {
    let starts = [
        "dynamic configs for ",
        "all configs for ",
        "default configs for ",
        "quota configs for ",
        "configs for ",
        "scram credential configs for ",
    ];
    starts.iter().find_map(|start| strip_prefix_ignore_case(line, start)).filter(|rest| rest.to_ascii_lowercase().contains(" are"))
}

/// Returns whether a file holds such output. Output inside a comment counts only if the file has nothing but comments.
pub(super) fn is_description(text: &str) -> bool {
    let is_output = |line: &str| is_topic_line(strip_decoration(line)) || heading(strip_decoration(line)).is_some();
    let mut uncommented = text.lines().filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#')).peekable();
    if uncommented.peek().is_some() { uncommented.any(is_output) } else { text.lines().any(is_output) }
}

/// The resource whose settings the following lines list.
#[derive(Clone, Copy)]
enum Section {
    None,
    Topic,
    Brokers,
    Quota,
    /// A resource that has no effect on the simulation, such as a user's credentials.
    Other,
}

struct DescribeParser<'i> {
    inventory: &'i mut Inventory,
    section: Section,
    /// The index of each topic of this file in the inventory.
    topics: BTreeMap<String, usize>,
    skipped: Vec<usize>,
    under_replicated: usize,
}

pub(super) fn read(text: &str, file: &Location, inventory: &mut Inventory) -> Result<&'static str, Problem> {
    let mut parser =
        DescribeParser { inventory, section: Section::None, topics: BTreeMap::new(), skipped: Vec::new(), under_replicated: 0 };
    for (number, line) in (1..).zip(text.lines().map(strip_decoration)).filter(|(_, line)| !line.is_empty()) {
        let location = file.at(number);
        if is_topic_line(line) {
            parser.topic_line(line, &location)?;
        } else if let Some(rest) = heading(line) {
            parser.heading(rest, &location);
        } else if let Some((setting, details)) = line.split_once(" sensitive=") {
            // `--all` also lists the defaults. Leaving them out keeps them from overriding the other files.
            let is_default = details.contains("synonyms={}") || details.contains("synonyms={DEFAULT_CONFIG");
            let pair = setting.split_once('=').filter(|(_, value)| *value != "null" && (!is_default || !text.contains("_CONFIG:")));
            parser.add(pair.map(|(key, value)| Entry::new(key.trim(), value, location)).into_iter().collect());
        } else {
            parser.skipped.push(number);
        }
    }
    let DescribeParser { inventory, topics, skipped, under_replicated, .. } = parser;
    if let Some(first) = skipped.first() {
        let lines = counted(skipped.len(), "line");
        inventory
            .notes
            .assume(format!("{}: the import skips {lines} that Kafka's tools did not print, starting here.", file.at(*first)));
    }
    if under_replicated > 0 {
        let partitions = counted(under_replicated, "under-replicated partition");
        inventory.notes.assume(format!("All replicas are in sync at the start, although {} shows {partitions}.", file.file));
    }
    Ok(if topics.is_empty() { "output of kafka-configs.sh" } else { "output of kafka-topics.sh" })
}

impl DescribeParser<'_> {
    fn topic_line(&mut self, line: &str, location: &Location) -> Result<(), Problem> {
        let invalid = |description: &str| {
            location
                .error(format!("cannot read the {description} in this line"), "copy the output again, without wrapping its lines")
        };
        let name = word_after(line, "topic:").ok_or_else(|| invalid("topic name"))?;
        let entry = |label: &str| {
            word_after(line, &format!("{}:", label.to_ascii_lowercase())).map(|word| Entry::new(label, word, location.clone()))
        };
        let partitions = entry("PartitionCount");
        let topics = &mut self.inventory.topics;
        // A second summary of the same topic is kept apart, so that a contradiction is noticed.
        if partitions.is_some() || !self.topics.contains_key(name) {
            self.topics.insert(name.to_owned(), topics.len());
            topics.push(TopicFile::new(name, location.clone()));
        }
        let Some(topic) = self.topics.get(name).and_then(|index| topics.get_mut(*index)) else { return Ok(()) };
        self.section = Section::None;
        if partitions.is_some() {
            (topic.partitions, topic.replication_factor) = (partitions, entry("ReplicationFactor"));
            let configs = text_after(line, "configs:").unwrap_or_default();
            topic.config = pairs(configs.split("MarkedForDeletion").next().unwrap_or_default(), location);
            return Ok(());
        }
        let ids = |label: &str| -> Vec<u32> {
            let list =
                text_after(line, label).unwrap_or_default().split(|ch: char| ch.is_ascii_alphabetic()).next().unwrap_or_default();
            list.split([',', ' ', '\t'])
                .filter(|id| !id.is_empty())
                .map(|id| id.parse().ok())
                .collect::<Option<_>>()
                .unwrap_or_default()
        };
        let index =
            word_after(line, "partition:").and_then(|index| index.parse().ok()).ok_or_else(|| invalid("partition number"))?;
        let replicas = ids("replicas:");
        if replicas.is_empty() || replicas.iter().collect::<BTreeSet<_>>().len() != replicas.len() {
            return Err(invalid("replicas"));
        }
        self.under_replicated += usize::from(ids("isr:").len() < replicas.len());
        let adding = ids("adding replicas:");
        let current_replicas: Vec<u32> = replicas.iter().copied().filter(|id| !adding.contains(id)).collect();
        topic.assignment.insert(index, if current_replicas.is_empty() { replicas } else { current_replicas });
        Ok(())
    }

    fn heading(&mut self, rest: &str, location: &Location) {
        let at = rest.to_ascii_lowercase().find(" are").unwrap_or(rest.len());
        let (subject, listed) = (rest.get(..at).unwrap_or_default(), rest.get(at + 4..).unwrap_or_default());
        let tokens: Vec<&str> = subject.split_whitespace().map(|word| word.trim_matches(['\'', '"', ','])).collect();
        let kind = tokens.first().map(|kind| kind.to_ascii_lowercase()).unwrap_or_default();
        self.section = match (kind.as_str(), tokens.get(1)) {
            ("topic" | "topics", Some(name)) => {
                self.inventory.topics.push(TopicFile::new(name, location.clone()));
                Section::Topic
            }
            ("broker" | "brokers", name) => {
                self.inventory.dynamic.push((name.and_then(|id| id.parse().ok()), Vec::new()));
                Section::Brokers
            }
            _ => quota_entity(&tokens).filter(|_| !listed.contains("SCRAM-")).map_or(Section::Other, |entity| {
                self.inventory.quotas.push((entity, Vec::new()));
                Section::Quota
            }),
        };
        if matches!(self.section, Section::Other) {
            self.inventory.notes.add_unrelated(location);
        }
        self.add(pairs(listed.trim_start_matches(':'), location));
    }

    fn add(&mut self, entries: Vec<Entry>) {
        let Inventory { topics, dynamic, quotas, notes, .. } = &mut *self.inventory;
        let config = match self.section {
            Section::Topic => topics.last_mut().map(|topic| &mut topic.config),
            Section::Brokers => dynamic.last_mut().map(|(_, config)| config),
            Section::Quota => quotas.last_mut().map(|(_, config)| config),
            Section::None | Section::Other => None,
        };
        match config {
            Some(config) => config.extend(entries),
            None => entries.iter().for_each(|entry| notes.add_unrelated(&entry.location)),
        }
    }
}

/// Converts the subject of a heading, such as `user-principal 'alice', the default client-id`, to the entity of an admin command.
fn quota_entity(mut tokens: &[&str]) -> Option<String> {
    let mut parts = Vec::new();
    while !tokens.is_empty() {
        let (kind, name, rest) = match tokens {
            ["the", "default", kind, rest @ ..] => (*kind, "<default>", rest),
            [kind, name, rest @ ..] => (*kind, *name, rest),
            _ => return None,
        };
        let kind = [("user-principal", "user"), ("client-id", "client")].into_iter().find(|(long, _)| *long == kind)?.1;
        parts.push(format!("{kind} {name}"));
        tokens = rest;
    }
    // An admin command names the user first.
    parts.sort_by_key(|part| !part.starts_with("user "));
    Some(parts.join(" ")).filter(|_| matches!(parts.len(), 1 | 2))
}

/// Splits a list such as `cleanup.policy=compact,delete,retention.ms=5`, in which a value can contain commas.
fn pairs(list: &str, location: &Location) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for part in list.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        match (part.split_once('='), entries.last_mut()) {
            (Some((key, value)), _) => entries.push(Entry::new(key.trim(), value, location.clone())),
            (None, Some(previous)) => previous.value += &format!(",{part}"),
            (None, None) => {}
        }
    }
    entries
}
