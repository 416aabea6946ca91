//! The consumer group checks and their shared state.
//!
//! The checks track two views of each group. In the *coordinator's* view, the coordinator decides
//! which consumers are members and which partitions they own. In a *consumer's* view, the consumer
//! owns every partition that it was assigned and has not revoked. The views can differ, because a
//! removed consumer keeps running until it learns of its removal. A removed consumer is no longer a
//! member, so the checks look only at the harm that it causes, such as an accepted commit or a
//! record that is processed twice.
//!
//! * [`one_owner_per_partition`] checks that two live members never process the same partition at
//!   the same time.
//! * [`no_stale_commit`] checks that only a partition's current owner commits offsets for that
//!   partition.
//! * [`exposed_state`] and [`valid_assignment`] check the coordinator's decisions.
//! * [`processed`] checks at-least-once and at-most-once processing.
//! * [`convergence`] checks that groups converge, and [`assignment_stability`] checks that they
//!   then remain stable.
//! * [`idle_time`] measures how long partitions had no owner and is not a check.
//!
//! Invariant: the cost of processing an event is proportional to the number of partitions in that
//! event.

pub(super) mod assignment_stability;
pub(super) mod convergence;
pub(super) mod exposed_state;
pub(super) mod fetched_offset;
pub(super) mod idle_time;
pub(super) mod no_stale_commit;
pub(super) mod one_owner_per_partition;
pub(super) mod ownership;
pub(super) mod processed;
pub(super) mod valid_assignment;

use std::sync::Arc;
use tribunal_model::error::ErrorCode;
use tribunal_model::sorted::{SortedMap, SortedSet};

use tribunal_model::event::{
    Event, GroupFact, GroupId, GroupKind, GroupState, LeaveReason, MemberId, offsets_partition,
};
use tribunal_model::ids::{LeaderEpoch, PartitionIndex, ProcessId, Step, TopicPartition};
use tribunal_trace::Names;
use tribunal_trace::view::{GroupView, MemberView};

/// All groups, and all consumers that have ever been group members.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedGroups {
    groups: SortedMap<GroupId, ObservedGroup>,
    consumers: SortedMap<ProcessId, ObservedConsumer>,
    /// The consumers that have ever joined with each member ID.
    joined: SortedMap<MemberId, SortedSet<ProcessId>>,
    /// The leader epoch and coordinator of each `__consumer_offsets` partition. A former
    /// coordinator may keep running for a while, and its events are ignored.
    coordinators: SortedMap<PartitionIndex, (LeaderEpoch, ProcessId)>,
    /// The members that have ever had a `group.instance.id`.
    static_members: SortedSet<MemberId>,
    /// The number of partitions in `__consumer_offsets`.
    offsets_partitions: u32,
}

/// The coordinator's view of a group. This type extends the terminal UI's view with data that only
/// the checks need.
#[derive(Clone, Debug)]
pub(super) struct ObservedGroup {
    view: GroupView,
    /// The generation or epoch of the latest assignment.
    assignment_epoch: i32,
    /// The owner of each partition in the latest assignment.
    target_owners: SortedMap<TopicPartition, MemberId>,
    /// The member that owns each partition according to the reconciled assignments (KIP-848).
    reconciled_owners: SortedMap<TopicPartition, MemberId>,
    /// Whether `target_owners` comes from loading a KIP-848 group, which reports the current
    /// assignments instead of the target assignment.
    is_assignment_loaded: bool,
    /// The step at which the group's membership or assignment last changed.
    pub(super) changed_at: Step,
    /// The step at which the owner of each partition last changed.
    owner_changes: SortedMap<TopicPartition, Step>,
    /// The step at which each former member was removed.
    departures: SortedMap<MemberId, Step>,
    /// The step at which a coordinator loaded the group or changed its protocol.
    rebuilt_at: Step,
    /// Whether the events have reported every member's target. They do not after a load, a change of
    /// the protocol or the replacement of a static member.
    are_targets_known: bool,
    /// The step of the coordinator's latest decision about the group, including changes of state.
    pub(super) decided_at: Step,
}

