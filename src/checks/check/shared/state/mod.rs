//! The state that all checks share, derived from the events of a run.
//!
//! Each submodule applies one category of events. As an event changes the state, the checks are
//! notified of each [`ObservedChange`].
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

use crate::check::Tolerances;
use crate::check::change::ObservedChange;
use crate::check::clients::sends::ClientSends;
use crate::check::excuse::Evidence;
use crate::check::group::ObservedGroups;
use crate::check::group::idle_time::IdleTimes;
use crate::check::group::ownership::OwnershipHistory;
use crate::check::list::CheckList;
use crate::check::quorum::quorum_time::QuorumTime;
use crate::check::recovery::Phase;
use crate::check::share::ObservedShares;
use crate::check::shared::comparison::IsrComparison;
use crate::check::shared::disruptions::Disruptions;
use crate::check::shared::ledger::Ledger;
use crate::check::shared::liveness::Liveness;
use crate::check::shared::quiet_period::QuietPeriod;
use crate::check::storage::RetentionState;
use crate::check::transactions::CoordinatorTransactions;
use crate::check::transactions::applications::ApplicationTransactions;
use tribunal_model::event::{
    ApiKey, ConnectionNumber, Event, Fact, MessageFacts, NetworkFact, SHARE_STATE_TOPIC,
    offsets_partition, share_coordinator_key,
};
use tribunal_model::expect::Counts;
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicId, TopicPartition};
use tribunal_model::plan::Guarantees;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::Names;
use tribunal_trace::history::History;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct SharedState {
    /// The guarantees that the run's configuration provides.
    pub(in crate::check) guarantees: Guarantees,
    /// Whether a report accepts `auto.offset.reset` as the excuse for a skipped record.
    pub(in crate::check) accepts_offset_resets: bool,
    pub(in crate::check) phase: Phase,
    pub(in crate::check) counts: Counts,
    /// The leadership history of the metadata quorum.
    pub(in crate::check) quorum_time: QuorumTime,
    pub(in crate::check) names: Names,
    /// The processes that are running.
    pub(in crate::check) liveness: Liveness,
    /// The committed records and each replica's log.
    pub(in crate::check) ledger: Ledger,
    /// What has happened to each record.
    pub(in crate::check) history: History,
    /// The order of the acknowledged sends, and the reasons why records were resent.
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
    /// The recreated topics, each with the time and the step of its creation.
    pub(in crate::check) recreated_topics: SortedMap<TopicId, (Instant, Step)>,
    quiet_period: QuietPeriod,
    pub(in crate::check) tolerances: Tolerances,
    pub(in crate::check) ownership: OwnershipHistory,
    pub(in crate::check) disruptions: Disruptions,
    /// The events that can justify an excuse. The value is `None` only while it is being updated.
    pub(in crate::check) evidence: Option<Box<Evidence>>,
    /// The time of the latest event, not counting messages.
    pub(in crate::check) now: Instant,
}

/// The checks to notify while an event is being applied.
pub(in crate::check) struct Listeners<'a> {
    pub(in crate::check) event: &'a Event,
    pub(in crate::check) checks: &'a mut CheckList,
}

impl Listeners<'_> {
    #[inline(never)]
    fn notify(&mut self, state: &SharedState, change: ObservedChange<'_>) {
        self.notify_inline(state, change);
    }

    /// Like [`Self::notify`], but for frequent changes. The kind of change is known at the call
    /// site, so the compiler removes the checks that ignore that kind.
    #[inline(always)]
    fn notify_inline(&mut self, state: &SharedState, change: ObservedChange<'_>) {
        self.checks.on_change(self.event, state, change);
    }
}

impl SharedState {
    /// Returns the deleted partitions that had the same topic name and index as `partition`, which
    /// may be one of them.
    pub(in crate::check) fn deleted_namesakes(
        &self,
        partition: TopicPartition,
    ) -> impl Iterator<Item = TopicPartition> {
        let name = self.names.topic(partition.topic);
        let namesakes = self
            .names
            .topics()
            .filter(move |(_, other)| *other == name)
            .map(move |(topic, _)| TopicPartition { topic, ..partition });
        namesakes.filter(|old| self.ledger.partition(*old).is_some_and(|ledger| ledger.is_deleted))
    }

    /// Returns the partition of an internal topic that stores a group or a transactional ID.
    pub(in crate::check) fn coordinator_log(
        &self,
        topic: &str,
        key: &str,
    ) -> Option<TopicPartition> {
        let (topic, _) = self.names.topics().filter(|(_, name)| *name == topic).last()?;
        let partitions =
            self.ledger.data_partitions().filter(|ledger| ledger.partition.topic == topic).count();
        Some(TopicPartition {
            topic,
            partition: offsets_partition(key, u32::try_from(partitions).ok()?),
        })
    }

    /// Returns the partition of `__share_group_state` that stores a share partition.
    pub(in crate::check) fn share_state_log(
        &self,
        group: &str,
        partition: TopicPartition,
    ) -> Option<TopicPartition> {
        self.coordinator_log(SHARE_STATE_TOPIC, &share_coordinator_key(group, partition))
    }

