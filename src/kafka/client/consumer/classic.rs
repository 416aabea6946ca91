//! Drives a consumer through the classic group protocol in response to polls, timers and
//! coordinator responses.
//!
//! When a poll finds that the member must rejoin, the member commits its offsets, revokes
//! partitions and sends JoinGroup. Under the eager protocol the member revokes all of its
//! partitions. Under the cooperative protocol the member revokes only the partitions of topics that
//! it no longer subscribes to. Between polls, the member sends only heartbeats.
//!
//! Source: Kafka's `AbstractCoordinator` and `ConsumerCoordinator`; KIP-62, KIP-345, KIP-394,
//! KIP-429.

use crate::client::consumer::commits::CommitId;
use tribunal_model::sorted::SortedMap;

use super::KafkaConsumer;
use super::commits::CommitWaiter;
use super::rebalance::RemovalReason;
use crate::client::assignor::{self, Assignment};
use crate::client::backoff::RetryKind;
use crate::client::connection::{ClientTimer, GroupTimer};
use crate::client::membership::classic::{ClassicMembership, JoinState, RecoveryAction};
use crate::client::membership::{Coordinator, GroupRequest, ProtocolMember, join_timeout};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ClientFact;
use tribunal_model::ids::BrokerId;
use tribunal_model::protocol::{
    JoinGroupResponse, MemberEpoch, MetadataResponse, NamedPartition, SyncGroupResponse,
};

impl KafkaConsumer {
    pub(super) fn classic(&mut self) -> Option<&mut ClassicMembership> {
        match self.group.as_mut().map(|group| &mut group.member) {
            Some(ProtocolMember::Classic(member)) => Some(member),
            Some(ProtocolMember::Consumer(_)) | None => None,
        }
    }

    /// Advances the classic group protocol during a poll.
    pub(super) fn poll_classic(&mut self, cx: &mut Context<'_>) {
        if !self.is_subscribed() {
            return;
        }
        let Some(member) = self.classic() else { return };
        match member.state.clone() {
            // The assignment belongs to a generation that has ended, so its partitions may already
            // belong to other members.
            JoinState::Synced(_, Some(_)) if member.needs_rejoin => member.request_rejoin(),
            JoinState::Assigning(response, metadata_version) => {
                self.assign_when_topics_known(*response, metadata_version, cx);
            }
            JoinState::Synced(assignment, metadata_version) => {
                self.apply_assignment_when_topics_known(assignment, metadata_version, cx);
            }
            JoinState::Failed => self.release_all(RemovalReason::Lost, cx),
            JoinState::Unjoined | JoinState::Joining | JoinState::Syncing | JoinState::Stable => {}
        }
        if self.classic().is_some_and(|member| member.needs_join()) {
            self.join(cx);
        }
    }

    fn join(&mut self, cx: &mut Context<'_>) {
        let is_backing_off = self.timers.due(&ClientTimer::Group(GroupTimer::Rejoin)).is_some();
        let is_reachable =
            self.group.as_ref().is_some_and(|group| group.available_coordinator().is_some());
        // A pattern subscription can only be resolved with metadata fetched after subscribing. A
        // member that joined before it knew the matching topics would have to rejoin immediately.
        if is_backing_off
            || !is_reachable
            || !self.has_subscription_metadata()
            || !self.prepare_to_join(cx)
        {
            return;
        }
        let (topics, owned) = (self.subscribed_topics().to_vec(), self.owned_names());
        let config = &self.setup.config;
        let Some(group) = &mut self.group else { return };
        let ProtocolMember::Classic(member) = &mut group.member else { return };
        // A service can assign partitions to its consumer at any time.
        assert!(
            owned.is_empty()
                || (member.generation >= 0 && member.is_cooperative())
                || self.notifications.is_some(),
            "only a cooperative member with a generation may keep partitions while it joins"
        );
        let request = member.join(&group.identity, config, &topics, &owned);
        let timeout = join_timeout(config);
        // A member's session does not expire while it waits for a JoinGroup response, so heartbeats
        // stop until the response arrives (`ClassicGroupMember.hasSatisfiedHeartbeat`).
        self.timers.cancel(ClientTimer::Group(GroupTimer::Heartbeat));
        self.timers.cancel(ClientTimer::Group(GroupTimer::Session));
        let is_sent = self.send_to_coordinator(request.into(), GroupRequest::Join, timeout, cx);
        assert!(is_sent, "the coordinator was just checked to be reachable");
    }

