//! Collects the incidents of a run and orders them by severity.

use std::cmp::Reverse;

use super::groups::Group;
use super::run::Run;
use super::waits::MIN_WAIT;
use super::{
    Incident, IncidentKind, Mechanism, hypotheses, losses, quorum, read_stalls, reads, rebalances,
    retention, sends, shares, stalls, transactions,
};
use crate::check::{Status, Violation};
use crate::config::Variants;
use crate::event::{Event, event_at};
use crate::sorted::{SortedSet, StableSort};

type Source = fn(&Run<'_>) -> Vec<Incident>;

/// The checks that an incident of another kind already describes.
const DESCRIBED_CHECKS: &[(IncidentKind, &[&str])] = &[
    (
        IncidentKind::Lost,
        &[
            "acks-all-durable",
            "any-ack-durable",
            "committed-kept",
            "leader-completeness",
            "strong-isr",
            "weak-isr",
            "fenced-not-in-isr",
        ],
    ),
    (IncidentKind::Skipped, &["processed-at-least-once", "no-poll-skip", "fetched-offset"]),
    (IncidentKind::Duplicated, &["no-duplicates"]),
    (IncidentKind::Reordered, &["offset-order"]),
    (
        IncidentKind::Reprocessed,
        &["processed-at-most-once", "fetched-offset", "committed-kept", "leader-completeness"],
    ),
    (IncidentKind::HangingTransaction, &["stable-offset-advances"]),
    (IncidentKind::StalledReads, &["converges", "healthy"]),
    (IncidentKind::StalledWrites, &["converges", "healthy"]),
    (IncidentKind::NoLeader, &["converges"]),
    (IncidentKind::NoController, &["converges"]),
    (IncidentKind::UnderReplicated, &["converges", "healthy"]),
    (IncidentKind::FailedSends, &["healthy"]),
    (IncidentKind::Rebalances, &["converges", "healthy"]),
];

/// Returns the incidents, with the most severe first. If `only` is set, incidents of other kinds
/// may be missing.
pub(super) fn incidents(run: &Run<'_>, only: Option<IncidentKind>) -> Vec<Incident> {
    use IncidentKind as Kind;
    let needs = |kinds: &[Kind]| only.is_none_or(|kind| kinds.contains(&kind));
    let sources: [(&[Kind], Source); _] = [
        (&[Kind::Lost], losses::incidents),
        (&[Kind::FailedSends], sends::failures),
        (&[Kind::FailedSends], transactions::failed_calls),
        (&[Kind::Duplicated, Kind::Reordered], sends::anomalies),
        (&[Kind::Reordered], reads::moved_keys),
        (&[Kind::Skew], sends::skew),
        (&[Kind::StalledWrites], stalls::writes),
        (&[Kind::NoLeader, Kind::UnderReplicated], stalls::partitions),
        (&[Kind::NoController], quorum::incidents),
        (&[Kind::HangingTransaction], transactions::hanging),
        (&[Kind::DeletedEarly, Kind::NeverDeleted, Kind::TimestampsGoBack], retention::incidents),
        (&[Kind::Skipped, Kind::Reprocessed, Kind::StalledReads], shares::incidents),
    ];
    let mut found: Vec<Incident> = sources
        .iter()
        .filter(|(kinds, _)| needs(kinds))
        .flat_map(|(_, source)| source(run))
        .collect();
    for summary in &run.summary.readers {
        let group = Group::new(run, summary);
        if needs(&[Kind::Skipped]) {
            found.extend(reads::skips(&group));
        }
        if needs(&[Kind::Reprocessed]) {
            found.extend(reads::repetitions(&group));
        }
        if needs(&[Kind::StalledReads, Kind::Lag]) {
            found.extend(read_stalls::incidents(&group));
        }
        if needs(&[Kind::Rebalances, Kind::StalledReads]) {
            found.extend(rebalances::incidents(&group));
        }
    }
    add_violations(run, &mut found);
    for incident in &mut found {
        incident.hypotheses.extend(hypotheses::for_incident(run, incident));
    }
    found.stable_sort_by_key(severity);
    found
}

/// Orders damaged data before delays, and delays before the health of the cluster. Among the
/// delays, a failed send counts as ten seconds and a repeated record as a second.
fn severity(incident: &Incident) -> (u8, Option<IncidentKind>, Reverse<u64>) {
    let delay = |weight| (1, None, Reverse(incident.size.saturating_mul(weight)));
    match incident.kind {
        kind if incident.is_minor || kind >= IncidentKind::NeverDeleted => {
            (2 + u8::from(incident.is_minor), Some(kind), Reverse(incident.size))
        }
        kind if kind < IncidentKind::Reprocessed
            || incident.check == Some("processed-at-most-once") =>
        {
            (0, Some(kind), Reverse(incident.size))
        }
        IncidentKind::Reprocessed => delay(MIN_WAIT.0),
        IncidentKind::FailedSends => delay(10 * MIN_WAIT.0),
        // A group that lags still makes progress.
        IncidentKind::Lag => (1, None, Reverse(incident.size / 4)),
        _ => delay(1),
    }
}

fn add_violations(run: &Run<'_>, found: &mut Vec<Incident>) {
    let mut seen = SortedSet::new();
    let is_reported = |violation: &&Violation| {
        violation.known_bug().is_some()
            || run
                .checks
                .iter()
                .any(|check| check.name == violation.check && check.status == Status::Violated)
    };
    for violation in run
        .verdict
        .violations
        .iter()
        .filter(is_reported)
        .filter(|violation| seen.insert(violation.check))
    {
        let describes = |incident: &&mut Incident| {
            DESCRIBED_CHECKS
                .iter()
                .any(|(kind, checks)| *kind == incident.kind && checks.contains(&violation.check))
        };
        // A failure to recover belongs only to a wait that had not ended by then.
        let is_current = |incident: &&mut Incident| {
            violation.check != "converges" || incident.period.to >= violation.at
        };
        if let Some(incident) = found
            .iter_mut()
            .filter(describes)
            .filter(is_current)
            .max_by_key(|incident| incident.size)
        {
            incident.check = incident
                .check
                .filter(|_| violation.check != "processed-at-most-once")
                .or(Some(violation.check));
            if violation.known_bug().is_some() {
                incident.mechanism = incident
                    .mechanism
                    .take()
                    .map(|found| found.and(excuse(violation)))
                    .or_else(|| excuse(violation));
            }
            continue;
        }
        let is_late = ["atomic-transactions", "read-committed"].contains(&violation.check)
            && run.scenario.variants.transactions != Variants::default().transactions;
        let mechanism = is_late
            .then(|| transactions::late_request(run, violation))
            .flatten()
            .or_else(|| excuse(violation));
        let symptom = format!("Violation of {}: {}", violation.check, violation.detail);
        let incident = Incident::new(
            IncidentKind::Violation,
            violation.check,
            (violation.at, 1),
            symptom,
            mechanism,
        );
        let steps = [violation.earlier_step, violation.step]
            .into_iter()
            .flatten()
            .filter(|step| event_at(run.events, *step).is_some_and(Event::is_key_event));
        let (check, is_minor) =
            (Some(violation.check), ["healthy", "converges"].contains(&violation.check));
        found.push(
            Incident {
                check,
                is_minor,
                hypotheses: hypotheses::for_violation(run, violation).into_iter().collect(),
                ..incident
            }
            .with_evidence(steps),
        );
    }
}

/// Returns the reason for which the checks attribute a violation to Kafka's own behavior.
pub(super) fn excuse(violation: &Violation) -> Option<Mechanism> {
    let excuse = violation.excuse.as_ref()?;
    let text = if excuse.reason.known_bug().is_some() {
        format!("This is a {}.", excuse.reason)
    } else {
        format!("Kafka gives no guarantee here, because {}.", excuse.reason)
    };
    Some(Mechanism::new(excuse.reason.name(), text, excuse.evidence.iter().copied()))
}
