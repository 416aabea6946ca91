//! Tracks how long segments have been eligible for deletion.
//!
//! The `retention-contract` check scans the logs four times in each interval of length
//! `grace_period`.
//!
//! Invariant: the deadline for deleting a segment is measured from the first scan that finds the
//! segment eligible. The deadline is reset when the broker restarts or is paused, or when its clock
//! or the configuration changes.

use tribunal_model::sorted::SortedMap;

use tribunal_model::ids::{Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

/// The oldest segment of each log, if that segment is eligible for deletion.
#[derive(Clone, Debug, Default)]
pub(super) struct OverdueSegments {
    /// The time within which a broker runs two retention checks, measured by the broker's own
    /// clock.
    pub(super) grace_period: Duration,
    next_scan: Instant,
    due: SortedMap<(ProcessId, TopicPartition), (Offset, Instant)>,
}

impl OverdueSegments {
    /// Creates a tracker for overdue segments. `grace_period` is the time within which a broker
    /// runs two retention checks.
    pub(super) fn new(grace_period: Duration) -> Self {
        Self { grace_period, ..Self::default() }
    }

    /// Returns whether the next scan is due.
    pub(super) fn is_scan_due(&self, now: Instant) -> bool {
        now >= self.next_scan
    }

    /// Notes that the logs were scanned, and schedules the next scan.
    pub(super) fn schedule_scan(&mut self, now: Instant) {
        self.next_scan = now.plus(Duration(self.grace_period.0 / 4));
    }

    /// Notes that the log's oldest segment, which starts at `base`, is eligible for deletion.
    /// Returns the time at which the segment was first found eligible.
    pub(super) fn due_since(
        &mut self,
        process: ProcessId,
        partition: TopicPartition,
        base: Offset,
        now: Instant,
    ) -> Instant {
        let (tracked_base, since) = self.due.entry((process, partition)).or_insert((base, now));
        if *tracked_base != base {
            (*tracked_base, *since) = (base, now);
        }
        *since
    }

    /// Stops tracking a log whose oldest segment has changed or is no longer eligible for deletion.
    pub(super) fn forget(&mut self, process: ProcessId, partition: TopicPartition) {
        self.due.remove(&(process, partition));
    }

    /// Resets the deletion deadlines for a broker that was restarted or paused, or whose clock
    /// changed.
    pub(super) fn reset_broker(&mut self, process: ProcessId) {
        self.due.retain(|(owner, _), _| *owner != process);
    }

    /// Resets the deletion deadlines for a topic whose configuration changed.
    pub(super) fn reset_topic(&mut self, topic: TopicId) {
        self.due.retain(|(_, partition), _| partition.topic != topic);
    }
}
