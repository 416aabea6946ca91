//! Offset commits. A consumer always commits the offset of the *next* record to read.
//!
//! A synchronous commit is retried until it succeeds, fails with a non-retriable error, or times
//! out. A commit by the application times out after `default.api.timeout.ms`, and a pre-revocation
//! commit times out after the rebalance timeout. An asynchronous commit is sent only once. If an
//! auto-commit fails with a retriable error, the next auto-commit is scheduled early.
//!
//! Invariant: each CommitInvoked event is followed by exactly one CommitAnswered event, unless the
//! process exits first. A commit counts as stored only if the coordinator acknowledges it. If a
//! member loses a partition while its pre-revocation commit is pending, the member drops that
//! partition from the commit. The new owner may already have committed a later offset.
//!
//! Source: Kafka's `ConsumerCoordinator` (`commitOffsetsSync`, `OffsetCommitResponseHandler`) and
//! `CommitRequestManager`; KIP-211, KIP-320, KIP-848.

use std::sync::Arc;
use tribunal_model::internal::Repair;
use tribunal_model::sorted::SortedMap;

use super::{ConsumerNotification, KafkaConsumer};
use crate::client::backoff::RetryKind;
use crate::client::connection::{ApplicationTimer, ClientTimer, GroupTimer};
use crate::client::membership::classic::JoinState;
use crate::client::membership::consumer_protocol::MembershipState;
use crate::client::membership::{GroupRequest, ProtocolMember};
use crate::client::position::{AssignedPartition, FetchState, StoredPosition};
use tribunal_model::context::{ClockJump, ConsumedOffsets, Context};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, CommitFacts, MemberId};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use tribunal_model::protocol::{
    MemberEpoch, NamedPartition, OffsetCommitRequest, OffsetCommitResponse, OffsetToCommit,
};
use tribunal_model::time::{CausalContext, Duration, Instant};

/// Identifies a pending offset commit. The ID is a separate type because the consumer uses plain
/// integers for partitions (the keys of `KafkaConsumer::assigned`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::client) struct CommitId(u32);

/// The origin of a commit, which determines whether the application or a rebalance waits for the
/// response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::client) enum CommitWaiter {
    /// A `commitAsync` call, which does not block.
    Async,
    /// An auto-commit (`enable.auto.commit`), which does not block. After a retriable error, the
    /// next auto-commit is scheduled early.
    AutoCommit,
    /// A `commitSync` call, which blocks the application.
    Application,
    /// The commit that precedes a revocation. The partitions are not revoked until this commit
    /// completes.
    Member,
}

#[derive(Clone, Debug)]
struct PendingCommit {
    details: Arc<CommitFacts>,
    /// The consumer's local IDs for the partitions, in the same order as `partitions`.
    local_ids: Vec<u32>,
    partitions: Vec<OffsetToCommit>,
    waiter: CommitWaiter,
    deadline: Instant,
    /// Whether the deadline applies even while the request is in flight.
    is_blocking: bool,
    is_in_flight: bool,
    is_backing_off: bool,
    failures: u32,
    causal_context: CausalContext,
}

/// The offset to commit for one of the consumer's partitions.
#[derive(Clone, Copy, Debug)]
struct PositionToCommit {
    /// The partition's key in `assigned`.
    local_id: u32,
    offset: Offset,
    leader_epoch: Option<LeaderEpoch>,
}

/// The partitions of a commit, stored as three parallel lists: the local partition IDs, the offsets
/// to report in events, and the entries of the OffsetCommit request.
#[derive(Default)]
struct CommittedPartitions {
    local_ids: Vec<u32>,
    offsets: Vec<(TopicPartition, Offset)>,
    partitions: Vec<OffsetToCommit>,
}

/// The placeholder ID for a partition that is not assigned to the consumer.
const NOT_ASSIGNED: u32 = u32::MAX;

/// A consumer's pending offset commits.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    next: CommitId,
    pending: SortedMap<CommitId, PendingCommit>,
}

