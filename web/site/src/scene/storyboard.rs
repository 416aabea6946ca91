//! Draws each step of a run's walkthrough, and lines up the steps of runs that are shown side by
//! side.

use tribunal_console::text::reading_time;
use tribunal_core::ids::Step;
use tribunal_core::time::Instant;
use tribunal_screen::flow::StepKind;
use tribunal_screen::internal::shown_table;
use tribunal_screen::screen::Model;

use super::drawing::{Drawing, Viewport};
use super::geometry::count;
use super::layout::{self, Purpose};

/// The time that a record takes to travel, and the time between two records of one step, in
/// milliseconds.
pub(crate) const MOVE_MS: i64 = 1_100;
pub(crate) const MOVE_GAP_MS: i64 = 120;
/// The time for which a step stays after its records have arrived.
const REST_MS: i64 = 900;

/// One step of a run with its picture.
pub(crate) struct Shot {
    pub step: Step,
    pub at: Instant,
    pub kind: StepKind,
    /// Whether the caption is the text of a stop of the lesson's guide.
    pub is_guide_stop: bool,
    pub caption: String,
    pub drawing: Drawing,
}

impl Shot {
    /// Returns the time for which playback shows the step, in milliseconds.
    pub fn length(&self) -> i64 {
        reading_time(&self.caption)
            .max(MOVE_MS + count(self.drawing.moves.len()) * MOVE_GAP_MS + REST_MS)
    }

    /// Returns the word that marks the step on a timeline, or an empty string.
    pub fn mark(&self) -> &'static str {
        match self.kind {
            StepKind::Fault => "fault",
            StepKind::Down => "down",
            StepKind::Election => "leader",
            StepKind::Up => "up",
            StepKind::Revoke => "rebalance",
            StepKind::Loss => "loss",
            _ => "",
        }
    }
}

/// Replaces the backticks with which a text for a terminal quotes a name.
pub(crate) fn with_quotes(text: &str) -> String {
    if text.matches('`').count().is_multiple_of(2) {
        text.replace('`', "\"")
    } else {
        text.to_owned()
    }
}

pub(crate) struct Storyboard {
    pub title: String,
    pub shots: Vec<Shot>,
}

impl Storyboard {
    /// Draws the steps that matter, and `extra` if it is not one of them.
    pub fn new(model: &Model, viewport: Viewport, extra: Option<Step>) -> Self {
        let (flow, recording) = (model.flow(), &model.recording);
        let is_introduction =
            recording.scenario.as_ref().is_some_and(|scenario| scenario.lesson().follows_record);
        let purpose = if is_introduction && flow.followed_name().is_some() {
            Purpose::Introduction
        } else {
            Purpose::Walkthrough
        };
        let mut steps: Vec<Step> =
            model.shown_steps().map(|(step, _)| step.step).chain(extra).collect();
        steps.sort_unstable();
        steps.dedup();
        if steps.is_empty() {
            steps.push(recording.last());
        }
        let mut cursor = model.clone();
        let shot = |step: Step| {
            cursor.move_to(step);
            let options = layout::flow_options(viewport, cursor.flow_options((0, 0)));
            let drawing = match shown_table(&cursor) {
                Some(table) => layout::table::draw(&table, viewport, purpose),
                None => layout::draw(
                    &cursor.snapshot().diagram(&options, cursor.selection),
                    viewport,
                    purpose,
                ),
            };
            let index = flow.index_of(step);
            let caption = index.map_or_else(
                || shown_table(&cursor).map_or(cursor.story.what.clone(), |table| table.summary()),
                |index| flow.caption(recording.events(), &cursor.view, index),
            );
            let own = index.and_then(|index| flow.steps().get(index));
            let (kind, is_guide_stop) =
                own.map_or((StepKind::Guide, false), |own| (own.kind, own.stop.is_some()));
            Shot {
                step,
                at: own.map_or(cursor.now(), |own| own.at),
                kind,
                is_guide_stop,
                caption: with_quotes(&caption),
                drawing,
            }
        };
        let title = match (flow.followed_name(), flow.title()) {
            (Some(record), _) => format!("Where did {record} go?"),
            (None, "") => recording.scenario_name().to_owned(),
            (None, title) => title.to_owned(),
        };
        Self { title, shots: steps.into_iter().map(shot).collect() }
    }
}

/// What each of the compared runs shows at the same time.
pub(crate) struct Row<'a> {
    /// The shot of each run, and whether that run has just advanced to it.
    pub shots: Vec<(&'a Shot, bool)>,
    pub length: i64,
}

/// Lines up the steps of runs.
pub(crate) fn synchronize(boards: &[Storyboard]) -> Vec<Row<'_>> {
    let steps = boards.iter().map(|board| board.shots.iter().map(|it| (it.at, it.kind)).collect());
    let row = |row: Vec<(usize, bool)>| {
        let shots =
            Vec::from_iter(boards.iter().zip(row).filter_map(|(board, (index, advances))| {
                Some((board.shots.get(index)?, advances))
            }));
        let length = shots.iter().filter(|it| it.1).map(|it| it.0.length()).max().unwrap_or(0);
        Row { shots, length }
    };
    tribunal_screen::flow::align(&Vec::from_iter(steps)).into_iter().map(row).collect()
}
