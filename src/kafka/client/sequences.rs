//! Assigns sequence numbers to an idempotent producer's batches (KIP-98).
//!
//! A broker appends a batch only if its base sequence directly follows the last sequence number
//! that the broker stored for the producer. A retried batch is therefore stored only once, and
//! batches cannot be reordered even with five requests in flight.
//!
//! If a batch fails permanently, it can leave a gap in the sequence numbers. The producer then
//! bumps its epoch, which restarts the sequence numbers at 0 (KIP-360).
//!
//! Invariant: a transmitted batch keeps its sequence numbers. It is renumbered only after an epoch
//! bump or, within a transaction, to fill the gap left by a rejected batch.
//!
//! Source: Kafka's `TransactionManager` and `TxnPartitionEntry`.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::accumulator::Accumulator;
use super::batch::{BatchKey, ProducerBatch};
use super::queue_id::QueueId;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, ProducerFacts};
use tribunal_model::ids::{ProducerEpoch, ProducerIdentity, Sequence};

/// The sequence number state of one partition, including its unfinished batches and the next
/// sequence number.
#[derive(Clone, Debug, Default)]
struct PartitionSequences {
    identity: Option<ProducerIdentity>,
    next: Sequence,
    last_acknowledged: Option<Sequence>,
    /// The unfinished batches, in sequence order.
    unfinished: Vec<BatchKey>,
    /// The first sequence number after a batch that expired and may or may not have been stored.
    /// New batches wait until the producer knows whether there is a gap before this sequence
    /// number.
    unresolved: Option<Sequence>,
}

impl PartitionSequences {
    /// Returns the sequence number that follows the last acknowledged sequence number.
    fn expected(&self) -> Sequence {
        self.last_acknowledged.map_or(Sequence::FIRST, |last| last.plus(1))
    }

    /// Closes the gap left by a failed batch by subtracting `records` from the sequence numbers of
    /// all batches from index `from` onward (Kafka's
    /// `TxnPartitionEntry.adjustSequencesDueToFailedBatch`).
    fn close_gap(&mut self, from: usize, records: u32, accumulator: &mut Accumulator) {
        self.next = self.next.minus(records);
        for key in self.unfinished.iter().skip(from) {
            let batch = accumulator.batch(*key).expect("an open batch is unfinished");
            let producer = batch.producer.expect("an open batch has a sequence number");
            batch.set_producer(ProducerFacts {
                base_sequence: producer.base_sequence.minus(records),
                ..producer
            });
            batch.is_renumbered = true;
        }
    }
}

/// The reason why a batch is not retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BatchFailure {
    /// A broker rejected the batch.
    Rejected,
    /// The batch has reached the retry limit set by `retries`.
    Exhausted,
    /// The batch exceeded `delivery.timeout.ms`.
    Expired,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Sequences {
    identity: Option<ProducerIdentity>,
    partitions: SortedMap<QueueId, PartitionSequences>,
    /// The partitions that need an epoch bump.
    needs_epoch_bump: SortedSet<QueueId>,
    /// Whether the producer is transactional, in which case the transaction coordinator assigns its
    /// epochs.
    is_transactional: bool,
    /// The first sequence number in each partition, which applies until the producer's epoch
    /// changes.
    first: Sequence,
}

impl Sequences {
    pub(super) fn starting_at(first: Sequence) -> Self {
        Self { first, ..Self::default() }
    }

    pub(super) fn transactional() -> Self {
        Self { is_transactional: true, ..Self::default() }
    }

    /// Sets the producer ID and epoch for the next transaction. All batches from the previous
    /// transaction must have finished.
    pub(super) fn begin_epoch(&mut self, identity: ProducerIdentity, cx: &mut Context<'_>) {
        self.identity = Some(identity);
        self.needs_epoch_bump.clear();
        self.partitions.clear();
        cx.emit(ClientFact::ProducerIdSet { id: identity.id, epoch: identity.epoch });
    }

    /// Returns whether the current transaction has a sequence gap that later batches cannot fill.
    pub(super) fn has_gap(&mut self) -> bool {
        self.resolve();
        self.is_transactional && !std::mem::take(&mut self.needs_epoch_bump).is_empty()
    }

    pub(super) fn identity(&self) -> Option<ProducerIdentity> {
        self.identity
    }

    pub(super) fn set_identity(
        &mut self,
        identity: ProducerIdentity,
        accumulator: &mut Accumulator,
        cx: &mut Context<'_>,
    ) {
        if !self.partitions.is_empty() {
            self.first = Sequence::FIRST;
        }
        self.identity = Some(identity);
        cx.emit(ClientFact::ProducerIdSet { id: identity.id, epoch: identity.epoch });
        self.renumber_after_bump(accumulator);
    }

