//! Explains one failure after a search has ended. The explanation costs one more run, and it
//! includes no experiments.

use serde_json::{Value, json};
use tribunal_core::scenario::Scenario;
use tribunal_core::trial::batch::Batch;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};
use tribunal_serve::json::incident_json;

use crate::problem::Problem;
use crate::run::printer::{Color, Printer};
use crate::{incidents, output};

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
        let kinds = batch.kinds();
        // A failure of the search as a whole, such as a fault that never fired, belongs to no run.
        let failures: Vec<_> = kinds
            .iter()
            .map(|kind| kind.shortest)
            .filter(|it| batch.lengths.contains_key(&it.seed))
            .collect();
        let seed = failures.first()?.seed;
        Self::from_seed(
            scenario,
            seed,
            failures.iter().filter(|it| it.seed == seed).map(|it| it.check),
        )
    }

    /// Diagnoses a run that has failed `checks`. Returns `None` if the run has no incident.
    pub(super) fn from_seed<'a>(
        scenario: &Scenario,
        seed: u64,
        checks: impl IntoIterator<Item = &'a str>,
    ) -> Option<Self> {
        let diagnosis = Diagnosis::from_seed(scenario, seed);
        let matching = checks.into_iter().find_map(|check| incidents::for_check(&diagnosis, check));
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
        let (Self { seed, incident, .. }, printer) = (self, Printer::stdout());
        output::line(&match self.matches_failure {
            true => format!("\nDiagnosis of seed {seed:#x}:"),
            false => format!(
                "\nThe worst incident of seed {seed:#x}, which may be unrelated to its failure:"
            ),
        })?;
        printer.row(Color::Bad, "  ", &incident.symptom)?;
        let rows = [
            vec![("Cause", incident.cause().to_owned())],
            incident.step_rows(),
            incident.fix_rows(),
        ]
        .concat();
        rows.iter()
            .try_for_each(|(label, text)| printer.row(Color::Plain, &format!("  {label:<9}"), text))
    }
}
