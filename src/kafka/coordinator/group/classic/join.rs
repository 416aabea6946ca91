//! Handles JoinGroup (API 11) and the join phase of a classic rebalance.
//!
//! When the first member joins an empty group, the coordinator waits
//! `group.initial.rebalance.delay.ms` for more members. Each time another member joins, the delay
//! is extended, up to the longest rebalance timeout (KIP-134). In any other rebalance, the
//! coordinator waits until all members have rejoined or the longest rebalance timeout expires. The
//! coordinator then removes the dynamic members that did not rejoin. Static members remain until
//! their sessions expire.
//!
//! Source: Kafka's `classicGroupJoin` and `completeClassicGroupJoin`; KIP-134, KIP-345, KIP-394,
//! KIP-814.

use std::sync::Arc;

use super::member::ClassicMember;
use super::{ClassicGroup, ClassicOutcome, ClassicRules, ClassicTimer};
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupState, LeaveReason, MemberFacts, MemberId};
use tribunal_model::internal::{Repair, hash_map_order};
use tribunal_model::protocol::{JoinGroupRequest, JoinGroupResponse};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

/// The maximum time that a new member may wait for its first generation. Kafka also hardcodes this
/// timeout.
pub(super) const NEW_MEMBER_JOIN_TIMEOUT: Duration = Duration::from_secs(300);

/// A JoinGroup request, together with the member ID that the coordinator uses for the sender.
#[derive(Clone, Copy)]
struct JoinContext<'a> {
    id: &'a MemberId,
    request: &'a JoinGroupRequest,
    reply_to: ReplyTo,
}

