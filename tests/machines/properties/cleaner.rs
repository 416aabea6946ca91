//! Tests the cleaner's guarantee that a consumer starting at any offset reaches the same final
//! state as without compaction.

use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use tribunal::config::TopicConfig;
use tribunal::context::Context;
use tribunal::ids::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TopicId,
    TopicPartition,
};
use tribunal::log::{CleanerRules, Cleaning, LoadState, PartitionLog, Progress};
use tribunal::record::{BatchBuilder, BatchHeader, Compression, RecordBatch, encode};
use tribunal::time::Timestamp;

use tribunal_tests::fixtures::{CLEANER_RULES, topic_config};
use tribunal_tests::{Harness, cases, quick_or};

const PARTITION: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
const DELETE_RETENTION_MS: i64 = 1_000;

#[derive(Clone, Debug)]
enum Op {
    /// Appends a batch. Each record has a key and a tombstone flag, and the batch may be compressed
    /// or come from an idempotent producer.
    Append {
        records: Vec<(u8, bool)>,
        is_compressed: bool,
        is_idempotent: bool,
    },
    Wait(u16),
    Clean {
        map_keys: u64,
        high_watermark: u8,
    },
    Crash,
    /// Kills the broker process after this many disk operations of a cleaner pass, and then
    /// restarts the process.
    KilledCleaning(u32),
    DeleteRecords(u8),
}

fn op() -> impl Strategy<Value = Op> {
    let records = vec((0..6u8, prop::bool::weighted(0.2)), 1..5);
    prop_oneof![
        12 => (records, prop::bool::weighted(0.2), prop::bool::weighted(0.2))
            .prop_map(
                |(records, is_compressed, is_idempotent)| Op::Append {
                    records, is_compressed, is_idempotent
                }
            ),
        2 => (0..1_500u16).prop_map(Op::Wait),
        3 => (1..12u64, any::<u8>())
            .prop_map(|(map_keys, high_watermark)| Op::Clean { map_keys, high_watermark }),
        1 => Just(Op::Crash),
        2 => (0..60u32).prop_map(Op::KilledCleaning),
        1 => any::<u8>().prop_map(Op::DeleteRecords),
    ]
}

type State = BTreeMap<Bytes, Bytes>;

struct Trial {
    harness: Harness,
    log: PartitionLog,
    config: TopicConfig,
    written: u32,
    /// The key and uniquely numbered value of every record ever written.
    rows: Vec<(Bytes, Option<Bytes>)>,
    /// The sequence number of the idempotent producer's next record.
    sequence: u32,
}

impl Trial {
    fn new() -> Self {
        let config = topic_config(&[
            ("cleanup.policy", "compact"),
            ("segment.bytes", "300"),
            ("min.cleanable.dirty.ratio", "0"),
            ("delete.retention.ms", "1000"),
            ("index.interval.bytes", "80"),
        ]);
        let mut harness = Harness::new();
        let log = harness
            .with_context(|cx| PartitionLog::create(PARTITION, config.clone(), cx))
            .expect("the test disk has no faults");
        Self { harness, log, config, written: 0, rows: Vec::new(), sequence: 0 }
    }

    fn append(&mut self, records: &[(u8, bool)], is_compressed: bool, is_idempotent: bool) {
        let wall = self.harness.wall_clock;
        let mut builder = BatchBuilder::new(wall);
        for (key, is_tombstone) in records {
            self.written += 1;
            let (key, value) =
                (Bytes::from(format!("k{key}")), Bytes::from(self.written.to_string()));
            builder.append(wall, Some(&key), (!is_tombstone).then_some(&value), &[]);
            self.rows.push((key, (!is_tombstone).then_some(value)));
        }
        let plain = RecordBatch::decode(builder.build()).expect("a newly built batch decodes");
        let compression = if is_compressed { Compression::Gzip } else { Compression::None };
        let header = BatchHeader {
            producer_id: is_idempotent.then_some(ProducerId(3)),
            producer_epoch: is_idempotent.then_some(ProducerEpoch(0)),
            base_sequence: is_idempotent.then_some(Sequence(self.sequence)),
            attributes: plain.header.attributes.with_compression(compression),
            ..plain.header
        };
        if is_idempotent {
            self.sequence += plain.header.count;
        }
        let batch = encode(&header, &plain.records);
        let log = &mut self.log;
        self.harness
            .with_context(|cx| log.append_as_leader(&batch, LeaderEpoch(0), cx))
            .expect("the log accepts the batch");
        self.harness.with_context(|cx| log.flush(cx)).expect("the test disk has no faults");
    }

    fn restart(&mut self) {
        let (config, checkpoints) = (
            self.config.clone(),
            LoadState { log_start: self.log.start_offset(), ..LoadState::default() },
        );
        self.log = self
            .harness
            .with_context(|cx| PartitionLog::load(PARTITION, config, checkpoints, cx))
            .expect("the log loads");
    }

