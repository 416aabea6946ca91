//! Tests the exit statuses, messages and output files of the command-line interface.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed, which is what it is for")]

use std::path::PathBuf;
use std::process::Output;

use crate::process::{feed, printed, program};

fn tribunal(arguments: &[&str]) -> Output {
    program(arguments).env("NO_COLOR", "1").output().expect("the binary was built")
}

fn status(output: &Output) -> i32 {
    output.status.code().expect("it exits by itself")
}

fn scratch(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::create_dir_all(&folder).expect("the target folder can be written");
    folder
}

/// Writes a scenario to a file and runs it. Returns the exit status and the output.
fn run_text(name: &str, text: impl AsRef<[u8]>) -> (i32, String) {
    let path = scratch("bad").join(name);
    std::fs::write(&path, text).expect("the scratch folder can be written");
    let output = tribunal(&["run", &path.to_string_lossy()]);
    (status(&output), printed(&output))
}

const GOOD: &str = r#"
name = "good"
kind = "story"
story = "Nothing happens."
seed = 1
duration = "2s"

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
fn the_lost_ack_is_shown_and_its_rule_keeps_the_record() {
    let output = tribunal(&["run", "06-lost-ack", "--rules"]);
    assert_eq!(status(&output), 0, "{}", printed(&output));
    let text = printed(&output);
    assert!(text.contains("any-ack-durable"), "{text}");
    assert!(text.contains("1 violated: any-ack-durable\nPASSED: 1 acknowledged record was lost, as lost-ack expects."), "{text}");
    assert!(text.contains("PASSED: lost-ack (alternative `acks=all`) violated no check."), "{text}");
    assert!(text.contains("acks=all"), "{text}");
}

#[test]
fn a_guided_story_is_told_and_answered_without_a_terminal() {
    let output = feed(program(["watch", "06-lost-ack", "--narrate"]).env("LC_ALL", "C"), "2\nno\n");
    let text = printed(&output);
    assert_eq!(status(&output), 0, "{text}");
    assert!(text.is_ascii() && text.ends_with("2 of 2 answered correctly.\n"), "{text}");
}

#[test]
fn bad_input_ends_with_status_2_a_place_and_a_suggestion() {
    let cases: &[(&str, String, &str)] = &[
        ("unknown.toml", GOOD.replace("brokers = 3", "brokerz = 3"), "brokers"),
        (
            "unknown-config.toml",
            GOOD.replace("brokers = 3", "brokers = 3\nconfig = { \"broker.heartbeat.intervall.ms\" = 5 }"),
            "broker.heartbeat.interval.ms",
        ),
        ("type.toml", GOOD.replace("seed = 1", "seed = \"one\""), "seed"),
        ("factor.toml", GOOD.replace("replication-factor = 3", "replication-factor = 4"), "4"),
        ("who.toml", format!("{GOOD}\n[[faults]]\nat = \"1s\"\ncrash = \"b9\"\n"), "b9"),
        ("role.toml", format!("{GOOD}\n[[faults]]\nat = \"1s\"\ncrash = \"leader(payments-0)\"\n"), "payments"),
        ("unhealed.toml", format!("{GOOD}\n[[faults]]\nat = \"1s\"\ncut = [\"b1\", \"b2\"]\n"), "heal"),
        ("late.toml", format!("{GOOD}\n[[faults]]\nat = \"9s\"\ncrash = \"b1\"\n"), "9"),
        ("empty.toml", String::new(), "empty"),
    ];
    for (name, text, word) in cases {
        let (status, printed) = run_text(name, text);
        assert_eq!(status, 2, "{name}: {printed}");
        assert!(printed.contains(word), "{name} should speak of {word}: {printed}");
        assert!(printed.contains(name), "{name} should be named: {printed}");
        assert!(!printed.contains("panicked"), "{name}: {printed}");
    }
}

