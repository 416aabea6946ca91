//! Tests that renamed flags, values and shell commands still work under their former names, which
//! the help omits.

#![allow(clippy::indexing_slicing, reason = "a missing JSON key fails the test")]

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::environment::program;
use crate::support::process::{combined_output, run_with_stdin};

/// Runs the program with `input` on its standard input. Returns the exit status and everything that
/// the program printed.
fn tribunal_with_input(command: &str, input: &str) -> (Option<i32>, String) {
    let output = run_with_stdin(
        program(command.split(' ')).current_dir(scratch()).env("NO_COLOR", "1"),
        input,
    );
    (output.status.code(), combined_output(&output))
}

fn tribunal(command: &str) -> (Option<i32>, String) {
    tribunal_with_input(command, "")
}

fn scratch() -> PathBuf {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("former-names");
    fs::create_dir_all(&directory).expect("the target directory is writable");
    directory
}

/// Copies the results of `tribunal explore storm --seeds 0..1` into the scratch directory. The
/// results were generated at commit 53c3ee21.
fn copy_old_results(name: &str) {
    let results =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/storm-results-53c3ee21.jsonl");
    fs::copy(results, scratch().join(name)).expect("the results file exists");
}

#[test]
fn deprecated_flag_is_alias_of_current_flag() {
    copy_old_results("flags.jsonl");
    for (command, former, current) in [
        ("run 00-tour --quiet FLAG seeded", "--luck", "--randomness"),
        ("merge flags.jsonl FLAG", "--marks", "--coverage"),
        ("shrink 00-tour FLAG", "--twice", "--duplicates"),
    ] {
        let printed = tribunal(&command.replace("FLAG", former));
        assert!(!printed.1.contains("unexpected argument"), "{}", printed.1);
        assert_eq!(printed, tribunal(&command.replace("FLAG", current)), "{former}");
        assert_ne!(
            printed,
            tribunal(command.split(" FLAG").next().unwrap_or_default()),
            "{former} has no effect"
        );
    }
    let (_, printed) = tribunal("explore 00-tour --seeds 0..1 --marks");
    assert!(printed.contains("message-to-stopped-process"), "{printed}");
}

#[cfg(unix)]
#[test]
fn test_command_accepts_deprecated_fault_and_allow_options() {
    for options in [
        "--answer Produce=drop --allow again --allow doubled --allow disorder",
        "--response-fault Produce=drop --allow reprocessed --allow duplicates --allow reordered",
    ] {
        // The command never connects, so the test fails. Status 2 would mean that an option was
        // rejected.
        let (status, printed) = tribunal(&format!("test {options} -- true"));
        assert!(status == Some(1) && printed.contains("Produce=drop"), "{printed}");
    }
}

#[test]
fn shell_accepts_deprecated_name_of_response_command() {
    let printed = tribunal_with_input("shell", "answer Produce=drop\n");
    assert!(printed.0 == Some(0) && printed.1.contains("response Produce=drop"), "{}", printed.1);
    assert_eq!(printed, tribunal_with_input("shell", "response Produce=drop\n"));
}

#[test]
fn help_omits_deprecated_names() {
    for (command, current, former) in [
        ("run", "--randomness", "--luck"),
        ("explore", "--coverage", "--marks"),
        ("shrink", "--duplicates", "--twice"),
        ("test", "--response-fault", "--answer"),
        ("test", "reordered", "disorder"),
        ("test", "duplicates", "doubled"),
    ] {
        let (_, help) = tribunal(&format!("{command} --help"));
        assert!(help.contains(current) && !help.contains(former), "{help}");
    }
}

#[test]
fn json_reports_coverage_under_deprecated_and_current_names() {
    copy_old_results("json.jsonl");
    let (_, printed) = tribunal("merge json.jsonl --json");
    let json: Value = serde_json::from_str(&printed).expect("the output is JSON");
    assert_eq!(json["marks"]["nobody-at-home"]["runs"], 1);
    assert_eq!(json["coverage"]["message-to-stopped-process"], json["marks"]["nobody-at-home"]);
}

#[test]
fn search_resumes_from_results_file_after_built_in_scenario_changes() {
    copy_old_results("continued.jsonl");
    let (status, printed) = tribunal("explore storm --seeds 0..2 --results continued.jsonl");
    assert_eq!(status, Some(0), "{printed}");
    assert!(
        printed.contains("tribunal run storm-saved.toml --seed")
            && !printed.contains("quiet period"),
        "{printed}"
    );
    let saved = fs::read_to_string(scratch().join("storm-saved.toml"))
        .expect("the earlier version was saved");
    assert!(saved.contains("[chaos]") && !saved.contains("slow-messages"), "{saved}");
    let (_, printed) = tribunal("merge continued.jsonl --json");
    assert_eq!(serde_json::from_str::<Value>(&printed).expect("the output is JSON")["seeds"], 2);

    copy_old_results("different.jsonl");
    let (status, printed) =
        tribunal("explore storm --seeds 0..2 --results different.jsonl --set producer.p3.acks=all");
    assert_eq!(status, Some(2), "{printed}");
}

#[test]
fn old_session_replays_despite_reworded_error_message() {
    let session = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/halt-53c3ee21.session");
    fs::copy(session, scratch().join("halt.session")).expect("the session file exists");
    let (status, printed) = tribunal("replay halt.session --trace halt.trace");
    assert!(
        status == Some(0) && printed.starts_with("PASSED") && printed.contains("641 events"),
        "{printed}"
    );
    let (_, printed) = tribunal("watch halt.trace --narrate");
    assert!(printed.contains("halts: no `meta.properties` found"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn saved_exercise_answer_may_use_deprecated_acl_setting_names() {
    let answer = "[set]\n\"user.packer.may\" = \"read topic orders*; read group packers\"\n\
                  \"user.packer.may-not\" = \"read topic orders-secret\"\n";
    fs::write(scratch().join("20-just-enough.toml"), answer)
        .expect("the scratch directory is writable");
    let (status, printed) = tribunal("learn check 20-just-enough");
    assert_eq!(status, Some(0), "{printed}");
}
