//! Finds the point of no return, after which a run's failure was inevitable.
//!
//! The search forks the run at several points in time, continues each fork with different random
//! seeds, and counts how many of these continuations (*futures*) still fail.
//!
//! A future may run past the scenario's `duration`. Other random choices can delay a failure, and a
//! scenario that ends right after its failure, as a shrunk scenario does, would otherwise count
//! every delayed failure as a pass.
//!
//! Invariant: all continuations from one fork point share the same history. Scripted faults and
//! pinned choices belong to the scenario, so they are the same in every continuation.

use std::ops::ControlFlow;

use super::explore::{Plan, explore};
use crate::check::{Checks, Status};
use crate::event::Event;
use crate::ids::Step;
use crate::scenario::Scenario;
use crate::sim::host::{RunOptions, Session};
use crate::time::{Duration, Instant};
use crate::trial::checks_for;

/// The number of intervals into which the time before the failure is divided.
const INTERVALS: u64 = 12;
/// A failure counts as inevitable if at most this many continuations from a fork point pass.
const PASSING_MAX: u64 = 1;
/// The maximum number of bisection steps. This limit is enough to locate the point of no return to
/// within a few simulator steps.
const BISECTIONS_MAX: u32 = 10;

/// A point at which a run was forked, and the number of forked runs that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForkPoint {
    pub at: Instant,
    /// The step number of the first event after the fork point.
    pub step: Step,
    pub failing: u64,
}

/// Shows how a run's failure became more likely over time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PointOfNoReturn {
    /// The number of continuations tried at each fork point.
    pub futures: u64,
    /// The fork points in chronological order. The last fork point is at the time of the failure.
    pub moments: Vec<ForkPoint>,
    /// The two steps between which the failure became inevitable. At the first step of the pair,
    /// the run could still have passed.
    pub decided: Option<(Step, Step)>,
}

/// A paused run, together with the state of its checks.
#[derive(Clone)]
struct PausedRun {
    session: Session,
    checks: Checks,
}

impl PausedRun {
    fn advance(&mut self, at: Instant) {
        let checks = &mut self.checks;
        self.session.run_to_time(at, &mut |event, _| checks.observe(event));
    }

    fn fork_point(&self, failing: u64) -> ForkPoint {
        ForkPoint {
            at: self.session.world().now(),
            step: self.session.world().next_step(),
            failing,
        }
    }

    /// Continues the run once for each seed in `plan`, and returns how many of the continuations
    /// violate `check`. `end` is the end of the original run.
    fn count_failures(&self, check: &str, plan: &Plan, end: Instant) -> u64 {
        let is_violated = |checks: Checks| {
            checks
                .finish()
                .iter()
                .any(|result| result.name == check && result.status == Status::Violated)
        };
        let run_seed = |seed| {
            let Self { mut session, mut checks } = self.clone();
            session.world_mut().reseed(seed);
            // Evaluate the check at the original end first, because some checks look for work that
            // is unfinished at the end.
            session.run_to_time(end, &mut |event, _| checks.observe(event));
            is_violated(checks.clone()) || {
                session.run_to_end(&mut |event, _| checks.observe(event));
                is_violated(checks)
            }
        };
        let mut failing = 0;
        explore(plan, run_seed, |_, fails| {
            failing += u64::from(fails);
            ControlFlow::Continue(())
        });
        failing
    }
}

/// Searches for the point after which the run with `seed` inevitably violates `check`.
/// `continuations` is the number of continuations to try at each fork point. Returns `None` if the
/// run does not violate `check`.
#[must_use]
pub fn point_of_no_return(
    scenario: &Scenario,
    seed: u64,
    check: &str,
    continuations: u64,
) -> Option<PointOfNoReturn> {
    point_of_no_return_until(scenario, seed, check, continuations, &mut |_| {
        ControlFlow::Continue(())
    })
}

/// Like [`point_of_no_return`], but reports partial results to `progress`, which can cancel the
/// search. Returns `None` if the search is canceled before all fork points have been tried.
pub fn point_of_no_return_until(
    scenario: &Scenario,
    seed: u64,
    check: &str,
    continuations: u64,
    progress: &mut dyn FnMut(&[ForkPoint]) -> ControlFlow<()>,
) -> Option<PointOfNoReturn> {
    point_of_no_return_with_jobs(
        scenario,
        seed,
        check,
        continuations,
        Plan::from_seeds(0..0).jobs,
        progress,
    )
}

