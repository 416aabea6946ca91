//! Scenarios and their tables as values that a program can build and change.
//!
//! A scenario's text is part of its trace, so a [`Document`] keeps the spelling and order of
//! everything that a user wrote. Every change updates both the values and the text, and the
//! scenario reader receives the values.
//!
//! Invariant: parsing the text of a document gives the document's values, with the same locations.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeArray, DeInteger, DeString, DeTable, DeValue};

use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::format::canonical::normalized;
use crate::format::document::{descendants, parse, syntax_error};
use crate::model::types::Scenario;
use crate::parser::read::Reader;
use crate::parser::units::format_time;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

/// A TOML table whose keys keep their order, such as a scenario or one of its faults.
///
/// ```
/// use tribunal::scenario::Document;
///
/// let fault = Document::of("at", "2s").with("cut", vec!["b1", "b2"]).with("heal-after", "1s");
/// assert_eq!(fault.one_line(), r#"at = "2s", cut = ["b1", "b2"], heal-after = "1s""#);
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
#[must_use]
pub struct Document {
    pub(super) text: String,
    pub(super) root: DeTable<'static>,
}

/// The value of a key in a [`Document`]. A Rust string always becomes a TOML string, whatever
/// characters it contains.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Literal {
    pub(super) text: String,
    pub(super) value: DeValue<'static>,
}

/// Two documents are equal if they have the same text.
impl PartialEq for Document {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Document {}

impl Document {
    /// Returns a document with one key.
    pub fn from_entry(key: &str, value: impl Into<Literal>) -> Self {
        Self::default().with(key, value)
    }

    /// Parses TOML that a user wrote. `name` identifies the text in a syntax error.
    pub fn parse(text: &str, name: &str) -> Result<Self, ScenarioError> {
        let text = normalized(text).into_owned();
        let root = Splice::shift(0).table(parse(SourceText::new(name, &text))?.into_inner());
        Ok(Self { text, root })
    }

    /// Prints a table in the layout of the `toml` crate, and locates its values in the result.
    #[doc(hidden)]
    pub fn from_table(table: &toml::Table) -> ParseResult<Self> {
        Self::parse(&table.to_string(), "scenario").map_err(ScenarioError::in_generated_text)
    }

    /// Returns the plain TOML values, or `None` if an integer does not fit in an `i64`.
    #[doc(hidden)]
    pub fn to_table(&self) -> Option<toml::Table> {
        self.text.parse().ok()
    }

