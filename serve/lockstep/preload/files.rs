//! Opens files, and reports the times of their changes on the simulated clock.
//!
//! The kernel dates a change in real time, so a program would calculate a wrong age for its own
//! files. The library records the simulated time when the program creates or writes a file. Any
//! other change is dated when a process first sees it. The times on the disk stay real.

use core::ffi::{c_char, c_int};

use crate::process_ids::with_real_path;
use crate::shared::{self, Kind};
use crate::sys::{self, AT_FDCWD, FileStatus, Pointer, Timespec, libc_result};
use crate::{clocks, random, scheduler};

const AT_SYMLINK_NOFOLLOW: c_int = 0x100;
const O_CREAT_TRUNC: c_int = 0o1100;

unsafe extern "C" {
    fn fileno(stream: Pointer) -> c_int;
    fn __fpending(stream: Pointer) -> usize;
}

fn record_change(inode: u64, changed: u64) {
    shared::set(Kind::RealChange, inode, changed);
    shared::set(Kind::SimulatedChange, inode, clocks::wall());
}

/// Records the time of a write that returned `result`, and returns that result.
pub fn note_write(fd: c_int, result: isize) -> isize {
    let status = sys::file_status(fd);
    if result >= 0 && status.is_regular() {
        record_change(status.inode, status.changed);
    }
    result
}

/// Replaces the times that the kernel has set during this run. `changed` is the file's `ctime`.
fn translate_times(inode: u64, changed: u64, times: &mut [Timespec]) {
    let start = shared::get(Kind::RunStart, 0).unwrap_or(0);
    if changed < start {
        return;
    }
    if shared::get(Kind::RealChange, inode) != Some(changed) {
        record_change(inode, changed);
    }
    let simulated = clocks::timespec(shared::get(Kind::SimulatedChange, inode).unwrap_or(0));
    for time in times.iter_mut().filter(|time| (start..=changed).contains(&time.to_nanoseconds())) {
        *time = simulated;
    }
}

/// Dates the change of a file that may just have been created or truncated.
fn note_open(fd: c_int) {
    let status = sys::file_status(fd);
    translate_times(status.inode, status.changed, &mut []);
}

unsafe fn open_file(
    path: *const c_char,
    flags: c_int,
    open: impl FnOnce(*const c_char) -> c_int,
) -> c_int {
    let fd = with_real_path(path, open);
    if flags & O_CREAT_TRUNC != 0 {
        note_open(fd);
    }
    random::opened(path, fd)
}

unsafe fn open_stream(path: *const c_char, open: impl FnOnce(*const c_char) -> Pointer) -> Pointer {
    if random::is_device_path(path) {
        return random::random_stream();
    }
    let stream = with_real_path(path, open);
    if !stream.is_null() {
        note_open(fileno(stream));
    }
    stream
}

/// Completes a system call that has returned `result` and filled a `struct stat`.
unsafe fn finish_status(result: isize, status: *mut u64) -> c_int {
    if result == 0 && scheduler::is_running_thread() {
        let FileStatus { inode, changed, .. } = FileStatus::parse(status);
        translate_times(inode, changed, &mut *status.add(9).cast::<[Timespec; 3]>());
    }
    libc_result(result)
}

unsafe fn status_at(
    directory: c_int,
    path: *const c_char,
    status: *mut u64,
    flags: c_int,
) -> c_int {
    let call = |path: *const c_char| kernel!(FSTATAT, directory, path, status, flags);
    let result =
        if scheduler::is_running_thread() { with_real_path(path, call) } else { call(path) };
    finish_status(result, status)
}

/// Defines a function of the `stat` family under its current names and under those before glibc
/// 2.33, which also take a version. No glibc lets `dlsym` find both, so the bodies call the kernel.
macro_rules! status_function {
    ($name:ident $large:ident $old:ident $old_large:ident ($($arguments:tt)*) $body:block) => {
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($($arguments)*) -> c_int $body
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $large($($arguments)*) -> c_int $body
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $old(_: c_int, $($arguments)*) -> c_int $body
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $old_large(_: c_int, $($arguments)*) -> c_int $body
    };
}

