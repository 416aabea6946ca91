//! Share group events (KIP-932), which cover membership, the delivery state of records, and the
//! storage of that state.

use std::sync::Arc;

use super::canonical::tagged_enum;
use super::facts::facts;
use super::group::assignment_text;
use super::text::{counted, optional};
use super::{AssignmentFacts, GroupId, LeaveReason, MemberFacts, MemberId};
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};
use crate::protocol::{AcquiredRecords, RecordState, StateBatch};
use crate::time::Duration;

/// The internal topic in which share coordinators store the state of share partitions.
pub const SHARE_STATE_TOPIC: &str = "__share_group_state";

/// Returns the key that selects the partition of [`SHARE_STATE_TOPIC`] for a share partition.
#[doc(hidden)]
#[must_use]
pub fn share_coordinator_key(group: &str, partition: TopicPartition) -> String {
    format!("{group}:{}:{}", partition.topic.uuid_text(), partition.partition.0)
}

/// The number of offset ranges that an event's text lists.
const RANGES_LISTED: usize = 6;

facts! {
    /// Share groups, the delivery state of their records, and the share coordinator.
    "share" ShareFact |event, ctx| {
        /// A broker loaded a `__share_group_state` partition and became the share coordinator for
        /// the share partitions in it.
        [1000] ShareCoordinatorLoaded { partition: TopicPartition, epoch: LeaderEpoch, share_partitions: u32 }
            Change "becomes the share coordinator for {partition} ({share_partitions})"
            (share_partitions = counted(*share_partitions, "share partition"))
        /// A broker lost the leadership of a `__share_group_state` partition and unloaded its
        /// state.
        [1001] ShareCoordinatorUnloaded { partition: TopicPartition }
            Change "is no longer the share coordinator for {partition}"
        /// A broker cannot create `__share_group_state`, because too few brokers are available.
        /// Share groups receive no records until the topic exists.
        [1002] ShareStateTopicUnavailable { replication_factor: u32, brokers: u32 }
            Refused "cannot create __share_group_state with {brokers}, because share.coordinator.state.topic.replication.factor is {replication_factor}"
            (brokers = counted(*brokers, "broker"))
        /// A member joined a share group.
        [1003] ShareMemberJoined { group: GroupId, member: Arc<MemberFacts> }
            Received "adds {member} to share group {group}" (member = Arc::clone(&member.member))
        /// The group coordinator removed a member from a share group.
        [1004] ShareMemberLeft { group: GroupId, member: MemberId, why: LeaveReason }
            Lost "removes {member} from share group {group}: {why}"
        /// The group coordinator computed a new assignment for a share group. Several members can
        /// be assigned the same partition.
        [1005] ShareAssignmentDecided { group: GroupId, assignment: Arc<AssignmentFacts> }
            Change "sets assignment {epoch} of share group {group}: {shares}"
            (epoch = assignment.epoch, shares = assignment_text(assignment, ctx))
            protocol_step(true)
        /// The share coordinator created or reset the state of a share partition.
        [1006] ShareStateInitialized { group: GroupId, partition: TopicPartition, start: Option<Offset> }
            Change "initializes the state of share group {group} for {partition}{start}"
            (start = optional(start.as_ref(), |start| format!(" at offset {start}")))
        /// A change to the state of a share partition was committed to `__share_group_state`.
        [1007] ShareStateStored { group: GroupId, partition: TopicPartition, start: Offset, batches: Arc<Vec<StateBatch>> }
            Change "stores the state of share group {group} for {partition}: {batches}" (batches = states_text(batches))
            key_event(false)
        /// The share coordinator deleted the state of a share partition.
        [1008] ShareStateDeleted { group: GroupId, partition: TopicPartition }
            Cut "deletes the state of share group {group} for {partition}"
        /// A partition leader loaded the state of a share partition. Locks are not stored, so no
        /// member holds a record.
        [1009] SharePartitionLoaded { group: GroupId, partition: TopicPartition, epoch: LeaderEpoch, start: Offset, batches: Arc<Vec<StateBatch>> }
            Change "starts serving {partition} to share group {group} from offset {start}"
        /// A broker discarded the in-memory state of a share partition, including all locks.
        [1010] SharePartitionUnloaded { group: GroupId, partition: TopicPartition }
            Change "stops serving {partition} to share group {group}"
        /// A partition leader locked records for a member of a share group, which runs in the
        /// process `client`.
        [1011] RecordsAcquired { group: GroupId, partition: TopicPartition, member: MemberId, client: ProcessId, records: Arc<Vec<AcquiredRecords>>, lock: Duration, is_read_committed: bool }
            Sent "locks {records} of {partition} for {member}" (records = acquired_text(records))
            protocol_step(*partition)
        /// A partition leader changed the delivery state of records. `member` is the member that
        /// held the records, if any. An acknowledgment takes effect only after the share
        /// coordinator has stored it.
        [1012] RecordsSettled { group: GroupId, partition: TopicPartition, member: MemberId, why: SettleReason, batches: Arc<Vec<StateBatch>> }
            Change "marks {batches} in {partition} for share group {group}: {why}{limit}"
            (batches = states_text(batches), limit = limit_text(*why, batches))
            protocol_step(*partition)
        /// A member extended its lock on records by `lock`.
        [1013] LocksRenewed { group: GroupId, partition: TopicPartition, member: MemberId, first: Offset, last: Offset, lock: Duration }
            Change "renews the lock of {member} on {offsets} of {partition}" (offsets = range_text(*first, *last))
        /// A partition leader rejected a member's acknowledgments or could not store them. If the
        /// leader rejected them without a write, `ranges` has the first and the last offset of each
        /// one.
        [1014] AcknowledgmentRefused { group: GroupId, partition: TopicPartition, member: MemberId, code: ErrorCode, ranges: Arc<Vec<(Offset, Offset)>> }
            Refused "rejects acknowledgments from {member} for {partition}: {code}"
        /// The start offset of a share partition advanced. If `is_log_start` is set, the earlier
        /// records were deleted from the log. Otherwise, they are all acknowledged or archived.
        [1015] ShareStartOffsetAdvanced { group: GroupId, partition: TopicPartition, offset: Offset, is_log_start: bool }
            Change "advances the start offset of share group {group} in {partition} to {offset}{why}"
            (why = if *is_log_start { ", because the earlier records were deleted" } else { "" })
            key_event(*is_log_start)
        /// A share consumer subscribed to topics. `record_limit` is the maximum size of a poll with
        /// `share.acquire.mode=record_limit`.
        [1016] ShareSubscribed { group: GroupId, topics: Arc<Vec<String>>, record_limit: Option<u32> }
            Change "subscribes to {topics} as a member of share group {group}" (topics = topics.join(", "))
        /// A share consumer's poll returned records, and its application started to process them.
        [1017] ShareRecordsPolled { group: GroupId, records: u32 }
            Received "polls {records}" (records = counted(*records, "record"))
            key_event(false)
        /// The application of a share consumer finished processing a record. The record is not
        /// acknowledged yet.
        [1018] ShareRecordProcessed { group: GroupId, partition: TopicPartition, offset: Offset, delivery_count: u16 }
            Change "processes offset {offset} of {partition} (delivery {delivery_count})"
            protocol_step(*partition)
        /// The application of a share consumer could not process a record.
        [1019] ShareRecordFailed { group: GroupId, partition: TopicPartition, offset: Offset, delivery_count: u16, action: FailureAction }
            Refused "fails to process offset {offset} of {partition} (delivery {delivery_count}) and {action}"
        /// A share consumer learned that its acknowledgments were not applied, or may not have been
        /// applied.
        [1020] ShareAcknowledgmentFailed { group: GroupId, partition: TopicPartition, code: ErrorCode }
            Lost "fails to acknowledge records of {partition}: {code}"
        /// A share consumer received an error that prevents it from being a member of its group.
        [1021] ShareMembershipFailed { group: GroupId, code: ErrorCode }
            Refused "is rejected by the coordinator of share group {group}: {code}"
        /// A partition leader sent a write that changes the state of records, because of a request
        /// or an expired lock of `member`. `delivery_limit` is the group's delivery count limit.
        /// The write can succeed without a later `RecordsSettled` event, because the leader may
        /// crash or unload the share partition before the response arrives.
        [1022] SettlingStarted { group: GroupId, partition: TopicPartition, member: MemberId, why: SettleReason, delivery_limit: u16, batches: Arc<Vec<StateBatch>> }
            Change "starts {change} {partition} for share group {group}: {why}{limit}"
            (change = change_text(batches), limit = limit_text(*why, batches))
            key_event(!matches!(why, SettleReason::Gap | SettleReason::LockExpired) && batches.iter().any(|batch| batch.state == RecordState::Archived))
        /// The share coordinator appended a delayed write whose start offset is below the stored
        /// one. The coordinator has already discarded the state of the records in between, so the
        /// next partition leader delivers them again.
        [1023] ShareStartOffsetMovedBack { group: GroupId, partition: TopicPartition, from: Offset, to: Offset }
            Lost "applies a delayed write that moves the stored start offset of share group {group} in {partition} back from {from} to {to}"
        /// A partition leader received an error for a write that changes the state of records, so
        /// the records keep their locks.
        [1024] SettlingFailed { group: GroupId, partition: TopicPartition, code: ErrorCode, batches: Arc<Vec<StateBatch>> }
            Refused "fails to mark {batches} in {partition} for share group {group}: {code}" (batches = states_text(batches))
            key_event(false)
        /// A share consumer received a successful response for the records that it had accepted or
        /// rejected. Each range has a first and a last offset.
        [1025] ShareAcknowledgmentSucceeded { group: GroupId, partition: TopicPartition, ranges: Arc<Vec<(Offset, Offset)>> }
            Received "has acknowledged {offsets} of {partition}" (offsets = list_text(ranges, |(first, last)| range_text(*first, *last)))
            key_event(false)
        /// A partition leader ended a member's share session, and must release the records of this
        /// partition that the member holds.
        [1026] ShareSessionClosed { group: GroupId, partition: TopicPartition, member: MemberId }
            Change "closes the share session of {member} for {partition}"
            key_event(false)
        /// The group coordinator started to initialize or delete the state of a share partition. It
        /// retries its request until the share coordinator responds, even if it is no longer the
        /// group coordinator.
        [1027] ShareStateRequested { group: GroupId, partition: TopicPartition, is_by_operator: bool }
            Sent "asks the share coordinator to {action} the state of share group {group} for {partition}"
            (action = if *is_by_operator { "reset" } else { "initialize" })
            key_event(false)
    }
}

