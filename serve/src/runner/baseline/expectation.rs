//! Derives what a topic must contain from what the runs without faults have in common.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_core::event::counted;
use tribunal_core::sorted::StableSort;

use super::fields::{METADATA, Row, is_within};
use super::origins::Origins;
use super::patterns::{self, Pattern, ROWS_MIN};
use crate::control::TopicRecord;

/// The maximum number of fields that a description names.
const LISTED_MAX: usize = 6;
/// The maximum number of arrays that are tried as the contents of a batch.
const ARRAYS_MAX: usize = 8;

/// The part of a topic that does not depend on timing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum View {
    Records,
    /// The elements of an array in each record, for a service that writes batches.
    Elements(String),
    /// The last record of each key, for an aggregate.
    FinalValues,
    /// The sums of these fields, for a service that writes partial sums.
    Totals(Vec<String>),
}

impl View {
    pub fn rows(&self, records: &[TopicRecord]) -> Vec<Row> {
        match self {
            Self::Records | Self::Totals(_) => records.iter().map(Row::with_metadata).collect(),
            Self::Elements(array) => {
                records.iter().flat_map(|it| Row::elements(it, array)).collect()
            }
            Self::FinalValues => {
                let last: BTreeMap<&Option<Bytes>, _> =
                    records.iter().map(|it| (&it.key, it)).collect();
                last.into_values().map(Row::new).collect()
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct Expectation {
    pub view: View,
    /// The records of the first run.
    pub records: Vec<TopicRecord>,
    pub rows: Vec<Row>,
    /// The index of each row's input.
    pub inputs: Vec<Option<usize>>,
    /// The field that identifies a row's input.
    pub link: Option<String>,
    pub compared: BTreeSet<String>,
    /// The fields that differ between the runs.
    pub varying: BTreeSet<String>,
    /// The fields that the user has excluded, with their parts.
    pub excluded: Vec<String>,
    pub patterns: Vec<(String, Pattern)>,
    /// The entries of an aggregate that names each of its inputs, such as a ledger.
    pub entries: Option<Box<Self>>,
    /// The number of rows that differ in a compared field.
    distinct: usize,
}

/// The records of one topic in the runs without faults.
pub(super) struct Samples<'a> {
    pub first: &'a [TopicRecord],
    pub second: &'a [TopicRecord],
    /// The records of a run like the first whose input lacks its beginning.
    pub shortened: &'a [TopicRecord],
    pub origins: &'a Origins,
    /// Whether every run starts at the same time.
    pub has_fixed_clock: bool,
    pub excluded: Vec<String>,
}

pub(super) fn total(rows: &[Row], field: &str) -> i128 {
    rows.iter().filter_map(|row| row.number(field)).fold(0, i128::saturating_add)
}

impl Samples<'_> {
    /// Returns `None` if the runs have nothing in common that identifies the records.
    pub fn expectation(&self) -> Option<Expectation> {
        let records = self.common(View::Records);
        let is_new = |field: &String| records.as_ref().is_none_or(|it| it.varying.contains(field));
        let finals = self.common(View::FinalValues).filter(|finals| {
            let has_keys = finals.rows.iter().all(|row| row.record.key.is_some());
            let is_identified = records.as_ref().is_some_and(|it| it.distinct == it.rows.len());
            finals.varying.iter().all(|field| !is_within(field, "key"))
                && finals.compares_values()
                && (has_keys || !is_identified)
                && self.depends_on_earlier_input(finals)
        });
        let mut batches =
            self.arrays().into_iter().filter_map(|it| self.common(View::Elements(it)));
        let is_batch = |batch: &Expectation| {
            let has_inputs = BTreeSet::from_iter(batch.inputs.iter().flatten()).len();
            (batch.link.is_some()
                && has_inputs > self.first.len()
                && has_inputs == batch.rows.len())
                || (batch.distinct > 1 && batch.compared.iter().any(is_new))
        };
        if let Some(finals) = finals {
            return Some(Expectation {
                entries: records.and_then(Expectation::into_entries),
                ..finals
            });
        }
        if let Some(batches) = batches.find(is_batch) {
            return Some(batches);
        }
        match records {
            Some(records) if records.link.is_some() || records.varying.is_empty() => {
                Some(records).filter(|it| !it.compared.is_empty())
            }
            Some(records)
                if records.distinct * 2 > records.rows.len() && records.compares_values() =>
            {
                Some(records)
            }
            Some(records) => self.totals().or_else(|| {
                let is_identified =
                    records.distinct == records.rows.len() || records.compares_values();
                (records.distinct > 1 && is_identified).then_some(records)
            }),
            None => self.totals().or_else(|| self.snapshots()),
        }
    }

    /// Finds the fields of a view that are equal in both runs. A field counts only if its values
    /// belong to the same rows, which is not the case for a counter.
    fn common(&self, view: View) -> Option<Expectation> {
        let [rows, others] = [self.first, self.second].map(|records| view.rows(records));
        if rows.len() != others.len() {
            return None;
        }
        let link = self.origins.link(&rows).filter(|_| view != View::FinalValues);
        let mut columns = BTreeMap::<&String, Vec<(usize, &String)>>::new();
        for (index, row) in rows.iter().chain(&others).enumerate() {
            row.fields
                .iter()
                .for_each(|(name, it)| columns.entry(name).or_default().push((index, it)));
        }
        columns.retain(|name, _| !self.excluded.iter().any(|parent| is_within(name, parent)));
        // A sticky partitioner can choose the same partitions by chance.
        columns.retain(|name, cells| {
            !is_within(name, METADATA)
                || (rows.len() >= ROWS_MIN
                    && BTreeSet::from_iter(cells.iter().map(|it| it.1)).len() > 1)
        });
        let mut columns = Vec::from_iter(columns);
        columns.stable_sort_by_key(|(name, _)| {
            (Some(*name) != link.as_ref(), !is_within(name, "key"), !is_within(name, "value"))
        });
        // Two rows are in the same class if they are equal in the fields that were accepted so far.
        let (mut classes, mut next_class) = (BTreeMap::new(), 0..);
        let (mut compared, mut varying) = (BTreeSet::new(), BTreeSet::new());
        for (name, cells) in columns {
            let mut groups = BTreeMap::<(Option<u64>, _), Vec<usize>>::new();
            for (index, value) in cells {
                groups.entry((classes.get(&index).copied(), value)).or_default().push(index);
            }
            let in_first = |group: &[usize]| group.partition_point(|index| *index < rows.len());
            if groups.values().all(|group| in_first(group) * 2 == group.len()) {
                compared.insert(name.clone());
                for (group, class) in groups.into_values().zip(&mut next_class) {
                    classes.extend(group.into_iter().map(|index| (index, class)));
                }
            } else if Some(name) == link.as_ref() {
                return None;
            } else if !is_within(name, METADATA) {
                varying.insert(name.clone());
            }
        }
        let mut patterns = Vec::new();
        for field in varying.iter().filter(|_| view == View::Records) {
            let found = patterns::of_field(field, [&rows, &others], self.has_fixed_clock);
            patterns.extend(found.into_iter().map(|pattern| (field.clone(), pattern)));
        }
        if let View::Elements(array) = &view {
            patterns = patterns::of_batches(array, [self.first, self.second]);
        }
        Some(Expectation {
            distinct: BTreeSet::from_iter((0..rows.len()).map(|it| classes.get(&it))).len(),
            inputs: self.origins.inputs_of(&rows, link.as_deref()),
            rows,
            link,
            compared,
            varying,
            patterns,
            ..self.empty(view)
        })
    }

    fn empty(&self, view: View) -> Expectation {
        Expectation {
            view,
            records: self.first.to_vec(),
            excluded: self.excluded.clone(),
            ..Expectation::none()
        }
    }

    fn depends_on_earlier_input(&self, finals: &Expectation) -> bool {
        let expected: BTreeMap<_, _> = finals.rows.iter().map(|it| (&it.record.key, it)).collect();
        View::FinalValues.rows(self.shortened).iter().any(|row| {
            // An output may quote the offset of its input, which is lower in the shortened run.
            let differs = |other: &&Row| {
                let mut fields = finals.compared.iter().filter(|it| is_within(it, "value"));
                fields.any(|it| {
                    !it.to_lowercase().contains("offset")
                        && row.fields.get(it) != other.fields.get(it)
                })
            };
            expected.get(&row.record.key).is_some_and(differs)
        })
    }

    /// Matches a table that is written more or less often, but ends with the same values.
    fn snapshots(&self) -> Option<Expectation> {
        self.common(View::FinalValues).filter(|finals| {
            finals.rows.len() > 1
                && finals.compares_values()
                && finals.varying.iter().all(|field| !is_within(field, "key"))
        })
    }

    fn arrays(&self) -> Vec<String> {
        let names =
            self.first.iter().chain(self.second).flat_map(|it| Row::new(it).fields.into_keys());
        let arrays = names.filter_map(|name| Some(name.split_once("[]")?.0.to_owned()));
        BTreeSet::from_iter(arrays.filter(|it| is_within(it, "value")))
            .into_iter()
            .take(ARRAYS_MAX)
            .collect()
    }

    /// Matches numbers that are split differently in the two runs, but have the same sum.
    fn totals(&self) -> Option<Expectation> {
        let [rows, others] = [self.first, self.second].map(|records| View::Records.rows(records));
        let is_partial_sum = |field: &&String| {
            let [first, second] = [&rows, &others].map(|rows| {
                let numbers = rows.iter().map(|row| row.number(field).filter(|it| *it >= 0));
                numbers.collect::<Option<BTreeSet<i128>>>()
            });
            is_within(field, "value")
                && !self.excluded.iter().any(|parent| is_within(field, parent))
                && first.zip(second).is_some_and(|(first, second)| first != second)
                && total(&rows, field) == total(&others, field)
                && total(&rows, field) > 0
        };
        let fields = Vec::from_iter(rows.first()?.fields.keys().filter(is_partial_sum).cloned());
        (!fields.is_empty()).then(|| Expectation { rows, ..self.empty(View::Totals(fields)) })
    }
}

impl Expectation {
    /// Returns the expectation of a topic that has no output without faults.
    pub fn none() -> Self {
        let (records, rows, inputs, link, compared, varying, excluded) = Default::default();
        Self {
            view: View::Records,
            records,
            rows,
            inputs,
            link,
            compared,
            varying,
            excluded,
            patterns: Vec::new(),
            entries: None,
            distinct: 0,
        }
    }

    /// Keeps only the field that names each input. A field such as `last_order` promises no entry.
    fn into_entries(mut self) -> Option<Box<Self>> {
        let link = self.link.clone().filter(|link| !link.to_lowercase().contains("last"))?;
        self.varying.append(&mut self.compared);
        self.varying.remove(&link);
        self.patterns.clear();
        Some(Box::new(self))
    }

    /// Returns whether the values differ between the runs in every part.
    pub fn lacks_values(&self) -> bool {
        !self.compares_values() && self.varying.iter().any(|field| is_within(field, "value"))
    }

    fn compares_values(&self) -> bool {
        self.compared.iter().any(|field| is_within(field, "value"))
    }

    /// Returns a phrase such as `100 records in parcels, except for value.time`.
    pub fn description(&self, topic: &str) -> String {
        let list = |fields: Vec<&String>| {
            let names = Vec::from_iter(fields.iter().take(LISTED_MAX).map(|it| it.as_str()));
            names.join(", ") + if fields.len() > LISTED_MAX { ", …" } else { "" }
        };
        let count = |noun| counted(self.rows.len(), noun);
        let subject = match &self.view {
            View::Records => count("record"),
            View::Elements(array) => format!("the {} of {array}", count("element")),
            View::FinalValues => format!("the final values of {}", count("key")),
            View::Totals(fields) => format!("the sum of {}", list(fields.iter().collect())),
        };
        match Vec::from_iter(
            self.varying
                .iter()
                .filter(|it| {
                    it.strip_suffix(".(order)").is_none_or(|it| !self.varying.contains(it))
                })
                .chain(&self.excluded),
        ) {
            ignored if ignored.is_empty() => format!("{subject} in {topic}"),
            ignored => format!("{subject} in {topic}, except for {}", list(ignored)),
        }
    }
}