impl ClassicGroup {
    /// Handles a JoinGroup request, assigning `new_member_id` to a member that has no ID yet.
    ///
    /// Returns INCONSISTENT_GROUP_PROTOCOL, GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID or
    /// FENCED_INSTANCE_ID if the member cannot join.
    pub fn join(
        &mut self,
        request: &JoinGroupRequest,
        reply_to: ReplyTo,
        new_member_id: &MemberId,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) -> Result<(), ErrorCode> {
        if !self.has_room_for(&request.member, rules) {
            self.remove(&request.member, LeaveReason::Removed, out);
            // The rebalance must not wait for a pending member that has just been rejected.
            self.pending_members.remove(&request.member);
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        // The group needs at least one assignor that every member supports
        // (`ClassicGroup.supportsProtocols`).
        let names = || request.protocols.iter().map(|(name, _)| name);
        if !names().any(|name| self.common_protocol.as_ref() == Some(name)) {
            let common = names().find(|name| self.is_supported_by_all(name));
            self.common_protocol =
                Some(common.ok_or(ErrorCode::InconsistentGroupProtocol)?.clone());
        }
        if !request.member.is_empty() {
            return self.join_with_id(
                JoinContext { id: &request.member, request, reply_to },
                rules,
                out,
            );
        }
        let join = JoinContext { id: new_member_id, request, reply_to };
        let existing = request
            .instance
            .as_ref()
            .and_then(|instance| self.static_members.get(instance))
            .cloned();
        match (&request.instance, existing) {
            (Some(_), Some(old)) if rules.variants.static_member_fencing.is_on() => {
                self.replace_static_member(&old, join, rules, out);
            }
            // A static member joins immediately. Its instance ID ensures that a retry replaces the
            // member instead of adding a duplicate (KIP-345).
            (Some(_), _) => self.add_member(join, rules, out),
            // A dynamic member first receives a member ID and then joins with that ID in a second
            // request. Otherwise every retry after a lost response would add another member for the
            // group to wait for (KIP-394).
            (None, _) => {
                self.pending_members.insert(new_member_id.clone());
                out.timers.push((
                    ClassicTimer::PendingMember(new_member_id.clone()),
                    Some(request.session_timeout),
                ));
                out.replies.push((
                    reply_to,
                    join_error_response(new_member_id, ErrorCode::MemberIdRequired).into(),
                ));
            }
        }
        Ok(())
    }

    /// Returns INVALID_SESSION_TIMEOUT unless the requested session timeout is between
    /// `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.
    pub fn check_session_timeout(
        request: &JoinGroupRequest,
        rules: ClassicRules<'_>,
    ) -> Result<(), ErrorCode> {
        let allowed =
            rules.config.group_min_session_timeout..=rules.config.group_max_session_timeout;
        if allowed.contains(&request.session_timeout) {
            Ok(())
        } else {
            Err(ErrorCode::InvalidSessionTimeout)
        }
    }

    /// Returns whether the group can accept the member without exceeding `group.max.size`.
    ///
    /// During a rebalance, only the members that have already rejoined count toward the limit. If
    /// the limit was lowered, an oversized group therefore shrinks by rejecting the last members to
    /// rejoin. As in Kafka, a static member that returns without its member ID counts as a new
    /// member.
    fn has_room_for(&self, member: &MemberId, rules: ClassicRules<'_>) -> bool {
        let is_below_max = |count: usize| {
            u32::try_from(count).is_ok_and(|count| count < rules.config.group_max_size)
        };
        let existing = self.members.get(member);
        match self.state {
            GroupState::Empty
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => true,
            GroupState::PreparingRebalance => {
                let joined = self.members.values().filter(|member| member.awaiting_join.is_some());
                existing.is_some_and(|member| member.awaiting_join.is_some())
                    || is_below_max(self.members.len())
                    || is_below_max(joined.count())
            }
            GroupState::CompletingRebalance | GroupState::Stable => {
                existing.is_some() || is_below_max(self.members.len())
            }
        }
    }

    fn join_with_id(
        &mut self,
        join: JoinContext<'_>,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) -> Result<(), ErrorCode> {
        let JoinContext { id, request, reply_to } = join;
        if self.pending_members.remove(id) {
            out.timers.push((ClassicTimer::PendingMember(id.clone()), None));
            self.add_member(join, rules, out);
            return Ok(());
        }
        // An unknown member ID belongs to a removed member or predates a coordinator failover, so
        // the client must rejoin without an ID.
        self.check_member(
            id,
            request.instance.as_ref().filter(|_| rules.variants.static_member_fencing.is_on()),
        )?;
        let member = self.members.get_mut(id).ok_or(ErrorCode::UnknownMemberId)?;
        let is_unchanged = member.protocols == request.protocols;
        let is_leader = self.leader.as_ref() == Some(id);
        match self.state {
            GroupState::PreparingRebalance => self.rejoin(join, rules, out),
            // The member missed the response to its previous JoinGroup request, so resend that
            // response.
            GroupState::CompletingRebalance if is_unchanged => {
                self.respond_to_join(reply_to, id, out);
            }
            GroupState::Stable if is_unchanged && !is_leader => {
                self.respond_to_join(reply_to, id, out);
            }
            // The group leader watches topic metadata, so if the leader of a stable group sends
            // JoinGroup, the group needs a new assignment.
            GroupState::CompletingRebalance | GroupState::Stable => {
                self.prepare_rebalance(rules, out);
                self.rejoin(join, rules, out);
            }
            GroupState::Empty
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => {
                return Err(ErrorCode::UnknownMemberId);
            }
        }
        Ok(())
    }

    /// Adds a new member and starts a rebalance if necessary.
    fn add_member(
        &mut self,
        join: JoinContext<'_>,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        let JoinContext { id, request, reply_to } = join;
        let mut member = ClassicMember::new(request);
        member.awaiting_join = Some(reply_to);
        out.facts.push(self.member_joined(id, &member));
        if let Some(instance) = &request.instance {
            self.static_members.entry(instance.clone()).or_insert_with(|| id.clone());
        }
        self.members.insert(id.clone(), member);
        self.leader.get_or_insert_with(|| id.clone());
        // A new member sends no heartbeats while its JoinGroup request is pending. If the client
        // has disappeared, this timeout removes the member regardless of how long the rebalance
        // takes (KAFKA-7610).
        out.timers.push((ClassicTimer::Session(id.clone()), Some(NEW_MEMBER_JOIN_TIMEOUT)));
        self.has_new_member |= self.is_in_initial_delay;
        if self.state == GroupState::PreparingRebalance {
            self.maybe_complete_join(rules, out);
        } else {
            let is_first = self.state == GroupState::Empty;
            self.prepare_rebalance(rules, out);
            if is_first && !self.is_in_initial_delay {
                // Without an initial delay, the first generation starts immediately, even if there
                // are pending members.
                self.complete_join(rules, out);
            } else {
                self.maybe_complete_join(rules, out);
            }
        }
    }

    /// Adds an existing member to the current rebalance.
    fn rejoin(&mut self, join: JoinContext<'_>, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        let Some(member) = self.members.get_mut(join.id) else { return };
        member.update(join.request);
        // An earlier pending JoinGroup request from this member came from an abandoned connection,
        // so only the newest request gets a response.
        member.awaiting_join = Some(join.reply_to);
        // The session timer keeps running, and is ignored if it fires while a request is pending
        // (`ClassicGroup.completeAllJoinFutures`).
        self.maybe_complete_join(rules, out);
    }

    /// Updates what the group awaits from a static member that is being replaced. Kafka does not
    /// treat the successor as a new member, and keeps waiting for the SyncGroup request of the old
    /// member ID until the rebalance timeout expires.
    fn release_barriers(&mut self, member: &mut ClassicMember) {
        // Source: `ClassicGroup.replaceStaticMember`.
        member.is_new = false;
        if !self.repairs.contains(Repair::InheritPendingSync) {
            self.awaits_replaced_member |= !std::mem::replace(&mut member.has_synced, true);
        }
    }

    /// Replaces a static member with a new process that has the same instance ID, and fences all
    /// further requests with the old member ID (KAFKA-8500). As in Kafka, the group does not
    /// rebalance as long as the selected assignor stays the same, even if the subscription has
    /// changed. If there is no rebalance, the new member ID is persisted immediately (KAFKA-10284).
    fn replace_static_member(
        &mut self,
        old: &MemberId,
        join: JoinContext<'_>,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        let JoinContext { id, request, reply_to } = join;
        let Some(mut member) = self.members.remove(old) else { return };
        let code = ErrorCode::FencedInstanceId;
        self.reject_waiting(old, &mut member, code, out);
        out.timers.push((ClassicTimer::Session(old.clone()), None));
        out.facts.push(GroupFact::MemberFenced {
            group: self.id.clone(),
            member: old.clone(),
            code,
        });
        out.facts.push(GroupFact::MemberLeft {
            group: self.id.clone(),
            member: old.clone(),
            why: LeaveReason::Replaced,
        });
        self.release_barriers(&mut member);
        let replaced = member.clone();
        member.update(request);
        self.insert_successor(old, id, member, out);
        if self.state == GroupState::Stable && self.select_protocol() == self.protocol {
            self.replaced_members.insert(id.clone(), (old.clone(), replaced));
            self.respond_to_join(reply_to, id, out);
            out.writes = true;
            return;
        }
        // In CompletingRebalance, the leader may be computing an assignment for the old member ID,
        // so the rebalance must restart (`updateStaticMemberThenRebalanceOrCompleteJoin`).
        if self.state != GroupState::PreparingRebalance {
            self.prepare_rebalance(rules, out);
        }
        if let Some(member) = self.members.get_mut(id) {
            member.awaiting_join = Some(reply_to);
        }
        self.maybe_complete_join(rules, out);
    }

    /// Gives a static member the instance ID and the role of the removed member `old`.
    fn insert_successor(
        &mut self,
        old: &MemberId,
        id: &MemberId,
        member: ClassicMember,
        out: &mut ClassicOutcome,
    ) {
        out.facts.push(self.member_joined(id, &member));
        if let Some(instance) = &member.instance {
            self.static_members.insert(instance.clone(), id.clone());
        }
        if self.leader.as_ref() == Some(old) {
            self.leader = Some(id.clone());
        }
        out.timers.push((ClassicTimer::Session(id.clone()), Some(member.session_timeout)));
        self.members.insert(id.clone(), member);
    }

    /// Called when the write of a static member's new ID has been committed or has failed. A failure
    /// restores the replaced member, whose process is then no longer fenced.
    pub(in crate::coordinator) fn replacement_written(
        &mut self,
        id: &MemberId,
        generation: i32,
        is_stored: bool,
        out: &mut ClassicOutcome,
    ) {
        let Some((old, replaced)) = self.replaced_members.remove(id) else { return };
        // A later generation already has the new ID.
        if is_stored || generation != self.generation || !self.members.contains_key(id) {
            return;
        }
        self.members.remove(id);
        out.timers.push((ClassicTimer::Session(id.clone()), None));
        out.facts.push(GroupFact::MemberLeft {
            group: self.id.clone(),
            member: id.clone(),
            why: LeaveReason::Replaced,
        });
        self.common_protocol = None;
        self.insert_successor(id, &old, replaced, out);
    }

    /// Responds to a JoinGroup request that needs no rebalance. The session timer is not restarted,
    /// because the member is already sending heartbeats.
    fn respond_to_join(&self, reply_to: ReplyTo, id: &MemberId, out: &mut ClassicOutcome) {
        let is_leader = self.leader.as_ref() == Some(id);
        let mut response = self.join_response(id, is_leader);
        // The group leader remains the leader but must not compute a new assignment, because the
        // group is not rebalancing (KIP-814).
        response.skip_assignment = is_leader && self.state == GroupState::Stable;
        out.replies.push((reply_to, response.into()));
    }

    /// Builds a JoinGroup response. Only the leader's response lists the members, because the
    /// leader needs their subscriptions to compute the assignment.
    fn join_response(&self, id: &MemberId, is_leader: bool) -> JoinGroupResponse {
        let protocol = self.protocol.clone().unwrap_or_default();
        let subscribed = |(id, member): (&MemberId, &ClassicMember)| {
            (id.clone(), member.instance.clone(), member.subscription(&protocol))
        };
        JoinGroupResponse {
            error: None,
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            member: id.clone(),
            members: if is_leader {
                self.members.iter().map(subscribed).collect()
            } else {
                Vec::new()
            },
            skip_assignment: false,
        }
    }

    /// Starts the join phase of a new rebalance.
    pub(super) fn prepare_rebalance(&mut self, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        // Reject the pending SyncGroup requests, because the assignment that they are waiting for
        // will never arrive.
        if self.state == GroupState::CompletingRebalance {
            self.reject_syncs(ErrorCode::RebalanceInProgress, out);
        }
        out.timers.push((ClassicTimer::Sync, None));
        let timeout = self.max_rebalance_timeout();
        let delay = rules.config.group_initial_rebalance_delay;
        self.is_in_initial_delay = self.state == GroupState::Empty && delay > Duration::ZERO;
        let wait = if self.is_in_initial_delay { delay } else { timeout };
        self.remaining_delay = Duration(timeout.0.saturating_sub(wait.0));
        // `has_new_member` keeps its value, because Kafka resets it only when it extends the delay
        // (`GroupMetadataManager.tryCompleteInitialRebalanceElseSchedule`).
        out.timers.push((ClassicTimer::Join, Some(wait)));
        self.transition_to(GroupState::PreparingRebalance, rules, out);
    }

    /// Handles the expiry of the initial rebalance delay or of the join phase timeout.
    pub fn on_join_timeout(&mut self, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        if self.state != GroupState::PreparingRebalance {
            return;
        }
        if self.is_in_initial_delay
            && self.remaining_delay > Duration::ZERO
            && std::mem::take(&mut self.has_new_member)
        {
            let extension = rules.config.group_initial_rebalance_delay.min(self.remaining_delay);
            self.remaining_delay = Duration(self.remaining_delay.0 - extension.0);
            out.timers.push((ClassicTimer::Join, Some(extension)));
            return;
        }
        self.complete_join(rules, out);
    }

    /// Completes the join phase if all members have joined and the initial rebalance delay is not
    /// running.
    pub(super) fn maybe_complete_join(
        &mut self,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        if !self.is_in_initial_delay {
            self.complete_join_if_all_joined(rules, out);
        }
    }

    /// Completes the join phase if all members have joined, even during the initial delay. As in
    /// Kafka, the coordinator tries to complete the join phase after a member times out.
    pub(super) fn complete_join_if_all_joined(
        &mut self,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        let is_preparing = self.state == GroupState::PreparingRebalance;
        let have_all_joined = || self.members.values().all(|member| member.awaiting_join.is_some());
        if is_preparing && self.pending_members.is_empty() && have_all_joined() {
            self.complete_join(rules, out);
        }
    }

    fn complete_join(&mut self, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        let is_first_rebalance = std::mem::take(&mut self.is_in_initial_delay);
        out.timers.push((ClassicTimer::Join, None));
        // A static member may be restarting, so it stays in the group until its session expires
        // (KIP-345).
        let is_late = |(_, member): &(&MemberId, &ClassicMember)| {
            member.awaiting_join.is_none() && member.instance.is_none()
        };
        let late: Vec<MemberId> =
            self.members.iter().filter(is_late).map(|(id, _)| id.clone()).collect();
        for id in late {
            self.remove(&id, LeaveReason::RebalanceTimedOut, out);
        }
        let has_any_joined = self.members.values().any(|member| member.awaiting_join.is_some());
        if !has_any_joined && !self.members.is_empty() {
            // Only static members remain, and none has rejoined. A generation needs a leader, so
            // wait until a member returns or all sessions expire.
            out.timers.push((ClassicTimer::Join, Some(self.max_rebalance_timeout())));
            // Only a timer ends the first rebalance, even after a failed upgrade.
            self.is_in_initial_delay = is_first_rebalance;
            self.remaining_delay = Duration::ZERO;
            return;
        }
        assert!(
            self.state == GroupState::PreparingRebalance,
            "only the end of a join phase starts a generation"
        );
        self.generation += 1;
        self.generation_topics = super::subscribed_topics(&self.members);
        self.awaits_replaced_member = false;
        self.second_assignment = None;
        // Persist the empty group, so that the retention period of its offsets starts now and does
        // not restart after a coordinator failover (KIP-211).
        if self.members.is_empty() {
            (self.protocol, self.leader) = (None, None);
            self.transition_to(GroupState::Empty, rules, out);
            out.writes = true;
            return;
        }
        self.protocol = self.select_protocol();
        let has_joined = |id: &MemberId| {
            self.members.get(id).is_some_and(|member| member.awaiting_join.is_some())
        };
        // The leader must be a member that has rejoined, because the member list is delivered in
        // its JoinGroup response (`maybeElectNewJoinedLeader`).
        if !self.leader.as_ref().is_some_and(has_joined) {
            let first = self.members.iter().find(|(_, member)| member.awaiting_join.is_some());
            self.leader = first.map(|(id, _)| id.clone());
        }
        self.transition_to(GroupState::CompletingRebalance, rules, out);
        // Without a sync timeout, a member that sends heartbeats but no SyncGroup request could
        // block the rebalance forever (KAFKA-12890).
        if rules.variants.sync_timer.is_on() {
            out.timers.push((ClassicTimer::Sync, Some(self.max_rebalance_timeout())));
        }
        self.respond_to_all_joins(out);
    }

    fn respond_to_all_joins(&mut self, out: &mut ClassicOutcome) {
        for id in self.members.keys().cloned().collect::<Vec<_>>() {
            let response = self.join_response(&id, self.leader.as_ref() == Some(&id));
            let Some(member) = self.members.get_mut(&id) else { continue };
            member.has_synced = false;
            member.is_new = false;
            out.timers.push((ClassicTimer::Session(id.clone()), Some(member.session_timeout)));
            if let Some(reply_to) = member.awaiting_join.take() {
                out.replies.push((reply_to, response.into()));
            }
        }
    }

    /// Selects the group's assignor by vote. Each member votes for its preferred assignor among
    /// those that all members support. In a tie, the order of Kafka's hash map decides, in which
    /// `range` precedes `cooperative-sticky`.
    fn select_protocol(&self) -> Option<String> {
        let first = self.members.values().next()?.protocols.iter().map(|(name, _)| name);
        let common = Vec::from_iter(first.filter(|name| self.is_supported_by_all(name)));
        // The assignors are in the order of their first votes.
        let mut votes: Vec<(&String, usize)> = Vec::new();
        for member in self.members.values() {
            let (name, _) = member.protocols.iter().find(|(name, _)| common.contains(&name))?;
            match votes.iter_mut().find(|(known, _)| *known == name) {
                Some((_, count)) => *count += 1,
                None => votes.push((name, 1)),
            }
        }
        // Hash order breaks a tie (`ClassicGroup.selectProtocol`).
        votes.stable_sort_by_key(|(name, _)| hash_map_order(name));
        let max_votes = votes.iter().map(|(_, count)| *count).max()?;
        votes.into_iter().find(|(_, count)| *count == max_votes).map(|(name, _)| name.clone())
    }

    fn is_supported_by_all(&self, protocol: &str) -> bool {
        self.members.values().all(|member| member.supports(protocol))
    }

    fn max_rebalance_timeout(&self) -> Duration {
        self.members.values().map(|member| member.rebalance_timeout).max().unwrap_or(Duration::ZERO)
    }

    fn member_joined(&self, id: &MemberId, member: &ClassicMember) -> GroupFact {
        let topics = member
            .protocols
            .first()
            .map(|(_, subscription)| subscription.topics.clone())
            .unwrap_or_default();
        let (instance, client) = (member.instance.clone(), Arc::clone(&member.client));
        let facts = MemberFacts { member: id.clone(), instance, client, topics };
        GroupFact::MemberJoined { group: self.id.clone(), member: Arc::new(facts) }
    }
}

pub(super) fn join_error_response(member: &MemberId, code: ErrorCode) -> JoinGroupResponse {
    join_response(member, -1, None, Some(code))
}

/// Builds a JoinGroup response that names no group leader and lists no members.
pub(in crate::coordinator) fn join_response(
    member: &MemberId,
    generation: i32,
    protocol: Option<String>,
    error: Option<ErrorCode>,
) -> JoinGroupResponse {
    let (leader, member) = (MemberId::default(), member.clone());
    JoinGroupResponse {
        error,
        generation,
        protocol,
        leader,
        member,
        members: Vec::new(),
        skip_assignment: false,
    }
}
