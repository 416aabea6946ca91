//! Decodes a complete batch into its header and records. The records are slices of the batch's
//! bytes.

use bytes::Bytes;

use super::codec::decompress_batch;
use super::digest::digest;
use super::header::{BatchHeader, checksum, corrupt};
use super::wire::each_record;
use crate::error::StorageError;
use crate::event::{BatchFacts, RecordFacts};
use crate::ids::Offset;
use crate::time::Timestamp;

/// A decoded record. The key, value and headers are slices of the batch's bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub offset: Offset,
    /// The producer's timestamp, or the leader's timestamp if the batch uses LogAppendTime.
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    /// The record value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The record headers, in order. Header keys may repeat.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

/// A batch with a valid checksum and valid records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordBatch {
    pub header: BatchHeader,
    /// The records, in offset order.
    pub records: Vec<Record>,
    /// The encoded batch.
    pub bytes: Bytes,
}

impl RecordBatch {
    /// Decodes one complete batch without copying it.
    ///
    /// Returns [`StorageError::Truncated`] if the batch is incomplete. Returns
    /// [`StorageError::Corrupt`] if the checksum is wrong, the size does not match `bytes`, or the
    /// records do not match the header.
    pub fn decode(bytes: Bytes) -> Result<Self, StorageError> {
        let header = verify(&bytes)?;
        let decompressed = decompress_batch(&header, &bytes)?;
        let mut records = Vec::with_capacity(capacity_hint(&header, &decompressed));
        each_record(&header, &decompressed, |raw| {
            let to_bytes = |part: &[u8]| decompressed.slice_ref(part);
            let headers =
                raw.headers().map(|(key, value)| (to_bytes(key), value.map(to_bytes))).collect();
            let (key, value) = (raw.key.map(to_bytes), raw.value.map(to_bytes));
            records.push(Record {
                offset: raw.offset,
                timestamp: raw.timestamp,
                key,
                value,
                headers,
            });
            Ok(())
        })?;
        drop(decompressed);
        Ok(Self { header, records, bytes })
    }

    /// Returns the producer's timestamp for each record. These timestamps remain in the encoded
    /// batch even with LogAppendTime.
    #[must_use]
    pub fn create_times(&self) -> Vec<Timestamp> {
        let mut times = Vec::with_capacity(self.records.len());
        if !self.records.is_empty() {
            let decompressed = decompress_batch(&self.header, &self.bytes);
            let result = decompressed.and_then(|decompressed| {
                each_record(&self.header, &decompressed, |raw| {
                    times.push(raw.create_time);
                    Ok(())
                })
            });
            assert_eq!(result, Ok(()), "the batch was already decoded successfully");
        }
        times
    }

    /// Returns a summary of the batch for events. If the batch has not been appended yet, its
    /// leader epoch is reported as 0.
    #[must_use]
    pub fn facts(&self) -> BatchFacts {
        let record_facts = |record: &Record| RecordFacts {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.clone(),
            is_tombstone: record.value.is_none(),
            digest: digest(record.key.as_deref(), record.value.as_deref()),
        };
        with_records(&self.header, self.records.iter().map(record_facts).collect())
    }
}

/// Decodes just enough of a verified batch to describe it in an event.
///
/// Returns the same errors as [`RecordBatch::decode`], but does not verify the checksum.
pub fn facts_of(header: &BatchHeader, bytes: &Bytes) -> Result<BatchFacts, StorageError> {
    let decompressed = decompress_batch(header, bytes)?;
    let mut records = Vec::with_capacity(capacity_hint(header, &decompressed));
    each_record(header, &decompressed, |raw| {
        records.push(RecordFacts {
            offset: raw.offset,
            timestamp: raw.timestamp,
            key: raw.key.map(|key| decompressed.slice_ref(key)),
            is_tombstone: raw.value.is_none(),
            digest: digest(raw.key, raw.value),
        });
        Ok(())
    })?;
    Ok(with_records(header, records))
}

/// Decodes the header of a complete batch and verifies the size and checksum. Fails with
/// [`StorageError::Truncated`] or [`StorageError::Corrupt`].
pub fn verify(bytes: &[u8]) -> Result<BatchHeader, StorageError> {
    let header = BatchHeader::parse(bytes)?;
    verify_body(&header, bytes)?;
    Ok(header)
}

/// Verifies the size and checksum of a complete batch against its header. Fails with
/// [`StorageError::Truncated`] or [`StorageError::Corrupt`].
pub fn verify_body(header: &BatchHeader, bytes: &[u8]) -> Result<(), StorageError> {
    let size = u64::from(header.size);
    match u64::try_from(bytes.len()) {
        Ok(length) if length < size => Err(StorageError::Truncated("batch")),
        Ok(length) if length > size => Err(corrupt("the batch is longer than its length field")),
        _ if checksum(bytes) != header.crc => Err(corrupt("the checksum does not match")),
        _ => Ok(()),
    }
}

/// Splits bytes into complete batches, decoding only the headers. The iterator ends after the first
/// error.
pub fn batches_of(bytes: Bytes) -> impl Iterator<Item = Result<Bytes, StorageError>> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let size = BatchHeader::parse(&rest).and_then(|header| {
            let size = usize::try_from(header.size).map_err(|_| corrupt("larger than memory"))?;
            if size <= rest.len() { Ok(size) } else { Err(StorageError::Truncated("batch")) }
        });
        // After an error, the start of the next batch is unknown.
        Some(size.map(|size| rest.split_to(size)).inspect_err(|_| rest.clear()))
    })
}

/// Builds the event summary of a batch from its header and records.
pub fn with_records(header: &BatchHeader, records: Vec<RecordFacts>) -> BatchFacts {
    BatchFacts {
        base: header.base_offset,
        last: header.last_offset(),
        leader_epoch: header.leader_epoch.unwrap_or_default(),
        crc: header.crc,
        size: header.size,
        producer: header.producer(),
        records,
    }
}

/// Returns the number of records to preallocate. The count in the header is capped at the number of
/// records that fit in `bytes`, given a minimum record size of 7 bytes.
fn capacity_hint(header: &BatchHeader, bytes: &[u8]) -> usize {
    usize::try_from(header.count).unwrap_or(usize::MAX).min(bytes.len() / 7)
}
