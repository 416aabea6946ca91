//! The inputs of a state machine: messages from other processes, deadlines, and commands from the
//! scenario.

use bytes::Bytes;

use super::ServiceCall;
use crate::event::{
    ConnectionNumber, GroupId, InstanceId, MemberId, Purpose, TransactionCall, TransactionalId,
};
use crate::ids::{
    BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId, ProducerIdentity, Step,
};
use crate::protocol::{CreateTopicsRequest, NamedPartition, OffsetToCommit, Request, Response};
use crate::time::{Duration, Timestamp};

/// The input to one call of a state machine's `step` method.
#[derive(Clone, Debug)]
pub enum Input {
    /// The first input after a process starts. The disk may contain data written by an earlier
    /// incarnation.
    Started,
    /// A message arrived from another process.
    Message(Message),
    /// The time returned by `next_deadline` has been reached.
    Deadline,
    /// An input for a broker's heartbeat thread while the rest of the broker is blocked on disk
    /// I/O. `None` means that the next heartbeat is due, and `Some` carries the result of the
    /// previous heartbeat.
    Heartbeat(Option<Message>),
    /// A command from the scenario.
    Command(Command),
}

/// A message or connection event from another process.
#[derive(Clone, Debug)]
pub enum Message {
    /// A request. The receiver responds at most once, immediately or later, by calling
    /// [`Context::reply`](super::Context::reply).
    Request {
        /// The sender of the request.
        from: ProcessId,
        /// The return address for the response.
        reply_to: ReplyTo,
        request: Request,
    },
    /// The response to an earlier request.
    Response {
        /// The sender of the response.
        from: ProcessId,
        /// The purpose of the connection on which the response arrived.
        purpose: Purpose,
        /// The correlation id of the request.
        correlation: CorrelationId,
        response: Response,
    },
    /// A connection opened by this process was reset. Requests in flight on the connection will
    /// never receive a response.
    Disconnected {
        /// The server at the other end of the connection.
        from: ProcessId,
        /// The purpose of the connection.
        purpose: Purpose,
    },
    /// A connection attempt by this process timed out before any request was sent.
    Unconnected {
        /// The server that the process tried to connect to.
        from: ProcessId,
        /// The purpose of the connection.
        purpose: Purpose,
    },
}

/// A command from the scenario to a process.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Instructs a producer to send a record.
    Send(NewRecord),
    /// Instructs a transactional producer to call a transaction API.
    Transact(TransactionCall, Option<Box<ConsumedOffsets>>),
    /// Instructs an admin client to create topics.
    CreateTopics(CreateTopicsRequest),
    /// Instructs an admin client to describe a topic with a Metadata request.
    DescribeTopic(String),
    /// Instructs an admin client to send the given request to the cluster.
    Ask(Request),
    /// Instructs an admin client to perform an operation on a consumer group.
    Group(GroupAdminCommand),
    /// Instructs an admin client to perform an operation on transactions.
    Transactions(TransactionAdminCommand),
    /// Instructs a consumer to perform an operation.
    Consume(ConsumerCommand),
    /// Passes a call from a service to one of its Kafka clients.
    Service(Box<ServiceCall>),
    /// Instructs a group's coordinator to remove a member, because a response fault has reported
    /// that member as unknown.
    RemoveMember(GroupId, MemberId),
    /// Notifies a server that a connection which it watches has been closed (see
    /// [`Context::watch`](super::Context::watch)).
    ConnectionClosed(ConnectionNumber),
    /// Instructs a server to shut down gracefully (SIGTERM).
    ShutDown,
}

/// The consumed offsets to commit as part of a transaction, and the group member that consumed
/// them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumedOffsets {
    pub group: GroupId,
    /// The generation or member epoch, or -1 if there is no consumer.
    pub epoch: i32,
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    pub partitions: Vec<OffsetToCommit>,
}

/// A call, other than `poll`, that an application makes on its consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerCommand {
    /// Subscribes to the given topics as a member of the consumer group.
    Subscribe(Vec<String>),
    /// Subscribes to all topics that match a pattern, as a member of the consumer group.
    SubscribePattern(String),
    /// Assigns the given partitions manually, without group management.
    Assign(Vec<NamedPartition>),
    /// Unsubscribes from all topics and leaves the group.
    Unsubscribe,
    /// Moves the consumer's position in one partition, or in all assigned partitions if none is
    /// given.
    Seek(Option<NamedPartition>, SeekTo),
    /// Pauses fetching from the given partitions, or from all assigned partitions if the list is
    /// empty.
    Pause(Vec<NamedPartition>),
    /// Resumes fetching from paused partitions.
    Resume(Vec<NamedPartition>),
    /// Commits the consumer's current positions.
    Commit,
    /// Closes the consumer, which commits its offsets if auto-commit is enabled and then leaves the
    /// group. In the classic protocol, static members do not leave the group.
    Close,
}

