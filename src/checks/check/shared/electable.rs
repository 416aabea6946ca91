//! Selects the replicas that the checks compare: replicas that can be elected cleanly, and leaders
//! with intact disks.

use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerSet, LeaderEpoch, ProcessId};

/// Returns the ISR and the eligible leader replicas. Kafka can list a broker as eligible after a
/// reassignment has removed its replica, but it elects only replicas.
pub(in crate::check) fn clean_candidates(facts: &PartitionFacts) -> BrokerSet {
    let eligible = facts.elr.iter().filter(|broker| facts.replicas.contains(broker));
    eligible.fold(facts.isr, BrokerSet::with)
}

impl PartitionLedger {
    /// Returns the replicas that can be elected cleanly, which are the committed ISR and the
    /// eligible leader replicas (KIP-966).
    pub(in crate::check) fn candidates(&self) -> BrokerSet {
        self.facts.as_ref().map_or(BrokerSet::EMPTY, |facts| clean_candidates(facts))
    }

    /// Returns the replicas that the controller elects without an unclean election. If there is no
    /// ISR member and no eligible leader replica, the controller falls back to the last known
    /// leader (KIP-966).
    pub(in crate::check) fn electable(&self) -> BrokerSet {
        let last_known = self.facts.as_ref().map_or(BrokerSet::EMPTY, |facts| facts.last_known_elr);
        if self.candidates().is_empty() { last_known } else { self.candidates() }
    }

    /// Returns whether a replica can be elected cleanly.
    pub(in crate::check) fn is_candidate(&self, process: ProcessId) -> bool {
        matches!(process, ProcessId::Broker(broker) if self.candidates().contains(broker))
    }

    /// Returns the replicas that are exempt from checks because their disks lost data.
    pub(in crate::check) fn suspect_replicas(&self) -> BrokerSet {
        self.brokers_where(|replica| replica.is_suspect)
    }

    /// Returns the replicas whose disks lost data in `epoch` or a later epoch. A lagging broker
    /// that becomes the leader of `epoch` receives an ISR from before the loss, regardless of later
    /// controller decisions.
    pub(in crate::check) fn lost_since(&self, epoch: LeaderEpoch) -> BrokerSet {
        self.brokers_where(|replica| {
            replica.loss_epoch.is_some_and(|loss_epoch| loss_epoch >= epoch)
        })
    }

    fn brokers_where(&self, predicate: impl Fn(&ReplicaLog) -> bool) -> BrokerSet {
        let replicas = self.replicas().iter().filter(|replica| predicate(replica));
        replicas
            .filter_map(|replica| {
                if let ProcessId::Broker(broker) = replica.process { Some(broker) } else { None }
            })
            .collect()
    }

    /// Returns the leaders whose disks are intact.
    pub(in crate::check) fn intact_leaders(&self) -> impl Iterator<Item = &ReplicaLog> {
        self.replicas()
            .iter()
            .filter(|replica| !replica.is_suspect && replica.leader_epoch.is_some())
    }
}
