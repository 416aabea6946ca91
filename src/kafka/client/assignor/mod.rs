//! The client-side partition assignors of the classic group protocol.
//!
//! During a rebalance, the coordinator sends every member's subscription to the group leader. The
//! leader runs the assignor that the group selected and returns the resulting assignment in its
//! SyncGroup request. The range and round-robin assignors ignore the previous assignment, while the
//! sticky assignors move as few partitions as possible. The cooperative sticky assignor also lets
//! members keep consuming during the rebalance.
//!
//! Invariant: each partition of a subscribed topic is assigned to exactly one of the topic's
//! subscribers, except while a cooperative rebalance is moving it. Every member appears in the
//! assignment, even if it receives no partitions.
//!
//! Source: Kafka's `ConsumerPartitionAssignor` and `AbstractPartitionAssignor`; KIP-429.
//!
//! The `racks` module adds rack-aware assignment (KIP-881). Custom assignors are not modeled.
//!
//! Tests: `tests/machines/assignors.rs` compares the assignments with those computed by Kafka's
//! client. The golden scripts in `tests/machines/golden/client` (`group_cooperative_*`,
//! `group_eager_*`) cover a member whose assignment changes.

mod cooperative;
mod owners;
mod racks;
mod range;
mod round_robin;
mod sticky;
mod sticky_greedy;

use std::collections::BTreeMap;

pub(super) use racks::ReplicaRacks;
use tribunal_model::config::Strategy;
use tribunal_model::event::{InstanceId, MemberId};
use tribunal_model::ids::PartitionIndex;
use tribunal_model::protocol::{NamedPartition, Subscription};

/// The group leader's view of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignorMember {
    pub member: MemberId,
    /// The member's `group.instance.id`. Static members are sorted by instance ID because the
    /// instance ID stays the same when the member ID changes (KIP-345).
    pub instance: Option<InstanceId>,
    pub subscription: Subscription,
}

impl AssignorMember {
    /// Orders static members first, by instance ID, followed by dynamic members, by member ID
    /// (Kafka's `MemberInfo.compareTo`).
    fn sort_key(&self) -> (bool, String) {
        match &self.instance {
            Some(name) => (false, name.as_ref().clone()),
            None => (true, self.member.as_ref().clone()),
        }
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscription.topics.iter().any(|subscribed| subscribed == topic)
    }
}

/// Returns all partitions of the subscribed topics in sorted order.
fn subscribed_partitions(
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
) -> Vec<NamedPartition> {
    let subscribed = topics
        .iter()
        .filter(|(topic, _)| members.iter().any(|member| member.is_subscribed_to(topic)));
    let each = |(topic, count): (&String, &u32)| {
        let topic = topic.clone();
        (0..*count).map(move |index| NamedPartition {
            topic: topic.clone(),
            partition: PartitionIndex(index),
        })
    };
    subscribed.flat_map(each).collect()
}

/// Maps each member to its sorted list of partitions.
pub type Assignment = BTreeMap<MemberId, Vec<NamedPartition>>;

/// The function signature of [`assign`].
pub type Assign = fn(
    strategy: Strategy,
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
) -> Assignment;

/// Computes a group's assignment. `topics` maps each topic to its partition count, and topics that
/// are not in the map are not assigned.
#[must_use]
pub fn assign(
    strategy: Strategy,
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
) -> Assignment {
    assign_with(strategy, members, topics, None)
}

/// Like [`assign`], but prefers the replicas in the racks of the members.
pub(super) fn assign_with(
    strategy: Strategy,
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
    racks: Option<&ReplicaRacks>,
) -> Assignment {
    let racks = racks.filter(|racks| racks.matter_to_group(members, topics));
    match strategy {
        Strategy::Range => racks
            .and_then(|racks| racks.assign_ranges(members, topics))
            .unwrap_or_else(|| range::assign(members, topics)),
        Strategy::RoundRobin => round_robin::assign(members, topics),
        Strategy::Sticky => sticky::assign(members, topics, racks),
        Strategy::CooperativeSticky => cooperative::assign(members, topics, racks),
    }
}

/// Returns whether the strategy lets members keep their partitions while they rejoin (KIP-429).
#[must_use]
pub fn is_cooperative(strategy: Strategy) -> bool {
    match strategy {
        Strategy::CooperativeSticky => true,
        Strategy::Range | Strategy::RoundRobin | Strategy::Sticky => false,
    }
}
