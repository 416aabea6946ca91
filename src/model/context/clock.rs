//! Wall clock jumps, as they affect the deadlines that Kafka measures with `Time.milliseconds()`.
//!
//! State machines store every deadline in monotonic time. A component whose deadlines use the wall
//! clock in Kafka has a [`JumpDetector`], and moves those deadlines when it next runs after a jump.
//! As in Kafka, a jump wakes no thread, and the message that wakes a thread is handled before the
//! deadlines are checked.

use super::Context;
use crate::time::{Duration, Instant};

/// A change of the wall clock that the monotonic clock did not make.
#[derive(Clone, Copy, Debug)]
pub struct ClockJump {
    by_us: i64,
    /// The time by which the jump advances a long-lived timer (see [`Context::timer_start`]).
    timer_advance: Duration,
}

impl ClockJump {
    /// Returns the size of the jump in microseconds, which is negative for a backward jump.
    #[must_use]
    pub fn by_us(self) -> i64 {
        self.by_us
    }

    /// Returns whether the jump expires a long-lived timer that has just been restarted with
    /// `timeout`.
    #[must_use]
    pub fn expires(self, timeout: Duration) -> bool {
        self.timer_advance >= timeout
    }

    /// Moves a monotonic time so that it keeps its wall clock time. A forward jump moves it
    /// earlier.
    pub fn apply(self, at: &mut Instant) {
        if at.0 != u64::MAX {
            at.0 = at.0.saturating_add_signed(self.by_us.saturating_neg());
        }
    }
}

/// The jumps of a wall clock since its process started.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClockJumps {
    total_us: i64,
    caught_up_at: Instant,
    /// The part of the latest jump that went beyond the clock's highest reading.
    timer_advance: Duration,
}

impl ClockJumps {
    /// Adds a jump that happens at the monotonic time `now`.
    pub fn add(&mut self, by_us: i64, now: Instant) {
        self.total_us = self.total_us.saturating_add(by_us);
        self.timer_advance = Duration(
            u64::try_from(by_us).unwrap_or(0).saturating_sub(self.caught_up_at.since(now).0),
        );
        self.caught_up_at =
            Instant(self.caught_up_at.max(now).0.saturating_add_signed(by_us.saturating_neg()));
    }

    /// Returns the monotonic time at which the wall clock reaches the highest time that it has
    /// shown before a jump.
    #[must_use]
    pub fn caught_up_at(self) -> Instant {
        self.caught_up_at
    }
}

/// Detects the jumps of the wall clock on behalf of one thread.
#[derive(Clone, Copy, Debug, Default)]
pub struct JumpDetector {
    seen_us: Option<i64>,
}

impl JumpDetector {
    /// Returns the sum of the jumps since the previous call, unless that sum is zero.
    #[inline]
    pub fn detect(&mut self, cx: &Context<'_>) -> Option<ClockJump> {
        let total_us = cx.clock_jumps.total_us;
        let by_us = total_us.saturating_sub(self.seen_us.replace(total_us)?);
        (by_us != 0).then_some(ClockJump { by_us, timer_advance: cx.clock_jumps.timer_advance })
    }
}

impl Context<'_> {
    /// Sets the jumps that affect the process's deadlines.
    #[doc(hidden)]
    pub fn set_clock_jumps(&mut self, jumps: ClockJumps) {
        self.clock_jumps = jumps;
    }

    /// Returns the monotonic time from which a long-lived timer counts if it is restarted now.
    /// Kafka's `Timer` class ignores a reading that is lower than an earlier one, so a backward
    /// jump stops the timer until the wall clock has caught up.
    #[doc(hidden)]
    #[must_use]
    pub fn timer_start(&self) -> Instant {
        self.mono().max(self.clock_jumps.caught_up_at)
    }
}
