//! Tests `tribunal audit` with configurations whose answers are known.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use serde_json::Value;
use tribunal_tests::first_or_all;

use crate::support::directory::Directory;

const QUORUM: &str =
    "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=91@a:1,92@b:1,93@c:1\n";
const STANDARD: &str = "default.replication.factor=3\nmin.insync.replicas=2\n";

fn cluster(server: &str, producer: &str) -> Directory {
    let directory = Directory::empty();
    directory.write("s.properties", format!("{QUORUM}{server}"));
    directory.write("p.properties", format!("linger.ms=5\n{producer}"));
    directory
}

/// Audits with few runs. A long limit for stalls saves the search for their fixes.
fn audit(directory: &Directory, options: &str) -> (i32, Value) {
    let runs = if options.contains("--runs") { "" } else { " --runs 3" };
    let line = format!("audit s.properties p.properties{runs} --max-stall 1h --json {options}");
    let (status, printed) = directory.run(line.trim_end());
    (status, serde_json::from_str(&printed).unwrap_or_else(|_| panic!("{printed}")))
}

/// Returns the failures that lose records, each with the settings of its fix.
fn losses(report: &Value) -> Vec<String> {
    let rows = report["failures"].as_array().expect("`failures` is a JSON array");
    let findings = rows.iter().flat_map(|row| {
        row["findings"]
            .as_array()
            .expect("`findings` is a JSON array")
            .iter()
            .map(move |finding| (row, finding))
    });
    let described = |(row, finding): (&Value, &Value)| {
        format!("{} {}", row["failure"], finding["fix"]["settings"]).replace('"', "")
    };
    findings
        .filter(|(_, finding)| {
            finding["kind"] == "lost_records" || finding["kind"] == "skipped_records"
        })
        .map(described)
        .collect()
}

#[test]
#[ignore = "slow"]
fn five_safe_configurations_lose_nothing() {
    // Only a cluster that flushes every write survives the simultaneous power failure of all its
    // machines.
    for (server, producer, options) in [
        (
            format!("{STANDARD}broker.rack=a\nlog.flush.interval.messages=1"),
            "acks=all",
            "--fail-on loss,duplicates --accept broker.rack",
        ),
        (STANDARD.to_owned(), "", "--fail-on loss --skip power-loss"),
        (
            STANDARD.to_owned(),
            "acks=all\nenable.idempotence=false",
            "--fail-on loss --skip power-loss --kafka 3.6.2",
        ),
        (
            "default.replication.factor=5\nmin.insync.replicas=3".to_owned(),
            "transactional.id=t",
            "--fail-on loss --skip power-loss",
        ),
        (
            "default.replication.factor=2\nmin.insync.replicas=2".to_owned(),
            "",
            "--fail-on loss --skip power-loss",
        ),
    ] {
        let (status, report) = audit(&cluster(&server, producer), &format!("{options} --no-fixes"));
        assert_eq!(
            (status, losses(&report), &report["can_lose_data"]),
            (0, Vec::new(), &Value::Bool(false)),
            "{server}"
        );
        let is_tested = |row: &Value| {
            row["runs"] == 3 || (row["failure"] == "rack-loss" && row["lost_records"].is_null())
        };
        assert!(
            report["failures"]
                .as_array()
                .expect("`failures` is a JSON array")
                .iter()
                .all(is_tested),
            "{report}"
        );
    }
}

