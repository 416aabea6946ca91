//! Splits a record into named fields, so that a comparison can ignore some of them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::Value;
use tribunal_core::event::keys::readable;

use crate::control::TopicRecord;
use tribunal_core::trace::privacy::Values;

/// The text of each field, by names such as `key`, `value.items[].price` and `header.trace-id`.
/// The values of an array's elements are sorted and joined, and their order is a separate field.
pub(super) type Fields = BTreeMap<String, String>;

/// The parent of the fields for a record's partition and timestamp.
pub(super) const METADATA: &str = "record";
const SHOWN_MAX: usize = 60;

/// A record, or one element of a record that holds a batch.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub fields: Fields,
    pub record: TopicRecord,
}

#[derive(Default)]
struct Leaves(BTreeMap<String, Vec<String>>);

impl Leaves {
    fn add(&mut self, name: String, text: String) {
        self.0.entry(name).or_default().push(text);
    }

    fn add_json(&mut self, name: String, value: &Value) {
        match value {
            Value::Object(members) if !members.is_empty() => {
                members.iter().for_each(|(key, it)| self.add_json(format!("{name}.{key}"), it));
            }
            Value::Array(items) if !items.is_empty() => {
                items.iter().for_each(|item| self.add_json(format!("{name}[]"), item));
            }
            Value::String(text)
                if text.starts_with(['{', '[']) || (text.contains(' ') && !name.contains('[')) =>
            {
                self.add_bytes(&name, text.as_bytes());
            }
            // The last digits of a sum depend on the order of its terms.
            Value::Number(number) if number.is_f64() => {
                let rounded = format!("{:.12e}", number.as_f64().unwrap_or_default());
                self.add(name, rounded.parse::<f64>().unwrap_or_default().to_string());
            }
            _ => self.add(name, value.to_string()),
        }
    }

    fn add_bytes(&mut self, name: &str, bytes: &[u8]) {
        if let Some(value) = json(bytes) {
            return self.add_json(name.to_owned(), &value);
        }
        let Some(text) = std::str::from_utf8(bytes).ok().filter(|it| !it.contains('\0')) else {
            let mut digits = "0x".to_owned();
            bytes.iter().for_each(|byte| _ = write!(digits, "{byte:02x}"));
            return self.add(name.to_owned(), digits);
        };
        let words = Vec::from_iter(text.split([' ', '\t', '\n', ',', ';', '|', ':', '=']));
        for (number, word) in (1..).zip(&words) {
            let name = if words.len() > 1 { format!("{name}.word{number}") } else { name.into() };
            self.add(name, (*word).to_owned());
        }
    }

    fn into_fields(self) -> Fields {
        let mut fields = Fields::new();
        for (name, mut texts) in self.0 {
            if name.contains('[') && texts.len() > 1 {
                fields.insert(format!("{name}.(order)"), texts.join(", "));
            }
            texts.sort();
            fields.insert(name, texts.join(", "));
        }
        fields
    }
}

/// Parses one JSON value, or several lines of them as an array.
fn json(bytes: &[u8]) -> Option<Value> {
    let lines = || bytes.trim_ascii().split(|byte| *byte == b'\n').map(serde_json::from_slice);
    serde_json::from_slice(bytes)
        .or_else(|_| lines().collect::<Result<_, _>>().map(Value::Array))
        .ok()
}

impl Row {
    pub fn new(record: &TopicRecord) -> Self {
        let mut leaves = Leaves::default();
        record.key.iter().for_each(|key| leaves.add_bytes("key", key));
        record.value.iter().for_each(|value| leaves.add_bytes("value", value));
        for (name, value) in &record.headers {
            leaves.add_bytes(&format!("header.{name}"), value.as_deref().unwrap_or_default());
        }
        Self { fields: leaves.into_fields(), record: record.clone() }
    }

    pub fn with_metadata(record: &TopicRecord) -> Self {
        let mut row = Self::new(record);
        row.fields.insert(format!("{METADATA}.partition"), record.partition.to_string());
        row.fields.insert(format!("{METADATA}.timestamp"), record.timestamp.to_string());
        row
    }

    /// Returns one row for each element of an array such as `value.orders`, or the whole record if
    /// it has no such array.
    pub fn elements(record: &TopicRecord, array: &str) -> Vec<Self> {
        let value = record.value.as_deref().and_then(json).unwrap_or_default();
        let items = match array.split('.').skip(1).try_fold(&value, |value, key| value.get(key)) {
            Some(Value::Array(items)) => items.as_slice(),
            Some(single @ Value::Object(_)) => std::slice::from_ref(single),
            _ => return vec![Self::new(record)],
        };
        let row = |item| {
            let mut leaves = Leaves::default();
            leaves.add_json(format!("{array}[]"), item);
            Self { fields: leaves.into_fields(), record: record.clone() }
        };
        items.iter().map(row).collect()
    }

    pub fn number(&self, field: &str) -> Option<i128> {
        millionths(self.fields.get(field)?)
    }
}

pub(super) fn millionths(text: &str) -> Option<i128> {
    let number: f64 = text.trim_matches('"').parse().ok()?;
    format!("{number:.6}").replace('.', "").parse().ok()
}

/// Returns whether a field is `parent` or a part of it.
pub(super) fn is_within(field: &str, parent: &str) -> bool {
    field.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

pub(super) fn shown(bytes: &[u8]) -> String {
    readable(bytes, SHOWN_MAX)
}

/// Returns a phrase such as `{"id": 7} (key order-7)`.
pub(super) fn label(record: &TopicRecord, values: Values) -> String {
    let value = record.value.as_deref().map(|value| shown(&values.apply(value)));
    let value = value.unwrap_or_else(|| "null".to_owned());
    record.key.iter().fold(value, |value, key| format!("{value} (key {})", shown(key)))
}
