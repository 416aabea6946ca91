//! Updates a consumer-protocol group in response to a ConsumerGroupHeartbeat or JoinGroup request
//! (KIP-848). The coordinator performs four steps:
//!
//! 1. The coordinator stores the member's subscription and settings if they have changed.
//! 2. If the subscription or the metadata of the subscribed topics has changed, the coordinator
//!    bumps the group epoch.
//! 3. If the group epoch is ahead of the target epoch, the coordinator computes a new target
//!    assignment, unless the previous assignment is too recent.
//! 4. The coordinator moves the member one step toward its target assignment (see `reconcile`).
//!
//! Invariant: a request that changes nothing produces no records.
//!
//! Source: Kafka's `GroupMetadataManager` and `TargetAssignmentBuilder`.
//!
//! Tests: golden scripts in `tests/machines/golden/consumer_group`.

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet, StableSort};

use super::member::{
    CurrentAssignment, JOIN_GROUP_MEMBER_EPOCH, Member, MemberMetadata, MemberState,
};
use super::reconcile::{self, ReconcileInputs};
use super::record::{ConsumerRecord, Decision, GroupEpoch, TimerUpdate};
use super::state::ConsumerGroup;
use super::subscribed_topics::{SubscribedTopics, compute_metadata_hash, members_without};
use super::{Environment, facts};
use crate::coordinator::assignor::{AssignmentSpec, Assignor, MemberSpec, heterogeneous};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, LeaveReason, MemberId};
use tribunal_model::ids::{TopicId, TopicPartition};
use tribunal_model::pattern::Pattern;

/// The changes that a request makes to one member.
pub(super) struct MemberUpdate {
    pub(super) id: MemberId,
    /// The member's state before the request.
    pub(super) before: Member,
    /// The ID of the static member that this member replaces, if any.
    pub(super) replaces: Option<MemberId>,
    /// The member's new subscription and settings, if they have changed.
    pub(super) metadata: Option<MemberMetadata>,
    /// The partitions that the member reports owning, in sorted order.
    pub(super) owned: Option<Vec<TopicPartition>>,
    /// Whether the group returns to the classic protocol with this request.
    pub(super) is_downgrade: bool,
}

/// Computes the group changes for a member's request, and returns them as a `Decision` whose result
/// is the member's current assignment. Returns INVALID_REGULAR_EXPRESSION if the subscribed pattern
/// is invalid.
pub(super) fn update_member(
    group: &ConsumerGroup,
    update: MemberUpdate,
    environment: Environment<'_>,
) -> Result<Decision<Arc<CurrentAssignment>>, ErrorCode> {
    let is_downgrade = update.is_downgrade;
    let mut draft = UpdateDraft::new(group, update, environment)?;
    draft.replace();
    draft.write_metadata();
    draft.maybe_bump_epoch();
    // The classic group rebalances instead. The member keeps the epoch 0, so it must join again.
    if is_downgrade && draft.epoch.epoch > group.target_epoch {
        return Ok(draft.decision.with_response(draft.before.current));
    }
    let target = draft.target();
    Ok(draft.reconcile(&target))
}

/// A `Decision` under construction, which accumulates the group changes for one request.
struct UpdateDraft<'a> {
    group: &'a ConsumerGroup,
    environment: Environment<'a>,
    id: MemberId,
    before: Member,
    /// The ID of the static member being replaced. A request replaces at most one member, so this
    /// set has at most one element.
    replaced: SortedSet<MemberId>,
    metadata: Arc<MemberMetadata>,
    has_new_metadata: bool,
    has_new_subscription: bool,
    owned: Option<Vec<TopicPartition>>,
    epoch: GroupEpoch,
    decision: Decision<()>,
}

impl<'a> UpdateDraft<'a> {
    fn new(
        group: &'a ConsumerGroup,
        update: MemberUpdate,
        environment: Environment<'a>,
    ) -> Result<Self, ErrorCode> {
        let MemberUpdate { id, before, replaces, metadata, owned, .. } = update;
        let old = &before.metadata;
        let has_new_subscription = match &metadata {
            Some(metadata) => metadata.topics != old.topics || metadata.pattern != old.pattern,
            None => false,
        };
        // Compile a new pattern first, so that a request with an invalid pattern changes nothing.
        if let Some(pattern) = metadata.as_ref().and_then(|metadata| metadata.pattern.as_ref())
            && !group.patterns.contains_key(pattern)
        {
            Pattern::compile(pattern)?;
        }
        Ok(Self {
            group,
            environment,
            has_new_metadata: metadata.is_some(),
            metadata: metadata.map_or_else(|| Arc::clone(old), Arc::new),
            id,
            before,
            replaced: replaces.into_iter().collect(),
            has_new_subscription,
            owned,
            epoch: group.epoch,
            decision: Decision::from_response(()),
        })
    }

