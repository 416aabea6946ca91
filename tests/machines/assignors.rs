//! Compares the classic group assignors with 300 assignments from Kafka's own client
//! (tests/data/kafka-vectors).
//!
//! The range and round-robin assignors must match exactly. The sticky assignors must be at least as
//! balanced and must not move more partitions. For cooperative-sticky, Kafka's file holds the first
//! round's assignment, in which a partition that changes owner is unassigned.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use proptest::prelude::*;
use serde_json::Value;
use tribunal::client::assignor::{Assignment, AssignorMember, assign};
use tribunal::config::Strategy as Assignor;
use tribunal::ids::PartitionIndex;
use tribunal::protocol::{NamedPartition, Subscription};

const VECTORS: &str = include_str!("../data/kafka-vectors/assignors.jsonl");

struct Vector {
    topics: BTreeMap<String, u32>,
    members: Vec<AssignorMember>,
    kafka: Assignment,
}

fn field<'a>(line: &'a Value, name: &str) -> &'a Value {
    line.get(name).expect("the vector has the field")
}

fn text(value: &Value) -> String {
    value.as_str().expect("the value is a JSON string").to_owned()
}

fn number(value: &Value) -> u32 {
    u32::try_from(value.as_u64().expect("the value is an unsigned integer"))
        .expect("the number fits in a u32")
}

fn partitions(value: &Value) -> Vec<NamedPartition> {
    let parse_partition = |pair: &Value| NamedPartition {
        topic: text(pair.get(0).expect("the pair has a topic")),
        partition: PartitionIndex(number(pair.get(1).expect("the pair has a partition"))),
    };
    value.as_array().expect("the partitions are a JSON array").iter().map(parse_partition).collect()
}

fn vectors(assignor: &str) -> Vec<Vector> {
    let lines = VECTORS
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("each line is valid JSON"));
    lines
        .filter(|line| text(field(line, "assignor")) == assignor)
        .map(|line| vector(&line))
        .collect()
}

fn vector(line: &Value) -> Vector {
    let entries =
        |name: &str| field(line, name).as_object().expect("the field is a JSON object").iter();
    let member = |(id, member_json): (&String, &Value)| AssignorMember {
        member: Arc::new(id.clone()),
        instance: field(member_json, "instance").as_str().map(|name| Arc::new(name.to_owned())),
        subscription: Subscription {
            topics: field(member_json, "topics")
                .as_array()
                .expect("`topics` is a JSON array")
                .iter()
                .map(text)
                .collect(),
            owned: partitions(field(member_json, "owned")),
            generation: 1,
            ..Subscription::default()
        },
    };
    Vector {
        topics: entries("topics").map(|(name, count)| (name.clone(), number(count))).collect(),
        members: entries("members").map(member).collect(),
        kafka: entries("assignment")
            .map(|(id, assigned)| (Arc::new(id.clone()), partitions(assigned)))
            .collect(),
    }
}

impl Vector {
    fn assign(&self, strategy: Assignor) -> Assignment {
        assign(strategy, &self.members, &self.topics)
    }

    fn subscribes_to(&self, member: &str, topic: &String) -> bool {
        self.members.iter().any(|candidate| {
            *candidate.member == member && candidate.subscription.topics.contains(topic)
        })
    }

    fn has_subscriber(&self, topic: &String) -> bool {
        self.members.iter().any(|member| member.subscription.topics.contains(topic))
    }

    /// Returns whether Kafka's client assigned topics that no member subscribes to, in which case
    /// its per-member quotas are not comparable.
    fn assigns_unsubscribed(&self) -> bool {
        self.kafka.values().flatten().any(|partition| !self.has_subscriber(&partition.topic))
    }

    fn subscribed_partitions(&self) -> BTreeSet<NamedPartition> {
        let topic_partitions = |(topic, count): (&String, &u32)| {
            let topic = topic.clone();
            (0..*count).map(move |index| NamedPartition {
                topic: topic.clone(),
                partition: PartitionIndex(index),
            })
        };
        self.topics
            .iter()
            .filter(|(topic, _)| self.has_subscriber(topic))
            .flat_map(topic_partitions)
            .collect()
    }

    fn assert_complete(&self, assignment: &Assignment) {
        assert_eq!(assignment.len(), self.members.len(), "every member is in the assignment");
        let all_assigned: Vec<&NamedPartition> = assignment.values().flatten().collect();
        assert_eq!(
            all_assigned.len(),
            self.subscribed_partitions().len(),
            "no partition is assigned twice: {assignment:?}"
        );
        assert_eq!(
            all_assigned.into_iter().cloned().collect::<BTreeSet<_>>(),
            self.subscribed_partitions()
        );
        for (member, assigned) in assignment {
            assert!(
                assigned.iter().all(|partition| self.subscribes_to(member, &partition.topic)),
                "{member} must subscribe to all of {assigned:?}"
            );
        }
    }

