//! Tracks the value that a quiz question asks about, and notes each step of the run at which the
//! value changes.

use crate::check::{CheckResult, Status};
use crate::event::{
    ClientFact, ControllerFact, Event, Fact, LogFact, Names, PartitionFacts, ReplicaFact, ShareFact,
};
use crate::ids::{BrokerId, BrokerSet, Offset, ProcessId, Step, TopicPartition};
use crate::protocol::NamedPartition;
use crate::scenario::{ConsumerSelector, Measure, QuestionOptions, QuestionSpec, Scenario};
use crate::trace::View;
use crate::trace::history::History;
use crate::trace::view::{PartitionView, ReplicaView};

use super::{Answer, Question, choices, text};

/// The maximum number of simulation steps to cite when explaining an answer.
const CITED_STEPS_MAX: usize = 3;
/// The maximum number of steps between a change in the tracked value and the event that is cited to
/// explain that change.
const KEY_EVENT_DISTANCE: u32 = 12;

/// The value of the quantity that a question asks about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum GaugeValue {
    Bool(bool),
    Number(u64),
    Process(ProcessId),
    Brokers(BrokerSet),
    /// A set of group members, with one bit for each entry of [`ConsumerSelector::consumers`].
    Members(u64),
    /// The quantity has no value, for example because there is no leader, owner or committed
    /// offset.
    None,
}

/// A question and the history of the value that it asks about.
#[derive(Debug)]
pub(super) struct Gauge<'a> {
    spec: &'a QuestionSpec,
    asked_at: Step,
    options: Option<&'a QuestionOptions>,
    until: Step,
    /// The running total, if the question asks for a count of events.
    count: u64,
    /// The members that have revoked all of their partitions, as in [`GaugeValue::Members`].
    stopped: u64,
    value: GaugeValue,
    /// The tracked value at the time the question is asked.
    initial_value: GaugeValue,
    /// The step at which the value last changed before the question was asked.
    last_change_before: Option<Step>,
    changes: Vec<Step>,
    /// The latest event that explains why the value did not change after the question was asked.
    explained_by: Option<Step>,
    /// A plausible wrong answer to offer as an option.
    other: Option<u64>,
}

/// Replays the run's events to update the value of each [`Gauge`].
pub(super) fn replay(mut gauges: Vec<&mut Gauge<'_>>, events: &[Event], checks: &[CheckResult]) {
    let Some(end) = gauges.iter().map(|gauge| gauge.until).max() else { return };
    let (mut view, mut index) = (View::new(), History::default());
    for event in events.iter().take_while(|event| event.step <= end) {
        view.apply(event);
        index.observe(event);
        for gauge in gauges.iter_mut().filter(|gauge| event.step <= gauge.until) {
            gauge.observe(event, &view, &index, checks);
            match &gauge.spec.measure {
                // Only the members that are consuming when the question is asked can stop.
                Measure::Stopped(group) if event.step == gauge.asked_at => {
                    gauge.other =
                        Some(members(group, |member| owns_partitions(&view, group, member)));
                }
                Measure::Stopped(_) => {}
                _ if event.step == gauge.until => {
                    gauge.other = gauge.distractor(&view, &index);
                }
                _ => {}
            }
        }
    }
}

impl<'a> Gauge<'a> {
    pub(super) fn new(
        spec: &'a QuestionSpec,
        asked_at: Step,
        options: Option<&'a QuestionOptions>,
        until: Step,
    ) -> Self {
        let mut gauge = Self {
            spec,
            asked_at,
            options,
            until,
            count: 0,
            stopped: 0,
            value: GaugeValue::None,
            initial_value: GaugeValue::None,
            last_change_before: None,
            changes: Vec::new(),
            explained_by: None,
            other: None,
        };
        gauge.value = gauge.measure(&View::new(), &History::default(), &[], Step(0));
        gauge.initial_value = gauge.value;
        gauge
    }

    fn observe(&mut self, event: &Event, view: &View, index: &History, checks: &[CheckResult]) {
        self.count += self.increment(event, view, index);
        if let Measure::Stopped(group) = &self.spec.measure
            && self.revoked(event, group) > 0
        {
            self.stopped |= members(group, |member| {
                member == event.process && !owns_partitions(view, group, member)
            });
        }
        if event.step > self.asked_at && self.is_explained_by(event, view) {
            self.explained_by = Some(event.step);
        }
        if self.may_change(&event.fact) || event.step == self.until {
            let value = self.measure(view, index, checks, event.step);
            if value != self.value {
                self.value = value;
                if event.step <= self.asked_at {
                    (self.last_change_before, self.initial_value) = (Some(event.step), value);
                } else {
                    self.changes.push(event.step);
                }
            }
        }
    }

