//! `producer-sequences`: an idempotent producer's sequence numbers have no gaps in any leader's
//! log.
//!
//! A leader rejects a batch if the preceding batch is missing (KIP-98). A gap would mean that a
//! record is missing although the producer considers it stored. A repeated sequence number would
//! mean a duplicate.
//!
//! The check fails at a `RecordsAppended` event whose first sequence number does not follow the
//! last sequence number of that producer and epoch. A new producer or a new epoch must start at 0.
//! A producer with no batch in the log may continue with its next sequence number if earlier
//! batches were deleted, abandoned or possibly lost.
//!
//! The check is not exercised if no leader has two batches from the same idempotent producer.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{BatchFacts, ClientFact, Fact, LogFact};
use tribunal_model::ids::{Offset, ProcessId, ProducerEpoch, ProducerId, Sequence, TopicPartition};

/// The producer batches in one replica's log.
#[derive(Clone, Debug, Default)]
struct ReplicaBatches {
    /// The producer epoch and next sequence number of each batch, keyed by producer ID and base
    /// offset.
    batches: SortedMap<(ProducerId, Offset), (ProducerEpoch, Sequence)>,
    start: Offset,
    end: Offset,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ProducerSequences {
    replicas: SortedMap<(ProcessId, TopicPartition), ReplicaBatches>,
    /// The process that uses each producer ID. No event names the process of an external
    /// application.
    owners: SortedMap<ProducerId, ProcessId>,
    /// The producers whose batches any leader has appended to each partition. The value is whether
    /// a replica may since have lost or removed them, in which case the producer's first batch in a
    /// log may have any sequence number.
    written: SortedMap<(TopicPartition, ProducerId), bool>,
    /// The partitions for which each producer has abandoned a send. The producer continues with the
    /// next sequence number.
    abandoned: SortedSet<(TopicPartition, ProcessId)>,
    /// The producer IDs whose processes have terminated, possibly with requests in flight.
    terminated: SortedSet<ProducerId>,
    finding: Finding,
}

impl ProducerSequences {
    /// Notes that a replica may no longer have the batches that have been written to a partition so
    /// far.
    fn note_removal(&mut self, partition: TopicPartition) {
        self.written
            .iter_mut()
            .filter(|((other, _), _)| *other == partition)
            .for_each(|(_, was_removed)| *was_removed = true);
    }

    /// Tracks a batch from a non-idempotent producer. Only the log end offset is updated, and only
    /// if the log is already tracked.
    fn note_non_idempotent(
        &mut self,
        process: ProcessId,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        if let Some(replica) = self.replicas.get_mut(&(process, partition)) {
            replica.end = batch.last.next();
        }
    }