    /// Commits offsets if auto-commit is enabled, then revokes the partitions that the member may
    /// not keep. Returns whether the member is ready to join.
    fn prepare_to_join(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(member) = self.classic() else { return false };
        if member.is_prepared {
            return true;
        }
        let (has_lost, is_eager, last_commit) =
            (member.generation < 0, !member.is_cooperative(), member.last_commit);
        if has_lost {
            // Other members may already own the partitions, so report them as lost rather than
            // revoked and do not commit their offsets.
            self.release_all(RemovalReason::Lost, cx);
        } else {
            // An eager member revokes all of its partitions, so that the assignor can move any
            // partition. A cooperative member keeps consuming the topics that it still subscribes
            // to (KIP-429).
            let is_unsubscribed =
                |name: &str| !self.subscribed_topics().iter().any(|subscribed| subscribed == name);
            let to_revoke = self.local_ids_where(|assigned| {
                is_eager || self.metadata.name(assigned.topic).is_none_or(is_unsubscribed)
            });
            if !self.may_revoke(&to_revoke) {
                self.mark_pending_revocation(&to_revoke);
                return false;
            }
            if last_commit.is_none() && self.is_auto_commit_enabled() && self.may_commit().is_ok() {
                let commit = self.commit_positions(CommitWaiter::Member, cx);
                // Stop returning records from these partitions, because the next owner would
                // reprocess any records polled after the commit
                // (`ConsumerCoordinator.maybeMarkPartitionsPendingRevocation`).
                self.mark_pending_revocation(&to_revoke);
                self.set_last_commit(commit);
            }
            let commit = self.classic().and_then(|member| member.last_commit);
            if commit.is_some_and(|commit| self.commits.is_pending(commit)) {
                return false;
            }
            self.release(&to_revoke, RemovalReason::Revoked, cx);
            self.mark_pending_revocation(&[]);
        }
        if let Some(member) = self.classic() {
            member.is_prepared = true;
            member.last_commit = None;
        }
        true
    }

    fn set_last_commit(&mut self, commit: Option<CommitId>) {
        if let Some(member) = self.classic() {
            member.last_commit = commit;
        }
    }

    /// Handles a JoinGroup response.
    pub(super) fn handle_join_response(
        &mut self,
        from: BrokerId,
        response: &JoinGroupResponse,
        cx: &mut Context<'_>,
    ) {
        let Some(member) = self.classic().filter(|member| member.state == JoinState::Joining)
        else {
            return;
        };
        if let Some(code) = response.error {
            let action = member.handle_join_error(from, code, &response.member);
            self.apply_recovery_action(action, cx);
            return;
        }
        member.apply_join_response(response);
        let is_leader = response.leader == member.id;
        self.start_heartbeat_timers(cx);
        if is_leader {
            // The group leader needs the partition count of every subscribed topic, including
            // topics that only other members subscribe to.
            for (_, _, subscription) in &response.members {
                for topic in &subscription.topics {
                    self.metadata.topic_index(topic);
                }
            }
            let metadata_version = self.metadata.version();
            self.assign_when_topics_known(response.clone(), metadata_version, cx);
        } else {
            self.sync(Assignment::new(), cx);
        }
    }

