//! Collects the incidents of a run and orders them by severity.

use super::statement::Statement;
use std::cmp::Reverse;

use super::groups::Group;
use super::period::{MIN_WAIT, Period};
use super::rules::CauseRule;
use super::run::{Run, within};
use super::{
    Incident, Mechanism, commits, compaction, hypotheses, losses, quorum, read_stalls, reads,
    rebalances, repetitions, retention, sends, shares, stalls, transactions, waits,
};
use crate::check::{CheckId, Harm, Subject, Violation};
use crate::config::Variants;
use crate::event::event_at;
use crate::ids::Offset;
use crate::sorted::{SortedSet, StableSort};
use crate::time::{Duration, Instant};
use crate::trace::history::Acknowledgment;
use crate::trace::narration::capitalized;
use crate::trial::verdict::{Finding, Standing};
use tribunal_checks::internal::describe_violation;

/// The time before a missed deadline in which the reasons for stuck work are added up.
const STUCK_PERIOD: Duration = Duration::from_secs(60);

type Source = fn(&Run<'_>) -> Vec<Incident>;

/// Returns the incidents, with the most severe first. If `only` is set, incidents of other kinds
/// may be missing.
pub(super) fn incidents(run: &Run<'_>, only: Option<Harm>) -> Vec<Incident> {
    let needs = |kinds: &[Harm]| only.is_none_or(|kind| kinds.contains(&kind));
    let sources: [(&[Harm], Source); _] = [
        (&[Harm::Lost], losses::incidents),
        (&[Harm::FailedSends], sends::failures),
        (&[Harm::FailedSends], transactions::failed_calls),
        (&[Harm::Duplicated, Harm::Reordered], sends::anomalies),
        (&[Harm::Reordered], reads::moved_keys),
        (&[Harm::Skew], sends::skew),
        (&[Harm::FailedSends], super::producers::unsent),
        (&[Harm::Scattered], super::producers::scattered_keys),
        (&[Harm::StalledWrites], stalls::writes),
        (&[Harm::Leaderless, Harm::UnderReplicated], stalls::partitions),
        (&[Harm::NoController], quorum::incidents),
        (&[Harm::Open], transactions::hanging),
        (&[Harm::DeletedEarly, Harm::NeverDeleted, Harm::TimestampsGoBack], retention::incidents),
        (&[Harm::Skipped, Harm::Reprocessed, Harm::StalledReads], shares::incidents),
    ];
    let mut found: Vec<Incident> = sources
        .iter()
        .filter(|(kinds, _)| needs(kinds))
        .flat_map(|(_, source)| source(run))
        .collect();
    for summary in &run.summary.readers {
        let group = Group::new(run, summary);
        if needs(&[Harm::Skipped, Harm::DeletedEarly]) {
            found.extend(reads::skips(&group));
            found.extend(compaction::incident(&group));
        }
        if needs(&[Harm::FailedSends]) {
            found.extend(commits::incidents(&group));
        }
        if needs(&[Harm::AbortedReads]) {
            found.extend(transactions::aborted_reads(&group));
        }
        if needs(&[Harm::Reprocessed]) {
            found.extend(repetitions::incidents(&group));
        }
        if needs(&[Harm::StalledReads, Harm::Lag]) {
            found.extend(read_stalls::incidents(&group));
        }
        if needs(&[Harm::Rebalances, Harm::StalledReads]) {
            found.extend(rebalances::incidents(&group));
        }
    }
    attach_findings(run, &mut found);
    if run.is_measured {
        return found;
    }
    found.iter_mut().for_each(|incident| attach_entry(run, incident));
    merge_early_deletions(&mut found);
    for incident in &mut found {
        incident.hypotheses.extend(hypotheses::for_incident(run, incident));
    }
    let impact = run.verdict.impact();
    let order = |incident: &Incident| {
        let entry = incident.entry(impact);
        let severity @ (class, ..) = severity(incident);
        let class = match entry {
            Some(entry) if entry.kind.is_minor() => 3,
            Some(entry) => u8::from(entry.kind > Harm::Duplicated),
            // Data can also be damaged while no client uses it.
            None if class == 0 && incident.kind != Harm::Inconsistent => 0,
            None => 2 + u8::from(incident.is_minor),
        };
        (class, entry.is_none(), entry.map(|entry| entry.rank()), severity)
    };
    found.stable_sort_by_key(order);
    found.extend(super::properties::incidents(run, &found));
    // What the configuration allows is ordered by its harm alone, like the waits.
    found.stable_sort_by_key(|it| {
        let deciding = it.findings.first().filter(|_| it.standing < Standing::Allowed);
        (
            deciding.map_or((usize::MAX, false), |index| {
                (*index, it.mechanism.is_none() && it.kind != Harm::Inconsistent)
            }),
            // A remedy must make the whole property hold.
            !it.is_property(),
            order(it),
        )
    });
    // An application that chooses the length of its transactions has the same wait in each of them.
    let mut has_note = false;
    found.retain(|it| {
        let rules: Vec<_> = it.mechanism.iter().flat_map(Mechanism::ids).collect();
        let is_chosen = matches!(
            rules[..],
            [CauseRule::LongTransaction] | [CauseRule::OpenTransaction, CauseRule::LongTransaction]
        );
        let never_ends = it.kind == Harm::Open && it.period.length().0 * 2 > run.end.0;
        never_ends
            || !(is_chosen && it.findings.is_empty() && std::mem::replace(&mut has_note, true))
    });
    found
}

/// Keeps at most `limit` incidents, and also the first one for each entry. Returns the number of
/// the others.
pub(super) fn truncate(incidents: &mut Vec<Incident>, limit: usize) -> usize {
    let all = incidents.len();
    let mut entries = SortedSet::new();
    let mut position = 0;
    incidents.retain(|incident| {
        position += 1;
        let entry = incident.entry.as_ref();
        let is_first = entry.is_some_and(|(client, kind)| {
            entries.insert((client.role, client.name.clone(), *kind))
        });
        is_first || position <= limit
    });
    all - incidents.len()
}

/// Finds the entry of the run's impact that an incident explains.
pub(super) fn attach_entry(run: &Run<'_>, incident: &mut Incident) {
    let client = run.verdict.impact().client(&incident.subject, incident.is_of_producer);
    let Some((client, kind)) = client.zip(incident.impact_kind) else { return };
    let alternative = match kind {
        Harm::Lost => Harm::Dropped,
        Harm::Lag => Harm::Wait,
        // A late start is a skip if the group has missed every record.
        Harm::BeforeStart => Harm::Skipped,
        _ => kind,
    };
    let kind = [kind, alternative].into_iter().find(|kind| client.amount(*kind) > 0);
    incident.entry = kind.map(|kind| (client.clone(), kind));
}

/// Orders the incidents of one entry, and those without an entry: damaged data, then delays, then
/// the health of the cluster.
fn severity(incident: &Incident) -> (u8, Option<Harm>, Reverse<u64>) {
    let size = Reverse(incident.size);
    // What needs no fix must not hide a harm that does.
    let is_intended = incident.mechanism.as_ref().is_some_and(|cause| cause.intent.is_some());
    match incident.kind {
        Harm::Reprocessed if is_intended => (1, None, Reverse(0)),
        // The consumer has accepted this by its isolation level, so any real outage matters more.
        Harm::AbortedReads => (1, None, Reverse(3 * MIN_WAIT.0)),
        kind if incident.is_minor || kind >= Harm::NeverDeleted => {
            (2 + u8::from(incident.is_minor), Some(kind), size)
        }
        kind if kind < Harm::Reprocessed && kind != Harm::Scattered => (0, Some(kind), size),
        kind if kind.is_time() => (1, None, size),
        _ => (1, None, Reverse(incident.size.saturating_mul(MIN_WAIT.0))),
    }
}

/// Gives each incident the standing of the first finding that it explains, and adds an incident
/// for each violated check that none explains.
fn attach_findings(run: &Run<'_>, found: &mut Vec<Incident>) {
    let mut seen = SortedSet::new();
    let known_bugs: Vec<_> =
        run.verdict.violations.iter().filter(|it| it.known_bug().is_some()).collect();
    for (index, finding) in run.findings.iter().enumerate() {
        let violation = finding.violation.as_ref();
        let mut is_explained = false;
        for incident in found.iter_mut().filter(|incident| explains(run, incident, finding)) {
            // If the cause of a loss is unknown, the violation of a replica's check is more specific.
            let is_about_client =
                violation.is_none_or(|it| it.subject.process == finding.subject.process);
            is_explained |=
                incident.record.is_none() || incident.mechanism.is_some() || is_about_client;
            if incident.findings.is_empty() {
                incident.standing = finding.standing;
                incident.check = violation.map(|violation| violation.check);
            }
            incident.findings.push(index);
            let bugs = known_bugs.iter().filter(|bug| {
                finding.checks.contains(&bug.check) && bug.subject.agrees_with(&finding.subject)
            });
            for bug in bugs.take(1).filter_map(|bug| excuse(bug)) {
                let cause = incident.mechanism.take().map(|cause| cause.and(Some(bug.clone())));
                incident.mechanism = cause.or(Some(bug));
            }
        }
        let Some(violation) = violation else { continue };
        let is_reported = finding.standing < Standing::Allowed
            || violation.excuse.is_none()
            || (violation.known_bug().is_some() && run.verdict.has_harmed_client(violation));
        if is_reported && seen.insert(violation.check) && !is_explained {
            let (standing, findings) = (finding.standing, vec![index]);
            found.push(Incident { standing, findings, ..violation_incident(run, violation) });
        }
    }
}

/// Removes each skip that only repeats the early deletion of the same records.
fn merge_early_deletions(found: &mut Vec<Incident>) {
    let deletions = Vec::from_iter(found.extract_if(.., |it| it.kind == Harm::DeletedEarly));
    for mut deletion in deletions {
        let is_same = |skip: &Incident| {
            (skip.kind, skip.size) == (Harm::Skipped, deletion.size)
                && deletion.evidence.iter().all(|step| skip.steps().contains(step))
        };
        if let Some(skip) = found.iter().position(is_same).map(|index| found.remove(index)) {
            (deletion.standing, deletion.findings, deletion.check) =
                (skip.standing, skip.findings, skip.check);
            deletion.entry = skip.entry;
        }
        found.push(deletion);
    }
}

/// Returns whether an incident shows the harm of a finding, for the same subject.
fn explains(run: &Run<'_>, incident: &Incident, finding: &Finding) -> bool {
    let violation = finding.violation.as_ref();
    let is_similar = match (finding.harm, incident.kind) {
        (Harm::Lost | Harm::Dropped, kind) if finding.records > 0 => {
            return kind == Harm::Lost && incident.subjects.contains(&finding.subject);
        }
        // The loss of metadata or of committed offsets is a step in the cause of an incident.
        (Harm::Lost, kind @ (Harm::Lost | Harm::Skipped | Harm::Reprocessed)) => {
            return (kind != Harm::Lost || incident.record.is_none())
                && finding.step.is_some_and(|step| incident.steps().contains(&step));
        }
        (Harm::Skipped | Harm::BeforeStart, Harm::Skipped)
        | (Harm::Duplicated, Harm::Duplicated)
        | (Harm::Reordered, Harm::Reordered)
        | (Harm::Reprocessed, Harm::Reprocessed) => true,
        (Harm::Scattered, Harm::Scattered | Harm::Reordered) => return true,
        (Harm::Leaderless, Harm::Leaderless) => {
            return incident.period.to == run.end
                && run.summary.health.leaderless.contains(&incident.subject);
        }
        // A client whose calls still fail in the recovery phase is stuck because of those failures.
        (Harm::Stalled, Harm::FailedSends) => {
            violation.is_some_and(|it| it.check == CheckId::RecoveryCompletes.name())
                && incident.period.to > Instant::ZERO.plus(run.scenario.duration)
        }
        (Harm::Stalled | Harm::ClientError, kind) => {
            let is_error = (finding.harm, kind) == (Harm::ClientError, Harm::FailedSends);
            let period = incident.period.from..=incident.period.to;
            (kind.is_time() || is_error)
                && violation.is_some_and(|violation| period.contains(&violation.at))
        }
        _ => false,
    };
    if !is_similar {
        return false;
    }
    let wanted = &deciding_subject(run, finding);
    subjects(run, incident).iter().any(|subject| {
        // Two clients that wait for the same partition do not have the same problem.
        let is_same_client = subject.group == wanted.group
            || subject.process.is_some_and(|process| wanted.process == Some(process));
        is_same_client && (subject == wanted || subject.agrees_with(wanted))
    })
}

/// Returns the part of a finding's subject that sets its standing.
pub(super) fn deciding_subject(run: &Run<'_>, finding: &Finding) -> Subject {
    let mut subject = finding.violation.as_ref().map_or(&finding.subject, |it| &it.subject).clone();
    // A reordering starts at the overtaking record. Its event usually acknowledges the late one.
    if let (Harm::Reordered, Some(offsets)) = (finding.harm, &mut subject.offsets) {
        let ack =
            finding.step.and_then(|step| Acknowledgment::from_event(event_at(run.events, step)?));
        let late = ack.map(|(_, ack)| ack.offset).filter(|offset| *offset > offsets.start);
        let late = late.unwrap_or(Offset(offsets.end.0 - 1));
        *offsets = late..late.next();
    }
    subject
}

/// Returns the partitions and offsets of an incident, each with the affected process or group.
fn subjects(run: &Run<'_>, incident: &Incident) -> Vec<Subject> {
    let (name, mut subjects) = (&incident.subject, incident.subjects.clone());
    subjects.resize_with(subjects.len().max(1), Subject::default);
    for subject in &mut subjects {
        // The event of a skip returns the records after the skipped ones.
        subject.offsets.take_if(|_| incident.kind == Harm::Skipped);
        match incident.kind {
            Harm::Leaderless | Harm::Open | Harm::NoController => {}
            Harm::Skipped
            | Harm::Reprocessed
            | Harm::StalledReads
            | Harm::Rebalances
            | Harm::Lag
                if !run.index.groups.get(name).is_empty() =>
            {
                subject.group = Some(name.clone().into());
            }
            Harm::FailedSends
                if !incident.is_of_producer && !run.index.groups.get(name).is_empty() =>
            {
                subject.group = Some(name.clone().into());
            }
            _ => subject.process = run.process(name),
        }
    }
    subjects
}

fn violation_incident(run: &Run<'_>, violation: &Violation) -> Incident {
    let (check, subject) = (violation.check, &violation.subject);
    let id = CheckId::from_name(check);
    let is_late = matches!(
        id,
        Some(CheckId::AtomicTransactions | CheckId::ReadCommitted | CheckId::TransactionBoundaries)
    ) && run.scenario.variants.transactions != Variants::default().transactions;
    let mechanism = is_late
        .then(|| transactions::late_request(run, violation))
        .flatten()
        .or_else(|| excuse(violation))
        .or_else(|| losses::lost_state(run, violation))
        .or_else(|| super::groups::failed_commit(run, event_at(run.events, violation.step?)?));
    let mechanism =
        mechanism.or_else(|| repetitions::late_worker(run, event_at(run.events, violation.step?)?));
    let mut incident = Incident {
        check: Some(check),
        is_minor: matches!(id, Some(CheckId::Healthy | CheckId::Converges)),
        hypotheses: hypotheses::for_violation(run, violation).into_iter().collect(),
        ..Incident::for_violation(check, violation.at, &violation.detail, mechanism)
    };
    let period = Period::ending(violation.at, STUCK_PERIOD);
    if incident.mechanism.is_none()
        && Harm::from_check(check) >= Harm::Stalled
        && let Some(work) = waits::blocked_work(run, subject, period)
    {
        incident = Incident { period, ..incident }.waiting_for(run, &work);
    }
    let history = match (&subject.group, &subject.transactional_id, subject.partition) {
        _ if incident.mechanism.is_some() => &[],
        (Some(group), ..) => run.index.groups.get(group),
        (_, Some(id), _) => run.index.transactions.get(id),
        (.., Some(partition)) => run.index.replicas.get(partition),
        _ => &[],
    };
    let ends = [violation.earlier_step, violation.step].into_iter().flatten();
    let events = ends
        .filter_map(|step| event_at(run.events, step))
        .chain(within(history, Period::new(Instant::ZERO, violation.at)).rev());
    let steps = events.filter(|event| event.is_key_event()).take(6).map(|event| event.step);
    incident.with_evidence(steps)
}

impl Incident {
    pub(super) fn for_violation(
        check: &'static str,
        at: Instant,
        detail: &str,
        mechanism: Option<Mechanism>,
    ) -> Self {
        let symptom = Statement::quote(capitalized(&describe_violation(check)) + ".");
        Self {
            detail: Some(detail.to_owned()),
            ..Self::new(Harm::Inconsistent, check, (at, 1), symptom, mechanism)
        }
    }
}

/// Returns the reason for which the checks attribute a violation to Kafka's own behavior.
pub(super) fn excuse(violation: &Violation) -> Option<Mechanism> {
    let excuse = violation.excuse.as_ref()?;
    let text = if excuse.reason.known_bug().is_some() {
        statement!("This is a {reason}.", reason = Statement::quote(excuse.reason))
    } else {
        statement!(
            "Kafka gives no guarantee here, because {reason}.",
            reason = Statement::quote(excuse.reason)
        )
    };
    Some(Mechanism::new(
        CauseRule::Other(excuse.reason.name()),
        text,
        excuse.evidence.iter().copied(),
    ))
}
