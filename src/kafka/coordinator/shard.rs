//! The in-memory groups and offsets for one partition of `__consumer_offsets`.
//!
//! Invariant: replaying the partition's log rebuilds the groups and offsets as of the last record.
//! Pending requests and unfinished rebalances are not persisted, so a failover loses them.
//!
//! Source: Kafka's `GroupCoordinatorShard`.

use tribunal_model::internal::Repairs;
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Timestamp;

use super::group::classic::ClassicGroup;
use super::group::consumer::{ConsumerGroup, ConsumerRecord, CurrentAssignment, Member};
use super::group::share::{ShareGroup, ShareGroupRecord};
use super::offsets::{ExpirationBase, GroupOffsets};
use super::pattern_record::PatternRecord;
use super::records::GroupRecord;
use super::runtime::ShardState;
use super::topics::TopicsView;
use super::transactional::PendingOffsets;
use super::writes::{CoordinatorTimer, OnCommit};
use tribunal_model::error::StorageError;
use tribunal_model::event::{AssignmentFacts, GroupId, GroupKind, GroupState};
use tribunal_model::protocol::NamedPartition;
use tribunal_model::record::RecordBatch;
use tribunal_model::record::control::ControlRecord;

/// The groups and offsets of one partition of `__consumer_offsets`.
#[derive(Clone, Debug, Default)]
pub(super) struct CoordinatorShard {
    pub groups: SortedMap<GroupId, Group>,
    /// The committed offsets of each group, including memberless groups that have no entry in
    /// `groups` (Kafka's "simple" groups). As in Kafka, when the last offset of a simple group is
    /// deleted, the group remains until the next expiry check.
    pub offsets: SortedMap<GroupId, GroupOffsets>,
    /// The offsets that will take effect when their transactions commit.
    pub pending_offsets: PendingOffsets,
    /// The groups that a rejected JoinGroup request has deleted. Kafka returns no offsets for such a
    /// group until a join or a commit recreates it. Only a join writes the tombstones.
    pub hidden: SortedMap<GroupId, Vec<GroupRecord>>,
    /// The unwritten tombstones of the groups that a commit has made visible again.
    pub unwritten: SortedMap<GroupId, Vec<GroupRecord>>,
    /// The time of the last target assignment of each group, while the log is being loaded.
    pub assignment_times: SortedMap<GroupId, Timestamp>,
    pub repairs: Repairs,
}

/// A group of any type. All types share one namespace of group IDs.
#[derive(Clone, Debug)]
pub(super) enum Group {
    /// A group whose members use JoinGroup and SyncGroup.
    Classic(Box<ClassicGroup>),
    /// A group whose members use ConsumerGroupHeartbeat (KIP-848).
    Consumer(Box<ConsumerGroup>),
    /// A group whose members use ShareGroupHeartbeat (KIP-932).
    Share(Box<ShareGroup>),
}

impl Group {
    /// Returns the group's protocol, its state, and its generation or group epoch.
    pub(super) fn status(&self) -> (GroupKind, GroupState, i32) {
        match self {
            Self::Classic(group) => (GroupKind::Classic, group.state(), group.generation()),
            Self::Consumer(group) => (GroupKind::Consumer, group.state(), group.epoch()),
            Self::Share(group) => (GroupKind::Share, group.state(), group.metadata.epoch),
        }
    }

