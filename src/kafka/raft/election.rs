//! Leader election in the metadata quorum.
//!
//! A voter that loses contact with its leader first asks the other voters for pre-votes, without
//! incrementing its epoch (KIP-996). If a majority grants the pre-vote, the voter increments the
//! epoch, votes for itself and requests real votes. A voter grants its vote only if the candidate's
//! log is at least as up to date as its own. The winner announces its leadership with
//! BeginQuorumEpoch. A leader that resigns sends EndQuorumEpoch, so that the other voters can start
//! an election without waiting for a timeout.
//!
//! Invariant: a vote is written to disk before it is sent, and a voter votes for at most one
//! candidate per epoch. Granting a pre-vote changes no state (KIP-996). A follower that is
//! receiving responses from its leader rejects attempts to replace that leader.
//!
//! See KIP-595, KIP-853 and KIP-996, and Kafka's `EpochState.canGrantVote` and
//! `KafkaRaftClient.handleVoteRequest`.

use super::leader::LeaderState;
use super::member::{QuorumMember, ResignedState, RoleState, VoteTally};
use super::quorum::{self, Election};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::RaftFact;
use tribunal_model::ids::{LeaderEpoch, ProcessId, VoterKey};
use tribunal_model::protocol::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest,
    EndQuorumEpochResponse, QuorumEpochResponse, Request, VoteRequest, VoteResponse,
};

impl QuorumMember {
    /// Handles the expiry of the election timeout.
    pub(super) fn handle_election_timeout(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        match &self.role {
            _ if self.is_shutting_down() => Ok(()),
            RoleState::Prospective(_) => {
                self.handle_pre_vote_loss(cx)?;
                self.carry_over_expired_timer(cx)
            }
            // This server has already been the leader in the current epoch, so it must move to a
            // new epoch.
            RoleState::Resigned(_) => {
                self.become_unattached(self.state.epoch.next(), cx)?;
                self.carry_over_expired_timer(cx)
            }
            RoleState::Unattached(_) | RoleState::Candidate(_) if self.is_voter() => {
                self.start_election(cx)
            }
            RoleState::Candidate(_) => self.become_unattached(self.state.epoch, cx),
            RoleState::Unattached(_) | RoleState::Leader(_) | RoleState::Follower(_) => Ok(()),
        }
    }

    /// Starts the next election immediately if a timeout has made this voter Unattached. That role
    /// keeps the remaining time of the previous one, which is zero
    /// (`QuorumState.transitionToUnattached`).
    fn carry_over_expired_timer(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if matches!(self.role, RoleState::Unattached(_)) && self.is_voter() {
            self.start_election(cx)?;
        }
        Ok(())
    }

    /// Counts the votes or pre-votes received so far, and changes the role if the result requires
    /// it.
    pub(super) fn count_votes(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let voters = &self.log.voters().voters;
        let count = |tally: &VoteTally| {
            let count_voters = |votes: &tribunal_model::sorted::SortedSet<ProcessId>| {
                votes.iter().filter(|voter| voters.get(**voter).is_some()).count()
            };
            quorum::election(
                voters.len(),
                count_voters(&tally.granted),
                count_voters(&tally.rejected),
            )
        };
        match &self.role {
            RoleState::Prospective(tally) => match count(tally) {
                Election::Won => self.become_candidate(cx),
                Election::Lost => self.handle_pre_vote_loss(cx),
                Election::Open => Ok(()),
            },
            RoleState::Candidate(tally) => match count(tally) {
                Election::Won => {
                    let granted = tally.granted.clone();
                    self.become_leader(&granted, cx)
                }
                // The candidate waits out the election timeout, during which another candidate may
                // win. The timeout is randomized, so the candidate needs no additional backoff
                // (KAFKA-18345).
                Election::Lost | Election::Open => Ok(()),
            },
            RoleState::Unattached(_)
            | RoleState::Leader(_)
            | RoleState::Follower(_)
            | RoleState::Resigned(_) => Ok(()),
        }
    }

