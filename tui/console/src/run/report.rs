//! The report of `tribunal run`, for programs that have the run's command as text.

use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};
use tribunal_core::{Outcome, Scenario, Trace};

use super::incident_report::Budget;
use super::printer::Printer;
pub use super::run_report::Events;
use super::run_report::Report;
use crate::problem::Problem;

pub struct RunReport<'a> {
    pub scenario: &'a Scenario,
    pub outcome: &'a Outcome,
    /// The command that repeats the run.
    pub command: String,
    pub printer: Printer,
}

impl RunReport<'_> {
    /// Prints the problems that the rest of the report or the exit status would not make obvious.
    pub fn print_problems(&self) -> Result<(), Problem> {
        self.report().print_problems()
    }

    /// Prints the default report without any experiment.
    pub fn print_short(&self, trace: &Trace, lists_checks: bool) -> Result<(), Problem> {
        self.print_short_with_budget(trace, lists_checks, 0)
    }

    pub fn print_short_with_budget(
        &self,
        trace: &Trace,
        lists_checks: bool,
        budget: u64,
    ) -> Result<(), Problem> {
        self.print_short_within(trace, lists_checks, Budget::Events(budget))
    }

    pub fn print_short_within(
        &self,
        trace: &Trace,
        lists_checks: bool,
        budget: Budget,
    ) -> Result<(), Problem> {
        self.report().print_short_within(trace, lists_checks, budget)
    }

    pub fn print_long_within(
        &self,
        trace: &Trace,
        events: Events,
        budget: Budget,
    ) -> Result<(), Problem> {
        self.report().print_long_within(trace, events, budget)
    }

    /// Prints the warnings, the measurements and the result. The result is always the last line.
    pub fn print_result(&self, shows_hash: bool) -> Result<(), Problem> {
        self.report().print_result(shows_hash)
    }

    fn report(&self) -> Report<'_> {
        let Self { scenario, outcome, command, printer } = self;
        let command = CommandLine::decode(command);
        let run = RunReference::from_command(&command, Verb::Run);
        Report { scenario, outcome, command, run, harm: None, printer }
    }
}
