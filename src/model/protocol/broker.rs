//! BrokerRegistration (API 62) and BrokerHeartbeat (API 63) (KIP-631).

use super::describe::describes;
use super::rejection::error_responses;
use crate::event::canonical::record_fields;
use std::sync::Arc;

use crate::error::ErrorCode;
use crate::ids::{BrokerEpoch, BrokerId, Incarnation, Offset, TopicPartition};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistrationRequest {
    pub broker: BrokerId,
    /// Identifies the broker process. The incarnation changes each time the broker starts.
    pub incarnation: Incarnation,
    /// The broker epoch at the last clean shutdown, or `None` if the last shutdown was unclean
    /// (KIP-966).
    pub previous_broker_epoch: Option<BrokerEpoch>,
    /// The value of `broker.rack`.
    pub rack: Option<Arc<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerRegistrationResponse {
    /// The new broker epoch, or DUPLICATE_BROKER_REGISTRATION if another incarnation still has an
    /// active session.
    pub result: Result<BrokerEpoch, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerHeartbeatRequest {
    pub broker: BrokerId,
    /// The broker epoch of the sender's registration.
    pub epoch: BrokerEpoch,
    /// The exclusive end offset of the metadata that the broker has applied.
    pub current_metadata_offset: Offset,
    /// Whether the broker wants to be fenced or to remain fenced.
    pub want_fence: bool,
    /// Whether the broker is requesting a controlled shutdown.
    pub want_shut_down: bool,
    /// The replicas in failed log directories. An offline replica cannot be the leader or a member
    /// of the ISR.
    ///
    /// Kafka differs: a Kafka broker reports its failed directories, and the controller tracks the
    /// directory of each replica (KIP-858).
    pub offline_replicas: Vec<TopicPartition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerHeartbeatResponse {
    /// The error, if any: STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED or NOT_CONTROLLER.
    pub error: Option<ErrorCode>,
    /// Whether the broker has applied the metadata log up to its own registration record.
    pub is_caught_up: bool,
    pub is_fenced: bool,
    /// Whether the broker may now complete its shutdown.
    pub should_shut_down: bool,
}

describes! {
    BrokerRegistrationRequest: |_| {},
    BrokerRegistrationResponse: |response| { error: response.result.err() },
    BrokerHeartbeatRequest: |request| { offset: Some(request.current_metadata_offset) },
    BrokerHeartbeatResponse: |response| { error: response.error },
}

error_responses! {
    BrokerRegistrationRequest: |_, code| BrokerRegistrationResponse { result: Err(code) },
    // As in Kafka's schema, `is_fenced` defaults to true.
    BrokerHeartbeatRequest: |_, code| BrokerHeartbeatResponse {
        error: Some(code),
        is_caught_up: false,
        is_fenced: true,
        should_shut_down: false,
    },
}

record_fields!(BrokerRegistrationRequest { broker, incarnation, previous_broker_epoch, rack });
record_fields!(BrokerHeartbeatRequest {
    broker,
    epoch,
    current_metadata_offset,
    want_fence,
    want_shut_down,
    offline_replicas
});
