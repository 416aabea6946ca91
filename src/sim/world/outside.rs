//! Support for external clients, which are real programs connected over sockets.
//!
//! The host injects each external client's requests into the simulation and collects the responses. An external client is
//! represented by a simulated process with ordinary links, so network faults can block, delay and drop its messages. Unlike a
//! simulated client, an external client can have several connections to one server and has no state machine that handles its
//! responses.
//!
//! Invariant: the requests on a connection reach the server in the order in which they were sent, or not at all.

use std::sync::Arc;

use super::inputs::{InputLog, WorldInput};
use super::network::{Body, Flight};
use super::world::World;
use crate::context::{Input, Message, ServiceReply};
use crate::event::{
    ClientFact, CloseReason, ConnectionNumber, CrashKind, DropReason, MessageFacts, NetworkFact, Purpose, RunFacts,
};
use crate::ids::{CorrelationId, ProcessId};
use crate::protocol::Request;
use crate::scenario::Scenario;
use crate::time::{Instant, Trail};

/// A response or connection reset that has arrived for an external client.
pub type Arrival = (ConnectionNumber, Message);

/// Describes how a server responds to new connection attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reachable {
    Yes,
    /// The operating system is running, but no process is listening on the port.
    Refuses,
    /// The server has no power, so connection attempts get no response.
    Silent,
}

/// The data that the simulator buffers for its host, which includes messages for external clients, replies for services and
/// recorded inputs.
#[derive(Clone, Debug, Default)]
pub(super) struct Outside {
    /// The messages that have arrived for external clients.
    arrivals: Vec<Arrival>,
    /// The replies that simulated clients have produced for their services.
    replies: Vec<(ProcessId, ServiceReply)>,
    pub inputs: InputLog,
}

impl Outside {
    /// Queues a reply from a simulated client to its service.
    pub(super) fn hand_over(&mut self, service: ProcessId, reply: ServiceReply) {
        self.replies.push((service, reply));
    }

    pub(super) fn take_replies(&mut self) -> Vec<(ProcessId, ServiceReply)> {
        std::mem::take(&mut self.replies)
    }
}

impl World {
    /// Opens a connection from an external client to a server.
    pub fn connect(&mut self, client: ProcessId, server: ProcessId) -> ConnectionNumber {
        self.outside.inputs.note(|| WorldInput::Connect { client, server });
        let (from, to) = (self.index_of(client), self.index_of(server));
        let connection = self.network.open_outside(from, to, self.slots[to].incarnation);
        self.emit(client, Trail::NONE, NetworkFact::ConnectionOpened { server, purpose: Purpose::Client, connection });
        self.begin_connecting(connection);
        connection
    }

    /// Sends a request on an external client's connection. The request is lost if the connection has been closed.
    pub fn send_on(&mut self, connection: ConnectionNumber, correlation: CorrelationId, request: Request) {
        self.outside.inputs.note(|| WorldInput::Send { connection, correlation, request: request.clone() });
        let Some((from, to)) = self.network.get(connection).map(|known| (known.client, known.server)) else { return };
        let (client, server) = (self.id(from), self.id(to));
        let message = MessageFacts { correlation, ..request.facts() };
        let sent = self.emit(client, Trail::NONE, NetworkFact::MessageSent { to: server, message });
        let (body, sequence) = (Body::Request(correlation, request), self.network.next_launch());
        self.launch(Flight { sent, origin: sent, from, to, connection, purpose: Purpose::Client, body, sequence });
    }

    /// Emits an event that describes an external client's action or result.
    #[track_caller]
    pub fn tell(&mut self, client: ProcessId, fact: ClientFact) {
        self.outside.inputs.note(|| WorldInput::Tell { client, fact: fact.clone().into() });
        self.emit(client, Trail::NONE, fact);
    }

    /// Closes an external client's connection. Any responses still in flight are lost.
    pub fn hang_up(&mut self, connection: ConnectionNumber) {
        self.outside.inputs.note(|| WorldInput::HangUp { connection });
        let Some((from, to)) = self.network.get(connection).map(|known| (known.client, known.server)) else { return };
        let (client, server) = (self.id(from), self.id(to));
        if self.network.close(connection) {
            let fact = NetworkFact::ConnectionClosed { server, purpose: Purpose::Client, connection, why: CloseReason::ByClient };
            self.emit(client, Trail::NONE, fact);
            self.leave_connection(connection, DropReason::Closed);
        }
    }

    /// Starts an external API call that does not map to exactly one simulated request. All requests on the connection belong to
    /// this call until [`World::end_call`].
    pub fn begin_call(&mut self, connection: ConnectionNumber, api: u8) {
        self.outside.inputs.note(|| WorldInput::Call { connection, api: Some(api) });
        self.network.answers.begin_call(connection, api);
    }

    /// Marks the response to an external API call as ready. Returns `true` if a response fault may apply. If it returns `true`, the
    /// caller sends one more simulated request, and the response to that request represents the response to the entire API call.
    pub fn end_call(&mut self, connection: ConnectionNumber) -> bool {
        self.outside.inputs.note(|| WorldInput::Call { connection, api: None });
        self.network.answers.end_call(connection)
    }

    /// Returns whether a response fault is active or a delayed response is still pending.
    #[must_use]
    pub fn harms_answers(&self) -> bool {
        self.network.answers.is_active()
    }

    /// Returns whether any delayed response is waiting to be sent.
    #[must_use]
    pub fn has_late_answers(&self) -> bool {
        self.network.answers.has_late()
    }

    /// Returns whether an external client's end of a connection is open. Crashing the client closes the connection.
    #[must_use]
    pub fn is_connected(&self, connection: ConnectionNumber) -> bool {
        self.network.get(connection).is_some_and(|known| known.is_open)
    }

    /// Removes and returns the messages that have arrived for external clients, in order.
    pub fn take_arrivals(&mut self) -> Vec<Arrival> {
        std::mem::take(&mut self.outside.arrivals)
    }

    /// Returns whether any message has arrived for an external client.
    #[must_use]
    pub fn has_arrivals(&self) -> bool {
        !self.outside.arrivals.is_empty()
    }

    /// Returns the contents of the `RunStarted` event for a run of this scenario.
    #[must_use]
    pub fn run_facts(&self, scenario: &Scenario, seed: u64) -> RunFacts {
        self.setup.run_facts(scenario, seed, &scenario.pins)
    }

    /// Returns the time of the next entry in the event queue.
    #[must_use]
    pub fn next_time(&self) -> Option<Instant> {
        self.queue.next_time()
    }

    /// Returns how a broker currently responds to new connection attempts.
    #[must_use]
    pub fn reach(&self, server: ProcessId) -> Reachable {
        let slot = &self.slots[self.index_of(server)];
        match (slot.is_up, slot.last_crash) {
            // A Kafka broker starts listening only after it is unfenced for the first time.
            (true, _) if slot.is_unfenced => Reachable::Yes,
            (true, _) | (false, CrashKind::Process) => Reachable::Refuses,
            (false, CrashKind::Power | CrashKind::DiskReplaced) => Reachable::Silent,
        }
    }

    /// Delivers a message to the host instead of to a state machine.
    pub(super) fn leave(&mut self, flight: Arc<Flight>) {
        let connection = flight.connection;
        if let Some((Input::Message(message), _)) = self.receive(flight) {
            self.outside.arrivals.push((connection, message));
        }
    }
}
