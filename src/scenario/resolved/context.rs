//! The values that a command attaches to a scenario.
//!
//! Invariant: a scenario that is derived from another one inherits its context. The context is in
//! no text, setting or hash, and it is ignored when scenarios are compared.

use crate::model::types::Scenario;
use crate::parser::read::{Reader, Validation};
use tribunal_model::internal::Rule;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RunContext {
    pub revision: Option<u32>,
    /// A rule that is followed or omitted regardless of the edition and the revision.
    pub exception: Option<(Rule, bool)>,
    pub has_added_faults: bool,
    pub followed_check: Option<&'static str>,
}

impl Scenario {
    /// Returns a copy of the scenario with a context that selects other rules of the simulator.
    /// Some rules apply to the parser, so the keys are resolved again, unless a seed has been
    /// applied.
    pub(crate) fn with_rules(&self, context: RunContext) -> Self {
        let resolve_again = || {
            let definition = self.definition().ok()?;
            definition.scenario().filter(|defined| !self.is_sample_of(defined))?;
            let reader = Reader { context, validation: Validation::Run, ..self.reader() };
            Some(self.copy_edits_to(reader.read(&definition.document).ok()?))
        };
        let mut scenario = resolve_again().unwrap_or_else(|| self.clone());
        scenario.resolved_mut().context = context;
        scenario
    }
}

/// Returns a copy of a scenario whose runs follow the rules of a revision of the simulator.
#[must_use]
pub fn with_revision(scenario: &Scenario, revision: u32) -> Scenario {
    scenario.with_rules(RunContext { revision: Some(revision), ..scenario.resolved().context })
}

/// Returns a copy of a scenario that follows or omits one rule, which shows whether that rule
/// matters to a run. The exception replaces any earlier one.
#[must_use]
pub fn with_rule(scenario: &Scenario, rule: Rule, is_followed: bool) -> Scenario {
    let exception = Some((rule, is_followed));
    scenario.with_rules(RunContext { exception, ..scenario.resolved().context })
}

/// Makes a scenario that was parsed from text select its rules as `original` does.
#[must_use]
pub fn with_rules_of(scenario: Scenario, original: &Scenario) -> Scenario {
    let RunContext { revision, exception, .. } = original.resolved().context;
    let own = scenario.resolved().context;
    if own.revision == revision && own.exception == exception {
        return scenario;
    }
    scenario.with_rules(RunContext { revision, exception, ..own })
}

/// Returns the revision whose rules the runs of a scenario follow, or `None` for the latest rules.
#[must_use]
pub fn revision(scenario: &Scenario) -> Option<u32> {
    scenario.resolved().context.revision.or(scenario.resolved().options.revision)
}

/// Returns a copy of a scenario for which [`has_added_faults`] is true.
#[must_use]
pub fn with_added_faults(scenario: &Scenario) -> Scenario {
    let mut changed = scenario.clone();
    changed.resolved_mut().context.has_added_faults = true;
    changed
}

/// Returns whether `--fault` or `--choose` has changed a scenario, so that its predictions no
/// longer apply.
#[must_use]
pub fn has_added_faults(scenario: &Scenario) -> bool {
    scenario.resolved().context.has_added_faults
}

/// Returns a copy of a scenario with another [`followed_check`].
#[must_use]
pub fn following(scenario: &Scenario, check: Option<&'static str>) -> Scenario {
    let mut changed = scenario.clone();
    changed.resolved_mut().context.followed_check = check;
    changed
}

/// Returns the check or rule whose finding a replay of the scenario follows.
#[must_use]
pub fn followed_check(scenario: &Scenario) -> Option<&'static str> {
    scenario.resolved().context.followed_check
}
