//! Lets a test that needs a program besides Rust pass on a machine that lacks the program.

use std::io::Write as _;
use std::process::Command;

/// Returns whether the calling test must be skipped because `tool --version` does not succeed.
pub fn skips_without(tool: &str) -> bool {
    let version = Command::new(tool).arg("--version").output();
    let is_missing = !version.is_ok_and(|version| version.status.success());
    if is_missing {
        report_skipped(&format!("{tool} is not installed"));
    }
    is_missing
}

/// Prints that the calling test was skipped. `.ci/run` fails if it finds such a line.
pub fn report_skipped(reason: &str) {
    let thread = std::thread::current();
    let line = format!("{} was skipped because {reason}\n", thread.name().unwrap_or("a test"));
    // The test harness would hide the output of `eprintln!` if the test passes.
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is writable");
}
