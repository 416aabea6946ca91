//! Protects the library's file descriptors from the program, and replaces the program's sockets.

use alloc::vec::Vec;
use core::ffi::{c_int, c_uint};

use crate::link;
use crate::sys::{self, F_GETFL, Global, O_CLOEXEC, SOL_SOCKET, libc_result};

/// The lowest descriptor for the library. Shells and programs assign low descriptors for their own
/// purposes.
const FIRST_RESERVED: c_int = 900;
const F_GETFD: c_int = 1;
const F_SETFL: c_int = 4;
const F_DUPFD_CLOEXEC: c_int = 1030;
const EPOLL_CTL_ADD: c_int = 1;
const EPOLL_CTL_DEL: c_int = 2;
/// `SO_RCVTIMEO` and `SO_SNDTIMEO`.
pub const TIMEOUT_OPTIONS: [c_int; 2] = [20, 21];

/// A `struct epoll_event`, which is packed only on x86-64.
type EpollEvent = [u8; if cfg!(target_arch = "x86_64") { 12 } else { 16 }];

struct Registration {
    epoll: c_int,
    fd: c_int,
    event: EpollEvent,
}

/// The library's descriptors in ascending order.
static RESERVED: Global<Vec<c_int>> = Global::new(Vec::new());
/// The descriptors that were added to an epoll instance. They may have been closed since.
static REGISTRATIONS: Global<Vec<Registration>> = Global::new(Vec::new());

/// Takes a descriptor for the library, and returns its new number.
pub fn reserve(mut fd: c_int) -> c_int {
    // SAFETY: the call takes no pointer.
    let moved = unsafe { kernel!(FCNTL, fd, F_DUPFD_CLOEXEC, FIRST_RESERVED) };
    if moved >= 0 {
        sys::close(fd);
        fd = moved as c_int;
    }
    RESERVED.with(|reserved| reserved.insert(reserved.partition_point(|other| *other < fd), fd));
    fd
}

/// Closes a descriptor that [`reserve`] returned.
pub fn release(fd: c_int) {
    RESERVED.with(|reserved| reserved.retain(|other| *other != fd));
    sys::close(fd);
}

fn is_reserved(fd: c_int) -> bool {
    RESERVED.with(|reserved| reserved.contains(&fd))
}

fn check_target(fd: c_int) {
    if is_reserved(fd) {
        link::unsupported(&alloc::format!("dup2 with the target descriptor {fd}"));
    }
}

/// Moves the socket `replacement` to the descriptor `fd`. The flags, the timeouts and the epoll
/// registrations of `fd` are kept.
pub unsafe fn replace_socket(fd: c_int, replacement: c_int) {
    kernel!(FCNTL, replacement, F_SETFL, kernel!(FCNTL, fd, F_GETFL));
    for option in TIMEOUT_OPTIONS {
        let (mut timeout, mut length) = ([0_u64; 2], 16_u32);
        kernel!(GETSOCKOPT, fd, SOL_SOCKET, option, timeout.as_mut_ptr(), &raw mut length);
        kernel!(SETSOCKOPT, replacement, SOL_SOCKET, option, timeout.as_ptr(), length);
    }
    REGISTRATIONS.with(|registrations| {
        // The removal fails if the registration belongs to an earlier file with the same number.
        registrations
            .retain(|it| it.fd != fd || kernel!(EPOLL_CTL, it.epoll, EPOLL_CTL_DEL, fd) == 0);
        kernel!(DUP3, replacement, fd, kernel!(FCNTL, fd, F_GETFD) * O_CLOEXEC);
        for registration in registrations.iter().filter(|it| it.fd == fd) {
            kernel!(EPOLL_CTL, registration.epoll, EPOLL_CTL_ADD, fd, registration.event.as_ptr());
        }
    });
    sys::close(replacement);
}

intercept! {
    // Servers close every descriptor that they do not know after they fork.
    fn close(fd: c_int) -> c_int {
        if is_reserved(fd) { 0 } else { real(fd) }
    }

    fn close_range(first: c_uint, last: c_uint, flags: c_int) -> c_int {
        if first > last {
            return sys::fail(sys::EINVAL);
        }
        let (mut next, mut result) = (first, 0);
        let reserved = RESERVED.with(|reserved| reserved.clone());
        for fd in reserved.into_iter().map(c_int::cast_unsigned) {
            if (next..=last).contains(&fd) {
                if next < fd {
                    result = kernel!(CLOSE_RANGE, next, fd - 1, flags);
                }
                next = fd + 1;
            }
        }
        libc_result(if next <= last { kernel!(CLOSE_RANGE, next, last, flags) } else { result })
    }

    fn closefrom(first: c_int) -> () {
        let end = RESERVED.with(|reserved| reserved.last().map_or(0, |last| last + 1));
        (first..end).filter(|fd| !is_reserved(*fd)).for_each(sys::close);
        real(end.max(first));
    }

    fn dup2(fd: c_int, target: c_int) -> c_int {
        check_target(target);
        real(fd, target)
    }

    fn dup3(fd: c_int, target: c_int, flags: c_int) -> c_int {
        check_target(target);
        real(fd, target, flags)
    }

    fn epoll_ctl(epoll: c_int, operation: c_int, fd: c_int, event: *const EpollEvent) -> c_int {
        let result = real(epoll, operation, fd, event);
        if result == 0 {
            REGISTRATIONS.with(|registrations| {
                registrations.retain(|it| (it.epoll, it.fd) != (epoll, fd));
                if operation != EPOLL_CTL_DEL {
                    registrations.push(Registration { epoll, fd, event: *event });
                }
            });
        }
        result
    }
}
