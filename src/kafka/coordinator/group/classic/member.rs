//! The coordinator's state for one member of a classic group.

use std::sync::Arc;

use super::join::NEW_MEMBER_JOIN_TIMEOUT;
use tribunal_model::context::ReplyTo;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::event::{InstanceId, MemberId};
use tribunal_model::protocol::{JoinGroupRequest, NamedPartition, Subscription};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

#[derive(Clone, Debug)]
pub struct ClassicMember {
    /// The `group.instance.id` of a static member (KIP-345).
    pub instance: Option<InstanceId>,
    /// The member's `client.id`.
    pub client: Arc<String>,
    /// The time after which the coordinator removes a member that sends no heartbeats.
    pub session_timeout: Duration,
    /// The maximum time that the member may take to rejoin during a rebalance.
    pub rebalance_timeout: Duration,
    /// The member's supported assignors, in order of preference, each with its subscription.
    pub protocols: Vec<(String, Subscription)>,
    /// The member's partitions in the current generation.
    pub assignment: Vec<NamedPartition>,
    /// The reply address of the member's JoinGroup request, while that request waits for the other
    /// members.
    pub awaiting_join: Option<ReplyTo>,
    /// The reply address of the member's SyncGroup request, while that request waits for the
    /// assignment.
    pub awaiting_sync: Option<ReplyTo>,
    /// Whether the member has sent a SyncGroup request in the current generation.
    pub has_synced: bool,
    /// Whether the member is still waiting for its first generation.
    pub is_new: bool,
}

/// The persistent form of a classic member (`MemberMetadata` in Kafka's `GroupMetadataValue`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupMetadataMember {
    pub member: MemberId,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    /// The member's `client.id`.
    pub client: Arc<String>,
    /// See [`ClassicMember::session_timeout`].
    pub session_timeout: Duration,
    /// See [`ClassicMember::rebalance_timeout`].
    pub rebalance_timeout: Duration,
    /// The member's assignors and their subscriptions, starting with the assignor that the group
    /// selected.
    pub protocols: Vec<(String, Subscription)>,
    /// The partitions assigned to the member.
    pub assignment: Vec<NamedPartition>,
}

record_fields!(GroupMetadataMember {
    member,
    instance,
    client,
    session_timeout,
    rebalance_timeout,
    protocols,
    assignment
});

impl ClassicMember {
    /// Returns the time after which a member without a pending request expires. A new member keeps
    /// its join timeout if a failed upgrade rejects its request
    /// (`GroupMetadataManager.convertToConsumerGroup`).
    pub(crate) fn idle_timeout(&self) -> Duration {
        if self.is_new {
            NEW_MEMBER_JOIN_TIMEOUT.max(self.session_timeout)
        } else {
            self.session_timeout
        }
    }

    /// Creates a member from its first JoinGroup request.
    pub(super) fn new(request: &JoinGroupRequest) -> Self {
        Self {
            instance: request.instance.clone(),
            client: Arc::clone(&request.client),
            session_timeout: request.session_timeout,
            rebalance_timeout: request.rebalance_timeout,
            protocols: request.protocols.clone(),
            assignment: Vec::new(),
            awaiting_join: None,
            awaiting_sync: None,
            has_synced: false,
            is_new: true,
        }
    }

    /// Updates the member's timeouts, assignors and client ID from a later JoinGroup request.
    pub(super) fn update(&mut self, request: &JoinGroupRequest) {
        self.session_timeout = request.session_timeout;
        self.rebalance_timeout = request.rebalance_timeout;
        self.protocols.clone_from(&request.protocols);
        self.client = Arc::clone(&request.client);
    }

    pub(super) fn from_value(value: &GroupMetadataMember) -> Self {
        Self {
            instance: value.instance.clone(),
            client: Arc::clone(&value.client),
            session_timeout: value.session_timeout,
            rebalance_timeout: value.rebalance_timeout,
            protocols: value.protocols.clone(),
            assignment: value.assignment.clone(),
            awaiting_join: None,
            awaiting_sync: None,
            has_synced: true,
            is_new: false,
        }
    }

    pub(super) fn to_value(&self, id: &MemberId, protocol: Option<&str>) -> GroupMetadataMember {
        // Store the selected assignor first, because `ClassicGroup::load` keeps only that one.
        let mut protocols = self.protocols.clone();
        protocols.stable_sort_by_key(|(name, _)| Some(name.as_str()) != protocol);
        GroupMetadataMember {
            member: id.clone(),
            instance: self.instance.clone(),
            client: Arc::clone(&self.client),
            session_timeout: self.session_timeout,
            rebalance_timeout: self.rebalance_timeout,
            protocols,
            assignment: self.assignment.clone(),
        }
    }

    /// Returns the member's subscription for the given assignor, or an empty subscription if the
    /// member does not support that assignor.
    #[must_use]
    pub fn subscription(&self, protocol: &str) -> Subscription {
        let supported = self.protocols.iter().find(|(name, _)| name == protocol);
        supported.map(|(_, subscription)| subscription.clone()).unwrap_or_default()
    }

    pub(super) fn supports(&self, protocol: &str) -> bool {
        self.protocols.iter().any(|(name, _)| name == protocol)
    }
}
