//! Delivers signals at points that the seed determines.
//!
//! A signal arrives as a message from the simulator. The oldest thread that does not block it is
//! woken and raises the signal itself, so that the handler runs as a part of that thread.

use core::ffi::{c_int, c_uint};
use core::sync::atomic::{AtomicUsize, Ordering};

use crate::clocks::{self, deadline_after};
use crate::protocol::{Message, NEVER};
use crate::scheduler::{self, Condition, Recipient, Wakeup};
use crate::sys::{EAGAIN, EINTR, Global, Pointer, Timespec, Timeval, errno, fail, pthread_self};
use crate::{link, process_ids};

const SIGALRM: c_int = 14;
const SIGCHLD: c_int = 17;
/// The highest value that stands for `SIG_DFL` or `SIG_IGN` instead of a handler.
const SIG_IGN: usize = 1;
const SA_RESTART: usize = 0x1000_0000;
const SIG_SETMASK: c_int = 2;

/// glibc's `struct sigaction`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Action {
    handler: usize,
    rest: [usize; 18],
}

/// Sets of signals that a thread has not handled yet, with bit 0 for signal 1.
#[derive(Clone, Copy, Default)]
pub struct Pending {
    /// The signals that another thread may handle instead.
    pub for_process: u64,
    pub for_thread: u64,
}

/// The program's handler for SIGCHLD.
static CHILD_HANDLER: AtomicUsize = AtomicUsize::new(0);
/// The deadline and the interval of `alarm` and `setitimer`.
static ALARM: Global<(u64, u64)> = Global::new((NEVER, 0));

fn bit(signal: c_int) -> u64 {
    1 << ((signal - 1) & 63)
}

/// Returns the handler and the flags of a signal.
fn installed(signal: c_int) -> (usize, usize) {
    let mut action = [0_usize; 4];
    // SAFETY: the kernel's `struct sigaction` has at most four words.
    unsafe { kernel!(SIGACTION, signal, 0, action.as_mut_ptr(), 8) };
    (action[0], action[1])
}

/// Leaves a signal to the kernel, which applies the default action or keeps the signal pending
/// while it is blocked.
fn pass_to_kernel(signal: c_int) {
    // SAFETY: the calls take no pointer.
    unsafe { kernel!(KILL, kernel!(GETPID), signal) };
    scheduler::notify(Condition::Signal, usize::MAX);
}

/// Accepts a signal for the process.
pub fn receive(signal: c_int) {
    if installed(signal).0 <= SIG_IGN {
        return pass_to_kernel(signal);
    }
    scheduler::interrupt(Recipient::First, bit(signal));
    scheduler::notify(Condition::Signal, usize::MAX);
}

/// Returns the signals that the running thread blocks.
fn blocked() -> u64 {
    let mut mask = 0_u64;
    // SAFETY: the call only stores the current mask.
    unsafe { kernel!(SIGPROCMASK, SIG_SETMASK, 0, &raw mut mask, 8) };
    mask
}

/// Raises signals on the running thread. Returns `None` if no handler ran.
pub fn handle(pending: Pending) -> Option<Wakeup> {
    let signals = pending.for_process | pending.for_thread;
    if signals == 0 {
        return None;
    }
    let (blocked, mut wakeup, saved_errno) = (blocked(), None, errno());
    for signal in (1..=64).filter(|signal| signals & bit(*signal) != 0) {
        let (handler, flags) = installed(signal);
        let is_blocked = blocked & bit(signal) != 0;
        if !is_blocked && handler > SIG_IGN {
            wakeup = Some(Wakeup::Interrupted { restarts: flags & SA_RESTART != 0 });
        }
        // The kernel keeps a blocked signal until this thread accepts it.
        if !is_blocked || pending.for_thread & bit(signal) != 0 {
            // SAFETY: the calls take no pointer.
            unsafe { kernel!(TGKILL, kernel!(GETPID), kernel!(GETTID), signal) };
        } else if !scheduler::interrupt(Recipient::Next, bit(signal)) {
            pass_to_kernel(signal);
        }
    }
    fail(saved_errno);
    wakeup
}

