//! Decides whether a smaller scenario has the same failure as the full run.
//!
//! Violating the same check is not enough. A single broker, or a consumer that never returns, violates
//! most guarantees for unrelated reasons. A candidate must therefore also have the same cause, and
//! the change that repairs the full run must repair the candidate too. If no change is known, the
//! candidate must need its faults whenever the full run does.

use super::observation::{Depth, Observation, Observe};
use super::reducer::{Criterion, Tested};
use super::start::replay_of;
use crate::scenario::{Scenario, ScenarioFile};
use crate::trial::remedies::Remedy;

/// The number of remedies that are tried on the full run.
const REMEDIES_MAX: usize = 6;

pub(super) struct SameFailure<'a> {
    observe: &'a Observe<'a>,
    /// The scenario whose rules and custom functions every candidate inherits.
    base: &'a Scenario,
    full_run: Observation,
    /// The change that repairs the full run.
    fix: Option<Remedy>,
    /// Whether a candidate must lack the failure once its faults are removed.
    needs_faults: bool,
}

/// The runs of an accepted scenario.
#[derive(Clone, Debug)]
pub(super) struct Evidence {
    pub run: Observation,
    /// The run with the fix, if there is one.
    fixed: Option<Observation>,
}

impl<'a> SameFailure<'a> {
    /// Finds out what repairs `full_run`, which is the run of `scenario`. With `compares_faults`, a
    /// run without faults is compared even if there is a fix.
    pub fn new(
        scenario: &'a Scenario,
        full_run: Observation,
        observe: &'a Observe<'a>,
        compares_faults: bool,
    ) -> (Self, Evidence) {
        let remedies = full_run.explanation.remedies.iter().take(REMEDIES_MAX);
        let mut repaired = remedies.filter_map(|remedy| {
            let fixed = observe(&remedy.apply(scenario)?, Depth::Verdict);
            fixed.is_repaired.then(|| (remedy.clone(), fixed))
        });
        let (fix, fixed) = repaired.next().unzip();
        let needs_faults = (fix.is_none() || compares_faults)
            && observe(&without_faults(scenario), Depth::Verdict).signature.is_none();
        let evidence = Evidence { run: full_run.clone(), fixed };
        (Self { observe, base: scenario, full_run, fix, needs_faults }, evidence)
    }

    pub fn fix(&self) -> Option<&Remedy> {
        self.fix.as_ref()
    }

    /// Returns the scenario that the keys define, unless they are invalid.
    pub fn scenario(&self, keys: &ScenarioFile) -> Option<Scenario> {
        replay_of(self.base, keys)
    }

    fn examine(&self, keys: &ScenarioFile, best: &Evidence, cost: &mut u64) -> Option<Evidence> {
        let mut observe = |scenario: &Scenario, depth| {
            let observation = (self.observe)(scenario, depth);
            *cost += observation.cost;
            observation
        };
        let scenario = self.scenario(keys)?;
        let run = observe(&scenario, Depth::Diagnosis);
        let (cause, before) = (run.explanation.cause, best.run.explanation.cause);
        let suspected = &self.full_run.explanation.other_causes;
        let is_explained =
            before.is_none() && cause.is_some_and(|cause| suspected.contains(&cause));
        let is_alike = run.signature == self.full_run.signature
            && (cause == before || is_explained)
            && run.failures.iter().all(|check| self.full_run.failures.contains(check));
        // The recovery phase would show the harm of almost any run that ends too early.
        let ends_too_early = run.explanation.needs_recovery && !best.run.explanation.needs_recovery;
        if !is_alike || ends_too_early {
            return None;
        }
        let fixed = self.fix.as_ref().map(|fix| observe(&with_fix(&scenario, fix), Depth::Verdict));
        if fixed.as_ref().zip(best.fixed.as_ref()).is_some_and(|(own, best)| is_worse(own, best)) {
            return None;
        }
        if self.needs_faults
            && observe(&without_faults(&scenario), Depth::Verdict).signature.is_some()
        {
            return None;
        }
        Some(Evidence { run, fixed })
    }
}

impl Criterion for SameFailure<'_> {
    type Case = ScenarioFile;
    type Evidence = Evidence;

    fn identity(keys: &ScenarioFile) -> String {
        keys.to_toml()
    }

    fn test(&self, keys: &ScenarioFile, best: &Evidence) -> Tested<Evidence> {
        let mut cost = 0;
        let evidence = self.examine(keys, best, &mut cost);
        Tested { evidence, cost }
    }
}

/// Returns whether the fix does less for a candidate than for the best scenario.
fn is_worse(fixed: &Observation, best: &Observation) -> bool {
    !fixed.is_repaired
        || (best.is_passed && !fixed.is_passed)
        || fixed.failures.iter().any(|check| !best.failures.contains(check))
}

/// Applies the changes of a fix whose topics and clients the scenario still has.
fn with_fix(scenario: &Scenario, fix: &Remedy) -> Scenario {
    fix.apply(scenario).unwrap_or_else(|| {
        fix.changes.iter().fold(scenario.clone(), |fixed, change| {
            fixed.with_settings(&[change.setting()]).unwrap_or(fixed)
        })
    })
}

fn without_faults(scenario: &Scenario) -> Scenario {
    Scenario { faults: Vec::new(), chaos: None, ..scenario.for_seed(scenario.seed).into_owned() }
}
