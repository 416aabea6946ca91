//! Secondary indexes over the partitions in an image.
//!
//! The indexes let the controller handle a broker state change by visiting only the affected partitions instead of scanning the
//! whole cluster.
//!
//! Invariant: the indexes depend only on the partitions, so rebuilding them gives the same result. The property tests verify this
//! invariant by comparing images.

use tribunal_model::sorted::{SortedMap, SortedSet};

use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, TopicPartition};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Index {
    /// For each broker, the partitions whose ISR or ELR (KIP-966) includes that broker.
    members: SortedMap<BrokerId, SortedSet<TopicPartition>>,
    /// The number of partitions that each broker leads.
    leads: SortedMap<BrokerId, usize>,
    leaderless: SortedSet<TopicPartition>,
    /// The partitions that are not led by their preferred leader.
    displaced: SortedSet<TopicPartition>,
    with_elr: SortedSet<TopicPartition>,
}

impl Index {
    /// Updates the indexes after a partition change. `before` is `None` for a new partition, and `now` is `None` for a deleted
    /// partition.
    pub(super) fn update(&mut self, partition: TopicPartition, before: Option<&PartitionFacts>, now: Option<&PartitionFacts>) {
        let members = |facts: Option<&PartitionFacts>| facts.map_or_else(Default::default, |facts| facts.isr.union(facts.elr));
        let (old, new) = (members(before), members(now));
        if old != new {
            for removed in old.iter().filter(|broker| !new.contains(*broker)) {
                self.members.entry(removed).or_default().remove(&partition);
            }
            for added in new.iter().filter(|broker| !old.contains(*broker)) {
                self.members.entry(added).or_default().insert(partition);
            }
            self.members.retain(|_, partitions| !partitions.is_empty());
        }
        recount(&mut self.leads, before.and_then(|facts| facts.leader), now.and_then(|facts| facts.leader));
        keep(&mut self.leaderless, partition, now.is_some_and(|facts| facts.leader.is_none()));
        keep(&mut self.displaced, partition, now.is_some_and(|facts| facts.leader != preferred(facts)));
        keep(&mut self.with_elr, partition, now.is_some_and(|facts| !facts.elr.is_empty()));
    }

    pub(super) fn members(&self, broker: BrokerId) -> impl Iterator<Item = TopicPartition> {
        self.members.get(&broker).into_iter().flatten().copied()
    }

    pub(super) fn leads_anything(&self, broker: BrokerId) -> bool {
        self.leads.contains_key(&broker)
    }

    pub(super) fn leaderless(&self) -> impl Iterator<Item = TopicPartition> {
        self.leaderless.iter().copied()
    }

    pub(super) fn displaced(&self) -> impl Iterator<Item = TopicPartition> {
        self.displaced.iter().copied()
    }

    pub(super) fn with_elr(&self) -> impl Iterator<Item = TopicPartition> {
        self.with_elr.iter().copied()
    }
}

fn preferred(facts: &PartitionFacts) -> Option<BrokerId> {
    facts.replicas.first().copied()
}

fn recount(counts: &mut SortedMap<BrokerId, usize>, before: Option<BrokerId>, now: Option<BrokerId>) {
    if before == now {
        return;
    }
    if let Some(broker) = now {
        *counts.entry(broker).or_insert(0) += 1;
    }
    if let Some(broker) = before {
        let count = counts.get_mut(&broker).expect("every partition leader has a count in the index");
        *count -= 1;
        if *count == 0 {
            counts.remove(&broker);
        }
    }
}

fn keep(set: &mut SortedSet<TopicPartition>, partition: TopicPartition, belongs: bool) {
    if belongs {
        set.insert(partition);
    } else {
        set.remove(&partition);
    }
}
