//! Tests the exit statuses, messages and output files of the command-line interface.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

use std::path::PathBuf;
use std::process::Output;

use tribunal_tests::first_or_all;

use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::{combined_output, run_with_stdin};

pub(crate) fn tribunal(arguments: &[&str]) -> Output {
    program(arguments).env("NO_COLOR", "1").output().expect("the binary was built")
}

fn tribunal_in(directory: &Directory, arguments: &[&str]) -> Output {
    let mut command = program(arguments);
    command.current_dir(&directory.0).env("NO_COLOR", "1").output().expect("the binary was built")
}

pub(crate) fn status(output: &Output) -> i32 {
    output.status.code().expect("the program exits without a signal")
}

fn scratch(name: &str) -> PathBuf {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::create_dir_all(&directory).expect("the target directory is writable");
    directory
}

/// Writes a scenario to a file and runs it. Returns the exit status and the output.
fn run_text(name: &str, text: impl AsRef<[u8]>) -> (i32, String) {
    let path = scratch("bad").join(name);
    std::fs::write(&path, text).expect("the scratch directory is writable");
    let output = tribunal(&["run", &path.to_string_lossy()]);
    (status(&output), combined_output(&output))
}

const GOOD: &str = r#"
name = "good"
kind = "story"
story = "Nothing happens."
seed = 1
duration = "2s"
profile = "fast"

[cluster]
brokers = 3

[[topics]]
name = "orders"
partitions = 1
replication-factor = 3

[[producers]]
id = "p1"
topic = "orders"
send = [ { at = "1s", key = "a", value = "1" } ]
"#;

#[test]
fn lost_ack_scenario_loses_record_unless_acks_is_all() {
    let output = tribunal(&["run", "06-lost-ack", "--rules"]);
    assert_eq!(status(&output), 0, "{}", combined_output(&output));
    let text = combined_output(&output);
    assert!(
        text.contains("\nAS EXPECTED: 1 acknowledged record was lost, as lost-ack expects."),
        "{text}"
    );
    assert!(text.contains("\nPASSED: no record was lost."), "{text}");
    assert!(text.contains("acks=all"), "{text}");
}

#[test]
fn prints_guide_and_answers_without_terminal() {
    let output = run_with_stdin(
        program(["watch", "06-lost-ack", "--narrate"]).env("LC_ALL", "C"),
        "2\nno\n",
    );
    let text = combined_output(&output);
    assert_eq!(status(&output), 0, "{text}");
    assert!(text.is_ascii() && text.ends_with("2 of 2 answered correctly.\n"), "{text}");
}

#[test]
fn bad_input_exits_2_with_location_and_suggestion() {
    let cases: &[(&str, String, &str)] = &[
        ("unknown.toml", GOOD.replace("brokers = 3", "brokerz = 3"), "brokers"),
        (
            "unknown-config.toml",
            GOOD.replace(
                "brokers = 3",
                "brokers = 3\nconfig = { \"broker.heartbeat.intervall.ms\" = 5 }",
            ),
            "broker.heartbeat.interval.ms",
        ),
        ("type.toml", GOOD.replace("seed = 1", "seed = \"one\""), "seed"),
        ("factor.toml", GOOD.replace("replication-factor = 3", "replication-factor = 4"), "4"),
        ("who.toml", format!("{GOOD}\n[[faults]]\nat = \"1s\"\ncrash = \"b9\"\n"), "b9"),
        (
            "role.toml",
            format!("{GOOD}\n[[faults]]\nat = \"1s\"\ncrash = \"leader(payments-0)\"\n"),
            "payments",
        ),
        (
            "unhealed.toml",
            format!("{GOOD}\n[[faults]]\nat = \"1s\"\ncut = [\"b1\", \"b2\"]\n"),
            "heal",
        ),
        ("late.toml", format!("{GOOD}\n[[faults]]\nat = \"9s\"\ncrash = \"b1\"\n"), "9"),
        ("empty.toml", String::new(), "empty"),
    ];
    for (name, text, word) in cases {
        let (status, printed) = run_text(name, text);
        assert_eq!(status, 2, "{name}: {printed}");
        assert!(printed.contains(word), "the error for {name} should mention {word}: {printed}");
        assert!(printed.contains(name), "the error should name {name}: {printed}");
        assert!(!printed.contains("panicked"), "{name}: {printed}");
    }
}

