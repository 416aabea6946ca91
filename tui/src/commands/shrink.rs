//! `tribunal shrink` reduces a failing run to a minimal scenario.

use std::io::{IsTerminal as _, Write as _};
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::Args;
use tribunal_console::files::{self, CommandPaths, Kind, OutputKind};
use tribunal_console::fingerprint::FingerprintOption;
use tribunal_console::internal::{describe_size, load_and_verify, reference, saved_run};
use tribunal_console::output;
use tribunal_console::point_of_no_return::main_violation;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::shutdown;
use tribunal_console::source::ScenarioOptions;
use tribunal_console::stopwatch::Stopwatch;
use tribunal_core::Verdict;
use tribunal_core::config::nearest;
use tribunal_core::internal::{failure_names, failure_to_shrink, following_goal};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::followed_check;
use tribunal_core::time::Duration;
use tribunal_core::trace::internal::Verb;
use tribunal_core::trial::Trial;
use tribunal_core::trial::explore::Plan;
use tribunal_core::trial::shrink::{Goal, ShrinkError, script_random_faults, shrink_until};

/// Shrink a failing run by removing the faults, records and clients that its failure does not need,
/// and print the result as a scenario.
#[derive(Args, Debug)]
pub(crate) struct Shrink {
    #[command(flatten)]
    options: ScenarioOptions,
    #[command(flatten)]
    fingerprint: FingerprintOption,
    /// The check, guarantee or problem that must still fail after shrinking. Defaults to the finding
    /// that the fingerprint names, the first violated requirement, the finding that decides the
    /// verdict or the first violated check, in this order.
    #[arg(long, value_name = "NAME", group = "goal")]
    check: Option<String>,
    /// Shrink to a run that loses a record, rather than a run that violates a check. This option
    /// works even if the settings do not guarantee durability.
    #[arg(long, group = "goal")]
    lost: bool,
    /// Shrink to a run that duplicates or reprocesses records, rather than a run that violates a
    /// check.
    #[arg(long = "duplicates", group = "goal")]
    twice: bool,
    /// Shrink to a run in which a client makes no progress for at least this long, rather than a
    /// run that violates a check. If the faults cause the wait, the remaining faults still cause it
    /// after shrinking.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration, group = "goal")]
    waited: Option<std::time::Duration>,
    /// Shrink nothing, and only write out the random faults as scripted faults. The resulting
    /// scenario has the same events.
    #[arg(long, group = "goal")]
    script_only: bool,
    /// Stop after this much time, such as 2m, and keep the smallest scenario found so far.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    time: Option<std::time::Duration>,
    /// The number of runs to execute in parallel. Defaults to the number of cores.
    #[arg(long)]
    jobs: Option<usize>,
    /// Write the scenario to this file.
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
}

