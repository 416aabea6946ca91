//! Tracks the order and outcome of each producer's sends to each partition.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::shared::digests::{DigestTable, SendCounts};
use crate::check::shared::ledger::{CommitAdvance, Ledger, PartitionLedger};
use crate::check::shared::replica_log::{ComparedRecord, ReplicaLog};
use tribunal_model::event::PollFacts;
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ClientSends {
    queues: SortedMap<(ProcessId, TopicPartition), PartitionSends>,
    /// The number of sends to each partition, summed over all producers.
    by_partition: SortedMap<TopicPartition, u64>,
    /// The number of times that each record was sent and stored.
    digests: DigestTable,
    /// The non-idempotent producers that retried a send or had a request duplicated by the network.
    pub(in crate::check) retrying_producers: SortedSet<ProcessId>,
    /// The sends that were queued before their topic was deleted and were then redirected to the recreated topic.
    moved: SortedSet<(ProcessId, SendId)>,
    /// The producer and partition of each send that was abandoned with an unknown outcome.
    abandoned: SortedSet<(ProcessId, TopicPartition)>,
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
    pending: u64,
}

#[derive(Clone, Debug, Default)]
struct PartitionSends {
    sends: Vec<(SendId, Digest)>,
    is_pending: Vec<bool>,
    first_pending: usize,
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
pub(in crate::check) struct Reordering {
    /// The earlier send.
    pub(in crate::check) first: AcknowledgedSend,
    /// The later send.
    pub(in crate::check) second: AcknowledgedSend,
}

/// Returns whether a replica's log contains the record of an acknowledged send at the acknowledged offset.
pub(in crate::check) fn is_stored(ledger: &PartitionLedger, replica: &ReplicaLog, acked: AcknowledgedSend) -> bool {
    ledger.entry(replica, acked.offset).is_some_and(|entry| entry.digest == acked.digest)
}

/// A consumed record that was never sent to its partition, or that was read more often than it was sent.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct ForeignRecord {
    pub(in crate::check) offset: Offset,
    /// The record's send count and the number of offsets at which it was read. The value is `None` if the record was never sent.
    pub(in crate::check) sent_and_read: Option<(u32, u32)>,
}

/// A record that was stored more often than it was sent.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Duplicate {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) sent: u32,
    pub(in crate::check) stored: u32,
}

/// A summary of newly committed records, including any duplicates among them.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct StoredCounts {
    /// The number of records that must be stored only once.
    pub(in crate::check) guaranteed: u64,
    /// The number of records that may be stored twice because they were resent.
    pub(in crate::check) retried: u64,
    /// The number of duplicates.
    pub(in crate::check) duplicates: u64,
    /// The first duplicate that violates the guarantee.
    pub(in crate::check) first_violation: Option<Duplicate>,
    /// The first duplicate that the configuration allows.
    pub(in crate::check) first_allowed: Option<Duplicate>,
}

impl ClientSends {
    /// Tracks a new send, or a send that moved to a recreated topic. Returns the number of sends to the partition.
    pub(in crate::check) fn invoke(&mut self, producer: ProcessId, partition: TopicPartition, send: SendId, digest: Digest) -> u64 {
        let queue = self.queues.entry((producer, partition)).or_default();
        // A record that was queued for a deleted topic can reach the recreated topic after records that were sent later.
        let index = queue.sends.partition_point(|(existing, _)| *existing < send);
        // The same send may be registered twice, because stale metadata from a lagging broker can redirect it to the deleted topic
        // again.
        let was_tracked = queue.sends.get(index).is_some_and(|(existing, _)| *existing == send);
        if !was_tracked {
            queue.sends.insert(index, (send, digest));
            queue.is_pending.insert(index, false);
        }
        queue.first_pending = queue.first_pending.min(index);
        let was_pending = queue.is_pending.get_mut(index).is_some_and(|is_pending| std::mem::replace(is_pending, true));
        self.pending += u64::from(!was_pending);
        self.digests.entry(partition, digest).sent += 1;
        let sends = self.by_partition.entry(partition).or_default();
        *sends += 1;
        *sends
    }

