//! The two pictures of a run's steps: the stage for a few records, and the table for a cluster.
//!
//! [`Flow::new`] indexes a run. It lists the participants (`participants`), notes what happened to
//! each record and process (`history`), chooses the steps that are worth showing (`steps`,
//! `walkthrough`) and describes them (`caption`, `subject`). [`LiveFlow`] keeps the same index for a
//! run in progress. The `plan` of a run fixes its `cast`. At any step, [`diagram`] builds a model
//! without coordinates, which `stage` turns into pieces.
//!
//! ```text
//! events ──▶ Flow ──┬─▶ Diagram ──▶ stage ──┬─▶ panes (terminal)
//!                   └─▶ table ──────────────┴─▶ tribunal_site::scene (pixels)
//! ```
//!
//! Invariant: the time that a frame takes depends on its size and on the number of partitions, but
//! not on the length of the run.

mod align;
mod caption;
mod cast;
#[cfg(test)]
mod claim_tests;
#[cfg(test)]
mod count_tests;
pub mod diagram;
mod focus;
mod followed;
mod frame;
mod graphs;
mod history;
mod lag;
mod lanes;
pub(crate) mod layout;
#[cfg(test)]
mod layout_tests;
pub(crate) mod live;
mod participants;
mod phrases;
pub(crate) mod plan;
pub(crate) mod record;
#[doc(hidden)]
pub mod stage;

mod steps;
mod subject;
pub(crate) mod table;
#[cfg(test)]
mod tests;
mod walkthrough;
#[cfg(test)]
mod walkthrough_tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tribunal_core::ids::{Offset, TopicPartition};
use tribunal_core::scenario::FigureKind;
use tribunal_core::time::Instant;
use tribunal_core::trial::checks_for;

use tribunal_core::Verdict;
use tribunal_core::event::{Event, Fact, FaultFact, Names, WorldFact};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::internal::{NoteKind, replayed_notes, trace_notes};
use tribunal_core::scenario::{Reference, Region, Scenario};
use tribunal_core::trace::{Trace, View};

pub use align::align;
use focus::LessonScript;
pub use focus::{CellSize, FlowOptions};
pub use followed::SentRecord;
pub use frame::{
    ArrowState, CardKind, Fill, FlowFrame, GridPoint, Item, Marker, Move, RecordState, Shape,
    Target, Tone, point_along,
};
use history::History;
pub(crate) use lanes::AXIS_END;
pub use live::{LiveFlow, Totals};
use participants::Participants;
pub use participants::key_of_label;
pub use steps::{FlowStep, StepKind};
pub(crate) use walkthrough::Walkthrough;

/// The maximum number of steps in a lesson or an animation, unless the guide alone has more stops.
pub const STEPS_MAX: usize = 32;

/// The figure and the partition that a run is about.
pub(crate) type Theme = (FigureKind, Option<TopicPartition>);

/// The run that a [`Flow`] shows.
#[derive(Clone, Copy, Debug)]
pub struct FlowInput<'a> {
    pub events: &'a [Event],
    pub names: &'a Names,
    /// The scenario, which provides the lesson, the regions and the isolation levels. A trace can
    /// be shown without it.
    pub scenario: Option<&'a Scenario>,
    /// The step, the name and the description of each violated check.
    pub violations: &'a [(Step, (String, String))],
    /// Whether the run is the one that the scenario's description and guide describe, so that their
    /// text can be shown.
    pub is_as_written: bool,
    /// Whether to limit the number of steps to [`STEPS_MAX`] even if the scenario is not a lesson.
    pub is_brief: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct FlowViolation {
    pub check: String,
    pub detail: String,
    /// The record that the check has reported.
    pub place: Option<(TopicPartition, Offset)>,
}

/// The index from which the Flow view of any step of a run is computed.
#[derive(Clone, Debug, Default)]
pub struct Flow {
    pub(crate) names: Names,
    participants: Participants,
    history: History,
    script: LessonScript,
    steps: Vec<FlowStep>,
    /// The caption of each step. A live run stores its captions itself.
    captions: Vec<subject::Caption>,
    theme: Option<Theme>,
    plans: plan::Plans,
    /// The shown steps, which are equally far apart below the stage.
    axis: Vec<(Step, Instant)>,
    /// The periods in which the subject of the main incident waited, each with its reason.
    pub(crate) waits: Vec<tribunal_core::internal::WaitPeriod>,
    walkthrough: Option<Walkthrough>,
    scenario: Option<Arc<Scenario>>,
    /// Whether the run has so few records that each of them is shown and named.
    is_low_traffic: bool,
    /// Whether the run is still in progress (see [`LiveFlow`]).
    pub(crate) is_live: bool,
    /// Whether the shown steps are those that the author has declared.
    pub(crate) is_directed: bool,
    /// The scenario's description, or an empty string if it does not apply to this run.
    description: String,
    violations: BTreeMap<Step, FlowViolation>,
    regions: Vec<Region>,
    read_committed: BTreeSet<ProcessId>,
}

