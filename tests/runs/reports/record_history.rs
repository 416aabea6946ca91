//! Tests that a record's history can be traced through a run, from the `send` call to the record's
//! final state.

use tribunal::trace::record_history::{at_offset, record_history, with_key};
use tribunal::trace::{Names, Trace};
use tribunal::{ClientFact, Duration, Event, Fact, Offset, Scenario, run};

fn events(scenario: &Scenario) -> Vec<Event> {
    let outcome = run(scenario, 0x2a17);
    let trace: &Trace = outcome.trace.as_ref().expect("a run keeps its trace");
    trace.events.clone()
}

fn texts(events: &[Event], record: tribunal::trace::record_history::RecordId) -> Vec<String> {
    record_history(events, record, &Names::from_events(events))
        .into_iter()
        .map(|entry| entry.text)
        .collect()
}

#[test]
fn history_of_lost_record_ends_with_truncation_of_last_replica() {
    let events = events(
        &Scenario::embedded("06-lost-ack")
            .expect("the scenario is built in")
            .expect("the scenario is valid"),
    );
    let [lost] = with_key(&events, b"Bob")[..] else {
        panic!("exactly one record has the key Bob")
    };
    let texts = texts(&events, lost);
    let expected = [
        "shop sends the record to orders-0 with acks=1 (key \"Bob\", value \"5\")",
        "b3 appends the record at offset 1 in epoch 0",
        "shop receives the acknowledgment for the record",
        "b3 truncates its log to offset 1, which removes the record. No replica has the record \
         anymore",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn history_of_consumed_record_ends_with_offset_commit() {
    let scenario = Scenario::builder("orders")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(6))
        .topic("orders", |topic| topic.replication_factor(3))
        .producer("p1", "orders", |producer| producer.config("acks", "all").records_per_second(10))
        .consumer("c1", |consumer| {
            consumer.group("billing").subscribe(["orders"]).config("auto.offset.reset", "earliest")
        })
        .build()
        .expect("the scenario is valid");
    let events = events(&scenario);
    let sent_to = events.iter().find_map(|event| match event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, .. }) => Some(partition),
        _ => None,
    });
    let [record] = at_offset(&events, sent_to.expect("the producer sends"), Offset(3))[..] else {
        panic!("exactly one record is at offset 3")
    };
    let texts = texts(&events, record);
    let expected = [
        "p1 sends the record to orders-0 with acks=all (key \"k2\", value \"p1-000004\")",
        "b3 appends the record at offset 3 in epoch 0",
        "b2 replicates the record from b3",
        "b1 replicates the record from b3",
        "b3 advances the high watermark to 4, so the record is committed and visible to consumers",
        "p1 receives the acknowledgment for the record",
        "c1 reads the record",
        "c1 finishes processing the record",
        "b1 commits offset 10 for group billing, so the group will resume after the record",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn history_of_transactional_record_includes_commit_or_abort_marker() {
    let scenario = r#"
name = "transactions"
duration = "4s"
profile = "fast"

[cluster]
brokers = 3

[[topics]]
name = "orders"

[[producers]]
id = "p1"
topic = "orders"
config = { "transactional.id" = "shop" }
do = [
    { at = "1s", call = "init" },
    { at = "2s", call = "begin" },
    { at = "2.5s", call = "commit" },
    { at = "3s", call = "begin" },
    { at = "3.5s", call = "abort" },
]
send = [{ at = "2.1s", key = "a" }, { at = "2.2s", key = "b" }, { at = "3.1s", key = "c" }]
"#;
    let events = events(&Scenario::read(scenario, "transactions").expect("the scenario is valid"));
    let leader_lines = |key: &[u8]| {
        let [record] = with_key(&events, key)[..] else { panic!("exactly one record has the key") };
        let texts = texts(&events, record).into_iter();
        texts
            .filter(|text| text.contains("transaction"))
            .map(|text| text.split_once(' ').unwrap_or_default().1.to_owned())
            .collect::<Vec<_>>()
    };
    let committed = "commits the record's transaction (producer 0, epoch 1) with a marker at \
                     offset 2, so read_committed consumers can read the record once the marker is \
                     committed";
    let replicated = |end: u64| {
        let waits = "read_committed consumers must wait until its transaction ends";
        format!("advances the high watermark to {end}, so the record is replicated, but {waits}")
    };
    assert_eq!(
        leader_lines(b"a"),
        [
            "opens a transaction for producer 0 (epoch 0), starting with this record",
            &replicated(1),
            committed
        ]
    );
    let appended = "appends the record at offset 1 in epoch 0, as part of a transaction by \
                    producer 0 (epoch 0)";
    assert_eq!(leader_lines(b"b"), [appended, &replicated(2), committed]);
    let aborted = "aborts the record's transaction (producer 0, epoch 2) with a marker at offset \
                   4, so read_committed consumers will skip the record";
    assert_eq!(
        leader_lines(b"c"),
        [
            "opens a transaction for producer 0 (epoch 1), starting with this record",
            &replicated(4),
            aborted
        ]
    );
}

#[test]
fn history_has_one_send_even_if_restarted_producer_reuses_send_id() {
    // A restarted producer numbers its sends from 1 again.
    let scenario = Scenario::builder("twice")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3))
        .producer("p1", "orders", |producer| producer.config("acks", "all").records_per_second(10))
        .fault(|fault| {
            fault.at(Duration::from_secs(2)).crash("p1").restart_after(Duration::from_millis(500))
        })
        .build()
        .expect("the scenario is valid");
    let events = events(&scenario);
    let [first, ..] = with_key(&events, b"k2")[..] else { panic!("a record has the key k2") };
    let is_sent = |text: &&String| text.contains("sends the record to");
    assert_eq!(texts(&events, first).iter().filter(is_sent).count(), 1);
}
