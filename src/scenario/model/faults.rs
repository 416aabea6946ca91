//! The triggers, roles and selections of scripted faults, and the configuration of random faults.

use tribunal_model::event::GroupState;
use tribunal_model::files::FileName;
use tribunal_model::ids::{BrokerId, BrokerSet, LogDirectory, PartitionIndex, ProcessId};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, PartialEq)]
pub enum When {
    At(Instant),
    /// Fires when the given delay has elapsed after an event. The delay is at least 1 µs.
    After(Trigger, Duration),
    /// Fires at the given time and is treated like a random fault (`bounded = true`). The fault is
    /// skipped if it would exceed what Kafka tolerates, and a server that lost data restarts only
    /// when that is safe.
    Bounded(Instant),
}

impl When {
    /// Returns the time at which the fault fires, or `None` if the fault waits for an event.
    #[must_use]
    pub fn time(&self) -> Option<Instant> {
        match self {
            Self::At(at) | Self::Bounded(at) => Some(*at),
            Self::After(..) => None,
        }
    }
}

/// An event that a fault waits for, such as `after = "p1 ack 2"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// A client performs an action for the `nth` time, counting from 1.
    Done { client: ProcessId, doing: ClientAction, nth: u32 },
    /// A consumer is assigned a partition, or the partition is revoked or lost.
    Given {
        consumer: ProcessId,
        topic: String,
        partition: PartitionIndex,
        /// Whether to match a revoked or lost partition instead of an assigned partition.
        is_revoked: bool,
    },
    /// The group enters the `Stable` state on its coordinator.
    GroupStable(String),
    /// The group enters the given state on its coordinator.
    GroupIs(String, GroupState),
    /// A topic contains at least `count` committed records across all of its partitions.
    Records { topic: String, count: u64 },
    /// A group reaches a generation or group epoch.
    GroupEpoch {
        group: String,
        /// The minimum generation or epoch that matches.
        epoch: i32,
    },
    /// A broker becomes the leader of a partition in the committed metadata.
    Leads { broker: BrokerId, topic: String, partition: PartitionIndex },
    /// A partition has the given ISR in the committed metadata.
    IsrIs { topic: String, partition: PartitionIndex, isr: BrokerSet },
    /// A server is elected leader of the metadata quorum.
    LeadsQuorum(ProcessId),
    /// A broker is fenced or unfenced in the committed metadata.
    Fenced { broker: BrokerId, is_fenced: bool },
}

/// The kinds of client action that a trigger can count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAction {
    /// A producer receives the acknowledgment of a record.
    Acknowledge,
    /// A consumer's poll returns records.
    Poll,
    /// A consumer's application finishes processing a record.
    Process,
    /// A consumer's offset commit succeeds.
    Commit,
}

/// Selects files on a server's disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileSpec {
    /// The segments of a partition, written as `orders-0`. For `lose-file`, the partition's entire
    /// directory is selected.
    Partition(String, PartitionIndex),
    /// The files of one kind in a partition's directory, written as `orders-0/index`.
    InPartition(String, PartitionIndex, FileKind),
    /// All files with the given name, such as `quorum-state`.
    Named(FileName),
    /// An entire log directory, written as `d1`.
    Directory(LogDirectory),
}

/// A kind of file, identified by its name or extension in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// Log segments, written as `log`.
    Segment,
    /// Offset indexes, written as `index`.
    OffsetIndex,
    /// Time indexes, written as `timeindex`.
    TimeIndex,
    Named(FileName),
}

/// A role, such as partition leader, which is resolved to processes using the latest committed
/// metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// `leader(orders-0)` selects the partition's leader.
    Leader(String, PartitionIndex),
    /// `follower(orders-0)` selects the in-sync follower with the lowest broker ID.
    Follower(String, PartitionIndex),
    /// `followers(orders-0)` selects all replicas except the leader.
    Followers(String, PartitionIndex),
    /// `controller` selects the active controller, which is the most recent leader of the metadata
    /// quorum.
    Controller,
    /// `controllers` selects all servers with the controller role, including standbys.
    Controllers,
    /// `voters-but-leader` selects all voters of the metadata quorum except its leader.
    VotersButLeader,
    /// `rack(A)` selects the servers in the rack.
    Rack(String),
    /// `coordinator(g1)` selects the broker that leads the group's partition of the offsets topic.
    Coordinator(String),
    /// `transaction-coordinator(job-0)` selects the broker that leads the transactional ID's
    /// partition of the transaction state topic. The role selects no process until a producer has
    /// used the ID.
    TransactionCoordinator(String),
    /// `owner(g1 orders-0)` selects the group member that was most recently assigned the partition.
    Owner(String, String, PartitionIndex),
    /// `members(g1)` selects the consumers of a group. If a table defines several consumers with
    /// `count`, the table's ID selects all of those consumers.
    Clients(Vec<ProcessId>),
    /// `west` or `region(west)` selects the processes in a region or cluster, excluding processes
    /// that the fault cannot affect.
    Region(Vec<ProcessId>),
}

