//! The cluster state before an event, limited to what the coverage points need. The state includes
//! leaders, log lengths, stopped processes and open transactions.

use std::sync::Arc;

use tribunal_model::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, GroupId, GroupState, LogFact,
    PartitionFacts, QuorumRole, RaftFact, ReplicaFact, TransactionFact, TransactionState,
    WorldFact,
};
use tribunal_model::ids::{
    BrokerId, BrokerSet, LeaderEpoch, Offset, ProcessId, ProducerId, TopicPartition,
};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

/// The most recent leader of a partition.
#[derive(Clone, Copy, Debug)]
struct LastLeader {
    process: ProcessId,
    epoch: LeaderEpoch,
    /// The leader's log end offset when it took over.
    end: Offset,
}

/// The state of a replica according to its own events.
#[derive(Clone, Copy, Debug, Default)]
struct Replica {
    end: Offset,
    high_watermark: Offset,
    /// Whether the log cleaner is currently compacting the replica's log.
    is_cleaning: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct PriorState {
    leaders: SortedMap<TopicPartition, LastLeader>,
    replicas: SortedMap<(TopicPartition, ProcessId), Replica>,
    /// The committed metadata of each partition.
    partitions: SortedMap<TopicPartition, Arc<PartitionFacts>>,
    /// Each partition's eligible leader replicas before the latest metadata change (KIP-966).
    eligible: SortedMap<TopicPartition, BrokerSet>,
    /// The partitions whose leader has a pending ISR proposal.
    proposed: SortedSet<TopicPartition>,
    down: SortedSet<ProcessId>,
    /// The time at which each process last started.
    started: SortedMap<ProcessId, Instant>,
    paused: SortedSet<ProcessId>,
    shutting_down: SortedSet<ProcessId>,
    failed_links: SortedSet<(ProcessId, ProcessId)>,
    roles: SortedMap<ProcessId, QuorumRole>,
    quorum_leader: Option<ProcessId>,
    /// The epoch and time of each voter's most recent vote.
    votes: SortedMap<ProcessId, (LeaderEpoch, Instant)>,
    groups: SortedMap<GroupId, GroupState>,
    coordinators: SortedMap<TopicPartition, ProcessId>,
    /// The committed offsets. The maps are nested so that a lookup does not have to clone the group
    /// ID.
    committed: SortedMap<GroupId, SortedMap<TopicPartition, Offset>>,
    /// The consumers that claim to own each partition.
    owned: SortedMap<(GroupId, TopicPartition), SortedSet<ProcessId>>,
    open_transactions: SortedMap<TopicPartition, SortedSet<ProducerId>>,
    transaction_states: SortedMap<ProducerId, TransactionState>,
}

/// How long a newly started process is considered to be starting up.
const STARTUP_TIME: Duration = Duration::from_millis(300);

impl PriorState {
    /// Returns whether another process has become the partition's leader.
    pub(super) fn is_stale_leader(&self, process: ProcessId, partition: TopicPartition) -> bool {
        self.leaders.get(&partition).is_some_and(|leader| leader.process != process)
    }

    pub(super) fn leads(&self, process: ProcessId, partition: TopicPartition) -> bool {
        self.leaders.get(&partition).is_some_and(|leader| leader.process == process)
    }

    pub(super) fn leads_any(&self, process: ProcessId) -> bool {
        self.leaders.values().any(|leader| leader.process == process)
    }

    /// Returns whether an earlier leader wrote the record at `offset`.
    pub(super) fn is_from_previous_leader(
        &self,
        partition: TopicPartition,
        offset: Offset,
    ) -> bool {
        self.leaders.get(&partition).is_some_and(|leader| offset < leader.end)
    }

    pub(super) fn has_longer_log_elsewhere(
        &self,
        process: ProcessId,
        partition: TopicPartition,
        end: Offset,
    ) -> bool {
        self.other_replicas(process, partition).any(|replica| replica.end > end)
    }