#[test]
fn all_errors_of_file_are_printed() {
    let text = format!(
        "{GOOD}\n[[faults]]\nat = \"1ms\"\ncrash = \"b9\"\n[[faults]]\nat = \"1ms\"\n\
         crush = \"b1\"\n"
    );
    let (status, printed) = run_text("two-errors.toml", text);
    assert_eq!((status, printed.matches("error: ").count()), (2, 2), "{printed}");
    assert!(printed.contains("`b9`") && printed.contains("`crush`"), "{printed}");
}

#[test]
fn file_that_is_not_scenario_is_error() {
    let directory = scratch("a-directory");
    let output = tribunal(&["run", &directory.to_string_lossy()]);
    assert_eq!(status(&output), 2, "{}", combined_output(&output));
    let (code, text) = run_text("binary.toml", [0xff, 0xfe, 0x00, 0x81]);
    assert_eq!(code, 2, "{text}");
    let (code, text) = run_text("huge.toml", vec![b'#'; 50 * 1024 * 1024]);
    assert_eq!(code, 2, "{}", &text[..text.len().min(400)]);
    let output = tribunal(&["run", "no-such-story"]);
    assert_eq!(status(&output), 2);
    assert!(combined_output(&output).contains("06-lost-ack"), "{}", combined_output(&output));
    let output = tribunal(&["run", "06-lost-ack", "--set", "producer.shop.ackz=all"]);
    assert_eq!(status(&output), 2);
    assert!(combined_output(&output).contains("acks"), "{}", combined_output(&output));
}

#[test]
fn fault_whose_target_matches_no_process_is_error() {
    let text = format!("{GOOD}\n[[faults]]\nat = \"1ms\"\ncrash = \"leader(orders-0)\"\n");
    let (status, printed) = run_text("nobody.toml", text);
    assert_eq!(status, 2, "{printed}");
    assert!(printed.contains("leader(orders-0)"), "{printed}");
}

#[test]
fn saved_trace_is_accepted_by_check_diff_and_explain_commands() {
    let directory = scratch("traces");
    let (first, second, truncated_path) =
        (directory.join("one.trace"), directory.join("two.trace"), directory.join("cut.trace"));
    let path = |path: &PathBuf| path.to_string_lossy().into_owned();
    assert_eq!(status(&tribunal(&["run", "06-lost-ack", "--quiet", "--trace", &path(&first)])), 0);
    assert_eq!(
        status(&tribunal(&[
            "run",
            "06-lost-ack",
            "--quiet",
            "--seed",
            "7",
            "--trace",
            &path(&second)
        ])),
        0
    );

    let checked = tribunal(&["check", &path(&first)]);
    assert_eq!(status(&checked), 0, "{}", combined_output(&checked));
    assert!(
        combined_output(&checked)
            .contains("not exercised  no-stale-commit no offset was committed\n"),
        "{}",
        combined_output(&checked)
    );
    assert_eq!(status(&tribunal(&["diff", &path(&first), &path(&first)])), 0);
    let differing = tribunal(&["diff", &path(&first), &path(&second)]);
    assert_eq!(status(&differing), 1);
    let explained = tribunal(&["explain", &path(&first), "--step", "1.284s"]);
    assert_eq!(status(&explained), 0, "{}", combined_output(&explained));

    let bytes = std::fs::read(&first).expect("the file was written");
    std::fs::write(&truncated_path, &bytes[..bytes.len() / 2])
        .expect("the scratch directory is writable");
    let truncated = tribunal(&["check", &path(&truncated_path)]);
    assert_eq!(status(&truncated), 2, "{}", combined_output(&truncated));
    assert!(combined_output(&truncated).contains("truncated"), "{}", combined_output(&truncated));
    let unreadable = tribunal(&["check", &path(&directory)]);
    assert_eq!(status(&unreadable), 2, "{}", combined_output(&unreadable));
    let bad_path =
        tribunal(&["run", "06-lost-ack", "--quiet", "--trace", "/no/such/folder/x.trace"]);
    assert_eq!(status(&bad_path), 2, "{}", combined_output(&bad_path));
}

#[test]
fn explains_record_by_offset_or_key() {
    let by_key = tribunal(&["explain", "06-lost-ack", "--follow", "key=Bob"]);
    assert_eq!(status(&by_key), 0, "{}", combined_output(&by_key));
    assert!(
        combined_output(&by_key).contains("No replica has the record anymore"),
        "{}",
        combined_output(&by_key)
    );
    assert_eq!(
        combined_output(&tribunal(&["explain", "06-lost-ack", "--follow", "orders-0@1"])),
        combined_output(&by_key)
    );
    for (record, expected) in [
        ("orders-0@99", "no leader appended"),
        ("orders", "invalid record reference"),
        ("orders-0@x", "invalid record reference"),
    ] {
        let rejected = tribunal(&["explain", "06-lost-ack", "--follow", record]);
        assert_eq!(status(&rejected), 2, "{record}");
        assert!(combined_output(&rejected).contains(expected), "{}", combined_output(&rejected));
    }
}

