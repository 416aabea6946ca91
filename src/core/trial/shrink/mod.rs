//! Shrinks a failing scenario to a small example that fails in the same way.
//!
//! The search removes faults, brokers, clients, records and settings, rounds times, and disables
//! any randomness that the failure does not need.
//!
//! A candidate is a [`Document`], which shares its unchanged values with the best scenario so far.
//! No candidate is parsed, and one that changes only the faults or the duration starts from a fork.
//!
//! Invariant: a candidate scenario is accepted only after it has been run and has failed in the
//! same way as the original.
//!
//! | module | purpose |
//! |---|---|
//! | `start` | selects the keys from which the search starts |
//! | `scripted` | converts random faults and generated records into scripted ones |
//! | `edits`, `cluster` | generate the candidate changes |
//! | `symptom` | decides whether a candidate fails in the same way as the original |
//! | `finding` | keeps the verdict of the finding that a command follows |
//! | `passes` | orders the changes |
//! | `search` | keeps the first candidate that fails |
//! | `runner` | runs candidates in parallel, within a budget |
//! | `schedule` | writes the faults and sends that a search added into a scenario |
//! | `workload` | shrinks the faults and the workload of a counterexample, but not its settings |
//! | `faults` | shrinks only the faults, for a diagnosis |
//! | `custom` | shrinks scenarios that fail a custom test |

mod cluster;
mod custom;
mod edits;
mod faults;
pub(crate) mod finding;
mod passes;
mod runner;
mod schedule;
mod scripted;
mod search;
mod start;
mod symptom;
mod workload;

use std::fmt;
use std::ops::ControlFlow;

use crate::check::CheckId;

pub use self::custom::{Test, TestOutcome, shrink_by};
pub(super) use self::faults::shrink_faults;
use self::runner::Runner;
pub(super) use self::schedule::{
    AddedFault, AddedSend, Schedule, ending_at, with_failed_property, with_first_faults,
};
#[doc(hidden)]
pub use self::scripted::scripted as fault_document;
use self::search::{Attempt, BUDGET, Search};
use self::start::{keys_for_seed, until_failure};
use self::symptom::{RunConfig, Symptom};
pub(super) use self::workload::shrink_workload;
use super::Trial;
use super::batch::{COUNTS, Failure};
use super::explore::Plan;
use super::verdict::guarantees::requires;
use crate::check::Status;
use crate::scenario::internal::{
    followed_check, matches_text_with_any_seed, resolve, resolved, set_expectation,
};
use crate::scenario::{Document, Expectation, Scenario};
use crate::time::Duration;

/// The behavior that the shrunk scenario must still reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The named check is violated, with the same [`ViolationKind`](crate::check::ViolationKind) as
    /// in the original run. The name can also be that of a required guarantee, or of the rule
    /// `skipped` or `leaderless`.
    Violated(String),
    /// Records are stored or consumed more than once.
    Twice,
    /// A client makes no progress for at least this long. If the faults cause the wait in the
    /// original run, the client must not wait when the faults are removed from the shrunk scenario.
    /// Otherwise, the shrunk scenario has no faults.
    Waited(Duration),
    /// An acknowledged record is lost, whether or not the loss violates a check. If the original
    /// run loses no such record, the goal is its loss of a record that was sent with `acks=0`, or
    /// else a record that a consumer skipped.
    Lost,
}

impl Goal {
    /// Returns the goal of losing a record, whether or not the configuration guarantees durability.
    #[must_use]
    pub fn lost() -> Self {
        Self::Lost
    }

    /// Returns the check that corresponds to the goal.
    fn check(&self) -> Option<&str> {
        match self {
            Self::Violated(name) => Some(name),
            Self::Lost => Some(CheckId::AnyAckDurable.name()),
            Self::Twice => Some(CheckId::NoDuplicates.name()),
            Self::Waited(_) => None,
        }
    }
}

