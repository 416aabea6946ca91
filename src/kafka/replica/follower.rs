//! A follower: appends fetched batches, learns the high watermark one fetch later, and truncates what the leader does not have.
//!
//! Invariant: its high watermark never exceeds its log end offset. It changes its log only for a fetch of its present leader
//! epoch.
//!
//! Source: KIP-101, KIP-279, KIP-595 (truncation by the Fetch response); Kafka's `ReplicaFetcherThread` and
//! `AbstractFetcherThread.getOffsetTruncationState`. Called by: `broker/replicator`.

use bytes::Bytes;

use super::Alignment;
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
    /// The leader; `None` while there is none.
    pub leader: Option<BrokerId>,
    /// The last leader that it followed. Without a leader it is kept, to notice whether the next one is another.
    pub(super) followed: Option<BrokerId>,
}

/// The leader's offsets, which come with every fetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderOffsets {
    pub high_watermark: Offset,
    pub log_start: Offset,
}

impl Partition {
    /// Appends fetched batches, and applies the leader's high watermark and log start offset. Returns the event of the high
    /// watermark, if it moved.
    ///
    /// Errors: NOT_LEADER_OR_FOLLOWER if this is no follower; CORRUPT_MESSAGE for a batch with a later epoch than the leader's
    /// (the epoch is not covered by the CRC, KAFKA-18723); the errors of the log.
    pub fn append_fetched(
        &mut self,
        batches: &[Bytes],
        leader: LeaderOffsets,
        cx: &mut Context<'_>,
    ) -> Result<Option<Step>, ErrorCode> {
        let from = self.followed_leader().ok_or(ErrorCode::NotLeaderOrFollower)?;
        // Kafka differs: it appends the batches before the first one with a later epoch, and skips the rest (KAFKA-18723). Here the
        // next fetch repeats them all.
        if batches.iter().any(|batch| self.is_of_a_later_epoch(batch)) {
            return Err(ErrorCode::CorruptMessage);
        }
        if let Some(base) = batches.first().and_then(|batch| self.base_around_empty_log(batch)) {
            self.restart_log(base, cx);
        }
        if !batches.is_empty() {
            self.log.append_as_follower(batches, from, cx).map_err(|code| self.refuse(code, cx))?;
        }
        // In this order: the high watermark is limited to the log end offset, and the log start offset to the high watermark.
        let moved = self.learn_high_watermark(leader.high_watermark, cx);
        self.advance_log_start(leader.log_start.min(self.high_watermark), cx)?;
        Ok(moved)
    }

    /// The base offset of a batch in the middle of which this empty log starts. DeleteRecords can move the leader's log start offset
    /// into a batch; a follower that restarts there is sent the whole batch, and has to start at its first record
    /// (`Partition.appendRecordsToFollowerOrFutureReplica`).
    fn base_around_empty_log(&self, batch: &Bytes) -> Option<Offset> {
        let header = BatchHeader::parse(batch).ok()?;
        let (start, end) = (self.log.start_offset(), self.log.end_offset());
        (start == end && header.base_offset < end && header.last_offset() >= end).then_some(header.base_offset)
    }

    /// Whether the batch has a leader epoch that, as far as this replica knows, has not begun. A replica that does not compare
    /// epochs (`epoch-fencing = off`) may follow a leader of a later epoch.
    fn is_of_a_later_epoch(&self, batch: &Bytes) -> bool {
        let epoch = BatchHeader::parse(batch).ok().and_then(|header| header.leader_epoch);
        self.setup.variants.epoch_fencing == EpochFencing::Kip320 && epoch > self.epoch
    }

    /// Adopts the leader's high watermark, limited to the own log end offset. It may decrease: that of a new leader lags.
    fn learn_high_watermark(&mut self, leaders: Offset, cx: &mut Context<'_>) -> Option<Step> {
        assert!(!self.is_leader(), "a leader does not follow");
        self.set_learned(leaders.min(self.log.end_offset()).max(self.log.start_offset()), cx)
    }

    // Tests: `tests/machines/golden/replica/truncation_by_diverging_epoch.script`,
    // `tests/machines/golden/replica/truncation_steps_back_epoch_by_epoch.script`.
    // ANCHOR: truncate-to-divergence
    /// Truncates the log to where it diverges from the leader's.
    ///
    /// The leader has answered: "the largest epoch that I share with the one you sent ends here in my log". If this replica has
    /// that epoch, the logs agree up to the lower of both end offsets. If not, it truncates to the end of its own largest epoch
    /// below, and the next fetch repeats the question (KIP-279).
    ///
    /// Returns whether it has that epoch: then nothing is left to ask.
    pub fn truncate_to_divergence(&mut self, leaders: DivergingEpoch, cx: &mut Context<'_>) -> bool {
        assert!(matches!(self.role, Role::Follower(_)), "only a follower truncates to the leader's log");
        let end = self.log.end_offset();
        let (to, is_shared) = match self.end_offset_for_epoch(leaders.epoch) {
            // Both have records of this epoch, and one leader wrote them: the shorter log is a prefix of the longer one.
            Some((epoch, own_end)) if epoch == leaders.epoch => (own_end.min(leaders.end_offset), true),
            // This log lacks the leader's epoch, and the leader lacks the later epochs of this log. These are deleted, and the next
            // question is about the older epoch.
            Some((_, own_end)) => (own_end, false),
            // Every epoch of this log is larger. There is no older one to compare, and the leader's end offset decides.
            None => (leaders.end_offset, true),
        };
        self.truncate(to.min(end), TruncationReason::DivergingEpoch, cx);
        is_shared
    }
    // ANCHOR_END: truncate-to-divergence

