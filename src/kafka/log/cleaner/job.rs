//! Cleans one log incrementally, in two phases.
//!
//! In the first phase, the cleaner reads the dirty segments and builds a map from each key to its
//! latest offset. In the second phase, the cleaner rewrites the segments without the records that
//! have been superseded.
//!
//! ```text
//!   begin ──► mapping, one segment per step ──► cleaning, one segment group per step ──► finished
//!     └─────────────┴── aborted: the log was truncated in the meantime, or is no longer compacted
//!                       failed: a batch cannot be read, or the map is too small
//! ```
//!
//! The log stays in use between cleaner steps: records are appended, the log start offset advances,
//! and retention deletes the oldest segments. Only a truncation of the log invalidates a cleaning
//! pass that is in progress. If compaction is disabled for the topic, the cleaner stops and leaves
//! the log as it is.
//!
//! Invariant: after a cleaning pass has finished, the cleaned range contains one record per key.
//! Tombstones are retained until their delete horizon.
//!
//! Source: `Cleaner.clean`, `buildOffsetMap`; KAFKA-3587 (an offset map that is too small),
//! KAFKA-5413 (grouping).

use std::collections::VecDeque;
use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use super::CleanerRules;
use super::candidate::Candidate;
use super::group::{SegmentSize, group};
use super::map::OffsetMap;
use super::run::{CleaningInput, VerifiedBatch};
use crate::log::PartitionLog;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::LogFact;
use tribunal_model::ids::{Offset, ProducerId, TopicPartition};
use tribunal_model::record::{decompress_batch, each_record};
use tribunal_model::time::Timestamp;

/// The state of an ongoing cleaning pass.
#[derive(Clone, Debug)]
pub struct Cleaning {
    candidate: Candidate,
    rules: CleanerRules,
    /// The number of times that the log had been truncated when the cleaning pass began.
    truncations: u64,
    map: OffsetMap,
    phase: CleaningPhase,
    /// With `tombstone-clock = segment-mtime`, the cleaner retains tombstones in segments that were
    /// modified after this time.
    mtime_horizon: Timestamp,
    bytes_before: u64,
    bytes_after: u64,
}

#[derive(Clone, Debug)]
enum CleaningPhase {
    /// The base offsets of the segments that have not been read into the offset map yet.
    Mapping(VecDeque<Offset>),
    Rewriting {
        /// The groups of adjacent segments that have not been cleaned yet.
        segment_groups: VecDeque<Vec<Offset>>,
        /// The last offset of each producer's last batch.
        producers: SortedMap<ProducerId, Offset>,
        /// The producers that have an open transaction in the part of the log that has been cleaned
        /// so far.
        in_transaction: SortedSet<ProducerId>,
    },
}

/// The result of one cleaning step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The cleaning pass needs more steps.
    Continues,
    /// The cleaning pass is complete.
    Finished,
    /// The cleaning pass was abandoned because the log was truncated or is no longer compacted.
    Aborted,
    /// The log cannot be cleaned. The `CleaningFailed` event gives the reason.
    Failed,
}

impl Cleaning {
    /// Starts cleaning a log.
    #[must_use]
    pub fn begin(
        candidate: Candidate,
        rules: CleanerRules,
        log: &PartitionLog,
        cx: &mut Context<'_>,
    ) -> Self {
        assert_eq!(
            candidate.partition,
            log.partition(),
            "the cleaning plan must belong to this log"
        );
        cx.emit(LogFact::CleaningStarted {
            partition: candidate.partition,
            first_dirty: candidate.first_dirty,
            end: candidate.end,
        });
        let dirty = log
            .closed_between(candidate.first_dirty, candidate.end)
            .map(crate::log::segment::Segment::base)
            .collect();
        let last_clean = log.closed_between(log.first_segment_base(), candidate.first_dirty).last();
        let mtime_horizon = last_clean.map_or(Timestamp(0), |segment| {
            segment.modified(cx).minus(log.config.delete_retention)
        });
        Self {
            candidate,
            rules,
            truncations: log.truncations,
            map: OffsetMap::new(rules.map_keys),
            phase: CleaningPhase::Mapping(dirty),
            mtime_horizon,
            bytes_before: 0,
            bytes_after: 0,
        }
    }

    #[must_use]
    pub fn partition(&self) -> TopicPartition {
        self.candidate.partition
    }

    /// Performs the next step of the cleaning pass. If a disk operation fails, fences the log and
    /// returns the error.
    pub fn step(
        &mut self,
        log: &mut PartitionLog,
        cx: &mut Context<'_>,
    ) -> Result<Progress, StorageError> {
        // After a truncation, the offsets selected for cleaning may hold different records.
        if log.truncations != self.truncations
            || log.is_fenced()
            || !log.config.cleanup_policy.compact
        {
            return Ok(Progress::Aborted);
        }
        match self.try_step(log, cx) {
            Err(error @ (StorageError::Corrupt { .. } | StorageError::Truncated(_))) => {
                cx.emit(LogFact::CleaningFailed {
                    partition: self.candidate.partition,
                    why: Arc::new(error.to_string()),
                });
                Ok(Progress::Failed)
            }
            done => done,
        }
    }

