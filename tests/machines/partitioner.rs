//! Compares our partitioner with the partitioner of Kafka's own client. For 400 record keys in
//! tests/data/kafka-vectors, the murmur2 hash and the chosen partition must match.

use proptest::prelude::*;
use serde_json::Value;
use tribunal::client::partitioner::{murmur2, partition_of_key};
use tribunal::ids::PartitionIndex;

const VECTORS: &str = include_str!("../data/kafka-vectors/partitioner.jsonl");

fn decode_hex(hex: &str) -> Vec<u8> {
    let digit = |byte: u8| {
        u8::try_from(char::from(byte).to_digit(16).expect("the character is a hex digit"))
            .expect("a hex digit fits in a u8")
    };
    hex.as_bytes()
        .chunks(2)
        .map(|pair| pair.iter().fold(0, |sum, byte| sum * 16 + digit(*byte)))
        .collect()
}

fn number(line: &Value, field: &str) -> i64 {
    line.get(field).and_then(Value::as_i64).expect("the vector has the field")
}

#[test]
fn key_partitions_match_kafka() {
    let mut count = 0;
    for line in VECTORS.lines() {
        let line: Value = serde_json::from_str(line).expect("each line is valid JSON");
        let key =
            decode_hex(line.get("key").and_then(Value::as_str).expect("`key` is a JSON string"));
        let partitions =
            u32::try_from(number(&line, "partitions")).expect("the partition count fits in a u32");
        assert_eq!(
            i64::from(murmur2(&key).cast_signed()),
            number(&line, "murmur2"),
            "murmur2 of {line}"
        );
        let expected =
            u32::try_from(number(&line, "partition")).expect("the partition index fits in a u32");
        assert_eq!(
            partition_of_key(&key, partitions),
            PartitionIndex(expected),
            "partition of {line}"
        );
        count += 1;
    }
    assert_eq!(count, 400, "every test vector was read");
}

proptest! {
    #![proptest_config(tribunal_tests::cases(128))]

    #[test]
    fn key_maps_to_one_valid_partition(
        key in proptest::collection::vec(any::<u8>(), 0..64),
        partitions in 1_u32..5_000
    ) {
        let partition = partition_of_key(&key, partitions);
        prop_assert!(partition.0 < partitions);
        prop_assert_eq!(partition, partition_of_key(&key, partitions));
    }
}