/// A consumer's own view of its group membership.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedConsumer {
    /// The consumer's current or most recent group.
    pub(super) group: GroupId,
    /// The consumer's member ID.
    pub(super) member: MemberId,
    /// The consumer's generation or member epoch.
    epoch: i32,
    /// Whether the application has stopped polling.
    has_stopped_polling: bool,
    pub(super) topics: Arc<Vec<String>>,
    /// The partitions that the consumer was assigned and has not revoked.
    pub(super) owned: SortedSet<TopicPartition>,
}

/// Returns whether a consumer rejoins its group after an error. Any other error is fatal.
pub(super) fn rejoins_after(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::FencedMemberEpoch
    )
}

impl ObservedGroup {
    fn new(group: &GroupId) -> Self {
        let (target_owners, reconciled_owners) = (SortedMap::new(), SortedMap::new());
        Self {
            view: GroupView::new(group.clone()),
            assignment_epoch: 0,
            target_owners,
            reconciled_owners,
            is_assignment_loaded: false,

            changed_at: Step(0),
            owner_changes: SortedMap::new(),
            departures: SortedMap::new(),
            rebuilt_at: Step(0),
            are_targets_known: false,
            decided_at: Step(0),
        }
    }

    pub(super) fn kind(&self) -> GroupKind {
        self.view.kind.unwrap_or(GroupKind::Classic)
    }

    pub(super) fn state(&self) -> GroupState {
        self.view.state.unwrap_or(GroupState::Empty)
    }

    pub(super) fn has_member(&self, member: &MemberId) -> bool {
        self.view.member(member).is_some()
    }

    /// Returns whether a classic group has an assignment from a generation after `generation`.
    /// Under KIP-848, each member has its own epoch instead.
    pub(super) fn is_stale_generation(&self, generation: i32) -> bool {
        self.kind() == GroupKind::Classic && (0..self.assignment_epoch).contains(&generation)
    }

    /// Returns whether `epoch` is the current epoch of a member of a KIP-848 group.
    pub(super) fn is_member_epoch(&self, member: &MemberId, epoch: i32) -> bool {
        let reconciled = self.view.member(member).and_then(|observed| observed.reconciled.as_ref());
        self.kind() == GroupKind::Consumer
            && reconciled.is_some_and(|(current, _)| *current == epoch)
    }

    /// Returns whether the latest assignment gives the partition an owner.
    pub(super) fn is_assigned(&self, partition: TopicPartition) -> bool {
        self.target_owners.contains_key(&partition)
    }

    /// Returns the partition's owner in the coordinator's view. Classic groups use the latest
    /// assignment, and KIP-848 groups use the reconciled assignments.
    pub(super) fn owner(&self, partition: TopicPartition) -> Option<&MemberId> {
        match self.kind() {
            // A classic assignment takes effect all at once. Under KIP-848, the assignment is a
            // target, and a partition moves only after its old owner has revoked it.
            GroupKind::Classic => self.target_owners.get(&partition),
            GroupKind::Consumer => self.reconciled_owners.get(&partition),
            GroupKind::Share => None,
        }
    }

    /// Returns whether a partition still has the same owner as at `step`, and `member` has not been
    /// removed since.
    pub(super) fn is_unchanged_since(
        &self,
        step: Step,
        partition: TopicPartition,
        member: &MemberId,
    ) -> bool {
        [self.owner_changes.get(&partition), self.departures.get(member), Some(&self.rebuilt_at)]
            .into_iter()
            .flatten()
            .all(|changed| *changed <= step)
    }

