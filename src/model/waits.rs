//! The reasons for which work waits, as the state machines and the simulator report them.
//!
//! These values are annotations. They are no events, take no step number and change no hash.

use crate::error::ErrorCode;
use crate::event::{DropReason, FaultIndex};
use crate::ids::{BrokerId, ProcessId, TopicPartition};
use crate::time::Instant;

/// The reason for which a process cannot continue with a piece of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// A producer holds a batch for `linger.ms`.
    Linger,
    /// A producer waits for `retry.backoff.ms` after an error.
    RetryBackoff(ErrorCode),
    /// A client waits before it connects to a broker again.
    ReconnectBackoff(BrokerId),
    /// A broker throttles a client that has exceeded a quota.
    Throttled(BrokerId),
    /// A client's metadata names no leader for the partition.
    Leader,
    /// An idempotent producer has no producer ID, or must first complete its earlier batches.
    Sequence,
    /// A transactional producer may not write to the partition yet.
    Transaction,
    /// A client has sent a request, and has no response yet.
    Response(BrokerId),
    /// A client's connection to a broker is not established yet.
    Connection(BrokerId),

    /// A leader waits for a replica to fetch a record.
    Replica(TopicPartition, BrokerId),
    /// A leader has fewer in-sync replicas than `min.insync.replicas`.
    MinIsr {
        partition: TopicPartition,
        in_sync: usize,
        needed: usize,
    },
    /// The active controller keeps a leader until its session expires.
    Session(TopicPartition, BrokerId),
    /// The active controller has no replica that it may elect.
    Candidate(TopicPartition),
    /// No controller is active.
    Controller,
    /// A client's metadata names a former leader.
    FormerLeader(TopicPartition, BrokerId),

    /// The network holds the messages between the process and a peer.
    Held {
        peer: ProcessId,
        why: DropReason,
        fault: FaultIndex,
    },
    /// A fault delays the messages between the process and a peer.
    Delayed {
        peer: ProcessId,
        fault: FaultIndex,
    },
    /// The process is not running.
    Down,
    Paused,
    /// The process waits for its disk.
    Disk,
}

/// A process and its reason to wait.
pub type Wait = (ProcessId, WaitReason);

/// What a producer reports about its oldest record for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteWait {
    pub reason: WaitReason,
    /// The leader in the producer's metadata.
    pub leader: Option<BrokerId>,
    /// The broker from which the producer awaits metadata or a transaction's response.
    pub consulted: Option<BrokerId>,
    /// The number of failed attempts, and the error of the last one.
    pub failures: Option<(u32, ErrorCode)>,
}

/// The reasons that apply from a time until the next annotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitAnnotation {
    pub at: Instant,
    /// The waits, each of which explains the one before it. The list is empty if nothing waits.
    pub chain: Vec<Wait>,
    /// The value of [`WriteWait::failures`].
    pub failures: Option<(u32, ErrorCode)>,
}
