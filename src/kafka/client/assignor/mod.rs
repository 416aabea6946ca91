//! The client-side assignors, with which the leader of a classic group computes the assignment.
//!
//! Invariant: each partition of a subscribed topic is assigned to exactly one of its subscribers. Every member is in the
//! assignment, if only without partitions.
//!
//! Source: Kafka's `ConsumerPartitionAssignor`, `AbstractPartitionAssignor`; KIP-429. Called by: the consumer that leads its
//! group.
//!
//! Not modelled: racks (KIP-881), custom assignors.
//!
//! Tests: plans of Kafka's own client in `tests/machines/assignors.rs`; a member that changes its assignment in
//! `tests/machines/golden/client` (`group_cooperative_*`, `group_eager_*`).

mod claims;
mod cooperative;
mod range;
mod round_robin;
mod sticky;
mod uneven;

use std::collections::BTreeMap;

use tribunal_model::config::Strategy;
use tribunal_model::event::{InstanceId, MemberId};
use tribunal_model::ids::PartitionIndex;
use tribunal_model::protocol::{NamedPartition, Subscription};

/// A member, as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignorMember {
    pub member: MemberId,
    /// `group.instance.id`. Static members are sorted by it, because it outlives the member id (KIP-345).
    pub instance: Option<InstanceId>,
    pub subscription: Subscription,
}

impl AssignorMember {
    /// Static members come first, by instance id, then the others by member id (Kafka's `MemberInfo.compareTo`).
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

/// All partitions of the subscribed topics, in order.
fn subscribed_partitions(members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Vec<NamedPartition> {
    let subscribed = topics.iter().filter(|(topic, _)| members.iter().any(|member| member.is_subscribed_to(topic)));
    let each = |(topic, count): (&String, &u32)| {
        let topic = topic.clone();
        (0..*count).map(move |index| NamedPartition { topic: topic.clone(), partition: PartitionIndex(index) })
    };
    subscribed.flat_map(each).collect()
}

/// The partitions of each member, in order.
pub type Assignment = BTreeMap<MemberId, Vec<NamedPartition>>;

/// The type of [`assign`].
pub type Assign = fn(strategy: Strategy, members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Assignment;

/// Computes the assignment. `topics` has the number of partitions of each topic; a topic that is missing is not assigned.
#[must_use]
pub fn assign(strategy: Strategy, members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Assignment {
    match strategy {
        Strategy::Range => range::assign(members, topics),
        Strategy::RoundRobin => round_robin::assign(members, topics),
        Strategy::Sticky => sticky::assign(members, topics),
        Strategy::CooperativeSticky => cooperative::assign(members, topics),
    }
}

/// Whether members keep their partitions while they join again (KIP-429).
#[must_use]
pub fn is_cooperative(strategy: Strategy) -> bool {
    match strategy {
        Strategy::CooperativeSticky => true,
        Strategy::Range | Strategy::RoundRobin | Strategy::Sticky => false,
    }
}
