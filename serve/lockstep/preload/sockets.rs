//! Connects the program's sockets to the simulated brokers.
//!
//! A connection to a broker becomes a pair of Unix sockets. The program gets the near end, so every
//! way to poll, read and write works unchanged. This module exchanges the data of the far end with
//! the simulator.

use alloc::string::String;
use alloc::vec::Vec;
use core::ffi::c_int;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use crate::descriptors::{self, TIMEOUT_OPTIONS};
use crate::ports::{self, AF_INET, AF_INET6};
use crate::protocol::Message;
use crate::scheduler;
use crate::shared::{self, Kind};
use crate::sys::{
    self, AF_UNIX, EAGAIN, ECONNREFUSED, Global, MSG_DONTWAIT, MSG_NOSIGNAL, O_CLOEXEC, POLLIN,
    POLLOUT, Pointer, PollFd, SOCK_STREAM, SOL_SOCKET, fail, is_stream,
};
use crate::{io, link, names, passthrough};

const SO_PROTOCOL: c_int = 38;
const SO_DOMAIN: c_int = 39;
const IPPROTO_TCP: c_int = 6;
const SOMAXCONN: c_int = 4_096;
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
    /// The connection's number, or `None` if the broker has closed the connection.
    connection: Option<u32>,
    /// The addresses that the program sees.
    local: SocketAddr,
    peer: SocketAddr,
    /// The received data that the pair could not hold yet.
    backlog: Vec<u8>,
}

struct Network {
    sockets: Vec<Socket>,
    connections: u32,
    /// The simulator's decision about the newest connection.
    route: Route,
    /// The local addresses of the bound UDP sockets, by inode.
    bound: Vec<(u64, SocketAddr)>,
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
                descriptors::release(self.far_end);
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
    NETWORK.with(|network| {
        network.sockets.drain(..).for_each(|socket| descriptors::release(socket.far_end));
    });
}

unsafe fn address_bytes<'a>(address: *const u8, length: u32) -> &'a [u8] {
    if address.is_null() { &[] } else { core::slice::from_raw_parts(address, length as usize) }
}

/// Returns the path or the abstract name in the address of a Unix socket.
fn unix_path(address: &[u8]) -> Option<&[u8]> {
    let path = address.strip_prefix(&AF_UNIX.to_ne_bytes())?;
    path.split(|byte| *byte == 0).find(|part| !part.is_empty())
}

