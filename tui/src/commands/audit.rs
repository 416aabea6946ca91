//! `tribunal audit` tests a cluster's configuration against the failures that operators plan for.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use tribunal_audit::audit::report::{Report, as_options};
use tribunal_audit::audit::{AuditOptions, Failure, Policy, Subject, audit_without_fixes};
use tribunal_audit::import::{import, is_scenario};
use tribunal_console::files::{self, CommandPaths, Kind, OutputKind, quoted};
use tribunal_console::fingerprint::ReplayNotice;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::progress::ProgressBar;
use tribunal_console::run::printer::Printer;
use tribunal_console::run::report::RunReport;
use tribunal_console::{output, source};
use tribunal_core::internal::fingerprint;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trace::fingerprint::{Fingerprint, RunDigest};
use tribunal_core::trace::internal::{RunReference, Verb};

use super::import::ClusterOverrides;
use tribunal_core::check::Harm;

/// Find out whether a configuration can lose data.
///
/// The audit adds a load to your cluster and injects nine kinds of failure. It reports lost and
/// duplicate records and how long writes and reads stop. Each problem comes with a command that
/// replays it, and with the steps of a fix, which were tested on a running simulated cluster.
///
/// The exit status is 1 if the configuration cannot work or can lose data, and 3 if the files do not
/// decide that.
#[derive(Args, Debug)]
pub(crate) struct Audit {
    /// The files that `tribunal import` accepts, or one scenario.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    facts: ClusterOverrides,
    /// Override a setting, as in `tribunal run`. The name `*` selects all topics, producers or
    /// consumers, as in `producer.*.acks=all`. The keys `brokers`, `controllers` and `racks` resize
    /// the cluster, and `storage` is persistent or ephemeral.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = source::setting)]
    settings: Vec<(String, String)>,
    /// Test only these failures.
    #[arg(
        long,
        value_name = "FAILURE",
        value_delimiter = ',',
        value_parser = failure(Failure::rows().collect())
    )]
    only: Vec<Failure>,
    /// Do not test these failures.
    #[arg(
        long,
        value_name = "FAILURE",
        value_delimiter = ',',
        value_parser = failure(Failure::rows().collect())
    )]
    skip: Vec<Failure>,
    /// The number of runs for each failure. Defaults to 12, or more if that is needed to hit every
    /// topic, rack and coordinator.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(3..=10_000))]
    runs: Option<u64>,
    /// The longest pause in writes or reads that is not a problem. Defaults to 20s.
    #[arg(long, value_name = "TIME", value_parser = stall)]
    max_stall: Option<Duration>,
    /// Fail for these problems, even in a power failure of all machines. By default, the audit fails
    /// for a loss in any other failure.
    #[arg(long, value_name = "PROBLEM", value_delimiter = ',')]
    fail_on: Vec<FailOn>,
    /// Add every problem except `overlapping` to --fail-on, and fail if the audit is incomplete.
    #[arg(long, conflicts_with = "replay")]
    strict: bool,
    /// Declare that an item under "Not understood" does not affect the result, so that the audit
    /// can be complete.
    #[arg(long, value_name = "ITEM")]
    accept: Vec<String>,
    /// Skip the search for fixes, which takes most of the time. The verdict is the same.
    #[arg(long)]
    no_fixes: bool,
    /// Print the full report even if the audit passes.
    #[arg(long, conflicts_with = "replay")]
    long: bool,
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
    #[arg(
        long,
        value_name = "FAILURE",
        value_parser = failure(Failure::rows().chain([Failure::None]).collect()),
        conflicts_with_all = ["only", "skip", "fail_on", "json", "markdown"]
    )]
    replay: Option<Failure>,
    /// The seed of the run to replay. Defaults to 0.
    #[arg(long, requires = "replay", value_parser = clap::value_parser!(u32))]
    seed: Option<u32>,
    /// Report whether the replayed run differs from the run with this fingerprint.
    #[arg(long, requires = "replay")]
    fingerprint: Option<Fingerprint>,
    /// Write the scenario of the replayed run to this file, for `tribunal watch`.
    #[arg(long, value_name = "FILE", requires = "replay")]
    save: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FailOn {
    /// The cluster lost an acknowledged record, or a consumer group skipped one.
    Loss,
    /// A record was stored twice.
    Duplicates,
    /// A consumer group processed a record twice.
    Reprocessing,
    /// Writes or reads stopped for longer than --max-stall.
    Stalls,
    /// A producer reported an error for a send.
    FailedSends,
    /// Like `loss`, but the other listed problems also count while two brokers are down.
    Overlapping,
}

impl FailOn {
    fn damages(self) -> &'static [Harm] {
        match self {
            Self::FailedSends => &[Harm::FailedSends],
            Self::Loss | Self::Overlapping => &[Harm::Lost, Harm::Skipped],
            Self::Duplicates => &[Harm::Duplicated],
            Self::Reprocessing => &[Harm::Reprocessed],
            Self::Stalls => &[Harm::StalledWrites, Harm::StalledReads],
        }
    }
}

fn failure(all: Vec<Failure>) -> impl TypedValueParser<Value = Failure> {
    let names = PossibleValuesParser::new(all.iter().map(|failure| failure.name()));
    names.map(move |name| {
        all.iter().copied().find(|failure| failure.name() == name).unwrap_or(Failure::None)
    })
}

fn stall(text: &str) -> Result<Duration, String> {
    let time =
        humantime::parse_duration(text).map_err(|_| "expected a time such as 20s or 1min")?;
    u64::try_from(time.as_micros()).map(Duration).map_err(|_| "the time is too long".to_owned())
}

