//! Explains why a transaction stayed open, why a transactional call waited, and why it failed.

use std::cmp::Reverse;

use super::cases::Cases;
use super::repairs::Need;
use super::run::{Run, after, before, fraction, is_end, seconds, within};
use super::waits::{MIN_WAIT, Period, Wait, explain, periods};
use super::{Incident, IncidentKind, Mechanism, causes, partition_waits, quorum, stalls};
use crate::check::Violation;
use crate::config::IsolationLevel;
use crate::error::ErrorCode;
use crate::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, NetworkFact, OFFSETS_TOPIC,
    TRANSACTIONS_TOPIC, TransactionCall, TransactionFact, TransactionFacts, TransactionState,
    counted, is_internal,
};
use crate::ids::{ProcessId, ProducerId, Step, TopicPartition};
use crate::sorted::{SortedMap, StableSort};
use crate::time::{Duration, Instant};
use crate::trial::remedies::catalog;

/// The time after which an open transaction is an incident.
const MIN_OPEN: Duration = Duration::from_secs(2);
/// The number of open transactions, and of slow calls of a producer, that are explained.
const EXPLAINED_MAX: usize = 8;
const APIS: &[ApiKey] =
    &[ApiKey::InitProducerId, ApiKey::AddPartitionsToTxn, ApiKey::AddOffsetsToTxn, ApiKey::EndTxn];

fn state(event: &Event) -> Option<&TransactionFacts> {
    if let Fact::Transaction(TransactionFact::TransactionChanged { now, .. })
    | Fact::Transaction(TransactionFact::TransactionLoaded { now, .. }) = &event.fact
    {
        Some(now)
    } else {
        None
    }
}

/// Adds the periods in which the coordinator of a transactional ID was unavailable, or was still
/// writing markers.
pub(super) fn coordinator(run: &Run<'_>, wait: &mut Wait, id: &str, clients: &[ProcessId]) {
    partition_waits::coordinator(run, wait, (TRANSACTIONS_TOPIC, id), clients, APIS);
    markers(run, wait, id);
}

fn markers(run: &Run<'_>, wait: &mut Wait, id: &str) {
    let is_prepared = |event: &Event| state(event).map(|now| now.state.is_prepared());
    for (start, end) in periods(
        run.index.transactions.get(id),
        |event| is_prepared(event) == Some(true),
        |event| is_prepared(event) == Some(false),
    ) {
        wait.add(run.period(start, end), |period| {
            let cause = explain(period, |wait| {
                for partition in state(start).iter().flat_map(|now| &now.partitions) {
                    partition_waits::leadership(
                        run,
                        wait,
                        *partition,
                        &[start.process],
                        &[ApiKey::WriteTxnMarkers],
                    );
                    partition_waits::replication(run, wait, *partition);
                }
            });
            Mechanism::new(
                "transaction-markers",
                "The coordinator completes a transaction only when every partition has \
                 acknowledged its marker.",
                [start.step],
            )
            .with_steps(end.map(|end| end.step))
            .and(cause)
        });
    }
}

/// Returns the first event of each transaction in a partition, and the append of its marker.
fn boundaries<'a>(run: &Run<'a>, partition: TopicPartition) -> Vec<(&'a Event, Option<&'a Event>)> {
    let (mut found, mut open) = (Vec::new(), SortedMap::new());
    for &event in run.index.logs.get(partition) {
        match event.fact {
            Fact::Log(LogFact::TransactionBegan { producer, first, .. }) => {
                _ = open.entry(producer).or_insert((event, first));
            }
            Fact::Log(LogFact::TransactionEnded { producer, .. }) => {
                found.extend(open.remove(&producer).map(|(start, _)| (start, Some(event))));
            }
            Fact::Log(LogFact::LogTruncated { to, .. }) => {
                open.retain(|_, (start, first)| start.process != event.process || *first < to);
            }
            _ => {}
        }
    }
    let deletion = run.index.control.iter().find(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::TopicDeleted { topic, .. })
                if *topic == partition.topic
        )
    });
    found.extend(open.into_values().map(|(start, _)| (start, deletion.copied())));
    found
}