    fn append(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        let Some(new) = batch.producer else {
            return self.note_non_idempotent(ctx.event.process, partition, batch);
        };
        let replica = self.replicas.entry((ctx.event.process, partition)).or_default();
        let before =
            replica.batches.range((new.id, Offset::ZERO)..(new.id, batch.base)).next_back();
        let owner = self.owners.get(&new.id).copied();
        let report = |finding: &mut Finding, kind, detail| {
            finding.report(
                ctx,
                ctx.detection(
                    ViolationKind(kind),
                    Some(LogPosition::new(partition, batch.base)),
                    detail,
                )
                .for_process(owner),
            );
        };
        let was_removed = *self.written.entry((partition, new.id)).or_default();
        let may_begin_later = || {
            was_removed || self.terminated.contains(&new.id)
|| self.abandoned.iter()
    .any(|(other, producer)| *other == partition && owner.is_none_or(|owner| owner == *producer))
// Producers identify topics by name, so they continue their sequences in a recreated topic.
|| shared.deleted_namesakes(partition).next().is_some()
        };
        let is_first = new.base_sequence == Sequence::FIRST
            || shared.guarantees.first_sequences.contains(&new.base_sequence);
        if before.is_none() && !is_first && !may_begin_later() {
            let location = ctx.names.location(partition, batch.base);
            let detail = format!(
                "{location} has sequence number {}, but the log has no earlier batch from \
                 producer {}",
                new.base_sequence, new.id
            );
            report(&mut self.finding, "wrong-first-sequence", detail);
        }
        if let Some((_, (epoch, next))) = before {
            let expected = if *epoch == new.epoch { *next } else { Sequence::FIRST };
            self.finding.count_case();
            if new.epoch < *epoch || new.base_sequence != expected {
                let location = ctx.names.location(partition, batch.base);
                let detail = format!(
                    "{location} has sequence number {} from producer {} in epoch {}, but the \
                     expected sequence number was {next} in epoch {epoch}",
                    new.base_sequence, new.id, new.epoch,
                );
                report(&mut self.finding, "out-of-sequence", detail);
            }
        }
        note_batch(replica, batch);
    }
}

fn note_batch(replica: &mut ReplicaBatches, batch: &BatchFacts) {
    replica.end = batch.last.next();
    if let Some(producer) = batch.producer {
        let records =
            u32::try_from(batch.last.since(batch.base)).unwrap_or(u32::MAX).saturating_add(1);
        replica.batches.insert(
            (producer.id, batch.base),
            (producer.epoch, producer.base_sequence.plus(records)),
        );
    }
}

impl Check for ProducerSequences {
    const INFO: CheckText = CheckText {
        sentence: "An idempotent producer's sequence numbers have no gaps in a leader's log.",
        needs: "batches from idempotent producers",
        unexercised: "no leader stored two batches from the same idempotent producer",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Client(fact) => {
                matches!(
                    fact,
                    ClientFact::SendUnknown { .. }
                        | ClientFact::SendFailed { .. }
                        | ClientFact::ProducerIdSet { .. }
                )
            }
            Fact::World(fact) => fact.is_end_of_process(),
            _ => matches!(fact, Fact::Log(_)),
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        _ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        // The durability checks report the loss itself.
        if let ObservedChange::CommittedLogTruncated { partition, lost: [_, ..], .. } = change {
            self.note_removal(partition);
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        let fact = match &ctx.event.fact {
            Fact::Log(fact) => fact,
            Fact::Client(ClientFact::ProducerIdSet { id, .. }) => {
                self.owners.insert(*id, process);
                return;
            }
            Fact::Client(
                ClientFact::SendUnknown { partition, .. }
                | ClientFact::SendFailed { partition, .. },
            ) => {
                self.abandoned.insert((*partition, process));
                return;
            }
            _ => {
                return self.terminated.extend(
                    self.owners.iter().filter(|(_, owner)| **owner == process).map(|(id, _)| *id),
                );
            }
        };
        if let LogFact::LogStartAdvanced { partition, .. }
        | LogFact::LogDeleted { partition }
        | LogFact::ProducersForgotten { partition, .. }
        | LogFact::CleaningStarted { partition, .. } = fact
        {
            self.note_removal(*partition);
        }
        match fact {
            LogFact::RecordsAppended { partition, batch } => self.append(
                ctx, shared, *partition, batch
            ),
            LogFact::RecordsReplicated { partition, batch, .. } if batch.producer.is_none() => {
                self.note_non_idempotent(process, *partition, batch);
            }
            LogFact::RecordsReplicated { partition, batch, .. } => {
                note_batch(self.replicas.entry((process, *partition)).or_default(), batch);
            }
            // A truncation rebuilds the producer state, and Kafka ignores the snapshots up to the
            // log start offset.
            LogFact::LogTruncated { partition, to, .. } => {
                if let Some(replica) = self.replicas.get_mut(&(process, *partition)) {
                    replica.batches.retain(|(_, base), _| (replica.start..*to).contains(base));
                    replica.end = replica.end.min(*to);
                }
            }
            // If a follower's log ends before the leader's log start offset, the follower resets
            // its log to that offset and discards its producer state.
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
            // A broker expires the state of an idle producer and then accepts any sequence number
            // from that producer.
            LogFact::LogDeleted { partition }
            // When a disk is replaced, a newly created log takes the place of the old log.
            | LogFact::LogCreated { partition }
            | LogFact::ProducersForgotten { partition, .. } => {
                self.replicas.remove(&(process, *partition));
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
