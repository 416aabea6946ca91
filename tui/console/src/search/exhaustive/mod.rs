//! Runs `explore --exhaustive`, and merges the results files of such searches.

mod file;
mod report;

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::internal::failure_named;
use tribunal_core::trace::REVISION;
use tribunal_core::trial::diagnosis::Remedy;
use tribunal_core::trial::explore::Shard;
use tribunal_core::trial::search::{
    ExhaustiveReport, ExhaustiveSearch, Finding, SearchTotals, grouped,
};
use tribunal_core::{Failure, FaultModel, Scenario, Trial};

use self::file::{BranchFile, Header, read_branches, read_header};
use self::report::{ReportOptions, counterexample};
use super::diagnosis::{ExplainedExample, FailedSearch};
use super::journal::JournalReader;
use super::run::SeedSearch;
use crate::problem::{ExitVerdict, Problem};
use crate::progress::ProgressBar;
use crate::stopwatch::Stopwatch;
use crate::{output, shutdown};

/// The number of schedules between two updates of the progress bar.
const PROGRESS_INTERVAL: u64 = 32;

impl SeedSearch<'_> {
    /// Runs every schedule with up to `depth` faults instead of a range of seeds, and prints the
    /// results.
    pub fn execute_exhaustive(
        &self,
        model: &FaultModel,
        depth: u32,
    ) -> Result<ExitVerdict, Problem> {
        let scenario = &self.scenario;
        let (trial, started) = (Trial::new(scenario), Stopwatch::start());
        let search =
            trial.exhaustive(model, depth).map_err(|error| Problem::new(error.to_string()))?;
        let (header, mut report) =
            (Header::new(scenario, search.space()), ExhaustiveReport::new(search.space().clone()));
        let is_stopped = shutdown::set_on_request(Arc::default())?;
        let mut file =
            self.results.map(|path| BranchFile::open(path, &header, &mut report)).transpose()?;
        let estimate = if self.json { 0 } else { self.print_estimate(&search, &report)? };
        let bar = ProgressBar::new(!self.json);
        let (runs, failures) = (AtomicU64::new(0), AtomicU64::new(0));
        let after_run = |has_failed: bool| {
            let done = runs.fetch_add(1, Ordering::Relaxed) + 1;
            let failed =
                failures.fetch_add(has_failed.into(), Ordering::Relaxed) + u64::from(has_failed);
            if done.is_multiple_of(PROGRESS_INTERVAL) {
                bar.show(done, estimate.max(done), &format!("schedules, {failed} failed"));
            }
            let is_timed_out =
                self.time.is_some_and(|limit| u128::from(started.elapsed().0) >= limit.as_micros());
            let should_stop = is_timed_out
                || (self.until_failure && failed > 0)
                || is_stopped.load(Ordering::SeqCst);
            if should_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        let mut write_error = None;
        search.resume(&mut report, (self.plan.jobs, self.plan.shard), &after_run, &mut |branch| {
            write_error = write_error.take().or_else(|| file.as_mut()?.add(branch).err());
            is_stopped.fetch_or(write_error.is_some(), Ordering::SeqCst);
            ControlFlow::Continue(())
        });
        bar.clear();
        let totals = report.totals();
        let passes = |remedy: &Remedy| {
            remedy
                .apply(scenario)
                .is_some_and(|changed| self.passes_exhaustive(&changed, model, depth))
        };
        let failed = FailedSearch { events: totals.events, seeds: None, passes: &passes };
        // With `--shrink`, every finding gets its own small scenario.
        let shows_example =
            self.shows_example() && self.shrink.is_none() && !shutdown::is_requested();
        let leading = leading_finding(scenario, &totals).filter(|_| shows_example);
        let example = leading.and_then(|(check, finding)| {
            let full = counterexample(finding, header.revision)?;
            let failure = Failure::new(full.seed, check, &finding.detail);
            Some((check, ExplainedExample::new(&full, &failure, self.plan.jobs, &failed)?))
        });
        let options = ReportOptions {
            example,
            name: &self.scenario.name,
            revision: header.revision,
            shard: self.plan.shard,
            shrink: self.shrink,
            json: self.json,
        };
        let verdict = options.print(&report)?;
        write_error.map_or(Ok(verdict), Err)
    }

    /// Returns whether the search passes with a changed scenario.
    fn passes_exhaustive(&self, changed: &Scenario, model: &FaultModel, depth: u32) -> bool {
        let trial = Trial::new(changed);
        let Ok(search) = trial.exhaustive(model, depth) else { return false };
        let bar = ProgressBar::new(true);
        bar.describe("repeating the search with the fix");
        let after_run = |has_failed: bool| {
            let should_stop = has_failed || shutdown::is_requested();
            if should_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        let mut report = ExhaustiveReport::new(search.space().clone());
        let work = (self.plan.jobs, Shard::WHOLE);
        search.resume(&mut report, work, &after_run, &mut |_| ControlFlow::Continue(()));
        report.is_passed()
    }

    /// Prints the size of the remaining work, and returns the estimated number of schedules in it.
    fn print_estimate(
        &self,
        search: &ExhaustiveSearch<'_>,
        report: &ExhaustiveReport,
    ) -> Result<u64, Problem> {
        let (started, branches) = (Stopwatch::start(), search.space().branches);
        let ((total, samples), missing) =
            (search.estimate(), report.missing_branches(self.plan.shard).len() as u64);
        let schedules = total.saturating_mul(missing) / branches;
        let seconds = schedules.saturating_mul(started.elapsed().0 / samples.max(1))
            / 1_000_000
            / self.plan.jobs as u64;
        let time = match seconds {
            0..120 => counted(seconds + 1, "second"),
            120..7_200 => counted(seconds / 60, "minute"),
            _ => counted(seconds / 3_600, "hour"),
        };
        let name = &self.scenario.name;
        output::line(&format!(
            "{name}: searching {missing} of {}, one for each first fault",
            counted(branches, "branch")
        ))?;
        output::line(&format!(
            "Estimate: about {} schedules and {time} with {}\n",
            grouped(schedules),
            counted(self.plan.jobs, "job")
        ))?;
        Ok(schedules)
    }
}

/// Returns the finding of the first required guarantee that failed, or else the one with the worst
/// harm.
fn leading_finding<'a>(
    scenario: &Scenario,
    totals: &'a SearchTotals,
) -> Option<(&'static str, &'a Finding)> {
    let required = &scenario.required;
    let findings = totals.findings.iter();
    let named = findings.filter_map(|(check, finding)| Some((failure_named(check)?, finding)));
    named.min_by_key(|(check, _)| {
        let position = required.iter().position(|guarantee| guarantee.name == *check);
        (position.unwrap_or(usize::MAX), Harm::from_check(check))
    })
}

/// Combines and prints the results of an exhaustive search. Returns `None` if none of the files
/// belongs to such a search.
pub fn merge(files: &[PathBuf], json: bool) -> Result<Option<ExitVerdict>, Problem> {
    let Some(header) = files.iter().find_map(|path| read_header(path)) else { return Ok(None) };
    let mut report = ExhaustiveReport::new(header.space());
    for path in files {
        read_branches(&mut JournalReader::open(path)?, &header, &mut report)?;
    }
    if header.revision != REVISION {
        output::note(
            "note: another simulator revision produced these results, so their counterexamples \
             may now run differently",
        );
    }
    ReportOptions {
        name: &header.exhaustive,
        revision: header.revision,
        shard: Shard::WHOLE,
        shrink: None,
        example: None,
        json,
    }
    .print(&report)
    .map(Some)
}
