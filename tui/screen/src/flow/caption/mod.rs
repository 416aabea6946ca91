//! Describes each step of the Flow view in a sentence or two. Every statement is computed from the
//! run.
//!
//! A kind of step without a dedicated sentence uses the base sentence of its first event.

mod cluster;
mod followed;
mod groups;
mod records;
mod shares;

use std::cell::RefCell;
use tribunal_core::event::keys::one_line;
use tribunal_core::event::{Event, Fact, ReplicaFact, counted, event_at};
use tribunal_core::ids::{Digest, ProcessId, Step, TopicPartition};
use tribunal_core::internal::describe_failure;
use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::SortedSet;
use tribunal_core::trace::View;
use tribunal_core::trace::narration::capitalized;
use tribunal_core::trace::narration::join_names;

use super::participants::{PartitionRow, format_truncated};
use super::phrases::inflect;
use super::subject::{Caption, Subject, include, place};
use super::{Flow, FlowStep, FlowViolation, StepKind};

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
    step_events: Vec<&'a Event>,
    /// Everything that the caption has named so far.
    subject: RefCell<Subject>,
}

pub(super) fn caption(flow: &Flow, events: &[Event], view: &View, index: usize) -> Caption {
    let Some(step) = flow.steps.get(index) else { return Caption::default() };
    let mut step_events = Vec::from_iter(
        step.events.iter().take(EVENTS_MAX).filter_map(|step| event_at(events, *step)),
    );
    // If the same happens in several partitions, the caption describes the pinned one.
    let is_pinned = |event: &&Event| place(event).map(|(id, _)| id) == flow.pinned_partition();
    if flow.pinned_partition().is_some() && step_events.iter().any(is_pinned) {
        step_events.retain(|event| is_pinned(event) || place(event).is_none());
    }
    let narrator =
        CaptionWriter { flow, events, view, step, step_events, subject: RefCell::default() };
    let text = narrator.given_caption();
    let text = text.unwrap_or_else(|| narrator.with_violation(action(&narrator, index)));
    Caption { text: one_line(text).into_owned(), subject: narrator.into_subject() }
}

fn action(narrator: &CaptionWriter<'_>, index: usize) -> String {
    let CaptionWriter { flow, step, .. } = *narrator;
    let text = match step.kind {
        StepKind::Opening => Some(narrator.intro()),
        StepKind::Result => {
            let problem = flow
                .walkthrough
                .as_ref()
                .filter(|it| it.record.is_none())
                .map(|it| format!("{}. ", it.symptom));
            Some(problem.unwrap_or_default() + &narrator.result())
        }
        StepKind::Summary => Some(narrator.summary(
            index.checked_sub(1).and_then(|before| flow.steps.get(before)).unwrap_or(step),
        )),
        StepKind::Violation => match flow.violations.get(&step.step) {
            Some(violation) => Some(narrator.violation(violation)),
            None => narrator.takeover_caption(),
        },
        _ => narrator
            .share_group_caption()
            .or_else(|| narrator.record_caption())
            .or_else(|| narrator.cluster_caption())
            .or_else(|| narrator.group_caption()),
    };
    text.unwrap_or_else(|| narrator.default_caption())
}

/// Groups values by key, keeping the keys in the order in which they first appear.
fn group_by_key<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(existing, _)| *existing == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

fn distinct<T: PartialEq>(values: impl IntoIterator<Item = T>) -> Vec<T> {
    group_by_key(values.into_iter().map(|value| (value, ())))
        .into_iter()
        .map(|(value, _)| value)
        .collect()
}

/// Joins up to three sentences, and counts the others.
fn join_sentences(all: Vec<String>) -> String {
    match all.len() {
        ..=3 => all.join(" "),
        count => format!(
            "{} The same happens {} more times.",
            all.into_iter().take(2).collect::<Vec<_>>().join(" "),
            count - 2
        ),
    }
}

