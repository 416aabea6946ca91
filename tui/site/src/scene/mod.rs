//! Builds animations of a run, with one caption per step.
//!
//! [`Scene::from_flows`] animates the Flow view (`flow`). [`Scene::from_trace`] follows one record between a producer, three brokers and the
//! consumers, using the modules in the table. Both write their SVG with `keyframes`.
//!
//! | topic | module |
//! |---|---|
//! | choosing the records to follow | `record_index` |
//! | choosing the processes and offsets to show | `participants` |
//! | turning events into captioned steps | `step` · `builder` |
//! | timing | `schedule` |
//! | layout and drawing | `layout` · `render` |
//! | clickable areas | `targets` |
//!
//! The wording of the captions is defined in [`tribunal::trace::narration::caption`].
//!
//! Invariant: each frame depends only on the plan and the time of the frame.

mod builder;
pub(crate) mod flow;
mod keyframes;
mod layout;
mod participants;
mod record_index;
mod render;
pub(crate) mod schedule;
mod step;
mod targets;
#[cfg(test)]
mod tests;

use tribunal::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal::time::Instant;
use tribunal::trace::Trace;
use tribunal::trace::narration::counted;

pub use flow::FlowRun;
pub use layout::Area;
use layout::SceneLayout;
use participants::SceneParticipants;
use record_index::RecordIndex;
use schedule::Schedule;
use step::SceneStep;
pub use targets::{SceneTarget, TargetKind};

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
    /// The most notable record in the run, such as a record that is lost, aborted, skipped, duplicated or delayed.
    #[default]
    Any,
    /// The most notable record in a topic.
    Topic(&'a str),
    Partition(TopicPartition),
    Record(TopicPartition, Offset),
}

/// The records that an animation shows. The same `Focus` can be reused for another run of the same scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Focus {
    partition: TopicPartition,
    /// The records, in the order in which they are sent.
    records: Vec<Digest>,
    followed: usize,
    /// The consumers of the records. The consumers are stored in `Focus` so that the animations of two compared runs show the same
    /// consumers.
    consumers: Vec<ProcessId>,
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
    /// The time at which this animation step is complete. If two runs are being compared, the animation then waits for the other
    /// run to finish its step.
    pub rests: i64,
    pub until: i64,
    /// The simulated time of the step.
    pub at: Instant,
    /// The label on the progress bar for a fault, a recovery or an election. All other animation steps have an empty label.
    pub word: &'static str,
    /// A text description of the brokers at the end of the step.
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
    /// A note about the parts of the run that the animation omits, or an empty string if nothing is omitted.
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
            Self::NoRecord => {
                f.write_str("there is nothing to animate: no client writes a record to the selected topic or partition")
            }
            Self::NoOffset(offset) => write!(f, "no client wrote a record at offset {offset} of the selected partition"),
        }
    }
}

impl std::error::Error for SceneError {}

impl Focus {
    /// Selects a record to follow. The producer's previous record in the same partition is also selected, to show the normal case.
    ///
    /// # Errors
    ///
    /// Returns an error if no record matches `selector`.
    pub fn from_trace(trace: &Trace, selector: RecordSelector<'_>) -> Result<Self, SceneError> {
        let (record_index, names) = (RecordIndex::from_events(&trace.events), trace.names());
        let main = match selector {
            RecordSelector::Any => record_index.most_notable(|_| true),
            RecordSelector::Topic(topic) => record_index.most_notable(|partition| names.topic(partition.topic) == topic),
            RecordSelector::Partition(selector) => record_index.most_notable(|partition| partition == selector),
            RecordSelector::Record(partition, offset) => {
                let is_at_offset = |history: &&record_index::RecordHistory| {
                    history.id.0 == partition && history.stored.iter().any(|(_, at, _)| *at == offset)
                };
                Some(record_index.histories.iter().find(is_at_offset).ok_or(SceneError::NoOffset(offset))?)
            }
        };
        let main = main.ok_or(SceneError::NoRecord)?;
        let earlier = record_index.histories.iter().take_while(|history| history.id != main.id);
        let before = earlier.filter(|history| (history.id.0, history.producer) == (main.id.0, main.producer)).last();
        let histories: Vec<&record_index::RecordHistory> = before.into_iter().chain([main]).collect();
        let records: Vec<Digest> = histories.iter().map(|history| history.id.1).collect();
        let consumers = participants::consumers(&record_index, main.id.0, &histories, &[]);
        let is_written = |topic| record_index.histories.iter().any(|history| history.id.0.topic == topic);
        let topics = names.topics().filter(|(topic, _)| is_written(*topic)).map(|(_, name)| name.to_owned()).collect();
        let topic = names.topic(main.id.0.topic).into_owned();
        Ok(Self { partition: main.id.0, followed: records.len() - 1, records, consumers, topics, topic })
    }

