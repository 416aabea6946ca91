//! One broker's view of a share partition, as its events describe it.

use super::{each_offset, offsets};
use tribunal_model::event::{Event, MemberId};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId};
use tribunal_model::protocol::{AcquiredRecords, StateBatch};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::history::Ranges;

/// The lock on one record.
#[derive(Clone, Debug)]
pub(super) struct ObservedLock {
    pub(super) member: MemberId,
    pub(super) client: ProcessId,
    /// The time of the acquisition or of the latest renewal.
    pub(super) acquired_at: Instant,
    pub(super) duration: Duration,
    /// Whether a write that changes the state of the record is in flight.
    pub(super) is_write_pending: bool,
    /// The time at which such a write last started or failed.
    pub(super) written_at: Instant,
    /// Whether the latest write was sent after a newer leader had loaded the share partition.
    pub(super) is_write_stale: bool,
    /// Whether the holder's share session has closed, so that the leader must release the record.
    pub(super) is_orphaned: bool,
}

/// One broker's in-memory state for a share partition.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderView {
    pub(super) epoch: LeaderEpoch,
    pub(super) start: Offset,
    /// The offsets that this broker has loaded or marked as acknowledged or archived.
    pub(super) terminal: Ranges,
    /// The offsets whose terminal state had been stored when this broker loaded the share
    /// partition.
    pub(super) stored_at_load: Ranges,
    pub(super) locks: SortedMap<Offset, ObservedLock>,
    /// Whether the broker has learned that it was replaced as the leader, or that the share
    /// coordinator fences its writes.
    pub(super) is_fenced: bool,
    /// The delivery count of each offset in flight.
    pub(super) delivery_counts: SortedMap<Offset, u16>,
}

impl LeaderView {
    pub(super) fn lock(
        &mut self,
        records: &AcquiredRecords,
        holder: (&MemberId, ProcessId),
        duration: Duration,
        event: &Event,
    ) {
        let lock = ObservedLock {
            member: holder.0.clone(),
            client: holder.1,
            acquired_at: event.at,
            duration,
            is_write_pending: false,
            written_at: event.at,
            is_write_stale: false,
            is_orphaned: false,
        };
        for offset in offsets(records.first, records.last) {
            self.locks.insert(offset, lock.clone());
            self.delivery_counts.insert(offset, records.delivery_count);
        }
    }

    pub(super) fn set_write_pending(
        &mut self,
        batches: &[StateBatch],
        is_write_pending: bool,
        newest_epoch: LeaderEpoch,
        now: Instant,
    ) {
        for (offset, _) in each_offset(batches) {
            if let Some(lock) = self.locks.get_mut(&offset) {
                (lock.is_write_pending, lock.written_at) = (is_write_pending, now);
                (lock.is_write_stale, lock.is_orphaned) = (self.epoch < newest_epoch, false);
            }
        }
    }

    pub(super) fn close_session(&mut self, member: &MemberId) {
        for lock in
            self.locks.values_mut().filter(|lock| lock.member == *member && !lock.is_write_pending)
        {
            lock.is_orphaned = true;
        }
    }

    /// Returns whether `member` can acknowledge the record at `offset`.
    pub(super) fn is_held_by(&self, member: &MemberId, offset: Offset) -> bool {
        self.locks.get(&offset).is_some_and(|lock| lock.member == *member && !lock.is_write_pending)
    }
}
