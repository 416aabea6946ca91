//! Assertions for tests that run services.

use std::ops::{Range, RangeBounds};

use super::assertion::{Mode, Subject, assert_ok};
use crate::check::CustomCheck;
use crate::scenario::Scenario;
use crate::service::ServiceTrial;
use crate::trial::explore::seed_range;
use crate::trial::{PanicGuard, TestFailure};

impl ServiceTrial {
    /// Runs the services with every seed in `seeds`, like [`ServiceTrial::run_seeds`]. Inside
    /// `proptest!`, propagate the error with `?` so that proptest shrinks the generated scenario.
    ///
    /// # Errors
    ///
    /// Returns the first failure, including a command that replays the failing run.
    #[track_caller]
    pub fn check_seeds(
        &self,
        scenario: &Scenario,
        seeds: impl RangeBounds<u64>,
    ) -> Result<(), TestFailure> {
        self.test(scenario, seed_range(seeds), Mode::Check, None)
    }

    /// Like [`ServiceTrial::check_seeds`], but also runs a custom check. At least one run must
    /// exercise the custom check.
    ///
    /// # Errors
    ///
    /// Returns the first failure, including a command that replays the failing run.
    #[track_caller]
    pub fn check_seeds_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: impl RangeBounds<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Result<(), TestFailure> {
        self.test(scenario, seed_range(seeds), Mode::Check, Some(&|| Box::new(check())))
    }

    /// Runs the services with every seed in `seeds`, and panics with a shrunk scenario if a run
    /// fails.
    ///
    /// Shrinking reruns the services in progressively smaller scenarios. The panic message contains
    /// the smallest scenario that still fails in the same way, along with a command to replay it.
    ///
    /// # Panics
    ///
    /// Panics if [`ServiceTrial::check_seeds`] would return an error, or if every run has a
    /// [doubt](crate::Verdict::doubts).
    #[track_caller]
    pub fn assert_passed(&self, scenario: &Scenario, seeds: impl RangeBounds<u64>) {
        assert_ok(self.test(scenario, seed_range(seeds), Mode::Assert, None));
    }

    /// Like [`ServiceTrial::assert_passed`], but also runs a custom check.
    ///
    /// # Panics
    ///
    /// Panics if [`ServiceTrial::check_seeds_with`] would return an error.
    #[track_caller]
    pub fn assert_passed_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: impl RangeBounds<u64>,
        check: impl Fn() -> C + Sync,
    ) {
        assert_ok(self.test(
            scenario,
            seed_range(seeds),
            Mode::Assert,
            Some(&|| Box::new(check())),
        ));
    }

    #[track_caller]
    fn test<'c>(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        mode: Mode,
        check: Option<&(dyn Fn() -> Box<dyn CustomCheck + 'c> + Sync)>,
    ) -> Result<(), TestFailure> {
        let evaluate = |scenario: &Scenario, seeds: Range<u64>| match check {
            Some(check) => self.evaluate_seeds_with(scenario, seeds, || PanicGuard(check())),
            None => self.evaluate_seeds(scenario, seeds),
        };
        let trace = |scenario: &Scenario| {
            let mut check = check.map(|check| PanicGuard(check()));
            self.run_one(
                scenario,
                scenario.seed,
                true,
                check.as_mut().map(|check| check as &mut dyn CustomCheck),
            )
            .outcome
        };
        let custom_name = check.map(|check| check().name());
        Subject { evaluate: &evaluate, trace: &trace, custom_name }.test(scenario, seeds, mode)
    }
}
