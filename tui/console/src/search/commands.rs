//! Builds the commands that replay the runs of a search, and verifies them for results that another
//! build has stored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use tribunal_core::Trial;
use tribunal_core::internal::failure_named;
use tribunal_core::scenario::internal::with_added_faults;
use tribunal_core::scenario::{Scenario, run_text};
use tribunal_core::trace::REVISION;
use tribunal_core::trace::fingerprint::{Fingerprint, RunDigest, RunIdentity, ScenarioDigest};
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::batch::{Batch, Failure};
use tribunal_core::trial::reporting::scenario_digest;

use super::host_comparison::HostComparison;
use super::rerun::RerunCommand;
use super::results::ResultsHeader;
use crate::files::create_or_reuse;
use crate::fingerprint::ReplayNotice;
use crate::replay::{compare, load};
use crate::source::Changes;

/// The simulator revision and the identity of each run that a report can name, by seed.
pub type RunIdentities = BTreeMap<u64, (Option<u32>, RunIdentity)>;

/// Returns the seeds for which the report of a batch can print a command. A seed may occur more
/// than once.
pub(super) fn reported_seeds(batch: &Batch) -> impl Iterator<Item = u64> {
    let failed = batch.failures.iter().map(|failure| failure.seed);
    failed
        .chain(batch.losses.iter().map(|loss| loss.seed))
        .chain(batch.repeats.iter().map(|duplicates| duplicates.seed))
        .chain(batch.waits.iter().map(|wait| wait.seed))
        .chain(batch.known.values().map(|(first, _)| *first))
        .chain(batch.refusing.iter().copied())
        .chain(batch.spared.first)
}

pub struct ReplayCommands {
    /// The scenario and the options that all runs share.
    search: RunReference,
    scenario: Option<ScenarioDigest>,
    runs: RunIdentities,
    pub(super) host_comparison: HostComparison,
}

impl ReplayCommands {
    /// Returns the commands for `runs`.
    pub fn new(rerun: &RerunCommand, scenario: &Scenario, runs: RunIdentities) -> Self {
        Self {
            scenario: Some(scenario_digest(scenario)),
            runs,
            ..Self::without_fingerprints(rerun)
        }
    }

    pub fn without_fingerprints(rerun: &RerunCommand) -> Self {
        Self {
            search: rerun.decode(),
            scenario: None,
            runs: RunIdentities::new(),
            host_comparison: HostComparison::default(),
        }
    }

    /// Adds the only run in `last`, unless the report of `totals` cannot name it. A condensed batch
    /// keeps few runs, so the memory of a search does not grow with its seeds.
    pub(super) fn add(&mut self, last: &Batch, digest: RunDigest, totals: Option<&Batch>) {
        let Some(&seed) = last.done.first() else { return };

        let is_named = |batch: &Batch| {
            batch.done.first() == Some(&seed) || reported_seeds(batch).any(|other| other == seed)
        };
        if last.failed > 0 || totals.is_none_or(is_named) {
            self.runs.insert(seed, (Some(REVISION), RunIdentity::Digest(digest.value())));
        }
    }

    fn fingerprint(&self, seed: u64, check: Option<&str>) -> Option<Fingerprint> {
        let (revision, run) = *self.runs.get(&seed)?;
        Some(
            Fingerprint::stored(self.scenario?, seed, revision, run)
                .with_check(check.and_then(failure_named)),
        )
    }

    fn reference(&self, seed: u64, check: Option<&str>) -> RunReference {
        RunReference { fingerprint: self.fingerprint(seed, check), ..self.search.with_seed(seed) }
    }

    pub fn command(&self, seed: u64) -> String {
        self.reference(seed, None).command(Verb::Run).to_string()
    }

    pub fn for_failure(&self, failure: &Failure) -> String {
        self.reference(failure.seed, Some(failure.check)).command(Verb::Run).to_string()
    }

