//! Creates, joins and ends threads.

use alloc::boxed::Box;
use core::ffi::{c_int, c_uint};

use crate::clocks::{Deadline, REALTIME, until};
use crate::scheduler::{self, Condition, Gate, Wakeup};
use crate::sys::{ETIMEDOUT, Global, Pointer, Timespec};

/// The number of times that glibc calls the destructors of thread-specific data
/// (`PTHREAD_DESTRUCTOR_ITERATIONS`).
const DESTRUCTOR_ROUNDS: usize = 4;

type Routine = unsafe extern "C" fn(Pointer) -> Pointer;

unsafe extern "C" {
    fn pthread_key_create(key: *mut c_uint, destructor: unsafe extern "C" fn(usize)) -> c_int;
    fn pthread_setspecific(key: c_uint, value: usize) -> c_int;
}

static EXIT_KEY: Global<Option<c_uint>> = Global::new(None);

struct NewThread {
    gate: &'static Gate,
    routine: Routine,
    argument: Pointer,
}

/// Makes the running thread leave the simulation after its other destructors have run, because they
/// may lock and wait.
pub fn watch_exit() {
    set_round(1);
}

fn set_round(round: usize) {
    // SAFETY: the key is created before it is used.
    unsafe {
        let key = EXIT_KEY.with(|key| {
            *key.get_or_insert_with(|| {
                let mut created = 0;
                pthread_key_create(&raw mut created, on_destructor_round);
                created
            })
        });
        pthread_setspecific(key, round);
    }
}

unsafe extern "C" fn on_destructor_round(round: usize) {
    if !scheduler::is_running_thread() {
        return;
    }
    if round < DESTRUCTOR_ROUNDS { set_round(round + 1) } else { scheduler::leave() }
}

unsafe extern "C" fn run_thread(thread: Pointer) -> Pointer {
    let thread = thread.cast::<NewThread>();
    scheduler::await_turn((*thread).gate);
    let NewThread { routine, argument, .. } = *Box::from_raw(thread);
    watch_exit();
    routine(argument)
}

/// Calls `create` with a routine that first waits for the scheduler. `create` must store the new
/// thread in `id` and return 0.
unsafe fn spawn(
    id: *mut usize,
    routine: Routine,
    argument: Pointer,
    create: impl FnOnce(Routine, Pointer) -> c_int,
) -> c_int {
    let gate = scheduler::new_gate();
    let thread = Box::into_raw(Box::new(NewThread { gate, routine, argument }));
    let result = create(run_thread, thread.cast());
    if result == 0 {
        scheduler::add_thread(*id, gate);
    } else {
        drop(Box::from_raw(thread));
    }
    result
}

/// Waits until a thread has left the simulation. Returns `false` at the deadline.
fn await_exit(id: usize, deadline: Deadline) -> bool {
    while id != crate::sys::pthread_self() && scheduler::has_thread(id) {
        if scheduler::wait(Condition::Notification(id), deadline) == Wakeup::TimedOut {
            return false;
        }
    }
    true
}

intercept! {
    fn pthread_create(
        id: *mut usize, attributes: Pointer, routine: Routine, argument: Pointer
    ) -> c_int {
        spawn(id, routine, argument, |routine, argument| real(id, attributes, routine, argument))
    }

    fn thrd_create(id: *mut usize, routine: Routine, argument: Pointer) -> c_int {
        spawn(id, routine, argument, |routine, argument| real(id, routine, argument))
    }

    fn pthread_join(id: usize, result: Pointer) -> c_int {
        await_exit(id, Deadline::NEVER);
        real(id, result)
    }

    fn pthread_timedjoin_np(id: usize, result: Pointer, time: *const Timespec) -> c_int {
        pthread_clockjoin_np(id, result, REALTIME, time)
    }

    fn pthread_clockjoin_np(
        id: usize, result: Pointer, clock_id: c_int, time: *const Timespec
    ) -> c_int {
        until(clock_id, time, |deadline| {
            if await_exit(id, deadline) { pthread_join(id, result) } else { ETIMEDOUT }
        })
    }

    fn thrd_join(id: usize, result: Pointer) -> c_int {
        await_exit(id, Deadline::NEVER);
        real(id, result)
    }

    fn pthread_cancel(id: usize) -> c_int {
        crate::link::unsupported("pthread_cancel")
    }
}
