//! What the texts of events share. Each text itself stands with its event's declaration, see [`super::facts`].

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use bytes::Bytes;

use super::{Event, Names};
use crate::error::ErrorCode;
use crate::files::FilePath;
use crate::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, LeaderEpoch, Offset, ProcessId, ProducerEpoch, ProducerId, ProducerIdentity,
    SendId, Step, TopicId, TopicPartition,
};

/// The sign before the text of an event, one column wide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// A message or a request leaves.
    Sent,
    /// A message or an answer arrives.
    Received,
    /// State changed.
    Change,
    /// A leader was elected or took over.
    Elected,
    /// A process died.
    Crash,
    /// Something began to fail.
    Fault,
    /// Something works again.
    Back,
    /// A clock or a delay changed.
    Clock,
    /// Records, offsets or topics were removed.
    Cut,
    /// A message, bytes or a membership were lost.
    Lost,
    /// A request was refused.
    Refused,
}

impl Mark {
    /// The sign.
    #[must_use]
    pub fn sign(self) -> char {
        match self {
            Self::Sent => '⇒',
            Self::Received => '⇐',
            Self::Change => '·',
            Self::Elected => '★',
            Self::Crash => '✖',
            Self::Fault => '≠',
            Self::Back => '↺',
            Self::Clock => '◷',
            Self::Cut => '⇤',
            Self::Lost => '╳',
            Self::Refused => '!',
        }
    }
}

/// The text of an event, without its time, process and cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventText {
    /// The sign before it.
    pub mark: Mark,
    /// One line.
    pub words: String,
}

impl EventText {
    pub(super) fn new(mark: Mark, words: impl Into<String>) -> Self {
        Self { mark, words: words.into() }
    }
}

/// What the text of an event may use besides its fields.
#[derive(Clone, Copy)]
pub(super) struct TextContext<'a> {
    pub(super) names: &'a Names,
    /// The run's events from step 0, as far as they are kept.
    pub(super) events: &'a [Event],
}

impl<'a> TextContext<'a> {
    pub(super) fn named<T>(self, value: &'a T) -> Named<'a, T> {
        Named { value, names: self.names }
    }

    /// The key of a record in this partition.
    pub(super) fn key(self, partition: TopicPartition, key: Option<&Bytes>) -> String {
        key.map_or_else(|| "no key".to_owned(), |key| self.names.keys(partition).words(key, 24))
    }

    /// The keys of the first records of a batch or poll.
    pub(super) fn keys<'k>(self, partition: TopicPartition, keys: impl ExactSizeIterator<Item = Option<&'k Bytes>>) -> String {
        let more = if keys.len() > 4 { ", …" } else { "" };
        let first: Vec<String> = keys.take(4).map(|key| self.key(partition, key)).collect();
        format!("{}{more}", first.join(", "))
    }
}

/// A value with the names of its run.
pub(super) struct Named<'a, T> {
    value: &'a T,
    names: &'a Names,
}

impl<T: NamedDisplay> Display for Named<'_, T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.value.fmt(self.names, f)
    }
}

/// How a field is written in the text of its event: as [`Display`] would, but with the run's names of topics, processes and faults.
pub(crate) trait NamedDisplay {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result;
}

macro_rules! as_displayed {
    ($($type:ty),* $(,)?) => {
        $(impl NamedDisplay for $type {
            fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
                Display::fmt(self, f)
            }
        })*
    };
}

as_displayed!(
    u8,
    u16,
    u32,
    u64,
    i32,
    i64,
    String,
    BrokerEpoch,
    BrokerId,
    BrokerSet,
    Incarnation,
    LeaderEpoch,
    Offset,
    ProducerEpoch,
    ProducerId,
    SendId,
    Step,
);

impl<T: NamedDisplay> NamedDisplay for Arc<T> {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        T::fmt(self, names, f)
    }
}

impl NamedDisplay for ErrorCode {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl NamedDisplay for ProcessId {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&names.process(*self))
    }
}

/// `producer 7 in epoch 3`.
impl NamedDisplay for ProducerIdentity {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "producer {} in epoch {}", self.id, self.epoch)
    }
}

impl NamedDisplay for TopicId {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&names.topic(*self))
    }
}

impl NamedDisplay for TopicPartition {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&names.partition(*self))
    }
}

impl NamedDisplay for FilePath {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&names.message(&self.to_string()))
    }
}

impl NamedDisplay for Vec<String> {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.join(", "))
    }
}

/// Up to six partitions by name, more by their number.
impl NamedDisplay for Vec<TopicPartition> {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        match self.as_slice() {
            [] => f.write_str("nothing"),
            few if few.len() <= 6 => {
                f.write_str(&few.iter().map(|partition| names.partition(*partition)).collect::<Vec<_>>().join(", "))
            }
            many => write!(f, "{} partitions", many.len()),
        }
    }
}

/// The words for a value that may be missing; empty without one.
pub(super) fn optional<T>(value: Option<T>, words: impl FnOnce(T) -> String) -> String {
    value.map_or_else(String::new, words)
}

/// Formats a count with its noun: `1 partition`, `2 partitions`, `3 retries`. The last word of `noun` must have a regular plural.
#[must_use]
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    if count == "1" { format!("1 {noun}") } else { format!("{count} {}", plural(noun)) }
}

/// Returns the regular English plural of a noun.
#[must_use]
pub fn plural(noun: &str) -> String {
    match noun.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{stem}ies"),
        _ if ["s", "x", "ch", "sh"].iter().any(|ending| noun.ends_with(ending)) && !noun.ends_with("epoch") => format!("{noun}es"),
        _ => format!("{noun}s"),
    }
}

/// `record 3`, or `records 3 to 7`; both offsets are included.
pub(super) fn records(first: Offset, last: Offset) -> String {
    if first == last { format!("record {first}") } else { format!("records {first} to {last}") }
}
