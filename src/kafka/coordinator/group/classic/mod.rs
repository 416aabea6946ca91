//! The coordinator side of the classic group protocol.
//!
//! A group rebalances whenever a member joins, leaves, times out or changes its subscription. In
//! the join phase, every member sends JoinGroup, and the coordinator holds the responses until all
//! members have joined or the rebalance timeout expires. The coordinator then starts a new
//! generation and chooses one member as the group leader. In the sync phase, the leader computes
//! the assignment and submits it in a SyncGroup request. The coordinator persists the assignment
//! and returns each member's partitions in its SyncGroup response.
//!
//! ```text
//!           join                    all joined, or timeout               the assignment is committed
//! Empty ──────────▶ PreparingRebalance ──────────────▶ CompletingRebalance ──────────────▶ Stable
//!   ▲                 ▲        │ no member joined         │ join, leave, timeout              │ join, leave, timeout
//!   └─────────────────┼────────┘                          │                                   │
//!                     └───────────────────────────────────┴───────────────────────────────────┘
//! ```
//!
//! The methods of [`ClassicGroup`] collect their side effects in a [`ClassicOutcome`], which the
//! caller applies. The group is persisted as a [`GroupMetadataValue`] when its assignment is ready,
//! and intermediate rebalance states are not persisted. A rebalance that is interrupted by a
//! coordinator failover therefore starts over.
//!
//! Invariant: each member has at most one pending JoinGroup request and one pending SyncGroup
//! request, and both receive a response. The members of a generation receive one assignment.
//!
//! Source: Kafka's `GroupMetadataManager` and `ClassicGroup`; KIP-345 (static members), KIP-394
//! (member IDs), KIP-814 (the return of a static leader).
//!
//! * `join` handles JoinGroup and the end of the join phase.
//! * `sync` handles SyncGroup and the assignment.
//! * `heartbeat` handles Heartbeat, LeaveGroup and session timeouts.
//! * `member` defines the state of a member.
//!
//! Tests: golden scripts in `tests/machines/golden/groups`; property tests in
//! `tests/machines/properties/groups.rs`.

mod heartbeat;
mod invariants;
mod join;
mod member;
mod sync;

use tribunal_model::internal::{Repair, Repairs};
use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::coordinator::offsets::ExpirationBase;
use crate::waits::GroupWait;
use tribunal_model::config::{BrokerConfig, Variants};
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::event::{GroupFact, GroupId, GroupKind, GroupState, InstanceId, MemberId};
use tribunal_model::protocol::{NamedPartition, Response};
use tribunal_model::time::{Duration, Timestamp};

pub(super) use join::join_response;
pub use member::{ClassicMember, GroupMetadataMember};

/// The configuration and time that a classic group needs to handle a request.
#[derive(Clone, Copy, Debug)]
pub struct ClassicRules<'a> {
    pub config: &'a BrokerConfig,
    /// The flags that select between current and historical Kafka behavior.
    pub variants: Variants,
    /// The coordinator's current wall-clock time.
    pub wall: Timestamp,
}

#[derive(Clone, Debug)]
pub struct ClassicGroup {
    pub id: GroupId,
    pub(super) state: GroupState,
    pub(super) generation: i32,
    pub(super) protocol: Option<String>,
    /// An assignor that every member is known to support, which saves asking each of them.
    pub(super) common_protocol: Option<String>,
    pub(super) leader: Option<MemberId>,
    pub(super) members: SortedMap<MemberId, ClassicMember>,
    pub(super) static_members: SortedMap<InstanceId, MemberId>,
    /// The member IDs that have been issued but not yet used in a JoinGroup request (KIP-394).
    pub(super) pending_members: SortedSet<MemberId>,
    /// Whether a member joined during the current initial delay, in which case the delay is
    /// extended.
    pub(super) has_new_member: bool,
    /// Whether a previously empty group is waiting `group.initial.rebalance.delay.ms` for more
    /// members.
    pub(super) is_in_initial_delay: bool,
    /// Whether the leader's assignment for this generation has been received but not yet committed.
    pub(super) has_uncommitted_assignment: bool,
    /// The amount of time that can still be added to the initial delay without exceeding the
    /// rebalance timeout.
    pub(super) remaining_delay: Duration,
    /// The time at which the group entered its current state.
    pub(super) changed_at: Timestamp,
    /// The repairs of the run, which are not persisted.
    pub(crate) repairs: Repairs,
    /// The topics to which the members subscribed when the generation began or was loaded.
    generation_topics: SortedSet<String>,
    /// Whether the group expects a SyncGroup request from a member ID that has been replaced.
    awaits_replaced_member: bool,
    /// Whether a failed upgrade has rejected a request, which can leave a member without a timer.
    pub(crate) has_failed_upgrade: bool,
    /// The leader's second assignment in this generation, which is stored but never sent.
    second_assignment: Option<SortedMap<MemberId, Vec<NamedPartition>>>,
    /// The replaced static members with their IDs, by the new ID that is still being written.
    replaced_members: SortedMap<MemberId, (MemberId, ClassicMember)>,
}