    /// Moves a record that was queued for a deleted topic to the recreated topic.
    pub(in crate::check) fn move_to_recreated_topic(
        &mut self,
        producer: ProcessId,
        to: TopicPartition,
        send: SendId,
        digest: Digest,
    ) {
        self.moved.insert((producer, send));
        self.invoke(producer, to, send, digest);
    }

    /// Returns whether either send was queued for a deleted topic. The recreated topic's leader has no state for the producer, so
    /// it can accept the first batches out of order.
    pub(in crate::check) fn has_moved(&self, producer: ProcessId, sends: Reordering) -> bool {
        [sends.first, sends.second].iter().any(|acked| self.moved.contains(&(producer, acked.send)))
    }

    /// Marks a send as completed, whether it succeeded or failed.
    pub(in crate::check) fn finish(&mut self, producer: ProcessId, partition: TopicPartition, send: SendId) {
        let Some(queue) = self.queues.get_mut(&(producer, partition)) else { return };
        if queue.close(send) {
            self.pending -= 1;
        }
    }

    /// Adds an acknowledged send and compares its offset with those of the previous and the next acknowledged send. Returns the
    /// number of comparisons. Returns an error if an adjacent send is out of order and its record is still in a replica's log.
    pub(in crate::check) fn acknowledge(
        &mut self,
        producer: ProcessId,
        ledger: &PartitionLedger,
        acked: AcknowledgedSend,
    ) -> Result<usize, Reordering> {
        loop {
            let Reordering { first, second } = match self.insert(producer, ledger.partition, acked) {
                Err(reordering) => reordering,
                outcome @ Ok(_) => return outcome,
            };
            // If no log contains the adjacent record, that record was lost and its offset may have been reused.
            let neighbor = if first.send == acked.send { second } else { first };
            if ledger.replicas().iter().any(|replica| is_stored(ledger, replica, neighbor)) {
                return Err(Reordering { first, second });
            }
            self.remove(producer, ledger.partition, neighbor.send);
        }
    }

    /// Counts the records of a poll. Returns the first record that was never sent or was read more often than it was sent.
    pub(in crate::check) fn read(&mut self, poll: &PollFacts) -> Option<ForeignRecord> {
        let mut foreign = None;
        for record in &poll.records {
            let sent_and_read = match self.digests.get_mut(poll.partition, record.digest) {
                None => None,
                Some(counts) => {
                    counts.note_read(record.offset);
                    let SendCounts { sent, read, is_retried, .. } = *counts;
                    if is_retried || read <= sent {
                        continue;
                    }
                    Some((sent, read))
                }
            };
            foreign = foreign.or(Some(ForeignRecord { offset: record.offset, sent_and_read }));
        }
        foreign
    }

    /// Counts the newly committed records and detects duplicates among them.
    pub(in crate::check) fn store(&mut self, ledger: &PartitionLedger, commit: &CommitAdvance) -> StoredCounts {
        let mut stored = StoredCounts::default();
        for offset in (commit.from.0..commit.to.0).map(Offset) {
            let Some(entry) = ledger.committed(offset) else { break };
            let Some(counts) = self.digests.get_mut(ledger.partition, entry.digest) else { continue };
            counts.stored += 1;
            // Without sequence numbers (KIP-98), a broker cannot recognize a retried batch. The resulting duplicate is allowed
            // under at-least-once delivery.
            let is_duplicate = counts.stored > counts.sent;
            // A replica has no state for removed batches if it reset its log to the leader's log start offset or restarted after
            // compaction. If that replica becomes the leader, it cannot recognize a retry of those batches.
            let is_forgotten = is_duplicate && !counts.is_retried && !ledger.has_earlier_duplicate(offset, entry.digest);
            counts.is_retried |= is_forgotten;
            let (is_retried, duplicate) = (counts.is_retried, Duplicate { offset, sent: counts.sent, stored: counts.stored });
            if is_forgotten {
                // The producer starts a new epoch with this batch and resends the later in-flight batches in that epoch.
                self.mark_partition_retried(ledger.partition);
            }
            let (count, found) = if is_retried {
                (&mut stored.retried, &mut stored.first_allowed)
            } else {
                (&mut stored.guaranteed, &mut stored.first_violation)
            };
            *count += 1;
            if is_duplicate {
                stored.duplicates += 1;
                found.get_or_insert(duplicate);
            }
        }
        stored
    }

