//! Lists the periods in which producers or partitions made no progress, and follows each one to the
//! things that the client depends on.

use std::cmp::Reverse;

use super::recorded_waits::StalledWrite;
use super::run::{Run, after, fraction, is_end, seconds, within};
use super::waits::{MIN_WAIT, Period, Wait, explain};
use super::{
    Incident, IncidentKind, Mechanism, causes, partition_waits, quorum, sends, transactions,
};
use crate::error::ErrorCode;

use crate::event::{
    Acks, ApiKey, ClientFact, ControllerFact, CrashKind, Event, Fact, LogFact, NetworkFact,
    WorldFact, counted, event_at, is_internal,
};
use crate::ids::{ProcessId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::time::{Duration, Instant};
use crate::trial::remedies::catalog;

/// The number of waits of each client or group that are explained. Shorter ones are not listed.
const WAITS_MAX: usize = 12;

#[derive(Clone, Copy)]
pub(super) struct Stall {
    pub partition: TopicPartition,
    pub period: Period,
}

/// Explains the longest stalls. Overlapping stalls with the same rules are one incident.
pub(super) fn explain_longest(
    run: &Run<'_>,
    mut stalls: Vec<Stall>,
    explain_one: impl Fn(&Stall) -> Option<Mechanism>,
    describe: impl Fn(&str, Period, Option<Mechanism>) -> Incident,
) -> Vec<Incident> {
    stalls.retain(|stall| stall.period.length() >= MIN_WAIT);
    stalls.stable_sort_by_key(|stall| Reverse(stall.period.length()));
    let (mut found, mut explained) =
        (Vec::<(Stall, Option<Mechanism>, SortedSet<TopicPartition>)>::new(), 0);
    for stall in stalls {
        let overlaps = |other: &Stall| other.period.intersection(stall.period).is_some();
        let ends_together = |other: &Stall| {
            other.period.to.0.abs_diff(stall.period.to.0) * 10 < stall.period.length().0
        };
        if let Some((.., partitions)) = found.iter_mut().find(|(other, ..)| {
            overlaps(other) && (ends_together(other) || other.partition == stall.partition)
        }) {
            partitions.insert(stall.partition);
        } else if explained < WAITS_MAX {
            explained += 1;
            let (mechanism, partition) = (explain_one(&stall), stall.partition);
            match found.iter_mut().find(|(other, found, _)| {
                overlaps(other)
                    && found.as_ref().map(|it| it.rule) == mechanism.as_ref().map(|it| it.rule)
            }) {
                Some((.., partitions)) => _ = partitions.insert(partition),
                None => found.push((stall, mechanism, [partition].into())),
            }
        }
    }
    found.retain(|(stall, mechanism, _)| !is_routine(run, mechanism.as_ref(), stall.period));
    let incident = |(Stall { partition, period }, mechanism, all): (
        Stall,
        Option<Mechanism>,
        SortedSet<TopicPartition>,
    )| {
        let mut incident = describe(&run.partition_name(partition), period, mechanism);
        if incident.kind == IncidentKind::StalledWrites {
            let mut producers = run.scenario.producers.iter().map(|spec| &spec.setup);
            let producer = producers.find(|setup| setup.name == incident.subject);
            incident.stalled_write =
                producer.map(|it| StalledWrite { producer: it.process, partition });
        }
        incident.subjects = all.iter().map(|partition| (*partition).into()).collect();
        if all.len() > 1 {
            incident.symptom +=
                &format!(" At least {} waited too.", counted(all.len() - 1, "other partition"));
        }
        if incident.mechanism.is_some() {
            return incident;
        }
        let lists = [&run.index.metadata, &run.index.reads, &run.index.sends];
        incident.with_evidence(
            lists
                .into_iter()
                .flat_map(|list| within(list.get(partition), period).take(2))
                .map(|event| event.step),
        )
    };
    found.into_iter().map(incident).collect()
}

/// Returns whether a wait belongs to the normal start of a cluster or of a group.
pub(super) fn is_routine(run: &Run<'_>, mechanism: Option<&Mechanism>, period: Period) -> bool {
    let is_undisturbed = || {
        run.index.faults.iter().all(|(_, events)| events.iter().all(|event| event.at >= period.to))
    };
    let defaults = crate::config::BrokerConfig::of(run.scenario.profile);
    let is_short = period.length().0 <= defaults.group_initial_rebalance_delay.0 * 3 + MIN_WAIT.0;
    is_short
        && mechanism.map_or_else(
            || period.from.0 <= defaults.broker_session_timeout.0 && is_undisturbed(),
            |found| {
                found.rules().all(|rule| {
                    ["initial-rebalance-delay", "missing-internal-topic"].contains(&rule)
                })
            },
        )
}

/// Returns the time at which a leader stored the oldest record that a producer was waiting for.
fn appended(
    run: &Run<'_>,
    producer: ProcessId,
    partition: TopicPartition,
    period: Period,
) -> Option<Instant> {
    let mut pending = SortedMap::new();
    for event in within(run.index.sends.get(partition), Period::new(Instant::ZERO, period.from))
        .filter(|it| it.process == producer)
    {
        match &event.fact {
            Fact::Client(ClientFact::SendInvoked { send, record, .. }) => {
                pending.insert(*send, (event.step, record.digest));
            }
            Fact::Client(
                ClientFact::SendAcknowledged { send, .. }
                | ClientFact::SendFailed { send, .. }
                | ClientFact::SendUnknown { send, .. },
            ) => {
                pending.remove(send);
            }
            _ => {}
        }
    }
    let (sent, digest) = *pending.values().next()?;
    let append = after(run.index.logs.get(partition), sent).find(|event| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
            batch.records.iter().any(|it| it.digest == digest)
        }
        _ => false,
    });
    Some(append?.at)
}

