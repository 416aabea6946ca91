//! `tribunal run` runs a scenario and reports what happened.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use tribunal_console::files::{self, CommandPaths, Kind, OutputKind};
use tribunal_console::fingerprint::FingerprintOption;
use tribunal_console::internal::{Report, compare, load, reference, without_fingerprint};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::progress::ProgressBar;
use tribunal_console::run::diagnosis::Budget;
use tribunal_console::run::printer::Printer;
use tribunal_console::run::report::Events;
use tribunal_console::source::ScenarioOptions;
use tribunal_console::stopwatch::Stopwatch;
use tribunal_console::{history, json, output, shutdown};
use tribunal_core::internal::fingerprint;
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::following;
use tribunal_core::sim::host::{HostKind, abandon_runs};
use tribunal_core::sim::report::FaultEffect;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::excerpt::Selection;
use tribunal_core::trace::fingerprint::RunDigest;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trace::metrics;
use tribunal_core::trial::diagnosis::Diagnosis;
use tribunal_core::trial::{Outcome, Trial};
use tribunal_shell::pair::file_for_cluster;

/// Run a scenario and report what happened.
#[derive(Args, Clone, Debug)]
pub(crate) struct Run {
    #[command(flatten)]
    options: ScenarioOptions,
    #[command(flatten)]
    fingerprint: FingerprintOption,
    /// The backend that runs the simulation. Every backend produces the same run.
    #[arg(long = "backend", value_name = "BACKEND", value_enum, default_value_t = HostChoice::Plain)]
    host: HostChoice,
    /// Save the trace to this file.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Write Kafka's metrics to this file as CSV, sampled every 100 ms.
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Write the history of client calls and their results to this file, in the EDN format of
    /// Jepsen's Kafka tests.
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    /// Print only the trace hash and the result.
    #[arg(long)]
    quiet: bool,
    /// Add the table of all checks to the report.
    #[arg(long, conflicts_with_all = ["quiet", "json"])]
    checks: bool,
    /// Print the long report: about 200 events with their steps, the table of checks and the
    /// details of each violation.
    #[arg(long, conflicts_with_all = ["quiet", "json"])]
    long: bool,
    /// Print the long report with every event at which `watch` stops.
    #[arg(long, conflicts_with_all = ["quiet", "json"])]
    steps: bool,
    /// Print the long report with every event.
    #[arg(long, conflicts_with_all = ["quiet", "json"])]
    all: bool,
    /// Exit with status 1 if there is any warning or problem, even if the scenario has no
    /// expectation.
    #[arg(long)]
    strict: bool,
    /// Also run each of the scenario's alternatives (`[[rules]]`). The output files of an
    /// alternative have its number in their names, as in run-1.trace.
    #[arg(long)]
    rules: bool,
    /// Explain this harm instead of the largest one: a client (`workers`), a kind (`wait`) or both
    /// (`workers:wait`).
    #[arg(long, value_name = "HARM", conflicts_with_all = ["quiet", "json", "long", "steps", "all"])]
    harm: Option<String>,
    /// The number of events that may be simulated to test the diagnosis. By default, a failure
    /// or harm to the records of a scripted run gets 2,000,000, but not with --json.
    #[arg(long, value_name = "EVENTS", conflicts_with = "quiet")]
    budget: Option<u64>,
}

/// The sampling interval for `--metrics`. Most timeouts are longer than this interval, so their
/// effects are visible in the samples.
const METRICS_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum HostChoice {
    /// Run the simulation in a plain loop.
    Plain,
    /// Run the simulation loop in a single madsim task.
    Inline,
    /// Run each process as a madsim node.
    Nodes,
}

impl From<HostChoice> for HostKind {
    fn from(host: HostChoice) -> Self {
        match host {
            HostChoice::Plain => Self::Plain,
            HostChoice::Inline => Self::Inline,
            HostChoice::Nodes => Self::Nodes,
        }
    }
}