    /// Removes records that were lost from the committed log.
    pub(in crate::check) fn remove_lost(&mut self, partition: TopicPartition, lost: &[ComparedRecord]) {
        for entry in lost {
            if let Some(counts) = self.digests.get_mut(partition, entry.digest) {
                counts.stored = counts.stored.saturating_sub(1);
            }
        }
    }

    fn insert(&mut self, producer: ProcessId, partition: TopicPartition, acked: AcknowledgedSend) -> Result<usize, Reordering> {
        self.queues.entry((producer, partition)).or_default().insert(acked)
    }

    /// Forgets an acknowledged send whose record was lost.
    fn remove(&mut self, producer: ProcessId, partition: TopicPartition, lost: SendId) {
        if let Some(queue) = self.queues.get_mut(&(producer, partition)) {
            queue.acknowledged.retain(|acked| acked.send != lost);
        }
    }

    /// Notes that a producer retried a batch. `first` is the first send in the batch, and `records` is the number of records in
    /// it.
    pub(in crate::check) fn retry_batch(&mut self, producer: ProcessId, partition: TopicPartition, first: SendId, records: u32) {
        self.retrying_producers.insert(producer);
        self.mark_retried(producer, partition, first, records);
    }

    /// Notes that a producer abandoned a record without knowing whether it was stored.
    pub(in crate::check) fn abandon_send(&mut self, producer: ProcessId, partition: TopicPartition) {
        let key = (producer, partition);
        self.abandoned.insert(key);
        if self.out_of_order.contains(&key) {
            self.restarted.insert(key);
            self.mark_queue_retried(key);
        }
    }

    /// Notes that a transactional producer abandoned a batch that may still be stored. The producer's pending batches can take over
    /// the sequence numbers of that batch, so the broker cannot recognize their earlier attempts.
    pub(in crate::check) fn renumber(&mut self, producer: ProcessId, partition: TopicPartition) {
        self.renumbered.insert((producer, partition), true);
        self.mark_queue_retried((producer, partition));
    }

