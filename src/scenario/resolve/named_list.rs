//! A list whose entries can be looked up by name, so that parsing does not take quadratic time for
//! a scenario with many names.

use std::collections::BTreeMap;

/// Named values in the order of their definition. If a name is defined twice, the first definition
/// is used.
#[derive(Clone, Debug)]
pub(crate) struct NamedList<T> {
    entries: Vec<(String, T)>,
    /// The position of each name in `entries`.
    positions: BTreeMap<String, usize>,
}

impl<T> NamedList<T> {
    pub(crate) fn get(&self, name: &str) -> Option<&T> {
        self.entries.get(*self.positions.get(name)?).map(|(_, value)| value)
    }

    pub(crate) fn get_mut(&mut self, name: &str) -> Option<&mut T> {
        self.entries.get_mut(*self.positions.get(name)?).map(|(_, value)| value)
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.positions.contains_key(name)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> + Clone {
        self.entries.iter().map(|(name, _)| name.as_str())
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &T> + Clone {
        self.entries.iter().map(|(_, value)| value)
    }

    /// Appends an entry, unless the list already has an entry with this name.
    pub(crate) fn add(&mut self, name: String, value: T) {
        if !self.contains(&name) {
            self.positions.insert(name.clone(), self.entries.len());
            self.entries.push((name, value));
        }
    }
}

impl<T> Default for NamedList<T> {
    fn default() -> Self {
        Self { entries: Vec::new(), positions: BTreeMap::new() }
    }
}

impl<T> FromIterator<(String, T)> for NamedList<T> {
    fn from_iter<I: IntoIterator<Item = (String, T)>>(entries: I) -> Self {
        let mut list = Self::default();
        entries.into_iter().for_each(|(name, value)| list.add(name, value));
        list
    }
}
