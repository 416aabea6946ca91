//! The macro that intercepts libc's functions, and direct access to the kernel.
//!
//! The library makes its own system calls without libc, so that it neither intercepts itself nor
//! changes the program's `errno`.

use core::cell::RefCell;
use core::ffi::{CStr, c_char, c_int, c_void};
use core::sync::atomic::{AtomicBool, Ordering, compiler_fence};

/// Defines functions that replace those of libc. Each body can call libc's function as `real`. A
/// body runs only on the thread that the scheduler has chosen, and any other thread calls libc
/// directly.
///
/// A variadic function is declared with its largest number of arguments, which both supported
/// architectures pass in the same registers.
macro_rules! intercept {
    ($(fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty $body:block)+) => {$(
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            next_function!($name($($argument: $type),*) -> $result);
            if !$crate::scheduler::is_running_thread() {
                return real($($argument),*);
            }
            $body
        }
    )+};
}

/// Defines `real`, which calls the function that this library hides.
macro_rules! next_function {
    ($name:ident($($argument:ident: $type:ty),*) -> $result:ty) => {
        unsafe fn real($($argument: $type),*) -> $result {
            use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};
            static ADDRESS: AtomicUsize = AtomicUsize::new(0);
            if ADDRESS.load(Relaxed) == 0 {
                ADDRESS.store($crate::sys::find_next(concat!(stringify!($name), "\0")), Relaxed);
            }
            core::mem::transmute::<usize, unsafe extern "C" fn($($type),*) -> $result>(
                ADDRESS.load(Relaxed)
            )($($argument),*)
        }
    };
}

/// Makes a system call, and returns its result or a negated error number.
macro_rules! kernel {
    ($call:ident $(, $argument:expr)*) => {{
        let given: &[usize] = &[$($argument as usize),*];
        let mut arguments = [0; 6];
        arguments[..given.len()].copy_from_slice(given);
        $crate::sys::system_call($crate::sys::number::$call, arguments)
    }};
}

pub type Pointer = *mut c_void;

pub const EINTR: c_int = 4;
pub const EAGAIN: c_int = 11;
pub const EACCES: c_int = 13;
pub const EBUSY: c_int = 16;
pub const EINVAL: c_int = 22;
pub const ENOSYS: c_int = 38;
pub const ETIMEDOUT: c_int = 110;
pub const ECONNREFUSED: c_int = 111;
pub const EINPROGRESS: c_int = 115;

pub const POLLIN: i16 = 1;
pub const POLLPRI: i16 = 2;
pub const POLLOUT: i16 = 4;
pub const MSG_DONTWAIT: c_int = 0x40;
pub const MSG_NOSIGNAL: c_int = 0x4000;
pub const O_NONBLOCK: isize = 0o4000;
pub const O_CLOEXEC: isize = 0o2000000;
pub const F_GETFL: c_int = 3;
pub const AT_FDCWD: c_int = -100;
pub const AF_UNIX: u16 = 1;
pub const SOCK_STREAM: isize = 1;
pub const SOL_SOCKET: c_int = 1;
const S_IFMT: u32 = 0o170_000;
const S_IFREG: u32 = 0o100_000;
const S_IFSOCK: u32 = 0o140_000;

macro_rules! system_calls {
    ($($name:ident $x86:literal $arm:literal,)+) => {
        pub mod number {
            $(pub const $name: usize = if cfg!(target_arch = "x86_64") { $x86 } else { $arm };)+
        }
    };
}

