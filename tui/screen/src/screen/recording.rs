//! A recorded run with the indexes needed for fast rendering: names, key events, cluster states and
//! timeline markers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tribunal_core::check::Status;
use tribunal_core::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, LogFact, RaftFact,
    TransactionFact, TransactionalId, WorldFact,
};
use tribunal_core::guide::Guide;
use tribunal_core::ids::{BrokerId, Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Instant;
use tribunal_core::trace::cursor::Cursor;
use tribunal_core::trace::dashboard::Dashboard;
use tribunal_core::trace::explanation::{EventExplanation, explain};
use tribunal_core::trace::find::{self, Kind};
use tribunal_core::trace::fold::{self, Part};
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};
use tribunal_core::trace::view::GroupView;
use tribunal_core::trace::{Names, Trace, View};

use super::flow::FlowCache;
use super::problems::problems;
use super::result::{Fixes, RunResult};
use super::source::RecordingSource as _;
use crate::panes::canvas::width;
use crate::panes::logs::consumers;
use crate::panes::messages::index::MessageIndex;

/// A partition declared in the scenario, which is shown even before it is created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedPartition {
    /// The partition's name, such as `orders-0`.
    pub name: String,
    /// The partition's replicas, with the preferred leader first.
    pub replicas: Vec<BrokerId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckFinding {
    pub name: String,
    /// The status of the check, or `None` if the status depends on events that are still hidden.
    pub status: Option<Status>,
    pub step: Option<Step>,
    /// The partition and offset that the finding refers to.
    pub place: Option<(TopicPartition, Offset)>,
    pub detail: String,
}

