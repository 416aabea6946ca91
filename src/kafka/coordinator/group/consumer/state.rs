//! The state of a consumer-protocol group (KIP-848), which consists of its members, its epochs and
//! its target assignment.
//!
//! Invariant: `apply` depends only on the record, so replaying the log rebuilds the same group. The
//! fields `metadata_version`, `assigned_at` and `reported` are not persisted, because they are used
//! only to skip redundant work or to repeat an assignment in a response.
//!
//! Invariant: a member epoch never exceeds the target epoch, which never exceeds the group epoch.
//! At most one member holds each partition.

use std::sync::Arc;
use tribunal_model::internal::Repairs;
use tribunal_model::sorted::{SortedMap, StableSort};

use super::Environment;
use super::member::{CurrentAssignment, Member, MemberMetadata};
use super::member_counts::MemberCounts;
use super::patterns::Matches;
use super::record::{ConsumerRecord, GroupEpoch};
use crate::coordinator::topics::TopicsView;
use tribunal_model::event::{GroupId, GroupState, InstanceId, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::pattern::Pattern;
use tribunal_model::time::{Duration, Instant};

/// A group that uses the consumer protocol. During an upgrade, some of the group's members may
/// still use the classic protocol.
#[derive(Clone, Debug)]
pub struct ConsumerGroup {
    pub id: GroupId,
    pub(super) epoch: GroupEpoch,
    pub(super) target_epoch: i32,
    pub(super) members: SortedMap<MemberId, Member>,
    pub(super) counts: MemberCounts,
    pub(super) static_members: SortedMap<InstanceId, MemberId>,
    pub(super) targets: SortedMap<MemberId, Arc<Vec<TopicPartition>>>,
    /// Maps each partition to the member that owns it or has not revoked it yet.
    partition_owners: SortedMap<TopicPartition, MemberId>,
    /// The compiled regular expressions of the members' pattern subscriptions.
    pub(super) patterns: SortedMap<String, Pattern>,
    /// The metadata version that was last used to resolve the subscribed topics.
    pub(super) metadata_version: Option<u64>,
    /// The topics of each pattern. With `None`, the patterns have not been resolved since the load.
    pub(super) matches: Option<Matches>,
    /// Whether the latest change of a member has removed a pattern. Kafka then still counts that
    /// pattern's topics when it decides whether all members have the same subscription.
    pub(super) has_dropped_pattern: bool,
    /// Whether all members had the same subscription when a member last changed.
    pub(super) is_homogeneous: bool,
    /// The time at which this coordinator last computed a target assignment.
    pub(in crate::coordinator) assigned_at: Option<Instant>,
    /// The partitions that each member most recently reported to this coordinator, in sorted order.
    reported: SortedMap<MemberId, Vec<TopicPartition>>,
    /// The repairs of the run, which are not persisted.
    pub(crate) repairs: Repairs,
}

impl ConsumerGroup {
    /// Creates an empty group that has not been persisted yet.
    #[must_use]
    pub fn new(id: GroupId) -> Self {
        Self {
            id,
            epoch: GroupEpoch::default(),
            target_epoch: 0,
            members: SortedMap::new(),
            counts: MemberCounts::default(),
            static_members: SortedMap::new(),
            targets: SortedMap::new(),
            partition_owners: SortedMap::new(),
            patterns: SortedMap::new(),
            metadata_version: None,
            matches: None,
            has_dropped_pattern: false,
            is_homogeneous: true,
            assigned_at: None,
            reported: SortedMap::new(),
            repairs: Repairs::default(),
        }
    }

    /// Applies a record that was just appended or is being replayed from the log.
    pub fn apply(&mut self, record: &ConsumerRecord) {
        let has_patterns = self.has_dropped_pattern || !self.patterns.is_empty();
        let changed = match record {
            ConsumerRecord::Member(id, _) | ConsumerRecord::Current(id, _) => Some(id),
            _ => None,
        };
        self.has_dropped_pattern &= changed.is_none();
        if let Some(before) = changed.and_then(|id| self.members.get(id)) {
            self.counts.remove(before);
        }
        match record {
            ConsumerRecord::Group(epoch) => self.epoch = epoch.unwrap_or_default(),
            ConsumerRecord::Member(member, Some(metadata)) => self.apply_metadata(member, metadata),
            ConsumerRecord::Member(member, None) => self.apply_member_removal(member),
            ConsumerRecord::TargetEpoch(epoch) => self.target_epoch = epoch.unwrap_or_default(),
            ConsumerRecord::Target(member, Some(target)) => {
                self.targets.insert(member.clone(), Arc::clone(target));
            }
            ConsumerRecord::Target(member, None) => {
                self.targets.remove(member);
            }
            ConsumerRecord::Current(member, current) => {
                // After compaction, this record can precede the member's metadata.
                if current.is_some() {
                    self.members.entry(member.clone()).or_default();
                }
                self.apply_current(member, &current.clone().unwrap_or_default());
            }
        }
        if let Some(after) = changed.and_then(|id| self.members.get(id)) {
            self.counts.add(after);
        }
        if !self.patterns.is_empty() {
            self.matches.get_or_insert_default();
        }
        // Source: `ConsumerGroup.maybeUpdateGroupSubscriptionType`.
        match record {
            // The tombstone of a dropped pattern follows this record, so its topics still count.
            ConsumerRecord::Member(..) => self.update_subscription_type(true),
            ConsumerRecord::Current(..) if has_patterns => self.update_subscription_type(false),
            _ => {}
        }
    }

    fn apply_metadata(&mut self, id: &MemberId, metadata: &Arc<MemberMetadata>) {
        let member = self.members.entry(id.clone()).or_default();
        let before = std::mem::replace(&mut member.metadata, Arc::clone(metadata));
        if let Some(instance) = &metadata.instance {
            self.static_members.insert(instance.clone(), id.clone());
        }
        self.change_pattern(before.pattern.as_ref(), metadata.pattern.as_ref());
    }

    fn apply_member_removal(&mut self, id: &MemberId) {
        // Release the departing member's partitions, so that waiting members can receive them.
        self.apply_current(id, &Arc::default());
        assert!(
            self.partition_owners.values().all(|owner| owner != id),
            "a removed member must not own partitions"
        );
        self.reported.remove(id);
        let Some(member) = self.members.remove(id) else { return };
        if let Some(instance) = &member.metadata.instance
            && self.static_members.get(instance) == Some(id)
        {
            self.static_members.remove(instance);
        }
        self.change_pattern(member.metadata.pattern.as_ref(), None);
    }

    fn apply_current(&mut self, id: &MemberId, current: &Arc<CurrentAssignment>) {
        let Some(member) = self.members.get_mut(id) else { return };
        let before = std::mem::replace(&mut member.current, Arc::clone(current));
        for partition in before.held() {
            if self.partition_owners.get(&partition) == Some(id) {
                self.partition_owners.remove(&partition);
            }
        }
        for partition in current.held() {
            self.partition_owners.insert(partition, id.clone());
        }
    }

    /// Compiles a pattern when the first member subscribes to it, and drops the pattern when no
    /// member uses it anymore.
    fn change_pattern(&mut self, before: Option<&String>, after: Option<&String>) {
        if before == after {
            return;
        }
        // Stored patterns are always valid, because the coordinator rejects a heartbeat with an
        // invalid pattern.
        if let Some(text) = after
            && let Ok(pattern) = Pattern::compile(text)
        {
            self.patterns.insert(text.clone(), pattern);
        }
        if let Some(text) = before
            && !self.members.values().any(|member| member.metadata.pattern.as_ref() == Some(text))
        {
            self.patterns.remove(text);
            self.has_dropped_pattern = true;
        }
    }

    /// Stores the metadata version that was used to resolve the subscribed topics. The topics are
    /// not resolved again until the metadata changes.
    pub fn set_metadata_version(&mut self, version: u64) {
        self.metadata_version = Some(version);
    }

    /// Returns whether a subscribed topic may have changed since the topics were last resolved.
    pub(super) fn has_stale_metadata(&self, topics: &TopicsView) -> bool {
        let Some(version) = self.metadata_version else { return true };
        // Source: `GroupMetadataManager.onMetadataUpdate`.
        version != topics.version()
            && topics.changed_since(version).any(|name| self.is_subscribed_to(name))
    }

    /// Evaluates the changes of topics so far, which must happen before a subscription changes.
    pub(in crate::coordinator) fn note_topic_changes(&mut self, topics: &TopicsView) {
        self.metadata_version = (!self.has_stale_metadata(topics)).then_some(topics.version());
    }

    /// Stores the time at which a target assignment was computed.
    /// A new coordinator takes it from the timestamp of the record.
    pub fn set_assigned_at(&mut self, at: Instant) {
        self.assigned_at = Some(at);
    }

    /// Returns whether a new target assignment may be computed now. The first assignment is
    /// immediate. Later assignments are rate-limited, so that members joining at about the same
    /// time share one assignment (KIP-1263).
    pub(super) fn may_assign(&self, environment: Environment<'_>) -> bool {
        let interval = environment.timings.assignment_interval;
        // Source: `GroupMetadataManager.canComputeNextTargetAssignment`.
        self.target_epoch == 0
            || interval == Duration::ZERO
            || self.assigned_at.is_none_or(|at| environment.now >= at.plus(interval))
    }

    /// Stores the list of owned partitions that a member has reported. The report is not persisted,
    /// because members send a full report to a new coordinator.
    pub fn set_reported_partitions(&mut self, member: &MemberId, owned: &[TopicPartition]) {
        if self.members.contains_key(member) {
            let mut owned = owned.to_vec();
            owned.stable_sort();
            self.reported.insert(member.clone(), owned);
        }
    }

    /// Returns the partitions that a member most recently reported owning, or `None` before its
    /// first report.
    pub(super) fn reported(&self, member: &MemberId) -> Option<&[TopicPartition]> {
        self.reported.get(member).map(Vec::as_slice)
    }

    #[must_use]
    pub fn state(&self) -> GroupState {
        if self.members.is_empty() {
            GroupState::Empty
        } else if self.epoch.epoch > self.target_epoch {
            GroupState::Assigning
        } else if self.counts.reconciled_to(self.target_epoch) == self.members.len() {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    /// Returns the group epoch, which increases when the members, their subscriptions or the
    /// subscribed topics change.
    #[must_use]
    pub fn epoch(&self) -> i32 {
        self.epoch.epoch
    }

    /// Returns the group epoch for which the target assignment was computed.
    #[must_use]
    pub fn target_epoch(&self) -> i32 {
        self.target_epoch
    }

    #[must_use]
    pub fn members(&self) -> &SortedMap<MemberId, Member> {
        &self.members
    }

    /// Returns a member's target assignment in sorted order.
    #[must_use]
    pub fn target(&self, member: &MemberId) -> &[TopicPartition] {
        self.targets.get(member).map_or(&[], |target| target)
    }

    /// Returns the member that owns the partition or has not revoked it yet.
    #[must_use]
    pub fn holder(&self, partition: TopicPartition) -> Option<&MemberId> {
        self.partition_owners.get(&partition)
    }

    /// Returns whether any member subscribes to the topic by name or pattern, in which case the
    /// topic's offsets do not expire.
    #[must_use]
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        let is_matched = |(text, pattern): (&String, &Pattern)| match &self.matches {
            Some(last) => last.names.get(text).is_some_and(|it| it.contains(&topic.to_owned())),
            None => pattern.matches(topic),
        };
        self.patterns.iter().any(is_matched)
            || self.counts.subscriptions(&[]).any(|it| it.topics.iter().any(|name| name == topic))
    }
}

/// Compares only the state that is derived from the log.
impl PartialEq for ConsumerGroup {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
            && self.epoch == other.epoch
            && self.target_epoch == other.target_epoch
            && self.members == other.members
            && self.static_members == other.static_members
            && self.targets == other.targets
            && self.partition_owners == other.partition_owners
            && self.patterns.keys().eq(other.patterns.keys())
    }
}

impl Eq for ConsumerGroup {}
