//! Runs the aimed cases of a search, and describes them.

use std::ops::ControlFlow;

use serde::Serialize;
use tribunal_core::event::counted;
use tribunal_core::internal::{CaseReport, search_cases};
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::batch::Batch;
use tribunal_core::trial::diagnosis::Remedy;
use tribunal_core::{ChaosKind, Failure};

use super::diagnosis::{ExplainedExample, FailedSearch};
use super::run::SeedSearch;
use crate::progress::ProgressBar;
use crate::shutdown;

impl SeedSearch<'_> {
    pub(super) fn run_cases(&self, scenario: &Scenario) -> Option<CaseReport> {
        let bar = ProgressBar::new(!self.json);
        search_cases(scenario, self.plan.jobs, &mut |runs| {
            bar.describe(&format!("{} with aimed faults", counted(runs, "run")));
            if shutdown::is_requested() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })
    }

    /// Explains the case that failed. `passes` repeats the whole search with a remedy.
    pub(super) fn explain_case(
        &self,
        cases: &CaseReport,
        passes: &dyn Fn(&Remedy) -> bool,
    ) -> Option<ExplainedExample> {
        let (check, finding) = cases.failure.as_ref().filter(|_| self.shows_example())?;
        let full = Scenario::read(&finding.scenario, "counterexample.toml").ok()?;
        let failure = Failure::new(full.seed, check, &finding.detail);
        let search = FailedSearch { events: cases.events, seeds: None, passes };
        ExplainedExample::new(&full, &failure, self.plan.jobs, &search)
    }
}

/// Returns a line such as `shop: 140 runs with crashes and pauses, up to two at a time`.
pub(super) fn header(scenario: &Scenario, batch: &Batch, cases: &CaseReport) -> String {
    let mut nouns = Vec::new();
    for noun in scenario.chaos.iter().flat_map(|chaos| &chaos.kinds).map(|kind| noun(*kind)) {
        if !nouns.contains(&noun) {
            nouns.push(noun);
        }
    }
    let last = nouns.pop().unwrap_or_default();
    let faults = if nouns.is_empty() { last } else { format!("{} and {last}", nouns.join(", ")) };
    let overlap = match cases.overlap {
        1 => "one at a time".to_owned(),
        count => format!("up to {count} at a time"),
    };
    let runs = counted(batch.seeds + cases.runs, "run");
    format!("{}: {runs} with {faults}, {overlap}", scenario.name)
}

pub(super) fn command(search: &RunReference, case: u64) -> String {
    format!("{} --case {case}", search.command(Verb::Explore))
}

fn noun(kind: ChaosKind) -> String {
    let noun = match kind {
        ChaosKind::Crash | ChaosKind::ClientCrash | ChaosKind::ProducerCrash => "crashes",
        ChaosKind::Power => "power failures",
        ChaosKind::DiskReplaced => "lost disks",
        ChaosKind::Pause | ChaosKind::ClientPause => "pauses",
        ChaosKind::ShutDown | ChaosKind::ClientClose => "shutdowns",
        ChaosKind::Cut | ChaosKind::BrokerCut | ChaosKind::CutOneWay => "network partitions",
        ChaosKind::ConnectionReset => "connection resets",
        ChaosKind::MessageDelay | ChaosKind::Delay => "delays",
        ChaosKind::ClockJump | ChaosKind::ClockDrift => "clock errors",
        _ => return format!("{} faults", kind.word()),
    };
    noun.to_owned()
}

#[derive(Serialize)]
pub(super) struct CasesJson<'a> {
    runs: u64,
    overlap: u32,
    failure: Option<CaseFailureJson<'a>>,
}

#[derive(Serialize)]
struct CaseFailureJson<'a> {
    check: &'static str,
    faults: usize,
    detail: &'a str,
    text: &'a str,
}

impl<'a> From<&'a CaseReport> for CasesJson<'a> {
    fn from(cases: &'a CaseReport) -> Self {
        let failure = cases.failure.as_ref().map(|(check, finding)| CaseFailureJson {
            check,
            faults: finding.faults,
            detail: &finding.detail,
            text: &finding.scenario,
        });
        Self { runs: cases.runs, overlap: cases.overlap, failure }
    }
}
