//! Runs the seeds of a test whose instances Tribunal starts, and explains one failure.
//!
//! In simulated time, a failed run is repeated immediately, and the report says that it repeats
//! only if both runs were identical.

mod junit;
mod options;
mod shrink;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use serde_json::{Value, json};
use tribunal_console::output::{self, escape_line, line};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::progress::ProgressBar;
use tribunal_console::search::application::{
    ApplicationResultsFile, FailureGroup, RunRecord, TestHeader, TestSummary,
};
use tribunal_console::stopwatch::Stopwatch;
use tribunal_console::{files, shutdown, source};
use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::internal::conclusion_with;
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::Duration;
use tribunal_core::trace::REVISION;
use tribunal_core::trial::explore::{Plan, Shard, explore};
use tribunal_core::trial::verdict::VerdictStatus;
use tribunal_serve::control::OutageSchedule;
use tribunal_serve::runner::Interrupt;
use tribunal_serve::runner::supervised::{Run, RunError, RunResult, SupervisedTest};

use super::Test;
use shrink::{Case, shrink};
use tribunal_core::trace::file::TraceFile;
use tribunal_serve::json::VerdictJson;

pub(super) use options::SupervisionOptions;

/// The number of times that each outage is tried by default in simulated time.
const SIMULATED_ROUNDS: u64 = 3;
const WITHOUT_FAULTS: &str = "The test also fails without faults, so no outage is to blame.";
const TRACE_DIRECTORY: &str = "tribunal-traces";

struct Search<'a> {
    options: &'a Test,
    test: SupervisedTest,
    scenario: Option<Scenario>,
    schedule: OutageSchedule,
    plan: Plan,
    /// The seeds that run in addition to those of `plan`.
    combined_seeds: Vec<u64>,
    interrupt: Interrupt,

    has_failed: AtomicBool,
    /// The seeds of the runs that repeated an output, which the test accepts.
    repeating: Mutex<SortedSet<u64>>,
}

/// The result of a whole test.
struct Outcome {
    /// Each run with the real time that it took, which is zero if an earlier test saved the run.
    runs: Vec<(RunRecord, Duration)>,
    status: VerdictStatus,
    conclusion: String,
    /// The explanation of the failure, if one was printed.
    report: String,
}

/// Returns the check and the kind of a run's first failure.
fn failure_kind(run: &RunResult) -> Option<(String, String)> {
    let verdict = &run.result.verdict;
    let failures = verdict.failures();
    let failure = failures.first().filter(|_| verdict.status() == VerdictStatus::Failed)?;
    Some((failure.check.to_owned(), failure.kind_name().to_owned()))
}

/// Reads a scenario, and explains how to declare an instance if the scenario names one that it does
/// not declare.
fn find_scenario(name: &str) -> Result<Scenario, Problem> {
    let file = source::find_file(name)?;
    Scenario::read(&file.text, &file.name).map_err(|mut error| {
        if error.message.contains("unknown process `app") {
            error.help = Some(
                "to name an instance in a scenario, declare it, as in `services = [{ id = \
                 \"app1\" }]`"
                    .to_owned(),
            );
        }
        error.into()
    })
}

impl Test {
    pub(super) fn execute_supervised(&self) -> Result<ExitVerdict, Problem> {
        self.check_paths(std::slice::from_ref(self))?;
        let start = junit::Start::now();
        let outcome = match self.search() {
            Err(Problem::Other { message, .. }) if shutdown::is_requested() => {
                self.interrupted(&message)
            }
            outcome => outcome,
        };
        if let Some(file) = &self.supervision.junit {
            let xml = junit::document(
                &self.quoted_command(),
                &start,
                &outcome.as_ref().map_err(Problem::plain_text),
            );
            files::write(file, files::Kind::Generated("junit"), &xml)?;
        }
        let Outcome { status, conclusion, .. } = outcome?;
        if !self.json {
            line(&format!("\n{}", escape_line(&conclusion)))?;
        }
        Ok(status.into())
    }

    /// Returns the outcome of a test that a signal ended before it had a result.
    fn interrupted(&self, message: &str) -> Result<Outcome, Problem> {
        let status = VerdictStatus::Failed;
        let conclusion = format!("{}: {message}", status.label());
        if self.json {
            line(&json!({ "status": status.as_str(), "conclusion": conclusion }).to_string())?;
        }
        Ok(Outcome { runs: Vec::new(), status, conclusion, report: String::new() })
    }

