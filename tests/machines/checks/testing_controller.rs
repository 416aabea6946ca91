//! Controller decisions, leader reactions and index lookups for the fake cluster in
//! [`super::testing`].

use std::sync::Arc;

use super::testing::{Cluster, ORDERS, b, k, set};
use tribunal::event::{ControllerFact, IndexProbe, LogFact, PartitionFacts, ReplicaFact};
use tribunal::ids::{BrokerEpoch, BrokerId, Incarnation, Offset, PartitionEpoch, ProcessId};

impl Cluster {
    /// Makes the controller commit the current ISR with the given leader.
    pub(super) fn change_partition(&mut self, leader: Option<u16>) {
        self.partition_epoch += 1;
        let now = PartitionFacts {
            leader: leader.map(BrokerId),
            epoch: self.epoch,
            partition_epoch: PartitionEpoch(self.partition_epoch),
            isr: set(&self.isr),
            ..PartitionFacts::new(vec![BrokerId(1), BrokerId(2), BrokerId(3)])
        };
        self.push(
            ProcessId::Controller(1),
            ControllerFact::PartitionChanged { partition: ORDERS, now: Arc::new(now) },
        );
    }

    /// Makes the controller commit the current ISR, and then makes the leader adopt that ISR.
    pub(super) fn change_isr(&mut self) {
        self.change_partition(Some(self.leader));
        self.adopt_isr();
    }

    /// Makes the leader adopt the current ISR.
    pub(super) fn adopt_isr(&mut self) {
        let (isr, partition_epoch, epoch) =
            (set(&self.isr), PartitionEpoch(self.partition_epoch), self.epoch);
        let fact = ReplicaFact::IsrAdopted {
            partition: ORDERS,
            isr,
            maximal: isr,
            partition_epoch,
            epoch,
        };
        self.push(b(self.leader), fact);
    }

    /// Makes the leader propose adding a broker to the ISR.
    pub(super) fn propose(&mut self, broker: u16) {
        let isr = set(&self.isr).with(BrokerId(broker));
        let partition_epoch = PartitionEpoch(self.partition_epoch);
        self.push(
            b(self.leader),
            ReplicaFact::IsrProposed { partition: ORDERS, isr, maximal: isr, partition_epoch },
        );
    }

    /// Registers a broker with the controller, which then unfences the broker.
    pub(super) fn register(&mut self, broker: u16, epoch: u64) {
        let incarnation = Incarnation(self.incarnation(broker));
        let (id, epoch) = (BrokerId(broker), BrokerEpoch(epoch));
        self.push(
            k(1),
            ControllerFact::BrokerRegistered { broker: id, incarnation, epoch, rack: None },
        );
        self.push(k(1), ControllerFact::BrokerUnfenced { broker: id, epoch });
    }

    /// Returns the broker epoch of a broker's current incarnation.
    pub(super) fn broker_epoch(&self, broker: u16) -> BrokerEpoch {
        BrokerEpoch(u64::from(broker) + 10 * u64::from(self.incarnation(broker) - 1))
    }

    /// Makes a broker look up an offset both through the index and by scanning.
    pub(super) fn probe(&mut self, broker: u16, indexed: u64, scanned: u64) {
        let (indexed, scanned) = (Some(Offset(indexed)), Some(Offset(scanned)));
        let probe = IndexProbe {
            partition: ORDERS,
            base: Offset(0),
            offset: Offset(2),
            timestamp: None,
            indexed,
            scanned,
        };
        self.push(b(broker), LogFact::IndexProbed { probe: Arc::new(probe) });
    }
}