#[test]
fn metrics_are_written_as_table() {
    let file = scratch("metrics").join("lost-ack.csv");
    let run = tribunal(&["run", "06-lost-ack", "--quiet", "--metrics", &file.to_string_lossy()]);
    assert_eq!(status(&run), 0, "{}", combined_output(&run));
    let table = std::fs::read_to_string(&file).expect("the file was written");
    assert!(table.starts_with("time_ms,process,metric,attribute,value\n"), "{table}");
    // b1 is the only in-sync replica until the other brokers rejoin the ISR.
    let row = "\n10300.000,\"b1\",\"kafka.server:type=ReplicaManager,\
               name=UnderReplicatedPartitions\",Value,1\n";
    assert!(table.contains(row), "{table}");
    let rejected =
        tribunal(&["run", "06-lost-ack", "--quiet", "--metrics", "/no/such/folder/x.csv"]);
    assert_eq!(status(&rejected), 2, "{}", combined_output(&rejected));
}

#[test]
fn json_output_of_run_and_explore_has_all_expected_fields() {
    let output = tribunal(&["run", "06-lost-ack", "--json"]);
    let object: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("the output is one JSON object");
    for key in [
        "scenario",
        "seed",
        "version",
        "events",
        "turns",
        "simulated_us",
        "wall_us",
        "hash",
        "met",
        "checks",
        "faults",
        "warnings",
        "counts",
    ] {
        assert!(object.get(key).is_some(), "{key} is missing: {object}");
    }
    assert_eq!(object["hash"].as_str().map(str::len), Some(16));
    let output = tribunal(&["explore", "06-lost-ack", "--seeds", "0..3", "--json"]);
    let object: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("the output is one JSON object");
    for key in [
        "seeds",
        "failed",
        "failures",
        "events",
        "turns",
        "events_per_second",
        "turns_per_second",
        "counts",
    ] {
        assert!(object.get(key).is_some(), "{key} is missing: {object}");
    }
}

#[test]
fn run_with_other_settings_has_a_verdict() {
    let output =
        tribunal(&["run", "06-lost-ack", "--json", "--set", "topic.orders.min.insync.replicas=2"]);
    let object: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("the output is one JSON object");
    assert_eq!(object["met"], true);
    assert_eq!(status(&output), 0);
}

#[test]
fn unrelated_setting_keeps_an_expected_loss() {
    for name in ["r1-truncate-hw", "06-lost-ack"] {
        let output =
            tribunal(&["run", name, "--quiet", "--strict", "--set", "producer.shop.linger.ms=1"]);
        let text = combined_output(&output);
        assert_eq!(status(&output), 0, "{text}");
        assert!(text.contains("AS EXPECTED: 1 acknowledged record was lost"), "{text}");
    }
}

#[test]
fn runs_match_across_hosts_and_processes() {
    let output = tribunal(&["verify", "06-lost-ack", "--seeds", "0..2"]);
    assert_eq!(status(&output), 0, "{}", combined_output(&output));
}

#[test]
#[ignore = "slow"]
fn running_without_arguments_prints_getting_started_help() {
    let output = tribunal(&[]);
    assert_eq!(status(&output), 0);
    assert!(
        combined_output(&output).contains("tribunal run 06-lost-ack"),
        "{}",
        combined_output(&output)
    );
}

#[test]
fn snapshot_is_deterministic() {
    let frame = || {
        tribunal(&[
            "watch",
            "06-lost-ack",
            "--at",
            "1.284s",
            "--snapshot",
            "80x24",
            "--format",
            "text",
        ])
    };
    let (first, second) = (frame(), frame());
    assert_eq!(status(&first), 0, "{}", combined_output(&first));
    assert_eq!(first.stdout, second.stdout);
    assert!(combined_output(&first).contains("★ ✖ crashed"), "{}", combined_output(&first));
}

