//! The follower side of replication.
//!
//! A follower appends the batches that it fetches from the leader. The follower learns the high
//! watermark from fetch responses, so its high watermark trails the leader's by one fetch. If the
//! follower has records that the leader does not have, the follower truncates its log to the point
//! where the two logs diverge.
//!
//! Invariant: a follower's high watermark never exceeds its log end offset. A follower changes its
//! log only when it receives the response to a fetch that it sent in its current leader epoch.
//!
//! Source: KIP-101, KIP-279, KIP-595 (truncation based on the Fetch response); Kafka's
//! `ReplicaFetcherThread` and `AbstractFetcherThread.getOffsetTruncationState`.

use bytes::Bytes;

use super::TruncationProtocol;
use super::partition::{Partition, Role};
use tribunal_model::config::{EpochFencing, Truncation};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ReplicaFact, TruncationReason};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, Step};
use tribunal_model::protocol::DivergingEpoch;
use tribunal_model::record::BatchHeader;

/// The state of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The current leader, or `None` if the partition has no leader.
    pub leader: Option<BrokerId>,
    /// The last leader that this replica followed. The value is kept while the partition has no
    /// leader, so that the replica can detect whether the next leader is a different broker.
    pub(super) last_leader: Option<BrokerId>,
}

/// The leader's offsets, which are included in every fetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderOffsets {
    pub high_watermark: Offset,
    pub log_start: Offset,
}

impl Partition {
    /// Appends fetched batches and applies the leader's high watermark and log start offset. If the
    /// high watermark changed, returns the event that reported the change.
    ///
    /// Returns NOT_LEADER_OR_FOLLOWER if this replica is not a follower. Returns CORRUPT_MESSAGE if
    /// a batch has a later epoch than the current leader epoch. A corrupt leader epoch can pass the
    /// checksum verification, because the CRC does not cover that field (KAFKA-18723). Errors from
    /// the log are passed through.
    pub fn append_fetched(
        &mut self,
        batches: &[Bytes],
        leader: LeaderOffsets,
        cx: &mut Context<'_>,
    ) -> Result<Option<Step>, ErrorCode> {
        let from = self.followed_leader().ok_or(ErrorCode::NotLeaderOrFollower)?;
        // Kafka differs: Kafka appends the batches up to the first batch with a later epoch and
        // skips the rest (KAFKA-18723). This follower rejects all of the batches and fetches them
        // again.
        if batches.iter().any(|batch| self.has_newer_epoch(batch)) {
            return Err(ErrorCode::CorruptMessage);
        }
        if let Some(base) = batches.first().and_then(|batch| self.straddling_batch_base(batch)) {
            self.restart_log(base, cx);
        }
        if !batches.is_empty() {
            self.log
                .append_as_follower(batches, from, cx)
                .map_err(|code| self.handle_log_error(code, cx))?;
        }
        // The order matters, because the high watermark is capped by the log end offset, and the
        // log start offset is capped by the high watermark.
        let hw_advanced = self.update_high_watermark(leader.high_watermark, cx);
        self.advance_log_start(leader.log_start.min(self.high_watermark), cx)?;
        self.assert_offsets();
        Ok(hw_advanced)
    }

    /// Returns the base offset of `batch` if this log is empty and its log start offset falls
    /// inside that batch.
    ///
    /// DeleteRecords can move the leader's log start offset into the middle of a batch. A follower
    /// that resets its log to that offset receives the whole batch, so its log must start at the
    /// batch's first record (`Partition.appendRecordsToFollowerOrFutureReplica`).
    fn straddling_batch_base(&self, batch: &Bytes) -> Option<Offset> {
        let end = self.log.end_offset();
        if self.log.start_offset() != end {
            return None;
        }
        let header = BatchHeader::parse(batch).ok()?;
        (header.base_offset < end && header.last_offset() >= end).then_some(header.base_offset)
    }