    /// Sets a key. An existing key keeps its position, and a new key goes to the end.
    ///
    /// # Panics
    ///
    /// Panics if the document has a table header, because the new key would belong to that table,
    /// or if `key` holds a table that is written with dotted keys.
    pub fn with(self, key: &str, value: impl Into<Literal>) -> Self {
        assert!(!self.has_header(), "a key cannot follow a table header");
        let is_bare = !key.is_empty()
            && key.chars().all(|ch| ch.is_ascii_alphanumeric() || matches!(ch, '-' | '_'));
        self.with_spelling(key, &if is_bare { key.to_owned() } else { quoted(key) }, value.into())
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
            document.with_spelling(key, &quoted(key), value.into())
        });
        self.with_some("config", (!pairs.is_empty()).then_some(config))
    }

    fn with_spelling(mut self, key: &str, spelling: &str, value: Literal) -> Self {
        if let Some(old) = self.root.get(key) {
            let is_inline =
                self.text.get(old.span()).is_some_and(|raw_text| raw_text.starts_with('{'));
            assert!(
                is_inline || !old.get_ref().is_table(),
                "a table with dotted keys cannot be replaced"
            );
            self.replace(old.span(), &value);
            return self;
        }
        let text = format!("{spelling} = {}\n", value.text);
        let (start, name) =
            (spelling.len() + 3, Spanned::new(0..spelling.len(), Cow::Owned(key.to_owned())));
        let root = DeTable::from_iter([(name, value.spanned_at(start))]);
        self.concat(Self { text, root })
    }

    /// Appends another document. The caller must ensure that the two documents have no top-level
    /// key in common, and that only table headers follow a table header.
    #[doc(hidden)]
    pub fn concat(mut self, other: Self) -> Self {
        self.end_line();
        self.root.extend(Splice::shift(self.text.len()).table(other.root));
        self.text += &other.text;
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
        if let Some(old) = self.inline_list(list) {
            let items = old
                .get_ref()
                .as_array()
                .into_iter()
                .flatten()
                .map(|item| Literal::from_source(&self.text, item));
            let items: Vec<Literal> = items.chain([table.into()]).collect();
            return self.replace(old.span(), &items.into());
        }
        let (key, table) = self.write_table(list, 2, table);
        let list = self
            .root
            .entry(key)
            .or_insert_with(|| Spanned::new(table.span(), DeValue::Array(DeArray::new())));
        if let DeValue::Array(tables) = list.get_mut() {
            tables.push(table);
        }
    }

    fn write_table(
        &mut self,
        name: &str,
        brackets: usize,
        table: Self,
    ) -> (Spanned<DeString<'static>>, Spanned<DeValue<'static>>) {
        self.end_line();
        let header = self.text.len() + 1..self.text.len() + 1 + name.len() + 2 * brackets;
        self.text +=
            &format!("\n{}{name}{}\n{}", "[".repeat(brackets), "]".repeat(brackets), table.text);
        let key = Spanned::new(
            header.start + brackets..header.end - brackets,
            Cow::Owned(name.to_owned()),
        );
        (
            key,
            Spanned::new(
                header.clone(),
                DeValue::Table(Splice::shift(header.end + 1).table(table.root)),
            ),
        )
    }

    fn end_line(&mut self) {
        if !self.text.is_empty() && !self.text.ends_with('\n') {
            self.text.push('\n');
        }
    }

    /// Replaces the value at `span`.
    pub(super) fn replace(&mut self, span: Range<usize>, new: &Literal) {
        self.text.replace_range(span.clone(), &new.text);
        self.root = Splice { old: span, length: new.text.len(), new: Some(new) }
            .table(std::mem::take(&mut self.root));
    }

    /// Passes each string and its key to `change` in document order, and replaces the string if
    /// `change` returns a new one.
    #[doc(hidden)]
    pub fn change_strings(&mut self, mut change: impl FnMut(&str, &str) -> Option<String>) {
        let mut all = descendants(&self.root);
        all.stable_sort_by_key(|(_, value)| value.span().start);
        let changed = all.iter().filter_map(|(key, value)| {
            Some((value.span(), change(key.get_ref(), value.get_ref().as_str()?)?))
        });
        let changes = changed.map(|(span, text)| (span, text.into())).collect();
        self.replace_all(changes);
    }

    /// Replaces several values. The spans must be in document order and must not overlap.
    pub(super) fn replace_all(&mut self, changes: Vec<(Range<usize>, Literal)>) {
        for (span, value) in changes.into_iter().rev() {
            self.replace(span, &value);
        }
    }

    /// Returns a copy that has one top-level key on each line and omits the given keys.
    pub(super) fn without(&self, keys: &[&str]) -> Self {
        let mut kept: Vec<_> =
            self.root.iter().filter(|(key, _)| !keys.contains(&key.get_ref().as_ref())).collect();
        kept.stable_sort_by_key(|(key, _)| key.span().start);
        kept.into_iter().fold(Self::default(), |all, (key, value)| {
            all.with(key.get_ref(), Literal::from_source(&self.text, value))
        })
    }

    /// Returns whether the document has a top-level key.
    #[must_use]
    pub fn has(&self, key: &str) -> bool {
        self.root.contains_key(key)
    }

    /// Returns the value of a top-level key, if that value is a string.
    #[must_use]
    pub fn string(&self, key: &str) -> Option<&str> {
        self.root.get(key)?.get_ref().as_str()
    }

    /// Returns a list that is written as `key = [ … ]` rather than with table headers.
    #[doc(hidden)]
    pub fn inline_list(&self, key: &str) -> Option<&Spanned<DeValue<'static>>> {
        self.root.get(key).filter(|value| value.get_ref().is_array() && !self.is_header(value))
    }

    /// Returns whether a top-level key is written as a table header.
    #[doc(hidden)]
    pub fn has_header(&self) -> bool {
        self.root.values().any(|value| self.is_header(value))
    }

    fn is_header(&self, value: &Spanned<DeValue<'_>>) -> bool {
        let table = value.get_ref().as_array().and_then(|tables| tables.first()).unwrap_or(value);
        table.get_ref().is_table()
            && self.text.get(table.span()).is_some_and(|raw_text| raw_text.starts_with('['))
    }

    /// Returns the document as TOML.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the keys on one line, which is the syntax of `--fault`.
    #[must_use]
    pub fn one_line(&self) -> String {
        let table = Literal::inline(&self.text, &self.root).text;
        table.get(2..table.len() - 2).unwrap_or_default().to_owned()
    }

    /// Returns the values in the form that the scenario reader takes.
    pub(super) fn values(&self) -> DeTable<'_> {
        fn restore<'a>(value: &mut Spanned<DeValue<'a>>, text: &'a str) {
            let raw_text = text.get(value.span()).unwrap_or_default();
            match value.get_mut() {
                DeValue::Array(items) => items.iter_mut().for_each(|item| restore(item, text)),
                DeValue::Table(table) => table.iter_mut().for_each(|(_, item)| restore(item, text)),
                number @ DeValue::Integer(_) => {
                    *number = DeValue::parse(raw_text).expect("the number was valid").into_inner();
                }
                _ => {}
            }
        }
        let mut root = self.root.clone();
        root.iter_mut().for_each(|(_, value)| restore(value, &self.text));
        root
    }

    /// Reads a document that a program generated. An error quotes the offending key instead of
    /// giving a line number.
    #[doc(hidden)]
    pub fn read_generated(&self, file: &str) -> ParseResult<Scenario> {
        Reader::new(file).read(&self.clone().into()).map_err(ScenarioError::in_generated_text)
    }
}

