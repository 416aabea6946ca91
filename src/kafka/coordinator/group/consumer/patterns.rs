//! Matches the patterns of a group's members against the names of the topics.
//!
//! A coordinator resolves the patterns after its response to a heartbeat, and at most every ten
//! seconds. Until then, a new pattern matches nothing, and no pattern matches a new topic. The result
//! is persisted, so the ten seconds also outlast a failover.
//!
//! A pattern matches only the topics that the sender of that heartbeat may describe. The resolution
//! is repeated every ten minutes, so that changed ACLs take effect.
//!
//! Source: `GroupMetadataManager.maybeUpdateRegularExpressions` and
//! `handleRegularExpressionsResult`; `TopicRegexResolver`.
//!
//! Tests: golden scripts in `tests/machines/golden/consumer_group`.
//!
//! Kafka differs: Kafka repeats the resolution without an authorizer too, where it changes nothing.

use std::sync::Arc;

use tribunal_model::config::BrokerConfig;
use tribunal_model::ids::TopicId;
use tribunal_model::internal::PatternKey;
use tribunal_model::pattern::Pattern;
use tribunal_model::protocol::ConsumerGroupHeartbeatRequest;
use tribunal_model::security::{Operation, Permissions, ResourceKind};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant, Timestamp};

use super::record::{ConsumerRecord, Decision, GroupEpoch};
use super::state::ConsumerGroup;
use super::subscribed_topics::{SubscribedTopics, compute_metadata_hash};
use crate::coordinator::pattern_record::{PatternRecord, ResolvedPattern};
use crate::coordinator::topics::TopicsView;

/// The least time between two resolutions of a group's patterns. Kafka also hard-codes this value.
const RESOLUTION_INTERVAL: Duration = Duration::from_secs(10);

/// The default of Kafka's internal setting `group.consumer.regex.refresh.interval.ms`.
pub const PATTERN_REFRESH_INTERVAL: Duration = Duration::from_secs(600);

/// The result of the last resolution of a group's patterns.
#[derive(Clone, Debug, Default)]
pub(super) struct Matches {
    /// The time of the resolution, if this coordinator knows it.
    at: Option<Instant>,
    /// The time in the records of an earlier coordinator, while the log is being loaded.
    stored_at: Option<Timestamp>,
    /// The last topic that had been created, even if it has been deleted again
    /// (`GroupMetadataManager.onMetadataUpdate`).
    newest_topic: Option<TopicId>,
    /// The names that each resolved pattern matches.
    pub(super) names: SortedMap<String, Arc<SortedSet<String>>>,
}

impl Matches {
    fn new(
        group: &ConsumerGroup,
        topics: &TopicsView,
        at: Option<Instant>,
        permissions: Option<Permissions<'_>>,
    ) -> Self {
        let may_describe = |name: &&str| {
            permissions
                .is_none_or(|it| it.is_authorized(Operation::Describe, ResourceKind::Topic, name))
        };
        let matching = |pattern: &Pattern| {
            let names = topics.all().map(|(name, ..)| name).filter(|name| pattern.matches(name));
            Arc::new(names.filter(may_describe).map(str::to_owned).collect())
        };
        let names = group.patterns.iter().map(|(text, it)| (text.clone(), matching(it))).collect();
        Self { at, stored_at: None, newest_topic: topics.last_created, names }
    }
}

impl ConsumerGroup {
    /// Returns whether the patterns must be resolved after this heartbeat, which has not been
    /// applied yet.
    pub(in crate::coordinator) fn is_resolution_due(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &TopicsView,
        config: &BrokerConfig,
        now: Instant,
    ) -> bool {
        if let Some(last) = &mut self.matches {
            last.names.retain(|text, _| self.patterns.contains_key(text));
        }
        let is_new = |text: &String| !text.is_empty() && !self.patterns.contains_key(text);
        let has_new_pattern = request.pattern.as_ref().is_some_and(is_new);
        if self.patterns.is_empty() {
            return has_new_pattern;
        }
        if self.matches.is_none() {
            self.matches = Some(Matches::new(self, topics, None, None));
        }
        let Some(last) = self.matches.as_ref().filter(|it| !it.names.is_empty()) else {
            return true;
        };
        let is_dropped = self.drops_pattern(request);
        let remaining = self.patterns.len() - usize::from(is_dropped);
        // The persisted time is in whole milliseconds.
        let is_due = |age: Duration| age.as_millis() > RESOLUTION_INTERVAL.as_millis();
        last.at.is_none_or(|at| is_due(now.since(at)))
            && (has_new_pattern
                || remaining > 0
                    && (last.names.len() != remaining
                        || self.next_pattern_refresh(config).is_some_and(|at| now > at)
                        || last.newest_topic < topics.last_created))
    }

    /// Returns the time after which a heartbeat resolves the patterns even if no topic is new.
    pub(in crate::coordinator) fn next_pattern_refresh(
        &self,
        config: &BrokerConfig,
    ) -> Option<Instant> {
        // Source: `TopicRegexResolver.filterTopicDescribeAuthorizedTopics`.
        let depends_on_acls = config.has_authorizer() && !self.patterns.is_empty();
        let resolved_at = self.matches.as_ref()?.at.filter(|_| depends_on_acls)?;
        Some(resolved_at.plus(PATTERN_REFRESH_INTERVAL))
    }

