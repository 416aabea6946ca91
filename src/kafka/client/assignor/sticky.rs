//! The sticky assignor, which balances the assignment as evenly as possible and then minimizes the
//! number of partitions that move.
//!
//! Invariant: if members have the same subscription, their partition counts differ by at most one.
//! No partition of such a group moves unnecessarily.
//!
//! Source: Kafka's `AbstractStickyAssignor`; KIP-54, KIP-792 (the highest generation wins when
//! ownership claims conflict).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::owners::{Owners, owners};
use super::{Assignment, AssignorMember, ReplicaRacks, sticky_greedy, subscribed_partitions};
use tribunal_model::protocol::NamedPartition;
use tribunal_model::sorted::StableSort;

pub(super) fn assign(
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
    racks: Option<&ReplicaRacks>,
) -> Assignment {
    // The members are almost always sorted already, so copy them and their partition lists only if
    // they need sorting.
    let mut members = Cow::Borrowed(members);
    if !members.is_sorted_by_key(|member| &member.member) {
        members.to_mut().stable_sort_by(|left, right| left.member.cmp(&right.member));
    }
    let all_partitions = subscribed_partitions(&members, topics);
    let owners = valid_owners(&members, &all_partitions);
    // In most groups all members have the same subscription, so a much cheaper algorithm based on
    // per-member quotas is sufficient (KAFKA-9987).
    let assigned = if racks.is_none() && have_equal_subscriptions(&members) {
        assign_evenly(members.len(), all_partitions, &owners)
    } else {
        sticky_greedy::assignment(&members, all_partitions, &owners, racks)
    };
    let sorted = |mut partitions: Vec<NamedPartition>| {
        partitions.stable_sort();
        partitions
    };
    members
        .iter()
        .map(|member| member.member.clone())
        .zip(assigned.into_iter().map(sorted))
        .collect()
}

/// Returns the previous owner of each partition that still exists, provided that the owner still
/// subscribes to the topic.
fn valid_owners(members: &[AssignorMember], all_partitions: &[NamedPartition]) -> Owners {
    let mut retained = owners(members);
    retained.retain(|partition, index| {
        all_partitions.binary_search(partition).is_ok()
            && members.get(*index).is_some_and(|member| member.is_subscribed_to(&partition.topic))
    });
    retained
}

fn have_equal_subscriptions(members: &[AssignorMember]) -> bool {
    let same_topics = |left: &AssignorMember, right: &AssignorMember| {
        let (left, right) = (&left.subscription.topics, &right.subscription.topics);
        left == right
            || left.iter().collect::<BTreeSet<_>>() == right.iter().collect::<BTreeSet<_>>()
    };
    members.windows(2).all(|pair| matches!(pair, [left, right] if same_topics(left, right)))
}

/// Assigns partitions to members with identical subscriptions. Each member keeps its partitions up
/// to the quota, and the remaining partitions are distributed round-robin among the members below
/// the quota.
fn assign_evenly(
    count: usize,
    all_partitions: Vec<NamedPartition>,
    owners: &Owners,
) -> Vec<Vec<NamedPartition>> {
    let Some(quota) = all_partitions.len().checked_div(count) else { return Vec::new() };
    let mut remainder = all_partitions.len() - quota * count;
    let mut assigned = vec![Vec::new(); count];
    for (partition, index) in owners {
        assigned.get_mut(*index).expect("owners are members").push(partition.clone());
    }
    for partitions in &mut assigned {
        // Only `remainder` members may exceed the quota, and only by one partition. All other
        // excess partitions are reassigned.
        let is_larger = partitions.len() > quota && remainder > 0;
        remainder -= usize::from(is_larger);
        // Release the highest-numbered partitions first, so that the released partitions are spread
        // across all topics (`AbstractStickyAssignor`).
        partitions.stable_sort_by(|left, right| {
            (left.partition, &left.topic).cmp(&(right.partition, &right.topic))
        });
        partitions.truncate(quota + usize::from(is_larger));
    }
    assign_rest(&mut assigned, all_partitions, quota);
    assigned
}

fn assign_rest(
    assigned: &mut [Vec<NamedPartition>],
    all_partitions: Vec<NamedPartition>,
    quota: usize,
) {
    let mut retained: Vec<NamedPartition> = assigned.iter().flatten().cloned().collect();
    retained.stable_sort();
    let members_where = |predicate: fn(usize, usize) -> bool| -> VecDeque<usize> {
        assigned
            .iter()
            .enumerate()
            .filter(|(_, partitions)| predicate(partitions.len(), quota))
            .map(|(index, _)| index)
            .collect()
    };
    let mut below_quota = members_where(|len, quota| len < quota);
    let mut at_quota = members_where(|len, quota| len == quota);
    for partition in
        all_partitions.into_iter().filter(|partition| retained.binary_search(partition).is_err())
    {
        // First assign partitions to the members that are below the quota. If other members
        // received partitions first, too few might remain for every member to reach its quota.
        let assignee = below_quota
            .pop_front()
            .or_else(|| at_quota.pop_front())
            .expect("the quotas add up to all partitions");
        let partitions = assigned.get_mut(assignee).expect("receivers are members");
        partitions.push(partition);
        if partitions.len() < quota {
            below_quota.push_back(assignee);
        } else if partitions.len() == quota {
            at_quota.push_back(assignee);
        }
    }
}
