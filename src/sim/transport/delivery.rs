//! Message delivery, from the sender's outbox through any link faults to the receiver.
//!
//! A message can be lost at send time, due to a network partition or packet loss. It can also be
//! lost on arrival, due to a network partition. In both cases, TCP retransmits the message (see
//! `retransmission`). A message is dropped permanently if its receiver no longer exists.
//!
//! Invariant: every sent message is eventually either delivered or dropped, and an event records
//! the outcome.

use std::sync::Arc;

use super::network::{Body, BoxedMessage, Connection, InFlightMessage, OpenReason};
use super::retransmission::Direction;
use super::{Admission, Inbound, Transport, UndeliveredMessages};
use crate::env::SimEnv;
use crate::process::{Instance, ProcessIndex, Slots};
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::{Message, Outgoing, Payload, ReplyTo};
use tribunal_model::event::{
    Acks, CloseReason, ConnectionNumber, CrashKind, DropReason, FaultIndex, MessageFacts,
    NetworkFact, Purpose,
};
use tribunal_model::ids::{CorrelationId, ProcessId, Step};
use tribunal_model::protocol::Request;
use tribunal_model::time::{CausalContext, Duration, Instant};
use tribunal_scenario::MessageSpec;

/// The `Subject` ID that identifies random choices about connection resets. This ID does not
/// collide with any Kafka API key.
const RESET_SUBJECT: u64 = 1_000;
/// Adding this constant to a message's `Subject` ID gives the ID for random choices about its
/// duplicate.
const DUPLICATE_SUBJECT: u64 = 1 << 32;
/// The maximum extra delay of a duplicate request, which equals `request.timeout.ms` in the `fast`
/// profile.
const DUPLICATE_DELAY_MAX: Duration = Duration::from_secs(3);

impl Body {
    /// Returns the [`Subject`] that identifies the random choices made for this message.
    pub(super) fn subject(&self, from: ProcessId, to: ProcessId) -> Subject {
        match self {
            Self::Request(_, request) => Subject::message(from, to, request.api() as u8, false),
            Self::Response(_, response) => Subject::message(from, to, response.api() as u8, true),
            Self::Reset(_) => Subject::link(from, to, RESET_SUBJECT),
        }
    }

    /// Returns whether this message is a request that expects a response. A produce request with
    /// acks=0 gets no response.
    pub(super) fn expects_response(&self) -> bool {
        self.is_request()
            && !matches!(
                self,
                Self::Request(_, Request::Produce(produce)) if produce.acks == Acks::None
            )
    }

    pub fn is_request(&self) -> bool {
        matches!(self, Self::Request(..))
    }

    /// Returns the message's API and direction, or `None` for a connection reset.
    pub(super) fn kind(&self) -> Option<MessageSpec> {
        match self {
            Self::Request(_, request) => {
                Some(MessageSpec { api: request.api(), is_response: false })
            }
            Self::Response(_, response) => {
                Some(MessageSpec { api: response.api(), is_response: true })
            }
            Self::Reset(_) => None,
        }
    }
}

impl InFlightMessage {
    /// Emits an event about this message on behalf of its sender. A connection reset has no such
    /// events, because resets are not sent by a state machine.
    #[track_caller]
    pub(super) fn report(&self, fact: NetworkFact, env: &mut SimEnv) {
        if self.sent.to_option().is_some() {
            env.emit(env.id(self.from), self.causal_context(), fact);
        }
    }

    /// Emits the event for the delivery of this message, and returns the causes of the receiver's
    /// next events.
    #[inline(always)]
    fn report_delivery(&self, env: &mut SimEnv) -> CausalContext {
        let fact = NetworkFact::MessageDelivered {
            sent: self.sent,
            from: env.id(self.from),
            connection: self.connection,
        };
        CausalContext {
            cause: env.events.emit(env.now, env.id(self.to), self.causal_context(), fact.into()),
            origin: self.origin,
        }
    }

    pub(super) fn report_drop(
        &self,
        reason: DropReason,
        fault: Option<FaultIndex>,
        env: &mut SimEnv,
    ) {
        self.report(
            NetworkFact::MessageDropped {
                sent: self.sent,
                to: env.id(self.to),
                why: reason,
                fault,
            },
            env,
        );
        env.add_impact(fault, |impact| impact.dropped += 1);
    }
}

