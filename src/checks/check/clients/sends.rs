//! The sends of each producer to each partition, in order, and their results.
//!
//! A *lane* is one producer's sends to one partition.
//!
//! Called by: `Checks`; read by `offset-order`, `no-duplicates`, `no-foreign-values` and `converges`.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::shared::digests::{Digests, Tally};
use crate::check::shared::ledger::{CommitAdvance, PartitionLedger};
use crate::check::shared::log_copy::{ComparedRecord, LogCopy};
use tribunal_model::event::PollFacts;
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ClientSends {
    lanes: SortedMap<(ProcessId, TopicPartition), PartitionSends>,
    /// The number of sends of all producers.
    by_partition: SortedMap<TopicPartition, u64>,
    /// How often each record was sent and stored.
    digests: Digests,
    /// Producers without idempotence whose sends were repeated, by themselves or by the network.
    pub(in crate::check) repeaters: SortedSet<ProcessId>,
    /// Sends that were queued for a deleted topic, and went to the new one of the same name.
    moved: SortedSet<(ProcessId, SendId)>,
    /// The partitions in which a producer gave a record up whose fate it does not know.
    gave_up: SortedSet<(ProcessId, TopicPartition)>,
    /// Those in which an idempotent producer sent a batch again that its leader takes for a later one.
    out_of_order: SortedSet<(ProcessId, TopicPartition)>,
    /// Those in which it then gave that batch up, and sends all that is open again in a new epoch.
    restarted: SortedSet<(ProcessId, TopicPartition)>,
    open: u64,
}

#[derive(Clone, Debug, Default)]
struct PartitionSends {
    sends: Vec<(SendId, Digest)>,
    is_open: Vec<bool>,
    first_open: usize,
    acknowledged: Vec<AcknowledgedSend>,
}

/// An acknowledged send and its offset.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct AcknowledgedSend {
    pub(in crate::check) send: SendId,
    pub(in crate::check) offset: Offset,
    /// The digest of its record.
    pub(in crate::check) digest: Digest,
}

/// Two sends of a lane that were acknowledged in the wrong order.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Disorder {
    /// The earlier send.
    pub(in crate::check) first: AcknowledgedSend,
    /// The later send.
    pub(in crate::check) second: AcknowledgedSend,
}

/// Whether a log has the record of an acknowledged send at its offset.
pub(in crate::check) fn stands(ledger: &PartitionLedger, copy: &LogCopy, acked: AcknowledgedSend) -> bool {
    ledger.entry(copy, acked.offset).is_some_and(|entry| entry.digest == acked.digest)
}

/// A record that was read, and not sent to its partition, or not so often.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Foreign {
    pub(in crate::check) offset: Offset,
    /// How often it was sent, and at how many offsets it was read; `None` if it was never sent.
    pub(in crate::check) sent_and_read: Option<(u32, u32)>,
}

/// A record that is stored more often than it was sent.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct ExtraCopy {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) sent: u32,
    pub(in crate::check) stored: u32,
}

/// Records that were committed, as copies of what was sent.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct Stored {
    /// How many records must be there once only.
    pub(in crate::check) promised: u64,
    /// How many may be there again, because somebody sent them again.
    pub(in crate::check) repeated: u64,
    /// How many are there once too often.
    pub(in crate::check) copies: u64,
    /// The first of them that must not be.
    pub(in crate::check) wrong: Option<ExtraCopy>,
    /// The first of them that may be.
    pub(in crate::check) allowed: Option<ExtraCopy>,
}

impl ClientSends {
    /// A producer got a record, or the record went to the topic's new partition. Returns the number of sends to the partition.
    pub(in crate::check) fn invoke(&mut self, producer: ProcessId, partition: TopicPartition, send: SendId, digest: Digest) -> u64 {
        let lane = self.lanes.entry((producer, partition)).or_default();
        // What was queued for a deleted topic comes to the new one behind later sends.
        let index = lane.sends.partition_point(|(known, _)| *known < send);
        // With metadata of a broker that lags, it may go back to the deleted topic, and come a second time.
        let was_here = lane.sends.get(index).is_some_and(|(known, _)| *known == send);
        if !was_here {
            lane.sends.insert(index, (send, digest));
            lane.is_open.insert(index, false);
        }
        lane.first_open = lane.first_open.min(index);
        let was_open = lane.is_open.get_mut(index).is_some_and(|is_open| std::mem::replace(is_open, true));
        self.open += u64::from(!was_open);
        self.digests.entry(partition, digest).sent += 1;
        let sends = self.by_partition.entry(partition).or_default();
        *sends += 1;
        *sends
    }

    /// A record that was queued for a deleted topic goes to the new one of the same name.
    pub(in crate::check) fn move_on(&mut self, producer: ProcessId, to: TopicPartition, send: SendId, digest: Digest) {
        self.moved.insert((producer, send));
        self.invoke(producer, to, send, digest);
    }