/// Returns the host and the port of an address, or the path and 0 for a Unix socket. Returns `None`
/// if the address needs no route, such as a Unix socket that the application itself has bound.
unsafe fn destination(address: *const u8, length: u32) -> Option<(String, u16)> {
    let bytes = address_bytes(address, length);
    if let Some(address) = ports::parse(bytes) {
        return Some((names::host_name(address.ip()), address.port()));
    }
    let path = unix_path(bytes)?;
    let is_own = shared::get(Kind::BoundPath, shared::hash(path)).is_some();
    (!is_own).then(|| (String::from_utf8_lossy(path).into(), 0))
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

/// Replaces the socket `fd` with the near end of a pair.
unsafe fn replace_with_pair(fd: c_int, connection: u32, peer: SocketAddr) -> c_int {
    let mut pair: [c_int; 2] = [0; 2];
    let result = kernel!(SOCKETPAIR, AF_UNIX, SOCK_STREAM | O_CLOEXEC, 0, pair.as_mut_ptr());
    if result < 0 {
        return fail(-result as c_int);
    }
    descriptors::replace_socket(fd, pair[0]);
    let loopback = match peer {
        SocketAddr::V4(_) => IpAddr::V4(Ipv4Addr::LOCALHOST),
        SocketAddr::V6(_) => IpAddr::V6(Ipv4Addr::LOCALHOST.to_ipv6_mapped()),
    };
    let socket = Socket {
        inode: sys::file_status(fd).inode,
        far_end: descriptors::reserve(pair[1]),
        connection: Some(connection),
        local: SocketAddr::new(loopback, 40_000 + (connection % 20_000) as u16),
        peer,
        backlog: Vec::new(),
    };
    NETWORK.with(|network| network.sockets.push(socket));
    0
}

/// Returns the local address and the peer's address of a simulated TCP socket.
fn addresses(fd: c_int) -> Option<(SocketAddr, Option<SocketAddr>)> {
    let inode = sys::file_status(fd).inode;
    let to_broker = NETWORK.with(|network| {
        let socket = network.sockets.iter().find(|socket| socket.inode == inode)?;
        Some((socket.local, Some(socket.peer)))
    });
    to_broker.or_else(|| ports::addresses(fd))
}

/// Returns whether a descriptor is a Unix socket that stands for a TCP socket.
pub fn is_simulated(fd: c_int) -> bool {
    addresses(fd).is_some()
}

unsafe fn store_address(source: SocketAddr, address: *mut u8, length: *mut u32) -> c_int {
    let source = ports::encode(source);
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
    let tcp_peer = ports::parse(address_bytes(address, length)).filter(|_| is_stream(fd));
    if tcp_peer.is_some_and(|peer| ports::connect(fd, peer)) {
        return 0;
    }
    let (connection, route) = find_route(&host, port);
    match (route, tcp_peer) {
        (Route::Broker, Some(peer)) => replace_with_pair(fd, connection, peer),
        (Route::Broker, None) => {
            link::send(Message::Close { connection });
            fail(ECONNREFUSED)
        }
        (Route::Real, _) => {
            ports::unbind(fd);
            passthrough::connected(fd, real(fd, address, length))
        }
        (Route::Refused, _) => fail(ECONNREFUSED),
    }
}

intercept! {
    fn bind(fd: c_int, address: *const u8, length: u32) -> c_int {
        let bytes = address_bytes(address, length);
        let Some(mut local) = ports::parse(bytes) else {
            let result = real(fd, address, length);
            if let Some(path) = unix_path(bytes).filter(|_| result == 0) {
                shared::set(Kind::BoundPath, shared::hash(path), 0);
            }
            return result;
        };
        if is_stream(fd) {
            return ports::bind(fd, local);
        }
        if local.port() == 0 {
            local.set_port(ports::next_ephemeral_port());
        }
        let inode = sys::file_status(fd).inode;
        NETWORK.with(|network| {
            network.bound.retain(|(bound, _)| *bound != inode);
            network.bound.push((inode, local));
        });
        0
    }

    fn listen(fd: c_int, backlog: c_int) -> c_int {
        // The kernel would bind an unbound TCP socket to a real port.
        let result = match sys::socket_option(fd, SO_DOMAIN) as u16 {
            AF_INET if is_stream(fd) => ports::bind(fd, (Ipv4Addr::UNSPECIFIED, 0).into()),
            AF_INET6 if is_stream(fd) => ports::bind(fd, (Ipv6Addr::UNSPECIFIED, 0).into()),
            _ => 0,
        };
        // A full queue would block a client, even if its own thread is the one that accepts.
        if result == 0 { real(fd, backlog.max(SOMAXCONN)) } else { result }
    }

    fn accept4(fd: c_int, address: *mut u8, length: *mut u32, flags: c_int) -> c_int {
        if let Err(error) = io::await_ready(fd, POLLIN) {
            return fail(error);
        }
        if address.is_null() || !is_simulated(fd) {
            return real(fd, address, length, flags);
        }
        let accepted = real(fd, core::ptr::null_mut(), core::ptr::null_mut(), flags);
        if accepted >= 0 {
            getpeername(accepted, address, length);
        }
        accepted
    }

    fn accept(fd: c_int, address: *mut u8, length: *mut u32) -> c_int {
        accept4(fd, address, length, 0)
    }

    fn getsockname(fd: c_int, address: *mut u8, length: *mut u32) -> c_int {
        let inode = sys::file_status(fd).inode;
        let bound = NETWORK.with(|network| Some(network.bound.iter().find(|it| it.0 == inode)?.1));
        match bound.or_else(|| Some(addresses(fd)?.0)) {
            Some(local) => store_address(local, address, length),
            None => real(fd, address, length),
        }
    }

    fn getpeername(fd: c_int, address: *mut u8, length: *mut u32) -> c_int {
        match addresses(fd) {
            Some((_, Some(peer))) => store_address(peer, address, length),
            _ => real(fd, address, length),
        }
    }

    // A Unix socket rejects the options of TCP and IP, which have no effect on a simulated
    // connection.
    fn setsockopt(fd: c_int, level: c_int, option: c_int, value: Pointer, length: u32) -> c_int {
        let is_timeout = level == SOL_SOCKET && TIMEOUT_OPTIONS.contains(&option);
        if is_timeout || !is_simulated(fd) { real(fd, level, option, value, length) } else { 0 }
    }

    fn getsockopt(
        fd: c_int, level: c_int, option: c_int, value: *mut u8, length: *mut u32
    ) -> c_int {
        let number = match (addresses(fd), level, option) {
            (Some((local, _)), SOL_SOCKET, SO_DOMAIN) => ports::family(local).into(),
            (Some(_), SOL_SOCKET, SO_PROTOCOL) => IPPROTO_TCP,
            (None, ..) | (_, SOL_SOCKET, _) => return real(fd, level, option, value, length),
            _ => 0,
        };
        value.write_bytes(0, *length as usize);
        value.copy_from(number.to_ne_bytes().as_ptr(), size_of::<c_int>().min(*length as usize));
        0
    }
}
