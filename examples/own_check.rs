//! Uses proptest to test an application property: no order is billed twice, no matter when the
//! billing service crashes.
//!
//! The service commits either before or after it processes each poll's records. proptest generates
//! the crash time and the run's seed, and shrinks any failing case.
//!
//! ```sh
//! cargo run --example own_check
//! ```

use std::collections::BTreeSet;

use proptest::prop_assert;
use proptest::test_runner::{Config, TestCaseError, TestError, TestRunner};
use tribunal::{ClientFact, Duration, Fact, Scenario, ScenarioError, Status};

fn main() {
    for commit in ["before", "after"] {
        let mut runner =
            TestRunner::new(Config { cases: 50, failure_persistence: None, ..Config::default() });
        // In a test, you would write `proptest! { #[test] fn … }` instead.
        let result = runner.run(&(4_000..7_000_u64, 0..1_000_u64), |(crash_ms, seed)| {
            bills_once(commit, crash_ms, seed)
        });
        match result {
            Ok(()) => println!("commit = {commit:?}: no order is billed twice"),
            Err(TestError::Fail(reason, (crash_ms, seed))) => {
                println!(
                    "commit = {commit:?}: the property fails with a crash at {crash_ms}ms and \
                     seed {seed}\n{reason}"
                );
            }
            Err(TestError::Abort(reason)) => println!("commit = {commit:?}: {reason}"),
        }
    }
}

/// Checks the property for one crash time and seed.
fn bills_once(commit: &str, crash_ms: u64, seed: u64) -> Result<(), TestCaseError> {
    let outcome = tribunal::run(&billing(commit, crash_ms)?, seed);
    let mut billed = BTreeSet::new();
    let result = outcome.check_events("billed-once", |event| match &event.fact {
        Fact::Client(ClientFact::RecordProcessed { partition, offset, .. })
            if !billed.insert((*partition, *offset)) =>
        {
            Err(format!("order {offset} was billed twice"))
        }
        _ => Ok(()),
    });
    prop_assert!(result.status == Status::Ok, "{}", outcome.explain(&result));
    prop_assert!(!billed.is_empty(), "nothing was billed, so nothing was tested");
    Ok(())
}

/// Builds a scenario in which a shop sends orders and a service in the `billing` group processes
/// them. Returns an error if the scenario is invalid.
fn billing(commit: &str, crash_ms: u64) -> Result<Scenario, ScenarioError> {
    Scenario::builder("billing")
        .duration(Duration::from_secs(20))
        .topic("orders", |topic| topic.replication_factor(3))
        .producer("shop", "orders", |producer| producer.records_per_second(50))
        .consumer("service", |consumer| {
            let consumer = consumer
                .group("billing")
                .subscribe(["orders"])
                .config("auto.offset.reset", "earliest")
                // The restarted service gets its partition back only after its former session expires.
                .config("session.timeout.ms", 6000);
            consumer
                .toml(&format!("processing = {{ per-record = \"2ms\", commit = \"{commit}\" }}"))
        })
        .fault(|fault| {
            fault
                .at(Duration::from_millis(crash_ms))
                .crash("service")
                .restart_after(Duration::from_millis(500))
        })
        .build()
}
