//! The events and messages produced by one call to `step`. This module also counts the call's side
//! effects, so that a process can crash partway through the call.
//!
//! The `Context` fills the outbox, and the simulator drains it.

use std::panic::Location;
use std::sync::Arc;

use crate::event::{ConnectionNumber, Event, Purpose};
use crate::ids::{CorrelationId, ProcessId, Step};
use crate::protocol::{Request, Response};
use crate::security::Peer;
use crate::time::Duration;

use super::{ReplyTo, ServiceReply};

/// An output of a state machine other than an event or a disk operation.
#[derive(Clone, Debug)]
pub enum Effect {
    /// A message to send over the network.
    Send(Outgoing),
    /// A client closes its connection to a server.
    Close {
        /// The server at the other end of the connection.
        server: ProcessId,
        /// The purpose of the connection.
        purpose: Purpose,
    },
    /// A server closes the connection on which a request arrived.
    Disconnect {
        /// The request that arrived on the connection being closed.
        reply_to: ReplyTo,
    },
    /// A server closes the connection on which a request arrived, because the client failed to
    /// authenticate.
    RefuseLogin {
        /// The request that arrived on the connection being closed.
        reply_to: ReplyTo,
        /// The event that reports the authentication failure.
        cause: Step,
    },
    /// A broker reads no request from a connection for some time, because the client has exceeded a
    /// quota.
    Mute {
        /// The client's connection.
        connection: ConnectionNumber,
        /// The throttle time.
        time: Duration,
        /// Whether a response follows, which reports the throttle time to the client.
        has_response: bool,
    },
    /// A server asks to receive [`Command::ConnectionClosed`](super::Command::ConnectionClosed)
    /// when a client's connection ends.
    Watch(ReplyTo),
    /// A Kafka client returns a reply to the service that owns it.
    HandOver(Box<ServiceReply>),
    /// The process has shut down cleanly, as requested.
    Exit,
    /// The process halts because of a fatal error (Kafka's `Exit.halt`).
    Halt {
        /// A human-readable reason for the halt.
        why: String,
    },
}

/// An outgoing message.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The step of the message's
    /// [`NetworkFact::MessageSent`](crate::event::NetworkFact::MessageSent) event, which identifies
    /// the message.
    pub sent: Step,
    /// The step at which the originating request was sent. The receiver's events use this step as
    /// the `origin` of their `Trail`.
    pub origin: Step,
    /// The recipient of the message.
    pub to: ProcessId,
    /// The request or response that the message carries.
    pub payload: Payload,
}

/// A request or response with its routing information.
#[derive(Clone, Debug)]
pub enum Payload {
    /// A request on the client's connection for the given purpose. The network opens the connection
    /// if necessary.
    Request {
        /// The purpose of the connection.
        purpose: Purpose,
        /// The correlation id of the request.
        correlation: CorrelationId,
        request: Request,
    },
    /// The response to a request.
    Response {
        /// The return address of the request.
        reply_to: ReplyTo,
        response: Response,
    },
}

/// Collects the events and side effects of one call of `step`, in order.
///
/// Each disk operation and each sent message counts as one side effect. A process that has
/// completed `last_effect` side effects keeps running until it attempts one more. That attempt
/// crashes the process, and the outbox drops the attempted operation and everything after it. Every
/// completed side effect is therefore reported, as long as its event is emitted before the next
/// operation.
#[derive(Debug, Default)]
pub struct Outbox {
    /// The events emitted so far, each with its location in the source code.
    pub events: Vec<(Event, &'static Location<'static>)>,
    /// The side effects produced so far.
    pub effects: Vec<Effect>,
    /// The step number to assign to the next event.
    pub next_step: Step,
    /// The number of side effects completed so far.
    pub effect_count: u32,
    /// The one-based number of the last side effect that completes before a crash, or `None` if no
    /// crash is planned.
    pub last_effect: Option<u32>,
    /// Whether the process has crashed, which happens when it attempts a side effect after
    /// `last_effect`.
    pub is_dead: bool,
    /// The process's connections that are still being established.
    pub connecting: Vec<(ProcessId, Purpose)>,
    /// The client whose request is being handled, if the cluster has security enabled.
    pub peer: Option<Arc<Peer>>,
}

impl Outbox {
    /// Creates an empty outbox whose first event will have the given step.
    #[must_use]
    pub fn starting_at(next_step: Step) -> Self {
        Self { next_step, ..Self::default() }
    }

    /// Counts a side effect. Returns `false` if the process crashes before it can perform the side
    /// effect.
    pub(super) fn count_effect(&mut self) -> bool {
        self.is_dead |= self.last_effect.is_some_and(|last| self.effect_count >= last);
        self.effect_count += u32::from(!self.is_dead);
        !self.is_dead
    }
}
