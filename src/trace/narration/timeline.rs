//! The short timeline that `tribunal run` prints: the few events that explain a run, in plain
//! sentences.
//!
//! If the run lost a record, the timeline follows that record and shows the faults that preceded
//! the loss. Otherwise the timeline shows faults, elections, truncations and violations, and
//! summarizes the events between them.

use tribunal_model::event::keys::escaped;
use tribunal_model::event::{
    ApiKey, ClientFact, DiskFault, Event, EventText, Fact, FaultAction, FaultFact, FaultIndex,
    GroupFact, GroupState, LogFact, Names, NetworkFact, ReplicaFact, Symbol, TruncationReason,
    WorldFact, event_at, is_internal,
};
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

use crate::fold::{self, Part};
use crate::view::{PartitionView, View};
use tribunal_model::internal::abbreviated;

/// The target number of lines for the timeline of a run in which no record was lost.
const LINES: usize = 14;
/// The maximum number of faults, elections and truncations that are always shown. A chaos scenario
/// has hundreds of these events.
const KEY_EVENTS_MAX: usize = 10;
/// The maximum number of faults in the timeline of a lost record.
const FAULTS_MAX: usize = 6;
/// The maximum number of distinct write errors that are always shown.
const ERRORS_MAX: usize = 3;

/// One line of a timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimelineLine {
    pub at: Instant,
    /// The subject of the sentence: a process, `network` or `fault`. For a summary line, this field
    /// is empty.
    pub subject: String,
    pub text: String,
    /// The kind of event, or `None` for a summary of several events.
    pub mark: Option<Symbol>,
    /// The step that the line describes, or `None` for a summary.
    pub step: Option<Step>,
}

/// Inserts a line that summarizes omitted events, before the other lines of the same time.
fn insert_summary(lines: &mut Vec<TimelineLine>, at: Instant, text: String) {
    lines.insert(
        lines.partition_point(|line| line.at < at),
        TimelineLine { at, subject: String::new(), text, mark: None, step: None },
    );
}

/// The record that a timeline follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowedRecord {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub digest: Digest,
    /// The key steps in the record's history, in order. At these steps, the record is sent,
    /// acknowledged, found to be missing on a new leader, and removed from a replica.
    pub steps: Vec<Step>,
}

/// Returns the timeline of a whole run. The steps in `violations` are always shown.
#[must_use]
#[doc(hidden)]
pub fn for_run(events: &[Event], names: &Names, violations: &[Step]) -> Vec<TimelineLine> {
    let (mut builder, parts) =
        (TimelineBuilder::new(events, names, None), parts_for_run(events, names, violations));
    let mut lines = builder.lines(&parts);
    count_rebalances(events, &mut lines);
    lines
}

/// Adds one line for the groups that rebalanced again after they had formed.
fn count_rebalances(events: &[Event], lines: &mut Vec<TimelineLine>) {
    let (mut groups, mut last) = (SortedMap::new(), None);
    for event in events {
        if let Fact::Group(GroupFact::GroupStateChanged {
            group,
            state: GroupState::Stable,
            epoch,
            ..
        }) = &event.fact
        {
            let (count, latest_epoch) = groups.entry(group).or_insert((1_usize, *epoch));
            // A group can become stable again without a rebalance, for example when it changes its
            // protocol.
            if latest_epoch != epoch {
                (*count, *latest_epoch, last) = (*count + 1, *epoch, Some(event.at));
            }
        }
    }
    let Some(at) = last else { return };
    let repeated = groups.iter().filter(|(_, (count, _))| *count > 1);
    let counts = repeated.map(|(group, (count, _))| {
        format!("{count} rebalances of group {}", escaped(group.to_string().as_bytes()))
    });
    insert_summary(lines, at, format!("{} in the whole run", abbreviated(counts.collect())));
}

/// Selects the events and the summaries for [`for_run`].
pub(crate) fn parts_for_run(events: &[Event], names: &Names, violations: &[Step]) -> Vec<Part> {
    let first_activity = fold::first_activity(events).unwrap_or_default();
    let is_user_partition =
        |partition: &TopicPartition| !is_internal(&names.topic(partition.topic));
    let is_key_event = |event: &&Event| match &event.fact {
        Fact::Fault(FaultFact::FaultStruck { .. }) => true,
        Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) => {
            *epoch > LeaderEpoch(0) && is_user_partition(partition) && event.step > first_activity
        }
        Fact::Log(LogFact::LogTruncated { partition, .. }) => is_user_partition(partition),
        _ => false,
    };
    let mut pinned: Vec<Step> = events
        .iter()
        .filter(is_key_event)
        .map(|event| representative_event(events, event).step)
        .collect();
    if pinned.len() > KEY_EVENTS_MAX {
        pinned.drain(KEY_EVENTS_MAX / 2..pinned.len() - KEY_EVENTS_MAX / 2);
    }
    pinned.extend(violations);
    pinned.extend(first_write_errors(events));
    pinned.extend(silent_causes(events));
    pinned.extend(long_waits(events));
    let mut parts = fold::fold(events, names, &pinned, LINES);
    if parts.len() > 2 * LINES {
        // The timeline would still be too long, so show only the events that must always appear.
        parts =
            pinned.iter().copied().collect::<SortedSet<_>>().into_iter().map(Part::Shown).collect();
    }
    parts
}

