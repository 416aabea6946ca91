//! The state of the cluster at one step, reconstructed from the preceding events. The view contains
//! each replica's log and offsets, the processes, links and faults, the committed metadata, the
//! acknowledged records, the consumers' positions and the consumer groups.
//!
//! Invariant: the view depends only on the events, and it stores each replica's local knowledge
//! separately. The cost of applying an event does not depend on the length of the logs. Records are
//! stored in copy-on-write pages, so a cloned view shares all unmodified pages with the original.
//!
//! The view does not contain the records of the metadata log (`__cluster_metadata-0`). The view
//! tracks only the start and end offsets of each server's metadata log, and how much of that log is
//! committed and applied.

mod apply;
mod group;
mod groups;
mod link;
mod metadata;
pub(crate) mod overview;
mod pages;
mod partition;
mod replicas;
mod role_status;
mod server;
mod transactions;

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, StableSort};

use tribunal_model::event::{
    Event, FaultIndex, TransactionFacts, TransactionState, TransactionalId, VoterSetFacts,
};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::time::{Duration, Instant, Timestamp};

pub use group::{Commit, ConsumerView, GroupView, MemberView, OwnershipPeriod, OwnershipView};
pub use link::{LastMessage, LinkView};
pub use metadata::TopicView;
pub use pages::PagedMap;
pub use partition::{AckedRecord, PartitionConsumer, PartitionView, RecordView, ReplicaView, Role};
pub use role_status::RoleStatus;
pub use server::{DiskView, FencingState, ProcessState, ProcessView, QuorumView, Registration};
pub use transactions::{LogTransactions, TransactionOutcome, TransactionRole};

/// Returns the entry that a binary search of `entries` has `found`. If the search failed, inserts
/// `new()` in sorted order first.
fn found_or_insert<T>(
    found: Result<usize, usize>,
    entries: &mut Vec<T>,
    new: impl FnOnce() -> T,
) -> &mut T {
    let index = found.unwrap_or_else(|index| {
        entries.insert(index, new());
        index
    });
    entries.get_mut(index).expect("the entry was just found or inserted")
}

/// The state of the cluster at one step.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct View {
    at: Instant,
    applied: u32,
    processes: Arc<Vec<ProcessView>>,
    partitions: Arc<Vec<Arc<PartitionView>>>,
    groups: Arc<Vec<Arc<GroupView>>>,
    /// The state of each transaction, together with the coordinator that wrote the state.
    transactions: Arc<SortedMap<TransactionalId, (ProcessId, Arc<TransactionFacts>)>>,
    links: link::Links,
    topics: Arc<Vec<TopicView>>,
    features: Arc<Vec<(Arc<String>, u16)>>,
    faults: Arc<Vec<FaultIndex>>,
    metadata_end: Offset,
    quorum: Option<(ProcessId, LeaderEpoch)>,
}

impl View {
    /// Creates the initial view, to which no events have been applied.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates the view that results from applying all `events`.
    #[must_use]
    pub fn from_events(events: &[Event]) -> Self {
        let mut view = Self::new();
        for event in events {
            view.apply(event);
        }
        view
    }

    /// Returns the time of the last applied event.
    #[must_use]
    pub fn at(&self) -> Instant {
        self.at
    }

    /// Returns the step of the last applied event, or `None` if no event has been applied.
    #[must_use]
    pub fn step(&self) -> Option<Step> {
        self.applied.checked_sub(1).map(Step)
    }

    /// Returns every partition that has appeared in an event, in sorted order.
    pub fn partitions(&self) -> impl Iterator<Item = &PartitionView> {
        self.partitions.iter().map(Arc::as_ref)
    }

    #[must_use]
    pub fn partition(&self, partition: TopicPartition) -> Option<&PartitionView> {
        let index =
            self.partitions.binary_search_by_key(&partition, |entry| entry.partition).ok()?;
        self.partitions.get(index).map(Arc::as_ref)
    }

    /// Returns the latest committed state of every transactional ID.
    pub fn transactions(&self) -> impl Iterator<Item = (&TransactionalId, &TransactionFacts)> {
        self.transactions.iter().map(|(id, (_, transaction))| (id, &**transaction))
    }

    #[must_use]
    pub fn transaction(&self, id: &TransactionalId) -> Option<&TransactionFacts> {
        self.transactions.get(id).map(|(_, transaction)| &**transaction)
    }

    /// Returns the time until the coordinator aborts a transaction for exceeding its timeout,
    /// according to the coordinator's clock. Returns `None` if the ID has no open transaction.
    #[must_use]
    pub fn transaction_time_left(&self, id: &TransactionalId) -> Option<Duration> {
        let end = self.time_at_age(id, self.transaction(id)?.timeout)?;
        Some(Duration(end.0.saturating_sub(self.at.0)))
    }

    /// Returns how long an ID's transaction has been open according to its coordinator's wall
    /// clock, or `None` if the ID has no open transaction.
    #[doc(hidden)]
    pub fn transaction_age(&self, id: &TransactionalId) -> Option<Duration> {
        let start = self.time_at_age(id, Duration::ZERO)?;
        Some(self.at.since(start.min(self.at)))
    }

