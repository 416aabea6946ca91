//! The state of the screen: the recording, the cursor, and the display options.
//!
//! Invariant: `view` and `story` belong to `cursor`, `before` belongs to the beat before it. A view of a fault has the links that it cuts.
//! There is another run beside this one (`other`) exactly while there is a `fork`, and it stands at the same time.

use std::collections::BTreeSet;
use std::sync::Arc;

use tribunal::event::{ClientFact, Event, Fact, LogFact};
use tribunal::ids::{Offset, Step};
use tribunal::time::{Duration, Instant};
use tribunal::trace::View;
use tribunal::trace::find::Kind;
use tribunal::trace::fold;
use tribunal::trace::story::{Story, story};
use tribunal::trace::view::{GroupView, PartitionView};
use tribunal::trial::doom::Doom;

use super::follow::FollowedRecord;
use super::fork::Fork;
use super::guide::GuideState;
use super::position::{RunPosition, read_position};
use super::recording::{RecordedPartition, Recording};
use super::what_if::Menu;
pub use crate::panes::ViewKind;

#[derive(Clone, Debug)]
pub struct Model {
    pub recording: Arc<Recording>,
    /// The cluster at the cursor.
    pub view: View,
    /// The cluster at the beat before the cursor, to mark changes.
    pub before: View,
    pub story: Story,
    pub shows: ViewKind,
    /// The list of the Cluster view in which `↑ ↓` select.
    pub focus: Focus,
    /// The index of the selected server, in the order of the Cluster view.
    pub server: usize,
    /// The index of the partition that the user has selected. `None`: see [`Model::partition`].
    pub chosen: Option<usize>,
    /// The index of the group that the user has selected. `None`: see [`Model::group`].
    pub chosen_group: Option<usize>,
    /// The index of the selected partition of that group.
    pub row: usize,
    /// The folded lines of the Story view that are open, by their first step.
    pub unfolded: BTreeSet<Step>,
    pub unfolds_all: bool,
    /// The zoom level of the ownership chart: 0 is the whole run, each further level a quarter of the one before.
    pub span: u32,
    /// The kind that `[` and `]` jump to, unless a text is searched.
    pub kind: Kind,
    /// The text that `[` and `]` search.
    pub searched: Option<String>,
    pub zoom: Zoom,
    /// Whether the Cluster view shows epochs, metadata images and latencies.
    pub with_internals: bool,
    /// Whether the Messages view shows routine messages, such as heartbeats.
    pub with_routine: bool,
    /// Where the user has scrolled the offsets. `None`: the window follows the cursor.
    pub hand: Option<ManualWindow>,
    /// The record whose life the keys step through.
    pub followed: Option<FollowedRecord>,
    /// The changes that were tried, and the run without them.
    pub fork: Option<Arc<Fork>>,
    /// That run at the same time.
    pub other: Option<Box<Model>>,
    /// The index of the row at the cursor in the comparison of both runs.
    pub compared: usize,
    /// The run that was made small, and where its cursor stood.
    pub(super) larger: Option<(Arc<Recording>, Step)>,
    /// How often the run fails with other luck, along its way.
    pub doom: Option<Arc<Doom>>,
    /// What the terminal has to do for the user, since the model cannot.
    pub effect: Option<ScreenEffect>,
    /// The guided story.
    pub guide: GuideState,
    /// Whether the story pane shows the causes of the event.
    pub shows_causes: bool,
    pub is_playing: bool,
    /// The exponent of the speed: 0 is x1, 1 is x2, -1 is x1/2.
    pub speed: i8,
    /// Real time since the last beat.
    pub waited: Duration,
    pub overlay: ScreenOverlay,
    /// A message in the footer, until the next key.
    pub notice: Option<String>,
    pub is_done: bool,
    cursor: Step,
    /// Where the screen opened.
    pub(super) opening: Step,
}

/// A scrolled window of offsets. It does not move with the cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ManualWindow {
    /// The offset that the window showed before. `None`: the log end, which it continues to follow.
    pub around: Option<Offset>,
    /// How far it was scrolled, in offsets.
    pub by: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Focus {
    Servers,
    #[default]
    Partitions,
}

