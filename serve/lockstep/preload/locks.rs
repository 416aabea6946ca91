//! Mutexes, condition variables, semaphores, barriers and futexes.
//!
//! Locks and semaphores keep their state in libc's structures, and only the waiting is replaced.

use core::ffi::{c_int, c_uint};
use core::ptr::null;

use crate::clocks::{self, Deadline, MONOTONIC, REALTIME, deadline_after, until};
use crate::protocol::NEVER;
use crate::scheduler::{self, Condition, Wakeup, notify};
use crate::sys::{EAGAIN, EBUSY, EINTR, ETIMEDOUT, Global, Pointer, Timespec, status};

/// The flags of glibc's condition variables.
const COND_SHARED: u8 = 1;
const COND_MONOTONIC: u8 = 2;
const FUTEX_PRIVATE: usize = 128;
const FUTEX_REALTIME: usize = 256;
const THRD_ERROR: c_int = 2;
const THRD_TIMEDOUT: c_int = 4;

unsafe extern "C" {
    fn pthread_mutex_trylock(mutex: Pointer) -> c_int;
    fn pthread_rwlock_tryrdlock(lock: Pointer) -> c_int;
    fn pthread_rwlock_trywrlock(lock: Pointer) -> c_int;
    fn pthread_spin_trylock(lock: Pointer) -> c_int;
    fn pthread_condattr_setclock(attributes: *mut u64, clock_id: c_int) -> c_int;
    fn pthread_cond_init(variable: *mut [u64; 6], attributes: *const u64) -> c_int;
    fn sem_trywait(semaphore: Pointer) -> c_int;
    fn sem_getvalue(semaphore: Pointer, value: *mut c_int) -> c_int;
}

/// The contents that this library stores in a `pthread_barrier_t`.
#[repr(C)]
pub struct Barrier {
    size: c_uint,
    waiting: c_uint,
    generation: c_uint,
}

/// Acquires a lock with libc's functions `try_lock` and `timed_lock`, without blocking in either.
unsafe fn acquire(
    lock: Pointer,
    try_lock: unsafe extern "C" fn(Pointer) -> c_int,
    timed_lock: unsafe fn(Pointer, *const Timespec) -> c_int,
    clock_id: c_int,
    time: *const Timespec,
) -> c_int {
    let result = try_lock(lock);
    if result != EBUSY {
        return result;
    }
    // Only a call that may block reports `EDEADLK`. With a negative deadline, glibc returns
    // without entering the kernel.
    let result = timed_lock(lock, &Timespec { seconds: -1, nanoseconds: 0 });
    if result != ETIMEDOUT {
        return result;
    }
    until(clock_id, time, |deadline| await_lock(lock, try_lock, deadline))
}

unsafe fn await_lock(
    lock: Pointer,
    try_lock: unsafe extern "C" fn(Pointer) -> c_int,
    deadline: Deadline,
) -> c_int {
    loop {
        let result = try_lock(lock);
        if result != EBUSY {
            return result;
        }
        if scheduler::wait(Condition::Unlock(lock as usize), deadline) == Wakeup::TimedOut {
            return ETIMEDOUT;
        }
    }
}

fn released(lock: Pointer, result: c_int) -> c_int {
    notify(Condition::Unlock(lock as usize), usize::MAX);
    result
}

/// Returns the flags of a condition variable. Their position depends on the version of glibc, so it
/// is taken from a sample.
unsafe fn condition_flags(variable: Pointer) -> u8 {
    static OFFSET: Global<Option<usize>> = Global::new(None);
    let find_offset = || {
        let (mut attributes, mut sample) = (0, [0; 6]);
        pthread_condattr_setclock(&raw mut attributes, MONOTONIC);
        pthread_cond_init(&raw mut sample, &raw const attributes);
        let mut bytes = sample.into_iter().flat_map(u64::to_ne_bytes);
        bytes.position(|byte| byte == COND_MONOTONIC).expect("glibc stores the clock as a flag")
    };
    *variable.cast::<u8>().add(OFFSET.with(|offset| *offset.get_or_insert_with(find_offset)))
}

unsafe fn await_notification(variable: Pointer, mutex: Pointer, deadline: Deadline) -> c_int {
    let result = pthread_mutex_unlock(mutex);
    if result != 0 {
        return result;
    }
    let condition = if condition_flags(variable) & COND_SHARED == 0 {
        Condition::Notification(variable as usize)
    } else {
        Condition::SharedWord(variable as usize)
    };
    let wakeup = scheduler::wait(condition, deadline);
    match pthread_mutex_lock(mutex) {
        0 if wakeup == Wakeup::TimedOut => ETIMEDOUT,
        result => result,
    }
}

