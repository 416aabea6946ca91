//! Response faults, which make a broker reject a client's request, disconnect instead of
//! responding, or respond late.
//!
//! The outcome of a call is decided when the server reads the request, so calls are counted in the
//! order in which they are served. A rejected request never reaches the broker's state machine. A
//! request that is not rejected is processed normally, and the fault is applied when the response
//! leaves the server.
//!
//! Kafka returns UNKNOWN_MEMBER_ID only to a client that is not in the group. A fault that injects
//! this error therefore also removes the member. Otherwise, the client would rejoin with a new
//! member ID, and the rebalance would wait for the old member.
//!
//! Overlapping response faults all take effect. Delays are added together. If two faults would both
//! reject or drop the same call, the second fault applies to the next call instead.
//!
//! A single API call from an external client can map to any number of simulated requests, including
//! zero (see [`World::begin_call`](crate::world::World::begin_call)).
//!
//! Invariant: this module holds state only while a response fault is active or an affected call is
//! still in progress.

use tribunal_model::sorted::SortedMap;

use super::network::{Body, InFlightMessage};
use super::{Rejection, Transport};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slots};
use crate::roles::Roles;
use tribunal_model::context::{Outgoing, Payload, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    CloseReason, ConnectionNumber, DropReason, FaultIndex, MessageFacts, NetworkFact,
};
use tribunal_model::ids::{PartitionIndex, ProcessId, Step};
use tribunal_model::protocol::Request;
use tribunal_model::time::{CausalContext, Duration};
use tribunal_scenario::{ResponseFault, ResponseFaultEffect};

/// The active response faults and the calls that they affect.
#[derive(Clone, Debug, Default)]
pub(super) struct ResponseFaults {
    /// The active response faults, in the order in which they were injected.
    rules: Vec<ResponseRule>,
    /// The in-progress calls whose responses will be affected.
    affected: SortedMap<ConnectionNumber, CallFaults>,
    /// The delayed responses, each with the server that will send it and the first fault.
    delayed: SortedMap<ConnectionNumber, (ProcessIndex, Outgoing, FaultIndex)>,
    /// The calls from external clients that do not map to exactly one simulated request.
    calls: SortedMap<ConnectionNumber, MultiRequestCall>,
}

#[derive(Clone, Debug)]
struct ResponseRule {
    fault: FaultIndex,
    spec: ResponseFault,
    /// The number of matching calls seen so far.
    calls: u32,
    /// The remaining number of calls to affect, or `None` for no limit.
    left: Option<u32>,
}

/// The faults to apply to one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct CallFaults {
    delays: Vec<(FaultIndex, Duration)>,
    rejection: Option<(FaultIndex, ErrorCode)>,
    drop: Option<FaultIndex>,
}

#[derive(Clone, Debug)]
struct MultiRequestCall {
    /// The Kafka API key that the client called.
    api: u8,
    /// Whether the call's outcome has been decided, which happens when its first request arrives.
    is_decided: bool,
    /// Whether the next simulated response on the connection is treated as the response to the
    /// whole API call.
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
    /// Returns whether the request refers to the given topic, or to the given partition in the form
    /// `orders-0`.
    fn refers_to(&self, text: &str) -> bool {
        let topic = self.roles.partition_named(text, PartitionIndex(0)).map(|first| first.topic);
        let partition = text.rsplit_once('-').and_then(|(topic, number)| {
            let number = number.parse().ok()?;
            self.roles.partition_named(topic, PartitionIndex(number))
        });
        self.request.refers_to_partition(
            |candidate| Some(candidate.topic) == topic || Some(candidate) == partition,
            |candidate| candidate.topic == text || candidate.to_string() == text,
        )
    }
}

impl ResponseRule {
    fn matches(&self, call: &Call<'_>) -> bool {
        let ResponseFault { api, clients, topic, group, .. } = &self.spec;
        *api == call.api
            && (clients.is_empty() || clients.iter().any(|client| client == call.client))
            && topic.as_deref().is_none_or(|topic| call.refers_to(topic))
            && group.as_deref().is_none_or(|group| call.request.group() == Some(group))
    }
}

impl ResponseFaults {
    /// Returns whether a response fault is active or an affected call is still in progress.
    pub(super) fn is_active(&self) -> bool {
        !(self.rules.is_empty()
            && self.affected.is_empty()
            && self.delayed.is_empty()
            && self.calls.is_empty())
    }

    /// Stops tracking a call that will never finish because the client closed the connection.
    pub(super) fn forget_call(&mut self, connection: ConnectionNumber) {
        self.calls.remove(&connection);
    }

