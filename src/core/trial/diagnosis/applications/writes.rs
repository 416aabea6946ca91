//! Explains the records that an application sent, but that are missing, duplicated or out of order.

use super::super::statement::{Name, Statement, count_among, time};
use super::outputs::Explained;
use super::traffic::{Append, Attempt, Content, Traffic};
use super::{Incident, Mechanism, explain_each, incident};
use crate::check::Harm;
use crate::check::LogPosition;
use crate::error::ErrorCode;
use crate::event::{
    Acks, ClientFact, ControllerFact, Event, Fact, LogFact, TransactionFact, TransactionState,
};
use crate::ids::{Step, TopicId};
use crate::sorted::{SortedMap, StableSort};
use crate::trial::claims::{Counted, Filter};
use crate::trial::diagnosis::rules::CauseRule;
use crate::trial::remedies::catalog;

pub(super) fn incidents(traffic: &Traffic<'_>, explained: &Explained<'_>) -> Vec<Incident> {
    let counts = traffic.run.verdict.expected_records.iter().flat_map(|expected| &expected.counts);
    let short = counts
        .filter(|(topic, count)| traffic.tracker.count(&traffic.run.verdict.names, topic) < *count);
    let short: SortedMap<TopicId, u64> =
        short.filter_map(|(topic, count)| Some((traffic.topic(topic)?, *count))).collect();
    let mut hidden: Vec<&Content<'_>> =
        traffic.contents.values().filter(|content| is_unwritten(traffic, content)).collect();
    hidden.stable_sort_by_key(|content| content.attempts.first().map(|attempt| attempt.event.step));
    let is_open = |content: &&Content<'_>| {
        content.appends.iter().any(|it| is_in_open_transaction(traffic, it))
    };
    let open: Vec<_> = traffic.contents.values().filter(is_open).collect();
    // An application may abort a transaction on purpose, so aborted records matter only if the test
    // misses them.
    hidden.retain(|content| {
        let is_stored = content.appends.iter().any(|append| traffic.is_stored(append));
        !explained.contains(&(content.topic, content.name()))
            && !is_open(content)
            && (!is_stored || short.contains_key(&content.topic))
    });
    let mut found = explain_each(&hidden, "record", |content| failed_send(traffic, content));
    found.extend(
        short
            .iter()
            .filter(|_| open.is_empty())
            .filter_map(|(topic, count)| never_sent(traffic, *topic, *count)),
    );
    found.extend(explain_each(&open, "record", |content| open_transaction(traffic, content)));
    found.extend(explain_each(&traffic.tracker.duplicate_positions(), "record", |position| {
        duplicate(traffic, *position)
    }));
    found.extend(explain_each(&traffic.tracker.reordered_positions(), "record", |position| {
        reordering(traffic, *position)
    }));
    found.extend(scattered_keys(traffic));
    found
}

pub(super) fn is_unwritten(traffic: &Traffic<'_>, content: &Content<'_>) -> bool {
    !content.appends.iter().any(|append| traffic.is_visible(append))
}

pub(super) fn error_of<'a>(attempt: &Attempt<'a>) -> Option<(&'a Event, ErrorCode)> {
    let outcome = attempt.outcome?;
    match outcome.fact {
        Fact::Client(
            ClientFact::SendFailed { code, .. } | ClientFact::SendUnknown { code, .. },
        ) => Some((outcome, code)),
        _ => None,
    }
}

/// Returns the abort marker of a record's transaction.
pub(super) fn abort_of<'a>(traffic: &Traffic<'a>, append: &Append<'_>) -> Option<&'a Event> {
    let id = append
        .batch
        .producer
        .filter(|_| traffic.is_stored(append) && !traffic.is_visible(append))?
        .id;
    traffic.changes_after(append.event.step).find(|event| {
        matches!(event.fact, Fact::Log(LogFact::TransactionEnded { partition, producer, is_committed: false, .. })
            if partition == append.partition && producer == id)
    })
}

/// Returns whether a record belongs to a transaction whose outcome the coordinator has not decided.
fn is_in_open_transaction(traffic: &Traffic<'_>, append: &Append<'_>) -> bool {
    let Some(producer) = append.batch.producer else { return false };
    let is_decision = |event: &Event| {
        matches!(&event.fact, Fact::Transaction(TransactionFact::TransactionChanged { now, .. })
            if now.producer.id == producer.id && now.state.is_commit().is_some())
    };
    traffic.is_stored(append)
        && !traffic.is_visible(append)
        && !traffic.changes_after(append.event.step).any(is_decision)
}

