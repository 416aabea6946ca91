//! Faults as values: scripted ones with their targets and triggers, and random ones.

use crate::context::Command;
use crate::event::{ApiKey, CrashKind, DiskFault, GroupState};
use crate::files::FileName;
use crate::ids::{BrokerId, BrokerSet, LogDirectory, PartitionIndex, ProcessId};
use crate::scenario::parts::answer_model::AnswerSpec;
use crate::scenario::parts::security_model::SecurityFault;
use crate::time::{Duration, Instant};

/// A scripted fault.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    pub when: When,
    pub action: FaultAction,
    /// The duration; `None`: it never ends, or it has no duration.
    pub lasts: Option<Duration>,
    /// The fault in one line, such as `1.284s crash leader(orders-0), restart after 1200ms`. It is part of the trace.
    pub text: String,
    /// The line in the file.
    pub line: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub enum When {
    At(Instant),
    /// After an event; the time between is at least 1 µs.
    After(Trigger, Duration),
}

/// An event that a fault waits for, such as `after = "p1 ack 2"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// A client does something for the n-th time, from 1.
    Done { client: ProcessId, doing: ClientAction, nth: u32 },
    /// A partition is assigned to a consumer, or revoked or lost.
    Given {
        consumer: ProcessId,
        topic: String,
        partition: PartitionIndex,
        /// Revoked or lost.
        is_revoked: bool,
    },
    /// The coordinator has the group in the state `Stable`.
    GroupStable(String),
    /// The coordinator has the group in this state.
    GroupIs(String, GroupState),
    /// A topic has so many records that are committed, in all its partitions together.
    Records { topic: String, count: u64 },
    /// A group reaches a generation or group epoch.
    GroupEpoch {
        group: String,
        /// This one or a later one.
        epoch: i32,
    },
    /// Committed metadata has a broker as the leader of a partition.
    Leads { broker: BrokerId, topic: String, partition: PartitionIndex },
    /// Committed metadata has this ISR for a partition.
    IsrIs { topic: String, partition: PartitionIndex, isr: BrokerSet },
    /// A server wins an election of the metadata quorum.
    LeadsQuorum(ProcessId),
    /// Committed metadata has a broker as fenced or unfenced.
    Fenced { broker: BrokerId, is_fenced: bool },
}

/// The actions of clients that triggers count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAction {
    /// A producer gets the acknowledgement of a record.
    Acknowledge,
    /// A consumer's poll returns records.
    Poll,
    /// The application of a consumer has processed a record.
    Process,
    /// A commit of a consumer succeeds.
    Commit,
}

#[derive(Clone, Debug, PartialEq)]
pub enum FaultAction {
    /// Kills processes. They restart after the duration of the fault.
    Crash {
        targets: Vec<Target>,
        kind: CrashKind,
    },
    /// Begins controlled shutdowns. The duration of the fault is the time between the end of each process and its restart.
    ShutDown {
        targets: Vec<Target>,
    },
    /// Restarts servers one after the other, with controlled shutdowns.
    RollingRestart {
        /// In this order.
        targets: Vec<Target>,
        /// The pause between two servers.
        between: Duration,
    },
    /// Starts processes that are down.
    Restart {
        targets: Vec<Target>,
    },
    Pause {
        targets: Vec<Target>,
    },
    /// Makes disks fail.
    Disk {
        targets: Vec<Target>,
        fault: DiskFault,
        /// `None`: all files.
        file: Option<FileSpec>,
        /// The number of calls that fail; `None`: all until the fault ends.
        times: Option<u32>,
        /// The additional time of a stalled call.
        stall: Duration,
    },
    /// Removes files from the disk of a server that is down.
    LoseFile {
        target: Target,
        file: FileSpec,
    },
    /// Gives the admin client a command. Only random faults do; a scenario has `[[admin]]`.
    Order(Command),
    /// Drops all messages between two sides.
    Cut {
        from: Vec<Target>,
        to: Vec<Target>,
        /// Only messages from the first side to the second.
        one_way: bool,
    },
    /// Cuts the links between two sides and mends them again, in turn.
    Flap {
        from: Vec<Target>,
        to: Vec<Target>,
        /// Only messages from the first side to the second.
        one_way: bool,
        /// How long each cut lasts, and the time between two.
        every: Duration,
    },
    Loss {
        from: Vec<Target>,
        to: Vec<Target>,
        /// The share in parts per million.
        ppm: u32,
        /// `None`: all messages.
        only: Option<MessageSpec>,
    },
    Delay {
        from: Vec<Target>,
        to: Vec<Target>,
        by: Duration,
        /// `None`: all messages.
        only: Option<MessageSpec>,
    },
    /// Delays each message by another time.
    Jitter {
        from: Vec<Target>,
        to: Vec<Target>,
        least: Duration,
        most: Duration,
        /// `None`: all messages.
        only: Option<MessageSpec>,
    },
    /// Delivers requests twice.
    Duplicate {
        from: Vec<Target>,
        to: Vec<Target>,
        /// The share in parts per million.
        ppm: u32,
        /// `None`: all messages.
        only: Option<MessageSpec>,
    },
    /// Moves a wall clock.
    ClockJump {
        target: Target,
        by_us: i64,
    },
    /// Changes the rate of a process's clocks.
    ClockDrift {
        target: Target,
        /// How much too fast the clocks run, in parts per million.
        ppm: i32,
    },
    /// Harms the answers that clients get.
    Answer(AnswerSpec),
    /// Takes a right away, changes a password, or renews certificates.
    Security(SecurityFault),
}

