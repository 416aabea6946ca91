//! Partition replication, which keeps the logs of a partition's replicas consistent.
//!
//! The controller elects one replica of each partition as the leader and gives each leadership term
//! a new leader epoch. Producers write to the leader, and the followers fetch from the leader.
//! Followers send no separate acknowledgments: a fetch at offset N tells the leader that the
//! follower has every record below N.
//!
//! The in-sync replicas (ISR) are the leader and the followers that have recently caught up with
//! it. The leader sets the high watermark to the lowest log end offset in the ISR, and the records
//! below the high watermark are committed. Consumers read only committed records, and a producer
//! that uses `acks=all` receives its acknowledgment only after its records are committed. Any ISR
//! member can therefore become the leader without losing a committed record.
//!
//! When a follower falls behind or catches up, the leader asks the controller to change the ISR.
//! While that request is pending, the leader computes the high watermark over the maximal ISR,
//! which is the union of the old and the proposed ISR.
//!
//! After a leader change, a follower may have uncommitted records that the new leader does not
//! have. The follower and the leader compare leader epochs to find where their logs diverge. The
//! follower truncates its log at that offset before it fetches more records.
//!
//! Invariant: every member of the maximal ISR has every record below the high watermark.
//!
//! Source: KIP-101, KIP-107, KIP-207, KIP-279, KIP-320, KIP-392, KIP-497, KIP-841, KIP-903,
//! KIP-966; Kafka's `Partition` and `Replica`.
//!
//! Not modeled: observers and remote log storage.
//!
//! ## Example
//!
//! A replica acts only when its methods are called. This example appends, replicates and commits
//! one record across three replicas, without a broker or a network:
//!
//! ```
//! use std::sync::Arc;
//!
//! use tribunal::choice::{Choices, Randomness};
//! use tribunal::config::{Profile, TopicConfig, Variants};
//! use tribunal::context::{Context, StepInfo, Outbox};
//! use tribunal::event::{Acks, PartitionFacts};
//! use tribunal::ids::{
//!     BrokerId, Incarnation, Offset, PartitionIndex, ProcessId, TopicId, TopicPartition,
//! };
//! use tribunal::log::PartitionLog;
//! use tribunal::protocol::{FetchPartition, ReplicaState};
//! use tribunal::record::BatchBuilder;
//! use tribunal::replica::{FetchOrigin, LeaderOffsets, Membership, Partition, ReplicaSetup, Rules};
//! use tribunal::sim::disk::SimDisk;
//! use tribunal::time::{Duration, Instant, Timestamp, CausalContext};
//!
//! const ORDERS: TopicPartition =
//!     TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
//!
//! /// Runs one step of a broker. The `Context` provides the broker's clock and disk and collects
//! /// its events.
//! fn turn<T>(me: BrokerId, disk: &mut SimDisk, act: impl FnOnce(&mut Context<'_>) -> T) -> T {
//!     let (process, at, wall) = (ProcessId::Broker(me), Instant::ZERO, Timestamp::RUN_START);
//!     let moment =
//!         StepInfo { at, process, incarnation: Incarnation(1), mono: at, wall, trail: CausalContext::NONE };
//!     act(&mut Context::new(
//!         moment,
//!         disk,
//!         &mut Choices::new(0, Randomness::None, &[]),
//!         &mut Outbox::default(),
//!     ))
//! }
//!
//! // The controller has elected b1 as the leader, and all three replicas are in the ISR.
//! let (b1, b2, b3, members) = (BrokerId(1), BrokerId(2), BrokerId(3), Membership::default());
//! let decided = PartitionFacts {
//!     leader: Some(b1),
//!     isr: [b1, b2, b3].into_iter().collect(),
//!     ..PartitionFacts::new(vec![b1, b2, b3])
//! };
//! let [(_, mut leader, mut disk), mut followers @ ..] = [b1, b2, b3].map(|me| {
//!     let mut disk = SimDisk::default();
//!     let replica = turn(me, &mut disk, |cx| {
//!         let setup = ReplicaSetup {
//!             me,
//!             lag_time_max: Duration::from_secs(30),
//!             variants: Variants::default(),
//!             rules: Rules::default(),
//!         };
//!         let log = PartitionLog::create(ORDERS, TopicConfig::of(Profile::Kafka), cx)
//!             .expect("the disk works");
//!         let mut replica = Partition::new(Arc::new(setup), log, Offset::ZERO);
//!         if me == b1 {
//!             replica.become_leader(&decided, &members, cx)
//!         } else {
//!             replica.become_follower(&decided, cx)
//!         };
//!         replica
//!     });
//!     (me, replica, disk)
//! });
//!
//! let mut batch = BatchBuilder::new(Timestamp::RUN_START);
//! batch.append(Timestamp::RUN_START, Some(b"Bob"), Some(b"two cups"), &[]);
//! turn(b1, &mut disk, |cx| leader.append(&batch.build(), Acks::All, &members, cx))?;
//!
//! // Each follower fetches three times. After each round, record the high watermarks of the leader
//! // and of b3.
//! let mut rounds = Vec::new();
//! for _ in 0..3 {
//!     for (broker, follower, its_disk) in &mut followers {
//!         let (fetch_offset, last_fetched_epoch) = follower.fetch_position();
//!         let (partition, current_leader_epoch, log_start_offset) =
//!             (ORDERS, follower.epoch(), Offset::ZERO);
//!         let fetch = FetchPartition {
//!             partition,
//!             current_leader_epoch,
//!             fetch_offset,
//!             last_fetched_epoch,
//!             log_start_offset,
//!             partition_max_bytes: 1 << 20,
//!         };
//!         let found =
//!             turn(b1, &mut disk, |cx| leader.read(&fetch, FetchOrigin::Replica, 1 << 20, cx))?;
//!         // A follower's fetch acknowledges every record below the fetch offset.
//!         let from = ReplicaState { broker: *broker, epoch: None, directory: None };
//!         turn(b1, &mut disk, |cx| leader.record_fetch(from, &fetch, &members, cx))?;
//!         let offsets = LeaderOffsets {
//!             high_watermark: found.high_watermark,
//!             log_start: found.log_start_offset,
//!         };
//!         turn(*broker, its_disk, |cx| follower.append_fetched(&found.batches, offsets, cx))?;
//!     }
//!     rounds.push((leader.high_watermark().0, followers[1].1.high_watermark().0));
//! }
//! // The first round replicates the record, the second round commits it, and in the third round b3
//! // learns of the commit.
//! assert_eq!(rounds, [(0, 0), (1, 0), (1, 1)]);
//! # Ok::<(), tribunal::error::ErrorCode>(())
//! ```
//!
//! ## Modules
//!
//! * [`partition`] defines a replica, its roles and the transitions between roles.
//! * [`leader`] appends records, tracks the followers and **advances the high watermark** in
//!   [`Partition::advance_high_watermark`].
//! * [`read`] serves fetches and offset lookups, validates leader epochs and detects diverging
//!   logs.
//! * [`follower`] appends fetched batches, learns the high watermark and truncates diverging logs.
//! * `cleanup` applies retention and compaction to the log.
//! * `log_start` deletes records on request and propagates the log start offset to the followers.
//! * `preferred` selects the follower that a consumer should read from (KIP-392).
//! * [`isr`] proposes ISR changes and handles the controller's responses.
//! * [`purgatory`] holds delayed requests, such as Produce and Fetch requests.
//! * [`partitions`] stores all replicas of one broker, and `idle` lets follower fetches skip the
//!   replicas that have not changed.
//!
//! Tests: golden scripts in `tests/machines/golden/replica`,
//! `tests/machines/golden/replica-cluster`. The simulator's checks verify the invariants during
//! runs of `scenarios/chaos/storm.toml`.

