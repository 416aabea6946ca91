//! Offset commits: what is committed, and who waits for the answer.
//!
//! A commit that is waited for is retried until it succeeds, fails for good, or times out: after `default.api.timeout.ms` for the
//! application, after the rebalance timeout for a revocation. A commit that is not waited for is sent once; if an auto-commit
//! fails with a retriable error, the next one comes sooner. All commit the offset of the *next* record to read.
//!
//! Invariant: each CommitInvoked event is followed by exactly one CommitAnswered, unless the process ends before. Without an
//! answer a commit does not count as stored. If a member has lost a partition that it was to commit before revoking it, that
//! offset is not sent any more: the new owner may have committed a later one.
//!
//! Source: Kafka's `ConsumerCoordinator` (`commitOffsetsSync`, `OffsetCommitResponseHandler`), `CommitRequestManager`; KIP-211,
//! KIP-320, KIP-848. Called by: processing, rebalances, commands, the end of every turn.
//!
//! Kafka differs: a retried commit before a revocation has the newest positions of all partitions; here it has those of the first
//! attempt, as far as the member still has the partitions, since the application may be processing newer records.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::{ConsumerNotice, KafkaConsumer};
use crate::client::backoff::Reason;
use crate::client::connection::{ApplicationTimer, ClientTimer, GroupTimer};
use crate::client::membership::classic::JoinState;
use crate::client::membership::consumer_protocol::MembershipState;
use crate::client::membership::{GroupRequest, ProtocolMember};
use crate::client::position::{AssignedPartition, FetchState, StoredOffset};
use tribunal_model::context::{ConsumedOffsets, Context};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, CommitFacts, MemberId};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use tribunal_model::protocol::{MemberEpoch, NamedPartition, OffsetCommitRequest, OffsetCommitResponse, OffsetToCommit};
use tribunal_model::time::{Duration, Instant, Trail};

/// A commit of one consumer, from its call to its answer. Partitions have plain numbers: their keys in `KafkaConsumer::assigned`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::client) struct CommitId(u32);

/// What a commit is for, which decides who waits for the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::client) enum CommitWaiter {
    /// `commitAsync`: not waited for.
    Async,
    /// `enable.auto.commit`: not waited for; after a retriable error the next one comes sooner.
    AutoCommit,
    /// `commitSync`: the application waits.
    Application,
    /// Before partitions are revoked: the revocation waits.
    Member,
}

#[derive(Clone, Debug)]
struct PendingCommit {
    facts: Arc<CommitFacts>,
    /// The partitions' numbers in the consumer, in the same order.
    partition_numbers: Vec<u32>,
    partitions: Vec<OffsetToCommit>,
    waiter: CommitWaiter,
    deadline: Instant,
    is_in_flight: bool,
    is_backing_off: bool,
    failures: u32,
    trail: Trail,
}

/// The offset to commit for one of the consumer's partitions.
#[derive(Clone, Copy, Debug)]
struct PositionToCommit {
    /// The number of the partition in `assigned`.
    number: u32,
    offset: Offset,
    leader_epoch: Option<LeaderEpoch>,
}

/// The partitions of a commit: their numbers in `assigned`, the offsets for events, and what is sent, in the same order.
#[derive(Default)]
struct CommittedPartitions {
    partition_numbers: Vec<u32>,
    offsets: Vec<(TopicPartition, Offset)>,
    partitions: Vec<OffsetToCommit>,
}

/// The number of a partition that the consumer does not have.
const NOT_ASSIGNED: u32 = u32::MAX;

/// The commits that are not answered yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    next: CommitId,
    pending: SortedMap<CommitId, PendingCommit>,
}

impl Commits {
    /// Whether a commit has to be sent, for which a coordinator is needed.
    pub(super) fn is_waiting(&self) -> bool {
        self.pending.values().any(|commit| !commit.is_in_flight)
    }

    pub(super) fn is_pending(&self, id: CommitId) -> bool {
        self.pending.contains_key(&id)
    }

