//! Prints the result of an audit as JSON.

use serde_json::{Map, Value, json};
use tribunal_console::json::incident_json;
use tribunal_core::VerdictStatus;

use super::{Report, number_of};
use crate::audit::damage::{MEASURED, json_key};
use crate::audit::procedure::Procedure;
use crate::audit::reruns::{TradeOff, settings_of};
use crate::audit::{Finding, Row};
use tribunal_core::check::Harm;

fn steps_json(procedure: &Procedure) -> Value {
    let steps = procedure.instructions.iter().enumerate().map(|(index, step)| {
        let stop = procedure.stop.as_ref().filter(|stop| stop.step == index);
        json!({
            "kind": step.kind,
            "title": step.title,
            "targets": step.targets,
            "notes": step.notes,
            "properties": step.properties,
            "commands": step.commands,
            "run": procedure.has_run(index),
            "risk": step.risk,
            "failure": stop.map(|stop| &stop.reason),
        })
    });
    steps.collect()
}

fn trade_off_json(TradeOff { damage, before, after }: &TradeOff) -> Value {
    json!({ "kind": json_key(*damage), "before": before, "after": after })
}

impl Report<'_> {
    fn finding_json(&self, finding: &Finding) -> Value {
        let fix = finding.fix.as_ref().map(|fix| {
            let settings: Vec<String> = settings_of(&fix.changes)
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect();
            json!({
                "changes": Vec::from_iter(fix.changes.iter().map(|change| &change.description)),
                "costs": fix.costs(),
                "settings": settings,
                "runs": fix.runs,
                "remaining": fix.remaining,
                "complete": fix.is_complete,
                "command": self.fix_command(finding, fix),
                "option": !fix.is_fix(),
                "trade_offs": fix.trade_offs.iter().map(trade_off_json).collect::<Value>(),
                "steps": steps_json(&fix.procedure),
                "tested": fix.procedure.is_tested(),
            })
        });
        let mut diagnosis = finding.incident.as_ref().map(incident_json);
        // Only the audit's own fix is tested against the other failures.
        if let Some(Value::Object(keys)) = &mut diagnosis {
            keys.retain(|key, _| !matches!(key.as_str(), "fix" | "text" | "trigger"));
        }
        json!({
            "kind": json_key(finding.damage),
            "worst": finding.worst,
            "bad_runs": finding.bad_runs,
            "seed": finding.seed,
            "topics": Vec::from_iter(&finding.topics),
            "replay": self.replay_command(finding),
            "fix": fix,
            "normal": finding.is_normal,
            "unconfirmed": finding.is_unconfirmed,
            "problem": number_of(&self.audit.problems(), finding.failure, finding.damage),
            "diagnosis": diagnosis,
        })
    }

    fn row_json(&self, row: &Row) -> Value {
        let findings = self.audit.findings.iter().filter(|finding| finding.failure == row.failure);
        let mut keys = vec![("failure", json!(row.failure.name())), ("runs", json!(row.tested()))];
        // A failure that was never tested has no figure of zero.
        let metric =
            |damage: Harm| Some(row.worst(damage).0).filter(|value| *value > 0 || row.tested() > 0);
        keys.extend(MEASURED.map(|(damage, _)| (json_key(damage), json!(metric(damage)))));
        keys.push(("counted", json!(self.audit.policy.covers(row.failure))));
        keys.push(("findings", findings.map(|finding| self.finding_json(finding)).collect()));
        Value::Object(Map::from_iter(keys.into_iter().map(|(key, value)| (key.to_owned(), value))))
    }

    #[must_use]
    pub fn json(&self) -> Value {
        let audit = self.audit;
        let settings = audit.settings.iter().map(|setting| {
            json!({
                "scope": setting.scope,
                "names": setting.names,
                "key": setting.key,
                "value": setting.value,
                "source": setting.source,
            })
        });
        let gaps = audit
            .gaps
            .iter()
            .map(|gap| json!({ "item": gap.item, "location": gap.location, "reason": gap.reason }));
        let skipped = audit.skipped().map(|(failure, _)| failure.name());
        json!({
            "cluster": audit.cluster,
            "can_lose_data": audit.can_lose_data(),
            "complete": audit.is_complete(),
            "passed": audit.status() == VerdictStatus::Passed,
            "status": audit.status().as_str(),
            "max_stall_ms": audit.max_stall.as_millis(),
            "files": audit.files,
            "settings": settings.collect::<Value>(),
            "not_understood": gaps.collect::<Value>(),
            "cannot_work": self.defects(),
            "failures": self.rows().map(|row| self.row_json(row)).collect::<Value>(),
            "skipped": Vec::from_iter(skipped),
            "assumed": self.assumptions(),
        })
    }
}
