//! The part of a scenario's value that one builder fills in.

use serde::Serialize;
use serde::de::DeserializeOwned;
use toml_edit::Value;

use crate::error::{ScenarioError, SourceText};
use crate::file::schema::{SCHEMA, property};
use crate::migration::{Writer, migrate};
use crate::text::canonical::normalized;
use crate::text::check::check;
use crate::text::{Tree, from_tree, locate, syntax, to_tree};

/// A table, and the first error in any call that has changed it. A builder's methods cannot fail, so
/// that they can be chained.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draft<T> {
    pub value: T,
    pub error: Option<ScenarioError>,
}

impl<T: Serialize + DeserializeOwned> Draft<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { value, error: None }
    }

    pub(crate) fn with(mut self, edit: impl FnOnce(&mut T)) -> Self {
        edit(&mut self.value);
        self
    }

    /// Adds the table of another builder.
    pub(crate) fn add<U>(mut self, other: Draft<U>, add: impl FnOnce(&mut T, U)) -> Self {
        add(&mut self.value, other.value);
        Self { error: self.error.or(other.error), ..self }
    }

    pub(crate) fn fail(self, error: ScenarioError) -> Self {
        Self { error: self.error.or(Some(error)), ..self }
    }

    /// Adds keys that are written in TOML. `list` is the top-level key of the table, or `None` for the
    /// whole scenario. `name` identifies the text in error messages.
    pub(crate) fn toml(self, list: Option<&str>, name: &str, text: &str) -> Self {
        match self.merged(list, SourceText::new(name, &normalized(text))) {
            Ok(value) => Self { value, ..self },
            Err(error) => self.fail(error),
        }
    }

    fn merged(&self, list: Option<&str>, source: SourceText<'_>) -> Result<T, ScenarioError> {
        let parsed = syntax::parse(source)?;
        let mut added = syntax::tree(&parsed);
        // The defaults of an edition apply when the whole scenario is read.
        let versions =
            ["edition", "revision"].map(|key| added.remove(key).map(|value| (key, value)));
        let mut added = migrate(&added, Writer::Unknown).unwrap_or(added);
        added.extend(versions.into_iter().flatten());
        let mut tree = to_tree(&self.value);
        merge(&mut tree, added);
        let schema = list.and_then(|list| property(&SCHEMA, list)).unwrap_or(&SCHEMA);
        let title = list.map_or("the scenario".to_owned(), |list| format!("[[{list}]]"));
        // A later call can still set a key that is out of range, such as the rate of a load.
        let problem = check(&mut tree.clone(), schema, &title).into_iter().next();
        from_tree(tree)
            .map_err(|other| locate::in_document(source, &parsed, problem.unwrap_or(other)))
    }
}

/// Merges tables, extends lists, and replaces any other value.
fn merge(table: &mut Tree, added: Tree) {
    for (key, value) in added {
        match (table.get_mut(&key), value) {
            (Some(Value::InlineTable(own)), Value::InlineTable(added)) => merge(own, added),
            (Some(Value::Array(own)), Value::Array(added)) => own.extend(added),
            (_, value) => drop(table.insert(key, value)),
        }
    }
}
