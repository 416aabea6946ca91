//! Prints the result of an exhaustive search and saves its counterexamples.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::Serialize;
use serde_json::{Value, json};
use tribunal_core::choice::Randomness;
use tribunal_core::event::counted;
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::internal::Verb;
use tribunal_core::trial::explore::{Plan, Shard};
use tribunal_core::trial::search::{ExhaustiveReport, Finding, grouped};
use tribunal_serve::json::{GuaranteeJson, each};

use crate::example;
use crate::files::create_or_reuse;
use crate::output::{self, escape_line};
use crate::problem::{ExitVerdict, Problem};
use crate::replay::saved_run;
use crate::run::page::{Page, Rank};
use crate::run::printer::{Color, Printer};
use crate::search::diagnosis::{ExplainedExample, SeedIncident, SeedIncidentJson};
use crate::search::host_comparison::{HashesJson, HostComparison};

#[derive(Serialize)]
struct ExhaustiveJson<'a> {
    scenario: &'a str,
    depth: u32,
    overlap: u32,
    kinds: Vec<&'static str>,
    seed: u64,
    branches: u64,
    missing_branches: Vec<u64>,
    schedules: u64,
    events: u64,
    failed: u64,
    unsettled: u64,
    schedules_with_loss: u64,
    tolerated: &'a BTreeMap<String, u64>,
    failures: Vec<Value>,
    verdict: SummaryJson<'a>,
}

#[derive(Serialize)]
struct FailureJson<'a> {
    check: &'a str,
    schedules: u64,
    faults: usize,
    detail: &'a str,
    text: &'a str,
    command: Option<String>,
    host_hashes: Vec<HashesJson>,
    diagnosis: Vec<SeedIncidentJson<'a>>,
}

#[derive(Serialize)]
struct SummaryJson<'a> {
    status: &'static str,
    conclusion: String,
    guarantees: Vec<GuaranteeJson>,
    not_tested: Vec<&'a String>,
}

pub(super) struct ReportOptions<'a> {
    pub name: &'a str,
    /// The simulator revision that ran the search.
    pub revision: u32,
    pub shard: Shard,
    /// The directory for shrunk counterexamples. Without it, the counterexamples are saved as they
    /// are in the current directory.
    pub shrink: Option<&'a Path>,
    pub json: bool,
    /// The small example of one finding, with the name of its check.
    pub example: Option<(&'a str, ExplainedExample)>,
}

/// Returns the scenario that repeats the simplest schedule of a finding.
pub(super) fn counterexample(finding: &Finding, revision: u32) -> Option<Scenario> {
    Scenario::read_stored(&finding.scenario, "counterexample.toml", Some(revision)).ok()
}

