//! The simulated clocks, and the calls that sleep.

use core::ffi::{c_int, c_uint};

use crate::protocol::NEVER;
use crate::scheduler::{self, Condition, Wakeup};
use crate::sys::{EINTR, EINVAL, Global, Pointer, Timespec, Timeval, fail};

const SECOND: u64 = 1_000_000;
/// The reading of `CLOCK_MONOTONIC` when an instance starts. Some programs treat a reading of 0 as
/// a missing value.
const UPTIME: u64 = 1_000 * SECOND;
/// The lowest absolute time, in seconds, that is taken to be a wall-clock time rather than a
/// monotonic time.
const WALL_CLOCK_MIN: i64 = 500_000_000;
/// The wall clocks: `CLOCK_REALTIME`, `CLOCK_REALTIME_COARSE`, `CLOCK_REALTIME_ALARM` and
/// `CLOCK_TAI`.
const WALL_CLOCKS: [c_int; 4] = [0, 5, 8, 11];
const TIMER_ABSTIME: c_int = 1;

struct Clock {
    /// The monotonic time in microseconds since the instance started.
    now: u64,
    /// The difference between the wall clock and `now`.
    wall_offset: i64,
}

static CLOCK: Global<Clock> = Global::new(Clock { now: 0, wall_offset: 0 });

pub fn now() -> u64 {
    CLOCK.with(|clock| clock.now)
}

pub fn advance(time: u64) {
    CLOCK.with(|clock| clock.now = clock.now.max(time));
}

pub fn set(monotonic: u64, wall: i64) {
    CLOCK.with(|clock| {
        (clock.now, clock.wall_offset) = (clock.now.max(monotonic), wall - monotonic as i64);
    });
}

/// Reads a clock for the program. Each reading takes a microsecond, because programs divide by
/// measured durations.
fn read(clock_id: c_int) -> u64 {
    scheduler::charge(1);
    CLOCK.with(|clock| {
        clock.now += 1;
        if WALL_CLOCKS.contains(&clock_id) {
            clock.now.saturating_add_signed(clock.wall_offset)
        } else {
            clock.now + UPTIME
        }
    })
}

pub fn timespec(microseconds: u64) -> Timespec {
    Timespec {
        seconds: (microseconds / SECOND) as i64,
        nanoseconds: (microseconds % SECOND * 1_000) as i64,
    }
}

pub fn timeval(microseconds: u64) -> Timeval {
    Timeval {
        seconds: (microseconds / SECOND) as i64,
        microseconds: (microseconds % SECOND) as i64,
    }
}

impl Timespec {
    fn to_microseconds(self) -> u64 {
        (self.seconds.max(0) as u64)
            .saturating_mul(SECOND)
            .saturating_add((self.nanoseconds.max(0) as u64).div_ceil(1_000))
    }
}

impl Timeval {
    pub fn to_microseconds(self) -> u64 {
        (self.seconds.max(0) as u64)
            .saturating_mul(SECOND)
            .saturating_add(self.microseconds.max(0) as u64)
    }
}

/// Returns the deadline for a timeout. A null pointer means no timeout.
pub unsafe fn deadline_after(timeout: *const Timespec) -> u64 {
    timeout.as_ref().map_or(NEVER, |timeout| now().saturating_add(timeout.to_microseconds()))
}

/// Returns the deadline for an absolute time on either clock. A null pointer means no deadline.
pub unsafe fn deadline_at(time: *const Timespec) -> u64 {
    let Some(time) = time.as_ref() else { return NEVER };
    let origin = if time.seconds < WALL_CLOCK_MIN {
        UPTIME as i64
    } else {
        CLOCK.with(|clock| clock.wall_offset)
    };
    time.to_microseconds().saturating_add_signed(-origin)
}

/// Sleeps until a deadline. Returns 0, or `EINTR` after storing the remaining time.
unsafe fn sleep_until(deadline: u64, remaining: *mut Timespec) -> c_int {
    loop {
        match scheduler::wait(Condition::Time, deadline) {
            Wakeup::Notified => {}
            Wakeup::TimedOut => return 0,
            Wakeup::Interrupted { .. } => {
                if let Some(remaining) = remaining.as_mut() {
                    *remaining = timespec(deadline.saturating_sub(now()));
                }
                return EINTR;
            }
        }
    }
}

/// Lets the other threads run, and those that have been put to sleep for polling.
pub fn yield_now() -> c_int {
    scheduler::wait(Condition::Time, now() + 50);
    0
}

intercept! {
    fn clock_gettime(clock_id: c_int, time: *mut Timespec) -> c_int {
        *time = timespec(read(clock_id));
        0
    }

    fn gettimeofday(time: *mut Timeval, zone: Pointer) -> c_int {
        if let Some(time) = time.as_mut() {
            *time = timeval(read(0));
        }
        if zone.is_null() { 0 } else { real(core::ptr::null_mut(), zone) }
    }

    fn time(result: *mut i64) -> i64 {
        let seconds = (read(0) / SECOND) as i64;
        if let Some(result) = result.as_mut() {
            *result = seconds;
        }
        seconds
    }

    fn timespec_get(time: *mut Timespec, base: c_int) -> c_int {
        *time = timespec(read(0));
        base
    }

    fn clock() -> i64 {
        (read(1) - UPTIME) as i64
    }

    fn nanosleep(duration: *const Timespec, remaining: *mut Timespec) -> c_int {
        if duration.as_ref().is_none_or(|duration| duration.seconds < 0) {
            return fail(EINVAL);
        }
        if sleep_until(deadline_after(duration), remaining) == 0 { 0 } else { fail(EINTR) }
    }

    fn clock_nanosleep(
        clock_id: c_int,
        flags: c_int,
        time: *const Timespec,
        remaining: *mut Timespec
    ) -> c_int {
        if flags & TIMER_ABSTIME == 0 {
            sleep_until(deadline_after(time), remaining)
        } else {
            sleep_until(deadline_at(time), core::ptr::null_mut())
        }
    }

    fn thrd_sleep(duration: *const Timespec, remaining: *mut Timespec) -> c_int {
        nanosleep(duration, remaining)
    }

    fn usleep(microseconds: c_uint) -> c_int {
        nanosleep(&timespec(microseconds.into()), core::ptr::null_mut())
    }

    fn sleep(seconds: c_uint) -> c_uint {
        let mut remaining = timespec(0);
        nanosleep(&timespec(u64::from(seconds) * SECOND), &raw mut remaining);
        remaining.seconds as c_uint
    }

    fn sched_yield() -> c_int {
        yield_now()
    }

    fn thrd_yield() -> () {
        yield_now();
    }

    fn timerfd_create(clock_id: c_int, flags: c_int) -> c_int {
        crate::link::unsupported("timerfd_create")
    }

    fn timer_create(clock_id: c_int, event: Pointer, timer: Pointer) -> c_int {
        crate::link::unsupported("timer_create")
    }
}