impl CaptionWriter<'_> {
    /// Completes the subject with the author's references, the step's events and the incident.
    fn into_subject(self) -> Subject {
        let Self { flow, view, step, .. } = self;
        if let [
            Event {
                fact: Fact::Group(tribunal_core::event::GroupFact::OffsetCommitted { member, .. }),
                ..
            },
        ] = self.step_events.as_slice()
        {
            self.member(member);
        }
        let (mut subject, lesson) = (self.subject.into_inner(), &flow.script.lesson);
        let authored = step
            .stop
            .and_then(|stop| lesson.stops.get(stop))
            .or((step.kind == StepKind::Opening).then_some(&lesson.flow));
        subject.add_references(flow, view, authored.map_or(&[], |it| &it.references));
        for (id, events) in
            group_by_key(self.step_events.iter().map(|it| (place(it).map(|(id, _)| id), *it)))
        {
            let is_named = subject.partitions.is_empty()
                || id.is_none_or(|id| subject.partitions.contains(&id));
            if is_named && authored.is_none_or(|it| it.references.is_empty()) {
                events
                    .first()
                    .into_iter()
                    .chain(events.last())
                    .for_each(|it| subject.add_event(flow, it));
            }
        }
        include(
            &mut subject.processes,
            self.step_events.first().filter(|_| authored.is_none()).map(|it| it.process),
        );
        let is_conclusion = step.kind == StepKind::Result
            || step.events.iter().any(|it| flow.violations.contains_key(it));
        if let Some(incident) = flow.walkthrough.as_ref().filter(|_| is_conclusion && step.matters)
        {
            incident.partition.into_iter().for_each(|id| subject.add_place(id, incident.offset));
            if step.kind == StepKind::Result {
                subject.groups.clear();
            }
            // The introduction shows this figure too.
            subject.add_references(flow, view, &lesson.flow.references);
            include(
                &mut subject.groups,
                flow.participants.subscribers.iter().position(|it| it.name == incident.affected),
            );
            include(
                &mut subject.processes,
                flow.names.processes().find(|it| it.1 == incident.affected).map(|it| it.0),
            );
        }
        subject
    }

    /// Returns the author's caption, or that of the followed record.
    fn given_caption(&self) -> Option<String> {
        let authored = self.step.stop.and_then(|stop| self.flow.script.texts.get(stop));
        authored.cloned().or_else(|| self.followed_caption())
    }

    /// Adds a remark to the caption of a step whose events violate one of the user's own checks.
    fn with_violation(&self, action: String) -> String {
        let violation = self.step.events.iter().find_map(|event| self.flow.violations.get(event));
        match violation.filter(|own| tribunal_core::check::check_info(&own.check).is_none()) {
            Some(own) if self.step.kind != StepKind::Violation => {
                format!("{} {action}", self.violation(own))
            }
            _ => action,
        }
    }

    /// Describes a violation, and adds its record to the subject. Only the name of a user's own check
    /// means something to that user.
    fn violation(&self, FlowViolation { check, detail, place }: &FlowViolation) -> String {
        if let Some((partition, offset)) = *place {
            self.subject.borrow_mut().add_place(partition, [offset]);
        }
        let is_own = tribunal_core::check::check_info(check).is_none()
            && tribunal_core::internal::Guarantee::from_name(check).is_none();
        match is_own {
            true => format!("This violates \"{check}\": {detail}."),
            false => format!("{}: {detail}.", capitalized(&describe_failure(check))),
        }
    }

    /// Describes a broker that learns of its election, which a diagnosis cites for the end of its log.
    fn takeover_caption(&self) -> Option<String> {
        let event = self.step_events.first()?;
        let Fact::Replica(ReplicaFact::BecameLeader { partition, end, .. }) = event.fact else {
            return None;
        };
        self.subject.borrow_mut().add_place(partition, []);
        let log = match end.0 {
            0 => "is empty".to_owned(),
            end => format!("ends after offset {}", end - 1),
        };
        Some(format!("{} takes over as the leader. Its log {log}.", self.name(event.process)))
    }

    fn name(&self, process: ProcessId) -> String {
        include(&mut self.subject.borrow_mut().processes, [process]);
        self.flow.names.process(process).into_owned()
    }

    /// Returns whether a partition is the pinned one, or none is pinned.
    fn is_pinned(&self, id: TopicPartition) -> bool {
        self.flow.pinned_partition().is_none_or(|pinned| pinned == id)
    }

    /// Returns whether the lesson has chosen a figure.
    fn shows(&self, figure: FigureKind) -> bool {
        self.flow.script.figure(self.step.step) == Some(figure)
    }

    fn names(&self, processes: impl IntoIterator<Item = ProcessId>, noun: &str) -> (String, usize) {
        let all = SortedSet::from_iter(processes);
        if all.len() > 4 {
            return (counted(all.len(), noun), all.len());
        }
        let names: Vec<String> = all.into_iter().map(|process| self.name(process)).collect();
        (join_names(&names), names.len())
    }

    /// Names partitions as the diagram does, such as `partitions 0 and 2` or
    /// `partition 1 of invoices`.
    fn partitions(&self, partitions: impl IntoIterator<Item = TopicPartition>) -> String {
        let mut all = distinct(partitions);
        all.sort_unstable();
        match all.as_slice() {
            [first, ..] if all.len() <= 4 && all.iter().all(|other| other.topic == first.topic) => {
                include(
                    &mut self.subject.borrow_mut().partitions,
                    all.iter().copied().filter(|it| *it != TopicPartition::METADATA),
                );
                let indexes: Vec<String> = all.iter().map(|it| it.partition.to_string()).collect();
                let topic = if self.flow.participants.has_several_topics {
                    format!(" of {}", self.flow.names.topic(first.topic))
                } else {
                    String::new()
                };
                format!(
                    "{} {}{topic}",
                    inflect(all.len(), "partition", "partitions"),
                    join_names(&indexes)
                )
            }
            _ => counted(all.len(), "partition"),
        }
    }

    /// Names up to three records by their keys, and counts a larger number. The value is added if
    /// the key alone is ambiguous.
    fn records(&self, digests: &[Digest]) -> String {
        for digest in digests.iter().take(if digests.len() <= 3 { 3 } else { 1 }) {
            self.subject.borrow_mut().add_record(self.flow, self.view, *digest);
        }
        if let Some(names) =
            (1..=3).contains(&digests.len()).then(|| self.flow.name_records(digests)).flatten()
        {
            return names;
        }
        let name = |digest: &Digest| {
            let record = &self.flow.history.sent.get(digest)?.record;
            let key = record.key.as_ref().filter(|_| self.flow.is_low_traffic)?;
            let is_ambiguous = self.flow.history.keys.get(key).is_some_and(|key| key.values > 1)
                || self.shows(FigureKind::Compaction);
            Some(match &record.value {
                None => format!("a tombstone for \"{}\"", format_truncated(key, QUOTED_MAX)),
                Some(value) if is_ambiguous && value.len() <= QUOTED_MAX => {
                    format!(
                        "\"{}\" ({})",
                        format_truncated(key, QUOTED_MAX),
                        format_truncated(value, QUOTED_MAX)
                    )
                }
                Some(_) => format!("\"{}\"", format_truncated(key, QUOTED_MAX)),
            })
        };
        match digests.iter().take(4).map(name).collect::<Option<Vec<_>>>() {
            Some(names) if names.len() <= 3 => join_names(&names),
            _ if digests.len() == 1 => "a record".to_owned(),
            _ => counted(digests.len(), "record"),
        }
    }

    /// Returns the base sentences of the step's events.
    fn default_caption(&self) -> String {
        let sentence = |event: &&Event| {
            let text = event.text(&self.flow.names, self.events).words;
            self.subject.borrow_mut().add_event(self.flow, event);
            match event.process {
                ProcessId::World => {
                    format!("{}.", capitalized(&text))
                }
                ProcessId::Controller(_) if matches!(event.fact, Fact::Controller(_)) => {
                    format!("The controller {text}.")
                }
                process => format!("{} {text}.", self.name(process)),
            }
        };
        distinct(self.step_events.iter().take(8).map(sentence))
            .into_iter()
            .take(2)
            .collect::<Vec<_>>()
            .join(" ")
    }

    fn intro(&self) -> String {
        let (flow, participants) = (self.flow, &self.flow.participants);

        // The description of a small example is the clause of its finding.
        let is_described =
            flow.is_directed || (!flow.is_random() && flow.description.ends_with('.'));
        if let Some(walkthrough) = flow.walkthrough.as_ref().filter(|_| !is_described) {
            return format!("{}. The next steps show how that happens.", walkthrough.symptom);
        }
        match (participants.producers.is_empty(), participants.subscribers.is_empty()) {
            _ if !flow.description.is_empty() => flow.description.clone(),
            _ if flow.is_empty() => {
                "The cluster has started. No topic is created in this run.".to_owned()
            }
            (true, _) => {
                "The cluster has started. No producer writes a record in this run.".to_owned()
            }
            (false, true) => {
                "The cluster has started. No consumer reads the records in this run.".to_owned()
            }
            (false, false) => {
                "The cluster has started, and the producers are about to write.".to_owned()
            }
        }
    }

    /// Describes the traffic since the previous step. The text is empty if it would only count writes.
    fn summary(&self, previous: &FlowStep) -> String {
        let (history, (from, to)) = (&self.flow.history, (previous.step, self.step.step));
        let written: u64 =
            history.written.values().map(|total| total.total(to) - total.total(from)).sum();
        let time = super::phrases::format_duration(self.step.at.since(previous.at));
        let mut text = match written {
            0 => format!("In the last {time}, no record was written."),
            _ => {
                format!(
                    "In the last {time}, {} {} written.",
                    counted(written, "record"),
                    if written == 1 { "was" } else { "were" }
                )
            }
        };
        let writes = text.len();
        text.extend(self.deletions());
        for (index, (subscriber, totals)) in
            self.flow.participants.subscribers.iter().zip(&history.consumption).enumerate().take(3)
        {
            let consumed = totals.consumed.total(to) - totals.consumed.total(from);
            let lag = history.total_lag(&self.flow.participants, self.view, index, to);
            if let Some(group) = history.share_group(subscriber) {
                let accepted = group.accepted.total(to) - group.accepted.total(from);
                text += &format!(
                    " Share group {} accepted {accepted}, and its lag is {lag}.",
                    subscriber.name
                );
            } else if consumed > 0 || (lag > 0 && totals.consumed.total(to) > 0) {
                let is_explained = subscriber.group().is_some()
                    && self.flow.participants.subscribers.len() == 1
                    && !history.new_commits.is_empty();
                let from = if is_explained { " from the committed offset" } else { "" };
                text += &format!(
                    " {} consumed {consumed}, and its lag{from} is {lag}.",
                    self.subscriber_name(index)
                );
            }
        }
        let waits = self.flow.participants.producers.iter().filter_map(|producer| {
            let since = history.send_state.get(&producer.process)?.at(to)?.pending_since?;
            Some((self.view.at().since(since), &producer.name))
                .filter(|(waited, _)| *waited >= super::history::SLOW_ACK)
        });
        if let Some((waited, name)) = waits.max() {
            text += &format!(
                " {name} has waited {} for an acknowledgment.",
                super::phrases::format_duration(waited)
            );
        } else if !self.flow.regions.is_empty() || (history.has_slow_disks && text.len() == writes)
        {
            let latency = |producer: &super::participants::FlowProducer| {
                let send_state = history.send_state.get(&producer.process)?;
                let now = send_state.at(to).filter(|now| {
                    send_state.at(from).is_none_or(|before| before.acknowledged < now.acknowledged)
                })?;
                Some(format!(
                    "{} for {}",
                    super::phrases::format_duration(now.latency),
                    producer.name
                ))
            };
            let latencies: Vec<String> =
                self.flow.participants.producers.iter().filter_map(latency).take(3).collect();
            if !latencies.is_empty() {
                text += &format!(" An acknowledgment takes {}.", join_names(&latencies));
            }
        }
        if text.len() == writes {
            text.extend(self.skew());
        }
        if text.len() == writes && !self.flow.is_live {
            text.clear();
        }
        text
    }

    /// Names a partition that has far more than its share of many records.
    fn skew(&self) -> Option<String> {
        let rows = self.flow.participants.partition_rows.iter().filter(|it| !it.is_internal);
        let ends = Vec::from_iter(
            rows.filter_map(|row| Some(self.view.partition(row.id)?.leader()?.end.0)),
        );
        let (total, most) = (ends.iter().sum::<u64>(), ends.iter().max()?);
        (self.flow.history.written.len() == 1 && ends.len() > 2 && total >= 100 && 2 * most > total)
            .then(|| format!(" The fullest partition has {most} of all {total} records."))
    }

    /// Says what retention has done, if the run is about that.
    fn deletions(&self) -> Option<String> {
        let figure = self.flow.script.main_figure().or(self.flow.theme.map(|it| it.0));
        figure.filter(|it| *it == FigureKind::Retention)?;
        let rows = self.flow.participants.partition_rows.iter().filter(|it| !it.is_internal);
        let starts = rows.filter_map(|row| Some(self.view.partition(row.id)?.leader()?.start.0));
        Some(match starts.sum::<u64>() {
            0 => " Retention has deleted nothing so far.".to_owned(),
            deleted => format!(" Retention has deleted {} so far.", counted(deleted, "record")),
        })
    }

    /// Returns `Group packers` or `c1`, for the start of a sentence.
    fn subscriber_name(&self, index: usize) -> String {
        include(&mut self.subject.borrow_mut().groups, [index]);
        let subscriber = self.flow.participants.subscribers.get(index);
        subscriber
            .map(|subscriber| {
                format!(
                    "{}{}",
                    if subscriber.group().is_some() { "Group " } else { "" },
                    subscriber.name
                )
            })
            .unwrap_or_default()
    }

    fn result(&self) -> String {
        let (history, participants, step) =
            (&self.flow.history, &self.flow.participants, self.step.step);
        let send_state =
            || history.send_state.values().filter_map(|send_state| send_state.at(step));
        let (acknowledged, failed): (u64, u64) =
            (send_state().map(|it| it.acknowledged).sum(), send_state().map(|it| it.failed).sum());
        let is_waiting = send_state().any(|it| it.pending_since.is_some());
        // The end of the run can reveal a loss after this step, so all losses count.
        let lost = history.index.logs.losses().filter(|loss| loss.until.is_none()).count();
        let duplicates = history.index.logs.duplicates(Step(u32::MAX)).count();
        let mut clauses = vec![match (acknowledged, lost) {
            (0, _) => "no record was acknowledged".to_owned(),
            (_, 0) => format!("{} acknowledged", counted(acknowledged, "record")),
            (_, lost) => {
                format!("{} acknowledged, {lost} of them lost", counted(acknowledged, "record"))
            }
        }];
        clauses.extend((failed > 0).then(|| format!("{} failed", counted(failed, "send"))));
        clauses.extend(
            (duplicates > 0).then(|| format!("{} in the log", counted(duplicates, "duplicate"))),
        );
        clauses.extend(is_waiting.then(|| "some sends still waiting".to_owned()));
        let is_hidden = |(index, partition_row): (usize, &PartitionRow)| {
            !partition_row.is_internal
                && partition_row.records > 0
                && !self.flow.script.is_visible(participants, index, step)
        };
        let scope = if participants.partition_rows.iter().enumerate().any(is_hidden) {
            " for all partitions"
        } else {
            ""
        };
        let mut text = format!("Result{scope}: {}.", clauses.join(", "));
        let compares_groups = self.shows(FigureKind::Ownership)
            && participants
                .subscribers
                .iter()
                .filter(|subscriber| subscriber.group().is_some())
                .count()
                > 1;
        for (index, (subscriber, totals)) in
            participants.subscribers.iter().zip(&history.consumption).enumerate().take(3)
        {
            if let Some(totals) = self.share_totals(subscriber) {
                text += &totals;
                continue;
            }
            let (repeated, skipped, revoked) = (
                totals.repeated.total(step),
                totals.skipped.total(step),
                self.flow.revoked(index, step),
            );
            let topics = distinct(
                subscriber
                    .partition_rows
                    .iter()
                    .filter_map(|partition_row| participants.partition_rows.get(*partition_row))
                    .map(|partition_row| &partition_row.topic),
            );
            let topic = match topics.as_slice() {
                [topic] if participants.has_several_topics => format!(" from {topic}"),
                _ => String::new(),
            };
            let count = totals.consumed.total(step) - repeated;
            let mut clauses = vec![format!(
                "{} {count}{topic}",
                if subscriber.reports_processing { "processed" } else { "read" }
            )];
            clauses.extend((repeated > 0).then(|| format!("repeated {repeated}")));
            clauses.extend((skipped > 0).then(|| format!("skipped {skipped}")));
            let compacted = totals.compacted.total(step);
            clauses.extend((compacted > 0).then(|| format!("missed {compacted} to compaction")));
            clauses.extend(
                (revoked > 0 && compares_groups)
                    .then(|| format!("revoked {}", counted(revoked, "partition"))),
            );
            text += &format!(" {} {}.", self.subscriber_name(index), join_names(&clauses));
        }
        text
    }
}
