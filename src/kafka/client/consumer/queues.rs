//! The queues from which a service polls its consumer. The main queue holds notifications and
//! records. A service can split off a separate queue for the records of one partition.
//!
//! Source: librdkafka's `rd_kafka_queue_get_partition` and `enable.partition.eof`.

use super::KafkaConsumer;
use super::poll::PolledPartition;
use crate::client::position::AssignedPartition;
use tribunal_model::context::{ConsumerQueue, Context, PartitionStatistics};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::NamedPartition;

impl KafkaConsumer {
    /// Returns whether a partition's records belong to a queue.
    fn belongs_to_queue(&self, assigned: &AssignedPartition, queue: &ConsumerQueue) -> bool {
        let is_named = |named_partition: &NamedPartition| {
            named_partition.partition == assigned.index
                && self.metadata.name(assigned.topic) == Some(&named_partition.topic)
        };
        match queue {
            Some(named_partition) => is_named(named_partition),
            None => !self
                .notifications
                .iter()
                .flat_map(|notifications| &notifications.split_partitions)
                .any(is_named),
        }
    }

    /// Returns the local IDs of the partitions that have a record or the end of the partition
    /// waiting in a queue.
    fn ready_partitions(&self, queue: &ConsumerQueue) -> Vec<u32> {
        let is_ready = |assigned: &AssignedPartition| {
            assigned.buffer.is_some() || assigned.service.is_eof_pending
        };
        self.local_ids_where(|assigned| {
            is_ready(assigned) && !assigned.is_suspended() && self.belongs_to_queue(assigned, queue)
        })
    }

    pub(in crate::client) fn is_queue_empty(&self, queue: &ConsumerQueue) -> bool {
        let has_notification = queue.is_none()
            && self.notifications.iter().any(|notifications| !notifications.waiting.is_empty());
        !has_notification && self.ready_partitions(queue).is_empty()
    }

    /// Takes the next end of a partition from a queue. The end precedes any records that were
    /// fetched after it was reached.
    pub(in crate::client) fn poll_eof(
        &mut self,
        queue: &ConsumerQueue,
    ) -> Option<(NamedPartition, Offset)> {
        let is_pending = |local_id: &u32| {
            self.assigned.get(local_id).is_some_and(|assigned| assigned.service.is_eof_pending)
        };
        let local_id = self.ready_partitions(queue).into_iter().find(is_pending)?;
        let named_partition = self.name_of(self.assigned.get(&local_id)?)?;
        let service = &mut self.assigned.get_mut(&local_id)?.service;
        service.is_eof_pending = false;
        Some((named_partition, service.end?))
    }

    /// Takes the next record from a queue.
    pub(in crate::client) fn poll_queue(
        &mut self,
        queue: &ConsumerQueue,
        cx: &mut Context<'_>,
    ) -> Option<PolledPartition> {
        let local_ids = self.ready_partitions(queue);
        self.poll_records_where(|local_id| local_ids.contains(&local_id), 1, cx).pop()
    }

    pub(in crate::client) fn statistics(&self) -> Vec<PartitionStatistics> {
        let describe = |assigned: &AssignedPartition| {
            Some(PartitionStatistics {
                partition: self.name_of(assigned)?,
                leader: self
                    .metadata
                    .leader(assigned.topic, assigned.index)
                    .map(|current_leader| current_leader.leader),
                watermarks: assigned.service.watermarks,
                stored: assigned.stored.as_ref().map(|stored| stored.offset),
                committed: assigned.service.committed,
                buffered: assigned.buffer.as_ref().map_or(0, |buffer| buffer.records.len() as u64),
            })
        };
        self.assigned
            .values()
            .filter(|assigned| !assigned.service.is_withheld)
            .filter_map(describe)
            .collect()
    }
}
