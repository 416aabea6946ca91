//! The report on the incidents of a run, for programs that have the run's command as text.

use tribunal_core::scenario::Scenario;
use tribunal_core::trace::internal::CommandLine;
use tribunal_core::trial::diagnosis::Diagnosis;

pub use super::incident_report::Budget;
use super::incident_report::IncidentReport;
use crate::problem::Problem;

pub struct DiagnosisReport<'a> {
    pub scenario: &'a Scenario,
    pub diagnosis: &'a Diagnosis,
    /// The number of events that the experiments may simulate.
    pub budget: u64,
    /// The command that repeats the run, to which a fix adds its settings.
    pub command: Option<&'a str>,
}

impl DiagnosisReport<'_> {
    /// Prints the incidents with their steps and experiments.
    pub fn print_details(&self, lists_all: bool) -> Result<(), Problem> {
        self.report(self.command.map(CommandLine::decode).as_ref()).print_details(lists_all)
    }

    /// Prints the first incident with its experiments. Returns whether a fix was found to work.
    pub fn print_summary(&self, shows_steps: bool) -> Result<bool, Problem> {
        self.report(self.command.map(CommandLine::decode).as_ref()).print_summary(shows_steps)
    }

    fn report<'a>(&'a self, command: Option<&'a CommandLine>) -> IncidentReport<'a> {
        let Self { scenario, diagnosis, budget, .. } = *self;
        IncidentReport { scenario, diagnosis, budget, command }
    }
}