/// Delivers a signal that the process has sent to itself.
fn send_to_self(signal: c_int) {
    if blocked() & bit(signal) == 0 {
        handle(Pending { for_process: bit(signal), for_thread: 0 });
    } else {
        receive(signal);
    }
}

/// Calls `wait` with another signal mask, unless `mask` is null.
pub unsafe fn with_mask(mask: *const u64, wait: impl FnOnce() -> c_int) -> c_int {
    let Some(mask) = mask.as_ref() else { return wait() };
    let (mut previous, mut pending) = (0_u64, 0_u64);
    kernel!(SIGPENDING, &raw mut pending, 8);
    kernel!(SIGPROCMASK, SIG_SETMASK, &raw const *mask, &raw mut previous, 8);
    let result = if pending & !mask == 0 { wait() } else { fail(EINTR) };
    kernel!(SIGPROCMASK, SIG_SETMASK, &raw const previous, 0, 8);
    result
}

pub fn next_alarm() -> u64 {
    ALARM.with(|(deadline, _)| *deadline)
}

pub fn check_alarm() {
    if next_alarm() <= clocks::now() {
        ALARM.with(|(deadline, interval)| {
            *deadline = if *interval == 0 { NEVER } else { clocks::now() + *interval }
        });
        receive(SIGALRM);
    }
}

/// Sets the alarm, which a delay of 0 cancels. Returns the previous delay and interval.
pub fn set_alarm(delay: u64, interval: u64) -> (u64, u64) {
    let deadline = if delay == 0 { NEVER } else { clocks::now().saturating_add(delay) };
    let previous = remaining_alarm();
    ALARM.with(|alarm| *alarm = (deadline, interval));
    previous
}

/// Returns the alarm's remaining delay, which is 0 if no alarm is set, and its interval.
fn remaining_alarm() -> (u64, u64) {
    let (deadline, interval) = ALARM.with(|alarm| *alarm);
    (if deadline == NEVER { 0 } else { deadline.saturating_sub(clocks::now()).max(1) }, interval)
}

/// Ignores the SIGCHLD that the kernel sends while the process waits for its step. The simulator
/// sends the signal again.
unsafe extern "C" fn on_child_signal(signal: c_int, information: Pointer, context: Pointer) {
    if scheduler::is_running_thread() || link::is_detached() {
        let handler = CHILD_HANDLER.load(Ordering::Relaxed);
        core::mem::transmute::<usize, unsafe extern "C" fn(c_int, Pointer, Pointer)>(handler)(
            signal,
            information,
            context,
        );
    }
}

/// Calls `install` with the handler that the kernel should get, and returns the previous handler as
/// the program knows it.
fn replace_child_handler(handler: Option<usize>, install: impl FnOnce(usize) -> usize) -> usize {
    let (wrapper, known) =
        (on_child_signal as *const () as usize, CHILD_HANDLER.load(Ordering::Relaxed));
    let previous = match handler {
        Some(handler) if handler > SIG_IGN => {
            CHILD_HANDLER.store(handler, Ordering::Relaxed);
            install(wrapper)
        }
        other => install(other.unwrap_or(0)),
    };
    if previous == wrapper { known } else { previous }
}

