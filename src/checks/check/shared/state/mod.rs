//! The state that all checks share: what is known of a run from its events.
//!
//! One file per subject of events. Each event changes the state, and the checks are told of each [`ObservedChange`] when it has happened.
//!
//! Invariant: only this folder changes the state. Checks read it.
//!
//! Called by: `Checks`.

mod client;
mod controller;
mod group;
mod log;
mod raft;
mod replica;
mod storage;
mod transactions;
mod world;

use crate::check::KafkaFault;
use crate::check::change::ObservedChange;
use crate::check::clients::sends::ClientSends;
use crate::check::counts::Counts;
use crate::check::finding::CheckContext;
use crate::check::group::ObservedGroups;
use crate::check::group::idle_time::IdleTimes;
use crate::check::list::CheckList;
use crate::check::promises::Promises;
use crate::check::quorum::quorum_time::QuorumTime;
use crate::check::shared::comparison::IsrComparison;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::quiet::QuietTime;
use crate::check::storage::Keeping;
use crate::check::transactions::CoordinatedIds;
use crate::check::transactions::applications::ApplicationTransactions;
use crate::trace::Names;
use tribunal_model::event::{Event, Fact, GroupId, GroupKind, NetworkFact};
use tribunal_model::ids::{BrokerSet, LeaderEpoch, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct SharedState {
    /// What the run's settings promise.
    pub(in crate::check) promises: Promises,
    pub(in crate::check) counts: Counts,
    /// How long the metadata quorum had a leader.
    pub(in crate::check) quorum_time: QuorumTime,
    pub(in crate::check) names: Names,
    /// Which processes are up.
    pub(in crate::check) live: Liveness,
    /// The committed records, and each replica's copy.
    pub(in crate::check) ledger: Ledger,
    /// What producers have sent.
    pub(in crate::check) sends: ClientSends,
    pub(in crate::check) groups: ObservedGroups,
    pub(in crate::check) idle_times: IdleTimes,
    /// The rules of retention and compaction, and the clocks by which they are applied.
    pub(in crate::check) keeping: Keeping,
    /// The transactions as applications know them.
    pub(in crate::check) applications: ApplicationTransactions,
    /// The transactions as their coordinators know them.
    pub(in crate::check) coordinated: CoordinatedIds,
    /// Topics with the name of a deleted one, and since when.
    pub(in crate::check) made_again: SortedMap<TopicId, Instant>,
    quiet: QuietTime,
    /// Brokers that registered after an unclean shutdown.
    unclean_shutdowns: BrokerSet,
}

/// The checks, while an event changes the state.
pub(in crate::check) struct Listeners<'a> {
    pub(in crate::check) event: &'a Event,
    pub(in crate::check) checks: &'a mut CheckList,
}

impl Listeners<'_> {
    fn notify(&mut self, state: &SharedState, change: ObservedChange<'_>) {
        self.checks.follow(CheckContext { event: self.event, names: &state.names }, state, change);
    }
}

/// How long members of the consumer protocol may read on by name in a topic that was made again: until their next heartbeats, and the
/// commits that follow.
const BY_NAME: Duration = Duration::from_secs(10);

impl SharedState {
    /// Of a topic that was made again: where the partition of the deleted one ended.
    pub(in crate::check) fn old_end(&self, partition: TopicPartition) -> Option<Offset> {
        self.made_again.get(&partition.topic)?;
        let name = self.names.topic(partition.topic);
        let old = self.names.topics().filter(|(id, other)| *id != partition.topic && *other == name);
        let ends = old.filter_map(|(topic, _)| self.ledger.partition(TopicPartition { topic, ..partition }));
        ends.filter(|ledger| ledger.is_deleted).map(PartitionLedger::committed_end).max()
    }

    /// Whether two members may have a partition of a topic that was made again: its coordinator (consumer protocol) knows owners by the
    /// topic's id, and the members know them by its name.
    pub(in crate::check) fn owners_by_name(&self, now: Instant, group: &GroupId, partition: TopicPartition) -> Option<KafkaFault> {
        let is_new = self.made_again.get(&partition.topic).is_some_and(|since| now.since(*since) < BY_NAME);
        let has_targets = self.groups.group(group).is_some_and(|group| group.kind() == GroupKind::Consumer);
        (is_new && has_targets).then_some(KafkaFault::TwoOwners)
    }

