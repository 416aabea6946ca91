//! Tests that a verdict reports every violation that has no excuse, and nothing else.

mod admin_results;
mod bounds;
mod broken_rules;
mod call_results;
mod conclusions;
mod consumer_kinds;
mod custom_checks;
mod every_case;
mod exemptions;
mod false_alarms;
mod final_read;
mod findings;
mod group_violations;
mod known_bugs;
mod near_misses;
mod new_violations;
mod obligations;
mod pattern_acls;
mod policy;
mod recovery;
mod unrelated_changes;
mod valid_scenarios;

use tribunal::check::{Checks, Violation};
use tribunal::event::Event;
use tribunal::trial::Outcome;
use tribunal::{Scenario, Trial};
use tribunal_tests::generated::without_expectations;
use tribunal_tests::parse_valid;

/// Returns the text of a built-in scenario or of a file in `data/verdicts`. If `data/scenarios` has a
/// variant of the built-in scenario, returns that variant, because the tests' seeds depend on it.
#[allow(clippy::disallowed_methods, reason = "the test reads its input")]
fn text_of(name: &str) -> String {
    let read = |path: String| std::fs::read_to_string(path);
    match tribunal_scenario::embedded(name) {
        Some((full_name, text)) => {
            read(format!("data/scenarios/{full_name}.toml")).unwrap_or_else(|_| text.to_owned())
        }
        None => read(format!("data/verdicts/{name}.toml"))
            .unwrap_or_else(|error| panic!("{name}: {error}")),
    }
}

/// Returns a scenario of `data/verdicts/exempt`.
fn exempt(name: &str) -> Scenario {
    parse_valid(&text_of(&format!("exempt/{name}")))
}

fn unexpecting(name: &str) -> Scenario {
    parse_valid(&without_expectations(&text_of(name)).to_string())
}

fn run(scenario: &Scenario) -> Outcome {
    Trial::new(scenario).run(scenario.seed)
}

fn failed_checks(outcome: &Outcome) -> Vec<&'static str> {
    outcome
        .verdict
        .failures()
        .into_iter()
        .filter(|failure| failure.is_violated_check())
        .map(|failure| failure.check)
        .collect()
}

/// Evaluates the events of a run after `edit` has changed them. An event is omitted if `edit`
/// returns false.
fn violations_after(
    mut checks: Checks,
    outcome: &Outcome,
    mut edit: impl FnMut(&mut Event) -> bool,
) -> Vec<Violation> {
    for mut event in outcome.events().iter().cloned() {
        if edit(&mut event) {
            checks.observe(&event);
        }
    }
    let violations = checks.into_report().violations;
    every_case::note(&outcome.verdict.violations, &violations);
    violations
}
