//! The moving picture: records move between a producer, three machines and consumers, as they do in a run, one sentence at a time.
//!
//! | to understand | read |
//! |---|---|
//! | which records it follows | `survey` |
//! | who and what the picture has | `cast` |
//! | what happens, in sentences | `moment` · `teller` |
//! | when it is seen | `plan` |
//! | where it stands, and how it is drawn | `places` · `film` |
//! | what can be clicked | `targets` |
//!
//! Invariant: what is seen at a time follows from the plan and that time alone.

mod cast;
mod film;
mod moment;
mod places;
mod plan;
mod survey;
mod targets;
mod teller;
#[cfg(test)]
mod tests;

use tribunal::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal::time::Instant;
use tribunal::trace::Trace;

use cast::Cast;
use moment::Moment;
pub use places::Area;
use places::Places;
use plan::Plan;
use survey::Survey;
pub use targets::{SceneTarget, TargetKind};

/// Where a picture is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SceneForm {
    /// By itself: its sentences stand above it.
    File,
    /// In a page, which says them.
    Page,
    /// In one half of a page.
    Half,
    /// On a phone.
    Phone,
}

/// What a picture is asked to show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wanted<'a> {
    /// The record of the run that has most to tell: one that is lost, aborted, skipped, repeated or slow.
    #[default]
    Any,
    /// The same within a topic.
    Topic(&'a str),
    Partition(TopicPartition),
    Record(TopicPartition, Offset),
}

/// The records of a picture. It also holds for another future of the same scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Focus {
    partition: TopicPartition,
    /// In the order in which they are sent.
    records: Vec<Digest>,
    followed: usize,
    /// Those who read them, so that two futures have the same boxes.
    readers: Vec<ProcessId>,
    /// The topics of the run that somebody writes to, and that of the records.
    pub topics: Vec<String>,
    pub topic: String,
}

/// A sentence of a picture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SceneSentence {
    pub text: String,
    /// In milliseconds of the picture.
    pub from: i64,
    /// From here on it only waits for the other future.
    pub rests: i64,
    pub until: i64,
    /// The time in the run.
    pub at: Instant,
    /// For a ruler: a word if it is a fault or an election, else empty.
    pub word: &'static str,
    /// The picture at its end, in words.
    pub state: String,
}

/// A picture of a run, as an SVG file without scripts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scene {
    pub svg: String,
    /// Its question.
    pub title: String,
    /// What it says, in order.
    pub sentences: Vec<SceneSentence>,
    pub targets: Vec<SceneTarget>,
    /// What the run has and the picture has no room for, in sentences. Empty: nothing.
    pub left_out: String,
}

/// Why a run has no picture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoScene {
    /// Nobody writes to what is wanted.
    NoRecord,
    /// No client's record was stored at that offset.
    NoOffset(Offset),
}

impl std::fmt::Display for NoScene {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoRecord => f.write_str("no client writes a record there, so nothing moves"),
            Self::NoOffset(offset) => write!(f, "no record of a client has the offset {offset} there"),
        }
    }
}

impl std::error::Error for NoScene {}

impl Focus {
    /// A record, and the one that its producer has sent to the partition before it, which shows what is usual.
    ///
    /// # Errors
    ///
    /// There is no such record.
    pub fn of(trace: &Trace, wanted: Wanted<'_>) -> Result<Self, NoScene> {
        let (survey, names) = (Survey::of(&trace.events), trace.names());
        let main = match wanted {
            Wanted::Any => survey.notable(|_| true),
            Wanted::Topic(topic) => survey.notable(|partition| names.topic(partition.topic) == topic),
            Wanted::Partition(wanted) => survey.notable(|partition| partition == wanted),
            Wanted::Record(partition, offset) => {
                let is_there = |life: &&survey::Life| life.id.0 == partition && life.stored.iter().any(|(_, at, _)| *at == offset);
                Some(survey.lives.iter().find(is_there).ok_or(NoScene::NoOffset(offset))?)
            }
        };
        let main = main.ok_or(NoScene::NoRecord)?;
        let earlier = survey.lives.iter().take_while(|life| life.id != main.id);
        let before = earlier.filter(|life| (life.id.0, life.producer) == (main.id.0, main.producer)).last();
        let lives: Vec<&survey::Life> = before.into_iter().chain([main]).collect();
        let records: Vec<Digest> = lives.iter().map(|life| life.id.1).collect();
        let readers = cast::readers(&survey, main.id.0, &lives, &[]);
        let is_written = |topic| survey.lives.iter().any(|life| life.id.0.topic == topic);
        let topics = names.topics().filter(|(topic, _)| is_written(*topic)).map(|(_, name)| name.to_owned()).collect();
        let topic = names.topic(main.id.0.topic).into_owned();
        Ok(Self { partition: main.id.0, followed: records.len() - 1, records, readers, topics, topic })
    }

    /// The same records, of which the one at this place is followed, from 0. `None`: there are not so many.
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
    /// The way of the records through a run.
    ///
    /// # Errors
    ///
    /// The followed record is not sent in this run.
    pub fn of(trace: &Trace, focus: &Focus, form: SceneForm) -> Result<Self, NoScene> {
        let (cast, moments) = told(trace, focus)?;
        Ok(Self::drawn(&cast, &Plan::of(&moments), form))
    }

    /// Two futures under one clock: what both have at the same time begins together.
    ///
    /// # Errors
    ///
    /// The followed record is not sent in one of them.
    pub fn beside([one, other]: [&Trace; 2], focus: &Focus, form: SceneForm) -> Result<[Self; 2], NoScene> {
        let (one, other) = (told(one, focus)?, told(other, focus)?);
        let [first, second] = Plan::together(&one.1, &other.1);
        Ok([Self::drawn(&one.0, &first, form), Self::drawn(&other.0, &second, form)])
    }

    fn drawn(cast: &Cast, plan: &Plan, form: SceneForm) -> Self {
        let places = Places::of(form, cast.readers.len());
        let title = format!("Where did {} go?", cast.words([cast.followed]));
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

fn told(trace: &Trace, focus: &Focus) -> Result<(Cast, Vec<Moment>), NoScene> {
    let survey = Survey::of(&trace.events);
    let mut cast = Cast::of(&trace.events, trace.names(), &survey, focus).ok_or(NoScene::NoRecord)?;
    let (moments, untold) = teller::moments(&trace.events, &survey, &cast);
    if untold > 0 {
        let steps = if untold == 1 { "step is" } else { "steps are" };
        cast.left_out = format!("{} {untold} {steps} not told.", cast.left_out).trim_start().to_owned();
    }
    Ok((cast, moments))
}
