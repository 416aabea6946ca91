//! ListOffsets (API 2), which finds offsets by position or timestamp, and OffsetForLeaderEpoch (API
//! 23).

use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::canonical::record_fields;
use crate::ids::{LeaderEpoch, Offset, TopicPartition};
use crate::time::Timestamp;

#[derive(Clone, Debug, PartialEq)]
pub struct ListOffsetsRequest {
    pub partitions: Vec<ListOffsetsPartition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListOffsetsPartition {
    pub partition: TopicPartition,
    /// The sender's current leader epoch, which the leader validates as it does for Fetch
    /// (KIP-320).
    pub current_leader_epoch: Option<LeaderEpoch>,
    pub spec: OffsetSpec,
}

/// The offset to look up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The log start offset.
    Earliest,
    /// The high watermark, which is the end of the log for a consumer.
    Latest,
    /// The last stable offset, which is the end of the log for a `read_committed` consumer.
    ///
    /// Kafka differs: a Kafka consumer requests the latest offset and includes its isolation level
    /// in the request.
    LastStable,
    /// The log end offset, which is the end of the log for a replica.
    ///
    /// Kafka differs: in Kafka, both consumers and replicas request timestamp -1, and the leader
    /// tells them apart by the replica id in the request.
    LogEnd,
    /// The offset of the first record whose timestamp is at or after the given time.
    Timestamp(Timestamp),
    /// A timestamp lookup for a `read_committed` consumer, which searches only below the last
    /// stable offset.
    StableTimestamp(Timestamp),
    /// The offset of the first record with the largest timestamp (KIP-734).
    MaxTimestamp,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ListOffsetsResponse {
    /// The result for each partition, in request order.
    pub partitions: Vec<ListedOffset>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    pub partition: TopicPartition,
    pub error: Option<ErrorCode>,
    /// The offset that was found, or `None` if all records are older than the requested timestamp.
    pub offset: Option<Offset>,
    /// The timestamp of the matching record, for a lookup by timestamp.
    pub timestamp: Option<Timestamp>,
    /// The leader epoch of the matching record, or the epoch at the end of the log.
    pub leader_epoch: Option<LeaderEpoch>,
}

/// A request for the end offsets of leader epochs (KIP-101, KIP-279, KIP-320).
#[derive(Clone, Debug, PartialEq)]
pub struct OffsetForLeaderEpochRequest {
    pub partitions: Vec<OffsetForLeaderPartition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetForLeaderPartition {
    pub partition: TopicPartition,
    /// The sender's current leader epoch, which the leader validates as it does for Fetch.
    pub current_leader_epoch: Option<LeaderEpoch>,
    /// The epoch whose end offset is requested.
    pub leader_epoch: LeaderEpoch,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OffsetForLeaderEpochResponse {
    /// The result for each partition, in request order.
    pub partitions: Vec<EndOffset>,
}

/// The end offset of a leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndOffset {
    pub partition: TopicPartition,
    pub error: Option<ErrorCode>,
    /// The largest epoch in the leader's log that is less than or equal to the requested epoch.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The exclusive end offset of the returned epoch.
    pub end_offset: Option<Offset>,
}

describes! {
    ListOffsetsRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition)
    },
    ListOffsetsResponse: |response| {
        partition: response.partitions.first().map(|item| item.partition),
        offset: response.partitions.first().and_then(|item| item.offset),
        error: response.partitions.iter().find_map(|item| item.error),
    },
    OffsetForLeaderEpochRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition)
    },
    OffsetForLeaderEpochResponse: |response| {
        partition: response.partitions.first().map(|item| item.partition),
        offset: response.partitions.first().and_then(|item| item.end_offset),
        error: response.partitions.iter().find_map(|item| item.error),
    },
}

error_responses! {
    ListOffsetsRequest: |request, code| {
        let refused = request.partitions.iter().map(|item| ListedOffset {
            partition: item.partition,
            error: Some(code),
            offset: None,
            timestamp: None,
            leader_epoch: None,
        });
        ListOffsetsResponse { partitions: refused.collect() }
    },
    OffsetForLeaderEpochRequest: |request, code| {
        let refused = request.partitions.iter();
        let refused =
            refused.map(
                |item| EndOffset {
                    partition: item.partition,
                    error: Some(code),
                    leader_epoch: None,
                    end_offset: None
                }
            );
        OffsetForLeaderEpochResponse { partitions: refused.collect() }
    },
}

record_fields!(ListOffsetsRequest { partitions });
record_fields!(ListOffsetsPartition { partition, current_leader_epoch, spec });
record_fields!(OffsetForLeaderEpochRequest { partitions });
record_fields!(OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch });
