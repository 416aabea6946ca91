//! Validates a batch and determines its timestamps before the leader appends it.
//!
//! The leader checks the batch's size, checksum, offsets, keys and timestamps. A compressed batch
//! is decompressed for validation but stored as it was received (`compression.type = producer`).
//!
//! Invariant: every consumer can decode a batch that passes validation, and an invalid batch leaves
//! the log unchanged.
//!
//! Source: `LogValidator`, `UnifiedLog.analyzeAndValidateRecords`; KIP-32 and KIP-937 (timestamps).

use bytes::Bytes;

use tribunal_model::config::{TimestampType, TopicConfig};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::record::{BatchHeader, decompress_batch, each_record, verify_body};
use tribunal_model::time::{Duration, Timestamp};

/// The origin of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The batch comes from a producer.
    Client,
    /// The batch comes from the active controller and is for the metadata log. Control records are
    /// allowed, and sizes and timestamps are not checked.
    RaftLeader,
}

/// A batch that has passed validation.
#[derive(Clone, Copy, Debug)]
pub(super) struct ValidatedBatch {
    /// The batch header as it was received.
    pub header: BatchHeader,
    /// The timestamp type to store in the batch.
    pub timestamp_type: TimestampType,
    /// The maximum timestamp to store in the batch.
    pub max_timestamp: Timestamp,
}

/// Validates one batch against the topic configuration and the leader's wall clock.
///
/// Returns one of these errors if the batch is invalid:
///
/// * `MESSAGE_TOO_LARGE` if the batch exceeds `max.message.bytes`.
/// * `CORRUPT_MESSAGE` if the header or the checksum is invalid.
/// * `INVALID_RECORD` if the records, offsets or attributes are not valid for a client, or if a
///   record for a compacted topic has no key.
/// * `INVALID_TIMESTAMP` if a `CreateTime` timestamp is further from the clock than the topic
///   allows. This error takes precedence over another record's missing key.
pub(super) fn validate(
    batch: &Bytes,
    config: &TopicConfig,
    origin: Origin,
    cx: &Context<'_>,
) -> Result<ValidatedBatch, ErrorCode> {
    let header = BatchHeader::parse(batch).map_err(|_| ErrorCode::CorruptMessage)?;
    if origin == Origin::Client && header.size > config.max_message_bytes {
        return Err(ErrorCode::MessageTooLarge);
    }
    verify_body(&header, batch).map_err(|_| ErrorCode::CorruptMessage)?;
    // A producer numbers the records in a batch consecutively from 0, and the leader computes each
    // record's offset by adding that number to the log end offset (`LogValidator.validateBatch`).
    if header.base_offset.0 != 0
        || header.count == 0
        || header.count - 1 != header.last_offset_delta
    {
        return Err(ErrorCode::InvalidRecord);
    }
    // Only coordinators and leaders may write control records. Otherwise a client could end another
    // client's transaction.
    if origin == Origin::Client && header.attributes.is_control() {
        return Err(ErrorCode::InvalidRecord);
    }
    let max_timestamp = check_records(&header, batch, config, origin, cx)?;
    Ok(match config.message_timestamp_type {
        // Every record gets the leader's current time, so that time is also the maximum timestamp.
        TimestampType::LogAppendTime => ValidatedBatch {
            header,
            timestamp_type: TimestampType::LogAppendTime,
            max_timestamp: cx.wall(),
        },
        TimestampType::CreateTime => {
            ValidatedBatch { header, timestamp_type: TimestampType::CreateTime, max_timestamp }
        }
    })
}

/// Validates the records in a batch and returns their largest timestamp.
fn check_records(
    header: &BatchHeader,
    batch: &Bytes,
    config: &TopicConfig,
    origin: Origin,
    cx: &Context<'_>,
) -> Result<Timestamp, ErrorCode> {
    let now = cx.wall();
    let unpacked = decompress_batch(header, batch).map_err(|_| ErrorCode::CorruptMessage)?;
    let requires_keys = origin == Origin::Client && config.cleanup_policy.compact;
    let checks_timestamps =
        origin == Origin::Client && config.message_timestamp_type == TimestampType::CreateTime;
    let (mut has_valid_timestamps, mut has_keys) = (true, true);
    let mut max_timestamp = Timestamp::NONE;
    let read = each_record(header, &unpacked, |record| {
        // Compaction is based on keys, so the cleaner would remove a record that has no key.
        // Kafka does not check the timestamp of such a record (`LogValidator.validateRecord`).
        if requires_keys && record.key.is_none() {
            has_keys = false;
        } else if checks_timestamps {
            has_valid_timestamps &= is_timestamp_in_range(record.timestamp, now, config);
        }
        max_timestamp = max_timestamp.max(record.timestamp);
        Ok(())
    });
    match read {
        // One invalid timestamp determines the batch's error (`LogValidator.processRecordErrors`).
        Ok(()) if !has_valid_timestamps => Err(ErrorCode::InvalidTimestamp),
        // If every record was read, the batch has no offset gaps: its offsets are increasing, and
        // it has one record per offset.
        Ok(()) if !has_keys => Err(ErrorCode::InvalidRecord),
        Ok(()) => Ok(max_timestamp),
        Err(_) => Err(ErrorCode::InvalidRecord),
    }
}

// ANCHOR: timestamp-guard
/// Returns whether a `CreateTime` timestamp differs from the leader's clock by no more than the
/// topic allows. A record without a timestamp always passes.
fn is_timestamp_in_range(timestamp: Timestamp, now: Timestamp, config: &TopicConfig) -> bool {
    let behind = now.0.saturating_sub(timestamp.0);
    timestamp == Timestamp::NONE
        || (is_within(behind, config.message_timestamp_before_max)
            && is_within(behind.saturating_neg(), config.message_timestamp_after_max))
}

fn is_within(distance_ms: i64, limit: Duration) -> bool {
    limit == Duration::MAX || u64::try_from(distance_ms).unwrap_or(0) <= limit.as_millis()
}
// ANCHOR_END: timestamp-guard
