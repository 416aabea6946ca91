//! The JSON forms of a verdict and of a client summary, which the control API, the test runner and
//! the program's commands share. Other programs depend on the keys of these objects.

mod verdict;

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use tribunal_core::Verdict;
use tribunal_core::check::client_summary::{
    ClientSummary, Health, MissingRecords, ShareGroupSummary, SkippedRecords, Span, TopicLag,
};
use tribunal_core::error::ErrorCode;
use tribunal_core::internal::{GuaranteeLine, Label, Report};
use tribunal_core::trial::diagnosis::{Diagnosis, Incident, Measurement, Trigger};
use verdict::{GuaranteeJson, VerdictJson};

/// Returns the `diagnosis` array of every command's JSON output.
pub fn diagnosis_json(diagnosis: &Diagnosis) -> Value {
    diagnosis.incidents.iter().map(incident_json).collect()
}

fn measurement_json(measurement: &Measurement) -> Value {
    json!({
        "name": measurement.name,
        "unit": if measurement.is_time { "microseconds" } else { "count" },
        "before": measurement.before,
        "after": measurement.after,
    })
}

pub fn incident_json(incident: &Incident) -> Value {
    let (status, faults) = match &incident.trigger {
        Trigger::Minimal(faults) => ("minimal", faults.as_slice()),
        Trigger::Sufficient(faults) => ("sufficient", faults.as_slice()),
        Trigger::Necessary(faults) => ("necessary", faults.as_slice()),
        _ => ("not-confirmed", &[][..]),
    };
    let timeline = incident
        .timeline
        .iter()
        .map(|line| json!({ "at_us": line.at.0, "subject": line.subject, "text": line.text }));
    json!({
        "kind": incident.kind.incident_name(),
        "standing": incident.standing.name(),
        "records": incident.records(),
        "subject": incident.subject,
        "at_us": incident.at.0,
        "symptom": incident.symptom,
        "detail": incident.detail,
        "mechanism": incident.mechanism.as_ref().map(|mechanism| {
            json!({
                "rule": mechanism.rule,
                "rules": mechanism.rules().collect::<Vec<_>>(),
                "explanation": mechanism.explanation,
                "advice": mechanism.advice
            })
        }),
        "kafka_repairs": incident.kafka_repairs(),
        "waited": Vec::from_iter(incident.waited.iter().map(|part| {
            json!({ "length_us": part.length.0, "reason": part.reason, "origins": part.origins })
        })),
        "steps": incident.steps().iter().map(|step| step.0).collect::<Vec<_>>(),
        "timeline": timeline.collect::<Vec<_>>(),
        "trigger": { "status": status, "faults": faults },
        "fix": incident.fix.as_ref().map(|fix| json!({
            "settings": fix.settings,
            "cost": fix.cost,
            "seeds": fix.seeds,
            "confirmed": fix.is_confirmed(),
            "only_reduces": fix.only_shortens,
            "instruction": fix.instruction(),
            "trade_off": fix.trade_off,
            "still_fails": fix.still_fails,
            "label": Label::for_remedy(fix).name(),
            "measure": fix.measurement.as_ref().map(measurement_json),
            "effects": Vec::from_iter(fix.effects.iter().map(measurement_json)),
        })),
        "repair": incident.repair.as_ref().map(|repair| json!({
            "action": repair.action,
            "commands": repair.commands,
            "risk": repair.risk,
            "confirmed": repair.is_confirmed,
        })),
        "rows": Vec::from_iter(Report::new(incident).rows().map(|row| {
            json!({ "label": row.label.map(Label::name), "text": row.line() })
        })),
        "text": incident.to_string(),
    })
}

/// Returns the `verdict` object of every command's JSON output.
pub fn of_verdict(verdict: &Verdict) -> Value {
    json!(VerdictJson::from(verdict))
}

#[doc(hidden)]
pub fn guarantees_json(lines: &[GuaranteeLine]) -> Value {
    json!(Vec::from_iter(lines.iter().map(GuaranteeJson::from)))
}

