//! Finds all errors of a scenario file, without errors that only follow from another error.
//!
//! The reader stops at the first error, so the search has three stages:
//!
//! 1. If the file is not valid TOML, the result contains only syntax errors.
//! 2. Every key is checked against the format, which needs no other part of the file.
//! 3. The reader runs repeatedly. After each error, the invalid table is removed, along with every
//!    table that refers to a name that it defines. The search ends at an error in a part on which
//!    the whole file depends, such as `[cluster]`.

use crate::changes::settings::{KeyValue, configure};
use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::shape::Shape;
use crate::format::tables::SCENARIO;
use crate::migration::{Writer, migrate};
use crate::model::types::Scenario;
use crate::parser::read::{Reader, read_root};
use crate::parser::units;
use crate::value::{Literal, Table, Value, parse_table};
use tribunal_model::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use tribunal_model::sorted::StableSort;

/// The maximum number of reported errors. Each error holds a copy of the file, and the third stage
/// reads the file once per error.
const ERRORS_MAX: usize = 50;
/// The lists whose entries define names that other tables use.
const DEFINITIONS: [&str; 5] = ["topics", "producers", "consumers", "services", "admin"];
/// The top-level keys on which no other key depends.
const INDEPENDENT: [&str; 21] = [
    "revision",
    "kind",
    "story",
    "fixed-by",
    "sources",
    "seed",
    "randomness",
    "heal-time",
    "skip-idle",
    "network",
    "disk",
    "certificates",
    "clocks",
    "faults",
    "chaos",
    "choices",
    "vary",
    "expect",
    "rules",
    "lesson",
    "guide",
];

impl Scenario {
    /// Returns up to 50 errors of a scenario, or an empty list if it is valid. The list starts with
    /// the error that [`Scenario::read`] returns, and the other errors follow in file order. Errors
    /// that could result from another error are omitted, so correcting the listed errors can reveal
    /// more.
    #[must_use]
    pub fn errors(text: &str, file_name: &str) -> Vec<ScenarioError> {
        let Err(first) = Self::read(text, file_name) else { return Vec::new() };
        // The text in the error is normalized, and its passwords are hidden.
        let text = first.source_text.clone();
        let (source, mut errors) = (SourceText::new(file_name, &text), vec![first]);
        let mut report = |error: ScenarioError| {
            if errors.len() == ERRORS_MAX {
                return Err(error);
            }
            if errors
                .iter()
                .all(|existing| (existing.span, &existing.message) != (error.span, &error.message))
            {
                errors.push(error);
            }
            Ok(())
        };
        // An `Err` means only that the list is full.
        let _limit_reached = match parse_table(source) {
            _ if text.is_empty() => Ok(()),
            Err(first) => check_syntax(source, first.line, &mut report),
            Ok(root) => {
                let root = migrate(&root, Writer::Unknown).unwrap_or(root);
                let value = Value::Table(root.clone());
                let item =
                    KeyItem { source, key: "", value: &value, span: 0..0, is_list_element: false };
                check_keys(Shape::Table(&SCENARIO), &item, &mut report)
                    .and_then(|()| check_tables(source, root, &mut report))
            }
        };
        errors.get_mut(1..).unwrap_or_default().stable_sort_by_key(|error| error.span);
        errors
    }
}

type Report<'r> = &'r mut dyn FnMut(ScenarioError) -> ParseResult<()>;

/// Reports one syntax error per line, except on the `reported` line. The search ends at an error
/// that may extend over several lines, because the parser cannot determine where the next key
/// begins.
fn check_syntax(source: SourceText<'_>, reported: u32, report: Report<'_>) -> ParseResult<()> {
    let mut text = source.text.to_owned();
    // Returns the error in the first `end` bytes, and the start of its line.
    let error_before = |text: &str, end: usize| {
        let error = parse_table(SourceText::new(source.file, text.get(..end)?)).err()?;
        Some((text.get(..error.span.0)?.rfind('\n').map_or(0, |position| position + 1), error))
    };
    // The parser prefers errors in the structure to errors in values, so its error is not always
    // the earliest one.
    while let Some(mut found) = error_before(&text, text.len()) {
        for _ in 0..ERRORS_MAX {
            let Some(earlier) = error_before(&text, found.0).filter(|(start, _)| *start < found.0)
            else {
                break;
            };
            found = earlier;
        }
        let (start, error) = found;
        let line = text.get(start..).and_then(|rest| rest.lines().next()).unwrap_or_default();
        let is_confined = line.trim_start().starts_with(|ch: char| ch.is_alphabetic() || ch == '"')
            && line.contains('=')
            && line.matches(['[', '{']).count() == line.matches([']', '}']).count()
            && !(line.contains("\"\"\"") || line.contains("'''"))
            && error_before(&text, start).is_none();
        if !is_confined {
            break;
        }
        text.replace_range(start..start + line.len(), &" ".repeat(line.len()));
        if error.line != reported {
            report(ScenarioError { source_text: source.text.to_owned(), ..error })?;
        }
    }
    Ok(())
}