/// The persistent form of a classic group in `__consumer_offsets` (Kafka's `GroupMetadataValue`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupMetadataValue {
    pub generation: i32,
    /// The assignor that the group selected.
    pub protocol: Option<String>,
    /// The member that computed the assignment.
    pub leader: Option<MemberId>,
    /// The time at which the group entered its current state.
    pub changed_at: Timestamp,
    /// The group's members, sorted by member ID.
    pub members: Vec<GroupMetadataMember>,
}

record_fields!(GroupMetadataValue { generation, protocol, leader, changed_at, members });

/// The side effects of handling a request or timeout in a classic group.
#[derive(Clone, Debug, Default)]
pub struct ClassicOutcome {
    /// Whether the group must be persisted, in which case `replies` are sent only after the write
    /// commits.
    pub writes: bool,
    /// The responses to the current request and to any pending requests that have completed.
    pub replies: Vec<(ReplyTo, Response)>,
    /// The events to emit.
    pub facts: Vec<GroupFact>,
    /// The timers to update. A duration starts the timer, and `None` cancels it.
    pub timers: Vec<(ClassicTimer, Option<Duration>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClassicTimer {
    /// A member's session timeout.
    Session(MemberId),
    /// The deadline for a pending member to join with its assigned member ID (KIP-394).
    PendingMember(MemberId),
    /// The deadline for the join phase of a rebalance.
    Join,
    /// The deadline for all members to send SyncGroup.
    Sync,
}

fn subscribed_topics(members: &SortedMap<MemberId, ClassicMember>) -> SortedSet<String> {
    let protocols = members.values().flat_map(|member| &member.protocols);
    protocols.flat_map(|(_, subscription)| subscription.topics.iter().cloned()).collect()
}

impl ClassicGroup {
    #[must_use]
    pub fn new(id: GroupId, at: Timestamp) -> Self {
        Self {
            id,
            state: GroupState::Empty,
            generation: 0,
            protocol: None,
            leader: None,
            members: SortedMap::new(),
            static_members: SortedMap::new(),
            pending_members: SortedSet::new(),
            has_new_member: false,
            common_protocol: None,
            is_in_initial_delay: false,
            has_uncommitted_assignment: false,
            remaining_delay: Duration::ZERO,
            changed_at: at,
            repairs: Repairs::default(),
            generation_topics: SortedSet::new(),
            awaits_replaced_member: false,
            has_failed_upgrade: false,
            second_assignment: None,
            replaced_members: SortedMap::new(),
        }
    }

    /// Restores a group from its persistent form. The restored group is either `Stable` or `Empty`.
    #[must_use]
    pub fn from_value(id: GroupId, value: &GroupMetadataValue) -> Self {
        let members: SortedMap<MemberId, ClassicMember> = value
            .members
            .iter()
            .map(|member| (member.member.clone(), ClassicMember::from_value(member)))
            .collect();
        let static_members = members.iter().filter_map(|(id, member)| {
            member.instance.clone().map(|instance| (instance, id.clone()))
        });
        Self {
            state: if members.is_empty() { GroupState::Empty } else { GroupState::Stable },
            generation: value.generation,
            protocol: value.protocol.clone(),
            leader: value.leader.clone(),
            static_members: static_members.collect(),
            generation_topics: subscribed_topics(&members),
            changed_at: value.changed_at,
            members,
            ..Self::new(id, value.changed_at)
        }
    }

    /// Like [`Self::from_value`], for a new coordinator that reads the group from the log.
    pub(crate) fn load(id: GroupId, value: &GroupMetadataValue, repairs: Repairs) -> Self {
        let mut group = Self { repairs, ..Self::from_value(id, value) };
        // Kafka's record has only the selected assignor. Until the members rejoin, the group rejects
        // a consumer that supports only another one of their assignors.
        if !repairs.contains(Repair::StoreAllAssignors) {
            group.members.values_mut().for_each(|member| member.protocols.truncate(1));
        }
        group
    }

    /// Converts the group to its persistent form.
    #[must_use]
    pub fn to_value(&self) -> GroupMetadataValue {
        let second = self.second_assignment.as_ref().filter(|_| self.has_uncommitted_assignment);
        let stored = |(id, member): (&MemberId, &ClassicMember)| {
            let mut value = member.to_value(id, self.protocol.as_deref());
            if let Some(second) = second {
                value.assignment = second.get(id).cloned().unwrap_or_default();
            }
            value
        };
        GroupMetadataValue {
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            changed_at: self.changed_at,
            members: self.members.iter().map(stored).collect(),
        }
    }

    #[must_use]
    pub fn state(&self) -> GroupState {
        self.state
    }

    #[must_use]
    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// Returns the assignor that the group selected, or `None` if the group is empty.
    #[must_use]
    pub fn protocol(&self) -> Option<&str> {
        self.protocol.as_deref()
    }

    #[must_use]
    pub fn members(&self) -> &SortedMap<MemberId, ClassicMember> {
        &self.members
    }

    /// Returns the member IDs that have been issued but not yet used in a JoinGroup request
    /// (KIP-394).
    #[must_use]
    pub fn pending_members(&self) -> &SortedSet<MemberId> {
        &self.pending_members
    }

    /// Returns the starting point of the retention period for the group's offsets (KIP-211).
    #[must_use]
    pub fn expiration_base(&self) -> ExpirationBase {
        match self.state {
            GroupState::Empty if self.generation > 0 => ExpirationBase::Since(self.changed_at),
            // If the group has never had a member, an offset's retention period starts when the
            // offset is committed. In a stable group, the period also starts at the commit, but
            // only the offsets of unsubscribed topics expire.
            GroupState::Empty | GroupState::Stable => ExpirationBase::SinceCommit,
            GroupState::PreparingRebalance
            | GroupState::CompletingRebalance
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => ExpirationBase::Never,
        }
    }

    /// Returns whether any member subscribes to the topic, in which case the topic's offsets do not
    /// expire.
    #[must_use]
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        // Before its first generation, Kafka assumes that a group needs every topic
        // (`ClassicGroup.isSubscribedToTopic`).
        self.generation == 0 && self.state != GroupState::Empty
            || self.generation_topics.iter().any(|name| name == topic)
    }

    /// Returns the timers to start after the group has been loaded from the log.
    #[must_use]
    pub fn timers_after_load(&self) -> Vec<(ClassicTimer, Option<Duration>)> {
        let members = self.members.iter();
        members
            .map(|(id, member)| (ClassicTimer::Session(id.clone()), Some(member.session_timeout)))
            .collect()
    }

    /// Checks whether a member may commit offsets.
    ///
    /// Returns UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION or REBALANCE_IN_PROGRESS
    /// if the commit must be rejected.
    pub fn check_commit(
        &self,
        member: &MemberId,
        instance: Option<&InstanceId>,
        generation: i32,
        rules: ClassicRules<'_>,
    ) -> Result<(), ErrorCode> {
        // A consumer with manually assigned partitions has no generation and may commit only while
        // the group is empty.
        if generation < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        if !rules.variants.commit_fencing.is_on() {
            return Ok(());
        }
        self.check_member(
            member,
            instance.filter(|_| rules.variants.static_member_fencing.is_on()),
        )?;
        if generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        match self.state {
            // The member has joined the new generation but has not received its assignment, so it
            // has nothing to commit.
            GroupState::CompletingRebalance => Err(ErrorCode::RebalanceInProgress),
            // During the join phase, members may still commit offsets for the records that they
            // processed in the old generation.
            GroupState::Stable | GroupState::PreparingRebalance => Ok(()),
            GroupState::Empty
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Checks that the sender is a current member. Returns UNKNOWN_MEMBER_ID for an unknown member,
    /// or FENCED_INSTANCE_ID if another process has taken over the instance ID (KIP-345).
    pub(super) fn check_member(
        &self,
        member: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<(), ErrorCode> {
        // Check the instance ID first, so that a replaced process receives the fatal error
        // FENCED_INSTANCE_ID. UNKNOWN_MEMBER_ID would make that process rejoin, and the two
        // processes would replace each other forever (KIP-345).
        if let Some(instance) = instance {
            let static_member_id =
                self.static_members.get(instance).ok_or(ErrorCode::UnknownMemberId)?;
            return if static_member_id == member {
                Ok(())
            } else {
                Err(ErrorCode::FencedInstanceId)
            };
        }
        if self.members.contains_key(member) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// Moves the group to a new state and emits an event. All state transitions go through this
    /// method.
    pub(super) fn transition_to(
        &mut self,
        state: GroupState,
        rules: ClassicRules<'_>,
        out: &mut ClassicOutcome,
    ) {
        if self.state != state {
            self.assert_transition(state);
            self.state = state;
            self.changed_at = rules.wall;
            let (group, epoch) = (self.id.clone(), self.generation);
            out.facts.push(GroupFact::GroupStateChanged {
                group,
                kind: GroupKind::Classic,
                state,
                epoch,
            });
        }
    }

    /// Returns the partitions assigned to a member.
    #[must_use]
    pub fn assignment(&self, member: &MemberId) -> &[NamedPartition] {
        self.members.get(member).map_or(&[], |member| &member.assignment)
    }
}

impl ClassicGroup {
    /// Reports what the group waits for. A stable group reports the owner of `partition`.
    pub(crate) fn wait(&self, partition: Option<&NamedPartition>) -> GroupWait<'_> {
        let mut members = self.members.iter();
        match self.state {
            GroupState::PreparingRebalance if self.is_in_initial_delay => GroupWait::InitialDelay,
            GroupState::PreparingRebalance => {
                let missing = members.filter(|(_, it)| it.awaiting_join.is_none());
                GroupWait::Rejoin(missing.map(|(id, _)| id).chain(&self.pending_members).collect())
            }
            _ if self.has_uncommitted_assignment => GroupWait::Write,
            GroupState::CompletingRebalance => GroupWait::Sync(self.leader.iter().collect()),
            _ => {
                let owner =
                    members.find(|(_, it)| it.assignment.iter().any(|own| Some(own) == partition));
                GroupWait::Stable(owner.map(|(id, _)| id))
            }
        }
    }
}