impl ShareFact {
    /// Returns the share group that the event concerns, if any.
    #[must_use]
    pub fn group(&self) -> Option<&GroupId> {
        match self {
            Self::ShareMemberJoined { group, .. }
            | Self::ShareMemberLeft { group, .. }
            | Self::ShareAssignmentDecided { group, .. }
            | Self::ShareSubscribed { group, .. }
            | Self::ShareRecordsPolled { group, .. }
            | Self::ShareMembershipFailed { group, .. } => Some(group),
            _ => self.share_partition().map(|(group, _)| group),
        }
    }

    /// Returns the group and the partition, if the event concerns one share partition.
    #[must_use]
    pub fn share_partition(&self) -> Option<(&GroupId, TopicPartition)> {
        match self {
            Self::ShareStateInitialized { group, partition, .. }
            | Self::ShareStateRequested { group, partition, .. }
            | Self::ShareStateStored { group, partition, .. }
            | Self::ShareStateDeleted { group, partition, .. }
            | Self::SharePartitionLoaded { group, partition, .. }
            | Self::SharePartitionUnloaded { group, partition, .. }
            | Self::RecordsAcquired { group, partition, .. }
            | Self::RecordsSettled { group, partition, .. }
            | Self::SettlingStarted { group, partition, .. }
            | Self::SettlingFailed { group, partition, .. }
            | Self::ShareStartOffsetMovedBack { group, partition, .. }
            | Self::ShareSessionClosed { group, partition, .. }
            | Self::LocksRenewed { group, partition, .. }
            | Self::AcknowledgmentRefused { group, partition, .. }
            | Self::ShareStartOffsetAdvanced { group, partition, .. }
            | Self::ShareRecordProcessed { group, partition, .. }
            | Self::ShareRecordFailed { group, partition, .. }
            | Self::ShareAcknowledgmentSucceeded { group, partition, .. }
            | Self::ShareAcknowledgmentFailed { group, partition, .. } => Some((group, *partition)),
            _ => None,
        }
    }
}

