//! What TCP does when a link loses a message: it keeps it, and sends it again until it arrives.
//!
//! The messages of a direction arrive in order, so all that is sent behind a lost one waits with it. The lost message is sent again
//! after a round trip and 0.2 s, and then whenever the time since its first sending has doubled. What waits behind it follows one
//! round trip later. So a cut holds up a connection for up to twice its length, and a single loss for 0.2 s; less if a later message
//! arrives meanwhile, which shows the sender what is missing.
//!
//! Acknowledgements travel in the other direction. If only that one is cut, messages arrive until the first of them should have been
//! acknowledged; then the sender stops, as if they were lost.
//!
//! A closed connection goes on: what its client has sent before is sent again for up to a minute, and the server carries it out. Its
//! answers are lost.
//!
//! The times were measured with Linux 6.18.
//!
//! Invariant: a message that waits here is in flight: it is later delivered or dropped, and that is an event.

use std::collections::VecDeque;
use std::sync::Arc;

use super::faults::FaultTask;
use super::network::{Body, Connection, Flight};
use super::process::{PendingInput, ProcessIndex};
use super::world::World;
use crate::choice::{ChoiceKind, Odds};
use crate::event::{CloseReason, ConnectionNumber, CrashKind, DropReason, FaultIndex, NetworkFact};
use crate::ids::Step;
use crate::time::{Duration, Instant, Trail};

/// The time before the first retransmission, besides a round trip (`TCP_RTO_MIN`).
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// The longest time between two retransmissions (`TCP_RTO_MAX`).
const INTERVAL_MAX: Duration = Duration::from_secs(120);
/// After so many retransmissions the system gives up a connection (`tcp_retries2`), about 15 minutes after the first loss.
const ATTEMPTS_MAX: u32 = 15;
/// The same for a connection that its client has closed (`tcp_orphan_retries`), about a minute after the first loss.
const CLOSED_ATTEMPTS_MAX: u32 = 8;
/// Added to the subject of a message for choices about its retransmissions.
const AGAIN: u64 = 1 << 34;

/// A direction of a connection: that of the requests, or that of the responses and resets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Way {
    Requests,
    Responses,
}

impl Way {
    pub(super) fn of(body: &Body) -> Self {
        if let Body::Request(..) = body { Self::Requests } else { Self::Responses }
    }
}

/// A direction of a connection in which a message was lost.
#[derive(Clone, Debug)]
pub(super) struct Recovery {
    /// Only acknowledgements were lost so far: the oldest message has arrived.
    is_only_unacknowledged: bool,
    /// When the oldest message was sent for the first time.
    since: Instant,
    /// From then to the first retransmission.
    timeout: Duration,
    /// How many retransmissions were in vain.
    attempts: u32,
    /// When the next one is due. An entry of the queue with another time is void.
    due: Instant,
    /// What arrives until then was sent before the loss, so it does not wait.
    passes_until: Instant,
    why: DropReason,
    fault: Option<FaultIndex>,
    /// What waits, in the order of its sending.
    held: VecDeque<Arc<Flight>>,
}

impl Recovery {
    /// Whether what is sent now has to wait.
    fn is_holding(&self) -> bool {
        !self.is_only_unacknowledged || self.attempts > 0
    }

    /// Queues a message behind the lost one, as TCP delivers in order (head-of-line blocking).
    fn hold(&mut self, flight: Arc<Flight>) {
        // What was in flight when the loss happened comes here later than what was sent after it.
        let index = self.held.partition_point(|other| other.sequence < flight.sequence);
        self.held.insert(index, flight);
    }

    /// A retransmission was in vain. Sets the time of the next.
    fn back_off(&mut self, now: Instant) {
        // A fast retransmission comes before the first one that the clock asks for, and does not count as one.
        if now >= self.since.plus(self.timeout) {
            self.attempts += 1;
        }
        let next = self.since.plus(Duration(self.timeout.0 << self.attempts.min(ATTEMPTS_MAX)));
        self.due = next.min(now.plus(INTERVAL_MAX)).max(now.plus(Duration(1)));
    }
}

impl World {
    /// Whether a message that is sent now waits behind a lost one.
    pub(super) fn is_held_up(&self, flight: &Flight) -> bool {
        let recoveries = &self.network.recoveries;
        !recoveries.is_empty() && recoveries.get(&flight.stream()).is_some_and(Recovery::is_holding)
    }

    /// Whether a message that arrives now was sent behind a lost one. Its system keeps it until that one arrives.
    pub(super) fn is_ahead(&self, flight: &Flight) -> bool {
        let recoveries = &self.network.recoveries;
        let is_behind = |recovery: &Recovery| recovery.is_holding() && self.now > recovery.passes_until;
        !recoveries.is_empty() && recoveries.get(&flight.stream()).is_some_and(is_behind)
    }

