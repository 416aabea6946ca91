//! Runs the table of verdict rules through every command, the library and `Served`, and tests what
//! a verdict reports.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a test may panic, and waits for a program"
)]

mod advice;
mod agreement;
mod application;
mod causes;
mod damage;
mod generated_reports;
mod one_result;
mod outages;
mod reports;
mod untested;

use std::io::BufReader;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;
use tribunal_core::{Scenario, Verdict};
use tribunal_tests::is_thorough;
use tribunal_tests::verdict_rules::{Clients, Rule, rules_for};
use tribunal_tui::learn::{Exercise, StudentAnswer, grade};

use crate::support::environment::program;
use crate::support::process::{next_line, stdout};

fn tribunal(directory: &Path, arguments: &[&str]) -> Output {
    program(arguments).current_dir(directory).output().expect("the binary was built")
}

/// Creates a directory that contains the scenario as `test.toml`.
fn directory_with(scenario: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    std::fs::write(directory.path().join("test.toml"), scenario)
        .expect("the directory is writable");
    directory
}

/// Returns one passing and one failing row of the table, or all rows in a thorough run.
fn sampled_rules(clients: Clients) -> impl Iterator<Item = &'static Rule> {
    rules_for(clients)
        .filter(|rule| is_thorough() || ["control", "wrong-count"].contains(&rule.name))
}

fn kinds(verdict: &Verdict) -> Vec<&str> {
    verdict.failures().into_iter().map(tribunal_core::Finding::kind_name).collect()
}

/// Asserts that the JSON output and the exit status of a command agree with a row of the table.
#[track_caller]
fn assert_command(rule: &Rule, front_end: &str, output: &Output) {
    let json: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{} through {front_end}: {output:?}", rule.name));
    let failures = json["verdict"]["failures"].as_array().expect("the output has a verdict");
    rule.assert_kinds(
        front_end,
        &failures.iter().filter_map(|failure| failure["kind"].as_str()).collect::<Vec<_>>(),
    );
    assert_eq!(
        output.status.code(),
        Some(rule.failure.is_some().into()),
        "{} through {front_end}",
        rule.name
    );
}

#[test]
fn cli_and_library_apply_every_verdict_rule_to_simulated_clients() {
    for rule in sampled_rules(Clients::Simulated) {
        let text = rule.scenario(Clients::Simulated);
        let (scenario, directory) = (
            Scenario::read(&text, "test.toml").expect("the scenario is valid"),
            directory_with(&text),
        );
        let (outcome, directory) = (tribunal_core::run(&scenario, 1), directory.path());
        rule.assert_kinds("tribunal::run", &kinds(&outcome.verdict));
        rule.assert_kinds(
            "tribunal::run_seeds",
            &kinds(&Verdict::from_batch(&tribunal_core::run_seeds(&scenario, 1..3))),
        );

        let run = tribunal(directory, &["run", "test.toml", "--seed", "1", "--json"]);
        match rule.failure {
            Some("fault-missed") => assert_eq!(
                run.status.code(),
                Some(2),
                "a missing target is an error in the scenario"
            ),
            _ => assert_command(rule, "run", &run),
        }
        assert_command(
            rule,
            "explore",
            &tribunal(
                directory,
                &["explore", "test.toml", "--seeds", "1..3", "--results", "r", "--json"],
            ),
        );
        assert_command(rule, "merge", &tribunal(directory, &["merge", "r", "--json"]));

        outcome
            .trace
            .expect("the trace was kept")
            .write(&directory.join("t.trace"))
            .expect("the directory is writable");
        // A trace does not show whether a service had a function, but it shows that the service did
        // nothing.
        let failure = rule
            .failure
            .map(|kind| if kind == "service-without-function" { "nothing-tested" } else { kind });
        assert_command(
            &Rule { failure, ..*rule },
            "check",
            &tribunal(directory, &["check", "t.trace", "--json"]),
        );
    }
}

#[test]
fn grader_applies_every_verdict_rule() {
    let exercise = "story = \"06-lost-ack\"\nchapter = 1\ntitle = \"\"\nminutes = 1\ntask = \"\"\n\
                    starter-fails = []\nhints = [\"\", \"\", \"\"]\nnote = \"\"\n[[goals]]\n\
                    text = \"\"\nwhy = \"\"\nseeds = 1\nholds = [\"acks-all-durable\"]\n";
    let exercise = Exercise::read("01-test", exercise).expect("the exercise is valid");
    for rule in rules_for(Clients::Simulated) {
        // The goals of an exercise replace the counts in `[expect]`.
        let mut exercise = exercise.clone();
        if rule.failure == Some("wrong-count") {
            exercise.goals[0].counts.insert("acked".to_owned(), "= 5".to_owned());
        }
        let answer = StudentAnswer {
            scenario: Some(rule.scenario(Clients::Simulated)),
            ..StudentAnswer::default()
        };
        let report = grade(&exercise, &answer, 1).expect("the scenario is valid");
        assert_eq!(
            report.is_passed(),
            rule.failure.is_none(),
            "{}: {:?}",
            rule.name,
            report.first_failure().map(|(_, miss)| &miss.found)
        );
    }
}

