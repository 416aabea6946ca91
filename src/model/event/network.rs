//! Facts of the network: connections and messages.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use super::canonical::{Field, record_fields, tagged_enum, unknown};
use super::facts::facts;
use super::fault::FaultIndex;
use super::security::{DenialFacts, invalidity, shown};
use super::text::{NamedDisplay, TextContext, optional};
use super::{ApiKey, Fact, Names, event_at};
use crate::error::{ErrorCode, StorageError};
use crate::ids::{CorrelationId, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use crate::security::{Access, Identity};
use crate::time::Duration;

// Few of these are beats: what a message did, or the error it carried, is in the event of the process that handled it.
facts! {
    /// Connections and messages.
    "network" NetworkFact |event, ctx| {
        /// A client, or a broker acting as one, opened a connection to a server.
        [100] ConnectionOpened { server: ProcessId, purpose: Purpose, connection: ConnectionNumber }
            Change "connects to {server} {purpose}"
            beat(false)
        /// A connection was closed by its client, or reset.
        [101] ConnectionClosed { server: ProcessId, purpose: Purpose, connection: ConnectionNumber, why: CloseReason }
            Change "{why} its connection to {server} {purpose}"
            beat(false)
        /// A request or a response left its sender. Later events name it by this step.
        [102] MessageSent { to: ProcessId, message: MessageFacts }
            Sent "{message} to {to}"
            beat(false)
        /// The message sent at that step arrived.
        [103] MessageDelivered { sent: Step, from: ProcessId, connection: ConnectionNumber }
            Received "{message} from {from}" (message = message_sent_at(*sent, ctx))
            beat(false)
        /// The message sent at that step was lost.
        [104] MessageDropped { sent: Step, to: ProcessId, why: DropReason, fault: Option<FaultIndex> }
            Lost "{message} to {to} is lost: {why}{fault}"
            (message = message_sent_at(*sent, ctx), fault = optional(*fault, |fault| format!(" ({})", ctx.names.fault(fault))))
            beat(*why == DropReason::Disconnected)
        /// The request sent at that step will be delivered a second time, on another connection.
        [105] MessageDuplicated { sent: Step, to: ProcessId, connection: ConnectionNumber }
            Sent "{message} to {to} arrives a second time" (message = message_sent_at(*sent, ctx))
            beat(false)
        /// The message sent at that step is delayed, and so are all later ones of its connection.
        [106] MessageDelayed { sent: Step, by_us: u64, fault: Option<FaultIndex> }
            Clock "{message} takes {delay} longer" (message = message_sent_at(*sent, ctx), delay = Duration(*by_us))
            beat(false)
        /// The message sent at that step was lost, or is behind one that was. TCP keeps it and sends it again until it arrives or is
        /// given up.
        [107] MessageHeld { sent: Step, to: ProcessId, why: DropReason, fault: Option<FaultIndex> }
            Lost "{message} to {to} waits: {why}{fault}"
            (message = message_sent_at(*sent, ctx), fault = optional(*fault, |fault| format!(" ({})", ctx.names.fault(fault))))
            beat(false)
        /// A fault refused the request sent at that step: its server answers with this error, and does not carry it out.
        [108] RequestRefused { sent: Step, from: ProcessId, code: ErrorCode, fault: FaultIndex }
            Refused "refuses {message} from {from}: {code} ({fault})" (message = message_sent_at(*sent, ctx))
        /// A broker knows who the client of a connection is.
        [109] ClientAuthenticated { client: ProcessId, connection: ConnectionNumber, identity: Arc<Identity>, access: Access }
            Change "knows {client} as {identity}" beat(false)
        /// A broker refused a password, and closes the connection. The client is not told whether its user is known.
        [110] LoginRefused { client: ProcessId, identity: Arc<Identity>, is_known: bool, is_repeated: bool }
            Refused "refuses the login of {client} as {identity}: {why}"
            (why = if *is_known { "wrong password" } else { "it knows no password of this user" })
            beat(!*is_repeated)
        /// A server refused a request, or a part of it, for lack of a right.
        [111] AccessDenied { client: ProcessId, denial: Arc<DenialFacts>, is_repeated: bool }
            Refused "refuses {client}: {denial}" beat(!*is_repeated)
        /// One end of a new connection refused the certificate of the other. By its own clock the certificate ended `off_ms` ago, or,
        /// if that is negative, is still to begin.
        [112] CertificateRefused { peer: ProcessId, holder: Arc<String>, off_ms: i64, is_repeated: bool }
            Refused "refuses the certificate of {holder}: by its clock {why}" (holder = shown(holder), why = invalidity(*off_ms))
            beat(!*is_repeated)
    }
}

/// The message sent at a step, in words; its number if that event is not kept.
fn message_sent_at(sent: Step, ctx: TextContext<'_>) -> String {
    match event_at(ctx.events, sent).map(|event| &event.fact) {
        Some(Fact::Network(NetworkFact::MessageSent { message, .. })) => ctx.named(message).to_string(),
        _ => format!("message {sent}"),
    }
}

/// The parts of a message that the trace keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageFacts {
    pub api: ApiKey,
    /// A response, not a request.
    pub is_response: bool,
    /// The purpose of its connection.
    pub purpose: Purpose,
    /// The request's number on that connection.
    pub correlation: CorrelationId,
    /// The first partition that it names.
    pub partition: Option<TopicPartition>,
    /// The offset it has for that partition. Fetch: where to read; its answer: the first batch's base offset, or without batches
    /// the high watermark, or with `diverging` the end of that epoch. Produce's answer: the base offset.
    pub offset: Option<Offset>,
    /// Fetch's answer: the last epoch that both logs have; they diverge at its end.
    pub diverging: Option<LeaderEpoch>,
    /// The number of record batches in it.
    pub batches: u16,
    pub error: Option<ErrorCode>,
}