    pub(super) fn has_higher_watermark_elsewhere(
        &self,
        process: ProcessId,
        partition: TopicPartition,
        high_watermark: Offset,
    ) -> bool {
        self.other_replicas(process, partition)
            .any(|replica| replica.high_watermark > high_watermark)
    }

    fn other_replicas(
        &self,
        process: ProcessId,
        partition: TopicPartition,
    ) -> impl Iterator<Item = &Replica> {
        let in_partition = self
            .replicas
            .range((partition, ProcessId::World)..)
            .take_while(move |((other, _), _)| *other == partition);
        in_partition.filter(move |((_, other), _)| *other != process).map(|(_, replica)| replica)
    }

    pub(super) fn high_watermark(&self, process: ProcessId, partition: TopicPartition) -> Offset {
        self.replicas
            .get(&(partition, process))
            .map_or(Offset::ZERO, |replica| replica.high_watermark)
    }

    pub(super) fn end(&self, process: ProcessId, partition: TopicPartition) -> Offset {
        self.replicas.get(&(partition, process)).map_or(Offset::ZERO, |replica| replica.end)
    }

    pub(super) fn is_cleaning(&self, process: ProcessId, partition: TopicPartition) -> bool {
        self.replicas.get(&(partition, process)).is_some_and(|replica| replica.is_cleaning)
    }

    pub(super) fn metadata(&self, partition: TopicPartition) -> Option<&PartitionFacts> {
        self.partitions.get(&partition).map(AsRef::as_ref)
    }

    /// Returns whether a broker was an eligible leader replica before the latest metadata change.
    pub(super) fn was_eligible(&self, broker: BrokerId, partition: TopicPartition) -> bool {
        self.eligible.get(&partition).is_some_and(|eligible| eligible.contains(broker))
    }

    pub(super) fn has_pending_proposal(&self, partition: TopicPartition) -> bool {
        self.proposed.contains(&partition)
    }

    pub(super) fn is_reassigning(&self, partition: TopicPartition) -> bool {
        self.metadata(partition).is_some_and(PartitionFacts::is_reassigning)
    }

    pub(super) fn is_down(&self, process: ProcessId) -> bool {
        self.down.contains(&process)
    }

    pub(super) fn is_starting(&self, process: ProcessId, at: Instant) -> bool {
        self.started.get(&process).is_some_and(|since| at.since(*since) < STARTUP_TIME)
    }

    pub(super) fn is_shutting_down(&self, process: ProcessId) -> bool {
        self.shutting_down.contains(&process)
    }

    pub(super) fn is_paused(&self, process: ProcessId) -> bool {
        self.paused.contains(&process)
    }

    pub(super) fn brokers_down(&self) -> usize {
        self.down.iter().filter(|process| matches!(process, ProcessId::Broker(_))).count()
    }

    pub(super) fn has_all_brokers_down_but(&self, last: ProcessId) -> bool {
        let brokers = self.started.keys().filter(|process| matches!(process, ProcessId::Broker(_)));
        brokers.filter(|broker| !self.is_down(**broker)).all(|broker| *broker == last)
    }

    /// Returns whether a controller is partitioned from another controller but can still reach at
    /// least one broker.
    pub(super) fn reaches_only_brokers(&self, controller: ProcessId) -> bool {
        let is_link_down = |other: &ProcessId| {
            self.failed_links.contains(&(controller, *other))
                || self.failed_links.contains(&(*other, controller))
        };
        let is_controller = |process: &&ProcessId| {
            matches!(process, ProcessId::Controller(_)) && **process != controller
        };
        let is_broker = |process: &&ProcessId| matches!(process, ProcessId::Broker(_));
        self.started.keys().filter(is_controller).any(is_link_down)
            && !self.started.keys().filter(is_broker).all(is_link_down)
    }

    pub(super) fn has_voted_before_restart(&self, process: ProcessId, epoch: LeaderEpoch) -> bool {
        let since = self.started.get(&process);
        self.votes
            .get(&process)
            .is_some_and(|(voted, at)| *voted == epoch && since.is_some_and(|since| at < since))
    }

