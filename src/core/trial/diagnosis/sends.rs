//! Explains why a producer's records failed, were stored twice, were stored out of order, or piled
//! up in one partition.

use super::cases::{Cases, location};
use super::period::Period;
use super::rules::CauseRule;
use super::run::{Run, after, before, within};
use super::statement::{Name, percentage, setting, time_setting};
use super::waits::{Work, explain, longest_reason, queueing};
use super::{Incident, Mechanism, causes, retention, stalls, symptoms, transactions};
use crate::check::{CheckId, Harm};
use crate::error::ErrorCode;
use crate::event::{
    ClientFact, ControllerFact, Event, Fact, LogFact, NetworkFact, ReplicaFact, event_at,
};
use crate::ids::{ProcessId, Step, TopicPartition};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use crate::trace::history::History;
use crate::trial::claims::{Counted, Filter, Occurrence, SettingOwner};
use crate::trial::remedies::{Target, catalog};
use crate::trial::verdict::Standing;

/// Lists the failed sends of the simulated producers. An external producer has an event for each
/// attempt instead.
pub(super) fn failures(run: &Run<'_>) -> Vec<Incident> {
    let mut cases = SortedMap::<(ProcessId, ErrorCode), Cases>::new();
    let has_failures = run.verdict.impact().total(Harm::FailedSends) > 0;
    for (partition, events) in run.index.sends.iter().filter(|_| has_failures) {
        let mut origins = SortedMap::new();
        for event in events {
            match event.fact {
                // A permanent error has the same cause even if other records succeed in between.
                Fact::Client(ClientFact::SendAcknowledged { .. }) => {
                    origins.retain(|(process, code): &(ProcessId, ErrorCode), _| {
                        *process != event.process || !code.is_retriable()
                    });
                }
                // An abort drops the records that the producer has not sent yet.
                Fact::Client(ClientFact::SendFailed {
                    code: ErrorCode::TransactionAbortable,
                    ..
                }) if transactions::is_aborting(run, event) => {}
                Fact::Client(ClientFact::SendFailed { send, code, .. })
                | Fact::Client(ClientFact::SendUnknown { send, code, .. })
                    if run.producer_config(event.process).is_some() =>
                {
                    let origin = origins.entry((event.process, code)).or_insert(event);
                    if code.is_retriable() && has_new_cause(run, [origin, event]) {
                        *origin = event;
                    }
                    let origin = origin.step;
                    cases.entry((event.process, code)).or_default().add(
                        run,
                        (origin, event),
                        1,
                        || {
                            let sent = before(events, event.step).find(|sent| {
                                sent.process == event.process
                                    && matches!(
                                        sent.fact,
                                        Fact::Client(ClientFact::SendInvoked { send: id, .. })
                                            if id == send
                                    )
                            })?;
                            Some(
                                permanent_error(run, event, code, Some(partition))
                                    .or_else(|| {
                                        temporary_error(run, (sent, event), code, partition)
                                    })?
                                    .with_steps([sent.step]),
                            )
                        },
                    );
                }
                _ => {}
            }
        }
    }
    for (process, events) in run.index.clients.iter() {
        let mut origins = SortedMap::new();
        // The client summary omits the records with which the recovery phase tests the producer.
        let name = run.verdict.names.process(process);
        let summary = run.summary.producers.iter().find(|producer| producer.client == name);
        let mut remaining = summary.map(|producer| producer.failed.clone()).unwrap_or_default();
        for event in events {
            let Fact::Client(ClientFact::SendRefused { code, .. }) = event.fact else { continue };
            let Some(count @ 1..) = remaining.get_mut(&code) else { continue };
            *count -= 1;
            let origin = *origins.entry(code).or_insert(event.step);
            cases.entry((process, code)).or_default().add(run, (origin, event), 1, || {
                permanent_error(run, event, code, None).or_else(|| blocked(run, event))
            });
        }
    }
    let mut found = Vec::new();
    for ((process, code), cases) in cases {
        let name = run.name(process);
        let failed = Counted::events(&["SendFailed", "SendUnknown", "SendRefused"])
            .by([process])
            .with(Filter::Error(Some(code)));
        found.extend(cases.incidents(Harm::FailedSends, &name, failed, |count| {
            statement!("{sends} of {name} ended with {code}", sends = count.of("send"), name, code)
        }));
    }
    found
}

