//! Assertions that run a range of seeds and report a failure with the scenario and command that
//! reproduce it.

use std::ops::{ControlFlow, Range, RangeBounds};

use tribunal_core::internal::{Example, FailingRun, Limits};

use super::whole_test::defer_unexercised;
use crate::check::CustomCheck;
use crate::check::Harm;
use crate::scenario::Scenario;
use crate::trial::batch::{Batch, Failure, FailureKey, run_seeds};
use crate::trial::explore::seed_range;
use crate::trial::shrink::Goal;
use crate::trial::verdict::Verdict;
use crate::trial::{Outcome, TestFailure, Trial};

/// The total number of events that shrinking may simulate. Simulating this many events takes a few
/// seconds, even in an unoptimized build.
const EVENTS_MAX: u64 = 300_000;

/// A function that runs a scenario with a range of seeds.
pub(super) type Evaluator<'a> = dyn Fn(&Scenario, Range<u64>) -> Batch + Sync + 'a;

/// A function that runs a scenario with the scenario's own seed and keeps the trace.
pub(super) type RecordingRun<'a> = dyn Fn(&Scenario) -> Outcome + Sync + 'a;

/// The subject of an assertion: Kafka's guarantees, a custom check or a service.
pub(super) struct Subject<'a> {
    pub evaluate: &'a Evaluator<'a>,
    pub trace: &'a RecordingRun<'a>,
    /// The name of the custom check, if there is one.
    pub custom_name: Option<&'static str>,
}

/// The way in which a test reports its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Returns the first failure as it is. Doubts are ignored, because a generated scenario often
    /// tests little.
    Check,
    /// Shrinks the first failure. The test also fails if every run has a doubt.
    Assert,
}

impl Subject<'_> {
    /// Runs the seeds and returns the first failure.
    #[track_caller]
    pub fn test(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        mode: Mode,
    ) -> Result<(), TestFailure> {
        let first = seeds.start;
        let mut batch = (self.evaluate)(scenario, seeds);
        if mode == Mode::Check {
            defer_unexercised(&mut batch, scenario, self.custom_name);
        }
        if mode == Mode::Assert && batch.failed == 0 {
            let verdict = Verdict::from_batch(&batch);
            // Seeds differ, so some of them may test less than others.
            let counts = batch.run_counts();
            let is_occasional =
                (1..batch.seeds).contains(&counts.doubts) && counts.unrecovered == 0;
            for detail in verdict.doubts().into_iter().skip(is_occasional.into()).map(str::to_owned)
            {
                batch.add_failure(
                    Failure { seed: first, check: "doubts", detail },
                    Harm::NothingTested,
                );
            }
            if is_occasional || !batch.losses.is_empty() {
                eprintln!("{}", verdict.conclusion());
            }
        }
        let Some((failure, kind)) = batch.failures_with_kinds().next() else { return Ok(()) };
        let runs = format!(
            "{} of {} seeds failed, starting with seed {}",
            batch.failed, batch.seeds, failure.seed
        );
        let report = |scenario| {
            TestFailure::new(
                failure.clone(),
                kind.is_none_or(|kind| kind.harm != Harm::NothingTested).then_some(runs),
                scenario,
            )
        };
        if !kind.is_none_or(FailureKey::can_be_rerun) {
            return Err(report(scenario.clone()));
        }
        let can_shrink =
            mode == Mode::Assert && !kind.is_some_and(|kind| kind.harm.is_error_in_test());
        let report = match can_shrink.then(|| self.shrink(scenario, failure)).flatten() {
            Some(shrunk) => report(shrunk).showing_scenario(true),
            None => {
                // The scenario's text alone must reproduce the run. A scenario that cannot be
                // expressed as text keeps its text.
                let in_text = scenario
                    .as_one_file(failure.seed)
                    .and_then(|scenario| scenario.with_seed(failure.seed));
                report(
                    in_text.unwrap_or_else(|_| Scenario { seed: failure.seed, ..scenario.clone() }),
                )
            }
        };
        Err(report.with_replay(self.trace))
    }

    /// Returns a small scenario with the same failure, or `None` if the run is not reproducible.
    /// `ServiceTrial::verify` can diagnose that problem.
    fn shrink(&self, scenario: &Scenario, failure: &Failure) -> Option<Scenario> {
        let goal = &Goal::Violated(failure.check.to_owned());
        let run = FailingRun { scenario, seed: failure.seed, goal, replay: Some(self.trace) };
        let example =
            Example::find(run, Limits::new(EVENTS_MAX), &mut |_| ControlFlow::Continue(()));
        example.ok().map(|example| example.scenario)
    }
}

