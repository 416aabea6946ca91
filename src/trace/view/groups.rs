//! Applies coordinator and consumer events to the view of consumer groups.

use std::sync::Arc;

use super::View;
use super::found_or_insert;
use super::group::{Commit, ConsumerView, GroupView, MemberView, OwnershipPeriod};
use crate::internal::OwnershipChange;
use tribunal_model::event::{
    AssignmentFacts, ClientFact, GroupFact, GroupId, GroupKind, GroupState, offsets_partition,
};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Instant;

impl View {
    pub(super) fn apply_group(&mut self, broker: ProcessId, fact: &GroupFact) {
        match fact {
            GroupFact::CoordinatorLoading { partition, .. } => {
                self.change_groups_in(*partition, |group| {
                    (group.coordinator, group.is_loading) = (Some(broker), true);
                });
            }
            // The coordinator reports each loaded group in a separate event. If the coordinator
            // does not report a group, that group no longer exists.
            GroupFact::CoordinatorLoaded { partition, .. } => {
                self.change_groups_in(*partition, |group| {
                    (group.coordinator, group.is_loading, group.state) =
                        (Some(broker), false, None);
                    group.members.clear();
                });
            }
            GroupFact::CoordinatorUnloaded { partition } => {
                self.change_groups_in(*partition, |group| {
                    // The new coordinator may load the groups before the old coordinator learns
                    // that it has been replaced.
                    if group.coordinator == Some(broker) {
                        (group.coordinator, group.is_loading) = (None, false);
                    }
                });
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                self.store_offset(*partition, group, Some(*offset));
                self.group_mut(group).coordinator = Some(broker);
            }
            GroupFact::OffsetExpired { group, partition, .. }
            | GroupFact::OffsetDeleted { group, partition } => {
                self.store_offset(*partition, group, None);
            }
            _ => self.apply_to_group(broker, fact),
        }
    }

    /// Applies a coordinator event that concerns a single group.
    fn apply_to_group(&mut self, broker: ProcessId, fact: &GroupFact) {
        let Some(id) = fact.group() else { return };
        let at = self.at;
        self.group_mut(id).apply(broker, at, fact);
    }

    /// Applies a consumer event that concerns the consumer's group.
    pub(super) fn apply_member(&mut self, process: ProcessId, fact: &ClientFact) {
        if let Some((change, group, partitions)) = OwnershipChange::of(fact) {
            self.change_ownership(change, group, process, partitions);
        }
        match fact {
            ClientFact::Subscribed { group, .. } => {
                self.group_mut(group).consumer_mut(process);
            }
            ClientFact::GroupJoined { group, member, epoch } => {
                let entry = self.group_mut(group).consumer_mut(process);
                (entry.member, entry.epoch) = (Some(Arc::clone(member)), *epoch);
            }
            ClientFact::GroupLeft { group, .. } => {
                self.release_all(group, process);
            }
            ClientFact::MembershipLost { group, .. } => self.clear_membership(group, process),
            ClientFact::PartitionsAssigned { group, epoch, .. } => {
                self.group_mut(group).consumer_mut(process).epoch = *epoch;
            }
            ClientFact::RecordProcessed { partition, offset, .. } => {
                if let Some(view) = self.partition_mut(*partition) {
                    view.process(process, offset.next());
                }
            }
            ClientFact::PartitionsPaused { partitions } => self.pause(process, partitions, true),
            ClientFact::PartitionsResumed { partitions } => self.pause(process, partitions, false),
            _ => {}
        }
    }

    fn pause(&mut self, process: ProcessId, partitions: &[TopicPartition], is_paused: bool) {
        for partition in partitions {
            let consumers = self
                .partition_mut(*partition)
                .map(|view| view.readers.as_mut_slice())
                .unwrap_or_default();
            consumers
                .iter_mut()
                .filter(|consumer| consumer.consumer == process)
                .for_each(|consumer| consumer.is_paused = is_paused);
        }
    }

    fn change_ownership(
        &mut self,
        change: OwnershipChange,
        group: &GroupId,
        process: ProcessId,
        partitions: &[TopicPartition],
    ) {
        let at = self.at;
        let group = self.group_mut(group);
        for partition in partitions {
            let period = OwnershipPeriod { process, from: at, end: None };
            change.apply(&mut group.owned_mut(*partition).holdings, period, at);
        }
        let owns = &mut group.consumer_mut(process).owns;
        if change == OwnershipChange::Begins {
            owns.extend(partitions);
            owns.stable_sort();
            owns.dedup();
            return;
        }
        owns.retain(|owned| !partitions.contains(owned));
        for partition in partitions {
            if let Some(view) = self.partition_mut(*partition) {
                // Discard this consumer's position. The next owner starts from the committed
                // offset.
                view.readers.retain(|consumer| consumer.consumer != process);
            }
        }
    }

    /// Ends a consumer's membership, and its ownership of all partitions.
    fn release_all(&mut self, group: &GroupId, process: ProcessId) {
        let owned = self.group_mut(group).consumer_mut(process).owns.clone();
        self.change_ownership(OwnershipChange::Ends, group, process, &owned);
        self.clear_membership(group, process);
    }

    fn clear_membership(&mut self, group: &GroupId, process: ProcessId) {
        let entry = self.group_mut(group).consumer_mut(process);
        (entry.member, entry.epoch) = (None, -1);
    }

