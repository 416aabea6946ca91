//! Real connections, such as those to a database. Simulated time is paused while the process waits
//! for their responses.
//!
//! The library does not know the protocol, so it assumes that every write is a request.

use alloc::vec::Vec;
use core::ffi::c_int;

use crate::clocks;
use crate::protocol::NEVER;
use crate::sys::{
    EINPROGRESS, Global, POLLIN, POLLOUT, PollFd, errno, file_status, poll_now, pthread_self,
};

/// The real time for which the clock is paused for a response, in milliseconds. After that time,
/// the server may be waiting for another instance, for example to release a lock, and that instance
/// can run only if time advances.
const RESPONSE_TIMEOUT: i64 = 2_000;
/// The real time for which the rest of a response is awaited if no thread polls the socket
/// directly, in milliseconds.
const REMAINDER_TIMEOUT: i64 = 2;
/// The real time for which the rest of a response is awaited if a background thread or an event
/// loop polls the socket, in milliseconds. Both also poll while no response is due.
const BACKGROUND_TIMEOUT: i64 = 20;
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

/// The way in which the program waits for a socket.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Waiter {
    /// An event loop polls the socket, or a thread that did not send the request.
    Background,
    /// The thread that sent the request waits for nothing else.
    Requester,
}

struct RealSocket {
    fd: c_int,
    inode: u64,
    phase: Phase,
    /// The thread that sent the latest request.
    requester: usize,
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
        sockets.push(RealSocket {
            fd,
            inode: file_status(fd).inode,
            phase: Phase::Receiving,
            requester: pthread_self(),
        });
    });
    result
}

pub fn note_request(fd: c_int) {
    SOCKETS.with(|sockets| {
        if let Some(socket) = sockets.iter_mut().find(|socket| socket.fd == fd) {
            (socket.phase, socket.requester) = (Phase::Requested, pthread_self());
        }
    });
}

/// Notes that the program has read data. A fast server responds before the program waits, so
/// [`await_responses`] does not see every response.
pub fn note_response(fd: c_int) {
    SOCKETS.with(|sockets| {
        if let Some(socket) = sockets.iter_mut().find(|socket| socket.fd == fd) {
            socket.phase = Phase::Receiving;
        }
    });
}

/// Waits in real time for the responses that are due. Returns whether any data has arrived.
/// `find_waiter` receives a descriptor and the thread that sent its latest request.
pub fn await_responses(find_waiter: &dyn Fn(c_int, usize) -> Option<Waiter>) -> bool {
    SOCKETS.with(|sockets| {
        sockets.retain(|socket| {
            socket.phase == Phase::Idle || file_status(socket.fd).inode == socket.inode
        });
        let mut has_data = false;
        for socket in sockets {
            let (timeout, otherwise) = match socket.phase {
                Phase::Idle => continue,
                Phase::Requested => (RESPONSE_TIMEOUT, Phase::Overdue),
                Phase::Receiving => match find_waiter(socket.fd, socket.requester) {
                    None => (REMAINDER_TIMEOUT, Phase::Idle),
                    Some(Waiter::Background) => (BACKGROUND_TIMEOUT, Phase::Idle),
                    Some(Waiter::Requester) => (RESPONSE_TIMEOUT, Phase::Overdue),
                },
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

/// Forgets the parent's requests in a child process, which may still use the connections.
pub fn forget_requests() {
    SOCKETS.with(|sockets| sockets.iter_mut().for_each(|socket| socket.phase = Phase::Idle));
}
