//! Reports why the oldest batch of a partition has not been acknowledged yet.

use tribunal_model::ids::{BrokerId, TopicPartition};
use tribunal_model::internal::{WaitReason, WriteWait};

use super::{ProducerRequest, Sender};
use crate::client::batch::{BatchKey, ProducerBatch};

impl Sender {
    /// Returns `None` if the producer has no unfinished batch for the partition.
    pub(in crate::client) fn write_wait(&self, partition: TopicPartition) -> Option<WriteWait> {
        let (key, batch) = self.accumulator.oldest_for(partition)?;
        let failed = batch.attempts.saturating_sub(batch.is_in_flight.into());
        let leader = self.known_leader(batch.queue).map(|known| known.leader);
        Some(WriteWait {
            reason: self.reason(key, batch, leader)?,
            leader,
            consulted: self.consulted_broker(),
            failures: batch.last_error.map(|code| (failed, code)),
        })
    }

    /// Returns the broker that has a request other than a Produce request.
    fn consulted_broker(&self) -> Option<BrokerId> {
        self.broker_with(|request| !matches!(request, ProducerRequest::Produce(_)))
    }

    fn broker_with(&self, is_wanted: impl Fn(&ProducerRequest) -> bool) -> Option<BrokerId> {
        let mut brokers = self.connections.in_use().into_iter();
        brokers.find(|broker| self.connections.sent_to(*broker).any(&is_wanted))
    }

    /// Tests the conditions in the order in which `send_ready` does.
    fn reason(
        &self,
        key: BatchKey,
        batch: &ProducerBatch,
        leader: Option<BrokerId>,
    ) -> Option<WaitReason> {
        if batch.is_in_flight {
            let has_batch = |request: &ProducerRequest| matches!(request, ProducerRequest::Produce(sent) if sent.iter().any(|it| it.key == key));
            return self.broker_with(has_batch).map(WaitReason::Response);
        }
        if !self.may_send(batch.queue) {
            let is_added =
                self.transactions.as_ref().is_none_or(|it| it.manager.may_send(batch.queue));
            return Some(if is_added { WaitReason::Sequence } else { WaitReason::Transaction });
        }
        let Some(leader) = leader else { return Some(WaitReason::Leader) };
        if !self.ready.contains(&batch.queue) {
            // With one request in flight at a time, an expired batch can still mute its partition.
            return Some(match batch.last_error.filter(|_| batch.retry_at.is_some()) {
                _ if self.accumulator.is_muted(batch.queue) => WaitReason::Response(leader),
                Some(code) => WaitReason::RetryBackoff(code),
                None => WaitReason::Linger,
            });
        }
        Some(match (self.connections.is_available(leader), self.connections.has_failed(leader)) {
            (true, _) => WaitReason::Response(leader),
            (false, true) => WaitReason::ReconnectBackoff(leader),
            (false, false) => WaitReason::Throttled(leader),
        })
    }
}
