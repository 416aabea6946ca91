//! Network events, which cover connections and messages.

use std::sync::Arc;

use super::canonical::{Field, newtypes, record_fields, tagged_enum, unknown};
use super::facts::facts;
use super::fault::FaultIndex;
use super::security::{DenialFacts, display_name, invalid_reason};
use super::text::{TextContext, api_phrase, counted, named_display, optional};
use super::{ApiKey, Fact, Names, event_at};
use crate::error::{ErrorCode, StorageError};
use crate::ids::{CorrelationId, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use crate::security::{Access, Identity};
use crate::time::Duration;

// Few network events are key events, because the receiver of a message reports the outcome in a
// separate event.
facts! {
    /// Connections and messages.
    "network" NetworkFact |event, ctx| {
        /// A client, or a broker acting as a client, opened a connection to a server.
        [100] ConnectionOpened { server: ProcessId, purpose: Purpose, connection: ConnectionNumber }
            Change "connects to {server} {purpose}"
            key_event(false)
        /// A connection was closed by its client or was reset.
        [101] ConnectionClosed { server: ProcessId, purpose: Purpose, connection: ConnectionNumber, why: CloseReason }
            Change "{why} its connection to {server} {purpose}"
            key_event(false)
        /// A process sent a request or a response. Later events refer to the message by the step of
        /// this event.
        [102] MessageSent { to: ProcessId, message: MessageFacts }
            Sent "sends {name} to {to}{details}" (name = message.name(), details = message.details(ctx.names))
            key_event(false)
            protocol_step(message.step_scope())
        /// A message arrived at its destination. `sent` is the step at which the message was sent.
        [103] MessageDelivered { sent: Step, from: ProcessId, connection: ConnectionNumber }
            Received "receives {name} from {from}{details}" (name = name_at(*sent, ctx), details = details_at(*sent, ctx))
            key_event(false)
        /// A message was lost. `sent` is the step at which the message was sent.
        [104] MessageDropped { sent: Step, to: ProcessId, why: DropReason, fault: Option<FaultIndex> }
            Lost "fails to deliver {name} to {to}{details}: {why}{fault}"
            (name = name_at(*sent, ctx), details = details_at(*sent, ctx), fault = optional(*fault, |fault| format!(" ({})", ctx.names.fault_summary(fault))))
            key_event(*why == DropReason::Disconnected)
        /// A request was duplicated and will be delivered a second time on another connection.
        /// `sent` is the step at which the request was sent.
        [105] MessageDuplicated { sent: Step, to: ProcessId, connection: ConnectionNumber }
            Sent "has {name} delivered twice to {to}{details}" (name = name_at(*sent, ctx), details = details_at(*sent, ctx))
            key_event(false)
        /// A message was delayed, along with all later messages on the same connection. `sent` is
        /// the step at which the message was sent.
        [106] MessageDelayed { sent: Step, by_us: u64, fault: Option<FaultIndex> }
            Clock "has {name} delayed by {delay}{details}"
            (name = name_at(*sent, ctx), details = details_at(*sent, ctx), delay = Duration(*by_us))
            key_event(false)
        /// A message was lost in transit or is queued behind a lost message. TCP retransmits the
        /// message until it arrives or the connection is abandoned.
        [107] MessageHeld { sent: Step, to: ProcessId, why: DropReason, fault: Option<FaultIndex> }
            Lost "cannot deliver {name} to {to}{details} yet: {why}{fault}"
            (name = name_at(*sent, ctx), details = details_at(*sent, ctx), fault = optional(*fault, |fault| format!(" ({})", ctx.names.fault_summary(fault))))
            key_event(false)
        /// An injected fault made a server reject a request with the error `code` instead of
        /// processing the request.
        [108] RequestRefused { sent: Step, from: ProcessId, code: ErrorCode, fault: FaultIndex }
            Refused "rejects {name} from {from}: {code} ({fault})" (name = name_at(*sent, ctx))
        /// A broker authenticated the client on a connection.
        [109] ClientAuthenticated { client: ProcessId, connection: ConnectionNumber, identity: Arc<Identity>, access: Access }
            Change "authenticates {client} as {identity}" key_event(false)
        /// A broker rejected a client's password and closed the connection. The client cannot tell
        /// from the error whether the user exists.
        [110] LoginRefused { client: ProcessId, identity: Arc<Identity>, is_known: bool, is_repeated: bool }
            Refused "fails to authenticate {client} as {identity}: {why}"
            (why = if *is_known { "wrong password" } else { "no password is stored for this user" })
            key_event(!*is_repeated)
        /// A server denied all or part of a request because the client lacks the required
        /// permission.
        [111] AccessDenied { client: ProcessId, denial: Arc<DenialFacts>, is_repeated: bool }
            Refused "denies a request from {client}: {denial}" key_event(!*is_repeated)
        /// One end of a new connection rejected the other end's certificate. The certificate
        /// expired `off_ms` milliseconds ago, according to the clock of the process that rejected
        /// it. A negative value means that the certificate is not yet valid.
        [112] CertificateRefused { peer: ProcessId, holder: Arc<String>, off_ms: i64, is_repeated: bool }
            Refused "rejects the certificate of {holder}, which {why} by the local clock"
            (holder = display_name(holder), why = invalid_reason(*off_ms))
            key_event(!*is_repeated)
        /// A broker rejected a client's OAuth bearer token and closed the connection. The token
        /// expired `off_ms` milliseconds ago by the broker's clock. A negative value means that the
        /// token is not yet valid, and no value means that it is malformed.
        [113] TokenRefused { client: ProcessId, identity: Arc<Identity>, off_ms: Option<i64>, is_repeated: bool }
            Refused "fails to authenticate {client} as {identity}: the token {why}"
            (why = off_ms.map_or_else(|| "is invalid".to_owned(), invalid_reason))
            key_event(!*is_repeated)
        /// A device between a client and a server lost the state of their connection, and now drops
        /// the connection's packets.
        [114] ConnectionForgotten { client: ProcessId, server: ProcessId, connection: ConnectionNumber, fault: FaultIndex }
            Fault "the network forgets the connection from {client} to {server}"
        /// A client exceeded its produce or fetch quota. The broker reads no request from the
        /// connection during the throttle time.
        [115] ClientThrottled { client: ProcessId, api: ApiKey, throttle_ms: u64, is_repeated: bool }
            Refused "throttles {client} for {time}, because it exceeds its {quota}"
            (time = Duration::from_millis(*throttle_ms), quota = if *api == ApiKey::Produce { "producer_byte_rate" } else { "consumer_byte_rate" })
            key_event(!*is_repeated)
    }
}

/// Returns the message that was sent at a step, or `None` if that event was not retained.
fn message_sent_at(sent: Step, ctx: TextContext<'_>) -> Option<MessageFacts> {
    match event_at(ctx.events, sent).map(|event| &event.fact) {
        Some(Fact::Network(NetworkFact::MessageSent { message, .. })) => Some(*message),
        _ => None,
    }
}

/// Returns the kind of message that was sent at a step, or the step number if that event was not
/// retained.
fn name_at(sent: Step, ctx: TextContext<'_>) -> String {
    message_sent_at(sent, ctx).map_or_else(|| format!("message {sent}"), MessageFacts::name)
}

fn details_at(sent: Step, ctx: TextContext<'_>) -> String {
    optional(message_sent_at(sent, ctx), |message| message.details(ctx.names))
}

/// The parts of a message that are stored in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageFacts {
    pub api: ApiKey,
    /// Whether the message is a response rather than a request.
    pub is_response: bool,
    /// The purpose of the connection that carries the message.
    pub purpose: Purpose,
    /// The request's correlation ID, which is unique within the connection.
    pub correlation: CorrelationId,
    /// The first partition that the message refers to.
    pub partition: Option<TopicPartition>,
    /// The offset that the message carries for `partition`. A Fetch request carries the fetch
    /// offset, and a Produce response carries the base offset. A Fetch response carries the first
    /// batch's base offset, or the high watermark if the response has no batches. If `diverging` is
    /// set, a Fetch response carries the end offset of the diverging epoch instead.
    pub offset: Option<Offset>,
    /// In a Fetch response, the last epoch that the leader's log and the fetcher's log have in
    /// common. The logs diverge at the end of that epoch.
    pub diverging: Option<LeaderEpoch>,
    /// The number of record batches in the message.
    pub batches: u16,
    pub error: Option<ErrorCode>,
}

