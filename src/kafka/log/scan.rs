//! Reads the segments of a log at startup and decides whether to trust, truncate or reject them.
//!
//! * A segment is trusted if it is known to have been flushed, either because it lies entirely
//!   below the recovery point or because the last shutdown was clean. The scan follows the batch
//!   headers of a trusted segment without verifying checksums. If the segment's indexes do not
//!   match its batches, the scan rebuilds the indexes and verifies the checksums as well.
//! * Every other segment is fully verified. The scan truncates the log at the first incomplete or
//!   invalid batch and deletes all later segments.
//! * A log is rejected if it has damage that a power failure could not have caused. Specifically,
//!   the scan rejects a log if the batches of a trusted segment do not extend exactly to the end of
//!   the file, if there is a gap at or before the recovery point, or if a segment's first batch
//!   does not match the file name.
//!
//! Offsets can be missing within a segment only if compaction removed them, and in that case the
//! partition directory contains a `sparse` marker file. If the marker file is absent, recovery
//! knows that an offset gap was caused by a lost batch or a corrupt offset, not by compaction.
//!
//! A power failure can remove whole batches from the end of a closed segment. Kafka validates each
//! segment alone, so it keeps the later segments, and the log has a gap that no fetch ever fills.
//!
//! Source: `LogLoader.loadSegmentFiles`, `recoverLog`, `LogSegment.recover`, `sanityCheck`.
//!
//! Kafka differs: Kafka reads only the indexes of a trusted segment, so it does not notice a gap, a
//! misplaced segment or a corrupt header until a client reads that part of the log. This
//! implementation keeps the position of every batch in memory and therefore reads all batches at
//! startup.

use std::sync::Arc;

use bytes::Bytes;

use super::cleaner::finish_swaps;
use super::load_types::{LoadError, LoadState};
use super::location::LogLocation;
use super::producer_snapshot::snapshots;
use super::producers::BatchMetadata;
use super::segment::Segment;
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::{BatchFacts, LogFact, RecordFacts};
use tribunal_model::files::FileName;
use tribunal_model::ids::{Digest, Offset, TopicPartition};
use tribunal_model::internal::Repair;
use tribunal_model::record::{BatchHeader, HEADER_BYTES, facts_of, verify_body, with_records};

/// An offset beyond the end of any log.
const MAX_OFFSET: Offset = Offset(u64::MAX);

/// The result of reading a partition directory.
pub(super) struct Scan {
    location: LogLocation,
    interval_bytes: u64,
    /// The offset below which all records are known to have been flushed.
    recovery_point: Offset,
    /// Whether offsets may be missing within a segment.
    pub(super) is_sparse: bool,
    /// Whether offsets are missing between two segments.
    pub(super) has_gap: bool,
    pub(super) segments: Vec<Segment>,
    pub(super) batches: Vec<Arc<BatchFacts>>,
    pub(super) torn_bytes: u64,
    /// The offsets of the producer snapshots, in ascending order.
    pub(super) producer_snapshots: Vec<Offset>,
}

/// The options for reading a segment file.
#[derive(Clone, Copy)]
struct ReadMode {
    length: u64,
    is_trusted: bool,
    is_sparse: bool,
}

/// The result of reading at a position where a batch should start.
enum NextBatch {
    Batch(BatchHeader, Arc<BatchFacts>, Option<BatchMetadata>),
    /// A valid batch with an unexpected base offset.
    UnexpectedOffset(Offset),
    /// The batch is missing, incomplete or corrupt.
    Invalid(StorageError),
}

impl Scan {
    pub(super) fn new(location: LogLocation, interval_bytes: u64, load_state: &LoadState) -> Self {
        let recovery_point =
            if load_state.was_clean { MAX_OFFSET } else { load_state.recovery_point };
        Self {
            location,
            interval_bytes,
            recovery_point,
            is_sparse: false,
            has_gap: false,
            segments: Vec::new(),
            batches: Vec::new(),
            torn_bytes: 0,
            producer_snapshots: Vec::new(),
        }
    }