    pub(in crate::check) fn new(promises: Promises) -> Self {
        Self { keeping: Keeping::new(&promises), quiet: QuietTime::new(&promises), promises, ..Self::default() }
    }

    /// The process of an event is awake, whatever it did before. This comes first: what is due is looked for among processes at work.
    #[inline(always)]
    pub(in crate::check) fn wake(&mut self, checks: &mut Listeners<'_>) {
        let event = checks.event;
        self.counts.observe(event);
        if is_of_a_machine(&event.fact) && self.live.wake(event.process, event.at) {
            checks.notify(self, ObservedChange::DiskAnswered);
        }
    }

    /// Takes an event up.
    #[inline(always)]
    pub(in crate::check) fn apply(&mut self, checks: &mut Listeners<'_>) {
        let event = checks.event;
        // Before the event counts: it may be the next disturbance, and the state at the end of the quiet time is meant.
        if self.quiet.is_due(event.at) {
            self.examine(checks);
        }
        if !matches!(event.fact, Fact::Network(NetworkFact::MessageSent { .. } | NetworkFact::MessageDelivered { .. })) {
            self.apply_fact(checks);
        }
    }

    fn apply_fact(&mut self, checks: &mut Listeners<'_>) {
        let event = checks.event;
        match &event.fact {
            Fact::Network(fact) => self.apply_network(event, fact),
            Fact::Log(fact) => self.apply_log(checks, fact),
            Fact::Replica(fact) => self.apply_replica(checks, fact),
            Fact::Client(fact) => self.apply_client(checks, fact),
            Fact::Controller(fact) => self.apply_controller(checks, fact),
            Fact::Raft(fact) => self.apply_raft(checks, fact),
            Fact::Group(fact) => self.apply_group(checks, fact),
            Fact::Transaction(fact) => self.coordinated.apply(checks.event.process, fact, &self.ledger),
            Fact::Fault(fact) => self.apply_fault(event, fact),
            Fact::World(fact) => self.apply_world(checks, fact),
        }
    }

    fn examine(&mut self, checks: &mut Listeners<'_>) {
        let mut quiet = std::mem::take(&mut self.quiet);
        let examined = quiet.examine(self, checks.event.at);
        self.quiet = quiet;
        if let Some(examined) = examined {
            checks.notify(self, ObservedChange::QuietTimeEnded { unsettled: examined.unsettled.as_ref(), fault: examined.fault });
        }
    }

    /// Compares every leader of a partition with the replicas that may be elected in its place.
    fn compare_isr(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition) {
        // The metadata log has no ISR: a majority of the voters commits (KIP-595).
        if let Some(ledger) = self.ledger.partition(partition).filter(|ledger| ledger.is_data()) {
            let comparison = IsrComparison::of(ledger);
            checks.notify(self, ObservedChange::IsrCompared { partition, comparison: &comparison });
        }
    }

    /// The log of `leader`, which leads in `epoch`, is committed below `end`.
    fn commit(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        leader: ProcessId,
        epoch: LeaderEpoch,
        end: Offset,
    ) {
        let ledger = self.ledger.partition_mut(partition);
        let commit = ledger.advance_committed(leader, epoch, end);
        let is_more = commit.to > commit.from && ledger.is_data();
        let stored = is_more.then(|| self.sends.store(ledger, &commit));
        if is_more {
            self.keeping.commit(ledger, &commit);
        }
        checks.notify(self, ObservedChange::Committed { partition, epoch, end, commit: &commit, stored: stored.as_ref() });
    }
}

/// Whether a process emitted this fact itself, and so is awake.
fn is_of_a_machine(fact: &Fact) -> bool {
    match fact {
        Fact::Log(_)
        | Fact::Replica(_)
        | Fact::Client(_)
        | Fact::Controller(_)
        | Fact::Raft(_)
        | Fact::Group(_)
        | Fact::Transaction(_) => true,
        Fact::Network(_) | Fact::Fault(_) | Fact::World(_) => false,
    }
}