/// Adds the periods in which an open transaction kept consumers from reading a partition.
pub(super) fn open(run: &Run<'_>, wait: &mut Wait, partition: TopicPartition) {
    open_since(run, wait, partition, run.end);
}

/// Like [`open`], for a record that was stored by the time `stored`, which no later transaction can
/// precede.
pub(super) fn open_since(
    run: &Run<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    stored: Instant,
) {
    for (start, end) in
        boundaries(run, partition).into_iter().filter(|(start, _)| start.at <= stored)
    {
        // Short transactions block no consumer for long, even if they follow each other closely.
        if run.period(start, end).length().0 * 4 < wait.period.length().0 {
            continue;
        }
        wait.add(run.period(start, end), |_| {
            let text = if is_internal(&run.topic_name(partition)) {
                "The new owner of a partition waits until a transaction with offsets of its group \
                 has ended."
            } else {
                "With isolation.level=read_committed, a consumer reads nothing beyond the first \
                 record of an open transaction."
            };
            Mechanism::new("open-transaction", text, [start.step])
                .with_steps(end.map(|end| end.step))
                .caused_by(stayed_open(run, start, end))
        });
    }
}

/// Lists the aborted records that simulated consumers received with `read_uncommitted`.
pub(super) fn aborted_reads(group: &super::groups::Group<'_>) -> Vec<Incident> {
    let (run, mut cases) = (group.run, Cases::default());
    let is_unprotected = |process| {
        group
            .config(process)
            .is_some_and(|it| it.isolation_level == IsolationLevel::ReadUncommitted)
    };
    for (partition, _) in
        run.index.reads.iter().filter(|_| group.processes.iter().copied().any(is_unprotected))
    {
        let (mut open, mut aborted) = (SortedMap::<_, Vec<_>>::new(), SortedMap::new());
        for event in run.index.logs.get(partition) {
            match &event.fact {
                Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
                    open.entry(batch.producer.as_ref().map(|it| it.id)).or_default().push(batch);
                }
                Fact::Log(LogFact::TransactionEnded { producer, is_committed, .. }) => {
                    let batches = open.remove(&Some(*producer)).filter(|_| !is_committed);
                    let records = batches.into_iter().flatten().flat_map(|batch| &batch.records);
                    aborted.extend(records.map(|it| ((it.offset, it.digest), event.step)));
                }
                _ => {}
            }
        }
        for event in group.reads(partition).into_iter().filter(|it| is_unprotected(it.process)) {
            let Fact::Client(ClientFact::PollReturned { poll }) = &event.fact else { continue };
            for abort in
                poll.records.iter().filter_map(|it| aborted.remove(&(it.offset, it.digest)))
            {
                cases.add(run, (Step(0), event), 1, || {
                    let text = "With isolation.level=read_uncommitted, which is the Java client's \
                                default, a consumer also receives the records of aborted transactions.";
                    Some(Mechanism::new("aborted-read", text, [abort]).with_fix(group.for_all(catalog::READ_COMMITTED)))
                });
            }
        }
    }
    let describe = |count| format!("{} received {}", group.label, counted(count, "aborted record"));
    cases.incidents(IncidentKind::AbortedReads, &group.summary.name, describe).collect()
}