/// What the application of a share consumer does when it cannot process a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureAction {
    Release,
    Reject,
    /// The application discards its consumer without acknowledging any record of the poll, as after
    /// a crash.
    Restart,
}

tagged_enum!(FailureAction { 0 Release "releases it", 1 Reject "rejects it", 2 Restart "restarts" });

/// The reason why the delivery state of a record changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SettleReason {
    Accepted,
    /// The member released the record. The record is archived if it has reached the delivery count
    /// limit.
    Released,
    Rejected,
    /// The offset holds no record for the application, because it is a transaction marker or was
    /// removed by compaction.
    Gap,
    /// The lock expired. The record is archived if it has reached the delivery count limit.
    LockExpired,
    /// The member closed its share session or its connection. The record is archived if it has
    /// reached the delivery count limit.
    SessionClosed,
    /// The record belongs to an aborted transaction, and the group has
    /// `share.isolation.level=read_committed`.
    Aborted,
}

impl SettleReason {
    /// Returns whether the record is delivered again, unless it has reached the delivery count
    /// limit.
    #[must_use]
    pub fn is_release(self) -> bool {
        matches!(self, Self::Released | Self::LockExpired | Self::SessionClosed)
    }
}

tagged_enum!(SettleReason {
    0 Accepted "accepted",
    1 Released "released",
    2 Rejected "rejected",
    3 Gap "no record at this offset",
    4 LockExpired "the lock expired",
    5 SessionClosed "the share session was closed",
    6 Aborted "the transaction was aborted",
});

