//! The state that all checks share, derived from the events of a run.
//!
//! Each submodule applies one category of events. As an event changes the state, the checks are notified of each
//! [`ObservedChange`].
//!
//! Invariant: only the code in this directory modifies the state. Checks have read-only access.

mod client;
mod controller;
mod group;
mod log;
mod raft;
mod replica;
mod storage;
mod transactions;
mod world;

use crate::check::KnownKafkaBug;
use crate::check::change::ObservedChange;
use crate::check::clients::sends::ClientSends;
use crate::check::counts::Counts;
use crate::check::durability::acked::AckedRecord;
use crate::check::finding::CheckContext;
use crate::check::group::ObservedGroups;
use crate::check::group::idle_time::IdleTimes;
use crate::check::guarantees::Guarantees;
use crate::check::list::CheckList;
use crate::check::quorum::quorum_time::QuorumTime;
use crate::check::share::ObservedShares;
use crate::check::shared::comparison::IsrComparison;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::quiet_period::QuietPeriod;
use crate::check::storage::RetentionState;
use crate::check::transactions::CoordinatorTransactions;
use crate::check::transactions::applications::ApplicationTransactions;
use tribunal_model::config::TransactionRules;
use tribunal_model::event::{Event, Fact, GroupId, GroupKind, NetworkFact};
use tribunal_model::ids::{BrokerSet, LeaderEpoch, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::Names;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct SharedState {
    /// The guarantees that the run's configuration provides.
    pub(in crate::check) guarantees: Guarantees,
    pub(in crate::check) counts: Counts,
    /// The leadership history of the metadata quorum.
    pub(in crate::check) quorum_time: QuorumTime,
    pub(in crate::check) names: Names,
    /// The processes that are running.
    pub(in crate::check) liveness: Liveness,
    /// The committed records and each replica's log.
    pub(in crate::check) ledger: Ledger,
    /// The records that producers have sent.
    pub(in crate::check) sends: ClientSends,
    pub(in crate::check) groups: ObservedGroups,
    pub(in crate::check) shares: ObservedShares,
    pub(in crate::check) idle_times: IdleTimes,
    /// The retention and compaction settings, and the clocks that brokers use to apply them.
    pub(in crate::check) retention_state: RetentionState,
    /// The applications' view of their transactions.
    pub(in crate::check) applications: ApplicationTransactions,
    /// The coordinators' view of the transactions.
    pub(in crate::check) coordinator_transactions: CoordinatorTransactions,
    /// The recreated topics, each with its creation time.
    pub(in crate::check) recreated_topics: SortedMap<TopicId, Instant>,
    quiet_period: QuietPeriod,
    /// Brokers that registered after an unclean shutdown.
    unclean_shutdowns: BrokerSet,
}

/// The checks to notify while an event is being applied.
pub(in crate::check) struct Listeners<'a> {
    pub(in crate::check) event: &'a Event,
    pub(in crate::check) checks: &'a mut CheckList,
}

impl Listeners<'_> {
    fn notify(&mut self, state: &SharedState, change: ObservedChange<'_>) {
        self.checks.on_change(CheckContext { event: self.event, names: &state.names }, state, change);
    }
}

/// How long group members that use the consumer protocol may keep reading a recreated topic, which they identify by name. This
/// grace period is long enough for the members' next heartbeats and the offset commits that follow.
const RECREATED_TOPIC_GRACE: Duration = Duration::from_secs(10);

impl SharedState {
    /// If the topic of `partition` was deleted and recreated, returns the end offset that the partition had before the deletion.
    pub(in crate::check) fn end_before_recreation(&self, partition: TopicPartition) -> Option<Offset> {
        self.recreated_topics.get(&partition.topic)?;
        let name = self.names.topic(partition.topic);
        let old = self.names.topics().filter(|(id, other)| *id != partition.topic && *other == name);
        let ends = old.filter_map(|(topic, _)| self.ledger.partition(TopicPartition { topic, ..partition }));
        ends.filter(|ledger| ledger.is_deleted).map(PartitionLedger::committed_end).max()
    }

    /// Returns the known bug that lets two members own a partition of a recreated topic, if that bug applies. Under the consumer
    /// protocol, the coordinator identifies topics by ID while the members use names.
    pub(in crate::check) fn recreated_topic_bug(
        &self,
        now: Instant,
        group: &GroupId,
        partition: TopicPartition,
    ) -> Option<KnownKafkaBug> {
        // A member with stale metadata still uses the ID of a deleted topic.
        let name = self.names.topic(partition.topic);
        let is_new = self
            .recreated_topics
            .iter()
            .any(|(topic, since)| now.since(*since) < RECREATED_TOPIC_GRACE && self.names.topic(*topic) == name);
        let has_targets = self.groups.group(group).is_some_and(|group| group.kind() == GroupKind::Consumer);
        (is_new && has_targets).then_some(KnownKafkaBug::TwoOwners)
    }

