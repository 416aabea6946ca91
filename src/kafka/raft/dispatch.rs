//! Dispatches a quorum server's timers, requests and responses, and sends its outgoing requests.
//!
//! After each input, the server derives its outgoing requests from its current role. For example, a
//! candidate sends Vote requests and a follower sends Fetch requests. This module corresponds to
//! Kafka's `KafkaRaftClient.poll`.
//!
//! Invariant: outgoing requests depend only on the role, and each request is retried until a
//! response arrives or the role changes.

use super::member::{QuorumMember, RaftTimer, RoleState};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::StorageError;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{CorrelationId, ProcessId};
use tribunal_model::protocol::{Request, Response};

impl QuorumMember {
    /// Handles all expired timers.
    pub(super) fn handle_deadline(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        while let Some((timer, causal_context)) = self.timers.pop_due(cx.mono()) {
            cx.resume(causal_context);
            match timer {
                RaftTimer::Election => self.handle_election_timeout(cx)?,
                RaftTimer::Fetch => self.handle_fetch_timeout(cx)?,
                RaftTimer::CheckQuorum => self.check_quorum(cx)?,
                RaftTimer::Write => self.write_buffered(cx)?,
                RaftTimer::DelayedFetch(follower) => self.expire_delayed_fetch(follower, cx)?,
                RaftTimer::VoterChange => self.time_out_voter_changes(cx),
                RaftTimer::Snapshot => self.is_snapshot_due = true,
                // Close the connection, as Kafka's `NetworkClient` does, because later requests
                // would be stuck behind the lost request.
                RaftTimer::RequestTimeout(peer) => {
                    cx.close(peer, Purpose::Quorum);
                    self.peers.disconnect(peer);
                    self.back_off(peer, cx);
                }
                RaftTimer::Retry(peer) => self.peers.end_back_off(peer),
            }
        }
        Ok(())
    }

    pub(super) fn handle_request(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: Request,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        match request {
            Request::Fetch(request) => {
                let result = self.handle_fetch(from, reply_to, &request, cx);
                cx.reuse_fetch_request(request);
                result
            }
            Request::FetchSnapshot(request) => {
                self.handle_fetch_snapshot(from, reply_to, request, cx)
            }
            Request::Vote(request) => self.handle_vote(reply_to, request, cx),
            Request::BeginQuorumEpoch(request) => {
                self.handle_begin_quorum_epoch(reply_to, request, cx)
            }
            Request::EndQuorumEpoch(request) => {
                self.handle_end_quorum_epoch(reply_to, &request, cx)
            }
            Request::DescribeQuorum(_) => {
                self.handle_describe_quorum(reply_to, cx);
                Ok(())
            }
            Request::AddRaftVoter(request) => self.handle_add_voter(reply_to, request, cx),
            Request::RemoveRaftVoter(request) => self.handle_remove_voter(reply_to, request, cx),
            Request::UpdateRaftVoter(request) => self.handle_update_voter(reply_to, request, cx),
            // The controller handles all other requests.
            _ => Ok(()),
        }
    }

    pub(super) fn handle_response(
        &mut self,
        from: ProcessId,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        // Ignore the response if the request timed out or was sent in an earlier role.
        if !self.peers.complete_request(from, correlation) {
            return Ok(());
        }
        self.timers.cancel(RaftTimer::RequestTimeout(from));
        match response {
            Response::Vote(response) => self.handle_vote_response(from, response, cx),
            Response::BeginQuorumEpoch(response) => {
                self.handle_epoch_response(from, response.0, cx)
            }
            Response::EndQuorumEpoch(response) => self.handle_epoch_response(from, response.0, cx),
            Response::Fetch(response) => {
                let result = self.handle_fetch_response(from, &response, cx);
                cx.reuse_fetch_response(response);
                result
            }
            Response::FetchSnapshot(response) => self.handle_snapshot_response(from, &response, cx),
            other => {
                panic!("unexpected response from {from} to a quorum request: {:?}", other.api())
            }
        }
    }

    pub(super) fn handle_disconnect(
        &mut self,
        from: ProcessId,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.peers.disconnect(from);
        if self.peers.is_awaiting(from) {
            self.timers.cancel(RaftTimer::RequestTimeout(from));
            self.back_off(from, cx);
        }
        Ok(())
    }

    /// Backs off after a request to `peer` fails or returns an error. A snapshot download from
    /// that peer is discarded, and the next fetch that looks for the leader asks the next voter.
    pub(super) fn back_off(&mut self, peer: ProcessId, cx: &mut Context<'_>) {
        match &mut self.role {
            RoleState::Follower(follower) if follower.leader == peer => follower.download = None,
            RoleState::Follower(follower) => follower.next_voter += 1,
            RoleState::Unattached(unattached) => unattached.next_voter += 1,
            RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Leader(_)
            | RoleState::Resigned(_) => {}
        }
        let wait = self.peers.record_failure(peer, self.setup.config.quorum_retry_backoff);
        self.timers.set(RaftTimer::Retry(peer), cx.mono().plus(wait), cx.causal_context());
    }

    /// Sends the requests required by the current role to every peer that has no request in flight
    /// and is not in backoff.
    pub(super) fn send_requests(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let mut fetch = None;
        let requests: Vec<(ProcessId, Request)> = match &self.role {
            RoleState::Prospective(tally) => self.vote_requests(tally, true),
            RoleState::Candidate(tally) => self.vote_requests(tally, false),
            RoleState::Leader(leader) => self.begin_quorum_epoch_requests(leader),
            RoleState::Resigned(resigned) => self.end_quorum_epoch_requests(resigned),
            RoleState::Unattached(_) | RoleState::Follower(_) => {
                fetch = self.fetch_request(cx);
                Vec::new()
            }
        };
        for (peer, request) in requests.into_iter().chain(fetch) {
            if self.peers.is_ready(peer) {
                let timeout = self.setup.config.quorum_request_timeout;
                // A request that this server sent in an earlier role has timed out on this
                // connection, so a new request would also be lost.
                if self.peers.is_unresponsive(peer, cx.mono(), timeout) {
                    cx.close(peer, Purpose::Quorum);
                    self.peers.disconnect(peer);
                }
                let correlation = self.peers.begin(peer, cx.mono());
                let timeout_at = cx.mono().plus(timeout);
                self.timers.set(RaftTimer::RequestTimeout(peer), timeout_at, cx.causal_context());
                cx.request(peer, Purpose::Quorum, correlation, request);
            }
        }
        Ok(())
    }
}
