//! Persists the offset up to which the controller's events have been emitted, so that no events are
//! lost in a crash.
//!
//! The controller writes a decision to the metadata log before it emits the decision's trace
//! events. If the controller crashed before emitting the events, the cluster would act on a
//! decision that is missing from the trace. To detect missing events, the controller uses a file to
//! store the log offset up to which events have been emitted. The controller appends to that file
//! after emitting a decision's events and before any other process learns of the decision. The file
//! is never flushed, so the most recent events may be emitted again after a power failure. Such
//! duplicates are harmless. Standby controllers also update the file, because the events are
//! emitted before followers learn of a commit.
//!
//! Kafka differs: Kafka does not emit trace events, so its controller has no equivalent file.

use bytes::Bytes;

use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{LogDirectory, Offset};

const FILE: FilePath =
    FilePath { folder: DirectoryPath::Root(LogDirectory::FIRST), name: FileName::FactsEmitted };
const ENTRY_BYTES: u64 = 8;

/// Reads the stored offset below which all events have been emitted.
pub(super) fn read(cx: &mut Context<'_>) -> Result<Offset, StorageError> {
    // A crash may have left the last entry incomplete.
    let complete_entries = cx.len(FILE).unwrap_or(0) / ENTRY_BYTES;
    let Some(last) = complete_entries.checked_sub(1) else { return Ok(Offset::ZERO) };
    let bytes = cx.read(FILE, last * ENTRY_BYTES, ENTRY_BYTES)?;
    Ok(Offset(u64::from_le_bytes(
        bytes.as_ref().try_into().map_err(|_| StorageError::Truncated("emitted facts"))?,
    )))
}

/// Recreates the file, because the old file may end with a torn write.
pub(super) fn recreate(end: Offset, cx: &mut Context<'_>) -> Result<(), StorageError> {
    cx.delete(FILE)?;
    write(end, cx)
}

/// Notes that the events for all offsets below `end` have been emitted.
pub(super) fn write(end: Offset, cx: &mut Context<'_>) -> Result<(), StorageError> {
    cx.append(FILE, Bytes::copy_from_slice(&end.0.to_le_bytes())).map(|_| ())
}
