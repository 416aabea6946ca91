//! The checks about groups, and the state that they share.
//!
//! * [`one_owner_per_partition`]: two live members never process one partition at once.
//! * [`no_stale_commit`]: only a partition's current owner moves its group's offset.
//! * [`processed`]: no record is left out, or processed twice, as the applications promise.
//! * [`settled`]: what `converges` requires of groups; [`rest`]: that they stay so.
//! * [`idle_time`]: how long partitions had no owner; a measure, not a check.
//!
//! There are two views of a group: the *coordinator* decides who is a member and who owns what; a *consumer* has the partitions
//! that it was assigned and has not revoked. They may differ: a consumer that was removed goes on until it knows. It is not a
//! member then, and is judged by its effects (a commit that is not refused, a record processed twice).
//!
//! Invariant: an event costs work for the partitions that it names.
//!
//! Called by: `Checks`.

pub(super) mod fetched_offset;
pub(super) mod idle_time;
pub(super) mod no_stale_commit;
pub(super) mod one_owner_per_partition;
pub(super) mod processed;
pub(super) mod rest;
pub(super) mod settled;

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::trace::view::GroupView;
use tribunal_model::event::{Event, GroupFact, GroupId, GroupKind, GroupState, MemberId, offsets_partition};
use tribunal_model::ids::{LeaderEpoch, PartitionIndex, ProcessId, Step, TopicPartition};

/// Every group, and every consumer that is or was in one.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedGroups {
    groups: SortedMap<GroupId, ObservedGroup>,
    consumers: SortedMap<ProcessId, ObservedConsumer>,
    /// The coordinator of each partition of the offsets topic, with its epoch. An earlier one may go on for a while; its facts are
    /// ignored.
    coordinators: SortedMap<PartitionIndex, (LeaderEpoch, ProcessId)>,
    /// The members that ever had a static name.
    statics: SortedSet<MemberId>,
    /// The number of partitions of that topic.
    offsets_partitions: u32,
}

/// A group as its coordinator sees it: the view that the screen shows, and what only checks ask of it.
#[derive(Clone, Debug)]
pub(super) struct ObservedGroup {
    view: GroupView,
    /// The generation or epoch of the latest assignment.
    planned: i32,
    /// The view's members by the partitions of the latest assignment.
    plan: SortedMap<TopicPartition, MemberId>,
    /// The view's members by the partitions that they have reached (KIP-848).
    reached: SortedMap<TopicPartition, MemberId>,
    /// Since the latest assignment a static member has come back, and the group stayed Stable.
    is_static_back: bool,
    /// When any of this last changed.
    pub(super) changed_at: Step,
}

/// A consumer as it sees itself.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedConsumer {
    /// The group that it is or was in.
    pub(super) group: GroupId,
    /// Its member id.
    pub(super) member: MemberId,
    /// Its generation or member epoch.
    epoch: i32,
    /// Its application does not poll.
    is_silent: bool,
    pub(super) topics: Arc<Vec<String>>,
    /// The partitions that it was assigned and has not revoked.
    pub(super) owned: SortedSet<TopicPartition>,
}

