//! Finds the point of no return, after which a run's failure was inevitable.
//!
//! The search forks the run at several points in time, continues each fork with different random seeds, and counts how many of
//! these continuations (*futures*) still fail.
//!
//! A future may run past the scenario's `duration`. Other random choices can delay a failure, and a scenario that ends right after
//! its failure, as a shrunk scenario does, would otherwise count every delayed failure as a pass.
//!
//! Invariant: all continuations from one fork point share the same history. Scripted faults and pinned choices belong to the
//! scenario, so they are the same in every continuation.

use std::ops::ControlFlow;

use super::explore::{Plan, explore};
use crate::check::{Checks, Status};
use crate::event::Event;
use crate::ids::Step;
use crate::scenario::Scenario;
use crate::sim::host::{RunOptions, Session};
use crate::time::{Duration, Instant};

/// The number of intervals into which the time before the failure is divided.
const MOMENTS: u64 = 12;
/// A failure counts as inevitable if at most this many continuations from a fork point pass.
const SPARED: u64 = 1;
/// The maximum number of bisection steps. This limit is enough to locate the point of no return to within a few simulator steps.
const HALVINGS: u32 = 10;

/// A point at which a run was forked, and the number of forked runs that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DoomedMoment {
    pub at: Instant,
    /// The step number of the first event after the fork point.
    pub step: Step,
    pub failing: u64,
}

/// Shows how a run's failure became more likely over time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doom {
    /// The number of continuations tried at each fork point.
    pub futures: u64,
    /// The fork points in chronological order. The last fork point is at the time of the failure.
    pub moments: Vec<DoomedMoment>,
    /// The two steps between which the failure became inevitable. At the first step of the pair, the run could still have passed.
    pub decided: Option<(Step, Step)>,
}

/// A paused run, together with the state of its checks.
#[derive(Clone)]
struct Frame {
    session: Session,
    checks: Checks,
}

impl Frame {
    fn advance(&mut self, at: Instant) {
        let checks = &mut self.checks;
        self.session.run_to_time(at, &mut |event, _| checks.observe(event));
    }

    fn moment(&self, failing: u64) -> DoomedMoment {
        DoomedMoment { at: self.session.world().now(), step: self.session.world().next_step(), failing }
    }

    /// Continues the run once for each seed in `plan`, and returns how many of the continuations violate `check`. `end` is the end
    /// of the original run.
    fn failing(&self, check: &str, plan: &Plan, end: Instant) -> u64 {
        let is_violated =
            |checks: Checks| checks.finish().iter().any(|result| result.name == check && result.status == Status::Violated);
        let one = |seed| {
            let Self { mut session, mut checks } = self.clone();
            session.world_mut().change_luck(seed);
            // Evaluate the check at the original end first, because some checks look for work that is unfinished at the end.
            session.run_to_time(end, &mut |event, _| checks.observe(event));
            is_violated(checks.clone()) || {
                session.run_to_end(&mut |event, _| checks.observe(event));
                is_violated(checks)
            }
        };
        let mut failing = 0;
        explore(plan, one, |_, fails| {
            failing += u64::from(fails);
            ControlFlow::Continue(())
        });
        failing
    }
}

/// Searches for the point after which the run with `seed` inevitably violates `check`. `futures` is the number of continuations to
/// try at each fork point. Returns `None` if the run does not violate `check`.
#[must_use]
pub fn doom(scenario: &Scenario, seed: u64, check: &str, futures: u64) -> Option<Doom> {
    doom_until(scenario, seed, check, futures, &mut |_| ControlFlow::Continue(()))
}

/// Like [`doom`], but reports partial results to `progress`, which can cancel the search. Returns `None` if the search is canceled
/// before all fork points have been tried.
pub fn doom_until(
    scenario: &Scenario,
    seed: u64,
    check: &str,
    futures: u64,
    progress: &mut dyn FnMut(&[DoomedMoment]) -> ControlFlow<()>,
) -> Option<Doom> {
    doom_with_jobs(scenario, seed, check, futures, Plan::of(0..0).jobs, progress)
}

