//! Simulates connection setup when a fault prevents the client from reaching the server.
//!
//! The client's operating system retransmits its connection request (SYN) until one attempt gets
//! through. Any requests that the client sent in the meantime are then delivered. Kafka clients,
//! including brokers that act as clients, time out before the operating system does. The timeout
//! starts at `socket.connection.setup.timeout.ms` and doubles after each failure, up to
//! `socket.connection.setup.timeout.max.ms`. The timeout returns to its initial value when a
//! connection is established or the client restarts.
//!
//! On a healthy link, a simulated connection is established instantly and needs no entry in the
//! event queue.
//!
//! The SYN retransmission intervals were measured on Linux 6.18.

use std::collections::VecDeque;

use super::network::{BoxedMessage, Connection};
use super::{BlockReason, Inbound, Transport};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slots};
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::Effect;
use tribunal_model::event::{CloseReason, ConnectionNumber, DropReason, NetworkFact, Purpose};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{CausalContext, Duration, Instant};

/// The times at which the operating system sends a SYN, relative to the first attempt. The last
/// entry is the time at which the connection attempt fails.
const SYN_TIMES: [Duration; 12] = [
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
/// The `Subject` ID that identifies random choices about connection setup. This ID does not collide
/// with any Kafka API key.
const CONNECT_SUBJECT: u64 = 2_000;

/// A connection that is still being established.
#[derive(Clone, Debug)]
pub(super) struct ConnectionAttempt {
    started_at: Instant,
    /// The number of SYN attempts that have been lost.
    lost_syns: usize,
    /// The time at which the client's connection setup timeout expires.
    deadline: Instant,
    pub(super) block_reason: BlockReason,
    /// The requests that are waiting for the connection, in send order.
    queued: VecDeque<BoxedMessage>,
}

impl ConnectionAttempt {
    /// Returns the time of the next SYN or of the client's timeout, whichever comes first.
    fn due(&self) -> Instant {
        let next = SYN_TIMES
            .get(self.lost_syns)
            .map_or(self.deadline, |after| self.started_at.plus(*after));
        next.min(self.deadline)
    }
}

impl Transport {
    /// Starts establishing a new connection. If a fault blocks the handshake in either direction,
    /// the client's requests wait for the connection.
    pub(super) fn begin_connecting(
        &mut self,
        opened: Connection,
        causal_context: CausalContext,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> ConnectionNumber {
        let Connection { number: connection, client, server, purpose, .. } = opened;
        env.emit(
            env.id(client),
            causal_context,
            NetworkFact::ConnectionOpened { server: env.id(server), purpose, connection },
        );
        if let Some(block_reason) = self.send_syn(&opened, slots, env) {
            let deadline = env.now.plus(self.setup_timeout(&opened, env));
            let attempt = ConnectionAttempt {
                started_at: env.now,
                lost_syns: 1,
                deadline,
                block_reason,
                queued: VecDeque::new(),
            };
            env.schedule_fault(attempt.due(), FaultTask::Connect(connection));
            self.attempts.insert(connection, attempt);
        }
        connection
    }

    /// Returns the connections that a process is still trying to establish.
    #[inline]
    pub fn pending_connections(
        &self,
        client: ProcessIndex,
        slots: &Slots,
        out: &mut Vec<(ProcessId, Purpose)>,
    ) {
        out.clear();
        if !self.attempts.is_empty() {
            self.add_attempts(client, slots, out);
        }
    }

    #[inline(never)]
    fn add_attempts(
        &self,
        client: ProcessIndex,
        slots: &Slots,
        out: &mut Vec<(ProcessId, Purpose)>,
    ) {
        for number in self.attempts.keys() {
            if let Some(connection) = self.network.get(*number).filter(|conn| conn.client == client)
            {
                out.push((slots[connection.server].id, connection.purpose));
            }
        }
    }

    /// Holds a request until its connection is established. Returns the request if the connection
    /// is already established.
    pub(super) fn wait_for_connection(
        &mut self,
        message: BoxedMessage,
        env: &mut SimEnv,
    ) -> Option<BoxedMessage> {
        if self.attempts.is_empty() {
            return Some(message);
        }
        let Some(attempt) = self.attempts.get_mut(&message.connection) else {
            return Some(message);
        };
        message.report_blocked(attempt.block_reason, env);
        attempt.queued.push_back(message);
        None
    }

    /// Retries the connection handshake. If the setup timeout has expired, returns a reset for the
    /// client instead.
    pub fn retry_connect(
        &mut self,
        number: ConnectionNumber,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<Inbound> {
        let mut attempt = self.attempts.remove(&number)?;
        let connection @ Connection { client, server, purpose, .. } = *self.network.get(number)?;
        if env.now >= attempt.deadline || attempt.lost_syns + 1 >= SYN_TIMES.len() {
            *self.setup_failures.entry((client, server, purpose)).or_default() += 1;
            self.drop_blocked(attempt.queued, attempt.block_reason, env);
            return Some(self.time_out(connection, CloseReason::SetupTimedOut));
        }
        // A close takes effect at the end of the client's turn, but the client already relies on
        // the queued requests not being sent. The close removes the attempt.
        let is_closing = slots[client].pending_effects.iter().any(|effect| {
            matches!(effect, Effect::Close { server: peer, purpose: closed }
                if *peer == slots[server].id && *closed == purpose)
        });
        if is_closing {
            self.attempts.insert(number, attempt);
            return None;
        }
        if let Some(block_reason) = self.send_syn(&connection, slots, env) {
            attempt.lost_syns += 1;
            attempt.block_reason = block_reason;
            env.schedule_fault(attempt.due(), FaultTask::Connect(number));
            self.attempts.insert(number, attempt);
            return None;
        }
        // The server may have restarted since the client started connecting.
        self.network.get_mut(number)?.server_incarnation = slots[server].incarnation;
        for message in attempt.queued {
            let latency = self.retransmission_latency(&message, env);
            self.schedule(message, latency, env);
        }
        None
    }

    /// Drops the waiting requests of a client that has abandoned its connection attempt.
    pub(super) fn stop_connecting(
        &mut self,
        number: ConnectionNumber,
        reason: DropReason,
        env: &mut SimEnv,
    ) {
        if let Some(attempt) = self.attempts.remove(&number) {
            self.drop_blocked(attempt.queued, (reason, None), env);
        }
    }

    /// Attempts the TCP handshake, and returns the reason if the handshake fails.
    fn send_syn(
        &mut self,
        connection: &Connection,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<BlockReason> {
        let Connection { client, server, purpose, .. } = *connection;
        if let Some(fault) = self
            .links
            .blocking_fault(client, server)
            .or_else(|| self.links.blocking_fault(server, client))
        {
            return Some((DropReason::Cut, Some(fault)));
        }
        if slots[server].is_powered_off() {
            return Some((DropReason::DeadPeer, None));
        }
        // Make the random choice only if a packet loss fault is active.
        let subject = Subject::link(env.id(client), env.id(server), CONNECT_SUBJECT);
        if let Some((fault, ppm)) = self.links.for_message(client, server, None).loss
            && env.choices.choose(ChoiceKind::Loss, subject, Distribution::Chance { ppm }) == 1
        {
            return Some((DropReason::Loss, Some(fault)));
        }
        // A completed handshake resets the client's setup timeout
        // (`ClusterConnectionStates.ready`). A server that is down refuses the connection, which
        // does not reset the timeout.
        if slots[server].is_up {
            self.setup_failures.remove(&(client, server, purpose));
        }
        None
    }

    /// Returns the client's setup timeout for this connection.
    fn setup_timeout(&self, connection: &Connection, env: &mut SimEnv) -> Duration {
        let longest = SYN_TIMES.last().copied().unwrap_or(Duration::ZERO);
        if connection.is_external {
            // External clients enforce their own timeouts.
            return longest;
        }
        let (first, max) = env.setup.connection_setup_timeouts(connection.client);
        let peer = (connection.client, connection.server, connection.purpose);
        let failures = self.setup_failures.get(&peer).copied().unwrap_or(0);
        let base = first.0.saturating_mul(1 << failures.min(16)).min(max.0);
        let distribution =
            Distribution::Range { low: base - base / 5, high: base + base / 5, quiet: base };
        let subject = Subject::link(
            env.id(connection.client),
            env.id(connection.server),
            CONNECT_SUBJECT + connection.purpose.number(),
        );
        Duration(env.choices.choose(ChoiceKind::Backoff, subject, distribution))
            .min(max)
            .min(longest)
    }
}