    /// Transfers a replaced static member's current and target assignments to its replacement, so
    /// that no partition moves.
    fn replace(&mut self) {
        let Some(old) = self.replaced.first().cloned() else { return };
        let decision = &mut self.decision;
        decision.records.push(ConsumerRecord::Current(old.clone(), None));
        decision.records.push(ConsumerRecord::Target(old.clone(), None));
        decision.records.push(ConsumerRecord::Member(old.clone(), None));
        decision.timers.push(TimerUpdate::CancelAll(old.clone()));
        decision.facts.push(GroupFact::MemberLeft {
            group: self.group.id.clone(),
            member: old.clone(),
            why: LeaveReason::Replaced,
        });
        let target = self.group.targets.get(&old).cloned().unwrap_or_default();
        decision
            .records
            .push(ConsumerRecord::Member(self.id.clone(), Some(Arc::clone(&self.metadata))));
        decision.records.push(ConsumerRecord::Target(self.id.clone(), Some(target)));
        decision
            .records
            .push(ConsumerRecord::Current(self.id.clone(), Some(Arc::clone(&self.before.current))));
        decision.facts.push(facts::member_joined(self.group, &self.id, &self.metadata));
        // The member record written above already contains the new metadata.
        self.has_new_metadata = false;
    }

    fn write_metadata(&mut self) {
        if !self.has_new_metadata {
            return;
        }
        self.decision
            .records
            .push(ConsumerRecord::Member(self.id.clone(), Some(Arc::clone(&self.metadata))));
        if !self.group.members.contains_key(&self.id) {
            self.decision.facts.push(facts::member_joined(self.group, &self.id, &self.metadata));
        }
    }

    /// Bumps the group epoch if the member's subscription or the metadata of the subscribed topics
    /// has changed.
    fn maybe_bump_epoch(&mut self) {
        let version = self.environment.topics.version();
        let is_first = self.group.epoch.epoch == 0;
        // The resolution of a new pattern bumps the epoch later.
        let bumps = self.has_new_subscription && !self.awaits_pattern();
        // Most heartbeats return early, because the topic metadata hash cannot change unless the
        // metadata or a subscription has changed.
        if !bumps && !is_first && !self.group.has_stale_metadata(self.environment.topics) {
            return;
        }
        let subscribed = self.subscribed();
        let leaving = self.replaced.iter().filter(|id| **id != self.id).chain([&self.id]);
        let leaving = Vec::from_iter(leaving.filter_map(|id| self.group.members.get(id)));
        let members = self.group.counts.subscriptions(&leaving).chain([&*self.metadata]);
        let metadata_hash = compute_metadata_hash(&subscribed.partitions(members));
        self.decision.metadata_seen = Some(version);
        if bumps || is_first || metadata_hash != self.group.epoch.metadata_hash {
            self.epoch = GroupEpoch { epoch: self.group.epoch.epoch + 1, metadata_hash };
            self.decision.records.push(ConsumerRecord::Group(Some(self.epoch)));
        }
    }

    /// Returns whether the member keeps its topic names and has a pattern that is not resolved yet.
    fn awaits_pattern(&self) -> bool {
        // Source: `GroupMetadataManager.maybeUpdateRegularExpressions`.
        self.metadata.topics == self.before.metadata.topics
            && self.metadata.pattern.as_ref().is_some_and(|it| !self.group.is_resolved(it))
    }

