//! A socket of a client: its buffers, and the request that it waits for.
//!
//! As in Kafka, the next request of a connection is read when the one before has its answer, and that has left.

use std::collections::VecDeque;
use std::io::{self, IoSlice, Read as _, Write as _};
use std::net::IpAddr;
use std::sync::Arc;

use bytes::{Buf as _, Bytes, BytesMut};
use mio::net::TcpStream;
use tribunal::event::ConnectionNumber;
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::protocol::Response;
use tribunal::security::Identity;
use tribunal::time::Instant;
use tribunal_wire::{RequestHeader, response_header};

use crate::apis::{ServedApi, served};
use crate::call::Finish;
use crate::recording::OpenSends;
use crate::security::sasl::Sasl;
use crate::security::tls::{self, Tls};

/// The length of a frame in front of it.
const LENGTH_BYTES: usize = 4;
/// How much is read from a socket at once.
const READ_BYTES: usize = 1 << 18;

/// What the header of an answer depends on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Address {
    pub correlation_id: i32,
    /// The header has tagged fields.
    pub is_flexible: bool,
    /// It has none: it is a bare message of SASL.
    pub is_bare: bool,
}

/// A request that is being served.
pub(crate) struct Pending {
    pub address: Address,
    /// How many answers of the broker are missing.
    pub missing: usize,
    pub responses: Vec<Response>,
    pub finish: Finish,
    /// The records of a Produce, for the trace.
    pub sends: Option<OpenSends>,
}

pub(crate) struct ClientConnection {
    pub socket: TcpStream,
    pub broker: BrokerId,
    /// The address at which the client has reached us.
    pub local: IpAddr,
    /// The client's own.
    pub peer: IpAddr,
    /// When something was last read or written.
    pub last_used: Instant,
    /// The process of its application, from the first request on.
    pub client: ProcessId,
    /// In the world; it is opened with the first request.
    pub number: Option<ConnectionNumber>,
    pub pending: Option<Pending>,
    /// A request whose application has no process yet.
    pub parked: Option<Bytes>,
    /// The world knows the present call only by parts, and is told of its end, see `World::begin_call`.
    pub is_in_parts: bool,
    pub tls: Option<Tls>,
    /// On a port with SASL.
    pub sasl: Option<Sasl>,
    /// Who the client is, in a cluster with security.
    pub identity: Option<Arc<Identity>>,
    /// The body of the answer for the case that the broker refuses the login.
    pub login_failure: Option<Vec<u8>>,
    input: BytesMut,
    output: VecDeque<Bytes>,
    /// Whether the socket may have more to read. It says so only once.
    pub is_readable: bool,
}

/// Why a connection ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The client has closed it, or it was lost.
    Gone,
    /// The first bytes are those of another protocol.
    NotKafka(&'static str),
    /// The API is not served, or not in this version.
    NotServed { key: i16, version: i16, client: String },
    /// A handshake of TLS or SASL has failed, since the client does this.
    Insecure(String),
    /// The frame is too long, or no request.
    Refused,
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> Self {
        Self::Gone
    }
}

impl ClientConnection {
    pub fn new(socket: TcpStream, broker: BrokerId, (local, peer): (IpAddr, IpAddr), now: Instant) -> Self {
        Self {
            socket,
            broker,
            local,
            peer,
            last_used: now,
            client: ProcessId::World,
            number: None,
            pending: None,
            parked: None,
            is_in_parts: false,
            tls: None,
            sasl: None,
            identity: None,
            login_failure: None,
            input: BytesMut::new(),
            output: VecDeque::new(),
            is_readable: true,
        }
    }

    /// The bytes that it has received and not served.
    pub fn buffered(&self) -> usize {
        self.input.len()
    }

    /// The bytes of answers that it has not taken yet.
    pub fn unsent(&self) -> usize {
        self.output.iter().map(Bytes::len).sum()
    }

