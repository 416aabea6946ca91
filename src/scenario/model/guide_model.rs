//! The data types for a lesson's guide, which pauses a run at points called *stops* to give
//! explanations and ask questions. `tribunal::guide` locates the stops in a run and computes the
//! answers.

use crate::model::faults::When;
use tribunal_model::ids::{BrokerId, Offset, ProcessId};
use tribunal_model::protocol::NamedPartition;
use tribunal_model::time::Instant;

/// A point at which a lesson's guide pauses the run.
#[derive(Clone, Debug, PartialEq)]
pub struct GuideStepSpec {
    pub when: When,
    pub text: String,
    pub question: Option<QuestionSpec>,
    /// The line number of the `[[guide]]` entry in the scenario file.
    pub line: u32,
}

/// A question about what happens later in the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuestionSpec {
    pub measure: Measure,
    /// The time that the question asks about, or `None` for the end of the run.
    pub by: Option<Instant>,
    /// The author's wording of the question, or `None` to use the default wording.
    pub text: Option<String>,
    /// Optional settings, in the syntax of `--set`, that lead to a different answer.
    pub settings_to_try: Vec<(String, String)>,
}

/// The quantity that a question asks about. The quantity has a value at each step of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Measure {
    /// `leader of orders-0` is the partition's leader according to the committed metadata.
    Leader(NamedPartition),
    /// `isr of orders-0` is the partition's ISR according to the committed metadata.
    Isr(NamedPartition),
    /// `log start of orders-0` is the log start offset. `log start of orders-0 on b2` selects a
    /// specific replica.
    LogStart(NamedPartition, Option<BrokerId>),
    /// `log end of orders-0` is the offset of the next record to be appended.
    LogEnd(NamedPartition, Option<BrokerId>),
    /// `high watermark of orders-0` is the partition's high watermark.
    HighWatermark(NamedPartition, Option<BrokerId>),
    /// `record 3 in orders-0` asks whether the leader's log contains offset 3.
    Record(NamedPartition, Offset),
    /// `key E in orders-0` asks whether the leader's log contains a record with the key.
    Key(NamedPartition, String),
    /// `offset of key E in orders-0` is the offset of the first record with the key in the leader's
    /// log.
    KeyOffset(NamedPartition, String),
    /// `lost records of orders-0` counts the acknowledged records that are missing and were not
    /// deliberately deleted.
    Lost(NamedPartition),
    /// `records acknowledged to p1` counts the acknowledgments that a producer has received.
    Acknowledged(ProcessId),
    /// `records read by c1` counts the records that polls have returned.
    Read(ConsumerSelector),
    /// `records processed by g1` counts the records that the application has processed.
    Processed(ConsumerSelector),
    /// `times g1 processes record 3 of orders-0` counts how often the record at offset 3 was
    /// processed.
    TimesProcessed(ConsumerSelector, NamedPartition, Offset),
    /// `owner of orders-0 in g1` is the member that considers itself the owner of the partition.
    Owner(NamedPartition, ConsumerSelector),
    /// `committed offset of g1 in orders-0` is the group's committed offset for the partition.
    Committed(String, NamedPartition),
    /// `next offset of c1 in orders-0` is the consumer's position in the partition.
    Position(ProcessId, NamedPartition),
    /// `generation of g1` is the group's generation.
    Generation(String),
    /// `consumers of g1 that stop` lists the members that revoke all of their partitions after the
    /// question is asked.
    Stopped(ConsumerSelector),
    /// `partitions revoked in g1` counts the partitions that the members revoke after the question
    /// is asked.
    Revoked(ConsumerSelector),
    /// `topic late` asks whether the topic `late` exists.
    Topic(String),
    /// `active controller` is the leader of the metadata quorum.
    Controller,
    /// `violation of any-ack-durable` asks whether the check is violated.
    Violation(&'static str),
}

/// A single consumer, or all consumers in a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerSelector {
    /// The name of the consumer or the group.
    pub name: String,
    pub consumers: Vec<ProcessId>,
}
