//! The state of the terminal UI, which consists of the recording, the cursor and the display
//! options.
//!
//! Invariant: `view` and `story` describe the step at `cursor`, and `before` describes the previous
//! key event. When the cursor is on a fault, the view already shows the link failures that the
//! fault causes. `other` holds a second run if and only if `fork` is set, and that run is
//! positioned at the same time.

use std::collections::BTreeSet;
use std::sync::Arc;

use tribunal_console::position::{RunPosition, read_position};
use tribunal_core::event::{ClientFact, Event, Fact, LogFact};
use tribunal_core::ids::{Offset, Step};
use tribunal_core::scenario::Layer;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::View;
use tribunal_core::trace::explanation::{EventExplanation, explain};
use tribunal_core::trace::find::Kind;
use tribunal_core::trace::fold;
use tribunal_core::trace::internal::CommandLine;
use tribunal_core::trace::view::{GroupView, PartitionView};
use tribunal_core::trial::point_of_no_return::PointOfNoReturn;

use super::follow::FollowedRecord;
use super::fork::Fork;
use super::guide::GuideState;
use super::recording::{RecordedPartition, Recording};
use super::what_if::Menu;
pub use crate::panes::ViewKind;

/// Where the user goes after leaving a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Exit {
    #[default]
    Quit,
    Back,
    NextLesson,
    Exercise,
}

#[derive(Clone, Debug)]
pub struct Model {
    pub recording: Arc<Recording>,
    /// The state of the cluster at the cursor.
    pub view: View,
    /// The state of the cluster at the previous key event, which is used to highlight changes.
    pub before: View,
    pub story: EventExplanation,
    pub shows: ViewKind,
    /// The pictures from which the current one was opened, with the latest last.
    pub(crate) trail: Vec<ViewKind>,
    pub(crate) table: crate::flow::table::TableOptions,
    pub(crate) record: crate::panes::record::OpenRecord,
    /// Whether the open help lists all keys instead of the essential ones.
    pub(crate) lists_all_keys: bool,
    /// No view uses this field anymore (see `selection`).
    pub focus: Focus,
    /// No view uses this field anymore (see `selection`).
    pub server: usize,
    /// The index of the partition that the user selected. If this is `None`, [`Model::partition`]
    /// chooses a default.
    pub chosen: Option<usize>,
    /// The index of the group that the user selected. If this is `None`, [`Model::group`] chooses a
    /// default.
    pub chosen_group: Option<usize>,
    /// The index of the selected partition within the selected group.
    pub row: usize,
    /// The collapsed events that the arrow keys visit anyway, identified by their first step.
    pub unfolded: BTreeSet<Step>,
    /// Whether the arrow keys visit all steps, instead of only those that matter.
    pub unfolds_all: bool,
    /// The zoom level of the ownership chart. Level 0 shows the whole run, and each further level
    /// shows a quarter of the previous span.
    pub span: u32,
    /// The event kind that the `[` and `]` keys jump to when no search is active.
    pub kind: Kind,
    /// The search text. The `[` and `]` keys jump between the search matches.
    pub searched: Option<String>,
    pub zoom: Zoom,
    /// The layers whose figure replaces that of each step (see `selection`).
    pub layers: BTreeSet<Layer>,
    /// Whether the user has opened the inspector.
    pub with_internals: bool,
    /// Whether the Messages view shows routine messages, such as heartbeats.
    pub with_routine: bool,
    /// The user's scroll position in the log, or `None` if the visible offsets follow the cursor.
    pub hand: Option<ManualWindow>,
    /// The record that the user is following. The arrow keys step through the followed record's
    /// history.
    pub followed: Option<FollowedRecord>,
    /// The user's what-if changes, together with the recording of the original run.
    pub fork: Option<Arc<Fork>>,
    /// The original run, positioned at the same time as the modified run.
    pub other: Option<Box<Model>>,
    /// The index of the cursor's row in the comparison of the two runs.
    pub compared: usize,
    /// The original run and its cursor position, if a shrunk run is being shown.
    pub(super) before_shrink: Option<(Arc<Recording>, Step)>,
    /// The small version of a failing run, once it is known.
    pub(crate) small: Option<Arc<Recording>>,
    /// The progress of the search for the small version.
    pub(crate) shrinking: Option<String>,
    /// The fraction of reruns that still fail when the random choices change, measured at several
    /// points in the run.
    pub doom: Option<Arc<PointOfNoReturn>>,
    /// A side effect that the terminal must perform on behalf of the model.
    pub effect: Option<ScreenEffect>,
    /// The user's progress through the guide.
    pub guide: GuideState,
    /// Whether the explanation pane shows the causes of the event.
    pub shows_causes: bool,
    pub is_playing: bool,
    /// The playback speed as a power of two: 0 is x1, 1 is x2 and -1 is x1/2.
    pub speed: i8,
    /// The wall-clock time since playback reached the last key event.
    pub waited: Duration,
    /// The wall-clock time for which the message of the current step has traveled.
    pub(crate) motion: Option<Duration>,
    /// Whether messages travel, or are only shown at rest.
    pub(crate) has_motion: bool,
    pub overlay: ScreenOverlay,
    /// A message that the footer shows until the next key press.
    pub notice: Option<String>,
    pub is_done: bool,
    /// Where the user goes when `is_done` is set.
    pub exit: Exit,
    /// Whether `Esc` has a home screen to return to.
    pub has_home: bool,
    pub selection: crate::flow::diagram::Selection,
    /// The command that the playground executes first when it continues this run.
    pub pending: Option<super::command::ClusterCommand>,
    cursor: Step,
    /// The step at which the terminal UI opened.
    pub(super) initial_step: Step,
}

