//! The 61-byte header of a record batch.
//!
//! ```text
//!  0 base offset (8) · 8 length of what follows (4) · 12 leader epoch (4) · 16 magic (1) · 17 CRC32C of what follows (4)
//! 21 attributes (2) · 23 last offset delta (4) · 27 base timestamp (8) · 35 max timestamp (8)
//! 43 producer id (8) · 51 producer epoch (2) · 53 base sequence (4) · 57 number of records (4) · 61 records
//! ```
//!
//! The base offset and leader epoch come before the checksum, so the leader can set them without
//! recomputing the checksum.
//!
//! Source: `DefaultRecordBatch`; KIP-98.

use bytes::Buf;

use crate::config::TimestampType;
use crate::error::StorageError;
use crate::event::ProducerFacts;
use crate::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};
use crate::time::Timestamp;

/// The size of a batch header in bytes.
pub const HEADER_BYTES: usize = 61;

/// The length field counts the bytes from this position to the end of the batch.
const LOG_OVERHEAD: u32 = 12;
/// [`HEADER_BYTES`] as a `u32`, the type used for batch sizes.
pub(super) const HEADER_SIZE: u32 = 61;
/// The position of the checksum.
pub(super) const CRC_OFFSET: usize = 17;
/// The checksum covers all bytes from this position to the end of the batch.
pub(super) const ATTRIBUTES_OFFSET: usize = 21;
/// The magic byte of format v2, which is the only batch format since Kafka 4.0.
const MAGIC: i8 = 2;

/// The header of a record batch. Optional fields that are encoded as -1 decode to `None`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    /// The offset of the batch's original first record. Compaction may have removed that record.
    pub base_offset: Offset,
    /// The size of the batch in bytes, including the header.
    pub size: u32,
    /// The epoch of the leader that appended the batch, or `None` if the batch has not been
    /// appended yet.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The CRC32C checksum of all bytes after this field.
    pub crc: u32,
    pub attributes: Attributes,
    /// The last offset minus the base offset. Compaction does not change this value.
    pub last_offset_delta: u32,
    /// The base timestamp, from which each record's timestamp delta is measured. If the batch has a
    /// delete horizon, this field holds the horizon.
    pub base_timestamp: Timestamp,
    /// The largest timestamp in the batch. With LogAppendTime, every record has this timestamp.
    pub max_timestamp: Timestamp,
    /// The producer id, which is set for idempotent producers and in transaction markers.
    pub producer_id: Option<ProducerId>,
    pub producer_epoch: Option<ProducerEpoch>,
    /// The sequence number of the first record, or `None` in a transaction marker.
    pub base_sequence: Option<Sequence>,
    /// The number of records.
    pub count: u32,
}

impl BatchHeader {
    /// Decodes the header at the start of `bytes`, which does not need to contain the complete
    /// batch.
    ///
    /// Returns [`StorageError::Truncated`] if there are fewer than 61 bytes. Returns
    /// [`StorageError::Corrupt`] for an invalid field, such as a wrong magic byte, a negative
    /// length or an offset that is too large.
    #[inline]
    pub fn parse(bytes: &[u8]) -> Result<Self, StorageError> {
        let mut input = bytes.get(..HEADER_BYTES).ok_or(StorageError::Truncated("batch header"))?;
        let base_offset =
            non_negative_64(input.get_i64()).ok_or_else(|| corrupt("negative base offset"))?;
        let length = non_negative_32(input.get_i32()).ok_or_else(|| corrupt("negative length"))?;
        let leader_epoch = non_negative_32(input.get_i32()).map(LeaderEpoch);
        let magic = input.get_i8();
        if magic != MAGIC {
            return Err(corrupt(&format!("the magic byte is {magic}, but only 2 is supported")));
        }
        let crc = input.get_u32();
        let attributes = Attributes::parse(input.get_u16())?;
        let last_offset_delta = non_negative_32(input.get_i32())
            .ok_or_else(|| corrupt("negative last offset delta"))?;
        let base_timestamp = Timestamp(input.get_i64());
        let max_timestamp = Timestamp(input.get_i64());
        let producer_id = non_negative_64(input.get_i64()).map(ProducerId);
        let producer_epoch = u16::try_from(input.get_i16()).ok().map(ProducerEpoch);
        let base_sequence = non_negative_32(input.get_i32()).map(Sequence);
        let count = non_negative_32(input.get_i32())
            .ok_or_else(|| corrupt("negative number of records"))?;

        let size = length + LOG_OVERHEAD; // cannot overflow, because the encoded length has 31 bits
        if size < HEADER_SIZE {
            return Err(corrupt("the batch length is smaller than the header"));
        }
        // The offset that follows the batch's last record must also fit in Kafka's signed 64-bit
        // offset type.
        if base_offset
            .checked_add(u64::from(last_offset_delta))
            .is_none_or(|last| last >= i64::MAX.cast_unsigned())
        {
            return Err(corrupt("the last offset overflows"));
        }
        Ok(Self {
            base_offset: Offset(base_offset),
            size,
            leader_epoch,
            crc,
            attributes,
            last_offset_delta,
            base_timestamp,
            max_timestamp,
            producer_id,
            producer_epoch,
            base_sequence,
            count,
        })
    }

