//! Real connections, such as those to a database. Simulated time is paused while the process waits
//! for their responses.
//!
//! The library does not know the protocol, so it assumes that every write is a request.

use alloc::vec::Vec;
use core::ffi::c_int;

use crate::clocks;
use crate::protocol::NEVER;
use crate::sys::{EINPROGRESS, Global, POLLIN, POLLOUT, PollFd, errno, file_status, poll_now};

/// The real time for which the clock is paused for a response, in milliseconds. After that time,
/// the server may be waiting for another instance, for example to release a lock, and that instance
/// can run only if time advances.
const RESPONSE_TIMEOUT: i64 = 2_000;
/// The real time for which the rest of a response is awaited if no thread polls the socket
/// directly, in milliseconds.
const REMAINDER_TIMEOUT: i64 = 2;
/// The simulated time that passes for each real millisecond while a response is overdue, in
/// microseconds.
const OVERDUE_INTERVAL: u64 = 10_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Idle,
    Requested,
    Receiving,
    Overdue,
}

struct RealSocket {
    fd: c_int,
    inode: u64,
    phase: Phase,
}

static SOCKETS: Global<Vec<RealSocket>> = Global::new(Vec::new());

/// Completes a real `connect` that returned `result`, and returns that result.
pub fn connected(fd: c_int, result: c_int) -> c_int {
    if result < 0 && errno() == EINPROGRESS {
        poll_now(&mut [PollFd::new(fd, POLLOUT)], RESPONSE_TIMEOUT);
    }
    SOCKETS.with(|sockets| {
        sockets.retain(|socket| socket.fd != fd);
        // In some protocols, the server speaks first.
        sockets.push(RealSocket { fd, inode: file_status(fd).inode, phase: Phase::Receiving });
    });
    result
}

pub fn note_request(fd: c_int) {
    SOCKETS.with(|sockets| {
        sockets
            .iter_mut()
            .filter(|socket| socket.fd == fd)
            .for_each(|socket| socket.phase = Phase::Requested);
    });
}

/// Waits in real time for the responses that are due. Returns whether any data has arrived.
pub fn await_responses(is_polled: &dyn Fn(c_int) -> bool) -> bool {
    SOCKETS.with(|sockets| {
        sockets.retain(|socket| {
            socket.phase == Phase::Idle || file_status(socket.fd).inode == socket.inode
        });
        let mut has_data = false;
        for socket in sockets {
            let (timeout, otherwise) = match socket.phase {
                Phase::Idle => continue,
                Phase::Receiving if !is_polled(socket.fd) => (REMAINDER_TIMEOUT, Phase::Idle),
                Phase::Requested | Phase::Receiving => (RESPONSE_TIMEOUT, Phase::Overdue),
                Phase::Overdue => (1, Phase::Overdue),
            };
            let is_readable = poll_now(&mut [PollFd::new(socket.fd, POLLIN)], timeout);
            socket.phase = if is_readable { Phase::Receiving } else { otherwise };
            has_data |= is_readable;
        }
        has_data
    })
}

/// Returns the time at which an overdue response is checked again.
pub fn next_check() -> u64 {
    let is_overdue =
        SOCKETS.with(|sockets| sockets.iter().any(|socket| socket.phase == Phase::Overdue));
    if is_overdue { clocks::now() + OVERDUE_INTERVAL } else { NEVER }
}

pub fn forget_all() {
    SOCKETS.with(Vec::clear);
}
