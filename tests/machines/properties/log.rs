//! Compares a partition log with a reference model (a simple list of records) under appends,
//! truncations, crashes and power failures.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use tribunal::config::TopicConfig;
use tribunal::context::{Context, DiskView};
use tribunal::event::{Fact, LogFact, TruncationReason};
use tribunal::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use tribunal::log::PartitionLog;
use tribunal::record::{BatchBuilder, RecordBatch, restamp};
use tribunal::sim::disk::SimDisk;
use tribunal::time::Timestamp;

use tribunal_model::internal::Repair;
use tribunal_tests::fixtures::topic_config;
use tribunal_tests::{Harness, TestDisk, cases, quick_or, with_repair};

const PARTITION: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };

#[derive(Clone, Debug)]
enum Op {
    AppendAsLeader {
        values: Vec<u8>,
        skew: i64,
    },
    AppendAsFollower {
        values: Vec<u8>,
        batches: u8,
    },
    StartEpoch,
    Truncate(Index),
    RestartAt(u8),
    Flush,
    Crash,
    CleanRestart,
    PowerFailure(Vec<Index>),
    /// Runs the log operation, but kills the process after this many disk operations.
    Killed(u32, Box<Op>),
}

fn op() -> impl Strategy<Value = Op> {
    let values = || vec(any::<u8>(), 1..5);
    let plain = prop_oneof![
        6 => (values(), -50..50i64).prop_map(|(values, skew)| Op::AppendAsLeader { values, skew }),
        4 => (values(), 1..4u8)
            .prop_map(|(values, batches)| Op::AppendAsFollower { values, batches }),
        2 => Just(Op::StartEpoch),
        2 => any::<Index>().prop_map(Op::Truncate),
        1 => (0..40u8).prop_map(Op::RestartAt),
        2 => Just(Op::Flush),
    ];
    let plain = plain.boxed();
    prop_oneof![
        12 => plain.clone(),
        2 => (0..9u32, plain).prop_map(|(effects, op)| Op::Killed(effects, Box::new(op))),
        1 => Just(Op::Crash),
        1 => Just(Op::CleanRestart),
        1 => vec(any::<Index>(), 1..6).prop_map(Op::PowerFailure),
    ]
}

/// A record in the reference model.
#[derive(Clone, Debug, PartialEq)]
struct Row {
    epoch: LeaderEpoch,
    timestamp: Timestamp,
    value: Vec<u8>,
    ends_batch: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    start: u64,
    rows: Vec<Row>,
}

impl Model {
    fn end(&self) -> u64 {
        self.start + self.rows.len() as u64
    }

    /// Truncates the reference model at `end`, the offset that the real log returned. That offset
    /// must be a batch boundary.
    fn truncate(&mut self, end: Offset) {
        assert!(
            end.0 >= self.start && end.0 <= self.end(),
            "{end} of {}..{}",
            self.start,
            self.end()
        );
        self.rows.truncate(
            usize::try_from(end.0 - self.start).expect("the record count fits in a usize"),
        );
        assert!(
            self.rows.last().is_none_or(|row| row.ends_batch),
            "truncation never splits a batch"
        );
    }
}

struct Trial {
    harness: Harness,
    log: PartitionLog,
    model: Model,
    epoch: LeaderEpoch,
    config: TopicConfig,
}

impl Trial {
    fn new() -> Self {
        let config = topic_config(&[
            ("segment.bytes", "900"),
            ("index.interval.bytes", "150"),
            ("segment.ms", "60000"),
        ]);
        let mut harness: Harness = Harness::new();
        let log = harness
            .with_context(|cx| PartitionLog::create(PARTITION, config.clone(), cx))
            .expect("the test disk has no faults");
        Self { harness, log, model: Model::default(), epoch: LeaderEpoch(0), config }
    }

