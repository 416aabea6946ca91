//! The `uniform` assignor, which is Kafka's default server-side assignor. The assignor balances the
//! partitions of all topics together while moving as few partitions as possible.
//!
//! Invariant: if all members subscribe to the same topics, their partition counts differ by at most
//! one, and no equally balanced assignment moves fewer partitions.
//!
//! Source: Kafka's `UniformAssignor`; KIP-848.
//!
//! Kafka differs: Kafka hands out new partitions before revoked ones, whereas this assignor hands out
//! both in sorted order. A member can thus receive other partitions, but as many.
//!
//! `heterogeneous` handles members with different subscriptions.

use tribunal_model::sorted::{SortedMap, SortedSet, StableSort};

use super::AssignmentSpec;
use tribunal_model::ids::{PartitionIndex, TopicId, TopicPartition};

/// Implements [`super::Assignor::assign`] for members with the same subscription.
pub(super) fn assign(spec: &AssignmentSpec) -> Vec<Vec<TopicPartition>> {
    let mut unassigned = UnassignedPartitions::from_spec(spec);
    let owned = retained(spec, &mut unassigned);
    let mut assignment = assign_equally(owned, unassigned);
    for member_partitions in &mut assignment {
        member_partitions.stable_sort();
    }
    assignment
}

/// The partitions that have not been assigned yet.
struct UnassignedPartitions(SortedMap<TopicId, SortedSet<PartitionIndex>>);

impl UnassignedPartitions {
    fn from_spec(spec: &AssignmentSpec) -> Self {
        Self(
            spec.subscribed_topics()
                .into_iter()
                .map(|(topic, (count, _))| (topic, (0..count).map(PartitionIndex).collect()))
                .collect(),
        )
    }

    fn take(&mut self, partition: TopicPartition) -> bool {
        self.0
            .get_mut(&partition.topic)
            .is_some_and(|unassigned| unassigned.remove(&partition.partition))
    }

    fn put_back(&mut self, partition: TopicPartition) {
        self.0.entry(partition.topic).or_default().insert(partition.partition);
    }

    fn len(&self) -> usize {
        self.0.values().map(SortedSet::len).sum()
    }
}

/// Returns each member's current partitions in the topics that it still subscribes to, and removes
/// those partitions from `unassigned`. If two members claim a partition, the first member keeps it.
fn retained(
    spec: &AssignmentSpec,
    unassigned: &mut UnassignedPartitions,
) -> Vec<Vec<TopicPartition>> {
    let mut owned = Vec::with_capacity(spec.members.len());
    for member in &spec.members {
        let subscribed = member
            .owned
            .iter()
            .copied()
            .filter(|owned| member.topics.binary_search(&owned.topic).is_ok());
        owned.push(subscribed.filter(|owned| unassigned.take(*owned)).collect());
    }
    owned
}

/// Balances members with identical subscriptions by moving partitions from members above the quota
/// to members below the quota.
fn assign_equally(
    mut owned: Vec<Vec<TopicPartition>>,
    mut unassigned: UnassignedPartitions,
) -> Vec<Vec<TopicPartition>> {
    let total = unassigned.len() + owned.iter().map(Vec::len).sum::<usize>();
    let Some(quota) = total.checked_div(owned.len()) else { return owned };
    let mut extras = total % owned.len();
    let mut has_extra = vec![false; owned.len()];
    for (member_partitions, has_extra) in owned.iter_mut().zip(&mut has_extra) {
        // To avoid moving partitions, assign the leftover partitions to members that already own
        // more than the quota.
        if member_partitions.len() > quota && extras > 0 {
            extras -= 1;
            *has_extra = true;
        }
        for revoked in member_partitions
            .drain((quota + usize::from(*has_extra)).min(member_partitions.len())..)
        {
            unassigned.put_back(revoked);
        }
    }
    let mut rest = unassigned.0.into_iter().flat_map(|(topic, unassigned)| {
        unassigned.into_iter().map(move |index| TopicPartition::new(topic, index))
    });
    for (member_partitions, has_extra) in owned.iter_mut().zip(has_extra) {
        let gets_extra = !has_extra && extras > 0;
        extras -= usize::from(gets_extra);
        let missing = quota + usize::from(has_extra || gets_extra) - member_partitions.len();
        member_partitions.extend(rest.by_ref().take(missing));
    }
    assert!(rest.next().is_none(), "every partition of a subscribed topic is assigned");
    owned
}
