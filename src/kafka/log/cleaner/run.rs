//! Cleans a run of segments into one new segment.
//!
//! A record is dropped if the map has a newer one of its key; a tombstone after its delete horizon; a record without a key
//! always. Records after the last offset in the map are kept. An empty batch is kept as a header if it is the last of its
//! producer, of what can be cleaned now, or of the run; with `cleaner-keeps-epochs` also if it is the first of a leader epoch. The
//! marker of a transaction is kept until no batch of it is left, and `delete.retention.ms` longer.
//!
//! Invariant: the new segment starts and ends at the same offsets as the run. An event is emitted only when the result survives a
//! crash, and the old segments are deleted only after that.
//!
//! Source: `Cleaner.cleanSegments`, `cleanInto`, `shouldRetainRecord`, `checkBatchRetention`, `CleanedTransactionMetadata`.
//!
//! Called by: [`super::job`].
//!
//! Kafka differs: it reads the clock once per cleaning; here once per run. It also cleans batches with a wrong checksum. And it
//! keeps no header at the end of a run: there a segment may end before the next one starts; here its last batch says where it
//! ends.
//!
//! Not modelled: the expiry of producers after `producer.id.expiration.ms`, whose last batches could then be dropped.

use std::ops::Range;
use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use bytes::{Bytes, BytesMut};

use super::CleanerRules;
use super::map::OffsetMap;
use crate::log::PartitionLog;
use crate::log::producers::Produced;
use crate::log::reading::is_another;
use crate::log::segment::{Segment, StoredBatch};
use tribunal_model::config::TombstoneClock;
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::{CleanedFacts, CleaningReason, LogFact};
use tribunal_model::ids::{Offset, ProducerId};
use tribunal_model::record::clean::{BatchRule, SeenRecord, clean, keep_until};
use tribunal_model::record::{BatchHeader, verify};
use tribunal_model::time::Timestamp;

/// The inputs for cleaning a run.
pub(super) struct CleaningInput<'a> {
    /// The newest offsets.
    pub(super) map: &'a OffsetMap,
    /// The last offset of each producer's last batch.
    pub(super) producers: &'a SortedMap<ProducerId, Offset>,
    /// The producers with a batch after their last marker, in the part of the log that was cleaned before.
    pub(super) in_transaction: &'a mut SortedSet<ProducerId>,
    pub(super) rules: &'a CleanerRules,
    /// The end (exclusive) of what can be cleaned now.
    pub(super) end: Offset,
    /// With `tombstone-clock = segment-mtime`: tombstones are kept in segments that were modified after this time.
    pub(super) mtime_horizon: Timestamp,
}

/// The new segment while it is written.
struct NewSegment {
    segment: Segment,
    /// Batches that are in the index but not written yet.
    unwritten: BytesMut,
    facts: CleanedFacts,
}

/// A batch whose checksum fits.
pub(super) struct VerifiedBatch {
    pub(super) header: BatchHeader,
    pub(super) bytes: Bytes,
}

