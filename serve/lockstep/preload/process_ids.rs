//! Translates between the kernel's process IDs and the simulated IDs that the program sees.
//!
//! Programs derive names and random seeds from their IDs, so the IDs must be the same in every run.
//! A simulated ID is higher than any real one, which lets every call accept both.

use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::ffi::{CStr, c_char, c_int};

use crate::protocol::FIRST_PROCESS_ID;
use crate::shared::{self, Kind};
use crate::sys::{Global, Pointer, libc_result};

static OWN_ID: Global<c_int> = Global::new(0);

pub fn register(real: u32, simulated: u32) {
    shared::set(Kind::SimulatedId, real.into(), simulated.into());
    shared::set(Kind::RealId, simulated.into(), real.into());
    shared::set(Kind::HighestId, 0, highest().max(simulated).into());
}

pub fn register_self(simulated: u32) {
    OWN_ID.with(|id| *id = simulated as c_int);
    // SAFETY: the call takes no pointer.
    register(unsafe { kernel!(GETPID) } as u32, simulated);
}

fn highest() -> u32 {
    shared::get(Kind::HighestId, 0).unwrap_or(0) as u32
}

/// Translates an ID, or the negated ID of a process group. An unknown ID is returned unchanged.
fn translate(kind: Kind, id: c_int) -> c_int {
    shared::get(kind, id.unsigned_abs().into()).map_or(id, |other| other as c_int * id.signum())
}

pub fn to_real(id: c_int) -> c_int {
    translate(Kind::RealId, id)
}

pub fn to_simulated(id: c_int) -> c_int {
    translate(Kind::SimulatedId, id)
}

/// Returns the real IDs of the simulated processes that `kill` addresses with the real ID `target`.
pub fn recipients(target: c_int) -> Vec<c_int> {
    if target > 0 {
        return Vec::from_iter((to_simulated(target) != target).then_some(target));
    }
    // SAFETY: the call takes no pointer.
    let group_of = |process: c_int| unsafe { kernel!(GETPGID, process) } as c_int;
    let group = if target == 0 { group_of(0) } else { -target };
    let processes = (FIRST_PROCESS_ID..=highest()).map(|id| to_real(id as c_int));
    processes.filter(|process| group_of(*process) == group).collect()
}

/// Calls `call` with `path`, after replacing the simulated IDs in a path below `/proc`.
pub unsafe fn with_real_path<R>(path: *const c_char, call: impl FnOnce(*const c_char) -> R) -> R {
    let bytes = if path.is_null() { &[] } else { CStr::from_ptr(path).to_bytes() };
    if !bytes.starts_with(b"/proc/") {
        return call(path);
    }
    // No real ID is longer than its simulated ID, so the real IDs do not affect the allocation.
    let mut translated = Vec::with_capacity(bytes.len() + 1);
    for part in bytes[1..].split(|byte| *byte == b'/') {
        translated.push(b'/');
        match str::from_utf8(part).ok().and_then(|part| part.parse().ok()) {
            Some(id) if to_real(id) != id => translated.extend(to_real(id).to_string().bytes()),
            _ => translated.extend_from_slice(part),
        }
    }
    translated.push(0);
    call(translated.as_ptr().cast())
}

intercept! {
    fn getpid() -> c_int {
        OWN_ID.with(|id| *id)
    }

    fn getppid() -> c_int {
        to_simulated(real())
    }

    fn getpgrp() -> c_int {
        to_simulated(real())
    }

    fn getpgid(process: c_int) -> c_int {
        to_simulated(real(to_real(process)))
    }

    fn setpgid(process: c_int, group: c_int) -> c_int {
        real(to_real(process), to_real(group))
    }

    fn getsid(process: c_int) -> c_int {
        to_simulated(real(to_real(process)))
    }

    fn setsid() -> c_int {
        to_simulated(real())
    }

    fn tgkill(process: c_int, thread: c_int, signal: c_int) -> c_int {
        real(to_real(process), thread, signal)
    }

    fn sigqueue(process: c_int, signal: c_int, value: usize) -> c_int {
        real(to_real(process), signal, value)
    }

    fn pidfd_open(process: c_int, flags: u32) -> c_int {
        libc_result(kernel!(PIDFD_OPEN, to_real(process), flags))
    }

    fn getpriority(kind: c_int, process: c_int) -> c_int {
        real(kind, to_real(process))
    }

    fn setpriority(kind: c_int, process: c_int, priority: c_int) -> c_int {
        real(kind, to_real(process), priority)
    }

    fn clock_getcpuclockid(process: c_int, clock_id: Pointer) -> c_int {
        real(to_real(process), clock_id)
    }

    fn prlimit(process: c_int, resource: c_int, new: Pointer, previous: Pointer) -> c_int {
        real(to_real(process), resource, new, previous)
    }

    fn prlimit64(process: c_int, resource: c_int, new: Pointer, previous: Pointer) -> c_int {
        real(to_real(process), resource, new, previous)
    }
}