    /// Returns whether the batch's leader epoch is newer than any epoch known to this replica. With
    /// `epoch-fencing = off`, always returns `false`, because the replica may then be following the
    /// leader of a later epoch.
    fn has_newer_epoch(&self, batch: &Bytes) -> bool {
        let epoch = BatchHeader::parse(batch).ok().and_then(|header| header.leader_epoch);
        self.setup.variants.epoch_fencing == EpochFencing::Kip320 && epoch > self.epoch
    }

    /// Adopts the leader's high watermark, capped at the local log end offset. The follower's high
    /// watermark may decrease, because a new leader's high watermark can lag behind that of the
    /// previous leader.
    fn update_high_watermark(&mut self, leader_hw: Offset, cx: &mut Context<'_>) -> Option<Step> {
        assert!(!self.is_leader(), "a leader must not adopt another replica's high watermark");
        self.set_follower_high_watermark(
            leader_hw.min(self.log.end_offset()).max(self.log.start_offset()),
            cx,
        )
    }

    // Tests: `tests/machines/golden/replica/truncation_by_diverging_epoch.script`,
    // `tests/machines/golden/replica/truncation_steps_back_epoch_by_epoch.script`.
    // ANCHOR: truncate-to-divergence
    /// Truncates the log to the offset at which it diverges from the leader's log.
    ///
    /// The leader has responded with its largest epoch that does not exceed the follower's last
    /// epoch, and with that epoch's end offset. If this replica has the same epoch, the logs agree
    /// up to the lower of the two end offsets. Otherwise, the replica truncates to the end of the
    /// closest older epoch in its own log and repeats the check with the next fetch (KIP-279).
    ///
    /// Returns `true` if the divergence point has been found and no further check is needed.
    pub fn truncate_to_divergence(
        &mut self,
        leader_epoch_end: DivergingEpoch,
        cx: &mut Context<'_>,
    ) -> bool {
        assert!(
            matches!(self.role, Role::Follower(_)),
            "only a follower may truncate to match the leader"
        );
        let end = self.log.end_offset();
        let (to, is_common_epoch) = match self.end_offset_for_epoch(leader_epoch_end.epoch) {
            // Both logs contain this epoch, and a single leader wrote all of the epoch's records,
            // so the logs agree up to the lower of the two end offsets.
            Some((epoch, local_end)) if epoch == leader_epoch_end.epoch => {
                (local_end.min(leader_epoch_end.end_offset), true)
            }
            // This log does not contain the epoch that the leader reported, and the leader's log
            // does not contain this log's later epochs. Remove the records of those later epochs,
            // and check the preceding epoch with the next fetch.
            Some((_, local_end)) => (local_end, false),
            // The local log has no epoch at or before the one that the leader reported, so truncate
            // to the end offset that the leader reported.
            None => (leader_epoch_end.end_offset, true),
        };
        self.truncate(to.min(end), TruncationReason::DivergingEpoch, cx);
        is_common_epoch
    }
    // ANCHOR_END: truncate-to-divergence

    /// Truncates the log to the leader's log end offset. This is the fallback when the follower is
    /// ahead of the leader and the leader could not report a divergence point.
    pub fn truncate_to_leader_end(&mut self, leader_end: Offset, cx: &mut Context<'_>) {
        assert!(
            matches!(self.role, Role::Follower(_)),
            "only a follower may truncate to match the leader"
        );
        self.truncate(leader_end, TruncationReason::DivergingEpoch, cx);
    }

    /// Deletes all records and resets the log to the leader's log start offset.
    ///
    /// Tests:
    /// `tests/machines/golden/replica-cluster/a_follower_behind_the_log_start_starts_again.script`.
    pub fn restart_at(&mut self, leader_start: Offset, cx: &mut Context<'_>) {
        assert!(
            matches!(self.role, Role::Follower(_)),
            "only a follower may truncate to match the leader"
        );
        // The leader has deleted the records that this follower needs next. A gap would violate the
        // invariant that a follower's log is a prefix of the leader's log
        // (`AbstractFetcherThread.fetchOffsetAndTruncate`).
        assert!(
            leader_start > self.log.end_offset(),
            "a log must not be reset if it reaches the leader's log start offset"
        );
        self.restart_log(leader_start, cx);
    }

