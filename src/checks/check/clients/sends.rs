//! Tracks the order and outcome of each producer's sends to each partition.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::shared::digests::{Digests, SendCounts};
use crate::check::shared::ledger::{CommitAdvance, Ledger, PartitionLedger};
use crate::check::shared::log_copy::{ComparedRecord, LogCopy};
use tribunal_model::event::PollFacts;
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ClientSends {
    lanes: SortedMap<(ProcessId, TopicPartition), PartitionSends>,
    /// The number of sends to each partition, summed over all producers.
    by_partition: SortedMap<TopicPartition, u64>,
    /// The number of times that each record was sent and stored.
    digests: Digests,
    /// The non-idempotent producers that retried a send or had a request duplicated by the network.
    pub(in crate::check) repeaters: SortedSet<ProcessId>,
    /// The sends that were queued before their topic was deleted and were then redirected to the recreated topic.
    moved: SortedSet<(ProcessId, SendId)>,
    /// The producer and partition of each send that was abandoned with an unknown outcome.
    gave_up: SortedSet<(ProcessId, TopicPartition)>,
    /// The producer and partition of each idempotent batch that was rejected as out of order and then retried.
    out_of_order: SortedSet<(ProcessId, TopicPartition)>,
    /// The producer and partition of each out-of-order batch that was abandoned or overtaken. Such a producer resends all pending
    /// batches in a new epoch.
    restarted: SortedSet<(ProcessId, TopicPartition)>,
    /// The producer and partition of each batch that was rejected because the producer's first stored batch had overtaken it, and
    /// that the producer resends in a new epoch.
    resent_after_later: SortedSet<(ProcessId, TopicPartition)>,
    /// The producer and partition of each transactional batch that was abandoned with an unknown outcome. The value is whether the
    /// producer still uses the epoch of that batch.
    renumbered: SortedMap<(ProcessId, TopicPartition), bool>,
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
    /// The digest of the sent record.
    pub(in crate::check) digest: Digest,
}

/// Two sends from one producer to one partition that were acknowledged out of order.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Disorder {
    /// The earlier send.
    pub(in crate::check) first: AcknowledgedSend,
    /// The later send.
    pub(in crate::check) second: AcknowledgedSend,
}

/// Returns whether a replica's log contains the record of an acknowledged send at the acknowledged offset.
pub(in crate::check) fn stands(ledger: &PartitionLedger, copy: &LogCopy, acked: AcknowledgedSend) -> bool {
    ledger.entry(copy, acked.offset).is_some_and(|entry| entry.digest == acked.digest)
}

/// A consumed record that was never sent to its partition, or that was read more often than it was sent.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Foreign {
    pub(in crate::check) offset: Offset,
    /// The record's send count and the number of offsets at which it was read. The value is `None` if the record was never sent.
    pub(in crate::check) sent_and_read: Option<(u32, u32)>,
}

/// A record that was stored more often than it was sent.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct ExtraCopy {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) sent: u32,
    pub(in crate::check) stored: u32,
}

/// A summary of newly committed records, including any duplicates among them.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct StoredCounts {
    /// The number of records that must be stored only once.
    pub(in crate::check) promised: u64,
    /// The number of records that may be stored twice because they were resent.
    pub(in crate::check) repeated: u64,
    /// The number of duplicates.
    pub(in crate::check) copies: u64,
    /// The first duplicate that violates the guarantee.
    pub(in crate::check) wrong: Option<ExtraCopy>,
    /// The first duplicate that the configuration allows.
    pub(in crate::check) allowed: Option<ExtraCopy>,
}

