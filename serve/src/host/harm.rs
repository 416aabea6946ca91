//! Applies the response faults of the deprecated [`answers`](crate::answers) module.

#![allow(deprecated, reason = "this module implements the deprecated interface")]

use std::collections::BTreeMap;

use tribunal::sim::world::World;
use tribunal::time::Instant;

use super::Host;
use crate::answers::{AnswerFault, Harm};
use crate::call::{CallPlan, ClientCall};
use crate::connection::{Address, End, Pending};

/// The response faults and the requests that they affect. Connections are identified by their tokens.
#[derive(Default)]
pub(super) struct Harms {
    faults: Vec<AnswerFault>,
    /// The effect on each connection's current request.
    current: BTreeMap<usize, Harm>,
    /// The time at which each delayed response is due.
    delayed: BTreeMap<usize, Instant>,
}

impl Harms {
    /// Decides the effect on a new request. Every matching fault counts the request, and the first fault that fires applies.
    pub(super) fn decide(&mut self, token: usize, key: i16, call: &ClientCall<'_>, plan: &CallPlan) {
        let harm = self.faults.iter().filter_map(|fault| fault.count(key, call, plan)).reduce(|first, _| first);
        self.current.remove(&token);
        self.current.extend(harm.map(|harm| (token, harm)));
    }

    /// Returns whether the client will never receive the response to its current request.
    pub(super) fn drops(&self, token: usize) -> bool {
        self.current.get(&token) == Some(&Harm::Drop)
    }
}

impl Host {
    /// Replaces the response faults that apply to future requests.
    #[deprecated(note = "inject a `response` fault with `Served::inject` or `Live::fault`")]
    #[doc(hidden)]
    pub fn harm_answers(&mut self, faults: Vec<AnswerFault>) {
        self.harms.faults = faults;
    }

    /// Like [`Self::follow`], but first applies the fault that affects the connection's current request.
    pub(super) fn follow_harmed(&mut self, token: usize, plan: CallPlan, address: Address, world: &mut World) -> Result<(), End> {
        let (responses, finish, delay): (_, crate::call::Finish, _) = match (self.harms.current.get(&token).copied(), plan) {
            (Some(Harm::Drop), CallPlan::Answer(_)) => return Err(End::Gone),
            (Some(Harm::Hold(delay)), answer @ CallPlan::Answer(_)) => (Vec::new(), Box::new(|_, _| answer), Some(delay)),
            (Some(Harm::Refuse(code)), CallPlan::Ask(requests, finish)) => {
                (requests.iter().map(|request| request.refused(code)).collect(), finish, None)
            }
            (_, plan) => return self.follow(token, plan, address, world),
        };
        self.harms.current.remove(&token);
        // A pending request also keeps the connection from reading its next request, which preserves the order of the responses.
        let connection = self.connections.get_mut(&token).ok_or(End::Gone)?;
        connection.pending = Some(Pending { address, missing: 0, responses, finish, sends: None });
        let Some(delay) = delay else { return self.finish(token, world) };
        self.harms.delayed.insert(token, self.now().plus(delay));
        Ok(())
    }

    /// Sends the delayed responses that are due, and forgets the faults of closed connections.
    pub(super) fn send_delayed(&mut self, world: &mut World) {
        self.harms.current.retain(|token, _| self.connections.contains_key(token));
        let due: Vec<usize> = self.harms.delayed.iter().filter(|(_, at)| **at <= self.now()).map(|(token, _)| *token).collect();
        for token in due {
            self.harms.delayed.remove(&token);
            let done = self.finish(token, world).and_then(|()| self.proceed(token, world));
            self.end_if_failed(token, done, world);
        }
    }
}