#[test]
fn all_errors_of_a_file_are_printed() {
    let text = format!("{GOOD}\n[[faults]]\nat = \"1ms\"\ncrash = \"b9\"\n[[faults]]\nat = \"1ms\"\ncrush = \"b1\"\n");
    let (status, printed) = run_text("two-errors.toml", text);
    assert_eq!((status, printed.matches("error: ").count()), (2, 2), "{printed}");
    assert!(printed.contains("`b9`") && printed.contains("`crush`"), "{printed}");
}

#[test]
fn a_file_that_is_not_a_scenario_is_an_error() {
    let folder = scratch("a-directory");
    let output = tribunal(&["run", &folder.to_string_lossy()]);
    assert_eq!(status(&output), 2, "{}", printed(&output));
    let (code, text) = run_text("binary.toml", [0xff, 0xfe, 0x00, 0x81]);
    assert_eq!(code, 2, "{text}");
    let (code, text) = run_text("huge.toml", vec![b'#'; 50 * 1024 * 1024]);
    assert_eq!(code, 2, "{}", &text[..text.len().min(400)]);
    let output = tribunal(&["run", "no-such-story"]);
    assert_eq!(status(&output), 2);
    assert!(printed(&output).contains("06-lost-ack"), "{}", printed(&output));
    let output = tribunal(&["run", "06-lost-ack", "--set", "producer.p1.ackz=all"]);
    assert_eq!(status(&output), 2);
    assert!(printed(&output).contains("acks"), "{}", printed(&output));
}

#[test]
fn a_fault_whose_target_matches_no_process_is_an_error() {
    let text = format!("{GOOD}\n[[faults]]\nat = \"1ms\"\ncrash = \"leader(orders-0)\"\n");
    let (status, printed) = run_text("nobody.toml", text);
    assert_eq!(status, 2, "{printed}");
    assert!(printed.contains("leader(orders-0)"), "{printed}");
}

#[test]
fn a_trace_is_saved_judged_compared_and_explained() {
    let folder = scratch("traces");
    let (one, two, cut) = (folder.join("one.trace"), folder.join("two.trace"), folder.join("cut.trace"));
    let path = |path: &PathBuf| path.to_string_lossy().into_owned();
    assert_eq!(status(&tribunal(&["run", "06-lost-ack", "--quiet", "--trace", &path(&one)])), 0);
    assert_eq!(status(&tribunal(&["run", "06-lost-ack", "--quiet", "--seed", "7", "--trace", &path(&two)])), 0);

    let judged = tribunal(&["check", &path(&one)]);
    assert_eq!(status(&judged), 0, "{}", printed(&judged));
    assert!(printed(&judged).contains("not exercised  no-stale-commit no offset was committed\n"), "{}", printed(&judged));
    assert_eq!(status(&tribunal(&["diff", &path(&one), &path(&one)])), 0);
    let differing = tribunal(&["diff", &path(&one), &path(&two)]);
    assert_eq!(status(&differing), 1);
    let explained = tribunal(&["explain", &path(&one), "--step", "1.284s"]);
    assert_eq!(status(&explained), 0, "{}", printed(&explained));

    let bytes = std::fs::read(&one).expect("it was written");
    std::fs::write(&cut, &bytes[..bytes.len() / 2]).expect("the scratch folder can be written");
    let truncated = tribunal(&["check", &path(&cut)]);
    assert_eq!(status(&truncated), 2, "{}", printed(&truncated));
    assert!(printed(&truncated).contains("truncated"), "{}", printed(&truncated));
    let unreadable = tribunal(&["check", &path(&folder)]);
    assert_eq!(status(&unreadable), 2, "{}", printed(&unreadable));
    let nowhere = tribunal(&["run", "06-lost-ack", "--quiet", "--trace", "/no/such/folder/x.trace"]);
    assert_eq!(status(&nowhere), 2, "{}", printed(&nowhere));
}

