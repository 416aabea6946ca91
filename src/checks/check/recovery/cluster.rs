//! The work that the servers owe, and the state of their faults.

use super::{Debtor, Owed};
use crate::check::ViolationKind;
use crate::check::list::Shared;
use crate::check::shared::convergence::{awaits_server, owed_work, unelectable};
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::stalls::Stall;
use crate::check::transactions::progress::{hanging_transaction, stuck_transactions};
use crate::check::violation::Detection;
use tribunal_model::event::{Event, Fact, FaultFact, WorldFact, is_internal};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

#[derive(Clone, Debug, Default)]
pub(super) struct ClusterWork {
    /// The time at which a fault stopped each server that is down. A halt is no such fault.
    stopped: SortedMap<ProcessId, Instant>,
    /// The highest end offset of each replica while it was out of sync.
    catching_up: SortedMap<(TopicPartition, ProcessId), Offset>,
    /// The time at which a fault of the scenario last started or ended.
    pub(super) last_fault: Option<Instant>,
}

impl ClusterWork {
    pub(super) fn observe(&mut self, event: &Event, shared: Shared<'_>) {
        match &event.fact {
            Fact::Fault(FaultFact::FaultStruck { .. }) if !shared.phase.is_scripted() => {}
            Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultHealed { .. }) => {
                self.last_fault = Some(event.at);
            }
            _ if matches!(event.process, ProcessId::Client(_)) => {}
            Fact::World(WorldFact::ProcessCrashed { .. } | WorldFact::ProcessStopped { .. }) => {
                self.stopped.insert(event.process, event.at);
            }
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.stopped.remove(&event.process);
            }
            _ => {}
        }
    }

    pub(super) fn has_permanent_fault(&self, shared: Shared<'_>) -> bool {
        shared.guarantees.never_healed
            || !self.stopped.is_empty()
            || shared.liveness.has_paused_process()
            || shared.disruptions.has_failed_link()
    }

    /// Returns whether a permanent fault can block the work. The fault of another client cannot,
    /// and neither can a harmless delay.
    pub(super) fn is_obstructed(&self, shared: Shared<'_>, work: &Owed) -> bool {
        let impaired = &shared.tolerances.plan.impaired_clients;
        let Stall { detection, dependencies, .. } = &work.stall;
        let group = detection.subject.group.as_ref();
        let is_needed = |client: &ProcessId| {
            dependencies.processes.contains(client)
                || group.is_some_and(|group| shared.groups.is_member(*client, group))
        };
        self.has_permanent_fault(shared)
            && (!self.stopped.is_empty()
                || dependencies.is_blocked(shared)
                || impaired.as_ref().is_none_or(|clients| clients.iter().any(is_needed)))
    }

    /// Returns a time before which no permanent fault can have affected the clients.
    pub(super) fn unaffected_until(&self, shared: Shared<'_>) -> Instant {
        self.stopped
            .values()
            .copied()
            .min()
            .filter(|_| !shared.guarantees.never_healed)
            .unwrap_or_default()
    }

    /// Returns whether a replica has copied more records since the previous call. Idle groups keep
    /// writing to the internal topics, so those do not count.
    pub(super) fn has_advanced(&mut self, shared: Shared<'_>) -> bool {
        let mut has_advanced = false;
        for ledger in live_partitions(shared) {
            for replica in ledger.replicas().iter().filter(|it| !ledger.is_in_sync(it.process)) {
                let end = self.catching_up.entry((ledger.partition, replica.process)).or_default();
                if replica.end() > *end {
                    *end = replica.end();
                    has_advanced |= !is_internal(&shared.names.topic(ledger.partition.topic));
                }
            }
        }
        has_advanced
    }
}

pub(super) fn live_partitions(shared: Shared<'_>) -> impl Iterator<Item = &PartitionLedger> {
    shared.ledger.data_partitions().filter(|ledger| !ledger.is_deleted && ledger.facts.is_some())
}

pub(super) fn partitions_of<'a>(
    shared: Shared<'a>,
    topic: &str,
) -> impl Iterator<Item = TopicPartition> + use<'a> {
    let id = shared.names.topics().filter(|(_, name)| *name == topic).last().map(|(id, _)| id);
    live_partitions(shared).map(|it| it.partition).filter(move |it| Some(it.topic) == id)
}

/// Returns the work of the servers and the coordinators. A server that a permanent fault blocks
/// owes nothing, because the clients' work shows whether the cluster can do without it.
pub(super) fn outstanding(shared: Shared<'_>) -> Vec<Owed> {
    let mut stalls = owed_work(shared, shared.now);
    stalls.extend(stuck_transactions(shared, shared.now));
    stalls.retain(|stall| !stall.dependencies.is_blocked(shared));
    for ledger in live_partitions(shared) {
        let partition = ledger.partition;
        let mut add = |detection| {
            stalls.push(Stall::new(
                shared,
                detection,
                Dependencies::new(shared, &[partition], &[]),
                0,
            ));
        };
        unelectable(shared, ledger).into_iter().for_each(&mut add);
        for (producer, first) in ledger.transactions.open() {
            if !shared.coordinator_transactions.has_transaction(producer, partition) {
                add(hanging_transaction(shared, ledger, producer, first));
            } else if !awaits_server(shared, partition) {
                let location = shared.names.location(partition, first);
                let detail =
                    format!("the transaction of producer {producer} at {location} is open");
                let kind = ViolationKind("open-transaction");
                add(Detection::new(kind, Some(ledger.position(first)), detail));
            }
        }
    }
    let owed = |stall: Stall| {
        let subject = &stall.detection.subject;
        let debtor = match (&subject.group, subject.process) {
            (Some(_), _) => Debtor::Consumer,
            (None, Some(ProcessId::Client(_))) => Debtor::Producer,
            (None, _) => Debtor::Cluster,
        };
        Owed { debtor, stall }
    };
    stalls.into_iter().map(owed).collect()
}

/// Returns whether the quorum and every partition stay available without a server.
pub(super) fn tolerates_loss(shared: Shared<'_>, server: ProcessId) -> bool {
    let mut remaining = shared.liveness.clone();
    remaining.stop(server);
    let stays_writable = |ledger: &PartitionLedger| {
        let min_isr = shared.retention_state.min_insync_replicas(ledger.partition.topic);
        let facts = ledger.facts.as_ref().zip(BrokerId::from_process(server));
        facts.is_none_or(|(facts, broker)| facts.isr.without(broker).len() >= min_isr.unwrap_or(1))
    };
    remaining.has_voter_majority() && live_partitions(shared).all(stays_writable)
}