    /// Returns the simulated time at which an open transaction has the given age according to its
    /// coordinator's wall clock.
    fn time_at_age(&self, id: &TransactionalId, age: Duration) -> Option<Instant> {
        let (coordinator, transaction) = self.transactions.get(id)?;
        let started =
            transaction.started.filter(|_| transaction.state == TransactionState::Ongoing)?;
        let offset = self.process(*coordinator).map_or(0, |entry| entry.clock_offset_us);
        let micros = started
            .plus(age)
            .0
            .saturating_sub(Timestamp::RUN_START.0)
            .saturating_mul(1_000)
            .saturating_sub(offset);
        Some(Instant(u64::try_from(micros).unwrap_or(0)))
    }

    /// Returns every group that has appeared in an event, sorted by group ID.
    pub fn groups(&self) -> impl Iterator<Item = &GroupView> {
        self.groups.iter().map(Arc::as_ref)
    }

    #[must_use]
    pub fn group(&self, group: &str) -> Option<&GroupView> {
        let index = self.groups.binary_search_by(|entry| entry.group.as_str().cmp(group)).ok()?;
        self.groups.get(index).map(Arc::as_ref)
    }

    /// Returns every process, sorted by ID.
    #[must_use]
    pub fn processes(&self) -> &[ProcessView] {
        &self.processes
    }

    #[must_use]
    pub fn process(&self, process: ProcessId) -> Option<&ProcessView> {
        let index = self.processes.binary_search_by_key(&process, |entry| entry.process).ok()?;
        self.processes.get(index)
    }

    /// Returns a one-way link, or `None` if the link has had no messages and no failures.
    #[must_use]
    pub fn link(&self, from: ProcessId, to: ProcessId) -> Option<&LinkView> {
        self.links.get(from, to)
    }

    /// Returns the number of messages in flight.
    #[must_use]
    pub fn in_flight(&self) -> u32 {
        self.links.iter().map(|link| link.in_flight).sum()
    }

    /// Returns the active faults, in the order in which they began.
    #[must_use]
    pub fn faults(&self) -> &[FaultIndex] {
        &self.faults
    }

    /// Returns all topics in creation order, including deleted topics.
    #[must_use]
    pub fn topics(&self) -> &[TopicView] {
        &self.topics
    }

    /// Returns the features and their levels.
    pub fn features(&self) -> impl Iterator<Item = (&str, u16)> {
        self.features.iter().map(|(name, level)| (name.as_str(), *level))
    }

    /// Returns the end offset (exclusive) of the committed metadata.
    #[must_use]
    pub fn metadata_end(&self) -> Offset {
        self.metadata_end
    }

    /// Returns the most recently elected quorum leader and its epoch, unless that leader has
    /// resigned. The leader may be down.
    #[must_use]
    pub fn quorum_leader(&self) -> Option<(ProcessId, LeaderEpoch)> {
        self.quorum
    }

    /// Returns the latest committed voter set that any server has reported, or `None` if no voter
    /// set has been reported.
    #[must_use]
    pub fn voters(&self) -> Option<&Arc<VoterSetFacts>> {
        let reported = self.processes.iter().filter_map(|process| process.quorum.voters.as_ref());
        let committed =
            reported.filter(|set| set.offset < self.metadata_end || set.offset == Offset::ZERO);
        committed.max_by_key(|set| (set.offset, set.epoch))
    }

    /// Returns whether a server is in the committed voter set.
    #[must_use]
    pub fn is_voter(&self, process: ProcessId) -> bool {
        self.voters().is_some_and(|set| set.voters.iter().any(|voter| voter.voter == process))
    }

    /// Returns the servers in the metadata quorum, which are the controllers and all other voters.
    pub fn quorum(&self) -> impl Iterator<Item = &ProcessView> {
        let members = self.processes.iter();
        members.filter(|entry| {
            matches!(entry.process, ProcessId::Controller(_)) || self.is_voter(entry.process)
        })
    }

    /// Returns whether a broker is up and not paused.
    #[must_use]
    pub fn is_up(&self, broker: BrokerId) -> bool {
        self.process(ProcessId::Broker(broker))
            .is_some_and(|process| process.state == ProcessState::Up)
    }

    /// Returns whether the link from `from` to `to` is down.
    #[must_use]
    pub fn is_link_down(&self, from: ProcessId, to: ProcessId) -> bool {
        self.links.get(from, to).is_some_and(|link| link.cuts > 0)
    }

    /// Returns the peers whose link with `process` is down in either direction, in sorted order.
    #[must_use]
    pub fn partitioned_peers(&self, process: ProcessId) -> Vec<ProcessId> {
        let mut peers: Vec<ProcessId> = self
            .links
            .iter()
            .filter(|link| link.cuts > 0)
            .filter_map(|link| match process {
                _ if link.from == process => Some(link.to),
                _ if link.to == process => Some(link.from),
                _ => None,
            })
            .collect();
        peers.stable_sort();
        peers.dedup();
        peers
    }
}
