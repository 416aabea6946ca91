//! Compares the sends in the history with the committed log and the polls, and notes why
//! records were resent.

use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

use super::snapshots::ProducerSnapshots;
use crate::check::shared::digests::{DigestTable, ResendCause, SendCounts};
use crate::check::shared::ledger::{CommitAdvance, Ledger, PartitionLedger};
use crate::check::shared::replica_log::{ComparedRecord, ReplicaLog};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, Fact, PollFacts};
use tribunal_model::ids::{Digest, Offset, ProcessId, ProducerId, SendId, Step, TopicPartition};
use tribunal_trace::history::{EventTime, History, Sends, TrackedSend};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ClientSends {
    /// The acknowledged sends of each running producer to each partition, in send order.
    acknowledged: SortedMap<(ProcessId, TopicPartition), Vec<AcknowledgedSend>>,
    /// The number of sends to each partition, summed over all producers.
    by_partition: SortedMap<TopicPartition, u64>,
    pub(in crate::check) digests: DigestTable,
    /// The non-idempotent producers that retried a send or had a request duplicated by the network.
    pub(in crate::check) retrying_producers: SortedSet<ProcessId>,
    /// The producers that have split an oversized batch.
    pub(in crate::check) splitting_producers: SortedSet<ProcessId>,
    /// The sends that were queued before their topic was deleted and were then redirected to the
    /// recreated topic.
    moved: SortedMap<(ProcessId, SendId), EventTime>,
    /// The producer and partition of each send that was abandoned with an unknown outcome, and
    /// the time of the latest one.
    abandoned: SortedMap<(ProcessId, TopicPartition), Instant>,
    /// The latest ID of each producer, and the time at which its current epoch began.
    epochs: SortedMap<ProcessId, (ProducerId, Instant)>,
    /// The producer and partition of each idempotent batch that was rejected as out of order and
    /// then retried.
    out_of_order: SortedSet<(ProcessId, TopicPartition)>,
    /// The producers whose first stored batch overtook earlier batches, which they then resend in a
    /// new epoch. Each value holds the first stored send and the step at which the epoch started.
    resent_after_later: SortedMap<(ProcessId, TopicPartition), (SendId, Step)>,
    /// The step at which a producer abandoned a transactional batch with an unknown outcome, while
    /// it still uses that batch's epoch.
    renumbered: SortedMap<(ProcessId, TopicPartition), Step>,
    /// The step at which a former leader rejected a batch as out of order, by the step of the
    /// request.
    stale_rejections: SortedMap<(Step, TopicPartition), Step>,
    /// The requests in which any leader rejected a batch as out of order, with that leader.
    rejected_requests: SortedMap<(Step, TopicPartition), ProcessId>,
    pub(in crate::check) snapshots: ProducerSnapshots,
    /// The sends that were pending when such a rejection started a new epoch, with its step.
    after_stale_rejection: SortedMap<(ProcessId, SendId), Step>,
    /// The first send of each idempotent batch that was retried after an error other than
    /// OUT_OF_ORDER_SEQUENCE_NUMBER, so that an earlier attempt may be stored.
    possibly_stored: SortedSet<(ProcessId, SendId)>,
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
    /// The producer that last sent the record.
    pub(in crate::check) producer: Option<ProcessId>,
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
    /// Counts a send, and returns the number of sends to the partition.
    pub(in crate::check) fn count(&mut self, partition: TopicPartition) -> u64 {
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
    ) {
        self.moved.insert((event.process, send), event.into());
        self.count(to);
    }

    /// Returns the event at which a pending send was queued for its current partition.
    pub(in crate::check) fn queued(&self, send: &TrackedSend) -> EventTime {
        self.moved.get(&(send.producer, send.id)).copied().unwrap_or(send.sent)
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
            .map(|time| time.step)
    }

    /// Adds an acknowledged send and compares its offset with those of the previous and the next
    /// acknowledged send. Returns the number of comparisons. Returns an error if an adjacent send
    /// is out of order and its record is still in a replica's log.
    pub(in crate::check) fn acknowledge(
        &mut self,
        index: &Sends,
        producer: ProcessId,
        ledger: &PartitionLedger,
        acked: AcknowledgedSend,
    ) -> Result<usize, Reordering> {
        // Once every send has completed and the last one has succeeded, earlier failures no longer
        // cause resends.
        let key = (producer, ledger.partition);
        if !(self.abandoned.is_empty() && self.out_of_order.is_empty())
            && index.pending(producer, ledger.partition).next().is_none()
        {
            self.abandoned.remove(&key);
            self.out_of_order.remove(&key);
        }
        let acknowledged = self.acknowledged.entry(key).or_default();
        loop {
            let Reordering { first, second } = match insert(acknowledged, acked) {
                Err(reordering) => reordering,
                outcome @ Ok(_) => return outcome,
            };
            // If no log contains the adjacent record, that record was lost and its offset may have
            // been reused.
            let neighbor = if first.send == acked.send { second } else { first };
            if ledger.replicas().iter().any(|replica| is_stored(ledger, replica, neighbor)) {
                return Err(Reordering { first, second });
            }
            acknowledged.retain(|acked| acked.send != neighbor.send);
        }
    }

    /// Counts the records of a poll. Returns the first record that was never sent or was read more
    /// often than it was sent.
    pub(in crate::check) fn read(
        &mut self,
        index: &Sends,
        poll: &PollFacts,
    ) -> Option<ForeignRecord> {
        let mut foreign = None;
        for record in &poll.records {
            let sent_and_read = match index.content(poll.partition, record.digest) {
                None => None,
                Some(content) => {
                    let (sent, counts) = (content.times_sent(), self.digests.entry(content));
                    counts.note_read(record.offset);
                    let SendCounts { read, resend, .. } = *counts;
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
        records: &History,
        ledger: &PartitionLedger,
        commit: &CommitAdvance,
        step: Step,
    ) -> StoredCounts {
        let index = &records.sends;
        let mut stored = StoredCounts::default();
        for offset in (commit.from.0..commit.to.0).map(Offset) {
            let Some(entry) = ledger.committed(offset) else { break };
            let Some(content) = index.content(ledger.partition, entry.digest) else { continue };
            let (sent, counts) = (content.times_sent(), self.digests.entry(content));
            counts.stored += 1;
            *if counts.resend.is_some() || counts.stored > sent {
                &mut stored.resent
            } else {
                &mut stored.records
            } += 1;
            if counts.stored <= sent {
                // An identical send that was never stored must not hide a duplicate.
                let own = (sent > 1)
                    .then(|| records.logs.duplicate(ledger.partition, offset, entry.epoch));
                if let Some(duplicate) = own.flatten() {
                    let producer = Some(duplicate.send.producer);
                    stored.duplicates.push(Duplicate { producer, offset, sent: 1, stored: 2 });
                }
                continue;
            }
            let send = index.with_content(ledger.partition, entry.digest).next_back();
            let producer = send.map(|send| send.producer);
            stored.duplicates.push(Duplicate { producer, offset, sent, stored: counts.stored });
            // A replica has no state for removed batches if it reset its log to the leader's log
            // start offset or restarted after compaction. If that replica becomes the leader, it
            // cannot recognize a retry of those batches.
            let resends = counts.resend.map_or(0, |resend| u32::from(resend.times));
            if counts.stored - sent > resends && !ledger.has_earlier_duplicate(offset, entry.digest)
            {
                counts.note_resend(ResendCause::FirstCopyRemoved, step);
                // The producer starts a new epoch with this batch and resends the later in-flight
                // batches in that epoch.
                if let Some(producer) = producer {
                    let key = (producer, ledger.partition);
                    self.resend_pending(index, key, ResendCause::FirstCopyRemoved, step);
                }
            }
        }
        stored
    }

    /// Removes records that were lost from the committed log.
    pub(in crate::check) fn remove_lost(
        &mut self,
        index: &Sends,
        partition: TopicPartition,
        lost: &[ComparedRecord],
    ) {
        for entry in lost {
            if let Some(content) = index.content(partition, entry.digest) {
                let counts = self.digests.entry(content);
                counts.stored = counts.stored.saturating_sub(1);
            }
        }
    }

    /// Counts a retry that can store a batch once more.
    pub(in crate::check) fn count_retry(&mut self, index: &Sends, event: &Event) {
        let Fact::Client(ClientFact::SendRetried { partition, first, records, code }) = event.fact
        else {
            return;
        };
        match code {
            ErrorCode::MessageTooLarge => {
                self.splitting_producers.insert(event.process);
            }
            // A leader returns these errors only before it appends the batch.
            ErrorCode::NotEnoughReplicas | ErrorCode::OutOfOrderSequenceNumber => {}
            _ => {
                for send in batch(index, event.process, partition, first, records) {
                    if let Some(content) = index.content(partition, send.digest) {
                        self.digests.entry(content).ambiguous_retries += 1;
                    }
                }
            }
        }
    }

    /// Returns the later sends of a producer that were acknowledged at lower offsets than `late`.
    pub(in crate::check) fn overtaking(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
        late: AcknowledgedSend,
    ) -> impl Iterator<Item = &AcknowledgedSend> {
        let all = self.acknowledged.get(&(producer, partition)).into_iter().flatten();
        all.rev()
            .take_while(move |it| it.send > late.send)
            .filter(move |it| it.offset < late.offset)
    }

    /// Notes that a producer retried a batch. `first` is the first send in the batch, and `records`
    /// is the number of records in it.
    pub(in crate::check) fn retry_batch(
        &mut self,
        index: &Sends,
        event: &Event,
        partition: TopicPartition,
        first: SendId,
        records: u32,
    ) {
        self.retrying_producers.insert(event.process);
        self.resend_batch(
            index,
            event,
            partition,
            (first, records),
            (ResendCause::WithoutIdempotence, event.step),
        );
    }

    /// Notes that a broker rejected a batch as out of order. A former leader does so if only its
    /// successor has the previous batch.
    pub(in crate::check) fn reject_out_of_order(
        &mut self,
        event: &Event,
        ledger: &PartitionLedger,
    ) {
        self.rejected_requests.insert((event.trail.origin, ledger.partition), event.process);
        let epoch = ledger.replica(event.process).and_then(|replica| replica.leader_epoch);
        if epoch.zip(ledger.facts.as_ref()).is_some_and(|(epoch, facts)| {
            epoch < facts.epoch && facts.leader.map(ProcessId::Broker) != Some(event.process)
        }) {
            self.stale_rejections.insert((event.trail.origin, ledger.partition), event.step);
        }
    }

    /// Notes that an idempotent producer retried a batch. A former leader's rejection starts a new
    /// epoch (`TransactionManager.canRetry`), although the current leader can still store an attempt
    /// from the old epoch.
    pub(in crate::check) fn retry_idempotent(
        &mut self,
        index: &Sends,
        event: &Event,
        partition: TopicPartition,
        (first, records): (SendId, u32),
        code: ErrorCode,
    ) {
        let key = (event.process, first);
        if code != ErrorCode::OutOfOrderSequenceNumber {
            self.possibly_stored.insert(key);
        }
        if let Some(rejected) = self.after_stale_rejection.remove(&key)
            && self.possibly_stored.contains(&key)
        {
            let cause = (ResendCause::AfterStaleRejection, rejected);
            self.resend_batch(index, event, partition, (first, records), cause);
        }
    }

    /// Returns the step at which `leader` loaded a snapshot from after the record of `send` and a later
    /// record of the same producer. A producer snapshot describes only the last batch.
    pub(in crate::check) fn forgotten_at(
        &self,
        index: &Sends,
        send: &TrackedSend,
        ledger: &PartitionLedger,
        leader: ProcessId,
    ) -> Option<Step> {
        let (loaded, end) = self.snapshots.loaded((leader, ledger.partition))?;
        let replica = ledger.replica(leader)?;
        let entries =
            (replica.start.0..end.0).rev().filter_map(|it| ledger.entry(replica, Offset(it)));
        let own = entries.filter(|entry| {
            index
                .with_content(ledger.partition, entry.digest)
                .any(|it| it.producer == send.producer)
        });
        own.skip(1).any(|entry| entry.digest == send.digest).then_some(loaded)
    }

    /// Notes that a producer abandoned a record without knowing whether it was stored.
    pub(in crate::check) fn abandon_send(&mut self, event: &Event, partition: TopicPartition) {
        self.abandoned.insert((event.process, partition), event.at);
    }

    /// Notes that a transactional producer abandoned a batch that may still be stored. The
    /// producer's pending batches can take over the sequence numbers of that batch, so the broker
    /// cannot recognize their earlier attempts.
    pub(in crate::check) fn renumber(
        &mut self,
        index: &Sends,
        event: &Event,
        partition: TopicPartition,
    ) {
        self.renumbered.insert((event.process, partition), event.step);
        self.resend_pending(index, (event.process, partition), ResendCause::Renumbered, event.step);
    }

    pub(in crate::check) fn end_renumbering(&mut self, producer: ProcessId) {
        self.renumbered.retain(|(owner, _), _| *owner != producer);
    }

    /// Notes that a producer has a new epoch, in which its sequence numbers start at 0. If a leader
    /// stored a later batch before an earlier one, the producer resends both in the new epoch, so
    /// the later batch is stored twice.
    pub(in crate::check) fn begin_epoch(
        &mut self,
        index: &Sends,
        event: &Event,
        id: ProducerId,
        ledger: &Ledger,
    ) {
        // A new epoch follows a timeout at once, unless the epochs are exhausted. The producer then
        // has to request a new ID.
        let replaced = self.epochs.insert(event.process, (id, event.at));
        let exhausted = replaced.filter(|(former, _)| *former != id);
        let is_cause = |abandoned: &Instant| {
            *abandoned == event.at || exhausted.is_some_and(|(_, since)| *abandoned > since)
        };
        self.end_renumbering(event.process);
        for oldest in index.oldest_pending().filter(|send| send.producer == event.process) {
            let key = (oldest.producer, oldest.partition);
            let acknowledged = self.acknowledged.get(&key).map_or(&[][..], Vec::as_slice);
            // Only a leader without the producer's earlier records accepts a later batch first.
            let (earlier, later) =
                acknowledged.split_at(acknowledged.partition_point(|it| it.send < oldest.id));
            let is_forgotten = |acked: &AcknowledgedSend| {
                ledger.partition(key.1).is_some_and(|log| {
                    log.newest_leader
                        .and_then(|(leader, _)| log.replica(leader))
                        .is_some_and(|replica| acked.offset < replica.start)
                })
            };
            if let Some(first) = later.first()
                && earlier.last().is_none_or(is_forgotten)
                && self.out_of_order.contains(&key)
            {
                self.resent_after_later.insert(key, (first.send, event.step));
            }
            // The pending sends can only follow the last acknowledged one.
            let from = acknowledged.last().map_or(Offset::ZERO, |acked| acked.offset.next());
            // A leader that has accepted later batches can reject a retry until that batch expires.
            let is_rejected = self.out_of_order.contains(&key) && self.abandoned.contains_key(&key);
            if (is_rejected && !later.is_empty())
                || ledger.partition(key.1).is_some_and(|it| is_overtaken(index, oldest, it, from))
            {
                self.resend_pending(index, key, ResendCause::AfterOutOfOrder, event.step);
            } else if self.abandoned.get(&key).is_some_and(is_cause) {
                self.resend_pending(index, key, ResendCause::AfterTimeout, event.step);
            } else if is_rejected {
                self.resend_pending(index, key, ResendCause::AfterExpiry, event.step);
            } else if let Some(leader) = self.rejected_requests.get(&(event.trail.origin, key.1))
                && let Some(log) = ledger.partition(key.1)
                && let Some(restart) = self.forgotten_at(index, oldest, log, *leader)
            {
                self.resend_pending(index, key, ResendCause::AfterRestart, restart);
            } else if let Some(rejected) = self.stale_rejections.get(&(event.trail.origin, key.1)) {
                for send in index.pending(key.0, key.1) {
                    self.after_stale_rejection.insert((key.0, send.id), *rejected);
                }
            } else if self.abandoned.contains_key(&key)
                && self.rejected_requests.contains_key(&(event.trail.origin, key.1))
            {
                // The first rejection starts the new epoch before any retry reports it.
                self.resend_pending(index, key, ResendCause::AfterExpiry, event.step);
            }
        }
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
        index: &Sends,
        event: &Event,
        partition: TopicPartition,
        first: SendId,
        records: u32,
    ) {
        self.out_of_order.insert((event.process, partition));
        if self.abandoned.contains_key(&(event.process, partition)) {
            let cause = (ResendCause::AfterExpiry, event.step);
            self.resend_batch(index, event, partition, (first, records), cause);
        }
    }

    fn resend_batch(
        &mut self,
        index: &Sends,
        event: &Event,
        partition: TopicPartition,
        (first, records): (SendId, u32),
        (cause, step): (ResendCause, Step),
    ) {
        for send in batch(index, event.process, partition, first, records) {
            self.resend(index, send, cause, step);
        }
    }

    /// Notes that the network duplicated the request from step `sent`, which may have contained any
    /// send that was pending then.
    pub(in crate::check) fn mark_producer_retried(
        &mut self,
        index: &Sends,
        event: &Event,
        sent: Step,
    ) {
        self.retrying_producers.insert(event.process);
        let cause = ResendCause::WithoutIdempotence;
        for oldest in index.oldest_pending().filter(|send| send.producer == event.process) {
            self.resend_pending(index, (oldest.producer, oldest.partition), cause, event.step);
        }
        // With acks=0, a send completes as soon as its request is written.
        for send in index.completed_since(sent).filter(|send| send.producer == event.process) {
            self.resend(index, send, cause, event.step);
        }
    }

    fn resend_pending(
        &mut self,
        index: &Sends,
        key: (ProcessId, TopicPartition),
        cause: ResendCause,
        step: Step,
    ) {
        index.pending(key.0, key.1).for_each(|send| self.resend(index, send, cause, step));
    }

    fn resend(&mut self, index: &Sends, send: &TrackedSend, cause: ResendCause, step: Step) {
        if let Some(content) = index.content(send.partition, send.digest) {
            self.digests.entry(content).note_resend(cause, step);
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

    /// Forgets the sends of a producer that has terminated. After a restart, the producer numbers
    /// its sends from 1 again.
    pub(in crate::check) fn abandon(&mut self, producer: ProcessId) {
        self.acknowledged.retain(|(owner, _), _| *owner != producer);
        self.after_stale_rejection.retain(|(owner, _), _| *owner != producer);
        self.possibly_stored.retain(|(owner, _)| *owner != producer);
        self.moved.retain(|(owner, _), _| *owner != producer);
        self.resent_after_later.retain(|(owner, _), _| *owner != producer);
    }
}

/// Returns the sends in the batch that starts with `first`.
fn batch(
    index: &Sends,
    producer: ProcessId,
    partition: TopicPartition,
    first: SendId,
    records: u32,
) -> impl Iterator<Item = &TrackedSend> {
    let is_own = move |it: &&TrackedSend| (it.producer, it.partition) == (producer, partition);
    let from = index.all().iter().rposition(|send| send.id == first && is_own(&send));
    index.all().iter().skip(from.unwrap_or(usize::MAX)).filter(is_own).take(records as usize)
}

/// Returns whether a replica's log contains a pending send at or above `from` although it lacks the
/// `oldest` pending send.
fn is_overtaken(
    index: &Sends,
    oldest: &TrackedSend,
    ledger: &PartitionLedger,
    from: Offset,
) -> bool {
    let pending: SortedSet<Digest> =
        index.pending(oldest.producer, oldest.partition).map(|send| send.digest).collect();
    ledger.replicas().iter().any(|replica| {
        let mut stored =
            (from.0..replica.end().0).filter_map(|offset| ledger.entry(replica, Offset(offset)));
        stored.find(|it| pending.contains(&it.digest)).is_some_and(|it| it.digest != oldest.digest)
    })
}

/// Inserts an acknowledged send in send order, unless it is already present.
fn insert(sends: &mut Vec<AcknowledgedSend>, acked: AcknowledgedSend) -> Result<usize, Reordering> {
    let position = sends.partition_point(|earlier| earlier.send < acked.send);
    if sends.get(position).is_none_or(|existing| existing.send != acked.send) {
        sends.insert(position, acked);
    }
    let before = position.checked_sub(1).and_then(|index| sends.get(index)).copied();
    let after = sends.get(position + 1).copied();
    if let Some(first) = before.filter(|earlier| earlier.offset >= acked.offset) {
        return Err(Reordering { first, second: acked });
    }
    if let Some(second) = after.filter(|later| later.offset <= acked.offset) {
        return Err(Reordering { first: acked, second });
    }
    Ok(usize::from(before.is_some()) + usize::from(after.is_some()))
}