/// Returns whether a fault fired between the sends of two failures.
fn has_new_cause(run: &Run<'_>, failures: [&Event; 2]) -> bool {
    let Some(config) = run.producer_config(failures[0].process) else { return false };
    let [earlier, later] = failures
        .map(|it| run.latest_faults(Period::ending(it.at, config.delivery_timeout).from).next());
    earlier != later
}

fn own_partitions(run: &Run<'_>, producer: ProcessId) -> Vec<TopicPartition> {
    run.index
        .sends
        .iter()
        .filter(|(_, events)| events.iter().any(|event| event.process == producer))
        .map(|(partition, _)| partition)
        .collect()
}

/// Explains a send that the producer could not queue within `max.block.ms`.
fn blocked(run: &Run<'_>, failure: &Event) -> Option<Mechanism> {
    let producer = failure.process;
    let config = run.producer_config(producer)?;
    let period = Period::ending(failure.at, config.max_block.max(Duration::from_millis(100)));
    let mut partitions = own_partitions(run, producer).into_iter();
    let cause = explain(run, &Work::Send(producer), period).or_else(|| {
        partitions.find_map(|it| {
            explain(run, &Work::Write(producer, it), period)
                .or_else(|| stalls::deleted_topic(run, it))
        })
    });
    let text = "A send fails if the producer lacks the topic's metadata, or space in its buffer, for max.block.ms.";
    let longer =
        run.for_producer(producer, catalog::MAX_BLOCK.to(run.scenario.duration.as_millis()));
    let rule =
        Mechanism::new(CauseRule::MaxBlock, text, [failure.step]).with_fallback(longer.into());
    Some(match cause {
        Some(cause) if cause.has_rule(CauseRule::BufferFull) => cause.and(Some(rule)),
        cause => rule.caused_by(cause),
    })
}

fn size_limit(run: &Run<'_>, failure: &Event, partition: Option<TopicPartition>) -> Mechanism {
    let Event { process: producer, at, .. } = *failure;
    let Some(config) = run.producer_config(producer) else {
        return Mechanism::new(CauseRule::SizeLimit, "The batch exceeded max.message.bytes.", []);
    };
    // A record that the producer rejects has no event with its content.
    let spec = run.scenario.producers.iter().find(|spec| spec.setup.process == producer);
    let values = spec.iter().flat_map(|spec| &spec.sends).filter_map(|(_, it)| it.value.as_ref());
    let load = spec.and_then(|spec| spec.load.as_ref()).map(|load| u64::from(load.value_bytes));
    let largest = values.map(|value| value.len() as u64).chain(load).max().unwrap_or(0);
    // The limits also count the key and the headers of the record and of its batch.
    let size = (largest + largest / 16).max(1).next_multiple_of(1 << 20);
    let request = u64::from(config.max_request_size);
    let limit = partition.map(|it| u64::from(run.topic_config(it, at).max_message_bytes));
    let owner = SettingOwner::Producer(producer);
    let text = match partition.zip(limit).filter(|(_, limit)| *limit < request && largest < request)
    {
        Some((partition, limit)) => statement!(
            "The batch exceeded the topic's max.message.bytes ({limit}), which is below the \
             producer's max.request.size.",
            limit = setting(SettingOwner::Topic(partition.topic, at), "max.message.bytes", limit)
        ),
        None if config.buffer_memory < request => statement!(
            "The record exceeded the producer's buffer.memory ({limit}).",
            limit = setting(owner, "buffer.memory", config.buffer_memory)
        ),
        None => statement!(
            "The record exceeded the producer's max.request.size ({limit}).",
            limit = setting(owner, "max.request.size", request)
        ),
    };
    let topic = partition
        .map(|it| run.topic_name(it).into_owned())
        .or(spec.map(|spec| spec.setup.topic.clone()));
    let on_topic = topic.map(|topic| catalog::MESSAGE_SIZE.to(size).on(&Target::Topic(topic)));
    let entries = [catalog::REQUEST_SIZE, catalog::BUFFER_MEMORY].into_iter();
    let on_producer = entries.flat_map(|entry| run.for_producer(producer, entry.to(size)));
    let rule = Mechanism::new(CauseRule::SizeLimit, text, []).with_fix(on_producer.chain(on_topic));
    let original = partition.map(|it| run.topic_config(it, Instant::ZERO).max_message_bytes);
    if limit < original.map(u64::from) {
        return rule.with_advice("Restore the topic's earlier max.message.bytes.");
    }
    rule
}

