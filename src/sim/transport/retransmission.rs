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

use super::network::{Body, Connection, Flight};
use super::{Inbound, Obstacle, Transport};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slots};
use tribunal_model::choice::{ChoiceKind, Odds};
use tribunal_model::event::{CloseReason, ConnectionNumber, CrashKind, DropReason, NetworkFact};
use tribunal_model::ids::Step;
use tribunal_model::time::{Duration, Instant};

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
pub(crate) enum Way {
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
    obstacle: Obstacle,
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

impl Flight {
    /// Records that this message is blocked.
    pub(super) fn report_held(&self, (why, fault): Obstacle, env: &mut SimEnv) {
        self.report(NetworkFact::MessageHeld { sent: self.sent, to: env.id(self.to), why, fault }, env);
        env.add_impact(fault, |impact| impact.held += 1);
    }
}

impl Transport {
    /// Returns whether a message sent now must wait behind a lost message.
    pub(super) fn is_held_up(&self, flight: &Flight) -> bool {
        !self.recoveries.is_empty() && self.recoveries.get(&flight.stream()).is_some_and(Recovery::is_holding)
    }

    /// Returns whether an arriving message was sent after a lost message. The receiver's operating system buffers such a message
    /// until the lost message arrives.
    pub(super) fn is_ahead(&self, flight: &Flight, env: &SimEnv) -> bool {
        let is_behind =
            |recovery: &Recovery| recovery.holds_earlier_than(flight) || (recovery.is_holding() && env.now > recovery.passes_until);
        !self.recoveries.is_empty() && self.recoveries.get(&flight.stream()).is_some_and(is_behind)
    }

    /// Marks a message as lost and queues it for retransmission. Messages that arrive after `passes_until` were
    /// sent after the lost message.
    pub(super) fn lose(&mut self, flight: Arc<Flight>, obstacle: Obstacle, passes_until: Instant, env: &mut SimEnv) {
        flight.report_held(obstacle, env);
        let recovery = self.recover(&flight, obstacle, env);
        (recovery.is_only_unacknowledged, recovery.obstacle, recovery.passes_until) = (false, obstacle, passes_until);
        recovery.hold(flight);
    }

    /// Returns the retransmission state for a message's direction, and starts the retransmission timer if it is not running.
    pub(super) fn recover(&mut self, flight: &Flight, obstacle: Obstacle, env: &mut SimEnv) -> &mut Recovery {
        let timeout = RETRANSMISSION_TIMEOUT.plus(self.round_trip(flight.from, flight.to, env));
        self.recoveries.entry(flight.stream()).or_insert_with(|| {
            let (since, due, held) = (env.now, env.now.plus(timeout), VecDeque::new());
            env.schedule_fault(due, FaultTask::Retransmit(flight.connection, Way::of(&flight.body)));
            Recovery { is_only_unacknowledged: true, since, timeout, attempts: 0, due, passes_until: since, obstacle, held }
        })
    }

    /// Queues a message behind a lost message. If `shows_loss` is true, the receiver reports the gap, and the sender retransmits
    /// the lost message without waiting for a timeout (RACK).
    pub(super) fn wait_behind(&mut self, flight: Arc<Flight>, shows_loss: bool, env: &mut SimEnv) {
        let (stream, round_trip) = (flight.stream(), self.round_trip(flight.from, flight.to, env));
        let Some(recovery) = self.recoveries.get_mut(&stream) else { return };
        let due = env.now.plus(round_trip);
        // Fast retransmission works only before the first timeout. After a timeout, the sender transmits only the oldest
        // unacknowledged message.
        if shows_loss && recovery.attempts == 0 && !recovery.is_only_unacknowledged && due < recovery.due {
            recovery.due = due;
            env.schedule_fault(due, FaultTask::Retransmit(stream.0, stream.1));
        }
        flight.report_held((DropReason::Silenced, recovery.obstacle.1), env);
        recovery.hold(flight);
    }

    /// Retransmits the oldest unacknowledged message in one direction of a connection. When the retransmission limit is reached,
    /// drops all blocked messages and returns a reset for the client.
    pub fn retransmit(&mut self, number: ConnectionNumber, way: Way, slots: &Slots, env: &mut SimEnv) -> Option<Inbound> {
        let stream = (number, way);
        let is_due = self.recoveries.get(&stream).is_some_and(|recovery| recovery.due == env.now);
        let connection = self.network.get(number).copied().filter(|_| is_due)?;
        let mut recovery = self.recoveries.remove(&stream)?;
        let attempts_max = if connection.is_open { ATTEMPTS_MAX } else { CLOSED_ATTEMPTS_MAX };
        if recovery.attempts > attempts_max {
            self.hold_later_messages(&mut recovery, env);
            self.drop_held(recovery.held, recovery.obstacle, env);
            return connection.is_open.then(|| self.time_out(connection, CloseReason::Reset));
        }
        let (from, to) = connection.ends(way);
        let (there, back) = (self.links.cut(from, to).or(self.dropped_by(number)), self.links.cut(to, from));
        let arrives = there.is_none() && !slots[to].is_silent() && !self.loses_again(&recovery, env);
        if arrives {
            self.hold_later_messages(&mut recovery, env);
        }
        if arrives && back.is_none() {
            self.release(recovery, env);
            return None;
        }
        if arrives
            && !recovery.is_only_unacknowledged
            && let Some(oldest) = recovery.held.pop_front()
        {
            let latency = self.latency_again(&oldest, env);
            recovery.passes_until = self.schedule(oldest, latency, env);
            recovery.is_only_unacknowledged = true;
        }
        // The fault that caused the original loss may have ended, and a different fault may be blocking the message now.
        if let Some(fault) = there.or(back).filter(|fault| recovery.obstacle.1 != Some(*fault)) {
            recovery.obstacle.1 = Some(fault);
            env.add_impact(Some(fault), |impact| impact.held += 1);
        }
        recovery.back_off(env.now);
        env.schedule_fault(recovery.due, FaultTask::Retransmit(number, way));
        self.recoveries.insert(stream, recovery);
        None
    }