impl ClientSends {
    /// Tracks a new send, or a send that moved to a recreated topic. Returns the number of sends to the partition.
    pub(in crate::check) fn invoke(&mut self, producer: ProcessId, partition: TopicPartition, send: SendId, digest: Digest) -> u64 {
        let lane = self.lanes.entry((producer, partition)).or_default();
        // A record that was queued for a deleted topic can reach the recreated topic after records that were sent later.
        let index = lane.sends.partition_point(|(known, _)| *known < send);
        // The same send may be registered twice, because stale metadata from a lagging broker can redirect it to the deleted topic
        // again.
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

    /// Moves a record that was queued for a deleted topic to the recreated topic.
    pub(in crate::check) fn move_on(&mut self, producer: ProcessId, to: TopicPartition, send: SendId, digest: Digest) {
        self.moved.insert((producer, send));
        self.invoke(producer, to, send, digest);
    }

    /// Returns whether either send was queued for a deleted topic. The recreated topic's leader has no state for the producer, so
    /// it can accept the first batches out of order.
    pub(in crate::check) fn has_moved(&self, producer: ProcessId, sends: Disorder) -> bool {
        [sends.first, sends.second].iter().any(|acked| self.moved.contains(&(producer, acked.send)))
    }

    /// Marks a send as completed, whether it succeeded or failed.
    pub(in crate::check) fn finish(&mut self, producer: ProcessId, partition: TopicPartition, send: SendId) {
        let Some(lane) = self.lanes.get_mut(&(producer, partition)) else { return };
        if lane.close(send) {
            self.open -= 1;
        }
    }

    /// Adds an acknowledged send and compares its offset with those of the previous and the next acknowledged send. Returns the
    /// number of comparisons. Returns an error if an adjacent send is out of order and its record is still in a replica's log.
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
            // If no log contains the adjacent record, that record was lost and its offset may have been reused.
            let neighbour = if first.send == acked.send { second } else { first };
            if ledger.copies().iter().any(|copy| stands(ledger, copy, neighbour)) {
                return Err(Disorder { first, second });
            }
            self.remove(producer, ledger.partition, neighbour.send);
        }
    }

    /// Counts the records of a poll. Returns the first record that was never sent or was read more often than it was sent.
    pub(in crate::check) fn read(&mut self, poll: &PollFacts) -> Option<Foreign> {
        let mut foreign = None;
        for record in &poll.records {
            let sent_and_read = match self.digests.get_mut(poll.partition, record.digest) {
                None => None,
                Some(tally) => {
                    tally.note_read(record.offset);
                    let SendCounts { sent, read, is_repeated, .. } = *tally;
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

    /// Counts the newly committed records and detects duplicates among them.
    pub(in crate::check) fn store(&mut self, ledger: &PartitionLedger, commit: &CommitAdvance) -> StoredCounts {
        let mut stored = StoredCounts::default();
        for offset in (commit.from.0..commit.to.0).map(Offset) {
            let Some(entry) = ledger.committed(offset) else { break };
            let Some(tally) = self.digests.get_mut(ledger.partition, entry.digest) else { continue };
            tally.stored += 1;
            // Without sequence numbers (KIP-98), a broker cannot recognize a retried batch. The resulting duplicate is allowed
            // under at-least-once delivery.
            let is_too_often = tally.stored > tally.sent;
            // A replica has no state for removed batches if it reset its log to the leader's log start offset or restarted after
            // compaction. If that replica becomes the leader, it cannot recognize a retry of those batches.
            let is_forgotten = is_too_often && !tally.is_repeated && !ledger.has_before(offset, entry.digest);
            tally.is_repeated |= is_forgotten;
            let (is_repeated, copy) = (tally.is_repeated, ExtraCopy { offset, sent: tally.sent, stored: tally.stored });
            if is_forgotten {
                // The producer starts a new epoch with this batch and resends the later in-flight batches in that epoch.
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

    /// Removes records that were lost from the committed log.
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

    /// Forgets an acknowledged send whose record was lost.
    fn remove(&mut self, producer: ProcessId, partition: TopicPartition, lost: SendId) {
        if let Some(lane) = self.lanes.get_mut(&(producer, partition)) {
            lane.acknowledged.retain(|acked| acked.send != lost);
        }
    }

    /// Notes that a producer retried a batch. `first` is the first send in the batch, and `records` is the number of records in
    /// it.
    pub(in crate::check) fn repeat_batch(&mut self, producer: ProcessId, partition: TopicPartition, first: SendId, records: u32) {
        self.repeaters.insert(producer);
        self.mark_repeated(producer, partition, first, records);
    }

    /// Notes that a producer abandoned a record without knowing whether it was stored.
    pub(in crate::check) fn give_up(&mut self, producer: ProcessId, partition: TopicPartition) {
        let lane = (producer, partition);
        self.gave_up.insert(lane);
        if self.out_of_order.contains(&lane) {
            self.restarted.insert(lane);
            self.repeat_open_of(lane);
        }
    }

    /// Notes that a transactional producer abandoned a batch that may still be stored. The producer's pending batches can take over
    /// the sequence numbers of that batch, so the broker cannot recognize their earlier attempts.
    pub(in crate::check) fn renumber(&mut self, producer: ProcessId, partition: TopicPartition) {
        self.renumbered.insert((producer, partition), true);
        self.repeat_open_of((producer, partition));
    }

    /// Notes that a producer has a new epoch, in which its sequence numbers start at 0. If a leader stored a later batch before an
    /// earlier one, the producer resends both in the new epoch, so the later batch is stored twice.
    pub(in crate::check) fn begin_epoch(&mut self, producer: ProcessId, ledger: &Ledger) {
        self.renumbered.iter_mut().filter(|((of, _), _)| *of == producer).for_each(|(_, is_current)| *is_current = false);
        let lanes = self.lanes.iter().filter(|((of, _), _)| *of == producer);
        let rejected =
            lanes.clone().filter(|(lane, sends)| self.out_of_order.contains(lane) && sends.has_pending_before_acknowledged());
        self.resent_after_later.extend(rejected.map(|(lane, _)| *lane));
        let overtaken =
            lanes.filter(|((_, partition), sends)| ledger.partition(*partition).is_some_and(|ledger| sends.is_overtaken(ledger)));
        for lane in overtaken.map(|(lane, _)| *lane).collect::<Vec<_>>() {
            self.restarted.insert(lane);
            self.repeat_open_of(lane);
        }
    }

    /// Returns whether any producer may have renumbered its batches for this partition.
    pub(in crate::check) fn has_renumbered(&self, partition: TopicPartition) -> bool {
        self.renumbered.keys().any(|(_, renumbered)| *renumbered == partition)
    }

    /// Returns whether the producer may have renumbered its batches for this partition in its current epoch.
    pub(in crate::check) fn is_renumbered(&self, producer: ProcessId, partition: TopicPartition) -> bool {
        self.renumbered.get(&(producer, partition)) == Some(&true)
    }

    /// Notes that an idempotent producer retried an out-of-order batch. If the producer abandoned an earlier batch, the retry
    /// uses a new epoch (KIP-360). The broker then cannot recognize a delayed earlier attempt as the same batch.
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

    /// Notes that the network duplicated a request from this producer. The request may have contained any pending send.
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

    /// Returns whether an idempotent producer resent its pending batches for this partition in a new epoch. In that case,
    /// records that were already stored may be stored again after later records.
    pub(in crate::check) fn has_restarted(&self, partition: TopicPartition) -> bool {
        self.restarted.iter().any(|(_, restarted)| *restarted == partition)
    }

    /// Returns whether a leader accepted a later batch as the producer's first one, and the producer has resent the earlier batches
    /// in a new epoch.
    pub(in crate::check) fn has_resent_after_later(&self, producer: ProcessId, partition: TopicPartition) -> bool {
        self.resent_after_later.contains(&(producer, partition))
    }

    /// Allows every pending send to the partition to be stored twice.
    fn repeat_open_in(&mut self, partition: TopicPartition) {
        for (_, lane) in self.lanes.iter().filter(|((_, of), _)| *of == partition) {
            for (_, digest) in lane.sends.iter().skip(lane.first_open) {
                self.digests.entry(partition, *digest).is_repeated = true;
            }
        }
    }

    /// Drops the pending sends of a producer that has terminated. After a restart, the producer numbers its sends from 1 again.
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

    /// Returns the number of pending sends.
    pub(in crate::check) fn open(&self) -> u64 {
        self.open
    }
}

impl PartitionSends {
    /// Returns whether a replica's log contains a pending send although it lacks the first pending send.
    fn is_overtaken(&self, ledger: &PartitionLedger) -> bool {
        let mut pending = self.sends.iter().zip(&self.is_open).skip(self.first_open).filter(|(_, is_open)| **is_open);
        let Some(((_, first), _)) = pending.next() else { return false };
        let later: SortedSet<Digest> = pending.map(|((_, digest), _)| *digest).collect();
        // The pending sends can only follow the last acknowledged one.
        let from = self.acknowledged.last().map_or(Offset::ZERO, |acked| acked.offset.next());
        ledger.copies().iter().any(|copy| {
            let mut stored = (from.0..copy.end().0).filter_map(|offset| ledger.entry(copy, Offset(offset)));
            stored.find(|entry| entry.digest == *first || later.contains(&entry.digest)).is_some_and(|entry| entry.digest != *first)
        })
    }

    /// Returns whether there are acknowledged sends, and a pending send precedes all of them.
    fn has_pending_before_acknowledged(&self) -> bool {
        let first_pending = self.sends.get(self.first_open);
        first_pending.zip(self.acknowledged.first()).is_some_and(|((pending, _), acked)| *pending < acked.send)
    }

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

    /// Inserts an acknowledged send in send order, unless it is already present.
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
