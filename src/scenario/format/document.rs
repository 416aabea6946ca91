//! A TOML document whose items and tables keep their source locations, so that errors can point to
//! them.
//!
//! Invariant: a table contains only the keys in its [`TableSpec`], and
//! [`ValidatedTable::assert_all_read`] asserts that the parser read all of those keys. The list of
//! keys, the parser and the JSON Schema therefore cannot diverge.

use std::cell::Cell;
use std::ops::Range;

use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::format::shape::{KeySpec, Shape, TableSpec};
use crate::parser::units;
use crate::value::{Key, Literal, Table, Value};
use tribunal_model::config::nearest;
use tribunal_model::time::Duration;

#[derive(Clone, Debug)]
pub(crate) struct KeyItem<'a> {
    pub source: SourceText<'a>,
    pub key: &'a str,
    pub value: &'a Value,
    /// The byte range of the value in the parsed text.
    pub span: Range<usize>,
    /// Whether the value is an element of the list stored under `key`.
    pub is_list_element: bool,
}

impl<'a> KeyItem<'a> {
    pub(crate) fn new(source: SourceText<'a>, key: &'a str, literal: &'a Literal) -> Self {
        Self {
            source,
            key,
            value: &literal.value,
            span: literal.span.clone(),
            is_list_element: false,
        }
    }

    pub(crate) fn error(&self, message: impl Into<String>) -> ScenarioError {
        self.source.error(&self.span, message)
    }

