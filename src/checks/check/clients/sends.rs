//! Tracks the order and outcome of each producer's sends to each partition.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::shared::digests::{DigestTable, ResendCause, SendCounts};
use crate::check::shared::ledger::{CommitAdvance, Ledger, PartitionLedger};
use crate::check::shared::replica_log::{ComparedRecord, ReplicaLog};
use tribunal_model::event::{Event, PollFacts};
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, Step, TopicPartition};
use tribunal_model::time::Instant;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ClientSends {
    queues: SortedMap<(ProcessId, TopicPartition), PartitionSends>,
    /// The number of sends to each partition, summed over all producers.
    by_partition: SortedMap<TopicPartition, u64>,
    /// The number of times that each record was sent and stored.
    digests: DigestTable,
    /// The non-idempotent producers that retried a send or had a request duplicated by the network.
    pub(in crate::check) retrying_producers: SortedSet<ProcessId>,
    /// The sends that were queued before their topic was deleted and were then redirected to the
    /// recreated topic.
    moved: SortedMap<(ProcessId, SendId), Step>,
    /// The producer and partition of each send that was abandoned with an unknown outcome.
    abandoned: SortedSet<(ProcessId, TopicPartition)>,
    /// The producer and partition of each idempotent batch that was rejected as out of order and
    /// then retried.
    out_of_order: SortedSet<(ProcessId, TopicPartition)>,
    /// The producers whose first stored batch overtook earlier batches, which they then resend in a
    /// new epoch. Each value holds the first stored send and the step at which the epoch started.
    resent_after_later: SortedMap<(ProcessId, TopicPartition), (SendId, Step)>,
    /// The step at which a producer abandoned a transactional batch with an unknown outcome, while
    /// it still uses that batch's epoch.
    renumbered: SortedMap<(ProcessId, TopicPartition), Step>,
}

#[derive(Clone, Debug, Default)]
struct PartitionSends {
    sends: Vec<TrackedSend>,
    first_pending: usize,
    acknowledged: Vec<AcknowledgedSend>,
}

#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct TrackedSend {
    id: SendId,
    digest: Digest,
    is_pending: bool,
    /// The step at which the send completed, if it is not pending.
    completed_at: Step,
    pub(in crate::check) step: Step,
    pub(in crate::check) at: Instant,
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

/// Returns whether a replica's log contains the record of an acknowledged send at the acknowledged
/// offset.
pub(in crate::check) fn is_stored(
    ledger: &PartitionLedger,
    replica: &ReplicaLog,
    acked: AcknowledgedSend,
) -> bool {
    ledger.entry(replica, acked.offset).is_some_and(|entry| entry.digest == acked.digest)
}

/// A consumed record that was never sent to its partition, or that was read more often than it was
/// sent.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct ForeignRecord {
    pub(in crate::check) offset: Offset,
    /// The record's send count and the number of offsets at which it was read. The value is `None`
    /// if the record was never sent.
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
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct StoredCounts {
    /// The number of records that a producer sent once.
    pub(in crate::check) records: u64,
    /// The number of records that were resent in a form that a broker cannot recognize.
    pub(in crate::check) resent: u64,
    pub(in crate::check) duplicates: Vec<Duplicate>,
}

impl ClientSends {
    /// Tracks a new send, or a send that moved to a recreated topic. Returns the number of sends to
    /// the partition.
    pub(in crate::check) fn invoke(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        send: SendId,
        digest: Digest,
    ) -> u64 {
        let queue = self.queues.entry((event.process, partition)).or_default();
        // A record that was queued for a deleted topic can reach the recreated topic after records
        // that were sent later.
        let index = queue.sends.partition_point(|existing| existing.id < send);
        // The same send may be registered twice, because stale metadata from a lagging broker can
        // redirect it to the deleted topic again.
        match queue.sends.get_mut(index).filter(|existing| existing.id == send) {
            Some(existing) => existing.is_pending = true,
            None => queue.sends.insert(
                index,
                TrackedSend {
                    id: send,
                    digest,
                    is_pending: true,
                    completed_at: event.step,
                    step: event.step,
                    at: event.at,
                },
            ),
        }
        queue.first_pending = queue.first_pending.min(index);
        self.digests.entry(partition, digest).sent += 1;
        let sends = self.by_partition.entry(partition).or_default();
        *sends += 1;
        *sends
    }

    /// Moves a record that was queued for a deleted topic to the recreated topic.
    pub(in crate::check) fn move_to_recreated_topic(
        &mut self,
        event: &Event,
        to: TopicPartition,
        send: SendId,
        digest: Digest,
    ) {
        self.moved.insert((event.process, send), event.step);
        self.invoke(event, to, send, digest);
    }

