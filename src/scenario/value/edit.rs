//! The editor for scenarios, which reads and changes the nested values of a [`Document`].
//!
//! An edit preserves the other values but not their layout: it may drop comments and replace table
//! headers with inline tables. A program that edits a scenario therefore prints the result in a
//! fixed layout, such as [`Document::sorted_text`].
//!
//! A nested value is returned as a cheap copy, and an edit takes time in proportion to the length
//! of the list or table that it changes.

use std::collections::BTreeMap;

use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::format::document::syntax_error;
use crate::value::{Document, Literal, Value};

/// Returns whether two documents have the same values, regardless of their order and spelling.
#[must_use]
pub fn same_values(first: &Document, second: &Document) -> bool {
    first.root == second.root
}

#[doc(hidden)]
impl Document {
    /// Like [`Document::parse`], but discards the layout and rejects integers that do not fit in an
    /// `i64`.
    pub fn parse_values(text: &str, name: &str) -> ParseResult<Self> {
        Self::from_values(
            &text.parse().map_err(|error| syntax_error(SourceText::new(name, text), &error))?,
        )
    }

    /// Prints the values in the layout of the `toml` crate, which sorts the keys and uses table
    /// headers. If an integer does not fit in an `i64`, the document keeps its own layout.
    pub fn sorted_text(&self) -> String {
        self.to_table().map_or_else(|| self.text().to_owned(), |table| table.to_string())
    }

    /// Returns a copy that has the layout of [`Document::sorted_text`].
    pub fn sorted(&self) -> ParseResult<Self> {
        Self::parse(&self.sorted_text(), "scenario").map_err(ScenarioError::in_generated_text)
    }

    /// Returns the top-level keys in alphabetical order.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.root.sorted().into_iter().map(|(key, _)| &*key.name)
    }

    /// Returns the top-level keys in alphabetical order, with their values.
    pub fn entries(&self) -> impl Iterator<Item = (&str, Literal)> {
        self.root.sorted().into_iter().map(|(key, value)| (&*key.name, value.clone()))
    }

    pub fn get(&self, key: &str) -> Option<Literal> {
        self.root.get(key).cloned()
    }

    pub fn table(&self, key: &str) -> Option<Self> {
        self.root.get(key)?.to_document()
    }

    /// Returns the elements of a list. The result is empty if the key is missing or does not hold a
    /// list.
    pub fn list(&self, list: &str) -> Vec<Literal> {
        self.items(list).to_vec()
    }

    /// Returns the tables of a list such as `[[faults]]`.
    pub fn tables(&self, list: &str) -> impl Iterator<Item = Self> + use<'_> {
        self.items(list).iter().filter_map(Literal::to_document)
    }

    /// Returns the string under `key` in each table of a list, such as the `id` of each producer.
    pub fn names(&self, list: &str, key: &str) -> Vec<String> {
        let names = self.items(list).iter().filter_map(|table| table.value.get(key)?.as_str());
        names.map(str::to_owned).collect()
    }

    /// Returns the first table of a list that has the string `name` under `key`.
    pub fn find_table(&self, list: &str, key: &str, name: &str) -> Option<Self> {
        self.tables(list).find(|table| table.string(key) == Some(name))
    }

    /// Returns the length of a list, or 0 if the key is missing or does not hold a list.
    pub fn count(&self, list: &str) -> usize {
        self.items(list).len()
    }

    fn items(&self, list: &str) -> &[Literal] {
        self.root.get(list).and_then(|list| list.value.as_array()).unwrap_or_default()
    }

    /// Like [`Document::with`], but also accepts a document that has table headers or dotted keys.
    pub fn set(&mut self, key: &str, value: impl Into<Literal>) {
        let is_inline = !self.root.values().any(|value| self.is_scattered(value));
        let document =
            if is_inline && !self.has_header() { std::mem::take(self) } else { self.without(&[]) };
        *self = document.with(key, value);
    }

    /// Sets a key unless the document already has that key.
    pub fn set_default(&mut self, key: &str, value: impl Into<Literal>) {
        if !self.has(key) {
            self.set(key, value);
        }
    }

    /// Sets a list, or removes the key if the list is empty.
    pub fn set_list(&mut self, list: &str, items: Vec<impl Into<Literal>>) {
        if items.is_empty() { self.remove(list) } else { self.set(list, items) }
    }

    /// Copies keys from `source`. If `source` lacks one of the keys, that key is removed.
    pub fn copy_keys(&mut self, source: &Self, keys: &[&str]) {
        for key in keys {
            match source.get(key) {
                Some(value) => self.set(key, value),
                None => self.remove(key),
            }
        }
    }

    pub fn remove(&mut self, key: &str) {
        if self.has(key) {
            *self = self.without(&[key]);
        }
    }

    /// Removes the top-level keys for which `keep` returns `false`.
    pub fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        let removed: Vec<&str> = self.keys().filter(|key| !keep(key)).collect();
        if !removed.is_empty() {
            *self = self.without(&removed);
        }
    }

    /// Appends tables to a list. A missing list is created unless there are no tables.
    pub fn append(&mut self, list: &str, tables: impl IntoIterator<Item = Self>) {
        let mut items = self.list(list);
        items.extend(tables.into_iter().map(Literal::from));
        if !items.is_empty() {
            self.set(list, items);
        }
    }

    /// Edits a nested table. If the key does not hold a table, `edit` starts from an empty table.
    pub fn edit_table(&mut self, key: &str, edit: impl FnOnce(&mut Self)) {
        let mut table = self.table(key).unwrap_or_default();
        edit(&mut table);
        self.set(key, table);
    }

    /// Like [`Document::edit_table`], but does nothing if the key does not hold a table.
    pub fn edit_existing_table(&mut self, key: &str, edit: impl FnOnce(&mut Self)) {
        if self.root.get(key).is_some_and(Literal::is_table) {
            self.edit_table(key, edit);
        }
    }

    /// Edits the table at `index` in a list, if that table exists.
    pub fn edit_table_at(&mut self, list: &str, index: usize, edit: impl FnOnce(&mut Self)) {
        let mut items = self.list(list);
        if let Some(item) = items.get_mut(index)
            && let Some(mut table) = item.to_document()
        {
            edit(&mut table);
            *item = table.into();
            self.set(list, items);
        }
    }

    /// Edits each table of a list in order.
    pub fn edit_tables(&mut self, list: &str, mut edit: impl FnMut(&mut Self)) {
        self.retain_tables(list, |table| {
            edit(table);
            true
        });
    }

    /// Like [`Document::edit_tables`], but removes the tables for which `keep` returns `false`.
    pub fn retain_tables(&mut self, list: &str, mut keep: impl FnMut(&mut Self) -> bool) {
        self.retain_items(list, |item| {
            let Some(mut table) = item.to_document() else { return true };
            let is_kept = keep(&mut table);
            *item = table.into();
            is_kept
        });
    }

    /// Removes the elements of a list for which `keep` returns `false`. The key remains even if the
    /// list becomes empty.
    pub fn retain_items(&mut self, list: &str, keep: impl FnMut(&mut Literal) -> bool) {
        let mut items = self.list(list);
        if !items.is_empty() {
            items.retain_mut(keep);
            self.set(list, items);
        }
    }

    /// Combines documents in order. If a key is repeated, tables are merged, lists are extended and
    /// any other value is replaced.
    pub(crate) fn merged(parts: &[Self]) -> Self {
        let mut by_key: BTreeMap<&str, Vec<Literal>> = BTreeMap::new();
        for (key, value) in parts.iter().flat_map(Self::entries) {
            let values = by_key.entry(key).or_default();
            match (values.last().map(|last| &last.value), &value.value) {
                (Some(Value::Table(_)), Value::Table(_))
                | (Some(Value::Array(_)), Value::Array(_)) => values.push(value),
                _ => *values = vec![value],
            }
        }
        let mut merged = Self::default();
        for (key, values) in by_key {
            let value: Literal = match values.as_slice() {
                [only] => only.clone(),
                [first, ..] if first.is_table() => Self::merged(
                    &values.iter().filter_map(Literal::to_document).collect::<Vec<_>>(),
                )
                .into(),
                lists => {
                    lists.iter().filter_map(Literal::to_list).flatten().collect::<Vec<_>>().into()
                }
            };
            merged = merged.with(key, value);
        }
        merged
    }
}

