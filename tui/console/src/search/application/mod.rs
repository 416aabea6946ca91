//! The results of `tribunal test` with many seeds, and their summary.
//!
//! A run of an application cannot be repeated without the application, so a result holds everything
//! that the summary shows.

mod file;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tribunal_core::VerdictStatus;
use tribunal_core::event::counted;
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Duration;

use crate::output::{escape_line, line};
use crate::problem::{ExitVerdict, Problem};

pub use file::{ApplicationResultsFile, merge};

/// The description of a test, which is the first line of its results file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestHeader {
    /// The application's command, quoted for a shell.
    pub test: String,
    /// The arguments that all runs share, each with a leading space.
    pub arguments: String,
    /// The text of the scenario, if there is one.
    pub scenario: Option<String>,
    pub version: String,
    pub revision: u32,
    pub is_simulated: bool,
    /// The selected outages, each with whether the user named it. A named outage must hit the
    /// application in some run.
    pub outages: Vec<(String, bool)>,
    /// The half-open range of seeds.
    pub seeds: [u64; 2],
    /// The zero-based shard index and the total number of shards.
    pub shard: [u64; 2],
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    pub seed: u64,
    /// The names of the outages that hit the application.
    pub hits: Vec<String>,
    /// The check and the kind of the first failure, or `None` if the run did not fail.
    pub failure: Option<(String, String)>,
    /// The last line of the run's report, unless the run passed.
    pub conclusion: Option<String>,
    /// Whether a second run was identical, or `None` if there was none.
    pub repeats: Option<bool>,
    /// Whether something outside the simulation could influence the run.
    pub has_real_influence: bool,
    pub length_us: u64,
}

#[derive(Serialize)]
struct TotalsJson<'a> {
    status: &'static str,
    conclusion: String,
    runs: usize,
    failed_seeds: BTreeSet<u64>,
    outages: Vec<OutageJson<'a>>,
    failures: Vec<FailureJson<'a>>,
    missing: &'a [String],
}

#[derive(Serialize)]
struct OutageJson<'a> {
    name: &'a str,
    hit: usize,
    failed: usize,
}

#[derive(Serialize)]
struct FailureJson<'a> {
    runs: usize,
    seed: u64,
    conclusion: Option<&'a str>,
    repeats: Option<bool>,
    command: String,
}

/// The runs that failed in the same way.
pub struct FailureGroup<'a> {
    pub count: usize,
    /// The run that is easiest to understand and to replay.
    pub example: &'a RunRecord,
}

pub struct TestSummary {
    pub header: TestHeader,
    pub runs: BTreeMap<u64, RunRecord>,
    /// Sentences about the planned runs that are missing.
    pub missing: Vec<String>,
}

impl TestHeader {
    /// Returns the command that repeats one run.
    pub fn command(&self, seed: u64) -> String {
        escape_line(&format!("tribunal test{} --seed {seed} -- {}", self.arguments, self.test))
            .into_owned()
    }

    fn is_same_test(&self, other: &Self) -> bool {
        *self == Self { seeds: self.seeds, shard: self.shard, ..other.clone() }
    }
}

impl RunRecord {
    /// Returns a sentence that says whether the run repeats.
    pub fn repetition(&self) -> &'static str {
        match (self.repeats, self.has_real_influence) {
            (Some(true), false) => "The failure repeats: a second run was identical.",
            (Some(true), true) => {
                "A second run was identical, but the run depends on something outside the \
                 simulation and may not repeat."
            }
            (Some(false), _) => {
                "The failure may not repeat: a second run with the same seed was different."
            }
            (None, _) => {
                "The run was in real time, so the same command may have a different result."
            }
        }
    }
}