    fn apply(&mut self, event: &Event, fact: &GroupFact) {
        // A partition can get a new owner only in these events. A partition without an owner
        // accepts any member's commit.
        let candidates: Vec<TopicPartition> = match fact {
            GroupFact::AssignmentDecided { assignment, .. } => {
                assignment.members.iter().flat_map(|(_, owned)| owned).copied().collect()
            }
            GroupFact::MemberReconciled { owned, .. } => owned.to_vec(),
            _ => Vec::new(),
        };
        let before: Vec<_> = candidates
            .into_iter()
            .map(|partition| (partition, self.owner(partition).cloned()))
            .collect();
        self.update(event, fact);
        for (partition, owner) in before {
            if self.owner(partition) != owner.as_ref() {
                self.owner_changes.insert(partition, event.step);
            }
        }
        match fact {
            GroupFact::MemberLeft { member, why, .. } => {
                self.are_targets_known &= *why != LeaveReason::Replaced;
                self.departures.insert(member.clone(), event.step);
            }
            GroupFact::GroupLoaded { .. } | GroupFact::GroupProtocolChanged { .. } => {
                (self.rebuilt_at, self.are_targets_known) = (event.step, false);
            }
            _ => {}
        }
    }

    fn update(&mut self, event: &Event, fact: &GroupFact) {
        self.view.apply(event.process, event.at, fact);
        self.decided_at = event.step;
        match fact {
            // A new target assignment does not move any partition yet, so the reconciled owners
            // stay the same.
            GroupFact::AssignmentDecided { assignment, .. } => {
                (self.assignment_epoch, self.is_assignment_loaded) = (assignment.epoch, false);
                self.are_targets_known = true;
                self.index_target_owners(None);
            }
            GroupFact::GroupLoaded { members: assignment, kind, .. } => {
                (self.assignment_epoch, self.is_assignment_loaded) =
                    (assignment.epoch, *kind == GroupKind::Consumer);
                self.index_target_owners(None);
                self.index_reconciled_owners(None);
            }
            GroupFact::MemberLeft { member, .. } | GroupFact::MemberReconciled { member, .. } => {
                self.index_target_owners(Some(member));
                self.index_reconciled_owners(Some(member));
            }
            GroupFact::GroupProtocolChanged { .. } => {
                // A downgraded group uses the target assignment. If that target is unknown, the
                // latest owners are closer to it than the owners at the time of the load.
                if std::mem::take(&mut self.is_assignment_loaded) {
                    self.target_owners = self.reconciled_owners.clone();
                }
                self.index_reconciled_owners(None);
            }

            _ => return,
        }
        self.changed_at = event.step;
    }

    /// Rebuilds the planned owners for the member that has changed, or else for all members.
    fn index_target_owners(&mut self, changed: Option<&MemberId>) {
        self.target_owners.retain(|_, owner| changed.is_some_and(|it| it != owner));
        for observed in one_or_all(&self.view, changed) {
            self.target_owners.extend(
                observed.target.iter().map(|partition| (*partition, observed.member.clone())),
            );
        }
    }

    /// Rebuilds the reconciled owners for the member that has changed, or else for all members.
    fn index_reconciled_owners(&mut self, changed: Option<&MemberId>) {
        self.reconciled_owners.retain(|_, owner| changed.is_some_and(|it| it != owner));
        for observed in one_or_all(&self.view, changed) {
            let owned = observed.reconciled.iter().flat_map(|(_, partitions)| partitions.iter());
            self.reconciled_owners
                .extend(owned.map(|partition| (*partition, observed.member.clone())));
        }
    }
}

fn one_or_all<'a>(group: &'a GroupView, member: Option<&MemberId>) -> &'a [MemberView] {
    member.map_or(&group.members, |it| group.member(it).map_or(&[], std::slice::from_ref))
}

impl ObservedGroups {
    pub(super) fn group(&self, group: &GroupId) -> Option<&ObservedGroup> {
        self.groups.get(group)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&GroupId, &ObservedGroup)> {
        self.groups.iter()
    }

    /// Returns the groups that have a live consumer with a subscription.
    pub(super) fn subscribed_groups(&self) -> SortedSet<&GroupId> {
        self.consumers
            .values()
            .filter(|consumer| !consumer.topics.is_empty())
            .map(|consumer| &consumer.group)
            .collect()
    }

