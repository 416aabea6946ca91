//! The state that a group carries over when it migrates between the classic protocol and the
//! consumer protocol.

use std::sync::Arc;

use tribunal_model::event::{InstanceId, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::Subscription;
use tribunal_model::time::Duration;

/// A snapshot of a classic group, used as the input of an upgrade or the result of a downgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicHandover {
    /// The classic generation, which corresponds to the group epoch.
    pub generation: i32,
    /// The selected assignor, which all members support.
    pub protocol: String,
    /// The group's members, sorted by member ID.
    pub members: Vec<HandoverMember>,
    /// Whether the classic group must rebalance immediately because a member left and its
    /// partitions have no consumer.
    pub rebalances: bool,
}

/// A classic member of a group that is migrating between protocols.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HandoverMember {
    pub member: MemberId,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    /// The member's `client.id`.
    pub client: Arc<String>,
    /// The time after which the coordinator removes a member that sends no heartbeats.
    pub session_timeout: Duration,
    /// The maximum time that the member may take to rejoin during a rebalance.
    pub rebalance_timeout: Duration,
    /// The assignors that the member supports, each with its subscription.
    pub protocols: Vec<(String, Subscription)>,
    /// The partitions assigned to the member.
    pub assignment: Vec<TopicPartition>,
}