/// A range of offsets that the user has scrolled to. The range stays in place when the cursor
/// moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ManualWindow {
    /// The offset that was visible before scrolling, or `None` if the range stays relative to the
    /// log end offset.
    pub around: Option<Offset>,
    /// The scroll distance, in offsets.
    pub by: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Focus {
    Servers,
    #[default]
    Partitions,
}

/// The size at which records are drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Zoom {
    /// Shows record keys if all records fit, and uses two columns per record otherwise.
    #[default]
    Fitting,
    /// Always shows keys.
    Keys,
    /// Uses two columns per record.
    Compact,
    /// Uses one column per record.
    Dense,
    /// Fits the whole log on the screen, so several records may share a column.
    Whole,
}

impl Zoom {
    #[must_use]
    pub fn next(self) -> Self {
        match self {
            Self::Fitting => Self::Keys,
            Self::Keys => Self::Compact,
            Self::Compact => Self::Dense,
            Self::Dense => Self::Whole,
            Self::Whole => Self::Fitting,
        }
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Fitting => "auto",
            Self::Keys => "keys",
            Self::Compact => "compact",
            Self::Dense => "dense",
            Self::Whole => "whole log",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScreenEffect {
    /// Writes a scenario to a new file.
    Save { name: String, text: String },
    /// Copies text to the clipboard.
    Copy(String),
    /// Shrinks the run ([`Model::shrink_run`]), which takes several seconds.
    Shrink,
    /// Finds the step at which the failure became inevitable ([`Model::find_point_of_no_return`]),
    /// which takes several seconds.
    Doom,
    /// Continues from the current step in the playground (see [`Model::playground_start`]).
    Playground,
}

/// The input of the setting prompt, and the reason why it was rejected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettingPrompt {
    pub text: String,
    pub refused: Option<String>,
    /// The configuration keys that contain the typed text.
    pub keys: Vec<String>,
}

/// A menu, prompt or other modal element shown on top of the view.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ScreenOverlay {
    #[default]
    None,
    Help,
    /// The help page that explains the view's symbols.
    Shapes,
    /// The menu of event kinds, with the index of the selected kind.
    Kinds(usize),
    /// The what-if menu of settings and faults.
    WhatIf(Menu),
    /// The prompt in which the user enters a setting for a what-if run.
    Setting(SettingPrompt),
    /// The prompt for the step or time to jump to, with the text typed so far.
    GoTo(String),
    /// The search prompt.
    Search(String),
    /// A guide question that is waiting for the user's answer.
    Question,
    /// The answer to a question in the guide.
    Answer,
}

