//! The InitProducerId API, which assigns a producer ID and epoch to an idempotent or transactional
//! producer.

use std::sync::Arc;

use tribunal_core::ids::{ProducerEpoch, ProducerId, ProducerIdentity};
use tribunal_core::protocol::{InitProducerIdRequest as Query, InitProducerIdResponse as Reply};
use tribunal_wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{duration_from_wire, error_to_wire};

pub(super) fn init_producer_id(request: InitProducerIdRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let sim_request = Query {
        transactional_id: request.transactional_id.map(Arc::new),
        timeout: duration_from_wire(request.transaction_timeout_ms),
        present: producer_from_wire(request.producer_id, request.producer_epoch),
    };
    CallPlan::forward(sim_request, move |sim_response: Reply, _| {
        let (producer_id, producer_epoch) =
            sim_response.result.ok().map_or((-1, -1), producer_to_wire);
        let error_code = error_to_wire(sim_response.result.err());
        CallPlan::respond(
            &InitProducerIdResponse {
                error_code,
                producer_id,
                producer_epoch,
                ..Default::default()
            },
            version,
        )
    })
}

/// Converts the producer ID and epoch from a request. Returns `None` if either is -1.
pub(super) fn producer_from_wire(id: i64, epoch: i16) -> Option<ProducerIdentity> {
    let (id, epoch) = (u64::try_from(id).ok()?, u16::try_from(epoch).ok()?);
    Some(ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(epoch) })
}

pub(super) fn producer_to_wire(producer: ProducerIdentity) -> (i64, i16) {
    (
        i64::try_from(producer.id.0).unwrap_or(i64::MAX),
        i16::try_from(producer.epoch.0).unwrap_or(i16::MAX),
    )
}