    /// Returns a `Focus` that follows the record at the given 0-based index, or `None` if the index is out of range.
    #[must_use]
    pub fn following(self, followed: usize) -> Option<Self> {
        (followed < self.records.len()).then_some(Self { followed, ..self })
    }

    #[must_use]
    pub fn followed(&self) -> usize {
        self.followed
    }
}

impl Scene {
    /// Builds the animation of one run for the records in `focus`.
    ///
    /// # Errors
    ///
    /// Returns an error if the followed record is not sent in this run.
    pub fn from_trace(trace: &Trace, focus: &Focus, form: SceneForm) -> Result<Self, SceneError> {
        let (participants, scene_steps) = build_steps(trace, focus)?;
        Ok(Self::render(&participants, &Schedule::from_steps(&scene_steps), form))
    }

    /// Builds synchronized animations of two runs. Steps that occur in both runs start at the same time.
    ///
    /// # Errors
    ///
    /// Returns an error unless the followed record is sent in both runs.
    pub fn side_by_side([a, b]: [&Trace; 2], focus: &Focus, form: SceneForm) -> Result<[Self; 2], SceneError> {
        let (a, b) = (build_steps(a, focus)?, build_steps(b, focus)?);
        let [first, second] = Schedule::synchronized(&a.1, &b.1);
        Ok([Self::render(&a.0, &first, form), Self::render(&b.0, &second, form)])
    }

    fn render(participants: &SceneParticipants, schedule: &Schedule, form: SceneForm) -> Self {
        let layout = SceneLayout::new(form, participants.consumers.len());
        let title = format!("Where did {} go?", participants.describe([participants.followed]));
        let sentence = |schedule::Sentence { text, from, settled_at: rests, until, at, label }| SceneSentence {
            text,
            from,
            rests,
            until,
            at,
            word: label,
            state: targets::describe_brokers(schedule, participants, until - 1),
        };
        Self {
            svg: render::render_svg(&layout, schedule, participants, &title, form == SceneForm::File),
            title,
            sentences: schedule.sentences.iter().cloned().map(sentence).collect(),
            targets: targets::targets(&layout, schedule, participants),
            left_out: participants.omitted.clone(),
        }
    }
}

fn build_steps(trace: &Trace, focus: &Focus) -> Result<(SceneParticipants, Vec<SceneStep>), SceneError> {
    let record_index = RecordIndex::from_events(&trace.events);
    let mut participants =
        SceneParticipants::select(&trace.events, trace.names(), &record_index, focus).ok_or(SceneError::NoRecord)?;
    let (scene_steps, dropped_captions) = builder::build_steps(&trace.events, &record_index, &participants);
    if dropped_captions > 0 {
        let omitted = counted(dropped_captions, "step");
        participants.omitted = format!("{} The captions skip {omitted}.", participants.omitted).trim_start().to_owned();
    }
    Ok((participants, scene_steps))
}

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::{RecordSelector as Wanted, SceneError as NoScene};
