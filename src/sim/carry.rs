//! The way of a message: from the outbox of its sender, through the faults of its link, to a turn of its receiver.
//!
//! A link may lose a message when it leaves (cut, loss) and when it arrives (cut); then TCP sends it again, see `retransmission`. It is
//! lost for good when nobody is left to receive it.
//!
//! Invariant: each message that was sent is later either delivered or dropped, and that is an event.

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

/// The subject of choices about resets. No API has this number.
const RESET: u64 = 1_000;
/// Added to the subject of a message for choices about its second copy.
const COPY: u64 = 1 << 32;
/// `request.timeout.ms` of the profile `fast`.
const LATE_COPY_MAX: Duration = Duration::from_secs(3);

/// Whether the server answers a request: a producer with acks=0 gets no answer.
pub(super) fn wants_answer(request: &Request) -> bool {
    !matches!(request, Request::Produce(produce) if produce.acks == Acks::None)
}

impl Body {
    /// The subject of choices about this message.
    pub(super) fn subject(&self, from: ProcessId, to: ProcessId) -> Subject {
        match self {
            Self::Request(_, request) => Subject::message(from, to, request.api() as u8, false),
            Self::Response(_, response) => Subject::message(from, to, response.api() as u8, true),
            Self::Reset(_) => Subject::link(from, to, RESET),
        }
    }

    /// Whether the server answers it.
    pub(super) fn wants_answer(&self) -> bool {
        match self {
            Self::Request(_, request) => wants_answer(request),
            Self::Response(..) | Self::Reset(_) => false,
        }
    }

    pub(super) fn is_request(&self) -> bool {
        matches!(self, Self::Request(..))
    }

    /// `None` for a reset.
    pub(super) fn kind(&self) -> Option<MessageSpec> {
        match self {
            Self::Request(_, request) => Some(MessageSpec { api: request.api(), is_response: false }),
            Self::Response(_, response) => Some(MessageSpec { api: response.api(), is_response: true }),
            Self::Reset(_) => None,
        }
    }
}

impl World {
    /// Sends the messages of a turn and closes the connections that it closes.
    pub(super) fn apply_effects(&mut self, from: ProcessIndex, mut effects: Vec<Effect>) {
        for effect in effects.drain(..) {
            match effect {
                Effect::Send(outgoing) if self.network.answers.is_active() => self.send_with_answer_faults(from, outgoing),
                Effect::Send(outgoing) => self.send(from, outgoing),
                Effect::Close { server, purpose } => self.close(from, server, purpose),
                Effect::Disconnect { reply_to } => self.disconnect(reply_to.connection, Step::NONE),
                Effect::RefuseLogin { reply_to, cause } => self.refuse_connection(reply_to.connection, cause),
                Effect::HandOver(reply) => self.outside.hand_over(self.slots[from].id, *reply),
                // `World::end` ends the process.
                Effect::Halt { .. } | Effect::Exit => {}
            }
        }
        self.events.reuse(effects);
    }

    /// Drops a message whose sender has ended before it left.
    pub(super) fn drop_unsent(&mut self, from: ProcessIndex, outgoing: &Outgoing) {
        let Outgoing { sent, origin, to, .. } = *outgoing;
        let fact = NetworkFact::MessageDropped { sent, to, why: DropReason::SenderDied, fault: None };
        self.emit(self.id(from), Trail { cause: sent, origin }, fact);
    }

    /// The same while answers are harmed, or for an answer that no turn has sent.
    pub(super) fn send_with_answer_faults(&mut self, from: ProcessIndex, outgoing: Outgoing) {
        if let Some(unharmed) = self.harm_answer(from, outgoing) {
            self.send(from, unharmed);
        }
    }

    // Every message of a run comes through here, from one loop.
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
                // The client may have closed the connection since its request, for example after a timeout.
                if self.network.get(connection).is_some_and(|connection| connection.is_open) {
                    self.launch(flight);
                } else {
                    self.drop_message(&flight, DropReason::Closed, None);
                }
                // Behind the inputs that wait already: those have been read.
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

