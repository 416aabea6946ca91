//! The typed values of a [`Document`]. Lists and tables are shared between clones, so an edit
//! copies only the path to the value that it changes.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use super::Document;
use crate::error::{ScenarioError, SourceText};
use crate::parser::units::format_time;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

/// The value of a key in a [`Document`]. A Rust string always becomes a TOML string, whatever
/// characters it contains.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Literal {
    pub(crate) value: Value,
    pub(super) spelling: Spelling,
    /// The location in the text that the value was last read from or written to.
    pub(crate) span: Range<usize>,
}

#[derive(Clone, Debug)]
pub(super) enum Spelling {
    /// Lists and tables are written on one line.
    Default,
    /// A list has one element on each line.
    Lines,
    /// The text of the value, including all nested values.
    Verbatim(Arc<str>),
}

#[derive(Clone, Debug)]
pub(crate) enum Value {
    String(Arc<str>),
    /// An integer. The type is wider than TOML's, because a seed is a `u64`.
    Integer(i128),
    /// The digits of a float, which cannot represent most decimal fractions exactly.
    Float(Arc<str>),
    Boolean(bool),
    Datetime(toml::value::Datetime),
    Array(Arc<Vec<Literal>>),
    Table(Table),
}

/// The entries of a table, in document order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table(Arc<Vec<(Key, Literal)>>);

#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub name: Arc<str>,
    /// The text of the key, or `None` if the key is quoted only where TOML requires it.
    pub(super) spelling: Option<Arc<str>>,
    pub span: Range<usize>,
}

impl Key {
    pub(crate) fn new(name: impl Into<Arc<str>>) -> Self {
        Self { name: name.into(), spelling: None, span: 0..0 }
    }
}

impl Value {
    pub(crate) fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    pub(crate) fn as_array(&self) -> Option<&[Literal]> {
        if let Self::Array(items) = self { Some(items) } else { None }
    }

    pub(crate) fn as_table(&self) -> Option<&Table> {
        if let Self::Table(table) = self { Some(table) } else { None }
    }

    /// Returns the value of a key, if this value is a table.
    pub(crate) fn get(&self, key: &str) -> Option<&Literal> {
        self.as_table()?.get(key)
    }
}

/// The spelling of values and the order of keys are ignored.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::String(a), Self::String(b)) | (Self::Float(a), Self::Float(b)) => a == b,
            (Self::Integer(a), Self::Integer(b)) => a == b,
            (Self::Boolean(a), Self::Boolean(b)) => a == b,
            (Self::Datetime(a), Self::Datetime(b)) => a == b,
            (Self::Array(a), Self::Array(b)) => {
                Arc::ptr_eq(a, b)
                    || a.iter().map(|item| &item.value).eq(b.iter().map(|item| &item.value))
            }
            (Self::Table(a), Self::Table(b)) => a == b,
            _ => false,
        }
    }
}

impl PartialEq for Table {
    fn eq(&self, other: &Self) -> bool {
        let is_in_other = |(key, literal): &(Key, Literal)| {
            other.get(&key.name).is_some_and(|other| other.value == literal.value)
        };
        Arc::ptr_eq(&self.0, &other.0)
            || (self.0.len() == other.0.len() && self.iter().all(is_in_other))
    }
}

