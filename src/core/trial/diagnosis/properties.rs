//! Explains the violation of a test's own property by what happened to its first offender.
//!
//! Invariant: the cause of another incident is used only if that incident has the offender.

use super::groups::Group;
use super::period::Period;
use super::rules::CauseRule;
use super::run::{Run, after, before, is_end};
use super::statement::number;
use super::waits::{Work, explain};
use super::{Incident, Mechanism, causes, placement, reads, retention, stalls, transactions};
use crate::check::Harm;
use crate::check::{Evidence, Objection, Subject};
use crate::event::{Acks, ClientFact, ControllerFact, Event, Fact, GroupFact, LogFact, event_at};
use crate::ids::ProcessId;
use crate::sorted::StableSort;
use crate::time::Instant;
use crate::trial::claims::Quantity;
use crate::trial::remedies::catalog;
use tribunal_checks::internal::Guarantee;

/// The explanations for a record to which nothing obvious has happened.
const OTHER_FATES: [Objection; 2] = [Objection::Reordered, Objection::Delayed];

pub(super) fn incidents(run: &Run<'_>, others: &[Incident]) -> Vec<Incident> {
    let mut found: Vec<Incident> = Vec::new();
    for (index, finding) in run.findings.iter().enumerate() {
        let Some(&check) = finding.checks.first() else { continue };
        let Some(evidence) = run.verdict.evidence_for(check) else { continue };
        if let Some(first) = found.iter_mut().find(|it| it.check == Some(check)) {
            first.findings.push(index);
            continue;
        }
        let steps = evidence.steps.iter().copied().chain(
            run.verdict.failures().into_iter().find(|it| it.check == check).and_then(|it| it.step),
        );
        let events = Vec::from_iter(steps.filter_map(|step| event_at(run.events, step)));
        let at = events.last().map_or(run.end, |last| last.at);
        let mut incident = Incident {
            check: Some(check),
            standing: finding.standing,
            findings: vec![index],
            period: Period::new(Instant::ZERO, run.end),
            evidence: events.iter().take(8).map(|event| event.step).collect(),
            ..Incident::for_violation(check, at, &finding.detail, None)
        };
        add_cause(run, &mut incident, (evidence, &events), others);
        incident.mechanism = incident.mechanism.map(for_property);
        // No timeout prevents every repetition.
        let reader = run.verdict.guarantee(check).and_then(|result| result.reader.as_ref());
        if check == Guarantee::AtMostOnce.name()
            && let Some(group) = reader.and_then(|name| Group::named(run, name))
        {
            let fix = group.for_all(catalog::COMMIT_BEFORE);
            incident.mechanism = incident.mechanism.map(|cause| cause.with_fix(fix));
        }
        found.push(incident);
    }
    found
}

/// Adapts a cause to a property, which must hold in all cases of a model and not only in this run.
fn for_property(mut cause: Mechanism) -> Mechanism {
    // The model asks for its outages, so the setting that cannot bear them matters most.
    for (rule, entry) in [
        (CauseRule::DeliveryTimeout, catalog::DELIVERY_TIMEOUT),
        (CauseRule::CleanupPolicy, catalog::COMPACT_ONLY),
    ] {
        if cause.has_rule(rule) {
            cause
                .candidates
                .stable_sort_by_key(|changes| changes.iter().all(|it| it.entry != entry));
            cause = cause.named(rule);
        }
    }
    // No timeout outlasts every outage, whereas a transaction makes any repetition harmless.
    cause.candidates.stable_sort_by_key(|changes| {
        changes.iter().all(|it| it.entry != catalog::COMMIT_TRANSACTION)
    });
    // These values would only just outlast the shrunk run.
    let fitted = [catalog::DELIVERY_TIMEOUT, catalog::PRODUCER_EXPIRY, catalog::RETENTION_TIME];
    for change in cause.candidates.iter_mut().flatten().filter(|it| fitted.contains(&it.entry)) {
        let usual = change.entry.on(&change.target);
        if change.value.parse::<u64>().ok() < usual.value.parse().ok() {
            *change = usual;
        }
    }
    cause
}

