//! Routes JoinGroup, SyncGroup, Heartbeat, LeaveGroup and ConsumerGroupHeartbeat requests to their
//! groups.
//!
//! A group uses either the classic protocol or the consumer protocol at any given time, and the
//! implementation of that protocol handles the group's requests. The coordinator then appends the
//! resulting records, updates the timers and sends the responses. During a rolling upgrade, a
//! consumer-protocol group can also contain classic members (KIP-848).
//!
//! Source: Kafka's `GroupCoordinatorService` and `GroupMetadataManager`.

use std::sync::Arc;

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::errors;
use super::group::classic::{ClassicGroup, ClassicOutcome};
use super::group::consumer::{ConsumerGroup, Decision, JOIN_GROUP_MEMBER_EPOCH};
use super::migration::{classic_group_from, snapshot_classic_group};
use super::pattern_record::PatternRecord;
use super::records::GroupRecord;
use super::runtime::PendingReply;
use super::shard::Group;
use super::writes::{DelayedWrite, OnCommit};
use tribunal_model::context::ReplyTo;
use tribunal_model::dispatch;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupId, GroupState, LeaveReason, MemberId};
use tribunal_model::ids::{Offset, Step, TopicPartition};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, HeartbeatRequest,
    HeartbeatResponse, JoinGroupRequest, LeaveGroupRequest, LeaveGroupResponse, Request, Response,
    SyncGroupRequest,
};
use tribunal_model::security::Permissions;
use tribunal_model::time::CausalContext;

/// A handler for the requests of one API. Each implementation is located next to the logic for that
/// API.
pub(super) trait TryHandler<R> {
    /// Handles a request. If the handler returns an error, it has not responded, and the caller
    /// must reject the whole request with that error.
    fn try_handle(
        &mut self,
        request: &R,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode>;
}

/// A classic protocol request that is valid only for an existing group.
#[derive(Clone, Copy)]
enum MemberRequest<'a> {
    Sync(&'a SyncGroupRequest),
    Heartbeat(&'a HeartbeatRequest),
    Leave(&'a LeaveGroupRequest),
}

impl MemberRequest<'_> {
    fn group(&self) -> &GroupId {
        match self {
            Self::Sync(request) => &request.group,
            Self::Heartbeat(request) => &request.group,
            Self::Leave(request) => &request.group,
        }
    }

    fn to_request(self) -> Request {
        match self {
            Self::Sync(request) => request.clone().into(),
            Self::Heartbeat(request) => request.clone().into(),
            Self::Leave(request) => request.clone().into(),
        }
    }
}

impl GroupCoordinator {
    /// Handles a request from a group member or an operator. Each request receives one response,
    /// either immediately or after the records that it depends on are committed.
    pub fn handle(
        &mut self,
        request: &Request,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let result = errors::validate(request, ctx).and_then(
            |()| dispatch!(GroupCoordinator: request => self.try_handle(request, reply_to, ctx)),
        );
        if let Err(code) = result {
            let response = errors::response(request, code);
            ctx.reply(reply_to, response);
        }
    }

    /// Removes a member that a response fault has reported as unknown. Does nothing if this broker
    /// does not coordinate the group or if the group has no such member.
    pub fn remove_member(
        &mut self,
        id: &GroupId,
        member: &MemberId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Ok(shard_id) = self.shard_of(id, ctx) else { return };
        match self.shard_mut(shard_id).groups.get_mut(id) {
            Some(Group::Classic(group)) => {
                let mut out = ClassicOutcome::default();
                group.remove_by_fault(member, ctx.classic_rules(), &mut out);
                self.apply_classic_outcome(shard_id, id, out, ctx);
            }
            Some(Group::Consumer(group)) if group.members().contains_key(member) => {
                let decision = group.remove_members(
                    &[member.clone()].into(),
                    LeaveReason::Injected,
                    ctx.environment(id),
                );
                // If the records cannot be appended, the member stays in the group until it rejoins
                // or its session expires.
                let _ = self.apply_decision(shard_id, id, decision, ctx);
            }
            Some(Group::Consumer(_) | Group::Share(_)) | None => {}
        }
    }
}

impl TryHandler<JoinGroupRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &JoinGroupRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let result = self.join_group(request.clone(), reply_to, ctx);
        emit_if_fenced(&request.group, &request.member, result, ctx)
    }
}

