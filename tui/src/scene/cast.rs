//! Who and what a picture has: one partition with up to three of its brokers, one producer, up to two consumers, and up to two records.

use std::collections::BTreeSet;

use tribunal::event::{Event, Fact, ReplicaFact, WorldFact};
use tribunal::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal::trace::Names;
use tribunal::trace::keys::is_plain;

use super::Focus;
use super::moment::Node;
use super::survey::{Life, Survey};

/// A picture has room for so many brokers, for so many offsets in each, and for so many consumers.
const BROKERS: usize = 3;
const SLOTS: usize = 3;
const READERS: usize = 2;
/// A longer key does not fit into a slot.
const KEY_MAX: usize = 9;
/// The records of this topic are orders, which a shop sends and a warehouse reads. All others are records.
const ORDERS: &str = "orders";

#[derive(Clone, Debug)]
pub(super) struct Cast {
    pub(super) partition: TopicPartition,
    /// In the order of their ids. Beside the replicas there may be machines without a copy.
    pub(super) brokers: Vec<ProcessId>,
    /// Those of them that have the partition.
    pub(super) replicas: BTreeSet<usize>,
    pub(super) shop: ProcessId,
    pub(super) readers: Vec<ProcessId>,
    /// In the order in which they were sent.
    pub(super) records: Vec<ShownRecord>,
    /// The record whose way is told.
    pub(super) followed: usize,
    /// The offset of each slot.
    pub(super) offsets: Vec<Offset>,
    /// What the run has and the picture has not, as a sentence. Empty: nothing.
    pub(super) left_out: String,
    pub(super) names: Names,
    is_orders: bool,
}

#[derive(Clone, Debug)]
pub(super) struct ShownRecord {
    pub(super) life: Life,
    /// What stands in its slot.
    pub(super) key: String,
}

