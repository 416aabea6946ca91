//! Drives a consumer through the consumer group protocol (KIP-848). Heartbeats report the member's
//! subscription and owned partitions, and their responses carry its target assignment. During a
//! poll, the member reconciles its current assignment with that target.
//!
//! Source: Kafka's `ConsumerMembershipManager` and `ConsumerHeartbeatRequestManager`; KIP-848.
//!
//! Kafka differs: in Kafka, a member with a pattern subscription requests metadata for the topic
//! IDs in its assignment. The simulated member learns the topic names by requesting metadata for
//! all topics.

use super::KafkaConsumer;
use super::commits::CommitWaiter;
use super::rebalance::RemovalReason;
use crate::client::connection::{ClientTimer, GroupTimer};
use crate::client::consumer::commits::CommitId;
use crate::client::membership::consumer_protocol::{
    ConsumerMember, HeartbeatFields, MembershipState,
};
use crate::client::membership::{GroupRequest, JoinedGroup, ProtocolMember, generate_member_id};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ClientFact;
use tribunal_model::ids::{BrokerId, TopicPartition};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{ConsumerGroupHeartbeatResponse, NamedPartition};

impl KafkaConsumer {
    pub(super) fn consumer_member(&mut self) -> Option<&mut ConsumerMember> {
        match self.group.as_mut().map(|group| &mut group.member) {
            Some(ProtocolMember::Consumer(member)) => Some(member),
            Some(ProtocolMember::Classic(_)) | None => None,
        }
    }

    /// Starts joining the group with the member ID that the consumer keeps for its lifetime.
    pub(super) fn begin_joining(&mut self, cx: &Context<'_>) {
        let name = match self.connections.purpose().service_client() {
            // The consumers of services are named after their `client.id`, which need not be
            // unique.
            Some(client) => &format!("{}-{}-{client}", self.setup.name, self.setup.process),
            None => &self.setup.name,
        };
        let id = generate_member_id(name, cx.incarnation());
        if let Some(member) = self.consumer_member() {
            member.id = id;
            member.become_joining();
        }
    }

    /// Advances the consumer group protocol during a poll.
    pub(super) fn poll_consumer_protocol(&mut self, cx: &mut Context<'_>) {
        let Some(member) = self.consumer_member() else { return };
        match member.state {
            MembershipState::Fenced | MembershipState::Stale => {
                self.release_all(RemovalReason::Lost, cx);
                self.begin_joining(cx);
            }
            MembershipState::Failed => self.release_all(RemovalReason::Lost, cx),
            // If the heartbeat in flight omits the new partitions, the coordinator may take them as
            // revoked and give them to another member. Kafka's consumer does not wait to find out.
            MembershipState::Reconciling
                if member.awaits_target && cx.is_repaired(Repair::AwaitHeartbeatResponse) => {}
            MembershipState::Reconciling => self.reconcile(cx),
            MembershipState::Unsubscribed
            | MembershipState::Joining
            | MembershipState::Acknowledging
            | MembershipState::Stable => {}
        }
    }

    /// Reconciles the current assignment with the target assignment. If partitions must be revoked,
    /// the member first commits their offsets, provided that auto-commit is enabled. The member
    /// then revokes the old partitions and adds the new partitions. Partitions whose topic names
    /// are still unknown are added later.
    fn reconcile(&mut self, cx: &mut Context<'_>) {
        let Some(member) = self.consumer_member() else { return };
        let (target, last_commit) = (member.target.clone(), member.last_commit);
        let named_partition = |partition: &TopicPartition| {
            let topic = self.metadata.name_of(partition.topic)?.to_owned();
            Some(NamedPartition { topic, partition: partition.partition })
        };
        let assignment: Vec<NamedPartition> = target.iter().filter_map(named_partition).collect();
        let is_pending_revocation = |partition| target.binary_search(&partition).is_err();
        let to_revoke =
            self.local_ids_where(|assigned| assigned.partition.is_none_or(is_pending_revocation));
        if assignment.len() < target.len() {
            // Request metadata for the unknown topics, but reconcile the partitions of the known
            // topics now (`findResolvableAssignmentAndTriggerMetadataUpdate`).
            self.metadata.request_update();
            let owned = self.owned_names();
            // The member has nothing to reconcile or acknowledge until new metadata arrives
            // (KAFKA-20145).
            if to_revoke.is_empty()
                && assignment.iter().all(|named_partition| owned.contains(named_partition))
            {
                return;
            }
        }
        // Mark the partitions as pending revocation before committing, because records polled after
        // the commit would be consumed twice (KAFKA-16460).
        self.mark_pending_revocation(&to_revoke);
        if !self.may_revoke(&to_revoke) {
            return;
        }
        if !to_revoke.is_empty() && last_commit.is_none() && self.is_auto_commit_enabled() {
            let commit = self.commit_positions(CommitWaiter::Member, cx);
            self.set_member_commit(commit);
        }
        let commit = self.consumer_member().and_then(|member| member.last_commit);
        // The next owner starts at the committed offset, so the member keeps the partitions until
        // the commit completes.
        if commit.is_some_and(|commit| self.commits.is_pending(commit)) {
            return;
        }
        self.set_member_commit(None);
        self.release(&to_revoke, RemovalReason::Revoked, cx);
        self.add_assigned(&assignment, cx);
        self.schedule_auto_commit(cx);
        if let Some(member) = self.consumer_member() {
            member.state = MembershipState::Acknowledging;
            // Source: `ConsumerHeartbeatRequestManager.HeartbeatState`.
            member.report_owned_again();
        }
    }

    fn set_member_commit(&mut self, commit: Option<CommitId>) {
        if let Some(member) = self.consumer_member() {
            member.last_commit = commit;
        }
    }

