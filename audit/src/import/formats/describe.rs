//! Reads the output of `kafka-topics.sh --describe` and `kafka-configs.sh --describe`, from Kafka
//! 0.10 onward.
//!
//! The output is often copied from a terminal or a ticket, so a line may start with a prompt or a
//! comment marker, and tabs may have become spaces. The output may also be wrapped or truncated. A
//! line that could hold a topic or a setting and that cannot be read is a gap.

mod brokers;
mod lines;

use std::path::Path;

use tribunal_console::problem::Problem;
use tribunal_core::event::counted;
use tribunal_core::sorted::{SortedMap, SortedSet};

use crate::import::inventory::{Entry, Inventory, Location, TopicFile};
pub(super) use brokers::add_brokers;
use brokers::{DescribedBroker, Source};
use lines::{heading, ids_after, is_topic_line, strip_decoration, text_after, word_after};

/// The topic keys whose defaults protect data the least. If `--all` reports such a default, it
/// overrides the brokers' files.
const WEAK_DEFAULT_KEYS: [&str; 3] = ["min.insync.replicas", "flush.messages", "flush.ms"];

/// Returns whether a file holds such output. Output inside a comment counts only if the file has
/// nothing but comments.
pub(super) fn is_description(text: &str) -> bool {
    let is_output = |line: &str| {
        is_topic_line(strip_decoration(line)) || heading(strip_decoration(line)).is_some()
    };
    let mut uncommented = text
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#'))
        .peekable();
    if uncommented.peek().is_some() {
        uncommented.any(is_output)
    } else {
        text.lines().any(is_output)
    }
}

/// The resource whose settings the following lines list.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    None,
    Topic,
    Broker,
    Quota,
    Group,
    /// A resource that has no effect on the simulation, such as a user's credentials.
    Other,
}

/// The part of a line that the next line continues if the output is wrapped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LineEnd {
    Complete,
    Settings,
    Synonyms,
}

struct DescribeParser<'i> {
    inventory: &'i mut Inventory,
    brokers: &'i mut Vec<DescribedBroker>,
    section: Section,
    /// Whether the section also lists inherited values and defaults, as with `--all`.
    lists_all: bool,
    /// Whether the output names the sources of its values.
    has_synonyms: bool,
    line_end: LineEnd,
    /// The index of each topic of this file in the inventory.
    topics: SortedMap<String, usize>,
    /// The lines that are not a part of the output, such as prompts.
    skipped: Vec<usize>,
    /// The lines that could not be read completely.
    damaged: SortedSet<usize>,
    under_replicated: usize,
}

/// Reads one file. The caller passes `brokers` to [`add_brokers`] after it has read all files.
pub(super) fn read(
    text: &str,
    file: &Location,
    brokers: &mut Vec<DescribedBroker>,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let mut parser = DescribeParser {
        inventory,
        brokers,
        section: Section::None,
        lists_all: false,
        has_synonyms: text.contains("_CONFIG:"),
        line_end: LineEnd::Complete,
        topics: SortedMap::new(),
        skipped: Vec::new(),
        damaged: SortedSet::new(),
        under_replicated: 0,
    };
    let is_output_commented =
        text.lines().all(|line| line.trim().is_empty() || line.trim_start().starts_with('#'));
    for (number, line) in (1..).zip(text.lines()) {
        let is_comment = !is_output_commented && line.trim_start().starts_with('#');
        parser.line(strip_decoration(line), is_comment, &file.at(number))?;
    }
    parser.check_partitions();
    let DescribeParser { inventory, topics, skipped, damaged, under_replicated, .. } = parser;
    if let Some(first) = damaged.first() {
        let name = Path::new(&*file.file).file_name().unwrap_or_default().to_string_lossy();
        let reason = format!(
            "Starting here, {} may hold topics or settings that were not read. Redirect the \
             tool's output to a file, so that it is not wrapped, truncated or mixed with other \
             text.",
            counted(damaged.len(), "line")
        );
        inventory.notes.add_gap(&file.at(*first), &name, reason);
    }
    if let Some(first) = skipped.first() {
        let lines = counted(skipped.len(), "line");
        inventory.notes.assume(format!(
            "{}: the import skips {lines} that Kafka's tools did not print, starting here.",
            file.at(*first)
        ));
    }
    if under_replicated > 0 {
        let partitions = counted(under_replicated, "under-replicated partition");
        inventory.notes.assume(format!(
            "All replicas are in sync at the start, although {} shows {partitions}.",
            file.file
        ));
    }
    Ok(if topics.is_empty() { "output of kafka-configs.sh" } else { "output of kafka-topics.sh" })
}

