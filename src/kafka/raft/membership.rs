//! Adds, removes and updates voters, one at a time (KIP-853).
//!
//! Each change to the voter set is a record in the metadata log. The change takes effect on a
//! server as soon as that server appends the record, but the leader responds to the request only
//! when the record is committed. UpdateRaftVoter is the exception: the leader responds immediately,
//! because the sender's next fetch may be needed to commit the record (KAFKA-16534). A new voter
//! first replicates the log as an observer and is added once it has caught up.
//!
//! Invariant (with `reconfig-guard = on`): the leader appends a change only after it has committed
//! a record in its own epoch and all earlier changes are committed. This rule ensures that any
//! majority of the old voter set overlaps any majority of the new voter set. With
//! `reconfig-guard = off`, the leader can change the voter set without waiting for either commit,
//! as in Raft's original description of single-server changes.
//!
//! As in Kafka, the leader should not be removed from a quorum of only two voters. If the leader
//! fails before its removal is replicated, its own log no longer lists it as a voter. The other
//! voter cannot win an election without the former leader's vote. Raft itself would still allow the
//! removed leader to be elected.
//!
//! See KIP-853, Ongaro's 2015 note on committing a record in the leader's own epoch, and Kafka's
//! `AddVoterHandler`, `RemoveVoterHandler` and `UpdateVoterHandler`.
//!
//! Kafka differs: Kafka immediately returns REQUEST_TIMED_OUT if the new voter has not caught up.
//! The simulated leader follows KIP-853 and lets the new voter catch up for at most
//! `controller.quorum.request.timeout.ms`. Kafka also asks the new voter for its supported
//! versions, but the simulator has only one version.
//!
//! Simulated voters never send UpdateRaftVoter automatically. A Kafka voter sends UpdateRaftVoter
//! if the voter set does not list the voter's listeners or supported `kraft.version`. Kafka waits
//! at least three fetch timeouts between these requests. In the simulator, a voter's entry contains
//! only the node ID and directory ID, which are correct from the start. An operator cannot upgrade
//! `kraft.version` in the simulator. The `voter-uuid` variant replaces `kraft.version` and is fixed
//! for the lifetime of the cluster.

use super::leader::{ChangeKind, JoiningVoter, VoterChange};
use super::member::{QuorumMember, RaftTimer, RoleState};
use super::voters::VoterSet;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{RaftFact, ResignReason};
use tribunal_model::ids::{Offset, Step, VoterKey};
use tribunal_model::protocol::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    Response, UpdateRaftVoterRequest, UpdateRaftVoterResponse, VoterChangeResponse,
};
use tribunal_model::time::CausalContext;

impl QuorumMember {
    /// Handles an AddRaftVoter request, which can fail with NOT_LEADER_OR_FOLLOWER or
    /// DUPLICATE_VOTER. The request fails with REQUEST_TIMED_OUT if another change is in progress
    /// or the new voter does not catch up.
    pub(super) fn handle_add_voter(
        &mut self,
        reply_to: ReplyTo,
        request: AddRaftVoterRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        // Compare only node IDs. A voter whose disk was replaced must be removed under its old
        // directory ID before it is added again (KIP-853).
        let is_duplicate = self.log.voters().voters.get(request.voter.voter).is_some();
        let rejection = self.check_leadership(None).or_else(|| self.check_voter_change());
        let error = rejection.or(is_duplicate.then_some(ErrorCode::DuplicateVoter));
        if error.is_some() {
            cx.reply(reply_to, voter_change_response(ChangeKind::Add, error));
            return Ok(());
        }
        let uses_directory_ids = self.setup.variants.voter_uuid.is_on();
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        let new_voter = VoterKey {
            directory: request.voter.directory.filter(|_| uses_directory_ids),
            ..request.voter
        };
        let is_match = |key: &VoterKey| {
            key.voter == new_voter.voter
                && (new_voter.directory.is_none() || key.directory == new_voter.directory)
        };
        // A new voter counts toward the majority immediately, so a lagging voter could delay every
        // commit until it catches up (KIP-853).
        //
        // Kafka differs: Kafka also requires the replica to have fetched within the last hour
        // (`LeaderState.isReplicaCaughtUp`).
        let ready = leader
            .replicas
            .iter()
            .find(|(key, progress)| is_match(key) && progress.is_caught_up)
            .map(|(key, _)| *key);
        // A second concurrent AddRaftVoter request can reach this point only with
        // `reconfig-guard = off`.
        if let Some(old) = leader.joining.replace(JoiningVoter {
            voter: new_voter,
            reply_to,
            causal_context: cx.causal_context(),
        }) {
            cx.reply(
                old.reply_to,
                voter_change_response(ChangeKind::Add, Some(ErrorCode::RequestTimedOut)),
            );
        }
        self.timers.set(
            RaftTimer::VoterChange,
            cx.mono().plus(self.setup.config.quorum_request_timeout),
            cx.causal_context(),
        );
        match ready {
            Some(key) => self.maybe_promote(key, cx),
            None => Ok(()),
        }
    }

