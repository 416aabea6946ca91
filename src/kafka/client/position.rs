//! The state machine for a consumer's position in one partition.
//!
//! The consumer initializes the position from a seek, the group's committed offset or a ListOffsets
//! lookup, and then fetches from that position. Fetched records stay in a buffer until the
//! application polls. The buffer is discarded whenever the position is reset or revalidated.
//!
//! ```text
//! Unassigned ──metadata──► Resetting ──ListOffsets──► Fetching ◄──────────────┐
//!   │   │                    ▲   ▲                      │ ▲ ▲                 │
//!   │   └─► Committed ───────┘   │                      │ │ │  new leader     │ the logs agree, or
//!   │       (OffsetFetch) ───────┼──────────────────────┼─┘ └► Validating ────┘ reset to where they diverge
//!   └──seek to an offset─────────┼──────────────────────┘
//!                                └── OFFSET_OUT_OF_RANGE, or no common epoch
//! Stopped: no valid position, and auto.offset.reset = none
//! ```
//!
//! Invariant: a consumer fetches only from the leader that validated its position, or from the
//! preferred read replica chosen by that leader. The consumer returns to the leader when the
//! preferred read replica expires (KIP-392). A position with a known leader epoch is revalidated
//! whenever the leader changes (KIP-320).
//!
//! Source: Kafka's `SubscriptionState`, `FetchPosition` and `FetchBuffer`.

use std::collections::VecDeque;

use bytes::Bytes;

use tribunal_model::config::{AutoOffsetReset, TimestampType};
use tribunal_model::context::{Context, SeekTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, PositionReason, ReadRecord};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use tribunal_model::protocol::{EndOffset, LeaderIdAndEpoch, OffsetSpec};
use tribunal_model::time::{CausalContext, Instant};

use super::setup::StartFrom;

/// A consumer position and the epochs needed to validate it, based on Kafka's `FetchPosition`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FetchPosition {
    /// The offset of the next record to read.
    pub(super) offset: Offset,
    /// The leader epoch of the last consumed record, or `None` after a seek or a reset.
    pub(super) offset_epoch: Option<LeaderEpoch>,
    /// The partition leader and leader epoch that this fetch position is associated with.
    pub(super) leader: Option<LeaderIdAndEpoch>,
}

/// The settings that determine the initial position if the application does not specify one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct InitialPosition {
    /// Whether the consumer belongs to a group, in which case the committed offset takes
    /// precedence.
    pub(super) has_group: bool,
    /// The value of `auto.offset.reset`.
    pub(super) policy: AutoOffsetReset,
}

/// The fetch state of an assigned partition, based on Kafka's `SubscriptionState.FetchState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchState {
    Unassigned,
    /// The consumer is waiting for the group's committed offset (OffsetFetch).
    AwaitingCommitted,
    /// The consumer is waiting for the offset at which to start (ListOffsets).
    Resetting {
        spec: OffsetSpec,
        /// The reason for the reset, which is reported in the PositionSet event.
        reason: PositionReason,
    },
    /// The consumer is waiting for the end offset of the position's leader epoch
    /// (OffsetForLeaderEpoch).
    Validating(FetchPosition),
    /// The consumer has a valid position and is fetching records.
    Fetching(FetchPosition),
    /// The consumer has stopped fetching the partition and has reported the error to the
    /// application.
    Stopped,
}

/// The value and headers of a record, which are kept only if the application reads them.
#[derive(Clone, Debug)]
pub(super) struct RecordBody {
    pub(super) value: Option<Bytes>,
    /// The record's headers in their original order. Header keys may repeat.
    pub(super) headers: Vec<(Bytes, Option<Bytes>)>,
    pub(super) timestamp_type: TimestampType,
}

/// An offset that a user program has stored for its next commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StoredPosition {
    pub(super) offset: Offset,
    pub(super) leader_epoch: Option<LeaderEpoch>,
    pub(super) metadata: String,
    /// Whether the next commit includes the offset even if it does not exceed the committed offset.
    pub(super) is_forced: bool,
}

/// The state of a partition that only a service's consumer uses.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ServicePartition {
    /// Whether the group has assigned the partition, but the user program has not started to
    /// consume it or has stopped.
    pub(super) is_withheld: bool,
    /// The number of offsets to subtract from the result of the pending lookup of the log end
    /// offset.
    pub(super) tail: u64,
    /// The position at which the last fetch without records started.
    pub(super) end: Option<Offset>,
    /// Whether the user program has yet to be notified of `end`.
    pub(super) is_eof_pending: bool,
    /// The log start offset and the high watermark in the last Fetch response.
    pub(super) watermarks: Option<(Offset, Offset)>,
    /// The last offset that this consumer committed or fetched from the coordinator.
    pub(super) committed: Option<Offset>,
}