    /// Releases the partitions and memberships of a terminated consumer.
    pub(super) fn remove_consumer(&mut self, process: ProcessId) {
        let is_alive =
            |group: &&Arc<GroupView>| group.consumer(process).is_some_and(ConsumerView::is_active);
        let group_ids: Vec<GroupId> =
            self.groups.iter().filter(is_alive).map(|group| Arc::clone(&group.group)).collect();
        for group in group_ids {
            self.release_all(&group, process);
        }
    }

    fn store_offset(&mut self, partition: TopicPartition, group: &GroupId, offset: Option<Offset>) {
        let at = self.at;
        let Some(view) = self.partition_mut(partition) else { return };
        let entry = view.commits.iter().position(|commit| commit.group == *group);
        match (offset, entry.and_then(|index| view.commits.get_mut(index))) {
            (Some(offset), Some(commit)) => (commit.offset, commit.at) = (offset, at),
            (Some(offset), None) => {
                view.commits.push(Commit { group: Arc::clone(group), offset, at });
            }
            (None, _) => view.commits.retain(|commit| commit.group != *group),
        }
    }

    /// Applies a change to every group that is stored in a `__consumer_offsets` partition.
    fn change_groups_in(&mut self, partition: TopicPartition, change: impl Fn(&mut GroupView)) {
        let count =
            self.partitions.iter().filter(|entry| entry.partition.topic == partition.topic).count();
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        // The hash of the group ID selects a partition of `__consumer_offsets`, and the leader of
        // that partition is the group's coordinator (`GroupMetadataManager.partitionFor`).
        let is_in_partition =
            |group: &GroupView| offsets_partition(&group.group, count) == partition.partition;
        if self.groups.iter().any(|group| is_in_partition(group)) {
            let groups = Arc::make_mut(&mut self.groups);
            groups
                .iter_mut()
                .filter(|group| is_in_partition(group))
                .map(Arc::make_mut)
                .for_each(change);
        }
    }

    fn group_mut(&mut self, id: &GroupId) -> &mut GroupView {
        let groups = Arc::make_mut(&mut self.groups);
        let found = groups.binary_search_by(|entry| entry.group.cmp(id));
        Arc::make_mut(found_or_insert(found, groups, || Arc::new(GroupView::new(Arc::clone(id)))))
    }
}

impl GroupView {
    /// Applies a coordinator event to this group. Both the terminal UI and the checks use this
    /// method to track a group's state and members.
    #[doc(hidden)]
    pub fn apply(&mut self, broker: ProcessId, at: Instant, fact: &GroupFact) {
        (self.coordinator, self.is_loading) = (Some(broker), false);
        match fact {
            GroupFact::GroupStateChanged { kind, state, epoch, .. } => {
                (self.kind, self.state, self.since) = (Some(*kind), Some(*state), at);
                self.advance_epoch(*epoch, at);
            }
            GroupFact::MemberJoined { member, .. } => {
                let entry = self.member_mut(&member.member);
                (entry.client, entry.instance) =
                    (Some(Arc::clone(&member.client)), member.instance.clone());
            }
            GroupFact::MemberLeft { member, .. } => {
                self.members.retain(|entry| entry.member != *member);
            }
            GroupFact::AssignmentDecided { assignment, .. } => {
                self.assignment(assignment);
                self.advance_epoch(assignment.epoch, at);
            }
            GroupFact::MemberReconciled { member, epoch, owned, .. } => {
                self.member_mut(member).reconciled = Some((*epoch, Arc::clone(owned)));
            }
            GroupFact::CommitRefused { .. } => {
                self.commits_refused = self.commits_refused.saturating_add(1);
            }
            GroupFact::MemberFenced { .. } => self.fenced = self.fenced.saturating_add(1),
            GroupFact::GroupDeleted { .. } => {
                (self.state, self.since) = (Some(GroupState::Dead), at);
                self.members.clear();
            }
            GroupFact::GroupProtocolChanged { to, .. } => {
                self.kind = Some(*to);
                // An upgraded group starts from its classic assignment
                // (`ConsumerGroup.fromClassicGroup`), and a classic group has no reconciled
                // assignments.
                for member in &mut self.members {
                    member.reconciled = (*to == GroupKind::Consumer)
                        .then(|| (self.epoch, Arc::new(member.target.clone())));
                }
            }
            GroupFact::GroupLoaded { kind, state, members, .. } => {
                (self.kind, self.state, self.since) = (Some(*kind), Some(*state), at);
                self.members.clear();
                self.assignment(members);
                // In the consumer protocol (KIP-848), the log stores each member's current
                // assignment.
                if *kind == GroupKind::Consumer {
                    for (member, owned) in &members.members {
                        self.member_mut(member).reconciled =
                            Some((members.epoch, Arc::new(owned.clone())));
                    }
                }
                self.advance_epoch(members.epoch, at);
            }
            _ => {}
        }
    }

    /// Applies an assignment.
    fn assignment(&mut self, assignment: &AssignmentFacts) {
        self.assignor = Arc::new(assignment.assignor.clone());
        self.members.iter_mut().for_each(|member| member.target.clear());
        for (member, target) in &assignment.members {
            self.member_mut(member).target.clone_from(target);
            for partition in target {
                self.owned_mut(*partition);
            }
        }
    }
}

impl ConsumerView {
    /// Returns whether the consumer has a member ID or owns any partition.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.member.is_some() || !self.owns.is_empty()
    }
}

impl MemberView {}
