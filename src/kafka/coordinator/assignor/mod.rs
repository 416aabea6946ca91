//! The server-side assignors of the consumer group protocol (KIP-848).
//!
//! When the group epoch increases, the coordinator runs an assignor to compute the group's new
//! target assignment. The assignor receives each member's subscription and previous assignment,
//! along with the partition count of each topic. Members can request an assignor with
//! `group.remote.assignor`, and the coordinator uses the assignor with the most votes.
//!
//! Invariant: every partition of a subscribed topic is assigned to exactly one of the topic's
//! subscribers. Assignors are pure functions, so the same members, topics and previous assignment
//! always produce the same result.
//!
//! Source: Kafka's `UniformAssignor` and `RangeAssignor`; KIP-848.
//!
//! This module does not model rack-aware assignment or custom assignors (class names in
//! `group.consumer.assignors`).
//!
//! Tests: the golden script `tests/machines/golden/consumer_group/range_and_uniform.script`;
//! property tests in `tests/machines/properties/assignor.rs`.

pub(super) mod heterogeneous;
mod range;
pub(super) mod simple;
mod uniform;

use tribunal_model::sorted::{SortedMap, StableSort};

use tribunal_model::config::Names;
use tribunal_model::event::MemberId;
use tribunal_model::ids::{PartitionIndex, TopicId, TopicPartition};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Balances the partitions of all topics together while moving as few partitions as possible.
    Uniform,
    /// Balances each topic separately, so that a member receives the same partition numbers from
    /// every topic (co-partitioning).
    Range,
}

impl Assignor {
    /// Returns the assignor with the given name, as used in `group.consumer.assignors` and
    /// `group.remote.assignor`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "uniform" => Some(Self::Uniform),
            "range" => Some(Self::Range),
            _ => None,
        }
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// Returns the assignor that the most members prefer. If there is a tie or no member has a
    /// preference, the candidate listed earliest in `configured` wins.
    #[must_use]
    pub fn most_preferred<'a>(
        configured: &Names,
        preferred: impl Iterator<Item = Option<&'a str>>,
    ) -> Self {
        let mut votes: SortedMap<&str, usize> = SortedMap::new();
        for name in preferred.flatten() {
            *votes.entry(name).or_default() += 1;
        }
        // `max_by_key` returns the last of several equal elements, so iterate in reverse to prefer
        // the first configured assignor.
        let supported = configured.0.iter().rev().filter_map(|name| Self::from_name(name));
        supported
            .max_by_key(|assignor| votes.get(assignor.name()).copied())
            .unwrap_or(Self::Uniform)
    }

    /// Computes a sorted list of partitions for each member, in the order of `spec.members`.
    #[must_use]
    pub fn assign(self, spec: &AssignmentSpec) -> Vec<Vec<TopicPartition>> {
        match self {
            Self::Uniform if spec.is_homogeneous() => uniform::assign(spec),
            Self::Uniform => heterogeneous::assign(spec),
            Self::Range => range::assign(spec),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct AssignmentSpec {
    /// The group's members, sorted by member ID.
    pub members: Vec<MemberSpec>,
    /// The partition count of each topic. Topics that are not in this map are not assigned.
    pub topics: SortedMap<TopicId, u32>,
}

/// An assignor's view of a group member.
#[derive(Clone, Debug, Default)]
pub struct MemberSpec {
    pub member: MemberId,
    /// The member's subscribed topics, sorted and without duplicates.
    pub topics: Vec<TopicId>,
    /// The member's partitions in the previous assignment, in sorted order.
    pub owned: Vec<TopicPartition>,
}

impl AssignmentSpec {
    /// Verifies that `assignment` gives each subscribed partition to exactly one subscriber.
    pub(super) fn assert_satisfied_by(&self, assignment: &[Vec<TopicPartition>]) {
        assert!(assignment.len() == self.members.len(), "every member must have a target");
        let mut assigned = Vec::new();
        for (member, target) in self.members.iter().zip(assignment) {
            assert!(target.is_sorted(), "a target must be sorted");
            assert!(
                target
                    .iter()
                    .all(|partition| member.topics.binary_search(&partition.topic).is_ok()),
                "a member must be subscribed to the topics in its target"
            );
            assigned.extend_from_slice(target);
        }
        assigned.stable_sort();
        let subscribed = self.subscribed_topics().into_iter().flat_map(|(topic, (count, _))| {
            (0..count).map(move |index| TopicPartition::new(topic, PartitionIndex(index)))
        });
        assert!(subscribed.eq(assigned), "each subscribed partition must be in exactly one target");
    }

    /// Returns whether all members subscribe to the same topics.
    pub(super) fn is_homogeneous(&self) -> bool {
        self.members.windows(2).all(|pair| match pair {
            [left, right] => left.topics == right.topics,
            _ => true,
        })
    }

    /// Maps each existing subscribed topic to its partition count and its subscribers, given as
    /// indices into `members`.
    fn subscribed_topics(&self) -> SortedMap<TopicId, (u32, Vec<usize>)> {
        let mut subscribed: SortedMap<TopicId, (u32, Vec<usize>)> = SortedMap::new();
        for (index, member) in self.members.iter().enumerate() {
            for topic in &member.topics {
                if let Some(count) = self.topics.get(topic) {
                    subscribed.entry(*topic).or_insert_with(|| (*count, Vec::new())).1.push(index);
                }
            }
        }
        subscribed
    }
}
