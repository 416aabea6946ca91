//! Converts the events of a run into animation steps. `Teller` only builds and inspects [`Caption`] values and never depends on
//! their wording.
//!
//! Invariant: an animation step captures the state at the time of its event, even though its visual changes are drawn later.

mod cluster;
mod edit;
mod ending;
mod readers;
mod records;

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::{Event, Fact};
use tribunal::ids::{Offset, ProcessId};
use tribunal::time::{Duration, Instant};
use tribunal::trace::narration::caption::{Action, Actor, Badge, Caption, Deletion};

use super::cast::SceneCast;
use super::moment::{Act, LinkEnds, MomentKind, NEXT, Overlay, Participant, SceneStep, Spot};
use super::survey::Survey;

/// The producer's view of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendState {
    /// The send is still pending. `has_failed` is set once a failed attempt has been shown.
    Open {
        has_failed: bool,
    },
    Answered,
    Ended,
}

struct Teller<'a> {
    cast: &'a SceneCast,
    survey: &'a Survey,
    /// The time of the current event.
    now: Instant,
    /// The animated records in each broker's log, including the logs of brokers that are not shown.
    logs: BTreeMap<ProcessId, BTreeMap<Offset, usize>>,
    /// The records that each broker has held at any time.
    had: BTreeSet<(ProcessId, usize)>,
    dead: BTreeSet<ProcessId>,
    stalled: BTreeSet<ProcessId>,
    cut: BTreeSet<LinkEnds>,
    leader: Option<ProcessId>,
    sends: BTreeMap<usize, SendState>,
    /// The offset at which each record was first appended.
    stored: BTreeMap<usize, Offset>,
    /// The records whose most recent removal was intentional, with the reason for the removal.
    expired: BTreeMap<usize, Deletion>,
    /// The offsets of records in transactions that have not ended.
    undecided: BTreeSet<Offset>,
    /// The number of times that each consumer has read each record. The next two fields hold the processing counts and each
    /// consumer's committed offset.
    read: BTreeMap<(usize, usize), usize>,
    handled: BTreeMap<(usize, usize), usize>,
    committed: BTreeMap<usize, Offset>,
    is_all: bool,
    told: Vec<SceneStep>,
}

/// Returns the animation steps for a run and the number of captions that were dropped.
pub(super) fn moments(events: &[Event], survey: &Survey, cast: &SceneCast) -> (Vec<SceneStep>, usize) {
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
    let clients = [Participant::Shop].into_iter().chain((0..cast.readers.len()).map(Participant::Reader));
    teller.show(clients.map(|client| Act::See(role(client), 0)).collect());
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
    /// Adds an animation step that changes the drawing without a caption.
    fn show(&mut self, acts: Vec<Act>) {
        let (actors, records) = (BTreeSet::new(), BTreeSet::new());
        self.told.push(SceneStep { at: self.now, kind: MomentKind::Other, caption: None, actors, records, acts });
    }

    fn say(&mut self, kind: MomentKind, caption: Caption, acts: Vec<Act>) {
        self.say_of(kind, [], caption, acts);
    }

    fn say_of(&mut self, kind: MomentKind, records: impl IntoIterator<Item = usize>, caption: Caption, acts: Vec<Act>) {
        let records = records.into_iter().collect();
        self.told.push(SceneStep { at: self.now, kind, caption: Some(caption), actors: BTreeSet::new(), records, acts });
    }

    /// Adds an animation step with a [`Caption::Shared`]. The new step is merged into the previous step if both show the same
    /// action, either by the same process or on the same records.
    fn tell(&mut self, kind: MomentKind, actor: Participant, records: &[usize], action: Action, acts: Vec<Act>) {
        let mut moment = SceneStep {
            at: self.now,
            kind,
            caption: None,
            actors: BTreeSet::from([actor]),
            records: records.iter().copied().collect(),
            acts,
        };
        let can_merge = |last: &mut SceneStep| {
            matches!(last.caption, Some(Caption::Shared { action: previous, .. }) if previous == action)
                && (last.actors == moment.actors || last.records == moment.records)
        };
        if let Some(mut last) = self.told.pop_if(can_merge) {
            // Stagger the records of a batch so that they do not cover each other.
            let after = if last.records == moment.records { 0 } else { NEXT };
            last.acts.extend(moment.acts.into_iter().map(|act| act.later(after)));
            last.actors.extend(moment.actors);
            last.records.extend(moment.records);
            moment = last;
        }
        let actors = moment.actors.iter().map(|actor| self.cast.actor(*actor)).collect();
        moment.caption = Some(Caption::Shared { actors, action, records: self.cast.describe(moment.records.iter().copied()) });
        self.told.push(moment);
    }

    fn last_caption(&self) -> Option<&Caption> {
        self.told.last()?.caption.as_ref()
    }

    fn actor(&self, process: ProcessId) -> Actor {
        let offscreen = || Actor::Named(self.cast.names.process(process).into_owned());
        self.cast.node(process).map_or_else(offscreen, |node| self.cast.actor(node))
    }

    fn has(&self, broker: ProcessId, record: usize) -> bool {
        self.logs.get(&broker).is_some_and(|log| log.values().any(|known| *known == record))
    }

    /// Returns the number of running brokers that have a record.
    fn owners(&self, record: usize) -> usize {
        self.logs.keys().filter(|broker| !self.dead.contains(broker) && self.has(**broker, record)).count()
    }

    /// Returns the slot for an offset, or the broker's box if the offset has no slot.
    fn spot(&self, broker: usize, offset: Offset) -> Spot {
        self.cast.slot(offset).map_or(Spot::Whole(Participant::Broker(broker)), |slot| Spot::Slot { broker, slot })
    }

    /// Returns a placeholder for a missing record, unless another animated record occupies its slot.
    fn hole(&self, process: ProcessId, record: usize) -> Option<Overlay> {
        let offset =
            self.stored.get(&record).filter(|offset| !self.logs.get(&process).is_some_and(|log| log.contains_key(offset)))?;
        Some(Overlay::Hole { broker: self.cast.broker(process)?, slot: self.cast.slot(*offset)?, record })
    }

    fn since_sent(&self, record: usize) -> Duration {
        self.cast.records.get(record).map_or(Duration::ZERO, |record| self.now.since(record.life.sent))
    }
}

fn role(client: Participant) -> Overlay {
    Overlay::Status(client, if client == Participant::Shop { Badge::Producer } else { Badge::Consumer })
}

fn note(client: Participant, record: usize, badge: Badge, after: i64) -> Act {
    Act::See(Overlay::Note { client, record, badge }, after)
}

/// Rounds a duration to the nearest 100 ms, which is the precision of a caption, so that nearly equal delays can share a caption.
fn rounded(time: Duration) -> Duration {
    Duration::from_millis((time.as_millis() + 50) / 100 * 100)
}
