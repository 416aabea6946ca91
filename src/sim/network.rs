//! Connections between processes. `carry` moves the messages.
//!
//! A connection joins one incarnation of its client to one of its server. In each of its two directions messages arrive in the
//! order in which they were sent, as on TCP. `retransmission` has what a link loses, and `connecting` what waits for a connection.
//!
//! A server reads the next request of a connection when it has answered the one before (`SocketServer` mutes the channel). So of the
//! batches that a producer has in flight, one at a time is appended, and a long poll holds up what its client asks there next.
//!
//! Invariant: a client has at most one open connection per server and purpose. Connection numbers are never used again.

use super::connecting::{Attempt, SetupFailures};
use super::faults::answers::AnswerFaults;
use super::faults::links::LinkFaults;
use super::process::ProcessIndex;
use super::retransmission::{Recovery, Way};
use crate::event::{CloseReason, ConnectionNumber, Purpose};
use crate::ids::{CorrelationId, Incarnation, Step};
use crate::protocol::{Request, Response};
use crate::time::Instant;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

/// A message in flight.
#[derive(Clone, Debug)]
pub struct Flight {
    /// The step of its `MessageSent`.
    pub sent: Step,
    /// The request on whose behalf it was sent.
    pub origin: Step,
    pub from: ProcessIndex,
    pub to: ProcessIndex,
    pub connection: ConnectionNumber,
    pub purpose: Purpose,
    pub body: Body,
    /// Grows with every message. Orders those that arrive at one instant.
    pub sequence: u64,
}

impl Flight {
    /// The direction of a connection in which it travels.
    pub(super) fn stream(&self) -> (ConnectionNumber, Way) {
        (self.connection, Way::of(&self.body))
    }
}

/// The content of a message.
#[derive(Clone, Debug)]
pub enum Body {
    Request(CorrelationId, Request),
    Response(CorrelationId, Response),
    /// The connection has ended: the server's machine refuses or closes it, as with a TCP reset, or the client's own gives it up.
    Reset(CloseReason),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Connection {
    pub number: ConnectionNumber,
    pub client: ProcessIndex,
    pub server: ProcessIndex,
    /// The incarnation of the server that accepted it; later ones refuse its messages.
    pub server_incarnation: Incarnation,
    pub purpose: Purpose,
    /// The client has not closed it.
    pub is_open: bool,
    /// The server has closed it, and the client may not know that yet.
    pub is_closed_by_server: bool,
    /// A pinned choice suppresses resets, so the client does not learn that the server has ended.
    pub is_reset_suppressed: bool,
    /// Its client's end is outside the world, see `outside`.
    pub is_outside: bool,
    /// It is closed, and nothing is left of it.
    is_forgotten: bool,
    /// Messages in flight in both directions.
    pub in_flight: u32,
    /// The server has taken a request and not answered it yet.
    is_serving: bool,
    last_request: Instant,
    last_response: Instant,
}

impl Connection {
    /// When the last message sent so far in a direction arrives. Later ones arrive after it.
    pub(super) fn last_arrival(&mut self, way: Way) -> &mut Instant {
        match way {
            Way::Requests => &mut self.last_request,
            Way::Responses => &mut self.last_response,
        }
    }

    /// The sender and the receiver of a direction.
    pub(super) fn ends(&self, way: Way) -> (ProcessIndex, ProcessIndex) {
        match way {
            Way::Requests => (self.client, self.server),
            Way::Responses => (self.server, self.client),
        }
    }
}

/// The connections of a world, and the faults of its links.
#[derive(Clone, Debug)]
pub(super) struct Network {
    connections: Vec<Connection>,
    /// By connection number: the index in `connections`, or a former one if it was removed. Each message looks up its connection often.
    indexes: Vec<usize>,
    /// How many of them are forgotten. They are removed when they are half of all, so that the cost per connection is constant.
    forgotten: usize,
    /// The open connections of each client.
    routes: Vec<Vec<(ProcessIndex, Purpose, ConnectionNumber)>>,
    opened: u32,
    launched: u64,
    /// The requests that have arrived behind one that is not answered yet, in the order of their arrival.
    waiting: Vec<Arc<Flight>>,
    /// The directions in which a message was lost.
    pub recoveries: SortedMap<(ConnectionNumber, Way), Recovery>,
    /// The connections that do not exist yet.
    pub attempts: SortedMap<ConnectionNumber, Attempt>,
    pub setup_failures: SetupFailures,
    pub faults: LinkFaults,
    pub answers: AnswerFaults,
}

impl Network {
    /// A network without connections.
    pub(super) fn new(processes: usize) -> Self {
        let routes = vec![Vec::new(); processes];
        Self {
            connections: Vec::new(),
            indexes: vec![0],
            forgotten: 0,
            routes,
            opened: 0,
            launched: 0,
            waiting: Vec::new(),
            recoveries: SortedMap::new(),
            attempts: SortedMap::new(),
            setup_failures: SetupFailures::new(),
            faults: LinkFaults::default(),
            answers: AnswerFaults::default(),
        }
    }

