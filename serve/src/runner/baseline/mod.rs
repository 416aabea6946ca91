//! The output of an application without faults, with which every other run is compared.
//!
//! `outputs` reads a run's records, and `fields` splits them. `expectation` keeps what the runs
//! without faults have in common, `origins` relates it to the input, and `comparison` applies it.
//! `patterns` constrains the fields that vary.

mod comparison;
mod expectation;
mod fields;
mod origins;
mod outputs;
mod patterns;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::escape::quoted;
use tribunal_core::event::counted;
use tribunal_core::record::digest;
use tribunal_core::sorted::StableSort;
use tribunal_core::trial::verdict::{FailureKey, Finding, OutputDifference, Requirements};

use crate::control::TopicRecord;
use comparison::{Comparison, Difference};
use expectation::{Expectation, Samples, View};
use origins::Origins;
use tribunal_core::check::Harm;
use tribunal_core::trace::privacy::Values;

pub(super) use outputs::RunRecords;

/// What a test demands in addition to at-least-once processing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Guarantee {
    pub is_exactly_once: bool,
    pub is_ordered: bool,
}

#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct BaselineOptions {
    pub guarantee: Guarantee,
    /// The topics and fields that are not compared, such as `metrics` and `parcels:value.attempt`.
    pub ignored: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Baseline {
    /// The options, or `None` if the user has not asked for a baseline. Only missing output then
    /// counts as a difference.
    options: Option<BaselineOptions>,
    inputs: Vec<(String, TopicRecord)>,
    /// The expectation of each topic, or `None` if the topic cannot be compared.
    topics: BTreeMap<String, Option<Expectation>>,
    lacks_headers: bool,
    /// The reasons why no run can pass, if the user has asked for the baseline.
    pub doubts: Vec<String>,
}

/// What a comparison shows beyond its failures.
#[derive(Default)]
pub(super) struct Hints {
    /// The option that ignores a changed field.
    pub option: Option<String>,
    /// Whether there is a difference that unfinished work cannot explain.
    pub has_wrong_output: bool,
}

impl Baseline {
    pub fn new(
        [first, second, shortened]: [&RunRecords; 3],
        options: Option<BaselineOptions>,
        has_fixed_clock: bool,
    ) -> Self {
        let lacks_headers = first.lacks_headers || second.lacks_headers;
        let (origins, inputs) = (Origins::new(&first.inputs), first.inputs.clone());
        let mut baseline =
            Self { options, inputs, topics: BTreeMap::new(), lacks_headers, doubts: Vec::new() };
        for topic in BTreeSet::from_iter(first.outputs.keys().chain(second.outputs.keys())) {
            if baseline.ignores(topic) {
                continue;
            }
            let excluded =
                baseline.ignored().filter_map(|it| it.strip_prefix(topic)?.strip_prefix(':'));
            let excluded = excluded.map(str::to_owned).collect();
            let [first, second, shortened] = [first, second, shortened].map(|run| run.of(topic));
            let expectation =
                Samples { first, second, shortened, origins: &origins, has_fixed_clock, excluded }
                    .expectation();
            if expectation.is_none() {
                baseline.doubts.push(format!(
                    "{topic} cannot be compared, because two runs without faults ({} and {} \
                     records) share no field that identifies them; add an ID, or pass --ignore \
                     {topic}",
                    first.len(),
                    second.len()
                ));
            }
            if expectation.as_ref().is_some_and(Expectation::lacks_values) {
                baseline.doubts.push(format!(
                    "no part of the values in {topic} is the same in two runs without faults; to \
                     compare only the keys, pass --ignore {topic}:value"
                ));
            }
            baseline.topics.insert(topic.clone(), expectation);
        }
        let is_for_errors = |topic: &String| {
            ["dlq", "dlt", "dead"]
                .iter()
                .any(|word| topic.to_lowercase().split(['-', '.', '_']).any(|it| it == *word))
        };
        if !baseline.topics.is_empty() && baseline.topics.keys().all(is_for_errors) {
            baseline.doubts.push(
                "the application wrote only dead letters, so pass an input that it accepts"
                    .to_owned(),
            );
        }
        baseline
    }

    fn ignored(&self) -> impl Iterator<Item = &String> {
        self.options.iter().flat_map(|options| &options.ignored)
    }

    fn ignores(&self, topic: &str) -> bool {
        self.ignored().any(|ignored| ignored == topic)
    }

    /// Returns a phrase for each topic that is compared.
    pub fn descriptions(&self) -> Vec<String> {
        let expected = self.topics.iter().filter_map(|(topic, it)| Some((topic, it.as_ref()?)));
        let describe = |(topic, expected): (&String, &Expectation)| match self.options {
            Some(_) => expected.description(topic),
            None => format!("{}, only for missing output", expected.description(topic)),
        };
        expected.map(describe).collect()
    }

