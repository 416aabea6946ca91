//! Writes the markers that complete a transaction. Once the commit or abort decision is durable,
//! the coordinator asks the leader of each partition in the transaction to append a marker. When
//! all markers are written, the coordinator records the transaction as complete, and the producer's
//! next transaction can begin.
//!
//! Invariant: a transaction is complete only when every partition that has a leader has its marker.
//!
//! Source: Kafka's `TransactionMarkerChannelManager` and
//! `TransactionMarkerRequestCompletionHandler`.

use tribunal_model::internal::Repair;
use tribunal_model::sorted::{SortedMap, SortedSet};

use super::writes::TransactionTimer;
use super::{MarkerToSend, TransactionCoordinator};
use crate::coordinator::context::CoordinatorContext;
use crate::waits::TransactionWait;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ReplicaFact, TransactionalId};
use tribunal_model::ids::{BrokerId, LeaderEpoch, TopicPartition};
use tribunal_model::protocol::TransactionMarker;
use tribunal_model::time::Duration;

/// The backoff before failed markers are resent.
///
/// Kafka differs: Kafka's coordinator resends rejected markers immediately. This can cause hundreds
/// of retries if the coordinator has older metadata than the leader.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The markers that a transaction is still waiting for.
#[derive(Clone, Debug)]
pub(super) struct PendingMarkers {
    /// The leader epoch in which this broker coordinates the transaction.
    epoch: LeaderEpoch,
    shard: TopicPartition,
    missing: SortedSet<TopicPartition>,
    /// The partitions that still need a marker and for which no request is in flight.
    unsent: SortedSet<TopicPartition>,
}

impl PendingMarkers {
    pub(super) fn is_missing(&self, partition: TopicPartition) -> bool {
        self.missing.contains(&partition)
    }
}

impl TransactionCoordinator {
    /// Starts sending the markers for a transaction whose commit or abort decision has been
    /// committed.
    pub(super) fn begin_markers(
        &mut self,
        shard: TopicPartition,
        id: &TransactionalId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(epoch) = self.runtime.shards.get(&shard.partition).map(|shard| shard.epoch) else {
            return;
        };
        let Some(txn) = self.entry(shard, id).and_then(|entry| entry.current.as_ref()) else {
            return;
        };
        let missing: SortedSet<TopicPartition> = txn.facts.partitions.iter().copied().collect();
        self.pending_markers
            .insert(id.clone(), PendingMarkers { epoch, shard, unsent: missing.clone(), missing });
        self.send_markers(id, ctx);
    }

    /// Writes the record that completes a transaction again after a timeout, as Kafka's
    /// `txnLogAppendRetryQueue` does. Resending the markers as well could end the
    /// producer's next transaction if this coordinator has been replaced.
    pub(super) fn retry_completion(
        &mut self,
        shard: TopicPartition,
        id: &TransactionalId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(epoch) = self.runtime.shards.get(&shard.partition).map(|shard| shard.epoch) else {
            return;
        };
        let (missing, unsent) = (SortedSet::new(), SortedSet::new());
        self.pending_markers.insert(id.clone(), PendingMarkers { epoch, shard, missing, unsent });
        self.complete(shard, id, ctx);
    }

    /// Sends the markers that are not already in flight, or completes the transaction if no markers
    /// are missing.
    pub(super) fn send_markers(
        &mut self,
        id: &TransactionalId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(pending_markers) = self.pending_markers.get_mut(id) else { return };
        let mut by_leader: SortedMap<BrokerId, Vec<TopicPartition>> = SortedMap::new();
        for partition in std::mem::take(&mut pending_markers.unsent) {
            match ctx.image.partition(partition) {
                // A partition whose topic was deleted needs no marker.
                None => {
                    pending_markers.missing.remove(&partition);
                }
                Some(partition_state) => match partition_state.leader {
                    Some(leader) => by_leader.entry(leader).or_default().push(partition),
                    // Kafka treats a partition without a leader as a deleted one (KAFKA-20734).
                    None if !ctx.is_repaired(Repair::AwaitMarkerLeader) => {
                        pending_markers.missing.remove(&partition);
                        let (api, code) = (ApiKey::WriteTxnMarkers, ErrorCode::LeaderNotAvailable);
                        ctx.emit(ReplicaFact::RequestRefused { api, partition, code });
                    }
                    None => {
                        pending_markers.unsent.insert(partition);
                    }
                },
            }
        }
        let (epoch, shard, has_unsent) =
            (pending_markers.epoch, pending_markers.shard, !pending_markers.unsent.is_empty());
        if pending_markers.missing.is_empty() {
            self.complete(shard, id, ctx);
            return;
        }
        let entry = self
            .runtime
            .shards
            .get(&shard.partition)
            .and_then(|shard| shard.transactions.get(id)?.current.as_ref());
        let Some(txn) = entry.filter(|txn| txn.facts.state.is_prepared()) else { return };
        for (leader, partitions) in by_leader {
            let marker = TransactionMarker {
                producer: txn.producer(),
                is_commit: txn.facts.state.is_commit() == Some(true),
                coordinator_epoch: i32::try_from(epoch.0).unwrap_or(i32::MAX),
                is_epoch_newer: txn.has_newer_markers,
                partitions,
            };
            ctx.markers.push((leader, MarkerToSend { id: id.clone(), shard, epoch, marker }));
        }
        if has_unsent {
            self.retry_markers(id, ctx);
        }
    }

