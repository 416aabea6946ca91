//! Selects what an animation shows: one partition, one producer, and up to three brokers, two consumers and two records.

use std::collections::BTreeSet;

use tribunal::event::{Event, Fact, ReplicaFact, WorldFact};
use tribunal::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal::trace::Names;
use tribunal::trace::keys::is_plain;
use tribunal::trace::narration::caption::{Actor, Records};
use tribunal::trace::narration::listed;

use super::Focus;
use super::moment::Participant;
use super::survey::{RecordLife, Survey};

/// The maximum numbers of brokers, offsets per broker and consumers in an animation.
const BROKERS: usize = 3;
const SLOTS: usize = 3;
const READERS: usize = 2;
/// The length of the longest record key that fits in a log slot of the animation, in characters.
const KEY_MAX: usize = 9;
/// The topic for which captions use the online shop example. For this topic, a record is called an order, the producer is called
/// the shop and the consumer is called the warehouse.
const ORDERS: &str = "orders";

#[derive(Clone, Debug)]
pub(super) struct SceneCast {
    pub(super) partition: TopicPartition,
    /// The brokers, sorted by ID. The list may include brokers that do not host a replica of the partition.
    pub(super) brokers: Vec<ProcessId>,
    /// The indexes of the brokers that host a replica of the partition.
    pub(super) replicas: BTreeSet<usize>,
    pub(super) shop: ProcessId,
    pub(super) readers: Vec<ProcessId>,
    /// The records, in the order in which they were sent.
    pub(super) records: Vec<ShownRecord>,
    /// The index of the record that the animation follows.
    pub(super) followed: usize,
    /// The log offset of each record slot that is drawn in a broker's box.
    pub(super) offsets: Vec<Offset>,
    /// A note about the parts of the run that the animation omits, or an empty string if nothing is omitted.
    pub(super) left_out: String,
    pub(super) names: Names,
    is_orders: bool,
}

#[derive(Clone, Debug)]
pub(super) struct ShownRecord {
    pub(super) life: RecordLife,
    /// The label of the record in a log slot.
    pub(super) key: String,
}

impl SceneCast {
    /// Returns `None` if the followed record is not sent in this run.
    pub(super) fn of(events: &[Event], names: Names, survey: &Survey, focus: &Focus) -> Option<Self> {
        // With different settings, the producer may send the record to a different partition.
        let digest = *focus.records.get(focus.followed)?;
        let main = survey.life((focus.partition, digest)).or_else(|| survey.lives.iter().find(|life| life.id.1 == digest))?;
        let partition = main.id.0;
        let lives: Vec<&RecordLife> = focus.records.iter().filter_map(|digest| survey.life((partition, *digest))).collect();
        let mut records: Vec<ShownRecord> =
            lives.iter().map(|life| ShownRecord { life: (*life).clone(), key: key(life) }).collect();
        if let [one, other] = records.as_mut_slice()
            && one.key == other.key
        {
            one.key += "#1";
            other.key += "#2";
        }
        let (brokers, replicas, all_replicas) = brokers(events, partition, &lives);
        let mut cast = Self {
            partition,
            brokers,
            replicas,
            shop: main.producer,
            readers: readers(survey, partition, &lives, &focus.readers),
            followed: lives.iter().position(|life| life.id == main.id)?,
            offsets: offsets(survey, main, &lives),
            records,
            left_out: String::new(),
            is_orders: names.topic(partition.topic) == ORDERS,
            names,
        };
        cast.left_out = cast.shares(survey, all_replicas);
        Some(cast)
    }

    /// Returns a sentence that says how much of the run is shown, such as `2 of 24 records and 2 of 5 consumers`. Returns an empty
    /// string if the whole run is shown.
    fn shares(&self, survey: &Survey, all_replicas: usize) -> String {
        let partitions: BTreeSet<TopicPartition> = survey.lives.iter().map(|life| life.id.0).collect();
        let readers: BTreeSet<ProcessId> = survey.polls.iter().map(|(_, reader)| *reader).collect();
        let shares = [
            (self.records.len(), survey.lives.iter().map(|life| life.sends).sum(), "records"),
            (1, partitions.len(), "active partitions"),
            (self.replicas.len(), all_replicas, "replicas"),
            (self.readers.len(), readers.len(), "consumers"),
        ];
        let parts =
            shares.iter().filter(|(shown, all, _)| shown < all).map(|(shown, all, what)| format!("{shown} of {all} {what}"));
        let parts: Vec<String> = parts.collect();
        if parts.is_empty() {
            return String::new();
        }
        format!("The animation shows only part of the run ({}): {}.", self.names.partition(self.partition), listed(&parts))
    }

    pub(super) fn record(&self, partition: TopicPartition, digest: Digest) -> Option<usize> {
        self.records.iter().position(|record| record.life.id == (partition, digest))
    }

    pub(super) fn broker(&self, process: ProcessId) -> Option<usize> {
        self.brokers.iter().position(|broker| *broker == process)
    }

    pub(super) fn reader(&self, process: ProcessId) -> Option<usize> {
        self.readers.iter().position(|reader| *reader == process)
    }

    pub(super) fn slot(&self, offset: Offset) -> Option<usize> {
        self.offsets.iter().position(|known| *known == offset)
    }