system_calls! {
    WRITE 1 64, CLOSE 3 57, FSTAT 5 80, LSEEK 8 62, MMAP 9 222, SIGACTION 13 134,
    SIGPROCMASK 14 135, SCHED_YIELD 24 124, MADVISE 28 233, NANOSLEEP 35 101, GETPID 39 172,
    SOCKET 41 198, CONNECT 42 203, SENDTO 44 206, RECVFROM 45 207, SHUTDOWN 48 210, BIND 49 200,
    GETSOCKNAME 51 204, GETPEERNAME 52 205, SOCKETPAIR 53 199, SETSOCKOPT 54 208,
    GETSOCKOPT 55 209, WAIT4 61 260, KILL 62 129, FCNTL 72 25, FTRUNCATE 77 46,
    GETTIMEOFDAY 96 169, GETPGID 121 155, SIGPENDING 127 136, GETTID 186 178, FUTEX 202 98,
    TIMER_CREATE 222 107, CLOCK_GETTIME 228 113, CLOCK_NANOSLEEP 230 115, EXIT_GROUP 231 94,
    EPOLL_CTL 233 21, TGKILL 234 131, OPENAT 257 56, FSTATAT 262 79, PPOLL 271 73,
    EPOLL_PWAIT 281 22, TIMERFD_CREATE 283 85, DUP3 292 24, GETRANDOM 318 278,
    MEMFD_CREATE 319 279, STATX 332 291, IO_URING_SETUP 425 425, PIDFD_OPEN 434 434,
    CLOSE_RANGE 436 436, EPOLL_PWAIT2 441 441,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Timespec {
    pub seconds: i64,
    pub nanoseconds: i64,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Timeval {
    pub seconds: i64,
    pub microseconds: i64,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct PollFd {
    pub fd: c_int,
    pub events: i16,
    pub returned: i16,
}

impl PollFd {
    pub fn new(fd: c_int, events: i16) -> Self {
        Self { fd, events, returned: 0 }
    }
}

// Before glibc 2.34, these functions are in separate libraries.
#[link(name = "c")]
#[link(name = "dl")]
#[link(name = "pthread")]
unsafe extern "C" {
    pub safe fn pthread_self() -> usize;
    safe fn __errno_location() -> *mut c_int;
    fn dlsym(handle: isize, name: *const c_char) -> usize;
    fn dlvsym(handle: isize, name: *const c_char, version: *const c_char) -> usize;
    fn getenv(name: *const c_char) -> *const c_char;
}

/// Whether the running thread is inside [`Global::with`].
static IS_BORROWED: AtomicBool = AtomicBool::new(false);

/// Returns whether the library's state is in use. A signal handler that interrupts the library
/// must then bypass it.
#[inline]
pub fn is_state_borrowed() -> bool {
    IS_BORROWED.load(Ordering::Relaxed)
}

/// State that only the running thread uses.
pub struct Global<T>(RefCell<T>);

// SAFETY: only one thread runs at a time, and the scheduler's handover orders the accesses.
unsafe impl<T> Sync for Global<T> {}

impl<T> Global<T> {
    pub const fn new(value: T) -> Self {
        Self(RefCell::new(value))
    }

    /// Calls `access`, which must neither block nor use the same value again.
    pub fn with<R>(&self, access: impl FnOnce(&mut T) -> R) -> R {
        let was_borrowed = is_state_borrowed();
        IS_BORROWED.store(true, Ordering::Relaxed);
        compiler_fence(Ordering::SeqCst);
        let result = access(&mut self.0.borrow_mut());
        compiler_fence(Ordering::SeqCst);
        IS_BORROWED.store(was_borrowed, Ordering::Relaxed);
        result
    }
}

/// Returns the address of the next definition of a function. `name` must end with a null byte.
pub fn find_next(name: &str) -> usize {
    const RTLD_NEXT: isize = -1;
    // SAFETY: both strings end with a null byte.
    let address = unsafe {
        // On x86-64, `dlsym` can return the condition variables of glibc 2.2.
        let current = if name.starts_with("pthread_cond") {
            dlvsym(RTLD_NEXT, name.as_ptr().cast(), c"GLIBC_2.3.2".as_ptr())
        } else {
            0
        };
        if current == 0 { dlsym(RTLD_NEXT, name.as_ptr().cast()) } else { current }
    };
    if address == 0 {
        exit_with(&alloc::format!(
            "this version of glibc has no function {}",
            name.trim_end_matches('\0')
        ));
    }
    address
}

pub fn variable(name: &CStr) -> Option<&'static [u8]> {
    // SAFETY: `getenv` returns null or a string. The callers do not keep the string.
    unsafe { getenv(name.as_ptr()).as_ref().map(|value| CStr::from_ptr(value).to_bytes()) }
}

pub fn errno() -> c_int {
    // SAFETY: each thread has a valid `errno`.
    unsafe { *__errno_location() }
}

/// Sets `errno` and returns -1.
pub fn fail(error: c_int) -> c_int {
    // SAFETY: each thread has a valid `errno`.
    unsafe { *__errno_location() = error };
    -1
}

/// Converts an error number, or 0, to the result of a function that sets `errno`.
pub fn status(error: c_int) -> c_int {
    if error == 0 { 0 } else { fail(error) }
}

/// Converts the result of a system call to that of a function that sets `errno`.
pub fn libc_result(result: isize) -> c_int {
    if result < 0 { fail(-result as c_int) } else { result as c_int }
}

/// Prints a message to standard error and ends the process.
pub fn exit_with(message: &str) -> ! {
    let line = alloc::format!("tribunal: {message}\n");
    loop {
        // SAFETY: the buffer is valid.
        unsafe {
            kernel!(WRITE, 2, line.as_ptr(), line.len());
            kernel!(EXIT_GROUP, 70);
        }
    }
}

/// Polls file descriptors for up to `milliseconds` of real time, and returns whether any is ready.
pub fn poll_now(descriptors: &mut [PollFd], milliseconds: i64) -> bool {
    let mut timeout =
        Timespec { seconds: milliseconds / 1_000, nanoseconds: milliseconds % 1_000 * 1_000_000 };
    loop {
        // SAFETY: both pointers are valid. The kernel stores the remaining time in `timeout`.
        let result = unsafe {
            kernel!(PPOLL, descriptors.as_mut_ptr(), descriptors.len(), &raw mut timeout)
        };
        if result != -EINTR as isize {
            return result > 0;
        }
    }
}

pub fn close(fd: c_int) {
    // SAFETY: the call takes no pointer.
    unsafe { kernel!(CLOSE, fd) };
}

pub fn is_blocking(fd: c_int) -> bool {
    // SAFETY: the call takes no pointer. An error sets every bit.
    unsafe { kernel!(FCNTL, fd, F_GETFL).max(-1) & O_NONBLOCK == 0 }
}

/// Returns an integer option at the level `SOL_SOCKET`, or 0 if `fd` is not a socket.
pub fn socket_option(fd: c_int, option: c_int) -> c_int {
    let (mut value, mut length) = (0, 4_u32);
    // SAFETY: the buffer has the given length.
    unsafe { kernel!(GETSOCKOPT, fd, SOL_SOCKET, option, &raw mut value, &raw mut length) };
    value
}

pub fn is_stream(fd: c_int) -> bool {
    const SO_TYPE: c_int = 3;
    socket_option(fd, SO_TYPE) == SOCK_STREAM as c_int
}

/// The properties of an open file. All fields are 0 if the descriptor is invalid.
pub struct FileStatus {
    pub inode: u64,
    mode: u32,
    pub device: u64,
    /// The real time of the last change, in nanoseconds since 1970.
    pub changed: u64,
}

impl FileStatus {
    /// Reads a `struct stat`.
    pub unsafe fn parse(status: *const u64) -> Self {
        let words = &*status.cast::<[u64; 15]>();
        let (mode, device) =
            if cfg!(target_arch = "x86_64") { (words[3], words[5]) } else { (words[2], words[4]) };
        let changed = Timespec { seconds: words[13] as i64, nanoseconds: words[14] as i64 };
        Self { inode: words[1], mode: mode as u32, device, changed: changed.to_nanoseconds() }
    }

    pub fn is_regular(&self) -> bool {
        self.mode & S_IFMT == S_IFREG
    }

    pub fn is_socket(&self) -> bool {
        self.mode & S_IFMT == S_IFSOCK
    }
}

pub fn file_status(fd: c_int) -> FileStatus {
    let mut words = [0_u64; 18];
    // SAFETY: the buffer is large enough for `struct stat` on both architectures.
    unsafe {
        kernel!(FSTAT, fd, words.as_mut_ptr());
        FileStatus::parse(words.as_ptr())
    }
}

pub unsafe fn system_call(number: usize, [a, b, c, d, e, f]: [usize; 6]) -> isize {
    let result;
    #[cfg(target_arch = "x86_64")]
    core::arch::asm!(
        "syscall", inlateout("rax") number => result, in("rdi") a, in("rsi") b, in("rdx") c, in("r10") d, in("r8") e, in("r9") f,
        lateout("rcx") _, lateout("r11") _, options(nostack),
    );
    #[cfg(target_arch = "aarch64")]
    core::arch::asm!(
        "svc 0", in("x8") number, inlateout("x0") a => result, in("x1") b, in("x2") c, in("x3") d, in("x4") e, in("x5") f,
        options(nostack),
    );
    result
}
