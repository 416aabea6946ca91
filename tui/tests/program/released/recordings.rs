//! Tests that traces, sessions, results files and histories keep their counts and their verdicts.

use tribunal_tests::sample;

use super::facts::{RECORDING, assert_none, differences, observe_upgraded};
use super::stored::{StoredFile, stored_files};

/// Opens each file with a command, and compares its facts.
#[track_caller]
fn assert_same_facts(command: &str, files: impl IntoIterator<Item = StoredFile>) {
    let mut changed = Vec::new();
    for file in files {
        let actual =
            observe_upgraded(&file, &file.copy(), &format!("{command} {} --json", file.name));
        changed.extend(differences(&file, &actual, RECORDING));
    }
    assert_none(&changed);
}

/// The sample begins with `admin-actions`, which passes only with the tolerances of its edition.
#[test]
fn traces_keep_their_events_counts_and_violations() {
    assert_same_facts("check", sample(stored_files("dc5075f9/traces"), 3));
}

#[test]
fn sessions_keep_their_events_counts_and_violations() {
    assert_same_facts("check", stored_files("dc5075f9/sessions"));
}

#[test]
fn results_files_keep_their_totals() {
    assert_same_facts("merge", sample(stored_files("dc5075f9/results"), 2));
}

#[test]
fn histories_keep_their_verdicts() {
    assert_same_facts("check", stored_files("dc5075f9/histories"));
}