/// Adds everything that can keep a producer from receiving an acknowledgment.
pub(super) fn write_blockers(
    run: &Run<'_>,
    wait: &mut Wait,
    producer: ProcessId,
    partition: TopicPartition,
) {
    causes::process(run, wait, producer);
    partition_waits::leadership(
        run,
        wait,
        partition,
        &[producer],
        &[ApiKey::Produce, ApiKey::Metadata, ApiKey::InitProducerId],
    );
    let first = run.index.sends.get(partition).iter().find(|event| event.process == producer);
    if first.is_some_and(|event| {
        matches!(&event.fact, Fact::Client(ClientFact::SendInvoked { acks: Acks::All, .. }))
    }) {
        // A transactional batch first waits for its coordinator, and only then for the followers.
        let is_transactional =
            run.producer_config(producer).is_some_and(|it| it.transactional_id.is_some());
        let since = if is_transactional {
            appended(run, producer, partition, wait.period).unwrap_or(run.end)
        } else {
            Instant::ZERO
        };
        partition_waits::replication_since(run, wait, partition, since);
    }
    deleted_topic(run, wait, partition);
    let Some(config) = run.producer_config(producer) else { return };
    if let Some(id) = config.transactional_id.as_deref() {
        transactions::coordinator(run, wait, id, &[producer]);
    }
    let (name, period) = (run.name(producer), wait.period);
    if config.enable_idempotence
        && run
            .index
            .clients
            .get(producer)
            .iter()
            .find(|event| matches!(&event.fact, Fact::Client(ClientFact::ProducerIdSet { .. })))
            .is_none_or(|event| event.at > period.from)
    {
        wait.depend(
            period,
            |wait| quorum::outages(run, wait),
            |cause| {
                Mechanism::new(
                    "producer-id",
                    "An idempotent producer first needs a producer ID, which the controller \
                     allocates.",
                    [],
                )
                .and(Some(cause))
            },
        );
    }
    // A full batch leaves before linger.ms has passed.
    let is_late = |at: Instant| at.since(period.from).0 * 10 >= config.linger.0 * 9;
    if config.linger.0 * 10 < MIN_WAIT.0
        || appended(run, producer, partition, period).is_none_or(is_late)
    {
        wait.add(Period::starting(period.from, config.linger), |_| {
            let text = format!("{name} held its batch for linger.ms ({}).", seconds(config.linger));
            Mechanism::new("linger", text, []).with_fix(
                run.for_producer(producer, catalog::LINGER.to(fraction(config.linger, 20))),
            )
        });
    }
    for retry in
        within(run.index.sends.get(partition), period).filter(|event| event.process == producer)
    {
        let Fact::Client(ClientFact::SendRetried { code, .. }) = retry.fact else { continue };
        wait.add_failure(retry.at, code);
        if code == ErrorCode::MessageTooLarge {
            wait.add(Period::starting(retry.at, MIN_WAIT), |_| {
                sends::size_limit(run, producer, Some(partition)).with_steps([retry.step])
            });
        }
    }
    if let Some(jump) = causes::clock_jump(
        run,
        producer,
        period.widened(MIN_WAIT),
        (false, Duration(period.length().0 / 2)),
    ) {
        wait.add(period, |_| jump);
    }
    unnoticed_election(run, wait, producer, partition);
}