    /// Returns the offset of the batch's last record (inclusive).
    #[must_use]
    pub fn last_offset(&self) -> Offset {
        self.base_offset.plus(u64::from(self.last_offset_delta))
    }

    /// Returns the time after which the batch's tombstones may be removed, if a horizon has been
    /// set (KIP-534).
    #[must_use]
    pub fn delete_horizon(&self) -> Option<Timestamp> {
        self.attributes.has_delete_horizon().then_some(self.base_timestamp)
    }

    /// Returns the header with the delete horizon cleared, so that the next compaction sets a new
    /// horizon.
    #[must_use]
    pub fn without_delete_horizon(&self) -> Self {
        Self { attributes: self.attributes.with_delete_horizon(false), ..*self }
    }

    /// Returns the producer id, epoch and base sequence if all three are set, as they are in
    /// batches from an idempotent producer.
    #[must_use]
    pub fn producer(&self) -> Option<ProducerFacts> {
        Some(ProducerFacts {
            id: self.producer_id?,
            epoch: self.producer_epoch?,
            base_sequence: self.base_sequence?,
        })
    }

    /// Appends the 61-byte header without updating the checksum. Call [`write_checksum`] to compute
    /// the checksum after the records have been written.
    pub(super) fn put(&self, out: &mut Vec<u8>) {
        let length = self.size.saturating_sub(LOG_OVERHEAD);
        let wire_64 = |number: Option<u64>| number.map_or(-1, u64::cast_signed);
        let wire_32 = |number: Option<u32>| number.map_or(-1, u32::cast_signed);
        out.extend_from_slice(&self.base_offset.0.to_be_bytes());
        out.extend_from_slice(&length.to_be_bytes());
        out.extend_from_slice(&wire_32(self.leader_epoch.map(|epoch| epoch.0)).to_be_bytes());
        out.extend_from_slice(&MAGIC.to_be_bytes());
        out.extend_from_slice(&self.crc.to_be_bytes());
        out.extend_from_slice(&self.attributes.0.to_be_bytes());
        out.extend_from_slice(&self.last_offset_delta.to_be_bytes());
        out.extend_from_slice(&self.base_timestamp.0.to_be_bytes());
        out.extend_from_slice(&self.max_timestamp.0.to_be_bytes());
        out.extend_from_slice(&wire_64(self.producer_id.map(|id| id.0)).to_be_bytes());
        out.extend_from_slice(
            &self.producer_epoch.map_or(-1, |epoch| epoch.0.cast_signed()).to_be_bytes(),
        );
        out.extend_from_slice(
            &wire_32(self.base_sequence.map(|sequence| sequence.0)).to_be_bytes(),
        );
        out.extend_from_slice(&self.count.to_be_bytes());
    }
}

/// Computes the checksum of a complete batch, stores it in the header and returns it.
pub(super) fn write_checksum(batch: &mut [u8]) -> u32 {
    let crc = checksum(batch);
    overwrite(batch, CRC_OFFSET, &crc.to_be_bytes());
    crc
}

/// Computes the CRC32C of a complete batch, from the attributes field to the end.
pub(super) fn checksum(batch: &[u8]) -> u32 {
    crc32c::crc32c(batch.get(ATTRIBUTES_OFFSET..).unwrap_or_default())
}