unsafe fn signal_waiters(variable: Pointer, count: usize) -> c_int {
    if condition_flags(variable) & COND_SHARED == 0 {
        notify(Condition::Notification(variable as usize), count);
    } else {
        // libc never waits for this variable, so its first word is unused.
        let word = variable.cast::<u32>();
        *word = (*word).wrapping_add(1);
    }
    0
}

/// Decrements a semaphore, and returns 0 or an error number.
unsafe fn decrement(semaphore: Pointer, deadline: Deadline) -> c_int {
    while sem_trywait(semaphore) != 0 {
        match scheduler::wait(Condition::Semaphore(semaphore), deadline) {
            Wakeup::TimedOut => return ETIMEDOUT,
            Wakeup::Interrupted { restarts: false } => return EINTR,
            Wakeup::Notified | Wakeup::Interrupted { restarts: true } => {}
        }
    }
    0
}

pub fn is_posted(semaphore: Pointer) -> bool {
    let mut value = 0;
    // SAFETY: a thread is waiting for the semaphore, so it is valid.
    unsafe { sem_getvalue(semaphore, &raw mut value) };
    value > 0
}

/// Converts the result of a POSIX function to that of its C11 counterpart.
fn c11_result(result: c_int) -> c_int {
    match result {
        0 => 0,
        ETIMEDOUT => THRD_TIMEDOUT,
        _ => THRD_ERROR,
    }
}

/// Waits while another thread is inside an initialization routine, because glibc would wait for it
/// in the kernel.
unsafe fn await_initialization(once: *const c_int) {
    const IN_PROGRESS: c_int = 1;
    while once.read_volatile() & 3 == IN_PROGRESS {
        clocks::yield_now();
    }
}

pub unsafe fn futex(
    word: *const u32,
    operation: usize,
    value: usize,
    timeout: *const Timespec,
) -> c_int {
    let condition = if operation & FUTEX_PRIVATE == 0 {
        Condition::SharedWord(word as usize)
    } else {
        Condition::Notification(word as usize)
    };
    let clock_id = if operation & FUTEX_REALTIME == 0 { MONOTONIC } else { REALTIME };
    let wait = |deadline: Deadline| {
        if word.read_volatile() != value as u32 {
            return EAGAIN;
        }
        match scheduler::wait(condition, deadline) {
            Wakeup::Notified => 0,
            Wakeup::TimedOut => ETIMEDOUT,
            Wakeup::Interrupted { .. } => EINTR,
        }
    };
    match operation & 127 {
        0 => status(wait(deadline_after(timeout).into())),
        9 => status(until(clock_id, timeout, wait)),
        1 | 10 => notify(condition, value as u32 as usize) as c_int,
        // Waking the threads instead of moving them to another futex is a spurious wakeup, which
        // callers must tolerate.
        3 | 4 => notify(condition, usize::MAX) as c_int,
        _ => crate::link::unsupported("a futex operation other than waiting and waking"),
    }
}