    /// Promotes a caught-up replica to voter if an AddRaftVoter request is waiting for that
    /// replica.
    pub(super) fn maybe_promote(
        &mut self,
        replica: VoterKey,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        let is_match = |joining: &mut JoiningVoter| {
            let directory = joining.voter.directory;
            joining.voter.voter == replica.voter
                && (directory.is_none() || directory == replica.directory)
        };
        let Some(joining) = leader.joining.take_if(is_match) else { return Ok(()) };
        // In the trace, record the fetch as the immediate cause of the voter change, and the
        // AddRaftVoter request as its origin.
        let current_context = cx.causal_context();
        cx.resume(CausalContext {
            cause: current_context.cause,
            origin: joining.causal_context.origin,
        });
        cx.emit(RaftFact::VoterCaughtUp { voter: replica });
        let voters = self.log.voters().voters.with(replica);
        self.change_voters(voters, ChangeKind::Add, joining.reply_to, cx)?;
        cx.resume(current_context);
        Ok(())
    }

    /// Handles a RemoveRaftVoter request. The request fails with NOT_LEADER_OR_FOLLOWER on a
    /// non-leader, with VOTER_NOT_FOUND for an unknown voter or the last voter, and with
    /// REQUEST_TIMED_OUT if another change is in progress.
    pub(super) fn handle_remove_voter(
        &mut self,
        reply_to: ReplyTo,
        request: RemoveRaftVoterRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let voters = &self.log.voters().voters;
        let existing = voters.get(request.voter.voter);
        let is_known = existing.is_some_and(|key| refers_to(request.voter, key));
        let rejection = self.check_leadership(None).or_else(|| self.check_voter_change());
        let error =
            rejection.or((!is_known || voters.len() == 1).then_some(ErrorCode::VoterNotFound));
        if error.is_some() {
            cx.reply(reply_to, voter_change_response(ChangeKind::Remove, error));
            return Ok(());
        }
        let remaining = voters.without(request.voter.voter);
        self.change_voters(remaining, ChangeKind::Remove, reply_to, cx)
    }

    /// Handles an UpdateRaftVoter request, in which a voter reports its previously unknown
    /// directory ID. The request can fail with FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH,
    /// NOT_LEADER_OR_FOLLOWER or VOTER_NOT_FOUND, or with REQUEST_TIMED_OUT if another change is in
    /// progress. A request without a directory ID fails with INVALID_REQUEST.
    pub(super) fn handle_update_voter(
        &mut self,
        reply_to: ReplyTo,
        request: UpdateRaftVoterRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let voters = &self.log.voters().voters;
        let existing = voters.get(request.voter.voter).filter(|key| refers_to(request.voter, *key));
        // Source: `KafkaRaftClient.handleUpdateVoterRequest`.
        let is_invalid = request.voter.directory.is_none();
        let rejection = self
            .check_leadership(Some(request.current_leader_epoch))
            .or(is_invalid.then_some(ErrorCode::InvalidRequest))
            .or_else(|| self.check_voter_change());
        let error = rejection.or(existing.is_none().then_some(ErrorCode::VoterNotFound));
        let is_unknown_directory = existing.is_some_and(|key| key.directory.is_none());
        // No record is needed if the voter's directory ID is already known.
        if error.is_some() || !is_unknown_directory {
            cx.reply(reply_to, voter_change_response(ChangeKind::Update, error));
            return Ok(());
        }
        let updated = voters.with(request.voter);
        self.change_voters(updated, ChangeKind::Update, reply_to, cx)
    }

    /// Implements the reconfiguration guard. Returns an error code if the leader has not yet
    /// committed a record in its own epoch, or if another change is uncommitted.
    fn check_voter_change(&self) -> Option<ErrorCode> {
        let RoleState::Leader(leader) = &self.role else {
            return Some(ErrorCode::NotLeaderOrFollower);
        };
        if !self.setup.variants.voter_changes.is_on() {
            return Some(ErrorCode::UnsupportedVersion);
        }
        if !self.setup.variants.reconfig_guard.is_on() {
            return None;
        }
        let newest = self.log.voters().offset;
        // The initial voter set at offset 0 was never appended to the log, so it does not need to
        // be committed.
        let is_uncommitted =
            leader.high_watermark.is_none_or(|end| newest > Offset::ZERO && newest >= end);
        let is_in_progress = leader.joining.is_some() || !leader.changes.is_empty();
        (is_uncommitted || is_in_progress).then_some(ErrorCode::RequestTimedOut)
    }