#[test]
fn five_unsafe_configurations_lose_records_and_get_textbook_fix() {
    let flushed = format!("{STANDARD}log.flush.interval.messages=1\n");
    for (server, producer, expected) in first_or_all([
        (STANDARD.to_owned(), "acks=1", "leader-partition [producer.*.acks=all]"),
        (
            "default.replication.factor=3".to_owned(),
            "acks=all",
            "disk-loss [min.insync.replicas=2]",
        ),
        (
            "default.replication.factor=1".to_owned(),
            "acks=all",
            "disk-loss [topic.*.replication-factor=3,topic.*.min.insync.replicas=2]",
        ),
        (
            format!("{flushed}unclean.leader.election.enable=true"),
            "acks=all",
            "power-loss [unclean.leader.election.enable=false]",
        ),
        (STANDARD.to_owned(), "acks=all", "power-loss [log.flush.interval.messages=1]"),
    ]) {
        let failure = expected.split(' ').next().unwrap_or_default();
        let (status, report) =
            audit(&cluster(&server, producer), &format!("--fail-on loss --only {failure}"));
        assert_eq!(
            (status, losses(&report).first().map(String::as_str)),
            (1, Some(expected)),
            "{server}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn printed_commands_replay_loss_and_verify_fix() {
    let directory = cluster(STANDARD, "acks=1");
    let (status, report) = audit(&directory, "--only leader-partition --markdown report.md");
    assert_eq!(status, 1);
    let finding = &report["failures"][0]["findings"][0];
    let command = |text: &Value| {
        text.as_str()
            .expect("the command is a JSON string")
            .replace("tribunal ", "")
            .replace('\'', "")
    };
    let loss = format!("{} acknowledged records were lost", finding["worst"]);
    let (_, replayed) = directory.run(&format!("{} --save run.toml", command(&finding["replay"])));
    assert!(
        replayed.contains(&loss) && directory.run("run run.toml").1.contains(&loss),
        "{loss}: {replayed}"
    );
    assert!(
        command(&finding["replay"]).contains("--fingerprint") && !replayed.contains("original run"),
        "{replayed}"
    );
    let (_, changed) =
        directory.run(&format!("{} --set producer.*.acks=all", command(&finding["replay"])));
    assert!(
        changed.starts_with("Changed run:") && changed.contains("--only leader-partition"),
        "{changed}"
    );
    let (status, fixed) =
        directory.run(&format!("{} --fail-on loss", command(&finding["fix"]["command"])));
    assert!(status == 0 && fixed.contains("PASSED: No data was lost in 3 runs"), "{fixed}");
    let (markdown, mechanism) = (directory.read("report.md"), &finding["diagnosis"]["mechanism"]);
    assert!(markdown.contains("| A leader is partitioned | 3 |"));
    assert!(
        mechanism["rule"] == "acks-1"
            && markdown.contains("**Cause:** With acks=1")
            && markdown.contains("**Steps:**"),
        "{markdown}"
    );
}

#[test]
#[ignore = "slow"]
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
    directory.write(
        "c.toml",
        format!(
            "name = \"c\"\nduration = \"1s\"\ncluster = {{ {cluster} }}\ntopics = [{}]",
            topics.join(", ")
        ),
    );
    let (status, printed) =
        directory.run("audit c.toml --only rack-loss --runs 3 --max-stall 1h --fail-on loss");
    let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        status == 1
            && printed.contains("Affected topics: t70.")
            && printed.contains("shared rack a")
            && printed.contains("runs 2 of the scenario's 100 topics"),
        "{printed}"
    );
}

#[test]
fn audit_fails_if_no_write_succeeds_or_failure_mode_is_untested() {
    let (status, report) = audit(
        &cluster("default.replication.factor=3\nmessage.max.bytes=1", ""),
        "--fail-on loss --only broker-crash",
    );
    assert_eq!(
        (status, &report["complete"], &report["failures"][1]["lost_records"]),
        (1, &Value::Bool(false), &Value::Null),
        "{report}"
    );
    let (status, report) = audit(&cluster(STANDARD, ""), "--fail-on loss --only rack-loss");
    assert_eq!((status, &report["complete"]), (3, &Value::Bool(false)));
}

#[test]
#[ignore = "slow"]
fn stalls_and_duplicates_are_reported_with_their_fixes() {
    let directory = cluster(STANDARD, "enable.idempotence=false");
    let (status, printed) = directory
        .run("audit s.properties p.properties --runs 3 --only consumer-crash --fail-on stalls");
    assert!(status == 1 && printed.contains("session.timeout.ms=10000"), "{printed}");
    let (status, printed) = directory
        .run("audit s.properties p.properties --runs 3 --only broker-crash --fail-on duplicates");
    assert!(
        status == 1 && printed.contains("--set 'producer.*.enable.idempotence=true'"),
        "{printed}"
    );
}

