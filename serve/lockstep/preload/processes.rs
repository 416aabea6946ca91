//! Starts child processes and waits for them. Each child joins the simulation with its own link.

use core::ffi::{c_char, c_int};
use core::ptr::{null, null_mut};

use crate::process_ids::{self, to_real, to_simulated};
use crate::protocol::Message;
use crate::scheduler::{self, Condition, Wakeup};
use crate::sys::{EINTR, Global, Pointer, errno, fail};
use crate::{clocks, link, passthrough, signals, sockets};

const WNOHANG: c_int = 1;
/// The interval at which a process checks for a child whose exit the simulator does not report, in
/// microseconds.
const CHECK_INTERVAL: u64 = 1_000_000;

type Strings = *const *const c_char;

unsafe extern "C" {
    static environ: Strings;
    fn __register_atfork(
        prepare: usize,
        parent: usize,
        child: extern "C" fn(),
        module: usize,
    ) -> c_int;
}

/// The real ID of the child that this process has reported last.
static NEWEST_CHILD: Global<u32> = Global::new(0);

/// Reports a new child and returns its simulated ID, or reports a failure if `child` is not
/// positive. The child runs before this function returns.
fn report_child(child: c_int) -> c_int {
    let pid = child.max(0) as u32;
    NEWEST_CHILD.with(|newest| *newest = pid);
    link::send_now(Message::Spawned { pid });
    to_simulated(child)
}

/// Accepts the simulator's reply to [`report_child`].
pub fn register_child(simulated: u32) {
    process_ids::register(NEWEST_CHILD.with(|newest| *newest), simulated);
}

/// Makes each child of `fork` join the simulation before the program's own fork handlers run,
/// because they may start threads or read the process ID.
pub fn watch_forks() {
    extern "C" fn in_child() {
        if scheduler::is_running_thread() {
            sockets::forget_all();
            passthrough::forget_requests();
            signals::set_alarm(0, 0);
            scheduler::start();
        }
    }
    // SAFETY: the other handlers are optional, and this library is never unloaded.
    unsafe { __register_atfork(0, 0, in_child, 0) };
}

unsafe fn spawn(child: *mut c_int, start: impl FnOnce(*mut c_int) -> c_int) -> c_int {
    link::send_now(Message::WillSpawn);
    let mut started = 0;
    let result = start(&raw mut started);
    let started = report_child(if result == 0 { started } else { 0 });
    if let Some(child) = child.as_mut() {
        *child = started;
    }
    result
}

/// Repeats `attempt`, which passes `WNOHANG` and returns 0 if no child has changed its state.
fn await_child(options: c_int, mut attempt: impl FnMut(c_int) -> c_int) -> c_int {
    let mut wakeup = Wakeup::Notified;
    loop {
        let result = attempt(options | WNOHANG);
        if result != 0 || options & WNOHANG != 0 {
            return result;
        }
        if wakeup == (Wakeup::Interrupted { restarts: false }) {
            return fail(EINTR);
        }
        wakeup = scheduler::wait(Condition::Signal, clocks::now() + CHECK_INTERVAL);
    }
}

intercept! {
    fn fork() -> c_int {
        link::send_now(Message::WillSpawn);
        let child = real();
        if child == 0 { 0 } else { report_child(child) }
    }

    // These functions fork inside libc, so the child cannot be announced to the simulator.
    fn daemon(keeps_directory: c_int, keeps_files: c_int) -> c_int {
        link::unsupported("daemon")
    }

    fn forkpty(master: Pointer, name: Pointer, settings: Pointer, size: Pointer) -> c_int {
        link::unsupported("forkpty")
    }

    fn posix_spawn(
        child: *mut c_int,
        path: *const c_char,
        actions: Pointer,
        options: Pointer,
        words: Strings,
        variables: Strings
    ) -> c_int {
        spawn(child, |child| real(child, path, actions, options, words, variables))
    }

    fn posix_spawnp(
        child: *mut c_int,
        name: *const c_char,
        actions: Pointer,
        options: Pointer,
        words: Strings,
        variables: Strings
    ) -> c_int {
        spawn(child, |child| real(child, name, actions, options, words, variables))
    }

    fn system(command: *const c_char) -> c_int {
        if command.is_null() {
            return 1;
        }
        let (words, mut child, mut status) = (
            [c"sh".as_ptr(), c"-c".as_ptr(), command, null()], 0, -1
        );
        if posix_spawn(
            &raw mut child,
            c"/bin/sh".as_ptr(),
            null_mut(),
            null_mut(),
            words.as_ptr(),
            environ
        ) == 0 {
            while waitpid(child, &raw mut status, 0) < 0 && errno() == EINTR {}
        }
        status
    }

    fn wait4(child: c_int, status: *mut c_int, options: c_int, usage: Pointer) -> c_int {
        to_simulated(await_child(options, |options| real(to_real(child), status, options, usage)))
    }

    fn wait3(status: *mut c_int, options: c_int, usage: Pointer) -> c_int {
        wait4(-1, status, options, usage)
    }

    fn waitpid(child: c_int, status: *mut c_int, options: c_int) -> c_int {
        wait4(child, status, options, null_mut())
    }

    fn wait(status: *mut c_int) -> c_int {
        waitpid(-1, status, 0)
    }

    // The fifth integer of a `siginfo_t` is the ID of the child, which stays 0 if no child has
    // changed its state.
    fn waitid(kind: c_int, id: c_int, information: *mut [c_int; 32], options: c_int) -> c_int {
        let result = await_child(options, |options| {
            (*information)[4] = 0;
            let result = real(kind, to_real(id), information, options);
            (*information)[4] = to_simulated((*information)[4]);
            if result < 0 { result } else { (*information)[4] }
        });
        result.min(0)
    }

    fn _exit(status: c_int) -> () {
        link::flush();
        real(status);
    }
}

/// Creates a child with `fork`, because a child of `vfork` would share this library's state with
/// its parent.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn vfork() -> c_int {
    fork()
}