fn permanent_error(
    run: &Run<'_>,
    failure: &Event,
    code: ErrorCode,
    partition: Option<TopicPartition>,
) -> Option<Mechanism> {
    let producer = failure.process;
    let recent = run
        .scenario
        .cluster
        .broker_ids()
        .map(ProcessId::Broker)
        .flat_map(|broker| before(run.index.link(producer, broker), failure.step).take(8));
    let mut rejections = recent.filter(|event| match event.fact {
        Fact::Network(NetworkFact::RequestRefused { code: injected, .. }) => {
            injected == code && !code.is_retriable()
        }
        Fact::Network(NetworkFact::AccessDenied { .. }) => {
            code.name().ends_with("AUTHORIZATION_FAILED")
        }
        Fact::Network(NetworkFact::LoginRefused { .. })
        | Fact::Network(NetworkFact::TokenRefused { .. }) => {
            code == ErrorCode::SaslAuthenticationFailed
        }
        _ => false,
    });
    if let Some(rejection) = rejections.next() {
        return Some(causes::link_failure(run, rejection, (producer, rejection.process)));
    }
    match code {
        ErrorCode::MessageTooLarge => Some(size_limit(run, failure, partition)),
        ErrorCode::InvalidTimestamp => {
            let config = run.topic_config(partition?, failure.at);
            let limits = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"]
                .into_iter()
                .filter_map(|key| {
                    let millis = config.get(key)?.parse::<u32>().ok()?;
                    let owner = SettingOwner::Topic(partition?.topic, failure.at);
                    let limit = time_setting(owner, key, Duration::from_millis(millis.into()));
                    Some(statement!("{key} ({limit})", key, limit))
                });
            let limits = limits.reduce(|all, limit| statement!("{all} or {limit}", all, limit));
            let text = statement!(
                "The record's timestamp differed from the leader's clock by more than {limit}.",
                limit = limits.unwrap_or_else(|| "the topic allows".into())
            );
            let clock = [Some(producer), run.state(partition?, failure.at)?.leader]
                .into_iter()
                .flatten()
                .find_map(|process| retention::wrong_clock(run, process, failure));
            Some(
                Mechanism::new(CauseRule::TimestampLimit, text, [])
                    .with_fix(run.for_topic(partition?, catalog::APPEND_TIME))
                    .caused_by(clock),
            )
        }
        ErrorCode::InvalidRecord
            if run.topic_config(partition?, failure.at).cleanup_policy.compact =>
        {
            Some(
                Mechanism::new(
                    CauseRule::MissingKey,
                    "A compacted topic rejects a batch in which a record has no key.",
                    [],
                )
                .with_advice("Give every record a key.")
                .with_fix(run.for_topic(partition?, catalog::DELETE_ONLY)),
            )
        }
        ErrorCode::OutOfOrderSequenceNumber => {
            let expiry = before(run.index.logs.get(partition?), failure.step).find(|event| {
                matches!(&event.fact, Fact::Log(LogFact::ProducersForgotten { .. }))
            })?;
            Some(
                Mechanism::new(
                    CauseRule::ProducerExpiry,
                    "The leader had discarded the producer's sequence numbers after \
                     producer.id.expiration.ms.",
                    [expiry.step],
                )
                .with_fix([catalog::PRODUCER_EXPIRY.to(run.scenario.duration.as_millis())]),
            )
        }
        _ if !code.is_retriable() => transactions::failure(run, failure),
        _ => None,
    }
}

