//! A consumer's offset lookups. ListOffsets finds the offset at which to start, and
//! OffsetForLeaderEpoch checks that the consumed records are still in the leader's log. The
//! consumer batches all lookups of the same kind for one leader into a single request.
//!
//! Source: Kafka's `OffsetFetcher`; KIP-79, KIP-207, KIP-320.

use super::position::{AssignedPartition, FetchPosition, FetchState};
use tribunal_model::config::IsolationLevel;
use tribunal_model::context::Context;
use tribunal_model::event::PositionReason;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    LeaderIdAndEpoch, ListOffsetsPartition, ListOffsetsRequest, ListedOffset,
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetSpec, Request,
};

/// A partition in a ListOffsets or OffsetForLeaderEpoch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PartitionLookup {
    /// The consumer's local ID for the partition.
    pub(super) number: u32,
    pub(super) partition: TopicPartition,
    pub(super) query: OffsetQuery,
}

/// An offset lookup for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OffsetQuery {
    /// Looks up the offset at which to start consuming.
    Reset(OffsetSpec, PositionReason),
    /// Looks up the end offset of the last consumed record's leader epoch (KIP-320).
    Validate(FetchPosition),
}

impl OffsetQuery {
    /// Returns the offset lookup needed to reset or validate the partition's position, if any.
    pub(super) fn for_partition(assigned: &AssignedPartition) -> Option<Self> {
        match assigned.state {
            FetchState::Resetting { spec, reason } => Some(Self::Reset(spec, reason)),
            FetchState::Validating(position) => Some(Self::Validate(position)),
            FetchState::Unassigned
            | FetchState::AwaitingCommitted
            | FetchState::Fetching(_)
            | FetchState::Stopped => None,
        }
    }

    pub(super) fn is_same_kind(self, other: Self) -> bool {
        matches!(
            (self, other),
            (Self::Reset(..), Self::Reset(..)) | (Self::Validate(_), Self::Validate(_))
        )
    }
}

/// Builds one request from lookups of the same kind, each paired with its partition's leader.
///
/// # Panics
///
/// Panics if asked to validate a position that has no leader epoch. Callers never pass such a
/// position.
pub(super) fn request(
    items: &[(PartitionLookup, LeaderIdAndEpoch)],
    isolation: IsolationLevel,
) -> Request {
    let mut resets = Vec::new();
    let mut validations = Vec::new();
    for (item, current_leader) in items {
        let (partition, current_leader_epoch) = (item.partition, Some(current_leader.epoch));
        match item.query {
            OffsetQuery::Reset(spec, _) => {
                // For a `read_committed` consumer, the log ends at the last stable offset, where
                // the first open transaction begins.
                let spec = match spec {
                    OffsetSpec::Latest if isolation == IsolationLevel::ReadCommitted => {
                        OffsetSpec::LastStable
                    }
                    OffsetSpec::Timestamp(at) if isolation == IsolationLevel::ReadCommitted => {
                        OffsetSpec::StableTimestamp(at)
                    }
                    other => other,
                };
                resets.push(ListOffsetsPartition { partition, current_leader_epoch, spec });
            }
            OffsetQuery::Validate(position) => {
                let leader_epoch =
                    position.offset_epoch.expect("only positions with an epoch are validated");
                validations.push(OffsetForLeaderPartition {
                    partition,
                    current_leader_epoch,
                    leader_epoch,
                });
            }
        }
    }
    if validations.is_empty() {
        ListOffsetsRequest { partitions: resets }.into()
    } else {
        assert!(resets.is_empty(), "all lookups in a request are of the same kind");
        OffsetForLeaderEpochRequest { partitions: validations }.into()
    }
}

/// Sets the position to the offset in a ListOffsets response. Returns `false` if the response
/// contains no offset.
///
/// As in Kafka, the new position has no leader epoch, so it is not validated until a record has
/// been consumed.
pub(super) fn apply_list_offsets(
    assigned: &mut AssignedPartition,
    spec: OffsetSpec,
    reason: PositionReason,
    listed: &ListedOffset,
    leader: Option<LeaderIdAndEpoch>,
    cx: &mut Context<'_>,
) -> bool {
    // Ignore the response if the position changed while the request was in flight.
    if assigned.state != (FetchState::Resetting { spec, reason }) {
        return true;
    }
    match (listed.offset, spec) {
        (Some(offset), _) => {
            let offset = tribunal_model::ids::Offset(
                offset.0.saturating_sub(std::mem::take(&mut assigned.service.tail)),
            );
            assigned.seek(FetchPosition { offset, offset_epoch: None, leader }, reason, cx);
        }
        // No record is at or after the timestamp, so start at the end of the log.
        (None, OffsetSpec::Timestamp(_) | OffsetSpec::StableTimestamp(_)) => {
            assigned.state = FetchState::Resetting { spec: OffsetSpec::Latest, reason }
        }
        (None, _) => return false,
    }
    true
}