impl Cast {
    /// `None`: the followed record is not sent in this run.
    pub(super) fn of(events: &[Event], names: Names, survey: &Survey, focus: &Focus) -> Option<Self> {
        // Under other settings a record may go to another partition.
        let digest = *focus.records.get(focus.followed)?;
        let main = survey.life((focus.partition, digest)).or_else(|| survey.lives.iter().find(|life| life.id.1 == digest))?;
        let partition = main.id.0;
        let lives: Vec<&Life> = focus.records.iter().filter_map(|digest| survey.life((partition, *digest))).collect();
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

    /// `The run is larger. This is orders-0: 2 of 24 records and 2 of 5 consumers.`
    fn shares(&self, survey: &Survey, all_replicas: usize) -> String {
        let partitions: BTreeSet<TopicPartition> = survey.lives.iter().map(|life| life.id.0).collect();
        let readers: BTreeSet<ProcessId> = survey.polls.iter().map(|(_, reader)| *reader).collect();
        let shares = [
            (self.records.len(), survey.lives.iter().map(|life| life.sends).sum(), "records"),
            (1, partitions.len(), "partitions in use"),
            (self.replicas.len(), all_replicas, "copies"),
            (self.readers.len(), readers.len(), "consumers"),
        ];
        let parts =
            shares.iter().filter(|(shown, all, _)| shown < all).map(|(shown, all, what)| format!("{shown} of {all} {what}"));
        let parts: Vec<String> = parts.collect();
        if parts.is_empty() {
            return String::new();
        }
        format!("The run is larger. This is {}: {}.", self.names.partition(self.partition), listed(&parts))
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

    pub(super) fn node(&self, process: ProcessId) -> Option<Node> {
        let shop = (process == self.shop).then_some(Node::Shop);
        self.broker(process).map(Node::Broker).or(shop).or_else(|| self.reader(process).map(Node::Reader))
    }

    /// The name that the scenario has for it.
    pub(super) fn id(&self, node: Node) -> String {
        let process = match node {
            Node::Broker(index) => self.brokers.get(index).copied(),
            Node::Shop => Some(self.shop),
            Node::Reader(index) => self.readers.get(index).copied(),
        };
        process.map(|process| self.names.process(process).into_owned()).unwrap_or_default()
    }

    /// Its name within a sentence.
    pub(super) fn name(&self, node: Node) -> String {
        match node {
            Node::Shop if self.is_orders => "the shop".to_owned(),
            Node::Reader(_) if self.is_orders && self.readers.len() == 1 => "the warehouse".to_owned(),
            _ => self.id(node),
        }
    }

    /// Its name on its box.
    pub(super) fn label(&self, node: Node) -> String {
        let name = self.name(node);
        name.strip_prefix("the ").map_or_else(|| name.clone(), capital)
    }

    /// `Bob’s order`, `Alice’s and Bob’s orders`, or `order E` where the key is no name of a person.
    pub(super) fn words(&self, records: impl IntoIterator<Item = usize>) -> String {
        let keys: Vec<String> = records.into_iter().filter_map(|record| Some(self.records.get(record)?.key.clone())).collect();
        let noun = format!("{}{}", if self.is_orders { "order" } else { "record" }, if keys.len() == 1 { "" } else { "s" });
        let is_name = |key: &String| key.len() > 2 && key.starts_with(char::is_uppercase) && key.chars().all(char::is_alphabetic);
        if keys.iter().all(is_name) {
            format!("{} {noun}", listed(&keys.iter().map(|key| format!("{key}’s")).collect::<Vec<_>>()))
        } else {
            format!("{noun} {}", listed(&keys))
        }
    }
}

/// The brokers of the picture, those of them with a copy, and the number of all replicas.
fn brokers(events: &[Event], partition: TopicPartition, lives: &[&Life]) -> (Vec<ProcessId>, BTreeSet<usize>, usize) {
    let is_replica = |event: &&Event| {
        matches!(&event.fact,
            Fact::Replica(ReplicaFact::BecameLeader { partition: of, .. } | ReplicaFact::BecameFollower { partition: of, .. })
                if *of == partition)
    };
    // Who has taken a record comes first.
    let leaders = lives.iter().flat_map(|life| &life.stored).map(|(broker, ..)| *broker);
    let all_replicas = distinct(leaders.chain(events.iter().filter(is_replica).map(|event| event.process)));
    let with_copy: BTreeSet<ProcessId> = all_replicas.iter().copied().take(BROKERS).collect();
    // A small cluster is shown whole, so that machines stay in their places when there are fewer copies.
    let is_start = |event: &&Event| {
        matches!((&event.fact, event.process), (Fact::World(WorldFact::ProcessStarted { .. }), ProcessId::Broker(_)))
    };
    let all: BTreeSet<ProcessId> = events.iter().filter(is_start).map(|event| event.process).collect();
    let brokers: Vec<ProcessId> = if all.len() <= BROKERS { &all | &with_copy } else { with_copy.clone() }.into_iter().collect();
    let replicas = brokers.iter().enumerate().filter(|(_, broker)| with_copy.contains(broker)).map(|(index, _)| index).collect();
    (brokers, replicas, all_replicas.len())
}

/// Those with whom something goes wrong, then who reads the records, then those of another future, then who reads their
/// partition outside of a group.
pub(super) fn readers(survey: &Survey, partition: TopicPartition, lives: &[&Life], known: &[ProcessId]) -> Vec<ProcessId> {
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

/// The offsets that the records get, and the next ones if those stay empty: a slot that looks free is free.
fn offsets(survey: &Survey, main: &Life, lives: &[&Life]) -> Vec<Offset> {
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

fn key(life: &Life) -> String {
    let key = life.key.as_ref().and_then(|key| std::str::from_utf8(key).ok());
    // XML has no way to write the last two characters of the plane.
    let key =
        key.filter(|key| !key.is_empty() && key.chars().all(|letter| is_plain(letter) && !"\u{fffe}\u{ffff}".contains(letter)));
    match key {
        Some(key) if key.chars().count() > KEY_MAX => key.chars().take(KEY_MAX - 1).chain(['…']).collect(),
        Some(key) => key.to_owned(),
        None => life.send.0.to_string(),
    }
}

/// `a, b and c`
pub(super) fn listed(parts: &[String]) -> String {
    match parts.split_last() {
        Some((last, before)) if !before.is_empty() => format!("{} and {last}", before.join(", ")),
        _ => parts.concat(),
    }
}

pub(super) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map(|first| first.to_uppercase().chain(letters).collect()).unwrap_or_default()
}
