//! The lab's network. Each link delivers its messages in order, and loses or holds them only during
//! a fault.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use tribunal_core::choice::{ChoiceKind, Subject};
use tribunal_core::event::{ConnectionNumber, DropReason, FaultIndex, NetworkFact};
use tribunal_core::ids::{Incarnation, ProcessId, Step};

use super::events;
use super::state::State;

/// The range of a message's latency, in milliseconds.
const LATENCY: (u64, u64) = (2, 8);

pub(super) struct Message {
    pub from: ProcessId,
    pub to: ProcessId,
    pub body: Map<String, Value>,
    /// The step at which the message was sent.
    pub sent: Step,
    /// The incarnation of the receiver, if it is a broker.
    incarnation: Option<Incarnation>,
}

/// A fault on the link in one direction.
pub(super) struct LinkFault {
    pub from: ProcessId,
    pub to: ProcessId,
    pub until: u64,
    pub fault: FaultIndex,
    /// Whether messages are held until the fault ends instead of being lost.
    pub holds: bool,
}

#[derive(Default)]
pub(super) struct Network {
    pub faults: Vec<LinkFault>,
    /// The messages in transit, by arrival time and by the step at which they were sent.
    queue: BTreeMap<(u64, Step), Message>,
    last_arrival: BTreeMap<(ProcessId, ProcessId), u64>,
}

/// Returns the `type` of a message's body.
pub(super) fn message_type(body: &Map<String, Value>) -> &str {
    body.get("type").and_then(Value::as_str).unwrap_or_default()
}

/// Returns the fields of a JSON object.
pub(super) fn object(value: Value) -> Map<String, Value> {
    if let Value::Object(fields) = value { fields } else { Map::new() }
}

fn incarnation(state: &State<'_>, process: ProcessId) -> Option<Incarnation> {
    let ProcessId::Broker(id) = process else { return None };
    Some(state.broker(id)).filter(|broker| broker.is_up).map(|broker| broker.incarnation)
}

impl Network {
    fn faults_on(&self, from: ProcessId, to: ProcessId) -> impl Iterator<Item = &LinkFault> {
        self.faults.iter().filter(move |fault| (fault.from, fault.to) == (from, to))
    }

    /// Returns whether the link from `from` to `to` loses its messages.
    pub fn is_down(&self, from: ProcessId, to: ProcessId) -> bool {
        self.faults_on(from, to).any(|fault| !fault.holds)
    }

    /// Returns whether neither direction between two processes has a fault.
    pub fn is_healthy(&self, one: ProcessId, other: ProcessId) -> bool {
        self.faults_on(one, other).chain(self.faults_on(other, one)).next().is_none()
    }

    /// Sends a message, and returns the step of its event.
    pub fn send(
        &mut self,
        state: &mut State<'_>,
        from: ProcessId,
        to: ProcessId,
        body: Map<String, Value>,
    ) -> Step {
        let sent = state.emit(
            from,
            NetworkFact::MessageSent { to, message: events::message_facts(from, to, &body) },
        );
        if let Some(fault) = self.faults_on(from, to).find(|fault| !fault.holds) {
            state.emit(
                from,
                NetworkFact::MessageDropped {
                    sent,
                    to,
                    why: DropReason::Cut,
                    fault: Some(fault.fault),
                },
            );
            return sent;
        }
        let mut departure = state.now;
        if let Some(fault) = self.faults_on(from, to).max_by_key(|fault| fault.until) {
            departure = fault.until.max(state.now);
            state.emit(
                from,
                NetworkFact::MessageDelayed {
                    sent,
                    by_us: (departure - state.now) * 1_000,
                    fault: Some(fault.fault),
                },
            );
        }
        let latency =
            state.choose(ChoiceKind::Latency, Subject::link(from, to, 0), LATENCY.0, LATENCY.1);
        let arrival = self.last_arrival.entry((from, to)).or_default();
        *arrival = (departure + latency).max(*arrival);
        self.queue.insert(
            (*arrival, sent),
            Message { from, to, body, sent, incarnation: incarnation(state, to) },
        );
        sent
    }

    /// Returns the next message that has arrived. A message is lost if its receiver has crashed
    /// since it was sent.
    pub fn receive(&mut self, state: &mut State<'_>) -> Option<Message> {
        loop {
            let message =
                self.queue.first_entry().filter(|entry| entry.key().0 <= state.now)?.remove();
            let Message { from, to, sent, .. } = message;
            let is_client = !matches!(to, ProcessId::Broker(_));
            if is_client
                || (message.incarnation.is_some() && message.incarnation == incarnation(state, to))
            {
                state.events.begin_turn(sent);
                let delivered = state.emit(
                    to,
                    NetworkFact::MessageDelivered { sent, from, connection: ConnectionNumber(1) },
                );
                state.events.begin_turn(delivered);
                return Some(message);
            }
            state.emit(
                from,
                NetworkFact::MessageDropped { sent, to, why: DropReason::DeadPeer, fault: None },
            );
        }
    }
}