intercept! {
    fn sigaction(signal: c_int, action: *const Action, previous: *mut Action) -> c_int {
        if signal != SIGCHLD {
            return real(signal, action, previous);
        }
        let (action, mut old, mut result) = (
            action.as_ref().copied(), Action { handler: 0, rest: [0; 18] }, 0
        );
        old.handler = replace_child_handler(action.map(|action| action.handler), |handler| {
            let action = action.map(|action| Action { handler, ..action });
            result = real(
                signal,
                action.as_ref().map_or(core::ptr::null(), core::ptr::from_ref),
                &raw mut old
            );
            old.handler
        });
        if let Some(previous) = previous.as_mut() {
            *previous = old;
        }
        result
    }

    fn signal(number: c_int, handler: usize) -> usize {
        if number == SIGCHLD {
            replace_child_handler(Some(handler), |handler| real(number, handler))
        } else { real(number, handler) }
    }

    fn kill(process: c_int, signal: c_int) -> c_int {
        let target = process_ids::to_real(process);
        let recipients = process_ids::recipients(target);
        if recipients.is_empty() || !(1..=64).contains(&signal) || real(target, 0) != 0 {
            return real(target, signal);
        }
        let own = kernel!(GETPID) as c_int;
        for other in recipients.iter().filter(|recipient| **recipient != own) {
            link::send_now(Message::Signal { pid: *other as u32, signal: signal as u8 });
        }
        if recipients.contains(&own) {
            send_to_self(signal);
        }
        0
    }

    fn killpg(group: c_int, signal: c_int) -> c_int {
        if group < 0 { real(group, signal) } else { kill(-group, signal) }
    }

    fn pthread_kill(thread: usize, signal: c_int) -> c_int {
        let is_queued = signal != 0 && thread != pthread_self() && scheduler::interrupt(
            Recipient::Thread(thread), bit(signal)
        );
        if is_queued { 0 } else { real(thread, signal) }
    }

    fn pause() -> c_int {
        while !matches!(scheduler::wait(Condition::Signal, NEVER), Wakeup::Interrupted { .. }) {}
        fail(EINTR)
    }

    fn sigsuspend(mask: *const u64) -> c_int {
        with_mask(mask, || pause())
    }

    fn sigtimedwait(set: Pointer, information: Pointer, timeout: *const Timespec) -> c_int {
        let deadline = deadline_after(timeout);
        loop {
            let result = real(set, information, &clocks::timespec(0));
            if result >= 0 || errno() != EAGAIN {
                return result;
            }
            match scheduler::wait(Condition::Signal, deadline) {
                Wakeup::Notified => {}
                Wakeup::TimedOut => return fail(EAGAIN),
                Wakeup::Interrupted { .. } => return fail(EINTR),
            }
        }
    }

    fn sigwaitinfo(set: Pointer, information: Pointer) -> c_int {
        sigtimedwait(set, information, core::ptr::null())
    }

    fn sigwait(set: Pointer, signal: *mut c_int) -> c_int {
        loop {
            *signal = sigwaitinfo(set, core::ptr::null_mut());
            if *signal >= 0 || errno() != EINTR {
                return if *signal >= 0 { 0 } else { errno() };
            }
        }
    }

    fn alarm(seconds: c_uint) -> c_uint {
        set_alarm(u64::from(seconds) * 1_000_000, 0).0.div_ceil(1_000_000) as c_uint
    }

    fn ualarm(delay: c_uint, interval: c_uint) -> c_uint {
        set_alarm(delay.into(), interval.into()).0 as c_uint
    }

    fn getitimer(timer: c_int, current: *mut [Timeval; 2]) -> c_int {
        if timer != 0 {
            return real(timer, current);
        }
        let (delay, interval) = remaining_alarm();
        *current = [interval, delay].map(clocks::timeval);
        0
    }

    // A `struct itimerval` holds the interval and then the delay.
    fn setitimer(timer: c_int, new: *const [Timeval; 2], previous: *mut [Timeval; 2]) -> c_int {
        let Some([interval, delay]) = new.as_ref()
            .filter(|_| timer == 0) else { link::unsupported("setitimer for CPU time") };
        let (delay, interval) = set_alarm(delay.to_microseconds(), interval.to_microseconds());
        if let Some(previous) = previous.as_mut() {
            *previous = [interval, delay].map(clocks::timeval);
        }
        0
    }
}