    /// Returns the step at which either send moved from a deleted topic to the recreated topic.
    pub(in crate::check) fn moved_at(
        &self,
        producer: ProcessId,
        sends: Reordering,
    ) -> Option<Step> {
        [sends.first, sends.second]
            .iter()
            .find_map(|acked| self.moved.get(&(producer, acked.send)))
            .copied()
    }

    pub(in crate::check) fn counts(
        &self,
        partition: TopicPartition,
        digest: Digest,
    ) -> Option<&SendCounts> {
        self.digests.get(partition, digest)
    }

    /// Marks a send as completed, whether it succeeded or failed.
    pub(in crate::check) fn finish(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        send: SendId,
    ) {
        let Some(queue) = self.queues.get_mut(&(event.process, partition)) else { return };
        queue.close(send, event.step);
    }

    /// Adds an acknowledged send and compares its offset with those of the previous and the next
    /// acknowledged send. Returns the number of comparisons. Returns an error if an adjacent send
    /// is out of order and its record is still in a replica's log.
    pub(in crate::check) fn acknowledge(
        &mut self,
        producer: ProcessId,
        ledger: &PartitionLedger,
        acked: AcknowledgedSend,
    ) -> Result<usize, Reordering> {
        // Once every send has completed and the last one has succeeded, earlier failures no longer
        // cause resends.
        let key = (producer, ledger.partition);
        if !(self.abandoned.is_empty() && self.out_of_order.is_empty())
            && self.queues.get(&key).is_some_and(|queue| queue.pending().next().is_none())
        {
            self.abandoned.remove(&key);
            self.out_of_order.remove(&key);
        }
        loop {
            let Reordering { first, second } = match self.insert(producer, ledger.partition, acked)
            {
                Err(reordering) => reordering,
                outcome @ Ok(_) => return outcome,
            };
            // If no log contains the adjacent record, that record was lost and its offset may have
            // been reused.
            let neighbor = if first.send == acked.send { second } else { first };
            if ledger.replicas().iter().any(|replica| is_stored(ledger, replica, neighbor)) {
                return Err(Reordering { first, second });
            }
            self.remove(producer, ledger.partition, neighbor.send);
        }
    }

