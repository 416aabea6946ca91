//! `producer-sequences`: an idempotent producer's sequence numbers have no gaps in any leader's log.
//!
//! A leader rejects a batch if the preceding batch is missing (KIP-98). A gap would mean that a record is missing although the
//! producer considers it stored. A repeated sequence number would mean a duplicate.
//!
//! The check fails at a `RecordsAppended` event whose first sequence number does not follow the last sequence number of that
//! producer and epoch. A new producer or a new epoch must start at 0. A producer with no batch in the log may continue with its
//! next sequence number if earlier batches were deleted, abandoned or possibly lost.
//!
//! The check is not exercised if no leader has two batches from the same idempotent producer.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckResult, Claim, KafkaFault, Place, Promises, ViolationKind};
use tribunal_model::event::{Acks, ApiKey, BatchFacts, ClientFact, ControllerFact, Fact, LogFact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, ProducerEpoch, ProducerId, Sequence, TopicPartition};

/// The producer batches in one replica's log.
#[derive(Clone, Debug, Default)]
struct Copy {
    /// The producer epoch and next sequence number of each batch, keyed by producer ID and base offset.
    batches: SortedMap<(ProducerId, Offset), (ProducerEpoch, Sequence)>,
    start: Offset,
    end: Offset,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ProducerSequences {
    copies: SortedMap<(ProcessId, TopicPartition), Copy>,
    /// The partitions in which a replica may be missing batches. In these partitions, a producer's first batch may have any
    /// sequence number.
    incomplete: SortedSet<TopicPartition>,
    /// The partitions in which a leader rejected a batch. The producer's next batch is already in flight, and another leader may
    /// accept it.
    refused: SortedSet<TopicPartition>,
    /// Whether a topic was deleted. If the topic is recreated, producers continue with their existing sequence numbers.
    is_topic_deleted: bool,
    /// Whether a new leader may be missing acknowledged records.
    may_lose: bool,
    finding: Finding,
}

impl ProducerSequences {
    /// Tracks a batch from a non-idempotent producer. Only the log end offset is updated, and only if the log is already tracked.
    fn note_other(&mut self, process: ProcessId, partition: TopicPartition, batch: &BatchFacts) {
        if let Some(copy) = self.copies.get_mut(&(process, partition)) {
            copy.end = batch.last.next();
        }
    }

    fn append(&mut self, ctx: CheckContext<'_>, promises: &Promises, partition: TopicPartition, batch: &BatchFacts) {
        let Some(new) = batch.producer else { return self.note_other(ctx.event.process, partition, batch) };
        let copy = self.copies.entry((ctx.event.process, partition)).or_default();
        let before = copy.batches.range((new.id, Offset::ZERO)..(new.id, batch.base)).next_back();
        let may_begin_later = self.is_topic_deleted || self.incomplete.contains(&partition);
        // The producer's earlier batches may still be on their way to a former leader.
        let is_overtaking = batch.leader_epoch > LeaderEpoch(0) || self.refused.contains(&partition);
        let is_first = new.base_sequence == Sequence::FIRST || promises.first_sequences.contains(&new.base_sequence);
        if before.is_none() && !is_first && !may_begin_later {
            let place = ctx.names.place(partition, batch.base);
            let detail = format!(
                "{place} has sequence number {}, but the log has no earlier batch from producer {}",
                new.base_sequence, new.id
            );
            let fault = is_overtaking.then_some(KafkaFault::AnyFirstSequence);
            self.finding.violate_unless(
                ctx,
                fault,
                ViolationKind("wrong-first-sequence"),
                Some(Place::new(partition, batch.base)),
                detail,
            );
        }
        if let Some((_, (epoch, next))) = before {
            let expected = if *epoch == new.epoch { *next } else { Sequence::FIRST };
            self.finding.judge();
            if new.epoch < *epoch || new.base_sequence != expected {
                let place = ctx.names.place(partition, batch.base);
                let detail = format!(
                    "{place} has sequence number {} from producer {} in epoch {}, but the expected sequence number was {next} in \
                     epoch {epoch}",
                    new.base_sequence, new.id, new.epoch,
                );
                self.finding.violate(ctx, ViolationKind("out-of-sequence"), Some(Place::new(partition, batch.base)), detail);
            }
        }
        note(copy, batch);
    }
}

fn note(copy: &mut Copy, batch: &BatchFacts) {
    copy.end = batch.last.next();
    if let Some(producer) = batch.producer {
        let records = u32::try_from(batch.last.since(batch.base)).unwrap_or(u32::MAX).saturating_add(1);
        copy.batches.insert((producer.id, batch.base), (producer.epoch, producer.base_sequence.plus(records)));
    }
}

impl Check for ProducerSequences {
    const CLAIM: Claim = Claim {
        name: "producer-sequences",
        sentence: "An idempotent producer's sequence numbers have no gaps in a leader's log.",
        needs: "batches from idempotent producers",
        unexercised: "no leader stored two batches from the same idempotent producer",
        advisory: false,
    };

