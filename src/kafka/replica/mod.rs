//! Replication: a replica as leader and as follower, the ISR, the high watermark, and the requests that wait for it.
//!
//! ## Three replicas, moved by hand
//!
//! A replica knows only what it is told. Here a record is appended, copied and committed, without a broker or a network:
//!
//! ```
//! use std::sync::Arc;
//!
//! use tribunal::choice::{Choices, Luck};
//! use tribunal::config::{Profile, TopicConfig, Variants};
//! use tribunal::context::{Context, Moment, Outbox};
//! use tribunal::event::{Acks, PartitionFacts};
//! use tribunal::ids::{BrokerId, Incarnation, Offset, PartitionIndex, ProcessId, TopicId, TopicPartition};
//! use tribunal::log::PartitionLog;
//! use tribunal::protocol::{FetchPartition, ReplicaState};
//! use tribunal::record::BatchBuilder;
//! use tribunal::replica::{LeaderOffsets, Membership, Partition, Reader, ReplicaSetup, Rules};
//! use tribunal::sim::disk::SimDisk;
//! use tribunal::time::{Duration, Instant, Timestamp, Trail};
//!
//! const ORDERS: TopicPartition = TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
//!
//! /// One turn of a broker: a `Context` is its clock, its disk and the place where its events go.
//! fn turn<T>(me: BrokerId, disk: &mut SimDisk, act: impl FnOnce(&mut Context<'_>) -> T) -> T {
//!     let (process, at, wall) = (ProcessId::Broker(me), Instant::ZERO, Timestamp::RUN_START);
//!     let moment = Moment { at, process, incarnation: Incarnation(1), mono: at, wall, trail: Trail::NONE };
//!     act(&mut Context::new(moment, disk, &mut Choices::new(0, Luck::None, &[]), &mut Outbox::default()))
//! }
//!
//! // The controller has decided: b1 leads, and all three are in sync.
//! let (b1, b2, b3, members) = (BrokerId(1), BrokerId(2), BrokerId(3), Membership::default());
//! let decided = PartitionFacts { leader: Some(b1), isr: [b1, b2, b3].into_iter().collect(), ..PartitionFacts::new(vec![b1, b2, b3]) };
//! let [(_, mut leader, mut disk), mut followers @ ..] = [b1, b2, b3].map(|me| {
//!     let mut disk = SimDisk::default();
//!     let replica = turn(me, &mut disk, |cx| {
//!         let setup = ReplicaSetup { me, lag_time_max: Duration::from_secs(30), variants: Variants::default(), rules: Rules::default() };
//!         let log = PartitionLog::create(ORDERS, TopicConfig::of(Profile::Kafka), cx).expect("the disk works");
//!         let mut replica = Partition::new(Arc::new(setup), log, Offset::ZERO);
//!         if me == b1 { replica.become_leader(&decided, &members, cx) } else { replica.become_follower(&decided, cx) };
//!         replica
//!     });
//!     (me, replica, disk)
//! });
//!
//! let mut batch = BatchBuilder::new(Timestamp::RUN_START);
//! batch.append(Timestamp::RUN_START, Some(b"Bob"), Some(b"two cups"), &[]);
//! turn(b1, &mut disk, |cx| leader.append(&batch.build(), Acks::All, &members, cx))?;
//!
//! // Each follower fetches three times. After each round: the high watermark of the leader, and that of b3.
//! let mut rounds = Vec::new();
//! for _ in 0..3 {
//!     for (broker, follower, its_disk) in &mut followers {
//!         let (fetch_offset, last_fetched_epoch) = follower.fetch_position();
//!         let (partition, current_leader_epoch, log_start_offset) = (ORDERS, follower.epoch(), Offset::ZERO);
//!         let fetch = FetchPartition {
//!             partition, current_leader_epoch, fetch_offset, last_fetched_epoch, log_start_offset, partition_max_bytes: 1 << 20,
//!         };
//!         let found = turn(b1, &mut disk, |cx| leader.read(&fetch, Reader::Replica, 1 << 20, cx))?;
//!         // The offset from which a follower fetches is its acknowledgement of all before it.
//!         let from = ReplicaState { broker: *broker, epoch: None, directory: None };
//!         turn(b1, &mut disk, |cx| leader.record_fetch(from, &fetch, &members, cx))?;
//!         let offsets = LeaderOffsets { high_watermark: found.high_watermark, log_start: found.log_start_offset };
//!         turn(*broker, its_disk, |cx| follower.append_fetched(&found.batches, offsets, cx))?;
//!     }
//!     rounds.push((leader.high_watermark().0, followers[1].1.high_watermark().0));
//! }
//! // The first round copies the record, the second one commits it, and in the third one b3 learns that.
//! assert_eq!(rounds, [(0, 0), (1, 0), (1, 1)]);
//! # Ok::<(), tribunal::error::ErrorCode>(())
//! ```
//!
//! ## The files
//!
//! * [`partition`]: a replica, its role, and all transitions between roles.
//! * [`leader`]: appending, the follower's fetch as acknowledgement, and **where the high watermark is advanced**:
//!   [`Partition::advance_high_watermark`].
//! * [`read`]: reading batches, divergence of logs, offsets by timestamp, end offsets of epochs; and fencing of readers.
//! * [`follower`]: appending fetched batches, learning the high watermark, truncating what the leader does not have.
//! * `keeping`: retention and cleaning of the log.
//! * `log_start`: deletion of records, and how followers learn of it.
//! * `preferred`: the follower that a consumer should read from (KIP-392).
//! * [`isr`]: shrinking and expanding the ISR, the proposal in flight, and the controller's answer.
//! * [`purgatory`]: requests that wait for the high watermark (Produce) or for records (Fetch).
//! * [`partitions`]: all replicas of one broker, by partition.
//!
//! Invariant: a record below the high watermark is on every member of the maximal ISR.
//!
//! Source: KIP-101, KIP-107, KIP-207, KIP-279, KIP-320, KIP-392, KIP-497, KIP-841, KIP-903, KIP-966; Kafka's `Partition` and
//! `Replica`.
//!
//! Called by: `broker`.
//!
//! Not modelled: observers, remote log storage.
//!
//! Tests: situations in `tests/machines/golden/replica`, `tests/machines/golden/replica-cluster`. Its laws are the checks, under
//! `scenarios/chaos/storm.toml`.