fn add_cause(
    run: &Run<'_>,
    incident: &mut Incident,
    (evidence, events): (&Evidence, &[&Event]),
    others: &[Incident],
) {
    let Some(subject) = evidence.subjects().next() else {
        incident.mechanism = events.last().and_then(|event| for_event(run, event));
        return;
    };
    let has_offender = |other: &&Incident| {
        other.subjects.iter().any(|own| own.offsets.is_some() && own.agrees_with(&subject))
            || events.iter().any(|event| other.members.contains(&event.step))
    };
    if evidence.fates.is_empty() {
        let mut own = others.iter().filter(has_offender);
        let found = own.find(|it| {
            it.has_rule(CauseRule::AddedPartitions) || it.kind == Harm::TimestampsGoBack
        });
        incident.mechanism = found
            .and_then(|it| it.mechanism.clone())
            .or_else(|| wrong_timestamp(run, &subject, events));
        if incident.mechanism.is_some() {
            return;
        }
    }
    let guesses = OTHER_FATES.iter().filter(|_| evidence.fates.is_empty());
    for &fate in evidence.fates.iter().chain(guesses) {
        let mut similar =
            others.iter().filter(|it| kinds(fate).contains(&it.kind) && it.mechanism.is_some());
        if let Some(other) = similar.find(has_offender) {
            incident.evidence.extend(&other.evidence);
            (incident.mechanism, incident.record) = (other.mechanism.clone(), other.record.clone());
            return;
        }
        incident.mechanism = for_record(run, fate, &subject, events)
            .filter(|_| fate != Objection::Delayed || !has_damage(others));
        if incident.mechanism.is_some() {
            return;
        }
    }
}

/// Matches an intact record whose timestamp is from a wrong clock.
fn wrong_timestamp(run: &Run<'_>, subject: &Subject, events: &[&Event]) -> Option<Mechanism> {
    let partition = subject.partition?;
    let clock =
        events.iter().find_map(|event| retention::timestamp_clock(run, partition, event))?;
    let rule = Mechanism::new(
        CauseRule::WrongTimestamp,
        "That clock supplied the record's timestamp.",
        [],
    );
    Some(clock.and(Some(rule)).with_fix(run.for_topic(partition, catalog::APPEND_TIME)))
}

/// A property can also object to an intact record because its output is damaged.
fn has_damage(incidents: &[Incident]) -> bool {
    incidents.iter().any(|it| it.kind <= Harm::FailedSends && !it.is_minor)
}

fn kinds(fate: Objection) -> &'static [Harm] {
    match fate {
        Objection::Lost => &[Harm::Lost],
        Objection::Aborted => &[Harm::AbortedReads],
        Objection::Unacknowledged => &[Harm::FailedSends],
        Objection::Duplicated => &[Harm::Duplicated],
        Objection::Reordered => &[Harm::Reordered],
        Objection::Reprocessed => &[Harm::Reprocessed],
        Objection::Unprocessed => &[Harm::Skipped],

        _ => &[],
    }
}

