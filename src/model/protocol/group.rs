//! Consumer group APIs: FindCoordinator (API 10), JoinGroup (11), Heartbeat (12), LeaveGroup (13),
//! SyncGroup (14), DescribeGroups (15), ListGroups (16), DeleteGroups (42), ConsumerGroupHeartbeat
//! (68) and ConsumerGroupDescribe (69).
//!
//! Kafka differs: in Kafka's classic protocol, subscriptions and assignments are opaque bytes that
//! the coordinator forwards. The simulator represents them as structs.

use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::canonical::{record_fields, tagged_enum};
use crate::event::{GroupId, GroupKind, GroupState, InstanceId, MemberId};
use crate::ids::{BrokerId, TopicPartition};
use crate::time::Duration;

use super::NamedPartition;
use super::describe::describes;

/// The type of coordinator to look up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CoordinatorType {
    #[default]
    Group,
    Transaction,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindCoordinatorRequest {
    pub of: CoordinatorType,
    /// The group ids or transactional ids to look up.
    pub groups: Vec<GroupId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindCoordinatorResponse {
    /// The coordinator of each requested group, or an error: COORDINATOR_NOT_AVAILABLE or
    /// INVALID_GROUP_ID.
    pub coordinators: Vec<(GroupId, Result<BrokerId, ErrorCode>)>,
}

/// A member's input to the assignor (Kafka's `ConsumerProtocolSubscription`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// The subscribed topics.
    pub topics: Vec<String>,
    /// The partitions that the member currently owns, for use by the cooperative and sticky
    /// assignors.
    pub owned: Vec<NamedPartition>,
    /// The generation in which the member received its owned partitions, or -1 if unknown.
    pub generation: i32,
    /// The value of `client.rack`.
    pub rack: Option<String>,
}

/// A request to join a group or to rejoin it during a rebalance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupRequest {
    pub group: GroupId,
    /// The member id, which is empty if the coordinator has not assigned one yet.
    pub member: MemberId,
    /// The `group.instance.id` of a static member (KIP-345).
    pub instance: Option<InstanceId>,
    /// The value of `client.id`.
    pub client: std::sync::Arc<String>,
    /// The coordinator removes the member if no heartbeat arrives within this time.
    pub session_timeout: Duration,
    /// During a rebalance, the coordinator removes the member if it does not rejoin within this
    /// time (`max.poll.interval.ms`).
    pub rebalance_timeout: Duration,
    /// The supported assignors in order of preference, each with the member's subscription.
    pub protocols: Vec<(String, Subscription)>,
}

/// The response to JoinGroup, which the coordinator sends once all members have joined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupResponse {
    /// The error, if any. With MEMBER_ID_REQUIRED, the response contains the member id to rejoin
    /// with (KIP-394).
    pub error: Option<ErrorCode>,
    /// The new generation, or -1 on error.
    pub generation: i32,
    /// The selected assignor, which all members support.
    pub protocol: Option<String>,
    /// The group leader, which computes the assignment.
    pub leader: MemberId,
    /// The member id of the recipient.
    pub member: MemberId,
    /// All members and their subscriptions. Only the group leader receives a non-empty list.
    pub members: Vec<(MemberId, Option<InstanceId>, Subscription)>,
    /// Whether the group leader should skip computing an assignment. The flag is set when the
    /// leader is a restarted static member (KIP-814).
    pub skip_assignment: bool,
}

