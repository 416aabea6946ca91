//! Replays a saved run with the rules of the simulator revision that produced it.
//!
//! A fingerprint, a trace, a session and every other saved run names its revision. The replay
//! attaches that revision to the scenario, and every scenario that is derived from it inherits the
//! revision. A scenario without a revision follows the latest rules of its edition.
//!
//! Tests: `tests/runs/replay/by_revision.rs`.

pub(crate) mod later;
mod options;

use thiserror::Error;

use crate::event::RunFacts;
use crate::scenario::internal::{former_versions, resolved, revision, with_revision};
use crate::scenario::{Scenario, ScenarioError, run_text};
use crate::trace::fingerprint::{Fingerprint, ScenarioDigest};
use crate::trace::internal::{FIRST_REPLAYABLE, writer_at};
use crate::trace::{REVISION, Trace};

/// The error for a run whose rules this release does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error(
    "simulator revision {revision} produced this run, but this release has only the rules up to \
     revision {REVISION}; upgrade Tribunal to repeat the run"
)]
#[non_exhaustive]
pub struct NewerRevision {
    pub revision: u32,
}

/// Returns whether this release can repeat the runs of a revision.
#[must_use]
pub fn is_replayable(revision: Option<u32>) -> bool {
    revision.is_some_and(|revision| (FIRST_REPLAYABLE..=REVISION).contains(&revision))
}

/// Returns the earlier revision whose rules a saved run needs, or `None` if the run gets the latest
/// rules.
pub fn earlier_revision(named: Option<u32>) -> Result<Option<u32>, NewerRevision> {
    match named {
        Some(revision) if revision > REVISION => Err(NewerRevision { revision }),
        _ => Ok(named.filter(|revision| is_replayable(named) && *revision != REVISION)),
    }
}

/// Prepares a scenario for the replay of a run that names a revision. If the run names none, the
/// scenario's own key `revision` applies.
pub fn at_revision(scenario: &Scenario, named: Option<u32>) -> Result<Scenario, NewerRevision> {
    Ok(match earlier_revision(named.or(resolved(scenario).declared_revision()))? {
        Some(earlier) => with_revision(scenario, earlier),
        None if revision(scenario).is_some() => with_revision(scenario, REVISION),
        None => scenario.clone(),
    })
}

/// Returns the revision to save with a run of `scenario`.
#[must_use]
pub fn run_revision(scenario: &Scenario) -> u32 {
    revision(scenario).unwrap_or(REVISION)
}

/// Records in a new trace which revision's rules its scenario followed, and how the run was
/// evaluated.
#[must_use]
pub fn stamp(mut trace: Trace, scenario: &Scenario) -> Trace {
    options::save(scenario, &mut trace);
    Trace { written_by: writer_at(run_revision(scenario)), ..trace }
}

/// Like [`Scenario::from_run`], with the rules of the trace's revision. A trace of a newer revision
/// must still open, so its scenario gets the latest rules.
pub fn trace_scenario(trace: &Trace, run: &RunFacts) -> Result<Scenario, ScenarioError> {
    let scenario = options::restore(trace, Scenario::from_run(run)?);
    Ok(at_revision(&scenario, trace.revision()).unwrap_or(scenario))
}

/// Returns the former version of a built-in scenario that a fingerprint names, or `None` if it names
/// the current version or an unknown one. The digest includes the command's options, which
/// `apply_options` applies. The result does not have those options.
#[must_use]
pub fn recorded_version(
    unmodified: &Scenario,
    seed: Option<u64>,
    fingerprint: &Fingerprint,
    apply_options: &dyn Fn(Scenario) -> Option<Scenario>,
) -> Option<Scenario> {
    let is_named = |version: &Scenario| {
        apply_options(version.clone()).is_some_and(|scenario| {
            let digest = ScenarioDigest::new(&run_text(&scenario.text), &scenario.settings);
            digest.with_seed(seed.unwrap_or(scenario.seed)) == fingerprint.scenario
        })
    };
    former_versions(unmodified).into_iter().find(is_named).filter(|_| !is_named(unmodified))
}