impl Commits {
    /// Returns whether a commit is waiting to be sent, in which case the consumer needs a
    /// coordinator.
    pub(super) fn is_waiting(&self) -> bool {
        self.pending.values().any(|commit| !commit.is_in_flight)
    }

    pub(super) fn is_pending(&self, id: CommitId) -> bool {
        self.pending.contains_key(&id)
    }

    /// Ends the retry backoff of all failed commits.
    pub(super) fn end_backoff(&mut self) {
        self.pending.values_mut().for_each(|commit| commit.is_backing_off = false);
    }

    pub(crate) fn apply_jump(&mut self, jump: ClockJump) {
        self.pending.values_mut().for_each(|commit| jump.apply(&mut commit.deadline));
    }
}

impl PendingCommit {
    fn can_time_out(&self) -> bool {
        self.is_blocking || !self.is_in_flight
    }

    /// Replaces the offsets of a failed attempt with the current positions. Those include the
    /// records that the application is still processing, so a crash can skip them.
    fn take_latest_positions(
        &mut self,
        assigned: &SortedMap<u32, AssignedPartition>,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        let failed = Arc::clone(&self.details);
        let reported = &mut Arc::make_mut(&mut self.details).offsets;
        let entries = self.partitions.iter_mut().zip(reported);
        for (local_id, (entry, (_, offset))) in self.local_ids.iter().zip(entries) {
            if let Some(FetchState::Fetching(position)) = assigned.get(local_id).map(|it| it.state)
            {
                entry.offset = position.offset;
                entry.leader_epoch = position.offset_epoch;
                *offset = position.offset;
            }
        }
        if self.details != failed {
            cx.emit(ClientFact::CommitAnswered { commit: failed, code: Some(code) });
            cx.emit(ClientFact::CommitInvoked { commit: Arc::clone(&self.details) });
        }
    }

    /// Removes the partitions that are no longer assigned to the consumer.
    fn retain_partitions(&mut self, is_assigned: impl Fn(u32) -> bool) {
        let retain_mask: Vec<bool> =
            self.local_ids.iter().map(|local_id| is_assigned(*local_id)).collect();
        if retain_mask.iter().all(|is_kept| *is_kept) {
            return;
        }
        retain_marked(&mut self.local_ids, &retain_mask);
        retain_marked(&mut self.partitions, &retain_mask);
        retain_marked(&mut Arc::make_mut(&mut self.details).offsets, &retain_mask);
    }
}

impl KafkaConsumer {
    /// Returns whether auto-commit is enabled.
    pub(in crate::client) fn is_auto_commit_enabled(&self) -> bool {
        self.group.is_some() && self.setup.config.enable_auto_commit
    }

    /// Commits the offsets from earlier polls if `auto.commit.interval.ms` has elapsed.
    pub(in crate::client) fn auto_commit(&mut self, cx: &mut Context<'_>) {
        let timer = ClientTimer::Application(ApplicationTimer::AutoCommit);
        if !self.is_auto_commit_enabled() || self.timers.due(&timer).is_some() {
            return;
        }
        // The coordinator would reject a commit during a rebalance. Skipping the auto-commit is
        // safe, because the member commits its offsets before it revokes partitions.
        if self.may_commit().is_ok() {
            self.commit_positions(CommitWaiter::AutoCommit, cx);
        }
        self.schedule_auto_commit(cx);
    }

    /// Restarts the `auto.commit.interval.ms` timer.
    pub(in crate::client) fn schedule_auto_commit(&mut self, cx: &mut Context<'_>) {
        self.schedule_auto_commit_in(self.setup.config.auto_commit_interval, cx);
    }

    fn schedule_auto_commit_in(&mut self, delay: Duration, cx: &mut Context<'_>) {
        if self.is_auto_commit_enabled() {
            self.timers.set(
                ClientTimer::Application(ApplicationTimer::AutoCommit),
                cx.timer_start().plus(delay),
                cx.causal_context(),
            );
        }
    }

