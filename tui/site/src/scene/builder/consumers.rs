//! Creates the animation steps in which consumers read and process records, commit offsets and leave their group.

use tribunal::event::{ClientFact, PollFacts, PositionReason};
use tribunal::ids::Offset;
use tribunal::time::Duration;
use tribunal::trace::narration::caption::{Action, Badge, Caption, CommitOrder};

use super::{StepBuilder, note, role, rounded};
use crate::scene::step::{Anchor, Effect, MOVE_MS, MovingItem, Overlay, Participant, RECORD_GAP_MS, SceneStepKind};

/// A caption mentions the delay between sending and processing a record only if the delay is at least this long.
const NOTABLE_DELAY: Duration = Duration::from_secs(1);

impl StepBuilder<'_> {
    pub(super) fn observe_consumer(&mut self, consumer_index: usize, fact: &ClientFact) {
        let (participants, client) = (self.participants, Participant::Consumer(consumer_index));
        match fact {
            ClientFact::PollReturned { poll } => self.poll(consumer_index, poll),
            ClientFact::RecordProcessed { partition, digest, .. } => {
                if let Some(record) = participants.record(*partition, *digest) {
                    self.process_record(consumer_index, record);
                }
            }
            ClientFact::CommitAnswered { commit, code } => {
                if let Some((_, offset)) = commit.offsets.iter().find(|(partition, _)| *partition == participants.partition) {
                    self.commit(consumer_index, *offset, code.is_none());
                }
            }
            ClientFact::PollOverdue { .. } if self.uncommitted(consumer_index).next().is_some() => {
                let caption = Caption::PollOverdue { consumer: participants.actor(client) };
                self.add_step(SceneStepKind::Other, caption, vec![Effect::Show(Overlay::Status(client, Badge::LeftGroup), 0)]);
            }
            ClientFact::GroupJoined { .. } if !self.committed.contains_key(&consumer_index) => {
                self.add_silent_step(vec![Effect::Show(role(client), 0)]);
            }
            ClientFact::PositionSet { partition, offset, why: PositionReason::Committed, .. }
                if *partition == participants.partition =>
            {
                let is_skipped = |record: &usize| {
                    participants
                        .records
                        .get(*record)
                        .zip(participants.consumers.get(consumer_index))
                        .is_some_and(|(animated, by)| self.record_index.is_skipped(&animated.history, *by))
                };
                let covered: Vec<usize> =
                    self.stored.iter().filter(|(_, at)| *at < offset).map(|(record, _)| *record).filter(is_skipped).collect();
                if !covered.is_empty() {
                    let effects = covered.iter().map(|record| note(client, *record, Badge::Skipped, 0)).collect();
                    self.add_shared_step(SceneStepKind::Other, client, &covered, Action::SkipTo(*offset), effects);
                }
            }
            _ => {}
        }
    }

    /// Returns the records that a consumer has read but not committed.
    pub(super) fn uncommitted(&self, consumer_index: usize) -> impl Iterator<Item = usize> {
        let is_open = move |(record, offset): &(&usize, &Offset)| {
            self.read.contains_key(&(consumer_index, **record))
                && self.committed.get(&consumer_index).is_none_or(|committed| *offset >= committed)
        };
        self.stored.iter().filter(is_open).map(|(record, _)| *record)
    }

    /// Returns whether `counts` has an entry for the record, either for this consumer or for another member of its group.
    fn is_repeat(&self, counts: &std::collections::BTreeMap<(usize, usize), usize>, consumer_index: usize, record: usize) -> bool {
        let group = |consumer_index: usize| {
            self.participants.consumers.get(consumer_index).and_then(|process| self.record_index.groups.get(process))
        };
        counts.keys().any(|(other, candidate)| {
            *candidate == record
                && (*other == consumer_index || (group(consumer_index).is_some() && group(*other) == group(consumer_index)))
        })
    }

    fn poll(&mut self, consumer_index: usize, poll: &PollFacts) {
        let animated = poll
            .records
            .iter()
            .filter_map(|record| Some((self.participants.record(poll.partition, record.digest)?, record.offset)));
        let animated: Vec<(usize, Offset)> = animated.collect();
        let Some((first, offset)) = animated.first().copied() else { return };
        let client = Participant::Consumer(consumer_index);
        let action = match poll.records.len() - animated.len() {
            _ if self.read.contains_key(&(consumer_index, first)) => Action::ReadAgain,
            _ if self.is_repeat(&self.read, consumer_index, first) => Action::ReadAfterOtherMember,
            _ if self.open_transaction_offsets.contains(&offset) => Action::ReadInOpenTransaction,
            others @ 2.. => Action::ReadWithOthers(others),
            _ => Action::Read,
        };
        // Animate the record as moving from the leader, unless the leader lost the record after sending the fetch response.
        let source =
            self.leader.into_iter().chain(self.participants.brokers.iter().copied()).find(|broker| self.has(*broker, first));
        let mut effects = Vec::new();
        for ((record, offset), number) in animated.iter().copied().zip(0..) {
            *self.read.entry((consumer_index, record)).or_default() += 1;
            if let Some(broker) = source.and_then(|source| self.participants.broker(source)) {
                effects.push(
                    Effect::movement(
                        MovingItem::Record(record),
                        self.anchor_point(broker, offset),
                        Anchor::ListEntry(client, record),
                    )
                    .delayed(number * RECORD_GAP_MS),
                );
            }
            effects.push(Effect::Show(Overlay::ListEntry { client, record, is_missing: false }, MOVE_MS + number * RECORD_GAP_MS));
            if let Some(times @ 2..) = self.read.get(&(consumer_index, record)).filter(|_| !self.reports_processing(consumer_index))
            {
                effects.push(note(client, record, Badge::Read(*times), MOVE_MS));
            }
        }
        let records: Vec<usize> = animated.iter().map(|(record, _)| *record).collect();
        self.add_shared_step(SceneStepKind::Read, client, &records, action, effects);
    }

    pub(super) fn reports_processing(&self, consumer_index: usize) -> bool {
        self.participants
            .consumers
            .get(consumer_index)
            .is_some_and(|process| self.record_index.processing_consumers.contains(process))
    }

    fn process_record(&mut self, consumer_index: usize, record: usize) {
        let (client, wait) = (Participant::Consumer(consumer_index), self.since_sent(record));
        let action = match () {
            () if self.is_repeat(&self.processed, consumer_index, record) => Action::ProcessAgain,
            () if wait >= NOTABLE_DELAY && record == self.participants.followed => Action::ProcessLate(rounded(wait)),
            () => Action::Process,
        };
        let times = self.processed.entry((consumer_index, record)).or_default();
        *times += 1;
        let badge = Badge::Processed(*times);
        self.add_shared_step(SceneStepKind::Process, client, &[record], action, vec![note(client, record, badge, 0)]);
    }

    /// Adds an animation step for an offset commit, but only if the commit covers one of the animated records.
    fn commit(&mut self, consumer_index: usize, offset: Offset, is_accepted: bool) {
        let covered: Vec<usize> =
            self.uncommitted(consumer_index).filter(|record| self.stored.get(record).is_some_and(|at| *at < offset)).collect();
        if covered.is_empty() {
            return;
        }
        let client = Participant::Consumer(consumer_index);
        let consumer = self.participants.actor(client);
        let status = |badge| vec![Effect::Show(Overlay::Status(client, badge), 0)];
        if !is_accepted {
            let caption = Caption::CommitFailed { consumer };
            if self.last_caption() != Some(&caption) {
                self.add_record_step(SceneStepKind::Other, covered, caption, status(Badge::CommitFailed));
            }
            return;
        }
        self.committed.insert(consumer_index, offset);
        let unprocessed: Vec<usize> =
            covered.iter().copied().filter(|record| !self.processed.contains_key(&(consumer_index, *record))).collect();
        let order = match () {
            () if !self.reports_processing(consumer_index) => None,
            () if unprocessed.is_empty() => Some(CommitOrder::AfterProcessing(self.participants.describe(covered.clone()))),
            () => Some(CommitOrder::BeforeProcessing(self.participants.describe(unprocessed))),
        };
        self.add_record_step(
            SceneStepKind::Commit,
            covered,
            Caption::Committed { consumer, offset, order },
            status(Badge::Committed(offset)),
        );
    }
}
