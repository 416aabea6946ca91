//! Connects the model to the Flow view: the index of the run, the user's choices and the steps that
//! the arrow keys visit.

use crate::flow::diagram::Snapshot;
use crate::flow::{FlowStep, FlowViolation, StepKind};
use std::sync::{Arc, OnceLock};

use tribunal_core::ids::{Digest, Offset, Step};
use tribunal_core::internal::{Note, NoteKind, RecordHeaders, has_applications};
use tribunal_core::time::Duration;
use tribunal_core::trace::history::History as RecordHistory;
use tribunal_core::trace::internal::read_notes;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};

use super::model::Zoom;
use super::update::step_duration;
use super::{Model, Recording};
use crate::flow::record::find_headers;
use crate::flow::{CellSize, Flow, FlowInput, FlowOptions, SentRecord, Walkthrough};
use crate::panes::ViewKind;
use tribunal_core::check::Harm;

/// The factor by which playback is slower in the Flow view, where every step has a caption to read.
const SLOWDOWN: u64 = 4;
/// The time that a message takes after a key press.
const MOTION: Duration = Duration::from_millis(300);
/// The number of positions at which a traveling record is drawn.
const ANIMATION_FRAMES: u64 = 12;

/// The Flow view's index and the diagnosis of a recording. Each is computed when it is first shown.
#[derive(Clone, Debug, Default)]
pub struct FlowCache(pub(crate) CachedValues);

#[derive(Clone, Debug, Default)]
pub(crate) struct CachedValues {
    pub(crate) share_groups: OnceLock<Arc<crate::panes::groups::ShareGroups>>,
    index: OnceLock<Arc<Flow>>,
    records: OnceLock<Arc<RecordHistory>>,
    pub(super) headers: OnceLock<Vec<Note>>,
    has_applications: OnceLock<bool>,
    theme: Option<crate::flow::Theme>,
    /// The number of steps of the full run, if this is its small version.
    steps_max: Option<usize>,
    problem: OnceLock<Option<(Step, Arc<tribunal_core::trace::view::View>)>>,
    /// The value from which [`Recording::command`] was rendered.
    pub(super) source: Option<super::source::Source>,
    pub(super) diagnosis: OnceLock<Diagnosis>,
    pub(super) incident: OnceLock<Option<Incident>>,
}

impl Recording {
    pub(crate) fn record_history(&self) -> &RecordHistory {
        self.flow.0.records.get_or_init(|| Arc::new(RecordHistory::from_events(self.events())))
    }

    /// Returns the headers that an external application has sent with a record.
    pub(crate) fn headers(&self, digest: Digest) -> Option<&RecordHeaders> {
        let notes = self.flow.0.headers.get_or_init(|| read_notes(&self.trace, NoteKind::Headers));
        find_headers(notes.iter(), digest).map(|(_, headers)| headers)
    }

    /// Returns whether external applications have taken part in the run.
    pub(crate) fn has_applications(&self) -> bool {
        *self.flow.0.has_applications.get_or_init(|| {
            let scenario = self.scenario.as_deref().filter(|scenario| scenario.services.is_empty());
            scenario.is_some_and(|scenario| has_applications(scenario, self.events()))
        })
    }

    fn index(
        &self,
        walkthrough: Option<Walkthrough>,
        is_as_written: bool,
        is_brief: bool,
    ) -> Arc<Flow> {
        let follows_record =
            walkthrough.as_ref().is_some_and(|walkthrough| walkthrough.record.is_some());
        let violated = self.violated_checks().filter(|_| !follows_record);
        let violations = violated.map(|(step, finding)| {
            let (check, detail) = (finding.name.clone(), finding.detail.clone());
            (step, FlowViolation { check, detail, place: finding.place })
        });
        let (events, names, scenario) = (self.events(), &self.names, self.scenario.as_deref());
        let input = FlowInput { events, names, scenario, violations: &[], is_as_written, is_brief };
        let mut flow = Flow::with_walkthrough(
            input,
            violations.collect(),
            Some(&self.trace),
            walkthrough,
            self.flow.0.theme,
        );
        if let Some(count) = self.flow.0.steps_max.filter(|_| !follows_record) {
            flow.limit_steps(count);
        }
        let incident = (!follows_record).then(|| self.measured_incident()).flatten();
        flow.waits =
            incident.map(tribunal_core::internal::wait_periods).unwrap_or_default().to_vec();
        Arc::new(flow)
    }

