//! The result of an audit as JSON. Other programs depend on the keys.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_console::json::IncidentJson;
use tribunal_core::VerdictStatus;
use tribunal_core::check::Harm;

use super::{Report, number_of};
use crate::audit::damage::{MEASURED, json_key};
use crate::audit::effective::EffectiveSetting;
use crate::audit::procedure::Procedure;
use crate::audit::reruns::{Fix, settings_of};
use crate::audit::{Finding, Row};
use crate::import::Gap;

#[derive(Serialize)]
struct AuditJson<'a> {
    cluster: &'a str,
    can_lose_data: bool,
    complete: bool,
    passed: bool,
    status: &'static str,
    max_stall_ms: u64,
    files: &'a [String],
    settings: &'a [EffectiveSetting],
    not_understood: &'a [Gap],
    cannot_work: Vec<String>,
    failures: Vec<RowJson<'a>>,
    skipped: Vec<&'static str>,
    assumed: Vec<String>,
}

#[derive(Serialize)]
struct RowJson<'a> {
    failure: &'static str,
    runs: usize,
    #[serde(flatten)]
    worst: BTreeMap<&'static str, Option<u64>>,
    counted: bool,
    findings: Vec<FindingJson<'a>>,
}

#[derive(Serialize)]
struct FindingJson<'a> {
    kind: &'static str,
    worst: u64,
    bad_runs: usize,
    seed: u64,
    topics: Vec<&'a String>,
    replay: String,
    fix: Option<FixJson<'a>>,
    normal: bool,
    unconfirmed: bool,
    problem: Option<usize>,
    diagnosis: Option<IncidentJson<'a>>,
}

#[derive(Serialize)]
struct FixJson<'a> {
    changes: Vec<&'a str>,
    costs: Vec<String>,
    settings: Vec<String>,
    runs: usize,
    remaining: u64,
    complete: bool,
    command: String,
    option: bool,
    trade_offs: Vec<TradeOffJson>,
    steps: Vec<StepJson<'a>>,
    tested: bool,
}

#[derive(Serialize)]
struct TradeOffJson {
    kind: &'static str,
    before: u64,
    after: u64,
}

#[derive(Serialize)]
struct StepJson<'a> {
    kind: &'static str,
    title: &'a str,
    targets: &'a [String],
    notes: &'a [String],
    properties: &'a [String],
    commands: &'a [String],
    run: bool,
    risk: Option<&'static str>,
    failure: Option<&'a str>,
}

fn steps_json(procedure: &Procedure) -> Vec<StepJson<'_>> {
    let steps = procedure.instructions.iter().enumerate().map(|(index, step)| {
        let stop = procedure.stop.as_ref().filter(|stop| stop.step == index);
        StepJson {
            kind: step.kind,
            title: &step.title,
            targets: &step.targets,
            notes: &step.notes,
            properties: &step.properties,
            commands: &step.commands,
            run: procedure.has_run(index),
            risk: step.risk,
            failure: stop.map(|stop| stop.reason.as_str()),
        }
    });
    steps.collect()
}

impl Report<'_> {
    fn fix_json<'a>(&self, finding: &Finding, fix: &'a Fix) -> FixJson<'a> {
        let settings = settings_of(&fix.changes);
        let trade_offs = fix.trade_offs.iter().map(|trade_off| TradeOffJson {
            kind: json_key(trade_off.damage),
            before: trade_off.before,
            after: trade_off.after,
        });
        FixJson {
            changes: fix.changes.iter().map(|change| change.description.as_str()).collect(),
            costs: fix.costs(),
            settings: settings.iter().map(|(key, value)| format!("{key}={value}")).collect(),
            runs: fix.runs,
            remaining: fix.remaining,
            complete: fix.is_complete,
            command: self.fix_command(finding, fix),
            option: !fix.is_fix(),
            trade_offs: trade_offs.collect(),
            steps: steps_json(&fix.procedure),
            tested: fix.procedure.is_tested(),
        }
    }

    fn finding_json<'a>(&self, finding: &'a Finding) -> FindingJson<'a> {
        FindingJson {
            kind: json_key(finding.damage),
            worst: finding.worst,
            bad_runs: finding.bad_runs,
            seed: finding.seed,
            topics: finding.topics.iter().collect(),
            replay: self.replay_command(finding),
            fix: finding.fix.as_ref().map(|fix| self.fix_json(finding, fix)),
            normal: finding.is_normal,
            unconfirmed: finding.is_unconfirmed,
            problem: number_of(&self.audit.problems(), finding.failure, finding.damage),
            // Only the audit's own fix is tested against the other failures.
            diagnosis: finding.incident.as_ref().map(IncidentJson::without_reruns),
        }
    }

    fn row_json(&self, row: &Row) -> RowJson<'_> {
        let findings = self.audit.findings.iter().filter(|finding| finding.failure == row.failure);
        // A failure that was never tested has no figure of zero.
        let metric =
            |damage: Harm| Some(row.worst(damage).0).filter(|value| *value > 0 || row.tested() > 0);
        RowJson {
            failure: row.failure.name(),
            runs: row.tested(),
            worst: MEASURED.map(|(damage, _)| (json_key(damage), metric(damage))).into(),
            counted: self.audit.policy.covers(row.failure),
            findings: findings.map(|finding| self.finding_json(finding)).collect(),
        }
    }

    #[must_use]
    pub fn json(&self) -> impl Serialize {
        let audit = self.audit;
        AuditJson {
            cluster: &audit.cluster,
            can_lose_data: audit.can_lose_data(),
            complete: audit.is_complete(),
            passed: audit.status() == VerdictStatus::Passed,
            status: audit.status().as_str(),
            max_stall_ms: audit.max_stall.as_millis(),
            files: &audit.files,
            settings: &audit.settings,
            not_understood: &audit.gaps,
            cannot_work: self.defects(),
            failures: self.rows().map(|row| self.row_json(row)).collect(),
            skipped: audit.skipped().map(|(failure, _)| failure.name()).collect(),
            assumed: self.assumptions(),
        }
    }
}
