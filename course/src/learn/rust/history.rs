//! Converts the events of a run into the simplified histories that a student's property receives.

use std::sync::Arc;

use tribunal_core::event::{
    Acks, ClientFact, Event, Fact, GroupFact, GroupId, LogFact, ReplicaFact,
};
use tribunal_core::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::Trace;

/// The functions for which a history is defined.
pub(super) const PROPERTIES: [&str; 4] = ["all_kept", "in_order", "none_skipped", "stored_once"];

/// The events of one partition, or of one consumer group on one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct History {
    /// The partition's name.
    pub(super) partition_name: String,
    /// For each event: its step, its encoded tokens and its offset, which is the last token in the
    /// encoding.
    events: Vec<(Step, String, Offset)>,
}

impl History {
    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    /// Encodes the first `length` events as input for the student's property.
    pub(super) fn encode_request(&self, length: usize) -> String {
        let events = self
            .events
            .iter()
            .take(length)
            .map(|(_, tokens, offset)| format!(" {tokens} {}", offset.0));
        format!("{}{}", length.min(self.len()), events.collect::<String>())
    }

    /// Returns up to two steps from the first `length` events. The result is the step of the last
    /// event, preceded by the most recent earlier step that involves `offset`.
    pub(super) fn steps_to(&self, length: usize, offset: Offset) -> Vec<Step> {
        let mut before = self.events.iter().take(length).rev();
        let last = before.next().map(|(step, ..)| *step);
        let related = before
            .find(|(step, _, event_offset)| *event_offset == offset && Some(*step) != last)
            .map(|(step, ..)| *step);
        related.into_iter().chain(last).collect()
    }
}

/// Identifies a history by its partition and, optionally, a consumer group or an application.
type HistoryKey = (TopicPartition, Option<Arc<String>>);
/// An event's tokens in the harness encoding, and its offset.
type EncodedEvent = (String, Offset);

/// State that is accumulated from earlier events.
#[derive(Default)]
struct EncoderState {
    /// The group of each consumer.
    groups: SortedMap<ProcessId, GroupId>,
    /// The sending application and the numeric ID of each record that has been sent.
    sent: SortedMap<(TopicPartition, Digest), (Arc<String>, usize)>,
}

/// Returns the histories that the property named `function` is evaluated on. Internal topics are
/// excluded.
///
/// Panics if no property has that name.
pub(super) fn histories(function: &str, trace: &Trace) -> Vec<History> {
    let names = trace.names();
    let is_internal = |partition: TopicPartition| {
        names.partition(partition).starts_with("__") || partition == TopicPartition::METADATA
    };
    let mut histories: SortedMap<HistoryKey, History> = SortedMap::new();
    let mut state = EncoderState::default();
    for event in &trace.events {
        let found = match function {
            "all_kept" => encode_log_event(event),
            "none_skipped" => encode_group_event(event, &mut state),
            "stored_once" | "in_order" => {
                encode_send_event(event, &mut state, |process| names.process(process).into_owned())
            }
            _ => panic!("no history is defined for the property `{function}`"),
        };
        let Some((key, tokens)) = found.filter(|((partition, _), _)| !is_internal(*partition))
        else {
            continue;
        };
        let partition_name = names.partition(key.0);
        let history =
            histories.entry(key).or_insert_with(|| History { partition_name, events: Vec::new() });
        history
            .events
            .extend(tokens.into_iter().map(|(tokens, offset)| (event.step, tokens, offset)));
    }
    histories.into_values().collect()
}

/// Encodes an event as the harness's `LogEvent`.
fn encode_log_event(event: &Event) -> Option<(HistoryKey, Vec<EncodedEvent>)> {
    let (partition, tokens, offsets) = match &event.fact {
        Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
            (partition, "0".to_owned(), batch.base..=batch.last)
        }
        Fact::Client(ClientFact::SendAcknowledged {
            partition,
            acks,
            offset: Some(offset),
            ..
        }) => {
            let tokens = if *acks == Acks::All { "2" } else { "1" };
            (partition, tokens.to_owned(), *offset..=*offset)
        }
        Fact::Replica(ReplicaFact::BecameLeader { partition, end, .. }) => {
            let ProcessId::Broker(broker) = event.process else { return None };
            (partition, (broker.0 + 2).to_string(), *end..=*end)
        }
        _ => return None,
    };
    let per_offset =
        (offsets.start().0..=offsets.end().0).map(|offset| (tokens.clone(), Offset(offset)));
    Some(((*partition, None), per_offset.collect()))
}

/// Encodes an event as the harness's `GroupEvent`.
fn encode_group_event(
    event: &Event,
    state: &mut EncoderState,
) -> Option<(HistoryKey, Vec<EncodedEvent>)> {
    let member_event = |partition: &TopicPartition, token: &str, offset: &Offset| {
        let group = state.groups.get(&event.process)?;
        Some(((*partition, Some(group.clone())), vec![(token.to_owned(), *offset)]))
    };
    match &event.fact {
        Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
            member_event(partition, "0", offset)
        }
        Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
            member_event(partition, "1", offset)
        }
        Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
            Some(((*partition, Some(group.clone())), vec![("2".to_owned(), *offset)]))
        }
        Fact::Client(ClientFact::Subscribed { group, .. }) => {
            state.groups.insert(event.process, group.clone());
            None
        }
        _ => None,
    }
}

/// Encodes an event as the harness's `SendEvent`. If several applications send the same record, the
/// record is attributed to the first application.
fn encode_send_event(
    event: &Event,
    state: &mut EncoderState,
    name: impl Fn(ProcessId) -> String,
) -> Option<(HistoryKey, Vec<EncodedEvent>)> {
    match &event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, record, .. }) => {
            let next = state.sent.len();
            let new = || (Arc::new(name(event.process)), next);
            let (application, number) =
                state.sent.entry((*partition, record.digest)).or_insert_with(new);
            // The record has no offset yet, so use a placeholder that the harness ignores.
            Some((
                (*partition, Some(Arc::clone(application))),
                vec![(format!("0 {number}"), Offset(u64::MAX))],
            ))
        }
        Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
            let lookup = |digest| state.sent.get(&(*partition, digest));
            let (application, _) = batch.records.iter().find_map(|record| lookup(record.digest))?;
            let stored = batch.records.iter().filter_map(|record| {
                Some((format!("1 {}", lookup(record.digest)?.1), record.offset))
            });
            Some(((*partition, Some(Arc::clone(application))), stored.collect()))
        }
        _ => None,
    }
}
