//! Reports why a leader has not committed a write yet.

use tribunal_model::event::ConnectionNumber;
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::WaitReason;

use super::Broker;
use crate::replica::Partition;

impl Broker {
    /// Returns the reason for which a Produce request on a connection has no response.
    pub(crate) fn produce_wait(&self, connection: ConnectionNumber) -> Option<WaitReason> {
        let mut pending = self.purgatory.pending_produces(connection);
        pending.find_map(|write| {
            let replica = self.core.partitions.get(write.partition)?;
            replica.min_isr_wait().or_else(|| {
                let follower = replica.follower_without(write.last)?;
                Some(WaitReason::Replica(write.partition, follower))
            })
        })
    }

    /// Returns the reason for which this leader rejects writes with `acks=all`.
    pub(crate) fn min_isr_wait(&self, partition: TopicPartition) -> Option<WaitReason> {
        self.core.partitions.get(partition).and_then(Partition::min_isr_wait)
    }
}
