//! Tests retention and compaction on a single log, including a crash after each individual disk
//! operation of a cleaner pass.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal::config::Switch;
use tribunal::context::Context;
use tribunal::event::{Fact, LogFact, RetentionReason, TruncationReason};
use tribunal::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use tribunal::log::{CleanerRules, Cleaning, LoadState, PartitionLog, Progress, RetentionView};
use tribunal::record::{BatchBuilder, RecordBatch};
use tribunal::time::Timestamp;

use tribunal_tests::Harness;
use tribunal_tests::fixtures::{CLEANER_RULES, topic_config};

const PARTITION: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
const END: Offset = Offset(u64::MAX);

fn append(log: &mut PartitionLog, records: &[(&str, Option<&str>)], cx: &mut Context<'_>) {
    let now = cx.wall();
    let mut batch = BatchBuilder::new(now);
    for (key, value) in records {
        batch.append(now, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
    }
    log.append_as_leader(&batch.build(), LeaderEpoch(0), cx).expect("the log accepts the batch");
}

type KeyValueState = BTreeMap<Bytes, Bytes>;

/// Returns the key-value state that a consumer builds by reading the log from offset `from` to the
/// end.
fn materialize(log: &PartitionLog, from: Offset, cx: &mut Context<'_>) -> KeyValueState {
    let mut state = KeyValueState::new();
    for bytes in log.read(from, END, u32::MAX, cx).expect("the offset is in the log") {
        for record in RecordBatch::decode(bytes).expect("the batch decodes").records {
            let key = record.key.expect("every record has a key");
            match record.value.filter(|_| record.offset >= from) {
                Some(value) => drop(state.insert(key, value)),
                None => drop(state.remove(&key)),
            }
        }
    }
    state
}

/// Builds a compacted log with several dirty segments.
fn dirty_log(harness: &mut Harness) -> PartitionLog {
    let config = topic_config(&[
        ("cleanup.policy", "compact"),
        ("segment.bytes", "300"),
        ("min.cleanable.dirty.ratio", "0.01"),
    ]);
    harness.with_context(|cx| {
        let mut log =
            PartitionLog::create(PARTITION, config, cx).expect("the test disk has no faults");
        for round in 0..12 {
            let (first, second) = (format!("k{}", round % 4), format!("k{}", (round + 1) % 3));
            let value = format!("v{round}");
            append(
                &mut log,
                &[(&first, Some(&value)), (&second, (round % 5 != 0).then_some(&value))],
                cx,
            );
        }
        log.flush(cx).expect("the test disk has no faults");
        log
    })
}

fn clean(log: &mut PartitionLog, rules: CleanerRules, cx: &mut Context<'_>) -> Option<Progress> {
    let plan = log.cleaning_candidate(log.end_offset(), cx.wall(), cx)?;
    let mut cleaning = Cleaning::begin(plan, rules, log, cx);
    loop {
        match cleaning.step(log, cx).expect("the test disk has no faults") {
            Progress::Continues => {}
            other => return Some(other),
        }
    }
}

#[test]
fn reading_from_any_offset_gives_same_latest_values_after_compaction() {
    for map_keys in [1, 2, 3, 1_000] {
        let mut harness = Harness::new();
        let mut log = dirty_log(&mut harness);
        let (end, size) = (log.end_offset(), log.size_bytes());
        let before: Vec<KeyValueState> = (0..end.0)
            .map(|from| harness.with_context(|cx| materialize(&log, Offset(from), cx)))
            .collect();
        let progress = harness
            .with_context(|cx| clean(&mut log, CleanerRules { map_keys, ..CLEANER_RULES }, cx));
        assert_eq!(progress, Some(Progress::Finished));
        assert_eq!(log.end_offset(), end);
        for (from, before) in (0..end.0).zip(before) {
            assert_eq!(
                harness.with_context(|cx| materialize(&log, Offset(from), cx)),
                before,
                "from {from}, {map_keys} keys"
            );
        }
        assert!(map_keys < 1_000 || log.size_bytes() < size);
    }
}

#[test]
fn tombstone_is_removed_only_after_delete_horizon() {
    let mut harness = Harness::new();
    let config = topic_config(&[
        ("cleanup.policy", "compact"),
        ("segment.bytes", "100"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "1000"),
    ]);
    let mut log = harness.with_context(|cx| {
        let mut log =
            PartitionLog::create(PARTITION, config, cx).expect("the test disk has no faults");
        append(&mut log, &[("a", Some("1"))], cx);
        append(&mut log, &[("a", None)], cx);
        append(&mut log, &[("b", Some("1"))], cx);
        log
    });
    let mut tombstones = Vec::new();
    for after_ms in [0, 999, 1_000] {
        harness.wall_clock = Timestamp(Timestamp::RUN_START.0 + after_ms);
        let progress = harness.with_context(|cx| {
            append(&mut log, &[("c", Some("1"))], cx);
            clean(&mut log, CLEANER_RULES, cx)
        });
        assert_eq!(progress, Some(Progress::Finished));
        let batches = harness
            .with_context(|cx| log.read(Offset::ZERO, END, u32::MAX, cx))
            .expect("the log is readable");
        let records = batches
            .into_iter()
            .flat_map(|bytes| RecordBatch::decode(bytes).expect("the batch decodes").records);
        tombstones.push(records.filter(|record| record.value.is_none()).count());
    }
    assert_eq!(tombstones, [1, 1, 0]);
}

#[test]
fn crash_during_compaction_loses_no_state() {
    let mut completed = 0;
    let mut killed_at = 0;
    loop {
        let mut harness = Harness::new();
        let mut log = dirty_log(&mut harness);
        let (end, config) = (log.end_offset(), log.config().clone());
        let before = harness.with_context(|cx| materialize(&log, Offset::ZERO, cx));
        let mut last = None;
        harness.run_until_killed(killed_at, |cx| last = clean(&mut log, CLEANER_RULES, cx));
        let checkpoints = LoadState { recovery_point: Offset::ZERO, ..LoadState::default() };
        let loaded = harness
            .with_context(|cx| PartitionLog::load(PARTITION, config, checkpoints, cx))
            .expect("the log loads");
        assert_eq!(loaded.end_offset(), end, "killed at {killed_at}");
        assert_eq!(
            harness.with_context(|cx| materialize(&loaded, Offset::ZERO, cx)),
            before,
            "killed at {killed_at}"
        );
        let swapped = |fact: &Fact| {
            matches!(fact, Fact::Log(LogFact::SwapRecovered { was_completed: true, .. }))
        };
        completed += usize::from(harness.facts().iter().any(swapped));
        killed_at += 1;
        if killed_at > 120 {
            break;
        }
    }
    assert!(completed > 3, "too few crashes interrupted a swap: {completed}");
}

#[test]
fn retention_deletes_oldest_segment_first_and_active_segment_last() {
    let mut harness = Harness::new();
    let config = topic_config(&[("retention.ms", "1000"), ("segment.bytes", "100")]);
    let mut log = harness.with_context(|cx| {
        PartitionLog::create(PARTITION, config, cx).expect("the test disk has no faults")
    });
    for ms in [0, 500, 900] {
        harness.wall_clock = Timestamp(Timestamp::RUN_START.0 + ms);
        harness.with_context(|cx| append(&mut log, &[("a", Some("1"))], cx));
    }
    let mut starts = Vec::new();
    for (ms, high_watermark) in [(1_000, 3), (1_001, 3), (5_000, 2), (5_000, 3)] {
        harness.wall_clock = Timestamp(Timestamp::RUN_START.0 + ms);
        let view =
            RetentionView { high_watermark: Offset(high_watermark), by_record_time: Switch::On };
        harness
            .with_context(|cx| log.delete_expired_segments(view, cx))
            .expect("the test disk has no faults");
        starts.push(log.start_offset().0);
    }
    assert_eq!(starts, [0, 1, 2, 3]);
    assert_eq!((log.end_offset(), log.segment_count()), (Offset(3), 1));
    let reason: Vec<_> = harness
        .facts()
        .into_iter()
        .filter_map(|fact| match fact {
            Fact::Log(LogFact::SegmentDeleted { segment }) => Some(segment.why),
            _ => None,
        })
        .collect();
    assert_eq!(reason, [RetentionReason::Time; 3]);
    assert!(log.next_removal().is_some(), "the segment files are removed after a delay");
}

#[test]
fn disabling_compaction_aborts_cleaning() {
    let mut harness = Harness::new();
    let mut log = dirty_log(&mut harness);
    let (first_dirty, size) = (log.first_dirty(), log.size_bytes());
    let plan = harness
        .with_context(|cx| log.cleaning_candidate(log.end_offset(), cx.wall(), cx))
        .expect("the log needs cleaning");
    let mut cleaning = harness.with_context(|cx| Cleaning::begin(plan, CLEANER_RULES, &log, cx));
    assert_eq!(
        harness.with_context(|cx| cleaning.step(&mut log, cx)).ok(),
        Some(Progress::Continues)
    );
    log.set_config(topic_config(&[("cleanup.policy", "delete")]));
    assert_eq!(
        harness.with_context(|cx| cleaning.step(&mut log, cx)).ok(),
        Some(Progress::Aborted)
    );
    assert_eq!((log.first_dirty(), log.size_bytes()), (first_dirty, size));
}

#[test]
fn truncation_aborts_cleaning() {
    let mut harness = Harness::new();
    let mut log = dirty_log(&mut harness);
    let plan = harness
        .with_context(|cx| log.cleaning_candidate(log.end_offset(), cx.wall(), cx))
        .expect("the log needs cleaning");
    let mut cleaning = harness.with_context(|cx| Cleaning::begin(plan, CLEANER_RULES, &log, cx));
    assert_eq!(
        harness.with_context(|cx| cleaning.step(&mut log, cx)).ok(),
        Some(Progress::Continues)
    );
    harness
        .with_context(|cx| log.truncate_to(Offset(4), TruncationReason::DivergingEpoch, cx))
        .expect("the test disk has no faults");
    harness.with_context(|cx| {
        append(&mut log, &[("k0", Some("another")), ("k1", Some("history"))], cx);
    });
    let before = harness.with_context(|cx| materialize(&log, Offset(0), cx));
    assert_eq!(
        harness.with_context(|cx| cleaning.step(&mut log, cx)).ok(),
        Some(Progress::Aborted)
    );
    assert_eq!(harness.with_context(|cx| materialize(&log, Offset(0), cx)), before);
}

#[test]
fn records_appended_after_truncation_are_dirty() {
    let mut harness = Harness::new();
    let mut log = dirty_log(&mut harness);
    assert_eq!(
        harness.with_context(|cx| clean(&mut log, CLEANER_RULES, cx)),
        Some(Progress::Finished)
    );
    let first_dirty = log.first_dirty().expect("the log was cleaned");
    harness
        .with_context(|cx| log.truncate_to(Offset(4), TruncationReason::DivergingEpoch, cx))
        .expect("the test disk has no faults");
    while log.end_offset() <= first_dirty.next() {
        harness.with_context(|cx| {
            append(&mut log, &[("k0", Some("another")), ("k1", Some("history"))], cx);
        });
    }
    let found = harness
        .with_context(|cx| log.cleaning_candidate(log.end_offset(), cx.wall(), cx))
        .expect("the log needs cleaning");
    assert!(
        found.first_dirty <= Offset(4),
        "truncation must lower the first dirty offset: {found:?}, was {first_dirty}"
    );
}

#[test]
fn ignores_cleaner_checkpoint_past_log_end() {
    let mut harness = Harness::new();
    let end = dirty_log(&mut harness).end_offset();
    let settings = topic_config(&[
        ("cleanup.policy", "compact"),
        ("segment.bytes", "300"),
        ("min.cleanable.dirty.ratio", "0.01"),
    ]);
    for (cleaned, first_dirty) in [(end.next(), Offset(0)), (Offset(4), Offset(4))] {
        let checkpoints = LoadState { cleaned: Some(cleaned), ..LoadState::default() };
        let log = harness
            .with_context(|cx| PartitionLog::load(PARTITION, settings.clone(), checkpoints, cx))
            .expect("the log files are intact");
        let found = harness
            .with_context(|cx| log.cleaning_candidate(log.end_offset(), cx.wall(), cx))
            .expect("the log needs cleaning");
        assert_eq!(found.first_dirty, first_dirty, "with the cleaner checkpoint at {cleaned}");
    }
}