#[test]
fn a_record_is_followed_by_place_or_key() {
    let by_key = tribunal(&["explain", "06-lost-ack", "--follow", "key=E"]);
    assert_eq!(status(&by_key), 0, "{}", printed(&by_key));
    assert!(printed(&by_key).contains("No replica has the record anymore"), "{}", printed(&by_key));
    assert_eq!(printed(&tribunal(&["explain", "06-lost-ack", "--follow", "orders-0@1"])), printed(&by_key));
    for (record, expected) in
        [("orders-0@99", "no leader appended"), ("orders", "invalid record reference"), ("orders-0@x", "invalid record reference")]
    {
        let refused = tribunal(&["explain", "06-lost-ack", "--follow", record]);
        assert_eq!(status(&refused), 2, "{record}");
        assert!(printed(&refused).contains(expected), "{}", printed(&refused));
    }
}

#[test]
fn metrics_are_written_as_a_table() {
    let file = scratch("metrics").join("lost-ack.csv");
    let run = tribunal(&["run", "06-lost-ack", "--quiet", "--metrics", &file.to_string_lossy()]);
    assert_eq!(status(&run), 0, "{}", printed(&run));
    let table = std::fs::read_to_string(&file).expect("it was written");
    assert!(table.starts_with("time_ms,process,metric,attribute,value\n"), "{table}");
    // b1 is the only in-sync replica until the other brokers rejoin the ISR.
    let row = "\n2300.000,\"b1\",\"kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions\",Value,1\n";
    assert!(table.contains(row), "{table}");
    let refused = tribunal(&["run", "06-lost-ack", "--quiet", "--metrics", "/no/such/folder/x.csv"]);
    assert_eq!(status(&refused), 2, "{}", printed(&refused));
}

#[test]
fn json_has_all_its_keys() {
    let output = tribunal(&["run", "06-lost-ack", "--json"]);
    let object: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one JSON object");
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
    let object: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one JSON object");
    for key in ["seeds", "failed", "failures", "events", "turns", "events_per_second", "turns_per_second", "counts"] {
        assert!(object.get(key).is_some(), "{key} is missing: {object}");
    }
}

#[test]
fn a_run_without_expectations_is_unjudged_and_ends_with_status_0() {
    let output = tribunal(&["run", "06-lost-ack", "--json", "--set", "topic.orders.min.insync.replicas=2"]);
    let object: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one JSON object");
    assert_eq!(object["met"], serde_json::Value::Null);
    assert_eq!(status(&output), 0);
}

#[test]
fn a_run_without_expectations_does_not_lose_a_promised_record_in_silence() {
    let run = ["run", "r1-truncate-hw", "--quiet", "--set", "producer.p1.linger.ms=1"];
    let output = tribunal(&run);
    let text = printed(&output);
    assert_eq!(status(&output), 0, "{text}");
    assert!(text.starts_with("Problem: the check acks-all-durable was violated"), "{text}");
    assert!(text.contains("NO VERDICT: 1 acknowledged record was lost"), "{text}");
    assert_eq!(status(&tribunal(&[&run[..], &["--strict"]].concat())), 1);
}

#[test]
fn hosts_and_processes_agree() {
    let output = tribunal(&["verify", "06-lost-ack", "--seeds", "0..2"]);
    assert_eq!(status(&output), 0, "{}", printed(&output));
}

#[test]
fn without_a_command_it_lists_the_first_steps() {
    let output = tribunal(&[]);
    assert_eq!(status(&output), 0);
    assert!(printed(&output).contains("tribunal run 06-lost-ack"), "{}", printed(&output));
}

#[test]
fn a_snapshot_is_the_same_frame_twice() {
    let frame = || tribunal(&["watch", "06-lost-ack", "--at", "1.284s", "--snapshot", "80x24", "--format", "text"]);
    let (one, two) = (frame(), frame());
    assert_eq!(status(&one), 0, "{}", printed(&one));
    assert_eq!(one.stdout, two.stdout);
    assert!(printed(&one).contains("Topic orders"), "{}", printed(&one));
}