/// Explains why an attempt that was made during `period` was not acknowledged.
fn failed_attempt(
    run: &Run<'_>,
    producer: ProcessId,
    partition: TopicPartition,
    period: Period,
) -> Option<Mechanism> {
    let too_large = within(run.index.sends.get(partition), period).find(|event| {
        event.process == producer
            && matches!(
                event.fact,
                Fact::Client(ClientFact::SendRetried { code: ErrorCode::MessageTooLarge, .. })
            )
    });
    if let Some(retry) = too_large {
        return Some(size_limit(run, retry, Some(partition)).with_steps([retry.step]));
    }
    // Every batch lingers and waits for the followers.
    let is_normal = |cause: &Mechanism| {
        cause.ids().all(|it| [CauseRule::Linger, CauseRule::ReplicaLag].contains(&it))
    };
    explain(run, &Work::Write(producer, partition), period)
        .filter(|cause| !is_normal(cause))
        .or_else(|| {
            let state = run.state(partition, period.from)?;
            let closed = within(run.index.link(producer, state.leader?), period).find(|event| {
                matches!(
                    &event.fact,
                    Fact::Network(NetworkFact::MessageDropped { .. })
                        | Fact::Network(NetworkFact::RequestRefused { .. })
                )
            });
            closed
                .map(|event| {
                    causes::link_failure(run, event, (producer, state.leader.unwrap_or(producer)))
                })
                .or_else(|| {
                    let answered = run.index.sends.get(partition).iter().rfind(|event| {
                        event.at < period.from
                            && event.process == producer
                            && matches!(
                                event.fact,
                                Fact::Client(ClientFact::SendAcknowledged { .. })
                            )
                    })?;
                    let election = within(
                        run.index.replicas.get(partition),
                        Period::new(answered.at, period.to).widened(Duration::from_millis(50)),
                    )
                    .find(|event| {
                        matches!(
                            &event.fact,
                            Fact::Controller(ControllerFact::LeaderElected { .. })
                        )
                    })?;
                    Some(Mechanism::new(
                        CauseRule::LeaderChange,
                        statement!(
                            "The leader of {log} changed.",
                            log = run.partition_name(partition)
                        ),
                        [election.step],
                    ))
                })
        })
}

