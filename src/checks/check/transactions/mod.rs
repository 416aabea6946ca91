//! The transaction checks and their shared state.
//!
//! The checks compare three views of each transaction: the outcome that the application received
//! ([`applications`]), the coordinator's decision ([`CoordinatorTransactions`]) and the contents of
//! the logs ([`PartitionTransactions`](tribunal_trace::history::PartitionTransactions)).

pub(super) mod applications;
pub(super) mod atomic;
pub(super) mod boundaries;
pub(super) mod exactly_once;
pub(super) mod fencing;
pub(super) mod progress;
pub(super) mod read_committed;

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use crate::check::shared::ledger::Ledger;
use tribunal_model::event::{
    Event, TransactionFact, TransactionFacts, TransactionalId, offsets_partition,
};
use tribunal_model::ids::{LeaderEpoch, PartitionIndex, ProcessId, ProducerId, TopicPartition};
use tribunal_model::time::Instant;

/// The latest committed state and the coordinator of every transactional ID.
#[derive(Clone, Debug, Default)]
pub(super) struct CoordinatorTransactions {
    ids: SortedMap<TransactionalId, (ProcessId, Instant, Arc<TransactionFacts>)>,
    /// The latest leader epoch and coordinator of each `__transaction_state` partition. A former
    /// coordinator may still report outdated state.
    coordinators: SortedMap<PartitionIndex, (LeaderEpoch, ProcessId)>,
    /// The number of partitions in `__transaction_state`.
    partitions: u32,
}

impl CoordinatorTransactions {
    pub(super) fn apply(&mut self, event: &Event, fact: &TransactionFact, ledger: &Ledger) {
        let coordinator = event.process;
        match fact {
            TransactionFact::TransactionsLoaded { partition, epoch, .. } => {
                let count = ledger
                    .data_partitions()
                    .filter(|other| other.partition.topic == partition.topic)
                    .count();
                self.partitions = u32::try_from(count).unwrap_or(u32::MAX);
                let newest =
                    self.coordinators.entry(partition.partition).or_insert((*epoch, coordinator));
                *newest = (*epoch, coordinator).max(*newest);
                // The new coordinator knows only the transactions that it reports as loaded.
                if *newest == (*epoch, coordinator) {
                    self.ids.retain(|id, (_, at, _)| {
                        *at == event.at
                            || offsets_partition(id, self.partitions) != partition.partition
                    });
                }
            }
            TransactionFact::TransactionChanged { id, now: transaction }
            | TransactionFact::TransactionLoaded { id, now: transaction }
                if !self.is_stale_coordinator(coordinator, id) =>
            {
                self.ids.insert(Arc::clone(id), (coordinator, event.at, Arc::clone(transaction)));
            }
            TransactionFact::TransactionalIdExpired { id } => {
                self.ids.remove(id);
            }
            _ => {}
        }
    }

    /// Returns whether another broker has replaced `coordinator` as the coordinator of a
    /// transactional ID.
    pub(super) fn is_stale_coordinator(
        &self,
        coordinator: ProcessId,
        id: &TransactionalId,
    ) -> bool {
        let newest = self.coordinators.get(&offsets_partition(id, self.partitions.max(1)));
        newest.is_some_and(|(_, newest)| *newest != coordinator)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// Returns the decided transactions that are still missing markers, each with its coordinator
    /// and the time of its state.
    pub(super) fn prepared(
        &self,
    ) -> impl Iterator<Item = (ProcessId, Instant, &TransactionalId, &TransactionFacts)> {
        let prepared =
            self.ids.iter().filter(|(_, (.., transaction))| transaction.state.is_prepared());
        prepared.map(|(id, (coordinator, at, transaction))| (*coordinator, *at, id, &**transaction))
    }

    /// Returns whether the coordinator knows about the producer's transaction in this partition and
    /// will therefore end it.
    pub(super) fn has_transaction(&self, producer: ProducerId, partition: TopicPartition) -> bool {
        self.ids.values().any(|(.., transaction)| {
            transaction.producer.id == producer && transaction.partitions.contains(&partition)
        })
    }
}