#[test]
fn log_view_lists_consumers_or_shows_count_if_they_do_not_fit() {
    let frame = |size| {
        combined_output(&tribunal(&[
            "watch",
            concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/data/scenarios/12-late-reader.toml"),
            "--at",
            "25s",
            "--view",
            "logs",
            "--snapshot",
            size,
        ]))
    };
    let small = frame("80x24");
    for consumer in ["ward reads", "screen reads", "nurse reads"] {
        assert!(small.contains(consumer), "{small}");
    }
    assert!(frame("60x20").contains("+2 consumers"), "{}", frame("60x20"));
}

#[test]
fn logs_show_offset_of_violated_check() {
    let run = tribunal(&["run", "s16-epoch-cleaned-away", "--json"]);
    let object: serde_json::Value =
        serde_json::from_slice(&run.stdout).expect("the output is one JSON object");
    let mut checks = object["checks"].as_array().expect("`checks` is a JSON array").iter();
    let step = checks.find(|check| check["name"] == "log-matching").expect("every check is listed")
        ["step"]
        .to_string();
    let output = tribunal(&[
        "watch",
        "s16-epoch-cleaned-away",
        "--at",
        &step,
        "--view",
        "logs",
        "--snapshot",
        "80x24",
    ]);
    let frame = combined_output(&output);
    assert!(frame.contains("✗1 ") && frame.contains("✗ log-matching is violated"), "{frame}");
}

#[test]
#[ignore = "slow"]
fn run_and_dump_commands_decode_consumer_offsets_records() {
    let run = combined_output(&tribunal(&["run", "03-commit-crash", "--all"]));
    assert!(
        run.contains("appends offset 3 to __consumer_offsets-0 in epoch 0 (packers orders-0)"),
        "{run}"
    );
    let dump = combined_output(&tribunal(&[
        "dump",
        "03-commit-crash",
        "--at",
        "10s",
        "--log",
        "__consumer_offsets-0@b1",
    ]));
    assert!(dump.contains(" key: packers orders-0 payload: StoredOffset { offset: 3,"), "{dump}");
}

#[test]
fn run_rejects_trace_as_scenario_and_non_regular_file_as_trace_output() {
    let scratch_dir = scratch("targets");
    let file = scratch_dir.join("run.trace").to_string_lossy().into_owned();
    assert_eq!(status(&tribunal(&["run", "06", "--quiet", "--trace", &file])), 0);
    let wrong_type = tribunal(&["run", &file]);
    assert_eq!(status(&wrong_type), 2);
    assert!(
        combined_output(&wrong_type).contains("is a trace"),
        "{}",
        combined_output(&wrong_type)
    );
    let directory = tribunal(&["run", "06", "--quiet", "--trace", &scratch_dir.to_string_lossy()]);
    assert_eq!(status(&directory), 2, "{}", combined_output(&directory));
    if cfg!(unix) {
        let device = tribunal(&["run", "06", "--quiet", "--trace", "/dev/null"]);
        assert_eq!(status(&device), 2, "{}", combined_output(&device));
        assert!(
            combined_output(&device).contains("not a regular file"),
            "{}",
            combined_output(&device)
        );
    }
}

#[test]
fn any_number_of_jobs_is_accepted() {
    let output = tribunal(&["explore", "06", "--seeds", "0..2", "--jobs", "100000"]);
    assert_eq!(status(&output), 0, "{}", combined_output(&output));
}

#[test]
fn dumps_disk_at_given_step() {
    let dumped = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "orders-0@b3"]);
    assert_eq!(status(&dumped), 0, "{}", combined_output(&dumped));
    let text = combined_output(&dumped);
    for expected in [
        "orders-0 on b3 at step",
        "is down",
        "Dumping orders-0/00000000000000000000.log  (the directory entry is not synced yet",
        "baseOffset: 1 lastOffset: 1 count: 1",
        "isvalid: true",
        "| offset: 1 CreateTime: 1767225601190 keySize: 3 valueSize: 1 sequence: -1 headerKeys: \
         [] key: Bob payload: 5",
        "epoch: 0 startOffset: 0",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    // The followers never replicated offset 1.
    let other = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "orders-0@b1"]);
    assert!(!combined_output(&other).contains("offset: 1 "), "{}", combined_output(&other));
    // By the end of the run, b3 has truncated its log to match the new leader, so the record is no
    // longer on its disk.
    let later = tribunal(&["dump", "06-lost-ack", "--at", "14.9s", "--log", "orders-0@b3"]);
    assert!(
        !combined_output(&later).contains("key: Bob payload: 5"),
        "{}",
        combined_output(&later)
    );
}

