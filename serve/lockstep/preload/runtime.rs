//! The allocator and the panic handler, which the embedded library needs because it omits the
//! standard library.

use core::alloc::{GlobalAlloc, Layout};
use core::ffi::c_void;

unsafe extern "C" {
    fn __libc_malloc(size: usize) -> *mut c_void;
    fn __libc_realloc(pointer: *mut c_void, size: usize) -> *mut c_void;
    fn __libc_free(pointer: *mut c_void);
}

/// Uses glibc's allocator even if the program replaces `malloc`, because a replacement may call the
/// intercepted lock functions.
///
/// The program shares this heap, and its behavior can depend on its objects' addresses. The size of
/// an allocation must therefore be the same in every repetition of a run.
struct Allocator;

// SAFETY: `malloc` aligns to 16 bytes, and no type in this library needs more.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        __libc_malloc(layout.size()).cast()
    }

    unsafe fn realloc(&self, pointer: *mut u8, _: Layout, size: usize) -> *mut u8 {
        __libc_realloc(pointer.cast(), size).cast()
    }

    unsafe fn dealloc(&self, pointer: *mut u8, _: Layout) {
        __libc_free(pointer.cast());
    }
}

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

// The precompiled `alloc` crate refers to the unwinder, although a panic never unwinds here. The
// symbols are hidden, because they would otherwise replace those of a C++ program.
core::arch::global_asm!(
    ".globl rust_eh_personality, _Unwind_Resume",
    ".hidden rust_eh_personality, _Unwind_Resume",
    ".set rust_eh_personality, {0}",
    ".set _Unwind_Resume, {0}",
    sym continue_unwinding,
);

/// Returns `_URC_CONTINUE_UNWIND`, so that `pthread_exit` skips the frames of this library.
extern "C" fn continue_unwinding() -> core::ffi::c_int {
    8
}

#[panic_handler]
fn panic(info: &core::panic::PanicInfo<'_>) -> ! {
    crate::sys::exit_with(&alloc::format!("internal error: {info}"))
}
