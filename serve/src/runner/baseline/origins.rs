//! Finds the input from which an output results.

use std::collections::{BTreeMap, BTreeSet};

use super::fields::{METADATA, Row, is_within, millionths};
use crate::control::TopicRecord;

/// The longest time from an input to the output that it is assumed to have caused, in milliseconds.
const DELAY_MAX: i64 = 200;
/// The number of fields above which a value is too common to identify an input.
const FIELDS_MAX: usize = 16;

/// The inputs of the first baseline run, by the values that identify them and by their time. An
/// entry is `None` if it belongs to several inputs.
pub(super) struct Origins {
    by_value: BTreeMap<String, BTreeMap<String, Option<usize>>>,
    by_time: BTreeMap<i64, Option<usize>>,
}

fn is_id(field: &str) -> bool {
    field == "key" || ["id", "ids[]"].iter().any(|end| field.to_ascii_lowercase().ends_with(end))
}

impl Origins {
    pub fn new(inputs: &[(String, TopicRecord)]) -> Self {
        let mut columns = BTreeMap::<String, (usize, BTreeMap<String, Option<usize>>)>::new();
        let mut by_time = BTreeMap::new();
        for (index, (_, record)) in inputs.iter().enumerate() {
            by_time.entry(record.timestamp).and_modify(|it| *it = None).or_insert(Some(index));
            for (name, text) in Row::new(record).fields {
                let (count, values) = columns.entry(name).or_default();
                *count += 1;
                let value = values.entry(text.trim_matches('"').to_owned());
                value.and_modify(|it| *it = None).or_insert(Some(index));
            }
        }
        columns
            .retain(|name, (count, values)| !name.contains('[') && values.len() * 4 >= *count * 3);
        let mut by_value = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (name, (_, values)) in columns {
            for (value, input) in values {
                by_value.entry(value).or_default().insert(name.clone(), input);
            }
        }
        by_value.retain(|_, fields| fields.len() <= FIELDS_MAX);
        Self { by_value, by_time }
    }

    /// Returns the only input that has this value. Numbers are often equal by chance, so their
    /// fields must have similar names.
    fn input_with(&self, field: &str, value: &str) -> Option<usize> {
        let value = Some(value.trim_matches('"')).filter(|_| !is_within(field, METADATA))?;
        // A new key often has a prefix or a suffix, as in `parcel-A7`.
        let cuts = value.match_indices(['-', '/', '_', '#']).take(4).filter(|_| is_id(field));
        let parts = cuts.flat_map(|(index, _)| [value.get(index + 1..), value.get(..index)]);
        [value]
            .into_iter()
            .chain(parts.flatten().filter(|it| millionths(it).is_none()))
            .find_map(|part| self.input_with_whole(field, part))
    }

    fn input_with_whole(&self, field: &str, value: &str) -> Option<usize> {
        let is_related = |name: &str| {
            millionths(value).is_none()
                || name.rsplit('.').next() == field.rsplit('.').next()
                || (is_id(name) && (is_id(field) || field.ends_with("[]")))
        };
        let mut fields = self.by_value.get(value)?.iter();
        fields.find_map(|(name, input)| input.filter(|_| is_related(name)))
    }

    /// Returns the field in which most rows repeat a value that identifies an input.
    pub fn link(&self, rows: &[Row]) -> Option<String> {
        let mut hits = BTreeMap::<&String, (usize, BTreeSet<usize>)>::new();
        for (name, value) in rows.iter().flat_map(|row| &row.fields) {
            if let Some(input) = self.input_with(name, value) {
                let (count, inputs) = hits.entry(name).or_default();
                *count += 1;
                inputs.insert(input);
            }
        }
        hits.retain(|_, (count, inputs)| *count * 2 > rows.len() && inputs.len() * 10 > *count);
        let best = hits.into_iter().max_by_key(|(name, (_, inputs))| (inputs.len(), is_id(name)));
        best.map(|(name, _)| name.clone())
    }

    /// Returns the input of each row. Without a link, each row must closely follow an input.
    pub fn inputs_of(&self, rows: &[Row], link: Option<&str>) -> Vec<Option<usize>> {
        if let Some(link) = link {
            return rows.iter().map(|row| self.input_with(link, row.fields.get(link)?)).collect();
        }
        let latest = |Row { record: TopicRecord { timestamp, .. }, .. }: &Row| {
            *self.by_time.range(timestamp.saturating_sub(DELAY_MAX)..=*timestamp).next_back()?.1
        };
        let inputs = Vec::from_iter(rows.iter().map(latest));
        let is_batched = BTreeSet::from_iter(&inputs).len() * 3 < rows.len();
        if is_batched || inputs.contains(&None) { vec![None; rows.len()] } else { inputs }
    }
}
