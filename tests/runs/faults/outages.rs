//! Tests forgotten connections, disks with a capacity, and `count` for producers.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use tribunal::check::client_summary::ProducerSummary;
use tribunal::event::{DiskFault, Fact, WorldFact};
use tribunal::time::Duration;
use tribunal::trial::Trial;
use tribunal_tests::{parse_valid, run_text};

/// Runs a producer that sends at 10 s and at 400 s, and returns its summary.
fn after_idling(config: &str, fault: &str) -> ProducerSummary {
    let scenario = parse_valid(&format!(
        r#"name = "nat"
        profile = "kafka"
        duration = "500s"
        cluster = {{ brokers = 1 }}
        topics = [{{ name = "orders" }}]
        faults = [{{ forget-connections = ["p1", "b1"], {fault} }}]
        [[producers]]
        id = "p1"
        topic = "orders"
        config = {{ "metadata.max.age.ms" = 900000, {config} }}
        send = [{{ at = "10s", value = "1" }}, {{ at = "400s", value = "2" }}]"#
    ));
    Trial::new(&scenario)
        .with_client_summary()
        .run(1)
        .account
        .expect("the summary was requested")
        .producers
        .remove(0)
}

const IDLE: &str = r#"at = "0s", idle-timeout = "350s", heal = "never""#;

#[test]
fn silently_dropped_connection_costs_one_request_timeout() {
    for fault in [IDLE, r#"at = "100s""#] {
        let producer = after_idling(r#"acks = "all""#, fault);
        let wait = producer.longest_send.length;
        assert!(
            (Duration::from_secs(30)..Duration::from_secs(31)).contains(&wait),
            "{fault}: {wait}"
        );
        assert!(producer.failed.is_empty() && producer.unknown.is_empty());
    }
}

#[test]
fn acks_0_producer_loses_record_on_silently_dropped_connection() {
    assert_eq!(after_idling(r#"acks = "0""#, IDLE).never_stored, 1);
}

#[test]
fn send_is_not_delayed_unless_network_drops_idle_connection_before_client() {
    let closes_first = after_idling(r#""connections.max.idle.ms" = 300000"#, IDLE);
    let is_kept = after_idling(r#"acks = "all""#, &IDLE.replace("350s", "395s"));
    assert_eq!((closes_first.slow_sends, is_kept.slow_sends), (0, 0));
    assert_eq!(after_idling(r#""connections.max.idle.ms" = 395000"#, IDLE).slow_sends, 1);
}

fn filling_disk(topic_config: &str) -> String {
    format!(
        r#"name = "full"
        profile = "fast"
        duration = "45s"
        cluster = {{ brokers = 3, config = {{ "log.retention.check.interval.ms" = 500, "log.segment.delete.delay.ms" = 100 }} }}
        topics = [{{ name = "orders", replication-factor = 3, config = {{ {topic_config} }} }}]
        producers = [{{ id = "p1", topic = "orders", load = {{ rate = 20, value-bytes = 500, until = "25s" }} }}]
        faults = [
            {{ at = "0s", disk = {{ of = "b1", fault = "full", capacity = "150kB" }}, heal-after = "20s" }},
            {{ at = "21s", restart = "b1" }},
        ]"#
    )
}

#[test]
fn broker_halts_when_its_disk_is_full_and_recovers_with_more_space() {
    let outcome = run_text(&filling_disk(""), 1);
    let first = |is_match: fn(&Fact) -> bool| {
        outcome.events().iter().find(|event| is_match(&event.fact)).map(|event| event.at)
    };
    let full = first(|fact| {
        matches!(fact, Fact::World(WorldFact::DiskFaulted { fault: DiskFault::Full, .. }))
    })
    .expect("the disk fills up");
    // About 11 kB arrive each second.
    assert!((10_000_000..16_000_000).contains(&full.0), "{full}");
    assert_eq!(
        first(|fact| matches!(fact, Fact::World(WorldFact::ProcessHalted { .. }))),
        Some(full)
    );
    assert_eq!(tribunal_tests::violated_checks(&outcome).len(), 0);
    assert_eq!(outcome.lost_records, 0);
}

#[test]
fn retention_keeps_disk_from_filling_up() {
    let outcome = run_text(&filling_disk(r#""retention.bytes" = 20000"#), 1);
    assert!(outcome.summary.faults[0].effect.is_empty());
}

#[test]
fn count_key_creates_producers_that_settings_and_faults_can_target() {
    let scenario = parse_valid(
        r#"name = "many"
        profile = "fast"
        duration = "10s"
        cluster = { brokers = 3 }
        topics = [{ name = "orders" }]
        producers = [{ id = "p", count = 3, topic = "orders", config = { "transactional.id" = "t" }, load = { rate = 10, until = "3s" } }]"#,
    );
    let settings = [("producer.p.linger.ms", "1"), ("producer.p-2.linger.ms", "2")]
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
    let scenario = scenario
        .with_settings(&settings)
        .and_then(|it| it.with_fault(r#"at = "5s", crash = "p""#))
        .expect("the settings and the fault are valid");
    let described = scenario
        .producers
        .iter()
        .map(|it| &it.setup)
        .map(|it| format!("{} {} {:?}", it.name, it.config.linger, it.config.transactional_id));
    assert_eq!(
        described.collect::<Vec<_>>(),
        [r#"p-1 1ms Some("t-1")"#, r#"p-2 2ms Some("t-2")"#, r#"p-3 1ms Some("t-3")"#]
    );
    let outcome = tribunal::run(&scenario, 1);
    assert_eq!(outcome.summary.faults[0].effect.killed, 3);
    assert!(
        outcome.counts.acked > 60
            && outcome.counts.acked == outcome.counts.sends
            && outcome.stored_again == 0
    );
}
