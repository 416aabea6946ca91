//! Converts random faults into scenario tables, so that shrinking can remove or move each of them and
//! users can read it.
//!
//! Invariant: the scripted faults produce the same events as the random faults, apart from the
//! events that announce the faults.

use super::schedule::truncate_at;
use crate::ids::ProcessId;
use crate::scenario::file::FaultEntry;
use crate::scenario::{Scenario, ScenarioFile};
use crate::sim::host::{RunOptions, Session};
use crate::sorted::SortedMap;

/// Replaces the `[chaos]` table of `keys` with the faults that it generates. `scenario` has been
/// resolved from those keys.
pub(super) fn with_scripted_faults(
    keys: &ScenarioFile,
    scenario: &Scenario,
) -> Option<ScenarioFile> {
    let mut keys = keys.clone();
    keys.chaos = None;
    if scenario.skips_tail(scenario.seed) {
        keys = truncate_at(&keys, scenario.for_seed(scenario.seed).duration);
    }
    let names: SortedMap<ProcessId, String> = scenario.processes().into_iter().collect();
    let name =
        |process: ProcessId| names.get(&process).cloned().unwrap_or_else(|| process.to_string());
    let mut session = Session::new(scenario, &RunOptions::from_seed(scenario.seed));
    session.run_to_end(&mut |_, _| {});
    let bounded = scenario.strategy.overlap.is_none().then_some(true);
    for fault in session.world().random_faults() {
        keys.faults.push(FaultEntry { bounded, ..fault.to_entry(&name)? });
    }
    Some(keys)
}