impl ReportOptions<'_> {
    pub fn print(&self, report: &ExhaustiveReport) -> Result<ExitVerdict, Problem> {
        let (totals, space, (status, conclusion)) =
            (report.totals(), report.space(), report.verdict(self.shard));
        let (mut failures, mut lines) = (Vec::new(), Vec::new());
        for (check, finding) in &totals.findings {
            let Finding { runs, faults, detail, scenario, .. } = finding;
            let example = self.example.as_ref().filter(|(own, _)| own == check);
            if let Some((_, example)) = example {
                self.print_example(example, check, finding)?;
                continue;
            }
            lines.push(format!(
                "{check} failed in {} of the schedules. The simplest has {}:",
                grouped(*runs),
                counted(*faults, "fault")
            ));
            let example = counterexample(finding, self.revision);
            lines.extend(
                example
                    .iter()
                    .flat_map(|example| &example.faults)
                    .map(|fault| format!("  {}", fault.description)),
            );
            let incident = example
                .as_ref()
                .and_then(|example| SeedIncident::from_seed(example, example.seed, check));
            let comparison =
                example.as_ref().map(|it| HostComparison::for_run(it, it.seed)).unwrap_or_default();
            let command = self
                .shrink
                .and_then(|_| {
                    let full = example.as_ref()?;
                    example::find(full, full.seed, check, Plan::from_seeds(0..0).jobs)
                })
                .map(|small| small.scenario)
                .or(example)
                .ok_or_else(|| io::Error::other("it is not a valid scenario"));
            let command = command.and_then(|example| self.save(&example, check));
            let replay = command.as_ref().map_or_else(
                |error| format!("The counterexample was not saved: {error}"),
                Clone::clone,
            );
            lines.push(format!("  Result   {detail}"));
            lines.extend(incident.iter().flat_map(SeedIncident::cause).map(|row| row.to_string()));
            lines.extend(comparison.summary_for(false).map(|summary| format!("  {summary}")));
            lines.extend([format!("  {replay}"), String::new()]);
            failures.push(json!(FailureJson {
                check,
                schedules: *runs,
                faults: *faults,
                detail,
                text: scenario,
                command: command.ok(),
                host_hashes: comparison.json(),
                diagnosis: incident.iter().map(SeedIncident::json).collect(),
            }));
        }
        if self.json {
            output::json(&ExhaustiveJson {
                scenario: self.name,
                depth: space.depth,
                overlap: space.overlap,
                kinds: space.kinds.iter().map(|kind| kind.word()).collect(),
                seed: space.seed,
                branches: space.branches,
                missing_branches: report.missing_branches(self.shard),
                schedules: totals.runs,
                events: totals.events,
                failed: totals.failed,
                unsettled: totals.unsettled,
                schedules_with_loss: totals.losses,
                tolerated: &totals.tolerated,
                failures,
                verdict: SummaryJson {
                    status: status.as_str(),
                    conclusion,
                    guarantees: each(&totals.guarantees.lines()),
                    not_tested: totals.not_tested.iter().collect(),
                },
            })?;
        } else {
            lines.extend(totals.guarantees.lines().iter().map(ToString::to_string));
            lines.extend(totals.not_tested.iter().map(|part| format!("Not tested: {part}")));
            let advice = "To see a schedule that loses a record, add --require acknowledged-records-survive.";
            lines.extend(
                (totals.losses > 0).then(|| advice.to_owned()).into_iter().chain([conclusion]),
            );
            lines.iter().try_for_each(|line| output::line(&escape_line(line)))?;
        }
        Ok(status.into())
    }

    fn print_example(
        &self,
        example: &ExplainedExample,
        check: &str,
        finding: &Finding,
    ) -> Result<(), Problem> {
        let mut page = Page::default();
        let heading = format!("{check} failed in {} of the schedules", grouped(finding.runs));
        page.row(Rank::Required, Color::Bad, "✗ ", &heading);
        page.blank();
        example.add_to(&mut page);
        if let Some(full) = counterexample(finding, self.revision) {
            if let Ok(command) = self.save(&full, check) {
                page.labeled_command("Schedule", &command);
            }
            if let Some(summary) = HostComparison::for_run(&full, full.seed).summary() {
                page.row(Rank::Required, Color::Faint, "  ", &summary);
            }
        }
        page.blank();
        page.print(&Printer::stdout(), false)
    }

    /// Saves a counterexample without replacing any file, and returns the command that opens it at
    /// the violation.
    fn save(&self, example: &Scenario, check: &str) -> io::Result<String> {
        // The name of the check may come from a results file, so it must not be able to select a
        // directory.
        let name = format!(
            "{}-{}",
            self.name.replace(|ch: char| !ch.is_ascii_alphanumeric(), "-"),
            check.replace(|ch: char| !ch.is_ascii_alphanumeric(), "-")
        );
        self.shrink.map_or(Ok(()), std::fs::create_dir_all)?;
        let stem = self.shrink.unwrap_or(Path::new("")).join(name).display().to_string();
        let file = create_or_reuse(&stem, &example.text)?;
        let (outcome, run) = saved_run(&file, example, Some(check));
        if outcome.failure_detail(check).is_none() {
            let search = run
                .with_randomness(Randomness::Seeded)
                .command(Verb::Explore)
                .option("find", check)
                .to_string();
            let summary = format!(
                "Changed run: {file} no longer fails {check}. To search for the same failure:"
            );
            output::note(&format!("{}\n  {}", escape_line(&summary), escape_line(&search)));
        }
        let step = outcome
            .verdict
            .failures()
            .into_iter()
            .find(|failure| failure.check == check)
            .and_then(|failure| failure.step);
        Ok(run.command(Verb::Watch).optional("at", step.map(|step| step.0)).to_string())
    }
}
