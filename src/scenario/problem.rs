//! A problem names the key that causes it by its path, so neither a scenario's value nor the code that
//! validates it needs source locations. `text::locate` finds the path in the text afterward.

use std::ops::Deref;

use indexmap::IndexMap;

use crate::file::OneOrMore;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Key(String),
    Index(usize),
}

impl From<&str> for Step {
    fn from(key: &str) -> Self {
        Self::Key(key.to_owned())
    }
}

pub(crate) type KeyPath = Vec<Step>;

/// What can no longer be validated because of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Damage {
    None,
    /// The other keys of the same top-level table or list entry.
    Entry,
    /// Also the names that the entry defines.
    Names,
}

#[derive(Clone, Debug)]
pub(crate) struct Problem {
    pub path: KeyPath,
    /// Whether the key is at fault, and not its value.
    pub is_in_key: bool,
    pub message: String,
    pub help: Option<String>,
    /// The index of the setting that wrote the key.
    pub setting: Option<u16>,
    pub damage: Damage,
    /// For an unknown name, the top-level keys that could define it.
    pub defined_in: &'static [&'static str],
}

pub(crate) type Checked<T> = Result<T, Problem>;

impl Problem {
    /// Returns a problem of the whole value that is being checked.
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self {
            path: Vec::new(),
            is_in_key: false,
            message: message.into(),
            help: None,
            setting: None,
            damage: Damage::None,
            defined_in: &[],
        }
    }

    pub(crate) fn in_key(self) -> Self {
        Self { is_in_key: true, ..self }
    }

    pub(crate) fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    pub(crate) fn defined_in(self, tables: &'static [&'static str]) -> Self {
        Self { defined_in: tables, ..self }
    }

    pub(crate) fn is_under(&self, key: &str) -> bool {
        matches!(self.path.first(), Some(Step::Key(first)) if first == key)
    }

    /// Returns whether `self` may be only a consequence of `other`.
    pub(crate) fn follows_from(&self, other: &Self) -> bool {
        let length = if matches!(other.path.get(1), Some(Step::Index(_))) { 2 } else { 1 };
        let is_same_entry = other.path.get(..length).is_some_and(|it| self.path.starts_with(it));
        let lacks_name = self.defined_in.iter().any(|table| other.is_under(table));
        (other.damage >= Damage::Entry && is_same_entry)
            || (other.damage == Damage::Names && lacks_name)
    }
}

/// The problems of a scenario. Each table is resolved even if an earlier one is invalid.
#[derive(Default)]
pub(crate) struct Problems(pub Vec<Problem>);

impl Problems {
    pub(crate) fn keep<T>(&mut self, result: Checked<T>) -> Option<T> {
        result.map_err(|problem| self.0.push(problem)).ok()
    }

    /// Resolves each entry of a list, and returns the valid ones.
    pub(crate) fn each<I, T>(
        &mut self,
        entries: impl IntoIterator<Item = I>,
        mut resolve: impl FnMut(I) -> Checked<T>,
    ) -> Vec<T> {
        entries.into_iter().filter_map(|entry| self.keep(resolve(entry))).collect()
    }
}

#[derive(Clone, Copy, Debug)]
enum Link<'a> {
    /// The name of a field in Rust.
    Field(&'a str),
    Key(&'a str),
    Index(usize),
}

/// The path of a value. The deepest one is `producers[0].send[0].headers[0].key`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Location<'a>([Option<Link<'a>>; 7]);

impl<'a> Location<'a> {
    fn then(mut self, link: Link<'a>) -> Self {
        let free = self.0.iter_mut().find(|slot| slot.is_none());
        *free.expect("no key is nested more deeply") = Some(link);
        self
    }

    pub(crate) fn path(self) -> KeyPath {
        let step = |link| match link {
            Link::Field(name) => {
                Step::Key(name.trim_start_matches("r#").trim_end_matches('_').replace('_', "-"))
            }
            Link::Key(key) => key.into(),
            Link::Index(index) => Step::Index(index),
        };
        self.0.into_iter().flatten().map(step).collect()
    }

    /// Returns the key that holds the value or its list.
    pub(crate) fn key(self) -> String {
        let key = |step| if let Step::Key(key) = step { Some(key) } else { None };
        self.path().into_iter().rev().find_map(key).unwrap_or_default()
    }

    pub(crate) fn error(self, message: impl Into<String>) -> Problem {
        Problem { path: self.path(), ..Problem::new(message) }
    }

    /// Moves a problem here.
    pub(crate) fn error_from(self, problem: Problem) -> Problem {
        Problem { path: self.path(), ..problem }
    }
}

/// A value of a scenario file with its location. [`key!`] selects a field.
#[derive(Debug)]
pub(crate) struct At<'a, T> {
    pub value: &'a T,
    pub location: Location<'a>,
}

pub(crate) type Text<'a> = At<'a, String>;

/// `key!(table.field)` returns a field of an [`At`]. `key!(table.field?)` returns an optional field
/// if it is set.
macro_rules! key {
    ($table:ident.$field:ident) => {
        $table.field(stringify!($field), &$table.value.$field)
    };
    ($table:ident.$field:ident?) => {
        $table.value.$field.as_ref().map(|value| $table.field(stringify!($field), value))
    };
}

/// Returns the locations of the listed optional fields that are set.
macro_rules! given {
    ($table:ident: $($field:ident),+) => {
        [$($crate::problem::key!($table.$field?).map(|key| key.location)),+].into_iter().flatten()
    };
}

pub(crate) use {given, key};

impl<T> Clone for At<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for At<'_, T> {}

impl<T> Deref for At<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.value
    }
}

impl<'a, T> At<'a, T> {
    pub(crate) fn root(value: &'a T) -> Self {
        Self { value, location: Location::default() }
    }

    pub(crate) fn field<U>(&self, name: &'a str, value: &'a U) -> At<'a, U> {
        At { value, location: self.location.then(Link::Field(name)) }
    }

    /// Returns the location of a key that is chosen at run time.
    pub(crate) fn named(&self, key: &'a str) -> Location<'a> {
        self.location.then(Link::Key(key))
    }

    /// Returns a part of the value that has no location of its own.
    pub(crate) fn part<U>(&self, value: &'a U) -> At<'a, U> {
        At { value, location: self.location }
    }

    pub(crate) fn key(&self) -> String {
        self.location.key()
    }

    pub(crate) fn error(&self, message: impl Into<String>) -> Problem {
        self.location.error(message)
    }

    pub(crate) fn items<U: 'a>(&self) -> impl Iterator<Item = At<'a, U>> + Clone + use<'a, T, U>
    where
        T: AsRef<[U]>,
    {
        let location = self.location;
        let items = self.value.as_ref().iter().enumerate();
        items.map(move |(index, value)| At { value, location: location.then(Link::Index(index)) })
    }
}

impl<'a, T> At<'a, IndexMap<String, T>> {
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&'a str, At<'a, T>)> + use<'a, T> {
        let location = self.location;
        self.value.iter().map(move |(key, value)| {
            (key.as_str(), At { value, location: location.then(Link::Key(key)) })
        })
    }
}

impl AsRef<[String]> for OneOrMore {
    fn as_ref(&self) -> &[String] {
        &self.0
    }
}