    /// Computes the assignment once the group leader has metadata for all subscribed topics, or
    /// once a metadata refresh has failed to find the missing topics.
    fn assign_when_topics_known(
        &mut self,
        response: JoinGroupResponse,
        metadata_version: u32,
        cx: &mut Context<'_>,
    ) {
        let awaits_metadata =
            self.metadata.is_waiting() && self.metadata.version() == metadata_version;
        let mut subscribed: SortedMap<String, Option<u32>> = SortedMap::new();
        for topic in response.members.iter().flat_map(|(_, _, subscription)| &subscription.topics) {
            subscribed.entry(topic.clone()).or_default();
        }
        for (name, count) in self.metadata.existing_topics() {
            if let Some(partition_count) = subscribed.get_mut(name) {
                *partition_count = u32::try_from(count).ok();
            }
        }
        let (assign, racks) = (self.assign, self.replica_racks.clone());
        let Some(member) = self.classic() else { return };
        if awaits_metadata && subscribed.values().any(Option::is_none) {
            member.state = JoinState::Assigning(Box::new(response), metadata_version);
            return;
        }
        let assignment =
            member.compute_assignment(&response, subscribed, |strategy, members, topics| {
                // An experiment can replace the assignor. If its result differs from the built-in
                // result, that result applies.
                let custom = assign(strategy, members, topics);
                if custom != assignor::assign(strategy, members, topics) {
                    return custom;
                }
                assignor::assign_with(strategy, members, topics, Some(&racks))
            });
        self.sync(assignment, cx);
    }

    /// Stores the racks of the replicas. As in Kafka, only a group leader with a `client.rack`
    /// rebalances when they change.
    pub(super) fn update_replica_racks(&mut self, response: &MetadataResponse, cx: &Context<'_>) {
        let changed = self.replica_racks.update(response, cx.run_settings().racks);
        if self.setup.config.client_rack.is_some()
            && let Some(member) = self.classic()
        {
            member.invalidate_racks(&changed);
        }
    }

    fn sync(&mut self, assignment: Assignment, cx: &mut Context<'_>) {
        let Some(group) = &mut self.group else { return };
        let ProtocolMember::Classic(member) = &mut group.member else { return };
        let request = member.sync(&group.identity, assignment);
        let generation = member.generation;
        let timeout = self.setup.config.request_timeout;
        if !self.send_to_coordinator(request.into(), GroupRequest::Sync(generation), timeout, cx)
            && let Some(member) = self.classic()
        {
            member.request_rejoin();
        }
    }

    /// Handles a SyncGroup response.
    pub(super) fn handle_sync_response(
        &mut self,
        from: BrokerId,
        generation: i32,
        response: &SyncGroupResponse,
        cx: &mut Context<'_>,
    ) {
        let is_expected = |member: &ClassicMembership| {
            member.state == JoinState::Syncing && member.generation == generation
        };
        let Some(group) = &mut self.group else { return };
        let id = group.identity.group.clone();
        let ProtocolMember::Classic(member) = &mut group.member else { return };
        // A heartbeat response may have ended the generation while the SyncGroup request was in
        // flight.
        if !is_expected(member) {
            return;
        }
        if let Some(code) = response.error {
            let action = member.handle_rebalance_error(from, code);
            self.apply_recovery_action(action, cx);
            return;
        }
        member.state = JoinState::Synced(response.assignment.clone(), None);
        cx.emit(ClientFact::GroupJoined {
            group: id,
            member: member.id.clone(),
            epoch: generation,
        });
        if let Some(group) = &mut self.group {
            group.joined = Some(group.member_epoch());
        }
    }