#[test]
fn every_consumer_is_shown_or_counted() {
    let frame = |size| printed(&tribunal(&["watch", "12-late-reader", "--at", "25s", "--view", "logs", "--snapshot", size]));
    let small = frame("80x24");
    for reader in ["ward reads", "screen reads", "nurse reads"] {
        assert!(small.contains(reader), "{small}");
    }
    assert!(frame("60x20").contains("+3 consumers"), "{}", frame("60x20"));
}

#[test]
fn the_logs_show_the_offset_of_a_violated_check() {
    let run = tribunal(&["run", "s16-epoch-cleaned-away", "--json"]);
    let object: serde_json::Value = serde_json::from_slice(&run.stdout).expect("one JSON object");
    let mut checks = object["checks"].as_array().expect("a list").iter();
    let step = checks.find(|check| check["name"] == "log-matching").expect("every check is listed")["step"].to_string();
    let output = tribunal(&["watch", "s16-epoch-cleaned-away", "--at", &step, "--view", "logs", "--snapshot", "80x24"]);
    let frame = printed(&output);
    assert!(frame.contains("✗1 ") && frame.contains("✗ log-matching is violated"), "{frame}");
}

#[test]
fn records_of_groups_are_decoded_everywhere() {
    let run = printed(&tribunal(&["run", "03-commit-crash", "--all"]));
    assert!(run.contains("appends offset 3 to __consumer_offsets-3 in epoch 0 (packers orders-0)"), "{run}");
    let dump = printed(&tribunal(&["dump", "03-commit-crash", "--at", "10s", "--log", "__consumer_offsets-3@b2"]));
    assert!(dump.contains(" key: packers orders-0 payload: StoredOffset { offset: 10,"), "{dump}");
}

#[test]
fn a_trace_is_written_to_plain_files_only_and_read_as_what_it_is() {
    let folder = scratch("targets");
    let file = folder.join("run.trace").to_string_lossy().into_owned();
    assert_eq!(status(&tribunal(&["run", "06", "--quiet", "--trace", &file])), 0);
    let mistaken = tribunal(&["run", &file]);
    assert_eq!(status(&mistaken), 2);
    assert!(printed(&mistaken).contains("is a trace"), "{}", printed(&mistaken));
    let directory = tribunal(&["run", "06", "--quiet", "--trace", &folder.to_string_lossy()]);
    assert_eq!(status(&directory), 2, "{}", printed(&directory));
    if cfg!(unix) {
        let device = tribunal(&["run", "06", "--quiet", "--trace", "/dev/null"]);
        assert_eq!(status(&device), 2, "{}", printed(&device));
        assert!(printed(&device).contains("not a regular file"), "{}", printed(&device));
    }
}

#[test]
fn any_number_of_jobs_is_accepted() {
    let output = tribunal(&["explore", "06", "--seeds", "0..2", "--jobs", "100000"]);
    assert_eq!(status(&output), 0, "{}", printed(&output));
}

#[test]
fn a_disk_is_dumped_as_it_lies_there_at_a_step() {
    let dumped = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "orders-0@b3"]);
    assert_eq!(status(&dumped), 0, "{}", printed(&dumped));
    let text = printed(&dumped);
    for expected in [
        "orders-0 on b3 at step",
        "is down",
        "Dumping orders-0/00000000000000000000.log  (not synced yet: bytes 0 to 139)",
        "baseOffset: 1 lastOffset: 1 count: 1",
        "isvalid: true",
        "| offset: 1 CreateTime: 1767225601190 keySize: 1 valueSize: 1 sequence: -1 headerKeys: [] key: E payload: 5",
        "epoch: 0 startOffset: 0",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    // The followers never replicated offset 1.
    let other = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "orders-0@b1"]);
    assert!(!printed(&other).contains("offset: 1 "), "{}", printed(&other));
    // By the end of the run, b3 has truncated its log to match the new leader, so the record is no longer on its disk.
    let later = tribunal(&["dump", "06-lost-ack", "--at", "3.9s", "--log", "orders-0@b3"]);
    assert!(!printed(&later).contains("key: E payload: 5"), "{}", printed(&later));
}