    /// Replays the example of each kind of failure that another simulator revision found, and
    /// returns the differences.
    pub fn changed_runs(&self, scenario: &Scenario, batch: &Batch) -> Vec<ReplayNotice> {
        let (mut replays, mut notices) = (BTreeMap::new(), Vec::new());
        let examples: BTreeSet<_> =
            batch.kinds().iter().map(|kind| (kind.shortest.seed, kind.shortest.check)).collect();
        for (seed, check) in examples {
            let run = self.reference(seed, Some(check));
            if run.fingerprint.as_ref().is_none_or(|it| it.revision == Some(REVISION)) {
                continue;
            }
            let (outcome, digest) = replays
                .entry(seed)
                .or_insert_with(|| Trial::new(scenario).keep_trace(false).run_with_digest(seed));
            notices.extend(compare(&run, scenario, (outcome, *digest)));
        }
        notices
    }

    /// Returns the commands for merged results, and the runs that have changed. If the scenario has
    /// changed or is missing, the commands use a copy of the stored scenario. Adds a sentence to
    /// `notes` if that copy cannot be used.
    pub fn from_results(
        header: &ResultsHeader,
        runs: RunIdentities,
        batch: &Batch,
        notes: &mut Vec<String>,
    ) -> (Self, Vec<ReplayNotice>) {
        let mut rerun = header.rerun();
        if reported_seeds(batch).next().is_none() {
            return (Self::without_fingerprints(&rerun), Vec::new());
        }
        let search = header.reference();
        let Some(mut scenario) = stored_scenario(header) else {
            notes.push(
                "the stored scenario is not valid in this release, so the commands may produce \
                 different runs"
                    .to_owned(),
            );
            let scenario = Some(ScenarioDigest::new(&run_text(&header.text), &search.settings));
            return (Self { scenario, runs, ..Self::without_fingerprints(&rerun) }, Vec::new());
        };
        // The path comes from a file, and reading from a pipe or a terminal would block.
        let path = Path::new(&header.scenario);
        let current = (path.is_file() || !path.exists())
            .then(|| load(&search).map(|(scenario, _)| scenario))
            .and_then(Result::ok);
        match current.filter(|current| current.behaves_like(&scenario)) {
            Some(current) => scenario = current,
            None => match save_stored(&scenario) {
                Ok(saved) => {
                    let (name, file) = (&rerun.scenario, &saved.scenario);
                    notes.push(format!(
                        "{name} has changed or is missing, so the commands use the stored \
                         scenario in {file}"
                    ));
                    rerun = saved;
                }
                Err(error) => notes.push(format!(
                    "{} has changed or is missing, and its stored version was not saved: {error}",
                    rerun.scenario
                )),
            },
        }
        let commands = Self::new(&rerun, &scenario, runs);
        let changed = commands.changed_runs(&scenario, batch);
        (commands, changed)
    }
}

/// Saves the scenario of a results file in the current directory, and returns the command that runs
/// the copy.
fn save_stored(scenario: &Scenario) -> std::io::Result<RerunCommand> {
    // The name comes from a file, so it must not be able to select a directory.
    let name = format!(
        "{}-saved",
        scenario.name.replace(|ch: char| !ch.is_alphanumeric() && ch != '-', "_")
    );
    let file = create_or_reuse(&name, &scenario.text)?;
    // The stored text already contains the other changes from the command line.
    Ok(RerunCommand {
        scenario: file,
        arguments: Changes::default().as_arguments(&scenario.settings),
    })
}

/// Returns the scenario that a results file stores, unless it is invalid in this release.
pub fn stored_scenario(header: &ResultsHeader) -> Option<Scenario> {
    let search = header.reference();
    let scenario = Scenario::read_stored_with(
        &header.text,
        &header.explore,
        header.revision,
        &search.settings,
    )
    .ok()?;
    // The stored text already contains the added faults.
    Some(if search.faults.is_empty() { scenario } else { with_added_faults(&scenario) })
}
