//! Tests that stored answers keep their grades, and that a pack and a student's progress still open.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;
use tribunal_tests::{first_or_all, sample, skips_without};
use tribunal_tui::learn::progress::CourseProgress;

use super::facts::{assert_none, items};
use super::stored::{StoredFile, released, run_json, stored_files};
use crate::support::directory::Directory;

/// The option with which the tasks of the stored answers count, even if they have changed since.
const COURSE_VERSION: &str = "--course-version 15";

/// One answer of a stored receipt.
struct Answer {
    receipt_name: String,
    exercise: String,
    /// The text of the receipt without its other answers.
    receipt: String,
    /// The status that the release gave to the answer, which is `passed` or `failed`.
    status: Value,
}

/// Splits the receipts of a directory into their answers, so that a test can grade a sample.
fn answers(directory: &str) -> Vec<Answer> {
    let mut answers = Vec::new();
    for file in stored_files(directory) {
        let whole: toml::Table = file.text().parse().expect("the receipt is TOML");
        for (exercise, status) in file.facts.as_object().expect("the facts list the exercises") {
            let mut only_answer = toml::Table::new();
            only_answer.insert(exercise.clone(), whole["answers"][exercise.as_str()].clone());
            let mut receipt = whole.clone();
            receipt.insert("answers".to_owned(), toml::Value::Table(only_answer));
            answers.push(Answer {
                receipt_name: file.name.clone(),
                exercise: exercise.clone(),
                receipt: receipt.to_string(),
                status: status.clone(),
            });
        }
    }
    answers
}

/// Grades one receipt. Returns the result of each exercise that the receipt answers.
fn grade(directory: &Directory, receipt: &str, options: &str) -> BTreeMap<String, Value> {
    let (_, json) = run_json(directory, &format!("learn grade {receipt} --json {options}"));
    let mut results = BTreeMap::new();
    for test in items(&json["tests"]) {
        if !test["result"].is_null() {
            let name = test["name"].as_str().expect("an exercise has a name");
            results.insert(name.to_owned(), test.clone());
        }
    }
    results
}

fn assert_same_grades(answers: impl Iterator<Item = Answer>) {
    let mut changed = Vec::new();
    for answer in answers {
        let directory = Directory::empty();
        directory.write(&answer.receipt_name, &answer.receipt);
        let results = grade(&directory, &answer.receipt_name, COURSE_VERSION);
        let test = results.get(&answer.exercise).unwrap_or(&Value::Null);
        if test["status"] != answer.status || test["result"] == "unreadable" {
            changed.push(format!(
                "{} in {} was {}, but is {}: {}",
                answer.exercise, answer.receipt_name, answer.status, test["result"], test["output"]
            ));
        }
    }
    assert_none(&changed);
}

/// Asserts that a whole receipt has its stored grades.
fn assert_same_receipt(directory: &Directory, receipt: &StoredFile, options: &str) {
    let mut statuses = serde_json::Map::new();
    for (exercise, test) in grade(directory, &receipt.name, options) {
        statuses.insert(exercise, test["status"].clone());
    }
    assert_eq!(Value::Object(statuses), receipt.facts, "{}", receipt.name);
}

#[test]
fn right_answers_still_pass() {
    let right = answers("dc5075f9/receipts").into_iter().filter(|answer| answer.status == "passed");
    assert_same_grades(sample(right, 25));
}

#[test]
fn wrong_answers_still_fail() {
    let wrong = answers("dc5075f9/receipts").into_iter().filter(|answer| answer.status == "failed");
    assert_same_grades(sample(wrong, 60));
}

#[test]
#[ignore = "slow"]
fn rust_answers_keep_their_grades() {
    if skips_without("rustc") {
        return;
    }
    assert_same_grades(answers("dc5075f9/rust-receipts").into_iter());
}

#[test]
fn salted_receipt_keeps_its_grades() {
    for receipt in stored_files("dc5075f9/student") {
        assert_same_receipt(&receipt.copy(), &receipt, COURSE_VERSION);
    }
}

#[test]
fn progress_keeps_its_passes_hints_and_salt() {
    let progress =
        CourseProgress::read(&released("dc5075f9/student")).expect("the progress is readable");
    assert_eq!(progress.salt(), Some("ada"));
    assert!(progress.is_passed("01-start-offset") && progress.is_passed("01-how-long"));
    assert!(!progress.is_passed("02-partitions"));
    assert_eq!(progress.hints("02-partitions"), 1);
}

/// Copies the stored pack into the subdirectory `week1`.
fn copy_pack(directory: &Directory) {
    let pack = released("dc5075f9/pack/week1");
    for file in tribunal_tests::files_below(&pack, "toml") {
        let relative = file.strip_prefix(&pack).expect("the file is in the pack");
        let copy = directory.path("week1").join(relative);
        fs::create_dir_all(copy.parent().expect("the file has a directory"))
            .expect("the directory can be created");
        fs::copy(&file, &copy).expect("the file exists");
    }
}

#[test]
fn pack_keeps_the_grades_of_its_receipts() {
    for receipt in first_or_all(stored_files("dc5075f9/pack")) {
        let directory = receipt.copy();
        copy_pack(&directory);
        assert_same_receipt(&directory, &receipt, "--pack week1");
    }
}

#[test]
#[ignore = "slow"]
fn pack_is_still_verified() {
    let directory = Directory::empty();
    copy_pack(&directory);
    let (status, printed) = directory.run("learn verify --pack week1");
    assert_eq!(status, 0, "{printed}");
}
