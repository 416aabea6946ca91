//! Voting: requesting, granting and counting votes; and how a new leader, or one that resigns, informs the others.
//!
//! Invariant: a vote is on disk before it is sent, and in one epoch it goes to one candidate only. A pre-vote changes nothing
//! (KIP-996). A follower that receives answers from its leader does not help to replace it.
//!
//! Source: KIP-595, KIP-853, KIP-996; Kafka's `EpochState.canGrantVote`, `KafkaRaftClient.handleVoteRequest`.
//!
//! Called by: [`super::member`].
//!
//! Kafka differs: after its leader has resigned, a follower here votes for another at once; there it waits for its own back-off
//! to end.

use super::leader::LeaderState;
use super::member::{Ballot, QuorumMember, ResignedState, RoleState};
use super::quorum::{self, Election};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::RaftFact;
use tribunal_model::ids::{LeaderEpoch, ProcessId, VoterKey};
use tribunal_model::protocol::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest, EndQuorumEpochResponse, QuorumEpochResponse, Request,
    VoteRequest, VoteResponse,
};

impl QuorumMember {
    /// The election timeout has passed.
    pub(super) fn end_election_wait(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        match &self.role {
            RoleState::Prospective(_) => self.lose_pre_vote(cx),
            // It led the present epoch, so it needs a new one.
            RoleState::Resigned(_) => self.become_unattached(self.state.epoch.next(), cx),
            RoleState::Unattached(_) | RoleState::Candidate(_) if self.is_voter() => self.start_election(cx),
            RoleState::Candidate(_) => self.become_unattached(self.state.epoch, cx),
            RoleState::Unattached(_) | RoleState::Leader(_) | RoleState::Follower(_) => Ok(()),
        }
    }

    /// Counts the votes.
    pub(super) fn count_votes(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let voters = &self.log.voters().voters;
        let count = |ballot: &Ballot| {
            let of = |side: &tribunal_model::sorted::SortedSet<ProcessId>| {
                side.iter().filter(|voter| voters.get(**voter).is_some()).count()
            };
            quorum::election(voters.len(), of(&ballot.granted), of(&ballot.refused))
        };
        match &self.role {
            RoleState::Prospective(ballot) => match count(ballot) {
                Election::Won => self.become_candidate(cx),
                Election::Lost => self.lose_pre_vote(cx),
                Election::Open => Ok(()),
            },
            RoleState::Candidate(ballot) => match count(ballot) {
                Election::Won => {
                    let granted = ballot.granted.clone();
                    self.become_leader(&granted, cx)
                }
                // It waits for the rest of the election timeout, in which another candidate may win. The timeout is random, so no
                // further back-off is needed (KAFKA-18345).
                Election::Lost | Election::Open => Ok(()),
            },
            RoleState::Unattached(_) | RoleState::Leader(_) | RoleState::Follower(_) | RoleState::Resigned(_) => Ok(()),
        }
    }

    /// The pre-vote is lost: follows the leader it knew, or waits for one.
    fn lose_pre_vote(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        match self.state.leader.filter(|leader| *leader != self.me.voter) {
            // The others have probably refused because they can reach that leader, so this server tries to reach it again
            // (KIP-996).
            Some(leader) => self.become_follower(self.state.epoch, leader, cx),
            None => self.become_unattached(self.state.epoch, cx),
        }
    }

    pub(super) fn vote_requests(&self, ballot: &Ballot, pre_vote: bool) -> Vec<(ProcessId, Request)> {
        let (last_epoch, last_offset) = self.log.log_length();
        let unanswered = |voter: &VoterKey| !ballot.granted.contains(&voter.voter) && !ballot.refused.contains(&voter.voter);
        let ask = |voter: VoterKey| {
            let epoch = self.state.epoch;
            (voter.voter, VoteRequest { epoch, candidate: self.me, voter, last_epoch, last_offset, pre_vote }.into())
        };
        self.log.voters().voters.iter().filter(unanswered).map(ask).collect()
    }

