//! Tests that the record codec round-trips and that no input makes the decoder panic.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::record::{BatchBuilder, BatchHeader, RecordBatch, batches_of, encode, restamp};
use tribunal::time::Timestamp;

use tribunal_tests::cases;

type NewRecord = (i64, Option<Vec<u8>>, Option<Vec<u8>>, Vec<(String, Option<Bytes>)>);

fn bytes(limit: usize) -> impl Strategy<Value = Vec<u8>> {
    vec(any::<u8>(), 0..limit)
}

fn record() -> impl Strategy<Value = NewRecord> {
    let time =
        prop_oneof![0..2_000_000_000_000i64, Just(-1), 1_767_225_600_000..1_767_225_700_000i64];
    let headers = vec(("[a-z]{0,9}", option::of(bytes(9).prop_map(Bytes::from))), 0..3);
    (time, option::of(bytes(20)), option::of(bytes(200)), headers)
}

fn batch() -> impl Strategy<Value = (Vec<NewRecord>, Bytes)> {
    vec(record(), 1..9).prop_map(|records| {
        let mut builder = BatchBuilder::new(Timestamp(records[0].0));
        for (time, key, value, headers) in &records {
            let predicted_size =
                builder.size_with(Timestamp(*time), key.as_deref(), value.as_deref(), headers);
            builder.append(Timestamp(*time), key.as_deref(), value.as_deref(), headers);
            assert_eq!(builder.estimated_size(), predicted_size);
        }
        let size = builder.estimated_size();
        let bytes = builder.build();
        assert_eq!(bytes.len(), size);
        (records, bytes)
    })
}

/// Recomputes the checksum so that the decoder reaches the corrupted bytes.
fn recompute_crc(bytes: &mut [u8]) {
    if bytes.len() >= 21 {
        let crc = crc32c::crc32c(&bytes[21..]);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    }
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn batch_round_trips((records, bytes) in batch()) {
        let batch = RecordBatch::decode(bytes.clone()).expect("a newly built batch decodes");
        prop_assert_eq!(batch.records.len(), records.len());
        for (index, (read, (time, key, value, headers))) in batch.records.iter()
            .zip(&records)
            .enumerate() {
            prop_assert_eq!(read.offset, Offset(index as u64));
            prop_assert_eq!(read.timestamp, Timestamp(*time));
            prop_assert_eq!(read.key.as_deref(), key.as_deref());
            prop_assert_eq!(read.value.as_deref(), value.as_deref());
            let wanted: Vec<_> = headers.iter()
                .map(|(key, value)| (Bytes::from(key.clone()), value.clone()))
                .collect();
            prop_assert_eq!(&read.headers, &wanted);
        }
        prop_assert_eq!(encode(&batch.header, &batch.records), bytes);
        let newest = records.iter().map(|(time, ..)| *time).max().expect("the batch has a record");
        prop_assert_eq!(batch.header.max_timestamp, Timestamp(newest));
    }

    #[test]
    fn assigning_offsets_preserves_records(
        (_, bytes) in batch(),
        base in 0..1u64 << 40,
        epoch in 0..1000u32,
        append_time in option::of(0..2_000_000_000_000i64),
    ) {
        let before = RecordBatch::decode(bytes.clone()).expect("a newly built batch decodes");
        let stamped = restamp(&bytes, Offset(base), LeaderEpoch(epoch), append_time.map(Timestamp));
        let after = RecordBatch::decode(stamped.clone())
            .expect("the stamped batch has a valid checksum");
        prop_assert_eq!(after.header.leader_epoch, Some(LeaderEpoch(epoch)));
        prop_assert_eq!(after.create_times(), before.create_times());
        for (old, new) in before.records.iter().zip(&after.records) {
            prop_assert_eq!(new.offset, Offset(base + old.offset.0));
            prop_assert_eq!(new.timestamp, append_time.map_or(old.timestamp, Timestamp));
            prop_assert_eq!(
                (&new.key, &new.value, &new.headers),
                (&old.key, &old.value, &old.headers)
            );
        }
        if append_time.is_none() {
            prop_assert_eq!(
                &stamped[16..],
                &bytes[16..],
                "the magic, checksum and checksummed bytes are unchanged"
            );
        }
    }

    #[test]
    fn rejects_batch_with_one_corrupt_byte(
        (_, bytes) in batch(), at in any::<prop::sample::Index>(), bit in 0..8u8
    ) {
        let mut damaged = bytes.to_vec();
        let at = at.index(damaged.len());
        damaged[at] ^= 1 << bit;
        // the leader sets these fields without updating the checksum
        let is_stamped_part = at < 8 || (12..16).contains(&at);
        prop_assert!(is_stamped_part || RecordBatch::decode(Bytes::from(damaged)).is_err());
    }

    #[test]
    fn corruption_with_valid_crc_never_panics(
        (_, bytes) in batch(),
        damage in vec((any::<prop::sample::Index>(), any::<u8>()), 1..9),
        cut in option::of(any::<prop::sample::Index>()),
    ) {
        let mut damaged = bytes.to_vec();
        for (at, byte) in damage {
            let at = at.index(damaged.len());
            damaged[at] = byte;
        }
        if let Some(cut) = cut {
            damaged.truncate(cut.index(bytes.len()));
        }
        recompute_crc(&mut damaged);
        if let Ok(batch) = RecordBatch::decode(Bytes::from(damaged)) {
            prop_assert_eq!(batch.facts().records.len(), batch.records.len());
            prop_assert!(
                batch.records.iter().all(|record| record.offset <= batch.header.last_offset())
            );
        }
    }

    #[test]
    fn decoder_never_panics(noise in bytes(200)) {
        let noise = Bytes::from(noise);
        let _ = BatchHeader::parse(&noise);
        let _ = RecordBatch::decode(noise.clone());
        let found: Vec<_> = batches_of(noise).collect();
        prop_assert!(
            found.iter().rev().skip(1).all(Result::is_ok),
            "iteration stops at the first error"
        );
    }
}
