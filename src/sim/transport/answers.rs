//! Response faults, which make a broker reject a client's request, disconnect instead of responding, or respond late.
//!
//! The outcome of a call is decided when the server reads the request, so calls are counted in the order in which they are served.
//! A rejected request never reaches the broker's state machine. A request that is not rejected is processed normally, and the fault
//! is applied when the response leaves the server.
//!
//! Kafka returns UNKNOWN_MEMBER_ID only to a client that is not in the group. A fault that injects this error therefore also
//! removes the member. Otherwise, the client would rejoin with a new member ID, and the rebalance would wait for the old member.
//!
//! Overlapping response faults all take effect. Delays are added together. If two faults would both reject or drop the same call,
//! the second fault applies to the next call instead.
//!
//! A single API call from an external client can map to any number of simulated requests, including zero (see
//! [`World::begin_call`](crate::world::World::begin_call)).
//!
//! Invariant: this module holds state only while a response fault is active or an affected call is still in progress.

use tribunal_model::sorted::SortedMap;

use super::network::{Body, Flight};
use super::{Rejection, Transport};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slots};
use crate::roles::Roles;
use tribunal_model::context::{Outgoing, Payload, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{CloseReason, ConnectionNumber, DropReason, FaultIndex, MessageFacts, NetworkFact};
use tribunal_model::ids::{PartitionIndex, ProcessId, Step};
use tribunal_model::protocol::Request;
use tribunal_model::time::{Duration, Trail};
use tribunal_scenario::{AnswerHarm, AnswerSpec};

/// The active response faults and the calls that they affect.
#[derive(Clone, Debug, Default)]
pub(super) struct AnswerFaults {
    /// The active response faults, in the order in which they were injected.
    rules: Vec<AnswerRule>,
    /// The in-progress calls whose responses will be affected.
    struck: SortedMap<ConnectionNumber, CallHarm>,
    /// The delayed responses, each with the server that will send it.
    late: SortedMap<ConnectionNumber, (ProcessIndex, Outgoing)>,
    /// The calls from external clients that do not map to exactly one simulated request.
    calls: SortedMap<ConnectionNumber, CallInParts>,
}

#[derive(Clone, Debug)]
struct AnswerRule {
    fault: FaultIndex,
    spec: AnswerSpec,
    /// The number of matching calls seen so far.
    calls: u32,
    /// The remaining number of calls to affect, or `None` for no limit.
    left: Option<u32>,
}

/// The faults to apply to one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct CallHarm {
    delays: Vec<(FaultIndex, Duration)>,
    refusal: Option<(FaultIndex, ErrorCode)>,
    drop: Option<FaultIndex>,
}

#[derive(Clone, Debug)]
struct CallInParts {
    /// The Kafka API key that the client called.
    api: u8,
    /// Whether the call's outcome has been decided, which happens when its first request arrives.
    is_decided: bool,
    /// Whether the next simulated response on the connection is treated as the response to the whole API call.
    is_ending: bool,
}

/// The properties of an API call that determine whether a response fault applies.
struct Call<'c> {
    api: u8,
    client: &'c str,
    request: &'c Request,
    roles: &'c Roles,
}

impl Call<'_> {
    /// Returns whether the request refers to the given topic, or to the given partition in the form `orders-0`.
    fn names(&self, text: &str) -> bool {
        let topic = self.roles.partition_named(text, PartitionIndex(0)).map(|first| first.topic);
        let partition = text.rsplit_once('-').and_then(|(topic, number)| {
            let number = number.parse().ok()?;
            self.roles.partition_named(topic, PartitionIndex(number))
        });
        self.request.names_partition(
            |named| Some(named.topic) == topic || Some(named) == partition,
            |named| named.topic == text || named.to_string() == text,
        )
    }
}

impl AnswerRule {
    fn means(&self, call: &Call<'_>) -> bool {
        let AnswerSpec { api, clients, topic, group, .. } = &self.spec;
        *api == call.api
            && (clients.is_empty() || clients.iter().any(|client| client == call.client))
            && topic.as_deref().is_none_or(|topic| call.names(topic))
            && group.as_deref().is_none_or(|group| call.request.group() == Some(group))
    }
}

