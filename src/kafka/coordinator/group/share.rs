//! The membership and assignment of a share group (KIP-932).
//!
//! The protocol is a simpler form of the consumer protocol (KIP-848). A change to the members,
//! their subscriptions or the topics increments the group epoch, and the coordinator then computes
//! a new target assignment. Several members may consume a partition, so no member has to revoke a
//! partition first, and each member moves to its target with its next heartbeat.
//!
//! A partition can be assigned only after the share coordinator has initialized its state. A new
//! group therefore receives its first partitions with its second heartbeat at the earliest.
//!
//! Source: Kafka's `ShareGroup` and `GroupMetadataManager.shareGroupHeartbeat`.
//!
//! Kafka differs: one record stores a member's subscription, target and current assignment, for
//! which Kafka has three records.

use std::sync::Arc;

use super::super::assignor::simple;
use super::super::topics::TopicsView;
use tribunal_model::config::ShareGroupConfig;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::event::{AssignmentFacts, GroupKind, GroupState, MemberId};
use tribunal_model::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal_model::protocol::{
    DescribedGroup, DescribedMember, SHARE_INITIAL_EPOCH, ShareGroupHeartbeatRequest,
};
use tribunal_model::sorted::{SortedMap, SortedSet, StableSort};
use tribunal_model::time::Instant;

const ASSIGNOR: &str = "simple";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupMetadata {
    pub epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub assignment_epoch: i32,
    /// The ID and the partition count of each subscribed topic in the current epoch.
    pub topics: Vec<(TopicId, u32)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareMember {
    pub client: Arc<String>,
    /// The subscribed topics, in sorted order.
    pub topics: Vec<String>,
    pub epoch: i32,
    /// The member's previous epoch, which is still accepted because the response with the current
    /// epoch may have been lost.
    pub previous_epoch: i32,
    pub assigned: Vec<TopicPartition>,
    pub target: Vec<TopicPartition>,
}

record_fields!(ShareGroupMetadata { epoch, assignment_epoch, topics });
record_fields!(ShareMember { client, topics, epoch, previous_epoch, assigned, target });

/// A record that stores part of a share group. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareGroupRecord {
    Group(Option<ShareGroupMetadata>),
    Member(MemberId, Option<Arc<ShareMember>>),
    /// The partitions that may have state in the share coordinator, each with whether that state is
    /// initialized.
    Partitions(Option<Vec<(TopicPartition, bool)>>),
}

#[derive(Clone, Debug)]
pub(in crate::coordinator) struct ShareGroup {
    pub metadata: ShareGroupMetadata,
    pub members: SortedMap<MemberId, Arc<ShareMember>>,
    /// The partitions that may have state in the share coordinator, each with whether that state is
    /// initialized.
    pub partitions: Arc<SortedMap<TopicPartition, bool>>,
    /// The time of each unfinished request that initializes or deletes the state of a partition.
    /// These times are not stored.
    pub requested_at: SortedMap<TopicPartition, Instant>,
    pub(in crate::coordinator) assigned_at: Option<Instant>,
}

impl Default for ShareGroup {
    fn default() -> Self {
        Self {
            metadata: ShareGroupMetadata { epoch: 1, assignment_epoch: 1, topics: Vec::new() },
            members: SortedMap::new(),
            partitions: Arc::default(),
            requested_at: SortedMap::new(),
            assigned_at: None,
        }
    }
}

impl ShareGroup {
    pub fn state(&self) -> GroupState {
        if self.members.is_empty() { GroupState::Empty } else { GroupState::Stable }
    }

    pub fn apply(&mut self, record: &ShareGroupRecord) {
        match record {
            ShareGroupRecord::Group(metadata) => {
                metadata.iter().for_each(|metadata| self.metadata = metadata.clone());
            }
            ShareGroupRecord::Member(id, Some(member)) => {
                self.members.insert(id.clone(), Arc::clone(member));
            }
            ShareGroupRecord::Member(id, None) => drop(self.members.remove(id)),
            ShareGroupRecord::Partitions(partitions) => {
                self.partitions = Arc::new(partitions.iter().flatten().copied().collect());
            }
        }
    }

