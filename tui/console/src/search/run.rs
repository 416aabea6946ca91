//! Runs a scenario with many seeds, and reports progress and failures while the search continues.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::json;
use tribunal_core::Verdict;
use tribunal_core::check::Harm;
use tribunal_core::choice::Randomness;
use tribunal_core::event::counted;
use tribunal_core::internal::{add_cases, needs_cases};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::following;
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::REVISION;
use tribunal_core::trace::internal::Verb;
use tribunal_core::trial::batch::{Batch, Failure, FailureKey};
use tribunal_core::trial::diagnosis::Remedy;
use tribunal_core::trial::explore::{Plan, Shard};

use super::cases;
use super::cases::CasesJson;
use super::commands::ReplayCommands;
use super::diagnosis::SeedIncidentJson;
use super::diagnosis::{ExplainedExample, FailedSearch, SeedIncident, leading_failure};
use super::failures::Failures;
use super::file::ResultsFile;
use super::host_comparison::HashesJson;
use super::json::{FailureJson, TotalsJson};
use super::layout::{Explanation, print_search};
use super::repairs::repairs_notice;
use super::report::SearchReport;
use super::rerun::RerunCommand;
use super::results::ResultsHeader;
use crate::files::{self, CommandPaths, Kind};
use crate::fingerprint::ReplayNotice;
use crate::problem::{ExitVerdict, Problem};
use crate::progress::ProgressBar;
use crate::replay::saved_run;
use crate::stopwatch::Stopwatch;
use crate::{output, shutdown};
use serde::Serialize;

/// A search for failing seeds. The fields after `repeat` are the options of `tribunal explore`.
pub struct SeedSearch<'a> {
    pub scenario: Scenario,
    pub plan: Plan,
    pub repeat: RerunCommand,
    pub time: Option<std::time::Duration>,
    pub until_failure: bool,
    pub results: Option<&'a Path>,
    pub shrink: Option<&'a Path>,
    pub marks: bool,
    pub json: bool,
}

/// The options that `explore` and `merge` share.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ReportOptions {
    /// Also print every kind of failure, the counters, and examples of the problems that failed no
    /// run.
    #[arg(long, conflicts_with = "json")]
    pub long: bool,
    /// Exit with status 1 if the search has no verdict or has a warning.
    #[arg(long)]
    pub strict: bool,
    /// Whether cases with aimed faults follow the seeds.
    #[arg(skip)]
    pub runs_cases: bool,
}

/// The number of seeds in an open-ended search. No search ever reaches this limit.
pub const SEEDS_MAX: u64 = 1 << 40;

