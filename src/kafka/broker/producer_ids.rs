//! Assigns producer IDs to idempotent producers.
//!
//! The broker requests a block of IDs from the controller and hands out one ID for each
//! InitProducerId request.
//!
//! Source: KIP-730; Kafka's `RPCProducerIdManager`, `TransactionCoordinator.handleInitProducerId`.
//!
//! Kafka differs: Kafka requests the next block when 10% of the IDs remain, whereas this broker
//! waits until it has assigned the last ID.

use super::Broker;
use crate::coordinator::producer_ids::ProducerIds;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{CorrelationId, ProducerEpoch, ProducerIdentity};
use tribunal_model::protocol::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, InitProducerIdResponse,
};
use tribunal_model::time::{Duration, Instant};

/// The time after a failed request during which the broker requests no producer IDs.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The producer IDs that this broker can assign, and any pending request for more IDs.
#[derive(Clone, Debug, Default)]
pub struct ProducerIdSource {
    pub(super) free: ProducerIds,
    /// The correlation ID and timeout of the request for the next block.
    in_flight: Option<(CorrelationId, Instant)>,
    /// The earliest time for the next request.
    retry_at: Instant,
    /// The ID after the most recent block.
    block_end: u64,
}

impl Broker {
    /// Responds with a new producer ID. If no ID is available, the producer must retry, as it would
    /// while a coordinator is loading.
    pub(super) fn handle_init_producer_id(&mut self, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let id = self.producer_ids.free.take();
        self.refill_producer_ids(cx);
        let result = id.map(|id| ProducerIdentity {
            id,
            epoch: ProducerEpoch(self.core.setup.config.first_producer_epoch),
        });
        cx.reply(reply_to, InitProducerIdResponse { result }.into());
    }

    /// Requests the next block of producer IDs if the current block is exhausted.
    pub(super) fn refill_producer_ids(&mut self, cx: &mut Context<'_>) {
        if self.producer_ids.free.is_exhausted() {
            self.request_producer_ids(cx);
        }
    }

    fn request_producer_ids(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        if now < self.producer_ids.retry_at
            || self.producer_ids.in_flight.is_some_and(|(_, deadline)| now < deadline)
        {
            return;
        }
        // If the controller is unknown or the broker is not registered, the next InitProducerId
        // request triggers another attempt.
        let (Some(controller), Some(broker_epoch)) =
            (self.core.metadata.leader(), self.lifecycle.epoch())
        else {
            return;
        };
        let correlation = self.forwarding.next_correlation();
        let request = AllocateProducerIdsRequest { broker: self.core.setup.me, broker_epoch };
        cx.request(controller, Purpose::ToController, correlation, request.into());
        self.producer_ids.in_flight =
            Some((correlation, now.plus(self.core.setup.config.controller_socket_timeout)));
    }

    pub(super) fn handle_producer_ids_response(
        &mut self,
        correlation: CorrelationId,
        response: AllocateProducerIdsResponse,
        cx: &Context<'_>,
    ) {
        // Ignore the response to an older request, because `free` may already hold a newer block.
        if self.producer_ids.in_flight.take_if(|(sent, _)| *sent == correlation).is_none() {
            return;
        }
        match response.result {
            // A block that overlaps an earlier block would give two producers the same ID
            // (`RPCProducerIdManager.sanityCheckResponse`).
            Ok((first, count)) if first.0 >= self.producer_ids.block_end => {
                assert!(
                    self.producer_ids.free.is_exhausted(),
                    "a broker must use up a block of producer IDs before the next one"
                );
                self.producer_ids.free.refill(first, count);
                self.producer_ids.block_end = first.0 + u64::from(count);
            }
            _ => self.producer_ids.retry_at = cx.mono().plus(RETRY_BACKOFF),
        }
    }

    /// Discards the in-flight request after the connection to the controller is lost.
    pub(super) fn clear_producer_ids_request(&mut self) {
        self.producer_ids.in_flight = None;
    }
}