impl Shrink {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::reading([&self.options.scenario]).writing(
            "--output",
            &self.output,
            OutputKind::Text,
        )?;
        let (scenario, seed) = load_and_verify(&reference(&self.options, &self.fingerprint))?;
        if self.script_only {
            return self.write(
                &script_random_faults(&scenario, seed)
                    .map_err(|error| Problem::new(error.to_string()))?,
                None,
            );
        }
        // The first Ctrl-C stops shrinking and keeps the smallest scenario found so far. A second
        // Ctrl-C exits immediately.
        let is_interrupted = shutdown::set_on_request(Arc::default())?;
        let started = Stopwatch::start();
        let is_timed_out =
            || self.time.is_some_and(|limit| u128::from(started.elapsed().0) >= limit.as_micros());
        let is_canceled = || is_interrupted.load(Ordering::SeqCst) || is_timed_out();
        let goal = self.goal(&scenario, seed)?;
        let scenario = following_goal(&scenario, &goal);
        let shows_progress = std::io::stderr().is_terminal();
        let jobs = self.jobs.unwrap_or_else(|| Plan::from_seeds(0..0).jobs);
        let shrunk = shrink_until(&scenario, seed, &goal, jobs, &is_canceled, &mut |size| {
            if shows_progress {
                let _ = write!(std::io::stderr().lock(), "\r\x1b[K{}", describe_size(size));
            }
            ControlFlow::Continue(())
        });
        if shows_progress {
            let _ = write!(std::io::stderr().lock(), "\r\x1b[K");
        }
        let shrunk = shrunk.map_err(|error| problem(&error, &goal))?;
        let _ = writeln!(
            std::io::stderr().lock(),
            "Shrank the run from {} events to {}",
            shrunk.before,
            describe_size(&shrunk.size)
        );
        for note in &shrunk.notes {
            let _ = writeln!(std::io::stderr().lock(), "{note}");
        }
        self.write(
            &shrunk.scenario,
            if let Goal::Violated(check) = &goal { Some(check) } else { None },
        )
    }

    fn write(&self, scenario: &Scenario, check: Option<&str>) -> Result<ExitVerdict, Problem> {
        match &self.output {
            None => output::print(&scenario.text),
            Some(file) => {
                files::write(file, Kind::Document, &scenario.text)?;
                let (_, run) = saved_run(&file.display().to_string(), scenario, check);
                output::line(&run.command(Verb::Watch).to_string())?;
                Ok(ExitVerdict::Met)
            }
        }
    }

    fn goal(&self, scenario: &Scenario, seed: u64) -> Result<Goal, Problem> {
        if self.lost {
            return Ok(Goal::lost());
        }
        if self.twice {
            return Ok(Goal::Twice);
        }
        if let Some(length) = self.waited {
            return Ok(Goal::Waited(Duration(
                u64::try_from(length.as_micros()).unwrap_or(u64::MAX),
            )));
        }
        if let Some(name) = &self.check {
            if failure_names().all(|candidate| candidate != name) {
                let suggestion = nearest(name, failure_names())
                    .map(|suggestion| format!(" (did you mean `{suggestion}`?)"))
                    .unwrap_or_default();
                return Err(Problem::with_help(
                    format!("unknown check `{name}`{suggestion}"),
                    "run `tribunal run SCENARIO --checks` to list the checks",
                ));
            }
            return Ok(Goal::Violated(name.clone()));
        }
        let outcome = Trial::new(scenario).keep_trace(false).run(seed);
        // If no check fails the run, use an expected or advisory violation, because museum
        // scenarios are also worth shrinking.
        let first = violated_requirement(scenario, &outcome.verdict)
            .or_else(|| failure_to_shrink(scenario, &outcome.verdict.findings()))
            .or_else(|| main_violation(scenario, &outcome.checks).map(|check| check.name));
        let first = first.ok_or_else(|| {
            let help = "to shrink a run that violates no guarantee, use `--lost`, `--duplicates` \
                        or `--waited 10s`";
            Problem::with_help(
                format!("seed {seed:#x} of {} violates no check", scenario.name),
                help,
            )
        })?;
        Ok(Goal::Violated(first.to_owned()))
    }
}

/// Returns the first required guarantee that a run violates, unless a fingerprint names a finding.
fn violated_requirement(scenario: &Scenario, verdict: &Verdict) -> Option<&'static str> {
    let is_violated = |name: &&str| {
        verdict
            .failures()
            .into_iter()
            .any(|failure| failure.check == *name && failure.is_violation())
    };
    let mut required = scenario.required.iter().map(|guarantee| guarantee.name);
    required.find(is_violated).filter(|_| followed_check(scenario).is_none())
}

fn problem(error: &ShrinkError, goal: &Goal) -> Problem {
    let ShrinkError::NotShown { seed, shows: violated } = error else {
        return Problem::new(error.to_string());
    };
    let message = match goal {
        Goal::Violated(_) => return Problem::new(error.to_string()),
        Goal::Lost => format!("no record is lost with seed {seed:#x}"),
        Goal::Twice => {
            format!("no record is stored or consumed more than once with seed {seed:#x}")
        }
        Goal::Waited(length) => {
            format!(
                "no client waits for {} or longer with seed {seed:#x}",
                (*length).max(Duration::from_secs(1))
            )
        }
    };
    match violated.as_slice() {
        [] => Problem::new(message),
        violated => {
            Problem::with_help(message, format!("the run violates {}", violated.join(", ")))
        }
    }
}
