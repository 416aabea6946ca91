//! A group of the consumer protocol (KIP-848). In each heartbeat a member reports its subscription and the partitions it owns; the
//! coordinator computes a target assignment, and moves each member to it step by step. No member waits for all the others.
//!
//! ```text
//! group epoch    rises when a member joins, leaves or changes its subscription, or when the subscribed topics change
//! target epoch   the group epoch for which the target assignment was computed
//! member epoch   the target epoch that a member has reached: it has revoked all that this target takes from it
//! ```
//!
//! Invariant: a decision depends on the stored group ([`ConsumerGroup`]), the request and the metadata alone. It is a [`Decision`],
//! and nothing has changed until its records are appended and applied.
//!
//! To read: first `heartbeat`, then `member_update`, then `reconcile`, which is the core of the protocol.
//!
//! Called by: `coordinator/requests`, `coordinator/timers`. Source: KIP-848; Kafka's `GroupMetadataManager`, `ConsumerGroup`,
//! `CurrentAssignmentBuilder`. Not modelled: racks, streams groups, share groups.
//!
//! Tests: situations in `tests/machines/golden/consumer_group`; laws in `tests/machines/properties/consumer_group.rs`.

mod classic;
mod classic_handover;
mod commits;
mod describe;
mod facts;
mod heartbeat;
mod leave;
mod member;
mod member_update;
mod migration;
mod reconcile;
mod record;
mod state;
mod subscribed_topics;

pub use classic_handover::{ClassicHandover, HandoverMember};
pub use member::{
    ClassicMemberMetadata, CurrentAssignment, JOIN_GROUP_MEMBER_EPOCH, LEAVE_GROUP_MEMBER_EPOCH, LEAVE_GROUP_STATIC_MEMBER_EPOCH,
    Member, MemberMetadata, MemberState,
};
pub use record::{ConsumerRecord, Decision, GroupEpoch, TimerUpdate};
pub use state::ConsumerGroup;

use tribunal_model::config::{BrokerConfig, GroupTimings};

use crate::coordinator::topics::TopicsView;
use tribunal_model::time::Instant;

/// The inputs of a decision besides the group and the request.
#[derive(Clone, Copy, Debug)]
pub struct Environment<'a> {
    pub topics: &'a TopicsView,
    pub config: &'a BrokerConfig,
    pub timings: GroupTimings,
    /// The coordinator's monotonic clock.
    pub now: Instant,
}
