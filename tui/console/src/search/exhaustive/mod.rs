//! Runs `explore --exhaustive`, and merges the results files of such searches.

mod file;
mod report;

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tribunal_core::event::counted;
use tribunal_core::internal::is_replayable;
use tribunal_core::trial::explore::Shard;
use tribunal_core::trial::search::{ExhaustiveReport, ExhaustiveSearch, grouped};
use tribunal_core::{FaultModel, Trial};

use self::file::{BranchFile, Header, read_branches, read_header};
use self::report::ReportOptions;
use super::journal::JournalReader;
use super::run::SeedSearch;
use crate::problem::{ExitVerdict, Problem};
use crate::progress::ProgressBar;
use crate::run::run_report::edition_notice;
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
        let scenario = self.resumed_scenario()?;
        let stored = self.results.and_then(read_header);
        let scenario = stored.and_then(|it| it.former_version(&scenario)).unwrap_or(scenario);
        let (trial, started) = (Trial::new(&scenario), Stopwatch::start());
        let search =
            trial.exhaustive(model, depth).map_err(|error| Problem::new(error.to_string()))?;
        let (header, mut report) =
            (Header::new(&scenario, search.space()), ExhaustiveReport::new(search.space().clone()));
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
        let options = ReportOptions {
            name: &self.scenario.name,
            revision: header.revision,
            shard: self.plan.shard,
            shrink: self.shrink,
            json: self.json,
        };
        let verdict = options.print(&report)?;
        write_error.map_or(Ok(verdict), Err)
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
        edition_notice(&self.scenario).iter().try_for_each(|notice| output::line(notice))?;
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

/// Combines and prints the results of an exhaustive search. Returns `None` if none of the files
/// belongs to such a search.
pub fn merge(files: &[PathBuf], json: bool) -> Result<Option<ExitVerdict>, Problem> {
    let Some(header) = files.iter().find_map(|path| read_header(path)) else { return Ok(None) };
    let mut report = ExhaustiveReport::new(header.space());
    for path in files {
        read_branches(&mut JournalReader::open(path)?, &header, &mut report)?;
    }
    if !is_replayable(Some(header.revision)) {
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
        json,
    }
    .print(&report)
    .map(Some)
}