    /// Returns the known bug that lets a broker acknowledge a record without storing it, if that bug applies. The broker takes the
    /// record for a retry of an aborted record that had the same sequence number.
    pub(in crate::check) fn reused_sequence_bug(&self, partition: TopicPartition, record: AckedRecord) -> Option<KnownKafkaBug> {
        if self.guarantees.variants.transactions == TransactionRules::Version2
            || !self.sends.is_renumbered(record.producer, partition)
        {
            return None;
        }
        let stored = self.ledger.partition(partition)?.committed(record.offset)?.digest;
        (stored != record.digest && self.applications.is_aborted(partition, stored)).then_some(KnownKafkaBug::ReusedSequence)
    }

    pub(in crate::check) fn new(guarantees: Guarantees) -> Self {
        Self {
            retention_state: RetentionState::new(&guarantees),
            quiet_period: QuietPeriod::new(&guarantees),
            guarantees,
            ..Self::default()
        }
    }

    /// Ends any disk stall of the process that emitted the event. This method must run first, because the deadline checks consider
    /// only active processes.
    #[inline(always)]
    pub(in crate::check) fn end_disk_stall(&mut self, checks: &mut Listeners<'_>) {
        let event = checks.event;
        self.counts.observe(event);
        if is_emitted_by_process(&event.fact) && self.liveness.end_stall(event.process, event.at) {
            checks.notify(self, ObservedChange::DiskResumed);
        }
    }

    /// Applies an event to the shared state.
    #[inline(always)]
    pub(in crate::check) fn apply(&mut self, checks: &mut Listeners<'_>) {
        let event = checks.event;
        // Evaluate the state at the end of the quiet period before applying the event, which may be the next disruption.
        if self.quiet_period.is_due(event.at) {
            self.evaluate_convergence(checks);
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
            Fact::Transaction(fact) => self.coordinator_transactions.apply(checks.event.process, fact, &self.ledger),
            Fact::Share(fact) => self.shares.apply(event, fact, &mut self.counts),
            Fact::Fault(fact) => self.apply_fault(event, fact),
            Fact::World(fact) => self.apply_world(checks, fact),
        }
    }

    fn evaluate_convergence(&mut self, checks: &mut Listeners<'_>) {
        let mut quiet_period = std::mem::take(&mut self.quiet_period);
        let result = quiet_period.evaluate(self, checks.event.at);
        self.quiet_period = quiet_period;
        if let Some(result) = result {
            checks.notify(
                self,
                ObservedChange::QuietPeriodEnded {
                    unconverged: result.unconverged.as_ref(),
                    fault: result.fault,
                    group_step: result.group_step,
                },
            );
        }
    }

    /// Compares every leader of a partition with the replicas that could be elected to replace it.
    fn compare_isr(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition) {
        // The metadata log has no ISR, because a majority of the voters commits each record (KIP-595).
        if let Some(ledger) = self.ledger.partition(partition).filter(|ledger| ledger.is_data()) {
            let comparison = IsrComparison::from_ledger(ledger);
            checks.notify(self, ObservedChange::IsrCompared { partition, comparison: &comparison });
        }
    }

    /// Commits the records below `end` in the log of `leader`, which is the leader of `epoch`.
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
        let has_advanced = commit.to > commit.from && ledger.is_data();
        let stored = has_advanced.then(|| self.sends.store(ledger, &commit));
        if has_advanced {
            self.retention_state.commit(ledger, &commit);
        }
        checks.notify(self, ObservedChange::Committed { partition, epoch, end, commit: &commit, stored: stored.as_ref() });
    }
}

/// Returns whether the process emitted this event itself, which shows that the process is not stalled.
fn is_emitted_by_process(fact: &Fact) -> bool {
    match fact {
        Fact::Log(_)
        | Fact::Replica(_)
        | Fact::Client(_)
        | Fact::Controller(_)
        | Fact::Raft(_)
        | Fact::Group(_)
        | Fact::Share(_)
        | Fact::Transaction(_) => true,
        Fact::Network(_) | Fact::Fault(_) | Fact::World(_) => false,
    }
}