impl Audit {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::reading(&self.files)
            .writing("--markdown", &self.markdown, OutputKind::Text)?
            .writing("--save", &self.save, OutputKind::Text)?;
        let (mut subject, mut assumptions, facts) = self.read()?;
        let command = self.command(&facts);
        for item in &self.accept {
            subject.accept(item);
        }
        if let Some(failure) = self.replay {
            return self.replay(&subject, failure, &command);
        }
        let is_selected = |failure: &Failure| {
            (self.only.is_empty() || self.only.contains(failure)) && !self.skip.contains(failure)
        };
        let failures: Vec<Failure> = Failure::rows().filter(is_selected).collect();
        if failures.is_empty() {
            return Err(Problem::with_help(
                "--only and --skip leave no failure to test",
                "remove one of the options",
            ));
        }
        assumptions.extend_from_slice(subject.assumptions());
        let options = AuditOptions {
            failures,
            runs: self.runs,
            settings: self.settings.clone(),
            max_stall: self.max_stall,
            jobs: self.jobs.map(usize::from),
            policy: self.policy(),
        };
        let bar = ProgressBar::new(true);
        let progress = &mut |stage: &str, done, total| bar.show(done, total, stage);
        let result = audit_without_fixes(&subject, &options, progress).map(|audit| {
            if self.no_fixes { audit } else { audit.with_fixes(&subject, &options, progress) }
        });
        bar.clear();
        let result = result?;
        let report = Report { audit: &result, command, assumed: assumptions };
        output::print(&match report.summary() {
            _ if self.json => format!("{}\n", serde_json::json!(report.json())),
            Some(summary) if !self.long => summary,
            _ => report.text(),
        })?;
        if let Some(path) = &self.markdown {
            files::write(path, Kind::Document, &report.markdown())?;
        }
        Ok(result.status().into())
    }

    fn policy(&self) -> Policy {
        let problems = if self.strict { FailOn::value_variants() } else { &self.fail_on };
        let mut named = self.only.clone();
        if self.fail_on.contains(&FailOn::Overlapping) {
            named.push(Failure::Overlapping);
        }
        Policy {
            fail_on: problems.iter().flat_map(|problem| problem.damages()).copied().collect(),
            named,
            is_strict: self.strict,
        }
    }

    /// Returns the subject of the audit, what its import assumed, and the options to print.
    fn read(&self) -> Result<(Subject, Vec<String>, ClusterOverrides), Problem> {
        match self.files.as_slice() {
            [file] if is_scenario(file) && !self.facts.as_arguments().is_empty() => {
                Err(Problem::with_help(
                    "--brokers, --kafka and --var do not apply to a scenario",
                    "use --set brokers=N or --set kafka=RELEASE",
                ))
            }
            [file] if is_scenario(file) => {
                let subject = Subject::new(&source::find(&file.to_string_lossy())?)?;
                Ok((subject, Vec::new(), self.facts.clone()))
            }
            files => {
                let imported = import(files, &self.facts.options())?;
                let subject = Subject::new(&Scenario::read(&imported.text, "imported")?)?
                    .with_import_notes(&imported.notes);
                let facts = self.facts.redacted(files, &imported.text);
                Ok((subject, imported.notes.assumptions().to_vec(), facts))
            }
        }
    }

    /// Returns the command that repeats this audit's inputs.
    fn command(&self, facts: &ClusterOverrides) -> String {
        let files: String =
            self.files.iter().map(|file| format!(" {}", quoted(&file.to_string_lossy()))).collect();
        let runs = self.runs.map(|runs| format!(" --runs {runs}")).unwrap_or_default();
        let stall = self
            .max_stall
            .map(|time| format!(" --max-stall {}ms", time.as_millis()))
            .unwrap_or_default();
        let accepted: String =
            self.accept.iter().map(|item| format!(" --accept {}", quoted(item))).collect();
        format!(
            "tribunal audit{files}{}{}{accepted}{runs}{stall}",
            facts.as_arguments(),
            as_options(&self.settings)
        )
    }

    fn replay(
        &self,
        subject: &Subject,
        failure: Failure,
        audit: &str,
    ) -> Result<ExitVerdict, Problem> {
        let seed = u64::from(self.seed.unwrap_or(0));
        let text = subject.scenario_text(&self.settings, failure, seed)?;
        let run = source::record_scenario(Scenario::read(&text, "audit")?, seed);
        let command = format!("{audit} --replay {} --seed {seed}", failure.name());
        let digest = RunDigest::from_events(&run.trace.events);
        if let Some(outcome) = &run.outcome {
            if let Some(expected) = &self.fingerprint {
                let only = if failure == Failure::None {
                    String::new()
                } else {
                    format!(" --only {}", failure.name())
                };
                let notice = ReplayNotice::new(
                    expected,
                    &run.scenario,
                    (outcome, digest),
                    format!("{audit}{only}"),
                );
                notice.iter().try_for_each(ReplayNotice::print)?;
            }
            RunReport {
                scenario: &run.scenario,
                outcome,
                command: command.clone(),
                printer: Printer::stdout(),
            }
            .print_short(&run.trace, false)?;
        }
        let next = match &self.save {
            Some(path) => {
                files::write(path, Kind::Document, &text)?;
                let saved = RunReference::new(&path.to_string_lossy())
                    .with_fingerprint(fingerprint(&run.scenario, seed, digest));
                format!("Step through this run with: {}", saved.command(Verb::Watch))
            }
            None => "To step through this run, add --save run.toml and then use: tribunal watch \
                     run.toml"
                .to_owned(),
        };
        output::print(&format!("\n{}\n", output::escape_line(&next)))
    }
}