    /// Returns the records that turn `before` into this group.
    pub fn changes_since(&self, before: Option<&Self>) -> Vec<ShareGroupRecord> {
        let mut records = Vec::new();
        if before.is_none_or(|before| before.metadata != self.metadata) {
            records.push(ShareGroupRecord::Group(Some(self.metadata.clone())));
        }
        let new = Self::default();
        let before = before.unwrap_or(&new);
        let changed =
            self.members.iter().filter(|(id, member)| before.members.get(*id) != Some(member));
        records
            .extend(changed.map(|(id, member)| {
                ShareGroupRecord::Member(id.clone(), Some(Arc::clone(member)))
            }));
        let removed = before.members.keys().filter(|id| !self.members.contains_key(*id));
        records.extend(removed.map(|id| ShareGroupRecord::Member(id.clone(), None)));
        if before.partitions != self.partitions {
            let partitions = self
                .partitions
                .iter()
                .map(|(partition, is_initialized)| (*partition, *is_initialized));
            records.push(ShareGroupRecord::Partitions(Some(partitions.collect())));
        }
        records
    }

    /// Applies a heartbeat, and returns the member as it is afterward.
    ///
    /// Fails with UNKNOWN_MEMBER_ID or FENCED_MEMBER_EPOCH if the member must rejoin.
    pub fn heartbeat(
        &mut self,
        request: &ShareGroupHeartbeatRequest,
        topics: &TopicsView,
        config: &ShareGroupConfig,
        now: Instant,
    ) -> Result<Arc<ShareMember>, ErrorCode> {
        let mut member = match self.members.get(&request.member) {
            Some(existing)
                if [SHARE_INITIAL_EPOCH, existing.epoch, existing.previous_epoch]
                    .contains(&request.epoch) =>
            {
                (**existing).clone()
            }
            Some(_) => return Err(ErrorCode::FencedMemberEpoch),
            None if request.epoch == SHARE_INITIAL_EPOCH => ShareMember::default(),
            None => return Err(ErrorCode::UnknownMemberId),
        };
        let before = member.topics.clone();
        if let Some(names) = &request.topics {
            member.topics = names.iter().collect::<SortedSet<_>>().into_iter().cloned().collect();
        }
        member.client = Arc::clone(&request.client);
        let has_resubscribed = member.topics != before;
        self.members.insert(request.member.clone(), Arc::new(member));
        let is_assigned = self.metadata.assignment_epoch >= self.metadata.epoch;
        if has_resubscribed
            || self.subscribed(topics) != self.metadata.topics
            || (is_assigned && self.has_unassigned())
        {
            self.bump_epoch(topics);
        }
        let may_assign =
            self.assigned_at.is_none_or(|at| at.plus(config.assignment_interval) <= now);
        if self.metadata.assignment_epoch < self.metadata.epoch && may_assign {
            self.assign(topics);
            self.assigned_at = Some(now);
        }
        let epoch = self.metadata.assignment_epoch;
        let member = self.members.get_mut(&request.member).expect("the member was just inserted");
        if member.epoch != epoch {
            let member = Arc::make_mut(member);
            (member.previous_epoch, member.epoch) = (member.epoch, epoch);
            member.assigned.clone_from(&member.target);
        }
        Ok(Arc::clone(member))
    }

    pub fn remove(&mut self, member: &MemberId, topics: &TopicsView) {
        self.members.remove(member);
        self.bump_epoch(topics);
    }

    fn bump_epoch(&mut self, topics: &TopicsView) {
        self.metadata.epoch += 1;
        self.metadata.topics = self.subscribed(topics);
    }

