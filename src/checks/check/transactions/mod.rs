//! The transaction checks and their shared state.
//!
//! The checks compare three views of each transaction: the outcome that the application received ([`applications`]), the
//! coordinator's decision ([`CoordinatorTransactions`]) and the contents of the logs ([`log`]).

pub(super) mod applications;
pub(super) mod atomic;
pub(super) mod exactly_once;
pub(super) mod fencing;
pub(super) mod log;
pub(super) mod progress;
pub(super) mod read_committed;

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use crate::check::shared::ledger::Ledger;
use tribunal_model::event::{TransactionFact, TransactionFacts, TransactionalId, offsets_partition};
use tribunal_model::ids::{LeaderEpoch, PartitionIndex, ProcessId, ProducerId, TopicPartition};

/// The latest committed state and the coordinator of every transactional ID.
#[derive(Clone, Debug, Default)]
pub(super) struct CoordinatorTransactions {
    ids: SortedMap<TransactionalId, (ProcessId, Arc<TransactionFacts>)>,
    /// The latest leader epoch and coordinator of each `__transaction_state` partition. A former coordinator may still report
    /// outdated state.
    coordinators: SortedMap<PartitionIndex, (LeaderEpoch, ProcessId)>,
    /// The number of partitions in `__transaction_state`.
    partitions: u32,
}

impl CoordinatorTransactions {
    pub(super) fn apply(&mut self, coordinator: ProcessId, fact: &TransactionFact, ledger: &Ledger) {
        match fact {
            TransactionFact::TransactionsLoaded { partition, epoch, .. } => {
                let count = ledger.data_partitions().filter(|other| other.partition.topic == partition.topic).count();
                self.partitions = u32::try_from(count).unwrap_or(u32::MAX);
                let newest = self.coordinators.entry(partition.partition).or_insert((*epoch, coordinator));
                *newest = (*epoch, coordinator).max(*newest);
            }
            TransactionFact::TransactionChanged { id, now: transaction }
            | TransactionFact::TransactionLoaded { id, now: transaction }
                if !self.is_stale_coordinator(coordinator, id) =>
            {
                self.ids.insert(Arc::clone(id), (coordinator, Arc::clone(transaction)));
            }
            TransactionFact::TransactionalIdExpired { id } => {
                self.ids.remove(id);
            }
            _ => {}
        }
    }

    /// Returns whether another broker has replaced `coordinator` as the coordinator of a transactional ID.
    pub(super) fn is_stale_coordinator(&self, coordinator: ProcessId, id: &TransactionalId) -> bool {
        let newest = self.coordinators.get(&offsets_partition(id, self.partitions.max(1)));
        newest.is_some_and(|(_, newest)| *newest != coordinator)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// Returns the decided transactions that are still missing markers, together with their coordinators.
    pub(super) fn prepared(&self) -> impl Iterator<Item = (ProcessId, &TransactionalId, &TransactionFacts)> {
        let prepared = self.ids.iter().filter(|(_, (_, transaction))| transaction.state.is_prepared());
        prepared.map(|(id, (coordinator, transaction))| (*coordinator, id, &**transaction))
    }

    /// Returns whether the coordinator knows about the producer's transaction in this partition and will therefore end it.
    pub(super) fn has_transaction(&self, producer: ProducerId, partition: TopicPartition) -> bool {
        self.ids.values().any(|(_, transaction)| transaction.producer.id == producer && transaction.partitions.contains(&partition))
    }
}
