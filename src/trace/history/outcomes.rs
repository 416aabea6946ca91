//! Decides which records of a partition are acknowledged, lost or duplicated.

use super::order::Append;
use super::{Content, EventTime, PartitionHistory, TrackedSend};
use tribunal_model::event::{Acks, ClientFact, Event, Fact};
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};

/// A send that succeeded from the producer's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgment {
    pub producer: ProcessId,
    pub acks: Acks,
    pub by: Option<BrokerId>,
    /// The offset of the record, or 0 if a record with `acks=0` was never stored.
    pub offset: Offset,
    pub digest: Digest,
    /// The event of the acknowledgment or, for a stored record with `acks=0`, of the append.
    pub time: EventTime,
}

impl Acknowledgment {
    /// Returns the partition and the acknowledgment, if the event reports one with an offset.
    #[must_use]
    #[inline]
    pub fn from_event(event: &Event) -> Option<(TopicPartition, Self)> {
        let Fact::Client(ClientFact::SendAcknowledged {
            partition, acks, offset, by, digest, ..
        }) = event.fact
        else {
            return None;
        };
        let (producer, time) = (event.process, event.into());
        Some((partition, Self { producer, acks, by, offset: offset?, digest, time }))
    }

    /// Returns the implicit acknowledgment of a send with `acks=0`.
    #[must_use]
    pub fn without_response(send: &TrackedSend, offset: Offset, time: EventTime) -> Self {
        let TrackedSend { producer, acks, digest, .. } = *send;
        Self { producer, acks, by: None, offset, digest, time }
    }
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct AcknowledgedRecord {
    pub ack: Acknowledgment,
    /// The leader epoch in which the record was written, or `None` if no leader appended it.
    pub epoch: Option<LeaderEpoch>,
    /// The step since which the record has been missing on the leader.
    pub lost: Option<Step>,
}

/// A period during which an acknowledged record was missing on the leader.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct LossPeriod {
    pub ack: Acknowledgment,
    pub since: Step,
    /// The step at which a leader with the record took over again.
    pub until: Option<Step>,
}

impl LossPeriod {
    #[must_use]
    pub fn includes(&self, step: Step) -> bool {
        self.since <= step && self.until.is_none_or(|until| step < until)
    }
}

/// A record that a leader appended although its log already had it once for each send.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct DuplicateRecord {
    pub send: TrackedSend,
    pub written: Step,
    /// The step at which the record was previously appended.
    pub original: Step,
    pub committed: Option<Step>,
}

impl PartitionHistory {
    /// Returns the epoch in which a replica's record at an offset was written, if the record has
    /// this digest.
    pub(super) fn find(
        &self,
        server: ProcessId,
        offset: Offset,
        digest: Digest,
    ) -> Option<LeaderEpoch> {
        let (epoch, own) = self.logs.get(&server)?.current(offset)?;
        let found = own.or_else(|| {
            let appends = self.appends_at(offset).filter(|(append, _)| append.epoch == epoch);
            appends.max_by_key(|(append, _)| append.written).map(|(_, digest)| digest)
        });
        (found == Some(digest)).then_some(epoch)
    }

    /// Returns whether a replica has the record that was written at an offset in an epoch.
    pub(super) fn has(&self, server: ProcessId, offset: Offset, epoch: LeaderEpoch) -> bool {
        let current = self.logs.get(&server).and_then(|log| log.current(offset));
        current.is_some_and(|(stored, _)| stored == epoch)
    }

    pub(super) fn acknowledge(&mut self, ack: Acknowledgment) {
        let Acknowledgment { offset, digest, .. } = ack;
        let leader = self.leader.map(|(leader, _)| leader);
        let on_leader = leader.and_then(|leader| self.find(leader, offset, digest));
        let epoch = on_leader.or_else(|| Some(self.append_of(&ack)?.epoch));
        let records = &self.acknowledged;
        let previous = records.iter().rposition(|earlier| earlier.ack.offset <= offset);
        // An idempotent producer that retries a request receives the offset of its first attempt.
        let is_repeated = previous.and_then(|index| records.get(index)).is_some_and(|it| {
            (it.ack.offset, it.ack.digest, it.ack.acks, it.epoch)
                == (offset, digest, ack.acks, epoch)
        });
        if is_repeated || self.committed.deleted.is_some() {
            return;
        }
        // The response may arrive after another broker has become the leader.
        let is_lost = on_leader.is_none()
            && leader
                .and_then(|it| self.logs.get(&it))
                .is_some_and(|log| !log.is_cleaned_up(offset));
        let index = previous.map_or(0, |index| index + 1);
        self.acknowledged.insert(index, AcknowledgedRecord { ack, epoch, lost: None });
        if is_lost {
            self.set_lost(index, true, ack.time.step);
        }
    }