    fn subscribed(&self) -> SubscribedTopics<'_> {
        SubscribedTopics::new(self.group, self.environment.topics)
    }

    /// Returns the group's members as they will be after this update.
    fn members(&self) -> SortedMap<&MemberId, &MemberMetadata> {
        let mut members = members_without(self.group, &self.replaced);
        members.insert(&self.id, &self.metadata);
        members
    }

    /// Returns the member's target assignment, first recomputing the targets of all members if a
    /// new assignment is due.
    fn target(&mut self) -> Arc<Vec<TopicPartition>> {
        if !self.computes_target() {
            return self.previous_target(&self.id).cloned().unwrap_or_default();
        }
        let members = self.members();
        let preferred = members.values().map(|metadata| metadata.assignor.as_deref());
        let assignor =
            Assignor::most_preferred(&self.environment.config.group_consumer_assignors, preferred);
        let (assignment_spec, assignment) = self.assign(assignor);
        assignment_spec.assert_satisfied_by(&assignment);
        let mut member_target = Arc::default();
        let mut assigned = Vec::with_capacity(assignment.len());
        for (member, target) in assignment_spec.members.into_iter().zip(assignment) {
            let is_new = member.owned != target || !self.group.targets.contains_key(&member.member);
            let target = Arc::new(target);
            // Write only the targets that changed, so that a rebalance does not need a record for
            // every member (`TargetAssignmentBuilder`).
            if is_new && (!self.is_inherited_target(&member.member, &target)) {
                self.decision
                    .records
                    .push(ConsumerRecord::Target(member.member.clone(), Some(Arc::clone(&target))));
            }
            if member.member == self.id {
                member_target = Arc::clone(&target);
            }
            assigned.push((member.member, (*target).clone()));
        }
        self.decision.records.push(ConsumerRecord::TargetEpoch(Some(self.epoch.epoch)));
        // Kafka's new group already has an empty target, so this one does not delay the next.
        if !(self.group.epoch.epoch == 0 && self.awaits_pattern()) {
            let epoch = self.epoch.epoch;
            let decided = facts::assignment_decided(self.group, epoch, assignor, assigned);
            self.decision.facts.push(decided);
        }
        member_target
    }

    /// Runs an assignor, and returns its input and the partitions of each member in that input.
    fn assign(&self, assignor: Assignor) -> (AssignmentSpec, Vec<Vec<TopicPartition>>) {
        let common = self.common_subscription(assignor);
        let spec = self.assignment_spec(common);
        let assignment = match assignor {
            Assignor::Range => assign_consecutive_ranges(&spec, &self.members()),
            // If all members have the same subscription, each can take any partition, so equal
            // quotas balance the group. Otherwise, partitions move one at a time until no move
            // improves the balance (`UniformHeterogeneousAssignmentBuilder`).
            Assignor::Uniform if common.is_some() && spec.is_homogeneous() => {
                assignor.assign(&spec)
            }
            Assignor::Uniform => heterogeneous::assign(&spec),
        };
        (spec, assignment)
    }

    /// Returns whether this request triggers a new target assignment. Only heartbeats trigger
    /// assignments. If a member joins too soon after the previous assignment, it receives its
    /// partitions in a later heartbeat.
    fn computes_target(&self) -> bool {
        self.epoch.epoch > self.group.target_epoch && self.group.may_assign(self.environment)
    }

    /// Returns whether the `replace` method has already written this target assignment for a
    /// replaced static member.
    fn is_inherited_target(&self, member: &MemberId, target: &[TopicPartition]) -> bool {
        *member == self.id
            && !self.replaced.is_empty()
            && self.previous_target(member).is_some_and(|previous| **previous == *target)
    }

    /// Returns the member's previous target assignment, or the target of the member that it
    /// replaces.
    fn previous_target(&self, member: &MemberId) -> Option<&Arc<Vec<TopicPartition>>> {
        let owner =
            if *member == self.id { self.replaced.first().unwrap_or(member) } else { member };
        self.group.targets.get(owner)
    }

    /// Returns the subscription that the assignor applies to all members, if the group counts as
    /// homogeneous. If that type is outdated, a member can get a target that it cannot take, or the
    /// whole group can lose its partitions, until the new pattern is resolved.
    fn common_subscription(&self, assignor: Assignor) -> Option<&MemberMetadata> {
        let members = self.members();
        let is_homogeneous = if self.decision.metadata_seen.is_some() {
            self.group.have_same_subscription(members.values().copied(), false)
        } else {
            self.group.is_homogeneous
        };
        let members = members.into_iter();
        let typical = match assignor {
            Assignor::Range => members.min_by_key(|(_, it)| (it.instance.is_none(), &it.instance)),
            // Hash order decides in Kafka.
            Assignor::Uniform => members.min_by_key(|(id, _)| **id == self.id),
        };
        typical.map(|(_, metadata)| metadata).filter(|_| is_homogeneous)
    }

    fn assignment_spec(&self, common: Option<&MemberMetadata>) -> AssignmentSpec {
        let subscribed = self.subscribed();
        let metadata = self.members();
        let topics: SortedMap<TopicId, u32> = subscribed.partitions(metadata.values().copied());
        let members = metadata.into_iter().map(|(id, metadata)| MemberSpec {
            member: id.clone(),
            topics: subscribed.for_member(common.unwrap_or(metadata)),
            owned: self.previous_target(id).map(|target| target.to_vec()).unwrap_or_default(),
        });
        AssignmentSpec { members: members.collect(), topics }
    }

    fn reconcile(self, target: &[TopicPartition]) -> Decision<Arc<CurrentAssignment>> {
        let target_epoch =
            if self.computes_target() { self.epoch.epoch } else { self.group.target_epoch };
        let mut inputs =
            ReconcileInputs { epoch: target_epoch, target, owned: self.owned.as_deref() };
        // The target can be older than the member's subscription.
        let may_change = self.has_new_subscription || !self.before.is_reconciled_to(target_epoch);
        // Source: `CurrentAssignmentBuilder.updateCurrentAssignment`.
        let topics = may_change.then(|| self.subscribed().for_member(&self.metadata));
        let subscribed_target: Vec<TopicPartition>;
        if let Some(topics) = &topics {
            subscribed_target =
                target.iter().copied().filter(|it| topics.contains(&it.topic)).collect();
            inputs.target = &subscribed_target;
        }
        let new_topics = topics.as_deref().filter(|_| self.has_new_subscription);
        let mut current =
            reconcile::step(&self.before, inputs, new_topics, |partition| self.is_held(partition));
        let revoked = &self.before.current.revoking;
        // Source: `ConsumerGroupMember.resetAssignedPartitionsEpochsToZero`.
        if !revoked.is_empty() && current.revoking.is_empty() {
            let returned =
                Arc::make_mut(&mut current).since.iter_mut().filter(|(it, _)| revoked.contains(it));
            returned.for_each(|(_, epoch)| *epoch = target_epoch);
        }
        let mut decision = self.decision;
        if current != self.before.current {
            assert!(
                current.epoch >= self.before.current.epoch
                    || self.before.current.epoch <= JOIN_GROUP_MEMBER_EPOCH,
                "a member epoch never decreases"
            );
            decision
                .records
                .push(ConsumerRecord::Current(self.id.clone(), Some(Arc::clone(&current))));
            decision.facts.extend(facts::member_reconciled(self.group, &self.id, &current));
        }
        // A classic member has join and sync timers instead of a revocation timer.
        if self.metadata.classic.is_none()
            && (current != self.before.current || self.before.is_classic())
        {
            decision.timers.push(revocation_timer(&self.id, &current, &self.metadata));
        }
        decision.with_response(current)
    }

    /// Returns whether another member holds the partition. A replaced member's partitions are
    /// already part of its replacement's assignment.
    fn is_held(&self, partition: TopicPartition) -> bool {
        // Source: `CurrentAssignmentBuilder.computeNextAssignment`.
        let is_own = self.before.current.revoking.contains(&partition);
        let is_inherited = |holder| self.replaced.contains(holder);
        self.group.holder(partition).is_some_and(|holder| !is_own && !is_inherited(holder))
    }
}

