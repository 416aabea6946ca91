//! The encoding of a single record within a batch.
//!
//! ```text
//! length · attributes (1, unused) · timestamp delta · offset delta · key · value · number of headers · headers
//! ```
//!
//! Lengths and deltas are varints. The key, the value and each header value are prefixed with their
//! length, which is -1 for null.
//!
//! Invariant: decoding neither copies nor allocates.
//!
//! Source: `DefaultRecord`.

use super::header::{BatchHeader, HEADER_BYTES, corrupt};
use super::varint::{put_varint, put_varlong, size_of_varlong, take_varint, take_varlong};
use crate::config::TimestampType;
use crate::error::StorageError;
use crate::ids::Offset;
use crate::time::Timestamp;

/// A decoded record that borrows from its batch.
#[derive(Clone, Copy, Debug)]
pub struct RawRecord<'a> {
    pub offset: Offset,
    /// The producer's timestamp, or the batch's timestamp if the batch uses LogAppendTime.
    pub timestamp: Timestamp,
    /// The producer's timestamp, which remains in the encoded record even with LogAppendTime.
    pub create_time: Timestamp,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    pub header_count: u32,
    /// The encoded headers, which have already been validated.
    headers: &'a [u8],
}

impl<'a> RawRecord<'a> {
    /// Returns the record's headers in order. The headers were validated when the record was
    /// decoded.
    pub fn headers(self) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> {
        let mut rest = self.headers;
        (0..self.header_count).map_while(move |_| take_header(&mut rest).ok())
    }
}

/// Decodes the records of an uncompressed batch and calls `visit` on each record in order.
///
/// Returns the first error from `visit`, if any. Returns [`StorageError::Corrupt`] or
/// [`StorageError::Truncated`] unless the batch contains exactly `header.count` records with
/// increasing offsets within the header's offset range.
pub fn each_record<'a>(
    header: &BatchHeader,
    batch: &'a [u8],
    mut visit: impl FnMut(RawRecord<'a>) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let mut rest = batch.get(HEADER_BYTES..).ok_or(StorageError::Truncated("batch"))?;
    let mut next_delta = 0;
    for _ in 0..header.count {
        let record = take_record(header, &mut rest)?;
        let delta = record.offset.since(header.base_offset);
        // Offset gaps are valid, because compaction creates them.
        if delta < next_delta {
            return Err(corrupt("the record offsets do not increase"));
        }
        next_delta = delta + 1;
        visit(record)?;
    }
    if !rest.is_empty() {
        return Err(corrupt("unexpected bytes follow the last record"));
    }
    Ok(())
}

#[inline(always)]
fn take_record<'a>(
    header: &BatchHeader,
    input: &mut &'a [u8],
) -> Result<RawRecord<'a>, StorageError> {
    let mut body = take_sized(input)?.ok_or_else(|| corrupt("a record has a negative length"))?;
    let (_unused_attributes, rest) = body.split_first().ok_or(StorageError::Truncated("record"))?;
    body = rest;
    let timestamp_delta = take_varlong(&mut body)?;
    let offset_delta = u32::try_from(take_varint(&mut body)?)
        .ok()
        .filter(|delta| *delta <= header.last_offset_delta);
    let offset_delta =
        offset_delta.ok_or_else(|| corrupt("a record offset is outside its batch"))?;
    let key = take_sized(&mut body)?;
    let value = take_sized(&mut body)?;
    let header_count = u32::try_from(take_varint(&mut body)?)
        .map_err(|_| corrupt("a record has a negative header count"))?;
    let headers = body;
    for _ in 0..header_count {
        take_header(&mut body)?;
    }
    if !body.is_empty() {
        return Err(corrupt("a record is longer than its fields"));
    }
    let create_time = header.base_timestamp.0.checked_add(timestamp_delta).map(Timestamp);
    let create_time = create_time.ok_or_else(|| corrupt("a record timestamp overflows"))?;
    // With LogAppendTime, the leader sets one header field instead of re-encoding every record
    // (KIP-32).
    let timestamp = match header.attributes.timestamp_type() {
        TimestampType::LogAppendTime => header.max_timestamp,
        TimestampType::CreateTime => create_time,
    };
    let offset = header.base_offset.plus(u64::from(offset_delta));
    Ok(RawRecord { offset, timestamp, create_time, key, value, header_count, headers })
}

