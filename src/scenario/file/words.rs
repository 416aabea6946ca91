//! The keywords that stand for the values of enums.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::model::faults::ChaosKind;
use crate::model::lesson_model::{FigureKind, Layer};
use crate::model::strategy::Tail;
use crate::model::types::{ProcessingGuarantee, ScenarioKind};
use tribunal_kafka::client::application::CommitMode;
use tribunal_model::choice::Randomness;
use tribunal_model::config::Profile;
use tribunal_model::event::{ApiKey, DiskFault, FailureAction, TransactionCall};
use tribunal_model::expect::Harm;
use tribunal_model::protocol::APIS_BY_WORD;

pub trait Keyword: Copy + PartialEq {
    fn words() -> impl Iterator<Item = (&'static str, Self)>;
}

/// A value that a file writes as a keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Word<T>(pub T);

impl<T: Keyword> Word<T> {
    /// Returns the keyword, or an empty string for a value that no file can state.
    pub fn text(self) -> &'static str {
        T::words().find(|(_, value)| *value == self.0).map_or("", |(word, _)| word)
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        T::words().find(|(word, _)| *word == text).map(|(_, value)| Self(value))
    }
}

impl<T: Keyword> Serialize for Word<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.text())
    }
}

impl<'de, T: Keyword> Deserialize<'de> for Word<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| serde::de::Error::custom("unknown keyword"))
    }
}

impl<T: Keyword> JsonSchema for Word<T> {
    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<T>().into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        keywords(T::words().map(|(word, _)| word).collect())
    }
}

fn keywords(words: Vec<&str>) -> Schema {
    let words = serde_json::Value::from(words);
    json_schema!({ "type": "string", "enum": words })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidSettings {
    Reject,
    Warn,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogEnd {
    Beginning,
    End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    LastCopy,
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Never {
    Never,
}

macro_rules! keywords {
    ($($type:ty { $($word:literal => $variant:ident),+ $(,)? })+) => {
        $(impl Keyword for $type {
            fn words() -> impl Iterator<Item = (&'static str, Self)> {
                [$(($word, Self::$variant)),+].into_iter()
            }
        })+
    };
}

keywords! {
    InvalidSettings { "reject" => Reject, "warn" => Warn }
    LogEnd { "beginning" => Beginning, "end" => End }
    Protection { "last-copy" => LastCopy, "none" => None }
    Never { "never" => Never }
    Profile { "fast" => Fast, "kafka" => Kafka }
    Randomness { "seeded" => Seeded, "none" => None }
    Tail { "full" => Full, "short" => Short }
    FailureAction { "release" => Release, "reject" => Reject, "restart" => Restart }
    ScenarioKind {
        "story" => Story,
        "rule" => Rule,
        "config" => Config,
        "boundary" => Boundary,
        "false-alarm" => FalseAlarm,
        "measure" => Measure,
        "chaos" => Chaos,
    }
    CommitMode {
        "auto" => Auto,
        "before" => BeforeProcessing,
        "after" => AfterProcessing,
        "after-async" => AfterProcessingAsync,
        "each" => EachRecord,
        "never" => Never,
        "transaction" => Transaction,
    }
    ProcessingGuarantee {
        "at-least-once" => AtLeastOnce,
        "at-most-once" => AtMostOnce,
        "none" => None,
        "exactly-once" => ExactlyOnce,
    }
    TransactionCall {
        "init" => Init,
        "begin" => Begin,
        "commit" => Commit,
        "abort" => Abort,
        "send-offsets" => SendOffsets,
    }
}

/// Implements [`Keyword`] for types that list their values and know their names.
macro_rules! named {
    ($($type:ty: $name:ident),+) => {
        $(impl Keyword for $type {
            fn words() -> impl Iterator<Item = (&'static str, Self)> {
                Self::ALL.iter().map(|value| (value.$name(), *value))
            }
        })+
    };
}

named!(ChaosKind: word, DiskFault: word, FigureKind: name, Layer: name);

impl Keyword for ApiKey {
    fn words() -> impl Iterator<Item = (&'static str, Self)> {
        APIS_BY_WORD.iter().copied()
    }
}

impl Keyword for Harm {
    fn words() -> impl Iterator<Item = (&'static str, Self)> {
        Self::ALLOW_NAMES.into_iter().filter_map(|name| Some((name, Self::from_allow_name(name)?)))
    }
}