/// For each error code, returns the first step at which a write was rejected or a send failed with
/// that error. Write errors explain most outages that cause no data loss.
fn first_write_errors(events: &[Event]) -> impl Iterator<Item = Step> {
    let mut seen = SortedSet::new();
    let is_first = move |event: &&Event| match &event.fact {
        Fact::Replica(ReplicaFact::RequestRefused { api: ApiKey::Produce, code, .. })
        | Fact::Client(
            ClientFact::SendFailed { code, .. } | ClientFact::SendUnknown { code, .. },
        ) => seen.insert(*code),
        _ => false,
    };
    events.iter().filter(is_first).map(|event| event.step).take(ERRORS_MAX)
}

/// Returns the first events that explain an outage but appear in no error response.
fn silent_causes(events: &[Event]) -> impl Iterator<Item = Step> {
    let is_cause = |event: &&Event| {
        matches!(
            event.fact,
            Fact::Network(
                NetworkFact::ClientThrottled { is_repeated: false, .. }
                    | NetworkFact::ConnectionForgotten { .. }
            ) | Fact::Group(GroupFact::OffsetExpired { .. })
                | Fact::World(
                    WorldFact::ReleaseInstalled { .. }
                        | WorldFact::DiskFaulted { fault: DiskFault::Full, .. }
                )
        )
    };
    events.iter().filter(is_cause).map(|event| event.step).take(ERRORS_MAX)
}

/// Returns the skips of idle time that each cover at least a tenth of the run, and the deletions or
/// expiries that end them.
fn long_waits(events: &[Event]) -> Vec<Step> {
    let shortest = events.last().map_or(0, |last| last.at.0 / 10);
    let (mut steps, mut skip_end) = (Vec::new(), None);
    for event in events {
        match event.fact {
            Fact::World(WorldFact::IdleTimeSkipped { length_us })
                if length_us >= shortest && event.is_key_event() =>
            {
                steps.push(event.step);
                skip_end = Some(event.at);
            }
            Fact::Log(LogFact::SegmentDeleted { .. } | LogFact::ProducersForgotten { .. })
                if skip_end.take() == Some(event.at) =>
            {
                steps.push(event.step);
            }
            _ => {}
        }
    }
    steps
}

/// Returns one line for each of the given steps. All steps of one network partition produce one line
/// for its start and at most one for its end.
#[must_use]
#[doc(hidden)]
pub fn for_steps(
    events: &[Event],
    names: &Names,
    steps: &[Step],
    record: Option<&FollowedRecord>,
) -> Vec<TimelineLine> {
    let mut builder = TimelineBuilder::new(events, names, record);
    let mut shown = SortedSet::new();
    for event in steps.iter().filter_map(|step| event_at(events, *step)) {
        let step_in = |faults: &SortedMap<FaultIndex, &Event>, fault: FaultIndex| {
            faults.get(&fault).map(|event| event.step)
        };
        match event.fact {
            Fact::Fault(FaultFact::LinkCut { fault, .. } | FaultFact::FaultDrawn { fault, .. }) => {
                shown.extend(step_in(&builder.starts, fault));
            }
            Fact::Fault(FaultFact::LinkHealed { fault, .. }) => {
                shown.extend(step_in(&builder.starts, fault));
                // A flapping link is also restored while its fault continues.
                shown.extend(step_in(&builder.ends, fault).filter(|end| *end < event.step));
            }
            _ => _ = shown.insert(event.step),
        }
    }
    builder.lines(&shown.into_iter().map(Part::Shown).collect::<Vec<_>>())
}

