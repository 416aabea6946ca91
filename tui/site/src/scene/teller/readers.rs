//! Creates the animation steps in which consumers read and process records, commit offsets and leave their group.

use tribunal::event::{ClientFact, PollFacts, PositionReason};
use tribunal::ids::Offset;
use tribunal::time::Duration;
use tribunal::trace::narration::caption::{Action, Badge, Caption, CommitOrder};

use super::{Teller, note, role, rounded};
use crate::scene::moment::{Act, FLIGHT, Flying, MomentKind, NEXT, Overlay, Participant, Spot};

/// A caption mentions the delay between sending and processing a record only if the delay is at least this long.
const LATE: Duration = Duration::from_secs(1);

impl Teller<'_> {
    pub(super) fn read_reader(&mut self, reader: usize, fact: &ClientFact) {
        let (cast, client) = (self.cast, Participant::Reader(reader));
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
                let caption = Caption::PollOverdue { consumer: cast.actor(client) };
                self.say(MomentKind::Other, caption, vec![Act::See(Overlay::Status(client, Badge::LeftGroup), 0)]);
            }
            ClientFact::GroupJoined { .. } if !self.committed.contains_key(&reader) => {
                self.show(vec![Act::See(role(client), 0)]);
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
                    let acts = passed.iter().map(|record| note(client, *record, Badge::Skipped, 0)).collect();
                    self.tell(MomentKind::Other, client, &passed, Action::SkipTo(*offset), acts);
                }
            }
            _ => {}
        }
    }

    /// Returns the records that a consumer has read but not committed.
    pub(super) fn uncommitted(&self, reader: usize) -> impl Iterator<Item = usize> {
        let is_open = move |(record, offset): &(&usize, &Offset)| {
            self.read.contains_key(&(reader, **record)) && self.committed.get(&reader).is_none_or(|committed| *offset >= committed)
        };
        self.stored.iter().filter(is_open).map(|(record, _)| *record)
    }

    /// Returns whether `counts` has an entry for the record, either for this consumer or for another member of its group.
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
        let client = Participant::Reader(reader);
        let action = match poll.records.len() - shown.len() {
            _ if self.read.contains_key(&(reader, first)) => Action::ReadAgain,
            _ if self.is_repeat(&self.read, reader, first) => Action::ReadAfterOtherMember,
            _ if self.undecided.contains(&offset) => Action::ReadInOpenTransaction,
            others @ 2.. => Action::ReadWithOthers(others),
            _ => Action::Read,
        };
        // Animate the record as moving from the leader, unless the leader lost the record after sending the fetch response.
        let source = self.leader.into_iter().chain(self.cast.brokers.iter().copied()).find(|broker| self.has(*broker, first));
        let mut acts = Vec::new();
        for ((record, offset), number) in shown.iter().copied().zip(0..) {
            *self.read.entry((reader, record)).or_default() += 1;
            if let Some(broker) = source.and_then(|source| self.cast.broker(source)) {
                acts.push(
                    Act::fly(Flying::Record(record), self.spot(broker, offset), Spot::Line(client, record)).later(number * NEXT),
                );
            }
            acts.push(Act::See(Overlay::Line { client, record, is_missing: false }, FLIGHT + number * NEXT));
            if let Some(times @ 2..) = self.read.get(&(reader, record)).filter(|_| !self.is_worker(reader)) {
                acts.push(note(client, record, Badge::Read(*times), FLIGHT));
            }
        }
        let records: Vec<usize> = shown.iter().map(|(record, _)| *record).collect();
        self.tell(MomentKind::Read, client, &records, action, acts);
    }

    pub(super) fn is_worker(&self, reader: usize) -> bool {
        self.cast.readers.get(reader).is_some_and(|process| self.survey.workers.contains(process))
    }

    fn handle(&mut self, reader: usize, record: usize) {
        let (client, wait) = (Participant::Reader(reader), self.since_sent(record));
        let action = match () {
            () if self.is_repeat(&self.handled, reader, record) => Action::ProcessAgain,
            () if wait >= LATE && record == self.cast.followed => Action::ProcessLate(rounded(wait)),
            () => Action::Process,
        };
        let times = self.handled.entry((reader, record)).or_default();
        *times += 1;
        let badge = Badge::Processed(*times);
        self.tell(MomentKind::Handle, client, &[record], action, vec![note(client, record, badge, 0)]);
    }

    /// Adds an animation step for an offset commit, but only if the commit covers one of the animated records.
    fn commit(&mut self, reader: usize, offset: Offset, is_taken: bool) {
        let passed: Vec<usize> =
            self.uncommitted(reader).filter(|record| self.stored.get(record).is_some_and(|at| *at < offset)).collect();
        if passed.is_empty() {
            return;
        }
        let client = Participant::Reader(reader);
        let consumer = self.cast.actor(client);
        let status = |badge| vec![Act::See(Overlay::Status(client, badge), 0)];
        if !is_taken {
            let caption = Caption::CommitFailed { consumer };
            if self.last_caption() != Some(&caption) {
                self.say_of(MomentKind::Other, passed, caption, status(Badge::CommitFailed));
            }
            return;
        }
        self.committed.insert(reader, offset);
        let unprocessed: Vec<usize> =
            passed.iter().copied().filter(|record| !self.handled.contains_key(&(reader, *record))).collect();
        let order = match () {
            () if !self.is_worker(reader) => None,
            () if unprocessed.is_empty() => Some(CommitOrder::AfterProcessing(self.cast.describe(passed.clone()))),
            () => Some(CommitOrder::BeforeProcessing(self.cast.describe(unprocessed))),
        };
        self.say_of(MomentKind::Commit, passed, Caption::Committed { consumer, offset, order }, status(Badge::Committed(offset)));
    }
}
