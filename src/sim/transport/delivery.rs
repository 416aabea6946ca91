//! Message delivery, from the sender's outbox through any link faults to the receiver.
//!
//! A message can be lost at send time, due to a network partition or packet loss. It can also be lost on arrival, due to a network
//! partition. In both cases, TCP retransmits the message (see `retransmission`). A message is dropped permanently if its receiver
//! no longer exists.
//!
//! Invariant: every sent message is eventually either delivered or dropped, and an event records the outcome.

use std::sync::Arc;

use super::network::{Body, Connection, Flight};
use super::process::{PendingInput, ProcessIndex};
use super::retransmission::Way;
use super::world::{Turn, World};
use crate::choice::{ChoiceKind, Odds, Subject};
use crate::context::{Effect, Input, Message, Outgoing, Payload, ReplyTo};
use crate::event::{Acks, CloseReason, ConnectionNumber, CrashKind, DropReason, FaultIndex, NetworkFact, Purpose};
use crate::ids::{ProcessId, Step};
use crate::protocol::Request;
use crate::scenario::MessageSpec;
use crate::time::{Duration, Instant, Trail};

/// The `Subject` ID that identifies random choices about connection resets. This ID does not collide with any Kafka API key.
const RESET: u64 = 1_000;
/// Adding this constant to a message's `Subject` ID gives the ID for random choices about its duplicate.
const COPY: u64 = 1 << 32;
/// The maximum extra delay of a duplicate request, which equals `request.timeout.ms` in the `fast` profile.
const LATE_COPY_MAX: Duration = Duration::from_secs(3);

/// Returns whether a request expects a response. A produce request with acks=0 gets no response.
pub(super) fn wants_answer(request: &Request) -> bool {
    !matches!(request, Request::Produce(produce) if produce.acks == Acks::None)
}

impl Body {
    /// Returns the [`Subject`] that identifies the random choices made for this message.
    pub(super) fn subject(&self, from: ProcessId, to: ProcessId) -> Subject {
        match self {
            Self::Request(_, request) => Subject::message(from, to, request.api() as u8, false),
            Self::Response(_, response) => Subject::message(from, to, response.api() as u8, true),
            Self::Reset(_) => Subject::link(from, to, RESET),
        }
    }

    /// Returns whether this message is a request that expects a response.
    pub(super) fn wants_answer(&self) -> bool {
        match self {
            Self::Request(_, request) => wants_answer(request),
            Self::Response(..) | Self::Reset(_) => false,
        }
    }

    pub(super) fn is_request(&self) -> bool {
        matches!(self, Self::Request(..))
    }

    /// Returns the message's API and direction, or `None` for a connection reset.
    pub(super) fn kind(&self) -> Option<MessageSpec> {
        match self {
            Self::Request(_, request) => Some(MessageSpec { api: request.api(), is_response: false }),
            Self::Response(_, response) => Some(MessageSpec { api: response.api(), is_response: true }),
            Self::Reset(_) => None,
        }
    }
}

impl World {
    /// Sends the messages and closes the connections that a process requested while handling an input.
    pub(super) fn apply_effects(&mut self, from: ProcessIndex, mut effects: Vec<Effect>) {
        for effect in effects.drain(..) {
            match effect {
                Effect::Send(outgoing) if self.network.answers.is_active() => self.send_with_answer_faults(from, outgoing),
                Effect::Send(outgoing) => self.send(from, outgoing),
                Effect::Close { server, purpose } => self.close(from, server, purpose),
                Effect::Disconnect { reply_to } => self.disconnect(reply_to.connection, Step::NONE),
                Effect::RefuseLogin { reply_to, cause } => self.refuse_connection(reply_to.connection, cause),
                Effect::HandOver(reply) => self.outside.hand_over(self.slots[from].id, *reply),
                // `World::end` terminates the process.
                Effect::Halt { .. } | Effect::Exit => {}
            }
        }
        self.events.reuse(effects);
    }

    /// Drops a message whose sender terminated before the message was sent.
    pub(super) fn drop_unsent(&mut self, from: ProcessIndex, outgoing: &Outgoing) {
        let Outgoing { sent, origin, to, .. } = *outgoing;
        let fact = NetworkFact::MessageDropped { sent, to, why: DropReason::SenderDied, fault: None };
        self.emit(self.id(from), Trail { cause: sent, origin }, fact);
    }

