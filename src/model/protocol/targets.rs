//! Finds the partitions, the group and the group members that a request refers to, so that faults
//! can be applied to them.

use super::{NamedPartition, Request};
use crate::event::{GroupId, MemberId};
use crate::ids::TopicPartition;

impl Request {
    /// Returns whether the request refers to a matching partition. Two predicates are needed
    /// because some APIs identify topics by id and others by name.
    pub fn refers_to_partition(
        &self,
        mut by_id: impl FnMut(TopicPartition) -> bool,
        mut by_name: impl FnMut(&NamedPartition) -> bool,
    ) -> bool {
        match self {
            Self::Produce(request) => request.partitions.iter().any(|item| by_id(item.partition)),
            Self::Fetch(request) => request.partitions.iter().any(|item| by_id(item.partition)),
            Self::ListOffsets(request) => {
                request.partitions.iter().any(|item| by_id(item.partition))
            }
            Self::OffsetForLeaderEpoch(request) => {
                request.partitions.iter().any(|item| by_id(item.partition))
            }
            Self::AddPartitionsToTxn(request) => {
                request.partitions.iter().any(|partition| by_id(*partition))
            }
            Self::OffsetCommit(request) => {
                request.partitions.iter().any(|item| by_name(&item.partition))
            }
            Self::TxnOffsetCommit(request) => {
                request.partitions.iter().any(|item| by_name(&item.partition))
            }
            Self::ShareFetch(request) => {
                request.partitions.iter().any(|item| by_id(item.partition))
            }
            Self::ShareAcknowledge(request) => {
                request.partitions.iter().any(|item| by_id(item.partition))
            }
            Self::OffsetFetch(request) => request.partitions.iter().flatten().any(by_name),
            _ => false,
        }
    }

    /// Returns the consumer group or share group that the request belongs to, if any.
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
            Self::ShareGroupHeartbeat(request) => &request.group,
            Self::ShareFetch(request) => &request.group,
            Self::ShareAcknowledge(request) => &request.group,
            _ => return None,
        };
        Some(group)
    }

    /// Returns the group members on whose behalf the request is sent, each with its group.
    #[must_use]
    pub fn members(&self) -> Vec<(GroupId, MemberId)> {
        let (group, members): (_, Vec<_>) = match self {
            Self::JoinGroup(request) => (&request.group, vec![&request.member]),
            Self::SyncGroup(request) => (&request.group, vec![&request.member]),
            Self::Heartbeat(request) => (&request.group, vec![&request.member]),
            Self::LeaveGroup(request) => {
                (&request.group, request.members.iter().map(|(member, _)| member).collect())
            }
            Self::ConsumerGroupHeartbeat(request) => (&request.group, vec![&request.member]),
            Self::OffsetCommit(request) => (&request.group, vec![&request.member]),
            Self::OffsetFetch(request) => {
                (&request.group, request.member.iter().map(|sender| &sender.member).collect())
            }
            Self::TxnOffsetCommit(request) => (&request.group, vec![&request.member]),
            _ => return Vec::new(),
        };
        members
            .into_iter()
            .filter(|member| !member.is_empty())
            .map(|member| (group.clone(), member.clone()))
            .collect()
    }
}
