//! The JSON object that `explore` and `merge` print. Other programs depend on its keys.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_core::Verdict;
use tribunal_core::trial::batch::{Batch, Failure};

use super::commands::ReplayCommands;
use crate::json::VerdictJson;

#[derive(Serialize)]
pub struct FailureJson<'a> {
    seed: u64,
    check: &'static str,
    detail: &'a str,
    command: String,
}

impl<'a> FailureJson<'a> {
    pub fn new(failure: &'a Failure, commands: &ReplayCommands) -> Self {
        Self {
            seed: failure.seed,
            check: failure.check,
            detail: &failure.detail,
            command: commands.for_failure(failure),
        }
    }
}

/// The totals of a search, without its failures.
#[derive(Serialize)]
pub struct TotalsJson<'a> {
    seeds: u64,
    failed: u64,
    runs_with_tail: u64,
    verdict: VerdictJson<'a>,
    losses: Vec<LossJson<'a>>,
    refusing: &'a [u64],
    repeats: Vec<RepeatsJson>,
    waits: Vec<WaitJson<'a>>,
    records: BTreeMap<&'static str, u64>,
    recovery: RecoveriesJson,
    little_work: LittleWorkJson,
    spared_disks: u64,
    known_faults: Vec<KnownBugJson>,
    coverage: BTreeMap<&'static str, CoverageJson>,
    events: u64,
    turns: u64,
    counts: BTreeMap<&'static str, u64>,
}

#[derive(Serialize)]
struct LossJson<'a> {
    seed: u64,
    records: u64,
    detail: &'a str,
    command: String,
}

#[derive(Serialize)]
struct RepeatsJson {
    seed: u64,
    stored_again: u64,
    read_again: u64,
}

#[derive(Serialize)]
struct WaitJson<'a> {
    seed: u64,
    us: u64,
    detail: &'a str,
}

#[derive(Serialize)]
struct RecoveriesJson {
    complete: u64,
    stuck: u64,
}

#[derive(Serialize)]
struct LittleWorkJson {
    sends: u64,
    transactions: u64,
    processing: u64,
    notes: Vec<String>,
}

#[derive(Serialize)]
struct KnownBugJson {
    story: &'static str,
    seed: u64,
    runs: u64,
    harmful_runs: u64,
}

#[derive(Serialize)]
struct CoverageJson {
    seed: u64,
    runs: u64,
}

impl<'a> TotalsJson<'a> {
    pub fn new(batch: &'a Batch, verdict: &'a Verdict, commands: &ReplayCommands) -> Self {
        let losses = batch.losses.iter().map(|loss| LossJson {
            seed: loss.seed,
            records: loss.records,
            detail: &loss.detail,
            command: commands.command(loss.seed),
        });
        let repeats = batch.repeats.iter().map(|run| RepeatsJson {
            seed: run.seed,
            stored_again: run.stored,
            read_again: run.read,
        });
        let waits = batch.waits.iter().map(|wait| WaitJson {
            seed: wait.seed,
            us: wait.length.0,
            detail: &wait.detail,
        });
        let known_bugs = batch.known.iter().map(|(bug, &(seed, runs))| {
            let harmful = batch.omitted.harmful_bugs.iter().find(|(other, _)| other == bug);
            let harmful_runs = harmful.map_or(0, |(_, (_, runs))| runs);
            KnownBugJson { story: bug.scenario_name(), seed, runs, harmful_runs }
        });
        let coverage = batch
            .marks
            .iter()
            .map(|(point, &(seed, runs))| (point.label, CoverageJson { seed, runs }));
        let counts = &batch.omitted;
        Self {
            seeds: batch.seeds,
            failed: batch.failed,
            runs_with_tail: batch.seeds.saturating_sub(batch.short_tails),
            verdict: VerdictJson::from(verdict),
            losses: losses.collect(),
            refusing: &batch.refusing,
            repeats: repeats.collect(),
            waits: waits.collect(),
            records: counts.records.counts().into_iter().collect(),
            recovery: RecoveriesJson { complete: counts.recovered, stuck: counts.stuck },
            little_work: LittleWorkJson {
                sends: counts.little_work.sends,
                transactions: counts.little_work.transactions,
                processing: counts.little_work.processing,
                notes: batch.little_work_notes(),
            },
            spared_disks: batch.spared.disks,
            known_faults: known_bugs.collect(),
            coverage: coverage.collect(),
            events: batch.events,
            turns: batch.turns,
            counts: batch.counts.iter().collect(),
        }
    }
}