/// Adds the periods in which a client still waited for a former leader that neither responded nor
/// closed the connection.
pub(super) fn unnoticed_election(
    run: &Run<'_>,
    wait: &mut Wait,
    client: ProcessId,
    partition: TopicPartition,
) {
    let consumer = run.consumer(client).map(|spec| spec.setup.config.request_timeout);
    let Some(timeout) =
        consumer.or(run.producer_config(client).map(|config| config.request_timeout))
    else {
        return;
    };
    let relevant = Period::new(wait.period.widened(timeout).from, wait.period.to);
    for election in within(run.index.replicas.get(partition), relevant) {
        let Fact::Controller(ControllerFact::LeaderElected {
            from: Some(old),
            leader: Some(_),
            ..
        }) = election.fact
        else {
            continue;
        };
        let old = ProcessId::Broker(old);
        let text = format!(
            "{} kept waiting for the former leader {}, because a client abandons a silent broker \
             only after request.timeout.ms ({}), another timeout or a metadata refresh.",
            run.name(client),
            run.name(old),
            seconds(timeout)
        );

        let rule = Mechanism::new("request-timeout", text, [election.step])
            .leading()
            .with_fix(run.for_client(client, catalog::REQUEST_TIMEOUT.to(fraction(timeout, 6))));
        let recent =
            Period::ending(election.at, run.scenario.cluster.config.broker_session_timeout);
        if let Some(cause) = explain(recent, |wait| {
            causes::link(run, wait, (client, old), &[]);
            partition_waits::replica(run, wait, partition, old);
        }) && cause.rule != "shutdown"
            && (!is_internal(&run.topic_name(partition)) || !closes_connections(run, &cause))
        {
            // A later event of the client shows that it had already found the new leader.
            let lists = [&run.index.sends, &run.index.reads];
            let has_moved = lists.iter().any(|list| {
                election.at < wait.period.from
                    && within(list.get(partition), Period::new(election.at, wait.period.from)).any(
                        |event| {
                            event.process == client
                                && matches!(
                                    event.fact,
                                    Fact::Client(ClientFact::SendAcknowledged { .. })
                                        | Fact::Client(ClientFact::PollReturned { .. })
                                )
                        },
                    )
            });
            if !has_moved {
                wait.add(Period::starting(election.at, timeout), |_| rule.caused_by(Some(cause)));
            }
        }
    }
}

/// Returns whether a broker failed in a way that its clients notice immediately.
fn closes_connections(run: &Run<'_>, cause: &Mechanism) -> bool {
    let mut events = cause.steps.iter().filter_map(|step| event_at(run.events, *step));
    events.any(|event| {
        is_end(event)
            && !matches!(
                event.fact,
                Fact::World(WorldFact::ProcessCrashed { kind: CrashKind::Power, .. })
            )
    })
}

