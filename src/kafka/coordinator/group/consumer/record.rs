//! The records that store a consumer-protocol group, and the [`Decision`] type, which bundles those
//! records with their side effects.
//!
//! Invariant: creating a `Decision` has no side effects, so the group does not change until the
//! records are appended and applied in order.

use std::sync::Arc;

use super::classic_handover::ClassicHandover;
use super::member::{CurrentAssignment, MemberMetadata};
use tribunal_model::event::{GroupFact, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::Response;
use tribunal_model::time::Duration;

/// A record of a consumer-protocol group, without the group ID. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerRecord {
    /// The group epoch (`ConsumerGroupMetadata`).
    Group(Option<GroupEpoch>),
    /// A member's subscription and settings (`ConsumerGroupMemberMetadata`).
    Member(MemberId, Option<Arc<MemberMetadata>>),
    /// The group epoch for which the target assignment was computed
    /// (`ConsumerGroupTargetAssignmentMetadata`).
    TargetEpoch(Option<i32>),
    /// A member's target assignment, in sorted order (`ConsumerGroupTargetAssignmentMember`).
    Target(MemberId, Option<Arc<Vec<TopicPartition>>>),
    /// A member's current assignment (`ConsumerGroupCurrentMemberAssignment`).
    Current(MemberId, Option<Arc<CurrentAssignment>>),
}

/// The group epoch and a hash of the topic metadata at the time the epoch was bumped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupEpoch {
    pub epoch: i32,
    /// A hash of the IDs and partition counts of the subscribed topics.
    pub metadata_hash: u64,
}

/// The changes that a request or timeout makes to a group.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision<A> {
    /// The records to append as one batch and apply in order.
    pub records: Vec<ConsumerRecord>,
    /// The events to emit once the records are appended.
    pub facts: Vec<GroupFact>,
    /// The timers to start or cancel once the records are appended.
    pub timers: Vec<TimerUpdate>,
    /// The response to send once the records are committed.
    pub answer: A,
    /// The metadata version against which the subscribed topics were resolved. The caller must pass
    /// this version to [`super::ConsumerGroup::set_metadata_version`].
    pub metadata_seen: Option<u64>,
    /// The classic group that replaces this group if only classic members remain. The caller must
    /// write the classic group in the same batch as `records`.
    pub downgrade: Option<ClassicHandover>,
}

/// An instruction to start or cancel one of a member's timers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TimerUpdate {
    /// Restarts the session timer, which removes the member if it sends no heartbeat within the
    /// given time.
    Session(MemberId, Duration),
    /// Starts the rebalance timer, which removes the member if it does not revoke its partitions
    /// within the given time.
    Rebalance(MemberId, Duration),
    /// Cancels the rebalance timer after the member has revoked its partitions.
    CancelRebalance(MemberId),
    /// Starts the join timer, which removes a classic member if it does not send JoinGroup within
    /// the given time. A running join timer is not restarted.
    Join(MemberId, Duration),
    /// Cancels the join timer after the member has sent JoinGroup.
    CancelJoin(MemberId),
    /// Starts the sync timer, which removes a classic member if it does not send SyncGroup within
    /// the given time.
    Sync(MemberId, Duration),
    /// Cancels the sync timer after the member has sent SyncGroup.
    CancelSync(MemberId),
    /// Cancels all timers of a member that has left the group.
    CancelAll(MemberId),
}

impl<A> Decision<A> {
    /// Creates a `Decision` that contains only a response and changes nothing.
    #[must_use]
    pub fn from_response(response: A) -> Self {
        Self {
            records: Vec::new(),
            facts: Vec::new(),
            timers: Vec::new(),
            answer: response,
            metadata_seen: None,
            downgrade: None,
        }
    }

    /// Returns whether this `Decision` contains a new target assignment.
    #[must_use]
    pub fn has_new_target(&self) -> bool {
        self.records.iter().any(|record| matches!(record, ConsumerRecord::TargetEpoch(Some(_))))
    }

    /// Replaces the response in this `Decision` while keeping its group changes.
    #[must_use]
    pub fn with_response<B>(self, response: B) -> Decision<B> {
        let Self { records, facts, timers, answer: _, metadata_seen, downgrade } = self;
        Decision { records, facts, timers, answer: response, metadata_seen, downgrade }
    }
}

impl<A: Into<Response>> Decision<A> {
    /// Splits this `Decision` into its group changes and its response, so that the caller can apply
    /// the changes first.
    #[must_use]
    pub fn split(self) -> (Decision<()>, Response) {
        let Self { records, facts, timers, answer: response, metadata_seen, downgrade } = self;
        (Decision { records, facts, timers, answer: (), metadata_seen, downgrade }, response.into())
    }
}
