//! The simulated clocks, and the calls that sleep.

use core::ffi::{c_int, c_uint};

use crate::protocol::NEVER;
use crate::scheduler::{self, Condition, Wakeup};
use crate::sys::{EINTR, EINVAL, Global, Pointer, Timespec, Timeval, fail, status};

const SECOND: u64 = 1_000_000;
/// The reading of `CLOCK_MONOTONIC` when an instance starts. Some programs treat a reading of 0 as
/// a missing value.
const UPTIME: u64 = 1_000 * SECOND;
pub const REALTIME: c_int = 0;
pub const MONOTONIC: c_int = 1;
const PROCESS_CPUTIME: c_int = 2;
const THREAD_CPUTIME: c_int = 3;
/// The highest ID of a clock (`CLOCK_TAI`).
const CLOCK_ID_MAX: c_int = 11;
/// The wall clocks: `CLOCK_REALTIME`, `CLOCK_REALTIME_COARSE`, `CLOCK_REALTIME_ALARM` and
/// `CLOCK_TAI`.
const WALL_CLOCKS: [c_int; 4] = [0, 5, 8, 11];
const TIMER_ABSTIME: c_int = 1;

struct Clock {
    /// The monotonic time in microseconds since the instance started.
    now: u64,
    /// The difference between the wall clock and `now`.
    wall_offset: i64,
    /// The part of `now` that the process has spent without waiting voluntarily.
    processor_time: u64,
}

/// The end of a wait, in microseconds.
#[derive(Clone, Copy)]
pub enum Deadline {
    /// A value of [`now`].
    Monotonic(u64),
    /// A time since 1970. A jump of the wall clock changes the length of the wait.
    Wall(u64),
}

impl Deadline {
    pub const NEVER: Self = Self::Monotonic(NEVER);

    /// Returns the value of [`now`] at which the deadline expires, unless the wall clock jumps.
    pub fn expiry(self) -> u64 {
        match self {
            Self::Monotonic(time) => time,
            Self::Wall(NEVER) => NEVER,
            Self::Wall(time) => time.saturating_add_signed(-CLOCK.with(|clock| clock.wall_offset)),
        }
    }
}

impl From<u64> for Deadline {
    fn from(time: u64) -> Self {
        Self::Monotonic(time)
    }
}

static CLOCK: Global<Clock> = Global::new(Clock { now: 0, wall_offset: 0, processor_time: 0 });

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

pub fn wall() -> u64 {
    CLOCK.with(|clock| clock.now.saturating_add_signed(clock.wall_offset))
}

pub fn add_processor_time(microseconds: u64) {
    CLOCK.with(|clock| clock.processor_time += microseconds);
}

/// Negative IDs stand for the processor time of a particular process or thread.
fn measures_processor_time(clock_id: c_int) -> bool {
    clock_id < 0 || [PROCESS_CPUTIME, THREAD_CPUTIME].contains(&clock_id)
}

/// Reads a clock for the program. Each reading takes a microsecond, because programs divide by
/// measured durations.
fn read(clock_id: c_int) -> u64 {
    scheduler::charge(1);
    advance(now() + 1);
    add_processor_time(1);
    if WALL_CLOCKS.contains(&clock_id) {
        wall()
    } else if measures_processor_time(clock_id) {
        CLOCK.with(|clock| clock.processor_time)
    } else {
        now() + UPTIME
    }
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
    pub fn to_nanoseconds(self) -> u64 {
        (self.seconds.max(0) as u64)
            .saturating_mul(1_000 * SECOND)
            .saturating_add(self.nanoseconds as u64)
    }

    fn is_normalized(self) -> bool {
        (0..1_000_000_000).contains(&self.nanoseconds)
    }

    pub fn is_valid_duration(self) -> bool {
        self.seconds >= 0 && self.is_normalized()
    }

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

/// Calls `wait` with the deadline for an absolute time, and returns its error number. A null pointer
/// means no deadline, and an invalid time results in `EINVAL`.
pub unsafe fn until(
    clock_id: c_int,
    time: *const Timespec,
    wait: impl FnOnce(Deadline) -> c_int,
) -> c_int {
    match time.as_ref() {
        None => wait(Deadline::NEVER),
        Some(time) if !time.is_normalized() => EINVAL,
        Some(time) if WALL_CLOCKS.contains(&clock_id) => {
            wait(Deadline::Wall(time.to_microseconds()))
        }
        Some(time) => wait(Deadline::Monotonic(time.to_microseconds().saturating_sub(UPTIME))),
    }
}

/// Sleeps until a deadline. Returns 0, or `EINTR` after storing the remaining time.
unsafe fn sleep_until(deadline: Deadline, remaining: *mut Timespec) -> c_int {
    loop {
        match scheduler::wait(Condition::Time, deadline) {
            Wakeup::Notified => {}
            Wakeup::TimedOut => return 0,
            Wakeup::Interrupted { .. } => {
                if let Some(remaining) = remaining.as_mut() {
                    *remaining = timespec(deadline.expiry().saturating_sub(now()));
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
        if clock_id > CLOCK_ID_MAX {
            return fail(EINVAL);
        }
        *time = timespec(read(clock_id));
        0
    }

    fn gettimeofday(time: *mut Timeval, zone: Pointer) -> c_int {
        if let Some(time) = time.as_mut() {
            *time = timeval(read(REALTIME));
        }
        if zone.is_null() { 0 } else { real(core::ptr::null_mut(), zone) }
    }

    fn time(result: *mut i64) -> i64 {
        let seconds = (read(REALTIME) / SECOND) as i64;
        if let Some(result) = result.as_mut() {
            *result = seconds;
        }
        seconds
    }

    fn timespec_get(time: *mut Timespec, base: c_int) -> c_int {
        *time = timespec(read(REALTIME));
        base
    }

    fn clock() -> i64 {
        read(PROCESS_CPUTIME) as i64
    }

    fn times(usage: *mut [u64; 4]) -> u64 {
        const TICK: u64 = SECOND / 100;
        if let Some(usage) = usage.as_mut() {
            *usage = [read(PROCESS_CPUTIME) / TICK, 0, 0, 0];
        }
        read(MONOTONIC) / TICK
    }

    fn nanosleep(duration: *const Timespec, remaining: *mut Timespec) -> c_int {
        status(clock_nanosleep(MONOTONIC, 0, duration, remaining))
    }

    fn clock_nanosleep(
        clock_id: c_int,
        flags: c_int,
        time: *const Timespec,
        remaining: *mut Timespec
    ) -> c_int {
        if clock_id > CLOCK_ID_MAX || time.as_ref().is_none_or(|time| !time.is_valid_duration()) {
            return EINVAL;
        }
        if measures_processor_time(clock_id) {
            crate::link::unsupported("clock_nanosleep for CPU time");
        }
        if flags & TIMER_ABSTIME == 0 {
            sleep_until(deadline_after(time).into(), remaining)
        } else {
            until(clock_id, time, |deadline| sleep_until(deadline, core::ptr::null_mut()))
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