#[test]
fn unapplied_setting_prevents_a_pass_until_it_is_accepted() {
    let directory =
        cluster(&format!("{STANDARD}transaction.partition.verification.enable=false"), "");
    assert_eq!(directory.run("import s.properties -o saved.toml").0, 0);
    directory.write(
        "own.toml",
        "name = 'own'\nduration = '1s'\ntopics = [{ name = 't', replication-factor = 3 }]\n\
         cluster = { brokers = 3, config = { 'transaction.partition.verification.enable' = false \
         } }",
    );
    for (file, location) in first_or_all([
        ("s.properties", "s.properties:6"),
        ("saved.toml", "s.properties:6"),
        ("own.toml", "own.toml"),
    ]) {
        for (accepted, expected, label) in [
            ("other", 3, "\nINCOMPLETE: "),
            ("transaction.partition.verification.enable", 0, "\nPASSED: "),
        ] {
            let (status, printed) = directory.run(&format!(
                "audit {file} --only broker-crash --runs 3 --no-fixes --fail-on loss --accept \
                 {accepted} --long"
            ));
            assert!(status == expected && printed.contains(label), "{printed}");
            assert!(
                printed
                    .contains(&format!("{location}: `transaction.partition.verification.enable`")),
                "{printed}"
            );
        }
    }
}

#[test]
fn reports_the_source_of_each_deciding_setting() {
    let (_, report) = audit(
        &cluster(STANDARD, "acks=1"),
        "--only broker-crash --no-fixes --set producer.*.retries=7",
    );
    let source = |scope: &str, key: &str| {
        let setting = report["settings"]
            .as_array()
            .and_then(|all| all.iter().find(|it| it["scope"] == scope && it["key"] == key));
        setting
            .map(|setting| format!("{} {}", setting["value"], setting["source"]).replace('"', ""))
            .unwrap_or_default()
    };
    assert_eq!(source("topic", "min.insync.replicas"), "2 s.properties:5");
    assert_eq!(source("topic", "replication-factor"), "3 s.properties:4");
    assert_eq!(source("topic", "unclean.leader.election.enable"), "false default");
    assert_eq!(source("producer", "acks"), "1 p.properties:2");
    assert_eq!(source("producer", "retries"), "7 --set");
}

#[test]
#[ignore = "slow"]
fn finds_each_weakness_and_fixes_its_cause() {
    for (options, kind, fix) in [
        ("rolling-restart --set producer.*.acks=1", "lost_records", "producer.*.acks=all"),
        ("rolling-restart --set storage=ephemeral", "lost_records", "storage=persistent"),
        (
            "broker-crash --set producer.*.retries=0",
            "failed_sends",
            "producer.*.retries=2147483647",
        ),
        (
            "disk-loss --runs 6 --set offsets.topic.replication.factor=1",
            "skipped_records",
            "offsets.topic.replication.factor=3",
        ),
        ("disk-loss --runs 7 --set controllers=1", "no_recovery", "controllers=3"),
        ("rack-loss --set racks=2", "no_recovery", "racks=3"),
        (
            "consumer-crash --set consumer.*.processing.hands-over=true",
            "skipped_records",
            "consumer.*.processing.commit=after",
        ),
    ] {
        let (status, report) =
            audit(&cluster(STANDARD, ""), &format!("--fail-on loss,failed-sends --only {options}"));
        let finding = &report["failures"][0]["findings"][0];
        assert!(
            status == 1 && finding["kind"] == kind && finding["fix"]["settings"][0] == fix,
            "{options}: {finding}"
        );
        assert!(
            finding["problem"] == 1 && finding["fix"]["costs"][0].is_string(),
            "{options}: {finding}"
        );
    }
}