pub mod follower;
pub mod isr;
mod keeping;
pub mod leader;
mod log_start;
pub mod partition;
pub mod partitions;
mod preferred;
pub mod purgatory;
pub mod read;

use tribunal_model::config::{EpochFencing, Rack, Truncation, Variants};
use tribunal_model::ids::{BrokerEpoch, BrokerId};
use tribunal_model::time::Duration;

pub use follower::LeaderOffsets;
pub use isr::{Answered, Proposal};
pub use leader::{Appended, FollowerProgress, Progress, Rules};
pub use partition::{Partition, Role, RoleChange};
pub use partitions::Partitions;
pub use purgatory::{OpenDelete, ParkedDelete, ParkedFetch, ParkedId, ParkedProduce, Purgatory, Waiting};
pub use read::{Found, Reader};

/// The configuration that all replicas of a broker share.
#[derive(Clone, Debug)]
pub struct ReplicaSetup {
    pub me: BrokerId,
    /// `replica.lag.time.max.ms`
    pub lag_time_max: Duration,
    /// Which historical versions of Kafka's rules apply. They may change while the broker runs: then every replica gets a new
    /// setup.
    pub variants: Variants,
    pub rules: Rules,
}

impl ReplicaSetup {
    /// Whether leader epochs are compared (KIP-320).
    #[must_use]
    pub fn is_fencing(&self) -> bool {
        self.variants.epoch_fencing == EpochFencing::Kip320
    }

    /// How a new follower finds out where to truncate its log.
    ///
    /// The Fetch response can tell it only if epochs are compared. Otherwise the rule before that applies, which requests the end
    /// offset of the last epoch with the answer of KIP-279.
    #[must_use]
    pub fn alignment(&self) -> Alignment {
        match (self.variants.truncation, self.variants.epoch_fencing) {
            (Truncation::HighWatermark, _) => Alignment::OwnHighWatermark,
            (Truncation::Kip101, _) | (Truncation::Kip279, EpochFencing::Off) => Alignment::EndOfLastEpoch,
            (Truncation::Kip279, EpochFencing::Kip320) => Alignment::FetchResponse,
        }
    }
}

/// How a new follower truncates its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alignment {
    /// To its own high watermark (before KIP-101).
    OwnHighWatermark,
    /// By the answer to OffsetForLeaderEpoch, before it fetches (KIP-101, KIP-279).
    EndOfLastEpoch,
    /// By the Fetch response, if the logs diverge (KIP-595).
    FetchResponse,
}

/// The brokers, as this broker's metadata has them: registered or not, with which epoch, fenced or not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    brokers: Vec<(BrokerId, Registration)>,
    racks: Vec<(BrokerId, Rack)>,
}

/// One broker's registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registration {
    pub epoch: BrokerEpoch,
    /// It is not alive.
    pub fenced: bool,
}

impl Membership {
    /// Sets a broker's newest registration.
    pub fn set(&mut self, broker: BrokerId, registration: Registration) {
        match self.brokers.iter_mut().find(|(known, _)| *known == broker) {
            Some((_, old)) => *old = registration,
            None => self.brokers.push((broker, registration)),
        }
    }

    pub fn set_rack(&mut self, broker: BrokerId, rack: Option<Rack>) {
        self.racks.retain(|(known, _)| *known != broker);
        self.racks.extend(rack.map(|rack| (broker, rack)));
    }

    /// A broker's rack, if it has one.
    #[must_use]
    pub fn rack(&self, broker: BrokerId) -> Option<&Rack> {
        self.racks.iter().find(|(known, _)| *known == broker).map(|(_, rack)| rack)
    }

    /// Whether a broker is registered and not fenced.
    #[must_use]
    pub fn is_alive(&self, broker: BrokerId) -> bool {
        self.unfenced_epoch(broker).is_some()
    }

    /// The epoch of a broker's newest registration, fenced or not.
    #[must_use]
    pub fn registered_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        self.brokers.iter().find(|(known, _)| *known == broker).map(|(_, registration)| registration.epoch)
    }

    /// The epoch of a broker that is registered and not fenced.
    #[must_use]
    pub fn unfenced_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        let (_, registration) = self.brokers.iter().find(|(known, _)| *known == broker)?;
        (!registration.fenced).then_some(registration.epoch)
    }
}
