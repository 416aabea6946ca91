//! The APIs of the share coordinator, which only brokers call (KIP-932).
//!
//! Kafka differs: each request covers one share partition, whereas Kafka combines the requests for
//! one coordinator.

use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::GroupId;
use crate::event::canonical::{record_fields, tagged_enum};
use crate::ids::{LeaderEpoch, Offset, TopicPartition};

/// Identifies a share partition, which is one share group's view of one topic partition.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharePartitionKey {
    pub group: GroupId,
    pub partition: TopicPartition,
}

/// The delivery state of a record in a share partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordState {
    /// The record can be delivered to a member.
    Available,
    /// A member holds a lock on the record. The share coordinator never stores this state.
    Acquired,
    /// A member has processed the record.
    Acknowledged,
    /// The record was not processed and will not be delivered again.
    Archived,
}

impl RecordState {
    /// Returns whether the record will never be delivered again.
    #[must_use]
    pub fn is_terminal(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }
}

/// A range of offsets that have the same delivery state and delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateBatch {
    pub first: Offset,
    pub last: Offset,
    pub state: RecordState,
    pub delivery_count: u16,
}

/// The durable state of a share partition, or an update to that state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareState {
    /// The group epoch in which the state was initialized. The epoch fences leaders that loaded the
    /// state before a reset.
    pub state_epoch: i32,
    /// The latest leader epoch in which the state was read. The epoch fences former partition
    /// leaders.
    pub leader_epoch: LeaderEpoch,
    /// The offset below which no record is delivered, or `None` if `share.auto.offset.reset` has
    /// not been applied yet.
    pub start: Option<Offset>,
    /// The number of acknowledged and archived offsets at or above `start`.
    pub delivery_complete: u64,
    /// The states of offsets at or above `start`, in offset order.
    pub batches: Vec<StateBatch>,
}

/// Creates the state of a share partition, or replaces the existing state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitializeShareGroupStateRequest {
    pub key: SharePartitionKey,
    pub state_epoch: i32,
    pub start: Option<Offset>,
}

/// Reads the state of a share partition on behalf of the partition leader, and fences the leaders
/// of earlier epochs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadShareGroupStateRequest {
    pub key: SharePartitionKey,
    pub leader_epoch: LeaderEpoch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteShareGroupStateRequest {
    pub key: SharePartitionKey,
    pub update: ShareState,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteShareGroupStateRequest {
    pub key: SharePartitionKey,
}

/// Reads the state of a share partition without its batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadShareGroupStateSummaryRequest {
    pub key: SharePartitionKey,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitializeShareGroupStateResponse {
    pub error: Option<ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadShareGroupStateResponse {
    pub result: Result<Box<ShareState>, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteShareGroupStateResponse {
    pub error: Option<ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteShareGroupStateResponse {
    pub error: Option<ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadShareGroupStateSummaryResponse {
    pub result: Result<Box<ShareState>, ErrorCode>,
}

describes! {
    InitializeShareGroupStateRequest: |request| { partition: Some(request.key.partition) },
    ReadShareGroupStateRequest: |request| { partition: Some(request.key.partition) },
    WriteShareGroupStateRequest: |request| { partition: Some(request.key.partition) },
    DeleteShareGroupStateRequest: |request| { partition: Some(request.key.partition) },
    ReadShareGroupStateSummaryRequest: |request| { partition: Some(request.key.partition) },
    InitializeShareGroupStateResponse: |response| { error: response.error },
    ReadShareGroupStateResponse: |response| { error: response.result.as_ref().err().copied() },
    WriteShareGroupStateResponse: |response| { error: response.error },
    DeleteShareGroupStateResponse: |response| { error: response.error },
    ReadShareGroupStateSummaryResponse: |response| {
        error: response.result.as_ref().err().copied()
    },
}

error_responses! {
    InitializeShareGroupStateRequest: |_, code| InitializeShareGroupStateResponse {
        error: Some(code)
    },
    ReadShareGroupStateRequest: |_, code| ReadShareGroupStateResponse { result: Err(code) },
    WriteShareGroupStateRequest: |_, code| WriteShareGroupStateResponse { error: Some(code) },
    DeleteShareGroupStateRequest: |_, code| DeleteShareGroupStateResponse { error: Some(code) },
    ReadShareGroupStateSummaryRequest: |_, code| ReadShareGroupStateSummaryResponse {
        result: Err(code)
    },
}

tagged_enum!(
    RecordState {
        0 Available "available",
        1 Acquired "acquired",
        2 Acknowledged "acknowledged",
        4 Archived "archived"
    }
);
record_fields!(SharePartitionKey { group, partition });
record_fields!(StateBatch { first, last, state, delivery_count });
record_fields!(ShareState { state_epoch, leader_epoch, start, delivery_complete, batches });
record_fields!(InitializeShareGroupStateRequest { key, state_epoch, start });
record_fields!(ReadShareGroupStateRequest { key, leader_epoch });
record_fields!(WriteShareGroupStateRequest { key, update });
record_fields!(DeleteShareGroupStateRequest { key });
record_fields!(ReadShareGroupStateSummaryRequest { key });
