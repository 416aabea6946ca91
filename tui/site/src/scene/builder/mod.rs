//! Converts the events of a run into animation steps. `StepBuilder` only builds and inspects [`Caption`] values and never depends on
//! their wording.
//!
//! Invariant: an animation step captures the state at the time of its event, even though its visual changes are drawn later.

mod cluster;
mod condense;
mod consumers;
mod ending;
mod records;

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::{Event, Fact};
use tribunal::ids::{Offset, ProcessId};
use tribunal::time::{Duration, Instant};
use tribunal::trace::narration::caption::{Action, Actor, Badge, Caption, Deletion};

use super::participants::SceneParticipants;
use super::record_index::RecordIndex;
use super::step::{Anchor, Effect, LinkEnds, Overlay, Participant, RECORD_GAP_MS, SceneStep, SceneStepKind};

/// The producer's view of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendState {
    /// The send is still pending. `has_failed` is set once a failed attempt has been shown.
    Open {
        has_failed: bool,
    },
    Acknowledged,
    Ended,
}

struct StepBuilder<'a> {
    participants: &'a SceneParticipants,
    record_index: &'a RecordIndex,
    /// The time of the current event.
    now: Instant,
    /// The animated records in each broker's log, including the logs of brokers that are not shown.
    logs: BTreeMap<ProcessId, BTreeMap<Offset, usize>>,
    /// The records that each broker has held at any time.
    ever_stored: BTreeSet<(ProcessId, usize)>,
    dead: BTreeSet<ProcessId>,
    stalled: BTreeSet<ProcessId>,
    failed_links: BTreeSet<LinkEnds>,
    leader: Option<ProcessId>,
    sends: BTreeMap<usize, SendState>,
    /// The offset at which each record was first appended.
    stored: BTreeMap<usize, Offset>,
    /// The records whose most recent removal was intentional, with the reason for the removal.
    expired: BTreeMap<usize, Deletion>,
    /// The offsets of records in transactions that have not ended.
    open_transaction_offsets: BTreeSet<Offset>,
    /// The number of times that each consumer has read each record. The next two fields hold the processing counts and each
    /// consumer's committed offset.
    read: BTreeMap<(usize, usize), usize>,
    processed: BTreeMap<(usize, usize), usize>,
    committed: BTreeMap<usize, Offset>,
    is_acks_all: bool,
    steps: Vec<SceneStep>,
}

/// Returns the animation steps for a run and the number of captions that were dropped.
pub(super) fn build_steps(
    events: &[Event],
    record_index: &RecordIndex,
    participants: &SceneParticipants,
) -> (Vec<SceneStep>, usize) {
    let mut builder = StepBuilder {
        participants,
        record_index,
        now: Instant::ZERO,
        logs: BTreeMap::new(),
        ever_stored: BTreeSet::new(),
        dead: BTreeSet::new(),
        stalled: BTreeSet::new(),
        failed_links: BTreeSet::new(),
        leader: None,
        sends: BTreeMap::new(),
        stored: BTreeMap::new(),
        expired: BTreeMap::new(),
        open_transaction_offsets: BTreeSet::new(),
        read: BTreeMap::new(),
        processed: BTreeMap::new(),
        committed: BTreeMap::new(),
        is_acks_all: false,
        steps: Vec::new(),
    };
    let clients = [Participant::Producer].into_iter().chain((0..participants.consumers.len()).map(Participant::Consumer));
    builder.add_silent_step(clients.map(|client| Effect::Show(role(client), 0)).collect());
    for event in events {
        builder.now = event.at;
        match &event.fact {
            Fact::Client(fact) => {
                builder.observe_producer(event.process, fact);
                if let Some(consumer) = participants.consumer(event.process) {
                    builder.observe_consumer(consumer, fact);
                }
            }
            Fact::Log(fact) => builder.observe_log(event.process, fact),
            Fact::Network(fact) => builder.observe_network(event.process, fact, events),
            _ => builder.observe_cluster(event),
        }
    }
    builder.end();
    condense::condense(builder.steps, participants, builder.is_acks_all)
}