    /// Sends a message after applying any response faults. This method is used while response faults are active, and for responses
    /// that are not produced by a state machine step.
    pub(super) fn send_with_answer_faults(&mut self, from: ProcessIndex, outgoing: Outgoing) {
        if let Some(unharmed) = self.harm_answer(from, outgoing) {
            self.send(from, unharmed);
        }
    }

    // This function is on the hot path, because every message in a run passes through it. The function is inlined because it is
    // called from only one loop.
    #[inline(always)]
    fn send(&mut self, from: ProcessIndex, outgoing: Outgoing) {
        let Outgoing { sent, origin, to: receiver, payload } = outgoing;
        let to = self.index_of(receiver);
        match payload {
            Payload::Request { purpose, correlation, request } => {
                let connection = match self.network.route(from, to, purpose) {
                    Some(connection) => connection,
                    None => {
                        let connection = self.network.open(from, to, self.slots[to].incarnation, purpose);
                        let fact = NetworkFact::ConnectionOpened { server: receiver, purpose, connection };
                        self.emit(self.id(from), Trail { cause: sent, origin }, fact);
                        self.begin_connecting(connection);
                        connection
                    }
                };
                let (body, sequence) = (Body::Request(correlation, request), self.network.next_launch());
                self.launch(Flight { sent, origin, from, to, connection, purpose, body, sequence });
            }
            Payload::Response { reply_to: ReplyTo { connection, purpose, correlation, .. }, response } => {
                let (body, sequence) = (Body::Response(correlation, response), self.network.next_launch());
                let flight = Flight { sent, origin, from, to, connection, purpose, body, sequence };
                // The client may have closed the connection after sending the request, for example on a timeout.
                if self.network.get(connection).is_some_and(|connection| connection.is_open) {
                    self.launch(flight);
                } else {
                    self.drop_message(&flight, DropReason::Closed, None);
                }
                // Queue the connection's next requests behind the inputs that the server has already read.
                let next = self.network.next_requests(connection);
                self.slots[from].inbox.extend(next.into_iter().map(PendingInput::Message));
            }
        }
    }

    fn close(&mut self, client: ProcessIndex, server: ProcessId, purpose: Purpose) {
        let Some(connection) = self.network.route(client, self.index_of(server), purpose) else { return };
        if self.network.close(connection) {
            let fact = NetworkFact::ConnectionClosed { server, purpose, connection, why: CloseReason::ByClient };
            self.emit(self.id(client), Trail::NONE, fact);
            self.leave_connection(connection, DropReason::Closed);
        }
    }

    /// Cleans up after a client closes a connection or terminates. The client receives no more responses, but its in-flight
    /// requests may still arrive.
    pub(super) fn leave_connection(&mut self, connection: ConnectionNumber, why: DropReason) {
        self.discard_held(connection, Way::Responses, why);
        self.stop_connecting(connection, why);
        self.network.answers.forget_call(connection);
    }

    /// Resets the connections to a server that has terminated.
    pub(super) fn reset_connections(&mut self, server: ProcessIndex, kind: CrashKind) {
        // The operating system immediately closes the sockets of a terminated process. After a power failure, nothing closes the
        // sockets, so clients notice only when their requests time out.
        if kind != CrashKind::Process {
            return;
        }
        for number in self.network.connections_to(server) {
            let Some(client) = self.network.get(number).map(|connection| connection.client) else { continue };
            let subject = Subject::link(self.id(server), self.id(client), 0);
            // Only a pinned choice can suppress a reset, for example `pin = "reset b1->p1 = silence"`.
            if self.choices.choose(ChoiceKind::Reset, subject, Odds::Chance { ppm: 1_000_000 }) == 1 {
                self.reset(number, Step::NONE, CloseReason::Reset);
            } else if let Some(connection) = self.network.get_mut(number) {
                connection.is_reset_suppressed = true;
            }
        }
    }

    /// Closes a connection from the server side. The client finds out when the reset arrives, and any requests that reach the
    /// server in the meantime are dropped. `cause` is the event that explains the disconnect, if there is one.
    pub(super) fn disconnect(&mut self, number: ConnectionNumber, cause: Step) {
        self.close_by_server(number, cause, CloseReason::Reset);
    }

