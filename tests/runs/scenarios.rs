//! Tests that every scenario meets its expectations.

use tribunal::scenario::{EXERCISES, FOUND, Scenario, USE_CASES, stories};
use tribunal::trial::{Outcome, Trial};

fn hold(scenario: &Scenario) -> Outcome {
    Trial::of(scenario).keep_trace(false).run(scenario.seed)
}

/// `.ci/run` also runs each scenario with each of its alternative configurations (`[[rules]]`).
#[test]
fn every_scenario_does_what_it_expects_and_none_of_its_faults_is_idle() {
    for (name, text) in stories().chain(FOUND.iter().chain(EXERCISES).copied()) {
        let outcome = hold(&Scenario::read(text, name).expect("embedded scenarios are well formed"));
        let violated = outcome.checks.iter().filter(|check| check.status.word() == "violated");
        let violated: Vec<_> = violated.map(|check| (check.name, &check.detail)).collect();
        assert_eq!(outcome.met, Some(true), "{name}: violated {violated:#?}");
        let idle = outcome.summary.faults.iter().filter(|fault| !fault.is_random && fault.effect.is_nothing());
        let idle: Vec<_> = idle.map(|fault| &fault.text).collect();
        assert!(idle.is_empty(), "{name}: {idle:?}");
    }
}

/// Disabling the mechanism that a use case relies on must make the use case fail.
#[test]
fn a_use_case_misses_its_expectation_without_its_mechanism() {
    let mut switched_off = 0;
    for (name, text) in USE_CASES {
        let scenario = Scenario::read(text, name).expect("embedded scenarios are well formed");
        for rule in &scenario.rules {
            let mut without = scenario.with_settings(&rule.set).expect("its own rules are well formed");
            without.settings.clear(); // use the scenario's expected result, not the one from its `[[rules]]` entry
            let outcome = hold(&without);
            assert_eq!(outcome.met, Some(false), "{name} under {}: {:?}", rule.name, outcome.miscounts);
            switched_off += 1;
        }
    }
    assert!(switched_off >= 10, "{switched_off} mechanisms");
}

#[test]
fn every_scenario_file_is_embedded() {
    for folder in ["../scenarios/lessons", "../scenarios/use-cases", "../scenarios/chaos"] {
        for entry in std::fs::read_dir(folder).expect("a folder of ours") {
            let path = entry.expect("an entry of ours").path();
            let stem = path.file_stem().expect("a file has a name").to_string_lossy().to_string();
            assert!(stories().any(|(name, _)| name == stem), "{stem} is not embedded");
        }
    }
}