    /// Raises the number of processes.
    pub(super) fn grow(&mut self, processes: usize) {
        self.routes.resize(processes, Vec::new());
    }

    /// The connection that a client has open to a server.
    pub(super) fn route(&self, client: ProcessIndex, server: ProcessIndex, purpose: Purpose) -> Option<ConnectionNumber> {
        let routes = self.routes.get(client.as_usize())?;
        routes.iter().find(|(to, what, _)| *to == server && *what == purpose).map(|(_, _, number)| *number)
    }

    /// Opens a connection for the client's requests of this purpose.
    pub(super) fn open(
        &mut self,
        client: ProcessIndex,
        server: ProcessIndex,
        server_incarnation: Incarnation,
        purpose: Purpose,
    ) -> ConnectionNumber {
        let number = self.add(client, server, server_incarnation, purpose, true);
        if let Some(routes) = self.routes.get_mut(client.as_usize()) {
            routes.push((server, purpose, number));
        }
        number
    }

    /// A connection for the second copy of a request. It is closed for the client, so the response to the copy is dropped.
    pub(super) fn open_for_copy(&mut self, original: ConnectionNumber) -> Option<ConnectionNumber> {
        let Connection { client, server, server_incarnation, purpose, .. } = *self.get(original)?;
        Some(self.add(client, server, server_incarnation, purpose, false))
    }

    /// A connection whose client's end is outside. A client may have several to one server.
    pub(super) fn open_outside(
        &mut self,
        client: ProcessIndex,
        server: ProcessIndex,
        server_incarnation: Incarnation,
    ) -> ConnectionNumber {
        let number = self.add(client, server, server_incarnation, Purpose::Client, true);
        if let Some(connection) = self.get_mut(number) {
            connection.is_outside = true;
        }
        number
    }

    /// The client closes a connection. False when it was closed already.
    pub(super) fn close(&mut self, number: ConnectionNumber) -> bool {
        let Some(connection) = self.get_mut(number).filter(|connection| connection.is_open) else { return false };
        connection.is_open = false;
        let client = connection.client;
        if let Some(routes) = self.routes.get_mut(client.as_usize()) {
            routes.retain(|(_, _, other)| *other != number);
        }
        self.prune(number);
        true
    }

    /// Closes all connections of a client that has ended, and returns them.
    pub(super) fn forget_client(&mut self, client: ProcessIndex) -> Vec<ConnectionNumber> {
        // Without events for the connections: the end of the process is one.
        let numbers = self.routes.get_mut(client.as_usize()).map(std::mem::take).unwrap_or_default();
        let outside = self.connections.iter().filter(|connection| connection.is_outside && connection.client == client);
        let outside: Vec<ConnectionNumber> = outside.map(|connection| connection.number).collect();
        let closed: Vec<_> = numbers.into_iter().map(|(_, _, number)| number).chain(outside).collect();
        for number in closed.iter().copied() {
            if let Some(connection) = self.get_mut(number) {
                connection.is_open = false;
            }
            self.prune(number);
        }
        closed
    }

    pub(super) fn connections_to(&self, server: ProcessIndex) -> Vec<ConnectionNumber> {
        let to_it = self.connections.iter().filter(|connection| connection.server == server && connection.is_open);
        to_it.map(|connection| connection.number).collect()
    }

    /// `None` when the connection is closed and has no message in flight.
    pub(super) fn get(&self, number: ConnectionNumber) -> Option<&Connection> {
        let connection = self.connections.get(*self.indexes.get(number.0 as usize)?)?;
        (connection.number == number && !connection.is_forgotten).then_some(connection)
    }

