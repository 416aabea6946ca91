//! Builds the commands that replay the runs of a search, and verifies them for results that another
//! build has stored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use tribunal_core::Trial;
use tribunal_core::check::check_info;
use tribunal_core::scenario::{Scenario, run_text};
use tribunal_core::trace::REVISION;
use tribunal_core::trace::fingerprint::{Fingerprint, RunDigest, RunIdentity, ScenarioDigest};
use tribunal_core::trial::batch::{Batch, Failure};
use tribunal_core::trial::reporting::scenario_digest;
use tribunal_core::trial::verdict::is_binding;

use super::report::RerunCommand;
use super::results::ResultsHeader;
use crate::files::create_or_reuse;
use crate::fingerprint::{ReplayNotice, search_command};
use crate::source::{Changes, RandomnessArg, find, setting};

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
    rerun: RerunCommand,
    scenario: Option<ScenarioDigest>,
    runs: RunIdentities,
    /// The failed runs. A failure of a whole search, such as a check that no run exercised, names a
    /// seed that did not fail.
    failed: BTreeSet<u64>,
    /// Whether `run` fails for a violated check, and whether it fails for any other rule. A search
    /// fails for both, so its commands may need `--strict`.
    binding: (bool, bool),
}

impl ReplayCommands {
    /// Returns the commands for the `runs` in `batch`.
    pub fn new(
        rerun: RerunCommand,
        scenario: &Scenario,
        runs: RunIdentities,
        batch: &Batch,
    ) -> Self {
        Self {
            rerun,
            scenario: Some(scenario_digest(scenario)),
            binding: (is_binding(scenario, true), is_binding(scenario, false)),
            runs,
            failed: batch.lengths.keys().copied().collect(),
        }
    }

    pub fn without_fingerprints(rerun: &RerunCommand) -> Self {
        Self {
            rerun: rerun.clone(),
            scenario: None,
            runs: RunIdentities::new(),
            failed: BTreeSet::new(),
            binding: (true, true),
        }
    }

    /// Adds the only run in `last`, unless the report of `totals` cannot name it. A condensed batch
    /// keeps few runs, so the memory of a search does not grow with its seeds.
    pub(super) fn add(&mut self, last: &Batch, digest: RunDigest, totals: Option<&Batch>) {
        let Some(&seed) = last.done.first() else { return };
        self.failed.extend(last.lengths.keys());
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
                .with_check(check.filter(|_| self.failed.contains(&seed))),
        )
    }

    fn with_fingerprint(&self, seed: u64, check: Option<&str>) -> String {
        let command = self.rerun.command(seed);
        self.fingerprint(seed, check)
            .map(|fingerprint| fingerprint.append_to(&command))
            .unwrap_or(command)
    }

    pub fn command(&self, seed: u64) -> String {
        self.with_fingerprint(seed, None)
    }

    pub fn for_failure(&self, failure: &Failure) -> String {
        let is_binding =
            if check_info(failure.check).is_some() { self.binding.0 } else { self.binding.1 };
        self.with_fingerprint(failure.seed, Some(failure.check))
            + if is_binding { "" } else { " --strict" }
    }

    /// Replays the example of each kind of failure that another simulator revision found, and
    /// returns the differences.
    pub fn changed_runs(&self, scenario: &Scenario, batch: &Batch) -> Vec<ReplayNotice> {
        let (mut replays, mut notices) = (BTreeMap::new(), Vec::new());
        let examples: BTreeSet<_> =
            batch.kinds().iter().map(|kind| (kind.shortest.seed, kind.shortest.check)).collect();
        for (seed, check) in examples {
            let Some(original) =
                self.fingerprint(seed, Some(check)).filter(|it| it.revision != Some(REVISION))
            else {
                continue;
            };
            let (outcome, digest) = replays
                .entry(seed)
                .or_insert_with(|| Trial::new(scenario).keep_trace(false).run_with_digest(seed));
            let search = search_command(&self.rerun, scenario, &original);
            notices.extend(ReplayNotice::new(&original, scenario, (outcome, *digest), search));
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
        let changes = stored_changes(&header.arguments);
        let Some(mut scenario) = stored_scenario(header) else {
            notes.push(
                "the stored scenario is not valid in this release, so the commands may produce \
                 different runs"
                    .to_owned(),
            );
            let scenario = Some(ScenarioDigest::new(&run_text(&header.text), &changes.settings));
            return (
                Self {
                    rerun,
                    scenario,
                    runs,
                    binding: (true, true),
                    failed: batch.lengths.keys().copied().collect(),
                },
                Vec::new(),
            );
        };
        // The path comes from a file, and reading from a pipe or a terminal would block.
        let path = Path::new(&header.scenario);
        let current = (path.is_file() || !path.exists())
            .then(|| changes.apply(find(&header.scenario)?))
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
        let commands = Self::new(rerun, &scenario, runs, batch);
        let changed = commands.changed_runs(&scenario, batch);
        (commands, changed)
    }
}

/// Saves the scenario of a results file in the current directory, and returns the command that runs
/// the copy.
pub(super) fn save_stored(scenario: &Scenario) -> std::io::Result<RerunCommand> {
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

/// Parses the arguments in the header of a results file, which [`Changes::as_arguments`] wrote.
fn stored_changes(arguments: &str) -> Changes {
    let mut changes = Changes::default();
    let mut words = shlex::split(arguments).unwrap_or_default().into_iter();
    while let (Some(option), Some(value)) = (words.next(), words.next()) {
        match option.as_str() {
            "--set" => changes.settings.extend(setting(&value)),
            "--fault" => changes.faults.push(value),
            "--choose" => changes.choices.push(value),
            "--randomness" | "--luck" => {
                changes.luck = <RandomnessArg as clap::ValueEnum>::from_str(&value, false).ok();
            }
            _ => {}
        }
    }
    changes
}

/// Returns the scenario that a results file stores, unless it is invalid in this release.
pub fn stored_scenario(header: &ResultsHeader) -> Option<Scenario> {
    Scenario::read(&header.text, &header.explore)
        .ok()?
        .with_settings(&stored_changes(&header.arguments).settings)
        .ok()
}