    pub(super) fn role(&self, process: ProcessId) -> Option<QuorumRole> {
        self.roles.get(&process).copied()
    }

    pub(super) fn quorum_leader(&self) -> Option<ProcessId> {
        self.quorum_leader
    }

    pub(super) fn state(&self, group: &GroupId) -> Option<GroupState> {
        self.groups.get(group).copied()
    }

    pub(super) fn has_rebalance(&self) -> bool {
        let is_rebalancing = |state: &GroupState| {
            matches!(state, GroupState::PreparingRebalance | GroupState::CompletingRebalance)
        };
        self.groups.values().any(is_rebalancing)
    }

    pub(super) fn has_other_coordinator(
        &self,
        process: ProcessId,
        partition: TopicPartition,
    ) -> bool {
        self.coordinators.get(&partition).is_some_and(|coordinator| *coordinator != process)
    }

    pub(super) fn committed(&self, group: &GroupId, partition: TopicPartition) -> Offset {
        self.committed
            .get(group)
            .and_then(|offsets| offsets.get(&partition))
            .copied()
            .unwrap_or(Offset::ZERO)
    }

    /// Returns whether another consumer claims to own any of `partitions`.
    pub(super) fn has_other_owner(
        &self,
        process: ProcessId,
        group: &GroupId,
        partitions: &[TopicPartition],
    ) -> bool {
        let owners =
            partitions.iter().filter_map(|partition| self.owned.get(&(group.clone(), *partition)));
        owners.flatten().any(|owner| *owner != process)
    }

    /// Returns the number of open transactions in a partition.
    pub(super) fn open_transactions(&self, partition: TopicPartition) -> usize {
        self.open_transactions.get(&partition).map_or(0, SortedSet::len)
    }

    /// Returns the state of the producer's transaction according to its coordinator.
    pub(super) fn transaction(&self, producer: ProducerId) -> Option<TransactionState> {
        self.transaction_states.get(&producer).copied()
    }

    pub(super) fn apply(&mut self, event: &Event) {
        match &event.fact {
            Fact::Log(fact) => self.apply_log(event, fact),
            Fact::Replica(fact) => self.apply_replica(event, fact),
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                let previous = self.partitions.insert(*partition, now.clone());
                self.eligible
                    .insert(*partition, previous.map_or(BrokerSet::EMPTY, |previous| previous.elr));
            }
            Fact::Raft(RaftFact::QuorumRoleChanged { role, .. }) => {
                self.roles.insert(event.process, *role);
            }
            Fact::Raft(RaftFact::QuorumLeaderElected { .. }) => {
                self.quorum_leader = Some(event.process);
            }
            Fact::Raft(RaftFact::VoteCast { epoch, .. }) => {
                self.votes.insert(event.process, (*epoch, event.at));
            }
            Fact::Client(fact) => self.apply_client(event, fact),
            Fact::World(fact) => self.apply_world(event, fact),
            Fact::Fault(FaultFact::LinkCut { from, to, .. }) => {
                self.failed_links.insert((*from, *to));
            }
            Fact::Fault(FaultFact::LinkHealed { from, to, .. }) => {
                self.failed_links.remove(&(*from, *to));
            }
            Fact::Group(fact) => self.apply_group(event, fact),
            Fact::Transaction(
                TransactionFact::TransactionChanged { now, .. }
                | TransactionFact::TransactionLoaded { now, .. },
            ) => {
                self.transaction_states.insert(now.producer.id, now.state);
            }
            _ => {}
        }
    }

