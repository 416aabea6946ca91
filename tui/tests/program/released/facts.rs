//! Reduces the program's JSON output to the facts that are stored next to the released files.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::stored::{StoredFile, run_json};
use crate::support::directory::Directory;

/// The facts that identify a failure. A scenario keeps them even if a later revision changes its
/// run.
pub(super) const FAILURE: &[&str] = &["exit", "status", "failures", "violated_guarantees", "harms"];

/// The facts that a recording keeps, because it stores its events or its totals.
pub(super) const RECORDING: &[&str] = &[
    "exit",
    "status",
    "failures",
    "violated_checks",
    "violated_guarantees",
    "harms",
    "clients",
    "records",
    "events",
    "operations",
    "seeds",
    "failed",
    "schedules",
    "runs",
    "failed_seeds",
];

/// Runs a command line that prints a verdict in JSON, and returns its facts.
#[track_caller]
pub(super) fn observe(directory: &Directory, line: &str) -> Value {
    let (exit, json) = run_json(directory, line);
    let verdict = &json["verdict"];
    // The merged results of `test` have their status at the top level.
    let status = if verdict.is_null() { &json["status"] } else { &verdict["status"] };
    let is_violated = |item: &Value| item["status"] == "violated";
    let is_harm = |item: &Value| item["standing"] == "fails" || item["standing"] == "expected";
    let records = if verdict["records"].is_null() { &json["records"] } else { &verdict["records"] };
    // The releases reported a late start as one of the skips.
    let mut harms = names(&verdict["findings"], "harm", is_harm);
    if harms.remove("before-start") {
        harms.insert("skipped".to_owned());
    }
    json!({
        "exit": exit,
        "status": status,
        "failures": names(&verdict["failures"], "check", |_| true),
        "violated_checks": names(&json["checks"], "name", is_violated),
        "violated_guarantees": names(&verdict["guarantees"], "name", is_violated),
        "harms": harms,
        "clients": clients(&verdict["clients"]),
        "records": without_zeros(records),
        "events": json["events"],
        "operations": json["operations"],
        "seeds": json["seeds"],
        "failed": json["failed"],
        "schedules": json["schedules"],
        "runs": json["runs"],
        "failed_seeds": json["failed_seeds"],
    })
}

/// Like [`observe`], but takes the upgrade step if the command fails for damage that the file's release
/// accepted by default.
#[track_caller]
pub(super) fn observe_upgraded(file: &StoredFile, directory: &Directory, line: &str) -> Value {
    let actual = observe(directory, line);
    let mut harms = vec!["lost", "skipped", "duplicates", "reordered", "scattered", "stuck"];
    let has_failed = |facts: &Value, harm: &str| items(&facts["failures"]).contains(&json!(harm));
    harms.retain(|harm| has_failed(&actual, harm) && !has_failed(&file.facts, harm));
    if harms.is_empty() {
        return actual;
    }
    observe(directory, &format!("{line} --allow {}", harms.join(",")))
}

/// Returns one line for each of the named facts that differs from the file's stored fact. A fact
/// that the release did not report is not compared.
pub(super) fn differences(file: &StoredFile, actual: &Value, keys: &[&str]) -> Vec<String> {
    let mut lines = Vec::new();
    // The release exited with 0 if it had no verdict.
    let is_undecided = file.facts.get("status").is_some_and(|status| status == "no-verdict");
    let undecided_exit = json!(3);
    for key in keys {
        let stored = file.facts.get(*key);
        if let Some(expected) =
            if *key == "exit" && is_undecided { Some(&undecided_exit) } else { stored }
            && *expected != actual[*key]
        {
            lines.push(format!("{}: `{key}` was {expected}, but is {}", file.name, actual[*key]));
        }
    }
    lines
}

#[track_caller]
pub(super) fn assert_none(differences: &[String]) {
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
}

/// Returns the items of a JSON array, or no items for any other value.
pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns the distinct values of `key` in the selected items, in alphabetical order.
fn names(list: &Value, key: &str, is_selected: impl Fn(&Value) -> bool) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for item in items(list) {
        if is_selected(item) {
            names.insert(item[key].as_str().expect("a name is a string").to_owned());
        }
    }
    names
}

fn clients(list: &Value) -> Map<String, Value> {
    let mut clients = Map::new();
    for client in items(list) {
        let name = client["name"].as_str().expect("a client has a name");
        let counts = json!({
            "sent": client["sent"],
            "completed": client["completed"],
            "harm": without_zeros(&client["harm"]),
        });
        clients.insert(name.to_owned(), counts);
    }
    clients
}

/// Omits the counters that are zero, so that a later release can add counters.
fn without_zeros(counters: &Value) -> Map<String, Value> {
    let mut counters = counters.as_object().cloned().unwrap_or_default();
    counters.retain(|_, count| count.as_u64() != Some(0));
    counters
}