    fn problem(&self, error: RunError) -> Problem {
        match error {
            RunError::Setup(error) => error.into(),
            RunError::Unsupported(cause) => self.unsupported(&cause),
            _ => Problem::new("the test was interrupted"),
        }
    }

    fn search(&self) -> Result<Outcome, Problem> {
        let options = &self.supervision;
        if self.second.is_some() {
            return Err(Problem::new(
                "Tribunal cannot start instances for two clusters; use one scenario",
            ));
        }
        if let Some(reason) =
            tribunal_serve::lockstep::unavailability().filter(|_| options.simulated_time)
        {
            return Err(self.unsupported(reason));
        }
        let (mut test, scenario) =
            (self.supervised_test()?, self.scenario.as_deref().map(find_scenario).transpose()?);
        let interrupt = shutdown::set_on_request(Interrupt::default())?;
        if let Some(command) = options.input_command.as_deref().and_then(shlex::split) {
            test.add_input_from(command, scenario.as_ref(), &interrupt)
                .map_err(|it| self.problem(it))?;
        }
        let outages: Vec<_> =
            options.selected_outages().into_iter().map(|(outage, _)| outage).collect();
        let schedule = OutageSchedule::new(
            &outages,
            (!test.inputs.is_empty()).then_some(test.input_time),
            test.is_simulated,
        );
        let mut combined_seeds = Vec::new();
        let seeds = match (options.seeds.clone(), self.seed) {
            (Some(seeds), _) => seeds,
            (None, None) if !outages.is_empty() && self.repeat == 1 => {
                combined_seeds
                    .extend(schedule.combined_seeds().into_iter().filter(|_| options.baseline));
                0..schedule.round_length() * if test.is_simulated { SIMULATED_ROUNDS } else { 1 }
            }
            (None, seed) => {
                seed.unwrap_or(1).min(u64::MAX - 1)
                    ..seed.unwrap_or(1).saturating_add(self.repeat.into())
            }
        };
        let mut plan =
            Plan { shard: options.shard.unwrap_or(Shard::WHOLE), ..Plan::from_seeds(seeds) };
        let shares_ports = !test.is_simulated && test.port > 0;
        plan.jobs =
            options.jobs.unwrap_or(if options.shares_servers() { 1 } else { plan.jobs }).max(1);
        plan.jobs = if shares_ports || options.before.is_some() { 1 } else { plan.jobs };
        let mut search = Search {
            options: self,
            test,
            scenario,
            schedule,
            plan,
            combined_seeds,
            interrupt,
            has_failed: AtomicBool::new(false),
            repeating: Mutex::default(),
        };
        if !search.is_single_run() && self.session.is_some() {
            return Err(Problem::with_help(
                "--session records one run",
                "add --seed, and remove --seeds and --repeat",
            ));
        }
        if let Some(outcome) = search.take_baseline()? {
            return Ok(outcome);
        }
        if search.is_single_run() { search.execute_one() } else { search.execute_many() }
    }
}

