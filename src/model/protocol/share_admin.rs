//! The admin APIs for share groups, which describe a group and read, reset or delete its start
//! offsets (KIP-932, KIP-1226).

use super::describe::describes;
use super::rejection::error_responses;
use super::{DescribedGroup, NamedPartition};
use crate::error::ErrorCode;
use crate::event::GroupId;
use crate::event::canonical::record_fields;
use crate::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupDescribeRequest {
    pub groups: Vec<GroupId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupDescribeResponse {
    pub groups: Vec<(GroupId, Result<DescribedGroup, ErrorCode>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeShareGroupOffsetsRequest {
    pub group: GroupId,
    /// The partitions to describe, or `None` for all partitions that the group has consumed.
    pub partitions: Option<Vec<NamedPartition>>,
}

/// The progress of a share group in one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShareOffset {
    /// The stored start offset, or `None` if no start offset has been stored.
    pub start: Option<Offset>,
    pub leader_epoch: LeaderEpoch,
    /// The number of offsets from `start` to the high watermark that are neither acknowledged nor
    /// archived.
    pub lag: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeShareGroupOffsetsResponse {
    pub error: Option<ErrorCode>,
    pub partitions: Vec<(NamedPartition, Result<ShareOffset, ErrorCode>)>,
}

/// Discards the delivery state of an empty share group in the given partitions, and sets new start
/// offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterShareGroupOffsetsRequest {
    pub group: GroupId,
    /// The new start offsets. With `None`, `share.auto.offset.reset` determines the start offset.
    pub partitions: Vec<(NamedPartition, Option<Offset>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterShareGroupOffsetsResponse {
    pub error: Option<ErrorCode>,
    pub partitions: Vec<(NamedPartition, Option<ErrorCode>)>,
}

/// Deletes the delivery state of an empty share group in the given topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteShareGroupOffsetsRequest {
    pub group: GroupId,
    pub topics: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteShareGroupOffsetsResponse {
    pub error: Option<ErrorCode>,
    pub topics: Vec<(String, Option<ErrorCode>)>,
}

describes! {
    ShareGroupDescribeRequest: |_| {},
    ShareGroupDescribeResponse: |response| {
        error: response.groups.iter().find_map(|(_, result)| result.as_ref().err().copied())
    },
    DescribeShareGroupOffsetsRequest: |_| {},
    DescribeShareGroupOffsetsResponse: |response| { error: response.error },
    AlterShareGroupOffsetsRequest: |_| {},
    AlterShareGroupOffsetsResponse: |response| { error: response.error },
    DeleteShareGroupOffsetsRequest: |_| {},
    DeleteShareGroupOffsetsResponse: |response| { error: response.error },
}

error_responses! {
    ShareGroupDescribeRequest: |request, code| ShareGroupDescribeResponse {
        groups: request.groups.iter().map(|group| (group.clone(), Err(code))).collect(),
    },
    DescribeShareGroupOffsetsRequest: |_, code| DescribeShareGroupOffsetsResponse {
        error: Some(code), partitions: Vec::new()
    },
    AlterShareGroupOffsetsRequest: |_, code| AlterShareGroupOffsetsResponse {
        error: Some(code), partitions: Vec::new()
    },
    DeleteShareGroupOffsetsRequest: |_, code| DeleteShareGroupOffsetsResponse {
        error: Some(code), topics: Vec::new()
    },
}

record_fields!(ShareGroupDescribeRequest { groups });
record_fields!(DescribeShareGroupOffsetsRequest { group, partitions });
record_fields!(AlterShareGroupOffsetsRequest { group, partitions });
record_fields!(DeleteShareGroupOffsetsRequest { group, topics });
