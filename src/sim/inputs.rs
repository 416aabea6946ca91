//! What a world is given while it runs: turns, clients outside and their requests, additions to its scenario.
//!
//! Invariant: a world of the same scenario and seed that is given the same inputs in the same order has the same events. So each
//! function of [`World`] that changes it and is called from outside keeps its call here, if the world keeps them.

use super::queue::EventQueue;
use std::sync::Arc;

use super::world::World;
use crate::error::StorageError;
use crate::event::canonical::{Field, unknown};
use crate::event::{ConnectionNumber, Fact, FaultIndex};
use crate::ids::{CorrelationId, ProcessId};
use crate::protocol::Request;
use crate::scenario::Scenario;
use crate::security::{Identity, Login};
use crate::time::Instant;

/// A call of a function of [`World`].
#[derive(Clone, Debug, PartialEq)]
pub enum WorldInput {
    /// `new`, with the text of the scenario. It is the first one.
    New { text: String, seed: u64 },
    /// So many calls of `begin_by`, each with the time of the next entry of the queue.
    Entries { count: u32 },
    /// So many calls of `begin_by` with this time.
    Until { end: Instant, count: u32 },
    /// `connect`
    Connect { client: ProcessId, server: ProcessId },
    /// `send_on`
    Send { connection: ConnectionNumber, correlation: CorrelationId, request: Request },
    /// `tell`
    Tell { client: ProcessId, fact: Fact },
    /// `hang_up`
    HangUp { connection: ConnectionNumber },
    /// `grow`, with the text of the scenario.
    Grow { text: String, from: Instant },
    /// `end_fault`
    EndFault { fault: FaultIndex, at: Instant },
    /// `begin_call`, or without an API `end_call`.
    Call { connection: ConnectionNumber, api: Option<u8> },
    /// `log_in`
    LogIn { connection: ConnectionNumber, identity: Arc<Identity>, login: Option<Login> },
}

/// What a world was given since its host last took that; `None`: it is not kept.
#[derive(Clone, Debug, Default)]
pub(super) struct InputLog(Option<Vec<WorldInput>>);

impl InputLog {
    pub(super) fn note(&mut self, input: impl FnOnce() -> WorldInput) {
        if let Some(inputs) = &mut self.0 {
            inputs.push(input());
        }
    }

    /// The world is to advance to `end`. Most of a session's inputs are these, so equal ones are counted.
    pub(super) fn note_advance(&mut self, end: Instant, queue: &EventQueue) {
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

impl World {
    /// The new world of a scenario keeps its inputs.
    pub fn keep_inputs(&mut self, scenario: &Scenario, seed: u64) {
        self.outside.inputs.0 = Some(vec![WorldInput::New { text: scenario.text.clone(), seed }]);
    }

    /// The inputs are not kept any more.
    pub fn forget_inputs(&mut self) {
        self.outside.inputs.0 = None;
    }

    /// The number of inputs since they were taken last.
    #[must_use]
    pub fn input_count(&self) -> usize {
        self.outside.inputs.0.as_ref().map_or(0, Vec::len)
    }

    /// Moves the inputs since the last call to the end of `into`, in order.
    pub fn take_inputs(&mut self, into: &mut Vec<WorldInput>) {
        self.outside.inputs.0.iter_mut().for_each(|inputs| into.append(inputs));
    }
}

macro_rules! inputs {
    ($($tag:literal $name:ident { $($field:ident),* })*) => {
        impl Field for WorldInput {
            fn put(&self, out: &mut Vec<u8>) {
                match self { $(Self::$name { $($field),* } => {
                    out.push($tag);
                    $($field.put(out);)*
                })* }
            }
            fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                match u8::take(input)? {
                    $($tag => Ok(Self::$name { $($field: Field::take(input)?),* }),)*
                    tag => Err(unknown("input", tag)),
                }
            }
        }
    };
}

inputs! {
    0 Entries { count }
    1 Until { end, count }
    2 Connect { client, server }
    3 Send { connection, correlation, request }
    4 Tell { client, fact }
    5 HangUp { connection }
    6 Grow { text, from }
    7 EndFault { fault, at }
    8 New { text, seed }
    9 Call { connection, api }
    10 LogIn { connection, identity, login }
}
