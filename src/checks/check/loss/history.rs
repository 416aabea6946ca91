//! Looks up a lost record in the [`History`], and adds the details that only the events
//! contain, such as the record's key.

use std::sync::Arc;

use crate::check::CheckId;
use bytes::Bytes;

use super::super::{CheckResult, LogPosition};
use super::{Acknowledgment, Loss, LostRecord};
use tribunal_model::event::{
    Acks, ClientFact, Event, Fact, LogFact, NetworkFact, ReplicaFact, SentRecord, event_at,
};
use tribunal_model::ids::{BrokerSet, Digest, LeaderEpoch, Offset, ProcessId, Step};
use tribunal_model::sorted::{SortedSet, StableSort};
use tribunal_trace::Names;
use tribunal_trace::history::{History, PartitionHistory, Removal, StoredRecord};
use tribunal_trace::keys::escaped;
use tribunal_trace::narration::timeline::FollowedRecord;

/// The history of an acknowledged record that was lost.
pub(super) struct LossHistory<'a> {
    pub(super) loss: Loss,
    /// The key and the value of the record, as text.
    pub(super) record: String,
    pub(super) replicas_at_ack: ReplicasAtAck,
    pub(super) removals: Vec<Removal>,
    pub(super) replicas_with_record: BrokerSet,
    pub(super) now: FinalLeader,
    point_of_no_return: Option<&'a Event>,
}

/// The replicas that did and did not have the record when it was acknowledged.
pub(super) struct ReplicasAtAck {
    pub(super) with_record: BrokerSet,
    pub(super) isr: BrokerSet,
    pub(super) lagging: Vec<(ProcessId, Offset)>,
}

/// The leader at the end of the trace, and the record that it stores in place of the lost record.
pub(super) struct FinalLeader {
    pub(super) leader: Option<(ProcessId, LeaderEpoch)>,
    pub(super) end: Offset,
    pub(super) replacement: Option<(LeaderEpoch, String)>,
}

impl<'a> LossHistory<'a> {
    /// Reconstructs the history of the lost record that a check's result reports. Returns `None`
    /// unless the result concerns an acknowledged record.
    pub(super) fn from_events(events: &'a [Event], result: &CheckResult) -> Option<Self> {
        let check = CheckId::from_name(result.name)?;
        if !matches!(check, CheckId::AcksAllDurable | CheckId::AnyAckDurable) {
            return None;
        }
        let location = result.place?;
        let is_relevant = |acks: Acks| {
            acks == Acks::All || (acks == Acks::Leader && check == CheckId::AnyAckDurable)
        };
        // Several records can be acknowledged at one offset, and the result names the
        // acknowledgment of the lost one.
        let mut candidates =
            events.iter().filter(|event| result.earlier_step.is_none_or(|step| step == event.step));
        let (event, record) = candidates.find_map(|event| {
            let (partition, record) = Acknowledgment::from_event(event)?;
            (LogPosition::new(partition, record.offset) == location && is_relevant(record.acks))
                .then_some((event, record))
        })?;
        let (index, end) =
            (History::for_partition(events, location.partition), events.last()?.step);
        let history = index.logs.partition(location.partition)?;
        let loss = Loss::new(&index, location.partition, record, result.step.unwrap_or(end));
        let response = response_step(events, event).unwrap_or(event.step);
        let (with_record, metadata) = (loss.replicas_at(response), history.metadata_at(response));
        let others = metadata
            .iter()
            .flat_map(|facts| facts.replica_set().iter())
            .filter(|broker| !with_record.contains(*broker));
        let lagging = others
            .map(ProcessId::Broker)
            .map(|server| (server, history.log_end_at(server, response)))
            .collect();
        Some(Self {
            record: describe(events, location, record.digest),
            replicas_at_ack: ReplicasAtAck {
                with_record,
                isr: metadata.map_or(BrokerSet::EMPTY, |facts| facts.isr),
                lagging,
            },
            removals: removals_after(&loss.stored, response),
            replicas_with_record: loss.replicas_at(end),
            now: final_leader(events, history, location, end),
            point_of_no_return: result.step.and_then(|step| event_at(events, step)),
            loss,
        })
    }

    /// Describes the point of no return, which is the event after which no clean election can
    /// recover the record.
    pub(super) fn point_of_no_return(&self, names: &Names) -> String {
        let Some(event) = self.point_of_no_return else { return String::new() };
        let name = names.process(event.process);
        match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { epoch, end, .. }) => {
                format!(
                    "{name} became leader in epoch {} without the record (log end offset {end})",
                    epoch.0
                )
            }
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                format!(
                    "{name}, the only member of the ISR, restarted without the record (log end \
                     offset {})",
                    recovery.end
                )
            }
            Fact::World(_) => format!("{name} lost its disk, and no other replica had the record"),
            Fact::Client(_) => match self.loss.takeover {
                Some((leader, since)) => {
                    format!(
                        "{} had been the leader since {} and did not have the record",
                        names.process(leader),
                        since.at
                    )
                }
                None => "a leader without the record had already been elected".to_owned(),
            },
            other => other.name().to_owned(),
        }
    }
}