    /// The back-off of failed commits is over.
    pub(super) fn end_backoff(&mut self) {
        self.pending.values_mut().for_each(|commit| commit.is_backing_off = false);
    }
}

impl PendingCommit {
    /// Drops the partitions that the consumer no longer has.
    fn retain_partitions(&mut self, has: impl Fn(u32) -> bool) {
        let kept: Vec<bool> = self.partition_numbers.iter().map(|number| has(*number)).collect();
        if kept.iter().all(|is_kept| *is_kept) {
            return;
        }
        retain_marked(&mut self.partition_numbers, &kept);
        retain_marked(&mut self.partitions, &kept);
        retain_marked(&mut Arc::make_mut(&mut self.facts).offsets, &kept);
    }
}

impl KafkaConsumer {
    /// Whether auto-commit is on.
    pub(in crate::client) fn auto_commits(&self) -> bool {
        self.group.is_some() && self.setup.config.enable_auto_commit && self.commits_by_itself
    }

    /// During a poll: commits, every `auto.commit.interval.ms`, what earlier polls returned.
    pub(in crate::client) fn auto_commit(&mut self, cx: &mut Context<'_>) {
        let timer = ClientTimer::Application(ApplicationTimer::AutoCommit);
        if !self.auto_commits() || self.timers.due(&timer).is_some() {
            return;
        }
        // A commit in the middle of a rebalance would be rejected. The rebalance itself commits before it revokes partitions.
        if self.may_commit().is_ok() {
            self.commit_positions(CommitWaiter::AutoCommit, cx);
        }
        self.schedule_auto_commit(cx);
    }

    /// Starts `auto.commit.interval.ms` again.
    pub(in crate::client) fn schedule_auto_commit(&mut self, cx: &mut Context<'_>) {
        self.schedule_auto_commit_in(self.setup.config.auto_commit_interval, cx);
    }

    fn schedule_auto_commit_in(&mut self, wait: Duration, cx: &mut Context<'_>) {
        if self.auto_commits() {
            self.timers.set(ClientTimer::Application(ApplicationTimer::AutoCommit), cx.mono().plus(wait), cx.trail());
        }
    }

    /// Commits the positions of all partitions that have one. Returns the commit, if there is anything to wait for.
    pub(in crate::client) fn commit_positions(&mut self, waiter: CommitWaiter, cx: &mut Context<'_>) -> Option<CommitId> {
        let mut partitions = Vec::new();
        for (number, assigned) in &self.assigned {
            if self.notices.is_some() {
                // A service commits what it has stored, once.
                let stored = assigned.stored.filter(|stored| !stored.is_committed);
                let position = |stored: StoredOffset| PositionToCommit {
                    number: *number,
                    offset: stored.offset,
                    leader_epoch: stored.leader_epoch,
                };
                partitions.extend(stored.map(position));
                continue;
            }
            // A position that is being validated may be beyond the end of the leader's log (Kafka's `allConsumed`).
            let FetchState::Fetching(position) = assigned.state else { continue };
            let (offset, leader_epoch) = (position.offset, position.offset_epoch);
            partitions.push(PositionToCommit { number: *number, offset, leader_epoch });
        }
        self.commit(&partitions, waiter, cx)
    }

    /// What a service has stored since its last commit.
    pub(in crate::client) fn stored(&self) -> Vec<OffsetToCommit> {
        let stored = |assigned: &AssignedPartition| {
            let StoredOffset { offset, leader_epoch, .. } = assigned.stored.filter(|stored| !stored.is_committed)?;
            Some(OffsetToCommit { partition: self.name_of(assigned)?, offset, leader_epoch, metadata: String::new() })
        };
        self.assigned.values().filter_map(stored).collect()
    }

    pub(in crate::client) fn has_unanswered_commits(&self) -> bool {
        !self.commits.pending.is_empty()
    }