    /// Applies the assignment once the consumer has metadata for all assigned topics, or once a
    /// metadata refresh has failed to find the missing topics. If the subscription has changed in
    /// the meantime, the member rejoins instead.
    fn apply_assignment_when_topics_known(
        &mut self,
        assignment: Vec<NamedPartition>,
        metadata_version: Option<u32>,
        cx: &mut Context<'_>,
    ) {
        // The subscription changed after JoinGroup was sent, so the leader's assignment is stale
        // (`ConsumerCoordinator.onJoinComplete`).
        if assignment.iter().any(|named_partition| !self.is_subscribed_to(&named_partition.topic)) {
            self.classic().into_iter().for_each(ClassicMembership::request_rejoin);
            return;
        }
        let is_unknown = assignment
            .iter()
            .any(|named_partition| self.metadata.id_of(&named_partition.topic).is_none());
        let version = self.metadata.version();
        if is_unknown && metadata_version.is_none_or(|metadata_version| metadata_version == version)
        {
            assignment.iter().for_each(|named_partition| {
                self.metadata.topic_index(&named_partition.topic);
            });
            self.metadata.request_update();
            if let Some(member) = self.classic() {
                member.state = JoinState::Synced(assignment, Some(version));
            }
            return;
        }
        let owned = self.owned_names();
        let has_revoked = owned.iter().any(|named_partition| !assignment.contains(named_partition));
        let to_revoke = self.local_ids_where(|assigned| {
            self.name_of(assigned)
                .is_none_or(|named_partition| !assignment.contains(&named_partition))
        });
        if !self.may_revoke(&to_revoke) {
            return;
        }
        // Revoke the old partitions before adding the new partitions, because a rebalance listener
        // that keeps per-partition state relies on this order.
        self.release(&to_revoke, RemovalReason::Revoked, cx);
        self.add_assigned(&assignment, cx);
        self.schedule_auto_commit(cx);
        if let Some(member) = self.classic() {
            member.become_stable(assignment);
            // A second rebalance assigns the revoked partitions to their new owners (KIP-429).
            member.needs_rejoin |= has_revoked;
        }
        self.rejoin_if_topics_changed();
    }

    /// Performs the recovery action for a membership request that the coordinator rejected.
    fn apply_recovery_action(&mut self, action: RecoveryAction, cx: &mut Context<'_>) {
        match action {
            RecoveryAction::None => {}
            RecoveryAction::FindCoordinator(old) => self.handle_not_coordinator(old, cx),
            RecoveryAction::BackOff(failures) => self.back_off_membership(failures, cx),
            RecoveryAction::Lost(member, code) => {
                if let Some(group) = &self.group {
                    cx.emit(ClientFact::MembershipLost {
                        group: group.identity.group.clone(),
                        member,
                        code,
                    });
                }
            }
            RecoveryAction::Fail(code) => self.fail_membership(code, cx),
        }
    }

    /// Backs off before the next JoinGroup or heartbeat.
    pub(super) fn back_off_membership(&mut self, failures: u32, cx: &mut Context<'_>) {
        let delay = self.backoff.delay_after(failures, RetryKind::Membership, cx);
        self.timers.set(
            ClientTimer::Group(GroupTimer::Rejoin),
            cx.mono().plus(delay),
            cx.causal_context(),
        );
    }

    /// Starts the heartbeat timer and the session timer.
    fn start_heartbeat_timers(&mut self, cx: &mut Context<'_>) {
        let (now, config) = (cx.timer_start(), &self.setup.config);
        self.timers.set(
            ClientTimer::Group(GroupTimer::Heartbeat),
            now.plus(config.heartbeat_interval),
            cx.causal_context(),
        );
        self.timers.set(
            ClientTimer::Group(GroupTimer::Session),
            now.plus(config.session_timeout),
            cx.causal_context(),
        );
    }

    /// Restarts the session timer, so that a new coordinator has the full session timeout to
    /// respond.
    pub(super) fn restart_session_timer(&mut self, cx: &mut Context<'_>) {
        let session = self.setup.config.session_timeout;
        if self.classic().is_some_and(|member| member.should_heartbeat()) {
            self.timers.set(
                ClientTimer::Group(GroupTimer::Session),
                cx.timer_start().plus(session),
                cx.causal_context(),
            );
        }
    }

