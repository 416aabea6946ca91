//! Propagates the log start offset from the leader to the followers.
//!
//! The leader advances its log start offset first. Each follower learns the new offset from its
//! next fetch response and reports its own log start offset in the following fetch. The low
//! watermark is the lowest log start offset among all live replicas.
//!
//! Invariant: the log start offset never exceeds the high watermark.
//!
//! Source: KIP-107; Kafka's `Partition.deleteRecordsOnLeader`, `lowWatermarkIfLeader`.

use super::Membership;
use super::partition::Partition;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::Offset;

impl Partition {
    /// Deletes all records below `to` on the leader, or all records below the high watermark if
    /// `to` is `None`. Returns the log start offset that every replica must reach.
    ///
    /// Returns POLICY_VIOLATION if `compact` is the topic's only cleanup policy, and
    /// OFFSET_OUT_OF_RANGE if `to` is above the high watermark. Returns NOT_LEADER_OR_FOLLOWER if
    /// this replica is not the leader, and KAFKA_STORAGE_ERROR if the disk has failed.
    pub fn delete_records(
        &mut self,
        to: Option<Offset>,
        cx: &mut Context<'_>,
    ) -> Result<Offset, ErrorCode> {
        self.leader_state(None)?;
        let policy = self.log.config().cleanup_policy;
        // Compaction guarantees that the latest record for each key is retained, and deleting by
        // offset would break that guarantee. An empty cleanup policy (allowed since KAFKA-19112)
        // permits DeleteRecords, which is then the only way to delete records.
        if policy.compact && !policy.delete {
            return Err(ErrorCode::PolicyViolation);
        }
        let to = to.unwrap_or(self.high_watermark);
        // Never delete beyond the high watermark, because a new leader might have a shorter log
        // that ends below the new log start offset.
        if to > self.high_watermark {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        self.advance_log_start(to, cx)?;
        Ok(to)
    }

    /// Returns the lowest log start offset among all live replicas, ignoring fenced followers.
    ///
    /// Returns NOT_LEADER_OR_FOLLOWER if this replica is not the leader, and KAFKA_STORAGE_ERROR if
    /// the disk has failed.
    pub fn low_watermark(&self, members: &Membership) -> Result<Offset, ErrorCode> {
        let leader = self.leader_state(None)?;
        // Skip dead replicas, which would block the request until it times out. A dead replica
        // adopts the leader's log start offset when it resumes fetching.
        //
        // Kafka differs: Kafka also waits for a follower that is in controlled shutdown
        // (`KRaftMetadataCache.hasAliveBroker`).
        let alive = leader.followers.iter().filter(|follower| members.is_alive(follower.broker));
        Ok(alive.fold(self.log.start_offset(), |lowest, follower| lowest.min(follower.log_start)))
    }

    /// Returns whether a live follower has not reported its log start offset to this leader yet.
    pub(crate) fn has_unknown_log_start(&self, members: &Membership) -> bool {
        self.leader_state(None).is_ok_and(|leader| {
            leader.followers.iter().any(|it| it.end.is_none() && members.is_alive(it.broker))
        })
    }

    /// Advances the log start offset, either to serve a DeleteRecords request or to match the
    /// leader. If the disk fails, the replica goes offline.
    pub(super) fn advance_log_start(
        &mut self,
        to: Offset,
        cx: &mut Context<'_>,
    ) -> Result<(), ErrorCode> {
        assert!(to <= self.high_watermark, "uncommitted records must not be deleted");
        match self.log.advance_start(to, cx) {
            Ok(_) => {
                self.emit_stable_offset(cx);
                Ok(())
            }
            Err(fault) => {
                self.become_offline(&fault, cx);
                Err(ErrorCode::KafkaStorageError)
            }
        }
    }
}
