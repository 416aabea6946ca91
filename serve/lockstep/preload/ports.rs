//! Gives each instance separate TCP ports, so that instances and parallel runs do not compete for
//! them.
//!
//! A bound TCP socket becomes a Unix socket whose abstract name contains the instance's incarnation
//! and the Internet address. The kernel holds all the state, so the workers of a server can inherit
//! the socket through `fork` and `exec`, and the instance can connect to itself.

use alloc::format;
use alloc::vec::Vec;
use core::ffi::c_int;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use core::ops::Range;

use crate::scheduler::{self, Condition};
use crate::shared::{self, Kind};
use crate::sys::{self, AF_UNIX, EAGAIN, O_NONBLOCK, SOCK_STREAM, number};
use crate::{clocks, descriptors, link, names};

pub const AF_INET: u16 = 2;
pub const AF_INET6: u16 = 10;
const SO_REUSEPORT: c_int = 15;
const EADDRINUSE: isize = 98;
const EPHEMERAL_PORTS: Range<u16> = 32_768..40_000;
/// The maximum number of sockets that share an address with `SO_REUSEPORT`.
const SHARERS_MAX: u32 = 256;
/// The interval between attempts to connect while the listener's queue is full, in microseconds.
const RETRY_INTERVAL: u64 = 1_000;
const NAME_PREFIX: &str = "\0tribunal ";

/// Reads a `sockaddr`. Returns `None` unless it is an Internet address.
pub fn parse(bytes: &[u8]) -> Option<SocketAddr> {
    let ip = match u16::from_ne_bytes(*bytes.first_chunk()?) {
        AF_INET => IpAddr::from(*bytes.get(4..)?.first_chunk::<4>()?),
        AF_INET6 => IpAddr::from(*bytes.get(8..)?.first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip, u16::from_be_bytes([bytes[2], bytes[3]])))
}

pub fn family(address: SocketAddr) -> u16 {
    if address.is_ipv4() { AF_INET } else { AF_INET6 }
}

/// Returns the `sockaddr` for an address.
pub fn encode(address: SocketAddr) -> Vec<u8> {
    let (family, port) = (family(address).to_ne_bytes(), address.port().to_be_bytes());
    match address.ip() {
        IpAddr::V4(ip) => [&family[..], &port, &ip.octets(), &[0; 8]].concat(),
        IpAddr::V6(ip) => [&family[..], &port, &[0; 4], &ip.octets(), &[0; 4]].concat(),
    }
}

/// Returns the `sockaddr_un` that stands for an address. `sharer` numbers the sockets that share it.
fn unix_name(incarnation: u64, address: SocketAddr, sharer: u32) -> Vec<u8> {
    // The incarnation differs between the repetitions of a run, so it needs a fixed width.
    let name = format!("{NAME_PREFIX}{address} {incarnation:016x} {sharer}");
    [&AF_UNIX.to_ne_bytes(), name.as_bytes()].concat()
}

/// Returns the address in the name that `getsockname` or `getpeername` reports.
fn named_address(call: usize, fd: c_int) -> Option<SocketAddr> {
    let (mut name, mut length) = ([0_u8; 128], 128_u32);
    let arguments = [fd as usize, name.as_mut_ptr() as usize, &raw mut length as usize, 0, 0, 0];
    // SAFETY: the buffer has the given length.
    unsafe { sys::system_call(call, arguments) };
    let text = str::from_utf8(name.strip_prefix(&AF_UNIX.to_ne_bytes())?).ok()?;
    text.strip_prefix(NAME_PREFIX)?.split(' ').next()?.parse().ok()
}

/// Returns the local address and the peer's address of a socket that this module has replaced.
pub fn addresses(fd: c_int) -> Option<(SocketAddr, Option<SocketAddr>)> {
    let local = named_address(number::GETSOCKNAME, fd)?;
    let Some(peer) = named_address(number::GETPEERNAME, fd) else { return Some((local, None)) };
    // Both ends have the client's IP address, whereas the listener's name may have a wildcard.
    let ip = match if local.ip().is_unspecified() { peer.ip() } else { local.ip() }.to_canonical() {
        IpAddr::V4(ip) if local.is_ipv6() => ip.to_ipv6_mapped().into(),
        ip => ip,
    };
    Some((SocketAddr::new(ip, local.port()), Some(SocketAddr::new(ip, peer.port()))))
}

/// Creates a bound socket, and returns its descriptor or a negated error number.
unsafe fn bound_socket(address: SocketAddr, sharers: u32) -> isize {
    let fd = kernel!(SOCKET, AF_UNIX, SOCK_STREAM | O_NONBLOCK, 0);
    if fd < 0 {
        return fd;
    }
    let incarnation = link::incarnation();
    let try_bind = |port, sharer| {
        let name = unix_name(incarnation, SocketAddr::new(address.ip(), port), sharer);
        kernel!(BIND, fd, name.as_ptr(), name.len()) == 0
    };
    let is_bound = match address.port() {
        0 => (0..EPHEMERAL_PORTS.len()).any(|_| try_bind(next_ephemeral_port(), 0)),
        port => (0..sharers).any(|sharer| try_bind(port, sharer)),
    };
    if !is_bound {
        sys::close(fd as c_int);
    }
    if is_bound { fd } else { -EADDRINUSE }
}

/// Programs find several free ports by binding and closing sockets, so a port is not reused soon.
pub fn next_ephemeral_port() -> u16 {
    let count = shared::get(Kind::EphemeralPorts, 0).unwrap_or(0);
    shared::set(Kind::EphemeralPorts, 0, count + 1);
    EPHEMERAL_PORTS.start + (count % EPHEMERAL_PORTS.len() as u64) as u16
}

pub unsafe fn bind(fd: c_int, address: SocketAddr) -> c_int {
    let sharers = if sys::socket_option(fd, SO_REUSEPORT) == 0 { 1 } else { SHARERS_MAX };
    let bound = sys::libc_result(bound_socket(address, sharers));
    if bound >= 0 {
        descriptors::replace_socket(fd, bound);
    }
    bound.min(0)
}

/// Connects a socket to a listener of this instance. Returns `false` if there is no such listener.
pub unsafe fn connect(fd: c_int, address: SocketAddr) -> bool {
    let ip = address.ip().to_canonical();
    if !names::is_own_address(ip) {
        return false;
    }
    let client = bound_socket(SocketAddr::new(address.ip(), 0), 1) as c_int;
    let mut listeners = alloc::vec![ip];
    if let IpAddr::V4(ip) = ip {
        listeners.extend([IpAddr::V6(ip.to_ipv6_mapped()), Ipv4Addr::UNSPECIFIED.into()]);
    }
    listeners.push(Ipv6Addr::UNSPECIFIED.into());
    let incarnation = link::incarnation();
    for listener in listeners {
        let name = unix_name(incarnation, SocketAddr::new(listener, address.port()), 0);
        let attempt = || kernel!(CONNECT, client, name.as_ptr(), name.len());
        let mut result = attempt();
        while result == -EAGAIN as isize {
            scheduler::wait(Condition::Time, clocks::now() + RETRY_INTERVAL);
            result = attempt();
        }
        if result == 0 {
            descriptors::replace_socket(fd, client);
            return true;
        }
    }
    sys::close(client);
    false
}

/// Turns a bound socket back into a TCP socket, so that it can connect to a real server.
pub unsafe fn unbind(fd: c_int) {
    if let Some((local, None)) = addresses(fd) {
        descriptors::replace_socket(fd, kernel!(SOCKET, family(local), SOCK_STREAM, 0) as c_int);
    }
}
