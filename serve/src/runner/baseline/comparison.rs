//! Compares the records of one topic with their expectation.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::sorted::StableSort;

use super::Guarantee;
use super::expectation::{Expectation, View, total};
use super::fields::{METADATA, Row, is_within, label, shown};
use crate::control::TopicRecord;
use tribunal_core::check::Harm;
use tribunal_core::trace::privacy::Values;
use tribunal_core::trial::verdict::OutputDifference;

type Identity<'r> = Vec<(&'r String, &'r String)>;

pub(super) struct Difference {
    pub kind: Harm,
    /// A clause that names the record.
    pub text: String,
    /// The index of the expected row.
    pub row: Option<usize>,
    pub found: Option<TopicRecord>,
    /// The field that has a different value.
    pub field: Option<String>,
}

impl Difference {
    fn new(kind: Harm, text: String, row: Option<usize>, found: Option<&Row>) -> Self {
        Self { kind, text, row, found: found.map(|row| row.record.clone()), field: None }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Comparison<'a> {
    pub expected: &'a Expectation,
    /// The inputs of the first baseline run.
    pub inputs: &'a [(String, TopicRecord)],
    pub guarantee: Guarantee,
    pub has_headers: bool,
    pub values: Values,
}

impl Comparison<'_> {
    /// Returns the differences, starting with the most harmful.
    pub fn differences(&self, records: &[TopicRecord]) -> Vec<Difference> {
        let rows = self.expected.view.rows(records);
        let mut differences = match &self.expected.view {
            View::Records | View::Elements(_) => self.of_records(&rows),
            View::FinalValues => self.of_final_values(&rows, records),
            View::Totals(fields) => {
                fields.iter().filter_map(|it| self.of_total(&rows, it)).collect()
            }
        };
        for (field, pattern) in &self.expected.patterns {
            let are_equal = |a: &Row, b: &Row| self.identity(a) == self.identity(b);
            let violation = pattern.violation(field, &rows, &are_equal, self.values);
            if let Some((row, problem)) =
                violation.filter(|_| self.has_headers || !is_within(field, "header"))
            {
                let text =
                    format!("{field} {problem} in the record {}", label(&row.record, self.values));
                differences.push(Difference {
                    field: Some(field.clone()),
                    ..Difference::new(Harm::WrongValues, text, None, Some(row))
                });
            }
        }
        differences.stable_sort_by_key(|difference| {
            (OutputDifference::rank(difference.kind), difference.row)
        });
        differences
    }

