//! `tribunal merge` combines the results of searches that ran separately.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use tribunal_console::fingerprint::{ChangedRunJson, ReplayNotice};
use tribunal_console::guarantees::AllowOption;
use tribunal_console::internal::{Failures, print_search};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::search::combined::CombinedRuns;
use tribunal_console::search::commands::{ReplayCommands, stored_scenario};
use tribunal_console::search::diagnosis::{SeedIncident, SeedIncidentJson};
use tribunal_console::search::file::{ResultsInfo, read};
use tribunal_console::search::json::{FailureJson, TotalsJson};
use tribunal_console::search::missing::missing_runs;
use tribunal_console::search::report::SearchReport;
use tribunal_console::search::run::ReportOptions;
use tribunal_core::Verdict;
use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::internal::{accepted_harms, add_cases};
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::REVISION;
use tribunal_core::trial::batch::{Batch, Failure};

/// Combine the files written by `explore --results` or `test --results` on one or more machines,
/// and report each kind of failure and any missing shards or seeds.
#[derive(Args, Debug)]
pub(crate) struct Merge {
    /// The results files to combine.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Print every coverage point with the number of runs that reached it.
    #[arg(long = "coverage")]
    marks: bool,
    /// Print the results as a JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    report: ReportOptions,
    #[command(flatten)]
    allow: AllowOption,
}

#[derive(Serialize)]
struct MergeJson<'a> {
    scenario: &'a str,
    version: &'a str,
    revision: Option<u32>,
    failures: Vec<FailureJson<'a>>,
    #[serde(flatten)]
    totals: TotalsJson<'a>,
    missing: u64,
    missing_shards: Vec<[u64; 2]>,
    notes: &'a [String],
    diagnosis: Vec<SeedIncidentJson<'a>>,
    changed_runs: Vec<ChangedRunJson<'a>>,
}

