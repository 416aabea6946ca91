//! Selects the incident that explains a failure. A run with random faults has many incidents, and
//! most of them fail no check.

use tribunal_core::trial::diagnosis::{Diagnosis, Incident, IncidentKind};

/// Returns the most severe incident that is a symptom of a failed check or rule.
#[must_use]
pub fn for_check<'a>(diagnosis: &'a Diagnosis, check: &str) -> Option<&'a Incident> {
    let kind = match check {
        "acks-all-durable" | "any-ack-durable" | "committed-kept" | "leader-completeness" => {
            Some(IncidentKind::Lost)
        }
        "no-poll-skip" | "processed-at-least-once" | "skipped" => Some(IncidentKind::Skipped),
        "no-duplicates" => Some(IncidentKind::Duplicated),
        "offset-order" => Some(IncidentKind::Reordered),
        "processed-at-most-once" => Some(IncidentKind::Reprocessed),
        "leaderless" => Some(IncidentKind::NoLeader),
        _ => None,
    };
    diagnosis
        .incidents
        .iter()
        .find(|incident| incident.check == Some(check) || Some(incident.kind) == kind)
}