fn temporary_error(
    run: &Run<'_>,
    (sent, failure): (&Event, &Event),
    code: ErrorCode,
    partition: TopicPartition,
) -> Option<Mechanism> {
    let (producer, name, period) =
        (failure.process, run.name(failure.process), run.period(sent, Some(failure)));
    let config = run.producer_config(producer).filter(|_| code.is_retriable())?;
    let retries = within(run.index.sends.get(partition), period)
        .filter(|event| {
            event.process == producer
                && matches!(event.fact, Fact::Client(ClientFact::SendRetried { .. }))
        })
        .count();
    let has_waited = period.length().0 * 10 >= config.delivery_timeout.0 * 9;
    let jump =
        causes::clock_jump(run, producer, period, (true, Duration(config.delivery_timeout.0 / 2)))
            .filter(|_| !has_waited);
    let recovery = after(run.index.sends.get(partition), failure.step).find(|event| {
        event.process == producer
            && matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }))
    });
    if !has_waited && retries >= config.retries as usize {
        let text = statement!(
            "{code} is a retriable error, but {name} has retries={retries}.",
            code,
            name,
            retries = setting(SettingOwner::Producer(producer), "retries", config.retries)
        );
        // If the error never ends, more retries only make the sends hang.
        let cause = failed_attempt(run, producer, partition, period);
        let is_lasting = recovery.is_none()
            && cause.as_ref().is_some_and(|it| it.has_rule(CauseRule::MinInsyncReplicas));
        let more = (!is_lasting).then(|| run.for_producer(producer, catalog::RETRIES));
        let rule =
            Mechanism::new(CauseRule::Retries, text, []).with_fix(more.into_iter().flatten());
        return Some(rule.caused_by(cause));
    }
    if period.from == period.to {
        return blocked(run, failure);
    }
    let waited = || {
        queueing(run, (producer, partition), period)
            .or_else(|| failed_attempt(run, producer, partition, period))
            .or_else(|| longest_reason(run, &Work::Write(producer, partition), period))
    };
    let cause = match jump {
        Some(jump) => jump,
        None if has_waited => waited()?,
        // The deadline of a batch belongs to its first record.
        None => return waited(),
    };
    let rule = Mechanism::new(
        CauseRule::DeliveryTimeout,
        statement!(
            "{name} abandons a record after delivery.timeout.ms ({limit}).",
            name,
            limit = time_setting(
                SettingOwner::Producer(producer),
                "delivery.timeout.ms",
                config.delivery_timeout
            )
        ),
        [],
    );
    // A longer timeout helps only if the outage ends, or if the responses are merely slow.
    let faults = &run.scenario.faults;
    let has_ended = !faults.is_empty()
        && faults.iter().all(|it| it.lasts.is_some())
        && !cause.has_rule(CauseRule::DeletedTopic);
    let needed = match recovery {
        Some(recovery) => Some(recovery.at.since(sent.at)),
        None => {
            (cause.has_rule(CauseRule::NetworkDelay) || has_ended).then_some(run.end.since(sent.at))
        }
    };
    let timeout = needed.map(|time| {
        run.for_producer(
            producer,
            catalog::DELIVERY_TIMEOUT.to(time.as_millis().div_ceil(1_000) * 2_000),
        )
    });
    Some(cause.and(Some(rule.with_fix(timeout.into_iter().flatten()))))
}

/// Explains a record that was never resent, but that a broker appended after another had led.
fn returning_leader(
    run: &Run<'_>,
    partition: TopicPartition,
    period: Period,
    append: &Event,
) -> Option<Mechanism> {
    let mut leaders = within(run.index.replicas.get(partition), period)
        .filter(|event| matches!(event.fact, Fact::Replica(ReplicaFact::BecameLeader { .. })));
    let other = leaders.find(|event| event.process != append.process)?;
    let back = leaders.rfind(|event| event.process == append.process)?;
    let [first, second] = [back, other].map(|event| run.name(event.process));
    let text = statement!(
        "The request to {first} was still pending while {second} led the partition, and {first} \
         handled it after becoming the leader.",
        first,
        second
    );
    Some(Mechanism::new(CauseRule::ReturningLeader, text, [other.step, back.step]))
}

