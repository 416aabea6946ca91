//! Tests properties under the faults of a [`FaultModel`], in random cases or in every schedule with
//! a few faults.
//!
//! Both searches aim each fault at a [protocol step](crate::event::StepScope), and end each run
//! when the cluster has settled.

mod baseline;
mod cases;
pub(crate) mod counterexample;
mod exhaustive;
mod generator;
pub(crate) mod guarantee_cases;
mod menu;
pub(crate) mod operations;
mod operator;
mod random;
mod regressions;
mod report;
mod systematic;
mod totals;

use std::fmt;
use std::ops::ControlFlow;

pub(super) use self::counterexample::report_failure;
pub use self::exhaustive::{DEPTH_MAX, ExhaustiveSearch, STEPS_MAX};
pub use self::report::{Branch, ExhaustiveReport, SearchSpace};
pub use self::totals::{Finding, SearchTotals};
#[doc(hidden)]
pub use self::{cases::RandomCases, regressions::number_from_env, totals::grouped};
use super::explore::{Plan, Shard};
use super::options::CheckSource as _;
use super::{TestFailure, Trial};
use crate::event::counted;
use crate::scenario::Scenario;
use crate::scenario::{ChaosKind, FaultModel, FaultModelError};

/// The reason why a search cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SearchError {
    #[error(transparent)]
    Model(#[from] FaultModelError),
    #[error(
        "`{}` cannot be generated, because the run has no step or disk call that it can hit",
        .0.word()
    )]
    NeverGenerated(ChaosKind),
    #[error(
        "the search generates its own faults, so remove [chaos], or set its `overlap` to make it \
         a fault model"
    )]
    RandomFaults,
    #[error(
        "a counterexample could not be replayed, because a field of the scenario was edited; use \
         the builder or `with_settings`"
    )]
    NotInText,
    #[error("the scenario does not work as a test even without added faults: {0}")]
    NothingTested(String),
    #[error("the number of faults must be from 1 to {DEPTH_MAX}, but it is {0}")]
    InvalidDepth(u32),
    #[error(
        "the run has {0} protocol events, but an exhaustive search allows at most {STEPS_MAX}; \
         send only a few records"
    )]
    TooManySteps(usize),
    #[error("the number of cases must be from 1 to 16777216, but it is {0}")]
    InvalidCases(u64),
    #[error("the environment variable {0} must be a whole number")]
    InvalidVariable(&'static str),
    #[error(
        "the saved faults of case {0} do not fit the scenario; correct or delete its line in {1}"
    )]
    InvalidRegression(u64, String),
    #[error("an exhaustive search cannot fork a service; use `check_random`")]
    Services,
}

/// What a search that passed has covered.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SearchSummary {
    pub conclusion: String,
    /// The totals, which include the run without faults.
    pub totals: SearchTotals,
}

impl SearchSummary {
    /// Creates the summary and prints it, so that `cargo test -- --nocapture` shows what a passing
    /// test has covered. What it has not covered is always shown.
    fn print(conclusion: String, totals: SearchTotals) -> Self {
        totals.guarantees.lines().iter().for_each(|line| eprintln!("{line}"));
        eprintln!("{conclusion}");
        super::whole_test::report_limits(totals.not_tested.iter().cloned());
        super::whole_test::report_weaknesses(totals.guarantees.weaknesses.values());
        Self { conclusion, totals }
    }
}

impl fmt::Display for SearchSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.conclusion)
    }
}

pub(super) struct SearchOptions {
    cases: Option<u32>,
    shrinks: bool,
    saves_regressions: bool,
    sends_probes: bool,
}

impl Default for SearchOptions {
    fn default() -> Self {
        Self { cases: None, shrinks: true, saves_regressions: true, sends_probes: true }
    }
}

