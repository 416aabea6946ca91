//! Parses TOML, and explains its syntax errors.

use std::borrow::Cow;

use toml_edit::{Document, TomlError};

use super::check::expected;
use super::{Tree, read::ERRORS_MAX};
use crate::error::{ScenarioError, SourceText};
use crate::file::schema::{SCHEMA, properties, strings};

/// A parsed text whose values know their locations.
pub(crate) type Parsed = Document<String>;

pub(crate) fn parse(source: SourceText<'_>) -> Result<Parsed, ScenarioError> {
    parse_text(source.text).map_err(|error| syntax_error(source, &error))
}

fn parse_text(text: &str) -> Result<Parsed, TomlError> {
    Document::parse(text.to_owned()).or_else(|error| match quote_large_seed(text, &error) {
        Some(quoted) => Document::parse(quoted),
        None => Err(error),
    })
}

/// A seed has 64 bits, which is one more than a positive integer of TOML. Such a seed is replaced
/// with a string of the same length if possible, so that the other locations stay valid.
fn quote_large_seed(text: &str, error: &TomlError) -> Option<String> {
    let span = error.span()?;
    let (before, digits) = (text.get(..span.start)?, text.get(span.clone())?.replace('_', ""));
    let key = before.trim_end().strip_suffix('=')?.trim_end().trim_end_matches(['"', '\'']);
    let seed = match digits.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok()?,
        None => digits.parse().ok()?,
    };
    let quoted = format!("{:1$}", format!("\"x{seed:x}\""), span.len());
    key.ends_with("seed").then_some(format!("{before}{quoted}{}", text.get(span.end..)?))
}

/// Returns the distance by which [`quote_large_seed`] has moved the location `position`.
pub(super) fn shift(parsed: &Parsed, text: &str, position: usize) -> usize {
    let seed = parsed.get("seed").and_then(toml_edit::Item::span);
    let is_moved = seed.is_some_and(|seed| seed.end <= position);
    if is_moved { parsed.raw().len().saturating_sub(text.len()) } else { 0 }
}

pub(crate) fn tree(parsed: &Parsed) -> Tree {
    parsed.clone().into_mut().into_table().into_inline_table()
}

/// Returns the keys of one table as a document, if they are separated by commas.
pub(super) fn wrap_keys(text: &str) -> Cow<'_, str> {
    let is_document = text.trim_end().contains('\n') && parse_text(text).is_ok();
    if is_document { text.into() } else { format!("{KEYS_START}{text}\n}}").into() }
}

pub(super) const KEYS_START: &str = "keys = {";

/// Parses the keys of one table, which are on separate lines or separated by commas.
pub(crate) fn parse_keys(source: SourceText<'_>) -> Result<Tree, ScenarioError> {
    let Cow::Owned(wrapped) = wrap_keys(source.text) else { return Ok(tree(&parse(source)?)) };
    let source = SourceText { prefix_length: KEYS_START.len(), ..source };
    let mut root = tree(&parse_text(&wrapped).map_err(|error| syntax_error(source, &error))?);
    match (root.remove("keys"), root.is_empty()) {
        (Some(toml_edit::Value::InlineTable(keys)), true) => Ok(keys),
        _ => Err(source.error(&(0..wrapped.len()), "invalid TOML: expected the keys of one table")),
    }
}

/// Returns one syntax error per line, starting with `first`. The search ends at an error that may
/// extend over several lines, because the parser cannot determine where the next key begins.
pub(super) fn all_errors(source: SourceText<'_>, first: ScenarioError) -> Vec<ScenarioError> {
    let mut text = source.text.to_owned();
    let reported = first.line;
    let mut errors = vec![first];
    // Returns the error in the first `end` bytes, and the start of its line.
    let error_before = |text: &str, end: usize| {
        let error = parse(SourceText::new(source.file, text.get(..end)?)).err()?;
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
        if !is_confined || errors.len() == ERRORS_MAX {
            break;
        }
        text.replace_range(start..start + line.len(), &" ".repeat(line.len()));
        if error.line != reported {
            errors.push(ScenarioError { source_text: source.text.to_owned(), ..error });
        }
    }
    errors
}

fn syntax_error(source: SourceText<'_>, error: &TomlError) -> ScenarioError {
    let span = error.span().unwrap_or(0..0);
    let diagnostic = source.error(&span, format!("invalid TOML: {}", error.message()));
    let (before, after) = source.text.split_at(diagnostic.span.0);
    let before = before.rsplit('\n').next().unwrap_or_default();
    let after = after.lines().next().unwrap_or_default();
    // Word processors and web pages replace quotes and spaces with characters that look almost
    // identical.
    let is_unusual_space = |ch: char| ch.is_whitespace() && !ch.is_ascii();
    let unusual_char = before.chars().chain(after.chars()).find(|ch| {
        matches!(ch, '“' | '”' | '„' | '‟' | '‘' | '’' | '«' | '»') || is_unusual_space(*ch)
    });
    match unusual_char {
        Some(space) if is_unusual_space(space) => diagnostic.help(format!(
            "this line contains a non-breaking or other special space (U+{:04X}); replace it with \
             a regular space",
            u32::from(space)
        )),
        Some(quote) => diagnostic.help(format!("`{quote}` is a typographic quote; use \" instead")),
        None => match unquoted_word(before, after) {
            Some((message, help)) => ScenarioError { message, help, ..diagnostic },
            None => diagnostic,
        },
    }
}

/// Explains a value without quotes that starts at `after`. TOML would guess a type from its first
/// letter, and take `three` for a misspelled `true`.
fn unquoted_word(before: &str, after: &str) -> Option<(String, Option<String>)> {
    let before = before.trim_end().strip_suffix('=')?.trim_end();
    let key = before.rsplit([' ', '{', ',', '\t']).next()?;
    let word = after.split([',', '}', '#']).next()?.trim();
    let is_number = word.chars().all(|ch| ch.is_ascii_digit() || ch == '_');
    if is_number || !word.starts_with(char::is_alphanumeric) || word.contains(['"', '\'', '=']) {
        return None;
    }
    let mut schemas = Vec::new();
    find_key(&SCHEMA, key, &mut schemas);
    let is_bare = |schema: &&serde_json::Value| {
        matches!(strings(schema, "type")[..], ["integer" | "number" | "boolean"])
    };
    Some(match schemas.first().filter(|_| schemas.iter().all(is_bare)) {
        Some(schema) => (format!("`{key}` must be {}, not `{word}`", expected(schema)), None),
        None => (
            "invalid TOML: a string needs quotes".to_owned(),
            Some(format!("write {key} = \"{word}\"")),
        ),
    })
}

/// Collects the schema of every key with this name.
fn find_key<'s>(table: &'s serde_json::Value, key: &str, found: &mut Vec<&'s serde_json::Value>) {
    for (name, schema) in properties(table.get("items").unwrap_or(table)) {
        found.extend((name == key).then_some(schema));
        find_key(schema, key, found);
    }
}
