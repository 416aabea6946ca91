//! The Flow view of a run that is still in progress, such as the playground or a served cluster.
//!
//! Events arrive in batches. A step depends on the events that follow it, so a step is final only
//! when it is [`LiveFlow::DELAY`] older than the latest batch. Its caption is written at that
//! point.
//!
//! Invariant: the size of a [`LiveFlow`] and the cost of a batch do not grow with the number of old
//! events, apart from the logs in the view and the history. `retention` has the limits.

pub(crate) mod archive;
pub(crate) mod retention;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use tribunal_core::client::application::ApplicationSetup;
use tribunal_core::event::{
    ClientFact, Event, Fact, FaultIndex, LogFact, Names, event_at, split_at_step,
};
use tribunal_core::ids::{ProcessId, Step, TopicPartition};
use tribunal_core::scenario::{ProducerSpec, Scenario};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::View;

use super::history::{BuilderState, Consumption, HistoryBuilder, SLOW_ACK};
use super::participants::FlowProducer;
use super::steps::{StepInputs, merge};
use super::{Flow, FlowFrame, FlowOptions, FlowStep, StepKind};
use retention::{GrowingRecording, WINDOW};

/// A producer that has sent more records than this in the last two seconds gets summaries instead
/// of a step for each record.
const BUSY_SENDS: usize = 12;
/// The time without any step after which the traffic is summarized.
const SUMMARY_GAP: Duration = Duration::from_secs(5);

/// The numbers of records that a run has affected up to a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Totals {
    pub acknowledged: u64,
    /// The acknowledged records that their partition no longer has.
    pub lost: u64,
    /// The second copies that retries have stored.
    pub duplicates: u64,
    /// The records that a consumer group has processed again.
    pub repeated: u64,
    pub skipped: u64,
    pub failed: u64,
    /// The longest time for which a producer has currently been waiting for an acknowledgment.
    pub waited: Duration,
}

/// The index of a run in progress.
#[derive(Clone, Debug)]
pub struct LiveFlow {
    flow: Flow,
    state: BuilderState,
    /// The recent events.
    events: Vec<Event>,
    /// The cluster before `events`, and at checkpoints within them.
    views: VecDeque<View>,
    /// The older history, if the run cannot be simulated again.
    recording: Option<Box<GrowingRecording>>,
    /// The caption of each final step.
    captions: Vec<Arc<str>>,
    /// The steps that later events can still extend.
    open: Vec<FlowStep>,
    /// The first event that has not been classified.
    unclassified: Step,
    /// The time before which events are part of the cluster's setup and form no steps.
    start_time: Instant,
    end: Instant,
    scenario: Option<Arc<Scenario>>,
    /// The displayed name of each client whose name in the scenario differs from it.
    aliases: Arc<BTreeMap<String, String>>,
}

impl LiveFlow {
    /// The age at which a step becomes final.
    pub const DELAY: Duration = Duration::from_secs(1);

    /// Creates the index of a run without events. The first step follows `start_time`.
    #[must_use]
    pub fn new(start_time: Instant) -> Self {
        Self {
            flow: Flow { is_low_traffic: true, is_live: true, ..Flow::default() },
            state: BuilderState::default(),
            events: Vec::new(),
            views: VecDeque::new(),
            recording: None,
            captions: Vec::new(),
            open: Vec::new(),
            unclassified: Step(0),
            start_time,
            end: Instant::ZERO,
            scenario: None,
            aliases: Arc::default(),
        }
    }

    /// Sets the scenario, whose producers are shown even before they send a record. `aliases` maps
    /// names in the scenario to the names that are displayed.
    pub fn set_scenario(&mut self, scenario: Arc<Scenario>, aliases: BTreeMap<String, String>) {
        self.flow.regions.clone_from(&scenario.geography.regions);
        self.flow.read_committed = scenario.guarantees().read_committed;
        self.flow.scenario = Some(Arc::clone(&scenario));
        (self.scenario, self.aliases) = (Some(scenario), Arc::new(aliases));
        self.apply_aliases();
    }

