//! Measures the cost of rebalances as the time during which a group's partitions have no owner.
//!
//! A partition becomes idle when it is revoked or lost, or when its owner terminates. The partition
//! stays idle until its next owner has a fetch position. The next owner may be the consumer that
//! owned the partition before. A partition is not idle before its first assignment. At the end of
//! the run, partitions that the latest assignment omits are not counted as idle.
//!
//! The measurement uses consumer events, so it reflects what a user would see. A partition becomes
//! idle as soon as its owner crashes, even before the coordinator removes the member. A paused
//! consumer that has not noticed a rebalance still owns its partitions.
//!
//! The group's protocol and the assignor of its latest assignment determine the rebalance type:
//! eager, cooperative or KIP-848.
//!
//! Invariant: the counters include each completed idle period exactly once.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::ObservedGroups;
use tribunal_model::config::{Strategy, Value};
use tribunal_model::event::{AssignmentFacts, GroupId, GroupKind};
use tribunal_model::expect::Counts;
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

/// The type of rebalancing that a group uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RebalanceProtocol {
    /// The classic protocol, in which every member revokes all of its partitions before a
    /// rebalance.
    Eager,
    /// The classic protocol with cooperative rebalancing, in which members revoke only the
    /// partitions that move (KIP-429).
    Cooperative,
    /// The consumer protocol, in which each member reconciles its assignment with the coordinator
    /// independently (KIP-848).
    Consumer,
}

impl RebalanceProtocol {
    /// Returns the name used in text and `--json` output.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Eager => "eager",
            Self::Cooperative => "cooperative",
            Self::Consumer => "consumer",
        }
    }
}

/// The partition idle time of one group under one type of rebalancing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdleTime {
    pub group: GroupId,
    pub rebalancing: RebalanceProtocol,
    /// The number of idle periods.
    pub gaps: u64,
    /// The idle time summed over all partitions.
    pub total: Duration,
    /// The longest single idle period.
    pub longest: Duration,
}

/// The currently idle partitions and the totals of completed idle periods.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct IdleTimes {
    idle_since: SortedMap<(GroupId, TopicPartition), Instant>,
    totals: SortedMap<(GroupId, RebalanceProtocol), (u64, Duration, Duration)>,
    /// The groups whose latest assignment came from the cooperative assignor.
    cooperative: SortedSet<GroupId>,
}

impl IdleTimes {
    pub(in super::super) fn note_assignment(
        &mut self,
        group: &GroupId,
        assignment: &AssignmentFacts,
    ) {
        if assignment.assignor == Strategy::CooperativeSticky.text() {
            self.cooperative.insert(group.clone());
        } else {
            self.cooperative.remove(group);
        }
    }

    pub(in super::super) fn is_cooperative(&self, group: &GroupId) -> bool {
        self.cooperative.contains(group)
    }

    /// Starts an idle period for each partition that lost its owner, unless another consumer still
    /// owns the partition.
    pub(in super::super) fn begin(
        &mut self,
        at: Instant,
        groups: &ObservedGroups,
        group: &GroupId,
        partitions: &[TopicPartition],
    ) {
        for partition in partitions {
            let mut others = groups.consumers_of(group);
            if !others.any(|(_, consumer)| consumer.owned.contains(partition)) {
                self.idle_since.entry((group.clone(), *partition)).or_insert(at);
            }
        }
    }

    /// Ends a partition's idle period once its owner has obtained a fetch position.
    pub(in super::super) fn end(
        &mut self,
        at: Instant,
        groups: &ObservedGroups,
        process: ProcessId,
        partition: TopicPartition,
        counts: &mut Counts,
    ) {
        if self.idle_since.is_empty() {
            return;
        }
        let Some(consumer) =
            groups.consumer(process).filter(|consumer| consumer.owned.contains(&partition))
        else {
            return;
        };
        if let Some(since) = self.idle_since.remove(&(consumer.group.clone(), partition)) {
            self.count(groups, &consumer.group, at.since(since), counts);
        }
    }

    /// Closes the idle periods of all assigned partitions at the end of the run.
    pub(in super::super) fn finish(
        &mut self,
        at: Instant,
        groups: &ObservedGroups,
        counts: &mut Counts,
    ) {
        for ((group, partition), since) in std::mem::take(&mut self.idle_since) {
            if groups.group(&group).is_some_and(|observed| observed.is_assigned(partition)) {
                self.count(groups, &group, at.since(since), counts);
            }
        }
    }

    /// Returns the idle times of every group that had an idle partition, ordered by group ID.
    pub(in super::super) fn by_group(&self) -> Vec<IdleTime> {
        let line = |((group, protocol), (gaps, total, longest)): (
            &(GroupId, RebalanceProtocol),
            &(u64, Duration, Duration),
        )| {
            IdleTime {
                group: group.clone(),
                rebalancing: *protocol,
                gaps: *gaps,
                total: *total,
                longest: *longest,
            }
        };
        self.totals.iter().map(line).collect()
    }

    fn count(
        &mut self,
        groups: &ObservedGroups,
        group: &GroupId,
        span: Duration,
        counts: &mut Counts,
    ) {
        let protocol = match groups.group(group).map(super::ObservedGroup::kind) {
            Some(GroupKind::Consumer | GroupKind::Share) => RebalanceProtocol::Consumer,
            Some(GroupKind::Classic) | None if self.cooperative.contains(group) => {
                RebalanceProtocol::Cooperative
            }
            Some(GroupKind::Classic) | None => RebalanceProtocol::Eager,
        };
        counts.partition_idle_us += span.0;
        *match protocol {
            RebalanceProtocol::Eager => &mut counts.partition_idle_eager_us,
            RebalanceProtocol::Cooperative => &mut counts.partition_idle_cooperative_us,
            RebalanceProtocol::Consumer => &mut counts.partition_idle_consumer_us,
        } += span.0;
        let (gaps, total, longest) = self.totals.entry((group.clone(), protocol)).or_default();
        *gaps += 1;
        *total = total.plus(span);
        *longest = (*longest).max(span);
    }
}
