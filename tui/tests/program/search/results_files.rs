//! Tests how `explore --results` and `merge` handle incomplete, overlapping and damaged results
//! files.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed")]

use serde_json::{Value, json};

use crate::support::directory::Directory;

const SHORT_TAIL: &str = r#"name = "short"
duration = "12s"
profile = "fast"
cluster = { brokers = 3 }
topics = [{ name = "o", replication-factor = 3 }]
producers = [{ id = "p1", topic = "o", config = { "enable.idempotence" = false }, load = { from = "0.5s", until = "2s", rate = 10 } }]
chaos = { from = "1s", until = "2s", every = "300ms", lasts = ["50ms", "200ms"], kinds = ["pause"], tail = "short" }
"#;

/// Builds a results file from its planned seeds, its shard and its lines.
fn file(seeds: &str, shard: &str, lines: &[&str]) -> String {
    let search = r#""explore":"x","version":"0.1.0","scenario":"x","arguments":"","text":"""#;
    format!("{{{search},\"seeds\":{seeds},\"shard\":{shard}}}\n{}\n", lines.join("\n"))
}

fn runs(seeds: &str) -> String {
    format!(r#"{{"seeds":{seeds},"events":1,"turns":1}}"#)
}

fn run_merge(files: &[String]) -> (i32, Value) {
    let directory = Directory::new();
    let names: Vec<String> = (0..files.len()).map(|number| number.to_string()).collect();
    names.iter().zip(files).for_each(|(name, text)| directory.write(name, text));
    let (status, printed) = directory.run(&format!("merge --json {}", names.join(" ")));
    (status, serde_json::from_str(&printed).unwrap_or(Value::String(printed)))
}

#[test]
fn merge_lists_missing_shards_regardless_of_search_stop_condition() {
    for limit in ["--time 10m", "--until-failure", "--jobs 1"] {
        let directory = Directory::new();
        let explore = |shard| {
            directory
                .run(&format!(
                    "explore tiny.toml --seeds 0..8 {limit} --shard {shard}/4 --results {shard}"
                ))
                .0
        };
        assert_eq!(explore(0), 0);
        let (status, printed) = directory.run("merge 0");
        assert!(
            status == 1 && printed.contains("no results for shards 1/4, 2/4, 3/4"),
            "{limit}: {printed}"
        );
        assert_eq!([1, 2, 3].map(explore), [0; 3]);
        assert_eq!(directory.run("merge 0 1 2 3").0, 0, "{limit}");
    }
}

#[test]
fn shard_is_missing_only_if_no_other_shards_cover_it() {
    let timed = |shard: &str, seeds: &str| file("null", shard, &[&runs(seeds)]);
    for (files, missing) in [
        (vec![timed("[0,2]", "[0]"), timed("[1,4]", "[1]"), timed("[3,4]", "[3]")], json!([])),
        (vec![timed("[0,2]", "[0]"), timed("[1,4]", "[1]")], json!([[1, 2], [3, 4]])),
        (vec![timed("[0,2]", "[0]"), file("null", "[1,2]", &[])], json!([[1, 2]])),
        (vec![file("[0,1]", "[0,18446744073709551615]", &[&runs("[0]")])], json!([])),
    ] {
        let (status, result) = run_merge(&files);
        assert_eq!(
            (&result["missing_shards"], status),
            (&missing, i32::from(missing != json!([]))),
            "{files:?}"
        );
    }
}

#[test]
fn runs_that_are_recorded_twice_count_once() {
    let (status, result) =
        run_merge(&[file("[0,2]", "[0,1]", &[&runs("[0,1]"), "", " ", &runs("[0,1]")])]);
    assert_eq!(
        (status, &result["seeds"], &result["events"]),
        (0, &json!(2), &json!(1)),
        "{result}"
    );

    let failing = |seeds: &str| {
        format!(
            r#"{{"seeds":{seeds},"events":1,"turns":1,"failures":[[1,"converges","stuck",1]]}}"#
        )
    };
    let overlapping = [runs("[0,1]"), failing("[1,2]"), failing("[1,3]")]
        .map(|line| file("[0,4]", "[0,1]", &[&line]));
    let (status, result) = run_merge(&overlapping);
    assert_eq!(
        (status, &result["seeds"], &result["failed"], &result["missing"]),
        (1, &json!(4), &json!(1), &json!(0))
    );
    assert_eq!(result["failures"].as_array().map(Vec::len), Some(1));
    assert!(result["notes"].to_string().contains("omit 2 runs"), "{result}");
}

#[test]
fn counts_that_overflow_are_reported_as_damage() {
    for part in [
        r#""events":MAX,"turns":1"#,
        r#""events":1,"turns":MAX"#,
        r#""events":1,"turns":1,"counts":{"acked":MAX}"#,
        r#""events":1,"turns":1,"spared":[MAX,1,0]"#,
    ] {
        let line = |seed: u64| {
            format!(r#"{{"seeds":[{seed}],{}}}"#, part.replace("MAX", &u64::MAX.to_string()))
        };
        let (status, message) = run_merge(&[file("[0,2]", "[0,1]", &[&line(0), &line(1)])]);
        assert!(
            status == 2 && message.to_string().contains("line 3 of 0 is damaged"),
            "{part}: {message}"
        );
    }
}

#[test]
fn search_resumes_from_file_that_editor_has_saved() {
    let directory = Directory::new();
    assert_eq!(directory.run("explore tiny.toml --seeds 0..2 --results runs").0, 0);
    let text =
        format!("\u{feff}\r\n{}", directory.read("runs").trim_end().replace('\n', " \r\n\r\n"));
    for bytes in
        [text.clone().into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()]
    {
        directory.write("runs", bytes);
        for (line, seeds) in [
            ("merge runs", 2),
            ("explore tiny.toml --seeds 0..4 --results runs", 4),
            ("merge runs", 4),
        ] {
            let (status, printed) = directory.run(line);
            assert!(
                status == 0 && printed.contains(&format!("{seeds} seeds, 0 failed")),
                "{line}: {printed}"
            );
        }
    }
}

/// Checks that a search repairs each interrupted or edited form of its results file, and that it
/// leaves a damaged file unchanged.
fn assert_resumes(search: &str) {
    let directory = Directory::new();
    let (status, printed) = directory.run(search);
    let complete = directory.read("runs");
    assert!(complete.lines().count() > 1, "{printed}");

    let with_blank_line = format!("\n{complete}");
    let interrupted = format!("{complete}{{\"é");
    let utf16 =
        format!("\u{feff}{interrupted}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (bytes, repaired) in [
        (interrupted.into_bytes(), &complete),
        (utf16, &complete),
        (with_blank_line.trim_end().into(), &with_blank_line),
    ] {
        directory.write("runs", bytes);
        let (resumed_status, printed) = directory.run(search);
        assert_eq!(resumed_status, status, "{printed}");
        assert_eq!(&directory.read("runs"), repaired);
    }

    let damaged = complete.replacen('\n', "\n\n{\n", 1) + "{";
    directory.write("runs", &damaged);
    directory.rejects(search, "line 3 of runs is damaged");
    directory.rejects("merge runs", "line 3 of runs is damaged");
    assert_eq!(directory.read("runs"), damaged);
}

#[test]
fn random_search_repairs_its_file() {
    assert_resumes("explore tiny.toml --seeds 0..2 --results runs");
}

#[test]
fn exhaustive_search_repairs_its_file() {
    assert_resumes("explore tiny.toml --exhaustive 1 --fault-kinds crash --results runs");
}

#[cfg(unix)]
#[test]
fn application_test_repairs_its_file() {
    assert_resumes("test --seeds 0..2 --results runs -- true");
}

#[test]
fn second_writer_is_rejected() {
    let directory = Directory::new();
    let first = std::fs::File::create(directory.path("runs")).expect("the file can be created");
    first.lock().expect("the file can be locked");
    let (status, printed) = directory.run("explore tiny.toml --results runs");
    assert!(status == 2 && printed.contains("another search is writing to runs"), "{printed}");
}

#[cfg(unix)]
#[test]
fn results_can_be_written_to_pipe() {
    let (status, printed) =
        Directory::new().run("explore tiny.toml --seeds 0..1 --results /dev/stdout");
    assert!(
        status == 0
            && printed.starts_with("{\"explore\":\"tiny\"")
            && printed.contains("\"seeds\":[0]"),
        "{printed}"
    );
}

#[test]
fn search_and_merge_count_runs_that_end_with_fault_free_period() {
    let directory = Directory::new();
    directory.write("short.toml", SHORT_TAIL);
    let (status, printed) = directory.run("explore short.toml --seeds 0..10 --results all");
    assert!(status == 0 && printed.contains("complete in 10 of 10 runs"), "{printed}");
    let merged: Value =
        serde_json::from_str(&directory.run("merge --json all").1).expect("the output is JSON");
    assert_eq!((&merged["seeds"], &merged["runs_with_tail"]), (&json!(10), &json!(2)));
    assert_eq!(merged["recovery"], json!({ "complete": 10, "stuck": 0 }));
    assert_eq!(merged["records"]["stored"], 158);
    let (_, printed) = directory.run("explore short.toml --seeds 1..5");
    assert!(printed.contains("complete in 4 of 4 runs"), "{printed}");

    let (status, printed) = directory.run("shrink short.toml --seed 1 --script-only");
    assert!(
        status == 0 && printed.contains("bounded = true") && !printed.contains("chaos"),
        "{printed}"
    );
}