    fn batch(&self, values: &[u8], skew: i64) -> Bytes {
        let first = Timestamp(self.harness.wall_clock.0 + skew);
        let mut builder = BatchBuilder::new(first);
        for (index, value) in values.iter().enumerate() {
            let time = Timestamp(
                first.0 + i64::try_from(index).expect("the index fits in an i64") * 3 - 5,
            );
            builder.append(time, None, Some(&vec![*value; usize::from(*value)]), &[]);
        }
        builder.build()
    }

    fn expect(model: &mut Model, bytes: &Bytes, epoch: LeaderEpoch) {
        let records = RecordBatch::decode(bytes.clone()).expect("the batch decodes").records;
        let count = records.len();
        model.rows.extend(records.into_iter().enumerate().map(|(index, record)| Row {
            epoch,
            timestamp: record.timestamp,
            value: record.value.expect("every record has a value").to_vec(),
            ends_batch: index + 1 == count,
        }));
    }

    /// Applies an operation to the log and to a copy of the model.
    fn apply(&mut self, op: &Op, killed: Option<u32>) -> Model {
        let mut after = self.model.clone();
        let (epoch, base) = (self.epoch, self.log.end_offset());
        match op {
            Op::AppendAsLeader { values, skew } => {
                let batch = self.batch(values, *skew);
                Self::expect(&mut after, &batch, epoch);
                self.with_log(killed, |log, cx| {
                    log.append_as_leader(&batch, epoch, cx)
                        .map(|_| ())
                        .map_err(|code| code.to_string())
                });
            }
            Op::AppendAsFollower { values, batches } => {
                let mut fetched = Vec::new();
                let mut next = base;
                for skew in 0..i64::from(*batches) {
                    let batch = self.batch(values, skew);
                    Self::expect(&mut after, &batch, epoch);
                    fetched.push(restamp(&batch, next, epoch, None));
                    next = next.plus(values.len() as u64);
                }
                self.with_log(killed, |log, cx| {
                    log.append_as_follower(&fetched, BrokerId(2), cx)
                        .map_err(|code| code.to_string())
                });
            }
            Op::StartEpoch => {
                self.epoch = self.epoch.next();
                let epoch = self.epoch;
                self.with_log(killed, |log, cx| {
                    log.start_epoch(epoch, cx).map_err(|fault| fault.to_string())
                });
            }
            Op::Truncate(to) => {
                let to = Offset(after.start + to.index(after.rows.len() + 1) as u64);
                self.with_log(killed, |log, cx| {
                    log.truncate_to(to, TruncationReason::DivergingEpoch, cx)
                        .map_err(|fault| fault.to_string())
                });
                assert!(self.log.end_offset() <= to);
                after.truncate(self.log.end_offset());
            }
            Op::RestartAt(at) => {
                let at = after.end() + u64::from(*at);
                after = Model { start: at, rows: Vec::new() };
                self.with_log(killed, |log, cx| {
                    log.restart_at(Offset(at), cx).map_err(|fault| fault.to_string())
                });
            }
            Op::Flush => {
                self.with_log(killed, |log, cx| log.flush(cx).map_err(|fault| fault.to_string()));
            }
            Op::Crash | Op::CleanRestart | Op::PowerFailure(_) | Op::Killed(..) => {
                unreachable!("crashes and restarts are handled by `step`")
            }
        }
        after
    }

