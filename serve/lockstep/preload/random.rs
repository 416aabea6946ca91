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
    fn dl_iterate_phdr(
        visit: unsafe extern "C" fn(&Module, usize, usize) -> c_int,
        argument: usize,
    ) -> c_int;
    fn memmem(bytes: usize, length: usize, part: *const u8, part_length: usize) -> Pointer;
}

/// A loaded program or library (`struct dl_phdr_info`).
#[repr(C)]
struct Module {
    base: usize,
    name: *const c_char,
    segments: *const Segment,
    segment_count: u16,
    unused: [u64; 3],
    /// The address of the calling thread's thread-local variables, or 0.
    thread_locals: usize,
}

/// An `Elf64_Phdr`.
#[repr(C)]
struct Segment {
    kind: u32,
    flags: u32,
    offset: usize,
    address: usize,
    physical_address: usize,
    file_size: usize,
    memory_size: usize,
    alignment: usize,
}

/// Returns 1 if `state` is a thread-local variable of a module that contains librdkafka. The
/// module's name is not enough, because librdkafka is often linked statically.
unsafe extern "C" fn owns_librdkafka_state(module: &Module, _: usize, state: usize) -> c_int {
    const PT_LOAD: u32 = 1;
    const PT_TLS: u32 = 7;
    const PF_R: u32 = 4;
    const NAME: &[u8] = b"librdkafka";
    /// The base address of each module that has been searched, with the result.
    static SEARCHED: Global<Vec<(usize, bool)>> = Global::new(Vec::new());

    let segments = core::slice::from_raw_parts(module.segments, module.segment_count.into());
    let offset = state.wrapping_sub(module.thread_locals);
    if !segments.iter().any(|segment| segment.kind == PT_TLS && offset < segment.memory_size) {
        return 0;
    }
    SEARCHED.with(|searched| {
        if !searched.iter().any(|(base, _)| *base == module.base) {
            let mut readable =
                segments.iter().filter(|it| it.kind == PT_LOAD && it.flags & PF_R != 0);
            let has_name = readable.any(|it| {
                !memmem(module.base + it.address, it.file_size, NAME.as_ptr(), NAME.len()).is_null()
            });
            searched.push((module.base, has_name));
        }
        searched.contains(&(module.base, true)).into()
    })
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

pub unsafe fn is_device_path(path: *const c_char) -> bool {
    !path.is_null() && [c"/dev/random", c"/dev/urandom"].contains(&CStr::from_ptr(path))
}

pub unsafe fn opened(path: *const c_char, fd: c_int) -> c_int {
    if fd >= 0 && is_device_path(path) && !is_device(fd) {
        OPENED.with(|opened| opened.push(fd));
    }
    fd
}

pub unsafe fn random_stream() -> Pointer {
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

    // librdkafka derives its state from memory addresses and from the kernel's thread ID. Any other
    // caller may rely on the sequence that its state determines.
    fn rand_r(state: Pointer) -> c_int {
        if dl_iterate_phdr(owns_librdkafka_state, state as usize) == 0 {
            return real(state);
        }
        (ENTROPY.with(Generator::next) >> 33) as c_int
    }
}
