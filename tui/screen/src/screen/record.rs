//! Runs a scenario and records its events, as long as they fit in memory.

use tribunal_core::Scenario;
use tribunal_core::event::Event;
use tribunal_core::internal::{EndedRun, seal};
use tribunal_core::sim::host::{RunOptions, RunSummary, Session};
use tribunal_core::trace::Recorder;
use tribunal_core::trial::checks_for;

use super::Recording;

/// The memory used per recorded event, including all indexes, in bytes. The value was measured with
/// `benches/screen.rs`.
const EVENT_BYTES: u64 = 600;
/// The maximum number of events when the amount of free memory is unknown.
const EVENTS_MAX: u64 = 10_000_000;
/// The maximum number of events per run on the web page, which has at most 2 GiB for all its runs.
const EVENTS_MAX_PAGE: u64 = 500_000;

/// The error returned when a run has more events than fit in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooLong {
    /// The maximum number of events that fit.
    pub most: u64,
}

/// Returns the maximum number of events that an additional run may have.
#[must_use]
pub fn event_budget() -> u64 {
    if cfg!(target_family = "wasm") {
        return EVENTS_MAX_PAGE;
    }
    // Use only half of the free memory, because some of a run's data is duplicated while the
    // recording is built.
    tribunal_console::memory::available().map_or(EVENTS_MAX, |bytes| bytes / 2 / EVENT_BYTES)
}

/// Runs a scenario incrementally and aborts the run if it exceeds `max_events` events.
pub fn record(
    scenario: Scenario,
    seed: u64,
    max_events: u64,
) -> Result<(Recording, RunSummary), TooLong> {
    let mut session = Session::new(&scenario, &RunOptions::from_seed(seed));
    let sampled = scenario.for_seed(seed);
    let mut recorder = Recorder::new(true);
    let mut checks = checks_for(&sampled);
    checks.enable_client_summary();
    let mut observe = |event: &Event, source| {
        recorder.observe(event, source);
        checks.observe(event);
    };
    while session.turn(&mut observe) {
        if u64::from(session.world().next_step().0) > max_events {
            return Err(TooLong { most: max_events });
        }
    }
    let summary = session.summary();
    let run = EndedRun {
        scenario: &sampled,
        seed,
        summary: summary.clone(),
        checks,
        custom_results: Vec::new(),
        session: Some(session),
    };
    let outcome = run.conclude(Some(&mut |event, source| recorder.observe(event, source)));
    if recorder.count() > max_events {
        return Err(TooLong { most: max_events });
    }
    let trace = seal(recorder.into_trace(), &scenario, &outcome.verdict);
    Ok((Recording::from_outcome(trace, scenario, outcome), summary))
}