    /// Sends a heartbeat if the heartbeat interval has elapsed or the member needs to send one
    /// immediately.
    pub(super) fn send_consumer_heartbeat(&mut self, cx: &mut Context<'_>) {
        let timer = ClientTimer::Group(GroupTimer::Heartbeat);
        let is_backing_off = self.timers.due(&ClientTimer::Group(GroupTimer::Rejoin)).is_some();
        let is_early = self.timers.due(&timer).is_some();
        let is_due = |member: &ConsumerMember| {
            member.should_heartbeat()
                && !member.is_heartbeat_in_flight
                && (!is_early || member.should_heartbeat_now())
        };
        let is_reachable =
            self.group.as_ref().is_some_and(|group| group.available_coordinator().is_some());
        if is_backing_off
            || !is_reachable
            || !self.consumer_member().is_some_and(|member| is_due(member))
        {
            return;
        }
        let fields = HeartbeatFields {
            topics: self.named_topics(),
            pattern: self.pattern_text(),
            owned: self.owned(),
        };
        let Some(JoinedGroup { identity, member: ProtocolMember::Consumer(member), .. }) =
            self.group.as_deref_mut()
        else {
            return;
        };
        let request = member.heartbeat(identity, fields);
        let interval = member.interval;
        self.timers.set(timer, cx.timer_start().plus(interval), cx.causal_context());
        let timeout = self.setup.config.request_timeout;
        let is_sent =
            self.send_to_coordinator(request.into(), GroupRequest::ConsumerHeartbeat, timeout, cx);
        assert!(is_sent, "the coordinator was just checked to be reachable");
    }

    /// Handles a ConsumerGroupHeartbeat response.
    pub(super) fn apply_consumer_heartbeat(
        &mut self,
        from: BrokerId,
        response: &ConsumerGroupHeartbeatResponse,
        cx: &mut Context<'_>,
    ) {
        let owned = self.owned();
        let Some(group) = &mut self.group else { return };
        let ProtocolMember::Consumer(member) = &mut group.member else { return };
        member.is_heartbeat_in_flight = false;
        // The member was fenced or left the group while the heartbeat was in flight.
        if !member.should_heartbeat() {
            return;
        }
        if let Some(code) = response.error {
            self.handle_heartbeat_error(from, code, cx);
            return;
        }
        member.failures = 0;
        member.awaits_target = false;
        // The coordinator sets the heartbeat interval, and a change to the interval restarts the
        // timer (`AbstractHeartbeatRequestManager`).
        let has_new_interval = std::mem::replace(&mut member.interval, response.heartbeat_interval)
            != response.heartbeat_interval;
        if has_new_interval {
            self.timers.set(
                ClientTimer::Group(GroupTimer::Heartbeat),
                cx.timer_start().plus(response.heartbeat_interval),
                cx.causal_context(),
            );
        }
        let is_new = member.epoch != response.epoch;
        member.epoch = response.epoch;
        // The coordinator includes the assignment only if it has changed since the last response
        // (KIP-848).
        match &response.assignment {
            Some(target) => {
                let was_reconciling = member.state == MembershipState::Reconciling;
                let is_changed = member.set_target(target, &owned);
                if was_reconciling && !is_changed {
                    member.acknowledge_again();
                }
            }
            None if member.state == MembershipState::Joining => {
                member.state = MembershipState::Stable;
            }
            None => {}
        }
        if is_new {
            cx.emit(ClientFact::GroupJoined {
                group: group.identity.group.clone(),
                member: member.id.clone(),
                epoch: member.epoch,
            });
            group.joined = Some(group.member_epoch());
        }
    }

    fn handle_heartbeat_error(&mut self, from: BrokerId, code: ErrorCode, cx: &mut Context<'_>) {
        let Some(group) = &mut self.group else { return };
        let id = group.identity.group.clone();
        let ProtocolMember::Consumer(member) = &mut group.member else { return };
        member.reset_sent_fields();
        member.failures = member.failures.saturating_add(1);
        let failures = member.failures;
        // A failed heartbeat is retried as soon as the backoff expires.
        self.timers.cancel(ClientTimer::Group(GroupTimer::Heartbeat));
        match code {
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId => {
                let fact =
                    ClientFact::MembershipLost { group: id, member: member.id.clone(), code };
                member.state = MembershipState::Fenced;
                member.epoch = 0;
                member.last_commit = None;
                cx.emit(fact);
                // Kafka differs: in Kafka, a fenced member always rejoins immediately. The
                // simulated member backs off if it is rejected repeatedly.
                if failures > 1 {
                    self.back_off_membership(failures, cx);
                }
            }
            // Send the next heartbeat as soon as the new coordinator is known, without a backoff.
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => {
                self.handle_not_coordinator(from, cx);
            }
            // Source: `AbstractHeartbeatRequestManager.onErrorResponse`.
            ErrorCode::UnknownServerError if self.notifications.is_none() => {
                self.fail_membership(code, cx);
            }
            code if code.is_retriable() || code == ErrorCode::UnknownServerError => {
                self.back_off_membership(failures, cx);
            }
            code => self.fail_membership(code, cx),
        }
    }

    /// Handles a heartbeat that was lost when its connection closed. The next heartbeat includes
    /// all fields.
    pub(super) fn handle_lost_heartbeat(&mut self, _: &mut Context<'_>) {
        if let Some(member) = self.consumer_member() {
            member.is_heartbeat_in_flight = false;
            member.reset_sent_fields();
        }
        self.timers.cancel(ClientTimer::Group(GroupTimer::Heartbeat));
    }
}