    /// A client has closed a connection, or has ended: it takes no answer any more. The requests that it has sent may still arrive.
    pub(super) fn leave_connection(&mut self, connection: ConnectionNumber, why: DropReason) {
        self.discard_held(connection, Way::Responses, why);
        self.stop_connecting(connection, why);
        self.network.answers.forget_call(connection);
    }

    /// Closes the connections to a server that has ended.
    pub(super) fn reset_connections(&mut self, server: ProcessIndex, kind: CrashKind) {
        // The operating system closes the sockets of an ended process at once. A machine without power closes nothing, and its
        // clients notice only by their timeouts.
        if kind != CrashKind::Process {
            return;
        }
        for number in self.network.connections_to(server) {
            let Some(client) = self.network.get(number).map(|connection| connection.client) else { continue };
            let subject = Subject::link(self.id(server), self.id(client), 0);
            // Only a pin suppresses a reset: `pin = "reset b1->p1 = silence"`.
            if self.choices.choose(ChoiceKind::Reset, subject, Odds::Chance { ppm: 1_000_000 }) == 1 {
                self.reset(number, Step::NONE, CloseReason::Reset);
            } else if let Some(connection) = self.network.get_mut(number) {
                connection.is_reset_suppressed = true;
            }
        }
    }

    /// A server closes a connection. The client learns of it when the reset arrives; requests that arrive until then are dropped.
    /// `cause`: an event that explains it, if the trace has one.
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

    /// Sends a reset to the client of a connection.
    fn reset(&mut self, number: ConnectionNumber, cause: Step, why: CloseReason) {
        let Some(connection) = self.network.get(number) else { return };
        if !connection.is_open || connection.is_reset_suppressed {
            return;
        }
        let (from, to, purpose) = (connection.server, connection.client, connection.purpose);
        let (body, sequence) = (Body::Reset(why), self.network.next_launch());
        self.launch(Flight { sent: Step::NONE, origin: cause, from, to, connection: number, purpose, body, sequence });
    }

