//! The step protocol between the simulator and one process of an application.
//!
//! The two sides exchange frames over a Unix socket, and only the side that received the last frame
//! runs. When all of its threads wait, the process sends its earliest deadline and its output. The
//! simulator replies when it has reached that deadline or has input for the process. The program
//! contains the library, so both sides always have the same version.

use alloc::vec::Vec;

/// The environment variable that holds the path of the simulator's socket.
pub const SOCKET_VARIABLE: &core::ffi::CStr = c"TRIBUNAL_LOCKSTEP";
/// The environment variable that lists the host names that are resolved as usual, separated by
/// commas.
pub const HOSTS_VARIABLE: &core::ffi::CStr = c"TRIBUNAL_LOCKSTEP_HOSTS";
/// The deadline of a process that waits only for input.
pub const NEVER: u64 = u64::MAX;
/// The lowest process ID that an application sees. It is higher than any real ID.
pub const FIRST_PROCESS_ID: u32 = 4_200_000;
pub const HEADER_BYTES: usize = 20;
const MESSAGE_HEADER_BYTES: usize = 17;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    /// The number of bytes that follow the header.
    pub length: usize,
    /// A reading of the process's monotonic clock in microseconds: the deadline in a step, and the
    /// current time in a reply.
    pub time: u64,
    /// In a step, 1 if a thread has run since the last reply and otherwise 0. In a reply, the wall
    /// clock in microseconds since 1970.
    pub detail: i64,
}

impl FrameHeader {
    #[must_use]
    pub fn parse(bytes: &[u8; HEADER_BYTES]) -> Self {
        Self {
            length: number(&bytes[..4]) as usize,
            time: number(&bytes[4..12]),
            detail: number(&bytes[12..]).cast_signed(),
        }
    }
}

/// An item of a frame. The process chooses the numbers of its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message<'a> {
    /// Introduces a process after `fork` or `exec`. `pid` is its real process ID.
    Hello {
        pid: u32,
    },
    /// Admits a process. `pid` is the process ID that `getpid` returns.
    Start {
        pid: u32,
        seed: u64,
    },
    /// Lets a process run in real time, because its parent waits for it inside libc.
    Detach,
    /// Announces that the next step contains [`Message::Spawned`].
    WillSpawn,
    /// Reports the real ID of a new child process, or 0 if none could be created. The simulator
    /// replies with the simulated ID of the child.
    Spawned {
        pid: u32,
    },
    /// Requests a connection. For a Unix socket, `host` is the path and `port` is 0.
    Connect {
        connection: u32,
        port: u16,
        host: &'a str,
    },
    /// Reports that a connection leads to a simulated broker.
    Accepted {
        connection: u32,
    },
    /// Permits a real connection.
    PassThrough {
        connection: u32,
    },
    Data {
        connection: u32,
        bytes: &'a [u8],
    },
    /// Closes or refuses a connection.
    Close {
        connection: u32,
    },
    /// Sends a signal to the process with the real ID `pid`.
    Signal {
        pid: u32,
        signal: u8,
    },
    /// Reports a call that cannot be simulated.
    Unsupported {
        call: &'a str,
    },
}

/// A frame to which messages are added.
#[derive(Clone, Debug, Default)]
pub struct FrameBuilder(Vec<u8>);

impl FrameBuilder {
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.len() <= HEADER_BYTES
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn push(&mut self, message: Message<'_>) {
        let (kind, subject, value, bytes): (u8, u32, u64, &[u8]) = match message {
            Message::Hello { pid } => (0, pid, 0, &[]),
            Message::Start { pid, seed } => (1, pid, seed, &[]),
            Message::Detach => (2, 0, 0, &[]),
            Message::WillSpawn => (3, 0, 0, &[]),
            Message::Spawned { pid } => (4, pid, 0, &[]),
            Message::Connect { connection, port, host } => {
                (5, connection, port.into(), host.as_bytes())
            }
            Message::Accepted { connection } => (6, connection, 0, &[]),
            Message::PassThrough { connection } => (7, connection, 0, &[]),
            Message::Data { connection, bytes } => (8, connection, 0, bytes),
            Message::Close { connection } => (9, connection, 0, &[]),
            Message::Signal { pid, signal } => (10, pid, signal.into(), &[]),
            Message::Unsupported { call } => (11, 0, 0, call.as_bytes()),
        };
        self.reserve_header();
        self.0.push(kind);
        self.0.extend_from_slice(&subject.to_le_bytes());
        self.0.extend_from_slice(&value.to_le_bytes());
        self.0.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
        self.0.extend_from_slice(bytes);
    }

    /// Writes the header and returns the whole frame. See [`FrameHeader`] for the arguments.
    pub fn finish(&mut self, time: u64, detail: i64) -> &[u8] {
        self.reserve_header();
        let length = (self.0.len() - HEADER_BYTES) as u32;
        self.0[..4].copy_from_slice(&length.to_le_bytes());
        self.0[4..12].copy_from_slice(&time.to_le_bytes());
        self.0[12..HEADER_BYTES].copy_from_slice(&detail.to_le_bytes());
        &self.0
    }

    fn reserve_header(&mut self) {
        if self.0.is_empty() {
            self.0.extend_from_slice(&[0; HEADER_BYTES]);
        }
    }
}

/// Returns the messages in the body of a frame. A malformed message yields `None` and ends the
/// sequence.
pub fn messages(mut body: &[u8]) -> impl Iterator<Item = Option<Message<'_>>> {
    core::iter::from_fn(move || {
        if body.is_empty() {
            return None;
        }
        let parsed = parse_message(body);
        body = parsed.map_or(&[], |(_, rest)| rest);
        Some(parsed.map(|(message, _)| message))
    })
}

fn parse_message(body: &[u8]) -> Option<(Message<'_>, &[u8])> {
    let (header, rest) = body.split_first_chunk::<MESSAGE_HEADER_BYTES>()?;
    let (subject, value) = (number(&header[1..5]) as u32, number(&header[5..13]));
    let (bytes, rest) = rest.split_at_checked(number(&header[13..]) as usize)?;
    let message = match header[0] {
        0 => Message::Hello { pid: subject },
        1 => Message::Start { pid: subject, seed: value },
        2 => Message::Detach,
        3 => Message::WillSpawn,
        4 => Message::Spawned { pid: subject },
        5 => Message::Connect {
            connection: subject,
            port: value.try_into().ok()?,
            host: str::from_utf8(bytes).ok()?,
        },
        6 => Message::Accepted { connection: subject },
        7 => Message::PassThrough { connection: subject },
        8 => Message::Data { connection: subject, bytes },
        9 => Message::Close { connection: subject },
        10 => Message::Signal { pid: subject, signal: value.try_into().ok()? },
        11 => Message::Unsupported { call: str::from_utf8(bytes).ok()? },
        _ => return None,
    };
    Some((message, rest))
}

/// Reads a little-endian number of up to eight bytes.
fn number(bytes: &[u8]) -> u64 {
    let mut padded = [0; 8];
    padded[..bytes.len()].copy_from_slice(bytes);
    u64::from_le_bytes(padded)
}
