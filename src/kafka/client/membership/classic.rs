//! A member of the classic protocol: it joins, computes the assignment or receives it, sends heartbeats, and joins again.
//!
//! ```text
//! Unjoined ──JoinGroup──► Joining ──leader──► Assigning ─SyncGroup──► Syncing ──► Synced ──at a poll──► Stable
//!    ▲  ▲                    │ └──── others ────────────SyncGroup──────▲ │                               │
//!    │  └─ MEMBER_ID_REQUIRED┘                                           │                               │
//!    └────────── generation or id rejected, or max.poll.interval.ms ◄────┴── REBALANCE_IN_PROGRESS ◄─────┘
//! Failed: the coordinator rejected the member for good (FENCED_INSTANCE_ID, for example)
//! ```
//!
//! Invariant: generation and member id are kept until the coordinator rejects them.
//!
//! Source: Kafka's `AbstractCoordinator`, `ConsumerCoordinator`; KIP-62, KIP-345, KIP-394, KIP-429, KIP-814.
//! Called by: `consumer/classic`.

use crate::client::consumer::commits::CommitId;
use std::collections::BTreeMap;
use tribunal_model::sorted::SortedMap;

use crate::client::assignor::{Assign, Assignment, AssignorMember, is_cooperative};
use tribunal_model::config::{ConsumerConfig, Strategy};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::MemberId;
use tribunal_model::ids::BrokerId;
use tribunal_model::protocol::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, MemberEpoch, NamedPartition, Subscription,
    SyncGroupRequest,
};

use super::GroupIdentity;

/// The state of a classic member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::client) enum JoinState {
    /// Not a member, or about to join again.
    Unjoined,
    /// JoinGroup is in flight.
    Joining,
    /// It is the leader, and waits for metadata of the members' topics that is newer than this version.
    Assigning(Box<JoinGroupResponse>, u32),
    /// SyncGroup is in flight.
    Syncing,
    /// It has received its assignment, and applies it at the next poll; if topics in it are unknown, when the metadata is newer
    /// than this version.
    Synced(Vec<NamedPartition>, Option<u32>),
    /// It has applied its assignment.
    Stable,
    /// Rejected for good; the application got the error.
    Failed,
}

/// What a refused request of a member requires of the rest of the consumer.
#[must_use]
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::client) enum Consequence {
    None,
    /// This broker does not coordinate the group.
    SeekCoordinator(BrokerId),
    /// It waits before the next request; the number of errors in a row.
    BackOff(u32),
    /// It was this member, and is none any more. Its partitions are lost at the next poll.
    Lost(MemberId, ErrorCode),
    /// The coordinator rejects it for good.
    Fail(ErrorCode),
}

#[derive(Clone, Debug)]
pub(in crate::client) struct ClassicMembership {
    pub(in crate::client) state: JoinState,
    /// The member id; empty until the coordinator assigns one (KIP-394).
    pub(in crate::client) id: MemberId,
    /// The generation; -1 without one.
    pub(in crate::client) generation: i32,
    /// It has to join again.
    pub(in crate::client) needs_rejoin: bool,
    /// It has revoked the partitions that have to be revoked before it joins.
    pub(in crate::client) is_prepared: bool,
    /// The commit that has to be answered before partitions are revoked.
    pub(in crate::client) last_commit: Option<CommitId>,
    /// Consecutive errors.
    pub(in crate::client) failures: u32,
    pub(in crate::client) is_heartbeat_in_flight: bool,
    /// The topics of its last JoinGroup.
    joined_topics: Vec<String>,
    /// As the leader: the topics of the assignment with their numbers of partitions, to notice changes (Kafka's
    /// `assignmentSnapshot`).
    assigned_topics: Option<SortedMap<String, Option<u32>>>,
    /// Its last assignment with the generation, for the sticky assignor.
    last_assignment: (Vec<NamedPartition>, i32),
    strategy: Option<Strategy>,
    strategies: Vec<Strategy>,
}

impl ClassicMembership {
    pub(super) fn new(config: &ConsumerConfig) -> Self {
        Self {
            state: JoinState::Unjoined,
            id: MemberId::default(),
            generation: -1,
            needs_rejoin: false,
            is_prepared: false,
            last_commit: None,
            failures: 0,
            is_heartbeat_in_flight: false,
            joined_topics: Vec::new(),
            assigned_topics: None,
            last_assignment: (Vec::new(), -1),
            strategy: None,
            strategies: config.assignment_strategy.0.clone(),
        }
    }

    /// Whether it may keep its partitions while it joins again: only if all its assignors are cooperative (KIP-429).
    pub(in crate::client) fn is_cooperative(&self) -> bool {
        self.strategies.iter().all(|strategy| is_cooperative(*strategy))
    }

