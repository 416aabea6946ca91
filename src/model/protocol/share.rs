//! The APIs that the members of a share group use to fetch and acknowledge records (KIP-932,
//! KIP-1206, KIP-1222).

use std::sync::Arc;

use bytes::Bytes;

use super::LeaderIdAndEpoch;
use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::canonical::{record_fields, tagged_enum};
use crate::event::{GroupId, MemberId};
use crate::ids::{Offset, TopicPartition};
use crate::time::Duration;

/// The epoch that opens a share session or joins a share group.
pub const SHARE_INITIAL_EPOCH: i32 = 0;
/// The epoch that closes a share session or leaves a share group.
pub const SHARE_FINAL_EPOCH: i32 = -1;

/// Joins a share group, stays in the group or leaves it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareGroupHeartbeatRequest {
    pub group: GroupId,
    /// The member ID, which the client generates.
    pub member: MemberId,
    /// The member epoch, [`SHARE_INITIAL_EPOCH`] or [`SHARE_FINAL_EPOCH`].
    pub epoch: i32,
    /// The value of `client.id`.
    pub client: Arc<String>,
    /// The subscribed topics, or `None` if the subscription has not changed.
    pub topics: Option<Vec<String>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareGroupHeartbeatResponse {
    pub error: Option<ErrorCode>,
    pub member: MemberId,
    /// The new member epoch.
    pub epoch: i32,
    /// The time until the next heartbeat.
    pub heartbeat_interval: Duration,
    /// The partitions assigned to the member, or `None` if the assignment has not changed.
    pub assignment: Option<Vec<TopicPartition>>,
}

/// The outcome of one delivery of a record, as reported by the member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AcknowledgeType {
    /// The offset holds no record for the application, for example because it is a transaction
    /// marker.
    Gap,
    /// The record was processed.
    Accept,
    /// The record was not processed and should be delivered again.
    Release,
    /// The record cannot be processed and must not be delivered again.
    Reject,
    /// The record is still being processed, so its lock should be extended.
    Renew,
}

/// The acknowledgments for a range of offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgmentBatch {
    pub first: Offset,
    pub last: Offset,
    /// Either one type for the whole range, or one type for each offset.
    pub types: Vec<AcknowledgeType>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionAcknowledgments {
    pub partition: TopicPartition,
    /// The acknowledgments in offset order. The leader applies either all of them or none.
    pub batches: Vec<AcknowledgmentBatch>,
}

/// Acknowledges earlier records and acquires new records from the partitions of a share session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareFetchRequest {
    pub group: GroupId,
    pub member: MemberId,
    /// The sequence number of the request in its share session, [`SHARE_INITIAL_EPOCH`] or
    /// [`SHARE_FINAL_EPOCH`].
    pub session_epoch: i32,
    pub max_wait: Duration,
    pub min_bytes: u32,
    pub max_bytes: u32,
    /// The number of records to acquire. Unless `is_record_limit` is set, the leader rounds the
    /// number up to a batch boundary.
    pub max_records: u32,
    /// The preferred number of records in each range of acquired records.
    pub batch_size: u32,
    /// Whether `max_records` is a strict limit (`share.acquire.mode=record_limit`).
    pub is_record_limit: bool,
    /// Whether the request renews locks. Such a request acquires nothing, and its wait time and
    /// limits must be zero.
    pub is_renewal: bool,
    /// The partitions to add to the session, and the partitions that have acknowledgments.
    pub partitions: Vec<PartitionAcknowledgments>,
    /// The partitions to remove from the session.
    pub forgotten: Vec<TopicPartition>,
}

/// A range of offsets that a member has acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquiredRecords {
    pub first: Offset,
    pub last: Offset,
    /// The number of deliveries of each record, including this delivery.
    pub delivery_count: u16,
}

/// The result for one partition of a ShareFetch or ShareAcknowledge request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharePartitionResult {
    pub partition: TopicPartition,
    /// The reason why no records could be fetched.
    pub error: Option<ErrorCode>,
    /// The reason why the acknowledgments were not applied.
    pub acknowledge_error: Option<ErrorCode>,
    /// The partition's leader, if the request went to another broker.
    pub current_leader: Option<LeaderIdAndEpoch>,
    /// Whole record batches. The member must skip the records that `acquired` does not list.
    pub batches: Vec<Bytes>,
    pub acquired: Vec<AcquiredRecords>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareFetchResponse {
    pub error: Option<ErrorCode>,
    /// The time for which the acquired records are locked.
    pub lock_duration: Duration,
    /// The partitions that have records, an error or acknowledgments.
    pub partitions: Vec<SharePartitionResult>,
}

/// Acknowledges records without acquiring new ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareAcknowledgeRequest {
    pub group: GroupId,
    pub member: MemberId,
    /// The sequence number of the request in its share session, or [`SHARE_FINAL_EPOCH`].
    pub session_epoch: i32,
    /// Whether the request may contain [`AcknowledgeType::Renew`].
    pub is_renewal: bool,
    pub partitions: Vec<PartitionAcknowledgments>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareAcknowledgeResponse {
    pub error: Option<ErrorCode>,
    /// The time for which renewed records are locked.
    pub lock_duration: Duration,
    /// The results, in which only `acknowledge_error` and `current_leader` are used.
    pub partitions: Vec<SharePartitionResult>,
}

fn first_error(partitions: &[SharePartitionResult]) -> Option<ErrorCode> {
    partitions.iter().find_map(|item| item.acknowledge_error.or(item.error))
}

describes! {
    ShareGroupHeartbeatRequest: |_| {},
    ShareGroupHeartbeatResponse: |response| { error: response.error },
    ShareFetchRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition)
    },
    ShareFetchResponse: |response| {
        partition: response.partitions.first().map(|item| item.partition),
        batches: response.partitions.iter()
            .map(|item| item.batches.len())
            .sum::<usize>()
            .try_into()
            .unwrap_or_default(),
        error: response.error.or_else(|| first_error(&response.partitions)),
    },
    ShareAcknowledgeRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition)
    },
    ShareAcknowledgeResponse: |response| {
        partition: response.partitions.first().map(|item| item.partition),
        error: response.error.or_else(|| first_error(&response.partitions)),
    },
}

error_responses! {
    ShareGroupHeartbeatRequest: |_, code| ShareGroupHeartbeatResponse {
        error: Some(code), ..Default::default()
    },
    ShareFetchRequest: |_, code| ShareFetchResponse { error: Some(code), ..Default::default() },
    ShareAcknowledgeRequest: |_, code| ShareAcknowledgeResponse {
        error: Some(code), ..Default::default()
    },
}

tagged_enum!(AcknowledgeType { 0 Gap, 1 Accept, 2 Release, 3 Reject, 4 Renew });
record_fields!(ShareGroupHeartbeatRequest { group, member, epoch, client, topics });
record_fields!(AcknowledgmentBatch { first, last, types });
record_fields!(PartitionAcknowledgments { partition, batches });
record_fields!(AcquiredRecords { first, last, delivery_count });
record_fields!(ShareAcknowledgeRequest { group, member, session_epoch, is_renewal, partitions });
record_fields!(ShareFetchRequest {
    group,
    member,
    session_epoch,
    max_wait,
    min_bytes,
    max_bytes,
    max_records,
    batch_size,
    is_record_limit,
    is_renewal,
    partitions,
    forgotten
});