mod cleanup;
pub mod follower;
mod idle;
mod invariants;
pub mod isr;
pub mod leader;
mod log_start;
pub mod partition;
pub mod partitions;
mod preferred;
pub mod purgatory;
pub mod read;
pub(crate) mod recorded;
mod waits;

use tribunal_model::config::{EpochFencing, Rack, Truncation, Variants};
use tribunal_model::ids::{BrokerEpoch, BrokerId};
use tribunal_model::time::Duration;

pub use follower::LeaderOffsets;
pub use isr::{Proposal, ProposalOutcome};
pub use leader::{Appended, FollowerProgress, Progress, Rules};
pub use partition::{Partition, Role, RoleChange};
pub use partitions::Partitions;
pub use purgatory::{
    DelayedDelete, DelayedFetch, DelayedId, DelayedProduce, PendingDelete, Purgatory, Watchers,
};
pub use read::{FetchOrigin, ReadResult};

/// The configuration that all replicas of a broker share.
#[derive(Clone, Debug)]
pub struct ReplicaSetup {
    pub me: BrokerId,
    /// The value of `replica.lag.time.max.ms`.
    pub lag_time_max: Duration,
    /// The switches (variants) that select the behavior of older Kafka versions. If the variants
    /// change while the broker is running, every replica receives a new `ReplicaSetup`.
    pub variants: Variants,
    pub rules: Rules,
}