/// How large records are drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Zoom {
    /// With keys if all records fit, else two columns each.
    #[default]
    Fitting,
    /// With keys.
    Keys,
    /// Two columns each.
    Compact,
    /// One column each.
    Dense,
    /// The whole log: several records may share a column.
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
            Self::Fitting => "fitting",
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
    /// Copies a text to the clipboard.
    Copy(String),
    /// Makes the run small ([`Model::make_small`]), which takes seconds.
    Shrink,
    /// Finds out when the failure was decided ([`Model::find_doom`]), which takes seconds.
    Doom,
}

/// The text of a setting, and why it was refused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettingPrompt {
    pub text: String,
    pub refused: Option<String>,
    /// Keys that contain the text.
    pub keys: Vec<String>,
}

/// A window over the screen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ScreenOverlay {
    #[default]
    None,
    Help,
    /// The meaning of the view's symbols.
    Shapes,
    /// The menu of kinds, with the index of the selected one.
    Kinds(usize),
    /// The menu of settings and faults to try.
    WhatIf(Menu),
    /// The prompt for a setting to try.
    Setting(SettingPrompt),
    /// The prompt for a step or a time, with its text.
    GoTo(String),
    /// The prompt for a text to search.
    Search(String),
    /// An open question of the guide.
    Question,
    /// The answer to it.
    Answer,
}

