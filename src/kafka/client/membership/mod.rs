//! A consumer's state as a group member, and what it knows of the group's coordinator.
//!
//! | protocol | the assignment is computed by | read |
//! |---|---|---|
//! | classic | the group's leader, one of the members | [`classic`] |
//! | consumer (KIP-848) | the coordinator | [`consumer_protocol`] |
//!
//! These files hold the member's state and build its requests. `consumer/{classic,consumer_protocol}` apply the consequences to
//! the rest of the consumer.
//!
//! Invariant: a consumer has at most one membership request in flight.
//!
//! Tests: situations in `tests/machines/golden/client` (`group_*`). Its laws are the checks, under `scenarios/chaos/groups.toml`.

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

/// The coordinator, as far as it is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coordinator {
    /// Not known: looked up when it is needed.
    Unknown,
    /// FindCoordinator is in flight.
    Asking,
    Known(BrokerId),
}

/// A request to the coordinator that is in flight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum GroupRequest {
    Join,
    /// SyncGroup of this generation.
    Sync(i32),
    /// Heartbeat of this member in this generation.
    Heartbeat(MemberEpoch),
    /// ConsumerGroupHeartbeat.
    ConsumerHeartbeat,
    /// LeaveGroup, or a heartbeat that leaves the group.
    Leave,
    /// OffsetFetch for the partitions with these numbers.
    OffsetFetch(Vec<u32>),
    /// OffsetCommit, by the consumer's own number of it.
    Commit(CommitId),
}

/// The membership, by protocol.
#[derive(Clone, Debug)]
pub(super) enum ProtocolMember {
    Classic(ClassicMembership),
    Consumer(ConsumerMember),
}

/// What a member says of itself in each request.
#[derive(Clone, Debug)]
pub(super) struct GroupIdentity {
    /// `group.id`.
    pub(super) group: GroupId,
    /// `group.instance.id`.
    pub(super) instance: Option<InstanceId>,
    /// `client.id`.
    pub(super) client: Arc<String>,
}

/// The group of a consumer.
#[derive(Clone, Debug)]
pub(super) struct JoinedGroup {
    pub(super) identity: GroupIdentity,
    pub(super) coordinator: Coordinator,
    /// Consecutive failures of FindCoordinator.
    pub(super) failures: u32,
    /// The connections to coordinators.
    pub(super) connections: Connections<GroupRequest>,
    /// The membership, which is in use only while the consumer is subscribed.
    pub(super) member: ProtocolMember,
    /// The member as it joined last. Transactions name it also after the membership is lost, so that they are refused (Kafka's
    /// `groupMetadata`).
    pub(super) joined: Option<MemberEpoch>,
    /// Consecutive failures of OffsetFetch.
    pub(super) fetch_failures: u32,
}

impl JoinedGroup {
    /// The configured group, if there is one.
    pub(super) fn of(config: &ConsumerConfig, name: &str, backoff: Backoff) -> Option<Self> {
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
            connections: Connections::to_coordinators(config.request_timeout, backoff),
            member,
            joined: None,
            fetch_failures: 0,
        })
    }

    /// The coordinator, if it is known and available.
    pub(super) fn reachable(&self) -> Option<BrokerId> {
        match self.coordinator {
            Coordinator::Known(broker) => Some(broker).filter(|broker| self.connections.is_available(*broker)),
            Coordinator::Unknown | Coordinator::Asking => None,
        }
    }

    /// The member id with its generation or member epoch, for commits; an empty id and -1 without a membership.
    pub(super) fn member_epoch(&self) -> MemberEpoch {
        match &self.member {
            ProtocolMember::Classic(member) => member.member_epoch(),
            ProtocolMember::Consumer(member) if member.epoch > 0 => MemberEpoch { member: member.id.clone(), epoch: member.epoch },
            ProtocolMember::Consumer(_) => MemberEpoch { member: MemberId::default(), epoch: -1 },
        }
    }
}

/// The member id that a member of the consumer protocol chooses for itself: its name, its incarnation, and a counter.
///
/// Kafka differs: it uses a random UUID.
pub(super) fn own_member_id(name: &str, incarnation: Incarnation) -> MemberId {
    Arc::new(format!("{name}-{}.1", incarnation.0))
}

/// The timeout of JoinGroup: the rebalance timeout, which the other members have to join, and 5 s for the way (Kafka's
/// `JOIN_GROUP_TIMEOUT_LAPSE`).
pub(super) fn join_timeout(config: &ConsumerConfig) -> Duration {
    config.request_timeout.max(config.max_poll_interval.plus(Duration::from_secs(5)))
}
