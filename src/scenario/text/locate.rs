//! Finds the key that a problem names in the text that the user wrote.

use std::borrow::Cow;
use std::ops::Range;

use toml_edit::Item;

use super::syntax::{self, KEYS_START, Parsed};
use crate::error::{ScenarioError, SourceText};
use crate::migration::former_key;
use crate::problem::{Problem, Step};

/// The line of each entry of the lists whose entries are identified by their lines.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lines {
    pub faults: Vec<u32>,
    pub guide: Vec<u32>,
}

impl Lines {
    pub(super) fn new(parsed: &Parsed) -> Self {
        let ends = Vec::from_iter(parsed.raw().match_indices('\n').map(|(position, _)| position));
        let lines = |list: &str| {
            let entries = (0..).map_while(|index| parsed.get(list)?.get(index)?.span());
            let lines = entries.map(|span| ends.partition_point(|end| *end < span.start) + 1);
            lines.map(|line| u32::try_from(line).unwrap_or(u32::MAX)).collect()
        };
        Self { faults: lines("faults"), guide: lines("guide") }
    }
}

pub(crate) fn in_document(
    source: SourceText<'_>,
    parsed: &Parsed,
    problem: Problem,
) -> ScenarioError {
    let span = span(parsed.as_item(), &problem);
    let original = |position| position - syntax::shift(parsed, source.text, position);
    let error = source.error(&(original(span.start)..original(span.end)), problem.message);
    ScenarioError { help: problem.help, ..error }
}

/// Locates a problem in a text that [`syntax::parse_keys`] has read.
pub(crate) fn in_keys(source: SourceText<'_>, problem: Problem) -> ScenarioError {
    let text = syntax::wrap_keys(source.text);
    let parsed = match syntax::parse(SourceText::new(source.file, &text)) {
        Ok(parsed) => parsed,
        Err(error) => return error,
    };
    let error = match (&text, parsed.get("keys")) {
        (Cow::Owned(_), Some(keys)) => SourceText { prefix_length: KEYS_START.len(), ..source }
            .error(&span(keys, &problem), problem.message),
        _ => source.error(&span(parsed.as_item(), &problem), problem.message),
    };
    ScenarioError { help: problem.help, ..error }
}

/// Locates a problem in a setting, which is written as `KEY=VALUE`.
pub(crate) fn in_setting((key, value): &(String, String), problem: Problem) -> ScenarioError {
    let text = format!("{key}={value}");
    let span = if problem.is_in_key { 0..key.len() } else { key.len() + 1..text.len() };
    let error = SourceText::new("--set", &text).error(&span, problem.message);
    ScenarioError { help: problem.help, ..error }
}

/// Returns the location of the problem's key, or of the nearest table that the text has.
fn span(root: &Item, problem: &Problem) -> Range<usize> {
    let mut item = root;
    let mut span = root.as_value().and_then(toml_edit::Value::span).unwrap_or(0..0);
    for (depth, step) in problem.path.iter().enumerate() {
        let (key, next) = match step {
            Step::Index(index) => (None, item.get(index)),
            Step::Key(name) => {
                let table = item.as_table_like();
                // Without quotes, a key of Kafka is a path of tables.
                let first = name.split('.').next().unwrap_or_default();
                let mut spellings = [&**name, first].into_iter().chain(former_key(name));
                table.and_then(|it| spellings.find_map(|key| it.get_key_value(key))).unzip()
            }
        };
        let Some(next) = next else { break };
        let key_span = key.and_then(toml_edit::Key::span);
        let value_span = match next {
            Item::ArrayOfTables(tables) => tables.get(0).and_then(toml_edit::Table::span),
            _ => next.span(),
        };
        let is_in_key = problem.is_in_key && depth + 1 == problem.path.len();
        span = key_span.clone().filter(|_| is_in_key).or(value_span).or(key_span).unwrap_or(span);
        item = next;
    }
    span
}