#[test]
fn the_metadata_log_is_dumped_with_its_records_decoded() {
    let dumped = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "__cluster_metadata-0@k1"]);
    let text = printed(&dumped);
    assert_eq!(status(&dumped), 0, "{text}");
    assert!(text.contains("isControl: true"), "{text}");
    assert!(text.contains("payload: LeaderChange { leader: 3001"), "{text}");
    assert!(text.contains("payload: Topic { name: \"orders\""), "{text}");
    assert!(text.contains("isr: {1,2,3}"), "{text}");
}

#[test]
fn an_error_of_dump_lists_what_exists() {
    for (at, log, expected) in [
        ("100", "orders-0@b9", "unknown server `b9`"),
        ("100", "orders-0@p1", "only brokers and controllers have disks"),
        ("858", "orders-7@b1", "b1 has no log for orders-7"),
        ("858", "orders-0@k1", "k1 has no log for orders-0"),
        ("100", "orders-0@b1", "partition `orders-0` does not exist"),
        ("99999", "orders-0@b1", "the last step is"),
        ("soon", "orders-0@b1", "not a step or a time"),
    ] {
        let output = tribunal(&["dump", "06-lost-ack", "--at", at, "--log", log]);
        assert_eq!(status(&output), 2, "{log}: {}", printed(&output));
        assert!(printed(&output).contains(expected), "{log}: {}", printed(&output));
    }
}

#[test]
fn the_museum_prints_one_exhibit_in_detail() {
    let one = tribunal(&["museum", "r1", "--seeds", "0..3"]);
    assert_eq!(status(&one), 0, "{}", printed(&one));
    let many = "truncation=kip-279  passed with 3 of 3 seeds";
    for expected in ["\nFaults\n", "\nFix\n", "\nFurther reading\n", "KIP-101", "tribunal watch r1-truncate-hw", many] {
        assert!(printed(&one).contains(expected), "{expected}\n{}", printed(&one));
    }
    let none = tribunal(&["museum", "r1-truncate-h"]);
    assert_eq!(status(&none), 2, "{}", printed(&none));
    assert!(printed(&none).contains("did you mean `r1-truncate-hw`?"), "{}", printed(&none));
    let object = tribunal(&["museum", "r12", "--json"]);
    let object: serde_json::Value = serde_json::from_slice(&object.stdout).expect("one JSON object");
    assert_eq!(object["behave"], true);
    assert_eq!(object["exhibits"].as_array().map(Vec::len), Some(3), "{object}");
}

#[test]
fn a_misspelt_scenario_has_a_suggestion_and_luck_can_be_set() {
    let output = tribunal(&["run", "06-lost-akc"]);
    assert_eq!(status(&output), 2);
    assert!(printed(&output).contains("did you mean `06-lost-ack`?"), "{}", printed(&output));
    let hash = |luck: &str| {
        let output = tribunal(&["run", "r1", "--json", "--randomness", luck, "--set", "truncation=kip-279"]);
        let object: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one JSON object");
        assert_eq!(object["met"], true, "a rule holds with any luck: {object}");
        object["hash"].clone()
    };
    assert_ne!(hash("seeded"), hash("none"));
}

#[test]
fn every_suggested_scenario_exists() {
    for (wrong, meant) in [("lost", "lost-ack"), ("log", "one-log"), ("divergent-logs", "r2-divergent-logs")] {
        let output = tribunal(&["run", wrong]);
        assert!(printed(&output).contains(&format!("did you mean `{meant}`?")), "{}", printed(&output));
    }
}