    /// Whether the next request can be served.
    pub fn is_idle(&self) -> bool {
        self.pending.is_none() && self.parked.is_none() && self.output.is_empty()
    }

    /// The next whole request, if it has arrived. `scratch` is a buffer of any content.
    pub fn next_frame(&mut self, scratch: &mut Vec<u8>, frame_max: usize) -> Result<Option<Bytes>, End> {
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
                Ok(0) => return Err(End::Gone),
                Ok(count) => self.input.extend_from_slice(scratch.get(..count).unwrap_or_default()),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_readable = false,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(tls::explain(&error).map_or(End::Gone, End::Insecure)),
            }
        }
    }

    fn take_frame(&mut self, frame_max: usize) -> Result<Option<Bytes>, End> {
        let frame_max = self.sasl.as_ref().map_or(frame_max, |sasl| sasl.frame_max(frame_max));
        let Some(length) = self.input.first_chunk::<LENGTH_BYTES>().copied() else { return Ok(None) };
        let length = i32::from_be_bytes(length);
        let Some(length) = usize::try_from(length).ok().filter(|length| *length <= frame_max) else {
            return Err(other_protocol(&self.input).map_or(End::Refused, End::NotKafka));
        };
        // Judged before the rest has arrived, so that a length of random bytes does not keep a connection and its buffer.
        let body = self.input.get(LENGTH_BYTES..).unwrap_or_default();
        if let Some((key, version)) = RequestHeader::peek(body)
            && served(key, version) == ServedApi::No
            && !self.sasl.as_ref().is_some_and(Sasl::expects_bare)
        {
            return Err(End::NotServed { key, version, client: client_of(body) });
        }
        if body.len() < length {
            return Ok(None);
        }
        self.input.advance(LENGTH_BYTES);
        Ok(Some(self.input.split_to(length).freeze()))
    }

    /// Sends an answer, as far as the socket takes it now.
    pub fn answer(&mut self, address: Address, body: Vec<u8>) -> Result<(), End> {
        let header = if address.is_bare { Bytes::new() } else { response_header(address.correlation_id, address.is_flexible) };
        let length = i32::try_from(header.len() + body.len()).map_err(|_| End::Refused)?;
        self.output.push_back([&length.to_be_bytes(), &header[..]].concat().into());
        self.output.push_back(body.into());
        self.flush()
    }

    pub fn flush(&mut self) -> Result<(), End> {
        while !self.output.is_empty() {
            let parts: Vec<IoSlice<'_>> = self.output.iter().map(|part| IoSlice::new(part)).collect();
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
                Err(_) => return Err(End::Gone),
            }
        }
        match self.tls.as_mut().map(|tls| tls.flush(&mut self.socket)) {
            Some(Err(error)) if error.kind() != io::ErrorKind::WouldBlock => Err(End::Gone),
            _ => Ok(()),
        }
    }

    /// Whether the client has closed its end and nothing is left to read.
    pub fn has_ended(&self) -> bool {
        matches!(self.socket.peek(&mut [0]), Ok(0))
    }
}

/// The `client.id` in the header of a request; empty if it has none, or has not arrived yet.
fn client_of(request: &[u8]) -> String {
    const BEFORE_ID: usize = 8;
    let id = request.get(BEFORE_ID..).and_then(|rest| {
        let length = usize::try_from(i16::from_be_bytes(*rest.first_chunk()?)).ok()?;
        rest.get(2..2 + length)
    });
    id.map(|id| String::from_utf8_lossy(id).into_owned()).unwrap_or_default()
}

/// The protocol that a client speaks by mistake.
fn other_protocol(input: &[u8]) -> Option<&'static str> {
    // A TLS record: a handshake of version 3.x.
    if input.starts_with(&[22, 3]) {
        return Some("TLS");
    }
    let is_http = [&b"GET "[..], b"POST", b"PUT ", b"HEAD", b"OPTI"].iter().any(|method| input.starts_with(method));
    is_http.then_some("HTTP")
}