/// An admin operation on a consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupAdminCommand {
    /// Lists all groups.
    List,
    /// Describes the state and members of a group.
    Describe(GroupId),
    /// Fetches a group's committed offsets.
    FetchOffsets(GroupId),
    /// Lists the start and end offsets of a topic's partitions. If a timestamp is given, the
    /// operation also finds the first record at or after that time in each partition. No group is
    /// involved.
    ListOffsets(String, Option<Timestamp>),
    /// Deletes a group and all of its offsets.
    Delete(GroupId),
    /// Deletes a group's offsets for a topic or for one of the topic's partitions.
    DeleteOffsets(GroupId, String, Option<PartitionIndex>),
    /// Resets a group's committed offsets.
    Reset {
        /// The group whose offsets are reset.
        group: GroupId,
        /// The topic whose offsets are reset.
        topic: String,
        /// The partition to reset, or `None` for all partitions of the topic.
        partition: Option<PartitionIndex>,
        /// The new position. A position outside the log is clamped to the log's offset range.
        to: SeekTo,
    },
}

/// An admin operation on transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionAdminCommand {
    /// Lists all transactional ids.
    List,
    /// Describes the state of a transactional id.
    Describe(TransactionalId),
    /// Aborts the open transaction of a transactional id and fences its producer. `timeout` is the
    /// new `transaction.timeout.ms`.
    Terminate { id: TransactionalId, timeout: Duration },
    /// Describes the producers of a partition, as seen by the leader or by a specific replica.
    DescribeProducers { partition: NamedPartition, broker: Option<BrokerId> },
    /// Aborts a hanging transaction in one partition, bypassing the transaction coordinator.
    Abort { partition: NamedPartition, producer: ProducerIdentity, coordinator_epoch: i32 },
}

impl GroupAdminCommand {
    /// Returns the group that the operation applies to, if any.
    #[must_use]
    pub fn group(&self) -> Option<&GroupId> {
        match self {
            Self::List | Self::ListOffsets(..) => None,
            Self::FetchOffsets(group)
            | Self::Describe(group)
            | Self::Delete(group)
            | Self::DeleteOffsets(group, ..)
            | Self::Reset { group, .. } => Some(group),
        }
    }

    /// Returns the topic whose offsets the operation applies to, if any.
    #[must_use]
    pub fn topic(&self) -> Option<&str> {
        match self {
            Self::DeleteOffsets(_, topic, _)
            | Self::ListOffsets(topic, _)
            | Self::Reset { topic, .. } => Some(topic),
            Self::List | Self::FetchOffsets(_) | Self::Describe(_) | Self::Delete(_) => None,
        }
    }

    /// Returns the partition that the operation is limited to, if any.
    #[must_use]
    pub fn partition(&self) -> Option<PartitionIndex> {
        match self {
            Self::DeleteOffsets(_, _, partition) | Self::Reset { partition, .. } => *partition,
            Self::List
            | Self::FetchOffsets(_)
            | Self::ListOffsets(..)
            | Self::Describe(_)
            | Self::Delete(_) => None,
        }
    }
}

/// The target position of a consumer seek.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeekTo {
    /// The log start offset.
    Beginning,
    /// The end of the log.
    End,
    /// A specific offset, which may be outside the log.
    Offset(Offset),
    /// The first record whose timestamp is at or after the given time.
    Timestamp(Timestamp),
}

/// A record for a producer to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewRecord {
    /// The record key. If there is no key, the partitioner may choose any partition.
    pub key: Option<Bytes>,
    /// The record value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The record headers, in order. Header keys may repeat.
    pub headers: Vec<(String, Option<Bytes>)>,
    /// The partition specified by the application, which overrides the partitioner.
    pub partition: Option<PartitionIndex>,
    /// The CreateTime timestamp specified by the application. The default is the producer's
    /// wall-clock time.
    pub timestamp: Option<Timestamp>,
}

/// The return address of a request, which identifies the client, the connection and the request
/// itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyTo {
    /// The sender of the request.
    pub client: ProcessId,
    /// The connection on which the request arrived.
    pub connection: ConnectionNumber,
    /// The purpose of the connection.
    pub purpose: Purpose,
    /// The correlation id of the request.
    pub correlation: CorrelationId,
    /// The step at which the request was sent. If the response is delayed, this step becomes the
    /// `origin` of the response's `Trail`.
    pub origin: Step,
}