    /// Discards the response fault state of a terminated server and of each connection for which
    /// `is_closed` returns true. Returns the server's delayed responses, which will never be sent.
    pub(super) fn end_server(
        &mut self,
        server: ProcessIndex,
        is_closed: impl Fn(ConnectionNumber) -> bool,
    ) -> Vec<Outgoing> {
        self.affected.retain(|number, _| !is_closed(*number));
        self.calls.retain(|number, _| !is_closed(*number));
        let unsent = self
            .delayed
            .values()
            .filter(|(from, ..)| *from == server)
            .map(|(_, outgoing, _)| outgoing.clone())
            .collect();
        self.delayed.retain(|_, (from, ..)| *from != server);
        unsent
    }

    /// Decides which response faults apply to an API call. Every fault that matches the call
    /// increments its call counter.
    fn decide(&mut self, call: &Call<'_>) -> CallFaults {
        let mut call_faults = CallFaults::default();
        for rule in self.rules.iter_mut().filter(|rule| rule.matches(call)) {
            rule.calls = rule.calls.saturating_add(1);
            let has_ended = call_faults.rejection.is_some() || call_faults.drop.is_some();
            let is_delay = matches!(rule.spec.harm, ResponseFaultEffect::Hold(_));
            if rule.calls < rule.spec.from || rule.left == Some(0) || (has_ended && !is_delay) {
                continue;
            }
            rule.left = rule.left.map(|left| left - 1);
            match rule.spec.harm {
                ResponseFaultEffect::Hold(extra_delay) => {
                    call_faults.delays.push((rule.fault, extra_delay));
                }
                ResponseFaultEffect::Refuse(code) => {
                    call_faults.rejection = Some((rule.fault, code));
                }
                ResponseFaultEffect::Drop => call_faults.drop = Some(rule.fault),
            }
        }
        call_faults
    }
}

impl Transport {
    pub fn begin_response_fault(&mut self, fault: FaultIndex, spec: &ResponseFault) {
        self.response_faults.rules.push(ResponseRule {
            fault,
            spec: spec.clone(),
            calls: 0,
            left: spec.times,
        });
    }

    pub fn end_response_fault(&mut self, fault: FaultIndex) {
        self.response_faults.rules.retain(|rule| rule.fault != fault);
    }

    pub fn has_delayed_responses(&self) -> bool {
        !self.response_faults.delayed.is_empty()
    }

    /// Starts tracking a multi-request call from an external client.
    pub fn begin_call(&mut self, connection: ConnectionNumber, api: u8) {
        if self.response_faults.is_active() {
            self.response_faults
                .calls
                .insert(connection, MultiRequestCall { api, is_decided: false, is_ending: false });
        }
    }

    /// Marks the response to a multi-request call as ready. Returns whether a fault may affect the
    /// response.
    pub fn end_call(&mut self, connection: ConnectionNumber) -> bool {
        let is_affected =
            self.response_faults.affected.get_mut(&connection).is_some_and(|call_faults| {
                // Clear the rejection, because the call has already been rejected.
                call_faults.rejection = None;
                *call_faults != CallFaults::default()
            });
        if !is_affected {
            self.response_faults.affected.remove(&connection);
        }
        let Some(multi_call) = self.response_faults.calls.get_mut(&connection) else {
            return false;
        };
        multi_call.is_ending = is_affected || !multi_call.is_decided;
        if multi_call.is_ending {
            return true;
        }
        self.response_faults.calls.remove(&connection);
        false
    }

    pub fn has_response_faults(&self) -> bool {
        self.response_faults.is_active()
    }

    /// Removes a response whose injected delay has expired, and returns it together with the server
    /// that must send it.
    pub fn take_delayed_response(
        &mut self,
        connection: ConnectionNumber,
    ) -> Option<(ProcessIndex, Outgoing)> {
        self.response_faults.delayed.remove(&connection).map(|(server, it, _)| (server, it))
    }

    /// Returns the fault that is delaying the response on a connection.
    pub(super) fn response_delay(&self, connection: ConnectionNumber) -> Option<FaultIndex> {
        self.response_faults.delayed.get(&connection).map(|(.., fault)| *fault)
    }

