//! Reads the student's `shop.toml`.
//!
//! The student controls the topics and each client's configuration, commit mode and starting
//! position. The exercise controls the workload: the order rate, the processing times and the
//! clients' start times. Faults in the student's file are ignored. Without these restrictions, a
//! student could pass by removing all the orders.

use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::{Document, ScenarioError};

use super::skipped::with_skipped_solutions;
use super::{Orders, ShopStage, append_section};
use crate::learn::answer::AnswerSource;
use crate::learn::exercise::{Exercise, read_scenario};

/// The scenario arrays that `shop.toml` uses. Each tuple holds the array's name, the TOML key that
/// identifies an entry, and the singular noun for an entry.
const LISTS: [(&str, &str, &str); 3] =
    [("topics", "name", "topic"), ("producers", "id", "producer"), ("consumers", "id", "consumer")];

/// The faults for the run that summarizes the student's shop project: a broker crash and a consumer
/// crash.
const SUMMARY_FAULTS: [&str; 2] = [
    r#"at = "5s", crash = "leader(orders-0)", restart-after = "1s""#,
    r#"at = "7s", crash = "packer-1", restart-after = "1s""#,
];

/// Builds the scenario for grading a shop exercise by combining the student's choices with the
/// exercise's workload.
///
/// Returns an error if the file is invalid or lacks a required topic or client.
pub(in crate::learn) fn read(
    exercise: &Exercise,
    file: &str,
    text: &str,
) -> Result<String, ScenarioError> {
    // The student's own text is composed first, so that an error points to it.
    let own = compose(Some(exercise), file, text, true)?;
    let completed = with_skipped_solutions(&exercise.earlier_stages, text);
    Ok(completed.and_then(|text| compose(Some(exercise), file, &text, true).ok()).unwrap_or(own))
}

/// Runs the student's current `shop.toml` with two crashes and returns the outcomes of the customer
/// orders.
///
/// Returns an error if the file is invalid.
pub fn run_summary(
    exercises: &[Exercise],
    file: &str,
    text: &str,
) -> Result<Orders, ScenarioError> {
    let last = exercises.iter().rfind(|exercise| exercise.shop.is_some());
    let revision = last.and_then(|exercise| exercise.revision);
    let mut scenario = read_scenario(&compose(last, file, text, false)?, file, revision)?;
    for fault in SUMMARY_FAULTS {
        // Skip a fault if the student has not added its target to `shop.toml` yet.
        scenario = scenario.with_fault(fault).unwrap_or(scenario);
    }
    let outcome = scripted_trial(&scenario).run(scenario.seed);
    Ok(outcome.trace.as_ref().map(Orders::from_trace).unwrap_or_default())
}

/// Appends the sections of this exercise and earlier exercises that are entirely missing from the
/// file. Returns `None` if no section is missing or the file is not valid TOML.
#[must_use]
pub fn append_missing_sections(text: &str, stage: &ShopStage) -> Option<String> {
    let student = Document::parse_values(text, "shop.toml").ok()?;
    let is_missing = |part: &&String| {
        let part = Document::parse_values(part, "shop.toml").unwrap_or_default();
        !LISTS.iter().any(|(list, key, _)| {
            part.names(list, key).iter().any(|name| student.names(list, key).contains(name))
        })
    };
    let missing: Vec<_> = stage.parts.iter().filter(is_missing).collect();
    (!missing.is_empty()).then(|| {
        missing.into_iter().fold(text.to_owned(), |file, part| append_section(&file, part))
    })
}

/// Merges the student's choices into the exercise's own scenario. If `require_all` is set, every
/// topic and client in that scenario must also be in the student's file.
fn compose(
    exercise: Option<&Exercise>,
    file: &str,
    text: &str,
    require_all: bool,
) -> Result<String, ScenarioError> {
    let base = exercise.map_or("", |exercise| exercise.starter.as_str());
    let revision = exercise.and_then(|exercise| exercise.revision);
    // Run the scenario parser first, because its errors include a location.
    read_scenario(text, file, revision)?;
    let source = AnswerSource { file, text };
    let (mut scenario, student) =
        (Document::parse_values(base, file)?, Document::parse_values(text, file)?);
    for (list, key, description) in LISTS {
        let mut chosen = Vec::new();
        for template in scenario.tables(list) {
            let name = template.string(key).unwrap_or_default();
            match student.find_table(list, key, name) {
                // Use the student's topic definition unchanged.
                Some(entry) if list == "topics" => chosen.push(entry),
                Some(entry) => chosen.push(client(&template, &entry)),
                None if require_all => {
                    let help = "run `tribunal learn reset` to start over; your current file is \
                                kept as a backup";
                    return Err(source.error(
                        &(0..0),
                        format!("the {description} `{name}` is missing from your shop file"),
                        help,
                    ));
                }
                None => {}
            }
        }
        scenario.set(list, chosen);
    }
    let composed = scenario.sorted_text();
    // The student never sees the composed text, so an error points to the same line in the
    // student's file, if there is one.
    read_scenario(&composed, file, revision).map_err(|error| {
        let line = composed
            .lines()
            .zip(1..)
            .find_map(|(line, number)| (number == error.line).then_some(line));
        let span = line.and_then(|line| text.find(line).map(|start| start..start + line.len()));
        source.relocate_error(&span.unwrap_or(0..0), error)
    })?;
    Ok(composed)
}

/// Returns the exercise's client definition with the student's choices applied.
fn client(template: &Document, student: &Document) -> Document {
    let mut client = template.clone();
    client.copy_keys(student, &["config", "from"]);
    if let Some(student) = student.table("processing") {
        client.edit_existing_table("processing", |processing| {
            processing.copy_keys(&student, &["commit"]);
            if let Some(student) = student.table("writes") {
                processing.edit_existing_table("writes", |writes| {
                    writes.copy_keys(&student, &["config"]);
                });
            }
        });
    }
    client
}
