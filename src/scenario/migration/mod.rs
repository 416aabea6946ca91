//! Turns the scenario of an earlier release into a current one as it is read, so that no later stage
//! asks for an edition.
//!
//! The result states whatever the original left to a default that has since changed. It describes
//! the same cluster, but runs on today's Kafka, so a seed can give another run.
//!
//! Tests: `tests/runs/scenarios/migration.rs`.

mod defaults;
mod dotted_keys;
mod names;
pub(crate) mod recorded;

use toml_edit::Value;

use crate::error::{ScenarioError, SourceText};
use crate::model::types::Scenario;
use crate::text::canonical::normalized;
use crate::text::read::{first, read};
use crate::text::{Tree, syntax, write};

pub use names::current_setting_name;
pub(crate) use names::{former_key, rename_fault_keys};

/// The edition whose defaults are today's, apart from the size of a topic.
pub(crate) const LAST_EDITION: i64 = 3;
/// The first simulator revision in which a scenario without `edition` means today's Kafka.
const FIRST_WITHOUT_EDITIONS: u32 = 15;

/// The release that wrote a scenario's text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writer {
    /// The text counts as current, unless its keys `edition` or `revision` say otherwise.
    Unknown,
    /// A release with editions stored the text, in a trace for example.
    Earlier,
}

impl Writer {
    /// Returns the writer of a file that stores `revision`. The oldest files store none.
    fn from_revision(revision: Option<u32>) -> Self {
        let is_current = revision.is_some_and(|revision| revision >= FIRST_WITHOUT_EDITIONS);
        if is_current { Self::Unknown } else { Self::Earlier }
    }
}

impl Scenario {
    /// Like [`Scenario::read`], for the text in a file that a simulator revision has stored, such as
    /// a trace or a results file. `revision` is `None` if the file does not name one.
    pub fn read_stored(
        text: &str,
        file_name: &str,
        revision: Option<u32>,
    ) -> Result<Self, ScenarioError> {
        Self::read_stored_with(text, file_name, revision, &[])
    }

    /// Like [`Scenario::read_stored`], with the settings that the file stores next to the text.
    pub fn read_stored_with(
        text: &str,
        file_name: &str,
        revision: Option<u32>,
        settings: &[(String, String)],
    ) -> Result<Self, ScenarioError> {
        let settings = match settings {
            [] => Vec::new(),
            _ => names::current_settings(&tree(text, file_name)?, settings),
        };
        read(text, file_name, Writer::from_revision(revision), &settings).map_err(first)
    }
}

/// Returns the edition whose defaults a scenario relies on, or `None` for today's defaults. An
/// invalid edition is left for the check to report.
fn edition(root: &Tree, writer: Writer) -> Option<i64> {
    let stored_by = root.get("revision").and_then(Value::as_integer);
    let is_earlier = writer == Writer::Earlier
        || stored_by.is_some_and(|revision| (0..FIRST_WITHOUT_EDITIONS.into()).contains(&revision));
    match root.get("edition").map(Value::as_integer) {
        None => is_earlier.then_some(1),
        Some(Some(LAST_EDITION)) => is_earlier.then_some(LAST_EDITION),
        Some(edition) => edition.filter(|edition| (1..LAST_EDITION).contains(edition)),
    }
}

fn tree(text: &str, name: &str) -> Result<Tree, ScenarioError> {
    Ok(syntax::tree(&syntax::parse(SourceText::new(name, &normalized(text)))?))
}

/// Returns the current form of a scenario's keys, or `None` if they need no change.
pub(crate) fn migrate(root: &Tree, writer: Writer) -> Option<Tree> {
    let mut current = root.clone();
    dotted_keys::join_dotted_keys(&mut current);
    names::use_current_names(&mut current);
    let edition = edition(root, writer);
    if edition.is_some() || root.contains_key("edition") {
        defaults::write_out_placement(&mut current);
    }
    if let Some(edition) = edition {
        defaults::write_out(&mut current, edition);
        current.remove("revision");
        if edition < LAST_EDITION {
            current.remove("edition");
        }
    }
    (!write::is_same_table(&current, root)).then_some(current)
}

/// Editions 1 and 2 accepted settings that Kafka rejects. Returns the text of such a scenario with
/// the key that accepts them, or `None` for any other text.
pub(crate) fn accepting_invalid_settings(text: &str, writer: Writer) -> Option<String> {
    let parsed = syntax::parse(SourceText::new("", text)).ok()?;
    let root = syntax::tree(&parsed);
    edition(&root, writer).filter(|edition| *edition < LAST_EDITION)?;
    let mut lenient = root.clone();
    lenient
        .insert("invalid-settings", "warn".into())
        .is_none()
        .then(|| write::patch(parsed, &root, &lenient))
}