    /// Handles a failed pre-vote. The server follows its last known leader, or waits for a leader
    /// if none is known.
    fn handle_pre_vote_loss(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        match self.state.leader.filter(|leader| *leader != self.local_key.voter) {
            // The other voters probably rejected the pre-vote because they can still reach the
            // leader. This server therefore tries to reach the leader again (KIP-996).
            Some(leader) => self.become_follower(self.state.epoch, leader, cx),
            None => self.become_unattached(self.state.epoch, cx),
        }
    }

    pub(super) fn vote_requests(
        &self,
        tally: &VoteTally,
        pre_vote: bool,
    ) -> Vec<(ProcessId, Request)> {
        let (last_epoch, last_offset) = self.log.last_epoch_and_end();
        let is_pending = |voter: &VoterKey| {
            !tally.granted.contains(&voter.voter) && !tally.rejected.contains(&voter.voter)
        };
        let build_request = |voter: VoterKey| {
            let epoch = self.state.epoch;
            (
                voter.voter,
                VoteRequest {
                    epoch,
                    candidate: self.local_key,
                    voter,
                    last_epoch,
                    last_offset,
                    pre_vote,
                }
                .into(),
            )
        };
        self.log.voters().voters.iter().filter(is_pending).map(build_request).collect()
    }

    /// Handles a Vote request, which asks for either a vote or a pre-vote.
    ///
    /// Tests: `tests/machines/golden/raft/a_candidate_with_a_stale_log_gets_no_vote.script`,
    /// `tests/machines/golden/raft/a_pre_vote_does_not_raise_the_epoch.script`.
    pub(super) fn handle_vote(
        &mut self,
        reply_to: ReplyTo,
        request: VoteRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let VoteRequest { epoch, candidate, pre_vote, .. } = request;
        // A request with a higher epoch makes this server advance to that epoch, regardless of
        // which server wins the election.
        if epoch > self.state.epoch {
            self.become_unattached(epoch, cx)?;
        }
        // The request identifies the voter by node ID and directory ID. A server whose disk was
        // replaced has lost its log and its stored vote, so it must not vote under its old identity
        // (KIP-853).
        let error = if epoch < self.state.epoch {
            Some(ErrorCode::FencedLeaderEpoch)
        } else if is_addressed_to(request.voter, self.local_key) {
            None
        } else {
            Some(ErrorCode::InvalidVoterKey)
        };
        let is_up_to_date = quorum::is_up_to_date(
            (request.last_epoch, request.last_offset),
            self.log.last_epoch_and_end(),
        );
        // A stored vote without a directory ID matches every directory ID of that node
        // (`unattachedOrProspectiveCanGrantVote`).
        let node_only = VoterKey { directory: None, ..candidate };
        let is_repeat = self.state.voted_for == Some(node_only);
        let candidate = if is_repeat { node_only } else { candidate };
        let granted = error.is_none() && self.can_grant_vote(candidate, is_up_to_date, pre_vote);
        if granted && !pre_vote {
            assert!(epoch == self.state.epoch, "a vote must be for the voter's current epoch");
            assert!(
                is_up_to_date || self.state.voted_for == Some(candidate),
                "a voter must not vote for a candidate whose log is behind its own"
            );
            self.vote_for(candidate, cx)?;
        }
        if !granted {
            cx.emit(RaftFact::VoteRefused { epoch, candidate: candidate.voter, pre_vote });
        }
        let (epoch, leader) = (self.state.epoch, self.leader());
        cx.reply(reply_to, VoteResponse { error, epoch, leader, granted }.into());
        Ok(())
    }