impl CheckFinding {
    #[must_use]
    pub fn is_violation(&self) -> bool {
        self.status == Some(Status::Violated)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedPartition {
    /// The partition's ID, or `None` if the run never created the partition.
    pub id: Option<TopicPartition>,
    pub name: String,
    /// The initial replica assignment.
    pub replicas: Vec<BrokerId>,
    /// The maximum space needed to draw the partition's consumers.
    pub readers: ConsumerSpace,
    /// The common prefix of all record keys, up to its last punctuation character. For example,
    /// `bed-1` and `bed-2` have the prefix `bed-`. The prefix is often empty.
    pub key_prefix: String,
}

/// The maximum number of rows and columns needed to draw a partition's consumers at any point in
/// the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConsumerSpace {
    pub rows: usize,
    pub columns: i32,
}

/// The kinds of timeline markers, in increasing priority. If several markers share a column, the
/// marker with the highest priority is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MarkKind {
    /// Retention or compaction deleted records from a non-internal topic.
    Deletion,
    /// A consumer group received a new assignment.
    Rebalance,
    /// A process restarted or resumed, or a fault ended.
    Recovery,
    /// A clock changed.
    Clock,
    Truncation,
    Fault,
    Elected,
    Crash,
    Violation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimelineMark {
    pub at: Instant,
    pub sign: MarkKind,
}

#[derive(Clone, Debug)]
pub struct Recording {
    pub trace: Trace,
    pub names: Names,
    /// The index that provides the state of the cluster at any step.
    pub course: Cursor,
    /// The steps of the run's key events, in order.
    pub beats: Vec<Step>,
    /// The key events as they are initially displayed, with setup and routine events collapsed.
    pub parts: Vec<Part>,
    pub partitions: Vec<RecordedPartition>,
    /// The index of the first partition that a client writes to.
    pub first: usize,
    /// The values of the records that producers sent, indexed by the digest of the key and value.
    pub values: BTreeMap<Digest, Bytes>,
    /// The index that provides Kafka's metrics at any step.
    pub dashboard: Dashboard,
    /// The groups at the end of the run, including every member and partition that they ever had.
    pub groups: Vec<GroupView>,
    /// All transactional IDs in the run, sorted.
    pub transactional_ids: Vec<TransactionalId>,
    pub findings: Vec<CheckFinding>,
    /// The steps at which a record is lost, a check is violated or a client receives an error.
    pub troubles: Vec<Step>,
    /// The outcome of the run from the clients' point of view.
    pub result: RunResult,
    /// The settings that would have prevented the run's violation, if any.
    pub remedies: Fixes,
    pub marks: Vec<TimelineMark>,
    /// An index that stores where each message was delivered or lost, and which messages are
    /// important.
    pub messages: MessageIndex,
    /// The description of the run, which is shown at its first step.
    pub about: String,
    /// The command that opens the run, such as `tribunal watch 06-lost-ack`. The command omits the
    /// options that select a frame.
    pub command: String,
    /// The scenario, which is needed to repeat the run with different faults, or `None` if only the
    /// events are available.
    pub scenario: Option<Arc<Scenario>>,
    /// The run's guide, which may be empty.
    pub guide: Guide,
    /// The time at the right end of the timeline.
    pub end: Instant,
    /// The precomputed explanation of the last event. Building this explanation searches every log
    /// for every acknowledged record, which is too slow to do on a key press.
    pub ending: EventExplanation,
    pub flow: FlowCache,
}

impl Recording {
    /// Builds the indexes for a run. `expected` lists the scenario's partitions, so that they are
    /// shown even if the run never creates them.
    #[must_use]
    pub fn new(trace: Trace, expected: &[ExpectedPartition], findings: Vec<CheckFinding>) -> Self {
        let names = trace.names();
        let cursor = Cursor::from_events(&trace.events);
        let mut key_events = find::key_events(&trace.events);
        // A step that violates a check is always a key event. The steps of other problems, such as
        // lost records, are already key events.
        key_events.extend(
            findings
                .iter()
                .filter(|finding| finding.is_violation())
                .filter_map(|finding| finding.step),
        );
        key_events.sort_unstable();
        key_events.dedup();
        let mut partitions = partitions(&trace, &names, expected);
        let markers = markers(&trace, &names, &findings);
        // Select an internal topic only if no other topic is written to.
        let written = |is_match: fn(&str) -> bool| {
            trace.events.iter().find_map(|event| match &event.fact {
                Fact::Log(LogFact::RecordsAppended { partition, .. })
                    if *partition != TopicPartition::METADATA
                        && is_match(&names.topic(partition.topic)) =>
                {
                    Some(*partition)
                }
                _ => None,
            })
        };
        let written = written(|topic| !is_internal(topic)).or_else(|| written(|_| true));
        let first = partitions
            .iter()
            .position(|recorded| recorded.id.is_some() && recorded.id == written)
            .unwrap_or(0);
        let end = cursor.view_at(&trace.events, trace.last().unwrap_or(Step(0)));
        // Reserve space for all consumers in the run so that the layout stays fixed between steps.
        for view in cursor.checkpoints().iter().chain([&end]) {
            partitions
                .iter_mut()
                .for_each(|recorded| recorded.reserve_consumer_space(view, &names));
        }
        let violations: Vec<Step> = findings
            .iter()
            .filter(|finding| finding.is_violation())
            .filter_map(|finding| finding.step)
            .collect();
        let parts = fold::fold(&trace.events, &names, &violations, fold::LINES);
        let groups = end.groups().cloned().collect();
        let end = trace.events.last().map_or(Instant::ZERO, |event| event.at);
        let ending = explain(&trace.events, &names, &cursor, trace.last().unwrap_or(Step(0)));
        let command = trace.run().map_or_else(
            || "tribunal watch".to_owned(),
            |run| RunReference::new(&run.scenario).command(Verb::Watch).to_string(),
        );
        Self {
            messages: MessageIndex::from_events(&trace.events, &names),
            values: values(&trace),
            transactional_ids: transactional_ids(&trace),
            dashboard: Dashboard::from_events(&trace.events),
            parts,
            groups,
            troubles: problems(&trace.events, &findings),
            result: RunResult::default(),
            remedies: Fixes::default(),
            trace,
            names,
            course: cursor,
            beats: key_events,
            partitions,
            first,
            findings,
            marks: markers,
            about: String::new(),
            command,
            scenario: None,
            guide: Guide::default(),
            end,
            ending,
            flow: FlowCache::default(),
        }
    }

    /// Sets the command that opens the run.
    #[must_use]
    pub fn with_command(self, command: String) -> Self {
        match RunReference::from_command(&CommandLine::decode(&command), Verb::Watch) {
            Some(run) => Self { command, ..self.with_run(run) },
            None => Self { command, ..self },
        }
    }

    #[must_use]
    pub fn scenario_name(&self) -> &str {
        self.trace.run().map_or("no run", |run| run.scenario.as_str())
    }

    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.trace.events
    }

    #[must_use]
    pub fn last(&self) -> Step {
        self.trace.last().unwrap_or(Step(0))
    }

    /// Returns the time at the right end of the timeline.
    #[must_use]
    pub fn end(&self) -> Instant {
        self.end
    }

    /// If a series of link failures or repairs directly follows `step`, returns the last step of
    /// that series. Otherwise, returns `step`. The user sees a fault and its link changes as one
    /// event, so the view at the fault must already include those changes.
    #[must_use]
    pub fn skip_link_changes(&self, step: Step) -> Step {
        skip_link_changes(self.events(), step)
    }

