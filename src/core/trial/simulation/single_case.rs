//! Turns one finished run into the result of a test, or of one case of a proptest test.

use std::sync::Arc;

use super::checked_run::{CheckedRun, FinishedRun};
use super::saved;
use super::setup::RunSetup;
use crate::check::Harm;
use crate::scenario::Scenario;
use crate::trial::batch::Failure;
use crate::trial::search::report_failure;
use crate::trial::whole_test::{TestScope, report_limits, report_weaknesses};
use crate::trial::{TestFailure, Trial};

impl Trial<'_> {
    /// Runs the scenario with its own seed and faults, and tests the properties
    /// and Kafka's guarantees.
    ///
    /// Inside `proptest!`, propagate the error with `?`, so that proptest shrinks the scenario. With
    /// the configuration or a strategy of `tribunal::testing`, a case may lack the evidence for a
    /// property as long as another case has it.
    ///
    /// # Errors
    ///
    /// Returns the first violation with a replay command, or the reason why nothing was tested.
    #[track_caller]
    pub fn check(&self) -> Result<(), TestFailure> {
        crate::trial::test_output::note_slow_build();
        let source = self.check_source();
        let run = if self.services.is_some() {
            saved::run(self.scenario, source)
        } else {
            let setup = Arc::new(RunSetup::new(self.scenario, self.scenario.seed));
            let mut run = CheckedRun::new(Arc::clone(&setup), source).with_details();
            run.complete(setup.planned_end());
            run.finish()
        };
        let replayed =
            || run.schedule.add_to(self.scenario).unwrap_or_else(|| self.scenario.clone());
        let Some(reason) = run.violations().next().or(run.undecided()) else {
            return require_evidence(&run, &replayed);
        };
        let failure = Failure::new(self.scenario.seed, reason.check, &reason.detail);
        Err(report_failure(failure, "The run failed".to_owned(), (replayed(), false), source))
    }
}

/// Returns the error of a run without a violation, unless another case can supply what it lacks.
pub(super) fn require_evidence(
    run: &FinishedRun,
    scenario: &dyn Fn() -> Scenario,
) -> Result<(), TestFailure> {
    let outcome = &run.outcome;
    let mut failures = outcome.verdict.failures();
    for check in outcome.checks.iter().map(|check| check.name).chain(["records"]) {
        let untested =
            failures.iter().find(|it| it.check == check && it.harm == Harm::NothingTested);
        let is_known = untested.is_some()
            || outcome.check(check).is_none_or(|it| it.status == crate::check::Status::Ok);
        if is_known && TestScope::defer(check, untested.map(|it| it.detail.as_str())) {
            failures.retain(|it| it.check != check || it.harm != Harm::NothingTested);
        }
    }
    if let Some(reason) = failures.first() {
        TestScope::fail();
        return Err(TestFailure::new(
            Failure::new(outcome.seed, reason.check, &reason.detail),
            None,
            scenario(),
        ));
    }
    let has_properties = outcome.checks.len() > crate::check::CLAIMS.len();
    if has_properties && outcome.verdict.failures().is_empty() {
        report_limits(outcome.verdict.not_tested.iter().cloned());
        report_weaknesses(outcome.verdict.guarantees.weaknesses.values());
    }
    Ok(())
}