/// Returns the exit status and the JSON status of an audit of broker crashes and `failure`.
fn status_with(directory: &Directory, failure: &str, options: &str) -> (i32, String) {
    let skipped = ["rolling-restart", "disk-loss", "leader-partition", "consumer-crash"];
    let skipped = skipped.into_iter().chain(["power-loss", "overlapping"]);
    let skipped = Vec::from_iter(skipped.filter(|name| *name != failure)).join(",");
    let (status, report) = audit(directory, &format!("--no-fixes --skip {skipped} {options}"));
    assert_eq!(report["passed"], status == 0, "{report}");
    (status, format!("{} {:?}", report["status"].as_str().unwrap_or_default(), losses(&report)))
}

#[test]
fn unclean_election_fails_by_default() {
    let unclean = cluster(&format!("{STANDARD}unclean.leader.election.enable=true"), "");
    for options in first_or_all(["", "--fail-on loss"]) {
        let expected = r#"failed ["overlapping null"]"#.to_owned();
        assert_eq!(status_with(&unclean, "overlapping", options), (1, expected));
    }
    assert_eq!(status_with(&cluster(STANDARD, ""), "overlapping", ""), (0, "passed []".to_owned()));
}

#[test]
fn power_loss_is_reported_but_fails_only_on_request() {
    for (options, status, word) in [("", 0, "passed"), ("--fail-on loss", 1, "failed")] {
        let (actual, text) = status_with(&cluster(STANDARD, ""), "power-loss", options);
        assert!(actual == status && text.starts_with(&format!("{word} [\"power-loss")), "{text}");
    }
}

#[test]
fn loss_fails_unless_the_user_selects_other_problems() {
    let directory = cluster(STANDARD, "acks=1");
    for (options, expected) in [("", 1), ("--fail-on reprocessing", 0)] {
        let (status, report) =
            audit(&directory, &format!("--no-fixes --only leader-partition {options}"));
        assert_eq!((status, &report["can_lose_data"]), (expected, &Value::Bool(true)), "{report}");
    }
}

#[test]
#[ignore = "slow"]
fn conventional_cluster_has_only_normal_pauses() {
    let command = "audit s.properties --runs 3 --no-fixes --skip power-loss --long";
    let (_, printed) = cluster(STANDARD, "").run(command);
    assert!(
        printed.contains("in a fully replicated cluster") && !printed.contains("[1]"),
        "{printed}"
    );
    let (_, printed) =
        cluster("default.replication.factor=2\nmin.insync.replicas=2", "").run(command);
    assert!(printed.contains("[1] A broker crashes: writes stopped"), "{printed}");
}

