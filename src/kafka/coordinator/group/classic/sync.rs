//! Handles SyncGroup (API 14) and the sync phase of a classic rebalance. The group leader sends the
//! assignment, and the coordinator writes it to `__consumer_offsets`. Once the write is committed,
//! each member receives its partitions in its SyncGroup response.
//!
//! Source: Kafka's `classicGroupSync`; KAFKA-12890 (the sync phase timeout).

use tribunal_model::internal::Repair;
use tribunal_model::sorted::SortedMap;

use super::join::join_error_response;
use super::member::ClassicMember;
use super::{ClassicGroup, ClassicOutcome, ClassicRules, ClassicTimer};
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupState, LeaveReason, MemberId};
use tribunal_model::protocol::{NamedPartition, SyncGroupRequest, SyncGroupResponse};

impl ClassicGroup {
    /// Handles a SyncGroup request, which asks for the member's partitions. The leader's request
    /// also contains the assignment for the whole group.
    ///
    /// Returns UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION,
    /// INCONSISTENT_GROUP_PROTOCOL or REBALANCE_IN_PROGRESS if the request is rejected.
    pub fn sync(
        &mut self,
        request: &SyncGroupRequest,
        reply_to: ReplyTo,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) -> Result<(), ErrorCode> {
        self.check_member(
            &request.member,
            request.instance.as_ref().filter(|_| rules.variants.static_member_fencing.is_on()),
        )?;
        if request.generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        // Reject a member that expects a different assignor from the one that the group selected.
        if request.protocol.is_some() && request.protocol != self.protocol {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        match self.state {
            GroupState::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            GroupState::CompletingRebalance => {
                self.await_assignment(request, reply_to, out);
                Ok(())
            }
            GroupState::Stable => {
                // The assignment is already final, so respond immediately to a late or retried
                // SyncGroup request.
                self.respond_with_assignment(reply_to, &request.member, out);
                self.cancel_sync_timer_if_all_synced(out);
                Ok(())
            }
            GroupState::Empty
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => Err(ErrorCode::UnknownMemberId),
        }
    }

    fn await_assignment(
        &mut self,
        request: &SyncGroupRequest,
        reply_to: ReplyTo,
        out: &mut ClassicOutcome,
    ) {
        if let Some(member) = self.members.get_mut(&request.member) {
            member.awaiting_sync = Some(reply_to);
            member.has_synced = true;
        }
        if self.leader.as_ref() != Some(&request.member) {
            return;
        }
        let mut assignment: SortedMap<MemberId, Vec<NamedPartition>> =
            request.assignments.iter().cloned().collect();
        // The members receive the first assignment of a generation. If the leader retries with another
        // one, Kafka stores that too, and the next coordinator loads it.
        if self.has_uncommitted_assignment {
            let differs = self.second_assignment.is_some()
                || self.members.iter().any(|(id, member)| {
                    assignment.get(id).map_or(&[][..], Vec::as_slice) != member.assignment
                });
            if differs && !self.repairs.contains(Repair::StoreFirstAssignment) {
                self.second_assignment = Some(assignment);
                out.writes = true;
            }
            return;
        }
        for (id, member) in &mut self.members {
            // If the leader's assignment omits a member, that member receives no partitions.
            member.assignment = assignment.remove(id).unwrap_or_default();
        }
        assert!(
            request.generation == self.generation,
            "an assignment must belong to the current generation"
        );
        self.has_uncommitted_assignment = true;
        out.writes = true;
    }

    /// Called when the write of a generation's assignment has been committed or has failed.
    pub fn assignment_written(
        &mut self,
        generation: i32,
        written: Result<(), ErrorCode>,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        // Ignore the result if another rebalance started while the assignment was being written.
        if generation != self.generation
            || self.state != GroupState::CompletingRebalance
            || !self.has_uncommitted_assignment
        {
            return;
        }
        // If the write failed, the members must rejoin, because a new coordinator would not know
        // about this assignment.
        if let Err(code) = written {
            self.reject_syncs(code, out);
            self.prepare_rebalance(rules, out);
            return;
        }
        self.has_uncommitted_assignment = false;
        self.transition_to(GroupState::Stable, rules, out);
        self.cancel_sync_timer_if_all_synced(out);
        for id in self.members.keys().cloned().collect::<Vec<_>>() {
            let Some(member) = self.members.get_mut(&id) else { continue };
            let session = Some(member.session_timeout);
            if let Some(reply_to) = member.awaiting_sync.take() {
                self.respond_with_assignment(reply_to, &id, out);
                // Restart the session timer, which was suspended while the SyncGroup request was
                // pending.
                out.timers.push((ClassicTimer::Session(id), session));
            }
        }
    }

    fn respond_with_assignment(
        &mut self,
        reply_to: ReplyTo,
        id: &MemberId,
        out: &mut ClassicOutcome,
    ) {
        assert!(self.state == GroupState::Stable, "an assignment must be stored before it is sent");
        let protocol = self.protocol.clone();
        let Some(member) = self.members.get_mut(id) else { return };
        member.has_synced = true;
        let response =
            SyncGroupResponse { error: None, protocol, assignment: member.assignment.clone() };
        out.replies.push((reply_to, response.into()));
    }

    /// Discards the current generation's assignment and rejects all pending SyncGroup requests.
    pub(super) fn reject_syncs(&mut self, code: ErrorCode, out: &mut ClassicOutcome) {
        self.has_uncommitted_assignment = false;
        for (id, member) in &mut self.members {
            member.assignment = Vec::new();
            if let Some(reply_to) = member.awaiting_sync.take() {
                out.replies.push((reply_to, sync_error_response(code).into()));
                out.timers.push((ClassicTimer::Session(id.clone()), Some(member.session_timeout)));
            }
        }
    }

    fn cancel_sync_timer_if_all_synced(&self, out: &mut ClassicOutcome) {
        if !self.awaits_replaced_member && self.members.values().all(|member| member.has_synced) {
            out.timers.push((ClassicTimer::Sync, None));
        }
    }

    /// Removes the members that did not send SyncGroup within the rebalance timeout. The timeout
    /// also applies to a stable group, because those members' partitions would otherwise have no
    /// consumer (KAFKA-12890).
    pub fn on_sync_timeout(&mut self, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        let expects_sync =
            matches!(self.state, GroupState::CompletingRebalance | GroupState::Stable);
        let late =
            self.members.iter().filter(|(_, member)| !member.has_synced).map(|(id, _)| id.clone());
        let late: Vec<MemberId> = late.filter(|_| expects_sync).collect();
        if late.is_empty() && !(expects_sync && self.awaits_replaced_member) {
            return;
        }
        for id in &late {
            self.remove(id, LeaveReason::RebalanceTimedOut, out);
        }
        self.prepare_rebalance(rules, out);
        self.maybe_complete_join(rules, out);
    }

    /// Rejects the pending JoinGroup and SyncGroup requests of a member that is being removed or
    /// replaced.
    pub(super) fn reject_waiting(
        &self,
        id: &MemberId,
        member: &mut ClassicMember,
        code: ErrorCode,
        out: &mut ClassicOutcome,
    ) {
        if let Some(reply_to) = member.awaiting_sync.take() {
            out.replies.push((reply_to, sync_error_response(code).into()));
        }
        if let Some(reply_to) = member.awaiting_join.take() {
            out.replies.push((reply_to, join_error_response(id, code).into()));
        }
    }
}

fn sync_error_response(code: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse { error: Some(code), protocol: None, assignment: Vec::new() }
}
