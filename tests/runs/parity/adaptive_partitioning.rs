//! Compares adaptive partitioning (KIP-794) with the Java client 4.3.0. A producer sends 2,000
//! records without keys to three partitions, and cannot reach the leader of one partition after the
//! first second.
//!
//! The Java client was measured at least six times with each configuration, by running
//! `tribunal test` with the same cluster and fault.

use std::ops::{Range, RangeInclusive};

use tribunal::event::{ClientFact, Fact};
use tribunal::scenario::Scenario;
use tribunal::trial::Trial;
use tribunal_tests::run_text;

/// Asserts that the median number of unsuccessful sends over five seeds is within the range that
/// the Java client showed.
#[track_caller]
fn expect_failures(config: &str, measured: RangeInclusive<u64>) {
    let text = format!(
        r#"name = "adaptive-partitioning"
        duration = "45s"
        profile = "kafka"
        cluster = {{ brokers = 3 }}
        topics = [{{ name = "clicks", assignment = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] }}]
        faults = [{{ after = "100 records in clicks", cut = ["web", "b1"], heal = "never" }}]
        [[producers]]
        id = "web"
        topic = "clicks"
        config = {{ "request.timeout.ms" = 5000, "delivery.timeout.ms" = 20000{config} }}
        load = {{ from = "2s", until = "22s", rate = 100, keys = 0, value-bytes = 2000 }}"#
    );
    let scenario = Scenario::read(&text, "adaptive.toml").unwrap_or_else(|error| panic!("{error}"));
    let mut failures = [1, 2, 3, 4, 5]
        .map(|seed| Trial::new(&scenario).run(seed).counts)
        .map(|counts| counts.failed + counts.unknown);
    failures.sort_unstable();
    let [_, _, median, _, _] = failures;
    assert!(measured.contains(&median), "{failures:?}");
}

#[test]
fn partition_with_long_queue_receives_fewer_records() {
    expect_failures("", 109..=189);
}

#[test]
fn non_adaptive_partitioner_keeps_sending_to_unreachable_leader() {
    expect_failures(r#", "partitioner.adaptive.partitioning.enable" = false"#, 805..=1_053);
}

#[test]
#[ignore = "slow"]
fn partitioner_avoids_unreachable_leader_after_availability_timeout() {
    expect_failures(r#", "partitioner.availability.timeout.ms" = 500"#, 29..=48);
}

#[test]
fn leader_receives_records_again_once_it_is_available() {
    let text = r#"name = "available-again"
        profile = "fast"
        duration = "12s"
        cluster = { brokers = 2 }
        topics = [{ name = "clicks", assignment = [[1], [2]] }]
        faults = [{ at = "1s", cut = ["web", "b1"], heal-after = "6s" }]
        [[producers]]
        id = "web"
        topic = "clicks"
        config = { "partitioner.availability.timeout.ms" = 200 }
        load = { rate = 100, keys = 0, value-bytes = 2000 }"#;
    let outcome = run_text(text, 1);
    let sent_to_b1 = |seconds: Range<u64>| {
        let within =
            outcome.events().iter().filter(|event| seconds.contains(&(event.at.0 / 1_000_000)));
        let partitions = within.filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { partition, .. }) => Some(partition.partition.0),
            _ => None,
        });
        partitions.filter(|index| *index == 0).count()
    };
    assert_eq!(
        sent_to_b1(3..7),
        0,
        "the request timeout and the connection attempts do not make b1 available"
    );
    assert!(sent_to_b1(9..12) > 80, "{}", sent_to_b1(9..12));
}

/// librdkafka changes the partition after `sticky.partitioning.linger.ms`, however large a batch
/// may grow.
#[test]
fn librdkafka_partitioner_spreads_records_without_filling_batch() {
    let text = r#"name = "sticky"
        duration = "12s"
        profile = "kafka"
        cluster = { brokers = 3 }
        topics = [{ name = "clicks", partitions = 3, replication-factor = 3 }]
        [[producers]]
        id = "web"
        topic = "clicks"
        config = { "batch.size" = 1000000, "partitioner" = "consistent_random", "enable.idempotence" = false }
        load = { from = "1s", until = "11s", rate = 40, keys = 0 }"#;
    let outcome = run_text(text, 1);
    for number in 0..3 {
        let is_sent = |fact: &Fact| {
            matches!(
                fact,
                Fact::Client(ClientFact::SendInvoked { partition, .. })
                    if partition.partition.0 == number
            )
        };
        assert!(
            outcome.events().iter().filter(|event| is_sent(&event.fact)).count() > 100,
            "partition {number}"
        );
    }
}
