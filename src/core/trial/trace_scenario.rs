//! Stores with a trace what its verdict needs from the scenario, and reads that scenario again.

use crate::event::RunFacts;
use crate::internal::has_applications;
use crate::scenario::internal::{followed_check, following, has_added_faults, with_added_faults};
use crate::scenario::{Scenario, ScenarioError};
use crate::trace::fingerprint::RunDigest;
use crate::trace::{REVISION, Trace};
use crate::trial::options::scripted_trial;
use tribunal_trace::internal::Attachment;

/// Saves the two options of a command that affect a run's verdict but appear in none of its events.
#[must_use]
pub fn stamp(mut trace: Trace, scenario: &Scenario) -> Trace {
    if has_added_faults(scenario) {
        Attachment::AddedFaults.write(&mut trace, &[]);
    }
    if let Some(check) = followed_check(scenario) {
        Attachment::FollowedCheck.write(&mut trace, check.as_bytes());
    }
    trace
}

/// Returns the scenario of a trace. If another revision has recorded the trace, this function runs
/// the scenario once to find out whether it is a [changed run](Scenario::is_changed_run).
pub fn trace_scenario(trace: &Trace, run: &RunFacts) -> Result<Scenario, ScenarioError> {
    let mut scenario = Scenario::from_run(run, trace.revision())?;
    if Attachment::AddedFaults.read(trace).is_some() {
        scenario = with_added_faults(&scenario);
    }
    let followed = Attachment::FollowedCheck.read(trace);
    if let Some(check) = followed.and_then(|name| String::from_utf8(name).ok()) {
        // The name must be static, and the file may come from a release with other checks.
        scenario = following(&scenario, Some(check.leak()));
    }
    // No revision can repeat what a service or an external application has done.
    let is_simulated =
        || scenario.services.is_empty() && !has_applications(&scenario, &trace.events);
    if trace.revision() != Some(REVISION) && is_simulated() {
        let (_, rerun) = scripted_trial(&scenario).keep_trace(false).run_with_digest(run.seed);
        if rerun != RunDigest::from_events(&trace.events) {
            scenario.mark_changed_run();
        }
    }
    Ok(scenario)
}
