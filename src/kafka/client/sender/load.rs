//! Reports the load of each partition to the partitioner, for adaptive partitioning (KIP-794).
//!
//! Batches queue up in the producer when their leader is slow or unreachable. The partitioner
//! therefore picks a partition with a long queue less often. With
//! `partitioner.availability.timeout.ms`, the partitioner does not pick a partition at all while
//! that partition has queued batches and its leader has accepted no request for longer than the
//! timeout.
//!
//! Source: Kafka's `RecordAccumulator.partitionReady` and
//! `RecordAccumulator.updateNodeLatencyStats`.
//!
//! Kafka differs: Kafka starts to adapt only after every partition of the topic has received a
//! batch. The simulator adapts from the first record.

use super::{ProducerRequest, Sender};
use crate::client::partitioner::CandidatePartition;
use crate::client::queue_id::QueueId;
use tribunal_model::config::{Partitioner, StickyPartitioner};
use tribunal_model::context::Context;
use tribunal_model::event::Acks;
use tribunal_model::ids::{BrokerId, PartitionIndex, ProcessId};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The wait times of the brokers. The map stays empty unless the availability timeout applies.
pub(super) type BrokerWaits = SortedMap<BrokerId, BrokerWait>;

/// The times that show how long batches have been waiting for a broker (Kafka's
/// `NodeLatencyStats`).
#[derive(Clone, Copy, Debug)]
pub(super) struct BrokerWait {
    /// The last time at which a batch was ready for the broker.
    ready_at: Instant,
    /// The last time at which the producer could send a request to the broker.
    drained_at: Instant,
}

impl Sender {
    /// Returns the partitions that can receive a record without a key, with their queue lengths. If
    /// adaptive partitioning is disabled or no partition is available, all queue lengths are
    /// reported as 0, so that the choice is uniform.
    pub(in crate::client) fn candidates(
        &self,
        topic: usize,
        partitions: u32,
        cx: &Context<'_>,
    ) -> Vec<CandidatePartition> {
        let all = || (0..partitions).map(PartitionIndex);
        let with_leader = || {
            all().filter_map(|partition| {
                Some((partition, self.metadata.leader(topic, partition)?.leader))
            })
        };
        let available = |(partition, leader)| {
            let queued = self.unsent_batches(QueueId::new(topic, partition), leader, cx);
            (queued == 0 || !self.is_overdue(leader))
                .then_some(CandidatePartition { partition, queued })
        };
        let uniform = |partition| CandidatePartition { partition, queued: 0 };
        let mut candidates = Vec::new();
        if self.setup.config.adaptive_partitioning {
            candidates.extend(with_leader().filter_map(available));
        }
        if candidates.is_empty() {
            candidates.extend(with_leader().map(|(partition, _)| uniform(partition)));
        }
        if candidates.is_empty() {
            candidates.extend(all().map(uniform));
        }
        candidates
    }

    /// Notes that a Produce request is about to be sent to a broker.
    pub(super) fn record_drained(&mut self, broker: BrokerId, cx: &Context<'_>) {
        if self.has_availability_timeout() {
            // Kafka sends batches only over an established connection, whereas the simulator opens
            // a connection by sending a request. After a failure, only a response shows that the
            // broker is available. With `acks=0`, there are no responses.
            let has_failed =
                self.connections.failures(broker) > 0 && self.setup.config.acks != Acks::None;
            self.record_ready(broker, !has_failed && !self.is_connecting(broker, cx), cx.mono());
        }
    }

    /// Notes the brokers for which batches are ready but could not be sent.
    pub(super) fn record_blocked(&mut self, cx: &Context<'_>) {
        if !self.has_availability_timeout() {
            return;
        }
        let mut blocked = self.connections.in_use();
        blocked.retain(|broker| self.is_connecting(*broker, cx));
        blocked.extend(
            self.ready
                .iter()
                .filter_map(|queue| self.known_leader(*queue))
                .map(|leader_and_epoch| leader_and_epoch.leader),
        );
        for broker in blocked {
            self.record_ready(broker, false, cx.mono());
        }
    }

    fn record_ready(&mut self, broker: BrokerId, is_drained: bool, now: Instant) {
        let wait =
            self.waits.entry(broker).or_insert(BrokerWait { ready_at: now, drained_at: now });
        wait.ready_at = now;
        if is_drained {
            wait.drained_at = now;
        }
    }

    /// Returns whether the availability timeout applies, which it does only with Kafka's built-in
    /// partitioner since KIP-794.
    fn has_availability_timeout(&self) -> bool {
        let config = &self.setup.config;
        config.availability_timeout > Duration::ZERO
            && config.partitioner == Partitioner::Default
            && self.setup.variants.sticky_partitioner == StickyPartitioner::PerBytes
    }

    fn is_overdue(&self, broker: BrokerId) -> bool {
        self.waits.get(&broker).is_some_and(|wait| {
            wait.ready_at.since(wait.drained_at) > self.setup.config.availability_timeout
        })
    }

    fn is_connecting(&self, broker: BrokerId, cx: &Context<'_>) -> bool {
        cx.is_connecting(ProcessId::Broker(broker), self.connections.purpose())
    }

    /// Returns the length of a partition's queue. The length includes the batches in requests that
    /// are waiting for a connection, because Kafka leaves those batches in the queue.
    fn unsent_batches(&self, queue: QueueId, leader: BrokerId, cx: &Context<'_>) -> u64 {
        let has_batch = |request: &&ProducerRequest| match request {
            ProducerRequest::Produce(batches) => batches.iter().any(|sent| sent.queue == queue),
            _ => false,
        };
        let waiting = if self.is_connecting(leader, cx) {
            self.connections.sent_to(leader).filter(has_batch).count()
        } else {
            0
        };
        self.accumulator.queued(queue) + waiting as u64
    }
}
