//! Decides whether a lock has expired too early or too late.
//!
//! A leader measures a lock with its own clock, so the rules allow for the fastest and the slowest
//! clock drift that has occurred in the run. A lock cannot expire while its leader is paused or
//! stalled, or while a change to the record is being stored.

use super::Problem;
use super::leader::ObservedLock;
use tribunal_model::event::Event;
use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The denominator for clock drift, which is measured in parts per million.
const MILLION: i128 = 1_000_000;
/// The allowance for rounding in the conversion between clocks, in microseconds.
const ROUNDING_US: i128 = 1_000;
/// The time that a leader may take to act on an expired lock.
const EXPIRY_GRACE: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default)]
pub(super) struct LockTime {
    slowest_drift_ppm: i32,
    fastest_drift_ppm: i32,
    /// The time at which each process last resumed after a pause or a disk stall.
    resumed_at: SortedMap<ProcessId, Instant>,
}

/// Converts a duration to the microseconds of a drifting clock.
fn drifted_micros(duration: Duration, drift_ppm: i32) -> i128 {
    i128::from(duration.0) * (MILLION + i128::from(drift_ppm)) / MILLION
}

impl LockTime {
    pub(super) fn drift(&mut self, drift_ppm: i32) {
        self.slowest_drift_ppm = self.slowest_drift_ppm.min(drift_ppm);
        self.fastest_drift_ppm = self.fastest_drift_ppm.max(drift_ppm);
    }

    pub(super) fn resume(&mut self, event: &Event) {
        self.resumed_at.insert(event.process, event.at);
    }

    /// Checks a lock that expires at the given event of its leader.
    pub(super) fn check_expiry(&self, lock: &ObservedLock, event: &Event) -> Result<(), Problem> {
        let held_for = event.at.since(lock.acquired_at);
        if drifted_micros(held_for, self.fastest_drift_ppm) + ROUNDING_US
            < i128::from(lock.duration.0)
        {
            return Err((
                "early-expiry",
                format!("lost its lock after {held_for} instead of {}", lock.duration),
            ));
        }
        Ok(())
    }

    /// Checks a lock that is still in effect at the given event of its leader.
    pub(super) fn check_age(&self, lock: &ObservedLock, event: &Event) -> Result<(), Problem> {
        let held_for = event.at.since(lock.acquired_at);
        let is_overdue = drifted_micros(held_for, self.slowest_drift_ppm)
            > i128::from(lock.duration.0) + i128::from(EXPIRY_GRACE.0);
        let could_expire = || {
            let resumed_at = self.resumed_at.get(&event.process).copied().unwrap_or_default();
            !lock.is_write_pending && event.at.since(resumed_at.max(lock.written_at)) > EXPIRY_GRACE
        };
        if is_overdue && could_expire() {
            return Err((
                "late-expiry",
                format!(
                    "was still locked after {held_for}, although its lock lasts {}",
                    lock.duration
                ),
            ));
        }
        Ok(())
    }
}