impl AnswerFaults {
    /// Returns whether a response fault is active or an affected call is still in progress.
    pub(super) fn is_active(&self) -> bool {
        !(self.rules.is_empty() && self.struck.is_empty() && self.late.is_empty() && self.calls.is_empty())
    }

    /// Stops tracking a call that will never finish because the client closed the connection.
    pub(super) fn forget_call(&mut self, connection: ConnectionNumber) {
        self.calls.remove(&connection);
    }

    /// Discards the response fault state of a terminated server and of each connection for which `is_over` returns true. Returns
    /// the server's delayed responses, which will never be sent.
    pub(super) fn end_server(&mut self, server: ProcessIndex, is_over: impl Fn(ConnectionNumber) -> bool) -> Vec<Outgoing> {
        self.struck.retain(|number, _| !is_over(*number));
        self.calls.retain(|number, _| !is_over(*number));
        let unsent = self.late.values().filter(|(from, _)| *from == server).map(|(_, outgoing)| outgoing.clone()).collect();
        self.late.retain(|_, (from, _)| *from != server);
        unsent
    }

    /// Decides which response faults apply to an API call. Every fault that matches the call increments its call counter.
    fn decide(&mut self, call: &Call<'_>) -> CallHarm {
        let mut harm = CallHarm::default();
        for rule in self.rules.iter_mut().filter(|rule| rule.means(call)) {
            rule.calls = rule.calls.saturating_add(1);
            let has_ended = harm.refusal.is_some() || harm.drop.is_some();
            let is_delay = matches!(rule.spec.harm, AnswerHarm::Hold(_));
            if rule.calls < rule.spec.from || rule.left == Some(0) || (has_ended && !is_delay) {
                continue;
            }
            rule.left = rule.left.map(|left| left - 1);
            match rule.spec.harm {
                AnswerHarm::Hold(by) => harm.delays.push((rule.fault, by)),
                AnswerHarm::Refuse(code) => harm.refusal = Some((rule.fault, code)),
                AnswerHarm::Drop => harm.drop = Some(rule.fault),
            }
        }
        harm
    }
}

impl Transport {
    pub fn begin_answer_fault(&mut self, fault: FaultIndex, spec: &AnswerSpec) {
        self.answers.rules.push(AnswerRule { fault, spec: spec.clone(), calls: 0, left: spec.times });
    }

    pub fn end_answer_fault(&mut self, fault: FaultIndex) {
        self.answers.rules.retain(|rule| rule.fault != fault);
    }

    pub fn has_late_answers(&self) -> bool {
        !self.answers.late.is_empty()
    }

    /// Starts tracking a multi-request call from an external client.
    pub fn begin_call(&mut self, connection: ConnectionNumber, api: u8) {
        if self.answers.is_active() {
            self.answers.calls.insert(connection, CallInParts { api, is_decided: false, is_ending: false });
        }
    }

    /// Marks the response to a multi-request call as ready. Returns whether a fault may affect the response.
    pub fn end_call(&mut self, connection: ConnectionNumber) -> bool {
        let is_struck = self.answers.struck.get_mut(&connection).is_some_and(|harm| {
            // Clear the rejection, because the call has already been rejected.
            harm.refusal = None;
            *harm != CallHarm::default()
        });
        if !is_struck {
            self.answers.struck.remove(&connection);
        }
        let Some(part) = self.answers.calls.get_mut(&connection) else { return false };
        part.is_ending = is_struck || !part.is_decided;
        if part.is_ending {
            return true;
        }
        self.answers.calls.remove(&connection);
        false
    }

    pub fn harms_answers(&self) -> bool {
        self.answers.is_active()
    }

    /// Removes a response whose injected delay has expired, and returns it together with the server that must send it.
    pub fn take_late_answer(&mut self, connection: ConnectionNumber) -> Option<(ProcessIndex, Outgoing)> {
        self.answers.late.remove(&connection)
    }

