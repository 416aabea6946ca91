//! Resolves the members' name and pattern subscriptions against the cluster metadata, and computes
//! a hash of the resulting topics.
//!
//! Invariant: the hash changes when a subscribed topic is created, deleted, recreated or given more
//! partitions. A changed hash bumps the group epoch and triggers a new target assignment.
//!
//! Kafka differs: the simulator's hash does not include racks.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::member::MemberMetadata;
use super::state::ConsumerGroup;
use crate::coordinator::topics::TopicsView;
use tribunal_model::event::MemberId;
use tribunal_model::ids::TopicId;

/// A view of the cluster's topics, together with the topics that match each subscribed pattern.
pub(super) struct SubscribedTopics<'a> {
    topics: &'a TopicsView,
    by_pattern: SortedMap<&'a str, Vec<TopicId>>,
}

impl<'a> SubscribedTopics<'a> {
    /// Looks up the topics that matched each of the group's patterns at their last resolution and
    /// still exist.
    pub(super) fn new(group: &'a ConsumerGroup, topics: &'a TopicsView) -> Self {
        let mut by_pattern = SortedMap::new();
        for text in group.patterns.keys() {
            let matched = group.matches.as_ref().and_then(|matches| matches.names.get(text));
            let names = matched.into_iter().flat_map(|names| names.iter());
            let existing = names.filter_map(|name| Some(topics.topic(name)?.0));
            by_pattern.insert(text.as_str(), existing.collect());
        }
        Self { topics, by_pattern }
    }

    /// Returns the existing topics that a member subscribes to, sorted and without duplicates.
    pub(super) fn for_member(&self, metadata: &MemberMetadata) -> Vec<TopicId> {
        let by_name = metadata
            .topics
            .iter()
            .filter_map(|name| self.topics.topic(name))
            .map(|(topic, _)| topic);
        let matching = metadata.pattern.as_deref().and_then(|pattern| self.by_pattern.get(pattern));
        let subscribed: SortedSet<TopicId> =
            by_name.chain(matching.into_iter().flatten().copied()).collect();
        subscribed.into_iter().collect()
    }

    /// Returns the partition count of every topic that any of the given members subscribes to.
    pub(super) fn partitions<'b>(
        &self,
        members: impl Iterator<Item = &'b MemberMetadata>,
    ) -> SortedMap<TopicId, u32> {
        let mut partitions = SortedMap::new();
        let mut patterns = SortedSet::new();
        let mut previous = None;
        for metadata in members {
            // Most members have the same subscription.
            if previous.replace(&metadata.topics) != Some(&metadata.topics) {
                partitions
                    .extend(metadata.topics.iter().filter_map(|name| self.topics.topic(name)));
            }
            // Process each pattern only once, because the members often share the same pattern.
            patterns.extend(
                metadata
                    .pattern
                    .as_deref()
                    .and_then(|pattern| self.by_pattern.range(pattern..=pattern).next()),
            );
        }
        for topic in patterns.into_iter().flat_map(|(_, topics)| topics) {
            partitions.extend(self.topics.name(*topic).and_then(|name| self.topics.topic(name)));
        }
        partitions
    }
}

/// Returns a hash of the topic IDs and partition counts, or 0 if there are no topics.
pub(super) fn compute_metadata_hash(partitions: &SortedMap<TopicId, u32>) -> u64 {
    if partitions.is_empty() {
        return 0;
    }
    let bytes: Vec<u8> =
        // Hash the topics in ID order, so that every coordinator computes the same value.
        partitions.iter()
            .flat_map(|(topic, count)| [topic.0.to_be_bytes(), count.to_be_bytes()].concat())
            .collect();
    xxhash_rust::xxh64::xxh64(&bytes, 0)
}

/// Returns the group's members, excluding those in `removed`.
pub(super) fn members_without<'a>(
    group: &'a ConsumerGroup,
    removed: &SortedSet<MemberId>,
) -> SortedMap<&'a MemberId, &'a MemberMetadata> {
    group
        .members
        .iter()
        .filter(|(id, _)| !removed.contains(*id))
        .map(|(id, member)| (id, &*member.metadata))
        .collect()
}