impl ReplicaSetup {
    /// Returns whether the leader epoch in requests is validated (KIP-320).
    #[must_use]
    pub fn validates_leader_epoch(&self) -> bool {
        self.variants.epoch_fencing == EpochFencing::Kip320
    }

    /// Returns the protocol that a new follower uses to find its truncation offset.
    ///
    /// Truncating based on a Fetch response requires leader epoch fencing. Without epoch fencing,
    /// the follower falls back to the earlier protocol, in which it requests the end offset of its
    /// last epoch as described in KIP-279.
    #[must_use]
    pub fn truncation_protocol(&self) -> TruncationProtocol {
        match (self.variants.truncation, self.variants.epoch_fencing) {
            (Truncation::HighWatermark, _) => TruncationProtocol::OwnHighWatermark,
            (Truncation::Kip101, _) | (Truncation::Kip279, EpochFencing::Off) => {
                TruncationProtocol::EndOfLastEpoch
            }
            (Truncation::Kip279, EpochFencing::Kip320) => TruncationProtocol::FetchResponse,
        }
    }
}

/// The protocol that a new follower uses to find its truncation offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TruncationProtocol {
    /// The follower truncates to its own high watermark, as it did before KIP-101.
    OwnHighWatermark,
    /// The follower sends an OffsetForLeaderEpoch request before it starts fetching (KIP-101,
    /// KIP-279).
    EndOfLastEpoch,
    /// The follower truncates when a Fetch response reports that the logs have diverged (KIP-595).
    FetchResponse,
}

/// The registered brokers and their epochs, fencing states and racks, according to this broker's
/// metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    brokers: Vec<(BrokerId, Registration)>,
    racks: Vec<(BrokerId, Rack)>,
}

/// One broker's registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registration {
    pub epoch: BrokerEpoch,
    /// Whether the broker is fenced and therefore not considered alive.
    pub fenced: bool,
}

impl Membership {
    /// Stores a broker's latest registration.
    pub fn set(&mut self, broker: BrokerId, registration: Registration) {
        match self.brokers.iter_mut().find(|(id, _)| *id == broker) {
            Some((_, old)) => *old = registration,
            None => self.brokers.push((broker, registration)),
        }
    }

    pub fn set_rack(&mut self, broker: BrokerId, rack: Option<Rack>) {
        self.racks.retain(|(id, _)| *id != broker);
        self.racks.extend(rack.map(|rack| (broker, rack)));
    }

    /// Returns a broker's rack, if it has one.
    #[must_use]
    pub fn rack(&self, broker: BrokerId) -> Option<&Rack> {
        self.racks.iter().find(|(id, _)| *id == broker).map(|(_, rack)| rack)
    }

    /// Returns whether a broker is registered and unfenced.
    #[must_use]
    pub fn is_alive(&self, broker: BrokerId) -> bool {
        self.unfenced_epoch(broker).is_some()
    }

    /// Returns the epoch of a broker's latest registration, even if the broker is fenced.
    #[must_use]
    pub fn registered_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        self.brokers
            .iter()
            .find(|(id, _)| *id == broker)
            .map(|(_, registration)| registration.epoch)
    }

    /// Returns a broker's epoch if the broker is registered and unfenced.
    #[must_use]
    pub fn unfenced_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        let (_, registration) = self.brokers.iter().find(|(id, _)| *id == broker)?;
        (!registration.fenced).then_some(registration.epoch)
    }
}
