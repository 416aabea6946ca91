//! The entry point for applying events to the view, and the handlers for process, fault and client
//! events. The other handlers are in [`super::metadata`], [`super::replicas`] and [`super::link`].

use std::sync::Arc;

use super::View;
use super::found_or_insert;
use super::partition::{AckedRecord, PartitionView, ReplicaView, Role};
use super::server::{ProcessState, ProcessView};
use tribunal_model::event::{
    ClientFact, CrashKind, Event, Fact, FaultFact, TransactionFact, WorldFact,
};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::StableSort;

impl View {
    /// Applies the next event.
    pub fn apply(&mut self, event: &Event) {
        self.at = event.at;
        self.applied = event.step.0.saturating_add(1);
        match &event.fact {
            Fact::World(fact) => self.apply_world(event.process, fact),
            Fact::Fault(fact) => self.apply_fault(fact),
            Fact::Controller(fact) => self.apply_controller(event.process, fact),
            Fact::Raft(fact) => self.apply_raft(event.process, fact),
            Fact::Log(fact) => self.apply_log(event.process, fact),
            Fact::Replica(fact) => {
                if let ProcessId::Broker(broker) = event.process {
                    self.apply_replica(broker, fact);
                }
            }
            Fact::Client(fact) => self.apply_client(event, fact),
            Fact::Group(fact) => self.apply_group(event.process, fact),
            Fact::Transaction(fact) => self.apply_transaction(event.process, fact),
            Fact::Share(_) => {}
            Fact::Network(fact) => self.links.apply(event, fact),
        }
    }

    fn apply_transaction(&mut self, coordinator: ProcessId, fact: &TransactionFact) {
        match fact {
            TransactionFact::TransactionChanged { id, now }
            | TransactionFact::TransactionLoaded { id, now } => {
                Arc::make_mut(&mut self.transactions)
                    .insert(Arc::clone(id), (coordinator, Arc::clone(now)));
            }
            TransactionFact::TransactionalIdExpired { id } => {
                Arc::make_mut(&mut self.transactions).remove(id);
            }
            TransactionFact::TransactionsLoaded { .. }
            | TransactionFact::TransactionsUnloaded { .. }
            | TransactionFact::TransactionTimedOut { .. }
            | TransactionFact::TransactionRefused { .. } => {}
        }
    }

    fn apply_world(&mut self, process: ProcessId, fact: &WorldFact) {
        match fact {
            WorldFact::RunStarted { run } => {
                let mut processes: Vec<ProcessView> =
                    run.processes.iter().map(|(id, _)| ProcessView::new(*id)).collect();
                processes.stable_sort_by_key(|entry| entry.process);
                self.processes = Arc::new(processes);
            }
            WorldFact::ProcessStarted { incarnation } => {
                let entry = self.process_mut(process);
                (entry.state, entry.incarnation) = (ProcessState::Up, *incarnation);
                self.update_replicas(process, |replica| replica.is_up = true);
            }
            WorldFact::ProcessCrashed { kind, .. } => {
                self.end_process(
                    process,
                    ProcessState::Down(*kind),
                    *kind == CrashKind::DiskReplaced,
                );
            }
            WorldFact::ProcessHalted { .. } | WorldFact::AssertionFailed { .. } => {
                self.end_process(process, ProcessState::Halted, false);
            }
            WorldFact::ProcessStopped { .. } => {
                self.end_process(process, ProcessState::Stopped, false);
            }
            WorldFact::ShutdownRequested {} => self.process_mut(process).is_leaving = true,
            WorldFact::ProcessPaused {} => self.process_mut(process).state = ProcessState::Paused,
            WorldFact::ProcessResumed {} => self.process_mut(process).state = ProcessState::Up,
            WorldFact::ClockSet { offset_us, drift_ppm } => {
                let entry = self.process_mut(process);
                (entry.clock_offset_us, entry.clock_drift_ppm) = (*offset_us, *drift_ppm);
            }
            WorldFact::ClockJumped { by_us } => {
                let entry = self.process_mut(process);
                entry.clock_offset_us = entry.clock_offset_us.saturating_add(*by_us);
            }
            WorldFact::DiskReplaced { .. } => {
                self.process_mut(process).lose_disk();
                self.lose_volatile_state(process, true);
            }
            WorldFact::DiskFaulted { fault, .. } => {
                let disk = &mut self.process_mut(process).disk;
                (disk.faults, disk.last) = (disk.faults.saturating_add(1), Some(*fault));
            }
            // Records that were lost from a disk stay in the view until the replica recovers its
            // log (`LogRecovered`).
            _ => {}
        }
    }

