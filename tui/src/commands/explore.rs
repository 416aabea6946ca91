//! `tribunal explore` runs a scenario with many seeds on all cores and prints each distinct
//! failure.

use std::path::PathBuf;

use super::run::Run;
use clap::{Args, FromArgMatches as _};
use tribunal_console::files::{CommandPaths, OutputKind};
use tribunal_console::fingerprint::failure_names;
use tribunal_console::internal::{RequireOption, save_case, search_settings};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::search::rerun::RerunCommand;
use tribunal_console::search::run::{ReportOptions, SEEDS_MAX, SeedSearch};
use tribunal_console::source::{Changes, find, seeds, shard};
use tribunal_console::{output, shutdown};
use tribunal_core::internal::{Guarantee, search_model};
use tribunal_core::scenario::internal::with_allowed;
use tribunal_core::scenario::internal::with_requirements;
use tribunal_core::trace::internal::CommandLine;
use tribunal_core::trial::explore::{Plan, Shard};
use tribunal_core::{ChaosKind, FaultModel, Scenario};

/// Run a scenario with many seeds, and print each distinct failure with the command that reproduces
/// it.
#[derive(Args, Debug)]
pub(crate) struct Explore {
    /// A scenario file, or the name of a built-in scenario such as safe-settings.
    scenario: String,
    /// The seeds to run, from A up to but not including B. Defaults to 0..100, or to as many seeds
    /// as fit in the limit set by `--time`. With a required guarantee, runs with aimed faults
    /// follow the default seeds.
    #[arg(long, value_name = "A..B", value_parser = seeds)]
    seeds: Option<std::ops::Range<u64>>,
    /// Instead of running many seeds, inject every combination of up to this many faults at the
    /// protocol events of one run.
    #[arg(long, value_name = "FAULTS", conflicts_with_all = ["seeds", "marks"])]
    exhaustive: Option<u32>,
    /// Save only the run with aimed faults that has this number as a scenario, and run that file.
    #[arg(
        long,
        value_name = "NUMBER",
        conflicts_with_all = ["seeds", "exhaustive", "time", "shard", "find", "shrink", "results", "marks"]
    )]
    case: Option<u64>,
    /// The kinds of fault for `--exhaustive`, such as crash,power-off. Defaults to the kinds in
    /// the scenario's [chaos] table, or else to the default kinds.
    #[arg(
        long,
        value_name = "KINDS",
        requires = "exhaustive",
        value_delimiter = ',',
        value_parser = fault_kind
    )]
    fault_kinds: Vec<ChaosKind>,
    /// Stop starting new runs after this much time, such as 10m.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    time: Option<std::time::Duration>,
    /// The number of runs to execute in parallel. Defaults to the number of cores.
    #[arg(long)]
    jobs: Option<usize>,
    /// Run only one shard of the seeds. For example, `0/4` is the first of four shards.
    #[arg(long, value_name = "I/N", value_parser = shard)]
    shard: Option<Shard>,
    /// Stop at the first failure.
    #[arg(long)]
    until_failure: bool,
    /// Only search for the first seed that fails this check, even if the scenario expects the
    /// failure. The seeds default to 0..1000.
    #[arg(
        long,
        value_name = "CHECK",
        value_parser = failure_name,
        conflicts_with_all = ["exhaustive", "shrink", "results", "marks", "json"]
    )]
    find: Option<String>,
    /// Shrink one run for each kind of failure, and write each shrunk scenario to this directory as
    /// CHECK.toml, named after the violated check.
    #[arg(long, value_name = "DIRECTORY", num_args = 0..=1, default_missing_value = ".")]
    shrink: Option<PathBuf>,
    /// Also write the results to this file, for `tribunal merge`. If the file already contains
    /// results of the same search, the search resumes from them.
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Exit with status 0 even if runs fail, and leave the verdict to `tribunal merge`. An
    /// interrupted search still exits with status 1, so that a scheduler can resume it.
    #[arg(long, requires = "results")]
    defer_verdict: bool,
    /// Print every coverage point with the number of runs that reached it.
    #[arg(long = "coverage")]
    marks: bool,
    /// Print the results as a JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    report: ReportOptions,
    #[command(flatten)]
    changes: Changes,
    #[command(flatten)]
    required: RequireOption,
}