/// A buffer of records that have been fetched but not yet returned by a poll.
#[derive(Clone, Debug)]
pub(super) struct Buffer {
    /// The partition that the records were fetched from. Its topic may have been deleted and
    /// recreated since the fetch.
    pub(super) partition: TopicPartition,
    /// The buffered records, in offset order.
    pub(super) records: VecDeque<ReadRecord>,
    /// The values and headers of `records`, or an empty queue if the application does not need
    /// them.
    pub(super) bodies: VecDeque<RecordBody>,
    /// The position after all buffered records have been polled, and the leader epoch of the record
    /// before that position.
    pub(super) end: (Offset, LeaderEpoch),
    /// The high watermark reported in the Fetch response.
    pub(super) high_watermark: Offset,
    /// Whether a corrupt batch follows the buffered records.
    pub(super) is_corrupt: bool,
    /// The event for the arrival of the Fetch response. The trace records this event as the cause
    /// of the poll that returns the records.
    pub(super) arrival: CausalContext,
}

/// The consumer's state for one assigned partition.
#[derive(Clone, Debug)]
pub(super) struct AssignedPartition {
    /// The index of the partition's topic in the consumer's metadata.
    pub(super) topic: usize,
    pub(super) index: PartitionIndex,
    /// The topic ID and partition index, or `None` until the topic ID is known.
    pub(super) partition: Option<TopicPartition>,
    pub(super) state: FetchState,
    pub(super) is_lookup_in_flight: bool,
    /// The time at which the partition's retry backoff expires.
    pub(super) retry_at: Option<Instant>,
    /// The number of consecutive errors.
    pub(super) failures: u32,
    /// The preferred read replica and the time at which the preference expires (KIP-392).
    pub(super) preferred: Option<(BrokerId, Instant)>,
    /// The point in the log at which to start consuming.
    pub(super) from: StartFrom,
    /// Whether the application has paused the partition.
    pub(super) is_paused: bool,
    /// Whether the partition will be revoked once a pending commit completes. Polls return no
    /// records from a partition that is pending revocation.
    pub(super) is_pending_revocation: bool,
    /// Whether the application has since subscribed to other topics.
    pub(super) is_unsubscribed: bool,
    /// The records that have been fetched but not yet returned by a poll.
    pub(super) buffer: Option<Buffer>,
    /// The offset that a user program has stored for its next commit. Applications declared in a
    /// scenario do not store offsets, and commit the consumer's current position.
    pub(super) stored: Option<StoredPosition>,
    /// The error that stopped the consumer from fetching the partition. The error is kept until the
    /// application receives it.
    pub(super) failure: Option<ErrorCode>,
    pub(super) service: ServicePartition,
}

impl AssignedPartition {
    /// Returns the stored offset if it needs a commit. As in librdkafka, a stored offset does not
    /// move the committed offset back.
    pub(super) fn uncommitted(&self) -> Option<&StoredPosition> {
        self.stored.as_ref().filter(|stored| {
            stored.is_forced || self.service.committed.is_none_or(|last| stored.offset > last)
        })
    }

    pub(super) fn new(topic: usize, index: PartitionIndex, from: StartFrom) -> Self {
        Self {
            topic,
            index,
            partition: None,
            state: FetchState::Unassigned,
            is_lookup_in_flight: false,
            retry_at: None,
            failures: 0,
            preferred: None,
            from,
            is_paused: false,
            is_pending_revocation: false,
            is_unsubscribed: false,
            buffer: None,
            stored: None,
            failure: None,
            service: ServicePartition::default(),
        }
    }

    /// Returns whether the partition should be fetched. A fetchable partition has a valid position
    /// and an empty buffer, and is not suspended.
    pub(super) fn is_fetchable(&self) -> bool {
        matches!(self.state, FetchState::Fetching(_))
            && !self.is_suspended()
            && self.buffer.is_none()
    }

    /// Returns whether polls must not return the records of the partition.
    pub(super) fn is_suspended(&self) -> bool {
        self.is_paused
            || self.is_pending_revocation
            || self.is_unsubscribed
            || self.service.is_withheld
    }

    /// Returns whether the partition needs an OffsetFetch request.
    pub(super) fn needs_committed_offset(&self) -> bool {
        self.state == FetchState::AwaitingCommitted
            && !self.is_lookup_in_flight
            && !self.service.is_withheld
    }

