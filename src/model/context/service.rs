//! The calls that a service makes on its Kafka clients, and the replies to those calls.
//!
//! A service is a user program that runs inside the simulation as one process with any number of clients. The service's code runs
//! outside the state machines, in a separate host component. The host passes each call to the client's state machine as a `Command`
//! and receives each reply as an `Effect`.

use bytes::Bytes;

use super::{Command, ConsumedOffsets, NewRecord, SeekTo};
use crate::config::{ConsumerConfig, ProducerConfig};
use crate::error::ErrorCode;
use crate::event::TransactionCall;
use crate::ids::{LeaderEpoch, Offset, PartitionIndex};
use crate::protocol::{NamedPartition, OffsetToCommit, Response};
use crate::time::Timestamp;

/// A call from a service to one of its Kafka clients.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceCall {
    /// The index of the client within the process.
    pub client: u8,
    /// An ID that links the call to its reply and is unique within the process.
    pub number: u32,
    pub call: ClientCall,
}

/// An operation that a service requests from a Kafka client. The reply is [`ClientReply::Done`] unless the variant states
/// otherwise.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientCall {
    /// Creates the client with the given `client.id`.
    OpenProducer(String, Box<ProducerConfig>),
    OpenConsumer(String, Box<ConsumerConfig>),
    OpenAdmin(String),
    /// Sends a record through a producer. The reply is [`ClientReply::Sent`].
    Send {
        topic: String,
        record: NewRecord,
    },
    /// Flushes a producer. The reply arrives when no records are outstanding.
    Flush,
    /// Counts a producer's outstanding records. The reply is [`ClientReply::Count`].
    CountUnsent,
    /// Calls a transaction API on a transactional producer.
    Transact(TransactionCall, Option<Box<ConsumedOffsets>>),
    /// Subscribes a consumer to topics as a member of its group. A name that starts with `^` is a regular expression.
    Subscribe(Vec<String>),
    /// Unsubscribes a consumer from all topics and leaves the group.
    Unsubscribe,
    /// Assigns partitions to a consumer. A partition without an explicit start position uses the configured default.
    Assign(Vec<(NamedPartition, Option<SeekTo>)>),
    Seek(NamedPartition, SeekTo),
    Pause(Vec<NamedPartition>),
    Resume(Vec<NamedPartition>),
    /// Polls a consumer. The reply arrives when a record, an error or another notification is available.
    Poll,
    /// Signals that the rebalance listener has returned. The consumer can then finish revoking the partitions.
    ListenerReturned,
    /// Stores offsets for a consumer's next commit.
    Store(Vec<OffsetToCommit>),
    /// Commits the given offsets, or the stored offsets if none are given. The reply is [`ClientReply::Committed`].
    Commit(Option<Vec<OffsetToCommit>>),
    /// Commits offsets asynchronously. A later poll reports the result of the commit.
    CommitAsync(Option<Vec<OffsetToCommit>>),
    /// Requests a consumer's group metadata for use in a transaction. The reply is [`ClientReply::Group`].
    GroupMetadata,
    /// Runs a command on an admin client. The reply is [`ClientReply::Answered`].
    Administer(Box<Command>),
    /// Closes the client. A consumer commits its stored offsets if auto-commit is enabled, and then leaves its group. A producer
    /// discards any unsent records.
    Close,
}

/// A reply from a Kafka client to a service.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceReply {
    pub client: u8,
    /// The `number` of the `ServiceCall` that this reply belongs to.
    pub number: u32,
    pub reply: ClientReply,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ClientReply {
    Done(Option<ErrorCode>),
    Sent(SentReply),
    Count(u32),
    Record(Box<ServiceRecord>),
    /// The assignment of a group member changed. For [`PartitionChange::Revoking`], the listener can still commit offsets before
    /// the partitions are revoked.
    Partitions(PartitionChange, Vec<NamedPartition>),
    /// An error for the named partition or topic, or for the whole consumer if no name is given.
    Failed(ErrorCode, Option<String>),
    /// The consumer left its group because the service did not poll within `max.poll.interval.ms`.
    PollOverdue,
    Committed(Vec<(NamedPartition, Offset)>, Option<ErrorCode>),
    Group(ConsumedOffsets),
    /// The result of an admin operation, and the underlying protocol responses.
    Answered(Option<ErrorCode>, Vec<Response>),
}

/// The result of sending a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentReply {
    /// The record's partition, or `None` if the producer never chose one.
    pub partition: Option<PartitionIndex>,
    /// The record's offset or the send error. With `acks=0`, a successful send has no offset.
    pub result: Result<Option<Offset>, ErrorCode>,
    pub timestamp: Timestamp,
}

/// A consumed record, as delivered to a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceRecord {
    pub partition: NamedPartition,
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    /// The record headers, in order. Header keys may repeat.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

/// The kind of change to a group member's assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionChange {
    Assigned,
    /// The partitions will be revoked after the rebalance listener returns.
    Revoking,
    /// The partitions were lost, and another member may already own them.
    Lost,
}
