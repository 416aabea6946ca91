//! Simulates TCP retransmission of lost messages.
//!
//! TCP delivers the messages in each direction in order, so a lost message blocks every message sent after it. The first
//! retransmission happens after one round trip plus 0.2 s. Each later retransmission happens when the time since the original send
//! has doubled. The blocked messages are sent one round trip after a successful retransmission. A network partition can therefore
//! stall a connection for up to twice the partition's duration. A single lost message stalls a connection for about 0.2 s, or less
//! if a later message arrives and reveals the gap to the sender.
//!
//! TCP acknowledgments travel in the opposite direction. If only that direction is blocked, messages keep arriving until the first
//! acknowledgment is overdue. The sender then stops transmitting, just as if the messages had been lost.
//!
//! Retransmission continues for up to a minute after the client closes a connection. The server processes any requests that arrive
//! during that time, but the responses are lost.
//!
//! The timings were measured on Linux 6.18.
//!
//! Invariant: a message that is waiting for retransmission counts as in flight. The message is eventually delivered or dropped, and
//! an event records the outcome. A message is never delivered unless all earlier messages in the same direction of its connection
//! have been delivered.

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

/// The delay before the first retransmission, in addition to one round trip (`TCP_RTO_MIN`).
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// The maximum interval between retransmissions (`TCP_RTO_MAX`).
const INTERVAL_MAX: Duration = Duration::from_secs(120);
/// The number of retransmissions before the operating system abandons a connection (`tcp_retries2`). The limit is reached about 15
/// minutes after the first loss.
const ATTEMPTS_MAX: u32 = 15;
/// The retransmission limit for a connection that the client has closed (`tcp_orphan_retries`). The limit is reached about a minute
/// after the first loss.
const CLOSED_ATTEMPTS_MAX: u32 = 8;
/// Adding this constant to a message's `Subject` ID gives the ID for random choices about its retransmissions.
const AGAIN: u64 = 1 << 34;

/// The direction of traffic on a connection. Connection resets travel in the same direction as responses.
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

/// The retransmission state of one direction of a connection after a message was lost.
#[derive(Clone, Debug)]
pub(super) struct Recovery {
    /// Whether the oldest message has arrived and only its acknowledgment was lost.
    is_only_unacknowledged: bool,
    /// The time at which the oldest message was first sent.
    since: Instant,
    /// The delay between the original send and the first retransmission.
    timeout: Duration,
    /// The number of failed retransmissions.
    attempts: u32,
    /// The time of the next retransmission. A retransmission that is queued for any other time is stale.
    due: Instant,
    /// Messages that arrive by this time were sent before the latest loss, so that loss does not block them.
    passes_until: Instant,
    why: DropReason,
    fault: Option<FaultIndex>,
    /// The blocked messages, in send order.
    held: VecDeque<Arc<Flight>>,
}

impl Recovery {
    /// Returns whether newly sent messages must wait for the retransmission.
    fn is_holding(&self) -> bool {
        !self.is_only_unacknowledged || self.attempts > 0 || !self.held.is_empty()
    }

    /// Returns whether a message that was sent before `flight` is blocked.
    fn holds_earlier_than(&self, flight: &Flight) -> bool {
        self.held.front().is_some_and(|oldest| oldest.sequence < flight.sequence)
    }

    /// Queues a message behind the lost message, because TCP delivers in order (head-of-line blocking).
    fn hold(&mut self, flight: Arc<Flight>) {
        // Insert in sequence order, because messages that were in flight during the loss reach this queue later than newer
        // messages.
        let index = self.held.partition_point(|other| other.sequence < flight.sequence);
        self.held.insert(index, flight);
    }

    /// Schedules the next retransmission after a failed attempt.
    fn back_off(&mut self, now: Instant) {
        // A fast retransmission happens before the first timeout and does not count as an attempt.
        if now >= self.since.plus(self.timeout) {
            self.attempts += 1;
        }
        let next = self.since.plus(Duration(self.timeout.0 << self.attempts.min(ATTEMPTS_MAX)));
        self.due = next.min(now.plus(INTERVAL_MAX)).max(now.plus(Duration(1)));
    }
}

impl World {
    /// Returns whether a message sent now must wait behind a lost message.
    pub(super) fn is_held_up(&self, flight: &Flight) -> bool {
        let recoveries = &self.network.recoveries;
        !recoveries.is_empty() && recoveries.get(&flight.stream()).is_some_and(Recovery::is_holding)
    }

    /// Returns whether an arriving message was sent after a lost message. The receiver's operating system buffers such a message
    /// until the lost message arrives.
    pub(super) fn is_ahead(&self, flight: &Flight) -> bool {
        let recoveries = &self.network.recoveries;
        let is_behind = |recovery: &Recovery| {
            recovery.holds_earlier_than(flight) || (recovery.is_holding() && self.now > recovery.passes_until)
        };
        !recoveries.is_empty() && recoveries.get(&flight.stream()).is_some_and(is_behind)
    }

    /// Marks a message as lost and queues it for retransmission. Messages that arrive after `passes_until` were
    /// sent after the lost message.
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

    /// Notes that a message cannot be acknowledged because the reverse direction of its link is blocked.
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

