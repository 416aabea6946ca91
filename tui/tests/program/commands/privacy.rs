//! Tests that an application's values, headers and passwords appear only where the user asks for
//! them.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::serve::control_api::fixture;
use crate::serve::secured::file_contains;
use crate::support::directory::Directory;

const SECRET: &str = "CANARY";

/// An application that fails, and so leaves the records of its input unread.
const TEST: &str = "test --outages none --topic orders:1 --topic parcels:1 --each orders=parcels \
                    --input-records orders=orders.jsonl --before true --junit report.xml";
const COMMAND: &str = "-- env TOKEN=CANARY sh app.sh --password CANARY postgres://shop:CANARY@db";

fn directory() -> Directory {
    let directory = Directory::empty();
    let record = json!({ "value": "card CANARY", "headers": { "x-CANARY": "Bearer CANARY" } });
    directory.write("orders.jsonl", format!("{record}\n").repeat(20));
    directory.write("app.sh", "exit 3\n");
    directory
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let below = |path: PathBuf| if path.is_dir() { files(&path) } else { vec![path] };
    entries.flat_map(|entry| below(entry.path())).collect()
}

fn files_with_secret(directory: &Directory) -> Vec<PathBuf> {
    let mut files = files(directory.0.path());
    files.retain(|file| file_contains(file, SECRET) && !file.ends_with("orders.jsonl"));
    files
}

fn assert_private(trace: &Path) {
    let mode = |path: &Path| fs::metadata(path).map(|file| file.permissions().mode() & 0o777).ok();
    let directory = trace.parent().expect("the trace is in a directory");
    assert_eq!((mode(directory), mode(trace)), (Some(0o700), Some(0o600)));
    assert!(fs::read(directory.join(".gitignore")).is_ok_and(|text| text == b"*\n"));
}

fn only_trace(directory: &Directory) -> PathBuf {
    let mut traces = files(&directory.path("tribunal-traces"));
    traces.retain(|file| file.extension().is_some_and(|extension| extension == "trace"));
    traces.pop().expect("a failed test saves its trace")
}

fn verdict(directory: &Directory, trace: &str) -> Value {
    let (_, printed) = directory.run(&format!("check {trace} --json"));
    let result: Value = serde_json::from_str(&printed).expect("the output is JSON");
    json!([result["verdict"], result["clients"]])
}

#[test]
fn failed_test_writes_no_secret() {
    for options in ["--seed 1", "--seed 1 --json", "--seeds 0..2 --results runs.jsonl"] {
        let directory = directory();
        let (status, printed) = directory.run(&format!("{TEST} {options} {COMMAND}"));
        assert!(status == 1 && !printed.contains(SECRET), "{options}: {printed}");
        assert_eq!(files_with_secret(&directory), [] as [PathBuf; 0], "{options}");
        assert!(directory.read("report.xml").contains("--password"));
        assert_private(&only_trace(&directory));
    }
}

#[test]
fn named_trace_and_session_keep_values() {
    let directory = directory();
    directory.run(&format!("{TEST} --seed 1 --trace own.trace --session own.session {COMMAND}"));
    let mut files = files_with_secret(&directory);
    files.sort_unstable();
    assert_eq!(files, [directory.path("own.session"), directory.path("own.trace")]);
}

#[test]
fn show_values_keeps_values_in_unrequested_trace() {
    let directory = directory();
    directory.run(&format!("{TEST} --seed 1 --show-values {COMMAND}"));
    let trace = only_trace(&directory);
    assert!(file_contains(&trace, "card CANARY") && file_contains(&trace, "Bearer CANARY"));
    assert_private(&trace);
}

#[test]
fn trace_of_kit_has_same_verdict_without_values() {
    let (directory, (_process, mut api)) = (Directory::empty(), fixture(&["--topic", "parcels"]));
    // The value and the header are `CANARY` in Base64.
    let record =
        json!({ "value": "Q0FOQVJZ", "headers": [{ "key": "token", "value": "Q0FOQVJZ" }] });
    api.ok(&json!({ "op": "produce", "topic": "orders", "records": [record] }));
    for (file, is_private) in [("traces/kit.trace", true), ("own.trace", false)] {
        let response = api.ok(&json!({
            "op": "verdict",
            "each": [{ "from": "orders", "to": "parcels" }],
            "trace": directory.path(file),
            "private_trace": is_private,
        }));
        assert!(
            response["passed"] == false && !response.to_string().contains(SECRET),
            "{response}"
        );
    }
    assert_eq!(files_with_secret(&directory), [directory.path("own.trace")]);
    assert_private(&directory.path("traces/kit.trace"));
    assert_eq!(verdict(&directory, "traces/kit.trace"), verdict(&directory, "own.trace"));
}

#[test]
fn control_port_replaces_only_traces() {
    let (directory, (_process, mut api)) = (Directory::empty(), fixture(&[]));
    for name in ["notes.txt", "notes.trace"] {
        directory.write(name, "my notes");
        let file = directory.path(name);
        let saved = api.send(&json!({ "command": format!("save {}", file.display()) }));
        let verdict = api.ok(&json!({ "op": "verdict", "trace": file, "keep_trace": true }));
        assert!(saved["ok"] == false && verdict["trace"].is_null(), "{saved} {verdict}");
        assert_eq!(directory.read(name), "my notes");
    }
    for _ in 0..2 {
        api.ok(&json!({ "command": format!("save {}", directory.path("new").display()) }));
    }
    assert_eq!(files(directory.0.path()).len(), 3);
}
