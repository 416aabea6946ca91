//! Prepares the scenario for a [`RunReference`], so that the terminal and the browser replay the same
//! run and follow the same finding.

use super::Outcome;
use super::options::scripted_trial;
use super::reporting::scenario_digest;
use super::verdict::{RULES, Verdict};
use crate::check::CLAIMS;
use crate::scenario::internal::{
    following, with_added_faults, with_allowed, with_options, with_requirements,
};
use crate::scenario::{Scenario, ScenarioError};
use crate::trace::fingerprint::{Fingerprint, RunDigest};
use crate::trace::internal::RunReference;
use tribunal_checks::internal::Guarantee;

/// Applies the options of `run` to the scenario that it names. A fingerprint also selects the
/// finding to follow.
pub fn scenario_for(run: &RunReference, named: Scenario) -> Result<Scenario, ScenarioError> {
    let mut scenario = named.for_new_runs();
    if !run.faults.is_empty() {
        scenario = with_added_faults(&scenario);
    }
    scenario = with_requirements(&scenario, &run.requirements)?;
    scenario = with_allowed(&scenario, &run.allowed)?;
    scenario = with_options(&scenario, &run.settings, &run.faults, &run.choices, run.randomness)?;
    if run.fingerprint.is_some() {
        scenario = following(&scenario, run.finding().and_then(failure_named));
    }
    Ok(scenario)
}

#[must_use]
pub fn fingerprint(scenario: &Scenario, seed: u64, digest: RunDigest) -> Fingerprint {
    Fingerprint::new(scenario_digest(scenario), seed, digest)
}

/// Returns the digest of a run of `scenario`. The run is repeated if its outcome lacks any event, as
/// the excerpt of a long run does.
#[must_use]
pub fn run_digest(scenario: &Scenario, outcome: &Outcome) -> RunDigest {
    let events = outcome.events();
    if events.len() as u64 == outcome.summary.events {
        return RunDigest::from_events(events);
    }
    scripted_trial(scenario).keep_trace(false).run_with_digest(outcome.seed).1
}

/// Returns the names of all checks, rules and guarantees that a run can fail.
pub fn failure_names() -> impl Iterator<Item = &'static str> {
    CLAIMS
        .iter()
        .map(|info| info.name)
        .chain(RULES)
        .chain(Guarantee::ALL.iter().map(|it| it.name()))
}

/// Returns the name of a check or a rule, unless this release does not have it.
#[must_use]
pub fn failure_named(name: &str) -> Option<&'static str> {
    failure_names().find(|known| *known == name)
}

/// Returns the built-in check or rule whose finding fails a run.
#[must_use]
pub fn deciding_check(verdict: &Verdict) -> Option<&'static str> {
    verdict.deciding_check().and_then(failure_named)
}
