//! Tests which parts of an expectation apply after `--set` and `--fault`, and after shrinking.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed")]

use serde_json::Value;
use tribunal_core::sim::host::HostKind;

use crate::support::directory::{Directory, FAILING, TINY};

const UNRELATED: &str = "--set producer.p1.linger.ms=1";
const FIX: &str = "--set producer.p1.enable.idempotence=true";

fn directory_with(scenario: &str) -> Directory {
    let directory = Directory::empty();
    directory.write("test.toml", scenario);
    directory
}

#[track_caller]
fn assert_result(directory: &Directory, line: &str, label: &str) {
    let (status, printed) = directory.run(line);
    assert!(printed.lines().any(|line| line.starts_with(label)), "{line}: {printed}");
    let expected = if label == "NO VERDICT" { 3 } else { i32::from(label == "FAILED") };
    assert_eq!(status, expected, "{line}: {printed}");
}

#[test]
fn requirement_survives_a_setting_and_a_fix_meets_it() {
    let directory = directory_with(FAILING);
    assert_result(&directory, &format!("run test.toml {UNRELATED} --trace t"), "FAILED");
    assert_result(&directory, "check t", "FAILED");
    assert_result(&directory, &format!("explore test.toml --seeds 0..1 {UNRELATED}"), "FAILED");
    assert_result(&directory, &format!("run test.toml {FIX} --strict"), "PASSED");
}

#[test]
fn prediction_is_tolerated_but_not_demanded() {
    let directory = Directory::empty();
    let lesson = "run 06-lost-ack --quiet --set consumer.warehouse.max.poll.records=9";
    assert_result(&directory, lesson, "AS EXPECTED");
    assert_result(&directory, &format!("{lesson} --set producer.shop.acks=all"), "PASSED");
}

#[test]
fn prediction_tolerates_no_other_damage() {
    let directory =
        directory_with(&FAILING.replace("holds =", "violated = [\"healthy\"], holds ="));
    assert_result(&directory, &format!("run test.toml {UNRELATED}"), "FAILED");
    assert_result(&directory, &format!("run test.toml {FIX}"), "PASSED");
}

#[test]
fn requirement_that_a_setting_leaves_untested_does_not_pass() {
    let directory = directory_with(&format!("{TINY}expect = {{ holds = ['acks-all-durable'] }}"));
    assert_result(&directory, "run test.toml --set producer.p1.acks=1", "FAILED");
    // The setting prevents the predicted deletion, which is all that exercised the check.
    assert_result(
        &directory,
        "run 11-retention --quiet --set topic.readings.retention.ms=75000",
        "NO VERDICT",
    );
}

#[test]
fn predicted_stall_keeps_its_deadline() {
    let line = "run c7-static-ghost --quiet --set offset.metadata.max.bytes=4000";
    assert_result(&Directory::empty(), line, "AS EXPECTED: the cluster did not recover");
}

#[test]
fn added_fault_lifts_predictions_in_a_saved_trace_too() {
    let directory =
        directory_with(&format!("{TINY}expect = {{ counts = {{ acked = \"= 2\" }} }}\n"));
    assert_result(&directory, "run test.toml --trace t", "FAILED");
    assert_result(&directory, "check t", "FAILED");
    let fault = "at='0.49s',pause='b1',resume-after='50ms'";
    assert_result(&directory, &format!("run test.toml --fault {fault} --trace t"), "PASSED");
    assert_result(&directory, "check t", "PASSED");
}

#[test]
fn requirement_of_an_alternative_survives_another_setting() {
    let rule = "rules = [{ name = 'slow', set = { 'producer.p1.linger.ms' = '1' }, holds = ['no-duplicates'] }]";
    let directory = directory_with(&(FAILING.replace("holds", "violated") + rule));
    let run = "run test.toml --set producer.p1.batch.size=999";
    assert_result(&directory, run, "AS EXPECTED");
    assert_result(&directory, &format!("{run} {UNRELATED}"), "FAILED");
}

#[test]
fn shrunk_scenario_has_the_verdict_of_its_run() {
    for (list, label) in [("holds", "FAILED"), ("violated", "AS EXPECTED")] {
        let directory = directory_with(&FAILING.replace("holds", list));
        directory.run(&format!("shrink test.toml {UNRELATED} -o small.toml"));
        assert_result(&directory, "run small.toml", label);
        assert_result(&directory, &format!("run small.toml {FIX}"), "PASSED");
    }
}

#[test]
fn search_repeats_each_distinct_failure_on_the_nodes_host() {
    let directory = directory_with(FAILING);
    let json =
        |line| serde_json::from_str::<Value>(&directory.run(line).1).expect("the output is JSON");
    let search = json("explore test.toml --seeds 4..7 --jobs 1 --json");
    let hash = &json("run test.toml --seed 4 --json")["hash"];
    let has_nodes = HostKind::Nodes.available().is_ok();
    let expected =
        has_nodes.then(|| serde_json::json!({ "seed": 4, "plain": hash, "nodes": hash }));
    assert_eq!(search["host_hashes"], Value::from_iter(expected));
    assert_eq!(
        directory.run("explore test.toml --seeds 4..7 --long").1.contains("Repeated 1 failing run"),
        has_nodes
    );
}
