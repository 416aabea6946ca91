//! Tests that the files that commit 82cde502 wrote still give their results.

use std::fs;
use std::path::Path;

use crate::support::directory::Directory;

/// Runs a command on a stored file, and asserts its exit status and some phrases of its output.
#[track_caller]
fn assert_prints(command: &str, file: &str, expected_status: i32, phrases: &[&str]) {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/82cde502").join(file);
    let directory = Directory::empty();
    directory.write(file, fs::read(stored).expect("the file exists"));
    let (status, printed) = directory.run(&format!("{command} {file}"));
    assert_eq!(status, expected_status, "{printed}");
    for phrase in phrases {
        assert!(printed.contains(phrase), "{phrase:?} is missing from:\n{printed}");
    }
}

#[test]
fn trace_keeps_its_requirement_and_its_recovery() {
    let phrases = [
        "✗ acknowledged-records-survive",
        "Recovery  complete by the end of the run",
        "FAILED: 1 acknowledged record was lost",
    ];
    assert_prints("check", "fault.trace", 1, &phrases);
}

#[test]
fn trace_keeps_its_final_read() {
    let detail = "offset 1 of orders-0 was acknowledged to shop, but is missing";
    assert_prints("check --allow lost,skipped", "read.trace.gz", 0, &[detail]);
}

#[test]
fn application_keeps_its_verdict_in_trace_and_session() {
    let result = "PASSED: 2 records acknowledged and none lost";
    assert_prints("check", "test.trace", 0, &[result]);
    assert_prints("replay", "test.session", 0, &[result, "the same 1342 events"]);
}

#[test]
fn results_keep_their_counts() {
    let phrases = ["The worst run lost 15 records", "PASSED: 1 of 2 runs"];
    assert_prints("merge --allow lost,duplicates", "results.jsonl", 0, &phrases);
    assert_prints("merge", "results.jsonl", 1, &["FAILED: records were ", "--allow lost"]);
}

#[test]
fn shell_session_still_runs() {
    assert_prints("run --long", "shell.toml", 0, &["b1 crashes", "PASSED"]);
}

#[test]
fn receipt_keeps_its_grade() {
    assert_prints("learn grade", "ada.receipt.toml", 0, &["ada: 1 of "]);
}
