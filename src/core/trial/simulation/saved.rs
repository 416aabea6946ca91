//! Runs a complete scenario with a trial's properties, and lets it settle as a search does.

use std::borrow::Cow;
use std::sync::Arc;

use super::checked_run::{CheckedRun, FinishedRun};
use super::setup::RunSetup;
use crate::scenario::Scenario;
use crate::scenario::internal::matches_text_with_any_seed;
use crate::time::Instant;
use crate::trial::options::CheckSource;
use crate::trial::shrink::Schedule;
use crate::trial::{Outcome, Trial};

/// Runs a scenario until it has settled, because a saved regression may fail only that late. With
/// `keeps_duration`, the run lasts at least for the scenario's duration.
pub(in crate::trial) fn run(
    scenario: &Scenario,
    keeps_duration: bool,
    source: Option<&dyn CheckSource>,
) -> FinishedRun {
    let (seed, end) = (scenario.seed, Instant(scenario.duration.0));
    if let Some(outcome) = source.and_then(|it| it.run_services(scenario, seed, false)) {
        return FinishedRun {
            outcome,
            schedule: Schedule { seed, end, ..Schedule::default() },
            is_settled: true,
        };
    }
    let mut run = CheckedRun::new(Arc::new(RunSetup::new(scenario, seed)), source);
    run.settle(if keeps_duration { end } else { Instant::ZERO });
    run.finish()
}

/// Returns a scenario whose run continues until it has settled, and whether it does settle.
pub(in crate::trial) fn extended(scenario: &Scenario, seed: u64) -> (Cow<'_, Scenario>, bool) {
    let setup = Arc::new(RunSetup::new(scenario, seed));
    let mut run = CheckedRun::new(Arc::clone(&setup), None);
    run.advance(setup.planned_end());
    if run.is_settled() && run.driver.schedule.faults.is_empty() {
        return (Cow::Borrowed(scenario), true);
    }
    let is_settled = run.settle(Instant::ZERO);
    let schedule = Schedule { end: run.driver.now(), ..run.driver.schedule };
    // A trace contains the text of its scenario, so the text is extended too if that is possible.
    let is_text = scenario.chaos.is_none()
        && scenario.settings.is_empty()
        && matches_text_with_any_seed(scenario);
    let longer = is_text.then(|| schedule.add_to(scenario)).flatten().unwrap_or_else(|| {
        let mut longer =
            Scenario { duration: schedule.end.since(Instant::ZERO), ..setup.scenario.clone() };
        longer.faults.extend(schedule.faults.iter().map(|restart| (*restart.spec).clone()));
        longer
    });
    (Cow::Owned(longer), is_settled)
}

/// Runs a scenario for exactly its duration, and keeps the trace.
pub(in crate::trial) fn replay(
    scenario: &Scenario,
    seed: u64,
    source: Option<&dyn CheckSource>,
) -> Outcome {
    let trial = Trial::new(scenario).with_client_summary();
    let Some(source) = source else { return trial.run(seed) };
    let run = || source.accept(trial.run_with_checks(seed, source.new_checks()));
    source.run_services(scenario, seed, true).unwrap_or_else(run)
}

/// Applies a trial's accepted bugs, and keeps a final property from passing in an unsettled run.
pub(in crate::trial) fn conclude(
    mut outcome: Outcome,
    is_settled: bool,
    source: &dyn CheckSource,
) -> Outcome {
    if !is_settled {
        let mut verdict = std::mem::take(&mut outcome.verdict);
        for name in source.final_properties() {
            if verdict.failures().into_iter().all(|failure| failure.check != name) {
                verdict.add_undecided(name, "the cluster did not settle");
            }
        }
        outcome = outcome.with_verdict(verdict);
    }
    source.accept(outcome)
}
