//! Shrinks the failure that a search has found, and turns it into the error of a test.

use std::ops::ControlFlow;

use super::{Finding, SearchTotals};
use crate::scenario::Scenario;
use crate::trial::batch::Failure;
use crate::trial::options::CheckSource;
use crate::trial::shrink::Goal;
use crate::trial::shrink::example::{Example, FailingRun};
use crate::trial::shrink::reducer::Limits;
use crate::trial::simulation::saved;
use crate::trial::{TestFailure, Trial};

/// The number of events that shrinking may simulate. A test is often built without optimization.
const EVENTS_MAX: u64 = 1_500_000;

impl Finding {
    /// Returns the example with as few faults and records as possible, or `None` if it does not
    /// violate the built-in `check`.
    #[must_use]
    pub fn shrink(&self, check: &str) -> Option<Scenario> {
        shrink(&Scenario::read(&self.scenario, "counterexample.toml").ok()?, check, None)
    }
}

fn shrink(scenario: &Scenario, check: &str, source: Option<&dyn CheckSource>) -> Option<Scenario> {
    let replay = |candidate: &Scenario| saved::replay(candidate, candidate.seed, source);
    let goal = &Goal::Violated(check.to_owned());
    let run = FailingRun { scenario, seed: scenario.seed, goal, replay: Some(&replay) };
    let example = Example::find(run, Limits::new(EVENTS_MAX), &mut |_| ControlFlow::Continue(()));
    Some(example.ok()?.scenario)
}

impl Trial<'_> {
    /// Returns the error for a finding. `runs` says which runs failed.
    #[track_caller]
    pub(super) fn refutation(
        &self,
        (check, finding): (&String, &Finding),
        runs: String,
        passes: &dyn Fn(&Scenario) -> bool,
    ) -> TestFailure {
        let source = self.check_source();
        let Ok(scenario) = Scenario::read(&finding.scenario, "counterexample.toml") else {
            return self.untested(format!(
                "{check} was violated in a run that a scenario file cannot express: {}",
                finding.detail
            ));
        };
        let scenario = Scenario { functions: self.scenario.functions, ..scenario };
        let shrunk = self.search.shrinks.then(|| shrink(&scenario, check, source)).flatten();
        let custom = self.new_checks().names();
        let mut names = custom.into_iter().chain(crate::trial::replay::failure_names());
        let failure = Failure::new(
            scenario.seed,
            names.find(|name| name == check).unwrap_or("search"),
            &finding.detail,
        );
        let (is_shrunk, scenario) = (shrunk.is_some(), shrunk.unwrap_or(scenario));
        let report = report_failure(failure, runs, (scenario.clone(), is_shrunk), source);
        if !self.search.shrinks {
            return report;
        }
        report.with_experiments(
            &scenario,
            &|scenario, seed, _| saved::replay(scenario, seed, source),
            &|remedy| remedy.apply(self.scenario).is_some_and(|changed| passes(&changed)),
        )
    }

    /// Like [`Trial::untested`], with a run that did not settle if there was one.
    #[track_caller]
    pub(super) fn unfinished(&self, reason: String, totals: &SearchTotals) -> TestFailure {
        let example = totals
            .unsettled_example
            .as_ref()
            .and_then(|text| Scenario::read(text, "unsettled.toml").ok());
        let Some(scenario) = example else { return self.untested(reason) };
        let trial = Trial::new(&scenario).at_end("search", |_| Err(&reason));
        let failure = Failure::new(scenario.seed, "search", &reason);
        report_failure(
            failure,
            "No run violated a property".to_owned(),
            (scenario.clone(), false),
            trial.check_source(),
        )
    }

    /// Returns the error for a test that cannot pass although it has found no violation.
    pub(super) fn untested(&self, reason: String) -> TestFailure {
        TestFailure::new(
            Failure::new(self.scenario.seed, "search", reason),
            None,
            self.scenario.clone(),
        )
    }
}

#[track_caller]
pub(in crate::trial) fn report_failure(
    failure: Failure,
    runs: String,
    (scenario, is_shrunk): (Scenario, bool),
    source: Option<&dyn CheckSource>,
) -> TestFailure {
    crate::trial::whole_test::TestScope::fail();
    let run = |scenario: &Scenario| saved::replay(scenario, scenario.seed, source);
    TestFailure::new(failure, Some(runs), scenario).showing_scenario(is_shrunk).with_replay(&run)
}
