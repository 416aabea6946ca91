//! AlterPartition (API 56), which a leader uses to propose an ISR change to the controller
//! (KIP-497, KIP-841, KIP-903).

use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::canonical::record_fields;
use crate::ids::{BrokerEpoch, BrokerId, BrokerSet, LeaderEpoch, PartitionEpoch, TopicPartition};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionRequest {
    /// The leader that sends the request.
    pub broker: BrokerId,
    /// The broker epoch of the sender's registration.
    pub broker_epoch: BrokerEpoch,
    pub partitions: Vec<AlterPartitionItem>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionItem {
    pub partition: TopicPartition,
    /// The sender's leader epoch for the partition.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch on which the proposal is based.
    pub partition_epoch: PartitionEpoch,
    /// The proposed ISR.
    pub new_isr: Vec<IsrMember>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrMember {
    pub broker: BrokerId,
    /// The broker epoch in the replica's last fetch (KIP-903), or `None` to skip the epoch check.
    pub broker_epoch: Option<BrokerEpoch>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionResponse {
    /// The top-level error, if any.
    pub error: Option<ErrorCode>,
    /// The result for each partition, in request order.
    pub partitions: Vec<AlteredPartition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlteredPartition {
    pub partition: TopicPartition,
    /// The committed state of the partition.
    pub result: Result<AlteredState, ErrorCode>,
}

/// The committed state of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlteredState {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    pub isr: BrokerSet,
    pub partition_epoch: PartitionEpoch,
}

describes! {
    AlterPartitionRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition)
    },
    AlterPartitionResponse: |response| {
        partition: response.partitions.first().map(|item| item.partition),
        error: response.error.or_else(
            || response.partitions.iter().find_map(|item| item.result.err())
        ),
    },
}

error_responses! {
    AlterPartitionRequest: |_, code| AlterPartitionResponse {
        error: Some(code), partitions: Vec::new()
    },
}

record_fields!(AlterPartitionRequest { broker, broker_epoch, partitions });
record_fields!(AlterPartitionItem { partition, leader_epoch, partition_epoch, new_isr });
record_fields!(IsrMember { broker, broker_epoch });
