//! A member of the consumer protocol (KIP-848): its heartbeats report its subscription and its partitions, and the answers have
//! its target assignment.
//!
//! ```text
//! Unsubscribed ──────────► Joining ──assignment──► Reconciling ──at a poll: revokes, takes──────► Acknowledging ──► Stable
//!    ▲                      ▲ ▲                         ▲                                                          │
//!    │                      │ └── at a poll: loses all ◄──── Fenced (FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID) ◄─────┤
//!    │                      └──── at a poll: loses all ◄──── Stale (max.poll.interval.ms is over) ◄────────────────┤
//!    └── unsubscribe, close: epoch -1, or -2 for a static member, which is expected to return ◄───────────────────┘
//! Failed: the coordinator rejected the member for good (FENCED_INSTANCE_ID, UNSUPPORTED_ASSIGNOR, for example)
//! ```
//!
//! Invariant: it reports exactly the partitions that it owns: a partition is added to the report after it was taken, and removed
//! after it was revoked. While such a report is in flight no partition is taken.
//!
//! Source: Kafka's `ConsumerMembershipManager`, `ConsumerHeartbeatRequestManager`; KIP-848. Called by:
//! `consumer/consumer_protocol`.
//!
//! Kafka differs: there a member takes partitions of an earlier answer while its report is in flight. The report did not include
//! them, so the coordinator may have counted them as revoked and assigned them to another member: both own them until the next
//! heartbeat fences the first.
//!
//! Kafka differs: `MemberState` also has PREPARE_LEAVING and LEAVING; here revoking, reporting it and leaving is one turn.

use crate::client::consumer::commits::CommitId;
use tribunal_model::config::ConsumerConfig;
use tribunal_model::event::MemberId;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::ConsumerGroupHeartbeatRequest;
use tribunal_model::time::Duration;

use super::GroupIdentity;

/// The member epoch of a heartbeat that leaves the group.
const LEAVE_GROUP_MEMBER_EPOCH: i32 = -1;
/// The member epoch with which a static member leaves temporarily.
const LEAVE_GROUP_STATIC_MEMBER_EPOCH: i32 = -2;

/// The state of a member. Source: Kafka's `MemberState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::client) enum MembershipState {
    Unsubscribed,
    /// It joins the group.
    Joining,
    /// Its target assignment differs from its partitions.
    Reconciling,
    /// It has applied the target assignment, as far as the topics' names are known, and has not reported that yet.
    Acknowledging,
    /// It has the target assignment.
    Stable,
    /// The coordinator has removed it: the next poll loses its partitions, and it joins again.
    Fenced,
    /// It left because the application did not poll: the next poll loses its partitions, and it joins again.
    Stale,
    /// Rejected for good; the application got the error.
    Failed,
}

/// The fields of the last heartbeats: those that have not changed are left out. Source: Kafka's `HeartbeatState.SentFields`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct SentFields {
    topics: Option<Vec<String>>,
    pattern: Option<String>,
    owned: Option<Vec<TopicPartition>>,
}

#[derive(Clone, Debug)]
pub(in crate::client) struct ConsumerMember {
    pub(in crate::client) state: MembershipState,
    /// The member id, which it chooses itself; empty before it starts.
    pub(in crate::client) id: MemberId,
    /// The member epoch; 0 while it joins.
    pub(in crate::client) epoch: i32,
    pub(in crate::client) target: Vec<TopicPartition>,
    pub(in crate::client) is_heartbeat_in_flight: bool,
    /// It reported its partitions before it had taken its whole target assignment: the next answer says what it may still take.
    pub(in crate::client) awaits_target: bool,
    /// The commit that has to be answered before partitions are revoked.
    pub(in crate::client) last_commit: Option<CommitId>,
    /// Consecutive errors.
    pub(in crate::client) failures: u32,
    /// The heartbeat interval, which the coordinator sets.
    pub(in crate::client) interval: Duration,
    sent_fields: SentFields,
    sends_all: bool,
    rebalance_timeout: Duration,
    rack: Option<String>,
    assignor: Option<String>,
}

/// The fields of the next heartbeat.
pub(in crate::client) struct HeartbeatFields {
    /// The topics it subscribes to by name.
    pub(in crate::client) topics: Vec<String>,
    /// The regular expression it subscribes to; empty for none.
    pub(in crate::client) pattern: String,
    /// Its partitions, in order.
    pub(in crate::client) owned: Vec<TopicPartition>,
}

impl ConsumerMember {
    pub(super) fn new(config: &ConsumerConfig) -> Self {
        Self {
            state: MembershipState::Unsubscribed,
            id: MemberId::default(),
            epoch: 0,
            target: Vec::new(),
            is_heartbeat_in_flight: false,
            awaits_target: false,
            last_commit: None,
            failures: 0,
            interval: config.heartbeat_interval,
            sent_fields: SentFields::default(),
            sends_all: true,
            rebalance_timeout: config.max_poll_interval,
            rack: config.client_rack.as_ref().map(|rack| rack.as_ref().clone()),
            assignor: config.group_remote_assignor.as_ref().map(|name| name.as_ref().clone()),
        }
    }