    fn apply(&mut self, op: &Op) {
        match op {
            Op::Append { records, is_compressed, is_idempotent } => {
                self.append(records, *is_compressed, *is_idempotent);
            }
            Op::Wait(ms) => self.harness.wall_clock.0 += i64::from(*ms),
            Op::Clean { map_keys, high_watermark } => {
                let end = self.log.end_offset();
                let high_watermark = Offset(end.0.saturating_sub(u64::from(*high_watermark % 8)));
                let log = &mut self.log;
                self.harness.with_context(|cx| clean(log, *map_keys, high_watermark, cx));
            }
            Op::Crash => self.restart(),
            Op::KilledCleaning(effects) => {
                let (mut crashing_log, end) = (self.log.clone(), self.log.end_offset());
                self.harness
                    .run_until_killed(*effects, |cx| clean(&mut crashing_log, 1_000, end, cx));
                self.restart();
            }
            Op::DeleteRecords(fraction) => {
                let (start, end) = (self.log.start_offset().0, self.log.end_offset().0);
                let to = Offset(start + (end - start) * u64::from(*fraction) / 1_024);
                let log = &mut self.log;
                self.harness
                    .with_context(|cx| log.advance_start(to, cx))
                    .expect("the test disk has no faults");
            }
        }
    }

    /// Returns all readable records, indexed by offset.
    fn read(&mut self) -> BTreeMap<u64, (Bytes, Option<Bytes>)> {
        let log = &self.log;
        let read = self
            .harness
            .with_context(|cx| log.read(log.start_offset(), Offset(u64::MAX), u32::MAX, cx))
            .expect("the log is readable");
        let records = read
            .into_iter()
            .flat_map(|bytes| RecordBatch::decode(bytes).expect("the batch decodes").records);
        records
            .map(|record| {
                (record.offset.0, (record.key.expect("every record has a key"), record.value))
            })
            .collect()
    }

    fn check(&mut self) -> Result<(), TestCaseError> {
        prop_assert_eq!(
            self.log.end_offset().0,
            self.rows.len() as u64,
            "cleaning does not change the log end offset"
        );
        let start = self.log.start_offset().0;
        let found = self.read();
        for (offset, record) in &found {
            let written = usize::try_from(*offset).ok().and_then(|offset| self.rows.get(offset));
            prop_assert!(
                *offset < start || written == Some(record),
                "offset {} holds the record that was written there",
                offset
            );
        }
        for from in start..=self.log.end_offset().0 {
            let all =
                self.rows.iter().skip(usize::try_from(from).expect("the offset fits in a usize"));
            let left = found.range(from..).map(|(_, record)| record);
            prop_assert_eq!(
                materialize(left),
                materialize(all),
                "the state read from offset {} is unchanged",
                from
            );
        }
        Ok(())
    }
}

fn materialize<'a>(records: impl Iterator<Item = &'a (Bytes, Option<Bytes>)>) -> State {
    let mut state = State::new();
    for (key, value) in records {
        match value {
            Some(value) => drop(state.insert(key.clone(), value.clone())),
            None => drop(state.remove(key)),
        }
    }
    state
}

fn clean(log: &mut PartitionLog, map_keys: u64, high_watermark: Offset, cx: &mut Context<'_>) {
    let rules = CleanerRules { map_keys, ..CLEANER_RULES };
    let Some(plan) = log.cleaning_candidate(high_watermark, cx.wall(), cx) else { return };
    let mut cleaning = Cleaning::begin(plan, rules, log, cx);
    while let Ok(Progress::Continues) = cleaning.step(log, cx) {}
}

proptest! {
    #![proptest_config(cases(quick_or(15, 120)))]

    #[test]
    fn reading_from_any_offset_gives_same_latest_values_after_compaction(ops in vec(op(), 1..60)) {
        let mut trial = Trial::new();
        for op in &ops {
            trial.apply(op);
            trial.check()?;
        }
    }

    /// A consumer is guaranteed to see a tombstone if it reads within `delete.retention.ms` after
    /// the cleaner first processes that tombstone. The cleaner removes a tombstone sooner only if a
    /// newer record has the same key.
    #[test]
    fn tombstone_stays_readable_for_delete_retention_ms(ops in vec(op(), 1..60)) {
        let mut trial = Trial::new();
        let mut since: BTreeMap<u64, i64> = BTreeMap::new();
        for op in &ops {
            let before = trial.read();
            trial.apply(op);
            let (after, now) = (trial.read(), trial.harness.wall_clock.0 - Timestamp::RUN_START.0);
            let start = trial.log.start_offset().0;
            for (offset, (key, _)) in before.iter()
                .filter(|(offset, (_, value))| value.is_none() && **offset >= start) {
                let is_superseded = before.range(offset + 1..).any(|(_, (other, _))| other == key);
                let is_cleaning = matches!(op, Op::Clean { .. } | Op::KilledCleaning(_));
                if !after.contains_key(offset) && !is_superseded {
                    let first = since.get(offset).copied();
                    prop_assert!(
                        first.is_some_and(|first| now >= first + DELETE_RETENTION_MS),
                        "{} at {}, {:?}",
                        offset,
                        now,
                        first
                    );
                }
                if is_cleaning {
                    since.entry(*offset).or_insert(now);
                }
            }
        }
    }
}
