//! Group coordinator events, which cover membership, assignments and committed offsets.

use std::sync::Arc;

use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::text::{TextContext, counted, optional};
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset, PartitionIndex, Step, TopicPartition};

/// A consumer group's ID (`group.id`).
pub type GroupId = Arc<String>;
/// A member's ID within its group. In the classic protocol, the coordinator assigns the ID. In the
/// consumer protocol (KIP-848), the member chooses its own ID.
pub type MemberId = Arc<String>;
/// The instance ID of a static member (`group.instance.id`, KIP-345).
pub type InstanceId = Arc<String>;

facts! {
    /// The group coordinator's decisions about consumer groups, their members and their offsets.
    "group" GroupFact |event, ctx| {
        /// A broker became the leader of a `__consumer_offsets` partition and started loading the
        /// groups stored in that partition.
        [800] CoordinatorLoading { partition: TopicPartition, epoch: LeaderEpoch }
            Change "starts loading groups from {partition} in {epoch}"
        /// A broker finished loading the groups in a `__consumer_offsets` partition and became
        /// their coordinator.
        [801] CoordinatorLoaded { partition: TopicPartition, epoch: LeaderEpoch, groups: u32, offsets: u32 }
            Change "becomes the group coordinator for {partition} ({groups}, {offsets})"
            (groups = counted(*groups, "group"), offsets = counted(*offsets, "offset"))
        /// A broker lost the leadership of a `__consumer_offsets` partition and unloaded the groups
        /// stored in that partition.
        [802] CoordinatorUnloaded { partition: TopicPartition }
            Change "is no longer the group coordinator for {partition}"
        /// A consumer group changed state. In the classic protocol, `epoch` is the generation.
        [803] GroupStateChanged { group: GroupId, kind: GroupKind, state: GroupState, epoch: i32 }
            Change "moves group {group} to {state} ({number} {epoch})"
            (number = if *kind == GroupKind::Classic { "generation" } else { "epoch" })
            protocol_step(true)
        /// A member joined a consumer group.
        [804] MemberJoined { group: GroupId, member: Arc<MemberFacts> }
            Received "adds {member} to group {group}{instance}"
            (
                member = Arc::clone(&member.member),
                instance = optional(member.instance.as_ref(), |instance| format!(" as static member {instance}")),
            )
            protocol_step(true)
        /// The coordinator removed a member from a consumer group.
        [805] MemberLeft { group: GroupId, member: MemberId, why: LeaveReason }
            Lost "removes {member} from group {group}: {why}"
            protocol_step(true)
        /// A consumer group received a new assignment. In the classic protocol, the group leader
        /// computes the assignment. In the consumer protocol (KIP-848), the coordinator computes a
        /// target assignment.
        [806] AssignmentDecided { group: GroupId, assignment: Arc<AssignmentFacts> }
            Change "sets assignment {epoch} of group {group} ({assignor}): {shares}"
            (epoch = assignment.epoch, assignor = assignment.assignor.as_str(), shares = assignment_text(assignment, ctx))
            protocol_step(true)
        /// A group member advanced to a new epoch, in which it may own the partitions in `owned`
        /// (KIP-848).
        [807] MemberReconciled { group: GroupId, member: MemberId, epoch: i32, owned: Arc<Vec<TopicPartition>> }
            Change "moves {member} of group {group} to epoch {epoch} with {owned}"
            protocol_step(true)
        /// A consumer group's offset was committed. `decided` is the step at which the coordinator
        /// accepted the offset. `decided` is unset if a previous coordinator accepted the offset as
        /// part of a transaction.
        [808] OffsetCommitted { group: GroupId, partition: TopicPartition, offset: Offset, member: MemberId, epoch: i32, decided: Step }
            Change "commits offset {offset} of {partition} for group {group}"
            protocol_step(true)
        /// The coordinator rejected an offset commit.
        [809] CommitRefused { group: GroupId, member: MemberId, epoch: i32, code: ErrorCode }
            Refused "rejects a commit from {member} (epoch {epoch}) for group {group}: {code}"
            (member = if member.is_empty() { "a non-member" } else { member.as_str() })
        /// A consumer group's committed offset expired (KIP-211).
        [810] OffsetExpired { group: GroupId, partition: TopicPartition, offset: Offset }
            Cut "expires committed offset {offset} of {partition} for group {group}"
        /// A consumer group's committed offset was deleted, either by an admin client or because
        /// the topic was deleted.
        [811] OffsetDeleted { group: GroupId, partition: TopicPartition }
            Cut "deletes the committed offset of {partition} for group {group}"
        /// A consumer group was deleted.
        [812] GroupDeleted { group: GroupId }
            Cut "deletes group {group}"
        /// The coordinator fenced a group member, either because another process uses the same
        /// `group.instance.id` or because the member's epoch is not current.
        [813] MemberFenced { group: GroupId, member: MemberId, code: ErrorCode }
            Refused "fences {member} of group {group}: {code}"
        /// A group was converted between the classic protocol and the consumer protocol (KIP-848).
        [814] GroupProtocolChanged { group: GroupId, to: GroupKind }
            Change "converts group {group} to the {to} protocol"
        /// A coordinator loaded a consumer group, including its members and their partitions. Any
        /// changes by a previous coordinator are discarded if they were never written to the log or
        /// were later lost.
        [815] GroupLoaded { group: GroupId, kind: GroupKind, state: GroupState, members: Arc<AssignmentFacts> }
            Change "loads group {group} in epoch {epoch} with {members}"
            (members = members_text(members), epoch = members.epoch)
    }
}