    /// Returns the broker to fetch from, which is the preferred read replica if there is one and
    /// otherwise the leader.
    pub(super) fn source(&self, now: Instant) -> Option<LeaderIdAndEpoch> {
        let FetchState::Fetching(FetchPosition { leader: Some(current_leader), .. }) = self.state
        else {
            return None;
        };
        let preferred = self.preferred.filter(|(_, until)| now < *until);
        Some(LeaderIdAndEpoch {
            leader: preferred.map_or(current_leader.leader, |(replica, _)| replica),
            ..current_leader
        })
    }

    /// Initializes the position once the topic ID is known. If the topic was deleted and recreated,
    /// the existing position is kept.
    pub(super) fn initialize(
        &mut self,
        topic: TopicId,
        initial: InitialPosition,
        cx: &mut Context<'_>,
    ) {
        let partition = TopicPartition::new(topic, self.index);
        if self.partition == Some(partition) {
            return;
        }
        self.partition = Some(partition);
        // As in Kafka's `SubscriptionState`, positions are keyed by topic name, so a recreated
        // topic is consumed from the old position.
        if self.state != FetchState::Unassigned {
            return;
        }
        let (spec, reason) = match self.from {
            StartFrom::Configured if initial.has_group => {
                self.state = FetchState::AwaitingCommitted;
                return;
            }
            StartFrom::Configured => {
                self.reset(Offset::ZERO, initial.policy, PositionReason::NoCommit, cx);
                return;
            }
            StartFrom::Beginning => (OffsetSpec::Earliest, PositionReason::Beginning),
            StartFrom::End => (OffsetSpec::Latest, PositionReason::End),
            StartFrom::Timestamp(timestamp) => {
                (OffsetSpec::Timestamp(timestamp), PositionReason::Timestamp)
            }
            StartFrom::Offset(offset) => {
                self.seek(
                    FetchPosition { offset, offset_epoch: None, leader: None },
                    PositionReason::Seek,
                    cx,
                );
                return;
            }
        };
        self.state = FetchState::Resetting { spec, reason };
    }

    /// Moves the position to a new offset. All position changes other than normal consumption go
    /// through this method.
    pub(super) fn seek(
        &mut self,
        position: FetchPosition,
        reason: PositionReason,
        cx: &mut Context<'_>,
    ) {
        let partition = self.partition.expect("a position is set only after the topic is known");
        // Discard the records that were fetched for the old position.
        self.state = FetchState::Fetching(position);
        self.buffer = None;
        cx.emit(ClientFact::PositionSet {
            partition,
            offset: position.offset,
            epoch: position.offset_epoch,
            why: reason,
        });
    }

    /// Rewinds the partition to the group's committed offset.
    pub(super) fn rewind_to_committed(&mut self) {
        if matches!(
            self.state,
            FetchState::Fetching(_) | FetchState::Validating(_) | FetchState::Resetting { .. }
        ) {
            (self.state, self.buffer) = (FetchState::AwaitingCommitted, None);
        }
    }

    /// Handles a seek by the application. If the topic is not known yet, the seek only changes the
    /// initial position.
    pub(super) fn handle_seek(&mut self, to: SeekTo, cx: &mut Context<'_>) {
        let (spec, reason) = match to {
            SeekTo::Beginning => (OffsetSpec::Earliest, PositionReason::Beginning),
            SeekTo::End => (OffsetSpec::Latest, PositionReason::End),
            SeekTo::Timestamp(timestamp) => {
                (OffsetSpec::Timestamp(timestamp), PositionReason::Timestamp)
            }
            SeekTo::Offset(offset) if self.partition.is_some() => {
                self.seek(
                    FetchPosition { offset, offset_epoch: None, leader: None },
                    PositionReason::Seek,
                    cx,
                );
                return;
            }
            SeekTo::Offset(offset) => {
                self.from = StartFrom::Offset(offset);
                return;
            }
        };
        self.buffer = None;
        if self.partition.is_some() {
            self.state = FetchState::Resetting { spec, reason };
        } else {
            self.from = to.into();
        }
    }

    /// Advances the position past consumed records.
    pub(super) fn advance(&mut self, offset: Offset, epoch: LeaderEpoch) {
        let FetchState::Fetching(position) = &mut self.state else {
            unreachable!("only a fetching partition can advance")
        };
        assert!(offset >= position.offset, "consuming never moves the position backward");
        position.offset = offset;
        position.offset_epoch = Some(epoch);
    }