    fn subscribed(&self, topics: &TopicsView) -> Vec<(TopicId, u32)> {
        let subscribed = self
            .members
            .values()
            .flat_map(|member| &member.topics)
            .filter_map(|name| topics.topic(name));
        subscribed.collect::<SortedSet<_>>().into_iter().collect()
    }

    /// Returns the partitions of the subscribed topics, in sorted order.
    pub fn subscribed_partitions(&self) -> impl Iterator<Item = TopicPartition> {
        let topic_partitions =
            |(topic, count): &(TopicId, u32)| (0..*count).zip(std::iter::repeat(*topic));
        self.metadata
            .topics
            .iter()
            .flat_map(topic_partitions)
            .map(|(index, topic)| TopicPartition::new(topic, PartitionIndex(index)))
    }

    pub fn is_initialized(&self, partition: &TopicPartition) -> bool {
        self.partitions.get(partition) == Some(&true)
    }

    /// Restarts the retry interval of each unfinished initialization, whose request the previous
    /// coordinator may still send.
    pub fn postpone_initializations(&mut self, now: Instant) {
        let unfinished = self.partitions.iter().filter(|(_, is_initialized)| !**is_initialized);
        self.requested_at = unfinished.map(|(partition, _)| (*partition, now)).collect();
    }

    fn has_unassigned(&self) -> bool {
        let assigned: SortedSet<&TopicPartition> =
            self.members.values().flat_map(|member| &member.target).collect();
        self.subscribed_partitions()
            .any(|partition| self.is_initialized(&partition) && !assigned.contains(&&partition))
    }

    fn assign(&mut self, topics: &TopicsView) {
        let partitions: Vec<TopicPartition> = self
            .subscribed_partitions()
            .filter(|partition| self.is_initialized(partition))
            .collect();
        let is_uniform = self
            .members
            .values()
            .zip(self.members.values().skip(1))
            .all(|(left, next)| left.topics == next.topics);
        let mut targets: SortedMap<MemberId, Vec<TopicPartition>> = SortedMap::new();
        for pool in partitions.chunk_by(|left, next| is_uniform || left.topic == next.topic) {
            let topic = pool.first().and_then(|partition| topics.name(partition.topic));
            let subscribers = self.members.iter().filter(|(_, member)| {
                member.topics.iter().any(|name| Some(name.as_str()) == topic)
            });
            let (ids, previous): (Vec<_>, Vec<_>) =
                subscribers.map(|(id, member)| (id, member.target.as_slice())).unzip();
            for (id, assigned) in ids.into_iter().zip(simple::assign(pool, &previous)) {
                targets.entry(id.clone()).or_default().extend(assigned);
            }
        }
        for (id, member) in self.members.iter_mut() {
            let mut target = targets.remove(id).unwrap_or_default();
            target.stable_sort();
            if member.target != target {
                Arc::make_mut(member).target = target;
            }
        }
        self.metadata.assignment_epoch = self.metadata.epoch;
    }

    pub fn target_assignment(&self) -> AssignmentFacts {
        let members =
            self.members.iter().map(|(id, member)| (id.clone(), member.target.clone())).collect();
        AssignmentFacts {
            epoch: self.metadata.assignment_epoch,
            assignor: ASSIGNOR.to_owned(),
            members,
        }
    }

    pub fn describe(&self, topics: &TopicsView) -> DescribedGroup {
        let to_named = |partitions: &[TopicPartition]| {
            partitions.iter().filter_map(|partition| topics.named(*partition)).collect()
        };
        let members = self.members.iter().map(|(id, member)| DescribedMember {
            member: id.clone(),
            instance: None,
            client: Arc::clone(&member.client),
            epoch: member.epoch,
            topics: member.topics.clone(),
            subscription: None,
            assignment: to_named(&member.assigned),
            target: to_named(&member.target),
        });
        let (state, epoch) = (self.state(), self.metadata.epoch);
        DescribedGroup {
            kind: GroupKind::Share,
            state,
            epoch,
            assignor: ASSIGNOR.to_owned(),
            members: members.collect(),
        }
    }
}
