//! Events that concern the metadata log and its quorum.

use std::sync::Arc;

use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::text::optional;
use crate::ids::{LeaderEpoch, Offset, ProcessId, VoterKey};

facts! {
    /// The metadata log and its quorum.
    "raft" RaftFact |event, ctx| {
        /// A controller was elected leader of the metadata quorum.
        [450] QuorumLeaderElected { epoch: LeaderEpoch }
            Elected "becomes leader of the metadata quorum in {epoch}"
            protocol_step(true)
        /// All metadata records below offset `end` are committed, which means that a majority of
        /// the voters have them on disk.
        [452] MetadataCommitted { end: Offset, epoch: LeaderEpoch }
            Change "commits the metadata log below offset {end}"
            key_event(false)
        /// A broker applied all metadata records below offset `end`.
        [453] MetadataApplied { end: Offset }
            Change "applies the metadata log below offset {end}"
            key_event(false)
        /// A server's role in the metadata quorum changed.
        [454] QuorumRoleChanged { role: QuorumRole, epoch: LeaderEpoch, leader: Option<ProcessId> }
            Change "{role} in quorum {epoch}" (role = role_text(*role, *leader))
            key_event(match role {
                QuorumRole::Prospective | QuorumRole::Candidate => true,
                // Brokers also follow the quorum leader, but becoming a follower is a key event
                // only for controllers.
                QuorumRole::Follower => matches!(event.process, ProcessId::Controller(_)),
                // A separate key event already reports the leader's election or resignation.
                QuorumRole::Leader | QuorumRole::Resigned | QuorumRole::Unattached => false,
            })
        /// A voter granted its vote for an epoch to a candidate and persisted the vote to disk.
        [455] VoteCast { epoch: LeaderEpoch, candidate: VoterKey }
            Change "votes for {candidate} in {epoch}" (candidate = candidate.voter)
            // Every candidate votes for itself.
            key_event(candidate.voter != event.process)
            protocol_step(true)
        /// A server rejected a candidate's vote request or pre-vote request (KIP-996).
        [456] VoteRefused { epoch: LeaderEpoch, candidate: ProcessId, pre_vote: bool }
            Refused "{verb} from {candidate} in {epoch}"
            (verb = if *pre_vote { "rejects a pre-vote request" } else { "rejects a vote request" })
        /// The leader of the metadata quorum resigned.
        [457] QuorumLeaderResigned { epoch: LeaderEpoch, why: ResignReason }
            Fault "resigns as quorum leader in {epoch}: {why}"
        /// A server adopted the voter set from the latest voters record in its metadata log,
        /// whether or not that record is committed.
        [458] VotersChanged { voters: Arc<VoterSetFacts> }
            Change "adopts the voter set {names}{record}"
            (
                names = voters.voters.iter().map(|voter| voter.voter.to_string()).collect::<Vec<_>>().join(", "),
                record = optional((voters.offset.0 > 0).then_some(voters.offset), |offset| format!(" from offset {offset}")),
            )
            key_event(voters.offset.0 > 0 && matches!(event.process, ProcessId::Controller(_)))
        /// A server wrote a snapshot that covers all metadata records below offset `end`.
        [459] SnapshotTaken { end: Offset, epoch: LeaderEpoch, bytes: u64 }
            Change "writes a metadata snapshot at offset {end} ({bytes} bytes)"
            key_event(false)
        /// A server replaced its metadata log with a snapshot fetched from another server. The log
        /// now starts at offset `end`.
        [460] SnapshotInstalled { end: Offset, epoch: LeaderEpoch, from: ProcessId }
            Change "replaces its metadata log with {from}'s snapshot at offset {end}"
        /// An observer controller replicated enough of the metadata log to become a voter.
        [461] VoterCaughtUp { voter: VoterKey }
            Change "sees that {voter} has caught up and can become a voter" (voter = voter.voter)
    }
}

fn role_text(role: QuorumRole, leader: Option<ProcessId>) -> String {
    let text = match (role, leader) {
        (QuorumRole::Unattached, _) => "has no known leader",
        (QuorumRole::Prospective, _) => "requests pre-votes",
        (QuorumRole::Candidate, _) => "becomes a candidate",
        (QuorumRole::Leader, _) => "becomes leader",
        (QuorumRole::Follower, Some(leader)) => return format!("follows {leader}"),
        (QuorumRole::Follower, None) => "waits for a leader",
        (QuorumRole::Resigned, _) => "resigns",
    };
    text.to_owned()
}

/// A server's role in the metadata quorum (KIP-595, KIP-996).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuorumRole {
    /// The server knows of no leader and is waiting.
    Unattached,
    /// The server is requesting pre-votes to find out whether it could win an election. A pre-vote
    /// does not increment the epoch.
    Prospective,
    /// The server is requesting votes in a new epoch.
    Candidate,
    Leader,
    Follower,
    /// The server was the leader and has resigned.
    Resigned,
}

tagged_enum!(QuorumRole { 0 Unattached, 1 Prospective, 2 Candidate, 3 Leader, 4 Follower, 5 Resigned });

/// The reason why a quorum leader resigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResignReason {
    /// A majority of the voters did not fetch from the leader within the check quorum timeout
    /// (KAFKA-15489).
    CheckQuorum,
    /// The leader is performing a controlled shutdown.
    Shutdown,
    /// The leader was removed from the voter set (KIP-853).
    Removed,
}

tagged_enum!(ResignReason {
    0 CheckQuorum "a majority of voters stopped fetching",
    1 Shutdown "it is shutting down",
    2 Removed "it is no longer a voter",
});

/// The voter set defined by one record in the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterSetFacts {
    /// The offset of the voters record, or 0 for the run's initial voters.
    pub offset: Offset,
    /// The epoch in which the voters record was written.
    pub epoch: LeaderEpoch,
    /// The voters, in ascending order.
    pub voters: Vec<VoterKey>,
}

record_fields!(VoterSetFacts { offset, epoch, voters });
