//! Tests each ready-made property in a run that violates it, and in a similar run that does not.

use tribunal::Status;
use tribunal::prelude::*;
use tribunal::trial::diagnosis::Diagnosis;
use tribunal_tests::parse_valid;

const PIPELINE: &str = "name = 'pipeline'
profile = 'fast'
duration = '6s'
cluster = { brokers = 3, config = { 'log.retention.check.interval.ms' = 500 } }
topics = [{ name = 't', assignment = [[1, 2, 3]], config = { 'segment.ms' = 500 } }, { name = 'out' }]
producers = [{ id = 'p', topic = 't', load = { from = '1s', until = '3s', rate = 30, keys = 2 } }]
consumers = [{ id = 'c', group = 'g', topics = ['t'], config = { 'auto.offset.reset' = 'earliest' }, processing = { per-record = '40ms', commit = 'after', promise = 'none', writes = { topic = 'out' } } }]";

const ISOLATION: &str = "{ at = '2.5s', cut = ['b1', ['b2', 'b3', 'k1']], heal-after = '3s' }";
const CRASH: &str = "{ at = '2.5s', crash = 'c', restart-after = '1s' }";
const JUMP: &str = "{ at = '3.5s', clock-jump = { process = 'b1', by = '2min' } }";

/// Returns the cause if the property is violated. `settings` are separated by spaces.
fn cause(property: Property, faults: &str, settings: &str) -> Option<String> {
    let scenario =
        super::with_settings(&parse_valid(&format!("{PIPELINE}\nfaults = [{faults}]")), settings);
    let outcome = Trial::new(&scenario).with_client_summary().require(property.named("own")).run(1);
    let status = outcome.check("own").map(|check| check.status);
    (status != Some(Status::Ok)).then(|| {
        let diagnosis = Diagnosis::from_outcome(&scenario, &outcome);
        diagnosis.for_check("own").map_or(outcome.verdict.to_string(), |it| it.cause().to_owned())
    })
}

#[track_caller]
fn assert_twins(
    property: fn() -> Property,
    faults: &str,
    [wrong, right]: [&str; 2],
    expected: &str,
) {
    let found = cause(property(), faults, wrong);
    assert!(found.as_ref().is_some_and(|cause| cause.contains(expected)), "{found:?}");
    assert_eq!(cause(property(), faults, right), None);
}

#[test]
fn records_survive_unless_they_are_lost_or_deleted_early() {
    let property = || Property::acknowledged_records_survive("t");
    assert_twins(
        property,
        ISOLATION,
        ["producer.p.acks=1", "topic.t.cleanup.policy=compact"],
        "acks=1",
    );
    assert_twins(
        property,
        "",
        ["topic.t.retention.bytes=100", "topic.t.retention.ms=2000"],
        "retention.bytes",
    );
}

#[test]
fn retries_duplicate_and_reorder_only_without_idempotence() {
    let twins = ["producer.p.enable.idempotence=false producer.p.retry.backoff.ms=100", ""];
    assert_twins(
        || Property::no_duplicates("t"),
        "{ at = '2s', response = 'Produce=drop,topic=t' }",
        twins,
        "idempotence",
    );
    let slow = "{ at = '1s', delay = { from = 'b1', to = 'p', by = '300ms' }, heal-after = '3s' }, { at = '2s', response = 'Produce=NOT_ENOUGH_REPLICAS,topic=t' }";
    assert_twins(|| Property::order_per_key("t"), slow, twins, "overtake");
}

#[test]
fn processing_guarantees_follow_the_commits() {
    let before = "consumer.c.processing.commit=before";
    assert_twins(
        || Property::at_least_once("t", "g"),
        CRASH,
        [before, ""],
        "before it had processed",
    );
    assert_twins(|| Property::at_most_once("t", "g"), CRASH, ["", before], "not yet committed");
    assert_twins(
        || Property::exactly_once("t", "out"),
        CRASH,
        ["", "consumer.c.processing.commit=transaction"],
        "not yet committed",
    );
}

#[test]
fn commits_go_back_only_in_a_rewind() {
    let reset = |to| {
        format!(
            "{{ at = '2s', shutdown = 'c', restart-after = '2s' }}, {{ at = '3s', admin = 'reset-offsets g t to-{to}' }}"
        )
    };
    let [back, ahead] = ["earliest", "latest"]
        .map(|to| cause(Property::commits_never_go_back("g"), &reset(to), ""));
    assert!(
        back.as_ref().is_some_and(|cause| cause.contains("operator")) && ahead.is_none(),
        "{back:?}"
    );
}

#[test]
fn latest_value_survives_compaction_but_not_retention() {
    let twins = [
        "topic.t.retention.ms=1000 topic.t.cleanup.policy=compact,delete",
        "topic.t.retention.ms=1000 topic.t.cleanup.policy=compact",
    ];
    assert_twins(|| Property::latest_value_survives("t"), "", twins, "latest value");
}

#[test]
fn wrong_clock_deletes_early_unless_the_retention_has_a_margin() {
    let twins = ["", "topic.t.retention.ms=600000"];
    assert_twins(
        || Property::retained_for("t", Duration::from_secs(60)),
        JUMP,
        twins,
        "wall clock",
    );
    // A clock that stays ahead shortens every finite retention.
    let twins = ["topic.t.retention.ms=600000", "topic.t.retention.ms=-1"];
    assert_twins(|| Property::nothing_deleted_early("t"), JUMP, twins, "wall clock");
    assert_twins(
        || Property::retained_for("t", Duration::from_secs(2)),
        "",
        ["topic.t.retention.ms=500", "topic.t.retention.ms=2000"],
        "retention.ms",
    );
}
