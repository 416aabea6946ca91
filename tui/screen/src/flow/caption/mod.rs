//! Describes each step of the Flow view in a sentence or two. Every statement is computed from the run.
//!
//! A kind of step without a dedicated sentence uses the base sentence of its first event.

mod cluster;
mod groups;
mod records;
mod shares;

use std::collections::BTreeSet;

use tribunal::event::keys::one_line;
use tribunal::event::{Event, counted, event_at};
use tribunal::ids::{Digest, ProcessId, Step, TopicPartition};
use tribunal::scenario::Layer;
use tribunal::trace::View;
use tribunal::trace::narration::listed;

use super::cast::{Lane, shown};
use super::words::{some, verb};
use super::{Flow, FlowStep, StepKind};

/// The maximum number of events of a step that a caption examines.
const EVENTS_MAX: usize = 256;
/// The maximum number of characters of a key or a value.
const QUOTED_MAX: usize = 24;

struct CaptionWriter<'a> {
    flow: &'a Flow,
    events: &'a [Event],
    view: &'a View,
    step: &'a FlowStep,
    /// The events that the step combines.
    parts: Vec<&'a Event>,
}

pub(super) fn caption(flow: &Flow, events: &[Event], view: &View, index: usize) -> String {
    let Some(step) = flow.steps.get(index) else { return String::new() };
    if let Some(text) = step.stop.and_then(|stop| flow.script.texts.get(stop)) {
        return one_line(text.as_str()).into_owned();
    }
    let parts = step.events.iter().take(EVENTS_MAX).filter_map(|step| event_at(events, *step)).collect();
    let narrator = CaptionWriter { flow, events, view, step, parts };
    let text = match step.kind {
        StepKind::Opening => Some(narrator.opening()),
        StepKind::Result => Some(narrator.result()),
        StepKind::Summary => Some(narrator.summary(index.checked_sub(1).and_then(|before| flow.steps.get(before)).unwrap_or(step))),
        StepKind::Violation => {
            flow.violations.get(&step.step).map(|(check, why)| format!("The check \"{check}\" is violated: {why}."))
        }
        _ => narrator
            .of_share_groups()
            .or_else(|| narrator.of_records())
            .or_else(|| narrator.of_cluster())
            .or_else(|| narrator.of_groups()),
    };
    let mut text = text.unwrap_or_else(|| narrator.base());
    if let Some((check, _)) =
        step.events.iter().find_map(|event| flow.violations.get(event)).filter(|_| step.kind != StepKind::Violation)
    {
        text += &format!(" This violates the check \"{check}\".");
    }
    one_line(text).into_owned()
}

/// Groups values by key, keeping the keys in the order in which they first appear.
fn grouped<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

fn distinct<T: PartialEq>(values: impl IntoIterator<Item = T>) -> Vec<T> {
    grouped(values.into_iter().map(|value| (value, ()))).into_iter().map(|(value, _)| value).collect()
}

/// Joins up to three sentences, and counts the others.
fn sentences(all: Vec<String>) -> String {
    match all.len() {
        ..=3 => all.join(" "),
        count => format!("{} The same happens {} more times.", all.into_iter().take(2).collect::<Vec<_>>().join(" "), count - 2),
    }
}

