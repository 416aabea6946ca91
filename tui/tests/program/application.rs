//! Tests `tribunal test` with a minimal application.

#![allow(clippy::indexing_slicing, clippy::disallowed_methods, reason = "a test may panic, and waits for a program")]

use std::process::{Command, Stdio};

use super::serve::Client;
use crate::files::Directory;
use crate::process::{Piped, finish, next_line, program};

fn tribunal_test(arguments: &[&str]) -> (Option<i32>, String) {
    finish(program(["test"]).args(arguments))
}

/// Retries a record until a broker acknowledges it, like a producer without `enable.idempotence`. Returns the exit status and the
/// verdict.
fn send_until_acknowledged(arguments: &[&str]) -> (Option<i32>, String) {
    let directory = Directory::empty();
    directory.write("topic.toml",
        "name = \"topic\"\nduration = \"1min\"\ncluster = { brokers = 3 }\ntopics = [{ name = \"orders\", replication-factor = 3 }, { name = \"parcels\" }]\n",
);
    // The command prints the bootstrap addresses and exits when its input is closed.
    let mut command = program(["test"]);
    command.arg(directory.path("topic.toml")).args(arguments).args(["--", "sh", "-c", "echo $KAFKA_BOOTSTRAP_SERVERS; cat"]);
    let mut test = Piped::start(command.stderr(Stdio::piped()));
    // With `--json`, standard output is reserved for the verdict.
    let addresses = if arguments.contains(&"--json") { next_line(&mut test.errors()) } else { test.line() };
    let addresses: Vec<&str> = addresses.trim().split(',').collect();
    let (topic, leader) = Client::connect(addresses.first().expect("it has brokers")).leader("orders");
    let leader = addresses.get(leader).expect("it is one of the brokers");
    while Client::connect(leader).produce(topic, b"hello").is_none() {}
    test.end()
}