/// Explains a fate that is no incident by itself. The first event is the record's send.
fn for_record(
    run: &Run<'_>,
    fate: Objection,
    subject: &Subject,
    events: &[&Event],
) -> Option<Mechanism> {
    let (sent, last, position) = (*events.first()?, *events.last()?, subject.position()?);
    let (partition, producer) = (position.partition, sent.process);
    let Fact::Client(ClientFact::SendInvoked { acks, .. }) = sent.fact else { return None };
    let later = || after(run.index.logs.get(partition), sent.step);
    match fate {
        Objection::Deleted => {
            let rule = retention::deletion(run, partition, position.offset)?;
            let unread = run.period(sent, event_at(run.events, *rule.steps.last()?));
            let mut readers =
                run.summary.readers.iter().filter(|_| rule.id == CauseRule::Retention);
            let wait = readers.find_map(|it| {
                explain(run, &Work::Read(it.name.clone().into(), partition), unread)
            });
            Some(rule.caused_by(wait))
        }
        Objection::Lost => stalls::deleted_topic(run, partition),
        Objection::Compacted => {
            let cleaning = later().find(|event| matches!(&event.fact, Fact::Log(LogFact::SegmentCleaned { cleaned }) if cleaned.dropped.iter().any(|(offset, _)| *offset == position.offset)))?;
            let text = "Compaction removes a record once a later one has the same key and \
                        min.compaction.lag.ms has passed.";
            let rule = Mechanism::new(CauseRule::Compaction, text, [cleaning.step])
                .with_fix(run.for_topic(partition, catalog::LONGER_COMPACTION_LAG))
                .with_fix(run.for_topic(partition, catalog::DELETE_ONLY));
            Some(rule.caused_by(retention::wrong_clock(run, cleaning.process, cleaning)))
        }
        Objection::Aborted => {
            let abort = later().find(|it| {
                matches!(it.fact, Fact::Log(LogFact::TransactionEnded { is_committed: false, .. }))
            })?;
            let text =
                "The record's transaction was aborted, and an acknowledgment does not commit it.";
            let cause = transactions::failure(run, &Event { process: producer, ..abort.clone() });
            let failures = || {
                [transactions::failed_calls, super::sends::failures]
                    .into_iter()
                    .flat_map(|list| list(run))
            };
            // Only a failure within the record's transaction can have caused the abort.
            let is_within = |it: &Incident| {
                it.members.iter().any(|step| (sent.step..abort.step).contains(step))
            };
            let cause = cause.or_else(|| {
                failures().find(|it| it.subject == run.name(producer) && is_within(it))?.mechanism
            });
            Some(
                Mechanism::new(CauseRule::AbortedTransaction, text, [abort.step])
                    .with_advice(
                        "Treat a record as written only after commitTransaction has succeeded.",
                    )
                    .caused_by(cause),
            )
        }
        Objection::Unacknowledged => {
            let stop = after(run.index.processes.get(producer), sent.step).find(|it| is_end(it))?;
            let text = "A producer keeps its unacknowledged records only in memory.";
            Some(
                Mechanism::new(CauseRule::ProducerBuffer, text, [])
                    .with_advice("Treat a record as written only after its acknowledgment.")
                    .caused_by(Some(causes::stop(run, stop))),
            )
        }
        Objection::Unreplicated if acks != Acks::All => {
            let text = "Without acks=all, a send succeeds before any follower has the record.";
            Some(
                Mechanism::new(CauseRule::Unreplicated, text, [])
                    .with_fix(run.for_producer(producer, catalog::ACKS_ALL)),
            )
        }
        Objection::Unreplicated => {
            let state = run
                .state(partition, last.at)
                .filter(|it| it.facts.isr.len() < it.facts.replicas.len())?;
            let size = state.facts.isr.len();
            let text = statement!(
                "acks=all waits only for the ISR, which min.insync.replicas let shrink to {size}.",
                size = number(Quantity::InSyncReplicas(partition), state.change.step, size)
            );
            let rule = Mechanism::new(CauseRule::Unreplicated, text, [state.change.step])
                .with_fix(run.for_topic(partition, catalog::HIGHER_MIN_ISR.to(size + 1)));
            Some(rule.caused_by(for_event(run, state.change)))
        }
        Objection::Delayed => {
            let groups = run.summary.readers.iter().map(|summary| Group::new(run, summary));
            let reads = groups
                .filter(|it| it.processes.contains(&last.process))
                .map(|it| it.reading(partition));
            let mut works = [Work::Write(producer, partition)].into_iter().chain(reads);
            works.find_map(|work| explain(run, &work, run.period(sent, Some(last))))
        }
        _ => None,
    }
}

fn for_event(run: &Run<'_>, event: &Event) -> Option<Mechanism> {
    match &event.fact {
        Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
            let next = Period::starting(event.at, crate::time::Duration::from_millis(100));
            let mut missing = now.replicas.iter().filter(|id| !now.isr.contains(**id));
            let is_leaderless = now.leader.is_none();
            missing.next().map(|id| {
                let broker = ProcessId::Broker(*id);
                let cause = explain(run, &Work::InSync(*id), next);
                let rest = if is_leaderless { ", and no other replica could lead it" } else { "" };
                let text = statement!(
                    "{name} left the ISR of {log}{rest}.",
                    name = run.name(broker),
                    log = run.partition_name(*partition),
                    rest
                );
                let rule = Mechanism::new(CauseRule::IsrShrunk, text, [event.step]).and(cause);
                placement::with_more_replicas(run, rule, *partition, now.replicas.len())
            })
        }
        Fact::Group(GroupFact::OffsetCommitted { group, partition, .. }) => {
            let group = Group::new(run, run.summary.readers.iter().find(|it| it.name == **group)?);
            let history = group.reads(*partition);
            let is_start =
                |it: &&Event| matches!(it.fact, Fact::Client(ClientFact::PositionSet { .. }));
            let next = after(&history, event.step).find(is_start);
            next.and_then(|next| reads::operator_reset(&group, *partition, next)).or_else(|| {
                let start = before(&history, event.step).find(is_start)?;
                before(&history, start.step).find(|it| matches!(it.fact, Fact::Group(_)))?;
                reads::missing_offset(&group, *partition, start)
                    .or_else(|| reads::reset(&group, *partition, start))
            })
        }
        _ => None,
    }
}
