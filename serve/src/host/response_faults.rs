//! Applies the response faults of the deprecated [`answers`](crate::answers) module.

#![allow(deprecated, reason = "this module implements the deprecated interface")]

use tribunal_core::sim::world::World;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Instant;

use super::Host;
use crate::answers::{AnswerFault, Harm};
use crate::call::{CallPlan, ClientCall};
use crate::connection::{DisconnectReason, InFlightRequest, ResponseHeaderInfo};

/// The response faults and the requests that they affect. Connections are identified by their
/// tokens.
#[derive(Default)]
pub(super) struct ResponseFaults {
    faults: Vec<AnswerFault>,
    /// The effect on each connection's current request.
    current: SortedMap<usize, Harm>,
    /// The time at which each delayed response is due.
    delayed: SortedMap<usize, Instant>,
}

impl ResponseFaults {
    /// Decides the effect on a new request. Every matching fault counts the request, and the first
    /// fault that fires applies.
    pub(super) fn decide(
        &mut self,
        token: usize,
        key: i16,
        call: &ClientCall<'_>,
        plan: &CallPlan,
    ) {
        let effect = self
            .faults
            .iter()
            .filter_map(|fault| fault.count(key, call, plan))
            .reduce(|first, _| first);
        self.current.remove(&token);
        self.current.extend(effect.map(|effect| (token, effect)));
    }

    /// Returns whether the client will never receive the response to its current request.
    pub(super) fn drops_response(&self, token: usize) -> bool {
        self.current.get(&token) == Some(&Harm::Drop)
    }
}

impl Host {
    /// Replaces the response faults that apply to future requests.
    #[deprecated(note = "inject a `response` fault with `Served::inject` or `Live::fault`")]
    #[doc(hidden)]
    pub fn harm_answers(&mut self, faults: Vec<AnswerFault>) {
        self.response_faults.faults = faults;
    }

    /// Like [`Self::execute_plan`], but first applies the fault that affects the connection's
    /// current request.
    pub(super) fn execute_plan_with_faults(
        &mut self,
        token: usize,
        plan: CallPlan,
        header_info: ResponseHeaderInfo,
        world: &mut World,
    ) -> Result<(), DisconnectReason> {
        let (responses, continuation, delay): (_, crate::call::Continuation, _) =
            match (self.response_faults.current.get(&token).copied(), plan) {
                (Some(Harm::Drop), CallPlan::Respond(_)) => {
                    return Err(DisconnectReason::Disconnected);
                }
                (Some(Harm::Hold(delay)), response @ CallPlan::Respond(_)) => {
                    (Vec::new(), Box::new(|_, _| response), Some(delay))
                }
                (Some(Harm::Refuse(code)), CallPlan::Forward(requests, continuation)) => (
                    requests.iter().map(|request| request.refused(code)).collect(),
                    continuation,
                    None,
                ),
                (_, plan) => return self.execute_plan(token, plan, header_info, world),
            };
        self.response_faults.current.remove(&token);
        // A pending request also keeps the connection from reading its next request, which
        // preserves the order of the responses.
        let connection = self.connections.get_mut(&token).ok_or(DisconnectReason::Disconnected)?;
        connection.pending =
            Some(InFlightRequest { header_info, missing: 0, responses, continuation, sends: None });
        let Some(delay) = delay else { return self.complete_request(token, world) };
        self.response_faults.delayed.insert(token, self.now().plus(delay));
        Ok(())
    }

    /// Sends the delayed responses that are due, and forgets the faults of closed connections.
    pub(super) fn send_delayed(&mut self, world: &mut World) {
        self.response_faults.current.retain(|token, _| self.connections.contains_key(token));
        let due: Vec<usize> = self
            .response_faults
            .delayed
            .iter()
            .filter(|(_, at)| **at <= self.now())
            .map(|(token, _)| *token)
            .collect();
        for token in due {
            self.response_faults.delayed.remove(&token);
            let result = self
                .complete_request(token, world)
                .and_then(|()| self.process_requests(token, world));
            self.close_on_error(token, result, world);
        }
    }
}
