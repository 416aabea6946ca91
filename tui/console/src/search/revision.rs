//! Makes a resumed search follow the rules of the simulator revision that began it, so that its
//! earlier and its new results describe the same runs.

use std::path::Path;

use serde::Deserialize;
use tribunal_core::internal::{earlier_revision, later_corrections};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::with_revision;

use super::journal::JournalReader;
use super::run::SeedSearch;
use crate::output;
use crate::problem::Problem;

/// The key that the headers of all results files share.
#[derive(Deserialize)]
struct Header {
    revision: Option<u32>,
}

impl SeedSearch<'_> {
    /// Returns the scenario with the rules of the results file, if that file exists.
    pub(super) fn resumed_scenario(&self) -> Result<Scenario, Problem> {
        let Some(path) = self.results else { return Ok(self.scenario.clone()) };
        let name = path.display();
        let earlier = earlier_revision(stored_revision(path))
            .map_err(|newer| Problem::new(format!("{name}: {newer}")))?;
        let Some(revision) = earlier else { return Ok(self.scenario.clone()) };
        output::note(&format!(
            "note: the search in {name} continues with the rules of simulator revision \
             {revision}; for the latest rules, choose a new file"
        ));
        Ok(with_revision(&self.scenario, revision))
    }
}

/// Prints a note if a later correction changes a run that a search reports.
pub(super) fn note_later_corrections(scenario: &Scenario, seed: u64) {
    if let Some(later) = later_corrections(scenario, seed) {
        output::note(&format!("note: seed {seed:#x}: {later}"));
    }
}

/// Ignores an invalid file, because the search reports it when it opens the file.
fn stored_revision(path: &Path) -> Option<u32> {
    // Reading from a pipe could block forever.
    if !path.is_file() {
        return None;
    }
    JournalReader::open(path).ok()?.header::<Header>().ok()??.revision
}