/// Returns the timeline of one lost record.
#[must_use]
#[doc(hidden)]
pub fn for_record(events: &[Event], names: &Names, record: &FollowedRecord) -> Vec<TimelineLine> {
    let last = record.steps.last().copied().unwrap_or_default();
    let earlier = || events.iter().take_while(|event| event.step <= last);
    let faults =
        earlier().filter(|event| matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. })));
    let faults: Vec<Step> = faults.map(|event| representative_event(events, event).step).collect();
    let mut steps: SortedSet<Step> =
        faults.iter().rev().take(FAULTS_MAX).chain(&record.steps).copied().collect();
    // If the timeline shows a process crashing, it must also show the restart before any later
    // action of that process.
    let mut stopped = SortedSet::new();
    for event in earlier() {
        match &event.fact {
            Fact::World(fact) if fact.is_end_of_process() && steps.contains(&event.step) => {
                stopped.insert(event.process);
            }
            Fact::World(WorldFact::ProcessStarted { .. }) if stopped.remove(&event.process) => {
                steps.insert(event.step);
            }
            _ => {}
        }
    }
    for_steps(events, names, &steps.into_iter().collect::<Vec<_>>(), Some(record))
}

/// Returns the events that are caused directly by the start or end of a fault and occur at the same
/// instant.
fn effects<'e>(events: &'e [Event], fault: &'e Event) -> impl Iterator<Item = &'e Event> {
    let later =
        events.get(events.partition_point(|event| event.step <= fault.step)..).unwrap_or_default();
    later
        .iter()
        .take_while(move |event| event.at == fault.at)
        .filter(move |event| event.trail.cause == fault.step)
}

/// Returns the event that best represents a fault. For example, "b3 crashes" is clearer than the
/// event that reports the start of the crash fault.
pub(crate) fn representative_event<'e>(events: &'e [Event], event: &'e Event) -> &'e Event {
    if !matches!(
        event.fact,
        Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultHealed { .. })
    ) {
        return event;
    }
    let is_visible = |effect: &&Event| match &effect.fact {
        Fact::World(WorldFact::DiskLost { .. } | WorldFact::DiskReplaced { .. }) => false,
        Fact::World(_) => true,
        _ => false,
    };
    let mut visible = effects(events, event).filter(is_visible);
    match (visible.next(), visible.next()) {
        (Some(only), None) => only,
        _ => event,
    }
}

struct TimelineBuilder<'a> {
    events: &'a [Event],
    names: &'a Names,
    record: Option<&'a FollowedRecord>,
    /// The event that starts each fault.
    starts: SortedMap<FaultIndex, &'a Event>,
    /// The event that ends each fault.
    ends: SortedMap<FaultIndex, &'a Event>,
    /// The state of the cluster. Applying events is slow, so the view advances only when a
    /// description needs it.
    view: View,
    /// The number of events that `view` has applied.
    applied: usize,
    /// The events that have a line so far.
    shown: Vec<&'a Event>,
}