    /// Returns the value as it was written. For a string, the quotes are removed.
    pub(crate) fn raw_text(&self) -> &'a str {
        match self.value {
            Value::String(text) => text,
            _ => self.source.slice(&self.span),
        }
    }

    /// Describes the value and its type for error messages.
    pub(crate) fn kind(&self) -> String {
        match self.value {
            Value::String(text) => format!("the string \"{text}\""),
            Value::Integer(_) | Value::Float(_) => {
                format!("the number {}", self.source.slice(&self.span))
            }
            Value::Boolean(boolean) => boolean.to_string(),
            Value::Datetime(_) => "a date".to_owned(),
            Value::Array(_) => "a list".to_owned(),
            Value::Table(_) => "a table".to_owned(),
        }
    }

    pub(crate) fn wrong_type(&self, expected: &str) -> ScenarioError {
        let member = if self.is_list_element { "an element of " } else { "" };
        self.error(format!("{member}`{}` must be {expected}, not {}", self.key, self.kind()))
    }

    /// Returns whether the value is a string. Unlike [`Self::text`], this method never builds an
    /// error, which would copy the whole scenario text.
    pub(crate) fn is_text(&self) -> bool {
        matches!(self.value, Value::String(_))
    }

    pub(crate) fn text(&self) -> ParseResult<&'a str> {
        match self.value {
            Value::String(text) => Ok(text),
            _ => Err(self.wrong_type("a string")),
        }
    }

    pub(crate) fn boolean(&self) -> ParseResult<bool> {
        match self.value {
            Value::Boolean(boolean) => Ok(*boolean),
            _ => Err(self.wrong_type("true or false")),
        }
    }

    /// Returns the value as an integer between `low` and `high`, inclusive.
    pub(crate) fn integer(&self, low: i64, high: i64) -> ParseResult<i64> {
        let Value::Integer(number) = self.value else {
            return Err(self.wrong_type(&Shape::Integer(low, high).expected()));
        };
        let number = i64::try_from(*number).ok();
        let in_range = number.filter(|number| (low..=high).contains(number));
        in_range.ok_or_else(|| self.wrong_type(&Shape::Integer(low, high).expected()))
    }

    pub(crate) fn number<T: TryFrom<i64>>(&self, low: i64, high: i64) -> ParseResult<T> {
        let number = self.integer(low, high)?;
        T::try_from(number).map_err(|_| self.wrong_type(&Shape::Integer(low, high).expected()))
    }

    pub(crate) fn seed(&self) -> ParseResult<u64> {
        let Value::Integer(number) = self.value else {
            return Err(self.wrong_type(&Shape::Seed.expected()));
        };
        u64::try_from(*number).map_err(|_| self.wrong_type("an integer from 0 to 2^64 - 1"))
    }

    /// Parses a percentage and returns it in parts per million.
    pub(crate) fn percent(&self) -> ParseResult<u32> {
        match self.value {
            // Parse the source text, because most decimal fractions cannot be represented exactly
            // as floats.
            Value::Integer(_) | Value::Float(_) => {
                units::percent(self.source.slice(&self.span)).map_err(|reason| self.error(reason))
            }
            _ => Err(self.wrong_type(&Shape::Percent.expected())),
        }
    }

    /// Parses a rate and returns it in records per million seconds.
    pub(crate) fn rate(&self) -> ParseResult<u64> {
        // Do not use the source text, because a setting such as `"producer.p1.load.rate" = "50"`
        // has quotes around the number.
        let digits = match self.value {
            Value::Integer(number) => Some(number.to_string()),
            Value::Float(digits) => Some(digits.to_string()),
            _ => None,
        };
        digits
            .and_then(|digits| units::rate(&digits).ok())
            .ok_or_else(|| self.wrong_type(&Shape::Rate.expected()))
    }

    pub(crate) fn time(&self) -> ParseResult<Duration> {
        units::time(self.text()?).map_err(|reason| self.error(reason))
    }

    /// Parses a signed duration and returns it in microseconds.
    pub(crate) fn signed_duration(&self) -> ParseResult<i64> {
        units::signed_time(self.text()?).map_err(|reason| self.error(reason))
    }

    pub(crate) fn items(&self) -> ParseResult<Vec<Self>> {
        let Value::Array(values) = self.value else { return Err(self.wrong_type("a list")) };
        let item =
            |value| Self { is_list_element: true, ..Self::new(self.source, self.key, value) };
        Ok(values.iter().map(item).collect())
    }

    /// Returns the entries of a table with arbitrary keys, in file order.
    pub(crate) fn entries(&self) -> ParseResult<Vec<TableEntry<'a>>> {
        match self.value {
            Value::Table(table) => Ok(entries(self.source, table)),
            _ => Err(self.wrong_type("a table")),
        }
    }

    pub(crate) fn table(&self, spec: &'static TableSpec) -> ParseResult<ValidatedTable<'a>> {
        match self.value {
            Value::Table(table) => {
                ValidatedTable::open(self.source, table, self.span.clone(), spec)
            }
            _ => Err(self.wrong_type("a table")),
        }
    }

    pub(crate) fn tables(&self, spec: &'static TableSpec) -> ParseResult<Vec<ValidatedTable<'a>>> {
        self.items()?.iter().map(|item| item.table(spec)).collect()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct TableEntry<'a> {
    pub key_span: Range<usize>,
    pub item: KeyItem<'a>,
}

fn entries<'a>(source: SourceText<'a>, table: &'a Table) -> Vec<TableEntry<'a>> {
    let entry = |(key, value): &'a (Key, Literal)| TableEntry {
        key_span: key.span.clone(),
        item: KeyItem::new(source, &key.name, value),
    };
    table.iter().map(entry).collect()
}

/// A table that has been validated against its specification, so every key is known and every value
/// has the expected shape.
#[derive(Debug)]
pub(crate) struct ValidatedTable<'a> {
    pub source: SourceText<'a>,
    /// The span of the table's header, or of the entire table if it is written inline.
    pub span: Range<usize>,
    spec: &'static TableSpec,
    table: &'a Table,
    pub entries: Vec<TableEntry<'a>>,
    /// A bit set of the keys of `spec` that the parser has read.
    used: Cell<u128>,
}

impl<'a> ValidatedTable<'a> {
    pub(crate) fn open(
        source: SourceText<'a>,
        table: &'a Table,
        span: Range<usize>,
        spec: &'static TableSpec,
    ) -> ParseResult<Self> {
        Self::open_reporting(source, table, span, spec, &mut Err)
    }

    /// Like [`Self::open`], but passes each error to `report`. If `report` returns `Ok`, the
    /// invalid key is skipped.
    pub(crate) fn open_reporting(
        source: SourceText<'a>,
        table: &'a Table,
        span: Range<usize>,
        spec: &'static TableSpec,
        report: &mut dyn FnMut(ScenarioError) -> ParseResult<()>,
    ) -> ParseResult<Self> {
        let mut opened =
            Self { source, span, spec, table, entries: Vec::new(), used: Cell::new(0) };
        let mut has_unknown_key = false;
        for entry in entries(source, table) {
            match spec.keys.iter().find(|key| key.name == entry.item.key) {
                Some(key) => opened.add(key, entry).or_else(&mut *report)?,
                None => {
                    has_unknown_key = true;
                    report(opened.unknown_key_error(&entry))?;
                }
            }
        }
        // An unknown key may be a misspelling of a required key.
        for key in spec.keys.iter().filter(|key| key.is_required && !has_unknown_key) {
            if !table.iter().any(|(given, _)| key.name == &*given.name) {
                let missing = opened
                    .error(format!("{} is missing the required key `{}`", spec.title, key.name));
                report(missing.help(format!(
                    "{} The value must be {}.",
                    key.doc,
                    key.shape.expected()
                )))?;
            }
        }
        Ok(opened)
    }