pub(super) fn assignment_text(assignment: &AssignmentFacts, ctx: TextContext<'_>) -> String {
    let assignments = assignment
        .members
        .iter()
        .map(|(member, owned)| format!("{member} gets {}", ctx.with_names(owned)));
    let assignments = assignments.collect::<Vec<_>>().join("; ");
    if assignments.is_empty() { "no members".to_owned() } else { assignments }
}

fn members_text(assignment: &AssignmentFacts) -> String {
    let members =
        assignment.members.iter().map(|(member, _)| member.as_str()).collect::<Vec<_>>().join(", ");
    if members.is_empty() { "no members".to_owned() } else { members }
}

impl GroupFact {
    /// Returns the group that the event concerns, or `None` if the event concerns a whole
    /// `__consumer_offsets` partition.
    #[must_use]
    pub fn group(&self) -> Option<&GroupId> {
        match self {
            Self::CoordinatorLoading { .. }
            | Self::CoordinatorLoaded { .. }
            | Self::CoordinatorUnloaded { .. } => None,
            Self::GroupStateChanged { group, .. }
            | Self::MemberJoined { group, .. }
            | Self::MemberLeft { group, .. }
            | Self::AssignmentDecided { group, .. }
            | Self::MemberReconciled { group, .. }
            | Self::OffsetCommitted { group, .. }
            | Self::CommitRefused { group, .. }
            | Self::OffsetExpired { group, .. }
            | Self::OffsetDeleted { group, .. }
            | Self::GroupDeleted { group }
            | Self::MemberFenced { group, .. }
            | Self::GroupProtocolChanged { group, .. }
            | Self::GroupLoaded { group, .. } => Some(group),
        }
    }
}

/// Returns Java's `String.hashCode`, which operates on UTF-16 code units.
pub(crate) fn java_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Returns the `__consumer_offsets` partition that stores a group, given the topic's partition
/// count. Source: Kafka's `partitionFor`.
#[must_use]
pub fn offsets_partition(group: &str, partitions: u32) -> PartitionIndex {
    let hash = java_hash(group);
    // Like Kafka's `Utils.abs`, map `i32::MIN` to 0, because its absolute value does not fit in an
    // `i32`.
    let positive = hash.checked_abs().map_or(0, i32::unsigned_abs);
    PartitionIndex(positive % partitions.max(1))
}

/// The rebalance protocol that a group's members use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupKind {
    /// The classic protocol, in which members send JoinGroup and SyncGroup requests and one member
    /// computes the assignment.
    Classic,
    /// The consumer protocol (KIP-848), in which members send ConsumerGroupHeartbeat requests and
    /// the coordinator computes the assignment.
    Consumer,
    /// The share group protocol (KIP-932), in which several members can consume the same partition.
    Share,
}

tagged_enum!(GroupKind { 0 Classic "classic", 1 Consumer "consumer", 2 Share "share" });

/// The state of a consumer group, named as in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupState {
    /// The group has no members but may have committed offsets.
    Empty,
    /// The group is waiting for its members to rejoin (classic protocol).
    PreparingRebalance,
    /// The group is waiting for the group leader's assignment (classic protocol).
    CompletingRebalance,
    /// The group needs a new target assignment (KIP-848).
    Assigning,
    /// Some members have not reached the target assignment yet (KIP-848).
    Reconciling,
    /// Every member has its assignment.
    Stable,
    /// The group was deleted or has moved to another coordinator.
    Dead,
}

tagged_enum!(GroupState {
    0 Empty "Empty",
    1 PreparingRebalance "PreparingRebalance",
    2 CompletingRebalance "CompletingRebalance",
    3 Assigning "Assigning",
    4 Reconciling "Reconciling",
    5 Stable "Stable",
    6 Dead "Dead",
});

/// The reason why a member was removed from its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeaveReason {
    /// The member sent a LeaveGroup request or a final heartbeat.
    Left,
    /// The member sent no heartbeat within its session timeout.
    SessionExpired,
    /// The member did not rejoin, sync or revoke its partitions within its rebalance timeout.
    RebalanceTimedOut,
    /// A new process joined with the member's `group.instance.id`.
    Replaced,
    /// An admin client removed the member.
    Removed,
    /// A response fault rejected one of the member's requests with UNKNOWN_MEMBER_ID.
    Injected,
}

tagged_enum!(LeaveReason {
    0 Left "the member left",
    1 SessionExpired "session timeout",
    2 RebalanceTimedOut "rebalance timeout",
    3 Replaced "replaced by a new instance",
    4 Removed "removed by an admin",
    5 Injected "injected UNKNOWN_MEMBER_ID",
});

/// The properties of a group member at the time it joined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberFacts {
    pub member: MemberId,
    /// The instance ID, if the member is static.
    pub instance: Option<InstanceId>,
    /// The client's name (`client.id`).
    pub client: Arc<String>,
    /// The topics that the member subscribed to.
    pub topics: Vec<String>,
}

record_fields!(MemberFacts { member, instance, client, topics });

/// An assignment of partitions to members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignmentFacts {
    /// The generation or group epoch that the assignment belongs to.
    pub epoch: i32,
    /// The assignor's name.
    pub assignor: String,
    /// The members, sorted by member ID, each with its sorted partitions.
    pub members: Vec<(MemberId, Vec<TopicPartition>)>,
}

record_fields!(AssignmentFacts { epoch, assignor, members });