    /// Returns whether an event can change the tracked value. Some values require scanning a whole
    /// log, so this filter avoids recomputing them for most events.
    fn may_change(&self, fact: &Fact) -> bool {
        match &self.spec.measure {
            Measure::Violation(_) => true,
            Measure::Lost(_) => match fact {
                Fact::Log(fact) => !matches!(
                    fact,
                    LogFact::RecordsAppended { .. } | LogFact::RecordsReplicated { .. }
                ),
                Fact::Replica(fact) => matches!(fact, ReplicaFact::BecameLeader { .. }),
                Fact::Network(_) | Fact::Group(_) | Fact::Transaction(_) | Fact::Share(_) => false,
                Fact::Client(fact) => matches!(fact, ClientFact::SendAcknowledged { .. }),
                Fact::Controller(_) | Fact::Raft(_) | Fact::Fault(_) | Fact::World(_) => true,
            },
            Measure::Record(..) | Measure::Key(..) | Measure::KeyOffset(..) => {
                matches!(fact, Fact::Log(_) | Fact::Controller(_))
            }
            _ => !matches!(fact, Fact::Network(_)),
        }
    }

    /// Returns the amount that an event adds to the running total.
    fn increment(&self, event: &Event, view: &View, index: &History) -> u64 {
        let is_from_consumer =
            |consumers: &ConsumerSelector| consumers.consumers.contains(&event.process);
        let processed = match &event.fact {
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. })
            | Fact::Share(ShareFact::ShareRecordProcessed { partition, offset, .. }) => {
                Some((*partition, *offset))
            }
            _ => None,
        };
        match (&self.spec.measure, &event.fact) {
            (Measure::Acknowledged(producer), _) if event.process == *producer => {
                u64::from(index.sends.completed_at(event.step).is_some_and(|it| it.is_acknowledged))
            }
            (Measure::Read(consumers), Fact::Client(ClientFact::PollReturned { poll }))
                if is_from_consumer(consumers) =>
            {
                u64::try_from(poll.records.len()).unwrap_or(u64::MAX)
            }
            (
                Measure::Read(consumers),
                Fact::Share(ShareFact::ShareRecordsPolled { records, .. }),
            ) if is_from_consumer(consumers) => u64::from(*records),
            (Measure::Processed(consumers), _) => {
                u64::from(processed.is_some() && is_from_consumer(consumers))
            }
            (Measure::TimesProcessed(consumers, target, expected), _) => {
                u64::from(processed.is_some_and(|(partition, offset)| {
                    offset == *expected
                        && is_from_consumer(consumers)
                        && resolve_partition(view, target) == Some(partition)
                }))
            }
            (Measure::Revoked(group), Fact::Client(_)) => self.revoked(event, group),
            _ => 0,
        }
    }

    /// Returns the number of partitions that a member of `group` revokes or loses in an event, if
    /// the question covers that event.
    fn revoked(&self, event: &Event, group: &ConsumerSelector) -> u64 {
        let since = self.options.and_then(|options| options.since);
        let is_covered = since.map_or(event.step > self.asked_at, |since| event.at >= since);
        match &event.fact {
            Fact::Client(
                ClientFact::PartitionsRevoked { partitions, .. }
                | ClientFact::PartitionsLost { partitions, .. },
            ) if is_covered && group.consumers.contains(&event.process) => partitions.len() as u64,
            _ => 0,
        }
    }

    /// Returns a plausible wrong answer. If the question asks how many records were consumed, the
    /// wrong answer is the number of records available. If the question asks for an offset, the
    /// wrong answer is another of the leader's offsets that is easily confused with it.
    fn distractor(&self, view: &View, index: &History) -> Option<u64> {
        let acknowledged = index.sends.acknowledged().count() as u64;
        let readable = |consumers: &ConsumerSelector| {
            let is_read = |partition: &&PartitionView| {
                consumers
                    .consumers
                    .iter()
                    .any(|consumer| partition.consumer_view(*consumer).is_some())
            };
            let records = view
                .partitions()
                .filter(is_read)
                .map(|partition| {
                    index
                        .logs
                        .surviving_offsets(partition.partition, Offset::ZERO, Offset(u64::MAX))
                        .count()
                })
                .sum::<usize>();
            let records = u64::try_from(records).unwrap_or(u64::MAX);
            if self.value == GaugeValue::Number(records) { acknowledged } else { records }
        };
        let leader =
            |target: &NamedPartition| view.partition(resolve_partition(view, target)?)?.leader();
        let offset = match &self.spec.measure {
            Measure::Acknowledged(_) => return Some(acknowledged),
            Measure::Revoked(group) => return Some(view.group(&group.name)?.owned.len() as u64),
            Measure::Read(consumers) | Measure::Processed(consumers) => {
                return Some(readable(consumers));
            }
            Measure::LogStart(target, Some(_)) => leader(target)?.start,
            Measure::LogEnd(target, Some(_)) | Measure::HighWatermark(target, None) => {
                leader(target)?.end
            }
            Measure::LogEnd(target, None) | Measure::HighWatermark(target, Some(_)) => {
                leader(target)?.high_watermark
            }
            _ => return None,
        };
        Some(offset.0)
    }

    /// Returns whether an event explains why the tracked value did not change. Such events include
    /// an unacknowledged send, a change in a consumer's position and a log truncation.
    fn is_explained_by(&self, event: &Event, view: &View) -> bool {
        let fact = match (&event.fact, &self.spec.measure) {
            (Fact::Client(fact), _) => fact,
            (
                Fact::Log(LogFact::LogTruncated { partition, .. }),
                Measure::Key(target, _) | Measure::Record(target, _),
            ) => {
                return resolve_partition(view, target) == Some(*partition);
            }
            _ => return false,
        };
        match &self.spec.measure {
            Measure::Acknowledged(producer) => {
                let is_problem = matches!(
                    fact,
                    ClientFact::SendInvoked { .. }
                        | ClientFact::SendUnknown { .. }
                        | ClientFact::SendFailed { .. }
                        | ClientFact::SendRefused { .. }
                        | ClientFact::SendRetried { .. }
                );
                is_problem && event.process == *producer
            }
            Measure::Read(consumers)
            | Measure::Processed(consumers)
            | Measure::TimesProcessed(consumers, ..) => {
                matches!(fact, ClientFact::PositionSet { .. })
                    && consumers.consumers.contains(&event.process)
            }
            _ => false,
        }
    }

    fn measure(
        &self,
        view: &View,
        index: &History,
        checks: &[CheckResult],
        step: Step,
    ) -> GaugeValue {
        let partition = |target: &NamedPartition| {
            resolve_partition(view, target).and_then(|id| view.partition(id))
        };
        let offset = |target: &NamedPartition,
                      broker_id: &Option<BrokerId>,
                      get_offset: fn(&ReplicaView) -> Offset| {
            let replica = partition(target).and_then(|partition| {
                broker_id
                    .map_or_else(|| partition.leader(), |broker_id| partition.replica(broker_id))
            });
            replica.map_or(GaugeValue::None, |replica| GaugeValue::Number(get_offset(replica).0))
        };
        let number = |value: Option<u64>| value.map_or(GaugeValue::None, GaugeValue::Number);
        let process =
            |value: Option<ProcessId>| value.map_or(GaugeValue::None, GaugeValue::Process);
        match &self.spec.measure {
            Measure::Leader(target) => {
                process(partition(target).and_then(PartitionView::leader_id).map(ProcessId::Broker))
            }
            Measure::Isr(target) => partition(target)
                .map_or(GaugeValue::None, |partition| GaugeValue::Brokers(partition.isr())),
            Measure::LogStart(target, broker_id) => {
                offset(target, broker_id, |replica| replica.start)
            }
            Measure::LogEnd(target, broker_id) => offset(target, broker_id, |replica| replica.end),
            Measure::HighWatermark(target, broker_id) => {
                offset(target, broker_id, |replica| replica.high_watermark)
            }
            Measure::Record(target, offset) => {
                let leader = partition(target).and_then(PartitionView::leader);
                GaugeValue::Bool(leader.is_some_and(|leader| leader.record(*offset).is_some()))
            }
            Measure::Key(target, key) => GaugeValue::Bool(
                partition(target).and_then(|partition| first_with_key(partition, key)).is_some(),
            ),
            Measure::KeyOffset(target, key) => number(
                partition(target)
                    .and_then(|partition| first_with_key(partition, key))
                    .map(|offset| offset.0),
            ),
            Measure::Lost(target) => {
                let target = resolve_partition(view, target);
                let lost = index
                    .logs
                    .lost_after_response()
                    .filter(|(partition, _)| Some(*partition) == target);
                GaugeValue::Number(lost.count() as u64)
            }
            Measure::Acknowledged(_)
            | Measure::Read(_)
            | Measure::Processed(_)
            | Measure::TimesProcessed(..)
            | Measure::Revoked(_) => GaugeValue::Number(self.count),
            Measure::Stopped(_) => GaugeValue::Members(self.stopped),
            Measure::Owner(target, group) => {
                let owned = resolve_partition(view, target).and_then(|id| {
                    let mut owned = view.group(&group.name)?.owned.iter();
                    owned.find(|owned| owned.partition == id)
                });
                // A member that was removed from the group may still claim the partition, so use
                // the owner that the coordinator assigned most recently.
                process(owned.and_then(|owned| owned.owners().last()))
            }
            Measure::Committed(group, target) => number(
                partition(target)
                    .and_then(|partition| partition.committed_by(group))
                    .map(|offset| offset.0),
            ),
            Measure::Position(consumer, target) => number(
                partition(target)
                    .and_then(|partition| partition.consumer_view(*consumer))
                    .map(|consumer_view| consumer_view.position.0),
            ),
            Measure::Generation(group) => {
                number(view.group(group).and_then(|group| u64::try_from(group.epoch).ok()))
            }
            Measure::Topic(name) => GaugeValue::Bool(
                view.topics().iter().any(|topic| topic.name == *name && !topic.is_deleted),
            ),
            Measure::Controller => {
                let active = view.processes().iter().filter(|process| !process.is_dead());
                // A former active controller may not yet know that it has been replaced.
                let newest = active
                    .filter_map(|process| Some((process.quorum.active?, process.process)))
                    .max();
                process(newest.map(|(_, process)| process))
            }
            Measure::Violation(name) => {
                let violated = checks
                    .iter()
                    .find(|check| check.name == *name && check.status == Status::Violated);
                // If a violation is not tied to a specific step, it applies to the whole run.
                let found = violated.and_then(|check| check.step.or(Some(self.until)));
                GaugeValue::Bool(found.is_some_and(|found| found <= step))
            }
        }
    }

    pub(super) fn question(
        &self,
        scenario: &Scenario,
        events: &[Event],
        names: &Names,
        checks: &[CheckResult],
    ) -> Question {
        let measure = &self.spec.measure;
        let text = |value: &GaugeValue| text::value(*value, measure, names);
        let choices =
            choices::choices(measure, scenario, self.value, self.initial_value, self.other);
        let has_feedback = self.options.is_some_and(|options| !options.feedback.is_empty());
        // The members that have stopped are counted over a period.
        let preposition = if matches!(measure, Measure::Stopped(_)) { "by" } else { "at" };
        let when = text::time_phrase(preposition, self.spec.by);
        Question {
            text: text::question(
                self.spec.text.as_deref(),
                measure,
                names,
                self.spec.by,
                has_feedback,
            ),
            choices: choices.iter().map(text).collect(),
            takes_numbers: matches!(self.value, GaugeValue::Number(_))
                || choices.iter().any(|value| matches!(value, GaugeValue::Number(_))),
            until: self.until,
            answer: Answer {
                right: text(&self.value),
                statement: self.statement(events, names, &when),
                reason: self.reason(checks),
                because: self.cited_steps(events),
            },
            // Do not suggest settings that this run already uses.
            settings_to_try: if self
                .spec
                .settings_to_try
                .iter()
                .all(|setting| scenario.settings.contains(setting))
            {
                Vec::new()
            } else {
                self.spec.settings_to_try.clone()
            },
        }
    }

    /// Returns the answer as a sentence, followed by the Kafka rule that explains it.
    fn statement(&self, events: &[Event], names: &Names, when: &str) -> String {
        let measure = &self.spec.measure;
        let facts = match measure {
            Measure::Leader(target) => {
                let preceding = events.iter().take_while(|event| event.step <= self.until);
                preceding.filter_map(|event| partition_facts(event, target, names)).last()
            }
            _ => None,
        };
        let statement = text::statement(self.value, measure, names, when);
        match text::rule(self.value, measure, names, facts) {
            Some(rule) => format!("{statement} {rule}"),
            None => statement,
        }
    }

    fn cited_steps(&self, events: &[Event]) -> Vec<Step> {
        if self.changes.is_empty() {
            return self
                .last_change_before
                .into_iter()
                .chain(self.explained_by)
                .map(|step| explaining_step(events, step))
                .collect();
        }
        let last = self.changes.len().saturating_sub(CITED_STEPS_MAX);
        let mut steps: Vec<Step> =
            self.changes.iter().skip(last).map(|step| explaining_step(events, *step)).collect();
        steps.dedup();
        steps
    }

    fn reason(&self, checks: &[CheckResult]) -> String {
        if let (Measure::Violation(name), true) = (&self.spec.measure, self.changes.is_empty())
            && let Some(check) = checks.iter().find(|check| check.name == *name)
        {
            return format!("No violation was found: {}.", check.detail.trim_end_matches('.'));
        }
        match (self.changes.len(), self.last_change_before) {
            (0, None) if self.explained_by.is_some() => {
                "The answer never changes. This step shows why:".to_owned()
            }
            (0, None) => {
                "The answer stays the same up to the time given in the question.".to_owned()
            }
            (0, Some(_)) => "The answer does not change after the question is asked. This earlier \
                             step determined the answer:"
                .to_owned(),
            (1, _) => "This step determines the answer:".to_owned(),
            (..=CITED_STEPS_MAX, _) => "These steps determine the answer:".to_owned(),
            (count, _) => {
                format!("The answer changes at {count} different steps. The latest steps are:")
            }
        }
    }
}

