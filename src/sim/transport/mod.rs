//! The simulated network, which carries each message from its sender to its receiver as TCP does.
//!
//! The [`Transport`] owns all connections and every message that is waiting on one. It emits the
//! network's events and schedules arrivals and retransmissions, but it never changes a process.
//! When a process must act, a method returns an effect, such as a [`Inbound`], and `World` applies
//! that effect.
//!
//! * `network` stores the connections, and `delivery` follows a message from its sender to its
//!   receiver.
//! * `retransmission` and `connecting` model TCP's behavior under network faults.
//! * `idle_connections` models idle and forgotten connections, and `throttling` mutes the
//!   connections of throttled clients.
//! * `handshakes` and `tokens` authenticate connections.
//! * `response_faults` applies response faults, and `disconnects` reports closed connections to
//!   servers.

mod connecting;
mod delivery;
mod disconnects;
mod handshakes;
mod idle_connections;
mod network;
mod response_faults;
mod retransmission;
mod throttling;
mod tokens;
pub(crate) mod waits;

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use self::handshakes::Handshakes;
pub(super) use self::handshakes::bootstrap_records;
pub(super) use self::network::{BoxedMessage, InFlightMessage};
pub(super) use self::retransmission::Direction;
use super::env::SimEnv;
use super::faults::links::{LinkEffect, LinkFault, LinkFaults};
use super::process::ProcessIndex;
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::{Message, Outgoing};
use tribunal_model::event::{
    CloseReason, ConnectionNumber, DropReason, FaultFact, FaultIndex, GroupId, MemberId, Purpose,
};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::security::Peer;
use tribunal_model::time::{CausalContext, Duration, Instant};
use tribunal_scenario::Scenario;

/// The `Subject` ID that identifies random choices about messages to and from a dependency. This ID
/// does not collide with any Kafka API key.
const DEPENDENCY_SUBJECT: u64 = 3_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Transport {
    network: network::Network,
    /// The retransmission state for each connection and direction in which a message was lost.
    retransmissions: SortedMap<(ConnectionNumber, Direction), retransmission::Recovery>,
    /// The connections that are still being established.
    attempts: SortedMap<ConnectionNumber, connecting::ConnectionAttempt>,
    /// The number of consecutive connection setup timeouts for each combination of client, server
    /// and purpose.
    setup_failures: SortedMap<(ProcessIndex, ProcessIndex, Purpose), u32>,
    links: LinkFaults,
    /// Whether a fault that forgets connections has fired.
    may_drop_connections: bool,
    /// The `client.id` of each external connection for which it differs from the name of the
    /// client's process.
    client_ids: SortedMap<ConnectionNumber, Arc<str>>,
    /// The client and the server of each connection that its server watches.
    watched: SortedMap<ConnectionNumber, (ProcessIndex, ProcessIndex)>,
    response_faults: response_faults::ResponseFaults,
    /// The authentication state, which is boxed because most runs do not enable security.
    handshakes: Option<Box<Handshakes>>,
}

/// The reason why messages are blocked, and the fault that is responsible, if any.
type BlockReason = (DropReason, Option<FaultIndex>);

/// A message that has reached its receiver, which has not read it yet.
pub(super) enum Inbound {
    Process(BoxedMessage),
    /// A response or a reset for an external client.
    External(BoxedMessage),
}

/// The messages that a terminated process has not sent, and those that it has not read.
pub(super) type UndeliveredMessages = (Vec<Outgoing>, Vec<BoxedMessage>);

/// The result of reading a request from a connection.
#[allow(
    clippy::large_enum_variant,
    reason = "nearly every request is accepted, and a box would allocate for each one"
)]
pub(super) enum Admission {
    /// The state machine handles the request. The values are the request, its causes and the
    /// identity of its client.
    Accepted(Message, CausalContext, Option<Arc<Peer>>),
    /// The connection failed authentication, so the request was dropped.
    Unauthenticated,
    Rejected(Rejection),
}

/// What a server must do after a response fault has sent an error response on its behalf.
pub(super) struct Rejection {
    /// The step of the `RequestRefused` event.
    pub cause: Step,
    /// The group members that the broker must remove before it reads any other request.
    pub removed: Vec<(GroupId, MemberId)>,
    /// The requests that were waiting for the response.
    pub readable: Vec<BoxedMessage>,
}

impl Transport {
    /// Returns whether every heartbeat and fetch would succeed for as long as nothing else changes.
    pub(super) fn is_idle(&self) -> bool {
        // A connection that both ends have closed retransmits nothing.
        let is_over =
            |(number, _): &(ConnectionNumber, Direction)| self.network.get(*number).is_none();
        self.links.is_empty()
            && self.retransmissions.keys().all(is_over)
            && self.attempts.is_empty()
            && !self.has_response_faults()
            && !self.has_delayed_responses()
            && self.network.is_healthy_and_internal()
            && self.handshakes.as_ref().is_none_or(|handshakes| !handshakes.has_expiring_sessions())
    }

