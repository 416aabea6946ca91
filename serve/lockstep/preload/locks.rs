//! Mutexes, condition variables, semaphores, barriers and futexes.
//!
//! Locks and semaphores keep their state in libc's structures, and only the waiting is replaced.

use core::ffi::{c_int, c_uint};

use crate::clocks::{self, deadline_after, deadline_at};
use crate::protocol::NEVER;
use crate::scheduler::{self, Condition, Wakeup, notify};
use crate::sys::{EAGAIN, EBUSY, EINTR, ENOSYS, ETIMEDOUT, Pointer, Timespec, fail, number};

const THRD_ERROR: c_int = 2;
const THRD_TIMEDOUT: c_int = 4;

unsafe extern "C" {
    fn pthread_mutex_trylock(mutex: Pointer) -> c_int;
    fn pthread_rwlock_tryrdlock(lock: Pointer) -> c_int;
    fn pthread_rwlock_trywrlock(lock: Pointer) -> c_int;
    fn pthread_spin_trylock(lock: Pointer) -> c_int;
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

unsafe fn acquire(
    lock: Pointer,
    attempt: unsafe extern "C" fn(Pointer) -> c_int,
    deadline: u64,
) -> c_int {
    loop {
        let result = attempt(lock);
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

unsafe fn await_notification(variable: Pointer, mutex: Pointer, deadline: u64) -> c_int {
    pthread_mutex_unlock(mutex);
    let wakeup = scheduler::wait(Condition::Notification(variable as usize), deadline);
    pthread_mutex_lock(mutex);
    if wakeup == Wakeup::TimedOut { ETIMEDOUT } else { 0 }
}

fn signal_waiters(variable: Pointer, count: usize) -> c_int {
    notify(Condition::Notification(variable as usize), count);
    0
}

unsafe fn decrement(semaphore: Pointer, deadline: u64) -> c_int {
    while sem_trywait(semaphore) != 0 {
        match scheduler::wait(Condition::Semaphore(semaphore), deadline) {
            Wakeup::TimedOut => return fail(ETIMEDOUT),
            Wakeup::Interrupted { restarts: false } => return fail(EINTR),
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

unsafe fn futex(
    word: *const u32,
    operation: usize,
    value: usize,
    timeout: *const Timespec,
) -> c_int {
    let condition = Condition::Notification(word as usize);
    let deadline = match operation & 127 {
        0 => deadline_after(timeout),
        9 => deadline_at(timeout),
        1 | 10 => return notify(condition, value as u32 as usize) as c_int,
        // Waking the threads instead of moving them to another futex is a spurious wakeup, which
        // callers must tolerate.
        3 | 4 => return notify(condition, usize::MAX) as c_int,
        _ => crate::link::unsupported("a futex operation other than waiting and waking"),
    };
    if word.read_volatile() != value as u32 {
        return fail(EAGAIN);
    }
    match scheduler::wait(condition, deadline) {
        Wakeup::Notified => 0,
        Wakeup::TimedOut => fail(ETIMEDOUT),
        Wakeup::Interrupted { .. } => fail(EINTR),
    }
}

intercept! {
    fn pthread_mutex_lock(mutex: Pointer) -> c_int {
        acquire(mutex, pthread_mutex_trylock, NEVER)
    }

    fn pthread_mutex_timedlock(mutex: Pointer, time: *const Timespec) -> c_int {
        acquire(mutex, pthread_mutex_trylock, deadline_at(time))
    }

    fn pthread_mutex_clocklock(mutex: Pointer, clock_id: c_int, time: *const Timespec) -> c_int {
        acquire(mutex, pthread_mutex_trylock, deadline_at(time))
    }

    fn pthread_mutex_unlock(mutex: Pointer) -> c_int {
        released(mutex, real(mutex))
    }

    fn pthread_rwlock_rdlock(lock: Pointer) -> c_int {
        acquire(lock, pthread_rwlock_tryrdlock, NEVER)
    }

    fn pthread_rwlock_timedrdlock(lock: Pointer, time: *const Timespec) -> c_int {
        acquire(lock, pthread_rwlock_tryrdlock, deadline_at(time))
    }

    fn pthread_rwlock_wrlock(lock: Pointer) -> c_int {
        acquire(lock, pthread_rwlock_trywrlock, NEVER)
    }

    fn pthread_rwlock_timedwrlock(lock: Pointer, time: *const Timespec) -> c_int {
        acquire(lock, pthread_rwlock_trywrlock, deadline_at(time))
    }

    fn pthread_rwlock_unlock(lock: Pointer) -> c_int {
        released(lock, real(lock))
    }

    fn pthread_spin_lock(lock: Pointer) -> c_int {
        acquire(lock, pthread_spin_trylock, NEVER)
    }

    fn pthread_spin_unlock(lock: Pointer) -> c_int {
        released(lock, real(lock))
    }

    fn pthread_cond_wait(variable: Pointer, mutex: Pointer) -> c_int {
        await_notification(variable, mutex, NEVER)
    }

    fn pthread_cond_timedwait(variable: Pointer, mutex: Pointer, time: *const Timespec) -> c_int {
        await_notification(variable, mutex, deadline_at(time))
    }

    fn pthread_cond_clockwait(
        variable: Pointer, mutex: Pointer, clock_id: c_int, time: *const Timespec
    ) -> c_int {
        await_notification(variable, mutex, deadline_at(time))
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
        (*barrier).waiting += 1;
        if (*barrier).waiting == (*barrier).size {
            ((*barrier).waiting, (*barrier).generation) = (0, generation.wrapping_add(1));
            signal_waiters(barrier.cast(), usize::MAX);
            // The other threads leave first, because this thread may destroy the barrier.
            clocks::yield_now();
            return -1;
        }
        while (&raw const (*barrier).generation).read_volatile() == generation {
            scheduler::wait(Condition::Notification(barrier as usize), NEVER);
        }
        0
    }

    fn pthread_barrier_destroy(barrier: Pointer) -> c_int {
        0
    }

    fn sem_wait(semaphore: Pointer) -> c_int {
        decrement(semaphore, NEVER)
    }

    fn sem_timedwait(semaphore: Pointer, time: *const Timespec) -> c_int {
        decrement(semaphore, deadline_at(time))
    }

    fn sem_clockwait(semaphore: Pointer, clock_id: c_int, time: *const Timespec) -> c_int {
        decrement(semaphore, deadline_at(time))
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
        c11_result(await_notification(variable, mutex, NEVER))
    }

    fn cnd_timedwait(variable: Pointer, mutex: Pointer, time: *const Timespec) -> c_int {
        c11_result(await_notification(variable, mutex, deadline_at(time)))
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

    fn syscall(call: usize, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> isize {
        match call {
            number::FUTEX => futex(a as *const u32, b, c, d as *const Timespec) as isize,
            number::GETRANDOM => crate::random::getrandom(a as *mut u8, b, 0),
            number::CLOCK_GETTIME => clocks::clock_gettime(a as c_int, b as *mut Timespec) as isize,
            // Programs use epoll on a kernel without io_uring.
            number::IO_URING_SETUP => fail(ENOSYS) as isize,
            _ => real(call, a, b, c, d, e, f),
        }
    }
}
