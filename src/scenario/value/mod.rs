//! Scenarios and their tables as values that a program can build and change.
//!
//! A [`Document`] is a tree of typed values. The scenario reader takes that tree, and the methods
//! in `edit` change it. TOML is written only when a caller needs the text.
//!
//! A scenario's text is part of its trace, so a document that a user wrote keeps that text, with
//! its spelling and its order, while values are appended or replaced.
//!
//! Invariant: parsing the text of a document gives the document's values. If the document keeps its
//! text, the values also have the same locations.

mod compact;
mod edit;
mod literal;
mod syntax;
mod write;

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

pub use self::edit::same_values;
pub(crate) use self::literal::{Key, Table, Value};
pub use self::literal::{Literal, as_integer, seed_literal};
pub(crate) use self::syntax::{parse_literal, parse_table};
use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::format::canonical::normalized;
use crate::model::types::Scenario;
use crate::parser::read::Reader;
use tribunal_model::sorted::StableSort;

/// A TOML table whose keys keep their order, such as a scenario or one of its faults.
///
/// ```
/// use tribunal::scenario::Document;
///
/// let fault = Document::from_entry("at", "2s").with("cut", vec!["b1", "b2"]).with("heal-after", "1s");
/// assert_eq!(fault.one_line(), r#"at = "2s", cut = ["b1", "b2"], heal-after = "1s""#);
/// ```
#[derive(Clone, Default)]
#[non_exhaustive]
#[must_use]
pub struct Document {
    root: Table,
    /// The text in which the values are located. Without it, each key is written on a separate
    /// line.
    written: Option<String>,
    /// The text of a document that is not written. Every edit discards it.
    lines: OnceLock<String>,
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Document").field(&self.text()).finish()
    }
}

/// Two documents are equal if they have the same text.
impl PartialEq for Document {
    fn eq(&self, other: &Self) -> bool {
        self.text() == other.text()
    }
}

impl Eq for Document {}

impl Document {
    /// Returns a document with one key.
    pub fn from_entry(key: &str, value: impl Into<Literal>) -> Self {
        Self::default().with(key, value)
    }

    fn from_root(root: Table) -> Self {
        Self { root, written: None, lines: OnceLock::new() }
    }