/// Explains why no consumer can read a record that was sent. The rules for losses explain the
/// acknowledged records.
pub(super) fn unwritten(traffic: &Traffic<'_>, content: &Content<'_>) -> Option<Mechanism> {
    let last = content.attempts.last()?;
    let (client, sent) = (traffic.run.name(last.event.process), last.event.step);
    if let Some(append) =
        content.appends.iter().rfind(|append| append.event.step > sent && traffic.is_stored(append))
    {
        return uncommitted(traffic, last, append);
    }
    if let Some((failure, code)) = error_of(last) {
        if let Some(later) =
            code.is_retriable().then(|| overtaking_batch(traffic, content)).flatten()
            && later.event.step > sent
        {
            let text = statement!(
                "The batch failed with {code}, and the leader then stored a later batch of {client}, \
                 because it accepts any first sequence number from a new producer. librdkafka \
                 then reports the earlier batches as delivered, although they were never stored. \
                 This is a known bug in Apache Kafka (tribunal book sixth-batch-first).",
                code,
                client
            );
            let mechanism = Mechanism::new(
                CauseRule::LaterBatchStoredFirst,
                text,
                [sent, failure.step, later.event.step],
            );
            return Some(mechanism.with_fix(
                traffic.run.for_producer(last.event.process, catalog::FEWER_IN_FLIGHT.to(1)),
            ));
        }
        let advice = if code.is_retriable() {
            "Check the result of every send. The error is temporary, so retries and \
             delivery.timeout.ms must outlast it, and the application must flush the producer \
             before it exits."
        } else {
            "Check the result of every send. A producer does not retry after this error, and a \
             flush does not report it."
        };
        let text = statement!(
            "The send ended with {code}, and {client} did not send the record again.",
            code,
            client
        )
        .given(content.not_sent_after(last.event));
        return Some(
            Mechanism::new(CauseRule::AbandonedSend, text, [sent, failure.step])
                .with_advice(advice),
        );
    }
    if last.acks == Acks::None && last.outcome.is_some() && content.appends.is_empty() {
        let text = statement!(
            "No leader appended the record. With acks=0, {client} receives no response and \
             therefore does not retry.",
            client
        );
        return Some(
            Mechanism::new(CauseRule::NoAcknowledgment, text, [sent])
                .with_fix(traffic.run.for_producer(last.event.process, catalog::ACKS_ALL)),
        );
    }
    let exit = traffic.exit_after(last.event).filter(|_| last.outcome.is_none())?;
    let text = statement!(
        "{client} stopped before the send was acknowledged. A producer's buffer does not survive \
         its process.",
        client
    );
    Some(
        Mechanism::new(CauseRule::StoppedBeforeFlush, text, [sent, exit.step])
            .with_advice("Treat a record as written only after its acknowledgment."),
    )
}

/// Returns the first stored batch of a record's producer in its partition, if that batch skipped
/// the record's sequence number.
fn overtaking_batch<'c, 'a>(
    traffic: &'c Traffic<'a>,
    content: &Content<'_>,
) -> Option<&'c Append<'a>> {
    let first_send = |content: &Content<'_>| {
        let event = content.attempts.first()?.event;
        let Fact::Client(ClientFact::SendInvoked { partition, .. }) = event.fact else {
            return None;
        };
        Some(((event.process, partition), event.step))
    };
    let (sender, start) = first_send(content)?;
    let sent_since = || {
        let sends = traffic
            .contents_of(content.topic)
            .filter_map(|other| Some((other, first_send(other)?)));
        sends
            .filter(|(_, (other, step))| *other == sender && *step >= start)
            .map(|(other, (_, step))| (other, step))
    };
    let appends = sent_since().filter_map(|(other, step)| Some((other.appends.first()?, step)));
    let (later, end) = appends.min_by_key(|(append, _)| (append.event.step, append.offset))?;
    let producer = later.batch.producer.filter(|_| traffic.is_stored(later))?;
    // A producer numbers its records in the order in which it first sends them.
    let skipped = sent_since().filter(|(_, step)| *step < end).count();
    let is_earlier = |append: &Append<'_>| {
        let is_same_producer = append.batch.producer.is_some_and(|other| other.id == producer.id);
        append.partition == later.partition
            && append.event.step < later.event.step
            && is_same_producer
    };
    let is_first =
        || !traffic.contents_of(content.topic).flat_map(|other| &other.appends).any(is_earlier);
    ((1..=u64::from(producer.base_sequence.0)).contains(&(skipped as u64)) && is_first())
        .then_some(later)
}

