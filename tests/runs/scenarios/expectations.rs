//! Tests that every scenario meets its expectations.

use tribunal::scenario::{EXERCISES, FOUND, Scenario, USE_CASES, builtin_scenarios};
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::sample;

fn run_scenario(scenario: &Scenario) -> Outcome {
    Trial::new(scenario).keep_trace(false).run(scenario.seed)
}

/// `.ci/full` also runs each scenario with each of its alternative configurations (`[[rules]]`).
#[test]
fn scenarios_meet_expectations_and_all_faults_fire() {
    let scenarios = builtin_scenarios().chain(FOUND.iter().chain(EXERCISES).copied());
    for (name, text) in sample(scenarios, 40) {
        let outcome =
            run_scenario(&Scenario::read(text, name).expect("built-in scenarios are valid"));
        let violated = outcome.checks.iter().filter(|check| check.status.as_str() == "violated");
        let violated: Vec<_> = violated.map(|check| (check.name, &check.detail)).collect();
        assert_eq!(outcome.met, Some(true), "{name}: violated {violated:#?}");
        let ineffective = outcome
            .summary
            .faults
            .iter()
            .filter(|fault| !fault.is_random && fault.effect.is_empty());
        let ineffective: Vec<_> = ineffective.map(|fault| &fault.text).collect();
        assert!(ineffective.is_empty(), "{name}: {ineffective:?}");
    }
}

/// Disabling the mechanism that a use case relies on must make the use case fail.
#[test]
fn use_case_fails_if_feature_that_it_relies_on_is_disabled() {
    let mut switched_off = 0;
    for (name, text) in USE_CASES {
        let scenario = Scenario::read(text, name).expect("built-in scenarios are valid");
        for rule in &scenario.rules {
            let mut without =
                scenario.with_settings(&rule.set).expect("the rule's settings are valid");
            // use the scenario's expected result, not the one from its `[[rules]]` entry
            without.settings.clear();
            let outcome = run_scenario(&without);
            assert_eq!(
                outcome.met,
                Some(false),
                "{name} under {}: {:?}",
                rule.name,
                outcome.miscounts
            );
            switched_off += 1;
        }
    }
    assert!(switched_off >= 10, "{switched_off} mechanisms");
}

#[test]
fn every_scenario_file_is_embedded() {
    for directory in ["../scenarios/lessons", "../scenarios/use-cases", "../scenarios/chaos"] {
        for entry in std::fs::read_dir(directory).expect("the scenario directory exists") {
            let path = entry.expect("the directory entry is readable").path();
            let stem = path.file_stem().expect("a file has a name").to_string_lossy().to_string();
            assert!(builtin_scenarios().any(|(name, _)| name == stem), "{stem} is not embedded");
        }
    }
}
