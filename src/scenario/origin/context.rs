//! The values that a command attaches to a scenario.
//!
//! Invariant: a scenario that is derived from another one inherits its context. The context is in
//! no text, setting or hash, and it is ignored when scenarios are compared.

use crate::migration::recorded::Recorder;
use crate::model::types::Scenario;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RunContext {
    /// The simulator of an earlier release, if the scenario was read from one of its traces.
    pub recorder: Option<Recorder>,
    pub has_added_faults: bool,
    pub followed_check: Option<&'static str>,
}

/// Returns a copy of a scenario for which [`has_added_faults`] is true.
#[must_use]
pub fn with_added_faults(scenario: &Scenario) -> Scenario {
    let mut changed = scenario.clone();
    changed.origin.context.has_added_faults = true;
    changed
}

/// Returns whether `--fault` or `--choose` has changed a scenario, so that its predictions no
/// longer apply.
#[must_use]
pub fn has_added_faults(scenario: &Scenario) -> bool {
    scenario.origin.context.has_added_faults
}

/// Returns a copy of a scenario with another [`followed_check`].
#[must_use]
pub fn following(scenario: &Scenario, check: Option<&'static str>) -> Scenario {
    let mut changed = scenario.clone();
    changed.origin.context.followed_check = check;
    changed
}

/// Returns the check or rule whose finding a replay of the scenario follows.
#[must_use]
pub fn followed_check(scenario: &Scenario) -> Option<&'static str> {
    scenario.origin.context.followed_check
}