fn uncommitted(
    traffic: &Traffic<'_>,
    attempt: &Attempt<'_>,
    append: &Append<'_>,
) -> Option<Mechanism> {
    let (client, sent) = (traffic.run.name(attempt.event.process), attempt.event.step);
    if is_in_open_transaction(traffic, append) {
        let text = statement!(
            "{client} neither committed nor aborted the transaction. It blocks read_committed \
             consumers until transaction.timeout.ms expires or a producer with the same \
             transactional.id starts.",
            client
        );
        let advice = "Commit or abort every transaction, even after an error, and keep the same \
                      transactional.id across restarts.";
        return Some(
            Mechanism::new(CauseRule::TransactionLeftOpen, text, [sent, append.event.step])
                .with_advice(advice),
        );
    }
    let (marker, id) = (abort_of(traffic, append)?, append.batch.producer?.id);
    let timeout =
        traffic.changes_after(sent).take_while(|event| event.step < marker.step).find(|event| {
            matches!(
                &event.fact,
                Fact::Transaction(TransactionFact::TransactionTimedOut { producer, .. })
                    if producer.id == id
            )
        });
    let reason = if timeout.is_some() { " because it exceeded transaction.timeout.ms" } else { "" };
    let text = statement!(
        "The record's transaction was aborted{reason}, and {client} did not send the record again.",
        reason,
        client
    );
    let advice = "After an abort, repeat the work in a new transaction. A consumer must first \
                  seek back to its committed offsets, and must commit offsets only with \
                  sendOffsetsToTransaction.";
    let steps = [sent, marker.step].into_iter().chain(timeout.map(|event| event.step));
    Some(Mechanism::new(CauseRule::AbortedTransaction, text, steps).with_advice(advice))
}

fn failed_send(traffic: &Traffic<'_>, content: &Content<'_>) -> Option<Incident> {
    let sent = content
        .attempts
        .last()
        .filter(|last| traffic.applications.contains(&last.event.process))?
        .event;
    let (client, topic) = (traffic.run.name(sent.process), traffic.topic_name(content.topic));
    let symptom = statement!(
        "{client} sent {label} to {topic} at {at}, but the record is missing.",
        client,
        label = content.label(),
        topic,
        at = time(sent)
    );
    Some(incident(Harm::FailedSends, &client, sent, symptom, Some(unwritten(traffic, content)?)))
}

/// Reports a topic that received too few sends to reach its expected number of records.
fn never_sent(traffic: &Traffic<'_>, topic: TopicId, expected: u64) -> Option<Incident> {
    let visible = |content: &Content<'_>| {
        content.appends.iter().filter(|append| traffic.is_visible(append)).count()
    };
    // Identical records cannot be distinguished from retries, so each of their attempts may be a
    // separate record.
    let sends = |content: &Content<'_>| {
        if visible(content) > 1 { content.attempts.len() as u64 } else { 1 }
    };
    let count = Some(traffic.contents_of(topic).map(sends).sum::<u64>())
        .filter(|count| *count < expected)?;
    let last = traffic
        .contents_of(topic)
        .filter_map(|content| Some(content.attempts.last()?.event))
        .max_by_key(|it| it.step);
    let name = traffic.topic_name(topic);
    let symptom = statement!(
        "The applications sent {records} to {name}, but the test expects {expected}.",
        records = count_among(Counted::events(&["SendInvoked"]).with(Filter::Topic(topic)), count)
            .of("record"),
        name,
        expected = Statement::quote(expected)
    );
    let text = "No request contained the missing records. The cluster cannot see why they did not \
                leave the application.";
    let advice = "Check that the application flushes its producer before it exits, and that it \
                  checks the result of every send. A record can expire in the producer after \
                  delivery.timeout.ms.";
    let mechanism = Mechanism::new(CauseRule::NeverSent, text, last.map(|event| event.step))
        .with_advice(advice);
    let mechanism = fenced_producer(traffic, topic).unwrap_or(mechanism);
    let at = last.or(traffic.run.events.last())?.at;
    Some(Incident::new(Harm::FailedSends, &name, (at, expected - count), symptom, Some(mechanism)))
}

