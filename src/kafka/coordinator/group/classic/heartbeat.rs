//! Handles Heartbeat (API 12), LeaveGroup (API 13) and session expiry for a classic group. A
//! heartbeat restarts the member's session timer, and the heartbeat response indicates whether the
//! member must rejoin. When a member leaves or its session expires, the coordinator removes the
//! member and starts a rebalance.
//!
//! Source: Kafka's `classicGroupHeartbeat`, `classicGroupLeave` and
//! `expireClassicGroupMemberHeartbeat`.

use super::{ClassicGroup, ClassicMember, ClassicOutcome, ClassicRules, ClassicTimer};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupState, InstanceId, LeaveReason, MemberId};
use tribunal_model::protocol::{HeartbeatRequest, LeaveGroupRequest, LeaveGroupResponse};

impl ClassicGroup {
    /// Handles a Heartbeat request and restarts the member's session timer. The caller sends the
    /// result as the response.
    ///
    /// Returns UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID or ILLEGAL_GENERATION if the sender is not a
    /// current member. Returns REBALANCE_IN_PROGRESS if the member must rejoin.
    pub fn heartbeat(
        &mut self,
        request: &HeartbeatRequest,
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
        // Restart the session timer regardless of the group state, because a member that must
        // rejoin is still alive.
        if let Some(member) = self.members.get(&request.member) {
            out.timers.push((
                ClassicTimer::Session(request.member.clone()),
                Some(member.session_timeout),
            ));
        }
        match self.state {
            GroupState::Stable | GroupState::CompletingRebalance => Ok(()),
            GroupState::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            GroupState::Empty
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Handles a LeaveGroup request. The response contains a separate error code for each member in
    /// the request.
    pub fn leave(
        &mut self,
        request: &LeaveGroupRequest,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) -> LeaveGroupResponse {
        let left = request.members.iter().map(|(id, instance)| {
            let left = self.remove_leaving(id, instance.as_ref(), out);
            (id.clone(), left.err())
        });
        let members: Vec<(MemberId, Option<ErrorCode>)> = left.collect();
        // Start a single rebalance, no matter how many members left.
        if members.iter().any(|(_, error)| error.is_none()) {
            self.rebalance(rules, out);
        }
        LeaveGroupResponse { error: None, members }
    }

    fn remove_leaving(
        &mut self,
        id: &MemberId,
        instance: Option<&InstanceId>,
        out: &mut ClassicOutcome,
    ) -> Result<(), ErrorCode> {
        // A pending member is leaving before it has joined with its assigned ID (KIP-394), so the
        // rebalance no longer needs to wait for it.
        if self.pending_members.remove(id) {
            out.timers.push((ClassicTimer::PendingMember(id.clone()), None));
            return Ok(());
        }
        // An operator can remove a static member by instance ID alone (KIP-345), whereas a member
        // that leaves voluntarily sends its member ID.
        let by_instance = instance
            .filter(|_| id.is_empty())
            .map(|instance| self.static_members.get(instance).cloned());
        let (id, reason) = match by_instance {
            Some(found) => (found.ok_or(ErrorCode::UnknownMemberId)?, LeaveReason::Removed),
            None => {
                self.check_member(id, instance)?;
                (id.clone(), LeaveReason::Left)
            }
        };
        self.remove(&id, reason, out);
        Ok(())
    }

    /// Removes a member whose session has expired, or a new member that has waited too long for its
    /// first generation.
    pub fn on_session_timeout(
        &mut self,
        member: &MemberId,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        // A member is not expected to send heartbeats while its JoinGroup or SyncGroup request is
        // pending.
        let is_expired = |member: &ClassicMember| {
            member.is_new || (member.awaiting_join.is_none() && member.awaiting_sync.is_none())
        };
        if self.members.get(member).is_some_and(is_expired) {
            self.remove(member, LeaveReason::SessionExpired, out);
            self.rebalance(rules, out);
            self.complete_join_if_all_joined(rules, out);
        }
    }

    /// Removes a member or a pending member on behalf of a response fault. Does nothing if the
    /// member is unknown.
    pub fn remove_by_fault(
        &mut self,
        member: &MemberId,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        if self.pending_members.remove(member) {
            out.timers.push((ClassicTimer::PendingMember(member.clone()), None));
        } else if self.members.contains_key(member) {
            self.remove(member, LeaveReason::Injected, out);
            self.rebalance(rules, out);
        } else {
            return;
        }
        self.complete_join_if_all_joined(rules, out);
    }

    /// Removes a pending member that never joined with its assigned member ID (KIP-394).
    pub fn on_pending_member_timeout(
        &mut self,
        member: &MemberId,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        if self.pending_members.remove(member) {
            self.complete_join_if_all_joined(rules, out);
        }
    }

    /// Rejects all pending JoinGroup and SyncGroup requests before the group is discarded.
    pub fn reject_all(&mut self, code: ErrorCode, out: &mut ClassicOutcome) {
        for (id, mut member) in std::mem::take(&mut self.members) {
            self.reject_waiting(&id, &mut member, code, out);
        }
    }

    /// Returns the effects of a failed upgrade to the consumer protocol, or `None` if the group can be
    /// upgraded. Kafka first rejects the pending requests, and then throws an exception if a member has
    /// no subscription for the selected assignor. During the first rebalance, none is selected yet.
    pub(crate) fn fail_upgrade(&mut self) -> Option<ClassicOutcome> {
        if self.members.values().all(|it| self.protocol().is_some_and(|name| it.supports(name))) {
            return None;
        }
        Some(self.reject_pending_requests())
    }

    /// Rejects the pending requests, which is the first step of an upgrade.
    pub(crate) fn reject_pending_requests(&mut self) -> ClassicOutcome {
        let mut out = ClassicOutcome::default();
        let mut members = std::mem::take(&mut self.members);
        // Source: `GroupMetadataManager.convertToConsumerGroup`.
        for (id, member) in &mut members {
            if member.awaiting_join.is_none() && member.awaiting_sync.is_none() {
                continue;
            }
            self.reject_waiting(id, member, ErrorCode::RebalanceInProgress, &mut out);
            // Source: `ClassicGroup.completeAllJoinFutures`.
            if member.is_new {
                let timeout = Some(member.idle_timeout());
                out.timers.push((ClassicTimer::Session(id.clone()), timeout));
            } else {
                self.has_failed_upgrade = true;
            }
        }
        self.members = members;
        out
    }

    /// Starts a rebalance after a member was removed. If a rebalance is already in progress, checks
    /// whether the join phase can now complete.
    pub fn rebalance(&mut self, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        match self.state {
            GroupState::Stable | GroupState::CompletingRebalance => {
                self.prepare_rebalance(rules, out);
                self.maybe_complete_join(rules, out);
            }
            GroupState::PreparingRebalance => self.maybe_complete_join(rules, out),
            GroupState::Empty
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => {}
        }
    }

    /// Removes a member from the group, rejects its pending requests and emits a MemberLeft event.
    pub(super) fn remove(&mut self, id: &MemberId, reason: LeaveReason, out: &mut ClassicOutcome) {
        let Some(mut member) = self.members.remove(id) else { return };
        // Kafka completes only a pending JoinGroup request, so a SyncGroup request times out
        // (`GroupMetadataManager.removeCurrentMemberFromClassicGroup`).
        if matches!(reason, LeaveReason::Left | LeaveReason::Removed) {
            member.awaiting_sync = None;
        }
        self.reject_waiting(id, &mut member, ErrorCode::UnknownMemberId, out);
        // Keep the instance ID mapping if another process has already taken over the instance ID.
        if let Some(instance) = &member.instance
            && self.static_members.get(instance) == Some(id)
        {
            self.static_members.remove(instance);
        }
        // The successor remains the leader if it rejoins before the join phase ends.
        if self.leader.as_ref() == Some(id) {
            // Source: `ClassicGroup.remove`.
            self.leader = self.members.keys().next().cloned();
        }
        out.timers.push((ClassicTimer::Session(id.clone()), None));
        out.facts.push(GroupFact::MemberLeft {
            group: self.id.clone(),
            member: id.clone(),
            why: reason,
        });
    }
}
