//! `tribunal audit` tests a cluster's configuration against the failures that operators plan for.

use std::path::{Path, PathBuf};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use tribunal::scenario::Scenario;
use tribunal::time::Duration;
use tribunal_audit::audit::report::{Report, as_options};
use tribunal_audit::audit::{AuditOptions, Damage, Failure, Subject, audit};
use tribunal_audit::import::{import, is_scenario};
use tribunal_console::files::{self, CommandPaths, OutputKind, quoted};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::progress::ProgressBar;
use tribunal_console::run::printer::Printer;
use tribunal_console::run::report::RunReport;
use tribunal_console::{output, source};

use super::import::ClusterOverrides;

/// Find out whether a configuration can lose data.
///
/// The audit adds a load to your cluster and injects seven kinds of failure. It reports lost and duplicate records and how long
/// writes and reads stop. Each problem comes with a command that replays it, and with a fix that was verified by running again.
#[derive(Args, Debug)]
pub(crate) struct Audit {
    /// The files that `tribunal import` accepts, or one scenario.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    facts: ClusterOverrides,
    /// Override a setting, as in `tribunal run`. The name `*` selects all topics, producers or consumers, as in
    /// `producer.*.acks=all`. The keys `brokers`, `controllers` and `racks` resize the cluster.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = source::setting)]
    settings: Vec<(String, String)>,
    /// Test only these failures.
    #[arg(long, value_name = "FAILURE", value_delimiter = ',', value_parser = failure(&Failure::ALL))]
    only: Vec<Failure>,
    /// Do not test these failures.
    #[arg(long, value_name = "FAILURE", value_delimiter = ',', value_parser = failure(&Failure::ALL))]
    skip: Vec<Failure>,
    /// The number of runs for each failure. Defaults to 12, or more if that is needed to hit every leader.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(3..=10_000))]
    runs: Option<u64>,
    /// The longest pause in writes or reads that is not a problem. Defaults to 20s.
    #[arg(long, value_name = "TIME", value_parser = stall)]
    max_stall: Option<Duration>,
    /// Exit with status 1 if any run has one of these problems, or if a failure could not be tested.
    #[arg(long, value_name = "PROBLEM", value_delimiter = ',')]
    fail_on: Vec<FailOn>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    /// Also write the report to this file as Markdown.
    #[arg(long, value_name = "FILE")]
    markdown: Option<PathBuf>,
    /// The number of threads. Defaults to the number of cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// Show one run of this failure instead of the audit.
    #[arg(long, value_name = "FAILURE", value_parser = failure(&REPLAYABLE), conflicts_with_all = ["only", "skip", "fail_on", "json", "markdown"])]
    replay: Option<Failure>,
    /// The seed of the run to replay. Defaults to 0.
    #[arg(long, requires = "replay", value_parser = clap::value_parser!(u32))]
    seed: Option<u32>,
    /// Write the scenario of the replayed run to this file, for `tribunal watch`.
    #[arg(long, value_name = "FILE", requires = "replay")]
    save: Option<PathBuf>,
}

const REPLAYABLE: [Failure; 8] = {
    let [a, b, c, d, e, f, g] = Failure::ALL;
    [a, b, c, d, e, f, g, Failure::None]
};

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FailOn {
    /// The cluster lost an acknowledged record, or a consumer group skipped one.
    Loss,
    /// A record was stored twice.
    Duplicates,
    /// A consumer group processed a record twice.
    Reprocessing,
    /// Writes or reads stopped for longer than --max-stall.
    Stalls,
}

impl FailOn {
    fn damages(self) -> &'static [Damage] {
        match self {
            Self::Loss => &[Damage::Lost, Damage::Skipped],
            Self::Duplicates => &[Damage::Duplicated],
            Self::Reprocessing => &[Damage::Reprocessed],
            Self::Stalls => &[Damage::WriteStall, Damage::ReadStall],
        }
    }
}

fn failure(all: &'static [Failure]) -> impl TypedValueParser<Value = Failure> {
    let by_name = |name: String| all.iter().copied().find(|failure| failure.name() == name).unwrap_or(Failure::None);
    PossibleValuesParser::new(all.iter().map(|failure| failure.name())).map(by_name)
}

fn stall(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|_| "expected a time such as 20s or 1min")?;
    u64::try_from(time.as_micros()).map(Duration).map_err(|_| "the time is too long".to_owned())
}

