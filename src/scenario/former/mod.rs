//! The former texts of built-in scenarios, with which their saved commands still repeat.
//!
//! A command names a built-in scenario without containing its text. Before a released scenario
//! changes, its file is therefore copied to `REVISION/NAME.toml` in this directory. `REVISION` is the
//! last simulator revision that shipped the text, and `NAME` is the scenario's full name, such as
//! `06-lost-ack` or `found/sixth-batch-first`.
//!
//! Tests: `tests/runs/replay/by_revision.rs`.

use crate::embedded::embedded;
use crate::format::canonical::run_text;
use crate::model::types::Scenario;
use tribunal_trace::REVISION;

struct FormerText {
    last_revision: u32,
    name: &'static str,
    text: &'static str,
}

/// The files in this directory, oldest first.
static FORMER_TEXTS: &[FormerText] = include!(concat!(env!("OUT_DIR"), "/former.rs"));

/// Like [`embedded`], but returns the text that an earlier revision shipped, if it was kept.
#[must_use]
pub fn shipped_text(name: &str, revision: Option<u32>) -> Option<(&'static str, &'static str)> {
    let (name, current) = embedded(name)?;
    let former = revision.filter(|revision| *revision < REVISION).and_then(|revision| {
        FORMER_TEXTS.iter().find(|former| former.name == name && former.last_revision >= revision)
    });
    Some((name, former.map_or(current, |former| former.text)))
}

/// Returns the former versions of a built-in scenario, newest first. The scenario is recognized by
/// its text, so a file in a clone of the repository has former versions, but an edited copy has none.
#[must_use]
pub fn former_versions(scenario: &Scenario) -> Vec<Scenario> {
    let text = run_text(&scenario.text);
    let mut versions = Vec::new();
    for former in FORMER_TEXTS.iter().rev() {
        if embedded(former.name).is_some_and(|(_, current)| run_text(current) == text) {
            let version = Scenario::read(former.text, &scenario.file);
            versions.push(version.expect("a test parses every former text"));
        }
    }
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_texts_parse_and_belong_to_built_in_scenarios() {
        for FormerText { last_revision, name, text } in FORMER_TEXTS {
            Scenario::read(text, name).unwrap_or_else(|error| panic!("{error}"));
            assert!(*last_revision < REVISION, "a change of {name} needs a new revision");
            assert_eq!(shipped_text(name, Some(*last_revision)), Some((*name, *text)));
        }
    }
}