record_fields!(MessageFacts {
    api,
    is_response,
    purpose,
    correlation,
    partition,
    offset,
    diverging,
    batches,
    error
});

impl MessageFacts {
    /// Returns the kind of message, such as `a Fetch request`.
    fn name(self) -> String {
        api_phrase(self.api, if self.is_response { "response" } else { "request" })
    }

    /// Summarizes the message's contents, as in ` (orders-0, offset 7)`. Returns an empty string if
    /// there is nothing to show.
    fn details(self, names: &Names) -> String {
        let partition = self.partition.map(|partition| names.partition(partition));
        let parts: Vec<String> = partition.into_iter().chain(self.contents()).collect();
        if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) }
    }

    fn contents(self) -> Option<String> {
        if let Some(error) = self.error {
            return Some(error.name().to_owned());
        }
        if let (Some(epoch), Some(end)) = (self.diverging, self.offset) {
            return Some(format!("diverging epoch {} ends at offset {end}", epoch.0));
        }
        let batches = counted(self.batches, "batch");
        match (self.api, self.is_response, self.offset) {
            (ApiKey::Fetch, true, Some(offset)) if self.batches > 0 => {
                Some(format!("{batches} from offset {offset}"))
            }
            (ApiKey::Fetch, true, _) => Some("no records".to_owned()),
            (ApiKey::Produce, false, _) if self.batches > 0 => Some(batches),
            (_, _, offset) => offset.map(|offset| format!("offset {offset}")),
        }
    }
}

/// A connection's number within a run. Connections are numbered from 1 in the order in which they
/// were opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionNumber(pub u32);

newtypes!(ConnectionNumber);