    /// Notes that a producer has a new epoch, in which its sequence numbers start at 0. If a leader stored a later batch before an
    /// earlier one, the producer resends both in the new epoch, so the later batch is stored twice.
    pub(in crate::check) fn begin_epoch(&mut self, producer: ProcessId, ledger: &Ledger) {
        self.renumbered.iter_mut().filter(|((owner, _), _)| *owner == producer).for_each(|(_, is_current)| *is_current = false);
        let queues = self.queues.iter().filter(|((owner, _), _)| *owner == producer);
        let rejected =
            queues.clone().filter(|(key, sends)| self.out_of_order.contains(key) && sends.has_pending_before_acknowledged());
        self.resent_after_later.extend(rejected.map(|(key, _)| *key));
        let reordered =
            queues.filter(|((_, partition), sends)| ledger.partition(*partition).is_some_and(|ledger| sends.is_reordered(ledger)));
        for key in reordered.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.restarted.insert(key);
            self.mark_queue_retried(key);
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
    pub(in crate::check) fn retry_out_of_order(
        &mut self,
        producer: ProcessId,
        partition: TopicPartition,
        first: SendId,
        records: u32,
    ) {
        self.out_of_order.insert((producer, partition));
        if self.abandoned.contains(&(producer, partition)) {
            self.mark_retried(producer, partition, first, records);
        }
    }

    fn mark_retried(&mut self, producer: ProcessId, partition: TopicPartition, first: SendId, records: u32) {
        let Some(queue) = self.queues.get(&(producer, partition)) else { return };
        let from = queue.sends.partition_point(|(send, _)| *send < first);
        for (_, digest) in queue.sends.iter().skip(from).take(records as usize) {
            self.digests.entry(partition, *digest).is_retried = true;
        }
    }

    /// Notes that the network duplicated a request from this producer. The request may have contained any pending send.
    pub(in crate::check) fn mark_producer_retried(&mut self, producer: ProcessId) {
        self.retrying_producers.insert(producer);
        for ((key, partition), queue) in &self.queues {
            if *key == producer {
                for (_, digest) in queue.sends.iter().skip(queue.first_pending) {
                    self.digests.entry(*partition, *digest).is_retried = true;
                }
            }
        }
    }

    fn mark_queue_retried(&mut self, key: (ProcessId, TopicPartition)) {
        let Some(sends) = self.queues.get(&key) else { return };
        for (_, digest) in sends.sends.iter().skip(sends.first_pending) {
            self.digests.entry(key.1, *digest).is_retried = true;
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
    fn mark_partition_retried(&mut self, partition: TopicPartition) {
        for (_, queue) in self.queues.iter().filter(|((_, queue_partition), _)| *queue_partition == partition) {
            for (_, digest) in queue.sends.iter().skip(queue.first_pending) {
                self.digests.entry(partition, *digest).is_retried = true;
            }
        }
    }

    /// Drops the pending sends of a producer that has terminated. After a restart, the producer numbers its sends from 1 again.
    pub(in crate::check) fn abandon(&mut self, producer: ProcessId) {
        let mut pending = 0;
        self.queues.retain(|(owner, _), queue| {
            if *owner == producer {
                pending += queue.count_pending();
            }
            *owner != producer
        });
        self.pending -= pending;
    }

    /// Returns the number of pending sends.
    pub(in crate::check) fn pending_count(&self) -> u64 {
        self.pending
    }
}

impl PartitionSends {
    /// Returns whether a replica's log contains a pending send although it lacks the first pending send.
    fn is_reordered(&self, ledger: &PartitionLedger) -> bool {
        let mut pending = self.sends.iter().zip(&self.is_pending).skip(self.first_pending).filter(|(_, is_pending)| **is_pending);
        let Some(((_, first), _)) = pending.next() else { return false };
        let later: SortedSet<Digest> = pending.map(|((_, digest), _)| *digest).collect();
        // The pending sends can only follow the last acknowledged one.
        let from = self.acknowledged.last().map_or(Offset::ZERO, |acked| acked.offset.next());
        ledger.replicas().iter().any(|replica| {
            let mut stored = (from.0..replica.end().0).filter_map(|offset| ledger.entry(replica, Offset(offset)));
            stored.find(|entry| entry.digest == *first || later.contains(&entry.digest)).is_some_and(|entry| entry.digest != *first)
        })
    }

    /// Returns whether there are acknowledged sends, and a pending send precedes all of them.
    fn has_pending_before_acknowledged(&self) -> bool {
        let first_pending = self.sends.get(self.first_pending);
        first_pending.zip(self.acknowledged.first()).is_some_and(|((pending, _), acked)| *pending < acked.send)
    }

    fn close(&mut self, send: SendId) -> bool {
        let Ok(index) = self.sends.binary_search_by_key(&send, |(send, _)| *send) else { return false };
        let was_pending = self.is_pending.get_mut(index).is_some_and(std::mem::take);
        while self.is_pending.get(self.first_pending) == Some(&false) {
            self.first_pending += 1;
        }
        was_pending
    }

    fn count_pending(&self) -> u64 {
        self.is_pending.iter().skip(self.first_pending).map(|is_pending| u64::from(*is_pending)).sum()
    }

    /// Inserts an acknowledged send in send order, unless it is already present.
    fn insert(&mut self, acked: AcknowledgedSend) -> Result<usize, Reordering> {
        let position = self.acknowledged.partition_point(|earlier| earlier.send < acked.send);
        if self.acknowledged.get(position).is_none_or(|existing| existing.send != acked.send) {
            self.acknowledged.insert(position, acked);
        }
        let before = position.checked_sub(1).and_then(|index| self.acknowledged.get(index)).copied();
        let after = self.acknowledged.get(position + 1).copied();
        if let Some(first) = before.filter(|earlier| earlier.offset >= acked.offset) {
            return Err(Reordering { first, second: acked });
        }
        if let Some(second) = after.filter(|later| later.offset <= acked.offset) {
            return Err(Reordering { first: acked, second });
        }
        Ok(usize::from(before.is_some()) + usize::from(after.is_some()))
    }
}