    /// Declares that a correct clock is `offset_ms` ahead of an ordinary simulated run. Call this
    /// before adding any event.
    pub fn set_correct_clock(&mut self, offset_ms: i64) {
        self.flow.history.correct_clock_offset = offset_ms;
    }

    /// Names a client that has joined the run.
    pub fn set_name(&mut self, process: ProcessId, name: String) {
        self.flow.names.set_process(process, name);
    }

    fn apply_aliases(&mut self) {
        let Some(scenario) = &self.scenario else { return };
        for (process, name) in scenario.processes() {
            self.flow.names.set_process(process, self.aliases.get(&name).cloned().unwrap_or(name));
        }
        (0..).zip(&scenario.faults).for_each(|(index, fault)| {
            self.flow.names.set_fault(FaultIndex(index), fault.description.clone());
        });
    }

    /// Adds the notes of the next events.
    #[doc(hidden)]
    pub fn add_notes(&mut self, notes: Vec<tribunal_core::internal::Note>) {
        for note in notes {
            self.recording.iter_mut().for_each(|recording| recording.headers.observe(&note));
            self.flow.history.activity.observe_note(note);
        }
    }

    /// Adds the next events, which must be all events up to the time `end`.
    pub fn extend(&mut self, batch: impl IntoIterator<Item = Event>, end: Instant) {
        let old_len = self.events.len();
        self.events.extend(batch);
        self.end = end;
        self.add_checkpoint();
        self.events.iter().skip(old_len).for_each(|event| self.flow.names.observe(event));
        if old_len == 0 {
            self.apply_aliases();
        }
        let (Flow { participants, history, names, .. }, new) =
            (&mut self.flow, self.events.get(old_len..).unwrap_or_default());
        if let Some(new_indexes) = participants.add_partition_rows(new, names) {
            let tracks = std::mem::take(&mut history.tracks).into_iter();
            history.tracks = tracks
                .filter_map(|((subscriber, partition_row), track)| {
                    Some(((subscriber, *new_indexes.get(partition_row)?), track))
                })
                .collect();
        }
        participants.observe(new, names);
        self.add_declared();
        let (Flow { participants, history, .. }, new) =
            (&mut self.flow, self.events.get(old_len..).unwrap_or_default());
        history.consumption.resize_with(participants.subscribers.len(), Consumption::default);
        let mut builder =
            HistoryBuilder { history, state: &mut self.state, events: &self.events, participants };
        new.iter().for_each(|event| builder.add(event));
        new.last().into_iter().for_each(|last| builder.sample(last.step));
        self.classify();
        self.finish_steps();
        self.evict_old();
    }

    /// Adds what the scenario says about its clients, which a whole run would reveal only through
    /// later events.
    fn add_declared(&mut self) {
        let (Some(scenario), Flow { participants, names, .. }) = (&self.scenario, &mut self.flow)
        else {
            return;
        };
        for ProducerSpec { setup, .. } in &scenario.producers {
            let partition_rows = participants.partition_rows.iter().enumerate();
            let partition_rows = partition_rows.filter(|(_, it)| {
                it.topic == setup.topic
                    && setup.partition.is_none_or(|only| only == it.id.partition)
            });
            let (process, partition_rows) =
                (setup.process, partition_rows.map(|(index, _)| index).collect());
            match participants.producers.iter_mut().find(|existing| existing.process == process) {
                Some(existing) => existing.partition_rows = partition_rows,
                None => {
                    let name = names.process(process).into_owned();
                    participants.producers.push(FlowProducer {
                        process,
                        name,
                        acks: setup.config.acks,
                        partition_rows,
                    });
                }
            }
        }
        for setup in scenario.consumers.iter().map(|consumer| &consumer.setup) {
            let reports =
                setup.config.group_id.is_some() || setup.application != ApplicationSetup::default();
            participants
                .subscribers
                .iter_mut()
                .filter(|it| it.members.contains(&setup.process))
                .for_each(|it| it.reports_processing |= reports);
        }
        for client in participants.clients.values_mut() {
            self.aliases
                .get(client.as_str())
                .into_iter()
                .for_each(|alias| *client = Arc::new(alias.clone()));
        }
    }

