//! A fault of answers as a value, and which requests it means.

use crate::error::ErrorCode;
use crate::time::Duration;

/// What a fault does to the answers that clients get from brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerSpec {
    /// Kafka's number of the API.
    pub api: u8,
    pub harm: AnswerHarm,
    /// Only the requests of these clients; empty: of all.
    pub clients: Vec<String>,
    /// Only requests that name this topic, or this partition of it, such as `orders-0`.
    pub topic: Option<String>,
    /// Only requests of the members of this group.
    pub group: Option<String>,
    /// The first call that is harmed, from 1.
    pub from: u32,
    /// How many calls are harmed; `None`: all.
    pub times: Option<u32>,
}

/// The fault that is injected into a response of a broker: it is dropped, delayed, or replaced by an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnswerHarm {
    /// The request is carried out, and its connection is closed instead of the answer.
    Drop,
    /// The request is carried out, and the answer leaves later.
    Hold(Duration),
    /// The request is not carried out, and its answer has this error.
    Refuse(ErrorCode),
}
