//! Property tests for the coordinator's assignors. Every subscribed partition is assigned to
//! exactly one subscriber. If the subscriptions are equal, the `uniform` assignor is optimally
//! balanced, and moves the fewest partitions needed to reach that balance (verified by brute force
//! for small groups). The `range` assignor is balanced within each topic.

use std::collections::BTreeSet;

use proptest::prelude::{Strategy, any, prop, proptest};
use tribunal::coordinator::assignor::{AssignmentSpec, Assignor, MemberSpec};
use tribunal::event::MemberId;
use tribunal::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;

use tribunal_tests::cases;

/// A test group, defined by each topic's partition count, each member's subscriptions, and each
/// partition's previous owner.
#[derive(Clone, Debug)]
struct Case {
    partitions: Vec<u32>,
    subscriptions: Vec<Vec<bool>>,
    previous_owners: Vec<Option<prop::sample::Index>>,
}

fn groups(members: usize, topics: usize, partitions: u32) -> impl Strategy<Value = Case> {
    let partitions = prop::collection::vec(1..=partitions, 1..=topics);
    let subscriptions = prop::collection::vec(
        prop::collection::vec(prop::bool::weighted(0.7), topics),
        1..=members,
    );
    let previous_owners = prop::collection::vec(
        prop::option::weighted(0.8, any::<prop::sample::Index>()),
        topics * 8,
    );
    (partitions, subscriptions, previous_owners, any::<bool>()).prop_map(
        |(partitions, mut subscriptions, previous_owners, is_homogeneous)| {
            if is_homogeneous {
                subscriptions.iter_mut().for_each(|subscriptions| subscriptions.fill(true));
            }
            Case { partitions, subscriptions, previous_owners }
        },
    )
}

fn spec(case: &Case) -> AssignmentSpec {
    let topics: SortedMap<TopicId, u32> =
        (1..).map(TopicId).zip(case.partitions.iter().copied()).collect();
    let mut members: Vec<MemberSpec> = (0..)
        .zip(&case.subscriptions)
        .map(|(index, subscriptions): (u32, _)| MemberSpec {
            member: MemberId::new(format!("c{index}")),
            topics: topics
                .keys()
                .zip(subscriptions)
                .filter(|(_, subscribed)| **subscribed)
                .map(|(topic, _)| *topic)
                .collect(),
            owned: Vec::new(),
        })
        .collect();
    let all = topics.iter().flat_map(|(topic, count)| {
        (0..*count).map(|index| TopicPartition::new(*topic, PartitionIndex(index)))
    });
    for (partition, previous_owner) in all.zip(&case.previous_owners) {
        if let Some(previous_owner) = previous_owner {
            let index = previous_owner.index(members.len());
            members[index].owned.push(partition);
        }
    }
    AssignmentSpec { members, topics }
}

/// Asserts that each subscribed partition is assigned to exactly one of its subscribers, and that
/// each member's partitions are sorted.
fn assert_valid(spec: &AssignmentSpec, assignment: &[Vec<TopicPartition>]) {
    assert_eq!(assignment.len(), spec.members.len());
    let mut all_assigned = BTreeSet::new();
    for (member, assigned) in spec.members.iter().zip(assignment) {
        assert!(assigned.is_sorted());
        for partition in assigned {
            assert!(
                member.topics.contains(&partition.topic),
                "{partition} is assigned to a subscriber"
            );
            assert!(all_assigned.insert(*partition), "{partition} is assigned to only one member");
        }
    }
    assert_eq!(
        all_assigned.len(),
        subscribed_partitions(spec).len(),
        "every subscribed partition is assigned"
    );
}

fn subscribed_partitions(spec: &AssignmentSpec) -> Vec<TopicPartition> {
    let topics = spec
        .topics
        .iter()
        .filter(|(topic, _)| spec.members.iter().any(|member| member.topics.contains(topic)));
    topics
        .flat_map(|(topic, count)| {
            (0..*count).map(|index| TopicPartition::new(*topic, PartitionIndex(index)))
        })
        .collect()
}