impl CaptionWriter<'_> {
    fn name(&self, process: ProcessId) -> String {
        self.flow.names.process(process).into_owned()
    }

    /// Returns whether the lesson shows a layer.
    fn shows(&self, layer: Layer) -> bool {
        self.flow.script.lesson.flow.layers.as_ref().is_some_and(|layers| layers.contains(&layer))
    }

    fn names(&self, processes: impl IntoIterator<Item = ProcessId>, noun: &str) -> (String, usize) {
        let names: Vec<String> =
            processes.into_iter().collect::<BTreeSet<_>>().into_iter().map(|process| self.name(process)).collect();
        (some(&names, noun), names.len())
    }

    /// Names partitions as the diagram does, such as `partitions 0 and 2` or `partition 1 of invoices`.
    fn partitions(&self, partitions: impl IntoIterator<Item = TopicPartition>) -> String {
        let mut all = distinct(partitions);
        all.sort_unstable();
        match all.as_slice() {
            [first, ..] if all.len() <= 4 && all.iter().all(|other| other.topic == first.topic) => {
                let indexes: Vec<String> = all.iter().map(|it| it.partition.to_string()).collect();
                let topic = if self.flow.cast.has_several_topics {
                    format!(" of {}", self.flow.names.topic(first.topic))
                } else {
                    String::new()
                };
                format!("{} {}{topic}", verb(all.len(), "partition", "partitions"), listed(&indexes))
            }
            _ => counted(all.len(), "partition"),
        }
    }

    /// Names up to three records by their keys, and counts a larger number. The value is added if the key alone is ambiguous.
    fn records(&self, digests: &[Digest]) -> String {
        let name = |digest: &Digest| {
            let record = &self.flow.history.sent.get(digest)?.record;
            let key = record.key.as_ref().filter(|_| self.flow.is_light)?;
            let is_ambiguous = self.flow.history.keys.get(key).is_some_and(|key| key.values > 1) || self.shows(Layer::Keys);
            Some(match &record.value {
                None => format!("a tombstone for \"{}\"", shown(key, QUOTED_MAX)),
                Some(value) if is_ambiguous && value.len() <= QUOTED_MAX => {
                    format!("\"{}\" ({})", shown(key, QUOTED_MAX), shown(value, QUOTED_MAX))
                }
                Some(_) => format!("\"{}\"", shown(key, QUOTED_MAX)),
            })
        };
        match digests.iter().take(4).map(name).collect::<Option<Vec<_>>>() {
            Some(names) if names.len() <= 3 => listed(&names),
            _ if digests.len() == 1 => "a record".to_owned(),
            _ => counted(digests.len(), "record"),
        }
    }

    /// Returns the base sentences of the step's events.
    fn base(&self) -> String {
        let sentence = |event: &&Event| {
            let words = event.text(&self.flow.names, self.events).words;
            match event.process {
                ProcessId::World => {
                    format!("{}{}.", words.get(..1).unwrap_or_default().to_uppercase(), words.get(1..).unwrap_or_default())
                }
                ProcessId::Controller(_) => format!("The controller {words}."),
                process => format!("{} {words}.", self.name(process)),
            }
        };
        distinct(self.parts.iter().take(8).map(sentence)).into_iter().take(2).collect::<Vec<_>>().join(" ")
    }

    fn opening(&self) -> String {
        let (flow, cast) = (self.flow, &self.flow.cast);
        match (cast.producers.is_empty(), cast.readers.is_empty()) {
            _ if !flow.story.is_empty() => flow.story.clone(),
            _ if flow.is_empty() => "The cluster has started. No topic is created in this run.".to_owned(),
            (true, _) => "The cluster has started. No producer writes a record in this run.".to_owned(),
            (false, true) => "The cluster has started. No consumer reads the records in this run.".to_owned(),
            (false, false) => "The cluster has started, and the producers are about to write.".to_owned(),
        }
    }

    /// Describes the traffic since the previous step.
    fn summary(&self, previous: &FlowStep) -> String {
        let (history, (from, to)) = (&self.flow.history, (previous.step, self.step.step));
        let written: u64 = history.written.values().map(|total| total.total(to) - total.total(from)).sum();
        let time = super::words::span(self.step.at.since(previous.at));
        let mut text = match written {
            0 => format!("In the last {time}, no record was written."),
            _ => {
                format!("In the last {time}, {} {} written.", counted(written, "record"), if written == 1 { "was" } else { "were" })
            }
        };
        for (index, (reader, totals)) in self.flow.cast.readers.iter().zip(&history.consumption).enumerate().take(3) {
            let consumed = totals.consumed.total(to) - totals.consumed.total(from);
            let lag = history.total_lag(&self.flow.cast, self.view, index, to);
            if let Some(group) = history.share_group(reader) {
                let accepted = group.accepted.total(to) - group.accepted.total(from);
                text += &format!(" Share group {} accepted {accepted}, and its lag is {lag}.", reader.name);
            } else if consumed > 0 || (lag > 0 && totals.consumed.total(to) > 0) {
                let is_explained = reader.group().is_some() && self.flow.cast.readers.len() == 1 && !history.new_commits.is_empty();
                let from = if is_explained { " from the committed offset" } else { "" };
                text += &format!(" {} consumed {consumed}, and its lag{from} is {lag}.", self.reader_name(index));
            }
        }
        let waits = self.flow.cast.producers.iter().filter_map(|producer| {
            let since = history.sending.get(&producer.process)?.at(to)?.waits_since?;
            Some((self.view.at().since(since), &producer.name)).filter(|(waited, _)| *waited >= super::history::SLOW)
        });
        if let Some((waited, name)) = waits.max() {
            text += &format!(" {name} has waited {} for an acknowledgment.", super::words::span(waited));
        } else if !self.flow.regions.is_empty() {
            let latency = |producer: &super::cast::FlowProducer| {
                let sending = history.sending.get(&producer.process)?;
                let now =
                    sending.at(to).filter(|now| sending.at(from).is_none_or(|before| before.acknowledged < now.acknowledged))?;
                Some(format!("{} for {}", super::words::span(now.latency), producer.name))
            };
            let latencies: Vec<String> = self.flow.cast.producers.iter().filter_map(latency).take(3).collect();
            if !latencies.is_empty() {
                text += &format!(" An acknowledgment takes {}.", listed(&latencies));
            }
        }
        text
    }

    /// Returns `Group packers` or `c1`, for the start of a sentence.
    fn reader_name(&self, index: usize) -> String {
        let reader = self.flow.cast.readers.get(index);
        reader.map(|reader| format!("{}{}", if reader.group().is_some() { "Group " } else { "" }, reader.name)).unwrap_or_default()
    }

    fn result(&self) -> String {
        let (history, cast, step) = (&self.flow.history, &self.flow.cast, self.step.step);
        let sending = || history.sending.values().filter_map(|sending| sending.at(step));
        let (acknowledged, failed): (u64, u64) = (sending().map(|it| it.acknowledged).sum(), sending().map(|it| it.failed).sum());
        let is_waiting = sending().any(|it| it.waits_since.is_some());
        // The end of the run can reveal a loss after this step, so all losses count.
        let is_lost = |id: &TopicPartition, (offset, digest): &(_, _)| {
            self.view.partition(*id).is_some_and(|it| !it.is_kept(*offset, *digest))
        };
        let losses = history
            .losses
            .iter()
            .map(|(id, all)| all.until(Step(u32::MAX)).iter().filter(|(_, record)| is_lost(id, record)).count());
        let duplicates = history.duplicates.values().filter(|since| **since <= step).count();
        let mut facts = vec![match (acknowledged, losses.sum::<usize>()) {
            (0, _) => "no record was acknowledged".to_owned(),
            (_, 0) => format!("{} acknowledged", counted(acknowledged, "record")),
            (_, lost) => format!("{} acknowledged, {lost} of them lost", counted(acknowledged, "record")),
        }];
        facts.extend((failed > 0).then(|| format!("{} failed", counted(failed, "send"))));
        facts.extend((duplicates > 0).then(|| format!("{} in the log", counted(duplicates, "duplicate"))));
        facts.extend(is_waiting.then(|| "some sends still waiting".to_owned()));
        let is_hidden =
            |(index, lane): (usize, &Lane)| !lane.is_internal && lane.records > 0 && !self.flow.script.shows(cast, index, step);
        let scope = if cast.lanes.iter().enumerate().any(is_hidden) { " for all partitions" } else { "" };
        let mut text = format!("Result{scope}: {}.", facts.join(", "));
        let compares_groups = self.shows(Layer::Group) && cast.readers.iter().filter(|reader| reader.group().is_some()).count() > 1;
        for (index, (reader, totals)) in cast.readers.iter().zip(&history.consumption).enumerate().take(3) {
            if let Some(totals) = self.share_totals(reader) {
                text += &totals;
                continue;
            }
            let (repeated, skipped, revoked) =
                (totals.repeated.total(step), totals.skipped.total(step), self.flow.revoked(index, step));
            let topics = distinct(reader.lanes.iter().filter_map(|lane| cast.lanes.get(*lane)).map(|lane| &lane.topic));
            let topic = match topics.as_slice() {
                [topic] if cast.has_several_topics => format!(" from {topic}"),
                _ => String::new(),
            };
            let count = totals.consumed.total(step) - repeated;
            let mut facts = vec![format!("{} {count}{topic}", if reader.processes { "processed" } else { "read" })];
            facts.extend((repeated > 0).then(|| format!("repeated {repeated}")));
            facts.extend((skipped > 0).then(|| format!("skipped {skipped}")));
            facts.extend((revoked > 0 && compares_groups).then(|| format!("revoked {}", counted(revoked, "partition"))));
            text += &format!(" {} {}.", self.reader_name(index), listed(&facts));
        }
        text
    }
}