#[test]
fn a_lost_answer_makes_a_plain_producer_store_its_record_twice() {
    let (status, verdict) = send_until_acknowledged(&[]);
    assert!(
        status == Some(0) && verdict.contains("PASSED: 1 record acknowledged and none lost, no record was duplicated"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=drop"]);
    assert!(status == Some(1) && verdict.contains("FAILED: records were stored more than once"), "{verdict}");
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=drop", "--allow", "duplicates"]);
    assert!(status == Some(0), "{verdict}");
    // A fault that targets another client does not fire.
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=drop,client=another"]);
    assert!(status == Some(1) && verdict.contains("matched no request"), "{verdict}");
}

#[test]
fn a_record_that_no_broker_stored_leaves_the_test_without_a_verdict() {
    // The application does not resend a record that the broker has rejected.
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=INVALID_RECORD", "--allow", "idle"]);
    assert!(
        status == Some(0) && verdict.contains("NO VERDICT: nothing failed, but the application sent 1 record that"),
        "{verdict}"
    );
}

#[test]
fn a_test_expects_a_number_of_records_and_one_result_for_each() {
    let (status, verdict) = send_until_acknowledged(&["--count", "orders=1", "--within", "30s"]);
    assert!(
        status == Some(0) && verdict.contains("no record was reordered, orders has 1 record, no wait exceeded 30.0 s"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--count", "orders=2"]);
    assert!(status == Some(1) && verdict.contains("FAILED: orders has 1 record instead of 2"), "{verdict}");
    let (status, verdict) = send_until_acknowledged(&["--each", "orders=parcels"]);
    let expected = "expected one record in parcels for each record in orders";
    assert!(status == Some(1) && verdict.contains(expected) && verdict.contains("1 missing (hello)"), "{verdict}");
    let (status, verdict) = send_until_acknowledged(&["--count", "order=0"]);
    assert!(status == Some(1) && verdict.contains("there is no topic `order` (did you mean `orders`?)"), "{verdict}");
    let (status, verdict) = send_until_acknowledged(&["--each", "parcels=orders"]);
    assert!(
        status == Some(1) && verdict.contains("parcels has no records, so there is nothing to compare with orders"),
        "{verdict}"
    );
    let (status, verdict) = tribunal_test(&["--each", "orders=orders", "--", "true"]);
    assert!(status == Some(2) && verdict.contains("two different topics"), "{verdict}");
}

#[test]
fn an_answer_is_harmed_for_one_topic_and_the_verdict_is_json() {
    let (status, verdict) = send_until_acknowledged(&["--json", "--response-fault", "Produce=drop,topic=orders-0"]);
    let verdict: serde_json::Value = serde_json::from_str(&verdict).expect("nothing else is printed");
    assert_eq!((status, &verdict["met"], &verdict["doubled"]["orders-0"]), (Some(1), &false.into(), &1.into()));
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=drop,topic=parcels"]);
    assert!(status == Some(1) && verdict.contains("matched no request"), "{verdict}");
    let (status, said) = tribunal_test(&["--response-fault", "Produce=drop,group=packers", "--", "true"]);
    assert!(status == Some(2) && said.contains("Produce requests do not contain a group"), "{said}");
}

#[test]
fn each_answer_of_one_api_is_harmed_by_all_its_faults() {
    for order in [["Produce=1ms,times=always", "Produce=drop"], ["Produce=drop", "Produce=1ms,times=always"]] {
        let (status, verdict) = send_until_acknowledged(&["--response-fault", order[0], "--response-fault", order[1]]);
        let harmed = |text: &str| verdict.contains(&format!("injected   `{text}"));
        assert!(
            harmed("Produce=1ms,times=always` affected 2 responses") && harmed("Produce=drop` affected 1 response"),
            "{verdict}"
        );
        assert!(status == Some(1) && verdict.contains("records were stored more than once"), "{verdict}");
    }
}

#[test]
fn a_run_with_a_harmed_answer_runs_again_without_the_command() {
    let file = std::env::temp_dir().join(format!("tribunal-application-{}.session", std::process::id())).display().to_string();
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=drop", "--session", &file]);
    assert!(status == Some(1) && verdict.contains("Replay it with `tribunal replay`"), "{verdict}");
    let replay = program(["replay", &file]).output().expect("it runs");
    drop(std::fs::remove_file(&file));
    assert!(replay.status.success() && replay.stdout.starts_with(b"PASSED: the replay produced the same "), "{replay:?}");
}

#[test]
fn the_last_values_of_a_topic_are_those_of_a_file() {
    let file = std::env::temp_dir().join(format!("tribunal-expected-{}.txt", std::process::id())).display().to_string();
    std::fs::write(&file, "cup=3\n").expect("it can be written");
    let (status, verdict) = send_until_acknowledged(&["--expect", &format!("orders={file}")]);
    assert!(
        status == Some(1)
            && verdict.contains("the last values in orders are not as expected: cup is missing; found 1 record without a key"),
        "{verdict}"
    );
    std::fs::write(&file, "cup\n").expect("it can be written");
    let (status, said) = tribunal_test(&["--expect", &format!("orders={file}"), "--", "true"]);
    assert!(status == Some(2) && said.contains(":1: missing value for `cup`"), "{said}");
    // `--record` must not overwrite a file that the command reads.
    let (status, said) = tribunal_test(&["--record", &file, "--", "cat", &file]);
    assert!(status == Some(2) && said.contains("is an input of this command"), "{said}");
    drop(std::fs::remove_file(&file));
}

#[test]
fn an_interrupted_test_ends_its_command_and_keeps_the_run() {
    let directory = Directory::empty();
    let trace = directory.path("run.trace");
    let mut test = Piped::start(program(["test", "--record"]).arg(&trace).args(["--", "sh", "-c", "echo $$; sleep 3600 & wait"]));
    test.line();
    let sent = Command::new("kill").args(["-TERM", &test.child.id().to_string()]).status();
    assert!(sent.expect("there is kill").success());
    // The output pipe closes only after every process that the command started has exited.
    let (status, verdict) = test.end();
    assert!(status == Some(1) && verdict.contains("the test was interrupted"), "{verdict}");
    assert!(trace.exists(), "the run is kept");
}

#[test]
fn a_command_that_tests_nothing_is_not_met() {
    let (status, said) = tribunal_test(&["--", "true"]);
    assert!(status == Some(1) && said.contains("the application never connected"), "{said}");
    let (status, said) = tribunal_test(&["--timeout", "1", "--", "sleep", "30"]);
    assert!(status == Some(1) && said.contains("exceeded --timeout and was killed"), "{said}");
    let (status, said) = tribunal_test(&["--", "no-such-program"]);
    assert!(status == Some(2) && said.contains("cannot start `no-such-program`"), "{said}");
    let (status, said) = tribunal_test(&["--response-fault", "Offsets=drop", "--", "true"]);
    assert!(status == Some(2) && said.contains("unknown API `Offsets`"), "{said}");
}
