//! The results of the commands of a live session.

use crate::error::ErrorCode;
use crate::ids::ProcessId;
use crate::protocol::Response;

/// The result of an admin command.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct AdminResult {
    /// The error, if any. A command that received no response reports REQUEST_TIMED_OUT.
    pub code: Option<ErrorCode>,
    /// All responses that the admin client received during the command, in order.
    pub responses: Vec<Response>,
}

/// The result of [`Live::fault`](super::Live::fault).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InjectionResult {
    /// The fault's number, for use with [`Live::end_fault`](super::Live::end_fault).
    pub number: usize,
    /// Whether the fault had no effect because its target matched no process.
    pub was_missed: bool,
    /// The matching processes for each of the fault's targets, in order. For a link fault, both
    /// ends of the link are listed.
    pub matched: Vec<Vec<ProcessId>>,
}
