//! Turns each loss of records into an incident. The client summary supplies the losses and their
//! causes.
//!
//! Tests: `tests/runs/diagnosis/losses.rs`.

mod faults;

use super::period::Period;
use super::placement::with_more_replicas;
use super::rules::CauseRule;
use super::run::{Run, before, is_end};
use super::statement::{Name, Statement, count_among, number, tally, time_of};
use super::{Incident, Mechanism, causes};
use crate::check::Harm;
use crate::check::loss::{Loss, LossCause, MetadataLossHistory};
use crate::check::{CheckId, Violation};
use crate::event::{
    Acks, CrashKind, Event, Fact, LogFact, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, WorldFact, event_at,
};
use crate::ids::TopicPartition;
use crate::sorted::{SortedMap, StableSort};
use crate::time::Duration;
use crate::trial::claims::{Bound, Claim, Counted, Filter, Occurrence, Quantity};
use crate::trial::remedies::{Change, catalog};
use crate::trial::verdict::Standing;
use faults::Disruptions;
use tribunal_checks::internal::{Safeguard, safeguards};

/// The time within which similar losses in different partitions are one incident.
const SIMULTANEOUS: Duration = Duration::from_millis(500);
/// The number of incidents after which further losses are combined by producer and cause, because
/// each incident needs a timeline.
const SEPARATE_MAX: usize = 16;

pub(super) fn incidents(run: &Run<'_>) -> Vec<Incident> {
    let mut found = Vec::from_iter(metadata_loss(run));
    if !run.summary.health.losses.is_empty() {
        let disruptions = Disruptions::new(run.events);
        // The records that fail the run must not share an incident with allowed ones.
        let failing = || run.findings.iter().take_while(|it| it.standing < Standing::Expected);
        let (fatal, allowed) = run
            .summary
            .health
            .losses
            .iter()
            .partition(|loss| failing().any(|it| it.subject == loss.subject()));
        found.extend(
            [grouped(fatal), grouped(allowed)]
                .iter()
                .flatten()
                .filter_map(|losses| incident(run, losses, &disruptions)),
        );
    }
    found
}

fn grouped(mut losses: Vec<&Loss>) -> Vec<Vec<&Loss>> {
    losses.stable_sort_by_key(|loss| {
        (loss.takeover.map_or(loss.time, |(_, since)| since), loss.first.offset)
    });
    let mut groups: Vec<Vec<&Loss>> = Vec::new();
    for loss in losses {
        let is_similar = |other: &&Loss| {
            (other.first.producer, other.cause) == (loss.first.producer, loss.cause)
        };
        let group = groups.iter_mut().enumerate().find(|(index, group)| {
            group.iter().any(|other| is_same_takeover(other, loss))
                || (group.first().is_some_and(is_similar)
                    && (*index >= SEPARATE_MAX
                        || group.iter().all(|other| is_same_failure(other, loss))))
        });
        match group {
            Some((_, group)) => group.push(loss),
            None => groups.push(vec![loss]),
        }
    }
    groups
}

/// One leader change can lose older and newer records for different reasons.
fn is_same_takeover(one: &Loss, other: &Loss) -> bool {
    one.takeover.is_some()
        && (one.takeover, one.partition, one.first.producer)
            == (other.takeover, other.partition, other.first.producer)
}

fn is_same_failure(earlier: &Loss, later: &Loss) -> bool {
    earlier.partition != later.partition && later.time.at.since(earlier.time.at) <= SIMULTANEOUS
}

