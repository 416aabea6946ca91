//! Runs a scenario with many seeds, and reports progress and failures while the search continues.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::json;
use tribunal::Verdict;
use tribunal::choice::Luck;
use tribunal::event::counted;
use tribunal::scenario::Scenario;
use tribunal::trial::batch::Failure;
use tribunal::trial::explore::Plan;

use super::combined::CombinedRuns;
use super::file::{ReadResults, ResultsFile, read};
use super::report::{Repeat, SearchReport, print_verdict};
use super::results::{Head, of_batch, of_failure};
use crate::files::{CommandPaths, create, quoted, replace};
use crate::output;
use crate::problem::{ExitVerdict, Problem};
use crate::progress::ProgressBar;
use crate::source::Changes;
use crate::stopwatch::Stopwatch;

/// A search for failing seeds. The fields after `repeat` are the options of `tribunal explore`.
pub struct SeedSearch<'a> {
    pub scenario: Scenario,
    pub plan: Plan,
    pub repeat: Repeat,
    pub time: Option<std::time::Duration>,
    pub until_failure: bool,
    pub results: Option<&'a Path>,
    pub shrink: Option<&'a Path>,
    pub marks: bool,
    pub json: bool,
}

impl SeedSearch<'_> {
    /// Runs the search and prints its results. A shrunk scenario never overwrites one of `paths`.
    pub fn execute(&self, paths: &CommandPaths) -> Result<ExitVerdict, Problem> {
        match self.stored_version()? {
            Some((search, head)) => search.run(&head, paths),
            None => self.run(&self.head(), paths),
        }
    }

    /// Returns the search that the results file describes, if that search began with an earlier version of this built-in scenario.
    /// The earlier version is saved to a file, because the commands that repeat its runs can no longer use the scenario's name.
    fn stored_version(&self) -> Result<Option<(Self, Head)>, Problem> {
        let is_built_in = !Path::new(&self.repeat.scenario).exists();
        let Some(path) = self.results.filter(|path| is_built_in && path.is_file()) else { return Ok(None) };
        let Ok(ReadResults { head, .. }) = read(path, &mut CombinedRuns::default()) else { return Ok(None) };
        let current = self.head();
        let is_same_command = head.scenario == current.scenario && head.shard == current.shard;
        if !is_same_command || head.is_like(&current) || !head.is_like(&Head { text: head.text.clone(), ..current }) {
            return Ok(None);
        }
        let settings = &self.scenario.settings;
        let scenario = Scenario::read(&head.text, &path.display().to_string())?.with_settings(settings)?;
        let name = format!("{}-saved", self.scenario.name);
        let saved = Some(format!("{name}.toml")).filter(|file| std::fs::read_to_string(file).is_ok_and(|text| text == head.text));
        let file = saved.map_or_else(|| create(&name, &head.text), Ok);
        let file = file.map_err(|error| Problem::new(format!("cannot write {name}.toml: {error}")))?;
        output::note(&format!(
            "note: {} has changed since this search began, so the search continues with the earlier version in {file}",
            self.scenario.name
        ));
        // The stored text already contains the other changes from the command line.
        let repeat = Repeat { scenario: file, arguments: Changes::default().as_arguments(settings) };
        Ok(Some((Self { scenario, repeat, plan: self.plan.clone(), ..*self }, head)))
    }

    fn run(&self, head: &Head, paths: &CommandPaths) -> Result<ExitVerdict, Problem> {
        let Self { scenario, plan, repeat, .. } = self;
        let mut file = self.results.map(|path| ResultsFile::open(path, head)).transpose()?;
        let former = file.as_mut().map(ResultsFile::take_former).unwrap_or_default();
        let bar = ProgressBar::new(!self.json);
        let started = Stopwatch::start();
        // After the first Ctrl-C, the runs in progress finish and the results so far are printed. A second Ctrl-C exits
        // immediately.
        let is_interrupted = Arc::new(AtomicBool::new(false));
        note_interrupts(&is_interrupted)?;
        let mut stream = Stream::new(self.json);
        let mut written = stream.begin(scenario);
        for failure in &former.failures {
            written = written.and_then(|()| stream.add(&of_failure(failure, repeat)));
        }
        let mut saved = Ok(());
        // The text report names only the worst run of each kind, but the JSON output lists every run.
        let mut batch = tribunal::Trial::of(scenario).condensed(!self.json).run_plan(plan, &former.done, &mut |batch, last| {
            bar.show(former.seeds + batch.seeds, plan.count(), &format!("seeds, {} failed", former.failed + batch.failed));
            for failure in &last.failures {
                written = std::mem::replace(&mut written, Ok(())).and_then(|()| stream.add(&of_failure(failure, repeat)));
            }
            saved = std::mem::replace(&mut saved, Ok(())).and_then(|()| file.as_mut().map_or(Ok(()), |file| file.add(last)));
            let is_late = self.time.is_some_and(|limit| u128::from(started.elapsed().0) >= limit.as_micros());
            let is_over = is_late
                || (self.until_failure && batch.failed > 0)
                || is_interrupted.load(Ordering::SeqCst)
                || output::is_closed()
                || written.is_err()
                || saved.is_err();
            if is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        written?;
        let is_cut_short = output::is_closed() && former.seeds + batch.seeds < plan.count();
        saved = saved.and_then(|()| file.as_mut().map_or(Ok(()), ResultsFile::finish));
        let wall = started.elapsed();
        bar.clear();
        let rates = batch.rates(wall);
        batch.add(&former);
        batch.sort();
        let mut verdict = Verdict::of_batch(&batch);
        if scenario.luck == Luck::None && scenario.vary.is_empty() && batch.seeds > 1 {
            verdict
                .doubts
                .push("every seed produced the same run, because randomness is none (use --randomness seeded)".to_owned());
        }
        if self.json {
            let speed = [("events_per_second", json!(rates.0)), ("turns_per_second", json!(rates.1))];
            stream.end(&of_batch(&batch, &verdict, repeat, speed))?;
        } else {
            let report = SearchReport { name: &scenario.name, repeat, batch: &batch, rates: Some(rates), has_marks: self.marks };
            report.print()?;
            if is_interrupted.load(Ordering::SeqCst) {
                output::line(&format!("\ninterrupted after {} of {}", batch.seeds, counted(plan.count(), "seed")))?;
            }
            print_verdict(&verdict)?;
        }
        // Report a failure to save the results only after printing them, so that a full disk does not suppress the output.
        saved?;
        if is_cut_short {
            return output::cut_short(!batch.failures.is_empty());
        }
        if let Some(folder) = self.shrink {
            let mut numbers: BTreeMap<&str, u32> = BTreeMap::new();
            for kind in batch.kinds() {
                let number = numbers.entry(kind.shortest.check).or_insert(0);
                let file = next_file(paths, folder, kind.shortest.check, number);
                let line = write_small(scenario, kind.shortest, &file, plan.jobs)?;
                line.filter(|_| !self.json).map_or(Ok(()), |line| output::line(&line))?;
            }
        }
        Ok((&verdict).into())
    }

    fn head(&self) -> Head {
        let Self { scenario, plan, repeat, .. } = self;
        // A search with a time limit has no planned range, so `merge` can report only whole shards as missing.
        let has_end = self.time.is_none();
        Head {
            explore: scenario.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            scenario: repeat.scenario.clone(),
            arguments: repeat.arguments.clone(),
            text: scenario.text.clone(),
            seeds: has_end.then_some([plan.seeds.start, plan.seeds.end]),
            shard: [plan.shard.index, plan.shard.of],
        }
    }
}

/// Returns the path for the next shrunk scenario of a check, such as `converges.toml` or `converges-2.toml`. `number` counts the
/// names that have been tried. The names of the command's own files are skipped.
fn next_file(paths: &CommandPaths, folder: &Path, check: &str, number: &mut u32) -> PathBuf {
    loop {
        *number += 1;
        let file = folder.join(if *number > 1 { format!("{check}-{number}.toml") } else { format!("{check}.toml") });
        if paths.check_unused("--shrink", &file).is_ok() {
            return file;
        }
    }
}

/// Shrinks a failing run, writes the result to `file` and returns a message with the command that displays the result. Returns
/// `None` if the failure is an unexpected counter value, which a smaller run cannot reproduce.
fn write_small(scenario: &Scenario, failure: &Failure, file: &Path, jobs: usize) -> Result<Option<String>, Problem> {
    let Ok(small) = failure.shrink_with_jobs(scenario, jobs) else { return Ok(None) };
    let folder = file.parent().unwrap_or(Path::new("."));
    let written = std::fs::create_dir_all(folder).and_then(|()| replace(file, &small.scenario.text));
    written.map_err(|error| Problem::new(format!("cannot write {}: {error}", file.display())))?;
    let size = counted(small.size.events, "event");
    let watch = format!("tribunal watch {}", quoted(&file.display().to_string()));
    Ok(Some(format!("\n  Shrank the violation of {} to {size} (from {}):\n  {watch}", failure.check, small.before)))
}

/// Sets `flag` on the first Ctrl-C. A second Ctrl-C exits the program.
#[cfg(unix)]
pub fn note_interrupts(flag: &Arc<AtomicBool>) -> Result<(), Problem> {
    use signal_hook::consts::SIGINT;
    // Register the conditional handler first, so that it sees the flag unset on the first signal.
    signal_hook::flag::register_conditional_default(SIGINT, Arc::clone(flag))?;
    signal_hook::flag::register(SIGINT, Arc::clone(flag))?;
    Ok(())
}

#[cfg(not(unix))]
pub fn note_interrupts(_: &Arc<AtomicBool>) -> Result<(), Problem> {
    Ok(())
}

/// Prints one JSON object incrementally, writing each failure as soon as it is found. A long search can therefore be monitored, and
/// no failure is lost if the search is stopped.
struct Stream {
    is_enabled: bool,
    has_failures: bool,
}

impl Stream {
    fn new(is_enabled: bool) -> Self {
        Self { is_enabled, has_failures: false }
    }

    fn begin(&self, scenario: &Scenario) -> Result<(), Problem> {
        let head = json!({ "scenario": scenario.name, "version": env!("CARGO_PKG_VERSION") }).to_string();
        self.write(&format!("{},\"failures\":[", head.trim_end_matches('}')))
    }

    fn add(&mut self, failure: &serde_json::Value) -> Result<(), Problem> {
        let comma = if std::mem::replace(&mut self.has_failures, true) { "," } else { "" };
        self.write(&format!("{comma}{failure}"))
    }

    fn end(&self, rest: &serde_json::Value) -> Result<(), Problem> {
        self.write(&format!("],{}", rest.to_string().trim_start_matches('{')))
    }

    fn write(&self, text: &str) -> Result<(), Problem> {
        if self.is_enabled { output::line(text) } else { Ok(()) }
    }
}
