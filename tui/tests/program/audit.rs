//! Tests `tribunal audit` with configurations whose answers are known.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use serde_json::Value;

use crate::files::Directory;

const QUORUM: &str = "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=91@a:1,92@b:1,93@c:1\n";
const STANDARD: &str = "default.replication.factor=3\nmin.insync.replicas=2\n";

fn cluster(server: &str, producer: &str) -> Directory {
    let directory = Directory::empty();
    directory.write("s.properties", format!("{QUORUM}{server}"));
    directory.write("p.properties", format!("linger.ms=5\n{producer}"));
    directory
}

/// Audits with few runs. A long limit for stalls saves the search for their fixes.
fn audit(directory: &Directory, options: &str) -> (i32, Value) {
    let (status, printed) = directory.run(&format!("audit s.properties p.properties --runs 3 --max-stall 1h --json {options}"));
    (status, serde_json::from_str(&printed).unwrap_or_else(|_| panic!("{printed}")))
}

/// Returns the failures that lose records, each with the settings of its fix.
fn losses(report: &Value) -> Vec<String> {
    let rows = report["failures"].as_array().expect("a list");
    let findings =
        rows.iter().flat_map(|row| row["findings"].as_array().expect("a list").iter().map(move |finding| (row, finding)));
    let described =
        |(row, finding): (&Value, &Value)| format!("{} {}", row["failure"], finding["fix"]["settings"]).replace('"', "");
    findings
        .filter(|(_, finding)| finding["kind"] == "lost_records" || finding["kind"] == "skipped_records")
        .map(described)
        .collect()
}

#[test]
fn five_safe_configurations_lose_nothing() {
    // Only a cluster that flushes every write survives the simultaneous power failure of all its machines.
    for (server, producer, options) in [
        (format!("{STANDARD}broker.rack=a\nlog.flush.interval.messages=1"), "acks=all", "--fail-on loss,duplicates"),
        (STANDARD.to_owned(), "", "--fail-on loss --skip power-loss"),
        (STANDARD.to_owned(), "acks=all\nenable.idempotence=false", "--fail-on loss --skip power-loss --kafka 3.6.2"),
        (
            "default.replication.factor=5\nmin.insync.replicas=3".to_owned(),
            "transactional.id=t",
            "--fail-on loss --skip power-loss",
        ),
        ("default.replication.factor=2\nmin.insync.replicas=2".to_owned(), "", "--fail-on loss --skip power-loss"),
    ] {
        let (status, report) = audit(&cluster(&server, producer), options);
        assert_eq!((status, losses(&report), &report["can_lose_data"]), (0, Vec::new(), &Value::Bool(false)), "{server}");
        let is_tested = |row: &Value| row["runs"] == 3 || (row["failure"] == "rack-loss" && row["lost_records"].is_null());
        assert!(report["failures"].as_array().expect("a list").iter().all(is_tested), "{report}");
    }
}

#[test]
fn five_unsafe_configurations_lose_records_and_get_textbook_fix() {
    let flushed = format!("{STANDARD}log.flush.interval.messages=1\n");
    for (server, producer, expected) in [
        (STANDARD.to_owned(), "acks=1", "leader-partition [producer.*.acks=all]"),
        ("default.replication.factor=3".to_owned(), "acks=all", "disk-loss [topic.*.min.insync.replicas=2]"),
        (
            "default.replication.factor=1".to_owned(),
            "acks=all",
            "disk-loss [topic.*.replication-factor=3,topic.*.min.insync.replicas=2]",
        ),
        (
            format!("{flushed}unclean.leader.election.enable=true"),
            "acks=all",
            "power-loss [topic.*.unclean.leader.election.enable=false]",
        ),
        (STANDARD.to_owned(), "acks=all", "power-loss [topic.*.flush.messages=1]"),
    ] {
        let failure = expected.split(' ').next().unwrap_or_default();
        let (status, report) = audit(&cluster(&server, producer), &format!("--fail-on loss --only {failure}"));
        assert_eq!((status, losses(&report).first().map(String::as_str)), (1, Some(expected)), "{server}");
    }
}

#[test]
fn printed_commands_replay_loss_and_verify_fix() {
    let directory = cluster(STANDARD, "acks=1");
    let (status, report) = audit(&directory, "--only leader-partition --markdown report.md");
    assert_eq!(status, 0, "without --fail-on, a loss does not change the exit status");
    let finding = &report["failures"][0]["findings"][0];
    let command = |text: &Value| text.as_str().expect("a command").replace("tribunal ", "").replace('\'', "");
    let loss = format!("{} acknowledged records were lost", finding["worst"]);
    let (_, replayed) = directory.run(&format!("{} --save run.toml", command(&finding["replay"])));
    assert!(replayed.contains(&loss) && directory.run("run run.toml").1.contains(&loss), "{loss}: {replayed}");
    let (status, fixed) = directory.run(&format!("{} --fail-on loss", command(&finding["fix"]["command"])));
    assert!(status == 0 && fixed.contains("PASSED: No data was lost in 3 runs"), "{fixed}");
    assert!(directory.read("report.md").contains("| A leader is partitioned | 3 |"));
}

#[test]
fn replicas_that_share_rack_are_found_among_many_safe_topics() {
    let directory = Directory::empty();
    let topic = |number| {
        format!(
            "{{ name = \"t{number}\", assignment = [[1, 3], [2, 3], [3, 1], [3, 2], {}] }}",
            if number == 70 { "[1, 2]" } else { "[1, 3]" }
        )
    };
    let topics: Vec<String> = (0..100).map(topic).collect();
    let cluster = r#"brokers = 3, controllers = 3, racks = ["a", "a", "b"], controller-racks = ["a", "b", "c"], config = { "min.insync.replicas" = 2 }"#;
    directory
        .write("c.toml", format!("name = \"c\"\nduration = \"1s\"\ncluster = {{ {cluster} }}\ntopics = [{}]", topics.join(", ")));
    let (status, printed) = directory.run("audit c.toml --only rack-loss --runs 3 --max-stall 1h --fail-on loss");
    let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        status == 1 && printed.contains("Affected topics: t70.") && printed.contains("runs 2 of the scenario's 100 topics"),
        "{printed}"
    );
}

#[test]
fn audit_fails_if_no_write_succeeds_or_failure_mode_is_untested() {
    let (status, report) =
        audit(&cluster("default.replication.factor=3\nmessage.max.bytes=1", ""), "--fail-on loss --only broker-crash");
    assert_eq!(
        (status, &report["complete"], &report["failures"][1]["lost_records"]),
        (1, &Value::Bool(false), &Value::Null),
        "{report}"
    );
    let (status, report) = audit(&cluster(STANDARD, ""), "--fail-on loss --only rack-loss");
    assert_eq!((status, &report["complete"]), (1, &Value::Bool(false)));
}

#[test]
fn stalls_and_duplicates_are_reported_with_their_fixes() {
    let directory = cluster(STANDARD, "enable.idempotence=false");
    let (status, printed) = directory.run("audit s.properties p.properties --runs 3 --only consumer-crash --fail-on stalls");
    assert!(status == 1 && printed.contains("--set 'consumer.*.session.timeout.ms=10000'"), "{printed}");
    let (status, printed) = directory.run("audit s.properties p.properties --only broker-crash --fail-on duplicates");
    assert!(status == 1 && printed.contains("--set 'producer.*.enable.idempotence=true'"), "{printed}");
}