fn incident(run: &Run<'_>, losses: &[&Loss], disruptions: &Disruptions) -> Option<Incident> {
    let (loss, others) = losses.split_first()?;
    let names = &run.verdict.names;
    let (record, count) =
        (loss.lost_record(run.events, names), losses.iter().map(|loss| loss.records).sum::<u64>());
    let missing = Counted::from(Occurrence::Missing).by([loss.first.producer]);
    let lost = count_among(missing.clone(), count);
    let records = match (loss.first.acks, loss.cause) {
        (_, Some(LossCause::NeverStored)) => {
            statement!("{lost} sent with acks=0 but never stored", lost = lost.of("record"))
        }
        (Acks::None, _) => statement!("{lost} sent with acks=0", lost = lost.of("record")),
        _ => lost.of("acknowledged record"),
    };
    let part = |it: &Loss| count_among(missing.clone().in_partition(it.partition), it.records);
    let extent = match others.last() {
        None => Statement::default(),
        Some(_) if others.iter().all(|other| is_same_takeover(loss, other)) => Statement::default(),
        Some(_)
            if others.iter().all(|it| is_same_failure(loss, it) || is_same_takeover(loss, it)) =>
        {
            let partitions = SortedMap::from_iter(losses.iter().map(|it| (it.partition, part(it))));
            statement!(" in {count} partitions", count = tally(partitions.into_values()))
        }
        Some(last) => statement!(
            " in {count} similar losses from {start} to {end}",
            count = tally(losses.iter().map(|it| part(it))),
            start = time_of(loss.time.step, loss.time.at),
            end = time_of(last.time.step, last.time.at)
        ),
    };
    let has_others =
        run.summary.health.losses.iter().any(|it| it.first.producer != loss.first.producer);
    let owner =
        has_others.then(|| statement!(" from {name}", name = run.name(loss.first.producer)));
    let symptom = statement!(
        "Data loss: {records}{owner}{extent} ({first}{record})",
        records,
        owner = owner.unwrap_or_default(),
        extent,
        first = if count > 1 { "first: " } else { "" },
        record = Name::from(&record.description)
    );
    let steps =
        [record.history.steps.as_slice(), &loss.evidence, &disruptions.affecting(loss)].concat();
    let explain = |loss: &Loss, prefix: &'static str| {
        loss.cause.zip(loss.explanation(names)).map(|(cause, explanation)| {
            let checked = || {
                premises(run, loss)
                    .into_iter()
                    .fold(Statement::quote(explanation), Statement::given)
            };
            let mut mechanism = Mechanism::new(
                CauseRule::Other(cause.rule()),
                statement!(
                    "{prefix}{rule}",
                    prefix,
                    rule = reduced_replicas(run, loss).unwrap_or_else(checked)
                ),
                steps.iter().copied(),
            );
            if cause == LossCause::HighWatermarkTruncation {
                mechanism = mechanism.with_fix([Change::upgrade("truncation", "kip-101")]);
            }
            for set in safeguards(loss) {
                mechanism =
                    mechanism.with_fix(set.into_iter().filter_map(|it| change(run, loss, it)));
            }
            if cause == LossCause::SingleReplica {
                return with_more_replicas(run, mechanism, loss.partition, 1);
            }
            loss.advice().into_iter().fold(mechanism, Mechanism::with_advice)
        })
    };
    let later = others
        .iter()
        .find(|other| other.cause != loss.cause)
        .and_then(|other| explain(other, "Later records were lost for another reason. "));
    let mechanism = explain(loss, "").map(|first| first.and(later));
    let incident = Incident::new(
        Harm::Lost,
        &run.name(loss.first.producer),
        (loss.time.at, count),
        symptom,
        mechanism,
    );
    let violations = run
        .verdict
        .violations
        .iter()
        .filter(|it| loss.cause.is_none() && it.subject.partition == Some(loss.partition));
    let hypotheses = violations
        .filter_map(|violation| super::hypotheses::for_violation(run, violation))
        .take(1)
        .collect();
    let subjects = losses.iter().map(|loss| loss.subject()).collect();
    Some(Incident {
        evidence: steps,
        record: Some(record.history),
        hypotheses,
        subjects,
        ..incident
    })
}

