//! Allocates blocks of producer IDs to brokers.
//!
//! A broker requests a block from the controller and then assigns the IDs in that block to
//! producers. The controller records each allocation in the metadata log, so no producer ID is ever
//! used twice in a cluster. See KIP-730 and Kafka's `ProducerIdControlManager`.

use super::activation::DeferredReply;
use super::context::DecisionContext;
use super::records::{MetadataRecord, ProducerIdsRecord};
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::ProducerId;
use tribunal_model::protocol::{AllocateProducerIdsRequest, AllocateProducerIdsResponse};

impl Handler<AllocateProducerIdsRequest> for Controller {
    fn handle(
        &mut self,
        request: AllocateProducerIdsRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let (records, result) = match decide_block(&self.decision_context(), request) {
            Ok((record, first)) => (vec![record], Ok((first, ProducerIdsRecord::BLOCK))),
            Err(code) => (Vec::new(), Err(code)),
        };
        let response = AllocateProducerIdsResponse { result };
        self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
    }
}

/// Allocates the next block of producer IDs. Returns STALE_BROKER_EPOCH if the sender's broker
/// epoch is not current.
fn decide_block(
    context: &DecisionContext<'_>,
    request: AllocateProducerIdsRequest,
) -> Result<(MetadataRecord, ProducerId), ErrorCode> {
    let AllocateProducerIdsRequest { broker, broker_epoch: epoch } = request;
    if context.image.broker_epoch(broker) != Some(epoch) {
        return Err(ErrorCode::StaleBrokerEpoch);
    }
    let first = context.image.next_producer_id();
    // Blocks are never reclaimed, so any IDs that a broker has not used when it stops are skipped.
    let next = ProducerId(first.0 + u64::from(ProducerIdsRecord::BLOCK));
    Ok((MetadataRecord::ProducerIds(ProducerIdsRecord { broker, epoch, next }), first))
}