/// Returns the transactional ID that has a producer ID, and its events.
pub(super) fn of_producer<'r>(
    run: &'r Run<'_>,
    producer: ProducerId,
) -> Option<(&'r str, &'r [&'r Event])> {
    run.index.transactions.iter().find(|(_, events)| {
        events.iter().any(|event| state(event).is_some_and(|now| now.producer.id == producer))
    })
}

fn stayed_open(run: &Run<'_>, start: &Event, end: Option<&Event>) -> Option<Mechanism> {
    let Fact::Log(LogFact::TransactionBegan { partition, producer, .. }) = start.fact else {
        return None;
    };
    let (id, events) = of_producer(run, producer)?;
    let (change, now) =
        before(events, start.step).find_map(|event| Some((event, state(event)?)))?;
    let period = run.period(start, end);
    if now.state != TransactionState::Ongoing || !now.partitions.contains(&partition) {
        let text = "A Produce request arrived after its transaction had ended. The leader opened \
                    a new transaction, which the coordinator does not know about and never ends.";
        return Some(
            Mechanism::new("late-write", text, [change.step, start.step])
                .with_repair(Need::Abort(start.step, None)),
        );
    }
    let client = before(events, start.step)
        .find(|event| matches!(&event.fact, Fact::Client(ClientFact::TransactionCalled { .. })))
        .map(|event| event.process);
    let ongoing = run.period(
        start,
        after(events, start.step)
            .find(|event| state(event).is_some_and(|now| now.state != TransactionState::Ongoing)),
    );

    let cause = explain(period, |wait| {
        if let Some(client) = client {
            let timeout = abandoned(run, (start, period), (id, client), now.timeout);
            wait.depend(
                ongoing,
                |wait| causes::process(run, wait, client),
                |cause| timeout.clone().caused_by(Some(cause)),
            );
            let call = after(events, start.step).find(|event| {
                matches!(
                    &event.fact,
                    Fact::Client(ClientFact::TransactionCalled {
                        call: TransactionCall::Commit
                            | TransactionCall::Abort
                            | TransactionCall::Init,
                        ..
                    })
                )
            });
            let stop =
                after(run.index.processes.get(client), start.step).find(|event| is_end(event));
            let text = format!(
                "{} kept its transaction open without committing or aborting it.",
                run.name(client)
            );
            let working = Period::new(
                start.at,
                run.period(start, call).to.min(run.period(start, stop).to).min(ongoing.to),
            );
            wait.depend(ongoing, |wait| stalls::pending_writes(run, wait, client), |cause| cause);
            if working.length() >= MIN_WAIT {
                wait.add(working, |_| {
                    Mechanism::new("long-transaction", text, [])
                        .with_advice("Commit more often, and do slow work outside the transaction.")
                });
            }
        }
        // A former coordinator is irrelevant to a transaction whose outcome its successor has loaded.
        let takeover = within(events, period).find(|it| matches!(&it.fact, Fact::Transaction(TransactionFact::TransactionLoaded { now, .. }) if now.state.is_prepared()));
        wait.depend(
            run.period(start, takeover),
            |wait| coordinator(run, wait, id, client.as_slice()),
            |cause| cause,
        );
        markers(run, wait, id);
    });
    Some(cause?.with_steps([start.step]).with_steps(end.map(|end| end.step)))
}

/// Describes the transaction of a producer that has stopped, which was open during `period`.
fn abandoned(
    run: &Run<'_>,
    (start, period): (&Event, Period),
    (id, client): (&str, ProcessId),
    timeout: Duration,
) -> Mechanism {
    let text = format!(
        "The transaction stays open until a producer with the same transactional.id starts, or \
         until the coordinator notices that transaction.timeout.ms ({}) has passed.",
        seconds(timeout)
    );
    // The timeout must leave room for the producer's ordinary transactions.
    let is_open = |event: &Event| state(event).map(|now| now.state == TransactionState::Ongoing);
    let all = periods(
        run.index.transactions.get(id),
        |it| is_open(it) == Some(true),
        |it| is_open(it) == Some(false),
    );
    let earlier =
        all.into_iter().map(|(from, to)| run.period(from, to)).filter(|it| it.to < start.at);
    let usual = earlier.map(|it| it.length().as_millis()).max().unwrap_or(0);
    let shorter = fraction(period.length(), 5);
    let limit =
        catalog::SHORTER_TRANSACTIONS.to(shorter.max((usual * 2 + 1).next_multiple_of(1_000)));
    Mechanism::new("transaction-timeout", text, [])
        .with_fix(
            run.for_producer(client, limit)
                .into_iter()
                .chain([catalog::TRANSACTION_CHECKS.to(shorter)]),
        )
        .with_advice(
            "Restart the producer promptly, and keep its transactional.id across restarts.",
        )
        .with_repair(Need::Abort(start.step, Some(id.to_owned())))
}

/// Returns whether the coordinator has left a transaction open throughout a period.
pub(super) fn is_ongoing(run: &Run<'_>, id: &str, period: Period) -> bool {
    within(run.index.transactions.get(id), period)
        .filter_map(state)
        .all(|now| now.state == TransactionState::Ongoing)
}

pub(super) fn hanging(run: &Run<'_>) -> Vec<Incident> {
    let mut all: Vec<_> = run
        .index
        .logs
        .iter()
        .filter(|_| run.index.transactions.iter().next().is_some())
        .flat_map(|(partition, _)| boundaries(run, partition))
        .collect();
    all.stable_sort_by_key(|(start, end)| Reverse(run.period(start, *end).length()));
    let mut found: Vec<Incident> = Vec::new();
    for (start, end) in all {
        let Fact::Log(LogFact::TransactionBegan { partition, .. }) = start.fact else { continue };
        let (period, name) = (run.period(start, end), run.partition_name(partition));
        if period.length() >= MIN_OPEN
            && found.len() < EXPLAINED_MAX
            && found.iter().all(|other| other.period.intersection(period).is_none())
        {
            let symptom = format!(
                "A transaction was open in {name} {period}{}.",
                if end.is_none() { ", and never ended" } else { "" }
            );
            let cause = stayed_open(run, start, end);
            let is_minor =
                end.is_some_and(|event| {
                    matches!(
                        &event.fact,
                        Fact::Log(LogFact::TransactionEnded { is_committed: true, .. })
                    )
                }) && cause.as_ref().is_some_and(|cause| cause.rule == "long-transaction");
            found.push(
                Incident {
                    is_minor,
                    subjects: vec![partition.into()],
                    ..Incident::lasting(
                        IncidentKind::HangingTransaction,
                        &name,
                        period,
                        symptom,
                        cause,
                    )
                }
                .with_evidence([start.step]),
            );
        }
    }
    found
}

/// Returns the calls of a producer that blocked for a second or longer, with the longest first.
pub(super) fn slow_calls<'a>(run: &Run<'a>, producer: ProcessId) -> Vec<(&'a Event, Period)> {
    let calls = periods(
        run.index.clients.get(producer),
        |event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::TransactionCalled { call, .. })
                    if *call != TransactionCall::Begin
            )
        },
        |event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::TransactionReturned { .. })
                    | Fact::Client(ClientFact::TransactionCalled { .. })
                    | Fact::Client(ClientFact::TransactionCallRefused { .. })
            )
        },
    );
    let stop = |call: &Event| {
        after(run.index.processes.get(producer), call.step).find(|event| is_end(event))
    };
    let mut calls: Vec<_> = calls
        .into_iter()
        .map(|(call, end)| (call, run.period(call, end).min(run.period(call, stop(call)))))
        .filter(|(_, period)| period.length() >= MIN_WAIT)
        .collect();
    calls.stable_sort_by_key(|(_, period)| Reverse(period.length()));
    calls.truncate(EXPLAINED_MAX);
    calls
}

