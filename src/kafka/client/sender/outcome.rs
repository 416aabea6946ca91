//! Handles the outcome of each Produce attempt. Depending on the response, the sender acknowledges,
//! retries, splits or fails the batch.
//!
//! Invariant: the sender emits SendFailed only if the broker rejected every attempt before
//! appending the batch. If a response was lost or an error does not rule out an append, the sender
//! reports the outcome as unknown rather than failed.
//!
//! Source: Kafka's `Sender.completeBatch`, `canRetry` and `failBatch`; KIP-91, KAFKA-8350, KIP-951.

use super::super::backoff::RetryKind;
use super::super::batch::{BatchKey, ProducerBatch};
pub(super) use super::super::sequences::BatchFailure;
use super::{Completion, Sender, SentBatch};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ClientFact;
use tribunal_model::ids::{BrokerId, Offset};
use tribunal_model::protocol::{ProduceResponse, ProducedPartition};
use tribunal_model::time::Timestamp;

impl Sender {
    pub(super) fn handle_produce_response(
        &mut self,
        from: BrokerId,
        batches: &[SentBatch],
        response: &ProduceResponse,
        cx: &mut Context<'_>,
    ) {
        for (index, sent) in batches.iter().enumerate() {
            let SentBatch { queue, key, .. } = *sent;
            self.accumulator.unmute(queue);
            let partition_response = response.partitions.get(index).filter(|partition_response| {
                partition_response.partition.partition == queue.partition()
            });
            match partition_response.map(|partition_response| partition_response.result) {
                Some(Ok(base)) => {
                    self.acknowledge_sequences(*sent);
                    self.acknowledge(
                        key,
                        Some(base),
                        Some(from),
                        partition_response
                            .and_then(|partition_response| partition_response.log_append_time),
                        cx,
                    );
                }
                Some(Err(code)) => self.handle_batch_error(key, code, partition_response, cx),
                None => self.handle_batch_error(key, ErrorCode::UnknownServerError, None, cx),
            }
            self.update_readiness(queue, cx);
        }
        if response.partitions.iter().any(|partition| partition.current_leader.is_some()) {
            self.reenqueue_unsent(cx);
        }
    }

    fn handle_batch_error(
        &mut self,
        key: BatchKey,
        code: ErrorCode,
        partition_response: Option<&ProducedPartition>,
        cx: &mut Context<'_>,
    ) {
        if is_stale_metadata(code) {
            self.metadata.request_update();
        }
        // If the response identifies the new leader, the retry does not need to wait for a metadata
        // refresh (KIP-951).
        if let Some((partition, leader)) = partition_response.and_then(|partition_response| {
            partition_response.current_leader.map(|leader| (partition_response.partition, leader))
        }) {
            self.metadata.advance_leader(partition, leader);
        }
        let acks = self.setup.config.acks;
        let Some(batch) = self.accumulator.batch(key) else { return };
        batch.record_error(code, acks);
        // Splitting can help only if the oversized batch contains more than one record. librdkafka
        // never splits a batch.
        if code == ErrorCode::MessageTooLarge && batch.sends.len() > 1 && !self.is_librdkafka {
            self.split(key, cx);
        } else {
            self.retry_or_fail(key, code, cx);
        }
    }

    /// Splits a batch that is too large for the topic and re-enqueues the smaller batches
    /// immediately, without using up a retry. Without idempotence, splitting can reorder records,
    /// because some batches are stored while others are split again.
    fn split(&mut self, key: BatchKey, cx: &mut Context<'_>) {
        let Some(batch) = self.accumulator.remove_to_split(key) else { return };
        let (reserved, queue) = (batch.reserved, batch.queue);
        let limit = self.accumulator.split_limit(&batch, self.setup.variants.batch_split);
        let parts = batch.split(limit).expect("the producer can decode its own batch");
        let parts = self.accumulator.reenqueue_split(key, reserved, parts);
        if let Some(sequences) = &mut self.sequences {
            sequences.replace(queue, key, &parts);
            self.accumulator.sort_queue(queue, sequences.unfinished(queue));
        }
        self.update_delivery_timer();
        self.update_readiness(queue, cx);
    }