    /// A message is lost on its link, and waits for its retransmission. `passes_until`: what arrives later was sent behind it.
    pub(super) fn lose(&mut self, flight: Arc<Flight>, why: DropReason, fault: Option<FaultIndex>, passes_until: Instant) {
        self.tell_held(&flight, why, fault);
        let stream = flight.stream();
        if !self.network.recoveries.contains_key(&stream) {
            self.begin_recovery(&flight, (why, fault));
        }
        if let Some(recovery) = self.network.recoveries.get_mut(&stream) {
            recovery.is_only_unacknowledged = false;
            (recovery.why, recovery.fault, recovery.passes_until) = (why, fault, passes_until);
            recovery.hold(flight);
        }
    }

    /// A message was sent on a link whose other direction is cut, so that it is not acknowledged.
    pub(super) fn miss_acknowledgement(&mut self, flight: &Flight, fault: FaultIndex) {
        if !self.network.recoveries.contains_key(&flight.stream()) {
            self.begin_recovery(flight, (DropReason::Cut, Some(fault)));
        }
    }

    fn begin_recovery(&mut self, flight: &Flight, (why, fault): (DropReason, Option<FaultIndex>)) {
        let timeout = RETRANSMISSION_TIMEOUT.plus(self.round_trip(flight.from, flight.to));
        let due = self.now.plus(timeout);
        let recovery = Recovery {
            is_only_unacknowledged: true,
            since: self.now,
            timeout,
            attempts: 0,
            due,
            passes_until: self.now,
            why,
            fault,
            held: VecDeque::new(),
        };
        self.network.recoveries.insert(flight.stream(), recovery);
        self.schedule_retransmission(flight.stream(), due);
    }

    /// A message is sent, or arrives, behind a lost one. With `shows_loss` it reaches its receiver, which tells the sender what is
    /// missing: that is then sent again at once (RACK).
    pub(super) fn wait_behind(&mut self, flight: &Arc<Flight>, shows_loss: bool) {
        let (stream, round_trip) = (flight.stream(), self.round_trip(flight.from, flight.to));
        let now = self.now;
        let Some(recovery) = self.network.recoveries.get_mut(&stream) else { return };
        let fault = recovery.fault;
        let due = now.plus(round_trip);
        // Later the sender has stopped, and sends nothing but the oldest message.
        let is_hastened = shows_loss && recovery.attempts == 0 && !recovery.is_only_unacknowledged && due < recovery.due;
        if is_hastened {
            recovery.due = due;
        }
        recovery.hold(Arc::clone(flight));
        self.tell_held(flight, DropReason::Silenced, fault);
        if is_hastened {
            self.schedule_retransmission(stream, due);
        }
    }

    /// Sends the oldest message of a direction again.
    pub(super) fn retransmit(&mut self, number: ConnectionNumber, way: Way) {
        let stream = (number, way);
        let is_due = self.network.recoveries.get(&stream).is_some_and(|recovery| recovery.due == self.now);
        let Some(connection) = self.network.get(number).copied().filter(|_| is_due) else { return };
        let Some(mut recovery) = self.network.recoveries.remove(&stream) else { return };
        let attempts_max = if connection.is_open { ATTEMPTS_MAX } else { CLOSED_ATTEMPTS_MAX };
        if recovery.attempts > attempts_max {
            return self.give_up(&connection, recovery);
        }
        let (from, to) = connection.ends(way);
        let (there, back) = (self.network.faults.cut(from, to), self.network.faults.cut(to, from));
        let arrives = there.is_none() && !self.is_silent(to) && !self.loses_again(&recovery);
        let is_acknowledged = back.is_none();
        if arrives && is_acknowledged {
            return self.release(recovery);
        }
        if arrives
            && !recovery.is_only_unacknowledged
            && let Some(oldest) = recovery.held.pop_front()
        {
            let latency = self.latency_again(&oldest);
            recovery.passes_until = self.schedule(oldest, latency);
            recovery.is_only_unacknowledged = true;
        }
        // The fault that lost the message may have ended, and another one keeps it back now.
        if let Some(fault) = there.or(back).filter(|fault| recovery.fault != Some(*fault)) {
            recovery.fault = Some(fault);
            self.faults.add_impact(Some(fault), |impact| impact.held += 1);
        }
        recovery.back_off(self.now);
        let due = recovery.due;
        self.network.recoveries.insert(stream, recovery);
        self.schedule_retransmission(stream, due);
    }

    /// The oldest message gets through, and all others follow.
    fn release(&mut self, recovery: Recovery) {
        // They leave when the oldest message is acknowledged. It has arrived already if only that was missing.
        let mut is_first = !recovery.is_only_unacknowledged;
        for flight in recovery.held {
            let wait = if is_first { Duration::ZERO } else { self.round_trip(flight.from, flight.to) };
            is_first = false;
            let latency = self.latency_again(&flight);
            self.schedule(flight, wait.plus(latency));
        }
    }

