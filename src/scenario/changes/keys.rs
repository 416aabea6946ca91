//! Derives a scenario from another one without parsing any text: [`keys`] returns a scenario's
//! values, the methods of [`Document`] edit them, and [`resolve`] validates the result.

use std::sync::Arc;

use crate::changes::paths::write_setting;
use crate::error::{ScenarioError, SourceText};
use crate::model::types::{Expectation, Scenario, ScenarioKind};
use crate::parser::expect::CHECKS;
use crate::parser::read::{DEFAULT_SEED, Reader};
use crate::value::{Document, Key, Literal, seed_literal};
use tribunal_model::protocol::NewTopic;

/// Returns the keys of a scenario, with its current seed but without its `--set` overrides. Returns
/// `None` if a program has replaced the scenario's text with invalid TOML.
#[must_use]
pub fn keys(scenario: &Scenario) -> Option<Document> {
    let mut keys = scenario.definition().ok()?.document.without(&[]);
    if keys.has("seed") || scenario.seed != DEFAULT_SEED {
        keys.set("seed", seed_literal(scenario.seed));
    }
    Some(keys)
}

/// Resolves edited keys to a scenario, which inherits the context of
/// `original`. The text that the scenario's traces store has a compact layout.
///
/// The settings of `topics` keep their order, which determines the bytes of the metadata log.
pub fn resolve(
    keys: &Document,
    original: &Scenario,
    topics: &[NewTopic],
) -> Result<Scenario, ScenarioError> {
    let reader = Reader { context: original.origin.context, ..Reader::new("small.toml") };
    reader.read(&Arc::new(keys.compact(topics)))
}

/// Writes a setting in the syntax of `--set` into the table that it names. Returns `None` if no
/// table has that name.
#[must_use]
pub fn with_setting(keys: &Document, setting: &str, value: &Literal) -> Option<Document> {
    let mut root = keys.root().clone();
    write_setting(SourceText::new("--set", setting), &mut root, &Key::new(setting), value).ok()?;
    Some(Document::from_entries(root.iter()))
}

/// Replaces the `[expect]` table, or removes it if the expectation is not stated.
pub fn set_expectation(keys: &mut Document, expectation: &Expectation) {
    if expectation.is_stated {
        keys.set("expect", expect_table(expectation));
    } else {
        keys.remove("expect");
    }
}

fn expect_table(expectation: &Expectation) -> Document {
    let Expectation { violated, may_violate, holds, counts, allow, is_stated: _ } = expectation;
    let (holds, custom): (Vec<_>, Vec<_>) =
        holds.iter().partition(|check| CHECKS.contains(&check.as_str()));
    let mut table = Document::default();
    table.set_list("violated", violated.clone());
    table.set_list("may-violate", may_violate.clone());
    table.set_list("holds", holds);
    table.set_list("custom", custom);
    table.set_list("allow", allow.iter().filter_map(|harm| harm.allow_name()).collect());
    for count in counts {
        table.edit_table("counts", |counts| counts.set(&count.count, count.expected()));
    }
    table
}

/// Returns a copy of a scenario with another `[expect]` table, for saving. The rest of the text
/// keeps its layout and its comments.
pub fn with_expectation(
    scenario: &Scenario,
    expectation: &Expectation,
) -> Result<Scenario, ScenarioError> {
    // A scenario of kind `measure` requires counts.
    let loses_kind = scenario.kind == ScenarioKind::Measure && expectation.counts.is_empty();
    let removed: &[&str] = if loses_kind { &["expect", "kind"] } else { &["expect"] };
    let text = scenario.definition()?.document.text_without(removed);
    let mut document = Document::parse(&text, &scenario.file)?;
    if expectation.is_stated {
        document = document.with_table("expect", expect_table(expectation));
    }
    Ok(scenario.copy_edits_to(scenario.reader().read(&Arc::new(document))?))
}