/// The purpose of a connection. A client has one connection for each combination of server and
/// purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// Requests from a consumer or an admin client.
    Client,
    /// Fetch requests from a follower.
    Fetcher,
    /// A broker's fetch requests for the metadata log.
    MetadataFetcher,
    /// A broker's registration and heartbeats.
    Heartbeat,
    /// A broker's AlterPartition requests and the requests that it forwards to the controller.
    ToController,
    /// Requests between members of the metadata quorum.
    Quorum,
    /// A consumer's requests to its group coordinator, which must not be blocked by a long-polling
    /// fetch.
    Coordinator,
    /// Requests from the producer that a consumer application uses to write its output.
    Producer,
    /// A broker's requests to other brokers to verify that a partition is part of a transaction.
    Transactions,
    /// Transaction markers, which Kafka sends over dedicated connections.
    Markers,
    /// Requests from a Kafka client within a service.
    Service(u8),
    /// Requests from a Kafka client within a service to the client's group coordinator.
    ServiceCoordinator(u8),
    /// A broker's requests to share coordinators.
    ShareState,
}

impl Purpose {
    /// Returns the tag byte used in traces. For a service's connections, the tag is followed by the
    /// client's index.
    fn tag(self) -> u8 {
        match self {
            Self::Client => 0,
            Self::Fetcher => 1,
            Self::MetadataFetcher => 2,
            Self::Heartbeat => 3,
            Self::ToController => 4,
            Self::Quorum => 5,
            Self::Coordinator => 6,
            Self::Producer => 7,
            Self::Transactions => 8,
            Self::Markers => 9,
            Self::Service(_) => 10,
            Self::ServiceCoordinator(_) => 11,
            Self::ShareState => 12,
        }
    }

    /// Returns a numeric code for the connection's purpose. Random choices include this code, so
    /// that connections with different purposes get independent random values.
    #[must_use]
    pub fn number(self) -> u64 {
        u64::from(self.tag()) | u64::from(self.service_client().unwrap_or(0)) << u8::BITS
    }

    /// Returns the phrase that describes this purpose in event texts.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Client | Self::Service(_) => "as a client",
            Self::Fetcher => "for replication",
            Self::MetadataFetcher => "to fetch the metadata log",
            Self::Heartbeat => "for heartbeats",
            Self::ToController => "for controller requests",
            Self::Quorum => "for quorum requests",
            Self::Coordinator | Self::ServiceCoordinator(_) => "for group coordination",
            Self::Producer => "as a producer",
            Self::Transactions => "for transactions",
            Self::Markers => "for transaction markers",
            Self::ShareState => "for share group state",
        }
    }

    /// Returns whether the connection is from a consumer to its group coordinator.
    #[must_use]
    pub fn is_for_coordinator(self) -> bool {
        matches!(self, Self::Coordinator | Self::ServiceCoordinator(_))
    }

    /// If one of a service's clients opened the connection, returns the index of that client.
    #[must_use]
    pub fn service_client(self) -> Option<u8> {
        match self {
            Self::Service(client) | Self::ServiceCoordinator(client) => Some(client),
            _ => None,
        }
    }
}

impl Field for Purpose {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(self.tag());
        out.extend(self.service_client());
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(match u8::take(input)? {
            0 => Self::Client,
            1 => Self::Fetcher,
            2 => Self::MetadataFetcher,
            3 => Self::Heartbeat,
            4 => Self::ToController,
            5 => Self::Quorum,
            6 => Self::Coordinator,
            7 => Self::Producer,
            8 => Self::Transactions,
            9 => Self::Markers,
            10 => Self::Service(u8::take(input)?),
            11 => Self::ServiceCoordinator(u8::take(input)?),
            12 => Self::ShareState,
            tag => return Err(unknown("Purpose", tag)),
        })
    }
}

named_display!(Purpose: |value, _| value.text());

/// The reason why a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// The client closed the connection.
    ByClient,
    /// The connection was reset because the server is no longer running.
    Reset,
    /// The server did not respond within `socket.connection.setup.timeout.ms`.
    SetupTimedOut,
    /// A certificate or a password was rejected.
    Refused,
}

tagged_enum!(CloseReason {
    0 ByClient "closes",
    1 Reset "loses",
    2 SetupTimedOut "times out while opening",
    3 Refused "fails to authenticate on",
});

/// The reason why a message was lost or is being held for retransmission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// The network link is down.
    Cut,
    /// The network link is dropping packets.
    Loss,
    /// An earlier message in the same direction on the connection was lost.
    Silenced,
    /// The receiver is down or has restarted since the message was sent.
    DeadPeer,
    /// The connection was closed before the message arrived.
    Closed,
    /// The sender crashed before the message was transmitted.
    SenderDied,
    /// A fault closed the connection instead of delivering the message.
    Disconnected,
    /// A device between the two ends has forgotten the connection.
    Forgotten,
}

tagged_enum!(DropReason {
    0 Cut "the link is down",
    1 Loss "packet loss",
    2 Silenced "an earlier message was lost",
    3 DeadPeer "the receiver is down",
    4 Closed "the connection was closed",
    5 SenderDied "the sender crashed first",
    6 Disconnected "a fault closes the connection",
    7 Forgotten "the network has forgotten the connection",
});
