//! Connects the program's sockets to the simulated brokers.
//!
//! A connection to a broker becomes a pair of Unix sockets. The program gets the near end, so every
//! way to poll, read and write works unchanged. This module exchanges the data of the far end with
//! the simulator. A listening TCP socket becomes a pair too, and never receives a connection, so
//! that instances and parallel runs do not compete for a port.

use alloc::string::String;
use alloc::vec::Vec;
use core::ffi::c_int;
use core::net::{IpAddr, Ipv4Addr};

use crate::protocol::Message;
use crate::scheduler;
use crate::sys::{
    self, AF_UNIX, EAGAIN, ECONNREFUSED, F_GETFL, Global, MSG_DONTWAIT, MSG_NOSIGNAL, O_CLOEXEC,
    O_NONBLOCK, POLLIN, POLLOUT, Pointer, PollFd, SOCK_STREAM, SOL_SOCKET, fail,
};
use crate::{io, link, names, passthrough};

const AF_INET: u16 = 2;
const AF_INET6: u16 = 10;
const SO_TYPE: c_int = 3;
/// `SO_RCVTIMEO` and `SO_SNDTIMEO`.
const TIMEOUT_OPTIONS: [c_int; 2] = [20, 21];
const SHUT_WR: c_int = 1;
const READ_BYTES: usize = 1 << 16;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Route {
    Broker,
    Real,
    Refused,
}

struct Socket {
    /// The inode of the near end, which identifies the socket even if its descriptor is duplicated.
    inode: u64,
    far_end: c_int,
    /// The connection's number, or `None` if the socket is listening or the broker has closed the
    /// connection.
    connection: Option<u32>,
    /// The addresses that the program sees, as `sockaddr` structures.
    local: Vec<u8>,
    peer: Option<Vec<u8>>,
    /// The received data that the pair could not hold yet.
    backlog: Vec<u8>,
}

struct Network {
    sockets: Vec<Socket>,
    connections: u32,
    /// The simulator's decision about the newest connection.
    route: Route,
    /// The local addresses of the sockets that are bound but neither connected nor listening, by
    /// inode.
    bound: Vec<(u64, Vec<u8>)>,
    buffer: Vec<u8>,
}

static NETWORK: Global<Network> = Global::new(Network {
    sockets: Vec::new(),
    connections: 0,
    route: Route::Refused,
    bound: Vec::new(),
    buffer: Vec::new(),
});

impl Socket {
    fn flush(&mut self) {
        // SAFETY: the buffer is valid.
        let sent = unsafe {
            kernel!(
                SENDTO,
                self.far_end,
                self.backlog.as_ptr(),
                self.backlog.len(),
                MSG_DONTWAIT | MSG_NOSIGNAL
            )
        };
        self.backlog.drain(..sent.max(0) as usize);
        if self.backlog.is_empty() && self.connection.is_none() {
            // SAFETY: the call takes no pointer.
            unsafe { kernel!(SHUTDOWN, self.far_end, SHUT_WR) };
        }
    }

    /// Forwards what the program has written. Returns `false` if the program has closed the socket.
    fn forward(&self, buffer: &mut [u8]) -> bool {
        loop {
            // SAFETY: the buffer is valid.
            let count = unsafe {
                kernel!(RECVFROM, self.far_end, buffer.as_mut_ptr(), buffer.len(), MSG_DONTWAIT)
            };
            if count == -EAGAIN as isize {
                return true;
            }
            let bytes = &buffer[..count.max(0) as usize];
            if let Some(connection) = self.connection {
                link::send(if count > 0 {
                    Message::Data { connection, bytes }
                } else {
                    Message::Close { connection }
                });
            }
            if count <= 0 {
                sys::close(self.far_end);
                return false;
            }
        }
    }
}

pub fn add_far_ends(descriptors: &mut Vec<PollFd>) {
    let events =
        |socket: &Socket| if socket.backlog.is_empty() { POLLIN } else { POLLIN | POLLOUT };
    NETWORK.with(|network| {
        descriptors.extend(
            network.sockets.iter().map(|socket| PollFd::new(socket.far_end, events(socket))),
        );
    });
}

/// Moves the data of the sockets that are ready. `far_ends` holds the polled descriptors from
/// [`add_far_ends`]. Returns whether the program received data.
pub fn transfer(far_ends: &[PollFd]) -> bool {
    NETWORK.with(|Network { sockets, buffer, .. }| {
        buffer.resize(READ_BYTES, 0);
        let mut polled = far_ends.iter();
        sockets.retain_mut(|socket| {
            let returned = polled.next().map_or(0, |far_end| far_end.returned);
            if returned & POLLOUT != 0 {
                socket.flush();
            }
            returned & !POLLOUT == 0 || socket.forward(buffer)
        });
    });
    far_ends.iter().any(|far_end| far_end.returned & POLLOUT != 0)
}