impl Role {
    /// Returns whether the role selects servers rather than clients.
    #[must_use]
    pub fn selects_servers(&self) -> bool {
        !matches!(self, Self::Clients(_) | Self::Owner(..))
    }

    /// Returns whether the role can select several processes.
    #[must_use]
    pub fn selects_multiple(&self) -> bool {
        match self {
            Self::Followers(..)
            | Self::Controllers
            | Self::VotersButLeader
            | Self::Rack(_)
            | Self::Clients(_)
            | Self::Region(_) => true,
            Self::Leader(..)
            | Self::Follower(..)
            | Self::Controller
            | Self::Coordinator(_)
            | Self::TransactionCoordinator(_)
            | Self::Owner(..) => false,
        }
    }
}

/// The configuration of random faults. Unless `[chaos]` sets `overlap`, only faults that Kafka
/// tolerates are generated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chaos {
    /// The earliest time at which a fault can fire.
    pub from: Instant,
    /// The time by which every fault has ended.
    pub until: Instant,
    /// The mean interval between faults.
    pub every: Duration,
    /// The minimum duration of a fault.
    pub lasts_min: Duration,
    /// The maximum duration of a fault.
    pub lasts_max: Duration,
    /// The kinds of fault to choose from. A kind that is listed twice is chosen twice as often.
    pub kinds: Vec<ChaosKind>,
}

/// A kind of random fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ChaosKind {
    /// A broker or controller is killed, and restarts with its data.
    Crash,
    /// A power failure.
    Power,
    /// A broker restarts with an empty disk.
    DiskReplaced,
    Pause,
    /// A process is partitioned from some or all of the other processes.
    Cut,
    CutOneWay,
    /// The network loses some of the packets of a process.
    Loss,
    Delay,
    /// Requests arrive twice.
    Duplicate,
    /// A wall clock jumps. In a fault model, it may stay skewed.
    ClockJump,
    /// The clocks of a process run too fast or too slowly.
    ClockDrift,
    /// A controlled shutdown followed by a restart.
    ShutDown,
    WriteFails,
    ReadFails,
    SyncFails,
    /// Disk syncs that report success without persisting any data.
    SyncLies,
    ShortRead,
    /// Reads from a disk return flipped bits, so a log is affected only if it is read.
    BitRot,
    MisdirectedWrite,
    /// A disk is full.
    Full,
    /// A disk responds slowly.
    Stalls,
    Reassign,
    /// A preferred leader election.
    Elect,
    /// A voter is added to or removed from the metadata quorum.
    Voter,
    /// A consumer or a service crashes and restarts.
    ClientCrash,
    ClientPause,
    /// A consumer is closed and then restarted.
    ClientClose,
    /// A brief network partition that lasts at most two seconds, even if other faults last longer.
    Glitch,
    /// A link that repeatedly goes down and comes back up.
    Flap,
    /// A random delay for each message.
    Jitter,
    /// A topic is deleted and then recreated.
    RecreateTopic,
    AddPartitions,
    /// A topic's configuration is changed.
    ChangeSetting,
    /// A permission is revoked and then restored.
    ChangeAcl,
    DeleteRecords,
    /// The members of a group are closed, and the group's offsets are reset before the members
    /// restart.
    ResetOffsets,
    /// A group member is closed and restarts with the other `group.protocol`.
    ChangeProtocol,
    /// A broker is partitioned from the other brokers, but still reaches the controllers and the
    /// clients.
    BrokerCut,
    /// The open connections between two processes are reset.
    ConnectionReset,
    /// A message arrives only after its request has timed out.
    MessageDelay,
    /// A producer crashes and then restarts.
    ProducerCrash,
}