    /// Makes the Flow view use the figure and the partition of another run's incident, which this
    /// run may no longer have.
    #[must_use]
    pub fn drawn_like(mut self, original: &Self) -> Self {
        self.flow.0.theme = original.walkthrough().map(|it| (it.figure, it.partition));
        self
    }

    /// Gives the Flow view no more steps than it has for `full`, of which this is the small version.
    pub(super) fn no_longer_than(mut self, full: &Self) -> Self {
        let index = full.flow.0.index.get().cloned();
        let index = index.unwrap_or_else(|| full.index(full.walkthrough(), false, false));
        self.flow.0.steps_max = Some(index.steps().iter().filter(|it| it.matters).count());
        self
    }

    /// Limits the Flow view to the steps of an animation, which follows a record if one is given.
    /// `is_as_written` says whether the scenario's description and guide apply to this run.
    #[must_use]
    pub fn for_animation(mut self, is_as_written: bool, followed: Option<SentRecord>) -> Self {
        let walkthrough = match followed {
            Some(record) => Some(Walkthrough::for_record(record, self.events(), &self.names)),
            None => self.walkthrough(),
        };
        self.flow.0.index =
            self.index(walkthrough, is_as_written && followed.is_none(), true).into();
        self
    }
}

impl Model {
    /// Returns the incidents of the run. The list is empty while a question hides later events,
    /// because an incident reveals them.
    pub(crate) fn incidents(&self) -> &[Incident] {
        (!self.is_future_hidden())
            .then(|| self.recording.diagnosis())
            .flatten()
            .map_or(&[], |diagnosis| &diagnosis.incidents)
    }

