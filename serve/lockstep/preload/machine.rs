//! Gives each instance the same machine in every run: one processor, and the instance's name as
//! the host name.
//!
//! With one processor, runtimes do not spin while they wait for another thread.

use core::ffi::c_int;

use crate::sys;

/// `_SC_NPROCESSORS_CONF` and `_SC_NPROCESSORS_ONLN`.
const PROCESSOR_COUNTS: [c_int; 2] = [83, 84];

intercept! {
    fn gethostname(buffer: *mut u8, length: usize) -> c_int {
        let Some(name) = sys::variable(c"TRIBUNAL_INSTANCE")
            .filter(|name| name.len() < length) else {
            return real(buffer, length);
        };
        buffer.copy_from(name.as_ptr(), name.len());
        *buffer.add(name.len()) = 0;
        0
    }

    fn sysconf(name: c_int) -> isize {
        if PROCESSOR_COUNTS.contains(&name) { 1 } else { real(name) }
    }

    fn get_nprocs() -> c_int {
        1
    }

    fn sched_getcpu() -> c_int {
        0
    }

    fn sched_getaffinity(process: c_int, length: usize, mask: *mut u8) -> c_int {
        mask.write_bytes(0, length);
        mask.write_bytes(1, length.min(1));
        0
    }

    fn sched_setaffinity(process: c_int, length: usize, mask: *const u8) -> c_int {
        0
    }
}
