//! Tests that stored scenarios and saved examples still show their failures.

use serde_json::json;
use tribunal_tests::sample;

use super::facts::{FAILURE, assert_none, differences, observe, observe_upgraded};
use super::stored::{StoredFile, stored_files};

/// Runs a stored scenario without the experiments of the diagnosis, as its release did.
fn command(file: &StoredFile) -> String {
    format!("run {} --json --budget 0", file.name)
}

fn is_edition_1(file: &StoredFile) -> bool {
    file.name.ends_with("-edition-1.toml")
}

/// The examples whose scripted times no longer fit today's Kafka exactly, each with the failures
/// that it now shows.
const SHIFTED: [(&str, &[&str]); 3] = [
    // As in Kafka, k5 asks the other voters and follows k2 before k1 can ask it for a vote.
    ("k3-two-majorities-edition-3.toml", &[]),
    // The request times out a second later, and thus after the end of the scripted part.
    ("p2-overtaken-edition-2.toml", &["offset-order", "records"]),
    // The controller fences the leader later, so the incomplete replica is no longer elected.
    ("r6-join-at-high-watermark-edition-1.toml", &["committed-kept"]),
];

#[test]
fn saved_examples_show_the_same_failure() {
    let examples = stored_files("dc5075f9/examples");
    assert_eq!(examples.len(), 100);
    let mut changed = Vec::new();
    for example in sample(examples, 7) {
        let actual = observe_upgraded(&example, &example.copy(), &command(&example));
        match SHIFTED.iter().find(|(name, _)| *name == example.name) {
            Some((name, failures)) => assert_eq!(actual["failures"], json!(failures), "{name}"),
            None => changed.extend(differences(&example, &actual, FAILURE)),
        }
    }
    assert_none(&changed);
}

#[test]
fn scenarios_keep_their_verdicts() {
    let mut changed = Vec::new();
    for file in stored_files("dc5075f9/scenarios") {
        let directory = file.copy();
        // A file of edition 1 has no `edition`. The upgrade step adds the key.
        if is_edition_1(&file) {
            directory.write(&file.name, format!("edition = 1\n{}", file.text()));
        }
        let actual = observe_upgraded(&file, &directory, &command(&file));
        changed.extend(differences(&file, &actual, FAILURE));
    }
    assert_none(&changed);
}

#[test]
fn scenarios_of_edition_1_run_without_the_upgrade_step() {
    for file in stored_files("dc5075f9/scenarios").into_iter().filter(is_edition_1) {
        let actual = observe(&file.copy(), &command(&file));
        assert!(actual["events"].as_u64().is_some_and(|events| events > 0), "{}", file.name);
    }
}
