//! Asserts that a quorum server's role agrees with its stored state, its timers and its log.
//!
//! The assertions concern one server, so they also hold after other voters have lost their disks.

use super::member::{QuorumMember, RaftTimer, RoleState};
use super::state::QuorumState;
use tribunal_model::ids::Offset;

impl QuorumMember {
    /// Verifies that the server may take `role` and store `next`.
    pub(super) fn assert_transition(&self, role: &RoleState, next: QuorumState) {
        assert!(next.epoch >= self.state.epoch, "the quorum epoch must not decrease");
        if next.epoch == self.state.epoch {
            assert!(next.voted_for == self.state.voted_for, "a vote must last for its whole epoch");
            assert!(
                self.state.leader.zip(next.leader).is_none_or(|(old, new)| old == new),
                "a server must not accept two leaders in one epoch"
            );
        }
        match role {
            RoleState::Unattached(_) => {
                assert!(next.leader.is_none(), "an unattached server has no leader");
            }
            RoleState::Prospective(_) => {
                assert!(next == self.state, "a pre-vote must not change the stored state");
            }
            RoleState::Candidate(_) => {
                assert!(next.voted_for == Some(self.local_key), "a candidate votes for itself");
            }
            RoleState::Leader(_) | RoleState::Resigned(_) => {
                assert!(next.epoch == self.state.epoch, "a leader keeps the epoch of its election");
                assert!(next.leader == Some(self.local_key.voter), "a leader must store its role");
            }
            RoleState::Follower(follower) => {
                assert!(next.leader == Some(follower.leader), "a follower must store its leader");
            }
        }
    }

    /// Verifies that the leader may commit the records below `end`.
    pub(super) fn assert_commit(&self, end: Offset) {
        let RoleState::Leader(leader) = &self.role else { panic!("only the leader commits") };
        assert!(
            end <= self.log.end(),
            "the high watermark must not exceed the leader's log end offset"
        );
        assert!(end > self.high_watermark, "a commit must advance the high watermark");
        assert!(end > leader.epoch_start, "a commit must include a record of the leader's epoch");
        let voters = &self.log.voters().voters;
        let replicated = voters.iter().filter(|voter| {
            *voter == self.local_key
                || leader.replicas.get(voter).is_some_and(|progress| progress.end >= end)
        });
        assert!(
            replicated.count() * 2 > voters.len(),
            "a commit requires a majority of the voters"
        );
    }

    /// Verifies the server after it has handled an input without a storage error.
    pub(super) fn assert_invariants(&self) {
        assert!(self.log.is_flushed(), "a server must flush records before it reports them");
        let is_running = |timer| self.timers.due(&timer).is_some();
        match &self.role {
            RoleState::Leader(leader) => assert!(
                leader.pending.is_empty() || is_running(RaftTimer::Write),
                "buffered records must have a deadline"
            ),
            RoleState::Follower(_) => assert!(
                is_running(RaftTimer::Fetch) || !self.is_voter(),
                "a voter that follows a leader must have a fetch timeout"
            ),
            _ => assert!(
                is_running(RaftTimer::Election) || !self.is_voter() || self.is_shutting_down(),
                "a voter without a leader must have an election timeout"
            ),
        }
    }
}
