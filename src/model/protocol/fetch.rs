//! The Fetch API (1). Consumers use it to read records, followers to replicate partitions, and
//! brokers to follow the metadata log.
//!
//! Kafka differs: the simulator has no fetch sessions (KIP-227), so every request lists all of its
//! partitions.

use super::rejection::error_responses;
use crate::event::canonical::record_fields;
use std::sync::Arc;

use bytes::Bytes;

use super::SnapshotId;
use super::describe::describes;
use crate::config::IsolationLevel;
use crate::error::ErrorCode;
use crate::event::MessageFacts;
use crate::ids::{
    BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, ProducerId, TopicPartition,
};
use crate::record::base_offset_of;
use crate::time::Duration;

#[derive(Clone, Debug, PartialEq)]
pub struct FetchRequest {
    /// The fetching replica, or `None` for a consumer.
    pub replica: Option<ReplicaState>,
    /// The maximum time that the leader waits for `min_bytes` of data.
    pub max_wait: Duration,
    /// The leader responds immediately if at least this many bytes are available.
    pub min_bytes: u32,
    /// The maximum size of the response. The first batch is returned in full even if it exceeds the
    /// limit (KIP-74).
    pub max_bytes: u32,
    /// The consumer's rack (KIP-392), or `None` for a replica.
    pub rack: Option<Arc<String>>,
    pub isolation: IsolationLevel,
    pub partitions: Vec<FetchPartition>,
}

/// The identity of a fetching replica (KIP-903).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    pub broker: BrokerId,
    /// The replica's broker epoch, or `None` if the broker has not registered yet.
    pub epoch: Option<BrokerEpoch>,
    /// The replica's directory id, if quorum voters are identified by directory id (KIP-853).
    pub directory: Option<DirectoryId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchPartition {
    pub partition: TopicPartition,
    /// The sender's current leader epoch. The leader rejects a request with a different epoch
    /// (KIP-320). A value of `None` skips the check.
    pub current_leader_epoch: Option<LeaderEpoch>,
    /// The first offset to return. A fetch from a replica acknowledges all records below this
    /// offset.
    pub fetch_offset: Offset,
    /// The epoch of the sender's last record, which the leader uses to detect log divergence
    /// (KIP-595).
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// The log start offset of the fetching replica.
    pub log_start_offset: Offset,
    /// The maximum number of bytes to return for this partition.
    pub partition_max_bytes: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct FetchResponse {
    /// The top-level error, if any.
    pub error: Option<ErrorCode>,
    /// The result for each partition, in request order.
    pub partitions: Vec<FetchedPartition>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct FetchedPartition {
    pub partition: TopicPartition,
    pub error: Option<ErrorCode>,
    /// The leader's high watermark at the time of the read.
    pub high_watermark: Offset,
    /// The leader's log start offset.
    pub log_start_offset: Offset,
    /// The point at which the sender's log diverges from the leader's log. The sender must truncate
    /// its log and fetch again.
    pub diverging_epoch: Option<DivergingEpoch>,
    /// The current leader, if it is known and the error is FENCED_LEADER_EPOCH or
    /// NOT_LEADER_OR_FOLLOWER (KIP-951).
    pub current_leader: Option<LeaderIdAndEpoch>,
    /// A snapshot that the sender must fetch first, because the requested records are no longer in
    /// the log (KIP-630).
    pub snapshot: Option<SnapshotId>,
    /// The replica that the consumer should fetch from instead of the leader (KIP-392).
    pub preferred_read_replica: Option<BrokerId>,
    /// Complete batches in offset order. The first batch may start before the fetch offset.
    pub batches: Vec<Bytes>,
    /// For `read_committed` fetches, the producer id and first offset of each aborted transaction
    /// in the returned batches.
    pub aborted: Vec<(ProducerId, Offset)>,
}

/// The largest epoch in the leader's log that is less than or equal to the request's last fetched
/// epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DivergingEpoch {
    pub epoch: LeaderEpoch,
    /// The exclusive end offset of the epoch in the leader's log.
    pub end_offset: Offset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderIdAndEpoch {
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
}

impl FetchedPartition {
    /// Returns the offset to show in the trace. The result is the divergence offset if there is
    /// one, and otherwise the first batch's base offset. If the response has neither a divergence
    /// offset nor a batch, the result is the high watermark.
    fn trace_offset(&self) -> Offset {
        let diverging = self.diverging_epoch.map(|diverging| diverging.end_offset);
        let first = self.batches.first().and_then(|batch| base_offset_of(batch));
        diverging.or(first).unwrap_or(self.high_watermark)
    }

    /// Creates a partition response that has an error and no records.
    #[must_use]
    pub fn from_error(
        partition: TopicPartition,
        error: ErrorCode,
        current_leader: Option<LeaderIdAndEpoch>,
    ) -> Self {
        Self {
            partition,
            error: Some(error),
            high_watermark: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            diverging_epoch: None,
            current_leader,
            snapshot: None,
            preferred_read_replica: None,
            batches: Vec::new(),
            aborted: Vec::new(),
        }
    }
}

describes! {
    FetchRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition),
        offset: request.partitions.first().map(|item| item.fetch_offset),
    },
}

impl FetchResponse {
    /// Reports one partition in the trace: the first partition that has batches, an error or a
    /// diverging epoch.
    pub(super) fn describe(&self, facts: &mut MessageFacts) {
        let is_notable = |item: &&FetchedPartition| {
            !item.batches.is_empty() || item.error.is_some() || item.diverging_epoch.is_some()
        };
        let reported = self.partitions.iter().find(is_notable).or(self.partitions.first());
        facts.partition = reported.map(|item| item.partition);
        facts.batches =
            u16::try_from(self.partitions.iter().map(|item| item.batches.len()).sum::<usize>())
                .unwrap_or(u16::MAX);
        facts.error = self.error.or_else(|| self.partitions.iter().find_map(|item| item.error));
        facts.offset = reported.map(FetchedPartition::trace_offset);
        facts.diverging =
            reported.and_then(|item| item.diverging_epoch).map(|diverging| diverging.epoch);
    }
}

error_responses! {
    FetchRequest(max_wait): |_, code| FetchResponse { error: Some(code), partitions: Vec::new() },
}

record_fields!(FetchRequest {
    replica,
    max_wait,
    min_bytes,
    max_bytes,
    rack,
    isolation,
    partitions
});
record_fields!(ReplicaState { broker, epoch, directory });
record_fields!(FetchPartition {
    partition,
    current_leader_epoch,
    fetch_offset,
    last_fetched_epoch,
    log_start_offset,
    partition_max_bytes
});