record_fields!(MessageFacts { api, is_response, purpose, correlation, partition, offset, diverging, batches, error });

/// `fetch orders-0 at 7`, `produce answer orders-0: stored at 6`.
impl NamedDisplay for MessageFacts {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.api.text())?;
        if self.is_response {
            f.write_str(" answer")?;
        }
        if let Some(partition) = self.partition {
            write!(f, " {}", names.partition(partition))?;
        }
        if let Some(error) = self.error {
            return write!(f, ": {}", error.name());
        }
        if let (Some(epoch), Some(end)) = (self.diverging, self.offset) {
            return write!(f, ": the logs diverge at the end of {epoch}, {end}");
        }
        let batches = || if self.batches == 1 { "1 batch".to_owned() } else { format!("{} batches", self.batches) };
        match (self.api, self.is_response, self.offset) {
            (ApiKey::Fetch, true, Some(offset)) if self.batches > 0 => write!(f, ": {} from {offset}", batches()),
            (ApiKey::Fetch, true, _) => f.write_str(": nothing new"),
            (ApiKey::Produce, true, Some(offset)) => write!(f, ": stored at {offset}"),
            (ApiKey::Produce, false, _) if self.batches > 0 => write!(f, ": {}", batches()),
            (_, _, Some(offset)) => write!(f, " at {offset}"),
            _ => Ok(()),
        }
    }
}

/// Numbers the connections of a run, from 1, in the order they were opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionNumber(pub u32);

impl Field for ConnectionNumber {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        u32::take(input).map(Self)
    }
}

/// What a connection is for. A client has one connection per server and purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// The requests of a consumer or an admin.
    Client,
    /// Fetches of a follower.
    Fetcher,
    /// A broker's fetches of the metadata log.
    MetadataFetcher,
    /// A broker's registration and heartbeats.
    Heartbeat,
    /// A broker's AlterPartition and forwarded requests.
    ToController,
    /// Requests between the quorum's servers.
    Quorum,
    /// A consumer's requests to its group's coordinator, which must not wait behind a long poll.
    Coordinator,
    /// The requests of the producer that a consumer's application writes with.
    Producer,
    /// A broker's questions to other brokers whether a partition is in a transaction.
    Transactions,
    /// The markers of transactions, which Kafka sends over connections of their own.
    Markers,
    /// The requests of one of the clients of a service.
    Service(u8),
    /// The requests of such a client to its group's coordinator.
    ServiceCoordinator(u8),
}

impl Purpose {
    /// The byte in a trace. The connections of a service have the number of its client behind it.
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
        }
    }

    /// For choices that are drawn for each purpose.
    #[must_use]
    pub fn number(self) -> u64 {
        u64::from(self.tag()) | u64::from(self.service_client().unwrap_or(0)) << u8::BITS
    }

    /// As the texts of events have it.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Client | Self::Service(_) => "as a client",
            Self::Fetcher => "to follow its partitions",
            Self::MetadataFetcher => "to follow the metadata log",
            Self::Heartbeat => "for its heartbeats",
            Self::ToController => "for requests to the controller",
            Self::Quorum => "for the quorum",
            Self::Coordinator | Self::ServiceCoordinator(_) => "for its group",
            Self::Producer => "to write",
            Self::Transactions => "for transactions",
            Self::Markers => "for the markers of transactions",
        }
    }

    /// Whether a consumer has it open to its group's coordinator.
    #[must_use]
    pub fn is_for_coordinator(self) -> bool {
        matches!(self, Self::Coordinator | Self::ServiceCoordinator(_))
    }

    /// The client of a service that has it open.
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
            tag => return Err(unknown("Purpose", tag)),
        })
    }
}

impl NamedDisplay for Purpose {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

/// How a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// Its client closed it.
    ByClient,
    /// The server is gone.
    Reset,
    /// The server did not answer within `socket.connection.setup.timeout.ms`.
    SetupTimedOut,
    /// A certificate or a password was refused.
    Refused,
}

tagged_enum!(CloseReason { 0 ByClient "closes", 1 Reset "loses", 2 SetupTimedOut "gives up", 3 Refused "fails to authenticate" });

/// Why a message was lost, or waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// The link is cut.
    Cut,
    /// The link is lossy.
    Loss,
    /// An earlier message of this direction of the connection was lost.
    Silenced,
    /// The receiver is down, or has restarted since.
    DeadPeer,
    /// The connection was closed before the message arrived.
    Closed,
    /// The sender died before the message left it.
    SenderDied,
    /// A fault closes the connection instead.
    Disconnected,
}

tagged_enum!(DropReason {
    0 Cut "the link is cut",
    1 Loss "lossy link",
    2 Silenced "behind an earlier loss on its connection",
    3 DeadPeer "the receiver is down",
    4 Closed "the connection was closed",
    5 SenderDied "the sender died first",
    6 Disconnected "its connection is closed instead",
});
