//! Summarizes every partition at one step: its end offset, its trouble, and who consumes it.
//!
//! The numbers are those of `kafka-consumer-groups.sh`. The end offset is the leader's high
//! watermark, which that tool calls `LOG-END-OFFSET`, and lag is that offset minus the committed
//! offset. A group has no lag before its first commit.

use std::cmp::Reverse;
use std::ops::Range;
use std::sync::Arc;

use super::{GroupView, PartitionView, ProcessState, ProcessView, Role, View};
use tribunal_model::event::{GroupId, MemberId};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};

/// What is wrong with a partition, from the least to the most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trouble {
    Reassigning,
    /// This replica is not in the ISR.
    OutOfSync(BrokerId),
    /// A group has members, but none of them consumes the partition.
    NoConsumer,
    TwoConsumers,
    /// This member of the ISR cannot fetch, so the high watermark cannot advance.
    WaitsFor(BrokerId),
    BelowMinIsr,
    /// The leader can reach none of the other members of the ISR.
    LeaderCutOff,
    /// A former leader still acts as the leader.
    TwoLeaders,
    /// No leader is elected, or the elected one is not running.
    NoLeader,
    /// The partition lacks this many acknowledged records. Only a history has that count.
    Lost(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaState {
    Leader,
    /// The elected leader is down or paused, or its log is offline.
    StoppedLeader,
    FormerLeader,
    InSync,
    OutOfSync,
    /// A reassignment is adding the replica, which has yet to join the ISR.
    Adding,
    Stopped,
    /// The follower's link to the leader has failed.
    CutOff,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    Process(ProcessId),
    /// An external consumer, which is known only to its coordinator.
    Member(MemberId),
    Both(ProcessId, ProcessId),
}

/// The progress of a group, or of a consumer without a group, in one partition.
#[derive(Clone, Debug)]
pub struct Reading {
    pub group: Option<GroupId>,
    pub owner: Option<Owner>,
    pub lag: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct PartitionSummary {
    pub id: TopicPartition,
    pub end: Offset,
    pub trouble: Option<Trouble>,
    /// The consumer with the highest lag.
    pub reading: Option<Reading>,
    pub readers: usize,
}

#[derive(Clone, Debug)]
pub struct TopicSummary {
    pub id: TopicId,
    /// The topic's indexes in [`Overview::partitions`].
    pub partitions: Range<usize>,
    /// The sums over the partitions.
    pub end: u64,
    pub lag: Option<u64>,
    pub troubled: usize,
}

#[derive(Clone, Debug)]
pub struct GroupSummary {
    pub id: GroupId,
    pub lag: Option<u64>,
    /// The member whose partitions have the highest lag, with that lag.
    pub slowest: Option<(Owner, u64)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RowOrder {
    #[default]
    Name,
    Lag,
    Trouble,
}

#[derive(Clone, Debug, Default)]
pub struct Overview {
    /// The existing partitions, sorted by ID.
    pub partitions: Vec<PartitionSummary>,
    pub groups: Vec<GroupSummary>,
}

/// Returns the offset up to which consumers can read. Without a leader, that is the highest high
/// watermark of any replica.
#[must_use]
pub fn end_offset(partition: &PartitionView) -> Offset {
    partition.leader().map_or_else(|| partition.committed_end(), |leader| leader.high_watermark)
}

/// Returns a group's lag, or `None` if the group has no committed offset.
#[must_use]
pub fn group_lag(partition: &PartitionView, group: &str) -> Option<u64> {
    Some(end_offset(partition).0.saturating_sub(partition.committed_by(group)?.0))
}

#[must_use]
pub fn replica_state(view: &View, partition: &PartitionView, broker: BrokerId) -> ReplicaState {
    let replica = partition.replica(broker);
    let works = view.is_up(broker) && replica.is_none_or(|replica| replica.role != Role::Offline);
    let leader = partition.leader_id();
    let is_cut_off = |leader: BrokerId| {
        let [own, leader] = [broker, leader].map(ProcessId::Broker);
        !view.faults().is_empty()
            && (view.is_link_down(own, leader) || view.is_link_down(leader, own))
    };
    let is_adding = partition.committed.as_ref().is_some_and(|facts| facts.adding.contains(broker));
    match () {
        () if leader == Some(broker) && works => ReplicaState::Leader,
        () if leader == Some(broker) => ReplicaState::StoppedLeader,
        () if !works => ReplicaState::Stopped,
        () if replica.is_some_and(super::ReplicaView::leads) => ReplicaState::FormerLeader,
        () if leader.is_some_and(is_cut_off) => ReplicaState::CutOff,
        () if partition.is_in_sync(broker) => ReplicaState::InSync,
        () if is_adding => ReplicaState::Adding,
        () => ReplicaState::OutOfSync,
    }
}

/// Returns the worst trouble of a partition's replicas. `min_insync` is the cluster's default.
fn replication_trouble(view: &View, partition: &PartitionView, min_insync: u32) -> Option<Trouble> {
    let facts = partition.committed.as_ref()?;
    let Some(leader) = facts.leader else { return Some(Trouble::NoLeader) };
    let (mut worst, mut cut_off) = (None, 0);
    for &broker in &facts.replicas {
        let state = replica_state(view, partition, broker);
        let is_in_isr = facts.isr.contains(broker);
        cut_off += usize::from(is_in_isr && state == ReplicaState::CutOff);
        worst = worst.max(match state {
            ReplicaState::Leader | ReplicaState::InSync => None,
            ReplicaState::StoppedLeader => Some(Trouble::NoLeader),
            // Every orderly change of the leader has a moment in which the former one has yet to
            // learn of it. That matters only once the new leader has taken over.
            ReplicaState::FormerLeader => {
                let has_taken_over =
                    partition.replica(leader).is_some_and(super::ReplicaView::leads);
                has_taken_over.then_some(Trouble::TwoLeaders)
            }
            ReplicaState::Adding => Some(Trouble::Reassigning),
            _ if is_in_isr => Some(Trouble::WaitsFor(broker)),
            _ => Some(Trouble::OutOfSync(broker)),
        });
    }
    // Kafka limits `min.insync.replicas` to the replication factor.
    let needed = (partition.min_insync.unwrap_or(min_insync) as usize).min(facts.replicas.len());
    let is_isolated = cut_off > 1 && cut_off + 1 == facts.isr.len();
    worst
        .max((facts.isr.len() < needed).then_some(Trouble::BelowMinIsr))
        .max(is_isolated.then_some(Trouble::LeaderCutOff))
        .max((!facts.removing.is_empty()).then_some(Trouble::Reassigning))
}

/// Returns the owner of each partition that a group has ever been assigned.
fn owners(group: &GroupView) -> Vec<(TopicPartition, Option<Owner>)> {
    let mut assigned = SortedMap::new();
    if group.owned.iter().any(|owned| owned.holdings.is_empty()) {
        let is_simulated = |id: &MemberId| {
            group.consumers.iter().any(|consumer| consumer.member.as_ref() == Some(id))
        };
        // A simulated member that is waiting for its first assignment has no member ID yet.
        let has_external = group.members.len() > group.consumers.len();
        for member in group.members.iter().filter(|own| has_external && !is_simulated(&own.member))
        {
            assigned.extend(member.target.iter().map(|id| (*id, &member.member)));
        }
    }
    let owner = |owned: &Arc<super::OwnershipView>| {
        let mut processes = owned.owners();
        let owner = match (processes.next(), processes.next()) {
            (Some(first), Some(second)) => Some(Owner::Both(first, second)),
            (Some(process), None) => Some(Owner::Process(process)),
            _ => assigned.get(&owned.partition).map(|member| Owner::Member(Arc::clone(member))),
        };
        (owned.partition, owner)
    };
    group.owned.iter().map(owner).collect()
}

impl PartitionSummary {
    #[must_use]
    pub fn lag(&self) -> Option<u64> {
        self.reading.as_ref()?.lag
    }

    pub fn add_reading(&mut self, reading: Reading) {
        self.readers += 1;
        if self.reading.is_none() || reading.lag > self.lag() {
            self.reading = Some(reading);
        }
    }
}

impl Overview {
    /// Summarizes the partitions of `topics`, which must be sorted. `min_insync` is the cluster's
    /// default for `min.insync.replicas`.
    #[must_use]
    pub fn new(view: &View, topics: &[TopicId], min_insync: u32) -> Self {
        let mut overview = Self::default();
        let mut sources = Vec::new();
        for partition in view.partitions() {
            let exists = partition.committed.is_some() && !partition.is_deleted;
            if !exists || topics.binary_search(&partition.partition.topic).is_err() {
                continue;
            }
            let mut summary = PartitionSummary {
                id: partition.partition,
                end: end_offset(partition),
                trouble: replication_trouble(view, partition, min_insync),
                reading: None,
                readers: 0,
            };
            // A consumer without a group commits nothing, so its lag is Kafka's `records-lag`.
            for reader in partition.readers.iter().filter(|reader| reader.group.is_none()) {
                let lag = Some(summary.end.0.saturating_sub(reader.position.0));
                let owner = Some(Owner::Process(reader.consumer));
                summary.add_reading(Reading { group: None, owner, lag });
            }
            overview.partitions.push(summary);
            sources.push(partition);
        }
        for group in view.groups() {
            overview.add_group(view, group, &sources);
        }
        overview
    }

    fn add_group(&mut self, view: &View, group: &GroupView, sources: &[&PartitionView]) {
        let mut owners = owners(group).into_iter().peekable();
        let (mut total, mut by_owner) = (None, SortedMap::<Owner, u64>::new());
        for (summary, partition) in self.partitions.iter_mut().zip(sources) {
            while owners.next_if(|(id, _)| *id < summary.id).is_some() {}
            let assigned = owners.next_if(|(id, _)| *id == summary.id);
            let lag = group_lag(partition, &group.group);
            if assigned.is_none() && lag.is_none() {
                continue;
            }
            let is_expected = assigned.is_some() && !group.members.is_empty();
            let owner = assigned.and_then(|(_, owner)| owner);
            let is_paused = |process: &ProcessView| process.state == ProcessState::Paused;
            summary.trouble = summary.trouble.max(match &owner {
                None if is_expected => Some(Trouble::NoConsumer),
                Some(Owner::Process(id)) if view.process(*id).is_some_and(is_paused) => {
                    Some(Trouble::NoConsumer)
                }
                Some(Owner::Both(..)) => Some(Trouble::TwoConsumers),
                _ => None,
            });
            if let Some(lag) = lag {
                *total.get_or_insert(0) += lag;
                if let Some(owner) = &owner {
                    *by_owner.entry(owner.clone()).or_default() += lag;
                }
            }
            summary.add_reading(Reading { group: Some(Arc::clone(&group.group)), owner, lag });
        }
        let slowest = by_owner.into_iter().min_by_key(|(_, lag)| Reverse(*lag));
        self.groups.push(GroupSummary { id: Arc::clone(&group.group), lag: total, slowest });
    }

    #[must_use]
    pub fn index(&self, id: TopicPartition) -> Option<usize> {
        self.partitions.binary_search_by_key(&id, |summary| summary.id).ok()
    }

    #[must_use]
    pub fn topics(&self) -> Vec<TopicSummary> {
        let mut topics: Vec<TopicSummary> = Vec::new();
        for own in self.partitions.chunk_by(|one, next| one.id.topic == next.id.topic) {
            let Some(first) = own.first() else { continue };
            let start = topics.last().map_or(0, |previous| previous.partitions.end);
            topics.push(TopicSummary {
                id: first.id.topic,
                partitions: start..start + own.len(),
                end: own.iter().map(|summary| summary.end.0).sum(),
                lag: own.iter().filter_map(PartitionSummary::lag).reduce(|sum, lag| sum + lag),
                troubled: own.iter().filter(|summary| summary.trouble.is_some()).count(),
            });
        }
        topics
    }

    /// Returns the indexes of the partitions, with the highest lag or the worst trouble first.
    #[must_use]
    pub fn ordered(&self, order: RowOrder) -> Vec<usize> {
        let mut all = Vec::from_iter(self.partitions.iter().enumerate());
        match order {
            RowOrder::Name => {}
            RowOrder::Lag => all.stable_sort_by_key(|(_, summary)| Reverse(summary.lag())),
            RowOrder::Trouble => all.stable_sort_by_key(|(_, summary)| Reverse(summary.trouble)),
        }
        all.into_iter().map(|(index, _)| index).collect()
    }

    /// Returns the number of partitions with each trouble, starting with the worst. All partitions
    /// that have lost records count as `Lost(0)`.
    #[must_use]
    pub fn troubles(&self) -> Vec<(Trouble, usize)> {
        let mut counts = SortedMap::<Trouble, usize>::new();
        for trouble in self.partitions.iter().filter_map(|summary| summary.trouble) {
            let kind = if let Trouble::Lost(_) = trouble { Trouble::Lost(0) } else { trouble };
            *counts.entry(kind).or_default() += 1;
        }
        counts.iter().rev().map(|(trouble, count)| (*trouble, *count)).collect()
    }
}

/// Drops all but the last `kept` records of each log, so that the view of an endless run stops
/// growing. The offsets stay correct, and the dropped records look as if retention had deleted them.
pub fn forget_records(view: &mut View, kept: u64) {
    for partition in Arc::make_mut(&mut view.partitions) {
        let first = Offset(partition.committed_end().0.saturating_sub(kept));
        if first <= partition.start() {
            continue;
        }
        let partition = Arc::make_mut(partition);
        partition.acked.remove_below(first);
        for replica in &mut partition.replicas {
            replica.log.remove_below(first);
            replica.start = replica.start.max(first.min(replica.end));
        }
    }
}