    pub(super) fn get_mut(&mut self, number: ConnectionNumber) -> Option<&mut Connection> {
        let connection = self.connections.get_mut(*self.indexes.get(number.0 as usize)?)?;
        (connection.number == number && !connection.is_forgotten).then_some(connection)
    }

    /// Ends the flight of a message that has reached its receiver.
    pub(super) fn landed(&mut self, number: ConnectionNumber) {
        if let Some(connection) = self.get_mut(number) {
            connection.in_flight -= 1;
        }
        self.prune(number);
    }

    /// A request has arrived. Returns it, unless it must wait until the server has answered the one before.
    pub(super) fn admit(&mut self, flight: Arc<Flight>) -> Option<Arc<Flight>> {
        let Some(connection) = self.get_mut(flight.connection) else { return Some(flight) };
        if connection.is_serving {
            self.waiting.push(flight);
            return None;
        }
        connection.is_serving = flight.body.wants_answer();
        Some(flight)
    }

    /// The server has answered a request. Returns those that it takes next: up to the first one that it has to answer.
    pub(super) fn next_requests(&mut self, number: ConnectionNumber) -> Vec<Arc<Flight>> {
        let mut next = Vec::new();
        while let Some(index) = self.waiting.iter().position(|flight| flight.connection == number) {
            let flight = self.waiting.remove(index);
            let wants_answer = flight.body.wants_answer();
            next.push(flight);
            if wants_answer {
                return next;
            }
        }
        if let Some(connection) = self.get_mut(number) {
            connection.is_serving = false;
        }
        self.prune(number);
        next
    }

    /// The requests that a server has not read when it closes a connection (`Some`), or when it ends.
    pub(super) fn take_unread(&mut self, server: ProcessIndex, number: Option<ConnectionNumber>) -> Vec<Arc<Flight>> {
        let is_unread = |flight: &Arc<Flight>| flight.to == server && number.is_none_or(|number| number == flight.connection);
        let (unread, rest) = std::mem::take(&mut self.waiting).into_iter().partition(is_unread);
        self.waiting = rest;
        // What it was serving there it will not answer any more.
        let is_served = |connection: &&mut Connection| {
            connection.server == server && connection.is_serving && number.is_none_or(|number| number == connection.number)
        };
        let mut ended = Vec::new();
        for connection in self.connections.iter_mut().filter(is_served) {
            connection.is_serving = false;
            ended.push(connection.number);
        }
        ended.into_iter().for_each(|number| self.prune(number));
        unread
    }

    /// The next [`Flight::sequence`].
    pub(super) fn next_launch(&mut self) -> u64 {
        self.launched += 1;
        self.launched
    }

    fn add(
        &mut self,
        client: ProcessIndex,
        server: ProcessIndex,
        server_incarnation: Incarnation,
        purpose: Purpose,
        is_open: bool,
    ) -> ConnectionNumber {
        self.opened += 1;
        let number = ConnectionNumber(self.opened);
        self.indexes.push(self.connections.len());
        self.connections.push(Connection {
            number,
            client,
            server,
            server_incarnation,
            purpose,
            is_open,
            is_closed_by_server: false,
            is_reset_suppressed: false,
            is_outside: false,
            is_forgotten: false,
            in_flight: 0,
            is_serving: false,
            last_request: Instant::ZERO,
            last_response: Instant::ZERO,
        });
        number
    }

    /// Forgets a connection if it is closed and nothing is left of it.
    fn prune(&mut self, number: ConnectionNumber) {
        // The requests that a client has sent before it closed the connection are still carried out, one after the other.
        let is_over = |connection: &&mut Connection| !connection.is_open && connection.in_flight == 0 && !connection.is_serving;
        let Some(connection) = self.get_mut(number).filter(is_over) else { return };
        connection.is_forgotten = true;
        self.forgotten += 1;
        if self.forgotten * 2 > self.connections.len() {
            self.connections.retain(|connection| !connection.is_forgotten);
            self.forgotten = 0;
            for (index, connection) in self.connections.iter().enumerate() {
                if let Some(known) = self.indexes.get_mut(connection.number.0 as usize) {
                    *known = index;
                }
            }
        }
    }
}