pub(super) fn call_blockers(run: &Run<'_>, wait: &mut Wait, call: &Event) {
    let Fact::Client(ClientFact::TransactionCalled { id, call: method, .. }) = &call.fact else {
        return;
    };
    causes::process(run, wait, call.process);
    stalls::pending_writes(run, wait, call.process);
    coordinator(run, wait, id, &[call.process]);
    if *method == TransactionCall::SendOffsets
        && let Some(group) =
            run.consumer(call.process).and_then(|spec| spec.setup.config.group_id.as_deref())
    {
        partition_waits::coordinator(
            run,
            wait,
            (OFFSETS_TOPIC, group),
            &[call.process],
            &[ApiKey::TxnOffsetCommit],
        );
    }
    if *method == TransactionCall::Init {
        quorum::outages(run, wait);
    }
    stalls::bootstrap(run, wait, call.process);
}

/// Explains why the coordinator no longer accepted a producer's transaction at `failure`.
pub(super) fn failure(run: &Run<'_>, failure: &Event) -> Option<Mechanism> {
    let (producer, name) = (failure.process, run.name(failure.process));
    let Fact::Client(ClientFact::TransactionCalled { id, .. }) =
        &before(run.index.clients.get(producer), failure.step)
            .find(|event| {
                matches!(&event.fact, Fact::Client(ClientFact::TransactionCalled { .. }))
            })?
            .fact
    else {
        return None;
    };
    let events = run.index.transactions.get(id);
    for event in before(events, failure.step) {
        match event.fact {
            Fact::Client(ClientFact::TransactionReturned {
                call: TransactionCall::Init | TransactionCall::Commit,
                code: None,
                ..
            }) if event.process == producer => return None,
            Fact::Client(ClientFact::TransactionCalled { call: TransactionCall::Init, .. })
            | Fact::Client(ClientFact::TransactionReturned {
                call: TransactionCall::Init,
                code: None,
                ..
            }) if event.process != producer => {
                let text = format!(
                    "{} started with the same transactional.id, which fenced {name}.",
                    run.name(event.process)
                );
                let rule = Mechanism::new("shared-transactional-id", text, [event.step]);
                let outage = explain(Period::ending(event.at, Duration(1)), |wait| {
                    causes::process(run, wait, producer);
                    stalls::bootstrap(run, wait, producer);
                });
                let separate = catalog::TRANSACTIONAL_ID.to(format!("{id}-{name}"));
                return Some(match outage {
                    Some(_) => rule
                        .intended("fencing keeps a replaced producer from committing twice")
                        .caused_by(outage),
                    None => rule.with_fix(run.for_producer(producer, separate)),
                });
            }
            Fact::Transaction(TransactionFact::TransactionTimedOut { .. }) => {
                return timed_out(run, events, event, producer);
            }
            Fact::Transaction(TransactionFact::TransactionalIdExpired { .. }) => {
                return Some(
                    Mechanism::new(
                        "transactional-id-expiry",
                        format!(
                            "{name} was idle for transactional.id.expiration.ms, so the \
                             coordinator removed its ID."
                        ),
                        [event.step],
                    )
                    .with_fix([catalog::TRANSACTION_EXPIRY.to(run.scenario.duration.as_millis())]),
                );
            }
            _ => {}
        }
    }
    None
}