/// Like [`point_of_no_return_until`], but runs at most `jobs` continuations in parallel. The result
/// does not depend on `jobs`.
pub fn point_of_no_return_with_jobs(
    scenario: &Scenario,
    seed: u64,
    check: &str,
    continuations: u64,
    jobs: usize,
    progress: &mut dyn FnMut(&[ForkPoint]) -> ControlFlow<()>,
) -> Option<PointOfNoReturn> {
    let original = scenario.for_seed(seed);
    let begin = |scenario: &Scenario| PausedRun {
        session: Session::new(scenario, &RunOptions::from_seed(seed)),
        checks: checks_for(&original),
    };
    let end = failure_time(begin(&original), check)?;
    let plan = Plan { jobs, ..Plan::from_seeds(0..continuations) };
    let count_failing = |paused: &PausedRun| {
        paused.count_failures(check, &plan, Instant::ZERO.plus(original.duration))
    };
    let (mut paused, mut fork_points) = (begin(&extend_duration(&original, end)), Vec::new());
    let mut undecided = paused.clone();
    let is_decided = |failing: u64| failing + PASSING_MAX >= continuations;
    let mut decided = None;
    for number in 0..=INTERVALS {
        paused.advance(Instant(end.0 * number / INTERVALS));
        let failing = count_failing(&paused);
        fork_points.push(paused.fork_point(failing));
        if progress(&fork_points).is_break() {
            return None;
        }
        if !is_decided(failing) {
            (undecided, decided) = (paused.clone(), None);
        } else if decided.is_none() {
            decided = Some(paused.session.world().now());
        }
    }
    // Bisect between the last fork point at which the run could still pass and the next fork point.
    let decided = decided
        .filter(|_| fork_points.iter().any(|fork_point| !is_decided(fork_point.failing)))
        .map(|decided| {
            let mut late = decided;
            let mut step = Step(0);
            for _ in 0..BISECTIONS_MAX {
                // The caller has already received the result for every fork point. Let it cancel
                // the bisection if that result is precise enough.
                if progress(&fork_points).is_break() {
                    break;
                }
                let early = undecided.session.world().now();
                let half = Duration(late.since(early).0 / 2);
                if half == Duration::ZERO {
                    break;
                }
                let mut middle = undecided.clone();
                middle.advance(early.plus(half));
                if is_decided(count_failing(&middle)) {
                    late = early.plus(half);
                    step = middle.session.world().next_step();
                } else {
                    undecided = middle;
                }
            }
            if step == Step(0) {
                let mut paused = undecided.clone();
                paused.advance(late);
                step = paused.session.world().next_step();
            }
            (undecided.session.world().next_step(), step)
        });
    Some(PointOfNoReturn { futures: continuations, moments: fork_points, decided })
}

/// Returns a copy of the scenario that leaves enough time for a delayed repetition of the failure
/// at `failed_at`. The workload and the faults are unchanged, so the added time is quiet.
fn extend_duration(scenario: &Scenario, failed_at: Instant) -> Scenario {
    // The checks of progress wait for another `heal-time` whenever a coordinator moves. A failure
    // that occurs sooner than `heal-time` does not involve those checks, and gets a margin in
    // proportion to its time.
    let margin = scenario.heal_time.min(failed_at.since(Instant::ZERO));
    let duration = scenario.duration.max(failed_at.plus(margin).plus(margin).since(Instant::ZERO));
    let mut longer = Scenario { duration, ..scenario.clone() };
    // Shrinking and swarm testing disable a client by delaying its start until the end of the run.
    // Keep such a client disabled.
    let end = Instant::ZERO.plus(scenario.duration);
    let producers = longer.producers.iter_mut().map(|producer| &mut producer.start);
    let starts = producers.chain(longer.consumers.iter_mut().map(|consumer| &mut consumer.start));
    for start in starts.filter(|start| **start > failed_at && start.plus(Duration(1)) >= end) {
        *start = Instant::ZERO.plus(duration).plus(Duration(1));
    }
    longer
}

/// Returns the time at which the run violates `check`.
fn failure_time(mut paused: PausedRun, check: &str) -> Option<Instant> {
    let mut times: Vec<Instant> = Vec::new();
    let checks = &mut paused.checks;
    paused.session.run_to_end(&mut |event: &Event, _| {
        times.push(event.at);
        checks.observe(event);
    });
    let results = paused.checks.finish();
    let violated =
        results.iter().find(|result| result.name == check && result.status == Status::Violated)?;
    let step = violated.step.and_then(|step| usize::try_from(step.0).ok());
    step.and_then(|step| times.get(step)).or(times.last()).copied()
}
