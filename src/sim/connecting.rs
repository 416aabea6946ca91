//! How a connection comes about while a fault keeps its client from the server.
//!
//! The client's system asks again and again. Its first question that gets through connects, and what the client has sent meanwhile
//! follows. Kafka's clients, and brokers as clients, give up before the system does: after `socket.connection.setup.timeout.ms`, and
//! after twice that time when it happens again, up to `socket.connection.setup.timeout.max.ms`.
//!
//! On a good link a connection takes no time here, and needs no entry in the queue.
//!
//! The times between two questions were measured with Linux 6.18.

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

/// When a system asks, after the beginning. At the last of these times it gives up.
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
/// The subject of choices about connecting. No API has this number.
const CONNECTING: u64 = 2_000;

/// A connection that does not exist yet.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    since: Instant,
    /// How many questions were lost.
    asked: usize,
    /// When the client gives up.
    gives_up: Instant,
    why: DropReason,
    fault: Option<FaultIndex>,
    /// The requests that wait for the connection, in order.
    held: VecDeque<Arc<Flight>>,
}

impl Attempt {
    /// The time of the next question, or that at which the client gives up.
    fn due(&self) -> Instant {
        let next = QUESTIONS.get(self.asked).map_or(self.gives_up, |after| self.since.plus(*after));
        next.min(self.gives_up)
    }
}

/// How often a client has given up in vain, by server and purpose, since it was connected last.
pub(super) type SetupFailures = tribunal_model::sorted::SortedMap<(ProcessIndex, ProcessIndex, Purpose), u32>;

impl World {
    /// A client has opened a connection. If a fault keeps its question from the server, or the answer from the client, its requests wait.
    pub(super) fn begin_connecting(&mut self, number: ConnectionNumber) {
        let Some((why, fault)) = self.obstacle(number) else { return };
        let since = self.now;
        let gives_up = since.plus(self.setup_timeout(number));
        let attempt = Attempt { since, asked: 1, gives_up, why, fault, held: VecDeque::new() };
        self.schedule_fault(attempt.due(), FaultTask::Connect(number));
        self.network.attempts.insert(number, attempt);
    }

    /// The connections that a process has opened and that do not exist yet.
    pub(super) fn connecting_of(&self, client: ProcessIndex) -> Vec<(ProcessId, Purpose)> {
        if self.network.attempts.is_empty() {
            return Vec::new();
        }
        let connections = self.network.attempts.keys().filter_map(|number| self.network.get(*number));
        let own = connections.filter(|connection| connection.client == client);
        own.map(|connection| (self.id(connection.server), connection.purpose)).collect()
    }

    /// Keeps a request whose connection does not exist yet. Returns it if the connection does.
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

    /// The client's system asks again, or the client gives up.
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
        self.network.setup_failures.remove(&peer);
        // The server may have been restarted since the client began.
        let incarnation = self.slots[server].incarnation;
        if let Some(connection) = self.network.get_mut(number) {
            connection.server_incarnation = incarnation;
        }
        for flight in attempt.held {
            let latency = self.latency_again(&flight);
            self.schedule(flight, latency);
        }
    }

    /// Drops the requests of a client that does not wait for its connection any more.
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

    /// What keeps a client from being connected now.
    fn obstacle(&mut self, number: ConnectionNumber) -> Option<(DropReason, Option<FaultIndex>)> {
        let (client, server) = self.network.get(number).map(|connection| (connection.client, connection.server))?;
        let faults = &self.network.faults;
        if let Some(fault) = faults.cut(client, server).or_else(|| faults.cut(server, client)) {
            return Some((DropReason::Cut, Some(fault)));
        }
        if self.is_silent(server) {
            return Some((DropReason::DeadPeer, None));
        }
        // Only with a fault: without one no choice comes up.
        let (fault, ppm) = faults.for_message(client, server, None).loss?;
        let subject = Subject::link(self.id(client), self.id(server), CONNECTING);
        let is_lost = self.choices.choose(ChoiceKind::Loss, subject, Odds::Chance { ppm }) == 1;
        is_lost.then_some((DropReason::Loss, Some(fault)))
    }

    /// How long the client waits for this connection.
    fn setup_timeout(&mut self, number: ConnectionNumber) -> Duration {
        let longest = QUESTIONS.last().copied().unwrap_or(Duration::ZERO);
        let Some(connection) = self.network.get(number).copied().filter(|connection| !connection.is_outside) else {
            // An application has its own time-outs.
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