/// A request for the member's assignment. The group leader's request also carries the assignments
/// of all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroupRequest {
    pub group: GroupId,
    pub generation: i32,
    pub member: MemberId,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    /// The assignor selected in the JoinGroup response.
    pub protocol: Option<String>,
    /// The assignment of each member. Only the group leader sends a non-empty list.
    pub assignments: Vec<(MemberId, Vec<NamedPartition>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroupResponse {
    pub error: Option<ErrorCode>,
    pub protocol: Option<String>,
    pub assignment: Vec<NamedPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeartbeatRequest {
    pub group: GroupId,
    pub generation: i32,
    pub member: MemberId,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeartbeatResponse {
    /// The error, if any. REBALANCE_IN_PROGRESS means that the member must rejoin.
    pub error: Option<ErrorCode>,
}

/// A request to remove members from a group. Since KIP-345, one request can list several members,
/// which lets an operator remove static members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroupRequest {
    pub group: GroupId,
    /// The members to remove. An entry without a member id is identified by its
    /// `group.instance.id`.
    pub members: Vec<(MemberId, Option<InstanceId>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroupResponse {
    /// The top-level error, if any.
    pub error: Option<ErrorCode>,
    /// The error for each member, if any.
    pub members: Vec<(MemberId, Option<ErrorCode>)>,
}

/// A heartbeat that reports the member's subscription and owned partitions (KIP-848). The response
/// carries the member's assignment. Fields that have not changed since the last heartbeat are
/// `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupHeartbeatRequest {
    pub group: GroupId,
    /// The member id, which the member generates itself.
    pub member: MemberId,
    /// The member epoch. A member sends 0 to join the group and -1 to leave it. A static member
    /// sends -2 to leave temporarily.
    pub epoch: i32,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    /// The value of `client.rack`.
    pub rack: Option<String>,
    /// The value of `client.id`.
    pub client: std::sync::Arc<String>,
    /// The maximum time that the member may take to revoke partitions.
    pub rebalance_timeout: Option<Duration>,
    /// The subscribed topics.
    pub topics: Option<Vec<String>>,
    /// The subscribed topic pattern, or an empty string if there is no pattern.
    pub pattern: Option<String>,
    /// The preferred assignor, or `None` if the preference is unchanged or the member has none.
    pub assignor: Option<String>,
    /// The partitions that the member currently owns.
    pub owned: Option<Vec<TopicPartition>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupHeartbeatResponse {
    pub error: Option<ErrorCode>,
    pub member: MemberId,
    /// The new member epoch.
    pub epoch: i32,
    /// The time until the next heartbeat.
    pub heartbeat_interval: Duration,
    /// The partitions assigned to the member, or `None` if the assignment has not changed.
    pub assignment: Option<Vec<TopicPartition>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeGroupsRequest {
    pub groups: Vec<GroupId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeGroupsResponse {
    /// The description of each requested group, or an error: GROUP_ID_NOT_FOUND or NOT_COORDINATOR.
    pub groups: Vec<(GroupId, Result<DescribedGroup, ErrorCode>)>,
}

/// A request to describe groups that use the consumer protocol (KIP-848). Any other group yields
/// GROUP_ID_NOT_FOUND.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupDescribeRequest {
    pub groups: Vec<GroupId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupDescribeResponse {
    /// The result for each requested group.
    pub groups: Vec<(GroupId, Result<DescribedGroup, ErrorCode>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    /// The protocol that the group uses.
    pub kind: GroupKind,
    pub state: GroupState,
    /// The generation (classic protocol) or the group epoch.
    pub epoch: i32,
    /// The selected assignor, or an empty string if none has been selected yet.
    pub assignor: String,
    /// The members, sorted by member id.
    pub members: Vec<DescribedMember>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    pub member: MemberId,
    /// The `group.instance.id` of a static member.
    pub instance: Option<InstanceId>,
    /// The value of `client.id`.
    pub client: std::sync::Arc<String>,
    /// The member epoch, or the generation in the classic protocol.
    pub epoch: i32,
    /// The subscribed topics.
    pub topics: Vec<String>,
    /// The subscription that a classic member sent to the group leader. The value is `None` during
    /// a rebalance and in the consumer protocol.
    pub subscription: Option<Subscription>,
    /// The member's current assignment, according to the coordinator.
    pub assignment: Vec<NamedPartition>,
    /// The member's target assignment.
    pub target: Vec<NamedPartition>,
}

/// A request for the groups that the receiving broker coordinates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListGroupsRequest;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListGroupsResponse {
    /// The error, which is COORDINATOR_LOAD_IN_PROGRESS while the broker is still loading any of
    /// its groups.
    pub error: Option<ErrorCode>,
    /// The groups, sorted by group id.
    pub groups: Vec<(GroupId, GroupKind, GroupState)>,
}

/// A request to delete groups and their committed offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroupsRequest {
    pub groups: Vec<GroupId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroupsResponse {
    /// The error for each group, if any: NON_EMPTY_GROUP or GROUP_ID_NOT_FOUND.
    pub groups: Vec<(GroupId, Option<ErrorCode>)>,
}

describes! {
    FindCoordinatorRequest: |_| {},
    FindCoordinatorResponse: |response| {
        error: response.coordinators.iter().find_map(|(_, result)| result.err())
    },
    JoinGroupRequest: |_| {},
    JoinGroupResponse: |response| { error: response.error },
    SyncGroupRequest: |_| {},
    SyncGroupResponse: |response| { error: response.error },
    HeartbeatRequest: |_| {},
    HeartbeatResponse: |response| { error: response.error },
    LeaveGroupRequest: |_| {},
    LeaveGroupResponse: |response| {
        error: response.error.or_else(|| response.members.iter().find_map(|(_, error)| *error))
    },
    ConsumerGroupHeartbeatRequest: |_| {},
    ConsumerGroupHeartbeatResponse: |response| { error: response.error },
    DescribeGroupsRequest: |_| {},
    DescribeGroupsResponse: |response| {
        error: response.groups.iter().find_map(|(_, result)| result.as_ref().err().copied())
    },
    ConsumerGroupDescribeRequest: |_| {},
    ConsumerGroupDescribeResponse: |response| {
        error: response.groups.iter().find_map(|(_, result)| result.as_ref().err().copied()),
    },
    ListGroupsRequest: |_| {},
    ListGroupsResponse: |response| { error: response.error },
    DeleteGroupsRequest: |_| {},
    DeleteGroupsResponse: |response| {
        error: response.groups.iter().find_map(|(_, error)| *error)
    },
}

error_responses! {
    FindCoordinatorRequest: |request, code| FindCoordinatorResponse {
        coordinators: request.groups.iter().map(|group| (group.clone(), Err(code))).collect(),
    },
    JoinGroupRequest: |request, code| JoinGroupResponse {
        error: Some(code),
        // A value of -1 means that there is no generation (`JoinGroupResponse.json`). A member
        // cannot mistake -1 for a valid generation.
        generation: -1,
        protocol: None,
        leader: MemberId::default(),
        member: request.member.clone(),
        members: Vec::new(),
        skip_assignment: false,
    },
    SyncGroupRequest: |_, code| SyncGroupResponse {
        error: Some(code), protocol: None, assignment: Vec::new()
    },
    HeartbeatRequest: |_, code| HeartbeatResponse { error: Some(code) },
    LeaveGroupRequest: |_, code| LeaveGroupResponse { error: Some(code), members: Vec::new() },
    DescribeGroupsRequest: |request, code| DescribeGroupsResponse {
        groups: request.groups.iter().map(|group| (group.clone(), Err(code))).collect(),
    },
    ConsumerGroupDescribeRequest: |request, code| ConsumerGroupDescribeResponse {
        groups: request.groups.iter().map(|group| (group.clone(), Err(code))).collect(),
    },
    ListGroupsRequest: |_, code| ListGroupsResponse { error: Some(code), groups: Vec::new() },
    DeleteGroupsRequest: |request, code| DeleteGroupsResponse {
        groups: request.groups.iter().map(|group| (group.clone(), Some(code))).collect(),
    },
    ConsumerGroupHeartbeatRequest: |request, code| ConsumerGroupHeartbeatResponse {
        error: Some(code),
        member: request.member.clone(),
        epoch: request.epoch,
        heartbeat_interval: Duration::ZERO,
        assignment: None,
    },
}

record_fields!(FindCoordinatorRequest { of, groups });
tagged_enum!(CoordinatorType { 0 Group, 1 Transaction });
record_fields!(JoinGroupRequest {
    group,
    member,
    instance,
    client,
    session_timeout,
    rebalance_timeout,
    protocols
});
record_fields!(SyncGroupRequest { group, generation, member, instance, protocol, assignments });
record_fields!(HeartbeatRequest { group, generation, member, instance });
record_fields!(LeaveGroupRequest { group, members });
record_fields!(DescribeGroupsRequest { groups });
record_fields!(ListGroupsRequest {});
record_fields!(DeleteGroupsRequest { groups });
record_fields!(ConsumerGroupDescribeRequest { groups });
record_fields!(ConsumerGroupHeartbeatRequest {
    group,
    member,
    epoch,
    instance,
    rack,
    client,
    rebalance_timeout,
    topics,
    pattern,
    assignor,
    owned
});
