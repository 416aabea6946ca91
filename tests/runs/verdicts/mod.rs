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
mod recovery;
mod unrelated_changes;
mod valid_scenarios;

use tribunal::check::{Checks, Violation};
use tribunal::event::Event;
use tribunal::trial::Outcome;
use tribunal::{Scenario, Trial};
use tribunal_tests::generated::without_expectations;
use tribunal_tests::parse_valid;

/// Returns the text of a built-in scenario or of a file in `data/verdicts`.
#[allow(clippy::disallowed_methods, reason = "the test reads its input")]
fn text_of(name: &str) -> String {
    let file = || {
        std::fs::read_to_string(format!("data/verdicts/{name}.toml"))
            .unwrap_or_else(|error| panic!("{name}: {error}"))
    };
    // The seeds in these tests were found with the texts of this revision.
    tribunal_scenario::internal::shipped_text(name, Some(5))
        .map_or_else(file, |(_, text)| text.to_owned())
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
        .failures
        .iter()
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
