//! Simulates connection setup when a fault prevents the client from reaching the server.
//!
//! The client's operating system retransmits its connection request (SYN) until one attempt gets through. Any requests that the
//! client sent in the meantime are then delivered. Kafka clients, including brokers that act as clients, time out before the
//! operating system does. The timeout starts at `socket.connection.setup.timeout.ms` and doubles after each failure, up to
//! `socket.connection.setup.timeout.max.ms`. The timeout returns to its initial value when a connection is established or the
//! client restarts.
//!
//! On a healthy link, a simulated connection is established instantly and needs no entry in the event queue.
//!
//! The SYN retransmission intervals were measured on Linux 6.18.

use std::collections::VecDeque;
use std::sync::Arc;

use super::faults::FaultTask;
use super::network::Flight;
use super::process::ProcessIndex;
use super::world::World;
use crate::choice::{ChoiceKind, Odds, Subject};
use crate::event::{CloseReason, ConnectionNumber, DropReason, FaultIndex, Purpose};
use crate::ids::ProcessId;
use crate::time::{Duration, Instant};

/// The times at which the operating system sends a SYN, relative to the first attempt. The last entry is the time at which the
/// connection attempt fails.
const QUESTIONS: [Duration; 12] = [
    Duration::ZERO,
    Duration::from_millis(1_000),
    Duration::from_millis(2_000),
    Duration::from_millis(3_000),
    Duration::from_millis(4_000),
    Duration::from_millis(5_000),
    Duration::from_millis(7_000),
    Duration::from_millis(11_300),
    Duration::from_millis(19_500),
    Duration::from_millis(35_600),
    Duration::from_millis(69_000),
    Duration::from_millis(134_700),
];
/// The `Subject` ID that identifies random choices about connection setup. This ID does not collide with any Kafka API key.
const CONNECTING: u64 = 2_000;

/// A connection that is still being established.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    since: Instant,
    /// The number of SYN attempts that have been lost.
    asked: usize,
    /// The time at which the client's connection setup timeout expires.
    gives_up: Instant,
    why: DropReason,
    fault: Option<FaultIndex>,
    /// The requests that are waiting for the connection, in send order.
    held: VecDeque<Arc<Flight>>,
}

impl Attempt {
    /// Returns the time of the next SYN or of the client's timeout, whichever comes first.
    fn due(&self) -> Instant {
        let next = QUESTIONS.get(self.asked).map_or(self.gives_up, |after| self.since.plus(*after));
        next.min(self.gives_up)
    }
}

/// The number of consecutive connection setup timeouts for each combination of client, server and connection `Purpose`.
pub(super) type SetupFailures = tribunal_model::sorted::SortedMap<(ProcessIndex, ProcessIndex, Purpose), u32>;

impl World {
    /// Starts establishing a new connection. If a fault blocks the handshake in either direction, the client's requests wait for
    /// the connection.
    pub(super) fn begin_connecting(&mut self, number: ConnectionNumber) {
        let Some((why, fault)) = self.obstacle(number) else { return self.reset_setup_timeout(number) };
        let since = self.now;
        let gives_up = since.plus(self.setup_timeout(number));
        let attempt = Attempt { since, asked: 1, gives_up, why, fault, held: VecDeque::new() };
        self.schedule_fault(attempt.due(), FaultTask::Connect(number));
        self.network.attempts.insert(number, attempt);
    }

    /// Returns the connections that a process is still trying to establish.
    pub(super) fn connecting_of(&self, client: ProcessIndex) -> Vec<(ProcessId, Purpose)> {
        if self.network.attempts.is_empty() {
            return Vec::new();
        }
        let connections = self.network.attempts.keys().filter_map(|number| self.network.get(*number));
        let own = connections.filter(|connection| connection.client == client);
        own.map(|connection| (self.id(connection.server), connection.purpose)).collect()
    }

    /// Holds a request until its connection is established. Returns the request if the connection is already established.
    pub(super) fn wait_for_connection(&mut self, flight: Arc<Flight>) -> Option<Arc<Flight>> {
        if self.network.attempts.is_empty() {
            return Some(flight);
        }
        let Some(attempt) = self.network.attempts.get_mut(&flight.connection) else { return Some(flight) };
        attempt.held.push_back(Arc::clone(&flight));
        let (why, fault) = (attempt.why, attempt.fault);
        if let Some(connection) = self.network.get_mut(flight.connection) {
            connection.in_flight += 1;
        }
        self.tell_held(&flight, why, fault);
        None
    }

