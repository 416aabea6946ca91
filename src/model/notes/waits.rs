//! The reasons for which work waits, as the state machines and the simulator report them.
//!
//! Invariant: saved traces contain these values, so a tag never changes its meaning.

use std::sync::Arc;

use crate::error::ErrorCode;
use crate::event::canonical::{record_fields, tagged_enum, tagged_union};
use crate::event::{DropReason, OFFSETS_TOPIC, Purpose, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use crate::ids::{BrokerId, ProcessId, ProducerId, Step, TopicPartition};
use crate::time::{Duration, Instant};

/// Something that can have to wait.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// A producer's oldest unfinished batch for a partition.
    Write(ProcessId, TopicPartition),
    /// A record that a producer has not added to a batch yet.
    Send(ProcessId),
    /// A producer's transactional call.
    Call(ProcessId),
    /// The next record for the group, or the standalone consumer, with this name.
    Read(Arc<String>, TopicPartition),
    Rebalance(Arc<String>),
    /// The next poll of a consumer's application.
    Poll(ProcessId),
    Heartbeat(ProcessId),
    Commit(ProcessId),
    /// The end of a producer's open transaction in a partition.
    Transaction(TopicPartition, ProducerId),
    /// A working leader for a partition.
    Leader(TopicPartition),
    /// The return of a broker to the first ISR that lacks it.
    InSync(BrokerId),
    /// A controller that can commit changes.
    Quorum,
}

tagged_union!(Work, "work", {
    0 Write(producer, partition), 1 Send(producer), 2 Call(producer), 3 Read(name, partition),
    4 Rebalance(group), 5 Poll(consumer), 6 Heartbeat(consumer), 7 Commit(consumer),
    8 Transaction(partition, producer), 9 Leader(partition), 10 InSync(broker), 11 Quorum,
});

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorKind {
    Group,
    Transaction,
    Share,
}

tagged_enum!(CoordinatorKind { 0 Group "group", 1 Transaction "transaction", 2 Share "share" });

impl CoordinatorKind {
    /// Returns the internal topic that stores the coordinator's state.
    #[must_use]
    pub fn topic(self) -> &'static str {
        match self {
            Self::Group => OFFSETS_TOPIC,
            Self::Transaction => TRANSACTIONS_TOPIC,
            Self::Share => SHARE_STATE_TOPIC,
        }
    }
}

/// The reason for which a process cannot continue with a piece of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    Client(ClientReason),
    Consumer(ConsumerReason),
    /// The reason of a partition's replica, or of the controller that manages the partition.
    Partition(TopicPartition, PartitionReason),
    Group(GroupReason),
    Transaction(TransactionReason),
    Cluster(ClusterReason),
    /// The effect of a fault that began at this step.
    Fault(Step, FaultReason),
}

tagged_union!(WaitReason, "wait reason", {
    0 Client(it), 1 Consumer(it), 2 Partition(partition, it), 3 Group(it), 4 Transaction(it),
    5 Cluster(it), 6 Fault(start, it),
});

