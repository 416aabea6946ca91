//! Supports classic members in a consumer-protocol group during a rolling upgrade (KIP-848). The
//! coordinator computes the target assignment itself and uses it to respond to JoinGroup,
//! SyncGroup, Heartbeat and LeaveGroup requests. There is no group leader, and no member waits for
//! the others.
//!
//! A classic member advances toward its target assignment only by rejoining. The coordinator
//! triggers a rejoin by responding to a heartbeat with REBALANCE_IN_PROGRESS. A member must rejoin
//! if its epoch is behind `rejoin_epoch`, if it must revoke partitions, or if the partitions that
//! it is waiting for have been released.
//!
//! Invariant: a classic member's generation equals its member epoch.
//!
//! Source: Kafka's `classicGroupJoinToConsumerGroup` and related methods; KIP-848.

use tribunal_model::internal::{Repair, hash_map_order};
use tribunal_model::sorted::{SortedMap, SortedSet, StableSort};

use super::Environment;
use super::member::{ClassicMemberMetadata, Member, MemberMetadata, MemberState};
use super::member_update::{MemberUpdate, update_member};
use super::migration::{DowngradeCause, allows_downgrade, maybe_downgrade};
use super::record::{Decision, TimerUpdate};
use super::state::ConsumerGroup;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{InstanceId, LeaveReason, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest,
    LeaveGroupResponse, Subscription, SyncGroupRequest, SyncGroupResponse,
};

use crate::coordinator::group::classic::join_response;

impl ConsumerGroup {
    /// Handles a JoinGroup request from a classic member. A dynamic member without an ID receives
    /// `new_member_id` in a MEMBER_ID_REQUIRED response (KIP-394).
    ///
    /// Returns INVALID_SESSION_TIMEOUT, GROUP_MAX_SIZE_REACHED, INCONSISTENT_GROUP_PROTOCOL,
    /// UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID or UNRELEASED_INSTANCE_ID if the member cannot join.
    pub fn join(
        &self,
        request: &JoinGroupRequest,
        new_member_id: &MemberId,
        environment: Environment<'_>,
    ) -> Result<Decision<JoinGroupResponse>, ErrorCode> {
        self.check_join(request, environment)?;
        let Some((protocol, subscription)) = request.protocols.first() else {
            return Err(ErrorCode::InconsistentGroupProtocol);
        };
        let is_unknown = request.member.is_empty();
        // The client must join with its assigned ID in a second request, so that retries do not add
        // duplicate members (KIP-394).
        if is_unknown && request.instance.is_none() {
            return Ok(Decision::from_response(join_response(
                new_member_id,
                -1,
                None,
                Some(ErrorCode::MemberIdRequired),
            )));
        }
        let id = if is_unknown { new_member_id } else { &request.member };
        let (before, replaces) = match &request.instance {
            Some(instance) => self.static_classic_member(&request.member, instance)?,
            None => (self.members.get(id).cloned().unwrap_or_default(), None),
        };
        let owned = owned_partitions(subscription, environment);
        let mut metadata = member_metadata(request, subscription);
        metadata.assignor.clone_from(&before.metadata.assignor);
        let is_new =
            replaces.is_some() || !self.members.contains_key(id) || metadata != *before.metadata;
        let replaces_member = replaces.is_some();
        let is_downgrade = replaces.as_ref().is_some_and(|old| self.downgrades(old, environment));
        let update = MemberUpdate {
            id: id.clone(),
            before,
            replaces,
            metadata: is_new.then_some(metadata),
            owned: Some(owned),
            is_downgrade,
        };
        let mut decision = update_member(self, update, environment)?;
        decision.timers.push(TimerUpdate::CancelJoin(id.clone()));
        if !is_downgrade {
            decision.timers.push(TimerUpdate::Session(id.clone(), request.session_timeout));
            decision.timers.push(TimerUpdate::Sync(id.clone(), request.rebalance_timeout));
        }
        if replaces_member {
            maybe_downgrade(self, &mut decision, DowngradeCause::MemberReplaced, environment);
            order_after_downgrade(&mut decision, id);
        }
        let generation = decision.answer.epoch;
        Ok(decision.with_response(join_response(id, generation, Some(protocol.clone()), None)))
    }

