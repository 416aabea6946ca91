//! Creates the animation steps in which records are produced, replicated, acknowledged and removed from logs.

use tribunal::event::{Acks, ApiKey, BatchFacts, ClientFact, Event, Fact, LogFact, NetworkFact, TruncationReason, event_at};
use tribunal::ids::{Offset, ProcessId};
use tribunal::trace::narration::caption::{Action, Badge, Caption, Durability, SendKind, Truncation};

use super::{SendState, Teller, note, rounded};
use crate::scene::moment::{Act, BREATH, FALLEN, FLIGHT, Flying, MomentKind, NEXT, Overlay, OverlaySlot, Participant, Spot};
use crate::scene::survey::{LONG, LogRemoval, Removed};

impl Teller<'_> {
    pub(super) fn read_producer(&mut self, client: ProcessId, fact: &ClientFact) {
        let cast = self.cast;
        match fact {
            _ if client != cast.shop => {}
            ClientFact::SendInvoked { partition, record, acks, .. } => {
                if let Some(record) = cast.record(*partition, record.digest) {
                    self.sends.insert(record, SendState::Open { has_failed: false });
                    self.is_all = *acks == Acks::All;
                }
            }
            ClientFact::SendAcknowledged { partition, digest, by, offset, .. } => {
                let Some(record) = cast.record(*partition, *digest) else { return };
                // With `acks=0`, the broker sends no response.
                self.sends.insert(record, if by.is_some() { SendState::Answered } else { SendState::Ended });
                if let Some((by, offset)) = by.and_then(|by| cast.broker(ProcessId::Broker(by))).zip(*offset) {
                    self.answer(record, by, offset);
                }
            }
            ClientFact::SendFailed { partition, digest, code, .. } | ClientFact::SendUnknown { partition, digest, code, .. } => {
                let Some(record) = cast.record(*partition, *digest) else { return };
                self.sends.insert(record, SendState::Ended);
                let (producer, described) = (cast.actor(Participant::Shop), cast.describe([record]));
                let (caption, badge) = match fact {
                    ClientFact::SendFailed { .. } => {
                        (Caption::SendFailed { producer, record: described, code: *code }, Badge::SendFailed)
                    }
                    _ => (Caption::SendUnknown { producer, record: described }, Badge::SendUnknown),
                };
                let mut acts = vec![line(record), note(Participant::Shop, record, badge, FLIGHT)];
                if let Some(leader) =
                    self.leader.and_then(|leader| cast.broker(leader)).filter(|_| !self.stored.contains_key(&record))
                {
                    acts.push(lost(Flying::Record(record), Spot::Line(Participant::Shop, record), Participant::Broker(leader)));
                }
                self.say_of(MomentKind::Other, [record], caption, acts);
            }
            _ => {}
        }
    }

    pub(super) fn read_log(&mut self, process: ProcessId, fact: &LogFact) {
        let own = self.cast.partition;
        match fact {
            LogFact::RecordsAppended { partition, batch } if *partition == own => {
                let records = self.take(process, batch);
                self.append(process, &records);
            }
            LogFact::RecordsReplicated { partition, batch, from } if *partition == own => {
                let records = self.take(process, batch);
                self.copy(ProcessId::Broker(*from), process, &records);
            }
            LogFact::BatchRecognised { partition, base, last, .. } if *partition == own => {
                let known: Vec<usize> =
                    self.logs.get(&process).into_iter().flat_map(|log| log.range(base..=last)).map(|(_, record)| *record).collect();
                if let Some(broker) = self.cast.broker(process).filter(|_| !known.is_empty()) {
                    let to = Participant::Broker(broker);
                    let acts = known
                        .iter()
                        .map(|record| lost(Flying::Record(*record), Spot::Line(Participant::Shop, *record), to))
                        .collect();
                    self.tell(MomentKind::Other, to, &known, Action::Deduplicate, acts);
                }
            }
            LogFact::TransactionEnded { partition, first: Some(first), marker, is_committed, .. } if *partition == own => {
                self.end_transaction(process, *first..*marker, *is_committed);
            }
            _ => {
                if let Some(removal) = LogRemoval::of(fact).filter(|removal| removal.partition == own) {
                    self.remove(process, &removal);
                }
            }
        }
    }

    /// Adds the animated records of a batch to a broker's log and returns them with their offsets.
    fn take(&mut self, process: ProcessId, batch: &BatchFacts) -> Vec<(usize, Offset)> {
        let shown =
            batch.records.iter().filter_map(|record| Some((self.cast.record(self.cast.partition, record.digest)?, record.offset)));
        let shown: Vec<(usize, Offset)> = shown.collect();
        self.logs.entry(process).or_default().extend(shown.iter().map(|(record, offset)| (*offset, *record)));
        self.had.extend(shown.iter().map(|(record, _)| (process, *record)));
        shown
    }

    /// Returns the visual changes that move records into their slots one at a time.
    fn arrivals(&self, broker: usize, records: &[(usize, Offset)], from: impl Fn(usize, Offset) -> Spot) -> Vec<Act> {
        let mut acts = Vec::new();
        for ((record, offset), number) in records.iter().copied().zip(0..) {
            let after = number * NEXT;
            acts.push(Act::fly(Flying::Record(record), from(record, offset), self.spot(broker, offset)).later(after));
            let Some(slot) = self.cast.slot(offset) else { continue };
            acts.push(Act::See(Overlay::Record { broker, slot, record }, FLIGHT + after));
            let state = self.cast.records.get(record).and_then(|shown| self.survey.transaction(&shown.life, offset));
            let badge = if self.undecided.contains(&offset) {
                Some(Badge::TransactionOpen)
            } else {
                (state == Some(Some(false))).then_some(Badge::TransactionAborted)
            };
            acts.extend(badge.map(|badge| Act::See(Overlay::Mark { broker, slot, badge }, FLIGHT + after)));
        }
        acts
    }

    fn append(&mut self, process: ProcessId, records: &[(usize, Offset)]) {
        let Some((first, _)) = records.first().copied() else { return };
        let (is_first, is_again) = (self.stored.is_empty(), self.stored.contains_key(&first));
        let copies = self.logs.get(&process).map_or(0, |log| log.values().filter(|record| **record == first).count());
        let mut is_transactional = false;
        for (record, offset) in records {
            self.stored.entry(*record).or_insert(*offset);
            if self.cast.records.get(*record).is_some_and(|shown| self.survey.transaction(&shown.life, *offset).is_some()) {
                self.undecided.insert(*offset);
                is_transactional = true;
            }
        }
        let ids = || records.iter().map(|(record, _)| *record);
        let kind = match () {
            // Events do not distinguish two records with the same key and value, so the append cannot be attributed to a retry.
            () if is_again && self.cast.records.get(first).is_some_and(|shown| shown.life.sends > 1) => SendKind::Identical,
            () if copies > 1 => SendKind::Duplicate,
            () if is_again => SendKind::Retry,
            () if self.leader != Some(process) => SendKind::ToStaleLeader,
            () if is_transactional => SendKind::InTransaction,
            () if is_first => SendKind::First,
            () => SendKind::Plain,
        };
        let mut acts: Vec<Act> = ids().map(line).collect();
        if let Some(broker) = self.cast.broker(process) {
            acts.extend(self.arrivals(broker, records, |record, _| Spot::Line(Participant::Shop, record)));
        }
        self.say_of(MomentKind::Append, ids(), self.send_caption(ids(), process, kind), acts);
    }

    fn send_caption(&self, records: impl IntoIterator<Item = usize>, broker: ProcessId, kind: SendKind) -> Caption {
        let (producer, records) = (self.cast.actor(Participant::Shop), self.cast.describe(records));
        Caption::Send { producer, records, broker: self.actor(broker), kind, replicated_by: Vec::new() }
    }

    fn copy(&mut self, from: ProcessId, process: ProcessId, records: &[(usize, Offset)]) {
        let Some(broker) = self.cast.broker(process).filter(|_| !records.is_empty()) else { return };
        let source = |_, offset| self.cast.broker(from).map_or(Spot::Controller, |from| self.spot(from, offset));
        let acts = self.arrivals(broker, records, source);
        let ids: Vec<usize> = records.iter().map(|(record, _)| *record).collect();
        // The caption must say that the record comes from the new leader, because the preceding truncation would otherwise look
        // like data loss.
        let replaces = matches!(self.last_caption(), Some(Caption::Truncated { kind: Truncation::RedundantCopy, .. }));
        let action = if replaces { Action::ReplicateAgain } else { Action::Replicate };
        self.tell(MomentKind::Copy, Participant::Broker(broker), &ids, action, acts);
    }

    fn answer(&mut self, record: usize, by: usize, offset: Offset) {
        let (owners, wait) = (self.owners(record), self.since_sent(record));
        let durability = match () {
            () if !self.cut.is_empty() && owners == 1 => Some(Durability::LeaderOnly),
            () if self.is_all && owners > 1 => Some(Durability::Replicas(owners)),
            () => None,
        };
        let action = Action::Acknowledge { wait: (wait >= LONG).then(|| rounded(wait)), durability };
        let flight = Act::fly(Flying::Answer(record), self.spot(by, offset), Spot::Note(Participant::Shop, record));
        let acts = vec![flight, note(Participant::Shop, record, Badge::Acknowledged, FLIGHT)];
        self.tell(MomentKind::Answer, Participant::Broker(by), &[record], action, acts);
    }

    /// Adds an animation step when the network drops a produce request or its response. Only the first failed attempt for each
    /// record is shown.
    pub(super) fn read_network(&mut self, process: ProcessId, fact: &NetworkFact, events: &[Event]) {
        let NetworkFact::MessageDropped { sent, to, .. } = fact else { return };
        let Some(Fact::Network(NetworkFact::MessageSent { message, .. })) = event_at(events, *sent).map(|event| &event.fact) else {
            return;
        };
        let (client, machine) = if message.is_response { (*to, process) } else { (process, *to) };
        let is_own = message.api == ApiKey::Produce && client == self.cast.shop && message.partition == Some(self.cast.partition);
        let open = self.sends.iter().find(|(_, state)| **state == SendState::Open { has_failed: false }).map(|(record, _)| *record);
        let Some((record, broker)) = open.zip(self.cast.broker(machine)).filter(|_| is_own) else { return };
        let sends = lost(Flying::Record(record), Spot::Line(Participant::Shop, record), Participant::Broker(broker));
        let (kind, flight) = match self.stored.get(&record) {
            Some(offset) if message.is_response => {
                (SendKind::ResponseLost, lost(Flying::Answer(record), self.spot(broker, *offset), Participant::Shop))
            }
            None if message.is_response => return,
            Some(_) => (SendKind::RetryLost, sends),
            None if self.dead.contains(&machine) => (SendKind::BrokerDown, sends),
            None => (SendKind::RequestLost, sends),
        };
        self.sends.insert(record, SendState::Open { has_failed: true });
        let acts = vec![line(record), note(Participant::Shop, record, Badge::Waiting, -BREATH), flight];
        self.say_of(MomentKind::Other, [record], self.send_caption([record], machine, kind), acts);
    }

    fn end_transaction(&mut self, process: ProcessId, offsets: std::ops::Range<Offset>, is_committed: bool) {
        let log = self.logs.get(&process).into_iter().flatten();
        let ended: Vec<(Offset, usize)> = log
            .filter(|(offset, _)| offsets.contains(offset) && self.undecided.contains(offset))
            // Records from other producers' transactions may be interleaved in this offset range.
            .filter(|(offset, record)| {
                self.cast.records.get(**record).is_some_and(|shown| self.survey.marker(&shown.life, **offset) == Some(offsets.end))
            })
            .map(|(offset, record)| (*offset, *record))
            .collect();
        if ended.is_empty() {
            return;
        }
        let badge = if is_committed { Badge::TransactionCommitted } else { Badge::TransactionAborted };
        let mut acts = Vec::new();
        for (offset, record) in &ended {
            self.undecided.remove(offset);
            acts.push(note(Participant::Shop, *record, badge, 0));
            let Some(slot) = self.cast.slot(*offset) else { continue };
            for (broker, _) in self.cast.brokers.iter().enumerate().filter(|(_, broker)| self.has(**broker, *record)) {
                acts.push(if is_committed {
                    Act::hide(OverlaySlot::Mark(broker, slot))
                } else {
                    Act::See(Overlay::Mark { broker, slot, badge }, 0)
                });
            }
        }
        self.say_of(MomentKind::Other, ended.iter().map(|(_, record)| *record), Caption::TransactionEnded { is_committed }, acts);
    }

    fn remove(&mut self, process: ProcessId, removal: &LogRemoval) {
        let gone = removal.take(self.logs.entry(process).or_default());
        let records: Vec<usize> = gone.values().copied().collect();
        if let Some(deletion) = removal.deletion() {
            self.expired.extend(records.iter().map(|record| (*record, deletion)));
        } else {
            self.expired.retain(|record, _| !records.contains(record));
        }
        let Some(broker) = self.cast.broker(process).filter(|_| !gone.is_empty()) else { return };
        let fall = |slot| {
            [
                Act::Hide { subject: OverlaySlot::Slot(broker, slot), falls: true, after: BREATH },
                Act::hide(OverlaySlot::Mark(broker, slot)),
            ]
        };
        let mut acts: Vec<Act> = gone.keys().filter_map(|offset| self.cast.slot(*offset)).flat_map(fall).collect();
        let last: Vec<usize> =
            records.iter().copied().filter(|record| self.owners(*record) == 0 && !removal.is_intended()).collect();
        let is_promised = |record: &&usize| self.sends.get(record) == Some(&SendState::Answered);
        acts.extend(
            last.iter()
                .filter(is_promised)
                .filter_map(|record| self.hole(process, *record))
                .map(|hole| Act::See(hole, BREATH + FALLEN)),
        );
        let actor = Participant::Broker(broker);
        if let Some(deletion) = removal.deletion() {
            return self.tell(MomentKind::Remove, actor, &records, Action::Delete(deletion), acts);
        }
        let (broker, described) = (self.actor(process), self.cast.describe(records.clone()));
        let caption = if let Removed::Truncated(_, reason) = removal.how {
            let kind = match reason {
                TruncationReason::HighWatermark => Truncation::ToHighWatermark,
                _ if last.is_empty() => Truncation::RedundantCopy,
                _ => Truncation::LastCopy,
            };
            Caption::Truncated { broker, records: described, kind }
        } else {
            // A broker starts before it recovers its log, so the restart caption may list a record that is gone.
            let restart = self.told.iter_mut().rfind(|moment| moment.kind == MomentKind::Return && moment.actors.contains(&actor));
            if let Some(Caption::Restarted { retained, .. }) = restart.and_then(|moment| moment.caption.as_mut()) {
                *retained = None;
            }
            Caption::LostFromDisk { broker, records: described }
        };
        self.say_of(MomentKind::Remove, records, caption, acts);
    }
}

/// Returns the visual change that adds a record to the producer's list.
fn line(record: usize) -> Act {
    Act::See(Overlay::Line { client: Participant::Shop, record, is_missing: false }, -BREATH)
}

fn lost(what: Flying, from: Spot, to: Participant) -> Act {
    Act::Fly { what, from, to: Spot::Whole(to), is_lost: true, after: 0 }
}
