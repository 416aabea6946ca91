//! Finds what holds for a field in both runs without faults although its values differ.

use std::collections::{BTreeMap, BTreeSet};

use super::fields::{Row, shown};
use crate::control::TopicRecord;
use tribunal_core::trace::privacy::Values;

/// The number of rows below which a pattern may be a coincidence.
pub(super) const ROWS_MIN: usize = 8;
/// The maximum number of fields among which sums are looked for.
const FIELDS_MAX: usize = 16;

#[derive(Debug)]
pub(super) enum Pattern {
    NotEmpty,
    /// The field is a time that starts with this text.
    Time(String),
    /// The field is a serial number, which different records must not share.
    Serial,
    /// The field is the length of an array, or a multiple of the sum of a field of its elements.
    Sum {
        array: String,
        term: Option<String>,
        factor: i128,
    },
}

fn text<'r>(row: &'r Row, field: &str) -> Option<&'r str> {
    row.fields.get(field).map(|it| it.trim_matches('"')).filter(|it| !["", "null"].contains(it))
}

/// Returns the beginning that times of the simulated clock keep for longer than a run lasts.
fn time_prefix(values: &BTreeSet<&str>) -> Option<String> {
    let pairs = values.first()?.chars().zip(values.last()?.chars());
    let mut prefix: String = pairs.take_while(|(a, b)| a == b).map(|(a, _)| a).take(11).collect();
    prefix.pop();
    let is_epoch = prefix.starts_with("17") && values.iter().all(|it| it.len() >= 10);
    if is_epoch {
        prefix.get(..5).map(str::to_owned)
    } else {
        (prefix.starts_with("20") && prefix.len() == 10).then_some(prefix)
    }
}

pub(super) fn of_field(field: &str, runs: [&[Row]; 2], has_fixed_clock: bool) -> Vec<Pattern> {
    let values =
        runs.map(|rows| rows.iter().map(|row| text(row, field)).collect::<Option<BTreeSet<_>>>());
    let ([Some(first), Some(second)], count @ ROWS_MIN..) = (values, runs[0].len()) else {
        return Vec::new();
    };
    let time = time_prefix(&(&first | &second)).filter(|_| has_fixed_clock).map(Pattern::Time);
    let serial = (first == second && first.len() == count).then_some(Pattern::Serial);
    [Pattern::NotEmpty].into_iter().chain(time).chain(serial).collect()
}

/// Returns the fields of batches that count or add up the elements of `array`.
pub(super) fn of_batches(array: &str, runs: [&[TopicRecord]; 2]) -> Vec<(String, Pattern)> {
    let Some(sample) = runs[0].first().map(Row::new) else { return Vec::new() };
    let (terms, totals): (Vec<_>, Vec<_>) = sample.fields.keys().partition(|it| it.contains('['));
    let mut found = Vec::new();
    for field in totals.into_iter().take(FIELDS_MAX) {
        let mut terms =
            [None].into_iter().chain(terms.iter().take(FIELDS_MAX).map(|it| Some(it.as_str())));
        let pattern = |term: Option<&str>| {
            let factor = factor_of(&sample.record, field, array, term)?;
            let records = || runs.into_iter().flatten();
            let varies = || records().any(|it| Row::new(it).number(field) != sample.number(field));
            let holds = records().all(|it| factor_of(it, field, array, term) == Some(factor));
            (holds && (factor == 1 || varies())).then(|| Pattern::Sum {
                array: array.to_owned(),
                term: term.map(str::to_owned),
                factor,
            })
        };
        found.extend(terms.find_map(pattern).map(|pattern| (field.clone(), pattern)));
    }
    found
}

fn factor_of(record: &TopicRecord, field: &str, array: &str, term: Option<&str>) -> Option<i128> {
    let add =
        |sum: i128, row: &Row| sum.checked_add(term.map_or(Some(1_000_000), |it| row.number(it))?);
    let sum = Row::elements(record, array).iter().try_fold(0, add)?;
    let value = Row::new(record).number(field)?;
    if value == sum { Some(1) } else { (value.checked_rem(sum)? == 0).then(|| value / sum) }
}

impl Pattern {
    /// Returns the first row that breaks the pattern, and a verb phrase about its field.
    pub fn violation<'r>(
        &self,
        field: &str,
        rows: &'r [Row],
        are_equal: &dyn Fn(&Row, &Row) -> bool,
        values: Values,
    ) -> Option<(&'r Row, String)> {
        let (mut owners, mut previous) = (BTreeMap::new(), None);
        rows.iter().find_map(|row| {
            let value = || shown(&values.compared(text(row, field).unwrap_or_default().as_bytes()));
            let problem = match self {
                Self::NotEmpty => {
                    text(row, field).is_none().then(|| "is empty or absent".to_owned())
                }
                Self::Time(prefix) => (!text(row, field)?.starts_with(prefix))
                    .then(|| format!("is {} instead of {prefix}…", value())),
                Self::Serial => (!are_equal(owners.entry(text(row, field)?).or_insert(row), row))
                    .then(|| format!("reuses the serial number {}", value())),
                Self::Sum { array, term, factor } => {
                    let position = (row.record.partition, row.record.offset);
                    let is_new = previous.replace(position) != Some(position);
                    (is_new
                        && factor_of(&row.record, field, array, term.as_deref()) != Some(*factor))
                    .then(|| format!("does not match the elements of {array}"))
                }
            };
            Some((row, problem?))
        })
    }
}