impl TryHandler<SyncGroupRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &SyncGroupRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let result = self.handle_member_request(MemberRequest::Sync(request), reply_to, ctx);
        emit_if_fenced(&request.group, &request.member, result, ctx)
    }
}

impl TryHandler<HeartbeatRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &HeartbeatRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let result = self.handle_member_request(MemberRequest::Heartbeat(request), reply_to, ctx);
        emit_if_fenced(&request.group, &request.member, result, ctx)
    }
}

impl TryHandler<Box<ConsumerGroupHeartbeatRequest>> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &Box<ConsumerGroupHeartbeatRequest>,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        // Clients that use the first version of this API rely on the coordinator to generate their
        // member ID (KIP-1082).
        if request.member.is_empty() && request.epoch == JOIN_GROUP_MEMBER_EPOCH {
            let member = self.generate_member_id(&request.client, ctx);
            return self.consumer_group_heartbeat(
                &ConsumerGroupHeartbeatRequest { member, ..(**request).clone() },
                reply_to,
                ctx,
            );
        }
        let result = self.consumer_group_heartbeat(request, reply_to, ctx);
        emit_if_fenced(&request.group, &request.member, result, ctx)
    }
}

impl TryHandler<LeaveGroupRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &LeaveGroupRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        match self.handle_member_request(MemberRequest::Leave(request), reply_to, ctx) {
            // Since KIP-345, a LeaveGroup request can list several members and the response has an
            // error code for each. An unknown group is therefore reported as UNKNOWN_MEMBER_ID per
            // member rather than as a top-level error.
            Err(ErrorCode::UnknownMemberId) => {
                let members = request
                    .members
                    .iter()
                    .map(|(member, _)| (member.clone(), Some(ErrorCode::UnknownMemberId)));
                ctx.reply(
                    reply_to,
                    LeaveGroupResponse { error: None, members: members.collect() }.into(),
                );
                Ok(())
            }
            result => result,
        }
    }
}

impl GroupCoordinator {
    /// Removes an empty consumer-protocol group, which becomes a classic group as soon as a classic
    /// member joins it (KIP-848).
    fn remove_empty_consumer_group(
        &mut self,
        shard_id: TopicPartition,
        request: &JoinGroupRequest,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let id = &request.group;
        let tombstones = match self.shard_mut(shard_id).groups.get(id) {
            Some(Group::Consumer(group)) if group.members().is_empty() => group.tombstones(),
            _ => return Ok(()),
        };
        let record = |tombstone| GroupRecord::Consumer(id.clone(), tombstone);
        let records = Vec::from_iter(tombstones.into_iter().map(record));
        // A request with a member ID is going to be rejected, but Kafka has removed the group from
        // its memory by then.
        let hides = !request.member.is_empty() && !ctx.is_repaired(Repair::KeepOffsetsVisible);
        // Source: `GroupMetadataManager.classicGroupJoinToClassicGroup`.
        let unwritten = if hides {
            records
        } else {
            self.append(shard_id, &records, ctx)?;
            Vec::new()
        };
        self.shard_mut(shard_id).groups.remove(id);
        if hides {
            self.shard_mut(shard_id).hidden.insert(id.clone(), unwritten);
        }
        Ok(())
    }

    fn join_group(
        &mut self,
        request: JoinGroupRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard_id = self.shard_of(&request.group, ctx)?;
        // Validate the request before creating the group, so that a rejected request does not leave
        // an empty group behind.
        ClassicGroup::check_session_timeout(&request, ctx.classic_rules())?;
        let new_member_id = self.generate_member_id(&request.client, ctx);
        let id = request.group.clone();
        self.remove_empty_consumer_group(shard_id, &request, ctx)?;
        if !self.shard_mut(shard_id).groups.contains_key(&id) {
            self.create_classic_group(shard_id, &request, ctx)?;
        }
        match self.shard_mut(shard_id).groups.get_mut(&id).ok_or(ErrorCode::UnknownMemberId)? {
            Group::Classic(group) => {
                // Only dynamic members are pending, so Kafka fails with an internal error
                // (`GroupMetadataManager.classicGroupJoinExistingMember`).
                if request.instance.is_some() && group.pending_members().contains(&request.member) {
                    return Err(ErrorCode::UnknownServerError);
                }
                let mut out = ClassicOutcome::default();
                let joined =
                    group.join(&request, reply_to, &new_member_id, ctx.classic_rules(), &mut out);
                // Apply the outcome even if the request is rejected, because a member that exceeds
                // the group size limit is removed.
                self.apply_classic_outcome(shard_id, &id, out, ctx);
                joined
            }
            Group::Share(_) => Err(ErrorCode::InconsistentGroupProtocol),
            Group::Consumer(group) => {
                let (decision, response) =
                    group.join(&request, &new_member_id, ctx.environment(&id))?.split();
                let reply = PendingReply { reply_to, response, request: request.into() };
                self.apply_decision_and_reply(shard_id, &id, decision, reply, ctx)
            }
        }
    }