impl Model {
    #[must_use]
    pub fn new(recording: Arc<Recording>) -> Self {
        let mut model = Self {
            view: View::new(),
            before: View::new(),
            story: EventExplanation::default(),
            shows: ViewKind::Logs,
            trail: Vec::new(),
            table: Default::default(),
            record: Default::default(),
            lists_all_keys: false,
            focus: Focus::Partitions,
            server: 0,
            chosen: None,
            chosen_group: None,
            row: 0,
            unfolded: BTreeSet::new(),
            unfolds_all: false,
            span: 0,
            kind: Kind::Election,
            searched: None,
            zoom: Zoom::Fitting,
            layers: BTreeSet::new(),
            with_internals: false,
            with_routine: false,
            hand: None,
            followed: None,
            fork: None,
            other: None,
            compared: 0,
            before_shrink: None,
            small: None,
            shrinking: None,
            doom: None,
            effect: None,
            guide: GuideState::default(),
            shows_causes: false,
            is_playing: false,
            speed: 0,
            waited: Duration::ZERO,
            motion: None,
            has_motion: true,
            overlay: ScreenOverlay::None,
            notice: None,
            is_done: false,
            exit: Exit::Quit,
            has_home: false,
            selection: crate::flow::diagram::Selection::default(),
            pending: None,
            cursor: Step(0),
            initial_step: Step(0),
            recording,
        };
        model.move_to(Step(0));
        model
    }

    #[must_use]
    pub fn cursor(&self) -> Step {
        self.cursor
    }

    #[must_use]
    pub fn now(&self) -> Instant {
        self.view.at()
    }

    /// Returns the command that reproduces this frame.
    #[must_use]
    pub fn command(&self) -> String {
        let frame = CommandLine::default().options(super::source::frame_options(self));
        self.recording.command.clone() + &frame.to_suffix()
    }

    /// Moves the cursor to the position at which the UI opens. The Flow view opens at its
    /// introduction.
    ///
    /// If the run has a guide, that position is the last key event before the first record or
    /// fault, because everything earlier is setup. Without a guide, the position is the last key
    /// event before the first problem, which may be thousands of events into the run. If the run
    /// has no record, fault or problem, the cursor stays at the start.
    pub fn move_to_initial_step(&mut self) {
        let problem =
            self.recording.troubles.first().filter(|_| self.recording.guide.moments.is_empty());
        let before_problem = problem.and_then(|problem| self.recording.key_event_before(*problem));
        let flow_start =
            self.steps_through_flow().then(|| self.flow().steps().first().map(|first| first.step));
        if let Some(step) = flow_start
            .flatten()
            .or(before_problem)
            .or_else(|| fold::before_first_activity(self.recording.events()))
        {
            self.initial_step = step;
            self.move_to(step);
        }
    }

