//! Compares the cleaner's output byte for byte with Apache Kafka's `MemoryRecords.filterTo`, on 120
//! sequences of batches.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

use std::collections::BTreeSet;

use bytes::Bytes;
use serde_json::Value;
use tribunal::record::clean::{BatchRetention, clean};
use tribunal::record::{BatchHeader, Compression, RecordBatch, batches_of, encode};
use tribunal::time::{Duration, Timestamp};

const VECTORS: &str = include_str!("../data/kafka-vectors/batch-cleaning.jsonl");

fn hex(value: &Value) -> Bytes {
    crate::vectors::hex(value).expect("the value is a hex string")
}

fn rule(policy: &Value) -> BatchRetention {
    match policy.as_str() {
        Some("delete") => BatchRetention::Discard,
        Some("delete-empty") => BatchRetention::DropEmptied,
        Some("retain-empty") => BatchRetention::KeepEmptied,
        other => panic!("{other:?}"),
    }
}

/// Cleans the batches of one test vector, after compressing them with `compression`.
fn clean_vector(vector: &Value, compression: Compression) -> Vec<Bytes> {
    let number = |name: &str| vector[name].as_i64().expect("the field is an integer");
    let horizon = Timestamp(number("now"))
        .plus(Duration::from_millis(number("delete_retention").cast_unsigned()));
    let keep: BTreeSet<u64> = vector["keep"]
        .as_array()
        .expect("`keep` is a JSON array")
        .iter()
        .map(|offset| offset.as_u64().expect("the offset is an unsigned integer"))
        .collect();
    let rules = vector["batch_policy"].as_array().expect("`batch_policy` is a JSON array");
    let batches: Vec<Bytes> = batches_of(hex(&vector["in"]))
        .map(|batch| compress_batch(&batch.expect("the batch from Kafka is valid"), compression))
        .collect();
    assert_eq!(batches.len(), rules.len());
    let clean_one = |(batch, policy): (&Bytes, &Value)| {
        let header = BatchHeader::parse(batch).expect("the batch header is valid");
        let clean = clean(&header, batch, rule(policy), Some(horizon), |record| {
            keep.contains(&record.offset.0)
        });
        clean.expect("the batch's records are valid").bytes
    };
    batches.iter().zip(rules).filter_map(clean_one).collect()
}

/// Returns a compressed copy of the batch. With LogAppendTime, the copy loses the producer's
/// timestamps, which consumers never see anyway.
fn compress_batch(batch: &Bytes, compression: Compression) -> Bytes {
    let decoded = RecordBatch::decode(batch.clone()).expect("the batch from Kafka is valid");
    if compression == Compression::None {
        return batch.clone();
    }
    encode(
        &BatchHeader {
            attributes: decoded.header.attributes.with_compression(compression),
            ..decoded.header
        },
        &decoded.records,
    )
}

#[test]
fn cleaner_output_matches_kafka_bytes() {
    let mut with_horizon = 0;
    for (nth, line) in VECTORS.lines().enumerate() {
        let vector: Value = serde_json::from_str(line).expect("each line is valid JSON");
        let out = clean_vector(&vector, Compression::None).concat();
        assert_eq!(Bytes::from(out.clone()), hex(&vector["out"]), "line {}", nth + 1);
        for batch in batches_of(Bytes::from(out)) {
            let header = BatchHeader::parse(&batch.expect("the batch is complete"))
                .expect("the batch header is valid");
            with_horizon += usize::from(header.delete_horizon().is_some());
        }
    }
    assert_eq!((VECTORS.lines().count(), with_horizon), (120, 78));
}

#[test]
fn compressed_batch_is_cleaned_and_recompressed() {
    for compression in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd]
    {
        for line in VECTORS.lines() {
            let vector: Value = serde_json::from_str(line).expect("each line is valid JSON");
            let plain = clean_vector(&vector, Compression::None);
            let recompressed = clean_vector(&vector, compression);
            assert_eq!(plain.len(), recompressed.len());
            for (plain, recompressed) in plain.into_iter().zip(recompressed) {
                let (plain, recompressed) =
                    (RecordBatch::decode(plain), RecordBatch::decode(recompressed));
                let (plain, recompressed) = (
                    plain.expect("the uncompressed batch decodes"),
                    recompressed.expect("the recompressed batch decodes"),
                );
                assert_eq!(plain.records, recompressed.records);
                let is_emptied = recompressed.records.is_empty();
                let expected = if is_emptied { Compression::None } else { compression };
                assert_eq!(recompressed.header.attributes.compression(), expected);
                assert_eq!(plain.header.last_offset(), recompressed.header.last_offset());
                assert_eq!(plain.header.delete_horizon(), recompressed.header.delete_horizon());
            }
        }
    }
}