/// The producer's retries are reordered only after the end of the run.
const LATE_REORDERING: &str = r#"
name = "late"
duration = "2s"
randomness = "none"
require = ["order-per-key"]
cluster = { brokers = 3 }
topics = [{ name = "orders", replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", config = { "enable.idempotence" = false }, load = { rate = 2 } }]
faults = [{ at = "0s", cut = ["b1", "b3"], heal = "never" }]
choices = [{ pin = "workload-time shop #0 = 319120" }]
"#;

#[test]
fn failure_in_recovery_phase_has_its_disk_and_its_fix() {
    let directory = Directory::new();
    directory.write("late.toml", LATE_REORDERING);
    let (_, dumped) = directory.run("dump late.toml --at 45.1s --log orders-0@b1");
    assert!(dumped.contains("| offset: 9 "), "{dumped}");
    let (_, report) = directory.run("run late.toml");
    assert!(report.contains("--set producer.shop.enable.idempotence=true"), "{report}");
    assert!(report.contains("shop-000003") && report.contains("shop-000005"), "{report}");
    let (_, ordered) =
        directory.run("run late.toml --set producer.shop.max.in.flight.requests.per.connection=1");
    assert!(ordered.contains("1 record of shop was stored twice"), "{ordered}");
}

#[test]
fn metadata_log_is_dumped_with_its_records_decoded() {
    let dumped =
        tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "__cluster_metadata-0@k1"]);
    let text = combined_output(&dumped);
    assert_eq!(status(&dumped), 0, "{text}");
    assert!(text.contains("isControl: true"), "{text}");
    assert!(text.contains("payload: LeaderChange { leader: 3001"), "{text}");
    assert!(text.contains("payload: Topic { name: \"orders\""), "{text}");
    assert!(text.contains("isr: {1,2,3}"), "{text}");
}

#[test]
fn dump_rejects_invalid_server_partition_or_step_with_reason() {
    for (at, log, expected) in [
        ("100", "orders-0@b9", "unknown server `b9`"),
        ("100", "orders-0@shop", "only brokers and controllers have disks"),
        ("858", "orders-7@b1", "b1 has no log for orders-7"),
        ("858", "orders-0@k1", "k1 has no log for orders-0"),
        ("100", "orders-0@b1", "partition `orders-0` does not exist"),
        ("99999", "orders-0@b1", "the last step is"),
        ("soon", "orders-0@b1", "not a step or a time"),
    ] {
        let output = tribunal(&["dump", "06-lost-ack", "--at", at, "--log", log]);
        assert_eq!(status(&output), 2, "{log}: {}", combined_output(&output));
        assert!(combined_output(&output).contains(expected), "{log}: {}", combined_output(&output));
    }
}

#[test]
fn museum_command_prints_one_scenario_in_detail() {
    let single = tribunal(&["museum", "r1", "--seeds", "0..3"]);
    assert_eq!(status(&single), 0, "{}", combined_output(&single));
    let many = "truncation=kip-279  passed with 3 of 3 seeds";
    for expected in [
        "\nFaults\n",
        "\nFix\n",
        "\nFurther reading\n",
        "KIP-101",
        "tribunal watch r1-truncate-hw",
        many,
    ] {
        assert!(
            combined_output(&single).contains(expected),
            "{expected}\n{}",
            combined_output(&single)
        );
    }
    let none = tribunal(&["museum", "r1-truncate-h"]);
    assert_eq!(status(&none), 2, "{}", combined_output(&none));
    assert!(
        combined_output(&none).contains("did you mean `r1-truncate-hw`?"),
        "{}",
        combined_output(&none)
    );
    let object = tribunal(&["museum", "r12", "--json"]);
    let object: serde_json::Value =
        serde_json::from_slice(&object.stdout).expect("the output is one JSON object");
    assert_eq!(object["behave"], true);
    assert_eq!(object["exhibits"].as_array().map(Vec::len), Some(3), "{object}");
}

#[test]
fn misspelled_scenario_gets_suggestion_and_randomness_option_changes_run() {
    let output = tribunal(&["run", "06-lost-akc"]);
    assert_eq!(status(&output), 2);
    assert!(
        combined_output(&output).contains("did you mean `06-lost-ack`?"),
        "{}",
        combined_output(&output)
    );
    let hash = |randomness: &str| {
        let output = tribunal(&[
            "run",
            "r1",
            "--json",
            "--randomness",
            randomness,
            "--set",
            "truncation=kip-279",
        ]);
        let object: serde_json::Value =
            serde_json::from_slice(&output.stdout).expect("the output is one JSON object");
        assert_eq!(object["met"], true, "the run passes with any source of randomness: {object}");
        object["hash"].clone()
    };
    assert_ne!(hash("seeded"), hash("none"));
}

