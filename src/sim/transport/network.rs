//! The connections between simulated processes.
//!
//! A connection links one incarnation of a client to one incarnation of a server. As in TCP, the
//! messages in each direction arrive in the order in which they were sent.
//!
//! A server reads the next request on a connection only after responding to the previous request,
//! just as Kafka's `SocketServer` mutes the channel. A producer's in-flight batches are therefore
//! appended one at a time, and a long poll blocks later requests on the same connection.
//!
//! Invariant: a client has at most one open connection per server and purpose. Connection numbers
//! are never reused.

use super::Inbound;
use super::retransmission::Direction;
use crate::process::{Instance, ProcessIndex};
use tribunal_model::event::{CloseReason, ConnectionNumber, FaultIndex, Purpose};
use tribunal_model::ids::{CorrelationId, Incarnation, Step};
use tribunal_model::protocol::{Request, Response};
use tribunal_model::time::{CausalContext, Duration, Instant};

/// The maximum number of delivered messages that are kept for reuse.
const SPARE_MESSAGES_MAX: usize = 8;

/// A message in flight.
#[derive(Clone, Debug)]
pub struct InFlightMessage {
    /// The step number of the message's `MessageSent` event.
    pub sent: Step,
    /// The step number of the request that led to this message.
    pub origin: Step,
    pub from: ProcessIndex,
    pub to: ProcessIndex,
    pub connection: ConnectionNumber,
    pub purpose: Purpose,
    pub body: Body,
    /// A sequence number that increases with every message and orders messages that arrive at the
    /// same instant.
    pub sequence: u64,
    /// The throttle time that a response reports (KIP-219).
    pub throttle: Duration,
}

/// A message on the heap. A message is large and would otherwise be copied on every call.
pub type BoxedMessage = Box<InFlightMessage>;

impl InFlightMessage {
    /// Returns the connection and direction in which this message travels.
    pub(super) fn stream(&self) -> (ConnectionNumber, Direction) {
        (self.connection, Direction::from_body(&self.body))
    }

    /// Returns the causes of an event that reports what happened to this message.
    pub(super) fn causal_context(&self) -> CausalContext {
        CausalContext { cause: self.sent, origin: self.origin }
    }
}

/// The content of a message.
#[derive(Clone, Debug)]
pub enum Body {
    Request(CorrelationId, Request),
    Response(CorrelationId, Response),
    /// The server refused or closed the connection (a TCP reset), or the connection timed out on
    /// the client side.
    Reset(CloseReason),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Connection {
    pub number: ConnectionNumber,
    pub client: ProcessIndex,
    pub server: ProcessIndex,
    /// The server incarnation that accepted the connection. After the server restarts, it rejects
    /// all messages on this connection.
    pub server_incarnation: Incarnation,
    pub purpose: Purpose,
    /// Whether the client's end of the connection is still open.
    pub is_open: bool,
    /// Whether the server has closed the connection, possibly without the client knowing yet.
    pub is_closed_by_server: bool,
    /// Whether a pinned choice suppresses resets, which keeps the client from noticing that the
    /// server has terminated.
    pub is_reset_suppressed: bool,
    /// Whether the connection belongs to an external client (see the `outside` module).
    pub is_external: bool,
    /// Whether the connection is closed, has no remaining work and can be removed.
    is_finished: bool,
    /// The number of messages in flight in both directions.
    pub in_flight: u32,
    /// Whether the server has read a request and not yet responded to it.
    is_serving: bool,
    /// The time at which either end last sent a message.
    pub last_used: Option<Instant>,
    /// The fault that drops all traffic of this connection (see `forgetting`).
    pub dropped_by: Option<FaultIndex>,
    /// The time until which the server reads no requests, because the client has exceeded a quota.
    muted_until: Option<Instant>,
    /// The throttle time for the next response.
    throttle: Duration,
    last_request: Instant,
    last_response: Instant,
}

impl Connection {
    /// Returns the arrival time of the most recently sent message in the given direction. Later
    /// messages must arrive after that time.
    pub(super) fn last_arrival(&mut self, direction: Direction) -> &mut Instant {
        match direction {
            Direction::Requests => &mut self.last_request,
            Direction::Responses => &mut self.last_response,
        }
    }

    /// Returns whether no message is in flight and no request is waiting for its response.
    pub(super) fn is_idle(&self) -> bool {
        self.in_flight == 0 && !self.is_serving && self.muted_until.is_none()
    }