/// The size of the smallest run found so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    pub events: u64,
    /// The number of faults, including random faults.
    pub faults: usize,
    /// The number of faults that the scenario's `[chaos]` table generates.
    pub random_faults: usize,
    /// The number of pinned choices.
    pub pins: usize,
    /// The number of producers and consumers.
    pub clients: usize,
    /// The number of runs that the search has tried.
    pub runs: u64,
}

/// The result of shrinking a scenario.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The shrunk scenario, including its name, description, seed and expected result.
    pub scenario: Scenario,
    /// The number of events in the original run.
    pub before: u64,
    pub size: Size,
    /// Sentences that the user needs in order to interpret the result, such as a notice that no
    /// fault causes the failure.
    pub notes: Vec<String>,
}

/// The reason why a scenario could not be shrunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShrinkError {
    /// The run does not show the behavior that [`Goal`] requires. `shows` lists the checks that the
    /// run does violate.
    NotShown { seed: u64, shows: Vec<&'static str> },
    /// Parts of the scenario cannot be expressed as text, so no scenario file can reproduce the
    /// run.
    NotInText,
}

impl fmt::Display for ShrinkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotShown { seed, shows: violated } if violated.is_empty() => {
                write!(f, "seed {seed:#x} violates no check")
            }
            Self::NotShown { seed, shows: violated } => {
                write!(
                    f,
                    "seed {seed:#x} does not reproduce the requested failure; it violates {}",
                    violated.join(", ")
                )
            }
            Self::NotInText => {
                write!(
                    f,
                    "parts of this scenario cannot be written as TOML, so no scenario file can \
                     reproduce the run"
                )
            }
        }
    }
}

impl std::error::Error for ShrinkError {}

impl Failure {
    /// Searches for the smallest scenario that reproduces this failure. `scenario` must be the
    /// scenario that produced the failure.
    ///
    /// # Errors
    ///
    /// Returns an error if the run does not reproduce the failure or if the scenario cannot be
    /// expressed as text.
    pub fn shrink(&self, scenario: &Scenario) -> Result<Shrunk, ShrinkError> {
        self.shrink_with_jobs(scenario, Plan::from_seeds(0..0).jobs)
    }

    /// Like [`Failure::shrink`], but runs at most `jobs` candidate scenarios in parallel.
    ///
    /// # Errors
    ///
    /// Returns an error if the run does not reproduce the failure or if the scenario cannot be
    /// expressed as text.
    pub fn shrink_with_jobs(
        &self,
        scenario: &Scenario,
        jobs: usize,
    ) -> Result<Shrunk, ShrinkError> {
        if self.check == COUNTS {
            return Err(ShrinkError::NotShown { seed: self.seed, shows: Vec::new() });
        }
        shrink_with_jobs(
            scenario,
            self.seed,
            &Goal::Violated(self.check.to_owned()),
            jobs,
            &mut |_| ControlFlow::Continue(()),
        )
    }
}

/// Shrinks the run of `scenario` with `seed` while preserving `goal`, using all cores.
///
/// `progress` is called whenever a smaller run is found. If `progress` returns
/// `ControlFlow::Break`, the search stops and returns the best result so far.
///
/// # Errors
///
/// Returns an error if the run does not reproduce the goal or if the scenario cannot be expressed
/// as text.
pub fn shrink(
    scenario: &Scenario,
    seed: u64,
    goal: &Goal,
    progress: &mut dyn FnMut(&Size) -> ControlFlow<()>,
) -> Result<Shrunk, ShrinkError> {
    shrink_with_jobs(scenario, seed, goal, Plan::from_seeds(0..0).jobs, progress)
}

/// Like [`shrink`], but runs at most `jobs` candidate scenarios in parallel. The result does not
/// depend on `jobs`.
///
/// # Errors
///
/// Returns an error if the run does not reproduce the goal or if the scenario cannot be expressed
/// as text.
pub fn shrink_with_jobs(
    scenario: &Scenario,
    seed: u64,
    goal: &Goal,
    jobs: usize,
    progress: &mut dyn FnMut(&Size) -> ControlFlow<()>,
) -> Result<Shrunk, ShrinkError> {
    shrink_until(scenario, seed, goal, jobs, &|| false, progress)
}

