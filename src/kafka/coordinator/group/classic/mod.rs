//! A group of the classic protocol. In a rebalance all members join, one of them (the leader) computes the assignment, and each
//! receives its part. Whenever a member comes, leaves or changes its subscription, the group rebalances again.
//!
//! ```text
//!           join                    all joined, or time over             the assignment is committed
//! Empty ──────────▶ PreparingRebalance ──────────────▶ CompletingRebalance ──────────────▶ Stable
//!   ▲                 ▲        │ no member joined         │ join, leave, timeout              │ join, leave, timeout
//!   └─────────────────┼────────┘                          │                                   │
//!                     └───────────────────────────────────┴───────────────────────────────────┘
//! ```
//!
//! * `join`: JoinGroup, and the end of the join phase. `sync`: SyncGroup and the assignment. `member`: the state of a member.
//! * `heartbeat`: Heartbeat, LeaveGroup, and session timeouts.
//!
//! Invariant: a member has at most one JoinGroup and one SyncGroup waiting, and each is answered. A generation has one assignment.
//!
//! Methods collect what is to be done in a [`ClassicOutcome`]. The group is written ([`GroupMetadataValue`]) together with its
//! assignment, not during a rebalance: a rebalance that a fail-over interrupts starts again.
//!
//! Called by: `coordinator/requests`, `coordinator/timers`. Source: Kafka's `GroupMetadataManager`, `ClassicGroup`; KIP-345 (static
//! members), KIP-394 (member ids), KIP-814 (a static leader comes back).
//!
//! Tests: situations in `tests/machines/golden/groups`; laws in `tests/machines/properties/groups.rs`.

mod heartbeat;
mod join;
mod member;
mod sync;

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::coordinator::offsets::ExpirationBase;
use tribunal_model::config::{BrokerConfig, Variants};
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::event::{GroupFact, GroupId, GroupKind, GroupState, InstanceId, MemberId};
use tribunal_model::protocol::{NamedPartition, Response};
use tribunal_model::time::{Duration, Timestamp};

pub use member::{ClassicMember, GroupMetadataMember};

/// The inputs of a decision besides the group and the request.
#[derive(Clone, Copy, Debug)]
pub struct ClassicRules<'a> {
    pub config: &'a BrokerConfig,
    /// Which historical versions of Kafka's rules apply.
    pub variants: Variants,
    /// The coordinator's wall clock.
    pub wall: Timestamp,
}

#[derive(Clone, Debug)]
pub struct ClassicGroup {
    pub id: GroupId,
    pub(super) state: GroupState,
    pub(super) generation: i32,
    pub(super) protocol: Option<String>,
    pub(super) leader: Option<MemberId>,
    pub(super) members: SortedMap<MemberId, ClassicMember>,
    pub(super) static_members: SortedMap<InstanceId, MemberId>,
    /// Member ids that were handed out, but not used in a JoinGroup yet (KIP-394).
    pub(super) pending_members: SortedSet<MemberId>,
    /// A member joined during the current initial delay: the group waits for another one.
    pub(super) has_new_member: bool,
    /// The group was empty, and waits `group.initial.rebalance.delay.ms` for more members.
    pub(super) is_in_initial_delay: bool,
    /// The leader has sent the assignment of this generation, and it is not committed yet.
    pub(super) has_uncommitted_assignment: bool,
    /// How long the initial delay may still be extended: in total it does not exceed the rebalance timeout.
    pub(super) remaining_delay: Duration,
    /// When the group came to its present state.
    pub(super) changed_at: Timestamp,
}

/// A classic group as it is stored in `__consumer_offsets` (Kafka's `GroupMetadataValue`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupMetadataValue {
    pub generation: i32,
    /// The assignor that the members agreed on.
    pub protocol: Option<String>,
    /// The member that computed the assignment.
    pub leader: Option<MemberId>,
    /// When the group came to its state.
    pub changed_at: Timestamp,
    /// The members in the order of their ids.
    pub members: Vec<GroupMetadataMember>,
}

record_fields!(GroupMetadataValue { generation, protocol, leader, changed_at, members });

/// What a classic group decided.
#[derive(Clone, Debug, Default)]
pub struct ClassicOutcome {
    /// The group has to be written; `replies` then wait for the commit.
    pub writes: bool,
    /// Answers to this request and to others that waited.
    pub replies: Vec<(ReplyTo, Response)>,
    /// Events to emit.
    pub facts: Vec<GroupFact>,
    /// Timers to start; `None` cancels one.
    pub timers: Vec<(ClassicTimer, Option<Duration>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClassicTimer {
    /// A member's session timeout.
    Session(MemberId),
    /// A client has to join with the member id that it was given (KIP-394).
    PendingMember(MemberId),
    /// The join phase of a rebalance ends.
    Join,
    /// All members have to have sent SyncGroup.
    Sync,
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
            is_in_initial_delay: false,
            has_uncommitted_assignment: false,
            remaining_delay: Duration::ZERO,
            changed_at: at,
        }
    }

