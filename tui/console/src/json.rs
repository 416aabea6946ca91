//! The JSON objects that `run` and `check` print. Other programs depend on their keys.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_core::Verdict;
use tribunal_core::check::{CheckResult, ClientSummary, IdleTime};
use tribunal_core::scenario::Scenario;
use tribunal_core::sim::report::FaultEffect;
use tribunal_core::trace::{REVISION, Trace};
use tribunal_core::trial::Outcome;
use tribunal_core::trial::diagnosis::Diagnosis;
pub use tribunal_serve::json::{ClientsJson, IncidentJson, VerdictJson, each};

use crate::fingerprint::{ChangedRunJson, ReplayNotice};
use crate::run::region_latency::{DistancesJson, RegionLatencies};

#[derive(Serialize)]
pub struct RunJson<'a> {
    scenario: &'a str,
    seed: u64,
    random_settings: BTreeMap<String, String>,
    version: &'static str,
    revision: u32,
    events: u64,
    turns: u64,
    simulated_us: u64,
    pub wall_us: u64,
    hash: String,
    met: Option<bool>,
    verdict: VerdictJson<'a>,
    checks: Vec<CheckJson<'a>>,
    faults: Vec<FaultJson<'a>>,
    warnings: &'a [String],
    counts: BTreeMap<&'static str, u64>,
    idle: Vec<IdleTimeJson<'a>>,
    clients: Option<ClientsJson<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    distances: Option<DistancesJson<'a>>,
    pub fingerprint: String,
    changed_run: Option<ChangedRunJson<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<Vec<IncidentJson<'a>>>,
}

impl<'a> RunJson<'a> {
    pub fn new(
        scenario: &'a Scenario,
        outcome: &'a Outcome,
        notice: Option<&'a ReplayNotice>,
    ) -> Self {
        let latencies = RegionLatencies::from_trace(&scenario.geography, outcome.trace.as_ref());
        Self {
            scenario: &scenario.name,
            seed: outcome.seed,
            random_settings: scenario.sampled_settings(outcome.seed).into_iter().collect(),
            version: env!("CARGO_PKG_VERSION"),
            revision: REVISION,
            events: outcome.summary.events,
            turns: outcome.summary.turns,
            simulated_us: outcome.summary.simulated.0,
            wall_us: 0,
            hash: format!("{:016x}", outcome.hash),
            met: outcome.met,
            verdict: VerdictJson::from(&outcome.verdict),
            checks: each(&outcome.checks),
            faults: each(&outcome.summary.faults),
            warnings: &outcome.warnings,
            counts: outcome.counts.iter().collect(),
            idle: each(&outcome.idle_times),
            clients: outcome.account.as_ref().map(ClientsJson::from),
            distances: latencies.as_ref().map(RegionLatencies::json),
            fingerprint: String::new(),
            changed_run: notice.map(ChangedRunJson::from),
            diagnosis: None,
        }
    }
}

/// The result of checking a saved trace.
pub struct TraceEvaluation<'a> {
    pub scenario: &'a Scenario,
    pub checks: &'a [CheckResult],
    pub verdict: &'a Verdict,
    pub client_summary: &'a ClientSummary,
    pub diagnosis: &'a Diagnosis,
}

#[derive(Serialize)]
pub struct TraceJson<'a> {
    scenario: &'a str,
    seed: Option<u64>,
    version: &'a str,
    revision: Option<u32>,
    events: usize,
    hash: String,
    met: Option<bool>,
    verdict: VerdictJson<'a>,
    checks: Vec<CheckJson<'a>>,
    clients: ClientsJson<'a>,
    diagnosis: Vec<IncidentJson<'a>>,
}

impl<'a> TraceJson<'a> {
    pub fn new(trace: &'a Trace, evaluation: &TraceEvaluation<'a>) -> Self {
        Self {
            scenario: &evaluation.scenario.name,
            seed: trace.run().map(|run| run.seed),
            version: trace.version(),
            revision: trace.revision(),
            events: trace.events.len(),
            hash: format!("{:016x}", trace.hash),
            met: evaluation.verdict.met(),
            verdict: VerdictJson::from(evaluation.verdict),
            checks: each(evaluation.checks),
            clients: ClientsJson::from(evaluation.client_summary),
            diagnosis: each(&evaluation.diagnosis.incidents),
        }
    }
}

#[derive(Serialize)]
struct CheckJson<'a> {
    name: &'static str,
    status: &'static str,
    decides: bool,
    step: Option<u32>,
    detail: &'a str,
}

impl<'a> From<&'a CheckResult> for CheckJson<'a> {
    fn from(check: &'a CheckResult) -> Self {
        Self {
            name: check.name,
            status: check.status.as_str(),
            decides: check.decides,
            step: check.step.map(|step| step.0),
            detail: &check.detail,
        }
    }
}

#[derive(Serialize)]
struct FaultJson<'a> {
    fault: &'a str,
    effect: String,
}

impl<'a> From<&'a FaultEffect> for FaultJson<'a> {
    fn from(fault: &'a FaultEffect) -> Self {
        Self { fault: &fault.text, effect: fault.effect.to_string() }
    }
}

/// How long the partitions of a consumer group had no owner.
#[derive(Serialize)]
struct IdleTimeJson<'a> {
    group: &'a str,
    rebalancing: &'static str,
    gaps: u64,
    total_us: u64,
    longest_us: u64,
}

impl<'a> From<&'a IdleTime> for IdleTimeJson<'a> {
    fn from(time: &'a IdleTime) -> Self {
        Self {
            group: time.group.as_str(),
            rebalancing: time.rebalancing.as_str(),
            gaps: time.gaps,
            total_us: time.total.0,
            longest_us: time.longest.0,
        }
    }
}