    /// Handles the termination of a process, which loses its in-memory state. If `is_disk_lost` is
    /// true, the process also loses its disk.
    fn end_process(&mut self, process: ProcessId, state: ProcessState, is_disk_lost: bool) {
        let entry = self.process_mut(process);
        entry.state = state;
        entry.clear_volatile_state();
        if is_disk_lost {
            entry.lose_disk();
        }
        self.lose_volatile_state(process, is_disk_lost);
        self.remove_consumer(process);
    }

    /// Clears the replica roles of a terminated process. The process's logs are kept unless
    /// `is_disk_lost` is true.
    fn lose_volatile_state(&mut self, process: ProcessId, is_disk_lost: bool) {
        self.update_replicas(process, |replica| {
            (replica.role, replica.isr, replica.is_up, replica.trouble) =
                (Role::None, None, false, None);
            if is_disk_lost {
                replica.log.clear();
                (replica.start, replica.end, replica.high_watermark) =
                    (Offset::ZERO, Offset::ZERO, Offset::ZERO);
                (replica.cleaned, replica.segment_bases) = Default::default();
            }
        });
    }

    pub(super) fn update_replicas(
        &mut self,
        process: ProcessId,
        change: impl Fn(&mut ReplicaView),
    ) {
        let ProcessId::Broker(broker) = process else { return };
        for partition in Arc::make_mut(&mut self.partitions) {
            if partition.replica(broker).is_none() {
                continue;
            }
            let partition = Arc::make_mut(partition);
            partition
                .replicas
                .iter_mut()
                .filter(|replica| replica.broker == broker)
                .for_each(&change);
        }
    }

    fn apply_fault(&mut self, fact: &FaultFact) {
        match fact {
            FaultFact::LinkCut { from, to, .. } => self.links.partition_link(*from, *to),
            FaultFact::LinkHealed { from, to, .. } => self.links.heal(*from, *to),
            FaultFact::FaultStruck { fault, .. } if !self.faults.contains(fault) => {
                Arc::make_mut(&mut self.faults).push(*fault);
            }
            FaultFact::FaultHealed { fault, .. } if self.faults.contains(fault) => {
                Arc::make_mut(&mut self.faults).retain(|entry| entry != fault);
            }
            _ => {}
        }
    }

    fn apply_client(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            // With acks=0, the producer receives neither an offset nor a durability guarantee.
            ClientFact::SendAcknowledged {
                partition,
                send,
                acks,
                offset: Some(offset),
                digest,
                ..
            } => {
                let acked = AckedRecord {
                    producer: event.process,
                    send: *send,
                    acks: *acks,
                    digest: *digest,
                    key: None,
                    step: event.step,
                };
                if let Some(view) = self.partition_mut(*partition) {
                    view.acknowledge(*offset, acked);
                }
            }
            ClientFact::PositionSet { partition, offset, .. } => {
                self.advance_consumer(event.process, *partition, *offset, None);
            }
            ClientFact::PollReturned { poll } => {
                self.advance_consumer(
                    event.process,
                    poll.partition,
                    poll.position,
                    Some(poll.high_watermark),
                );
            }
            _ => self.apply_member(event.process, fact),
        }
    }

    pub(super) fn process_mut(&mut self, process: ProcessId) -> &mut ProcessView {
        let processes = Arc::make_mut(&mut self.processes);
        let found = processes.binary_search_by_key(&process, |entry| entry.process);
        found_or_insert(found, processes, || ProcessView::new(process))
    }

    /// Returns a partition's view for modification. Returns `None` for the metadata log, whose
    /// records are not part of the view.
    pub(super) fn partition_mut(
        &mut self,
        partition: TopicPartition,
    ) -> Option<&mut PartitionView> {
        if partition == TopicPartition::METADATA {
            return None;
        }
        let partitions = Arc::make_mut(&mut self.partitions);
        let found = partitions.binary_search_by_key(&partition, |entry| entry.partition);
        let min_insync = || {
            self.topics
                .iter()
                .find(|topic| topic.id == partition.topic)
                .and_then(|topic| topic.min_insync)
        };
        Some(Arc::make_mut(found_or_insert(found, partitions, || {
            Arc::new(PartitionView::new(partition, min_insync()))
        })))
    }

    pub(super) fn replica_mut(
        &mut self,
        partition: TopicPartition,
        broker: BrokerId,
    ) -> Option<&mut ReplicaView> {
        self.partition_mut(partition).map(|view| view.replica_mut(broker))
    }
}