impl Flow {
    #[must_use]
    pub fn new(input: FlowInput<'_>) -> Self {
        let violations =
            input.violations.iter().cloned().map(|(step, (check, detail))| {
                (step, FlowViolation { check, detail, place: None })
            });
        Self::with_walkthrough(input, violations.collect(), None, None, None)
    }

    /// Returns the steps up to `last` at which an application or a service printed a line.
    pub(crate) fn output_until(&self, last: Step) -> &[Step] {
        let output = &self.participants.output;
        output.get(..output.partition_point(|step| *step <= last)).unwrap_or_default()
    }

    /// Only the `trace` of the events has the harm of a recovery phase that it does not contain.
    /// `findings` replaces the violations of `input`.
    pub(crate) fn with_walkthrough(
        input: FlowInput<'_>,
        findings: Vec<(Step, FlowViolation)>,
        trace: Option<&Trace>,
        mut walkthrough: Option<Walkthrough>,
        theme: Option<Theme>,
    ) -> Self {
        let FlowInput { events, names, scenario, is_as_written, .. } = input;
        let participants = Participants::from_events(events, names);
        let sampled = scenario.map(|scenario| match events.first().map(|first| &first.fact) {
            Some(Fact::World(WorldFact::RunStarted { run })) => scenario.for_seed(run.seed),
            _ => scenario.for_seed(scenario.seed),
        });
        let skips_tail = sampled.as_ref().is_some_and(|it| it.guarantees().skips_tail);
        let mut history = History::from_events(events, &participants, names, skips_tail);
        let timers = scenario.map(|scenario| match trace {
            Some(trace) => trace_notes(scenario, trace, NoteKind::Timer),
            None => replayed_notes(scenario, events, NoteKind::Timer),
        });
        timers.into_iter().flatten().for_each(|note| history.activity.observe_note(note));
        let script = scenario
            .map(|scenario| LessonScript::from_scenario(scenario, events, is_as_written))
            .unwrap_or_default();
        let is_lesson = !script.texts.is_empty() || !script.lesson.title.is_empty();
        let mut violations: Vec<Step> = findings.iter().map(|(step, _)| *step).collect();
        if let Some(walkthrough) = &mut walkthrough {
            walkthrough.resolve_faults(events, |fact| {
                matches!(
                    fact,
                    FaultFact::FaultStruck { fault, .. } if history.faults.contains_key(fault)
                )
            });
            violations.extend(&walkthrough.events);
        }
        let follows_record =
            walkthrough.as_ref().is_some_and(|walkthrough| walkthrough.record.is_some());
        let budget = ((is_lesson || (input.is_brief && walkthrough.is_none())) && !follows_record)
            .then_some(STEPS_MAX);
        let mut source = steps::StepInputs {
            events,
            participants: &participants,
            history: &history,
            script: &script,
            violations: &violations,
            budget,
        };
        // With few records, every event of the followed record is in a step anyway, and similar
        // events can share one.
        if follows_record && source.is_low_traffic() {
            source.violations = &[];
        }
        let mut flow = Self {
            names: names.clone(),
            captions: Vec::new(),
            plans: plan::Plans::default(),
            axis: Vec::new(),
            waits: Vec::new(),
            theme: theme.or(walkthrough.as_ref().map(|it| (it.figure, it.partition))),
            walkthrough,
            scenario: scenario.map(|it| Arc::new(it.clone())),
            steps: source.steps(),
            is_low_traffic: source.is_low_traffic(),
            is_live: false,
            is_directed: false,
            description: scenario
                .filter(|_| is_as_written)
                .map(|scenario| scenario.story.clone())
                .unwrap_or_default(),
            violations: findings.into_iter().rev().collect(),
            regions: scenario
                .map(|scenario| scenario.geography.regions.clone())
                .unwrap_or_default(),
            read_committed: scenario
                .map(|scenario| scenario.guarantees().read_committed)
                .unwrap_or_default(),
            participants,
            history,
            script,
        };
        let result = flow.steps.iter().rfind(|it| it.kind == StepKind::Result).map(|it| it.step);
        if let Some((scenario, end)) = sampled.zip(result.or(events.last().map(|last| last.step)))
            && !flow.participants.subscribers.is_empty()
        {
            let impact = match trace.filter(|_| result.is_some()) {
                Some(trace) => Verdict::from_trace(&scenario, trace).0.impact().clone(),
                None => {
                    let mut checks = checks_for(&scenario);
                    checks.enable_client_summary();
                    events.iter().for_each(|event| checks.observe(event));
                    checks.impact()
                }
            };
            flow.history.settle_skips(&flow.participants, &impact, end);
        }
        flow.narrate(events, is_as_written);
        flow.update_axis();
        flow
    }

