//! Checks of transactions, and the state that they share.
//!
//! There are three views of a transaction, and the checks compare them: what the application was answered ([`applications`]), what the
//! coordinator decided ([`CoordinatedIds`]), and what the logs have ([`log`]).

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
use tribunal_model::event::{TransactionFact, TransactionFacts, TransactionState, TransactionalId, offsets_partition};
use tribunal_model::ids::{LeaderEpoch, PartitionIndex, ProcessId, ProducerId, TopicPartition};

/// The newest committed state of every transactional id, with its coordinator.
#[derive(Clone, Debug, Default)]
pub(super) struct CoordinatedIds {
    ids: SortedMap<TransactionalId, (ProcessId, Arc<TransactionFacts>)>,
    /// The newest coordinator of each partition of the transaction topic, with its epoch. An earlier one may still report what its
    /// successor has long gone past.
    coordinators: SortedMap<PartitionIndex, (LeaderEpoch, ProcessId)>,
    /// The number of partitions of that topic.
    partitions: u32,
}

impl CoordinatedIds {
    pub(super) fn apply(&mut self, coordinator: ProcessId, fact: &TransactionFact, ledger: &Ledger) {
        match fact {
            TransactionFact::TransactionsLoaded { partition, epoch, .. } => {
                let count = ledger.data_partitions().filter(|other| other.partition.topic == partition.topic).count();
                self.partitions = u32::try_from(count).unwrap_or(u32::MAX);
                let newest = self.coordinators.entry(partition.partition).or_insert((*epoch, coordinator));
                *newest = (*epoch, coordinator).max(*newest);
            }
            TransactionFact::TransactionChanged { id, now } | TransactionFact::TransactionLoaded { id, now }
                if !self.is_deposed(coordinator, id) =>
            {
                self.ids.insert(Arc::clone(id), (coordinator, Arc::clone(now)));
            }
            TransactionFact::TransactionalIdExpired { id } => {
                self.ids.remove(id);
            }
            _ => {}
        }
    }

    fn is_deposed(&self, coordinator: ProcessId, id: &TransactionalId) -> bool {
        let newest = self.coordinators.get(&offsets_partition(id, self.partitions.max(1)));
        newest.is_some_and(|(_, newest)| *newest != coordinator)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// The transactions whose end is decided, and whose markers are not all written, with their coordinators.
    pub(super) fn prepared(&self) -> impl Iterator<Item = (ProcessId, &TransactionalId, TransactionState)> {
        let prepared = self.ids.iter().filter(|(_, (_, now))| now.state.is_prepared());
        prepared.map(|(id, (coordinator, now))| (*coordinator, id, now.state))
    }

    /// Whether the coordinator will end a producer's transaction in this partition.
    pub(super) fn has(&self, producer: ProducerId, partition: TopicPartition) -> bool {
        self.ids.values().any(|(_, now)| now.producer.id == producer && now.partitions.contains(&partition))
    }
}
