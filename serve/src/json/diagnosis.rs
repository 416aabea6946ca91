//! The objects of the `diagnosis` array.

use serde::Serialize;
use tribunal_core::internal::{Label, Report};
use tribunal_core::trial::diagnosis::{Incident, Measurement, Remedy, Trigger};

use super::each;

#[derive(Serialize)]
pub struct IncidentJson<'a> {
    kind: &'static str,
    standing: &'static str,
    records: Option<u64>,
    subject: &'a str,
    at_us: u64,
    symptom: &'a str,
    detail: Option<&'a str>,
    mechanism: Option<MechanismJson<'a>>,
    kafka_repairs: Vec<&'static str>,
    waited: Vec<WaitJson<'a>>,
    steps: Vec<u32>,
    timeline: Vec<LineJson<'a>>,
    repair: Option<RepairJson<'a>>,
    rows: Vec<RowJson>,
    #[serde(flatten)]
    reruns: Option<RerunsJson<'a>>,
}

/// The keys of an incident that depend on its reruns.
#[derive(Serialize)]
struct RerunsJson<'a> {
    trigger: TriggerJson<'a>,
    fix: Option<FixJson<'a>>,
    text: String,
}

#[derive(Serialize)]
struct MechanismJson<'a> {
    rule: &'static str,
    rules: Vec<&'static str>,
    explanation: &'a str,
    advice: Option<&'a str>,
}

#[derive(Serialize)]
struct WaitJson<'a> {
    length_us: u64,
    reason: Option<&'a str>,
    origins: &'a [String],
}

#[derive(Serialize)]
struct LineJson<'a> {
    at_us: u64,
    subject: &'a str,
    text: &'a str,
}

#[derive(Serialize)]
struct RepairJson<'a> {
    action: &'a str,
    commands: &'a [String],
    risk: &'a str,
    confirmed: bool,
}

#[derive(Serialize)]
struct RowJson {
    label: Option<&'static str>,
    text: String,
}

impl<'a> From<&'a Incident> for IncidentJson<'a> {
    fn from(incident: &'a Incident) -> Self {
        let reruns = RerunsJson {
            trigger: TriggerJson::from(&incident.trigger),
            fix: incident.fix.as_ref().map(FixJson::from),
            text: incident.to_string(),
        };
        Self { reruns: Some(reruns), ..Self::without_reruns(incident) }
    }
}

impl<'a> IncidentJson<'a> {
    pub fn without_reruns(incident: &'a Incident) -> Self {
        let mechanism = incident.mechanism.as_ref().map(|mechanism| MechanismJson {
            rule: mechanism.rule,
            rules: mechanism.rules().collect(),
            explanation: &mechanism.explanation,
            advice: mechanism.advice.as_deref(),
        });
        let waited = incident.waited.iter().map(|part| WaitJson {
            length_us: part.length.0,
            reason: part.reason.as_deref(),
            origins: &part.origins,
        });
        let timeline = incident.timeline.iter().map(|line| LineJson {
            at_us: line.at.0,
            subject: &line.subject,
            text: &line.text,
        });
        let repair = incident.repair.as_ref().map(|repair| RepairJson {
            action: &repair.action,
            commands: &repair.commands,
            risk: repair.risk,
            confirmed: repair.is_confirmed,
        });
        let report = Report::new(incident);
        let rows = report
            .rows()
            .map(|row| RowJson { label: row.label.map(Label::name), text: row.line() });

        Self {
            kind: incident.kind.incident_name(),
            standing: incident.standing.name(),
            records: incident.records(),
            subject: &incident.subject,
            at_us: incident.at.0,
            symptom: &incident.symptom,
            detail: incident.detail.as_deref(),
            mechanism,
            kafka_repairs: incident.kafka_repairs(),
            waited: waited.collect(),
            steps: incident.steps().iter().map(|step| step.0).collect(),
            timeline: timeline.collect(),
            repair,
            rows: rows.collect(),
            reruns: None,
        }
    }
}

#[derive(Serialize)]
struct TriggerJson<'a> {
    status: &'static str,
    faults: &'a [String],
}

impl<'a> From<&'a Trigger> for TriggerJson<'a> {
    fn from(trigger: &'a Trigger) -> Self {
        match trigger {
            Trigger::Minimal(faults) => Self { status: "minimal", faults },
            Trigger::Sufficient(faults) => Self { status: "sufficient", faults },
            Trigger::Necessary(faults) => Self { status: "necessary", faults },
            _ => Self { status: "not-confirmed", faults: &[] },
        }
    }
}

#[derive(Serialize)]
struct FixJson<'a> {
    settings: &'a [String],
    cost: &'a str,
    seeds: usize,
    confirmed: bool,
    only_reduces: bool,
    instruction: String,
    trade_off: Option<&'a str>,
    still_fails: &'a [&'static str],
    label: &'static str,
    measure: Option<MeasurementJson<'a>>,
    effects: Vec<MeasurementJson<'a>>,
}

impl<'a> From<&'a Remedy> for FixJson<'a> {
    fn from(fix: &'a Remedy) -> Self {
        Self {
            settings: &fix.settings,
            cost: fix.cost,
            seeds: fix.seeds,
            confirmed: fix.is_confirmed(),
            only_reduces: fix.only_shortens,
            instruction: fix.instruction(),
            trade_off: fix.trade_off.as_deref(),
            still_fails: &fix.still_fails,
            label: Label::for_remedy(fix).name(),
            measure: fix.measurement.as_ref().map(MeasurementJson::from),
            effects: each(&fix.effects),
        }
    }
}

#[derive(Serialize)]
struct MeasurementJson<'a> {
    name: &'a str,
    unit: &'static str,
    before: u64,
    after: u64,
}

impl<'a> From<&'a Measurement> for MeasurementJson<'a> {
    fn from(measurement: &'a Measurement) -> Self {
        Self {
            name: &measurement.name,
            unit: if measurement.is_time { "microseconds" } else { "count" },
            before: measurement.before,
            after: measurement.after,
        }
    }
}