    /// Returns the first key event after a step.
    #[must_use]
    pub fn key_event_after(&self, step: Step) -> Option<Step> {
        self.beats.get(self.beats.partition_point(|key_event| *key_event <= step)).copied()
    }

    /// Returns the last key event before a step.
    #[must_use]
    pub fn key_event_before(&self, step: Step) -> Option<Step> {
        let earlier = self.beats.partition_point(|key_event| *key_event < step).checked_sub(1)?;
        self.beats.get(earlier).copied()
    }

    /// Returns a check that is violated at `step`, or else the first check violated before `step`.
    #[must_use]
    pub fn violation_by(&self, step: Step) -> Option<&CheckFinding> {
        self.violations_at(step).next().or_else(|| {
            self.violated_checks()
                .filter(|(found, _)| *found <= step)
                .min_by_key(|(found, _)| *found)
                .map(|(_, finding)| finding)
        })
    }

    /// Returns the checks that are violated at a step.
    pub fn violations_at(&self, step: Step) -> impl Iterator<Item = &CheckFinding> {
        self.violated_checks().filter(move |(found, _)| *found == step).map(|(_, finding)| finding)
    }

    /// Returns all violated checks with their steps. A check that applies to the whole run is
    /// reported at the last step.
    pub fn violated_checks(&self) -> impl Iterator<Item = (Step, &CheckFinding)> {
        let violated_checks = self.findings.iter().filter(|finding| finding.is_violation());
        violated_checks.map(|finding| (finding.step.unwrap_or(self.last()), finding))
    }
}

impl RecordedPartition {
    /// Grows the space reserved for consumers to fit the consumers in `view`.
    pub(super) fn reserve_consumer_space(&mut self, view: &View, names: &Names) {
        let Some(partition) = self.id.and_then(|id| view.partition(id)) else { return };
        let consumer_rows = consumers::all(partition);
        self.readers.rows = self.readers.rows.max(consumer_rows.len());
        let longest = consumer_rows
            .iter()
            .map(|consumer_row| width(&consumer_row.label_parts(names).join(" ")))
            .max();
        self.readers.columns = self.readers.columns.max(longest.unwrap_or(0));
    }
}

/// Implements [`Recording::skip_link_changes`].
pub(crate) fn skip_link_changes(events: &[Event], step: Step) -> Step {
    let is_link = |event: &&Event| {
        matches!(event.fact, Fact::Fault(FaultFact::LinkCut { .. } | FaultFact::LinkHealed { .. }))
    };
    let later = tribunal_core::event::split_at_step(events, step).1;
    // A quorum leader reports its resignation before its new role.
    if let Some(first @ Event { fact: Fact::Raft(RaftFact::QuorumLeaderResigned { .. }), .. }) =
        later.first()
    {
        let mut own =
            later.iter().take_while(|it| (it.process, it.at) == (first.process, first.at));
        return own
            .find(|it| matches!(it.fact, Fact::Raft(RaftFact::QuorumRoleChanged { .. })))
            .map_or(step, |it| it.step);
    }
    later.iter().skip(1).take_while(is_link).last().map_or(step, |link| link.step)
}

fn partitions(
    trace: &Trace,
    names: &Names,
    expected: &[ExpectedPartition],
) -> Vec<RecordedPartition> {
    let mut created: BTreeMap<TopicPartition, Vec<BrokerId>> = BTreeMap::new();
    for event in &trace.events {
        if let Fact::Controller(ControllerFact::PartitionChanged { partition, now }) = &event.fact
            && *partition != TopicPartition::METADATA
        {
            created.entry(*partition).or_insert_with(|| now.replicas.clone());
        }
    }
    let mut recorded: Vec<RecordedPartition> = created
        .into_iter()
        .map(|(id, replicas)| RecordedPartition {
            id: Some(id),
            name: names.partition(id),
            replicas,
            readers: ConsumerSpace::default(),
            key_prefix: String::new(),
        })
        .collect();
    let mut prefixes = key_prefixes(trace);
    for existing in &mut recorded {
        existing.key_prefix = existing.id.and_then(|id| prefixes.remove(&id)).unwrap_or_default();
    }
    for missing in expected {
        if !recorded.iter().any(|existing| existing.name == missing.name) {
            recorded.push(RecordedPartition {
                id: None,
                name: missing.name.clone(),
                replicas: missing.replicas.clone(),
                readers: ConsumerSpace::default(),
                key_prefix: String::new(),
            });
        }
    }
    // Internal topics come last.
    recorded.stable_sort_by_key(|recorded| is_internal(&recorded.name));
    recorded
}

