//! Tests our record codec against 258 batches written by Apache Kafka's own client, decoding them
//! and re-encoding them byte for byte.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

use bytes::Bytes;
use serde_json::Value;
use tribunal::config::TimestampType;
use tribunal::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};
use tribunal::record::control::ControlRecord;
use tribunal::record::{BatchHeader, Compression, Record, RecordBatch, batches_of, encode};
use tribunal::time::Timestamp;

const VECTORS: &str = include_str!("../data/kafka-vectors/record-batches.jsonl");

fn vectors() -> Vec<(Value, Bytes)> {
    let lines = VECTORS
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("each line is valid JSON"));
    lines
        .map(|vector| {
            (vector.clone(), hex(&vector["hex"]).expect("every vector has a `hex` field"))
        })
        .collect()
}

pub(super) fn hex(value: &Value) -> Option<Bytes> {
    let text = value.as_str()?;
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).expect("each byte is two hex digits");
    Some((0..text.len()).step_by(2).map(byte).collect())
}

fn number(value: &Value) -> i64 {
    value.as_i64().expect("the value is an integer")
}

/// Parses a non-negative number. Kafka uses -1 to mean "none".
fn as_u64(value: &Value) -> Option<u64> {
    u64::try_from(number(value)).ok()
}

fn as_u32(value: &Value) -> Option<u32> {
    as_u64(value).map(|number| u32::try_from(number).expect("the number fits in a u32"))
}

fn compression(value: &Value) -> Compression {
    match value.as_str() {
        Some("none") => Compression::None,
        Some("gzip") => Compression::Gzip,
        Some("snappy") => Compression::Snappy,
        Some("lz4") => Compression::Lz4,
        Some("zstd") => Compression::Zstd,
        other => panic!("{other:?}"),
    }
}

fn records(vector: &Value) -> Vec<Record> {
    let record = |record: &Value| Record {
        offset: Offset(as_u64(&record["offset"]).expect("the record has an offset")),
        timestamp: Timestamp(number(&record["timestamp"])),
        key: hex(&record["key"]),
        value: hex(&record["value"]),
        headers: record["headers"]
            .as_array()
            .expect("`headers` is a JSON array")
            .iter()
            .map(|pair| (hex(&pair[0]).expect("the header has a key"), hex(&pair[1])))
            .collect(),
    };
    vector["records"].as_array().expect("`records` is a JSON array").iter().map(record).collect()
}

fn assert_header(header: &BatchHeader, vector: &Value) {
    assert_eq!(Some(header.base_offset.0), as_u64(&vector["base_offset"]));
    assert_eq!(Some(header.last_offset().0), as_u64(&vector["last_offset"]));
    assert_eq!(header.leader_epoch, as_u32(&vector["partition_leader_epoch"]).map(LeaderEpoch));
    assert_eq!(Some(header.crc), as_u32(&vector["crc"]));
    assert_eq!(header.attributes.compression(), compression(&vector["compression"]));
    let is_create_time = header.attributes.timestamp_type() == TimestampType::CreateTime;
    assert_eq!(
        vector["timestamp_type"],
        if is_create_time { "CreateTime" } else { "LogAppendTime" }
    );
    assert_eq!(header.max_timestamp.0, number(&vector["max_timestamp"]));
    assert_eq!(header.producer_id, as_u64(&vector["producer_id"]).map(ProducerId));
    assert_eq!(
        header.producer_epoch.map(|ProducerEpoch(epoch)| u32::from(epoch)),
        as_u32(&vector["producer_epoch"])
    );
    assert_eq!(header.base_sequence, as_u32(&vector["base_sequence"]).map(Sequence));
    assert_eq!(header.attributes.is_transactional(), vector["transactional"]);
    assert_eq!(header.attributes.is_control(), vector["control"]);
    assert_eq!(header.attributes.has_delete_horizon(), !vector["delete_horizon"].is_null());
    assert_eq!(Some(header.size), as_u32(&vector["size"]));
    assert_eq!(
        usize::try_from(header.count).expect("the record count fits in a usize"),
        records(vector).len()
    );
}

#[test]
fn decodes_every_kafka_batch() {
    let vectors = vectors();
    assert_eq!(vectors.len(), 258);
    for (vector, bytes) in vectors {
        let batch = RecordBatch::decode(bytes).expect("a batch written by Kafka decodes");
        assert_header(&batch.header, &vector);
        assert_eq!(batch.records, records(&vector), "{:?}", batch.header.attributes.compression());
    }
}

#[test]
fn encodes_uncompressed_batches_like_kafka() {
    let mut encoded = 0;
    for (vector, bytes) in vectors() {
        let batch = RecordBatch::decode(bytes.clone()).expect("a batch written by Kafka decodes");
        if batch.header.attributes.compression() == Compression::None {
            let mut records = records(&vector);
            for (record, create_time) in records.iter_mut().zip(batch.create_times()) {
                // with LogAppendTime, the leader's timestamp hides this value
                record.timestamp = create_time;
            }
            assert_eq!(encode(&batch.header, &records), bytes);
            encoded += 1;
        }
    }
    assert_eq!(encoded, 179);
}

#[test]
fn markers_and_leader_changes_round_trip() {
    let mut seen = [0; 3];
    for (vector, bytes) in vectors() {
        let batch = RecordBatch::decode(bytes).expect("a batch written by Kafka decodes");
        if !batch.header.attributes.is_control() {
            continue;
        }
        let [record] = &batch.records[..] else { panic!("a control batch has one record") };
        let control = ControlRecord::decode(record).expect("the control record has a known type");
        assert_eq!(Some(&control.key()[..]), record.key.as_deref());
        assert_eq!(Some(&control.value()[..]), record.value.as_deref());
        match control {
            ControlRecord::Abort { .. } => {
                assert_eq!(vector["marker"], "abort");
                seen[0] += 1;
            }
            ControlRecord::Commit { .. } => {
                assert_eq!(vector["marker"], "commit");
                seen[1] += 1;
            }
            ControlRecord::SnapshotHeader { .. }
            | ControlRecord::SnapshotFooter
            | ControlRecord::Voters { .. } => {
                panic!("the vectors have no snapshot or voters records")
            }
            ControlRecord::LeaderChange { leader, .. } => {
                assert_eq!(vector["leader_change"], leader);
                seen[2] += 1;
            }
        }
    }
    assert_eq!(seen[0] + seen[1], 12, "the vectors have 12 transaction markers");
    assert_eq!(seen[2], 6, "the vectors have 6 leader changes");
}

#[test]
fn splits_concatenated_batches() {
    let expected: Vec<Bytes> = vectors().into_iter().map(|(_, bytes)| bytes).collect();
    let split: Result<Vec<Bytes>, _> = batches_of(Bytes::from(expected.concat())).collect();
    assert_eq!(split, Ok(expected));
}