/// Applies a message from the simulator.
pub fn receive(message: Message<'_>) {
    let (connection, route) = match message {
        Message::Accepted { connection } => (connection, Route::Broker),
        Message::PassThrough { connection } => (connection, Route::Real),
        Message::Close { connection } | Message::Data { connection, .. } => {
            (connection, Route::Refused)
        }
        _ => return,
    };
    NETWORK.with(|network| {
        if connection == network.connections {
            network.route = route;
        }
        let Some(socket) =
            network.sockets.iter_mut().find(|socket| socket.connection == Some(connection))
        else {
            return;
        };
        match message {
            Message::Data { bytes, .. } => socket.backlog.extend_from_slice(bytes),
            _ => socket.connection = None,
        }
        socket.flush();
    });
}

/// Drops the parent's sockets in a child process. The parent keeps forwarding the data of the near
/// ends that the child has inherited.
pub fn forget_all() {
    NETWORK.with(|network| network.sockets.drain(..).for_each(|socket| sys::close(socket.far_end)));
}

/// Returns the host and the port of an address, or the path and 0 for a Unix socket.
unsafe fn destination(address: *const u8, length: u32) -> Option<(String, u16)> {
    let bytes = core::slice::from_raw_parts(address.as_ref().map(|_| address)?, length as usize);
    let port = || Some(u16::from_be_bytes(*bytes.get(2..)?.first_chunk()?));
    match u16::from_ne_bytes(*bytes.first_chunk()?) {
        AF_INET => {
            Some((names::host_name(IpAddr::from(*bytes.get(4..)?.first_chunk::<4>()?)), port()?))
        }
        AF_INET6 => {
            Some((names::host_name(IpAddr::from(*bytes.get(8..)?.first_chunk::<16>()?)), port()?))
        }
        AF_UNIX => Some((
            String::from_utf8_lossy(
                bytes[2..].split(|byte| *byte == 0).find(|part| !part.is_empty())?,
            )
            .into(),
            0,
        )),
        _ => None,
    }
}

/// Asks the simulator where a connection leads.
fn find_route(host: &str, port: u16) -> (u32, Route) {
    let connection = NETWORK.with(|network| {
        network.connections += 1;
        network.connections
    });
    link::send_now(Message::Connect { connection, port, host });
    (connection, NETWORK.with(|network| network.route))
}

/// Returns whether a datagram may be sent to an address. A null address stands for the peer of a
/// connected socket.
pub unsafe fn may_send_to(address: *const u8, length: u32) -> bool {
    let Some((host, port)) = destination(address, length) else { return true };
    let (connection, route) = find_route(&host, port);
    if route == Route::Broker {
        link::send(Message::Close { connection });
    }
    route == Route::Real
}

unsafe fn is_stream(fd: c_int) -> bool {
    let (mut kind, mut length) = (0, 4_u32);
    kernel!(GETSOCKOPT, fd, SOL_SOCKET, SO_TYPE, &raw mut kind, &raw mut length);
    kind == SOCK_STREAM as c_int
}

/// Returns a copy of an Internet address with another port, on the loopback interface.
fn loopback_address(mut address: Vec<u8>, port: u16) -> Vec<u8> {
    address[2..4].copy_from_slice(&port.to_be_bytes());
    if address.starts_with(&AF_INET.to_ne_bytes()) {
        address[4..8].copy_from_slice(&Ipv4Addr::LOCALHOST.octets());
    } else {
        address[8..24].copy_from_slice(&Ipv4Addr::LOCALHOST.to_ipv6_mapped().octets());
    }
    address
}

fn ephemeral_port(number: u32) -> u16 {
    40_000 + (number % 20_000) as u16
}

/// Replaces the socket `fd` with the near end of a pair.
unsafe fn replace_with_pair(
    fd: c_int,
    connection: Option<u32>,
    local: Vec<u8>,
    peer: Option<Vec<u8>>,
) -> c_int {
    const F_GETFD: c_int = 1;
    let mut pair: [c_int; 2] = [0; 2];
    let kind = SOCK_STREAM | O_CLOEXEC | (kernel!(FCNTL, fd, F_GETFL) & O_NONBLOCK);
    let result = kernel!(SOCKETPAIR, AF_UNIX, kind, 0, pair.as_mut_ptr());
    if result < 0 {
        return fail(-result as c_int);
    }
    for option in TIMEOUT_OPTIONS {
        let (mut timeout, mut length) = ([0_u64; 2], 16_u32);
        kernel!(GETSOCKOPT, fd, SOL_SOCKET, option, timeout.as_mut_ptr(), &raw mut length);
        kernel!(SETSOCKOPT, pair[0], SOL_SOCKET, option, timeout.as_ptr(), length);
    }
    kernel!(DUP3, pair[0], fd, kernel!(FCNTL, fd, F_GETFD) * O_CLOEXEC);
    sys::close(pair[0]);
    let socket = Socket {
        inode: sys::file_status(fd).inode,
        far_end: pair[1],
        connection,
        local,
        peer,
        backlog: Vec::new(),
    };
    NETWORK.with(|network| network.sockets.push(socket));
    0
}