    /// Commits the position of every partition that has a valid position. Returns the commit's ID,
    /// or `None` if there is no commit to wait for.
    pub(in crate::client) fn commit_positions(
        &mut self,
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Option<CommitId> {
        let mut partitions = Vec::new();
        for (local_id, assigned) in &self.assigned {
            if self.notifications.is_some() {
                // A user program's consumer commits its stored offsets instead of its positions,
                // and skips offsets that are already committed.
                let stored = assigned.uncommitted();
                let position = |stored: &StoredPosition| PositionToCommit {
                    local_id: *local_id,
                    offset: stored.offset,
                    leader_epoch: stored.leader_epoch,
                };
                partitions.extend(stored.map(position));
                continue;
            }
            // Skip a position that is being validated, because it may be beyond the end of the
            // leader's log (Kafka's `allConsumed`).
            let FetchState::Fetching(position) = assigned.state else { continue };
            let (offset, leader_epoch) = (position.offset, position.offset_epoch);
            partitions.push(PositionToCommit { local_id: *local_id, offset, leader_epoch });
        }
        self.commit(&partitions, waiter, cx)
    }

    /// Returns the offsets that a user program has stored but not yet committed.
    pub(in crate::client) fn stored_offsets(&self) -> Vec<OffsetToCommit> {
        let stored = |assigned: &AssignedPartition| {
            let StoredPosition { offset, leader_epoch, metadata, .. } =
                assigned.uncommitted()?.clone();
            Some(OffsetToCommit {
                partition: self.name_of(assigned)?,
                offset,
                leader_epoch,
                metadata,
            })
        };
        self.assigned.values().filter_map(stored).collect()
    }

    pub(in crate::client) fn has_pending_commits(&self) -> bool {
        !self.commits.pending.is_empty()
    }

    /// Stores offsets for the next commit, ignoring partitions that are not assigned to the
    /// consumer.
    pub(in crate::client) fn store(&mut self, offsets: &[OffsetToCommit]) {
        for OffsetToCommit { partition, offset, leader_epoch, metadata } in offsets {
            let local_ids =
                self.local_ids_where(|assigned| self.name_of(assigned).as_ref() == Some(partition));
            for local_id in local_ids {
                let Some(assigned) = self.assigned.get_mut(&local_id) else { continue };
                assigned.stored = Some(StoredPosition {
                    offset: *offset,
                    leader_epoch: *leader_epoch,
                    metadata: metadata.clone(),
                    is_forced: false,
                });
            }
        }
    }

    /// Commits the given offsets, even for partitions that are not assigned to the consumer.
    /// Returns an error if the commit cannot be started.
    pub(in crate::client) fn commit_offsets(
        &mut self,
        offsets: Vec<OffsetToCommit>,
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Result<CommitId, ErrorCode> {
        let mut to_commit = CommittedPartitions::default();
        for offset in offsets {
            let OffsetToCommit { partition: named_partition, .. } = &offset;
            let local_id = self
                .local_ids_where(|assigned| {
                    self.name_of(assigned).as_ref() == Some(named_partition)
                })
                .first()
                .copied();
            let topic = self
                .metadata
                .id_of(&named_partition.topic)
                .ok_or(ErrorCode::UnknownTopicOrPartition)?;
            to_commit.local_ids.push(local_id.unwrap_or(NOT_ASSIGNED));
            to_commit
                .offsets
                .push((TopicPartition::new(topic, named_partition.partition), offset.offset));
            to_commit.partitions.push(offset);
        }
        self.invoke_commit(to_commit, waiter, cx)
    }

    /// Returns the current partition positions for a transactional offset commit.
    pub(super) fn positions_to_commit(&self) -> Vec<OffsetToCommit> {
        let position = |assigned: &AssignedPartition| {
            // Include positions that are being validated, because the transaction already contains
            // the output for their records.
            let (FetchState::Fetching(position) | FetchState::Validating(position)) =
                assigned.state
            else {
                return None;
            };
            let partition = NamedPartition {
                topic: self.metadata.name(assigned.topic)?.to_owned(),
                partition: assigned.index,
            };
            let (offset, leader_epoch) = (position.offset, position.offset_epoch);
            Some(OffsetToCommit { partition, offset, leader_epoch, metadata: String::new() })
        };
        self.assigned.values().filter_map(position).collect()
    }

    /// Returns the positions after a poll, together with the generation in which the poll returned
    /// its records. If the member loses its partitions while processing the records, the
    /// transaction must not commit their offsets under a later generation.
    pub(in crate::client) fn consumed_offsets(&self) -> ConsumedOffsets {
        let Some(group) = &self.group else { return ConsumedOffsets::default() };
        let MemberEpoch { member, epoch } =
            group.joined.clone().unwrap_or_else(|| group.member_epoch());
        let (id, instance) = (group.identity.group.clone(), group.identity.instance.clone());
        ConsumedOffsets {
            group: id,
            epoch,
            member,
            instance,
            partitions: self.positions_to_commit(),
        }
    }

    /// Synchronously commits a single offset for one partition.
    pub(in crate::client) fn commit_one(
        &mut self,
        (local_id, offset, epoch): (u32, Offset, LeaderEpoch),
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Option<CommitId> {
        self.commit(&[PositionToCommit { local_id, offset, leader_epoch: Some(epoch) }], waiter, cx)
    }

    fn commit(
        &mut self,
        positions: &[PositionToCommit],
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Option<CommitId> {
        let mut to_commit = CommittedPartitions::default();
        for PositionToCommit { local_id, offset, leader_epoch } in positions.iter().copied() {
            let Some(assigned) = self.assigned.get(&local_id) else { continue };
            let (Some(partition), Some(topic)) =
                (assigned.partition, self.metadata.name(assigned.topic))
            else {
                continue;
            };
            to_commit.local_ids.push(local_id);
            to_commit.offsets.push((partition, offset));
            let partition = NamedPartition { topic: topic.to_owned(), partition: assigned.index };
            let metadata =
                assigned.stored.as_ref().map(|stored| stored.metadata.clone()).unwrap_or_default();
            to_commit.partitions.push(OffsetToCommit { partition, offset, leader_epoch, metadata });
        }
        if to_commit.partitions.is_empty() {
            return None;
        }
        self.invoke_commit(to_commit, waiter, cx).ok()
    }

    /// Queues a commit, or returns an error if the consumer cannot commit in its current state.
    fn invoke_commit(
        &mut self,
        to_commit: CommittedPartitions,
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Result<CommitId, ErrorCode> {
        let group = self.group.as_ref().ok_or(ErrorCode::InvalidGroupId)?;
        let CommittedPartitions { local_ids, offsets, partitions } = to_commit;
        let MemberEpoch { member, epoch } = group.member_epoch();
        let details =
            Arc::new(CommitFacts { group: group.identity.group.clone(), member, epoch, offsets });
        cx.emit(ClientFact::CommitInvoked { commit: details.clone() });
        if let Err(code) = self.may_commit() {
            cx.emit(ClientFact::CommitAnswered { commit: details, code: Some(code) });
            return Err(code);
        }
        let id = self.commits.next;
        self.commits.next = CommitId(id.0.wrapping_add(1));
        let deadline = cx.mono().plus(self.commit_timeout(waiter));
        let commit = PendingCommit {
            details,
            local_ids,
            partitions,
            waiter,
            deadline,
            is_blocking: waiter == CommitWaiter::Application && self.notifications.is_none(),
            is_in_flight: false,
            is_backing_off: false,
            failures: 0,
            causal_context: cx.causal_context(),
        };
        self.commits.pending.insert(id, commit);
        self.update_commit_timer(cx);
        Ok(id)
    }

    fn commit_timeout(&self, waiter: CommitWaiter) -> Duration {
        let config = &self.setup.config;
        match waiter {
            CommitWaiter::Async | CommitWaiter::AutoCommit | CommitWaiter::Application => {
                config.default_api_timeout
            }
            CommitWaiter::Member => config.max_poll_interval,
        }
    }

    /// Returns an error if the consumer cannot commit now. A commit fails immediately during a
    /// rebalance (Kafka's `generationIfStable`) or after the consumer has lost its group
    /// membership.
    pub(super) fn may_commit(&self) -> Result<(), ErrorCode> {
        let Some(group) = self.group.as_ref().filter(|_| self.is_subscribed()) else {
            return Ok(());
        };
        match &group.member {
            ProtocolMember::Classic(member) => match member.state {
                JoinState::Stable => Ok(()),
                // A service commits in its rebalance listener, which a cooperative member calls
                // after the group has become stable.
                JoinState::Synced(..) if self.notifications.is_some() => Ok(()),
                JoinState::Joining
                | JoinState::Assigning(..)
                | JoinState::Syncing
                | JoinState::Synced(..) => Err(ErrorCode::RebalanceInProgress),
                JoinState::Unjoined | JoinState::Failed => Err(ErrorCode::UnknownMemberId),
            },
            // The consumer protocol has no group-wide generation, so a member may commit while it
            // reconciles its assignment (KIP-848).
            ProtocolMember::Consumer(member) => match member.state {
                MembershipState::Reconciling
                | MembershipState::Acknowledging
                | MembershipState::Stable => Ok(()),
                MembershipState::Joining
                | MembershipState::Unsubscribed
                | MembershipState::Fenced
                | MembershipState::Stale
                | MembershipState::Failed => Err(ErrorCode::UnknownMemberId),
            },
        }
    }

    /// Removes lost partitions from the pre-revocation commits that have not been sent yet.
    fn drop_lost_partitions(&mut self, cx: &mut Context<'_>) {
        let assigned = &self.assigned;
        let is_waiting_member_commit =
            |commit: &PendingCommit| commit.waiter == CommitWaiter::Member && !commit.is_in_flight;
        let mut empty = Vec::new();
        for (id, commit) in
            self.commits.pending.iter_mut().filter(|(_, commit)| is_waiting_member_commit(commit))
        {
            commit.retain_partitions(|local_id| assigned.contains_key(&local_id));
            if commit.partitions.is_empty() {
                empty.push(*id);
            }
        }
        for id in empty {
            self.complete_commit(id, Some(ErrorCode::UnknownMemberId), cx);
        }
    }

    /// Returns whether an unsent commit includes a partition that the consumer has since revoked.
    pub(super) fn has_commit_for_revoked_partition(&self) -> bool {
        let mut unsent = self
            .commits
            .pending
            .values()
            .filter(|commit| !commit.is_in_flight && commit.waiter != CommitWaiter::Member);
        unsent.any(|commit| {
            commit.local_ids.iter().any(|local_id| !self.assigned.contains_key(local_id))
        })
    }

    /// Sends the commits that are due, using the current member ID and epoch.
    pub(super) fn send_commits(&mut self, cx: &mut Context<'_>) {
        self.drop_lost_partitions(cx);
        let Some(group) =
            self.group.as_mut().filter(|group| group.available_coordinator().is_some())
        else {
            return;
        };
        let MemberEpoch { member, epoch } = group.member_epoch();
        let (group_id, instance) = (group.identity.group.clone(), group.identity.instance.clone());
        let is_due = |commit: &PendingCommit| !commit.is_in_flight && !commit.is_backing_off;
        let due: Vec<CommitId> = self
            .commits
            .pending
            .iter()
            .filter(|(_, commit)| is_due(commit))
            .map(|(id, _)| *id)
            .collect();
        // If a classic member leaves the group after starting a commit, it no longer has a member
        // ID. If the group is empty, the coordinator would mistake the sender for a standalone
        // consumer and accept the stale offsets. The commit therefore fails locally, as in Kafka's
        // `ConsumerCoordinator.sendOffsetCommitRequest`.
        let has_left = matches!(
            &group.member,
            ProtocolMember::Classic(member) if member.state == JoinState::Unjoined
        );
        if has_left && self.is_subscribed() {
            due.into_iter()
                .for_each(|id| self.complete_commit(id, Some(ErrorCode::UnknownMemberId), cx));
            return;
        }
        for id in due {
            let Some(commit) = self.commits.pending.get_mut(&id) else { continue };
            commit.is_in_flight = true;
            update_identity(&mut commit.details, &member, epoch);
            let request = OffsetCommitRequest {
                group: group_id.clone(),
                epoch,
                member: member.clone(),
                instance: instance.clone(),
                partitions: commit.partitions.clone(),
            };
            cx.resume(commit.causal_context);
            let timeout = self.setup.config.request_timeout;
            self.send_to_coordinator(request.into(), GroupRequest::Commit(id), timeout, cx);
        }
        self.update_commit_timer(cx);
    }

    /// Handles an OffsetCommit response.
    pub(super) fn handle_commit_response(
        &mut self,
        from: BrokerId,
        id: CommitId,
        response: &OffsetCommitResponse,
        cx: &mut Context<'_>,
    ) {
        // An error for any partition fails the whole commit. A retry resends all partitions, which
        // is harmless because the offsets are unchanged.
        let Some(code) = response.partitions.iter().find_map(|(_, error)| *error) else {
            self.complete_commit(id, None, cx);
            return;
        };
        let sent = self.commits.pending.get(&id).map(|commit| MemberEpoch {
            member: commit.details.member.clone(),
            epoch: commit.details.epoch,
        });
        match code {
            // Kafka also rediscovers the coordinator after a timeout, because the broker may have
            // lost the coordinator role and be unable to replicate the commit.
            ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::RequestTimedOut => {
                self.handle_not_coordinator(from, cx);
            }
            ErrorCode::RebalanceInProgress
            | ErrorCode::IllegalGeneration
            | ErrorCode::UnknownMemberId
            | ErrorCode::FencedInstanceId
            | ErrorCode::FencedMemberEpoch => {
                if let Some(sent) = sent {
                    self.handle_fenced_member(&sent, code, cx);
                }
            }
            _ => {}
        }
        self.retry_or_fail_commit(id, code, cx);
    }

    /// Handles a commit that failed or whose response was lost. Retries the commit if it is
    /// synchronous and the error is retriable.
    pub(super) fn retry_or_fail_commit(
        &mut self,
        id: CommitId,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        let backoff = self.backoff;
        let uses_consumer_protocol = self.consumer_member().is_some();
        let Some(commit) = self.commits.pending.get_mut(&id) else { return };
        // Under the consumer protocol, a member does not retry its pre-revocation commit if the
        // topic was deleted. If the topic were recreated, a retry could commit the old position and
        // make the group skip the new topic's first records.
        let is_deleted = code == ErrorCode::UnknownTopicOrPartition
            && commit.waiter == CommitWaiter::Member
            && uses_consumer_protocol;
        // STALE_MEMBER_EPOCH means that the epoch was bumped while the commit was in flight. The
        // retry uses the new epoch, unless the member was fenced (`CommitRequestManager`).
        let is_retriable =
            (code.is_retriable() || code == ErrorCode::StaleMemberEpoch) && !is_deleted;
        let is_awaited = matches!(commit.waiter, CommitWaiter::Application | CommitWaiter::Member);
        if !is_awaited || !is_retriable || cx.mono() >= commit.deadline {
            self.complete_commit(id, Some(code), cx);
            return;
        }
        if commit.waiter == CommitWaiter::Member
            && uses_consumer_protocol
            && self.notifications.is_none()
            && !cx.is_repaired(Repair::RetrySamePositions)
        {
            commit.take_latest_positions(&self.assigned, code, cx);
        }
        commit.is_in_flight = false;
        commit.is_backing_off = true;
        commit.failures = commit.failures.saturating_add(1);
        // A classic member uses a fixed backoff to retry its pre-rebalance commit
        // (`ConsumerCoordinator.onJoinPrepare`). With exponential backoff, a late retry could
        // succeed against a recreated topic with the same name.
        let uses_fixed_backoff = commit.waiter == CommitWaiter::Member && !uses_consumer_protocol;
        let delay = if uses_fixed_backoff {
            self.setup.config.retry_backoff
        } else {
            backoff.delay_after(commit.failures, RetryKind::Commit, cx)
        };
        self.timers.set(
            ClientTimer::Group(GroupTimer::Commit),
            cx.mono().plus(delay),
            cx.causal_context(),
        );
        self.update_commit_timer(cx);
    }

    /// Fails the commits that have timed out, although the coordinator may still have stored their
    /// offsets.
    pub(super) fn time_out_commits(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        let now = cx.mono();
        let is_expired = |commit: &PendingCommit| commit.can_time_out() && commit.deadline <= now;
        let expired: Vec<CommitId> = self
            .commits
            .pending
            .iter()
            .filter(|(_, commit)| is_expired(commit))
            .map(|(id, _)| *id)
            .collect();
        for id in expired {
            self.complete_commit(id, Some(code), cx);
        }
        self.update_commit_timer(cx);
    }

    /// Fails all pending commits, because the process is exiting and will not receive their
    /// responses.
    pub(super) fn abandon_commits(&mut self, cx: &mut Context<'_>) {
        for commit in std::mem::take(&mut self.commits.pending).into_values() {
            cx.emit(ClientFact::CommitAnswered {
                commit: commit.details,
                code: Some(ErrorCode::NetworkException),
            });
        }
        self.update_commit_timer(cx);
    }

    fn complete_commit(&mut self, id: CommitId, code: Option<ErrorCode>, cx: &mut Context<'_>) {
        let Some(commit) = self.commits.pending.remove(&id) else { return };
        self.notify_commit(&commit, code);
        cx.emit(ClientFact::CommitAnswered { commit: commit.details, code });
        self.update_commit_timer(cx);
        match commit.waiter {
            CommitWaiter::Application => self.completed_commits.push((id, code)),
            CommitWaiter::AutoCommit if code.is_some_and(ErrorCode::is_retriable) => {
                self.schedule_auto_commit_in(self.setup.config.retry_backoff, cx);
            }
            // If a revocation is waiting for this commit, the consumer checks the commit's result
            // during the next poll.
            CommitWaiter::Async | CommitWaiter::AutoCommit | CommitWaiter::Member => {}
        }
    }

    /// Marks a user program's stored offsets as committed, and notifies the program of the result
    /// if the commit was asynchronous.
    fn notify_commit(&mut self, commit: &PendingCommit, code: Option<ErrorCode>) {
        if self.notifications.is_none() {
            return;
        }
        for (local_id, committed) in commit.local_ids.iter().zip(&commit.partitions) {
            let Some(assigned) = self.assigned.get_mut(local_id) else { continue };
            if code.is_none() {
                assigned.service.committed = Some(committed.offset);
            }
            if let Some(stored) =
                assigned.stored.as_mut().filter(|stored| stored.offset == committed.offset)
            {
                stored.is_forced &= code.is_some();
            }
        }
        let is_hidden = commit.waiter == CommitWaiter::Async
            && self
                .notifications
                .as_ref()
                .is_some_and(|notifications| notifications.hides_async_commits);
        if commit.waiter != CommitWaiter::Application && !is_hidden {
            let offsets = commit
                .partitions
                .iter()
                .map(|committed| (committed.partition.clone(), committed.offset))
                .collect();
            self.notify(|| ConsumerNotification::Committed(offsets, code));
        }
    }

    fn update_commit_timer(&mut self, cx: &Context<'_>) {
        let waiting = self.commits.pending.values().filter(|commit| commit.can_time_out());
        let timer = ClientTimer::Group(GroupTimer::CommitTimeout);
        match waiting.map(|commit| commit.deadline).min() {
            None => self.timers.cancel(timer),
            Some(at) if self.timers.due(&timer) == Some(at) => {}
            Some(at) => self.timers.set(timer, at, cx.causal_context()),
        }
    }
}

/// Updates a commit's member ID and epoch, which may have changed since the commit was started.
fn update_identity(details: &mut Arc<CommitFacts>, member: &MemberId, epoch: i32) {
    if details.member != *member || details.epoch != epoch {
        let details = Arc::make_mut(details);
        details.member.clone_from(member);
        details.epoch = epoch;
    }
}

fn retain_marked<T>(items: &mut Vec<T>, retain_mask: &[bool]) {
    let mut is_kept = retain_mask.iter();
    items.retain(|_| is_kept.next().is_none_or(|is_kept| *is_kept));
}
