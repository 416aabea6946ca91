//! Tests that an imported cluster fails in the outages in which the real cluster fails.

use std::path::Path;

use tribunal_audit::import::{ImportOptions, import};
use tribunal_core::scenario::Scenario;
use tribunal_core::{Outcome, Trial};

/// Imports files of `tests/data/import/outages`, and runs them with the faults of another file.
fn run(files: &[&str], faults: &str) -> Outcome {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/import/outages");
    let paths: Vec<_> = files.iter().map(|name| directory.join(name)).collect();
    let imported = import(&paths, &ImportOptions::default()).expect("the files are valid");
    let faults = std::fs::read_to_string(directory.join(faults)).expect("the file exists");
    let text = format!("randomness = \"none\"\n{}{faults}", imported.text);
    Trial::new(&Scenario::read(&text, "imported").expect("the scenario is valid")).run(1)
}

#[test]
fn default_librdkafka_producer_writes_duplicates() {
    let [default, explicit] = ["rd-default.properties", "rd-explicit.properties"].map(|client| {
        run(&["separate.properties", "topics.txt", client], "follower-cut-faults.toml").stored_again
    });
    assert!(default > 0);
    assert_eq!(default, explicit);
}

#[test]
fn static_quorum_loses_metadata_with_a_wiped_voter() {
    let outcome = run(&["controller.properties", "broker.properties"], "wiped-voter-faults.toml");
    let failures = outcome.verdict.failures();
    assert!(failures.iter().any(|failure| failure.check == "committed-kept"), "{failures:?}");
}