#[test]
fn a_dump_of_a_partition_asks_for_the_server() {
    let output = tribunal(&["dump", "06-lost-ack", "--at", "1.284s", "--log", "orders-0"]);
    assert!(printed(&output).contains("`orders-0@b1`"), "{}", printed(&output));
}

#[test]
fn the_book_lists_its_chapters_and_prints_one_as_plain_text() {
    let list = tribunal(&["book"]);
    assert_eq!(status(&list), 0);
    for name in ["04-retry", "06-lost-ack", "then-and-now", "r1-truncate-hw"] {
        assert!(printed(&list).contains(&format!("  {name} ")), "{name} is not listed");
    }
    let chapter = printed(&tribunal(&["book", "06"]));
    assert!(chapter.starts_with("6. What an acknowledgment guarantees\n==="), "{chapter}");
    assert!(chapter.contains("\ntribunal run 06-lost-ack --long\n"), "a command can be copied");
    for mark in ["<!--", "```", "**", "](", "<details>"] {
        assert!(!chapter.contains(mark), "{mark} is left in the text");
    }
    assert_eq!(chapter, printed(&tribunal(&["book", "lost-ack"])));
}

#[test]
fn the_book_is_written_as_web_pages() {
    let folder = scratch("book").join("new");
    let output = tribunal(&["book", "06", "--html", &folder.to_string_lossy()]);
    let page = folder.join("06-lost-ack.html");
    assert_eq!((status(&output), printed(&output)), (0, format!("Wrote the book to {}\n", page.display())));
    let text = std::fs::read_to_string(page).expect("the page was written");
    assert!(text.contains("<h2 id=\"the-run\">The run</h2>"), "{text}");
    // The output path is a file instead of a directory.
    let output = tribunal(&["book", "--html", &folder.join("book.css").to_string_lossy()]);
    assert_eq!(status(&output), 2, "{}", printed(&output));
}

#[test]
fn an_unknown_chapter_of_the_book_has_a_suggestion() {
    for (name, near) in [("06-lost-akc", "06-lost-ack"), ("then-and-nwo", "then-and-now")] {
        let output = tribunal(&["book", name]);
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(status(&output), 2);
        assert!(said.contains(&format!("did you mean `{near}`?")), "{said}");
    }
}

#[test]
fn a_frame_has_a_smallest_and_a_largest_size() {
    for size in ["40x10", "0x0", "59x40", "80x15", "1001x40", "99999x99999", "99999999999999999999x24", "80", "x", "80x24x2"] {
        for arguments in [["watch", "06-lost-ack", "--snapshot"], ["export", "06-lost-ack", "--size"]] {
            let output = tribunal(&[&arguments[..], &[size]].concat());
            assert_eq!(status(&output), 2, "{size}: {}", printed(&output));
            assert!(printed(&output).contains("60x16") && printed(&output).contains("1000x1000"), "{}", printed(&output));
        }
    }
    assert_eq!(status(&tribunal(&["watch", "06-lost-ack", "--snapshot", "60x16"])), 0);
}

#[test]
fn a_part_of_a_run_is_recorded_for_players() {
    let path = scratch("export").join("lost-ack.cast");
    let file = path.to_string_lossy();
    let output = tribunal(&["export", "06-lost-ack", "--from", "1.190s", "--to", "1.284s", "--view", "messages", "-o", &file]);
    assert_eq!((status(&output), printed(&output).as_str()), (0, ""));
    let text = std::fs::read_to_string(&path).expect("it was written");
    let lines: Vec<serde_json::Value> = text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect();
    assert_eq!(lines[0]["version"], 2);
    assert!(lines.iter().any(|event| event[1] == "m" && event[2].as_str().is_some_and(|text| text.contains("crashes"))), "{text}");
    let picture = tribunal(&["export", "06-lost-ack", "--format", "svg", "--from", "1.284s"]);
    assert!(printed(&picture).starts_with("<svg") && printed(&picture).contains("b3 crashes"), "{}", printed(&picture));
    assert!(!printed(&picture).contains("@keyframes"), "one frame stands still");
    let moving = tribunal(&["export", "06-lost-ack", "--format", "svg", "--from", "1.19s", "--to", "1.3s", "--seconds", "5"]);
    let moving = printed(&moving);
    assert!(moving.contains("b3 crashes") && moving.contains("5.000s step-end") && !moving.contains("<script"), "{moving}");
}