    /// Turns the events that are old enough into open steps. A send is a step only if it is slow,
    /// which takes time to find out.
    fn classify(&mut self) {
        let Flow { participants, history, script, .. } = &self.flow;
        let inputs = StepInputs {
            events: &self.events,
            participants,
            history,
            script,
            violations: &[],
            budget: None,
        };
        let (losses, busy) = (inputs.losses(), self.busy_producers());
        let is_busy =
            |digest| history.sent.get(digest).is_none_or(|sent| busy.contains(&sent.producer));
        for event in split_at_step(&self.events, self.unclassified)
            .1
            .iter()
            .take_while(|event| self.end.since(event.at) >= SLOW_ACK)
        {
            self.unclassified = event.step.next();
            // An operator's command can fail long after it was given, for example while the
            // controller is down.
            let has_failed =
                matches!(event.fact, Fact::Client(ClientFact::AdminAnswered { code: Some(_), .. }));
            let failure = || has_failed.then(|| FlowStep::new(event, StepKind::Error));
            let Some(step) = inputs
                .classify_with_losses(event, &losses)
                .or_else(failure)
                .filter(|_| event.at >= self.start_time)
            else {
                continue;
            };
            let is_routine = match &event.fact {
                _ if !step.kind.is_traffic() => false,
                // Under load, only the first of several remarks in a row gets a step.
                _ if step.anomaly.is_some() => {
                    let mut recent = self.open.iter().chain(self.flow.steps.iter().rev().take(4));
                    !busy.is_empty()
                        && recent.any(|it| {
                            it.class() == step.class() && event.at.since(it.at) < SUMMARY_GAP
                        })
                }
                Fact::Log(
                    LogFact::RecordsAppended { batch, .. }
                    | LogFact::RecordsReplicated { batch, .. },
                ) => batch.records.iter().all(|record| is_busy(&record.digest)),
                Fact::Client(
                    ClientFact::SendInvoked { .. } | ClientFact::SendAcknowledged { .. },
                ) => busy.contains(&event.process),
                Fact::Client(ClientFact::RecordProcessed { digest, .. }) => is_busy(digest),
                Fact::Client(ClientFact::PollReturned { poll }) => {
                    poll.records.iter().all(|record| is_busy(&record.digest))
                }
                _ => !busy.is_empty() || step.kind == StepKind::HighWatermark,
            };
            if !is_routine {
                merge(&mut self.open, step);
            }
        }
    }