#[test]
fn every_suggested_scenario_exists() {
    for (typo, suggestion) in
        [("lost", "lost-ack"), ("log", "one-log"), ("divergent-logs", "r2-divergent-logs")]
    {
        let output = tribunal(&["run", typo]);
        assert!(
            combined_output(&output).contains(&format!("did you mean `{suggestion}`?")),
            "{}",
            combined_output(&output)
        );
    }
}

#[test]
fn dump_of_partition_without_broker_suggests_adding_broker() {
    let output = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "orders-0"]);
    assert!(combined_output(&output).contains("`orders-0@b1`"), "{}", combined_output(&output));
}

#[test]
fn book_lists_its_chapters_and_prints_one_as_plain_text() {
    let list = tribunal(&["book"]);
    assert_eq!(status(&list), 0);
    for name in ["04-producer-retries", "06-acknowledgments", "outdated-advice", "r1-truncate-hw"] {
        assert!(combined_output(&list).contains(&format!("  {name} ")), "{name} is not listed");
    }
    let chapter = combined_output(&tribunal(&["book", "06"]));
    assert!(chapter.starts_with("Acknowledgments\n==="), "{chapter}");
    assert!(
        chapter.contains("\ntribunal watch figures/06-"),
        "a command is printed on its own line"
    );
    for markup in ["<!--", "```", "**", "](", "<details>"] {
        assert!(!chapter.contains(markup), "{markup} is left in the text");
    }
    assert_eq!(chapter, combined_output(&tribunal(&["book", "acknowledgments"])));
}

#[test]
#[ignore = "slow"]
fn book_is_written_as_web_pages() {
    let directory = scratch("book").join("new");
    let output = tribunal(&["book", "06", "--html", &directory.to_string_lossy()]);
    let page = directory.join("06-acknowledgments.html");
    assert_eq!(
        (status(&output), combined_output(&output)),
        (0, format!("Wrote the book to {}\n", page.display()))
    );
    let text = std::fs::read_to_string(page).expect("the page was written");
    assert!(text.contains("<h2 id=\"summary\">Summary</h2>"), "{text}");
    // The output path is a file instead of a directory.
    let output = tribunal(&["book", "--html", &directory.join("book.css").to_string_lossy()]);
    assert_eq!(status(&output), 2, "{}", combined_output(&output));
}

#[test]
fn unknown_chapter_of_book_has_suggestion() {
    let typos = [("05-replicatoin", "05-replication"), ("outdated-advcie", "outdated-advice")];
    for (name, suggestion) in first_or_all(typos) {
        let output = tribunal(&["book", name]);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(status(&output), 2);
        assert!(stderr.contains(&format!("did you mean `{suggestion}`?")), "{stderr}");
    }
}

#[test]
fn frame_size_is_bounded() {
    for size in [
        "40x10",
        "0x0",
        "59x40",
        "80x15",
        "1001x40",
        "99999x99999",
        "99999999999999999999x24",
        "80",
        "x",
        "80x24x2",
    ] {
        for arguments in
            [["watch", "06-lost-ack", "--snapshot"], ["export", "06-lost-ack", "--size"]]
        {
            let output = tribunal(&[&arguments[..], &[size]].concat());
            assert_eq!(status(&output), 2, "{size}: {}", combined_output(&output));
            assert!(
                combined_output(&output).contains("60x16")
                    && combined_output(&output).contains("1000x1000"),
                "{}",
                combined_output(&output)
            );
        }
    }
    assert_eq!(status(&tribunal(&["watch", "06-lost-ack", "--snapshot", "60x16"])), 0);
}