impl Literal {
    /// Parses one TOML value that a user wrote, such as `12.5`. `name` identifies the text in a
    /// syntax error.
    pub fn parse(text: &str, name: &str) -> Result<Self, ScenarioError> {
        let value = DeValue::parse(text)
            .map_err(|error| syntax_error(SourceText::new(name, text), &error))?;
        Ok(Self::from_source(text, &value))
    }

    /// Returns a number with the given notation.
    #[doc(hidden)]
    pub fn number(digits: impl fmt::Display) -> Self {
        Self::parse(&digits.to_string(), "number").expect("Rust's integers are valid in TOML")
    }

    /// Returns a list that has one element on each line.
    #[doc(hidden)]
    pub fn lines(items: Vec<Self>) -> Self {
        Self::list(items, ["[\n    ", ",\n    ", ",\n]"])
    }

    /// Copies a value from the document with the given text.
    pub(super) fn from_source(text: &str, value: &Spanned<DeValue<'_>>) -> Self {
        let raw_text = text.get(value.span()).unwrap_or_default();
        match value.get_ref() {
            // A table that is written with dotted keys or a header has no contiguous text.
            DeValue::Table(table) if !raw_text.starts_with('{') => Self::inline(text, table),
            DeValue::Array(tables)
                if tables.first().is_some_and(|first| first.span().start <= value.span().start) =>
            {
                tables.iter().map(|table| Self::from_source(text, table)).collect::<Vec<_>>().into()
            }
            other => {
                let to_start = Splice { old: 0..value.span().start, length: 0, new: None };
                Self { text: raw_text.to_owned(), value: to_start.value(other.clone()) }
            }
        }
    }

    fn inline(source: &str, table: &DeTable<'_>) -> Self {
        let mut entries: Vec<_> = table.iter().collect();
        entries.stable_sort_by_key(|(key, _)| key.span().start);
        let (mut text, mut inline) = (String::from("{ "), DeTable::new());
        for (key, value) in entries {
            let (spelling, value) =
                (source.get(key.span()).unwrap_or_default(), Self::from_source(source, value));
            text += if inline.is_empty() { "" } else { ", " };
            let name = Spanned::new(
                text.len()..text.len() + spelling.len(),
                Cow::Owned(key.get_ref().to_string()),
            );
            text += &format!("{spelling} = {}", value.text);
            let start = name.span().end + 3;
            inline.insert(name, value.spanned_at(start));
        }
        Self { text: text + " }", value: DeValue::Table(inline) }
    }

