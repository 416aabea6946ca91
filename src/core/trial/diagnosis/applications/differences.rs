//! Explains how an application's output differs from its baseline.

use super::super::statement::{Name, Statement, time};
use super::outputs::{self, Explained};
use super::reads::{self, Interruption};
use super::traffic::{Attempt, Content, Traffic};
use super::{Incident, Mechanism, incident, writes};
use crate::check::Harm;
use crate::check::client_summary::TEST_INPUT;
use crate::event::{Event, Fact, WorldFact};
use crate::ids::{ProcessId, TopicId};
use crate::sorted::StableSort;
use crate::trial::diagnosis::rules::CauseRule;
use crate::trial::verdict::OutputDifference;

const STORE_STATE: &str = "Store the state before or with the commit of its inputs, and load it \
                           whenever a partition is assigned.";

/// Returns one incident for each difference, in the order of the verdict.
pub(super) fn incidents<'a>(
    traffic: &'a Traffic<'a>,
    known: &[Incident],
    explained: &mut Explained<'a>,
) -> Vec<Incident> {
    let differences = traffic.run.verdict.expected_records.iter().flat_map(|it| &it.differences);
    let explain = |difference: &OutputDifference| {
        let topic = traffic.topic(&difference.topic);
        let content = |digest| traffic.contents.get(&(topic?, digest));
        let sent = Vec::from_iter(difference.expected.iter().filter_map(|it| content(*it)));
        explained.extend(sent.iter().map(|it| (it.topic, it.name())));
        let found = difference.found.and_then(content).and_then(|it| it.attempts.last());
        let related = outputs::for_difference(traffic, known, difference, &sent);
        let mut result = related.or_else(|| {
            let mechanism = wrong_state(traffic, difference.kind, &sent);
            let first_stop = || Some(first_interruption(traffic)?.1.event);
            let event =
                found.map(|it| it.event).or_else(first_stop).or(traffic.run.events.last())?;
            let kind = match difference.kind {
                kind @ (Harm::MissingOutput | Harm::Reordered) => kind,
                Harm::DuplicateOutput => Harm::Reprocessed,
                _ => Harm::UnexpectedOutput,
            };
            Some(incident(kind, &difference.topic, event, Statement::default(), mechanism))
        })?;
        let specific = match difference.kind {
            Harm::UnexpectedOutput => {
                found.and_then(|found| diverted(traffic, topic?, found.event))
            }
            Harm::WrongValues => found.and_then(|found| changed_retry(traffic, &sent, found)),
            Harm::MissingOutput | Harm::TooLow => {
                stalled(traffic).or_else(|| unfinished(traffic, difference, &result))
            }
            _ => None,
        };
        result.mechanism = specific.or(result.mechanism);
        Some(result.with_statement(statement!(
            "In {topic}, {found}.",
            topic = Name::from(&difference.topic),
            found = Statement::quote(&difference.text)
        )))
    };
    let mut incidents = Vec::from_iter(differences.filter_map(explain));
    // A diverted record is also missing from its usual topic.
    incidents.stable_sort_by_key(|incident| !incident.has_rule(CauseRule::ErrorDiverted));
    incidents
}

/// Returns the records that the application sent, each with its first send.
fn own_records<'a>(traffic: &'a Traffic<'a>) -> impl Iterator<Item = (&'a Content<'a>, &'a Event)> {
    let first_sends =
        traffic.contents.values().filter_map(|it| Some((it, it.attempts.first()?.event)));
    first_sends.filter(|(_, sent)| traffic.run.name(sent.process) != TEST_INPUT)
}

/// Matches an extra record that followed a failed write to another topic, or a broker's stop.
fn diverted(traffic: &Traffic<'_>, topic: TopicId, sent: &Event) -> Option<Mechanism> {
    let others = || own_records(traffic).filter(|(content, _)| content.topic != topic);
    others().next()?;
    let errors =
        others().flat_map(|(it, _)| &it.attempts).filter_map(writes::error_of).map(|it| it.0);
    let is_stop =
        |it: &&Event| matches!((it.process, &it.fact), (ProcessId::Broker(_), Fact::World(_)));
    let stops = traffic.changes.iter().copied().filter(is_stop);
    let cause = errors.chain(stops).map(|it| it.step).filter(|step| *step < sent.step).max()?;
    let text = statement!(
        "{client} wrote this record after Kafka had failed or rejected a write. That happens if the \
         handler for bad input also catches delivery errors.",
        client = traffic.run.name(sent.process)
    );
    let advice = "Retry or exit after a delivery error, and keep dead letters for invalid input.";
    Some(Mechanism::new(CauseRule::ErrorDiverted, text, [cause, sent.step]).with_advice(advice))
}