impl ObservedGroup {
    fn new(group: &GroupId) -> Self {
        let (plan, reached) = (SortedMap::new(), SortedMap::new());
        Self { view: GroupView::new(group.clone()), planned: 0, plan, reached, is_static_back: false, changed_at: Step(0) }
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

    /// Whether a classic group has an assignment of a later generation. With KIP-848 each member has an epoch of its own.
    pub(super) fn is_former_generation(&self, generation: i32) -> bool {
        self.kind() == GroupKind::Classic && (0..self.planned).contains(&generation)
    }

    /// Whether the latest assignment has an owner for a partition.
    pub(super) fn plans(&self, partition: TopicPartition) -> bool {
        self.plan.contains_key(&partition)
    }

    /// Whether a partition was taken from its owner by the first half of a cooperative assignment, and the second half never came: a
    /// static member that returns to a Stable group gets its last assignment, without a rebalance.
    pub(super) fn is_half_assigned(&self, partition: TopicPartition) -> bool {
        self.kind() == GroupKind::Classic && self.is_static_back && !self.plans(partition)
    }

    /// The owner of a partition as the coordinator sees it: by the assignment, or by what the members have reached.
    pub(super) fn owner(&self, partition: TopicPartition) -> Option<&MemberId> {
        match self.kind() {
            // A classic assignment takes effect as a whole. With KIP-848 it is a target, and a partition changes hands when its old
            // owner has revoked it.
            GroupKind::Classic => self.plan.get(&partition),
            GroupKind::Consumer => self.reached.get(&partition),
        }
    }

    fn apply(&mut self, event: &Event, fact: &GroupFact) {
        self.view.apply(event.process, event.at, fact);
        match fact {
            GroupFact::AssignmentDecided { assignment, .. } | GroupFact::GroupLoaded { members: assignment, .. } => {
                (self.planned, self.is_static_back) = (assignment.epoch, false);
                self.index(|_| true);
            }
            GroupFact::MemberLeft { member, .. } | GroupFact::MemberReconciled { member, .. } => {
                self.index(|other| other == member);
            }
            GroupFact::GroupProtocolChanged { .. } => {}
            GroupFact::MemberJoined { member, .. } => {
                self.is_static_back |= member.instance.is_some() && self.state() == GroupState::Stable;
                return;
            }
            _ => return,
        }
        self.changed_at = event.step;
    }

    /// Looks the partitions of the members that have changed up in the view again.
    fn index(&mut self, has_changed: impl Fn(&MemberId) -> bool) {
        self.plan.retain(|_, owner| !has_changed(owner));
        self.reached.retain(|_, owner| !has_changed(owner));
        for known in self.view.members.iter().filter(|known| has_changed(&known.member)) {
            let owned = |partition: &TopicPartition| (*partition, known.member.clone());
            self.plan.extend(known.target.iter().map(owned));
            self.reached.extend(known.reconciled.iter().flat_map(|(_, partitions)| partitions.iter()).map(owned));
        }
    }
}

impl ObservedGroups {
    pub(super) fn group(&self, group: &GroupId) -> Option<&ObservedGroup> {
        self.groups.get(group)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&GroupId, &ObservedGroup)> {
        self.groups.iter()
    }

    /// A consumer, if it was ever in a group.
    pub(super) fn consumer(&self, process: ProcessId) -> Option<&ObservedConsumer> {
        self.consumers.get(&process)
    }

    /// The live consumers that are or were in this group.
    pub(super) fn consumers_of(&self, group: &GroupId) -> impl Iterator<Item = (ProcessId, &ObservedConsumer)> {
        self.consumers.iter().filter(move |(_, consumer)| consumer.group == *group).map(|(process, consumer)| (*process, consumer))
    }

    /// A broker coordinates the groups of a partition from now on, one of so many. The groups that it found follow.
    pub(super) fn load(&mut self, process: ProcessId, partition: PartitionIndex, epoch: LeaderEpoch, partitions: u32) {
        self.offsets_partitions = partitions;
        if self.coordinators.get(&partition).is_none_or(|(newest, _)| *newest <= epoch) {
            self.coordinators.insert(partition, (epoch, process));
            // The new coordinator knows only what it reads from the log: a classic member that joined after the last assignment is
            // not in it.
            self.groups.retain(|group, _| offsets_partition(group, partitions) != partition);
        }
    }

    /// Whether this broker is the group's latest coordinator.
    pub(super) fn is_coordinator(&self, process: ProcessId, group: &GroupId) -> bool {
        let newest = self.coordinators.get(&offsets_partition(group, self.offsets_partitions));
        newest.is_none_or(|(_, coordinator)| *coordinator == process)
    }

    /// Applies a fact of a coordinator, which is that of `event`.
    pub(super) fn apply(&mut self, event: &Event, fact: &GroupFact) {
        let Some(group) = fact.group().filter(|group| self.is_coordinator(event.process, group)) else { return };
        match fact {
            GroupFact::GroupDeleted { .. } => {
                self.groups.remove(group);
                return;
            }
            GroupFact::MemberJoined { member, .. } if member.instance.is_some() => {
                self.statics.insert(member.member.clone());
            }
            GroupFact::GroupStateChanged { .. }
            | GroupFact::MemberJoined { .. }
            | GroupFact::MemberLeft { .. }
            | GroupFact::AssignmentDecided { .. }
            | GroupFact::MemberReconciled { .. }
            | GroupFact::GroupProtocolChanged { .. }
            | GroupFact::GroupLoaded { .. } => {}
            // Offsets and refusals make no group: a consumer may commit without ever having members.
            _ => return,
        }
        self.groups.entry(group.clone()).or_insert_with(|| ObservedGroup::new(group)).apply(event, fact);
    }

