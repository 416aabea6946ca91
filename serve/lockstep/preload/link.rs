//! The process's end of the step protocol.

use alloc::vec::Vec;
use core::ffi::c_int;
use core::sync::atomic::{AtomicBool, Ordering};

use crate::protocol::{
    FrameBuilder, FrameHeader, HEADER_BYTES, Message, NEVER, SOCKET_VARIABLE, messages,
};
use crate::sys::{self, AF_UNIX, EINTR, Global, MSG_NOSIGNAL, O_CLOEXEC, SOCK_STREAM};
use crate::{clocks, descriptors, process_ids, processes, scheduler, shared, signals, sockets};

/// The longest time by which a process may run ahead of the simulator, in microseconds.
const LEAD_MAX: u64 = 20_000;
/// The lead that results from reading the clock, which the simulator need not make up before it
/// receives a message.
const LEAD_IGNORED: u64 = 500;

struct Link {
    fd: c_int,
    /// The path of the simulator's socket. A copy is kept, because the program may clear its
    /// environment before it forks.
    path: Vec<u8>,
    output: FrameBuilder,
    input: Vec<u8>,
    /// Whether a thread has run since the last step.
    has_run: bool,
    /// The simulator's time in its last reply.
    confirmed: u64,
    /// The time of the last step that carried a message.
    last_message: u64,
}

/// Signal handlers and unscheduled threads read this flag, so it cannot be a part of [`LINK`].
static IS_DETACHED: AtomicBool = AtomicBool::new(false);
static LINK: Global<Link> = Global::new(Link {
    fd: -1,
    path: Vec::new(),
    output: FrameBuilder::new(),
    input: Vec::new(),
    has_run: false,
    confirmed: 0,
    last_message: 0,
});

/// Connects to the simulator and waits to be admitted. Returns the process's seed, or `None` if the
/// process runs in real time.
pub fn join() -> Option<u64> {
    LINK.with(|link| {
        if link.path.is_empty() {
            link.path = sys::variable(SOCKET_VARIABLE)?.to_vec();
        }
        // A child process must not use its parent's link.
        descriptors::release(link.fd);
        link.fd = connect(&link.path);
        shared::open(&link.path);
        link.output.clear();
        Some(())
    })?;
    // SAFETY: the call takes no pointer.
    send(Message::Hello { pid: unsafe { kernel!(GETPID) } as u32 });
    let seed = exchange(0, true);
    IS_DETACHED.store(seed.is_none(), Ordering::Relaxed);
    seed
}

/// Returns whether the process belongs to a simulated application but runs in real time.
pub fn is_detached() -> bool {
    IS_DETACHED.load(Ordering::Relaxed)
}

fn connect(path: &[u8]) -> c_int {
    let mut address = Vec::from(AF_UNIX.to_ne_bytes());
    address.extend_from_slice(path);
    // SAFETY: `address` is a `sockaddr_un` of the given length.
    unsafe {
        let fd = kernel!(SOCKET, AF_UNIX, SOCK_STREAM | O_CLOEXEC, 0);
        if kernel!(CONNECT, fd, address.as_ptr(), address.len()) < 0 {
            sys::exit_with("this process cannot reach the simulator");
        }
        descriptors::reserve(fd as c_int)
    }
}

/// Returns a number that the processes of this incarnation of the instance share with no others.
pub fn incarnation() -> u64 {
    let path = LINK.with(|link| [&link.path[..], b"\0"].concat());
    let mut status = [0; 18];
    // SAFETY: the path ends with a null byte, and the buffer holds a `struct stat`.
    unsafe { kernel!(FSTATAT, sys::AT_FDCWD, path.as_ptr(), status.as_mut_ptr(), 0) };
    // The simulator recreates the socket for each incarnation.
    // SAFETY: the buffer is initialized.
    shared::hash(&path) ^ unsafe { sys::FileStatus::parse(status.as_ptr()) }.changed
}

pub fn note_activity() {
    LINK.with(|link| link.has_run = true);
}

/// Adds a message to the next step.
pub fn send(message: Message<'_>) {
    LINK.with(|link| link.output.push(message));
}

/// Sends a message in a separate step, during which no other thread runs.
pub fn send_now(message: Message<'_>) {
    send(message);
    note_activity();
    scheduler::without_interception(|| step(clocks::now()));
}