/// Explains why the coordinator aborted a producer's transaction at `abort`.
fn timed_out(
    run: &Run<'_>,
    events: &[&Event],
    abort: &Event,
    producer: ProcessId,
) -> Option<Mechanism> {
    let timeout = before(events, abort.step).find_map(state)?.timeout;
    let text = format!(
        "By the coordinator's clock, the transaction of {} exceeded transaction.timeout.ms ({}), so \
         the coordinator aborted it.",
        run.name(producer),
        seconds(timeout)
    );
    let (rule, period) = (
        Mechanism::new("transaction-timeout", text, [abort.step]),
        Period::ending(abort.at, timeout),
    );
    if let Some(jump) =
        causes::clock_jump(run, abort.process, period, (true, Duration(timeout.0 / 2)))
    {
        return Some(rule.caused_by(Some(jump)));
    }
    let cause = explain(period, |wait| {
        causes::process(run, wait, producer);
        stalls::pending_writes(run, wait, producer);
    });
    let longer = Duration(timeout.0 * 10).min(run.scenario.cluster.config.transaction_max_timeout);
    let fix = run.for_producer(producer, catalog::LONGER_TRANSACTIONS.to(longer.as_millis()));
    Some(rule.with_fix(fix).caused_by(cause))
}

/// Returns whether the latest transactional call of a producer before an event was an abort.
pub(super) fn is_aborting(run: &Run<'_>, event: &Event) -> bool {
    let call = |event: &Event| match event.fact {
        Fact::Client(ClientFact::TransactionCalled { call, .. }) => Some(call),
        _ => None,
    };
    before(run.index.clients.get(event.process), event.step).find_map(call)
        == Some(TransactionCall::Abort)
}