impl Run {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let (scenario, _) = load(&self.reference())?;
        self.check_paths(&scenario)?;
        let mut verdict = self.run_once(&scenario)?;
        if self.rules {
            for (index, alternative) in scenario.rules.iter().enumerate() {
                if shutdown::is_requested() {
                    break;
                }
                let variant = following(&scenario, None).with_settings(&alternative.set)?;
                verdict = verdict.max(self.for_alternative(index).run_once(&variant)?);
            }
        }
        Ok(verdict)
    }

    fn reference(&self) -> RunReference {
        reference(&self.options, &self.fingerprint)
    }

    fn run_once(&self, scenario: &Scenario) -> Result<ExitVerdict, Problem> {
        let seed = self.options.seed.unwrap_or(scenario.seed);
        let started = Stopwatch::start();
        let has_files = self.trace.is_some() || self.metrics.is_some() || self.history.is_some();
        let saving = has_files.then(|| shutdown::on_request(abandon_runs)).transpose()?;
        let (mut outcome, digest) = self.simulate(scenario, seed);
        if let Some(trace) = outcome.trace.as_mut().filter(|_| shutdown::is_requested()) {
            outcome.verdict = tribunal_core::Verdict::default();
            outcome.verdict.add_missing_runs("the run was interrupted".to_owned());
            trace.sources.push(outcome.verdict.to_stored());
        }
        let wall_us = started.elapsed().0;
        let notice = compare(&self.reference(), scenario, (&outcome, digest));
        if let Some(notice) = &notice {
            if !self.json {
                notice.print()?;
            }
            if notice.differs() {
                outcome.verdict.warnings.push(notice.summary());
                outcome.warnings.push(notice.summary());
            }
        }
        if self.strict {
            outcome.verdict = std::mem::take(&mut outcome.verdict).strict();
            outcome.met = outcome.verdict.met();
        }
        // A target that matches no process is an error in the scenario, which has its own exit
        // status.
        let is_unfired = |fault: &&FaultEffect| {
            fault.effect.was_missed
                && outcome.verdict.failures().into_iter().any(|failure| failure.about == fault.text)
        };
        if let Some(unfired) =
            outcome.summary.faults.iter().filter(|fault| !fault.is_random).find(is_unfired)
        {
            let help = "a target such as leader(orders-0) is resolved from the latest committed \
                        metadata when the fault fires";
            return Err(Problem::with_help(
                format!("the target of this fault matched no process: {}", unfired.text),
                help,
            ));
        }
        if let (Some(path), Some(trace)) = (&self.trace, &mut outcome.trace) {
            if !shutdown::is_requested() {
                tribunal_core::internal::annotate(trace, scenario);
            }
            trace.write(path).map_err(|error| Problem::new(error.to_string()))?;
        }
        if let (Some(path), Some(trace)) = (&self.metrics, &outcome.trace) {
            let samples = metrics::sample_with(
                outcome.events(),
                METRICS_INTERVAL,
                &scenario.guarantees().read_committed,
            );
            files::write(
                path,
                Kind::Generated("metrics"),
                &metrics::to_csv(&samples, &trace.names()),
            )?;
        }
        let history_written = self.history.iter().try_for_each(|path| {
            history::write(path, outcome.events(), &scenario.for_seed(seed).guarantees())
        });
        drop(saving);
        if shutdown::is_requested() {
            history_written?;
            output::note("FAILED: the run was interrupted, and its events so far were saved");
            return Ok(ExitVerdict::NotMet);
        }
        if self.json {
            let diagnosis = (!self.quiet).then(|| {
                Diagnosis::from_outcome(scenario, &outcome)
                    .tested(scenario, self.budget.unwrap_or(0))
            });
            let mut report = json::RunJson::new(scenario, &outcome, notice.as_ref());
            report.wall_us = wall_us;
            report.fingerprint = fingerprint(scenario, seed, digest).to_string();
            report.diagnosis = diagnosis.as_ref().map(|diagnosis| json::each(&diagnosis.incidents));
            output::json(&report)?;
        } else {
            self.print(scenario, &outcome, Duration(wall_us))?;
        }
        // The verdict is printed even if the disk is full.
        history_written?;
        Ok((&outcome.verdict).into())
    }

    /// Runs the scenario and keeps only the events that the requested outputs need.
    fn simulate(&self, scenario: &Scenario, seed: u64) -> (Outcome, RunDigest) {
        let trial = Trial::new(scenario).host(available(self.host)).with_client_summary();
        let writes_events =
            self.trace.is_some() || self.metrics.is_some() || self.history.is_some();
        let needs_all_events = writes_events || self.long || self.steps || self.all;
        // The latencies between regions are measured from events.
        let needs_some_events =
            !self.quiet || (self.json && !scenario.geography.regions.is_empty());
        let bar = ProgressBar::new(!self.json && !self.quiet);
        let seconds = scenario.duration.as_millis() / 1_000;
        let progress = |at: Instant| bar.show(at.0 / 1_000_000, seconds, "simulated seconds");
        let selection = (needs_some_events && !needs_all_events).then(Selection::default);
        trial.keep_trace(needs_all_events).run_for_report(seed, selection, &progress)
    }

    fn print(
        &self,
        scenario: &Scenario,
        outcome: &Outcome,
        run_time: Duration,
    ) -> Result<(), Problem> {
        let run = RunReference {
            settings: scenario.settings.clone(),
            fingerprint: None,
            ..self.reference()
        };
        let command = run.command(Verb::Run);
        let report = Report {
            scenario,
            outcome,
            command,
            run: Some(run),
            harm: self.harm.as_deref(),
            printer: &Printer::stdout(),
        };
        if self.quiet || self.long || self.steps || self.all {
            report.print_problems()?;
        }
        let budget = self.budget.map_or(Budget::Default(run_time), Budget::Events);
        match outcome.trace.as_ref().filter(|_| !self.quiet) {
            None => report.print_result(true),
            Some(trace) if self.all => report.print_long_within(trace, Events::All, budget),
            Some(trace) if self.steps => report.print_long_within(trace, Events::Key, budget),
            Some(trace) if self.long => report.print_long_within(trace, Events::Summarized, budget),
            Some(trace) => report.print_short_within(trace, self.checks, budget),
        }
    }

    /// Checks the output paths of the run and, with `--rules`, of each alternative.
    fn check_paths(&self, scenario: &Scenario) -> Result<(), Problem> {
        let alternatives = (0..scenario.rules.len())
            .filter(|_| self.rules)
            .map(|index| self.for_alternative(index));
        let mut paths = CommandPaths::reading([&self.options.scenario]);
        for run in [self.clone()].into_iter().chain(alternatives) {
            paths = paths
                .writing("--trace", &run.trace, OutputKind::Recording)?
                .writing("--metrics", &run.metrics, OutputKind::Text)?
                .writing("--history", &run.history, OutputKind::Text)?;
        }
        Ok(())
    }

    /// Returns the options for the alternative with the zero-based `index`. Each alternative has
    /// separate output files, so the first alternative writes `run-1.trace` for
    /// `--trace run.trace`. Devices and pipes are shared.
    fn for_alternative(&self, index: usize) -> Self {
        let numbered = |file: &Option<PathBuf>| match file {
            Some(file) if file.is_file() || !file.exists() => {
                Some(file_for_cluster(file, &(index + 1).to_string()))
            }
            other => other.clone(),
        };
        Self {
            trace: numbered(&self.trace),
            metrics: numbered(&self.metrics),
            history: numbered(&self.history),
            fingerprint: without_fingerprint(&self.fingerprint),
            ..self.clone()
        }
    }
}

/// Returns the requested host if it is available. A build without `--cfg madsim` falls back to the
/// plain loop, which produces the same run.
fn available(host: HostChoice) -> HostKind {
    match HostKind::from(host).available() {
        Ok(host) => host,
        Err(reason) => {
            output::note(reason);
            HostKind::Plain
        }
    }
}