/// Returns the step of the event that best explains a change in the tracked value. The result is
/// either `step` itself or a nearby step from the same process at the same time. For example, a
/// learner would recognize a leader election more easily than the metadata change just before or
/// after it.
fn explaining_step(events: &[Event], step: Step) -> Step {
    let lookup = |step: Step| crate::event::event_at(events, step);
    let Some(changed) = lookup(step) else { return step };
    if changed.is_key_event() {
        return step;
    }
    // Prefer later events, because the controller emits an election's metadata changes before it
    // emits the election event.
    let nearby = (1..=KEY_EVENT_DISTANCE)
        .flat_map(|distance| [step.0.checked_add(distance), step.0.checked_sub(distance)])
        .flatten()
        .map(Step);
    let mut key_events = nearby.filter_map(lookup).filter(|event| {
        event.is_key_event() && event.process == changed.process && event.at == changed.at
    });
    key_events.next().map_or(step, |event| event.step)
}

/// Returns the leader and replicas that an event reports for the given partition, if any.
fn partition_facts<'a>(
    event: &'a Event,
    target: &NamedPartition,
    names: &Names,
) -> Option<&'a PartitionFacts> {
    match &event.fact {
        Fact::Controller(ControllerFact::PartitionChanged { partition, now })
            if names.partition(*partition) == target.to_string() =>
        {
            Some(now)
        }
        _ => None,
    }
}

