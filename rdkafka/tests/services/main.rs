//! Tests services that use the `rdkafka` API inside the simulation.

extern crate tribunal_rdkafka as rdkafka;

mod bad_input;
mod calls;
mod dependencies;
mod failure_kinds;
mod former_names;
mod mistakes;
mod repeats;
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

use mistakes::MISTAKES;

/// Asserts that each buggy service fails for at least one seed and that its fixed counterpart never fails.
fn judge_pairs(careless: Range<u64>, careful: Range<u64>) {
    for mistake in &MISTAKES {
        let (name, scenario) = (mistake.name, mistake.scenario());
        let found = mistake.trial(true).run_seeds(&scenario, careless.clone());
        let clean = mistake.trial(false).run_seeds(&scenario, careful.clone());
        println!("{name}: {} of {} careless runs fail, {} of {} careful", found.failed, found.seeds, clean.failed, clean.seeds);
        assert!(found.failed > 0, "{name}: the mistake was not found");
        assert_eq!(clean.failures, [], "{name}: nothing is wrong with the careful one");
    }
}

#[test]
fn each_careless_service_is_found_out_and_each_careful_one_is_clean() {
    judge_pairs(0..2, 0..3);
}

#[test]
#[ignore = "runs 12,000 simulations, which takes minutes with --release"]
fn a_thousand_seeds_of_each_careful_service_are_clean() {
    judge_pairs(0..50, 0..1_000);
}
