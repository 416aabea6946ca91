//! Tests that every command fails a loss, and takes the same `--allow`.

use serde_json::Value;
use tribunal_tests::generated::without_expectations;

use super::{directory_with, stdout, tribunal};

#[test]
fn every_command_fails_a_loss_unless_it_is_allowed() {
    let (_, lesson) =
        tribunal_core::scenario::embedded("06-lost-ack").expect("the lesson is built in");
    let directory = directory_with(&without_expectations(lesson).to_string());
    let ask = |command: &str| {
        let output = tribunal(directory.path(), &Vec::from_iter(command.split_whitespace()));
        (output.status.code(), stdout(&output))
    };
    ask("run test.toml --budget 0 --trace t.trace --history h.edn");
    ask("explore test.toml --seeds 0..2 --results r.jsonl --defer-verdict");
    for command in [
        "run test.toml --quiet",
        "explore test.toml --seeds 0..2",
        "merge r.jsonl",
        "check t.trace",
        "check h.edn",
    ] {
        let (status, text) = ask(command);
        assert!(status == Some(1) && text.contains("\nFAILED: "), "{command}: {text}");
        let (status, text) = ask(&format!("{command} --allow duplicates"));
        assert_eq!(status, Some(1), "{command}: {text}");
        let (status, text) = ask(&format!("{command} --allow lost"));
        assert!(status == Some(0) && text.contains("\nPASSED: "), "{command}: {text}");
    }
    let (_, json) = ask("run test.toml --budget 0 --json");
    let json: Value = serde_json::from_str(&json).expect("the output is JSON");
    assert_eq!(json["verdict"]["status"], "failed");
    assert_eq!(json["verdict"]["failures"][0]["check"], "lost");
}
