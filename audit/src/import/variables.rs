//! Replaces placeholders such as `${NAME}`, and recognizes the placeholders that remain.
//!
//! The values come from `--var` and from the files. The environment of the process is never read,
//! so the same files always give the same scenario, and no secret can enter from there.

use super::inventory::{Entry, Location};
use tribunal_core::sorted::SortedMap;

/// The maximum number of placeholders that are replaced in one value, which also ends circular
/// references.
const REPLACEMENTS_MAX: u32 = 32;
/// A longer value of a variable is not inserted. No simulated setting has such a value.
const VALUE_BYTES_MAX: usize = 1_024;

#[derive(Clone, Debug, Default)]
pub(super) struct Variables(SortedMap<String, String>);

impl Variables {
    pub fn new(values: &[(String, String)]) -> Self {
        Self(values.iter().cloned().collect())
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| value.len() <= VALUE_BYTES_MAX)
    }

    /// Returns the names and the values.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &String)> {
        self.0.iter()
    }

    /// Creates an entry whose value has its placeholders replaced: `${NAME}`, `${NAME:-default}`
    /// and Kafka's `${env:NAME}`.
    pub fn entry(&self, key: &str, value: &str, location: Location) -> Entry {
        let mut expansion =
            Expansion { variables: self, budget: REPLACEMENTS_MAX, default_source: None };
        let value = expansion.expand(value);
        Entry { default_source: expansion.default_source, ..Entry::new(key, &value, location) }
    }
}

struct Expansion<'v> {
    variables: &'v Variables,

    budget: u32,
    default_source: Option<String>,
}

impl Expansion<'_> {
    fn expand(&mut self, mut rest: &str) -> String {
        let mut out = String::new();
        while let Some((before, after)) = rest.split_once('$').filter(|_| self.budget > 0) {
            out += before;
            self.budget -= 1;
            if let Some((inner, tail)) = after.strip_prefix('{').and_then(up_to_closing_brace) {
                out += &self.replace(inner).unwrap_or_else(|| format!("${{{inner}}}"));
                rest = tail;
            } else {
                out.push('$');
                rest = after;
            }
        }
        out + rest
    }

    fn replace(&mut self, inner: &str) -> Option<String> {
        let inner = inner.strip_prefix("env:").unwrap_or(inner);
        let is_name_char = |ch: char| is_name_char(ch) || ch == '.';
        let (name, rest) =
            inner.split_at(inner.find(|ch| !is_name_char(ch)).unwrap_or(inner.len()));
        let default =
            rest.strip_prefix(":-").or(rest.strip_prefix(":=")).or(rest.strip_prefix('-'));
        match self.variables.get(name) {
            Some(value) => Some(value.to_owned()),
            None => {
                let value = self.expand(default?);
                self.default_source = Some(name.to_owned());
                Some(value)
            }
        }
    }
}

fn is_name_char(ch: char) -> bool {
    ch.is_ascii_alphanumeric() || ch == '_'
}

/// Splits a text after the variable name that it starts with.
pub(super) fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|ch| !is_name_char(ch)).unwrap_or(text.len()))
}

/// Splits the text after an opening brace at the matching closing brace.
pub(super) fn up_to_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1_usize;
    let end = text.find(|ch| {
        depth = depth + usize::from(ch == '{') - usize::from(ch == '}');
        depth == 0
    })?;
    Some((text.get(..end)?, text.get(end + 1..)?))
}

/// A placeholder that remains in a value.
pub(super) enum Placeholder<'t> {
    /// `${NAME}`, which `--var` can supply.
    Variable(&'t str),
    /// A placeholder of another tool, such as `{{ name }}`, `%NAME%` or `<name>`.
    Template,
}

pub(super) fn placeholder_in(value: &str) -> Option<Placeholder<'_>> {
    if let Some((_, rest)) = value.split_once("${") {
        let rest = rest.strip_prefix("env:").unwrap_or(rest);
        let (name, tail) = rest.split_at(
            rest.find(|ch| !is_name_char(ch) && !matches!(ch, '.' | '-')).unwrap_or(rest.len()),
        );
        let is_variable = !name.is_empty()
            && name.len() <= 100
            && (tail.starts_with(['}', '?']) || tail.starts_with(":?"));
        return Some(if is_variable { Placeholder::Variable(name) } else { Placeholder::Template });
    }
    let is_enclosed = |(open, close): (char, char)| {
        value.split_once(open).is_some_and(|(_, rest)| rest.contains(close))
    };
    let has_template =
        [('{', '}'), ('<', '>'), ('%', '%'), ('@', '@')].into_iter().any(is_enclosed)
            || value.starts_with('$');
    has_template.then_some(Placeholder::Template)
}