impl FaultAction {
    #[must_use]
    pub fn is_of_security(&self) -> bool {
        matches!(self, Self::Security(_))
    }
}

/// One kind of message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageSpec {
    pub api: ApiKey,
    /// The responses instead of the requests.
    pub is_response: bool,
}

/// Files on a server's disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileSpec {
    /// `orders-0`: the segments of a partition; for lost files its whole directory.
    Partition(String, PartitionIndex),
    /// `orders-0/index`: the files of one kind in the directory of a partition.
    InPartition(String, PartitionIndex, FileKind),
    /// `quorum-state`: all files of this name.
    Named(FileName),
    /// `d1`: a whole log directory.
    Directory(LogDirectory),
}

/// A kind of file, by its name or extension in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// `log`: segments.
    Segment,
    /// `index`: offset indexes.
    OffsetIndex,
    /// `timeindex`: time indexes.
    TimeIndex,
    Named(FileName),
}

/// The target of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    Process(ProcessId),
    /// The processes with this role when the fault strikes.
    Role(Role),
}

/// A role, resolved from the newest committed metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// `leader(orders-0)`
    Leader(String, PartitionIndex),
    /// `follower(orders-0)`: the broker with the lowest id in the ISR that is not the leader.
    Follower(String, PartitionIndex),
    /// `followers(orders-0)`: all replicas but the leader.
    Followers(String, PartitionIndex),
    /// `controller`: the active one, the newest leader of the metadata quorum.
    Controller,
    /// `controllers`: all servers with that role, standbys included.
    Controllers,
    /// `voters-but-leader`: the voters of the metadata quorum but its leader.
    VotersButLeader,
    /// `rack(A)`: the servers in that rack.
    Rack(String),
    /// `coordinator(g1)`: the broker that leads the group's partition of the offsets topic.
    Coordinator(String),
    /// `owner(g1 orders-0)`: the member of the group that was assigned the partition last.
    Owner(String, String, PartitionIndex),
    /// `members(g1)`, or the id of a table with a `count`: these clients.
    Clients(Vec<ProcessId>),
    /// `west` or `region(west)`: those machines of a region, or of a cluster, that the fault can strike.
    Region(Vec<ProcessId>),
}

impl Role {
    /// Whether it is a role of servers.
    #[must_use]
    pub fn is_of_servers(&self) -> bool {
        !matches!(self, Self::Clients(_) | Self::Owner(..))
    }

    /// Whether several processes may have it at once.
    #[must_use]
    pub fn is_of_several(&self) -> bool {
        match self {
            Self::Followers(..)
            | Self::Controllers
            | Self::VotersButLeader
            | Self::Rack(_)
            | Self::Clients(_)
            | Self::Region(_) => true,
            Self::Leader(..) | Self::Follower(..) | Self::Controller | Self::Coordinator(_) | Self::Owner(..) => false,
        }
    }
}

/// Random faults, within what Kafka promises to survive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chaos {
    /// Inclusive.
    pub from: Instant,
    /// No fault lasts longer.
    pub until: Instant,
    /// The mean time between two faults.
    pub every: Duration,
    /// The shortest duration of a fault.
    pub lasts_min: Duration,
    /// The longest duration of a fault.
    pub lasts_max: Duration,
    /// The kinds to draw from. One that is listed twice is drawn twice as often.
    pub kinds: Vec<ChaosKind>,
}

/// A kind of random fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChaosKind {
    Crash,
    /// Power failure.
    Power,
    DiskReplaced,
    Pause,
    /// A process is cut off from all others, or from some.
    Cut,
    CutOneWay,
    Loss,
    Delay,
    Duplicate,
    ClockJump,
    ClockDrift,
    /// Controlled shutdown and restart.
    ShutDown,
    WriteFails,
    ReadFails,
    SyncFails,
    /// Syncs return success and do nothing.
    SyncLies,
    ShortRead,
    BitRot,
    MisdirectedWrite,
    Full,
    Stalls,
    Reassign,
    /// Preferred leader election.
    Elect,
    /// A voter is added to the metadata quorum or removed from it.
    Voter,
    ClientCrash,
    ClientPause,
    /// A consumer is closed and started again.
    ClientClose,
    /// A cut of at most two seconds, however long others last.
    Glitch,
    /// A link that is cut and whole in turn.
    Flap,
    /// A delay that is another one for each message.
    Jitter,
}