    fn list(items: Vec<Self>, [open, comma, close]: [&str; 3]) -> Self {
        let mut text = open.to_owned();
        let values = items.into_iter().enumerate().map(|(index, item)| {
            text += if index == 0 { "" } else { comma };
            let start = text.len();
            text += &item.text;
            item.spanned_at(start)
        });
        Self { value: DeValue::Array(values.collect()), text: text + close }
    }

    /// Returns the value with the locations that it has if its text begins at `start`.
    fn spanned_at(self, start: usize) -> Spanned<DeValue<'static>> {
        Spanned::new(start..start + self.text.len(), Splice::shift(start).value(self.value))
    }
}

impl From<&str> for Literal {
    fn from(text: &str) -> Self {
        Self { text: quoted(text), value: DeValue::String(Cow::Owned(text.to_owned())) }
    }
}

impl<T: Into<Self>> From<Vec<T>> for Literal {
    fn from(items: Vec<T>) -> Self {
        Self::list(items.into_iter().map(Into::into).collect(), ["[", ", ", "]"])
    }
}

macro_rules! literal_from {
    ($($($type:ty),+ => |$value:ident| $literal:expr;)+) => {$($(
        impl From<$type> for Literal {
            fn from($value: $type) -> Self {
                $literal
            }
        }
    )+)+};
}

literal_from! {
    String, &String => |text| text.as_str().into();
    i32, i64, u32, usize => |number| Self::number(number);
    bool => |boolean| Self { text: boolean.to_string(), value: DeValue::Boolean(boolean) };
    Duration => |time| format_time(time).into();
    Document => |table| Self::inline(&table.text, &table.root);
}

/// Updates the locations of values after the text at `old` has been replaced with `length` bytes.
struct Splice<'a> {
    old: Range<usize>,
    length: usize,
    /// The value that replaces the value at `old`.
    new: Option<&'a Literal>,
}

impl Splice<'_> {
    fn shift(length: usize) -> Self {
        Self { old: 0..0, length, new: None }
    }

    fn span(&self, span: Range<usize>) -> Range<usize> {
        let adjust = |position: usize| {
            if position < self.old.end { position } else { position - self.old.len() + self.length }
        };
        adjust(span.start)..adjust(span.end)
    }

    fn table(&self, table: DeTable<'_>) -> DeTable<'static> {
        let key = |key: Spanned<DeString<'_>>| {
            Spanned::new(self.span(key.span()), Cow::Owned(key.into_inner().into_owned()))
        };
        table.into_iter().map(|(name, value)| (key(name), self.spanned(value))).collect()
    }

    fn spanned(&self, value: Spanned<DeValue<'_>>) -> Spanned<DeValue<'static>> {
        match self.new {
            Some(new) if value.span() == self.old => new.clone().spanned_at(self.old.start),
            _ => Spanned::new(self.span(value.span()), self.value(value.into_inner())),
        }
    }

    fn value(&self, value: DeValue<'_>) -> DeValue<'static> {
        match value {
            DeValue::Array(items) => {
                DeValue::Array(items.into_iter().map(|item| self.spanned(item)).collect())
            }
            DeValue::Table(table) => DeValue::Table(self.table(table)),
            DeValue::String(text) => DeValue::String(Cow::Owned(text.into_owned())),
            DeValue::Boolean(boolean) => DeValue::Boolean(boolean),
            // The `toml` crate cannot detach a number from its text. `Document::values` restores
            // the placeholder.
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Datetime(_) => {
                DeValue::Integer(DeInteger::default())
            }
        }
    }
}

fn quoted(text: &str) -> String {
    let mut quoted = String::from("\"");
    for ch in text.chars() {
        match ch {
            '"' | '\\' => quoted.extend(['\\', ch]),
            // TOML strings cannot contain unescaped control characters other than tab.
            _ if ch.is_control() => quoted += &format!("\\U{:08X}", u32::from(ch)),
            _ => quoted.push(ch),
        }
    }
    quoted + "\""
}
