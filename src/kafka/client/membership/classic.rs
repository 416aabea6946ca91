//! The member state machine for the classic group protocol.
//!
//! A member sends JoinGroup and waits for the coordinator to start a new generation. The group
//! leader then computes the assignment, and every member receives its partitions in a SyncGroup
//! response. The member sends heartbeats until the coordinator signals the next rebalance, and then
//! rejoins.
//!
//! ```text
//! Unjoined ──JoinGroup──► Joining ──leader──► Assigning ─SyncGroup──► Syncing ──► Synced ──next poll──► Stable
//!    ▲  ▲                    │ └──── others ────────────SyncGroup──────▲ │                               │
//!    │  └─ MEMBER_ID_REQUIRED┘                                           │                               │
//!    └────────── generation or ID rejected, or max.poll.interval.ms ◄────┴── REBALANCE_IN_PROGRESS ◄─────┘
//! Failed: the coordinator returned a fatal error, such as FENCED_INSTANCE_ID
//! ```
//!
//! Invariant: the member keeps its generation and member ID until the coordinator rejects them.
//!
//! Source: Kafka's `AbstractCoordinator` and `ConsumerCoordinator`; KIP-62, KIP-345, KIP-394,
//! KIP-429, KIP-814.

use crate::client::consumer::commits::CommitId;
use std::collections::BTreeMap;
use tribunal_model::sorted::SortedMap;

use crate::client::assignor::{Assignment, AssignorMember, is_cooperative};
use tribunal_model::config::{ConsumerConfig, Strategy};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::MemberId;
use tribunal_model::ids::BrokerId;
use tribunal_model::protocol::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, MemberEpoch,
    NamedPartition, Subscription, SyncGroupRequest,
};

use super::GroupIdentity;

/// The state of a member in the classic group protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::client) enum JoinState {
    /// The consumer is not a member or is about to rejoin.
    #[default]
    Unjoined,
    /// A JoinGroup request is in flight.
    Joining,
    /// The member is the group leader and is waiting for topic metadata newer than the given
    /// version.
    Assigning(Box<JoinGroupResponse>, u32),
    /// A SyncGroup request is in flight.
    Syncing,
    /// The member has received its assignment and will apply it during the next poll. If the
    /// assignment contains unknown topics, the member first waits for metadata newer than the given
    /// version.
    Synced(Vec<NamedPartition>, Option<u32>),
    /// The member has applied its assignment.
    Stable,
    /// The coordinator returned a fatal error, which was reported to the application.
    Failed,
}

/// The action that the consumer must take after the coordinator rejects a membership request.
#[must_use]
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::client) enum RecoveryAction {
    None,
    /// The given broker is not the group coordinator, so the consumer must rediscover the
    /// coordinator.
    FindCoordinator(BrokerId),
    /// The consumer must back off before the next request. The value is the number of consecutive
    /// errors.
    BackOff(u32),
    /// The consumer with the given member ID is no longer in the group. The next poll reports its
    /// partitions as lost.
    Lost(MemberId, ErrorCode),
    /// The coordinator returned a fatal error.
    Fail(ErrorCode),
}

#[derive(Clone, Debug, Default)]
pub(in crate::client) struct ClassicMembership {
    pub(in crate::client) state: JoinState,
    /// The member ID, which is empty until the coordinator assigns one (KIP-394).
    pub(in crate::client) id: MemberId,
    /// The current generation, or -1 if the member has no generation.
    pub(in crate::client) generation: i32,
    /// Whether the member must rejoin the group.
    pub(in crate::client) needs_rejoin: bool,
    /// Whether the member has finished revoking partitions in preparation for joining.
    pub(in crate::client) is_prepared: bool,
    /// The commit that must complete before partitions are revoked.
    pub(in crate::client) last_commit: Option<CommitId>,
    /// The number of consecutive errors.
    pub(in crate::client) failures: u32,
    pub(in crate::client) is_heartbeat_in_flight: bool,
    /// The topics in the member's last JoinGroup request.
    joined_topics: Vec<String>,
    /// The topics and partition counts that the group leader used for the assignment. The leader
    /// keeps this snapshot to detect metadata changes (Kafka's `assignmentSnapshot`).
    assigned_topics: Option<SortedMap<String, Option<u32>>>,
    /// The member's last assignment and its generation, which the sticky assignor needs.
    last_assignment: (Vec<NamedPartition>, i32),
    strategy: Option<Strategy>,
    strategies: Vec<Strategy>,
}

