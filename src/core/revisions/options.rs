//! Saves the two options of a command that affect a run's verdict but appear in none of its events.
//!
//! Each is an entry of the trace's source table, marked by a line number that no file has. No event
//! refers to such an entry, so it changes no hash, and earlier releases ignore it.

use crate::scenario::Scenario;
use crate::scenario::internal::{followed_check, following, has_added_faults, with_added_faults};
use crate::trace::{Source, Trace};

/// Marks a run to which `--fault` has added faults, so that its predictions are not demanded.
const ADDED_FAULTS: u32 = u32::MAX;
/// Marks the name of the check or rule whose finding the run follows.
const FOLLOWED_CHECK: u32 = u32::MAX - 1;

pub(super) fn save(scenario: &Scenario, trace: &mut Trace) {
    if has_added_faults(scenario) {
        trace.sources.push(Source { file: String::new(), line: ADDED_FAULTS });
    }
    if let Some(check) = followed_check(scenario) {
        trace.sources.push(Source { file: check.to_owned(), line: FOLLOWED_CHECK });
    }
}

pub(super) fn restore(trace: &Trace, mut scenario: Scenario) -> Scenario {
    let entry = |line| trace.sources.iter().find(|source| source.line == line);
    if entry(ADDED_FAULTS).is_some() {
        scenario = with_added_faults(&scenario);
    }
    match entry(FOLLOWED_CHECK) {
        // The name must be static, and the file may come from a release with other checks.
        Some(source) => following(&scenario, Some(source.file.clone().leak())),
        None => scenario,
    }
}