/// Runs `tribunal test` with an application that implements the row's workload.
fn test_application(directory: &Path, rule: &Rule) -> Output {
    // The command prints the bootstrap addresses and exits when its input is closed.
    let arguments = [
        "test",
        "test.toml",
        "--json",
        "--session",
        "s",
        "--",
        "sh",
        "-c",
        "echo $KAFKA_BOOTSTRAP_SERVERS; cat",
    ];
    let mut child = program(arguments);
    child.current_dir(directory);
    let mut child = child
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary was built");
    let addresses =
        next_line(&mut BufReader::new(child.stderr.as_mut().expect("standard error is a pipe")));
    assert!(addresses.starts_with("127.0.0.1:"), "{}: {addresses}", rule.name);
    application::run(rule, &addresses);
    child.wait_with_output().expect("the test ends")
}

#[test]
fn every_verdict_rule_applies_to_external_application() {
    let through_commands = |rule: &Rule| {
        let directory = directory_with(&rule.scenario(Clients::External));
        assert_command(rule, "test", &test_application(directory.path(), rule));
        assert_command(rule, "check", &tribunal(directory.path(), &["check", "s", "--json"]));
        let replay = tribunal(directory.path(), &["replay", "s"]);
        let text = stdout(&replay);
        assert_eq!(
            text.starts_with("Problem: ") && text.contains("\nFAILED: "),
            rule.failure.is_some(),
            "{} through replay: {text}",
            rule.name
        );
        let expected = Some(rule.failure.is_some().into());
        assert_eq!(replay.status.code(), expected, "{} through replay", rule.name);
    };
    let through_served = |rule: &Rule| {
        let scenario = Scenario::read(&rule.scenario(Clients::External), "test.toml")
            .expect("the scenario is valid");
        let cluster = tribunal_serve::Served::start(Some(&scenario), 1)
            .expect("the cluster starts on free ports");
        application::run(rule, cluster.bootstrap());
        let verdict = cluster.verdict();
        rule.assert_kinds("Served", &kinds(&verdict));
        if rule.name == "control" {
            let lines = verdict.impact().to_string();
            assert!(lines.contains("4 sent, all acknowledged"), "{lines}");
            assert!(!lines.contains("producer client"), "the producer has its client.id: {lines}");
        }
    };
    // The rows mostly wait for real time to pass, so they run concurrently.
    std::thread::scope(|scope| {
        for rule in sampled_rules(Clients::External) {
            scope.spawn(|| through_commands(rule));
            scope.spawn(|| through_served(rule));
        }
    });
}

#[test]
fn verdict_fails_if_fault_injection_was_rejected() {
    let cluster = tribunal_serve::Served::start(None, 1).expect("the cluster starts on free ports");
    cluster.inject("crash = \"controller\"").expect("the controller is up");
    cluster.inject("crash = \"coordinator(packers)\"").expect_err("no group has a coordinator yet");
    let verdict = cluster.verdict();
    assert!(
        verdict
            .failures()
            .into_iter()
            .any(|failure| failure.about.contains("coordinator(packers)")),
        "{verdict}"
    );
}

#[test]
fn verdict_fails_if_fault_is_injected_after_last_client_request() {
    let baseline_rule = rules_for(Clients::External).next().expect("the first row is the control");
    let scenario = Scenario::read(&baseline_rule.scenario(Clients::External), "test.toml")
        .expect("the scenario is valid");
    let cluster = tribunal_serve::Served::start(Some(&scenario), 1)
        .expect("the cluster starts on free ports");
    application::run(baseline_rule, cluster.bootstrap());
    cluster.inject("crash = \"b2\"").expect("the broker is up");
    let verdict = cluster.verdict();
    assert_eq!(kinds(&verdict), ["fault-not-fired"], "{verdict}");
}

#[test]
#[ignore = "slow"]
fn skip_is_printed_first_and_fails_with_or_without_an_expectation() {
    let rule = rules_for(Clients::Simulated)
        .find(|rule| rule.name == "retention")
        .expect("the table has this row");
    let with_expectations = rule.scenario(Clients::Simulated);
    for (scenario, settings) in [
        (with_expectations.replace("[expect]\n", ""), &[][..]),
        (with_expectations, &["--set", "producer.shop.linger.ms=1"]),
    ] {
        let directory = directory_with(&scenario);
        let run = |extra: &[&str]| {
            tribunal(directory.path(), &[&["run", "test.toml"], settings, extra].concat())
        };
        let text = stdout(&run(&[]));
        assert!(
            text.split("\n\n")
                .nth(2)
                .is_some_and(|rest| rest.starts_with("Group packers skipped 2 ")),
            "{text}"
        );
        assert!(text.contains("\nFAILED: group packers skipped 2 acknowledged records"), "{text}");
        assert_eq!((run(&[]).status.code(), run(&["--strict"]).status.code()), (Some(1), Some(1)));
    }
}

/// The session was recorded with `tribunal test` of the release 503e6174. Its application writes
/// three records and reads them in a group. Coordinators have changed since that release, so the
/// replay diverges when the group forms.
#[test]
fn session_whose_replay_diverges_does_not_pass() {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data");
    for command in ["check", "replay"] {
        let output = tribunal(&data, &[command, "group-503e6174.session"]);
        let text = stdout(&output);
        assert_eq!(output.status.code(), Some(1), "{text}");
        assert!(
            text.contains(
                "FAILED: the replay differs from the session at step 750, so only 750 of its 1660 \
                 events"
            ),
            "{text}"
        );
    }
    // The replay continues after the divergence, so that `watch` can show how this version handles
    // the same requests.
    let session =
        tribunal_core::live::replay::SessionFile::read(&data.join("group-503e6174.session"))
            .expect("the session opens");
    assert!(session.replay().expect("the session is not corrupt").trace.events.len() > 1_500);
}
