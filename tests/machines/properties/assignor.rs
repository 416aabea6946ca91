//! Property tests for the coordinator's assignors. Every subscribed partition is assigned to exactly one subscriber. The `uniform`
//! assignor is optimally balanced, and moves the fewest partitions needed to reach that balance (verified by brute force for
//! small groups). The `range` assignor is balanced within each topic.

use std::collections::BTreeSet;

use proptest::prelude::{Strategy, any, prop, proptest};
use tribunal::coordinator::assignor::{AssignmentSpec, Assignor, MemberSpec};
use tribunal::event::MemberId;
use tribunal::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;

use tribunal_tests::cases;

/// A test group, defined by each topic's partition count, each member's subscriptions, and each partition's previous owner.
#[derive(Clone, Debug)]
struct Case {
    partitions: Vec<u32>,
    subscriptions: Vec<Vec<bool>>,
    had: Vec<Option<prop::sample::Index>>,
}

fn groups(members: usize, topics: usize, partitions: u32) -> impl Strategy<Value = Case> {
    let partitions = prop::collection::vec(1..=partitions, 1..=topics);
    let subscriptions = prop::collection::vec(prop::collection::vec(prop::bool::weighted(0.7), topics), 1..=members);
    let had = prop::collection::vec(prop::option::weighted(0.8, any::<prop::sample::Index>()), topics * 8);
    (partitions, subscriptions, had, any::<bool>()).prop_map(|(partitions, mut subscriptions, had, is_homogeneous)| {
        if is_homogeneous {
            subscriptions.iter_mut().for_each(|subscriptions| subscriptions.fill(true));
        }
        Case { partitions, subscriptions, had }
    })
}

fn spec(case: &Case) -> AssignmentSpec {
    let topics: SortedMap<TopicId, u32> = (1..).map(TopicId).zip(case.partitions.iter().copied()).collect();
    let mut members: Vec<MemberSpec> = (0..)
        .zip(&case.subscriptions)
        .map(|(index, subscriptions): (u32, _)| MemberSpec {
            member: MemberId::new(format!("c{index}")),
            topics: topics.keys().zip(subscriptions).filter(|(_, wanted)| **wanted).map(|(topic, _)| *topic).collect(),
            owned: Vec::new(),
        })
        .collect();
    let all = topics.iter().flat_map(|(topic, count)| (0..*count).map(|index| TopicPartition::new(*topic, PartitionIndex(index))));
    for (partition, had) in all.zip(&case.had) {
        if let Some(had) = had {
            let index = had.index(members.len());
            members[index].owned.push(partition);
        }
    }
    AssignmentSpec { members, topics }
}

/// Asserts that each subscribed partition is assigned to exactly one of its subscribers, and that each member's partitions are
/// sorted.
fn assert_valid(spec: &AssignmentSpec, plan: &[Vec<TopicPartition>]) {
    assert_eq!(plan.len(), spec.members.len());
    let mut given = BTreeSet::new();
    for (member, share) in spec.members.iter().zip(plan) {
        assert!(share.is_sorted());
        for partition in share {
            assert!(member.topics.contains(&partition.topic), "{partition} goes to one who wants it");
            assert!(given.insert(*partition), "{partition} goes to one only");
        }
    }
    assert_eq!(given.len(), wanted(spec).len(), "every wanted partition is read");
}

fn wanted(spec: &AssignmentSpec) -> Vec<TopicPartition> {
    let topics = spec.topics.iter().filter(|(topic, _)| spec.members.iter().any(|member| member.topics.contains(topic)));
    topics.flat_map(|(topic, count)| (0..*count).map(|index| TopicPartition::new(*topic, PartitionIndex(index)))).collect()
}

/// Returns the sum of the squared per-member partition counts, and the number of partitions taken from members that still subscribe
/// to them.
fn cost(spec: &AssignmentSpec, plan: &[Vec<TopicPartition>]) -> (usize, usize) {
    let squares = plan.iter().map(|share| share.len() * share.len()).sum();
    let moved = spec.members.iter().zip(plan).map(|(member, share)| {
        let wanted = member.owned.iter().filter(|owned| member.topics.contains(&owned.topic));
        wanted.filter(|owned| !share.contains(owned)).count()
    });
    (squares, moved.sum())
}

/// Returns the minimum cost over all possible assignments.
fn least(spec: &AssignmentSpec, left: &[TopicPartition], plan: &mut Vec<Vec<TopicPartition>>) -> (usize, usize) {
    let Some((next, rest)) = left.split_first() else { return cost(spec, plan) };
    let mut best = (usize::MAX, usize::MAX);
    for index in 0..plan.len() {
        if spec.members[index].topics.contains(&next.topic) {
            plan[index].push(*next);
            best = best.min(least(spec, rest, plan));
            plan[index].pop();
        }
    }
    best
}

proptest! {
    #![proptest_config(cases(400))]

    #[test]
    fn uniform_is_as_equal_as_can_be_and_moves_as_little(case in groups(4, 3, 3)) {
        let spec = spec(&case);
        let plan = Assignor::Uniform.assign(&spec);
        assert_valid(&spec, &plan);
        let partitions = wanted(&spec);
        if partitions.len() <= 6 {
            let mut none = vec![Vec::new(); spec.members.len()];
            assert_eq!(cost(&spec, &plan), least(&spec, &partitions, &mut none));
        }
    }

    #[test]
    fn larger_groups_are_valid_too_and_nothing_moves_twice(case in groups(12, 6, 8)) {
        let mut spec = spec(&case);
        for assignor in [Assignor::Uniform, Assignor::Range] {
            let plan = assignor.assign(&spec);
            assert_valid(&spec, &plan);
            let given = plan.clone();
            for (member, share) in spec.members.iter_mut().zip(plan) {
                member.owned = share;
            }
            assert_eq!(assignor.assign(&spec), given, "a plan that is made anew for the same group is the same");
        }
    }

    #[test]
    fn range_is_fair_in_every_topic(case in groups(6, 4, 8)) {
        let spec = spec(&case);
        let plan = Assignor::Range.assign(&spec);
        assert_valid(&spec, &plan);
        for topic in spec.topics.keys() {
            let readers = spec.members.iter().zip(&plan).filter(|(member, _)| member.topics.contains(topic));
            let loads = readers.map(|(_, share)| share.iter().filter(|partition| partition.topic == *topic).count());
            let loads: Vec<usize> = loads.collect();
            assert!(loads.iter().max().unwrap_or(&0) - loads.iter().min().unwrap_or(&0) <= 1);
        }
    }
}

#[test]
fn a_large_group_of_different_wishes_is_planned_for_within_its_bound() {
    let topics: SortedMap<TopicId, u32> = (1..=100).map(|number| (TopicId(number), 20)).collect();
    let members = (0..200_u32).map(|index| MemberSpec {
        member: MemberId::new(format!("c{index:03}")),
        topics: topics.keys().copied().filter(|topic| (topic.0 + index) % 7 < 3).collect(),
        owned: Vec::new(),
    });
    let spec = AssignmentSpec { members: members.collect(), topics };
    let plan = Assignor::Uniform.assign(&spec);
    assert_valid(&spec, &plan);
    assert!(plan.iter().all(|share| share.len() == 10), "2,000 partitions among 200 members");
}
