//! Completes or rolls back a segment swap that was interrupted by a crash.
//!
//! The cleaner writes a new segment as `*.cleaned`, flushes it and renames it to `*.swap`. The
//! cleaner then removes the old segments and gives the new segment its final name. At startup,
//! before any segment is read, the file names show how far a swap had progressed:
//!
//! ```text
//!   *.cleaned                    still being written: delete it
//!   *.swap     + old segments    delete the old segments and complete the swap
//!   *.swap                       complete the swap with the final rename
//!   *.deleted                    already removed from the log: delete it
//! ```
//!
//! A `*.swap` segment can still be corrupt if the disk does not honor flushes. In that case,
//! recovery rolls back the swap, provided that the old segment with the same base offset still
//! exists.
//!
//! Kafka differs: Kafka deletes the old segments and renames a `*.swap` segment without validating
//! it, so a corrupt one loses records that the old segments still contained. However, Kafka rolls
//! back a segment split if only some of the resulting segments have been renamed to `*.swap`
//! (KAFKA-6264). A partial split cannot occur in this cleaner, which creates one segment at a time.
//!
//! Invariant: after recovery, every offset of the log is in exactly one segment, and a second
//! restart finds nothing to repair.
//!
//! Source: `LogLoader.removeTempFilesAndCollectSwapFiles`, `LogLoader.load`.

use crate::log::location::LogLocation;
use crate::log::segment::{Segment, complete_swap};
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::event::LogFact;
use tribunal_model::files::{FileName, SegmentFile};
use tribunal_model::ids::Offset;
use tribunal_model::record::{batches_of, verify};

/// Completes or rolls back interrupted swaps, and deletes the files of unfinished or removed
/// segments. Returns an error if a disk operation fails.
pub(in crate::log) fn finish_swaps(
    location: LogLocation,
    cx: &mut Context<'_>,
) -> Result<(), StorageError> {
    let names = cx.list(location.partition_dir());
    let swaps: Vec<Offset> = names
        .iter()
        .filter_map(|name| {
            if let FileName::Swap(SegmentFile::Batches, base) = name { Some(*base) } else { None }
        })
        .collect();
    for base in &swaps {
        finish(location, *base, &names, cx)?;
    }
    let is_orphan_swap =
        |name: &FileName| matches!(name, FileName::Swap(_, base) if !swaps.contains(base));
    let is_stray = |name: &FileName| {
        matches!(name, FileName::Cleaned(..) | FileName::Removed(..)) || is_orphan_swap(name)
    };
    let strays: Vec<FileName> = names.into_iter().filter(is_stray).collect();
    for name in &strays {
        cx.delete(location.file(*name))?;
    }
    if swaps.is_empty() && strays.is_empty() { Ok(()) } else { location.sync_partition_dir(cx) }
}

fn finish(
    location: LogLocation,
    base: Offset,
    names: &[FileName],
    cx: &mut Context<'_>,
) -> Result<(), StorageError> {
    let dir = location.partition_dir();
    let end = swap_end_offset(location, base, cx)?;
    let old_segments_exist = names.contains(&FileName::Segment(base));
    let was_completed = end.is_some() || !old_segments_exist;
    if was_completed {
        // The old segments cover the same offset range as the new segment.
        let is_old =
            |old: &Offset| *old >= base && end.is_none_or(|end| *old == base || *old < end);
        let old = names
            .iter()
            .filter_map(|name| name.segment_base())
            .filter(|old| end.is_some() && is_old(old));
        for old in old {
            Segment::new(dir, old, cx.wall()).delete(cx)?;
        }
        location.sync_partition_dir(cx)?;
        complete_swap(dir, base, cx)?;
    } else {
        // Delete the log file first. If the broker crashes after deleting the log file, the next
        // recovery deletes the orphaned index files.
        for part in SegmentFile::ALL.into_iter().rev() {
            cx.delete(location.file(FileName::Swap(part, base)))?;
        }
    }
    cx.emit(LogFact::SwapRecovered { partition: location.partition, base, was_completed });
    Ok(())
}

/// Returns the end offset of a `.swap` segment, or `None` if the segment is corrupt.
fn swap_end_offset(
    location: LogLocation,
    base: Offset,
    cx: &mut Context<'_>,
) -> Result<Option<Offset>, StorageError> {
    let file = location.file(FileName::Swap(SegmentFile::Batches, base));
    let length = cx.len(file).unwrap_or(0);
    let bytes = cx.read(file, 0, length)?;
    let mut end = base;
    for batch in batches_of(bytes) {
        let Ok(header) = batch.and_then(|batch| verify(&batch)) else { return Ok(None) };
        // The cleaner never writes overlapping batches, so an overlap indicates corruption.
        if header.base_offset < end {
            return Ok(None);
        }
        end = header.last_offset().next();
    }
    Ok(Some(end))
}
