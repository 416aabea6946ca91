//! Committed offset APIs: OffsetCommit (API 8), OffsetFetch (9) and OffsetDelete (47). A committed
//! offset is the offset of the *next* record to read.

use super::NamedPartition;
use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::canonical::record_fields;
use crate::event::{GroupId, InstanceId, MemberId};
use crate::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommitRequest {
    pub group: GroupId,
    /// The generation or member epoch, or -1 if the sender is not a group member.
    pub epoch: i32,
    /// The member id, which is empty if the sender is not a group member.
    pub member: MemberId,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    pub partitions: Vec<OffsetToCommit>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetToCommit {
    pub partition: NamedPartition,
    /// The next offset to read, or [`NO_OFFSET`](Self::NO_OFFSET) to clear the committed offset.
    pub offset: Offset,
    /// The leader epoch of the last consumed record (KIP-320).
    pub leader_epoch: Option<LeaderEpoch>,
    /// An application-defined string that is stored with the offset.
    pub metadata: String,
}

impl OffsetToCommit {
    /// The offset -1, which Kafka clients send to clear a partition's committed offset.
    pub const NO_OFFSET: Offset = Offset(u64::MAX);
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommitResponse {
    /// The error for each partition, if any, in request order.
    pub partitions: Vec<(NamedPartition, Option<ErrorCode>)>,
}

/// A member id and its current epoch. The epoch changes with each rebalance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberEpoch {
    pub member: MemberId,
    /// The member epoch, or the generation of a classic member.
    pub epoch: i32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchRequest {
    pub group: GroupId,
    /// The member that sent the request (KIP-848), or `None` in the classic protocol.
    pub member: Option<MemberEpoch>,
    /// The partitions to fetch offsets for, or `None` for all partitions.
    pub partitions: Option<Vec<NamedPartition>>,
    /// Whether to return an error for an offset that an open transaction may still change
    /// (KIP-447).
    pub require_stable: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchResponse {
    /// The top-level error, if any.
    pub error: Option<ErrorCode>,
    /// The requested partitions, or all partitions with a committed offset if the request listed
    /// none.
    pub partitions: Vec<FetchedOffset>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedOffset {
    pub partition: NamedPartition,
    pub error: Option<ErrorCode>,
    /// The next offset to read, or `None` if no offset has been committed.
    pub offset: Option<Offset>,
    /// The leader epoch of the last consumed record.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The application-defined string that was stored with the offset.
    pub metadata: String,
}

/// A request to delete committed offsets (KIP-496).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDeleteRequest {
    pub group: GroupId,
    pub partitions: Vec<NamedPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDeleteResponse {
    /// The top-level error, if any.
    pub error: Option<ErrorCode>,
    /// The error for each partition, such as GROUP_SUBSCRIBED_TO_TOPIC if a member is still
    /// subscribed to the topic.
    pub partitions: Vec<(NamedPartition, Option<ErrorCode>)>,
}

describes! {
    OffsetCommitRequest: |_| {},
    OffsetCommitResponse: |response| {
        error: response.partitions.iter().find_map(|(_, error)| *error)
    },
    OffsetFetchRequest: |_| {},
    OffsetFetchResponse: |response| {
        error: response.error.or_else(
            || response.partitions.iter().find_map(|fetched| fetched.error)
        ),
    },
    OffsetDeleteRequest: |_| {},
    OffsetDeleteResponse: |response| {
        error: response.error.or_else(|| response.partitions.iter().find_map(|(_, error)| *error))
    },
}

error_responses! {
    OffsetCommitRequest: |request, code| OffsetCommitResponse {
        partitions: request.partitions.iter()
            .map(|item| (item.partition.clone(), Some(code)))
            .collect(),
    },
    OffsetFetchRequest: |_, code| OffsetFetchResponse { error: Some(code), partitions: Vec::new() },
    OffsetDeleteRequest: |_, code| OffsetDeleteResponse {
        error: Some(code), partitions: Vec::new()
    },
}

record_fields!(OffsetCommitRequest { group, epoch, member, instance, partitions });
record_fields!(OffsetToCommit { partition, offset, leader_epoch, metadata });
record_fields!(OffsetFetchRequest { group, member, partitions, require_stable });
record_fields!(MemberEpoch { member, epoch });
record_fields!(OffsetDeleteRequest { group, partitions });
