//! Tracks the state of a live session's processes from its events.

use std::sync::Arc;

use crate::event::{ControllerFact, Event, Fact, GroupId, ReplicaFact, WorldFact};
use crate::ids::{BrokerId, BrokerSet, Incarnation, ProcessId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;

/// A process that halted because of a fatal error.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Halt {
    pub at: Instant,
    pub process: ProcessId,
    pub reason: Arc<String>,
}

#[derive(Debug, Default)]
pub(super) struct ObservedState {
    running: SortedMap<ProcessId, Incarnation>,
    paused: SortedSet<ProcessId>,
    /// The brokers whose current incarnation has registered.
    registered: SortedSet<BrokerId>,
    pub(super) halts: Vec<Halt>,
    /// The consumer groups that a coordinator has handled.
    pub(super) groups: SortedSet<GroupId>,
    /// The most recent ISR proposed by each partition's leader.
    proposed_isr: SortedMap<TopicPartition, BrokerSet>,
    /// The partitions whose leader has changed the ISR at least once.
    changed_by_leader: SortedSet<TopicPartition>,
}

impl ObservedState {
    pub(super) fn is_paused(&self, process: ProcessId) -> bool {
        self.paused.contains(&process)
    }

    pub(super) fn is_registered(&self, broker: BrokerId) -> bool {
        self.registered.contains(&broker)
    }

    /// Returns the members of an ISR in the order that Kafka's controller stores them. The
    /// controller starts with the replica order and preserves it when removing members. An ISR
    /// proposed by a leader is instead ordered by broker ID, because Kafka 4.3.0 builds the
    /// proposal from a `HashSet` of small integers.
    pub(super) fn ordered_isr(
        &self,
        partition: TopicPartition,
        replicas: &[BrokerId],
        isr: BrokerSet,
    ) -> Vec<BrokerId> {
        if self.changed_by_leader.contains(&partition) {
            return isr.iter().collect();
        }
        replicas.iter().copied().filter(|broker| isr.contains(*broker)).collect()
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let process = event.process;
        match &event.fact {
            Fact::World(WorldFact::ProcessStarted { incarnation }) => {
                self.running.insert(process, *incarnation);
            }
            Fact::World(WorldFact::ProcessPaused {}) => {
                self.paused.insert(process);
            }
            Fact::World(WorldFact::ProcessResumed {}) => {
                self.paused.remove(&process);
            }
            Fact::World(WorldFact::ProcessCrashed { .. } | WorldFact::ProcessStopped { .. }) => {
                self.on_exit(process);
            }
            Fact::World(WorldFact::ProcessHalted { why: error, .. }) => {
                self.on_exit(process);
                self.halts.push(Halt { at: event.at, process, reason: Arc::clone(error) });
            }
            Fact::Group(fact) => self.groups.extend(fact.group().cloned()),
            Fact::Replica(ReplicaFact::IsrProposed { partition, isr, .. }) => {
                self.proposed_isr.insert(*partition, *isr);
            }
            Fact::Replica(ReplicaFact::IsrAdopted { partition, isr, .. })
                if self.proposed_isr.get(partition) == Some(isr) =>
            {
                self.changed_by_leader.insert(*partition);
            }
            // Check the incarnation, because a registration sent before a broker restarted may be
            // committed after the restart.
            Fact::Controller(ControllerFact::BrokerRegistered { broker, incarnation, .. })
                if self.running.get(&ProcessId::Broker(*broker)) == Some(incarnation) =>
            {
                self.registered.insert(*broker);
            }
            _ => {}
        }
    }

    fn on_exit(&mut self, process: ProcessId) {
        self.running.remove(&process);
        self.paused.remove(&process);
        if let ProcessId::Broker(broker) = process {
            self.registered.remove(&broker);
        }
    }
}
