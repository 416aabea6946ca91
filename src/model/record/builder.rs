//! Encodes record batches. Producers append records to a [`BatchBuilder`] one at a time, and
//! [`encode`] writes a batch with explicit header fields.
//!
//! Invariant: decoding a batch returns exactly the records that were appended.
//!
//! Source: `MemoryRecordsBuilder`.

use bytes::Bytes;

use super::batch::Record;
use super::codec::compress;
use super::header::{
    Attributes, BatchHeader, Compression, HEADER_BYTES, HEADER_SIZE, overwrite, write_checksum,
};
use super::wire::{RecordBody, put_record, size_of_record};
use crate::ids::Offset;
use crate::time::Timestamp;

/// The headers of a record, as supplied by an application.
type Headers = [(String, Option<Bytes>)];

/// A builder for an uncompressed batch with base offset 0, no leader epoch and no producer id.
#[derive(Clone, Debug)]
pub struct BatchBuilder {
    /// Space for the header, followed by the records appended so far.
    bytes: Vec<u8>,
    attributes: Attributes,
    base_timestamp: Timestamp,
    max_timestamp: Timestamp,
    count: i32,
}

impl BatchBuilder {
    /// Creates an empty batch whose base timestamp is `first_timestamp`.
    #[must_use]
    pub fn new(first_timestamp: Timestamp) -> Self {
        Self::with_attributes(first_timestamp, Attributes::new(false))
    }

    /// Creates an empty control batch (see [`super::control`]).
    pub(super) fn control(timestamp: Timestamp) -> Self {
        Self::with_attributes(timestamp, Attributes::new(true))
    }

    fn with_attributes(first_timestamp: Timestamp, attributes: Attributes) -> Self {
        // Leave room for a small record, so that the first append does not have to reallocate.
        let mut bytes = Vec::with_capacity(4 * HEADER_BYTES);
        bytes.resize(HEADER_BYTES, 0);
        Self {
            bytes,
            attributes,
            base_timestamp: first_timestamp,
            max_timestamp: Timestamp::NONE,
            count: 0,
        }
    }

    /// Appends a record. The record's offset equals the number of records already in the batch.
    pub fn append(
        &mut self,
        timestamp: Timestamp,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &Headers,
    ) {
        put_record(self.body(timestamp, key, value), headers, &mut self.bytes);
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.count += 1;
    }

    /// Returns the current size of the batch in bytes, including the header.
    #[must_use]
    pub fn estimated_size(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the size in bytes that the batch would have after appending the given record.
    #[must_use]
    pub fn size_with(
        &self,
        timestamp: Timestamp,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &Headers,
    ) -> usize {
        self.bytes.len() + size_of_record(self.body(timestamp, key, value), headers)
    }

    #[must_use]
    pub fn count(&self) -> u32 {
        self.count.cast_unsigned()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the encoded batch.
    ///
    /// # Panics
    ///
    /// Panics if the batch is empty.
    #[must_use]
    pub fn build(self) -> Bytes {
        assert!(!self.is_empty(), "a batch must contain at least one record");
        let header = BatchHeader {
            base_offset: Offset::ZERO,
            size: size_in_bytes(&self.bytes),
            leader_epoch: None,
            crc: 0,
            attributes: self.attributes,
            last_offset_delta: self.count() - 1,
            base_timestamp: self.base_timestamp,
            max_timestamp: self.max_timestamp,
            producer_id: None,
            producer_epoch: None,
            base_sequence: None,
            count: self.count(),
        };
        finish(&header, self.bytes)
    }

    fn body<'a>(
        &self,
        timestamp: Timestamp,
        key: Option<&'a [u8]>,
        value: Option<&'a [u8]>,
    ) -> RecordBody<'a> {
        // An application can supply any timestamp, so the delta saturates instead of overflowing.
        let timestamp_delta = timestamp.0.saturating_sub(self.base_timestamp.0);
        RecordBody { timestamp_delta, offset_delta: self.count, key, value }
    }
}

/// Encodes a batch from a header and records, using the compression type in the header's
/// attributes. The batch's size and checksum are computed from the encoded bytes.
///
/// The record offsets must be within the header's offset range. Each record is encoded with the
/// producer's timestamp. With LogAppendTime, consumers use the header's timestamp instead.
#[must_use]
pub fn encode(header: &BatchHeader, records: &[Record]) -> Bytes {
    let mut bytes = vec![0; HEADER_BYTES];
    for record in records {
        let offset_delta = i32::try_from(record.offset.since(header.base_offset))
            .expect("a batch spans fewer than 2^31 offsets");
        let body = RecordBody {
            timestamp_delta: record.timestamp.0.saturating_sub(header.base_timestamp.0),
            offset_delta,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
        };
        put_record(body, &record.headers, &mut bytes);
    }
    // Only the records are compressed, so that brokers can read the header without decompressing
    // the batch.
    let compression = header.attributes.compression();
    if compression != Compression::None {
        let compressed = compress(compression, bytes.get(HEADER_BYTES..).unwrap_or_default());
        bytes.truncate(HEADER_BYTES);
        bytes.extend_from_slice(&compressed);
    }
    let header = BatchHeader { size: size_in_bytes(&bytes), ..*header };
    finish(&header, bytes)
}

/// Writes the header into the space reserved at the start of `bytes` and computes the checksum.
pub(super) fn finish(header: &BatchHeader, mut bytes: Vec<u8>) -> Bytes {
    let mut header_bytes = Vec::with_capacity(HEADER_BYTES);
    header.put(&mut header_bytes);
    assert_eq!(header_bytes.len(), HEADER_BYTES, "a batch header is 61 bytes long");
    assert!(header.size >= HEADER_SIZE, "a batch is at least as long as its header");
    overwrite(&mut bytes, 0, &header_bytes);
    // Compute the checksum last, because it covers most of the header.
    write_checksum(&mut bytes);
    Bytes::from(bytes)
}

pub(super) fn size_in_bytes(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("the 100 MB request limit keeps batches far below 2 GiB")
}