impl Trial<'_> {
    /// Sets the number of random cases in [`Trial::check_random`], and limits its systematic cases to
    /// the same number. By default, all systematic cases and 200 random cases run.
    pub fn cases(mut self, count: u32) -> Self {
        self.search.cases = Some(count);
        self
    }

    /// Sets whether a counterexample is shrunk. The default is `true`.
    pub fn shrink_failures(mut self, shrinks: bool) -> Self {
        self.search.shrinks = shrinks;
        self
    }

    /// Sets whether [`Trial::check_random`] saves failed cases and tries them first. The default is
    /// `true`.
    pub fn save_regressions(mut self, saves: bool) -> Self {
        self.search.saves_regressions = saves;
        self
    }

    /// Sets whether an exhaustive search makes an idle producer send one more record to each new
    /// leader. The default is `true`. These records take offsets, but no property sees them.
    pub fn write_in_each_epoch(mut self, writes: bool) -> Self {
        self.search.sends_probes = writes;
        self
    }

    /// Prepares a search of every schedule with up to `depth` faults of the model. The search uses
    /// the scenario's seed. All faults of a schedule can overlap unless the model states a lower
    /// overlap.
    ///
    /// # Errors
    ///
    /// Returns an error if the model cannot be generated, or if the scenario is too large or tests
    /// nothing.
    pub fn exhaustive(
        &self,
        model: &FaultModel,
        depth: u32,
    ) -> Result<ExhaustiveSearch<'_>, SearchError> {
        if self.services.is_some() {
            return Err(SearchError::Services);
        }
        ExhaustiveSearch::new(
            self.scenario,
            (model, depth),
            self.check_source(),
            self.search.sends_probes,
        )
    }

    /// Tests the properties and Kafka's guarantees in every schedule with up to `depth` faults. See
    /// [`Trial::exhaustive`].
    ///
    /// # Errors
    ///
    /// Returns a violation with the fewest faults, together with a shrunk scenario and a replay
    /// command. Also returns an error if the search cannot start or if no schedule exercised one of
    /// the properties.
    #[track_caller]
    pub fn check_exhaustive(
        &self,
        model: &FaultModel,
        depth: u32,
    ) -> Result<SearchSummary, TestFailure> {
        super::test_output::note_slow_build();
        let prepare =
            |depth| self.exhaustive(model, depth).map_err(|error| self.untested(error.to_string()));
        let mut report = ExhaustiveReport::new(prepare(depth)?.space().clone());
        let passes = &|changed: &Scenario| self.passes_exhaustive(changed, model, depth);
        // A search is hundreds of times smaller than the next deeper one, so running the shallow
        // searches first costs little.
        for depth in 1..=depth {
            let search = prepare(depth)?;
            report = ExhaustiveReport::new(search.space().clone());

            let mut failed = std::collections::BTreeMap::new();
            search.resume(
                &mut report,
                (Plan::from_seeds(0..0).jobs, Shard::WHOLE),
                &until_failure,
                &mut |branch| {
                    failed.extend(
                        (branch.totals.failed > 0).then(|| (branch.number, branch.totals.clone())),
                    );
                    ControlFlow::Continue(())
                },
            );
            // The first branch with a failure is the same for any number of threads.
            if let Some(finding) = failed.values().find_map(|totals| self.main_finding(totals)) {
                return Err(self.refutation(
                    finding,
                    format!("A schedule with {} failed", counted(finding.1.faults, "fault")),
                    passes,
                ));
            }
        }
        let conclusion = report.verdict(Shard::WHOLE).1;
        if report.is_passed() {
            Ok(SearchSummary::print(conclusion, report.totals()))
        } else {
            Err(self.unfinished(conclusion, &report.totals()))
        }
    }

    /// Repeats an exhaustive search with a changed scenario, and returns whether it passes.
    fn passes_exhaustive(&self, changed: &Scenario, model: &FaultModel, depth: u32) -> bool {
        (1..=depth).all(|depth| {
            let search = ExhaustiveSearch::new(
                changed,
                (model, depth),
                self.check_source(),
                self.search.sends_probes,
            );
            let Ok(search) = search else { return false };
            let mut report = ExhaustiveReport::new(search.space().clone());
            search.resume(
                &mut report,
                (Plan::from_seeds(0..0).jobs, Shard::WHOLE),
                &until_failure,
                &mut |_| ControlFlow::Continue(()),
            );
            report.is_passed()
        })
    }

    /// Returns the finding to report for a failed run. The test's own requirements come before the
    /// other built-in checks.
    fn main_finding<'t>(&self, totals: &'t SearchTotals) -> Option<(&'t String, &'t Finding)> {
        let mut stated = self
            .new_checks()
            .names()
            .into_iter()
            .chain(self.scenario.required.iter().map(|it| it.name))
            .map(str::to_owned)
            .chain(self.scenario.listed_checks());
        stated
            .find_map(|name| totals.findings.get_key_value(&name))
            .or(totals.findings.first_key_value())
    }
}

fn until_failure(has_failed: bool) -> ControlFlow<()> {
    if has_failed { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}
