//! Sets the fields that a leader assigns when it appends a batch: the base offset, the leader epoch
//! and, with LogAppendTime, the timestamp.
//!
//! Invariant: the encoded records never change. The checksum changes only if a field that it covers
//! changes.
//!
//! Source: `LogValidator`, `DefaultRecordBatch.setMaxTimestamp`.

use bytes::Bytes;

use super::header::{BatchHeader, overwrite, write_checksum};
use crate::config::TimestampType;
use crate::event::ProducerFacts;
use crate::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdentity};
use crate::time::Timestamp;

/// The header fields that a leader assigns to a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    pub base_offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub timestamp_type: TimestampType,
    /// The largest timestamp in the batch. With LogAppendTime, every record has this timestamp.
    pub max_timestamp: Timestamp,
}

/// Returns a copy of the batch with a new base offset and leader epoch. If `log_append_time` is
/// given, it becomes the timestamp of every record. `batch` must be a complete, verified batch, and
/// is copied only once.
#[must_use]
pub fn restamp(
    batch: &Bytes,
    base_offset: Offset,
    leader_epoch: LeaderEpoch,
    log_append_time: Option<Timestamp>,
) -> Bytes {
    let header = BatchHeader::parse(batch).expect("only verified batches are restamped");
    let (timestamp_type, max_timestamp) = match log_append_time {
        Some(now) => (TimestampType::LogAppendTime, now),
        None => (header.attributes.timestamp_type(), header.max_timestamp),
    };
    stamp(&header, batch, Stamp { base_offset, leader_epoch, timestamp_type, max_timestamp }).1
}

// ANCHOR: stamp
/// Applies the fields in `new` to a copy of the batch, and returns the new header and the copy.
#[must_use]
pub fn stamp(header: &BatchHeader, batch: &[u8], new: Stamp) -> (BatchHeader, Bytes) {
    let mut bytes = batch.to_vec();
    let mut stamped = BatchHeader {
        base_offset: new.base_offset,
        leader_epoch: Some(new.leader_epoch),
        attributes: header.attributes.with_timestamp_type(new.timestamp_type),
        max_timestamp: new.max_timestamp,
        ..*header
    };
    overwrite(&mut bytes, 0, &new.base_offset.0.to_be_bytes());
    overwrite(&mut bytes, 12, &new.leader_epoch.0.to_be_bytes());
    // Of the fields that the leader sets, the checksum covers only the attributes and the maximum
    // timestamp. With CreateTime, the leader leaves both fields unchanged, so the producer's
    // checksum stays valid.
    if stamped.attributes != header.attributes || stamped.max_timestamp != header.max_timestamp {
        overwrite(&mut bytes, 21, &stamped.attributes.bits().to_be_bytes());
        overwrite(&mut bytes, 35, &new.max_timestamp.0.to_be_bytes());
        stamped.crc = write_checksum(&mut bytes);
    }
    (stamped, Bytes::from(bytes))
}
// ANCHOR_END: stamp

/// Returns a copy of the batch with the producer id, epoch and base sequence set (KIP-98).
#[must_use]
pub fn stamp_producer(batch: &[u8], producer: ProducerFacts, is_transactional: bool) -> Bytes {
    let sequence = producer.base_sequence.0.to_be_bytes();
    with_producer(batch, (producer.id, producer.epoch), sequence, is_transactional)
}

/// Marks a coordinator's batch, such as a transaction marker or an offset commit, as part of a
/// producer's transaction. The batch has no sequence number.
#[must_use]
pub fn stamp_transactional(batch: &[u8], producer: ProducerIdentity) -> Bytes {
    with_producer(batch, (producer.id, producer.epoch), (-1_i32).to_be_bytes(), true)
}

fn with_producer(
    batch: &[u8],
    (id, epoch): (ProducerId, ProducerEpoch),
    sequence: [u8; 4],
    is_transactional: bool,
) -> Bytes {
    let header = BatchHeader::parse(batch).expect("a newly built batch has a valid header");
    let mut bytes = batch.to_vec();
    if is_transactional {
        overwrite(&mut bytes, 21, &header.attributes.transactional().bits().to_be_bytes());
    }
    overwrite(&mut bytes, 43, &id.0.to_be_bytes());
    overwrite(&mut bytes, 51, &epoch.0.to_be_bytes());
    overwrite(&mut bytes, 53, &sequence);
    write_checksum(&mut bytes);
    Bytes::from(bytes)
}