impl Explore {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let verdict = self.search()?;
        if !self.defer_verdict {
            return Ok(verdict);
        }
        let is_interrupted = shutdown::is_requested() || output::is_closed();
        Ok(if is_interrupted { ExitVerdict::NotMet } else { ExitVerdict::Met })
    }

    fn search(&self) -> Result<ExitVerdict, Problem> {
        let paths = CommandPaths::reading([&self.scenario]).writing(
            "--results",
            &self.results,
            OutputKind::Appended,
        )?;
        let paths = paths.writing_into(self.shrink.as_deref())?;
        let requirements = &self.required.requirements;
        let mut changes = self.changes.clone();
        if self.find.is_none() && self.exhaustive.is_none() {
            changes.settings =
                search_settings(&self.scenario, &changes.settings, self.results.as_deref());
        }
        let allowed = self.required.allow.names();
        let scenario = with_requirements(&find(&self.scenario)?, requirements)?;
        let scenario = changes.apply(with_allowed(&scenario, &allowed)?)?;
        if let Some(number) = self.case {
            return self.run_case(&scenario, number);
        }
        let required =
            requirements.iter().fold(CommandLine::default(), |line, it| line.option("require", it));
        let required = allowed.iter().fold(required, |line, name| line.option("allow", name));
        let jobs = self
            .jobs
            .unwrap_or_else(|| {
                std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
            })
            .max(1);
        let default_seeds = if self.find.is_some() { 1_000 } else { 100 };
        let seeds = self
            .seeds
            .clone()
            .unwrap_or(0..if self.time.is_some() { SEEDS_MAX } else { default_seeds });
        let plan = Plan { seeds, jobs, shard: self.shard.unwrap_or(Shard::WHOLE) };
        let rerun = RerunCommand {
            scenario: self.scenario.clone(),
            arguments: required.to_suffix() + &changes.as_arguments(&changes.settings),
        };
        let search = SeedSearch {
            scenario,
            plan,
            repeat: rerun,
            time: self.time,
            until_failure: self.until_failure,
            results: self.results.as_deref(),
            shrink: self.shrink.as_deref(),
            marks: self.marks,
            json: self.json,
        };
        if let Some(check) = &self.find {
            let is_required = search.scenario.required.iter().any(|it| it.name == check);
            if Guarantee::from_name(check).is_some() && !is_required {
                return Err(Problem::with_help(
                    format!("the scenario does not require {check}"),
                    format!("add `--require {check}`"),
                ));
            }
            return search.find(check);
        }
        match self.exhaustive {
            Some(depth) => {
                let verdict =
                    search.execute_exhaustive(&self.fault_model(&search.scenario), depth)?;
                // Only the merged shards of an exhaustive search have a verdict.
                Ok(if self.report.strict && search.plan.shard.of > 1 {
                    ExitVerdict::NotMet
                } else {
                    verdict
                })
            }
            None => {
                // A part of a larger search, or one with a limit, runs only its seeds.
                let is_default = self.seeds.is_none()
                    && self.time.is_none()
                    && self.shard.is_none()
                    && self.results.is_none();
                let mut options = self.report;
                options.runs_cases = is_default && !search.scenario.required.is_empty();
                search.execute_with(&paths, options)
            }
        }
    }

    fn run_case(&self, scenario: &Scenario, number: u64) -> Result<ExitVerdict, Problem> {
        let file = save_case(scenario, number)?;
        let flags =
            [(self.json, "--json"), (self.report.long, "--long"), (self.report.strict, "--strict")];
        let flags = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag);
        let run = Run::augment_args(clap::Command::new("run"));
        let matches = run.try_get_matches_from(["run", &file].into_iter().chain(flags));
        let command = matches.and_then(|matches| Run::from_arg_matches(&matches));
        command.map_err(|error| Problem::new(error.to_string()))?.execute()
    }

    fn fault_model(&self, scenario: &Scenario) -> FaultModel {
        if self.fault_kinds.is_empty() {
            return search_model(scenario);
        }
        FaultModel::new(self.fault_kinds.iter().copied())
            .overlap(scenario.strategy.overlap.unwrap_or(FaultModel::OVERLAP_MAX))
    }
}

fn failure_name(name: &str) -> Result<String, &'static str> {
    let known = failure_names().find(|known| *known == name);
    known
        .map(str::to_owned)
        .ok_or("unknown check; run `tribunal run SCENARIO --checks` to list the checks")
}

fn fault_kind(name: &str) -> Result<ChaosKind, String> {
    let names: Vec<_> = ChaosKind::ALL.iter().map(|kind| kind.word()).collect();
    ChaosKind::from_word(name).ok_or_else(|| format!("expected one of {}", names.join(", ")))
}