    /// Retries the connection handshake, or fails the connection if the setup timeout has expired.
    pub(super) fn connect_again(&mut self, number: ConnectionNumber) {
        let Some(mut attempt) = self.network.attempts.remove(&number) else { return };
        let Some((client, server, purpose)) = self.network.get(number).map(|known| (known.client, known.server, known.purpose))
        else {
            return;
        };
        let peer = (client, server, purpose);
        if self.now >= attempt.gives_up || attempt.asked + 1 >= QUESTIONS.len() {
            *self.network.setup_failures.entry(peer).or_default() += 1;
            let (why, fault) = (attempt.why, attempt.fault);
            self.drop_unconnected(attempt, why, fault);
            return self.end_connection(number, CloseReason::SetupTimedOut);
        }
        if let Some((why, fault)) = self.obstacle(number) {
            attempt.asked += 1;
            (attempt.why, attempt.fault) = (why, fault);
            self.schedule_fault(attempt.due(), FaultTask::Connect(number));
            self.network.attempts.insert(number, attempt);
            return;
        }
        self.reset_setup_timeout(number);
        // The server may have restarted since the client started connecting.
        let incarnation = self.slots[server].incarnation;
        if let Some(connection) = self.network.get_mut(number) {
            connection.server_incarnation = incarnation;
        }
        for flight in attempt.held {
            let latency = self.latency_again(&flight);
            self.schedule(flight, latency);
        }
    }

    /// Resets the client's setup timeout after a handshake has reached the server (`ClusterConnectionStates.ready`). A server that
    /// is down refuses the connection, which does not reset the timeout.
    fn reset_setup_timeout(&mut self, number: ConnectionNumber) {
        if let Some(connection) = self.network.get(number).copied().filter(|connection| self.slots[connection.server].is_up) {
            self.network.setup_failures.remove(&(connection.client, connection.server, connection.purpose));
        }
    }

    /// Drops the waiting requests of a client that has abandoned its connection attempt.
    pub(super) fn stop_connecting(&mut self, number: ConnectionNumber, why: DropReason) {
        if let Some(attempt) = self.network.attempts.remove(&number) {
            self.drop_unconnected(attempt, why, None);
        }
    }

    fn drop_unconnected(&mut self, attempt: Attempt, why: DropReason, fault: Option<FaultIndex>) {
        for flight in attempt.held {
            self.drop_message(&flight, why, fault);
            self.network.landed(flight.connection);
        }
    }

    /// Returns the reason why the connection cannot be established now, if any.
    fn obstacle(&mut self, number: ConnectionNumber) -> Option<(DropReason, Option<FaultIndex>)> {
        let (client, server) = self.network.get(number).map(|connection| (connection.client, connection.server))?;
        let faults = &self.network.faults;
        if let Some(fault) = faults.cut(client, server).or_else(|| faults.cut(server, client)) {
            return Some((DropReason::Cut, Some(fault)));
        }
        if self.is_silent(server) {
            return Some((DropReason::DeadPeer, None));
        }
        // Make the random choice only if a packet loss fault is active.
        let (fault, ppm) = faults.for_message(client, server, None).loss?;
        let subject = Subject::link(self.id(client), self.id(server), CONNECTING);
        let is_lost = self.choices.choose(ChoiceKind::Loss, subject, Odds::Chance { ppm }) == 1;
        is_lost.then_some((DropReason::Loss, Some(fault)))
    }

    /// Returns the client's setup timeout for this connection.
    fn setup_timeout(&mut self, number: ConnectionNumber) -> Duration {
        let longest = QUESTIONS.last().copied().unwrap_or(Duration::ZERO);
        let Some(connection) = self.network.get(number).copied().filter(|connection| !connection.is_outside) else {
            // External clients enforce their own timeouts.
            return longest;
        };
        let (first, most) = self.setup.connection_setup_timeouts(connection.client);
        let peer = (connection.client, connection.server, connection.purpose);
        let failures = self.network.setup_failures.get(&peer).copied().unwrap_or(0);
        let usual = first.0.saturating_mul(1 << failures.min(16)).min(most.0);
        let odds = Odds::Range { low: usual - usual / 5, high: usual + usual / 5, quiet: usual };
        let subject =
            Subject::link(self.id(connection.client), self.id(connection.server), CONNECTING + connection.purpose.number());
        Duration(self.choices.choose(ChoiceKind::Backoff, subject, odds)).min(most).min(longest)
    }
}
