//! Writes typed values as TOML. Each value records where it was written, so the scenario reader can
//! locate an error without parsing the text.

use std::ops::Range;
use std::sync::Arc;

use super::literal::{Key, Literal, Spelling, Table, Value};

impl Table {
    /// Appends the entries to `text`, one on each line.
    pub(super) fn write_lines(&mut self, text: &mut String) {
        for (key, value) in self.entries_mut() {
            write_entry(key, value, text);
            text.push('\n');
        }
    }

    /// Appends the entries to `text`, separated by commas.
    pub(super) fn write_inline(&mut self, text: &mut String) {
        for (index, (key, value)) in self.entries_mut().iter_mut().enumerate() {
            if index > 0 {
                text.push_str(", ");
            }
            write_entry(key, value, text);
        }
    }
}

fn write_entry(key: &mut Key, value: &mut Literal, text: &mut String) {
    let start = text.len();
    let is_bare = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    match &key.spelling {
        Some(spelling) => text.push_str(spelling),
        None if !key.name.is_empty() && key.name.bytes().all(is_bare) => text.push_str(&key.name),
        None => text.push_str(&quoted(&key.name)),
    }
    key.span = start..text.len();
    text.push_str(" = ");
    value.write(text);
}

impl Literal {
    /// Appends the value to `text`.
    pub(super) fn write(&mut self, text: &mut String) {
        let start = text.len();
        match (&self.spelling, &mut self.value) {
            (Spelling::Verbatim(spelling), value) => {
                text.push_str(spelling);
                Splice { old: 0..self.span.start, length: start, new: None }.nested(value);
            }
            (_, Value::String(string)) => text.push_str(&quoted(string)),
            (_, Value::Integer(number)) => text.push_str(&number.to_string()),
            (_, Value::Float(digits)) => text.push_str(digits),
            (_, Value::Boolean(boolean)) => text.push_str(&boolean.to_string()),
            (_, Value::Datetime(date)) => text.push_str(&date.to_string()),
            (Spelling::Lines, Value::Array(items)) if !items.is_empty() => {
                write_list(items, ["[\n    ", ",\n    ", ",\n]"], text);
            }
            (_, Value::Array(items)) => write_list(items, ["[", ", ", "]"], text),
            (_, Value::Table(table)) => {
                text.push_str("{ ");
                table.write_inline(text);
                text.push_str(" }");
            }
        }
        self.span = start..text.len();
    }

    pub(super) fn to_text(&self) -> String {
        let mut text = String::new();
        self.clone().write(&mut text);
        text
    }
}

fn write_list(items: &mut Arc<Vec<Literal>>, [open, comma, close]: [&str; 3], text: &mut String) {
    text.push_str(open);
    for (index, item) in Arc::make_mut(items).iter_mut().enumerate() {
        if index > 0 {
            text.push_str(comma);
        }
        item.write(text);
    }
    text.push_str(close);
}

pub(super) fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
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

/// Moves the locations of all values by `distance` bytes.
pub(super) fn shift(table: &mut Table, distance: usize) {
    Splice { old: 0..0, length: distance, new: None }.table(table);
}

/// Replaces the value at `old` in both a table and its text.
pub(super) fn replace(table: &mut Table, text: &mut String, old: Range<usize>, mut new: Literal) {
    let rest = text.split_off(old.end);
    text.truncate(old.start);
    new.write(text);
    text.push_str(&rest);
    Splice { old, length: new.span.len(), new: Some((&new, text)) }.table(table);
}

/// Updates values after the text at `old` has been replaced with `length` bytes.
struct Splice<'a> {
    old: Range<usize>,
    length: usize,
    /// The value that replaces the value at `old`, and the new text of the document.
    new: Option<(&'a Literal, &'a str)>,
}

impl Splice<'_> {
    fn span(&self, span: &Range<usize>) -> Range<usize> {
        let adjust = |position: usize| {
            if position < self.old.end { position } else { position - self.old.len() + self.length }
        };
        adjust(span.start)..adjust(span.end)
    }

    fn table(&self, table: &mut Table) {
        for (key, value) in table.entries_mut() {
            key.span = self.span(&key.span);
            self.literal(value);
        }
    }

    fn literal(&self, literal: &mut Literal) {
        let span = self.span(&literal.span);
        if let Some((new, text)) = self.new {
            if literal.span == self.old {
                literal.clone_from(new);
                return;
            }
            if let Spelling::Verbatim(spelling) = &mut literal.spelling
                && literal.span.contains(&self.old.start)
            {
                *spelling = text.get(span.clone()).expect("the value is in the text").into();
            }
        }
        literal.span = span;
        self.nested(&mut literal.value);
    }

    fn nested(&self, value: &mut Value) {
        match value {
            Value::Array(items) => {
                Arc::make_mut(items).iter_mut().for_each(|item| self.literal(item));
            }
            Value::Table(table) => self.table(table),
            _ => {}
        }
    }
}
