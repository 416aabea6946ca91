//! Explains why a transaction stayed open, why a transactional call waited, and why it failed.

use super::statement::{Statement, distance, gap};
use std::cmp::Reverse;

use super::cases::Cases;
use super::period::{MIN_WAIT, Period, periods};
use super::repairs::Need;
use super::rules::CauseRule;
use super::run::{Run, after, before, fraction, is_end, within};
use super::waits::{Work, explain, longest_reason};
use super::{Incident, Mechanism, causes};
use crate::check::{Harm, Violation};
use crate::config::IsolationLevel;
use crate::error::ErrorCode;
use crate::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, NetworkFact, TransactionCall,
    TransactionFact, TransactionFacts, TransactionState,
};
use crate::ids::{ProcessId, ProducerId, Step, TopicPartition};
use crate::sorted::{SortedMap, StableSort};
use crate::time::Duration;
use crate::trial::claims::{Counted, Filter, Occurrence, Quantity};
use crate::trial::remedies::catalog;

/// The time after which an open transaction is an incident.
pub(super) const MIN_OPEN: Duration = Duration::from_secs(2);
/// The number of open transactions, and of slow calls of a producer, that are explained.
const EXPLAINED_MAX: usize = 8;

fn state(event: &Event) -> Option<&TransactionFacts> {
    if let Fact::Transaction(TransactionFact::TransactionChanged { now, .. })
    | Fact::Transaction(TransactionFact::TransactionLoaded { now, .. }) = &event.fact
    {
        Some(now)
    } else {
        None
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
                    Some(Mechanism::new(CauseRule::AbortedRead, text, [abort]).with_fix(group.for_all(catalog::READ_COMMITTED)))
                });
            }
        }
    }
    let describe = |count: Statement| {
        statement!(
            "{label} received {records}",
            label = group.label,
            records = count.of("aborted record")
        )
    };
    let readers = group.processes.iter().copied().filter(|it| is_unprotected(*it));
    let reads = Counted::from(Occurrence::AbortedReads).by(readers);
    cases.incidents(Harm::AbortedReads, &group.summary.name, reads, describe).collect()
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

/// Matches a transaction that a leader opened although its coordinator had none.
pub(super) fn late_write(run: &Run<'_>, start: &Event) -> Option<Mechanism> {
    let Fact::Log(LogFact::TransactionBegan { partition, producer, .. }) = start.fact else {
        return None;
    };
    let (_, events) = of_producer(run, producer)?;
    let (change, now) =
        before(events, start.step).find_map(|event| Some((event, state(event)?)))?;
    let text = "A Produce request arrived after its transaction had ended. The leader opened a new transaction, which the coordinator does not know about and never ends.";
    (now.state != TransactionState::Ongoing || !now.partitions.contains(&partition)).then(|| {
        Mechanism::new(CauseRule::LateWrite, text, [change.step, start.step])
            .with_repair(Need::Abort(start.step, None))
    })
}

/// Explains a transaction that was open in a partition throughout a period.
pub(super) fn open_during(
    run: &Run<'_>,
    partition: TopicPartition,
    period: Period,
) -> Option<Mechanism> {
    let mut all = boundaries(run, partition).into_iter();
    let (start, _) =
        all.find(|(start, end)| run.period(start, *end).intersection(period) == Some(period))?;
    let Fact::Log(LogFact::TransactionBegan { producer, .. }) = start.fact else { return None };
    Some(explain(run, &Work::Transaction(partition, producer), period)?.with_steps([start.step]))
}

