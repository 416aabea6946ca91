//! Cleans a group of adjacent segments (a "run" in the code) and merges them into one new segment.
//!
//! The cleaner removes a record if the record has no key, has been superseded by a later record
//! with the same key, or is a tombstone past its delete horizon. Records beyond the range that the
//! offset map covers are always retained.
//!
//! When all records of a batch are removed, the cleaner sometimes retains the empty batch's header.
//! The header is retained for each producer's last batch, and for the batch that ends the cleanable
//! range or the segment group. With `cleaner-keeps-epochs`, the cleaner also retains the header of
//! the first batch of each leader epoch. A transaction marker is retained until no batch of its
//! transaction remains, and then for another `delete.retention.ms`.
//!
//! Invariant: the new segment starts and ends at the same offsets as the segment group that it
//! replaces. The `SegmentCleaned` event is emitted only once the new segment would survive a crash,
//! and the old segments are deleted only after that event.
//!
//! Source: `Cleaner.cleanSegments`, `cleanInto`, `shouldRetainRecord`, `checkBatchRetention`,
//! `CleanedTransactionMetadata`.
//!
//! Kafka differs: Kafka reads the clock once per cleaning pass, whereas this cleaner reads it once
//! per segment group. Kafka's cleaner also processes batches that have an invalid checksum, whereas
//! this cleaner stops. Kafka does not retain a header at the end of a segment group, so a Kafka
//! segment may end before the next segment starts. In this implementation, the last batch of a
//! segment always marks the segment's end.

use std::ops::Range;
use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use bytes::{Bytes, BytesMut};

use super::CleanerRules;
use super::map::OffsetMap;
use crate::log::PartitionLog;
use crate::log::producers::BatchMetadata;
use crate::log::reading::is_different_batch;
use crate::log::segment::{Segment, StoredBatch};
use tribunal_model::config::TombstoneClock;
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::{CleanedFacts, CleaningReason, LogFact};
use tribunal_model::ids::{Offset, ProducerId};
use tribunal_model::record::clean::{BatchRetention, SeenRecord, clean, with_delete_horizon};
use tribunal_model::record::{BatchHeader, verify};
use tribunal_model::time::Timestamp;

/// The inputs for cleaning a group of adjacent segments.
pub(super) struct CleaningInput<'a> {
    /// The latest offset of each key.
    pub(super) map: &'a OffsetMap,
    /// The last offset of each producer's last batch.
    pub(super) producers: &'a SortedMap<ProducerId, Offset>,
    /// The producers that have an open transaction in the part of the log that has been cleaned so
    /// far.
    pub(super) in_transaction: &'a mut SortedSet<ProducerId>,
    pub(super) rules: &'a CleanerRules,
    /// The end offset (exclusive) of the cleanable range.
    pub(super) end: Offset,
    /// With `tombstone-clock = segment-mtime`, the cleaner retains tombstones in segments that were
    /// modified after this time.
    pub(super) mtime_horizon: Timestamp,
}

/// The output segment that the cleaner is writing.
struct NewSegment {
    segment: Segment,
    /// The batches that have been indexed but not yet written to the file.
    unwritten: BytesMut,
    facts: CleanedFacts,
}

/// A batch whose checksum has been verified.
pub(super) struct VerifiedBatch {
    pub(super) header: BatchHeader,
    pub(super) bytes: Bytes,
}

