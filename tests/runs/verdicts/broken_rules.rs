//! Tests that each check fails when the protocol rule that it depends on is disabled, and passes in
//! the same scenario when the rule is enabled.

use std::path::Path;

use tribunal::check::Status;
use tribunal::scenario::Scenario;
use tribunal::trial::Trial;

fn status(scenario: &Scenario, check: &str) -> Status {
    let outcome = Trial::new(scenario).keep_trace(false).run(scenario.seed);
    assert_eq!(outcome.met, Some(true), "{}: {:?}", scenario.name, outcome.checks);
    outcome
        .checks
        .iter()
        .find(|result| result.name == check)
        .expect("the outcome includes the check")
        .status
}

#[test]
fn check_fails_only_when_its_safety_mechanism_is_disabled() {
    let scenarios = [
        ("broken-rules/tombstone-horizon.toml", "tombstone-horizon"),
        ("../scenarios/museum/c11-coordinator-forgot.toml", "fetched-offset"),
    ];
    for (file, check) in scenarios {
        let scenario = Scenario::load(Path::new(file)).expect("the scenario is valid");
        assert_eq!(status(&scenario, check), Status::Violated, "{file}");
        for rule in &scenario.rules {
            let with_rule =
                scenario.with_settings(&rule.set).expect("the rule's settings are valid");
            assert_eq!(status(&with_rule, check), Status::Ok, "{file} under {}", rule.name);
        }
    }
}
