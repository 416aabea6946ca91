//! The server-side assignors (KIP-848), which compute the target assignment of a group of the consumer protocol.
//!
//! Invariant: every partition of a subscribed topic is assigned to exactly one of the topic's subscribers. Assignors are pure: the
//! same members, topics and former assignment give the same assignment.
//!
//! Called by: `coordinator/group/consumer`. Source: KIP-848; Kafka's `UniformAssignor` and `RangeAssignor`.
//!
//! Not modelled: racks; custom assignors (a class name in `group.consumer.assignors`).
//!
//! Tests: a situation in `tests/machines/golden/consumer_group/range_and_uniform.script`; laws in
//! `tests/machines/properties/assignor.rs`.

mod balance;
mod range;
mod uniform;

use tribunal_model::sorted::SortedMap;

use tribunal_model::config::Names;
use tribunal_model::event::MemberId;
use tribunal_model::ids::{TopicId, TopicPartition};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Balances the partitions of all topics together, and moves as few as possible.
    Uniform,
    /// Balances each topic by itself, so that a member gets the same partition numbers of each topic (co-partitioning).
    Range,
}

impl Assignor {
    /// The assignor of this name, as `group.consumer.assignors` and `group.remote.assignor` spell it.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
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

    /// The assignor that most members prefer. Ties, and groups without preferences, go to the first in `configured`.
    #[must_use]
    pub fn most_preferred<'a>(configured: &Names, preferred: impl Iterator<Item = Option<&'a str>>) -> Self {
        let mut votes: SortedMap<&str, usize> = SortedMap::new();
        for name in preferred.flatten() {
            *votes.entry(name).or_default() += 1;
        }
        // `max_by_key` returns the last of equal ones: in reverse order that is the first configured.
        let known = configured.0.iter().rev().filter_map(|name| Self::named(name));
        known.max_by_key(|assignor| votes.get(assignor.name()).copied()).unwrap_or(Self::Uniform)
    }

    /// Computes the assignment: the partitions of each member, in order, in the order of `spec.members`.
    #[must_use]
    pub fn assign(self, spec: &AssignmentSpec) -> Vec<Vec<TopicPartition>> {
        match self {
            Self::Uniform => uniform::assign(spec),
            Self::Range => range::assign(spec),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct AssignmentSpec {
    /// The members in the order of their ids.
    pub members: Vec<MemberSpec>,
    /// The number of partitions of each topic. A topic that is missing is not assigned.
    pub topics: SortedMap<TopicId, u32>,
}

/// A member, as the input of an assignor.
#[derive(Clone, Debug, Default)]
pub struct MemberSpec {
    pub member: MemberId,
    /// The topics it subscribes to, in order, each once.
    pub topics: Vec<TopicId>,
    /// Its partitions in the former assignment, in order.
    pub owned: Vec<TopicPartition>,
}

impl AssignmentSpec {
    /// Whether all members subscribe to the same topics.
    fn is_homogeneous(&self) -> bool {
        self.members.windows(2).all(|pair| match pair {
            [left, right] => left.topics == right.topics,
            _ => true,
        })
    }

    /// The existing topics with subscribers: the number of partitions, and the subscribers as indices into `members`.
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