    /// Whether one of the two was queued for a deleted topic. The new one's leader knows nothing of the producer, and takes any of
    /// its batches first.
    pub(in crate::check) fn has_moved(&self, producer: ProcessId, sends: Disorder) -> bool {
        [sends.first, sends.second].iter().any(|acked| self.moved.contains(&(producer, acked.send)))
    }

    /// A send was answered, with or without success.
    pub(in crate::check) fn finish(&mut self, producer: ProcessId, partition: TopicPartition, send: SendId) {
        let Some(lane) = self.lanes.get_mut(&(producer, partition)) else { return };
        if lane.close(send) {
            self.open -= 1;
        }
    }

    /// Adds an acknowledged send. Returns how many of its neighbours it was compared with, or the first in the wrong order that some
    /// log has.
    pub(in crate::check) fn acknowledge(
        &mut self,
        producer: ProcessId,
        ledger: &PartitionLedger,
        acked: AcknowledgedSend,
    ) -> Result<usize, Disorder> {
        loop {
            let Disorder { first, second } = match self.insert(producer, ledger.partition, acked) {
                Err(disorder) => disorder,
                outcome @ Ok(_) => return outcome,
            };
            // If no log has the neighbour, it was lost, and another record may have its offset.
            let neighbour = if first.send == acked.send { second } else { first };
            if ledger.copies().iter().any(|copy| stands(ledger, copy, neighbour)) {
                return Err(Disorder { first, second });
            }
            self.remove(producer, ledger.partition, neighbour.send);
        }
    }

    /// A poll has returned records. Returns the first one that should not be there.
    pub(in crate::check) fn read(&mut self, poll: &PollFacts) -> Option<Foreign> {
        let mut foreign = None;
        for record in &poll.records {
            let sent_and_read = match self.digests.get_mut(poll.partition, record.digest) {
                None => None,
                Some(tally) => {
                    tally.note_read(record.offset);
                    let Tally { sent, read, is_repeated, .. } = *tally;
                    if is_repeated || read <= sent {
                        continue;
                    }
                    Some((sent, read))
                }
            };
            foreign = foreign.or(Some(Foreign { offset: record.offset, sent_and_read }));
        }
        foreign
    }

    /// The committed log grew.
    pub(in crate::check) fn store(&mut self, ledger: &PartitionLedger, commit: &CommitAdvance) -> Stored {
        let mut stored = Stored::default();
        for offset in (commit.from.0..commit.to.0).map(Offset) {
            let Some(entry) = ledger.committed(offset) else { break };
            let Some(tally) = self.digests.get_mut(ledger.partition, entry.digest) else { continue };
            tally.stored += 1;
            // A broker cannot recognise a repeated batch without the producer's sequence numbers (KIP-98): at-least-once allows the
            // copy.
            let is_too_often = tally.stored > tally.sent;
            // A replica that began anew at its leader's log start, or was restarted after a cleaning, does not know the batches that
            // are gone. As the next leader it does not recognise a retry of them.
            let is_forgotten = is_too_often && !tally.is_repeated && !ledger.has_before(offset, entry.digest);
            tally.is_repeated |= is_forgotten;
            let (is_repeated, copy) = (tally.is_repeated, ExtraCopy { offset, sent: tally.sent, stored: tally.stored });
            if is_forgotten {
                // The producer begins a new epoch with it, and sends in that epoch what was in flight behind it.
                self.repeat_open_in(ledger.partition);
            }
            let (count, found) =
                if is_repeated { (&mut stored.repeated, &mut stored.allowed) } else { (&mut stored.promised, &mut stored.wrong) };
            *count += 1;
            if is_too_often {
                stored.copies += 1;
                found.get_or_insert(copy);
            }
        }
        stored
    }

    /// These records were lost from the committed log.
    pub(in crate::check) fn unstore(&mut self, partition: TopicPartition, lost: &[ComparedRecord]) {
        for entry in lost {
            if let Some(tally) = self.digests.get_mut(partition, entry.digest) {
                tally.stored = tally.stored.saturating_sub(1);
            }
        }
    }

    fn insert(&mut self, producer: ProcessId, partition: TopicPartition, acked: AcknowledgedSend) -> Result<usize, Disorder> {
        self.lanes.entry((producer, partition)).or_default().insert(acked)
    }

    /// The record of an acknowledged send was lost.
    fn remove(&mut self, producer: ProcessId, partition: TopicPartition, lost: SendId) {
        if let Some(lane) = self.lanes.get_mut(&(producer, partition)) {
            lane.acknowledged.retain(|acked| acked.send != lost);
        }
    }

    /// A producer sends a batch again: `records` of its sends to the partition, from `first` on.
    pub(in crate::check) fn repeat_batch(&mut self, producer: ProcessId, partition: TopicPartition, first: SendId, records: u32) {
        self.repeaters.insert(producer);
        self.mark_repeated(producer, partition, first, records);
    }

