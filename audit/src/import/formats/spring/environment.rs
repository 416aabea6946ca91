//! Looks up properties with Spring's relaxed binding, and resolves their placeholders.

use std::cell::Cell;
use std::rc::Rc;

use crate::import::inventory::Entry;
use tribunal_core::sorted::SortedMap;

/// The maximum number of placeholders that are resolved in one value, which also ends circular
/// references.
const REPLACEMENTS_MAX: u32 = 32;
/// A longer value is not expanded or inserted. No simulated setting has such a value.
const VALUE_BYTES_MAX: usize = 4_096;
const STEPS_MAX: usize = 10_000_000;
const BYTES_PER_STEP: usize = 64;

/// Limits the total work, which could otherwise grow with the product of services, profiles,
/// documents and placeholders.
#[derive(Clone, Default)]
pub(super) struct Budget(Rc<Cell<usize>>);

impl Budget {
    /// Counts steps, and returns whether the work may continue.
    pub fn spend(&self, steps: usize) -> bool {
        self.0.set(self.0.get().saturating_add(steps));
        !self.is_exhausted()
    }

    pub fn is_exhausted(&self) -> bool {
        self.0.get() > STEPS_MAX
    }
}

/// Converts `a[b]` and `a.[b]` to `a.b`.
fn dotted(key: &str) -> String {
    key.replace(".[", ".").replace('[', ".").replace(']', "")
}

/// Returns the form in which `group-id`, `groupId` and `group_id` are equal.
pub(super) fn uniform(key: &str) -> String {
    dotted(key).replace(['-', '_'], "").to_lowercase()
}

/// One document of a file, or one set of variables.
pub(super) struct Source {
    /// The entries by the key as it is written.
    entries: SortedMap<String, Entry>,
    /// The first written key for each uniform name.
    spellings: SortedMap<String, String>,
    is_variables: bool,
    /// The number of steps that a pass over all entries takes.
    pub steps: usize,
}

impl Source {
    pub fn from_properties(entries: Vec<Entry>) -> Rc<Self> {
        Self::index(entries, false)
    }

    pub fn from_variables(entries: Vec<Entry>) -> Rc<Self> {
        Self::index(entries, true)
    }

    fn index(entries: Vec<Entry>, is_variables: bool) -> Rc<Self> {
        let mut source =
            Self { entries: SortedMap::new(), spellings: SortedMap::new(), is_variables, steps: 1 };
        for entry in entries {
            source.steps += 1 + (entry.key.len() + entry.value.len()) / BYTES_PER_STEP;
            let name = uniform(&source.property_name(&entry));
            let is_exact = name == entry.key;
            let spelling = source.spellings.entry(name).or_insert_with(|| entry.key.clone());
            if is_exact && spelling.eq_ignore_ascii_case(&entry.key) {
                spelling.clone_from(&entry.key);
            }
            source.entries.insert(entry.key.clone(), entry);
        }
        Rc::new(source)
    }

    /// Returns the dotted name of the property that an entry of this source sets.
    pub fn property_name(&self, entry: &Entry) -> String {
        if self.is_variables {
            dotted(&entry.key).replace('_', ".").to_lowercase()
        } else {
            dotted(&entry.key)
        }
    }

    /// Returns the entries whose uniform names start with `prefix`, together with those names.
    pub fn with_prefix<'s>(
        &'s self,
        prefix: &'s str,
    ) -> impl Iterator<Item = (&'s str, &'s Entry)> {
        let names = self
            .spellings
            .range(prefix.to_owned()..)
            .take_while(move |(name, _)| name.starts_with(prefix));
        names.filter_map(|(name, key)| Some((name.as_str(), self.entries.get(key)?)))
    }

    pub fn has_prefix(&self, prefix: &str) -> bool {
        self.with_prefix(prefix).next().is_some()
    }

    /// Returns a property. Only a name in lowercase with hyphens matches other spellings.
    pub fn get(&self, name: &str) -> Option<&Entry> {
        if let Some(entry) = self.entries.get(name) {
            return Some(entry);
        }
        let is_canonical = !name.contains(|ch: char| ch.is_uppercase() || ch == '_');
        let mut key = if is_canonical { self.spellings.get(&uniform(name)) } else { None };
        if key.is_none() && self.is_variables {
            key = self.spellings.get(&uniform(&name.replace(['-', '_'], ".")));
        }
        self.entries.get(key?)
    }

    /// Returns a property, or its indexed elements.
    pub fn elements(&self, name: &str) -> Vec<&Entry> {
        match self.get(name) {
            Some(entry) => vec![entry],
            None => (0..self.entries.len())
                .map_while(|index| self.get(&format!("{name}[{index}]")))
                .collect(),
        }
    }
}

/// The property sources of an application, with the highest precedence first.
#[derive(Clone, Default)]
pub(super) struct Environment {
    pub sources: Vec<Rc<Source>>,
    pub budget: Budget,
}

