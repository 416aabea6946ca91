//! Converts a scenario to and from plain TOML values, for programs that remove or change its keys.

use toml::{Table, Value};
use tribunal_model::sorted::StableSort;

use crate::error::ScenarioError;
use crate::model::types::Scenario;
use crate::value::{Document, Literal, seed_literal};

/// The keys that a printed table starts with. The other keys follow in alphabetical order.
const LEADING_KEYS: [&str; 14] = [
    "name",
    "id",
    "number",
    "story",
    "at",
    "after",
    "start",
    "from",
    "key",
    "cluster",
    "topics",
    "producers",
    "consumers",
    "admin",
];

impl Scenario {
    /// Returns the scenario's keys as a table. A seed that exceeds the range of `toml`'s integers
    /// is replaced.
    #[doc(hidden)]
    pub fn table(&self) -> Option<Table> {
        let document = &self.definition().ok()?.document;
        document.to_table().or_else(|| document.without(&[]).with("seed", 1).to_table())
    }

    /// Returns the scenario's keys, including its `--set` overrides but excluding its seed.
    pub fn to_values(&self) -> Result<Table, ScenarioError> {
        let parse_error = || {
            ScenarioError::without_text(
                &self.file,
                "the scenario's text is not valid TOML".to_owned(),
            )
        };
        let mut values = self.with_settings_in_text()?.table().ok_or_else(parse_error)?;
        values.remove("seed");
        Ok(values)
    }

    /// Returns the keys in the scenario's text without their layout. A seed that does not fit in an
    /// `i64` is replaced.
    #[doc(hidden)]
    pub fn document(&self) -> Option<Document> {
        Document::from_values(&self.table()?).ok()
    }

    /// Like [`Scenario::to_values`], but returns a document.
    #[doc(hidden)]
    pub fn document_with_settings(&self) -> Result<Document, ScenarioError> {
        Document::from_values(&self.to_values()?)
    }

    /// Like [`Scenario::from_values`], but takes a document. The scenario's text does not depend on
    /// the document's layout.
    #[doc(hidden)]
    pub fn from_document(
        document: &Document,
        seed: u64,
        name: &str,
    ) -> Result<Self, ScenarioError> {
        let range_error = || {
            ScenarioError::without_text(name, "an integer in the scenario is too large".to_owned())
        };
        Self::from_values(&document.to_table().ok_or_else(range_error)?, seed, name)
    }

    /// Returns the `[[faults]]` tables in the scenario's text, each with one key per line.
    #[doc(hidden)]
    pub fn fault_documents(&self) -> Vec<Document> {
        let faults = self.definition().map(|definition| definition.document.list("faults"));
        faults.iter().flatten().filter_map(|fault| fault.canonical().to_document()).collect()
    }

    /// Reads a scenario from keys such as those of [`Scenario::to_values`]. `name` identifies the
    /// scenario in error messages.
    pub fn from_values(values: &Table, seed: u64, name: &str) -> Result<Self, ScenarioError> {
        let is_section = |value: &Value| {
            value.as_array().and_then(|items| items.first()).unwrap_or(value).is_table()
        };
        let (sections, top_level): (Vec<_>, Vec<_>) =
            ordered_entries(values).into_iter().partition(|(_, value)| is_section(value));
        let mut document = document(top_level)?.with("seed", seed_literal(seed));
        for (key, section) in sections {
            match section {
                Value::Table(table) => {
                    document = document.with_table(key, Document::from_values(table)?);
                }
                other => {
                    for table in other.as_array().into_iter().flatten().filter_map(Value::as_table)
                    {
                        document.push(key, Document::from_values(table)?);
                    }
                }
            }
        }
        document.read_generated(name)
    }
}

impl Document {
    /// Converts plain TOML values to a document that has no table headers.
    pub(crate) fn from_values(values: &Table) -> Result<Self, ScenarioError> {
        document(ordered_entries(values))
    }
}

fn ordered_entries(table: &Table) -> Vec<(&String, &Value)> {
    let mut entries: Vec<_> = table.iter().collect();
    let is_duration = |key: &str| key.starts_with("heal") || key.ends_with("-after");
    entries.stable_sort_by_key(|(key, _)| {
        (
            is_duration(key),
            LEADING_KEYS
                .iter()
                .position(|candidate| candidate == key)
                .unwrap_or(LEADING_KEYS.len()),
        )
    });
    entries
}

fn document(entries: Vec<(&String, &Value)>) -> Result<Document, ScenarioError> {
    entries.into_iter().try_fold(Document::default(), |document, (key, value)| {
        Ok(document.with(key, literal(value)?))
    })
}

fn literal(value: &Value) -> Result<Literal, ScenarioError> {
    Ok(match value {
        Value::String(text) => text.into(),
        Value::Table(table) => Document::from_values(table)?.into(),
        Value::Array(items) => {
            let literals = items.iter().map(literal).collect::<Result<Vec<_>, _>>()?;
            if items.len() > 1 && items.iter().all(Value::is_table) {
                Literal::lines(literals)
            } else {
                literals.into()
            }
        }
        Value::Integer(number) => (*number).into(),
        Value::Boolean(boolean) => (*boolean).into(),
        other => Literal::parse(&other.to_string(), "value")?,
    })
}
