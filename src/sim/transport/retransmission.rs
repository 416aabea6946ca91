//! Simulates TCP retransmission of lost messages.
//!
//! TCP delivers the messages in each direction in order, so a lost message blocks every message
//! sent after it. The first retransmission happens after one round trip plus 0.2 s. Each later
//! retransmission happens when the time since the original send has doubled. The blocked messages
//! are sent one round trip after a successful retransmission. A network partition can therefore
//! stall a connection for up to twice the partition's duration. A single lost message stalls a
//! connection for about 0.2 s, or less if a later message arrives and reveals the gap to the
//! sender.
//!
//! TCP acknowledgments travel in the opposite direction. If only that direction is blocked,
//! messages keep arriving until the first acknowledgment is overdue. The sender then stops
//! transmitting, just as if the messages had been lost.
//!
//! Retransmission continues for up to a minute after the client closes a connection. The server
//! processes any requests that arrive during that time, but the responses are lost.
//!
//! The timings were measured on Linux 6.18.
//!
//! Invariant: a message that is waiting for retransmission counts as in flight. The message is
//! eventually delivered or dropped, and an event records the outcome. A message is never delivered
//! unless all earlier messages in the same direction of its connection have been delivered.

use std::collections::VecDeque;

use super::network::{Body, BoxedMessage, Connection, InFlightMessage};
use super::{BlockReason, Inbound, Transport};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slots};
use tribunal_model::choice::{ChoiceKind, Distribution};
use tribunal_model::event::{CloseReason, ConnectionNumber, CrashKind, DropReason, NetworkFact};
use tribunal_model::ids::Step;
use tribunal_model::time::{Duration, Instant};

/// The delay before the first retransmission, in addition to one round trip (`TCP_RTO_MIN`).
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// The maximum interval between retransmissions (`TCP_RTO_MAX`).
const INTERVAL_MAX: Duration = Duration::from_secs(120);
/// The number of retransmissions before the operating system abandons a connection
/// (`tcp_retries2`). The limit is reached about 15 minutes after the first loss.
const ATTEMPTS_MAX: u32 = 15;
/// The retransmission limit for a connection that the client has closed (`tcp_orphan_retries`). The
/// limit is reached about a minute after the first loss.
const CLOSED_ATTEMPTS_MAX: u32 = 8;
/// Adding this constant to a message's `Subject` ID gives the ID for random choices about its
/// retransmissions.
const RETRANSMIT_SUBJECT: u64 = 1 << 34;

/// The direction of traffic on a connection. Connection resets travel in the same direction as
/// responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Requests,
    Responses,
}

impl Direction {
    pub(super) fn from_body(body: &Body) -> Self {
        if let Body::Request(..) = body { Self::Requests } else { Self::Responses }
    }
}

/// The retransmission state of one direction of a connection after a message was lost.
#[derive(Clone, Debug)]
pub(super) struct Recovery {
    /// Whether the oldest message has arrived and only its acknowledgment was lost.
    is_ack_lost: bool,
    /// The time at which the oldest message was first sent.
    first_sent_at: Instant,
    /// The delay between the original send and the first retransmission.
    timeout: Duration,
    /// The number of failed retransmissions.
    attempts: u32,
    /// The time of the next retransmission. A retransmission that is queued for any other time is
    /// stale.
    due: Instant,
    /// Messages that arrive by this time were sent before the latest loss, so that loss does not
    /// block them.
    unaffected_until: Instant,
    pub(super) block_reason: BlockReason,
    /// The blocked messages, in send order.
    blocked: VecDeque<BoxedMessage>,
}

impl Recovery {
    /// Returns whether newly sent messages must wait for the retransmission.
    fn is_blocking(&self) -> bool {
        !self.is_ack_lost || self.attempts > 0 || !self.blocked.is_empty()
    }

    /// Returns whether a message that was sent before `message` is blocked.
    fn blocks_earlier_than(&self, message: &InFlightMessage) -> bool {
        self.blocked.front().is_some_and(|oldest| oldest.sequence < message.sequence)
    }

    /// Queues a message behind the lost message, because TCP delivers in order (head-of-line
    /// blocking).
    fn block(&mut self, message: BoxedMessage) {
        // Insert in sequence order, because messages that were in flight during the loss reach this
        // queue later than newer messages.
        let index = self.blocked.partition_point(|other| other.sequence < message.sequence);
        self.blocked.insert(index, message);
    }