    /// Advances the UI's opening position to the first appended record if the logs would otherwise
    /// be empty. This prevents the first frame from showing only empty logs. The Flow view has its
    /// own first step.
    pub fn open_at_first_record(&mut self) {
        let is_record = |event: &&Event| {
            matches!(event.fact, Fact::Log(LogFact::RecordsAppended { .. })) && event.is_key_event()
        };
        let events = self.recording.events();
        let mut after_send = events.iter().skip_while(|event| {
            !matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. }))
        });
        if let Some(step) = after_send
            .find(is_record)
            .map(|event| event.step)
            .filter(|step| *step > self.cursor && !self.shows.is_flow())
        {
            self.initial_step = step;
            self.move_to(step);
        }
    }

    /// Returns the last step that may be shown.
    #[must_use]
    pub fn horizon(&self) -> Step {
        self.recording.last()
    }

    /// Returns whether the cursor is at the start of the run or at the position where the UI
    /// opened. The UI shows the run's introduction in either case.
    #[must_use]
    pub fn is_at_beginning(&self) -> bool {
        self.cursor == Step(0) || self.cursor == self.initial_step
    }

    /// Returns the introduction that is shown when the UI opens. The introduction is the run's
    /// description, or the run's result if there is no description.
    #[must_use]
    pub fn introduction(&self) -> Option<String> {
        let recording = &self.recording;
        if !self.is_at_beginning() || self.fork.is_some() {
            return None;
        }
        if !recording.about.is_empty() {
            return Some(recording.about.clone());
        }
        let is_before_problem = self.cursor == self.initial_step && !recording.troubles.is_empty();
        is_before_problem.then(|| format!("In this run: {}.", recording.result.lines().join("; ")))
    }

    /// Moves the cursor, stopping at the last step, and moves the other run to the same time.
    pub fn move_to(&mut self, step: Step) {
        self.set_cursor(step);
        self.follow_step(self.cursor);
    }

    /// Moves the cursor in this run without moving the cursor in the compared run.
    pub(super) fn set_cursor(&mut self, step: Step) {
        let recording = Arc::clone(&self.recording);
        let step = step.min(recording.last());
        // Replaying from a checkpoint is the main cost, so continue from the closest view that is
        // already computed.
        let view_from = |cached: [&View; 2], step: Step| {
            let from = cached
                .into_iter()
                .filter(|view| view.step().is_some_and(|at| at <= step))
                .max_by_key(|view| view.step());
            match from {
                Some(view) => recording.course.view_from(recording.events(), view, step),
                None => recording.course.view_at(recording.events(), step),
            }
        };
        let before = match recording.key_event_before(step) {
            Some(key_event) => {
                view_from([&self.view, &self.before], recording.skip_link_changes(key_event))
            }
            None => View::new(),
        };
        self.view = view_from([&self.view, &before], recording.skip_link_changes(step));
        self.before = before;
        self.story = if step == recording.last() {
            recording.ending.clone()
        } else {
            explain(recording.events(), &recording.names, &recording.course, step)
        };
        self.cursor = step;
    }

    /// Moves to a step (`412`, `#412`) or a time (`1.284s`, `1284ms`). Returns `false` if the text
    /// is neither a step nor a time.
    pub fn move_to_text(&mut self, text: &str) -> bool {
        match read_position(text) {
            Some(RunPosition::Step(step)) => self.move_to(step),
            Some(RunPosition::Time(time)) => self.move_to(self.recording.trace.step_at(time)),
            None => return false,
        }
        true
    }

    /// Returns the index of the selected partition. If the user has not chosen a partition and a
    /// check is violated at the cursor, the default is the partition of that violation. Otherwise,
    /// the default is the first partition that a producer writes to.
    #[must_use]
    pub fn partition(&self) -> usize {
        self.chosen
            .or_else(|| self.violation_position().map(|(index, _)| index))
            .unwrap_or(self.recording.first)
    }

    /// Returns the index of the selected group. If the user has not chosen a group, the default is
    /// the group of the event at the cursor.
    #[must_use]
    pub fn group(&self) -> usize {
        let event_group = || {
            let event = self.recording.trace.event(self.cursor)?;
            let is_match = |group: &GroupView| match &event.fact {
                Fact::Group(fact) => {
                    fact.group().is_some_and(|group_id| group_id.as_str() == group.group.as_str())
                }
                _ => group.consumers.iter().any(|consumer| consumer.process == event.process),
            };
            self.recording.groups.iter().position(is_match)
        };
        self.chosen_group.or_else(event_group).unwrap_or(0)
    }

    #[must_use]
    pub fn selected_partition(&self) -> Option<&RecordedPartition> {
        self.recording.partitions.get(self.partition())
    }

    /// Returns the partition index and offset at which a check is violated at the cursor.
    fn violation_position(&self) -> Option<(usize, Offset)> {
        self.recording.violations_at(self.cursor).find_map(|finding| {
            let (partition, offset) = finding.place?;
            let index = self
                .recording
                .partitions
                .iter()
                .position(|recorded| recorded.id == Some(partition))?;
            Some((index, offset))
        })
    }

    /// Returns the offset to keep visible when the user has not scrolled, or `None` to show the end
    /// of the log.
    #[must_use]
    pub fn anchor_offset(&self) -> Option<Offset> {
        let followed = self.followed.as_ref().map(|followed| followed.record);
        let followed = followed.filter(|record| {
            self.selected_partition().is_some_and(|recorded| recorded.id == Some(record.partition))
        });
        let violation_offset = || {
            self.violation_position()
                .filter(|(index, _)| *index == self.partition())
                .map(|(_, offset)| offset)
        };
        followed.map(|record| record.offset).or_else(violation_offset)
    }

    /// Returns the state of a partition at the cursor. The state is empty before the partition's
    /// first event.
    #[must_use]
    pub fn partition_view(&self, recorded: &RecordedPartition) -> PartitionView {
        let existing = recorded.id.and_then(|id| self.view.partition(id));
        let existing = existing.filter(|partition| !partition.replicas.is_empty());
        existing.cloned().unwrap_or_else(|| {
            PartitionView::empty(recorded.id.unwrap_or_default(), &recorded.replicas)
        })
    }
}
