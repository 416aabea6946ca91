//! The JSON objects that `run`, `explore` and `check` print. Other programs depend on the keys of
//! these objects.

use serde_json::{Map, Value, json};
use tribunal_core::Verdict;
use tribunal_core::check::Counts;
use tribunal_core::check::client_summary::ClientSummary;
use tribunal_core::check::{CheckResult, IdleTime};
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::Trace;
use tribunal_core::trial::Outcome;
pub use tribunal_serve::json::{client_summary_json, incident_json};

use crate::verdict;

pub fn run_json(scenario: &Scenario, outcome: &Outcome, wall_us: u64) -> Value {
    let faults: Vec<_> = outcome
        .summary
        .faults
        .iter()
        .map(|fault| json!({ "fault": fault.text, "effect": fault.effect.to_string() }))
        .collect();
    let random_settings: Value = scenario.sampled_settings(outcome.seed).into_iter().collect();
    json!({
        "scenario": scenario.name,
        "seed": outcome.seed,
        "random_settings": random_settings,
        "version": env!("CARGO_PKG_VERSION"),
        "revision": tribunal_core::trace::REVISION,
        "events": outcome.summary.events,
        "turns": outcome.summary.turns,
        "simulated_us": outcome.summary.simulated.0,
        "wall_us": wall_us,
        "hash": format!("{:016x}", outcome.hash),
        "met": outcome.met,
        "verdict": verdict::json(&outcome.verdict),
        "checks": checks_json(&outcome.checks),
        "faults": faults,
        "warnings": outcome.warnings,
        "counts": counts_json(&outcome.counts),
        "idle": idle_times_json(&outcome.idle_times),
        "clients": outcome.account.as_ref().map(client_summary_json),
    })
}

/// The result of checking a saved trace.
pub struct TraceEvaluation<'r> {
    pub scenario: &'r Scenario,
    pub checks: &'r [CheckResult],
    pub verdict: &'r Verdict,
    pub account: &'r ClientSummary,
}

pub fn trace_json(trace: &Trace, evaluation: &TraceEvaluation<'_>) -> Value {
    let TraceEvaluation { scenario, checks, verdict, account: client_summary } = *evaluation;
    json!({
        "scenario": scenario.name,
        "seed": trace.run().map(|run| run.seed),
        "version": trace.version(),
        "revision": trace.revision(),
        "events": trace.events.len(),
        "hash": format!("{:016x}", trace.hash),
        "met": verdict.met(),
        "verdict": verdict::json(verdict),
        "checks": checks_json(checks),
        "clients": client_summary_json(client_summary),
    })
}

pub fn checks_json(checks: &[CheckResult]) -> Value {
    let rows = checks.iter().map(|check| {
        json!({
            "name": check.name,
            "status": check.status.as_str(),
            "decides": check.decides,
            "step": check.step.map(|step| step.0),
            "detail": check.detail,
        })
    });
    rows.collect()
}

/// Returns how long the partitions of each consumer group had no owner.
fn idle_times_json(times: &[IdleTime]) -> Value {
    let rows = times.iter().map(|time| {
        json!({
            "group": time.group.as_str(),
            "rebalancing": time.rebalancing.as_str(),
            "gaps": time.gaps,
            "total_us": time.total.0,
            "longest_us": time.longest.0,
        })
    });
    rows.collect()
}

pub fn counts_json(counts: &Counts) -> Value {
    let map: Map<String, Value> =
        counts.iter().map(|(name, count)| (name.to_owned(), json!(count))).collect();
    Value::Object(map)
}