impl ClassicMembership {
    pub(super) fn new(config: &ConsumerConfig) -> Self {
        Self {
            generation: -1,
            last_assignment: (Vec::new(), -1),
            strategies: config.assignment_strategy.0.clone(),
            ..Self::default()
        }
    }

    /// Returns whether the member may keep its partitions while rejoining, which requires all of
    /// its assignors to be cooperative (KIP-429).
    pub(in crate::client) fn is_cooperative(&self) -> bool {
        self.strategies.iter().all(|strategy| is_cooperative(*strategy))
    }

    /// Returns whether the member sends heartbeats in its current state.
    pub(in crate::client) fn should_heartbeat(&self) -> bool {
        match self.state {
            JoinState::Assigning(..)
            | JoinState::Syncing
            | JoinState::Synced(..)
            | JoinState::Stable => true,
            JoinState::Unjoined | JoinState::Joining | JoinState::Failed => false,
        }
    }

    /// Returns whether the member needs to send a JoinGroup request.
    pub(in crate::client) fn needs_join(&self) -> bool {
        match self.state {
            JoinState::Unjoined => true,
            JoinState::Stable => self.needs_rejoin,
            JoinState::Joining
            | JoinState::Assigning(..)
            | JoinState::Syncing
            | JoinState::Synced(..)
            | JoinState::Failed => false,
        }
    }

    /// Requests a rejoin if the member's subscribed topics have changed. The group leader also
    /// requests a rejoin if the partition count of an assigned topic has changed.
    pub(in crate::client) fn rejoin_if_topics_changed(
        &mut self,
        subscribed: &[String],
        partitions_of: impl Fn(&str) -> Option<u32>,
    ) {
        // Skip the comparison during a rebalance, because the subscription is checked again when
        // the assignment is applied.
        if self.state != JoinState::Stable {
            return;
        }
        let mut assigned_topics = self.assigned_topics.iter().flatten();
        self.needs_rejoin |= self.joined_topics != subscribed
            || assigned_topics.any(|(topic, count)| partitions_of(topic) != *count);
    }

    /// Makes the group leader rejoin if it has assigned one of the topics, whose replicas are now
    /// in other racks (KIP-881).
    pub(in crate::client) fn invalidate_racks(&mut self, topics: &[String]) {
        for topic in topics {
            // Without the partition count, the topic counts as changed as soon as the current
            // rebalance is complete.
            if let Some(count) =
                self.assigned_topics.as_mut().and_then(|assigned| assigned.get_mut(topic))
            {
                *count = None;
            }
        }
    }

    /// Builds a JoinGroup request with one subscription for each configured assignor.
    pub(in crate::client) fn join(
        &mut self,
        identity: &GroupIdentity,
        config: &ConsumerConfig,
        topics: &[String],
        owned: &[NamedPartition],
    ) -> JoinGroupRequest {
        self.state = JoinState::Joining;
        self.needs_rejoin = false;
        // Only the group leader monitors the metadata of the assigned topics, and the next
        // rebalance may elect a different leader.
        self.assigned_topics = None;
        self.joined_topics = topics.to_vec();
        let rack = config.client_rack.as_ref().map(|rack| rack.as_ref().clone());
        let (last_assignment, generation) = (&self.last_assignment, self.generation);
        let protocol = |strategy: &Strategy| {
            let (owned, generation) = match strategy {
                // An eager member has already revoked its partitions, so it sends its previous
                // assignment to the sticky assignor instead
                // (`StickyAssignor.subscriptionUserData`).
                Strategy::Sticky => last_assignment.clone(),
                Strategy::Range | Strategy::RoundRobin | Strategy::CooperativeSticky => {
                    (owned.to_vec(), generation)
                }
            };
            (
                strategy.word().to_owned(),
                Subscription { topics: topics.to_vec(), owned, generation, rack: rack.clone() },
            )
        };
        JoinGroupRequest {
            group: identity.group.clone(),
            member: self.id.clone(),
            instance: identity.instance.clone(),
            client: identity.client.clone(),
            session_timeout: config.session_timeout,
            rebalance_timeout: config.max_poll_interval,
            // The member lists all of its assignors, and the coordinator selects an assignor that
            // every member supports.
            protocols: self.strategies.iter().map(protocol).collect(),
        }
    }

