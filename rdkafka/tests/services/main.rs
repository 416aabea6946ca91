//! Tests services that use the `rdkafka` API inside the simulation.

extern crate tribunal_rdkafka as rdkafka;

mod application_bugs;
mod bad_input;
mod calls;
mod dependencies;
mod determinism;
mod diagnosis;
mod failure_kinds;
mod settings;
mod shutdown;
mod support;
mod testing;
mod threads;
#[path = "../../../tests/support/verdict_rules.rs"]
#[allow(dead_code, reason = "the other front ends are tested with the `tribunal` binary")]
mod verdict_rules;
mod verdicts;

use std::ops::Range;

use application_bugs::BUGS;

/// Asserts that each buggy service fails for at least one seed and that its fixed counterpart never
/// fails.
fn assert_bug_pairs(buggy_seeds: Range<u64>, fixed_seeds: Range<u64>) {
    for bug in &BUGS {
        let (name, scenario) = (bug.name, bug.scenario());
        let found = bug.trial(true).run_seeds(&scenario, buggy_seeds.clone());
        let clean = bug.trial(false).run_seeds(&scenario, fixed_seeds.clone());
        println!(
            "{name}: {} of {} careless runs fail, {} of {} careful",
            found.failed, found.seeds, clean.failed, clean.seeds
        );
        assert!(found.failed > 0, "{name}: the bug was not found");
        assert_eq!(clean.failures, [], "{name}: the correct version must pass");
    }
}

#[test]
fn buggy_services_fail_and_fixed_services_pass() {
    assert_bug_pairs(0..2, 0..3);
}

#[test]
#[ignore = "runs 12,000 simulations, which takes minutes with --profile bench"]
fn fixed_services_pass_1000_seeds() {
    assert_bug_pairs(0..50, 0..1_000);
}