/// Declares the reasons of one kind of component, each with its tag.
macro_rules! reasons {
    ($type:ident $(in $wrapper:ident)? {
        $($(#[$doc:meta])* $tag:literal $name:ident $(($($field:ident: $kind:ty),+))?,)+
    }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $type { $($(#[$doc])* $name $(($($kind),+))?,)+ }

        tagged_union!($type, "wait reason", { $($tag $name $(($($field),+))?),+ });

        $(impl From<$type> for WaitReason {
            fn from(reason: $type) -> Self {
                Self::$wrapper(reason)
            }
        })?
    };
}

reasons!(ClientReason in Client {
    0 Linger,
    /// The client waits before it retries or reconnects, or it looks up the broker for the retry.
    1 Backoff(last_error: Option<ErrorCode>),
    2 Throttled(broker: BrokerId),
    /// The client's metadata lacks the topic, or names no leader for the partition.
    3 Metadata,
    4 BufferMemory,
    5 ProducerId,
    /// An idempotent producer must first complete its earlier batches.
    6 Sequence,
    7 Response(broker: BrokerId),
    8 Connection(broker: BrokerId),
    /// The client needs the coordinator that leads this partition.
    9 Coordinator(kind: CoordinatorKind, partition: TopicPartition),
    /// The client needs a coordinator whose topic does not exist.
    10 MissingTopic(kind: CoordinatorKind, unfenced_brokers: u32),
    11 FormerLeader(partition: TopicPartition, broker: BrokerId),
    /// A JoinGroup request has no response. Such a request has a much longer timeout.
    12 Join(broker: BrokerId),
});

reasons!(ConsumerReason in Consumer {
    0 Processing,
    /// The application keeps retrying a record.
    1 BadRecord,
    2 Commit,
    /// The application waits for its producer.
    3 Output,
    4 PausedPartition,
    /// An error has stopped the consumer from reading a partition.
    5 ReadError,
    6 CommittedOffset,
    /// The coordinator has rejected the consumer with a fatal error.
    7 Rejected,
    8 NextHeartbeat,
    /// The consumer has not completed its join.
    9 Joining,
});

reasons!(PartitionReason {
    /// The leader waits for a follower to fetch a record.
    0 Replica(follower: BrokerId),
    1 MinIsr(in_sync: u32, needed: u32),
    /// The leader has proposed an ISR, and has no response yet.
    2 IsrChange,
    /// The next record is not committed yet.
    3 HighWatermark,
    4 OpenTransaction(producer: ProducerId),
    /// The leader holds a fetch for `fetch.min.bytes`.
    5 MinBytes(consumer: ProcessId),
    /// The broker has not applied the latest change of the leader.
    6 StaleMetadata,
    7 OfflineLog,
    8 CatchingUp,
    /// A coordinator is loading its state from the partition.
    9 Loading,
    /// The controller keeps a broker as the leader, or in the ISR, until its session expires.
    10 Session(broker: BrokerId),
    /// The controller has no replica that it may elect.
    11 Candidate,
    12 OnlyReplica,
    13 Deleted,
    /// A stable group has assigned the partition to no member.
    14 Unassigned,
});

reasons!(GroupReason in Group {
    0 InitialDelay,
    1 Rejoin(member: ProcessId),
    2 Sync(leader: ProcessId),
    /// A KIP-848 member has not revoked or received its partitions yet.
    3 Reconciliation(member: ProcessId),
    4 AssignmentInterval,
    /// The coordinator keeps a member that sends no heartbeats.
    5 Session(member: ProcessId),
    6 NoConsumer,
    /// A consumer has received a member ID, and has not joined with it yet (KIP-394).
    7 PendingMember,
});

reasons!(TransactionReason in Transaction {
    0 Marker(partition: TopicPartition),
    /// The coordinator keeps the transaction of a producer that does not run.
    1 Timeout(producer: ProcessId),
    /// The application has neither committed nor aborted.
    2 Application,
    /// The coordinator has no such open transaction.
    3 Unknown,
    /// The coordinator has decided the outcome, and awaits no marker, but has not completed.
    4 Prepared,
});

reasons!(ClusterReason in Cluster {
    /// No controller can commit a change.
    0 Controller,
    1 Majority(stopped: u32, voters: u32),
    /// A broker sends its requests to a controller that has been replaced.
    2 FormerController(controller: ProcessId),
    /// The controller rejects a broker while the session of its previous incarnation lasts.
    3 Registration,
});

reasons!(FaultReason {
    /// The network holds the messages between the process and a peer.
    0 Held(peer: ProcessId, why: DropReason),
    1 Delayed(peer: ProcessId),
    /// The peer has rejected the latest request or connection of the process.
    2 Rejected(peer: ProcessId),
    3 Down,
    /// A broker runs again, but is still fenced.
    4 Restarting,
    /// The incarnation that had a connection, a member ID or a transaction has ended.
    5 Ended,
    6 Paused,
    7 StalledDisk,
    /// The timers of the process are postponed, because its wall clock was set back.
    8 Clock,
    /// A controlled shutdown waits for the controller.
    9 ShuttingDown,
});

/// A process and its reason to wait.
pub type Wait = (ProcessId, WaitReason);

/// What a client reports about a request that it has sent or needs to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestWait {
    pub reason: ClientReason,
    /// The broker that the client considers to be the leader or the coordinator.
    pub target: Option<BrokerId>,
    /// The request itself, or else a lookup that the client is waiting for.
    pub sent: Option<SentRequest>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentRequest {
    pub to: BrokerId,
    pub purpose: Purpose,
    /// The time, by the client's clock, at which the client closes the connection.
    pub deadline: Instant,
}

/// The reasons that apply from a time until the next annotation of the same work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitAnnotation {
    pub at: Instant,
    /// An index into [`WaitLog::chains`].
    pub chain: u32,
    /// Whether `request.timeout.ms` ended this part of the wait.
    pub has_timed_out: bool,
}

record_fields!(WaitAnnotation { at, chain, has_timed_out });

/// The annotations of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WaitLog {
    /// The distinct chains. Each wait of a chain explains or prolongs the one before it. The empty
    /// chain means that nothing waits.
    pub chains: Vec<Vec<Wait>>,
    /// The annotations in order of time, sorted by their work.
    pub works: Vec<(Work, Vec<WaitAnnotation>)>,
    /// The time up to which the run was recorded.
    pub end: Instant,
}

record_fields!(WaitLog { chains, works, end });

/// The time within a period during which one annotation applied.
#[derive(Clone, Copy, Debug)]
pub struct WaitSpan<'a> {
    /// The time at which the chain was reported, which can precede the period.
    pub at: Instant,
    pub length: Duration,
    pub chain: &'a [Wait],
    pub has_timed_out: bool,
}

impl WaitLog {
    /// Returns whether the annotations of each piece of work are in order of time.
    #[must_use]
    pub fn is_sorted(&self) -> bool {
        self.works.iter().all(|(_, all)| all.is_sorted_by_key(|annotation| annotation.at))
    }

    /// Returns the spans in which a piece of work waited between two times.
    #[must_use]
    pub fn spans(&self, work: &Work, from: Instant, to: Instant) -> Vec<WaitSpan<'_>> {
        let index = self.works.binary_search_by(|(other, _)| other.cmp(work)).ok();
        let Some((_, all)) = index.and_then(|index| self.works.get(index)) else {
            return Vec::new();
        };
        let first = all.partition_point(|it| it.at <= from).saturating_sub(1);
        let mut spans = Vec::new();
        for (index, annotation) in all.iter().enumerate().skip(first) {
            let WaitAnnotation { at, chain, has_timed_out } = *annotation;
            if at >= to {
                break;
            }
            let end = all.get(index + 1).map_or(self.end, |next| next.at);
            let length = end.min(to).since(at.max(from));
            let chain = self.chains.get(chain as usize).map_or(&[][..], Vec::as_slice);
            if !chain.is_empty() && length > Duration::ZERO {
                spans.push(WaitSpan {
                    at,
                    length,
                    chain,
                    has_timed_out: has_timed_out && end <= to,
                });
            }
        }
        spans
    }
}