    /// Returns the log end offset, or `None` if no segment has been read.
    pub(super) fn end(&self) -> Option<Offset> {
        self.segments.last().map(Segment::end)
    }

    /// Reads the segments in order. Unless the log is rejected as inconsistent, this method also
    /// truncates any unreadable data and repairs the indexes.
    pub(super) fn read_directory(&mut self, cx: &mut Context<'_>) -> Result<(), LoadError> {
        // An unfinished swap would leave the same offsets in two segments.
        finish_swaps(self.location, cx)?;
        let names = cx.list(self.location.partition_dir());
        self.is_sparse = names.contains(&FileName::Sparse);
        self.producer_snapshots = snapshots(&names);
        let bases: Vec<Offset> = names.iter().filter_map(|name| name.segment_base()).collect();
        let mut trailing = Vec::new();
        let mut emptied = Vec::new();
        let mut torn = 0;
        for (index, base) in bases.iter().enumerate() {
            let segment = Segment::new(self.location.partition_dir(), *base, cx.wall());
            let length = cx.len(segment.file()).unwrap_or(0);
            // The log ends at the first corrupt batch or gap, so all later segments are discarded.
            let reached_end = torn > 0 || !trailing.is_empty();
            if !reached_end && self.accepts_gap(*base, cx) {
                self.has_gap = true;
                emptied.extend(self.segments.pop_if(|previous| previous.size() == 0));
            } else if reached_end || !self.is_contiguous(*base)? {
                reject_misnamed_segment(&segment, length, cx)?;
                self.torn_bytes += length;
                trailing.push(segment);
                continue;
            }
            let is_trusted = self.recovery_point == MAX_OFFSET
                || bases.get(index + 1).is_some_and(|next| *next <= self.recovery_point);
            torn = self.read_segment(segment, length, is_trusted, cx)?;
        }
        self.torn_bytes += torn;
        let stale = self.find_stale_indexes(cx)?;

        // Modify files only after the whole log has been read, so that a rejected log stays
        // untouched.
        if let Some(last) = self.segments.last().filter(|_| torn > 0) {
            cx.truncate(last.file(), u64::from(last.size()))?;
        }
        for segment in trailing.into_iter().chain(emptied) {
            segment.delete(cx)?;
        }
        for segment in self.segments.iter().filter(|segment| stale.contains(&segment.base())) {
            segment.rebuild_indexes(cx)?;
            cx.emit(LogFact::IndexesRebuilt {
                partition: self.location.partition,
                base: segment.base(),
            });
        }
        self.remove_orphan_files(&names, cx)?;
        Ok(())
    }

    /// Deletes all segments that the recovery scan has loaded.
    pub(super) fn drop_all(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.batches.clear();
        for segment in self.segments.drain(..).rev() {
            segment.delete(cx)?;
        }
        Ok(())
    }

    /// Returns whether offsets are missing before a segment, and the log continues there anyway.
    /// The `sparse` marker keeps such a gap acceptable after the segments have been flushed.
    fn accepts_gap(&self, base: Offset, cx: &Context<'_>) -> bool {
        !cx.is_repaired(Repair::TruncateAtGap)
            && self.location.partition != TopicPartition::METADATA
            && self.end().is_some_and(|end| end < base)
            && (base > self.recovery_point || self.is_sparse)
    }

    /// Returns whether a segment with this base offset continues the log without a gap. Rejects the
    /// log if there is a gap in data that should have been flushed.
    fn is_contiguous(&self, base: Offset) -> Result<bool, LoadError> {
        match self.end() {
            Some(end) if end != base && base <= self.recovery_point => Err(load_error(format!(
                "a flushed segment ends at offset {end}, but the next segment starts at offset \
                 {base}"
            ))),
            Some(end) => Ok(end == base),
            None => Ok(true),
        }
    }