impl Search<'_> {
    fn is_single_run(&self) -> bool {
        self.plan.seeds.end - self.plan.seeds.start == 1
            && self.options.supervision.results.is_none()
            && self.plan.shard == Shard::WHOLE
    }

    /// Returns the numbers of all runs, which [`Search::seed_of`] turns into seeds.
    fn numbers(&self) -> Plan {
        let seeds = self.plan.seeds.start..self.plan.seeds.end + self.combined_seeds.len() as u64;
        Plan { seeds, ..self.plan.clone() }
    }

    /// The combined seeds precede the last round, so that `merge` notices if a test ends before them.
    fn seed_of(&self, number: u64) -> u64 {
        let last_round = self.plan.seeds.end.saturating_sub(self.schedule.round_length());
        let Some(index) = number.checked_sub(last_round).and_then(|it| usize::try_from(it).ok())
        else {
            return number;
        };
        self.combined_seeds
            .get(index)
            .copied()
            .unwrap_or_else(|| number - self.combined_seeds.len() as u64)
    }

    fn case_of(&self, seed: u64) -> Case {
        let outages =
            [self.schedule.outages_of(seed), self.options.supervision.inject.clone()].concat();
        Case { scenario: self.scenario.clone(), outages }
    }

    /// Returns the run of a case. Outages that a seed has chosen need not hit the application.
    fn run_of<'a>(&self, case: &'a Case, seed: u64) -> Run<'a> {
        let mut run = Run::default();
        (run.seed, run.scenario, run.outages) = (seed, case.scenario.as_ref(), &case.outages);
        run.has_optional_outages = self.schedule.round_length() > 0;
        run
    }

    fn execute(&self, run: &Run<'_>) -> Result<RunResult, Problem> {
        self.test.run(run, &self.interrupt).map_err(|error| self.options.problem(error))
    }

    fn has_faults(&self, case: &Case) -> bool {
        case.size() > 0
            || !self.options.answer.is_empty()
            || case.scenario.as_ref().is_some_and(|it| it.chaos.is_some())
    }

    /// Takes the baseline, if the test needs one. Returns an outcome if the test cannot continue.
    fn take_baseline(&mut self) -> Result<Option<Outcome>, Problem> {
        let (options, is_requested) = (self.options, self.options.supervision.baseline);
        let is_implied = self.test.is_simulated
            && self.test.lacks_expectation()
            && !options.supervision.shares_servers()
            && self.has_faults(&self.case_of(0));
        if !is_requested && !is_implied {
            return Ok(None);
        }
        // A finished test is started again because the application has changed.
        if let Some(file) =
            options.supervision.results.as_deref().filter(|file| is_requested && file.is_file())
        {
            let (_, runs) = ApplicationResultsFile::open(file, &self.header())?;
            let is_planned =
                |seed| self.plan.seeds.contains(seed) || self.combined_seeds.contains(seed);
            let planned = runs.iter().filter(|run| is_planned(&run.seed)).count() as u64;
            // The results of an earlier release have no combined seeds.
            let has_combined = runs.iter().any(|run| self.combined_seeds.contains(&run.seed));
            if planned >= if has_combined { self.numbers().count() } else { self.plan.count() } {
                files::write(file, files::Kind::Update, "")?;
            }
        }
        let trace = options.record.clone().unwrap_or_else(|| self.trace_file("baseline"));
        let (mut run, bar) = (Run::default(), ProgressBar::new(!options.json));
        (run.scenario, run.diagnoses) = (self.scenario.as_ref(), is_requested);
        run.trace = is_requested.then(|| self.trace(&trace));
        bar.describe("running without faults");
        let result =
            self.test.take_baseline(&run, &self.interrupt).map_err(|it| options.problem(it))?;
        bar.clear();
        let Some(mut result) = result.filter(|_| is_requested) else { return Ok(None) };
        let (verdict, report) = (&result.result.verdict, explanation(&result));
        let status = verdict.status();
        let conclusion = conclusion_with(verdict, "FAILED: without any fault,");
        if let Some(keys) = result.result.json.as_object_mut().filter(|_| options.json) {
            keys.insert("status".to_owned(), json!(status.as_str()));
            keys.insert("conclusion".to_owned(), json!(conclusion));
            line(&result.result.json.to_string())?;
        } else {
            line(&format!("The baseline did not pass, so no outage was tried.\n{report}"))?;
        }
        Ok(Some(Outcome { runs: Vec::new(), status, conclusion, report }))
    }

    /// Repeats a failed run without faults. Returns that run if it fails in the same way.
    fn control_run(&self, record: &RunRecord) -> Option<RunResult> {
        let case = self.case_of(record.seed);
        if record.failure.is_none() || !self.has_faults(&case) || shutdown::is_requested() {
            return None;
        }
        let (mut run, trace) = (self.run_of(&case, record.seed), self.trace_file("without-faults"));
        (run.outages, run.is_fault_free, run.diagnoses) = (&[], true, true);
        run.trace = Some(self.trace(&trace));
        self.execute(&run).ok().filter(|result| failure_kind(result) == record.failure)
    }

    /// Only the trace that `--trace` names was asked for.
    fn trace<'p>(&self, path: &'p Path) -> TraceFile<'p> {
        if self.options.record.as_deref() == Some(path) {
            return TraceFile::named(path);
        }
        TraceFile::private(path, self.options.values.get())
    }

    /// Returns the file for the trace of a failed run.
    fn trace_file(&self, run: &str) -> PathBuf {
        let script = self
            .options
            .command
            .iter()
            .rev()
            .find(|word| Path::new(word).is_file())
            .or(self.options.command.first());
        let stem = script
            .and_then(|word| Path::new(word).file_stem())
            .unwrap_or_default()
            .to_string_lossy();
        let name: String = stem
            .chars()
            .take(60)
            .map(|character| if character.is_alphanumeric() { character } else { '-' })
            .collect();
        Path::new(TRACE_DIRECTORY).join(format!("{}-{run}.trace", name.trim_matches('-')))
    }

    /// Summarizes a run. The first failure is announced, and in simulated time each is repeated.
    fn record(
        &self,
        seed: u64,
        result: &RunResult,
        bar: &ProgressBar,
    ) -> Result<RunRecord, Problem> {
        let (failure, verdict) = (failure_kind(result), &result.result.verdict);
        if verdict.allowed().into_iter().any(|it| it.harm == Harm::DuplicateOutput) {
            self.repeating.lock().unwrap_or_else(PoisonError::into_inner).insert(seed);
        }
        let mut repeats = None;
        let is_abandoned = self.is_single_run() && shutdown::is_requested();
        let is_first = failure.is_some() && !self.has_failed.swap(true, Ordering::Relaxed);
        if is_first && !is_abandoned && !self.options.json {
            bar.clear();
            output::note(&format!("seed {seed} {}", conclusion_with(verdict, "failed:")));
        }
        if failure.is_some() && self.test.is_simulated && !is_abandoned {
            let case = self.case_of(seed);
            let mut run = self.run_of(&case, seed);
            // Save the first failure now, in case the search is interrupted before it shrinks one.
            if !self.is_single_run() && is_first {
                run.trace = self.options.record.as_deref().map(TraceFile::named);
            }
            let second = self.execute(&run)?;
            repeats = Some(second.digest == result.digest && failure_kind(&second) == failure);
        }
        Ok(RunRecord {
            seed,
            hits: result
                .outages
                .iter()
                .filter(|outage| outage.hit.is_some())
                .map(|outage| outage.name.clone())
                .collect(),
            failure,
            conclusion: (!verdict.is_passed()).then(|| verdict.conclusion()),
            repeats,
            has_real_influence: !result.real_influences.is_empty(),
            length_us: result.length.0,
        })
    }

    fn header(&self) -> TestHeader {
        let is_required = !self.options.allow.contains(&Harm::Unused);
        let outages = self.options.supervision.selected_outages();
        TestHeader {
            test: self.options.quoted_command(),
            arguments: self.options.run_arguments(),
            scenario: self.scenario.as_ref().map(|scenario| scenario.text.clone()),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            revision: REVISION,
            is_simulated: self.test.is_simulated,
            outages: outages
                .into_iter()
                .map(|(outage, is_named)| (outage.name().to_owned(), is_named && is_required))
                .collect(),
            seeds: [self.plan.seeds.start, self.plan.seeds.end],
            shard: [self.plan.shard.index, self.plan.shard.of],
        }
    }

    fn execute_one(&self) -> Result<Outcome, Problem> {
        let (options, seed) = (self.options, self.plan.seeds.start);
        let (case, trace) = (
            self.case_of(seed),
            options.record.clone().unwrap_or_else(|| self.trace_file(&format!("seed-{seed}"))),
        );
        let mut run = self.run_of(&case, seed);
        (run.prints_output, run.diagnoses, run.session) = (true, true, options.session.as_deref());
        (run.trace, run.keeps_trace) = (Some(self.trace(&trace)), options.record.is_some());
        run.is_whole_test = true;
        let started = Stopwatch::start();
        let result = self.execute(&run)?;
        let time = started.elapsed();
        let record = self.record(seed, &result, &ProgressBar::new(false))?;
        let control = self.control_run(&record);
        let (verdict, mut report) =
            (&result.result.verdict, result.result.rows.trim_end().to_owned());
        if options.json {
            let mut json = run_json(&result, &record);
            mark_control(&mut json, control.as_ref());
            line(&json.to_string())?;
        } else if let Some(control) = &control {
            report = format!("\n{WITHOUT_FAULTS}\n{}", explanation(control));
            line(&report)?;
        } else {
            line(&(report.clone() + &watch_command(&result)))?;
            if record.failure.is_some() && !shutdown::is_requested() {
                line(&format!("\n{}", record.repetition()))?;
            }
            if record.repeats == Some(true) && case.size() + result.random_faults.len() > 1 {
                let shrunk = self.shrink(case.clone(), &record, Some(&result))?;
                line(&format!(
                    "These faults are enough for the failure:\n  {}",
                    self.replay_command(&shrunk, seed)?
                ))?;
            }
        }
        let conclusion = control.as_ref().map_or(verdict, |it| &it.result.verdict).conclusion();
        Ok(Outcome { runs: vec![(record, time)], status: verdict.status(), conclusion, report })
    }

    fn execute_many(&self) -> Result<Outcome, Problem> {
        let (options, header) = (self.options, self.header());
        let opened = options
            .supervision
            .results
            .as_deref()
            .map(|path| ApplicationResultsFile::open(path, &header))
            .transpose()?;
        let (mut file, previous) =
            opened.map_or((None, Vec::new()), |(file, runs)| (Some(file), runs));
        let mut runs: BTreeMap<u64, RunRecord> =
            previous.into_iter().map(|run| (run.seed, run)).collect();
        if !runs.is_empty() && !options.json {
            output::note(&format!(
                "Resuming after {}, which assumes an unchanged application.",
                counted(runs.len(), "run")
            ));
        }
        let done: Vec<u64> = runs.keys().copied().collect();
        // A run in real time cannot be repeated for its explanation, so the first report of each
        // kind of failure is kept.
        let (mut reports, mut outcome, bar) =
            (BTreeMap::new(), Ok(()), ProgressBar::new(!options.json));
        let mut failed = runs.values().filter(|run| run.failure.is_some()).count();
        let mut times = BTreeMap::new();
        let numbers = self.numbers();
        let run_seed = |number: u64| {
            let seed = self.seed_of(number);
            let started = Stopwatch::start();
            done.binary_search(&seed)
                .is_err()
                .then(|| (self.run_seed(seed, &bar), started.elapsed()))
        };
        explore(&numbers, run_seed, |number, finished| {
            let seed = self.seed_of(number);
            let Some((finished, time)) = finished.filter(|_| outcome.is_ok()) else {
                return ControlFlow::Continue(());
            };
            outcome = finished.and_then(|(result, record)| {
                file.iter_mut().try_for_each(|file| file.add(&record))?;
                options.json.then(|| line(&run_json(&result, &record).to_string())).transpose()?;
                failed += usize::from(record.failure.is_some());
                if let Some(kind) = record.failure.clone().filter(|_| !self.test.is_simulated) {
                    reports.entry(kind).or_insert((seed, result));
                }
                runs.insert(seed, record);
                times.insert(seed, time);
                Ok(())
            });
            bar.show(runs.len() as u64, numbers.count(), &format!("seeds, {failed} failed"));
            let stops = outcome.is_err()
                || output::is_closed()
                || (options.supervision.until_failure && failed > 0);
            if stops { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        bar.clear();
        let is_interrupted = self.interrupt.load(Ordering::Relaxed);
        outcome.or_else(|problem| if is_interrupted { Ok(()) } else { Err(problem) })?;
        let left = if is_interrupted || failed == 0 {
            numbers.count().saturating_sub(runs.len() as u64)
        } else {
            0
        };
        let missing = (left > 0)
            .then(|| format!("the test was interrupted with {} left", counted(left, "seed")))
            .into_iter()
            .collect();
        let mut summary = TestSummary { header, runs, missing };
        if options.strict && summary.verdict().0 == VerdictStatus::NoVerdict {
            summary.missing.push("--strict requires a run that an outage hits".to_owned());
        }
        let report = match self.report(&summary, &reports) {
            // The results stay valid if a signal interrupts the shrinking of a failure.
            Err(Problem::Other { message, .. }) if shutdown::is_requested() => {
                output::note(&message);
                String::new()
            }
            report => report?,
        };
        let (status, text) = summary.verdict();
        let conclusion = format!("{}: {text}", status.label());
        let timed = |(seed, run)| (run, times.remove(&seed).unwrap_or(Duration::ZERO));
        Ok(Outcome {
            runs: summary.runs.into_iter().map(timed).collect(),
            status,
            conclusion,
            report,
        })
    }

    /// Prints the summary, and explains the most frequent kind of failure with one run. `kept` has
    /// the first run of each kind in real time. Returns the explanation.
    fn report(
        &self,
        summary: &TestSummary,
        kept: &BTreeMap<(String, String), (u64, RunResult)>,
    ) -> Result<String, Problem> {
        let groups = summary.failures();
        let control = groups.first().and_then(|group| self.control_run(group.example));
        if self.options.json {
            let mut json = json!(summary.json());
            mark_control(&mut json, control.as_ref());
            return line(&json.to_string()).map(|()| String::new());
        }
        summary.print_overview_with(&self.test.comparisons(), control.is_none())?;
        let repeating = self.repeating.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(seed) = repeating.first() {
            let runs = counted(repeating.len(), "run");
            line(&format!("  allowed    repeated outputs in {runs}, such as --seed {seed}"))?;
        }
        let Some((FailureGroup { example, .. }, others)) = groups.split_first() else {
            return Ok(String::new());
        };
        let repetition = |command: String| format!("\n{}\n  {command}", example.repetition());
        let can_rerun = self.test.is_simulated && !self.interrupt.load(Ordering::Relaxed);
        let mut text = if let Some(control) = &control {
            if can_rerun && self.options.record.is_some() {
                self.smallest_run(example)?;
            }
            format!("\n{WITHOUT_FAULTS}\n{}", finding(control))
        } else if let Some((seed, result)) =
            example.failure.as_ref().and_then(|kind| kept.get(kind))
        {
            finding(result) + &repetition(summary.header.command(*seed))
        } else if can_rerun && let Some((case, result)) = self.smallest_run(example)? {
            finding(&result) + &repetition(self.replay_command(&case, example.seed)?)
        } else {
            let conclusion = escape_line(example.conclusion.as_deref().unwrap_or_default());
            format!("\n✗ {conclusion}{}", repetition(summary.header.command(example.seed)))
        };
        if !others.is_empty() {
            let runs = counted(others.iter().map(|group| group.count).sum::<usize>(), "run");
            let seeds =
                Vec::from_iter(others.iter().map(|it| format!("--seed {}", it.example.seed)));
            text +=
                &format!("\n\nAlso: {runs} failed in other ways (see {}).", seeds.join(" and "));
        }
        line(&text).map(|()| text)
    }

    fn run_seed(&self, seed: u64, bar: &ProgressBar) -> Result<(RunResult, RunRecord), Problem> {
        let (case, trace) = (self.case_of(seed), self.trace_file(&format!("seed-{seed}")));
        let mut run = self.run_of(&case, seed);
        // A text report in simulated time diagnoses only the shrunk failures.
        run.diagnoses = self.options.json || !self.test.is_simulated;
        run.trace = (!self.test.is_simulated).then(|| self.trace(&trace));
        let result = self.execute(&run)?;
        let record = self.record(seed, &result, bar)?;
        Ok((result, record))
    }

    /// Shrinks a failure in simulated time, and saves the trace of the smallest run. Returns `None`
    /// if the failure does not occur again.
    fn smallest_run(&self, record: &RunRecord) -> Result<Option<(Case, RunResult)>, Problem> {
        let (seed, mut case) = (record.seed, self.case_of(record.seed));
        if record.repeats == Some(true) {
            let has_chaos = case.scenario.as_ref().is_some_and(|scenario| scenario.chaos.is_some());
            let original =
                has_chaos.then(|| self.execute(&self.run_of(&case, seed))).transpose()?;
            case = self.shrink(case, record, original.as_ref())?;
        }
        let trace =
            self.options.record.clone().unwrap_or_else(|| self.trace_file(&format!("seed-{seed}")));
        let mut run = self.run_of(&case, seed);
        (run.diagnoses, run.trace) = (true, Some(self.trace(&trace)));
        let result = self.execute(&run)?;
        Ok((failure_kind(&result) == record.failure).then_some((case, result)))
    }

    /// Shrinks a case. `original` is its run, which is needed only if the scenario has random
    /// faults.
    fn shrink(
        &self,
        case: Case,
        record: &RunRecord,
        original: Option<&RunResult>,
    ) -> Result<Case, Problem> {
        let mut outcome = Ok(());
        let mut fails = |case: &Case| match self.execute(&self.run_of(case, record.seed)) {
            Ok(result) => failure_kind(&result) == record.failure,
            Err(problem) => {
                outcome =
                    if self.interrupt.load(Ordering::Relaxed) { Err(problem) } else { Ok(()) };
                false
            }
        };
        let scripted = original.and_then(|original| {
            let instances: Vec<String> =
                original.instances.iter().map(|instance| instance.name.clone()).collect();
            case.with_scripted_faults(&original.random_faults, &instances)
        });
        let shrunk = shrink(scripted.filter(&mut fails).unwrap_or(case), &mut fails);
        outcome.map(|()| shrunk)
    }

    /// Returns the command that runs a case. A scenario that has changed is saved next to the
    /// traces.
    fn replay_command(&self, case: &Case, seed: u64) -> Result<String, Problem> {
        let mut options = self.options.clone();
        (options.supervision.outages, options.supervision.inject) =
            (Vec::new(), case.outages.clone());
        if options.supervision.baseline && case.outages.is_empty() {
            options.supervision.outages.push("none".to_owned());
        }
        let text =
            |scenario: &Option<Scenario>| scenario.as_ref().map(|scenario| scenario.text.clone());
        if let Some(changed) =
            text(&case.scenario).filter(|changed| Some(changed) != text(&self.scenario).as_ref())
        {
            let name = self.trace_file(&format!("seed-{seed}")).with_extension("");
            let saved = files::create_private_directory(Path::new(TRACE_DIRECTORY))
                .and_then(|()| files::create_or_reuse(&name.to_string_lossy(), &changed));
            options.scenario = Some(saved.map_err(|error| {
                Problem::new(format!("cannot save the shrunk scenario: {error}"))
            })?);
        }
        let header = TestHeader { arguments: options.run_arguments(), ..self.header() };
        Ok(header.command(seed))
    }
}

fn run_json(result: &RunResult, record: &RunRecord) -> Value {
    let mut json = result.result.json.clone();
    let extra = [
        ("verdict", json!(VerdictJson::from(&result.result.verdict))),
        ("repeats", json!(record.repeats)),
        ("watch", json!(result.watch)),
    ];
    if let Some(keys) = json.as_object_mut() {
        keys.extend(extra.map(|(key, value)| (key.to_owned(), value)));
    }
    json
}

fn mark_control(json: &mut Value, control: Option<&RunResult>) {
    if let Some(keys) = json.as_object_mut().filter(|_| control.is_some()) {
        keys.insert("fails_without_faults".to_owned(), json!(true));
    }
}

/// Returns the failure of a run, followed by its report.
fn finding(result: &RunResult) -> String {
    let failures =
        result.result.verdict.failures().into_iter().map(|failure| failure.summary.as_str());
    let failures = Vec::from_iter(failures).join("; ");
    format!("\n✗ {}\n{}", escape_line(&failures), explanation(result).trim_start_matches('\n'))
}

/// Returns the report of a failed run whose output has not been shown.
fn explanation(result: &RunResult) -> String {
    let mut text = result.result.rows.trim_end().to_owned();
    let failures = &result.result.verdict.failures();
    let never_active = failures.iter().any(|failure| failure.harm == Harm::NothingTested);
    let has_failed = |name: &str| {
        failures.iter().any(|failure| failure.about == name) || (never_active && name == "app1")
    };
    for instance in result
        .instances
        .iter()
        .filter(|instance| has_failed(&instance.name) && !instance.output.is_empty())
    {
        text += &format!("\n\nThe last output of {}:", instance.name);
        text.extend(instance.output.iter().map(|line| format!("\n  {}", escape_line(line))));
    }
    text + &watch_command(result)
}

fn watch_command(result: &RunResult) -> String {
    let describe =
        |command: &String| format!("\n\nTo step through the run:\n  {}", output::shown(command));
    result.watch.as_ref().map(describe).unwrap_or_default()
}
