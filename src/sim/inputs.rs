//! Captures the external inputs to a running simulation so that the run can be replayed.
//!
//! The inputs include calls that advance the time, connections and requests from external clients,
//! and additions to the scenario.
//!
//! Invariant: the same scenario, seed and sequence of inputs always produce the same events. While
//! recording is enabled, `World` therefore logs every external call that changes the simulation.

use std::sync::Arc;

use super::external_clients::ExternalChange;
use super::queue::EventQueue;
use tribunal_model::event::canonical::tagged_union;
use tribunal_model::event::{ConnectionNumber, Fact, FaultIndex};
use tribunal_model::ids::{CorrelationId, ProcessId};
use tribunal_model::protocol::Request;
use tribunal_model::security::{Authentication, Identity};
use tribunal_model::time::Instant;

/// A recorded call to a [`World`](super::world::World) method.
#[derive(Clone, Debug, PartialEq)]
pub enum WorldInput {
    /// A call to `new` with the scenario's text. This input is always recorded first.
    New { text: String, seed: u64 },
    /// A series of `count` calls to `begin_by`. Each call advanced the simulation to the time of
    /// the next entry in the event queue.
    Entries { count: u32 },
    /// A series of `count` calls to `begin_by`. Each call asked to advance the simulation to the
    /// time `end`.
    Until { end: Instant, count: u32 },
    /// A call to `connect`.
    Connect { client: ProcessId, server: ProcessId },
    /// A call to `send_on`.
    Send { connection: ConnectionNumber, correlation: CorrelationId, request: Request },
    /// A call to `tell`.
    Tell { client: ProcessId, fact: Fact },
    /// A call to `hang_up`.
    HangUp { connection: ConnectionNumber },
    /// A call to `grow` with the scenario's text.
    Grow { text: String, from: Instant },
    /// A call to `end_fault`.
    EndFault { fault: FaultIndex, at: Instant },
    /// A call to `begin_call`, or to `end_call` if `api` is `None`.
    Call { connection: ConnectionNumber, api: Option<u8> },
    /// A call to `authenticate`.
    LogIn { connection: ConnectionNumber, identity: Arc<Identity>, login: Option<Authentication> },
    /// A call to `set_client_id`.
    ClientId { connection: ConnectionNumber, id: String },
    /// An input without effect, which stored sessions can contain.
    KafkaGroupErrors,
    /// A call to `change_external`.
    External { client: ProcessId, change: ExternalChange },
}

/// The inputs recorded since the host last collected them, or `None` if recording is disabled.
#[derive(Clone, Debug, Default)]
pub(super) struct InputLog(Option<Vec<WorldInput>>);

impl InputLog {
    pub(super) fn starting_with(input: WorldInput) -> Self {
        Self(Some(vec![input]))
    }

    pub(super) fn count(&self) -> usize {
        self.0.as_ref().map_or(0, Vec::len)
    }

    pub(super) fn take(&mut self, out: &mut Vec<WorldInput>) {
        self.0.iter_mut().for_each(|inputs| out.append(inputs));
    }

    pub(super) fn record(&mut self, input: impl FnOnce() -> WorldInput) {
        if let Some(inputs) = &mut self.0 {
            inputs.push(input());
        }
    }

    /// Logs a request to advance the simulation to `end`. Most inputs only advance the time, so
    /// consecutive identical requests are stored as one entry with a repeat count.
    pub(super) fn record_advance(&mut self, end: Instant, queue: &EventQueue) {
        let Some(inputs) = &mut self.0 else { return };
        let is_next = queue.next_time() == Some(end);
        match inputs.last_mut() {
            Some(WorldInput::Entries { count }) if is_next => *count += 1,
            Some(WorldInput::Until { end: last, count }) if !is_next && *last == end => *count += 1,
            _ if is_next => inputs.push(WorldInput::Entries { count: 1 }),
            _ => inputs.push(WorldInput::Until { end, count: 1 }),
        }
    }
}

tagged_union!(WorldInput, "input", {
    0 Entries { count },
    1 Until { end, count },
    2 Connect { client, server },
    3 Send { connection, correlation, request },
    4 Tell { client, fact },
    5 HangUp { connection },
    6 Grow { text, from },
    7 EndFault { fault, at },
    8 New { text, seed },
    9 Call { connection, api },
    10 LogIn { connection, identity, login },
    11 ClientId { connection, id },
    12 KafkaGroupErrors,
    13 External { client, change },
});

tagged_union!(ExternalChange, "change of an external client", {
    0 Supervise,
    1 Exempt,
    2 Start,
    3 RequestShutdown,
    4 Exit { error },
});
