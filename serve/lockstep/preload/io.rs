//! Reading, writing and locking files, pipes and sockets without blocking in the kernel.

use core::ffi::c_int;

use crate::protocol::NEVER;
use crate::scheduler::{self, Condition, Wakeup};
use crate::sys::{
    self, EACCES, EAGAIN, EINTR, MSG_DONTWAIT, POLLIN, POLLOUT, Pointer, PollFd, SOL_SOCKET, errno,
    fail,
};
use crate::{clocks, files, passthrough, random, sockets};

/// The number of bytes that a writable pipe or socket accepts without blocking (`PIPE_BUF`).
const ATOMIC_WRITE: usize = 4_096;
const MSG_WAITALL: c_int = 0x100;
const MSG_PEEK: c_int = 2;
/// The interval between attempts to lock a file, in microseconds.
const LOCK_RETRY_INTERVAL: u64 = 1_000;

#[repr(C)]
pub struct IoVector {
    base: *mut u8,
    length: usize,
}

/// The first fields of `struct msghdr`.
#[repr(C)]
pub struct MessageHeader {
    address: *const u8,
    address_length: u32,
    parts: *const IoVector,
    count: usize,
}

/// Waits until a call on a blocking descriptor would not block. Returns the error with which the
/// call must fail instead.
pub fn await_ready(fd: c_int, events: i16) -> Result<(), c_int> {
    let mut descriptor = [PollFd::new(fd, events)];
    if fd < 0 || sys::poll_now(&mut descriptor, 0) || !sys::is_blocking(fd) {
        return Ok(());
    }
    let (mut timeout, mut length) = (clocks::timeval(0), 16_u32);
    let option = if events == POLLIN { 20 } else { 21 };
    // SAFETY: the options SO_RCVTIMEO and SO_SNDTIMEO are a `timeval`.
    unsafe { kernel!(GETSOCKOPT, fd, SOL_SOCKET, option, &raw mut timeout, &raw mut length) };
    let timeout = timeout.to_microseconds();
    let deadline = if timeout == 0 { NEVER } else { clocks::now().saturating_add(timeout) };
    while !sys::poll_now(&mut descriptor, 0) {
        match scheduler::wait(Condition::Descriptors(descriptor.as_ptr(), 1), deadline) {
            Wakeup::TimedOut => return Err(EAGAIN),
            Wakeup::Interrupted { restarts: false } => return Err(EINTR),
            Wakeup::Notified | Wakeup::Interrupted { restarts: true } => {}
        }
    }
    Ok(())
}

fn when_ready(fd: c_int, events: i16, call: impl FnOnce() -> isize) -> isize {
    await_ready(fd, events)
        .map_or_else(|error| fail(error) as isize, |()| note_transfer(fd, events, call()))
}

/// Records the effects of a read or a write that returned `result`, and returns that result.
fn note_transfer(fd: c_int, events: i16, result: isize) -> isize {
    if result > 0 && events == POLLOUT {
        passthrough::note_request(fd);
    } else if result > 0 {
        passthrough::note_response(fd);
    }
    result
}

/// Repeats a socket call with `MSG_DONTWAIT` for as long as the original call would block.
fn on_socket(fd: c_int, events: i16, flags: c_int, mut call: impl FnMut(c_int) -> isize) -> isize {
    loop {
        let result = call(flags | MSG_DONTWAIT);
        if result >= 0 || errno() != EAGAIN || flags & MSG_DONTWAIT != 0 || !sys::is_blocking(fd) {
            return note_transfer(fd, events, result);
        }
        if let Err(error) = await_ready(fd, events) {
            return fail(error) as isize;
        }
    }
}

/// Calls `transfer` with the number of bytes so far until `length` bytes are transferred, as a
/// blocking call does.
fn transfer_all(length: usize, mut transfer: impl FnMut(usize) -> isize) -> isize {
    let mut done = 0;
    loop {
        let result = transfer(done);
        if result <= 0 {
            return if done == 0 { result } else { done as isize };
        }
        done += result as usize;
        if done >= length {
            return done as isize;
        }
    }
}

/// Returns whether a write must be split. A datagram is written completely or not at all.
fn may_block_midway(fd: c_int, length: usize) -> bool {
    length > ATOMIC_WRITE
        && sys::is_blocking(fd)
        && (sys::is_stream(fd) || !sys::file_status(fd).is_socket())
}