    /// Truncates the log to the leader's log end offset, which it exceeds although the leader could not say where the logs
    /// diverge.
    pub fn truncate_to_leader_end(&mut self, leader_end: Offset, cx: &mut Context<'_>) {
        assert!(matches!(self.role, Role::Follower(_)), "only a follower truncates to the leader's log");
        self.truncate(leader_end, TruncationReason::DivergingEpoch, cx);
    }

    /// Deletes the whole log, and starts a new one at the leader's log start offset.
    ///
    /// Tests: `tests/machines/golden/replica-cluster/a_follower_behind_the_log_start_starts_again.script`.
    pub fn restart_at(&mut self, leader_start: Offset, cx: &mut Context<'_>) {
        assert!(matches!(self.role, Role::Follower(_)), "only a follower truncates to the leader's log");
        // The leader has deleted the records that would come next. A log with a gap would break the rule that a replica's log is a
        // prefix of the leader's (`AbstractFetcherThread.fetchOffsetAndTruncate`).
        assert!(leader_start > self.log.end_offset(), "a log that reaches the leader's start is kept");
        self.restart_log(leader_start, cx);
    }

    fn restart_log(&mut self, at: Offset, cx: &mut Context<'_>) {
        if let Err(fault) = self.log.restart_at(at, cx) {
            self.become_offline(&fault, cx);
            return;
        }
        self.set_learned(at, cx);
    }

    // ANCHOR: fetch-position
    /// The fetch offset, and the epoch of the last record, by which the leader finds out whether the logs agree. Under the old
    /// rule (`truncation = high-watermark`) the epoch is not sent.
    ///
    /// Kafka differs: it sends the newest epoch of its cache, which may be one in which this replica led without appending; so it
    /// has to remove that entry if it does not truncate.
    #[must_use]
    pub fn fetch_position(&self) -> (Offset, Option<LeaderEpoch>) {
        let end = self.log.end_offset();
        match self.setup.alignment() {
            // Without an epoch the leader cannot detect that the logs diverge: these rules rely on the truncation before the first
            // fetch.
            Alignment::OwnHighWatermark | Alignment::EndOfLastEpoch => (end, None),
            Alignment::FetchResponse => (end, self.epoch_of_last_record()),
        }
    }
    // ANCHOR_END: fetch-position

    /// The epoch whose end offset it has to request from the leader before it may fetch; `None` if there is nothing to request.
    #[must_use]
    pub fn epoch_to_ask_about(&self) -> Option<LeaderEpoch> {
        match self.setup.alignment() {
            Alignment::OwnHighWatermark | Alignment::FetchResponse => None,
            Alignment::EndOfLastEpoch => self.epoch_of_last_record(),
        }
    }

    fn epoch_of_last_record(&self) -> Option<LeaderEpoch> {
        self.log.end_offset().previous().and_then(|last| self.log.epochs().epoch_at(last))
    }

    // Tests: `tests/machines/golden/replica/kip_279_names_the_shared_epoch.script`,
    // `tests/machines/golden/replica/kip_101_leaves_logs_diverged_after_two_elections.script`.
    // ANCHOR: truncate-to-end-of-epoch
    /// Truncates the log by the leader's answer about the epoch of its last record. Returns whether it may fetch now; otherwise
    /// it asks again about the epoch of what is then its last record.
    ///
    /// Under KIP-101 the answer is the start of the leader's first larger epoch, and the log is truncated there, whatever the
    /// epochs of its records before that. So the logs can diverge if the leader never had the epoch in question. If the leader
    /// does not know the epoch at all, the follower truncates to its own high watermark.
    pub fn truncate_to_end_of_epoch(&mut self, answer: Option<DivergingEpoch>, cx: &mut Context<'_>) -> bool {
        // Without a common epoch only the records below the high watermark are known to be on the leader, and that of a follower
        // may lag: so this can delete committed records (KAFKA-7415).
        let Some(leaders) = answer else {
            self.truncate(self.high_watermark, TruncationReason::HighWatermark, cx);
            return true;
        };
        let end = self.log.end_offset();
        match self.setup.variants.truncation {
            Truncation::HighWatermark | Truncation::Kip101 => {
                self.truncate(leaders.end_offset.min(end), TruncationReason::DivergingEpoch, cx);
                true
            }
            Truncation::Kip279 => self.truncate_to_divergence(leaders, cx),
        }
    }
    // ANCHOR_END: truncate-to-end-of-epoch

    pub(super) fn set_learned(&mut self, new: Offset, cx: &mut Context<'_>) -> Option<Step> {
        let old = self.high_watermark;
        if new == old {
            return None;
        }
        self.high_watermark = new;
        Some(cx.emit(ReplicaFact::HighWatermarkLearned { partition: self.partition(), old, new }))
    }
}
