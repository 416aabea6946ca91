//! How long partitions of a group had no owner: the cost of a rebalance.
//!
//! A partition is idle from the moment its last owner revokes it, loses it or dies until its next owner, which may be the same
//! consumer, has a position. Before its first owner it is not idle. When the run ends, a partition that the latest assignment
//! leaves out is not idle either.
//!
//! The consumers' events decide, as a user would see it: a partition is idle from the death of its owner on, not only from when the
//! coordinator removes the member; and a paused consumer that does not know of a rebalance still has its partitions.
//!
//! The kind of rebalancing (eager, cooperative, KIP-848) follows from the group's protocol and the assignor of its last assignment.
//!
//! Invariant: the counts have every idle time of a group that has ended, once.
//!
//! Called by: `Checks`, after `ObservedGroups` has applied an event.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::super::counts::Counts;
use super::ObservedGroups;
use tribunal_model::config::{Strategy, Value};
use tribunal_model::event::{AssignmentFacts, GroupId, GroupKind};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

/// The kind of rebalancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rebalancing {
    /// Classic: every member revokes all its partitions first.
    Eager,
    /// Classic: members revoke only partitions that get another owner (KIP-429).
    Cooperative,
    /// The consumer protocol: each member reconciles with the coordinator alone (KIP-848).
    Consumer,
}

impl Rebalancing {
    /// Its name in text and `--json`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Eager => "eager",
            Self::Cooperative => "cooperative",
            Self::Consumer => "consumer",
        }
    }
}

/// The idle times of one group and one kind of rebalancing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdleTime {
    pub group: GroupId,
    pub rebalancing: Rebalancing,
    /// How often a partition was idle.
    pub gaps: u64,
    /// The sum over all partitions.
    pub total: Duration,
    /// The longest single time.
    pub longest: Duration,
}

/// The partitions that are idle now, and the idle times that have ended.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct IdleTimes {
    open: SortedMap<(GroupId, TopicPartition), Instant>,
    over: SortedMap<(GroupId, Rebalancing), (u64, Duration, Duration)>,
    /// The groups whose last assignment is of the cooperative assignor.
    cooperative: SortedSet<GroupId>,
}

impl IdleTimes {
    pub(in super::super) fn plan(&mut self, group: &GroupId, assignment: &AssignmentFacts) {
        if assignment.assignor == Strategy::CooperativeSticky.text() {
            self.cooperative.insert(group.clone());
        } else {
            self.cooperative.remove(group);
        }
    }

    /// These partitions have lost an owner. Another consumer that still has one keeps it from being idle.
    pub(in super::super) fn begin(&mut self, at: Instant, groups: &ObservedGroups, group: &GroupId, partitions: &[TopicPartition]) {
        for partition in partitions {
            let mut others = groups.consumers_of(group);
            if !others.any(|(_, consumer)| consumer.owned.contains(partition)) {
                self.open.entry((group.clone(), *partition)).or_insert(at);
            }
        }
    }

    /// A consumer has a position in a partition: if it is the owner, the partition is no longer idle.
    pub(in super::super) fn end(
        &mut self,
        at: Instant,
        groups: &ObservedGroups,
        process: ProcessId,
        partition: TopicPartition,
        counts: &mut Counts,
    ) {
        if self.open.is_empty() {
            return;
        }
        let Some(consumer) = groups.consumer(process).filter(|consumer| consumer.owned.contains(&partition)) else { return };
        if let Some(since) = self.open.remove(&(consumer.group.clone(), partition)) {
            self.count(groups, &consumer.group, at.since(since), counts);
        }
    }

    /// The run ends: partitions that are idle and assigned were so until now.
    pub(in super::super) fn finish(&mut self, at: Instant, groups: &ObservedGroups, counts: &mut Counts) {
        for ((group, partition), since) in std::mem::take(&mut self.open) {
            if groups.group(&group).is_some_and(|known| known.plans(partition)) {
                self.count(groups, &group, at.since(since), counts);
            }
        }
    }

    /// Every group with an idle partition, in the order of their ids.
    pub(in super::super) fn of_groups(&self) -> Vec<IdleTime> {
        let line = |((group, rebalancing), (gaps, total, longest)): (&(GroupId, Rebalancing), &(u64, Duration, Duration))| {
            IdleTime { group: group.clone(), rebalancing: *rebalancing, gaps: *gaps, total: *total, longest: *longest }
        };
        self.over.iter().map(line).collect()
    }

    fn count(&mut self, groups: &ObservedGroups, group: &GroupId, span: Duration, counts: &mut Counts) {
        let rebalancing = match groups.group(group).map(super::ObservedGroup::kind) {
            Some(GroupKind::Consumer) => Rebalancing::Consumer,
            Some(GroupKind::Classic) | None if self.cooperative.contains(group) => Rebalancing::Cooperative,
            Some(GroupKind::Classic) | None => Rebalancing::Eager,
        };
        counts.partition_idle_us += span.0;
        *match rebalancing {
            Rebalancing::Eager => &mut counts.partition_idle_eager_us,
            Rebalancing::Cooperative => &mut counts.partition_idle_cooperative_us,
            Rebalancing::Consumer => &mut counts.partition_idle_consumer_us,
        } += span.0;
        let (gaps, total, longest) = self.over.entry((group.clone(), rebalancing)).or_default();
        *gaps += 1;
        *total = total.plus(span);
        *longest = (*longest).max(span);
    }
}