    fn try_step(
        &mut self,
        log: &mut PartitionLog,
        cx: &mut Context<'_>,
    ) -> Result<Progress, StorageError> {
        match &mut self.phase {
            CleaningPhase::Mapping(bases) => {
                let is_full = match bases.pop_front() {
                    Some(base) => self.map_segment(log, base, cx)?,
                    None => true,
                };
                let is_finished =
                    matches!(&self.phase, CleaningPhase::Mapping(bases) if bases.is_empty());
                if is_full || is_finished {
                    let (segment_groups, producers) =
                        (self.segment_groups(log), log.last_offsets_by_producer());
                    self.phase = CleaningPhase::Rewriting {
                        segment_groups,
                        producers,
                        in_transaction: SortedSet::new(),
                    };
                }
                Ok(Progress::Continues)
            }
            CleaningPhase::Rewriting { segment_groups, producers, in_transaction } => {
                let Some(run) = segment_groups.pop_front() else { return Ok(self.finish(log, cx)) };
                let mut input = CleaningInput {
                    map: &self.map,
                    producers,
                    in_transaction,
                    rules: &self.rules,
                    end: self.candidate.end,
                    mtime_horizon: self.mtime_horizon,
                };
                let (before, after) = log.clean_segments(&run, &mut input, cx)?;
                self.bytes_before += before;
                self.bytes_after += after;
                Ok(Progress::Continues)
            }
        }
    }

    /// Reads the dirty part of a segment into the offset map. Returns whether the map is full.
    ///
    /// Returns [`StorageError::Corrupt`] if a batch cannot be read. With
    /// `cleaner-partial-map = off`, the cleaner maps only whole segments. In that mode, a segment
    /// that has more offsets than the map can hold also results in [`StorageError::Corrupt`].
    fn map_segment(
        &mut self,
        log: &PartitionLog,
        base: Offset,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let Some(segment) = log.segments_from(base).next().filter(|segment| segment.base() == base)
        else {
            return Ok(false);
        };
        let (from, end) = (self.candidate.first_dirty.max(log.start_offset()), segment.end());
        if self.rules.partial_map == Switch::Off && end.since(base) > self.map.remaining() {
            let (offsets, capacity) = (end.since(base), self.rules.map_keys);
            if offsets <= capacity {
                // The segment will fit into the offset map in the next cleaning pass.
                return Ok(true);
            }
            let reason = format!(
                "the segment at offset {base} has {offsets} offsets, but the offset map holds \
                 only {capacity} keys"
            );
            return Err(StorageError::Corrupt { what: "cleaning", why: reason });
        }
        for stored in segment.batches_from(from) {
            let VerifiedBatch { header, bytes: batch } = segment.read_verified(stored, cx)?;
            // Skip control records. The key of a control record encodes the record's type. In the
            // offset map, a control record's key could collide with the key of a data record
            // (KAFKA-14055). Aborted records are skipped too, because they must not supersede
            // committed records.
            if !header.attributes.is_control() && !log.is_aborted(&header) {
                let unpacked = decompress_batch(&header, &batch)?;
                let mut fits = true;
                each_record(&header, &unpacked, |record| {
                    // The first batch may start before the first dirty offset.
                    if let Some(key) = record.key.filter(|_| fits && record.offset >= from) {
                        fits = self.map.put(unpacked.slice_ref(key), record.offset);
                    }
                    Ok(())
                })?;
                // The next cleaning pass starts at the first record that did not fit into the
                // offset map (KAFKA-3587).
                if !fits {
                    return Ok(true);
                }
            }
            self.map.advance(header.last_offset());
        }
        // An earlier cleaning pass may have removed the last offsets of the segment, so mark the
        // segment as mapped up to its end.
        if let Some(last) = end.previous() {
            self.map.advance(last);
        }
        Ok(false)
    }

    /// Returns the end offset of this cleaning pass: the offset after the last record in the offset
    /// map.
    fn end(&self) -> Offset {
        self.map
            .latest()
            .map_or(self.candidate.first_dirty, Offset::next)
            .max(self.candidate.first_dirty)
    }

    /// Divides the segments into groups to merge. The groups include the clean part of the log,
    /// because newer records may have superseded records in that part.
    fn segment_groups(&self, log: &PartitionLog) -> VecDeque<Vec<Offset>> {
        let to_size = |segment: &crate::log::segment::Segment| SegmentSize {
            base: segment.base(),
            end: segment.end(),
            bytes: u64::from(segment.size()),
            index_bytes: segment.index_bytes(),
        };
        let segments: Vec<SegmentSize> =
            log.closed_between(log.first_segment_base(), self.end()).map(to_size).collect();
        let groups = group(&segments, &log.config);
        assert!(
            groups.iter().flatten().eq(segments.iter().map(|segment| &segment.base)),
            "each segment must be in exactly one group, in log order"
        );
        groups.into()
    }

    fn finish(&self, log: &mut PartitionLog, cx: &mut Context<'_>) -> Progress {
        let end = self.end();
        assert!(end <= log.end_offset(), "cleaned segments must be within the log");
        assert!(
            end <= self.candidate.end.max(self.candidate.first_dirty),
            "the cleaner must not mark uncleanable records as clean"
        );
        assert!(log.truncations == self.truncations, "a truncation must abort the cleaning");
        log.assert_invariants();
        log.first_dirty = Some(end);
        let (bytes_before, bytes_after) = (self.bytes_before, self.bytes_after);
        cx.emit(LogFact::CleaningFinished {
            partition: self.candidate.partition,
            end,
            bytes_before,
            bytes_after,
        });
        Progress::Finished
    }
}

impl PartitionLog {
    /// Returns the last offset of the batch that holds each active producer's state. That is its
    /// last data batch, or its last marker if it has written no data in its current epoch
    /// (`Cleaner.cleanInto`).
    fn last_offsets_by_producer(&self) -> SortedMap<ProducerId, Offset> {
        let states = self.producers.states().iter();
        states
            .filter_map(|(id, state)| {
                Some((*id, state.batches.back().map(|batch| batch.last).or(state.last_marker)?))
            })
            .collect()
    }
}