    /// Blocks the in-flight messages that were sent after the oldest blocked message. A message that is lost on arrival can be
    /// followed by messages that are still in flight when it is retransmitted or dropped, and those messages must not overtake it.
    fn hold_later_messages(&mut self, recovery: &mut Recovery, env: &mut SimEnv) {
        let Some(stream @ (number, way)) = recovery.held.front().map(|oldest| oldest.stream()) else { return };
        let now = env.now;
        let Some(last_arrival) = self.network.get_mut(number).map(|known| known.last_arrival(way)).filter(|at| **at >= now) else {
            return;
        };
        let later = env.queue.take_messages(|flight| flight.stream() == stream && recovery.holds_earlier_than(flight));
        let earlier = env.queue.in_flight().filter(|(_, flight)| flight.stream() == stream);
        *last_arrival = earlier.map(|(at, _)| at).max().unwrap_or(now);
        for flight in later {
            flight.report_held((DropReason::Silenced, recovery.obstacle.1), env);
            recovery.hold(flight);
        }
    }

    /// Delivers the oldest message, followed by all messages that were blocked behind it.
    fn release(&mut self, recovery: Recovery, env: &mut SimEnv) {
        // The blocked messages are sent once the oldest message is acknowledged. If only the acknowledgment was lost, the oldest
        // message has already arrived.
        let mut is_first = !recovery.is_only_unacknowledged;
        for flight in recovery.held {
            let wait = if is_first { Duration::ZERO } else { self.round_trip(flight.from, flight.to, env) };
            is_first = false;
            let latency = self.latency_again(&flight, env);
            self.schedule(flight, wait.plus(latency), env);
        }
    }

    /// Returns the reset that notifies a client that its own operating system has terminated a connection.
    pub(super) fn time_out(&mut self, connection: Connection, why: CloseReason) -> Inbound {
        connection.to_client(Arc::new(self.network.reset(connection, Step::NONE, why)))
    }

    /// Drops any blocked messages in one direction of a connection.
    pub(super) fn discard_held(&mut self, number: ConnectionNumber, way: Way, why: DropReason, env: &mut SimEnv) {
        if let Some(recovery) = self.recoveries.remove(&(number, way)) {
            self.drop_held(recovery.held, (why, None), env);
        }
    }

    pub(super) fn drop_held(&mut self, held: VecDeque<Arc<Flight>>, (why, fault): Obstacle, env: &mut SimEnv) {
        for flight in held {
            flight.report_drop(why, fault, env);
            self.network.landed(flight.connection);
        }
    }

    /// Drops a process's pending retransmissions after a power failure. After an ordinary process crash, the operating system keeps
    /// retransmitting.
    pub(super) fn discard_held_of(&mut self, process: ProcessIndex, kind: CrashKind, env: &mut SimEnv) {
        if self.recoveries.is_empty() || kind == CrashKind::Process {
            return;
        }
        let streams: Vec<_> = self.recoveries.keys().copied().collect();
        for (number, way) in streams {
            if self.network.get(number).is_some_and(|connection| connection.ends(way).0 == process)
                && let Some(mut recovery) = self.recoveries.remove(&(number, way))
            {
                // The gap will never be filled, so the receiver cannot read the messages that follow it either.
                self.hold_later_messages(&mut recovery, env);
                self.drop_held(recovery.held, (DropReason::SenderDied, None), env);
            }
        }
    }

    /// Returns the typical round-trip time between two processes.
    fn round_trip(&self, from: ProcessIndex, to: ProcessIndex, env: &SimEnv) -> Duration {
        let usual = |from, to| {
            let latency = if let Odds::Range { quiet, .. } = env.setup.latencies.between(from, to) { quiet } else { 0 };
            let delay = self.links.for_message(from, to, None).delay;
            Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, by)| by))
        };
        usual(from, to).plus(usual(to, from))
    }

    /// Returns whether the retransmission of the oldest message is also lost. Retransmissions use a separate sequence of random
    /// choices, so that they do not change the random choices for other messages.
    fn loses_again(&mut self, recovery: &Recovery, env: &mut SimEnv) -> bool {
        let Some(oldest) = recovery.held.front().filter(|_| !recovery.is_only_unacknowledged) else { return false };
        let Some((_, ppm)) = self.links.for_message(oldest.from, oldest.to, oldest.body.kind()).loss else { return false };
        let subject = oldest.body.subject(env.id(oldest.from), env.id(oldest.to));
        env.choices.choose(ChoiceKind::Loss, subject.about(subject.what + AGAIN), Odds::Chance { ppm }) == 1
    }

    pub(super) fn latency_again(&mut self, flight: &Flight, env: &mut SimEnv) -> Duration {
        let subject = flight.body.subject(env.id(flight.from), env.id(flight.to));
        let law = env.setup.latencies.between(flight.from, flight.to);
        let latency = env.choices.choose(ChoiceKind::Latency, subject.about(subject.what + AGAIN), law);
        let delay = self.links.for_message(flight.from, flight.to, flight.body.kind()).delay;
        Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, by)| by))
    }
}
