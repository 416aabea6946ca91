//! Metadata quorum APIs: Vote (API 52), BeginQuorumEpoch (53), EndQuorumEpoch (54), DescribeQuorum
//! (55), FetchSnapshot (59), and the voter change APIs (80 to 82). Source: KIP-595, KIP-630,
//! KIP-642, KIP-853, KIP-996.

use super::describe::describes;
use super::rejection::error_responses;
use crate::event::canonical::record_fields;
use bytes::Bytes;

use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset, ProcessId, VoterKey};
use crate::time::Timestamp;

/// A request for a vote or a pre-vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteRequest {
    /// The candidate's epoch. A pre-vote does not increment the epoch.
    pub epoch: LeaderEpoch,
    pub candidate: VoterKey,
    /// The voter to which the request is sent.
    pub voter: VoterKey,
    /// The epoch of the candidate's last record.
    pub last_epoch: Option<LeaderEpoch>,
    /// The candidate's log end offset.
    pub last_offset: Offset,
    /// Whether this request is a pre-vote (KIP-996). A pre-vote asks whether the voter would grant
    /// its vote, without changing the state of either node.
    pub pre_vote: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteResponse {
    /// The error, if any: FENCED_LEADER_EPOCH, INVALID_VOTER_KEY or INCONSISTENT_VOTER_SET.
    pub error: Option<ErrorCode>,
    /// The voter's epoch.
    pub epoch: LeaderEpoch,
    /// The leader in the voter's current epoch, if known.
    pub leader: Option<ProcessId>,
    pub granted: bool,
}

/// A request that a newly elected leader sends to each voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BeginQuorumEpochRequest {
    pub leader: ProcessId,
    pub epoch: LeaderEpoch,
    /// The voter to which the request is sent.
    pub voter: VoterKey,
}

/// A request that a resigning leader sends to each voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndQuorumEpochRequest {
    pub leader: ProcessId,
    /// The epoch that the leader is resigning from.
    pub epoch: LeaderEpoch,
    /// The other voters, starting with the voter that has the longest log.
    pub preferred_successors: Vec<ProcessId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumEpochResponse {
    pub error: Option<ErrorCode>,
    /// The voter's epoch.
    pub epoch: LeaderEpoch,
    /// The leader in the voter's current epoch, if known.
    pub leader: Option<ProcessId>,
}