    /// Applies a successful JoinGroup response.
    pub(in crate::client) fn apply_join_response(&mut self, response: &JoinGroupResponse) {
        self.id = response.member.clone();
        self.generation = response.generation;
        let chosen = response.protocol.as_deref();
        self.strategy =
            self.strategies.iter().copied().find(|strategy| Some(strategy.word()) == chosen);
        self.failures = 0;
    }

    /// Builds a SyncGroup request, which includes the group's assignment if this member is the
    /// leader.
    pub(in crate::client) fn sync(
        &mut self,
        identity: &GroupIdentity,
        assignment: Assignment,
    ) -> SyncGroupRequest {
        self.state = JoinState::Syncing;
        SyncGroupRequest {
            group: identity.group.clone(),
            generation: self.generation,
            member: self.id.clone(),
            instance: identity.instance.clone(),
            protocol: self.strategy.map(|strategy| strategy.word().to_owned()),
            assignments: assignment.into_iter().collect(),
        }
    }

    /// Computes the assignment as the group leader and starts watching the subscribed topics for
    /// changes. `subscribed` maps each subscribed topic to its partition count, or to `None` if the
    /// topic does not exist.
    pub(in crate::client) fn compute_assignment(
        &mut self,
        response: &JoinGroupResponse,
        subscribed: SortedMap<String, Option<u32>>,
        assign: impl Fn(Strategy, &[AssignorMember], &BTreeMap<String, u32>) -> Assignment,
    ) -> Assignment {
        let topics: BTreeMap<String, u32> =
            subscribed.iter().filter_map(|(name, count)| Some((name.clone(), (*count)?))).collect();
        let member =
            |(member, instance, subscription): &(MemberId, _, Subscription)| AssignorMember {
                member: member.clone(),
                instance: Option::clone(instance),
                subscription: subscription.clone(),
            };
        let members: Vec<AssignorMember> = response.members.iter().map(member).collect();
        let assignment = match self.strategy {
            // A static leader that rejoins after a restart does not compute a new assignment.
            // Instead, the coordinator returns the current assignment in the SyncGroup response
            // (KIP-814).
            Some(strategy) if !response.skip_assignment => assign(strategy, &members, &topics),
            Some(_) | None => Assignment::new(),
        };
        self.assigned_topics = Some(subscribed);
        assignment
    }

    /// Notes that the member has applied its assignment.
    pub(in crate::client) fn become_stable(&mut self, assignment: Vec<NamedPartition>) {
        self.state = JoinState::Stable;
        self.is_prepared = false;
        self.last_assignment = (assignment, self.generation);
    }

    pub(in crate::client) fn member_epoch(&self) -> MemberEpoch {
        MemberEpoch { member: self.id.clone(), epoch: self.generation }
    }

    pub(in crate::client) fn heartbeat(&self, identity: &GroupIdentity) -> HeartbeatRequest {
        assert!(
            self.state != JoinState::Stable || self.last_assignment.1 == self.generation,
            "a stable member must have the assignment of its generation"
        );
        HeartbeatRequest {
            group: identity.group.clone(),
            generation: self.generation,
            member: self.id.clone(),
            instance: identity.instance.clone(),
        }
    }

    /// Builds a LeaveGroup request if the consumer is a dynamic member. A static member does not
    /// leave the group, because it is expected to return (KIP-345).
    pub(in crate::client) fn leave(&self, identity: &GroupIdentity) -> Option<LeaveGroupRequest> {
        let may_leave =
            identity.instance.is_none() && !self.id.is_empty() && self.state != JoinState::Unjoined;
        may_leave.then(|| LeaveGroupRequest {
            group: identity.group.clone(),
            members: vec![(self.id.clone(), None)],
        })
    }

