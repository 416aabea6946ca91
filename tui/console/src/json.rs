//! The JSON objects that `run`, `explore` and `check` print. Other programs depend on the keys of these objects.

use serde_json::{Map, Value, json};
use tribunal::Verdict;
use tribunal::check::account::Account;
use tribunal::check::counts::Counts;
use tribunal::check::{CheckResult, IdleTime};
use tribunal::scenario::Scenario;
use tribunal::trace::Trace;
use tribunal::trial::Outcome;
pub use tribunal_serve::json::of_account;

use crate::verdict;

pub fn of_run(scenario: &Scenario, outcome: &Outcome, wall_us: u64) -> Value {
    let faults: Vec<_> =
        outcome.summary.faults.iter().map(|fault| json!({ "fault": fault.text, "effect": fault.effect.to_string() })).collect();
    json!({
        "scenario": scenario.name,
        "seed": outcome.seed,
        "version": env!("CARGO_PKG_VERSION"),
        "events": outcome.summary.events,
        "turns": outcome.summary.turns,
        "simulated_us": outcome.summary.simulated.0,
        "wall_us": wall_us,
        "hash": format!("{:016x}", outcome.hash),
        "met": outcome.met,
        "verdict": verdict::json(&outcome.verdict),
        "checks": of_checks(&outcome.checks),
        "faults": faults,
        "warnings": outcome.warnings,
        "counts": of_counts(&outcome.counts),
        "idle": of_idle_times(&outcome.idle_times),
        "clients": outcome.account.as_ref().map(of_account),
    })
}

/// The result of checking a saved trace.
pub struct TraceJudgement<'r> {
    pub scenario: &'r Scenario,
    pub checks: &'r [CheckResult],
    pub verdict: &'r Verdict,
    pub account: &'r Account,
}

pub fn of_trace(trace: &Trace, judgement: &TraceJudgement<'_>) -> Value {
    let TraceJudgement { scenario, checks, verdict, account } = *judgement;
    json!({
        "scenario": scenario.name,
        "seed": trace.run().map(|run| run.seed),
        "version": trace.written_by,
        "events": trace.events.len(),
        "hash": format!("{:016x}", trace.hash),
        "met": verdict.met(),
        "verdict": verdict::json(verdict),
        "checks": of_checks(checks),
        "clients": of_account(account),
    })
}

pub fn of_checks(checks: &[CheckResult]) -> Value {
    let rows = checks.iter().map(|check| {
        json!({
            "name": check.name,
            "status": check.status.word(),
            "decides": check.decides,
            "step": check.step.map(|step| step.0),
            "detail": check.detail,
        })
    });
    rows.collect()
}

/// Returns how long the partitions of each consumer group had no owner.
fn of_idle_times(times: &[IdleTime]) -> Value {
    let rows = times.iter().map(|time| {
        json!({
            "group": time.group.as_str(),
            "rebalancing": time.rebalancing.word(),
            "gaps": time.gaps,
            "total_us": time.total.0,
            "longest_us": time.longest.0,
        })
    });
    rows.collect()
}

pub fn of_counts(counts: &Counts) -> Value {
    let map: Map<String, Value> = counts.iter().map(|(name, count)| (name.to_owned(), json!(count))).collect();
    Value::Object(map)
}