    pub(super) fn close_by_server(&mut self, number: ConnectionNumber, cause: Step, why: CloseReason) {
        self.reset(number, cause, why);
        if let Some(connection) = self.network.get_mut(number) {
            connection.is_closed_by_server = true;
            let server = connection.server;
            for flight in self.network.take_unread(server, Some(number)) {
                self.drop_message(&flight, DropReason::Closed, None);
            }
        }
    }

    /// Sends a connection reset to the client.
    fn reset(&mut self, number: ConnectionNumber, cause: Step, why: CloseReason) {
        let Some(connection) = self.network.get(number) else { return };
        if !connection.is_open || connection.is_reset_suppressed {
            return;
        }
        let (from, to, purpose) = (connection.server, connection.client, connection.purpose);
        let (body, sequence) = (Body::Reset(why), self.network.next_launch());
        self.launch(Flight { sent: Step::NONE, origin: cause, from, to, connection: number, purpose, body, sequence });
    }

    /// Puts a message on the network and applies any link faults.
    pub(super) fn launch(&mut self, flight: Flight) {
        // Choose the latency first, even if the message will be lost. Choosing the latency assigns the message a sequence number on
        // its link. The random choices for loss, delay and duplication reuse that number. As a result, a fault does not change the
        // random choices for later messages.
        let subject = flight.body.subject(self.id(flight.from), self.id(flight.to));
        let law = self.setup.latency(flight.from, flight.to);
        let (latency, nth) = self.choices.choose_counted(ChoiceKind::Latency, subject, law);
        // Wrap the message in an `Arc`, because it is large and would otherwise be copied on every call.
        let Some(flight) = self.wait_for_connection(Arc::new(flight)) else { return };
        let cut = self.network.faults.cut(flight.from, flight.to);
        let faults = self.network.faults.for_message(flight.from, flight.to, flight.body.kind());
        // Evaluate the random choice for message loss even if no fault is active, because a pinned choice can drop any message.
        let loss = Odds::Chance { ppm: faults.loss.map_or(0, |(_, ppm)| ppm) };
        let is_lost = cut.is_none() && self.choices.choose_nth(ChoiceKind::Loss, subject, nth, loss) == 1;
        if self.is_held_up(&flight) {
            self.count_in_flight(&flight);
            return self.wait_behind(&flight, cut.is_none() && !is_lost);
        }
        if cut.is_some() || is_lost {
            let (why, fault) =
                if cut.is_some() { (DropReason::Cut, cut) } else { (DropReason::Loss, faults.loss.map(|(fault, _)| fault)) };
            // Messages already in flight still arrive, because they were sent before the lost message.
            let way = Way::of(&flight.body);
            let passes_until = self.network.get_mut(flight.connection).map_or(Instant::ZERO, |known| *known.last_arrival(way));
            self.count_in_flight(&flight);
            return self.lose(flight, why, fault, passes_until);
        }
        if let Some(fault) = self.network.faults.cut(flight.to, flight.from) {
            self.miss_acknowledgement(&flight, fault);
        }
        let pinned = self.choices.pinned(ChoiceKind::Delay, subject, nth).map(|us| (None, Duration(us)));
        let delay = match faults.delay {
            Some((fault, by)) if pinned.is_none() => {
                let odds = Odds::Range { low: 0, high: faults.jitter.0, quiet: faults.jitter.0 / 2 };
                let more = self.choices.choose_nth(ChoiceKind::Delay, subject, nth, odds);
                Some((Some(fault), by.plus(Duration(more))))
            }
            _ => pinned,
        };
        if let Some((fault, by)) = delay {
            self.delay(&flight, fault, by);
        }
        let travel_time = Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, by)| by));
        let repeat = Odds::Chance { ppm: faults.duplicate.map_or(0, |(_, ppm)| ppm) };
        // TCP never delivers the same bytes twice, so a duplicate is modeled as a request that was resent on another connection.
        let is_repeated = flight.body.is_request() && self.choices.choose_nth(ChoiceKind::Duplicate, subject, nth, repeat) == 1;
        if is_repeated {
            let later = self.choices.choose_nth(ChoiceKind::Latency, subject.about(subject.what + COPY), nth, law);
            // One in four duplicate requests is delayed by up to a full request timeout, as if it were stuck in a queue.
            let wait = Odds::Range { low: 0, high: LATE_COPY_MAX.0, quiet: 0 };
            let wait = self.choices.choose_nth(ChoiceKind::Latency, subject.about(subject.what + 2 * COPY), nth, wait);
            // As in real Kafka, a late offset commit would rewind the consumer group. If transactions do not have separate producer
            // epochs, a late transaction marker would also end the next transaction.
            let may_wait = self.setup.has_transaction_epochs && !matches!(flight.body, Body::Request(_, Request::OffsetCommit(_)));
            let later = if wait.is_multiple_of(4) && may_wait { later + wait } else { later };
            self.repeat(&flight, travel_time.plus(Duration(later)), faults.duplicate.map(|(fault, _)| fault));
        }
        self.enqueue(flight, travel_time);
    }

    fn enqueue(&mut self, flight: Arc<Flight>, travel_time: Duration) {
        self.count_in_flight(&flight);
        self.schedule(flight, travel_time);
    }

    /// Counts the message as in flight, which keeps its connection from being removed.
    fn count_in_flight(&mut self, flight: &Flight) {
        if let Some(connection) = self.network.get_mut(flight.connection) {
            connection.in_flight += 1;
        }
    }

    /// Schedules a message to arrive after all earlier messages on its connection, and returns the arrival time.
    pub(super) fn schedule(&mut self, flight: Arc<Flight>, travel_time: Duration) -> Instant {
        let earliest = self.now.plus(travel_time);
        let Some(connection) = self.network.get_mut(flight.connection) else { return earliest };
        let last_arrival = connection.last_arrival(Way::of(&flight.body));
        // A connection preserves message order regardless of the randomly chosen latencies.
        let arrival = earliest.max(last_arrival.plus(Duration(1)));
        *last_arrival = arrival;
        self.queue.push_message(arrival, flight);
        arrival
    }

    fn delay(&mut self, flight: &Flight, fault: Option<FaultIndex>, by: Duration) {
        if flight.sent.some().is_some() {
            let fact = NetworkFact::MessageDelayed { sent: flight.sent, by_us: by.0, fault };
            self.emit(self.id(flight.from), Trail { cause: flight.sent, origin: flight.origin }, fact);
        }
        self.faults.add_impact(fault, |impact| impact.delayed += 1);
    }

    fn repeat(&mut self, flight: &Flight, travel_time: Duration, fault: Option<FaultIndex>) {
        let Some(connection) = self.network.open_for_copy(flight.connection) else { return };
        let fact = NetworkFact::MessageDuplicated { sent: flight.sent, to: self.id(flight.to), connection };
        self.emit(self.id(flight.from), Trail { cause: flight.sent, origin: flight.origin }, fact);
        self.faults.add_impact(fault, |impact| impact.duplicated += 1);
        let sequence = self.network.next_launch();
        self.enqueue(Arc::new(Flight { connection, sequence, ..flight.clone() }), travel_time);
    }

    /// Handles a message's arrival at its destination. If the receiver is idle, returns the [`Turn`] in which it processes the
    /// message.
    pub(super) fn arrive(&mut self, flight: Arc<Flight>) -> Option<Turn> {
        // Copy the connection state first, because the `landed` method removes a closed connection when its last message arrives.
        let connection = *self.network.get(flight.connection)?;
        if self.is_ahead(&flight) {
            let is_cut = self.network.faults.cut(flight.from, flight.to).is_some();
            self.wait_behind(&flight, !is_cut);
            return None;
        }
        if let Some(fault) = self.network.faults.cut(flight.from, flight.to) {
            self.lose(flight, DropReason::Cut, Some(fault), self.now);
            return None;
        }
        if flight.body.is_request() && self.is_silent(flight.to) {
            self.lose(flight, DropReason::DeadPeer, None, self.now);
            return None;
        }
        let to = flight.to;
        if flight.body.is_request() {
            let flight = self.take_request(flight, &connection)?;
            return self.deliver(to, PendingInput::Message(flight));
        }
        self.network.landed(flight.connection);
        if !connection.is_open {
            let why = if self.slots[to].is_up { DropReason::Closed } else { DropReason::DeadPeer };
            self.drop_message(&flight, why, None);
            return None;
        }
        if connection.is_outside {
            self.leave(flight);
            return None;
        }
        // A stalled disk does not stop a broker from handling heartbeat responses, because Kafka handles them on a separate thread.
        if flight.purpose == Purpose::Heartbeat && self.slots[to].can_heartbeat() {
            let (input, trail) = self.receive(flight)?;
            let Input::Message(message) = input else { return None };
            return Some(self.heartbeat_turn(to, Some(message), trail));
        }
        self.deliver(to, PendingInput::Message(flight))
    }

    /// Handles a request's arrival at its server. Returns the request if the server can read it now.
    fn take_request(&mut self, flight: Arc<Flight>, connection: &Connection) -> Option<Arc<Flight>> {
        let (number, receiver) = (flight.connection, &self.slots[flight.to]);
        let is_known = receiver.is_up && receiver.incarnation == connection.server_incarnation;
        if is_known && !connection.is_closed_by_server {
            // Call `admit` before `landed`, because `landed` removes the connection if it is closed and has no pending requests.
            let admitted = self.network.admit(flight);
            self.network.landed(number);
            return admitted;
        }
        self.network.landed(number);
        if is_known {
            self.drop_message(&flight, DropReason::Closed, None);
        } else {
            self.drop_message(&flight, DropReason::DeadPeer, None);
            // The operating system responds to traffic for an unknown socket with a reset, even if the server process is down.
            self.reset(number, Step::NONE, CloseReason::Reset);
        }
        None
    }

    /// Converts a delivered message into a state machine input, along with the events that caused the input. Returns `None` if the
    /// client closed the connection while the message was waiting, or if a response fault rejects the request.
    pub(super) fn receive(&mut self, flight: Arc<Flight>) -> Option<(Input, Trail)> {
        let receiver = self.id(flight.to);
        let from = self.id(flight.from);
        if !flight.body.is_request() && !self.network.get(flight.connection).is_some_and(|connection| connection.is_open) {
            self.drop_message(&flight, DropReason::Closed, None);
            return None;
        }
        let Flight { sent, origin, to, connection, purpose, .. } = *flight;
        if let Body::Reset(why) = flight.body {
            // Close the connection only when the client processes the reset. Until then, the client keeps sending requests on the
            // connection, and those requests are lost.
            self.network.close(connection);
            // The server has closed the connection or terminated, so no pending request can be delivered.
            self.discard_held(connection, Way::Requests, DropReason::Closed);
            self.leave_connection(connection, DropReason::Closed);
            let fact = NetworkFact::ConnectionClosed { server: from, purpose, connection, why };
            let closed = self.emit(receiver, Trail { cause: origin, ..Trail::NONE }, fact);
            let message = match why {
                CloseReason::SetupTimedOut | CloseReason::Refused => Message::Unconnected { from, purpose },
                CloseReason::ByClient | CloseReason::Reset => Message::Disconnected { from, purpose },
            };
            let input = Input::Message(message);
            return Some((input, Trail { cause: closed, origin: Step::NONE }));
        }
        let fact = NetworkFact::MessageDelivered { sent, from, connection };
        let cause = self.emit(receiver, Trail { cause: sent, origin }, fact);
        let message = match Arc::unwrap_or_clone(flight).body {
            Body::Request(correlation, request) => {
                let reply_to = ReplyTo { client: from, connection, purpose, correlation, origin: sent };
                if self.network.answers.is_active() && self.refuses(to, &request, reply_to, cause) {
                    return None;
                }
                Message::Request { from, reply_to, request }
            }
            Body::Response(correlation, response) => Message::Response { from, purpose, correlation, response },
            Body::Reset(_) => Message::Disconnected { from, purpose },
        };
        Some((Input::Message(message), Trail { cause, origin }))
    }

    /// Records that a message was dropped. No event is emitted for a dropped connection reset, because resets are not sent by a
    /// state machine.
    pub(super) fn drop_message(&mut self, flight: &Flight, why: DropReason, fault: Option<FaultIndex>) {
        if flight.sent.some().is_some() {
            let fact = NetworkFact::MessageDropped { sent: flight.sent, to: self.id(flight.to), why, fault };
            self.emit(self.id(flight.from), Trail { cause: flight.sent, origin: flight.origin }, fact);
        }
        self.faults.add_impact(fault, |impact| impact.dropped += 1);
    }
}
