//! The server-side `range` assignor, which divides each topic separately into ranges of partitions.
//! Members keep their existing partitions where possible.
//!
//! Invariant: for each topic, the partition counts of any two subscribers differ by at most one. If
//! all members of a new group subscribe to the same topics and those topics have equal partition
//! counts, each member receives the same partition numbers from every topic (co-partitioning).
//!
//! Source: Kafka's server-side `RangeAssignor`; KIP-848.
//!
//! Kafka differs: Kafka's assignor ignores the previous assignment and puts static members first.
//! The coordinator prepares this assignor's input to get the same result.

use tribunal_model::sorted::{SortedSet, StableSort};

use super::AssignmentSpec;
use tribunal_model::ids::{PartitionIndex, TopicId, TopicPartition};

/// Implements [`super::Assignor::assign`] for the `range` assignor.
pub(super) fn assign(spec: &AssignmentSpec) -> Vec<Vec<TopicPartition>> {
    let mut assignment = vec![Vec::new(); spec.members.len()];
    for (topic, (count, members)) in spec.subscribed_topics() {
        assign_topic(spec, topic, SubscribedTopic { count, members: &members }, &mut assignment);
    }
    for member_partitions in &mut assignment {
        member_partitions.stable_sort();
    }
    assignment
}

/// A topic's partition count and its subscribers, given as member indices.
#[derive(Clone, Copy)]
struct SubscribedTopic<'a> {
    count: u32,
    members: &'a [usize],
}

/// Assigns the partitions of one topic. Each subscriber keeps its existing partitions up to its
/// quota, and the remaining partitions go in order to the subscribers below their quota.
fn assign_topic(
    spec: &AssignmentSpec,
    topic: TopicId,
    subscribed: SubscribedTopic<'_>,
    assignment: &mut [Vec<TopicPartition>],
) {
    let subscriber_count = u32::try_from(subscribed.members.len())
        .expect("the group size fits in a u32 (group.consumer.max.size)");
    let quota = subscribed
        .count
        .checked_div(subscriber_count)
        .expect("a subscribed topic has a subscriber");
    let mut extras = subscribed.count % subscriber_count;
    let mut unassigned: SortedSet<PartitionIndex> =
        (0..subscribed.count).map(PartitionIndex).collect();
    let mut unfilled = Vec::new();
    for index in subscribed.members.iter().copied() {
        let (Some(member), Some(member_partitions)) =
            (spec.members.get(index), assignment.get_mut(index))
        else {
            continue;
        };
        let mut kept = 0;
        for owned in member
            .owned
            .iter()
            .filter(|owned| owned.topic == topic && unassigned.contains(&owned.partition))
        {
            // The leader of an upgraded classic group may have listed a partition twice.
            if member_partitions.last() == Some(owned) {
                continue;
            }
            // To avoid moving partitions, assign the leftover partitions to members that already
            // own more than the quota.
            if kept < quota || (kept == quota && extras > 0) {
                kept += 1;
                member_partitions.push(*owned);
            }
        }
        for owned in member_partitions.iter().filter(|owned| owned.topic == topic) {
            unassigned.remove(&owned.partition);
        }
        if kept > quota {
            extras -= 1;
        } else {
            unfilled.push((index, quota - kept));
        }
    }
    for (index, missing) in unfilled {
        let extra = u32::from(extras > 0);
        extras -= extra;
        let Some(member_partitions) = assignment.get_mut(index) else { continue };
        for _ in 0..missing + extra {
            let next = unassigned.pop_first().expect("the quotas add up to all partitions");
            member_partitions.push(TopicPartition::new(topic, next));
        }
    }
    assert!(unassigned.is_empty(), "every partition of a subscribed topic is assigned");
}

#[cfg(test)]
mod tests {
    use super::super::MemberSpec;
    use super::*;

    #[test]
    fn ignores_repeated_owned_partition() {
        let topic = TopicId(1);
        let [first, second] = [0, 1].map(|index| TopicPartition::new(topic, PartitionIndex(index)));
        let member = MemberSpec {
            member: "a".to_owned().into(),
            topics: vec![topic],
            owned: vec![first, first],
        };
        let spec =
            AssignmentSpec { members: vec![member], topics: [(topic, 2)].into_iter().collect() };
        assert_eq!(assign(&spec), [[first, second]]);
    }
}