#[test]
fn configuration_that_cannot_work_is_not_repaired() {
    let (status, printed) =
        cluster("", "").run("audit s.properties --brokers 1 --only consumer-crash --runs 3");
    assert!(
        status == 1 && printed.contains("FAILED: This configuration cannot work."),
        "{printed}"
    );
    assert!(printed.contains("`offsets.topic.replication.factor` is 3"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn fix_that_loses_records_in_another_failure_is_dropped() {
    // Lowering the minimum ISR would end the pause, but the two in-sync replicas could then share a
    // rack.
    let directory = Directory::empty();
    directory.write(
        "c.toml",
        "name = 'c'\nprofile = 'fast'\nduration = '1s'\n\
         cluster = { brokers = 3, controllers = 3, racks = ['a', 'a', 'b'], controller-racks = \
         ['a', 'b', 'c'] }\n\
         topics = [{ name = 't', assignment = [[1, 2, 3]], config = { 'min.insync.replicas' = 3 \
         } }]",
    );
    for (option, needs_racks) in [("", true), (" --set racks=3", false)] {
        let (_, printed) =
            directory.run(&format!("audit c.toml --only broker-crash --runs 3{option}"));
        assert!(
            printed.contains("[1] A broker crashes")
                && printed.contains("min.insync.replicas=2")
                && printed.contains("Spread the servers over three racks") == needs_racks,
            "{printed}"
        );
    }
}

#[test]
fn import_keeps_a_copy_of_an_edited_scenario() {
    let directory = cluster(STANDARD, "");
    for _ in 0..2 {
        assert!(!directory.run("import s.properties -o c.toml").1.contains("c.toml.1"));
    }
    let edited = directory.read("c.toml") + "# edited\n";
    directory.write("c.toml", &edited);
    assert_eq!(directory.run("import s.properties -o c.toml").0, 0);
    assert_eq!(directory.read("c.toml.1"), edited);
}

/// Settings, each with a safe and a weaker value.
const WEAKENINGS: [(&str, [&str; 2]); 8] = [
    ("producer.*.acks", ["all", "1"]),
    ("min.insync.replicas", ["2", "1"]),
    ("topic.*.replication-factor", ["3", "1"]),
    ("offsets.topic.replication.factor", ["3", "1"]),
    ("unclean.leader.election.enable", ["false", "true"]),
    ("controllers", ["3", "1"]),
    ("racks", ["3", "2"]),
    ("consumer.*.auto.offset.reset", ["earliest", "latest"]),
];

#[test]
#[ignore = "slow"]
fn larger_failure_or_weaker_setting_is_never_reported_as_safer() {
    // Each bit of `weak` selects the weaker value of one setting. The result says for each failure
    // whether it is unsafe.
    let unsafe_rows = |brokers: u64, weak: u64| -> Vec<bool> {
        let mut options =
            format!("--no-fixes --runs 9 --only disk-loss,rack-loss --brokers {brokers}");
        for (bit, (key, values)) in WEAKENINGS.into_iter().enumerate() {
            options += &format!(" --set {key}={}", values[usize::from(weak >> bit & 1 == 1)]);
        }
        let (_, report) = audit(&cluster(STANDARD, ""), &options);
        let is_unsafe = |row: &Value| {
            ["no_recovery", "lost_records", "skipped_records"].iter().any(|key| row[key] != 0)
        };
        report["failures"]
            .as_array()
            .expect("`failures` is a JSON array")
            .iter()
            .map(is_unsafe)
            .collect()
    };
    for case in 1..=if tribunal_tests::is_thorough() { 24_u64 } else { 2 } {
        let random = case.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let (brokers, changed) = (3 + random % 3, 1 << (case % 8));
        let base = (random >> 8) & (random >> 16) & 0xff & !changed;
        let (stronger, weaker) = (unsafe_rows(brokers, base), unsafe_rows(brokers, base | changed));
        assert!(
            stronger.is_sorted() && weaker.is_sorted(),
            "case {case}: a larger failure is safer than a smaller one"
        );
        assert!(
            stronger.iter().zip(&weaker).all(|(before, after)| before <= after),
            "case {case}: the weaker setting is safer"
        );
    }
}

#[test]
#[ignore = "slow"]
fn new_group_skips_records_unless_it_starts_at_the_earliest_offset() {
    for (reset, expected) in [
        ("latest", vec!["new-consumer-crash [consumer.*.auto.offset.reset=earliest]"]),
        ("earliest", vec![]),
    ] {
        let directory = cluster(STANDARD, &format!("group.id=g\nauto.offset.reset={reset}"));
        let (status, report) = audit(&directory, "--only new-consumer-crash --fail-on loss");
        assert!(losses(&report) == expected && (status == 0) == expected.is_empty(), "{report}");
    }
}

#[test]
fn transactions_do_not_hide_a_low_minimum_isr() {
    // The three IDs have different coordinators, one of which also leads the topic.
    for id in first_or_all(["a", "b", "c"]) {
        let directory = cluster(STANDARD, &format!("transactional.id={id}"));
        let (_, report) =
            audit(&directory, "--only disk-loss --no-fixes --set topic.*.min.insync.replicas=1");
        assert!(report["can_lose_data"] == true && report["complete"] == true, "{report}");
    }
}
