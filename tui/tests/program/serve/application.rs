//! Tests `tribunal test` with a minimal application.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a test may panic, and waits for a program"
)]

use tribunal_core::event::ProducerFacts;
use tribunal_core::ids::{ProducerEpoch, ProducerId, Sequence};
use tribunal_core::record::stamp_producer;
use tribunal_wire::Uuid;

use crate::serve::protocol::{Client, batch};
use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::{PipedProcess, finish, next_line};

fn tribunal_test(arguments: &[&str]) -> (Option<i32>, String) {
    finish(program(["test"]).args(arguments))
}

/// Retries a record until a broker acknowledges it, like a producer without `enable.idempotence`.
/// Returns the exit status and the verdict.
fn send_until_acknowledged(arguments: &[&str]) -> (Option<i32>, String) {
    test_with(
        arguments,
        |leader, topic| while Client::connect(leader).produce(topic, b"hello").is_none() {},
    )
}

/// Runs `tribunal test` while a function writes to the topic `orders`. The function receives the
/// leader's address.
fn test_with(arguments: &[&str], application: impl Fn(&str, Uuid)) -> (Option<i32>, String) {
    let directory = Directory::empty();
    directory.write(
        "topic.toml",
        "name = \"topic\"\nduration = \"1min\"\nprofile = \"fast\"\ncluster = { brokers = 3 }\n\
         topics = [{ name = \"orders\", replication-factor = 3 }, { name = \"parcels\" }]\n",
    );
    // The command prints the bootstrap addresses and exits when its input is closed.
    let mut command = program(["test"]);
    command.arg(directory.path("topic.toml")).args(arguments).args([
        "--",
        "sh",
        "-c",
        "echo $KAFKA_BOOTSTRAP_SERVERS; cat",
    ]);
    let mut test = PipedProcess::start_with_errors(&mut command);
    // With `--json`, standard output is reserved for the verdict.
    let addresses =
        if arguments.contains(&"--json") { next_line(&mut test.errors()) } else { test.line() };
    let addresses: Vec<&str> = addresses.trim().split(',').collect();
    let (topic, leader) =
        Client::connect(addresses.first().expect("the broker list is not empty")).leader("orders");
    let leader = addresses.get(leader).expect("the leader is one of the brokers");
    application(leader, topic);
    test.end()
}

