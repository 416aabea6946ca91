//! Creates the animation steps in which records are produced, replicated, acknowledged and removed from logs.

use tribunal::event::{Acks, ApiKey, BatchFacts, ClientFact, Event, Fact, LogFact, NetworkFact, TruncationReason, event_at};
use tribunal::ids::{Offset, ProcessId};
use tribunal::trace::narration::caption::{Action, Badge, Caption, Durability, SendKind, Truncation};

use super::{SendState, StepBuilder, note, rounded};
use crate::scene::record_index::{LogRemoval, NOTABLE_DELAY, RemovalKind};
use crate::scene::step::{
    Anchor, Effect, FALL_MS, MOVE_MS, MovingItem, Overlay, OverlaySlot, PAUSE_BEFORE_MS, Participant, RECORD_GAP_MS, SceneStepKind,
};

impl StepBuilder<'_> {
    pub(super) fn observe_producer(&mut self, client: ProcessId, fact: &ClientFact) {
        let participants = self.participants;
        match fact {
            _ if client != participants.producer => {}
            ClientFact::SendInvoked { partition, record, acks, .. } => {
                if let Some(record) = participants.record(*partition, record.digest) {
                    self.sends.insert(record, SendState::Open { has_failed: false });
                    self.is_acks_all = *acks == Acks::All;
                }
            }
            ClientFact::SendAcknowledged { partition, digest, by, offset, .. } => {
                let Some(record) = participants.record(*partition, *digest) else { return };
                // With `acks=0`, the broker sends no response.
                self.sends.insert(record, if by.is_some() { SendState::Acknowledged } else { SendState::Ended });
                if let Some((by, offset)) = by.and_then(|by| participants.broker(ProcessId::Broker(by))).zip(*offset) {
                    self.acknowledge(record, by, offset);
                }
            }
            ClientFact::SendFailed { partition, digest, code, .. } | ClientFact::SendUnknown { partition, digest, code, .. } => {
                let Some(record) = participants.record(*partition, *digest) else { return };
                self.sends.insert(record, SendState::Ended);
                let (producer, description) = (participants.actor(Participant::Producer), participants.describe([record]));
                let (caption, badge) = match fact {
                    ClientFact::SendFailed { .. } => {
                        (Caption::SendFailed { producer, record: description, code: *code }, Badge::SendFailed)
                    }
                    _ => (Caption::SendUnknown { producer, record: description }, Badge::SendUnknown),
                };
                let mut effects = vec![line(record), note(Participant::Producer, record, badge, MOVE_MS)];
                if let Some(leader) =
                    self.leader.and_then(|leader| participants.broker(leader)).filter(|_| !self.stored.contains_key(&record))
                {
                    effects.push(lost(
                        MovingItem::Record(record),
                        Anchor::ListEntry(Participant::Producer, record),
                        Participant::Broker(leader),
                    ));
                }
                self.add_record_step(SceneStepKind::Other, [record], caption, effects);
            }
            _ => {}
        }
    }

    pub(super) fn observe_log(&mut self, process: ProcessId, fact: &LogFact) {
        let focus_partition = self.participants.partition;
        match fact {
            LogFact::RecordsAppended { partition, batch } if *partition == focus_partition => {
                let records = self.store_batch(process, batch);
                self.append(process, &records);
            }
            LogFact::RecordsReplicated { partition, batch, from } if *partition == focus_partition => {
                let records = self.store_batch(process, batch);
                self.replicate(ProcessId::Broker(*from), process, &records);
            }
            LogFact::BatchRecognised { partition, base, last, .. } if *partition == focus_partition => {
                let stored_records: Vec<usize> =
                    self.logs.get(&process).into_iter().flat_map(|log| log.range(base..=last)).map(|(_, record)| *record).collect();
                if let Some(broker) = self.participants.broker(process).filter(|_| !stored_records.is_empty()) {
                    let to = Participant::Broker(broker);
                    let effects = stored_records
                        .iter()
                        .map(|record| lost(MovingItem::Record(*record), Anchor::ListEntry(Participant::Producer, *record), to))
                        .collect();
                    self.add_shared_step(SceneStepKind::Other, to, &stored_records, Action::Deduplicate, effects);
                }
            }
            LogFact::TransactionEnded { partition, first: Some(first), marker, is_committed, .. }
                if *partition == focus_partition =>
            {
                self.end_transaction(process, *first..*marker, *is_committed);
            }
            _ => {
                if let Some(removal) = LogRemoval::from_fact(fact).filter(|removal| removal.partition == focus_partition) {
                    self.remove(process, &removal);
                }
            }
        }
    }

    /// Adds the animated records of a batch to a broker's log and returns them with their offsets.
    fn store_batch(&mut self, process: ProcessId, batch: &BatchFacts) -> Vec<(usize, Offset)> {
        let animated = batch
            .records
            .iter()
            .filter_map(|record| Some((self.participants.record(self.participants.partition, record.digest)?, record.offset)));
        let animated: Vec<(usize, Offset)> = animated.collect();
        self.logs.entry(process).or_default().extend(animated.iter().map(|(record, offset)| (*offset, *record)));
        self.ever_stored.extend(animated.iter().map(|(record, _)| (process, *record)));
        animated
    }

    /// Returns the visual changes that move records into their slots one at a time.
    fn arrivals(&self, broker: usize, records: &[(usize, Offset)], from: impl Fn(usize, Offset) -> Anchor) -> Vec<Effect> {
        let mut effects = Vec::new();
        for ((record, offset), number) in records.iter().copied().zip(0..) {
            let after = number * RECORD_GAP_MS;
            effects.push(
                Effect::movement(MovingItem::Record(record), from(record, offset), self.anchor_point(broker, offset))
                    .delayed(after),
            );
            let Some(slot) = self.participants.slot(offset) else { continue };
            effects.push(Effect::Show(Overlay::Record { broker, slot, record }, MOVE_MS + after));
            let state =
                self.participants.records.get(record).and_then(|animated| self.record_index.transaction(&animated.history, offset));
            let badge = if self.open_transaction_offsets.contains(&offset) {
                Some(Badge::TransactionOpen)
            } else {
                (state == Some(Some(false))).then_some(Badge::TransactionAborted)
            };
            effects.extend(badge.map(|badge| Effect::Show(Overlay::SlotBadge { broker, slot, badge }, MOVE_MS + after)));
        }
        effects
    }

    fn append(&mut self, process: ProcessId, records: &[(usize, Offset)]) {
        let Some((first, _)) = records.first().copied() else { return };
        let (is_first, is_duplicate) = (self.stored.is_empty(), self.stored.contains_key(&first));
        let occurrences = self.logs.get(&process).map_or(0, |log| log.values().filter(|record| **record == first).count());
        let mut is_transactional = false;
        for (record, offset) in records {
            self.stored.entry(*record).or_insert(*offset);
            if self
                .participants
                .records
                .get(*record)
                .is_some_and(|animated| self.record_index.transaction(&animated.history, *offset).is_some())
            {
                self.open_transaction_offsets.insert(*offset);
                is_transactional = true;
            }
        }
        let ids = || records.iter().map(|(record, _)| *record);
        let kind = match () {
            // Events do not distinguish two records with the same key and value, so the append cannot be attributed to a retry.
            () if is_duplicate && self.participants.records.get(first).is_some_and(|animated| animated.history.sends > 1) => {
                SendKind::Identical
            }
            () if occurrences > 1 => SendKind::Duplicate,
            () if is_duplicate => SendKind::Retry,
            () if self.leader != Some(process) => SendKind::ToStaleLeader,
            () if is_transactional => SendKind::InTransaction,
            () if is_first => SendKind::First,
            () => SendKind::Plain,
        };
        let mut effects: Vec<Effect> = ids().map(line).collect();
        if let Some(broker) = self.participants.broker(process) {
            effects.extend(self.arrivals(broker, records, |record, _| Anchor::ListEntry(Participant::Producer, record)));
        }
        self.add_record_step(SceneStepKind::Append, ids(), self.send_caption(ids(), process, kind), effects);
    }

    fn send_caption(&self, records: impl IntoIterator<Item = usize>, broker: ProcessId, kind: SendKind) -> Caption {
        let (producer, records) = (self.participants.actor(Participant::Producer), self.participants.describe(records));
        Caption::Send { producer, records, broker: self.actor(broker), kind, replicated_by: Vec::new() }
    }

    fn replicate(&mut self, from: ProcessId, process: ProcessId, records: &[(usize, Offset)]) {
        let Some(broker) = self.participants.broker(process).filter(|_| !records.is_empty()) else { return };
        let source = |_, offset| self.participants.broker(from).map_or(Anchor::Controller, |from| self.anchor_point(from, offset));
        let effects = self.arrivals(broker, records, source);
        let ids: Vec<usize> = records.iter().map(|(record, _)| *record).collect();
        // The caption must say that the record comes from the new leader, because the preceding truncation would otherwise look
        // like data loss.
        let replaces = matches!(self.last_caption(), Some(Caption::Truncated { kind: Truncation::RedundantCopy, .. }));
        let action = if replaces { Action::ReplicateAgain } else { Action::Replicate };
        self.add_shared_step(SceneStepKind::Replicate, Participant::Broker(broker), &ids, action, effects);
    }

    fn acknowledge(&mut self, record: usize, by: usize, offset: Offset) {
        let (replica_count, wait) = (self.live_replica_count(record), self.since_sent(record));
        let durability = match () {
            () if !self.failed_links.is_empty() && replica_count == 1 => Some(Durability::LeaderOnly),
            () if self.is_acks_all && replica_count > 1 => Some(Durability::Replicas(replica_count)),
            () => None,
        };
        let action = Action::Acknowledge { wait: (wait >= NOTABLE_DELAY).then(|| rounded(wait)), durability };
        let movement =
            Effect::movement(MovingItem::Ack(record), self.anchor_point(by, offset), Anchor::Note(Participant::Producer, record));
        let effects = vec![movement, note(Participant::Producer, record, Badge::Acknowledged, MOVE_MS)];
        self.add_shared_step(SceneStepKind::Ack, Participant::Broker(by), &[record], action, effects);
    }

    /// Adds an animation step when the network drops a produce request or its response. Only the first failed attempt for each
    /// record is shown.
    pub(super) fn observe_network(&mut self, process: ProcessId, fact: &NetworkFact, events: &[Event]) {
        let NetworkFact::MessageDropped { sent, to, .. } = fact else { return };
        let Some(Fact::Network(NetworkFact::MessageSent { message, .. })) = event_at(events, *sent).map(|event| &event.fact) else {
            return;
        };
        let (client, machine) = if message.is_response { (*to, process) } else { (process, *to) };
        let is_relevant = message.api == ApiKey::Produce
            && client == self.participants.producer
            && message.partition == Some(self.participants.partition);
        let open = self.sends.iter().find(|(_, state)| **state == SendState::Open { has_failed: false }).map(|(record, _)| *record);
        let Some((record, broker)) = open.zip(self.participants.broker(machine)).filter(|_| is_relevant) else { return };
        let sends = lost(MovingItem::Record(record), Anchor::ListEntry(Participant::Producer, record), Participant::Broker(broker));
        let (kind, movement) = match self.stored.get(&record) {
            Some(offset) if message.is_response => {
                (SendKind::ResponseLost, lost(MovingItem::Ack(record), self.anchor_point(broker, *offset), Participant::Producer))
            }
            None if message.is_response => return,
            Some(_) => (SendKind::RetryLost, sends),
            None if self.dead.contains(&machine) => (SendKind::BrokerDown, sends),
            None => (SendKind::RequestLost, sends),
        };
        self.sends.insert(record, SendState::Open { has_failed: true });
        let effects = vec![line(record), note(Participant::Producer, record, Badge::Waiting, -PAUSE_BEFORE_MS), movement];
        self.add_record_step(SceneStepKind::Other, [record], self.send_caption([record], machine, kind), effects);
    }

    fn end_transaction(&mut self, process: ProcessId, offsets: std::ops::Range<Offset>, is_committed: bool) {
        let log = self.logs.get(&process).into_iter().flatten();
        let ended: Vec<(Offset, usize)> = log
            .filter(|(offset, _)| offsets.contains(offset) && self.open_transaction_offsets.contains(offset))
            // Records from other producers' transactions may be interleaved in this offset range.
            .filter(|(offset, record)| {
                self.participants
                    .records
                    .get(**record)
                    .is_some_and(|animated| self.record_index.marker(&animated.history, **offset) == Some(offsets.end))
            })
            .map(|(offset, record)| (*offset, *record))
            .collect();
        if ended.is_empty() {
            return;
        }
        let badge = if is_committed { Badge::TransactionCommitted } else { Badge::TransactionAborted };
        let mut effects = Vec::new();
        for (offset, record) in &ended {
            self.open_transaction_offsets.remove(offset);
            effects.push(note(Participant::Producer, *record, badge, 0));
            let Some(slot) = self.participants.slot(*offset) else { continue };
            for (broker, _) in self.participants.brokers.iter().enumerate().filter(|(_, broker)| self.has(**broker, *record)) {
                effects.push(if is_committed {
                    Effect::hide(OverlaySlot::SlotBadge(broker, slot))
                } else {
                    Effect::Show(Overlay::SlotBadge { broker, slot, badge }, 0)
                });
            }
        }
        self.add_record_step(
            SceneStepKind::Other,
            ended.iter().map(|(_, record)| *record),
            Caption::TransactionEnded { is_committed },
            effects,
        );
    }

    fn remove(&mut self, process: ProcessId, removal: &LogRemoval) {
        let removed = removal.take(self.logs.entry(process).or_default());
        let records: Vec<usize> = removed.values().copied().collect();
        if let Some(deletion) = removal.deletion() {
            self.expired.extend(records.iter().map(|record| (*record, deletion)));
        } else {
            self.expired.retain(|record, _| !records.contains(record));
        }
        let Some(broker) = self.participants.broker(process).filter(|_| !removed.is_empty()) else { return };
        let fall = |slot| {
            [
                Effect::Hide { subject: OverlaySlot::Slot(broker, slot), falls: true, after: PAUSE_BEFORE_MS },
                Effect::hide(OverlaySlot::SlotBadge(broker, slot)),
            ]
        };
        let mut effects: Vec<Effect> = removed.keys().filter_map(|offset| self.participants.slot(*offset)).flat_map(fall).collect();
        let last: Vec<usize> =
            records.iter().copied().filter(|record| self.live_replica_count(*record) == 0 && !removal.is_intended()).collect();
        let is_acknowledged = |record: &&usize| self.sends.get(record) == Some(&SendState::Acknowledged);
        effects.extend(
            last.iter()
                .filter(is_acknowledged)
                .filter_map(|record| self.placeholder(process, *record))
                .map(|placeholder| Effect::Show(placeholder, PAUSE_BEFORE_MS + FALL_MS)),
        );
        let actor = Participant::Broker(broker);
        if let Some(deletion) = removal.deletion() {
            return self.add_shared_step(SceneStepKind::Remove, actor, &records, Action::Delete(deletion), effects);
        }
        let (broker, description) = (self.actor(process), self.participants.describe(records.clone()));
        let caption = if let RemovalKind::Truncated(_, reason) = removal.kind {
            let kind = match reason {
                TruncationReason::HighWatermark => Truncation::ToHighWatermark,
                _ if last.is_empty() => Truncation::RedundantCopy,
                _ => Truncation::LastCopy,
            };
            Caption::Truncated { broker, records: description, kind }
        } else {
            // A broker starts before it recovers its log, so the restart caption may list a record that is gone.
            let restart = self
                .steps
                .iter_mut()
                .rfind(|scene_step| scene_step.kind == SceneStepKind::Recover && scene_step.actors.contains(&actor));
            if let Some(Caption::Restarted { retained, .. }) = restart.and_then(|scene_step| scene_step.caption.as_mut()) {
                *retained = None;
            }
            Caption::LostFromDisk { broker, records: description }
        };
        self.add_record_step(SceneStepKind::Remove, records, caption, effects);
    }
}

/// Returns the visual change that adds a record to the producer's list.
fn line(record: usize) -> Effect {
    Effect::Show(Overlay::ListEntry { client: Participant::Producer, record, is_missing: false }, -PAUSE_BEFORE_MS)
}

fn lost(item: MovingItem, from: Anchor, to: Participant) -> Effect {
    Effect::Move { item, from, to: Anchor::Center(to), is_lost: true, after: 0 }
}