/// Explains a record that a retry duplicated or reordered.
fn retry(
    run: &Run<'_>,
    partition: TopicPartition,
    (sent, append): (&Event, &Event),
    consequence: &'static str,
    check: &str,
) -> Option<Mechanism> {
    let (producer, name) = (sent.process, run.name(sent.process));
    let config = run.producer_config(producer)?;
    if config.enable_idempotence {
        let expiry = within(run.index.logs.get(partition), run.period(sent, Some(append)))
            .find(|event| matches!(&event.fact, Fact::Log(LogFact::ProducersForgotten { .. })));
        let expired = expiry.map(|expiry| {
            Mechanism::new(
                CauseRule::ProducerExpiry,
                "The retry arrived after the leader had discarded the producer's sequence numbers \
                 (producer.id.expiration.ms).",
                [sent.step, expiry.step],
            )
            .with_fix([catalog::PRODUCER_EXPIRY.to(run.scenario.duration.as_millis())])
        });
        return expired.or_else(|| {
            run.verdict
                .violations
                .iter()
                .filter(|violation| {
                    violation.check == check && violation.subject.partition == Some(partition)
                })
                .find_map(symptoms::excuse)
        });
    }
    let period = run.period(sent, Some(append));
    let sends = run.index.sends.get(partition);
    let own_id = |event: &Event| match event.fact {
        Fact::Client(ClientFact::SendInvoked { send, .. }) if event.process == producer => {
            Some(send)
        }
        _ => None,
    };
    let is_own_retry = |event: &&Event| match event.fact {
        _ if event.process != producer => false,
        Fact::Client(ClientFact::SendRetried { first, records, .. }) => {
            let earlier = std::iter::once(sent).chain(before(sends, sent.step)).filter_map(own_id);
            earlier.take(records as usize).any(|id| id == first)
        }
        Fact::Client(ClientFact::SendUnknown { send, .. }) => Some(send) == own_id(sent),
        _ => false,
    };
    let (rule, cause) = match within(sends, period).find(is_own_retry) {
        Some(retry) => {
            let action = if matches!(retry.fact, Fact::Client(ClientFact::SendRetried { .. })) {
                "resent"
            } else {
                "abandoned"
            };
            let rule = Mechanism::new(
                CauseRule::RetryWithoutIdempotence,
                statement!(
                    "{name} {action} a batch for which it had no acknowledgment. {consequence}",
                    name,
                    action,
                    consequence
                )
                .given_setting(
                    SettingOwner::Producer(producer),
                    "enable.idempotence",
                    "false",
                ),
                [sent.step, retry.step],
            );
            let has_timed_out = matches!(
                retry.fact,
                Fact::Client(ClientFact::SendRetried { code: ErrorCode::RequestTimedOut, .. })
            );
            let limit = run.producer_config(producer).filter(|_| has_timed_out).map(|config| {
                let owner = SettingOwner::Producer(producer);
                let text = statement!(
                    "{name} waits for a response only for request.timeout.ms ({time}).",
                    name,
                    time = time_setting(owner, "request.timeout.ms", config.request_timeout)
                );
                Mechanism::new(CauseRule::RetryWithoutIdempotence, text, [])
            });
            let attempt = failed_attempt(run, producer, partition, run.period(sent, Some(retry)));
            (rule.caused_by(limit), attempt)
        }
        None => {
            let duplicate =
                within(run.index.link(producer, append.process), period).find(|event| {
                    matches!(&event.fact, Fact::Network(NetworkFact::MessageDuplicated { .. }))
                });
            let cause = match duplicate {
                Some(duplicate) => causes::link_failure(run, duplicate, (producer, append.process)),
                None if check == CheckId::OffsetOrder.name() => {
                    returning_leader(run, partition, period, append)?
                }
                None => return None,
            };
            (
                Mechanism::new(CauseRule::RetryWithoutIdempotence, consequence, [sent.step]),
                Some(cause),
            )
        }
    };

    Some(rule.with_fix(run.for_producer(producer, catalog::IDEMPOTENCE)).caused_by(cause))
}