    pub(super) fn subscribe(&mut self, process: ProcessId, group: &GroupId, topics: &Arc<Vec<String>>) {
        let consumer = self.consumers.entry(process).or_default();
        (consumer.group, consumer.topics) = (group.clone(), Arc::clone(topics));
    }

    /// A consumer joined its group with this id, in this generation or epoch.
    pub(super) fn join(&mut self, process: ProcessId, group: &GroupId, member: &MemberId, epoch: i32) {
        let consumer = self.consumers.entry(process).or_default();
        (consumer.group, consumer.member, consumer.epoch) = (group.clone(), member.clone(), epoch);
        consumer.is_silent = false;
    }

    pub(super) fn assign(&mut self, process: ProcessId, group: &GroupId, partitions: &[TopicPartition]) {
        let consumer = self.consumers.entry(process).or_default();
        consumer.group = group.clone();
        consumer.owned.extend(partitions.iter().copied());
    }

    /// A consumer revoked partitions, or lost them.
    pub(super) fn give_back(&mut self, process: ProcessId, partitions: &[TopicPartition]) {
        if let Some(consumer) = self.consumers.get_mut(&process) {
            partitions.iter().for_each(|partition| {
                consumer.owned.remove(partition);
            });
        }
    }

    /// A consumer left, or got an error that it does not retry.
    pub(super) fn leave(&mut self, process: ProcessId) {
        if let Some(consumer) = self.consumers.get_mut(&process) {
            consumer.topics = Arc::default();
            consumer.member = MemberId::default();
        }
    }

    /// A consumer left because its application does not poll: it has no member id until it joins again.
    pub(super) fn go_silent(&mut self, process: ProcessId) {
        if let Some(consumer) = self.consumers.get_mut(&process) {
            consumer.member = MemberId::default();
            consumer.is_silent = true;
        }
    }

    /// A process died. Returns the consumer, if it was ever in a group.
    pub(super) fn end(&mut self, process: ProcessId) -> Option<ObservedConsumer> {
        self.consumers.remove(&process)
    }

    /// Whether a consumer is a member of this group for the coordinator, with its present id.
    pub(super) fn is_member(&self, process: ProcessId, group: &GroupId) -> bool {
        let consumer = self.consumers.get(&process).filter(|consumer| consumer.group == *group);
        consumer.zip(self.groups.get(group)).is_some_and(|(consumer, known)| known.has_member(&consumer.member))
    }

    /// Whether a live consumer has this member id.
    pub(super) fn is_live(&self, group: &GroupId, member: &MemberId) -> bool {
        self.consumers_of(group).any(|(_, consumer)| consumer.member == *member)
    }

    /// A subscribed consumer whose application polls and that is not a member for the coordinator.
    pub(super) fn outsider(&self, group: &GroupId) -> Option<ProcessId> {
        let known = self.groups.get(group)?;
        let is_out =
            |consumer: &ObservedConsumer| !consumer.topics.is_empty() && !consumer.is_silent && !known.has_member(&consumer.member);
        self.consumers_of(group).find(|(_, consumer)| is_out(consumer)).map(|(process, _)| process)
    }

    /// Another live consumer of the same group that is still a member for the coordinator and has this partition.
    pub(super) fn rival(&self, process: ProcessId, group: &GroupId, partition: TopicPartition) -> Option<ProcessId> {
        let known = self.groups.get(group)?;
        let is_member = |other: &ObservedConsumer| known.has_member(&other.member) && !self.has_missed_a_round(known, other);
        let mut others = self.consumers_of(group).filter(|(other, _)| *other != process);
        others.find(|(_, other)| other.owned.contains(&partition) && is_member(other)).map(|(other, _)| other)
    }

    /// Whether a static classic member keeps its membership though it missed the last rebalance (KIP-345): its partitions of the
    /// one before may have other owners now.
    fn has_missed_a_round(&self, group: &ObservedGroup, consumer: &ObservedConsumer) -> bool {
        group.kind() == GroupKind::Classic && consumer.epoch < group.planned && self.statics.contains(&consumer.member)
    }
}