    /// Appends the new voter set after any buffered records. The new set takes effect immediately.
    fn change_voters(
        &mut self,
        voters: VoterSet,
        kind: ChangeKind,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        assert!(!voters.is_empty(), "the last voter cannot be removed");
        // The buffered records have already been assigned offsets, so they must be written first.
        self.write_buffered(cx)?;
        self.log.append_voters(voters, self.state.epoch, cx)?;
        self.on_voters_changed(cx);
        let others = self.other_voters();
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        match kind {
            ChangeKind::Add | ChangeKind::Remove => {
                leader.changes.push(VoterChange { end: self.log.end(), kind, reply_to });
            }
            // Respond immediately. The voter waits for this response before its next fetch, and
            // that fetch may be needed to commit the change (KAFKA-16534).
            ChangeKind::Update => cx.reply(reply_to, voter_change_response(kind, None)),
        }
        leader.unacknowledged.retain(|voter| others.contains(voter));
        leader.fetchers.retain(|voter| others.contains(voter));
        if !leader.changes.is_empty() {
            self.timers.set(
                RaftTimer::VoterChange,
                cx.mono().plus(self.setup.config.quorum_request_timeout),
                cx.causal_context(),
            );
        }
        self.arm_check_quorum(cx);
        self.after_append(cx)
    }

    /// Responds to the requests whose voter changes are now committed. If the leader itself was
    /// removed, it then resigns.
    pub(super) fn complete_voter_changes(
        &mut self,
        end: Offset,
        step: Step,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let is_voter = self.is_voter();
        let is_committed = self.log.voters().offset < end;
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        let (committed, pending): (Vec<VoterChange>, Vec<VoterChange>) =
            leader.changes.iter().copied().partition(|change| change.end <= end);
        leader.changes = pending;
        for change in committed {
            cx.reply_released(change.reply_to, voter_change_response(change.kind, None), step);
        }
        if leader.changes.is_empty() && leader.joining.is_none() {
            self.timers.cancel(RaftTimer::VoterChange);
        }
        // A leader that is removed from the voter set resigns only after the removal is committed.
        // An uncommitted removal could still be truncated, which would make this server a voter
        // again. Until the removal is committed, the server remains the leader even though it is
        // not a voter (Raft, section 6).
        if is_committed && !is_voter {
            self.become_resigned(ResignReason::Removed, cx)
        } else {
            Ok(())
        }
    }

    /// Fails the pending voter changes with REQUEST_TIMED_OUT. A change that is already in the log
    /// may still be committed.
    pub(super) fn time_out_voter_changes(&mut self, cx: &mut Context<'_>) {
        let RoleState::Leader(leader) = &mut self.role else { return };
        let error = Some(ErrorCode::RequestTimedOut);
        // The leader has not appended a record for a replica that is still catching up, so that
        // replica has definitely not become a voter.
        if let Some(joining) = leader.joining.take() {
            cx.reply(joining.reply_to, voter_change_response(ChangeKind::Add, error));
        }
        for change in leader.changes.drain(..) {
            cx.reply(change.reply_to, voter_change_response(change.kind, error));
        }
    }

    /// Fails the pending voter changes after a loss of leadership. The next leader determines
    /// whether the appended changes are committed.
    pub(super) fn fail_voter_changes(
        joining: Option<JoiningVoter>,
        changes: Vec<VoterChange>,
        cx: &mut Context<'_>,
    ) {
        let error = Some(ErrorCode::NotLeaderOrFollower);
        if let Some(joining) = joining {
            cx.reply_released(
                joining.reply_to,
                voter_change_response(ChangeKind::Add, error),
                cx.latest(),
            );
        }
        for change in changes {
            cx.reply_released(
                change.reply_to,
                voter_change_response(change.kind, error),
                cx.latest(),
            );
        }
    }
}

/// Returns whether the voter named in a request, which may omit the directory ID, matches `key`.
fn refers_to(requested: VoterKey, key: VoterKey) -> bool {
    let is_other_directory = requested
        .directory
        .zip(key.directory)
        .is_some_and(|(requested, existing)| requested != existing);
    requested.voter == key.voter && !is_other_directory
}

fn voter_change_response(kind: ChangeKind, error: Option<ErrorCode>) -> Response {
    let response = VoterChangeResponse { error };
    match kind {
        ChangeKind::Add => AddRaftVoterResponse(response).into(),
        ChangeKind::Remove => RemoveRaftVoterResponse(response).into(),
        ChangeKind::Update => UpdateRaftVoterResponse(response).into(),
    }
}
