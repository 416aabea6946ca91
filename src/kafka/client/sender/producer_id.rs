//! Manages an idempotent producer's ID and epoch. The sender obtains a producer ID with
//! InitProducerId and holds back batches until they can be sent in sequence order.
//!
//! Source: Kafka's `Sender.runOnce` and `TransactionManager.bumpIdempotentEpochAndResetIdIfNeeded`;
//! KIP-98, KIP-360.

use super::super::backoff::RetryKind;
use super::super::batch::BatchKey;
use super::super::connection::ClientTimer;
use super::super::queue_id::QueueId;
use super::outcome::BatchFailure;
use super::{ProducerRequest, Sender, SentBatch};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{InitProducerIdRequest, InitProducerIdResponse};

/// The state of the InitProducerId request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ProducerIdRequest {
    #[default]
    Needed,
    InFlight,
    /// The last request failed, and the sender will retry when [`ClientTimer::ProducerId`] fires.
    BackingOff,
}

impl Sender {
    /// Returns whether the partition's first batch may be sent, given the sequence numbers and the
    /// transaction state.
    pub(super) fn may_send(&self, queue: QueueId) -> bool {
        let Some(sequences) = &self.sequences else { return true };
        if self
            .transactions
            .as_ref()
            .is_some_and(|transactions| !transactions.manager.may_send(queue))
        {
            return false;
        }
        self.accumulator
            .first(queue)
            .is_none_or(|(key, batch)| sequences.may_send(queue, key, batch))
    }

    /// Bumps the producer epoch if there is a gap in the sequence numbers, and requests a producer
    /// ID if the producer has none.
    pub(super) fn ensure_producer_epoch(&mut self, cx: &mut Context<'_>) {
        let Some(sequences) = &mut self.sequences else { return };
        if let Some(transactions) = &mut self.transactions {
            if sequences.has_gap() {
                let is_java = self.connections.purpose().service_client().is_none();
                transactions
                    .manager
                    .on_sequence_gap(is_java && !cx.is_repaired(Repair::BumpEpochDuringAbort));
                self.fail_transaction(ErrorCode::OutOfOrderSequenceNumber, true, cx);
            }
            return;
        }
        let is_free = sequences.bump_epoch_if_needed(&mut self.accumulator, cx);
        let needs_id =
            sequences.identity().is_none() && self.id_request == ProducerIdRequest::Needed;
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

    pub(super) fn handle_init_producer_id_response(
        &mut self,
        response: InitProducerIdResponse,
        cx: &mut Context<'_>,
    ) {
        match (response.result, &mut self.sequences) {
            (Ok(identity), Some(sequences)) => {
                // for when this ID's epochs are exhausted
                self.id_request = ProducerIdRequest::Needed;
                sequences.set_identity(identity, &mut self.accumulator, cx);
                self.update_all_readiness(cx);
            }
            _ => {
                // The producer is not authorized to write to any topic (KIP-679). The sender fails
                // the queued records and keeps retrying InitProducerId.
                if let Err(code @ ErrorCode::ClusterAuthorizationFailed) = response.result {
                    self.accumulator
                        .unsent()
                        .into_iter()
                        .for_each(|key| self.fail_batch(key, code, BatchFailure::Exhausted, cx));
                    self.update_all_readiness(cx);
                }
                self.id_request = ProducerIdRequest::BackingOff;
                let delay = self.backoff.delay_after(1, RetryKind::ProducerId, cx);
                self.timers.set(
                    ClientTimer::ProducerId,
                    cx.mono().plus(delay),
                    cx.causal_context(),
                );
            }
        }
    }

    pub(super) fn sent_batch(&mut self, queue: QueueId, key: BatchKey) -> SentBatch {
        let batch = self.accumulator.batch(key).expect("a batch that is being sent is unfinished");
        SentBatch {
            queue,
            key,
            sequences: batch.producer.map(|producer| (producer, batch.record_count())),
        }
    }

    /// Stores the sequence numbers of a batch that the broker has acknowledged.
    pub(super) fn acknowledge_sequences(&mut self, sent: SentBatch) {
        if let (Some(sequences), Some((producer, records))) = (&mut self.sequences, sent.sequences)
        {
            let last = producer.base_sequence.plus(records).previous();
            sequences.acknowledge(sent.queue, sent.key, producer, last);
        }
    }
}