    pub(super) fn skip_idle(&mut self, start: Instant, length: Duration) {
        self.network.skip_idle(start, length);
    }

    pub fn new(scenario: &Scenario, env: &mut SimEnv) -> Self {
        let network = network::Network::new(env.setup.indexes().count());
        Self { network, handshakes: Handshakes::new(scenario, env), ..Self::default() }
    }

    /// Returns whether the scenario enables security, which one of its faults can also do.
    pub fn has_handshakes(&self) -> bool {
        self.handshakes.is_some()
    }

    /// Extends the network to the given number of processes.
    pub fn grow(&mut self, processes: usize) {
        self.network.grow(processes);
    }

    /// Returns whether the client's end of a connection is open.
    pub fn is_open(&self, connection: ConnectionNumber) -> bool {
        self.network.get(connection).is_some_and(|conn| conn.is_open)
    }

    /// Returns whether a controller may still handle a heartbeat or a registration that a broker
    /// has sent.
    pub fn has_pending_heartbeats(&self, broker: ProcessIndex) -> bool {
        self.network.has_pending_requests(broker, Purpose::Heartbeat)
    }

    /// Returns whether a message is waiting for a retransmission or for its connection.
    pub fn has_blocked_messages(&self) -> bool {
        !self.retransmissions.is_empty() || !self.attempts.is_empty()
    }

    /// Returns the established connections between the two sides of a fault.
    fn open_connections(&self, link_fault: &LinkFault) -> Vec<ConnectionNumber> {
        let affected = self
            .network
            .iter()
            .filter(|conn| conn.is_open && link_fault.applies_to(conn.client, conn.server));
        affected
            .map(|conn| conn.number)
            .filter(|number| !self.attempts.contains_key(number))
            .collect()
    }

    fn reset_open_connections(&mut self, link_fault: &LinkFault, cause: Step, env: &mut SimEnv) {
        for connection in self.open_connections(link_fault) {
            self.close_by_server(connection, cause, CloseReason::Reset, env);
            env.add_impact(Some(link_fault.fault), |impact| impact.dropped += 1);
        }
    }

    pub fn links(&self) -> &LinkFaults {
        &self.links
    }

    /// Returns the authentication state, or `None` if security is disabled.
    pub fn handshakes(&self) -> Option<&Handshakes> {
        self.handshakes.as_deref()
    }

    pub fn begin_link_fault(
        &mut self,
        link_fault: LinkFault,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        for (from, to) in link_fault.blocked_links() {
            env.emit(
                ProcessId::World,
                causal_context,
                FaultFact::LinkCut { fault: link_fault.fault, from: env.id(from), to: env.id(to) },
            );
        }
        self.may_drop_connections |= matches!(link_fault.effect, LinkEffect::Forget(_));
        if link_fault.effect == LinkEffect::Forget(None) {
            return self.drop_open_connections(&link_fault, causal_context, env);
        }
        if link_fault.effect == LinkEffect::Reset {
            return self.reset_open_connections(&link_fault, causal_context.cause, env);
        }
        self.links.begin(link_fault);
    }

    /// Repairs the links affected by a fault. Returns `false` if the fault is not currently
    /// affecting any links.
    pub fn end_link_fault(
        &mut self,
        fault: FaultIndex,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) -> bool {
        let Some(ended) = self.links.end(fault) else { return false };
        for (from, to) in ended.blocked_links() {
            env.emit(
                ProcessId::World,
                causal_context,
                FaultFact::LinkHealed { fault, from: env.id(from), to: env.id(to) },
            );
        }
        true
    }

    /// Returns the delay that link faults add to a message between a service and a dependency, or
    /// `None` if the message is lost.
    pub fn dependency_delay(
        &mut self,
        from: ProcessId,
        to: ProcessId,
        env: &mut SimEnv,
    ) -> Option<Duration> {
        let (sender, receiver, subject) =
            (env.index_of(from), env.index_of(to), Subject::link(from, to, DEPENDENCY_SUBJECT));
        let (faults, blocked) = (
            self.links.for_message(sender, receiver, None),
            self.links.blocking_fault(sender, receiver),
        );
        let is_lost = |(_, ppm): &(_, u32)| {
            env.choices.choose(ChoiceKind::Loss, subject, Distribution::Chance { ppm: *ppm }) == 1
        };
        if let Some(fault) = blocked.or_else(|| faults.loss.filter(is_lost).map(|(fault, _)| fault))
        {
            env.add_impact(Some(fault), |impact| impact.held += 1);
            return None;
        }
        let Some((fault, extra_delay)) = faults.delay else { return Some(Duration::ZERO) };
        env.add_impact(Some(fault), |impact| impact.delayed += 1);
        let distribution =
            Distribution::Range { low: 0, high: faults.jitter.0, quiet: faults.jitter.0 / 2 };
        Some(extra_delay.plus(Duration(env.choices.choose(
            ChoiceKind::Delay,
            subject,
            distribution,
        ))))
    }
}