impl QuorumEpochResponse {
    fn from_error(code: ErrorCode) -> Self {
        Self { error: Some(code), epoch: LeaderEpoch::ZERO, leader: None }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BeginQuorumEpochResponse(pub QuorumEpochResponse);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndQuorumEpochResponse(pub QuorumEpochResponse);

/// Identifies a snapshot by its last record (KIP-630).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotId {
    /// The exclusive end offset of the snapshot.
    pub end: Offset,
    /// The epoch of the last record in the snapshot.
    pub epoch: LeaderEpoch,
}

/// A request for a chunk of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchSnapshotRequest {
    pub snapshot: SnapshotId,
    /// The position of the first byte to return.
    pub position: u64,
    pub max_bytes: u32,
    /// The sender's current leader epoch, which the leader validates as it does for Fetch.
    pub current_leader_epoch: LeaderEpoch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchSnapshotResponse {
    /// The error, if any: SNAPSHOT_NOT_FOUND, POSITION_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER,
    /// FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH.
    pub error: Option<ErrorCode>,
    /// The epoch of the responding server.
    pub epoch: LeaderEpoch,
    /// The leader in the responding server's current epoch, if known.
    pub leader: Option<ProcessId>,
    pub snapshot: SnapshotId,
    /// The size of the whole snapshot in bytes.
    pub size: u64,
    /// The position of `bytes` in the snapshot.
    pub position: u64,
    pub bytes: Bytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DescribeQuorumRequest {}

/// The leader's view of a server's progress in replicating the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumReplica {
    pub replica: VoterKey,
    /// The replica's log end offset.
    pub end: Offset,
    pub is_voter: bool,
    /// The time of the replica's last fetch, according to the leader's wall clock.
    pub fetched_at: Option<Timestamp>,
    /// Whether the replica was fully caught up at its last fetch.
    pub is_caught_up: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeQuorumResponse {
    pub error: Option<ErrorCode>,
    pub epoch: LeaderEpoch,
    pub leader: Option<ProcessId>,
    pub high_watermark: Offset,
    /// The voters, followed by the observers.
    pub replicas: Vec<QuorumReplica>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddRaftVoterRequest {
    /// The voter to add. If no directory id is given, the leader uses the directory id from the
    /// server's fetch requests.
    pub voter: VoterKey,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoveRaftVoterRequest {
    /// The voter to remove. If no directory id is given, the leader matches the voter by node id
    /// only.
    pub voter: VoterKey,
}

/// A request that a voter sends to report its directory id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpdateRaftVoterRequest {
    pub voter: VoterKey,
    /// The sender's current leader epoch.
    pub current_leader_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterChangeResponse {
    /// The error, if any: DUPLICATE_VOTER, VOTER_NOT_FOUND, REQUEST_TIMED_OUT, UNSUPPORTED_VERSION
    /// or NOT_LEADER_OR_FOLLOWER.
    pub error: Option<ErrorCode>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddRaftVoterResponse(pub VoterChangeResponse);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoveRaftVoterResponse(pub VoterChangeResponse);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpdateRaftVoterResponse(pub VoterChangeResponse);

describes! {
    VoteRequest: |request| { offset: Some(request.last_offset) },
    VoteResponse: |response| { error: response.error },
    FetchSnapshotRequest: |request| { offset: Some(request.snapshot.end) },
    FetchSnapshotResponse: |response| {
        offset: Some(response.snapshot.end), error: response.error
    },
    DescribeQuorumResponse: |response| {
        offset: Some(response.high_watermark), error: response.error
    },
    BeginQuorumEpochRequest: |_| {},
    EndQuorumEpochRequest: |_| {},
    DescribeQuorumRequest: |_| {},
    AddRaftVoterRequest: |_| {},
    RemoveRaftVoterRequest: |_| {},
    UpdateRaftVoterRequest: |_| {},
    BeginQuorumEpochResponse: |response| { error: response.0.error },
    EndQuorumEpochResponse: |response| { error: response.0.error },
    AddRaftVoterResponse: |response| { error: response.0.error },
    RemoveRaftVoterResponse: |response| { error: response.0.error },
    UpdateRaftVoterResponse: |response| { error: response.0.error },
}

error_responses! {
    VoteRequest: |_, code| VoteResponse {
        error: Some(code), epoch: LeaderEpoch::ZERO, leader: None, granted: false
    },
    BeginQuorumEpochRequest: |_, code| BeginQuorumEpochResponse(
        QuorumEpochResponse::from_error(code)
    ),
    EndQuorumEpochRequest: |_, code| EndQuorumEpochResponse(QuorumEpochResponse::from_error(code)),
    DescribeQuorumRequest: |_, code| DescribeQuorumResponse {
        error: Some(code),
        epoch: LeaderEpoch::ZERO,
        leader: None,
        high_watermark: Offset::ZERO,
        replicas: Vec::new(),
    },
    FetchSnapshotRequest: |request, code| FetchSnapshotResponse {
        error: Some(code),
        epoch: LeaderEpoch::ZERO,
        leader: None,
        snapshot: request.snapshot,
        size: 0,
        position: 0,
        bytes: Bytes::new(),
    },
    AddRaftVoterRequest: |_, code| AddRaftVoterResponse(VoterChangeResponse { error: Some(code) }),
    RemoveRaftVoterRequest: |_, code| RemoveRaftVoterResponse(
        VoterChangeResponse { error: Some(code) }
    ),
    UpdateRaftVoterRequest: |_, code| UpdateRaftVoterResponse(
        VoterChangeResponse { error: Some(code) }
    ),
}

record_fields!(VoteRequest { epoch, candidate, voter, last_epoch, last_offset, pre_vote });
record_fields!(BeginQuorumEpochRequest { leader, epoch, voter });
record_fields!(EndQuorumEpochRequest { leader, epoch, preferred_successors });
record_fields!(SnapshotId { end, epoch });
record_fields!(FetchSnapshotRequest { snapshot, position, max_bytes, current_leader_epoch });
record_fields!(DescribeQuorumRequest {});
record_fields!(AddRaftVoterRequest { voter });
record_fields!(RemoveRaftVoterRequest { voter });
record_fields!(UpdateRaftVoterRequest { voter, current_leader_epoch });