    /// Counts the partitions that are taken away from members that still subscribe to them.
    fn moved_count(&self, assignment: &Assignment) -> usize {
        let revoked = |member: &AssignorMember| {
            let kept = assignment.get(&member.member).expect("every member is in the assignment");
            let owned = member.subscription.owned.iter();
            owned
                .filter(|owned| {
                    member.subscription.topics.contains(&owned.topic) && !kept.contains(owned)
                })
                .count()
        };
        self.members.iter().map(revoked).sum()
    }

    /// Asserts that no partition can move to a subscriber with two fewer partitions.
    fn assert_balanced(&self, assignment: &Assignment) {
        for (donor, assigned) in assignment {
            for (recipient, other) in assignment {
                let can_move =
                    assigned.iter().any(|movable| self.subscribes_to(recipient, &movable.topic));
                assert!(
                    !can_move || assigned.len() <= other.len() + 1,
                    "{donor} could move a partition to {recipient}: {assignment:?}"
                );
            }
        }
    }

    /// Returns the lowest imbalance that Kafka's assignment can reach once all remaining partitions
    /// are assigned. The imbalance is the sum of the squares of the members' partition counts.
    fn min_imbalance(&self) -> usize {
        let all_assigned: BTreeSet<NamedPartition> =
            self.kafka.values().flatten().cloned().collect();
        let withheld: Vec<NamedPartition> =
            self.subscribed_partitions().difference(&all_assigned).cloned().collect();
        self.min_imbalance_with(
            &mut self.kafka.iter().map(|(id, assigned)| (id.as_str(), assigned.len())).collect(),
            &withheld,
        )
    }

    fn min_imbalance_with<'a>(
        &'a self,
        sizes: &mut BTreeMap<&'a str, usize>,
        withheld: &[NamedPartition],
    ) -> usize {
        let Some((first, rest)) = withheld.split_first() else {
            return sizes.values().map(|size| size * size).sum();
        };
        let recipients = self.kafka.keys().filter(|id| self.subscribes_to(id, &first.topic));
        let outcomes = recipients.map(|id| {
            *sizes.get_mut(id.as_str()).expect("the member is in the assignment") += 1;
            let outcome = self.min_imbalance_with(sizes, rest);
            *sizes.get_mut(id.as_str()).expect("the member is in the assignment") -= 1;
            outcome
        });
        outcomes.min().expect("some member subscribes to the topic")
    }
}

fn imbalance(assignment: &Assignment) -> usize {
    assignment.values().map(|assigned| assigned.len() * assigned.len()).sum()
}

fn sorted(assignment: &Assignment) -> Assignment {
    let mut assignment = assignment.clone();
    assignment.values_mut().for_each(|assigned| assigned.sort_unstable());
    assignment
}

fn assert_matches_kafka(strategy: Assignor, count: usize) {
    let vectors = vectors(strategy.word());
    assert_eq!(vectors.len(), count, "every test vector was read");
    for vector in vectors {
        let assignment = vector.assign(strategy);
        vector.assert_complete(&assignment);
        assert_eq!(sorted(&assignment), sorted(&vector.kafka));
    }
}

/// Returns how many test vectors match Kafka's assignment exactly, and how many cannot be compared.
fn compare_sticky(strategy: Assignor, count: usize) -> (usize, usize) {
    let vectors = vectors(strategy.word());
    assert_eq!(vectors.len(), count, "every test vector was read");
    let (mut same, mut incomparable) = (0, 0);
    for vector in vectors {
        let assignment = vector.assign(Assignor::Sticky);
        vector.assert_complete(&assignment);
        vector.assert_balanced(&assignment);
        if vector.assigns_unsubscribed() {
            incomparable += 1;
            continue;
        }
        let (ours, theirs) = (imbalance(&assignment), vector.min_imbalance());
        assert!(
            ours <= theirs,
            "Kafka's assignment is more balanced: {assignment:?} vs. {:?}",
            vector.kafka
        );
        let (moved, moved_by_kafka) =
            (vector.moved_count(&assignment), vector.moved_count(&vector.kafka));
        assert!(
            moved <= moved_by_kafka || ours < theirs,
            "Kafka moves {moved_by_kafka} partitions, not {moved}: {assignment:?}, {:?}",
            vector.kafka
        );
        same += usize::from(sorted(&vector.assign(strategy)) == sorted(&vector.kafka));
    }
    (same, incomparable)
}

