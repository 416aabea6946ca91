//! What a scenario's settings promise, and so which checks decide a run.
//!
//! A claim that is not promised is printed as `not-promised`, never as `ok`.
//!
//! Built by: `sim`, from a scenario.

use std::collections::{BTreeMap, BTreeSet};

use super::finding::ClaimPromise;
use tribunal_model::config::{Profile, TopicConfig, Variants};
use tribunal_model::event::Acks;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

/// The promises of a run's settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Promises {
    /// The `acks` of its producers.
    pub acks: BTreeSet<Acks>,
    /// Whether any topic allows unclean leader elections: then acknowledged records may be lost.
    pub unclean_leader_election: bool,
    /// Producers with one request in flight: their sends keep their order even when they are retried.
    pub in_order: BTreeSet<ProcessId>,
    /// Idempotent producers: their sends keep their order and are stored once, retried or not (KIP-98).
    pub idempotent: BTreeSet<ProcessId>,
    /// The quiet time after the last fault within which the cluster must converge.
    pub heal_time: Duration,
    /// The simulated time of the run.
    pub duration: Duration,
    /// Whether a fault other than a crash never ends: then convergence is not promised.
    pub never_healed: bool,
    /// The rules in force from the start. Old rules excuse nothing: the expectation names the checks that they break.
    pub variants: Variants,
    /// Whether disks may lose `min.insync.replicas` or more copies of a partition at a time.
    pub copies_unbounded: bool,
    /// Whether disks may lose the data of half of the voters or more.
    pub voters_unbounded: bool,
    /// The servers' defaults for retention and compaction.
    pub topic_defaults: TopicConfig,
    /// The time, by a broker's own clock, in which it has at least two retention checks.
    pub retention_patience: Duration,
    /// The promises of the consumers' applications about processing.
    pub processing: BTreeMap<ProcessId, Processing>,
    /// The consumers with `isolation.level=read_committed`.
    pub read_committed: BTreeSet<ProcessId>,
    /// The groups whose members answer every record in a transaction.
    pub exactly_once: BTreeSet<String>,
    /// The checks that the expectation names: they always decide.
    pub named: BTreeSet<String>,
    /// The consumers without a group that read on for as long as they live: their applications give no commands, and are quick.
    pub steady_readers: BTreeSet<ProcessId>,
    /// What each client wants from when on. No check uses it, but the account does: a client that cannot begin is silent.
    pub begins: BTreeMap<ProcessId, Begin>,
}

/// What a client wants, and from when on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Begin {
    /// When it has its first record to send, or begins to read.
    pub at: Instant,
    /// The topics that a consumer without a group reads; empty for a producer.
    pub reads: BTreeSet<String>,
}

/// What an application promises about the records that it processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Processing {
    /// The number of its group. Consumers with the same number share their partitions.
    pub group: usize,
    /// At least once.
    pub at_least_once: bool,
    /// At most once.
    pub at_most_once: bool,
}

impl Default for Promises {
    fn default() -> Self {
        Self {
            acks: BTreeSet::from([Acks::All]),
            unclean_leader_election: false,
            in_order: BTreeSet::new(),
            idempotent: BTreeSet::new(),
            heal_time: Duration::from_secs(15),
            duration: Duration::MAX,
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

impl Promises {
    /// Whether records on the whole ISR are promised to survive.
    pub(super) fn copies_are_kept(&self) -> ClaimPromise {
        if self.unclean_leader_election {
            return ClaimPromise::when(false, "unclean.leader.election.enable=true");
        }
        ClaimPromise::when(!self.copies_unbounded, "disks may lose min.insync.replicas or more copies at a time")
    }

    /// Whether records committed by the quorum are promised to survive.
    pub(super) fn quorum_keeps(&self) -> ClaimPromise {
        ClaimPromise::when(!self.voters_unbounded, "disks may lose the data of a majority of the voters")
    }

    /// The promise of this consumer's application; `None` for a consumer without a group.
    pub(super) fn processing_of(&self, consumer: ProcessId) -> Option<&Processing> {
        self.processing.get(&consumer).filter(|processing| processing.at_least_once || processing.at_most_once)
    }

    /// Whether sends of `producer` keep their order although some are retried.
    pub(super) fn keeps_order(&self, producer: ProcessId) -> bool {
        self.in_order.contains(&producer) || self.idempotent.contains(&producer)
    }
}