fn write(path: &Path, text: &str) -> Result<(), Problem> {
    files::replace(path, text).map_err(|error| Problem::new(format!("cannot write {}: {error}", path.display())))
}

impl Audit {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::reading(&self.files).writing("--markdown", &self.markdown, OutputKind::Text)?.writing(
            "--save",
            &self.save,
            OutputKind::Text,
        )?;
        let (scenario, mut assumptions) = self.read()?;
        let subject = Subject::new(&scenario)?;
        if let Some(failure) = self.replay {
            return self.replay(&subject, failure);
        }
        let is_selected = |failure: &Failure| (self.only.is_empty() || self.only.contains(failure)) && !self.skip.contains(failure);
        let (failures, omitted): (Vec<Failure>, Vec<Failure>) = Failure::ALL.into_iter().partition(is_selected);
        if failures.is_empty() {
            return Err(Problem::with_help("--only and --skip leave no failure to test", "remove one of the options"));
        }
        assumptions.extend_from_slice(subject.assumptions());
        if !omitted.is_empty() {
            let names: Vec<&str> = omitted.into_iter().map(Failure::name).collect();
            assumptions.push(format!("These failures do not happen, because the options exclude them: {}.", names.join(", ")));
        }
        let options = AuditOptions {
            failures,
            runs: self.runs,
            settings: self.settings.clone(),
            max_stall: self.max_stall,
            jobs: self.jobs.map(usize::from),
        };
        let bar = ProgressBar::new(true);
        let result = audit(&subject, &options, &mut |stage, done, total| bar.show(done, total, stage));
        bar.clear();
        let result = result?;
        let has_problem = self.fail_on.iter().flat_map(|problem| problem.damages()).any(|damage| result.has(*damage));
        let has_passed = (!self.fail_on.is_empty()).then(|| !has_problem && result.is_complete());
        let report = Report { audit: &result, command: self.command(), assumed: assumptions, has_passed };
        output::print(&if self.json { format!("{}\n", report.json()) } else { report.text() })?;
        if let Some(path) = &self.markdown {
            write(path, &report.markdown())?;
        }
        Ok(if has_passed == Some(false) { ExitVerdict::NotMet } else { ExitVerdict::Met })
    }

    /// Returns the scenario to audit, and what its import assumed.
    fn read(&self) -> Result<(Scenario, Vec<String>), Problem> {
        match self.files.as_slice() {
            [file] if is_scenario(file) && !self.facts.as_arguments().is_empty() => Err(Problem::with_help(
                "--brokers, --kafka and --var do not apply to a scenario",
                "use --set brokers=N or --set kafka=RELEASE",
            )),
            [file] if is_scenario(file) => Ok((source::find(&file.to_string_lossy())?, Vec::new())),
            files => {
                let imported = import(files, &self.facts.options())?;
                Ok((Scenario::read(&imported.text, "imported")?, imported.notes.assumptions().to_vec()))
            }
        }
    }

    /// Returns the command that repeats this audit's inputs.
    fn command(&self) -> String {
        let files: String = self.files.iter().map(|file| format!(" {}", quoted(&file.to_string_lossy()))).collect();
        let runs = self.runs.map(|runs| format!(" --runs {runs}")).unwrap_or_default();
        let stall = self.max_stall.map(|time| format!(" --max-stall {}ms", time.as_millis())).unwrap_or_default();
        format!("tribunal audit{files}{}{}{runs}{stall}", self.facts.as_arguments(), as_options(&self.settings))
    }

    fn replay(&self, subject: &Subject, failure: Failure) -> Result<ExitVerdict, Problem> {
        let seed = u64::from(self.seed.unwrap_or(0));
        let text = subject.scenario_text(&self.settings, failure, seed)?;
        let run = source::record_scenario(Scenario::read(&text, "audit")?, seed);
        let command = format!("{} --replay {} --seed {seed}", self.command(), failure.name());
        if let Some(outcome) = &run.outcome {
            RunReport { scenario: &run.scenario, outcome, command: command.clone(), printer: Printer::stdout() }
                .print_short(&run.trace, false)?;
        }
        let next = match &self.save {
            Some(path) => write(path, &text)
                .map(|()| format!("Step through this run with: tribunal watch {}", quoted(&path.to_string_lossy())))?,
            None => "To step through this run, add --save run.toml and then use: tribunal watch run.toml".to_owned(),
        };
        output::print(&format!("\n{}\n", output::escape_line(&next)))
    }
}