/// Returns the sum of the squared per-member partition counts, and the number of partitions taken
/// from members that still subscribe to them.
fn cost(spec: &AssignmentSpec, assignment: &[Vec<TopicPartition>]) -> (usize, usize) {
    let squares = assignment.iter().map(|assigned| assigned.len() * assigned.len()).sum();
    let moved = spec.members.iter().zip(assignment).map(|(member, assigned)| {
        let subscribed = member.owned.iter().filter(|owned| member.topics.contains(&owned.topic));
        subscribed.filter(|owned| !assigned.contains(owned)).count()
    });
    (squares, moved.sum())
}

/// Returns the minimum cost over all possible assignments.
fn min_cost(
    spec: &AssignmentSpec,
    left: &[TopicPartition],
    assignment: &mut Vec<Vec<TopicPartition>>,
) -> (usize, usize) {
    let Some((next, rest)) = left.split_first() else { return cost(spec, assignment) };
    let mut best = (usize::MAX, usize::MAX);
    for index in 0..assignment.len() {
        if spec.members[index].topics.contains(&next.topic) {
            assignment[index].push(*next);
            best = best.min(min_cost(spec, rest, assignment));
            assignment[index].pop();
        }
    }
    best
}

proptest! {
    #![proptest_config(cases(400))]

    #[test]
    fn uniform_minimizes_imbalance_and_movement(case in groups(4, 3, 3)) {
        let spec = spec(&case);
        let assignment = Assignor::Uniform.assign(&spec);
        assert_valid(&spec, &assignment);
        let partitions = subscribed_partitions(&spec);
        let is_homogeneous = spec.members.iter().all(|member| member.topics == spec.members[0].topics);
        if is_homogeneous && partitions.len() <= 6 {
            let mut none = vec![Vec::new(); spec.members.len()];
            assert_eq!(cost(&spec, &assignment), min_cost(&spec, &partitions, &mut none));
        }
    }

    #[test]
    fn large_assignments_are_valid_and_stable(case in groups(12, 6, 8)) {
        let mut spec = spec(&case);
        for assignor in [Assignor::Uniform, Assignor::Range] {
            let assignment = assignor.assign(&spec);
            assert_valid(&spec, &assignment);
            let all_assigned = assignment.clone();
            for (member, assigned) in spec.members.iter_mut().zip(assignment) {
                member.owned = assigned;
            }
            assert_eq!(
                assignor.assign(&spec),
                all_assigned,
                "reassigning an unchanged group changes nothing"
            );
        }
    }

    #[test]
    fn range_balances_every_topic(case in groups(6, 4, 8)) {
        let spec = spec(&case);
        let assignment = Assignor::Range.assign(&spec);
        assert_valid(&spec, &assignment);
        for topic in spec.topics.keys() {
            let readers = spec.members.iter()
                .zip(&assignment)
                .filter(|(member, _)| member.topics.contains(topic));
            let loads = readers.map(
                |(_, assigned)| assigned.iter()
                    .filter(|partition| partition.topic == *topic)
                    .count()
            );
            let loads: Vec<usize> = loads.collect();
            assert!(loads.iter().max().unwrap_or(&0) - loads.iter().min().unwrap_or(&0) <= 1);
        }
    }
}

#[test]
fn assigns_large_heterogeneous_group_within_bound() {
    let topics: SortedMap<TopicId, u32> = (1..=100).map(|number| (TopicId(number), 20)).collect();
    let members = (0..200_u32).map(|index| MemberSpec {
        member: MemberId::new(format!("c{index:03}")),
        topics: topics.keys().copied().filter(|topic| (topic.0 + index) % 7 < 3).collect(),
        owned: Vec::new(),
    });
    let spec = AssignmentSpec { members: members.collect(), topics };
    let assignment = Assignor::Uniform.assign(&spec);
    assert_valid(&spec, &assignment);
    // Kafka's assignor balances one topic at a time, so it can miss the even split of 10 each.
    let sizes: BTreeSet<usize> = assignment.iter().map(Vec::len).collect();
    assert_eq!(sizes, BTreeSet::from([9, 10, 11]));
}