#[test]
fn range_matches_kafka() {
    assert_matches_kafka(Assignor::Range, 75);
}

#[test]
fn round_robin_matches_kafka() {
    assert_matches_kafka(Assignor::RoundRobin, 75);
}

#[test]
fn sticky_matches_kafka_balance_and_movement() {
    assert_eq!(
        compare_sticky(Assignor::Sticky, 75),
        (67, 8),
        "all are Kafka's, except that eight include unsubscribed topics"
    );
}

#[test]
fn cooperative_sticky_matches_kafka_balance_and_movement() {
    assert_eq!(
        compare_sticky(Assignor::CooperativeSticky, 75),
        (73, 2),
        "all are Kafka's, except that two include unsubscribed topics"
    );
}

fn new_member(id: &str, topics: &[&str], owned: &[(&str, u32)], generation: i32) -> AssignorMember {
    let named = |(topic, index): &(&str, u32)| NamedPartition {
        topic: (*topic).to_owned(),
        partition: PartitionIndex(*index),
    };
    let subscription = Subscription {
        topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
        owned: owned.iter().map(named).collect(),
        generation,
        ..Subscription::default()
    };
    AssignorMember { member: Arc::new(id.to_owned()), instance: None, subscription }
}

fn format_assignment(assignment: &Assignment) -> Vec<String> {
    let names = |assigned: &Vec<NamedPartition>| {
        assigned.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    };
    assignment.iter().map(|(member, assigned)| format!("{member}: {}", names(assigned))).collect()
}

fn assign_and_format(
    strategy: Assignor,
    members: &[AssignorMember],
    topics: &[(&str, u32)],
) -> Vec<String> {
    format_assignment(&assign(
        strategy,
        members,
        &topics.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect(),
    ))
}

#[test]
fn contested_partition_stays_with_newest_generation_or_has_no_owner_if_tied() {
    let members = [
        new_member("a", &["t"], &[("t", 0), ("t", 1)], 4),
        new_member("b", &["t"], &[("t", 0), ("t", 2)], 5),
        new_member("c", &["t"], &[("t", 2), ("t", 3)], 5),
    ];
    // Member `a` keeps partition 1, `b` keeps partition 0, and `c` keeps partition 3. Partition 2
    // has no owner and goes to the first member.
    assert_eq!(
        assign_and_format(Assignor::Sticky, &members, &[("t", 4)]),
        ["a: t-1 t-2", "b: t-0", "c: t-3"]
    );
    // Both members that claim partition 2 must revoke it first.
    assert_eq!(
        assign_and_format(Assignor::CooperativeSticky, &members, &[("t", 4)]),
        ["a: t-1", "b: t-0", "c: t-3"]
    );
}

#[test]
fn moved_partition_is_withheld_until_revoked() {
    let first = [
        new_member("a", &["t"], &[("t", 0), ("t", 1), ("t", 2), ("t", 3)], 1),
        new_member("b", &["t"], &[], -1),
    ];
    assert_eq!(
        assign_and_format(Assignor::CooperativeSticky, &first, &[("t", 4)]),
        ["a: t-0 t-1", "b: "]
    );
    let second =
        [new_member("a", &["t"], &[("t", 0), ("t", 1)], 2), new_member("b", &["t"], &[], 2)];
    assert_eq!(
        assign_and_format(Assignor::CooperativeSticky, &second, &[("t", 4)]),
        ["a: t-0 t-1", "b: t-2 t-3"]
    );
}

#[test]
fn sticky_assignor_balances_through_a_third_member() {
    // Member `a` has three partitions and `c` has none, but `c` only subscribes to the topic that
    // `b` consumes. Member `b` passes one partition to `c`. Only then does `b` have two fewer
    // partitions than `a`, so each step is a single move.
    let members = [
        new_member("a", &["t"], &[("t", 0), ("t", 1), ("t", 2)], 1),
        new_member("b", &["t", "u"], &[("u", 0), ("u", 1)], 1),
        new_member("c", &["u"], &[], 1),
    ];
    let assignment = assign_and_format(Assignor::Sticky, &members, &[("t", 3), ("u", 2)]);
    let sizes: Vec<usize> = assignment
        .iter()
        .map(|line| line.split(' ').filter(|word| word.contains('-')).count())
        .collect();
    assert_eq!(sizes, [2, 2, 1], "{assignment:?}");
}

