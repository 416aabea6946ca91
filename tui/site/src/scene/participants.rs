//! Selects what an animation shows: one partition, one producer, and up to three brokers, two consumers and two records.

use std::collections::BTreeSet;

use tribunal::event::{Event, Fact, ReplicaFact, WorldFact};
use tribunal::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal::trace::Names;
use tribunal::trace::keys::is_printable;
use tribunal::trace::narration::caption::{Actor, Records};
use tribunal::trace::narration::join_names;

use super::Focus;
use super::record_index::{RecordHistory, RecordIndex};
use super::step::Participant;

/// The maximum numbers of brokers, offsets per broker and consumers in an animation.
const BROKERS_MAX: usize = 3;
const SLOTS_MAX: usize = 3;
const CONSUMERS_MAX: usize = 2;
/// The length of the longest record key that fits in a log slot of the animation, in characters.
const KEY_MAX: usize = 9;
/// The topic for which captions use the online shop example. For this topic, a record is called an order, the producer is called
/// the shop and the consumer is called the warehouse.
const ORDERS: &str = "orders";

#[derive(Clone, Debug)]
pub(super) struct SceneParticipants {
    pub(super) partition: TopicPartition,
    /// The brokers, sorted by ID. The list may include brokers that do not host a replica of the partition.
    pub(super) brokers: Vec<ProcessId>,
    /// The indexes of the brokers that host a replica of the partition.
    pub(super) replicas: BTreeSet<usize>,
    pub(super) producer: ProcessId,
    pub(super) consumers: Vec<ProcessId>,
    /// The records, in the order in which they were sent.
    pub(super) records: Vec<AnimatedRecord>,
    /// The index of the record that the animation follows.
    pub(super) followed: usize,
    /// The log offset of each record slot that is drawn in a broker's box.
    pub(super) offsets: Vec<Offset>,
    /// A note about the parts of the run that the animation omits, or an empty string if nothing is omitted.
    pub(super) omitted: String,
    pub(super) names: Names,
    is_orders: bool,
}

#[derive(Clone, Debug)]
pub(super) struct AnimatedRecord {
    pub(super) history: RecordHistory,
    /// The label of the record in a log slot.
    pub(super) key: String,
}

impl SceneParticipants {
    /// Returns `None` if the followed record is not sent in this run.
    pub(super) fn select(events: &[Event], names: Names, record_index: &RecordIndex, focus: &Focus) -> Option<Self> {
        // With different settings, the producer may send the record to a different partition.
        let digest = *focus.records.get(focus.followed)?;
        let main = record_index
            .history((focus.partition, digest))
            .or_else(|| record_index.histories.iter().find(|history| history.id.1 == digest))?;
        let partition = main.id.0;
        let histories: Vec<&RecordHistory> =
            focus.records.iter().filter_map(|digest| record_index.history((partition, *digest))).collect();
        let mut records: Vec<AnimatedRecord> =
            histories.iter().map(|history| AnimatedRecord { history: (*history).clone(), key: key(history) }).collect();
        if let [a, b] = records.as_mut_slice()
            && a.key == b.key
        {
            a.key += "#1";
            b.key += "#2";
        }
        let (brokers, replicas, all_replicas) = brokers(events, partition, &histories);
        let mut participants = Self {
            partition,
            brokers,
            replicas,
            producer: main.producer,
            consumers: consumers(record_index, partition, &histories, &focus.consumers),
            followed: histories.iter().position(|history| history.id == main.id)?,
            offsets: offsets(record_index, main, &histories),
            records,
            omitted: String::new(),
            is_orders: names.topic(partition.topic) == ORDERS,
            names,
        };
        participants.omitted = participants.coverage_note(record_index, all_replicas);
        Some(participants)
    }

    /// Returns a sentence that says how much of the run is shown, such as `2 of 24 records and 2 of 5 consumers`. Returns an empty
    /// string if the whole run is shown.
    fn coverage_note(&self, record_index: &RecordIndex, all_replicas: usize) -> String {
        let partitions: BTreeSet<TopicPartition> = record_index.histories.iter().map(|history| history.id.0).collect();
        let consumers: BTreeSet<ProcessId> = record_index.polls.iter().map(|(_, consumer)| *consumer).collect();
        let counts = [
            (self.records.len(), record_index.histories.iter().map(|history| history.sends).sum(), "records"),
            (1, partitions.len(), "active partitions"),
            (self.replicas.len(), all_replicas, "replicas"),
            (self.consumers.len(), consumers.len(), "consumers"),
        ];
        let parts =
            counts.iter().filter(|(shown, all, _)| shown < all).map(|(shown, all, noun)| format!("{shown} of {all} {noun}"));
        let parts: Vec<String> = parts.collect();
        if parts.is_empty() {
            return String::new();
        }
        format!("The animation shows only part of the run ({}): {}.", self.names.partition(self.partition), join_names(&parts))
    }

    pub(super) fn record(&self, partition: TopicPartition, digest: Digest) -> Option<usize> {
        self.records.iter().position(|record| record.history.id == (partition, digest))
    }

    pub(super) fn broker(&self, process: ProcessId) -> Option<usize> {
        self.brokers.iter().position(|broker| *broker == process)
    }

    pub(super) fn consumer(&self, process: ProcessId) -> Option<usize> {
        self.consumers.iter().position(|consumer| *consumer == process)
    }

    pub(super) fn slot(&self, offset: Offset) -> Option<usize> {
        self.offsets.iter().position(|candidate| *candidate == offset)
    }

    pub(super) fn node(&self, process: ProcessId) -> Option<Participant> {
        let producer = (process == self.producer).then_some(Participant::Producer);
        self.broker(process).map(Participant::Broker).or(producer).or_else(|| self.consumer(process).map(Participant::Consumer))
    }