/// Describes a loss on a replica that became the only one after its failure.
fn reduced_replicas(run: &Run<'_>, loss: &Loss) -> Option<Statement> {
    let removal = loss.removal.filter(|_| loss.cause == Some(LossCause::SingleReplica))?;
    let states = run.states(loss.partition, Period::new(removal.origin.at, run.end));
    let index = states.iter().position(|it| it.facts.replicas.len() == 1).filter(|it| *it > 0)?;
    let reduced = states.get(index)?;
    Some(statement!(
        "{name} lost its data at {failure}, and a reassignment at {change} then left \
         the partition with {replicas}.",
        name = run.name(removal.process),
        failure = time_of(removal.origin.step, removal.origin.at),
        change = time_of(reduced.change.step, reduced.change.at),
        replicas = reduced.replicas(loss.partition)
    ))
}

/// Returns the claims on which the checks' explanation of a loss rests.
fn premises(run: &Run<'_>, loss: &Loss) -> Vec<Claim> {
    let occurred = |what: Counted| what.in_partition(loss.partition).in_total(Bound::AtLeast(1));
    let sends = |acks| {
        Counted::events(&["SendAcknowledged"]).by([loss.first.producer]).with(Filter::Acks(acks))
    };
    let mut claims = Vec::new();
    match loss.cause {
        Some(LossCause::NeverStored | LossCause::AcksNone) => {
            claims.push(occurred(sends(Acks::None)));
        }
        Some(LossCause::AcksLeader | LossCause::DeposedLeader) => {
            claims.push(occurred(sends(Acks::Leader)));
        }
        Some(LossCause::UncleanElection) => {
            claims.push(occurred(Counted::events(&["LeaderElected"]).with(Filter::Unclean)));
        }
        Some(LossCause::SingleReplica) => {
            claims.push(Claim::Value {
                what: Quantity::Replicas(loss.partition),
                step: loss.time.step,
                value: 1,
            });
        }
        _ => {}
    }
    let origins = loss.removal.map(|it| it.origin).into_iter().chain(loss.takeover.map(|it| it.1));
    for origin in origins.filter(|it| event_at(run.events, it.step).is_some()) {
        claims.extend_from_slice(time_of(origin.step, origin.at).claims());
    }
    claims
}

/// Returns the catalog's change that provides a safeguard.
fn change(run: &Run<'_>, loss: &Loss, safeguard: Safeguard) -> Option<Change> {
    let [change] = match safeguard {
        Safeguard::AcksAll => run.for_producer(loss.first.producer, catalog::ACKS_ALL),
        Safeguard::MinIsr(count) => {
            run.for_topic(loss.partition, catalog::HIGHER_MIN_ISR.to(count))
        }
        Safeguard::CleanElections { is_on_topic: true } => {
            run.for_topic(loss.partition, catalog::CLEAN_ELECTIONS)
        }
        Safeguard::CleanElections { .. } => [catalog::CLEAN_ELECTIONS.into()],
        Safeguard::Flush => run.for_topic(loss.partition, catalog::FLUSH),
        Safeguard::Variant(name) => return Change::upgrades(run.scenario, name).pop(),
    };
    Some(change)
}

/// Matches a new leader that is the only replica of its partition and had lost power.
fn only_replica(run: &Run<'_>, partition: TopicPartition, takeover: &Event) -> Option<Mechanism> {
    let state =
        run.state(partition, takeover.at).filter(|state| state.facts.replicas.len() == 1)?;
    let stop =
        before(run.index.processes.get(takeover.process), takeover.step).find(|it| is_end(it))?;
    let text = statement!(
        "The replication factor is {factor}, and the only replica lost power and its unflushed data.",
        factor = number(Quantity::Replicas(partition), state.change.step, 1)
    );
    let rule = with_more_replicas(
        run,
        Mechanism::new(CauseRule::SingleReplica, text, [stop.step]),
        partition,
        1,
    );
    matches!(stop.fact, Fact::World(WorldFact::ProcessCrashed { kind: CrashKind::Power, .. }))
        .then(|| rule.with_fix(run.for_topic(partition, catalog::FLUSH)))
}

