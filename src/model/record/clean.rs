//! Compacts a single batch by removing some of its records. The log cleaner decides which records
//! to keep.
//!
//! Compaction preserves the batch's base offset, last offset, leader epoch, producer and sequence
//! number. The remaining records therefore keep their offsets, and the producer's next expected
//! sequence number does not change. A batch with no remaining records is either removed or kept as
//! an empty header.
//!
//! When a batch with a tombstone is first compacted, the batch gets a delete horizon (KIP-534). The
//! batch's tombstones may be removed once the delete horizon has passed. The horizon is stored in
//! the base timestamp field, and record timestamps become relative to the horizon.
//! [`with_delete_horizon`] sets the delete horizon of a transaction marker once all of the
//! transaction's records have been removed.
//!
//! Invariant: a retained record keeps its offset, timestamp, key, value and headers. A batch that
//! loses no records and gets no new horizon is unchanged byte for byte.
//!
//! Source: `MemoryRecords.filterTo`, `DefaultRecordBatch.writeEmptyHeader`; KIP-98, KIP-534.

use bytes::Bytes;

use super::builder::{finish, size_in_bytes};
use super::codec::{compress, decompress_batch};
use super::header::{Attributes, BatchHeader, Compression, HEADER_BYTES, HEADER_SIZE};
use super::wire::{RawRecord, RecordBody, each_record, put_record};
use crate::error::StorageError;
use crate::time::Timestamp;

pub use super::wire::RawRecord as SeenRecord;

/// The policy that decides whether compaction retains a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchRetention {
    /// The batch is always removed.
    Discard,
    /// The batch is removed if none of its records are retained.
    DropEmptied,
    /// The batch's header is kept even if none of its records are retained. The header is kept for
    /// the last batch of each producer and for the last batch of the compacted range.
    KeepEmptied,
}

/// The result of compacting a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CleanBatch {
    /// The compacted batch, or `None` if the batch was removed.
    pub bytes: Option<Bytes>,
    /// The number of records retained.
    pub kept: u32,
    /// The delete horizon, if this compaction set one.
    pub new_horizon: Option<Timestamp>,
}

/// Compacts a complete, verified batch, retaining the records for which `should_retain` returns
/// true. If the batch retains a tombstone and has no delete horizon yet, its delete horizon is set
/// to `horizon`. Pass `None` to set no horizon.
///
/// Returns [`StorageError::Corrupt`] or [`StorageError::Truncated`] if the records cannot be
/// decoded.
pub fn clean(
    header: &BatchHeader,
    batch: &Bytes,
    rule: BatchRetention,
    horizon: Option<Timestamp>,
    mut should_retain: impl FnMut(&SeenRecord<'_>) -> bool,
) -> Result<CleanBatch, StorageError> {
    if rule == BatchRetention::Discard {
        return Ok(CleanBatch { bytes: None, kept: 0, new_horizon: None });
    }
    let decompressed = decompress_batch(header, batch)?;
    let mut retained = Vec::new();
    each_record(header, &decompressed, |record| {
        if should_retain(&record) {
            retained.push(record);
        }
        Ok(())
    })?;
    let count = u32::try_from(retained.len()).expect("compaction never adds records");
    if count == 0 {
        // The empty header preserves the producer's last sequence number for duplicate detection.
        // The header also preserves the last offset of the compacted range, so that consumers can
        // advance past the removed offsets (`DefaultRecordBatch.writeEmptyHeader`).
        let bytes = (rule == BatchRetention::KeepEmptied).then(|| empty_batch(header));
        return Ok(CleanBatch { bytes, kept: 0, new_horizon: None });
    }
    let has_tombstone = retained.iter().any(|record| record.value.is_none());
    // Never change an existing horizon. If every compaction advanced the horizon, tombstones would
    // never be removed (KIP-534).
    let new_horizon = horizon.filter(|_| has_tombstone && !header.attributes.has_delete_horizon());
    // Reuse the bytes of an unchanged batch, because recompressing would take time and change the
    // checksum.
    let is_unchanged = count == header.count && new_horizon.is_none();
    let bytes = if is_unchanged { batch.clone() } else { rebuild(header, &retained, new_horizon) };
    Ok(CleanBatch { bytes: Some(bytes), kept: count, new_horizon })
}

/// Returns a copy of the complete batch with the given delete horizon.
///
/// Returns [`StorageError::Corrupt`] or [`StorageError::Truncated`] if the records cannot be
/// decoded.
pub fn with_delete_horizon(
    header: &BatchHeader,
    batch: &Bytes,
    horizon: Timestamp,
) -> Result<Bytes, StorageError> {
    let decompressed = decompress_batch(header, batch)?;
    let mut retained = Vec::new();
    each_record(header, &decompressed, |record| {
        retained.push(record);
        Ok(())
    })?;
    Ok(rebuild(header, &retained, Some(horizon)))
}

/// Re-encodes the batch with only the records in `retained`.
fn rebuild(old: &BatchHeader, retained: &[RawRecord<'_>], new_horizon: Option<Timestamp>) -> Bytes {
    // If there is no horizon, timestamps are relative to the first retained record.
    let horizon = new_horizon.or_else(|| old.delete_horizon());
    let first = retained.first().map_or(Timestamp::NONE, |record| record.timestamp);
    let base_timestamp = horizon.unwrap_or(first);
    let mut records = Vec::new();
    for record in retained {
        let offset_delta = record.offset.since(old.base_offset);
        let body = RecordBody {
            timestamp_delta: record.timestamp.0.saturating_sub(base_timestamp.0),
            offset_delta: i32::try_from(offset_delta)
                .expect("a batch spans fewer than 2^31 offsets"),
            key: record.key,
            value: record.value,
        };
        let headers: Vec<_> = record.headers().collect();
        put_record(body, &headers, &mut records);
    }
    let compression = old.attributes.compression();
    let mut bytes = vec![0; HEADER_BYTES];
    bytes.extend_from_slice(&compress(compression, &records));
    // With LogAppendTime, every record has the batch's timestamp, so the maximum does not change.
    let max_timestamp = retained.iter().map(|record| record.timestamp).max();
    let header = BatchHeader {
        size: size_in_bytes(&bytes),
        attributes: old.attributes.with_delete_horizon(horizon.is_some()),
        base_timestamp,
        max_timestamp: max_timestamp.unwrap_or(old.max_timestamp),
        count: u32::try_from(retained.len()).expect("compaction never adds records"),
        ..*old
    };
    finish(&header, bytes)
}

/// Returns an empty batch with the same offsets, leader epoch, producer and sequence number.
fn empty_batch(old: &BatchHeader) -> Bytes {
    let attributes: Attributes =
        old.attributes.with_compression(Compression::None).with_delete_horizon(false);
    let header = BatchHeader {
        size: HEADER_SIZE,
        attributes,
        base_timestamp: Timestamp::NONE,
        count: 0,
        ..*old
    };
    finish(&header, vec![0; HEADER_BYTES])
}
