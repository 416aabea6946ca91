//! Tests the fixes of `tribunal audit`: their steps, their scope and their trade-offs.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use serde_json::{Value, json};

use crate::support::directory::Directory;

/// One server is both the broker and the controller.
const ONE_BROKER: &str = r#"
name = "one-broker"
profile = "kafka"
duration = "2min"
topics = [{ name = "orders" }]
producers = [{ id = "shop", topic = "orders", load = { rate = 1 } }]

[cluster]
brokers = 1
combined = true
kafka = "3.6"
config = { "offsets.topic.replication.factor" = 1 }

[[consumers]]
id = "packer"
count = 2
group = "packers"
topics = ["orders"]
config = { "auto.offset.reset" = "earliest", "heartbeat.interval.ms" = 15000 }
processing = { commit = "after" }
"#;

const SERVER: &str = "node.id=1\nprocess.roles=broker\ncontroller.quorum.voters=91@a:1,92@b:1,93@c:1\n\
                      default.replication.factor=3\n";

fn with_files(files: &[(&str, &str)]) -> Directory {
    let directory = Directory::empty();
    files.iter().for_each(|(name, text)| directory.write(name, text));
    directory
}

pub fn json(directory: &Directory, arguments: &str) -> Value {
    let (_, printed) = directory.run(&format!("audit {arguments} --json"));
    serde_json::from_str(&printed).unwrap_or_else(|_| panic!("{printed}"))
}

pub fn strings(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

/// Returns the finding of a kind in the report's first failure.
fn finding<'r>(report: &'r Value, kind: &str) -> &'r Value {
    let mut findings = report["failures"][0]["findings"].as_array().into_iter().flatten();
    findings.find(|finding| finding["kind"] == kind).unwrap_or_else(|| panic!("{kind}: {report}"))
}

fn steps(fix: &Value, key: &str) -> Value {
    fix["steps"].as_array().into_iter().flatten().map(|step| step[key].clone()).collect()
}

#[test]
fn fix_adds_brokers_then_replicas_and_raises_minimum_last() {
    let directory = with_files(&[("c.toml", ONE_BROKER)]);
    let report = json(&directory, "c.toml --only broker-crash --markdown report.md");
    let fix = &finding(&report, "writes_stop_ms")["fix"];
    let kinds = ["add-brokers", "add-replicas", "edit-servers", "add-controllers", "alter-cluster"];
    assert_eq!(steps(fix, "kind"), json!(kinds));
    // Kafka 3.6 has no dynamic quorum.
    assert_eq!(steps(fix, "run"), json!([true, true, true, false, true]));
    assert_eq!(fix["tested"], false);
    let markdown = directory.read("report.md");
    for part in
        ["\n1. Add 2 brokers.", "Step 4 was not run", "--add-config min.insync.replicas=2\n"]
    {
        assert!(markdown.contains(part), "{part}: {markdown}");
    }

    // Kafka 4.1 can also extend a static quorum.
    for settings in ["kafka=4.0", "kafka=4.3 --set voter-uuid=off --set voter-changes=off"] {
        let report = json(&directory, &format!("c.toml --only broker-crash --set {settings}"));
        let fix = &finding(&report, "writes_stop_ms")["fix"];
        assert!(
            fix["tested"] == true && strings(&steps(fix, "kind")).contains(&"add-controllers"),
            "{fix}"
        );
    }
}

#[test]
fn loss_of_every_disk_names_the_original_topic() {
    let directory = with_files(&[("c.toml", ONE_BROKER)]);
    for options in ["--only disk-loss --no-fixes", "--replay disk-loss --seed 7"] {
        let (_, printed) = directory.run(&format!("audit c.toml {options}"));
        assert!(printed.contains("sends \"r0\" to orders-0"), "{printed}");
        assert!(!printed.contains("\"r0\" to __consumer_offsets"), "{printed}");
    }
}

#[test]
fn more_servers_do_not_change_the_links_of_a_partition() {
    let directory = with_files(&[("c.toml", ONE_BROKER)]);
    // No replica helps a producer that cannot reach a leader which is otherwise healthy.
    let report = json(&directory, "c.toml --only leader-partition --runs 3");
    assert_eq!(finding(&report, "writes_stop_ms")["fix"], Value::Null);

    let replay = "audit c.toml --set brokers=3 --replay leader-partition --save run.toml";
    for (option, expected) in [("", "b2"), (" --set partition-from=producers", "shop")] {
        directory.run(&format!("{replay}{option}"));
        let scenario: toml::Table = directory.read("run.toml").parse().expect("the file is TOML");
        let peers = &scenario["faults"][0]["cut"][1];
        assert_eq!(peers.get(0).unwrap_or(peers).as_str(), Some(expected));
    }
}

#[test]
fn fix_names_the_topics_that_the_import_has_left_out() {
    let describe = |number: usize| {
        let minimum = if number == 12 { 2 } else { 1 };
        format!(
            "Topic: t{number:02}\tPartitionCount: 1\tReplicationFactor: 3\t\
             Configs: min.insync.replicas={minimum}\n\
             \tTopic: t{number:02}\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\n"
        )
    };
    let topics: String = (0..=12).map(describe).collect();
    let server = format!("{SERVER}min.insync.replicas=2");
    let directory = with_files(&[("s.properties", &server), ("topics.txt", &topics)]);
    let report = json(&directory, "s.properties topics.txt --only disk-loss --runs 3");
    let fix = &finding(&report, "lost_records")["fix"];
    let weak = Vec::from_iter((0..12).map(|number| format!("t{number:02}")));
    assert_eq!(steps(fix, "targets"), json!([weak]));
}

