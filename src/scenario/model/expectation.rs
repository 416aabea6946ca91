//! Selects what a scenario expects of a run that `--set` or `--fault` has changed.
//!
//! An expectation makes two kinds of statement. A requirement (`holds`, and Kafka's guarantees)
//! applies to every run. A prediction (`violated`, `counts`) is demanded only of the run for which it
//! was written, but the damage that it predicts is tolerated in every run.

use crate::internal::has_added_faults;
use crate::{Comparison, CountSpec, Expectation, RuleBlock, Scenario};
use tribunal_model::expect::Harm;

/// The counters of consumed records. A scenario that sets an upper limit for one of them states how
/// many records are skipped.
const CONSUMED_COUNTS: [&str; 2] = ["processed", "reads"];

/// Returns whether the scenario's author has written an expectation for exactly this run.
#[must_use]
pub fn demands_predictions(scenario: &Scenario) -> bool {
    !has_added_faults(scenario) && scenario.expectation().is_some()
}

/// Returns the expectation that was written for the scenario's settings. If there is none, returns
/// that of the largest alternative whose settings are all in effect, or else `[expect]`.
#[must_use]
pub fn nearest_expectation(scenario: &Scenario) -> &Expectation {
    if let Some(exact) = scenario.expectation() {
        return exact;
    }
    // If a key is set several times, the last value applies.
    let is_in_effect = |setting: &(String, String)| {
        scenario.settings.iter().rfind(|(key, _)| *key == setting.0) == Some(setting)
    };
    let applies = |rule: &&RuleBlock| rule.set.iter().all(is_in_effect);
    let alternative = scenario.rules.iter().filter(applies).max_by_key(|rule| rule.set.len());
    alternative.map_or(&scenario.expect, |rule| &rule.expect)
}

/// Returns the harms that a scenario allows by name for its current settings.
#[must_use]
pub fn allowed_harms(scenario: &Scenario) -> Vec<Harm> {
    [scenario.allowed.as_slice(), &nearest_expectation(scenario).allow].concat()
}

/// Returns the `[expect]` table for a file that includes the scenario's options. A run of that file
/// has no options, so the table must not demand a prediction that was written for another run.
#[must_use]
pub fn for_file(scenario: &Scenario) -> Expectation {
    let mut expectation = nearest_expectation(scenario).clone();
    if !demands_predictions(scenario) {
        expectation.may_violate.append(&mut expectation.violated);
        drop_counts(&mut expectation);
    }
    expectation
}

/// Removes the expected counts, but keeps allowing the skips that they predict.
pub fn drop_counts(expectation: &mut Expectation) {
    let predicts_skips = expectation.counts.iter().any(limits_consumption);
    if predicts_skips && !expectation.allow.contains(&Harm::Skipped) {
        expectation.allow.push(Harm::Skipped);
    }
    expectation.counts.clear();
}

#[must_use]
pub fn limits_consumption(count: &CountSpec) -> bool {
    CONSUMED_COUNTS.contains(&count.count.as_str())
        && matches!(count.comparison, Comparison::Less | Comparison::AtMost | Comparison::Equal)
}