    /// Returns whether the first batch in a partition's queue may be sent now.
    pub(super) fn may_send(
        &self,
        partition: QueueId,
        key: BatchKey,
        batch: &ProducerBatch,
    ) -> bool {
        if self.identity.is_none() {
            return false;
        }
        let Some(sequences) = self.partitions.get(&partition) else { return true };
        if batch.producer.is_some() {
            // Only the retry with the lowest sequence number can succeed, so later batches wait for
            // it.
            return sequences.unfinished.first().is_none_or(|first| *first == key);
        }
        // The first batch of a new epoch must not be stored before the remaining batches of the old
        // epoch.
        let is_between_epochs =
            !sequences.unfinished.is_empty() && sequences.identity != self.identity;
        !is_between_epochs && sequences.unresolved.is_none()
    }

    /// Assigns the next sequence numbers to a batch that does not have any yet.
    pub(super) fn assign_sequences(
        &mut self,
        partition: QueueId,
        key: BatchKey,
        batch: &mut ProducerBatch,
    ) {
        let Some(identity) = self.identity.filter(|_| batch.producer.is_none()) else { return };
        let sequences = self.partitions.entry(partition).or_default();
        assert!(sequences.unresolved.is_none(), "a new batch must wait for unresolved sequences");
        if sequences.identity != Some(identity) {
            assert!(
                sequences.unfinished.is_empty(),
                "a new epoch must wait for the batches of the old epoch"
            );
            let (next, last_acknowledged) =
                (self.first, (self.first != Sequence::FIRST).then(|| self.first.previous()));
            *sequences = PartitionSequences {
                identity: Some(identity),
                next,
                last_acknowledged,
                ..PartitionSequences::default()
            };
        }
        batch.set_producer(ProducerFacts {
            id: identity.id,
            epoch: identity.epoch,
            base_sequence: sequences.next,
        });
        sequences.next = sequences.next.plus(batch.record_count());
        assert!(sequences.unfinished.last() != Some(&key), "a retry must keep its sequence number");
        sequences.unfinished.push(key);
    }

    /// Takes back the sequence numbers of a batch whose first request was never transmitted. Call
    /// this method for the newest batch first.
    ///
    /// Kafka numbers a batch only when the connection is ready, so a batch that expires during an
    /// outage leaves no gap. The simulator numbers a batch before it connects.
    pub(super) fn release_unsent(
        &mut self,
        partition: QueueId,
        key: BatchKey,
        accumulator: &mut Accumulator,
    ) {
        let Some(sequences) = self.partitions.get_mut(&partition) else { return };
        let Some(batch) = accumulator.batch(key) else {
            // The batch expired during the connection attempt, so new batches must wait for an
            // epoch bump.
            sequences.unresolved.get_or_insert(sequences.next);
            return;
        };
        let records = batch.record_count();
        let is_newest = batch
            .producer
            .is_some_and(|producer| producer.base_sequence.plus(records) == sequences.next);
        // The parts of a split batch have the sequence numbers of a batch that was transmitted.
        if batch.attempts == 0
            && !batch.is_split
            && is_newest
            && sequences.unfinished.pop_if(|last| *last == key).is_some()
        {
            batch.producer = None;
            sequences.next = sequences.next.minus(records);
        }
        accumulator.sort_queue(partition, &sequences.unfinished);
    }

    /// Returns a partition's unfinished batches in sequence order.
    pub(super) fn unfinished(&self, partition: QueueId) -> &[BatchKey] {
        self.partitions.get(&partition).map_or(&[], |sequences| &sequences.unfinished)
    }

    /// Replaces a batch with the `parts` that it was split into, which reuse its sequence numbers.
    pub(super) fn replace(&mut self, partition: QueueId, key: BatchKey, parts: &[BatchKey]) {
        let Some(sequences) = self.partitions.get_mut(&partition) else { return };
        if let Some(index) = sequences.unfinished.iter().position(|unfinished| *unfinished == key) {
            sequences.unfinished.splice(index..=index, parts.iter().copied());
        }
    }

    /// Marks a batch as stored by the broker. The batch may already have expired on the producer.
    pub(super) fn acknowledge(
        &mut self,
        partition: QueueId,
        key: BatchKey,
        producer: ProducerFacts,
        last: Sequence,
    ) {
        let Some(sequences) = self.partitions.get_mut(&partition) else { return };
        sequences.unfinished.retain(|unfinished| *unfinished != key);
        let is_current =
            sequences.identity == Some(ProducerIdentity { id: producer.id, epoch: producer.epoch });
        if is_current && sequences.last_acknowledged.is_none_or(|previous| previous < last) {
            sequences.last_acknowledged = Some(last);
        }
    }