    /// Queues a message behind a lost message. If `shows_loss` is true, the receiver reports the gap, and the sender retransmits
    /// the lost message without waiting for a timeout (RACK).
    pub(super) fn wait_behind(&mut self, flight: &Arc<Flight>, shows_loss: bool) {
        let (stream, round_trip) = (flight.stream(), self.round_trip(flight.from, flight.to));
        let now = self.now;
        let Some(recovery) = self.network.recoveries.get_mut(&stream) else { return };
        let fault = recovery.fault;
        let due = now.plus(round_trip);
        // Fast retransmission works only before the first timeout. After a timeout, the sender transmits only the oldest
        // unacknowledged message.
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

    /// Retransmits the oldest unacknowledged message in one direction of a connection.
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
        if arrives {
            self.hold_later_messages(&mut recovery);
        }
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
        // The fault that caused the original loss may have ended, and a different fault may be blocking the message now.
        if let Some(fault) = there.or(back).filter(|fault| recovery.fault != Some(*fault)) {
            recovery.fault = Some(fault);
            self.faults.add_impact(Some(fault), |impact| impact.held += 1);
        }
        recovery.back_off(self.now);
        let due = recovery.due;
        self.network.recoveries.insert(stream, recovery);
        self.schedule_retransmission(stream, due);
    }

    /// Blocks the in-flight messages that were sent after the oldest blocked message. A message that is lost on arrival can be
    /// followed by messages that are still in flight when it is retransmitted or dropped, and those messages must not overtake it.
    fn hold_later_messages(&mut self, recovery: &mut Recovery) {
        let Some(stream @ (number, way)) = recovery.held.front().map(|oldest| oldest.stream()) else { return };
        let now = self.now;
        let Some(last_arrival) = self.network.get_mut(number).map(|known| known.last_arrival(way)).filter(|at| **at >= now) else {
            return;
        };
        let later = self.queue.take_messages(|flight| flight.stream() == stream && recovery.holds_earlier_than(flight));
        let earlier = self.queue.in_flight().filter(|(_, flight)| flight.stream() == stream);
        *last_arrival = earlier.map(|(at, _)| at).max().unwrap_or(now);
        for flight in later {
            self.tell_held(&flight, DropReason::Silenced, recovery.fault);
            recovery.hold(flight);
        }
    }

    /// Delivers the oldest message, followed by all messages that were blocked behind it.
    fn release(&mut self, recovery: Recovery) {
        // The blocked messages are sent once the oldest message is acknowledged. If only the acknowledgment was lost, the oldest
        // message has already arrived.
        let mut is_first = !recovery.is_only_unacknowledged;
        for flight in recovery.held {
            let wait = if is_first { Duration::ZERO } else { self.round_trip(flight.from, flight.to) };
            is_first = false;
            let latency = self.latency_again(&flight);
            self.schedule(flight, wait.plus(latency));
        }
    }

    /// Drops all blocked messages and resets the connection after the retransmission limit is reached.
    fn give_up(&mut self, connection: &Connection, mut recovery: Recovery) {
        self.hold_later_messages(&mut recovery);
        let (why, fault) = (recovery.why, recovery.fault);
        self.drop_held(recovery, why, fault);
        if connection.is_open {
            self.end_connection(connection.number, CloseReason::Reset);
        }
    }

    /// Notifies a client that its own operating system has terminated a connection.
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

    /// Drops any blocked messages in one direction of a connection.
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

    /// Drops a process's pending retransmissions after a power failure. After an ordinary process crash, the operating system keeps
    /// retransmitting.
    pub(super) fn discard_held_of(&mut self, process: ProcessIndex, kind: CrashKind) {
        if self.network.recoveries.is_empty() || kind == CrashKind::Process {
            return;
        }
        let streams: Vec<_> = self.network.recoveries.keys().copied().collect();
        for (number, way) in streams {
            if self.network.get(number).is_some_and(|connection| connection.ends(way).0 == process)
                && let Some(mut recovery) = self.network.recoveries.remove(&(number, way))
            {
                // The gap will never be filled, so the receiver cannot read the messages that follow it either.
                self.hold_later_messages(&mut recovery);
                self.drop_held(recovery, DropReason::SenderDied, None);
            }
        }
    }

    /// Returns whether a process's machine has lost power and therefore sends no packets at all.
    pub(super) fn is_silent(&self, index: ProcessIndex) -> bool {
        let slot = &self.slots[index];
        !slot.is_up && slot.last_crash != CrashKind::Process
    }

    /// Returns the typical round-trip time between two processes.
    pub(super) fn round_trip(&self, from: ProcessIndex, to: ProcessIndex) -> Duration {
        let usual = |from, to| {
            let latency = if let Odds::Range { quiet, .. } = self.setup.latency(from, to) { quiet } else { 0 };
            let delay = self.network.faults.for_message(from, to, None).delay;
            Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, by)| by))
        };
        usual(from, to).plus(usual(to, from))
    }

    /// Returns whether the retransmission of the oldest message is also lost. Retransmissions use a separate sequence of random
    /// choices, so that they do not change the random choices for other messages.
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

    /// Records that a message is blocked. No event is emitted for a blocked connection reset, because resets are not sent by a
    /// state machine.
    pub(super) fn tell_held(&mut self, flight: &Flight, why: DropReason, fault: Option<FaultIndex>) {
        if flight.sent.some().is_some() {
            let fact = NetworkFact::MessageHeld { sent: flight.sent, to: self.id(flight.to), why, fault };
            self.emit(self.id(flight.from), Trail { cause: flight.sent, origin: flight.origin }, fact);
        }
        self.faults.add_impact(fault, |impact| impact.held += 1);
    }
}
