//! The queues from which a service polls its consumer. The main queue holds notifications and records. A service can split off a
//! separate queue for the records of one partition.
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
    fn feeds(&self, assigned: &AssignedPartition, queue: &ConsumerQueue) -> bool {
        let is_named =
            |named: &NamedPartition| named.partition == assigned.index && self.metadata.name(assigned.topic) == Some(&named.topic);
        match queue {
            Some(named) => is_named(named),
            None => !self.notices.iter().flat_map(|notices| &notices.split).any(is_named),
        }
    }

    /// Returns the local IDs of the partitions that have a record or the end of the partition waiting in a queue.
    fn waiting_in(&self, queue: &ConsumerQueue) -> Vec<u32> {
        let has_news = |assigned: &AssignedPartition| assigned.buffer.is_some() || assigned.service.is_end_pending;
        self.numbers_of(|assigned| has_news(assigned) && !assigned.is_suspended() && self.feeds(assigned, queue))
    }

    pub(in crate::client) fn is_queue_empty(&self, queue: &ConsumerQueue) -> bool {
        let has_notice = queue.is_none() && self.notices.iter().any(|notices| !notices.waiting.is_empty());
        !has_notice && self.waiting_in(queue).is_empty()
    }

    /// Takes the next end of a partition from a queue. The end precedes any records that were fetched after it was reached.
    pub(in crate::client) fn poll_end(&mut self, queue: &ConsumerQueue) -> Option<(NamedPartition, Offset)> {
        let is_pending = |number: &u32| self.assigned.get(number).is_some_and(|assigned| assigned.service.is_end_pending);
        let number = self.waiting_in(queue).into_iter().find(is_pending)?;
        let named = self.name_of(self.assigned.get(&number)?)?;
        let service = &mut self.assigned.get_mut(&number)?.service;
        service.is_end_pending = false;
        Some((named, service.end?))
    }

    /// Takes the next record from a queue.
    pub(in crate::client) fn poll_queue(&mut self, queue: &ConsumerQueue, cx: &mut Context<'_>) -> Option<PolledPartition> {
        let numbers = self.waiting_in(queue);
        self.poll_records_of(|number| numbers.contains(&number), 1, cx).pop()
    }

    pub(in crate::client) fn statistics(&self) -> Vec<PartitionStatistics> {
        let describe = |assigned: &AssignedPartition| {
            Some(PartitionStatistics {
                partition: self.name_of(assigned)?,
                leader: self.metadata.leader(assigned.topic, assigned.index).map(|known| known.leader),
                watermarks: assigned.service.watermarks,
                stored: assigned.stored.as_ref().map(|stored| stored.offset),
                committed: assigned.service.committed,
                buffered: assigned.buffer.as_ref().map_or(0, |buffer| buffer.records.len() as u64),
            })
        };
        self.assigned.values().filter(|assigned| !assigned.service.is_withheld).filter_map(describe).collect()
    }
}