    /// Marks the records that a new leader lacks as lost, and those that it has as recovered.
    pub(super) fn evaluate_leader(&mut self, leader: ProcessId, step: Step) {
        let Some(log) = self.logs.get(&leader) else { return };
        // A log that has diverged from the others can combine the appends of two leaders.
        let is_stored = |(offset, epoch)| log.current(offset).is_some_and(|(it, _)| it == epoch);
        for &([first, second], duplicate) in &self.rewrites {
            if is_stored(first) && is_stored(second) {
                self.duplicate_records.entry(second).or_insert(duplicate);
            }
        }
        let (mut epochs, mut changes) = (log.epochs(), Vec::new());
        let mut current = epochs.next();
        for (index, AcknowledgedRecord { ack, epoch, lost }) in self.acknowledged.iter().enumerate()
        {
            while current.is_some_and(|(end, _)| end <= ack.offset) {
                current = epochs.next();
            }
            // An offset and an epoch identify a record, so few digests need to be compared.
            if lost.is_none() && current.is_some_and(|(_, stored)| *epoch == Some(stored)) {
                continue;
            }
            let is_lost = self.find(leader, ack.offset, ack.digest).is_none()
                && (lost.is_some() || !log.is_cleaned_up(ack.offset));
            changes.extend((is_lost != lost.is_some()).then_some((index, is_lost)));
        }
        drop(epochs);
        for (index, is_lost) in changes {
            self.set_lost(index, is_lost, step);
        }
    }

    fn set_lost(&mut self, index: usize, is_lost: bool, step: Step) {
        let Some(AcknowledgedRecord { ack, lost, .. }) = self.acknowledged.get_mut(index) else {
            return;
        };
        *lost = is_lost.then_some(step);
        if is_lost && ack.acks != Acks::None {
            self.losses.push(LossPeriod { ack: *ack, since: step, until: None });
        } else if !is_lost && let Some(loss) = self.losses.iter_mut().rfind(|it| it.ack == *ack) {
            loss.until = Some(step);
        }
    }

    /// Attributes an appended record to a send, or marks the record as a duplicate.
    pub(super) fn store(
        &mut self,
        event: &Event,
        (offset, epoch): (Offset, LeaderEpoch),
        (content, send): (&mut Content, &TrackedSend),
    ) {
        self.order.push(Append { offset, epoch, send: send.number, written: event.step });
        let (start, end) = (content.offsets.start, content.offsets.end);
        content.offsets = start.min(offset)..end.max(offset.next());
        if content.unwritten > 0 {
            content.unwritten -= 1;
            // With acks=0 there is no response, so only the append shows that a record arrived.
            if send.acks == Acks::None {
                self.acknowledge(Acknowledgment::without_response(send, offset, event.into()));
            }
            return;
        }
        let copy = |at: Offset| {
            let stored = self.logs.get(&event.process)?.current(at).map(|(epoch, _)| epoch);
            let (append, _) = self.appends_at(at).find(|(append, digest)| {
                // If retention or compaction has removed the offset, the last append counts.
                let last = || self.appends_at(at).map(|(append, _)| append.epoch).max();
                *digest == send.digest && stored.or_else(last) == Some(append.epoch)
            })?;
            Some(append.written)
        };
        let copies: Vec<Step> = (start.0..end.min(offset).0).map(Offset).filter_map(copy).collect();
        let duplicate = |original| DuplicateRecord {
            send: *send,
            written: event.step,
            original,
            committed: None,
        };
        if let Some(original) = copies.last()
            && copies.len() >= content.times_sent() as usize
        {
            self.duplicate_records.insert((offset, epoch), duplicate(*original));
        } else if content.times_sent() == 1 && start < offset {
            let first = self.appends_at(start).find(|(_, digest)| *digest == send.digest);
            self.rewrites.extend(first.map(|(first, _)| {
                ([(start, first.epoch), (offset, epoch)], duplicate(first.written))
            }));
        }
    }

    /// Marks the duplicates in a range of a leader's log as committed.
    pub(super) fn commit_duplicates(&mut self, event: &Event, from: Offset, to: Offset) {
        if self.duplicate_records.last_key_value().is_none_or(|((last, _), _)| *last < from) {
            return;
        }
        let Some(log) = self.logs.get(&event.process) else { return };
        for ((offset, epoch), duplicate) in &mut self.duplicate_records {
            if (from..to).contains(offset)
                && log.current(*offset).is_some_and(|(stored, _)| stored == *epoch)
            {
                duplicate.committed.get_or_insert(event.step);
            }
        }
    }
}