pub(super) fn failed_calls(run: &Run<'_>) -> Vec<Incident> {
    let mut found = Vec::new();
    for (client, events) in run
        .index
        .clients
        .iter()
        .filter(|_| run.summary.calls.iter().any(|calls| !calls.failed.is_empty()))
    {
        let mut cases = Cases::default();
        // Once a transaction has failed, each further send fails with the same error and cause.
        let mut first_failure = None;
        for event in events {
            if let Fact::Client(ClientFact::TransactionCalled { .. }) = event.fact {
                first_failure = None;
            }
            let Fact::Client(ClientFact::TransactionReturned { code: Some(code), .. }) = event.fact
            else {
                continue;
            };
            first_failure.take_if(|(_, earlier)| *earlier != code);
            let (origin, _) = *first_failure.get_or_insert((event.step, code));
            cases.add(run, (origin, event), 1, || {
                if matches!(code, ErrorCode::IllegalGeneration | ErrorCode::UnknownMemberId) {
                    let text = format!(
                        "The group coordinator rejected the offsets of {} with {code}, because the \
                         membership of the group had changed (KIP-447).",
                        run.name(client)
                    );
                    let rule = Mechanism::new("stale-generation", text, []);
                    return Some(
                        rule.intended("this check keeps two members from committing the same work"),
                    );
                }
                if code == ErrorCode::InvalidTransactionTimeout {
                    let setting = catalog::TRANSACTION_LIMIT
                        .to(run.producer_config(client)?.transaction_timeout.as_millis());
                    return Some(
                        Mechanism::new(
                            "transaction-timeout-limit",
                            "The producer's transaction.timeout.ms exceeds the broker's \
                             transaction.max.timeout.ms.",
                            [],
                        )
                        .with_fix(run.for_producer(
                            client,
                            catalog::SHORTER_TRANSACTIONS.to(
                                run.scenario.cluster.config.transaction_max_timeout.as_millis(),
                            ),
                        ))
                        .with_fix([setting]),
                    );
                }
                let call = before(events, event.step).find(|event| {
                    matches!(&event.fact, Fact::Client(ClientFact::TransactionCalled { .. }))
                })?;
                // A call that times out has received no decision from the coordinator.
                let decision = failure(run, event).filter(|_| !code.is_retriable());
                let waited = || {
                    explain(run.period(call, Some(event)), |wait| call_blockers(run, wait, call))
                };
                // A failed send also fails the later calls of its transaction.
                let earlier = Period::ending(
                    event.at,
                    run.producer_config(client).map_or(MIN_WAIT, |it| it.delivery_timeout),
                );
                decision
                    .or_else(waited)
                    .or_else(|| explain(earlier, |wait| stalls::pending_writes(run, wait, client)))
            });
        }
        let name = run.name(client);
        found.extend(cases.incidents(IncidentKind::FailedSends, &name, |count| {
            format!("{} of {name} failed", counted(count, "transactional call"))
        }));
    }
    found
}

/// Finds the delayed request that made a transaction contain the wrong records.
pub(super) fn late_request(run: &Run<'_>, violation: &Violation) -> Option<Mechanism> {
    run.index.links.iter().flat_map(|(_, events)| events).find_map(|event| {
        let Fact::Network(
            NetworkFact::MessageDelayed { by_us, fault, .. }
        ) = event.fact else { return None };
        let flight = Some(Period::starting(event.at, Duration(by_us)))
            .filter(|flight| flight.to <= violation.at)?;
        let is_subject = |id| violation.subject.transactional_id.as_ref()
            .is_none_or(|subject| subject == id);
        let next = within(run.index.clients.get(event.process), flight).find(
            |event| matches!(
                &event.fact,
                Fact::Client(ClientFact::TransactionCalled { id, call: TransactionCall::Begin, .. })
                    if is_subject(id)
            )
        )?;
        let (rule, text) = match causes::api(run, event)? {
            ApiKey::Produce => ("late-write", "A delayed Produce request arrived during the producer's next transaction, and its records became \
             part of that transaction."),
            ApiKey::EndTxn => ("late-end", "A delayed EndTxn request arrived during the producer's next transaction, and ended it halfway."),
            _ => return None,
        };
        Some(
            Mechanism::new(rule, text, [event.step, next.step])
                .with_steps(run.fault_start(fault, event))
        )
    })
}