impl Table {
    pub(crate) fn iter(&self) -> std::slice::Iter<'_, (Key, Literal)> {
        self.0.iter()
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Literal> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn entries_mut(&mut self) -> &mut Vec<(Key, Literal)> {
        Arc::make_mut(&mut self.0)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Literal> {
        self.iter().find(|(key, _)| *key.name == *name).map(|(_, value)| value)
    }

    pub(crate) fn get_mut(&mut self, name: &str) -> Option<&mut Literal> {
        self.entries_mut().iter_mut().find(|(key, _)| *key.name == *name).map(|(_, value)| value)
    }

    /// Returns a nested table for editing.
    pub(crate) fn table_mut(&mut self, name: &str) -> Option<&mut Self> {
        if let Value::Table(table) = self.get_mut(name)?.edit() { Some(table) } else { None }
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.entries_mut().retain(|(key, _)| *key.name != *name);
    }

    /// Renames a key, unless the table already has a key with the new name.
    pub(crate) fn rename(&mut self, name: &str, new_name: &str) {
        if self.contains_key(new_name) {
            return;
        }
        for (key, _) in self.entries_mut().iter_mut().filter(|(key, _)| *key.name == *name) {
            *key = Key { span: key.span.clone(), ..Key::new(new_name) };
        }
    }

    /// Returns the tables of a list for editing.
    pub(crate) fn tables_mut(&mut self, list: &str) -> impl Iterator<Item = &mut Self> {
        let items = match self.get_mut(list).map(Literal::edit) {
            Some(Value::Array(items)) => Arc::make_mut(items).as_mut_slice(),
            _ => &mut [],
        };
        items.iter_mut().filter_map(|item| match item.edit() {
            Value::Table(table) => Some(table),
            _ => None,
        })
    }

    /// Sets a nested key. Any key or table that has to be created gets the location `span`.
    pub(crate) fn set_path(&mut self, path: &[&str], span: &Range<usize>, value: &Literal) {
        let Some((name, rest)) = path.split_first() else { return };
        if !self.contains_key(name) {
            let key = Key { span: span.clone(), ..Key::new(*name) };
            let empty =
                Literal { span: span.clone(), ..Literal::new(Value::Table(Self::default())) };
            self.entries_mut().push((key, empty));
        }
        let entry = self.get_mut(name).expect("a missing key was added above");
        if rest.is_empty() {
            *entry = value.clone();
        } else if let Value::Table(nested) = entry.edit() {
            nested.set_path(rest, span, value);
        }
    }

    pub(crate) fn contains_key(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Sets a key. An existing key keeps its position and its spelling.
    pub(super) fn insert(&mut self, key: Key, value: Literal) {
        match self.get_mut(&key.name) {
            Some(old) => *old = value,
            None => self.entries_mut().push((key, value)),
        }
    }

    /// Returns the entries in the alphabetical order of their keys.
    pub(crate) fn sorted(&self) -> Vec<&(Key, Literal)> {
        let mut entries: Vec<_> = self.iter().collect();
        entries.stable_sort_by_key(|(key, _)| &*key.name);
        entries
    }

    /// Returns every value at any depth, together with the key that holds the value or its list.
    pub(crate) fn descendants(&self) -> Vec<(&Key, &Literal)> {
        let mut all: Vec<_> = self.iter().map(|(key, value)| (key, value)).collect();
        let mut next = 0;
        while let Some((key, literal)) = all.get(next).copied() {
            match &literal.value {
                Value::Array(items) => all.extend(items.iter().map(|item| (key, item))),
                Value::Table(table) => all.extend(table.iter().map(|(key, value)| (key, value))),
                _ => {}
            }
            next += 1;
        }
        all
    }
}

/// The keys must be distinct.
impl FromIterator<(Key, Literal)> for Table {
    fn from_iter<I: IntoIterator<Item = (Key, Literal)>>(entries: I) -> Self {
        Self(Arc::new(entries.into_iter().collect()))
    }
}

impl Literal {
    /// Returns the value for editing, and discards its original text.
    fn edit(&mut self) -> &mut Value {
        self.spelling = Spelling::Default;
        &mut self.value
    }

    /// Replaces the value with a string, and keeps its location.
    pub(crate) fn set_string(&mut self, text: &str) {
        *self.edit() = Value::String(text.into());
    }

    /// Replaces each string at any depth for which `change` returns a new one.
    pub(crate) fn change_strings(&mut self, change: &dyn Fn(&str) -> Option<String>) {
        match &self.value {
            Value::String(text) => {
                if let Some(new) = change(text) {
                    self.set_string(&new);
                }
            }
            Value::Array(_) | Value::Table(_) => match self.edit() {
                Value::Array(items) => {
                    Arc::make_mut(items).iter_mut().for_each(|item| item.change_strings(change));
                }
                Value::Table(table) => {
                    table
                        .entries_mut()
                        .iter_mut()
                        .for_each(|(_, item)| item.change_strings(change));
                }
                _ => {}
            },
            _ => {}
        }
    }

    pub(crate) fn new(value: Value) -> Self {
        Self { value, spelling: Spelling::Default, span: 0..0 }
    }

    /// Parses one TOML value that a user wrote, such as `12.5`. `name` identifies the text in a
    /// syntax error.
    pub fn parse(text: &str, name: &str) -> Result<Self, ScenarioError> {
        super::parse_literal(text, SourceText::new(name, text))
    }

    /// Returns a number with the given notation.
    #[doc(hidden)]
    pub fn number(digits: impl fmt::Display) -> Self {
        Self::parse(&digits.to_string(), "number").expect("Rust's integers are valid in TOML")
    }

    /// Returns a list that has one element on each line.
    #[doc(hidden)]
    pub fn lines(items: Vec<Self>) -> Self {
        Self { spelling: Spelling::Lines, ..items.into() }
    }
}

/// Returns a seed in hexadecimal notation.
#[must_use]
pub fn seed_literal(seed: u64) -> Literal {
    let spelling = Spelling::Verbatim(format!("{seed:#x}").into());
    Literal { spelling, ..Literal::new(Value::Integer(seed.into())) }
}

/// Returns the value of a literal that is an integer in the range of TOML.
#[must_use]
pub fn as_integer(literal: &Literal) -> Option<i64> {
    if let Value::Integer(number) = literal.value { number.try_into().ok() } else { None }
}

impl<T: Into<Self>> From<Vec<T>> for Literal {
    fn from(items: Vec<T>) -> Self {
        Self::new(Value::Array(Arc::new(items.into_iter().map(Into::into).collect())))
    }
}

macro_rules! literal_from {
    ($($($type:ty),+ => |$source:ident| $value:expr;)+) => {$($(
        impl From<$type> for Literal {
            fn from($source: $type) -> Self {
                Self::new($value)
            }
        }
    )+)+};
}

literal_from! {
    &str, String => |text| Value::String(text.into());
    &String => |text| Value::String(text.as_str().into());
    i32, i64, u32 => |number| Value::Integer(number.into());
    usize => |number| Value::Integer(number as i128);
    bool => |boolean| Value::Boolean(boolean);
    Duration => |time| Value::String(format_time(time).into());
    Document => |table| Value::Table(table.root);
}