impl Merge {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if let Some(verdict) = tribunal_console::search::exhaustive::merge(&self.files, self.json)?
        {
            return Ok(verdict);
        }
        if let Some(verdict) = tribunal_console::search::application::merge(&self.files, self.json)?
        {
            return Ok(verdict);
        }
        let (mut runs, mut notes) = (CombinedRuns::default(), Vec::new());
        let files = self.read_files(&mut runs, &mut notes)?;
        let Some(ResultsInfo { head, .. }) = files.first() else {
            return Err(Problem::new("none of the files contains results"));
        };
        let mut batch = runs.batch;
        let scenario = stored_scenario(head);
        if head.revision != Some(REVISION) {
            add_damage_as_failures(&mut batch, scenario.as_ref());
        }
        batch.sort();
        batch.allow(&self.allow.harms);
        let rerun = head.rerun();
        let (commands, changed) =
            ReplayCommands::from_results(head, runs.identities, &batch, &mut notes);
        let missing = missing_runs(&files, &batch.done);
        let mut verdict = Verdict::from_batch(&batch);
        missing.sentences().into_iter().for_each(|sentence| verdict.add_missing_runs(sentence));
        verdict.warnings.clone_from(&notes);
        if let Some(scenario) = &scenario {
            add_cases(&mut verdict, scenario, None);
        }
        let verdict = if self.report.strict { verdict.strict() } else { verdict };
        // A run that has changed since the search would be diagnosed wrongly.
        let scenario = scenario.filter(|_| changed.is_empty());
        let incident =
            scenario.as_ref().and_then(|scenario| SeedIncident::from_batch(scenario, &batch));
        if self.json {
            let has_revision = files.iter().all(|file| file.head.revision.is_some());
            let failures = batch.failures.iter().map(|run| FailureJson::new(run, &commands));
            output::json(&MergeJson {
                scenario: &head.explore,
                version: &head.version,
                revision: head.revision.filter(|_| has_revision),
                failures: failures.collect(),
                totals: TotalsJson::new(&batch, &verdict, &commands),
                missing: missing.seeds,
                missing_shards: missing
                    .shards
                    .iter()
                    .map(|shard| [shard.index, shard.of])
                    .collect(),
                notes: &notes,
                diagnosis: incident.iter().map(SeedIncident::json).collect(),
                changed_runs: changed.iter().map(ChangedRunJson::from).collect(),
            })?;
        } else {
            changed.iter().try_for_each(ReplayNotice::print)?;
            let name = output::escape_line(&head.explore);
            let report = SearchReport {
                name: &name,
                repeat: &rerun,
                batch: &batch,
                rates: None,
                has_marks: self.marks,
            };
            let failures = match &scenario {
                Some(scenario) => Failures::distinct(scenario, &batch),
                None => Failures::all(None, &batch),
            };
            let explained = (&failures, incident.as_ref().into());
            print_search(&report, &commands, explained, &verdict, self.report.long)?;
        }
        Ok((&verdict).into())
    }

    /// Adds the runs of all files to `runs`, and appends a note for each irregularity. Returns an
    /// error if the files belong to different searches.
    fn read_files(
        &self,
        runs: &mut CombinedRuns,
        notes: &mut Vec<String>,
    ) -> Result<Vec<ResultsInfo>, Problem> {
        let mut files: Vec<ResultsInfo> = Vec::new();
        for path in &self.files {
            let (name, repeated_before) = (path.display(), runs.repeated);
            let file = read(path, runs)?;
            if let Some((first, first_path)) = files.first().zip(self.files.first())
                && !file.head.is_same_search(&first.head)
            {
                let message = format!(
                    "{name} and {} contain the results of different searches",
                    first_path.display()
                );
                return Err(Problem::with_help(
                    message,
                    "all files must use the same scenario, settings and version of Tribunal",
                ));
            }
            if let Some((revision, earlier)) =
                file.head.revision.zip(files.iter().find_map(|earlier| earlier.head.revision))
                && revision != earlier
            {
                let message = format!(
                    "{name} contains results of simulator revision {revision}, but an earlier \
                     file has revision {earlier}"
                );
                return Err(Problem::with_help(
                    message,
                    "run all shards with the same build of Tribunal",
                ));
            }
            if file.incomplete_bytes > 0 {
                notes.push(format!(
                    "the last line of {name} is incomplete, because the search was stopped during \
                     a write"
                ));
            }
            if runs.repeated > repeated_before {
                let repeated = counted(runs.repeated - repeated_before, "run");
                notes
                    .push(format!("{name} repeats {repeated}, and each seed is counted only once"));
            }
            files.push(file);
        }
        if files.iter().any(|file| file.head.revision.is_some())
            && files.iter().any(|file| file.head.revision.is_none())
        {
            notes.push(
                "some files have an unknown simulator revision, so their seeds may now produce \
                 different runs"
                    .to_owned(),
            );
        }
        if runs.without_totals > 0 {
            notes.push(format!(
                "the totals of events, counters and coverage points omit {}, which the files \
                 store only as a sum with repeated runs",
                counted(runs.without_totals, "run")
            ));
        }
        Ok(files)
    }
}

/// Earlier revisions store a loss or a duplicate that the settings permit as a passing run.
fn add_damage_as_failures(batch: &mut Batch, scenario: Option<&Scenario>) {
    let accepted = scenario.map(accepted_harms).unwrap_or_default();
    let mut failures = Vec::new();
    for loss in batch.losses.iter().filter(|_| !accepted.contains(&Harm::Lost)) {
        failures.push(Failure::new(loss.seed, "lost", &loss.detail));
    }
    for run in batch.repeats.iter().filter(|_| !accepted.contains(&Harm::Duplicated)) {
        let detail = format!("the logs have {}", counted(run.stored, "duplicate"));
        failures.extend((run.stored > 0).then(|| Failure::new(run.seed, "duplicates", detail)));
    }
    for failure in failures {
        let harm = Harm::from_allow_name(failure.check).unwrap_or(Harm::Lost);
        batch.add_failure(failure, harm);
    }
}