impl PartitionLog {
    /// Cleans the segments with these base offsets, as far as they still exist, into one. Returns their sizes before and after.
    ///
    /// Errors: [`StorageError::Corrupt`], [`StorageError::Truncated`] for a batch that cannot be read: then nothing has changed. As the disk's
    /// calls: then the log is fenced.
    ///
    /// Tests: `tests/machines/golden/cleaner/the_newest_value_of_each_key_stays.script`,
    /// `tests/machines/golden/cleaner/a_tombstone_stays_until_its_delete_horizon.script`.
    pub(super) fn clean_run(
        &mut self,
        bases: &[Offset],
        input: &mut CleaningInput<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(u64, u64), StorageError> {
        let Some(positions) = self.positions_of(bases) else { return Ok((0, 0)) };
        let run: Vec<Arc<Segment>> = self.closed.get(positions.clone()).unwrap_or_default().to_vec();
        let (Some(first), Some(last)) = (run.first(), run.last()) else { return Ok((0, 0)) };
        // The new segment has old records: its file keeps the time of the last old one.
        let modified = last.modified(cx);
        // A batch that cannot be read is no failure of the disk: the log stays in use, and is only not cleaned any more.
        let new = match self.write_new(&run, first.base()..last.end(), input, cx) {
            Err(why @ (StorageError::Corrupt { .. } | StorageError::Truncated(_))) => return Err(why),
            other => self.fencing(other, cx)?,
        };
        let (before, after) = (new.facts.bytes_before, new.facts.bytes_after);
        // A reader that is told of an aborted transaction skips the producer's records until its marker: without one, all that follow.
        Arc::make_mut(&mut self.producers).forget_markers(&new.facts.dropped.iter().map(|(offset, _)| *offset).collect::<Vec<_>>());
        let swapped = self.swap_in(positions, new, modified, cx);
        self.fencing(swapped, cx)?;
        Ok((before, after))
    }

    /// The positions of these segments, which are neighbours. Retention may have deleted the first ones.
    fn positions_of(&self, bases: &[Offset]) -> Option<Range<usize>> {
        let find = |base: &Offset| self.closed.binary_search_by_key(base, |segment| segment.base()).ok();
        let first = bases.iter().find_map(find)?;
        let last = bases.iter().rev().find_map(find)?;
        Some(first..last + 1)
    }

    fn write_new(
        &self,
        run: &[Arc<Segment>],
        offsets: Range<Offset>,
        input: &mut CleaningInput<'_>,
        cx: &mut Context<'_>,
    ) -> Result<NewSegment, StorageError> {
        let Range { start: base, end } = offsets;
        let segment = Segment::cleaned(self.location.folder(), base, cx.wall());
        segment.delete(cx)?; // what an earlier attempt left
        segment.create(cx)?;
        let facts = CleanedFacts {
            partition: self.partition(),
            base,
            end,
            wall: cx.wall(),
            kept: 0,
            dropped: Vec::new(),
            horizons: Vec::new(),
            bytes_before: run.iter().map(|segment| u64::from(segment.size())).sum(),
            bytes_after: 0,
        };
        let mut new = NewSegment { segment, unwritten: BytesMut::new(), facts };
        for old in run {
            let mtime_keeps = match input.rules.tombstone_clock {
                TombstoneClock::BatchHorizon => None,
                TombstoneClock::SegmentMtime => Some(old.modified(cx) > input.mtime_horizon),
            };
            for stored in old.batches() {
                let batch = old.read_verified(stored, cx)?;
                self.clean_batch(&batch, mtime_keeps, input, &mut new, cx)?;
            }
        }
        new.write(cx)?;
        new.segment.note_closed();
        new.facts.bytes_after = u64::from(new.segment.size());
        assert_eq!(new.segment.end(), end, "the last batch of a run stays, if only as a header");
        Ok(new)
    }

    fn clean_batch(
        &self,
        batch: &VerifiedBatch,
        mtime_keeps: Option<bool>,
        input: &mut CleaningInput<'_>,
        new: &mut NewSegment,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let VerifiedBatch { header, bytes: batch } = batch;
        let now = cx.wall();
        let is_due = match mtime_keeps {
            Some(keeps) => !keeps,
            None => header.delete_horizon().is_some_and(|horizon| now >= horizon),
        };
        // A tombstone gets its horizon when it survives its first cleaning, so that consumers have `delete.retention.ms` to read
        // it after the older records of its key are gone (KIP-534).
        let horizon = mtime_keeps.is_none().then(|| now.plus(self.config.delete_retention));
        let rule = if self.starts_epoch(header, input) { BatchRule::KeepEmptied } else { batch_rule(header, new.facts.end, input) };
        // Without its horizon the cleaner takes the batch for one that was never cleaned, and gives it a new one.
        let old = if input.rules.keeps_horizons.is_on() { *header } else { header.without_delete_horizon() };
        let is_control = header.attributes.is_control();
        let has_batches = note_transaction(header, input);
        let is_empty_transaction = is_control && !has_batches;
        if is_empty_transaction && !is_due && header.count > 0 {
            // It gets a horizon as a tombstone does, so that a reader who has seen records of the transaction has the time to read how it
            // ended.
            new.facts.kept += old.count;
            let Some(horizon) = horizon.filter(|_| !old.attributes.has_delete_horizon()) else {
                return self.keep(batch, new, input, cx);
            };
            new.facts.horizons.push((old.base_offset, horizon));
            return self.keep(&keep_until(&old, batch, horizon)?, new, input, cx);
        }
        let dropped = &mut new.facts.dropped;
        let is_aborted = self.is_aborted(header);
        let cleaned = clean(&old, batch, rule, horizon, |record| {
            if is_control {
                dropped.extend(is_empty_transaction.then_some((record.offset, CleaningReason::Tombstone)));
                return !is_empty_transaction;
            }
            let newest = record.key.and_then(|key| input.map.newest(key));
            let superseded = (input.rules.why_dropped)(record, newest, input.map.latest(), is_due);
            let why = if is_aborted { Some(CleaningReason::Aborted) } else { superseded };
            dropped.extend(why.map(|why| (record.offset, why)));
            why.is_none()
        })?;
        new.facts.kept += cleaned.kept;
        new.facts.horizons.extend(cleaned.new_horizon.map(|horizon| (header.base_offset, horizon)));
        cleaned.bytes.map_or(Ok(()), |bytes| self.keep(&bytes, new, input, cx))
    }

    /// Appends a batch to the new segment.
    fn keep(
        &self,
        bytes: &Bytes,
        new: &mut NewSegment,
        input: &CleaningInput<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let header = BatchHeader::parse(bytes)?;
        new.segment.add(&header, Produced::of(&header, bytes), self.config.index_interval_bytes);
        new.unwritten.extend_from_slice(bytes);
        if new.unwritten.len() as u64 >= input.rules.buffer_bytes { new.write(cx) } else { Ok(()) }
    }

    /// Whether the batch is kept because it is the first of a leader epoch. Without it, a replica that copies this log would take
    /// the epoch's next batch for its start, and tell a returning replica that the epoch before reached that far. Then
    /// uncommitted records would stay in the other's log.
    fn starts_epoch(&self, header: &BatchHeader, input: &CleaningInput<'_>) -> bool {
        input.rules.keeps_epochs.is_on() && self.epochs.begins_at(header.base_offset)
    }

    /// Replaces the old segments by the new one.
    fn swap_in(
        &mut self,
        positions: Range<usize>,
        new: NewSegment,
        modified: Timestamp,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let NewSegment { mut segment, facts, .. } = new;
        segment.rebuild_indexes(cx)?;
        // The new segment is complete on disk before its name says so: the next start would rely on it.
        segment.sync(true, cx)?;
        // Retention goes by the file's time if no record has a timestamp, and a cleaning does not make records younger.
        segment.set_modified(modified, cx)?;
        // Marked before offsets are missing. Otherwise a start would take the gaps for lost batches.
        self.become_sparse(cx)?;
        segment.announce_swap(cx)?;
        self.location.sync_folder(cx)?;
        cx.emit(LogFact::SegmentCleaned { cleaned: Arc::new(facts) }); // from here on a start completes it
        let at = positions.start;
        self.set_aside(positions, cx)?;
        // The old names are gone before the new segment gets one of them.
        self.location.sync_folder(cx)?;
        segment.complete_swap(cx)?;
        self.location.sync_folder(cx)?;
        segment.probe_indexes(self.partition(), cx);
        Arc::make_mut(&mut self.closed).insert(at, Arc::new(segment));
        Ok(())
    }
}

impl NewSegment {
    fn write(&mut self, disk: &mut dyn Disk) -> Result<(), StorageError> {
        let batches = self.unwritten.split().freeze();
        if batches.is_empty() { Ok(()) } else { self.segment.write_noted(batches, disk) }
    }
}

impl Segment {
    /// Reads a batch, and verifies that it is the one that was written there. Errors: as [`Disk::read`]; [`StorageError::Corrupt`].
    pub(super) fn read_verified(&self, stored: &StoredBatch, disk: &mut dyn Disk) -> Result<VerifiedBatch, StorageError> {
        let bytes = self.read(stored, disk)?;
        let header = verify(&bytes)?;
        if is_another(stored, &bytes) {
            return Err(StorageError::Corrupt { what: "batch", why: format!("it is not the one of offset {}", stored.base) });
        }
        Ok(VerifiedBatch { header, bytes })
    }
}

/// Notes a batch of a transaction. For a marker: whether there are batches of its transaction, if only as headers. After the next
/// start an emptied one would begin a transaction that nothing ends.
fn note_transaction(header: &BatchHeader, input: &mut CleaningInput<'_>) -> bool {
    let Some(producer) = header.producer_id.filter(|_| header.attributes.is_transactional()) else { return false };
    if header.attributes.is_control() { input.in_transaction.remove(&producer) } else { input.in_transaction.insert(producer) }
}

/// Whether a batch without records is kept as a header.
fn batch_rule(header: &BatchHeader, run_end: Offset, input: &CleaningInput<'_>) -> BatchRule {
    let last = header.last_offset();
    // The last batch of a producer has its last sequence number, by which a leader recognises duplicates.
    let is_last_of_producer = header.producer_id.is_some_and(|producer| input.producers.get(&producer) == Some(&last));
    // Without the last batch of a cleaning its end offset would be lost, and with it the offset of the next record if the log
    // ends there.
    let ends_something = last.next() == run_end || last.next() == input.end;
    if is_last_of_producer || ends_something { BatchRule::KeepEmptied } else { BatchRule::DropEmptied }
}

/// The type of [`why_dropped`].
pub type WhyDropped =
    fn(record: &SeenRecord<'_>, newest: Option<Offset>, mapped: Option<Offset>, is_due: bool) -> Option<CleaningReason>;

/// The reason for which a record is dropped; `None` if it is kept.
///
/// `newest` is the newest offset of its key, as far as the cleaner has read the log: up to `mapped`, inclusive. `is_due`: whether
/// tombstones of its batch have been kept for `delete.retention.ms`.
#[must_use]
pub fn why_dropped(
    record: &SeenRecord<'_>,
    newest: Option<Offset>,
    mapped: Option<Offset>,
    is_due: bool,
) -> Option<CleaningReason> {
    if mapped.is_none_or(|mapped| record.offset > mapped) {
        return None; // nothing is known of what follows it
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