pub(super) fn deleted_topic(run: &Run<'_>, wait: &mut Wait, partition: TopicPartition) {
    if let Some(deletion) = run.index.control.iter().find(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::TopicDeleted { topic, .. })
                if *topic == partition.topic
        )
    }) {
        wait.add(run.period(deletion, None), |_| {
            Mechanism::new(
                "deleted-topic",
                format!("The topic {} had been deleted.", run.topic_name(partition)),
                [deletion.step],
            )
        });
    }
}

/// Adds the periods in which a client could use none of the brokers.
pub(super) fn bootstrap(run: &Run<'_>, wait: &mut Wait, client: ProcessId) {
    let why = |broker| {
        explain(wait.period, |wait| {
            causes::link(run, wait, (client, broker), &[ApiKey::Metadata]);
            causes::process(run, wait, broker);
        })
    };
    let brokers = || run.scenario.cluster.broker_ids().map(ProcessId::Broker);
    if let Some(cause) =
        brokers().map(why).collect::<Option<Vec<_>>>().and_then(|mut all| all.pop())
    {
        wait.add(wait.period, |_| {
            Mechanism::new(
                "no-broker",
                format!("{} could get metadata from no broker.", run.name(client)),
                [],
            )
            .and(Some(cause))
        });
    }
    for broker in brokers() {
        let is_rejection = |event: &&Event| {
            matches!(
                event.fact,
                Fact::Network(NetworkFact::LoginRefused { .. })
                    | Fact::Network(NetworkFact::TokenRefused { .. })
                    | Fact::Network(NetworkFact::AccessDenied { .. })
                    | Fact::Network(NetworkFact::CertificateRefused { .. })
            )
        };
        for event in within(run.index.link(client, broker), wait.period.widened(MIN_WAIT))
            .filter(is_rejection)
        {
            wait.add(run.period(event, Some(event)).widened(MIN_WAIT), |_| {
                causes::link_failure(run, event, (client, broker))
            });
        }
    }
}

/// Returns the periods in which each producer had sent records to a partition but received no
/// acknowledgment.
fn write_stalls(run: &Run<'_>, partition: TopicPartition) -> Vec<(ProcessId, Period)> {
    let (mut found, mut producers) =
        (Vec::new(), SortedMap::<ProcessId, (SortedSet<_>, Period, Instant)>::new());
    let closed = |(pending, period, end): &(SortedSet<_>, Period, Instant)| {
        if pending.is_empty() { *period } else { Period::new(period.from, *end) }
    };
    for event in run.index.sends.get(partition) {
        let start = || {
            (
                SortedSet::new(),
                Period::new(event.at, event.at),
                run.period(
                    event,
                    after(run.index.processes.get(event.process), event.step)
                        .find(|event| is_end(event)),
                )
                .to,
            )
        };
        let state = producers.entry(event.process).or_insert_with(start);
        // A producer that has no pending send and sends nothing for a while is not waiting.
        if event.at > state.2
            || (state.0.is_empty() && event.at.since(state.1.to) >= state.1.length())
        {
            found.push((event.process, closed(&std::mem::replace(state, start()))));
        }
        let (pending, period, _) = state;
        match event.fact {
            Fact::Client(ClientFact::SendInvoked { send, .. }) => _ = pending.insert(send),
            Fact::Client(ClientFact::SendAcknowledged { send, .. }) => {
                found.push((event.process, Period::new(period.from, event.at)));
                while pending.first().is_some_and(|first| *first <= send) {
                    pending.pop_first();
                }
                *period = Period::new(event.at, event.at);
            }
            Fact::Client(ClientFact::SendFailed { send, .. })
            | Fact::Client(ClientFact::SendUnknown { send, .. })
            | Fact::Client(ClientFact::SendMoved { send, .. }) => {
                pending.remove(&send);
                period.to = event.at;
            }
            _ => {}
        }
        found.pop_if(|(_, period)| period.length() < MIN_WAIT);
    }
    // An external client can close its connection without an event for its pending sends.
    found.extend(
        producers
            .iter()
            .filter(|(producer, _)| run.producer_config(**producer).is_some())
            .map(|(producer, state)| (*producer, closed(state))),
    );
    found.retain(|(_, period)| period.length() >= MIN_WAIT);
    found
}