    /// Sends an error response if a fault rejects a request that the server has just read.
    /// `delivered` is the step of the request's `MessageDelivered` event.
    pub(super) fn reject(
        &mut self,
        in_flight: &InFlightMessage,
        delivered: Step,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<Rejection> {
        let InFlightMessage { sent: origin, from, to: server, connection, purpose, .. } =
            *in_flight;
        let Body::Request(correlation, ref request) = in_flight.body else { return None };
        let client = env.id(from);
        // Response faults apply only to client requests that expect a response. To disrupt traffic
        // between brokers, use a link fault.
        if !matches!(client, ProcessId::Client(_))
            || !in_flight.body.expects_response()
            || slots[from].is_exempt
        {
            return None;
        }
        let faults = &mut self.response_faults;
        let multi_call = faults.calls.get_mut(&connection);
        let api = multi_call.as_ref().map_or(request.api() as u8, |multi_call| multi_call.api);
        let is_decided = multi_call
            .is_some_and(|multi_call| std::mem::replace(&mut multi_call.is_decided, true));
        if !is_decided {
            let call_faults = faults.decide(&Call {
                api,
                client: env.setup.name_at(from),
                request,
                roles: &env.roles,
            });
            if call_faults != CallFaults::default() {
                faults.affected.insert(connection, call_faults);
            }
        }
        let (fault, code) = faults.affected.get(&connection)?.rejection?;
        let fact = NetworkFact::RequestRefused { sent: origin, from: client, code, fault };
        let cause = env.emit(env.id(server), CausalContext { cause: delivered, origin }, fact);
        if !is_decided {
            env.add_impact(Some(fault), |impact| impact.refused += 1);
        }
        let reply_to = ReplyTo { client, connection, purpose, correlation, origin };
        let response = request.refused(code);
        let message = MessageFacts { purpose, correlation, ..response.facts() };
        let sent = env.emit(
            env.id(server),
            CausalContext { cause, origin },
            NetworkFact::MessageSent { to: client, message },
        );
        let payload = Payload::Response { reply_to, response };
        let readable =
            self.send(server, Outgoing { sent, origin, to: client, payload }, slots, env);
        let removes_members =
            code == ErrorCode::UnknownMemberId && matches!(env.id(server), ProcessId::Broker(_));
        Some(Rejection {
            cause,
            readable,
            removed: if removes_members { request.members() } else { Vec::new() },
        })
    }

    /// Applies response faults to an outgoing message. Returns the message unless a fault drops or
    /// delays it.
    pub(super) fn apply_response_faults(
        &mut self,
        server: ProcessIndex,
        outgoing: Outgoing,
        env: &mut SimEnv,
    ) -> Option<Outgoing> {
        let Payload::Response { reply_to: ReplyTo { connection, .. }, .. } = outgoing.payload
        else {
            return Some(outgoing);
        };
        let faults = &mut self.response_faults;
        if faults.calls.get(&connection).is_some_and(|multi_call| !multi_call.is_ending) {
            return Some(outgoing);
        }
        faults.calls.remove(&connection);
        let call_faults = faults.affected.remove(&connection).unwrap_or_default();
        // The client may have closed the connection after sending the request.
        if call_faults == CallFaults::default() || !self.is_open(connection) {
            return Some(outgoing);
        }
        let causal_context = CausalContext { cause: outgoing.sent, origin: outgoing.origin };
        let mut wait = Duration::ZERO;
        for (fault, extra_delay) in &call_faults.delays {
            wait = wait.plus(*extra_delay);
            let fact = NetworkFact::MessageDelayed {
                sent: outgoing.sent,
                by_us: extra_delay.0,
                fault: Some(*fault),
            };
            env.emit(env.id(server), causal_context, fact);
            env.add_impact(Some(*fault), |impact| impact.delayed += 1);
        }
        if let Some(&(fault, _)) = call_faults.delays.first().filter(|_| wait > Duration::ZERO) {
            // If the response is both delayed and dropped, drop it after the delay.
            if call_faults.drop.is_some() {
                self.response_faults.affected.insert(
                    connection,
                    CallFaults { drop: call_faults.drop, ..CallFaults::default() },
                );
            }
            self.response_faults.delayed.insert(connection, (server, outgoing, fault));
            env.schedule_fault(env.now.plus(wait), FaultTask::DelayedResponse(connection));
            return None;
        }
        let Some(fault) = call_faults.drop else { return Some(outgoing) };
        let Outgoing { sent, to, .. } = outgoing;
        let fact = NetworkFact::MessageDropped {
            sent,
            to,
            why: DropReason::Disconnected,
            fault: Some(fault),
        };
        let dropped = env.emit(env.id(server), causal_context, fact);
        env.add_impact(Some(fault), |impact| impact.dropped += 1);
        self.close_by_server(connection, dropped, CloseReason::Reset, env);
        None
    }
}
