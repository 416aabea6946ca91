//! A client connection, with its buffers and its in-flight request.
//!
//! As in Kafka, the next request on a connection is not read until the previous response has been
//! sent.

use std::collections::VecDeque;
use std::io::{self, IoSlice, Read as _, Write as _};
use std::net::IpAddr;
use std::sync::Arc;

use bytes::{Buf as _, Bytes, BytesMut};
use tribunal_core::event::ConnectionNumber;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::protocol::Response;
use tribunal_core::security::Identity;
use tribunal_core::time::Instant;
use tribunal_wire::{RequestHeader, response_header};

use crate::apis::{ApiSupport, api_support};
use crate::call::Continuation;
use crate::recording::PendingSends;
use crate::security::sasl::Sasl;
use crate::security::tls::{self, Tls};
use crate::socket::Socket;

/// The size of a frame's length prefix, in bytes.
const LENGTH_BYTES: usize = 4;
/// The maximum number of bytes per socket read.
const READ_BYTES: usize = 1 << 18;

/// The information needed to build a response header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResponseHeaderInfo {
    pub correlation_id: i32,
    /// Whether the header has tagged fields.
    pub is_flexible: bool,
    /// Whether the response is a raw SASL token, which has no header.
    pub is_raw_token: bool,
}

/// An in-flight client request.
pub(crate) struct InFlightRequest {
    pub header_info: ResponseHeaderInfo,
    /// The number of broker responses that are still outstanding.
    pub missing: usize,
    pub responses: Vec<Response>,
    pub continuation: Continuation,
    /// The records of a Produce request, kept for the trace.
    pub sends: Option<PendingSends>,
}

pub(crate) struct ClientConnection {
    pub socket: Socket,
    pub broker: BrokerId,
    /// The index of the instance that opened the connection, if Tribunal started the client.
    pub instance: Option<usize>,
    /// The local address that the client connected to.
    pub local: IpAddr,
    /// The client's address.
    pub peer: IpAddr,
    /// The time of the last read or write.
    pub last_used: Instant,
    /// The simulated process that represents the client's application. This field is set when the
    /// first request arrives.
    pub client: ProcessId,
    /// The `client.id` in the connection's first request.
    pub client_id: Arc<String>,
    /// The corresponding simulated connection, which is opened when the first request arrives.
    pub number: Option<ConnectionNumber>,
    pub pending: Option<InFlightRequest>,
    /// A request that is waiting for its application to be assigned a simulated process.
    pub delayed_request: Option<Bytes>,
    /// Whether the current client request was translated into different requests to the simulated
    /// broker. The simulator must be notified when a translated request completes. See
    /// `World::begin_call`.
    pub is_split: bool,
    pub tls: Option<Tls>,
    /// The SASL state, if the port uses SASL.
    pub sasl: Option<Sasl>,
    /// The client's identity, if the cluster has security enabled.
    pub identity: Option<Arc<Identity>>,
    /// The response body to send if the broker rejects the authentication.
    pub auth_failure: Option<Vec<u8>>,
    input: BytesMut,
    output: VecDeque<Bytes>,
    /// Whether the socket may have more data. Readiness events are edge-triggered, so the
    /// connection must remember that its socket is readable.
    pub is_readable: bool,
}

/// The reason why a connection is closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DisconnectReason {
    /// The client closed the connection, or the connection was lost.
    Disconnected,
    /// The first bytes show that the client is not using the Kafka protocol.
    NotKafka(&'static str),
    /// The API or its version is not supported.
    Unsupported { key: i16, version: i16, client: String },
    /// The TLS or SASL handshake failed. The string describes what the client did.
    HandshakeFailed(String),
    /// The frame is too large or is not a valid request.
    Rejected,
}

impl From<io::Error> for DisconnectReason {
    fn from(_: io::Error) -> Self {
        Self::Disconnected
    }
}

impl ClientConnection {
    pub fn new(
        socket: Socket,
        broker: BrokerId,
        (local, peer): (IpAddr, IpAddr),
        now: Instant,
    ) -> Self {
        Self {
            socket,
            broker,
            instance: None,
            local,
            peer,
            last_used: now,
            client: ProcessId::World,
            client_id: Arc::default(),
            number: None,
            pending: None,
            delayed_request: None,
            is_split: false,
            tls: None,
            sasl: None,
            identity: None,
            auth_failure: None,
            input: BytesMut::new(),
            output: VecDeque::new(),
            is_readable: true,
        }
    }

    /// Returns the number of bytes that have been received but not yet processed.
    pub fn buffered(&self) -> usize {
        self.input.len()
    }

    /// Returns the number of response bytes that have not been written to the socket yet.
    pub fn unsent(&self) -> usize {
        self.output.iter().map(Bytes::len).sum()
    }

    /// Returns whether the connection is ready for its next request.
    pub fn is_idle(&self) -> bool {
        self.pending.is_none() && self.delayed_request.is_none() && self.output.is_empty()
    }