/// Builds [`Recording::values`].
fn values(trace: &Trace) -> BTreeMap<Digest, Bytes> {
    let sent = trace.events.iter().filter_map(|event| match &event.fact {
        Fact::Client(ClientFact::SendInvoked { record, .. }) => {
            Some((record.digest, record.value.clone()?))
        }
        _ => None,
    });
    sent.collect()
}

/// Builds [`Recording::transactional_ids`].
fn transactional_ids(trace: &Trace) -> Vec<TransactionalId> {
    let changed = trace.events.iter().filter_map(|event| match &event.fact {
        Fact::Transaction(TransactionFact::TransactionChanged { id, .. }) => Some(id),
        _ => None,
    });
    changed.collect::<BTreeSet<_>>().into_iter().cloned().collect()
}

/// Computes [`RecordedPartition::key_prefix`] for each partition.
fn key_prefixes(trace: &Trace) -> BTreeMap<TopicPartition, String> {
    let mut common: BTreeMap<TopicPartition, &[u8]> = BTreeMap::new();
    // Skip transaction markers, because their keys are numbers defined by Kafka.
    let markers = trace.events.iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::TransactionEnded { partition, marker, .. }) => {
            Some((*partition, *marker))
        }
        _ => None,
    });
    let markers: BTreeSet<(TopicPartition, Offset)> = markers.collect();
    for event in &trace.events {
        let Fact::Log(LogFact::RecordsAppended { partition, batch }) = &event.fact else {
            continue;
        };
        if markers.contains(&(*partition, batch.base)) {
            continue;
        }
        for key in batch.records.iter().filter_map(|record| record.key.as_deref()) {
            let existing = common.entry(*partition).or_insert(key);
            let common_len = existing.iter().zip(key).take_while(|(a, b)| a == b).count();
            *existing = existing.get(..common_len).unwrap_or_default();
        }
    }
    let prefixes = common.into_iter().map(|(partition, prefix)| {
        let prefix = String::from_utf8_lossy(prefix);
        let end =
            prefix.rfind(|ch: char| ch.is_ascii_punctuation() || ch == ' ').map_or(0, |at| at + 1);
        (partition, prefix.get(..end).unwrap_or_default().to_owned())
    });
    prefixes.collect()
}

/// Returns whether a topic or partition name is internal.
fn is_internal(name: &str) -> bool {
    name.starts_with("__")
}

fn markers(trace: &Trace, names: &Names, findings: &[CheckFinding]) -> Vec<TimelineMark> {
    let mut markers: Vec<TimelineMark> = Vec::new();
    for event in &trace.events {
        let marker_kind = match &event.fact {
            Fact::World(
                WorldFact::ProcessCrashed { .. }
                | WorldFact::ProcessHalted { .. }
                | WorldFact::AssertionFailed { .. },
            ) => MarkKind::Crash,
            Fact::World(WorldFact::ProcessStarted { incarnation }) if incarnation.0 > 1 => {
                MarkKind::Recovery
            }
            Fact::World(WorldFact::ProcessResumed {})
            | Fact::Fault(FaultFact::FaultHealed { .. }) => MarkKind::Recovery,
            Fact::World(WorldFact::ClockJumped { .. }) => MarkKind::Clock,
            Fact::World(WorldFact::ClockSet { offset_us, drift_ppm })
                if *offset_us != 0 || *drift_ppm != 0 =>
            {
                MarkKind::Clock
            }
            Fact::Fault(FaultFact::FaultStruck { .. })
            | Fact::World(WorldFact::ProcessPaused {}) => MarkKind::Fault,
            Fact::Controller(ControllerFact::LeaderElected { leader: Some(_), .. }) => {
                MarkKind::Elected
            }
            Fact::Group(GroupFact::AssignmentDecided { .. }) => MarkKind::Rebalance,
            Fact::Log(LogFact::SegmentDeleted { segment })
                if !is_internal(&names.partition(segment.partition)) =>
            {
                MarkKind::Deletion
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned })
                if !is_internal(&names.partition(cleaned.partition)) =>
            {
                MarkKind::Deletion
            }
            _ if Kind::Truncation.matches(event) => MarkKind::Truncation,
            _ => continue,
        };
        markers.push(TimelineMark { at: event.at, sign: marker_kind });
    }
    let violated = findings
        .iter()
        .filter(|finding| finding.is_violation())
        .filter_map(|finding| trace.event(finding.step?));
    markers.extend(violated.map(|event| TimelineMark { at: event.at, sign: MarkKind::Violation }));
    markers.stable_sort_by_key(|marker| marker.at);
    markers
}

#[must_use]
pub fn broker_name(names: &Names, broker: BrokerId) -> String {
    names.process(ProcessId::Broker(broker)).into_owned()
}
