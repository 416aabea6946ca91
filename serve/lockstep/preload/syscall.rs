//! Simulates the system calls that a program makes by number, like the functions that wrap them.

use core::ffi::c_int;

use crate::process_ids::to_real;
use crate::sys::{ENOSYS, fail, number};
use crate::{clocks, descriptors, files, link, locks, polling, processes, random, signals};

/// Returns the result of a system call, or `None` if the kernel should execute it.
unsafe fn simulate(call: usize, [a, b, c, d, e]: [usize; 5]) -> Option<c_int> {
    Some(match call {
        number::FUTEX => locks::futex(a as _, b, c, d as _),
        number::CLOCK_GETTIME => clocks::clock_gettime(a as _, b as _),
        number::GETTIMEOFDAY => clocks::gettimeofday(a as _, b as _),
        number::NANOSLEEP => clocks::nanosleep(a as _, b as _),
        number::SCHED_YIELD => clocks::yield_now(),
        number::PPOLL => polling::ppoll(a as _, b, c as _, d as _),
        number::EPOLL_PWAIT => polling::epoll_pwait(a as _, b as _, c as _, d as _, e as _),
        number::EPOLL_PWAIT2 => polling::epoll_pwait2(a as _, b as _, c as _, d as _, e as _),
        number::EPOLL_CTL => descriptors::epoll_ctl(a as _, b as _, c as _, d as _),
        number::CLOSE => descriptors::close(a as _),
        number::CLOSE_RANGE => descriptors::close_range(a as _, b as _, c as _),
        number::STATX => files::statx(a as _, b as _, c as _, d as _, e as _),
        number::KILL => signals::kill(a as _, b as _),
        number::WAIT4 => processes::wait4(a as _, b as _, c as _, d as _),
        number::CLOCK_NANOSLEEP => {
            crate::sys::status(clocks::clock_nanosleep(a as _, b as _, c as _, d as _))
        }
        number::TIMER_CREATE => link::unsupported("timer_create"),
        number::TIMERFD_CREATE => link::unsupported("timerfd_create"),
        // Programs use epoll on a kernel without io_uring.
        number::IO_URING_SETUP => fail(ENOSYS),
        _ => return None,
    })
}

intercept! {
    fn syscall(call: usize, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> isize {
        match call {
            number::GETRANDOM => random::getrandom(a as *mut u8, b, 0),
            number::PIDFD_OPEN | number::TGKILL => real(call, to_real(a as _) as _, b, c, d, e, f),
            _ => match simulate(call, [a, b, c, d, e]) {
                Some(result) => result as isize,
                None => real(call, a, b, c, d, e, f),
            },
        }
    }
}