    /// Returns whether the heartbeat changes a pattern that no other member has.
    fn drops_pattern(&self, request: &ConsumerGroupHeartbeatRequest) -> bool {
        let replaced = request.instance.as_ref().and_then(|it| self.static_members.get(it));
        let member = self.members.get(replaced.unwrap_or(&request.member));
        let Some(old) = member.and_then(|it| it.metadata.pattern.as_ref()) else { return false };
        let subscribers =
            self.members.values().filter(|it| it.metadata.pattern.as_ref() == Some(old));
        request.pattern.as_ref().is_some_and(|new| new != old) && subscribers.count() == 1
    }

    /// Resolves the patterns. The decision bumps the group epoch if they now match other topics.
    /// The records of the result must be appended in the same batch, and then be applied.
    pub(crate) fn refresh_matches(
        &mut self,
        topics: &TopicsView,
        permissions: Option<Permissions<'_>>,
        now: Instant,
        wall: Timestamp,
    ) -> (Decision<()>, Vec<PatternRecord>) {
        let matches = Matches::new(self, topics, Some(now), permissions);
        // The group learns the result only from these records, so that the next coordinator has
        // the same subscriptions after a failover.
        let stored = self.pattern_records(&matches, wall);
        (self.decide_epoch(matches, topics), stored)
    }

    fn pattern_records(&self, matches: &Matches, wall: Timestamp) -> Vec<PatternRecord> {
        let records = matches.names.iter().map(|(text, names)| {
            let topics = names.iter().cloned().collect();
            self.pattern_record(text, Some(ResolvedPattern { topics, resolved_at: wall }))
        });
        records.collect()
    }

    /// Decides whether new matches need a new group epoch, and returns them. The group is unchanged.
    fn decide_epoch(&mut self, matches: Matches, topics: &TopicsView) -> Decision<()> {
        let has_changed = matches.names.iter().any(|(text, names)| {
            let before = self.matches.as_ref().and_then(|last| last.names.get(text));
            before.map_or(!names.is_empty(), |before| before != names)
        });
        // The hash must cover the topics that the members will subscribe to.
        let before = self.matches.replace(matches);
        let members = self.members.values().map(|member| &*member.metadata);
        let metadata_hash =
            compute_metadata_hash(&SubscribedTopics::new(self, topics).partitions(members));
        let mut decision = Decision::from_response(());
        if has_changed || metadata_hash != self.epoch.metadata_hash {
            let epoch = GroupEpoch { epoch: self.epoch.epoch + 1, metadata_hash };
            decision.records.push(ConsumerRecord::Group(Some(epoch)));
            decision.metadata_seen = Some(topics.version());
        }
        self.matches = before;
        decision
    }

    /// Returns the tombstones of the resolved patterns that no member has after these records.
    pub(in crate::coordinator) fn pattern_tombstones(
        &self,
        records: &[ConsumerRecord],
    ) -> Vec<PatternRecord> {
        let Some(matches) = &self.matches else { return Vec::new() };
        let mut changed = SortedMap::new();
        for record in records {
            if let ConsumerRecord::Member(id, metadata) = record {
                changed.insert(id, metadata.as_ref());
            }
        }
        if changed.is_empty() {
            return Vec::new();
        }
        let unchanged = self.members.iter().filter(|(id, _)| !changed.contains_key(id));
        let remaining = unchanged
            .map(|(_, member)| &member.metadata)
            .chain(changed.values().flatten().copied());
        let used: SortedSet<&String> = remaining.filter_map(|it| it.pattern.as_ref()).collect();
        let dropped = matches.names.keys().filter(|text| !used.contains(text));
        dropped.map(|text| self.pattern_record(text, None)).collect()
    }

    fn pattern_record(&self, pattern: &str, value: Option<ResolvedPattern>) -> PatternRecord {
        let key = PatternKey { group: self.id.clone(), pattern: pattern.to_owned() };
        PatternRecord { key, value }
    }

    /// Applies a record that was just appended or is being replayed from the log.
    pub(crate) fn apply_pattern(&mut self, record: &PatternRecord) {
        let matches = self.matches.get_or_insert_default();
        let pattern = &record.key.pattern;
        if let Some(value) = &record.value {
            matches.names.insert(pattern.clone(), Arc::new(value.topics.iter().cloned().collect()));
            matches.stored_at = Some(value.resolved_at);
        } else {
            matches.names.remove(pattern);
        }
    }

    /// Converts the time of the applied records to this coordinator's monotonic clock. `topics` is
    /// `None` after a load, because any topic may be newer than the records.
    pub(in crate::coordinator) fn date_resolution(
        &mut self,
        topics: Option<&TopicsView>,
        now: Instant,
        wall: Timestamp,
    ) {
        let Some(matches) = &mut self.matches else { return };
        let Some(stored_at) = matches.stored_at.take() else { return };
        let age = u64::try_from(wall.0.saturating_sub(stored_at.0)).unwrap_or(0);
        matches.at = now.0.checked_sub(age.saturating_mul(1_000)).map(Instant);
        matches.newest_topic = topics.and_then(|topics| topics.last_created);
    }

    /// Returns whether the group has only the empty target of a first member with a pattern. Kafka
    /// runs no assignor for that target, so it does not start the assignment interval.
    pub(in crate::coordinator) fn awaits_first_resolution(&self) -> bool {
        self.epoch.epoch == 1
            && !self.patterns.is_empty()
            && self.members.values().all(|member| member.metadata.topics.is_empty())
    }

    /// Returns whether some member already subscribes to a pattern, and its topics are known.
    pub(super) fn is_resolved(&self, pattern: &String) -> bool {
        self.matches.as_ref().is_some_and(|last| last.names.contains_key(pattern))
    }
}