    /// Returns the run at the cursor. The ending of a walkthrough describes its problem, so it shows
    /// the moment at which that is visible, unless its author has written it. So does an introduction whose author refers to an offset.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot<'_> {
        let (recording, flow) = (&self.recording, self.flow());
        let is_opening = flow
            .steps()
            .first()
            .is_some_and(|it| it.step == self.cursor() && it.kind == StepKind::Opening);
        let shows_problem = self.picture() == ViewKind::Flow
            && flow.has_walkthrough()
            && flow.followed().is_none()
            && ((is_opening && flow.opens_with_offset())
                || (self.is_at_ending() && flow.declared_ending().is_none()));
        let find = || {
            // The ending must not go back behind a step that the user has already seen.
            let previous = flow.steps().iter().rev().skip(1).find(|step| step.matters);
            let is_latest = |step: &&FlowStep| previous.is_none_or(|own| own.step <= step.step);
            let problem = self.step_of_problem().filter(|step| flow.is_directed || is_latest(step));
            let step = problem.or(flow.steps().last())?;
            Some((step.step, Arc::new(recording.course.view_at(recording.events(), step.shown))))
        };
        match shows_problem.then(|| recording.flow.0.problem.get_or_init(find).as_ref()).flatten() {
            Some((step, view)) => flow.snapshot(recording.events(), view, *step),
            None => self.snapshot_at_cursor(),
        }
    }

    pub(crate) fn snapshot_at_cursor(&self) -> Snapshot<'_> {
        // The stage has room for the steps that a question still hides.
        self.flow().snapshot(self.whole_recording().events(), &self.view, self.cursor())
    }

    /// Returns the step that shows a problem from which the cluster can recover without a trace.
    fn step_of_problem(&self) -> Option<&FlowStep> {
        let (incident, mut steps) = (self.recording.incident()?, self.flow().steps().iter());
        match incident.kind {
            Harm::Inconsistent => {
                let (at, _) = self
                    .recording
                    .violated_checks()
                    .find(|it| incident.check == Some(it.1.name.as_str()))?;
                steps.find(|it| it.events.contains(&at))
            }
            Harm::Leaderless | Harm::NoController => steps.rfind(|it| it.at <= incident.at),
            _ => None,
        }
    }

    /// Returns the index of the whole run. While a question hides later events, the layout still
    /// reserves their space.
    #[must_use]
    pub fn flow(&self) -> &Flow {
        let recording = self.whole_recording();
        recording.flow.0.index.get_or_init(|| {
            let is_as_written = self.fork.is_none()
                && recording.scenario.as_ref().is_some_and(|it| it.settings.is_empty());
            recording.index(recording.walkthrough(), is_as_written, false)
        })
    }

    /// Returns whether the picture is a stage with lanes, which a text can cover.
    pub(crate) fn has_fixed_cast(&self) -> bool {
        let (events, options) = (self.whole_recording().events(), self.flow_options((0, 0)));
        self.picture() == ViewKind::Flow
            && self.flow().plan(events, &options, self.selection).is_some()
    }

    /// Returns the captions that need the most room.
    pub(crate) fn longest_captions(&self) -> Vec<&str> {
        self.flow().longest_captions().collect()
    }

    /// Returns the user's choices for a diagram of the given size.
    #[must_use]
    pub fn flow_options(&self, (columns, rows): (i32, i32)) -> FlowOptions {
        let followed = self.followed.as_ref().map(|followed| followed.record);
        let selection = self.chosen.and_then(|index| self.recording.partitions.get(index)?.id);
        let around = self
            .hand
            .map_or(followed.map(|record| record.offset), |manual_scroll| manual_scroll.around);
        let delta = self.hand.map_or(0, |manual_scroll| manual_scroll.by);
        FlowOptions {
            columns,
            rows,
            selected: followed.map(|record| record.partition).or(selection),
            toggled: self.layers.clone(),
            cells: match self.zoom {
                Zoom::Fitting => CellSize::Fitting,
                Zoom::Keys => CellSize::Keys,
                Zoom::Compact | Zoom::Dense => CellSize::Squares,
                Zoom::Whole => CellSize::Bar,
            },
            around: around.map(|around| Offset(around.0.saturating_add_signed(delta.max(0)))),
            scrolled: delta.min(0).unsigned_abs(),
            ..FlowOptions::default()
        }
    }

    /// Returns whether the arrow keys and playback move through the steps of the Flow view.
    #[must_use]
    pub fn steps_through_flow(&self) -> bool {
        self.is_walkthrough() && !self.flow().steps().is_empty()
    }

    /// Returns the first step of the Flow view after `step`, unless a question hides it.
    pub(super) fn flow_step_after(&self, step: Step) -> Option<Step> {
        self.shown_steps()
            .map(|(it, _)| it.step)
            .find(|next| *next > step)
            .filter(|next| *next <= self.recording.last())
    }

    pub(super) fn flow_step_before(&self, step: Step) -> Option<Step> {
        self.shown_steps().map(|(it, _)| it.step).rfind(|previous| *previous < step)
    }

    /// Returns the time for which playback shows each step.
    pub(super) fn step_length(&self) -> Duration {
        Duration(step_duration(self.speed).0 * if self.shows.is_flow() { SLOWDOWN } else { 1 })
    }

    /// Returns how far the records of the current step have traveled, in thousandths of their way.
    /// They travel during the first third of a step's playback.
    #[must_use]
    pub fn animation_progress(&self) -> Option<i64> {
        let elapsed = match self.is_playing {
            true => Some(self.waited.0 * 3 * ANIMATION_FRAMES / self.step_length().0.max(1)),
            false => self.motion.map(|time| time.0 * ANIMATION_FRAMES / MOTION.0),
        };
        let frame = elapsed.filter(|it| {
            *it < ANIMATION_FRAMES && self.picture() == ViewKind::Flow && self.has_motion
        })?;
        i64::try_from(frame * 1_000 / (ANIMATION_FRAMES - 1)).ok()
    }

    /// Starts to play the step that a key has just reached, if it has a message.
    #[cfg(not(target_family = "wasm"))]
    pub(super) fn start_motion(&mut self) {
        let has_message = || {
            let options = FlowOptions::default();
            let diagram = self.snapshot().diagram(&options, self.selection);
            diagram.links.iter().any(|link| !link.messages.is_empty())
        };
        self.motion = (self.has_motion
            && self.picture() == ViewKind::Flow
            && (self.is_paired() || has_message()))
        .then_some(Duration::ZERO);
    }

    #[cfg(not(target_family = "wasm"))]
    pub(super) fn advance_motion(&mut self, span: Duration) {
        self.motion = self.motion.map(|time| time.plus(span)).filter(|time| *time < MOTION);
    }
}
