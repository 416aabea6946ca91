//! `tribunal check`: checks a saved trace, with the same code as a live run, or a history in Jepsen's form.

use std::path::PathBuf;

use clap::Args;
use tribunal::check::{Checks, Status};
use tribunal::history::JudgeOptions;
use tribunal::trial;

use super::problem::Problem;
use super::source;
use super::{ExitVerdict, history, json, output};

/// Check a saved trace, or a history of Jepsen's tests of Kafka.
#[derive(Args, Debug)]
pub(crate) struct CheckTrace {
    /// The trace file. A file that ends in `.edn` is a history, of any Kafka.
    trace: PathBuf,
    /// One JSON object instead of text.
    #[arg(long)]
    json: bool,
    /// For a history: take the order of a partition's records for a dependency of their writers (Jepsen's `:ww-deps`).
    #[arg(long)]
    ww_deps: bool,
}

impl CheckTrace {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if history::is_history(&self.trace) {
            return history::check(&self.trace, JudgeOptions { write_order: self.ww_deps }, self.json);
        }
        if self.ww_deps {
            return Err(Problem::with_help("--ww-deps is for histories", "the name of a history ends in .edn"));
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
                output::line(&format!("{:<13} {}{at} {}", check.status.word(), check.name, check.detail))?;
            }
            for miscount in trial::miscounts(&scenario, &counts) {
                output::line(&format!("{:<13} counts {miscount}", Status::Violated.word()))?;
            }
            let violated = results.iter().filter(|check| check.status == Status::Violated).count();
            let judged = match met {
                Some(true) => "met",
                Some(false) => "NOT MET",
                None => "unjudged",
            };
            output::line(&account.to_string())?;
            let lost = trial::verdict::lost_records(&account).map(|lost| format!("; {lost}")).unwrap_or_default();
            output::line(&format!("{judged}: {violated} violated, {} events of {}{lost}", trace.events.len(), scenario.name))?;
        }
        Ok(if met == Some(false) { ExitVerdict::NotMet } else { ExitVerdict::Met })
    }
}