    /// Returns the partitions that each member is currently allowed to own. For a consumer-protocol
    /// group, the result includes partitions that the member has not revoked yet.
    pub(super) fn assignment(&self, topics: &TopicsView) -> AssignmentFacts {
        match self {
            Self::Classic(group) => classic_assignment(group, topics),
            Self::Share(group) => group.target_assignment(),
            Self::Consumer(group) => {
                let held = |current: &CurrentAssignment| {
                    let mut held: Vec<_> = current.held().collect();
                    held.stable_sort();
                    held
                };
                let members =
                    group.members().iter().map(|(id, member)| (id.clone(), held(&member.current)));
                AssignmentFacts {
                    epoch: group.epoch(),
                    assignor: String::new(),
                    members: members.collect(),
                }
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.status().1 == GroupState::Empty
    }

    /// Returns whether the group may expire. A pending member then has to request another ID.
    pub(super) fn is_abandoned(&self) -> bool {
        match self {
            // Source: `GroupMetadataManager.maybeDeleteGroup`.
            Self::Classic(_) | Self::Consumer(_) => self.is_empty(),
            // A share group never expires, because it has no committed offsets that would show
            // whether it is still in use.
            Self::Share(_) => false,
        }
    }

    /// Returns the tombstones that delete a group. A `group` of `None` denotes a group that only
    /// stores offsets, which is treated as a classic group.
    pub(super) fn tombstones(id: &GroupId, group: Option<&Self>) -> Vec<GroupRecord> {
        match group {
            Some(Self::Consumer(group)) => group
                .tombstones()
                .into_iter()
                .map(|record| GroupRecord::Consumer(id.clone(), record))
                .collect(),
            Some(Self::Share(_)) => {
                [ShareGroupRecord::Partitions(None), ShareGroupRecord::Group(None)]
                    .map(|record| GroupRecord::Share(id.clone(), record))
                    .into()
            }
            Some(Self::Classic(_)) | None => vec![GroupRecord::Classic(id.clone(), None)],
        }
    }

    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match self {
            Self::Classic(group) => group.is_subscribed_to(topic),
            Self::Consumer(group) => group.is_subscribed_to(topic),
            Self::Share(group) => {
                group.members.values().any(|member| member.topics.iter().any(|name| name == topic))
            }
        }
    }

    /// Returns the starting point of the retention period for the group's offsets (KIP-211).
    pub(super) fn expiration_base(&self) -> ExpirationBase {
        match self {
            Self::Classic(group) => group.expiration_base(),
            Self::Consumer(_) | Self::Share(_) => ExpirationBase::SinceCommit,
        }
    }
}

impl ShardState for CoordinatorShard {
    type Write = OnCommit;
    type Timer = CoordinatorTimer;

    fn replay(&mut self, batch: &RecordBatch) -> Result<(), StorageError> {
        let attributes = batch.header.attributes;
        let transaction = batch.header.producer_id.filter(|_| attributes.is_transactional());
        let end = batch.header.last_offset().next();
        let mut is_upgrade = false;
        for record in &batch.records {
            if attributes.is_control() {
                let is_commit =
                    matches!(ControlRecord::decode(record)?, ControlRecord::Commit { .. });
                if let Some(producer) = transaction {
                    self.end_transaction(producer, is_commit);
                }
                continue;
            }
            let key = record.key.as_ref().ok_or(StorageError::Truncated("group record"))?;
            if let Some(pattern) = PatternRecord::decode(key, record.value.as_ref())? {
                self.apply_pattern(&pattern);
                continue;
            }
            let record = GroupRecord::decode(key, record.value.as_ref())?;
            is_upgrade |= matches!(record, GroupRecord::Classic(_, None));
            // An upgrade first stores the classic members' assignment, which no assignor has computed.
            if let GroupRecord::Consumer(id, ConsumerRecord::TargetEpoch(Some(_))) = &record
                && let Some(Group::Consumer(group)) = self.groups.get(id)
                && !(is_upgrade && group.members().values().all(Member::is_classic))
                && !group.awaits_first_resolution()
            {
                self.assignment_times.insert(id.clone(), batch.header.max_timestamp);
            }
            match transaction {
                Some(producer) => self.add_pending(producer, record, None, end),
                None => {
                    self.override_pending(&record, end);
                    self.apply(&record);
                }
            }
        }
        Ok(())
    }
}

impl CoordinatorShard {
    /// Applies a record that was read from the log.
    pub(super) fn apply(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::Offset(..) => self.apply_offset(record),
            GroupRecord::Classic(id, Some(value)) => {
                let group = ClassicGroup::load(id.clone(), value, self.repairs);
                self.groups.insert(id.clone(), Group::Classic(Box::new(group)));
            }
            GroupRecord::Classic(id, None) => {
                // A classic group tombstone does not delete a consumer-protocol group with the same
                // ID.
                if matches!(self.groups.get(id), Some(Group::Classic(_))) {
                    self.groups.remove(id);
                }
                self.remove_if_without_offsets(record);
            }
            GroupRecord::Consumer(..) => self.apply_consumer(record),
            GroupRecord::Share(id, record) => self.apply_share(id, record),
        }
    }

    fn apply_share(&mut self, id: &GroupId, record: &ShareGroupRecord) {
        match (self.groups.get_mut(id), record) {
            (Some(Group::Share(_)), ShareGroupRecord::Group(None)) => drop(self.groups.remove(id)),
            (Some(Group::Share(group)), record) => group.apply(record),
            // Compaction may have removed the records that a tombstone deletes.
            (
                _,
                ShareGroupRecord::Group(None)
                | ShareGroupRecord::Member(_, None)
                | ShareGroupRecord::Partitions(None),
            ) => {}
            (_, record) => {
                let mut group = ShareGroup::default();
                group.apply(record);
                self.groups.insert(id.clone(), Group::Share(Box::new(group)));
            }
        }
    }

