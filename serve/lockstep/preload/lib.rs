//! Runs an unmodified, dynamically linked program in lockstep with the simulator.
//!
//! The dynamic linker loads this library before libc, so the program calls the functions that are
//! defined here instead of libc's. They read a simulated clock and seeded random numbers, and they
//! never block in the kernel. A thread that would block passes control to another thread, which the
//! seed chooses. When every thread waits, the process takes one step of the [`protocol`].
//!
//! Invariant: at most one thread runs at a time, and only that thread uses the library's state.
//! Every `unsafe` access to the state relies on this invariant. Pointers that the program passes
//! are trusted exactly as libc would trust them.
//!
//! | module | replaces |
//! |---|---|
//! | `scheduler`, `link` | the kernel's scheduler |
//! | `clocks`, `random`, `machine` | the time, randomness and the identity of the machine |
//! | `threads`, `locks` | threads, mutexes, condition variables, semaphores and futexes |
//! | `polling`, `io` | calls that wait for a file descriptor |
//! | `files`, `descriptors` | the times of files, and calls that open or close a descriptor |
//! | `sockets`, `ports`, `names`, `passthrough` | the network |
//! | `signals`, `processes`, `process_ids` | signals, child processes and their IDs |
//! | `syscall` | system calls that are made by number |
//! | `shared` | the kernel's state that is common to all processes |

#![cfg(all(
    target_os = "linux",
    target_env = "gnu",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
#![cfg_attr(embedded, no_std)]
#![allow(
    unsafe_op_in_unsafe_fn,
    clippy::missing_safety_doc,
    reason = "every function has the contract of its libc counterpart"
)]
#![allow(clippy::too_many_arguments, reason = "libc determines the signatures")]

extern crate alloc;

#[macro_use]
mod sys;

mod clocks;
mod descriptors;
mod files;
mod io;
mod link;
mod locks;
mod machine;
mod names;
mod passthrough;
mod polling;
mod ports;
mod process_ids;
mod processes;
#[path = "../src/protocol.rs"]
#[allow(dead_code, reason = "the simulator uses the rest")]
mod protocol;
mod random;
#[cfg(embedded)]
mod runtime;
mod scheduler;
mod shared;
mod signals;
mod sockets;
mod syscall;
mod threads;

/// Joins the simulation before `main`, even if the program never calls an intercepted function.
#[used]
#[unsafe(link_section = ".init_array")]
static ON_LOAD: extern "C" fn() = {
    extern "C" fn on_load() {
        scheduler::is_running_thread();
        processes::watch_forks();
    }
    on_load
};

#[used]
#[unsafe(link_section = ".fini_array")]
static ON_EXIT: extern "C" fn() = {
    extern "C" fn on_exit() {
        if scheduler::is_running_thread() {
            link::flush();
        }
    }
    on_exit
};
