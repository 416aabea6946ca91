//! The renderer for pixels, which draws the start page, the lessons, the playground, the book's
//! figures and `export --scene`.
//!
//! ```text
//! Flow ──▶ Diagram ── layout ──▶ Drawing ──▶ Storyboard ──┬─▶ animation (an SVG file)
//!                                                         └─▶ page::walkthrough (the web page)
//! ```
//!
//! The steps, the captions and the objects come from [`tribunal_screen::flow`], which the terminal
//! UI also draws. `layout` places the objects in a viewport, and `storyboard` does so for each step
//! of a run.
//!
//! Invariant: this module reads no events, and no text is smaller than 12 pixels.

pub(crate) mod animation;
pub(crate) mod drawing;
mod focus;
pub(crate) mod font;
pub(crate) mod geometry;
pub(crate) mod layout;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod pair;
pub(crate) mod storyboard;
mod targets;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use tribunal_core::ids::{Offset, TopicPartition};
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;
use tribunal_core::trace::Trace;
use tribunal_screen::flow::SentRecord;
use tribunal_screen::screen::{Model, Recording, ViewKind};

use animation::TimedShot;
use drawing::Viewport;
pub use geometry::Area;
use storyboard::{Storyboard, synchronize};
pub use targets::{SceneTarget, TargetKind};

/// The colors of the site, and the styles of a drawing.
pub(crate) const STYLE_SHEET: &str =
    concat!(include_str!("../../page/colors.css"), include_str!("../../page/scene.css"));

/// A run to animate.
#[derive(Clone, Copy, Debug)]
pub struct FlowRun<'a> {
    pub trace: &'a Trace,
    pub scenario: &'a Scenario,
    /// Whether the scenario has no changed settings and no additional faults, so that the text of
    /// its guide applies.
    pub is_as_written: bool,
    /// The partition that must be visible.
    pub selected: Option<TopicPartition>,
}

/// The context in which an animation is displayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SceneForm {
    /// A standalone SVG file with the captions above the drawing.
    File,
    /// A web page, which displays the captions itself.
    Page,
    /// One of two side-by-side animations on a web page that compares two runs.
    Half,
    /// A web page on a narrow screen.
    Phone,
}

/// Selects the record that an animation follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecordSelector<'a> {
    /// The most notable record in the run, such as a record that is lost, duplicated or retried.
    #[default]
    Any,
    /// The most notable record in a topic.
    Topic(&'a str),
    Partition(TopicPartition),
    Record(TopicPartition, Offset),
}

/// The records that an animation shows. The same `Focus` can be reused for another run of the same
/// scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Focus {
    /// The records, in the order in which they are sent.
    records: Vec<SentRecord>,
    followed: usize,
    /// The names of all topics that are written to during the run.
    pub topics: Vec<String>,
    pub topic: String,
}

/// A caption and its timing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SceneSentence {
    pub text: String,
    /// The time at which the caption appears, in milliseconds from the start of the animation.
    pub from: i64,
    /// The time at which this animation step is complete. If two runs are being compared, the
    /// animation then waits for the other run to finish its step.
    pub rests: i64,
    pub until: i64,
    /// The simulated time of the step.
    pub at: Instant,
    /// The label on the progress bar for a fault, a recovery or an election. All other animation
    /// steps have an empty label.
    pub word: &'static str,
    /// A text description of the picture.
    pub state: String,
}

/// An animation of a run, rendered as an SVG file without scripts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scene {
    pub svg: String,
    /// The question that the animation answers, such as `Where did Bob’s order go?`.
    pub title: String,
    /// The captions, in order.
    pub sentences: Vec<SceneSentence>,
    pub targets: Vec<SceneTarget>,
    /// A note about the parts of the run that the animation omits, or an empty string if nothing is
    /// omitted.
    pub left_out: String,
}

/// The reason why a run cannot be animated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SceneError {
    /// No client writes to the selected topic or partition.
    NoRecord,
    /// No client wrote a record at the selected offset.
    NoOffset(Offset),
}

impl std::fmt::Display for SceneError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoRecord => f.write_str(
                "there is nothing to animate: no client writes a record to the selected topic or \
                 partition",
            ),
            Self::NoOffset(offset) => {
                write!(f, "no client wrote a record at offset {offset} of the selected partition")
            }
        }
    }
}

impl std::error::Error for SceneError {}

/// Returns the model whose Flow view has the steps of an animation.
pub(crate) fn animation_model(
    recording: Recording,
    is_as_written: bool,
    followed: Option<SentRecord>,
) -> Model {
    let mut model = Model::new(Arc::new(recording.for_animation(is_as_written, followed)));
    tribunal_screen::internal::show(&mut model, None);
    // A page has no group view.
    if model.shows == ViewKind::Groups {
        model.set_picture(ViewKind::Cluster);
    }
    model
}