pub fn client_summary_json(client_summary: &ClientSummary) -> Value {
    let by_code = |codes: &BTreeMap<ErrorCode, u64>| -> Map<String, Value> {
        codes.iter().map(|(code, count)| (code.name().to_owned(), json!(count))).collect()
    };
    let missing = |all: &[MissingRecords]| -> Vec<Value> {
        all.iter()
            .map(|missing| json!({ "records": missing.records, "why": missing.why }))
            .collect()
    };
    let span = |span: Span| json!({ "from_us": span.from.0, "length_us": span.length.0 });
    let producers = client_summary.producers.iter().map(|producer| {
        json!({
            "client": producer.client,
            "lost": missing(&producer.lost),
            "failed": by_code(&producer.failed),
            "unknown": by_code(&producer.unknown),
            "behind_timeouts": by_code(&producer.behind_timeouts),
            "never_stored": producer.never_stored,
            "stored_and_lost": producer.stored_and_lost,
            "stored_late": producer.stored_late,
            "latest_us": producer.latest.0,
            "without_writes": span(producer.without_writes),
            "partition_without_writes": span(producer.partition_without_writes),
            "longest_partition": producer.longest_partition,
            "without_sends": span(producer.without_sends),
            "sends": producer.sends,
            "slow_sends": producer.slow_sends,
            "longest_send": span(producer.longest_send),
        })
    });
    let consumers = client_summary.readers.iter().map(|consumer| {
        json!({
            "name": consumer.name,
            "is_group": consumer.is_group,
            "passed_over": missing(&consumer.passed_over),
            "received": consumer.received,
            "skipped": consumer.skipped.iter().map(skipped_json).collect::<Vec<_>>(),
            "lag": consumer.lag.iter().map(lag_json).collect::<Vec<_>>(),
            "unread": consumer.unread,
            "read_again": consumer.read_again,
            "read_and_lost": consumer.read_and_lost,
            "never_processed": consumer.never_processed,
            "failed_commits": by_code(&consumer.failed_commits),
            "longest_partition": consumer.longest_partition,
            "without_reads": span(consumer.without_reads),
        })
    });
    let topics = client_summary.topics.iter().map(|topic| {
        json!({
            "topic": topic.topic,
            "leaderless_partitions": topic.leaderless,
            "longest_partition": topic.partition,
            "without_leader": span(topic.without_leader),
        })
    });
    let calls = client_summary.calls.iter().map(|caller| {
        let failed = caller.failed.iter().map(
            |((call, code), count)| json!({ "call": call, "code": code.name(), "count": count }),
        );
        let transactions = &caller.transactions;
        json!({
            "client": caller.client,
            "failed": failed.collect::<Vec<_>>(),
            "unanswered": caller.unanswered.as_ref()
                .map(|(call, since)| json!({ "call": call, "at_us": since.0 })),
            "transactions": {
                "committed": transactions.committed,
                "aborted": transactions.aborted,
                "timed_out": transactions.timed_out,
                "refused": transactions.refused,
                "open": transactions.open,
            },
            "ended": caller.ended.map(
                |(code, since)| json!({ "code": code.name(), "at_us": since.0 })
            ),
        })
    });
    json!({
        "lost_records": client_summary.lost_records(),
        "duplicates": client_summary.duplicates,
        "share_groups": client_summary.share_groups.iter()
            .map(share_group_json)
            .collect::<Vec<_>>(),
        "cluster": health_json(&client_summary.health),
        "calls": calls.collect::<Vec<_>>(),
        "without_quorum_us": client_summary.without_quorum.0,
        "producers": producers.collect::<Vec<_>>(),
        "readers": consumers.collect::<Vec<_>>(),
        "topics": topics.collect::<Vec<_>>(),
    })
}

fn skipped_json(skipped: &SkippedRecords) -> Value {
    let SkippedRecords { partition, records, first, last, cause, .. } = skipped;
    json!({
        "partition": partition,
        "records": records,
        "first_offset": first.0,
        "last_offset": last.0,
        "why": cause.text()
    })
}

fn lag_json(lag: &TopicLag) -> Value {
    let TopicLag { topic, longest_wait, until, peak, peak_at, .. } = lag;
    json!({
        "topic": topic,
        "longest_wait_us": longest_wait.0,
        "until": until.as_str(),
        "peak": peak,
        "peak_at_us": peak_at.0
    })
}

fn share_group_json(group: &ShareGroupSummary) -> Value {
    json!({
        "name": group.name,
        "accepted": group.accepted,
        "rejected": group.rejected,
        "exhausted": group.exhausted,
        "deleted": group.deleted,
        "skipped": group.skipped,
        "redelivered": group.redelivered,
        "processed_twice": group.processed_twice,
        "unacknowledged": group.unacknowledged,
        "undelivered": group.undelivered,
    })
}

fn health_json(health: &Health) -> Value {
    let out_of_sync = health.out_of_sync.iter().map(|replicas| {
        json!({
            "broker": replicas.broker,
            "partitions": replicas.partitions,
            "length_us": replicas.length.0,
            "why": replicas.cause
        })
    });
    let certificates = health.expired_certificates.iter().map(|certificate| {
        json!({
            "holder": certificate.holder,
            "at_us": certificate.at.0,
            "rejected_connections": certificate.rejections
        })
    });
    let regressions = health.timestamp_regressions.iter().map(|regression| {
        json!({
            "partition": regression.partition,
            "offset": regression.offset.0,
            "by_us": regression.by.0,
            "broker": regression.broker
        })
    });
    json!({
        "timestamp_regressions": regressions.collect::<Vec<_>>(),
        "out_of_sync": out_of_sync.collect::<Vec<_>>(),
        "leaderless": health.leaderless,
        "expired_certificates": certificates.collect::<Vec<_>>(),
    })
}