    /// Sends an error response if a fault rejects a request that the server has just read. `delivered` is the step of the request's
    /// `MessageDelivered` event.
    pub(super) fn reject(&mut self, flight: &Flight, delivered: Step, slots: &Slots, env: &mut SimEnv) -> Option<Rejection> {
        let Flight { sent: origin, from, to: server, connection, purpose, .. } = *flight;
        let Body::Request(correlation, ref request) = flight.body else { return None };
        let client = env.id(from);
        // Response faults apply only to client requests that expect a response. To disrupt traffic between brokers, use a link
        // fault.
        if !matches!(client, ProcessId::Client(_)) || !flight.body.wants_answer() {
            return None;
        }
        let faults = &mut self.answers;
        let part = faults.calls.get_mut(&connection);
        let api = part.as_ref().map_or(request.api() as u8, |part| part.api);
        let is_decided = part.is_some_and(|part| std::mem::replace(&mut part.is_decided, true));
        if !is_decided {
            let harm = faults.decide(&Call { api, client: env.setup.name_at(from), request, roles: &env.roles });
            if harm != CallHarm::default() {
                faults.struck.insert(connection, harm);
            }
        }
        let (fault, code) = faults.struck.get(&connection)?.refusal?;
        let fact = NetworkFact::RequestRefused { sent: origin, from: client, code, fault };
        let cause = env.emit(env.id(server), Trail { cause: delivered, origin }, fact);
        if !is_decided {
            env.add_impact(Some(fault), |impact| impact.refused += 1);
        }
        let reply_to = ReplyTo { client, connection, purpose, correlation, origin };
        let response = request.refused(code);
        let message = MessageFacts { purpose, correlation, ..response.facts() };
        let sent = env.emit(env.id(server), Trail { cause, origin }, NetworkFact::MessageSent { to: client, message });
        let payload = Payload::Response { reply_to, response };
        let readable = self.send(server, Outgoing { sent, origin, to: client, payload }, slots, env);
        let removes_members = code == ErrorCode::UnknownMemberId && matches!(env.id(server), ProcessId::Broker(_));
        Some(Rejection { cause, readable, removed: if removes_members { request.members() } else { Vec::new() } })
    }

    /// Applies response faults to an outgoing message. Returns the message unless a fault drops or delays it.
    pub(super) fn harm_answer(&mut self, server: ProcessIndex, outgoing: Outgoing, env: &mut SimEnv) -> Option<Outgoing> {
        let Payload::Response { reply_to: ReplyTo { connection, .. }, .. } = outgoing.payload else { return Some(outgoing) };
        let faults = &mut self.answers;
        if faults.calls.get(&connection).is_some_and(|part| !part.is_ending) {
            return Some(outgoing);
        }
        faults.calls.remove(&connection);
        let harm = faults.struck.remove(&connection).unwrap_or_default();
        // The client may have closed the connection after sending the request.
        if harm == CallHarm::default() || !self.is_open(connection) {
            return Some(outgoing);
        }
        let trail = Trail { cause: outgoing.sent, origin: outgoing.origin };
        let mut wait = Duration::ZERO;
        for (fault, by) in &harm.delays {
            wait = wait.plus(*by);
            let fact = NetworkFact::MessageDelayed { sent: outgoing.sent, by_us: by.0, fault: Some(*fault) };
            env.emit(env.id(server), trail, fact);
            env.add_impact(Some(*fault), |impact| impact.delayed += 1);
        }
        if wait > Duration::ZERO {
            // If the response is both delayed and dropped, drop it after the delay.
            if harm.drop.is_some() {
                self.answers.struck.insert(connection, CallHarm { drop: harm.drop, ..CallHarm::default() });
            }
            self.answers.late.insert(connection, (server, outgoing));
            env.schedule_fault(env.now.plus(wait), FaultTask::Answer(connection));
            return None;
        }
        let Some(fault) = harm.drop else { return Some(outgoing) };
        let Outgoing { sent, to, .. } = outgoing;
        let fact = NetworkFact::MessageDropped { sent, to, why: DropReason::Disconnected, fault: Some(fault) };
        let dropped = env.emit(env.id(server), trail, fact);
        env.add_impact(Some(fault), |impact| impact.dropped += 1);
        self.close_by_server(connection, dropped, CloseReason::Reset, env);
        None
    }
}
