//! Reads the student's `shop.toml`.
//!
//! The student controls the topics and each client's configuration, commit mode and starting
//! position. The exercise controls the workload: the order rate, the processing times and the
//! clients' start times. Faults in the student's file are ignored. Without these restrictions, a
//! student could pass by removing all the orders.

use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::ScenarioError;

use super::skipped::with_skipped_solutions;
use super::{Orders, ShopStage, append_section};
use crate::learn::answer::AnswerSource;
use crate::learn::exercise::{Exercise, read_scenario};
use tribunal_core::scenario::file::{ConsumerEntry, ProducerEntry, ScenarioFile};

/// The scenario arrays that `shop.toml` uses, each with the key that identifies an entry.
const LISTS: [(&str, &str); 3] = [("topics", "name"), ("producers", "id"), ("consumers", "id")];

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
    let student = entry_names(text)?;
    let is_missing = |part: &&String| {
        entry_names(part).into_iter().flatten().all(|name| !student.contains(&name))
    };
    let missing: Vec<_> = stage.parts.iter().filter(is_missing).collect();
    (!missing.is_empty()).then(|| {
        missing.into_iter().fold(text.to_owned(), |file, part| append_section(&file, part))
    })
}

/// Returns the list and the name of each entry in a text that need not be a whole scenario.
fn entry_names(text: &str) -> Option<Vec<(&'static str, toml::Value)>> {
    let file: toml::Table = text.parse().ok()?;
    let mut names = Vec::new();
    for (list, key) in LISTS {
        let entries = file.get(list).and_then(toml::Value::as_array).into_iter().flatten();
        names.extend(entries.filter_map(|entry| Some((list, entry.get(key)?.clone()))));
    }
    Some(names)
}

/// Merges the student's choices into the exercise's own scenario. If `require_all` is set, every
/// topic and client in that scenario must also be in the student's file.
fn compose(
    exercise: Option<&Exercise>,
    file: &str,
    text: &str,
    require_all: bool,
) -> Result<String, ScenarioError> {
    let revision = exercise.and_then(|exercise| exercise.revision);
    let student = read_scenario(text, file, revision)?.value()?;
    let source = AnswerSource { file, text };
    let mut scenario = match exercise {
        Some(exercise) => read_scenario(&exercise.starter, file, revision)?.value()?,
        None => ScenarioFile::default(),
    };
    let missing = [
        merge("topic", &mut scenario.topics, &student.topics, |it| &it.name, Clone::clone_from),
        merge(
            "producer",
            &mut scenario.producers,
            &student.producers,
            |it| &it.id,
            choose_producer,
        ),
        merge(
            "consumer",
            &mut scenario.consumers,
            &student.consumers,
            |it| &it.id,
            choose_consumer,
        ),
    ];
    if let Some(missing) = missing.into_iter().flatten().next().filter(|_| require_all) {
        let help =
            "run `tribunal learn reset` to start over; your current file is kept as a backup";
        return Err(source.error(
            &(0..0),
            format!("{missing} is missing from your shop file"),
            help,
        ));
    }
    // A stored exercise is read with the defaults of its starter's edition.
    let starter = exercise.and_then(|exercise| exercise.starter.parse::<toml::Table>().ok());
    scenario.edition = starter.and_then(|mut keys| keys.remove("edition")?.try_into().ok());
    let composed = scenario.to_toml();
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

/// Applies the student's choices to the exercise's entries, and removes those that the student lacks.
/// Returns a description of the first removed entry.
fn merge<T>(
    noun: &str,
    entries: &mut Vec<T>,
    chosen: &[T],
    name: fn(&T) -> &String,
    choose: fn(&mut T, &T),
) -> Option<String> {
    let mut missing = None;
    entries.retain_mut(|entry| {
        let choice = chosen.iter().find(|it| name(it) == name(entry));
        match choice {
            Some(choice) => choose(entry, choice),
            None => _ = missing.get_or_insert(format!("the {noun} `{}`", name(entry))),
        }
        choice.is_some()
    });
    missing
}

fn choose_producer(producer: &mut ProducerEntry, student: &ProducerEntry) {
    producer.config.clone_from(&student.config);
}

fn choose_consumer(consumer: &mut ConsumerEntry, student: &ConsumerEntry) {
    consumer.config.clone_from(&student.config);
    consumer.from = student.from.clone();
    if let (Some(processing), Some(student)) = (&mut consumer.processing, &student.processing) {
        processing.commit = student.commit;
        if let (Some(writes), Some(student)) = (&mut processing.writes, &student.writes) {
            writes.config.clone_from(&student.config);
        }
    }
}