    /// The system gives up a direction: what waits is lost, and so is the connection.
    fn give_up(&mut self, connection: &Connection, recovery: Recovery) {
        let (why, fault) = (recovery.why, recovery.fault);
        self.drop_held(recovery, why, fault);
        if connection.is_open {
            self.end_connection(connection.number, CloseReason::Reset);
        }
    }

    /// The client's own system tells it that a connection has ended.
    pub(super) fn end_connection(&mut self, number: ConnectionNumber, why: CloseReason) {
        let Some(connection) = self.network.get(number).copied() else { return };
        let Connection { client, server, purpose, is_outside, .. } = connection;
        let sequence = self.network.next_launch();
        let body = Body::Reset(why);
        let (sent, origin) = (Step::NONE, Step::NONE);
        let flight = Arc::new(Flight { sent, origin, from: server, to: client, connection: number, purpose, body, sequence });
        if is_outside {
            self.leave(flight);
        } else {
            self.deliver_after_faults(client, PendingInput::Message(flight));
        }
    }

    /// Drops what waits in a direction of a connection, if anything does.
    pub(super) fn discard_held(&mut self, number: ConnectionNumber, way: Way, why: DropReason) {
        if let Some(recovery) = self.network.recoveries.remove(&(number, way)) {
            self.drop_held(recovery, why, None);
        }
    }

    fn drop_held(&mut self, recovery: Recovery, why: DropReason, fault: Option<FaultIndex>) {
        for flight in recovery.held {
            self.drop_message(&flight, why, fault);
            self.network.landed(flight.connection);
        }
    }

    /// A machine has ended, or one of its processes has. Without power the system forgets what it would have sent again.
    pub(super) fn discard_held_of(&mut self, process: ProcessIndex, kind: CrashKind) {
        if self.network.recoveries.is_empty() || kind == CrashKind::Process {
            return;
        }
        let streams: Vec<_> = self.network.recoveries.keys().copied().collect();
        for (number, way) in streams {
            if self.network.get(number).is_some_and(|connection| connection.ends(way).0 == process) {
                self.discard_held(number, way, DropReason::SenderDied);
            }
        }
    }

    /// Whether a machine has no power. It answers nothing.
    pub(super) fn is_silent(&self, index: ProcessIndex) -> bool {
        let slot = &self.slots[index];
        !slot.is_up && slot.last_crash != CrashKind::Process
    }

    /// The usual time from a sending to its acknowledgement.
    pub(super) fn round_trip(&self, from: ProcessIndex, to: ProcessIndex) -> Duration {
        let usual = |from, to| {
            let latency = if let Odds::Range { quiet, .. } = self.setup.latency(from, to) { quiet } else { 0 };
            let delay = self.network.faults.for_message(from, to, None).delay;
            Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, by)| by))
        };
        usual(from, to).plus(usual(to, from))
    }

    /// Whether the oldest message is lost again. Not counted with its first sending, so that the choices for others stay the same.
    fn loses_again(&mut self, recovery: &Recovery) -> bool {
        let Some(oldest) = recovery.held.front().filter(|_| !recovery.is_only_unacknowledged) else { return false };
        let Some((_, ppm)) = self.network.faults.for_message(oldest.from, oldest.to, oldest.body.kind()).loss else { return false };
        let subject = oldest.body.subject(self.id(oldest.from), self.id(oldest.to));
        self.choices.choose(ChoiceKind::Loss, subject.about(subject.what + AGAIN), Odds::Chance { ppm }) == 1
    }

    pub(super) fn latency_again(&mut self, flight: &Flight) -> Duration {
        let subject = flight.body.subject(self.id(flight.from), self.id(flight.to));
        let law = self.setup.latency(flight.from, flight.to);
        let latency = self.choices.choose(ChoiceKind::Latency, subject.about(subject.what + AGAIN), law);
        let delay = self.network.faults.for_message(flight.from, flight.to, flight.body.kind()).delay;
        Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, by)| by))
    }

    fn schedule_retransmission(&mut self, (number, way): (ConnectionNumber, Way), at: Instant) {
        self.schedule_fault(at, FaultTask::Retransmit(number, way));
    }

    /// Records that a message waits. A reset waits without an event, as no machine has sent it.
    pub(super) fn tell_held(&mut self, flight: &Flight, why: DropReason, fault: Option<FaultIndex>) {
        if flight.sent.some().is_some() {
            let fact = NetworkFact::MessageHeld { sent: flight.sent, to: self.id(flight.to), why, fault };
            self.emit(self.id(flight.from), Trail { cause: flight.sent, origin: flight.origin }, fact);
        }
        self.faults.add_impact(fault, |impact| impact.held += 1);
    }
}