#[test]
fn exports_part_of_run_as_recording() {
    let path = scratch("export").join("lost-ack.cast");
    let file = path.to_string_lossy();
    let output = tribunal(&[
        "export",
        "06-lost-ack",
        "--from",
        "1.190s",
        "--to",
        "1.284s",
        "--view",
        "messages",
        "-o",
        &file,
    ]);
    assert_eq!((status(&output), combined_output(&output).as_str()), (0, ""));
    let text = std::fs::read_to_string(&path).expect("the file was written");
    let lines: Vec<serde_json::Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect();
    assert_eq!(lines[0]["version"], 2);
    assert!(
        lines.iter().any(|event| event[1] == "m"
            && event[2].as_str().is_some_and(|text| text.contains("crashes"))),
        "{text}"
    );
    let image = tribunal(&["export", "06-lost-ack", "--format", "svg", "--from", "1.284s"]);
    assert!(
        combined_output(&image).starts_with("<svg")
            && combined_output(&image).contains("b3 crashes"),
        "{}",
        combined_output(&image)
    );
    assert!(!combined_output(&image).contains("@keyframes"), "a single frame is not animated");
    let animation = tribunal(&[
        "export",
        "06-lost-ack",
        "--format",
        "svg",
        "--from",
        "1.19s",
        "--to",
        "1.3s",
        "--seconds",
        "5",
    ]);
    let animation = combined_output(&animation);
    assert!(
        animation.contains("b3 crashes")
            && animation.contains("5.000s step-end")
            && !animation.contains("<script"),
        "{animation}"
    );
}

#[test]
fn export_accepts_range_that_lies_between_two_animation_steps() {
    let output = tribunal(&["export", "06-lost-ack", "--from", "382", "--to", "382"]);
    assert!(
        status(&output) == 0 && combined_output(&output).contains("Fault: b3 crashes"),
        "{}",
        combined_output(&output)
    );
}

#[test]
fn rejects_recording_without_frames_or_destination() {
    let rejected = |arguments: &[&str], phrase: &str| {
        let output = tribunal(&[&["export", "06-lost-ack"], arguments].concat());
        assert_eq!(status(&output), 2, "{}", combined_output(&output));
        // Long messages are wrapped, so join the lines before comparing.
        let text = combined_output(&output)
            .split_whitespace()
            .filter(|word| *word != "│")
            .collect::<Vec<_>>()
            .join(" ");
        assert!(text.contains(phrase), "{arguments:?}: {text}");
    };
    rejected(
        &["--from", "375", "--to", "380"],
        "there are no key events to record between step 375 and step 380",
    );
    rejected(&["--from", "375", "--to", "380"], "are at these steps: 374, 381");
    rejected(
        &["--from", "900", "--to", "800"],
        "would end at step 800, before it begins at step 900",
    );
    rejected(&["--from", "999999"], "there is no step 999999");
    rejected(&["--from", "soon"], "`soon` is not a step or a time");
    rejected(&["--format", "text", "--to", "900"], "--to cannot be used with this format");
    rejected(&["--format", "text", "--only", "850,900"], "--only selects several frames");
    rejected(&["--seconds", "10"], "--seconds applies only to animations");
    rejected(&["-o", "no/such/folder/a.cast"], "cannot write no/such/folder/a.cast");
}

#[test]
#[ignore = "slow"]
fn shrunk_file_reproduces_failure() {
    let file = scratch("small").join("small.toml");
    let shrunk = tribunal(&[
        "shrink",
        "06-lost-ack",
        "--lost",
        "--jobs",
        "2",
        "-o",
        &file.to_string_lossy(),
    ]);
    assert_eq!(
        (status(&shrunk), combined_output(&shrunk).contains("2 faults and 1 client")),
        (0, true),
        "{}",
        combined_output(&shrunk)
    );
    let rerun = tribunal(&["run", &file.to_string_lossy(), "--quiet"]);
    assert_eq!(status(&rerun), 0, "{}", combined_output(&rerun));

    let inevitability = tribunal(&["explain", &file.to_string_lossy(), "--doom", "--jobs", "2"]);
    assert_eq!(
        (status(&inevitability), combined_output(&inevitability).contains("20  ████")),
        (0, true),
        "{}",
        combined_output(&inevitability)
    );

    let unknown = tribunal(&["shrink", "06-lost-ack", "--check", "acks-al-durable"]);
    assert_eq!(status(&unknown), 2);
    assert!(
        combined_output(&unknown).contains("(did you mean `acks-all-durable`?)"),
        "{}",
        combined_output(&unknown)
    );
    let advisory = tribunal(&["shrink", "11-clock-skew"]);
    assert!(
        status(&advisory) == 0 && combined_output(&advisory).contains("violated = [\"healthy\"]"),
        "{}",
        combined_output(&advisory)
    );
    let nothing_lost = tribunal(&["shrink", "01-one-log", "--lost"]);
    assert!(
        status(&nothing_lost) == 2 && combined_output(&nothing_lost).contains("no record is lost"),
        "{}",
        combined_output(&nothing_lost)
    );
    let healthy = tribunal(&["shrink", "01-one-log"]);
    assert_eq!(status(&healthy), 2);
    assert!(
        combined_output(&healthy).contains("violates no check"),
        "{}",
        combined_output(&healthy)
    );
}