    /// Returns the next request if it has fully arrived. `scratch` is a reusable read buffer.
    pub fn next_frame(
        &mut self,
        scratch: &mut Vec<u8>,
        frame_max: usize,
    ) -> Result<Option<Bytes>, DisconnectReason> {
        scratch.resize(READ_BYTES, 0);
        loop {
            if let Some(frame) = self.take_frame(frame_max)? {
                return Ok(Some(frame));
            }
            if !self.is_readable {
                return Ok(None);
            }
            let read = match &mut self.tls {
                Some(tls) => tls.read(&mut self.socket, scratch),
                None => self.socket.read(scratch),
            };
            match read {
                Ok(0) => return Err(DisconnectReason::Disconnected),
                Ok(count) => self.input.extend_from_slice(scratch.get(..count).unwrap_or_default()),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_readable = false,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    return Err(tls::explain(&error).map_or(
                        DisconnectReason::Disconnected,
                        DisconnectReason::HandshakeFailed,
                    ));
                }
            }
        }
    }

    fn take_frame(&mut self, frame_max: usize) -> Result<Option<Bytes>, DisconnectReason> {
        let frame_max = self.sasl.as_ref().map_or(frame_max, |sasl| sasl.frame_max(frame_max));
        let Some(length) = self.input.first_chunk::<LENGTH_BYTES>().copied() else {
            return Ok(None);
        };
        let length = i32::from_be_bytes(length);
        let Some(length) = usize::try_from(length).ok().filter(|length| *length <= frame_max)
        else {
            return Err(detect_other_protocol(&self.input)
                .map_or(DisconnectReason::Rejected, DisconnectReason::NotKafka));
        };
        // Check the header before the body arrives, so that a garbage length cannot tie up a
        // connection and its buffer.
        let body = self.input.get(LENGTH_BYTES..).unwrap_or_default();
        if let Some((key, version)) = RequestHeader::peek(body)
            && api_support(key, version) == ApiSupport::Unsupported
            && !self.sasl.as_ref().is_some_and(Sasl::expects_raw_token)
        {
            return Err(DisconnectReason::Unsupported {
                key,
                version,
                client: parse_client_id(body),
            });
        }
        if body.len() < length {
            return Ok(None);
        }
        self.input.advance(LENGTH_BYTES);
        Ok(Some(self.input.split_to(length).freeze()))
    }

    /// Queues a response and writes as much of it as the socket accepts without blocking.
    pub fn send_response(
        &mut self,
        header_info: ResponseHeaderInfo,
        body: Vec<u8>,
    ) -> Result<(), DisconnectReason> {
        let header = if header_info.is_raw_token {
            Bytes::new()
        } else {
            response_header(header_info.correlation_id, header_info.is_flexible)
        };
        let length =
            i32::try_from(header.len() + body.len()).map_err(|_| DisconnectReason::Rejected)?;
        self.output.push_back([&length.to_be_bytes(), &header[..]].concat().into());
        self.output.push_back(body.into());
        self.flush()
    }

    pub fn flush(&mut self) -> Result<(), DisconnectReason> {
        while !self.output.is_empty() {
            let parts: Vec<IoSlice<'_>> =
                self.output.iter().map(|part| IoSlice::new(part)).collect();
            let written = match &mut self.tls {
                Some(tls) => tls.write(&mut self.socket, &parts),
                None => self.socket.write_vectored(&parts),
            };
            match written {
                Ok(mut count) => {
                    while let Some(part) = self.output.front_mut() {
                        if count < part.len() {
                            part.advance(count);
                            break;
                        }
                        count -= part.len();
                        self.output.pop_front();
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return Err(DisconnectReason::Disconnected),
            }
        }
        match self.tls.as_mut().map(|tls| tls.flush(&mut self.socket)) {
            Some(Err(error)) if error.kind() != io::ErrorKind::WouldBlock => {
                Err(DisconnectReason::Disconnected)
            }
            _ => Ok(()),
        }
    }
}

/// Returns the `client.id` from a request header, or an empty string if the ID is missing or has
/// not arrived yet.
fn parse_client_id(request: &[u8]) -> String {
    const CLIENT_ID_OFFSET: usize = 8;
    let id = request.get(CLIENT_ID_OFFSET..).and_then(|rest| {
        let length = usize::try_from(i16::from_be_bytes(*rest.first_chunk()?)).ok()?;
        rest.get(2..2 + length)
    });
    id.map(|id| String::from_utf8_lossy(id).into_owned()).unwrap_or_default()
}

/// Detects a client that is using TLS or HTTP by mistake, and returns the protocol's name.
fn detect_other_protocol(input: &[u8]) -> Option<&'static str> {
    // These bytes start a TLS handshake record of version 3.x.
    if input.starts_with(&[22, 3]) {
        return Some("TLS");
    }
    let is_http = [&b"GET "[..], b"POST", b"PUT ", b"HEAD", b"OPTI"]
        .iter()
        .any(|method| input.starts_with(method));
    is_http.then_some("HTTP")
}