/// Lists the records that a log contains twice, or behind a record that the same producer sent
/// later.
pub(super) fn anomalies(run: &Run<'_>) -> Vec<Incident> {
    let mut cases = SortedMap::<(ProcessId, Harm, bool), Cases>::new();
    // The records that fail the run must not share an incident with allowed ones.
    let failing = run.findings.iter().filter(|it| {
        it.standing < Standing::Expected && matches!(it.harm, Harm::Duplicated | Harm::Reordered)
    });
    let failing = Vec::from_iter(failing.map(|it| symptoms::deciding_subject(run, it)));
    let impact = run.verdict.impact();
    if impact.total(Harm::Duplicated) + impact.total(Harm::Reordered) == 0 {
        return Vec::new();
    }
    let index = History::from_events(run.events);
    let reordered = index.reordered();
    for (partition, _) in run.index.sends.iter() {
        let mut add = |kind, [sent, append, other]: [Step; 3], check, consequence| {
            let (sent, append) = (event_at(run.events, sent)?, event_at(run.events, append)?);
            run.producer_config(sent.process)?;
            let cause = || {
                Some(retry(run, partition, (sent, append), consequence, check)?.with_steps([other]))
            };
            let records = location(append)?;
            let fails = failing.iter().any(|subject| subject.agrees_with(&records));
            let cases = cases.entry((sent.process, kind, fails)).or_default();
            cases.add(run, (append.step, append), 1, cause);
            Some(())
        };
        for copy in
            index.logs.duplicates(Step(u32::MAX)).filter(|it| it.send.partition == partition)
        {
            add(
                Harm::Duplicated,
                [copy.send.sent.step, copy.written, copy.original],
                CheckId::NoDuplicates.name(),
                "Without enable.idempotence, a leader cannot recognize a batch that it has \
                 already stored.",
            );
        }
        for late in reordered.iter().filter(|late| late.send.partition == partition) {
            add(
                Harm::Reordered,
                [late.send.sent.step, late.written, late.overtaken],
                CheckId::OffsetOrder.name(),
                "Without enable.idempotence, a later batch that is in flight at the same time can \
                 overtake an earlier one.",
            );
        }
    }
    let mut found = Vec::new();
    for ((process, kind, _), cases) in cases {
        let name = run.name(process);
        let (occurrence, noun, how) = match kind {
            Harm::Duplicated => (Occurrence::RepeatedAppends, "duplicate record", ""),
            _ => (Occurrence::LateAppends, "record", " out of order"),
        };
        found.extend(cases.incidents(
            kind,
            &name,
            Counted::from(occurrence).by([process]),
            |count| {
                statement!(
                    "The brokers stored {records} of {name}{how}",
                    records = count.of(noun),
                    name,
                    how
                )
            },
        ));
    }
    found
}

/// Lists the producers that sent most of their records without a key to a leader that they could
/// reach only slowly.
pub(super) fn skew(run: &Run<'_>) -> Vec<Incident> {
    const MIN_RECORDS: usize = 500;
    let incident = |spec: &crate::scenario::ProducerSpec| {
        let (producer, partitions) = (spec.setup.process, run.partitions(&spec.setup.topic));
        spec.load.as_ref().filter(|load| load.keys == 0 && spec.setup.partition.is_none())?;
        let count = |partition| {
            run.index
                .sends
                .get(partition)
                .iter()
                .filter(|event| {
                    event.process == producer
                        && matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. }))
                })
                .count()
        };
        let (most, partition) =
            partitions.iter().map(|partition| (count(*partition), *partition)).max()?;
        let (total, events) =
            (partitions.iter().copied().map(count).sum::<usize>(), run.index.sends.get(partition));
        let period = Some(run.period(events.first()?, events.last().copied()))
            .filter(|_| total >= MIN_RECORDS && most * partitions.len() >= total * 2)?;
        let cause = explain(run, &Work::Write(producer, partition), period);
        if cause.is_none() && !run.is_measured {
            return None;
        }
        let sends = Counted::events(&["SendInvoked"]).by([producer]);
        let part = (sends.clone().in_partition(partition), most as u64);
        let symptom = statement!(
            "{name} sent {share}% of its records to {log}.",
            name = Name::from(&spec.setup.name),
            share = percentage(part, (sends.with(Filter::Topic(partition.topic)), total as u64)),
            log = run.partition_name(partition)
        );
        Some(
            Incident {
                size: most as u64,
                ..Incident::lasting(Harm::Skew, &spec.setup.name, period, symptom, None)
            }
            .with_evidence(cause.into_iter().flat_map(|it| it.steps)),
        )
    };
    run.scenario.producers.iter().filter_map(incident).collect()
}