#[test]
fn a_range_between_two_steps_of_the_flow_view_is_recorded_at_its_key_events() {
    let output = tribunal(&["export", "06-lost-ack", "--from", "900", "--to", "908"]);
    assert!(status(&output) == 0 && printed(&output).contains("--at 908"), "{}", printed(&output));
}

#[test]
fn a_recording_without_frames_or_a_place_to_write_is_refused() {
    let refused = |arguments: &[&str], words: &str| {
        let output = tribunal(&[&["export", "06-lost-ack"], arguments].concat());
        assert_eq!(status(&output), 2, "{}", printed(&output));
        // Long messages are wrapped, so join the lines before comparing.
        let text = printed(&output).split_whitespace().filter(|word| *word != "│").collect::<Vec<_>>().join(" ");
        assert!(text.contains(words), "{arguments:?}: {text}");
    };
    refused(&["--from", "885", "--to", "895"], "there are no key events to record between step 885 and step 895");
    refused(&["--from", "885", "--to", "895"], "are at these steps: 884, 908");
    refused(&["--from", "900", "--to", "800"], "would end at step 800, before it begins at step 900");
    refused(&["--from", "999999"], "there is no step 999999");
    refused(&["--from", "soon"], "`soon` is not a step or a time");
    refused(&["--format", "text", "--to", "900"], "--to cannot be used with this format");
    refused(&["--format", "text", "--only", "850,900"], "--only selects several frames");
    refused(&["--seconds", "10"], "--seconds applies only to animations");
    refused(&["-o", "no/such/folder/a.cast"], "cannot write no/such/folder/a.cast");
}

#[test]
fn a_failing_run_is_made_small_and_the_file_shows_it() {
    let file = scratch("small").join("small.toml");
    let small = tribunal(&["shrink", "06-lost-ack", "--lost", "--jobs", "2", "-o", &file.to_string_lossy()]);
    assert_eq!((status(&small), printed(&small).contains("2 faults and 1 client")), (0, true), "{}", printed(&small));
    let again = tribunal(&["run", &file.to_string_lossy(), "--quiet"]);
    assert_eq!(status(&again), 0, "{}", printed(&again));

    let doomed = tribunal(&["explain", &file.to_string_lossy(), "--doom", "--jobs", "2"]);
    assert_eq!((status(&doomed), printed(&doomed).contains("20  ████")), (0, true), "{}", printed(&doomed));

    let unknown = tribunal(&["shrink", "06-lost-ack", "--check", "acks-al-durable"]);
    assert_eq!(status(&unknown), 2);
    assert!(printed(&unknown).contains("(did you mean `acks-all-durable`?)"), "{}", printed(&unknown));
    let advisory = tribunal(&["shrink", "11-clock-skew"]);
    assert!(status(&advisory) == 0 && printed(&advisory).contains("name = \"healthy\""), "{}", printed(&advisory));
    let nothing_lost = tribunal(&["shrink", "01-one-log", "--lost"]);
    assert!(status(&nothing_lost) == 2 && printed(&nothing_lost).contains("no record is lost"), "{}", printed(&nothing_lost));
    let calm = tribunal(&["shrink", "01-one-log"]);
    assert_eq!(status(&calm), 2);
    assert!(printed(&calm).contains("violates no check"), "{}", printed(&calm));
}