#[doc(hidden)]
impl Literal {
    pub fn as_str(&self) -> Option<&str> {
        self.value.as_str()
    }

    pub fn to_document(&self) -> Option<Document> {
        Some(Document::from_entries(self.value.as_table()?.sorted()))
    }

    pub fn to_list(&self) -> Option<Vec<Self>> {
        Some(self.value.as_array()?.to_vec())
    }

    pub fn is_table(&self) -> bool {
        self.value.as_table().is_some()
    }

    /// Like [`Document::sorted_text`], but prints tables inline.
    pub fn sorted_text(&self) -> String {
        self.value.to_toml().map_or_else(|| self.to_text(), |value| value.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Document {
        Document::parse(text, "test").expect("the text is valid TOML")
    }

    #[test]
    fn edits_tables_in_every_layout() {
        let expected = parse(
            "seed = 1\ncluster = { config = { a = 1.5, 'b.c' = 2 } }\n\
             faults = [{ at = '2s' }, { at = '3s' }]",
        );
        for text in [
            "cluster = { config.a = 1.5 }\nfaults = [{ at = '1s' }, { at = '2s' }] # comment",
            "faults = [{ at = '1s' }, { at = '2s' }]\n[cluster.config]\na = 1.5",
            "cluster.config.a = 1.5\n[[faults]]\nat = '1s'\n[[faults]]\nat = '2s'",
        ] {
            let mut document = parse(text);
            document.set("seed", 1);
            document.edit_table("cluster", |cluster| {
                cluster.edit_table("config", |config| config.set("b.c", 2));
            });
            document.edit_existing_table("chaos", |chaos| chaos.set("until", "1s"));
            document.retain_tables("faults", |fault| fault.string("at") != Some("1s"));

            document.append("faults", [Document::from_entry("at", "3s")]);

            assert_eq!(document.sorted_text(), expected.sorted_text(), "{text}");
        }
    }

    #[test]
    fn merges_tables_and_extends_lists() {
        let parts = ["a = { x = 1, y = [1] }\nb = [1]", "a = { x = 2, y = [2] }\nb = 2", "b = [3]"]
            .map(parse);
        assert_eq!(Document::merged(&parts).one_line(), "a = { x = 2, y = [1, 2] }, b = [3]");
    }

    #[test]
    fn prints_integers_beyond_i64_unchanged() {
        assert_eq!(Literal::number("0x10").sorted_text(), "16");
        assert_eq!(Literal::number("0xffffffffffffffff").sorted_text(), "0xffffffffffffffff");
    }
}
