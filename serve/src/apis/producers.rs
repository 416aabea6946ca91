//! The InitProducerId API, which assigns a producer ID and epoch to an idempotent or transactional producer.

use std::sync::Arc;

use tribunal::ids::{ProducerEpoch, ProducerId, ProducerIdentity};
use tribunal::protocol::{InitProducerIdRequest as Query, InitProducerIdResponse as Reply};
use tribunal_wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{millis_of, number_of};

pub(super) fn init_producer_id(request: InitProducerIdRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let query = Query {
        transactional_id: request.transactional_id.map(Arc::new),
        timeout: millis_of(request.transaction_timeout_ms),
        present: identity_of(request.producer_id, request.producer_epoch),
    };
    CallPlan::ask(query, move |reply: Reply, _| {
        let (producer_id, producer_epoch) = reply.result.ok().map_or((-1, -1), numbers_of);
        let error_code = number_of(reply.result.err());
        CallPlan::answer(&InitProducerIdResponse { error_code, producer_id, producer_epoch, ..Default::default() }, at)
    })
}

/// Converts the producer ID and epoch from a request. Returns `None` if either is -1.
pub(super) fn identity_of(id: i64, epoch: i16) -> Option<ProducerIdentity> {
    let (id, epoch) = (u64::try_from(id).ok()?, u16::try_from(epoch).ok()?);
    Some(ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(epoch) })
}

pub(super) fn numbers_of(producer: ProducerIdentity) -> (i64, i16) {
    (i64::try_from(producer.id.0).unwrap_or(i64::MAX), i16::try_from(producer.epoch.0).unwrap_or(i16::MAX))
}
