//! The identity of an idempotent producer: requesting its id, and what its sequences mean for the queue of batches.
//!
//! Source: Kafka's `Sender.runOnce`, `TransactionManager.bumpIdempotentEpochAndResetIdIfNeeded`; KIP-98, KIP-360.

use super::super::backoff::Reason;
use super::super::batch::BatchKey;
use super::super::connection::ClientTimer;
use super::super::queue_id::QueueId;
use super::outcome::RetryRefusal;
use super::{ProducerRequest, Sender, SentBatch};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{InitProducerIdRequest, InitProducerIdResponse};

/// The request for a producer id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ProducerIdRequest {
    #[default]
    Needed,
    InFlight,
    /// A broker had no id. Not before the timer [`ClientTimer::ProducerId`].
    BackingOff,
}

impl Sender {
    /// Whether the first batch of a partition may be sent, as far as its sequences are concerned.
    pub(super) fn may_send(&self, queue: QueueId) -> bool {
        let Some(sequences) = &self.sequences else { return true };
        if self.transactions.as_ref().is_some_and(|transactions| !transactions.manager.may_send(queue)) {
            return false;
        }
        self.accumulator.first(queue).is_none_or(|(key, batch)| sequences.may_send(queue, key, batch))
    }

    /// Begins a new epoch if there is a gap in the sequences, and requests a producer id if there is none.
    pub(super) fn settle_sequences(&mut self, cx: &mut Context<'_>) {
        let Some(sequences) = &mut self.sequences else { return };
        if self.transactions.is_some() {
            if sequences.has_gap() {
                self.fail_transaction(ErrorCode::OutOfOrderSequenceNumber, true, cx);
            }
            return;
        }
        let is_free = sequences.settle(&mut self.accumulator, cx);
        let needs_id = sequences.identity().is_none() && self.id_request == ProducerIdRequest::Needed;
        if needs_id {
            let broker = self.metadata.least_loaded_broker(&self.connections, cx);
            self.connections.send(
                broker,
                InitProducerIdRequest::default().into(),
                ProducerRequest::ProducerId,
                &mut self.timers,
                cx,
            );
            self.id_request = ProducerIdRequest::InFlight;
        }
        if is_free {
            self.update_all_readiness(cx);
        }
    }

    pub(super) fn apply_identity(&mut self, response: InitProducerIdResponse, cx: &mut Context<'_>) {
        match (response.result, &mut self.sequences) {
            (Ok(identity), Some(sequences)) => {
                self.id_request = ProducerIdRequest::Needed; // should this id run out of epochs
                sequences.set_identity(identity, &mut self.accumulator, cx);
                self.update_all_readiness(cx);
            }
            _ => {
                // It may write no topic at all (KIP-679). It asks again, but the records that wait are not kept for that.
                if let Err(code @ ErrorCode::ClusterAuthorizationFailed) = response.result {
                    self.accumulator.unsent().into_iter().for_each(|key| self.give_up(key, code, RetryRefusal::Exhausted, cx));
                    self.update_all_readiness(cx);
                }
                self.id_request = ProducerIdRequest::BackingOff;
                let wait = self.backoff.after(1, Reason::ProducerId, cx);
                self.timers.set(ClientTimer::ProducerId, cx.mono().plus(wait), cx.trail());
            }
        }
    }

    pub(super) fn sent_batch(&mut self, queue: QueueId, key: BatchKey) -> SentBatch {
        let batch = self.accumulator.batch(key).expect("a batch is sent before it is finished");
        SentBatch { queue, key, sequences: batch.producer.map(|producer| (producer, batch.record_count())) }
    }

    /// A batch was stored.
    pub(super) fn acknowledge_sequences(&mut self, sent: SentBatch) {
        if let (Some(sequences), Some((producer, records))) = (&mut self.sequences, sent.sequences) {
            let last = producer.base_sequence.plus(records).before();
            sequences.acknowledge(sent.queue, sent.key, producer, last);
        }
    }
}
