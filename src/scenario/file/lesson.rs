//! The tables that turn a scenario into a lesson: `[lesson]` and `[[guide]]`. They never affect a run.

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::values::{Settings, Time};
use super::words::Word;
use crate::model::lesson_model::{Direction, FigureKind, Layer};

/// The title of a lesson and what the Flow view shows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LessonTable {
    /// A short title for the terminal UI and for lists of lessons.
    pub title: Option<String>,
    /// The figure that the Flow view draws. By default, the subject of each step chooses it.
    pub figure: Option<Word<FigureKind>>,
    /// What the text and the question name, which the figure keeps visible: processes, groups,
    /// partitions, and records such as `orders-0@3` or `key=Bob`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refers_to: Vec<String>,
    /// The former way to select a figure. Use `figure` instead.
    pub layers: Option<Vec<Word<Layer>>>,
    /// The partitions that the Flow view shows, such as `orders-0`. A topic name selects all
    /// partitions of the topic.
    pub partitions: Option<Vec<String>>,
    /// Whether the animation follows one record instead of showing the Flow view.
    pub follow_record: Option<bool>,
    /// A suggestion that follows the text of the guide's last stop, such as the next lesson.
    pub next: Option<String>,
    /// The tested remedy for the first incident.
    pub fix: Option<FixTable>,
    /// The clients, groups and partitions that have a place on the stage.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cast: Vec<String>,
    /// What the stage draws besides its figure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": Direction::DRAWINGS }))]
    pub draws: Vec<String>,
    /// The times of the steps to show besides the first one, the last one and the stops.
    pub steps: Option<Vec<Time>>,
    /// The captions of some of the times in `steps`.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub captions: IndexMap<String, String>,
    /// What happened, as the caption of the last step.
    pub ending: Option<String>,
    /// The kind of the incident by which two outcomes are compared.
    #[schemars(extend("enum" = Direction::MEASURES))]
    pub measure: Option<String>,
    /// The settings that the Flow view offers as the fix. An empty list offers none.
    pub r#try: Option<Vec<String>>,
}

/// The tested remedy for the first incident.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FixTable {
    /// The remedy's settings, or none if no remedy worked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub set: Vec<String>,
    /// The number of seeds with which the remedy worked.
    #[schemars(range(min = 0, max = 3))]
    pub seeds: Option<u32>,
    /// Whether a part of the incident remains.
    pub only_reduces: Option<bool>,
    /// The harm that the remedy causes.
    pub trade_off: Option<String>,
    /// The last step of the tested run. Any other run ignores this table.
    #[schemars(range(min = 0, max = u32::MAX))]
    pub last_step: Option<u32>,
}

/// A point at which the lesson's guide pauses the run to show an explanation and, optionally, a
/// question about what happens next.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct GuideEntry {
    /// The time at which the guide pauses the run.
    pub at: Option<Time>,
    /// The condition after which the fault fires, in one of these forms: "p1 ack 2", "c1 poll 3",
    /// "c1 processed 10", "c1 commit 2", "c1 assigned orders-0", "c1 revoked orders-0", "g1
    /// stable", "g1 generation 3", "b2 leads orders-0", "isr of orders-0 is 1,2", "k2 leads the
    /// quorum", "b1 fenced" or "b1 unfenced". The forms "100 records in orders" and "group packers
    /// is Stable" also work with external clients.
    pub after: Option<String>,
    /// The text to show when the guide pauses the run.
    pub text: String,
    /// The question must have one of these forms: "leader of orders-0", "isr of orders-0", "log
    /// start of orders-0", "log end of orders-0 on b2", "high watermark of orders-0 on b2", "record
    /// 3 in orders-0", "key E in orders-0", "offset of key E in orders-0", "lost records of
    /// orders-0", "records acknowledged to p1", "records read by c1", "records processed by g1",
    /// "times g1 processes record 3 of orders-0", "owner of orders-0 in g1", "committed offset of
    /// g1 in orders-0", "next offset of c1 in orders-0", "generation of g1", "consumers of g1 that
    /// stop", "partitions revoked in g1", "topic late", "active controller", "violation of
    /// any-ack-durable"
    pub ask: Option<String>,
    /// The point in time that the question refers to. Default: the end of the run.
    pub by: Option<Time>,
    /// Custom wording for the question. `{time}` stands for the time in `by`.
    pub question: Option<String>,
    /// The time from which `partitions revoked` counts. Default: the time of the stop.
    pub since: Option<Time>,
    /// An explanation for each possible answer. The run determines which one is shown.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub feedback: IndexMap<String, String>,
    /// Settings that lead to a different answer to the question, in the same syntax as --set.
    pub r#try: Option<Settings>,
    /// The figure that the Flow view draws. By default, the subject of each step chooses it.
    pub figure: Option<Word<FigureKind>>,
    /// What the text and the question name, which the figure keeps visible: processes, groups,
    /// partitions, and records such as `orders-0@3` or `key=Bob`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refers_to: Vec<String>,
    /// The former way to select a figure. Use `figure` instead.
    pub layers: Option<Vec<Word<Layer>>>,
    /// The partitions that the Flow view shows, such as `orders-0`. A topic name selects all
    /// partitions of the topic.
    pub partitions: Option<Vec<String>>,
}