/// Matches a topic's transactional producer that was fenced, unless a new producer started later.
fn fenced_producer(traffic: &Traffic<'_>, topic: TopicId) -> Option<Mechanism> {
    let (rejection, id) = traffic.changes.iter().rev().find_map(|event| match &event.fact {
        Fact::Transaction(TransactionFact::TransactionRefused {
            id,
            code: ErrorCode::ProducerFenced,
            ..
        }) => Some((event, id)),
        _ => None,
    })?;
    let (mut starts, mut uses_topic) = (Vec::new(), false);
    for event in &traffic.changes {
        if let Fact::Transaction(TransactionFact::TransactionChanged { id: other, now }) =
            &event.fact
            && other == id
        {
            uses_topic |= now.partitions.iter().any(|partition| partition.topic == topic);
            starts.extend((now.state == TransactionState::Empty).then_some(event.step));
        }
    }
    let &[.., first, second] = starts.as_slice() else { return None };
    let text = statement!(
        "Two producers used the transactional.id {id}. The second one fenced the first, which \
         could no longer write.",
        id = Name::from(id.as_str())
    );
    let mechanism =
        Mechanism::new(CauseRule::ProducerFenced, text, [first, second, rejection.step]);
    (uses_topic && second < rejection.step)
        .then(|| mechanism.with_advice("Give each running instance a separate transactional.id."))
}

fn open_transaction(traffic: &Traffic<'_>, content: &Content<'_>) -> Option<Incident> {
    let append = content.appends.iter().find(|append| is_in_open_transaction(traffic, append))?;
    let attempt = attempt_of(content, append)
        .filter(|attempt| traffic.applications.contains(&attempt.event.process))?;
    let (client, topic) =
        (traffic.run.name(attempt.event.process), traffic.topic_name(content.topic));
    let symptom = statement!(
        "{client} wrote {label} to {topic} at {at} in a transaction that is still open.",
        client,
        label = content.label(),
        topic,
        at = time(append.event)
    );
    Some(incident(
        Harm::Open,
        &client,
        append.event,
        symptom,
        uncommitted(traffic, attempt, append),
    ))
}

/// Returns the last attempt that preceded an append.
pub(super) fn attempt_of<'c, 'a>(
    content: &'c Content<'a>,
    append: &Append<'_>,
) -> Option<&'c Attempt<'a>> {
    content.attempts.iter().rfind(|attempt| attempt.event.step < append.event.step)
}

/// Returns the error after which a record was resent, and the steps that show the first attempt and
/// the retry.
fn retry(
    traffic: &Traffic<'_>,
    content: &Content<'_>,
    append: &Append<'_>,
) -> Option<(ErrorCode, Vec<Step>)> {
    let last = attempt_of(content, append)?.event;
    let mut earlier = content
        .attempts
        .iter()
        .filter(|it| it.event.step < last.step && it.event.process == last.process);
    if let Some((first, (failure, code))) =
        earlier.find_map(|attempt| Some((attempt.event, error_of(attempt)?)))
    {
        return Some((code, vec![first.step, failure.step, last.step]));
    }
    traffic.changes_after(last.step).take_while(|event| event.step < append.event.step).find_map(
        |event| match event.fact {
            Fact::Client(ClientFact::SendRetried { partition, code, .. })
                if event.process == last.process && partition == append.partition =>
            {
                Some((code, vec![last.step, event.step]))
            }
            _ => None,
        },
    )
}