    /// Reads one segment up to its end or its first unreadable batch. Returns the number of
    /// unreadable bytes at the end of the file.
    fn read_segment(
        &mut self,
        mut segment: Segment,
        length: u64,
        is_trusted: bool,
        cx: &mut Context<'_>,
    ) -> Result<u64, LoadError> {
        while u64::from(segment.size()) < length {
            match next_batch(
                &segment,
                ReadMode { length, is_trusted, is_sparse: self.is_sparse },
                cx,
            )? {
                NextBatch::Batch(header, facts, producer_batch) => {
                    segment.add(&header, producer_batch, self.interval_bytes);
                    self.batches.push(facts);
                }
                NextBatch::UnexpectedOffset(first) => {
                    return Err(misnamed_segment_error(&segment, first));
                }
                NextBatch::Invalid(reason) if is_trusted => {
                    let at = segment.size();
                    return Err(load_error(format!(
                        "the flushed file {} has no valid batch at byte {at}: {reason}",
                        segment.file()
                    )));
                }
                NextBatch::Invalid(_) => break,
            }
        }
        let torn = length - u64::from(segment.size());
        self.segments.push(segment);
        Ok(torn)
    }

    /// Returns the base offsets of the segments whose indexes do not match their batches. If such a
    /// segment is trusted (known to have been flushed), this method also verifies its checksums.
    fn find_stale_indexes(&mut self, cx: &mut Context<'_>) -> Result<Vec<Offset>, LoadError> {
        let last = self.segments.len().saturating_sub(1);
        let mut stale = Vec::new();
        for (index, segment) in self.segments.iter_mut().enumerate() {
            if index < last {
                segment.close_in_memory();
            }
            if !segment.has_stale_index(cx)? {
                continue;
            }
            stale.push(segment.base());
            // Invalid indexes suggest that the segment's flush did not complete, so the batches may
            // be corrupt too.
            if segment.end() <= self.recovery_point {
                verify_all(segment, cx)?;
            }
        }
        Ok(stale)
    }

    /// Deletes index files that have no segment, and temporary checkpoint files that were never
    /// renamed.
    fn remove_orphan_files(
        &self,
        names: &[FileName],
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        for name in names {
            let is_orphan =
                |base| self.segments.binary_search_by_key(&base, Segment::base).is_err();
            if name.index_base().is_some_and(is_orphan) || matches!(name, FileName::Temporary(_)) {
                cx.delete(self.location.file(*name))?;
            }
        }
        Ok(())
    }
}