    // ANCHOR: would-vote-for
    /// Returns whether this server's role allows it to vote for `candidate` in the current epoch.
    fn can_grant_vote(&self, candidate: VoterKey, is_up_to_date: bool, pre_vote: bool) -> bool {
        match &self.role {
            RoleState::Unattached(_) | RoleState::Prospective(_) if pre_vote => is_up_to_date,
            RoleState::Unattached(_) | RoleState::Prospective(_) => match self.state.voted_for {
                // A voter has one vote per epoch, so a retried request gets the same response.
                Some(voted_for) => voted_for == candidate,
                None => self.state.leader.is_none() && is_up_to_date,
            },
            // A candidate has already voted for itself. A pre-vote is not binding, so the server
            // grants it if the sender's log is at least as up to date as its own.
            RoleState::Candidate(_) | RoleState::Resigned(_) => pre_vote && is_up_to_date,
            // A follower that can reach its leader rejects pre-votes, so a partitioned server
            // cannot disrupt the leader (KIP-996).
            RoleState::Follower(follower) => pre_vote && is_up_to_date && !follower.has_fetched,
            RoleState::Leader(_) => false,
        }
    }
    // ANCHOR_END: would-vote-for

    /// Persists a vote for `candidate`, emits the event and restarts the election timeout. Every
    /// vote for another server goes through this function.
    fn vote_for(&mut self, candidate: VoterKey, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if self.state.voted_for == Some(candidate) {
            return Ok(()); // The candidate retried because the response was lost.
        }
        assert!(self.state.voted_for.is_none(), "a voter votes at most once per epoch");
        assert!(self.state.leader.is_none(), "a voter must not vote in an epoch that has a leader");
        self.state.voted_for = Some(candidate);
        self.state.write(self.setup.variants.folder_sync, cx)?;
        cx.emit(RaftFact::VoteCast { epoch: self.state.epoch, candidate });
        // The candidate's log is at least as up to date as this voter's log, so give the candidate
        // time to win (Raft, figure 2).
        self.arm_election_timer(cx);
        Ok(())
    }

    pub(super) fn handle_vote_response(
        &mut self,
        from: ProcessId,
        response: VoteResponse,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.peers.record_success(from);
        // Check the epoch first, because a higher epoch or a known leader ends the election whether
        // or not the vote was granted.
        if self.maybe_transition(response.epoch, response.leader, cx)? {
            return Ok(());
        }
        if let RoleState::Prospective(tally) | RoleState::Candidate(tally) = &mut self.role {
            let votes = if response.granted && response.error.is_none() {
                &mut tally.granted
            } else {
                &mut tally.rejected
            };
            votes.insert(from);
            return self.count_votes(cx);
        }
        Ok(())
    }

    /// Builds a BeginQuorumEpoch request for each voter that has not yet fetched or responded.
    pub(super) fn begin_quorum_epoch_requests(
        &self,
        leader: &LeaderState,
    ) -> Vec<(ProcessId, Request)> {
        // Kafka differs: Kafka sends the request again whenever a voter has not fetched for half of
        // `controller.quorum.fetch.timeout.ms` (`LeaderState.needToSendBeginQuorumRequests`). Here,
        // such a voter finds the leader with its own fetches.
        let request = |voter: VoterKey| {
            let request = BeginQuorumEpochRequest {
                leader: self.local_key.voter,
                epoch: self.state.epoch,
                voter,
            };
            (voter.voter, request.into())
        };
        self.log
            .voters()
            .voters
            .iter()
            .filter(|voter| leader.unacknowledged.contains(&voter.voter))
            .map(request)
            .collect()
    }

    pub(super) fn handle_begin_quorum_epoch(
        &mut self,
        reply_to: ReplyTo,
        request: BeginQuorumEpochRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let error = self.check_leader_epoch(request.epoch, request.leader).or_else(|| {
            let is_addressed = is_addressed_to(request.voter, self.local_key);
            (!is_addressed).then_some(ErrorCode::InvalidVoterKey)
        });
        if error.is_none() {
            self.maybe_transition(request.epoch, Some(request.leader), cx)?;
        }
        cx.reply(reply_to, BeginQuorumEpochResponse(self.epoch_response(error)).into());
        Ok(())
    }