    /// Notes offsets for the next commit. Those of partitions that the consumer does not have are ignored.
    pub(in crate::client) fn store(&mut self, offsets: &[OffsetToCommit]) {
        for OffsetToCommit { partition, offset, leader_epoch, .. } in offsets {
            let numbers = self.numbers_of(|assigned| self.name_of(assigned).as_ref() == Some(partition));
            for number in numbers {
                let Some(assigned) = self.assigned.get_mut(&number) else { continue };
                assigned.stored = Some(StoredOffset { offset: *offset, leader_epoch: *leader_epoch, is_committed: false });
            }
        }
    }

    /// Commits these offsets, also of partitions that the consumer does not have. Errors: why that is not possible now.
    pub(in crate::client) fn commit_offsets(
        &mut self,
        offsets: Vec<OffsetToCommit>,
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Result<CommitId, ErrorCode> {
        let mut of_commit = CommittedPartitions::default();
        for offset in offsets {
            let OffsetToCommit { partition: named, .. } = &offset;
            let number = self.numbers_of(|assigned| self.name_of(assigned).as_ref() == Some(named)).first().copied();
            let topic = self.metadata.id_of(&named.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
            of_commit.partition_numbers.push(number.unwrap_or(NOT_ASSIGNED));
            of_commit.offsets.push((TopicPartition::new(topic, named.partition), offset.offset));
            of_commit.partitions.push(offset);
        }
        self.invoke_commit(of_commit, waiter, cx)
    }

    /// The positions of all partitions that have one, for a transaction.
    pub(super) fn positions_to_commit(&self) -> Vec<OffsetToCommit> {
        let position = |assigned: &AssignedPartition| {
            // Also while a position is being validated: its records were read, and their results are in the transaction.
            let (FetchState::Fetching(position) | FetchState::Validating(position)) = assigned.state else { return None };
            let partition = NamedPartition { topic: self.metadata.name(assigned.topic)?.to_owned(), partition: assigned.index };
            let (offset, leader_epoch) = (position.offset, position.offset_epoch);
            Some(OffsetToCommit { partition, offset, leader_epoch, metadata: String::new() })
        };
        self.assigned.values().filter_map(position).collect()
    }

    /// The positions after a poll, and the generation in which it returned the records. Both belong to the transaction: a member that
    /// loses its partitions while it processes must not commit under a later generation.
    pub(in crate::client) fn consumed_offsets(&self) -> ConsumedOffsets {
        let Some(group) = &self.group else { return ConsumedOffsets::default() };
        let MemberEpoch { member, epoch } = group.joined.clone().unwrap_or_else(|| group.member_epoch());
        let (id, instance) = (group.identity.group.clone(), group.identity.instance.clone());
        ConsumedOffsets { group: id, epoch, member, instance, partitions: self.positions_to_commit() }
    }

    /// Commits the offset after one record; the application waits.
    pub(in crate::client) fn commit_one(
        &mut self,
        number: u32,
        offset: Offset,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Option<CommitId> {
        self.commit(&[PositionToCommit { number, offset, leader_epoch: Some(epoch) }], CommitWaiter::Application, cx)
    }

    fn commit(&mut self, positions: &[PositionToCommit], waiter: CommitWaiter, cx: &mut Context<'_>) -> Option<CommitId> {
        let mut of_commit = CommittedPartitions::default();
        for PositionToCommit { number, offset, leader_epoch } in positions.iter().copied() {
            let Some(assigned) = self.assigned.get(&number) else { continue };
            let (Some(partition), Some(topic)) = (assigned.partition, self.metadata.name(assigned.topic)) else { continue };
            of_commit.partition_numbers.push(number);
            of_commit.offsets.push((partition, offset));
            let partition = NamedPartition { topic: topic.to_owned(), partition: assigned.index };
            of_commit.partitions.push(OffsetToCommit { partition, offset, leader_epoch, metadata: String::new() });
        }
        if of_commit.partitions.is_empty() {
            return None;
        }
        self.invoke_commit(of_commit, waiter, cx).ok()
    }

    /// Errors: the commit is refused at once.
    fn invoke_commit(
        &mut self,
        of_commit: CommittedPartitions,
        waiter: CommitWaiter,
        cx: &mut Context<'_>,
    ) -> Result<CommitId, ErrorCode> {
        let group = self.group.as_ref().ok_or(ErrorCode::InvalidGroupId)?;
        let CommittedPartitions { partition_numbers, offsets, partitions } = of_commit;
        let MemberEpoch { member, epoch } = group.member_epoch();
        let facts = Arc::new(CommitFacts { group: group.identity.group.clone(), member, epoch, offsets });
        cx.emit(ClientFact::CommitInvoked { commit: facts.clone() });
        if let Err(code) = self.may_commit() {
            cx.emit(ClientFact::CommitAnswered { commit: facts, code: Some(code) });
            return Err(code);
        }
        let id = self.commits.next;
        self.commits.next = CommitId(id.0.wrapping_add(1));
        let deadline = cx.mono().plus(self.commit_timeout(waiter));
        let commit = PendingCommit {
            facts,
            partition_numbers,
            partitions,
            waiter,
            deadline,
            is_in_flight: false,
            is_backing_off: false,
            failures: 0,
            trail: cx.trail(),
        };
        self.commits.pending.insert(id, commit);
        self.update_commit_timer(cx);
        Ok(id)
    }

    fn commit_timeout(&self, waiter: CommitWaiter) -> Duration {
        let config = &self.setup.config;
        match waiter {
            CommitWaiter::Async | CommitWaiter::AutoCommit | CommitWaiter::Application => config.default_api_timeout,
            CommitWaiter::Member => config.max_poll_interval,
        }
    }

    /// Whether a commit can succeed. During a rebalance it is rejected at once (Kafka's `generationIfStable`), and so is one of a
    /// consumer that has lost its membership.
    pub(super) fn may_commit(&self) -> Result<(), ErrorCode> {
        let Some(group) = self.group.as_ref().filter(|_| self.is_subscribed()) else { return Ok(()) };
        match &group.member {
            ProtocolMember::Classic(member) => match member.state {
                JoinState::Stable => Ok(()),
                JoinState::Joining | JoinState::Assigning(..) | JoinState::Syncing | JoinState::Synced(..) => {
                    Err(ErrorCode::RebalanceInProgress)
                }
                JoinState::Unjoined | JoinState::Failed => Err(ErrorCode::UnknownMemberId),
            },
            // The consumer protocol has no generation that ends for all members at once, so a member may commit while it
            // reconciles (KIP-848).
            ProtocolMember::Consumer(member) => match member.state {
                MembershipState::Reconciling | MembershipState::Acknowledging | MembershipState::Stable => Ok(()),
                MembershipState::Joining
                | MembershipState::Unsubscribed
                | MembershipState::Fenced
                | MembershipState::Stale
                | MembershipState::Failed => Err(ErrorCode::UnknownMemberId),
            },
        }
    }

    /// Removes partitions that the member has lost from the commits that it was to send before revoking them.
    fn drop_lost_partitions(&mut self, cx: &mut Context<'_>) {
        let assigned = &self.assigned;
        let is_waiting_member_commit = |commit: &PendingCommit| commit.waiter == CommitWaiter::Member && !commit.is_in_flight;
        let mut empty = Vec::new();
        for (id, commit) in self.commits.pending.iter_mut().filter(|(_, commit)| is_waiting_member_commit(commit)) {
            commit.retain_partitions(|number| assigned.contains_key(&number));
            if commit.partitions.is_empty() {
                empty.push(*id);
            }
        }
        for id in empty {
            self.complete_commit(id, Some(ErrorCode::UnknownMemberId), cx);
        }
    }

    /// Sends the commits that are due, under the present member id and epoch.
    pub(super) fn send_commits(&mut self, cx: &mut Context<'_>) {
        self.drop_lost_partitions(cx);
        let Some(group) = self.group.as_mut().filter(|group| group.reachable().is_some()) else { return };
        let MemberEpoch { member, epoch } = group.member_epoch();
        let (group_id, instance) = (group.identity.group.clone(), group.identity.instance.clone());
        let is_due = |commit: &PendingCommit| !commit.is_in_flight && !commit.is_backing_off;
        let due: Vec<CommitId> = self.commits.pending.iter().filter(|(_, commit)| is_due(commit)).map(|(id, _)| *id).collect();
        // A classic member that has left the group since the commit was made has no id to commit with. Without an id, like a
        // consumer without a group, an empty group would accept the outdated offsets (Kafka's
        // `ConsumerCoordinator.sendOffsetCommitRequest` fails there).
        let has_left = matches!(&group.member, ProtocolMember::Classic(member) if member.state == JoinState::Unjoined);
        if has_left && self.is_subscribed() {
            due.into_iter().for_each(|id| self.complete_commit(id, Some(ErrorCode::UnknownMemberId), cx));
            return;
        }
        for id in due {
            let Some(commit) = self.commits.pending.get_mut(&id) else { continue };
            commit.is_in_flight = true;
            update_identity(&mut commit.facts, &member, epoch);
            let request = OffsetCommitRequest {
                group: group_id.clone(),
                epoch,
                member: member.clone(),
                instance: instance.clone(),
                partitions: commit.partitions.clone(),
            };
            cx.resume(commit.trail);
            let timeout = self.setup.config.request_timeout;
            self.send_to_coordinator(request.into(), GroupRequest::Commit(id), timeout, cx);
        }
        self.update_commit_timer(cx);
    }

    /// Handles the answer to OffsetCommit.
    pub(super) fn apply_committed(&mut self, from: BrokerId, id: CommitId, response: &OffsetCommitResponse, cx: &mut Context<'_>) {
        // One error fails the whole commit. A retry commits all its partitions again, which does no harm: the offsets are the
        // same.
        let Some(code) = response.partitions.iter().find_map(|(_, error)| *error) else {
            self.complete_commit(id, None, cx);
            return;
        };
        let sent = self
            .commits
            .pending
            .get(&id)
            .map(|commit| MemberEpoch { member: commit.facts.member.clone(), epoch: commit.facts.epoch });
        match code {
            // After a timeout, too, Kafka looks for the coordinator again: the broker may have lost that role and cannot
            // replicate the commit.
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::RequestTimedOut => {
                self.forget_coordinator(from, cx);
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

    /// A commit failed or its answer was lost: retries it if it is waited for and the error is retriable.
    pub(super) fn retry_or_fail_commit(&mut self, id: CommitId, code: ErrorCode, cx: &mut Context<'_>) {
        let backoff = self.backoff;
        let speaks_consumer_protocol = self.consumer_member().is_some();
        let Some(commit) = self.commits.pending.get_mut(&id) else { return };
        // A member of the consumer protocol does not wait for a deleted topic before it revokes its partitions. Otherwise the
        // position could be committed for a new topic of the same name, whose first records would then not be read.
        let is_deleted =
            code == ErrorCode::UnknownTopicOrPartition && commit.waiter == CommitWaiter::Member && speaks_consumer_protocol;
        // The epoch was raised while the commit was in flight. The retry has the new one, unless the member was fenced
        // (`CommitRequestManager`).
        let is_retriable = (code.is_retriable() || code == ErrorCode::StaleMemberEpoch) && !is_deleted;
        let is_waited_for = matches!(commit.waiter, CommitWaiter::Application | CommitWaiter::Member);
        if !is_waited_for || !is_retriable || cx.mono() >= commit.deadline {
            self.complete_commit(id, Some(code), cx);
            return;
        }
        commit.is_in_flight = false;
        commit.is_backing_off = true;
        commit.failures = commit.failures.saturating_add(1);
        // The commit before a rebalance is tried again at an even pace (`ConsumerCoordinator.onJoinPrepare`). With longer and longer
        // waits it could succeed for a new topic of the same name.
        let is_even = commit.waiter == CommitWaiter::Member && !speaks_consumer_protocol;
        let wait = if is_even { self.setup.config.retry_backoff } else { backoff.after(commit.failures, Reason::Commit, cx) };
        self.timers.set(ClientTimer::Group(GroupTimer::Commit), cx.mono().plus(wait), cx.trail());
        self.update_commit_timer(cx);
    }

    /// Ends the commits that have timed out. They may have been stored nevertheless.
    pub(super) fn time_out_commits(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        let now = cx.mono();
        // A commit in flight ends with its answer or with its connection.
        let is_over = |commit: &PendingCommit| !commit.is_in_flight && commit.deadline <= now;
        let over: Vec<CommitId> = self.commits.pending.iter().filter(|(_, commit)| is_over(commit)).map(|(id, _)| *id).collect();
        for id in over {
            self.complete_commit(id, Some(code), cx);
        }
        self.update_commit_timer(cx);
    }

    /// The process ends: answers will not be received any more.
    pub(super) fn abandon_commits(&mut self, cx: &mut Context<'_>) {
        for commit in std::mem::take(&mut self.commits.pending).into_values() {
            cx.emit(ClientFact::CommitAnswered { commit: commit.facts, code: Some(ErrorCode::NetworkException) });
        }
        self.update_commit_timer(cx);
    }

    fn complete_commit(&mut self, id: CommitId, code: Option<ErrorCode>, cx: &mut Context<'_>) {
        let Some(commit) = self.commits.pending.remove(&id) else { return };
        self.notify_commit(&commit, code);
        cx.emit(ClientFact::CommitAnswered { commit: commit.facts, code });
        self.update_commit_timer(cx);
        match commit.waiter {
            CommitWaiter::Application => self.answered_commits.push((id, code)),
            CommitWaiter::AutoCommit if code.is_some_and(ErrorCode::is_retriable) => {
                self.schedule_auto_commit_in(self.setup.config.retry_backoff, cx);
            }
            // A revocation checks its commit at the next poll.
            CommitWaiter::Async | CommitWaiter::AutoCommit | CommitWaiter::Member => {}
        }
    }

    /// Tells a service of a commit that it does not wait for, and notes what is committed.
    fn notify_commit(&mut self, commit: &PendingCommit, code: Option<ErrorCode>) {
        if self.notices.is_none() {
            return;
        }
        for (number, committed) in commit.partition_numbers.iter().zip(&commit.partitions) {
            let stored = self.assigned.get_mut(number).and_then(|assigned| assigned.stored.as_mut());
            if let Some(stored) = stored.filter(|stored| stored.offset == committed.offset) {
                stored.is_committed = code.is_none();
            }
        }
        if commit.waiter != CommitWaiter::Application {
            let offsets = commit.partitions.iter().map(|committed| (committed.partition.clone(), committed.offset)).collect();
            self.notify(|| ConsumerNotice::Committed(offsets, code));
        }
    }

    fn update_commit_timer(&mut self, cx: &Context<'_>) {
        let waiting = self.commits.pending.values().filter(|commit| !commit.is_in_flight);
        let timer = ClientTimer::Group(GroupTimer::CommitTimeout);
        match waiting.map(|commit| commit.deadline).min() {
            None => self.timers.cancel(timer),
            Some(at) if self.timers.due(&timer) == Some(at) => {}
            Some(at) => self.timers.set(timer, at, cx.trail()),
        }
    }
}

/// The commit may be sent under a newer member id or epoch than it was made with.
fn update_identity(facts: &mut Arc<CommitFacts>, member: &MemberId, epoch: i32) {
    if facts.member != *member || facts.epoch != epoch {
        let facts = Arc::make_mut(facts);
        facts.member.clone_from(member);
        facts.epoch = epoch;
    }
}

fn retain_marked<T>(all: &mut Vec<T>, kept: &[bool]) {
    let mut is_kept = kept.iter();
    all.retain(|_| is_kept.next().is_none_or(|is_kept| *is_kept));
}