    /// Creates a classic group when its first member joins. Returns UNKNOWN_MEMBER_ID if the member
    /// already has an ID. A member can have an ID at this point only if it belonged to an earlier
    /// group with the same name.
    fn create_classic_group(
        &mut self,
        shard_id: TopicPartition,
        request: &JoinGroupRequest,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        if !request.member.is_empty() {
            return Err(ErrorCode::UnknownMemberId);
        }
        let mut group = ClassicGroup::new(request.group.clone(), ctx.wall());
        group.repairs = ctx.repairs();
        // As in Kafka, persist the empty group, so that the next coordinator loads it and can
        // delete it if it stays empty. A group that a commit has recreated is not new to Kafka.
        if !self.shard_mut(shard_id).unwritten.contains_key(&request.group) {
            let value = Some(Arc::new(group.to_value()));
            self.append(shard_id, &[GroupRecord::Classic(request.group.clone(), value)], ctx)?;
        }
        self.shard_mut(shard_id)
            .groups
            .insert(request.group.clone(), Group::Classic(Box::new(group)));
        Ok(())
    }

    /// Forwards a classic member's request to its group. Returns UNKNOWN_MEMBER_ID if the group
    /// does not exist, and otherwise propagates the group's error.
    fn handle_member_request(
        &mut self,
        request: MemberRequest<'_>,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let id = request.group();
        let shard_id = self.shard_of(id, ctx)?;
        match self.shard_mut(shard_id).groups.get_mut(id).ok_or(ErrorCode::UnknownMemberId)? {
            Group::Classic(group) => {
                let mut out = ClassicOutcome::default();
                let result = handle_by_classic_group(group, request, reply_to, ctx, &mut out);
                self.apply_classic_outcome(shard_id, id, out, ctx);
                if let Some(response) = result? {
                    let reply = PendingReply { reply_to, response, request: request.to_request() };
                    self.reply_when_committed(shard_id, reply, ctx);
                }
                Ok(())
            }
            Group::Share(_) => Err(ErrorCode::UnknownMemberId),
            Group::Consumer(group) => {
                let environment = ctx.environment(id);
                let (decision, response) = match request {
                    MemberRequest::Sync(request) => group.sync(request, environment)?.split(),
                    MemberRequest::Heartbeat(request) => group.classic_heartbeat(request)?.split(),
                    MemberRequest::Leave(request) => {
                        group.classic_leave(request, environment).split()
                    }
                };
                let reply = PendingReply { reply_to, response, request: request.to_request() };
                self.apply_decision_and_reply(shard_id, id, decision, reply, ctx)
            }
        }
    }

    fn consumer_group_heartbeat(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let id = &request.group;
        let shard_id = self.shard_of(id, ctx)?;
        // Source: `GroupMetadataManager.maybeUpdateRegularExpressions`.
        let resolves = request.epoch >= JOIN_GROUP_MEMBER_EPOCH
            && match self.shard_mut(shard_id).groups.get_mut(id) {
                Some(Group::Consumer(group)) => {
                    group.is_resolution_due(request, ctx.topics, ctx.config, ctx.mono())
                }
                _ => request.pattern.as_ref().is_some_and(|pattern| !pattern.is_empty()),
            };
        let decision = self.decide_heartbeat(shard_id, request, ctx)?;
        if !ctx.is_repaired(Repair::UpgradeWhileForming)
            && let Some(Group::Classic(group)) = self.shard_mut(shard_id).groups.get_mut(id)
            && let Some(out) = group.fail_upgrade()
        {
            self.apply_classic_outcome(shard_id, id, out, ctx);
            return Err(ErrorCode::UnknownServerError);
        }
        let (decision, response) = decision.split();
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        self.apply_decision_and_reply(shard_id, id, decision, reply, ctx)?;
        // Store the member's list of owned partitions last, because a new member is not in the
        // group until its records have been applied.
        if let (Some(Group::Consumer(group)), Some(owned)) =
            (self.shard_mut(shard_id).groups.get_mut(id), &request.owned)
        {
            group.set_reported_partitions(&request.member, owned);
        }
        if resolves {
            self.resolve_after_heartbeat(shard_id, id, ctx);
        }
        Ok(())
    }

