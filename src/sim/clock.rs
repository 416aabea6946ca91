//! The monotonic clock and wall clock of a simulated process.
//!
//! The monotonic clock (`mono`) is used for deadlines and reads 0 when the process starts. This
//! clock can drift, but it never jumps. The wall clock (`wall`) can both drift and jump, and is
//! used for record timestamps, retention and segment rolling. A jump also moves the
//! deadlines that Kafka measures with the wall clock (see `context::clock`). Both clocks are
//! derived from *true time*, which is the simulator's global time.
//!
//! Invariant: clock readings are exact integers. Readings are rounded down, and deadlines are
//! rounded up when converted to true time. A deadline therefore never fires early according to the
//! local clock.

use tribunal_model::time::{Instant, Timestamp};

const MILLION: i128 = 1_000_000;

/// The clocks of one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// The global simulated time at which `mono` and `wall_us` were recorded.
    anchor: Instant,
    mono: Instant,
    /// The wall clock reading, in microseconds since 2026-01-01T00:00Z.
    wall_us: i64,
    drift_ppm: i32,
}

impl Clock {
    /// Creates the clocks for the start of a run. The wall clock is `offset_us` microseconds ahead
    /// of global simulated time. The monotonic clock and the wall clock both run fast by
    /// `drift_ppm` parts per million.
    ///
    /// # Panics
    ///
    /// Panics if `drift_ppm` is -1,000,000 or less.
    #[must_use]
    pub fn new(offset_us: i64, drift_ppm: i32) -> Self {
        assert!(
            drift_ppm > -1_000_000,
            "clock drift must exceed -1,000,000 ppm, or no deadline would ever expire"
        );
        Self { anchor: Instant::ZERO, mono: Instant::ZERO, wall_us: offset_us, drift_ppm }
    }

    /// Returns the monotonic clock reading at the global simulated time `now`.
    #[must_use]
    pub fn mono(&self, now: Instant) -> Instant {
        Instant(self.mono.0 + self.local_span(now))
    }

    /// Returns the wall clock reading at the global simulated time `now`, in whole milliseconds.
    #[must_use]
    pub fn wall(&self, now: Instant) -> Timestamp {
        // A slow clock can show a time before the start of the run, so negative values must also
        // round down.
        Timestamp(Timestamp::RUN_START.0 + self.wall_us_at(now).div_euclid(1_000))
    }

    /// Returns the offset of the wall clock from global simulated time, in microseconds. A positive
    /// offset means that the clock is ahead.
    #[must_use]
    pub fn offset_us(&self, now: Instant) -> i64 {
        self.wall_us_at(now) - i64::try_from(now.0).expect("runs are shorter than 292,000 years")
    }

    /// Returns the drift of the monotonic and wall clocks, in parts per million. A positive drift
    /// means that the clocks run fast.
    #[must_use]
    pub fn drift_ppm(&self) -> i32 {
        self.drift_ppm
    }

    /// Returns the earliest global simulated time at which the monotonic clock reads at least
    /// `local`. The result is never earlier than the clock's last adjustment.
    #[must_use]
    pub fn true_time(&self, local: Instant) -> Instant {
        let span = local.0.saturating_sub(self.mono.0);
        // Most clocks do not drift, so skip the slow 128-bit division when possible.
        if self.drift_ppm == 0 {
            return Instant(self.anchor.0.saturating_add(span));
        }
        let span = i128::from(span);
        let rate = MILLION + i128::from(self.drift_ppm);
        let true_span = (span * MILLION + rate - 1) / rate;
        Instant(self.anchor.0.saturating_add(u64::try_from(true_span).unwrap_or(u64::MAX)))
    }

    /// Resets the monotonic clock to 0 for a new incarnation.
    pub fn restart(&mut self, now: Instant) {
        // The wall clock belongs to the hardware, so it keeps running across restarts.
        self.anchor_at(now);
        self.mono = Instant::ZERO;
    }

    /// Changes the drift of the monotonic and wall clocks, starting at `now`.
    pub fn drift(&mut self, now: Instant, drift_ppm: i32) {
        assert!(
            drift_ppm > -1_000_000,
            "clock drift must exceed -1,000,000 ppm, or no deadline would ever expire"
        );
        // Account for the elapsed time at the old rate before changing the rate.
        self.anchor_at(now);
        self.drift_ppm = drift_ppm;
    }

    /// Shifts the wall clock by `by_us` microseconds without affecting the monotonic clock.
    pub fn jump(&mut self, by_us: i64) {
        self.wall_us = self.wall_us.saturating_add(by_us);
    }

    fn anchor_at(&mut self, now: Instant) {
        assert!(now >= self.anchor, "simulated time must not go backward");
        let (mono, wall_us) = (self.mono(now), self.wall_us_at(now));
        *self = Self { anchor: now, mono, wall_us, drift_ppm: self.drift_ppm };
    }

    fn wall_us_at(&self, now: Instant) -> i64 {
        let span =
            i64::try_from(self.local_span(now)).expect("runs are shorter than 292,000 years");
        self.wall_us.saturating_add(span)
    }

    fn local_span(&self, now: Instant) -> u64 {
        let span = now.since(self.anchor).0;
        if self.drift_ppm == 0 {
            return span;
        }
        let local = i128::from(span) * (MILLION + i128::from(self.drift_ppm)) / MILLION;
        u64::try_from(local).expect("rates are positive, and runs are shorter than 292,000 years")
    }
}