    /// A group as it was stored: `Stable`, or `Empty`.
    #[must_use]
    pub fn from_value(id: GroupId, value: &GroupMetadataValue) -> Self {
        let members: SortedMap<MemberId, ClassicMember> =
            value.members.iter().map(|member| (member.member.clone(), ClassicMember::from_value(member))).collect();
        let static_members =
            members.iter().filter_map(|(id, member)| member.instance.clone().map(|instance| (instance, id.clone())));
        Self {
            state: if members.is_empty() { GroupState::Empty } else { GroupState::Stable },
            generation: value.generation,
            protocol: value.protocol.clone(),
            leader: value.leader.clone(),
            static_members: static_members.collect(),
            changed_at: value.changed_at,
            members,
            ..Self::new(id, value.changed_at)
        }
    }

    /// The group as it is to be stored.
    #[must_use]
    pub fn to_value(&self) -> GroupMetadataValue {
        GroupMetadataValue {
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            changed_at: self.changed_at,
            members: self.members.iter().map(|(id, member)| member.to_value(id, self.protocol.as_deref())).collect(),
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

    /// The assignor that the members agreed on; `None` in an empty group.
    #[must_use]
    pub fn protocol(&self) -> Option<&str> {
        self.protocol.as_deref()
    }

    #[must_use]
    pub fn members(&self) -> &SortedMap<MemberId, ClassicMember> {
        &self.members
    }

    /// Member ids that were handed out, but not used in a JoinGroup yet (KIP-394).
    #[must_use]
    pub fn pending_members(&self) -> &SortedSet<MemberId> {
        &self.pending_members
    }

    /// From when on the group's offsets age (KIP-211).
    #[must_use]
    pub fn expiration_base(&self) -> ExpirationBase {
        match self.state {
            GroupState::Empty if self.generation > 0 => ExpirationBase::Since(self.changed_at),
            // The group never had a member: it only stores offsets. In a stable group this concerns the topics that no member
            // subscribes to.
            GroupState::Empty | GroupState::Stable => ExpirationBase::SinceCommit,
            GroupState::PreparingRebalance
            | GroupState::CompletingRebalance
            | GroupState::Dead
            | GroupState::Assigning
            | GroupState::Reconciling => ExpirationBase::Never,
        }
    }

    /// Whether any member subscribes to this topic: then its offsets are kept.
    #[must_use]
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        self.members.values().any(|member| member.is_subscribed_to(topic))
    }

    /// The timers to start when the group was read from the log.
    #[must_use]
    pub fn timers_after_load(&self) -> Vec<(ClassicTimer, Option<Duration>)> {
        let members = self.members.iter();
        members.map(|(id, member)| (ClassicTimer::Session(id.clone()), Some(member.session_timeout))).collect()
    }

    /// Whether a member may commit offsets.
    ///
    /// Errors: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, REBALANCE_IN_PROGRESS.
    pub fn check_commit(
        &self,
        member: &MemberId,
        instance: Option<&InstanceId>,
        generation: i32,
        rules: ClassicRules<'_>,
    ) -> Result<(), ErrorCode> {
        // A consumer that assigns partitions to itself has no generation, and may use the name of an empty group.
        if generation < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        if !rules.variants.commit_fencing.is_on() {
            return Ok(());
        }
        self.check_member(member, instance.filter(|_| rules.variants.static_member_fencing.is_on()))?;
        if generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        match self.state {
            // The generation has changed, and the member does not know its partitions yet: it has nothing to commit.
            GroupState::CompletingRebalance => Err(ErrorCode::RebalanceInProgress),
            // While the members join again, they may still commit what they processed in the old generation.
            GroupState::Stable | GroupState::PreparingRebalance => Ok(()),
            GroupState::Empty | GroupState::Dead | GroupState::Assigning | GroupState::Reconciling => {
                Err(ErrorCode::UnknownMemberId)
            }
        }
    }

    /// Errors: UNKNOWN_MEMBER_ID; FENCED_INSTANCE_ID if another process has taken over the static member (KIP-345).
    pub(super) fn check_member(&self, member: &MemberId, instance: Option<&InstanceId>) -> Result<(), ErrorCode> {
        // The instance comes first: a process that was replaced has to get FENCED_INSTANCE_ID, which stops it. With
        // UNKNOWN_MEMBER_ID it would join again, and the two processes would replace each other without end (KIP-345).
        if let Some(instance) = instance {
            let known = self.static_members.get(instance).ok_or(ErrorCode::UnknownMemberId)?;
            return if known == member { Ok(()) } else { Err(ErrorCode::FencedInstanceId) };
        }
        if self.members.contains_key(member) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// The one place where the state changes.
    pub(super) fn become_state(&mut self, state: GroupState, rules: ClassicRules<'_>, out: &mut ClassicOutcome) {
        if self.state != state {
            self.state = state;
            self.changed_at = rules.wall;
            let (group, epoch) = (self.id.clone(), self.generation);
            out.facts.push(GroupFact::GroupStateChanged { group, kind: GroupKind::Classic, state, epoch });
        }
    }

    /// The partitions that the assignment gives to a member.
    #[must_use]
    pub fn assignment(&self, member: &MemberId) -> &[NamedPartition] {
        self.members.get(member).map_or(&[], |member| &member.assignment)
    }
}