    /// Returns the name that the scenario gives to a process.
    pub(super) fn id(&self, node: Participant) -> String {
        let process = match node {
            Participant::Broker(index) => self.brokers.get(index).copied(),
            Participant::Producer => Some(self.producer),
            Participant::Consumer(index) => self.consumers.get(index).copied(),
        };
        process.map(|process| self.names.process(process).into_owned()).unwrap_or_default()
    }

    pub(super) fn actor(&self, node: Participant) -> Actor {
        match node {
            Participant::Producer if self.is_orders => Actor::Shop,
            Participant::Consumer(_) if self.is_orders && self.consumers.len() == 1 => Actor::Warehouse,
            _ => Actor::Named(self.id(node)),
        }
    }

    /// Returns the description that captions use for the records at the given indexes.
    pub(super) fn describe(&self, records: impl IntoIterator<Item = usize>) -> Records {
        let keys = records.into_iter().filter_map(|record| Some(self.records.get(record)?.key.clone())).collect();
        Records { keys, are_orders: self.is_orders }
    }
}

/// Returns the brokers to show, the indexes of those that host a replica, and the total number of replicas.
fn brokers(events: &[Event], partition: TopicPartition, histories: &[&RecordHistory]) -> (Vec<ProcessId>, BTreeSet<usize>, usize) {
    let is_replica = |event: &&Event| {
        matches!(&event.fact,
            Fact::Replica(ReplicaFact::BecameLeader { partition: polled_partition, .. } | ReplicaFact::BecameFollower { partition: polled_partition, .. })
                if *polled_partition == partition)
    };
    // Prefer the brokers that appended one of the records as leader.
    let leaders = histories.iter().flat_map(|history| &history.stored).map(|(broker, ..)| *broker);
    let all_replicas = distinct(leaders.chain(events.iter().filter(is_replica).map(|event| event.process)));
    let with_replica: BTreeSet<ProcessId> = all_replicas.iter().copied().take(BROKERS_MAX).collect();
    // Show every broker of a small cluster so that the boxes do not move when the user lowers the replication factor.
    let is_start = |event: &&Event| {
        matches!((&event.fact, event.process), (Fact::World(WorldFact::ProcessStarted { .. }), ProcessId::Broker(_)))
    };
    let all: BTreeSet<ProcessId> = events.iter().filter(is_start).map(|event| event.process).collect();
    let brokers: Vec<ProcessId> =
        if all.len() <= BROKERS_MAX { &all | &with_replica } else { with_replica.clone() }.into_iter().collect();
    let replicas = brokers.iter().enumerate().filter(|(_, broker)| with_replica.contains(broker)).map(|(index, _)| index).collect();
    (brokers, replicas, all_replicas.len())
}

/// Selects the consumers to show, in this order of preference:
///
/// 1. consumers that skip or reprocess one of the records;
/// 2. other consumers that read one of the records;
/// 3. the `preferred` consumers, which appear in the run that this run is compared with;
/// 4. consumers that read the partition without a consumer group.
pub(super) fn consumers(
    record_index: &RecordIndex,
    partition: TopicPartition,
    histories: &[&RecordHistory],
    preferred: &[ProcessId],
) -> Vec<ProcessId> {
    let reads = || histories.iter().rev().flat_map(|history| history.consumers.iter().map(move |consumer| (*history, *consumer)));
    let affected = reads().filter(|(history, consumer)| {
        record_index.is_skipped(history, *consumer) || record_index.is_reprocessed(history, *consumer)
    });
    let others = record_index
        .polls
        .iter()
        .filter(|(polled_partition, consumer)| *polled_partition == partition && !record_index.groups.contains_key(consumer));
    let mut consumers = distinct(
        affected
            .chain(reads())
            .map(|(_, consumer)| consumer)
            .chain(preferred.iter().copied())
            .chain(others.map(|(_, consumer)| *consumer)),
    );
    consumers.truncate(CONSUMERS_MAX);
    consumers.sort_unstable();
    consumers
}

/// Returns the offsets at which the animated records are stored. Any spare slots in the drawn log are given later offsets, but only
/// offsets that are never written to. A slot that is drawn empty is therefore really empty.
fn offsets(record_index: &RecordIndex, main: &RecordHistory, histories: &[&RecordHistory]) -> Vec<Offset> {
    let mut offsets = distinct([main].iter().chain(histories).flat_map(|history| &history.stored).map(|(_, offset, _)| *offset));
    offsets.truncate(SLOTS_MAX);
    offsets.sort_unstable();
    let has_more = record_index
        .histories
        .iter()
        .filter(|history| history.id.0 == main.id.0)
        .flat_map(|history| &history.stored)
        .any(|(_, at, _)| Some(at) > offsets.last());
    while offsets.len() < SLOTS_MAX && !has_more {
        offsets.push(offsets.last().map_or(Offset(0), |last| Offset(last.0 + 1)));
    }
    offsets
}

fn distinct<T: Ord + Copy>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut overlay = BTreeSet::new();
    all.filter(|item| overlay.insert(*item)).collect()
}

fn key(history: &RecordHistory) -> String {
    let key = history.key.as_ref().and_then(|key| std::str::from_utf8(key).ok());
    // XML cannot represent U+FFFE or U+FFFF.
    let key =
        key.filter(|key| !key.is_empty() && key.chars().all(|letter| is_printable(letter) && !"\u{fffe}\u{ffff}".contains(letter)));
    match key {
        Some(key) if key.chars().count() > KEY_MAX => key.chars().take(KEY_MAX - 1).chain(['…']).collect(),
        Some(key) => key.to_owned(),
        None => history.send.0.to_string(),
    }
}