    /// Adds one requirement for each topic.
    pub fn require(
        &self,
        mut requirements: Requirements,
        run: &RunRecords,
        values: Values,
    ) -> (Requirements, Hints) {
        let (none, mut results, mut has_wrong_output) = (Expectation::none(), Vec::new(), false);
        for topic in BTreeSet::from_iter(self.topics.keys().chain(run.outputs.keys())) {
            let expected = self.topics.get(topic).map_or(Some(&none), Option::as_ref);
            let Some(expected) = expected.filter(|_| !self.ignores(topic)) else { continue };
            let mut comparison = Comparison {
                expected,
                inputs: &self.inputs,
                guarantee: self.options.as_ref().map(|it| it.guarantee).unwrap_or_default(),
                has_headers: !self.lacks_headers && !run.lacks_headers,
                values,
            };
            let mut differences = comparison.differences(run.of(topic));
            if let Some(entries) = expected.entries.as_deref().filter(|_| differences.is_empty()) {
                let of_entries = Comparison { expected: entries, ..comparison };
                differences = of_entries.differences(run.of(topic));
                comparison = if differences.is_empty() { comparison } else { of_entries };
            }
            let is_loss =
                |kind| matches!(kind, Harm::MissingOutput | Harm::TooLow | Harm::Restarted);
            // A changed record whose input is unknown counts as both missing and extra.
            let is_replaced = differences.iter().any(|it| it.kind == Harm::UnexpectedOutput)
                && run.of(topic).len() >= expected.records.len();
            differences.retain(|it| self.options.is_some() || (is_loss(it.kind) && !is_replaced));
            has_wrong_output |= differences.iter().any(|it| match it.kind {
                Harm::MissingOutput | Harm::TooLow => false,
                Harm::WrongValues => expected.view != View::FinalValues,
                _ => true,
            });
            results.push((topic, comparison, differences));
        }
        results.stable_sort_by_key(|(_, _, differences)| {
            differences.first().map(|it| OutputDifference::rank(it.kind))
        });
        let first = results.iter().find_map(|(topic, _, it)| Some((topic, it.first()?)));
        let option =
            first.filter(|(_, it)| it.kind == Harm::WrongValues).and_then(|(topic, it)| {
                Some(format!("--ignore {}", quoted(&format!("{topic}:{}", it.field.as_ref()?))))
            });
        for (topic, comparison, differences) in results {
            let failure = differences.first().map(|first| {
                (failure(topic, first, &differences), evidence(topic, comparison, first, run))
            });
            let mut description =
                format!("the baseline matches for {}", comparison.expected.description(topic));
            if failure.is_none()
                && let Some(repetitions) = repetitions(topic, comparison, run.of(topic))
            {
                description += &format!(" (allowed: {})", repetitions.summary);
                requirements = requirements.accepted(repetitions);
            }
            requirements = requirements.compared(topic, description, failure);
        }
        (requirements, Hints { option, has_wrong_output })
    }
}

/// Describes the repeated outputs that the guarantee has accepted, if there are any.
fn repetitions(
    topic: &str,
    comparison: Comparison<'_>,
    records: &[TopicRecord],
) -> Option<Finding> {
    let guarantee = Guarantee { is_exactly_once: true, is_ordered: false };
    let mut repeated = Comparison { guarantee, ..comparison }.differences(records);
    repeated.retain(|it| it.kind == Harm::DuplicateOutput);
    let summary = format!("{} in {topic}", counted(repeated.len(), "repeated output"));
    let detail = format!("{summary}: {}", repeated.first()?.text);
    let reason = Finding::new("baseline", Harm::DuplicateOutput, summary);
    Some(reason.with_detail(detail).about(topic))
}

fn classify(kind: Harm) -> (&'static str, FailureKey) {
    match kind {
        Harm::MissingOutput => ("missing", Harm::MissingOutput.into()),
        Harm::UnexpectedOutput => ("extra", Harm::UnexpectedOutput.into()),
        Harm::DuplicateOutput => ("repeated", Harm::DuplicateOutput.into()),
        Harm::Reordered => ("reordered", FailureKey::violation("order".to_owned())),
        _ => ("changed", Harm::WrongValues.into()),
    }
}

fn failure(topic: &str, first: &Difference, all: &[Difference]) -> Finding {
    let words = Vec::from_iter(all.iter().map(|it| classify(it.kind).0));
    let counts = words
        .chunk_by(|a, b| a == b)
        .filter_map(|it| Some(format!("{} {}", it.len(), it.first()?)));
    let summary =
        format!("{topic} differs from the baseline ({})", Vec::from_iter(counts).join(", "));
    let detail = format!("{summary}: {}", first.text);
    Finding::new("baseline", classify(first.kind).1, summary).with_detail(detail).about(topic)
}

/// Returns what the diagnosis needs to find a difference among the events.
fn evidence(
    topic: &str,
    comparison: Comparison<'_>,
    difference: &Difference,
    run: &RunRecords,
) -> OutputDifference {
    // The event of a send has no headers.
    let comparison = Comparison { has_headers: false, ..comparison };
    let Expectation { view, rows, .. } = comparison.expected;
    let expected = difference.row.and_then(|row| rows.get(row)).map(|row| comparison.identity(row));
    let is_expected = |record: &&TopicRecord| {
        let rows = view.rows(std::slice::from_ref(record));
        rows.iter().any(|row| expected.as_ref().is_some_and(|it| *it == comparison.identity(row)))
    };
    let sent = run.sent.iter().filter(|(name, _)| name == topic).map(|(_, record)| record);
    let digest = |record: &TopicRecord| digest(record.key.as_deref(), record.value.as_deref());
    let input = difference.row.filter(|_| *view != View::FinalValues);
    OutputDifference {
        kind: difference.kind,
        topic: topic.to_owned(),
        text: difference.text.clone(),
        input: input.and_then(|row| run.position(comparison.input_of(row)?)),
        expected: BTreeSet::from_iter(sent.filter(is_expected).map(digest)).into_iter().collect(),
        found: difference.found.as_ref().map(digest),
    }
}