impl Loss {
    /// Describes the first record. Its steps are the send, the acknowledgment, the takeover and the
    /// last removals.
    #[must_use]
    pub fn lost_record(&self, events: &[Event], names: &Names) -> LostRecord {
        const REMOVALS_MAX: usize = 3;
        let Acknowledgment { producer, offset, digest, time, acks, .. } = self.first;
        let earlier = events.split_at(events.partition_point(|event| event.step < time.step)).0;
        let id = event_at(events, time.step).and_then(|event| match event.fact {
            Fact::Client(ClientFact::SendAcknowledged { send, .. }) => Some(send),
            _ => None,
        });
        let sent = earlier.iter().rev().find_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { send, record, .. })
                if event.process == producer
                    && record.digest == digest
                    && id.is_none_or(|id| id == *send) =>
            {
                Some((event.step, record))
            }
            _ => None,
        });
        let identity = match sent.and_then(|(_, record)| record.key.as_ref()) {
            Some(key) => format!("key {}", quote(Some(key))),
            None => describe(events, LogPosition::new(self.partition, offset), digest),
        };
        let position = if acks == Acks::None && self.stored.is_empty() {
            String::new()
        } else {
            format!(", offset {offset}")
        };
        let mut steps: SortedSet<Step> =
            sent.map(|(step, _)| step).into_iter().chain([time.step]).collect();
        steps.extend(self.takeover.map(|(_, since)| since.step));
        steps.extend(
            removals_after(&self.stored, Step::default())
                .iter()
                .rev()
                .take(REMOVALS_MAX)
                .map(|removal| removal.step),
        );
        steps.extend(self.removal.map(|removal| removal.step));
        LostRecord {
            description: format!("{}{position}, {identity}", names.partition(self.partition)),
            history: FollowedRecord {
                partition: self.partition,
                offset,
                digest,
                steps: steps.into_iter().collect(),
            },
        }
    }
}

pub(super) fn removals_after(stored: &[StoredRecord], step: Step) -> Vec<Removal> {
    let mut removals: Vec<_> = stored
        .iter()
        .filter_map(|stored| stored.removal)
        .filter(|removal| removal.step > step)
        .collect();
    removals.stable_sort_by_key(|removal| removal.step);
    removals
}

fn final_leader(
    events: &[Event],
    history: &PartitionHistory,
    location: LogPosition,
    end: Step,
) -> FinalLeader {
    let leadership =
        history.leaderships.iter().rfind(|leadership| !leadership.is_stale).filter(|last| {
            let mut later = events.iter().rev().take_while(|event| event.step > last.since.step);
            !later.any(|event| {
                event.process == last.leader
                    && matches!(&event.fact, Fact::World(fact) if fact.is_end_of_process())
            })
        });
    let stored = leadership.and_then(|last| history.record_at(last.leader, location.offset, end));
    let append = stored.and_then(|stored| {
        history.appends_at(location.offset).find(|(append, _)| append.epoch == stored.epoch)
    });
    FinalLeader {
        leader: leadership.map(|last| (last.leader, last.epoch)),
        end: leadership.map_or(Offset::ZERO, |last| history.log_end_at(last.leader, end)),
        replacement: append
            .map(|(append, digest)| (append.epoch, describe(events, location, digest))),
    }
}

/// Returns the step at which the leader sent an acknowledgment. The leader can lose the record
/// while its response is in flight.
fn response_step(events: &[Event], acknowledgment: &Event) -> Option<Step> {
    match event_at(events, acknowledgment.trail.cause)?.fact {
        Fact::Network(NetworkFact::MessageDelivered { sent, .. }) => {
            event_at(events, sent).map(|event| event.step)
        }
        _ => None,
    }
}

/// Describes the record with this digest by the key and value with which it was sent.
fn describe(events: &[Event], location: LogPosition, digest: Digest) -> String {
    let sent = events.iter().find_map(|event| match &event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, record, .. })
            if *partition == location.partition && record.digest == digest =>
        {
            Some(record)
        }
        _ => None,
    });
    match sent.map(Arc::as_ref) {
        Some(SentRecord { key: Some(key), value, .. }) => {
            format!("key {}, value {}", quote(Some(key)), quote(value.as_ref()))
        }
        Some(SentRecord { key: None, value, .. }) => {
            format!("value {} (no key)", quote(value.as_ref()))
        }
        None => "a record with no send event in the trace".to_owned(),
    }
}

/// Formats bytes as a quoted string, shortened to fit on a line.
fn quote(bytes: Option<&Bytes>) -> String {
    const MAX_CHARS: usize = 24;
    let Some(bytes) = bytes else { return "null".to_owned() };
    let text = escaped(bytes);
    let prefix: String = text.chars().take(MAX_CHARS).collect();
    let ellipsis = if prefix.len() < text.len() { "…" } else { "" };
    format!("\"{prefix}\"{ellipsis}")
}