impl PartitionLog {
    /// Cleans the segments with the given base offsets and merges them into one segment, skipping
    /// any that no longer exist. Returns the total size in bytes before and after cleaning.
    ///
    /// If a batch cannot be read, returns [`StorageError::Corrupt`] or [`StorageError::Truncated`]
    /// and leaves the log unchanged. If a disk operation fails, fences the log and returns the
    /// error.
    ///
    /// Tests: `tests/machines/golden/cleaner/the_newest_value_of_each_key_stays.script`,
    /// `tests/machines/golden/cleaner/a_tombstone_stays_until_its_delete_horizon.script`.
    pub(super) fn clean_segments(
        &mut self,
        bases: &[Offset],
        input: &mut CleaningInput<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(u64, u64), StorageError> {
        let Some(positions) = self.positions_of(bases) else { return Ok((0, 0)) };
        let segments: Vec<Arc<Segment>> =
            self.closed.get(positions.clone()).unwrap_or_default().to_vec();
        let (Some(first), Some(last)) = (segments.first(), segments.last()) else {
            return Ok((0, 0));
        };
        // The new segment contains old records, so its file inherits the modification time of the
        // last old segment.
        let modified = last.modified(cx);
        // Do not treat a corrupt batch as a disk failure. The log stays in use but is no longer
        // cleaned.
        let new = match self.write_cleaned_segment(&segments, first.base()..last.end(), input, cx) {
            Err(error @ (StorageError::Corrupt { .. } | StorageError::Truncated(_))) => {
                return Err(error);
            }
            other => self.fence_on_error(other, cx)?,
        };
        let (before, after) = (new.facts.bytes_before, new.facts.bytes_after);
        // When a fetch response lists an aborted transaction, the consumer skips that producer's
        // records until it sees the marker. If the marker has been removed, the consumer would skip
        // all of the producer's later records.
        Arc::make_mut(&mut self.producers).remove_markers(
            &new.facts.dropped.iter().map(|(offset, _)| *offset).collect::<Vec<_>>(),
        );
        let swapped = self.swap_in(positions, new, modified, cx);
        self.fence_on_error(swapped, cx)?;
        Ok((before, after))
    }

    /// Returns the index range of the given adjacent segments. Retention may already have deleted
    /// the oldest of these segments.
    fn positions_of(&self, bases: &[Offset]) -> Option<Range<usize>> {
        let find =
            |base: &Offset| self.closed.binary_search_by_key(base, |segment| segment.base()).ok();
        let first = bases.iter().find_map(find)?;
        let last = bases.iter().rev().find_map(find)?;
        Some(first..last + 1)
    }

    fn write_cleaned_segment(
        &self,
        segments: &[Arc<Segment>],
        offsets: Range<Offset>,
        input: &mut CleaningInput<'_>,
        cx: &mut Context<'_>,
    ) -> Result<NewSegment, StorageError> {
        let Range { start: base, end } = offsets;
        let segment = Segment::cleaned(self.location.partition_dir(), base, cx.wall());
        segment.delete(cx)?; // Remove any files left by an earlier attempt.
        segment.create(cx)?;
        let facts = CleanedFacts {
            partition: self.partition(),
            base,
            end,
            wall: cx.wall(),
            kept: 0,
            dropped: Vec::new(),
            horizons: Vec::new(),
            bytes_before: segments.iter().map(|segment| u64::from(segment.size())).sum(),
            bytes_after: 0,
        };
        let mut new = NewSegment { segment, unwritten: BytesMut::new(), facts };
        for old in segments {
            let retain_by_mtime = match input.rules.tombstone_clock {
                TombstoneClock::BatchHorizon => None,
                TombstoneClock::SegmentMtime => Some(old.modified(cx) > input.mtime_horizon),
            };
            for stored in old.batches() {
                let batch = old.read_verified(stored, cx)?;
                self.clean_batch(&batch, retain_by_mtime, input, &mut new, cx)?;
            }
        }
        new.write(cx)?;
        new.segment.close_in_memory();
        new.facts.bytes_after = u64::from(new.segment.size());
        assert_eq!(
            new.segment.end(),
            end,
            "the cleaner must retain at least the header of a run's last batch"
        );
        let last_batches = |segment: &Segment| {
            segment
                .producer_batches()
                .iter()
                .filter(|it| input.producers.get(&it.id) == Some(&it.last))
                .count()
        };
        assert_eq!(
            last_batches(&new.segment),
            segments.iter().map(|old| last_batches(old)).sum::<usize>(),
            "the cleaner must retain at least the header of each producer's last batch"
        );
        Ok(new)
    }

    fn clean_batch(
        &self,
        batch: &VerifiedBatch,
        retain_by_mtime: Option<bool>,
        input: &mut CleaningInput<'_>,
        new: &mut NewSegment,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let VerifiedBatch { header, bytes: batch } = batch;
        let now = cx.wall();
        let is_past_horizon = match retain_by_mtime {
            Some(retain) => !retain,
            None => header.delete_horizon().is_some_and(|horizon| now >= horizon),
        };
        // A tombstone's delete horizon is set when the tombstone survives its first cleaning pass.
        // Consumers then have `delete.retention.ms` to read the tombstone after the older records
        // with its key are gone (KIP-534).
        let horizon = retain_by_mtime.is_none().then(|| now.plus(self.config.delete_retention));
        let rule = if self.starts_epoch(header, input) {
            BatchRetention::KeepEmptied
        } else {
            batch_rule(header, new.facts.end, input)
        };
        // If `keeps_horizons` is off, the cleaner ignores the stored delete horizon, treats the
        // batch as never cleaned and assigns a new horizon.
        let old = if input.rules.keeps_horizons.is_on() {
            *header
        } else {
            header.without_delete_horizon()
        };
        let is_control = header.attributes.is_control();
        let has_batches = track_transaction(header, input);
        let is_empty_transaction = is_control && !has_batches;
        if is_empty_transaction && !is_past_horizon && header.count > 0 {
            // The transaction marker gets a delete horizon, just like a tombstone. The delay gives
            // a consumer that has read part of the transaction enough time to reach the marker.
            new.facts.kept += old.count;
            let Some(horizon) = horizon.filter(|_| !old.attributes.has_delete_horizon()) else {
                return self.retain_batch(batch, new, input, cx);
            };
            new.facts.horizons.push((old.base_offset, horizon));
            return self.retain_batch(&with_delete_horizon(&old, batch, horizon)?, new, input, cx);
        }
        let dropped = &mut new.facts.dropped;
        let is_aborted = self.is_aborted(header);
        let cleaned = clean(&old, batch, rule, horizon, |record| {
            if is_control {
                dropped.extend(
                    is_empty_transaction.then_some((record.offset, CleaningReason::Tombstone)),
                );
                return !is_empty_transaction;
            }
            let newest = record.key.and_then(|key| input.map.get(key));
            let superseded =
                (input.rules.why_dropped)(record, newest, input.map.latest(), is_past_horizon);
            let reason = if is_aborted { Some(CleaningReason::Aborted) } else { superseded };
            dropped.extend(reason.map(|reason| (record.offset, reason)));
            reason.is_none()
        })?;
        assert!(
            !is_aborted || is_control || cleaned.kept == 0,
            "the cleaner must remove the records of an aborted transaction"
        );
        assert!(
            !(is_control && has_batches) || cleaned.kept == header.count,
            "a marker must remain as long as its transaction has batches"
        );
        assert!(
            cleaned.new_horizon.is_none()
                || !header.attributes.has_delete_horizon()
                || !input.rules.keeps_horizons.is_on(),
            "a delete horizon must not move"
        );
        new.facts.kept += cleaned.kept;
        new.facts.horizons.extend(cleaned.new_horizon.map(|horizon| (header.base_offset, horizon)));
        cleaned.bytes.map_or(Ok(()), |bytes| self.retain_batch(&bytes, new, input, cx))
    }

    /// Appends a batch to the new segment.
    fn retain_batch(
        &self,
        bytes: &Bytes,
        new: &mut NewSegment,
        input: &CleaningInput<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let header = BatchHeader::parse(bytes)?;
        new.segment.add(
            &header,
            BatchMetadata::from_batch(&header, bytes),
            self.config.index_interval_bytes,
        );
        new.unwritten.extend_from_slice(bytes);
        if new.unwritten.len() as u64 >= input.rules.buffer_bytes { new.write(cx) } else { Ok(()) }
    }

    /// Returns whether the batch must be retained because it is the first batch of a leader epoch.
    ///
    /// If the epoch's first batch were removed, a follower that replicates this log would treat the
    /// next batch as the start of the epoch. If that follower later became the leader, it would
    /// report too high an end offset for the previous epoch. A replica that relied on that end
    /// offset would keep uncommitted records that it should have truncated.
    fn starts_epoch(&self, header: &BatchHeader, input: &CleaningInput<'_>) -> bool {
        input.rules.keeps_epochs.is_on() && self.epochs.begins_at(header.base_offset)
    }

    /// Replaces the old segments with the new segment.
    fn swap_in(
        &mut self,
        positions: Range<usize>,
        new: NewSegment,
        modified: Timestamp,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let NewSegment { mut segment, facts, .. } = new;
        assert!(
            facts.dropped.iter().all(|(offset, _)| (facts.base..facts.end).contains(offset)),
            "the cleaner must remove records only from the segments that it replaces"
        );
        segment.rebuild_indexes(cx)?;
        // Flush the new segment before renaming it, because recovery assumes that a `.swap` file is
        // complete.
        segment.sync(true, cx)?;
        // Retention uses the file's modification time if no record has a timestamp, and cleaning
        // must not make records appear newer.
        segment.set_modified(modified, cx)?;
        // Mark the log as sparse (allowed to have offset gaps) before removing any records.
        // Otherwise recovery would mistake the gaps for lost batches.
        self.mark_sparse(cx)?;
        segment.begin_swap(cx)?;
        self.location.sync_partition_dir(cx)?;
        // Recovery can now complete the swap.
        cx.emit(LogFact::SegmentCleaned { cleaned: Arc::new(facts) });
        let at = positions.start;
        self.schedule_deletion(positions, cx)?;
        // Make the removal of the old file names durable before the new segment takes one of those
        // names.
        self.location.sync_partition_dir(cx)?;
        segment.complete_swap(cx)?;
        self.location.sync_partition_dir(cx)?;
        assert!(
            segment.end() == self.closed.get(at).unwrap_or(&self.active).base(),
            "a cleaned segment must end where the next segment starts"
        );
        segment.probe_indexes(self.partition(), cx);
        Arc::make_mut(&mut self.closed).insert(at, Arc::new(segment));
        Ok(())
    }
}

impl NewSegment {
    fn write(&mut self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        let batches = self.unwritten.split().freeze();
        if batches.is_empty() { Ok(()) } else { self.segment.write_registered(batches, disk) }
    }
}

impl Segment {
    /// Reads a batch and verifies that it matches the batch originally written at that position.
    ///
    /// Returns [`StorageError::Corrupt`] if verification fails, or another error if [`Disk::read`]
    /// fails.
    pub(super) fn read_verified(
        &self,
        stored: &StoredBatch,
        disk: &mut dyn Disk,
    ) -> Result<VerifiedBatch, StorageError> {
        let bytes = self.read(stored, disk)?;
        let header = verify(&bytes)?;
        if is_different_batch(stored, &bytes) {
            return Err(StorageError::Corrupt {
                what: "batch",
                why: format!("the batch does not start at the expected offset {}", stored.base),
            });
        }
        Ok(VerifiedBatch { header, bytes })
    }
}

/// Tracks a transactional batch. If the batch is a transaction marker, returns whether the log
/// still contains any batch of that transaction, including an empty batch.
///
/// If the cleaner removed the marker before the transaction's empty batches, those batches would
/// reopen the transaction at the next restart. The transaction would then never end.
fn track_transaction(header: &BatchHeader, input: &mut CleaningInput<'_>) -> bool {
    let Some(producer) = header.producer_id.filter(|_| header.attributes.is_transactional()) else {
        return false;
    };
    if header.attributes.is_control() {
        input.in_transaction.remove(&producer)
    } else {
        input.in_transaction.insert(producer)
    }
}

/// Decides whether to retain the header of a batch whose records have all been removed.
fn batch_rule(
    header: &BatchHeader,
    group_end: Offset,
    input: &CleaningInput<'_>,
) -> BatchRetention {
    let last = header.last_offset();
    // A producer's last batch holds its last sequence number, which the leader needs to detect
    // duplicates.
    let is_last_of_producer =
        header.producer_id.is_some_and(|producer| input.producers.get(&producer) == Some(&last));
    // Keep the header of the last batch in the cleaned range, because that header records where the
    // range ends. If the range extends to the end of the log, the header also preserves the log end
    // offset.
    let is_at_boundary = last.next() == group_end || last.next() == input.end;
    if is_last_of_producer || is_at_boundary {
        BatchRetention::KeepEmptied
    } else {
        BatchRetention::DropEmptied
    }
}

/// The signature of [`why_dropped`].
pub type WhyDropped = fn(
    record: &SeenRecord<'_>,
    newest: Option<Offset>,
    mapped: Option<Offset>,
    is_due: bool,
) -> Option<CleaningReason>;

/// Returns the reason to remove `record`, or `None` if the cleaner must retain it.
///
/// The cleaner has read the log up to and including the offset `mapped`. `newest` is the latest
/// offset of the record's key within that range. `is_due` is true if the tombstones in the record's
/// batch have already been retained for `delete.retention.ms`.
#[must_use]
pub fn why_dropped(
    record: &SeenRecord<'_>,
    newest: Option<Offset>,
    mapped: Option<Offset>,
    is_due: bool,
) -> Option<CleaningReason> {
    if mapped.is_none_or(|mapped| record.offset > mapped) {
        // The cleaner has not read this far, so it cannot tell whether the record is superseded.
        return None;
    }
    if record.key.is_none() {
        return Some(CleaningReason::Keyless);
    }
    if newest.is_some_and(|newest| record.offset < newest) {
        return Some(CleaningReason::Superseded);
    }
    let is_tombstone = record.value.is_none();
    (is_tombstone && is_due).then_some(CleaningReason::Tombstone)
}