impl FlowRun<'_> {
    fn model(&self) -> Model {
        let recording = Recording::from_run(self.trace.clone(), self.scenario.clone(), None);
        let mut model = animation_model(recording, self.is_as_written, None);
        model.chosen = self
            .selected
            .and_then(|id| model.recording.partitions.iter().position(|it| it.id == Some(id)));
        if model.chosen.is_some() {
            model.set_picture(ViewKind::Flow);
        }
        model
    }
}

impl Scene {
    /// Builds the animation of one run for the records in `focus`.
    ///
    /// # Errors
    ///
    /// Returns an error if the followed record is not sent in this run.
    pub fn from_trace(trace: &Trace, focus: &Focus, form: SceneForm) -> Result<Self, SceneError> {
        Self::from_models(&[focus.model(trace)?], Some(focus), form)
            .pop()
            .ok_or(SceneError::NoRecord)
    }

    /// Builds synchronized animations of two runs. Steps that occur in both runs start at the same
    /// time.
    ///
    /// # Errors
    ///
    /// Returns an error unless the followed record is sent in both runs.
    pub fn side_by_side(
        [a, b]: [&Trace; 2],
        focus: &Focus,
        form: SceneForm,
    ) -> Result<[Self; 2], SceneError> {
        Self::from_models(&[focus.model(a)?, focus.model(b)?], Some(focus), form)
            .try_into()
            .map_err(|_| SceneError::NoRecord)
    }

    /// Animates the Flow view of one run, or of two runs whose corresponding steps start at the
    /// same time.
    #[must_use]
    pub fn from_flows(runs: &[FlowRun<'_>], form: SceneForm) -> Vec<Self> {
        Self::from_models(&runs.iter().map(FlowRun::model).collect::<Vec<_>>(), None, form)
    }

    /// Returns an SVG image of the most important step of a run.
    #[must_use]
    pub fn thumbnail(run: &FlowRun<'_>) -> String {
        Self::thumbnail_of(&run.model())
    }

    pub(crate) fn thumbnail_of(model: &Model) -> String {
        let Storyboard { title, shots } =
            Storyboard::new(model, Viewport { width: 760, height: 440 }, None);
        let turning_points = shots.iter().filter(|shot| shot.kind.is_turning_point());
        let best = turning_points
            .reduce(|best, shot| if shot.kind.outranks(best.kind) { shot } else { best });
        best.or(shots.last())
            .map(|shot| animation::still(&title, &shot.drawing))
            .unwrap_or_default()
    }

    pub(crate) fn from_models(
        models: &[Model],
        focus: Option<&Focus>,
        form: SceneForm,
    ) -> Vec<Self> {
        let viewport = match form {
            SceneForm::File => Viewport { width: 880, height: 520 },
            SceneForm::Page => Viewport::WIDE,
            SceneForm::Half => Viewport { width: 680, height: 520 },
            SceneForm::Phone => Viewport::PHONE,
        };
        let boards: Vec<Storyboard> =
            models.iter().map(|model| Storyboard::new(model, viewport, None)).collect();
        let (mut timed, mut clock): (Vec<Vec<TimedShot<'_>>>, i64) =
            (boards.iter().map(|_| Vec::new()).collect(), 0);
        for row in synchronize(&boards) {
            let until = clock + row.length;
            for (shots, (shot, advances)) in timed.iter_mut().zip(row.shots) {
                match shots.last_mut().filter(|_| !advances) {
                    Some(waiting) => waiting.until = until,
                    None => shots.push(TimedShot { shot, from: clock, until }),
                }
            }
            clock = until;
        }
        let sentence = |TimedShot { shot, from, until }: &TimedShot<'_>| SceneSentence {
            text: shot.caption.clone(),
            from: *from,
            rests: from + shot.length(),
            until: *until,
            at: shot.at,
            word: shot.mark(),
            state: shot.drawing.description.clone(),
        };
        let scene = |((board, shots), model): ((&Storyboard, &Vec<TimedShot<'_>>), &Model)| {
            let recording = &model.recording;
            let brokers = recording
                .names
                .processes()
                .filter(|(id, _)| matches!(id, tribunal_core::ProcessId::Broker(_)));
            let brokers: Vec<String> = brokers.map(|(_, name)| name.to_owned()).collect();
            let records = focus.iter().flat_map(|focus| &focus.records);
            let offsets: Vec<_> = records
                .map(|record| record.appends(recording.events()).next().map(|(_, offset)| offset.0))
                .collect();
            Self {
                svg: animation::animated(&board.title, shots, form == SceneForm::File),
                title: board.title.clone(),
                sentences: shots.iter().map(sentence).collect(),
                targets: targets::targets(shots, &brokers, &offsets),
                left_out: focus.map(|focus| focus.omitted(recording)).unwrap_or_default(),
            }
        };
        boards.iter().zip(&timed).zip(models).map(scene).collect()
    }
}
