//! Reads the events of a run in order, and tells them as moments.
//!
//! Invariant: a moment keeps what was so when its event was read. What it does to the picture is drawn later.

mod cluster;
mod edit;
mod ending;
mod readers;
mod records;

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::{Event, Fact};
use tribunal::ids::{Offset, ProcessId};
use tribunal::time::{Duration, Instant};

use super::cast::Cast;
use super::moment::{Act, Link, Moment, MomentKind, NEXT, Node, Phrase, Seen, Spot};
use super::survey::Survey;

/// What the producer knows of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendState {
    /// `has_failed`: a try that came to nothing is told already.
    Open {
        has_failed: bool,
    },
    Answered,
    Ended,
}

struct Teller<'a> {
    cast: &'a Cast,
    survey: &'a Survey,
    /// The time of the event that is read.
    now: Instant,
    /// The records of the cast in each log, also of brokers that the picture has no room for.
    logs: BTreeMap<ProcessId, BTreeMap<Offset, usize>>,
    /// Which broker has had which record at any time.
    had: BTreeSet<(ProcessId, usize)>,
    dead: BTreeSet<ProcessId>,
    stalled: BTreeSet<ProcessId>,
    cut: BTreeSet<Link>,
    leader: Option<ProcessId>,
    sends: BTreeMap<usize, SendState>,
    /// Where each record was put first.
    stored: BTreeMap<usize, Offset>,
    /// The records whose last removal was intended, with the words for its reason.
    expired: BTreeMap<usize, &'static str>,
    /// The offsets of records in transactions that have not ended.
    undecided: BTreeSet<Offset>,
    /// How often each reader has read and processed each record, and up to where it has committed.
    read: BTreeMap<(usize, usize), usize>,
    handled: BTreeMap<(usize, usize), usize>,
    committed: BTreeMap<usize, Offset>,
    is_all: bool,
    told: Vec<Moment>,
}

/// The moments of a run, and how many sentences were left out.
pub(super) fn moments(events: &[Event], survey: &Survey, cast: &Cast) -> (Vec<Moment>, usize) {
    let mut teller = Teller {
        cast,
        survey,
        now: Instant::ZERO,
        logs: BTreeMap::new(),
        had: BTreeSet::new(),
        dead: BTreeSet::new(),
        stalled: BTreeSet::new(),
        cut: BTreeSet::new(),
        leader: None,
        sends: BTreeMap::new(),
        stored: BTreeMap::new(),
        expired: BTreeMap::new(),
        undecided: BTreeSet::new(),
        read: BTreeMap::new(),
        handled: BTreeMap::new(),
        committed: BTreeMap::new(),
        is_all: false,
        told: Vec::new(),
    };
    let clients = [Node::Shop].into_iter().chain((0..cast.readers.len()).map(Node::Reader));
    teller.say(MomentKind::Other, String::new(), clients.map(|client| Act::See(role(client), 0)).collect());
    for event in events {
        teller.now = event.at;
        match &event.fact {
            Fact::Client(fact) => {
                teller.read_producer(event.process, fact);
                if let Some(reader) = cast.reader(event.process) {
                    teller.read_reader(reader, fact);
                }
            }
            Fact::Log(fact) => teller.read_log(event.process, fact),
            Fact::Network(fact) => teller.read_network(event.process, fact, events),
            _ => teller.read_cluster(event),
        }
    }
    teller.end();
    edit::edited(teller.told, cast, teller.is_all)
}

impl Teller<'_> {
    fn say(&mut self, kind: MomentKind, say: String, acts: Vec<Act>) {
        self.say_of(kind, [], say, acts);
    }

    fn say_of(&mut self, kind: MomentKind, records: impl IntoIterator<Item = usize>, say: String, acts: Vec<Act>) {
        let records = records.into_iter().collect();
        self.told.push(Moment { at: self.now, kind, say, phrase: None, actors: BTreeSet::new(), records, acts });
    }

    /// Tells that somebody does something with a record. It joins the moment before, if one true sentence can say both.
    fn tell(&mut self, kind: MomentKind, actor: Node, records: &[usize], phrase: Phrase, acts: Vec<Act>) {
        let (actors, records) = (BTreeSet::from([actor]), records.iter().copied().collect());
        let last = self.told.last_mut().filter(|last| last.phrase.as_ref() == Some(&phrase));
        match last.filter(|last| last.actors == actors || last.records == records) {
            Some(last) => {
                // Of a batch each record is seen, not only the one on top.
                let after = if last.records == records { 0 } else { NEXT };
                last.acts.extend(acts.into_iter().map(|act| act.later(after)));
                last.actors.extend(actors);
                last.records.extend(records);
            }
            None => self.told.push(Moment { at: self.now, kind, say: String::new(), phrase: Some(phrase), actors, records, acts }),
        }
    }

    fn name(&self, process: ProcessId) -> String {
        self.cast.node(process).map_or_else(|| self.cast.names.process(process).into_owned(), |node| self.cast.name(node))
    }

    fn has(&self, broker: ProcessId, record: usize) -> bool {
        self.logs.get(&broker).is_some_and(|log| log.values().any(|known| *known == record))
    }

    /// The number of live brokers that have a record.
    fn owners(&self, record: usize) -> usize {
        self.logs.keys().filter(|broker| !self.dead.contains(broker) && self.has(**broker, record)).count()
    }

    /// The slot of an offset, or its machine if that has no slot for it.
    fn spot(&self, broker: usize, offset: Offset) -> Spot {
        self.cast.slot(offset).map_or(Spot::Whole(Node::Broker(broker)), |slot| Spot::Slot { broker, slot })
    }

    /// A hole where a record should be, unless another record of the picture stands there.
    fn hole(&self, process: ProcessId, record: usize) -> Option<Seen> {
        let offset =
            self.stored.get(&record).filter(|offset| !self.logs.get(&process).is_some_and(|log| log.contains_key(offset)))?;
        Some(Seen::Hole { broker: self.cast.broker(process)?, slot: self.cast.slot(*offset)?, record })
    }

    fn since_sent(&self, record: usize) -> Duration {
        self.cast.records.get(record).map_or(Duration::ZERO, |record| self.now.since(record.life.sent))
    }
}

fn role(client: Node) -> Seen {
    Seen::Status(client, if client == Node::Shop { "producer" } else { "consumer" }.to_owned())
}

fn note(client: Node, record: usize, note: &str, after: i64) -> Act {
    Act::See(Seen::Note { client, record, note: note.to_owned() }, after)
}

fn phrase(one: &'static str, several: &'static str, rest: impl Into<String>) -> Phrase {
    Phrase { verb: [one, several], rest: rest.into() }
}

/// `3.2 s`
fn seconds(time: Duration) -> String {
    let tenths = (time.as_millis() + 50) / 100;
    format!("{}.{} s", tenths / 10, tenths % 10)
}