/// Matches a process that sent the right record in vain, and then a different one.
fn changed_retry(
    traffic: &Traffic<'_>,
    sent: &[&Content<'_>],
    found: &Attempt<'_>,
) -> Option<Mechanism> {
    let (error, code) = sent.iter().flat_map(|it| &it.attempts).find_map(writes::error_of)?;
    let is_same_process = error.process == found.event.process
        && traffic.exit_after(error).is_none_or(|exit| exit.step > found.event.step);
    let text = statement!(
        "{client} first sent the right record, which ended with {code}, and its retry had other contents.",
        client = traffic.run.name(error.process),
        code
    );
    let advice = "Build the record once, and resend it with the same key, value and headers.";
    (is_same_process && error.step < found.event.step).then(|| {
        Mechanism::new(CauseRule::RetryChanged, text, [error.step, found.event.step])
            .with_advice(advice)
    })
}

/// Explains an input that a group never finished. The end of a test also empties the group.
fn unfinished(
    traffic: &Traffic<'_>,
    difference: &OutputDifference,
    general: &Incident,
) -> Option<Mechanism> {
    let (partition, offset) = difference.input?;
    let (_, input) = traffic.record_at(partition, offset)?;
    if traffic.groups.values().any(|group| group.commit_of(input).is_some()) {
        return None;
    }
    let is_member =
        |event: &&Event| traffic.groups.values().any(|it| it.processes.contains(&event.process));
    let mut events = traffic
        .run
        .events
        .iter()
        .rev()
        .filter(is_member)
        .filter(|it| matches!(it.fact, Fact::World(_)));
    let exit = events.next()?;
    let was_stopped = events
        .find(|it| it.process == exit.process)
        .is_some_and(|it| matches!(it.fact, Fact::World(WorldFact::ShutdownRequested {})));
    let (client, partition) =
        (traffic.run.name(exit.process), traffic.run.partition_name(partition));
    if was_stopped && !general.has_rule(CauseRule::StoppedEarly) {
        return None;
    }
    let (text, advice) = if was_stopped {
        (
            statement!(
                "{client} ran until the end of the test, but stopped processing {partition}.",
                client,
                partition
            ),
            "After an error, resume every paused partition, and do not retry a record forever.",
        )
    } else {
        (
            statement!(
                "{client} exited at {at} with work left, and was not restarted.",
                client,
                at = time(exit)
            ),
            "After an error, continue or exit with a status other than 0.",
        )
    };
    Some(Mechanism::new(CauseRule::StoppedWorking, text, [exit.step]).with_advice(advice))
}

/// Matches an application that sent nothing new while a third of its input arrived.
fn stalled(traffic: &Traffic<'_>) -> Option<Mechanism> {
    let last = own_records(traffic).map(|(_, sent)| sent).max_by_key(|sent| sent.step)?;
    let is_input = |it: &Attempt<'_>| traffic.run.name(it.event.process) == TEST_INPUT;
    let inputs = traffic.contents.values().filter(|it| it.attempts.first().is_some_and(is_input));
    let arrivals = Vec::from_iter(inputs.filter_map(|it| Some(it.appends.first()?.event.step)));
    if arrivals.iter().filter(|step| **step > last.step).count() * 3 <= arrivals.len() {
        return None;
    }
    let end = *arrivals.iter().max()?;
    let has_rejoined = |exit: &&Event| {
        let mut fetches = traffic.tracker.partitions().flat_map(|it| traffic.fetches(None, it));
        fetches.any(|(_, fetch)| fetch.step > exit.step)
    };
    let exit = traffic.exit_after(last).filter(|exit| exit.step < end);
    let (state, advice) = match exit {
        Some(exit) if has_rejoined(&exit) => (
            "It was restarted, but did not resume its work",
            "Make sure that a restart recovers from what a crash leaves behind.",
        ),
        Some(_) => (
            "It stopped and never fetched a record again",
            "Exit with a status other than 0 after an error, and leave no lock that a restart \
             waits for.",
        ),
        None => (
            "It kept running, as it does if an error has ended a worker thread, left partitions \
             paused or made the producer unusable",
            "Recover from every error, or exit so that a supervisor restarts the process.",
        ),
    };
    let errors = own_records(traffic).flat_map(|(it, _)| &it.attempts).filter_map(writes::error_of);
    let steps = errors.map(|(error, _)| error.step).min().into_iter().chain(exit.map(|it| it.step));
    let text = statement!(
        "{client} sent no new record after {at}. {state}.",
        client = traffic.run.name(last.process),
        at = time(last),
        state
    );
    Some(
        Mechanism::new(CauseRule::StoppedWorking, text, steps.chain([last.step]))
            .with_advice(advice),
    )
}

/// Returns a consumer's first fetch and the event with which it lost that partition, unless that
/// happened only at the end of the test.
fn first_interruption<'a>(traffic: &'a Traffic<'a>) -> Option<(&'a Event, Interruption<'a>)> {
    let mut found = Vec::new();
    for group in traffic.groups.values() {
        for partition in traffic.tracker.partitions().filter(|it| group.topics.contains(&it.topic))
        {
            let mut fetches = traffic.fetches(Some(group), partition);
            if let Some(((offsets, fetch), (_, last))) = fetches.next().zip(fetches.last())
                && let Some((_, record)) = traffic.record_at(partition, offsets.start)
                && let Some(stop) = reads::interruption(traffic, group, record, fetch)
                && stop.event.step < last.step
            {
                found.push((*fetch, stop));
            }
        }
    }
    found.into_iter().min_by_key(|(_, stop)| stop.event.step)
}