/// Describes the transaction of a producer that has stopped, which was open during `period`.
pub(super) fn abandoned(
    run: &Run<'_>,
    start: Option<&Event>,
    period: Period,
    client: ProcessId,
) -> Mechanism {
    let text = "A transaction stays open until a producer with the same transactional.id starts, or until the coordinator notices that transaction.timeout.ms has passed.";
    let rule = Mechanism::general(CauseRule::TransactionTimeout, text);
    let id = run.producer_config(client).and_then(|it| it.transactional_id.as_deref());
    let Some((start, id)) = start.zip(id) else { return rule };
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
    rule.with_fix(
        run.for_producer(client, limit)
            .into_iter()
            .chain([catalog::TRANSACTION_CHECKS.to(shorter)]),
    )
    .with_advice("Restart the producer promptly, and keep its transactional.id across restarts.")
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
        let Fact::Log(LogFact::TransactionBegan { partition, producer, .. }) = start.fact else {
            continue;
        };
        let (period, name) = (run.period(start, end), run.partition_name(partition));
        if period.length() >= MIN_OPEN
            && found.len() < EXPLAINED_MAX
            && found.iter().all(|other| other.period.intersection(period).is_none())
        {
            let markers = Counted::events(&["TransactionEnded"])
                .in_partition(partition)
                .with(Filter::Producer(producer));
            let symptom = statement!(
                "A transaction was open in {name} {period}{ending}.",
                name,
                period = gap(markers, period),
                ending = if end.is_none() { ", and never ended" } else { "" }
            );
            let mut incident = Incident::lasting(Harm::Open, &name, period, symptom, None)
                .waiting_for(run, &Work::Transaction(partition, producer));
            incident.mechanism = incident.mechanism.or_else(|| late_write(run, start));
            let is_minor = end.is_some_and(|event| {
                matches!(
                    &event.fact,
                    Fact::Log(LogFact::TransactionEnded { is_committed: true, .. })
                )
            }) && incident.has_rule(CauseRule::LongTransaction);
            found.push(
                Incident { is_minor, subjects: vec![partition.into()], ..incident }
                    .with_evidence([start.step])
                    .with_evidence(end.map(|end| end.step)),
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
                let text = statement!(
                    "{other} started with the same transactional.id, which fenced {name}.",
                    other = run.name(event.process),
                    name
                );
                let rule = Mechanism::new(CauseRule::SharedTransactionalId, text, [event.step]);
                let last = before(run.index.processes.get(producer), event.step).next();
                let outage = last
                    .filter(|it| super::run::is_stop(it))
                    .map(|it| causes::stop(run, it))
                    .or_else(|| pending_work(run, producer, Period::ending(event.at, MIN_WAIT)));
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
                        CauseRule::TransactionalIdExpiry,
                        statement!(
                            "{name} was idle for transactional.id.expiration.ms, so the \
                             coordinator removed its ID.",
                            name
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
    let (change, timeout) =
        before(events, abort.step).find_map(|it| Some((it, state(it)?.timeout)))?;
    let text = statement!(
        "By the coordinator's clock, the transaction of {name} exceeded transaction.timeout.ms ({limit}), so \
         the coordinator aborted it.",
        name = run.name(producer),
        limit = distance(Quantity::TransactionTimeout, change.step, timeout.0.try_into().ok()?)
    );
    let (rule, period) = (
        Mechanism::new(CauseRule::TransactionTimeout, text, [abort.step]),
        Period::ending(abort.at, timeout),
    );
    if let Some(jump) =
        causes::clock_jump(run, abort.process, period, (true, Duration(timeout.0 / 2)))
    {
        return Some(rule.caused_by(Some(jump)));
    }
    let open = before(events, abort.step)
        .find_map(state)
        .and_then(|it| Some(Work::Transaction(*it.partitions.first()?, it.producer.id)));
    let cause = open
        .and_then(|it| explain(run, &it, period))
        .filter(|it| it.id != CauseRule::LongTransaction);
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
                    let text = statement!("The group coordinator rejected the offsets of {name} with {code}, because the \
                         membership of the group had changed (KIP-447).", name = run.name(client), code);
                    let rule = Mechanism::new(CauseRule::StaleGeneration, text, []);
                    return Some(
                        rule.intended("this check keeps two members from committing the same work"),
                    );
                }
                if code == ErrorCode::InvalidTransactionTimeout {
                    let setting = catalog::TRANSACTION_LIMIT
                        .to(run.producer_config(client)?.transaction_timeout.as_millis());
                    return Some(
                        Mechanism::new(
                            CauseRule::TransactionTimeoutLimit,
                            "The producer's transaction.timeout.ms exceeds the brokers' \
                             transaction.max.timeout.ms. A Java application gets this error once, \
                             but the simulated application keeps retrying.",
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
                let waited = || explain(run, &Work::Call(client), run.period(call, Some(event)));
                // A failed send also fails the later calls of its transaction.
                let earlier = Period::ending(
                    event.at,
                    run.producer_config(client).map_or(MIN_WAIT, |it| it.delivery_timeout),
                );
                let recorded = || longest_reason(run, &Work::Call(client), run.period(call, Some(event)));
                decision.or_else(waited).or_else(|| pending_work(run, client, earlier)).or_else(recorded)
            });
        }
        let name = run.name(client);
        let failed =
            Counted::events(&["TransactionReturned"]).by([client]).with(Filter::Error(None));
        let incidents = cases.incidents(Harm::FailedSends, &name, failed, |count| {
            statement!("{calls} of {name} failed", calls = count.of("transactional call"), name)
        });
        let impact_kind = Some(Harm::FailedCalls);
        found.extend(incidents.map(|incident| Incident { impact_kind, ..incident }));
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
            ApiKey::Produce => (CauseRule::LateWrite, "A delayed Produce request arrived during the producer's next transaction, and its records became \
             part of that transaction."),
            ApiKey::EndTxn => (CauseRule::LateEnd, "A delayed EndTxn request arrived during the producer's next transaction, and ended it halfway."),
            _ => return None,
        };
        Some(
            Mechanism::new(rule, text, [event.step, next.step])
                .with_steps(run.fault_start(fault, event))
        )
    })
}

/// Explains what held up a producer's calls or writes during a period.
fn pending_work(run: &Run<'_>, producer: ProcessId, period: Period) -> Option<Mechanism> {
    let writes = run.index.sends.iter().map(|(partition, _)| Work::Write(producer, partition));
    writes.chain([Work::Call(producer)]).find_map(|work| explain(run, &work, period))
}