    pub(super) fn mute(&mut self, until: Instant, reported: Duration) {
        (self.muted_until, self.throttle) = (Some(until), reported);
    }

    /// Removes and returns the throttle time for the next response.
    pub(super) fn take_throttle(&mut self) -> Duration {
        std::mem::take(&mut self.throttle)
    }

    /// Addresses a response or a reset to this connection's client.
    pub(super) fn to_client(self, message: BoxedMessage) -> Inbound {
        if self.is_external { Inbound::External(message) } else { Inbound::Process(message) }
    }

    /// Returns the sender and receiver for the given direction.
    pub(super) fn endpoints(&self, direction: Direction) -> (ProcessIndex, ProcessIndex) {
        match direction {
            Direction::Requests => (self.client, self.server),
            Direction::Responses => (self.server, self.client),
        }
    }
}

/// The reason why a connection is opened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OpenReason {
    /// A simulated process sends all of its requests with one [`Purpose`] on the connection.
    Process,
    /// An external client may have several connections to the same server.
    External,
    /// The connection carries one duplicate request. The client's end is already closed, so the
    /// response is dropped.
    Duplicate,
}

/// The connections of a simulation.
#[derive(Clone, Debug, Default)]
pub(super) struct Network {
    connections: Vec<Connection>,
    /// Maps each connection number to its index in `connections`. The lookup must be fast, because
    /// it happens several times for every message. The index is stale if the connection was
    /// removed.
    indexes: Vec<usize>,
    /// The number of finished connections in `connections`. Finished connections are removed once
    /// they make up half of the list, which keeps the amortized cost constant.
    finished_count: usize,
    /// The open connections of each client.
    routes: Vec<Vec<(ProcessIndex, Purpose, ConnectionNumber)>>,
    sent_count: u64,
    /// The requests that are waiting for the response to an earlier request on their connection, in
    /// arrival order.
    waiting: Vec<BoxedMessage>,
    /// Delivered messages, whose memory new messages reuse.
    spare: Vec<BoxedMessage>,
}

impl Network {
    /// Returns whether no open connection is throttled, is forgotten or belongs to an external
    /// client.
    pub(super) fn is_healthy_and_internal(&self) -> bool {
        let mut open = self.connections.iter().filter(|connection| connection.is_open);
        open.all(|connection| {
            !connection.is_external
                && connection.dropped_by.is_none()
                && connection.muted_until.is_none()
        })
    }

    /// Keeps the connections for heartbeats and fetches from aging during a skip of idle time that
    /// began at `start`.
    pub(super) fn skip_idle(&mut self, start: Instant, length: Duration) {
        for connection in &mut self.connections {
            let is_periodic =
                matches!(connection.purpose, Purpose::Heartbeat | Purpose::Coordinator);
            if (is_periodic || !connection.is_idle())
                && let Some(last_used) = connection.last_used.as_mut().filter(|at| **at <= start)
            {
                for at in [last_used, &mut connection.last_request, &mut connection.last_response] {
                    *at = at.plus(length);
                }
            }
        }
    }

    /// Creates a network with no connections.
    pub(super) fn new(processes: usize) -> Self {
        Self { indexes: vec![0], routes: vec![Vec::new(); processes], ..Self::default() }
    }

    /// Extends the network to the given number of processes.
    pub(super) fn grow(&mut self, processes: usize) {
        self.routes.resize(processes, Vec::new());
    }

    /// Returns the client's open connection to a server for the given [`Purpose`].
    pub(super) fn route(
        &self,
        client: ProcessIndex,
        server: ProcessIndex,
        purpose: Purpose,
    ) -> Option<ConnectionNumber> {
        let routes = self.routes.get(client.as_usize())?;
        routes
            .iter()
            .find(|(to, route_purpose, _)| *to == server && *route_purpose == purpose)
            .map(|(_, _, number)| *number)
    }

    /// Opens a connection to one incarnation of a server.
    pub(super) fn open(
        &mut self,
        client: ProcessIndex,
        server: Instance,
        purpose: Purpose,
        open_reason: OpenReason,
    ) -> Connection {
        let number = ConnectionNumber(
            u32::try_from(self.indexes.len()).expect("a run opens fewer than 2^32 connections"),
        );
        let connection = Connection {
            number,
            client,
            server: server.index,
            server_incarnation: server.incarnation,
            purpose,
            is_open: open_reason != OpenReason::Duplicate,
            is_closed_by_server: false,
            is_reset_suppressed: false,
            is_external: open_reason == OpenReason::External,
            is_finished: false,
            in_flight: u32::from(open_reason == OpenReason::Duplicate),
            is_serving: false,
            last_used: None,
            dropped_by: None,
            muted_until: None,
            throttle: Duration::ZERO,
            last_request: Instant::ZERO,
            last_response: Instant::ZERO,
        };
        self.indexes.push(self.connections.len());
        self.connections.push(connection);
        if let Some(routes) =
            self.routes.get_mut(client.as_usize()).filter(|_| open_reason == OpenReason::Process)
        {
            routes.push((server.index, purpose, number));
        }
        connection
    }