    fn apply_log(&mut self, event: &Event, fact: &LogFact) {
        match fact {
            LogFact::RecordsAppended { partition, batch }
            | LogFact::RecordsReplicated { partition, batch, .. } => {
                self.replica(event, *partition).end = batch.last.next();
            }
            LogFact::LogTruncated { partition, to, .. } => {
                let replica = self.replica(event, *partition);
                *replica = Replica {
                    end: *to,
                    high_watermark: replica.high_watermark.min(*to),
                    is_cleaning: false,
                };
            }
            LogFact::LogRecovered { recovery } => {
                let recovered = Replica {
                    end: recovery.end,
                    high_watermark: recovery.high_watermark,
                    is_cleaning: false,
                };
                *self.replica(event, recovery.partition) = recovered;
            }
            LogFact::CleaningStarted { partition, .. } => {
                self.replica(event, *partition).is_cleaning = true;
            }
            LogFact::CleaningFinished { partition, .. }
            | LogFact::CleaningFailed { partition, .. } => {
                self.replica(event, *partition).is_cleaning = false;
            }
            LogFact::LogCreated { partition } => {
                *self.replica(event, *partition) = Replica::default();
            }
            LogFact::TransactionBegan { partition, producer, .. } => {
                self.open_transactions.entry(*partition).or_default().insert(*producer);
            }
            LogFact::TransactionEnded { partition, producer, .. } => {
                self.open_transactions.entry(*partition).or_default().remove(producer);
            }
            _ => {}
        }
    }

    fn replica(&mut self, event: &Event, partition: TopicPartition) -> &mut Replica {
        self.replicas.entry((partition, event.process)).or_default()
    }

    fn apply_replica(&mut self, event: &Event, fact: &ReplicaFact) {
        match fact {
            ReplicaFact::BecameLeader { partition, epoch, end, .. }
                if self.leaders.get(partition).is_none_or(|leader| leader.epoch < *epoch) =>
            {
                self.leaders.insert(
                    *partition,
                    LastLeader { process: event.process, epoch: *epoch, end: *end },
                );
            }
            ReplicaFact::HighWatermarkAdvanced { partition, new, .. }
            | ReplicaFact::HighWatermarkLearned { partition, new, .. } => {
                self.replica(event, *partition).high_watermark = *new;
            }
            ReplicaFact::IsrProposed { partition, .. } => {
                self.proposed.insert(*partition);
            }
            ReplicaFact::IsrAdopted { partition, .. }
            | ReplicaFact::IsrProposalRefused { partition, .. } => {
                self.proposed.remove(partition);
            }
            _ => {}
        }
    }

    fn apply_world(&mut self, event: &Event, fact: &WorldFact) {
        let process = event.process;
        match fact {
            WorldFact::ProcessStarted { .. } => {
                self.down.remove(&process);
                self.started.insert(process, event.at);
            }
            WorldFact::ProcessPaused {} => {
                self.paused.insert(process);
            }
            WorldFact::ProcessResumed {} => {
                self.paused.remove(&process);
            }
            WorldFact::ShutdownRequested {} => {
                self.shutting_down.insert(process);
            }
            fact if fact.is_end_of_process() => {
                self.owned.values_mut().for_each(|owners| {
                    owners.remove(&process);
                });
                self.down.insert(process);
                self.paused.remove(&process);
                self.shutting_down.remove(&process);
            }
            _ => {}
        }
    }

    fn apply_client(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::PartitionsAssigned { group, partitions, .. } => {
                for partition in partitions.iter() {
                    self.owned
                        .entry((group.clone(), *partition))
                        .or_default()
                        .insert(event.process);
                }
            }
            ClientFact::PartitionsRevoked { group, partitions, .. }
            | ClientFact::PartitionsLost { group, partitions, .. } => {
                for partition in partitions.iter() {
                    self.owned
                        .entry((group.clone(), *partition))
                        .or_default()
                        .remove(&event.process);
                }
            }
            _ => {}
        }
    }

    fn apply_group(&mut self, event: &Event, fact: &GroupFact) {
        match fact {
            GroupFact::GroupStateChanged { group, state, .. } => {
                self.groups.insert(group.clone(), *state);
            }
            GroupFact::CoordinatorLoaded { partition, .. } => {
                self.coordinators.insert(*partition, event.process);
            }
            GroupFact::CoordinatorUnloaded { partition }
                if !self.has_other_coordinator(event.process, *partition) =>
            {
                self.coordinators.remove(partition);
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                self.committed.entry(group.clone()).or_default().insert(*partition, *offset);
            }
            _ => {}
        }
    }
}
