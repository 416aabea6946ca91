//! The coordinator's state for one member of a consumer-protocol group (KIP-848). The member's
//! metadata and current assignment are each stored in an [`Arc`], so they are copied only if a
//! heartbeat changes them.
//!
//! Invariant: `assigned` and `revoking` are disjoint, and a member in the `Unrevoked` state has at
//! least one partition to revoke. A member's epoch never decreases, except to
//! [`LEAVE_GROUP_STATIC_MEMBER_EPOCH`].

use std::sync::Arc;

use tribunal_model::event::InstanceId;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::Subscription;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

/// The member epoch that a member sends in a heartbeat to join the group.
pub const JOIN_GROUP_MEMBER_EPOCH: i32 = 0;
/// The member epoch that a member sends in a heartbeat to leave the group.
pub const LEAVE_GROUP_MEMBER_EPOCH: i32 = -1;
/// The member epoch that a static member sends to leave temporarily. The member keeps its
/// partitions until its session expires.
pub const LEAVE_GROUP_STATIC_MEMBER_EPOCH: i32 = -2;

/// A member of a consumer-protocol group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's subscription and settings.
    pub metadata: Arc<MemberMetadata>,
    /// The member's epoch and current assignment.
    pub current: Arc<CurrentAssignment>,
}

/// A member's subscription and settings, as reported in its heartbeats
/// (`ConsumerGroupMemberMetadataValue`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberMetadata {
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    /// The member's `client.rack`.
    pub rack: Option<String>,
    /// The member's `client.id`.
    pub client: Arc<String>,
    /// The maximum time that the member may take to revoke partitions.
    pub rebalance_timeout: Duration,
    /// The topics that the member subscribes to by name, sorted and without duplicates.
    pub topics: Vec<String>,
    /// The regular expression that selects additional subscribed topics.
    pub pattern: Option<String>,
    /// The member's preferred assignor (`group.remote.assignor`).
    pub assignor: Option<String>,
    /// The additional metadata of a member that uses the classic protocol.
    pub classic: Option<ClassicMemberMetadata>,
}

/// The additional metadata stored for a classic member of a consumer-protocol group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClassicMemberMetadata {
    /// The time after which the coordinator removes a member that sends no heartbeats.
    pub session_timeout: Duration,
    /// The member's supported assignors, in order of preference, each with its subscription.
    pub protocols: Vec<(String, Subscription)>,
}

/// A member's epoch and the partitions that it is allowed to own
/// (`ConsumerGroupCurrentMemberAssignmentValue`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CurrentAssignment {
    /// The member epoch.
    pub epoch: i32,
    /// The previous member epoch, which the member still sends if the response with the new epoch
    /// was lost.
    pub previous_epoch: i32,
    /// The member's reconciliation state.
    pub state: MemberState,
    /// The partitions that the member is allowed to own, in sorted order.
    pub assigned: Vec<TopicPartition>,
    /// The partitions that the member must revoke before they can be reassigned, in sorted order.
    pub revoking: Vec<TopicPartition>,
    /// The member epoch in which each partition in `assigned` and `revoking` was assigned, sorted
    /// by partition (KIP-1251).
    pub since: Vec<(TopicPartition, i32)>,
}

/// A member's progress toward its target assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberState {
    /// The member has the complete target assignment for its epoch.
    #[default]
    Stable,
    /// The member must revoke partitions before it can advance to the target epoch.
    Unrevoked,
    /// The member is waiting for other members to revoke partitions in its target assignment.
    Unreleased,
}

impl Member {
    /// Creates a joining member that has no partitions.
    #[must_use]
    pub fn new() -> Self {
        Self { metadata: Arc::default(), current: Arc::default() }
    }

    /// Returns whether the member uses the classic protocol.
    #[must_use]
    pub fn is_classic(&self) -> bool {
        self.metadata.classic.is_some()
    }

    /// Returns whether the member has its complete target assignment for the given epoch.
    #[must_use]
    pub fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.current.state == MemberState::Stable && self.current.epoch == target_epoch
    }

    /// Creates the replacement for a static member. The replacement inherits the member's
    /// partitions and joins with epoch 0.
    #[must_use]
    pub(super) fn successor(&self) -> Self {
        let current = CurrentAssignment {
            epoch: JOIN_GROUP_MEMBER_EPOCH,
            previous_epoch: self.current.epoch,
            revoking: Vec::new(),
            ..(*self.current).clone()
        };
        Self {
            metadata: Arc::clone(&self.metadata),
            current: Arc::new(current.with_assignment_epochs(&self.current)),
        }
    }

    /// Returns whether this member is a static member that has left temporarily.
    #[must_use]
    pub fn has_left_temporarily(&self) -> bool {
        self.current.epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH
    }
}

impl Default for Member {
    fn default() -> Self {
        Self::new()
    }
}

impl CurrentAssignment {
    /// Returns the partitions that this member owns or has not revoked yet. These partitions cannot
    /// be assigned to another member.
    pub fn held(&self) -> impl Iterator<Item = TopicPartition> {
        self.assigned.iter().chain(&self.revoking).copied()
    }

    /// Returns the member epoch in which a held partition was assigned to the member.
    #[must_use]
    pub fn held_since(&self, partition: TopicPartition) -> Option<i32> {
        let index = self.since.binary_search_by_key(&partition, |(held, _)| *held).ok()?;
        self.since.get(index).map(|(_, epoch)| *epoch)
    }

    /// Stores the epoch in which each of the member's partitions was assigned. A partition that the
    /// member did not hold in the previous assignment (`before`) is stored with the current epoch.
    #[must_use]
    pub fn with_assignment_epochs(mut self, before: &Self) -> Self {
        let mut since: Vec<_> =
            self.held().map(|held| (held, before.held_since(held).unwrap_or(self.epoch))).collect();
        since.stable_sort();
        self.since = since;
        self
    }
}
