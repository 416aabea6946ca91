//! Protocol steps, which are the events at which searches inject faults. Each event declares
//! whether it is one (see `facts`).

use super::{ApiKey, MessageFacts};
use crate::ids::TopicPartition;

/// The part of the cluster in which an event advances a protocol.
///
/// A *protocol step* changes the state of replication, a group, a transaction or the metadata
/// quorum, or it sends a message that causes such a change. Heartbeats and empty fetches are not
/// protocol steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StepScope {
    NoStep,
    Partition(TopicPartition),
    /// The step does not belong to a single partition.
    Cluster,
}

impl From<bool> for StepScope {
    fn from(is_step: bool) -> Self {
        if is_step { Self::Cluster } else { Self::NoStep }
    }
}

impl From<TopicPartition> for StepScope {
    /// The metadata log grows even in an idle cluster, so the controller's decisions count as steps
    /// instead of its records.
    fn from(partition: TopicPartition) -> Self {
        if partition == TopicPartition::METADATA {
            Self::NoStep
        } else {
            Self::Partition(partition)
        }
    }
}

impl MessageFacts {
    pub(super) fn step_scope(&self) -> StepScope {
        let is_step = match self.api {
            _ if self.error.is_some() => false,
            ApiKey::Fetch => self.batches > 0 || self.diverging.is_some(),
            ApiKey::Produce
            | ApiKey::AlterPartition
            | ApiKey::OffsetForLeaderEpoch
            | ApiKey::ShareAcknowledge => true,
            ApiKey::JoinGroup
            | ApiKey::SyncGroup
            | ApiKey::LeaveGroup
            | ApiKey::OffsetCommit
            | ApiKey::OffsetFetch => true,
            ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::TxnOffsetCommit => true,
            ApiKey::EndTxn | ApiKey::WriteTxnMarkers => true,
            _ => false,
        };
        self.partition.filter(|_| is_step).map_or(is_step.into(), StepScope::from)
    }
}
