//! Builds animations of a run, with one caption per step.
//!
//! [`Scene::of_flows`] animates the Flow view (`flow`). [`Scene::of`] follows one record between a producer, three brokers and the
//! consumers, using the modules in the table. Both write their SVG with `keyframes`.
//!
//! | topic | module |
//! |---|---|
//! | choosing the records to follow | `survey` |
//! | choosing the processes and offsets to show | `cast` |
//! | turning events into captioned steps | `moment` · `teller` |
//! | timing | `plan` |
//! | layout and drawing | `places` · `film` |
//! | clickable areas | `targets` |
//!
//! The wording of the captions is defined in [`tribunal::trace::narration::caption`].
//!
//! Invariant: each frame depends only on the plan and the time of the frame.

mod cast;
mod film;
pub(crate) mod flow;
mod keyframes;
mod moment;
mod places;
pub(crate) mod plan;
mod survey;
mod targets;
mod teller;
#[cfg(test)]
mod tests;

use tribunal::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal::time::Instant;
use tribunal::trace::Trace;
use tribunal::trace::narration::counted;

use cast::SceneCast;
pub use flow::FlowRun;
use moment::SceneStep;
pub use places::Area;
use places::Places;
use plan::Schedule;
use survey::Survey;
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
pub enum Wanted<'a> {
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
    readers: Vec<ProcessId>,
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
pub enum NoScene {
    /// No client writes to the selected topic or partition.
    NoRecord,
    /// No client wrote a record at the selected offset.
    NoOffset(Offset),
}

impl std::fmt::Display for NoScene {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoRecord => {
                f.write_str("there is nothing to animate: no client writes a record to the selected topic or partition")
            }
            Self::NoOffset(offset) => write!(f, "no client wrote a record at offset {offset} of the selected partition"),
        }
    }
}

impl std::error::Error for NoScene {}

impl Focus {
    /// Selects a record to follow. The producer's previous record in the same partition is also selected, to show the normal case.
    ///
    /// # Errors
    ///
    /// Returns an error if no record matches `wanted`.
    pub fn of(trace: &Trace, wanted: Wanted<'_>) -> Result<Self, NoScene> {
        let (survey, names) = (Survey::of(&trace.events), trace.names());
        let main = match wanted {
            Wanted::Any => survey.notable(|_| true),
            Wanted::Topic(topic) => survey.notable(|partition| names.topic(partition.topic) == topic),
            Wanted::Partition(wanted) => survey.notable(|partition| partition == wanted),
            Wanted::Record(partition, offset) => {
                let is_there =
                    |life: &&survey::RecordLife| life.id.0 == partition && life.stored.iter().any(|(_, at, _)| *at == offset);
                Some(survey.lives.iter().find(is_there).ok_or(NoScene::NoOffset(offset))?)
            }
        };
        let main = main.ok_or(NoScene::NoRecord)?;
        let earlier = survey.lives.iter().take_while(|life| life.id != main.id);
        let before = earlier.filter(|life| (life.id.0, life.producer) == (main.id.0, main.producer)).last();
        let lives: Vec<&survey::RecordLife> = before.into_iter().chain([main]).collect();
        let records: Vec<Digest> = lives.iter().map(|life| life.id.1).collect();
        let readers = cast::readers(&survey, main.id.0, &lives, &[]);
        let is_written = |topic| survey.lives.iter().any(|life| life.id.0.topic == topic);
        let topics = names.topics().filter(|(topic, _)| is_written(*topic)).map(|(_, name)| name.to_owned()).collect();
        let topic = names.topic(main.id.0.topic).into_owned();
        Ok(Self { partition: main.id.0, followed: records.len() - 1, records, readers, topics, topic })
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
    pub fn of(trace: &Trace, focus: &Focus, form: SceneForm) -> Result<Self, NoScene> {
        let (cast, moments) = told(trace, focus)?;
        Ok(Self::drawn(&cast, &Schedule::of(&moments), form))
    }

    /// Builds synchronized animations of two runs. Steps that occur in both runs start at the same time.
    ///
    /// # Errors
    ///
    /// Returns an error unless the followed record is sent in both runs.
    pub fn beside([one, other]: [&Trace; 2], focus: &Focus, form: SceneForm) -> Result<[Self; 2], NoScene> {
        let (one, other) = (told(one, focus)?, told(other, focus)?);
        let [first, second] = Schedule::together(&one.1, &other.1);
        Ok([Self::drawn(&one.0, &first, form), Self::drawn(&other.0, &second, form)])
    }

    fn drawn(cast: &SceneCast, plan: &Schedule, form: SceneForm) -> Self {
        let places = Places::of(form, cast.readers.len());
        let title = format!("Where did {} go?", cast.describe([cast.followed]));
        let sentence = |plan::Sentence { text, from, rests, until, at, word }| SceneSentence {
            text,
            from,
            rests,
            until,
            at,
            word,
            state: targets::described(plan, cast, until - 1),
        };
        Self {
            svg: film::film(&places, plan, cast, &title, form == SceneForm::File),
            title,
            sentences: plan.sentences.iter().cloned().map(sentence).collect(),
            targets: targets::targets(&places, plan, cast),
            left_out: cast.left_out.clone(),
        }
    }
}

fn told(trace: &Trace, focus: &Focus) -> Result<(SceneCast, Vec<SceneStep>), NoScene> {
    let survey = Survey::of(&trace.events);
    let mut cast = SceneCast::of(&trace.events, trace.names(), &survey, focus).ok_or(NoScene::NoRecord)?;
    let (moments, untold) = teller::moments(&trace.events, &survey, &cast);
    if untold > 0 {
        let omitted = counted(untold, "step");
        cast.left_out = format!("{} The captions skip {omitted}.", cast.left_out).trim_start().to_owned();
    }
    Ok((cast, moments))
}