/// Reports unknown keys, missing keys and values of the wrong type in `item` and its nested tables.
fn check_keys(shape: Shape, item: &KeyItem<'_>, report: Report<'_>) -> ParseResult<()> {
    match (shape, item.value) {
        (Shape::Table(spec), Value::Table(table)) => {
            let table = ValidatedTable::open_reporting(
                item.source,
                table,
                item.span.clone(),
                spec,
                report,
            )?;
            table.entries.iter().try_for_each(|entry| {
                let key = spec.keys.iter().find(|key| key.name == entry.item.key);
                key.map_or(Ok(()), |key| check_keys(key.shape, &entry.item, report))
            })
        }
        (Shape::Tables(spec), _) => item
            .items()?
            .iter()
            .try_for_each(|element| check_keys(Shape::Table(spec), element, report)),
        (Shape::Config(owner), _) => item.entries()?.into_iter().try_for_each(|entry| {
            let checked = KeyValue::from_entry(entry).and_then(|setting| {
                configure(owner, None, vec![setting], |_, _| Ok(()), |_, _| Ok(()))
            });
            checked.err().map_or(Ok(()), &mut *report)
        }),
        _ => Ok(()),
    }
}

/// Reports the first error of each table that does not depend on an invalid table.
fn check_tables(source: SourceText<'_>, mut root: Table, report: Report<'_>) -> ParseResult<()> {
    let creates_topics =
        root.descendants().iter().any(|(key, _)| &*key.name == "auto.create.topics.enable");
    let mut names: Vec<String> = Vec::new();
    while let Err(mut error) = read_root(Reader::new(source.file), source.text, &root) {
        let position = error.span.0;
        // A suggestion could list the known names, which no longer include the removed ones.
        error.help = error.help.filter(|_| names.is_empty());
        report(error)?;
        let mut removed = remove(&mut root, |keys| {
            keys.descendants()
                .iter()
                .any(|(key, value)| key.span.contains(&position) || value.span.contains(&position))
        });
        if removed.is_empty() {
            return Ok(());
        }
        while !removed.is_empty() {
            for (key, table) in &removed {
                match DEFINITIONS
                    .contains(&key.as_str())
                    .then(|| defined_names(table, creates_topics))
                {
                    Some(Some(defined)) => names.extend(defined),
                    None if INDEPENDENT.contains(&key.as_str()) => {}
                    _ => return Ok(()),
                }
                // A setting such as `certificate.brokers.KEY` requires its certificate.
                names.extend((key == "certificates").then(|| "certificate".to_owned()));
                // A scenario of kind `measure` requires `[expect]`.
                if key == "expect" {
                    root.entries_mut().retain(|(key, _)| &*key.name != "kind");
                }
            }
            removed = remove(&mut root, |keys| mentions(keys, &names));
        }
    }
    Ok(())
}

/// Removes and returns the top-level values and list entries that satisfy `is_removed`, which
/// receives each of them in a table of its own.
fn remove(root: &mut Table, is_removed: impl Fn(&Table) -> bool) -> Vec<(String, Value)> {
    let mut removed = Vec::new();
    for (key, mut value) in std::mem::take(root.entries_mut()) {
        let mut is_kept = |value: &Literal| {
            let is_kept = !is_removed(&Table::from_iter([(key.clone(), value.clone())]));
            removed.extend((!is_kept).then(|| (key.name.to_string(), value.value.clone())));
            is_kept
        };
        let keep = match &mut value.value {
            Value::Array(entries) if entries.first().is_some_and(Literal::is_table) => {
                std::sync::Arc::make_mut(entries).retain(is_kept);
                true
            }
            _ => is_kept(&value),
        };
        root.entries_mut().extend(keep.then_some((key, value)));
    }
    removed
}

/// Returns every name that a topic, a client or an admin command may define, or `None` if an error
/// makes the names unknowable.
fn defined_names(entry: &Value, creates_topics: bool) -> Option<Vec<String>> {
    let table = entry.as_table()?;
    let string = |key: &str| table.get(key)?.value.as_str();
    if let Some(command) = string("do").filter(|_| !table.contains_key("id")) {
        return Some(command.split_whitespace().skip(1).take(1).map(str::to_owned).collect());
    }
    if let Some(topic) = string("name") {
        return Some(vec![topic.to_owned()]);
    }
    // Without a client, an internal topic may no longer exist, and the explicit client numbers have
    // a gap.
    let mut names = vec![string("id")?, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, "number"];
    for (key, value) in table.descendants() {
        let key = &*key.name;
        match (key, value.as_str()) {
            ("group", None) => return None,
            ("topic" | "topics" | "assign", Some(topic)) if creates_topics => {
                names.extend(topic.split('-').next());
            }
            ("group.id" | "transactional.id", Some(name)) => names.push(name),
            // Any other string may be the name of a group, because its key may be a misspelling of
            // `group`.
            (_, Some(name))
                if table.contains_key(key) && !["topic", "topics", "assign"].contains(&key) =>
            {
                names.extend(units::time(name).is_err().then_some(name));
            }
            _ => {}
        }
    }
    Some(names.into_iter().map(str::to_owned).collect())
}

/// Returns whether a key or a string contains one of `names` as a whole word, as `leader(orders-0)`
/// contains `orders`.
fn mentions(keys: &Table, names: &[String]) -> bool {
    let has_word = |text: &str, name: &str| {
        let is_letter = |ch: Option<char>| ch.is_some_and(char::is_alphanumeric);
        text.match_indices(name).any(|(position, _)| {
            let (before, rest) = text.split_at(position);
            !is_letter(before.chars().next_back())
                && !is_letter(rest.chars().nth(name.chars().count()))
        })
    };
    // The name and the description of a scenario, and the top-level keys themselves, do not refer
    // to anything.
    let tables = keys.values().filter_map(|value| value.value.as_table());
    tables.flat_map(Table::descendants).any(|(key, value)| {
        let value = value.value.as_str().unwrap_or_default();
        names.iter().any(|name| has_word(&key.name, name) || has_word(value, name))
    })
}