    /// Whether it sends heartbeats.
    pub(in crate::client) fn is_alive(&self) -> bool {
        match self.state {
            JoinState::Assigning(..) | JoinState::Syncing | JoinState::Synced(..) | JoinState::Stable => true,
            JoinState::Unjoined | JoinState::Joining | JoinState::Failed => false,
        }
    }

    /// Whether it has to send JoinGroup.
    pub(in crate::client) fn has_to_join(&self) -> bool {
        match self.state {
            JoinState::Unjoined => true,
            JoinState::Stable => self.needs_rejoin,
            JoinState::Joining | JoinState::Assigning(..) | JoinState::Syncing | JoinState::Synced(..) | JoinState::Failed => false,
        }
    }

    /// Checks new metadata: the member joins again if its topics changed or, as the leader, if the topics of the assignment
    /// changed.
    pub(in crate::client) fn review(&mut self, subscribed: &[String], partitions_of: impl Fn(&str) -> Option<u32>) {
        // During a rebalance nothing is compared: the check is repeated when the assignment is applied.
        if self.state != JoinState::Stable {
            return;
        }
        let mut planned = self.assigned_topics.iter().flatten();
        self.needs_rejoin |= self.joined_topics != subscribed || planned.any(|(topic, count)| partitions_of(topic) != *count);
    }

    /// JoinGroup, with the subscription for each assignor.
    pub(in crate::client) fn join(
        &mut self,
        identity: &GroupIdentity,
        config: &ConsumerConfig,
        topics: &[String],
        owned: &[NamedPartition],
    ) -> JoinGroupRequest {
        self.state = JoinState::Joining;
        self.needs_rejoin = false;
        // Only the leader watches the topics, and the next rebalance may have another leader.
        self.assigned_topics = None;
        self.joined_topics = topics.to_vec();
        let rack = config.client_rack.as_ref().map(|rack| rack.as_ref().clone());
        let (last_assignment, generation) = (&self.last_assignment, self.generation);
        let protocol = |strategy: &Strategy| {
            let (owned, generation) = match strategy {
                // An eager member has revoked its partitions by now, so this assignor gets the last assignment instead
                // (`StickyAssignor.subscriptionUserData`).
                Strategy::Sticky => last_assignment.clone(),
                Strategy::Range | Strategy::RoundRobin | Strategy::CooperativeSticky => (owned.to_vec(), generation),
            };
            (strategy.word().to_owned(), Subscription { topics: topics.to_vec(), owned, generation, rack: rack.clone() })
        };
        JoinGroupRequest {
            group: identity.group.clone(),
            member: self.id.clone(),
            instance: identity.instance.clone(),
            client: identity.client.clone(),
            session_timeout: config.session_timeout,
            rebalance_timeout: config.max_poll_interval,
            // All assignors are sent: the coordinator chooses one that every member supports.
            protocols: self.strategies.iter().map(protocol).collect(),
        }
    }

    /// Applies the answer to JoinGroup.
    pub(in crate::client) fn follow_join(&mut self, response: &JoinGroupResponse) {
        self.id = response.member.clone();
        self.generation = response.generation;
        let chosen = response.protocol.as_deref();
        self.strategy = self.strategies.iter().copied().find(|strategy| Some(strategy.word()) == chosen);
        self.failures = 0;
    }

