//! Writes a tree as TOML, or changes a text so that it has the keys of a tree.

use toml_edit::{Array, ArrayOfTables, Item, Key, Table, TableLike, Value};

use super::Tree;
use super::locate::Lines;
use super::syntax::Parsed;
use tribunal_model::config::known::HIDDEN;

/// Prints a scenario. Each top-level table has a header, and the tables below it are inline.
pub(crate) fn print(tree: &Tree) -> (String, Lines) {
    let mut lines = Vec::new();
    let mut headers = Lines::default();
    let (sections, plain): (Vec<_>, Vec<_>) = tree.iter().partition(|(_, value)| has_header(value));
    lines.extend(plain.into_iter().map(|(key, value)| pair(key, value)));
    for (key, value) in sections {
        let (header, tables) = match value {
            Value::Array(list) => (format!("[[{key}]]"), list.iter().collect()),
            _ => (format!("[{key}]"), vec![value]),
        };
        for table in tables.into_iter().filter_map(Value::as_inline_table) {
            lines.extend([String::new(), header.clone()]);
            let line = u32::try_from(lines.len()).unwrap_or(u32::MAX);
            match key {
                "faults" => headers.faults.push(line),
                "guide" => headers.guide.push(line),
                _ => {}
            }
            table.iter().for_each(|(key, value)| push_lines(&mut lines, key, value));
        }
    }
    (lines.join("\n") + "\n", headers)
}

fn has_header(value: &Value) -> bool {
    value.as_array().map_or(Some(value), |list| list.get(0)).is_some_and(Value::is_inline_table)
}

/// A list of several tables has one table on each line.
fn push_lines(lines: &mut Vec<String>, key: &str, value: &Value) {
    match value.as_array().filter(|list| list.len() > 1 && has_header(value)) {
        Some(list) => {
            lines.push(format!("{} = [", Key::new(key)));
            lines.extend(list.iter().map(|item| format!("    {},", inline(item))));
            lines.push("]".to_owned());
        }
        None => lines.push(pair(key, value)),
    }
}

pub(crate) fn pairs(table: &Tree) -> Vec<String> {
    table.iter().map(|(key, value)| pair(key, value)).collect()
}

pub(crate) fn pair(key: &str, value: &Value) -> String {
    let text = seed(key, value).unwrap_or_else(|| inline(value));
    format!("{} = {text}", Key::new(key).display_repr())
}

/// A seed is written in hexadecimal, as commands print it.
fn seed(key: &str, value: &Value) -> Option<String> {
    match value {
        _ if key != "seed" => None,
        Value::Integer(seed) if *seed.value() >= 0 => Some(format!("{:#x}", seed.value())),
        _ => Some(format!("0x{}", value.as_str()?.strip_prefix('x')?)),
    }
}

/// Writes a value on one line.
pub(crate) fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => toml_writer::ToTomlValue::to_toml_value(
            &toml_writer::TomlStringBuilder::new(text.value()).as_basic(),
        ),
        Value::Integer(number) => number.value().to_string(),
        Value::Float(number) => Value::from(*number.value()).to_string(),
        Value::Boolean(boolean) => boolean.value().to_string(),
        Value::Datetime(date) => date.value().to_string(),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(inline)).join(", ")),
        Value::InlineTable(table) if table.is_empty() => "{}".to_owned(),
        Value::InlineTable(table) => format!("{{ {} }}", pairs(table).join(", ")),
    }
}

/// Returns whether two values are equal, whatever their spelling.
pub(crate) fn is_same(first: &Value, second: &Value) -> bool {
    match (first, second) {
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len() && first.iter().zip(second).all(|(a, b)| is_same(a, b))
        }
        (Value::InlineTable(first), Value::InlineTable(second)) => is_same_table(first, second),
        (Value::String(first), Value::String(second)) => first.value() == second.value(),
        _ => first.type_name() == second.type_name() && inline(first) == inline(second),
    }
}

pub(crate) fn is_same_table(first: &Tree, second: &Tree) -> bool {
    first.len() == second.len()
        && first.iter().all(|(key, value)| second.get(key).is_some_and(|it| is_same(value, it)))
}

/// Changes a text that has the keys `old` so that it has the keys `new`. Every value that stays the
/// same keeps its spelling, its position and its comments.
pub(crate) fn patch(parsed: Parsed, old: &Tree, new: &Tree) -> String {
    let mut document = parsed.into_mut();
    // The comment that opens a file describes the whole file, and not its first key.
    let opening = document.iter_mut().find(|(_, item)| item.is_value()).map(|(mut key, _)| {
        let comment = key.leaf_decor().prefix().and_then(|text| text.as_str()).map(str::to_owned);
        key.leaf_decor_mut().set_prefix("");
        comment.unwrap_or_default()
    });
    patch_table(document.as_table_mut(), old, new, true);
    let text = format!("{}{document}", opening.unwrap_or_default());
    // A large seed is a string only while the text is parsed.
    match new.get("seed").and_then(Value::as_str).and_then(|seed| seed.strip_prefix('x')) {
        Some(digits) => text.replacen(&format!("\"x{digits}\""), &format!("0x{digits}"), 1),
        None => text,
    }
}