/// Returns whether a call that receives with these flags must fill its buffer.
fn waits_for_all(fd: c_int, flags: c_int) -> bool {
    let waits = flags & MSG_WAITALL != 0 && sys::is_stream(fd);
    if waits && flags & MSG_PEEK != 0 {
        crate::link::unsupported("recv with both MSG_PEEK and MSG_WAITALL");
    }
    waits
}

unsafe fn vectors<'a>(parts: *const IoVector, count: usize) -> &'a [IoVector] {
    if count == 0 { &[] } else { core::slice::from_raw_parts(parts, count) }
}

/// Transfers what remains of `parts` after `done` bytes, until a transfer is incomplete. Returns
/// the total number of bytes.
unsafe fn transfer_rest(
    parts: &[IoVector],
    mut done: usize,
    mut transfer: impl FnMut(*mut u8, usize) -> isize,
) -> isize {
    let mut end = 0;
    for part in parts {
        end += part.length;
        if done >= end {
            continue;
        }
        let remaining = end - done;
        let result = transfer(part.base.add(part.length - remaining), remaining);
        if result < 0 && done == 0 {
            return result;
        }
        done += result.max(0) as usize;
        if done < end {
            break;
        }
    }
    done as isize
}

/// Repeats an attempt to lock a file, because the holder of the lock cannot run while this thread
/// blocks.
fn lock_file(mut attempt: impl FnMut() -> c_int) -> c_int {
    loop {
        let result = attempt();
        if result >= 0 || ![EAGAIN, EACCES].contains(&errno()) {
            return result;
        }
        if scheduler::wait(Condition::Time, clocks::now() + LOCK_RETRY_INTERVAL)
            == (Wakeup::Interrupted { restarts: false })
        {
            return fail(EINTR);
        }
    }
}

fn control_file(command: c_int, mut call: impl FnMut(c_int) -> c_int) -> c_int {
    // The commands F_SETLKW and F_OFD_SETLKW follow their counterparts that do not wait.
    if [7, 38].contains(&command) { lock_file(|| call(command - 1)) } else { call(command) }
}

