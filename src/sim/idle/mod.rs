//! Skips the periods in which a settled cluster only repeats its heartbeats, empty fetches, no-op
//! records and auto-commits.
//!
//! `activity` decides from the events when to try a skip, and `probe` finds how long a process has
//! no work. `world::skipping` then advances the time to that work or to the next command or fault,
//! and lets each process move its timers.
//!
//! Invariant: the start of a skip does not depend on later commands or faults, or on the steps in
//! which a host advances the time. An interactive session therefore has the same events as its
//! saved scenario.
//!
//! Tests: `tests/runs/idle_time`.

mod activity;
mod probe;

pub(crate) use activity::Activity;
pub(crate) use probe::Probe;
