//! Tests that random faults leave no server down.

use tribunal_tests::run_text;

use super::count;

#[test]
fn sole_combined_controller_restarts_after_power_failure() {
    for seed in [2, 7, 14] {
        let outcome = run_text(include_str!("../../data/search/combined-power-off.toml"), seed);
        assert!(outcome.summary.faults.iter().any(|fault| fault.effect.was_spared), "seed {seed}");
        assert_eq!(outcome.counts.restarts, outcome.counts.crashes, "seed {seed}");
        assert!(outcome.verdict.is_passed(), "seed {seed}: {}", outcome.verdict);
    }
}

#[test]
fn broker_restarts_after_registration_timeout() {
    let outcome = run_text(include_str!("../../data/search/registration-timeout.toml"), 7);
    let halts = count(&outcome, "ProcessHalted") as u64;
    assert!(halts > 0);
    assert_eq!(outcome.counts.restarts, count(&outcome, "ProcessCrashed") as u64 + halts);
    assert!(outcome.verdict.is_passed(), "{}", outcome.verdict);
}
