//! The settings of a scenario's clients, and the arguments of their calls that events omit.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use super::TopicAccess;
use crate::config::{AutoOffsetReset, Partitioner};
use crate::context::{Command, ConsumedOffsets};
use crate::event::{FaultIndex, GroupId, is_internal};
use crate::ids::ProcessId;
use crate::pattern::Pattern;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant, Timestamp};

/// What a scenario's clients will do. A call that the plan lacks may have had any arguments.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ClientPlan {
    pub admin: Option<ProcessId>,
    /// The scripted commands of the admin client, in order.
    pub admin_commands: Vec<(Instant, Command)>,
    /// The admin commands that scripted faults send.
    pub fault_commands: SortedMap<FaultIndex, Command>,
    pub command_reader: Option<Arc<dyn CommandReader>>,
    /// The number of faults that the scenario lists. A search numbers its own faults after these.
    pub scripted_faults: usize,
    /// The partitioner of each built-in producer that places all of its records by their keys.
    pub partitioners: SortedMap<ProcessId, Partitioner>,
    /// The built-in producers and consumers, each of which has at most one producer.
    pub simulated: SortedSet<ProcessId>,
    /// The `group.id` of each built-in consumer that has one.
    pub groups: SortedMap<ProcessId, GroupId>,
    /// What each built-in consumer is meant to read.
    pub readers: SortedMap<ProcessId, ReaderPlan>,
    /// The consumers whose applications report each record that they process.
    pub processors: SortedSet<ProcessId>,
    /// The arguments of each producer's scripted `sendOffsetsToTransaction` calls, in order.
    pub transaction_offsets: SortedMap<ProcessId, Vec<ConsumedOffsets>>,
    /// An upper bound on the encoded size of a record's headers, in bytes.
    pub header_bytes: u64,
    /// The lowest `offsets.retention.minutes` of any broker.
    pub offsets_retention: Duration,
}

impl Eq for ClientPlan {}

/// The topics of a subscription.
#[derive(Clone, Debug)]
pub enum TopicFilter {
    Names(Arc<Vec<String>>),
    Pattern(Arc<Pattern>),
}

impl TopicFilter {
    pub fn includes(&self, topic: &str) -> bool {
        match self {
            Self::Names(names) => names.iter().any(|name| name == topic),
            Self::Pattern(pattern) => !is_internal(topic) && pattern.matches(topic),
        }
    }

    /// Like [`TopicFilter::includes`], but a pattern leaves out the topics that `member` may not
    /// describe.
    pub fn includes_for(&self, member: ProcessId, topic: &str, access: &TopicAccess) -> bool {
        self.includes(topic)
            && (matches!(self, Self::Names(_)) || access.may_describe(member, topic))
    }
}

impl ClientPlan {
    /// Interprets a `Subscribed` event, which lists a pattern in place of the topics.
    pub fn topic_filter(&self, consumer: ProcessId, topics: &Arc<Vec<String>>) -> TopicFilter {
        let pattern = topics.first().filter(|text| match self.readers.get(&consumer) {
            Some(reader) => reader.patterns.contains(text),
            // A service marks a pattern as librdkafka does, with a character that no name can have.
            None => text.contains('^'),
        });
        match pattern.and_then(|text| Pattern::compile(text).ok()) {
            Some(pattern) => TopicFilter::Pattern(Arc::new(pattern)),
            None => TopicFilter::Names(Arc::clone(topics)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReaderPlan {
    /// The group, or the name of a consumer without a group.
    pub name: String,
    /// The topics that the consumer reads at any time, each with a partition if it uses `assign`.
    pub inputs: Vec<(String, Option<u32>)>,
    /// The patterns to which the consumer subscribes at any time.
    pub patterns: Vec<String>,
    pub offset_reset: AutoOffsetReset,
    /// The time of each seek to a timestamp, and that timestamp.
    pub seek_times: Vec<(Instant, Timestamp)>,
    /// The topic to which the application writes.
    pub output: Option<String>,
}

impl ReaderPlan {
    /// Returns whether the consumer reads a partition or, with `None`, any partition of a topic.
    pub fn reads(&self, topic: &str, partition: Option<u32>) -> bool {
        self.inputs.iter().any(|(name, only)| {
            name == topic && only.zip(partition).is_none_or(|(only, wanted)| only == wanted)
        })
    }
}

/// Reads the admin command of a random fault, which depends on the cluster.
pub trait CommandReader: Debug + Send + Sync + RefUnwindSafe {
    /// Returns `None` if the command is invalid.
    fn parse(&self, command: &str) -> Option<Command>;
}

impl PartialEq for dyn CommandReader {
    /// Returns `true`, because all scenarios use the same syntax.
    fn eq(&self, _: &Self) -> bool {
        true
    }
}
