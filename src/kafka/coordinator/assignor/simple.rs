//! The `simple` assignor for share groups (KIP-932).
//!
//! Each partition is assigned to the same number of members, which is the smallest number that
//! gives every member a partition. With at least as many partitions as members, no partition is
//! shared. If the members have different subscriptions, each topic is assigned separately among its
//! subscribers.
//!
//! Source: Kafka's `SimpleHomogeneousAssignmentBuilder` and `SimpleHeterogeneousAssignmentBuilder`.

use tribunal_model::ids::TopicPartition;

/// Assigns `partitions`, which must be sorted, to members whose previous assignments are
/// `previous`. A member keeps its partitions unless the balance requires a change. Returns the new
/// assignments in the same order.
pub(in crate::coordinator) fn assign(
    partitions: &[TopicPartition],
    previous: &[&[TopicPartition]],
) -> Vec<Vec<TopicPartition>> {
    let members = previous.len();
    if partitions.is_empty() || members == 0 {
        return vec![Vec::new(); members];
    }
    let members_per_partition = members.div_ceil(partitions.len());
    let slots_before =
        |member: usize| (members_per_partition * partitions.len() * member).div_ceil(members);
    let quota = |member: usize| slots_before(member + 1) - slots_before(member);
    let mut vacancies = vec![members_per_partition; partitions.len()];
    let mut assigned: Vec<Vec<TopicPartition>> = vec![Vec::new(); members];
    for (member, (member_partitions, previous)) in assigned.iter_mut().zip(previous).enumerate() {
        for partition in *previous {
            let vacant =
                partitions.binary_search(partition).ok().and_then(|index| vacancies.get_mut(index));
            if let Some(vacant) =
                vacant.filter(|vacant| **vacant > 0 && member_partitions.len() < quota(member))
            {
                *vacant -= 1;
                member_partitions.push(*partition);
            }
        }
    }
    for (partition, vacant) in partitions.iter().zip(vacancies) {
        let has_room = |(member, member_partitions): &(usize, &mut Vec<TopicPartition>)| {
            member_partitions.len() < quota(*member) && !member_partitions.contains(partition)
        };
        for (_, member_partitions) in assigned.iter_mut().enumerate().filter(has_room).take(vacant)
        {
            member_partitions.push(*partition);
        }
    }
    assigned
}