/// Like [`shrink_with_jobs`], but calls `is_canceled` after every candidate, whether or not the
/// candidate is smaller. Once that function returns `true`, the search takes only a few more runs
/// and returns its best result so far.
///
/// # Errors
///
/// Returns an error if the run does not reproduce the goal or if the scenario cannot be expressed
/// as text.
pub fn shrink_until(
    scenario: &Scenario,
    seed: u64,
    goal: &Goal,
    jobs: usize,
    is_canceled: &dyn Fn() -> bool,
    progress: &mut dyn FnMut(&Size) -> ControlFlow<()>,
) -> Result<Shrunk, ShrinkError> {
    let Some((symptom, original)) = Symptom::find(scenario, seed, goal) else {
        let checks = Trial::new(scenario).keep_trace(false).run(seed).checks;
        let violated =
            checks.iter().filter(|check| check.status == Status::Violated).map(|check| check.name);
        return Err(ShrinkError::NotShown { seed, shows: violated.collect() });
    };
    let mut keys = keys_for_seed(scenario, seed, &[]).ok_or(ShrinkError::NotInText)?;
    keep_requirements_of(goal, scenario, &mut keys);
    let mut notes = Vec::new();
    if let Some(wait) = symptom.wait_without_faults() {
        keys.retain(|key| key != "faults" && key != "chaos");
        notes.push(format!(
            "No fault causes this wait: the client waits for {} in a run without faults. The \
             shrunk scenario therefore has no faults. To shrink a wait that a fault causes, ask \
             for a longer wait.",
            Duration::from_millis(wait.as_millis())
        ));
    }
    let evaluate = |attempt: Attempt<'_>| {
        // An earlier edition has other rules and defaults, so its failure could need another fix.
        if followed_check(scenario).is_some() && attempt.scenario.edition != scenario.edition {
            return (None, 0);
        }
        symptom.test(attempt)
    };
    let measure = |keys: Document| {
        let candidate = resolve(&keys, scenario, &[]).ok()?;
        Some((keys, evaluate(Attempt { seed, ..Attempt::new(&candidate) }).0?))
    };
    let start = original
        .failed_at
        .and_then(|failed_at| until_failure(&keys, scenario, failed_at))
        .and_then(measure);
    let start = start.or_else(|| measure(keys)).ok_or(ShrinkError::NotInText)?;
    let before = original.events;
    let mut runner = Runner::new(jobs, BUDGET);
    runner.is_canceled = is_canceled;
    let mut search = Search::new(scenario, start, &evaluate, runner, progress);
    search.run();
    if followed_check(scenario).is_some() || is_unrecovered(&search.best, scenario) {
        search.end_faults();
    }

    let was_canceled = is_canceled();
    let size = search.size();
    let scenario = describe(search.best, scenario, seed, goal, &symptom);
    if was_canceled {
        notes.push(
            "The search was stopped early, so this is the smallest scenario so far. To continue, \
             shrink that scenario."
                .to_owned(),
        );
        return Ok(Shrunk { scenario, before, size, notes });
    }
    if scenario.chaos.is_some() {
        notes.push(
            "The shrunk scenario still has a [chaos] table, because the search did not reproduce \
             the failure with scripted faults."
                .to_owned(),
        );
    }
    for fault in
        search.measurement.unused_faults.iter().filter_map(|index| scenario.faults.get(*index))
    {
        notes.push(format!(
            "This fault has no measurable effect, but the failure did not occur without it: {}",
            fault.text
        ));
    }
    Ok(Shrunk { scenario, before, size, notes })
}