    /// Returns an error code if `epoch` is stale or if the current epoch already has a different
    /// leader.
    fn check_leader_epoch(&self, epoch: LeaderEpoch, leader: ProcessId) -> Option<ErrorCode> {
        // A voter set elects at most one leader per epoch, so a second leader in the same epoch
        // must have been elected by a different voter set.
        let has_other_leader = epoch == self.state.epoch
            && self.state.leader.is_some_and(|current_leader| current_leader != leader);
        if epoch < self.state.epoch {
            Some(ErrorCode::FencedLeaderEpoch)
        } else if has_other_leader {
            Some(ErrorCode::InconsistentVoterSet)
        } else {
            None
        }
    }

    fn epoch_response(&self, error: Option<ErrorCode>) -> QuorumEpochResponse {
        QuorumEpochResponse { error, epoch: self.state.epoch, leader: self.leader() }
    }

    /// Handles a BeginQuorumEpoch or EndQuorumEpoch response. Responses to requests sent in an
    /// earlier role have already been dropped.
    pub(super) fn handle_epoch_response(
        &mut self,
        from: ProcessId,
        response: QuorumEpochResponse,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.peers.record_success(from);
        if !self.maybe_transition(response.epoch, response.leader, cx)? {
            match &mut self.role {
                RoleState::Leader(leader) => leader.unacknowledged.remove(&from),
                RoleState::Resigned(resigned) => resigned.unacknowledged.remove(&from),
                _ => false,
            };
        }
        Ok(())
    }

    pub(super) fn end_quorum_epoch_requests(
        &self,
        resigned: &ResignedState,
    ) -> Vec<(ProcessId, Request)> {
        let request = |voter: &ProcessId| {
            let preferred_successors = resigned.successors.clone();
            let request = EndQuorumEpochRequest {
                leader: self.local_key.voter,
                epoch: self.state.epoch,
                preferred_successors,
            };
            (*voter, request.into())
        };
        resigned.unacknowledged.iter().map(request).collect()
    }

    /// Handles the leader's resignation. The first preferred successor starts an election
    /// immediately, and each later successor waits longer than the previous one.
    pub(super) fn handle_end_quorum_epoch(
        &mut self,
        reply_to: ReplyTo,
        request: &EndQuorumEpochRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let error = self.check_leader_epoch(request.epoch, request.leader);
        if error.is_none() {
            self.maybe_transition(request.epoch, Some(request.leader), cx)?;
            let local = self.local_key.voter;
            // A follower keeps rejecting pre-votes until its backoff ends. The first successor gets
            // its majority with the pre-vote of the former leader.
            if let RoleState::Follower(_) = self.role {
                let successors = &request.preferred_successors;
                // A leader that restarted in the Resigned role sends no successor list. In that
                // case, no voter backs off.
                let index =
                    successors.iter().position(|successor| *successor == local).unwrap_or(0);
                let max_backoff = self.setup.config.quorum_election_backoff_max;
                // Stagger the elections to avoid a split vote (KIP-595).
                self.arm_fetch_timer(
                    quorum::successor_backoff(index, successors.len(), max_backoff),
                    cx,
                );
            }
        }
        cx.reply(reply_to, EndQuorumEpochResponse(self.epoch_response(error)).into());
        Ok(())
    }
}

/// Returns whether a request is addressed to this voter. The node IDs must match, and so must the
/// directory IDs if both are known.
fn is_addressed_to(addressed: VoterKey, local: VoterKey) -> bool {
    let is_other_directory = addressed
        .directory
        .zip(local.directory)
        .is_some_and(|(addressed, local_directory)| addressed != local_directory);
    addressed.voter == local.voter && !is_other_directory
}
