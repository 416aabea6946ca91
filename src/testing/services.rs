//! Assertions for tests that run services.

use std::ops::Range;

use super::assertion::{Evaluator, Mode, Subject, TestFailure, assert_ok};
use crate::check::CustomCheck;
use crate::scenario::Scenario;
use crate::service::ServiceTrial;

impl ServiceTrial {
    /// Runs the services with every seed in `seeds`, like [`ServiceTrial::run_seeds`]. Inside `proptest!`, propagate the error with
    /// `?` so that proptest shrinks the generated scenario.
    ///
    /// # Errors
    ///
    /// Returns the first failure, including a command that replays the failing run.
    #[track_caller]
    pub fn check_seeds(&self, scenario: &Scenario, seeds: Range<u64>) -> Result<(), TestFailure> {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| self.evaluate_seeds(scenario, seeds);
        self.test(scenario, seeds, Mode::Check, &evaluate)
    }

    /// Like [`ServiceTrial::check_seeds`], but also runs a custom check. At least one run must exercise the custom check.
    ///
    /// # Errors
    ///
    /// Returns the first failure, including a command that replays the failing run.
    #[track_caller]
    pub fn check_seeds_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Result<(), TestFailure> {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| self.evaluate_seeds_with(scenario, seeds, &check);
        self.test(scenario, seeds, Mode::Check, &evaluate)
    }

    /// Runs the services with every seed in `seeds`, and panics with a shrunk scenario if a run fails.
    ///
    /// Shrinking reruns the services in progressively smaller scenarios. The panic message contains the smallest scenario that
    /// still fails in the same way, along with a command to replay it.
    ///
    /// # Panics
    ///
    /// Panics if [`ServiceTrial::check_seeds`] would return an error, or if every run has a [doubt](crate::Verdict::doubts).
    #[track_caller]
    pub fn assert_passed(&self, scenario: &Scenario, seeds: Range<u64>) {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| self.evaluate_seeds(scenario, seeds);
        assert_ok(self.test(scenario, seeds, Mode::Assert, &evaluate));
    }

    /// Like [`ServiceTrial::assert_passed`], but also runs a custom check.
    ///
    /// # Panics
    ///
    /// Panics if [`ServiceTrial::check_seeds_with`] would return an error.
    #[track_caller]
    pub fn assert_passed_with<C: CustomCheck>(&self, scenario: &Scenario, seeds: Range<u64>, check: impl Fn() -> C + Sync) {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| self.evaluate_seeds_with(scenario, seeds, &check);
        assert_ok(self.test(scenario, seeds, Mode::Assert, &evaluate));
    }

    #[track_caller]
    fn test(&self, scenario: &Scenario, seeds: Range<u64>, mode: Mode, evaluate: &Evaluator<'_>) -> Result<(), TestFailure> {
        // The scenario behaves differently without the service, so the replay command opens a recorded trace.
        let trace = |scenario: &Scenario| self.run(scenario, scenario.seed).outcome;
        Subject { evaluate, trace: Some(&trace) }.test(scenario, seeds, mode)
    }
}

/// The former names of the assertions.
#[doc(hidden)]
impl ServiceTrial {
    #[track_caller]
    pub fn kept(&self, scenario: &Scenario, seeds: Range<u64>) -> Result<(), TestFailure> {
        self.check_seeds(scenario, seeds)
    }

    #[track_caller]
    pub fn kept_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Result<(), TestFailure> {
        self.check_seeds_with(scenario, seeds, check)
    }

    #[track_caller]
    pub fn assert_kept(&self, scenario: &Scenario, seeds: Range<u64>) {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| self.evaluate_seeds(scenario, seeds);
        assert_ok(self.test(scenario, seeds, Mode::LegacyAssert, &evaluate));
    }

    #[track_caller]
    pub fn assert_kept_with<C: CustomCheck>(&self, scenario: &Scenario, seeds: Range<u64>, check: impl Fn() -> C + Sync) {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| self.evaluate_seeds_with(scenario, seeds, &check);
        assert_ok(self.test(scenario, seeds, Mode::LegacyAssert, &evaluate));
    }
}