fn with_socket<R>(fd: c_int, access: impl FnOnce(&Socket) -> R) -> Option<R> {
    let inode = sys::file_status(fd).inode;
    NETWORK.with(|network| network.sockets.iter().find(|socket| socket.inode == inode).map(access))
}

fn take_bound_address(fd: c_int) -> Option<Vec<u8>> {
    let inode = sys::file_status(fd).inode;
    NETWORK.with(|network| {
        Some(network.bound.remove(network.bound.iter().position(|(bound, _)| *bound == inode)?).1)
    })
}

unsafe fn store_address(source: &[u8], address: *mut u8, length: *mut u32) -> c_int {
    address.copy_from(source.as_ptr(), source.len().min(*length as usize));
    *length = source.len() as u32;
    0
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn connect(fd: c_int, address: *const u8, length: u32) -> c_int {
    next_function!(connect(fd: c_int, address: *const u8, length: u32) -> c_int);
    if !scheduler::is_running_thread() {
        // A process that runs in real time must not reach a real Kafka cluster instead of the
        // simulated one.
        return if link::is_detached() { fail(ECONNREFUSED) } else { real(fd, address, length) };
    }
    let Some((host, port)) = destination(address, length) else { return real(fd, address, length) };
    match find_route(&host, port) {
        (connection, Route::Broker) if is_stream(fd) => {
            take_bound_address(fd);
            let peer = core::slice::from_raw_parts(address, length as usize).to_vec();
            replace_with_pair(
                fd,
                Some(connection),
                loopback_address(peer.clone(), ephemeral_port(connection)),
                Some(peer),
            )
        }
        (connection, Route::Broker) => {
            link::send(Message::Close { connection });
            fail(ECONNREFUSED)
        }
        (_, Route::Real) => passthrough::connected(fd, real(fd, address, length)),
        (_, Route::Refused) => fail(ECONNREFUSED),
    }
}

intercept! {
    fn bind(fd: c_int, address: *const u8, length: u32) -> c_int {
        let is_internet = length >= 16 && [AF_INET, AF_INET6].contains(
            &address.cast::<u16>().read_unaligned()
        );
        let Some((_, port)) = destination(address, length)
            .filter(|_| is_internet) else { return real(fd, address, length) };
        let mut local = core::slice::from_raw_parts(address, length as usize).to_vec();
        NETWORK.with(|network| {
            network.connections += 1;
            let port = if port == 0 { ephemeral_port(network.connections) } else { port };
            local[2..4].copy_from_slice(&port.to_be_bytes());
            let inode = sys::file_status(fd).inode;
            network.bound.retain(|(bound, _)| *bound != inode);
            network.bound.push((inode, local));
        });
        0
    }

    fn listen(fd: c_int, backlog: c_int) -> c_int {
        match take_bound_address(fd) {
            Some(local) => replace_with_pair(fd, None, local, None),
            None => with_socket(fd, |_| 0).unwrap_or_else(|| real(fd, backlog)),
        }
    }

    fn accept4(fd: c_int, address: Pointer, length: Pointer, flags: c_int) -> c_int {
        match io::await_ready(fd, POLLIN) {
            Err(error) => fail(error),
            Ok(()) if !sys::is_blocking(fd) && with_socket(fd, |_| ()).is_some() => fail(EAGAIN),
            Ok(()) => real(fd, address, length, flags),
        }
    }

    fn accept(fd: c_int, address: Pointer, length: Pointer) -> c_int {
        accept4(fd, address, length, 0)
    }

    fn getsockname(fd: c_int, address: *mut u8, length: *mut u32) -> c_int {
        let inode = sys::file_status(fd).inode;
        let bound = NETWORK.with(
            |network| network.bound.iter()
                .find(|(bound, _)| *bound == inode)
                .map(|(_, local)| local.clone())
        );
        match bound.or_else(|| with_socket(fd, |socket| socket.local.clone())) {
            Some(local) => store_address(&local, address, length),
            None => real(fd, address, length),
        }
    }

    fn getpeername(fd: c_int, address: *mut u8, length: *mut u32) -> c_int {
        const ENOTCONN: c_int = 107;
        match with_socket(fd, |socket| socket.peer.clone()) {
            Some(Some(peer)) => store_address(&peer, address, length),
            Some(None) => fail(ENOTCONN),
            None => real(fd, address, length),
        }
    }

    // A Unix socket rejects the options of TCP and IP, which have no effect on a simulated
    // connection.
    fn setsockopt(fd: c_int, level: c_int, option: c_int, value: Pointer, length: u32) -> c_int {
        let is_timeout = level == SOL_SOCKET && TIMEOUT_OPTIONS.contains(&option);
        if is_timeout || with_socket(fd, |_| ())
            .is_none() { real(fd, level, option, value, length) } else { 0 }
    }

    fn getsockopt(
        fd: c_int, level: c_int, option: c_int, value: *mut u8, length: *mut u32
    ) -> c_int {
        if level == SOL_SOCKET || with_socket(fd, |_| ()).is_none() {
            return real(fd, level, option, value, length);
        }
        value.write_bytes(0, *length as usize);
        0
    }
}