    /// Schedules the next retransmission after a failed attempt.
    fn back_off(&mut self, now: Instant) {
        // A fast retransmission happens before the first timeout and does not count as an attempt.
        if now >= self.first_sent_at.plus(self.timeout) {
            self.attempts += 1;
        }
        let next =
            self.first_sent_at.plus(Duration(self.timeout.0 << self.attempts.min(ATTEMPTS_MAX)));
        self.due = next.min(now.plus(INTERVAL_MAX)).max(now.plus(Duration(1)));
    }
}

impl InFlightMessage {
    /// Records that this message is blocked.
    pub(super) fn report_blocked(&self, (reason, fault): BlockReason, env: &mut SimEnv) {
        self.report(
            NetworkFact::MessageHeld { sent: self.sent, to: env.id(self.to), why: reason, fault },
            env,
        );
        env.add_impact(fault, |impact| impact.held += 1);
    }
}

impl Transport {
    /// Returns whether a message sent now must wait behind a lost message.
    #[inline]
    pub(super) fn is_blocked(&self, message: &InFlightMessage) -> bool {
        !self.retransmissions.is_empty()
            && self.retransmissions.get(&message.stream()).is_some_and(Recovery::is_blocking)
    }

    /// Returns whether an arriving message was sent after a lost message. The receiver's operating
    /// system buffers such a message until the lost message arrives.
    pub(super) fn follows_lost_message(&self, message: &InFlightMessage, env: &SimEnv) -> bool {
        let is_behind = |recovery: &Recovery| {
            recovery.blocks_earlier_than(message)
                || (recovery.is_blocking() && env.now > recovery.unaffected_until)
        };
        !self.retransmissions.is_empty()
            && self.retransmissions.get(&message.stream()).is_some_and(is_behind)
    }

    /// Marks a message as lost and queues it for retransmission. Messages that arrive after
    /// `unaffected_until` were sent after the lost message.
    pub(super) fn mark_lost(
        &mut self,
        message: BoxedMessage,
        block_reason: BlockReason,
        unaffected_until: Instant,
        env: &mut SimEnv,
    ) {
        message.report_blocked(block_reason, env);
        let recovery = self.ensure_recovery(&message, block_reason, env);
        (recovery.is_ack_lost, recovery.block_reason, recovery.unaffected_until) =
            (false, block_reason, unaffected_until);
        recovery.block(message);
    }

    /// Returns the retransmission state for a message's direction, and starts the retransmission
    /// timer if it is not running.
    pub(super) fn ensure_recovery(
        &mut self,
        message: &InFlightMessage,
        block_reason: BlockReason,
        env: &mut SimEnv,
    ) -> &mut Recovery {
        let timeout = RETRANSMISSION_TIMEOUT.plus(self.round_trip(message.from, message.to, env));
        self.retransmissions.entry(message.stream()).or_insert_with(|| {
            let (first_sent_at, due, blocked) = (env.now, env.now.plus(timeout), VecDeque::new());
            env.schedule_fault(
                due,
                FaultTask::Retransmit(message.connection, Direction::from_body(&message.body)),
            );
            Recovery {
                is_ack_lost: true,
                first_sent_at,
                timeout,
                attempts: 0,
                due,
                unaffected_until: first_sent_at,
                block_reason,
                blocked,
            }
        })
    }

    /// Queues a message behind a lost message. If `reveals_loss` is true, the receiver reports the
    /// gap, and the sender retransmits the lost message without waiting for a timeout (RACK).
    pub(super) fn queue_behind_loss(
        &mut self,
        message: BoxedMessage,
        reveals_loss: bool,
        env: &mut SimEnv,
    ) {
        let (stream, round_trip) =
            (message.stream(), self.round_trip(message.from, message.to, env));
        let Some(recovery) = self.retransmissions.get_mut(&stream) else { return };
        let due = env.now.plus(round_trip);
        // Fast retransmission works only before the first timeout. After a timeout, the sender
        // transmits only the oldest unacknowledged message.
        if reveals_loss && recovery.attempts == 0 && !recovery.is_ack_lost && due < recovery.due {
            recovery.due = due;
            env.schedule_fault(due, FaultTask::Retransmit(stream.0, stream.1));
        }
        message.report_blocked((DropReason::Silenced, recovery.block_reason.1), env);
        recovery.block(message);
    }