/// Assigns consecutive ranges regardless of the previous assignment, as Kafka's `RangeAssignor`
/// does. Static members get the first ranges, in the order of their instance IDs. The result is in
/// the order of `spec.members`.
fn assign_consecutive_ranges(
    spec: &AssignmentSpec,
    metadata: &SortedMap<&MemberId, &MemberMetadata>,
) -> Vec<Vec<TopicPartition>> {
    let mut order: Vec<_> = spec.members.iter().zip(metadata.values()).collect();
    order.stable_sort_by_key(|(_, metadata)| {
        (metadata.instance.is_none(), metadata.instance.clone())
    });
    let members =
        order.into_iter().map(|(member, _)| MemberSpec { owned: Vec::new(), ..member.clone() });
    let ordered = AssignmentSpec { members: members.collect(), topics: spec.topics.clone() };
    let ranges = Assignor::Range.assign(&ordered);
    let by_id: SortedMap<MemberId, Vec<TopicPartition>> =
        ordered.members.into_iter().map(|member| member.member).zip(ranges).collect();
    by_id.into_values().collect()
}

fn revocation_timer(
    id: &MemberId,
    current: &CurrentAssignment,
    metadata: &MemberMetadata,
) -> TimerUpdate {
    match current.state {
        MemberState::Unrevoked => TimerUpdate::Rebalance(id.clone(), metadata.rebalance_timeout),
        MemberState::Stable | MemberState::Unreleased => TimerUpdate::CancelRebalance(id.clone()),
    }
}
