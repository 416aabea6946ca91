//! `tribunal check` checks a saved trace with the same code as a live run, or checks a history in
//! Jepsen's format.

use std::path::PathBuf;

use clap::Args;
use tribunal_console::guarantees::AllowOption;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{history, json, output, source, verdict};
use tribunal_core::Verdict;
use tribunal_core::event::counted;
use tribunal_core::history::CheckerOptions;
use tribunal_core::trial::diagnosis::Diagnosis;

/// Check a saved trace or a history from Jepsen's Kafka tests.
#[derive(Args, Debug)]
pub(crate) struct CheckTrace {
    /// The trace file. A file whose name ends in `.edn` is read as a Jepsen history, which may come
    /// from any Kafka cluster.
    trace: PathBuf,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    /// When checking a history, infer write-write dependencies from the order of the records in
    /// each partition (Jepsen's `:ww-deps`).
    #[arg(long)]
    ww_deps: bool,
    /// Exit with status 1 if there is any failure, doubt or warning.
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    allow: AllowOption,
}

impl CheckTrace {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if history::is_history(&self.trace) {
            return history::check(
                &self.trace,
                CheckerOptions { write_order: self.ww_deps },
                &self.allow.harms,
                self.json,
            );
        }
        if self.ww_deps {
            return Err(Problem::with_help(
                "--ww-deps applies only to Jepsen histories",
                "the name of a history file must end in .edn",
            ));
        }
        let (trace, divergence) = source::read_recording(&self.trace)?;
        source::reject_lab_trace(&trace)?;
        let scenario = source::scenario_from_trace(&trace)?;
        let (mut verdict, checks, client_summary) = Verdict::from_trace(&scenario, &trace);
        verdict.allow(&self.allow.harms);
        if let Some(divergence) = &divergence {
            verdict.add_divergence(divergence.step, divergence.session.recorded_events());
        }
        let verdict = verdict::strict_if(self.strict, verdict);
        let diagnosis =
            Diagnosis::from_evaluation(&scenario, &trace, (&verdict, &checks, &client_summary));
        if self.json {
            let evaluation = json::TraceEvaluation {
                scenario: &scenario,
                checks: &checks,
                verdict: &verdict,
                client_summary: &client_summary,
                diagnosis: &diagnosis,
            };
            output::json(&json::TraceJson::new(&trace, &evaluation))?;
            return Ok((&verdict).into());
        }
        verdict::print_clients(&verdict)?;
        verdict::print_problems(&verdict)?;
        if let Some(divergence) = &divergence {
            output::line(&divergence.description())?;
        }
        if !diagnosis.incidents.is_empty() {
            output::line(diagnosis.paragraphs().trim_start_matches('\n'))?;
            output::line("")?;
        }
        for check in &checks {
            let at = check.step.map(|step| format!(" at step {}", step.0)).unwrap_or_default();
            output::line(&format!(
                "{:<14} {}{at} {}",
                check.label(),
                check.name,
                output::escape_line(&check.detail)
            ))?;
        }
        output::line("")?;
        verdict::print_outcome(&verdict)?;
        output::line(&format!(
            "{} ({})",
            verdict.conclusion(),
            counted(trace.events.len(), "event")
        ))?;
        Ok((&verdict).into())
    }
}