    /// Retransmits the oldest unacknowledged message in one direction of a connection. When the
    /// retransmission limit is reached, drops all blocked messages and returns a reset for the
    /// client.
    pub fn retransmit(
        &mut self,
        number: ConnectionNumber,
        direction: Direction,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<Inbound> {
        let stream = (number, direction);
        let is_due =
            self.retransmissions.get(&stream).is_some_and(|recovery| recovery.due == env.now);
        let connection = self.network.get(number).copied().filter(|_| is_due)?;
        let mut recovery = self.retransmissions.remove(&stream)?;
        let attempts_max = if connection.is_open { ATTEMPTS_MAX } else { CLOSED_ATTEMPTS_MAX };
        if recovery.attempts > attempts_max {
            self.block_later_messages(&mut recovery, env);
            self.drop_blocked(recovery.blocked, recovery.block_reason, env);
            return connection.is_open.then(|| self.time_out(connection, CloseReason::Reset));
        }
        let (from, to) = connection.endpoints(direction);
        let (forward_fault, reverse_fault) = (
            self.links.blocking_fault(from, to).or(self.dropped_by(number)),
            self.links.blocking_fault(to, from),
        );
        let arrives = forward_fault.is_none()
            && !slots[to].is_powered_off()
            && !self.is_retransmission_lost(&recovery, env);
        if arrives {
            self.block_later_messages(&mut recovery, env);
        }
        if arrives && reverse_fault.is_none() {
            // A host that has lost the socket resets the connection. If a message is blocked, its
            // arrival causes that reset.
            let is_forgotten = direction == Direction::Requests
                && recovery.blocked.is_empty()
                && slots[to].incarnation != connection.server_incarnation;
            if is_forgotten {
                self.reset(number, Step::NONE, CloseReason::Reset, env);
            }
            self.release(recovery, env);
            return None;
        }
        if arrives
            && !recovery.is_ack_lost
            && let Some(oldest) = recovery.blocked.pop_front()
        {
            let latency = self.retransmission_latency(&oldest, env);
            recovery.unaffected_until = self.schedule(oldest, latency, env);
            recovery.is_ack_lost = true;
        }
        // The fault that caused the original loss may have ended, and a different fault may be
        // blocking the message now.
        if let Some(fault) =
            forward_fault.or(reverse_fault).filter(|fault| recovery.block_reason.1 != Some(*fault))
        {
            recovery.block_reason.1 = Some(fault);
            env.add_impact(Some(fault), |impact| impact.held += 1);
        }
        recovery.back_off(env.now);
        env.schedule_fault(recovery.due, FaultTask::Retransmit(number, direction));
        self.retransmissions.insert(stream, recovery);
        None
    }

    /// Blocks the in-flight messages that were sent after the oldest blocked message. A message
    /// that is lost on arrival can be followed by messages that are still in flight when it is
    /// retransmitted or dropped, and those messages must not overtake it.
    fn block_later_messages(&mut self, recovery: &mut Recovery, env: &mut SimEnv) {
        let Some(stream @ (number, direction)) =
            recovery.blocked.front().map(|oldest| oldest.stream())
        else {
            return;
        };
        let now = env.now;
        let Some(last_arrival) = self
            .network
            .get_mut(number)
            .map(|conn| conn.last_arrival(direction))
            .filter(|at| **at >= now)
        else {
            return;
        };
        let later = env.queue.take_messages(|message| {
            message.stream() == stream && recovery.blocks_earlier_than(message)
        });
        let earlier = env.queue.in_flight().filter(|(_, message)| message.stream() == stream);
        *last_arrival = earlier.map(|(at, _)| at).max().unwrap_or(now);
        for message in later {
            message.report_blocked((DropReason::Silenced, recovery.block_reason.1), env);
            recovery.block(message);
        }
    }

    /// Delivers the oldest message, followed by all messages that were blocked behind it.
    fn release(&mut self, recovery: Recovery, env: &mut SimEnv) {
        // The blocked messages are sent once the oldest message is acknowledged. If only the
        // acknowledgment was lost, the oldest message has already arrived.
        let mut is_first = !recovery.is_ack_lost;
        for message in recovery.blocked {
            let wait = if is_first {
                Duration::ZERO
            } else {
                self.round_trip(message.from, message.to, env)
            };
            is_first = false;
            let latency = self.retransmission_latency(&message, env);
            self.schedule(message, wait.plus(latency), env);
        }
    }

    /// Returns the reset that notifies a client that its own operating system has terminated a
    /// connection.
    pub(super) fn time_out(&mut self, connection: Connection, reason: CloseReason) -> Inbound {
        connection.to_client(Box::new(self.network.reset(connection, Step::NONE, reason)))
    }

    /// Drops any blocked messages in one direction of a connection.
    pub(super) fn discard_blocked(
        &mut self,
        number: ConnectionNumber,
        direction: Direction,
        reason: DropReason,
        env: &mut SimEnv,
    ) {
        if let Some(recovery) = self.retransmissions.remove(&(number, direction)) {
            self.drop_blocked(recovery.blocked, (reason, None), env);
        }
    }

    pub(super) fn drop_blocked(
        &mut self,
        blocked: VecDeque<BoxedMessage>,
        (reason, fault): BlockReason,
        env: &mut SimEnv,
    ) {
        for message in blocked {
            message.report_drop(reason, fault, env);
            self.network.record_arrival(message.connection);
        }
    }

    /// Drops a process's pending retransmissions after a power failure. After an ordinary process
    /// crash, the operating system keeps retransmitting.
    pub(super) fn discard_retransmissions(
        &mut self,
        process: ProcessIndex,
        kind: CrashKind,
        env: &mut SimEnv,
    ) {
        if self.retransmissions.is_empty() || kind == CrashKind::Process {
            return;
        }
        let streams: Vec<_> = self.retransmissions.keys().copied().collect();
        for (number, direction) in streams {
            if self
                .network
                .get(number)
                .is_some_and(|connection| connection.endpoints(direction).0 == process)
                && let Some(mut recovery) = self.retransmissions.remove(&(number, direction))
            {
                // The gap will never be filled, so the receiver cannot read the messages that
                // follow it either.
                self.block_later_messages(&mut recovery, env);
                self.drop_blocked(recovery.blocked, (DropReason::SenderDied, None), env);
            }
        }
    }

    /// Returns the typical round-trip time between two processes.
    fn round_trip(&self, from: ProcessIndex, to: ProcessIndex, env: &SimEnv) -> Duration {
        let one_way = |from, to| {
            let latency =
                if let Distribution::Range { quiet, .. } = env.setup.latencies.between(from, to) {
                    quiet
                } else {
                    0
                };
            let delay = self.links.for_message(from, to, None).delay;
            Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, extra_delay)| extra_delay))
        };
        one_way(from, to).plus(one_way(to, from))
    }

    /// Returns whether the retransmission of the oldest message is also lost. Retransmissions use a
    /// separate sequence of random choices, so that they do not change the random choices for other
    /// messages.
    fn is_retransmission_lost(&mut self, recovery: &Recovery, env: &mut SimEnv) -> bool {
        let Some(oldest) = recovery.blocked.front().filter(|_| !recovery.is_ack_lost) else {
            return false;
        };
        let Some((_, ppm)) =
            self.links.for_message(oldest.from, oldest.to, oldest.body.kind()).loss
        else {
            return false;
        };
        let subject = oldest.body.subject(env.id(oldest.from), env.id(oldest.to));
        env.choices.choose(
            ChoiceKind::Loss,
            subject.with_detail(subject.what + RETRANSMIT_SUBJECT),
            Distribution::Chance { ppm },
        ) == 1
    }

    pub(super) fn retransmission_latency(
        &mut self,
        message: &InFlightMessage,
        env: &mut SimEnv,
    ) -> Duration {
        let subject = message.body.subject(env.id(message.from), env.id(message.to));
        let distribution = env.setup.latencies.between(message.from, message.to);
        let latency = env.choices.choose(
            ChoiceKind::Latency,
            subject.with_detail(subject.what + RETRANSMIT_SUBJECT),
            distribution,
        );
        let delay = self.links.for_message(message.from, message.to, message.body.kind()).delay;
        Duration(latency).plus(delay.map_or(Duration::ZERO, |(_, extra_delay)| extra_delay))
    }
}
