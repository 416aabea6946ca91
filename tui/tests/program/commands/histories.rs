//! Tests the exit statuses, messages and output files of `run --history`, `check FILE.edn` and
//! `export --format perfetto`.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::Value;
use tribunal_tests::first_or_all;

use crate::support::environment::program;

/// Runs the program. Returns the exit status, standard output and standard error.
fn tribunal(arguments: &[&str]) -> (Option<i32>, String, String) {
    let output = program(arguments).env("NO_COLOR", "1").output().expect("the binary was built");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

/// Writes `text` to a scratch file and returns the file's path.
fn file(name: &str, text: &str) -> String {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("histories");
    std::fs::create_dir_all(&directory).expect("the target directory is writable");
    let path = directory.join(name);
    std::fs::write(&path, text).expect("the target directory is writable");
    path.to_string_lossy().into_owned()
}

const CLEAN: &str = "{:process 0, :type :invoke, :f :send, :value [[:send 0 1]]}
{:process 0, :type :ok, :f :send, :value [[:send 0 [0 1]]]}
{:process 1, :type :invoke, :f :poll, :value [[:poll]]}
{:process 1, :type :ok, :f :poll, :value [[:poll {0 [[0 1]]}]]}
";

#[test]
fn exported_history_has_same_verdict_as_run() {
    let path = file("lost-ack.edn", "");
    let (status, ..) = tribunal(&["run", "06-lost-ack", "--quiet", "--history", &path]);
    assert_eq!(status, Some(0));
    let (status, printed, _) = tribunal(&["check", &path]);
    assert_eq!(status, Some(1), "{printed}");
    assert!(
        printed.contains(
            "violated       unseen: An acknowledged record was never read by any consumer.\n"
        ),
        "{printed}"
    );
    assert!(
        printed.contains("shop on line ")
            && printed.contains("sent value 1 of orders-0 (offset 1)\n"),
        "{printed}"
    );
    assert!(
        printed.ends_with(
            "FAILED: the history is invalid · 6 operations · 2 records acknowledged, 0 failed, 0 \
             unknown · 2 read\n"
        ),
        "{printed}"
    );

    let (status, ..) = tribunal(&["run", "02-grow", "--json", "--history", &path]);
    assert_eq!(status, Some(0));
    let (status, printed, _) = tribunal(&["check", &path, "--json"]);
    let analysis: Value = serde_json::from_str(&printed).expect("the output is one JSON object");
    assert_eq!(
        (status, &analysis["valid"], &analysis["anomalies"]),
        (Some(0), &Value::Bool(true), &Value::Array(Vec::new()))
    );
    assert!(
        analysis["records"]["read"].as_u64() > Some(0) && analysis["error"].is_null(),
        "{printed}"
    );
}

#[test]
fn history_without_reads_has_no_verdict() {
    assert_eq!(tribunal(&["check", &file("clean.edn", CLEAN)]).0, Some(0));
    let (status, printed, _) = tribunal(&["check", &file("empty.edn", "")]);
    assert_eq!(status, Some(3));
    assert!(printed.contains("NO VERDICT: the history contains no operations"), "{printed}");
    let sends: String = CLEAN.lines().take(2).collect();
    let (status, printed, _) = tribunal(&["check", &file("sends.edn", &sends), "--json"]);
    let analysis: Value = serde_json::from_str(&printed).expect("the output is one JSON object");
    assert_eq!(
        (status, &analysis["valid"], &analysis["untested_because"]),
        (Some(3), &"unknown".into(), &"no records were read".into())
    );
}

#[test]
fn malformed_history_is_checked_up_to_first_invalid_line() {
    let path = file(
        "broken.edn",
        &format!("{CLEAN}{{:process 0, :type :ok, :f :send, :value [[:send 0 [1 2]]]}}\n"),
    );
    let (status, printed, message) = tribunal(&["check", &path]);
    assert_eq!(status, Some(2), "{printed}");
    assert!(
        printed
            .contains("the history is valid · 2 operations before line 5 · 1 record acknowledged"),
        "{printed}"
    );
    assert!(
        message.contains("broken.edn:5: process 0 completes")
            && message.contains("before this line were checked"),
        "{message}"
    );

    let (status, printed, _) = tribunal(&[
        "check",
        &file("deep.edn", &format!("{CLEAN}{}", "[".repeat(100_000))),
        "--json",
    ]);
    let analysis: Value = serde_json::from_str(&printed).expect("the output is one JSON object");
    assert_eq!(
        (status, &analysis["error"]["line"], &analysis["operations"]),
        (Some(2), &5.into(), &2.into())
    );

    let (status, _, message) = tribunal(&["check", "no/such.edn"]);
    assert!(status == Some(2) && message.contains("cannot read no/such.edn"), "{message}");
    let (status, _, message) = tribunal(&["check", "no/such.trace", "--ww-deps"]);
    assert!(
        status == Some(2) && message.contains("--ww-deps applies only to Jepsen histories"),
        "{message}"
    );
}

/// Writing to `/dev/full` simulates a full disk.
#[cfg(target_os = "linux")]
#[test]
fn prints_verdict_despite_full_disk() {
    let (status, printed, message) =
        tribunal(&["run", "02-grow", "--quiet", "--history", "/dev/full"]);
    assert_eq!(status, Some(2), "{printed}");
    assert!(printed.contains("\nPASSED: no record was lost."), "{printed}");
    assert!(message.contains("cannot write /dev/full: No space left on device"), "{message}");
}

const EQUAL_PAUSES: &str = r#"name = "fault-labels"
duration = "90s"
faults = [
  { at = "3s", pause = "b2", resume-after = "1s" },
  { at = "1m", pause = "b2", resume-after = "1s" },
  { after = "shop ack 20", delay-after = "1s", pause = "b2", resume-after = "1s" },
  { at = "20s", clock-jump = { process = "b2", by = "1s" }, heal-after = "1s" },
]

[cluster]
brokers = 3

[[topics]]
name = "orders"
replication-factor = 3

[[producers]]
id = "shop"
topic = "orders"
load = { rate = 2 }
"#;

#[test]
fn equal_faults_have_equal_labels() {
    let scenario = file("fault-labels.toml", EQUAL_PAUSES);
    let path = file("fault-labels.edn", "");
    tribunal(&["run", &scenario, "--quiet", "--history", &path]);
    let history = std::fs::read_to_string(&path).expect("the file was written");
    assert_eq!(history.matches(r#""b2 is paused""#).count(), 3);
    assert_eq!(history.matches(r#""end of fault: b2 is paused""#).count(), 3);
    assert_eq!(
        history.matches(r#""end of fault: the clock of b2 is set forward by 1 s""#).count(),
        1
    );

    let (_, printed, _) = tribunal(&["export", &scenario, "--format", "perfetto"]);
    let trace: Value = serde_json::from_str(&printed).expect("the output is one JSON object");
    let rows = trace["traceEvents"].as_array().expect("`traceEvents` is a JSON array");
    for label in ["b2 is paused", "the fault ends (b2 is paused)"] {
        assert_eq!(rows.iter().filter(|row| row["name"] == label).count(), 3, "{label}");
    }
}

#[test]
fn perfetto_export_is_well_formed() {
    let path = file("lost-ack.json", "");
    let (status, printed, message) =
        tribunal(&["export", "06-lost-ack", "--format", "perfetto", "-o", &path]);
    assert_eq!((status, printed.as_str(), message.as_str()), (Some(0), "", ""));
    let trace: Value =
        serde_json::from_str(&std::fs::read_to_string(&path).expect("the file was written"))
            .expect("the file is one JSON object");
    let rows = trace["traceEvents"].as_array().expect("`traceEvents` is a JSON array");
    let rows_in_phase = |phase: &'static str| rows.iter().filter(move |row| row["ph"] == phase);

    // Slices on the same track do not overlap, and every track has a name.
    let named: BTreeSet<u64> = rows_in_phase("M")
        .filter(|row| row["name"] == "thread_name")
        .filter_map(|row| row["tid"].as_u64())
        .collect();
    let mut ends: BTreeMap<u64, u64> = BTreeMap::new();
    for slice in rows_in_phase("X") {
        let number =
            |key: &str| slice[key].as_u64().unwrap_or_else(|| panic!("{slice} has no {key}"));
        let (track, from, length) = (number("tid"), number("ts"), number("dur"));
        assert!(
            named.contains(&track) && length > 0 && ends.get(&track).is_none_or(|end| *end <= from),
            "{slice}"
        );
        ends.insert(track, from + length);
    }
    let flow_starts: BTreeSet<u64> =
        rows_in_phase("s").filter_map(|row| row["id"].as_u64()).collect();
    let flow_ends: BTreeSet<u64> =
        rows_in_phase("f").filter_map(|row| row["id"].as_u64()).collect();
    assert!(
        flow_ends.len() > 100 && flow_ends.is_subset(&flow_starts),
        "every flow end has a matching start"
    );

    let slice = |track: &str, name: &str| {
        rows_in_phase("X").find(|row| row["cat"] == track && row["name"] == name).cloned()
    };
    let crash = slice("faults", "the leader of orders-0 crashes").expect("the fault is shown");
    assert_eq!((crash["ts"].as_u64(), crash["dur"].as_u64()), (Some(1_284_000), Some(11_000_000)));
    let leadership = slice("leads orders-0", "epoch 0").expect("the first leader is shown");
    assert_eq!(
        leadership["ts"]
            .as_u64()
            .zip(leadership["dur"].as_u64())
            .map(|(from, length)| from + length),
        Some(1_284_000),
        "the leadership ends when the leader crashes"
    );

    let part = tribunal(&[
        "export",
        "06-lost-ack",
        "--format",
        "perfetto",
        "--from",
        "1.28s",
        "--to",
        "1.3s",
    ])
    .1;
    assert!(
        part.len() < 60_000
            && part.contains("the leader of orders-0 crashes")
            && !part.contains("\"ts\":1228"),
        "{}",
        part.len()
    );
    assert_eq!(
        tribunal(&["export", "06-lost-ack", "--format", "perfetto", "--seconds", "3"]).0,
        Some(2)
    );
}

#[test]
fn perfetto_export_has_the_reasons_of_waits() {
    let text = tribunal(&["export", "06-lost-ack", "--format", "perfetto"]).1;
    assert!(text.contains("waits: shop writes to orders-0") && text.contains("b3 was down"));
}

#[test]
fn perfetto_slice_ends_when_its_connection_closes() {
    // In both runs, clients close connections on which a broker has not responded to a request.
    for scenario in first_or_all(["04-retry", "06-lost-ack"]) {
        let trace: Value =
            serde_json::from_str(&tribunal(&["export", scenario, "--format", "perfetto"]).1)
                .expect("the output is one JSON object");
        let rows = trace["traceEvents"].as_array().expect("`traceEvents` is a JSON array");
        let lengths = rows
            .iter()
            .filter(|row| row["cat"] == "handles: metadata")
            .filter_map(|row| row["dur"].as_u64());
        assert!(lengths.max().is_some_and(|longest| longest < 1_000_000), "{scenario}");
    }
}