/// Like [`doom_until`], but runs at most `jobs` continuations in parallel. The result does not depend on `jobs`.
pub fn doom_with_jobs(
    scenario: &Scenario,
    seed: u64,
    check: &str,
    futures: u64,
    jobs: usize,
    progress: &mut dyn FnMut(&[DoomedMoment]) -> ControlFlow<()>,
) -> Option<Doom> {
    let original = scenario.drawn(seed);
    let begin = |scenario: &Scenario| Frame {
        session: Session::new(scenario, &RunOptions::of(seed)),
        checks: Checks::new(original.promises()),
    };
    let end = failure(begin(&original), check)?;
    let plan = Plan { jobs, ..Plan::of(0..futures) };
    let count_failing = |frame: &Frame| frame.failing(check, &plan, Instant::ZERO.plus(original.duration));
    let (mut frame, mut moments) = (begin(&prolonged(&original, end)), Vec::new());
    let mut open = frame.clone();
    let is_decided = |failing: u64| failing + SPARED >= futures;
    let mut decided = None;
    for number in 0..=MOMENTS {
        frame.advance(Instant(end.0 * number / MOMENTS));
        let failing = count_failing(&frame);
        moments.push(frame.moment(failing));
        if progress(&moments).is_break() {
            return None;
        }
        if !is_decided(failing) {
            (open, decided) = (frame.clone(), None);
        } else if decided.is_none() {
            decided = Some(frame.session.world().now());
        }
    }
    // Bisect between the last fork point at which the run could still pass and the next fork point.
    let decided = decided.filter(|_| moments.iter().any(|moment| !is_decided(moment.failing))).map(|decided| {
        let mut late = decided;
        let mut step = Step(0);
        for _ in 0..HALVINGS {
            // The caller has already received the result for every fork point. Let it cancel the bisection if that result is
            // precise enough.
            if progress(&moments).is_break() {
                break;
            }
            let early = open.session.world().now();
            let half = Duration(late.since(early).0 / 2);
            if half == Duration::ZERO {
                break;
            }
            let mut middle = open.clone();
            middle.advance(early.plus(half));
            if is_decided(count_failing(&middle)) {
                late = early.plus(half);
                step = middle.session.world().next_step();
            } else {
                open = middle;
            }
        }
        if step == Step(0) {
            let mut frame = open.clone();
            frame.advance(late);
            step = frame.session.world().next_step();
        }
        (open.session.world().next_step(), step)
    });
    Some(Doom { futures, moments, decided })
}

/// Returns a copy of the scenario that leaves enough time for a delayed repetition of the failure at `failed_at`. The workload and
/// the faults are unchanged, so the added time is quiet.
fn prolonged(scenario: &Scenario, failed_at: Instant) -> Scenario {
    // The checks of progress wait for another `heal-time` whenever a coordinator moves. A failure that occurs sooner than
    // `heal-time` does not involve those checks, and gets a margin in proportion to its time.
    let margin = scenario.heal_time.min(failed_at.since(Instant::ZERO));
    let duration = scenario.duration.max(failed_at.plus(margin).plus(margin).since(Instant::ZERO));
    let mut longer = Scenario { duration, ..scenario.clone() };
    // Shrinking and swarm testing disable a client by delaying its start until the end of the run. Keep such a client disabled.
    let end = Instant::ZERO.plus(scenario.duration);
    let producers = longer.producers.iter_mut().map(|producer| &mut producer.start);
    let starts = producers.chain(longer.consumers.iter_mut().map(|consumer| &mut consumer.start));
    for start in starts.filter(|start| **start > failed_at && start.plus(Duration(1)) >= end) {
        *start = Instant::ZERO.plus(duration).plus(Duration(1));
    }
    longer
}

/// Returns the time at which the run violates `check`.
fn failure(mut frame: Frame, check: &str) -> Option<Instant> {
    let mut times: Vec<Instant> = Vec::new();
    let checks = &mut frame.checks;
    frame.session.run_to_end(&mut |event: &Event, _| {
        times.push(event.at);
        checks.observe(event);
    });
    let results = frame.checks.finish();
    let violated = results.iter().find(|result| result.name == check && result.status == Status::Violated)?;
    let step = violated.step.and_then(|step| usize::try_from(step.0).ok());
    step.and_then(|step| times.get(step)).or(times.last()).copied()
}
