//! The round-robin assignor, which cycles through the members and assigns each partition to the
//! next member that subscribes to its topic.
//!
//! Invariant: if members have the same subscription, their partition counts differ by at most one.
//!
//! Source: Kafka's `RoundRobinAssignor`.

use std::collections::{BTreeMap, VecDeque};

use super::{Assignment, AssignorMember, subscribed_partitions};

/// Assigns each partition to the next subscriber of its topic. A member that receives a partition
/// moves to the back of the rotation.
pub(super) fn assign(members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Assignment {
    let mut assignment: Assignment =
        members.iter().map(|member| (member.member.clone(), Vec::new())).collect();
    let mut in_order: Vec<&AssignorMember> = members.iter().collect();
    in_order.sort_by_key(|member| member.sort_key());
    let mut turns = VecDeque::from(in_order);
    for partition in subscribed_partitions(members, topics) {
        // A member that does not subscribe to the topic is skipped and moves to the back of the
        // rotation.
        let skipped = turns
            .iter()
            .position(|member| member.is_subscribed_to(&partition.topic))
            .expect("a subscribed topic has a subscriber");
        turns.rotate_left(skipped);
        let receiver = turns.pop_front().expect("a member was found");
        turns.push_back(receiver);
        assignment.entry(receiver.member.clone()).or_default().push(partition);
    }
    assignment
}