intercept! {
    fn read(fd: c_int, buffer: *mut u8, length: usize) -> isize {
        if length == 0 {
            return real(fd, buffer, length);
        }
        if random::is_device(fd) {
            return random::getrandom(buffer, length, 0);
        }
        when_ready(fd, POLLIN, || real(fd, buffer, length))
    }

    fn __read_chk(fd: c_int, buffer: *mut u8, length: usize, size: usize) -> isize {
        read(fd, buffer, length)
    }

    fn eventfd_read(fd: c_int, value: *mut u8) -> c_int {
        read(fd, value, 8).min(0) as c_int
    }

    fn readv(fd: c_int, parts: *const IoVector, count: c_int) -> isize {
        if vectors(parts, count.max(0) as usize).iter().all(|part| part.length == 0) {
            return real(fd, parts, count);
        }
        when_ready(fd, POLLIN, || real(fd, parts, count))
    }

    fn write(fd: c_int, buffer: *const u8, length: usize) -> isize {
        if length == 0 {
            return real(fd, buffer, length);
        }
        if sys::file_status(fd).is_regular() {
            return files::note_write(fd, real(fd, buffer, length));
        }
        if !may_block_midway(fd, length) {
            return when_ready(fd, POLLOUT, || real(fd, buffer, length));
        }
        transfer_all(
            length,
            |done| when_ready(
                fd,
                POLLOUT,
                || real(fd, buffer.add(done), ATOMIC_WRITE.min(length - done))
            )
        )
    }

    fn writev(fd: c_int, parts: *const IoVector, count: c_int) -> isize {
        let list = vectors(parts, count.max(0) as usize);
        if sys::file_status(fd).is_regular() {
            files::note_write(fd, real(fd, parts, count))
        } else if may_block_midway(fd, list.iter().map(|part| part.length).sum()) {
            transfer_rest(list, 0, |buffer, length| write(fd, buffer, length))
        } else {
            when_ready(fd, POLLOUT, || real(fd, parts, count))
        }
    }

    fn recvfrom(
        fd: c_int,
        buffer: *mut u8,
        length: usize,
        flags: c_int,
        address: Pointer,
        address_length: *mut u32
    ) -> isize {
        let receive =
            |done| on_socket(
                fd,
                POLLIN,
                flags,
                |flags| real(fd, buffer.add(done), length - done, flags, address, address_length)
            );
        let result = transfer_all(if waits_for_all(fd, flags) { length } else { 0 }, receive);
        // TCP reports no sender, unlike the Unix socket that replaces it.
        if result >= 0 && !address.is_null() && sockets::is_simulated(fd) {
            *address_length = 0;
        }
        result
    }

    fn __recvfrom_chk(
        fd: c_int,
        buffer: *mut u8,
        length: usize,
        size: usize,
        flags: c_int,
        address: Pointer,
        address_length: *mut u32
    ) -> isize {
        recvfrom(fd, buffer, length, flags, address, address_length)
    }

    fn recv(fd: c_int, buffer: *mut u8, length: usize, flags: c_int) -> isize {
        recvfrom(fd, buffer, length, flags, core::ptr::null_mut(), core::ptr::null_mut())
    }

    fn __recv_chk(fd: c_int, buffer: *mut u8, length: usize, size: usize, flags: c_int) -> isize {
        recv(fd, buffer, length, flags)
    }

    fn recvmsg(fd: c_int, header: *mut MessageHeader, flags: c_int) -> isize {
        let result = on_socket(fd, POLLIN, flags, |flags| real(fd, header, flags));
        if result <= 0 || !waits_for_all(fd, flags) {
            return result;
        }
        let parts = vectors((*header).parts, (*header).count);
        transfer_rest(parts, result as usize, |buffer, length| recv(fd, buffer, length, flags))
    }

    fn sendto(
        fd: c_int,
        buffer: *const u8,
        length: usize,
        flags: c_int,
        address: *const u8,
        address_length: u32
    ) -> isize {
        if !sockets::may_send_to(address, address_length) {
            return length as isize;
        }
        let send =
            |done| on_socket(
                fd,
                POLLOUT,
                flags,
                |flags| real(fd, buffer.add(done), length - done, flags, address, address_length)
            );
        transfer_all(length, send)
    }

    fn send(fd: c_int, buffer: *const u8, length: usize, flags: c_int) -> isize {
        sendto(fd, buffer, length, flags, core::ptr::null(), 0)
    }

    fn sendmsg(fd: c_int, header: *const MessageHeader, flags: c_int) -> isize {
        if !sockets::may_send_to((*header).address, (*header).address_length) {
            return fail(sys::ECONNREFUSED) as isize;
        }
        let result = on_socket(fd, POLLOUT, flags, |flags| real(fd, header, flags));
        if result <= 0 {
            return result;
        }
        let parts = vectors((*header).parts, (*header).count);
        transfer_rest(parts, result as usize, |buffer, length| send(fd, buffer, length, flags))
    }

    fn sendmmsg(fd: c_int, headers: *const MessageHeader, count: u32, flags: c_int) -> c_int {
        if count > 0 && !sockets::may_send_to((*headers).address, (*headers).address_length) {
            return fail(sys::ECONNREFUSED);
        }
        // Only the first address has been checked, and the caller continues with the remaining
        // messages.
        on_socket(
            fd,
            POLLOUT,
            flags,
            |flags| real(fd, headers, count.min(1), flags) as isize
        ) as c_int
    }

    fn flock(fd: c_int, operation: c_int) -> c_int {
        const LOCK_NB: c_int = 4;
        if operation & LOCK_NB == 0 {
            lock_file(|| real(fd, operation | LOCK_NB))
        } else { real(fd, operation) }
    }

    fn lockf(fd: c_int, command: c_int, length: i64) -> c_int {
        const F_LOCK: c_int = 1;
        const F_TLOCK: c_int = 2;
        if command != F_LOCK {
            return real(fd, command, length);
        }
        lock_file(|| real(fd, F_TLOCK, length))
    }

    fn lockf64(fd: c_int, command: c_int, length: i64) -> c_int {
        lockf(fd, command, length)
    }

    fn fcntl(fd: c_int, command: c_int, argument: usize) -> c_int {
        control_file(command, |command| real(fd, command, argument))
    }

    fn fcntl64(fd: c_int, command: c_int, argument: usize) -> c_int {
        control_file(command, |command| real(fd, command, argument))
    }

    // Written data survives the crash of a process, and the application's machine never loses
    // power.
    fn fsync(fd: c_int) -> c_int {
        0
    }

    fn fdatasync(fd: c_int) -> c_int {
        0
    }
}
