//! The guarantees that a scenario's configuration provides.
//!
//! None of these values is enough to excuse a violation. The `excuse` module also requires evidence
//! from the events.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::{Profile, TopicConfig, Variants};
use crate::event::Acks;
use crate::ids::{ProcessId, Sequence};
use crate::time::{Duration, Instant};

/// The guarantees that a run's configuration provides.
#[derive(Clone, Debug, PartialEq)]
pub struct Guarantees {
    /// The `acks` values that the producers use.
    pub acks: BTreeSet<Acks>,
    /// Whether any topic allows unclean leader election, which can lose acknowledged records.
    pub unclean_leader_election: bool,
    /// The producers with only one request in flight, whose records stay in order even when they
    /// are retried.
    pub in_order: BTreeSet<ProcessId>,
    /// The idempotent producers, whose records are stored once and in order even when they are
    /// retried (KIP-98).
    pub idempotent: BTreeSet<ProcessId>,
    /// The sequence numbers other than 0 at which producers start.
    pub first_sequences: BTreeSet<Sequence>,
    /// The maximum time allowed for the cluster to converge after the last fault.
    pub heal_time: Duration,
    /// The simulated duration of the run.
    pub duration: Duration,
    /// Whether the run ends shortly after its faults, in which case the state at its end says
    /// nothing about recovery.
    pub skips_tail: bool,
    /// Whether a fault other than a crash never ends, in which case convergence is not guaranteed.
    pub never_healed: bool,
    /// The protocol variants in effect at the start. Selecting an old variant does not disable any
    /// check, so the expectation must name the checks that the variant violates.
    pub variants: Variants,
    /// Whether `min.insync.replicas` or more replicas of a partition may lose data on disk at the
    /// same time.
    pub copies_unbounded: bool,
    /// Whether at least half of the voters may lose data on disk.
    pub voters_unbounded: bool,
    /// The broker defaults for retention and compaction.
    pub topic_defaults: TopicConfig,
    /// An interval that is long enough for a broker to run two retention checks, measured by the
    /// broker's own clock.
    pub retention_patience: Duration,
    /// The processing guarantees of each consumer application.
    pub processing: BTreeMap<ProcessId, ProcessingGuarantees>,
    /// The consumers with `isolation.level=read_committed`.
    pub read_committed: BTreeSet<ProcessId>,
    /// The groups whose members write a result for every record within a transaction.
    pub exactly_once: BTreeSet<String>,
    /// The checks that are named in the scenario's expectation. These checks always affect the
    /// verdict.
    pub named: BTreeSet<String>,
    /// The standalone consumers that are expected to read continuously. The applications that use
    /// these consumers process records quickly and issue no consumer commands.
    pub steady_readers: BTreeSet<ProcessId>,
    /// The start time and topics of each client. Only the client summary uses this field, because a
    /// client that cannot start emits no events.
    pub begins: BTreeMap<ProcessId, ClientStart>,
}

/// A client's start time and the topics that it reads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientStart {
    /// The time at which the client sends its first record or starts reading.
    pub at: Instant,
    /// The topics that a standalone consumer reads. The set is empty for a producer.
    pub reads: BTreeSet<String>,
}

/// The processing guarantees that an application provides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessingGuarantees {
    /// The index of the application's group. Consumers with the same group index divide the
    /// partitions among themselves.
    pub group: usize,
    /// Whether every record is processed at least once.
    pub at_least_once: bool,
    /// Whether every record is processed at most once.
    pub at_most_once: bool,
}

impl Default for Guarantees {
    fn default() -> Self {
        Self {
            acks: BTreeSet::from([Acks::All]),
            unclean_leader_election: false,
            in_order: BTreeSet::new(),
            idempotent: BTreeSet::new(),
            first_sequences: BTreeSet::new(),
            heal_time: Duration::from_secs(15),
            duration: Duration::MAX,
            skips_tail: false,
            never_healed: false,
            variants: Variants::default(),
            copies_unbounded: false,
            voters_unbounded: false,
            topic_defaults: TopicConfig::of(Profile::Kafka),
            retention_patience: Duration::from_secs(1_000),
            processing: BTreeMap::new(),
            read_committed: BTreeSet::new(),
            exactly_once: BTreeSet::new(),
            named: BTreeSet::new(),
            steady_readers: BTreeSet::new(),
            begins: BTreeMap::new(),
        }
    }
}

impl Guarantees {
    /// Returns the time after which a stall is more than an intermediate state. A `heal-time` that is
    /// longer than the run must not hide a stall.
    pub fn notable_stall(&self) -> Duration {
        let part_of_run = Duration(self.duration.0 / 4).max(Duration::from_secs(5));
        part_of_run.min(Duration(self.heal_time.0 / 2))
    }

    /// Returns the processing guarantees of this consumer's application, or `None` if it provides
    /// none or has no group.
    pub fn processing_of(&self, consumer: ProcessId) -> Option<&ProcessingGuarantees> {
        self.processing
            .get(&consumer)
            .filter(|processing| processing.at_least_once || processing.at_most_once)
    }

    /// Returns whether the records of `producer` stay in order even when they are retried.
    pub fn preserves_order(&self, producer: ProcessId) -> bool {
        self.in_order.contains(&producer) || self.idempotent.contains(&producer)
    }
}