    /// Closes the client's end of a connection. Returns `false` if the connection was already
    /// closed.
    pub(super) fn close(&mut self, number: ConnectionNumber) -> bool {
        let Some(connection) = self.get_mut(number).filter(|connection| connection.is_open) else {
            return false;
        };
        connection.is_open = false;
        let client = connection.client;
        if let Some(routes) = self.routes.get_mut(client.as_usize()) {
            routes.retain(|(_, _, other)| *other != number);
        }
        self.prune(number);
        true
    }

    /// Closes and returns all connections of a client that has terminated.
    pub(super) fn close_client(&mut self, client: ProcessIndex) -> Vec<ConnectionNumber> {
        // Emit no per-connection events, because the event for the process's termination covers
        // them.
        let routed =
            self.routes.get(client.as_usize()).into_iter().flatten().map(|(_, _, number)| *number);
        let external = self
            .connections
            .iter()
            .filter(|connection| connection.is_external && connection.client == client);
        let closed: Vec<_> = routed.chain(external.map(|connection| connection.number)).collect();
        closed.iter().for_each(|number| _ = self.close(*number));
        closed
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Connection> {
        self.connections.iter()
    }

    pub(super) fn connections_to(&self, server: ProcessIndex) -> Vec<Connection> {
        self.connections
            .iter()
            .filter(|connection| connection.server == server && connection.is_open)
            .copied()
            .collect()
    }

    /// Returns whether a server may still read or respond to a request that `client` sent for this
    /// purpose.
    pub(super) fn has_pending_requests(&self, client: ProcessIndex, purpose: Purpose) -> bool {
        let is_busy = |connection: &Connection| connection.in_flight > 0 || connection.is_serving;
        self.connections.iter().any(|connection| {
            connection.client == client && connection.purpose == purpose && is_busy(connection)
        })
    }

    /// Looks up a connection. Returns `None` if the connection is closed and has no messages in
    /// flight.
    pub(super) fn get(&self, number: ConnectionNumber) -> Option<&Connection> {
        let connection = self.connections.get(*self.indexes.get(number.0 as usize)?)?;
        (connection.number == number && !connection.is_finished).then_some(connection)
    }

    pub(super) fn get_mut(&mut self, number: ConnectionNumber) -> Option<&mut Connection> {
        let connection = self.connections.get_mut(*self.indexes.get(number.0 as usize)?)?;
        (connection.number == number && !connection.is_finished).then_some(connection)
    }

    /// Notes that a message on this connection is no longer in flight.
    #[inline]
    pub(super) fn record_arrival(&mut self, number: ConnectionNumber) {
        if let Some(connection) = self.get_mut(number) {
            connection.in_flight -= 1;
        }
        self.prune(number);
    }

    /// Accepts an arriving request. Returns `None` if the request must wait until the server
    /// responds to the previous request.
    #[inline]
    pub(super) fn admit(&mut self, message: BoxedMessage) -> Option<BoxedMessage> {
        let Some(connection) = self.get_mut(message.connection) else { return Some(message) };
        if connection.is_serving || connection.muted_until.is_some() {
            self.waiting.push(message);
            return None;
        }
        connection.is_serving = message.body.expects_response();
        Some(message)
    }

    /// Returns the queued requests that become readable once the server has sent a response.
    /// Requests are returned up to and including the first one that expects a response.
    #[inline]
    pub(super) fn next_requests(&mut self, number: ConnectionNumber) -> Vec<BoxedMessage> {
        // Usually no request is waiting.
        if self.waiting.is_empty()
            && let Some(connection) = self.get_mut(number).filter(|connection| connection.is_open)
        {
            connection.is_serving = false;
            return Vec::new();
        }
        self.take_readable(number)
    }

    #[inline(never)]
    fn take_readable(&mut self, number: ConnectionNumber) -> Vec<BoxedMessage> {
        let mut next = Vec::new();
        if let Some(connection) =
            self.get_mut(number).filter(|connection| connection.muted_until.is_some())
        {
            connection.is_serving = false;
            return next;
        }
        while let Some(index) = self.waiting.iter().position(|message| message.connection == number)
        {
            let message = self.waiting.remove(index);
            let expects_response = message.body.expects_response();
            next.push(message);
            if expects_response {
                return next;
            }
        }
        if let Some(connection) = self.get_mut(number) {
            connection.is_serving = false;
        }
        self.prune(number);
        next
    }

    /// Ends a connection's throttle time if it has passed, and returns the next request that was
    /// waiting.
    pub(super) fn unmute(
        &mut self,
        number: ConnectionNumber,
        now: Instant,
    ) -> Option<BoxedMessage> {
        let connection =
            self.get_mut(number).filter(|connection| connection.muted_until == Some(now))?;
        connection.muted_until = None;
        if connection.is_serving {
            return None;
        }
        let Some(index) = self.waiting.iter().position(|message| message.connection == number)
        else {
            self.prune(number);
            return None;
        };
        let message = self.waiting.remove(index);
        self.admit(message)
    }

    /// Removes and returns a server's unread requests. If the server is closing one connection,
    /// `number` identifies that connection. If the server has terminated, `number` is `None` and
    /// all connections are affected.
    pub(super) fn take_unread(
        &mut self,
        server: ProcessIndex,
        number: Option<ConnectionNumber>,
    ) -> Vec<BoxedMessage> {
        let is_unread = |message: &BoxedMessage| {
            message.to == server && number.is_none_or(|number| number == message.connection)
        };
        let unread = self.waiting.extract_if(.., |message| is_unread(message)).collect();
        // The server will never respond to the requests that it was processing on these
        // connections.
        let is_served = |it: &&Connection| it.server == server && it.is_serving;
        let served: Vec<_> = match number {
            Some(number) => {
                self.get(number).filter(is_served).map(|it| it.number).into_iter().collect()
            }
            None => self.connections.iter().filter(is_served).map(|it| it.number).collect(),
        };
        for number in served {
            if let Some(connection) = self.get_mut(number) {
                connection.is_serving = false;
            }
            self.prune(number);
        }
        unread
    }

    /// Creates a reset for a connection's client. `origin` is the event that explains the reset, if
    /// there is one.
    pub(super) fn reset(
        &mut self,
        connection: Connection,
        origin: Step,
        reason: CloseReason,
    ) -> InFlightMessage {
        let Connection { number: connection, client: to, server: from, purpose, .. } = connection;
        InFlightMessage {
            sent: Step::NONE,
            origin,
            from,
            to,
            connection,
            purpose,
            body: Body::Reset(reason),
            sequence: self.next_sequence(),
            throttle: Duration::ZERO,
        }
    }

    /// Moves a message to the heap.
    #[inline(always)]
    pub(super) fn boxed(&mut self, message: InFlightMessage) -> BoxedMessage {
        let Some(mut spare) = self.spare.pop() else { return Box::new(message) };
        *spare = message;
        spare
    }

    /// Returns the body of a delivered message, and keeps the message's memory for reuse.
    #[inline(always)]
    pub(super) fn take_body(&mut self, mut message: BoxedMessage) -> Body {
        let body = std::mem::replace(&mut message.body, Body::Reset(CloseReason::Reset));
        if self.spare.len() < SPARE_MESSAGES_MAX {
            self.spare.push(message);
        }
        body
    }

    /// Returns the next [`InFlightMessage::sequence`] number.
    pub(super) fn next_sequence(&mut self) -> u64 {
        self.sent_count += 1;
        self.sent_count
    }

    /// Removes a connection if it is closed and has no remaining work.
    #[inline]
    fn prune(&mut self, number: ConnectionNumber) {
        // Requests that the client sent before closing the connection are still processed in order.
        let is_finished =
            |connection: &&mut Connection| !connection.is_open && connection.is_idle();
        let Some(connection) = self.get_mut(number).filter(is_finished) else { return };
        connection.is_finished = true;
        self.count_finished();
    }

    #[cold]
    fn count_finished(&mut self) {
        self.finished_count += 1;
        if self.finished_count * 2 > self.connections.len() {
            self.connections.retain(|connection| !connection.is_finished);
            self.finished_count = 0;
            for (index, connection) in self.connections.iter().enumerate() {
                if let Some(index_slot) = self.indexes.get_mut(connection.number.0 as usize) {
                    *index_slot = index;
                }
            }
        }
    }
}
