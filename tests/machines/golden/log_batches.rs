//! Builds the record batches that log scripts append.

use bytes::Bytes;
use tribunal::ids::{ProducerEpoch, ProducerId, Sequence};
use tribunal::record::control::ControlRecord;
use tribunal::record::{
    BatchBuilder, BatchHeader, Compression, RecordBatch, encode, stamp_producer,
};
use tribunal::time::Timestamp;

use super::{Runner, run_timestamp};
use crate::golden::scripts::Outcome;

impl Runner {
    /// Builds a producer batch from the script's record arguments.
    pub(super) fn batch(
        &self,
        record_args: &[String],
        first: Option<i64>,
        bytes: Option<usize>,
    ) -> Outcome<Bytes> {
        let mut builder: Option<BatchBuilder> = None;
        for (nth, arg) in record_args.iter().enumerate() {
            let (record, time) = arg
                .split_once('@')
                .map_or((arg.as_str(), None), |(record, time)| (record, Some(time)));
            let time = match (time, first) {
                (Some("none"), _) => Timestamp::NONE,
                (Some(ms), _) => run_timestamp(ms.parse()?),
                (None, Some(first)) => run_timestamp(first + i64::try_from(nth)?),
                (None, None) => self.harness.wall_clock,
            };
            let (key, value) = record.split_once('/').unwrap_or((record, record));
            let value = bytes
                .filter(|_| nth == 0)
                .map_or(value.as_bytes().to_vec(), |bytes| vec![b'v'; bytes]);
            let (key, value) = (
                (key != "_").then_some(key.as_bytes()),
                (value != b"-").then_some(value.as_slice()),
            );
            builder.get_or_insert_with(|| BatchBuilder::new(time)).append(time, key, value, &[]);
        }
        Ok(builder.ok_or("a batch has records")?.build())
    }
}

/// Adds idempotent producer fields to a batch, or compresses it. `producer` holds the producer ID,
/// epoch and first sequence number, as in `7`, `7/3` or `7@e1/0`.
pub(super) fn rewrite_batch(
    batch: &Bytes,
    producer: Option<&str>,
    codec: Option<&str>,
) -> Outcome<Bytes> {
    let compression = match codec {
        None if producer.is_none() => return Ok(batch.clone()),
        None => Compression::None,
        Some("gzip") => Compression::Gzip,
        Some("zstd") => Compression::Zstd,
        Some(other) => return Err(format!("packed={other}?").into()),
    };
    let RecordBatch { header, records, .. } = RecordBatch::decode(batch.clone())?;
    let (identity, sequence) =
        producer.map_or(("", "0"), |text| text.split_once('/').unwrap_or((text, "0")));
    let (id, epoch) = identity.split_once("@e").unwrap_or((identity, "0"));
    let (epoch, sequence) = (epoch.parse()?, sequence.parse()?);
    let header = BatchHeader {
        producer_id: producer.map(|_| id.parse()).transpose()?.map(ProducerId),
        producer_epoch: producer.map(|_| ProducerEpoch(epoch)),
        base_sequence: producer.map(|_| Sequence(sequence)),
        attributes: header.attributes.with_compression(compression),
        ..header
    };
    Ok(encode(&header, &records))
}

pub(super) fn corrupt_batch(batch: Bytes, corruption: Option<&str>) -> Outcome<Bytes> {
    let mut bytes = batch.to_vec();
    match corruption {
        None => return Ok(batch),
        Some("value") => *bytes.last_mut().ok_or("empty")? ^= 1,
        Some("magic") => bytes[16] = 1,
        Some("count") => bytes[60] += 1,
        Some("cut-short") => bytes.truncate(65),
        Some("record") => bytes[61] ^= 4, // the length field of the first record
        Some("empty") => return Ok(encode(&BatchHeader::parse(&batch)?, &[])),
        Some("control") => {
            return Ok(ControlRecord::Commit { coordinator_epoch: 0 }.batch(Timestamp::RUN_START));
        }
        Some(other) => return Err(format!("spoil={other}?").into()),
    }
    if matches!(corruption, Some("count" | "record")) {
        let crc = crc32c::crc32c(&bytes[21..]);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    }
    Ok(Bytes::from(bytes))
}

/// Marks a producer's batch as transactional if `is_transactional` is true.
pub(super) fn in_transaction(batch: Bytes, is_transactional: bool) -> Outcome<Bytes> {
    Ok(match BatchHeader::parse(&batch)?.producer() {
        Some(producer) if is_transactional => stamp_producer(&batch, producer, true),
        _ => batch,
    })
}