#[test]
fn results_of_several_machines_are_joined() {
    let folder = scratch("merge");
    let path = |name: &str| folder.join(name).to_string_lossy().into_owned();
    let (first, second) = (path("0.jsonl"), path("1.jsonl"));
    // Delete any result files from an earlier test run, or `explore` would resume from them.
    for file in [&first, &second] {
        let _ = std::fs::remove_file(file);
    }
    let part = |shard: &str, file: &str| {
        let output = tribunal(&["explore", "08-cut-leader", "--seeds", "0..6", "--shard", shard, "--results", file]);
        assert_eq!(status(&output), 0, "{}", printed(&output));
    };
    part("0/2", &first);
    // One shard is missing, so the result must not look like a search without failures.
    let alone = tribunal(&["merge", &first]);
    assert_eq!(status(&alone), 1);
    assert!(printed(&alone).contains("3 of 6 seeds did not run: 1, 3, 5"), "{}", printed(&alone));
    part("1/2", &second);
    let both = tribunal(&["merge", &first, &second, "--json"]);
    assert_eq!(status(&both), 0, "{}", printed(&both));
    let joined: serde_json::Value = serde_json::from_slice(&both.stdout).expect("one JSON object");
    let whole = tribunal(&["explore", "08-cut-leader", "--seeds", "0..6", "--json"]);
    let whole: serde_json::Value = serde_json::from_slice(&whole.stdout).expect("one JSON object");
    for key in ["seeds", "failed", "failures", "losses", "waits", "events", "turns", "counts", "marks"] {
        assert_eq!(joined[key], whole[key], "{key}");
    }
    assert_eq!(joined["missing"], 0);

    // A file that is passed twice counts once, and results from a different scenario are rejected.
    let twice = tribunal(&["merge", &first, &second, &first]);
    assert!(printed(&twice).contains("is counted only once") && printed(&twice).contains("6 seeds"), "{}", printed(&twice));
    let other = path("other.jsonl");
    tribunal(&["explore", "06-lost-ack", "--seeds", "0..2", "--results", &other]);
    let mixed = tribunal(&["merge", &first, &other]);
    assert_eq!(status(&mixed), 2);
    assert!(printed(&mixed).contains("different searches"), "{}", printed(&mixed));
    assert_eq!(status(&tribunal(&["merge", &path("nothing")])), 2);
}

#[test]
fn a_search_goes_on_where_it_was_killed() {
    let file = scratch("resume").join("runs.jsonl");
    let path = file.to_string_lossy().into_owned();
    let search = || tribunal(&["explore", "06-lost-ack", "--seeds", "0..4", "--results", &path]);
    assert_eq!(status(&search()), 0);
    let text = std::fs::read_to_string(&file).expect("it was written");
    // Simulate a search that was killed while it was writing the last line.
    std::fs::write(&file, &text[..text.len() - 20]).expect("it can be written");
    let merged = tribunal(&["merge", &path]);
    assert!(printed(&merged).contains("is incomplete") && status(&merged) == 1, "{}", printed(&merged));
    let again = search();
    assert!(printed(&again).contains("4 seeds, 0 failed"), "{}", printed(&again));
    assert_eq!(status(&tribunal(&["merge", &path])), 0);
    // The search is already complete, so no seed runs again and the results are kept.
    assert!(printed(&search()).contains("4 seeds, 0 failed"));
    let refused = tribunal(&["explore", "08-cut-leader", "--seeds", "0..4", "--results", &path]);
    assert!(status(&refused) == 2 && printed(&refused).contains("a different search"), "{}", printed(&refused));
}

#[test]
fn a_completion_script_names_the_commands_and_their_options() {
    for shell in ["bash", "zsh", "fish", "powershell"] {
        let script = printed(&tribunal(&["completions", shell]));
        assert!(script.contains("explore") && script.contains("until-failure"), "{shell}");
    }
    assert_eq!(status(&tribunal(&["completions", "dos"])), 2);
}