fn range_text(first: Offset, last: Offset) -> String {
    if first == last { format!("offset {first}") } else { format!("offsets {first} to {last}") }
}

fn list_text<T>(items: &[T], text: impl Fn(&T) -> String) -> String {
    let omitted = items
        .len()
        .checked_sub(RANGES_LISTED)
        .filter(|omitted| *omitted > 0)
        .map(|omitted| format!("and {omitted} more"));
    items.iter().take(RANGES_LISTED).map(text).chain(omitted).collect::<Vec<_>>().join(", ")
}

fn acquired_text(records: &[AcquiredRecords]) -> String {
    list_text(records, |range| {
        format!("{} (delivery {})", range_text(range.first, range.last), range.delivery_count)
    })
}

fn limit_text(reason: SettleReason, batches: &[StateBatch]) -> &'static str {
    let is_exhausted = reason.is_release() && batches.iter().any(|batch| batch.state.is_terminal());
    if is_exhausted { ", and the delivery count limit is reached" } else { "" }
}

fn states_text(batches: &[StateBatch]) -> String {
    list_text(batches, |batch| {
        format!("{} as {}", range_text(batch.first, batch.last), batch.state.text())
    })
}

fn change_text(batches: &[StateBatch]) -> String {
    if batches.iter().all(|batch| batch.state == RecordState::Archived) {
        format!("archiving {} of", list_text(batches, |batch| range_text(batch.first, batch.last)))
    } else {
        format!("marking {} in", states_text(batches))
    }
}
