//! Loads and simulates the run that a [`RunReference`] identifies, and compares it with its
//! fingerprint.

use std::path::Path;

use tribunal_core::choice::Randomness;
use tribunal_core::internal::{fingerprint, scenario_for};
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::fingerprint::RunDigest;
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};
use tribunal_core::trial::{Outcome, Trial};

use crate::fingerprint::{FingerprintOption, ReplayNotice, named_failure};
use crate::problem::Problem;
use crate::source::{self, RecordedRun, ScenarioOptions};

/// Returns the run that the options of a command select.
#[must_use]
pub fn reference(options: &ScenarioOptions, option: &FingerprintOption) -> RunReference {
    RunReference {
        fingerprint: option.fingerprint.clone(),
        requirements: option.required.requirements.clone(),
        allowed: option.required.allow.names(),
        ..options.into()
    }
}

/// Returns the options for another run with the same requirements.
#[must_use]
pub fn without_fingerprint(option: &FingerprintOption) -> FingerprintOption {
    FingerprintOption { fingerprint: None, ..option.clone() }
}

/// Reads the scenario of a run, and returns it with the seed.
pub fn load(run: &RunReference) -> Result<(Scenario, u64), Problem> {
    prepare(run, source::find(&run.scenario)?)
}

fn prepare(run: &RunReference, named: Scenario) -> Result<(Scenario, u64), Problem> {
    let scenario = scenario_for(run, named)?;
    let seed = run.seed.unwrap_or(scenario.seed);
    Ok((scenario, seed))
}

/// Like [`load`], but also reports on standard error if the run differs from its fingerprint.
pub fn load_and_verify(run: &RunReference) -> Result<(Scenario, u64), Problem> {
    let (scenario, seed) = load(run)?;
    if run.fingerprint.is_some() {
        let (outcome, digest) = Trial::new(&scenario).keep_trace(false).run_with_digest(seed);
        compare(run, &scenario, (&outcome, digest)).iter().for_each(ReplayNotice::note);
    }
    Ok((scenario, seed))
}

/// Runs a scenario or reads a trace file. If the options change the seed or the scenario of a
/// trace, the scenario is rerun.
pub fn record(run: &RunReference) -> Result<RecordedRun, Problem> {
    let path = Path::new(&run.scenario);
    let (scenario, seed) = if source::is_trace(path) {
        let stored = source::open_trace(path)?;
        if run.without_fingerprint().options().is_empty() {
            return Ok(stored);
        }
        source::reject_lab_trace(&stored.trace)?;
        let seed = run.seed.or(stored.trace.run().map(|run| run.seed));
        prepare(&RunReference { seed, ..run.clone() }, stored.scenario)?
    } else {
        load(run)?
    };
    Ok(source::record_scenario(scenario, seed))
}

/// Like [`record`], but also reports on standard error if the run differs from its fingerprint.
pub fn replay(run: &RunReference) -> Result<(RecordedRun, Option<ReplayNotice>), Problem> {
    let recorded = record(run)?;
    let notice = verify(run, &recorded)?;
    Ok((recorded, notice))
}

pub(crate) fn verify(
    run: &RunReference,
    recorded: &RecordedRun,
) -> Result<Option<ReplayNotice>, Problem> {
    if run.fingerprint.is_none() {
        return Ok(None);
    }
    let outcome = recorded.outcome.as_ref().ok_or_else(|| {
        Problem::with_help(
            "--fingerprint applies only to a scenario",
            "remove the option to open a trace or a session",
        )
    })?;
    let digest = RunDigest::from_events(&recorded.trace.events);
    Ok(compare(run, &recorded.scenario, (outcome, digest)).inspect(ReplayNotice::note))
}

/// Compares a replay with the fingerprint of `run`. Returns `None` if there is nothing to report.
#[must_use]
pub fn compare(
    run: &RunReference,
    scenario: &Scenario,
    replayed: (&Outcome, RunDigest),
) -> Option<ReplayNotice> {
    let expected = run.fingerprint.as_ref()?;
    ReplayNotice::new(expected, scenario, replayed, search_command(run, scenario).to_string())
}

/// Returns the command that searches for another seed with the finding of `run`.
pub(crate) fn search_command(run: &RunReference, scenario: &Scenario) -> CommandLine {
    let search = match scenario.luck {
        // Without randomness, every seed would produce the same run.
        Randomness::None => &run.with_randomness(Randomness::Seeded),
        _ => run,
    };
    search.command(Verb::Explore).optional("find", run.fingerprint.as_ref().and_then(named_failure))
}

/// Runs the scenario that `file` contains. The reference follows `check` if the run fails it.
#[must_use]
pub fn saved_run(file: &str, scenario: &Scenario, check: Option<&str>) -> (Outcome, RunReference) {
    let (outcome, digest) = Trial::new(scenario).keep_trace(false).run_with_digest(scenario.seed);
    let failed = check.filter(|check| outcome.failure_detail(check).is_some());
    let fingerprint = fingerprint(scenario, scenario.seed, digest).with_check(failed);
    (outcome, RunReference::new(file).with_fingerprint(fingerprint))
}