intercept! {
    fn pthread_mutex_lock(mutex: Pointer) -> c_int {
        pthread_mutex_timedlock(mutex, null())
    }

    fn pthread_mutex_timedlock(mutex: Pointer, time: *const Timespec) -> c_int {
        acquire(mutex, pthread_mutex_trylock, real, REALTIME, time)
    }

    fn pthread_mutex_clocklock(mutex: Pointer, clock_id: c_int, time: *const Timespec) -> c_int {
        next_function!(pthread_mutex_timedlock(mutex: Pointer, time: *const Timespec) -> c_int);
        acquire(mutex, pthread_mutex_trylock, real, clock_id, time)
    }

    fn pthread_mutex_unlock(mutex: Pointer) -> c_int {
        released(mutex, real(mutex))
    }

    fn pthread_rwlock_rdlock(lock: Pointer) -> c_int {
        pthread_rwlock_timedrdlock(lock, null())
    }

    fn pthread_rwlock_timedrdlock(lock: Pointer, time: *const Timespec) -> c_int {
        acquire(lock, pthread_rwlock_tryrdlock, real, REALTIME, time)
    }

    fn pthread_rwlock_clockrdlock(lock: Pointer, clock_id: c_int, time: *const Timespec) -> c_int {
        next_function!(pthread_rwlock_timedrdlock(lock: Pointer, time: *const Timespec) -> c_int);
        acquire(lock, pthread_rwlock_tryrdlock, real, clock_id, time)
    }

    fn pthread_rwlock_wrlock(lock: Pointer) -> c_int {
        pthread_rwlock_timedwrlock(lock, null())
    }

    fn pthread_rwlock_timedwrlock(lock: Pointer, time: *const Timespec) -> c_int {
        acquire(lock, pthread_rwlock_trywrlock, real, REALTIME, time)
    }

    fn pthread_rwlock_clockwrlock(lock: Pointer, clock_id: c_int, time: *const Timespec) -> c_int {
        next_function!(pthread_rwlock_timedwrlock(lock: Pointer, time: *const Timespec) -> c_int);
        acquire(lock, pthread_rwlock_trywrlock, real, clock_id, time)
    }

    fn pthread_rwlock_unlock(lock: Pointer) -> c_int {
        released(lock, real(lock))
    }

    fn pthread_spin_lock(lock: Pointer) -> c_int {
        await_lock(lock, pthread_spin_trylock, Deadline::NEVER)
    }

    fn pthread_spin_unlock(lock: Pointer) -> c_int {
        released(lock, real(lock))
    }

    fn pthread_cond_wait(variable: Pointer, mutex: Pointer) -> c_int {
        await_notification(variable, mutex, Deadline::NEVER)
    }

    fn pthread_cond_timedwait(variable: Pointer, mutex: Pointer, time: *const Timespec) -> c_int {
        let is_monotonic = condition_flags(variable) & COND_MONOTONIC != 0;
        let clock_id = if is_monotonic { MONOTONIC } else { REALTIME };
        pthread_cond_clockwait(variable, mutex, clock_id, time)
    }

    fn pthread_cond_clockwait(
        variable: Pointer, mutex: Pointer, clock_id: c_int, time: *const Timespec
    ) -> c_int {
        until(clock_id, time, |deadline| await_notification(variable, mutex, deadline))
    }

    fn pthread_cond_signal(variable: Pointer) -> c_int {
        signal_waiters(variable, 1)
    }

    fn pthread_cond_broadcast(variable: Pointer) -> c_int {
        signal_waiters(variable, usize::MAX)
    }

    fn pthread_once(once: *const c_int, routine: Pointer) -> c_int {
        await_initialization(once);
        real(once, routine)
    }

    fn pthread_barrier_init(barrier: *mut Barrier, attributes: Pointer, size: c_uint) -> c_int {
        *barrier = Barrier { size, waiting: 0, generation: 0 };
        0
    }

    fn pthread_barrier_wait(barrier: *mut Barrier) -> c_int {
        let generation = (*barrier).generation;
        let condition = Condition::SharedWord(&raw const (*barrier).generation as usize);
        (*barrier).waiting += 1;
        if (*barrier).waiting == (*barrier).size {
            ((*barrier).waiting, (*barrier).generation) = (0, generation.wrapping_add(1));
            notify(condition, usize::MAX);
            // The other threads leave first, because this thread may destroy the barrier.
            clocks::yield_now();
            return -1;
        }
        while (&raw const (*barrier).generation).read_volatile() == generation {
            scheduler::wait(condition, NEVER);
        }
        0
    }

    fn pthread_barrier_destroy(barrier: Pointer) -> c_int {
        0
    }

    fn sem_wait(semaphore: Pointer) -> c_int {
        status(decrement(semaphore, Deadline::NEVER))
    }

    fn sem_timedwait(semaphore: Pointer, time: *const Timespec) -> c_int {
        sem_clockwait(semaphore, REALTIME, time)
    }

    fn sem_clockwait(semaphore: Pointer, clock_id: c_int, time: *const Timespec) -> c_int {
        status(until(clock_id, time, |deadline| decrement(semaphore, deadline)))
    }

    fn sem_post(semaphore: Pointer) -> c_int {
        notify(Condition::Semaphore(semaphore), 1);
        real(semaphore)
    }

    fn mtx_lock(mutex: Pointer) -> c_int {
        c11_result(pthread_mutex_lock(mutex))
    }

    fn mtx_timedlock(mutex: Pointer, time: *const Timespec) -> c_int {
        c11_result(pthread_mutex_timedlock(mutex, time))
    }

    fn mtx_unlock(mutex: Pointer) -> c_int {
        c11_result(pthread_mutex_unlock(mutex))
    }

    fn cnd_wait(variable: Pointer, mutex: Pointer) -> c_int {
        c11_result(await_notification(variable, mutex, Deadline::NEVER))
    }

    fn cnd_timedwait(variable: Pointer, mutex: Pointer, time: *const Timespec) -> c_int {
        c11_result(pthread_cond_timedwait(variable, mutex, time))
    }

    fn cnd_signal(variable: Pointer) -> c_int {
        signal_waiters(variable, 1)
    }

    fn cnd_broadcast(variable: Pointer) -> c_int {
        signal_waiters(variable, usize::MAX)
    }

    fn call_once(once: *const c_int, routine: Pointer) -> () {
        await_initialization(once);
        real(once, routine);
    }
}
