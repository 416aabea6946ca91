//! Explains one failure after a search has ended. The explanation costs one more run, and it
//! includes no experiments.

use serde_json::{Value, json};
use tribunal_core::internal::failure_named;
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::following;
use tribunal_core::trial::batch::Batch;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};
use tribunal_serve::json::incident_json;

use crate::problem::Problem;
use crate::run::page::{Page, Rank};
use crate::run::printer::Printer;

#[derive(Debug)]
pub struct SeedIncident {
    seed: u64,
    incident: Incident,
    /// Whether the incident is a symptom of the failure, rather than only the most severe incident
    /// of the run.
    matches_failure: bool,
}

impl SeedIncident {
    /// Diagnoses the first failing run that the report names. Returns `None` if no run failed, or
    /// if that run has no incident.
    pub fn from_batch(scenario: &Scenario, batch: &Batch) -> Option<Self> {
        let failure = super::report::ordered_kinds(batch).first()?.shortest;
        // A failure of the search as a whole, such as a fault that never fired, belongs to no run.
        batch.lengths.get(&failure.seed)?;
        Self::from_seed(scenario, failure.seed, failure.check)
    }

    /// Diagnoses a run that has failed `check`. Returns `None` if the run has no incident.
    pub(super) fn from_seed(scenario: &Scenario, seed: u64, check: &str) -> Option<Self> {
        let diagnosis = Diagnosis::from_seed(&following(scenario, failure_named(check)), seed);
        let matching = diagnosis.for_check(check);
        Some(Self {
            seed,
            incident: matching.or(diagnosis.incidents.first())?.clone(),
            matches_failure: matching.is_some(),
        })
    }

    /// Returns the cause of the failure, if the incident is one of its symptoms.
    pub(super) fn cause(&self) -> Option<&str> {
        self.matches_failure.then(|| self.incident.cause())
    }

    pub fn json(&self) -> Value {
        let mut value = incident_json(&self.incident);
        if let Some(object) = value.as_object_mut() {
            object.insert("seed".to_owned(), json!(self.seed));
            object.insert("matches_failure".to_owned(), json!(self.matches_failure));
        }
        value
    }

    pub fn print(&self) -> Result<(), Problem> {
        let mut page = Page::default();
        self.add_to(&mut page);
        page.print(&Printer::stdout(), false)
    }

    /// Adds the symptom and the cause, if the incident explains the failure.
    pub(super) fn add_to(&self, page: &mut Page) {
        if let Some(cause) = self.cause().filter(|_| self.incident.mechanism.is_some()) {
            page.labeled(Rank::Useful, "Symptom", &self.incident.symptom);
            page.labeled(Rank::Useful, "Cause", cause);
        }
    }
}
