//! Handles ConsumerGroupHeartbeat (API 68, KIP-848). A member uses this single request to join the
//! group, keep its session alive, acknowledge revocations, receive partitions and leave.
//!
//! Invariant: the coordinator fences a member that does not send its current epoch, with two
//! exceptions. A fenced member may rejoin under its old ID with epoch 0 (KAFKA-19233). A member
//! that missed the last response may send its previous epoch, provided that it owns only partitions
//! in its current assignment.
//!
//! Invariant: an instance ID belongs to one process until that process leaves with epoch -2 or its
//! session expires.
//!
//! Source: Kafka's `GroupMetadataManager.consumerGroupHeartbeat`; KIP-848.

use std::sync::Arc;

use super::Environment;
use super::member::{
    CurrentAssignment, JOIN_GROUP_MEMBER_EPOCH, LEAVE_GROUP_MEMBER_EPOCH,
    LEAVE_GROUP_STATIC_MEMBER_EPOCH, Member, MemberMetadata,
};
use super::member_update::{MemberUpdate, update_member};
use super::record::{Decision, TimerUpdate};
use super::state::ConsumerGroup;
use crate::coordinator::assignor::Assignor;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{InstanceId, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use tribunal_model::sorted::StableSort;

/// A [`Decision`] that contains a ConsumerGroupHeartbeat response.
pub type HeartbeatDecision = Decision<ConsumerGroupHeartbeatResponse>;

impl ConsumerGroup {
    /// Handles a ConsumerGroupHeartbeat request. If the group does not exist and the heartbeat has
    /// epoch 0, the caller first creates the group with [`ConsumerGroup::new`]. If the group does
    /// not exist and the epoch is not 0, the caller returns GROUP_ID_NOT_FOUND.
    ///
    /// Returns INVALID_REQUEST, UNSUPPORTED_ASSIGNOR or INVALID_REGULAR_EXPRESSION if the request
    /// is invalid. Returns GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH,
    /// FENCED_INSTANCE_ID or UNRELEASED_INSTANCE_ID if the member is rejected.
    pub fn heartbeat(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        environment: Environment<'_>,
    ) -> Result<HeartbeatDecision, ErrorCode> {
        validate(request, environment)?;
        if request.epoch < JOIN_GROUP_MEMBER_EPOCH {
            let left = self.leave(request, environment)?;
            return Ok(left.with_response(ConsumerGroupHeartbeatResponse {
                error: None,
                member: request.member.clone(),
                epoch: request.epoch,
                heartbeat_interval: environment.timings.heartbeat_interval,
                assignment: None,
            }));
        }
        self.check_size(request, environment)?;
        let update = self.member_update(request)?;
        let before = Arc::clone(&update.before.current);
        let mut decision = update_member(self, update, environment)?;
        let session = environment.timings.session_timeout;
        // Every accepted heartbeat restarts the session timer.
        decision.timers.push(TimerUpdate::Session(request.member.clone(), session));
        let current = Arc::clone(&decision.answer);
        // Kafka sends a new assignment only once. If that response goes to a late heartbeat on an
        // abandoned connection, nothing consumes the new partitions although the group is stable.
        let must_repeat = self.repairs.contains(Repair::RepeatAssignment)
            && !self.is_assignment_reported(request, &current);
        Ok(decision.with_response(build_response(
            request,
            &before,
            &current,
            must_repeat,
            environment,
        )))
    }

    /// Returns whether the member's most recently reported partitions match its current assignment.
    /// Returns `true` if the member has not reported any partitions yet.
    fn is_assignment_reported(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        current: &CurrentAssignment,
    ) -> bool {
        match &request.owned {
            Some(owned) => {
                let mut owned = owned.clone();
                owned.stable_sort();
                owned == current.assigned
            }
            None => {
                self.reported(&request.member).is_none_or(|reported| reported == current.assigned)
            }
        }
    }

    /// Returns GROUP_MAX_SIZE_REACHED if a new member tries to join a full group. As in Kafka, a
    /// static member that returns with a different member ID counts as a new member.
    fn check_size(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        environment: Environment<'_>,
    ) -> Result<(), ErrorCode> {
        let is_full = u32::try_from(self.members.len())
            .is_ok_and(|size| size >= environment.config.group_consumer_max_size);
        // Existing members stay in the group even if the size limit is lowered
        // (`GroupMetadataManager.throwIfConsumerGroupIsFull`).
        let is_new = !self.members.contains_key(&request.member);
        if is_full && is_new { Err(ErrorCode::GroupMaxSizeReached) } else { Ok(()) }
    }

    fn member_update(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<MemberUpdate, ErrorCode> {
        let mut owned = request.owned.clone();
        if let Some(owned) = &mut owned {
            owned.stable_sort();
        }
        let (before, replaces) = match &request.instance {
            None => (self.dynamic_member(request, owned.as_deref())?, None),
            Some(instance) => self.static_member_update(request, instance, owned.as_deref())?,
        };
        let metadata = updated_metadata(&before, request);
        let id = request.member.clone();
        let replaces = replaces.filter(|old| *old != id);
        Ok(MemberUpdate { id, before, replaces, metadata, owned, is_downgrade: false })
    }

    /// Returns a dynamic member's state before the request, or fails with UNKNOWN_MEMBER_ID or
    /// FENCED_MEMBER_EPOCH.
    fn dynamic_member(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        owned: Option<&[TopicPartition]>,
    ) -> Result<Member, ErrorCode> {
        match self.members.get(&request.member) {
            Some(member) => {
                check_epoch(&member.current, request.epoch, owned)?;
                Ok(member.clone())
            }
            None if request.epoch == JOIN_GROUP_MEMBER_EPOCH => Ok(Member::new()),
            None => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Returns a static member's state before the request, and the ID of any member that it
    /// replaces.
    ///
    /// Fails with UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, FENCED_MEMBER_EPOCH or
    /// UNRELEASED_INSTANCE_ID if the member is rejected.
    fn static_member_update(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        instance: &InstanceId,
        owned: Option<&[TopicPartition]>,
    ) -> Result<(Member, Option<MemberId>), ErrorCode> {
        let existing = self
            .static_members
            .get(instance)
            .and_then(|id| self.members.get(id).map(|member| (id, member)));
        let Some((id, member)) = existing else {
            let is_new = request.epoch == JOIN_GROUP_MEMBER_EPOCH;
            return if is_new {
                Ok((Member::new(), None))
            } else {
                Err(ErrorCode::UnknownMemberId)
            };
        };
        if request.epoch != JOIN_GROUP_MEMBER_EPOCH {
            if *id != request.member {
                return Err(ErrorCode::FencedInstanceId);
            }
            check_epoch(&member.current, request.epoch, owned)?;
            return Ok((member.clone(), None));
        }
        // Kafka does not recognize a member that rejoins because it missed its join response or was
        // fenced. That member gets the fatal error below.
        if self.repairs.contains(Repair::AcceptStaticRejoin)
            && *id == request.member
            && !member.has_left_temporarily()
        {
            return Ok((member.clone(), None));
        }
        // The old process still appears to be alive, so the new process must wait for it to leave
        // or time out. During an upgrade, a consumer-protocol member may replace a classic member
        // immediately.
        if !member.has_left_temporarily() && !member.is_classic() {
            return Err(ErrorCode::UnreleasedInstanceId);
        }
        Ok((member.successor(), Some(id.clone())))
    }
}

/// Validates the fields of a heartbeat. Returns INVALID_REQUEST or UNSUPPORTED_ASSIGNOR if the
/// request is invalid.
pub(crate) fn validate(
    request: &ConsumerGroupHeartbeatRequest,
    environment: Environment<'_>,
) -> Result<(), ErrorCode> {
    let is_empty = |text: &Option<String>| text.as_ref().is_some_and(String::is_empty);
    let has_empty_instance = request.instance.as_ref().is_some_and(|instance| instance.is_empty());
    if request.group.is_empty()
        || request.member.is_empty()
        || has_empty_instance
        || is_empty(&request.rack)
    {
        return Err(ErrorCode::InvalidRequest);
    }
    match request.epoch {
        ..LEAVE_GROUP_STATIC_MEMBER_EPOCH => return Err(ErrorCode::InvalidRequest),
        LEAVE_GROUP_STATIC_MEMBER_EPOCH if request.instance.is_none() => {
            return Err(ErrorCode::InvalidRequest);
        }
        LEAVE_GROUP_STATIC_MEMBER_EPOCH | LEAVE_GROUP_MEMBER_EPOCH => return Ok(()),
        JOIN_GROUP_MEMBER_EPOCH => {
            // A joining member must not own any partitions, because its previous partitions may
            // have been reassigned.
            let owns_nothing = request.owned.as_ref().is_some_and(Vec::is_empty);
            let has_no_subscription = request.topics.is_none() && request.pattern.is_none();
            if request.rebalance_timeout.is_none() || !owns_nothing || has_no_subscription {
                return Err(ErrorCode::InvalidRequest);
            }
        }
        _ => {}
    }
    let Some(preferred) = &request.assignor else { return Ok(()) };
    let is_known = Assignor::from_name(preferred).is_some()
        && environment.config.group_consumer_assignors.0.contains(preferred);
    if is_known { Ok(()) } else { Err(ErrorCode::UnsupportedAssignor) }
}

/// Returns FENCED_MEMBER_EPOCH if the given epoch is not valid for the member.
fn check_epoch(
    current: &CurrentAssignment,
    epoch: i32,
    owned: Option<&[TopicPartition]>,
) -> Result<(), ErrorCode> {
    // If the response with the new epoch was lost, the member may continue as long as it owns only
    // partitions in its current assignment (KIP-848).
    let has_missed_last_response = epoch == current.previous_epoch
        && owned.is_some_and(|owned| {
            owned.iter().all(|partition| current.assigned.binary_search(partition).is_ok())
        });
    if epoch == current.epoch
        || epoch == JOIN_GROUP_MEMBER_EPOCH
        || (epoch < current.epoch && has_missed_last_response)
    {
        Ok(())
    } else {
        Err(ErrorCode::FencedMemberEpoch)
    }
}

/// Merges a heartbeat, which may omit unchanged fields, into the member's metadata. Returns `None`
/// if nothing changed. A classic member that sends a ConsumerGroupHeartbeat request switches to the
/// consumer protocol.
fn updated_metadata(
    before: &Member,
    request: &ConsumerGroupHeartbeatRequest,
) -> Option<MemberMetadata> {
    let old = &*before.metadata;
    let has_no_changes = request.rack.is_none()
        && request.rebalance_timeout.is_none()
        && request.topics.is_none()
        && request.pattern.is_none()
        && request.assignor.is_none();
    if has_no_changes
        && old.instance == request.instance
        && old.client == request.client
        && old.classic.is_none()
    {
        return None;
    }
    let topics = request.topics.as_ref().map(|topics| {
        let mut topics = topics.clone();
        topics.stable_sort();
        topics.dedup();
        topics
    });
    // An empty pattern removes the pattern subscription, whereas an omitted pattern leaves it
    // unchanged.
    let pattern = match &request.pattern {
        Some(pattern) => Some(pattern.clone()).filter(|pattern| !pattern.is_empty()),
        None => old.pattern.clone(),
    };
    let metadata = MemberMetadata {
        instance: request.instance.clone().or_else(|| old.instance.clone()),
        rack: request.rack.clone().or_else(|| old.rack.clone()),
        client: request.client.clone(),
        rebalance_timeout: request.rebalance_timeout.unwrap_or(old.rebalance_timeout),
        topics: topics.unwrap_or_else(|| old.topics.clone()),
        pattern,
        assignor: request.assignor.clone().or_else(|| old.assignor.clone()),
        classic: None,
    };
    let is_joining = before.current.epoch == JOIN_GROUP_MEMBER_EPOCH;
    (is_joining || metadata != *old).then_some(metadata)
}

/// Builds a heartbeat response. The response includes the assignment if the member is joining, sent
/// a full request, or has a new assignment.
fn build_response(
    request: &ConsumerGroupHeartbeatRequest,
    before: &CurrentAssignment,
    current: &CurrentAssignment,
    must_repeat: bool,
    environment: Environment<'_>,
) -> ConsumerGroupHeartbeatResponse {
    let is_full_request = request.rebalance_timeout.is_some()
        && (request.topics.is_some() || request.pattern.is_some())
        && request.owned.is_some();
    let includes_assignment = request.epoch == JOIN_GROUP_MEMBER_EPOCH
        || is_full_request
        || before.assigned != current.assigned
        || must_repeat;
    ConsumerGroupHeartbeatResponse {
        error: None,
        member: request.member.clone(),
        epoch: current.epoch,
        heartbeat_interval: environment.timings.heartbeat_interval,
        assignment: includes_assignment.then(|| current.assigned.clone()),
    }
}
