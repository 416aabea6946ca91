//! A record from its producer into the logs, and out of them.

use tribunal::event::{Acks, ApiKey, BatchFacts, ClientFact, Event, Fact, LogFact, NetworkFact, TruncationReason, event_at};
use tribunal::ids::{Offset, ProcessId};

use super::{SendState, Teller, note, phrase, seconds};
use crate::scene::moment::{Act, BREATH, FALLEN, FLIGHT, Flying, MomentKind, NEXT, Node, Seen, Spot, Subject};
use crate::scene::survey::{LONG, Removal, Removed};

const STORED: &str = "✓ stored";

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
                // With acks=0 nobody answers.
                self.sends.insert(record, if by.is_some() { SendState::Answered } else { SendState::Ended });
                if let Some((by, offset)) = by.and_then(|by| cast.broker(ProcessId::Broker(by))).zip(*offset) {
                    self.answer(record, by, offset);
                }
            }
            ClientFact::SendFailed { partition, digest, code, .. } | ClientFact::SendUnknown { partition, digest, code, .. } => {
                let Some(record) = cast.record(*partition, *digest) else { return };
                self.sends.insert(record, SendState::Ended);
                let (shop, words) = (cast.name(Node::Shop), cast.words([record]));
                let (say, word) = match fact {
                    ClientFact::SendFailed { .. } => (format!("{shop} sends {words}. Refused: {}.", code.name()), "✕ refused"),
                    _ => (format!("{shop} has no answer for {words}, and gives up."), "unknown"),
                };
                let mut acts = vec![line(record), note(Node::Shop, record, word, FLIGHT)];
                if let Some(leader) =
                    self.leader.and_then(|leader| cast.broker(leader)).filter(|_| !self.stored.contains_key(&record))
                {
                    acts.push(lost(Flying::Record(record), Spot::Line(Node::Shop, record), Node::Broker(leader)));
                }
                self.say_of(MomentKind::Other, [record], say, acts);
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
                    let to = Node::Broker(broker);
                    let acts =
                        known.iter().map(|record| lost(Flying::Record(*record), Spot::Line(Node::Shop, *record), to)).collect();
                    self.tell(MomentKind::Other, to, &known, phrase("gets", "get", "{} again, and keeps only the first."), acts);
                }
            }
            LogFact::TransactionEnded { partition, first: Some(first), marker, is_committed, .. } if *partition == own => {
                self.end_transaction(process, *first..*marker, *is_committed);
            }
            _ => {
                if let Some(removal) = Removal::of(fact).filter(|removal| removal.partition == own) {
                    self.remove(process, &removal);
                }
            }
        }
    }

    /// Puts the records of a batch that the picture has into a log.
    fn take(&mut self, process: ProcessId, batch: &BatchFacts) -> Vec<(usize, Offset)> {
        let shown =
            batch.records.iter().filter_map(|record| Some((self.cast.record(self.cast.partition, record.digest)?, record.offset)));
        let shown: Vec<(usize, Offset)> = shown.collect();
        self.logs.entry(process).or_default().extend(shown.iter().map(|(record, offset)| (*offset, *record)));
        self.had.extend(shown.iter().map(|(record, _)| (process, *record)));
        shown
    }

    /// Records fly into their slots, one after the other.
    fn arrivals(&self, broker: usize, records: &[(usize, Offset)], from: impl Fn(usize, Offset) -> Spot) -> Vec<Act> {
        let mut acts = Vec::new();
        for ((record, offset), number) in records.iter().copied().zip(0..) {
            let after = number * NEXT;
            acts.push(Act::fly(Flying::Record(record), from(record, offset), self.spot(broker, offset)).later(after));
            let Some(slot) = self.cast.slot(offset) else { continue };
            acts.push(Act::See(Seen::Record { broker, slot, record }, FLIGHT + after));
            let state = self.cast.records.get(record).and_then(|shown| self.survey.transaction(&shown.life, offset));
            let word =
                if self.undecided.contains(&offset) { Some("open") } else { (state == Some(Some(false))).then_some("aborted") };
            acts.extend(word.map(|word| Act::See(Seen::Mark { broker, slot, word }, FLIGHT + after)));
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
        let (shop, words, name) = (self.cast.name(Node::Shop), self.cast.words(ids()), self.name(process));
        let say = match () {
            // Events do not tell which application has sent which of two equal records.
            () if is_again && self.cast.records.get(first).is_some_and(|shown| shown.life.sends > 1) => {
                format!("{name} stores another record that is equal to {words}.")
            }
            () if copies > 1 => format!("{shop} sends {words} again. {name} stores it again."),
            () if is_again => format!("{shop} sends {words} again, now to {name}."),
            () if self.leader != Some(process) => format!("{shop} sends {words} to {name}, which believes it leads."),
            () if is_transactional => format!("{shop} sends {words} in a transaction."),
            () if is_first => format!("{} sends {words} to {name}, the leader.", shop.replace("the ", "A ")),
            () => format!("{shop} sends {words} to {name}."),
        };
        let mut acts: Vec<Act> = ids().map(line).collect();
        if let Some(broker) = self.cast.broker(process) {
            acts.extend(self.arrivals(broker, records, |record, _| Spot::Line(Node::Shop, record)));
        }
        self.say_of(MomentKind::Append, ids(), say, acts);
    }

    fn copy(&mut self, from: ProcessId, process: ProcessId, records: &[(usize, Offset)]) {
        let Some(broker) = self.cast.broker(process).filter(|_| !records.is_empty()) else { return };
        let source = |_, offset| self.cast.broker(from).map_or(Spot::Controller, |from| self.spot(from, offset));
        let acts = self.arrivals(broker, records, source);
        let ids: Vec<usize> = records.iter().map(|(record, _)| *record).collect();
        // Else the drop of its own copy would look like a loss.
        let replaces = self.told.last().is_some_and(|last| last.kind == MomentKind::Remove && last.say.contains("own copy"));
        let rest = if replaces { "{} from the leader instead." } else { "{}." };
        self.tell(MomentKind::Copy, Node::Broker(broker), &ids, phrase("copies", "copy", rest), acts);
    }

    fn answer(&mut self, record: usize, by: usize, offset: Offset) {
        let (owners, wait) = (self.owners(record), self.since_sent(record));
        let after = if wait >= LONG { format!(" after {}", seconds(wait)) } else { String::new() };
        let rest = match () {
            () if !self.cut.is_empty() && owners == 1 => " But it has the only copy.".to_owned(),
            () if self.is_all && owners > 1 => format!(" {owners} machines have it."),
            () => String::new(),
        };
        let flight = Act::fly(Flying::Answer(record, STORED), self.spot(by, offset), Spot::Note(Node::Shop, record));
        let acts = vec![flight, note(Node::Shop, record, STORED, FLIGHT)];
        self.tell(
            MomentKind::Answer,
            Node::Broker(by),
            &[record],
            phrase("answers", "answer", format!("“stored”{after}.{rest}")),
            acts,
        );
    }

    /// A write or its answer is dropped. Nine tries are one sentence.
    pub(super) fn read_network(&mut self, process: ProcessId, fact: &NetworkFact, events: &[Event]) {
        let NetworkFact::MessageDropped { sent, to, .. } = fact else { return };
        let Some(Fact::Network(NetworkFact::MessageSent { message, .. })) = event_at(events, *sent).map(|event| &event.fact) else {
            return;
        };
        let (client, machine) = if message.is_response { (*to, process) } else { (process, *to) };
        let is_own = message.api == ApiKey::Produce && client == self.cast.shop && message.partition == Some(self.cast.partition);
        let open = self.sends.iter().find(|(_, state)| **state == SendState::Open { has_failed: false }).map(|(record, _)| *record);
        let Some((record, broker)) = open.zip(self.cast.broker(machine)).filter(|_| is_own) else { return };
        let (shop, words, name) = (self.cast.name(Node::Shop), self.cast.words([record]), self.name(machine));
        let sends = lost(Flying::Record(record), Spot::Line(Node::Shop, record), Node::Broker(broker));
        let (say, flight) = match self.stored.get(&record) {
            Some(offset) if message.is_response => (
                format!("{name} answers “stored”, but the network loses the answer."),
                lost(Flying::Answer(record, STORED), self.spot(broker, *offset), Node::Shop),
            ),
            None if message.is_response => return,
            Some(_) => (format!("{shop} has no answer, so it tries again."), sends),
            None if self.dead.contains(&machine) => (format!("{shop} sends {words}, but {name} is down."), sends),
            None => (format!("{shop} sends {words}, but it does not reach {name}."), sends),
        };
        self.sends.insert(record, SendState::Open { has_failed: true });
        self.say_of(MomentKind::Other, [record], say, vec![line(record), note(Node::Shop, record, "waits …", -BREATH), flight]);
    }

    fn end_transaction(&mut self, process: ProcessId, offsets: std::ops::Range<Offset>, is_committed: bool) {
        let log = self.logs.get(&process).into_iter().flatten();
        let ended: Vec<(Offset, usize)> = log
            .filter(|(offset, _)| offsets.contains(offset) && self.undecided.contains(offset))
            // Transactions of other producers may lie between these offsets.
            .filter(|(offset, record)| {
                self.cast.records.get(**record).is_some_and(|shown| self.survey.marker(&shown.life, **offset) == Some(offsets.end))
            })
            .map(|(offset, record)| (*offset, *record))
            .collect();
        if ended.is_empty() {
            return;
        }
        let word = if is_committed { "committed" } else { "aborted" };
        let mut acts = Vec::new();
        for (offset, record) in &ended {
            self.undecided.remove(offset);
            acts.push(note(Node::Shop, *record, word, 0));
            let Some(slot) = self.cast.slot(*offset) else { continue };
            for (broker, _) in self.cast.brokers.iter().enumerate().filter(|(_, broker)| self.has(**broker, *record)) {
                acts.push(if is_committed {
                    Act::hide(Subject::Mark(broker, slot))
                } else {
                    Act::See(Seen::Mark { broker, slot, word }, 0)
                });
            }
        }
        let rest = if is_committed { "" } else { " The logs keep what it wrote." };
        self.say_of(MomentKind::Other, ended.iter().map(|(_, record)| *record), format!("The transaction is {word}.{rest}"), acts);
    }

    fn remove(&mut self, process: ProcessId, removal: &Removal) {
        let gone = removal.take(self.logs.entry(process).or_default());
        let records: Vec<usize> = gone.values().copied().collect();
        if removal.is_intended() {
            let why = if matches!(removal.how, Removed::Dropped) { "with its log" } else { "as the settings of its topic ask" };
            self.expired.extend(records.iter().map(|record| (*record, why)));
        } else {
            self.expired.retain(|record, _| !records.contains(record));
        }
        let Some(broker) = self.cast.broker(process).filter(|_| !gone.is_empty()) else { return };
        let fall = |slot| {
            [Act::Hide { subject: Subject::Slot(broker, slot), falls: true, after: BREATH }, Act::hide(Subject::Mark(broker, slot))]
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
        let actor = Node::Broker(broker);
        let name = self.name(process);
        let has_returned = self.told.last().is_some_and(|last| last.kind == MomentKind::Return && last.actors.contains(&actor));
        let words = self.cast.words(records.clone());
        let say = match removal.how {
            Removed::Expired(_) | Removed::Compacted(_) | Removed::Dropped => {
                let rest = match removal.how {
                    Removed::Expired(_) => "{} with the old end of the log.",
                    Removed::Dropped => "{} with the whole log, as ordered.",
                    _ => "{}: only the last of a key is kept.",
                };
                return self.tell(MomentKind::Remove, actor, &records, phrase("deletes", "delete", rest), acts);
            }
            Removed::Destroyed(_) => {
                // A process starts before it has read its disk.
                let start =
                    self.told.iter_mut().rfind(|moment| moment.kind == MomentKind::Return && moment.actors.contains(&actor));
                start.into_iter().for_each(|start| start.say = format!("{name} comes back."));
                format!("The disk of {name} no longer has {words}.")
            }
            Removed::Truncated(_, TruncationReason::HighWatermark) => {
                format!("{name} cuts its log at its high watermark: {words} must go.")
            }
            Removed::Truncated(..) if last.is_empty() => format!("{name} must match the new leader: it drops its own copy."),
            Removed::Truncated(..) if has_returned => format!("But it must match the new leader: it deletes {words}."),
            Removed::Truncated(..) => format!("{name} must match the new leader: it deletes {words}."),
        };
        self.say_of(MomentKind::Remove, records, say, acts);
    }
}

/// A record appears in the list of its producer.
fn line(record: usize) -> Act {
    Act::See(Seen::Line { client: Node::Shop, record, is_missing: false }, -BREATH)
}

fn lost(what: Flying, from: Spot, to: Node) -> Act {
    Act::Fly { what, from, to: Spot::Whole(to), is_lost: true, after: 0 }
}
