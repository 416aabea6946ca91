//! Reads the metadata records between two offsets of a log.
//!
//! Invariant: every record in the range is returned exactly once and in order, except for the
//! quorum's control records.

use bytes::Bytes;

use super::to_storage_error;
use crate::log::PartitionLog;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::ids::Offset;
use tribunal_model::record::{decompress_batch, each_record};

/// The maximum number of bytes per read.
const READ_BYTES: u32 = 1 << 20;

/// Returns the metadata records in `from..end` with their offsets. The range must be within the
/// log. Returns an error if the disk fails, or [`StorageError::Corrupt`] if a batch is corrupt.
pub(super) fn metadata_records(
    log: &PartitionLog,
    from: Offset,
    end: Offset,
    cx: &mut Context<'_>,
) -> Result<Vec<(Offset, Bytes)>, StorageError> {
    assert!(end <= log.end_offset(), "a read must not extend beyond the log end offset");
    let mut read = Vec::new();
    let mut next = from;
    while next < end {
        let batches =
            log.read(next, end, READ_BYTES, cx).map_err(|code| to_storage_error(log, code))?;
        let before = next;
        for bytes in batches {
            let header = cx.verify_batch(&bytes)?;
            let decompressed = decompress_batch(&header, &bytes)?;
            each_record(&header, &decompressed, |record| {
                // The quorum's control records occupy offsets but contain no cluster metadata.
                if !header.attributes.is_control() && (from..end).contains(&record.offset) {
                    let value = record.value.map(|value| decompressed.slice_ref(value));
                    read.push((record.offset, value.unwrap_or_default()));
                }
                Ok(())
            })?;
            next = next.max(header.last_offset().next());
        }
        // The read made no progress, so records below the log end offset are missing.
        if next == before {
            return Err(StorageError::Truncated("metadata log"));
        }
    }
    Ok(read)
}