    fn add(&mut self, key: &KeySpec, entry: TableEntry<'a>) -> ParseResult<()> {
        key.shape.check(&entry.item)?;
        self.entries.push(entry);
        Ok(())
    }

    /// Returns whether any key in the table or in a nested table satisfies `predicate`, which also
    /// receives the key's value if it is a string.
    pub(crate) fn has_nested(&self, predicate: impl Fn(&str, &str) -> bool) -> bool {
        self.table
            .descendants()
            .iter()
            .any(|(key, value)| predicate(&key.name, value.as_str().unwrap_or_default()))
    }

    fn unknown_key_error(&self, entry: &TableEntry<'a>) -> ScenarioError {
        let name = entry.item.key;
        let error = |message: String| self.source.error(&entry.key_span, message);
        let unknown = error(format!("unknown key `{name}` in {}", self.spec.title));
        match nearest(name, self.spec.keys.iter().map(|key| key.name)) {
            Some(key) => unknown.help(format!("did you mean `{key}`?")),
            None => {
                let keys: Vec<_> =
                    self.spec.keys.iter().map(|key| format!("`{}`", key.name)).collect();
                unknown.help(format!("the valid keys are {}", keys.join(", ")))
            }
        }
    }

    pub(crate) fn error(&self, message: impl Into<String>) -> ScenarioError {
        self.source.error(&self.span, message)
    }

    /// Returns whether the table contains `key`, without marking the key as read.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.entries.iter().any(|entry| entry.item.key == key)
    }

    pub(crate) fn get(&self, key: &str) -> Option<KeyItem<'a>> {
        let index = self.spec.keys.iter().position(|spec| spec.name == key);
        let index = index.expect("the key is in the table's specification");
        // Mark the key as read even if it is absent, because `assert_all_read` checks that the
        // parser handles every key.
        self.used.set(self.used.get() | 1 << index);
        self.entries.iter().find(|entry| entry.item.key == key).map(|entry| entry.item.clone())
    }

    /// Returns the value of a required key.
    pub(crate) fn required(&self, key: &str) -> KeyItem<'a> {
        self.get(key).expect("`open` rejects a table that lacks a required key")
    }

    pub(crate) fn get_or<T>(
        &self,
        key: &str,
        default: T,
        read: impl FnOnce(&KeyItem<'a>) -> ParseResult<T>,
    ) -> ParseResult<T> {
        self.get(key).map_or(Ok(default), |item| read(&item))
    }

    pub(crate) fn tables(
        &self,
        key: &str,
        spec: &'static TableSpec,
    ) -> ParseResult<Vec<ValidatedTable<'a>>> {
        self.get_or(key, Vec::new(), |item| item.tables(spec))
    }

    /// Asserts that the parser has read every key in the table's specification.
    pub(crate) fn assert_all_read(&self) {
        for (index, key) in self.spec.keys.iter().enumerate() {
            assert!(
                self.used.get() & 1 << index != 0,
                "the parser ignores the key `{}` of {}",
                key.name,
                self.spec.title
            );
        }
    }
}

/// Converts a TOML syntax error to a scenario error.
pub(crate) fn syntax_error(source: SourceText<'_>, error: &toml::de::Error) -> ScenarioError {
    let span = error.span().unwrap_or(0..0);
    let diagnostic = source.error(&span, format!("invalid TOML: {}", error.message()));
    // Word processors and web pages replace quotes and spaces with characters that look almost
    // identical.
    let line = source
        .text
        .lines()
        .nth(usize::try_from(diagnostic.line.saturating_sub(1)).unwrap_or(0))
        .unwrap_or_default();
    let unusual_char = line.chars().find(|ch| {
        matches!(ch, '“' | '”' | '„' | '‟' | '‘' | '’' | '«' | '»') || is_unusual_space(*ch)
    });
    match unusual_char {
        Some(space) if is_unusual_space(space) => diagnostic.help(format!(
            "this line contains a non-breaking or other special space (U+{:04X}); replace it with \
             a regular space",
            u32::from(space)
        )),
        Some(quote) => diagnostic.help(format!("`{quote}` is a typographic quote; use \" instead")),
        None => diagnostic,
    }
}

fn is_unusual_space(ch: char) -> bool {
    ch.is_whitespace() && !ch.is_ascii()
}