    /// Sends a message.
    pub(super) fn launch(&mut self, flight: Flight) {
        // The latency is drawn first, even for a message that is lost: its draw numbers the message on its link, and the choices of
        // loss, delay and duplication use the same number. So a fault does not change the choices of later messages.
        let subject = flight.body.subject(self.id(flight.from), self.id(flight.to));
        let law = self.setup.latency(flight.from, flight.to);
        let (latency, nth) = self.choices.choose_counted(ChoiceKind::Latency, subject, law);
        // Shared from here on: a message is large, and each function that takes it would copy it.
        let Some(flight) = self.wait_for_connection(Arc::new(flight)) else { return };
        let cut = self.network.faults.cut(flight.from, flight.to);
        let faults = self.network.faults.for_message(flight.from, flight.to, flight.body.kind());
        // Asked without a fault as well, since a pin may lose any message.
        let loss = Odds::Chance { ppm: faults.loss.map_or(0, |(_, ppm)| ppm) };
        let is_lost = cut.is_none() && self.choices.choose_nth(ChoiceKind::Loss, subject, nth, loss) == 1;
        if self.is_held_up(&flight) {
            self.count_in_flight(&flight);
            return self.wait_behind(&flight, cut.is_none() && !is_lost);
        }
        if cut.is_some() || is_lost {
            let (why, fault) =
                if cut.is_some() { (DropReason::Cut, cut) } else { (DropReason::Loss, faults.loss.map(|(fault, _)| fault)) };
            // Messages that are in flight already were sent before the lost one, so they still arrive.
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
        // TCP never delivers bytes twice. What arrives twice is a request that was sent again on another connection.
        let is_repeated = flight.body.is_request() && self.choices.choose_nth(ChoiceKind::Duplicate, subject, nth, repeat) == 1;
        if is_repeated {
            let later = self.choices.choose_nth(ChoiceKind::Latency, subject.about(subject.what + COPY), nth, law);
            // One copy in four has waited in a queue: it arrives as late as its client would have waited for the answer.
            let wait = Odds::Range { low: 0, high: LATE_COPY_MAX.0, quiet: 0 };
            let wait = self.choices.choose_nth(ChoiceKind::Latency, subject.about(subject.what + 2 * COPY), nth, wait);
            // A late commit sets its group back, and without an epoch for each transaction a late marker ends the next one. On Kafka, too.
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

    /// From now on the message keeps its connection.
    fn count_in_flight(&mut self, flight: &Flight) {
        if let Some(connection) = self.network.get_mut(flight.connection) {
            connection.in_flight += 1;
        }
    }

    /// Lets a message in flight arrive, behind those that were sent before it. Returns the time.
    pub(super) fn schedule(&mut self, flight: Arc<Flight>, travel_time: Duration) -> Instant {
        let earliest = self.now.plus(travel_time);
        let Some(connection) = self.network.get_mut(flight.connection) else { return earliest };
        let last_arrival = connection.last_arrival(Way::of(&flight.body));
        // A connection keeps the order of its messages, whatever latencies were drawn.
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

    /// A message arrives at its receiver's machine. Returns the turn that handles it, if the receiver is free.
    pub(super) fn arrive(&mut self, flight: Arc<Flight>) -> Option<Turn> {
        // A copy, since `landed` forgets a closed connection with its last message.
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
        // A stalled disk does not keep a broker from handling the answers to its heartbeats: they have their own thread in Kafka.
        if flight.purpose == Purpose::Heartbeat && self.slots[to].can_heartbeat() {
            let (input, trail) = self.receive(flight)?;
            let Input::Message(message) = input else { return None };
            return Some(self.heartbeat_turn(to, Some(message), trail));
        }
        self.deliver(to, PendingInput::Message(flight))
    }

    /// A request arrives at the machine of its server. Returns it if the server reads it now.
    fn take_request(&mut self, flight: Arc<Flight>, connection: &Connection) -> Option<Arc<Flight>> {
        let (number, receiver) = (flight.connection, &self.slots[flight.to]);
        let is_known = receiver.is_up && receiver.incarnation == connection.server_incarnation;
        if is_known && !connection.is_closed_by_server {
            // Before it has landed: a closed connection is forgotten when nothing of it is left to do.
            let admitted = self.network.admit(flight);
            self.network.landed(number);
            return admitted;
        }
        self.network.landed(number);
        if is_known {
            self.drop_message(&flight, DropReason::Closed, None);
        } else {
            self.drop_message(&flight, DropReason::DeadPeer, None);
            // The operating system answers for a socket that does not exist with a reset, even if no process runs.
            self.reset(number, Step::NONE, CloseReason::Reset);
        }
        None
    }

    /// A process takes a message that has arrived. Returns the input and its causes, or `None` when the client has closed the
    /// connection while the message waited.
    pub(super) fn receive(&mut self, flight: Arc<Flight>) -> Option<(Input, Trail)> {
        let receiver = self.id(flight.to);
        let from = self.id(flight.from);
        if !flight.body.is_request() && !self.network.get(flight.connection).is_some_and(|connection| connection.is_open) {
            self.drop_message(&flight, DropReason::Closed, None);
            return None;
        }
        let Flight { sent, origin, to, connection, purpose, .. } = *flight;
        if let Body::Reset(why) = flight.body {
            // Not before the client takes the reset: until then it sends on this connection, and those requests are lost.
            self.network.close(connection);
            // The server has closed it, or is gone, so nothing that waits can arrive.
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

    /// Records that a message does not arrive. A reset is lost without an event, as no machine has sent it.
    pub(super) fn drop_message(&mut self, flight: &Flight, why: DropReason, fault: Option<FaultIndex>) {
        if flight.sent.some().is_some() {
            let fact = NetworkFact::MessageDropped { sent: flight.sent, to: self.id(flight.to), why, fault };
            self.emit(self.id(flight.from), Trail { cause: flight.sent, origin: flight.origin }, fact);
        }
        self.faults.add_impact(fault, |impact| impact.dropped += 1);
    }
}
