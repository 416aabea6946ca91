//! What a scenario's clients are meant to do, which the events of a stuck client do not show.

use std::collections::BTreeMap;

use crate::event::FaultIndex;
use crate::ids::{PartitionIndex, ProcessId, TopicPartition};
use crate::time::{Duration, Instant};

/// The key of the records that the recovery phase or a search adds, and that no property sees.
pub const PROBE_KEY: &str = "__probe";

/// The index of the fault with which the recovery phase puts a process out of service.
pub const OUTAGE_FAULT: FaultIndex = FaultIndex(u16::MAX);

/// A delay of at most `heal-time` divided by this number is no disruption. With the default
/// timeouts, such a delay is a quarter of the shortest request timeout.
pub const HARMLESS_DELAY_DIVISOR: u64 = 300;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryPlan {
    /// The time without progress after which every timeout has expired and has had its effect.
    pub patience: Duration,
    /// The time within which the log cleaner has compacted a log that is ready.
    pub cleaner_patience: Duration,
    /// The producers that get new work.
    pub producers: BTreeMap<ProcessId, ProducerPlan>,
    /// The simulated consumers, except the members of share groups.
    pub consumers: BTreeMap<ProcessId, ConsumerPlan>,
    /// The clients that a permanent fault can block, if the scenario has permanent faults and they
    /// can block no other process.
    pub impaired_clients: Option<Vec<ProcessId>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerPlan {
    pub topic: String,
    /// The only partition that the producer writes to, if there is just one.
    pub partition: Option<PartitionIndex>,
    /// Whether a send counts only once its transaction has been committed.
    pub commits_transactions: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerPlan {
    /// The partitions that the consumer assigns to itself when it starts.
    pub assigned: Vec<(String, PartitionIndex)>,
    /// Whether the application reports each record that it has processed. Otherwise, it only polls.
    pub reports_records: bool,
    pub commits: bool,
    /// Whether the application discards the polled records if it cannot commit them first.
    pub commits_first: bool,
    /// Whether the process restarts after it has crashed at a record.
    pub restarts: bool,
    /// The topic to which the application writes.
    pub output: Option<String>,
}

/// A time that a run must reach to have some evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvidenceWait {
    pub until: Instant,
    /// The producers that must then write to a partition, so that its active segment is closed.
    pub writes: Option<Vec<(ProcessId, TopicPartition)>>,
}