    /// Counts the records of a poll. Returns the first record that was never sent or was read more
    /// often than it was sent.
    pub(in crate::check) fn read(&mut self, poll: &PollFacts) -> Option<ForeignRecord> {
        let mut foreign = None;
        for record in &poll.records {
            let sent_and_read = match self.digests.get_mut(poll.partition, record.digest) {
                None => None,
                Some(counts) => {
                    counts.note_read(record.offset);
                    let SendCounts { sent, read, resend, .. } = *counts;
                    // `no-duplicates` reports the copies of a resent record.
                    if resend.is_some() || read <= sent {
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
    pub(in crate::check) fn store(
        &mut self,
        ledger: &PartitionLedger,
        commit: &CommitAdvance,
        step: Step,
    ) -> StoredCounts {
        let mut stored = StoredCounts::default();
        for offset in (commit.from.0..commit.to.0).map(Offset) {
            let Some(entry) = ledger.committed(offset) else { break };
            let Some(counts) = self.digests.get_mut(ledger.partition, entry.digest) else {
                continue;
            };
            counts.stored += 1;
            *if counts.resend.is_some() || counts.stored > counts.sent {
                &mut stored.resent
            } else {
                &mut stored.records
            } += 1;
            if counts.stored <= counts.sent {
                continue;
            }
            stored.duplicates.push(Duplicate { offset, sent: counts.sent, stored: counts.stored });
            // A replica has no state for removed batches if it reset its log to the leader's log
            // start offset or restarted after compaction. If that replica becomes the leader, it
            // cannot recognize a retry of those batches.
            let resends = counts.resend.map_or(0, |resend| u32::from(resend.times));
            if counts.stored - counts.sent > resends
                && !ledger.has_earlier_duplicate(offset, entry.digest)
            {
                counts.note_resend(ResendCause::FirstCopyRemoved, step);
                // The producer starts a new epoch with this batch and resends the later in-flight
                // batches in that epoch.
                let mut queues =
                    self.queues.iter().filter(|((_, partition), _)| *partition == ledger.partition);
                if let Some((key, _)) = queues
                    .find(|(_, queue)| queue.sends.iter().any(|send| send.digest == entry.digest))
                {
                    self.resend_pending(*key, ResendCause::FirstCopyRemoved, step);
                }
            }
        }
        stored
    }

    /// Removes records that were lost from the committed log.
    pub(in crate::check) fn remove_lost(
        &mut self,
        partition: TopicPartition,
        lost: &[ComparedRecord],
    ) {
        for entry in lost {
            if let Some(counts) = self.digests.get_mut(partition, entry.digest) {
                counts.stored = counts.stored.saturating_sub(1);
            }
        }
    }

    fn insert(
        &mut self,
        producer: ProcessId,
        partition: TopicPartition,
        acked: AcknowledgedSend,
    ) -> Result<usize, Reordering> {
        self.queues.entry((producer, partition)).or_default().insert(acked)
    }

    /// Forgets an acknowledged send whose record was lost.
    fn remove(&mut self, producer: ProcessId, partition: TopicPartition, lost: SendId) {
        if let Some(queue) = self.queues.get_mut(&(producer, partition)) {
            queue.acknowledged.retain(|acked| acked.send != lost);
        }
    }

    /// Notes that a producer retried a batch. `first` is the first send in the batch, and `records`
    /// is the number of records in it.
    pub(in crate::check) fn retry_batch(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        first: SendId,
        records: u32,
    ) {
        self.retrying_producers.insert(event.process);
        self.resend_batch(event, partition, (first, records), ResendCause::WithoutIdempotence);
    }

    /// Notes that a producer abandoned a record without knowing whether it was stored.
    pub(in crate::check) fn abandon_send(&mut self, event: &Event, partition: TopicPartition) {
        let key = (event.process, partition);
        self.abandoned.insert(key);
        if self.out_of_order.contains(&key) {
            self.resend_pending(key, ResendCause::AfterOutOfOrder, event.step);
        }
    }

    /// Notes that a transactional producer abandoned a batch that may still be stored. The
    /// producer's pending batches can take over the sequence numbers of that batch, so the broker
    /// cannot recognize their earlier attempts.
    pub(in crate::check) fn renumber(&mut self, event: &Event, partition: TopicPartition) {
        self.renumbered.insert((event.process, partition), event.step);
        self.resend_pending((event.process, partition), ResendCause::Renumbered, event.step);
    }

    /// Notes that a producer has a new epoch, in which its sequence numbers start at 0. If a leader
    /// stored a later batch before an earlier one, the producer resends both in the new epoch, so
    /// the later batch is stored twice.
    pub(in crate::check) fn begin_epoch(&mut self, event: &Event, ledger: &Ledger) {
        self.renumbered.retain(|(owner, _), _| *owner != event.process);
        for key in self.queues_of(event.process) {
            let Some(queue) = self.queues.get(&key) else { continue };
            if let Some(first_stored) =
                queue.overtaking_send().filter(|_| self.out_of_order.contains(&key))
            {
                self.resent_after_later.insert(key, (first_stored, event.step));
            }
            if ledger.partition(key.1).is_some_and(|ledger| queue.is_reordered(ledger)) {
                self.resend_pending(key, ResendCause::AfterOutOfOrder, event.step);
            }
        }
    }

    fn queues_of(&self, producer: ProcessId) -> Vec<(ProcessId, TopicPartition)> {
        self.queues.keys().filter(|(owner, _)| *owner == producer).copied().collect()
    }

    /// Returns the step at which the producer may have renumbered its batches for this partition in
    /// its current epoch.
    pub(in crate::check) fn renumbered_at(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
    ) -> Option<Step> {
        self.renumbered.get(&(producer, partition)).copied()
    }

    /// Notes that an idempotent producer retried an out-of-order batch. If the producer abandoned
    /// an earlier batch, the retry uses a new epoch (KIP-360). The broker then cannot recognize a
    /// delayed earlier attempt as the same batch.
    pub(in crate::check) fn retry_out_of_order(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        first: SendId,
        records: u32,
    ) {
        self.out_of_order.insert((event.process, partition));
        if self.abandoned.contains(&(event.process, partition)) {
            self.resend_batch(event, partition, (first, records), ResendCause::AfterExpiry);
        }
    }

    fn resend_batch(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        (first, records): (SendId, u32),
        cause: ResendCause,
    ) {
        let Some(queue) = self.queues.get(&(event.process, partition)) else { return };
        let from = queue.sends.partition_point(|send| send.id < first);
        for send in queue.sends.iter().skip(from).take(records as usize) {
            self.digests.entry(partition, send.digest).note_resend(cause, event.step);
        }
    }

    /// Notes that the network duplicated the request from step `sent`, which may have contained any
    /// send that was pending then.
    pub(in crate::check) fn mark_producer_retried(&mut self, event: &Event, sent: Step) {
        self.retrying_producers.insert(event.process);
        for key in self.queues_of(event.process) {
            self.resend_pending(key, ResendCause::WithoutIdempotence, event.step);
            // With acks=0, a send completes as soon as its request is written.
            let completed = self
                .queues
                .get(&key)
                .into_iter()
                .flat_map(|queue| queue.sends.iter().rev())
                .filter(|send| !send.is_pending);
            for send in completed.take_while(|send| send.completed_at > sent) {
                self.digests
                    .entry(key.1, send.digest)
                    .note_resend(ResendCause::WithoutIdempotence, event.step);
            }
        }
    }

    fn resend_pending(&mut self, key: (ProcessId, TopicPartition), cause: ResendCause, step: Step) {
        for send in self.queues.get(&key).into_iter().flat_map(PartitionSends::pending) {
            self.digests.entry(key.1, send.digest).note_resend(cause, step);
        }
    }

    /// Returns the step at which the producer started a new epoch to resend `send`, if a leader had
    /// accepted a later send as the producer's first one.
    pub(in crate::check) fn resent_after_later(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
        send: SendId,
    ) -> Option<Step> {
        self.resent_after_later
            .get(&(producer, partition))
            .filter(|(first_stored, _)| send < *first_stored)
            .map(|(_, step)| *step)
    }

    /// Returns the step of the producer's oldest pending send, if that send precedes the record
    /// with this digest.
    pub(in crate::check) fn pending_before(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
        digest: Digest,
    ) -> Option<Step> {
        let queue = self.queues.get(&(producer, partition))?;
        let (oldest, later) = queue.sends.get(queue.first_pending..)?.split_first()?;
        later.iter().any(|send| send.digest == digest).then_some(oldest.step)
    }

    /// Drops the pending sends of a producer that has terminated. After a restart, the producer
    /// numbers its sends from 1 again.
    pub(in crate::check) fn abandon(&mut self, producer: ProcessId) {
        self.queues.retain(|(owner, _), _| *owner != producer);
        self.moved.retain(|(owner, _), _| *owner != producer);
        self.resent_after_later.retain(|(owner, _), _| *owner != producer);
    }

    /// Returns the oldest pending send of each producer and partition.
    pub(in crate::check) fn oldest_pending(
        &self,
    ) -> impl Iterator<Item = (ProcessId, TopicPartition, &TrackedSend)> {
        self.queues.iter().filter_map(|((producer, partition), queue)| {
            Some((*producer, *partition, queue.pending().next()?))
        })
    }
}

impl PartitionSends {
    /// Returns whether a replica's log contains a pending send although it lacks the first pending
    /// send.
    fn is_reordered(&self, ledger: &PartitionLedger) -> bool {
        let mut pending = self.pending().map(|send| &send.digest);
        let Some(first) = pending.next() else { return false };
        let later: SortedSet<Digest> = pending.copied().collect();
        // The pending sends can only follow the last acknowledged one.
        let from = self.acknowledged.last().map_or(Offset::ZERO, |acked| acked.offset.next());
        ledger.replicas().iter().any(|replica| {
            let mut stored = (from.0..replica.end().0)
                .filter_map(|offset| ledger.entry(replica, Offset(offset)));
            stored
                .find(|entry| entry.digest == *first || later.contains(&entry.digest))
                .is_some_and(|entry| entry.digest != *first)
        })
    }

    /// Returns the first acknowledged send, if a pending send precedes it.
    fn overtaking_send(&self) -> Option<SendId> {
        let first = self.acknowledged.first()?.send;
        (self.pending().next()?.id < first).then_some(first)
    }

    fn close(&mut self, send: SendId, step: Step) {
        let index = self.sends.binary_search_by_key(&send, |send| send.id).ok();
        if let Some(send) = index.and_then(|index| self.sends.get_mut(index)) {
            (send.is_pending, send.completed_at) = (false, step);
        }
        while self.sends.get(self.first_pending).is_some_and(|send| !send.is_pending) {
            self.first_pending += 1;
        }
    }

    fn pending(&self) -> impl Iterator<Item = &TrackedSend> {
        self.sends.iter().skip(self.first_pending).filter(|send| send.is_pending)
    }

    /// Inserts an acknowledged send in send order, unless it is already present.
    fn insert(&mut self, acked: AcknowledgedSend) -> Result<usize, Reordering> {
        let position = self.acknowledged.partition_point(|earlier| earlier.send < acked.send);
        if self.acknowledged.get(position).is_none_or(|existing| existing.send != acked.send) {
            self.acknowledged.insert(position, acked);
        }
        let before =
            position.checked_sub(1).and_then(|index| self.acknowledged.get(index)).copied();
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