/// Finds the optimal assignment by brute force. Returns the lowest possible imbalance (the sum of
/// the squares of the members' partition counts) and the fewest partition moves needed to reach it.
fn optimal_cost(
    vector: &Vector,
    left: &[NamedPartition],
    assignment: &mut Assignment,
) -> (usize, usize) {
    let Some((first, rest)) = left.split_first() else {
        return (imbalance(assignment), vector.moved_count(assignment));
    };
    let recipients =
        vector.members.iter().filter(|member| member.subscription.topics.contains(&first.topic));
    let outcomes = recipients.map(|member| {
        assignment.entry(member.member.clone()).or_default().push(first.clone());
        let outcome = optimal_cost(vector, rest, assignment);
        assignment.entry(member.member.clone()).or_default().pop();
        outcome
    });
    outcomes.min().expect("some member subscribes to the topic")
}

/// Builds a group from generated subscriptions (one bit per topic), partition counts, and previous
/// partition owners.
fn build_group(
    subscriptions: &[u32],
    counts: &[u32],
    owners: Vec<usize>,
) -> (BTreeMap<String, u32>, Vec<AssignorMember>) {
    let names = ["t", "u", "v"];
    let topics: BTreeMap<String, u32> =
        names.iter().zip(counts).map(|(name, count)| ((*name).to_owned(), *count)).collect();
    let all_partitions = names
        .iter()
        .zip(counts)
        .flat_map(|(name, count)| (0..*count).map(move |index| (*name, index)));
    let owned: Vec<((&str, u32), usize)> = all_partitions.zip(owners).collect();
    let member = |(index, subscription): (usize, &u32)| {
        let subscribed: Vec<&str> = names
            .iter()
            .zip(0..)
            .filter(|(_, bit)| subscription >> bit & 1 == 1)
            .map(|(name, _)| *name)
            .collect();
        let member_owned: Vec<(&str, u32)> =
            owned.iter().filter(|(_, owner)| *owner == index).map(|(named, _)| *named).collect();
        new_member(&format!("m{index:02}"), &subscribed, &member_owned, 1)
    };
    (topics, subscriptions.iter().enumerate().map(member).collect())
}

proptest! {
    #![proptest_config(tribunal_tests::cases(128))]

    #[test]
    fn sticky_assignment_of_equal_subscriptions_is_optimal(
        subscription in 1_u32..8,
        size in 1_usize..4,
        counts in proptest::collection::vec(0_u32..4, 3),
        owners in proptest::collection::vec(0_usize..5, 12),
    ) {
        let (topics, members) = build_group(&vec![subscription; size], &counts, owners);
        let nothing: Assignment = members.iter()
            .map(|member| (member.member.clone(), Vec::new()))
            .collect();
        let vector = Vector { topics, members, kafka: Assignment::new() };
        let assignment = vector.assign(Assignor::Sticky);
        vector.assert_complete(&assignment);
        let subscribed: Vec<NamedPartition> = vector.subscribed_partitions().into_iter().collect();
        prop_assert_eq!(
            (imbalance(&assignment), vector.moved_count(&assignment)),
            optimal_cost(&vector, &subscribed, &mut nothing.clone())
        );
    }
}

proptest! {
    #![proptest_config(tribunal_tests::cases(128))]

    #[test]
    fn each_subscribed_partition_has_one_owner(
        subscriptions in proptest::collection::vec(1_u32..8, 1..12),
        counts in proptest::collection::vec(0_u32..9, 3),
        owners in proptest::collection::vec(0_usize..14, 24),
    ) {
        let (topics, members) = build_group(&subscriptions, &counts, owners);
        let vector = Vector { topics, members, kafka: Assignment::new() };
        for strategy in [Assignor::Range, Assignor::RoundRobin, Assignor::Sticky] {
            vector.assert_complete(&vector.assign(strategy));
        }
        // With cooperative-sticky, a partition that changes owner is unassigned for one rebalance.
        // Once the old owner has revoked the partition, the next rebalance assigns every partition.
        let first = vector.assign(Assignor::CooperativeSticky);
        let mut given: Vec<&NamedPartition> = first.values().flatten().collect();
        let all = given.len();
        given.sort_unstable();
        given.dedup();
        prop_assert_eq!(given.len(), all, "no partition has two owners");
        let mut next = vector;
        for member in &mut next.members {
            member.subscription.owned = first.get(&member.member).cloned().unwrap_or_default();
            member.subscription.generation = 2;
        }
        next.assert_complete(&next.assign(Assignor::CooperativeSticky));
    }
}