/// Adds the periods in which one of a producer's sends was stalled.
pub(super) fn pending_writes(run: &Run<'_>, wait: &mut Wait, producer: ProcessId) {
    for stall in by_producer(run, producer) {
        wait.depend(
            stall.period,
            |wait| write_blockers(run, wait, producer, stall.partition),
            |cause| cause,
        );
    }
}

fn by_producer(run: &Run<'_>, producer: ProcessId) -> Vec<Stall> {
    let in_partition = |partition| {
        write_stalls(run, partition)
            .into_iter()
            .map(move |(producer, period)| (producer, Stall { partition, period }))
    };
    let all = run.write_stalls.get_or_init(|| {
        run.index.sends.iter().flat_map(|(partition, _)| in_partition(partition)).collect()
    });
    all.iter().filter(|(other, _)| *other == producer).map(|(_, stall)| *stall).collect()
}

/// Adds the periods in which an application waited for its output records or its transaction.
pub(super) fn output(run: &Run<'_>, wait: &mut Wait, application: ProcessId) {
    let describe = |cause| {
        Mechanism::new(
            "blocked-output",
            format!("{} waited for the write or the commit of its output.", run.name(application)),
            [],
        )
        .and(Some(cause))
    };
    wait.depend(wait.period, |wait| pending_writes(run, wait, application), describe);
    for (call, period) in transactions::slow_calls(run, application) {
        wait.depend(period, |wait| transactions::call_blockers(run, wait, call), describe);
    }
}

pub(super) fn writes(run: &Run<'_>) -> Vec<Incident> {
    let mut found = Vec::new();
    for summary in &run.summary.producers {
        let (name, count) = (&summary.client, found.len());
        let Some(producer) = run.process(name) else { continue };
        let incident = |period, symptom, mechanism| {
            Incident::lasting(IncidentKind::StalledWrites, name, period, symptom, mechanism)
        };
        let why = |stall: &Stall| {
            explain(stall.period, |wait| {
                write_blockers(run, wait, producer, stall.partition);
                bootstrap(run, wait, producer);
            })
        };
        found.extend(explain_longest(
            run,
            by_producer(run, producer),
            why,
            |partition, period, mechanism| {
                incident(
                    period,
                    format!("{name} received no acknowledgment from {partition} {period}."),
                    mechanism,
                )
            },
        ));
        for (call, period) in transactions::slow_calls(run, producer) {
            let Fact::Client(ClientFact::TransactionCalled { call: method, .. }) = call.fact else {
                continue;
            };
            let mechanism = explain(period, |wait| transactions::call_blockers(run, wait, call));
            let is_listed = found.iter().skip(count).any(|other| {
                other
                    .period
                    .intersection(period)
                    .is_some_and(|both| both.length().0 * 2 > period.length().0)
            });
            if !is_listed && !is_routine(run, mechanism.as_ref(), period) {
                found.push(
                    incident(
                        period,
                        format!("{name} was blocked in {} {period}.", method.text()),
                        mechanism,
                    )
                    .with_evidence([call.step]),
                );
            }
        }
        let (start, slowest) =
            (Period::from(summary.without_sends), Period::from(summary.longest_send));
        if start.length() >= MIN_WAIT
            && let Some(cause) = explain(start, |wait| bootstrap(run, wait, producer))
        {
            found.push(incident(start, format!("{name} could send nothing {start}."), Some(cause)));
        }
        if found.len() == count && slowest.length() >= MIN_WAIT {
            let mut partitions = run.index.sends.iter().filter(|(_, events)| {
                within(events, Period::new(slowest.from, slowest.from))
                    .any(|event| event.process == producer)
            });
            let mechanism =
                partitions.find_map(|(partition, _)| why(&Stall { partition, period: slowest }));
            if !is_routine(run, mechanism.as_ref(), slowest) {
                found.push(incident(
                    slowest,
                    format!("A send of {name} waited {slowest}."),
                    mechanism,
                ));
            }
        }
    }
    found
}