    pub fn identity<'r>(&self, row: &'r Row) -> Identity<'r> {
        let Expectation { compared, varying, excluded, .. } = self.expected;
        let is_compared = |(name, _): &(&String, &String)| {
            !varying.contains(*name)
                && !excluded.iter().any(|parent| is_within(name, parent))
                && (self.has_headers || !is_within(name, "header"))
                && (!is_within(name, METADATA) || (self.has_headers && compared.contains(*name)))
        };
        row.fields.iter().filter(is_compared).collect()
    }

    pub fn input_of(&self, row: usize) -> Option<&(String, TopicRecord)> {
        self.inputs.get((*self.expected.inputs.get(row)?)?)
    }

    fn subject(&self, (index, row): (usize, &Row)) -> String {
        match (self.input_of(index), &self.expected.view) {
            (Some((_, input)), _) => format!("the output for {}", label(input, self.values)),
            (None, View::Elements(_)) => {
                format!("an element of {}", label(&row.record, self.values))
            }
            (None, _) => format!("the record {}", label(&row.record, self.values)),
        }
    }

    fn of_records(&self, rows: &[Row]) -> Vec<Difference> {
        let mut groups = BTreeMap::<Identity<'_>, (Vec<(usize, &Row)>, Vec<&Row>)>::new();
        // A changed record is recognized by the field that names its input, or by a unique key.
        let name = |row: &Row| match &self.expected.link {
            Some(link) => row.fields.get(link).map(|it| it.as_bytes().to_vec()),
            None => row.record.key.as_deref().map(<[u8]>::to_vec),
        };
        let mut by_name = BTreeMap::new();
        for (index, row) in self.expected.rows.iter().enumerate() {
            groups.entry(self.identity(row)).or_default().0.push((index, row));
            by_name.entry(name(row)).and_modify(|it| *it = None).or_insert(Some((index, row)));
        }
        rows.iter().for_each(|row| groups.entry(self.identity(row)).or_default().1.push(row));
        let (mut differences, mut changed) = (Vec::new(), BTreeSet::new());
        for (expected, found) in groups.values() {
            match (expected.as_slice(), found.as_slice()) {
                ([], [row, ..]) => {
                    differences.push(match by_name.get(&name(row)).copied().flatten() {
                        Some(original) => {
                            changed.insert(original.0);
                            self.change(&self.subject(original), original, row)
                        }
                        None => self.extra(row),
                    });
                }
                ([only], []) => {
                    let text = format!("{} is missing", self.subject(*only));
                    differences.push(Difference::new(
                        Harm::MissingOutput,
                        text,
                        Some(only.0),
                        None,
                    ));
                }
                ([first, others @ ..], _) if found.len() != expected.len() => {
                    // It is unknown to which of several inputs one of their equal outputs belongs.
                    let row = others.is_empty().then_some(first.0);
                    let subject = self.subject((row.unwrap_or(usize::MAX), first.1));
                    let text = format!(
                        "the count of {subject} is {} instead of {}",
                        found.len(),
                        expected.len()
                    );
                    let kind = if found.len() < expected.len() {
                        Harm::MissingOutput
                    } else {
                        Harm::DuplicateOutput
                    };
                    differences.push(Difference::new(kind, text, row, found.last().copied()));
                }
                _ => {}
            }
        }
        differences.retain(|it| match it.kind {
            Harm::MissingOutput => it.row.is_none_or(|row| !changed.contains(&row)),
            Harm::DuplicateOutput => self.guarantee.is_exactly_once,
            _ => true,
        });
        if self.guarantee.is_ordered {
            let mut unseen: BTreeMap<_, _> =
                groups.into_iter().map(|(identity, (expected, _))| (identity, expected)).collect();
            let first_copies = rows
                .iter()
                .filter_map(|row| Some((*unseen.remove(&self.identity(row))?.first()?, row)));
            differences.extend(self.reorderings(first_copies));
        }
        differences
    }

    /// Kafka orders the records of one partition, so only outputs whose inputs share a partition
    /// must keep their order. If the inputs are unknown, the outputs of each key must.
    fn reorderings<'r>(
        &self,
        pairs: impl Iterator<Item = ((usize, &'r Row), &'r Row)>,
    ) -> Vec<Difference> {
        let (mut latest, mut differences) = (BTreeMap::new(), Vec::new());
        for (expected, found) in pairs {
            let input = self.input_of(expected.0);
            let source =
                input.map(|(topic, input)| (topic, input.partition)).ok_or(&found.record.key);
            let position = (input.map(|(_, input)| input.offset), expected.0);
            let (last, later) =
                latest.entry((found.record.partition, source)).or_insert((position, expected));
            if position < *last && (position.0.is_none() || position.0 != last.0) {
                let text = format!("{} follows {}", self.subject(expected), self.subject(*later));
                differences.push(Difference::new(
                    Harm::Reordered,
                    text,
                    Some(expected.0),
                    Some(found),
                ));
            } else {
                (*last, *later) = (position, expected);
            }
        }
        differences
    }

    /// Describes a field in which two rows differ, preferably a number.
    fn change(&self, subject: &str, (index, expected): (usize, &Row), found: &Row) -> Difference {
        let names = self.identity(expected).into_iter().chain(self.identity(found)).map(|it| it.0);
        let differing = names.filter(|name| expected.fields.get(*name) != found.fields.get(*name));
        let field = differing
            .min_by_key(|name| expected.number(name).is_none())
            .cloned()
            .unwrap_or_default();
        let [old, new] = [expected, found].map(|row| match row.fields.get(&field) {
            None => "absent".to_owned(),
            Some(value) if value.is_empty() => "empty".to_owned(),
            Some(value) => shown(&self.values.compared(value.as_bytes())),
        });
        let text = match field.strip_suffix(".(order)") {
            Some(array) => format!("{array} has a different order in {subject}"),
            None => format!("{field} is {new} instead of {old} in {subject}"),
        };
        Difference {
            field: Some(field),
            ..Difference::new(Harm::WrongValues, text, Some(index), Some(found))
        }
    }

    fn of_final_values(&self, rows: &[Row], records: &[TopicRecord]) -> Vec<Difference> {
        let mut found: BTreeMap<_, _> = rows.iter().map(|row| (&row.record.key, row)).collect();
        let [baseline, histories] = [&self.expected.records, records].map(|records| {
            let mut histories = BTreeMap::<_, Vec<Row>>::new();
            records.iter().for_each(|it| histories.entry(&it.key).or_default().push(Row::new(it)));
            histories
        });
        let mut differences = Vec::new();
        for (index, expected) in self.expected.rows.iter().enumerate() {
            let key = &expected.record.key;
            let subject = key.iter().fold("the last record".to_owned(), |it, key| {
                format!("{it} of key {}", shown(key))
            });
            let Some(row) = found.remove(key) else {
                let text = format!("{subject} is missing");
                differences.push(Difference::new(Harm::MissingOutput, text, Some(index), None));
                continue;
            };
            let identity = self.identity(expected);
            if self.identity(row) == identity {
                continue;
            }
            let change = self.change(&subject, (index, expected), row);
            let field = change.field.as_deref().unwrap_or_default();
            let [usual, history] =
                [&baseline, &histories].map(|it| it.get(key).map_or(&[][..], Vec::as_slice));
            let grows = |rows: &[Row]| rows.iter().map(|row| row.number(field)).is_sorted();
            let kind = match row.number(field).zip(expected.number(field)).filter(|_| grows(usual))
            {
                Some((found, expected)) if found > expected => Harm::TooHigh,
                _ if history.iter().any(|it| self.identity(it) == identity) => Harm::Overwritten,
                Some(_) if grows(history) => Harm::TooLow,
                Some(_) => Harm::Restarted,
                None => Harm::WrongValues,
            };
            differences.push(Difference { kind, ..change });
        }
        differences.extend(found.into_values().map(|row| self.extra(row)));
        differences
    }

    fn of_total(&self, rows: &[Row], field: &str) -> Option<Difference> {
        let sums = [rows, &self.expected.rows].map(|rows| total(rows, field));
        let kind = match sums[0].cmp(&sums[1]) {
            std::cmp::Ordering::Less => Harm::TooLow,
            std::cmp::Ordering::Greater => Harm::TooHigh,
            std::cmp::Ordering::Equal => return None,
        };
        let [found, expected] =
            sums.map(|sum| format!("{sum}e-6").parse::<f64>().unwrap_or_default());
        Some(Difference::new(
            kind,
            format!("the sum of {field} is {found} instead of {expected}"),
            None,
            None,
        ))
    }

    fn extra(&self, row: &Row) -> Difference {
        let text =
            format!("the record {} does not occur without faults", label(&row.record, self.values));
        Difference::new(Harm::UnexpectedOutput, text, None, Some(row))
    }
}
