//! Tests that a property test still runs a case in the format of commit dc5075f9.

use std::process::Command;
use std::{env, fs};

use tribunal::prelude::*;

const CASES: &str =
    include_str!("../data/released/dc5075f9/proptest-regressions/regressions.cases");
const TEST: &str = "regressions::saved_case_keeps_its_faults";
/// The variable that is set in the child process.
const IS_CHILD: &str = "TRIBUNAL_RELEASED_CASES";

/// A search finds its saved cases through `CARGO_MANIFEST_DIR`, so this test repeats itself in a
/// child process that has a temporary package.
#[test]
fn saved_case_keeps_its_faults() -> TestResult {
    if env::var_os(IS_CHILD).is_some() {
        return search();
    }
    let package = tempfile::tempdir()?;
    let directory = package.path().join("proptest-regressions");
    fs::create_dir(&directory)?;
    fs::write(directory.join("regressions.cases"), CASES)?;
    let output = Command::new(env::current_exe()?)
        .args(["--exact", TEST])
        .env(IS_CHILD, "1")
        .env("CARGO_MANIFEST_DIR", package.path())
        .env_remove("PROPTEST_DISABLE_FAILURE_PERSISTENCE")
        .output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && printed.contains("1 passed"), "{printed}");
    Ok(())
}

fn search() -> TestResult {
    let shop = Scenario::builder("shop")
        .duration(Duration::from_secs(20))
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
        .producer("till", "orders", |till| till.acks(Acks::All).records_per_second(5))
        .build()?;
    let result = Trial::new(&shop)
        .at_end("durable", |run| {
            let lost = run.acknowledged("orders").filter(|order| run.times_stored(order) == 0);
            Offenders::records("was lost", lost)
        })
        .cases(1)
        .shrink_failures(false)
        .check_random(&FaultModel::default());
    // The default model replaces no disk, so only the saved case can lose a record.
    let Err(failure) = result else { panic!("the saved faults did not run") };
    assert_eq!(failure.failure().check, "durable", "{failure}");
    Ok(())
}
