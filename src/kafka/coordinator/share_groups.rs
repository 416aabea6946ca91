//! Handles the heartbeats and session timeouts of share groups in the group coordinator.
//!
//! Each change is applied to a copy of the group. The coordinator appends the difference as records
//! and then installs the copy, so a failed append leaves the group unchanged.
//!
//! Source: Kafka's `GroupCoordinatorService` and `GroupMetadataManager`.

use std::sync::Arc;

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::share::ShareGroup;
use super::records::GroupRecord;
use super::requests::TryHandler;
use super::runtime::PendingReply;
use super::shard::Group;
use super::writes::CoordinatorTimer;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupId, LeaveReason, MemberFacts, MemberId, ShareFact};
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{
    SHARE_FINAL_EPOCH, SHARE_INITIAL_EPOCH, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};

impl TryHandler<ShareGroupHeartbeatRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &ShareGroupHeartbeatRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let lacks_topics = request.epoch == SHARE_INITIAL_EPOCH
            && request.topics.as_ref().is_none_or(Vec::is_empty);
        if request.group.is_empty()
            || request.member.is_empty()
            || request.epoch < SHARE_FINAL_EPOCH
            || lacks_topics
        {
            return Err(ErrorCode::InvalidRequest);
        }
        let shard_id = self.shard_of(&request.group, ctx)?;
        let response = if request.epoch == SHARE_FINAL_EPOCH {
            self.remove_share_member(
                shard_id,
                &request.group,
                &request.member,
                LeaveReason::Left,
                ctx,
            )?;
            ShareGroupHeartbeatResponse {
                member: request.member.clone(),
                epoch: request.epoch,
                ..Default::default()
            }
        } else {
            self.share_heartbeat(shard_id, request, ctx)?
        };
        self.reply_when_committed(
            shard_id,
            PendingReply { reply_to, response: response.into(), request: request.clone().into() },
            ctx,
        );
        Ok(())
    }
}

impl GroupCoordinator {
    /// Returns a copy of a share group. Returns GROUP_ID_NOT_FOUND if the ID belongs to another
    /// type of group, or if the group does not exist and `may_create` is `false`.
    pub(super) fn share_group(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        may_create: bool,
    ) -> Result<ShareGroup, ErrorCode> {
        let shard = self.shard_mut(shard_id);
        match shard.groups.get(id) {
            Some(Group::Share(group)) => Ok((**group).clone()),
            None if may_create && !shard.is_simple(id) => Ok(ShareGroup::default()),
            _ => Err(ErrorCode::GroupIdNotFound),
        }
    }

    /// Appends the changes to a share group and installs the changed group.
    pub(super) fn store_share_group(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        group: ShareGroup,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let before = match self.shard_mut(shard_id).groups.get(id) {
            Some(Group::Share(before)) => Some(&**before),
            _ => None,
        };
        let records: Vec<_> = group
            .changes_since(before)
            .into_iter()
            .map(|record| GroupRecord::Share(id.clone(), record))
            .collect();
        if !records.is_empty() {
            self.append(shard_id, &records, ctx)?;
        }
        self.shard_mut(shard_id).groups.insert(id.clone(), Group::Share(Box::new(group)));
        Ok(())
    }

    fn share_heartbeat(
        &mut self,
        shard_id: TopicPartition,
        request: &ShareGroupHeartbeatRequest,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<ShareGroupHeartbeatResponse, ErrorCode> {
        let (id, config) = (&request.group, ctx.share_config(&request.group));
        let mut group = self.share_group(shard_id, id, request.epoch == SHARE_INITIAL_EPOCH)?;
        let (before, assignment_epoch) =
            (group.members.get(&request.member).cloned(), group.metadata.assignment_epoch);
        if before.is_none() && group.members.len() >= ctx.config.share_max_size as usize {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let member = group.heartbeat(request, ctx.topics, &config, ctx.mono())?;
        let assignment = (group.metadata.assignment_epoch != assignment_epoch)
            .then(|| Arc::new(group.target_assignment()));
        let is_overdue = |at: &tribunal_model::time::Instant| {
            at.plus(ctx.config.share_initialize_retry_interval) <= ctx.mono()
        };
        let is_missing = |partition: &TopicPartition| {
            !group.is_initialized(partition)
                && group.requested_at.get(partition).is_none_or(is_overdue)
        };
        let missing = group
            .subscribed_partitions()
            .filter(is_missing)
            .map(|partition| (partition, None))
            .collect();
        self.initialize_share_state(shard_id, (id, group), missing, None, ctx)?;
        if before.is_none() {
            let (client, topics) = (Arc::clone(&member.client), member.topics.clone());
            let member = Arc::new(MemberFacts {
                member: request.member.clone(),
                instance: None,
                client,
                topics,
            });
            ctx.emit(ShareFact::ShareMemberJoined { group: id.clone(), member });
        }
        if let Some(assignment) = assignment {
            ctx.emit(ShareFact::ShareAssignmentDecided { group: id.clone(), assignment });
        }
        self.restart_share_session(id, &request.member, ctx);
        // After an error or a lost response, the member sends its subscription again and receives
        // its assignment again.
        let is_needed = request.topics.is_some()
            || (request.epoch != member.epoch && ctx.is_repaired(Repair::RepeatShareAssignment))
            || before.is_none_or(|before| before.assigned != member.assigned);
        Ok(ShareGroupHeartbeatResponse {
            error: None,
            member: request.member.clone(),
            epoch: member.epoch,
            heartbeat_interval: config.heartbeat_interval,
            assignment: is_needed.then(|| member.assigned.clone()),
        })
    }

    pub(super) fn restart_share_session(
        &mut self,
        id: &GroupId,
        member: &MemberId,
        ctx: &CoordinatorContext<'_, '_>,
    ) {
        let at = ctx.mono().plus(ctx.share_config(id).session_timeout);
        self.runtime.timers.set(
            CoordinatorTimer::ShareSession(id.clone(), member.clone()),
            at,
            ctx.causal_context(),
        );
    }

    pub(super) fn expire_share_session(
        &mut self,
        id: &GroupId,
        member: &MemberId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Ok(shard_id) = self.shard_of(id, ctx) else { return };
        let removed =
            self.remove_share_member(shard_id, id, member, LeaveReason::SessionExpired, ctx);
        // If the records cannot be appended, retry later. Otherwise the member's partitions would
        // never be reassigned.
        if removed.is_err_and(ErrorCode::is_retriable) {
            let retry_at = ctx.mono().plus(ctx.config.share_heartbeat_interval);
            self.runtime.timers.set(
                CoordinatorTimer::ShareSession(id.clone(), member.clone()),
                retry_at,
                ctx.causal_context(),
            );
        }
    }

    fn remove_share_member(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        member: &MemberId,
        reason: LeaveReason,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let mut group = self.share_group(shard_id, id, false)?;
        if !group.members.contains_key(member) {
            return Err(ErrorCode::UnknownMemberId);
        }
        group.remove(member, ctx.topics);
        self.store_share_group(shard_id, id, group, ctx)?;
        self.runtime.timers.cancel(CoordinatorTimer::ShareSession(id.clone(), member.clone()));
        ctx.emit(ShareFact::ShareMemberLeft {
            group: id.clone(),
            member: member.clone(),
            why: reason,
        });
        Ok(())
    }
}