/// Overwrites a field of the header.
pub(super) fn overwrite(batch: &mut [u8], position: usize, field: &[u8]) {
    batch
        .get_mut(position..position + field.len())
        .expect("every header field is within the first 61 bytes of the batch")
        .copy_from_slice(field);
}

/// The attribute bits of a batch. Bits 0-2 hold the compression type. The next four bits hold the
/// timestamp type, the transactional flag, the control flag and the delete horizon flag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attributes(u16);

impl Attributes {
    const COMPRESSION: u16 = 0b111;
    const LOG_APPEND_TIME: u16 = 1 << 3;
    const TRANSACTIONAL: u16 = 1 << 4;
    const CONTROL: u16 = 1 << 5;
    const DELETE_HORIZON: u16 = 1 << 6;

    pub(super) fn new(is_control: bool) -> Self {
        Self(if is_control { Self::CONTROL } else { 0 })
    }

    #[inline]
    fn parse(bits: u16) -> Result<Self, StorageError> {
        if bits & Self::COMPRESSION > 4 {
            return Err(corrupt("unknown compression"));
        }
        Ok(Self(bits))
    }

    #[must_use]
    pub(super) fn with_timestamp_type(self, timestamp_type: TimestampType) -> Self {
        match timestamp_type {
            TimestampType::CreateTime => Self(self.0 & !Self::LOG_APPEND_TIME),
            TimestampType::LogAppendTime => Self(self.0 | Self::LOG_APPEND_TIME),
        }
    }

    #[must_use]
    pub(super) fn transactional(self) -> Self {
        Self(self.0 | Self::TRANSACTIONAL)
    }

    #[must_use]
    pub fn with_compression(self, compression: Compression) -> Self {
        let bits = match compression {
            Compression::None => 0,
            Compression::Gzip => 1,
            Compression::Snappy => 2,
            Compression::Lz4 => 3,
            Compression::Zstd => 4,
        };
        Self((self.0 & !Self::COMPRESSION) | bits)
    }

    #[must_use]
    pub(super) fn with_delete_horizon(self, has_horizon: bool) -> Self {
        Self(if has_horizon {
            self.0 | Self::DELETE_HORIZON
        } else {
            self.0 & !Self::DELETE_HORIZON
        })
    }

    /// Returns the encoded attribute bits.
    #[must_use]
    pub fn bits(self) -> u16 {
        self.0
    }

    #[must_use]
    pub fn compression(self) -> Compression {
        match self.0 & Self::COMPRESSION {
            1 => Compression::Gzip,
            2 => Compression::Snappy,
            3 => Compression::Lz4,
            4 => Compression::Zstd,
            _ => Compression::None,
        }
    }

    #[must_use]
    pub fn timestamp_type(self) -> TimestampType {
        if self.0 & Self::LOG_APPEND_TIME == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        }
    }

    /// Returns whether the batch is part of a transaction (KIP-98).
    #[must_use]
    pub fn is_transactional(self) -> bool {
        self.0 & Self::TRANSACTIONAL != 0
    }

    /// Returns whether the batch contains a control record, which applications never receive (see
    /// [`super::control`]).
    #[must_use]
    pub fn is_control(self) -> bool {
        self.0 & Self::CONTROL != 0
    }

    /// Returns whether the base timestamp field holds a delete horizon (KIP-534).
    #[must_use]
    pub fn has_delete_horizon(self) -> bool {
        self.0 & Self::DELETE_HORIZON != 0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    /// Zstandard compression, which was added by KIP-110.
    Zstd,
}

#[cold]
pub(super) fn corrupt(reason: &str) -> StorageError {
    StorageError::Corrupt { what: "batch", why: reason.to_owned() }
}

fn non_negative_64(number: i64) -> Option<u64> {
    u64::try_from(number).ok()
}

fn non_negative_32(number: i32) -> Option<u32> {
    u32::try_from(number).ok()
}
/// Returns the base offset of a batch without decoding the rest, or `None` if there are fewer than
/// 8 bytes.
#[must_use]
pub fn base_offset_of(batch: &[u8]) -> Option<Offset> {
    let (first, _) = batch.split_first_chunk()?;
    Some(Offset(u64::from_be_bytes(*first)))
}