    /// Handles an error in a JoinGroup response.
    pub(in crate::client) fn handle_join_error(
        &mut self,
        from: BrokerId,
        code: ErrorCode,
        member: &MemberId,
    ) -> RecoveryAction {
        if code == ErrorCode::MemberIdRequired {
            // The coordinator has assigned a member ID, and the member must now rejoin with that
            // ID. Without this extra round trip, a client that keeps losing responses would create
            // a new member with every attempt (KIP-394).
            self.request_rejoin();
            self.id = member.clone();
            return RecoveryAction::None;
        }
        self.handle_rebalance_error(from, code)
    }

    /// Handles an error in a JoinGroup or SyncGroup response.
    pub(in crate::client) fn handle_rebalance_error(
        &mut self,
        from: BrokerId,
        code: ErrorCode,
    ) -> RecoveryAction {
        self.request_rejoin();
        match code {
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => self.lose_membership(code),
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => {
                RecoveryAction::FindCoordinator(from)
            }
            // Another rebalance has started, so rejoin without a backoff, because the other members
            // are waiting.
            ErrorCode::RebalanceInProgress => RecoveryAction::None,
            code if code.is_retriable() || code == ErrorCode::UnknownServerError => {
                self.failures = self.failures.saturating_add(1);
                RecoveryAction::BackOff(self.failures)
            }
            code => RecoveryAction::Fail(code),
        }
    }

    /// Handles an error for a request that was sent with the member ID and generation in `sent`.
    /// The error is ignored if the member ID or generation has changed since the request was sent.
    pub(in crate::client) fn handle_member_error(
        &mut self,
        sent: &MemberEpoch,
        code: ErrorCode,
    ) -> RecoveryAction {
        if *sent != self.member_epoch() || !self.should_heartbeat() {
            return RecoveryAction::None;
        }
        match code {
            // The member keeps its partitions and continues to send heartbeats until the next poll.
            // The coordinator waits up to the rebalance timeout for the member to rejoin (KIP-62).
            ErrorCode::RebalanceInProgress => {
                self.needs_rejoin = true;
                RecoveryAction::None
            }
            ErrorCode::IllegalGeneration | ErrorCode::UnknownMemberId => self.lose_membership(code),
            // Another consumer is using the same `group.instance.id`. The error is fatal, because
            // the two consumers would otherwise keep fencing each other (KIP-345).
            ErrorCode::FencedInstanceId => RecoveryAction::Fail(code),
            _ => RecoveryAction::None,
        }
    }

    fn lose_membership(&mut self, code: ErrorCode) -> RecoveryAction {
        let old_id = self.id.clone();
        // A stale generation does not invalidate the member ID. Rejoining with the same ID avoids
        // leaving a dead member in the group, which would delay the rebalance.
        if code == ErrorCode::IllegalGeneration {
            self.reset_generation();
        } else {
            self.reset_membership();
        }
        RecoveryAction::Lost(old_id, code)
    }

    /// Requests a rejoin with the same member ID and generation.
    pub(in crate::client) fn request_rejoin(&mut self) {
        self.state = JoinState::Unjoined;
        self.needs_rejoin = true;
    }

    /// Resets a stale generation, which causes the member to lose its partitions. The member ID is
    /// kept because it may still be valid.
    fn reset_generation(&mut self) {
        self.request_rejoin();
        self.generation = -1;
        self.assigned_topics = None;
        self.is_prepared = false;
        self.last_commit = None;
    }

    /// Resets both the generation and the member ID after the consumer has lost its membership.
    pub(in crate::client) fn reset_membership(&mut self) {
        self.reset_generation();
        self.id = MemberId::default();
    }

    /// Moves the member to the failed state after a fatal error from the coordinator.
    pub(in crate::client) fn become_failed(&mut self, code: ErrorCode) {
        assert!(!code.is_retriable(), "a retriable error must not fail the member");
        self.reset_membership();
        self.state = JoinState::Failed;
    }
}