    pub(super) fn node(&self, process: ProcessId) -> Option<Participant> {
        let shop = (process == self.shop).then_some(Participant::Shop);
        self.broker(process).map(Participant::Broker).or(shop).or_else(|| self.reader(process).map(Participant::Reader))
    }

    /// Returns the name that the scenario gives to a process.
    pub(super) fn id(&self, node: Participant) -> String {
        let process = match node {
            Participant::Broker(index) => self.brokers.get(index).copied(),
            Participant::Shop => Some(self.shop),
            Participant::Reader(index) => self.readers.get(index).copied(),
        };
        process.map(|process| self.names.process(process).into_owned()).unwrap_or_default()
    }

    pub(super) fn actor(&self, node: Participant) -> Actor {
        match node {
            Participant::Shop if self.is_orders => Actor::Shop,
            Participant::Reader(_) if self.is_orders && self.readers.len() == 1 => Actor::Warehouse,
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
fn brokers(events: &[Event], partition: TopicPartition, lives: &[&RecordLife]) -> (Vec<ProcessId>, BTreeSet<usize>, usize) {
    let is_replica = |event: &&Event| {
        matches!(&event.fact,
            Fact::Replica(ReplicaFact::BecameLeader { partition: of, .. } | ReplicaFact::BecameFollower { partition: of, .. })
                if *of == partition)
    };
    // Prefer the brokers that appended one of the records as leader.
    let leaders = lives.iter().flat_map(|life| &life.stored).map(|(broker, ..)| *broker);
    let all_replicas = distinct(leaders.chain(events.iter().filter(is_replica).map(|event| event.process)));
    let with_copy: BTreeSet<ProcessId> = all_replicas.iter().copied().take(BROKERS).collect();
    // Show every broker of a small cluster so that the boxes do not move when the user lowers the replication factor.
    let is_start = |event: &&Event| {
        matches!((&event.fact, event.process), (Fact::World(WorldFact::ProcessStarted { .. }), ProcessId::Broker(_)))
    };
    let all: BTreeSet<ProcessId> = events.iter().filter(is_start).map(|event| event.process).collect();
    let brokers: Vec<ProcessId> = if all.len() <= BROKERS { &all | &with_copy } else { with_copy.clone() }.into_iter().collect();
    let replicas = brokers.iter().enumerate().filter(|(_, broker)| with_copy.contains(broker)).map(|(index, _)| index).collect();
    (brokers, replicas, all_replicas.len())
}

/// Selects the consumers to show, in this order of preference:
///
/// 1. consumers that skip or reprocess one of the records;
/// 2. other consumers that read one of the records;
/// 3. the `known` consumers, which appear in the run that this run is compared with;
/// 4. consumers that read the partition without a consumer group.
pub(super) fn readers(survey: &Survey, partition: TopicPartition, lives: &[&RecordLife], known: &[ProcessId]) -> Vec<ProcessId> {
    let reads = || lives.iter().rev().flat_map(|life| life.readers.iter().map(move |reader| (*life, *reader)));
    let troubled = reads().filter(|(life, reader)| survey.is_skipped(life, *reader) || survey.is_repeated(life, *reader));
    let others = survey.polls.iter().filter(|(of, reader)| *of == partition && !survey.groups.contains_key(reader));
    let mut readers = distinct(
        troubled.chain(reads()).map(|(_, reader)| reader).chain(known.iter().copied()).chain(others.map(|(_, reader)| *reader)),
    );
    readers.truncate(READERS);
    readers.sort_unstable();
    readers
}

/// Returns the offsets at which the animated records are stored. Any spare slots in the drawn log are given later offsets, but only
/// offsets that are never written to. A slot that is drawn empty is therefore really empty.
fn offsets(survey: &Survey, main: &RecordLife, lives: &[&RecordLife]) -> Vec<Offset> {
    let mut offsets = distinct([main].iter().chain(lives).flat_map(|life| &life.stored).map(|(_, offset, _)| *offset));
    offsets.truncate(SLOTS);
    offsets.sort_unstable();
    let has_more = survey
        .lives
        .iter()
        .filter(|life| life.id.0 == main.id.0)
        .flat_map(|life| &life.stored)
        .any(|(_, at, _)| Some(at) > offsets.last());
    while offsets.len() < SLOTS && !has_more {
        offsets.push(offsets.last().map_or(Offset(0), |last| Offset(last.0 + 1)));
    }
    offsets
}

fn distinct<T: Ord + Copy>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    all.filter(|one| seen.insert(*one)).collect()
}

fn key(life: &RecordLife) -> String {
    let key = life.key.as_ref().and_then(|key| std::str::from_utf8(key).ok());
    // XML cannot represent U+FFFE or U+FFFF.
    let key =
        key.filter(|key| !key.is_empty() && key.chars().all(|letter| is_plain(letter) && !"\u{fffe}\u{ffff}".contains(letter)));
    match key {
        Some(key) if key.chars().count() > KEY_MAX => key.chars().take(KEY_MAX - 1).chain(['…']).collect(),
        Some(key) => key.to_owned(),
        None => life.send.0.to_string(),
    }
}