    /// A producer does not know whether a record is stored, and gives it up.
    pub(in crate::check) fn give_up(&mut self, producer: ProcessId, partition: TopicPartition) {
        let lane = (producer, partition);
        self.gave_up.insert(lane);
        if self.out_of_order.contains(&lane) {
            self.restarted.insert(lane);
            self.repeat_open_of(lane);
        }
    }

    /// An idempotent producer sends a batch again that was out of order. After a batch that it gave up it does so in a new epoch (KIP-360),
    /// and a broker cannot know that an earlier attempt, which arrives late, is the same batch.
    pub(in crate::check) fn repeat_out_of_order(
        &mut self,
        producer: ProcessId,
        partition: TopicPartition,
        first: SendId,
        records: u32,
    ) {
        self.out_of_order.insert((producer, partition));
        if self.gave_up.contains(&(producer, partition)) {
            self.mark_repeated(producer, partition, first, records);
        }
    }

    fn mark_repeated(&mut self, producer: ProcessId, partition: TopicPartition, first: SendId, records: u32) {
        let Some(lane) = self.lanes.get(&(producer, partition)) else { return };
        let from = lane.sends.partition_point(|(send, _)| *send < first);
        for (_, digest) in lane.sends.iter().skip(from).take(records as usize) {
            self.digests.entry(partition, *digest).is_repeated = true;
        }
    }

    /// The network delivers a request of this producer twice: any unanswered send may have been in it.
    pub(in crate::check) fn repeat_open(&mut self, producer: ProcessId) {
        self.repeaters.insert(producer);
        for ((of, partition), lane) in &self.lanes {
            if *of == producer {
                for (_, digest) in lane.sends.iter().skip(lane.first_open) {
                    self.digests.entry(*partition, *digest).is_repeated = true;
                }
            }
        }
    }

    fn repeat_open_of(&mut self, lane: (ProcessId, TopicPartition)) {
        let Some(sends) = self.lanes.get(&lane) else { return };
        for (_, digest) in sends.sends.iter().skip(sends.first_open) {
            self.digests.entry(lane.1, *digest).is_repeated = true;
        }
    }

    /// Whether an idempotent producer gave up a batch in this partition and went on in a new epoch, so that what was stored before may
    /// be stored again, behind later records.
    pub(in crate::check) fn has_restarted(&self, partition: TopicPartition) -> bool {
        self.restarted.iter().any(|(_, restarted)| *restarted == partition)
    }

    /// Any unanswered send to a partition may be stored twice.
    fn repeat_open_in(&mut self, partition: TopicPartition) {
        for (_, lane) in self.lanes.iter().filter(|((_, of), _)| *of == partition) {
            for (_, digest) in lane.sends.iter().skip(lane.first_open) {
                self.digests.entry(partition, *digest).is_repeated = true;
            }
        }
    }

    /// A producer died: its open sends are dropped, and after a restart its sends are numbered from 1 again.
    pub(in crate::check) fn abandon(&mut self, producer: ProcessId) {
        let mut open = 0;
        self.lanes.retain(|(of, _), lane| {
            if *of == producer {
                open += lane.count_open();
            }
            *of != producer
        });
        self.open -= open;
    }

    /// The number of unanswered sends.
    pub(in crate::check) fn open(&self) -> u64 {
        self.open
    }
}

impl PartitionSends {
    fn close(&mut self, send: SendId) -> bool {
        let Ok(index) = self.sends.binary_search_by_key(&send, |(send, _)| *send) else { return false };
        let was_open = self.is_open.get_mut(index).is_some_and(std::mem::take);
        while self.is_open.get(self.first_open) == Some(&false) {
            self.first_open += 1;
        }
        was_open
    }

    fn count_open(&self) -> u64 {
        self.is_open.iter().skip(self.first_open).map(|is_open| u64::from(*is_open)).sum()
    }

    /// Inserts it between the earlier and the later sends, once.
    fn insert(&mut self, acked: AcknowledgedSend) -> Result<usize, Disorder> {
        let at = self.acknowledged.partition_point(|earlier| earlier.send < acked.send);
        if self.acknowledged.get(at).is_none_or(|known| known.send != acked.send) {
            self.acknowledged.insert(at, acked);
        }
        let before = at.checked_sub(1).and_then(|index| self.acknowledged.get(index)).copied();
        let after = self.acknowledged.get(at + 1).copied();
        if let Some(first) = before.filter(|earlier| earlier.offset >= acked.offset) {
            return Err(Disorder { first, second: acked });
        }
        if let Some(second) = after.filter(|later| later.offset <= acked.offset) {
            return Err(Disorder { first: acked, second });
        }
        Ok(usize::from(before.is_some()) + usize::from(after.is_some()))
    }
}
