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

use crate::check::finding::{CheckContext, CheckGuarantee, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckInfo, CheckResult, Guarantees, KnownKafkaBug, LogPosition, ViolationKind};
use tribunal_model::event::{Acks, ApiKey, BatchFacts, ClientFact, ControllerFact, Fact, LogFact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, ProducerEpoch, ProducerId, Sequence, TopicPartition};

/// The producer batches in one replica's log.
#[derive(Clone, Debug, Default)]
struct ReplicaBatches {
    /// The producer epoch and next sequence number of each batch, keyed by producer ID and base offset.
    batches: SortedMap<(ProducerId, Offset), (ProducerEpoch, Sequence)>,
    start: Offset,
    end: Offset,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ProducerSequences {
    replicas: SortedMap<(ProcessId, TopicPartition), ReplicaBatches>,
    /// The partitions in which a replica may be missing batches. In these partitions, a producer's first batch may have any
    /// sequence number.
    incomplete: SortedSet<TopicPartition>,
    /// The partitions in which a leader rejected a batch. The producer's next batch is already in flight, and another leader may
    /// accept it.
    rejected: SortedSet<TopicPartition>,
    /// Whether a topic was deleted. If the topic is recreated, producers continue with their existing sequence numbers.
    is_topic_deleted: bool,
    /// Whether a new leader may be missing acknowledged records.
    may_lose_records: bool,
    finding: Finding,
}

impl ProducerSequences {
    /// Tracks a batch from a non-idempotent producer. Only the log end offset is updated, and only if the log is already tracked.
    fn note_non_idempotent(&mut self, process: ProcessId, partition: TopicPartition, batch: &BatchFacts) {
        if let Some(replica) = self.replicas.get_mut(&(process, partition)) {
            replica.end = batch.last.next();
        }
    }

    fn append(&mut self, ctx: CheckContext<'_>, guarantees: &Guarantees, partition: TopicPartition, batch: &BatchFacts) {
        let Some(new) = batch.producer else { return self.note_non_idempotent(ctx.event.process, partition, batch) };
        let replica = self.replicas.entry((ctx.event.process, partition)).or_default();
        let before = replica.batches.range((new.id, Offset::ZERO)..(new.id, batch.base)).next_back();
        let may_begin_later = self.is_topic_deleted || self.incomplete.contains(&partition);
        // The producer's earlier batches may still be on their way to a former leader.
        let may_be_reordered = batch.leader_epoch > LeaderEpoch(0) || self.rejected.contains(&partition);
        let is_first = new.base_sequence == Sequence::FIRST || guarantees.first_sequences.contains(&new.base_sequence);
        if before.is_none() && !is_first && !may_begin_later {
            let location = ctx.names.location(partition, batch.base);
            let detail = format!(
                "{location} has sequence number {}, but the log has no earlier batch from producer {}",
                new.base_sequence, new.id
            );
            let fault = may_be_reordered.then_some(KnownKafkaBug::AnyFirstSequence);
            self.finding.violate_unless_known_bug(
                ctx,
                fault,
                ViolationKind("wrong-first-sequence"),
                Some(LogPosition::new(partition, batch.base)),
                detail,
            );
        }
        if let Some((_, (epoch, next))) = before {
            let expected = if *epoch == new.epoch { *next } else { Sequence::FIRST };
            self.finding.count_case();
            if new.epoch < *epoch || new.base_sequence != expected {
                let location = ctx.names.location(partition, batch.base);
                let detail = format!(
                    "{location} has sequence number {} from producer {} in epoch {}, but the expected sequence number was {next} in \
                     epoch {epoch}",
                    new.base_sequence, new.id, new.epoch,
                );
                self.finding.violate(ctx, ViolationKind("out-of-sequence"), Some(LogPosition::new(partition, batch.base)), detail);
            }
        }
        note_batch(replica, batch);
    }
}

fn note_batch(replica: &mut ReplicaBatches, batch: &BatchFacts) {
    replica.end = batch.last.next();
    if let Some(producer) = batch.producer {
        let records = u32::try_from(batch.last.since(batch.base)).unwrap_or(u32::MAX).saturating_add(1);
        replica.batches.insert((producer.id, batch.base), (producer.epoch, producer.base_sequence.plus(records)));
    }
}

impl Check for ProducerSequences {
    const INFO: CheckInfo = CheckInfo {
        name: "producer-sequences",
        sentence: "An idempotent producer's sequence numbers have no gaps in a leader's log.",
        needs: "batches from idempotent producers",
        unexercised: "no leader stored two batches from the same idempotent producer",
        advisory: false,
    };

    fn new(guarantees: &Guarantees) -> Self {
        let may_lose_records = guarantees.unclean_leader_election
            || guarantees.copies_unbounded
            || guarantees.acks.iter().any(|acks| *acks != Acks::All);
        Self { may_lose_records, ..Self::default() }
    }

    fn reconfigure(&mut self, guarantees: &Guarantees) {
        self.may_lose_records |= Self::new(guarantees).may_lose_records;
    }

    fn observes(fact: &Fact) -> bool {
        let is_abandoned = matches!(fact, Fact::Client(ClientFact::SendUnknown { .. } | ClientFact::SendFailed { .. }));
        is_abandoned
            || matches!(fact, Fact::Controller(ControllerFact::TopicDeleted { .. }))
            || matches!(fact, Fact::Log(_) | Fact::Replica(ReplicaFact::BecameLeader { .. } | ReplicaFact::RequestRefused { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) = &ctx.event.fact {
            if self.may_lose_records && *epoch > LeaderEpoch(0) {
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
            self.rejected.insert(*partition);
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
            LogFact::RecordsAppended { partition, batch } => self.append(ctx, &shared.guarantees, *partition, batch),
            LogFact::RecordsReplicated { partition, batch, .. } if batch.producer.is_none() => {
                self.note_non_idempotent(process, *partition, batch);
            }
            LogFact::RecordsReplicated { partition, batch, .. } => {
                note_batch(self.replicas.entry((process, *partition)).or_default(), batch);
            }
            // A truncation rebuilds the producer state, and Kafka ignores the snapshots up to the log start offset.
            LogFact::LogTruncated { partition, to, .. } => {
                if let Some(replica) = self.replicas.get_mut(&(process, *partition)) {
                    replica.batches.retain(|(_, base), _| (replica.start..*to).contains(base));
                    replica.end = replica.end.min(*to);
                }
            }
            // If a follower's log ends before the leader's log start offset, the follower resets its log to that offset and
            // discards its producer state.
            LogFact::LogStartAdvanced { partition, new, .. } => {
                if let Some(replica) = self.replicas.get_mut(&(process, *partition)) {
                    if *new > replica.end {
                        *replica = ReplicaBatches { end: *new, ..ReplicaBatches::default() };
                    }
                    replica.start = *new;
                }
            }
            LogFact::LogRecovered { recovery } => {
                let mut replica = ReplicaBatches { end: recovery.end, ..ReplicaBatches::default() };
                recovery.batches.iter().for_each(|batch| note_batch(&mut replica, batch));
                self.replicas.insert((process, recovery.partition), replica);
            }
            // A broker expires the state of an idle producer and then accepts any sequence number from that producer.
            LogFact::LogDeleted { partition }
            // When a disk is replaced, a newly created log takes the place of the old log.
            | LogFact::LogCreated { partition }
            | LogFact::ProducersForgotten { partition, .. } => {
                self.replicas.remove(&(process, *partition));
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::INFO, CheckGuarantee::APPLIES, end)
    }
}