/// Sends the data that the program has written to its sockets, because the process is about to end.
pub fn flush() {
    scheduler::without_interception(|| {
        scheduler::collect_output();
        if LINK.with(|link| !link.output.is_empty()) {
            step(clocks::now());
        }
    });
}

/// Ends the test, because the program made a call that cannot be simulated.
pub fn unsupported(call: &str) -> ! {
    send(Message::Unsupported { call });
    loop {
        scheduler::without_interception(|| step(NEVER));
    }
}

/// Sends the pending messages, and lets time advance until the deadline or until the process has
/// input.
///
/// Some clients have a timer that fires every millisecond. A process that has been silent therefore
/// advances its own clock without a step, by up to a tenth of its silence. Input that arrives in
/// the meantime is late, as it would be on a slower network.
pub fn step(deadline: u64) {
    let (is_silent, confirmed, last_message) =
        LINK.with(|link| (link.output.is_empty(), link.confirmed, link.last_message));
    if is_silent
        && deadline <= confirmed + (confirmed.saturating_sub(last_message) / 10).min(LEAD_MAX)
    {
        return clocks::advance(deadline);
    }
    // The messages must not arrive before the time at which the process wrote them.
    let mut has_input = false;
    while !is_silent && LINK.with(|link| link.confirmed) + LEAD_IGNORED < clocks::now() {
        exchange(clocks::now(), false);
        has_input |= LINK.with(|link| link.input.len() > HEADER_BYTES);
    }
    exchange(if has_input { clocks::now() } else { deadline }, true);
}

/// Takes one step and applies the simulator's reply. Returns the seed if the reply admits the
/// process.
fn exchange(deadline: u64, sends_output: bool) -> Option<u64> {
    let (header, input) = LINK.with(|link| {
        let (mut empty, has_output) =
            (FrameBuilder::new(), sends_output && !link.output.is_empty());
        let mut frame = if sends_output { &mut link.output } else { &mut empty }
            .finish(deadline, core::mem::take(&mut link.has_run).into());
        while !frame.is_empty() {
            // SAFETY: the buffer is valid.
            frame = &frame[transferred(unsafe {
                kernel!(SENDTO, link.fd, frame.as_ptr(), frame.len(), MSG_NOSIGNAL)
            })..];
        }
        if sends_output {
            link.output.clear();
        }
        let mut input = core::mem::take(&mut link.input);
        input.clear();
        receive(link.fd, &mut input, HEADER_BYTES);
        let header = FrameHeader::parse(input.first_chunk().expect("the header has been received"));
        receive(link.fd, &mut input, HEADER_BYTES + header.length);
        link.last_message = if header.length > 0 {
            header.time
        } else if has_output {
            link.confirmed
        } else {
            link.last_message
        };
        link.confirmed = header.time;
        (header, input)
    });
    clocks::set(header.time, header.detail);
    let mut process_seed = None;
    for message in messages(&input[HEADER_BYTES..]).flatten() {
        match message {
            Message::Start { pid, seed } => {
                process_ids::register_self(pid);
                process_seed = Some(seed);
            }
            Message::Spawned { pid } => processes::register_child(pid),
            Message::Signal { signal, .. } => signals::receive(signal.into()),
            other => sockets::receive(other),
        }
    }
    LINK.with(|link| link.input = input);
    process_seed
}

/// Receives until `input` has `length` bytes. The simulator sends nothing after a frame, so reading
/// ahead is safe.
fn receive(fd: c_int, input: &mut Vec<u8>, length: usize) {
    input.reserve(length.max(1 << 14) - input.len().min(length));
    while input.len() < length {
        let spare = input.spare_capacity_mut();
        // SAFETY: the kernel initializes the bytes that it reports.
        unsafe {
            let count = transferred(kernel!(RECVFROM, fd, spare.as_mut_ptr(), spare.len(), 0));
            input.set_len(input.len() + count);
        }
    }
}

/// Returns the number of bytes that a call transferred, and ends the process if the link is closed.
fn transferred(result: isize) -> usize {
    match result {
        1.. => result as usize,
        _ if result == -EINTR as isize => 0,
        _ => sys::exit_with("the connection to the simulator was closed"),
    }
}