/// Returns a scenario that has the same events as the run of `scenario` with `seed`, but in which
/// every random fault is a scripted fault. Nothing is shrunk, and the expected result is kept.
///
/// # Errors
///
/// Returns an error if the scenario cannot be expressed as text.
pub fn script_random_faults(scenario: &Scenario, seed: u64) -> Result<Scenario, ShrinkError> {
    let script = || {
        let mut keys =
            keys_for_seed(scenario, seed, &[]).filter(|_| matches_text_with_any_seed(scenario))?;
        set_expectation(&mut keys, &super::verdict::expectation::for_file(scenario));
        let scripted =
            scripted::with_scripted_faults(&keys, &resolve(&keys, scenario, &[]).ok()?, None)?;
        resolve(&scripted, scenario, &scenario.for_seed(seed).topics).ok()
    };
    script().ok_or(ShrinkError::NotInText)
}

fn is_unrecovered(keys: &Document, original: &Scenario) -> bool {
    resolve(keys, original, &[])
        .is_ok_and(|it| Trial::new(&it).keep_trace(false).run(it.seed).verdict.is_unrecovered)
}

/// Removes the requirements that are not the goal, because a smaller run may not test them.
fn keep_requirements_of(goal: &Goal, scenario: &Scenario, keys: &mut Document) {
    let own = resolved(scenario).required().iter().filter(|it| Some(it.name) == goal.check());
    let own = Vec::from_iter(own.map(ToString::to_string));
    if own.is_empty() {
        keys.remove("require");
    } else {
        keys.set("require", own);
    }
}

/// Allows the other problems that fail the shrunk run, such as skipped records or a violation that
/// only its recovery phase shows.
fn allow_remaining_problems(scenario: &Scenario, expect: &mut Expectation) {
    let scenario = &Scenario { expect: expect.clone(), ..scenario.clone() };
    let verdict = Trial::new(scenario).keep_trace(false).run(scenario.seed).verdict;
    let allowed: std::collections::BTreeSet<_> =
        verdict.failures.iter().filter_map(super::verdict::FailureReason::allowance).collect();
    expect.allow = allowed.into_iter().collect();
    let violated = verdict
        .failures
        .iter()
        .filter(|it| it.is_violated_check() && !requires(scenario, it.check));
    expect.violated.extend(violated.map(|failure| failure.check.to_owned()));
    expect.is_stated = !(expect.allow.is_empty() && expect.violated.is_empty());
}

/// Adds a name, a description and the expected result to the shrunk scenario.
fn describe(
    mut keys: Document,
    original: &Scenario,
    seed: u64,
    goal: &Goal,
    symptom: &Symptom,
) -> Scenario {
    let scenario = resolve(&keys, original, &[])
        .expect("the smallest failing scenario has already been resolved and run");
    // The expectation names the goal's check, so that `run` reports the violation even if no
    // guarantee covers it.
    let run_result = RunConfig {
        forced_check: goal.check(),
        keeps_client_summary: true,
        recovers: symptom.recovers,
    }
    .run_to_end(&scenario, scenario.seed);
    let violation = goal.check().and_then(|check| run_result.violation(check));
    let name = match (goal, violation) {
        (Goal::Twice, _) => "duplicates",
        (Goal::Waited(_), _) => "a-long-wait",
        (_, Some(violation)) => violation.name,
        (Goal::Violated(rule), None) => rule,
        (_, None) => "a-lost-record",
    };
    keys.set("name", name);
    let violated = run_result.checks.iter().filter(|check| {
        check.status == Status::Violated && check.decides && !requires(&scenario, check.name)
    });
    let violated: Vec<String> = violated.map(|check| check.name.to_owned()).collect();
    let mut expect =
        Expectation { is_stated: !violated.is_empty(), violated, ..Expectation::default() };
    // The remaining problems are allowed, so that `run` passes for as long as it reproduces the
    // failure.
    allow_remaining_problems(&scenario, &mut expect);
    set_expectation(&mut keys, &finding::keep_failing(original, seed, expect));
    let undescribed = resolve(&keys, original, &[]);
    let description = violation
        .map(|violation| violation.detail.clone())
        .or_else(|| symptom.describe(&run_result));
    keys = keys.with_some("story", description);
    // If the text exceeds the limits for a scenario description, return the scenario without a
    // description.
    resolve(&keys, original, &[]).or(undescribed).unwrap_or(scenario)
}

crate::former_names::aliases!(trial::shrink);