    /// Returns the consumer, or `None` if it never belonged to a group.
    pub(super) fn consumer(&self, process: ProcessId) -> Option<&ObservedConsumer> {
        self.consumers.get(&process)
    }

    /// Returns the live consumers that have ever belonged to this group.
    pub(super) fn consumers_of(
        &self,
        group: &GroupId,
    ) -> impl Iterator<Item = (ProcessId, &ObservedConsumer)> {
        self.consumers
            .iter()
            .filter(move |(_, consumer)| consumer.group == *group)
            .map(|(process, consumer)| (*process, consumer))
    }

    /// Notes that a broker has become the coordinator for a partition of `__consumer_offsets`.
    /// `partitions` is that topic's partition count. Each group that the broker loads is reported
    /// by a later event.
    pub(super) fn load(
        &mut self,
        process: ProcessId,
        partition: PartitionIndex,
        epoch: LeaderEpoch,
        partitions: u32,
    ) {
        self.offsets_partitions = partitions;
        if self.coordinators.get(&partition).is_none_or(|(newest, _)| *newest <= epoch) {
            self.coordinators.insert(partition, (epoch, process));
            // The new coordinator knows only what it reads from the log. In a classic group,
            // members that joined after the last assignment have not been written to the log.
            self.groups.retain(|group, _| offsets_partition(group, partitions) != partition);
        }
    }

    /// Returns whether this broker is the group's latest coordinator.
    pub(super) fn is_coordinator(&self, process: ProcessId, group: &GroupId) -> bool {
        let newest = self.coordinators.get(&offsets_partition(group, self.offsets_partitions));
        newest.is_none_or(|(_, coordinator)| *coordinator == process)
    }

    /// Applies a coordinator event. `fact` is the payload of `event`.
    pub(super) fn apply(&mut self, event: &Event, fact: &GroupFact) {
        let Some(group) = fact.group().filter(|group| self.is_coordinator(event.process, group))
        else {
            return;
        };

        match fact {
            GroupFact::GroupDeleted { .. } => {
                self.groups.remove(group);
                return;
            }
            GroupFact::MemberJoined { member, .. } if member.instance.is_some() => {
                self.static_members.insert(member.member.clone());
            }
            GroupFact::GroupStateChanged { .. }
            | GroupFact::MemberJoined { .. }
            | GroupFact::MemberLeft { .. }
            | GroupFact::AssignmentDecided { .. }
            | GroupFact::MemberReconciled { .. }
            | GroupFact::GroupProtocolChanged { .. }
            | GroupFact::GroupLoaded { .. } => {}
            // Do not start tracking a group for an offset commit or a rejected request, because a
            // consumer can commit without being a member.
            _ => return,
        }
        self.groups
            .entry(group.clone())
            .or_insert_with(|| ObservedGroup::new(group))
            .apply(event, fact);
    }

    pub(super) fn subscribe(
        &mut self,
        process: ProcessId,
        group: &GroupId,
        topics: &Arc<Vec<String>>,
    ) {
        let consumer = self.consumers.entry(process).or_default();
        (consumer.group, consumer.topics) = (group.clone(), Arc::clone(topics));
    }

    /// Notes that a consumer joined its group with the given member ID and generation or epoch.
    pub(super) fn join(
        &mut self,
        process: ProcessId,
        group: &GroupId,
        member: &MemberId,
        epoch: i32,
    ) {
        let consumer = self.consumers.entry(process).or_default();
        (consumer.group, consumer.member, consumer.epoch) = (group.clone(), member.clone(), epoch);
        consumer.has_stopped_polling = false;
        self.joined.entry(member.clone()).or_default().insert(process);
    }

    pub(super) fn assign(
        &mut self,
        process: ProcessId,
        group: &GroupId,
        partitions: &[TopicPartition],
    ) {
        let consumer = self.consumers.entry(process).or_default();
        consumer.group = group.clone();
        consumer.owned.extend(partitions.iter().copied());
    }

