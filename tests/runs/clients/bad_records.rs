//! Tests records that are too large, and records that crash their consumer.

use tribunal::Harm;
use tribunal::event::{ClientFact, Fact, WorldFact};
use tribunal::scenario::Scenario;
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::parse_valid;

fn scenario(topic: &str, producer: &str, consumer: &str) -> String {
    format!(
        r#"name = "bad-records"
        profile = "fast"
        duration = "30s"
        cluster = {{ brokers = 3 }}
        topics = [{{ name = "orders", config = {{ {topic} }} }}]
        producers = [{{ id = "shop", topic = "orders", {producer} }}]
        [[consumers]]
        id = "worker"
        group = "g"
        topics = ["orders"]
        config = {{ "auto.offset.reset" = "earliest" }}
        {consumer}"#
    )
}

fn run(text: &str) -> Outcome {
    Trial::new(&parse_valid(text)).run(1)
}

/// Returns the number of crashes and the number of processed records.
fn crash_loop(commit: &str, keys: &str) -> (usize, u64) {
    let sends = r#"send = [{ at = "5s", value = "good" }, { at = "6s", value = "bad" },
        { at = "7s", value = "later" }]"#;
    let consumer = format!(
        r#"processing = {{ fails-on = "bad", on-failure = "restart", commit = "{commit}" }}
        {keys}"#
    );
    let outcome = run(&scenario("", sends, &consumer));
    let (mut failures, mut halts) = (0, 0);
    for event in outcome.events() {
        match event.fact {
            Fact::Client(ClientFact::RecordFailed { .. }) => failures += 1,
            Fact::World(WorldFact::ProcessHalted { .. }) => halts += 1,
            _ => {}
        }
    }
    assert_eq!(failures, halts);
    (halts, outcome.counts.processed)
}

#[test]
fn restarted_consumer_crashes_at_same_record() {
    let (crashes, processed) = crash_loop("after", "");
    assert!(crashes > 2 && processed == 1, "{crashes} crashes, {processed} records");
}

#[test]
fn commit_before_processing_skips_record_that_crashes_consumer() {
    assert_eq!(crash_loop("before", ""), (1, 2));
}

#[test]
fn record_whose_early_commit_fails_is_never_processed() {
    let consumer = r#"processing = { commit = "before" }
        [[faults]]
        at = "6s"
        response = "OffsetCommit=OFFSET_METADATA_TOO_LARGE""#;
    let sends = r#"send = [{ at = "5s", value = "first" }, { at = "7s", value = "last" }]"#;
    let verdict = run(&scenario("", sends, consumer)).verdict;
    let harms: Vec<Harm> = verdict.failures().iter().map(|failure| failure.harm).collect();
    assert_eq!(harms, [Harm::Skipped], "{verdict}");
}

#[test]
fn consumer_that_is_stopped_while_down_does_not_restart() {
    assert_eq!(crash_loop("after", r#"stop = "6.5s""#), (1, 1));
}

#[test]
fn large_record_needs_higher_limits_of_producer_and_topic() {
    let load = r#"load = { from = "5s", until = "5.1s", rate = 1, value-bytes = 1600000 }"#;
    let producer = format!(r#"{load}, config = {{ "max.request.size" = 2000000 }}"#);
    let topic = r#""max.message.bytes" = 2000000"#;
    for (topic, producer, expected) in [(topic, load, 0), ("", &producer, 0), (topic, &producer, 1)]
    {
        let counts = run(&scenario(topic, producer, "")).counts;
        assert_eq!((counts.acked, counts.processed), (expected, expected), "{topic} {producer}");
    }
}

#[test]
fn rejects_values_beyond_limits_and_actions_of_share_consumers() {
    for (bytes, consumer, expected) in [
        ((64 << 20) + 1, "", "0 to 67108864"),
        (64 << 20, "", "the limit is 4,096 MiB"),
        (1, r#"processing = { on-failure = "reject" }"#, "`reject` requires `share-group`"),
    ] {
        let text = scenario("", &format!("load = {{ rate = 9, value-bytes = {bytes} }}"), consumer);
        let error = Scenario::read(&text, "test.toml").expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