impl<'a> TimelineBuilder<'a> {
    fn new(events: &'a [Event], names: &'a Names, record: Option<&'a FollowedRecord>) -> Self {
        let (mut starts, mut ends) = (SortedMap::new(), SortedMap::new());
        for event in events {
            match event.fact {
                Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
                    starts.insert(fault, event);
                }
                Fact::Fault(FaultFact::FaultHealed { fault, .. }) => _ = ends.insert(fault, event),
                _ => {}
            }
        }
        Self {
            events,
            names,
            record,
            starts,
            ends,
            view: View::new(),
            applied: 0,
            shown: Vec::new(),
        }
    }

    /// Builds the timeline's lines from `parts`, which must be in chronological order.
    fn lines(&mut self, parts: &[Part]) -> Vec<TimelineLine> {
        let events = self.events;
        let is_shown = |step| parts.contains(&Part::Shown(step));
        let mut lines = Vec::new();
        for part in parts {
            match part {
                Part::Shown(step) => {
                    let Some(event) = event_at(events, *step) else { continue };
                    let effect = representative_event(events, event).step;
                    let is_redundant =
                        matches!(event.fact, Fact::Fault(FaultFact::FaultDrawn { .. }));
                    if !is_redundant && (effect == event.step || !is_shown(effect)) {
                        lines.push(self.line(event));
                    }
                }
                Part::Folded(folded) => {
                    let at = event_at(events, folded.first).map_or(Instant::ZERO, |event| event.at);
                    lines.push(TimelineLine {
                        at,
                        subject: String::new(),
                        text: folded.text.clone(),
                        mark: None,
                        step: None,
                    });
                }
            }
        }
        lines
    }

    /// Advances the view to the state just before an event.
    fn advance_view(&mut self, event: &Event) {
        while let Some(earlier) =
            self.events.get(self.applied).filter(|earlier| earlier.step < event.step)
        {
            self.view.apply(earlier);
            self.applied += 1;
        }
    }

    fn line(&mut self, event: &'a Event) -> TimelineLine {
        let EventText { mark, words } = event.text(self.names, self.events);
        let process = self.names.process(event.process).into_owned();
        let (subject, text) = match &event.fact {
            Fact::Fault(FaultFact::FaultStruck { fault, target }) => {
                self.describe_fault(event, *fault, *target)
            }
            Fact::Fault(_) => match self.network_partition(event) {
                Some(text) => ("network".to_owned(), text),
                None => ("fault".to_owned(), words),
            },
            Fact::World(WorldFact::IdleTimeSkipped { .. }) => ("time".to_owned(), words),
            _ => self
                .describe_record_event(event)
                .unwrap_or_else(|| (process, self.describe_replica_event(event).unwrap_or(words))),
        };
        self.shown.push(event);
        TimelineLine { at: event.at, subject, text, mark: Some(mark), step: Some(event.step) }
    }

    /// Describes a whole fault at its start. Returns the subject and the rest of the sentence.
    fn describe_fault(
        &mut self,
        start: &Event,
        fault: FaultIndex,
        target: Option<ProcessId>,
    ) -> (String, String) {
        let mut sentence = self.names.fault_parts(fault, target);
        let target = target.map(|target| self.names.process(target).into_owned());
        if let Some(end) = self.ends.get(&fault) {
            sentence.lasts = sentence.lasts.and(Some(end.at.since(start.at)));
        }
        if !matches!(self.names.fault(fault).action, FaultAction::Cut { flap: Some(_), .. })
            && let Some(action) = self.network_partition(start)
        {
            sentence.action = action;
            // The loss of a record depends on when the partition begins, and not on how long it
            // lasts.
            return (
                "network".to_owned(),
                if self.record.is_some() { sentence.action } else { sentence.clause() },
            );
        }
        let clause = sentence.clause();
        match clause.split_once(' ') {
            Some((subject, rest)) if target.as_deref() == Some(subject) => {
                (subject.to_owned(), rest.to_owned())
            }
            _ => ("fault".to_owned(), clause),
        }
    }

    /// Describes the links that a fault cuts or restores. Returns `None` if the fault is not a
    /// network partition.
    fn network_partition(&mut self, fault: &Event) -> Option<String> {
        let link = |event: &Event| match event.fact {
            Fact::Fault(
                FaultFact::LinkCut { from, to, .. } | FaultFact::LinkHealed { from, to, .. },
            ) => Some((from, to)),
            _ => None,
        };
        let links: Vec<(ProcessId, ProcessId)> =
            effects(self.events, fault).filter_map(link).collect();
        let (first, second) = *links.first()?;
        let senders_to = |target| {
            links
                .iter()
                .filter(|(_, to)| *to == target)
                .map(|(from, _)| *from)
                .collect::<SortedSet<_>>()
        };
        let receivers_of = |source| {
            links
                .iter()
                .filter(|(from, _)| *from == source)
                .map(|(_, to)| *to)
                .collect::<SortedSet<_>>()
        };
        let (first_side, second_side) = (senders_to(second), receivers_of(first));
        let is_two_way = links.contains(&(second, first));
        let (first_side, second_side) = if is_two_way && first_side.len() > second_side.len() {
            (second_side, first_side)
        } else {
            (first_side, second_side)
        };
        let (left, right) = (self.processes(&first_side), self.processes(&second_side));
        if matches!(fault.fact, Fact::Fault(FaultFact::FaultHealed { .. })) {
            return Some(format!("{left} can reach {right} again"));
        }
        if !is_two_way {
            return Some(format!("messages from {left} do not reach {right}"));
        }
        Some(match first_side.len() {
            1 if self.leads(fault, &first_side, &second_side) => {
                format!(
                    "leader {left} is partitioned from its {} {right}",
                    if second_side.len() == 1 { "follower" } else { "followers" }
                )
            }
            1 => format!("{left} is partitioned from {right}"),
            _ => format!("{left} are partitioned from {right}"),
        })
    }

    /// Returns whether the process in `leader` is the leader of every non-internal partition, with a
    /// replica on every process in `followers`. If the timeline tracks a record, only that record's
    /// partition is considered.
    fn leads(
        &mut self,
        event: &Event,
        leader: &SortedSet<ProcessId>,
        followers: &SortedSet<ProcessId>,
    ) -> bool {
        if !leader
            .iter()
            .chain(followers.iter())
            .all(|process| matches!(process, ProcessId::Broker(_)))
        {
            return false;
        }
        self.advance_view(event);
        let is_relevant = |partition: &&PartitionView| match self.record {
            Some(record) => record.partition == partition.partition,
            None => !is_internal(&self.names.topic(partition.partition.topic)),
        };
        let mut partitions = self.view.partitions().filter(is_relevant).peekable();
        partitions.peek().is_some()
            && partitions.all(|partition| {
                let is_replica = |process: &ProcessId| {
                    matches!(
                        process, ProcessId::Broker(id) if partition.replica(*id).is_some()
                    )
                };
                partition.leader_id().is_some_and(|id| leader.contains(&ProcessId::Broker(id)))
                    && followers.iter().all(is_replica)
            })
    }

    fn processes(&self, processes: &SortedSet<ProcessId>) -> String {
        abbreviated(
            processes.iter().map(|process| self.names.process(*process).into_owned()).collect(),
        )
    }

    /// Describes an event that affects the record being tracked. Returns the subject and the rest
    /// of the sentence.
    fn describe_record_event(&mut self, event: &Event) -> Option<(String, String)> {
        let record = self.record.filter(|record| record.steps.contains(&event.step))?;
        let (process, offset) = (self.names.process(event.process).into_owned(), record.offset);
        Some(match &event.fact {
            Fact::Client(ClientFact::SendAcknowledged { by: Some(leader), .. }) => {
                let leader_name = self.names.process(ProcessId::Broker(*leader)).into_owned();
                self.advance_view(event);
                let previous =
                    self.shown.last().filter(|previous| record.steps.contains(&previous.step));
                let is_after_send = previous.is_some_and(|event| {
                    matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. }))
                });
                let record_phrase = if is_after_send { "it" } else { "the record" };
                (
                    leader_name,
                    format!(
                        "acknowledges {record_phrase} at offset {offset}; {}",
                        self.replication(record, *leader)
                    ),
                )
            }
            Fact::Replica(ReplicaFact::BecameLeader { end, .. }) if *end <= offset => {
                (process, format!("becomes leader; its log ends before offset {offset}"))
            }
            Fact::Replica(ReplicaFact::BecameLeader { .. }) => {
                (process, format!("becomes leader; its log lacks the record at offset {offset}"))
            }
            Fact::Log(LogFact::LogTruncated { from, to, why: reason, .. }) => {
                (process, truncation(*to, *from, "", *reason))
            }
            Fact::Log(LogFact::LogRecovered { .. } | LogFact::LogCreated { .. }) => (
                process,
                format!("recovers its log from disk; the record at offset {offset} is missing"),
            ),
            _ => return None,
        })
    }

    /// Names the followers that have the record.
    fn replication(&self, record: &FollowedRecord, leader: BrokerId) -> String {
        let Some(partition) =
            self.view.partition(record.partition).filter(|partition| partition.replicas.len() > 1)
        else {
            return "the partition has no other replica".to_owned();
        };
        let replicas_with_record = partition
            .replicas_with_record(record.offset, record.digest)
            .filter(|replica| replica.broker != leader);
        let followers: SortedSet<ProcessId> =
            replicas_with_record.map(|replica| ProcessId::Broker(replica.broker)).collect();
        match followers.len() {
            0 => "no follower has it yet".to_owned(),
            1 => format!("{} has it too", self.processes(&followers)),
            _ => format!("{} have it too", self.processes(&followers)),
        }
    }

    /// Describes elections, truncations and restarts. Unlike the full event text, the description
    /// omits epochs and high watermarks.
    fn describe_replica_event(&self, event: &Event) -> Option<String> {
        Some(match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => {
                format!("becomes leader of {}", self.names.partition(*partition))
            }
            Fact::Log(LogFact::LogTruncated { partition, from, to, why: reason }) if to < from => {
                truncation(
                    *to,
                    *from,
                    &format!(" of {}", self.names.partition(*partition)),
                    *reason,
                )
            }
            Fact::World(WorldFact::ProcessStarted { incarnation }) if incarnation.0 > 1 => {
                "restarts".to_owned()
            }
            _ => return None,
        })
    }
}

/// Describes the removal of the offsets from `first` to `end`, excluding `end`.
fn truncation(
    first: Offset,
    end: Offset,
    partition: &str,
    truncation_reason: TruncationReason,
) -> String {
    let last = Offset(end.0.saturating_sub(1));
    let offsets = if first >= last {
        format!("offset {first}")
    } else {
        format!("offsets {first} to {last}")
    };
    let reason = match truncation_reason {
        TruncationReason::DivergingEpoch => "to match the new leader",
        TruncationReason::HighWatermark => "to return to its high watermark",
        TruncationReason::BehindLogStart => "because the leader's log starts later",
    };
    format!("truncates {offsets}{partition} {reason}")
}