/// Checks Kafka's guarantees for a range of seeds. The batch also fails if no record was
/// acknowledged or read, because then no guarantee was tested.
fn check_guarantees(scenario: &Scenario, seeds: Range<u64>) -> Batch {
    let first = seeds.start;
    let mut batch = run_seeds(scenario, seeds);
    if batch.seeds > 0 && batch.failed == 0 && batch.counts.acked == 0 && batch.counts.reads == 0 {
        batch.add_untested(first, "records", "no record was acknowledged or read");
    }
    batch
}

const GUARANTEES: Subject<'static> = Subject {
    evaluate: &check_guarantees,
    trace: &|scenario| crate::trial::run(scenario, scenario.seed),
    custom_name: None,
};

#[track_caller]
fn test_with<C: CustomCheck>(
    scenario: &Scenario,
    seeds: Range<u64>,
    mode: Mode,
    check: &(impl Fn() -> C + Sync),
) -> Result<(), TestFailure> {
    let evaluate = |scenario: &Scenario, seeds: Range<u64>| {
        Trial::new(scenario).with_check(check).run_seeds(seeds)
    };
    let trace = |scenario: &Scenario| Trial::new(scenario).with_check(check).run(scenario.seed);
    Subject { evaluate: &evaluate, trace: &trace, custom_name: Some(check().name()) }
        .test(scenario, seeds, mode)
}

/// Runs a scenario with every seed in `seeds` and checks Kafka's guarantees.
///
/// Inside `proptest!`, propagate the error with `?` so that proptest shrinks the generated
/// scenario. See the [module documentation](super) for an example.
///
/// # Errors
///
/// Returns the first failure if a guarantee is violated, the scenario's expectation is not met, or
/// nothing was tested. The error includes a command that replays the failing run.
#[track_caller]
pub fn check_seeds(scenario: &Scenario, seeds: impl RangeBounds<u64>) -> Result<(), TestFailure> {
    GUARANTEES.test(scenario, seed_range(seeds), Mode::Check)
}

/// Like [`check_seeds`], but also runs a custom check.
///
/// # Errors
///
/// Returns an error in the same cases as [`check_seeds`]. Also returns an error if the custom check
/// is violated or if no run exercises it. With the strategies of this module, that is decided for
/// the [whole test](super::whole_test).
#[track_caller]
pub fn check_seeds_with<C: CustomCheck>(
    scenario: &Scenario,
    seeds: impl RangeBounds<u64>,
    check: impl Fn() -> C + Sync,
) -> Result<(), TestFailure> {
    test_with(scenario, seed_range(seeds), Mode::Check, &check)
}

/// Runs a scenario with every seed in `seeds` on all cores, and panics with a shrunk scenario if a
/// run fails.
///
/// The panic message contains the smallest scenario that still fails in the same way, along with a
/// command to replay it.
///
/// For scenarios generated by proptest, use [`check_seeds`] instead. This function would shrink
/// every failing case a second time.
///
/// ```should_panic
/// use tribunal::{Duration, Scenario, testing};
///
/// // With acks=1, a power failure on the leader loses acknowledged records that were not yet
/// // replicated or synced.
/// let scenario = Scenario::builder("orders")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("p1", "orders", |producer| producer.config("acks", 1).records_per_second(100))
///     .consumer("c1", |consumer| consumer.group("billing").subscribe(["orders"]))
///     .fault(|fault| {
///         fault
///             .at(Duration::from_secs(4))
///             .power_off("leader(orders-0)")
///             .restart_after(Duration::from_secs(2))
///     })
///     .must_hold("any-ack-durable")
///     .build()?;
/// testing::assert_passed(&scenario, 0..50);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
///
/// # Panics
///
/// Panics if [`check_seeds`] would return an error, or if every run has a
/// [doubt](crate::Verdict::doubts).
#[track_caller]
pub fn assert_passed(scenario: &Scenario, seeds: impl RangeBounds<u64>) {
    assert_ok(GUARANTEES.test(scenario, seed_range(seeds), Mode::Assert));
}

/// Like [`assert_passed`], but also runs a custom check.
///
/// # Panics
///
/// Panics if [`check_seeds_with`] would return an error.
#[track_caller]
pub fn assert_passed_with<C: CustomCheck>(
    scenario: &Scenario,
    seeds: impl RangeBounds<u64>,
    check: impl Fn() -> C + Sync,
) {
    assert_ok(test_with(scenario, seed_range(seeds), Mode::Assert, &check));
}

/// Panics with the failure report as the entire message. Using `expect` would add a prefix.
#[track_caller]
pub(super) fn assert_ok(result: Result<(), TestFailure>) {
    if let Err(failure) = result {
        panic!("{failure}");
    }
}
