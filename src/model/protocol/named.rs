//! Finds the partitions and the group that a request refers to, so that faults can be limited to one topic or group.

use super::{NamedPartition, Request};
use crate::ids::TopicPartition;

impl Request {
    /// Returns whether the request refers to a matching partition. Two predicates are needed because some APIs identify topics by
    /// id and others by name.
    pub fn names_partition(
        &self,
        mut by_id: impl FnMut(TopicPartition) -> bool,
        mut by_name: impl FnMut(&NamedPartition) -> bool,
    ) -> bool {
        match self {
            Self::Produce(request) => request.partitions.iter().any(|item| by_id(item.partition)),
            Self::Fetch(request) => request.partitions.iter().any(|item| by_id(item.partition)),
            Self::ListOffsets(request) => request.partitions.iter().any(|item| by_id(item.partition)),
            Self::OffsetForLeaderEpoch(request) => request.partitions.iter().any(|item| by_id(item.partition)),
            Self::AddPartitionsToTxn(request) => request.partitions.iter().any(|partition| by_id(*partition)),
            Self::OffsetCommit(request) => request.partitions.iter().any(|item| by_name(&item.partition)),
            Self::TxnOffsetCommit(request) => request.partitions.iter().any(|item| by_name(&item.partition)),
            Self::OffsetFetch(request) => request.partitions.iter().flatten().any(by_name),
            _ => false,
        }
    }

    /// Returns the consumer group that the request belongs to, if any.
    #[must_use]
    pub fn group(&self) -> Option<&str> {
        let group = match self {
            Self::JoinGroup(request) => &request.group,
            Self::SyncGroup(request) => &request.group,
            Self::Heartbeat(request) => &request.group,
            Self::LeaveGroup(request) => &request.group,
            Self::ConsumerGroupHeartbeat(request) => &request.group,
            Self::OffsetCommit(request) => &request.group,
            Self::OffsetFetch(request) => &request.group,
            Self::AddOffsetsToTxn(request) => &request.group,
            Self::TxnOffsetCommit(request) => &request.group,
            _ => return None,
        };
        Some(group)
    }
}
