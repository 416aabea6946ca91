//! The calls that a service makes on its Kafka clients, and the replies to those calls.
//!
//! A service is a user program that runs inside the simulation as one process with any number of
//! clients. The service's code runs outside the state machines, in a separate host component. The
//! host passes each call to the client's state machine as a `Command` and receives each reply as an
//! `Effect`.

use bytes::Bytes;

use super::{Command, ConsumedOffsets, NewRecord, SeekTo};
use crate::config::{ConsumerConfig, ProducerConfig};
use crate::error::ErrorCode;
use crate::event::{ProducerState, TransactionCall};
use crate::ids::{BrokerId, BrokerSet, LeaderEpoch, Offset, PartitionIndex};
use crate::protocol::{NamedPartition, OffsetToCommit, Response};
use crate::time::{Duration, Timestamp};

/// A call from a service to one of its Kafka clients.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceCall {
    /// The index of the client within the process.
    pub client: u8,
    /// An ID that links the call to its reply and is unique within the process.
    pub number: u32,
    pub call: ClientCall,
}

/// An operation that a service requests from a Kafka client. The reply is [`ClientReply::Done`]
/// unless the variant states otherwise.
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
    /// Subscribes a consumer to topics as a member of its group. A name that starts with `^` is a
    /// regular expression.
    Subscribe(Vec<String>),
    /// Unsubscribes a consumer from all topics and leaves the group.
    Unsubscribe,
    /// Assigns partitions to a consumer. A partition without an explicit start position uses the
    /// configured default.
    Assign(Vec<(NamedPartition, Option<SeekTo>)>),
    Seek(NamedPartition, SeekTo),
    Pause(Vec<NamedPartition>),
    Resume(Vec<NamedPartition>),
    /// Polls a consumer. The reply arrives when a record, an error or another notification is
    /// available.
    Poll,
    /// Signals that the rebalance listener has returned. The consumer can then finish revoking the
    /// partitions.
    ListenerReturned,
    /// Stores offsets for a consumer's next commit.
    Store(Vec<OffsetToCommit>),
    /// Commits the given offsets, or the stored offsets if none are given. The reply is
    /// [`ClientReply::Committed`].
    Commit(Option<Vec<OffsetToCommit>>),
    /// Commits offsets asynchronously. A later poll reports the result of the commit.
    CommitAsync(Option<Vec<OffsetToCommit>>),
    /// Requests a consumer's group metadata for use in a transaction. The reply is
    /// [`ClientReply::Group`].
    GroupMetadata,
    /// Runs a command on an admin client. The reply is [`ClientReply::Answered`].
    Administer(Box<Command>),
    /// Closes the client. A consumer commits its stored offsets if auto-commit is enabled, and then
    /// leaves its group. A producer discards any unsent records.
    Close,
    /// Applies the settings that only librdkafka has. A configured consumer also takes part in
    /// rebalances between polls, and fetches the partitions that its group assigns only after
    /// [`ClientCall::StartConsuming`]. This call has no reply.
    Configure(Box<LibrdkafkaSettings>),
    /// Waits for a `shutdown` fault, which then no longer stops the process. This call does not
    /// belong to any client.
    AwaitShutdown,
    /// Like [`ClientCall::Send`], but holds the record until [`ClientCall::SetPartition`] gives it
    /// a partition.
    SendUnpartitioned {
        topic: String,
        record: NewRecord,
    },
    /// Gives a partition to the oldest record of the topic that is waiting for one. This call has
    /// no reply.
    SetPartition(String, PartitionIndex),
    /// Fails a producer's queued records, its in-flight records, or both. Their sends receive
    /// [`ClientReply::Purged`].
    Purge {
        queued: bool,
        in_flight: bool,
    },
    /// Starts to fetch the given partitions without affecting the consumer's group membership.
    StartConsuming(Vec<(NamedPartition, StartAt)>),
    /// Stops fetching the given partitions without affecting the consumer's group membership.
    StopConsuming(Vec<NamedPartition>),
    /// Moves the position in an assigned partition.
    SeekStart(NamedPartition, StartAt),
    /// Returns a partition's records only to polls of that partition's queue.
    SplitQueue(NamedPartition),
    /// Like [`ClientCall::Poll`], but polls the given queue.
    PollQueue(ConsumerQueue),
    /// Ends the pending poll of a queue, if any. That poll receives no reply.
    CancelPoll(ConsumerQueue),
    /// Requests a [`ClientNotice::QueueNonEmpty`] each time that the queue stops being empty.
    WatchQueue(ConsumerQueue),
    /// Revokes a consumer's partitions through its rebalance listener, commits if auto-commit is
    /// enabled, and leaves the group. The service must keep polling until the reply arrives.
    Leave,
}