    fn restart_log(&mut self, at: Offset, cx: &mut Context<'_>) {
        if let Err(fault) = self.log.restart_at(at, cx) {
            self.become_offline(&fault, cx);
            return;
        }
        self.set_follower_high_watermark(at, cx);
        self.assert_offsets();
    }

    // ANCHOR: fetch-position
    /// Returns the fetch offset and the epoch of the last record, which the leader uses to check
    /// whether the logs agree. Older truncation protocols, such as `truncation = high-watermark`,
    /// do not send the epoch.
    ///
    /// Kafka differs: Kafka sends the latest epoch in its leader epoch cache, even if this replica
    /// was the leader in that epoch and appended nothing. Kafka therefore has to remove that cache
    /// entry even when it truncates no records.
    #[must_use]
    pub fn fetch_position(&self) -> (Offset, Option<LeaderEpoch>) {
        let end = self.log.end_offset();
        match self.setup.truncation_protocol() {
            // Without an epoch, the leader cannot detect divergence, so in the older truncation
            // protocols the follower truncates its log before its first fetch.
            TruncationProtocol::OwnHighWatermark | TruncationProtocol::EndOfLastEpoch => {
                (end, None)
            }
            TruncationProtocol::FetchResponse => (end, self.epoch_of_last_record()),
        }
    }
    // ANCHOR_END: fetch-position

    /// Returns the epoch to look up on the leader before the follower starts fetching, or `None` if
    /// the follower does not need that epoch's end offset.
    #[must_use]
    pub fn epoch_to_query(&self) -> Option<LeaderEpoch> {
        match self.setup.truncation_protocol() {
            TruncationProtocol::OwnHighWatermark | TruncationProtocol::FetchResponse => None,
            TruncationProtocol::EndOfLastEpoch => self.epoch_of_last_record(),
        }
    }

    fn epoch_of_last_record(&self) -> Option<LeaderEpoch> {
        self.log.end_offset().previous().and_then(|last| self.log.epochs().epoch_at(last))
    }

    // Tests: `tests/machines/golden/replica/kip_279_names_the_shared_epoch.script`,
    // `tests/machines/golden/replica/kip_101_leaves_logs_diverged_after_two_elections.script`.
    // ANCHOR: truncate-to-end-of-epoch
    /// Truncates the log based on the end offset that the leader reported for the follower's last
    /// epoch. Returns `true` if the follower may start fetching. If the result is `false`, the
    /// follower must query the leader again, using the epoch of the last record that remains after
    /// the truncation.
    ///
    /// Under KIP-101, the leader reports the start offset of its first epoch after the requested
    /// epoch. The follower truncates to that offset without checking the epochs of its earlier
    /// records. The logs can therefore diverge if the leader never had the requested epoch. If the
    /// leader cannot report an end offset at all, the follower truncates to its own high watermark.
    pub fn truncate_to_end_of_epoch(
        &mut self,
        response: Option<DivergingEpoch>,
        cx: &mut Context<'_>,
    ) -> bool {
        // If the leader cannot report an end offset, the follower can assume only that the leader
        // has the records below the high watermark. A follower's high watermark may lag, so this
        // truncation can delete committed records (KAFKA-7415).
        let Some(leader_epoch_end) = response else {
            self.truncate(self.high_watermark, TruncationReason::HighWatermark, cx);
            return true;
        };
        let end = self.log.end_offset();
        match self.setup.variants.truncation {
            Truncation::HighWatermark | Truncation::Kip101 => {
                self.truncate(
                    leader_epoch_end.end_offset.min(end),
                    TruncationReason::DivergingEpoch,
                    cx,
                );
                true
            }
            Truncation::Kip279 => self.truncate_to_divergence(leader_epoch_end, cx),
        }
    }
    // ANCHOR_END: truncate-to-end-of-epoch

    pub(super) fn set_follower_high_watermark(
        &mut self,
        new: Offset,
        cx: &mut Context<'_>,
    ) -> Option<Step> {
        let old = self.high_watermark;
        if new == old {
            return None;
        }
        self.high_watermark = new;
        Some(cx.emit(ReplicaFact::HighWatermarkLearned { partition: self.partition(), old, new }))
    }
}