    /// Returns whether a rejected batch should be retried, and requests an epoch bump if the retry
    /// needs one.
    pub(super) fn should_retry(
        &mut self,
        partition: QueueId,
        batch: &ProducerBatch,
        code: ErrorCode,
    ) -> bool {
        let (Some(producer), true) = (batch.producer, code == ErrorCode::OutOfOrderSequenceNumber)
        else {
            return code.is_retriable();
        };
        let Some(sequences) = self.partitions.get(&partition) else { return true };
        let is_next = producer.base_sequence == sequences.expected();
        match sequences.unresolved {
            // An earlier batch was also rejected and will be retried first.
            None if batch.is_renumbered || !is_next => {}
            // A transactional producer cannot recover from a sequence gap, because it gets a new
            // epoch only after the transaction ends.
            _ if self.is_transactional => return false,
            Some(unresolved) if unresolved != producer.base_sequence => {}
            _ => {
                self.needs_epoch_bump.insert(partition);
            }
        }
        true
    }

    /// Updates the sequence state after a batch has failed permanently.
    pub(super) fn fail(
        &mut self,
        partition: QueueId,
        key: BatchKey,
        batch: &ProducerBatch,
        reason: BatchFailure,
        accumulator: &mut Accumulator,
    ) {
        let Some(producer) = batch.producer else { return };
        let Some(sequences) = self.partitions.get_mut(&partition) else { return };
        let index = sequences.unfinished.iter().position(|unfinished| *unfinished == key);
        sequences.unfinished.retain(|unfinished| *unfinished != key);
        // Check whether an earlier attempt has already failed.
        let was_retried = batch.attempts > u32::from(batch.is_in_flight);
        match reason {
            // A transactional producer cannot bump its own epoch, so later batches take over the
            // failed batch's sequence numbers. Without renumbering, the broker would reject the
            // later batches, which must complete before the transaction can end.
            BatchFailure::Rejected if self.is_transactional => {
                sequences.close_gap(
                    index.unwrap_or(sequences.unfinished.len()),
                    batch.record_count(),
                    accumulator,
                );
            }
            // The failed batch leaves a sequence gap, so the broker would reject every later batch.
            BatchFailure::Rejected => {
                self.needs_epoch_bump.insert(partition);
            }
            BatchFailure::Expired if was_retried => {
                let next = producer.base_sequence.plus(batch.record_count());
                sequences.unresolved =
                    Some(sequences.unresolved.map_or(next, |previous| previous.max(next)));
            }
            // The broker may have stored the batch. The response to the next batch will show
            // whether there is a gap in the sequence numbers.
            BatchFailure::Expired | BatchFailure::Exhausted => {}
        }
    }

    /// Checks for sequence gaps in the partitions where a batch expired and may or may not have
    /// been stored. Once a partition's other batches have completed, the producer can tell whether
    /// its sequence numbers have a gap.
    fn resolve(&mut self) {
        for (partition, sequences) in &mut self.partitions {
            if sequences.unresolved.is_none() || !sequences.unfinished.is_empty() {
                continue;
            }
            sequences.unresolved = None;
            // If a later batch was acknowledged, the broker must also have stored the expired
            // batch. Otherwise the producer assumes a gap.
            if sequences.expected() != sequences.next {
                self.needs_epoch_bump.insert(*partition);
            }
        }
    }

    /// Bumps the producer epoch if any partition has a sequence gap. Returns whether any batches
    /// may have been unblocked.
    pub(super) fn bump_epoch_if_needed(
        &mut self,
        accumulator: &mut Accumulator,
        cx: &mut Context<'_>,
    ) -> bool {
        let had_unresolved =
            self.partitions.values().any(|sequences| sequences.unresolved.is_some());
        self.resolve();
        let Some(identity) = self.identity.filter(|_| !self.needs_epoch_bump.is_empty()) else {
            return had_unresolved;
        };
        // The producer epoch is limited to 15 bits, so the producer needs a new producer ID when
        // the epoch reaches its maximum.
        if identity.epoch.0 >= i16::MAX.cast_unsigned() {
            self.identity = None;
            return true;
        }
        self.set_identity(
            ProducerIdentity { epoch: ProducerEpoch(identity.epoch.0 + 1), ..identity },
            accumulator,
            cx,
        );
        true
    }

    /// Renumbers the unfinished batches of each partition that has a sequence gap, starting at
    /// sequence 0 of the current epoch.
    fn renumber_after_bump(&mut self, accumulator: &mut Accumulator) {
        let Some(identity) = self.identity else { return };
        for partition in std::mem::take(&mut self.needs_epoch_bump) {
            let sequences = self.partitions.entry(partition).or_default();
            let mut next = Sequence::FIRST;
            for key in &sequences.unfinished {
                let batch = accumulator.batch(*key).expect("an open batch is unfinished");
                batch.set_producer(ProducerFacts {
                    id: identity.id,
                    epoch: identity.epoch,
                    base_sequence: next,
                });
                batch.is_renumbered = true;
                next = next.plus(batch.record_count());
            }
            let unfinished = std::mem::take(&mut sequences.unfinished);
            *sequences = PartitionSequences {
                identity: Some(identity),
                next,
                unfinished,
                ..PartitionSequences::default()
            };
        }
    }
}