impl Transport {
    /// Sends a message that a process has produced. If the message is a response, returns the
    /// requests on its connection that the server may now read.
    // Every message in a run passes through this function.
    #[inline(always)]
    pub fn send(
        &mut self,
        from: ProcessIndex,
        mut outgoing: Outgoing,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Vec<BoxedMessage> {
        if self.response_faults.is_active() {
            let Some(unaffected) = self.apply_response_faults(from, outgoing, env) else {
                return Vec::new();
            };
            outgoing = unaffected;
        }
        let Outgoing { sent, origin, to: receiver, payload } = outgoing;
        // A corrupted quorum-state file can name a leader that does not exist.
        let Some(to) = env.setup.find_index(receiver) else { return Vec::new() };
        match payload {
            Payload::Request { purpose, correlation, request } => {
                let route = self
                    .network
                    .route(from, to, purpose)
                    .filter(|number| !self.close_if_idle(*number, env));
                let connection = route.unwrap_or_else(|| {
                    let opened =
                        self.network.open(from, slots.instance(to), purpose, OpenReason::Process);
                    self.begin_connecting(opened, CausalContext { cause: sent, origin }, slots, env)
                });
                let (body, sequence) =
                    (Body::Request(correlation, request), self.network.next_sequence());
                let message = self.network.boxed(InFlightMessage {
                    sent,
                    origin,
                    from,
                    to,
                    connection,
                    purpose,
                    body,
                    sequence,
                    throttle: Duration::ZERO,
                });
                self.transmit(message, env);
                Vec::new()
            }
            Payload::Response {
                reply_to: ReplyTo { connection, purpose, correlation, .. },
                response,
            } => {
                let (body, sequence) =
                    (Body::Response(correlation, response), self.network.next_sequence());
                let throttle = self
                    .network
                    .get_mut(connection)
                    .map_or(Duration::ZERO, Connection::take_throttle);
                let message = self.network.boxed(InFlightMessage {
                    sent,
                    origin,
                    from,
                    to,
                    connection,
                    purpose,
                    body,
                    sequence,
                    throttle,
                });
                // The client may have closed the connection after sending the request, for example
                // on a timeout.
                if self.is_open(connection) {
                    self.transmit(message, env);
                } else {
                    message.report_drop(DropReason::Closed, None, env);
                }
                self.network.next_requests(connection)
            }
        }
    }

    /// Opens a connection for an external client, which may have several connections to the same
    /// server.
    pub fn connect_external(
        &mut self,
        client: ProcessId,
        server: ProcessId,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> ConnectionNumber {
        let opened = self.network.open(
            env.index_of(client),
            slots.instance(env.index_of(server)),
            Purpose::Client,
            OpenReason::External,
        );
        self.begin_connecting(opened, CausalContext::NONE, slots, env)
    }

    /// Sends a request on an external client's connection.
    pub fn send_external(
        &mut self,
        connection: ConnectionNumber,
        correlation: CorrelationId,
        request: Request,
        env: &mut SimEnv,
    ) {
        let Some(&Connection { client: from, server: to, purpose, .. }) =
            self.network.get(connection)
        else {
            return;
        };
        if let (
            Request::JoinGroup(_)
            | Request::ConsumerGroupHeartbeat(_)
            | Request::ShareGroupHeartbeat(_),
            Some(group),
        ) = (&request, request.group())
        {
            let client = env.id(from);
            Arc::make_mut(&mut env.roles).add_external_member(group, client);
        }
        let message = MessageFacts { correlation, ..request.facts() };
        let sent = env.emit(
            env.id(from),
            CausalContext::NONE,
            NetworkFact::MessageSent { to: env.id(to), message },
        );
        let (body, sequence) = (Body::Request(correlation, request), self.network.next_sequence());
        self.transmit(
            Box::new(InFlightMessage {
                sent,
                origin: sent,
                from,
                to,
                connection,
                purpose,
                body,
                sequence,
                throttle: Duration::ZERO,
            }),
            env,
        );
    }

    /// Closes a simulated client's connection to a server, if the client has one for this purpose.
    pub fn close_route(
        &mut self,
        client: ProcessIndex,
        server: ProcessId,
        purpose: Purpose,
        env: &mut SimEnv,
    ) {
        if let Some(server) = env.setup.find_index(server)
            && let Some(connection) = self.network.route(client, server, purpose)
        {
            self.close(connection, env);
        }
    }

    /// Closes the client's end of a connection.
    pub fn close(&mut self, connection: ConnectionNumber, env: &mut SimEnv) {
        let Some(&Connection { client, server, purpose, .. }) = self.network.get(connection) else {
            return;
        };
        self.schedule_hangup(connection, env);
        if self.network.close(connection) {
            let fact = NetworkFact::ConnectionClosed {
                server: env.id(server),
                purpose,
                connection,
                why: CloseReason::ByClient,
            };
            env.emit(env.id(client), CausalContext::NONE, fact);
            self.release_connection(connection, DropReason::Closed, env);
        }
    }

    /// Cleans up after a client closes a connection or terminates. The client receives no more
    /// responses, but its in-flight requests may still arrive.
    fn release_connection(
        &mut self,
        connection: ConnectionNumber,
        reason: DropReason,
        env: &mut SimEnv,
    ) {
        self.discard_blocked(connection, Direction::Responses, reason, env);
        self.stop_connecting(connection, reason, env);
        self.response_faults.forget_call(connection);
        self.client_ids.remove(&connection);
    }

    /// Drops the messages of a process that has terminated, and closes its connections.
    pub fn end_process(
        &mut self,
        index: ProcessIndex,
        kind: CrashKind,
        (unsent, unread): UndeliveredMessages,
        env: &mut SimEnv,
    ) {
        let delayed = self.response_faults.end_server(index, |number| {
            self.network.get(number).is_none_or(|conn| conn.server == index)
        });
        // The trace already shows these messages as sent, so it must also show that they were
        // dropped.
        for Outgoing { sent, origin, to, .. } in unsent.into_iter().chain(delayed) {
            let fact =
                NetworkFact::MessageDropped { sent, to, why: DropReason::SenderDied, fault: None };
            env.emit(env.id(index), CausalContext { cause: sent, origin }, fact);
        }
        for message in unread.into_iter().chain(self.network.take_unread(index, None)) {
            message.report_drop(DropReason::DeadPeer, None, env);
        }
        self.discard_retransmissions(index, kind, env);
        self.watched.retain(|_, (_, server)| *server != index);
        self.setup_failures.retain(|(client, ..), _| *client != index);
        // Close the process's own connections before sending resets. A server in combined mode
        // connects to itself, and must not send itself a connection reset.
        for connection in self.network.close_client(index) {
            if kind == CrashKind::Process {
                self.schedule_hangup(connection, env);
            }
            self.release_connection(connection, DropReason::DeadPeer, env);
        }
        self.reset_connections(index, kind, env);
    }

    /// Resets the connections to a server that has terminated.
    fn reset_connections(&mut self, server: ProcessIndex, kind: CrashKind, env: &mut SimEnv) {
        // The operating system immediately closes the sockets of a terminated process. After a
        // power failure, nothing closes the sockets, so clients notice only when their requests
        // time out.
        if kind != CrashKind::Process {
            return;
        }
        for Connection { number, client, .. } in self.network.connections_to(server) {
            let subject = Subject::link(env.id(server), env.id(client), 0);
            // Only a pinned choice can suppress a reset, for example
            // `pin = "reset b1->p1 = silence"`.
            if env.choices.choose(
                ChoiceKind::Reset,
                subject,
                Distribution::Chance { ppm: 1_000_000 },
            ) == 1
            {
                self.reset(number, Step::NONE, CloseReason::Reset, env);
            } else if let Some(connection) = self.network.get_mut(number) {
                connection.is_reset_suppressed = true;
            }
        }
    }

    /// Closes a connection from the server side. The client finds out when the reset arrives, and
    /// any requests that reach the server in the meantime are dropped. `cause` is the event that
    /// explains the disconnect, if there is one.
    pub fn close_by_server(
        &mut self,
        number: ConnectionNumber,
        cause: Step,
        reason: CloseReason,
        env: &mut SimEnv,
    ) {
        self.reset(number, cause, reason, env);
        self.schedule_hangup(number, env);
        if let Some(connection) = self.network.get_mut(number) {
            connection.is_closed_by_server = true;
            let server = connection.server;
            for message in self.network.take_unread(server, Some(number)) {
                message.report_drop(DropReason::Closed, None, env);
            }
        }
    }

    /// Sends a connection reset to the client.
    pub(super) fn reset(
        &mut self,
        number: ConnectionNumber,
        cause: Step,
        reason: CloseReason,
        env: &mut SimEnv,
    ) {
        if let Some(&connection) =
            self.network.get(number).filter(|conn| conn.is_open && !conn.is_reset_suppressed)
        {
            let reset = self.network.reset(connection, cause, reason);
            self.transmit(Box::new(reset), env);
        }
    }

    /// Puts a message on the network and applies any link faults.
    fn transmit(&mut self, message: BoxedMessage, env: &mut SimEnv) {
        // Choose the latency first, even if the message will be lost. Choosing the latency assigns
        // the message a sequence number on its link. The random choices for loss, delay and
        // duplication reuse that number. As a result, a fault does not change the random choices
        // for later messages.
        let subject = message.body.subject(env.id(message.from), env.id(message.to));
        let latency_range = env.setup.latencies.between(message.from, message.to);
        let (latency, nth) =
            env.choices.choose_counted(ChoiceKind::Latency, subject, latency_range);
        self.record_traffic(&message, env);
        let Some(message) = self.wait_for_connection(message, env) else { return };
        // Without a link fault or a pinned choice, nothing can lose, delay or duplicate a message.
        if self.may_drop_connections
            || env.choices.has_pins()
            || self.links.affects(message.from, message.to)
            || self.is_blocked(&message)
        {
            self.transmit_with_faults(message, subject, (latency, nth), env);
        } else {
            self.schedule(message, Duration(latency), env);
        }
    }

    /// Applies link faults and pinned choices to the `nth` message with this subject.
    #[inline(never)]
    fn transmit_with_faults(
        &mut self,
        message: BoxedMessage,
        subject: Subject,
        (latency, nth): (u64, u32),
        env: &mut SimEnv,
    ) {
        let blocked = self.blocking_fault(&message);
        let faults = self.links.for_message(message.from, message.to, message.body.kind());
        // Evaluate the random choice for message loss even if no fault is active, because a pinned
        // choice can drop any message.
        let loss = Distribution::Chance { ppm: faults.loss.map_or(0, |(_, ppm)| ppm) };
        let is_lost =
            blocked.is_none() && env.choices.choose_nth(ChoiceKind::Loss, subject, nth, loss) == 1;
        if self.is_blocked(&message) {
            return self.queue_behind_loss(message, blocked.is_none() && !is_lost, env);
        }
        if blocked.is_some() || is_lost {
            let block_reason = blocked.map_or(
                (DropReason::Loss, faults.loss.map(|(fault, _)| fault)),
                |(reason, fault)| (reason, Some(fault)),
            );
            // Messages already in flight still arrive, because they were sent before the lost
            // message.
            let direction = Direction::from_body(&message.body);
            let unaffected_until = self
                .network
                .get_mut(message.connection)
                .map_or(Instant::ZERO, |conn| *conn.last_arrival(direction));
            return self.mark_lost(message, block_reason, unaffected_until, env);
        }
        if let Some(fault) = self.links.blocking_fault(message.to, message.from) {
            // The message cannot be acknowledged, because the reverse direction is blocked.
            self.ensure_recovery(&message, (DropReason::Cut, Some(fault)), env);
        }
        let pinned =
            env.choices.pinned(ChoiceKind::Delay, subject, nth).map(|us| (None, Duration(us)));
        let delay = match faults.delay {
            Some((fault, extra_delay)) if pinned.is_none() => {
                let distribution = Distribution::Range {
                    low: 0,
                    high: faults.jitter.0,
                    quiet: faults.jitter.0 / 2,
                };
                let jitter = env.choices.choose_nth(ChoiceKind::Delay, subject, nth, distribution);
                Some((Some(fault), extra_delay.plus(Duration(jitter))))
            }
            _ => pinned,
        };
        if let Some((fault, extra_delay)) = delay {
            message.report(
                NetworkFact::MessageDelayed { sent: message.sent, by_us: extra_delay.0, fault },
                env,
            );
            env.add_impact(fault, |impact| impact.delayed += 1);
        }
        let travel_time =
            Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, extra_delay)| extra_delay));
        let duplicate_chance =
            Distribution::Chance { ppm: faults.duplicate.map_or(0, |(_, ppm)| ppm) };
        // TCP never delivers the same bytes twice, so a duplicate is modeled as a request that was
        // resent on another connection.
        let is_duplicated = message.body.is_request()
            && env.choices.choose_nth(ChoiceKind::Duplicate, subject, nth, duplicate_chance) == 1;
        if is_duplicated {
            let latency_range = env.setup.latencies.between(message.from, message.to);
            let duplicate_delay = env.choices.choose_nth(
                ChoiceKind::Latency,
                subject.with_detail(subject.what + DUPLICATE_SUBJECT),
                nth,
                latency_range,
            );
            // One in four duplicate requests is delayed by up to a full request timeout, as if it
            // were stuck in a queue.
            let wait = Distribution::Range { low: 0, high: DUPLICATE_DELAY_MAX.0, quiet: 0 };
            let wait = env.choices.choose_nth(
                ChoiceKind::Latency,
                subject.with_detail(subject.what + 2 * DUPLICATE_SUBJECT),
                nth,
                wait,
            );
            // As in real Kafka, a late offset commit would rewind the consumer group. If
            // transactions do not have separate producer epochs, a late transaction marker would
            // also end the next transaction.
            let may_wait = env.setup.has_transaction_epochs
                && !matches!(message.body, Body::Request(_, Request::OffsetCommit(_)));
            let duplicate_delay = if wait.is_multiple_of(4) && may_wait {
                duplicate_delay + wait
            } else {
                duplicate_delay
            };
            self.duplicate(
                &message,
                travel_time.plus(Duration(duplicate_delay)),
                faults.duplicate.map(|(fault, _)| fault),
                env,
            );
        }
        self.schedule(message, travel_time, env);
    }

    /// Schedules a message to arrive after all earlier messages on its connection, and returns the
    /// arrival time.
    #[inline(always)]
    pub(super) fn schedule(
        &mut self,
        message: BoxedMessage,
        travel_time: Duration,
        env: &mut SimEnv,
    ) -> Instant {
        let earliest = env.now.plus(travel_time);
        let Some(connection) = self.network.get_mut(message.connection) else { return earliest };
        let last_arrival = connection.last_arrival(Direction::from_body(&message.body));
        // A connection preserves message order regardless of the randomly chosen latencies.
        let arrival = earliest.max(last_arrival.plus(Duration(1)));
        *last_arrival = arrival;
        env.queue.push_message(arrival, message);
        arrival
    }

    fn duplicate(
        &mut self,
        message: &InFlightMessage,
        travel_time: Duration,
        fault: Option<FaultIndex>,
        env: &mut SimEnv,
    ) {
        let Some(&Connection { server_incarnation: incarnation, purpose, .. }) =
            self.network.get(message.connection)
        else {
            return;
        };
        let connection = self
            .network
            .open(
                message.from,
                Instance { index: message.to, incarnation },
                purpose,
                OpenReason::Duplicate,
            )
            .number;
        message.report(
            NetworkFact::MessageDuplicated {
                sent: message.sent,
                to: env.id(message.to),
                connection,
            },
            env,
        );
        env.add_impact(fault, |impact| impact.duplicated += 1);
        let sequence = self.network.next_sequence();
        self.schedule(
            Box::new(InFlightMessage { connection, sequence, ..message.clone() }),
            travel_time,
            env,
        );
    }

    /// Handles a message's arrival at its destination. Returns the message if its receiver can read
    /// it now.
    pub fn arrive(
        &mut self,
        message: BoxedMessage,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<Inbound> {
        // Copy the connection state first, because the `landed` method removes a closed connection
        // when its last message arrives.
        let connection = *self.network.get(message.connection)?;
        let blocked = self.blocking_fault(&message);
        if self.follows_lost_message(&message, env) {
            self.queue_behind_loss(message, blocked.is_none(), env);
            return None;
        }
        if blocked.is_some() || (message.body.is_request() && slots[message.to].is_powered_off()) {
            self.mark_lost(
                message,
                blocked
                    .map_or((DropReason::DeadPeer, None), |(reason, fault)| (reason, Some(fault))),
                env.now,
                env,
            );
            return None;
        }
        let (number, receiver, is_request) =
            (connection.number, &slots[message.to], message.body.is_request());
        let is_known = receiver.is_up
            && (!is_request || receiver.incarnation == connection.server_incarnation);
        if is_request && is_known && !connection.is_closed_by_server {
            // Call `admit` before `landed`, because `landed` removes the connection if it is closed
            // and has no pending requests.
            let admitted = self.network.admit(message);
            self.network.record_arrival(number);
            return admitted.map(Inbound::Process);
        }
        self.network.record_arrival(number);
        if is_request || !connection.is_open {
            message.report_drop(
                if is_known { DropReason::Closed } else { DropReason::DeadPeer },
                None,
                env,
            );
            if is_request && !is_known {
                // The operating system responds to traffic for an unknown socket with a reset, even
                // if the server process is down.
                self.reset(number, Step::NONE, CloseReason::Reset, env);
            }
            return None;
        }
        Some(connection.to_client(message))
    }

    /// Called when a server takes a request from its inbox. The handshake and the response faults
    /// decide whether the request reaches the server's state machine.
    #[inline(always)]
    pub fn read_request(
        &mut self,
        message: BoxedMessage,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Admission {
        let peer =
            if self.handshakes.is_some() { self.handshake(&message, slots, env) } else { Ok(None) };
        let Ok(peer) = peer else { return Admission::Unauthenticated };
        let causal_context = message.report_delivery(env);
        if self.response_faults.is_active()
            && let Some(rejection) = self.reject(&message, causal_context.cause, slots, env)
        {
            // The server has not seen the credentials, so they are sent with the next request
            // instead.
            return Admission::Rejected(rejection);
        }
        let InFlightMessage { sent, from, connection, purpose, .. } = *message;
        let Body::Request(correlation, request) = self.network.take_body(message) else {
            unreachable!("responses and resets go to `read_response`")
        };
        let reply_to =
            ReplyTo { client: env.id(from), connection, purpose, correlation, origin: sent };
        if let (Some(handshakes), Some(peer)) = (&mut self.handshakes, &peer) {
            handshakes.record_auth(connection, peer);
        }
        Admission::Accepted(
            Message::Request { from: reply_to.client, reply_to, request },
            causal_context,
            peer,
        )
    }

    /// Called when a client takes a response or a reset from its inbox. Returns the message and the
    /// events that caused it, or `None` if the client closed the connection while the message was
    /// waiting.
    #[inline(always)]
    pub fn read_response(
        &mut self,
        in_flight: BoxedMessage,
        env: &mut SimEnv,
    ) -> Option<(Message, CausalContext)> {
        let InFlightMessage { origin, to, connection, purpose, .. } = *in_flight;
        let from = env.id(in_flight.from);
        if !self.is_open(connection) {
            in_flight.report_drop(DropReason::Closed, None, env);
            return None;
        }
        if let Body::Reset(reason) = in_flight.body {
            // Close the connection only when the client processes the reset. Until then, the client
            // keeps sending requests on the connection, and those requests are lost.
            self.network.close(connection);
            // The server has closed the connection or terminated, so no pending request can be
            // delivered.
            self.discard_blocked(connection, Direction::Requests, DropReason::Closed, env);
            self.release_connection(connection, DropReason::Closed, env);
            let fact =
                NetworkFact::ConnectionClosed { server: from, purpose, connection, why: reason };
            let closed =
                env.emit(env.id(to), CausalContext { cause: origin, ..CausalContext::NONE }, fact);
            let message = match reason {
                CloseReason::SetupTimedOut | CloseReason::Refused => {
                    Message::Unconnected { from, purpose }
                }
                CloseReason::ByClient | CloseReason::Reset => {
                    Message::Disconnected { from, purpose }
                }
            };
            return Some((message, CausalContext { cause: closed, origin: Step::NONE }));
        }
        let causal_context = in_flight.report_delivery(env);
        let Body::Response(correlation, response) = self.network.take_body(in_flight) else {
            unreachable!("requests go to `read_request`")
        };
        Some((Message::Response { from, purpose, correlation, response }, causal_context))
    }
}