/// Explains a record that a retry has duplicated or reordered. `other` is the record that the log
/// already had.
fn retry_mechanism(
    traffic: &Traffic<'_>,
    content: &Content<'_>,
    [other, append]: [&Append<'_>; 2],
    (rule, consequence): (CauseRule, &'static str),
) -> Option<Mechanism> {
    let (code, mut steps) = retry(traffic, content, append)?;
    steps.push(other.event.step);
    let process = attempt_of(content, append)?.event.process;
    let client = traffic.run.name(process);
    let resent = statement!("{client} sent the record again after {code}.", client, code);
    if append.batch.producer.is_some() {
        let text = statement!(
            "{resent} The leader accepted it as a new record, because idempotence covers only the \
             retries of one batch.",
            resent
        );
        let advice = "Let the producer retry until delivery.timeout.ms expires, instead of \
                      resending records in the application.";
        let is_new_batch =
            content.attempts.len() > 1 && other.batch.producer != append.batch.producer;
        return is_new_batch.then(|| {
            Mechanism::new(CauseRule::ResentAsNewRecord, text, steps).with_advice(advice)
        });
    }
    let changes = [catalog::IDEMPOTENCE, catalog::ACKS_ALL]
        .map(|entry| traffic.run.for_producer(process, entry));
    Some(
        Mechanism::new(
            rule,
            statement!("{resent} Without enable.idempotence, {consequence}.", resent, consequence),
            steps,
        )
        .with_fix(changes.concat()),
    )
}

pub(super) fn duplicate(traffic: &Traffic<'_>, position: LogPosition) -> Option<Incident> {
    let (content, append) = traffic.record_at(position.partition, position.offset)?;
    let other = content
        .appends
        .iter()
        .find(|other| traffic.is_visible(other) && !std::ptr::eq(*other, append))?;
    let [first, second] =
        if other.event.step < append.event.step { [other, append] } else { [append, other] };
    let client = traffic.run.name(attempt_of(content, second)?.event.process);
    let (label, topic) = (content.label(), traffic.topic_name(content.topic));
    let symptom = statement!(
        "{client} wrote {label} to {topic} at {one} and again at {other}.",
        client,
        label,
        topic,
        one = time(first.event),
        other = time(second.event)
    );
    let rule = (
        CauseRule::RetryWithoutIdempotence,
        "a leader cannot recognize a batch that it has already stored",
    );
    Some(incident(
        Harm::Duplicated,
        &client,
        second.event,
        symptom,
        retry_mechanism(traffic, content, [first, second], rule),
    ))
}

fn reordering(traffic: &Traffic<'_>, position: LogPosition) -> Option<Incident> {
    let (content, append) = traffic.record_at(position.partition, position.offset)?;
    let sent = content.attempts.first()?.event;
    let offsets = std::iter::successors(position.offset.previous(), |offset| offset.previous());
    let (later, overtaking) = offsets
        .filter_map(|offset| traffic.record_at(position.partition, offset))
        .find(|(other, _)| {
            other.attempts.first().is_some_and(|first| {
                first.event.process == sent.process && first.event.step > sent.step
            })
        })?;
    let (client, partition) =
        (traffic.run.name(sent.process), traffic.run.partition_name(position.partition));
    let symptom = statement!(
        "{client} sent {one} before {other}, but {partition} has them in the opposite order.",
        client,
        one = content.label(),
        other = later.label(),
        partition
    );
    let rule = (
        CauseRule::RetryOvertaken,
        "a leader accepts later batches while an earlier batch is missing",
    );
    Some(incident(
        Harm::Reordered,
        &client,
        append.event,
        symptom,
        retry_mechanism(traffic, content, [overtaking, append], rule),
    ))
}

fn scattered_keys(traffic: &Traffic<'_>) -> Vec<Incident> {
    let mut keys = SortedMap::<_, Vec<_>>::new();
    for content in traffic.contents.values().filter(|content| content.key().is_some()) {
        let visible = content.appends.iter().filter(|append| traffic.is_visible(append));
        keys.entry((content.topic, content.name()))
            .or_default()
            .extend(visible.map(|append| (content, append)));
    }
    let scattered = keys.into_values().filter_map(|mut records| {
        records.stable_sort_by_key(|(_, append)| append.event.step);
        let (_, first) = *records.first()?;
        Some((first, records.into_iter().find(|(_, other)| other.partition != first.partition)?))
    });
    explain_each(&scattered.collect::<Vec<_>>(), "key", |(first, (content, second))| {
        let client = traffic.run.name(attempt_of(content, second)?.event.process);
        let [old, new] = [first, second].map(|append| traffic.run.partition_name(append.partition));
        let symptom = statement!(
            "{client} wrote the key {key} to {new}, although {old} already had that key.",
            client,
            key = content.label(),
            new,
            old
        );
        let mut created = SortedMap::new();
        for event in traffic.changes.iter().take_while(|event| event.step < second.event.step) {
            if let Fact::Controller(ControllerFact::PartitionChanged { partition, .. }) = event.fact
                && partition.topic == content.topic
            {
                created.entry(partition).or_insert(*event);
            }
        }
        let (oldest, newest) = created.values().next().zip(created.values().last())?;
        let mechanism = if oldest.at < newest.at {
            let text = "The topic gained partitions, and a key's partition depends on the number \
                        of partitions.";
            (newest.step > first.event.step).then(|| {
                Mechanism::new(CauseRule::PartitionsAdded, text, [first.event.step, newest.step])
            })
        } else {
            let text = "The number of partitions did not change, so the producers did not choose \
                        the partition by the same function of the key.";
            let advice = "Use the same partitioner in all producers. The defaults of librdkafka \
                          and the Java client differ.";
            Some(
                Mechanism::new(CauseRule::DifferentPartitioning, text, [first.event.step])
                    .with_advice(advice),
            )
        };
        Some(incident(Harm::Scattered, &client, second.event, symptom, mechanism))
    })
}
