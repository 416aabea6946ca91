//! Applies retention and compaction to a replica's log.
//!
//! The leader and the followers do not coordinate this work. Each replica cleans up its own log
//! according to its own broker's clock.
//!
//! Invariant: only records below the high watermark are deleted.
//!
//! Source: Kafka's `LogManager.cleanupLogs`, `LogCleaner`.

use super::partition::Partition;
use crate::log::{Candidate, Cleaning, Progress, RetentionView};
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::time::{Duration, Timestamp};

impl Partition {
    /// Deletes the segments that have exceeded a retention limit, and returns whether any segment
    /// was deleted. If the disk fails, the replica goes offline.
    pub fn delete_expired_segments(
        &mut self,
        by_record_time: Switch,
        cx: &mut Context<'_>,
    ) -> bool {
        if self.is_offline() {
            return false;
        }
        // Keep segments with uncommitted records regardless of their age, because a follower may
        // not have fetched them yet (`UnifiedLog.deleteOldSegments`).
        let view = RetentionView { high_watermark: self.high_watermark, by_record_time };
        match self.log.delete_expired_segments(view, cx) {
            Ok(any_deleted) => {
                self.assert_offsets();
                any_deleted
            }
            Err(fault) => {
                self.become_offline(&fault, cx);
                false
            }
        }
    }

    /// Removes the state of idempotent producers that have not written anything within the
    /// `expiration` period.
    pub fn expire_producers(&mut self, expiration: Duration, cx: &mut Context<'_>) {
        let expiration = i64::try_from(expiration.as_millis()).unwrap_or(i64::MAX);
        self.log.expire_producers(Timestamp(cx.wall().0.saturating_sub(expiration)), cx);
    }

    /// Deletes the files of segments that were removed `file.delete.delay.ms` ago. If the disk
    /// fails, the replica goes offline.
    pub fn delete_removed_segments(&mut self, cx: &mut Context<'_>) {
        if let Err(fault) = self.log.delete_removed_segments(cx) {
            self.become_offline(&fault, cx);
        }
    }

    /// Returns the range of the log to clean, or `None` if the log does not need cleaning.
    pub fn cleaning_candidate(&self, cx: &mut Context<'_>) -> Option<Candidate> {
        if self.is_offline() {
            return None;
        }
        // Stop at the last stable offset, because an open transaction may still be aborted.
        self.log.cleaning_candidate(self.last_stable_offset(), cx.wall(), cx)
    }

    /// Performs one step of log compaction. If the disk fails, the replica goes offline.
    pub fn clean_step(&mut self, cleaning: &mut Cleaning, cx: &mut Context<'_>) -> Progress {
        if self.is_offline() {
            return Progress::Aborted;
        }
        cleaning.step(&mut self.log, cx).unwrap_or_else(|fault| {
            self.become_offline(&fault, cx);
            Progress::Aborted
        })
    }
}