#[test]
fn fix_names_the_producers_of_topics_that_the_audit_has_left_out() {
    let scenario = r#"
        name = "two"
        duration = "1s"
        cluster = { brokers = 3, controllers = 3, config = { "min.insync.replicas" = 2 } }
        topics = [{ name = "a", replication-factor = 3 }, { name = "b", replication-factor = 3 }]
        producers = [
            { id = "first", topic = "a", config = { acks = 1 } },
            { id = "second", topic = "b", config = { acks = 1 } },
        ]"#;
    let report = json(&with_files(&[("c.toml", scenario)]), "c.toml --only disk-loss --runs 3");
    let fix = &finding(&report, "lost_records")["fix"];
    assert_eq!(steps(fix, "targets"), json!([["first", "second"]]));
}

#[test]
fn change_that_doubles_other_damage_is_an_option() {
    let server = format!("{SERVER}min.insync.replicas=2");
    let directory = with_files(&[("s.properties", &server), ("p.properties", "acks=1")]);
    let arguments = "s.properties p.properties --only leader-partition --runs 3";
    let report = json(&directory, arguments);
    let fix = &finding(&report, "lost_records")["fix"];
    let trade_offs = fix["trade_offs"].as_array().expect("`trade_offs` is a list");
    let stall = trade_offs.iter().find(|other| other["kind"] == "writes_stop_ms");
    let stall = stall.expect("writes that wait for the followers stop in a partition");
    assert_eq!(stall["before"], report["failures"][0]["writes_stop_ms"]);
    assert!(fix["remaining"] == 0 && fix["option"] == true, "{fix}");

    let verified = json(&directory, &format!("{arguments} --no-fixes --set producer.*.acks=all"));
    assert_eq!(stall["after"], verified["failures"][0]["writes_stop_ms"]);
}

#[test]
fn sends_that_wait_instead_of_failing_are_not_fixed() {
    let scenario =
        ONE_BROKER.replace("load =", "config = { 'delivery.timeout.ms' = 35000 }, load =");
    let directory = with_files(&[("c.toml", &scenario)]);
    let report = json(&directory, "c.toml --only leader-partition --runs 3");
    let fix = &finding(&report, "failed_sends")["fix"];
    assert_eq!((&fix["remaining"], &fix["option"]), (&json!(0), &json!(true)), "{fix}");
    assert_eq!(fix["trade_offs"][0]["kind"], "writes_stop_ms");
    assert!(strings(&json!([fix["command"]]))[0].contains("partition-from=producers"), "{fix}");
}

#[test]
fn last_line_names_the_skipped_failures() {
    let directory = with_files(&[("c.toml", ONE_BROKER)]);
    let options =
        "--no-fixes --runs 3 --only consumer-crash,rack-loss,power-loss --skip power-loss";
    let report = json(&directory, &format!("c.toml {options}"));
    let skipped = strings(&report["skipped"]);
    assert!(skipped.len() == 8 && !skipped.contains(&"consumer-crash"), "{skipped:?}");
    let (_, printed) = directory.run(&format!("audit c.toml {options}"));
    let last = printed.lines().last().unwrap_or_default();
    assert!(skipped.iter().all(|name| last.contains(name)), "{last}");
    assert!(last.contains("rack-loss (no broker.rack)"), "{last}");
}

/// Returns the sentences of a report, without its tables, timelines and commands.
fn sentences(markdown: &str) -> Vec<&str> {
    let prose = markdown.lines().filter(|line| !line.starts_with(['|', ' ']));
    prose.flat_map(|line| line.split(". ")).collect()
}

#[test]
fn sentences_are_short_and_name_no_check() {
    let directory = with_files(&[("c.toml", ONE_BROKER)]);
    directory.run("audit c.toml --runs 3 --markdown report.md");
    let report = directory.read("report.md");
    assert!(report.contains("**Fix:**") && !report.contains("Normal for Kafka"), "{report}");
    let checks = tribunal_core::check::CLAIMS.iter().map(|check| check.name);
    let checks = Vec::from_iter(checks.filter(|name| name.contains('-')));
    for sentence in sentences(&report) {
        assert!(sentence.split_whitespace().count() <= 30 && !sentence.contains('…'), "{sentence}");
        assert!(!checks.iter().any(|name| sentence.contains(name)), "{sentence}");
    }
}

#[test]
fn rolling_restart_before_kafka_3_3_is_never_printed_as_tested() {
    let server = format!("{SERVER}min.insync.replicas=2\nbroker.session.timeout.ms=45000");
    let directory = with_files(&[("s.properties", &server)]);
    for (release, is_safe) in [("3.2", false), ("3.6", true)] {
        let report = json(
            &directory,
            &format!("s.properties --kafka {release} --only broker-crash --runs 3"),
        );
        let fix = &finding(&report, "writes_stop_ms")["fix"];
        assert_eq!(steps(fix, "kind"), json!(["restart-servers"]));
        assert_eq!((&fix["tested"], &fix["option"]), (&json!(is_safe), &json!(!is_safe)), "{fix}");
    }
}
