//! The data types that describe a response fault and the requests that it matches.

use tribunal_model::error::ErrorCode;
use tribunal_model::time::Duration;

/// A fault that affects the responses that brokers send to clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResponseFault {
    /// The Kafka API key.
    pub api: u8,
    pub harm: ResponseFaultEffect,
    /// The clients that the fault applies to, or an empty list for all clients.
    pub clients: Vec<String>,
    /// If set, only requests for this topic or partition (such as `orders-0`) match.
    pub topic: Option<String>,
    /// If set, only requests from members of this consumer group match.
    pub group: Option<String>,
    /// The one-based index of the first matching request to affect.
    pub from: u32,
    /// The number of requests to affect, or `None` to affect all matching requests.
    pub times: Option<u32>,
}

/// The effect of a response fault. The response is dropped, delayed or replaced with an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseFaultEffect {
    /// The broker processes the request, and then the connection is closed without a response.
    Drop,
    /// The broker processes the request, and the response is delayed by this duration.
    Hold(Duration),
    /// The broker does not process the request, and responds with this error.
    Refuse(ErrorCode),
}