impl DescribeParser<'_> {
    fn line(&mut self, line: &str, is_comment: bool, location: &Location) -> Result<(), Problem> {
        let previous_end = std::mem::replace(&mut self.line_end, LineEnd::Complete);
        if line.is_empty() {
            return Ok(());
        }
        let is_fragment = !line.contains([' ', '\t', '$', '`', '@'])
            && line.contains(|ch: char| ch.is_ascii_alphanumeric());
        if is_topic_line(line) {
            self.topic_line(line, location)?;
        } else if let Some((subject, listed)) = heading(line) {
            self.lists_all = lines::strip_prefix_ignore_case(line, "all ").is_some();
            self.heading(subject, listed, location);
        } else if let Some((setting, details)) = line.split_once(" sensitive=") {
            self.setting(setting, details, location);
        } else if previous_end == LineEnd::Synonyms
            && (line.ends_with('}') || line.contains("_CONFIG:"))
        {
            self.line_end = if line.ends_with('}') { LineEnd::Complete } else { LineEnd::Synonyms };
        } else if !is_comment
            && (lines::may_hold_data(line) || (previous_end == LineEnd::Settings && is_fragment))
        {
            self.damaged.insert(location.line);
            // The settings under a damaged heading must not go to the previous resource.
            if text_after(line, "configs for").is_some() {
                self.section = Section::None;
            }
        } else {
            self.skipped.push(location.line);
        }
        Ok(())
    }

    fn topic_line(&mut self, line: &str, location: &Location) -> Result<(), Problem> {
        let invalid = |description: &str| {
            location.error(
                format!("cannot read the {description} in this line"),
                "copy the output again, without wrapping its lines",
            )
        };
        let name = word_after(line, "topic:").ok_or_else(|| invalid("topic name"))?;
        let entry = |label: &str| {
            word_after(line, &format!("{}:", label.to_ascii_lowercase()))
                .map(|word| Entry::new(label, word, location.clone()))
        };
        let partitions = entry("PartitionCount");
        let topics = &mut self.inventory.topics;
        // A second summary of the same topic is kept apart, so that a contradiction is noticed.
        if partitions.is_some() || !self.topics.contains_key(name) {
            self.topics.insert(name.to_owned(), topics.len());
            topics.push(TopicFile::new(name, location.clone()));
        }
        let Some(topic) = self.topics.get(name).and_then(|index| topics.get_mut(*index)) else {
            return Ok(());
        };
        self.section = Section::None;
        // Output that lost its line breaks has several topics or partitions in one line.
        let is_joined =
            text_after(line, "topic:").and_then(|rest| text_after(rest, "topic:")).is_some();
        let last_label = if partitions.is_some() { "configs:" } else { "isr:" };
        if is_joined || text_after(line, last_label).is_none() {
            self.damaged.insert(location.line);
        }
        if partitions.is_some() {
            (topic.partitions, topic.replication_factor) = (partitions, entry("ReplicationFactor"));
            let configs = text_after(line, "configs:").unwrap_or_default();
            let (config, is_complete) = lines::pairs(
                configs.split("MarkedForDeletion").next().unwrap_or_default(),
                location,
            );
            topic.config = config;
            self.damaged.extend((!is_complete).then_some(location.line));
            self.line_end = LineEnd::Settings;
            return Ok(());
        }
        let index = word_after(line, "partition:")
            .and_then(|index| index.parse().ok())
            .ok_or_else(|| invalid("partition number"))?;
        let replicas = ids_after(line, "replicas:");
        if replicas.is_empty() || replicas.iter().collect::<SortedSet<_>>().len() != replicas.len()
        {
            return Err(invalid("replicas"));
        }
        self.under_replicated += usize::from(ids_after(line, "isr:").len() < replicas.len());
        let notes = &mut self.inventory.notes;
        if !ids_after(line, "observers:").is_empty() {
            notes.add_gap(
                &topic.location,
                "Observers",
                "Confluent's observers are not simulated, so they count as ordinary replicas.",
            );
        }
        let settled = settled_replicas(line, &replicas);
        if settled != replicas {
            notes.assume(
                "A partition that is being reassigned has its target replicas, or its original \
                 replicas if those are fewer.",
            );
        }
        topic.assignment.insert(index, settled);
        Ok(())
    }

    /// Records a gap for each topic that lacks its summary or some of its partitions.
    fn check_partitions(&mut self) {
        let Inventory { topics, notes, .. } = &mut *self.inventory;
        let described: Vec<&TopicFile> =
            self.topics.values().filter_map(|index| topics.get(*index)).collect();
        // With `--topics-with-overrides`, the tool prints only the summaries.
        let lists_partitions = described.iter().any(|topic| !topic.assignment.is_empty());
        // The output for an internal topic is often shortened, and any of its lines shows the
        // number of replicas.
        for topic in described.into_iter().filter(|topic| !topic.name.starts_with("__")) {
            let Some(partitions) = &topic.partitions else {
                let reason = "The line with the topic's settings is missing. Import the \
                              unfiltered output of `kafka-topics.sh --describe`.";
                notes.add_gap(&topic.location, &topic.name, reason);
                continue;
            };
            let (listed, total) = (topic.assignment.len(), partitions.value.parse().unwrap_or(0));
            if lists_partitions && listed < total {
                let reason = format!(
                    "The output lists {listed} of the topic's {}. Import the complete output.",
                    counted(total, "partition")
                );
                notes.add_gap(&topic.location, &topic.name, reason);
            }
        }
    }

    fn heading(&mut self, subject: &str, listed: &str, location: &Location) {
        let subject = subject.replacen("topics:", "topic ", 1);
        let tokens: Vec<&str> =
            subject.split_whitespace().map(|word| word.trim_matches(['\'', '"', ','])).collect();
        let kind = tokens.first().map(|kind| kind.to_ascii_lowercase()).unwrap_or_default();
        self.section = match (kind.as_str(), tokens.get(1).copied()) {
            ("topic" | "topics", Some(name)) => {
                self.inventory.topics.push(TopicFile::new(name, location.clone()));
                Section::Topic
            }
            ("broker" | "brokers", Some(name))
            | ("default", Some(name @ ("broker" | "brokers"))) => {
                self.brokers.push(DescribedBroker::new(name.parse().ok(), location.clone()));
                Section::Broker
            }
            ("group" | "groups", _) => Section::Group,
            _ => lines::quota_entity(&tokens).filter(|_| !listed.contains("SCRAM-")).map_or(
                Section::Other,
                |entity| {
                    self.inventory.quotas.push((entity, Vec::new()));
                    Section::Quota
                },
            ),
        };
        if self.section == Section::Other {
            self.inventory.notes.add_unrelated(location);
            return;
        }
        let (entries, is_complete) = lines::pairs(listed, location);
        self.damaged.extend((!is_complete).then_some(location.line));
        self.line_end = LineEnd::Settings;
        for entry in entries {
            self.add(entry, Source::Resource);
        }
    }

    /// Reads a line such as
    /// `retention.ms=5 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=5}`.
    fn setting(&mut self, setting: &str, details: &str, location: &Location) {
        let pair = setting.split_once('=').filter(|(key, _)| {
            !key.trim().contains([' ', '\t']) && !details.contains(" sensitive=")
        });
        let Some((key, value)) = pair else {
            self.damaged.insert(location.line);
            return;
        };
        if !details.ends_with('}') {
            self.line_end = LineEnd::Synonyms;
        }
        // The synonyms are sorted by precedence, so the first one supplied the value.
        let synonyms = details.split_once("synonyms={").unwrap_or_default().1;
        let source = match synonyms.split(':').next().unwrap_or_default() {
            "DEFAULT_CONFIG" => Source::Default,
            "STATIC_BROKER_CONFIG" => Source::Static,
            "DYNAMIC_DEFAULT_BROKER_CONFIG" => Source::Cluster,
            // `retention.ms` and `segment.ms` have no synonyms if the broker sets them in hours.
            "}" if self.lists_all
                && self.has_synonyms
                && !["retention.ms", "segment.ms"].contains(&key) =>
            {
                Source::Default
            }
            _ => Source::Resource,
        };
        if value != "null" {
            self.add(Entry::new(key.trim(), value, location.clone()), source);
        }
    }

    fn add(&mut self, entry: Entry, source: Source) {
        let Inventory { topics, quotas, notes, .. } = &mut *self.inventory;
        let config = match self.section {
            Section::Broker => self.brokers.last_mut().map(|broker| broker.config_mut(source)),
            _ if source == Source::Default && !WEAK_DEFAULT_KEYS.contains(&&*entry.key) => return,
            Section::Topic => topics.last_mut().map(|topic| &mut topic.config),
            Section::Quota => quotas.last_mut().map(|(_, config)| config),
            Section::Group if source == Source::Resource => {
                notes.add_gap(
                    &entry.location,
                    "group-configs",
                    "The settings of a single group are not imported, so the brokers' settings \
                     apply.",
                );
                return;
            }
            Section::None => {
                self.damaged.insert(entry.location.line);
                return;
            }
            Section::Group | Section::Other => None,
        };
        match config {
            Some(config) => config.push(entry),
            None => notes.add_unrelated(&entry.location),
        }
    }
}

/// Returns the replicas that the scenario uses. During a reassignment, the line lists both the
/// original and the target replicas.
fn settled_replicas(line: &str, replicas: &[u32]) -> Vec<u32> {
    let without = |label: &str| -> Vec<u32> {
        let excluded = SortedSet::from_iter(ids_after(line, label));
        replicas.iter().copied().filter(|id| !excluded.contains(id)).collect()
    };
    let (target, original) = (without("removing replicas:"), without("adding replicas:"));
    [target, original]
        .into_iter()
        .filter(|ids| !ids.is_empty())
        .min_by_key(Vec::len)
        .unwrap_or_else(|| replicas.to_vec())
}
