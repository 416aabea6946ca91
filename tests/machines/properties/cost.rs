//! Tests that the cost of processing a record does not depend on the size of the log.
//!
//! The test simulates the same ten seconds twice on a quiet cluster without randomness, first with
//! a small log and then with a large log. Every 20 ms, a record is sent, replicated, acknowledged
//! and consumed. Each kind of event must occur equally often in both runs.

use std::collections::BTreeMap;

use tribunal::event::{Fact, NetworkFact, ReplicaFact};
use tribunal::ids::TopicPartition;
use tribunal::scenario::Scenario;
use tribunal::sim::host::{RunOptions, Session};
use tribunal::time::Instant;
use tribunal_tests::quick_or;

const SCENARIO: &str = include_str!("../../data/cost.toml");
/// The number of records per second while the log is being filled.
const BULK_RATE: u64 = 50_000;
const FROM: Instant = Instant(30_000_000);
const TO: Instant = Instant(40_000_000);

/// The events that are emitted when a log rolls a new segment. These events are not counted,
/// because the number of rolls depends on how full the last segment was.
const SEGMENT_ROLL_EVENTS: [&str; 4] =
    ["SegmentRolled", "LogFlushed", "RecoveryPointsCheckpointed", "IndexProbed"];

fn scenario(records: u64) -> Scenario {
    let until = format!("\"{}us\"", 1_000_000 + records * 1_000_000 / BULK_RATE);
    let text = SCENARIO.replace("\"1020000us\"", &until);
    Scenario::read(&text, "cost").expect("the scenario is valid")
}

/// Returns the event counts for the ten measured seconds, and the total number of records at the
/// end of that period.
fn ten_seconds_after(records: u64) -> (BTreeMap<String, u64>, u64) {
    let mut session = Session::new(&scenario(records), &RunOptions::from_seed(1));
    let mut committed = 0;
    session.run_to_time(FROM, &mut |event, _| {
        if let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { new, .. }) = &event.fact {
            committed = committed.max(new.0);
        }
    });
    let mut counts = BTreeMap::new();
    session.run_to_time(TO, &mut |event, _| {
        if let Some(name) = name(&event.fact) {
            *counts.entry(name).or_insert(0) += 1;
        }
    });
    (counts, committed)
}

/// Returns the name under which an event is counted. Heartbeats and metadata requests run on their
/// own timers and are not counted.
fn name(fact: &Fact) -> Option<String> {
    let Fact::Network(network) = fact else { return Some(fact.name().to_owned()) };
    let NetworkFact::MessageSent { message, .. } = network else { return None };
    let data_partition =
        message.partition.filter(|partition| *partition != TopicPartition::METADATA)?;
    let direction = if message.is_response { "answer" } else { "request" };
    Some(format!("{:?} {direction} of {data_partition}", message.api))
}

#[test]
fn cost_per_record_is_independent_of_log_size() {
    let (few, many) = (1_000, quick_or(50_000, 1_000_000));
    let ((mut small_log_counts, before), (mut large_log_counts, large_log_records)) =
        (ten_seconds_after(few), ten_seconds_after(many));
    assert!(before >= few && before < few + 200, "{before} of {few}");
    assert!(large_log_records >= many, "{large_log_records} of {many}");
    for kind in SEGMENT_ROLL_EVENTS {
        let (few, many) = (
            small_log_counts.remove(kind).unwrap_or(0),
            large_log_counts.remove(kind).unwrap_or(0),
        );
        assert!(few.abs_diff(many) <= 12, "{kind}: {few} and {many}");
    }
    assert!(
        small_log_counts["ProduceCommitted"] >= 499,
        "too few produce requests committed: {small_log_counts:?}"
    );
    assert!(
        small_log_counts["PollReturned"] >= 499,
        "too few polls returned: {small_log_counts:?}"
    );
    assert_eq!(
        small_log_counts, large_log_counts,
        "ten seconds of events differ after {few} and {many} records"
    );
}