#[test]
fn merges_sharded_results() {
    // `explore` resumes from an existing file, and may then save its scenario in the working
    // directory.
    let directory = Directory::empty();
    let tribunal = |arguments: &[&str]| tribunal_in(&directory, arguments);
    let [first, second, other] = ["0.jsonl", "1.jsonl", "other.jsonl"];
    let part = |shard: &str, file: &str| {
        let output = tribunal(&[
            "explore",
            "08-cut-leader",
            "--seeds",
            "0..6",
            "--shard",
            shard,
            "--results",
            file,
        ]);
        assert_eq!(status(&output), 0, "{}", combined_output(&output));
    };
    part("0/2", first);
    // One shard is missing, so the result must not look like a search without failures.
    let alone = tribunal(&["merge", first]);
    assert_eq!(status(&alone), 1);
    assert!(
        combined_output(&alone).contains("3 of 6 seeds did not run: 1, 3, 5"),
        "{}",
        combined_output(&alone)
    );
    part("1/2", second);
    let both = tribunal(&["merge", first, second, "--json"]);
    assert_eq!(status(&both), 0, "{}", combined_output(&both));
    let merged: serde_json::Value =
        serde_json::from_slice(&both.stdout).expect("the output is one JSON object");
    let unsharded = tribunal(&["explore", "08-cut-leader", "--seeds", "0..6", "--json"]);
    let unsharded: serde_json::Value =
        serde_json::from_slice(&unsharded.stdout).expect("the output is one JSON object");
    for key in
        ["seeds", "failed", "failures", "losses", "waits", "events", "turns", "counts", "coverage"]
    {
        assert_eq!(merged[key], unsharded[key], "{key}");
    }
    assert_eq!(merged["missing"], 0);

    // A file that is passed twice counts once, and results from a different scenario are rejected.
    let twice = tribunal(&["merge", first, second, first]);
    assert!(
        combined_output(&twice).contains("is counted only once")
            && combined_output(&twice).contains("6 seeds"),
        "{}",
        combined_output(&twice)
    );
    tribunal(&["explore", "06-lost-ack", "--seeds", "0..2", "--results", other]);
    let mixed = tribunal(&["merge", first, other]);
    assert_eq!(status(&mixed), 2);
    assert!(combined_output(&mixed).contains("different searches"), "{}", combined_output(&mixed));
    assert_eq!(status(&tribunal(&["merge", "nothing"])), 2);
}

#[test]
fn killed_search_resumes() {
    let directory = Directory::empty();
    let tribunal = |arguments: &[&str]| tribunal_in(&directory, arguments);
    let file = directory.path("runs.jsonl");
    let path = file.to_string_lossy().into_owned();
    let search = || tribunal(&["explore", "06-lost-ack", "--seeds", "0..4", "--results", &path]);
    assert_eq!(status(&search()), 0);
    let text = std::fs::read_to_string(&file).expect("the file was written");
    // Simulate a search that was killed while it was writing the last line.
    std::fs::write(&file, &text[..text.len() - 20]).expect("the file is writable");
    let merged = tribunal(&["merge", &path]);
    assert!(
        combined_output(&merged).contains("is incomplete") && status(&merged) == 1,
        "{}",
        combined_output(&merged)
    );
    let rerun = search();
    assert!(combined_output(&rerun).contains("4 seeds, 0 failed"), "{}", combined_output(&rerun));
    assert_eq!(status(&tribunal(&["merge", &path])), 0);
    // The search is already complete, so no seed runs again and the results are kept.
    assert!(combined_output(&search()).contains("4 seeds, 0 failed"));
    let rejected = tribunal(&["explore", "08-cut-leader", "--seeds", "0..4", "--results", &path]);
    assert!(
        status(&rejected) == 2 && combined_output(&rejected).contains("a different search"),
        "{}",
        combined_output(&rejected)
    );
}

#[test]
fn completion_script_names_commands_and_their_options() {
    for shell in ["bash", "zsh", "fish", "powershell"] {
        let script = combined_output(&tribunal(&["completions", shell]));
        assert!(script.contains("explore") && script.contains("until-failure"), "{shell}");
    }
    assert_eq!(status(&tribunal(&["completions", "dos"])), 2);
}