    /// SyncGroup; the leader's has the assignment.
    pub(in crate::client) fn sync(&mut self, identity: &GroupIdentity, assignment: Assignment) -> SyncGroupRequest {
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

    /// Computes the assignment, as the leader. `subscribed` are the members' topics with their numbers of partitions, `None` for
    /// a topic that does not exist. From now on the leader watches them for changes.
    pub(in crate::client) fn compute_assignment(
        &mut self,
        response: &JoinGroupResponse,
        subscribed: SortedMap<String, Option<u32>>,
        assign: Assign,
    ) -> Assignment {
        let topics: BTreeMap<String, u32> = subscribed.iter().filter_map(|(name, count)| Some((name.clone(), (*count)?))).collect();
        let member = |(member, instance, subscription): &(MemberId, _, Subscription)| AssignorMember {
            member: member.clone(),
            instance: Option::clone(instance),
            subscription: subscription.clone(),
        };
        let members: Vec<AssignorMember> = response.members.iter().map(member).collect();
        let assignment = match self.strategy {
            // A static leader that returns does not change the assignment: the coordinator answers its SyncGroup with the present
            // one (KIP-814).
            Some(strategy) if !response.skip_assignment => assign(strategy, &members, &topics),
            Some(_) | None => Assignment::new(),
        };
        self.assigned_topics = Some(subscribed);
        assignment
    }

    /// The assignment is applied.
    pub(in crate::client) fn become_stable(&mut self, assignment: Vec<NamedPartition>) {
        self.state = JoinState::Stable;
        self.is_prepared = false;
        self.last_assignment = (assignment, self.generation);
    }

    pub(in crate::client) fn member_epoch(&self) -> MemberEpoch {
        MemberEpoch { member: self.id.clone(), epoch: self.generation }
    }

    pub(in crate::client) fn heartbeat(&self, identity: &GroupIdentity) -> HeartbeatRequest {
        HeartbeatRequest {
            group: identity.group.clone(),
            generation: self.generation,
            member: self.id.clone(),
            instance: identity.instance.clone(),
        }
    }

    /// LeaveGroup, if the consumer is a member. A static member does not leave: it is expected to return (KIP-345).
    pub(in crate::client) fn leave(&self, identity: &GroupIdentity) -> Option<LeaveGroupRequest> {
        let may_leave = identity.instance.is_none() && !self.id.is_empty() && self.state != JoinState::Unjoined;
        may_leave.then(|| LeaveGroupRequest { group: identity.group.clone(), members: vec![(self.id.clone(), None)] })
    }

    /// JoinGroup was refused.
    pub(in crate::client) fn refuse_join(&mut self, from: BrokerId, code: ErrorCode, member: &MemberId) -> Consequence {
        if code == ErrorCode::MemberIdRequired {
            // The coordinator has only assigned a member id, and the member joins with it now. Otherwise a client whose answers are
            // lost would leave a new member behind with each attempt (KIP-394).
            self.join_again();
            self.id = member.clone();
            return Consequence::None;
        }
        self.refuse_round(from, code)
    }

    /// JoinGroup or SyncGroup was refused.
    pub(in crate::client) fn refuse_round(&mut self, from: BrokerId, code: ErrorCode) -> Consequence {
        self.join_again();
        match code {
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => self.lose_membership(code),
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => Consequence::SeekCoordinator(from),
            // Another rebalance has begun: the member joins again without a back-off, because the others are waiting for it.
            ErrorCode::RebalanceInProgress => Consequence::None,
            code if code.is_retriable() || code == ErrorCode::UnknownServerError => {
                self.failures = self.failures.saturating_add(1);
                Consequence::BackOff(self.failures)
            }
            code => Consequence::Fail(code),
        }
    }

    /// The coordinator has refused a request that it sent as this member, which counts if it still is.
    pub(in crate::client) fn refuse_member(&mut self, sent: &MemberEpoch, code: ErrorCode) -> Consequence {
        if *sent != self.member_epoch() || !self.is_alive() {
            return Consequence::None;
        }
        match code {
            // The member keeps its partitions and its heartbeats until the next poll: the coordinator waits for it up to the
            // rebalance timeout (KIP-62).
            ErrorCode::RebalanceInProgress => {
                self.needs_rejoin = true;
                Consequence::None
            }
            ErrorCode::IllegalGeneration | ErrorCode::UnknownMemberId => self.lose_membership(code),
            // Another consumer uses the same `group.instance.id`. If this one joined again, the two would fence each other in
            // turn (KIP-345).
            ErrorCode::FencedInstanceId => Consequence::Fail(code),
            _ => Consequence::None,
        }
    }

    fn lose_membership(&mut self, code: ErrorCode) -> Consequence {
        let was = self.id.clone();
        // An outdated generation does not make the member id invalid. Joining with the same id does not leave an old member
        // behind that the others would have to wait for.
        if code == ErrorCode::IllegalGeneration {
            self.forget_generation();
        } else {
            self.forget();
        }
        Consequence::Lost(was, code)
    }

    /// Joins again, with the same member id and generation.
    pub(in crate::client) fn join_again(&mut self) {
        self.state = JoinState::Unjoined;
        self.needs_rejoin = true;
    }

    /// Its generation is outdated: its partitions are lost. The member id may still be valid.
    fn forget_generation(&mut self) {
        self.join_again();
        self.generation = -1;
        self.assigned_topics = None;
        self.is_prepared = false;
        self.last_commit = None;
    }

    /// It is no member any more: forgets the member id, too.
    pub(in crate::client) fn forget(&mut self) {
        self.forget_generation();
        self.id = MemberId::default();
    }

    /// The coordinator rejected it for good.
    pub(in crate::client) fn become_failed(&mut self, code: ErrorCode) {
        assert!(!code.is_retriable(), "retriable errors are retried");
        self.forget();
        self.state = JoinState::Failed;
    }
}
