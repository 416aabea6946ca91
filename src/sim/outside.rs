//! Clients whose far end is outside the world, as programs that are connected over sockets: a host lets their requests in, and takes
//! out what arrives for them.
//!
//! Such a client is a process with links like any other, so faults cut, delay and lose its messages. It differs in two ways: it may
//! have several connections to one server, as programs do, and no machine handles its answers.
//!
//! Invariant: a connection's requests reach the server in the order in which they were sent, or not at all.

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

/// What arrived for a client outside: the answer to a request, or that its connection was reset.
pub type Arrival = (ConnectionNumber, Message);

/// How a machine answers to new connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reachable {
    Yes,
    /// Its system runs, and no process has the port.
    Refuses,
    /// It has no power.
    Silent,
}

/// What the world keeps for its host: for clients outside, for services, and for a session that is to be replayed.
#[derive(Clone, Debug, Default)]
pub(super) struct Outside {
    /// What has arrived for clients outside.
    arrivals: Vec<Arrival>,
    /// What the clients of services have answered.
    replies: Vec<(ProcessId, ServiceReply)>,
    pub inputs: InputLog,
}

impl Outside {
    /// A client of a service has answered its program.
    pub(super) fn hand_over(&mut self, service: ProcessId, reply: ServiceReply) {
        self.replies.push((service, reply));
    }

    pub(super) fn take_replies(&mut self) -> Vec<(ProcessId, ServiceReply)> {
        std::mem::take(&mut self.replies)
    }
}

impl World {
    /// Opens a connection of a client whose far end is outside.
    pub fn connect(&mut self, client: ProcessId, server: ProcessId) -> ConnectionNumber {
        self.outside.inputs.note(|| WorldInput::Connect { client, server });
        let (from, to) = (self.index_of(client), self.index_of(server));
        let connection = self.network.open_outside(from, to, self.slots[to].incarnation);
        self.emit(client, Trail::NONE, NetworkFact::ConnectionOpened { server, purpose: Purpose::Client, connection });
        self.begin_connecting(connection);
        connection
    }

    /// Sends a request on a connection from outside. It is lost if the connection was closed meanwhile.
    pub fn send_on(&mut self, connection: ConnectionNumber, correlation: CorrelationId, request: Request) {
        self.outside.inputs.note(|| WorldInput::Send { connection, correlation, request: request.clone() });
        let Some((from, to)) = self.network.get(connection).map(|known| (known.client, known.server)) else { return };
        let (client, server) = (self.id(from), self.id(to));
        let message = MessageFacts { correlation, ..request.facts() };
        let sent = self.emit(client, Trail::NONE, NetworkFact::MessageSent { to: server, message });
        let (body, sequence) = (Body::Request(correlation, request), self.network.next_launch());
        self.launch(Flight { sent, origin: sent, from, to, connection, purpose: Purpose::Client, body, sequence });
    }

    /// Reports what a client outside does or is told.
    #[track_caller]
    pub fn tell(&mut self, client: ProcessId, fact: ClientFact) {
        self.outside.inputs.note(|| WorldInput::Tell { client, fact: fact.clone().into() });
        self.emit(client, Trail::NONE, fact);
    }

    /// The client outside closes its connection: answers that are still on their way are lost.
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

    /// A client outside makes a call of this API for which the model has not exactly one request. Until [`World::end_call`] its requests
    /// are parts of that call.
    pub fn begin_call(&mut self, connection: ConnectionNumber, api: u8) {
        self.outside.inputs.note(|| WorldInput::Call { connection, api: Some(api) });
        self.network.answers.begin_call(connection, api);
    }

    /// The answer to that call is ready. Returns whether a fault may harm it: then the answer to one more request stands for it.
    pub fn end_call(&mut self, connection: ConnectionNumber) -> bool {
        self.outside.inputs.note(|| WorldInput::Call { connection, api: None });
        self.network.answers.end_call(connection)
    }

    /// Whether a fault of answers is in force, or an answer is late.
    #[must_use]
    pub fn harms_answers(&self) -> bool {
        self.network.answers.is_active()
    }

    /// Whether an answer waits for its time to leave.
    #[must_use]
    pub fn has_late_answers(&self) -> bool {
        self.network.answers.has_late()
    }

    /// Whether the client's end of a connection from outside is open. A crash of the client closes it.
    #[must_use]
    pub fn is_connected(&self, connection: ConnectionNumber) -> bool {
        self.network.get(connection).is_some_and(|known| known.is_open)
    }

    /// Takes what has arrived for clients outside, in order.
    pub fn take_arrivals(&mut self) -> Vec<Arrival> {
        std::mem::take(&mut self.outside.arrivals)
    }

    /// Whether something has arrived for a client outside.
    #[must_use]
    pub fn has_arrivals(&self) -> bool {
        !self.outside.arrivals.is_empty()
    }

    /// What `RunStarted` says about a run of this scenario.
    #[must_use]
    pub fn run_facts(&self, scenario: &Scenario, seed: u64) -> RunFacts {
        self.setup.run_facts(scenario, seed, &scenario.pins)
    }

    /// The time of the next entry of the queue.
    #[must_use]
    pub fn next_time(&self) -> Option<Instant> {
        self.queue.next_time()
    }

    /// How the machine of a broker answers to new connections.
    #[must_use]
    pub fn reach(&self, server: ProcessId) -> Reachable {
        let slot = &self.slots[self.index_of(server)];
        match (slot.is_up, slot.last_crash) {
            // Kafka's broker opens its port when it is unfenced for the first time.
            (true, _) if slot.is_unfenced => Reachable::Yes,
            (true, _) | (false, CrashKind::Process) => Reachable::Refuses,
            (false, CrashKind::Power | CrashKind::DiskReplaced) => Reachable::Silent,
        }
    }

    /// Hands a message over to the host instead of a machine.
    pub(super) fn leave(&mut self, flight: Arc<Flight>) {
        let connection = flight.connection;
        if let Some((Input::Message(message), _)) = self.receive(flight) {
            self.outside.arrivals.push((connection, message));
        }
    }
}
