//! Resolves the members' name and pattern subscriptions against the cluster metadata, and computes
//! a hash of the resulting topics.
//!
//! Invariant: the hash changes when a subscribed topic is created, deleted, recreated or given more
//! partitions. A changed hash bumps the group epoch and triggers a new target assignment.
//!
//! Kafka differs: the simulator's hash does not include racks.

use std::sync::Arc;

use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

use super::member::MemberMetadata;
use super::patterns::{Matches, RESOLUTION_INTERVAL};
use super::state::ConsumerGroup;
use crate::coordinator::topics::TopicsView;
use tribunal_model::event::MemberId;
use tribunal_model::ids::TopicId;
use tribunal_model::pattern::Pattern;

/// The topics that existed when a group's patterns were last resolved, in runs without
/// `Rule::ResolvePatternsAfterHeartbeat`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PatternResolution {
    at: Instant,
    names: Arc<SortedSet<String>>,
    /// The version of the topics in which no name was missing from `names`.
    version: u64,
}

impl ConsumerGroup {
    /// Lets the patterns match the topics that are new since the last resolution, if that
    /// resolution is old enough. A coordinator calls this method for each heartbeat.
    pub(in crate::coordinator) fn resolve_patterns(&mut self, topics: &TopicsView, now: Instant) {
        if self.patterns.is_empty() {
            self.resolution = None;
            return;
        }
        if let Some(last) = &mut self.resolution {
            if last.version == topics.version() || now.since(last.at) <= RESOLUTION_INTERVAL {
                return;
            }
            last.version = topics.version();
            if topics.all().all(|(name, ..)| last.names.contains(&name.to_owned())) {
                return;
            }
        }
        let names = Arc::new(topics.all().map(|(name, ..)| name.to_owned()).collect());
        self.resolution = Some(PatternResolution { at: now, names, version: topics.version() });
        self.metadata_version = None;
    }
}

/// A view of the cluster's topics, together with the topics that match each subscribed pattern.
pub(super) struct SubscribedTopics<'a> {
    topics: &'a TopicsView,
    resolution: Option<&'a PatternResolution>,
    matches: Option<&'a Matches>,
    by_pattern: SortedMap<&'a str, Vec<TopicId>>,
}

impl<'a> SubscribedTopics<'a> {
    /// Resolves all of the group's patterns against the given topics.
    pub(super) fn new(group: &'a ConsumerGroup, topics: &'a TopicsView) -> Self {
        let (resolution, matches) = (group.resolution.as_ref(), group.matches.as_ref());
        let mut subscribed = Self { topics, resolution, matches, by_pattern: SortedMap::new() };
        group.patterns.iter().for_each(|(text, pattern)| subscribed.resolve(text, pattern));
        subscribed
    }

    /// Resolves one pattern, such as the pattern of a member that is about to be added.
    pub(super) fn resolve(&mut self, text: &'a str, pattern: &Pattern) {
        if let Some(matches) = self.matches {
            let names = matches.names.get(&text.to_owned()).into_iter().flat_map(|it| it.iter());
            let existing = names.filter_map(|name| Some(self.topics.topic(name)?.0));
            self.by_pattern.insert(text, existing.collect());
            return;
        }
        let is_known =
            |name: &str| self.resolution.is_none_or(|last| last.names.contains(&name.to_owned()));
        let matching =
            self.topics.all().filter(|(name, ..)| pattern.matches(name) && is_known(name));
        self.by_pattern.insert(text, matching.map(|(_, topic, _)| topic).collect());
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