impl SeedSearch<'_> {
    /// Runs the search and prints its results. A shrunk scenario never overwrites one of `paths`.
    pub fn execute(&self, paths: &CommandPaths) -> Result<ExitVerdict, Problem> {
        self.execute_with(paths, ReportOptions::default())
    }

    /// Like [`SeedSearch::execute`], with options for the report.
    pub fn execute_with(
        &self,
        paths: &CommandPaths,
        options: ReportOptions,
    ) -> Result<ExitVerdict, Problem> {
        let Self { plan, scenario, repeat: rerun, .. } = self;
        let open = |path| ResultsFile::open(path, &self.header());
        let mut file = self.results.map(open).transpose()?;
        let previous = file.as_mut().map(ResultsFile::take_previous).unwrap_or_default();
        let identities =
            file.as_mut().map(ResultsFile::take_previous_identities).unwrap_or_default();
        let mut commands = ReplayCommands::new(rerun, scenario, identities);
        let bar = ProgressBar::new(!self.json);
        bar.show(previous.seeds, plan.count(), "seeds");
        let started = Stopwatch::start();
        // After the first Ctrl-C, the runs in progress finish and the results so far are printed. A
        // second Ctrl-C exits immediately.
        let is_interrupted = Arc::new(AtomicBool::new(false));
        flag_on_interrupt(&is_interrupted)?;
        let mut stream = JsonStream::new(self.json);
        let mut written = stream.begin(scenario);
        for failure in &previous.failures {
            written = written.and_then(|()| stream.add(&FailureJson::new(failure, &commands)));
        }
        let mut saved = Ok(());
        let mut streamed_kinds = BTreeSet::new();
        // The text report names only the worst run of each kind, but the JSON output lists every
        // run.
        let trial = tribunal_core::Trial::new(scenario).condensed(!self.json);
        let mut batch = trial.run_plan_with_digests(plan, &previous.done, |batch, last, digest| {
            if let Some(digest) = digest {
                commands.add(last, digest, (!self.json).then_some(batch));
            }
            bar.show(
                previous.seeds + batch.seeds,
                plan.count(),
                &format!("seeds, {} failed", previous.failed + batch.failed),
            );
            for (failure, kind) in last.failures_with_kinds() {
                if self.json && streamed_kinds.insert((failure.check, kind.cloned())) {
                    commands.host_comparison.repeat(scenario, failure.seed);
                }
                written = std::mem::replace(&mut written, Ok(()))
                    .and_then(|()| stream.add(&FailureJson::new(failure, &commands)));
            }
            saved = std::mem::replace(&mut saved, Ok(()))
                .and_then(|()| file.as_mut().map_or(Ok(()), |file| file.add_run(last, digest)));
            let is_timed_out =
                self.time.is_some_and(|limit| u128::from(started.elapsed().0) >= limit.as_micros());
            let should_stop = is_timed_out
                || (self.until_failure && batch.failed > 0)
                || is_interrupted.load(Ordering::SeqCst)
                || output::is_closed()
                || written.is_err()
                || saved.is_err();
            if should_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        written?;
        let stopped_early = output::is_closed() && previous.seeds + batch.seeds < plan.count();
        saved = saved.and_then(|()| file.as_mut().map_or(Ok(()), ResultsFile::finish));
        let wall = started.elapsed();
        bar.clear();
        let rates = batch.rates(wall);
        batch.add(&previous);
        batch.sort();
        for kind in batch.kinds().iter().filter(|_| !output::is_closed()) {
            if !streamed_kinds.contains(&(kind.shortest.check, kind.kind.cloned())) {
                commands.host_comparison.repeat(scenario, kind.shortest.seed);
            }
        }
        let mut verdict = self.verdict(&batch, is_interrupted.load(Ordering::SeqCst));
        let runs_cases = options.runs_cases && needs_cases(&verdict) && !output::is_closed();
        let cases = runs_cases.then(|| self.run_cases(scenario)).flatten();
        add_cases(&mut verdict, scenario, cases.as_ref());
        if let Some(difference) = commands.host_comparison.failure() {
            verdict.fail_first(difference);
        }
        let verdict = if options.strict { verdict.strict() } else { verdict };
        let passes = |remedy: &Remedy| {
            remedy.apply(scenario).is_some_and(|changed| self.passes(&changed, &batch, options))
        };
        let (example, incident) = self.explain(scenario, &batch, &passes);
        let case = cases.as_ref().and_then(|cases| self.explain_case(cases, &passes));
        if self.json {
            stream.end(&SearchJson {
                totals: TotalsJson::new(&batch, &verdict, &commands),
                events_per_second: rates.0,
                turns_per_second: rates.1,
                diagnosis: incident.iter().map(SeedIncident::json).collect(),
                host_hashes: commands.host_comparison.json(),
                cases: cases.as_ref().map(CasesJson::from),
            })?;
        } else {
            repairs_notice(scenario).into_iter().try_for_each(output::line)?;
            if let Some(cases) = &cases {
                output::line(&output::escape_line(&cases::header(scenario, &batch, cases)))?;
                output::line("")?;
            }
            let report = SearchReport {
                name: &scenario.name,
                repeat: rerun,
                batch: &batch,
                rates: Some(rates),
                has_marks: self.marks,
            };
            commands.changed_runs(scenario, &batch).iter().try_for_each(ReplayNotice::print)?;
            let explanation =
                example.as_ref().map_or(incident.as_ref().into(), Explanation::Example);
            let command = cases
                .as_ref()
                .map(|cases| cases::command(&rerun.decode(), cases.runs))
                .unwrap_or_default();
            let explanation =
                case.as_ref().map_or(explanation, |case| Explanation::Case(case, &command));
            let failures = Failures::distinct(scenario, &batch);
            print_search(&report, &commands, (&failures, explanation), &verdict, options.long)?;
        }
        // Report a failure to save the results only after printing them, so that a full disk does
        // not suppress the output.
        saved?;
        if stopped_early {
            return output::early_exit_verdict(!batch.failures.is_empty());
        }
        self.shrink_failures(scenario, &batch, paths)?;
        Ok((&verdict).into())
    }

    /// Returns whether the search prints a small example. The output for a program and the part
    /// of a larger search do not, so that they cost no extra work and write no file.
    pub(super) fn shows_example(&self) -> bool {
        !self.json && self.results.is_none() && self.plan.shard == Shard::WHOLE
    }

    /// Explains the first failure with its example or else with its full run, and repeats the seeds
    /// of `batch` with its fix.
    fn explain(
        &self,
        scenario: &Scenario,
        batch: &Batch,
        passes: &dyn Fn(&Remedy) -> bool,
    ) -> (Option<ExplainedExample>, Option<SeedIncident>) {
        let is_wanted = !shutdown::is_requested() && !output::is_closed();
        let Some(failure) = leading_failure(scenario, batch).filter(|_| is_wanted) else {
            return (None, None);
        };
        let search = FailedSearch { events: batch.events, seeds: Some(batch.seeds), passes };
        let is_reducible = batch
            .failures_with_kinds()
            .any(|(other, kind)| other == failure && kind.is_none_or(can_be_reduced));
        if self.shows_example()
            && is_reducible
            && let Some(example) = ExplainedExample::new(scenario, failure, self.plan.jobs, &search)
        {
            return (Some(example), None);
        }
        let incident = SeedIncident::from_seed(scenario, failure.seed, failure.check);
        (None, incident.map(|incident| incident.tested(&search)))
    }

    /// Returns whether the seeds of a failed search pass with a changed scenario. A change that only
    /// turns the failure into a tolerated stall or loss does not pass.
    fn passes(&self, changed: &Scenario, failed: &Batch, options: ReportOptions) -> bool {
        let seeds = failed.seeds;
        let mut plan = self.plan.clone();
        plan.seeds.end = plan
            .seeds
            .end
            .min(plan.seeds.start.saturating_add(seeds.saturating_mul(plan.shard.of)));
        let bar = ProgressBar::new(!self.json);
        let trial = tribunal_core::Trial::new(changed).condensed(true);
        let again = trial.run_plan_with_digests(&plan, &BTreeSet::new(), |again, _, _| {
            bar.show(again.seeds, plan.count(), "seeds with the fix");
            let should_stop = again.failed > 0 || shutdown::is_requested();
            if should_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        let [before, after] = [failed, &again].map(Batch::run_counts);
        let is_worse = after.stuck > before.stuck
            || after.records.lost > before.records.lost + before.records.lost / 2;
        let mut verdict = Verdict::from_batch(&again);
        if again.seeds < plan.count() || is_worse || !verdict.is_passed() {
            return false;
        }
        let cases = options.runs_cases.then(|| self.run_cases(changed)).flatten();
        add_cases(&mut verdict, changed, cases.as_ref());
        verdict.is_passed()
    }

    /// Evaluates the search, which does not pass if it stopped before it had done what was asked.
    fn verdict(&self, batch: &Batch, is_interrupted: bool) -> Verdict {
        let (Self { scenario, plan, .. }, mut verdict) = (self, Verdict::from_batch(batch));
        if scenario.luck == Randomness::None && scenario.vary.is_empty() && batch.seeds > 1 {
            let doubt = "every seed produced the same run, because randomness is none";
            verdict.add_doubt(Harm::Unmet, format!("{doubt} (use --randomness seeded)"));
        }
        if batch.seeds >= plan.count() {
            return verdict;
        }
        // Runs start in the order of their seeds, and every run that has started finishes.
        let next = plan.seeds.start + plan.shard.index + batch.seeds * plan.shard.of;
        let (end, done) = (plan.seeds.end, counted(batch.seeds, "seed"));
        let missing = (end != SEEDS_MAX).then(|| format!(", so seeds {next}..{end} did not run"));
        if is_interrupted {
            let missing = missing.unwrap_or_default();
            verdict.add_missing_runs(format!("the search was interrupted after {done}{missing}"));
        } else if let Some(missing) = missing.filter(|_| batch.failed == 0) {
            verdict.add_doubt(
                Harm::Unmet,
                format!("the time limit ended the search after {done}{missing}"),
            );
        }
        verdict
    }

    /// Shrinks one run for each kind of failure, if `--shrink` was given.
    fn shrink_failures(
        &self,
        scenario: &Scenario,
        batch: &Batch,
        paths: &CommandPaths,
    ) -> Result<(), Problem> {
        if let Some(directory) = self.shrink {
            let mut numbers: SortedMap<&str, u32> = SortedMap::new();
            for kind in batch.kinds() {
                let number = numbers.entry(kind.shortest.check).or_insert(0);
                let file = next_file(paths, directory, kind.shortest.check, number);
                let line = write_shrunk(scenario, kind.shortest, &file, self.plan.jobs)?;
                line.filter(|_| !self.json).map_or(Ok(()), |line| output::line(&line))?;
            }
        }
        Ok(())
    }

    fn header(&self) -> ResultsHeader {
        let Self { scenario, plan, repeat: rerun, .. } = self;
        // A search with a time limit has no planned range, so `merge` can report only whole shards
        // as missing.
        let has_end = self.time.is_none();
        ResultsHeader {
            revision: Some(REVISION),
            explore: scenario.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            scenario: rerun.scenario.clone(),
            arguments: rerun.arguments.clone(),
            text: scenario.text.clone(),
            seeds: has_end.then_some([plan.seeds.start, plan.seeds.end]),
            shard: [plan.shard.index, plan.shard.of],
        }
    }
}

/// A smaller run would only test less, or have other counts.
fn can_be_reduced(kind: &FailureKey) -> bool {
    !kind.harm.is_error_in_test() && !matches!(kind.harm, Harm::WrongCount | Harm::UnknownTopic)
}

/// Returns the path for the next shrunk scenario of a check, such as `converges.toml` or
/// `converges-2.toml`. `number` counts the names that have been tried. The names of the command's
/// own files are skipped.
fn next_file(paths: &CommandPaths, directory: &Path, check: &str, number: &mut u32) -> PathBuf {
    loop {
        *number += 1;
        let file = directory.join(if *number > 1 {
            format!("{check}-{number}.toml")
        } else {
            format!("{check}.toml")
        });
        if paths.check_unused("--shrink", &file).is_ok() {
            return file;
        }
    }
}

/// Shrinks a failing run, writes the result to `file` and returns a message with the command that
/// displays the result. Returns `None` if the failure is an unexpected counter value, which a
/// smaller run cannot reproduce.
fn write_shrunk(
    scenario: &Scenario,
    failure: &Failure,
    file: &Path,
    jobs: usize,
) -> Result<Option<String>, Problem> {
    let scenario = following(scenario, Some(failure.check));
    let Ok(shrunk) = failure.shrink_with_jobs(&scenario, jobs) else { return Ok(None) };
    let directory = file.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(directory).map_err(|error| Problem::cannot_write(file, error))?;
    files::write(file, Kind::Document, &shrunk.scenario.text)?;
    let size = counted(shrunk.size.events, "event");
    let (_, run) = saved_run(&file.to_string_lossy(), &shrunk.scenario, Some(failure.check));
    let watch = run.command(Verb::Watch);
    Ok(Some(format!(
        "\n  Shrank the violation of {} to {size} (from {}):\n  {watch}",
        failure.check, shrunk.before
    )))
}

/// Sets `flag` when the program is asked to stop. A second Ctrl-C exits the program.
pub fn flag_on_interrupt(flag: &Arc<AtomicBool>) -> Result<(), Problem> {
    Ok(shutdown::set_on_request(Arc::clone(flag)).map(drop)?)
}

/// Prints one JSON object incrementally, writing each failure as soon as it is found. A long search
/// can therefore be monitored, and no failure is lost if the search is stopped.
struct JsonStream {
    is_enabled: bool,
    has_failures: bool,
}

impl JsonStream {
    fn new(is_enabled: bool) -> Self {
        Self { is_enabled, has_failures: false }
    }

    fn begin(&self, scenario: &Scenario) -> Result<(), Problem> {
        let header = json!({
            "scenario": scenario.name,
            "version": env!("CARGO_PKG_VERSION"),
            "revision": REVISION
        })
        .to_string();
        self.write(&format!("{},\"failures\":[", header.trim_end_matches('}')))
    }

    fn add(&mut self, failure: &FailureJson<'_>) -> Result<(), Problem> {
        let comma = if std::mem::replace(&mut self.has_failures, true) { "," } else { "" };
        self.write(&format!("{comma}{}", json!(failure)))
    }

    fn end(&self, rest: &SearchJson<'_>) -> Result<(), Problem> {
        self.write(&format!("],{}", json!(rest).to_string().trim_start_matches('{')))
    }

    fn write(&self, text: &str) -> Result<(), Problem> {
        if self.is_enabled { output::line(text) } else { Ok(()) }
    }
}

/// The keys that follow the list of failures.
#[derive(Serialize)]
struct SearchJson<'a> {
    #[serde(flatten)]
    totals: TotalsJson<'a>,
    events_per_second: u64,
    turns_per_second: u64,
    diagnosis: Vec<SeedIncidentJson<'a>>,
    host_hashes: Vec<HashesJson>,
    cases: Option<CasesJson<'a>>,
}
