//! Builds the errors that a broker returns when it cannot serve a partition.
//!
//! Source: KIP-951, which added the current leader to error responses.

use super::Broker;
use crate::controller::image::MetadataImage;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ReplicaFact};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::LeaderIdAndEpoch;

impl Broker {
    /// Returns the error code for a partition that has no local replica. A replica is missing if
    /// its log is unreadable, or if the partition is assigned to other brokers or does not exist.
    ///
    /// Source: `ReplicaManager.getPartitionOrError`.
    pub(super) fn missing_replica_error(&self, partition: TopicPartition) -> ErrorCode {
        if self.core.logs.is_offline(partition) {
            ErrorCode::KafkaStorageError
        } else {
            missing_replica_error(&self.core.image, partition)
        }
    }
}

/// Returns the error for a partition that has moved to other brokers or has been deleted.
pub(super) fn missing_replica_error(image: &MetadataImage, partition: TopicPartition) -> ErrorCode {
    let is_known = image.partition(partition).is_some();
    if is_known { ErrorCode::NotLeaderOrFollower } else { ErrorCode::UnknownTopicOrPartition }
}

/// Returns the current leader to include in an error response, which saves the client a Metadata
/// request.
pub(super) fn leader_hint(
    image: &MetadataImage,
    partition: TopicPartition,
    code: ErrorCode,
) -> Option<LeaderIdAndEpoch> {
    // Only these two errors indicate that the request went to the wrong broker.
    if !matches!(code, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
        return None;
    }
    let partition_state = image.partition(partition)?;
    Some(LeaderIdAndEpoch { leader: partition_state.leader?, epoch: partition_state.epoch })
}

#[track_caller]
pub(super) fn emit_rejection(
    api: ApiKey,
    partition: TopicPartition,
    code: ErrorCode,
    cx: &mut Context<'_>,
) {
    cx.emit(ReplicaFact::RequestRefused { api, partition, code });
}
