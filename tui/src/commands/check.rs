//! `tribunal check` checks a saved trace with the same code as a live run, or checks a history in Jepsen's format.

use std::path::PathBuf;

use clap::Args;
use tribunal::check::{Checks, Status};
use tribunal::event::counted;
use tribunal::history::JudgeOptions;
use tribunal::trial;

use super::problem::Problem;
use super::source;
use super::{ExitVerdict, history, json, output};

/// Check a saved trace or a history from Jepsen's Kafka tests.
#[derive(Args, Debug)]
pub(crate) struct CheckTrace {
    /// The trace file. A file whose name ends in `.edn` is read as a Jepsen history, which may come from any Kafka cluster.
    trace: PathBuf,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    /// When checking a history, infer write-write dependencies from the order of the records in each partition (Jepsen's
    /// `:ww-deps`).
    #[arg(long)]
    ww_deps: bool,
}

impl CheckTrace {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if history::is_history(&self.trace) {
            return history::check(&self.trace, JudgeOptions { write_order: self.ww_deps }, self.json);
        }
        if self.ww_deps {
            return Err(Problem::with_help(
                "--ww-deps applies only to Jepsen histories",
                "the name of a history file must end in .edn",
            ));
        }
        let trace = source::read_trace(&self.trace)?;
        let scenario = source::scenario_of(&trace)?;
        let mut checks = Checks::new(scenario.drawn(trace.run().map_or(scenario.seed, |run| run.seed)).promises());
        checks.keep_account();
        for event in &trace.events {
            checks.observe(event);
        }
        let (counts, account) = (*checks.counts(), checks.account().unwrap_or_default());
        let results = checks.finish();
        let met = trial::judge(&scenario, &results, &counts);
        if self.json {
            output::line(
                &json::of_trace(&trace, &json::TraceJudgement { scenario: &scenario, checks: &results, met, account: &account })
                    .to_string(),
            )?;
        } else {
            for check in &results {
                let at = check.step.map(|step| format!(" at step {}", step.0)).unwrap_or_default();
                output::line(&format!("{:<14} {}{at} {}", check.status.label(), check.name, check.detail))?;
            }
            for miscount in trial::miscounts(&scenario, &counts) {
                output::line(&format!("{:<14} counts {miscount}", Status::Violated.label()))?;
            }
            let violated = results.iter().filter(|check| check.status == Status::Violated).count();
            let judged = match met {
                Some(true) => "PASSED",
                Some(false) => "FAILED",
                None => "NO VERDICT",
            };
            output::line(&account.to_string())?;
            let lost = trial::verdict::lost_records(&account).map(|lost| format!("; {lost}")).unwrap_or_default();
            let violated = if violated == 0 { "no check".to_owned() } else { counted(violated, "check") };
            let events = counted(trace.events.len(), "event");
            output::line(&format!("{judged}: {} violated {violated} in {events}{lost}", scenario.name))?;
        }
        Ok(if met == Some(false) { ExitVerdict::NotMet } else { ExitVerdict::Met })
    }
}
