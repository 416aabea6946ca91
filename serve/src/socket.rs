//! The broker's end of a client connection, which is a TCP socket or, in simulated time, a pair of
//! buffers.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{self, IoSlice, Read, Write};
use std::rc::Rc;

use mio::net::TcpStream;

pub(crate) enum Socket {
    Tcp(TcpStream),
    Memory(BrokerEnd),
}

#[derive(Debug, Default)]
struct Buffers {
    to_broker: VecDeque<u8>,
    to_client: Vec<u8>,
    is_closed_by_client: bool,
    is_closed_by_broker: bool,
}

/// The broker's end of an in-memory connection.
pub(crate) struct BrokerEnd {
    buffers: Rc<RefCell<Buffers>>,
    /// Set whenever there is something new for the client.
    client_has_input: Rc<Cell<bool>>,
}

/// The application's end of an in-memory connection.
#[derive(Debug)]
#[cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, reason = "only simulated time uses in-memory connections")
)]
pub(crate) struct ClientEnd {
    buffers: Rc<RefCell<Buffers>>,
    /// The host's token for the connection.
    pub token: usize,
}

/// Creates an in-memory connection.
pub(crate) fn memory_pair(token: usize, client_has_input: &Rc<Cell<bool>>) -> (Socket, ClientEnd) {
    let buffers = Rc::<RefCell<Buffers>>::default();
    let broker_end =
        BrokerEnd { buffers: Rc::clone(&buffers), client_has_input: Rc::clone(client_has_input) };
    (Socket::Memory(broker_end), ClientEnd { buffers, token })
}

#[cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, reason = "only simulated time uses in-memory connections")
)]
impl ClientEnd {
    pub fn send(&self, bytes: &[u8]) {
        self.buffers.borrow_mut().to_broker.extend(bytes);
    }

    /// Returns the bytes that the broker has written since the last call, and whether the broker
    /// has closed the connection.
    pub fn receive(&self) -> (Vec<u8>, bool) {
        let mut buffers = self.buffers.borrow_mut();
        (std::mem::take(&mut buffers.to_client), buffers.is_closed_by_broker)
    }
}

impl Drop for ClientEnd {
    fn drop(&mut self) {
        self.buffers.borrow_mut().is_closed_by_client = true;
    }
}

impl Drop for BrokerEnd {
    fn drop(&mut self) {
        let mut buffers = self.buffers.borrow_mut();
        buffers.is_closed_by_broker = true;
        self.client_has_input.set(self.client_has_input.get() || !buffers.is_closed_by_client);
    }
}

impl Socket {
    /// Returns whether the client has closed its end and no data remains to be read.
    pub fn is_eof(&self) -> bool {
        match self {
            Self::Tcp(stream) => matches!(stream.peek(&mut [0]), Ok(0)),
            Self::Memory(end) => {
                end.buffers.borrow().is_closed_by_client
                    && end.buffers.borrow().to_broker.is_empty()
            }
        }
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Tcp(stream) => stream.read(buffer),
            Self::Memory(end) => {
                let mut buffers = end.buffers.borrow_mut();
                if buffers.to_broker.is_empty() && !buffers.is_closed_by_client {
                    return Err(io::ErrorKind::WouldBlock.into());
                }
                buffers.to_broker.read(buffer)
            }
        }
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            Self::Tcp(stream) => stream.write_vectored(parts),
            Self::Memory(end) => {
                end.client_has_input.set(true);
                end.buffers.borrow_mut().to_client.write_vectored(parts)
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