/// Returns the first fetch of a group that returned records for the second time.
fn first_repeated_fetch<'a>(traffic: &'a Traffic<'a>) -> Option<&'a Event> {
    let mut found = Vec::new();
    for group in traffic.groups.values() {
        for partition in traffic.tracker.partitions().filter(|it| group.topics.contains(&it.topic))
        {
            let fetches = || traffic.fetches(Some(group), partition);
            let repeated = fetches().zip(fetches().skip(1)).find(|(a, b)| b.0.start < a.0.end);
            found.extend(repeated.map(|(_, (_, fetch))| *fetch));
        }
    }
    found.into_iter().min_by_key(|fetch| fetch.step)
}

/// Explains a difference that cannot be traced to one input. The application's state is not
/// visible, so each text separates the events from the design that fits them.
fn wrong_state(traffic: &Traffic<'_>, kind: Harm, sent: &[&Content<'_>]) -> Option<Mechanism> {
    let interruption = first_interruption(traffic);
    let stop = interruption.as_ref().map(|(_, stop)| stop.event.step);
    let event = interruption.map(|(fetch, stop)| {
        statement!(
            "{client} {action}",
            client = traffic.run.name(fetch.process),
            action = stop.action
        )
    });
    match kind {
        Harm::TooHigh | Harm::DuplicateOutput => {
            let again = first_repeated_fetch(traffic)?;
            let text = statement!(
                "{client} fetched inputs again that the group had already received. The result is that \
                 of a service that applies such an input twice.",
                client = traffic.run.name(again.process)
            );
            let advice = "Make the update idempotent: store each input's offset or ID together \
                          with the state, undo the update if its transaction aborts, and restore \
                          state only with read_committed.";
            let steps = stop.filter(|stop| *stop < again.step).into_iter().chain([again.step]);
            Some(Mechanism::new(CauseRule::AppliedTwice, text, steps).with_advice(advice))
        }
        Harm::Overwritten => {
            let right =
                sent.iter().find(|it| !writes::is_unwritten(traffic, it))?.attempts.first()?;
            let text = "The application wrote the right final value, and an older value was \
                        stored after it.";
            let advice = "Keep each key's writes in order: do not resend a record after later \
                          ones, and use a transaction to fence an instance that has lost its \
                          partition.";
            Some(
                Mechanism::new(CauseRule::StaleOverwrite, text, [right.event.step])
                    .with_advice(advice),
            )
        }
        Harm::Restarted => {
            let text = statement!(
                "{event}, and the value went back although it only grows without faults. That happens \
                 if the state is only in memory, or is not loaded in full for a new assignment.",
                event = event?
            );
            Some(Mechanism::new(CauseRule::StateLost, text, stop).with_advice(STORE_STATE))
        }
        Harm::MissingOutput | Harm::TooLow => {
            let text = statement!(
                "{event}, and the group resumed at its committed offsets. The result is that of a \
                 service that commits inputs while their effect is only in memory.",
                event = event?
            );
            let unread = traffic.tracker.unread_ranges(&traffic.run.verdict.names);
            unread
                .into_iter()
                .next()
                .is_none()
                .then(|| Mechanism::new(CauseRule::StateLost, text, stop).with_advice(STORE_STATE))
        }
        Harm::WrongValues => {
            let text = statement!(
                "{event}, and the output then changed. It may depend on state that is only in memory, \
                 or on an input that is applied twice.",
                event = event?
            );
            Some(Mechanism::new(CauseRule::StateLost, text, stop).with_advice(STORE_STATE))
        }
        _ => None,
    }
}