    fn with_log(
        &mut self,
        killed: Option<u32>,
        operation: impl FnOnce(&mut PartitionLog, &mut Context<'_>) -> Result<(), String>,
    ) {
        let log = &mut self.log;
        match killed {
            None => self
                .harness
                .with_context(|cx| operation(log, cx))
                .expect("the operation succeeds on a fault-free disk"),
            Some(effects) => self.harness.run_until_killed(effects, |cx| operation(log, cx)),
        }
    }

    fn recover(&mut self, was_clean: bool) {
        let (config, watermark) = (self.config.clone(), Offset(7));
        let recovered = self
            .harness
            .with_context(|cx| PartitionLog::recover(PARTITION, config, watermark, was_clean, cx));
        self.log = recovered.expect("the test disk has no faults");
        let facts = self.harness.facts();
        let last_recovery = facts.iter().rev().find_map(|fact| {
            if let Fact::Log(LogFact::LogRecovered { recovery }) = fact {
                Some(recovery)
            } else {
                None
            }
        });
        let recovery = last_recovery.unwrap_or_else(|| panic!("{facts:?}"));
        assert_eq!(
            (recovery.start, recovery.end),
            (self.log.start_offset(), self.log.end_offset())
        );
        assert!(
            recovery.high_watermark >= recovery.start && recovery.high_watermark <= recovery.end
        );
    }

    fn step(&mut self, op: &Op) {
        match op {
            Op::Crash => self.recover(false),
            Op::CleanRestart => {
                self.apply(&Op::Flush, None);
                self.recover(true);
            }
            Op::PowerFailure(random_values) => {
                let flushed = self.log.flushed_offset();
                let mut random_values = random_values.iter().cycle();
                self.harness.disk.lose_power_keeping(|unsynced| {
                    random_values.next().expect("the list of random values is not empty").index(
                        usize::try_from(unsynced).expect("the unsynced size fits in a usize") + 1,
                    ) as u64
                });
                self.recover(false);
                self.assert_flushed_survives(flushed);
            }
            Op::Killed(effects, op) => {
                let before = self.model.clone();
                let after = self.apply(op, Some(*effects));
                self.recover(false);
                // No matter where the operation was interrupted, the log must be a prefix of either
                // its old or its new contents.
                let is_new =
                    self.log.start_offset().0 == after.start && after.end() >= before.end();
                self.model = if is_new { after } else { before };
                if self.log.start_offset().0 != self.model.start {
                    assert_eq!(
                        self.log.end_offset(),
                        Offset(0),
                        "a crash while replacing the log leaves it empty"
                    );
                    self.model = Model::default();
                }
                self.model.truncate(self.log.end_offset());
            }
            Op::AppendAsLeader { .. }
            | Op::AppendAsFollower { .. }
            | Op::StartEpoch
            | Op::Truncate(_)
            | Op::RestartAt(_)
            | Op::Flush => {
                self.model = self.apply(op, None);
            }
        }
        self.harness.wall_clock.0 += 1000;
    }

    fn assert_flushed_survives(&mut self, flushed: Offset) {
        if self.log.start_offset().0 == self.model.start {
            assert!(
                self.log.end_offset() >= flushed,
                "the log was flushed to {} but ends at {}",
                flushed,
                self.log.end_offset()
            );
        } else {
            assert_eq!(
                (flushed.0, self.log.end_offset().0),
                (self.model.start, 0),
                "only a log that was never synced is lost entirely"
            );
            self.model = Model::default();
        }
        self.model.truncate(self.log.end_offset());
    }

    /// Compares the results of all log queries with the model.
    fn assert_matches_model(&mut self) {
        let (log, model) = (&self.log, &self.model);
        assert_eq!((log.start_offset().0, log.end_offset().0), (model.start, model.end()));
        let batches = self
            .harness
            .with_context(|cx| log.read(log.start_offset(), log.end_offset(), u32::MAX, cx))
            .expect("the offsets are in range");
        let decoded: Vec<RecordBatch> = batches
            .into_iter()
            .map(|bytes| RecordBatch::decode(bytes).expect("the batch decodes"))
            .collect();
        let mut read = Vec::new();
        for batch in &decoded {
            read.extend(batch.records.iter().map(|record| Row {
                epoch: batch.header.leader_epoch.expect("the batch has a leader epoch"),
                timestamp: record.timestamp,
                value: record.value.clone().expect("every record has a value").to_vec(),
                ends_batch: record.offset == batch.header.last_offset(),
            }));
        }
        assert_eq!(read, model.rows);
        for (index, row) in model.rows.iter().enumerate() {
            let offset = Offset(model.start + index as u64);
            assert_eq!(
                log.epochs().epoch_at(offset),
                Some(row.epoch),
                "wrong leader epoch at offset {offset}"
            );
            let first = self
                .harness
                .with_context(|cx| log.read(offset, log.end_offset(), 1, cx))
                .expect("the offsets are in range");
            let header = RecordBatch::decode(first[0].clone()).expect("the batch decodes").header;
            assert!(
                first.len() == 1 && header.base_offset <= offset && offset <= header.last_offset(),
                "{offset}: {header:?}"
            );
            let since = self
                .harness
                .with_context(|cx| log.offset_for_timestamp(row.timestamp, cx))
                .expect("the test disk has no faults");
            let expected_index = model
                .rows
                .iter()
                .position(|other| other.timestamp >= row.timestamp)
                .expect("the row itself matches its timestamp");
            assert_eq!(
                since.map(|(offset, ..)| offset.0),
                Some(model.start + expected_index as u64),
                "since {:?}",
                row.timestamp
            );
        }
        let stored: usize = decoded.iter().map(|batch| batch.bytes.len()).sum();
        assert_eq!(log.size_bytes(), stored as u64);
    }
}

/// Asserts that a recovered log's index agrees with a scan of the log, so that a second recovery
/// changes nothing.
fn assert_recovery_is_stable(trial: &mut Trial) {
    trial.recover(false);
    let recovered_disk = trial.harness.disk.clone();
    trial.recover(false);
    assert_eq!(recovered_disk.list_all(), trial.harness.disk.list_all());
    for (path, _) in recovered_disk.list_all() {
        assert_eq!(recovered_disk.content(path), trial.harness.disk.content(path), "{path}");
    }
}

proptest! {
    #![proptest_config(cases(quick_or(80, 400)))]

    #[test]
    fn log_matches_reference_model(ops in vec(op(), 1..40)) {
        // The model has consecutive offsets. The properties in `recovery` cover a log with a gap.
        with_repair(Some(Repair::TruncateAtGap), || {
            let mut trial = Trial::new();
            for op in &ops {
                trial.step(op);
                trial.assert_matches_model();
            }
            assert_recovery_is_stable(&mut trial);
        });
    }

    #[test]
    fn recovers_prefix_after_any_corruption(
        ops in vec(
            (vec(any::<u8>(), 1..5), -50..50i64)
                .prop_map(|(values, skew)| Op::AppendAsLeader { values, skew }),
            1..30
        ),
        damage in vec((any::<Index>(), any::<Index>(), any::<u8>()), 1..4),
    ) {
        let mut trial = Trial::new();
        for op in &ops {
            trial.step(op);
        }
        for (file, at, byte) in damage {
            let files: Vec<_> = trial.harness.disk.list_all()
                .into_iter()
                .filter(|(_, length)| *length > 0)
                .collect();
            let (path, length) = *file.get(&files);
            trial.harness.disk.change(path, |bytes| bytes[at.index(length)] = byte);
        }
        let config = trial.config.clone();
        let before = trial.harness.disk.clone();
        let recovered = trial.harness.with_context(
            |cx| PartitionLog::recover(PARTITION, config, Offset(7), false, cx)
        );
        let log = match recovered {
            Ok(log) => log,
            Err(reason) => {
                // The checksum does not cover the base offset, so a valid batch can disagree with
                // its segment's file name.
                prop_assert!(
                    reason.to_string().contains("unexpectedly starts at offset"),
                    "{reason}"
                );
                let segments = |disk: &SimDisk| -> Vec<_> {
                    disk.list_all()
                        .into_iter()
                        .filter(|(path, _)| path.name.segment_base().is_some())
                        .collect()
                };
                prop_assert_eq!(segments(&before), segments(&trial.harness.disk));
                return Ok(());
            }
        };
        let (start, end) = (log.start_offset(), log.end_offset());
        prop_assert_eq!(start, Offset(0));
        let batches = trial.harness.with_context(
            |cx| log.read(start, end, u32::MAX, cx)
        ).expect("the offsets are in range");
        prop_assert!(batches.into_iter().all(|bytes| RecordBatch::decode(bytes).is_ok()));
    }
}