    fn retry_markers(&mut self, id: &TransactionalId, ctx: &CoordinatorContext<'_, '_>) {
        self.runtime.timers.set(
            TransactionTimer::Markers(id.clone()),
            ctx.mono().plus(RETRY_BACKOFF),
            ctx.causal_context(),
        );
    }

    /// Handles a WriteTxnMarkers response. If the connection was lost, `results` contains the
    /// connection error for every partition.
    pub fn handle_marker_response(
        &mut self,
        sent: &MarkerToSend,
        results: &[(TopicPartition, Option<ErrorCode>)],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(pending_markers) = self.pending_markers.get_mut(&sent.id) else { return };
        if pending_markers.epoch != sent.epoch {
            // This response belongs to an earlier coordinator epoch and does not apply to the
            // current markers. Before the fix for KAFKA-16352, Kafka also stopped waiting for the
            // current markers, which left the transaction stuck in its prepared state.
            if !ctx.variants.marker_terms.is_on() {
                self.pending_markers.remove(&sent.id);
            }
            return;
        }
        let mut is_rejected = false;
        for (partition, error) in results {
            match error {
                None => {
                    pending_markers.missing.remove(partition);
                }
                // The partition has already seen a newer producer epoch or a marker from a newer
                // coordinator.
                Some(ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced) => {
                    is_rejected = true;
                }
                // Kafka's handler throws an exception. The transaction stays prepared until
                // another broker becomes its coordinator.
                Some(code) if !is_retried(*code) && !ctx.is_repaired(Repair::RetryEveryMarker) => {
                    pending_markers.unsent.clear();
                    return;
                }
                Some(_) => {
                    pending_markers.unsent.insert(*partition);
                }
            }
        }
        if is_rejected {
            self.pending_markers.remove(&sent.id);
        } else if !pending_markers.unsent.is_empty() {
            self.retry_markers(&sent.id, ctx);
        } else if pending_markers.missing.is_empty() {
            let shard = pending_markers.shard;
            self.complete(shard, &sent.id, ctx);
        }
    }

    /// Marks the transaction as complete after all of its markers have been written. Schedules a
    /// retry if the write fails.
    fn complete(
        &mut self,
        shard: TopicPartition,
        id: &TransactionalId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(entry) = self.entry(shard, id).filter(|entry| !entry.has_pending_transition)
        else {
            return;
        };
        let Some(txn) = entry.current.as_ref().filter(|txn| txn.facts.state.is_prepared()) else {
            return;
        };
        assert!(
            self.pending_markers.get(id).is_some_and(|markers| markers.missing.is_empty()),
            "a transaction must not complete before all of its markers are written"
        );
        let completed = txn.completed(ctx.wall());
        if self.write(shard, id, Some(completed), None, ctx).is_ok() {
            self.pending_markers.remove(id);
        } else {
            self.retry_markers(id, ctx);
        }
    }
}

/// Returns whether a coordinator resends a marker after this error
/// (`TransactionMarkerRequestCompletionHandler.onComplete`).
fn is_retried(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NetworkException
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::RequestTimedOut
            | ErrorCode::KafkaStorageError
    )
}

impl TransactionCoordinator {
    /// Reports what the transaction with an ID is waiting for.
    pub(crate) fn wait(&self, shard: TopicPartition, id: &TransactionalId) -> TransactionWait<'_> {
        if self.runtime.ensure_active(shard.partition).is_err() {
            return TransactionWait::Loading;
        }
        if let Some(partition) = self.pending_markers.get(id).and_then(|it| it.missing.first()) {
            return TransactionWait::Marker(*partition);
        }
        match self.entry(shard, id) {
            Some(entry) if entry.has_pending_transition => TransactionWait::Write,
            entry => TransactionWait::Idle(entry.and_then(|it| Some(&it.current.as_ref()?.facts))),
        }
    }
}