impl StepBuilder<'_> {
    /// Adds an animation step that changes the drawing without a caption.
    fn add_silent_step(&mut self, effects: Vec<Effect>) {
        let (actors, records) = (BTreeSet::new(), BTreeSet::new());
        self.steps.push(SceneStep { at: self.now, kind: SceneStepKind::Other, caption: None, actors, records, effects });
    }

    fn add_step(&mut self, kind: SceneStepKind, caption: Caption, effects: Vec<Effect>) {
        self.add_record_step(kind, [], caption, effects);
    }

    fn add_record_step(
        &mut self,
        kind: SceneStepKind,
        records: impl IntoIterator<Item = usize>,
        caption: Caption,
        effects: Vec<Effect>,
    ) {
        let records = records.into_iter().collect();
        self.steps.push(SceneStep { at: self.now, kind, caption: Some(caption), actors: BTreeSet::new(), records, effects });
    }

    /// Adds an animation step with a [`Caption::Shared`]. The new step is merged into the previous step if both show the same
    /// action, either by the same process or on the same records.
    fn add_shared_step(
        &mut self,
        kind: SceneStepKind,
        actor: Participant,
        records: &[usize],
        action: Action,
        effects: Vec<Effect>,
    ) {
        let mut scene_step = SceneStep {
            at: self.now,
            kind,
            caption: None,
            actors: BTreeSet::from([actor]),
            records: records.iter().copied().collect(),
            effects,
        };
        let can_merge = |last: &mut SceneStep| {
            matches!(last.caption, Some(Caption::Shared { action: previous, .. }) if previous == action)
                && (last.actors == scene_step.actors || last.records == scene_step.records)
        };
        if let Some(mut last) = self.steps.pop_if(can_merge) {
            // Stagger the records of a batch so that they do not cover each other.
            let after = if last.records == scene_step.records { 0 } else { RECORD_GAP_MS };
            last.effects.extend(scene_step.effects.into_iter().map(|effect| effect.delayed(after)));
            last.actors.extend(scene_step.actors);
            last.records.extend(scene_step.records);
            scene_step = last;
        }
        let actors = scene_step.actors.iter().map(|actor| self.participants.actor(*actor)).collect();
        scene_step.caption =
            Some(Caption::Shared { actors, action, records: self.participants.describe(scene_step.records.iter().copied()) });
        self.steps.push(scene_step);
    }

    fn last_caption(&self) -> Option<&Caption> {
        self.steps.last()?.caption.as_ref()
    }

    fn actor(&self, process: ProcessId) -> Actor {
        let offscreen = || Actor::Named(self.participants.names.process(process).into_owned());
        self.participants.node(process).map_or_else(offscreen, |node| self.participants.actor(node))
    }

    fn has(&self, broker: ProcessId, record: usize) -> bool {
        self.logs.get(&broker).is_some_and(|log| log.values().any(|candidate| *candidate == record))
    }

    /// Returns the number of running brokers that have a record.
    fn live_replica_count(&self, record: usize) -> usize {
        self.logs.keys().filter(|broker| !self.dead.contains(broker) && self.has(**broker, record)).count()
    }

    /// Returns the slot for an offset, or the broker's box if the offset has no slot.
    fn anchor_point(&self, broker: usize, offset: Offset) -> Anchor {
        self.participants.slot(offset).map_or(Anchor::Center(Participant::Broker(broker)), |slot| Anchor::Slot { broker, slot })
    }

    /// Returns a placeholder for a missing record, unless another animated record occupies its slot.
    fn placeholder(&self, process: ProcessId, record: usize) -> Option<Overlay> {
        let offset =
            self.stored.get(&record).filter(|offset| !self.logs.get(&process).is_some_and(|log| log.contains_key(offset)))?;
        Some(Overlay::Placeholder { broker: self.participants.broker(process)?, slot: self.participants.slot(*offset)?, record })
    }

    fn since_sent(&self, record: usize) -> Duration {
        self.participants.records.get(record).map_or(Duration::ZERO, |record| self.now.since(record.history.sent))
    }
}

fn role(client: Participant) -> Overlay {
    Overlay::Status(client, if client == Participant::Producer { Badge::Producer } else { Badge::Consumer })
}

fn note(client: Participant, record: usize, badge: Badge, after: i64) -> Effect {
    Effect::Show(Overlay::Note { client, record, badge }, after)
}

/// Rounds a duration to the nearest 100 ms, which is the precision of a caption, so that nearly equal delays can share a caption.
fn rounded(time: Duration) -> Duration {
    Duration::from_millis((time.as_millis() + 50) / 100 * 100)
}