/// Lists the partitions without a leader and the replicas that did not return to the ISR.
pub(super) fn partitions(run: &Run<'_>) -> Vec<Incident> {
    let longest = run.summary.topics.iter().filter_map(|topic| {
        Some(Stall {
            partition: run.partition(&topic.partition)?,
            period: topic.without_leader.into(),
        })
    });
    let mut stalls: Vec<Stall> = longest.collect();
    for (partition, _) in run.index.metadata.iter() {
        let states = run.states(partition, Period::new(Instant::ZERO, run.end));
        stalls.extend(
            states
                .iter()
                .filter(|state| state.leader.is_none())
                .map(|state| Stall { partition, period: state.period }),
        );
    }
    let is_used = |id| !(run.index.sends.get(id).is_empty() && run.index.reads.get(id).is_empty());
    // An internal topic matters only through the clients that wait for it.
    stalls.retain(|stall| !is_internal(&run.topic_name(stall.partition)));
    let why = |stall: &Stall| {
        explain(stall.period, |wait| {
            partition_waits::leadership(run, wait, stall.partition, &[], &[]);
        })
    };
    let mut found = explain_longest(run, stalls, why, |name, period, mechanism| {
        Incident::lasting(
            IncidentKind::NoLeader,
            name,
            period,
            format!("{name} had no leader {period}."),
            mechanism,
        )
    });
    for incident in &mut found {
        let mut partitions = incident.subjects.iter().filter_map(|subject| subject.partition);
        incident.is_minor = !run.summary.producers.is_empty() && !partitions.any(is_used);
    }
    for replicas in &run.summary.health.out_of_sync {
        let Some((broker, partition)) = run
            .process(&replicas.broker)
            .zip(replicas.partitions.first().and_then(|name| run.partition(name)))
        else {
            continue;
        };
        let symptom = format!(
            "{} was still outside the ISR of {} when the run ended.",
            replicas.broker,
            counted(replicas.partitions.len(), "partition")
        );
        let period = Period::ending(run.end, replicas.length);
        let (kind, cause) = (
            IncidentKind::UnderReplicated,
            partition_waits::out_of_sync(run, partition, broker, period),
        );
        let partitions = replicas.partitions.iter().filter_map(|name| run.partition(name));
        found.push(Incident {
            subjects: partitions.map(Into::into).collect(),
            ..Incident::lasting(kind, &replicas.broker, period, symptom, cause)
        });
    }
    let mut late = run.verdict.violations.iter().filter(|it| it.kind.0 == "incomplete-isr");
    found.extend(late.find_map(|it| late_replica(run, it.subject.partition?, it.at)));
    found
}

/// Describes a replica that returned to the ISR only after its deadline.
fn late_replica(run: &Run<'_>, partition: TopicPartition, deadline: Instant) -> Option<Incident> {
    let states = run.states(partition, Period::new(Instant::ZERO, run.end));
    let (earlier, later) = states.split_at(states.partition_point(|it| it.change.at <= deadline));
    let (overdue, last) = (earlier.last()?.facts, later.last()?.facts);
    let mut replicas = overdue.replicas.iter().copied();
    let id = replicas.find(|id| !overdue.isr.contains(*id) && last.isr.contains(*id))?;
    let left = earlier.iter().rev().take_while(|it| !it.facts.isr.contains(id)).last()?;
    let returned = later.iter().find(|it| it.facts.isr.contains(id))?;
    let (broker, period) = (ProcessId::Broker(id), Period::new(left.change.at, returned.change.at));
    let name = run.verdict.names.partition(partition);
    let symptom = format!("{id} was outside the ISR of {name} {period}.");
    let cause = partition_waits::out_of_sync(run, partition, broker, period);
    Some(Incident {
        subjects: std::iter::once(partition.into()).collect(),
        ..Incident::lasting(IncidentKind::UnderReplicated, &id.to_string(), period, symptom, cause)
    })
}