    fn new(promises: &Promises) -> Self {
        let may_lose =
            promises.unclean_leader_election || promises.copies_unbounded || promises.acks.iter().any(|acks| *acks != Acks::All);
        Self { may_lose, ..Self::default() }
    }

    fn adopt(&mut self, promises: &Promises) {
        self.may_lose |= Self::new(promises).may_lose;
    }

    fn observes(fact: &Fact) -> bool {
        let is_given_up = matches!(fact, Fact::Client(ClientFact::SendUnknown { .. } | ClientFact::SendFailed { .. }));
        is_given_up
            || matches!(fact, Fact::Controller(ControllerFact::TopicDeleted { .. }))
            || matches!(fact, Fact::Log(_) | Fact::Replica(ReplicaFact::BecameLeader { .. } | ReplicaFact::RequestRefused { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) = &ctx.event.fact {
            if self.may_lose && *epoch > LeaderEpoch(0) {
                self.incomplete.insert(*partition);
            }
            return;
        }
        if let Fact::Controller(_) = &ctx.event.fact {
            self.is_topic_deleted = true;
            return;
        }
        // When a batch is rejected, the producer's next batch is already in flight. A broker that has no state for the producer
        // accepts that batch, and the rejected batch is then permanently out of order (KAFKA-14359).
        if let Fact::Replica(ReplicaFact::RequestRefused { api: ApiKey::Produce, partition, .. }) = &ctx.event.fact {
            self.refused.insert(*partition);
            return;
        }
        // The producer continues with the sequence number that follows the failed records.
        if let Fact::Client(ClientFact::SendUnknown { partition, .. } | ClientFact::SendFailed { partition, .. }) = &ctx.event.fact
        {
            self.incomplete.insert(*partition);
            return;
        }
        let Fact::Log(fact) = &ctx.event.fact else { return };
        let process = ctx.event.process;
        if let LogFact::LogStartAdvanced { partition, .. }
        | LogFact::LogDeleted { partition }
        | LogFact::ProducersForgotten { partition, .. }
        | LogFact::CleaningStarted { partition, .. } = fact
        {
            self.incomplete.insert(*partition);
        }
        match fact {
            LogFact::RecordsAppended { partition, batch } => self.append(ctx, &shared.promises, *partition, batch),
            LogFact::RecordsReplicated { partition, batch, .. } if batch.producer.is_none() => {
                self.note_other(process, *partition, batch);
            }
            LogFact::RecordsReplicated { partition, batch, .. } => {
                note(self.copies.entry((process, *partition)).or_default(), batch);
            }
            // A truncation rebuilds the producer state, and Kafka ignores the snapshots up to the log start offset.
            LogFact::LogTruncated { partition, to, .. } => {
                if let Some(copy) = self.copies.get_mut(&(process, *partition)) {
                    copy.batches.retain(|(_, base), _| (copy.start..*to).contains(base));
                    copy.end = copy.end.min(*to);
                }
            }
            // If a follower's log ends before the leader's log start offset, the follower resets its log to that offset and
            // discards its producer state.
            LogFact::LogStartAdvanced { partition, new, .. } => {
                if let Some(copy) = self.copies.get_mut(&(process, *partition)) {
                    if *new > copy.end {
                        *copy = Copy { end: *new, ..Copy::default() };
                    }
                    copy.start = *new;
                }
            }
            LogFact::LogRecovered { recovery } => {
                let mut copy = Copy { end: recovery.end, ..Copy::default() };
                recovery.batches.iter().for_each(|batch| note(&mut copy, batch));
                self.copies.insert((process, recovery.partition), copy);
            }
            // A broker expires the state of an idle producer and then accepts any sequence number from that producer.
            LogFact::LogDeleted { partition }
            // When a disk is replaced, a newly created log takes the place of the old log.
            | LogFact::LogCreated { partition }
            | LogFact::ProducersForgotten { partition, .. } => {
                self.copies.remove(&(process, *partition));
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