/// Reads the next batch of `segment`. Returns an error if [`Disk::read`] fails.
fn next_batch(
    segment: &Segment,
    mode: ReadMode,
    cx: &mut Context<'_>,
) -> Result<NextBatch, StorageError> {
    let ReadMode { length, is_trusted, is_sparse } = mode;
    let at = u64::from(segment.size());
    let header_bytes = u64::try_from(HEADER_BYTES).expect("the header size fits in 64 bits");
    if length - at < header_bytes {
        return Ok(NextBatch::Invalid(StorageError::Truncated("batch header")));
    }
    let header = match BatchHeader::parse(&cx.read(segment.file(), at, header_bytes)?) {
        Ok(header) => header,
        Err(reason) => return Ok(NextBatch::Invalid(reason)),
    };
    let end = at + u64::from(header.size);
    if end > length || u32::try_from(end).is_err() {
        return Ok(NextBatch::Invalid(StorageError::Truncated("batch")));
    }
    let bytes = cx.read(segment.file(), at, u64::from(header.size))?;
    // A disk fault can make the two reads return different headers.
    let is_intact = cx.verify_batch(&bytes).is_ok_and(|verified| verified == header);
    let corruption = if is_intact { None } else { verify_body(&header, &bytes).err() };
    let is_next =
        header.base_offset == segment.end() || is_sparse && header.base_offset > segment.end();
    if !is_next || header.leader_epoch.is_none() {
        let is_first = at == 0 && corruption.is_none();
        let reason = StorageError::Corrupt {
            what: "batch",
            why: format!(
                "the base offset is {}, but {} was expected",
                header.base_offset,
                segment.end()
            ),
        };
        return Ok(if is_first {
            NextBatch::UnexpectedOffset(header.base_offset)
        } else {
            NextBatch::Invalid(reason)
        });
    }
    let producer_batch = BatchMetadata::from_batch(&header, &bytes);
    // Do not truncate a trusted segment because of an invalid checksum. The records were
    // acknowledged, and a consumer or follower will detect the corruption.
    match corruption {
        Some(reason) if !is_trusted => Ok(NextBatch::Invalid(reason)),
        // A batch's record count cannot exceed its size in bytes, so the header itself must be
        // corrupt.
        Some(reason) if u64::from(header.last_offset_delta) > bytes.len() as u64 => {
            Ok(NextBatch::Invalid(reason))
        }
        Some(_) => Ok(NextBatch::Batch(
            header,
            Arc::new(describe_corrupt_batch(&header, &bytes, is_sparse)),
            producer_batch,
        )),
        None => {
            let facts = if is_intact {
                cx.batch_facts(&header, &bytes)
            } else {
                facts_of(&header, &bytes).map(Arc::new)
            };
            Ok(facts.map_or_else(NextBatch::Invalid, |facts| {
                NextBatch::Batch(header, facts, producer_batch)
            }))
        }
    }
}

/// Describes a batch that has an invalid checksum. The result lists the batch's records if they can
/// be decoded. If the records cannot be decoded, the result lists a placeholder without a digest
/// for each offset in the batch.
fn describe_corrupt_batch(header: &BatchHeader, bytes: &Bytes, is_sparse: bool) -> BatchFacts {
    let offsets =
        (0..=u64::from(header.last_offset_delta)).map(|delta| header.base_offset.plus(delta));
    if let Ok(facts) = facts_of(header, bytes)
        && (is_sparse || facts.records.iter().map(|record| record.offset).eq(offsets.clone()))
    {
        return facts;
    }
    let unreadable = |offset| RecordFacts {
        offset,
        timestamp: header.base_timestamp,
        key: None,
        is_tombstone: false,
        digest: Digest::default(),
    };
    with_records(header, offsets.map(unreadable).collect())
}

/// Rejects the log if the segment starts with a valid batch that does not match the file name.
/// Recovery performs no other check on a segment that it is about to delete.
fn reject_misnamed_segment(
    segment: &Segment,
    length: u64,
    cx: &mut Context<'_>,
) -> Result<(), LoadError> {
    match next_batch(segment, ReadMode { length, is_trusted: false, is_sparse: false }, cx)? {
        NextBatch::UnexpectedOffset(first) => Err(misnamed_segment_error(segment, first)),
        NextBatch::Batch(..) | NextBatch::Invalid(_) => Ok(()),
    }
}

/// Verifies the checksums of a trusted segment, and rejects the log if any checksum is invalid.
fn verify_all(segment: &Segment, cx: &mut Context<'_>) -> Result<(), LoadError> {
    for batch in segment.batches() {
        let bytes = segment.read(batch, cx)?;
        let verified = BatchHeader::parse(&bytes).and_then(|header| verify_body(&header, &bytes));
        if let Err(reason) = verified {
            let (file, at) = (segment.file(), batch.position);
            return Err(load_error(format!(
                "the flushed file {file} is damaged at byte {at}: {reason}"
            )));
        }
    }
    Ok(())
}

fn misnamed_segment_error(segment: &Segment, first: Offset) -> LoadError {
    load_error(format!("{} unexpectedly starts at offset {first}", segment.file()))
}

fn load_error(reason: String) -> LoadError {
    LoadError::Refused(Arc::new(reason))
}