status_function!(stat stat64 __xstat __xstat64 (path: *const c_char, status: *mut u64) {
    status_at(AT_FDCWD, path, status, 0)
});

status_function!(lstat lstat64 __lxstat __lxstat64 (path: *const c_char, status: *mut u64) {
    status_at(AT_FDCWD, path, status, AT_SYMLINK_NOFOLLOW)
});

status_function!(fstat fstat64 __fxstat __fxstat64 (fd: c_int, status: *mut u64) {
    finish_status(kernel!(FSTAT, fd, status), status)
});

status_function!(fstatat fstatat64 __fxstatat __fxstatat64 (
    directory: c_int, path: *const c_char, status: *mut u64, flags: c_int
) {
    status_at(directory, path, status, flags)
});

intercept! {
    // A `struct statx` has the inode in word 4. The times of the last access, the creation, the
    // last change and the last modification start at word 8.
    fn statx(
        directory: c_int, path: *const c_char, flags: c_int, mask: u32, status: *mut u64
    ) -> c_int {
        let call = |path: *const c_char| kernel!(STATX, directory, path, flags, mask, status);
        let result = libc_result(with_real_path(path, call));
        if result == 0 {
            let times = &mut *status.add(8).cast::<[Timespec; 4]>();
            translate_times(*status.add(4), times[2].to_nanoseconds(), times);
        }
        result
    }

    fn fflush(stream: Pointer) -> c_int {
        if stream.is_null() || __fpending(stream) == 0 {
            return real(stream);
        }
        note_write(fileno(stream), real(stream) as isize) as c_int
    }

    fn fclose(stream: Pointer) -> c_int {
        let flushed = if __fpending(stream) == 0 { 0 } else { fflush(stream) };
        real(stream).min(flushed)
    }

    fn open(path: *const c_char, flags: c_int, mode: u32) -> c_int {
        open_file(path, flags, |path| real(path, flags, mode))
    }

    fn open64(path: *const c_char, flags: c_int, mode: u32) -> c_int {
        open_file(path, flags, |path| real(path, flags, mode))
    }

    fn __open_2(path: *const c_char, flags: c_int) -> c_int {
        open_file(path, flags, |path| real(path, flags))
    }

    fn __open64_2(path: *const c_char, flags: c_int) -> c_int {
        open_file(path, flags, |path| real(path, flags))
    }

    fn openat(directory: c_int, path: *const c_char, flags: c_int, mode: u32) -> c_int {
        open_file(path, flags, |path| real(directory, path, flags, mode))
    }

    fn openat64(directory: c_int, path: *const c_char, flags: c_int, mode: u32) -> c_int {
        open_file(path, flags, |path| real(directory, path, flags, mode))
    }

    fn fopen(path: *const c_char, mode: *const c_char) -> Pointer {
        open_stream(path, |path| real(path, mode))
    }

    fn fopen64(path: *const c_char, mode: *const c_char) -> Pointer {
        open_stream(path, |path| real(path, mode))
    }

    fn pwrite(fd: c_int, buffer: Pointer, length: usize, offset: i64) -> isize {
        note_write(fd, real(fd, buffer, length, offset))
    }

    fn pwrite64(fd: c_int, buffer: Pointer, length: usize, offset: i64) -> isize {
        note_write(fd, real(fd, buffer, length, offset))
    }

    fn opendir(path: *const c_char) -> Pointer {
        with_real_path(path, |path| real(path))
    }

    fn access(path: *const c_char, mode: c_int) -> c_int {
        with_real_path(path, |path| real(path, mode))
    }

    fn faccessat(directory: c_int, path: *const c_char, mode: c_int, flags: c_int) -> c_int {
        with_real_path(path, |path| real(directory, path, mode, flags))
    }

    fn readlink(path: *const c_char, buffer: Pointer, size: usize) -> isize {
        with_real_path(path, |path| real(path, buffer, size))
    }

    fn readlinkat(directory: c_int, path: *const c_char, buffer: Pointer, size: usize) -> isize {
        with_real_path(path, |path| real(directory, path, buffer, size))
    }
}