    pub(super) fn retry_or_fail(&mut self, key: BatchKey, code: ErrorCode, cx: &mut Context<'_>) {
        let config = &self.setup.config;
        let is_before_deadline = cx.mono() < self.accumulator.expiry(key, config.delivery_timeout);
        let batch =
            self.accumulator.batch(key).expect("the caller has checked that the batch exists");
        // The first attempt does not count as a retry.
        let has_retries = batch.attempts <= config.retries;
        let queue = batch.queue;
        let should_retry = match &mut self.sequences {
            Some(sequences) if is_before_deadline && has_retries => {
                sequences.should_retry(queue, batch, code)
            }
            _ => is_before_deadline && has_retries && code.is_retriable(),
        };
        if !should_retry {
            // This error shows a gap in the sequence numbers even if the batch has no retries
            // left, and only a new epoch closes the gap (`TransactionManager.handleFailedBatch`).
            let has_gap =
                code == ErrorCode::OutOfOrderSequenceNumber && self.transactions.is_none();
            let reason = if has_retries || has_gap {
                BatchFailure::Rejected
            } else {
                BatchFailure::Exhausted
            };
            self.fail_batch(key, code, reason, cx);
            return;
        }
        let delay =
            self.backoff.delay_after(batch.attempts, RetryKind::Partition(queue.number()), cx);
        batch.retry_at = Some(cx.mono().plus(delay));
        // Record this response, rather than the original send, as the cause of the retry.
        batch.causal_context = cx.causal_context();
        self.accumulator.reenqueue(key);
        if let Some(sequences) = &self.sequences {
            self.accumulator.sort_queue(queue, sequences.unfinished(queue));
        }
    }

    /// Fails all queued and in-flight batches that are older than `delivery.timeout.ms`.
    pub(super) fn expire(&mut self, cx: &mut Context<'_>) {
        while let Some((key, causal_context)) = self.accumulator.oldest() {
            if cx.mono() < self.accumulator.expiry(key, self.setup.config.delivery_timeout) {
                break;
            }
            cx.resume(causal_context);
            let batch = self.accumulator.batch(key).expect("the oldest batch exists");
            let queue = batch.queue;
            // The broker may still append a batch that is in flight.
            if batch.is_in_flight {
                batch.mark_response_lost(ErrorCode::RequestTimedOut);
            }
            self.fail_batch(key, ErrorCode::RequestTimedOut, BatchFailure::Expired, cx);
            self.update_readiness(queue, cx);
        }
        self.update_delivery_timer();
    }

    /// Fails all batches that are in flight, or all batches that are not (librdkafka's
    /// `rd_kafka_purge`).
    pub(in crate::client) fn purge(&mut self, in_flight: bool, cx: &mut Context<'_>) {
        for key in self.accumulator.unfinished() {
            let Some(batch) =
                self.accumulator.batch(key).filter(|batch| batch.is_in_flight == in_flight)
            else {
                continue;
            };
            let queue = batch.queue;
            if in_flight {
                batch.mark_response_lost(ErrorCode::OperationNotAttempted);
            }
            self.fail_batch(key, ErrorCode::OperationNotAttempted, BatchFailure::Expired, cx);
            self.update_readiness(queue, cx);
        }
    }

    /// Acknowledges all sends in a batch. Every successful send completes through this method.
    pub(super) fn acknowledge(
        &mut self,
        key: BatchKey,
        base: Option<Offset>,
        acked_by: Option<BrokerId>,
        log_append_time: Option<Timestamp>,
        cx: &mut Context<'_>,
    ) {
        let Some(batch) = self.finish(key) else { return };
        let acks = self.setup.config.acks;
        for (index, sent) in (0..).zip(&batch.sends) {
            let offset = base.map(|base| base.plus(index));
            let (partition, send, digest) = (batch.partition, sent.send, sent.digest);
            cx.emit(ClientFact::SendAcknowledged {
                partition,
                send,
                acks,
                offset,
                by: acked_by,
                digest,
            });
            self.record_completion(Completion {
                send,
                partition: Some(partition.partition),
                result: Ok(offset),
                log_append_time,
            });
        }
    }

    /// Fails all sends in a batch. Every send that fails after entering the accumulator completes
    /// through this method.
    pub(super) fn fail_batch(
        &mut self,
        key: BatchKey,
        code: ErrorCode,
        reason: BatchFailure,
        cx: &mut Context<'_>,
    ) {
        let Some(batch) = self.finish(key) else { return };
        let partition = batch.partition;
        if let Some(sequences) = &mut self.sequences {
            sequences.fail(batch.queue, key, &batch, reason, &mut self.accumulator);
        }
        for sent in &batch.sends {
            let (send, digest) = (sent.send, sent.digest);
            if batch.may_be_appended {
                cx.emit(ClientFact::SendUnknown { partition, send, digest, code });
            } else {
                cx.emit(ClientFact::SendFailed { partition, send, digest, code });
            }
            self.record_completion(Completion {
                send,
                partition: Some(partition.partition),
                result: Err(code),
                log_append_time: None,
            });
        }
        self.fail_transaction(code, batch.producer.is_some(), cx);
    }

    fn finish(&mut self, key: BatchKey) -> Option<ProducerBatch> {
        let batch = self.accumulator.finish(key)?;
        self.update_delivery_timer();
        Some(batch)
    }
}

/// Returns whether an error indicates stale metadata (Kafka's `InvalidMetadataException`).
pub(in crate::client) fn is_stale_metadata(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::NetworkException
            | ErrorCode::KafkaStorageError
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
    )
}