fn patch_table(table: &mut dyn TableLike, old: &Tree, new: &Tree, is_root: bool) {
    for (key, _) in old.iter().filter(|(key, _)| !new.contains_key(key)) {
        table.remove(key);
    }
    for (key, value) in new {
        match (table.get_mut(key), old.get(key)) {
            (Some(_), Some(before)) if is_same(before, value) => {}
            (Some(item), Some(before)) => patch_item(item, key, before, value),
            _ if is_root && has_header(value) => {
                table.remove(key);
                table.insert(key, section(value));
            }
            _ => drop(table.insert(key, Item::Value(spelled(key, value)))),
        }
    }
}

fn patch_item(item: &mut Item, key: &str, old: &Value, new: &Value) {
    match (item, old, new) {
        (Item::Value(value), ..) => patch_value(value, key, old, new),
        (Item::Table(table), Value::InlineTable(old), Value::InlineTable(new)) => {
            patch_table(table, old, new, false);
            // An empty table needs a header.
            if new.is_empty() {
                table.set_dotted(false);
                table.set_implicit(false);
            }
        }
        (Item::ArrayOfTables(tables), Value::Array(old), Value::Array(new)) if !new.is_empty() => {
            let mut patched = ArrayOfTables::new();
            for (source, entry) in sources(old, new).into_iter().zip(new) {
                let before = source.and_then(|index| tables.get(index).zip(old.get(index)));
                let mut item = before.map_or_else(|| section(entry), |(it, _)| it.clone().into());
                if let Some((_, before)) = before {
                    patch_item(&mut item, key, before, entry);
                }
                patched.extend(item.into_table());
            }
            *tables = patched;
        }
        (item, ..) => *item = Item::Value(spelled(key, new)),
    }
}

fn patch_value(value: &mut Value, key: &str, old: &Value, new: &Value) {
    match (value, old, new) {
        _ if is_same(old, new) => {}
        (Value::InlineTable(table), Value::InlineTable(old), Value::InlineTable(new)) => {
            patch_table(table, old, new, false);
            if !table.to_string().contains('\n') {
                table.fmt();
            }
            table.set_dotted(table.is_dotted() && !new.is_empty());
        }
        (Value::Array(items), Value::Array(old), Value::Array(new)) if items.len() == old.len() => {
            let is_multiline = items.to_string().contains('\n');
            let written = Vec::from_iter(items.iter().cloned());
            items.clear();
            for (source, entry) in sources(old, new).into_iter().zip(new) {
                let before = source.and_then(|index| written.get(index).zip(old.get(index)));
                let fresh = || spelled("", entry).decorated("\n    ", "");
                let mut item = before.map_or_else(fresh, |(item, _)| item.clone());
                if let Some((_, before)) = before {
                    patch_value(&mut item, "", before, entry);
                }
                items.push_formatted(item);
            }
            if !is_multiline {
                items.fmt();
            }
        }
        (value, ..) => {
            let mut decor = value.decor().clone();
            // Hiding a password must not move the lines to which errors point.
            if new.as_str() == Some(HIDDEN) {
                let breaks =
                    "\n".repeat(value.clone().decorated("", "").to_string().matches('\n').count());
                let suffix = decor.suffix().and_then(|it| it.as_str()).unwrap_or_default();
                decor.set_suffix(breaks + suffix);
            }
            *value = spelled(key, new);
            *value.decor_mut() = decor;
        }
    }
}

/// Returns for each entry of `new` the entry of `old` that it came from. The indexes ascend.
fn sources(old: &Array, new: &Array) -> Vec<Option<usize>> {
    let mut next = 0;
    let mut sources = Vec::new();
    for (index, entry) in new.iter().enumerate() {
        // An entry counts as removed only while the old list has more entries left than the new one.
        let surplus = (old.len() - next).saturating_sub(new.len() - index);
        let is_equal = |candidate: &usize| old.get(*candidate).is_some_and(|it| is_same(it, entry));
        let source = (next..=next + surplus).find(is_equal).unwrap_or(next);
        sources.push((source < old.len()).then_some(source));
        next = old.len().min(source + 1);
    }
    sources
}

/// Returns a value in the layout of [`pair`].
fn spelled(key: &str, value: &Value) -> Value {
    let text = seed(key, value).unwrap_or_else(|| inline(value));
    text.parse().unwrap_or_else(|_| value.clone())
}

/// Returns a table, or a list of tables, with a header.
fn section(value: &Value) -> Item {
    let table = |value: &Value| {
        let keys = value.as_inline_table().into_iter().flatten();
        keys.map(|(key, value)| (key, spelled(key, value))).collect::<Table>()
    };
    match value {
        Value::Array(list) => Item::ArrayOfTables(list.iter().map(table).collect()),
        _ => Item::Table(table(value)),
    }
}