/// Returns the members of a group that satisfy `predicate`, as in [`GaugeValue::Members`].
fn members(group: &ConsumerSelector, predicate: impl Fn(ProcessId) -> bool) -> u64 {
    (0..u64::BITS)
        .zip(&group.consumers)
        .filter(|(_, member)| predicate(**member))
        .map(|(bit, _)| 1 << bit)
        .sum()
}

fn owns_partitions(view: &View, group: &ConsumerSelector, member: ProcessId) -> bool {
    view.group(&group.name)
        .and_then(|group| group.consumer(member))
        .is_some_and(|consumer| !consumer.owns.is_empty())
}

/// Resolves a topic name and partition index to a partition id.
fn resolve_partition(view: &View, target: &NamedPartition) -> Option<TopicPartition> {
    let topic =
        view.topics().iter().rfind(|topic| topic.name == target.topic && !topic.is_deleted)?;
    Some(TopicPartition { topic: topic.id, partition: target.partition })
}

/// Returns the offset of the first record with the given key in the leader's log.
fn first_with_key(partition: &PartitionView, key: &str) -> Option<Offset> {
    let leader = partition.leader()?;
    let mut records = leader.records(leader.start, leader.end);
    records
        .find(|record| record.key.is_some_and(|record_key| record_key == key.as_bytes()))
        .map(|record| record.offset)
}
