//! Replaces the operating system's randomness with numbers that the seed determines.

use alloc::vec::Vec;
use core::ffi::{CStr, c_char, c_int};

use crate::sys::{Global, Pointer, file_status};

/// The device numbers of `/dev/random` and `/dev/urandom`.
const DEVICES: [u64; 2] = [0x108, 0x109];
/// The number of random bytes that a program can read from one `fopen`, whose reads cannot be
/// intercepted.
const STREAM_BYTES: usize = 1 << 16;

/// The SplitMix64 generator.
pub struct Generator(u64);

impl Generator {
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

static ENTROPY: Global<Generator> = Global::new(Generator::new(0));
/// The descriptors with which a random device was opened. They may have been closed and reused
/// since.
static OPENED: Global<Vec<c_int>> = Global::new(Vec::new());

unsafe extern "C" {
    fn fdopen(fd: c_int, mode: *const c_char) -> Pointer;
}

pub fn seed(seed: u64) {
    ENTROPY.with(|entropy| *entropy = Generator::new(seed));
}

pub fn is_device(fd: c_int) -> bool {
    OPENED.with(|opened| {
        if opened.contains(&fd) && !DEVICES.contains(&file_status(fd).device) {
            opened.retain(|other| *other != fd);
        }
        opened.contains(&fd)
    })
}

unsafe fn is_device_path(path: *const c_char) -> bool {
    !path.is_null() && [c"/dev/random", c"/dev/urandom"].contains(&CStr::from_ptr(path))
}

unsafe fn opened(path: *const c_char, fd: c_int) -> c_int {
    if fd >= 0 && is_device_path(path) && !is_device(fd) {
        OPENED.with(|opened| opened.push(fd));
    }
    fd
}

unsafe fn random_stream() -> Pointer {
    let mut bytes = alloc::vec![0; STREAM_BYTES];
    getrandom(bytes.as_mut_ptr(), STREAM_BYTES, 0);
    let fd = kernel!(MEMFD_CREATE, c"random".as_ptr(), 0);
    kernel!(WRITE, fd, bytes.as_ptr(), STREAM_BYTES);
    kernel!(LSEEK, fd, 0, 0);
    fdopen(fd as c_int, c"r".as_ptr())
}

intercept! {
    fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
        for start in (0..length).step_by(8) {
            let bytes = ENTROPY.with(Generator::next).to_le_bytes();
            buffer.add(start).copy_from(bytes.as_ptr(), bytes.len().min(length - start));
        }
        length as isize
    }

    fn getentropy(buffer: *mut u8, length: usize) -> c_int {
        getrandom(buffer, length, 0);
        0
    }

    fn arc4random_buf(buffer: *mut u8, length: usize) -> () {
        getrandom(buffer, length, 0);
    }

    fn arc4random() -> u32 {
        ENTROPY.with(Generator::next) as u32
    }

    fn arc4random_uniform(bound: u32) -> u32 {
        ENTROPY.with(Generator::next).checked_rem(bound.into()).unwrap_or(0) as u32
    }

    // librdkafka derives the state from memory addresses and from the kernel's thread ID.
    fn rand_r(state: Pointer) -> c_int {
        (ENTROPY.with(Generator::next) >> 33) as c_int
    }

    fn open(path: *const c_char, flags: c_int, mode: u32) -> c_int {
        opened(path, real(path, flags, mode))
    }

    fn open64(path: *const c_char, flags: c_int, mode: u32) -> c_int {
        opened(path, real(path, flags, mode))
    }

    fn __open_2(path: *const c_char, flags: c_int) -> c_int {
        opened(path, real(path, flags))
    }

    fn __open64_2(path: *const c_char, flags: c_int) -> c_int {
        opened(path, real(path, flags))
    }

    fn openat(directory: c_int, path: *const c_char, flags: c_int, mode: u32) -> c_int {
        opened(path, real(directory, path, flags, mode))
    }

    fn openat64(directory: c_int, path: *const c_char, flags: c_int, mode: u32) -> c_int {
        opened(path, real(directory, path, flags, mode))
    }

    fn fopen(path: *const c_char, mode: *const c_char) -> Pointer {
        if is_device_path(path) { random_stream() } else { real(path, mode) }
    }

    fn fopen64(path: *const c_char, mode: *const c_char) -> Pointer {
        if is_device_path(path) { random_stream() } else { real(path, mode) }
    }
}