    /// Passes a heartbeat to its group, which a joining member may first create or upgrade.
    fn decide_heartbeat(
        &mut self,
        shard_id: TopicPartition,
        request: &ConsumerGroupHeartbeatRequest,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<Decision<ConsumerGroupHeartbeatResponse>, ErrorCode> {
        let id = &request.group;
        let environment = ctx.environment(id);
        let is_joining = request.epoch == JOIN_GROUP_MEMBER_EPOCH;
        let repairs = ctx.repairs();
        let new_group = || {
            let mut group = ConsumerGroup::new(id.clone());
            group.repairs = repairs;
            group
        };
        match self.shard_mut(shard_id).groups.get(id) {
            Some(Group::Consumer(group)) => group.heartbeat(request, environment),
            None if is_joining => new_group().heartbeat(request, environment),
            // An empty classic group is replaced regardless of the migration policy, whereas a
            // group with members is upgraded (KIP-848).
            Some(Group::Classic(group)) if is_joining && group.state() == GroupState::Empty => {
                new_group().heartbeat(request, environment)
            }
            Some(Group::Classic(group)) if is_joining => {
                let classic = snapshot_classic_group(group, ctx);
                ConsumerGroup::upgrade_with(id, &classic, request, environment, repairs)
                    .map_err(|code| self.reject_upgrade(shard_id, id, code, ctx))
            }
            None | Some(Group::Classic(_)) if repairs.contains(Repair::RejoinDeletedGroup) => {
                Err(ErrorCode::UnknownMemberId)
            }
            None | Some(Group::Classic(_) | Group::Share(_)) => Err(ErrorCode::GroupIdNotFound),
        }
    }

    /// Matches the group's patterns against the topics that the heartbeat's sender may describe.
    fn resolve_after_heartbeat(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(Group::Consumer(group)) = self.shard_mut(shard_id).groups.get_mut(id) else {
            return;
        };
        let client = ctx.peer();
        let permissions =
            client.map(|peer| Permissions::new(&peer.identity, ctx.config, ctx.image.acls()));
        let (decision, patterns) =
            group.refresh_matches(ctx.topics, permissions, ctx.mono(), ctx.wall());
        // The resolution is a background task, so the heartbeat's response does not await it.
        let heartbeat = ctx.causal_context();
        ctx.resume(CausalContext { origin: Step::NONE, ..heartbeat });
        // If this write fails, a later heartbeat repeats the work.
        let _ = self.apply_decision_with_patterns(shard_id, id, decision, patterns, ctx);
        ctx.resume(heartbeat);
    }

    /// Applies a `Decision` to a consumer-protocol group and responds once its records are
    /// committed.
    fn apply_decision_and_reply(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        decision: Decision<()>,
        reply: PendingReply,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        match self.apply_decision(shard_id, id, decision, ctx)? {
            Some(end) => self.delay_until_committed(
                shard_id,
                end,
                OnCommit::Reply { reply, other_writes: Vec::new() },
                ctx,
            ),
            None => self.reply_when_committed(shard_id, reply, ctx),
        }
        Ok(())
    }

    /// Appends and applies the records of a `Decision` for a consumer-protocol group. Returns the
    /// offset after the records, or `None` if there are no records to append. If
    /// [`GroupCoordinator::append`] fails, its error is returned and the group is unchanged.
    pub(super) fn apply_decision(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        decision: Decision<()>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<Option<Offset>, ErrorCode> {
        self.apply_decision_with_patterns(shard_id, id, decision, Vec::new(), ctx)
    }

    /// Like [`GroupCoordinator::apply_decision`], for a batch that also stores resolved patterns.
    fn apply_decision_with_patterns(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        mut decision: Decision<()>,
        mut patterns: Vec<PatternRecord>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<Option<Offset>, ErrorCode> {
        if let Some(Group::Consumer(group)) = self.shard_mut(shard_id).groups.get_mut(id) {
            group.note_topic_changes(ctx.topics);
            patterns.extend(group.pattern_tombstones(&decision.records));
        } else {
            // Kafka rebuilds a new group from its records, so the next heartbeat refreshes it again.
            decision.metadata_seen = None;
        }
        // A migration writes the old group's tombstone and the new group's records in one batch. A
        // coordinator that replays the log therefore always sees either the old group or the new
        // group, never both or neither.
        let was_classic =
            matches!(self.shard_mut(shard_id).groups.get(id), Some(Group::Classic(_)));
        let mut records: Vec<GroupRecord> =
            if was_classic { vec![GroupRecord::Classic(id.clone(), None)] } else { Vec::new() };
        records.extend(
            decision.records.iter().map(|record| GroupRecord::Consumer(id.clone(), record.clone())),
        );
        let classic =
            decision.downgrade.as_ref().map(|handover| classic_group_from(id, handover, ctx));
        if let Some(group) = &classic {
            records.push(GroupRecord::Classic(id.clone(), Some(Arc::new(group.to_value()))));
        }
        let end = if records.is_empty() && patterns.is_empty() {
            None
        } else {
            Some(self.append_with_patterns(shard_id, &records, &patterns, ctx)?)
        };
        // The records are now in the log, and the remaining in-memory updates cannot fail.
        let before = self.shard_mut(shard_id).groups.get(id).map(Group::status);
        if was_classic && let Some(group) = self.shard_mut(shard_id).groups.remove(id) {
            self.cancel_timers(id, &group);
            // Reject the pending requests, so that their senders rejoin the upgraded group.
            reject_waiting_members(group, ErrorCode::RebalanceInProgress, ctx);
        }
        for record in &records {
            self.shard_mut(shard_id).apply_consumer(record);
        }
        // Look up the group after applying the records, because the records may have created it.
        if let Some(Group::Consumer(group)) = self.shard_mut(shard_id).groups.get_mut(id) {
            patterns.iter().for_each(|record| group.apply_pattern(record));
            group.date_resolution(Some(ctx.topics), ctx.mono(), ctx.wall());
            if let Some(version) = decision.metadata_seen {
                group.set_metadata_version(version);
            }
            let is_computed =
                decision.facts.iter().any(|it| matches!(it, GroupFact::AssignmentDecided { .. }));
            if is_computed {
                group.set_assigned_at(ctx.mono());
            }
        }
        for fact in decision.facts {
            ctx.emit(fact);
        }
        self.update_timers(id, decision.timers, ctx);
        if let (Some(group), Some(handover)) = (classic, decision.downgrade) {
            self.install_classic_group(shard_id, id, group, handover.rebalances, ctx);
            return Ok(end);
        }
        let after = self.shard_mut(shard_id).groups.get(id).map(Group::status);
        if let Some((kind, state, epoch)) = after.filter(|after| before != Some(*after)) {
            ctx.emit(GroupFact::GroupStateChanged { group: id.clone(), kind, state, epoch });
            if before.is_none_or(|(_, before, _)| before != state)
                || self.is_epoch_verified(shard_id, id, epoch)
            {
                self.assert_invariants(shard_id, id, ctx.mono());
            }
        }
        Ok(end)
    }

    /// Applies the side effects that a classic group has collected in a `ClassicOutcome`. If the
    /// group must be persisted, the responses are delayed until the write commits.
    pub(super) fn apply_classic_outcome(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        out: ClassicOutcome,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let has_new_state =
            out.facts.iter().any(|it| matches!(it, GroupFact::GroupStateChanged { .. }));
        for fact in out.facts {
            ctx.emit(fact);
        }
        self.update_classic_timers(id, out.timers, ctx);
        if has_new_state {
            self.assert_invariants(shard_id, id, ctx.mono());
        }
        if !out.writes {
            for (reply_to, response) in out.replies {
                ctx.reply(reply_to, response);
            }
            return;
        }
        let Some(Group::Classic(group)) = self.shard_mut(shard_id).groups.get(id) else { return };
        let (generation, value) = (group.generation(), Arc::new(group.to_value()));
        // Respond only after the commit, so that no member acts on state that the next coordinator
        // would not have.
        let on_commit =
            OnCommit::Assignment { group: id.clone(), generation, replies: out.replies };
        match self.append(shard_id, &[GroupRecord::Classic(id.clone(), Some(value))], ctx) {
            Ok(end) => self.delay_until_committed(shard_id, end, on_commit, ctx),
            Err(code) => {
                let write = DelayedWrite {
                    partition: shard_id,
                    end: Offset::ZERO,
                    causal_context: ctx.causal_context(),
                    on_commit,
                };
                self.fail_write(write, code, ctx);
            }
        }
    }

    /// Called when a write of a classic group has been committed or has failed. If `replies` has a
    /// JoinGroup response, the write was for the new ID of a static member.
    pub(super) fn replacement_written(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        replies: &[(ReplyTo, Response)],
        is_stored: bool,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(shard) = self.runtime.shards.get_mut(&shard_id.partition) else { return };
        let Some(Group::Classic(group)) = shard.groups.get_mut(id) else { return };
        let mut out = ClassicOutcome::default();
        for (_, response) in replies {
            if let Response::JoinGroup(join) = response
                && join.error.is_none()
            {
                group.replacement_written(&join.member, join.generation, is_stored, &mut out);
            }
        }
        self.apply_classic_outcome(shard_id, id, out, ctx);
    }

    /// Called when the write of a classic group's assignment has been committed or has failed.
    pub(super) fn assignment_written(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        generation: i32,
        written: Result<(), ErrorCode>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(shard) = self.runtime.shards.get_mut(&shard_id.partition) else { return };
        let Some(Group::Classic(group)) = shard.groups.get_mut(id) else { return };
        let before = group.state();
        let mut out = ClassicOutcome::default();
        group.assignment_written(generation, written, ctx.classic_rules(), &mut out);
        // Emit an event only if the write completed a rebalance. The group is also written when a
        // static member is replaced, but the assignment does not change in that case.
        if before == GroupState::CompletingRebalance && group.state() == GroupState::Stable {
            let assignment = Arc::new(super::shard::classic_assignment(group, ctx.topics));
            out.facts.insert(0, GroupFact::AssignmentDecided { group: id.clone(), assignment });
        }
        self.apply_classic_outcome(shard_id, id, out, ctx);
    }
}

/// Passes a member's request to a classic group and returns the response. Returns `None` for
/// SyncGroup, because the group responds once the assignment is committed.
fn handle_by_classic_group(
    group: &mut ClassicGroup,
    request: MemberRequest<'_>,
    reply_to: ReplyTo,
    ctx: &CoordinatorContext<'_, '_>,
    out: &mut ClassicOutcome,
) -> Result<Option<Response>, ErrorCode> {
    let rules = ctx.classic_rules();
    match request {
        MemberRequest::Sync(request) => group.sync(request, reply_to, rules, out).map(|()| None),
        MemberRequest::Heartbeat(request) => match group.heartbeat(request, rules, out) {
            Ok(()) => Ok(Some(HeartbeatResponse { error: None }.into())),
            // REBALANCE_IN_PROGRESS is a normal heartbeat response that asks the member to rejoin.
            Err(code @ ErrorCode::RebalanceInProgress) => {
                Ok(Some(HeartbeatResponse { error: Some(code) }.into()))
            }
            Err(code) => Err(code),
        },
        MemberRequest::Leave(request) => Ok(Some(group.leave(request, rules, out).into())),
    }
}

/// Rejects the pending JoinGroup and SyncGroup requests of a classic group that is being unloaded
/// or replaced.
pub(super) fn reject_waiting_members(
    group: Group,
    code: ErrorCode,
    ctx: &mut CoordinatorContext<'_, '_>,
) {
    if let Group::Classic(mut group) = group {
        let mut out = ClassicOutcome::default();
        group.reject_all(code, &mut out);
        for (reply_to, response) in out.replies {
            ctx.reply(reply_to, response);
        }
    }
}

/// Emits `MemberFenced` if the error means that the sender is not a current member of the group.
fn emit_if_fenced(
    group: &GroupId,
    member: &MemberId,
    result: Result<(), ErrorCode>,
    ctx: &mut CoordinatorContext<'_, '_>,
) -> Result<(), ErrorCode> {
    if let Err(
        code @ (ErrorCode::FencedInstanceId
        | ErrorCode::UnknownMemberId
        | ErrorCode::IllegalGeneration
        | ErrorCode::FencedMemberEpoch
        | ErrorCode::StaleMemberEpoch),
    ) = result
    {
        ctx.emit(GroupFact::MemberFenced { group: group.clone(), member: member.clone(), code });
    }
    result
}