    /// Sends a heartbeat if one is due.
    pub(super) fn send_classic_heartbeat(&mut self, cx: &mut Context<'_>) {
        let timer = ClientTimer::Group(GroupTimer::Heartbeat);
        if self.timers.due(&timer).is_some() {
            return;
        }
        let Some(group) =
            self.group.as_mut().filter(|group| group.available_coordinator().is_some())
        else {
            return;
        };
        let ProtocolMember::Classic(member) = &group.member else { return };
        if !member.should_heartbeat() || member.is_heartbeat_in_flight {
            return;
        }
        let request = member.heartbeat(&group.identity);
        let sent_request = GroupRequest::Heartbeat(member.member_epoch());
        // The heartbeat interval starts when the request is sent, not when the response arrives
        // (`Heartbeat.sentHeartbeat`).
        self.timers.set(
            timer,
            cx.timer_start().plus(self.setup.config.heartbeat_interval),
            cx.causal_context(),
        );
        let timeout = self.setup.config.request_timeout;
        let is_sent = self.send_to_coordinator(request.into(), sent_request, timeout, cx);
        if let Some(member) = self.classic() {
            member.is_heartbeat_in_flight = is_sent;
        }
    }

    /// Handles a Heartbeat response, ignoring errors that refer to a previous generation.
    pub(super) fn handle_heartbeat_response(
        &mut self,
        from: BrokerId,
        sent: &MemberEpoch,
        error: Option<ErrorCode>,
        cx: &mut Context<'_>,
    ) {
        let session = self.setup.config.session_timeout;
        let Some(member) = self.classic() else { return };
        member.is_heartbeat_in_flight = false;
        let is_current = *sent == member.member_epoch() && member.should_heartbeat();
        match error {
            None if is_current => {
                self.timers.set(
                    ClientTimer::Group(GroupTimer::Session),
                    cx.timer_start().plus(session),
                    cx.causal_context(),
                );
            }
            Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) => {
                // Retry soon, so that the new coordinator learns quickly that the member is alive.
                self.retry_heartbeat_soon(cx);
                self.handle_not_coordinator(from, cx);
            }
            Some(code) if is_current => self.handle_fenced_member(sent, code, cx),
            Some(_) | None => {}
        }
    }

    /// Schedules the next heartbeat after the retry backoff instead of the full heartbeat interval.
    fn retry_heartbeat_soon(&mut self, cx: &mut Context<'_>) {
        let retry_at = cx.timer_start().plus(self.setup.config.retry_backoff);
        self.timers.set(ClientTimer::Group(GroupTimer::Heartbeat), retry_at, cx.causal_context());
    }

    /// Handles a membership error from the coordinator. The error is ignored if the member ID or
    /// generation has changed since the request was sent.
    pub(super) fn handle_fenced_member(
        &mut self,
        sent: &MemberEpoch,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        let Some(action) = self.classic().map(|member| member.handle_member_error(sent, code))
        else {
            return;
        };
        self.apply_recovery_action(action, cx);
    }

    /// Handles a JoinGroup, SyncGroup or Heartbeat request that was lost when its connection
    /// closed.
    pub(super) fn handle_lost_classic_request(
        &mut self,
        sent_request: &GroupRequest,
        cx: &mut Context<'_>,
    ) {
        let Some(member) = self.classic() else { return };
        match sent_request {
            // The coordinator may have processed the lost request. Rejoining with the same member
            // ID supersedes the first attempt.
            GroupRequest::Join if member.state == JoinState::Joining => member.request_rejoin(),
            GroupRequest::Sync(_) if member.state == JoinState::Syncing => member.request_rejoin(),
            GroupRequest::Heartbeat(..) => {
                member.is_heartbeat_in_flight = false;
                self.retry_heartbeat_soon(cx);
            }
            _ => {}
        }
    }

    /// Rediscovers the coordinator if a full session timeout passes without a successful heartbeat.
    pub(super) fn handle_session_timeout(&mut self, cx: &mut Context<'_>) {
        let session = self.setup.config.session_timeout;
        let Some(group) = self.group.as_ref() else { return };
        let is_alive =
            matches!(&group.member, ProtocolMember::Classic(member) if member.should_heartbeat());
        if !is_alive {
            return;
        }
        // Restart the session timer before closing the connection, so that the next coordinator
        // also gets the full session timeout.
        self.timers.set(
            ClientTimer::Group(GroupTimer::Session),
            cx.timer_start().plus(session),
            cx.causal_context(),
        );
        if let Coordinator::Known(broker) = group.coordinator {
            self.disconnect_coordinator(broker, cx);
        }
    }
}