    /// Tests: `tests/machines/golden/raft/a_candidate_with_a_stale_log_gets_no_vote.script`,
    /// `tests/machines/golden/raft/a_pre_vote_does_not_raise_the_epoch.script`.
    pub(super) fn handle_vote(
        &mut self,
        reply_to: ReplyTo,
        request: VoteRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let VoteRequest { epoch, candidate, pre_vote, .. } = request;
        // A higher epoch ends the present one, whichever server wins the election.
        if epoch > self.state.epoch {
            self.become_unattached(epoch, cx)?;
        }
        // A request names the voter with its directory. With another disk this server has neither the log nor the vote of the voter
        // that is meant, and must not answer for it (KIP-853).
        let error = if epoch < self.state.epoch {
            Some(ErrorCode::FencedLeaderEpoch)
        } else if is_same(request.voter, self.me) {
            None
        } else {
            Some(ErrorCode::InvalidVoterKey)
        };
        let is_up_to_date = quorum::is_up_to_date((request.last_epoch, request.last_offset), self.log.log_length());
        let granted = error.is_none() && self.would_vote_for(candidate, is_up_to_date, pre_vote);
        if granted && !pre_vote {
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
    /// Whether it may vote for that candidate in this epoch, by its role.
    fn would_vote_for(&self, candidate: VoterKey, is_up_to_date: bool, pre_vote: bool) -> bool {
        match &self.role {
            RoleState::Unattached(_) | RoleState::Prospective(_) if pre_vote => is_up_to_date,
            RoleState::Unattached(_) | RoleState::Prospective(_) => match self.state.voted_for {
                // One vote per epoch; a repeated request gets the same answer.
                Some(chosen) => chosen == candidate,
                None => self.state.leader.is_none() && is_up_to_date,
            },
            // A candidate has voted for itself. A pre-vote gives nothing away, so only the log counts.
            RoleState::Candidate(_) | RoleState::Resigned(_) => pre_vote && is_up_to_date,
            // A follower that reaches its leader does not help a server that was cut off to disturb it (KIP-996).
            RoleState::Follower(follower) => pre_vote && is_up_to_date && !follower.has_fetched,
            RoleState::Leader(_) => false,
        }
    }
    // ANCHOR_END: would-vote-for

    /// The one place where a vote for another is granted: it is written, then reported. The voter's own election timeout starts
    /// again.
    fn vote_for(&mut self, candidate: VoterKey, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if self.state.voted_for == Some(candidate) {
            return Ok(()); // a repeated request: the answer was lost
        }
        assert!(self.state.voted_for.is_none(), "a voter votes once an epoch");
        self.state.voted_for = Some(candidate);
        self.state.write(self.setup.variants.folder_sync, cx)?;
        cx.emit(RaftFact::VoteCast { epoch: self.state.epoch, candidate });
        // The candidate has at least the log of this voter, so it gets the time to win (Raft, figure 2).
        self.arm_election_timer(cx);
        Ok(())
    }

    pub(super) fn handle_vote_response(
        &mut self,
        from: ProcessId,
        response: VoteResponse,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.peers.succeed(from);
        // First: a higher epoch or a leader ends this election, whatever the answer was.
        if self.learn(response.epoch, response.leader, cx)? {
            return Ok(());
        }
        if let RoleState::Prospective(ballot) | RoleState::Candidate(ballot) = &mut self.role {
            let side = if response.granted && response.error.is_none() { &mut ballot.granted } else { &mut ballot.refused };
            side.insert(from);
            return self.count_votes(cx);
        }
        Ok(())
    }

    /// BeginQuorumEpoch is sent to each voter until it fetches or answers.
    pub(super) fn begin_requests(&self, leader: &LeaderState) -> Vec<(ProcessId, Request)> {
        // Kafka differs: it sends the request to all voters again after every half of `controller.quorum.fetch.timeout.ms`
        // (`LeaderState.beginQuorumEpochTimer`).
        let request = |voter: VoterKey| {
            let request = BeginQuorumEpochRequest { leader: self.me.voter, epoch: self.state.epoch, voter };
            (voter.voter, request.into())
        };
        self.log.voters().voters.iter().filter(|voter| leader.unconfirmed.contains(&voter.voter)).map(request).collect()
    }

    pub(super) fn handle_begin_quorum_epoch(
        &mut self,
        reply_to: ReplyTo,
        request: BeginQuorumEpochRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let error = self.refuse_leader(request.epoch, request.leader).or_else(|| {
            let is_addressed = is_same(request.voter, self.me);
            (!is_addressed).then_some(ErrorCode::InvalidVoterKey)
        });
        if error.is_none() {
            self.learn(request.epoch, Some(request.leader), cx)?;
        }
        cx.reply(reply_to, BeginQuorumEpochResponse(self.epoch_response(error)).into());
        Ok(())
    }

    /// The error for an older epoch, or for a second leader of the present one.
    fn refuse_leader(&self, epoch: LeaderEpoch, leader: ProcessId) -> Option<ErrorCode> {
        // An epoch has one leader, so a second one was elected by another set of voters.
        let is_second = epoch == self.state.epoch && self.state.leader.is_some_and(|known| known != leader);
        if epoch < self.state.epoch {
            Some(ErrorCode::FencedLeaderEpoch)
        } else if is_second {
            Some(ErrorCode::InconsistentVoterSet)
        } else {
            None
        }
    }

    fn epoch_response(&self, error: Option<ErrorCode>) -> QuorumEpochResponse {
        QuorumEpochResponse { error, epoch: self.state.epoch, leader: self.leader() }
    }

    /// Handles the answer to BeginQuorumEpoch or EndQuorumEpoch. It is for the present role: an earlier one's are dropped.
    pub(super) fn handle_epoch_response(
        &mut self,
        from: ProcessId,
        response: QuorumEpochResponse,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.peers.succeed(from);
        if !self.learn(response.epoch, response.leader, cx)? {
            match &mut self.role {
                RoleState::Leader(leader) => leader.unconfirmed.remove(&from),
                RoleState::Resigned(resigned) => resigned.unconfirmed.remove(&from),
                _ => false,
            };
        }
        Ok(())
    }

    pub(super) fn end_requests(&self, resigned: &ResignedState) -> Vec<(ProcessId, Request)> {
        let request = |voter: &ProcessId| {
            let preferred_successors = resigned.successors.clone();
            let request = EndQuorumEpochRequest { leader: self.me.voter, epoch: self.state.epoch, preferred_successors };
            (*voter, request.into())
        };
        resigned.unconfirmed.iter().map(request).collect()
    }

    /// The leader resigns: the first successor starts an election at once, the others one after another.
    pub(super) fn handle_end_quorum_epoch(
        &mut self,
        reply_to: ReplyTo,
        request: &EndQuorumEpochRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let error = self.refuse_leader(request.epoch, request.leader);
        if error.is_none() {
            self.learn(request.epoch, Some(request.leader), cx)?;
            let me = self.me.voter;
            if let RoleState::Follower(follower) = &mut self.role {
                // From here on it grants pre-votes, although its leader has answered lately.
                follower.has_fetched = false;
                let successors = &request.preferred_successors;
                // A leader that is resigned since its restart sends no list: then no voter waits for another.
                let index = successors.iter().position(|successor| *successor == me).unwrap_or(0);
                let longest = self.setup.config.quorum_election_backoff_max;
                // One after another, so that they do not split the votes (KIP-595).
                self.arm_fetch_timer(quorum::successor_backoff(index, successors.len(), longest), cx);
            }
        }
        cx.reply(reply_to, EndQuorumEpochResponse(self.epoch_response(error)).into());
        Ok(())
    }
}

/// Whether a request is addressed to this voter: by its id, and by its directory as far as both are known.
fn is_same(addressed: VoterKey, me: VoterKey) -> bool {
    let is_other_directory = addressed.directory.zip(me.directory).is_some_and(|(addressed, own)| addressed != own);
    addressed.voter == me.voter && !is_other_directory
}
