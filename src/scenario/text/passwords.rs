//! Replaces the values of password settings in a scenario's text with `[hidden]`.
//!
//! Traces, sessions, results files and shrunk scenarios all contain the text of their scenario. The
//! reader therefore hides the passwords before it reads anything else. No password setting affects
//! the simulation, so the run stays the same.

use toml_edit::Value;

use super::{Tree, syntax, write};
use crate::error::SourceText;
use tribunal_model::config::known::{HIDDEN, is_password};

/// The keys whose values are tables of configuration keys or settings.
const SETTING_TABLES: [&str; 4] = ["config", "set", "try", "except"];
/// The keys whose values are admin commands, in `[[admin]]` and in `[[faults]]`.
const COMMAND_KEYS: [&str; 2] = ["do", "admin"];

/// Returns a scenario's text with its passwords hidden. Text that is not valid TOML is returned
/// unchanged.
#[doc(hidden)]
pub fn without_passwords(text: String) -> String {
    let Ok(parsed) = syntax::parse(SourceText::new("scenario", &text)) else { return text };
    let tree = syntax::tree(&parsed);
    let mut hidden = tree.clone();
    if hide_passwords(&mut hidden) { write::patch(parsed, &tree, &hidden) } else { text }
}

/// Returns whether there was a password to hide.
pub(super) fn hide_passwords(table: &mut Tree) -> bool {
    let varies_password = table.get("setting").and_then(Value::as_str).is_some_and(is_password);
    let mut has_changed = false;
    for (key, value) in table.iter_mut() {
        has_changed |= match key.get() {
            "values" if varies_password => hide(value),
            key if SETTING_TABLES.contains(&key) => search_settings("", value),
            key => search(key, value),
        };
    }
    has_changed
}

fn search(key: &str, value: &mut Value) -> bool {
    match value {
        Value::InlineTable(table) => hide_passwords(table),
        Value::Array(items) => {
            items.iter_mut().fold(false, |found, item| search(key, item) | found)
        }
        Value::String(command) if COMMAND_KEYS.contains(&key) => {
            hide_in_command(command.value()).map(|hidden| *value = hidden.into()).is_some()
        }
        _ => false,
    }
}

/// A key without quotes is a path of tables, and `name` is the part of it that leads to `value`.
fn search_settings(name: &str, value: &mut Value) -> bool {
    let Value::InlineTable(table) = value else { return is_password(name) && hide(value) };
    let mut has_changed = false;
    for (key, value) in table.iter_mut() {
        let name = format!("{name}.{}", key.get());
        has_changed |= search_settings(name.trim_start_matches('.'), value);
    }
    has_changed
}

fn hide(value: &mut Value) -> bool {
    match value {
        Value::Array(items) => items.iter_mut().fold(false, |found, item| hide(item) | found),
        Value::String(text) if text.value() == HIDDEN => false,
        _ => {
            *value = HIDDEN.into();
            true
        }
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