    /// Removes partitions that a consumer revoked or lost. A consumer identifies topics by name, so
    /// it may revoke a partition of a recreated topic under a different topic ID than the one that
    /// it was assigned.
    pub(super) fn revoke(&mut self, event: &Event, partitions: &[TopicPartition], names: &Names) {
        let is_same = |left: &TopicPartition, right: &TopicPartition| {
            left.partition == right.partition
                && (left.topic == right.topic
                    || names.topic(left.topic) == names.topic(right.topic))
        };
        if let Some(consumer) = self.consumers.get_mut(&event.process) {
            consumer
                .owned
                .retain(|owned| !partitions.iter().any(|revoked| is_same(owned, revoked)));
        }
    }

    /// Notes that a consumer left its group or received a non-retriable error.
    pub(super) fn leave(&mut self, process: ProcessId) {
        if let Some(consumer) = self.consumers.get_mut(&process) {
            consumer.topics = Arc::default();
            consumer.member = MemberId::default();
        }
    }

    /// Notes that a consumer left because its application stopped polling. The consumer has no
    /// member ID until it rejoins.
    pub(super) fn stop_polling(&mut self, process: ProcessId) {
        if let Some(consumer) = self.consumers.get_mut(&process) {
            consumer.member = MemberId::default();
            consumer.has_stopped_polling = true;
        }
    }

    /// Removes a terminated process. Returns the process's consumer state if it ever belonged to a
    /// group.
    pub(super) fn end(&mut self, process: ProcessId) -> Option<ObservedConsumer> {
        self.consumers.remove(&process)
    }

    /// Returns whether the coordinator lists the consumer's current member ID in this group.
    pub(super) fn is_member(&self, process: ProcessId, group: &GroupId) -> bool {
        let consumer = self.consumers.get(&process).filter(|consumer| consumer.group == *group);
        consumer
            .zip(self.groups.get(group))
            .is_some_and(|(consumer, observed)| observed.has_member(&consumer.member))
    }

    /// Returns whether a live consumer has this member ID.
    pub(super) fn is_live(&self, group: &GroupId, member: &MemberId) -> bool {
        self.consumers_with_id(group, member).next().is_some()
    }

    /// Returns the live consumers that have this member ID.
    pub(super) fn consumers_with_id(
        &self,
        group: &GroupId,
        member: &MemberId,
    ) -> impl Iterator<Item = (ProcessId, &ObservedConsumer)> {
        let joined = self.joined.get(member).into_iter().flatten();
        joined
            .filter_map(|process| Some((*process, self.consumers.get(process)?)))
            .filter(move |(_, it)| it.group == *group && it.member == *member)
    }

    /// Returns whether a consumer is a static member whose latest assignment is older than that of
    /// its group.
    pub(super) fn is_outdated(&self, process: ProcessId, group: &GroupId) -> bool {
        self.groups
            .get(group)
            .zip(self.consumers.get(&process))
            .is_some_and(|(observed, consumer)| self.has_missed_rebalance(observed, consumer))
    }

    /// Returns another live consumer that owns this partition and is still on the coordinator's
    /// member list.
    pub(super) fn other_owner(
        &self,
        process: ProcessId,
        group: &GroupId,
        partition: TopicPartition,
    ) -> Option<ProcessId> {
        let observed = self.groups.get(group)?;
        let is_member = |other: &ObservedConsumer| {
            observed.has_member(&other.member) && !self.has_missed_rebalance(observed, other)
        };
        let mut others = self.consumers_of(group).filter(|(other, _)| *other != process);
        others
            .find(|(_, other)| other.owned.contains(&partition) && is_member(other))
            .map(|(other, _)| other)
    }

    /// Returns whether a static member of a classic group kept its membership although it missed
    /// the last rebalance (KIP-345). The member's previous partitions may now have other owners.
    fn has_missed_rebalance(&self, group: &ObservedGroup, consumer: &ObservedConsumer) -> bool {
        group.kind() == GroupKind::Classic
            && consumer.epoch < group.assignment_epoch
            && self.static_members.contains(&consumer.member)
    }
}
