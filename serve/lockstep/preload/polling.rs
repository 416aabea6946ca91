//! `poll`, `select` and `epoll`.

use alloc::vec::Vec;
use core::ffi::c_int;

use crate::clocks;
use crate::protocol::NEVER;
use crate::scheduler::{self, Condition, Wakeup};
use crate::signals::with_mask;
use crate::sys::{
    EINTR, EINVAL, POLLIN, POLLOUT, POLLPRI, Pointer, PollFd, Timespec, Timeval, fail,
};

fn deadline_in(milliseconds: c_int) -> u64 {
    u64::try_from(milliseconds).map_or(NEVER, |milliseconds| clocks::now() + milliseconds * 1_000)
}

/// Calls `wait` with the deadline for a timeout, under another signal mask.
unsafe fn with_timeout(
    timeout: *const Timespec,
    mask: *const u64,
    wait: impl FnOnce(u64) -> c_int,
) -> c_int {
    if timeout.as_ref().is_some_and(|timeout| !timeout.is_valid_duration()) {
        return fail(EINVAL);
    }
    with_mask(mask, || wait(clocks::deadline_after(timeout)))
}

/// Repeats `attempt`, which must not block, until it returns something other than 0 or the deadline
/// passes.
fn repeat(
    descriptors: *const PollFd,
    count: usize,
    deadline: u64,
    mut attempt: impl FnMut() -> c_int,
) -> c_int {
    scheduler::charge(1);
    loop {
        let result = attempt();
        if result != 0 {
            return result;
        }
        match scheduler::wait(Condition::Descriptors(descriptors, count), deadline) {
            Wakeup::Notified => {}
            Wakeup::TimedOut => return 0,
            Wakeup::Interrupted { .. } => return fail(EINTR),
        }
    }
}

unsafe fn poll_until(descriptors: *mut PollFd, count: usize, deadline: u64) -> c_int {
    next_function!(poll(descriptors: *mut PollFd, count: usize, milliseconds: c_int) -> c_int);
    repeat(descriptors, count, deadline, || real(descriptors, count, 0))
}

unsafe fn epoll_until(fd: c_int, events: Pointer, count: c_int, deadline: u64) -> c_int {
    next_function!(
        epoll_wait(fd: c_int, events: Pointer, count: c_int, milliseconds: c_int) -> c_int
    );
    repeat(&PollFd::new(fd, POLLIN), 1, deadline, || real(fd, events, count, 0))
}

unsafe fn select_until(count: c_int, sets: [*mut u64; 3], deadline: u64) -> c_int {
    next_function!(
        select(
            count: c_int,
            read: *mut u64,
            write: *mut u64,
            error: *mut u64,
            timeout: *mut Timeval
        ) -> c_int
    );
    let words = (count.max(0) as usize).div_ceil(64);
    let requested = sets.map(|set| {
        if set.is_null() { Vec::new() } else { core::slice::from_raw_parts(set, words).to_vec() }
    });
    let mut descriptors = Vec::new();
    for (set, events) in requested.iter().zip([POLLIN, POLLOUT, POLLPRI]) {
        let is_member =
            |fd: &c_int| set.get(*fd as usize / 64).is_some_and(|word| word >> (fd % 64) & 1 == 1);
        descriptors.extend((0..count).filter(is_member).map(|fd| PollFd::new(fd, events)));
    }
    let restore_sets = || {
        for (set, requested) in sets.into_iter().zip(&requested).filter(|(set, _)| !set.is_null()) {
            set.copy_from(requested.as_ptr(), words);
        }
    };
    let result = repeat(descriptors.as_ptr(), descriptors.len(), deadline, || {
        restore_sets();
        real(count, sets[0], sets[1], sets[2], &mut clocks::timeval(0))
    });
    // A failed call leaves the sets unchanged, and Python retries with them after a signal.
    if result < 0 {
        restore_sets();
    }
    result
}

intercept! {
    fn poll(descriptors: *mut PollFd, count: usize, milliseconds: c_int) -> c_int {
        poll_until(descriptors, count, deadline_in(milliseconds))
    }

    fn __poll_chk(
        descriptors: *mut PollFd, count: usize, milliseconds: c_int, size: usize
    ) -> c_int {
        poll(descriptors, count, milliseconds)
    }

    fn ppoll(
        descriptors: *mut PollFd,
        count: usize,
        timeout: *const Timespec,
        mask: *const u64
    ) -> c_int {
        with_timeout(timeout, mask, |deadline| poll_until(descriptors, count, deadline))
    }

    fn __ppoll_chk(
        descriptors: *mut PollFd,
        count: usize,
        timeout: *const Timespec,
        mask: *const u64,
        size: usize
    ) -> c_int {
        ppoll(descriptors, count, timeout, mask)
    }

    fn epoll_wait(fd: c_int, events: Pointer, count: c_int, milliseconds: c_int) -> c_int {
        epoll_until(fd, events, count, deadline_in(milliseconds))
    }

    fn epoll_pwait(
        fd: c_int,
        events: Pointer,
        count: c_int,
        milliseconds: c_int,
        mask: *const u64
    ) -> c_int {
        with_mask(mask, || epoll_until(fd, events, count, deadline_in(milliseconds)))
    }

    fn epoll_pwait2(
        fd: c_int,
        events: Pointer,
        count: c_int,
        timeout: *const Timespec,
        mask: *const u64
    ) -> c_int {
        with_timeout(timeout, mask, |deadline| epoll_until(fd, events, count, deadline))
    }

    fn select(
        count: c_int,
        read: *mut u64,
        write: *mut u64,
        error: *mut u64,
        timeout: *mut Timeval
    ) -> c_int {
        let deadline = timeout.as_ref()
            .map_or(NEVER, |timeout| clocks::now().saturating_add(timeout.to_microseconds()));
        let result = select_until(count, [read, write, error], deadline);
        if let Some(timeout) = timeout.as_mut() {
            *timeout = clocks::timeval(deadline.saturating_sub(clocks::now()));
        }
        result
    }

    fn pselect(
        count: c_int,
        read: *mut u64,
        write: *mut u64,
        error: *mut u64,
        timeout: *const Timespec,
        mask: *const u64
    ) -> c_int {
        with_timeout(timeout, mask, |deadline| select_until(count, [read, write, error], deadline))
    }
}
