//! What consumers do with the records: read, process, commit, and lose their partition.

use tribunal::event::{ClientFact, PollFacts, PositionReason};
use tribunal::ids::Offset;
use tribunal::time::Duration;

use super::{Teller, note, phrase, role, seconds};
use crate::scene::moment::{Act, FLIGHT, Flying, MomentKind, NEXT, Node, Seen, Spot};

/// A record that is processed later than this after its send has waited.
const LATE: Duration = Duration::from_secs(1);

impl Teller<'_> {
    pub(super) fn read_reader(&mut self, reader: usize, fact: &ClientFact) {
        let (cast, client) = (self.cast, Node::Reader(reader));
        match fact {
            ClientFact::PollReturned { poll } => self.poll(reader, poll),
            ClientFact::RecordProcessed { partition, digest, .. } => {
                if let Some(record) = cast.record(*partition, *digest) {
                    self.handle(reader, record);
                }
            }
            ClientFact::CommitAnswered { commit, code } => {
                if let Some((_, offset)) = commit.offsets.iter().find(|(partition, _)| *partition == cast.partition) {
                    self.commit(reader, *offset, code.is_none());
                }
            }
            ClientFact::PollOverdue { .. } if self.uncommitted(reader).next().is_some() => {
                let say = format!("{} polls too late: it must leave its group.", cast.name(client));
                self.say(MomentKind::Other, say, vec![Act::See(Seen::Status(client, "left its group".to_owned()), 0)]);
            }
            ClientFact::GroupJoined { .. } if !self.committed.contains_key(&reader) => {
                self.say(MomentKind::Other, String::new(), vec![Act::See(role(client), 0)]);
            }
            ClientFact::PositionSet { partition, offset, why: PositionReason::Committed, .. } if *partition == cast.partition => {
                let is_skipped = |record: &usize| {
                    cast.records
                        .get(*record)
                        .zip(cast.readers.get(reader))
                        .is_some_and(|(shown, by)| self.survey.is_skipped(&shown.life, *by))
                };
                let passed: Vec<usize> =
                    self.stored.iter().filter(|(_, at)| *at < offset).map(|(record, _)| *record).filter(is_skipped).collect();
                if !passed.is_empty() {
                    let acts = passed.iter().map(|record| note(client, *record, "skipped", 0)).collect();
                    self.tell(
                        MomentKind::Other,
                        client,
                        &passed,
                        phrase("goes", "go", format!("on at its commit, {offset}: past {{}}.")),
                        acts,
                    );
                }
            }
            _ => {}
        }
    }

    /// The records that a reader has got and not committed.
    pub(super) fn uncommitted(&self, reader: usize) -> impl Iterator<Item = usize> {
        let is_open = move |(record, offset): &(&usize, &Offset)| {
            self.read.contains_key(&(reader, **record)) && self.committed.get(&reader).is_none_or(|committed| *offset >= committed)
        };
        self.stored.iter().filter(is_open).map(|(record, _)| *record)
    }

    /// Whether this reader or another member of its group is counted for a record.
    fn is_repeat(&self, counts: &std::collections::BTreeMap<(usize, usize), usize>, reader: usize, record: usize) -> bool {
        let group = |reader: usize| self.cast.readers.get(reader).and_then(|process| self.survey.groups.get(process));
        counts.keys().any(|(other, known)| {
            *known == record && (*other == reader || (group(reader).is_some() && group(*other) == group(reader)))
        })
    }

    fn poll(&mut self, reader: usize, poll: &PollFacts) {
        let shown =
            poll.records.iter().filter_map(|record| Some((self.cast.record(poll.partition, record.digest)?, record.offset)));
        let shown: Vec<(usize, Offset)> = shown.collect();
        let Some((first, offset)) = shown.first().copied() else { return };
        let client = Node::Reader(reader);
        let rest = match poll.records.len() - shown.len() {
            _ if self.read.contains_key(&(reader, first)) => "{} again.".to_owned(),
            _ if self.is_repeat(&self.read, reader, first) => "{} too: its group has no commit for it.".to_owned(),
            _ if self.undecided.contains(&offset) => "{} at once, while the transaction is open.".to_owned(),
            others @ 2.. => format!("{{}}, with {others} others in one poll."),
            _ => "{}.".to_owned(),
        };
        // The leader, unless it has lost the record since it answered.
        let source = self.leader.into_iter().chain(self.cast.brokers.iter().copied()).find(|broker| self.has(*broker, first));
        let mut acts = Vec::new();
        for ((record, offset), number) in shown.iter().copied().zip(0..) {
            *self.read.entry((reader, record)).or_default() += 1;
            if let Some(broker) = source.and_then(|source| self.cast.broker(source)) {
                acts.push(
                    Act::fly(Flying::Record(record), self.spot(broker, offset), Spot::Line(client, record)).later(number * NEXT),
                );
            }
            acts.push(Act::See(Seen::Line { client, record, is_missing: false }, FLIGHT + number * NEXT));
            if let Some(times @ 2..) = self.read.get(&(reader, record)).filter(|_| !self.is_worker(reader)) {
                acts.push(note(client, record, &format!("read {times}×"), FLIGHT));
            }
        }
        let records: Vec<usize> = shown.iter().map(|(record, _)| *record).collect();
        self.tell(MomentKind::Read, client, &records, phrase("reads", "read", rest), acts);
    }

    pub(super) fn is_worker(&self, reader: usize) -> bool {
        self.cast.readers.get(reader).is_some_and(|process| self.survey.workers.contains(process))
    }

    fn handle(&mut self, reader: usize, record: usize) {
        let (client, wait) = (Node::Reader(reader), self.since_sent(record));
        let rest = match () {
            () if self.is_repeat(&self.handled, reader, record) => "the work for {} once more.".to_owned(),
            () if wait >= LATE && record == self.cast.followed => format!("the work for {{}}, {} after the send.", seconds(wait)),
            () => "the work for {}.".to_owned(),
        };
        let times = self.handled.entry((reader, record)).or_default();
        *times += 1;
        let word = if *times == 1 { "✓ done".to_owned() } else { format!("done {times}×") };
        self.tell(MomentKind::Handle, client, &[record], phrase("does", "do", rest), vec![note(client, record, &word, 0)]);
    }

    /// Only a commit that passes a record of the picture is told.
    fn commit(&mut self, reader: usize, offset: Offset, is_taken: bool) {
        let passed: Vec<usize> =
            self.uncommitted(reader).filter(|record| self.stored.get(record).is_some_and(|at| *at < offset)).collect();
        if passed.is_empty() {
            return;
        }
        let (client, name) = (Node::Reader(reader), self.cast.name(Node::Reader(reader)));
        let status = |text: String| vec![Act::See(Seen::Status(client, text), 0)];
        if !is_taken {
            let say = format!("{name} wants to commit, but that is refused.");
            if self.told.last().is_none_or(|last| last.say != say) {
                self.say_of(MomentKind::Other, passed, say, status("commit refused".to_owned()));
            }
            return;
        }
        self.committed.insert(reader, offset);
        let when = match passed.iter().all(|record| self.handled.contains_key(&(reader, *record))) {
            _ if !self.is_worker(reader) => "",
            true => " after the work",
            false => " before the work",
        };
        let say = format!("{name} commits{when}: next is offset {offset}.");
        self.say_of(MomentKind::Commit, passed, say, status(format!("committed {offset}")));
    }
}
