//! Finds a thread that waits in the kernel instead of in simulated time.
//!
//! The preloaded library cannot intercept a system call that libc makes internally or that a program
//! makes with its own instruction. The library itself waits only with instructions in its own code,
//! so a thread that sleeps at any other address has escaped.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::inspect;

/// The file name under which the library is preloaded.
pub(super) const LIBRARY_NAME: &str = "lockstep.so";
const CONFIRMATION_DELAY: Duration = Duration::from_millis(2);

/// The place where a system call has its timeout.
#[derive(Clone, Copy)]
enum Timeout {
    None,
    /// The argument with this index points to the timeout, or is null.
    Pointer(usize),
    /// The argument with this index is a number of milliseconds, or is negative.
    Milliseconds(usize),
}

/// The system calls that wait, with their numbers on x86-64 and on 64-bit Arm.
const CALLS: &[(&str, u64, Option<u64>, Timeout)] = &[
    ("read", 0, Some(63), Timeout::None),
    ("write", 1, Some(64), Timeout::None),
    ("poll", 7, None, Timeout::Milliseconds(2)),
    ("select", 23, None, Timeout::Pointer(4)),
    ("pause", 34, None, Timeout::None),
    ("nanosleep", 35, Some(101), Timeout::Pointer(0)),
    ("connect", 42, Some(203), Timeout::None),
    ("recvfrom", 45, Some(207), Timeout::None),
    ("wait4", 61, Some(260), Timeout::None),
    ("semop", 65, Some(193), Timeout::None),
    ("msgsnd", 69, Some(189), Timeout::None),
    ("msgrcv", 70, Some(188), Timeout::None),
    ("sigtimedwait", 128, Some(137), Timeout::Pointer(2)),
    ("futex", 202, Some(98), Timeout::Pointer(3)),
    ("semtimedop", 220, Some(192), Timeout::Pointer(3)),
    ("clock_nanosleep", 230, Some(115), Timeout::Pointer(2)),
    ("epoll_wait", 232, None, Timeout::Milliseconds(3)),
    ("mq_timedsend", 242, Some(182), Timeout::Pointer(4)),
    ("mq_timedreceive", 243, Some(183), Timeout::Pointer(4)),
    ("openat", 257, Some(56), Timeout::None),
    ("pselect", 270, Some(72), Timeout::Pointer(4)),
    ("ppoll", 271, Some(73), Timeout::Pointer(2)),
    ("splice", 275, Some(76), Timeout::None),
    ("epoll_pwait", 281, Some(22), Timeout::Milliseconds(3)),
    ("recvmmsg", 299, Some(243), Timeout::Pointer(4)),
    ("epoll_pwait2", 441, Some(441), Timeout::Pointer(3)),
];

/// A system call in which a thread sleeps outside the library.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Escape {
    pub call: String,
    /// Whether real time ends the wait. Otherwise a child process or a slow disk may end it.
    pub has_timeout: bool,
}

/// Returns an escaped wait of a process, preferably one with a timeout. Returns `None` also if the
/// system does not permit the inspection.
pub(super) fn find(pid: u32) -> Option<Escape> {
    let escape = sample(pid)?;
    // A sample is not atomic, so it can catch a call that does not wait.
    std::thread::sleep(CONFIRMATION_DELAY);
    sample(pid).filter(|again| *again == escape)
}

fn sample(pid: u32) -> Option<Escape> {
    let threads = fs::read_dir(inspect::process_file(pid, "task")).ok()?;
    let mut waits = Vec::new();
    for thread in threads.flatten() {
        let line = fs::read_to_string(thread.path().join("syscall")).unwrap_or_default();
        // Only one thread runs at a time, so a process that is computing has no escaped wait.
        if line.starts_with("running") {
            return None;
        }
        waits.extend(
            parse_call(&line).map(|(address, escape)| (thread.file_name(), address, escape)),
        );
    }
    let library = library_addresses(&inspect::process_file(pid, "maps"))?;
    // A thread that is stopped or that waits for a page also appears to be in its system call.
    waits.retain(|(thread, address, _)| {
        !library.contains(address)
            && thread.to_string_lossy().parse().is_ok_and(inspect::is_sleeping)
    });
    waits.into_iter().map(|(_, _, escape)| escape).max_by_key(|escape| escape.has_timeout)
}

fn hexadecimal(text: &str) -> Option<u64> {
    u64::from_str_radix(text.trim_start_matches("0x"), 16).ok()
}

/// Returns the addresses of the library's code.
fn library_addresses(maps: &Path) -> Option<std::ops::Range<u64>> {
    let bytes = fs::read(maps).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let line = text.lines().find(|line| line.ends_with(LIBRARY_NAME) && line.contains(" r-xp "))?;
    let (start, end) = line.split(' ').next()?.split_once('-')?;
    Some(hexadecimal(start)?..hexadecimal(end)?)
}

/// Parses `/proc/PID/syscall`, which holds the call's number, six arguments, the stack pointer and
/// the address of the instruction. Returns that address and the call.
fn parse_call(line: &str) -> Option<(u64, Escape)> {
    let mut fields = line.split_whitespace();
    let number: u64 = fields.next()?.parse().ok()?;
    let values: Vec<u64> = fields.filter_map(hexadecimal).collect();
    let known = CALLS.iter().find(|(_, x86, arm, _)| {
        if cfg!(target_arch = "x86_64") { *x86 == number } else { *arm == Some(number) }
    });
    let (call, timeout) = match known {
        Some((name, _, _, timeout)) => ((*name).to_owned(), *timeout),
        None => (number.to_string(), Timeout::None),
    };
    let has_timeout = match timeout {
        Timeout::None => false,
        Timeout::Pointer(index) => *values.get(index)? != 0,
        Timeout::Milliseconds(index) => (1..1 << 31).contains(&(values.get(index)? & 0xffff_ffff)),
    };
    Some((*values.get(7)?, Escape { call, has_timeout }))
}
