//! Support for external clients, which are real programs connected over sockets.
//!
//! The host injects each external client's requests into the simulation and collects the responses.
//! An external client is represented by a simulated process with ordinary links, so network faults
//! can block, delay and drop its messages. Unlike a simulated client, an external client can have
//! several connections to one server and has no state machine that handles its responses.
//!
//! Invariant: the requests on a connection reach the server in the order in which they were sent,
//! or not at all.

use tribunal_model::sorted::SortedMap;

use super::env::SimEnv;
use super::transport::{BoxedMessage, Transport};
use tribunal_model::context::{Message, ServiceReply};
use tribunal_model::event::ConnectionNumber;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;

/// A response or connection reset that has arrived for an external client.
pub type Arrival = (ConnectionNumber, Message);

/// Describes how a server responds to new connection attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reachable {
    Yes,
    /// The operating system is running, but no process is listening on the port.
    Refuses,
    /// The server has no power, so connection attempts get no response.
    Silent,
}

/// A change that the host makes to the simulated process of an external client.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
#[non_exhaustive]
pub enum ExternalChange {
    /// Makes the process stand for an operating system process. After a shutdown request, it stays
    /// up until [`Self::Exit`].
    Supervise,
    /// Exempts the process from authentication, response faults and random faults.
    Exempt,
    /// Starts the process if it is down.
    Start,
    /// Reports that the process has received SIGTERM, although no fault sent it.
    RequestShutdown,
    /// Ends the process if it is up. `error` describes an unsuccessful exit.
    Exit { error: Option<String> },
}

/// The messages and replies that wait for the host to collect them.
#[derive(Clone, Debug, Default)]
pub(super) struct ExternalClients {
    /// The messages that have arrived for external clients.
    arrivals: Vec<Arrival>,
    /// The replies that simulated clients have produced for their services.
    replies: Vec<(ProcessId, ServiceReply)>,
    /// The throttle time of the latest response on each connection, until the host collects it.
    pub(super) throttles: SortedMap<ConnectionNumber, Duration>,
}

impl ExternalClients {
    /// Reads a response or a reset on behalf of an external client, which has no state machine to
    /// do so.
    pub(super) fn receive(
        &mut self,
        in_flight: BoxedMessage,
        transport: &mut Transport,
        env: &mut SimEnv,
    ) {
        let connection = in_flight.connection;
        if in_flight.throttle > Duration::ZERO {
            self.throttles.insert(connection, in_flight.throttle);
        }
        self.arrivals.extend(
            transport.read_response(in_flight, env).map(|(message, _)| (connection, message)),
        );
    }

    pub(super) fn has_arrivals(&self) -> bool {
        !self.arrivals.is_empty()
    }

    pub(super) fn take_arrivals(&mut self) -> Vec<Arrival> {
        std::mem::take(&mut self.arrivals)
    }

    /// Queues a reply from a simulated client to its service.
    pub(super) fn queue_reply(&mut self, service: ProcessId, reply: ServiceReply) {
        self.replies.push((service, reply));
    }

    pub(super) fn take_replies(&mut self) -> Vec<(ProcessId, ServiceReply)> {
        std::mem::take(&mut self.replies)
    }
}
