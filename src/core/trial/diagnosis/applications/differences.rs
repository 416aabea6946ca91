//! Explains how an application's output differs from its baseline.

use super::outputs::{self, Explained};
use super::reads::{self, Interruption};
use super::traffic::{Content, Traffic};
use super::{Incident, IncidentKind, Mechanism, incident, writes};
use crate::event::Event;
use crate::trial::verdict::{DifferenceKind, OutputDifference};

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
                DifferenceKind::Missing => IncidentKind::MissingOutput,
                DifferenceKind::Repeated => IncidentKind::Reprocessed,
                DifferenceKind::Reordered => IncidentKind::Reordered,
                _ => IncidentKind::UnexpectedOutput,
            };
            Some(incident(kind, &difference.topic, event, String::new(), mechanism))
        })?;
        result.symptom = format!("In {}, {}.", difference.topic, difference.text);
        Some(result)
    };
    differences.filter_map(explain).collect()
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
fn wrong_state(
    traffic: &Traffic<'_>,
    kind: DifferenceKind,
    sent: &[&Content<'_>],
) -> Option<Mechanism> {
    let interruption = first_interruption(traffic);
    let stop = interruption.as_ref().map(|(_, stop)| stop.event.step);
    let event = interruption
        .map(|(fetch, stop)| format!("{} {}", traffic.run.name(fetch.process), stop.action));
    match kind {
        DifferenceKind::TooHigh | DifferenceKind::Repeated => {
            let again = first_repeated_fetch(traffic)?;
            let text = format!(
                "{} fetched inputs again that the group had already received. The result is that \
                 of a service that applies such an input twice.",
                traffic.run.name(again.process)
            );
            let advice = "Make the update idempotent: store each input's offset or ID together \
                          with the state, and undo the update if its transaction aborts.";
            let steps = stop.filter(|stop| *stop < again.step).into_iter().chain([again.step]);
            Some(Mechanism::new("applied-twice", text, steps).with_advice(advice))
        }
        DifferenceKind::Overwritten => {
            let right =
                sent.iter().find(|it| !writes::is_unwritten(traffic, it))?.attempts.first()?;
            let text = "The application wrote the right final value, and an older value was \
                        stored after it.";
            let advice = "Keep each key's writes in order: do not resend a record after later \
                          ones, and use a transaction to fence an instance that has lost its \
                          partition.";
            Some(Mechanism::new("stale-overwrite", text, [right.event.step]).with_advice(advice))
        }
        DifferenceKind::Restarted => {
            let text = format!(
                "{}, and the value went back although it only grows without faults. That happens \
                 if the state is only in memory, or is not loaded in full for a new assignment.",
                event?
            );
            Some(Mechanism::new("state-lost", text, stop).with_advice(STORE_STATE))
        }
        DifferenceKind::Missing | DifferenceKind::TooLow => {
            let text = format!(
                "{}, and the group resumed at its committed offsets. The result is that of a \
                 service that commits inputs while their effect is only in memory.",
                event?
            );
            let unread = traffic.tracker.unread_ranges(&traffic.run.verdict.names);
            unread
                .into_iter()
                .next()
                .is_none()
                .then(|| Mechanism::new("state-lost", text, stop).with_advice(STORE_STATE))
        }
        DifferenceKind::Changed => {
            let text = format!(
                "{}, and the output then changed. It may depend on state that is only in memory, \
                 or on an input that is applied twice.",
                event?
            );
            Some(Mechanism::new("state-lost", text, stop).with_advice(STORE_STATE))
        }
        DifferenceKind::Extra | DifferenceKind::Reordered => None,
    }
}
