//! The sticky assignor, which balances the assignment as evenly as possible and then minimizes the number of partitions that move.
//!
//! Invariant: if members have the same subscription, their partition counts differ by at most one. No partition moves
//! unnecessarily.
//!
//! Source: Kafka's `AbstractStickyAssignor`; KIP-54, KIP-792 (the highest generation wins when ownership claims conflict).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::claims::{Owners, owners};
use super::{Assignment, AssignorMember, subscribed_partitions, uneven};
use tribunal_model::protocol::NamedPartition;
use tribunal_model::sorted::StableSort;

pub(super) fn assign(members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Assignment {
    // The members are almost always sorted already, so copy them and their partition lists only if they need sorting.
    let mut members = Cow::Borrowed(members);
    if !members.is_sorted_by_key(|member| &member.member) {
        members.to_mut().stable_sort_by(|one, other| one.member.cmp(&other.member));
    }
    let all = subscribed_partitions(&members, topics);
    let owners = valid_owners(&members, &all);
    // In most groups all members have the same subscription, so a much cheaper algorithm based on per-member quotas is sufficient
    // (KAFKA-9987).
    let assigned = if have_equal_subscriptions(&members) {
        assign_evenly(members.len(), all, &owners)
    } else {
        uneven::assigned(&members, all, &owners)
    };
    let in_order = |mut partitions: Vec<NamedPartition>| {
        partitions.stable_sort();
        partitions
    };
    members.iter().map(|member| member.member.clone()).zip(assigned.into_iter().map(in_order)).collect()
}

/// Returns the previous owner of each partition that still exists, provided that the owner still subscribes to the topic.
fn valid_owners(members: &[AssignorMember], all: &[NamedPartition]) -> Owners {
    let mut kept = owners(members);
    kept.retain(|partition, index| {
        all.binary_search(partition).is_ok() && members.get(*index).is_some_and(|member| member.is_subscribed_to(&partition.topic))
    });
    kept
}

fn have_equal_subscriptions(members: &[AssignorMember]) -> bool {
    let are_alike = |one: &AssignorMember, other: &AssignorMember| {
        let (one, other) = (&one.subscription.topics, &other.subscription.topics);
        one == other || one.iter().collect::<BTreeSet<_>>() == other.iter().collect::<BTreeSet<_>>()
    };
    members.windows(2).all(|pair| matches!(pair, [one, other] if are_alike(one, other)))
}

/// Assigns partitions to members with identical subscriptions. Each member keeps its partitions up to the quota, and the remaining
/// partitions are distributed round-robin among the members below the quota.
fn assign_evenly(count: usize, all: Vec<NamedPartition>, owners: &Owners) -> Vec<Vec<NamedPartition>> {
    let Some(quota) = all.len().checked_div(count) else { return Vec::new() };
    let mut remainder = all.len() - quota * count;
    let mut assigned = vec![Vec::new(); count];
    for (partition, index) in owners {
        assigned.get_mut(*index).expect("owners are members").push(partition.clone());
    }
    for partitions in &mut assigned {
        // Only `remainder` members may exceed the quota, and only by one partition. All other excess partitions are reassigned.
        let is_larger = partitions.len() > quota && remainder > 0;
        remainder -= usize::from(is_larger);
        // Release the highest-numbered partitions first, so that the released partitions are spread across all topics
        // (`AbstractStickyAssignor`).
        partitions.stable_sort_by(|one, other| (one.partition, &one.topic).cmp(&(other.partition, &other.topic)));
        partitions.truncate(quota + usize::from(is_larger));
    }
    assign_rest(&mut assigned, all, quota);
    assigned
}

fn assign_rest(assigned: &mut [Vec<NamedPartition>], all: Vec<NamedPartition>, quota: usize) {
    let mut kept: Vec<NamedPartition> = assigned.iter().flatten().cloned().collect();
    kept.stable_sort();
    let of_size = |fits: fn(usize, usize) -> bool| -> VecDeque<usize> {
        assigned.iter().enumerate().filter(|(_, partitions)| fits(partitions.len(), quota)).map(|(index, _)| index).collect()
    };
    let mut below_quota = of_size(|len, quota| len < quota);
    let mut at_quota = of_size(|len, quota| len == quota);
    for partition in all.into_iter().filter(|partition| kept.binary_search(partition).is_err()) {
        // First assign partitions to the members that are below the quota. If other members received partitions first, too few
        // might remain for every member to reach its quota.
        let receiver = below_quota.pop_front().or_else(|| at_quota.pop_front()).expect("the quotas add up to all partitions");
        let partitions = assigned.get_mut(receiver).expect("receivers are members");
        partitions.push(partition);
        if partitions.len() < quota {
            below_quota.push_back(receiver);
        } else if partitions.len() == quota {
            at_quota.push_back(receiver);
        }
    }
}
