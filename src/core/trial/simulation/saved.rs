//! Runs a scenario that includes its faults with a trial's properties and services.

use std::sync::Arc;

use super::checked_run::{CheckedRun, FinishedRun};
use super::setup::RunSetup;
use crate::scenario::Scenario;
use crate::time::Instant;
use crate::trial::options::CheckSource;
use crate::trial::shrink::Schedule;
use crate::trial::{Outcome, Trial};

/// Runs a scenario for its duration, and then until it has recovered from its faults, as a search
/// does.
pub(in crate::trial) fn run(scenario: &Scenario, source: Option<&dyn CheckSource>) -> FinishedRun {
    let (seed, end) = (scenario.seed, Instant(scenario.duration.0));
    if let Some(outcome) = source.and_then(|it| it.run_services(scenario, seed, false)) {
        return FinishedRun {
            outcome,
            schedule: Schedule { seed, end, ..Schedule::default() },
            is_settled: true,
        };
    }
    let mut run = CheckedRun::new(Arc::new(RunSetup::new(scenario, seed)), source);
    run.complete(end);
    run.finish()
}

/// Runs a scenario for exactly its duration, and keeps the trace.
pub(in crate::trial) fn replay(
    scenario: &Scenario,
    seed: u64,
    source: Option<&dyn CheckSource>,
) -> Outcome {
    let trial = Trial::new(scenario).with_client_summary().examining_recovery();
    let Some(source) = source else { return trial.run(seed) };
    let run = || source.accept(trial.run_with_checks(seed, source.new_checks()));
    source.run_services(scenario, seed, true).unwrap_or_else(run)
}