    /// Returns the steps that the arrow keys and the animation visit, in order.
    #[must_use]
    pub fn steps(&self) -> &[FlowStep] {
        &self.steps
    }

    /// Returns the index of the step of the view that is at this step of the run.
    #[must_use]
    pub fn index_of(&self, step: Step) -> Option<usize> {
        self.steps.binary_search_by_key(&step, |it| it.step).ok()
    }

    /// Returns the lesson's title, or an empty string.
    #[must_use]
    pub fn title(&self) -> &str {
        &self.script.lesson.title
    }

    /// Returns the settings of the author's fix, which applies only to the run as it is written.
    pub(crate) fn declared_fix(&self) -> Option<&[String]> {
        self.script.lesson.direction.trial.as_deref().filter(|_| self.is_directed)
    }

    /// Returns whether the run has no topic apart from internal ones, so that the view has nothing
    /// to draw by default.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.participants.partition_rows.iter().all(|partition_row| partition_row.is_internal)
    }

    /// Returns the name of the group that [`ObjectId::Group`](diagram::ObjectId::Group) refers to.
    pub(crate) fn group_id(&self, index: usize) -> Option<&tribunal_core::event::GroupId> {
        self.participants.subscribers.get(index)?.group()
    }

    /// Returns the first partition that the caption of a step names, unless the author has left it out
    /// of the cast.
    pub(crate) fn named_partition(&self, step: Step) -> Option<TopicPartition> {
        let named = self.captions.get(self.index_of(step)?)?.subject.partitions.first()?;
        let (row, cast) =
            (self.participants.partition_row(*named)?, &self.script.lesson.direction.cast);
        let reference = Reference::Partition(row.topic.clone(), row.id.partition, None);
        (cast.is_empty() || cast.contains(&reference)).then_some(*named)
    }

    /// Returns whether the shown steps lead to one point, instead of being all that happens.
    fn has_subject(&self) -> bool {
        self.is_directed || self.walkthrough.is_some()
    }

    /// Returns whether the run has random faults, most of which are unrelated to any one step.
    fn is_random(&self) -> bool {
        self.scenario.as_ref().is_some_and(|it| it.chaos.is_some())
    }

    /// Returns the number of partitions that a group has revoked since the first step, which
    /// excludes the group's startup.
    fn revoked(&self, subscriber: usize, step: Step) -> u64 {
        let (first, totals) = (
            self.steps.first().map_or(step, |first| first.step.min(step)),
            self.history.consumption.get(subscriber),
        );
        totals
            .filter(|_| !self.is_live)
            .map_or(0, |totals| totals.revoked.total(step) - totals.revoked.total(first))
    }

    /// Returns the diagram at `step`. `view` must be the state of the cluster at that step.
    #[must_use]
    pub fn frame(
        &self,
        events: &[Event],
        view: &View,
        step: Step,
        options: &FlowOptions,
    ) -> FlowFrame {
        self.snapshot(events, view, step)
            .diagram(options, diagram::Selection::default())
            .frame(options)
    }

    /// Returns the run at `step`. `view` must be the state of the cluster at that step.
    #[must_use]
    pub fn snapshot<'a>(
        &'a self,
        events: &'a [Event],
        view: &'a View,
        step: Step,
    ) -> diagram::Snapshot<'a> {
        diagram::Snapshot { flow: self, events, view, step }
    }

    pub(crate) fn captioned_step(&self, index: usize) -> Option<(&FlowStep, &str)> {
        Some((self.steps.get(index)?, &self.captions.get(index)?.text))
    }

    /// Returns whether the author's introduction refers to an offset.
    pub(crate) fn opens_with_offset(&self) -> bool {
        let mut references = self.script.lesson.flow.references.iter();
        references.any(|reference| matches!(reference, Reference::Partition(_, _, Some(_))))
    }

    /// Returns the longest captions of the shown steps, for which a layout must leave room.
    pub(crate) fn longest_captions(&self) -> impl Iterator<Item = &str> {
        let mut all = Vec::from_iter(
            self.captioned_steps()
                .filter(|(step, _)| step.matters)
                .take(STEPS_MAX * 2)
                .map(|(_, text)| text),
        );
        all.sort_unstable_by_key(|text| std::cmp::Reverse(text.len()));
        all.into_iter().take(2)
    }

    /// Returns the steps of a complete run with their captions.
    pub(crate) fn captioned_steps(
        &self,
    ) -> impl DoubleEndedIterator<Item = (&FlowStep, &str)> + Clone {
        self.steps.iter().zip(self.captions.iter().map(|it| it.text.as_str()))
    }

    /// Describes the step with the given index. `view` must be the state of the cluster at that
    /// step.
    #[must_use]
    pub fn caption(&self, events: &[Event], view: &View, index: usize) -> String {
        self.captions
            .get(index)
            .map_or_else(|| caption::caption(self, events, view, index).text, |it| it.text.clone())
    }
}