    /// Returns the producers whose records are too many for a step each.
    fn busy_producers(&self) -> BTreeSet<ProcessId> {
        let recent = self
            .events
            .iter()
            .rev()
            .take_while(|event| self.end.since(event.at) <= Duration::from_secs(2));
        let mut sends: BTreeMap<ProcessId, usize> = BTreeMap::new();
        for event in recent
            .filter(|event| matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. })))
        {
            *sends.entry(event.process).or_default() += 1;
        }
        let has_load = |producer: &&ProducerSpec| {
            producer
                .load
                .is_some_and(|load| load.from <= self.end && self.end.since(load.until) < WINDOW)
        };
        let loads = self
            .scenario
            .iter()
            .flat_map(|scenario| &scenario.producers)
            .filter(has_load)
            .map(|it| it.setup.process);
        sends
            .into_iter()
            .filter(|(_, count)| *count > BUSY_SENDS)
            .map(|(process, _)| process)
            .chain(loads)
            .collect()
    }

    /// Makes the old open steps final and writes their captions.
    fn finish_steps(&mut self) {
        let until = self.final_until();
        let mut done: Vec<FlowStep> =
            self.open.drain(..self.open.partition_point(|step| step.at <= until)).collect();
        if let (true, Some(last), Some(event)) =
            (done.is_empty(), self.flow.steps.last(), self.last_event_by(until))
        {
            let has_traffic = || {
                self.flow
                    .history
                    .written
                    .values()
                    .any(|total| total.total(event.step) > total.total(last.step))
            };
            let is_due =
                event.at.since(last.at) >= SUMMARY_GAP && self.open.is_empty() && has_traffic();
            done.extend(is_due.then(|| FlowStep::pause(event, StepKind::Summary)));
        } else if self.flow.steps.is_empty() && until >= self.start_time {
            let first = self.last_event_by(Instant(self.start_time.0.saturating_sub(1)));
            done.splice(..0, first.map(|event| FlowStep::pause(event, StepKind::Opening)));
        }
        let mut done = done.into_iter().peekable();
        while let Some(mut step) = done.next() {
            let Flow { participants, history, script, .. } = &self.flow;
            let next =
                done.peek().or(self.open.first()).map_or(self.unclassified, |next| next.step);
            StepInputs {
                events: &self.events,
                participants,
                history,
                script,
                violations: &[],
                budget: None,
            }
            .choose_displayed_state(&mut step, next);
            let view = self.view_at(step.shown).unwrap_or_else(|| self.state.view.clone());
            let is_opening = step.kind == StepKind::Opening;
            self.flow.steps.push(step);
            let caption = if is_opening {
                String::new()
            } else {
                self.flow.caption(&self.events, &view, self.captions.len())
            };
            self.captions.push(caption.into());
        }
    }

    /// Returns the time up to which all steps are final.
    #[must_use]
    pub fn final_until(&self) -> Instant {
        Instant(self.end.0.saturating_sub(Self::DELAY.0))
    }

    /// Returns the time of the earliest event that is left.
    #[must_use]
    pub fn retained_from(&self) -> Instant {
        self.events.first().map_or(Instant::ZERO, |first| first.at)
    }

    /// Returns the recent events.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    #[must_use]
    pub fn names(&self) -> &Names {
        &self.flow.names
    }

    /// Returns the recent final steps with their captions.
    pub fn steps(&self) -> impl DoubleEndedIterator<Item = (&FlowStep, &str)> + Clone {
        self.flow.steps.iter().zip(self.captions.iter().map(AsRef::as_ref))
    }

    /// Returns the last event at or before `time`, unless that event has been dropped.
    #[must_use]
    pub fn last_event_by(&self, time: Instant) -> Option<&Event> {
        self.events.get(self.events.partition_point(|event| event.at <= time).checked_sub(1)?)
    }

    /// Returns the cluster after the event at `step`, unless that event has been dropped.
    #[must_use]
    pub fn view_at(&self, step: Step) -> Option<View> {
        if event_at(&self.events, step).is_none() {
            return self.archive()?.at_step(step).cloned();
        }
        let mut view = self.views.iter().rfind(|view| view.step() <= Some(step))?.clone();
        let (_, later) = split_at_step(&self.events, view.step().map_or(Step(0), Step::next));
        later.iter().take_while(|event| event.step <= step).for_each(|event| view.apply(event));
        Some(view)
    }

    /// Returns the diagram at `step`. `view` must be the state of the cluster at that step.
    #[must_use]
    pub fn frame(&self, view: &View, step: Step, options: &FlowOptions) -> FlowFrame {
        self.flow.frame(&self.events, view, step, options)
    }

    /// Returns the run at `step`. `view` must be the state of the cluster at that step.
    #[must_use]
    pub fn snapshot<'a>(&'a self, view: &'a View, step: Step) -> super::diagram::Snapshot<'a> {
        self.flow.snapshot(&self.events, view, step)
    }

    /// Returns the value of a topic's configuration key at `step`, if the topic overrides the
    /// default.
    #[must_use]
    pub fn config(&self, topic: &str, key: &str, step: Step) -> Option<&str> {
        self.flow.history.config(topic, key, step)
    }

    /// Returns whether a partition lacks an acknowledged record at the step of `view`.
    #[must_use]
    pub fn has_loss(&self, partition: TopicPartition, view: &View) -> bool {
        self.flow.history.lost(view, partition).next().is_some()
    }

    /// Returns the totals at the step of `view`.
    #[must_use]
    pub fn totals(&self, view: &View) -> Totals {
        self.snapshot(view, view.step().unwrap_or_default()).totals()
    }
}
