//! Replaces the values of password settings in a scenario's text with `[hidden]`.
//!
//! Traces, sessions, results files and shrunk scenarios all contain the text of their scenario. The
//! parser therefore hides the passwords before it reads anything else. No password setting affects
//! the simulation, so the run stays the same.

use std::ops::Range;

use crate::error::SourceText;
use crate::value::{Literal, Table, Value, parse_table};
use tribunal_model::config::known::{HIDDEN, is_password};
use tribunal_model::sorted::StableSort;

/// The keys whose values are tables of configuration keys or settings.
const SETTING_TABLES: [&str; 3] = ["config", "set", "try"];
/// The keys whose values are admin commands, in `[[admin]]` and in `[[faults]]`.
const COMMAND_KEYS: [&str; 2] = ["do", "admin"];

/// The location of a TOML value, and the string that replaces the value.
type Replacement = (Range<usize>, String);

/// Returns a scenario's text with its passwords hidden. Text that is not valid TOML is returned
/// unchanged.
#[doc(hidden)]
pub fn without_passwords(text: String) -> String {
    let hidden = parse_table(SourceText::new("scenario", &text))
        .ok()
        .and_then(|document| hide_passwords(&text, &document));
    hidden.unwrap_or(text)
}

/// Returns the text of `document` with its passwords hidden, or `None` if there is nothing to hide.
pub(crate) fn hide_passwords(text: &str, document: &Table) -> Option<String> {
    let mut found = Vec::new();
    search_table("", document, &mut found);
    if found.is_empty() {
        return None;
    }
    found.stable_sort_by_key(|(span, _)| span.start);
    let (mut hidden, mut copied) = (String::with_capacity(text.len()), 0);
    for (span, value) in found {
        hidden += text.get(copied..span.start)?;
        // Keep the line numbers of the following keys. A backslash at the end of a line removes the
        // line breaks from the string.
        let newlines = "\n".repeat(text.get(span.clone())?.matches('\n').count());
        hidden += &if value == HIDDEN && !newlines.is_empty() {
            format!("\"\"\"{HIDDEN}\\{newlines}\"\"\"")
        } else {
            toml::Value::String(value).to_string()
        };
        copied = span.end;
    }
    Some(hidden + text.get(copied..)?)
}

/// Searches a table that is the value of `key`.
fn search_table(key: &str, table: &Table, found: &mut Vec<Replacement>) {
    let varies_password = key == "vary"
        && table.iter().any(|(name, value)| {
            &*name.name == "setting" && value.as_str().is_some_and(is_password)
        });
    for (name, value) in table.iter() {
        let name: &str = &name.name;
        if (SETTING_TABLES.contains(&key) && is_password(name))
            || (varies_password && name == "values")
        {
            hide(value, found);
        } else {
            search(name, value, found);
        }
    }
}

fn search(key: &str, value: &Literal, found: &mut Vec<Replacement>) {
    match &value.value {
        Value::Table(table) => search_table(key, table, found),
        Value::Array(items) => items.iter().for_each(|item| search(key, item, found)),
        Value::String(command) if COMMAND_KEYS.contains(&key) => {
            found.extend(hide_in_command(command).map(|command| (value.span.clone(), command)));
        }
        _ => {}
    }
}

fn hide(value: &Literal, found: &mut Vec<Replacement>) {
    match &value.value {
        Value::Array(items) => items.iter().for_each(|item| hide(item, found)),
        // The parser rejects a table as the value of a setting.
        Value::Table(_) => {}
        Value::String(text) if &**text == HIDDEN => {}
        _ => found.push((value.span.clone(), HIDDEN.to_owned())),
    }
}

/// Hides the passwords in the `KEY=VALUE` words of an admin command. Returns `None` if there is
/// nothing to hide.
fn hide_in_command(command: &str) -> Option<String> {
    fn password_key(token: &str) -> Option<&str> {
        token
            .split_once('=')
            .filter(|(key, value)| *value != HIDDEN && is_password(key))
            .map(|(key, _)| key)
    }
    command.split_whitespace().find_map(password_key)?;
    let hidden = |token: &str| {
        password_key(token).map_or_else(|| token.to_owned(), |key| format!("{key}={HIDDEN}"))
    };
    Some(command.split_whitespace().map(hidden).collect::<Vec<_>>().join(" "))
}
