//! Turns the scenario of an earlier release into a current one as it is read, so that no later stage
//! asks for an edition.
//!
//! The result states whatever the original left to a default that has since changed. It describes
//! the same cluster, but runs on today's Kafka, so a seed can give another run.
//!
//! Tests: `tests/runs/scenarios/migration.rs`.

mod defaults;
mod names;
pub(crate) mod recorded;

use std::sync::Arc;

use crate::error::{ParseResult, ScenarioError};
use crate::model::types::Scenario;
use crate::parser::read::{Reader, check_size, read_root};
use crate::value::{Document, Table, as_integer};

pub use names::current_setting_name;
pub(crate) use names::rename_fault_keys;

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
        check_size(text, file_name)?;
        let document = Arc::new(Document::parse(text, file_name)?);
        let writer = Writer::from_revision(revision);
        let settings = &names::current_settings(document.root(), settings);
        Reader { writer, settings, ..Reader::new(file_name) }.read(&document)
    }
}

/// Returns the edition whose defaults a scenario relies on, or `None` for today's defaults. An
/// invalid edition is left for the parser to report.
fn edition(root: &Table, writer: Writer) -> Option<i64> {
    let stored_by = root.get("revision").and_then(as_integer);
    let is_earlier = writer == Writer::Earlier
        || stored_by.is_some_and(|revision| (0..FIRST_WITHOUT_EDITIONS.into()).contains(&revision));
    match root.get("edition").map(as_integer) {
        None => is_earlier.then_some(1),
        Some(Some(LAST_EDITION)) => is_earlier.then_some(LAST_EDITION),
        Some(edition) => edition.filter(|edition| (1..LAST_EDITION).contains(edition)),
    }
}

/// Returns the current form of a scenario's values, or `None` if they need no change. The values
/// keep their locations in the original text.
pub(crate) fn migrate(root: &Table, writer: Writer) -> Option<Table> {
    let mut current = names::with_current_names(root);
    if let Some(edition) = edition(root, writer) {
        let current = current.get_or_insert_with(|| root.clone());
        defaults::write_out(current, edition);
        current.remove("revision");
        if edition < LAST_EDITION {
            current.remove("edition");
        }
    }
    current.filter(|current| current != root)
}

/// Reads the `current` values of a migrated document. An error points into the original text.
pub(crate) fn read(
    reader: Reader<'_>,
    original: &Document,
    mut current: Table,
) -> ParseResult<Scenario> {
    let was_lenient =
        edition(original.root(), reader.writer).is_some_and(|edition| edition < LAST_EDITION);
    let reader = Reader { writer: Writer::Unknown, ..reader };
    let read = |values: &Table| reader.read(&Arc::new(Document::from_entries(values.iter())));
    let mut result = read(&current);
    if result.is_err() && was_lenient {
        defaults::accept_invalid_settings(&mut current);
        result = read(&current);
    }
    result.map_err(|error| read_root(reader, original.text(), &current).err().unwrap_or(error))
}