impl TestSummary {
    /// Groups the failed runs, starting with the most frequent kind of failure.
    pub fn failures(&self) -> Vec<FailureGroup<'_>> {
        let mut by_kind: BTreeMap<&(String, String), Vec<&RunRecord>> = BTreeMap::new();
        for run in self.runs.values() {
            if let Some(kind) = &run.failure {
                by_kind.entry(kind).or_default().push(run);
            }
        }
        let simplest = |run: &&&RunRecord| (run.repeats == Some(false), run.hits.len(), run.seed);
        let mut groups: Vec<FailureGroup<'_>> = by_kind
            .into_values()
            .filter_map(|runs| {
                Some(FailureGroup { count: runs.len(), example: runs.iter().min_by_key(simplest)? })
            })
            .collect();
        groups.stable_sort_by_key(|group| (std::cmp::Reverse(group.count), group.example.seed));
        groups
    }

    /// Returns the number of runs in which an outage hit the application, and the number of those
    /// that failed.
    fn tally(&self, outage: &str) -> (usize, usize) {
        let hit = || self.runs.values().filter(|run| run.hits.iter().any(|name| name == outage));
        (hit().count(), hit().filter(|run| run.failure.is_some()).count())
    }

    /// Returns the status of the whole test, and the text that follows its label.
    pub fn verdict(&self) -> (VerdictStatus, String) {
        let runs = counted(self.runs.len(), "run");
        let failed = self.runs.values().filter(|run| run.failure.is_some()).count();
        let doubtful: Vec<&String> =
            self.runs.values().filter_map(|run| run.conclusion.as_ref()).collect();
        let never_hit: Vec<&(String, bool)> =
            self.header.outages.iter().filter(|(name, _)| self.tally(name).0 == 0).collect();
        // A shard may lack the seeds of an outage, so only the merged results must have them all.
        let is_whole = self.header.shard[1] == 1;
        let required = never_hit.iter().find(|(_, is_named)| *is_named && is_whole);
        if failed > 0 {
            (
                VerdictStatus::Failed,
                [&[format!("{failed} of {runs} failed")], self.missing.as_slice()]
                    .concat()
                    .join(", and "),
            )
        } else if !self.missing.is_empty() {
            (VerdictStatus::Failed, format!("no run failed, but {}", self.missing.join(", and ")))
        } else if let Some((name, _)) = required {
            (
                VerdictStatus::Failed,
                format!(
                    "the outage {name} never hit the application; if this is intended, pass \
                     --allow unused"
                ),
            )
        } else if self.runs.is_empty()
            || (!never_hit.is_empty() && never_hit.len() == self.header.outages.len())
        {
            (
                VerdictStatus::NoVerdict,
                format!("nothing failed in {runs}, but no outage hit the application"),
            )
        } else if doubtful.len() == self.runs.len() {
            (
                VerdictStatus::NoVerdict,
                format!("nothing failed in {runs}, but no run had a verdict"),
            )
        } else {
            let hit = self.header.outages.len() - never_hit.len();
            let outages = if hit == 0 {
                String::new()
            } else {
                format!(", in which {} hit the application", counted(hit, "different outage"))
            };
            let undecided = match doubtful.len() {
                0 => String::new(),
                count => format!("; {} had no verdict", counted(count, "run")),
            };
            (VerdictStatus::Passed, format!("nothing failed in {runs}{outages}{undecided}"))
        }
    }

    /// Prints the number of runs, what they have tested, and the runs without a verdict.
    pub fn print_overview(&self) -> Result<(), Problem> {
        self.print_overview_with(&[], true)
    }

    /// Also prints what was `compared`. The outages are omitted unless `blames_outages` is set.
    pub fn print_overview_with(
        &self,
        compared: &[String],
        blames_outages: bool,
    ) -> Result<(), Problem> {
        let length =
            Duration(self.runs.values().map(|run| run.length_us).fold(0, u64::saturating_add))
                .approximate();
        let clock = if self.header.is_simulated { "simulated" } else { "real" };
        line(&format!(
            "{}: {} with {length} of {clock} time",
            escape_line(&self.header.test),
            counted(self.runs.len(), "run")
        ))?;
        let (mut failing, mut untested) = (Vec::new(), Vec::new());
        for (name, _) in &self.header.outages {
            match self.tally(name) {
                (0, _) => untested.push(name.as_str()),
                // A run with several outages does not show which of them matters.
                _ if self
                    .runs
                    .values()
                    .any(|run| run.failure.is_some() && run.hits == [name.as_str()]) =>
                {
                    failing.push(name.as_str());
                }
                _ => {}
            }
        }
        let compared = compared.iter().map(|text| ("compared", text.clone()));
        for (label, text) in
            compared.chain([("not tested", untested.join(", ")), ("fails in", failing.join(", "))])
        {
            if !text.is_empty() && (blames_outages || label == "compared") {
                line(&format!("  {label:<10} {}", escape_line(&text)))?;
            }
        }
        let doubtful = || {
            self.runs
                .values()
                .filter(|run| run.failure.is_none())
                .filter_map(|run| Some((run, run.conclusion.as_ref()?)))
        };
        if let Some((first, conclusion)) = doubtful().next() {
            let runs = counted(doubtful().count(), "run");
            line(&format!(
                "\n! {runs} had no verdict, such as:\n  {}\n  {}",
                escape_line(conclusion),
                self.header.command(first.seed)
            ))?;
        }
        if self.runs.values().any(|run| run.has_real_influence) {
            line(
                "\n\
                 ! The application used something outside the simulation, so its runs may not \
                 repeat.",
            )?;
        }
        Ok(())
    }

    pub fn print_failure(&self, group: &FailureGroup<'_>) -> Result<(), Problem> {
        let FailureGroup { count, example } = group;
        let conclusion = escape_line(example.conclusion.as_deref().unwrap_or_default());
        line(&format!(
            "\n✗ {} failed like seed {}:\n  {conclusion}",
            counted(count, "run"),
            example.seed
        ))?;
        line(&format!("  {}\n  {}", example.repetition(), self.header.command(example.seed)))
    }

    pub fn print_verdict(&self) -> Result<ExitVerdict, Problem> {
        let (status, text) = self.verdict();
        line(&format!("\n{}: {}", status.label(), escape_line(&text)))?;
        Ok(self.exit_verdict())
    }

    pub fn exit_verdict(&self) -> ExitVerdict {
        self.verdict().0.into()
    }

    pub fn json(&self) -> impl Serialize {
        let (status, conclusion) = self.verdict();
        let outages = self.header.outages.iter().map(|(name, _)| {
            let (hit, failed) = self.tally(name);
            OutageJson { name, hit, failed }
        });
        let failures =
            self.failures().into_iter().map(|FailureGroup { count, example }| FailureJson {
                runs: count,
                seed: example.seed,
                conclusion: example.conclusion.as_deref(),
                repeats: example.repeats,
                command: self.header.command(example.seed),
            });
        let failed = self.runs.values().filter(|run| run.failure.is_some());
        TotalsJson {
            status: status.as_str(),
            conclusion,
            runs: self.runs.len(),
            failed_seeds: failed.map(|run| run.seed).collect(),
            outages: outages.collect(),
            failures: failures.collect(),
            missing: &self.missing,
        }
    }
}