    /// Returns a document with copies of `entries`, whose keys get the default spelling.
    pub(crate) fn from_entries<'a>(entries: impl IntoIterator<Item = &'a (Key, Literal)>) -> Self {
        let copy = |(key, value): &(Key, Literal)| (Key::new(Arc::clone(&key.name)), value.clone());
        Self::from_root(entries.into_iter().map(copy).collect())
    }

    /// Parses TOML that a user wrote. `name` identifies the text in a syntax error.
    pub fn parse(text: &str, name: &str) -> Result<Self, ScenarioError> {
        let text = normalized(text);
        let root = parse_table(SourceText::new(name, &text))?;
        Ok(Self { written: Some(text), ..Self::from_root(root) })
    }

    /// Returns the plain TOML values, or `None` if an integer does not fit in an `i64`.
    #[doc(hidden)]
    pub fn to_table(&self) -> Option<toml::Table> {
        self.root.to_toml()
    }

    /// Sets a key. An existing key keeps its position, and a new key goes to the end.
    ///
    /// # Panics
    ///
    /// Panics if the document has a table header, because the new key would belong to that table,
    /// or if `key` holds a table that is written with dotted keys.
    pub fn with(self, key: &str, value: impl Into<Literal>) -> Self {
        assert!(!self.has_header(), "a key cannot follow a table header");
        self.with_key(Key::new(key), value.into())
    }

    /// Like [`Document::with`], but does nothing if `value` is `None`.
    pub fn with_some(self, key: &str, value: Option<impl Into<Literal>>) -> Self {
        value.into_iter().fold(self, |document, value| document.with(key, value))
    }

    /// Sets `config` to Kafka configuration keys, unless there are none. If a key is repeated, its
    /// last value wins.
    #[doc(hidden)]
    pub fn with_config(self, pairs: &[(String, String)]) -> Self {
        let config = pairs.iter().fold(Self::default(), |document, (key, value)| {
            let spelling = Some(write::quoted(key).into());
            document.with_key(Key { spelling, ..Key::new(key.as_str()) }, value.into())
        });
        self.with_some("config", (!pairs.is_empty()).then_some(config))
    }

    fn with_key(mut self, key: Key, value: Literal) -> Self {
        if self.written.is_none() {
            self.root_mut().insert(key, value);
            return self;
        }
        let Some(old) = self.root.get(&key.name) else {
            return self.concat(Self::from_root(Table::from_iter([(key, value)])));
        };
        assert!(!self.is_scattered(old), "a table with dotted keys cannot be replaced");
        self.replace(old.span.clone(), value);
        self
    }

    /// Appends another document. The caller must ensure that the two documents have no top-level
    /// key in common, and that only table headers follow a table header.
    #[doc(hidden)]
    pub fn concat(mut self, other: Self) -> Self {
        let is_written = self.written.is_some() || other.written.is_some();
        let mut table = if is_written { self.append_text(other) } else { other.root };
        for (key, value) in table.entries_mut().drain(..) {
            self.root_mut().insert(key, value);
        }
        self
    }

    /// Appends a table with the header `[name]`. The document must not have that table yet.
    pub(super) fn with_table(mut self, name: &str, table: Self) -> Self {
        let (key, table) = self.write_table(name, 1, table);
        self.root.insert(key, table);
        self
    }

    /// Appends a table to a list such as `[[faults]]`.
    #[doc(hidden)]
    pub fn push(&mut self, list: &str, table: Self) {
        self.write();
        if let Some(span) = self.inline_list_span(list) {
            let mut items = self.list(list);
            items.push(table.into());
            return self.replace(span, items.into());
        }
        let (key, table) = self.write_table(list, 2, table);
        match self.root.get_mut(list) {
            Some(Literal { value: Value::Array(tables), .. }) => Arc::make_mut(tables).push(table),
            // The scenario reader reports that the key does not hold a list.
            Some(_) => {}
            None => {
                self.root.insert(key, Literal { span: table.span.clone(), ..vec![table].into() });
            }
        }
    }

    fn write_table(&mut self, name: &str, brackets: usize, table: Self) -> (Key, Literal) {
        let text = self.end_line();
        let start = text.len() + 1;
        let header = start..start + name.len() + 2 * brackets;
        *text += &format!("\n{}{name}{}\n", "[".repeat(brackets), "]".repeat(brackets));
        let key = Key { span: header.start + brackets..header.end - brackets, ..Key::new(name) };
        (key, Literal { span: header, ..Literal::new(Value::Table(self.append_text(table))) })
    }

    /// Appends the text of `other`, and returns its values with their new locations.
    fn append_text(&mut self, other: Self) -> Table {
        let text = self.end_line();
        let mut table = other.root;
        match other.written {
            Some(written) => {
                write::shift(&mut table, text.len());
                *text += &written;
            }
            None => table.write_lines(text),
        }
        table
    }

    fn end_line(&mut self) -> &mut String {
        let (_, text) = self.write();
        if !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        text
    }

    /// Writes the text unless the document already keeps it, so that every value has a location.
    pub(crate) fn write(&mut self) -> (&mut Table, &mut String) {
        self.lines = OnceLock::new();
        let text = self.written.get_or_insert_with(|| {
            let mut text = String::new();
            self.root.write_lines(&mut text);
            text
        });
        (&mut self.root, text)
    }

    pub(crate) fn is_written(&self) -> bool {
        self.written.is_some()
    }

    /// Returns the values. Their locations are valid only if the document [is
    /// written](Self::write).
    pub(crate) fn root(&self) -> &Table {
        &self.root
    }

    fn root_mut(&mut self) -> &mut Table {
        self.lines = OnceLock::new();
        &mut self.root
    }

    /// Replaces the value at `span` in a written document.
    pub(super) fn replace(&mut self, span: Range<usize>, new: Literal) {
        assert!(self.is_written(), "only the values of a written document have locations");
        let (root, text) = self.write();
        write::replace(root, text, span, new);
    }

    /// Passes each string and its key to `change` in document order, and replaces the string if
    /// `change` returns a new one.
    #[doc(hidden)]
    pub fn change_strings(&mut self, mut change: impl FnMut(&str, &str) -> Option<String>) {
        self.write();
        let mut all = self.root.descendants();
        all.stable_sort_by_key(|(_, value)| value.span.start);
        let changed = all.iter().filter_map(|(key, value)| {
            Some((value.span.clone(), change(&key.name, value.as_str()?)?))
        });
        let changes = changed.map(|(span, text)| (span, text.into())).collect();
        self.replace_all(changes);
    }

    /// Replaces several values. The spans must be in document order and must not overlap.
    pub(super) fn replace_all(&mut self, changes: Vec<(Range<usize>, Literal)>) {
        for (span, value) in changes.into_iter().rev() {
            self.replace(span, value);
        }
    }

    /// Returns a copy that has one top-level key on each line and omits the given keys.
    pub(super) fn without(&self, keys: &[&str]) -> Self {
        Self::from_entries(self.root.iter().filter(|(key, _)| !keys.contains(&&*key.name)))
    }

    /// Returns the text of a written document without the lines that define the given top-level
    /// keys.
    pub(crate) fn text_without(&self, keys: &[&str]) -> String {
        let removed: Table =
            self.root.iter().filter(|(key, _)| keys.contains(&&*key.name)).cloned().collect();
        let parts = removed.descendants();
        let mut text = String::new();
        let mut start = 0;
        for line in self.text().split_inclusive('\n') {
            let end = start + line.len();
            let overlaps = |span: &Range<usize>| span.start < end && start < span.end;
            if !parts.iter().any(|(key, value)| overlaps(&key.span) || overlaps(&value.span)) {
                text += line;
            }
            start = end;
        }
        text
    }

    /// Returns whether the document has a top-level key.
    #[must_use]
    pub fn has(&self, key: &str) -> bool {
        self.root.contains_key(key)
    }

    /// Returns the value of a top-level key, if that value is a string.
    #[must_use]
    pub fn string(&self, key: &str) -> Option<&str> {
        self.root.get(key)?.as_str()
    }

    /// Returns the location of a list that is written as `key = [ … ]` rather than with table
    /// headers.
    pub(crate) fn inline_list_span(&self, key: &str) -> Option<Range<usize>> {
        let list = self.root.get(key)?;
        (list.value.as_array().is_some() && !self.is_header(list)).then(|| list.span.clone())
    }

    /// Returns whether a top-level key is written as a table header.
    #[doc(hidden)]
    pub fn has_header(&self) -> bool {
        self.is_written() && self.root.values().any(|value| self.is_header(value))
    }

    fn is_header(&self, value: &Literal) -> bool {
        let table = value.value.as_array().and_then(<[_]>::first).unwrap_or(value);
        table.is_table() && self.raw_text(table).is_some_and(|text| text.starts_with('['))
    }

    /// Returns whether a value is a table that is written with a header or with dotted keys.
    fn is_scattered(&self, value: &Literal) -> bool {
        value.is_table() && self.raw_text(value).is_some_and(|text| !text.starts_with('{'))
    }

    fn raw_text(&self, value: &Literal) -> Option<&str> {
        self.written.as_ref()?.get(value.span.clone())
    }

    /// Returns the document as TOML.
    #[must_use]
    pub fn text(&self) -> &str {
        if let Some(text) = &self.written {
            return text;
        }
        self.lines.get_or_init(|| {
            let mut text = String::new();
            self.root.clone().write_lines(&mut text);
            text
        })
    }

    /// Returns the keys on one line, which is the syntax of `--fault`.
    #[must_use]
    pub fn one_line(&self) -> String {
        let mut text = String::new();
        self.root.clone().write_inline(&mut text);
        text
    }

    /// Reads a document that a program generated. An error quotes the offending key instead of
    /// giving a line number.
    #[doc(hidden)]
    pub fn read_generated(&self, file: &str) -> ParseResult<Scenario> {
        Reader::new(file).read(&self.clone().into()).map_err(ScenarioError::in_generated_text)
    }
}