    /// Lists all groups, reporting a group that only stores offsets as an empty classic group.
    pub(super) fn list_groups(&self) -> Vec<(GroupId, GroupKind, GroupState)> {
        let status = |(id, group): (&GroupId, &Group)| {
            let (kind, state, _) = group.status();
            (id.clone(), kind, state)
        };
        let simple = self.offsets.keys().filter(|id| !self.groups.contains_key(*id));
        let simple = simple.map(|id| (id.clone(), GroupKind::Classic, GroupState::Empty));
        self.groups.iter().map(status).chain(simple).collect()
    }

    /// Applies a record to a consumer-protocol group. The first record creates the group, and the
    /// final tombstone removes it.
    pub(super) fn apply_consumer(&mut self, record: &GroupRecord) {
        let GroupRecord::Consumer(id, consumer_record) = record else { return };
        let is_deletion = matches!(consumer_record, ConsumerRecord::Group(None));
        let group = self.groups.entry(id.clone());
        let group =
            group.or_insert_with(|| Group::Consumer(Box::new(ConsumerGroup::new(id.clone()))));
        // A consumer-protocol record for a classic group means that the group has been upgraded. A
        // consumer-protocol tombstone never deletes a classic group.
        if let Group::Classic(_) = group {
            if is_deletion {
                return;
            }
            *group = Group::Consumer(Box::new(ConsumerGroup::new(id.clone())));
        }
        if let Group::Consumer(group) = group {
            group.repairs = self.repairs;
            group.apply(consumer_record);
        }
        if is_deletion {
            self.assignment_times.remove(id);
            self.groups.remove(id);
            self.remove_if_without_offsets(record);
        }
    }

    /// Applies the topics of a pattern. After compaction, this record can be the group's first one.
    pub(super) fn apply_pattern(&mut self, record: &PatternRecord) {
        let id = &record.key.group;
        if record.value.is_some() && !self.groups.contains_key(id) {
            let mut group = ConsumerGroup::new(id.clone());
            group.repairs = self.repairs;
            self.groups.insert(id.clone(), Group::Consumer(Box::new(group)));
        }
        if let Some(Group::Consumer(group)) = self.groups.get_mut(id) {
            group.apply_pattern(record);
        }
    }

    /// Applies an offset commit record or its tombstone.
    pub(super) fn apply_offset(&mut self, record: &GroupRecord) {
        let GroupRecord::Offset(id, partition, value) = record else { return };
        // A tombstone must not add a group to the `offsets` map, because the coordinator would then
        // list a group that does not exist.
        if value.is_none() && !self.offsets.contains_key(id) {
            return;
        }
        let offsets = self.offsets.entry(id.clone()).or_default();
        offsets.apply(partition, value.as_ref());
        // Only a simple (offsets-only) group keeps an empty entry in `offsets`, because that entry
        // is the only evidence that the group exists.
        if offsets.is_empty() && self.groups.contains_key(id) {
            self.offsets.remove(id);
        }
    }

    /// Removes a deleted group from the `offsets` map if the group has no committed offsets. If a
    /// deleted group still has offsets, it becomes a simple (offsets-only) group.
    pub(super) fn remove_if_without_offsets(&mut self, record: &GroupRecord) {
        let (GroupRecord::Classic(id, None)
        | GroupRecord::Consumer(id, ConsumerRecord::Group(None))) = record
        else {
            return;
        };
        if self.offsets.get(id).is_some_and(GroupOffsets::is_empty) {
            self.offsets.remove(id);
        }
    }

    /// Returns whether the group is a simple group, which only stores offsets.
    pub(super) fn is_simple(&self, id: &GroupId) -> bool {
        self.offsets.contains_key(id) && !self.groups.contains_key(id)
    }
}

/// Returns the partitions assigned to each member of a classic group.
pub(super) fn classic_assignment(group: &ClassicGroup, topics: &TopicsView) -> AssignmentFacts {
    let partition = |named: &NamedPartition| topics.partition(&named.topic, named.partition);
    let members = group.members().iter();
    let members = members
        .map(|(id, member)| (id.clone(), member.assignment.iter().filter_map(partition).collect()));
    let assignor = group.protocol().unwrap_or_default().to_owned();
    AssignmentFacts { epoch: group.generation(), assignor, members: members.collect() }
}
