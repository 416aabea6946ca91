//! Converts between a scenario's text and its value.
//!
//! Reading has four stages. `syntax` parses the text into a tree, `migration` brings the tree up to
//! date, `check` compares it with the schema, and serde turns it into a [`ScenarioFile`]. `write`
//! prints a value, or changes only the affected parts of a text that a user wrote.

pub(crate) mod canonical;
pub(crate) mod check;
mod drafts;
pub(crate) mod locate;
pub(crate) mod pair;
pub(crate) mod passwords;
pub(crate) mod read;
pub(crate) mod syntax;
pub(crate) mod write;

use serde::Serialize;
use serde::de::{DeserializeOwned, IntoDeserializer};
use toml_edit::{InlineTable, Value};

use crate::error::{ScenarioError, SourceText};
use crate::file::schema::{SCHEMA, property};
use crate::file::{FaultEntry, ScenarioFile};
use crate::problem::{Checked, Problem};

/// The keys of a TOML table without their layout. Every nested table is inline.
pub(crate) type Tree = InlineTable;

pub(crate) fn to_tree(value: &impl Serialize) -> Tree {
    match value.serialize(toml_edit::ser::ValueSerializer::new()) {
        Ok(Value::InlineTable(tree)) => tree,
        other => unreachable!("every part of a scenario is a TOML table: {other:?}"),
    }
}

/// Converts a tree that has passed the check against the schema.
pub(crate) fn from_tree<T: DeserializeOwned>(tree: Tree) -> Checked<T> {
    T::deserialize(Value::InlineTable(tree).into_deserializer())
        .map_err(|error| Problem::new(error.message()))
}

/// Returns the tables of a list for editing.
pub(crate) fn tables_mut<'t>(
    table: &'t mut Tree,
    list: &str,
) -> impl Iterator<Item = &'t mut Tree> + use<'t> {
    let entries = table.get_mut(list).and_then(Value::as_array_mut);
    entries.into_iter().flat_map(|list| list.iter_mut()).filter_map(Value::as_inline_table_mut)
}

/// Returns a nested table for editing.
pub(crate) fn table_mut<'t>(table: &'t mut Tree, key: &str) -> Option<&'t mut Tree> {
    table.get_mut(key)?.as_inline_table_mut()
}

/// Sets a nested key, and creates the tables on the way. An existing key keeps its position.
pub(crate) fn set_path(table: &mut Tree, path: &[&str], value: Value) {
    match path {
        [] => {}
        [key] => drop(table.insert(*key, value)),
        [key, rest @ ..] => {
            if let Value::InlineTable(nested) = table.get_or_insert(*key, Tree::new()) {
                set_path(nested, rest, value);
            }
        }
    }
}

impl ScenarioFile {
    /// Reads the keys of a scenario without resolving them. `name` identifies the text in an error.
    pub fn parse(text: &str, name: &str) -> Result<Self, ScenarioError> {
        Ok(read::Source::valid(text, name)?.value)
    }

    #[must_use]
    pub fn to_toml(&self) -> String {
        write::print(&to_tree(self)).0
    }
}

impl FaultEntry {
    /// Reads the keys of one fault, which are on separate lines or separated by commas. `name`
    /// identifies the text in an error.
    pub fn parse(text: &str, name: &str) -> Result<Self, ScenarioError> {
        let source = SourceText::new(name, text);
        let mut tree = syntax::parse_keys(source)?;
        crate::migration::rename_fault_keys(&mut tree);
        let schema = property(&SCHEMA, "faults").expect("a scenario has faults");
        let problem = check::check(&mut tree, schema, "[[faults]]").into_iter().next();
        let entry = problem.map_or_else(|| from_tree(tree), Err);
        entry.map_err(|problem| locate::in_keys(source, problem))
    }

    /// Like [`FaultEntry::parse`], for keys that have been read from another format, such as JSON.
    pub fn from_keys(keys: &impl Serialize, name: &str) -> Result<Self, ScenarioError> {
        match keys.serialize(toml_edit::ser::ValueSerializer::new()) {
            Ok(Value::InlineTable(tree)) => Self::parse(&write::pairs(&tree).join("\n"), name),
            _ => Err(ScenarioError::without_text(
                name,
                "a fault must be a table of TOML values".to_owned(),
            )),
        }
    }

    /// Returns the keys on one line, which is the syntax of `--fault`.
    #[must_use]
    pub fn one_line(&self) -> String {
        write::pairs(&to_tree(self)).join(", ")
    }

    /// Returns the keys on separate lines.
    #[must_use]
    pub fn to_toml(&self) -> String {
        write::pairs(&to_tree(self)).into_iter().map(|pair| pair + "\n").collect()
    }
}