    /// Whether it sends heartbeats.
    pub(in crate::client) fn is_alive(&self) -> bool {
        match self.state {
            MembershipState::Joining | MembershipState::Reconciling | MembershipState::Acknowledging | MembershipState::Stable => {
                true
            }
            MembershipState::Unsubscribed | MembershipState::Fenced | MembershipState::Stale | MembershipState::Failed => false,
        }
    }

    /// Whether the next heartbeat is sent before its interval is over.
    pub(in crate::client) fn is_urgent(&self) -> bool {
        // The others wait for these heartbeats: the coordinator assigns a revoked partition only after it was reported.
        matches!(self.state, MembershipState::Joining | MembershipState::Acknowledging)
    }

    /// Joins anew, with all fields.
    pub(in crate::client) fn become_joining(&mut self) {
        self.state = MembershipState::Joining;
        self.epoch = 0;
        self.target.clear();
        self.awaits_target = false;
        self.reset_sent_fields();
    }

    /// The last heartbeat may not have arrived: the next one has all fields.
    pub(in crate::client) fn reset_sent_fields(&mut self) {
        self.sent_fields = SentFields::default();
        self.sends_all = true;
    }

    /// The next heartbeat, with the fields that have changed since the last one.
    pub(in crate::client) fn heartbeat(
        &mut self,
        identity: &GroupIdentity,
        fields: HeartbeatFields,
    ) -> ConsumerGroupHeartbeatRequest {
        let HeartbeatFields { topics, pattern, owned } = fields;
        let sends_all = std::mem::take(&mut self.sends_all);
        let owns_target = owned == self.target;
        let request = ConsumerGroupHeartbeatRequest {
            group: identity.group.clone(),
            member: self.id.clone(),
            epoch: self.epoch,
            instance: identity.instance.clone(),
            rack: self.rack.clone().filter(|_| sends_all),
            client: identity.client.clone(),
            rebalance_timeout: sends_all.then_some(self.rebalance_timeout),
            // Fields that have not changed are left out, which the coordinator reads as "as before" (KIP-848).
            topics: Some(topics).filter(|topics| self.sent_fields.topics.as_ref() != Some(topics)),
            pattern: Some(pattern).filter(|pattern| self.sent_fields.pattern.as_deref().unwrap_or_default() != pattern),
            assignor: self.assignor.clone().filter(|_| sends_all),
            owned: Some(owned).filter(|owned| self.sent_fields.owned.as_ref() != Some(owned)),
        };
        if let Some(topics) = &request.topics {
            self.sent_fields.topics = Some(topics.clone());
        }
        if let Some(pattern) = &request.pattern {
            self.sent_fields.pattern = Some(pattern.clone());
        }
        if let Some(owned) = &request.owned {
            self.sent_fields.owned = Some(owned.clone());
            // See the invariant: what is taken after this report must come from a later answer.
            self.awaits_target = !owns_target;
        }
        self.is_heartbeat_in_flight = true;
        if self.state == MembershipState::Acknowledging {
            // More partitions may have become known or assigned since they were applied (`onHeartbeatRequestGenerated`).
            self.state = if owns_target { MembershipState::Stable } else { MembershipState::Reconciling };
        }
        request
    }

    /// The heartbeat that leaves the group; a static member leaves temporarily.
    pub(in crate::client) fn leave_heartbeat(&self, identity: &GroupIdentity) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group: identity.group.clone(),
            member: self.id.clone(),
            epoch: if identity.instance.is_some() { LEAVE_GROUP_STATIC_MEMBER_EPOCH } else { LEAVE_GROUP_MEMBER_EPOCH },
            instance: identity.instance.clone(),
            rack: None,
            client: identity.client.clone(),
            rebalance_timeout: None,
            topics: None,
            pattern: None,
            assignor: None,
            owned: None,
        }
    }

    /// Applies a target assignment. Returns whether it differs from the present partitions.
    pub(in crate::client) fn follow_target(&mut self, target: &[TopicPartition], owned: &[TopicPartition]) -> bool {
        self.target = target.to_vec();
        self.target.sort_unstable();
        let is_changed = self.target != owned;
        self.state = match self.state {
            MembershipState::Joining | MembershipState::Reconciling | MembershipState::Acknowledging | MembershipState::Stable
                if is_changed =>
            {
                MembershipState::Reconciling
            }
            MembershipState::Joining | MembershipState::Reconciling => MembershipState::Stable,
            state => state,
        };
        is_changed
    }
}
