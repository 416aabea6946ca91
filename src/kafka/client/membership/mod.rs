//! The client side of consumer group membership.
//!
//! The members of a consumer group divide the partitions of their subscribed topics among
//! themselves. Each member sends heartbeats to the group coordinator, which starts a rebalance when
//! members join, leave or time out. In the [`classic`] protocol, all members rejoin and one of
//! them, the group leader, computes the assignment. In the [`consumer_protocol`] (KIP-848), the
//! coordinator computes the assignment and each member converges on its target assignment
//! independently.
//!
//! This module holds the member's state and builds its requests. The modules `consumer::classic`
//! and `consumer::consumer_protocol` update the rest of the consumer when the membership changes.
//!
//! Invariant: a consumer has at most one membership request in flight.
//!
//! Tests: golden scripts in `tests/machines/golden/client` (`group_*`). The simulator also checks
//! the invariants when `scenarios/chaos/groups.toml` runs.

pub(super) mod classic;
pub(super) mod consumer_protocol;

use std::sync::Arc;

use super::backoff::Backoff;
use super::connection::Connections;
use crate::client::consumer::commits::CommitId;
use classic::ClassicMembership;
use consumer_protocol::ConsumerMember;
use tribunal_model::config::{ConsumerConfig, GroupProtocol};
use tribunal_model::event::{GroupId, InstanceId, MemberId};
use tribunal_model::ids::{BrokerId, Incarnation};
use tribunal_model::protocol::MemberEpoch;
use tribunal_model::time::Duration;
use tribunal_model::time::Instant;

/// The consumer's view of which broker is its group coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coordinator {
    /// The coordinator is unknown and will be looked up when it is needed.
    Unknown,
    /// A FindCoordinator request is in flight.
    Discovering,
    Known(BrokerId),
}

/// An in-flight request to the group coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum GroupRequest {
    Join,
    /// A SyncGroup request for the given generation.
    Sync(i32),
    /// A Heartbeat request with the given member ID and generation.
    Heartbeat(MemberEpoch),
    /// A ConsumerGroupHeartbeat request.
    ConsumerHeartbeat,
    /// A LeaveGroup request, or a ConsumerGroupHeartbeat request that leaves the group.
    Leave,
    /// An OffsetFetch request for the partitions with the given local IDs.
    OffsetFetch(Vec<u32>),
    /// An OffsetCommit request for the given commit.
    Commit(CommitId),
}

/// The member state for the group protocol that the consumer uses.
#[derive(Clone, Debug)]
pub(super) enum ProtocolMember {
    Classic(ClassicMembership),
    Consumer(ConsumerMember),
}

/// The identifiers that a member includes in its requests.
#[derive(Clone, Debug)]
pub(super) struct GroupIdentity {
    /// The value of `group.id`.
    pub(super) group: GroupId,
    /// The value of `group.instance.id`.
    pub(super) instance: Option<InstanceId>,
    /// The value of `client.id`.
    pub(super) client: Arc<String>,
}

/// A consumer's group membership and coordinator connection.
#[derive(Clone, Debug)]
pub(super) struct JoinedGroup {
    pub(super) identity: GroupIdentity,
    pub(super) coordinator: Coordinator,
    /// The number of consecutive FindCoordinator failures.
    pub(super) failures: u32,
    /// The consumer's connections to group coordinators.
    pub(super) connections: Connections<GroupRequest>,
    /// The member state, which is used only while the consumer is subscribed.
    pub(super) member: ProtocolMember,
    /// The member ID and epoch from the last successful join (Kafka's `groupMetadata`). After the
    /// consumer loses its membership, transactional offset commits still use this stale ID and
    /// epoch, so that the coordinator rejects them.
    pub(super) joined: Option<MemberEpoch>,
    /// The number of consecutive OffsetFetch failures.
    pub(super) fetch_failures: u32,
    /// The time of the last FindCoordinator response, which a clock jump moves.
    pub(super) found_at: Instant,
    /// Whether the poll interval has expired while the coordinator was unknown.
    pub(super) is_poll_overdue: bool,
}

impl JoinedGroup {
    /// Creates the group state for a consumer. Returns `None` if `group.id` is not set.
    pub(super) fn from_config(
        config: &ConsumerConfig,
        name: &str,
        backoff: Backoff,
    ) -> Option<Self> {
        let identity = GroupIdentity {
            group: config.group_id.clone()?,
            instance: config.group_instance_id.clone(),
            client: Arc::new(name.to_owned()),
        };
        let member = match config.group_protocol {
            GroupProtocol::Classic => ProtocolMember::Classic(ClassicMembership::new(config)),
            GroupProtocol::Consumer => ProtocolMember::Consumer(ConsumerMember::new(config)),
        };
        Some(Self {
            identity,
            coordinator: Coordinator::Unknown,
            failures: 0,
            connections: Connections::for_coordinators(config.request_timeout, backoff),
            member,
            joined: None,
            fetch_failures: 0,
            found_at: Instant::ZERO,
            is_poll_overdue: false,
        })
    }

    /// Returns the coordinator if it is known and available.
    pub(super) fn available_coordinator(&self) -> Option<BrokerId> {
        match self.coordinator {
            Coordinator::Known(broker) => {
                Some(broker).filter(|broker| self.connections.is_available(*broker))
            }
            Coordinator::Unknown | Coordinator::Discovering => None,
        }
    }

    /// Returns the member ID and the generation or member epoch to use in commits. Returns an empty
    /// ID and -1 if the consumer is not a member.
    pub(super) fn member_epoch(&self) -> MemberEpoch {
        match &self.member {
            ProtocolMember::Classic(member) => member.member_epoch(),
            ProtocolMember::Consumer(member) if member.epoch > 0 => {
                MemberEpoch { member: member.id.clone(), epoch: member.epoch }
            }
            ProtocolMember::Consumer(_) => MemberEpoch { member: MemberId::default(), epoch: -1 },
        }
    }
}

/// Generates a member ID for the consumer protocol from the consumer's name, its incarnation and a
/// counter.
///
/// Kafka differs: Kafka's consumer uses a random UUID as the member ID.
pub(super) fn generate_member_id(name: &str, incarnation: Incarnation) -> MemberId {
    Arc::new(format!("{name}-{}.1", incarnation.0))
}

/// Returns the JoinGroup request timeout. The request timeout is the rebalance timeout, which gives
/// the other members time to join, plus 5 seconds for network delay (Kafka's
/// `JOIN_GROUP_TIMEOUT_LAPSE`).
pub(super) fn join_timeout(config: &ConsumerConfig) -> Duration {
    config.request_timeout.max(config.max_poll_interval.plus(Duration::from_secs(5)))
}
