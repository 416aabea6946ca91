//! InitProducerId (API 22), which assigns a producer id and epoch to an idempotent producer.

use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::TransactionalId;
use crate::event::canonical::record_fields;
use crate::ids::ProducerIdentity;
use crate::time::Duration;

/// A request for a producer id or a new producer epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InitProducerIdRequest {
    /// The transactional id, if any. A request with a transactional id must go to the transaction
    /// coordinator. Any broker can handle a request that has no transactional id.
    pub transactional_id: Option<TransactionalId>,
    /// The value of `transaction.timeout.ms`.
    pub timeout: Duration,
    /// The current id and epoch of a producer that is recovering from an error (KIP-360). `None`
    /// means that the sender is a new instance, which fences the previous instance.
    pub present: Option<ProducerIdentity>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitProducerIdResponse {
    pub result: Result<ProducerIdentity, ErrorCode>,
}

describes! {
    InitProducerIdRequest: |_| {},
    InitProducerIdResponse: |response| { error: response.result.err() },
}

error_responses! {
    InitProducerIdRequest: |_, code| InitProducerIdResponse { result: Err(code) },
}

record_fields!(InitProducerIdRequest { transactional_id, timeout, present });
