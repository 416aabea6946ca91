//! Shrinks a failing run to a small example of the same failure.
//!
//! An example is the user's own cluster with everything removed that the failure does not need:
//!
//! * It is the same failure. It has the same finding and the same cause, and the change that repairs
//!   the full run repairs it too.
//! * The settings and the replication factors stay. Faults, records, clients, topics, time and brokers
//!   without a part in the failure go.
//! * It could happen. Faults end if they ended before, and the partitioner places the records.
//! * It reads like a lesson, with round times and named records.
//!
//! Invariant: a candidate scenario is accepted only after it has been run and has failed in the
//! same way as the original.
//!
//! | module | purpose |
//! |---|---|
//! | `start`, `scripted` | write the run as a scenario without options or random faults |
//! | `edits` | generates the candidate scenarios |
//! | `passes`, `timing` | order the edits |
//! | `reducer` | keeps the first candidate that fails, for an example and for a trigger |
//! | `observation`, `same_failure` | run a candidate, and compare its failure with the original |
//! | `example` | combines these parts, and names the result |
//! | `custom` | shrinks scenarios that fail a custom test |
//! | `schedule` | writes the faults and sends that a search added into a scenario |
//!
//! Tests: `tests/runs/search/shrink.rs` and `tests/runs/search/examples.rs`.

mod custom;
mod edits;
pub(crate) mod example;
mod observation;
mod passes;
pub(crate) mod reducer;
mod same_failure;
mod schedule;
mod scripted;
mod start;
mod timing;

use std::fmt;
use std::ops::ControlFlow;

pub use self::custom::{Test, TestOutcome, shrink_by};
use self::example::{Example, FailingRun};
use self::reducer::Limits;
pub(super) use self::schedule::{AddedFault, AddedSend, Schedule, with_failed_property};
use self::start::{keys_for_seed, replay_of};
use super::batch::{COUNTS, Failure};
use super::explore::Plan;
use crate::check::CheckId;
use crate::scenario::Scenario;
use crate::scenario::internal::{followed_check, matches_text_with_any_seed};
use crate::time::Duration;

/// The number of events that shrinking may simulate if the user has asked for it. Simulating this
/// many events takes about a minute of CPU time.
const BUDGET: u64 = 40_000_000;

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
    pub(crate) fn check(&self) -> Option<&str> {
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
    let run = FailingRun { scenario, seed, goal, replay: None };
    let example = Example::find(run, Limits { events: BUDGET, jobs, is_canceled }, progress)?;
    let Example { before, size, .. } = example;
    // A command follows a finding, and its result keeps the verdict of that finding.
    let scenario = if example.fails && followed_check(scenario).is_none() {
        example.expecting(goal)
    } else {
        example.scenario
    };
    let mut notes = Vec::new();
    if !example.is_complete {
        notes.push(
            "The search was stopped early, so this is the smallest scenario so far. To continue, \
             shrink that scenario."
                .to_owned(),
        );
        return Ok(Shrunk { scenario, before, size, notes });
    }
    if matches!(goal, Goal::Waited(_)) && size.faults == 0 {
        notes.push(
            "No fault causes this wait, so the shrunk scenario has no faults. To shrink a wait that \
             a fault causes, ask for a longer wait."
                .to_owned(),
        );
    }
    if scenario.chaos.is_some() {
        notes.push(
            "The shrunk scenario still has a [chaos] table, because the search did not reproduce \
             the failure with scripted faults."
                .to_owned(),
        );
    }
    for fault in example.unused_faults.iter().filter_map(|index| scenario.faults.get(*index)) {
        notes.push(format!(
            "This fault has no measurable effect, but the failure did not occur without it: {}",
            fault.description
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
            keys_for_seed(scenario, seed).filter(|_| matches_text_with_any_seed(scenario))?;
        keys.set_expectation(&tribunal_scenario::internal::for_file(scenario));
        let scripted = scripted::with_scripted_faults(&keys, &replay_of(scenario, &keys)?)?;
        replay_of(scenario, &scripted)
    };
    script().ok_or(ShrinkError::NotInText)
}