#[test]
fn lost_produce_response_causes_duplicate_without_idempotence() {
    let (status, verdict) = send_until_acknowledged(&[]);
    assert!(
        status == Some(0)
            && verdict
                .contains("PASSED: 1 record acknowledged and none lost, no send was stored twice"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--response-fault", "Produce=drop"]);
    assert!(
        status == Some(1) && verdict.contains("FAILED: records were stored more than once"),
        "{verdict}"
    );
    let (status, verdict) =
        send_until_acknowledged(&["--response-fault", "Produce=drop", "--allow", "duplicates"]);
    assert!(status == Some(0), "{verdict}");
    // A fault that targets another client does not fire.
    let (status, verdict) =
        send_until_acknowledged(&["--response-fault", "Produce=drop,client=another"]);
    assert!(status == Some(1) && verdict.contains("matched no request"), "{verdict}");
}

#[test]
fn diagnosis_names_error_of_application() {
    let diagnose = |arguments: &[&str]| {
        let (_, result) = send_until_acknowledged(&[&["--json"], arguments].concat());
        serde_json::from_str::<serde_json::Value>(&result).expect("the output is JSON")["diagnosis"]
            .clone()
    };
    let rule = |arguments: &[&str]| diagnose(arguments)[0]["mechanism"]["rule"].clone();
    let directory = Directory::empty();
    let session = directory.path("run.session").display().to_string();
    let duplicate = &diagnose(&["--response-fault", "Produce=drop", "--session", &session])[0];
    assert_eq!(duplicate["mechanism"]["rule"], "retry-without-idempotence");
    assert_eq!(duplicate["fix"]["settings"][0], "enable.idempotence=true");
    assert_eq!(duplicate["trigger"]["status"], "not-confirmed");
    for command in ["check", "explain"] {
        let (_, text) = finish(&mut program([command, &session]));
        assert!(text.contains("wrote \"hello\" to orders at"), "{text}");
    }
    assert_eq!(rule(&["--response-fault", "Produce=INVALID_RECORD"]), "abandoned-send");
    assert_eq!(rule(&["--each", "orders=parcels"]), "never-fetched");
    // Neither an attempt that was retried nor an allowed duplicate is an incident.
    assert_eq!(
        rule(&["--response-fault", "Produce=drop", "--allow", "duplicates", "--count", "orders=5"]),
        "never-sent"
    );
    assert_eq!(diagnose(&[]), serde_json::json!([]));
}

#[test]
fn diagnosis_blames_kafka_only_if_first_stored_batch_skips_sequence_number() {
    let rule = |error: &str, second_sequence: u32| {
        let (_, result) = test_with(
            &["--json", "--response-fault", &format!("Produce={error}")],
            |leader, topic| {
                let mut client = Client::connect(leader);
                for (value, sequence) in [(b"A", 0), (b"B", second_sequence)] {
                    let producer = ProducerFacts {
                        id: ProducerId(77),
                        epoch: ProducerEpoch(0),
                        base_sequence: Sequence(sequence),
                    };
                    client
                        .produce_batch(topic, stamp_producer(&batch(value), producer, false))
                        .expect("the broker responds");
                }
            },
        );
        serde_json::from_str::<serde_json::Value>(&result).expect("the output is JSON")["diagnosis"]
            [0]["mechanism"]["rule"]
            .clone()
    };
    assert_eq!(rule("NOT_ENOUGH_REPLICAS", 1), "later-batch-stored-first");
    assert_eq!(rule("NOT_ENOUGH_REPLICAS", 0), "abandoned-send");
    assert_eq!(rule("INVALID_RECORD", 1), "abandoned-send");
}

#[test]
fn trace_without_fetch_events_has_no_skip_incident() {
    let (status, text) = finish(&mut program(["check", "book/src/traces/word-count.trace.gz"]));
    assert!(status == Some(3) && !text.contains("never read"), "{text}");
}

#[test]
fn no_verdict_if_no_record_was_stored() {
    // The application does not resend a record that the broker has rejected.
    let (status, verdict) =
        send_until_acknowledged(&["--response-fault", "Produce=INVALID_RECORD", "--allow", "idle"]);
    assert!(
        status == Some(3) && verdict.contains("NO VERDICT: the application sent 1 record that"),
        "{verdict}"
    );
}

#[test]
fn count_and_each_options_detect_missing_records() {
    let (status, verdict) = send_until_acknowledged(&["--count", "orders=1", "--within", "30s"]);
    assert!(
        status == Some(0)
            && verdict
                .contains("no record was reordered, orders has 1 record, no wait exceeded 30.0 s"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--count", "orders=2"]);
    assert!(
        status == Some(1) && verdict.contains("FAILED: orders has 1 record instead of 2"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--each", "orders=parcels", "--show-values"]);
    let expected = "expected one record in parcels for each record in orders";
    assert!(
        status == Some(1) && verdict.contains(expected) && verdict.contains("1 missing (hello)"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--count", "order=0"]);
    assert!(
        status == Some(1) && verdict.contains("there is no topic `order` (did you mean `orders`?)"),
        "{verdict}"
    );
    let (status, verdict) = send_until_acknowledged(&["--each", "parcels=orders"]);
    assert!(
        status == Some(1)
            && verdict
                .contains("parcels has no records, so there is nothing to compare with orders"),
        "{verdict}"
    );
    let (status, verdict) = tribunal_test(&["--each", "orders=orders", "--", "true"]);
    assert!(status == Some(2) && verdict.contains("two different topics"), "{verdict}");
}

#[test]
fn response_fault_with_topic_filter_affects_only_that_topic() {
    let (status, verdict) =
        send_until_acknowledged(&["--json", "--response-fault", "Produce=drop,topic=orders-0"]);
    let verdict: serde_json::Value =
        serde_json::from_str(&verdict).expect("the output is only the JSON verdict");
    assert_eq!(
        (status, &verdict["met"], &verdict["doubled"]["orders-0"]),
        (Some(1), &false.into(), &1.into())
    );
    let (status, verdict) =
        send_until_acknowledged(&["--response-fault", "Produce=drop,topic=parcels"]);
    assert!(status == Some(1) && verdict.contains("matched no request"), "{verdict}");
    let (status, output_text) =
        tribunal_test(&["--response-fault", "Produce=drop,group=packers", "--", "true"]);
    assert!(
        status == Some(2) && output_text.contains("Produce requests do not contain a group"),
        "{output_text}"
    );
}

#[test]
fn two_response_faults_on_same_api_both_apply_in_either_order() {
    for order in
        [["Produce=1ms,times=always", "Produce=drop"], ["Produce=drop", "Produce=1ms,times=always"]]
    {
        let (status, verdict) =
            send_until_acknowledged(&["--response-fault", order[0], "--response-fault", order[1]]);
        let reports_fault = |text: &str| verdict.contains(&format!("injected   `{text}"));
        assert!(
            reports_fault("Produce=1ms,times=always` affected 2 responses")
                && reports_fault("Produce=drop` affected 1 response"),
            "{verdict}"
        );
        assert!(
            status == Some(1) && verdict.contains("records were stored more than once"),
            "{verdict}"
        );
    }
}

#[test]
fn session_with_response_fault_replays_without_application() {
    let file = std::env::temp_dir()
        .join(format!("tribunal-application-{}.session", std::process::id()))
        .display()
        .to_string();
    let (status, verdict) =
        send_until_acknowledged(&["--response-fault", "Produce=drop", "--session", &file]);
    assert!(status == Some(1) && verdict.contains("Replay it with `tribunal replay`"), "{verdict}");
    let replay = program(["replay", &file]).output().expect("the program runs");
    drop(std::fs::remove_file(&file));
    assert!(
        replay.status.code() == Some(1)
            && crate::support::process::stdout(&replay)
                .contains("\nFAILED: records were stored more than once")
            && crate::support::process::stdout(&replay).contains("(the replay produced the same "),
        "{replay:?}"
    );
}

#[test]
fn expect_option_compares_latest_value_per_key_with_file() {
    let file = std::env::temp_dir()
        .join(format!("tribunal-expected-{}.txt", std::process::id()))
        .display()
        .to_string();
    std::fs::write(&file, "cup=3\n").expect("the file is writable");
    let (status, verdict) = send_until_acknowledged(&["--expect", &format!("orders={file}")]);
    assert!(
        status == Some(1)
            && verdict.contains(
                "the last values in orders are not as expected: cup is missing; found 1 record \
                 without a key"
            ),
        "{verdict}"
    );
    std::fs::write(&file, "cup\n").expect("the file is writable");
    let (status, output_text) =
        tribunal_test(&["--expect", &format!("orders={file}"), "--", "true"]);
    assert!(
        status == Some(2) && output_text.contains(":1: the line has no value"),
        "{output_text}"
    );
    // `--trace` must not overwrite a file that the command reads.
    let (status, output_text) = tribunal_test(&["--trace", &file, "--", "cat", &file]);
    assert!(
        status == Some(2) && output_text.contains("is an input of this command"),
        "{output_text}"
    );
    drop(std::fs::remove_file(&file));
}

#[test]
fn interrupt_stops_command_and_saves_run() {
    let directory = Directory::empty();
    let trace = directory.path("run.trace");
    let mut test = PipedProcess::start(program(["test", "--trace"]).arg(&trace).args([
        "--",
        "sh",
        "-c",
        "echo $$; sleep 3600 & wait",
    ]));
    test.line();
    crate::support::process::send_signal(test.child.id(), rustix::process::Signal::TERM);
    // The output pipe closes only after every process that the command started has exited.
    let (status, verdict) = test.end();
    assert!(status == Some(1) && verdict.contains("the test was interrupted"), "{verdict}");
    assert!(trace.exists(), "the trace of the interrupted run is saved");
}

#[test]
fn command_that_tests_nothing_does_not_pass() {
    let (status, output_text) = tribunal_test(&["--", "true"]);
    assert!(
        status == Some(1) && output_text.contains("the application never connected"),
        "{output_text}"
    );
    let (status, output_text) = tribunal_test(&["--timeout", "1", "--", "sleep", "3600"]);
    assert!(
        status == Some(1) && output_text.contains("exceeded --timeout and was killed"),
        "{output_text}"
    );
    let (status, output_text) = tribunal_test(&["--", "no-such-program"]);
    assert!(
        status == Some(2) && output_text.contains("cannot start `no-such-program`"),
        "{output_text}"
    );
    let (status, output_text) = tribunal_test(&["--response-fault", "Offsets=drop", "--", "true"]);
    assert!(status == Some(2) && output_text.contains("unknown API `Offsets`"), "{output_text}");
}

#[test]
fn saved_files_have_verdict_of_their_test() {
    for (options, label) in [
        ("", "PASSED"),
        ("--strict --count orders=1", "PASSED"),
        ("--count orders=2", "FAILED"),
        ("--response-fault Fetch=drop", "FAILED"),
        ("--response-fault Fetch=drop --allow unused", "PASSED"),
        ("--response-fault Produce=INVALID_RECORD --allow idle", "NO VERDICT"),
        ("--response-fault Produce=INVALID_RECORD --allow idle --strict", "FAILED"),
    ] {
        let directory = Directory::empty();
        let [trace, session] = ["t", "s"].map(|name| directory.path(name).display().to_string());
        let mut arguments = vec!["--trace", &trace, "--session", &session];
        arguments.extend(options.split_whitespace());
        let (status, report) = test_with(&arguments, |leader, _| {
            crate::serve::control_api::produce(leader, 1, batch(b"hello"));
        });
        let conclusion = report.lines().find(|line| line.starts_with(label)).expect(&report);
        for command in ["check t", "check s", "replay s --trace replayed", "check replayed"] {
            let (actual, text) = directory.run(command);
            assert_eq!(Some(actual), status, "{options}, {command}: {text}");
            assert!(text.contains(&format!("{conclusion} (")), "{options}, {command}: {text}");
        }
        for command in ["check t --strict", "replay s --strict"] {
            assert_eq!(directory.run(command).0, i32::from(label != "PASSED"), "{options}");
        }
        for command in ["watch t --snapshot 80x24", "watch s --narrate"] {
            let (_, text) = directory.run_with_input(command, "");
            assert!(text.contains(label), "{options}, {command}: {text}");
        }
    }
}