/// The queue of a partition that was split off with [`ClientCall::SplitQueue`], or `None` for the
/// consumer's main queue.
pub type ConsumerQueue = Option<NamedPartition>;

/// The position from which a consumer reads a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StartAt {
    /// The group's committed offset, or the result of `auto.offset.reset` if there is none.
    Committed,
    Position(SeekTo),
    /// The given number of offsets before the end of the log.
    Tail(u64),
}

/// The settings of librdkafka that have no equivalent in [`ProducerConfig`] or [`ConsumerConfig`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LibrdkafkaSettings {
    /// Whether `bootstrap.servers` is empty, in which case the client never connects.
    pub has_no_brokers: bool,
    /// The value of `statistics.interval.ms`, or `None` if statistics are disabled.
    pub statistics_interval: Option<Duration>,
    /// The value of `sticky.partitioning.linger.ms`.
    pub sticky_linger: Duration,
    /// The value of `topic.metadata.propagation.max.ms`, or `None` if records wait for a missing
    /// topic until they time out.
    pub topic_propagation: Option<Duration>,
    /// The value of `enable.partition.eof`.
    pub reports_end: bool,
}

/// A reply from a Kafka client to a service.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceReply {
    pub client: u8,
    /// The `number` of the `ServiceCall` that this reply belongs to.
    pub number: u32,
    pub reply: ClientReply,
}

impl ServiceReply {
    /// The `number` of a [`ClientReply::Notice`], which belongs to no call.
    pub const NOTICE: u32 = u32::MAX;
}

#[derive(Clone, Debug, PartialEq)]
pub enum ClientReply {
    Done(Option<ErrorCode>),
    Sent(SentReply),
    Count(u32),
    Record(Box<ServiceRecord>),
    /// The assignment of a group member changed. For [`PartitionChange::Revoking`], the listener
    /// can still commit offsets before the partitions are revoked.
    Partitions(PartitionChange, Vec<NamedPartition>),
    /// An error for the named partition or topic, or for the whole consumer if no name is given.
    Failed(ErrorCode, Option<String>),
    /// The consumer left its group because the service did not poll within `max.poll.interval.ms`.
    PollOverdue,
    Committed(Vec<(NamedPartition, Offset)>, Option<ErrorCode>),
    Group(ConsumedOffsets),
    /// The result of an admin operation, and the underlying protocol responses.
    Answered(Option<ErrorCode>, Vec<Response>),
    /// Wraps a [`ClientReply::Sent`] or a [`ClientReply::Record`] whose timestamp the leader
    /// assigned. Only a client that has received [`ClientCall::Configure`] uses this wrapper.
    LogAppendTime(Box<ClientReply>),
    /// A send was purged. A record that was in flight may still be stored.
    Purged {
        was_in_flight: bool,
    },
    /// A poll has reached the end of a partition, which is at the given offset.
    EndOfPartition(NamedPartition, Offset),
    Notice(Box<ClientNotice>),
}

/// A change that a client reports without being asked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClientNotice {
    Disconnected(Disconnection),
    /// A producer has new metadata for a topic. The result holds the leader of each partition, or
    /// the error with which sends fail.
    Topic(String, Result<Vec<Option<BrokerId>>, ErrorCode>),
    /// A transactional producer has changed its state. An error state comes with its cause.
    Transaction(ProducerState, Option<ErrorCode>),
    QueueNonEmpty(ConsumerQueue),
    /// A consumer is no longer a member of its group. The next poll will revoke its partitions.
    AssignmentLost,
    /// The statistics interval has elapsed. The list holds a consumer's assigned partitions, and is
    /// empty for other clients.
    Statistics(Vec<PartitionStatistics>),
}

/// The end of a connection to a broker, or the failure of an attempt to connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disconnection {
    pub broker: BrokerId,
    /// Whether the connection is the separate connection to the group coordinator.
    pub is_coordinator: bool,
    pub cause: DisconnectionCause,
    /// The brokers whose connections have failed since a connection was last established.
    pub down: BrokerSet,
}

/// The reason for a [`Disconnection`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DisconnectionCause {
    /// An established connection was closed.
    Closed,
    /// The connection failed before its first response.
    Refused,
    /// The client closed the connection because a request timed out.
    TimedOut,
}

/// The state of one of a consumer's assigned partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionStatistics {
    pub partition: NamedPartition,
    pub leader: Option<BrokerId>,
    /// The log start offset and the high watermark in the last Fetch response.
    pub watermarks: Option<(Offset, Offset)>,
    /// The offset that is stored for the next commit.
    pub stored: Option<Offset>,
    /// The last offset that this consumer committed or fetched from the coordinator.
    pub committed: Option<Offset>,
    /// The number of records that have been fetched but not yet polled.
    pub buffered: u64,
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