fn take_header<'a>(input: &mut &'a [u8]) -> Result<(&'a [u8], Option<&'a [u8]>), StorageError> {
    let key = take_sized(input)?.ok_or_else(|| corrupt("a record header has no key"))?;
    Ok((key, take_sized(input)?))
}

/// Reads a length-prefixed byte string and advances `input`. A negative length means null.
#[inline(always)]
fn take_sized<'a>(input: &mut &'a [u8]) -> Result<Option<&'a [u8]>, StorageError> {
    let Ok(count) = usize::try_from(take_varint(input)?) else { return Ok(None) };
    let Some((head, tail)) = input.split_at_checked(count) else {
        return Err(StorageError::Truncated("record"));
    };
    *input = tail;
    Ok(Some(head))
}

/// The fields of a record to be encoded, excluding its headers.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordBody<'a> {
    /// The record's timestamp minus the batch's base timestamp, in milliseconds.
    pub timestamp_delta: i64,
    /// The record's offset minus the batch's base offset.
    pub offset_delta: i32,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
}

/// Encodes a record and appends it to `out`.
pub(super) fn put_record<K: AsRef<[u8]>, V: AsRef<[u8]>>(
    body: RecordBody<'_>,
    headers: &[(K, Option<V>)],
    out: &mut Vec<u8>,
) {
    put_varint(wire_length(size_of_body(body, headers)), out);
    out.push(0);
    put_varlong(body.timestamp_delta, out);
    put_varint(body.offset_delta, out);
    put_sized(body.key, out);
    put_sized(body.value, out);
    put_varint(wire_length(headers.len()), out);
    for (key, value) in headers {
        put_sized(Some(key.as_ref()), out);
        put_sized(value.as_ref().map(AsRef::as_ref), out);
    }
}

/// Returns the number of bytes that [`put_record`] would append.
pub(super) fn size_of_record<K: AsRef<[u8]>, V: AsRef<[u8]>>(
    body: RecordBody<'_>,
    headers: &[(K, Option<V>)],
) -> usize {
    let size = size_of_body(body, headers);
    size_of_length(size) + size
}

fn size_of_body<K: AsRef<[u8]>, V: AsRef<[u8]>>(
    body: RecordBody<'_>,
    headers: &[(K, Option<V>)],
) -> usize {
    let RecordBody { timestamp_delta, offset_delta, key, value } = body;
    let header_size = |(key, value): &(K, Option<V>)| {
        size_of_sized(Some(key.as_ref())) + size_of_sized(value.as_ref().map(AsRef::as_ref))
    };
    1 + size_of_varlong(timestamp_delta)
        + size_of_varlong(i64::from(offset_delta))
        + size_of_sized(key)
        + size_of_sized(value)
        + size_of_length(headers.len())
        + headers.iter().map(header_size).sum::<usize>()
}

fn put_sized(part: Option<&[u8]>, out: &mut Vec<u8>) {
    match part {
        Some(bytes) => {
            put_varint(wire_length(bytes.len()), out);
            out.extend_from_slice(bytes);
        }
        None => put_varint(-1, out),
    }
}

fn size_of_sized(part: Option<&[u8]>) -> usize {
    part.map_or(1, |bytes| size_of_length(bytes.len()) + bytes.len())
}

fn size_of_length(length: usize) -> usize {
    size_of_varlong(i64::from(wire_length(length)))
}

fn wire_length(length: usize) -> i32 {
    i32::try_from(length).expect("the 100 MB request limit keeps lengths far below 2 GiB")
}