    /// Returns whether the group becomes a classic group once a classic member has replaced `old`.
    /// The coordinator then computes no target, because the classic leader assigns the partitions.
    fn downgrades(&self, old: &MemberId, environment: Environment<'_>) -> bool {
        allows_downgrade(environment)
            && self.members.len() <= environment.config.group_max_size as usize
            && self.members.iter().all(|(id, member)| id == old || member.is_classic())
    }

    fn check_join(
        &self,
        request: &JoinGroupRequest,
        environment: Environment<'_>,
    ) -> Result<(), ErrorCode> {
        let config = environment.config;
        let allowed = config.group_min_session_timeout..=config.group_max_session_timeout;
        if !allowed.contains(&request.session_timeout) {
            return Err(ErrorCode::InvalidSessionTimeout);
        }
        let is_full = u32::try_from(self.members.len())
            .is_ok_and(|size| size >= config.group_consumer_max_size);
        if is_full && !self.members.contains_key(&request.member) {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let common = self.common_protocols();
        let is_common = |name: &String| common.as_ref().is_none_or(|common| common.contains(name));
        if request.protocols.iter().any(|(name, _)| is_common(name)) {
            Ok(())
        } else {
            Err(ErrorCode::InconsistentGroupProtocol)
        }
    }

    /// Looks up a static classic member. Returns the member's previous state and the ID of any
    /// member that it replaces. Fails with UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID.
    fn static_classic_member(
        &self,
        id: &MemberId,
        instance: &InstanceId,
    ) -> Result<(Member, Option<MemberId>), ErrorCode> {
        let existing = self
            .static_members
            .get(instance)
            .and_then(|id| self.members.get(id).map(|member| (id, member)));
        match existing {
            None if id.is_empty() => Ok((Member::new(), None)),
            None => Err(ErrorCode::UnknownMemberId),
            Some((existing, member)) if id.is_empty() => {
                Ok((member.successor(), Some(existing.clone())))
            }
            Some((existing, member)) if existing == id => Ok((member.clone(), None)),
            Some(_) => Err(ErrorCode::FencedInstanceId),
        }
    }

    /// Handles a SyncGroup request. The response contains either the member's current assignment or
    /// REBALANCE_IN_PROGRESS.
    ///
    /// Returns UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, INCONSISTENT_GROUP_PROTOCOL or
    /// ILLEGAL_GENERATION if the request is rejected.
    pub fn sync(
        &self,
        request: &SyncGroupRequest,
        environment: Environment<'_>,
    ) -> Result<Decision<SyncGroupResponse>, ErrorCode> {
        let (member, classic) = self.classic_member(&request.member, request.instance.as_ref())?;
        let protocol = classic.protocols.first().map(|(name, _)| name.clone());
        if request.protocol.is_some() && request.protocol != protocol {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if request.generation != member.current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        let timeout = member.metadata.rebalance_timeout;
        // A member that is behind `rejoin_epoch` must rejoin. A member in the Unrevoked state is
        // exempt, because it has already rejoined and needs the SyncGroup response to learn which
        // partitions to revoke (`throwIfRebalanceInProgress`).
        if self.rejoin_epoch() > member.current.epoch
            && member.current.state != MemberState::Unrevoked
        {
            let error = Some(ErrorCode::RebalanceInProgress);
            let mut decision = Decision::from_response(SyncGroupResponse {
                error,
                protocol: None,
                assignment: Vec::new(),
            });
            decision.timers.push(TimerUpdate::Join(request.member.clone(), timeout));
            return Ok(decision);
        }
        let assigned = member
            .current
            .assigned
            .iter()
            .filter_map(|partition| environment.topics.named(*partition));
        let mut decision = Decision::from_response(SyncGroupResponse {
            error: None,
            protocol,
            assignment: assigned.collect(),
        });
        decision.timers.push(TimerUpdate::CancelSync(request.member.clone()));
        decision.timers.push(TimerUpdate::Session(request.member.clone(), classic.session_timeout));
        Ok(decision)
    }

    /// Handles a Heartbeat request from a classic member. Returns UNKNOWN_MEMBER_ID,
    /// FENCED_INSTANCE_ID or ILLEGAL_GENERATION if the sender is not a current member.
    pub fn classic_heartbeat(
        &self,
        request: &HeartbeatRequest,
    ) -> Result<Decision<HeartbeatResponse>, ErrorCode> {
        let (member, classic) = self.classic_member(&request.member, request.instance.as_ref())?;
        let current = &member.current;
        if request.generation != current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        let can_advance = match current.state {
            MemberState::Stable => false,
            MemberState::Unrevoked => true,
            MemberState::Unreleased => self.is_target_free(&request.member, member),
        };
        let error = (current.epoch < self.rejoin_epoch() || can_advance)
            .then_some(ErrorCode::RebalanceInProgress);
        let mut decision = Decision::from_response(HeartbeatResponse { error });
        decision.timers.push(TimerUpdate::Session(request.member.clone(), classic.session_timeout));
        // Start the join timer, because a member that keeps sending heartbeats without rejoining
        // would block the other members.
        if error.is_some() {
            decision
                .timers
                .push(TimerUpdate::Join(request.member.clone(), member.metadata.rebalance_timeout));
        }
        Ok(decision)
    }

    /// Returns the epoch that classic members must reach by rejoining. This is the target epoch,
    /// so that no member rejoins while the next assignment is delayed.
    ///
    /// If all members are classic, only a rejoin can trigger the next assignment. The partitions of
    /// a member that has left then stay unassigned, as in Kafka.
    fn rejoin_epoch(&self) -> i32 {
        // Source: `GroupMetadataManager.classicGroupHeartbeatToConsumerGroup`.
        if self.repairs.contains(Repair::RejoinAtGroupEpoch)
            && self.members.values().all(Member::is_classic)
        {
            self.epoch()
        } else {
            self.target_epoch
        }
    }

    /// Returns whether all partitions that the member is waiting for have been released by their
    /// previous owners.
    fn is_target_free(&self, id: &MemberId, member: &Member) -> bool {
        // Wait until all of the partitions are free, so that the member rejoins once rather than
        // once per partition.
        let missing = self
            .target(id)
            .iter()
            .filter(|target| member.current.assigned.binary_search(target).is_err());
        missing.copied().all(|partition| self.holder(partition).is_none())
    }

    /// Handles a LeaveGroup request from a classic member or from an operator, who may remove
    /// members of either protocol.
    #[must_use]
    pub fn classic_leave(
        &self,
        request: &LeaveGroupRequest,
        environment: Environment<'_>,
    ) -> Decision<LeaveGroupResponse> {
        let mut removed = SortedSet::new();
        let mut responses = Vec::new();
        for (id, instance) in &request.members {
            let leaving = match instance {
                // An operator identifies a static member by its instance ID alone (KIP-345).
                Some(instance) if id.is_empty() => {
                    self.static_members.get(instance).cloned().ok_or(ErrorCode::UnknownMemberId)
                }
                Some(_) | None => self.any_member(id, instance.as_ref()).map(|_| id.clone()),
            };
            responses.push((id.clone(), leaving.as_ref().err().copied()));
            removed.extend(leaving);
        }
        let is_by_operator = request.members.iter().all(|(id, _)| id.is_empty());
        let reason = if is_by_operator { LeaveReason::Removed } else { LeaveReason::Left };
        self.remove_members(&removed, reason, environment)
            .with_response(LeaveGroupResponse { error: None, members: responses })
    }

    /// Looks up a classic member. Returns UNKNOWN_MEMBER_ID if the member is unknown or uses the
    /// consumer protocol, and FENCED_INSTANCE_ID if it has been replaced.
    fn classic_member(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<(&Member, &ClassicMemberMetadata), ErrorCode> {
        let member = self.any_member(id, instance)?;
        member
            .metadata
            .classic
            .as_ref()
            .map(|classic| (member, classic))
            .ok_or(ErrorCode::UnknownMemberId)
    }

    /// Looks up a member of either protocol. Returns UNKNOWN_MEMBER_ID if the member is unknown,
    /// and FENCED_INSTANCE_ID if it has been replaced.
    fn any_member(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<&Member, ErrorCode> {
        if let Some(instance) = instance {
            let existing = self.static_members.get(instance).ok_or(ErrorCode::UnknownMemberId)?;
            if existing != id {
                return Err(ErrorCode::FencedInstanceId);
            }
        }
        self.members.get(id).ok_or(ErrorCode::UnknownMemberId)
    }

    /// Returns the assignors that all classic members support, or `None` if the group has no
    /// classic members.
    fn common_protocols(&self) -> Option<SortedSet<String>> {
        let classic = self.members.values().filter_map(|member| member.metadata.classic.as_ref());
        let supported =
            classic.map(|classic| classic.protocols.iter().map(|(name, _)| name.clone()).collect());
        supported.reduce(|common: SortedSet<String>, supported| {
            common.intersection(&supported).cloned().collect()
        })
    }

    /// Returns the most preferred assignor among those that all classic members support.
    pub(super) fn common_protocol(&self) -> Option<String> {
        let common = self.common_protocols()?;
        let mut votes: SortedMap<&str, usize> = SortedMap::new();
        for classic in self.members.values().filter_map(|member| member.metadata.classic.as_ref()) {
            if let Some((name, _)) =
                classic.protocols.iter().find(|(name, _)| common.contains(name))
            {
                *votes.entry(name).or_default() += 1;
            }
        }
        let winner = votes
            .iter()
            .min_by_key(|(name, votes)| (std::cmp::Reverse(**votes), hash_map_order(name)));
        winner.map(|(name, _)| (*name).to_owned())
    }
}

/// Moves the member that has just joined to the end, because the first member of the classic group
/// becomes its leader (`ClassicGroup.fromConsumerGroup`).
fn order_after_downgrade<T>(decision: &mut Decision<T>, joined: &MemberId) {
    if let Some(classic) = &mut decision.downgrade {
        classic.members.stable_sort_by_key(|member| member.member == *joined);
    }
}

fn member_metadata(request: &JoinGroupRequest, subscription: &Subscription) -> MemberMetadata {
    let mut topics = subscription.topics.clone();
    topics.stable_sort();
    topics.dedup();
    MemberMetadata {
        instance: request.instance.clone(),
        rack: subscription.rack.clone(),
        client: request.client.clone(),
        rebalance_timeout: request.rebalance_timeout,
        topics,
        pattern: None,
        assignor: None,
        classic: Some(ClassicMemberMetadata {
            session_timeout: request.session_timeout,
            protocols: request.protocols.clone(),
        }),
    }
}

/// Returns the partitions that a classic member owns, in sorted order. Kafka trusts the member's
/// list even if it is from an older generation.
fn owned_partitions(
    subscription: &Subscription,
    environment: Environment<'_>,
) -> Vec<TopicPartition> {
    let partitions = subscription.owned.iter();
    let supported =
        partitions.filter_map(|owned| environment.topics.partition(&owned.topic, owned.partition));
    let mut owned: Vec<TopicPartition> = supported.collect();
    owned.stable_sort();
    owned
}