    /// Updates the partition's leader. If the leader has changed and validation is enabled, a
    /// position with a leader epoch must be revalidated (KIP-320).
    pub(super) fn update_leader(
        &mut self,
        current_leader: Option<LeaderIdAndEpoch>,
        should_validate: bool,
    ) {
        let Some(current_leader) = current_leader else { return };
        match self.state {
            FetchState::Fetching(position) | FetchState::Validating(position)
                if position.leader != Some(current_leader) =>
            {
                let position = FetchPosition { leader: Some(current_leader), ..position };
                self.state = if position.offset_epoch.is_some() && should_validate {
                    // Discard the records fetched from the old leader, because the new leader's log
                    // may not contain them (KIP-320).
                    self.buffer = None;
                    FetchState::Validating(position)
                } else {
                    FetchState::Fetching(position)
                };
                // The retry backoff and the preferred read replica applied only to the old leader.
                self.retry_at = None;
                self.preferred = None;
            }
            _ => {}
        }
    }

    pub(super) fn handle_out_of_range(
        &mut self,
        offset: Offset,
        policy: AutoOffsetReset,
        cx: &mut Context<'_>,
    ) {
        self.reset(offset, policy, PositionReason::Reset, cx);
    }

    /// Resets an invalid or missing position according to `auto.offset.reset`.
    pub(super) fn reset(
        &mut self,
        offset: Offset,
        policy: AutoOffsetReset,
        reason: PositionReason,
        cx: &mut Context<'_>,
    ) {
        self.buffer = None;
        match policy {
            AutoOffsetReset::Earliest => {
                self.state = FetchState::Resetting { spec: OffsetSpec::Earliest, reason }
            }
            AutoOffsetReset::ByDuration(age) => {
                let spec = OffsetSpec::Timestamp(cx.wall().minus(age));
                self.state = FetchState::Resetting { spec, reason };
            }
            AutoOffsetReset::Latest => {
                self.state = FetchState::Resetting { spec: OffsetSpec::Latest, reason }
            }
            AutoOffsetReset::None => self.stop_with_error(offset, ErrorCode::OffsetOutOfRange, cx),
        }
    }

    /// Returns the next offset to read, or 0 if the partition has no position.
    pub(super) fn offset(&self) -> Offset {
        match self.state {
            FetchState::Fetching(position) | FetchState::Validating(position) => position.offset,
            FetchState::Unassigned
            | FetchState::AwaitingCommitted
            | FetchState::Resetting { .. }
            | FetchState::Stopped => Offset::ZERO,
        }
    }

    /// Reports a read error at the current position to the application.
    pub(super) fn report(&self, code: ErrorCode, cx: &mut Context<'_>) {
        let partition =
            self.partition.expect("a partition is looked up only after its topic is known");
        cx.emit(ClientFact::ReadFailed { partition, offset: self.offset(), code });
    }

    /// Stops fetching the partition until the application seeks to a new position.
    pub(super) fn stop_with_error(
        &mut self,
        offset: Offset,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        let partition =
            self.partition.expect("a partition is looked up only after its topic is known");
        self.state = FetchState::Stopped;
        self.failure = Some(code);
        cx.emit(ClientFact::ReadFailed { partition, offset, code });
    }

    /// Validates the position against the end offset of its leader epoch. If the end offset is
    /// below the position, the log was truncated, and the consumer resumes at the point of
    /// divergence (KIP-320).
    pub(super) fn apply_end_offset(
        &mut self,
        validated: FetchPosition,
        end: &EndOffset,
        policy: AutoOffsetReset,
        cx: &mut Context<'_>,
    ) {
        if self.state != FetchState::Validating(validated) {
            // Ignore a stale response if the leader or the position has changed.
            return;
        }
        let partition =
            self.partition.expect("a partition is looked up only after its topic is known");
        match (end.end_offset, end.leader_epoch) {
            (Some(end), Some(epoch)) if end < validated.offset => {
                cx.emit(ClientFact::TruncationDetected {
                    partition,
                    position: validated.offset,
                    end,
                });
                // Without a reset policy, the application must handle the truncation. Kafka throws
                // a LogTruncationException that contains the divergent offset.
                if policy == AutoOffsetReset::None {
                    self.stop_with_error(validated.offset, ErrorCode::OffsetOutOfRange, cx);
                } else {
                    let position = FetchPosition {
                        offset: end,
                        offset_epoch: Some(epoch),
                        leader: validated.leader,
                    };
                    self.seek(position, PositionReason::Truncation, cx);
                }
            }
            (Some(_), Some(_)) => self.state = FetchState::Fetching(validated),
            // The leader has no epoch at or below the position's epoch, so the point of divergence
            // is unknown (`SubscriptionState.maybeCompleteValidation`).
            (None, _) | (_, None) => self.handle_out_of_range(validated.offset, policy, cx),
        }
    }
}