impl Environment {
    /// Returns this environment with one more property, which has the highest precedence.
    pub fn with_property(&self, entry: Entry) -> Self {
        let mut environment = self.clone();
        environment.sources.insert(0, Source::from_properties(vec![entry]));
        environment
    }

    pub fn has_prefix(&self, prefix: &str) -> bool {
        self.sources.iter().any(|source| source.has_prefix(prefix))
    }

    fn search(&self, name: &str) -> impl Iterator<Item = &Rc<Source>> {
        self.sources.iter().take_while(|_| self.budget.spend(1 + name.len() / BYTES_PER_STEP))
    }

    fn unresolved(&self, name: &str) -> Option<&Entry> {
        self.search(name).find_map(|source| source.get(name))
    }

    /// Returns the resolved value of a property, unless the value is empty.
    pub fn get(&self, name: &str) -> Option<Entry> {
        Some(self.resolve(self.unresolved(name)?)).filter(|entry| !entry.value.is_empty())
    }

    /// Returns the items of a list. Spring takes the whole list from one source.
    pub fn list(&self, name: &str) -> Vec<Entry> {
        let source = self.search(name).find(|source| !source.elements(name).is_empty());
        source.map(|source| self.list_in(source, name)).unwrap_or_default()
    }

    pub fn list_in(&self, source: &Source, name: &str) -> Vec<Entry> {
        let mut items = Vec::new();
        for element in source.elements(name) {
            let Entry { value, default_source, .. } = self.resolve(element);
            for item in value
                .split(',')
                .take_while(|_| self.budget.spend(10))
                .filter(|item| !item.trim().is_empty())
            {
                items.push(Entry {
                    default_source: default_source.clone(),
                    ..Entry::new("", item, element.location.clone())
                });
            }
        }
        items
    }

    /// Returns the entries of a map under their keys. Spring merges a map from all sources, and
    /// keeps the spelling of its keys.
    pub fn map(&self, name: &str) -> SortedMap<String, Entry> {
        let prefix = format!("{name}.");
        let mut map = SortedMap::new();
        let mut winners = SortedMap::new();
        for source in &self.sources {
            for (uniform_name, entry) in source.with_prefix(&prefix) {
                let property = source.property_name(entry);
                let key =
                    property.splitn(prefix.split('.').count(), '.').last().unwrap_or_default();
                // The value of a key is still found with relaxed binding, so `ACKS` overrides
                // `acks`.
                let winner = *winners.entry(uniform_name).or_insert(entry);
                map.entry(key.to_owned()).or_insert_with(|| self.resolve(winner).with_key(key));
            }
        }
        map
    }

    /// Replaces `${name}` and `${name:default}`. If a single placeholder supplies the value, the
    /// entry gets that value's location.
    pub fn resolve(&self, entry: &Entry) -> Entry {
        let mut expansion =
            Expansion { environment: self, remaining: REPLACEMENTS_MAX, result: entry.clone() };
        let value = expansion.expand(&entry.value, true).trim().to_owned();
        Entry { value, ..expansion.result }
    }
}

struct Expansion<'e> {
    environment: &'e Environment,
    remaining: u32,
    result: Entry,
}

impl Expansion<'_> {
    fn expand(&mut self, mut rest: &str, is_whole_value: bool) -> String {
        let mut text = String::new();
        while self.environment.budget.spend(rest.len() / BYTES_PER_STEP)
            && self.remaining > 0
            && rest.len() <= VALUE_BYTES_MAX
        {
            let Some((before, after)) = rest.split_once("${") else { break };
            let Some((placeholder, tail)) = split_outside_braces(after, '}') else { break };
            self.remaining -= 1;
            text += before;
            text +=
                &self.replace(placeholder, is_whole_value && text.is_empty() && tail.is_empty());
            rest = tail;
        }
        text + rest
    }

    fn replace(&mut self, placeholder: &str, is_whole_value: bool) -> String {
        let parts = split_outside_braces(placeholder, ':');
        let written_name = parts.map_or(placeholder, |(name, _)| name);
        let name = self.expand(written_name, false);
        // Messages print the name of a placeholder, so it must not contain the value of another
        // property.
        match (self.environment.unresolved(&name), parts) {
            (Some(entry), _) if entry.value.len() <= VALUE_BYTES_MAX => {
                if is_whole_value {
                    self.result.location = entry.location.clone();
                }
                self.result.default_source.clone_from(&entry.default_source);
                self.expand(&entry.value, is_whole_value)
            }
            (None, Some((_, default))) => {
                let value = self.expand(default, is_whole_value);
                self.result.default_source =
                    Some(super::printable(written_name, "NAME").to_owned());
                value
            }
            _ => format!("${{{written_name}}}"),
        }
    }
}

fn split_outside_braces(text: &str, separator: char) -> Option<(&str, &str)> {
    let mut depth = 0_usize;
    text.split_once(|ch| {
        let is_separator = depth == 0 && ch == separator;
        depth = (depth + usize::from(ch == '{')).saturating_sub(usize::from(ch == '}'));
        is_separator
    })
}