    pub(in crate::check) fn new(guarantees: Guarantees) -> Self {
        Self {
            retention_state: RetentionState::new(&guarantees),
            quiet_period: QuietPeriod::new(&guarantees),
            history: History::for_clients(&guarantees.begins),
            guarantees,
            evidence: Some(Box::default()),
            ..Self::default()
        }
    }

    /// Ends any disk stall of the process that emitted the event. This method must run first,
    /// because the deadline checks consider only active processes.
    #[inline(always)]
    pub(in crate::check) fn end_disk_stall(&mut self, checks: &mut Listeners<'_>) {
        let event = checks.event;
        self.counts.observe(event);
        if is_emitted_by_process(&event.fact) && self.liveness.end_stall(event.process, event.at) {
            checks.notify(self, ObservedChange::DiskResumed);
        }
    }

    /// Applies an event to the shared state. `sender` is the connection that carried a record.
    #[inline(always)]
    pub(in crate::check) fn apply(&mut self, checks: &mut Listeners<'_>, sender: ConnectionNumber) {
        let event = checks.event;
        // Evaluate the state at the end of the quiet period before applying the event, which may be
        // the next disruption.
        if self.quiet_period.is_due(event.at) {
            self.evaluate_convergence(checks);
        }
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message }) => {
                self.disruptions.last_message = Some((event.step, *to));
                if self.history.needs_messages() {
                    self.history.observe(event);
                }
                if matches!(
                    message.api,
                    ApiKey::JoinGroup
                        | ApiKey::SyncGroup
                        | ApiKey::OffsetFetch
                        | ApiKey::AddPartitionsToTxn
                ) {
                    self.apply_coordinator_message(event, message);
                }
            }
            Fact::Network(NetworkFact::MessageDelivered { .. }) => {}
            _ => self.apply_fact(checks, sender),
        }
    }

    fn apply_coordinator_message(&mut self, event: &Event, message: &MessageFacts) {
        if message.api == ApiKey::JoinGroup && !message.is_response {
            self.ownership
                .start_joining(event, self.tolerances.rebalance.get(&event.process).copied());
        }
        self.update_evidence(|evidence, state| evidence.observe(event, state));
    }

    fn update_evidence(&mut self, update: impl FnOnce(&mut Evidence, &Self)) {
        if let Some(mut evidence) = self.evidence.take() {
            update(&mut evidence, self);
            self.evidence = Some(evidence);
        }
    }

    fn apply_fact(&mut self, checks: &mut Listeners<'_>, sender: ConnectionNumber) {
        let event = checks.event;
        self.now = event.at;
        self.history.observe_from(event, sender);
        if !matches!(event.fact, Fact::Log(_) | Fact::Replica(_)) {
            self.disruptions.observe(event, self.guarantees.heal_time);
        }
        if Evidence::observes(&event.fact) {
            self.update_evidence(|evidence, state| evidence.observe(event, state));
        }
        match &event.fact {
            Fact::Network(fact) => self.apply_network(event, fact),
            Fact::Log(fact) => self.apply_log(checks, fact),
            Fact::Replica(fact) => self.apply_replica(checks, fact),
            Fact::Client(fact) => self.apply_client(checks, fact),
            Fact::Controller(fact) => self.apply_controller(checks, fact),
            Fact::Raft(fact) => self.apply_raft(checks, fact),
            Fact::Group(fact) => self.apply_group(checks, fact),
            Fact::Transaction(fact) => {
                self.coordinator_transactions.apply(event, fact, &self.ledger);
            }
            Fact::Share(fact) => self.shares.apply(event, fact, &mut self.counts),
            Fact::Fault(fact) => self.apply_fault(event, fact),
            Fact::World(fact) => self.apply_world(checks, fact),
        }
    }

    fn evaluate_convergence(&mut self, checks: &mut Listeners<'_>) {
        self.now = checks.event.at;
        let mut quiet_period = std::mem::take(&mut self.quiet_period);
        let is_quiet = quiet_period.advance(self, checks.event.at);
        self.quiet_period = quiet_period;
        checks.notify(self, ObservedChange::ProgressDue { is_quiet });
    }

    /// Compares every leader of a partition with the replicas that could be elected to replace it.
    fn compare_isr(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition) {
        // The metadata log has no ISR, because a majority of the voters commits each record
        // (KIP-595).
        if let Some(ledger) = self.ledger.partition(partition).filter(|ledger| ledger.is_data()) {
            let comparison = IsrComparison::from_ledger(ledger);
            checks.notify_inline(
                self,
                ObservedChange::IsrCompared { partition, comparison: &comparison },
            );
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
        let stored = has_advanced
            .then(|| self.sends.store(&self.history, ledger, &commit, checks.event.step));
        if has_advanced {
            self.retention_state.commit(ledger, &commit);
        }
        checks.notify_inline(
            self,
            ObservedChange::Committed {
                partition,
                epoch,
                end,
                commit: &commit,
                stored: stored.as_ref(),
            },
        );
    }
}

/// Returns whether the process emitted this event itself, which shows that the process is not
/// stalled.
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