impl Model {
    #[must_use]
    pub fn new(recording: Arc<Recording>) -> Self {
        let mut model = Self {
            view: View::new(),
            before: View::new(),
            story: Story::default(),
            shows: ViewKind::Logs,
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
            with_internals: false,
            with_routine: false,
            hand: None,
            followed: None,
            fork: None,
            other: None,
            compared: 0,
            larger: None,
            doom: None,
            effect: None,
            guide: GuideState::default(),
            shows_causes: false,
            is_playing: false,
            speed: 0,
            waited: Duration::ZERO,
            overlay: ScreenOverlay::None,
            notice: None,
            is_done: false,
            cursor: Step(0),
            opening: Step(0),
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

    /// The command that shows this frame.
    #[must_use]
    pub fn command(&self) -> String {
        // Two futures open at their first difference, which may be a step of the original.
        let is_opening = self.fork.as_ref().is_some_and(|fork| {
            if fork.comparison.has_difference() { fork.comparison.first == self.compared } else { fork.difference == self.cursor }
        });
        let at = if is_opening { String::new() } else { format!(" --at {}", self.cursor.0) };
        let mut command = format!("{}{at}", self.recording.command);
        if self.shows != ViewKind::default() {
            command += &format!(" --view {}", self.shows.option());
        }
        if let Some(followed) = &self.followed {
            command += &format!(" --follow {}", followed.place);
        } else if let Some(partition) = self.chosen.and_then(|index| self.recording.partitions.get(index)) {
            command += &format!(" --partition {}", partition.name);
        }
        command
    }

    /// Moves to where a reader begins. With a guide that is the last beat before the first record or fault, since what is earlier is
    /// set-up. Without one it is the last beat before the first trouble, which may be thousands of beats into the run. Without any of
    /// these the run stays at its start.
    pub fn move_to_opening(&mut self) {
        let trouble = self.recording.troubles.first().filter(|_| self.recording.guide.moments.is_empty());
        let before_trouble = trouble.and_then(|trouble| self.recording.beat_before(*trouble));
        if let Some(step) = before_trouble.or_else(|| fold::before_opening(self.recording.events())) {
            self.opening = step;
            self.move_to(step);
        }
    }

    /// Begins at the first record in a log instead, if the logs are still empty: a first frame shows something that happens.
    pub fn open_at_first_record(&mut self) {
        let is_record = |event: &&Event| matches!(event.fact, Fact::Log(LogFact::RecordsAppended { .. })) && event.is_beat();
        let events = self.recording.events();
        let mut after_send = events.iter().skip_while(|event| !matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. })));
        if let Some(step) = after_send.find(is_record).map(|event| event.step).filter(|step| *step > self.cursor) {
            self.opening = step;
            self.move_to(step);
        }
    }

    /// The last step that may be shown.
    #[must_use]
    pub fn horizon(&self) -> Step {
        self.recording.last()
    }

    /// Whether the cursor is where a reader begins, and is told what the run is about.
    #[must_use]
    pub fn is_at_beginning(&self) -> bool {
        self.cursor == Step(0) || self.cursor == self.opening
    }

    /// What the run is about, where a reader begins: its description, or without one its result.
    #[must_use]
    pub fn introduction(&self) -> Option<String> {
        let recording = &self.recording;
        if !self.is_at_beginning() || self.fork.is_some() {
            return None;
        }
        if !recording.about.is_empty() {
            return Some(recording.about.clone());
        }
        let is_before_trouble = self.cursor == self.opening && !recording.troubles.is_empty();
        is_before_trouble.then(|| format!("In this run: {}.", recording.result.lines().join("; ")))
    }

    /// Moves the cursor, at most to the last step, and the other run to the same time.
    pub fn move_to(&mut self, step: Step) {
        self.set_cursor(step);
        self.follow_step(self.cursor);
    }

    /// Moves the cursor of this run alone.
    pub(super) fn set_cursor(&mut self, step: Step) {
        let recording = Arc::clone(&self.recording);
        let step = step.min(recording.last());
        // Most of the time goes into views that are replayed from a checkpoint, so each one continues from the nearest known one.
        let view_from = |known: [&View; 2], step: Step| {
            let from = known.into_iter().filter(|view| view.step().is_some_and(|at| at <= step)).max_by_key(|view| view.step());
            match from {
                Some(view) => recording.course.view_from(recording.events(), view, step),
                None => recording.course.view_at(recording.events(), step),
            }
        };
        let before = match recording.beat_before(step) {
            Some(beat) => view_from([&self.view, &self.before], recording.with_links(beat)),
            None => View::new(),
        };
        self.view = view_from([&self.view, &before], recording.with_links(step));
        self.before = before;
        self.story = if step == recording.last() {
            recording.ending.clone()
        } else {
            story(recording.events(), &recording.names, &recording.course, step)
        };
        self.cursor = step;
    }

    /// Moves to a step (`412`, `#412`) or a time (`1.284s`, `1284ms`). Returns false if the text is neither.
    pub fn move_to_text(&mut self, text: &str) -> bool {
        match read_position(text) {
            Some(RunPosition::Step(step)) => self.move_to(step),
            Some(RunPosition::Time(time)) => self.move_to(self.recording.trace.step_at(time)),
            None => return false,
        }
        true
    }

    /// The index of the selected partition: the user's choice, else the one that a check violated at the cursor is about, else the
    /// first that a producer writes to.
    #[must_use]
    pub fn partition(&self) -> usize {
        self.chosen.or_else(|| self.verdict().map(|(index, _)| index)).unwrap_or(self.recording.first)
    }

    /// The index of the selected group: the user's choice, else that of the event at the cursor.
    #[must_use]
    pub fn group(&self) -> usize {
        let of_event = || {
            let event = self.recording.trace.event(self.cursor)?;
            let is_meant = |group: &GroupView| match &event.fact {
                Fact::Group(fact) => fact.group().is_some_and(|named| named.as_str() == group.group.as_str()),
                _ => group.consumers.iter().any(|consumer| consumer.process == event.process),
            };
            self.recording.groups.iter().position(is_meant)
        };
        self.chosen_group.or_else(of_event).unwrap_or(0)
    }

    #[must_use]
    pub fn shown(&self) -> Option<&RecordedPartition> {
        self.recording.partitions.get(self.partition())
    }

    /// The partition (by index) and the offset that a check violated at the cursor is about.
    fn verdict(&self) -> Option<(usize, Offset)> {
        self.recording.verdicts(self.cursor).find_map(|finding| {
            let (partition, offset) = finding.place?;
            let index = self.recording.partitions.iter().position(|shown| shown.id == Some(partition))?;
            Some((index, offset))
        })
    }

    /// The offset that the window shows unless it is scrolled. `None`: the log end.
    #[must_use]
    pub fn around(&self) -> Option<Offset> {
        let followed = self.followed.as_ref().map(|followed| followed.record);
        let followed = followed.filter(|record| self.shown().is_some_and(|shown| shown.id == Some(record.partition)));
        let verdict = || self.verdict().filter(|(index, _)| *index == self.partition()).map(|(_, offset)| offset);
        followed.map(|record| record.offset).or_else(verdict)
    }

    /// A partition at the cursor; empty before its first event.
    #[must_use]
    pub fn partition_view(&self, shown: &RecordedPartition) -> PartitionView {
        let known = shown.id.and_then(|id| self.view.partition(id));
        let known = known.filter(|partition| !partition.replicas.is_empty());
        known.cloned().unwrap_or_else(|| PartitionView::untouched(shown.id.unwrap_or_default(), &shown.replicas))
    }
}
