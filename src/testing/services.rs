//! The assertion for services.

use std::ops::Range;

use super::assertion::{Judge, Subject, TestFailure, pass};
use crate::check::CustomCheck;
use crate::scenario::Scenario;
use crate::service::ServiceTrial;

impl ServiceTrial {
    /// Runs every seed of a range as [`ServiceTrial::run_seeds`] does. The error goes through `?` in `proptest!`, which then makes the drawn
    /// scenario small.
    ///
    /// # Errors
    ///
    /// The first failure, with the command that shows its run.
    #[track_caller]
    pub fn check_seeds(&self, scenario: &Scenario, seeds: Range<u64>) -> Result<(), TestFailure> {
        let judge = |scenario: &Scenario, seeds: Range<u64>| self.judge_seeds(scenario, seeds);
        self.test(scenario, seeds, false, &judge)
    }

    /// The same with a check of your own, which must have a case in at least one run.
    ///
    /// # Errors
    ///
    /// The first failure, with the command that shows its run.
    #[track_caller]
    pub fn check_seeds_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Result<(), TestFailure> {
        let judge = |scenario: &Scenario, seeds: Range<u64>| self.judge_seeds_with(scenario, seeds, &check);
        self.test(scenario, seeds, false, &judge)
    }

    /// Runs every seed of a range as [`ServiceTrial::run_seeds`] does. The scenario of a failure is made small by running the services in
    /// smaller and smaller ones; the message has the smallest that fails in the same way, and the command that shows it.
    ///
    /// # Panics
    /// If [`ServiceTrial::check_seeds`] returns an error.
    #[track_caller]
    pub fn assert_passed(&self, scenario: &Scenario, seeds: Range<u64>) {
        let judge = |scenario: &Scenario, seeds: Range<u64>| self.judge_seeds(scenario, seeds);
        pass(self.test(scenario, seeds, true, &judge));
    }

    /// The same with a check of your own, see [`ServiceTrial::check_seeds_with`].
    ///
    /// # Panics
    /// If [`ServiceTrial::check_seeds_with`] returns an error.
    #[track_caller]
    pub fn assert_passed_with<C: CustomCheck>(&self, scenario: &Scenario, seeds: Range<u64>, check: impl Fn() -> C + Sync) {
        let judge = |scenario: &Scenario, seeds: Range<u64>| self.judge_seeds_with(scenario, seeds, &check);
        pass(self.test(scenario, seeds, true, &judge));
    }

    #[track_caller]
    fn test(&self, scenario: &Scenario, seeds: Range<u64>, shrinks: bool, judge: &Judge<'_>) -> Result<(), TestFailure> {
        // Without the service its scenario does something else, so the command shows the events.
        let trace = |scenario: &Scenario| self.run(scenario, scenario.seed).outcome.trace;
        Subject { judge, trace: Some(&trace) }.test(scenario, seeds, shrinks)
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
        self.assert_passed(scenario, seeds);
    }

    #[track_caller]
    pub fn assert_kept_with<C: CustomCheck>(&self, scenario: &Scenario, seeds: Range<u64>, check: impl Fn() -> C + Sync) {
        self.assert_passed_with(scenario, seeds, check);
    }
}