/// Explains a violation in a transaction or a group whose own log had lost committed records.
pub(super) fn lost_state(run: &Run<'_>, violation: &Violation) -> Option<Mechanism> {
    let (subject, event) = (&violation.subject, event_at(run.events, violation.step?)?);
    let state = |topic, key: Option<&String>| run.state_partition(topic, key?);
    let transaction = state(TRANSACTIONS_TOPIC, subject.transactional_id.as_deref());
    let marked = match event.fact {
        Fact::Log(LogFact::TransactionEnded { partition, .. }) => Some(partition),
        _ => subject.partition,
    };
    let logs = match CheckId::from_name(violation.check)? {
        CheckId::LeaderCompleteness => return only_replica(run, subject.partition?, event),
        CheckId::TransactionsComplete | CheckId::JustifiedFencing => [transaction, None],
        CheckId::AtomicTransactions
        | CheckId::ReadCommitted
        | CheckId::TransactionBoundaries
        | CheckId::StableOffsetAdvances => [transaction, marked],
        CheckId::ExactlyOnce | CheckId::ProcessedAtMostOnce => {
            [state(OFFSETS_TOPIC, subject.group.as_deref()), subject.partition]
        }
        _ => return None,
    };
    let (partition, loss) = run.verdict.violations.iter().find_map(|loss| {
        let is_loss = loss.check == CheckId::CommittedKept.name() && loss.at <= violation.at;
        let partition = loss.subject.partition.filter(|it| is_loss && logs.contains(&Some(*it)))?;
        Some((partition, event_at(run.events, loss.step?)?))
    })?;
    let name = run.partition_name(partition);
    let state = run.state(partition, loss.at)?;
    let replicas = &state.facts.replicas;
    let text = statement!(
        "{name}, which has {count}, had lost committed records. Transactions and groups keep their \
         guarantees only while their logs keep every committed record.",
        name,
        count = state.replicas(partition)
    );
    let stops = replicas.iter().filter_map(|id| {
        before(run.index.processes.get(crate::ids::ProcessId::Broker(*id)), loss.step)
            .find(|event| is_end(event))
    });
    let stop = stops.max_by_key(|stop| stop.step).map(|stop| causes::stop(run, stop));
    let rule = with_more_replicas(
        run,
        Mechanism::new(CauseRule::LostState, text, [loss.step]),
        partition,
        replicas.len(),
    );
    Some(rule.with_fix([catalog::FLUSH_ALL.into()]).caused_by(stop))
}

fn metadata_loss(run: &Run<'_>) -> Option<Incident> {
    let (detected, loss) = run.checks.iter().find_map(|check| {
        Some((
            event_at(run.events, check.step?)?,
            MetadataLossHistory::from_events(run.events, check)?,
        ))
    })?;
    let symptom = statement!(
        "Data loss: committed metadata records (from offset {offset} of the metadata log)",
        offset = Statement::quote(loss.location.offset)
    )
    .given(Claim::Event {
        steps: vec![loss.committed_at],
        names: &["MetadataCommitted", "HighWatermarkAdvanced"],
    });
    let mut steps = vec![loss.committed_at, detected.step];
    steps.extend(loss.removals.iter().take(2).map(|removal| removal.step));
    steps.extend(Disruptions::new(run.events).isolating(
        detected.process,
        loss.committed_by,
        loss.committed_at,
    ));
    let mechanism = loss.cause.map(|cause| {
        Mechanism::new(
            CauseRule::Other(cause.rule),
            Statement::quote(cause.explanation),
            steps.iter().copied().chain(cause.evidence),
        )
        .with_fix(Change::upgrades(run.scenario, cause.rule))
    });
    let subject = run.verdict.names.partition(loss.location.partition);
    Some(Incident {
        evidence: steps,
        ..Incident::new(Harm::Lost, &subject, (detected.at, 1), symptom, mechanism)
    })
}
